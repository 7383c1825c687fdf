/* What the coordinator does with findings (rule 16.8). It learns from the pins which backups need
 * each object, marks their summaries, writes lost summaries and pins again, and drops the findings
 * that nothing needs. The image says what is due, and one of these runs at a time. */
#include "broker/features/backup/private.h"
#include "broker/features/backup/verify.h"
#include "broker/features/tier/identity.h"
#include "replication/tier/pins.h"

enum { PINS_PAUSE_MS = 3600000, REVIEW_MS = 1000 };

struct backup_damage {
    struct node_task task;
    uint64_t review_ms, reviewed_index; /* nothing was due in that image */
    struct meta_backup_key file;        /* being read or written */
    struct node_tier_attempts attempts;
    struct meta_scrub_entry *findings; /* copies, while they are compared with the pins */
    size_t findings_count;
    bool marks; /* the summary being written calls its backup damaged */

    struct tier_pins pins;                 /* being collected */
    uint64_t hopeless_backup, hopeless_ms; /* pins up to this backup wait until that time */
};

static struct meta_backup_key key_of(const struct node *n, const struct meta_backup *b,
                                     enum meta_backup_file file)
{
    return (struct meta_backup_key){{n->backups->bootstrap_id, b->sequence}, b->attempt, file};
}

static struct meta_scrub_entry entry_of(const struct meta_backup_key *key)
{
    struct meta_scrub_entry e = {.first_backup = key->id.sequence, .last_backup = key->id.sequence};
    meta_backup_key_format(key, e.name);
    return e;
}

static bool is_listed(const struct node *n, enum meta_scrub_list list,
                      const struct meta_backup_key *key)
{
    const struct meta_scrub_entry e = entry_of(key);
    return meta_scrub_find(node_findings(n), list, &e) != NULL;
}

static void bucket_failed(struct backup_damage *d)
{
    (void)node_retry_pause(d->task.node, &d->task.retry, &backup_retry_policy);
}

/* ---- which backups need an object ---- */

static void compare_next(struct backup_damage *d, uint64_t after);

/* Pins that cannot be read may hold anything but catalog files. */
static void on_pins(void *arg, const struct kb_bucket_result *r)
{
    struct backup_damage *d = arg;
    const struct meta_scrub_entry file = entry_of(&d->file);
    uint64_t sequence = d->file.id.sequence;
    struct tier_pins pins = {0};
    int result = backup_get_result(r);
    if (result == 0)
        result = tier_pins_merge(&pins, kb_view_of(r->block->data, r->block->size), file.name);
    result = node_tier_attempt(d->task.node, &d->attempts, r, result);
    node_findings_note_file(d->task.node, &d->file, result);
    if (result == -KB_EAGAIN) {
        compare_next(d, sequence - 1);
        return;
    }
    if (result == -KB_EIO) {
        bucket_failed(d);
        return;
    }
    for (size_t i = 0; i < d->findings_count; i++) {
        struct meta_scrub_entry f = d->findings[i];
        if (f.compared_backup >= sequence)
            continue;
        f.compared_backup = sequence;
        if (result == 0 ? tier_pins_hold(&pins, f.name) : f.end_offset > 0)
            f.first_backup = f.last_backup = sequence;
        meta_scrub_merge(&d->findings[i], &f);
    }
    tier_pins_release(&pins);
    compare_next(d, sequence);
}

static void compare_next(struct backup_damage *d, uint64_t after)
{
    const struct meta_backup *all = NULL;
    size_t count = meta_image_backups(d->task.node->image, &all);
    for (size_t i = 0; i < count; i++) {
        if (all[i].sequence > after && all[i].state == META_BACKUP_DONE) {
            d->file = key_of(d->task.node, &all[i], META_BACKUP_PINS);
            backup_get_file(&d->task, &d->file, on_pins, d);
            return;
        }
    }
    for (size_t i = 0; i < d->findings_count; i++)
        node_findings_change(d->task.node, META_SCRUB_UPDATE, META_SCRUB_FINDINGS, &d->findings[i]);
    d->findings = kb_free(d->findings);
}

