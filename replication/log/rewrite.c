/* Writes a copy of a segment in which other batches replace a corrupt range or a part of it. The
 * bytes of all that stays corrupt are copied too, because they may still hold intact batches.
 *
 *   the range:   | head | replaced | rest |     head and rest may be absent
 */
#include <stdlib.h>
#include <string.h>

#include "replication/log/ranges_impl.h"

enum { WRITE_BYTES = 256 << 10, PADDING = 0xa5 };

struct rewrite {
    struct kb_fs *fs;
    struct log_install *in;
    struct kb_fd *old, *fresh;
    struct kb_fd *spool; /* NULL: the given batches are in memory */
    uint8_t *window;     /* of the spool */
    uint64_t window_at, window_size;
    uint64_t given_bytes;
    uint64_t present_bytes; /* the copy already begins with that many of its bytes */
    struct kb_buf pending;
    uint64_t position; /* after pending */
    int64_t keep_from; /* earlier ranges are below the log start offset and are left out */
    int64_t batches_from, batches_to; /* where the given batches begin and end */
    struct log_range replaced;
    /* The head's or the rest's bytes may be missing. A scan would take their offsets for a gap, so
     * bytes that are no batch go on both sides of the given batches. */
    bool padded;
    /* The first batch after each range. A scan resumes at an index entry, whatever is before it. */
    struct log_index_entry *anchors;
    size_t anchor_count, anchor_capacity;
    bool follows_range;
};

void log_empty_batch(int64_t from, int64_t to, int32_t epoch, struct kb_buf *ret)
{
    uint8_t p[LOG_HEAD_SIZE] = {0};
    KB_ASSERT(from < to);
    KB_ASSERT(to - from <= INT32_MAX);
    kb_put_be64(p, (uint64_t)from);
    kb_put_be32(p + 8, LOG_HEAD_SIZE - LOG_HEAD_BEFORE_LENGTH);
    kb_put_be32(p + 12, (uint32_t)epoch);
    p[16] = 2;
    kb_put_be32(p + 23, (uint32_t)(to - from - 1));
    memset(p + 27, 0xff, 30); /* no timestamps, producer or sequence */
    kb_put_be32(p + 17, kb_crc32c(0, p + LOG_HEAD_CRC_FROM, LOG_HEAD_SIZE - LOG_HEAD_CRC_FROM));
    kb_buf_append(ret, p, sizeof(p));
}

int log_install_wrote(struct log_install *in, int result)
{
    in->disk_failed |= result == -KB_EIO;
    return result;
}

int log_copy_bytes(struct kb_fs *fs, struct log_install *in, struct kb_fd *from,
                   uint64_t from_position, struct kb_fd *to, uint64_t to_position, uint64_t size)
{
    uint8_t *chunk = kb_alloc(WRITE_BYTES);
    int r = 0;
    for (uint64_t at = 0; r == 0 && at < size; at += WRITE_BYTES) {
        size_t wanted = size - at < WRITE_BYTES ? (size_t)(size - at) : WRITE_BYTES;
        int64_t n = log_read_sectors(fs, from, chunk, wanted, from_position + at);
        if (n != (int64_t)wanted)
            r = n < 0 ? (int)n : -KB_EIO;
        else
            r = log_install_wrote(in, kb_fs_pwrite(fs, to, chunk, wanted, to_position + at));
    }
    free(chunk);
    return r;
}

/* ---- the given batches ---- */

/* *ret is valid until the next call. */
static int given_bytes_at(struct rewrite *w, uint64_t at, size_t size, const uint8_t **ret)
{
    uint64_t rest = w->given_bytes - at;
    if (size > rest)
        return -KB_ECORRUPT;
    if (w->spool == NULL) {
        *ret = w->in->batches.data + at;
        return 0;
    }
    if (at < w->window_at || at + size > w->window_at + w->window_size) {
        size_t wanted = size + WRITE_BYTES < rest ? size + WRITE_BYTES : (size_t)rest;
        free(w->window);
        w->window = kb_alloc(wanted);
        w->window_at = at;
        w->window_size = wanted;
        int64_t n = kb_fs_pread(w->fs, w->spool, w->window, wanted, at);
        if (n != (int64_t)wanted)
            return n < 0 ? (int)n : -KB_EIO;
    }
    *ret = w->window + (at - w->window_at);
    return 0;
}

