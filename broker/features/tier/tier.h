#ifndef FEATURES_TIER_TIER_H
#define FEATURES_TIER_TIER_H

/* The leaders' work for tiered partitions: uploading, total retention, and deleting objects. It has
 * no state until the cluster uses its bucket or has a tiered topic. */

#include "broker/node/partition/partition.h"

/* Call for each applied batch, after the partitions have seen it. */
void node_tier_applied(struct node *n, const struct meta_delta *delta);
void node_tier_tick(struct node *n, uint64_t now_ms);
/* Cancels all work. Call it before the logs are freed. */
void node_tier_free(struct node *n);

/* Of a partition that this broker leads. The bucket's share is in meta_partition_tier. */
struct node_tier_progress {
    uint64_t pending_bytes; /* not in the bucket yet; an estimate inside a segment */
    uint64_t lag_bytes;     /* of those, due for upload */
    uint64_t lag_ms;        /* how long the oldest segment that is due has waited; or 0 */
    const char *error;      /* why the last attempt failed, or NULL; valid in this event */
};
/* False unless the topic is tiered and this broker leads p. */
bool node_tier_progress(struct node_partition *p, struct node_tier_progress *ret);

/* Since the process started. */
struct node_tier_stats {
    uint64_t uploaded_bytes, uploaded_objects; /* committed uploads only */
    uint64_t deleted_objects;                  /* with pages and manifests */
    uint64_t errors;                           /* attempts that failed */
};
struct node_tier_stats node_tier_stats(const struct node *n);

#endif
