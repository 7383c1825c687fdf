#include "broker/server/disk/fs_private.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/falloc.h>
#include <linux/magic.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include "broker/server/disk/file_private.h"
#include "broker/server/disk/disk.h"
#include "broker/server/disk/sync.h"
#include "broker/server/disk/sync_paths_private.h"
#include "broker/server/disk/volume_private.h"
#include "broker/server/base/timer.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "proto/base/quote.h"

struct kb_fd {
    int fd;
    bool has_type, on_xfs;
};

static int result_of(int r)
{
    return r < 0 ? kb_err_from_errno(errno) : 0;
}

/* The metadata log and its snapshots hold SCRAM credentials, so only the owner may read them. */
#define METADATA_DIRECTORY "/__cluster_metadata-0"

static mode_t mode_of(const char *path, mode_t usual)
{
    return strstr(path, METADATA_DIRECTORY) != NULL ? usual & S_IRWXU : usual;
}

void srv_disk_protect_metadata(const char *log_dir)
{
    char *path = kb_asprintf("%s" METADATA_DIRECTORY, log_dir);
    (void)chmod(path, S_IRWXU); /* some volumes have no modes */
    (void)kb_free(path);
}

static void pause_if_due(struct kb_fs *fs)
{
    struct srv_fs *s = (struct srv_fs *)fs;
    if (s->working_since_us != 0)
        srv_pace_pause(&s->files->pace, &s->working_since_us);
}

static int fs_open(struct kb_fs *fs, const char *path, int flags, struct kb_fd **ret)
{
    int sys = (flags & KB_FS_WRITE) != 0 ? O_RDWR : O_RDONLY;
    pause_if_due(fs);
    if ((flags & KB_FS_CREATE) != 0)
        sys |= O_CREAT;
    if ((flags & KB_FS_EXCLUSIVE) != 0)
        sys |= O_EXCL;
    if ((flags & KB_FS_TRUNCATE) != 0)
        sys |= O_TRUNC;
    int fd = srv_files_open(((struct srv_fs *)fs)->files, path, sys, mode_of(path, 0644));
    if (fd < 0)
        return kb_err_from_errno(errno);
    struct kb_fd *f = kb_new(struct kb_fd);
    f->fd = fd;
    *ret = f;
    return 0;
}

static void fs_close(struct kb_fs *fs, struct kb_fd *fd)
{
    (void)fs;
    (void)close(fd->fd);
    (void)kb_free(fd);
}

static int64_t fs_pread(struct kb_fs *fs, struct kb_fd *fd, void *ret, size_t size,
                        uint64_t position)
{
    size_t done = 0;
    pause_if_due(fs);
    while (done < size) {
        ssize_t n = pread(fd->fd, (uint8_t *)ret + done, size - done, (off_t)(position + done));
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return kb_err_from_errno(errno);
        if (n == 0)
            break;
        done += (size_t)n;
    }
    return (int64_t)done;
}

/* When a write extends a file, XFS takes up to the file's size again in advance. That space would
 * count as used, and make a compaction fail or erase the trash. XFS takes nothing ahead of a range
 * that is already reserved, or for a small file. */
static void prevent_preallocation(struct kb_fd *fd, uint64_t position, size_t size)
{
    enum { SMALL_FILE_BYTES = 64 << 10 };
    struct statfs volume;
    if (position + size <= SMALL_FILE_BYTES)
        return;
    if (!fd->has_type)
        fd->on_xfs = fstatfs(fd->fd, &volume) == 0 && volume.f_type == XFS_SUPER_MAGIC;
    fd->has_type = true;
    if (fd->on_xfs) /* the write reports any error that matters */
        (void)fallocate(fd->fd, FALLOC_FL_KEEP_SIZE, (off_t)position, (off_t)size);
}

static int fs_pwrite(struct kb_fs *fs, struct kb_fd *fd, const void *data, size_t size,
                     uint64_t position)
{
    size_t done = 0;
    pause_if_due(fs);
    ((struct srv_fs *)fs)->files->uncounted_bytes += size;
    prevent_preallocation(fd, position, size);
    while (done < size) {
        ssize_t n = pwrite(fd->fd, (const uint8_t *)data + done, size - done,
                           (off_t)(position + done));
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return kb_err_from_errno(errno);
        if (n == 0)
            return -KB_EIO;
        done += (size_t)n;
    }
    return 0;
}

static int fs_truncate(struct kb_fs *fs, struct kb_fd *fd, uint64_t size)
{
    (void)fs;
    return result_of(ftruncate(fd->fd, (off_t)size));
}

/* Whether fallocate reserves space: 0, -KB_EUNSUPPORTED, or another error if that is still unknown.
 * Some FUSE volumes would append zeros to each segment, and OpenZFS succeeds without taking a
 * block. The lock file's contents do not matter, so it can show both. If a FUSE volume is full,
 * doing without is safe. */
