#include "broker/server/disk/volume_private.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "broker/server/disk/sync.h"
#include "proto/base/err.h"

enum {
    PATHS_MIN = 128,
    ERROR_DIVISOR = 8,         /* free space is overstated by at most this part */
    DIRTY_KIB_PER_PATH = 1024, /* a disk writes about this much in the time of a few syncs */
};

/* syncfs reports write errors since Linux 5.8, and network file systems may ignore it. */
static bool is_reliable(const char *path)
{
    struct utsname u;
    struct statfs st;
    unsigned major = 0;
    unsigned minor = 0;
    if (uname(&u) < 0 || sscanf(u.release, "%u.%u", &major, &minor) != 2 || statfs(path, &st) < 0)
        return false;
    unsigned long type = (unsigned long)st.f_type;
    return (major > 5 || (major == 5 && minor >= 8)) &&
           (type == EXT4_SUPER_MAGIC || type == XFS_SUPER_MAGIC || type == BTRFS_SUPER_MAGIC);
}

/* Unwritten pages of the whole machine; UINT64_MAX if unknown. */
static uint64_t dirty_kib(void)
{
    FILE *f = fopen("/proc/meminfo", "re");
    if (f == NULL)
        return UINT64_MAX;
    char line[128];
    uint64_t sum = 0;
    while (fgets(line, sizeof(line), f) != NULL) {
        unsigned long long kib = 0;
        if (sscanf(line, "Dirty: %llu", &kib) == 1 || sscanf(line, "Writeback: %llu", &kib) == 1)
            sum += kib;
    }
    (void)fclose(f);
    return sum;
}

/* Another process's syncfs may have taken the volume's error. The file keeps its own. */
static int write_result(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return -KB_EUNSUPPORTED; /* no evidence of a disk error: the caller syncs each path */
    bool written = sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE) == 0;
    (void)close(fd);
    return written ? 0 : -KB_EIO;
}

/* Whether all paths are on one file system. syncfs covers only one, and a partition's directory may
 * be a link to another. */
static bool share_a_volume(const struct kb_fs_path *paths, size_t count)
{
    dev_t first = 0;
    for (size_t i = 0; i < count; i++) {
        struct stat st;
        if (stat(paths[i].path, &st) < 0 || (i > 0 && st.st_dev != first))
            return false;
        first = st.st_dev;
    }
    return true;
}

int srv_volume_sync(const struct kb_fs_path *paths, size_t count)
{
    if (count < PATHS_MIN || !is_reliable(paths[0].path) ||
        dirty_kib() > count * DIRTY_KIB_PER_PATH || !share_a_volume(paths, count))
        return -KB_EUNSUPPORTED;
    int fd = open(paths[0].path, O_RDWR | O_CLOEXEC);
    if (fd < 0)
        return -KB_EUNSUPPORTED;
    /* An error of syncfs may come from another program's file, so the caller must then sync each
     * path to learn its own result. The second sync flushes the disk's cache once more, because
     * ext4 without a journal writes some metadata after its own flush. */
    int r = syncfs(fd) < 0 ? -KB_EUNSUPPORTED : srv_sync_fd(fd);
    (void)close(fd);
    for (size_t i = 0; i < count && r == 0; i++) {
        if (paths[i].type == KB_FS_FILE)
            r = write_result(paths[i].path);
    }
    return r;
}

/* ---- free space ---- */

/* Btrfs counts allocations and removals in statfs only when it commits a transaction, which an
 * fsync does not force. */
void srv_volume_reclaim(const char *path)
{
    struct statfs st;
    if (statfs(path, &st) < 0)
        return;
    if ((unsigned long)st.f_type == BTRFS_SUPER_MAGIC) {
        int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd < 0)
            return;
        (void)syncfs(fd); /* each file reports its own write errors to its own sync */
        (void)close(fd);
    }
}

int srv_volume_stat(const char *path, _Atomic uint64_t *uncounted_bytes, struct statvfs *ret)
{
    if (statvfs(path, ret) < 0)
        return kb_err_from_errno(errno);
    uint64_t before = atomic_load(uncounted_bytes);
    if (before <= (uint64_t)ret->f_bavail * ret->f_frsize / ERROR_DIVISOR)
        return 0;
    srv_volume_reclaim(path);
    uint64_t now = atomic_load(uncounted_bytes);
    while (!atomic_compare_exchange_weak(uncounted_bytes, &now, now > before ? now - before : 0))
        continue;
    return statvfs(path, ret) < 0 ? kb_err_from_errno(errno) : 0;
}
