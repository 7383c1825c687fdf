#include "broker/features/tier/purge.h"
#include "broker/features/tier/sweep_private.h"

#include "broker/features/tier/findings.h"
#include "broker/features/tier/load.h"
#include "broker/features/tier/pins.h"
#include "broker/features/tier/task_private.h"
#include "coordinator/metadata/backup/backup.h"
#include "proto/base/mutant.h"

enum {
    RUNNING_MAX = 4,
    PAUSE_INTERVALS = 10,
    PAUSE_MS_MAX = 24 * 3600 * 1000,
    LIST_PAGE_KEYS = 1000,
};

/* The policy has no pause, because the schedule says when a folder is swept again. */
static const struct node_retry_policy retry_policy = {
    .notice = {.key = "tier:delete",
               .prefix = "deleted records stay in the bucket, because ",
               .after_failures = TIER_QUIET_FAILURES + 1},
};

struct tier_sweep {
    struct node_task task;
    struct tier_sweep_scope scope;
    struct tier_sweep_schedule *schedule;
    struct tier_sweep **owner;
    TAILQ_ENTRY(tier_sweep) entries;
    bool running;
    uint64_t start_ms;
    char folder[TIER_NAME_SIZE];

    struct tier_manifest manifest;
    size_t next_entry;
    struct tier_pins live; /* what the record refers to */

    /* The first listing deletes manifests, and a second one the rest. So each manifest in the
     * bucket has its objects, which a recovery relies on. */
    bool second_listing, needs_second;
    uint64_t listed, held, pins_version;
    uint64_t last_backup; /* the last backup that began before the record was taken */
};

struct tier_sweeps {
    TAILQ_HEAD(, tier_sweep) waiting; /* by start_ms */
    size_t running_count;
    struct node_retry retry;
};

/* ---- the schedule ---- */

uint64_t tier_sweep_pause_ms(const struct node *n)
{
    return (uint64_t)n->config.tier.task_interval_ms * PAUSE_INTERVALS;
}

static bool has_changed(const struct node *n, const struct tier_sweep_schedule *s,
                        uint64_t sequence)
{
    return !s->complete || s->sequence != sequence ||
           (s->held > 0 && s->pins_version != node_tier_pins_version(n));
}

uint64_t tier_sweep_due_ms(const struct node *n, const struct tier_sweep_schedule *s,
                           uint64_t sequence)
{
    uint64_t pause_ms = tier_sweep_pause_ms(n) * (1 + s->listed / LIST_PAGE_KEYS);
    unsigned doublings = has_changed(n, s, sequence) ? 0 : s->unchanged + 1;
    for (; doublings > 0 && pause_ms < PAUSE_MS_MAX; doublings--)
        pause_ms *= 2;
    return s->last_ms + (pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX);
}

/* ---- ending ---- */

static void release(struct node_task *t)
{
    struct tier_sweep *s = (struct tier_sweep *)t;
    struct tier_sweeps *all = s->task.node->tier->sweeps;
    if (s->running)
        all->running_count--;
    else
        TAILQ_REMOVE(&all->waiting, s, entries);
    tier_manifest_release(&s->manifest);
    tier_pins_release(&s->live);
}

static void report_failure(struct node *n, const char *name, const char *why)
{
    n->tier->stats.errors++;
    kb_log_rate_warn(&n->tier->rate, node_now(n), "tier",
                     "event=sweep_failed object=%s reason=\"%s\"", name, why);
    (void)node_retry_failed(n, &n->tier->sweeps->retry, &retry_policy, "a request for %s fails: %s",
                            name, why);
}

/* why is NULL after a success, and name says what has failed. */
static void finish(struct tier_sweep *s, const char *name, const char *why)
{
    struct node *n = s->task.node;
    struct tier_sweep_schedule *schedule = s->schedule;
    schedule->unchanged = has_changed(n, schedule, s->scope.sequence) ? 0 : schedule->unchanged + 1;
    schedule->last_ms = node_now(n);
    schedule->sequence = s->scope.sequence;
    schedule->pins_version = s->pins_version;
    schedule->complete = why == NULL;
    schedule->listed = s->listed;
    schedule->held = s->held;
    if (why != NULL)
        report_failure(n, name, why);
    else
        node_retry_reset(n, &n->tier->sweeps->retry);
    *s->owner = NULL;
    (void)node_task_free(s);
}

/* ---- listing and deleting ---- */

/* No later record can refer to it either: its sequence number is taken, or its writer is fenced. */
static bool is_garbage(const struct tier_sweep *s, const char *key, const struct tier_name *name)
{
    bool fenced = name->leader_epoch < s->scope.leader_epoch &&
                  !KB_MUTANT("tier-deposed-objects-stay");
    bool decided = name->sequence <= s->scope.sequence || fenced ||
                   KB_MUTANT("tier-sweep-deletes-later-objects");
    return decided && !tier_pins_hold(&s->live, key);
}

static enum node_purge_verdict judge(struct node_task *t, const char *key)
{
    struct tier_sweep *s = (struct tier_sweep *)t;
    struct tier_name name;
    if (tier_name_parse(key, &name) < 0 || !is_garbage(s, key, &name))
        return NODE_PURGE_KEEP;
    s->needs_second |= name.kind != TIER_KIND_MANIFEST;
    if (!s->second_listing)
        return name.kind == TIER_KIND_MANIFEST ? NODE_PURGE_DELETE : NODE_PURGE_KEEP;
    const struct tier_pins *pins = node_tier_pins(t->node, s->last_backup, s->pins_version);
    if (pins == NULL)
        return NODE_PURGE_WAIT;
    if (!tier_pins_hold(pins, key))
        return NODE_PURGE_DELETE;
    s->held++;
    return NODE_PURGE_KEEP;
}

