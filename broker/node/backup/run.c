/* The order of an attempt's steps, and those that talk to the controller or the bucket. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "broker/node/backup/run_private.h"
#include "broker/node/controller/update.h"
#include "broker/node/quorum/quorum.h"
#include "coordinator/metadata/bucket/backup_admin.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"

enum { OBSTACLE_SHOWN_MS = 3000 };

bool backup_includes(const struct meta_topic *t)
{
    return !meta_topic_name_internal(t->name) && t->partitions_count > 0 &&
           !meta_topic_awaits_backup(t);
}

Kvorum__BackupPeerRequest backup_run_request(const struct backup_run *r)
{
    Kvorum__BackupPeerRequest q = KVORUM__BACKUP_PEER_REQUEST__INIT;
    q.has_sequence = q.has_attempt = q.has_applied_index = true;
    q.sequence = r->sequence;
    q.attempt = r->attempt;
    q.applied_index = r->applied_index;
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
    r->retry_ms = 0;
    kb_log_warn("backup", "event=backup_failed backup=%" PRIu64 " reason=%s", r->sequence,
                KB_QUOTE(text));
}

/* Takes the text. */
static bool note_obstacle(struct backup_run *r, char *text, uint64_t *since_ms, uint64_t limit_ms)
{
    (void)kb_free(r->obstacle);
    r->obstacle = text;
    r->obstacle_ms = node_now(r->node);
    if (*since_ms == 0)
        *since_ms = r->obstacle_ms;
    return r->obstacle_ms >= *since_ms + limit_ms;
}

bool backup_run_note_failure(struct backup_run *r, const char *topic, int32_t partition,
                             const char *why, uint64_t *since_ms, uint64_t patience_ms)
{
    char *text = partition < 0 ? kb_asprintf("%s: %s", topic, why)
                               : kb_asprintf("%s-%d: %s", topic, partition, why);
    return note_obstacle(r, text, since_ms, patience_ms);
}

static void bucket_failed(struct backup_run *r, const char *why)
{
    r->retry_ms = node_now(r->node) + BACKUP_RETRY_MS;
    if (note_obstacle(r, kb_strdup(why), &r->failing_since_ms, BACKUP_BUCKET_PATIENCE_MS))
        backup_run_fail(r, "broker %d cannot use the bucket: %s", r->node->config.node_id, why);
}

static bool may_call(const struct backup_run *r)
{
    return !r->answered && r->update == NULL && r->load == NULL && r->put == NULL &&
           node_now(r->node) >= r->retry_ms;
}

/* ---- the controller ---- */

static void on_updated(void *arg, int32_t error, struct kb_view response)
{
    struct backup_run *r = arg;
    (void)response;
    r->update = NULL;
    r->answered = error == KW_NONE;
    if (r->answered)
        return;
    r->retry_ms = node_now(r->node) + BACKUP_RETRY_MS;
    (void)note_obstacle(r, kb_strdup("the cluster has no active controller"), &r->failing_since_ms,
                        0);
}

static void send_state(struct backup_run *r, enum meta_backup_state state)
{
    if (!may_call(r))
        return;
    const Kc__BackupRecord record =
        meta_backup_record(&(struct meta_backup){.sequence = r->sequence,
                                                 .state = state,
                                                 .attempt = r->attempt,
                                                 .totals = r->totals,
                                                 .error = r->failure});
    r->update = node_update_send(r->node, NODE_UPDATE_BACKUP, &record.base, on_updated, r);
}

/* An update that changes nothing brings this image up to the controller's. That excludes the
 * leaders which were deposed before an offset or a marker of the previous step was committed. After
 * the partitions, it covers every producer id in them. */
static bool catch_up(struct backup_run *r)
{
    send_state(r, META_BACKUP_RUNNING);
    if (r->answered)
        r->applied_index = node_quorum_applied(r->node);
    return r->answered;
}

/* The run is freed when the image shows the result. */
static bool commit(struct backup_run *r)
{
    r->answered = false;
    send_state(r, r->failure != NULL ? META_BACKUP_FAILED : META_BACKUP_WRITTEN);
    return false;
}

/* ---- the bucket ---- */

static void on_previous(void *arg, enum kw_error error, const char *why, struct backup_index *index)
{
    struct backup_run *r = arg;
    r->load = NULL;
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
    int result = node_folder_claim(r->node, &r->claim, &why);
    if (result == -KB_EIO && node_folder_mismatch(r->node) != NULL)
        backup_run_fail(r, "on broker %d, %s", r->node->config.node_id, why);
    else if (result == -KB_EIO)
        bucket_failed(r, why);
    return result == 0;
}

