#include "replication/log/create.h"

#include "proto/base/err.h"
#include "proto/base/mutant.h"
#include "replication/log/recover.h"

#define METADATA_TMP "%s/" LOG_FILE_METADATA ".tmp"

/* What the next sync covers. It owns the strings. */
struct paths {
    struct kb_fs_path *items;
    size_t count, capacity;
};

static void paths_add(struct paths *p, char *path, enum kb_fs_type type)
{
    kb_array_reserve(p->items, p->count, p->capacity);
    p->items[p->count].path = path;
    p->items[p->count++].type = type;
}

static int make_directory(struct kb_fs *fs, struct log_creation *c, struct paths *dirty)
{
    int r = kb_fs_mkdir(fs, c->dir);
    c->existed = r == -KB_EEXIST;
    if (r < 0)
        return r;
    struct kb_fd *fd = NULL;
    struct kb_buf text = {0};
    char *path = kb_asprintf(METADATA_TMP, c->dir);
    log_metadata_format(&c->topic_id, 0, &text);
    r = kb_fs_open(fs, path, KB_FS_WRITE | KB_FS_CREATE, &fd);
    if (r == 0)
        r = kb_fs_pwrite(fs, fd, text.data, text.size, 0);
    (void)kb_fs_close(fs, fd);
    kb_buf_release(&text);
    if (r == 0)
        paths_add(dirty, path, KB_FS_FILE);
    else
        (void)kb_free(path);
    return r;
}

static int make_segment(struct kb_fs *fs, struct log_creation *c, struct paths *dirty)
{
    struct kb_fd *fd = NULL;
    char *tmp = kb_asprintf(METADATA_TMP, c->dir);
    char *metadata = kb_asprintf("%s/" LOG_FILE_METADATA, c->dir);
    char *segment = log_segment_path(c->dir, c->first_offset, ".log");
    int r = kb_fs_rename(fs, tmp, metadata);
    if (r == 0)
        r = kb_fs_open(fs, segment, KB_FS_WRITE | KB_FS_CREATE, &fd);
    if (r == 0) {
        r = kb_fs_allocate(fs, fd, 0, c->allocate_bytes);
        r = r == -KB_EUNSUPPORTED ? 0 : r;
    }
    (void)kb_fs_close(fs, fd);
    if (r == 0 && !KB_MUTANT("new-log-not-synced")) {
        paths_add(dirty, kb_strdup(segment), KB_FS_FILE);
        paths_add(dirty, kb_strdup(c->dir), KB_FS_DIR);
    }
    (void)kb_free(tmp);
    (void)kb_free(metadata);
    (void)kb_free(segment);
    return r;
}

/* Does one step for each log that has not failed, then syncs them together. */
static void run_step(struct kb_fs *fs, struct log_creation_list *batch,
                     int (*step)(struct kb_fs *, struct log_creation *, struct paths *))
{
    struct paths dirty = {0};
    struct log_creation *c = NULL;
    STAILQ_FOREACH(c, batch, link)
    {
        if (c->result == 0)
            c->result = step(fs, c, &dirty);
    }
    int r = kb_fs_sync_all(fs, dirty.items, dirty.count);
    STAILQ_FOREACH(c, batch, link)
    {
        if (c->result == 0)
            c->result = r;
    }
    for (size_t i = 0; i < dirty.count; i++)
        (void)kb_free(dirty.items[i].path);
    (void)kb_free(dirty.items);
}

/* A start after a clean shutdown syncs no directory, so it must not find an unsynced segment. */
static int remove_segment(struct kb_fs *fs, const struct log_creation *c)
{
    char *path = log_segment_path(c->dir, c->first_offset, ".log");
    int r = kb_fs_unlink(fs, path);
    (void)kb_free(path);
    return r < 0 && r != -KB_ENOENT ? r : c->result;
}

static int batch_run(struct kb_job *job, struct kb_fs *fs)
{
    struct log_creation_list *batch = &((struct log_creator *)job)->batch;
    struct log_creation *c = STAILQ_FIRST(batch);
    char *root = kb_strndup(c->dir, (size_t)(strrchr(c->dir, '/') - c->dir));
    run_step(fs, batch, make_directory);
    run_step(fs, batch, make_segment);
    STAILQ_FOREACH(c, batch, link)
    {
        if (c->existed)
            c->result = c->job->run(c->job, fs);
        else if (c->result == -KB_ENOSPC)
            c->result = remove_segment(fs, c);
    }
    int r = kb_fs_sync_dir(fs, root);
    (void)kb_free(root);
    return r;
}

static void batch_start(struct log_creator *c)
{
    c->busy = !STAILQ_EMPTY(&c->waiting);
    STAILQ_CONCAT(&c->batch, &c->waiting);
    if (c->busy)
        kb_env_job(c->env, &c->job);
}

static void batch_done(struct kb_job *job, int result)
{
    struct log_creator *c = (struct log_creator *)job;
    struct log_creation *first = NULL;
    while ((first = STAILQ_FIRST(&c->batch)) != NULL) {
        STAILQ_REMOVE_HEAD(&c->batch, link);
        first->job->done(first->job, result < 0 ? result : first->result);
    }
    batch_start(c);
}

void log_creator_add(struct log_creator *c, struct kb_env *env, struct log_creation *creation)
{
    if (c->env == NULL) {
        *c = (struct log_creator){.job = {.run = batch_run, .done = batch_done}, .env = env};
        STAILQ_INIT(&c->waiting);
        STAILQ_INIT(&c->batch);
    }
    STAILQ_INSERT_TAIL(&c->waiting, creation, link);
    if (!c->busy)
        batch_start(c);
}
