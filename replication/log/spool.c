#include "replication/log/spool.h"

#include <stdlib.h>

#include "replication/log/ranges_impl.h"

/* No segment has this base offset, and every release removes such a file when it opens the log. */
char *log_spool_path(const char *dir)
{
    return log_segment_path(dir, INT64_MAX, ".log.tmp");
}

/* ---- appending and dropping ---- */

struct change {
    struct log_range_op op;
    char *path;
    uint64_t position;
    struct kb_block *block; /* NULL: drop the spool */
    struct log_volume_limits limits;
};

static void change_free(struct log_range_op *op)
{
    struct change *c = (struct change *)op;
    (void)kb_block_unref(c->block);
    free(c->path);
    free(c);
}

/* The spool may become the segment, and only this descriptor is sure to see a write error. */
static int append_run(struct log_range_op *op, struct kb_fs *fs)
{
    const struct change *c = (struct change *)op;
    struct kb_fd *fd = NULL;
    if (c->position + c->block->size > INT32_MAX)
        return -KB_ETOOBIG;
    int r = log_volume_admit(fs, &c->limits, KC_SPACE_RECORD, c->block->size);
    if (r == 0)
        r = kb_fs_open(fs, c->path,
                       KB_FS_WRITE | (c->position == 0 ? KB_FS_CREATE | KB_FS_TRUNCATE : 0), &fd);
    if (r == 0)
        r = kb_fs_pwrite(fs, fd, c->block->data, c->block->size, c->position);
    if (r == 0)
        r = kb_fs_sync(fs, fd);
    (void)kb_fs_close(fs, fd);
    return r;
}

static int drop_run(struct log_range_op *op, struct kb_fs *fs)
{
    int r = kb_fs_unlink(fs, ((struct change *)op)->path);
    return r == -KB_ENOENT ? 0 : r;
}

static void change_done(struct log_range_op *op, int result)
{
    log_removed(op->log, result);
    log_range_op_end(op, result);
}

static void change_start(struct log_range_op *op)
{
    struct change *c = (struct change *)op;
    c->path = log_spool_path(op->log->dir);
    c->limits = log_space_limits(op->log);
    log_range_op_background(op, c->block != NULL ? append_run : drop_run, change_done);
}

static struct change *change_new(log_done_fn *fn, void *user)
{
    struct change *c = kb_new(struct change);
    c->op = (struct log_range_op){
        .start = change_start, .release = change_free, .fn = fn, .user = user};
    return c;
}

void log_spool_append(struct log *log, uint64_t position, struct kb_block *block, log_done_fn *fn,
                      void *user)
{
    struct change *c = change_new(fn, user);
    c->position = position;
    c->block = kb_block_ref(block);
    log_range_op_queue(log, &c->op);
}

void log_spool_drop(struct log *log)
{
    if (log_is_open(log))
        log_range_op_queue(log, &change_new(NULL, NULL)->op);
}

/* ---- installing ---- */

struct spool_install {
    struct log_install install; /* first */
    char *path;
    uint8_t first_head[LOG_HEAD_SIZE];
};

static void install_free(struct log_range_op *op)
{
    struct spool_install *s = (struct spool_install *)op;
    log_install_release(&s->install);
    free(s->path);
    free(s);
}

static int head_run(struct log_range_op *op, struct kb_fs *fs)
{
    struct spool_install *s = (struct spool_install *)op;
    struct kb_fd *fd = NULL;
    int64_t n = kb_fs_open(fs, s->path, KB_FS_READ, &fd);
    if (n == 0)
        n = kb_fs_pread(fs, fd, s->first_head, LOG_HEAD_SIZE, 0);
    (void)kb_fs_close(fs, fd);
    if (n < 0)
        return (int)n;
    return n == LOG_HEAD_SIZE ? 0 : -KB_EIO;
}

static void head_done(struct log_range_op *op, int result)
{
    op->start = log_install_start;
    if (result < 0)
        log_range_op_end(op, result);
    else
        log_range_op_continue(op);
}

static void head_start(struct log_range_op *op)
{
    ((struct spool_install *)op)->path = log_spool_path(op->log->dir);
    log_range_op_background(op, head_run, head_done);
}

void log_spool_install(struct log *log, int64_t from, int64_t to, uint64_t size_bytes,
                       log_done_fn *fn, void *user)
{
    KB_ASSERT(from < to);
    KB_ASSERT(size_bytes > 0);
    struct spool_install *s = kb_new(struct spool_install);
    s->install = (struct log_install){
        .op = {.start = head_start, .release = install_free, .fn = fn, .user = user},
        .from = from,
        .to = to,
        .batches = kb_view_of(s->first_head, LOG_HEAD_SIZE),
        .spool_bytes = size_bytes};
    log_range_op_queue(log, &s->install.op);
}
