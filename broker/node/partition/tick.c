#include "broker/node/partition/tick.h"

#include "broker/node/partition/log_start.h"
#include "broker/node/partition/writer.h"
#include "broker/node/partition/origin.h"
#include "broker/node/partition/copies.h"
#include "broker/node/partition/private.h"
#include "broker/node/partition/producers.h"
#include "broker/node/partition/trash.h"
#include "broker/node/partition/truncation.h"
#include "proto/base/mutant.h"

enum { UNSTABLE_CHECK_MS = 1000, IDLE_VISIT_MS_MIN = 1000, GROUP_SLOTS = 64 };

struct slot {
    struct node_partition *partition; /* NULL: removed */
    uint64_t due_ms;
};

struct node_ticks {
    struct slot *slots; /* in the order of creation */
    size_t count, capacity, removed;
    uint64_t *group_due_ms; /* for each GROUP_SLOTS slots: none of them is due earlier */
    size_t groups_capacity;
    struct node_tick_stats stats;
    uint64_t unstable_check_ms; /* when the ages of open transactions are next updated */
};

static uint64_t earlier(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms < b_ms ? a_ms : b_ms;
}

static void set_due(struct node_ticks *t, size_t i, uint64_t due_ms)
{
    t->slots[i].due_ms = due_ms;
    t->group_due_ms[i / GROUP_SLOTS] = earlier(t->group_due_ms[i / GROUP_SLOTS], due_ms);
}

void node_partition_touch(struct node_partition *p)
{
    if (!KB_MUTANT("tick-overlooks-partition"))
        set_due(p->node->replicas->ticks, p->tick_slot, 0);
}

static void append(struct node_ticks *t, struct slot s)
{
    size_t group = t->count / GROUP_SLOTS;
    kb_array_reserve(t->slots, t->count, t->capacity);
    kb_array_reserve(t->group_due_ms, group, t->groups_capacity);
    t->group_due_ms[group] = 0;
    s.partition->tick_slot = t->count;
    t->slots[t->count++] = s;
}

void node_tick_add(struct node_partition *p)
{
    if (p->node->replicas->ticks == NULL)
        p->node->replicas->ticks = kb_new(struct node_ticks);
    append(p->node->replicas->ticks, (struct slot){p, 0});
}

void node_tick_remove(struct node_partition *p)
{
    struct node_ticks *t = p->node->replicas->ticks;
    KB_ASSERT(t->slots[p->tick_slot].partition == p);
    t->slots[p->tick_slot] = (struct slot){NULL, UINT64_MAX};
    t->removed++;
}

static void close_gaps(struct node_ticks *t)
{
    size_t count = t->count;
    t->count = t->removed = 0;
    for (size_t i = 0; i < count; i++) {
        if (t->slots[i].partition != NULL)
            append(t, t->slots[i]);
    }
}

void node_tick_free(struct node *n)
{
    struct node_ticks *t = n->replicas->ticks;
    if (t == NULL)
        return;
    KB_ASSERT(t->removed == t->count);
    (void)kb_free(t->slots);
    (void)kb_free(t->group_due_ms);
    n->replicas->ticks = kb_free(t);
}

struct node_partition *node_partition_next_busy(const struct node *n,
                                                const struct node_partition *after)
{
    const struct node_ticks *t = n->replicas->ticks;
    for (size_t i = after != NULL ? after->tick_slot + 1 : 0; t != NULL && i < t->count; i++) {
        if (t->group_due_ms[i / GROUP_SLOTS] > 0)
            i |= GROUP_SLOTS - 1;
        else if (t->slots[i].due_ms == 0)
            return t->slots[i].partition;
    }
    return NULL;
}

/* ---- deadlines ---- */

static int64_t first_unstable(const struct node_partition *p)
{
    bool leads = p->state == NODE_PARTITION_OPEN && p->leading;
    return leads ? log_producers_first_unstable(log_producers(p->log)) : -1;
}

/* Then the leader's only deadline is that of rule 3.7, which would find no request to fail. */
static bool is_settled(const struct node_partition *p)
{
    struct rep_inspect i;
    if (p->shard != NULL || p->writer != NULL || p->verifications.count > 0)
        return false;
    rep_inspect(p->rep, node_now(p->node), &i);
    for (size_t k = 0; k < i.n_peers; k++) {
        if (!i.peers[k].in_isr || (i.strong ? i.peers[k].durable : i.peers[k].log_end) < i.log_end)
            return false;
    }
    return !i.proposal_in_flight && i.high_watermark == i.log_end;
}

static uint64_t deadline_of(const struct node_ticks *t, const struct node_partition *p)
{
    if (!TAILQ_EMPTY(&p->produce_waits) || !TAILQ_EMPTY(&p->retry_waits) ||
        !TAILQ_EMPTY(&p->delete_waits) || p->no_space || p->retry_ms != 0 ||
        p->checkpoint_retry_ms != 0 || p->state != NODE_PARTITION_OPEN || p->leaving)
        return 0;
    uint64_t at_ms = p->rep_deadline_ms == REP_NEVER || is_settled(p) ? UINT64_MAX
                                                                      : p->rep_deadline_ms;
    if (first_unstable(p) >= 0 || p->unstable_offset >= 0 ||
        (p->writer != NULL && p->writer->exclusive))
        return earlier(at_ms, t->unstable_check_ms);
    return at_ms;
}

