/* Makes the local replicas match the committed image. */
#include "broker/node/base/image.h"
#include "broker/node/base/notices.h"
#include "broker/node/partition/move.h"
#include "broker/node/partition/origin.h"
#include "broker/node/partition/private.h"
#include "broker/node/partition/throttle.h"
#include "broker/node/partition/trash.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"
#include "replication/log/dir/case.h"

#define UNPROVED_NOTICE "unproved-logs"
#define CASE_NOTICE "letter-case"

/* For a log found at the start: did a reassignment remove it while this broker was down, and do
 * the other replicas hold all its committed records? (rule 8.5) */
static bool has_moved_away(const struct node_partition *p)
{
    const struct meta_partition *m = meta_image_partition(p->node->image, &p->topic_id, p->index);
    return m != NULL && m->last_removal_epoch > 0 && p->reported_epoch < m->last_removal_epoch &&
           p->reported_epoch >= m->last_unclean_epoch &&
           (m->last_bypass_epoch == 0 || p->reported_epoch >= m->last_bypass_epoch) &&
           m->isr_count + m->elr_count > 0;
}

/* The replica belongs in another directory: it was moved, or this is a second copy (9.14). */
static bool is_misplaced(const struct node_partition *p)
{
    const struct meta_partition *m = meta_image_partition(p->node->image, &p->topic_id, p->index);
    return p->hidden || (node_image_assigns(p->node, &p->topic_id, p->index) &&
                         node_dir_assigned(p->node, m) != p->dir);
}

/* A topic that was restored under another name gets its log back by way of the trash. */
static bool must_leave(struct node_partition *p)
{
    return !node_image_assigns(p->node, &p->topic_id, p->index) || node_trash_wants(p) ||
           is_misplaced(p);
}

/* A start has found this log, and the replica's own directory is offline. The operator may have
 * moved the only copy here without the proof of rule 9.15, and must be able to move it back. */
static bool must_keep_name(const struct node_partition *p)
{
    const struct meta_partition *m = meta_image_partition(p->node->image, &p->topic_id, p->index);
    const struct node_dir *own = node_dir_assigned(p->node, m);
    return !p->assigned && p->state == NODE_PARTITION_OPEN &&
           node_image_assigns(p->node, &p->topic_id, p->index) &&
           (own == NULL || own->state != NODE_DIR_ONLINE);
}

static void keep_unused(struct node_partition *p)
{
    const char *path = log_dir_log_path(p->dir_log);
    (void)node_notice_set(
        p->node, UNPROVED_NOTICE, NODE_NOTICE_PROBLEM,
        "Logs such as %s belong to an offline directory, and may be stale or incomplete copies. If "
        "you have moved them, stop the node, move them back and start it with that directory.",
        path);
    if (p->hidden)
        return;
    kb_log_warn("partition", "event=log_not_adopted dir=%s", KB_QUOTE(path));
    p->leaving = true;
    node_partition_touch(p);
    node_partition_retire(p, REP_FAIL_EPOCH_ENDED);
}

/* Removes a replica that is in the wrong directory. The replica in the new directory does not wait
 * for the removal, since this disk may be the reason for the move. A log that was only found at the
 * start is set aside instead of deleted, because nothing says what has become of the partition
 * since it was written. */
static void remove_misplaced(struct node_partition *p)
{
    p->node->replicas->refresh_soon |= !p->hidden;
    if (must_keep_name(p)) {
        keep_unused(p);
        return;
    }
    if (p->leaving && p->state != NODE_PARTITION_OPEN) {
        node_partition_hide(p);
        return;
    }
    p->node->replicas->refresh_soon |= p->leaving; /* the notice may end */
    bool has_tail = p->state == NODE_PARTITION_OPEN && rep_may_hold_lost_records(p->rep);
    node_partition_retire(p, REP_FAIL_EPOCH_ENDED);
    if (KB_MUTANT("second-copy-stays") && !p->assigned)
        return;
    node_partition_leave(p, !p->assigned || has_tail);
}

static void remove_replica(struct node_partition *p)
{
    if (is_misplaced(p)) {
        remove_misplaced(p);
        return;
    }
    if (!p->leaving && node_image_assigns(p->node, &p->topic_id, p->index))
        p->node->replicas->refresh_soon = true; /* to make its successor */
    node_partition_refresh(p); /* ends its role, so that late events find an idle replica */
    if (KB_MUTANT("moved-log-stays") &&
        meta_image_topic_by_id(p->node->image, &p->topic_id) != NULL)
        return;
    bool has_tail = meta_image_topic_by_id(p->node->image, &p->topic_id) != NULL &&
                    p->state == NODE_PARTITION_OPEN && rep_may_hold_lost_records(p->rep); /* 2.17 */
    node_partition_leave(p, p->assigned ? has_tail : !has_moved_away(p));
}

