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

struct node_tier_pins {
    struct node_task task;
    struct tier_pins all;
    size_t charged_bytes;
    /* It holds the pins of so many backups: all that were done up to this sequence number. */
    size_t backups_count;
    uint64_t last_sequence;
    struct meta_backup_key loading;
};

static void charge(struct node *n)
{
    kb_budget_give(&n->background_budget, n->tier_pins->charged_bytes);
    n->tier_pins->charged_bytes = n->tier_pins->all.hashes.size;
    kb_budget_charge(&n->background_budget, n->tier_pins->charged_bytes);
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

static void on_got(void *arg, const struct kb_bucket_result *r)
{
    struct node *n = arg;
    struct node_tier_pins *p = n->tier_pins;
    char key[META_BACKUP_KEY_SIZE];
    int result = r->status == KB_BUCKET_NOT_FOUND ? -KB_ENOENT : -KB_EIO;
    meta_backup_key_format(&p->loading, key);
    if (r->status == KB_BUCKET_OK)
        result = tier_pins_merge(&p->all, kb_view_of(r->block->data, r->block->size), key);
    if (result < 0) {
        note_failure(n, result);
        return;
    }
    p->backups_count++;
    p->last_sequence = p->loading.id.sequence;
    charge(n);
    node_retry_reset(n, &p->task.retry);
    (void)node_tier_pins(n);
}

/* Returns the oldest backup whose pins are not loaded, or NULL. */
static const struct meta_backup *forget_removed(struct node *n)
{
    struct node_tier_pins *p = n->tier_pins;
    const struct meta_backup *all = NULL;
    const struct meta_backup *first = NULL;
    const struct meta_backup *next = NULL;
    size_t loaded = 0;
    for (size_t i = meta_image_backups(n->image, &all); i > 0; i--) {
        if (all[i - 1].state != META_BACKUP_DONE)
            continue;
        first = &all[i - 1];
        loaded += first->sequence <= p->last_sequence;
        next = first->sequence > p->last_sequence ? first : next;
    }
    if (loaded == p->backups_count && p->loading.id.bootstrap_id == meta_bucket_folder(n->image))
        return next;
    tier_pins_release(&p->all);
    p->backups_count = 0;
    p->last_sequence = 0;
    charge(n);
    return first;
}

static bool is_changing(const struct meta_image *image)
{
    const struct meta_backup *all = NULL;
    for (size_t i = meta_image_backups(image, &all); i > 0; i--) {
        if (all[i - 1].state == META_BACKUP_REMOVING)
            return true;
    }
    if (KB_MUTANT("backup-running-pins-nothing"))
        return false;
    return meta_backup_active(image) != NULL;
}

const struct tier_pins *node_tier_pins(struct node *n)
{
    char key[META_BACKUP_KEY_SIZE];
    if (n->tier_pins == NULL) {
        n->tier_pins = kb_new(struct node_tier_pins);
        node_task_init(&n->tier_pins->task, n);
    }
    struct node_tier_pins *p = n->tier_pins;
    if (!node_task_is_idle(&p->task))
        return NULL;
    const struct meta_backup *next = forget_removed(n);
    if (next == NULL || KB_MUTANT("backup-pins-nothing")) {
        node_retry_reset(n, &p->task.retry);
        return is_changing(n->image) ? NULL : &p->all;
    }
    if (node_task_is_ready(&p->task)) {
        p->loading = (struct meta_backup_key){
            {meta_bucket_folder(n->image), next->sequence}, next->attempt, META_BACKUP_PINS};
        meta_backup_key_format(&p->loading, key);
        node_task_get(&p->task, key, 0, TIER_PINS_BYTES_MAX, on_got, n);
    }
    return NULL;
}

/* The number of backups that have failed or are gone. */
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
    node_task_release(&n->tier_pins->task);
    tier_pins_release(&n->tier_pins->all);
    charge(n);
    n->tier_pins = kb_free(n->tier_pins);
}