static bool load_previous(struct backup_run *r)
{
    const struct meta_image *image = r->node->image;
    const struct meta_backup *previous = meta_backup_last_done(image, false);
    if (!claim_folder(r))
        return false;
    if (r->load == NULL && (previous == NULL || meta_backup_find(image, r->sequence)->full))
        return true;
    if (may_call(r))
        r->load = node_backup_load(
            r->node, (struct meta_backup_id){meta_bucket_folder(image), previous->sequence},
            on_previous, r);
    return r->answered;
}

static void on_put(void *arg, const struct kb_bucket_result *result)
{
    struct backup_run *r = arg;
    r->put = NULL;
    r->answered = result->status == KB_BUCKET_OK;
    if (!r->answered)
        bucket_failed(r, result->why);
}

/* A repeat has the same bytes, so it may have the same name. */
static bool put_file(struct backup_run *r, enum meta_backup_file file)
{
    const struct meta_backup_key key = {
        {meta_bucket_folder(r->node->image), r->sequence}, r->attempt, file};
    char name[META_BACKUP_KEY_SIZE];
    struct kb_buf bytes = {0};
    if (!may_call(r))
        return r->answered;
    meta_backup_key_format(&key, name);
    if (file == META_BACKUP_PINS)
        tier_pins_format(&r->pins, name, &bytes);
    else
        kb_buf_append(&bytes, r->index.data, r->index.size);
    r->put = backup_put(r->node, name, &bytes, on_put, r);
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
    kb_budget_give(&r->node->answer_budget, r->charged_bytes);
    r->charged_bytes = r->arena.used_bytes + r->index.size + r->pins.hashes.size;
    kb_budget_charge(&r->node->answer_budget, r->charged_bytes);
}

static struct backup_run *run_new(struct node *n, const struct meta_backup *b)
{
    struct backup_run *r = kb_new(struct backup_run);
    r->node = n;
    r->sequence = b->sequence;
    r->attempt = kb_env_random_u64(n->env);
    r->applied_index = node_quorum_applied(n);
    kb_arena_init(&r->arena, SIZE_MAX / 2);
    kb_log_info("backup", "event=backup_started backup=%" PRIu64 " scheduled=%s", b->sequence,
                b->token == 0 ? "true" : "false");
    return r;
}

void backup_run_tick(struct node *n, uint64_t now_ms)
{
    const struct meta_backup *b = meta_backup_active(n->image);
    bool running = b != NULL && b->state == META_BACKUP_RUNNING;
    if (n->backups->run != NULL && (!running || b->sequence != n->backups->run->sequence))
        backup_run_free(n);
    if (!running)
        return;
    if (n->backups->run == NULL)
        n->backups->run = run_new(n, b);
    struct backup_run *r = n->backups->run;
    while (advance(r)) {
        r->step++;
        r->claim = (struct node_folder_claim){0};
        r->answered = false;
        r->failing_since_ms = r->retry_ms = 0;
    }
    if (r->obstacle != NULL && now_ms > r->obstacle_ms + OBSTACLE_SHOWN_MS)
        r->obstacle = kb_free(r->obstacle);
    charge(r);
}

void backup_run_report(const struct node *n, struct node_backup_report *ret)
{
    const struct backup_run *r = n->backups->run;
    if (r == NULL)
        return;
    ret->sequence = r->sequence;
    ret->partitions = r->partitions;
    ret->partitions_done = r->partitions_done;
    ret->uploaded_bytes = r->totals.uploaded_bytes;
    ret->pending_bytes = r->pending_bytes;
    ret->obstacle = r->obstacle;
}

void backup_run_free(struct node *n)
{
    struct backup_run *r = n->backups->run;
    if (r == NULL)
        return;
    (void)node_update_cancel(r->update);
    (void)node_backup_load_cancel(r->load);
    (void)kb_bucket_cancel(r->put);
    backup_run_free_shards(r);
    backup_run_free_groups(r);
    backup_run_free_leaders(r);
    (void)backup_index_unref(r->previous);
    kb_budget_give(&n->answer_budget, r->charged_bytes);
    kb_arena_release(&r->arena);
    kb_buf_release(&r->index);
    tier_pins_release(&r->pins);
    (void)kb_free(r->failure);
    (void)kb_free(r->obstacle);
    n->backups->run = kb_free(r);
}
