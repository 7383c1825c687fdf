/* The small files beside a log's segments: epoch checkpoint, index files, producer snapshot,
 * aborted transactions, and a batch as the producer state reads it. The first byte chooses. What is
 * taken must come back the same when it is written and read again. */
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "replication/log/format/epochs.h"
#include "replication/log/format/index.h"
#include "replication/log/format/producers.h"
#include "tests/fuzz/input.h"

static void epochs(const uint8_t *data, size_t size)
{
    struct log_epochs a = {0};
    struct log_epochs b = {0};
    struct kb_buf text = {0};
    if (log_epochs_parse(data, size, &a) == 0) {
        log_epochs_format(&a, &text);
        KB_ASSERT(log_epochs_parse(text.data, text.size, &b) == 0);
        KB_ASSERT(a.count == b.count);
        for (size_t i = 0; i < a.count; i++)
            KB_ASSERT(log_epochs_at(&b, a.entries[i].start_offset) == a.entries[i].epoch);
    }
    kb_buf_release(&text);
    log_epochs_release(&a);
    log_epochs_release(&b);
}

/* Half of the bytes are the offset index, half the time index. */
static void indexes(const uint8_t *data, size_t size)
{
    uint64_t segment_size = 1u << 20;
    size_t half = size / 2;
    struct kb_buf o = {.data = (uint8_t *)data, .size = half, .capacity = half};
    struct kb_buf t = {
        .data = (uint8_t *)data + half, .size = size - half, .capacity = size - half};
    struct kb_buf o2 = {0};
    struct kb_buf t2 = {0};
    struct log_index a;
    log_index_init(&a, 4096);
    if (log_index_parse(&a, &o, &t, segment_size) == 0) {
        for (uint32_t r = 1; r != 0 && r <= INT32_MAX; r <<= 1)
            KB_ASSERT(log_index_lookup(&a, r) < segment_size);
        (void)log_index_lookup_time(&a, INT64_MAX);
        log_index_format(&a, &o2, &t2);
        KB_ASSERT(log_index_parse(&a, &o2, &t2, segment_size) == 0);
    }
    kb_buf_release(&o2);
    kb_buf_release(&t2);
    log_index_release(&a);
}

static void snapshot(const uint8_t *data, size_t size)
{
    struct log_producers_config config = {.count_max = 1000};
    struct log_producers *p = log_producers_new(&config);
    struct kb_buf bytes = {0};
    uint8_t *sealed = kb_memdup(data, size);
    fuzz_seal_producers(sealed, size);
    if (log_producers_load(p, sealed, size, INT64_MAX / 2, 1) == 0) {
        size_t count = log_producers_count(p);
        log_producers_serialize(p, &bytes);
        KB_ASSERT(log_producers_load(p, bytes.data, bytes.size, INT64_MAX / 2, 2) == 0);
        KB_ASSERT(log_producers_count(p) == count);
    }
    kb_buf_release(&bytes);
    (void)kb_free(sealed);
    (void)log_producers_free(p);
}

/* This file begins like a snapshot, with a version and a CRC. */
static void aborted(const uint8_t *data, size_t size)
{
    struct log_aborted index = {0};
    struct kb_buf bytes = {0};
    int64_t end = 0;
    size_t count = 0;
    uint8_t *sealed = kb_memdup(data, size);
    fuzz_seal_producers(sealed, size);
    if (log_aborted_parse(sealed, size, &index, &end) == 0) {
        log_aborted_format(&index, end, &bytes);
        KB_ASSERT(kb_view_equal(kb_view_of(bytes.data, bytes.size), kb_view_of(sealed, size)));
        (void)kb_free(log_aborted_find(&index, index.start_offset, end, &count));
        KB_ASSERT((count == 0) == (index.count == 0));
    }
    log_aborted_release(&index);
    kb_buf_release(&bytes);
    (void)kb_free(sealed);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct log_producer_batch batch;
    if (size == 0)
        return 0;
    switch (data[0] % 4) {
    case 0:
        epochs(data + 1, size - 1);
        break;
    case 1:
        indexes(data + 1, size - 1);
        break;
    case 2:
        snapshot(data + 1, size - 1);
        aborted(data + 1, size - 1);
        break;
    default:
        (void)log_producer_batch_parse(data + 1, size - 1, &batch);
        break;
    }
    return 0;
}