void node_partition_settle(struct node_partition *p)
{
    struct node *n = p->node;
    if (n->broker_epoch != 0 && must_leave(p))
        remove_replica(p);
    else
        node_partition_refresh(p);
}

void node_partitions_path_freed(struct node *n)
{
    n->replicas->refresh_soon |= n->replicas->has_case_conflict;
    n->replicas->path_freed |= n->replicas->blocked_topics.size > 0;
}

static void note_blocked(struct node_dir *d, const struct meta_partition *m)
{
    struct kb_buf *ids = &d->node->replicas->blocked_topics;
    const struct kb_uuid *id = &m->topic->id;
    uint64_t at = meta_replica_since(m, d->node->config.node_id);
    if (d->replicas->path_taken == 0 || at < d->replicas->path_taken)
        d->replicas->path_taken = at;
    if (ids->size == 0 || memcmp(ids->data + ids->size - sizeof(*id), id, sizeof(*id)) != 0)
        kb_buf_append(ids, id, sizeof(*id));
}

static void forget_blocked(struct node *n)
{
    for (size_t i = 0; i < n->dirs_count; i++)
        n->dirs[i].replicas->path_taken = 0;
    kb_buf_release(&n->replicas->blocked_topics);
    n->replicas->path_freed = false;
}

/* Whether the rival's log is there to stay. The replica then gets no log, and must not hold up the
 * creation of later ones. */
static bool report_case_conflict(struct node_dir *d, const char *topic, int32_t index,
                                 const char *rival)
{
    struct node *n = d->node;
    if (meta_image_topic(n->image, rival) == NULL && strcmp(rival, META_LOG_TOPIC) != 0)
        return false;
    n->replicas->has_case_conflict = true;
    (void)node_notice_set(
        n, CASE_NOTICE, NODE_NOTICE_PROBLEM,
        "The replica of %s-%d is offline, because %s ignores letter case and already holds "
        "%s-%d. Delete one of these topics, or use a volume that tells their names apart.",
        topic, index, d->path, rival, index);
    kb_log_rate_warn(&n->replicas->create_rate, node_now(n), "partition",
                     "event=case_conflict tp=%s-%d topic=%s", topic, index, rival);
    return true;
}

/* Make or update one partition that the image assigns to this broker. */
static void partition_assigned(struct node *n, const char *topic, const struct kb_uuid *topic_id,
                               int32_t index)
{
    struct node_partition *p = node_partition_find(n, topic_id, index);
    const struct meta_partition *m = meta_image_partition(n->image, topic_id, index);
    struct node_dir *d = node_dir_assigned(n, m);
    if (d == NULL || d->state != NODE_DIR_ONLINE)
        return; /* the replica is offline, and its log may come back (9.13) */
    if (p == NULL && node_move_switching(n, topic_id, index) != NULL)
        return;
    if (p == NULL) {
        const char *rival = log_dir_case_rival(d->store, topic, index);
        if (rival != NULL && report_case_conflict(d, topic, index, rival))
            return;
        if (rival != NULL || log_dir_log_find(d->store, topic, index) != NULL ||
            log_dir_is_leaving(d->store, topic, index) || node_trash_is_busy(d, topic_id, index) ||
            log_dir_has_failed(d->store)) {
            /* The log of a deleted topic or of an earlier assignment must leave first. */
            note_blocked(d, m);
            return;
        }
        p = node_partition_new(d, topic, topic_id, index);
    }
    KB_ASSERT(p->dir == d);
    p->assigned = true;
    if (p->state == NODE_PARTITION_MISSING)
        node_partition_create(p, 0);
    else
        node_partition_refresh(p);
}

struct assign_walk {
    struct node *n;
};

static void assign_one(void *arg, const char *topic, const struct kb_uuid *topic_id, int32_t index)
{
    struct assign_walk *w = arg;
    partition_assigned(w->n, topic, topic_id, index);
}

