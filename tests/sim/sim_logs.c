#include "tests/sim/sim_logs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/crc32c.h"
#include "proto/base/mem.h"
#include "replication/log/format/head.h"
#include "tests/sim/sim_disk_flips.h"

struct reading {
    struct sim_log *log;
    struct sim_dir dir;
    const char *from_segment; /* skip those before it; NULL = none */
    uint64_t from_position;   /* in from_segment */
    int64_t trimmed_below;    /* segments below it wait for their removal */
    bool ended;               /* a bad batch: what follows does not count */
};

static struct kb_view batch_bytes(const struct sim_log_batch *b, const struct sim_dir *dir)
{
    struct kb_view v;
    if (!sim_dir_view(dir, b->segment, &v) || b->position + b->size > v.size)
        return kb_view_of(NULL, 0);
    return kb_view_of(v.data + b->position, b->size);
}

struct kb_view sim_log_bytes(const struct sim_log_batch *b, struct sim_disk *d, const char *dir,
                             bool durable)
{
    struct sim_dir at;
    return sim_disk_dir(d, dir, durable, &at) ? batch_bytes(b, &at) : kb_view_of(NULL, 0);
}

/* A batch that compaction has only given its check digit is still the same. */
static uint32_t batch_crc(const uint8_t *data, size_t size)
{
    struct log_head h;
    if (!log_head_parse(data, size, &h) || (h.attributes & LOG_DIGIT_MASK) == 0 || h.size != size ||
        !log_head_crc_holds(&h, data))
        return kb_crc32c(0, data, size);
    struct kb_buf plain = {0};
    kb_buf_append(&plain, data, size);
    log_head_set_digit(plain.data, size, 0);
    uint32_t crc = kb_crc32c(0, plain.data, size);
    kb_buf_release(&plain);
    return crc;
}

static void add_batch(struct sim_log *l, const struct kw_batch *b, const char *segment,
                      uint64_t position)
{
    kb_array_reserve(l->batches, l->count, l->capacity);
    struct sim_log_batch *e = &l->batches[l->count++];
    *e = (struct sim_log_batch){.first = b->base_offset,
                                .last = kw_batch_last_offset(b),
                                .epoch = b->leader_epoch,
                                .crc = batch_crc(b->data, b->size),
                                .size = (uint32_t)b->size,
                                .producer_id = b->producer_id,
                                .producer_epoch = b->producer_epoch,
                                .control = kw_batch_is(b, KW_BATCH_CONTROL),
                                .sequence = b->base_sequence,
                                .record_count = b->record_count,
                                .max_timestamp = b->max_timestamp,
                                .position = position};
    size_t size = strnlen(segment, sizeof(e->segment) - 1);
    memcpy(e->segment, segment, size);
    e->segment[size] = '\0';
}

/* A partial repair of missing oldest segments writes this in place of what no replica has. */
static bool is_padding(struct kb_view v, uint64_t at)
{
    uint8_t padding[LOG_HEAD_SIZE];
    memset(padding, 0xa5, sizeof(padding));
    return v.size - at >= sizeof(padding) && memcmp(v.data + at, padding, sizeof(padding)) == 0;
}

static void read_segment(struct reading *r, const char *name, struct kb_view v, uint64_t at)
{
    struct sim_log *l = r->log;
    struct kw_batch b;
    while (l->count == 0 && is_padding(v, at))
        at += LOG_HEAD_SIZE;
    while (at < v.size) {
        bool whole = kw_batch_parse(v.data + at, v.size - at, &b) == KW_BATCH_WHOLE &&
                     kw_batch_crc_ok(&b);
        bool repeats = whole && l->count > 0 && b.base_offset <= l->batches[l->count - 1].last;
        /* The repair of a part of a range may keep the corrupt copy of a batch that it installs. */
        if (!whole || (repeats && !sim_dir_has_flip(&r->dir, name, at, b.size))) {
            r->ended = true;
            break;
        }
        if (!repeats)
            add_batch(l, &b, name, at);
        at += b.size;
    }
}

/* Names are mostly zeros, which strtoll takes slowly. */
static int64_t offset_of(const char *name)
{
    return strtoll(name + strspn(name, "0"), NULL, 10);
}

