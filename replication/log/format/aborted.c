#include "replication/log/format/aborted.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/crc32c.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"

void log_aborted_release(struct log_aborted *a)
{
    (void)kb_free(a->entries);
    *a = (struct log_aborted){0};
}

void log_aborted_shrink(struct log_aborted *a)
{
    if (a->count >= a->capacity / 4)
        return;
    a->capacity = a->count * 2;
    a->entries = a->capacity != 0 ? kb_realloc(a->entries, a->capacity * sizeof(*a->entries))
                                  : kb_free(a->entries);
}

void log_aborted_add(struct log_aborted *a, const struct log_aborted_txn *txn)
{
    KB_ASSERT(a->count == 0 || a->entries[a->count - 1].marker_offset < txn->marker_offset);
    kb_array_reserve(a->entries, a->count, a->capacity);
    a->entries[a->count++] = *txn;
    a->has_file = true;
}

size_t log_aborted_count_below(const struct log_aborted *a, int64_t offset)
{
    size_t low = 0;
    size_t high = a->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (a->entries[middle].marker_offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void log_aborted_truncate_end(struct log_aborted *a, int64_t offset)
{
    a->count = log_aborted_count_below(a, offset);
}

bool log_aborted_truncate_start(struct log_aborted *a, int64_t offset)
{
    size_t dropped = log_aborted_count_below(a, offset);
    if (offset > a->start_offset)
        a->start_offset = offset;
    if (dropped == 0)
        return false;
    a->count -= dropped;
    memmove(a->entries, a->entries + dropped, a->count * sizeof(*a->entries));
    return true;
}

void log_aborted_remove(struct log_aborted *a, const int64_t *markers, size_t count)
{
    size_t kept = 0;
    size_t next = 0;
    for (size_t i = 0; i < a->count; i++) {
        while (next < count && markers[next] < a->entries[i].marker_offset)
            next++;
        if (next == count || markers[next] != a->entries[i].marker_offset)
            a->entries[kept++] = a->entries[i];
    }
    a->count = kept;
    /* The file is kept, because it may list transactions that an index rebuilt from the batches
     * does not. */
    a->has_file = true;
}

static int compare_first(const void *a, const void *b)
{
    int64_t x = ((const struct log_aborted_txn *)a)->first_offset;
    int64_t y = ((const struct log_aborted_txn *)b)->first_offset;
    return (x > y) - (x < y);
}

struct log_aborted_txn *log_aborted_find(const struct log_aborted *a, int64_t from, int64_t to,
                                         size_t *ret_count)
{
    struct log_aborted found = {0};
    for (size_t i = log_aborted_count_below(a, from); from < to && i < a->count; i++) {
        if (a->entries[i].first_offset < to)
            log_aborted_add(&found, &a->entries[i]);
        if (a->entries[i].stable_offset >= to)
            break;
    }
    if (found.count > 1)
        qsort(found.entries, found.count, sizeof(*found.entries), compare_first);
    *ret_count = found.count;
    return found.entries;
}

/* The file, big-endian:
 *
 *   0 int16 version | 2 uint32 CRC-32C of the rest | 6 int64 start offset | 14 int64 end offset
 *   22 entries: int64 producer id, int64 first offset, int64 marker offset, int64 stable offset */
enum { CRC_AT = 2, START_AT = 6, END_AT = 14, HEADER_SIZE = 22, ENTRY_SIZE = 32 };

void log_aborted_format(const struct log_aborted *a, int64_t end_offset, struct kb_buf *ret)
{
    uint8_t header[HEADER_SIZE] = {0};
    size_t at = ret->size;
    kb_put_be16(header, LOG_ABORTED_VERSION);
    kb_put_be64(header + START_AT, (uint64_t)a->start_offset);
    kb_put_be64(header + END_AT, (uint64_t)end_offset);
    kb_buf_append(ret, header, sizeof(header));
    for (size_t i = 0; i < a->count; i++) {
        uint8_t entry[ENTRY_SIZE];
        kb_put_be64(entry, (uint64_t)a->entries[i].producer_id);
        kb_put_be64(entry + 8, (uint64_t)a->entries[i].first_offset);
        kb_put_be64(entry + 16, (uint64_t)a->entries[i].marker_offset);
        kb_put_be64(entry + 24, (uint64_t)a->entries[i].stable_offset);
        kb_buf_append(ret, entry, sizeof(entry));
    }
    kb_put_be32(ret->data + at + CRC_AT,
                kb_crc32c(0, ret->data + at + START_AT, ret->size - at - START_AT));
}

int log_aborted_parse(const uint8_t *data, size_t size, struct log_aborted *ret,
                      int64_t *ret_end_offset)
{
    if (size < HEADER_SIZE)
        return -KB_ECORRUPT;
    if (kb_get_be16(data) != LOG_ABORTED_VERSION)
        return -KB_EUNSUPPORTED;
    if ((size - HEADER_SIZE) % ENTRY_SIZE != 0 ||
        (kb_get_be32(data + CRC_AT) != kb_crc32c(0, data + START_AT, size - START_AT) &&
         !KB_MUTANT("aborted-crc-ignored")))
        return -KB_ECORRUPT;
    struct log_aborted a = {.start_offset = (int64_t)kb_get_be64(data + START_AT),
                            .has_file = true};
    int64_t end = (int64_t)kb_get_be64(data + END_AT);
    int64_t next = a.start_offset;
    for (size_t at = HEADER_SIZE; at < size; at += ENTRY_SIZE) {
        const struct log_aborted_txn t = {
            .producer_id = (int64_t)kb_get_be64(data + at),
            .first_offset = (int64_t)kb_get_be64(data + at + 8),
            .marker_offset = (int64_t)kb_get_be64(data + at + 16),
            .stable_offset = (int64_t)kb_get_be64(data + at + 24),
        };
        if (t.marker_offset < next || t.marker_offset >= end || t.first_offset >= t.marker_offset) {
            log_aborted_release(&a);
            return -KB_ECORRUPT;
        }
        log_aborted_add(&a, &t);
        next = t.marker_offset + 1;
    }
    *ret = a;
    *ret_end_offset = end;
    return 0;
}
