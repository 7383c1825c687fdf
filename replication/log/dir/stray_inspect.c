/* Reads from a log that is not open what a restore must know of it. */
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "replication/log/dir/dir_internal.h"
#include "replication/log/dir/stray.h"
#include "replication/log/format/names.h"
#include "replication/log/format/scan.h"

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
static int read_small_files(struct kb_fs *fs, const char *path, struct log_stray_facts *f)
{
    struct kb_buf text = {0};
    struct log_epochs epochs = {0};
    struct dir_aside aside = {0};
    int r = read_file(fs, path, LOG_FILE_METADATA, DIR_SMALL_FILE_MAX, &text);
    if (r == 0)
        (void)dir_partition_metadata_parse(kb_view_of(text.data, text.size), &f->topic_id);
    kb_buf_release(&text);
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
    if (aside.marks[LOG_DIR_START] > f->start_offset)
        f->start_offset = aside.marks[LOG_DIR_START];
    return 0;
}

static int scan_segment(struct kb_fs *fs, const char *dir, int64_t base, struct log_scan *s)
{
    struct kb_fd *fd = NULL;
    char *path = log_segment_path(dir, base, ".log");
    *s = (struct log_scan){.segment_base = base,
                           .limit = UINT64_MAX,
                           .next_offset = base,
                           .stop_offset = INT64_MAX,
                           .epoch = -1,
                           .check_crc = true};
    log_scan_trust(s);
    int r = kb_fs_open(fs, path, KB_FS_READ, &fd);
    if (r == 0)
        r = log_scan_run(fs, fd, s);
    (void)kb_fs_close(fs, fd);
    (void)kb_free(path);
    return r;
}

struct segments {
    int64_t first, before_last, last; /* base offsets; -1: none */
};

static int note_segment(void *arg, const char *name, enum kb_fs_type type)
{
    struct segments *s = arg;
    int64_t base = 0;
    if (type != KB_FS_FILE || !log_segment_name_parse(name, ".log", &base))
        return 0;
    s->first = s->first < 0 ? base : s->first; /* names come in order */
    s->before_last = s->last;
    s->last = base;
    return 0;
}

static int inspect(struct kb_fs *fs, const char *path, struct log_stray_facts *f)
{
    struct segments segments = {-1, -1, -1};
    struct log_scan scan;
    int r = kb_fs_list(fs, path, note_segment, &segments);
    if (r < 0 || segments.last < 0)
        return r < 0 ? r : -KB_ENOENT;
    f->start_offset = segments.first;
    r = read_small_files(fs, path, f);
    if (r == 0)
        r = scan_segment(fs, path, segments.last, &scan);
    if (r < 0)
        return r;
    f->end_offset = scan.next_offset;
    f->corrupt = scan.bad && !scan.bad_is_zero;
    if (scan.epoch < 0 && f->last_epoch < 0 && segments.before_last >= 0)
        r = scan_segment(fs, path, segments.before_last, &scan);
    /* The epoch file of a log that was not closed cleanly may lack the last epochs. */
    if (scan.epoch > f->last_epoch && (f->last_epoch < 0 || scan.epoch - f->last_epoch < 1 << 24))
        f->last_epoch = scan.epoch;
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
    int r = inspect(fs, path, ret);
    (void)kb_free(log);
    (void)kb_free(path);
    return r;
}
