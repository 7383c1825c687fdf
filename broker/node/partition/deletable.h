#ifndef NODE_PARTITION_DELETABLE_H
#define NODE_PARTITION_DELETABLE_H

/* How far background work may delete a log. Each deleter asks here, and then applies its own limits
 * of age and size. */

#include <stdint.h>

struct node_partition;

enum node_deleter {
    NODE_DELETE_EXPIRED,   /* retention on the disk, of whole segments or by a trim */
    NODE_DELETE_TIERED,    /* retention in the bucket */
    NODE_DELETE_COMPACTED, /* compaction */
    NODE_DELETE_LOCAL,     /* files whose records are deleted already, or are in the bucket */
};

/* Only records below the result may go. -1: none, for now. p must be open. */
int64_t node_partition_deletable_end(const struct node_partition *p, enum node_deleter kind);
/* The wall-clock time at which retention.ms judges the age of p's records. NODE_TIME_UNKNOWN, by
 * which nothing is old, while a restore pauses that retention (rule 8.11). */
int64_t node_partition_expiry_ms(const struct node_partition *p, enum node_deleter kind);
/* Each deleter calls this with the offsets that it deletes; `to` is exclusive. */
void node_assert_deletable(const struct node_partition *p, enum node_deleter kind, int64_t from,
                           int64_t to);

#endif
