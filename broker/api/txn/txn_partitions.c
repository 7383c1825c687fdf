/* AddPartitionsToTxn. Producers send one transaction. From v4 a request has several, and may only
 * verify them; Kafka's brokers send that form, while ours use a peer message. */
#include "broker/api/access/access.h"
#include "broker/api/txn/transactions.h"
#include "broker/node/txn/txn.h"
#include "broker/node/request/postpone.h"
#include "coordinator/metadata/policy.h"

/* The transactions run one after the other. */
struct add_op {
    struct node_txn_op txn; /* first */
    struct node_request *rq;
    struct kw_add_partitions_to_txn_request *req;
    struct kw_add_partitions_to_txn_request_transaction single; /* below v4 */
    struct kw_add_partitions_to_txn_response resp;
    struct kw_add_partitions_to_txn_response_partition *results; /* of the running command */
};

static void run_next(struct node_request *rq);

static void proceed(struct add_op *op)
{
    struct kw_add_partitions_to_txn_response *resp = &op->resp;
    if (resp->results_by_transaction_count < op->req->transactions_count) {
        node_request_yield(op->rq, run_next);
        return;
    }
    if (op->rq->header.api_version < 4) {
        resp->results_by_topic_v3_and_below = resp->results_by_transaction->topic_results;
        resp->results_by_topic_v3_and_below_count = op->single.topics_count;
        resp->results_by_transaction_count = 0;
    }
    node_request_respond(op->rq, resp);
}

static void on_done(struct node_txn_op *txn)
{
    struct add_op *op = (struct add_op *)txn;
    if (txn->result.outcome == TXN_LATE) {
        node_request_confirm_sender(op->rq);
        return;
    }
    for (int32_t i = 0; i < txn->command.partitions_count; i++)
        op->results[i].partition_error_code =
            api_txn_error(op->rq, txn_partition_error(&txn->command, &txn->result, i));
    proceed(op);
}

/* Fill in the command, and the response except for its errors. False: the arena is full. */
static bool prepare(struct add_op *op, const struct kw_add_partitions_to_txn_request_transaction *q,
                    struct kw_add_partitions_to_txn_response_transaction *ret)
{
    struct node_request *rq = op->rq;
    int32_t count = 0;
    for (int32_t i = 0; i < q->topics_count; i++)
        count += q->topics[i].partitions_count;
    struct txn_partition *list = api_new_array(rq, struct txn_partition, count);
    op->results = api_new_array(rq, struct kw_add_partitions_to_txn_response_partition, count);
    op->txn.command = (struct txn_command){
        .kind = q->verify_only ? TXN_VERIFY : TXN_ADD,
        .id = q->transactional_id,
        .producer = {q->producer_id, q->producer_epoch},
        .partitions = list,
        .partitions_count = count,
        .verified = api_new_array(rq, bool, count),
        .connection = rq->header.api_version < 4 ? node_request_connection(rq) : 0,
    };
    ret->transactional_id = q->transactional_id;
    ret->topic_results_count = q->topics_count;
    ret->topic_results = api_new_array(rq, struct kw_add_partitions_to_txn_response_topic,
                                       q->topics_count);
    for (int32_t i = 0, next = 0; !rq->arena.failed && i < q->topics_count; i++) {
        const struct kw_add_partitions_to_txn_request_topic *t = &q->topics[i];
        ret->topic_results[i] = (struct kw_add_partitions_to_txn_response_topic){
            .name = t->name,
            .results_by_partition = &op->results[next],
            .results_by_partition_count = t->partitions_count};
        for (int32_t k = 0; k < t->partitions_count; k++) {
            op->results[next].partition_index = t->partitions[k];
            list[next++] = (struct txn_partition){t->name, t->partitions[k]};
        }
    }
    return !rq->arena.failed;
}