static int probe_allocation(int fd)
{
    enum { FUSE_TYPE = 0x65735546 }; /* older kernel headers lack FUSE_SUPER_MAGIC */
    enum { PROBE_BYTES = 32 << 10 }; /* more than an empty file takes anywhere */
    struct stat st;
    struct statfs volume;
    if (fstat(fd, &st) < 0)
        return kb_err_from_errno(errno);
    off_t size = st.st_size < PROBE_BYTES ? PROBE_BYTES : st.st_size + 1;
    int r = result_of(fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, size) < 0 ? -1 : fstat(fd, &st));
    if (r < 0)
        return fstatfs(fd, &volume) == 0 && volume.f_type == FUSE_TYPE ? -KB_EUNSUPPORTED : r;
    return st.st_size < size && st.st_blocks * S_BLKSIZE >= size ? 0 : -KB_EUNSUPPORTED;
}

/* Probes at the first allocation, not with the lock, because a refused start must change nothing.
 */
static bool can_allocate(struct srv_files *files)
{
    if (files->allocation_probed)
        return !files->cannot_reserve;
    (void)pthread_mutex_lock(&files->lock);
    const struct srv_held *h = LIST_FIRST(&files->held);
    char *path = h != NULL ? kb_strdup(h->path) : NULL;
    int fd = h != NULL ? fcntl(h->fd, F_DUPFD_CLOEXEC, 0) : -1;
    (void)pthread_mutex_unlock(&files->lock);
    if (fd >= 0) {
        int r = probe_allocation(fd);
        if (r == -KB_EUNSUPPORTED && !atomic_exchange(&files->cannot_reserve, true))
            kb_log_info("dir", "event=volume_cannot_reserve file=%s", KB_QUOTE(path));
        if (r != -KB_ENOSPC)
            files->allocation_probed = true;
        (void)close(fd);
    }
    (void)kb_free(path);
    return !files->cannot_reserve;
}

static int fs_allocate(struct kb_fs *fs, struct kb_fd *fd, uint64_t position, uint64_t size)
{
    int r;
    if (!can_allocate(((struct srv_fs *)fs)->files))
        return -KB_EUNSUPPORTED;
    do {
        r = fallocate(fd->fd, FALLOC_FL_KEEP_SIZE, (off_t)position, (off_t)size);
    } while (r < 0 && errno == EINTR);
    ((struct srv_fs *)fs)->files->uncounted_bytes += size;
    return result_of(r);
}

static int fs_sync(struct kb_fs *fs, struct kb_fd *fd)
{
    (void)fs;
    return srv_sync_fd(fd->fd);
}

static int fs_write_back(struct kb_fs *fs, struct kb_fd *fd)
{
    srv_sync_start(fd->fd);
    return srv_sync_wait(fd->fd);
}

static void fs_drop_cache(struct kb_fs *fs, struct kb_fd *fd)
{
    (void)fs;
    (void)posix_fadvise(fd->fd, 0, 0, POSIX_FADV_DONTNEED);
}

static int64_t fs_size(struct kb_fs *fs, struct kb_fd *fd)
{
    struct stat st;
    (void)fs;
    return fstat(fd->fd, &st) < 0 ? kb_err_from_errno(errno) : st.st_size;
}

static int fs_stat(struct kb_fs *fs, const char *path, struct kb_fs_stat *ret)
{
    struct stat st;
    (void)fs;
    if (stat(path, &st) < 0) {
        if (errno != ENOENT && errno != ENOTDIR)
            return kb_err_from_errno(errno);
        *ret = (struct kb_fs_stat){.type = KB_FS_NONE};
        return 0;
    }
    *ret = (struct kb_fs_stat){
        .type = S_ISDIR(st.st_mode) ? KB_FS_DIR : KB_FS_FILE,
        .size = (uint64_t)st.st_size,
        .allocated_bytes = (uint64_t)st.st_blocks * S_BLKSIZE,
        .modified_wall_ms = (int64_t)st.st_mtim.tv_sec * 1000 +
                            (int64_t)st.st_mtim.tv_nsec / 1000000,
    };
    return 0;
}

static int fs_rename(struct kb_fs *fs, const char *from, const char *to)
{
    (void)fs;
    return result_of(rename(from, to));
}

static int fs_link(struct kb_fs *fs, const char *from, const char *to)
{
    (void)fs;
    if (link(from, to) == 0)
        return 0;
    /* File systems and security modules refuse links with many errors, such as EPERM, EACCES,
     * EMLINK and EXDEV. Callers then do without, and meet a real fault again in their next call. */
    bool failed = errno == EEXIST || errno == ENOENT || errno == ENOTDIR || errno == ENOSPC ||
                  errno == EDQUOT || errno == EIO;
    return failed ? kb_err_from_errno(errno) : -KB_EUNSUPPORTED;
}

