/* Reading whole batches: from the tail cache, from resident pages at once, else read_cold.c. */
#include <stdlib.h>

#include "replication/log/read_parts.h"

#define READ_RANGE_MAX (4u << 20)
#define READ_PROBE_STEP (64u << 10)
enum {
    READ_CACHED_BATCHES_MAX = 256,
    READ_CALL_BYTES = 4096,   /* the least that a read counts */
    READ_SPARSE_BYTES = 7000, /* below this batch size, a call per header costs more than windows */
    READ_WALK_BYTES_MAX = 80 * READ_WINDOW_BYTES,
};

/* ---- finding batch borders ---- */

static int64_t heads_read_now(struct heads *hs, uint64_t position, void *ret, size_t size)
{
    hs->cost_bytes += size > READ_CALL_BYTES ? size : READ_CALL_BYTES;
    if (hs->cost_bytes > READ_WALK_BYTES_MAX)
        return -KB_EAGAIN;
    return kb_env_read_now(hs->env, hs->file, position, ret, size);
}

int log_heads_at(struct heads *hs, uint64_t position, struct log_head *ret)
{
    if (position < hs->start || position + LOG_HEAD_SIZE > hs->start + hs->size) {
        /* Among large batches, a window would hold too few headers. A job may wait for the disk
         * with each read, so it reads ahead whenever that can find another header. */
        bool sparse = hs->batch_bytes > (hs->fs != NULL ? sizeof(hs->window) : READ_SPARSE_BYTES);
        int64_t n = hs->read(hs, position, hs->window, sparse ? LOG_HEAD_SIZE : sizeof(hs->window));
        if (n < 0)
            return (int)n;
        hs->start = position;
        hs->size = (size_t)n;
    }
    size_t at = (size_t)(position - hs->start);
    if (!log_head_parse(hs->window + at, hs->size - at, ret))
        return -KB_ECORRUPT;
    hs->batch_bytes = ret->size;
    hs->skipped_pages |= ret->size > READ_PROBE_STEP;
    return 0;
}

/* No CRC covers base offset and epoch, so that nobody who is given them could tell. A page may have
 * been to the disk and back since it was written. */
static bool head_is_due(const struct log *log, const struct log_head *h, const struct range *g)
{
    int32_t known = log_epochs_at(&log->epochs, h->base_offset);
    if (known >= 0 && known != h->epoch)
        return false;
    if (h->base_offset > g->next_offset)
        return h->base_offset < log->gaps_below;
    return h->base_offset == g->next_offset || g->size == 0;
}

int log_heads_find(struct heads *hs, uint64_t position, const struct want *w, struct range *ret)
{
    struct log_head h;
    *ret = (struct range){.first_offset = w->offset, .next_offset = w->offset};
    int r = 0;
    while ((r = log_heads_at(hs, position, &h)) == 0 && h.last_offset < w->offset)
        position += h.size;
    if (r < 0)
        return r;
    ret->position = position;
    if (h.last_offset >= w->bound) {
        ret->blocked = true;
        ret->blocked_base = h.base_offset;
        ret->blocked_last = h.last_offset;
        return 0;
    }
    ret->first_offset = h.base_offset;
    for (bool skips = hs->index != NULL;; skips = false) {
        bool fits = ret->size + h.size <= w->max_bytes || (ret->size == 0 && w->min_one);
        if (h.last_offset >= w->bound || !fits)
            return 0;
        if (hs->log != NULL && !head_is_due(hs->log, &h, ret))
            return -KB_EAGAIN;
        ret->size += h.size;
        ret->has_empty |= h.record_count == 0;
        ret->next_offset = h.last_offset + 1;
        if (skips && (r = log_heads_skip(hs, w, ret)) < 0)
            return r;
        if (ret->next_offset >= w->bound || ret->size >= w->max_bytes)
            return 0;
        r = log_heads_at(hs, position + ret->size, &h);
        if (r < 0)
            return r == -KB_ECORRUPT ? 0 : r; /* the segment's end */
    }
}

/* ---- hints ---- */

void log_hints_clear(struct log *log)
{
    for (int i = 0; i < LOG_HINT_COUNT; i++)
        log->hints[i] = (struct log_hint){.segment_base = -1};
}

void log_hint_add(struct log *log, int64_t segment_base, int64_t offset, uint64_t position)
{
    log->hints[log->hint_next++ % LOG_HINT_COUNT] = (struct log_hint){segment_base, offset,
                                                                      position};
}

