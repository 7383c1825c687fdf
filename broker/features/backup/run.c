/* The order of an attempt's steps, and those that talk to the controller or the bucket. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "broker/features/backup/run_private.h"
#include "broker/node/quorum/quorum.h"
#include "coordinator/metadata/backup/backup_admin.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"

enum { ERROR_SHOWN_MS = 3000 };

bool backup_includes(const struct meta_topic *t)
{
    return !meta_topic_name_internal(t->name) && t->partitions_count > 0 &&
           !meta_topic_awaits_backup(t);
}

Kvorum__BackupPeerRequest backup_run_request(const struct backup_run *r)
{
    Kvorum__BackupPeerRequest q = KVORUM__BACKUP_PEER_REQUEST__INIT;
    KC_SET(&q, sequence, r->sequence);
    KC_SET(&q, attempt, r->attempt);
    KC_SET(&q, applied_index, r->applied_index);
    return q;
}

/* ---- failures ---- */

void backup_run_fail(struct backup_run *r, const char *format, ...)
{
    char text[META_BACKUP_ERROR_BYTES];
    va_list args;
    if (r->failure != NULL)
        return;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    r->failure = kb_strdup(text);
    node_retry_reset(r->task.node, &r->task.retry);
    node_task_cancel(&r->requests);
    kb_log_warn("backup", "event=backup_failed backup=%" PRIu64 " reason=%s", r->sequence,
                KB_QUOTE(text));
}

/* Takes the text. */
static bool note_error(struct backup_run *r, char *text, struct node_retry *retry,
                       uint64_t limit_ms)
{
    (void)kb_free(r->last_error);
    r->last_error = text;
    r->last_error_ms = node_now(r->task.node);
    (void)node_retry_pause(r->task.node, retry, &backup_retry_policy);
    return node_retry_has_lasted(r->task.node, retry, limit_ms);
}

bool backup_run_note_failure(struct backup_run *r, const char *topic, int32_t partition,
                             const char *why, struct node_retry *retry, uint64_t timeout_ms)
{
    char *text = partition < 0 ? kb_asprintf("%s: %s", topic, why)
                               : kb_asprintf("%s-%d: %s", topic, partition, why);
    return note_error(r, text, retry, timeout_ms);
}

static void bucket_failed(struct backup_run *r, const char *why)
{
    if (note_error(r, kb_strdup(why), &r->task.retry, BACKUP_BUCKET_TIMEOUT_MS))
        backup_run_fail(r, "broker %d cannot use the bucket: %s", r->task.node->config.node_id,
                        why);
}

/* ---- the controller ---- */

static void on_updated(void *arg, int32_t error, struct kb_view response)
{
    struct backup_run *r = arg;
    r->answered = error == KW_NONE;
    if (r->answered)
        return;
    (void)note_error(r, kb_strdup("the cluster has no active controller"), &r->task.retry, 0);
}

static void send_state(struct backup_run *r, enum meta_backup_state state)
{
    const Kc__BackupRecord record =
        meta_backup_record(&(struct meta_backup){.sequence = r->sequence,
                                                 .state = state,
                                                 .attempt = r->attempt,
                                                 .totals = r->totals,
                                                 .error = r->failure});
    node_task_update(&r->task, NODE_UPDATE_BACKUP, &record.base, on_updated, r);
}

/* An update that changes nothing brings this image up to the controller's. That excludes the
 * leaders which were deposed before an offset or a marker of the previous step was committed. After
 * the partitions, it covers every producer id in them. */
static bool catch_up(struct backup_run *r)
{
    if (r->answered)
        r->applied_index = node_quorum_applied(r->task.node);
    else
        send_state(r, META_BACKUP_RUNNING);
    return r->answered;
}

/* The run is freed when the image shows the result. */
static bool commit(struct backup_run *r)
{
    send_state(r, r->failure != NULL ? META_BACKUP_FAILED : META_BACKUP_WRITTEN);
    return false;
}

/* ---- the bucket ---- */

static void on_previous(void *arg, enum kw_error error, const char *why, struct backup_index *index)
{
    struct backup_run *r = arg;
    r->previous = index;
    r->answered = error != KW_KAFKA_STORAGE_ERROR; /* without it, everything is uploaded */
    if (!r->answered)
        bucket_failed(r, why);
}

/* Leaders must find the first claim's marker in their buckets. The second claim outdates each copy
 * of the bucket that lacks a part of this backup (rule 16.9). */
static bool claim_folder(struct backup_run *r)
{
    const char *why = NULL;
    int result = node_folder_claim(r->task.node, &r->claim, &why);
    if (result == -KB_EIO && node_folder_mismatch(r->task.node) != NULL)
        backup_run_fail(r, "on broker %d, %s", r->task.node->config.node_id, why);
    else if (result == -KB_EIO)
        bucket_failed(r, why);
    return result == 0;
}