/* Checks the CRC each time, because a spool is read from the disk again. */
static int given_batch_at(struct rewrite *w, uint64_t at, struct log_head *ret_head,
                          const uint8_t **ret)
{
    int r = given_bytes_at(w, at, LOG_HEAD_SIZE, ret);
    if (r != 0)
        return r;
    if (!log_head_parse(*ret, LOG_HEAD_SIZE, ret_head))
        return -KB_ECORRUPT;
    r = given_bytes_at(w, at, ret_head->size, ret);
    return r == 0 && !log_head_crc_holds(ret_head, *ret) ? -KB_ECORRUPT : r;
}

static int verify_batches(struct rewrite *w)
{
    struct log_install *in = w->in;
    struct log_head h;
    int64_t next = w->replaced.from;
    w->batches_from = in->to;
    for (uint64_t at = 0; at < w->given_bytes; at += h.size) {
        const uint8_t *p = NULL;
        struct log_producer_batch b;
        int r = given_batch_at(w, at, &h, &p);
        if (r != 0)
            return r;
        if (h.base_offset < next || h.last_offset >= in->to)
            return -KB_ECORRUPT;
        if (h.epoch != log_epochs_at(&in->view.epochs, h.base_offset))
            return -KB_ECORRUPT;
        if (at == 0)
            w->batches_from = h.base_offset;
        in->has_gaps = in->has_gaps || h.base_offset != next;
        next = h.last_offset + 1;
        if (log_producer_batch_parse(p, h.size, &b) == 0 && b.marker == LOG_MARKER_ABORT) {
            struct log_bases *markers = &in->abort_markers;
            kb_array_reserve(markers->bases, markers->count, markers->capacity);
            markers->bases[markers->count++] = h.base_offset;
        }
    }
    in->has_gaps = in->has_gaps || next != in->to || w->keep_from > 0;
    w->batches_to = next;
    return 0;
}

/* ---- writing ---- */

static int flush(struct rewrite *w)
{
    size_t size = w->pending.size;
    w->pending.size = 0;
    if (size == 0 || w->position <= w->present_bytes)
        return 0;
    return log_install_wrote(
        w->in, kb_fs_pwrite(w->fs, w->fresh, w->pending.data, size, w->position - size));
}

static int put_batch(struct rewrite *w, const struct log_head *h, const uint8_t *batch)
{
    struct log_install *in = w->in;
    int64_t relative = h->last_offset - in->facts.base_offset;
    if (w->position + h->size > INT32_MAX || relative > INT32_MAX)
        return -KB_ETOOBIG;
    if (w->position == 0)
        in->facts.first_timestamp = h->max_timestamp;
    log_index_add(&in->index, (uint32_t)relative, (uint32_t)w->position, h->size, h->max_timestamp);
    if (w->follows_range && w->position != 0) {
        kb_array_reserve(w->anchors, w->anchor_count, w->anchor_capacity);
        w->anchors[w->anchor_count++] = (struct log_index_entry){(uint32_t)relative,
                                                                 (uint32_t)w->position};
    }
    w->follows_range = false;
    kb_buf_append(&w->pending, batch, h->size);
    if (in->has_gaps) /* next to a gap, only the check digit proves a base offset */
        log_head_set_digit(w->pending.data + w->pending.size - h->size, h->size,
                           log_head_digit(h->base_offset));
    w->position += h->size;
    return w->pending.size >= WRITE_BYTES ? flush(w) : 0;
}

static int put_given(struct rewrite *w)
{
    struct log_head h = {0};
    int r = 0;
    KB_ASSERT(w->spool != w->fresh || w->position == 0);
    for (uint64_t at = 0; r == 0 && at < w->given_bytes; at += h.size) {
        const uint8_t *batch = NULL;
        r = given_batch_at(w, at, &h, &batch);
        if (r == 0)
            r = put_batch(w, &h, batch);
    }
    return r;
}