static bool compare_findings(struct backup_damage *d)
{
    const struct meta_scrub_entries *all = &node_findings(d->task.node)->lists[META_SCRUB_FINDINGS];
    uint64_t after = UINT64_MAX;
    if (meta_findings_are_compared(d->task.node->image))
        return false;
    uint64_t last = meta_backup_last_done(d->task.node->image, false)->sequence;
    d->findings = kb_realloc(d->findings, all->count * sizeof(*d->findings));
    d->findings_count = 0;
    for (size_t i = 0; i < all->count; i++) {
        struct meta_scrub_entry f = all->items[i];
        f.tier = META_FINDING_NO_TIER; /* the leader may change it meanwhile */
        after = f.compared_backup < after ? f.compared_backup : after;
        if (f.compared_backup < last)
            d->findings[d->findings_count++] = f;
    }
    compare_next(d, after);
    return true;
}

/* ---- summaries ---- */

void backup_damage_note_summary(struct node *n, const struct meta_backup_key *key, bool marked)
{
    const struct meta_scrub_entry e = entry_of(key);
    if (is_listed(n, META_SCRUB_MARKED, key) != marked)
        node_findings_change(n, marked ? META_SCRUB_ADD : META_SCRUB_REMOVE, META_SCRUB_MARKED, &e);
}

static void on_put(void *arg, const struct kb_bucket_result *r)
{
    struct backup_damage *d = arg;
    if (r->status != KB_BUCKET_OK) {
        bucket_failed(d);
        return;
    }
    node_findings_note_file(d->task.node, &d->file, 0);
    if (d->file.file == META_BACKUP_SUMMARY)
        backup_damage_note_summary(d->task.node, &d->file, d->marks);
}

/* After a disaster, only the summary can tell a new cluster to prefer another backup. */
static bool write_summary(struct backup_damage *d, const struct meta_backup *b)
{
    d->file = key_of(d->task.node, b, META_BACKUP_SUMMARY);
    d->marks = meta_backup_damage(d->task.node->image, b->sequence) > 0;
    if (d->marks != is_listed(d->task.node, META_SCRUB_MARKED, &d->file) ||
        is_listed(d->task.node, META_SCRUB_FINDINGS, &d->file))
        backup_put_summary(&d->task, b, on_put, d);
    return !node_task_is_idle(&d->task);
}

/* ---- pins ---- */

static void give_up_pins(struct backup_damage *d)
{
    d->hopeless_backup = d->file.id.sequence;
    d->hopeless_ms = node_now(d->task.node) + PINS_PAUSE_MS;
}

static enum node_check_depth skip_object(void *arg, const struct tier_entry *object)
{
    return NODE_CHECK_NOTHING;
}

static void pin(void *arg, const struct node_check_step *step)
{
    struct backup_damage *d = arg;
    tier_pins_add(&d->pins, step->entry->name);
    if (step->result < 0) /* incomplete pins would let the sweeps delete the rest */
        give_up_pins(d);
}

static void on_collected(void *arg, const Kvorum__BackupVerifyStep *step, const char *why)
{
    struct backup_damage *d = arg;
    const struct meta_scrub_entry file = entry_of(&d->file);
    struct kb_buf bytes = {0};
    if (step == NULL || step->next != NULL || d->hopeless_backup == d->file.id.sequence) {
        bucket_failed(d);
    } else {
        tier_pins_sort(&d->pins);
        tier_pins_format(&d->pins, file.name, &bytes);
        backup_put(&d->task, file.name, &bytes, on_put, d);
    }
    tier_pins_release(&d->pins);
}

static void on_index(void *arg, enum kw_error error, const char *why, struct backup_index *index)
{
    static const Kvorum__BackupCursor start = KVORUM__BACKUP_CURSOR__INIT;
    static const struct node_backup_verify_options options = {
        .step_ms = INT64_MAX, .depth = skip_object, .checked = pin};
    struct backup_damage *d = arg;
    if (error == KW_NONE)
        node_backup_verify(&d->task, index, &start, &options, on_collected, d);
    else if (error == KW_KAFKA_STORAGE_ERROR)
        bucket_failed(d);
    else
        give_up_pins(d);
    (void)backup_index_unref(index);
}

