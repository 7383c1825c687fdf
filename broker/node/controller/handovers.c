/* The controller's part in a planned change of leader (rule 4.16). The controller asks the leader
 * to hand over, and lets the change happen when the leader has responded or the time is over. An
 * automatic change happens only if the leader reports success. None of this state is replicated: a
 * new controller asks again. */
#include <uthash.h>

#include "broker/node/base/hold.h"
#include "broker/node/base/timeouts.h"
#include "broker/node/controller/private.h"
#include "broker/node/peer/rpc.h"
#include "proto/base/mutant.h"

enum {
    ITEMS_MAX = 1000, /* partitions per request, to keep the control link responsive */
    /* How long a handover stays valid. After that, the leader might acknowledge writes without its
     * followers again before the change of leader is committed. */
    VALID_MS = 2 * NODE_HANDOVER_MS,
    COPYING_MS_MAX = 6500, /* a request is repeated for this long while a follower makes progress */
};

struct key {
    struct kb_uuid topic_id;
    int32_t partition;
    int32_t leader_epoch;
    uint32_t must_succeed; /* 0 or 1; not a bool, because a hash key must have no padding */
};

struct handover {
    struct key key;
    struct request *request;
    struct handover *next; /* the next handover of the same request */
    bool succeeded;
    UT_hash_handle hh;
};

struct request {
    struct node *node;
    int32_t leader;
    uint64_t first_ms;
    uint64_t began_ms; /* of the last repeat */
    /* When the request is freed, so that its partitions can be requested again. */
    uint64_t forget_ms;
    bool must_succeed, sent, complete;
    struct node_calls call;
    struct handover *first;
    size_t count;
    TAILQ_ENTRY(request) entries;
};

struct node_handovers {
    struct node *node;
    struct handover *table;
    TAILQ_HEAD(request_list, request) requests; /* oldest first */
    struct kb_timer *timer;                     /* sends new requests, and frees expired ones */
    uint64_t forget_ms;                         /* the earliest forget_ms of the requests */
    /* The pause between a failed handover and the next. */
    uint64_t retry_ms;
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
    if (now_ms < all->forget_ms)
        return;
    all->forget_ms = UINT64_MAX;
    for (struct request *r = TAILQ_FIRST(&all->requests); r != NULL; r = next) {
        next = TAILQ_NEXT(r, entries);
        if (r->forget_ms <= now_ms)
            request_free(all, r);
        else if (r->forget_ms < all->forget_ms)
            all->forget_ms = r->forget_ms;
    }
}

static void note_successes(struct request *r, const Kvorum__HandoverResponse *response)
{
    size_t position = 0;
    size_t failed = 0;
    for (struct handover *h = r->first; h != NULL; h = h->next, position++) {
        h->succeeded = position < response->n_succeeded && response->succeeded[position];
        failed += !h->succeeded;
    }
    if (failed > 0)
        kb_log_info("controller",
                    "event=leader_return_postponed leader=%d partitions=%zu why=\"their in-sync "
                    "replicas are behind\"",
                    r->leader, failed);
}

static void send_request(struct request *r);

static void on_response(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                        struct kb_view payload)
{
    struct request *r = arg;
    struct node *n = r->node;
    if (m == NULL)
        return;
    if (m->handover_response->copying && node_now(n) < r->first_ms + COPYING_MS_MAX) {
        r->began_ms = node_now(n);
        r->forget_ms = r->began_ms + VALID_MS;
        send_request(r);
        return;
    }
    r->complete = true;
    if (r->must_succeed)
        note_successes(r, m->handover_response);
    node_holds_run(n); /* retries the commands that wait for a handover */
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
        KC_SET(w, topic_id, kc_uuid_field(&h->key.topic_id));
        KC_SET(w, partition, h->key.partition);
        KC_SET(w, leader_epoch, h->key.leader_epoch);
        request.items[request.n_items++] = w;
    }
    request.has_must_succeed = request.must_succeed = r->must_succeed;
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

