#ifndef TESTS_UNIT_SIM_DATA_BATCH_H
#define TESTS_UNIT_SIM_DATA_BATCH_H

#include <check.h>
#include <string.h>

#include "proto/kafka/batch.h"

/* A batch of one record, which the caller owns. pid is the producer id, or -1. */
static inline struct kb_block *data_batch(int64_t offset, int32_t epoch, const char *text,
                                          int64_t pid, int32_t sequence)
{
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    kw_batch_builder_init(&b);
    b.base_offset = offset;
    b.leader_epoch = epoch;
    b.producer_id = pid;
    b.producer_epoch = pid >= 0 ? 0 : -1;
    b.base_sequence = sequence;
    (void)kw_batch_builder_add(&b, 1, kw_bytes_of(NULL, 0), kw_bytes_of(text, strlen(text)));
    ck_assert_int_eq(kw_batch_builder_finish(&b, &block), 0);
    kw_batch_builder_release(&b);
    return block;
}

#endif
