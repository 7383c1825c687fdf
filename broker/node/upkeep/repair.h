#ifndef NODE_UPKEEP_REPAIR_H
#define NODE_UPKEEP_REPAIR_H

/* Repairs the corrupt ranges of local replicas from the other replicas (rules 2.14 to 2.16). The
 * log keeps the list of ranges. A broker repairs one partition at a time. */

#include "broker/node/partition/partition.h"

/* Why a replica still has a corrupt range. Of several reasons, the later value counts. */
enum node_repair_obstacle {
    NODE_REPAIR_NONE,         /* no corrupt range, or no attempt has ended since the last change */
    NODE_REPAIR_NO_COPY,      /* every other replica responded, and none has the offsets */
    NODE_REPAIR_UNREACHABLE,  /* a replica that may have them did not respond */
    NODE_REPAIR_INCOMPATIBLE, /* a replica has them, but the two logs must not be mixed (2.15) */
    NODE_REPAIR_NOT_WRITTEN,  /* a good copy arrived, but it could not be written */
};
enum node_repair_obstacle node_repair_obstacle(const struct node_partition *p);

/* The log's ranges may have changed: update the notice, and try at once to repair what is left. */
void node_repair_changed(struct node_partition *p);
/* For an operator: the next attempt takes this node's batches whatever compaction has purged. */
void node_repair_force(struct node_partition *p, int32_t node_id);

struct node_repair_stats {
    uint64_t corrupt_ranges;  /* in all local replicas, now */
    uint64_t corrupt_offsets; /* likewise */
    uint64_t repairs;         /* since the start */
    uint64_t repaired_bytes;
    uint64_t scrub_bytes;
    uint64_t scrub_percent; /* of the current round; 100 between two rounds */
};
struct node_repair_stats node_repair_stats(const struct node *n);

/* A ReadRangeRequest. */
void node_repair_serve(struct node *n, const struct node_message *msg);
/* A read, scrub or compaction of an open log failed at this offset for a lasting reason. p may lead
 * no more when this returns. */
void node_repair_suspect(struct node_partition *p, int64_t offset);

#endif
