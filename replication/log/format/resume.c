/* Finds the first verified batch after corrupt bytes.
 *
 * A record's value can imitate a batch, so a valid CRC is not enough. Either the corrupt batch's
 * own length or CRC says that it ends there, or the batches from there on lead without a break to
 * an index entry or to the known end. */
#include <stdlib.h>

#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "replication/log/format/crossing.h"

enum {
    CHUNK_BYTES = 256 << 10,
    CANDIDATES_MAX = 1000, /* each may cost a large read */
    MARKER_BYTES_MAX = 96, /* 78, or a few more with a delete horizon */
};

struct search {
    struct kb_fs *fs;
    struct kb_fd *fd;
    const struct log_scan *scan;
    const struct log_crossing *crossing;
    int64_t end_offset;
    /* What the corrupt header states; any field may be wrong. */
    uint8_t header[LOG_HEAD_SIZE];
    uint64_t stated_position;
    int64_t stated_offset;
    /* The CRC that the corrupt batch would have if it ended at crc_position. */
    uint32_t crc;
    uint64_t crc_position;
    uint64_t tried_below; /* positions that a rejected chain of batches has covered */
    unsigned candidates;
    struct log_resume *result;
};

struct chain {
    const struct search *search;
    size_t length;
    size_t enough;
    uint64_t end_position; /* of its last batch */
    bool anchored;
};

static bool is_anchor(const struct search *s, const struct log_head *h, uint64_t position)
{
    const struct log_index *index = s->crossing->index;
    const struct log_ranges *earlier = s->crossing->earlier;
    /* A recovery point from before a truncation may lie inside a batch. */
    if (h->base_offset <= s->end_offset && s->end_offset <= h->last_offset + 1)
        return true;
    const struct log_range *range = earlier != NULL ? log_ranges_above(earlier, h->base_offset - 1)
                                                    : NULL;
    if (range != NULL && range->to == h->base_offset && log_range_end_position(range) == position)
        return true;
    uint32_t relative = (uint32_t)(h->last_offset - s->scan->segment_base);
    return index != NULL && log_index_lookup(index, relative) == position &&
           log_index_lookup(index, relative - 1) != position;
}

static int chain_step(void *arg, const struct log_head *h, const uint8_t *batch, uint64_t position)
{
    struct chain *c = arg;
    c->length++;
    c->end_position = position + h->size;
    c->anchored = is_anchor(c->search, h, position);
    return c->anchored || c->length >= c->enough;
}

static bool is_candidate(const struct search *s, const uint8_t *p, size_t size,
                         struct log_head *ret)
{
    return log_head_parse(p, size, ret) && ret->base_offset > s->scan->next_offset &&
           ret->base_offset <= s->end_offset && ret->epoch >= s->scan->epoch;
}

static void set_result(struct search *s, uint64_t position, const struct log_head *next,
                       bool single_batch)
{
    struct log_resume *r = s->result;
    r->range.to = next != NULL ? next->base_offset : s->end_offset;
    r->range.size_bytes = position - r->range.position;
    r->epoch = next != NULL ? next->epoch : -1;
    r->single_batch = single_batch;
    if (!single_batch)
        return;
    r->range.may_hold_marker = r->range.size_bytes <= MARKER_BYTES_MAX;
    /* The flipped bit may be in one of the two timestamps. */
    int64_t first = (int64_t)kb_get_be64(s->header + 27);
    int64_t largest = (int64_t)kb_get_be64(s->header + 35);
    r->range.max_timestamp = first > largest ? first : largest;
    if (next != NULL && next->max_timestamp > r->range.max_timestamp)
        r->range.max_timestamp = next->max_timestamp;
}

/* Follows batches from the scan's position. A chain may pass over another corrupt batch if that
 * one's length and offsets lead to an intact one. */
static int follow_chain(const struct search *s, struct log_scan *scan, const struct chain *chain)
{
    for (;;) {
        uint8_t bytes[LOG_HEAD_SIZE];
        struct log_head h;
        size_t length = chain->length;
        int r = log_scan_run(s->fs, s->fd, scan);
        if (r < 0 || !scan->bad || chain->length == length)
            return r;
        int64_t n = log_scan_read(s->fs, s->fd, scan, bytes, sizeof(bytes), scan->position);
        if (n < 0)
            return (int)n;
        if (!log_head_parse(bytes, (size_t)n, &h) || h.base_offset < scan->next_offset)
            return 0;
        if (h.base_offset > scan->next_offset && h.base_offset >= scan->gaps_below)
            return 0;
        scan->position += h.size;
        scan->next_offset = h.last_offset + 1;
    }
}

