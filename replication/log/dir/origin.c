#include "replication/log/dir/origin.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "replication/log/dir/dir_private.h"
#include "replication/log/format/names.h"
#include "replication/log/format/text.h"

enum { SCAN_STEP = 64 };

/* ---- one file ---- */

void log_origin_format(const struct log_origin *o, struct kb_buf *ret)
{
    char id[KB_UUID_TEXT_SIZE];
    kb_uuid_format(&o->directory_id, id);
    kb_buf_printf(ret,
                  "version=1\nnode=%" PRId32 "\ndirectory=%s\nbroker_epoch=%" PRId64
                  "\nbytes=%" PRId64 "\nend=%" PRId64 "\nhigh_watermark=%" PRId64 "\n",
                  o->node_id, id, o->broker_epoch, o->size_bytes, o->end_offset, o->high_watermark);
    log_text_append_crc(ret, 0);
}

int log_origin_parse(struct kb_view text, struct log_origin *ret)
{
    struct log_origin o = {0};
    struct kb_view rest = text;
    struct kb_view id;
    int64_t number = 0;
    bool good = log_text_take_int(&rest, "version=", 1, 1, &number) &&
                log_text_take_int(&rest, "node=", 0, INT32_MAX, &number) &&
                log_text_line(&rest, &id) && log_text_value(id, "directory=", &id) &&
                log_text_uuid(id, &o.directory_id) &&
                log_text_take_int(&rest, "broker_epoch=", 0, INT64_MAX, &o.broker_epoch) &&
                log_text_take_int(&rest, "bytes=", 0, INT64_MAX, &o.size_bytes) &&
                log_text_take_int(&rest, "end=", 0, INT64_MAX, &o.end_offset) &&
                log_text_take_int(&rest, "high_watermark=", 0, INT64_MAX, &o.high_watermark);
    if (!good || (!log_text_ends_in_crc(text, rest) && !KB_MUTANT("origin-crc-ignored")))
        return -KB_ECORRUPT;
    o.node_id = (int32_t)number;
    *ret = o;
    return 0;
}

static int load_file(struct kb_fs *fs, const char *dir, const char *name, struct log_origin *ret)
{
    struct kb_buf text = {0};
    int r = log_text_read(fs, dir, name, &text);
    if (r == 0)
        r = log_origin_parse(kb_view_of(text.data, text.size), ret);
    kb_buf_release(&text);
    if (r != -KB_ECORRUPT)
        return r;
    log_text_ignored(dir, name, "it is corrupt", "writing it again by the next clean shutdown");
    return -KB_ENOENT;
}

int log_origin_load(struct kb_fs *fs, const char *path, struct log_origin *ret)
{
    *ret = (struct log_origin){0};
    int r = load_file(fs, path, LOG_FILE_ORIGIN, ret);
    if (r == -KB_ENOENT)
        r = load_file(fs, path, LOG_FILE_ORIGIN_COPY, ret);
    return r == -KB_ENOENT ? 0 : r;
}

int log_origin_remove(struct kb_fs *fs, const char *path)
{
    char *file = dir_join(path, LOG_FILE_ORIGIN);
    int r = kb_fs_unlink(fs, file);
    (void)kb_free(file);
    if (r == 0)
        r = kb_fs_sync_dir(fs, path);
    return r == -KB_ENOENT ? 0 : r;
}

/* ---- the logs of a directory ---- */

void log_origins_release(struct log_origins *list)
{
    for (size_t i = 0; i < list->count; i++)
        (void)kb_free(list->entries[i].name);
    (void)kb_free(list->entries);
    *list = (struct log_origins){0};
}

void log_origins_add(struct log_origins *list, char *name, const struct log_origin *origin)
{
    kb_array_reserve(list->entries, list->count, list->capacity);
    list->entries[list->count].name = name;
    list->entries[list->count++].origin = *origin;
}

static int add_partition(void *arg, const char *name, enum kb_fs_type type)
{
    size_t topic_size = 0;
    int32_t partition = -1;
    if (type == KB_FS_DIR && dir_log_name_parse(name, &topic_size, &partition))
        log_origins_add(arg, kb_strdup(name), &(struct log_origin){0});
    return 0;
}

int log_origins_scan(struct kb_fs *fs, const char *root, struct log_origins *list)
{
    int r = list->count == 0 ? kb_fs_list(fs, root, add_partition, list) : 0;
    for (size_t i = 0; r == 0 && i < SCAN_STEP && list->scanned < list->count; i++) {
        struct log_origin_entry *e = &list->entries[list->scanned++];
        char *path = dir_join(root, e->name);
        r = log_origin_load(fs, path, &e->origin);
        (void)kb_free(path);
    }
    return r;
}

static int compare_name(const void *name, const void *entry)
{
    return strcmp(name, ((const struct log_origin_entry *)entry)->name);
}

const struct log_origin *log_origins_find(const struct log_origins *list, const char *name)
{
    if (list->count == 0)
        return NULL;
    const struct log_origin_entry *e = bsearch(name, list->entries, list->count, sizeof(*e),
                                               compare_name);
    return e != NULL ? &e->origin : NULL;
}

static int write_file(struct kb_fs *fs, const char *path, const struct log_origin *origin)
{
    struct kb_buf text = {0};
    struct kb_fd *fd = NULL;
    log_origin_format(origin, &text);
    int r = kb_fs_open(fs, path, KB_FS_WRITE | KB_FS_CREATE | KB_FS_TRUNCATE, &fd);
    if (r == 0)
        r = kb_fs_pwrite(fs, fd, text.data, text.size, 0);
    (void)kb_fs_close(fs, fd);
    kb_buf_release(&text);
    return r;
}

static int write_run(struct dir_op *op, struct kb_fs *fs)
{
    const struct log_origins *list = (const struct log_origins *)(void *)op->data.data;
    struct kb_fs_path *written = kb_new_array(struct kb_fs_path, 2 * list->count);
    size_t count = 0;
    int r = 0;
    for (size_t i = 0; i < list->count && (r == 0 || r == -KB_ENOENT); i++) {
        char *log = dir_join(op->parent, list->entries[i].name);
        char *file = dir_join(log, LOG_FILE_ORIGIN);
        written[count++] = (struct kb_fs_path){file, KB_FS_FILE};
        written[count++] = (struct kb_fs_path){log, KB_FS_DIR};
        r = write_file(fs, file, &list->entries[i].origin);
    }
    if (r == 0 || r == -KB_ENOENT)
        r = kb_fs_sync_all(fs, written, count);
    while (count > 0)
        (void)kb_free(written[--count].path);
    (void)kb_free(written);
    return r == -KB_ENOENT ? 0 : r;
}

void log_origins_write(struct log_dir *dir, const struct log_origins *list, log_dir_done_fn *fn,
                       void *arg)
{
    struct dir_op *op = dir_op_new(dir, "the origin of a log", write_run, fn, arg);
    op->parent = kb_strdup(dir->path);
    kb_buf_append(&op->data, list, sizeof(*list));
    dir_op_submit_unordered(op);
}
