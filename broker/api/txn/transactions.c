/* InitProducerId with a transactional id, AddOffsetsToTxn and EndTxn: one command each. */
#include "broker/api/txn/transactions.h"

#include "broker/api/access/access.h"
#include "broker/node/coord/gather.h"
#include "broker/node/coord/group.h"
#include "broker/node/txn/txn.h"
#include "broker/node/request/postpone.h"

bool api_txn_is_ready(struct node_request *rq, struct kw_str id)
{
    enum kw_error error = KW_NONE;
    return coord_find(rq->node, &coord_transactions, id, &error) != NULL ||
           !coord_wait_for_load(rq, &coord_transactions, id, error);
}

int16_t api_txn_error(const struct node_request *rq, enum kw_error error)
{
    int16_t version = rq->header.api_version;
    int fenced_since = rq->header.api_key == KW_API_INIT_PRODUCER_ID ? 4 : 2;
    if (error == KW_PRODUCER_FENCED && version < fenced_since)
        return KW_INVALID_PRODUCER_EPOCH;
    if (error == KW_TRANSACTION_ABORTABLE && version < 5) /* only AddPartitionsToTxn verifies */
        return KW_INVALID_TXN_STATE;
    return (int16_t)error;
}

static void respond(struct node_request *rq, enum kw_error error, struct txn_producer producer)
{
    int16_t code = api_txn_error(rq, error);
    if (rq->header.api_key == KW_API_INIT_PRODUCER_ID) {
        struct kw_init_producer_id_response resp = {
            .error_code = code, .producer_id = producer.id, .producer_epoch = producer.epoch};
        node_request_respond(rq, &resp);
    } else if (rq->header.api_key == KW_API_END_TXN) {
        struct kw_end_txn_response resp = {
            .error_code = code, .producer_id = producer.id, .producer_epoch = producer.epoch};
        node_request_respond(rq, &resp);
    } else {
        struct kw_add_offsets_to_txn_response resp = {.error_code = code};
        node_request_respond(rq, &resp);
    }
}

static void cancel(struct node_request *rq)
{
    node_txn_cancel(rq->op);
}

static void run(struct node_request *rq, struct node_txn_op *op)
{
    node_request_attach(rq, op, cancel);
    node_txn_run(rq->node, op);
}

static void on_producer_id(struct node_request *rq, void *arg, int64_t id)
{
    struct node_txn_op *op = arg;
    op->command.has_unused_id = true;
    op->command.unused_id = id;
    if (id < 0)
        respond(rq, KW_COORDINATOR_LOAD_IN_PROGRESS, TXN_NO_PRODUCER);
    else
        run(rq, op);
}

static void take_producer_id(struct node_request *rq)
{
    api_take_producer_id(rq, on_producer_id, rq->op);
}

static void on_done(struct node_txn_op *op)
{
    struct node_request *rq = op->user;
    if (op->result.outcome == TXN_NEEDS_ID)
        node_request_yield(rq, take_producer_id);
    else if (op->result.outcome == TXN_LATE)
        node_request_confirm_sender(rq);
    else
        respond(rq, op->result.error, op->result.producer);
}

static void start(struct node_request *rq, struct txn_command command)
{
    struct node_txn_op *op = kb_arena_new(&rq->arena, struct node_txn_op);
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    command.connection = node_request_connection(rq);
    *op = (struct node_txn_op){
        .command = command, .client_host = rq->client_host, .done = on_done, .user = rq};
    op->sender = node_request_sender(rq, command.id);
    if (command.id.size == 0)
        respond(rq, KW_INVALID_REQUEST, TXN_NO_PRODUCER);
    else if (api_txn_is_ready(rq, command.id))
        run(rq, op);
}

void api_init_transactions(struct node_request *rq, const struct kw_init_producer_id_request *req)
{
    start(rq, (struct txn_command){.kind = TXN_INIT,
                                   .id = req->transactional_id,
                                   .producer = {req->producer_id, req->producer_epoch},
                                   .timeout_ms = req->transaction_timeout_ms});
}

void api_end_txn(struct node_request *rq)
{
    const struct kw_end_txn_request *req = rq->message;
    if (!node_authorize(rq, KW_ACL_WRITE, KW_ACL_TRANSACTIONAL_ID, req->transactional_id)) {
        respond(rq, KW_TRANSACTIONAL_ID_AUTHORIZATION_FAILED, TXN_NO_PRODUCER);
        return;
    }
    start(rq, (struct txn_command){.kind = TXN_END,
                                   .id = req->transactional_id,
                                   .producer = {req->producer_id, req->producer_epoch},
                                   .commit = req->committed,
                                   .v2 = rq->header.api_version >= 5});
}

/* ---- AddOffsetsToTxn ---- */

struct add_offsets {
    struct api_question question;
    struct kw_add_offsets_to_txn_request *req;
    struct txn_partition partition;
};

/* A producer sends this before it looks for the group's coordinator, which creates the topic. */
static void add_offsets(struct node_request *rq)
{
    struct add_offsets *op = rq->op;
    if (meta_image_topic(rq->node->image, NODE_OFFSETS_TOPIC) == NULL &&
        api_waits_until(rq, api_creation_until(&op->question, NODE_OFFSETS_TOPIC), add_offsets))
        return;
    const struct meta_partition *p = coord_partition_of(rq->node, &coord_groups, op->req->group_id);
    if (p == NULL) {
        respond(rq, KW_COORDINATOR_NOT_AVAILABLE, TXN_NO_PRODUCER);
        return;
    }
    op->partition = (struct txn_partition){KW_STR(NODE_OFFSETS_TOPIC), p->index};
    start(rq, (struct txn_command){.kind = TXN_ADD,
                                   .id = op->req->transactional_id,
                                   .producer = {op->req->producer_id, op->req->producer_epoch},
                                   .partitions = &op->partition,
                                   .partitions_count = 1});
}

void api_add_offsets_to_txn(struct node_request *rq)
{
    struct add_offsets *op = kb_arena_new(&rq->arena, struct add_offsets);
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->req = rq->message;
    enum kw_error denial = api_check_txn_group(rq, op->req->transactional_id, op->req->group_id);
    if (denial != KW_NONE) {
        respond(rq, denial, TXN_NO_PRODUCER);
        return;
    }
    api_question_init(&op->question, rq->node);
    rq->op = op;
    add_offsets(rq);
}
