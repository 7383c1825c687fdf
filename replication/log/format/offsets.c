#include "replication/log/format/offsets.h"

#include <inttypes.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "replication/log/format/names.h"
#include "replication/log/format/text.h"

static const char *const sequence_keys[LOG_OFFSETS_CHECKPOINTS] = {
    "high.watermark.sequence=", "recovery.point.sequence=", "log.start.sequence=",
    "cleaner.sequence=", "purged.sequence="};

void log_offsets_format(const struct log_offsets *o, struct kb_buf *ret)
{
    char topic[KB_UUID_TEXT_SIZE];
    char directory[KB_UUID_TEXT_SIZE];
    size_t start = ret->size;
    kb_uuid_format(&o->topic_id, topic);
    kb_uuid_format(&o->directory_id, directory);
    kb_buf_printf(ret, "version=1\ntopic.id=%s\npartition=%d\n", topic, o->partition);
    kb_buf_printf(ret, "first.segment=%" PRId64 "\n", o->first_segment);
    kb_buf_printf(ret, "gaps.below=%" PRId64 "\n", o->gaps_below);
    kb_buf_printf(ret, "log.start.offset=%" PRId64 "\n", o->start);
    kb_buf_printf(ret, "cleaner.offset=%" PRId64 "\n", o->cleaner);
    kb_buf_printf(ret, "purged.offset=%" PRId64 "\n", o->purged);
    kb_buf_printf(ret, "directory.id=%s\n", directory);
    for (int i = 0; i < LOG_OFFSETS_CHECKPOINTS; i++)
        kb_buf_printf(ret, "%s%" PRId64 "\n", sequence_keys[i], o->sequences[i]);
    log_text_append_crc(ret, start);
}

static bool take_uuid(struct kb_view *text, const char *key, struct kb_uuid *ret)
{
    struct kb_view v;
    return log_text_line(text, &v) && log_text_value(v, key, &v) && log_text_uuid(v, ret);
}

int log_offsets_parse(struct kb_view text, struct log_offsets *ret)
{
    struct log_offsets o = {0};
    struct kb_view rest = text;
    int64_t number = 0;
    bool good = log_text_take_int(&rest, "version=", 1, 1, &number) &&
                take_uuid(&rest, "topic.id=", &o.topic_id) &&
                log_text_take_int(&rest, "partition=", 0, INT32_MAX, &number) &&
                log_text_take_int(&rest, "first.segment=", 0, INT64_MAX, &o.first_segment) &&
                log_text_take_int(&rest, "gaps.below=", 0, INT64_MAX, &o.gaps_below) &&
                log_text_take_int(&rest, "log.start.offset=", -1, INT64_MAX, &o.start) &&
                log_text_take_int(&rest, "cleaner.offset=", -1, INT64_MAX, &o.cleaner) &&
                log_text_take_int(&rest, "purged.offset=", -1, INT64_MAX, &o.purged) &&
                take_uuid(&rest, "directory.id=", &o.directory_id);
    for (int i = 0; good && i < LOG_OFFSETS_CHECKPOINTS; i++)
        good = log_text_take_int(&rest, sequence_keys[i], 0, LOG_OFFSETS_SEQUENCE_MAX,
                                 &o.sequences[i]);
    if (!good || (!log_text_ends_in_crc(text, rest) && !KB_MUTANT("log-offsets-crc-ignored")))
        return -KB_ECORRUPT;
    o.partition = (int32_t)number;
    *ret = o;
    return 0;
}

int log_offsets_load(struct kb_fs *fs, const char *dir, struct log_offsets *ret)
{
    struct kb_buf text = {0};
    int r = log_text_read(fs, dir, LOG_FILE_OFFSETS, &text);
    if (r == 0)
        r = log_offsets_parse(kb_view_of(text.data, text.size), ret);
    kb_buf_release(&text);
    return r == -KB_EIO ? -KB_ECORRUPT : r;
}

/* In place, because ext4 starts to write a file that is renamed over another or emptied first. */
static int overwrite(struct kb_fs *fs, const char *path, const struct kb_buf *text)
{
    struct kb_fd *fd = NULL;
    int r = kb_fs_open(fs, path, KB_FS_WRITE | KB_FS_CREATE, &fd);
    if (r == 0)
        r = kb_fs_pwrite(fs, fd, text->data, text->size, 0);
    if (r == 0 && kb_fs_size(fs, fd) != (int64_t)text->size)
        r = kb_fs_truncate(fs, fd, text->size);
    (void)kb_fs_close(fs, fd);
    return r;
}

int log_offsets_save(struct kb_fs *fs, const char *dir, const struct log_offsets *o, bool durable)
{
    struct kb_buf text = {0};
    char *path = kb_asprintf("%s/" LOG_FILE_OFFSETS, dir);
    log_offsets_format(o, &text);
    int r = durable ? kb_fs_replace(fs, path, text.data, text.size) : overwrite(fs, path, &text);
    kb_buf_release(&text);
    (void)kb_free(path);
    int removed = r == -KB_ENOSPC ? log_offsets_remove(fs, dir) : 0;
    return removed < 0 ? removed : r;
}

int log_offsets_raise(struct kb_fs *fs, const char *dir, int64_t first_segment, int64_t gaps_below)
{
    struct log_offsets o = {0};
    int r = log_offsets_load(fs, dir, &o);
    if (r < 0)
        return r == -KB_ENOENT ? 0 : log_offsets_remove(fs, dir);
    if (first_segment > o.first_segment)
        o.first_segment = first_segment;
    if (gaps_below > o.gaps_below)
        o.gaps_below = gaps_below;
    r = log_offsets_save(fs, dir, &o, true);
    return r == -KB_ENOSPC ? 0 : r;
}

int log_offsets_remove(struct kb_fs *fs, const char *dir)
{
    char *path = kb_asprintf("%s/" LOG_FILE_OFFSETS, dir);
    int r = kb_fs_unlink(fs, path);
    (void)kb_free(path);
    if (r == 0)
        r = kb_fs_sync_dir(fs, dir);
    return r == -KB_ENOENT ? 0 : r;
}