static void read_entry(struct reading *r, const struct sim_dir_entry *e)
{
    const char *dot = strrchr(e->name, '.');
    if (e->dir || dot == NULL)
        return;
    if (dot[1] == 'c' && strcmp(dot, ".checkpoint") == 0)
        r->log->snapshot = offset_of(e->name);
    if (dot[1] != 'l' || strcmp(dot, ".log") != 0 || r->ended)
        return;
    int64_t base = offset_of(e->name);
    if (base < r->trimmed_below)
        return;
    r->log->first_base = r->log->first_base < 0 ? base : r->log->first_base;
    r->log->last_base = r->log->base = base;
    int order = r->from_segment == NULL ? 1 : strcmp(e->name, r->from_segment);
    if (order >= 0)
        read_segment(r, e->name, e->bytes, order == 0 ? r->from_position : 0);
}

/* BASE.trim after BASE.log says that this segment replaces the earlier ones. Returns the base, or
 * 0. *ret_first is the first segment that counts and has bytes, or NULL. */
static int64_t find_front(const struct sim_dir *dir, const char **ret_first)
{
    const char *segment = NULL;
    int64_t below = 0;
    *ret_first = NULL;
    for (size_t i = 0; i < sim_dir_count(dir); i++) {
        struct sim_dir_entry e = sim_dir_at(dir, i);
        const char *dot = strrchr(e.name, '.');
        if (dot != NULL && strcmp(dot, ".log") == 0 && e.bytes.size > 0) {
            segment = e.name;
            *ret_first = *ret_first != NULL ? *ret_first : segment;
        } else if (dot != NULL && strcmp(dot, ".trim") == 0 && segment != NULL &&
                   offset_of(segment) == offset_of(e.name)) {
            *ret_first = segment;
            below = offset_of(segment);
        }
    }
    return below;
}

/* The size in bytes of all segments before that of the last batch. */
static uint64_t earlier_bytes(const struct sim_log *l, const struct sim_dir *dir)
{
    uint64_t bytes = 0;
    for (size_t i = 0; l->count > 0 && i < sim_dir_count(dir); i++) {
        struct sim_dir_entry e = sim_dir_at(dir, i);
        const char *dot = strrchr(e.name, '.');
        if (dot != NULL && strcmp(dot, ".log") == 0 &&
            strcmp(e.name, l->batches[l->count - 1].segment) < 0)
            bytes += e.bytes.size;
    }
    return bytes;
}

static void read_log(struct sim_log *l, const struct sim_dir *dir)
{
    const char *first = NULL;
    struct reading r = {.log = l, .dir = *dir, .trimmed_below = find_front(dir, &first)};
    struct sim_log_batch last;
    if (l->count > 0) {
        last = l->batches[l->count - 1];
        struct kb_view bytes = batch_bytes(&last, dir);
        /* After a power loss, the journal's replay may complete a segment that is not the last. */
        bool same = bytes.size > 0 && batch_crc(bytes.data, bytes.size) == last.crc &&
                    earlier_bytes(l, dir) == l->earlier_bytes;
        if (same && first != NULL && strcmp(first, l->batches[0].segment) == 0) {
            l->fresh = l->count;
            r.from_segment = last.segment;
            r.from_position = last.position + last.size;
        } else {
            l->count = 0;
        }
    }
    for (size_t i = 0; i < sim_dir_count(dir); i++) {
        struct sim_dir_entry e = sim_dir_at(dir, i);
        read_entry(&r, &e);
    }
    l->earlier_bytes = earlier_bytes(l, dir);
}

void sim_log_refresh(struct sim_log *l, struct sim_disk *d, const char *path, bool durable)
{
    struct sim_dir dir;
    struct sim_dir_stamp stamp = {0};
    bool found = sim_disk_dir(d, path, durable, &dir);
    if (found)
        stamp = sim_dir_stamp(&dir);
    if (found && sim_dir_stamp_same(&stamp, &l->stamp)) {
        l->fresh = l->count;
        return;
    }
    l->stamp = stamp;
    l->fresh = 0;
    l->snapshot = -1;
    l->base = 0;
    l->first_base = l->last_base = -1;
    if (found)
        read_log(l, &dir);
    else
        l->count = 0;
}

void sim_log_release(struct sim_log *l)
{
    free(l->batches);
    *l = (struct sim_log){0};
}

const struct sim_log_batch *sim_log_find(const struct sim_log *l, int64_t offset)
{
    size_t low = 0, high = l->count;
    while (low < high) {
        size_t mid = (low + high) / 2;
        if (l->batches[mid].last < offset)
            low = mid + 1;
        else
            high = mid;
    }
    return low < l->count && l->batches[low].first <= offset ? &l->batches[low] : NULL;
}

int64_t sim_log_end(const struct sim_log *l)
{
    if (l->count > 0)
        return l->batches[l->count - 1].last + 1;
    return l->last_base > 0 ? l->last_base : 0;
}