static bool rebuild_pins(struct backup_damage *d, const struct meta_backup *b)
{
    d->file = key_of(d->task.node, b, META_BACKUP_PINS);
    if (node_now(d->task.node) >= d->hopeless_ms)
        d->hopeless_backup = 0;
    if (b->sequence > d->hopeless_backup && is_listed(d->task.node, META_SCRUB_FINDINGS, &d->file))
        node_backup_load(&d->task, d->file.id, on_index, d);
    return !node_task_is_idle(&d->task);
}

/* ---- forgetting ---- */

/* When room is short, one finding is enough to keep its backups marked. */
static bool is_redundant(const struct meta_scrub_entries *all, size_t i)
{
    const struct meta_scrub_entry *f = &all->items[i];
    return all->count > META_FINDINGS_MAX / 2 && i > 0 && f[-1].end_offset > 0 &&
           f[-1].first_backup <= f->first_backup && f[-1].last_backup >= f->last_backup;
}

static bool is_needed(const struct meta_image *image, enum meta_scrub_list list, size_t i)
{
    const struct meta_scrub_entries *all = &meta_image_scrub(image)->lists[list];
    const struct meta_scrub_entry *e = &all->items[i];
    const struct meta_tier *tier = meta_scrub_tier(image, &e->topic_id, e->partition);
    if (list == META_SCRUB_FOLDERS)
        return tier != NULL && tier->start_offset < e->end_offset;
    return meta_finding_is_in_tier(image, e) || meta_backup_active(image) != NULL ||
           (meta_finding_is_in_backup(image, e) && !is_redundant(all, i));
}

static void forget_unneeded(struct node *n)
{
    for (enum meta_scrub_list list = 0; list < META_SCRUB_LISTS; list++) {
        const struct meta_scrub_entries *all = &meta_image_scrub(n->image)->lists[list];
        for (size_t i = 0; i < all->count; i++) {
            if (!is_needed(n->image, list, i))
                node_findings_change(n, META_SCRUB_REMOVE, list, &all->items[i]);
        }
    }
}

/* ---- the clock ---- */

static bool start_for_some_backup(struct backup_damage *d,
                                  bool (*start)(struct backup_damage *, const struct meta_backup *))
{
    const struct meta_backup *all = NULL;
    size_t count = meta_image_backups(d->task.node->image, &all);
    for (size_t i = 0; i < count; i++) {
        if (all[i].state == META_BACKUP_DONE && start(d, &all[i]))
            return true;
    }
    return false;
}

/* Returns whether something has begun, or has to wait. */
static bool start_next(struct backup_damage *d)
{
    const struct meta_scrub *s = node_findings(d->task.node);
    const char *why = NULL;
    if (s->lists[META_SCRUB_FINDINGS].count + s->lists[META_SCRUB_MARKED].count == 0)
        return false;
    return node_tier_bucket_check(d->task.node, &why) < 0 ||
           start_for_some_backup(d, rebuild_pins) || compare_findings(d) ||
           start_for_some_backup(d, write_summary);
}

static void poll_findings(struct node_task *t)
{
    struct backup_damage *d = (struct backup_damage *)t;
    struct node *n = t->node;
    uint64_t now_ms = node_now(n);
    if ((now_ms < d->review_ms && d->reviewed_index == meta_image_last_index(n->image)) ||
        node_findings_are_pending(n) || start_next(d))
        return;
    forget_unneeded(n);
    d->review_ms = now_ms + REVIEW_MS;
    d->reviewed_index = meta_image_last_index(n->image);
}

static void release(struct node_task *t)
{
    struct backup_damage *d = (struct backup_damage *)t;
    tier_pins_release(&d->pins);
    (void)kb_free(d->findings);
}

void backup_damage_start(struct backup_coordinator *c)
{
    struct backup_damage *d = kb_new(struct backup_damage);
    node_task_start(&d->task, &c->task, release);
    node_task_poll(&d->task, poll_findings);
}
