#include "broker/node/base/dirs.h"

#include "broker/node/base/state.h"
#include "coordinator/metadata/disks/directory.h"

/* The working directory has no symbolic links, so a leading ".." simply removes its last part. */
static char *join(const char *base, const char *path)
{
    size_t size = strcmp(base, "/") != 0 ? strlen(base) : 0;
    for (; strncmp(path, "./", 2) == 0 || strncmp(path, "../", 3) == 0;
         path = strchr(path, '/') + 1) {
        while (path[1] == '.' && size > 0 && base[--size] != '/')
            continue;
    }
    return kb_asprintf("%.*s/%s", (int)size, base, path);
}

static char *absolute_path(const struct node_config *c, const char *path)
{
    char *full = path[0] == '/' || c->working_dir == NULL ? kb_strdup(path)
                                                          : join(c->working_dir, path);
    for (size_t size = strlen(full); size > 1 && full[size - 1] == '/'; size--)
        full[size - 1] = '\0';
    return full;
}

static void add_dir(struct node *n, const char *path, bool holds_replicas)
{
    KB_ASSERT(n->dirs_count < KB_DISKS_MAX);
    n->dirs[n->dirs_count] = (struct node_dir){
        .node = n,
        .disk = (unsigned)n->dirs_count,
        .path = path,
        .absolute_path = absolute_path(&n->config, path),
        .holds_replicas = holds_replicas,
        .previous_broker_epoch = -1,
    };
    n->dirs_count++;
}

void node_dirs_init(struct node *n)
{
    const struct node_config *c = &n->config;
    n->dirs = kb_new_array(struct node_dir, c->log_dirs_count + 1);
    add_dir(n, c->log_dir != NULL ? c->log_dir : "", c->log_dirs_count == 0);
    for (size_t i = 0; i < c->log_dirs_count; i++) {
        if (strcmp(c->log_dirs[i], n->dirs[0].path) == 0)
            n->dirs[0].holds_replicas = true;
        else
            add_dir(n, c->log_dirs[i], true);
    }
}

void node_dirs_free(struct node *n)
{
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        (void)log_dir_free(d->store);
        (void)kb_free(d->absolute_path);
        (void)kb_free(d->failure);
    }
    n->dirs = kb_free(n->dirs);
    n->dirs_count = 0;
}

struct node_dir *node_dir_find(const struct node *n, const struct kb_uuid *id)
{
    for (size_t i = 0; i < n->dirs_count && !kb_uuid_is_zero(id); i++) {
        if (kb_uuid_equal(&n->dirs[i].id, id))
            return &n->dirs[i];
    }
    return NULL;
}

struct node_dir *node_dir_assigned(const struct node *n, const struct meta_partition *m)
{
    const struct kb_uuid *id = meta_replica_directory(m, n->config.node_id);
    if (id == NULL)
        return NULL;
    struct node_dir *d = node_dir_find(n, id);
    if (d != NULL || n->dirs_count > 1)
        return d != NULL && d->holds_replicas ? d : NULL;
    /* Below kvorum.version 8, a replica may name a directory that the node had before. */
    const struct meta_directory *recorded =
        meta_broker_directory(meta_image_broker(n->image, n->config.node_id), id);
    return recorded != NULL && recorded->failed ? NULL : &n->dirs[0];
}

size_t node_dir_position(const struct node_dir *d)
{
    KB_ASSERT(d->holds_replicas);
    return d->node->dirs[0].holds_replicas ? d->disk : d->disk - 1;
}
