#ifndef SHARE_DEAD_LETTER_H
#define SHARE_DEAD_LETTER_H

/* Builds a batch of dead letters with Kafka's headers (KIP-1191). May run on any thread. */

#include "coordinator/share/partition.h"
#include "proto/kafka/codec.h"

struct share_dead_letters {
    /* Borrowed. */
    struct kw_str group;
    const char *topic;
    int32_t partition;
    struct share_ranges offsets; /* from share_partition_dead_letters; not empty */
    /* To copy keys, values and headers: what a read at the first offset returned, in memory.
     * Otherwise NULL. */
    const struct kb_chain *source;
    int64_t log_start_offset;
    int64_t timestamp_ms;
    size_t bytes_max;

    /* Results. The batch ends where it is full or the source ends. */
    struct kb_block *batch; /* the caller's reference; NULL if it would be empty */
    int64_t last_offset;    /* in the source partition */
    int32_t uncopied;       /* letters whose record is deleted, corrupt or too large */
};
void share_dead_letters_build(struct share_dead_letters *d);

#endif
