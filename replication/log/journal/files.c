#include "replication/log/journal/files.h"

#include "proto/base/err.h"
#include "proto/base/mem.h"

enum {
    FREE_FACTOR = 16, /* the journal grows only while this many times its size is free */
    ZERO_BYTES = 256 << 10,
    POINT_FILE_MAX = 4096,
};

char *log_journal_file_path(const char *root, size_t index)
{
    return kb_asprintf("%s/" LOG_JOURNAL_FILE ".%zu", root, index);
}

static int write_zeros(struct kb_fs *fs, struct kb_fd *fd, size_t size_bytes, bool gently)
{
    size_t step = size_bytes < ZERO_BYTES ? size_bytes : ZERO_BYTES;
    uint8_t *zeros = kb_alloc(step);
    int r = 0;
    for (size_t at = 0; at < size_bytes && r == 0; at += step) {
        r = kb_fs_pwrite(fs, fd, zeros, step, at);
        if (r == 0 && gently)
            r = kb_fs_write_back(fs, fd);
    }
    (void)kb_free(zeros);
    return r;
}

static int create(struct kb_fs *fs, const char *path, size_t size_bytes, enum log_journal_fill fill)
{
    struct kb_fd *fd = NULL;
    int r = kb_fs_open(fs, path, KB_FS_WRITE | KB_FS_CREATE | KB_FS_TRUNCATE, &fd);
    if (r < 0)
        return r;
    r = fill == LOG_JOURNAL_ALLOCATED ? kb_fs_allocate(fs, fd, 0, size_bytes) : -KB_EUNSUPPORTED;
    if (r == 0)
        r = kb_fs_truncate(fs, fd, size_bytes);
    else if (r == -KB_EUNSUPPORTED)
        r = write_zeros(fs, fd, size_bytes, fill == LOG_JOURNAL_ZEROS_GENTLY);
    if (r == 0)
        r = kb_fs_sync(fs, fd);
    if (r == 0)
        kb_fs_drop_cache(fs, fd);
    (void)kb_fs_close(fs, fd);
    return r;
}

int log_journal_file_create(struct kb_fs *fs, const char *root, size_t index, size_t size_bytes,
                            enum log_journal_fill fill)
{
    uint64_t free_bytes = 0;
    int r = kb_fs_free_bytes(fs, root, &free_bytes);
    if (r < 0)
        return r;
    if (free_bytes / FREE_FACTOR < (index + 1) * size_bytes)
        return -KB_ENOSPC;
    char *path = log_journal_file_path(root, index);
    r = create(fs, path, size_bytes, fill);
    if (r == -KB_ENOSPC && kb_fs_unlink(fs, path) == -KB_EIO)
        r = -KB_EIO;
    (void)kb_free(path);
    return r < 0 ? r : kb_fs_sync_dir(fs, root);
}

int log_journal_remove(struct kb_fs *fs, const char *root)
{
    /* The start point and the first file go in one step: either alone means that the other was
     * lost (check.h). */
    char *path = kb_asprintf("%s/" LOG_JOURNAL_FILE, root);
    char *first = log_journal_file_path(root, 0);
    int r = kb_fs_rename(fs, path, first);
    if (r == -KB_ENOSPC)
        r = kb_fs_unlink(fs, path);
    (void)kb_free(first);
    (void)kb_free(path);
    if (r == 0)
        r = kb_fs_sync_dir(fs, root);
    bool removed = false;
    for (size_t i = 0; i <= LOG_JOURNAL_FILES_MAX && (r == 0 || r == -KB_ENOENT); i++) {
        path = i < LOG_JOURNAL_FILES_MAX ? log_journal_file_path(root, i)
                                         : kb_asprintf("%s/" LOG_JOURNAL_START_COPY, root);
        r = kb_fs_unlink(fs, path);
        removed = removed || r == 0;
        (void)kb_free(path);
    }
    if (r < 0 && r != -KB_ENOENT)
        return r;
    return removed ? kb_fs_sync_dir(fs, root) : 0;
}

