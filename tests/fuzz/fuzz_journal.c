/* Any bytes as a start point and as a file of entries. Then the same bytes around and inside a real
 * entry, which must be found with one of its bits flipped, and be intact only if its data is. */
#include "proto/base/assert.h"
#include "proto/base/crc32c.h"
#include "replication/log/journal/entry.h"
#include "tests/fuzz/input.h"

static void read_all(struct kb_view file)
{
    struct log_journal_reader r = {file, {kb_get_be64(file.data), 0}, 0};
    struct log_journal_entry e;
    for (uint64_t next = 0; log_journal_read(&r, &e); next = e.point.sequence + 1) {
        KB_ASSERT(e.point.sequence >= next);
        KB_ASSERT(e.data.data >= file.data);
        KB_ASSERT(e.data.data + e.data.size <= file.data + file.size);
        KB_ASSERT(e.name.data + e.name.size <= file.data + file.size);
    }
}

/* With a valid checksum on the first header, so that its sizes are used. */
static void read_sealed(struct kb_view in)
{
    size_t fixed = log_journal_header_size(0);
    if (in.size < fixed)
        return;
    uint8_t *copy = kb_memdup(in.data, in.size);
    size_t header = log_journal_header_size(copy[fixed - 5]);
    if (header <= in.size)
        kb_put_be32(copy + header - 4, kb_crc32c(0, copy, header - 4));
    read_all(kb_view_of(copy, in.size));
    (void)kb_free(copy);
}

static void find_flipped(struct kb_view in)
{
    uint32_t hash = kb_crc32c(0, in.data, in.size);
    struct log_journal_entry e = {.point = {hash * UINT64_C(0x9e3779b97f4a7c15) + 1, 7},
                                  .name = kb_view_str("t-0"),
                                  .data = in};
    size_t header = log_journal_header_size(e.name.size);
    uint8_t *frame = kb_alloc(2 * header);
    struct kb_buf file = {0};
    log_journal_entry_format(&e, frame);
    for (size_t i = 0; i < 2; i++) {
        kb_buf_append(&file, in.data, in.size);
        kb_buf_append(&file, frame + i * header, header);
    }
    size_t at = hash / 8 % (2 * header + in.size);
    file.data[in.size + at] ^= (uint8_t)(1U << hash % 8);
    struct log_journal_reader r = {kb_view_of(file.data, file.size), e.point, 0};
    bool found = log_journal_read(&r, &e);
    KB_ASSERT(found);
    KB_ASSERT(e.intact == (at < header || at >= header + in.size));
    KB_ASSERT(e.intact == kb_view_equal(e.data, in));
    kb_buf_release(&file);
    (void)kb_free(frame);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kb_view in = kb_view_of(data, size);
    struct log_journal_point point;
    (void)log_journal_point_parse(in, &point);
    if (size < sizeof(point.id))
        return 0;
    read_all(in);
    read_sealed(in);
    find_flipped(in);
    return 0;
}
