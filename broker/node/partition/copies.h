#ifndef NODE_PARTITION_COPIES_H
#define NODE_PARTITION_COPIES_H

/* Decides which writes are bulk copies, and when they must leave a disk's remaining space to live
 * records (rule 9.17). */

#include "broker/node/partition/partition.h"

/* Whether p is being filled by a restore, or by a mirror that has never caught up. */
bool node_is_first_copy(const struct node_partition *p);
/* On the leader: returns a node whose directory has no room for more of a first copy, or -1. The
 * followers are in the ISR and must not fall behind, so the leader pauses the copy for them. */
int32_t node_first_copy_waits_for(const struct node_partition *p);
/* The replicas of p that are in crowded directories, a bit for each by its place in the metadata.
 * A follower knows only of itself. p must be open. */
uint64_t node_crowded_replicas(const struct node_partition *p);

/* ---- for the partition layer ---- */

/* Whether a reassignment adds this replica and no producer waits for it: the replica is outside the
 * ISR, and its log ends below its leader's high watermark. */
bool node_is_added_copy(const struct node_partition *p, int64_t leader_high_watermark);
/* The directory's bit in node_link.crowded_dirs; 0 if the image does not have it. */
uint64_t node_directory_bit(const struct node *n, int32_t broker_id, const struct kb_uuid *id);
/* Tells leaders and operators which directories are crowded, that is, too full for copies. */
void node_copies_tick(struct node *n, uint64_t now_ms);

#endif
