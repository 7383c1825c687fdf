/* Reads from a log that is not open what a restore must know of it. */
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "replication/log/dir/dir_internal.h"
#include "replication/log/dir/stray.h"
#include "replication/log/format/crossing.h"
#include "replication/log/format/names.h"

enum { READ_BYTES_MAX = 1 << 30 }; /* an operator waits for the plan */

struct inspection {
    struct kb_fs *fs;
    const char *path;
    struct log_stray_facts *facts;
    int64_t *bases; /* of the segments, ascending */
    size_t count, capacity;
    int64_t gaps_below;
    int64_t recovery_point; /* -1: none was saved */
    struct log_ranges ranges;
};

static int read_file(struct kb_fs *fs, const char *dir, const char *name, size_t size_max,
                     struct kb_buf *ret)
{
    char *path = dir_join(dir, name);
    int r = kb_fs_read_all(fs, path, size_max, ret);
    (void)kb_free(path);
    return r == -KB_ETOOBIG ? -KB_ECORRUPT : r;
}

int dir_aside_load(struct kb_fs *fs, const char *path, struct dir_aside *ret)
{
    struct kb_buf text = {0};
    int r = read_file(fs, path, LOG_FILE_SET_ASIDE, DIR_SMALL_FILE_MAX, &text);
    if (r == 0)
        r = dir_aside_parse(kb_view_of(text.data, text.size), ret);
    kb_buf_release(&text);
    return r;
}

static int unless_absent(int r)
{
    return r == -KB_ENOENT || r == -KB_ECORRUPT ? 0 : r;
}

/* The epoch file has a checksum, and the epoch in a batch has none. */
static int read_small_files(struct inspection *in)
{
    struct kb_fs *fs = in->fs;
    const char *path = in->path;
    struct log_stray_facts *f = in->facts;
    struct kb_buf text = {0};
    struct log_epochs epochs = {0};
    struct dir_aside aside = {0};
    struct log_metadata metadata;
    int r = log_metadata_load(fs, path, &metadata);
    f->topic_id = metadata.topic_id;
    in->gaps_below = metadata.gaps_below;
    if (unless_absent(r) == 0)
        r = read_file(fs, path, LOG_FILE_EPOCHS, DIR_TEXT_BYTES_MAX, &text);
    if (r == 0 && log_epochs_parse(text.data, text.size, &epochs) == 0)
        f->last_epoch = log_epochs_last(&epochs);
    log_epochs_release(&epochs);
    kb_buf_release(&text);
    if (unless_absent(r) == 0)
        r = dir_aside_load(fs, path, &aside);
    if (r < 0)
        return unless_absent(r);
    f->partition = aside.partition;
    in->recovery_point = aside.marks[LOG_DIR_DURABLE] > 0 ? aside.marks[LOG_DIR_DURABLE] : 0;
    if (aside.marks[LOG_DIR_START] > f->start_offset)
        f->start_offset = aside.marks[LOG_DIR_START];
    return 0;
}

/* ---- segments ---- */

/* The header of the bad bytes at which the scan has stopped. 1: it is plausible. 0: it is not.
 * Negative: a file error. */
static int read_bad_header(const struct inspection *in, struct kb_fd *fd, const struct log_scan *s,
                           struct log_head *ret)
{
    uint8_t bytes[LOG_HEAD_SIZE];
    int64_t n = log_scan_read(in->fs, fd, s, bytes, sizeof(bytes), s->position);
    if (n < 0)
        return (int)n;
    return log_head_parse(bytes, (size_t)n, ret) && ret->base_offset == s->next_offset &&
           ret->last_offset - ret->base_offset + 1 == ret->record_count &&
           ret->last_offset - s->segment_base <= INT32_MAX;
}

/* Moves the scan from bad bytes to the next batch. 1, 0 if there is none, or a file error. */
static int resume(struct inspection *in, struct kb_fd *fd, struct log_scan *s, bool salvage)
{
    const struct log_crossing crossing = {.salvage = salvage};
    struct log_resume found;
    if (s->next_offset >= s->end_offset)
        return 0;
    int r = log_resume_find(in->fs, fd, s, &crossing, s->end_offset, &found);
    if (r < 0 || found.epoch < 0)
        return r;
    log_ranges_add(&in->ranges, &found.range);
    s->position = log_range_end_position(&found.range);
    s->next_offset = found.range.to;
    return 1;
}

/* Batches that only their own CRC verifies may be part of a record's value. They do not count if
 * batches with lower offsets follow them. `verified` is the scan before the first of them. */
static int resume_below(struct inspection *in, struct kb_fd *fd, struct log_scan *s,
                        const struct log_scan *verified, size_t verified_ranges)
{
    struct log_scan again = *verified;
    struct log_resume found;
    const struct log_crossing crossing = {.salvage = true};
    again.position = s->position;
    int r = log_resume_find(in->fs, fd, &again, &crossing, s->end_offset, &found);
    if (r < 0 || found.epoch < 0)
        return r;
    in->ranges.count = verified_ranges;
    log_ranges_add(&in->ranges, &found.range);
    *s = again;
    s->position = log_range_end_position(&found.range);
    s->next_offset = found.range.to;
    return 1;
}

