#include "broker/node/tier/sweep_private.h"

#include "broker/node/base/notices.h"
#include "broker/node/tier/findings.h"
#include "broker/node/tier/load.h"
#include "broker/node/tier/pins.h"
#include "broker/node/tier/task_private.h"
#include "proto/base/bucket.h"
#include "proto/base/mutant.h"

#define NOTICE "tier:delete"
enum {
    RUNNING_MAX = 4,
    PAUSE_INTERVALS = 10,
    PAUSE_MS_MAX = 24 * 3600 * 1000,
    LIST_PAGE_KEYS = 1000,
};

struct tier_sweep {
    struct node *node;
    struct tier_sweep_scope scope;
    struct tier_sweep_schedule *schedule;
    struct tier_sweep **owner;
    TAILQ_ENTRY(tier_sweep) entries;
    bool running;
    uint64_t start_ms;
    char folder[TIER_NAME_SIZE];

    struct node_tier_load *load;
    struct tier_manifest manifest;
    size_t next_entry;
    struct tier_pins live; /* what the record refers to */

    /* The first listing deletes manifests, and a second one the rest. So each manifest in the
     * bucket has its objects, which a recovery relies on. */
    bool second_listing, needs_second;
    struct kb_bucket_call *call;
    char *token;           /* of the listing's next page */
    struct kb_buf garbage; /* names of this page, each with its NUL */
    size_t next_garbage;
    struct node_folder_claim claim; /* for this page */
    bool waits;                     /* for the pins or the claim */
    uint64_t listed, held, pins_version;
};

struct tier_sweeps {
    TAILQ_HEAD(, tier_sweep) waiting; /* by start_ms */
    TAILQ_HEAD(, tier_sweep) running;
    size_t running_count;
    unsigned failures; /* in a row */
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

struct tier_sweep *tier_sweep_cancel(struct tier_sweep *s)
{
    if (s == NULL)
        return NULL;
    struct tier_sweeps *all = s->node->tier->sweeps;
    if (s->running) {
        TAILQ_REMOVE(&all->running, s, entries);
        all->running_count--;
    } else {
        TAILQ_REMOVE(&all->waiting, s, entries);
    }
    (void)node_tier_load_cancel(s->load);
    (void)kb_bucket_cancel(s->call);
    tier_manifest_release(&s->manifest);
    tier_pins_release(&s->live);
    kb_buf_release(&s->garbage);
    (void)kb_free(s->token);
    return kb_free(s);
}

static void report_failure(struct node *n, const char *name, const char *why)
{
    n->tier->stats.errors++;
    kb_log_rate_warn(&n->tier->rate, node_now(n), "tier",
                     "event=sweep_failed object=%s reason=\"%s\"", name, why);
    if (n->tier->sweeps->failures++ >= TIER_QUIET_FAILURES)
        (void)node_notice_set(n, NOTICE, NODE_NOTICE_WARNING,
                              "deleted records stay in the bucket, because a request for %s "
                              "fails: %s",
                              name, why);
}

/* why is NULL after a success, and name says what has failed. */
static void finish(struct tier_sweep *s, const char *name, const char *why)
{
    struct node *n = s->node;
    struct tier_sweep_schedule *schedule = s->schedule;
    schedule->unchanged = has_changed(n, schedule, s->scope.sequence) ? 0 : schedule->unchanged + 1;
    schedule->last_ms = node_now(n);
    schedule->sequence = s->scope.sequence;
    schedule->pins_version = s->pins_version;
    schedule->complete = why == NULL;
    schedule->listed = s->listed;
    schedule->held = s->held;
    if (why != NULL) {
        report_failure(n, name, why);
    } else {
        n->tier->sweeps->failures = 0;
        (void)node_notice_clear(n, NOTICE);
    }
    *s->owner = NULL;
    (void)tier_sweep_cancel(s);
}

/* ---- listing and deleting ---- */

static void list_next(struct tier_sweep *s);
static void delete_next(struct tier_sweep *s);

static const char *next_garbage(const struct tier_sweep *s)
{
    return (const char *)s->garbage.data + s->next_garbage;
}

static void on_deleted(void *arg, const struct kb_bucket_result *r)
{
    struct tier_sweep *s = arg;
    s->call = NULL;
    if (r->status != KB_BUCKET_OK) {
        finish(s, next_garbage(s), r->why);
        return;
    }
    s->node->tier->stats.deleted_objects++;
    s->next_garbage += strlen(next_garbage(s)) + 1;
    delete_next(s);
}

static void delete_if_claimed(struct tier_sweep *s)
{
    const char *why = NULL;
    int r = node_folder_claim(s->node, &s->claim, &why);
    s->waits = r == -KB_EAGAIN;
    if (r == 0)
        s->call = kb_bucket_delete(s->node->env, next_garbage(s), on_deleted, s);
    else if (!s->waits)
        finish(s, next_garbage(s), why);
}

static void delete_next(struct tier_sweep *s)
{
    for (; s->next_garbage < s->garbage.size; s->next_garbage += strlen(next_garbage(s)) + 1) {
        const struct tier_pins *pins = s->second_listing ? node_tier_pins(s->node) : NULL;
        s->waits = s->second_listing && pins == NULL;
        if (s->waits)
            return;
        if (pins == NULL || !tier_pins_hold(pins, next_garbage(s))) {
            delete_if_claimed(s);
            return;
        }
        s->held++;
    }
    if (s->token == NULL && (s->second_listing || !s->needs_second)) {
        finish(s, NULL, NULL);
        return;
    }
    s->second_listing |= s->token == NULL;
    list_next(s);
}

/* No later record can refer to it either: its sequence number is taken, or its writer is fenced. */
static bool is_garbage(const struct tier_sweep *s, const char *key, const struct tier_name *name)
{
    bool fenced = name->leader_epoch < s->scope.leader_epoch &&
                  !KB_MUTANT("tier-deposed-objects-stay");
    bool decided = name->sequence <= s->scope.sequence || fenced ||
                   KB_MUTANT("tier-sweep-deletes-later-objects");
    return decided && !tier_pins_hold(&s->live, key);
}

static void on_listed(void *arg, const struct kb_bucket_result *r)
{
    struct tier_sweep *s = arg;
    s->call = NULL;
    if (r->status != KB_BUCKET_OK) {
        finish(s, s->folder, r->why);
        return;
    }
    (void)kb_free(s->token);
    s->token = r->next != NULL ? kb_strdup(r->next) : NULL;
    s->garbage.size = s->next_garbage = 0;
    s->claim = (struct node_folder_claim){0};
    for (size_t i = 0; i < r->entries_count; i++) {
        const char *key = r->entries[i].key;
        struct tier_name name;
        s->listed += !s->second_listing;
        if (strncmp(key, s->folder, strlen(s->folder)) != 0 || tier_name_parse(key, &name) < 0 ||
            !is_garbage(s, key, &name))
            continue;
        if (s->second_listing || name.kind == TIER_KIND_MANIFEST)
            kb_buf_append(&s->garbage, key, strlen(key) + 1);
        else
            s->needs_second = true;
    }
    delete_next(s);
}

static void list_next(struct tier_sweep *s)
{
    s->call = kb_bucket_list(s->node->env, s->folder, false, s->token, on_listed, s);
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
    s->load = NULL;
    if (result < 0) {
        const struct node_referrer by = referrer_of(s);
        node_findings_note(s->node, &by, &s->manifest.entries[s->next_entry], result);
        finish(s, s->manifest.entries[s->next_entry].name, node_tier_load_why(s->node, result));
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
            s->load = node_tier_load_page(s->node, e, on_page, s);
            return;
        }
    }
    tier_pins_sort(&s->live);
    tier_manifest_release(&s->manifest);
    list_next(s);
}