static enum kw_error check_partition(struct node_request *rq, const struct txn_partition *p)
{
    if (rq->header.api_version < 4 && !node_authorize(rq, KW_ACL_WRITE, KW_ACL_TOPIC, p->topic))
        return KW_TOPIC_AUTHORIZATION_FAILED;
    const struct meta_topic *t = api_topic(rq, p->topic, NULL);
    if (meta_topic_partition(t, p->index) == NULL)
        return KW_UNKNOWN_TOPIC_OR_PARTITION;
    /* Offsets join through AddOffsetsToTxn, and nothing else of an internal topic may. */
    bool offsets = rq->header.api_version >= 4 && kw_str_is(p->topic, NODE_OFFSETS_TOPIC);
    return offsets ? KW_NONE
                   : meta_topic_permits(rq->node->image, t, META_OP_JOIN_TRANSACTION).error;
}

static enum kw_error check_id(struct node_request *rq, struct kw_str id)
{
    if (rq->header.api_version < 4 &&
        !node_authorize(rq, KW_ACL_WRITE, KW_ACL_TRANSACTIONAL_ID, id))
        return KW_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    return id.size == 0 ? KW_INVALID_REQUEST : KW_NONE;
}

/* One bad partition fails all. */
static bool check_partitions(struct add_op *op)
{
    const struct txn_command *c = &op->txn.command;
    enum kw_error id_error = check_id(op->rq, c->id);
    bool passed = id_error == KW_NONE;
    for (int32_t i = 0; i < c->partitions_count; i++) {
        enum kw_error error = id_error != KW_NONE ? id_error
                                                  : check_partition(op->rq, &c->partitions[i]);
        op->results[i].partition_error_code =
            (int16_t)(error != KW_NONE ? error : KW_OPERATION_NOT_ATTEMPTED);
        passed = passed && error == KW_NONE;
    }
    return passed;
}

static void run_next(struct node_request *rq)
{
    struct add_op *op = rq->op;
    int32_t i = op->resp.results_by_transaction_count++;
    if (!prepare(op, &op->req->transactions[i], &op->resp.results_by_transaction[i]))
        node_request_reject_no_memory(rq);
    else if (check_partitions(op))
        node_txn_run(rq->node, &op->txn);
    else
        proceed(op);
}

static void cancel(struct node_request *rq)
{
    node_txn_cancel(rq->op);
}

static void unify_versions(struct add_op *op)
{
    struct kw_add_partitions_to_txn_request *req = op->req;
    op->single = (struct kw_add_partitions_to_txn_request_transaction){
        .transactional_id = req->v3_and_below_transactional_id,
        .producer_id = req->v3_and_below_producer_id,
        .producer_epoch = req->v3_and_below_producer_epoch,
        .topics = req->v3_and_below_topics,
        .topics_count = req->v3_and_below_topics_count,
    };
    req->transactions = &op->single;
    req->transactions_count = 1;
}

void api_add_partitions_to_txn(struct node_request *rq)
{
    struct add_op *op = kb_arena_new(&rq->arena, struct add_op);
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->req = rq->message;
    if (rq->header.api_version < 4) {
        unify_versions(op);
        if (!api_txn_is_ready(rq, op->single.transactional_id))
            return;
    } else if (!node_authorize_cluster(rq, KW_ACL_CLUSTER_ACTION)) {
        op->resp.error_code = KW_CLUSTER_AUTHORIZATION_FAILED;
        node_request_respond(rq, &op->resp);
        return;
    }
    op->rq = rq;
    op->txn.client_host = rq->client_host;
    op->txn.done = on_done;
    op->resp.results_by_transaction = api_new_array(
        rq, struct kw_add_partitions_to_txn_response_transaction, op->req->transactions_count);
    node_request_attach(rq, op, cancel);
    if (op->resp.results_by_transaction == NULL)
        node_request_reject_no_memory(rq);
    else if (op->req->transactions_count > 0)
        run_next(rq);
    else
        proceed(op);
}
