/* The table of tasks, their clock, and what they report. */
#include "broker/features/tier/tier.h"

#include "broker/node/base/notices.h"
#include "broker/features/tier/heal_private.h"
#include "broker/features/tier/task_private.h"
#include "broker/node/partition/tick.h"

#define NOTICE KC_NOTICE_FAILING "upload"

struct node_tier *tier_of(struct node *n)
{
    if (n->tier == NULL) {
        n->tier = kb_new(struct node_tier);
        TAILQ_INIT(&n->tier->waiting);
    }
    return n->tier;
}

struct tier_task *tier_task_find(const struct node *n, const struct node_partition_key *key)
{
    struct tier_task *t = NULL;
    if (n->tier != NULL)
        HASH_FIND(hh, n->tier->tasks, key, sizeof(*key), t);
    return t;
}

/* ---- the image ---- */

/* A topic that was tiered once keeps its tasks, because they delete what is left of it. */
static void look_at_partition(struct node *n, const struct meta_partition *m)
{
    struct node_partition_key key = {0};
    if (m == NULL || m->topic->tiered == NULL)
        return;
    memcpy(key.topic_id, m->topic->id.bytes, sizeof(key.topic_id));
    key.index = m->index;
    struct tier_task *t = tier_task_find(n, &key);
    if (t != NULL && t->leader_epoch == m->leader_epoch) {
        t->check_ms = 0;
        return;
    }
    if (t != NULL)
        tier_task_free(t);
    if (m->leader != n->config.node_id || m->leader_broker_epoch != n->broker_epoch)
        return;
    t = kb_new(struct tier_task);
    node_task_init(&t->task, n);
    node_task_init(&t->proposer, n);
    t->key = key;
    t->topic_id = m->topic->id;
    t->index = m->index;
    t->leader_epoch = m->leader_epoch;
    t->inherits_backlog = meta_tier_state(m)->manifest != NULL;
    t->schedule.last_ms = node_now(n);
    struct node_tier *all = tier_of(n);
    HASH_ADD(hh, all->tasks, key, sizeof(t->key), t);
}

static void look_at_topic(struct node *n, const struct meta_topic *topic)
{
    for (size_t i = 0; topic != NULL && topic->tiered != NULL && i < topic->partitions_count; i++)
        look_at_partition(n, topic->partitions[i]);
}

/* No sweep may continue in the old folder, where no backup pins anything now. Nor may an upload,
 * because the cluster that keeps that folder would delete its objects. */
static void leave_folder(struct node *n)
{
    tier_cleanups_free(n);
    for (struct tier_task *t = n->tier->tasks; t != NULL; t = t->hh.next) {
        t->sweep = node_task_free(t->sweep);
        if (t->upload != NULL)
            tier_task_end_work(t, NULL);
        t->oldest = (struct tier_oldest){0}; /* so the manifest is loaded, and stored again */
        node_retry_reset(n, &t->task.retry);
    }
    node_retry_reset(n, &n->tier->retry);
    n->tier->notice_outdated = true;
}

void node_tier_applied(struct node *n, const struct meta_delta *delta)
{
    const struct kb_uuid *ids = NULL;
    if (tier_folder_applied(n))
        leave_folder(n);
    if (tier_has_bucket(n) &&
        (meta_tier_cleanups(n->image, &ids) > 0 || meta_bucket_id(n->image) != 0))
        (void)tier_of(n);
    tier_folder_note_claims(n);
    for (size_t i = 0; delta->all && i < meta_image_topics_count(n->image); i++)
        look_at_topic(n, meta_image_topic_at(n->image, i));
    for (size_t i = 0; i < delta->topics_count; i++)
        look_at_topic(n, meta_image_topic_by_id(n->image, &delta->topics[i].id));
    for (size_t i = 0; i < delta->partitions_count; i++)
        look_at_partition(n, meta_image_partition(n->image, &delta->partitions[i].topic_id,
                                                  delta->partitions[i].index));
}

/* ---- the clock ---- */

