/* Replaces one damaged entry of a manifest, after checking it once more (rules 15.16 and 15.17).
 * An object is uploaded again from the disk. A page or the manifest is rebuilt from the footers.
 *
 * A range that is found nowhere gets a *placeholder*: the entry of a page that does not exist. It
 * keeps the manifest contiguous, stops the folder's sweeps, and is repaired like any lost page. */
#include "broker/node/partition/partition.h"
#include "broker/features/tier/check.h"
#include "broker/features/tier/copy.h"
#include "broker/features/tier/heal_private.h"
#include "replication/tier/placeholder.h"

enum {
    CONSENT_MS = 5000,
    PAUSE_MS_MIN = 1000,
    PAUSE_FACTOR = 20, /* times the duration of an attempt that has achieved nothing */
    PAUSE_MS_MAX = 3600000,
};

struct tier_repair {
    struct node_task task;
    struct tier_task *owner;
    struct node_referrer by;
    struct tier_manifest *manifest;
    tier_repair_fn *fn;
    void *arg;
    uint64_t started_ms;
    /* At first the finding. Then its entry, without the offsets below the log start. */
    struct tier_entry bad;
    struct tier_entry source; /* an object that may have intact chunks of it */
    bool corrupt, is_first, was_lost, salvages;
    struct tier_manifest replacement;
    struct node_check *check;
};

/* ---- the operator's consent ---- */

bool node_tier_accept_loss(struct node_partition *p, struct node_tier_span span)
{
    struct tier_task *t = tier_task_find(node_partition_node(p), node_partition_key(p));
    if (t == NULL)
        return false;
    bool is_other = span.from != t->consent.span.from || span.to != t->consent.span.to;
    bool is_new = is_other || node_now(node_partition_node(p)) >= t->consent.until_ms;
    if (is_other)
        t->consent.count = 0;
    t->consent.span = span;
    t->consent.until_ms = node_now(node_partition_node(p)) + CONSENT_MS;
    t->check_ms = 0;
    return is_new;
}

size_t node_tier_given_up(const struct node_partition *p, const struct node_tier_span **ret)
{
    const struct tier_task *t = tier_task_find(node_partition_node(p), node_partition_key(p));
    *ret = t != NULL ? t->consent.given_up : NULL;
    return t != NULL ? t->consent.count : 0;
}

static bool has_consent(const struct tier_task *t, int64_t from, int64_t to)
{
    const struct tier_consent *c = &t->consent;
    return node_now(t->task.node) < c->until_ms && c->span.from <= from && to <= c->span.to;
}

/* An attempt that was not committed has given up nothing. */
static void forget_attempt(struct tier_consent *c, const struct tier_entry *e)
{
    while (c->count > 0 && c->given_up[c->count - 1].to > e->start_offset &&
           c->given_up[c->count - 1].from < e->end_offset)
        c->count--;
}

/* ---- turns ---- */

/* The findings take turns, so that one that cannot be repaired does not hold up the others. */
const struct meta_scrub_entry *tier_repair_due(const struct tier_task *t)
{
    const struct meta_scrub_entry *all = NULL;
    const struct meta_scrub_entry *lost = NULL;
    size_t count = meta_scrub_of_partition(node_findings(t->task.node), META_SCRUB_FINDINGS,
                                           &t->topic_id, t->index, &all);
    if (node_findings_are_pending(t->task.node) || node_now(t->task.node) < t->repairs.next_ms)
        return NULL;
    for (size_t i = 0; i < count; i++) {
        const struct meta_scrub_entry *f = &all[(t->repairs.turn + i) % count];
        if (!meta_finding_is_in_tier(t->task.node->image, f))
            continue;
        if (f->tier == META_FINDING_SUSPECTED || has_consent(t, f->start_offset, f->end_offset))
            return f;
        lost = lost != NULL ? lost : f;
    }
    return node_now(t->task.node) >= t->repairs.lost_ms ? lost : NULL;
}