static void on_timer(void *arg)
{
    struct node_handovers *all = arg;
    struct request *r = NULL;
    uint64_t now_ms = node_now(all->node);
    forget_before(all, now_ms);
    if (!TAILQ_EMPTY(&all->requests))
        kb_timer_arm(all->timer, all->forget_ms - now_ms);
    TAILQ_FOREACH(r, &all->requests, entries)
    {
        if (!r->sent)
            send_request(r);
    }
}

/* Returns a request to this leader that has not been sent yet, or a new one, so that the handovers
 * of one tick or command share a message. */
static struct request *unsent_request(struct node_handovers *all, int32_t leader, bool must_succeed)
{
    struct request *r = TAILQ_LAST(&all->requests, request_list);
    uint64_t now_ms = node_now(all->node);
    uint64_t kept_ms = must_succeed ? NODE_HANDOVER_MS + all->retry_ms : 0;
    for (; r != NULL && !r->sent; r = TAILQ_PREV(r, request_list, entries)) {
        if (r->leader == leader && r->must_succeed == must_succeed && r->count < ITEMS_MAX)
            return r;
    }
    r = kb_new(struct request);
    *r = (struct request){.node = all->node,
                          .leader = leader,
                          .first_ms = now_ms,
                          .began_ms = now_ms,
                          .forget_ms = now_ms + (kept_ms > VALID_MS ? kept_ms : VALID_MS),
                          .must_succeed = must_succeed};
    TAILQ_INSERT_TAIL(&all->requests, r, entries);
    if (r->forget_ms < all->forget_ms)
        all->forget_ms = r->forget_ms;
    kb_timer_arm(all->timer, 0);
    return r;
}

static enum meta_handover progress_of(const struct handover *h, uint64_t now_ms)
{
    const struct request *r = h->request;
    /* Without a response, the change goes ahead at the last tick before the time is over. */
    if (!r->must_succeed)
        return r->complete || now_ms + NODE_TICK_MS >= r->began_ms + NODE_HANDOVER_MS
                   ? META_HANDOVER_DONE
                   : META_HANDOVER_PENDING;
    if (now_ms >= r->began_ms + VALID_MS)
        return META_HANDOVER_FAILED;
    if (!r->complete)
        return META_HANDOVER_PENDING;
    return h->succeeded || KB_MUTANT("outage-return-despite-failure") ? META_HANDOVER_DONE
                                                                      : META_HANDOVER_FAILED;
}

enum meta_handover node_handovers_request(void *arg, const struct meta_partition *p, bool automatic)
{
    struct node_handovers *all = arg;
    const struct key key = {p->topic->id, p->index, p->leader_epoch, automatic};
    uint64_t now_ms = node_now(all->node);
    struct handover *h = NULL;
    if (KB_MUTANT("outage-handover-not-requested"))
        return META_HANDOVER_DONE;
    forget_before(all, now_ms);
    HASH_FIND(hh, all->table, &key, sizeof(key), h);
    if (h != NULL)
        return progress_of(h, now_ms);
    struct request *r = unsent_request(all, p->leader, automatic);
    h = kb_new(struct handover);
    *h = (struct handover){.key = key, .request = r, .next = r->first};
    r->first = h;
    r->count++;
    HASH_ADD(hh, all->table, key, sizeof(key), h);
    return META_HANDOVER_PENDING;
}

struct node_handovers *node_handovers_new(struct node *n, uint64_t retry_ms)
{
    struct node_handovers *all = kb_new(struct node_handovers);
    all->node = n;
    all->timer = kb_timer_new(n->env, on_timer, all);
    all->retry_ms = retry_ms;
    TAILQ_INIT(&all->requests);
    return all;
}

struct node_handovers *node_handovers_free(struct node_handovers *all)
{
    forget_before(all, UINT64_MAX);
    (void)kb_timer_free(all->timer);
    return kb_free(all);
}
