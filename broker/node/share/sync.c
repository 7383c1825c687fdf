/* Loads and writes a group's share partitions. All that changed in one round of the loop, or while
 * the pipeline was full, shares one request and one batch in the coordinator's log. */
#include "broker/node/share/private.h"

enum { CALLS_MAX = 4 };

struct sent {
    struct node_share_partition *partition; /* referenced, which keeps the group too */
    uint64_t generation;
    int64_t version; /* 0 for a load */
};

struct sync_call {
    struct node_share_group *group;
    uint64_t round;
    struct sent *sent;
    size_t count, capacity;
};

static void schedule(struct node_share_group *g)
{
    if (!TAILQ_EMPTY(&g->queue) && g->calls < CALLS_MAX && !kb_timer_armed(g->send_timer))
        kb_timer_arm(g->send_timer, 0);
}

void node_share_sync_add(struct node_share_partition *sp)
{
    if (!sp->queued)
        TAILQ_INSERT_TAIL(&sp->group->queue, sp, queue_entries);
    sp->queued = true;
    schedule(sp->group);
}

void node_share_sync_remove(struct node_share_partition *sp)
{
    if (sp->queued)
        TAILQ_REMOVE(&sp->group->queue, sp, queue_entries);
    sp->queued = false;
}

/* Give up on all calls in flight. Snapshots are complete, so the newest replaces any lost one. */
static void start_round(struct node_share_group *g)
{
    g->round++;
    g->calls = 0;
    for (struct node_share_partition *sp = g->partitions; sp != NULL; sp = sp->hh.next) {
        if (sp->phase == SHARE_LOADING ||
            (sp->phase == SHARE_ACTIVE && sp->committed_version < sp->state.version))
            node_share_sync_add(sp);
    }
}

static void take_result(const struct sent *sent, const Kvorum__ShareItem *result)
{
    struct node_share_partition *sp = sent->partition;
    if (sp->generation != sent->generation)
        return;
    if (result->error != KW_NONE)
        node_share_unload(sp);
    else if (sent->version == 0)
        node_share_loaded(sp, result->state_epoch, kc_view(&result->state));
    else
        node_share_committed(sp, sent->version);
    if (result->error == KW_FENCED_STATE_EPOCH) /* usually a reset, so load it again at once */
        node_share_wake(sp);
}

static void on_response(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                        struct kb_view payload)
{
    struct sync_call *call = arg;
    struct node_share_group *g = call->group;
    bool current = call->round == g->round && !g->node->freeing;
    (void)frame;
    (void)payload;
    if (current && node_share_call_error(m) == KW_NONE &&
        m->share_response->n_items == call->count) {
        g->calls--;
        for (size_t i = 0; i < call->count; i++)
            take_result(&call->sent[i], m->share_response->items[i]);
        schedule(g);
    } else if (current) {
        kb_timer_arm(g->send_timer, SHARE_RETRY_MS);
        start_round(g);
    }
    for (size_t i = 0; i < call->count; i++)
        node_share_partition_unref(call->sent[i].partition);
    (void)kb_free(call->sent);
    (void)kb_free(call);
}

static void add_partition(struct sync_call *call, struct share_items *items,
                          struct node_share_partition *sp)
{
    struct kb_buf snapshot = {0};
    bool writes = sp->phase == SHARE_ACTIVE;
    KB_ASSERT(writes || sp->phase == SHARE_LOADING);
    if (writes)
        share_snapshot_write(&sp->state, node_share_group_config(sp->group)->rules.delivery_limit,
                             sp->leader_epoch, &snapshot);
    Kvorum__ShareItem *item = share_items_add(items, &sp->key,
                                              kb_view_of(snapshot.data, snapshot.size));
    kb_buf_release(&snapshot);
    item->leader_epoch = sp->load_epoch;
    item->state_epoch = sp->state_epoch;
    item->version = writes ? sp->state.version : 0;
    kb_array_reserve(call->sent, call->count, call->capacity);
    call->sent[call->count++] = (struct sent){node_share_partition_ref(sp), sp->generation,
                                              item->version};
    sp->sent_ms = node_now(sp->group->node);
    node_share_sync_remove(sp);
}

void node_share_sync_send(void *group)
{
    struct node_share_group *g = group;
    const struct meta_partition *home = coord_partition_of(g->node, &coord_share_state, g->id);
    struct share_items items = {0};
    /* The former coordinator may be frozen, and its link would take seconds to close. */
    if (home != NULL && home->leader_epoch != g->coordinator_epoch) {
        g->coordinator_epoch = home->leader_epoch;
        start_round(g);
    }
    if (TAILQ_EMPTY(&g->queue) || g->calls >= CALLS_MAX)
        return;
    struct sync_call *call = kb_new(struct sync_call);
    call->group = g;
    call->round = g->round;
    while (!TAILQ_EMPTY(&g->queue) && items.count < SHARE_ITEMS_MAX &&
           items.snapshot_bytes < SHARE_SNAPSHOTS_BYTES)
        add_partition(call, &items, TAILQ_FIRST(&g->queue));
    g->calls++;
    node_share_call(g->node,
                    &(struct share_call){.kind = SHARE_CALL_SYNC, .group = g->id, .items = &items},
                    on_response, call);
    share_items_release(&items);
    schedule(g);
}