/* The end of the last segment is not known, so no chain of batches can lead to it. */
static int scan_to_last_batch(struct inspection *in, struct kb_fd *fd, struct log_scan *s)
{
    struct log_scan verified = *s;
    size_t verified_ranges = 0;
    bool salvaged = false;
    for (;;) {
        struct log_head h;
        int r = log_scan_run(in->fs, fd, s);
        if (r < 0 || !s->bad || s->bad_is_zero)
            return r;
        r = read_bad_header(in, fd, s, &h);
        if (r < 0 || (r == 1 && s->position + h.size == s->limit))
            return r < 0 ? r : 0; /* the last batch; what looks like others in it is a value */
        if (!salvaged) {
            verified = *s;
            verified_ranges = in->ranges.count;
        }
        r = resume(in, fd, s, false);
        if (r == 0) {
            r = resume(in, fd, s, true);
            salvaged = salvaged || r == 1;
        }
        if (r == 0 && salvaged)
            r = resume_below(in, fd, s, &verified, verified_ranges);
        if (r <= 0)
            return r;
    }
}

/* The end of the last segment, in which no batch follows the scan. Negative: a file error. */
static int64_t find_end(const struct inspection *in, struct kb_fd *fd, const struct log_scan *s)
{
    struct log_head h;
    if (in->recovery_point >= 0 || !s->bad || s->bad_is_zero || s->next_offset == INT64_MAX)
        return in->recovery_point > s->next_offset ? in->recovery_point : s->next_offset;
    /* Nothing says that these bytes are an incomplete write, so they take at least one offset. */
    int r = read_bad_header(in, fd, s, &h);
    if (r < 0)
        return r;
    return (r == 1 ? h.last_offset : s->next_offset) + 1;
}

/* Adds the ranges of segment i. */
static int scan_segment(struct inspection *in, size_t i, struct log_scan *s)
{
    bool last = i + 1 == in->count;
    struct kb_fd *fd = NULL;
    char *path = log_segment_path(in->path, in->bases[i], ".log");
    *s = (struct log_scan){.segment_base = in->bases[i],
                           .limit = UINT64_MAX,
                           .next_offset = in->bases[i],
                           .stop_offset = INT64_MAX,
                           .epoch = -1,
                           .check_crc = true,
                           .fills_unreadable = !last,
                           .gaps_below = in->gaps_below,
                           .end_offset = last ? INT64_MAX : in->bases[i + 1]};
    int r = kb_fs_open(in->fs, path, KB_FS_READ, &fd);
    if (r == 0)
        r = scan_to_last_batch(in, fd, s);
    int64_t end = r == 0 && last ? find_end(in, fd, s) : s->end_offset;
    (void)kb_fs_close(in->fs, fd);
    (void)kb_free(path);
    if (r < 0 || end < 0)
        return r < 0 ? r : (int)end;
    const struct log_range rest = {.from = s->next_offset, .to = end, .segment_base = in->bases[i]};
    if (rest.from < rest.to)
        log_ranges_add(&in->ranges, &rest);
    in->facts->end_offset = end;
    return 0;
}

static int note_segment(void *arg, const char *name, enum kb_fs_type type)
{
    struct inspection *in = arg;
    int64_t base = 0;
    if (type != KB_FS_FILE || !log_segment_name_parse(name, ".log", &base))
        return 0;
    kb_array_reserve(in->bases, in->count, in->capacity);
    in->bases[in->count++] = base; /* names come in order */
    return 0;
}

static void list_ranges(const struct log_ranges *ranges, struct log_stray_facts *f)
{
    for (size_t i = 0; i < ranges->count; i++) {
        const struct log_range *range = &ranges->items[i];
        if (range->to <= f->start_offset)
            continue;
        size_t at = f->corrupt_count++;
        if (at >= LOG_STRAY_RANGES_MAX)
            continue;
        f->corrupt[at].from = range->from > f->start_offset ? range->from : f->start_offset;
        f->corrupt[at].to = range->to;
    }
}

static int inspect(struct inspection *in)
{
    struct log_stray_facts *f = in->facts;
    uint64_t read_bytes = 0;
    int32_t epoch = -1;
    int r = kb_fs_list(in->fs, in->path, note_segment, in);
    if (r < 0 || in->count == 0)
        return r < 0 ? r : -KB_ENOENT;
    f->start_offset = in->bases[0];
    r = read_small_files(in);
    for (size_t i = 0; r == 0 && i < in->count; i++) {
        struct log_scan scan;
        /* The last segment may be empty, and then only the one before it tells the epoch. */
        size_t needed = f->last_epoch < 0 ? 2 : 1;
        if (read_bytes >= READ_BYTES_MAX && i + needed < in->count)
            continue;
        r = scan_segment(in, i, &scan);
        read_bytes += scan.file_size;
        epoch = scan.epoch >= 0 ? scan.epoch : epoch;
    }
    /* The epoch file of a log that was not closed cleanly may lack the last epochs. */
    if (epoch > f->last_epoch && (f->last_epoch < 0 || epoch - f->last_epoch < 1 << 24))
        f->last_epoch = epoch;
    list_ranges(&in->ranges, f);
    return r;
}

int log_stray_inspect(struct kb_fs *fs, const char *root, const char *name,
                      struct log_stray_facts *ret)
{
    size_t topic_size = 0;
    char *path = dir_join(root, name);
    char *log = kb_strndup(name, (size_t)(strrchr(name, '.') - name));
    *ret = (struct log_stray_facts){.last_epoch = -1};
    (void)dir_log_name_parse(log, &topic_size, &ret->partition); /* a long name may have lost it */
    struct inspection in = {
        .fs = fs, .path = path, .facts = ret, .gaps_below = INT64_MAX, .recovery_point = -1};
    int r = inspect(&in);
    log_ranges_release(&in.ranges);
    (void)kb_free(in.bases);
    (void)kb_free(log);
    (void)kb_free(path);
    return r;
}