/* exact: the corrupt batch ends here. 1: the result is set. 0: rejected. Negative: a file error. */
static int try_candidate(struct search *s, uint64_t position, const struct log_head *h, bool exact)
{
    struct chain chain = {.search = s, .enough = SIZE_MAX};
    /* No CRC covers the candidate's base offset, so one of its neighbours has to confirm it. */
    if (exact || s->crossing->salvage)
        chain.enough = exact && h->base_offset == s->stated_offset ? 1 : 2;
    struct log_scan scan = *s->scan;
    scan.position = position;
    scan.next_offset = h->base_offset;
    scan.stop_offset = INT64_MAX;
    scan.check_crc = true;
    scan.fn = chain_step;
    scan.arg = &chain;
    s->candidates++;
    int r = follow_chain(s, &scan, &chain);
    if (r < 0)
        return r;
    if (scan.stopped == 0 && !(s->crossing->salvage && chain.length > 0)) {
        s->tried_below = chain.end_position;
        return 0;
    }
    set_result(s, position, h, exact);
    return 1;
}

/* The usual case: the corruption is inside one batch and has spared its length and offsets. */
static int try_stated(struct search *s)
{
    uint8_t bytes[LOG_HEAD_SIZE];
    struct log_head h;
    if (s->stated_position == s->scan->limit && s->stated_offset == s->end_offset) {
        set_result(s, s->stated_position, NULL, true);
        return 1;
    }
    if (s->stated_position + LOG_HEAD_SIZE > s->scan->limit)
        return 0;
    int64_t n = log_scan_read(s->fs, s->fd, s->scan, bytes, sizeof(bytes), s->stated_position);
    if (n < 0)
        return (int)n;
    if (!is_candidate(s, bytes, (size_t)n, &h) || h.base_offset != s->stated_offset)
        return 0;
    int r = try_candidate(s, s->stated_position, &h, true);
    s->tried_below = 0;
    return r;
}

/* The chunk begins at `at`, and holds all bytes from crc_position up to position. */
static bool ends_exactly(struct search *s, const uint8_t *chunk, uint64_t at, uint64_t position)
{
    if (position > s->crc_position) {
        s->crc = kb_crc32c(s->crc, chunk + (s->crc_position - at), position - s->crc_position);
        s->crc_position = position;
    }
    return position >= s->scan->position + LOG_HEAD_SIZE &&
           (position == s->stated_position || s->crc == kb_get_be32(s->header + 17));
}

static int search_bytes(struct search *s)
{
    uint64_t limit = s->scan->limit;
    uint8_t *chunk = kb_alloc(CHUNK_BYTES + LOG_HEAD_SIZE);
    bool exact = false;
    int r = 0;
    for (uint64_t at = s->scan->position; r == 0 && at < limit; at += CHUNK_BYTES) {
        uint64_t left = limit - at;
        size_t size = left < CHUNK_BYTES + LOG_HEAD_SIZE ? (size_t)left
                                                         : CHUNK_BYTES + LOG_HEAD_SIZE;
        int64_t n = log_scan_read(s->fs, s->fd, s->scan, chunk, size, at);
        exact = false;
        if (n != (int64_t)size) {
            r = n < 0 ? (int)n : 0;
            break;
        }
        size_t count = size < CHUNK_BYTES ? size : CHUNK_BYTES;
        for (size_t i = 0; r == 0 && i < count && s->candidates < CANDIDATES_MAX; i++) {
            struct log_head h;
            if (at + i > s->scan->position && at + i >= s->tried_below &&
                is_candidate(s, chunk + i, size - i, &h))
                r = try_candidate(s, at + i, &h, ends_exactly(s, chunk, at, at + i));
        }
        exact = ends_exactly(s, chunk, at, at + count);
    }
    free(chunk);
    if (r == 0)
        set_result(s, limit, NULL, exact && s->candidates == 0);
    return r;
}

int log_resume_find(struct kb_fs *fs, struct kb_fd *fd, const struct log_scan *scan,
                    const struct log_crossing *c, int64_t end_offset, struct log_resume *ret)
{
    KB_ASSERT(scan->next_offset < end_offset);
    struct search s = {.fs = fs,
                       .fd = fd,
                       .scan = scan,
                       .crossing = c,
                       .end_offset = end_offset,
                       .crc_position = scan->position + LOG_HEAD_CRC_FROM,
                       .result = ret};
    *ret = (struct log_resume){.range = {.from = scan->next_offset,
                                         .to = end_offset,
                                         .segment_base = scan->segment_base,
                                         .position = scan->position,
                                         .max_timestamp = INT64_MAX,
                                         .may_hold_marker = true},
                               .epoch = -1};
    if (scan->position >= scan->limit)
        return 0;
    int64_t n = log_scan_read(fs, fd, scan, s.header, sizeof(s.header), scan->position);
    if (n < 0)
        return (int)n;
    uint64_t size = (uint64_t)kb_get_be32(s.header + 8) + LOG_HEAD_BEFORE_LENGTH;
    int64_t count = (int64_t)kb_get_be32(s.header + 23) + 1;
    s.stated_position = scan->position + size;
    s.stated_offset = count <= end_offset - scan->next_offset ? scan->next_offset + count : -1;
    int r = size >= LOG_HEAD_SIZE ? try_stated(&s) : 0;
    if (r == 0)
        r = search_bytes(&s);
    return r < 0 ? r : 0;
}
