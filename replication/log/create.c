#include "replication/log/create.h"

#include "proto/base/err.h"
#include "proto/base/mutant.h"
#include "replication/log/recover.h"

enum {
    LARGE_BATCH_MIN = 64, /* fewer logs are created before other writers notice */
    /* One corrupt block then affects no more logs than a block of the inode table does. */
    LINKS_MAX = 16,
};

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

/* Takes the path and releases the text. */
static int write_file(struct kb_fs *fs, char *path, struct kb_buf *text, struct paths *dirty)
{
    struct kb_fd *fd = NULL;
    int r = kb_fs_open(fs, path, KB_FS_WRITE | KB_FS_CREATE, &fd);
    if (r == 0)
        r = kb_fs_pwrite(fs, fd, text->data, text->size, 0);
    (void)kb_fs_close(fs, fd);
    kb_buf_release(text);
    if (r == 0)
        paths_add(dirty, path, KB_FS_FILE);
    else
        (void)kb_free(path);
    return r;
}

enum text_file { METADATA, EPOCHS, TEXT_FILES };
static const char *const text_names[TEXT_FILES] = {LOG_FILE_METADATA, LOG_FILE_EPOCHS};

static struct kb_buf format_text(const struct log_creation *c, enum text_file file)
{
    struct kb_buf text = {0};
    struct log_epochs epochs = {0};
    if (file == METADATA) {
        log_metadata_format(&c->topic_id, 0, &text);
    } else {
        (void)log_epochs_assign(&epochs, c->first_epoch, c->first_offset);
        log_epochs_format(&epochs, &text);
        log_epochs_release(&epochs);
    }
    return text;
}

static int make_directory(struct kb_fs *fs, struct log_creation *c, struct paths *dirty)
{
    int r = log_volume_admit(fs, &c->limits, KC_SPACE_RECORD, c->allocate_bytes);
    if (r == 0)
        r = kb_fs_mkdir(fs, c->dir);
    c->existed = r == -KB_EEXIST;
    for (enum text_file file = 0; file < TEXT_FILES && r == 0 && c->same_as == NULL; file++) {
        struct kb_buf text = format_text(c, file);
        r = write_file(fs, kb_asprintf("%s/%s.tmp", c->dir, text_names[file]), &text, dirty);
    }
    return r;
}

/* A hard link needs no inode, block or sync. Both text files only ever change by a rename, so the
 * logs stay independent. */
static int link_text(struct kb_fs *fs, const struct log_creation *c, enum text_file file,
                     const char *path)
{
    char *original = kb_asprintf("%s/%s", c->same_as->dir, text_names[file]);
    int r = c->same_as->result == 0 ? kb_fs_link(fs, original, path) : -KB_EUNSUPPORTED;
    (void)kb_free(original);
    if (r == -KB_EUNSUPPORTED) {
        struct kb_buf text = format_text(c, file);
        r = kb_fs_replace(fs, path, text.data, text.size);
        kb_buf_release(&text);
    }
    return r;
}

static int install(struct kb_fs *fs, const struct log_creation *c, enum text_file file)
{
    char *path = kb_asprintf("%s/%s", c->dir, text_names[file]);
    char *tmp = kb_asprintf("%s.tmp", path);
    int r = c->same_as != NULL ? link_text(fs, c, file, path) : kb_fs_rename(fs, tmp, path);
    (void)kb_free(tmp);
    (void)kb_free(path);
    return r;
}

static int make_segment(struct kb_fs *fs, struct log_creation *c, struct paths *dirty)
{
    struct kb_fd *fd = NULL;
    char *segment = log_segment_path(c->dir, c->first_offset, ".log");
    /* Again, because the batch's earlier logs have taken space since. */
    int r = log_volume_admit(fs, &c->limits, KC_SPACE_RECORD, c->allocate_bytes);
    if (r == 0)
        r = install(fs, c, METADATA);
    if (r == 0)
        r = install(fs, c, EPOCHS);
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

static void find_equal_texts(struct log_creation_list *batch)
{
    const struct log_creation *original = NULL;
    size_t links = 0;
    struct log_creation *c = NULL;
    STAILQ_FOREACH(c, batch, link)
    {
        if (original != NULL && links < LINKS_MAX &&
            kb_uuid_equal(&c->topic_id, &original->topic_id) &&
            c->first_epoch == original->first_epoch && c->first_offset == original->first_offset) {
            c->same_as = original;
            links++;
        } else {
            original = c;
            links = 1;
        }
    }
}

static void batch_start(struct log_creator *c)
{
    c->busy = !STAILQ_EMPTY(&c->waiting);
    STAILQ_CONCAT(&c->batch, &c->waiting);
    size_t count = 0;
    for (struct log_creation *l = STAILQ_FIRST(&c->batch); l != NULL; l = STAILQ_NEXT(l, link))
        count++;
    c->job.housekeeping = count >= LARGE_BATCH_MIN;
    if (count >= LARGE_BATCH_MIN)
        find_equal_texts(&c->batch);
    if (c->busy)
        kb_disk_job(c->env, STAILQ_FIRST(&c->batch)->disk, &c->job);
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