static int put_empty(struct rewrite *w, int64_t offset)
{
    struct kb_buf batch = {0};
    struct log_head h;
    log_empty_batch(offset, offset + 1, log_epochs_at(&w->in->view.epochs, offset), &batch);
    int r = log_head_parse(batch.data, batch.size, &h) ? put_batch(w, &h, batch.data) : 0;
    kb_buf_release(&batch);
    return r;
}

/* A scan would count a gap as corrupt unless it lies between verified batches. */
static int put_repair(struct rewrite *w)
{
    const struct log_install *in = w->in;
    bool followed = in->to == in->range.to && in->to < in->view.segments[0].end_offset;
    int64_t end = w->batches_to;
    int r = 0;
    if (in->has_head && w->batches_from > in->from) {
        r = put_empty(w, in->from);
        end = end > in->from ? end : in->from + 1;
    }
    if (r == 0)
        r = put_given(w);
    return r == 0 && end < in->to && !followed ? put_empty(w, in->to - 1) : r;
}

static void put_padding(struct rewrite *w)
{
    uint8_t bytes[LOG_HEAD_SIZE];
    memset(bytes, PADDING, sizeof(bytes));
    kb_buf_append(&w->pending, bytes, sizeof(bytes));
    w->position += sizeof(bytes);
}

/* What is left out may hold a transaction's marker, so the records of earlier transactions go too.
 * The other deleted batches stay, because a replay learns their producers from them (rule 10.2). */
static int on_batch(void *arg, const struct log_head *h, const uint8_t *batch, uint64_t position)
{
    struct rewrite *w = arg;
    struct log_producer_batch b;
    if (h->base_offset < w->keep_from && log_producer_batch_parse(batch, h->size, &b) == 0 &&
        b.transactional && !b.control)
        return 0;
    return put_batch(w, h, batch);
}

static int on_range(void *arg, const struct log_range *range)
{
    struct rewrite *w = arg;
    if (range->from == w->replaced.from)
        return put_repair(w);
    if (range->from < w->keep_from)
        return 0;
    struct log_range moved = *range;
    moved.position = w->position;
    if (w->padded && range->from == w->replaced.to)
        put_padding(w);
    int r = flush(w);
    if (r == 0)
        r = log_copy_bytes(w->fs, w->in, w->old, range->position, w->fresh, w->position,
                           range->size_bytes);
    w->position += range->size_bytes;
    if (w->padded && range->to == w->replaced.from)
        put_padding(w);
    moved.size_bytes = w->position - moved.position;
    w->follows_range = true;
    log_ranges_add(&w->in->ranges, &moved);
    return r;
}

/* ---- dividing the range's bytes ---- */

static bool is_first_given(const struct log_install *in, const uint8_t *p)
{
    return in->batches.size != 0 && (int64_t)kb_get_be64(p) == in->from &&
           kb_get_be32(p + 17) == kb_get_be32(in->batches.data + 17);
}

static bool is_beyond_head(const struct log_install *in, const uint8_t *p)
{
    struct log_head h;
    return log_head_parse(p, LOG_HEAD_SIZE, &h) && h.base_offset >= in->from &&
           h.last_offset < in->range.to &&
           h.epoch == log_epochs_at(&in->view.epochs, h.base_offset);
}

/* The head ends at the old copy of the first given batch. Without one, it ends at the first header
 * of a later offset, or else it keeps all the bytes. */
