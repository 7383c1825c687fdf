#include "broker/server/disk/sync_paths_private.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <unistd.h>

#include "broker/server/disk/parallel_private.h"
#include "broker/server/disk/sync.h"
#include "broker/server/disk/volume_private.h"
#include "proto/base/err.h"

/* Fewer paths are synced one by one. Only bulk work, such as creating or closing many logs, syncs
 * this many, so no append is waiting for such a batch. */
enum { PATHS_MIN = 128 };

struct syncs {
    const struct kb_fs_path *paths;
    atomic_int error; /* the error of a failed sync, or 0 */
    /* A path was not synced here, so the caller must sync the paths one by one and report their
     * errors. */
    atomic_bool left_over;
};

static void sync_path(void *arg, size_t index, unsigned thread)
{
    struct syncs *s = arg;
    bool is_dir = s->paths[index].type == KB_FS_DIR;
    int fd = open(s->paths[index].path, (is_dir ? O_RDONLY | O_DIRECTORY : O_RDWR) | O_CLOEXEC);
    if (fd < 0) {
        s->left_over = true;
        return;
    }
    int r = !is_dir ? srv_sync_fd(fd) : fsync(fd) < 0 ? kb_err_from_errno(errno) : 0;
    (void)close(fd);
    if (is_dir && r == -KB_EINVAL)
        s->left_over = true;
    else if (r < 0)
        s->error = is_dir && r == -KB_ENOSPC ? -KB_EIO : r;
}

int srv_sync_paths(const struct kb_fs_path *paths, size_t count)
{
    int r = srv_volume_sync(paths, count);
    if (r != -KB_EUNSUPPORTED || count < PATHS_MIN)
        return r;
    struct syncs s = {.paths = paths};
    struct srv_parallel *threads = srv_parallel_new("sync");
    srv_parallel_for(threads, SRV_PARALLEL_THREADS_MAX, count, sync_path, &s);
    (void)srv_parallel_free(threads);
    return s.error < 0 ? s.error : s.left_over ? -KB_EUNSUPPORTED : 0;
}