/* Where to start in this segment; false when only its index file knows. */
static bool start_position(const struct log *log, size_t segment, int64_t offset,
                           uint64_t *ret_position)
{
    const struct log_segment *s = log->segments[segment];
    bool active = segment + 1 == log->segment_count;
    uint64_t position = 0;
    bool found = offset == s->base_offset || active;
    if (active && log->index_valid)
        position = log_index_lookup(&log->index, (uint32_t)(offset - s->base_offset));
    for (int i = 0; i < LOG_HINT_COUNT; i++) {
        const struct log_hint *h = &log->hints[i];
        bool usable = h->segment_base == s->base_offset &&
                      (h->offset == offset || (active && h->offset < offset));
        if (usable && h->position >= position) {
            position = h->position;
            found = true;
        }
    }
    *ret_position = position;
    return found;
}

static struct intact intact_around(const struct log *log, size_t segment, int64_t offset)
{
    const struct log_ranges *all = &log->corrupt.ranges;
    const struct log_range *next = log_ranges_above(all, offset);
    int64_t base = log->segments[segment]->base_offset;
    size_t before = next != NULL ? (size_t)(next - all->items) : all->count;
    struct intact intact = {0, UINT64_MAX};
    if (before != 0 && all->items[before - 1].segment_base == base)
        intact.position = log_range_end_position(&all->items[before - 1]);
    if (next != NULL && next->segment_base == base)
        intact.end = next->position;
    return intact;
}

/* ---- blocks ---- */

/* Then the next read gets a block of any size. That may exceed the budget until it is freed,
 * because other readers might never leave enough room for it. */
static bool has_room(const struct kb_budget *budget)
{
    return budget->used_bytes == 0 ||
           budget->used_bytes + LOG_READ_BLOCK_MAX <= budget->limit_bytes;
}

struct kb_block *log_read_block(struct log *log, const struct log_read *r, size_t size)
{
    struct kb_budget *budget = r->budget != NULL ? r->budget : log->read_budget;
    if (log->read_pool == NULL)
        return kb_block_new(size);
    struct kb_block *b = kb_pool_take(log->read_pool, size, budget);
    if (b == NULL && budget != NULL && has_room(budget)) {
        b = kb_pool_take(log->read_pool, size, NULL);
        if (b != NULL)
            kb_block_charge(b, budget);
    }
    return b;
}

static void read_answer(struct log *log, struct log_read *r, const struct log_segment *s,
                        const struct range *g)
{
    r->first_offset = g->first_offset;
    r->next_offset = g->next_offset;
    r->file = s->file;
    r->file_position = g->position;
    r->has_empty = g->has_empty;
    log_hint_add(log, s->base_offset, g->next_offset, g->position + g->size);
    if (s->serial == log->skip.serial)
        log->skip.passed = g->position + g->size == s->size_bytes;
}

/* ---- at once ---- */

static bool range_is_resident(struct log *log, const struct heads *hs, const struct range *g)
{
    struct kb_file *file = hs->file;
    uint8_t byte;
    for (uint64_t at = 0; hs->skipped_pages && at < g->size; at += READ_PROBE_STEP) {
        if (kb_env_read_now(log->env, file, g->position + at, &byte, 1) != 1)
            return false;
    }
    return kb_env_read_now(log->env, file, g->position + g->size - 1, &byte, 1) == 1;
}

static bool range_is_sound(const struct log_segment *s, const struct range *g)
{
    return g->position + g->size <= s->sound_to || g->position >= s->sound_from;
}

void log_segment_is_sound(struct log_segment *s, const struct range *g)
{
    const uint64_t position = g->position;
    const uint64_t size = g->size;
    s->may_have_empty |= g->has_empty;
    if (position <= s->sound_to && position + size > s->sound_to)
        s->sound_to = position + size;
    if (position < s->sound_from && position + size >= s->sound_from)
        s->sound_from = position;
    if (s->sound_to >= s->sound_from)
        s->sound_from = 0;
}

