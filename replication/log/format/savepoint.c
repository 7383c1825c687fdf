/* Big-endian; the CRC-32C covers everything after it:
 *
 *     version:2  crc:4  segment base:8  last position:8  age position:8  last batch header:61
 *     size:4 offset index   size:4 time index   size:4 producer snapshot */
#include "replication/log/format/savepoint.h"

#include <string.h>

#include "proto/base/crc32c.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "replication/log/format/names.h"

enum {
    VERSION = 1,
    CRC_AT = 2,
    BASE_AT = 6,
    POSITION_AT = 14,
    AGE_AT = 22,
    HEAD_AT = 30,
    PARTS_AT = HEAD_AT + LOG_HEAD_SIZE,
    FILE_BYTES_MAX = 256 << 20,
};

void log_savepoint_release(struct log_savepoint *s)
{
    kb_buf_release(&s->offsets);
    kb_buf_release(&s->times);
    kb_buf_release(&s->producers);
}

static void put_part(struct kb_buf *file, const struct kb_buf *part)
{
    uint8_t size[4];
    kb_put_be32(size, (uint32_t)part->size);
    kb_buf_append(file, size, sizeof(size));
    kb_buf_append(file, part->data, part->size);
}

int log_savepoint_write(struct kb_fs *fs, const char *dir, const struct log_savepoint *s)
{
    struct kb_buf file = {0};
    uint8_t fixed[PARTS_AT] = {0};
    kb_put_be16(fixed, VERSION);
    kb_put_be64(fixed + BASE_AT, (uint64_t)s->segment_base);
    kb_put_be64(fixed + POSITION_AT, s->last_position);
    kb_put_be64(fixed + AGE_AT, (uint64_t)s->age_position);
    memcpy(fixed + HEAD_AT, s->last_head, LOG_HEAD_SIZE);
    kb_buf_append(&file, fixed, sizeof(fixed));
    put_part(&file, &s->offsets);
    put_part(&file, &s->times);
    put_part(&file, &s->producers);
    kb_put_be32(file.data + CRC_AT, kb_crc32c(0, file.data + BASE_AT, file.size - BASE_AT));
    char *path = kb_asprintf("%s/%s", dir, LOG_FILE_SAVEPOINT);
    int r = kb_fs_replace(fs, path, file.data, file.size);
    (void)kb_free(path);
    kb_buf_release(&file);
    return r;
}

static bool take_part(const struct kb_buf *file, size_t *at, struct kb_buf *ret)
{
    if (file->size - *at < 4 || kb_get_be32(file->data + *at) > file->size - *at - 4)
        return false;
    kb_buf_append(ret, file->data + *at + 4, kb_get_be32(file->data + *at));
    *at += 4 + ret->size;
    return true;
}

static int parse(const struct kb_buf *file, struct log_savepoint *ret)
{
    const uint8_t *p = file->data;
    size_t at = PARTS_AT;
    if (file->size < PARTS_AT || kb_get_be16(p) != VERSION)
        return -KB_ECORRUPT;
    if (kb_get_be32(p + CRC_AT) != kb_crc32c(0, p + BASE_AT, file->size - BASE_AT) &&
        !KB_MUTANT("savepoint-crc-ignored"))
        return -KB_ECORRUPT;
    struct log_savepoint s = {.segment_base = (int64_t)kb_get_be64(p + BASE_AT),
                              .last_position = kb_get_be64(p + POSITION_AT),
                              .age_position = (int64_t)kb_get_be64(p + AGE_AT)};
    memcpy(s.last_head, p + HEAD_AT, LOG_HEAD_SIZE);
    if (s.last_position > UINT32_MAX || !take_part(file, &at, &s.offsets) ||
        !take_part(file, &at, &s.times) || !take_part(file, &at, &s.producers)) {
        log_savepoint_release(&s);
        return -KB_ECORRUPT;
    }
    *ret = s;
    return 0;
}

int log_savepoint_read(struct kb_fs *fs, const char *dir, struct log_savepoint *ret)
{
    struct kb_buf file = {0};
    char *path = kb_asprintf("%s/%s", dir, LOG_FILE_SAVEPOINT);
    int r = kb_fs_read_all(fs, path, FILE_BYTES_MAX, &file);
    if (r == 0)
        r = parse(&file, ret);
    (void)kb_free(path);
    kb_buf_release(&file);
    return r;
}

int log_savepoint_remove(struct kb_fs *fs, const char *dir)
{
    struct kb_fs_stat st = {0};
    char *path = kb_asprintf("%s/%s", dir, LOG_FILE_SAVEPOINT);
    int r = kb_fs_stat(fs, path, &st);
    if (r == 0 && st.type == KB_FS_FILE) {
        r = kb_fs_unlink(fs, path);
        if (r == 0)
            r = kb_fs_sync_dir(fs, dir);
    }
    (void)kb_free(path);
    return r;
}
