/* Deletes what this cluster has written for backups and no backup refers to. A pass judges by the
 * state at its beginning: later backups write higher sequence numbers, and reuse only what was
 * pinned then. So a pass needs no lock, and that of a deposed coordinator is harmless. */
#include <inttypes.h>

#include "broker/features/backup/private.h"
#include "broker/features/tier/identity.h"
#include "broker/features/tier/pins.h"
#include "broker/features/tier/purge.h"
#include "proto/base/mutant.h"
#include "replication/tier/name.h"

enum {
    FOLLOW_UP_MS = 30000, /* a put may take effect after it was given up */
    PERIOD_MS = 3600000,
};

static const struct node_retry_policy retry_policy = {
    .pause_ms = BACKUP_RETRY_MS,
    .notice = {.key = "backup-sweep",
               .prefix = "the objects of removed backups cannot be deleted: ",
               .after_ms = 60000},
};

/* What the last pass began with. */
struct mark {
    uint64_t last_sequence, pins_version;
};

struct backup_sweep {
    struct node_task task;
    struct mark mark;
    uint64_t swept_version;  /* the pins_version of the last pass that ended */
    uint64_t due_ms;         /* when the next pass is due, unless the mark changes before */
    uint64_t wanted_version; /* the version of the pins that the next pass waits for */
    bool waiting, running, follow_up;

    struct tier_pins pins;
    enum { CATALOG, OBJECTS, LISTED } folder; /* an index goes before what it names */
    uint64_t deleted;
};

static bool is_garbage(const struct backup_sweep *s, const char *key)
{
    struct meta_backup_key file;
    struct tier_name object;
    if (tier_pins_hold(&s->pins, key))
        return false;
    if (meta_backup_key_parse(key, &file) == 0)
        return file.id.sequence <= s->mark.last_sequence;
    return tier_name_parse(key, &object) == 0 &&
           (object.sequence <= s->mark.last_sequence || KB_MUTANT("backup-sweeps-running-backup"));
}

static enum node_purge_verdict judge(struct node_task *t, const char *key)
{
    return is_garbage((struct backup_sweep *)t, key) ? NODE_PURGE_DELETE : NODE_PURGE_KEEP;
}

static void on_purged(struct node_task *t, const struct node_purge_result *r)
{
    ((struct backup_sweep *)t)->folder++;
    node_task_wake(t);
}

static void drop_pins(struct node_task *t)
{
    struct backup_sweep *s = (struct backup_sweep *)t;
    kb_budget_give(&s->task.node->background_budget, s->pins.hashes.size);
    tier_pins_release(&s->pins);
}

static void end_pass(struct backup_sweep *s)
{
    if (s->deleted > 0)
        kb_log_info("backup", "event=objects_deleted count=%" PRIu64, s->deleted);
    drop_pins(&s->task);
    node_retry_reset(s->task.node, &s->task.retry);
    s->running = false;
    s->swept_version = s->mark.pins_version;
    s->due_ms = node_now(s->task.node) + (s->follow_up ? FOLLOW_UP_MS : PERIOD_MS);
}

static void continue_pass(struct backup_sweep *s)
{
    uint64_t bootstrap_id = s->task.node->backups->bootstrap_id; /* the one that the pins are of */
    char prefix[TIER_NAME_SIZE];
    const char *why = NULL;
    int result = node_tier_bucket_check(s->task.node, &why);
    if (result == -KB_EIO)
        (void)node_retry_failed(s->task.node, &s->task.retry, &retry_policy, "%s", why);
    if (result < 0)
        return;
    if (s->folder == LISTED) {
        end_pass(s);
        return;
    }
    if (s->folder == CATALOG)
        meta_backup_key_prefix(bootstrap_id, prefix);
    else
        tier_name_prefix(
            &(struct tier_name){.bootstrap_id = bootstrap_id, .area = TIER_AREA_BACKUP},
            TIER_NAME_AREA, prefix);
    node_purge(&s->task, &(struct node_purge_options){.prefix = prefix,
                                                      .claims = true,
                                                      .parallel = true,
                                                      .retry_policy = &retry_policy,
                                                      .deleted = &s->deleted,
                                                      .judge = judge,
                                                      .done = on_purged});
}