void node_partitions_refresh_all(struct node *n)
{
    struct node_partition *p = NULL;
    struct node_partition *next = NULL;
    struct assign_walk walk = {.n = n};
    if (n->broker_epoch == 0)
        return;
    forget_blocked(n);
    (void)node_notice_clear(n, UNPROVED_NOTICE);
    (void)node_notice_clear(n, CASE_NOTICE);
    n->replicas->has_case_conflict = false;
    HASH_ITER(hh, n->replicas->partitions, p, next)
    {
        if (must_leave(p))
            remove_replica(p);
    }
    node_image_each_assigned(n, assign_one, &walk);
    for (size_t i = 0; i < n->dirs_count; i++)
        node_creations_record(&n->dirs[i]);
}

void node_partitions_retry_blocked(struct node *n)
{
    if (!n->replicas->path_freed || n->broker_epoch == 0)
        return;
    struct kb_buf ids = n->replicas->blocked_topics;
    n->replicas->blocked_topics = (struct kb_buf){0};
    forget_blocked(n);
    for (size_t at = 0; at < ids.size; at += sizeof(struct kb_uuid)) {
        const struct meta_topic *t = meta_image_topic_by_id(n->image, (void *)(ids.data + at));
        for (int32_t i = 0; t != NULL && (size_t)i < t->partitions_count; i++) {
            if (node_image_assigns(n, &t->id, i) && node_partition_find(n, &t->id, i) == NULL)
                partition_assigned(n, t->name, &t->id, i);
        }
    }
    kb_buf_release(&ids);
    for (size_t i = 0; i < n->dirs_count; i++)
        node_creations_record(&n->dirs[i]);
}

/* Topics come and go one by one: with thousands of partitions each would hold up the loop, if all
 * were looked at for it. */
void node_partitions_refresh_topics(struct node *n, const struct meta_delta *delta)
{
    struct node_partition *p = NULL;
    struct node_partition *next = NULL;
    if (delta->topics_count == 0)
        return;
    if (n->broker_epoch == 0) {
        n->replicas->configs_changed++;
        return;
    }
    n->replicas->refresh_soon |= n->replicas->has_case_conflict;
    for (size_t i = 0; i < delta->topics_count; i++) {
        for (p = node_partition_first_of(n, &delta->topics[i].id); p != NULL; p = next) {
            next = TAILQ_NEXT(p, topic_entries);
            p->config_seen = 0;
            node_partition_settle(p);
        }
    }
}

/* Transfers that wait for a throttle check again whether it still applies to them. */
static void refresh_throttles(struct node_partition *p)
{
    const struct meta_partition *m = meta_image_partition(p->node->image, &p->topic_id, p->index);
    int32_t self = p->node->config.node_id;
    if (p->leader_throttled)
        node_replicate_wake(p);
    if (p->follower_throttled)
        node_fetcher_kick(p);
    p->leader_throttled = false;
    for (size_t i = 0; m->leader == self && i < m->replicas_count; i++)
        p->leader_throttled |= node_throttle_applies(m, META_LEADER_THROTTLED, m->replicas[i]);
    p->follower_throttled = node_throttle_applies(m, META_FOLLOWER_THROTTLED, self);
}

/* Hand the replica what the image says now. */
void node_partition_refresh(struct node_partition *p)
{
    struct node *n = p->node;
    struct rep_effects fx;
    struct rep_image image;
    struct rep_image_replica replicas[REP_REPLICAS_MAX];
    if (p->state != NODE_PARTITION_OPEN || p->leaving || p->hidden ||
        (n->broker_epoch == 0 && !KB_MUTANT("lead-from-before-restart")))
        return;
    if (!node_image_partition(n, &p->topic_id, p->index, &image, replicas) || is_misplaced(p))
        return;
    struct log_config config;
    node_creations_watch(p, true);
    node_origin_in_service(p);
    node_partition_log_config(p, &config);
    node_upkeep_hooks(p)->configured(p, &config);
    log_set_config(p->log, &config);
    refresh_throttles(p);
    int r = rep_apply_image(p->rep, &image, node_now(n), &fx);
    if (r < 0) {
        kb_log_error("partition", "event=bad_image tp=%s-%d error=%s", p->topic, p->index,
                     kb_err_name(r));
        return;
    }
    node_partition_run(p, &fx);
}

void node_partitions_reconcile(struct node *n, const struct kb_uuid *topic_id, int32_t index)
{
    struct node_partition *p = node_partition_find(n, topic_id, index);
    if (p != NULL)
        node_partition_settle(p);
    else if (n->broker_epoch != 0 && node_image_assigns(n, topic_id, index))
        partition_assigned(n, meta_image_topic_by_id(n->image, topic_id)->name, topic_id, index);
    else
        /* The replica that caused a conflict of names may have moved away. */
        n->replicas->refresh_soon |= n->replicas->has_case_conflict;
}
