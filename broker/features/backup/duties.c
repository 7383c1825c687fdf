/* What the coordinator does between the states of a backup: it begins scheduled ones, writes and
 * deletes summaries, and removes those that are no longer kept. The image says what is due, so a
 * new coordinator goes on where its predecessor stopped. */
#include <inttypes.h>

#include "broker/features/backup/run_private.h"
#include "broker/node/base/defaults.h"
#include "broker/features/tier/identity.h"
#include "coordinator/metadata/backup/backup_admin.h"
#include "coordinator/metadata/backup/restore.h"
#include "coordinator/metadata/backup/scrub.h"

enum {
    PAUSE_MS = 60000,          /* the least time between two scheduled backups */
    FAILURE_PAUSE_MS = 300000, /* both at most the interval */
};

static const struct node_retry_policy retry_policy = {
    .pause_ms = BACKUP_RETRY_MS,
    .notice = {.key = "backup-summary", .after_ms = 10000},
};

/* Publishing and removing have one each, so that a failing removal does not stop the backups. */
struct summary_task {
    struct node_task task;
    struct meta_backup wanted; /* only the sequence number and the state */
    struct node_folder_claim claim;
    bool changed; /* the summary is as wanted */
};

static void on_updated(void *arg, int32_t error, struct kb_view response)
{
    struct summary_task *d = arg;
    const struct meta_backup *b = meta_backup_find(d->task.node->image, d->wanted.sequence);
    node_retry_reset(d->task.node, &d->task.retry);
    if (error != KW_NONE)
        (void)node_retry_pause(d->task.node, &d->task.retry, &retry_policy);
    else if (d->wanted.state == META_BACKUP_REMOVED)
        kb_log_info("backup", "event=backup_removed backup=%" PRIu64, d->wanted.sequence);
    else if (d->wanted.state == META_BACKUP_DONE && b != NULL)
        kb_log_info("backup",
                    "event=backup_done backup=%" PRIu64 " partitions=%u missing=%u bytes=%" PRIu64
                    " uploaded=%" PRIu64,
                    b->sequence, b->totals.partitions, b->totals.missing, b->totals.data_bytes,
                    b->totals.uploaded_bytes);
}

static void want(struct summary_task *d, uint64_t sequence, enum meta_backup_state state)
{
    if (d->wanted.sequence == sequence && d->wanted.state == state)
        return;
    d->wanted = (struct meta_backup){.sequence = sequence, .state = state};
    d->claim = (struct node_folder_claim){0};
    d->changed = false;
    node_retry_reset(d->task.node, &d->task.retry);
}

static void send_update(struct summary_task *d, uint64_t sequence, enum meta_backup_state state)
{
    want(d, sequence, state);
    const Kc__BackupRecord record = meta_backup_record(&d->wanted);
    node_task_update(&d->task, NODE_UPDATE_BACKUP, &record.base, on_updated, d);
}

/* ---- summaries ---- */

static void summary_failed(struct summary_task *d, const char *why)
{
    (void)node_retry_failed(d->task.node, &d->task.retry, &retry_policy,
                            "the summary of backup %" PRIu64 " cannot be %s: %s",
                            d->wanted.sequence,
                            d->wanted.state == META_BACKUP_DONE ? "written" : "deleted", why);
}

static void on_summary_changed(void *arg, const struct kb_bucket_result *r)
{
    struct summary_task *d = arg;
    if (r->status != KB_BUCKET_OK) {
        summary_failed(d, r->why);
        return;
    }
    d->changed = true;
    d->claim = (struct node_folder_claim){0};
}

/* A summary changes between two claims of the folder, and then the backup reaches this state.
 * Returns whether the summary is to be changed now. */
static bool advance(struct summary_task *d, const struct meta_backup *b,
                    enum meta_backup_state state)
{
    const char *why = NULL;
    want(d, b->sequence, state);
    int result = node_folder_claim(d->task.node, &d->claim, &why);
    if (result == -KB_EIO)
        summary_failed(d, why);
    if (result < 0 || !d->changed)
        return result == 0;
    node_retry_reset(d->task.node, &d->task.retry);
    send_update(d, b->sequence, state);
    return false;
}

static void summary_key(const struct node *n, uint64_t sequence, char ret[META_BACKUP_KEY_SIZE])
{
    meta_backup_key_format(&(struct meta_backup_key){.id = {meta_bucket_folder(n->image), sequence},
                                                     .file = META_BACKUP_SUMMARY},
                           ret);
}

/* The summary's bytes follow from the committed record, so any coordinator may write the summary at
 * any time. */
void backup_put_summary(struct node_task *t, const struct meta_backup *b, kb_bucket_fn *fn,
                        void *arg)
{
    char key[META_BACKUP_KEY_SIZE];
    struct kb_buf bytes = {0};
    struct kb_arena arena;
    kb_arena_init(&arena, SIZE_MAX / 2);
    Kvorum__BackupSummary *summary = backup_summary_new(t->node->image, b, &arena);
    summary->state = META_BACKUP_DONE;
    (void)kc_pack(&bytes, &summary->base);
    kb_arena_release(&arena);
    backup_file_finish(&bytes, META_BACKUP_SUMMARY);
    summary_key(t->node, b->sequence, key);
    backup_put(t, key, &bytes, fn, arg);
}

static void write_summary(struct summary_task *d, const struct meta_backup *b)
{
    if (advance(d, b, META_BACKUP_DONE))
        backup_put_summary(&d->task, b, on_summary_changed, d);
}

static void delete_summary(struct summary_task *d, const struct meta_backup *b)
{
    char key[META_BACKUP_KEY_SIZE];
    summary_key(d->task.node, b->sequence, key);
    if (advance(d, b, META_BACKUP_REMOVED))
        node_task_delete(&d->task, key, on_summary_changed, d);
}