static void pin_files(struct backup_sweep *s, const struct meta_backup *b)
{
    static const enum meta_backup_file files[] = {META_BACKUP_SUMMARY, META_BACKUP_INDEX,
                                                  META_BACKUP_PINS};
    struct meta_backup_key key = {.id = {meta_bucket_folder(s->task.node->image), b->sequence},
                                  .attempt = b->attempt};
    char name[META_BACKUP_KEY_SIZE];
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        key.file = files[i];
        meta_backup_key_format(&key, name);
        tier_pins_add(&s->pins, name);
    }
}

static void begin_pass(struct backup_sweep *s, const struct tier_pins *pins)
{
    const struct meta_backup *all = NULL;
    size_t count = meta_image_backups(s->task.node->image, &all);
    tier_pins_add_hashes(&s->pins, kb_view_of(pins->hashes.data, pins->hashes.size));
    for (size_t i = 0; i < count; i++) {
        if (all[i].state == META_BACKUP_DONE || all[i].state == META_BACKUP_REMOVING)
            pin_files(s, &all[i]);
    }
    tier_pins_sort(&s->pins);
    kb_budget_charge(&s->task.node->background_budget, s->pins.hashes.size);
    s->running = true;
    s->folder = CATALOG;
    s->deleted = 0;
}

/* Returns the sequence number of the last backup that a sweep must consider. Backups may follow
 * each other without a pause. A running backup reuses only objects that its predecessor pins, so a
 * pass need not wait for it if the predecessor is done. */
static uint64_t last_sweepable(const struct meta_image *image)
{
    const struct meta_backup *active = meta_backup_active(image);
    const struct meta_backup *before = active != NULL
                                           ? meta_backup_find(image, active->sequence - 1)
                                           : NULL;
    return before != NULL && before->state == META_BACKUP_DONE ? before->sequence
                                                               : meta_backup_last_sequence(image);
}

static void poll_image(struct node_task *t)
{
    struct backup_sweep *s = (struct backup_sweep *)t;
    struct node *n = t->node;
    const struct mark now = {last_sweepable(n->image), node_tier_pins_version(n)};
    /* A woken step may see a new folder before the tick has replaced this task. */
    if (now.last_sequence == 0 || n->backups->bootstrap_id != meta_bucket_folder(n->image))
        return;
    bool changed = now.last_sequence != s->mark.last_sequence ||
                   now.pins_version != s->mark.pins_version;
    /* Later removals of backups are left to the next pass, or this pass might never begin. */
    if (!s->running && !s->waiting && (changed || node_now(n) >= s->due_ms)) {
        s->waiting = true;
        s->wanted_version = now.pins_version;
    }
    const struct tier_pins *pins = s->waiting
                                       ? node_tier_pins(n, now.last_sequence, s->wanted_version)
                                       : NULL;
    if (pins != NULL) {
        s->waiting = false;
        s->mark = (struct mark){now.last_sequence, s->wanted_version};
        s->follow_up = changed;
        begin_pass(s, pins);
    }
    if (s->running)
        continue_pass(s);
}

void backup_sweep_report(const struct node *n, struct node_backup_report *ret)
{
    const struct backup_sweep *s = n->backups->coordinator.sweep;
    ret->removals = node_tier_pins_version(n);
    ret->swept_removals = s != NULL ? s->swept_version : 0;
    if (ret->swept_removals != ret->removals)
        ret->collect_error = s != NULL && s->task.retry.error != NULL ? s->task.retry.error
                                                                      : node_tier_pins_error(n);
}

void backup_sweep_start(struct backup_coordinator *c)
{
    c->sweep = kb_new(struct backup_sweep);
    node_task_start(&c->sweep->task, &c->task, drop_pins);
    node_task_poll(&c->sweep->task, poll_image);
}