static void update_notice(struct node *n)
{
    const struct tier_task *first = NULL;
    size_t count = 0;
    n->tier->notice_outdated = false;
    for (const struct tier_task *t = n->tier->tasks; t != NULL; t = t->hh.next) {
        if ((!t->misconfigured && t->task.retry.failures <= TIER_QUIET_FAILURES) ||
            tier_task_metadata(t) == NULL)
            continue;
        first = first != NULL ? first : t;
        count++;
    }
    if (first == NULL) {
        (void)node_notice_clear(n, NOTICE);
        return;
    }
    const struct meta_partition *m = tier_task_metadata(first);
    bool stale = meta_tier_is_stale(m);
    const char *error = tier_task_error(first);
    size_t size = strlen(error);
    (void)node_notice_set(
        n, NOTICE, stale ? NODE_NOTICE_PROBLEM : NODE_NOTICE_WARNING, "%s-%d%s %s: %.*s. %s",
        m->topic->name, m->index, count > 1 ? ", like other partitions," : "",
        stale ? "cannot be compared with the bucket after the quorum recovery"
              : "cannot be uploaded",
        (int)(size - (size > 0 && error[size - 1] == '.')), error,
        stale ? "It serves nothing until then." : "Its records stay on the disks until then.");
}

void tier_tasks_wake(struct node *n)
{
    struct tier_task *t = NULL;
    struct tier_task *next = NULL;
    HASH_ITER(hh, n->tier->tasks, t, next)
    {
        if (t->upload != NULL)
            tier_task_check(t);
    }
    tier_tasks_start_waiting(n);
}

void node_tier_tick(struct node *n, uint64_t now_ms)
{
    struct tier_task *t = NULL;
    struct tier_task *next = NULL;
    if (n->tier == NULL)
        return;
    for (struct node_partition *p = NULL; (p = node_partition_next_busy(n, p)) != NULL;) {
        if (node_deletes_pending(p) && (t = tier_task_find(n, node_partition_key(p))) != NULL)
            tier_task_check(t);
    }
    if (now_ms >= n->tier->scan_ms) {
        enum { TASKS_PER_MS = 20 }; /* so many idle partitions cost no more than a thousand */
        n->tier->scan_ms = now_ms + HASH_COUNT(n->tier->tasks) / TASKS_PER_MS;
        HASH_ITER(hh, n->tier->tasks, t, next)
        {
            if (t->check_ms <= now_ms)
                tier_task_check(t);
        }
    }
    tier_tasks_start_waiting(n);
    if (tier_has_bucket(n) && n->state == NODE_RUNNING)
        tier_findings_tick(n, now_ms);
    tier_cleanups_tick(n, now_ms);
    if (tier_has_bucket(n) && n->state == NODE_RUNNING && !tier_bucket_may_be_wrong(n))
        tier_sweeps_tick(n, now_ms);
    if (n->tier->notice_outdated)
        update_notice(n);
}

void node_tier_free(struct node *n)
{
    if (n->tier == NULL)
        return;
    while (n->tier->tasks != NULL)
        tier_task_free(n->tier->tasks);
    tier_findings_free(n);
    tier_cleanups_free(n);
    tier_sweeps_free(n);
    tier_folder_free(n);
    tier_identity_free(n);
    n->tier = kb_free(n->tier);
}

/* ---- reports ---- */

/* How long uploads have been behind. A segment's age alone would overstate that, because old
 * segments may have only just become due: when tiering is turned on, or a transaction ends. */
static uint64_t lag_ms_of(const struct tier_task *t, uint64_t age_ms)
{
    uint64_t busy_ms = t->due_ms != 0 ? node_now(t->task.node) - t->due_ms : 0;
    return t->inherits_backlog || age_ms < busy_ms ? age_ms : busy_ms;
}

bool node_tier_progress(struct node_partition *p, struct node_tier_progress *ret)
{
    const struct tier_task *t = tier_task_find(node_partition_node(p), node_partition_key(p));
    if (t == NULL || tier_task_partition(t) != p ||
        !meta_topic_is_tiered(tier_task_metadata(t)->topic))
        return false;
    struct tier_due due = tier_due_upload(p, meta_tier_state(tier_task_metadata(t)));
    bool lags = due.to > due.from && due.to > t->gap_end;
    *ret = (struct node_tier_progress){.pending_bytes = due.pending_bytes,
                                       .lag_bytes = lags ? due.bytes : 0,
                                       .lag_ms = lags ? lag_ms_of(t, due.age_ms) : 0,
                                       .error = tier_task_error(t)};
    return true;
}

struct node_tier_stats node_tier_stats(const struct node *n)
{
    return n->tier != NULL ? n->tier->stats : (struct node_tier_stats){0};
}
