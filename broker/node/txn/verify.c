/* A partition leader asks the coordinator. The partitions of one Produce request share a message,
 * and with protocol 2 a record. */
#include "broker/node/txn/private.h"

struct verify_call {
    struct node *node;
    uint64_t deadline_ms;
    struct node_verification **items; /* of one producer; at least one */
    size_t count;
    size_t capacity;
    TAILQ_ENTRY(verify_call) entries;
};

static enum kw_error error_for_partition(int32_t error)
{
    switch (error) {
    case KW_NONE:
    case KW_TRANSACTION_ABORTABLE:
    case KW_INVALID_PRODUCER_ID_MAPPING:
        return (enum kw_error)error;
    case KW_PRODUCER_FENCED:
        return KW_INVALID_PRODUCER_EPOCH;
    default:
        return KW_COORDINATOR_NOT_AVAILABLE;
    }
}

/* Without a response, all items get this error. */
static void finish(struct verify_call *call, const Kvorum__TxnResponse *response,
                   enum kw_error error)
{
    for (size_t i = 0; i < call->count; i++) {
        if (response != NULL)
            node_verification_done(call->items[i], error_for_partition(response->errors[i]),
                                   response->coordinator_epoch);
        else
            node_verification_done(call->items[i], error, -1);
    }
    (void)kb_free(call->items);
    (void)kb_free(call);
}

static void on_response(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                        struct kb_view payload)
{
    struct verify_call *call = arg;
    struct node *n = call->node;
    if (m != NULL && m->txn_response->n_errors == call->count &&
        error_for_partition(m->txn_response->errors[0]) != KW_COORDINATOR_NOT_AVAILABLE) {
        finish(call, m->txn_response, KW_NONE);
    } else if (n->freeing || node_now(n) >= call->deadline_ms) {
        finish(call, NULL, KW_COORDINATOR_NOT_AVAILABLE);
    } else { /* a failover is usually shorter than the client's backoff */
        if (TAILQ_EMPTY(&n->transactions->failed))
            kb_timer_arm(n->transactions->retry_timer, NODE_TXN_RETRY_MS);
        TAILQ_INSERT_TAIL(&n->transactions->failed, call, entries);
    }
}

static void drop_lost_leaderships(struct verify_call *call)
{
    size_t kept = 0;
    for (size_t i = 0; i < call->count; i++) {
        if (call->items[i]->partition != NULL)
            call->items[kept++] = call->items[i];
        else
            node_verification_done(call->items[i], KW_NOT_LEADER_OR_FOLLOWER, -1);
    }
    call->count = kept;
}

static void send_call(struct verify_call *call)
{
    struct node *n = call->node;
    drop_lost_leaderships(call);
    if (call->count == 0) {
        finish(call, NULL, KW_COORDINATOR_NOT_AVAILABLE);
        return;
    }
    const struct node_verification *v = call->items[0];
    const struct meta_partition *home = coord_partition_of(n, &coord_transactions,
                                                           v->transactional_id);
    struct node_txn_item *items = kb_new_array(struct node_txn_item, call->count);
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__TxnVerifyRequest q = KVORUM__TXN_VERIFY_REQUEST__INIT;
    q.n_partitions = call->count;
    q.partitions = kb_new_array(Kvorum__TxnPartition *, call->count);
    for (size_t i = 0; i < call->count; i++) {
        const struct node_partition *p = call->items[i]->partition;
        q.partitions[i] = node_txn_item_fill(&items[i], node_partition_topic_id(p),
                                             node_partition_index(p));
    }
    q.has_transactional_id = true;
    q.transactional_id.data = (uint8_t *)kc_str(v->transactional_id.data);
    q.transactional_id.len = (size_t)v->transactional_id.size;
    KC_SET(&q, producer_id, v->producer_id);
    KC_SET(&q, producer_epoch, v->producer_epoch);
    KC_SET(&q, add, v->add);
    m.body_case = KVORUM__PEER_MESSAGE__BODY_TXN_VERIFY_REQUEST;
    m.txn_verify_request = &q;
    (void)node_call_send(n, (struct node_call){.node_id = home != NULL ? home->leader : -1,
                                               .request = &m,
                                               .done = on_response,
                                               .arg = call});
    (void)kb_free(q.partitions);
    (void)kb_free(items);
}

/* Calls that are queued meanwhile wait for the next event. */
static void drain(struct verify_calls *queue)
{
    struct verify_calls due = TAILQ_HEAD_INITIALIZER(due);
    struct verify_call *call = NULL;
    struct verify_call *next = NULL;
    TAILQ_CONCAT(&due, queue, entries);
    TAILQ_FOREACH_SAFE(call, &due, entries, next)
    {
        if (call->node->freeing)
            finish(call, NULL, KW_COORDINATOR_NOT_AVAILABLE);
        else
            send_call(call);
    }
}

static void on_timer(void *queue)
{
    drain(queue);
}

static bool can_join(const struct verify_call *call, const struct node_verification *v)
{
    const struct node_verification *first = call->items[0];
    return call->count < NODE_TXN_ITEMS_MAX && first->producer_id == v->producer_id &&
           first->producer_epoch == v->producer_epoch && first->add == v->add &&
           kw_str_equal(first->transactional_id, v->transactional_id);
}

void node_txn_verify(struct node_verification *v)
{
    struct node *n = node_partition_node(v->partition);
    struct verify_call *call = TAILQ_LAST(&n->transactions->unsent, verify_calls);
    if (call == NULL)
        kb_timer_arm(n->transactions->send_timer, 0);
    if (call == NULL || !can_join(call, v)) {
        call = kb_new(struct verify_call);
        call->node = n;
        call->deadline_ms = node_now(n) + NODE_TXN_VERIFY_WAIT_MS;
        TAILQ_INSERT_TAIL(&n->transactions->unsent, call, entries);
    }
    kb_array_reserve(call->items, call->count, call->capacity);
    call->items[call->count++] = v;
}

void node_txn_verify_start(struct node *n)
{
    struct node_transactions *t = n->transactions;
    TAILQ_INIT(&t->unsent);
    TAILQ_INIT(&t->failed);
    t->send_timer = kb_timer_new(n->env, on_timer, &t->unsent);
    t->retry_timer = kb_timer_new(n->env, on_timer, &t->failed);
}

void node_txn_verify_stop(struct node *n)
{
    struct node_transactions *t = n->transactions;
    drain(&t->unsent);
    drain(&t->failed);
    (void)kb_timer_free(t->send_timer);
    (void)kb_timer_free(t->retry_timer);
}
