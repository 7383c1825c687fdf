/* Removes a deleted partition's directory without touching what others have put there. */
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "replication/log/dir/dir_internal.h"
#include "replication/log/format/names.h"

struct removal {
    struct kb_fs *fs;
    const char *path;
};

static int remove_entry(void *arg, const char *name, enum kb_fs_type type)
{
    const struct removal *w = arg;
    if (type != KB_FS_FILE || !log_file_is_ours(name))
        return 0;
    char *path = dir_join(w->path, name);
    int r = kb_fs_unlink(w->fs, path);
    (void)kb_free(path);
    return r == -KB_ENOENT ? 0 : r;
}

int dir_log_remove_in_place(struct kb_fs *fs, const char *path)
{
    struct removal w = {.fs = fs, .path = path};
    int r = log_offsets_remove(fs, path);
    if (r == 0)
        r = remove_entry(&w, LOG_FILE_METADATA, KB_FS_FILE);
    if (r == 0)
        r = kb_fs_sync_dir(fs, path);
    return r < 0 ? r : dir_log_remove(fs, path);
}

int dir_log_remove(struct kb_fs *fs, const char *path)
{
    struct removal w = {.fs = fs, .path = path};
    int r = kb_fs_list(fs, path, remove_entry, &w);
    if (r < 0)
        return r;
    r = kb_fs_rmdir(fs, path);
    if (r == -KB_ENOENT) /* a path that can be listed but is no directory is a symbolic link */
        return kb_fs_unlink(fs, path);
    if (r != -KB_EEXIST)
        return r;
    kb_log_warn("dir",
                "event=foreign_files_kept dir=%s hint=\"the partition is deleted; move or remove "
                "the files that Kvorum did not create\"",
                path);
    return 0;
}
