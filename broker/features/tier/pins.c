#include "broker/features/tier/pins.h"

#include <inttypes.h>

#include "broker/node/base/state.h"
#include "broker/node/task/calls.h"
#include "broker/features/tier/findings.h"
#include "broker/features/tier/load.h"
#include "coordinator/metadata/backup/backup.h"
#include "proto/base/mutant.h"

enum { QUIET_FAILURES = 2 };

static const struct node_retry_policy retry_policy = {
    .pause_ms = 1000,
    .notice =
        {.key = "backup-pins",
         .suffix =
             ". Nothing is deleted from the bucket until it is readable or the backup is removed.",
         .after_failures = QUIET_FAILURES + 1},
};

/* The pins of all backups up to last_sequence that were in the image when they were due to be
 * loaded. */
struct set {
    struct tier_pins pins;
    uint64_t last_sequence;
    size_t backups_count;
    uint64_t version; /* the set has no backup that had gone at this node_tier_pins_version */
};

/* Hashes cannot be taken out of a set, so forgetting a backup means loading all the others again.
 * That may take longer than the time between two removals. So a reload is never restarted, and the
 * former set serves until it ends. */
struct node_tier_pins {
    struct node_task task;
    struct set current, next;
    bool reloads; /* a reload into `next` is under way */
    size_t charged_bytes;
    struct meta_backup_key loading;
    struct set *loading_into;
};

static void charge(struct node *n)
{
    struct node_tier_pins *p = n->tier_pins;
    kb_budget_give(&n->background_budget, p->charged_bytes);
    p->charged_bytes = p->current.pins.hashes.size + p->next.pins.hashes.size;
    kb_budget_charge(&n->background_budget, p->charged_bytes);
}

static void note_failure(struct node *n, int result)
{
    struct node_tier_pins *p = n->tier_pins;
    if (p->task.retry.failures >= QUIET_FAILURES)
        node_findings_note_file(n, &p->loading, result);
    if (node_retry_failed(n, &p->task.retry, &retry_policy,
                          "the list of the objects of backup %" PRIu64 " cannot be read: %s",
                          p->loading.id.sequence, node_tier_load_why(n, result)))
        kb_log_warn("backup", "event=pins_unreadable backup=%" PRIu64 " error=%s",
                    p->loading.id.sequence, kb_err_name(result));
}

static void advance(struct node *n, uint64_t version);

static void on_got(void *arg, const struct kb_bucket_result *r)
{
    struct node *n = arg;
    struct node_tier_pins *p = n->tier_pins;
    struct set *s = p->loading_into;
    char key[META_BACKUP_KEY_SIZE];
    int result = r->status == KB_BUCKET_NOT_FOUND ? -KB_ENOENT : -KB_EIO;
    /* The set's version may have risen meanwhile, and then says that it lacks this backup. */
    if (meta_backup_find(n->image, p->loading.id.sequence) == NULL) {
        advance(n, 0);
        return;
    }
    meta_backup_key_format(&p->loading, key);
    if (r->status == KB_BUCKET_OK)
        result = tier_pins_merge(&s->pins, kb_view_of(r->block->data, r->block->size), key);
    if (result < 0) {
        note_failure(n, result);
        return;
    }
    s->backups_count++;
    s->last_sequence = p->loading.id.sequence;
    charge(n);
    node_retry_reset(n, &p->task.retry);
    advance(n, 0);
}

/* Returns the oldest backup whose pins the set lacks, or NULL. A backup that is being removed
 * counts, because its summary may still be in the bucket. If the set has no pins of backups that
 * have gone, its version is raised to the latest. */