static bool load_previous(struct backup_run *r)
{
    const struct meta_image *image = r->task.node->image;
    const struct meta_backup *previous = meta_backup_last_done(image, false);
    if (!claim_folder(r))
        return false;
    if (previous == NULL || meta_backup_find(image, r->sequence)->full)
        return true;
    if (!r->answered)
        node_backup_load(&r->task,
                         (struct meta_backup_id){meta_bucket_folder(image), previous->sequence},
                         on_previous, r);
    return r->answered;
}

static void on_put(void *arg, const struct kb_bucket_result *result)
{
    struct backup_run *r = arg;
    r->answered = result->status == KB_BUCKET_OK;
    if (!r->answered)
        bucket_failed(r, result->why);
}

/* A repeat has the same bytes, so it may have the same name. */
static bool put_file(struct backup_run *r, enum meta_backup_file file)
{
    const struct meta_backup_key key = {
        {meta_bucket_folder(r->task.node->image), r->sequence}, r->attempt, file};
    char name[META_BACKUP_KEY_SIZE];
    struct kb_buf bytes = {0};
    if (r->answered)
        return true;
    meta_backup_key_format(&key, name);
    if (file == META_BACKUP_PINS)
        tier_pins_format(&r->pins, name, &bytes);
    else
        kb_buf_append(&bytes, r->index.data, r->index.size);
    backup_put(&r->task, name, &bytes, on_put, r);
    return false;
}

static bool put_pins(struct backup_run *r)
{
    return put_file(r, META_BACKUP_PINS);
}

static bool put_index(struct backup_run *r)
{
    return put_file(r, META_BACKUP_INDEX);
}

static bool finish_index(struct backup_run *r)
{
    backup_run_finish_index(r);
    tier_pins_sort(&r->pins);
    return true;
}

/* ---- the steps ---- */

static bool advance(struct backup_run *r)
{
    static bool (*const steps[])(struct backup_run * r) = {
        load_previous,
        backup_run_read_groups,
        backup_run_read_share_groups,
        catch_up,
        backup_run_await_commits,
        catch_up,
        backup_run_save_partitions,
        catch_up,
        finish_index,
        put_pins,
        put_index,
        claim_folder,
        commit,
    };
    bool (*step)(struct backup_run *) = steps[r->step];
    if (KB_MUTANT("backup-offsets-after-data") && r->step >= 1 && r->step <= 6)
        step = steps[1 + (r->step + 1) % 6];
    return r->failure != NULL ? commit(r) : step(r);
}

static void charge(struct backup_run *r)
{
    kb_budget_give(&r->task.node->background_budget, r->charged_bytes);
    r->charged_bytes = r->index.size + r->pins.hashes.size;
    kb_budget_charge(&r->task.node->background_budget, r->charged_bytes);
}

static void run_steps(struct node_task *t)
{
    struct backup_run *r = (struct backup_run *)t;
    while (advance(r)) {
        KB_ASSERT(node_task_is_idle(t));
        KB_ASSERT(node_task_is_idle(&r->requests));
        r->step++;
        r->claim = (struct node_folder_claim){0};
        r->answered = false;
        node_retry_reset(t->node, &t->retry);
    }
    charge(r);
}

static void release(struct node_task *t)
{
    struct backup_run *r = (struct backup_run *)t;
    node_task_release(&r->requests);
    backup_run_free_leaders(r);
    (void)backup_index_unref(r->previous);
    kb_budget_give(&t->node->background_budget, r->charged_bytes);
    kb_buf_release(&r->index);
    tier_pins_release(&r->pins);
    (void)kb_free(r->failure);
    (void)kb_free(r->last_error);
}

void backup_run_match(struct backup_coordinator *c)
{
    struct node *n = c->task.node;
    const struct meta_backup *b = meta_backup_active(n->image);
    bool running = b != NULL && b->state == META_BACKUP_RUNNING;
    if (c->run != NULL && (!running || b->sequence != c->run->sequence))
        c->run = node_task_free(c->run);
    if (!running || c->run != NULL)
        return;
    struct backup_run *r = c->run = kb_new(struct backup_run);
    r->sequence = b->sequence;
    r->attempt = kb_env_random_u64(n->env);
    r->applied_index = node_quorum_applied(n);
    node_task_init(&r->requests, n);
    node_task_start(&r->task, &c->task, release);
    node_task_poll(&r->task, run_steps);
    kb_log_info("backup", "event=backup_started backup=%" PRIu64 " scheduled=%s", b->sequence,
                b->token == 0 ? "true" : "false");
}

void backup_run_report(const struct node *n, struct node_backup_report *ret)
{
    const struct backup_run *r = n->backups->coordinator.run;
    if (r == NULL)
        return;
    ret->sequence = r->sequence;
    ret->partitions = r->partitions;
    ret->partitions_done = r->partitions_done;
    ret->uploaded_bytes = r->totals.uploaded_bytes;
    ret->pending_bytes = r->pending_bytes;
    if (node_now(r->task.node) <= r->last_error_ms + ERROR_SHOWN_MS)
        ret->obstacle = r->last_error;
}
