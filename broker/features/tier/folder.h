#ifndef FEATURES_TIER_FOLDER_H
#define FEATURES_TIER_FOLDER_H

/* Keeps the cluster's metadata and its folder in the bucket in step (rules 15.18 to 15.22). Both
 * name one marker, and a *claim* replaces it. So an earlier copy of either no longer matches the
 * other. node_tier_bucket_check (identity.h) only looks for the marker. */

#include <stdint.h>

struct node;

/* Zero-initialize it for each claim. It owns nothing. */
struct node_folder_claim {
    uint64_t round_;
};
/* Call after storing objects and before committing them, and between listing objects and deleting
 * them. Simultaneous claims share their requests. The broker must have a bucket.
 *   0           the marker was replaced since the first call with *claim
 *   -KB_EAGAIN  ask again
 *   -KB_EIO     *ret_why, borrowed for this event, has the cause; a later call tries again */
int node_folder_claim(struct node *n, struct node_folder_claim *claim, const char **ret_why);

/* From now on, node_tier_bucket_check needs at least the marker that the image has now. */
void node_folder_require_current(struct node *n);

/* Why this broker's bucket does not match the metadata, with the remedy. NULL if it does, or if
 * that is not known. Borrowed for this event. */
const char *node_folder_mismatch(const struct node *n);

#endif