static int save_point(struct kb_fs *fs, const char *dir, const char *name,
                      struct log_journal_point point, size_t size)
{
    uint8_t bytes[LOG_JOURNAL_START_BYTES] = {0};
    char *path = kb_asprintf("%s/%s", dir, name);
    log_journal_point_format(point, bytes);
    int r = kb_fs_replace(fs, path, bytes, size);
    (void)kb_free(path);
    return r;
}

int log_journal_point_save(struct kb_fs *fs, const char *dir, const char *name,
                           struct log_journal_point point)
{
    return save_point(fs, dir, name, point, LOG_JOURNAL_POINT_BYTES);
}

int log_journal_start_save(struct kb_fs *fs, const char *root, struct log_journal_point point)
{
    return save_point(fs, root, LOG_JOURNAL_FILE, point, LOG_JOURNAL_START_BYTES);
}

int log_journal_start_spans_rolls(struct kb_fs *fs, const char *root, bool *ret)
{
    struct kb_fs_stat st;
    char *path = kb_asprintf("%s/" LOG_JOURNAL_FILE, root);
    int r = kb_fs_stat(fs, path, &st);
    (void)kb_free(path);
    if (r == 0)
        *ret = st.size == LOG_JOURNAL_START_BYTES;
    return r;
}

int log_journal_point_load(struct kb_fs *fs, const char *dir, const char *name,
                           struct log_journal_point *ret)
{
    struct kb_buf bytes = {0};
    char *path = kb_asprintf("%s/%s", dir, name);
    int r = kb_fs_read_all(fs, path, POINT_FILE_MAX, &bytes);
    if (r == -KB_ETOOBIG ||
        (r == 0 && !log_journal_point_parse(kb_view_of(bytes.data, bytes.size), ret)))
        r = -KB_ECORRUPT;
    kb_buf_release(&bytes);
    (void)kb_free(path);
    return r;
}

int log_journal_start_copy_save(struct kb_fs *fs, const char *root, struct log_journal_point point)
{
    uint8_t bytes[LOG_JOURNAL_POINT_BYTES];
    struct kb_fd *fd = NULL;
    char *path = kb_asprintf("%s/" LOG_JOURNAL_START_COPY, root);
    log_journal_point_format(point, bytes);
    int r = kb_fs_open(fs, path, KB_FS_WRITE | KB_FS_CREATE, &fd);
    if (r == 0)
        r = kb_fs_pwrite(fs, fd, bytes, sizeof(bytes), 0);
    (void)kb_fs_close(fs, fd);
    (void)kb_free(path);
    return r == -KB_ENOSPC ? 0 : r;
}

bool log_journal_point_raise(struct kb_fs *fs, const char *dir, const char *name,
                             struct log_journal_point *point)
{
    struct log_journal_point copy = {0};
    if (log_journal_point_load(fs, dir, name, &copy) < 0 || copy.id != point->id)
        return false;
    if (copy.sequence > point->sequence)
        point->sequence = copy.sequence;
    return true;
}

static int with_segment(struct kb_fs *fs, const char *path,
                        int (*action)(struct kb_fs *, struct kb_fd *))
{
    struct kb_fd *fd = NULL;
    int r = kb_fs_open(fs, path, KB_FS_WRITE, &fd);
    if (r == -KB_ENOENT)
        return 0;
    if (r == 0)
        r = action(fs, fd);
    (void)kb_fs_close(fs, fd);
    return r == -KB_ENOSPC ? -KB_EIO : r;
}

int log_journal_sync_path(struct kb_fs *fs, const char *path)
{
    return with_segment(fs, path, kb_fs_sync);
}

int log_journal_write_back_path(struct kb_fs *fs, const char *path)
{
    return with_segment(fs, path, kb_fs_write_back);
}
