#ifndef FEATURES_TIER_IDENTITY_H
#define FEATURES_TIER_IDENTITY_H

/* Makes sure that all brokers write to the same bucket (rule 15.12). Names prove nothing, since one
 * path can be another directory on each machine. */

struct node;

/* The key of a cluster's marker is this and its bucket id, as 16 hexadecimal digits. */
#define NODE_TIER_MARKER_PREFIX "cluster-"

/* Call before writing to the bucket, or concluding anything from an object's absence. The broker
 * must have a bucket. The first such call in a cluster stores the marker.
 *   0           this broker's bucket is the cluster's, and matched it within the last minute
 *   -KB_EAGAIN  the check runs; ask again within 200 ms
 *   -KB_EIO     *ret_why, borrowed for this event, has the cause; a later call checks again */
int node_tier_bucket_check(struct node *n, const char **ret_why);

#endif
