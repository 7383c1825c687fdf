#ifndef NODE_PARTITION_MAINTENANCE_H
#define NODE_PARTITION_MAINTENANCE_H

/* Between a replica and upkeep/, the only other layer that may change a log. Lint checks that. */

#include "broker/node/partition/partition.h"
#include "replication/log/compact/compact.h"

/* Only read_ended may change the replica. */
struct node_upkeep_handler {
    struct upkeep_replica *(*added)(struct node_partition *p); /* returns the state to keep for p */
    void (*removed)(struct node_partition *p);                 /* p is about to leave the table */
    void (*log_retired)(struct node_partition *p);    /* p is being hidden, or gets a new log */
    void (*ranges_changed)(struct node_partition *p); /* the log was opened or truncated */
    void (*configured)(struct node_partition *p, const struct log_config *next);
    void (*read_ended)(struct node_partition *p, const struct log_read *r, int result);
    bool (*is_compacting)(const struct node_partition *p);
    bool (*is_trimming)(const struct node_partition *p);
    bool (*is_beyond_repair)(const struct node_partition *p); /* clients should stop waiting */
};

struct upkeep_replica *node_partition_upkeep(const struct node_partition *p);
struct log *node_partition_mutable_log(const struct node_partition *p);
/* Whether the replica is open and not leaving this broker. */
bool node_partition_in_service(const struct node_partition *p);
/* A mirror's source decides its records and its log start offset. */
bool node_partition_is_copying(const struct node_partition *p);
/* How many other ISR members are live. */
size_t node_partition_other_copies(const struct node_partition *p);
/* What the log holds from this offset on, in this generation, is not what was written (10.4). p may
 * be NULL: it left meanwhile. */
void node_partition_damaged(struct node_partition *p, uint32_t generation, int64_t from);
/* Asks for another leader, at a limited rate. The replica stays in the ISR. */
void node_hand_over(struct node_partition *p);

int64_t node_partition_replicated_offset(const struct node_partition *p);
/* Before a compaction swaps in segments that lack tombstones or markers. False: discard them.
 * Otherwise fn follows when the purge offset is durable. */
bool node_partition_purge(struct node_partition *p, const struct log_compact_result *result,
                          log_dir_done_fn *fn, void *arg);
/* Called after each swap of compacted segments, and at the end of a pass. result is NULL unless the
 * pass is complete. */
void node_partition_compacted(struct node_partition *p, const struct log_compact_result *result);
/* The records from offset on count as dirty. fn(p) follows when that is durable, maybe at once,
 * unless p is freed first. */
void node_partition_lower_cleaner(struct node_partition *p, int64_t offset, log_dir_done_fn *fn);

#endif
