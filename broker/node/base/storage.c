#include "broker/node/base/storage.h"

#include "broker/node/base/hold.h"
#include "broker/node/base/state.h"

/* Belongs to the worker while it runs. */
struct scan_job {
    struct kb_job job;
    struct node_dir *dir;
    const char *root; /* the configuration's, which never changes */
    struct log_strays removals;
    struct log_strays inspections;
    struct log_strays found;
    struct kb_fs_volume volume;
};

struct node_storage {
    struct node_storage_report report;
    struct scan_job *running;
    uint64_t wanted;     /* the highest scan number given out */
    uint64_t started_ms; /* of the last scan */
};

static void scan_start(struct node_dir *d);

static struct node_storage *storage_of(struct node_dir *d)
{
    if (d->storage == NULL)
        d->storage = kb_new(struct node_storage);
    return d->storage;
}

static struct scan_job *scan_free(struct scan_job *j)
{
    if (j == NULL)
        return NULL;
    log_strays_release(&j->removals);
    log_strays_release(&j->inspections);
    log_strays_release(&j->found);
    (void)kb_free(j->volume.path);
    return kb_free(j);
}

static int scan_run(struct kb_job *job, struct kb_fs *fs)
{
    struct scan_job *j = (struct scan_job *)job;
    for (size_t i = 0; i < j->removals.count; i++) {
        struct log_stray *s = &j->removals.items[i];
        s->error = log_stray_remove(fs, j->root, s->name);
        if (s->error == 0)
            kb_log_info("dir", "event=stray_removed log=%s", s->name);
        else
            kb_log_warn("dir", "event=stray_not_removed log=%s error=%s", s->name,
                        kb_err_name(s->error));
    }
    for (size_t i = 0; i < j->inspections.count; i++) {
        struct log_stray *s = &j->inspections.items[i];
        s->has_facts = log_stray_inspect(fs, j->root, s->name, &s->facts) == 0;
    }
    int r = log_strays_list(fs, j->root, &j->found);
    return r < 0 ? r : kb_fs_volume(fs, j->root, &j->volume);
}

/* Marks that were set during the scan carry over, as do errors that a request has yet to read. */
static void publish(struct node_storage_report *report, struct scan_job *j)
{
    for (size_t i = 0; i < j->found.count; i++) {
        struct log_stray *s = &j->found.items[i];
        const struct log_stray *before = log_strays_find(&report->strays, s->name);
        const struct log_stray *tried = log_strays_find(&j->removals, s->name);
        if (before == NULL)
            continue;
        const struct log_stray *inspected = log_strays_find(&j->inspections, s->name);
        s->has_facts = (inspected != NULL ? inspected : before)->has_facts;
        s->facts = (inspected != NULL ? inspected : before)->facts;
        s->inspect = before->inspect;
        s->remove = before->remove;
        s->error = tried != NULL ? tried->error : before->error;
    }
    log_strays_release(&report->strays);
    (void)kb_free(report->volume.path);
    report->strays = j->found;
    report->volume = j->volume;
    j->found = (struct log_strays){0};
    j->volume.path = NULL;
}

static void scan_done(struct kb_job *job, int result)
{
    struct scan_job *j = (struct scan_job *)job;
    struct node_dir *d = j->dir;
    struct node_storage *s = d->storage;
    s->report.scan++;
    s->report.error = result;
    if (result == 0)
        publish(&s->report, j);
    s->running = scan_free(j);
    if (s->wanted > s->report.scan && d->node->state != NODE_STOPPED && d->state != NODE_DIR_FAILED)
        scan_start(d);
    node_holds_run(d->node);
}

static void scan_start(struct node_dir *d)
{
    struct log_strays *known = &d->storage->report.strays;
    struct scan_job *j = kb_new(struct scan_job);
    j->job.run = scan_run;
    j->job.done = scan_done;
    j->dir = d;
    j->root = d->path;
    for (size_t i = 0; i < known->count; i++) {
        if (known->items[i].remove)
            (void)log_strays_add(&j->removals, known->items[i].name);
        if (known->items[i].inspect)
            (void)log_strays_add(&j->inspections, known->items[i].name);
        known->items[i].remove = known->items[i].inspect = false;
    }
    d->storage->running = j;
    d->storage->started_ms = node_now(d->node);
    kb_disk_job(d->node->env, d->disk, &j->job);
}

const struct node_storage_report *node_storage_report(struct node_dir *d)
{
    return &storage_of(d)->report;
}

static bool can_scan(const struct node_dir *d)
{
    return d->state != NODE_DIR_FAILED && !d->hung;
}

bool node_storage_is_scanned(struct node_dir *d, uint64_t scan)
{
    return storage_of(d)->report.scan >= scan || !can_scan(d);
}

uint64_t node_storage_scan(struct node_dir *d)
{
    struct node_storage *s = storage_of(d);
    if (!can_scan(d))
        return s->report.scan;
    s->wanted = s->report.scan + (s->running != NULL ? 2 : 1);
    if (s->running == NULL)
        scan_start(d);
    return s->wanted;
}

void node_storage_refresh(struct node_dir *d, uint64_t max_age_ms)
{
    const struct node_storage *s = storage_of(d);
    if (s->running == NULL &&
        (s->report.scan == 0 || node_now(d->node) - s->started_ms > max_age_ms))
        (void)node_storage_scan(d);
}

void node_storage_mark_for_removal(struct node_dir *d, const char *name)
{
    struct log_stray *stray = log_strays_find(&storage_of(d)->report.strays, name);
    if (stray != NULL)
        stray->remove = true;
}

void node_storage_mark_for_inspection(struct node_dir *d, const char *name)
{
    struct log_stray *stray = log_strays_find(&storage_of(d)->report.strays, name);
    if (stray != NULL)
        stray->inspect = true;
}

void node_storage_free(struct node_dir *d)
{
    struct node_storage *s = d->storage;
    if (s == NULL)
        return;
    (void)scan_free(s->running);
    log_strays_release(&s->report.strays);
    (void)kb_free(s->report.volume.path);
    d->storage = kb_free(s);
}
