#include "replication/log/dir/offline.h"

#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "replication/log/dir/dir_internal.h"
#include "replication/log/dir/dir_state.h"
#include "replication/log/format/text.h"

/* The copy in kvorum.state has a checksum and is written first, so it goes first. */
static int read_identity(struct kb_fs *fs, const char *root, struct dir_meta *ret)
{
    struct dir_state_found found;
    if (dir_state_load(fs, root, &found) < 0 || found.state.meta.node_id < 0)
        return dir_meta_load(fs, root, ret);
    *ret = found.state.meta;
    return 0;
}

static int check_identity(struct kb_fs *fs, const char *root, int32_t node_id,
                          const char *cluster_id, struct dir_meta *ret, char **ret_reason)
{
    int r = read_identity(fs, root, ret);
    if (r == -KB_ENOENT) {
        *ret_reason = kb_asprintf("%s holds no Kvorum data. Check log.dirs, and that the volume is "
                                  "mounted",
                                  root);
    } else if (r < 0) {
        *ret_reason = kb_asprintf("cannot read %s/" DIR_FILE_META ": %s", root, kb_err_text(r));
    } else if (ret->node_id != node_id) {
        *ret_reason = kb_asprintf("%s belongs to node %d, but node.id is %d. Use that node's "
                                  "settings",
                                  root, ret->node_id, node_id);
        r = -KB_EINVAL;
    } else if (ret->cluster_id[0] != '\0' && cluster_id != NULL && cluster_id[0] != '\0' &&
               strcmp(ret->cluster_id, cluster_id) != 0) {
        *ret_reason = kb_asprintf("%s belongs to cluster %s, but cluster.id is %s. Check log.dirs",
                                  root, ret->cluster_id, cluster_id);
        r = -KB_EINVAL;
    }
    return r;
}

static int lock(struct kb_fs *fs, const char *root, char **ret_reason)
{
    char *path = dir_join(root, DIR_FILE_LOCK);
    int r = kb_fs_lock(fs, path);
    (void)kb_free(path);
    if (r == -KB_EBUSY)
        *ret_reason = kb_asprintf("a running node or another command is using %s. Stop it first",
                                  root);
    else if (r < 0)
        *ret_reason = kb_asprintf("cannot lock %s: %s", root, kb_err_text(r));
    return r;
}

int log_dir_offline_lock(struct kb_fs *fs, const char *root, int32_t node_id,
                         const char *cluster_id, struct dir_meta *ret, char **ret_reason)
{
    struct dir_start s = {.path = kb_strdup(root)};
    int r = dir_inspect_owner(&s, fs);
    if (r == -KB_EEXIST) {
        *ret_reason = kb_asprintf("%s is not a Kvorum data directory. Check log.dirs", root);
        r = -KB_ENOENT;
    } else if (r < 0) {
        *ret_reason = kb_strdup(s.reason);
    }
    dir_start_release(&s);
    if (r == 0) /* before the lock, which creates a file */
        r = check_identity(fs, root, node_id, cluster_id, ret, ret_reason);
    return r < 0 ? r : lock(fs, root, ret_reason);
}

void log_dir_offline_unlock(struct kb_fs *fs, const char *root)
{
    char *path = dir_join(root, DIR_FILE_LOCK);
    kb_fs_unlock(fs, path);
    (void)kb_free(path);
}

int log_dir_offline_identify(struct kb_fs *fs, const char *root, struct dir_meta *ret,
                             char **ret_reason)
{
    struct dir_start s = {.path = kb_strdup(root)};
    int r = dir_inspect_owner(&s, fs);
    if (r == 0)
        r = read_identity(fs, root, ret);
    if (r < 0 && r != -KB_ENOENT) {
        (void)dir_start_fail(&s, r, DIR_FILE_META " cannot be read");
        *ret_reason = kb_strdup(s.reason);
    }
    dir_start_release(&s);
    return r;
}

int64_t log_dir_offline_broker_epoch(struct kb_fs *fs, const char *root)
{
    struct dir_state_found found;
    return dir_state_load(fs, root, &found) == 0 ? found.state.broker_epoch : -1;
}

int log_dir_offline_claim(struct kb_fs *fs, const char *root, const struct dir_meta *identity)
{
    struct kb_buf state = {0};
    struct kb_buf meta = {0};
    char *reason = NULL;
    int r = kb_fs_mkdirs(fs, root);
    if (r == 0)
        r = lock(fs, root, &reason);
    (void)kb_free(reason);
    if (r < 0 || identity == NULL)
        return r;
    dir_state_format(&(struct dir_state){.broker_epoch = -1, .meta = *identity}, &state);
    r = log_text_replace(fs, root, DIR_FILE_STATE, &state);
    if (r < 0)
        return r;
    dir_meta_format(identity, &meta);
    return log_text_replace(fs, root, DIR_FILE_META, &meta);
}

char *log_dir_offline_stray_path(const char *root, const char *name, uint64_t id)
{
    char *stray = dir_log_name_aside(name, id, DIR_SUFFIX_STRAY);
    char *path = dir_join(root, stray);
    (void)kb_free(stray);
    return path;
}

int log_dir_offline_remove_log(struct kb_fs *fs, const char *path)
{
    int r = dir_log_remove(fs, path);
    return r == -KB_ENOENT ? 0 : r;
}

int log_dir_offline_release_reserve(struct kb_fs *fs, const char *root)
{
    char *path = dir_join(root, LOG_FILE_RESERVE);
    int r = kb_fs_unlink(fs, path);
    (void)kb_free(path);
    return r;
}
