/* A directory as a bucket: each object is a file, and each '/' of its key a folder. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include "broker/server/bucket/directory_private.h"

#define STAGING ".uploads"

enum { STAGED_AGE_MAX_S = 24 * 3600, RENAME_ATTEMPTS = 8 };

struct session {
    const struct srv_bucket_setting *setting;
    time_t swept;         /* when leftovers were last looked for */
    struct kb_buf buffer; /* grows to the largest step; lists and deletes need none */
};

/* Returns how many of the `rest` bytes to copy next, and makes room for them in the buffer. */
static size_t prepare_step(struct session *s, uint64_t rest)
{
    size_t step = rest < SRV_TRANSFER_BUFFER_BYTES ? (size_t)rest : SRV_TRANSFER_BUFFER_BYTES;
    kb_buf_reserve(&s->buffer, step);
    return step;
}

/* ---- folders: these return -1 and errno on failure ---- */

/* Some network file systems cannot sync a directory, because its changes are synchronous. */
static int sync_folder(int root, const char *path)
{
    int fd = openat(root, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    int error = fsync(fd) < 0 && errno != EINVAL ? errno : 0;
    (void)close(fd);
    errno = error;
    return error == 0 ? 0 : -1;
}

/* A bucket that its group may write is shared by brokers with different user ids, so the umask
 * must not lock them out. Best effort: only the owner can do this, and some volumes have no modes.
 */
static void share_with_group(int root, const char *path, mode_t mode)
{
    struct stat st;
    if (fstat(root, &st) == 0 && (st.st_mode & S_IWGRP) != 0 &&
        fstatat(root, path, &st, AT_SYMLINK_NOFOLLOW) == 0 && (st.st_mode & mode) != mode)
        (void)fchmodat(root, path, (st.st_mode & ALLPERMS) | mode, 0);
}

static int make_folder(int root, const char *path)
{
    if (mkdirat(root, path, SRV_BUCKET_FOLDER_MODE) < 0 && errno != EEXIST)
        return -1;
    share_with_group(root, path, SRV_BUCKET_FOLDER_MODE);
    return 0;
}

/* From the top down. path is changed meanwhile. */
static int each_folder(int root, char *path, int (*fn)(int root, const char *path))
{
    int r = 0;
    for (char *slash = strchr(path, '/'); r == 0 && slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        r = fn(root, path);
        *slash = '/';
    }
    return r;
}

/* ---- puts ---- */

/* Removes what crashed brokers left in the staging folder. */
static void sweep(struct session *s, int root)
{
    time_t now = time(NULL);
    if (now - s->swept < STAGED_AGE_MAX_S)
        return;
    s->swept = now;
    int fd = openat(root, STAGING, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    if (dir == NULL) {
        if (fd >= 0)
            (void)close(fd);
        return;
    }
    for (const struct dirent *e = readdir(dir); e != NULL; e = readdir(dir)) {
        struct stat st;
        if (fstatat(fd, e->d_name, &st, 0) == 0 && now - st.st_mtime > STAGED_AGE_MAX_S)
            (void)unlinkat(fd, e->d_name, 0);
    }
    (void)closedir(dir);
}

static bool write_object(struct session *s, int fd, struct srv_transfer *t)
{
    for (uint64_t at = 0; at < t->call.size;) {
        size_t step = prepare_step(s, t->call.size - at);
        if (!srv_transfer_read(t, at, s->buffer.data, step))
            return false;
        ssize_t n = write(fd, s->buffer.data, step);
        if (n < 0 && errno != EINTR)
            return srv_directory_fail(t, "write an object");
        at += n > 0 ? (uint64_t)n : 0;
    }
    return (fsync(fd) == 0 || srv_directory_fail(t, "sync an object")) && srv_transfer_progress(t);
}

/* A delete may remove an empty folder at any time. All folders are synced, because whoever created
 * one may not have synced it yet. */
static bool publish(int root, const char *staged, struct srv_transfer *t)
{
    int r = -1;
    errno = ENOENT;
    for (int i = 0; i < RENAME_ATTEMPTS && r < 0 && errno == ENOENT; i++) {
        r = each_folder(root, t->path, make_folder);
        r = r == 0 ? renameat(root, staged, root, t->path) : r;
    }
    if (r < 0)
        return srv_directory_fail(t, "store an object");
    if (each_folder(root, t->path, sync_folder) < 0 || sync_folder(root, ".") < 0)
        return srv_directory_fail(t, "sync a folder of the bucket");
    return true;
}

static void put(struct session *s, int root, struct srv_transfer *t)
{
    char staged[64];
    uint64_t id = 0;
    int fd = -1;
    sweep(s, root);
    if (getrandom(&id, sizeof(id), 0) == (ssize_t)sizeof(id) && make_folder(root, STAGING) == 0) {
        (void)snprintf(staged, sizeof(staged), STAGING "/%016llx", (unsigned long long)id);
        fd = openat(root, staged, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, SRV_BUCKET_FILE_MODE);
    }
    if (fd < 0) {
        (void)srv_directory_fail(t, "create an object");
        return;
    }
    share_with_group(root, staged, SRV_BUCKET_FILE_MODE);
    bool written = write_object(s, fd, t);
    if (close(fd) < 0 && written)
        written = srv_directory_fail(t, "write an object");
    if (written && publish(root, staged, t))
        t->result.size = t->call.size;
    else
        (void)unlinkat(root, staged, 0);
}

/* ---- gets and deletes ---- */

static bool read_object(struct session *s, int fd, struct srv_transfer *t)
{
    struct stat st;
    if (fstat(fd, &st) < 0)
        return srv_directory_fail(t, "read an object");
    if (!S_ISREG(st.st_mode))
        return srv_transfer_fail(t, KB_BUCKET_NOT_FOUND, "the object does not exist");
    uint64_t size = srv_transfer_expect(t, (uint64_t)st.st_size);
    while (t->result.size < size) {
        size_t step = prepare_step(s, size - t->result.size);
        ssize_t n = pread(fd, s->buffer.data, step, (off_t)(t->call.position + t->result.size));
        if (n == 0)
            return srv_transfer_fail(t, KB_BUCKET_FAILED, "an object shrank while it was read");
        if (n < 0 && errno != EINTR)
            return srv_directory_fail(t, "read an object");
        if (n > 0 && !srv_transfer_write(t, s->buffer.data, (size_t)n))
            return false;
    }
    return true;
}

static void get(struct session *s, int root, struct srv_transfer *t)
{
    int fd = openat(root, t->path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        (void)read_object(s, fd, t);
        (void)close(fd);
    } else if (errno == ENOENT || errno == ENOTDIR) {
        (void)srv_transfer_fail(t, KB_BUCKET_NOT_FOUND, "the object does not exist");
    } else {
        (void)srv_directory_fail(t, "open an object");
    }
}

/* Folders go with their last object, as in S3. The lowest one that stays is synced. */
static void delete_object(int root, struct srv_transfer *t)
{
    if (unlinkat(root, t->path, 0) < 0 && errno != ENOENT && errno != ENOTDIR && errno != EISDIR) {
        (void)srv_directory_fail(t, "delete an object");
        return;
    }
    char *folder = kb_asprintf("./%s", t->path);
    do
        *strrchr(folder, '/') = '\0';
    while (strchr(folder, '/') != NULL &&
           (unlinkat(root, folder, AT_REMOVEDIR) == 0 || errno == ENOENT || errno == ENOTDIR));
    if (sync_folder(root, folder) < 0 && errno != ENOENT)
        (void)srv_directory_fail(t, "sync a folder of the bucket");
    (void)kb_free(folder);
}

/* ---- the back end ---- */

static void *session_open(const struct srv_bucket_setting *setting, struct srv_credentials *unused)
{
    struct session *s = kb_new(struct session);
    s->setting = setting;
    return s;
}

static void session_run(void *session, struct srv_transfer *t)
{
    struct session *s = session;
    int root = srv_directory_open_root(s->setting, t);
    if (root < 0)
        return;
    if (t->call.op == KB_BUCKET_PUT)
        put(s, root, t);
    else if (t->call.op == KB_BUCKET_GET)
        get(s, root, t);
    else if (t->call.op == KB_BUCKET_LIST)
        srv_directory_list(root, t);
    else
        delete_object(root, t);
    (void)close(root);
}

static void session_close(void *session)
{
    struct session *s = session;
    kb_buf_release(&s->buffer);
    (void)kb_free(s);
}

const struct srv_backend srv_backend_directory = {session_open, session_run, session_close};