static uint64_t after_pause(const struct tier_repair *r, uint64_t factor)
{
    struct node *n = r->task.node;
    uint64_t pause_ms = (node_now(n) - r->started_ms) * factor + n->config.tier.task_interval_ms;
    r->owner->repairs.turn++;
    return node_now(n) + PAUSE_MS_MIN + (pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX);
}

static void finish(struct tier_repair *r, bool changed, const char *why)
{
    node_task_complete(&r->task);
    r->fn(r->arg, changed, why);
    (void)node_task_free(r);
}

/* The pause outlasts the task's backoff, so that ordinary uploads continue. */
static void fail(struct tier_repair *r, const char *why)
{
    r->owner->repairs.next_ms = after_pause(r, 1);
    finish(r, false, why);
}

static void conclude(struct tier_repair *r, enum meta_finding_tier state)
{
    struct node *n = r->task.node;
    const struct meta_scrub_entry *known = node_finding_of(n, &r->by, &r->bad);
    struct meta_scrub_entry f = tier_finding_for(&r->by, &r->bad);
    f.tier = state;
    f.corrupt = r->corrupt;
    if (known == NULL || known->tier != state || known->corrupt != f.corrupt)
        node_findings_change(n, META_SCRUB_UPDATE, META_SCRUB_FINDINGS, &f);
    if (state == META_FINDING_LOST && has_consent(r->owner, f.start_offset, f.end_offset))
        /* Without a pause, the next repair would be due at once. */
        r->owner->repairs.next_ms = after_pause(r, 1);
    else if (state == META_FINDING_LOST)
        r->owner->repairs.lost_ms = after_pause(r, PAUSE_FACTOR);
    finish(r, false, NULL);
}

/* Ends the repair and returns NULL if the leadership has ended. */
static struct node_partition *partition_of(struct tier_repair *r)
{
    struct node_partition *p = tier_task_partition(r->owner);
    if (p == NULL)
        finish(r, false, NULL);
    return p;
}

/* ---- the replacement ---- */

static int64_t next_offset(const struct tier_repair *r)
{
    const struct tier_manifest *m = &r->replacement;
    return m->count > 0 ? m->entries[m->count - 1].end_offset : r->bad.start_offset;
}

/* With these values, retention cannot remove a placeholder earlier than its objects. */
static void leave_gap(struct tier_repair *r, int64_t to)
{
    struct tier_entry e = {.is_page = true,
                           .start_offset = next_offset(r),
                           .end_offset = to,
                           .size_bytes = TIER_PLACEHOLDER_BYTES,
                           .object_count = 1,
                           .max_timestamp = r->bad.max_timestamp,
                           .created_ms = r->bad.created_ms,
                           .last_epoch = to == r->bad.end_offset ? r->bad.last_epoch : -1};
    if (e.start_offset >= to)
        return;
    tier_upload_new_name(r->owner->upload, TIER_KIND_PAGE, e.name);
    tier_manifest_append(&r->replacement, &e);
}

static void replace(struct tier_repair *r, const struct node_partition *p, const char *source)
{
    struct tier_manifest old = *r->manifest;
    size_t at = tier_manifest_find(&old, r->bad.start_offset);
    size_t gaps = 0;
    KB_ASSERT(next_offset(r) == r->bad.end_offset);
    *r->manifest = (struct tier_manifest){0};
    for (size_t i = 0; i < at && !r->is_first; i++)
        tier_manifest_append(r->manifest, &old.entries[i]);
    for (size_t i = 0; i < r->replacement.count; i++) {
        const struct tier_entry *e = &r->replacement.entries[i];
        tier_manifest_append(r->manifest, e);
        gaps += e->is_page;
        if (e->is_page)
            node_findings_note(node_partition_node(p), &r->by, e, -KB_ENOENT);
    }
    for (size_t i = at + 1; i < old.count; i++)
        tier_manifest_append(r->manifest, &old.entries[i]);
    tier_manifest_release(&old);
    kb_log_warn("tier",
                "event=object_replaced tp=%s object=%s start=%lld end=%lld source=%s gaps=%zu",
                node_partition_name(p), r->bad.name, (long long)r->bad.start_offset,
                (long long)r->bad.end_offset, source, gaps);
    finish(r, true, NULL);
}

