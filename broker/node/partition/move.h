#ifndef NODE_PARTITION_MOVE_H
#define NODE_PARTITION_MOVE_H

/* Moves replicas to other directories of this broker, one at a time (rule 9.14).
 * A restart forgets the moves that have not finished. */

#include "broker/node/partition/partition.h"

/* Starts a move, or confirms one. Naming the replica's own directory cancels it. A move that has
 * failed in the last minute gives its error to the next such request. */
enum kw_error node_move_request(struct node *n, const struct meta_partition *m,
                                struct node_dir *to);

struct node_move_progress {
    const struct node_dir *from, *to;
    uint64_t size_bytes, copied_bytes;
    int64_t offset_lag; /* estimated from the bytes */
    bool waits;         /* the move waits for room in the target (rule 9.17) */
};
/* False if the replica is not moving. */
bool node_move_progress(struct node *n, const struct kb_uuid *topic_id, int32_t index,
                        struct node_move_progress *ret);
/* Whether a move waits for room in this directory. */
bool node_move_waits_for(const struct node_dir *d);
/* Whether the replica's files are being copied or switched to another directory, so that compaction
 * must wait. */
bool node_move_is_running(const struct node_partition *p);

/* ---- for the partition layer ---- */

/* The replica if its log is closed for the switch, else NULL. It is hidden, and its partition must
 * get no other log. */
const struct node_partition *node_move_switching(const struct node *n,
                                                 const struct kb_uuid *topic_id, int32_t index);
/* For a partition that has a move, after each change of its state. */
void node_move_state_changed(struct node_partition *p);
bool node_moves_exist(const struct node *n);
void node_moves_free(struct node *n);

#endif
