/* InitProducerId: producer ids, handed out from blocks of the controller. */
#include "broker/api/access/access.h"
#include "broker/api/txn/transactions.h"
#include "broker/node/lifecycle/lifecycle.h"

/* A request that waits for a block. */
struct ids_op {
    struct node_request *rq;
    api_producer_id_fn *fn;
    void *arg;
    TAILQ_ENTRY(ids_op) entries;
};
struct api_producer_ids {
    int64_t next;
    int32_t left;
    bool asking;
    TAILQ_HEAD(, ids_op) waits;
};

static void answer(struct node_request *rq, enum kw_error error, int64_t id, int16_t epoch)
{
    struct kw_init_producer_id_response resp;
    kw_init_producer_id_response_init(&resp);
    resp.error_code = (int16_t)error;
    resp.producer_id = id;
    resp.producer_epoch = epoch;
    node_request_respond(rq, &resp);
}

void api_producer_ids_free(struct node *n)
{
    api_state(n)->producer_ids = kb_free(api_state(n)->producer_ids);
}

static struct api_producer_ids *ids_of(struct node *n)
{
    if (api_state(n)->producer_ids == NULL) {
        api_state(n)->producer_ids = kb_new(struct api_producer_ids);
        TAILQ_INIT(&api_state(n)->producer_ids->waits);
    }
    return api_state(n)->producer_ids;
}

static void ask(struct node *n);

static void serve(struct node *n)
{
    struct api_producer_ids *t = ids_of(n);
    struct ids_op *op = NULL;
    while (t->left > 0 && (op = TAILQ_FIRST(&t->waits)) != NULL) {
        TAILQ_REMOVE(&t->waits, op, entries);
        t->left--;
        op->fn(op->rq, op->arg, t->next++);
    }
    if (!TAILQ_EMPTY(&t->waits))
        ask(n);
}

static void on_block(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                     struct kb_view payload)
{
    struct node *n = arg;
    struct api_producer_ids *t = api_state(n)->producer_ids;
    struct ids_op *op = NULL;
    t->asking = false;
    if (n->freeing)
        return;
    const Kvorum__ProducerIdsResponse *r = m != NULL ? m->producer_ids_response : NULL;
    if (r != NULL && r->error == KW_NONE && r->count > 0) {
        t->next = r->first;
        t->left = r->count;
        serve(n);
        return;
    }
    while ((op = TAILQ_FIRST(&t->waits)) != NULL) {
        TAILQ_REMOVE(&t->waits, op, entries);
        op->fn(op->rq, op->arg, -1);
    }
}

static void ask(struct node *n)
{
    if (api_state(n)->producer_ids->asking)
        return;
    api_state(n)->producer_ids->asking = true;
    node_lifecycle_producer_ids(n, on_block, n);
}

static void cancel(struct node_request *rq)
{
    struct ids_op *op = rq->op;
    TAILQ_REMOVE(&api_state(rq->node)->producer_ids->waits, op, entries);
}

static enum kw_error check_access(const struct node_request *rq, struct kw_str transactional_id)
{
    if (transactional_id.data != NULL)
        return api_check(rq, KW_ACL_WRITE, KW_ACL_TRANSACTIONAL_ID, transactional_id);
    if (node_allows_some(rq, KW_ACL_WRITE, KW_ACL_TOPIC))
        return KW_NONE;
    return api_check(rq, KW_ACL_IDEMPOTENT_WRITE, KW_ACL_CLUSTER, KW_ACL_CLUSTER_NAME);
}

void api_take_producer_id(struct node_request *rq, api_producer_id_fn *fn, void *arg)
{
    struct node *n = rq->node;
    struct ids_op *op = kb_arena_new(&rq->arena, struct ids_op);
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    *op = (struct ids_op){.rq = rq, .fn = fn, .arg = arg};
    node_request_attach(rq, op, cancel);
    TAILQ_INSERT_TAIL(&ids_of(n)->waits, op, entries);
    serve(n);
}

static void respond_with_id(struct node_request *rq, void *arg, int64_t id)
{
    (void)arg;
    if (id >= 0)
        answer(rq, KW_NONE, id, 0);
    else
        answer(rq, KW_COORDINATOR_LOAD_IN_PROGRESS, -1, -1); /* retriable: no controller now */
}

void api_init_producer_id(struct node_request *rq)
{
    const struct kw_init_producer_id_request *req = rq->message;
    enum kw_error denial = check_access(rq, req->transactional_id);
    if (denial != KW_NONE)
        answer(rq, denial, -1, -1);
    else if ((req->producer_id == -1) != (req->producer_epoch == -1))
        answer(rq, KW_INVALID_REQUEST, -1, -1);
    else if (req->transactional_id.data != NULL)
        api_init_transactions(rq, req);
    else
        api_take_producer_id(rq, respond_with_id, NULL);
}
