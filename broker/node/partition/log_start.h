#ifndef NODE_LOG_START_H
#define NODE_LOG_START_H

/* The checkpoint of a log's start offset (10.3). node_partition_start_moved begins a flush. */

#include "broker/node/partition/partition.h"

/* Delete the records below offset, which is at most the high watermark. On a leader, that includes
 * those in the bucket, and the uploader commits the new log start. They are unreadable at once up
 * to node_log_start_limit; the others follow with node_log_start_continue. */
void node_log_start_delete(struct node_partition *p, int64_t offset);
/* Begin the log at offset, because no replica has the missing records below it (8.10). False if it
 * may not begin there yet. No deletion is checkpointed, so segments that are put back count again.
 */
bool node_log_start_skip(struct node_partition *p, int64_t offset);
/* How far the local start may rise without leaving a gap above the bucket's records, including
 * those of a first tier record that is undecided (15.9). INT64_MAX if there are none. */
int64_t node_log_start_limit(const struct node_partition *p);
/* Call on a leader when its tier record may have changed. */
void node_log_start_continue(struct node_partition *p);
/* The leader sends a tier record with a manifest and this sequence number. */
void node_log_start_note_proposal(struct node_partition *p, uint64_t sequence);
/* The highest offset that the leader of a tiered partition has deleted in its epoch. */
struct node_deletion {
    int64_t offset;    /* 0: none */
    uint64_t sequence; /* of the tier record at that time */
};
struct node_deletion node_log_start_deleted(const struct node_partition *p);
/* The start offset that the last flush made durable; 0 before the first one. */
int64_t node_log_start_durable(const struct node_partition *p);
/* Lower a checkpoint that lies above the log's start, if the replica leads or follows. */
void node_log_start_lower(struct node_partition *p);
/* The log was reset, so earlier flushes say nothing about it. Its new start is saved. */
void node_log_start_forget(struct node_partition *p);
/* Repeat a flush that found no space. Otherwise it does nothing. */
void node_log_start_retry(struct node_partition *p);
void node_log_start_free(struct node_partition *p);

#endif
