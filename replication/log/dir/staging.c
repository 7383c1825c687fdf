#include "replication/log/dir/staging.h"

#include <inttypes.h>
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "replication/log/dir/dir_internal.h"

static char *path_aside(const char *parent, const char *log_name, uint64_t random,
                        const char *suffix)
{
    char *name = dir_log_name_aside(log_name, random, suffix);
    char *path = dir_join(parent, name);
    (void)kb_free(name);
    return path;
}

void log_staging_init(struct log_staging *s, const char *log_path, uint64_t random)
{
    const char *slash = strrchr(log_path, '/');
    KB_ASSERT(slash != NULL);
    s->parent = kb_strndup(log_path, (size_t)(slash - log_path));
    s->path = path_aside(s->parent, slash + 1, random, DIR_SUFFIX_DELETE);
    s->stray = path_aside(s->parent, slash + 1, random, DIR_SUFFIX_STRAY);
}

void log_staging_release(struct log_staging *s)
{
    s->parent = kb_free(s->parent);
    s->path = kb_free(s->path);
    s->stray = kb_free(s->stray);
}

int log_staging_commit(struct kb_fs *fs, const struct log_staging *s)
{
    int r = kb_fs_sync_dir(fs, s->path);
    if (r == 0)
        r = kb_fs_rename(fs, s->path, s->stray);
    if (r == 0)
        r = kb_fs_sync_dir(fs, s->parent);
    if (r == 0)
        kb_log_warn("dir", "event=set_aside dir=%s bytes=%" PRIu64 " hint=\"%s\"", s->stray,
                    dir_log_bytes(fs, s->stray), DIR_STRAY_HINT);
    return r;
}

void log_staging_discard(struct kb_fs *fs, const struct log_staging *s)
{
    (void)dir_log_remove(fs, s->path);
}
