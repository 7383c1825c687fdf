/* Decides a task's next step from the committed tier record, and proposes the next record. */
#include <stdio.h>

#include "broker/node/partition/log_start.h"
#include "broker/node/partition/remote.h"
#include "broker/node/quorum/freshness.h"
#include "broker/features/tier/heal_private.h"
#include "broker/features/tier/identity.h"
#include "broker/features/tier/task_private.h"
#include "proto/cluster/metadata.pb-c.h"

enum {
    RUNNING_MAX = TIER_TURNS / 2, /* of one topic */
    CHECK_MS_MAX = 1000,          /* a check needs no request to the bucket */
    BACKOFF_MS_MIN = 250,
    BACKOFF_MS_MAX = 30000,
};

bool tier_has_bucket(const struct node *n)
{
    return kb_bucket_name(n->env) != NULL;
}

const struct meta_partition *tier_task_metadata(const struct tier_task *t)
{
    const struct meta_partition *m = meta_image_partition(t->task.node->image, &t->topic_id,
                                                          t->index);
    return m != NULL && m->leader_epoch == t->leader_epoch ? m : NULL;
}

struct node_partition *tier_task_partition(const struct tier_task *t)
{
    struct node_partition *p = node_partition_find(t->task.node, &t->topic_id, t->index);
    bool serves = node_partition_leads(p) && node_partition_leader_epoch(p) == t->leader_epoch &&
                  tier_task_metadata(t) != NULL;
    return serves ? p : NULL;
}

/* ---- turns and failures ---- */

static void stop_waiting(struct tier_task *t)
{
    if (t->waiting)
        TAILQ_REMOVE(&t->task.node->tier->waiting, t, entries);
    t->waiting = false;
}

static void stop_work(struct tier_task *t)
{
    tier_turns_pass(&t->task.node->tier->running, &t->key, NULL);
    t->upload = node_task_free(t->upload);
    t->claim = (struct node_folder_claim){0};
    t->claimed = false;
    t->adoption = node_task_free(t->adoption);
}

const char *tier_task_error(const struct tier_task *t)
{
    return t->misconfigured
               ? "this broker needs the bucket and remote.log.storage.system.enable=true"
               : t->task.retry.error;
}

static void forget_failures(struct tier_task *t)
{
    t->task.node->tier->notice_outdated |= t->task.retry.failures > 0;
    node_retry_reset(t->task.node, &t->task.retry);
}

static struct node_retry_policy retry_policy(const struct node *n)
{
    uint32_t limit_ms = n->config.tier.task_interval_ms;
    limit_ms = limit_ms < CHECK_MS_MAX ? CHECK_MS_MAX : limit_ms;
    return (struct node_retry_policy){BACKOFF_MS_MIN,
                                      limit_ms < BACKOFF_MS_MAX ? limit_ms : BACKOFF_MS_MAX};
}

static void note_failure(struct tier_task *t, const char *why)
{
    struct node *n = t->task.node;
    const struct meta_partition *m = tier_task_metadata(t);
    const struct node_retry_policy policy = retry_policy(n);
    n->tier->stats.errors++;
    n->tier->notice_outdated = true;
    (void)node_retry_failed(n, &t->task.retry, &policy, "%s", why);
    /* Each attempt reads a whole object from the disk, so all partitions wait if many fail. */
    if (++n->tier->failures > RUNNING_MAX && n->tier->failures % RUNNING_MAX == 1)
        (void)node_retry_pause(n, &n->tier->retry, &policy);
    if (m != NULL)
        kb_log_rate_warn(&n->tier->rate, node_now(n), "tier",
                         "event=upload_failed tp=%s-%d reason=\"%s\"", m->topic->name, t->index,
                         why);
}

void tier_task_end_work(struct tier_task *t, const char *why)
{
    if (why != NULL) {
        note_failure(t, why);
    } else {
        forget_failures(t);
        t->task.node->tier->failures = 0;
        node_retry_reset(t->task.node, &t->task.node->tier->retry);
    }
    stop_work(t);
}

void tier_task_free(struct tier_task *t)
{
    stop_waiting(t);
    stop_work(t);
    t->task.node->tier->notice_outdated = true;
    node_task_release(&t->proposer);
    (void)node_task_free(t->sweep);
    (void)node_task_free(t->read_back);
    (void)kb_free(t->consent.given_up);
    HASH_DEL(t->task.node->tier->tasks, t);
    node_task_release(&t->task);
    (void)kb_free(t);
}

/* ---- records ---- */

struct meta_tier tier_record_of(const struct tier_entry *total, const char *manifest)
{
    return (struct meta_tier){.manifest = kc_str(manifest),
                              .start_offset = total->start_offset,
                              .end_offset = total->end_offset,
                              .last_epoch = total->last_epoch,
                              .size_bytes = total->data_bytes,
                              .max_timestamp = total->max_timestamp};
}

static void on_response(void *arg, int32_t error, struct kb_view response)
{
    struct tier_task *t = arg;
    (void)node_retry_update(t->task.node, &t->proposer.retry, error == KW_NONE);
    if (error == KW_INVALID_REQUEST)
        tier_task_end_work(t, "the controller has refused the tier record");
    tier_task_continue(t);
}

