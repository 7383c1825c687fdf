#include "broker/node/partition/handover.h"

#include "broker/node/base/timeouts.h"
#include "broker/node/partition/private.h"
#include "proto/base/minmax.h"

enum {
    CHECK_MS = 5,
    /* How long a partition stays handed over. The controller decides within 2 * NODE_HANDOVER_MS,
     * and the rest is for committing its decision. */
    LASTS_MS = 5 * NODE_HANDOVER_MS,
};

struct item {
    struct kb_uuid topic_id;
    int32_t index;
    int32_t leader_epoch;
    size_t position; /* the item's index in the request */
};

/* A handover request from the controller that waits for its response. */
struct handover_wait {
    struct node_reply reply;
    uint64_t began_ms;
    bool must_succeed;
    struct item *items; /* the partitions whose handover is not complete */
    size_t count;
    protobuf_c_boolean *succeeded; /* indexed by item.position */
    size_t succeeded_count;
    LIST_ENTRY(handover_wait) entries;
};

struct node_handover_waits {
    LIST_HEAD(, handover_wait) list;
    struct kb_timer *timer;
};

bool node_partition_hands_over(void *partition)
{
    const struct node_partition *p = partition;
    return p->node->state == NODE_STOPPING ||
           (p->handover_until_ms != 0 && rep_leader_epoch(p->rep) <= p->handover_epoch &&
            node_now(p->node) < p->handover_until_ms);
}

bool node_handover_is_awaited(const struct node *n, uint64_t began_ms, uint64_t now_ms)
{
    KB_ASSERT(n->state == NODE_STOPPING);
    for (const struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        if (p->state == NODE_PARTITION_OPEN && rep_is_leader(p->rep) &&
            !rep_is_handed_over(p->rep) &&
            now_ms < kb_max(began_ms, rep_handover_advanced_ms(p->rep)) + NODE_HANDOVER_MS)
            return true;
    }
    return false;
}

static void hold(struct node_partition *p, int32_t leader_epoch, uint64_t until_ms)
{
    if (p->handover_epoch < leader_epoch)
        p->handover_epoch = leader_epoch;
    if (p->handover_until_ms < until_ms)
        p->handover_until_ms = until_ms;
}

/* Begins or continues one partition's handover, and returns whether it is complete. The
 * controller's image may be ahead of this broker's, so the leader epoch or even the replica may
 * appear here only later. */
static bool advance_handover(struct node *n, struct handover_wait *w, const struct item *item)
{
    struct node_partition *p = node_partition_find(n, &item->topic_id, item->index);
    if (p == NULL)
        return false;
    if (rep_leader_epoch(p->rep) > item->leader_epoch)
        return true;
    /* A handover makes producers wait for the followers. So an optional one does not begin while
     * the ISR lags, and lasts only a short time unless it succeeds. */
    if (w->must_succeed && !rep_isr_has_caught_up(p->rep, node_now(n)))
        return false;
    bool succeeded = rep_leader_epoch(p->rep) == item->leader_epoch && rep_is_handed_over(p->rep);
    hold(p, item->leader_epoch,
         w->began_ms + (succeeded || !w->must_succeed ? LASTS_MS : NODE_HANDOVER_MS));
    w->succeeded[item->position] = succeeded;
    return succeeded;
}

/* Whether the controller should wait longer. It learns that halfway through its wait. */
static bool is_still_copying(struct node *n, const struct handover_wait *w)
{
    if (w->must_succeed || node_now(n) < w->began_ms + NODE_HANDOVER_MS / 2)
        return false;
    for (size_t i = 0; i < w->count; i++) {
        const struct item *item = &w->items[i];
        const struct node_partition *p = node_partition_find(n, &item->topic_id, item->index);
        if (p != NULL && rep_is_leader(p->rep) && rep_handover_advanced_ms(p->rep) > w->began_ms)
            return true;
    }
    return false;
}

static void wait_free(struct handover_wait *w)
{
    LIST_REMOVE(w, entries);
    (void)kb_free(w->items);
    (void)kb_free(w->succeeded);
    (void)kb_free(w);
}

static void respond_if_complete(struct node *n, struct handover_wait *w)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__HandoverResponse response = KVORUM__HANDOVER_RESPONSE__INIT;
    size_t waiting = 0;
    for (size_t i = 0; i < w->count; i++) {
        if (!advance_handover(n, w, &w->items[i]))
            w->items[waiting++] = w->items[i];
    }
    w->count = waiting;
    response.has_copying = response.copying = is_still_copying(n, w);
    if (waiting > 0 && !response.copying && node_now(n) < w->began_ms + NODE_HANDOVER_MS) {
        kb_timer_arm(n->replicas->handover_waits->timer, CHECK_MS);
        return;
    }
    if (w->must_succeed) {
        response.succeeded = w->succeeded;
        response.n_succeeded = w->succeeded_count;
    }
    m.body_case = KVORUM__PEER_MESSAGE__BODY_HANDOVER_RESPONSE;
    m.handover_response = &response;
    node_reply_send(n, &w->reply, &m, NULL);
    wait_free(w);
}

static void on_timer(void *arg)
{
    struct node *n = arg;
    struct handover_wait *next = NULL;
    for (struct handover_wait *w = LIST_FIRST(&n->replicas->handover_waits->list); w != NULL;
         w = next) {
        next = LIST_NEXT(w, entries);
        respond_if_complete(n, w);
    }
}

void node_handover_serve(struct node *n, const struct node_message *msg)
{
    const Kvorum__HandoverRequest *request = msg->m->handover_request;
    struct handover_wait *w = kb_new(struct handover_wait);
    w->reply = msg->reply;
    w->began_ms = node_now(n);
    w->must_succeed = request->must_succeed;
    w->items = kb_new_array(struct item, request->n_items);
    w->succeeded = kb_new_array(protobuf_c_boolean, request->n_items);
    w->succeeded_count = request->n_items;
    for (size_t i = 0; i < request->n_items; i++) {
        const Kvorum__HandoverRequest__Item *q = request->items[i];
        struct item item = {.index = q->partition, .leader_epoch = q->leader_epoch, .position = i};
        if (kc_uuid_get(q->has_topic_id, &q->topic_id, &item.topic_id) == 0)
            w->items[w->count++] = item;
    }
    if (n->replicas->handover_waits == NULL) {
        n->replicas->handover_waits = kb_new(struct node_handover_waits);
        n->replicas->handover_waits->timer = kb_timer_new(n->env, on_timer, n);
    }
    LIST_INSERT_HEAD(&n->replicas->handover_waits->list, w, entries);
    respond_if_complete(n, w);
}

void node_handover_waits_free(struct node *n)
{
    struct node_handover_waits *all = n->replicas->handover_waits;
    struct handover_wait *next = NULL;
    if (all == NULL)
        return;
    for (struct handover_wait *w = LIST_FIRST(&all->list); w != NULL; w = next) {
        next = LIST_NEXT(w, entries);
        wait_free(w);
    }
    (void)kb_timer_free(all->timer);
    n->replicas->handover_waits = kb_free(all);
}
