/* Decides whether recovery or a truncation may continue from the savepoint. Runs in jobs. */
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "replication/log/format/savepoint.h"
#include "replication/log/format/text.h"
#include "replication/log/recover.h"

/* The header has the batch's offset, leader epoch and CRC. Logs that agree on those also agree on
 * everything before, so this rejects the savepoint of a history that was truncated since. */
static bool segment_has_batch(struct kb_fs *fs, const char *dir, const struct log_savepoint *p,
                              uint64_t end_position)
{
    uint8_t head[LOG_HEAD_SIZE];
    struct kb_fd *fd = NULL;
    char *path = log_segment_path(dir, p->segment_base, ".log");
    bool has = kb_fs_open(fs, path, KB_FS_READ, &fd) == 0 &&
               kb_fs_size(fs, fd) >= (int64_t)end_position &&
               kb_fs_pread(fs, fd, head, sizeof(head), p->last_position) == LOG_HEAD_SIZE &&
               memcmp(head, p->last_head, sizeof(head)) == 0;
    (void)kb_fs_close(fs, fd);
    (void)kb_free(path);
    return has || KB_MUTANT("savepoint-of-other-history");
}

static bool find_end(struct kb_fs *fs, const char *dir, int64_t base, const struct log_savepoint *p,
                     struct log_resumption *ret)
{
    struct log_head last;
    if (p->segment_base != base || !log_head_parse(p->last_head, LOG_HEAD_SIZE, &last) ||
        last.base_offset < base || last.last_offset - base > INT32_MAX ||
        !segment_has_batch(fs, dir, p, p->last_position + last.size))
        return false;
    *ret = (struct log_resumption){.position = p->last_position + last.size,
                                   .offset = last.last_offset + 1,
                                   .epoch = last.epoch,
                                   .age_check = {p->age_position >= 0, (uint64_t)p->age_position}};
    return true;
}

int log_savepoint_remove_stale(struct kb_fs *fs, const char *dir, int64_t newest_base)
{
    struct log_savepoint point = {0};
    struct log_resumption end;
    int r = log_savepoint_read(fs, dir, &point);
    bool stale = r == 0 ? !find_end(fs, dir, newest_base, &point, &end) : r != -KB_ENOENT;
    log_savepoint_release(&point);
    return stale ? log_savepoint_remove(fs, dir) : 0;
}

static bool load_index(const struct log_savepoint *p, uint64_t end_position, struct log_index *ix)
{
    if (log_index_parse(ix, &p->offsets, &p->times, end_position) < 0)
        return false;
    ix->since_bytes = end_position - log_index_lookup(ix, UINT32_MAX);
    return true;
}

bool log_rebuild_resume(struct kb_fs *fs, const char *dir, struct log_rebuild *b)
{
    struct log_savepoint point = {0};
    struct log_resumption end = {0};
    bool resumes = log_savepoint_read(fs, dir, &point) == 0 &&
                   find_end(fs, dir, b->scan.segment_base, &point, &end) &&
                   end.offset <= b->scan.stop_offset && !end.age_check.needed &&
                   load_index(&point, end.position, &b->index);
    if (resumes) {
        b->scan.position = end.position;
        b->scan.next_offset = end.offset;
        b->scan.epoch = end.epoch;
    }
    log_savepoint_release(&point);
    return resumes;
}

static bool adopt(struct kb_fs *fs, struct log_recovery *rc, const struct log_bases *bases,
                  const struct log_savepoint *p)
{
    struct log_resumption end = {0};
    rc->index.interval_bytes = rc->index_interval_bytes;
    if (!find_end(fs, rc->dir, bases->bases[bases->count - 1], p, &end) ||
        log_epochs_at(&rc->epochs, end.offset - 1) != end.epoch ||
        !log_snapshot_adopt(fs, rc, bases->bases[0], end.offset, &p->producers) ||
        !load_index(p, end.position, &rc->index))
        return false;
    rc->resumed = end;
    return true;
}

bool log_recovery_resume(struct kb_fs *fs, struct log_recovery *rc, const struct log_bases *bases)
{
    struct log_savepoint point = {0};
    int r = log_savepoint_read(fs, rc->dir, &point);
    if (r == -KB_ECORRUPT)
        log_text_ignored(rc->dir, LOG_FILE_SAVEPOINT, "it is corrupt", "reading the whole segment");
    bool resumes = r == 0 && adopt(fs, rc, bases, &point);
    log_savepoint_release(&point);
    return resumes;
}
