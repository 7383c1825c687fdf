/* The replicas of a directory that hangs or has failed. Nothing here touches the disk, and nothing
 * is freed that a thread of that disk may still use. */
#include "broker/node/partition/private.h"

void node_disk_wait_begin(struct node_partition *p, struct node_disk_wait *w,
                          void (*give_up)(struct node_disk_wait *w))
{
    w->dir = NULL;
    if (p->node->dirs_count == 1)
        return;
    *w = (struct node_disk_wait){.dir = p->dir, .since_ms = node_now(p->node), .give_up = give_up};
    TAILQ_INSERT_TAIL(&p->dir->replicas->disk_waits, w, entries);
}

void node_disk_wait_end(struct node_disk_wait *w)
{
    if (w->dir != NULL)
        TAILQ_REMOVE(&w->dir->replicas->disk_waits, w, entries);
    w->dir = NULL;
}

static void give_up_waits(struct node_dir *d, uint64_t age_ms)
{
    struct node_disk_wait *w = NULL;
    uint64_t now_ms = node_now(d->node);
    while ((w = TAILQ_FIRST(&d->replicas->disk_waits)) != NULL && now_ms >= w->since_ms + age_ms) {
        node_disk_wait_end(w);
        w->give_up(w);
    }
}

void node_partitions_relieve(struct node_dir *d)
{
    const struct kb_budget *requests = &d->node->flow.requests;
    /* A long sync alone is no reason to fail producers. */
    bool short_of_memory = requests->used_bytes > requests->limit_bytes / 4 * 3;
    give_up_waits(d, NODE_READ_LATE_MS);
    for (struct node_partition *p = node_partition_first(d->node); p != NULL;
         p = node_partition_next(p)) {
        if (p->dir != d || p->state != NODE_PARTITION_OPEN)
            continue;
        node_fetcher_decline(p);
        if (short_of_memory)
            node_produce_refuse_queued(p);
    }
}

void node_partition_retire(struct node_partition *p, enum rep_fail_reason reason)
{
    struct rep_effects fx;
    node_upkeep_hooks(p)->log_retired(p);
    node_fetcher_forget(p); /* before its successor asks the same leader */
    node_partition_hide(p);
    if (p->state != NODE_PARTITION_OPEN)
        return;
    /* Late events find an idle replica. The controller knows, or hears it with the directory. */
    rep_on_failed(p->rep, node_now(p->node), &fx);
    fx.flags &= ~(uint32_t)REP_FX_REPORT;
    fx.fail = reason;
    node_partition_run(p, &fx);
}

void node_partition_withdraw(struct node_partition *p, enum rep_fail_reason reason)
{
    const struct rep_effects fx = {
        .flags = REP_FX_FAIL_PARKED | REP_FX_ROLE, .fail = reason, .deadline_ms = REP_NEVER};
    node_partition_dequeue(p);
    p->leaving = true;
    node_partition_touch(p);
    p->assigned = p->no_space = false;
    p->retry_ms = 0;
    node_partition_retire(p, reason);
    node_partition_run(p, &fx);
    node_partition_set_state(p, NODE_PARTITION_CLOSING);
}

void node_partitions_take_offline(struct node_dir *d)
{
    KB_ASSERT(d->state == NODE_DIR_FAILED);
    for (struct node_partition *p = node_partition_first(d->node); p != NULL;
         p = node_partition_next(p)) {
        if (p->dir != d)
            continue;
        node_partition_withdraw(p, REP_FAIL_LOG_FAILED);
        if (p->log != NULL)
            log_abandon(p->log);
    }
    give_up_waits(d, 0);
    d->node->replicas->refresh_soon =
        true; /* a replica may have waited for its earlier log to go */
    node_partitions_check_recovered(d->node);
    node_partitions_check_closed(d->node);
}