void tier_task_propose(struct tier_task *t, const struct meta_tier *record,
                       const struct log_epochs *epochs, int64_t appended_from)
{
    int32_t numbers[META_TIER_EPOCHS_MAX];
    int64_t starts[META_TIER_EPOCHS_MAX];
    struct meta_tier next = *record;
    Kc__TierRecord r;
    Kc__Record body = KC__RECORD__INIT;
    KB_ASSERT(node_task_is_idle(&t->proposer));
    KB_ASSERT(epochs->count <= META_TIER_EPOCHS_MAX);
    for (next.epochs_count = 0; next.epochs_count < epochs->count; next.epochs_count++) {
        numbers[next.epochs_count] = epochs->entries[next.epochs_count].epoch;
        starts[next.epochs_count] = epochs->entries[next.epochs_count].start_offset;
    }
    next.epochs = numbers;
    next.epoch_starts = starts;
    next.sequence = t->proposed_sequence = meta_tier_state(tier_task_metadata(t))->sequence + 1;
    meta_tier_record_fill(&r, &t->topic_id, t->index, &next);
    KC_SET(&r, leader_epoch, t->leader_epoch);
    r.has_appended_from = appended_from >= 0;
    r.appended_from = appended_from;
    body.kind_case = KC__RECORD__KIND_TIER;
    body.tier = &r;
    node_task_update(&t->proposer, NODE_UPDATE_TIER, &body.base, on_response, t);
}

/* Like tier_upload_is_stored, but also waits for the claim that must follow (rule 15.18). */
static bool is_upload_ready(struct tier_task *t, struct meta_tier *ret, int64_t *ret_appended_from)
{
    const char *why = NULL;
    if (!t->claimed && tier_upload_is_stored(t->upload, &(struct meta_tier){0}, &(int64_t){0})) {
        int r = node_folder_claim(t->task.node, &t->claim, &why);
        t->claimed = r == 0;
        if (r == -KB_EIO)
            tier_task_end_work(t, why);
    }
    return t->claimed && tier_upload_is_stored(t->upload, ret, ret_appended_from);
}

/* Whether an upload was given up. The objects of such an upload become garbage only when a record
 * takes their sequence number (rule 15.6). */
static bool has_abandoned_upload(const struct tier_task *t, const struct meta_tier *record)
{
    return t->used_sequence > record->sequence && t->upload == NULL && t->due_ms == 0;
}

/* A higher log start needs no request to the bucket, so it does not wait for an upload (15.4). */
static void propose_changes(struct tier_task *t, struct node_partition *p,
                            const struct meta_tier *record)
{
    struct meta_tier next = *record;
    struct log_epochs epochs = {0};
    int64_t appended_from = -1;
    int64_t start = tier_start_offset(p, record);
    bool start_moved = record->manifest != NULL ? start > record->start_offset
                                                : node_partition_awaits_start(p);
    if (!is_upload_ready(t, &next, &appended_from) && !start_moved &&
        !has_abandoned_upload(t, record))
        return;
    next.start_offset = start > next.start_offset ? start : next.start_offset;
    if (next.manifest == NULL || next.start_offset >= next.end_offset) {
        next = (struct meta_tier){0};
        appended_from = -1;
    } else {
        node_partition_epochs(p, next.start_offset, next.end_offset, META_TIER_EPOCHS_MAX, &epochs);
        node_log_start_note_proposal(p, record->sequence + 1);
    }
    tier_task_propose(t, &next, &epochs, appended_from);
    log_epochs_release(&epochs);
}

/* ---- what to do next ---- */

static bool has_due_upload(struct tier_task *t, const struct node_partition *p,
                           const struct meta_tier *record)
{
    struct tier_due due = tier_due_upload(p, record);
    bool is_due = due.to > due.from && due.to > t->gap_end;
    t->inherits_backlog &= is_due;
    if (!is_due)
        t->due_ms = 0;
    else if (t->due_ms == 0)
        t->due_ms = node_now(t->task.node);
    return is_due;
}

/* Whether the bucket is needed for the next step. */
static bool has_work(struct tier_task *t, const struct meta_partition *m)
{
    const struct meta_tier *record = meta_tier_state(m);
    const struct node_partition *p = tier_task_partition(t);
    if (meta_tier_is_stale(m))
        return true;
    if (p == NULL || !meta_topic_is_tiered(m->topic)) {
        t->due_ms = 0;
        return false;
    }
    if (has_due_upload(t, p, record) || tier_repair_due(t) != NULL)
        return true;
    return record->manifest != NULL && (t->oldest.end_offset <= record->start_offset ||
                                        tier_is_expired(p, record, record->size_bytes, t->oldest));
}