/* ---- from the disk, or from intact chunks ---- */

static void copy_next(struct tier_repair *r);

static void on_copied(void *arg, int result, const struct tier_entry *entry, const char *why)
{
    struct tier_repair *r = arg;
    if (result == 0) {
        tier_manifest_append(&r->replacement, entry);
        copy_next(r);
    } else if (result == -KB_ENOENT) {
        conclude(r, META_FINDING_LOST);
    } else {
        fail(r, result == -KB_ECLOSED ? NULL : why);
    }
}

static void salvage(struct tier_repair *r)
{
    struct tier_salvage_options o = {
        .range = r->bad,
        .source = r->source,
        .accepts_loss = has_consent(r->owner, r->bad.start_offset, r->bad.end_offset),
        .fn = on_copied,
        .arg = r};
    if (!r->is_first)
        o.previous = r->manifest->entries[tier_manifest_find(r->manifest, r->bad.start_offset - 1)];
    r->salvages = o.accepts_loss || (r->bad.is_page && r->source.name[0] != '\0');
    if (r->salvages)
        tier_salvage_start(&r->task, r->owner, &o);
    else
        conclude(r, META_FINDING_LOST);
}

/* The disk's part is uploaded even if the rest is lost, so that local retention can continue. */
static void copy_next(struct tier_repair *r)
{
    struct node_partition *p = partition_of(r);
    char name[TIER_NAME_SIZE];
    if (p == NULL)
        return;
    int64_t local_start = node_partition_local_start(p);
    if (local_start < r->bad.end_offset)
        leave_gap(r, local_start);
    if (next_offset(r) == r->bad.end_offset) {
        replace(r, p, r->salvages ? "chunks" : "disk");
    } else if (next_offset(r) < local_start && r->replacement.count == 0) {
        salvage(r);
    } else if (next_offset(r) < local_start || node_partition_last_stable(p) < r->bad.end_offset) {
        fail(r, NULL); /* records were deleted meanwhile, or it is a new leader */
    } else {
        tier_upload_new_name(r->owner->upload, TIER_KIND_OBJECT, name);
        node_tier_copy(&r->task, p, name, next_offset(r), r->bad.end_offset, on_copied, r);
    }
}

/* ---- from the footers ---- */

static void on_rebuilt(void *arg, const struct tier_entry *objects, size_t count, const char *why)
{
    struct tier_repair *r = arg;
    const struct node_partition *p = partition_of(r);
    if (p == NULL)
        return;
    if (why != NULL) {
        fail(r, why);
        return;
    }
    if (count == 1 && objects[0].end_offset > r->bad.end_offset) {
        r->source = objects[0];
        count = 0;
    }
    if (count == 0 && r->manifest->count > 0) {
        copy_next(r);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        leave_gap(r, objects[i].start_offset);
        tier_manifest_append(&r->replacement, &objects[i]);
    }
    leave_gap(r, r->bad.end_offset);
    replace(r, p, "footers");
}

static void repair_entry(struct tier_repair *r)
{
    struct tier_task *t = r->owner;
    const struct node_partition *p = partition_of(r);
    if (p == NULL)
        return;
    /* Only the committed start counts, because the next leader may not know of a higher one. */
    int64_t start = meta_tier_state(tier_task_metadata(t))->start_offset;
    r->is_first = r->bad.start_offset <= start;
    if (r->is_first)
        r->bad.start_offset = start;
    if (start >= r->bad.end_offset) {
        finish(r, false, NULL);
    } else if (r->bad.is_page) {
        t->sweep = node_task_free(t->sweep); /* the rebuild may need what it takes for garbage */
        tier_rebuild_start(&r->task, t, &r->bad, r->is_first, on_rebuilt, r);
    } else if (!r->was_lost && r->bad.start_offset < node_partition_local_start(p)) {
        /* The object may come back, so only the next attempt divides it. */
        conclude(r, META_FINDING_LOST);
    } else {
        copy_next(r);
    }
}

