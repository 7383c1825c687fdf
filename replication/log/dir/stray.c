#include "replication/log/dir/stray.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "replication/log/dir/dir_internal.h"

struct listing {
    struct kb_fs *fs;
    const char *root;
    struct log_strays *list;
};

struct log_stray *log_strays_add(struct log_strays *list, const char *name)
{
    kb_array_reserve(list->items, list->count, list->capacity);
    list->items[list->count] = (struct log_stray){.name = kb_strdup(name)};
    return &list->items[list->count++];
}

/* Kafka uses the same pattern, but with 128 random bits where Kvorum pads 64 with zeros. */
bool log_stray_name_is_valid(const char *name)
{
    const char *dot = strrchr(name, '.');
    return dot != NULL && strspn(dot + 1, "0") >= 16 &&
           dir_log_name_is_aside(name, DIR_SUFFIX_STRAY);
}

static int list_entry(void *arg, const char *name, enum kb_fs_type type)
{
    const struct listing *l = arg;
    if (type != KB_FS_DIR || !log_stray_name_is_valid(name))
        return 0;
    char *path = dir_join(l->root, name);
    log_strays_add(l->list, name)->size_bytes = dir_log_bytes(l->fs, path);
    (void)kb_free(path);
    return 0;
}

int log_strays_list(struct kb_fs *fs, const char *root, struct log_strays *list)
{
    struct listing l = {.fs = fs, .root = root, .list = list};
    return kb_fs_list(fs, root, list_entry, &l);
}

static int compare_name(const void *name, const void *item)
{
    return strcmp(name, ((const struct log_stray *)item)->name);
}

struct log_stray *log_strays_find(const struct log_strays *list, const char *name)
{
    if (list->count == 0)
        return NULL;
    return bsearch(name, list->items, list->count, sizeof(list->items[0]), compare_name);
}

void log_strays_release(struct log_strays *list)
{
    for (size_t i = 0; i < list->count; i++)
        (void)kb_free(list->items[i].name);
    (void)kb_free(list->items);
    *list = (struct log_strays){0};
}

/* Nothing is synced: a log that returns after a power loss is merely listed again. */
int log_stray_remove(struct kb_fs *fs, const char *root, const char *name)
{
    struct kb_fs_stat st = {0};
    KB_ASSERT(log_stray_name_is_valid(name));
    char *path = dir_join(root, name);
    int r = dir_log_remove(fs, path);
    if (r == 0 || r == -KB_ENOENT)
        r = kb_fs_stat(fs, path, &st);
    (void)kb_free(path);
    return r == 0 && st.type != KB_FS_NONE ? -KB_EEXIST : r;
}