/* Not while a record is undecided: its manifest may replace the one that an upload would change. */
static bool may_start(struct tier_task *t, const struct meta_partition *m)
{
    struct node *n = t->task.node;
    const struct meta_tier *record = meta_tier_state(m);
    const struct node_partition *p = tier_task_partition(t);
    if (!node_task_is_ready(&t->task) || !node_task_is_idle(&t->proposer) ||
        n->state != NODE_RUNNING || !tier_has_bucket(n) || !node_image_is(n, NODE_IMAGE_CURRENT))
        return false;
    return meta_tier_is_stale(m) ||
           (n->config.tier.enabled && p != NULL &&
            (record->manifest == NULL || node_partition_log_start(p) < record->end_offset));
}

/* With work ahead the sweep waits a little, since that work makes more garbage. */
static void sweep_if_due(struct tier_task *t, const struct meta_tier *record, bool work_ahead)
{
    struct node *n = t->task.node;
    uint64_t due_ms = tier_sweep_due_ms(n, &t->schedule, record->sequence);
    uint64_t now_ms = node_now(n);
    if (t->sweep != NULL || t->upload != NULL || now_ms < due_ms || !tier_has_bucket(n) ||
        record->recoveries > 0 || n->state != NODE_RUNNING)
        return;
    if (work_ahead && t->sweep_deferred_ms == 0)
        t->sweep_deferred_ms = now_ms;
    if (work_ahead && now_ms < t->sweep_deferred_ms + n->config.tier.task_interval_ms)
        return;
    struct tier_sweep_scope scope = {.topic_id = t->topic_id,
                                     .partition = t->index,
                                     .leader_epoch = t->leader_epoch,
                                     .sequence = record->sequence};
    (void)snprintf(scope.manifest, sizeof(scope.manifest), "%s",
                   record->manifest != NULL ? record->manifest : "");
    t->sweep_deferred_ms = 0;
    tier_sweep_start(n, &scope, &t->schedule, &t->sweep);
}

static void propose(struct tier_task *t, const struct meta_partition *m)
{
    struct node_partition *p = tier_task_partition(t);
    if (!node_task_is_idle(&t->proposer) || !meta_topic_is_tiered(m->topic))
        return;
    if (!node_task_is_ready(&t->proposer))
        t->check_ms = t->proposer.retry.due_ms;
    else if (t->adoption != NULL)
        tier_adoption_propose(t->adoption);
    else if (p != NULL && !meta_tier_is_stale(m))
        propose_changes(t, p, meta_tier_state(m));
}

void tier_task_check(struct tier_task *t)
{
    struct node *n = t->task.node;
    const struct meta_partition *m = tier_task_metadata(t);
    uint32_t interval_ms = n->config.tier.task_interval_ms;
    if (m == NULL) {
        tier_task_free(t);
        return;
    }
    interval_ms = interval_ms < CHECK_MS_MAX ? interval_ms : CHECK_MS_MAX;
    /* Each task has its own phase, so that thousands are not checked in one tick. */
    t->check_ms = node_now(n) + interval_ms - (node_now(n) + t->hh.hashv) % interval_ms;
    if (tier_task_partition(t) != NULL)
        node_log_start_continue(tier_task_partition(t));
    if (t->upload != NULL)
        tier_upload_settle(t, m);
    if (t->adoption != NULL && !meta_tier_is_stale(m))
        tier_task_end_work(t, NULL);
    propose(t, m);
    bool work = has_work(t, m);
    bool misconfigured = meta_topic_is_tiered(m->topic) &&
                         (!tier_has_bucket(n) || !n->config.tier.enabled);
    n->tier->notice_outdated |= misconfigured != t->misconfigured;
    t->misconfigured = misconfigured;
    if (!work && t->upload == NULL)
        forget_failures(t);
    sweep_if_due(t, meta_tier_state(m), work || !node_task_is_idle(&t->proposer));
    if (work && !t->waiting && may_start(t, m)) {
        t->waiting = true;
        TAILQ_INSERT_TAIL(&n->tier->waiting, t, entries);
    }
}

void tier_tasks_start_waiting(struct node *n)
{
    struct node_tier *all = n->tier;
    struct tier_task *t = NULL;
    struct tier_task *next = NULL;
    TAILQ_FOREACH_SAFE(t, &all->waiting, entries, next)
    {
        if (!tier_turns_admit(&all->running, &t->key))
            continue;
        if (!node_retry_is_due(n, &all->retry))
            return;
        const struct meta_partition *m = tier_task_metadata(t);
        const char *why = NULL;
        bool starts = m != NULL && may_start(t, m) && has_work(t, m);
        int r = starts ? node_tier_bucket_check(n, &why) : 0;
        if (r == -KB_EAGAIN)
            return;
        stop_waiting(t);
        if (!starts)
            continue;
        if (r < 0)
            tier_task_end_work(t, why);
        else if (meta_tier_is_stale(m))
            t->adoption = tier_adoption_start(t, meta_tier_state(m));
        else
            t->upload = tier_upload_start(t, meta_tier_state(m));
        if (t->upload != NULL || t->adoption != NULL)
            tier_turns_pass(&all->running, NULL, &t->key);
    }
}

void tier_task_continue(struct tier_task *t)
{
    struct node *n = t->task.node;
    tier_task_check(t);
    tier_tasks_start_waiting(n);
}