static int fs_unlink(struct kb_fs *fs, const char *path)
{
    pause_if_due(fs);
    return result_of(unlink(path));
}

static int fs_mkdir(struct kb_fs *fs, const char *path)
{
    (void)fs;
    return result_of(mkdir(path, mode_of(path, 0755)));
}

static int fs_rmdir(struct kb_fs *fs, const char *path)
{
    (void)fs;
    return result_of(rmdir(path));
}

static int fs_sync_dir(struct kb_fs *fs, const char *path)
{
    pause_if_due(fs);
    int fd = srv_files_open(((struct srv_fs *)fs)->files, path, O_RDONLY | O_DIRECTORY, 0);
    if (fd < 0)
        return kb_err_from_errno(errno);
    int r = result_of(fsync(fd));
    (void)close(fd);
    return r == -KB_EINVAL ? -KB_EUNSUPPORTED : r; /* fsync(2): it cannot be synced */
}

/* ---- list ---- */

struct entry {
    char *name;
    enum kb_fs_type type;
};
struct entries {
    struct entry *items;
    size_t count;
    size_t capacity;
};

static int compare_entries(const void *a, const void *b)
{
    return strcmp(((const struct entry *)a)->name, ((const struct entry *)b)->name);
}

static enum kb_fs_type type_of(int dir_fd, const struct dirent *d)
{
    struct stat st;
    if (d->d_type == DT_DIR)
        return KB_FS_DIR;
    if (d->d_type != DT_UNKNOWN && d->d_type != DT_LNK)
        return KB_FS_FILE;
    if (fstatat(dir_fd, d->d_name, &st, 0) < 0)
        return KB_FS_FILE;
    return S_ISDIR(st.st_mode) ? KB_FS_DIR : KB_FS_FILE;
}

static int read_entries(struct srv_files *files, const char *path, struct entries *es)
{
    int fd = srv_files_open(files, path, O_RDONLY | O_DIRECTORY, 0);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    int r = dir == NULL ? kb_err_from_errno(errno) : 0;
    if (dir == NULL && fd >= 0)
        (void)close(fd);
    if (dir == NULL)
        return r;
    for (;;) {
        errno = 0;
        const struct dirent *d = readdir(dir);
        if (d == NULL) {
            r = errno != 0 ? kb_err_from_errno(errno) : 0;
            break;
        }
        if (strcmp(d->d_name, ".") == 0 || strcmp(d->d_name, "..") == 0)
            continue;
        kb_array_reserve(es->items, es->count, es->capacity);
        es->items[es->count++] = (struct entry){kb_strdup(d->d_name), type_of(dirfd(dir), d)};
    }
    (void)closedir(dir);
    return r;
}

static int fs_list(struct kb_fs *fs, const char *path, kb_fs_list_fn *fn, void *arg)
{
    struct entries es = {0};
    int r = read_entries(((struct srv_fs *)fs)->files, path, &es);
    if (r == 0 && es.count > 0)
        qsort(es.items, es.count, sizeof(es.items[0]), compare_entries);
    for (size_t i = 0; i < es.count && r == 0; i++)
        r = fn(arg, es.items[i].name, es.items[i].type);
    for (size_t i = 0; i < es.count; i++)
        (void)kb_free(es.items[i].name);
    (void)kb_free(es.items);
    return r;
}

static int fs_free_bytes(struct kb_fs *fs, const char *path, uint64_t *ret)
{
    struct statvfs st;
    (void)fs;
    if (statvfs(path, &st) < 0)
        return kb_err_from_errno(errno);
    *ret = (uint64_t)st.f_bavail * st.f_frsize;
    return 0;
}

/* Elastic volumes report 8 EiB, which does not fit the signed numbers of the protocol and JSON. */
static uint64_t bytes_of(const struct statvfs *st, uint64_t blocks)
{
    int64_t bytes = 0;
    return ckd_mul(&bytes, blocks, st->f_frsize) ? INT64_MAX : (uint64_t)bytes;
}

static int fs_volume(struct kb_fs *fs, const char *path, struct kb_fs_volume *ret)
{
    struct statvfs st;
    struct stat file;
    if (stat(path, &file) < 0)
        return kb_err_from_errno(errno);
    int r = srv_volume_stat(path, &((struct srv_fs *)fs)->files->uncounted_bytes, &st);
    if (r < 0)
        return r;
    char *absolute = path[0] == '/' ? kb_strdup(path) : realpath(path, NULL);
    if (absolute == NULL)
        return kb_err_from_errno(errno);
    *ret = (struct kb_fs_volume){.path = absolute,
                                 .id = file.st_dev,
                                 .total_bytes = bytes_of(&st, st.f_blocks),
                                 .free_bytes = bytes_of(&st, st.f_bavail),
                                 .total_inodes = st.f_files,
                                 .free_inodes = st.f_files != 0 ? st.f_favail : 0};
    return 0;
}

