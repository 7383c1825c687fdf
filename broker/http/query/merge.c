/* Chooses the records of a page by merging the partitions on their timestamps.
 *
 * Each partition gives a run of consecutive records, so that a page's edges are one offset per
 * partition. Only offsets and timestamps are kept here, and a partition is read further only when
 * the page has taken all that is known of it. */
#include <sys/param.h>

#include "broker/http/query/reader.h"
#include "proto/base/scoped.h"

enum { WAIT_MS = 3000, GROWTH = 4 };

struct stamp {
    int64_t offset;
    int64_t timestamp;
};

struct lane {
    struct http_range *range;
    int64_t begin, end;   /* what has not been read */
    int64_t window;       /* offsets that the next read covers */
    struct stamp *stamps; /* of the last read, by offset */
    size_t count, capacity, taken;
    bool failed;
};

struct scan {
    struct http_reader *reader;
    struct lane *lane;
    int64_t begin, end; /* shrinks to what the lane's stamps cover */
};

static bool add_stamp(void *arg, const struct kw_record *record)
{
    struct scan *s = arg;
    struct lane *l = s->lane;
    size_t limit = (size_t)s->reader->limit;
    if (record->offset < s->begin || record->offset >= s->end)
        return record->offset < s->end;
    if (l->count == 2 * limit) {
        s->begin = l->stamps[limit].offset;
        memcpy(l->stamps, l->stamps + limit, limit * sizeof(*l->stamps));
        l->count = limit;
    }
    kb_array_reserve(l->stamps, l->count, l->capacity);
    l->stamps[l->count++] = (struct stamp){record->offset, record->timestamp};
    if (!s->reader->newest && l->count == limit)
        s->end = record->offset + 1;
    return true;
}

/* Returns the offset that the fetch has reached. */
static int64_t scan_fetch(struct scan *s, struct http_fetch *f)
{
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    struct kw_batch b;
    int64_t position = f->offset;
    http_reader_fetch(s->reader, &arena, f, 1);
    while (position < s->end && kw_batches_next(&f->batches, &b) == KW_BATCHES_ONE) {
        if (kw_batch_last_offset(&b) >= position && b.base_offset < s->end)
            http_reader_decode(s->reader, f->partition, &b, add_stamp, s);
        position = MAX(position, kw_batch_last_offset(&b) + 1);
    }
    return position;
}

/* Read the next window, which may have no records. False: the leader has not sent them yet. */
static bool read_window(struct http_reader *rd, struct lane *l, bool may_wait)
{
    int64_t size = MIN(l->window, l->end - l->begin);
    int64_t position = rd->newest ? l->end - size : l->begin;
    struct scan s = {.reader = rd, .lane = l, .begin = position, .end = position + size};
    struct http_fetch f = {.partition = l->range->partition,
                           .bytes_max = (int32_t)MIN(size, HTTP_PAGE_FETCH_BYTES >> 12) << 12};
    l->count = l->taken = 0;
    while (position < s.end && !l->failed) {
        /* The window reached too far back across a gap left by compaction. */
        if ((int64_t)l->count > rd->limit) {
            l->window = (s.end - position + 1) / 2;
            l->count = 0;
            return true;
        }
        f.offset = position;
        position = scan_fetch(&s, &f);
        if (position > f.offset)
            continue;
        l->failed = f.result != 0 || !may_wait;
        bool lasting = l->failed && !http_reader_fetch_failed(rd, &f);
        /* Going back, a page ends before corrupt records, and the next one steps over them. */
        if (!l->failed || (rd->newest && (!lasting || l->range->share > 0))) {
            l->count = 0;
            return l->failed;
        }
    }
    if (rd->newest)
        l->end = s.begin;
    else
        l->begin = MIN(position, s.end);
    l->window = MIN(size, INT64_MAX / GROWTH) * GROWTH;
    return true;
}

/* False if the lane waits for its leader. */
static bool fill(struct http_reader *rd, struct lane *l, bool may_wait)
{
    while (l->taken == l->count && l->begin < l->end && !l->failed && !rd->denied) {
        if (!read_window(rd, l, may_wait))
            return false;
    }
    return true;
}

/* The record that the page would take next, or NULL. */
static const struct stamp *head(const struct http_reader *rd, const struct lane *l)
{
    if (l->taken == l->count)
        return NULL;
    return &l->stamps[rd->newest ? l->count - 1 - l->taken : l->taken];
}

/* Partitions with equal timestamps take turns. NULL if no lane has a record. */
static struct lane *choose(const struct http_reader *rd, struct lane *lanes)
{
    struct lane *best = NULL;
    int64_t best_ms = 0;
    for (size_t i = 0; i < rd->count; i++) {
        const struct stamp *s = head(rd, &lanes[i]);
        if (s == NULL)
            continue;
        if (best == NULL || (s->timestamp == best_ms ? lanes[i].range->share < best->range->share
                                                     : (s->timestamp > best_ms) == rd->newest)) {
            best = &lanes[i];
            best_ms = s->timestamp;
        }
    }
    return best;
}

static void merge(struct http_reader *rd, struct lane *lanes)
{
    uint64_t until_ms = cli_now_ms() + WAIT_MS;
    bool may_wait = true;
    for (int64_t left = rd->limit; left > 0;) {
        bool waiting = false;
        for (size_t i = 0; i < rd->count; i++)
            waiting |= !fill(rd, &lanes[i], may_wait);
        if (waiting) {
            may_wait = cli_now_ms() < until_ms && cli_client_pause(&rd->client);
            continue;
        }
        struct lane *l = choose(rd, lanes);
        if (l == NULL)
            return;
        l->taken++;
        l->range->share++;
        left--;
    }
}

void http_reader_merge(struct http_reader *rd)
{
    struct lane *lanes = kb_new_array(struct lane, rd->count);
    for (size_t i = 0; i < rd->count; i++) {
        struct http_range *r = &rd->ranges[i];
        lanes[i] = (struct lane){.range = r,
                                 .begin = r->begin,
                                 .end = r->end,
                                 .window = rd->limit / (int64_t)rd->count + 1};
    }
    merge(rd, lanes);
    for (size_t i = 0; i < rd->count; i++) {
        const struct stamp *s = head(rd, &lanes[i]);
        if (rd->newest)
            rd->ranges[i].begin = s != NULL ? s->offset + 1 : lanes[i].end;
        else
            rd->ranges[i].end = s != NULL ? s->offset : lanes[i].begin;
        (void)kb_free(lanes[i].stamps);
    }
    (void)kb_free(lanes);
}
