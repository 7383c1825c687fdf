/* Tells a new, empty bucket from a mount point with nothing mounted on it. The first put creates a
 * marker in the bucket, and a broker that has seen the marker records that in its data directory.
 * A broker without that record relies on /etc/fstab. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/server/bucket/directory_private.h"
#include "broker/server/config/config_text.h"

#define MARKER ".kvorum-bucket"

bool srv_directory_fail(struct srv_transfer *t, const char *action)
{
    int error = errno;
    char text[128];
    const char *cause = strerror_r(error, text, sizeof(text));
    if (error == EACCES || error == EPERM || error == EROFS)
        return srv_transfer_fail(t, KB_BUCKET_DENIED,
                                 "cannot %s: %s. Let user %d read and write the bucket's directory "
                                 "and all folders in it",
                                 action, cause, (int)geteuid());
    bool gone = error == ESTALE || error == ENOTCONN || error == EHOSTDOWN;
    return srv_transfer_fail(t, gone ? KB_BUCKET_UNREACHABLE : KB_BUCKET_FAILED, "cannot %s: %s",
                             action, cause);
}

static bool is_recorded(const struct srv_bucket_setting *s)
{
    const struct srv_host machine = {.root = ""};
    struct kb_buf text = {0};
    bool same = s->record_path != NULL &&
                srv_host_read(&machine, s->record_path, PATH_MAX, &text) == 0 &&
                strcmp((const char *)text.data, s->directory) == 0;
    kb_buf_release(&text);
    return same;
}

/* Best effort: the next call tries again. Threads that race write the same bytes. */
static void record(const struct srv_bucket_setting *s)
{
    size_t size = strlen(s->directory);
    int fd = open(s->record_path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    if (fd < 0)
        return;
    if (write(fd, s->directory, size) == (ssize_t)size && ftruncate(fd, (off_t)size) == 0)
        (void)fsync(fd);
    (void)close(fd);
}

/* Whether /etc/fstab has a mount point at or above the directory with nothing mounted on it. */
static bool awaits_mount(const char *directory)
{
    const struct srv_host machine = {.root = ""};
    char real[PATH_MAX];
    char line[2 * PATH_MAX];
    struct mntent entry;
    bool waits = false;
    FILE *table = realpath(directory, real) != NULL ? setmntent("/etc/fstab", "re") : NULL;
    while (table != NULL && !waits && getmntent_r(table, &entry, line, sizeof(line)) != NULL) {
        char point[PATH_MAX];
        if (entry.mnt_dir[0] != '/' || !srv_path_is_within(real, entry.mnt_dir) ||
            realpath(entry.mnt_dir, point) == NULL)
            continue;
        waits = strcmp(point, "/") != 0 && strpbrk(point, " \t\\") == NULL &&
                !srv_host_is_mount_point(&machine, point);
    }
    if (table != NULL)
        (void)endmntent(table);
    return waits;
}

static bool mark(int root, struct srv_transfer *t)
{
    int fd = openat(root, MARKER, O_WRONLY | O_CREAT | O_CLOEXEC, SRV_BUCKET_FILE_MODE);
    if (fd < 0 || close(fd) < 0 || (fsync(root) < 0 && errno != EINVAL))
        return srv_directory_fail(t, "create " MARKER " in the bucket");
    return true;
}

static bool check_mounted(const struct srv_bucket_setting *s, int root, struct srv_transfer *t)
{
    struct stat st;
    bool recorded = is_recorded(s); /* first, because another thread may be marking */
    if (fstatat(root, MARKER, &st, 0) < 0) {
        if (errno != ENOENT)
            return srv_directory_fail(t, "read the bucket's directory");
        if (recorded)
            return srv_transfer_fail(t, KB_BUCKET_MISSING,
                                     "the directory %s has lost its file " MARKER ", so it seems "
                                     "not to be mounted. Mount it, or create that file if you "
                                     "emptied the bucket on purpose",
                                     s->directory);
        if (awaits_mount(s->directory))
            return srv_transfer_fail(t, KB_BUCKET_MISSING,
                                     "the file system that /etc/fstab names for %s is not mounted. "
                                     "Mount it",
                                     s->directory);
        if (t->call.op != KB_BUCKET_PUT)
            return true;
        if (!mark(root, t))
            return false;
    }
    if (!recorded && !s->check_only && s->record_path != NULL)
        record(s);
    return true;
}

int srv_directory_open_root(const struct srv_bucket_setting *s, struct srv_transfer *t)
{
    int root = open(s->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (root >= 0 && check_mounted(s, root, t))
        return root;
    if (root >= 0)
        (void)close(root);
    else if (errno == ENOENT || errno == ENOTDIR)
        (void)srv_transfer_fail(t, KB_BUCKET_MISSING,
                                "the directory %s does not exist. Mount or create it, or correct "
                                "kvorum.bucket.dir",
                                s->directory);
    else
        (void)srv_directory_fail(t, "open the bucket's directory");
    return -1;
}
