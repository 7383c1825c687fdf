#ifndef FEATURES_TIER_COPY_H
#define FEATURES_TIER_COPY_H

/* Stores batches of a leader's log as one object, for tiering and for backups. The batches go from
 * the segment file to the bucket without being held in memory, and are verified before and after.
 * All copies share remote.log.manager.copy.max.bytes.per.second. The broker must have a bucket, and
 * the caller limits how many copies run. */

#include "replication/tier/object.h"

struct log;
struct node;
struct node_partition;
struct node_task;

/* Runs once, in a later event, unless the parent cancels it. The pointers are borrowed.
 *   0            the object is stored, and entry describes it
 *   -KB_ENOENT   the range is a gap, so nothing was stored
 *   -KB_ECLOSED  the leader epoch has ended, or the log no longer has the records
 *   -KB_EIO      `why` has the cause. Try again later, under a new name: the put may still happen
 */
typedef void node_tier_copy_fn(void *arg, int result, const struct tier_entry *entry,
                               const char *why);

/* p is open and leads, and from < to <= high watermark. `from` is at or above the local start, or
 * it is the remote end, and a gap follows it up to the local start. The footer's aborted
 * transactions are final only below the last stable offset. The object begins at
 * `from` and ends with a batch: at `to`, at the end of a segment or at kvorum.tier.object.bytes,
 * whichever comes first. name is copied. */
void node_tier_copy(struct node_task *parent, struct node_partition *p, const char *name,
                    int64_t from, int64_t to, node_tier_copy_fn *fn, void *arg);
/* For node_free, after every copy was cancelled and before the logs are freed. */
void node_tier_copies_free(struct node *n);

#endif