static int find_head_end(struct rewrite *w)
{
    const struct log_install *in = w->in;
    uint64_t limit = log_range_end_position(&in->range);
    uint64_t end = limit;
    uint8_t *chunk = kb_alloc(WRITE_BYTES + LOG_HEAD_SIZE);
    bool exact = false;
    int64_t n = 0;
    for (uint64_t at = in->range.position; at < limit && n >= 0 && !exact; at += WRITE_BYTES) {
        uint64_t size = WRITE_BYTES + LOG_HEAD_SIZE - 1;
        n = log_read_sectors(w->fs, w->old, chunk, limit - at < size ? limit - at : size, at);
        for (int64_t i = 0; i + LOG_HEAD_SIZE <= n && !exact; i++) {
            exact = is_first_given(in, chunk + i);
            if (exact || (end == limit && is_beyond_head(in, chunk + i)))
                end = at + (uint64_t)i;
        }
    }
    free(chunk);
    w->replaced.position = end;
    w->replaced.size_bytes = limit - end;
    w->padded = !exact || end == in->range.position;
    return n < 0 ? (int)n : 0;
}

/* How many bytes after the head are old copies of the given batches, or a file error. They must not
 * stay: with a corrupt base offset, one could pass for the next batch in a later scan. */
static int64_t replaced_bytes(struct rewrite *w)
{
    struct log_head h;
    uint64_t at = 0;
    for (; at < w->given_bytes; at += h.size) {
        const uint8_t *batch = NULL;
        uint8_t old[LOG_HEAD_CRC_FROM];
        int r = given_batch_at(w, at, &h, &batch);
        if (r != 0)
            return r;
        if (at + h.size >= w->replaced.size_bytes)
            break;
        int64_t n = log_read_sectors(w->fs, w->old, old, sizeof(old), w->replaced.position + at);
        if (n < 0)
            return n;
        if (n != (int64_t)sizeof(old) || kb_get_be32(old + 17) != kb_get_be32(batch + 17))
            break;
    }
    return (int64_t)at;
}

/* Takes the rest's bytes from w->replaced. If they hold the batch at the rest's first offset, the
 * rest becomes empty and the copy resumes there; a later scan would. */
static int split_rest(struct rewrite *w, const struct log_scan *whole, struct log_range *rest)
{
    struct log_scan scan = *whole;
    struct log_crossing any = {.salvage = true};
    struct log_resume resume;
    scan.position = w->replaced.position;
    if (w->padded && scan.position > w->in->range.position)
        scan.position--; /* the next batch may directly follow the head */
    scan.limit = log_range_end_position(rest);
    scan.next_offset = rest->from - 1;
    scan.fills_unreadable = true;
    int r = log_resume_find(w->fs, w->old, &scan, &any, rest->from, &resume);
    if (r < 0)
        return r;
    int64_t size = resume.epoch >= 0
                       ? (int64_t)(log_range_end_position(&resume.range) - w->replaced.position)
                       : replaced_bytes(w);
    if (size < 0)
        return (int)size;
    rest->position = w->replaced.position + (uint64_t)size;
    rest->size_bytes = w->replaced.size_bytes - (uint64_t)size;
    w->replaced.size_bytes = (uint64_t)size;
    if (resume.epoch >= 0)
        rest->from = rest->to;
    return 0;
}

/* The known ranges, with ours in its parts. */
static int split_range(struct rewrite *w, const struct log_scan *whole, struct log_ranges *ret)
{
    const struct log_install *in = w->in;
    struct log_range head = in->range;
    struct log_range rest = in->range;
    int r = in->has_head ? find_head_end(w) : 0;
    head.to = w->replaced.from;
    head.size_bytes = w->replaced.position - head.position;
    rest.from = in->to;
    if (r == 0 && rest.from < rest.to)
        r = split_rest(w, whole, &rest);
    for (size_t i = 0; r == 0 && i < in->view.ranges.count; i++) {
        const struct log_range *range = &in->view.ranges.items[i];
        bool ours = range->from == in->range.from;
        if (ours && head.from < head.to)
            log_ranges_add(ret, &head);
        log_ranges_add(ret, ours ? &w->replaced : range);
        if (ours && rest.from < rest.to)
            log_ranges_add(ret, &rest);
    }
    return r;
}

/* ---- the copy ---- */