struct node_tick_stats node_tick_stats(const struct node *n)
{
    return n->replicas->ticks != NULL ? n->replicas->ticks->stats : (struct node_tick_stats){0};
}

/* Idle partitions take turns, for what changes without an event, such as expired producers. */
static uint64_t next_visit(const struct node_ticks *t, const struct node_partition *p,
                           uint64_t now_ms)
{
    uint64_t period_ms = t->count > IDLE_VISIT_MS_MIN ? t->count : IDLE_VISIT_MS_MIN;
    if (node_partition_lacks_space(p))
        return 0;
    return earlier(deadline_of(t, p), now_ms + period_ms - (now_ms + p->tick_slot) % period_ms);
}

/* ---- visits ---- */

/* For status. Record timestamps cannot tell a transaction's age, because producers choose them. */
static void watch_unstable(struct node_partition *p, uint64_t now_ms)
{
    int64_t offset = first_unstable(p);
    if (p->writer != NULL && p->writer->exclusive)
        node_writer_resume(p);
    if (offset >= 0)
        node_restore_abort_txns(p); /* if an earlier attempt failed */
    if (offset != p->unstable_offset)
        p->unstable_since_ms = now_ms;
    p->unstable_offset = offset;
}

static void partition_tick(struct node_partition *p, uint64_t now_ms)
{
    struct rep_effects fx;
    if (p->state == NODE_PARTITION_MISSING && p->assigned && p->retry_ms != 0 &&
        now_ms >= p->retry_ms) {
        p->retry_ms = 0;
        node_reset_forget_producers(p); /* of a later start */
        node_partition_create(p, 0);
        return;
    }
    if ((p->state == NODE_PARTITION_FAILED || p->leaving) && p->retry_ms != 0 &&
        now_ms >= p->retry_ms) {
        p->retry_ms = 0;
        node_partition_try_again(p);
        return;
    }
    if (p->state != NODE_PARTITION_OPEN)
        return;
    node_produce_expire(p, now_ms);
    if (!TAILQ_EMPTY(&p->delete_waits))
        node_deletes_check(p);
    if (p->checkpoint_retry_ms != 0 && now_ms >= p->checkpoint_retry_ms) {
        p->checkpoint_retry_ms = 0;
        node_truncation_retry(p);
        node_log_start_retry(p);
    }
    if (p->rep_deadline_ms <= now_ms) {
        rep_tick(p->rep, now_ms, &fx);
        node_partition_run(p, &fx);
    }
}

static void visit(struct node_ticks *t, size_t i, bool watches, uint64_t now_ms)
{
    t->stats.visits++;
    t->stats.late += t->slots[i].due_ms > 0 &&
                     deadline_of(t, t->slots[i].partition) < t->slots[i].due_ms;
    partition_tick(t->slots[i].partition, now_ms);
    struct node_partition *p = t->slots[i].partition;
    if (p == NULL)
        return;
    if (watches)
        watch_unstable(p, now_ms);
    node_producers_visit(p);
    t->slots[i].due_ms = next_visit(t, p, now_ms);
}

static void visit_due(struct node_ticks *t, uint64_t now_ms)
{
    bool watches = now_ms >= t->unstable_check_ms;
    if (watches)
        t->unstable_check_ms = now_ms + UNSTABLE_CHECK_MS;
    if (t->removed > t->count / 2)
        close_gaps(t);
    for (size_t first = 0; first < t->count; first += GROUP_SLOTS) {
        if (t->group_due_ms[first / GROUP_SLOTS] > now_ms)
            continue;
        for (size_t i = first; i < first + GROUP_SLOTS && i < t->count; i++) {
            if (t->slots[i].due_ms <= now_ms)
                visit(t, i, watches, now_ms);
        }
        t->group_due_ms[first / GROUP_SLOTS] = UINT64_MAX;
        for (size_t i = first; i < first + GROUP_SLOTS && i < t->count; i++)
            set_due(t, i, t->slots[i].due_ms);
    }
}

void node_partitions_tick(struct node *n, uint64_t now_ms)
{
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (d->replicas->creations_retry_ms != 0 && now_ms >= d->replicas->creations_retry_ms) {
            d->replicas->creations_retry_ms = 0;
            node_creations_record(d);
        }
    }
    if (n->replicas->refresh_soon && n->replicas->partitions_closed == NULL) {
        n->replicas->refresh_soon = false;
        node_partitions_refresh_all(n);
    }
    if (n->replicas->partitions_closed == NULL)
        node_partitions_retry_blocked(n);
    node_refused_expire(n, now_ms);
    if (n->replicas->ticks != NULL)
        visit_due(n->replicas->ticks, now_ms);
    node_copies_tick(n, now_ms);
    for (size_t i = 0; i < n->dirs_count; i++) {
        node_trash_tick(&n->dirs[i], now_ms);
        node_origins_write(&n->dirs[i]);
    }
}
