#ifndef NODE_QUORUM_CHECKSUMS_H
#define NODE_QUORUM_CHECKSUMS_H

/* The CRCs of the metadata log's batches. An only voter that was restored from an old copy uses its
 * terms a second time, so an index and a term do not identify its entries (rule 5.10). No I/O. */

#include "proto/kafka/batch.h"

struct quorum_checksum {
    uint64_t last_index;
    uint32_t crc;
};

/* Zero-initialise to start. */
struct quorum_checksums {
    struct quorum_checksum *items; /* ascending */
    size_t count, capacity;
};

/* The batch replaces those at and after its indexes. */
void quorum_checksums_add(struct quorum_checksums *c, const struct kw_batch *b);
/* Forgets the batches that end at or before this index. */
void quorum_checksums_prune(struct quorum_checksums *c, uint64_t index);
/* Of the batch that ends at this index; 0 if there is none. */
uint32_t quorum_checksums_find(const struct quorum_checksums *c, uint64_t last_index);
void quorum_checksums_release(struct quorum_checksums *c);

#endif