/* ---- confirming the finding ---- */

static void take_error(struct tier_repair *r, int result)
{
    r->corrupt = result == -KB_ECORRUPT;
    if (node_tier_is_damage(result))
        repair_entry(r);
    else
        fail(r, node_tier_load_why(r->task.node, result));
}

static void on_step(void *arg, const struct node_check_step *step)
{
    struct tier_repair *r = arg;
    if (step->result < 0)
        take_error(r, step->result);
    else if (step->object_ended || r->bad.is_page) /* the check has resolved the finding */
        finish(r, false, NULL);
    else
        node_check_next(r->check);
}

static void locate(struct node_task *t);

static size_t finding_index(const struct tier_repair *r)
{
    return tier_manifest_find(r->manifest, r->bad.end_offset - 1);
}

static void on_page(void *arg, int result, struct tier_manifest *page)
{
    struct tier_repair *r = arg;
    if (result == 0) {
        tier_manifest_expand(r->manifest, finding_index(r), page);
        tier_manifest_release(page);
        locate(&r->task);
    } else if (node_tier_is_damage(result)) { /* the page's finding takes over the range */
        node_findings_note(r->task.node, &r->by, &r->manifest->entries[finding_index(r)], result);
        conclude(r, META_FINDING_REPLACED);
    } else {
        take_error(r, result);
    }
}

static void locate(struct node_task *t)
{
    struct tier_repair *r = (struct tier_repair *)t;
    size_t at = finding_index(r);
    const struct tier_entry *e = at < r->manifest->count ? &r->manifest->entries[at] : NULL;
    if (r->manifest->count == 0) {
        repair_entry(r);
    } else if (e != NULL && strcmp(e->name, r->bad.name) == 0) {
        r->bad = *e;
        if (!e->is_page)
            r->source = *e;
        forget_attempt(&r->owner->consent, e);
        r->check = node_check_start(
            &r->task, &(struct node_check_options){
                          .by = r->by,
                          .entries = &(struct tier_manifest){.entries = &r->bad, .count = 1},
                          .to = INT64_MAX,
                          .fn = on_step,
                          .arg = r});
    } else if (e != NULL && e->is_page) {
        node_tier_load_page(&r->task, e, on_page, r);
    } else {
        conclude(r, META_FINDING_REPLACED);
    }
}

/* ---- life ---- */

static void release(struct node_task *t)
{
    struct tier_repair *r = (struct tier_repair *)t;
    tier_manifest_release(&r->replacement);
}

void tier_repair_start(struct node_task *parent, struct tier_task *t,
                       const struct meta_scrub_entry *finding, struct tier_manifest *m,
                       tier_repair_fn *fn, void *arg)
{
    const struct meta_tier *record = meta_tier_state(tier_task_metadata(t));
    struct tier_repair *r = kb_new(struct tier_repair);
    KB_ASSERT((finding == NULL) == (m->count == 0));
    *r = (struct tier_repair){.owner = t,
                              .by = tier_referrer(&t->key),
                              .manifest = m,
                              .fn = fn,
                              .arg = arg,
                              .started_ms = node_now(t->task.node)};
    if (finding != NULL) {
        r->bad = node_finding_entry(finding->name, finding->start_offset, finding->end_offset);
        r->corrupt = finding->corrupt;
        r->was_lost = finding->tier == META_FINDING_LOST;
    } else {
        r->bad = node_finding_entry(record->manifest, record->start_offset, record->end_offset);
        r->bad.is_page = true;
        r->bad.max_timestamp = record->max_timestamp;
        r->bad.created_ms = node_latest_ms(t->task.node);
        r->bad.last_epoch = record->last_epoch;
    }
    node_task_start(&r->task, parent, release);
    node_task_after(&r->task, 0, locate);
}