static uint64_t fs_now_ms(struct kb_fs *fs)
{
    (void)fs;
    return srv_now_us() / 1000;
}

/* ---- locks: flock on a descriptor of its own, so that two brokers of one process exclude each
 * other too ---- */

static struct srv_held *find_held(struct srv_files *files, const char *path)
{
    struct srv_held *h = NULL;
    LIST_FOREACH(h, &files->held, entries)
    {
        if (strcmp(h->path, path) == 0)
            return h;
    }
    return NULL;
}

/* EINVAL: the kernel has no open file description locks. */
static bool lock_from(int fd, off_t start)
{
    struct flock range = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = start};
    return fcntl(fd, F_OFD_SETLK, &range) == 0 || errno == EINVAL;
}

/* Linux keeps the two kinds apart. Kvorum's first release takes only flock, Apache Kafka only
 * fcntl. On SMB they are one kind, so our first lock blocks our second, and one is enough. It also
 * blocks writes there, so it spares the byte that log_dir_probe writes. False sets errno. */
static bool take_locks(int fd)
{
    if (flock(fd, LOCK_EX | LOCK_NB) < 0)
        return false;
    if (lock_from(fd, 0))
        return true;
    if (flock(fd, LOCK_UN) < 0 || !lock_from(fd, 1))
        return false;
    (void)flock(fd, LOCK_EX | LOCK_NB); /* in case another holder has just left */
    return true;
}

static int lock_file(struct srv_files *files, const char *path)
{
    int fd = srv_files_open(files, path, O_RDWR | O_CREAT, 0644);
    if (fd < 0)
        return kb_err_from_errno(errno);
    if (!take_locks(fd)) {
        int r = errno == EWOULDBLOCK || errno == EACCES ? -KB_EBUSY : kb_err_from_errno(errno);
        (void)close(fd);
        return r;
    }
    struct srv_held *h = kb_new(struct srv_held);
    h->path = kb_strdup(path);
    h->fd = fd;
    LIST_INSERT_HEAD(&files->held, h, entries);
    return 0;
}

static int fs_lock(struct kb_fs *fs, const char *path)
{
    struct srv_files *files = ((struct srv_fs *)fs)->files;
    (void)pthread_mutex_lock(&files->lock);
    int r = find_held(files, path) != NULL ? 0 : lock_file(files, path);
    (void)pthread_mutex_unlock(&files->lock);
    return r;
}

static void fs_unlock(struct kb_fs *fs, const char *path)
{
    struct srv_files *files = ((struct srv_fs *)fs)->files;
    (void)pthread_mutex_lock(&files->lock);
    struct srv_held *h = find_held(files, path);
    if (h != NULL) {
        LIST_REMOVE(h, entries);
        (void)close(h->fd);
        (void)kb_free(h->path);
        (void)kb_free(h);
    }
    (void)pthread_mutex_unlock(&files->lock);
}

static const struct kb_fs_ops ops = {
    .lock = fs_lock,
    .unlock = fs_unlock,
    .open = fs_open,
    .close = fs_close,
    .pread = fs_pread,
    .pwrite = fs_pwrite,
    .truncate = fs_truncate,
    .allocate = fs_allocate,
    .sync = fs_sync,
    .write_back = fs_write_back,
    .drop_cache = fs_drop_cache,
    .size = fs_size,
    .stat = fs_stat,
    .rename = fs_rename,
    .link = fs_link,
    .unlink = fs_unlink,
    .mkdir = fs_mkdir,
    .rmdir = fs_rmdir,
    .sync_dir = fs_sync_dir,
    .sync_all = srv_sync_paths,
    .list = fs_list,
    .free_bytes = fs_free_bytes,
    .volume = fs_volume,
    .reclaim = srv_volume_reclaim,
    .now_ms = fs_now_ms,
};

void srv_fs_init(struct srv_fs *fs, struct srv_files *files)
{
    *fs = (struct srv_fs){.fs = {.ops = &ops}, .files = files};
}

void srv_fs_job_queued(struct srv_files *files, const struct kb_job *job)
{
    if (!job->housekeeping)
        files->pace.jobs_waiting++;
}

int srv_fs_job_run(struct srv_files *files, struct kb_job *job)
{
    struct srv_fs fs;
    srv_fs_init(&fs, files);
    if (job->housekeeping)
        fs.working_since_us = srv_now_us();
    else
        files->pace.jobs_waiting--;
    int r = job->run(job, &fs.fs);
    pause_if_due(&fs.fs);
    return r;
}
