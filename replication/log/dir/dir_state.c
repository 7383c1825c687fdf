#include "replication/log/dir/dir_state.h"

#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "replication/log/dir/dir_internal.h"

static int read_small(struct kb_fs *fs, const char *root, const char *name, struct kb_buf *ret)
{
    char *path = dir_join(root, name);
    int r = kb_fs_read_all(fs, path, DIR_SMALL_FILE_MAX, ret);
    (void)kb_free(path);
    return r;
}

int dir_meta_load(struct kb_fs *fs, const char *root, struct dir_meta *ret)
{
    struct kb_buf text = {0};
    int r = read_small(fs, root, DIR_FILE_META, &text);
    if (r == 0)
        r = dir_meta_parse(kb_view_of(text.data, text.size), ret);
    kb_buf_release(&text);
    return r;
}

static int read_state(struct kb_fs *fs, const char *root, const char *name, struct dir_state *ret)
{
    struct kb_buf text = {0};
    int r = read_small(fs, root, name, &text);
    if (r == 0)
        r = dir_state_parse(kb_view_of(text.data, text.size), ret);
    kb_buf_release(&text);
    return r == -KB_ETOOBIG ? -KB_ECORRUPT : r;
}

int dir_state_load(struct kb_fs *fs, const char *root, struct dir_state_found *ret)
{
    struct dir_state_found f = {0};
    struct dir_state copy = {0};
    struct dir_meta meta = {0};
    int r = read_state(fs, root, DIR_FILE_STATE, &f.state);
    if (r < 0 && r != -KB_ENOENT && r != -KB_ECORRUPT)
        return r;
    int copy_result = read_state(fs, root, DIR_FILE_STATE_COPY, &copy);
    bool has_meta = dir_meta_load(fs, root, &meta) == 0;
    bool has_copy = copy_result == 0 && has_meta &&
                    kb_uuid_equal(&copy.meta.directory_id, &meta.directory_id);
    bool foreign = r == 0 && has_copy && f.state.meta.node_id >= 0 &&
                   !kb_uuid_equal(&f.state.meta.directory_id, &meta.directory_id);
    f.copy_corrupt = copy_result == -KB_ECORRUPT;
    if (r == 0 && !foreign) {
        f.outdated = has_copy && f.state.broker_epoch < copy.broker_epoch;
        f.copy_current = has_copy && f.state.broker_epoch == copy.broker_epoch;
    } else {
        f.lost = has_meta;
        f.state = (struct dir_state){.broker_epoch = has_copy ? copy.broker_epoch : -1,
                                     .creations_index = INT64_MAX,
                                     .meta = {.node_id = -1}};
        if (has_copy)
            memcpy(f.state.boot_id, copy.boot_id, sizeof(copy.boot_id));
    }
    *ret = f;
    return 0;
}