static void on_manifest(void *arg, int result, struct tier_manifest *m)
{
    struct tier_sweep *s = arg;
    s->load = NULL;
    if (result < 0) {
        const struct node_referrer by = referrer_of(s);
        node_findings_note_manifest(s->node, &by, s->scope.manifest, result);
        finish(s, s->scope.manifest, node_tier_load_why(s->node, result));
        return;
    }
    s->manifest = *m;
    tier_pins_add(&s->live, s->scope.manifest);
    mark_next(s);
}

/* ---- starting ---- */

static void run(struct tier_sweep *s)
{
    struct tier_sweeps *all = s->node->tier->sweeps;
    TAILQ_REMOVE(&all->waiting, s, entries);
    TAILQ_INSERT_TAIL(&all->running, s, entries);
    all->running_count++;
    s->running = true;
    s->pins_version = node_tier_pins_version(s->node);
    if (is_in_folder(s, s->scope.manifest))
        s->load = node_tier_load_manifest(s->node, s->scope.manifest, on_manifest, s);
    else
        list_next(s);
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
    *s = (struct tier_sweep){.node = n, .scope = *scope, .schedule = schedule, .owner = owner};
    s->start_ms = node_now(n) + n->config.tier.task_interval_ms;
    tier_name_prefix(&name, scope->partition < 0 ? TIER_NAME_TOPIC : TIER_NAME_PARTITION,
                     s->folder);
    if (n->tier->sweeps == NULL) {
        n->tier->sweeps = kb_new(struct tier_sweeps);
        TAILQ_INIT(&n->tier->sweeps->waiting);
        TAILQ_INIT(&n->tier->sweeps->running);
    }
    TAILQ_INSERT_TAIL(&n->tier->sweeps->waiting, s, entries);
    *owner = s;
}

void tier_sweeps_tick(struct node *n, uint64_t now_ms)
{
    struct tier_sweeps *all = n->tier->sweeps;
    struct tier_sweep *s = NULL;
    struct tier_sweep *next = NULL;
    if (all == NULL)
        return;
    TAILQ_FOREACH_SAFE(s, &all->running, entries, next)
    {
        if (s->waits)
            delete_next(s);
    }
    while (all->running_count < RUNNING_MAX && (s = TAILQ_FIRST(&all->waiting)) != NULL &&
           s->start_ms <= now_ms)
        run(s);
}

void tier_sweeps_free(struct node *n)
{
    struct tier_sweeps *all = n->tier->sweeps;
    KB_ASSERT(all == NULL || TAILQ_EMPTY(&all->waiting));
    KB_ASSERT(all == NULL || all->running_count == 0);
    n->tier->sweeps = kb_free(all);
}