static const struct meta_backup *compare(const struct node *n, struct set *s)
{
    const struct meta_backup *all = NULL;
    const struct meta_backup *lacking = NULL;
    size_t loaded = 0;
    for (size_t i = meta_image_backups(n->image, &all); i > 0; i--) {
        const struct meta_backup *b = &all[i - 1];
        if (b->state != META_BACKUP_DONE && b->state != META_BACKUP_REMOVING)
            continue;
        if (b->sequence <= s->last_sequence)
            loaded++;
        else
            lacking = b;
    }
    if (KB_MUTANT("backup-omits-newest-pins") && lacking == meta_backup_last_done(n->image, false))
        lacking = NULL;
    if (loaded == s->backups_count)
        s->version = node_tier_pins_version(n);
    return KB_MUTANT("backup-pins-nothing") ? NULL : lacking;
}

static void clear(struct set *s)
{
    tier_pins_release(&s->pins);
    *s = (struct set){0};
}

static void replace_current(struct node *n)
{
    struct node_tier_pins *p = n->tier_pins;
    clear(&p->current);
    p->current = p->next;
    p->next = (struct set){0};
    p->reloads = false;
    charge(n);
}

static void forget_all(struct node *n)
{
    struct node_tier_pins *p = n->tier_pins;
    node_task_cancel(&p->task);
    clear(&p->next);
    replace_current(n);
}

/* Starts the next download, if one is needed. */
static void advance(struct node *n, uint64_t version)
{
    struct node_tier_pins *p = n->tier_pins;
    char key[META_BACKUP_KEY_SIZE];
    if (p->loading.id.bootstrap_id != meta_bucket_folder(n->image))
        forget_all(n);
    p->loading.id.bootstrap_id = meta_bucket_folder(n->image);
    if (!node_task_is_idle(&p->task))
        return;
    if (KB_MUTANT("backup-pins-start-again") && p->reloads &&
        p->next.version < node_tier_pins_version(n))
        clear(&p->next);
    const struct meta_backup *b = compare(n, &p->current);
    p->loading_into = &p->current;
    p->reloads |= p->current.version < version;
    if (b == NULL && p->reloads) {
        b = compare(n, &p->next);
        p->loading_into = &p->next;
        if (b == NULL)
            replace_current(n);
    }
    if (b == NULL) {
        node_retry_reset(n, &p->task.retry);
    } else if (node_task_is_ready(&p->task)) {
        p->loading = (struct meta_backup_key){
            {meta_bucket_folder(n->image), b->sequence}, b->attempt, META_BACKUP_PINS};
        meta_backup_key_format(&p->loading, key);
        node_task_get(&p->task, key, 0, TIER_PINS_BYTES_MAX, on_got, n);
    }
}

const struct tier_pins *node_tier_pins(struct node *n, uint64_t last_sequence, uint64_t version)
{
    const struct meta_backup *active = meta_backup_active(n->image);
    if (n->tier_pins == NULL) {
        n->tier_pins = kb_new(struct node_tier_pins);
        node_task_init(&n->tier_pins->task, n);
    }
    struct set *current = &n->tier_pins->current;
    advance(n, version);
    if (active != NULL && active->sequence <= last_sequence &&
        !KB_MUTANT("backup-running-pins-nothing"))
        return NULL;
    return compare(n, current) == NULL && current->version >= version ? &current->pins : NULL;
}

uint64_t node_tier_pins_version(const struct node *n)
{
    const struct meta_backup *all = NULL;
    uint64_t ended = meta_backup_last_sequence(n->image);
    for (size_t i = meta_image_backups(n->image, &all); i > 0; i--)
        ended -= all[i - 1].state != META_BACKUP_FAILED;
    return ended;
}

const char *node_tier_pins_error(const struct node *n)
{
    const struct node_tier_pins *p = n->tier_pins;
    return p != NULL && p->task.retry.failures > QUIET_FAILURES ? p->task.retry.error : NULL;
}

void node_tier_pins_free(struct node *n)
{
    if (n->tier_pins == NULL)
        return;
    forget_all(n);
    node_task_release(&n->tier_pins->task);
    n->tier_pins = kb_free(n->tier_pins);
}