/* ---- the schedule ---- */

/* The empty backup of a new cluster would hide the one that it is to be restored from. */
static bool has_topics(const struct meta_image *image)
{
    for (size_t i = 0; i < meta_image_topics_count(image); i++) {
        if (backup_includes(meta_image_topic_at(image, i)))
            return true;
    }
    return false;
}

/* A time far ahead was taken from a wrong clock, and must not hold the schedule up. */
static bool has_passed(int64_t since_ms, uint64_t duration_ms, int64_t wall_ms)
{
    uint64_t distance_ms = wall_ms >= since_ms ? (uint64_t)wall_ms - (uint64_t)since_ms
                                               : (uint64_t)since_ms - (uint64_t)wall_ms;
    return distance_ms >= duration_ms + (wall_ms >= since_ms ? 0 : FAILURE_PAUSE_MS);
}

static bool is_due(struct node *n)
{
    uint64_t interval_ms = n->config.backup.interval_ms;
    int64_t wall_ms = node_wall_ms(n);
    const struct meta_backup *all = NULL;
    size_t i = meta_image_backups(n->image, &all);
    if (interval_ms == 0 || !has_topics(n->image))
        return false;
    while (i > 0 && all[i - 1].token != 0)
        i--;
    if (i == 0)
        return true;
    const struct meta_backup *last = &all[i - 1];
    bool failed = last->state == META_BACKUP_FAILED;
    uint64_t pause_ms = failed ? FAILURE_PAUSE_MS : PAUSE_MS;
    return has_passed(last->finished_ms, pause_ms < interval_ms ? pause_ms : interval_ms,
                      wall_ms) &&
           (failed || has_passed(last->started_ms, interval_ms, wall_ms));
}

/* In a cluster that is older than its folder, a failed backup would hide the one that has its
 * number there. Any other fault lets the backup begin and fail, so that it is seen. */
static bool may_begin(struct node *n)
{
    const char *why = NULL;
    return node_tier_bucket_check(n, &why) != -KB_EAGAIN && node_folder_mismatch(n) == NULL;
}

enum rank { RANK_INCOMPLETE, RANK_DAMAGED, RANK_COMPLETE, RANKS };

/* A damaged backup may still be the last one of a partition that the incomplete ones lack. */
static enum rank rank_of(const struct meta_image *image, const struct meta_backup *b)
{
    if (b->totals.missing > 0)
        return RANK_INCOMPLETE;
    return meta_backup_is_complete(image, b) ? RANK_COMPLETE : RANK_DAMAGED;
}

/* The oldest scheduled backup that is no longer kept. None displaces one of a higher rank. */
static const struct meta_backup *surplus(const struct node *n)
{
    const struct meta_backup *all = NULL;
    const struct meta_backup *oldest = NULL;
    size_t newer[RANKS] = {0}; /* of at least that rank */
    if (!meta_findings_are_compared(n->image))
        return NULL;
    for (size_t i = meta_image_backups(n->image, &all); i > 0; i--) {
        const struct meta_backup *b = &all[i - 1];
        enum rank rank = rank_of(n->image, b);
        if (b->state != META_BACKUP_DONE || b->token != 0)
            continue;
        if (newer[rank] >= (uint64_t)node_default(n, META_DELETION_BACKUPS) &&
            !meta_restore_uses_backup(n->image, meta_bucket_folder(n->image), b->sequence))
            oldest = b;
        for (size_t k = 0; k <= rank; k++)
            newer[k]++;
    }
    return oldest;
}

static void continue_making(struct node_task *t)
{
    struct summary_task *d = (struct summary_task *)t;
    const struct meta_backup *active = meta_backup_active(d->task.node->image);
    if (active != NULL && active->state == META_BACKUP_WRITTEN)
        write_summary(d, active);
    else if (active == NULL && is_due(d->task.node) && may_begin(d->task.node))
        send_update(d, meta_backup_last_sequence(d->task.node->image) + 1, META_BACKUP_RUNNING);
}

static void continue_removing(struct node_task *t)
{
    struct summary_task *d = (struct summary_task *)t;
    const struct meta_backup *all = NULL;
    size_t count = meta_image_backups(d->task.node->image, &all);
    for (size_t i = 0; i < count; i++) {
        if (all[i].state == META_BACKUP_REMOVING) {
            delete_summary(d, &all[i]);
            return;
        }
    }
    const struct meta_backup *b = surplus(d->task.node);
    if (b != NULL)
        send_update(d, b->sequence, META_BACKUP_REMOVING);
}

static struct node_task *start(struct node_task *parent, node_step_fn *step)
{
    struct summary_task *d = kb_new(struct summary_task);
    node_task_start(&d->task, parent, NULL);
    node_task_poll(&d->task, step);
    return &d->task;
}

void backup_duties_start(struct backup_coordinator *c)
{
    c->making = start(&c->task, continue_making);
    c->removing = start(&c->task, continue_removing);
}

void backup_duties_report(const struct node *n, struct node_backup_report *ret)
{
    const struct backup_coordinator *c = &n->backups->coordinator;
    const struct meta_backup *active = meta_backup_active(n->image);
    if (active != NULL && active->state == META_BACKUP_WRITTEN) {
        ret->sequence = active->sequence;
        ret->partitions = ret->partitions_done = active->totals.partitions;
        ret->uploaded_bytes = active->totals.uploaded_bytes;
        ret->obstacle = c->making != NULL ? c->making->retry.error : NULL;
    }
    if (c->removing != NULL && c->removing->retry.error != NULL)
        ret->collect_error = c->removing->retry.error;
}