/* LOG_READ_OK, -KB_EAGAIN (a job must do it), -KB_ELIMIT, or another error for the job to find. */
static int read_resident(struct log *log, struct log_read *r, size_t segment, const struct want *w,
                         uint64_t position)
{
    struct log_segment *s = log->segments[segment];
    struct heads hs = {.read = heads_read_now, .env = log->env, .file = s->file, .log = log};
    if (w->max_bytes >= READ_SENDFILE_MIN && position + READ_SENDFILE_MIN <= s->size_bytes) {
        if (position >= s->sound_to && position + READ_SENDFILE_MIN <= s->sound_from)
            return -KB_EAGAIN;     /* the walk would be in vain */
        hs.batch_bytes = SIZE_MAX; /* the first window could not hold the whole result */
        hs.index = r->may_skip && !r->parsed ? log_skip_index(log, segment) : NULL;
        hs.segment_base = s->base_offset;
    }
    struct range g;
    int e = log_heads_find(&hs, position, w, &g);
    if (e < 0)
        return e;
    if (g.size == 0)
        return log_proof_blocked(log, s, w->offset, &g) ? LOG_READ_OK : -KB_EAGAIN;
    if (!range_is_sound(s, &g))
        return -KB_EAGAIN;
    if (!r->parsed && (g.size >= READ_SENDFILE_MIN || r->as_files)) {
        if (!range_is_resident(log, &hs, &g))
            return -KB_EAGAIN;
        kb_chain_add_file(&r->records, s->file, g.position, g.size);
        read_answer(log, r, s, &g);
        return LOG_READ_OK;
    }
    struct kb_block *b = log_read_block(log, r, (size_t)g.size);
    if (b == NULL)
        return -KB_ELIMIT;
    int64_t n = (int64_t)g.size;
    if (g.position >= hs.start && g.position + g.size <= hs.start + hs.size)
        memcpy(b->data, hs.window + (g.position - hs.start), (size_t)g.size);
    else
        n = kb_env_read_now(log->env, s->file, g.position, b->data, (size_t)g.size);
    if (n == (int64_t)g.size) {
        b->size = (uint32_t)g.size;
        kb_chain_add_block(&r->records, b, 0, (size_t)g.size);
        read_answer(log, r, s, &g);
    }
    (void)kb_block_unref(b);
    return n == (int64_t)g.size ? LOG_READ_OK : -KB_EAGAIN;
}

/* ---- the call ---- */

int log_read_try(struct log *log, struct log_read *r, unsigned tries, size_t block_bytes)
{
    if (log->phase != LOG_OPEN && log->phase != LOG_CLOSING)
        return -KB_ECLOSED;
    r->first_offset = r->next_offset = r->offset;
    if (r->offset < log->start || r->offset > log->end)
        return LOG_READ_OUT_OF_RANGE;
    int64_t bound = r->bound_offset < log->written ? r->bound_offset : log->written;
    if (r->offset >= bound || log->segment_count == 0)
        return LOG_READ_OK;
    const struct log_range *corrupt = log_ranges_above(&log->corrupt.ranges, r->offset);
    if (corrupt != NULL && corrupt->from <= r->offset)
        return -KB_ECORRUPT;
    if (corrupt != NULL && corrupt->from < bound)
        bound = corrupt->from;
    /* The cache has each small batch in a block of its own, so a long range of them is sent much
     * faster from the file. */
    const bool uses_cache = !r->as_files && !r->doubted;
    const bool is_long = r->may_skip && !r->parsed && r->max_bytes >= READ_SENDFILE_MIN &&
                         log_cache_batches_from(log, r->offset) >= READ_CACHED_BATCHES_MAX;
    if (uses_cache && !is_long && log_cache_read(log, r, bound))
        return LOG_READ_OK;
    size_t segment = log_segment_find(log, r->offset);
    /* A truncation inside a corrupt range may have left later batches in a closed segment. */
    if (segment + 1 < log->segment_count && log->segments[segment + 1]->base_offset < bound)
        bound = log->segments[segment + 1]->base_offset;
    struct want w = {r->offset, bound, r->max_bytes, r->min_one};
    if (w.max_bytes > READ_RANGE_MAX)
        w.max_bytes = READ_RANGE_MAX;
    uint64_t position = 0;
    bool known = start_position(log, segment, r->offset, &position);
    struct intact intact = intact_around(log, segment, r->offset);
    if (position < intact.position)
        position = intact.position;
    int e = known && tries == 0 && !r->doubted ? read_resident(log, r, segment, &w, position)
                                               : -KB_EAGAIN;
    struct cold_read c = {segment, known, position, intact, tries, block_bytes};
    if (e != LOG_READ_OK && e != -KB_ELIMIT)
        e = log_read_cold(log, r, &w, &c);
    /* The cache needs no memory for reads, so its consumers do not wait for those of the disk. */
    return e == -KB_ELIMIT && uses_cache && log_cache_read(log, r, bound) ? LOG_READ_OK : e;
}

int log_read(struct log *log, struct log_read *r)
{
    r->records = (struct kb_chain){0};
    r->file = NULL;
    r->op_ = NULL;
    log_skip_expire(log);
    return log_read_try(log, r, 0, 0);
}