static int copy_segment(struct rewrite *w)
{
    const struct log_view *v = &w->in->view;
    struct log_scan scan = {.fn = on_batch, .arg = w};
    struct log_crossing crossing;
    struct log_ranges known = {0};
    log_view_prepare(v, 0, &scan, &crossing);
    crossing.known = &known;
    crossing.bound = true;
    crossing.fn = on_range;
    int r = split_range(w, &scan, &known);
    if (r == 0)
        r = log_scan_across(w->fs, w->old, &scan, &crossing);
    log_ranges_release(&known);
    if (r == 0)
        r = scan.stopped;
    if (r == 0 && scan.next_offset != v->segments[0].end_offset)
        r = -KB_EIO;
    return r == 0 ? flush(w) : r;
}

static bool batches_begin_the_range(const struct log_install *in)
{
    struct log_head first;
    return log_head_parse(in->batches.data, in->batches.size, &first) &&
           first.base_offset == in->range.from;
}

/* The batches come first in the segment, as they do when its file was lost. */
static bool spool_begins_the_copy(const struct log_install *in)
{
    return in->spool_bytes != 0 && !in->has_head && in->range.position == 0 &&
           in->range.from == in->facts.base_offset;
}

static int open_spool(struct rewrite *w, const char *copy_path)
{
    char *path = log_spool_path(w->in->view.dir);
    bool in_place = spool_begins_the_copy(w->in);
    int r = in_place ? kb_fs_rename(w->fs, path, copy_path) : 0;
    if (r == 0)
        r = kb_fs_open(w->fs, in_place ? copy_path : path, KB_FS_WRITE, &w->spool);
    if (in_place)
        w->fresh = w->spool;
    free(path);
    return r;
}

static int write_copy(struct rewrite *w, const char *path)
{
    const struct log_install *in = w->in;
    bool in_place = spool_begins_the_copy(in);
    int r = log_volume_admit(w->fs, &in->limits, KC_SPACE_RECORD,
                             in->view.segments[0].size_bytes + (in_place ? 0 : w->given_bytes));
    if (r == 0 && in->spool_bytes != 0)
        r = open_spool(w, path);
    if (r == 0)
        r = verify_batches(w);
    if (in_place && !in->has_gaps) /* with gaps, each batch gets a check digit */
        w->present_bytes = w->given_bytes;
    if (r == 0)
        r = kb_fs_open(w->fs, in->view.segments[0].path, KB_FS_READ, &w->old);
    if (r == 0 && !in_place)
        r = kb_fs_open(w->fs, path, KB_FS_WRITE | KB_FS_CREATE | KB_FS_TRUNCATE, &w->fresh);
    if (r == 0)
        r = copy_segment(w);
    if (r == 0)
        r = log_install_wrote(w->in, kb_fs_sync(w->fs, w->fresh));
    (void)kb_fs_close(w->fs, w->old);
    (void)kb_fs_close(w->fs, w->fresh);
    if (!in_place)
        (void)kb_fs_close(w->fs, w->spool);
    return r;
}

int log_rewrite_run(struct kb_fs *fs, struct log_install *in)
{
    struct rewrite w = {.fs = fs, .in = in, .replaced = in->range};
    w.replaced.to = in->to;
    /* Below the log start offset, only the batch that holds it can be fetched. */
    if (in->has_head)
        w.replaced.from = in->from;
    else if (in->from > in->range.from && !batches_begin_the_range(in))
        w.keep_from = in->from;
    w.given_bytes = in->spool_bytes != 0 ? in->spool_bytes : in->batches.size;
    char *path = log_segment_path(in->view.dir, in->facts.base_offset, ".log.tmp");
    int r = write_copy(&w, path);
    if (r < 0)
        (void)kb_fs_unlink(fs, path);
    free(path);
    free(w.window);
    kb_buf_release(&w.pending);
    log_index_insert(&in->index, w.anchors, w.anchor_count);
    free(w.anchors);
    in->facts.size_bytes = w.position;
    in->facts.max_timestamp = in->index.max_timestamp;
    in->facts.max_timestamp_offset = in->facts.base_offset + in->index.max_timestamp_relative;
    return r;
}
