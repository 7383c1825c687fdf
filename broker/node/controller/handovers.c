/* The controller's part in a planned move (rule 4.16). It asks the leader to hand over, and lets
 * the move happen when the leader has responded or the time is over. None of this is replicated: a
 * new controller asks again. */
#include <uthash.h>

#include "broker/node/base/hold.h"
#include "broker/node/base/timeouts.h"
#include "broker/node/controller/private.h"
#include "broker/node/peer/rpc.h"
#include "proto/base/mutant.h"

enum {
    ITEMS_MAX = 1000, /* per request, to keep the control link responsive */
    /* Later, the leader might acknowledge alone again before the move is committed. */
    VALID_MS = 2 * NODE_HANDOVER_MS,
};

struct key {
    struct kb_uuid topic_id;
    int32_t partition;
    int32_t leader_epoch;
};

struct handover {
    struct key key;
    struct request *request;
    struct handover *next; /* of that request */
    UT_hash_handle hh;
};

struct request {
    struct node *node;
    int32_t leader;
    uint64_t began_ms;
    bool sent, complete;
    struct node_calls call;
    struct handover *first;
    size_t count;
    TAILQ_ENTRY(request) entries;
};

struct node_handovers {
    struct node *node;
    struct handover *table;
    TAILQ_HEAD(request_list, request) requests; /* oldest first */
    struct kb_timer *send_timer;
};

static void request_free(struct node_handovers *all, struct request *r)
{
    struct handover *next = NULL;
    node_calls_cancel(&r->call);
    for (struct handover *h = r->first; h != NULL; h = next) {
        next = h->next;
        KB_ASSERT(all->table != NULL);
        HASH_DEL(all->table, h);
        (void)kb_free(h);
    }
    TAILQ_REMOVE(&all->requests, r, entries);
    (void)kb_free(r);
}

static void forget_before(struct node_handovers *all, uint64_t now_ms)
{
    struct request *next = NULL;
    for (struct request *r = TAILQ_FIRST(&all->requests);
         r != NULL && r->began_ms + VALID_MS <= now_ms; r = next) {
        next = TAILQ_NEXT(r, entries);
        request_free(all, r);
    }
}

static void on_response(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                        struct kb_view payload)
{
    struct request *r = arg;
    struct node *n = r->node;
    if (m == NULL)
        return;
    r->complete = true;
    node_holds_run(n); /* the commands that wait */
    node_controller_run_ticks(n);
}

static void send_request(struct request *r)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__HandoverRequest request = KVORUM__HANDOVER_REQUEST__INIT;
    Kvorum__HandoverRequest__Item *items = kb_new_array(Kvorum__HandoverRequest__Item, r->count);
    request.items = kb_new_array(Kvorum__HandoverRequest__Item *, r->count);
    for (const struct handover *h = r->first; h != NULL; h = h->next) {
        Kvorum__HandoverRequest__Item *w = &items[request.n_items];
        kvorum__handover_request__item__init(w);
        w->has_topic_id = w->has_partition = w->has_leader_epoch = true;
        w->topic_id = kc_uuid_field(&h->key.topic_id);
        w->partition = h->key.partition;
        w->leader_epoch = h->key.leader_epoch;
        request.items[request.n_items++] = w;
    }
    m.body_case = KVORUM__PEER_MESSAGE__BODY_HANDOVER_REQUEST;
    m.handover_request = &request;
    r->sent = true;
    (void)node_call_send(r->node, (struct node_call){.node_id = r->leader,
                                                     .request = &m,
                                                     .handle = &r->call,
                                                     .done = on_response,
                                                     .arg = r});
    (void)kb_free((void *)request.items);
    (void)kb_free(items);
}

static void on_send_timer(void *arg)
{
    struct node_handovers *all = arg;
    struct request *r = NULL;
    TAILQ_FOREACH(r, &all->requests, entries)
    {
        if (!r->sent)
            send_request(r);
    }
}

/* The moves of one tick or command travel together. */
static struct request *unsent_request(struct node_handovers *all, int32_t leader)
{
    struct request *r = TAILQ_LAST(&all->requests, request_list);
    for (; r != NULL && !r->sent; r = TAILQ_PREV(r, request_list, entries)) {
        if (r->leader == leader && r->count < ITEMS_MAX)
            return r;
    }
    r = kb_new(struct request);
    *r = (struct request){.node = all->node, .leader = leader, .began_ms = node_now(all->node)};
    TAILQ_INSERT_TAIL(&all->requests, r, entries);
    kb_timer_arm(all->send_timer, 0);
    return r;
}

bool node_handovers_may_move(void *arg, const struct meta_partition *p)
{
    struct node_handovers *all = arg;
    const struct key key = {p->topic->id, p->index, p->leader_epoch};
    uint64_t now_ms = node_now(all->node);
    struct handover *h = NULL;
    if (!meta_kvorum_at_least(all->node->image, META_KVORUM_V12) ||
        KB_MUTANT("outage-handover-not-requested"))
        return true;
    forget_before(all, now_ms);
    HASH_FIND(hh, all->table, &key, sizeof(key), h);
    if (h != NULL) /* the next tick would be too late */
        return h->request->complete ||
               now_ms + NODE_TICK_MS >= h->request->began_ms + NODE_HANDOVER_MS;
    struct request *r = unsent_request(all, p->leader);
    h = kb_new(struct handover);
    *h = (struct handover){.key = key, .request = r, .next = r->first};
    r->first = h;
    r->count++;
    HASH_ADD(hh, all->table, key, sizeof(key), h);
    return false;
}

struct node_handovers *node_handovers_new(struct node *n)
{
    struct node_handovers *all = kb_new(struct node_handovers);
    all->node = n;
    all->send_timer = kb_timer_new(n->env, on_send_timer, all);
    TAILQ_INIT(&all->requests);
    return all;
}

struct node_handovers *node_handovers_free(struct node_handovers *all)
{
    forget_before(all, UINT64_MAX);
    (void)kb_timer_free(all->send_timer);
    return kb_free(all);
}