static void purge(struct tier_sweep *s);

static void on_purged(struct node_task *t, const struct node_purge_result *r)
{
    struct tier_sweep *s = (struct tier_sweep *)t;
    s->listed = s->second_listing ? s->listed : r->listed;
    if (r->why != NULL || s->second_listing || !s->needs_second) {
        finish(s, r->key, r->why);
        return;
    }
    s->second_listing = true;
    purge(s);
}

static void purge(struct tier_sweep *s)
{
    node_purge(&s->task,
               &(struct node_purge_options){.prefix = s->folder,
                                            .claims = true,
                                            .deleted = &s->task.node->tier->stats.deleted_objects,
                                            .judge = judge,
                                            .done = on_purged});
}

/* ---- what the record refers to ---- */

/* An inherited manifest or page lists nothing of this folder. */
static bool is_in_folder(const struct tier_sweep *s, const char *name)
{
    return strncmp(name, s->folder, strlen(s->folder)) == 0;
}

static struct node_referrer referrer_of(const struct tier_sweep *s)
{
    return (struct node_referrer){NODE_REFERRER_TIER, s->scope.topic_id, s->scope.partition, 0};
}

static void mark_next(struct tier_sweep *s);

static void on_page(void *arg, int result, struct tier_manifest *page)
{
    struct tier_sweep *s = arg;
    if (result < 0) {
        const struct node_referrer by = referrer_of(s);
        node_findings_note(s->task.node, &by, &s->manifest.entries[s->next_entry], result);
        finish(s, s->manifest.entries[s->next_entry].name,
               node_tier_load_why(s->task.node, result));
        return;
    }
    for (size_t i = 0; i < page->count && !KB_MUTANT("tier-sweep-ignores-pages"); i++)
        tier_pins_add(&s->live, page->entries[i].name);
    tier_manifest_release(page);
    s->next_entry++;
    mark_next(s);
}

static void mark_next(struct tier_sweep *s)
{
    for (; s->next_entry < s->manifest.count; s->next_entry++) {
        const struct tier_entry *e = &s->manifest.entries[s->next_entry];
        tier_pins_add(&s->live, e->name);
        if (e->is_page && is_in_folder(s, e->name)) {
            node_tier_load_page(&s->task, e, on_page, s);
            return;
        }
    }
    tier_pins_sort(&s->live);
    tier_manifest_release(&s->manifest);
    purge(s);
}

static void on_manifest(void *arg, int result, struct tier_manifest *m)
{
    struct tier_sweep *s = arg;
    if (result < 0) {
        const struct node_referrer by = referrer_of(s);
        node_findings_note_manifest(s->task.node, &by, s->scope.manifest, result);
        finish(s, s->scope.manifest, node_tier_load_why(s->task.node, result));
        return;
    }
    s->manifest = *m;
    tier_pins_add(&s->live, s->scope.manifest);
    mark_next(s);
}

/* ---- starting ---- */

static void run(struct tier_sweep *s)
{
    struct tier_sweeps *all = s->task.node->tier->sweeps;
    TAILQ_REMOVE(&all->waiting, s, entries);
    all->running_count++;
    s->running = true;
    s->pins_version = node_tier_pins_version(s->task.node);
    if (is_in_folder(s, s->scope.manifest))
        node_tier_load_manifest(&s->task, s->scope.manifest, on_manifest, s);
    else
        purge(s);
}

void tier_sweep_start(struct node *n, const struct tier_sweep_scope *scope,
                      struct tier_sweep_schedule *schedule, struct tier_sweep **owner)
{
    struct tier_sweep *s = kb_new(struct tier_sweep);
    const struct tier_name name = {.bootstrap_id = meta_bucket_folder(n->image),
                                   .area = TIER_AREA_TIER,
                                   .topic_id = scope->topic_id,
                                   .partition = scope->partition};
    KB_ASSERT(*owner == NULL);
    *s = (struct tier_sweep){.scope = *scope, .schedule = schedule, .owner = owner};
    node_task_start(&s->task, node_root_task(n), release);
    s->last_backup = meta_backup_last_sequence(n->image);
    s->start_ms = node_now(n) + n->config.tier.task_interval_ms;
    tier_name_prefix(&name, scope->partition < 0 ? TIER_NAME_TOPIC : TIER_NAME_PARTITION,
                     s->folder);
    if (n->tier->sweeps == NULL) {
        n->tier->sweeps = kb_new(struct tier_sweeps);
        TAILQ_INIT(&n->tier->sweeps->waiting);
    }
    TAILQ_INSERT_TAIL(&n->tier->sweeps->waiting, s, entries);
    *owner = s;
}

void tier_sweeps_tick(struct node *n, uint64_t now_ms)
{
    struct tier_sweeps *all = n->tier->sweeps;
    struct tier_sweep *s = NULL;
    if (all == NULL)
        return;
    while (all->running_count < RUNNING_MAX && (s = TAILQ_FIRST(&all->waiting)) != NULL &&
           s->start_ms <= now_ms)
        run(s);
}

void tier_sweeps_free(struct node *n)
{
    struct tier_sweeps *all = n->tier->sweeps;
    if (all == NULL)
        return;
    KB_ASSERT(TAILQ_EMPTY(&all->waiting));
    KB_ASSERT(all->running_count == 0);
    node_retry_reset(n, &all->retry);
    n->tier->sweeps = kb_free(all);
}
