#ifndef NODE_PARTITION_TRASH_H
#define NODE_PARTITION_TRASH_H

/* This broker's part in deleting and restoring topics (rules 8.6 to 8.8). */

#include "broker/node/partition/partition.h"

/* ---- trash.c: what stays in the trash ---- */

/* Erases the logs of topics that have left the image's trash, and more when space is short. */
void node_trash_tick(struct node_dir *d, uint64_t now_ms);
/* The trash of some directory gives way now. */
bool node_trash_is_short_of_space(struct node *n);
/* The replica's topic is in the image's trash, or was restored under another name. */
bool node_trash_wants(const struct node_partition *p);
/* An earlier log of this partition is still leaving, or leaving the trash. A new replica must wait.
 */
bool node_trash_is_busy(struct node_dir *d, const struct kb_uuid *topic_id, int32_t index);

/* ---- restore.c ---- */

/* For a replica that is NODE_PARTITION_CREATING. False: no trash entry or stray log is waiting for
 * it. Otherwise node_partition_restored follows: with 0 the log is in place but not open, with
 * -KB_ENOENT there was none after all, and any other result is that of a file call. */
bool node_restore_start(struct node_partition *p);
/* In logs.c. */
void node_partition_restored(struct node_partition *p, int result);

/* The log has a transaction that was open when its topic was deleted. Its leader accepts no
 * append until it has aborted it (8.8). */
bool node_restore_has_open_txn(const struct node_partition *p);
/* Aborts them if p leads. The log may be busy or full, so call it again from time to time. */
void node_restore_abort_txns(struct node_partition *p);

/* Compaction may purge no tombstone or marker at this time, because consumers of a restored topic
 * have not had delete.retention.ms to read them (rule 17.6). */
bool node_restore_keeps_tombstones(const struct node_partition *p, uint64_t delete_retention_ms,
                                   int64_t wall_ms);

#endif
