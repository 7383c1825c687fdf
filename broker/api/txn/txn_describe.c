/* DescribeTransactions and ListTransactions. */
#include <stdlib.h>

#include "broker/api/access/access.h"
#include "broker/api/txn/transactions.h"
#include "broker/node/coord/gather.h"
#include "broker/node/txn/txn.h"
#include "proto/base/regex.h"

/* ---- DescribeTransactions ---- */

static bool init_descriptions(struct node_request *rq,
                              const struct kw_describe_transactions_request *req,
                              enum kw_error error, struct kw_describe_transactions_response *ret)
{
    struct kw_describe_transactions_response_transaction_state *states =
        api_new_array(rq, struct kw_describe_transactions_response_transaction_state,
                      req->transactional_ids_count);
    if (states == NULL) {
        node_request_reject_no_memory(rq);
        return false;
    }
    for (int32_t i = 0; i < req->transactional_ids_count; i++) {
        states[i].transactional_id = req->transactional_ids[i];
        states[i].error_code = (int16_t)error;
    }
    *ret = (struct kw_describe_transactions_response){
        .transaction_states = states, .transaction_states_count = req->transactional_ids_count};
    return true;
}

static void fail_describe(struct node_request *rq, enum kw_error error)
{
    const struct kw_describe_transactions_request *req = rq->message;
    struct kw_describe_transactions_response resp;
    if (init_descriptions(rq, req, error, &resp))
        node_request_respond(rq, &resp);
}

static int describe(struct node_request *rq, const struct txn_record *r,
                    struct kw_describe_transactions_response_transaction_state *ret)
{
    int32_t *indexes = api_new_array(rq, int32_t, r->partitions_count);
    ret->topics = api_new_array(rq, struct kw_describe_transactions_response_topic,
                                r->partitions_count);
    ret->transaction_state = kw_str_of(txn_state_name(r->state));
    ret->transaction_timeout_ms = r->timeout_ms;
    ret->transaction_start_time_ms = r->start_ms;
    ret->producer_id = r->producer.id;
    ret->producer_epoch = r->producer.epoch;
    for (int32_t i = 0; !rq->arena.failed && i < r->partitions_count; i++) {
        if (!node_allows(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, r->partitions[i].topic))
            continue;
        if (txn_starts_topic(r, i))
            ret->topics[ret->topics_count++] = (struct kw_describe_transactions_response_topic){
                .topic = api_copy(rq, r->partitions[i].topic), .partitions = &indexes[i]};
        ret->topics[ret->topics_count - 1].partitions_count++;
        indexes[i] = r->partitions[i].index;
    }
    return rq->arena.failed ? -KB_ENOMEM : 0;
}

static struct kw_str describe_key(const void *request, int32_t i)
{
    return ((const struct kw_describe_transactions_request *)request)->transactional_ids[i];
}

static int describe_part(struct node_request *rq, const struct coord_gather *g, int32_t i,
                         struct coord_shard **ret)
{
    struct kw_describe_transactions_response *resp = g->body;
    struct kw_str id = describe_key(g->request, i);
    struct txn_record record;
    enum kw_error error = api_check(rq, KW_ACL_DESCRIBE, KW_ACL_TRANSACTIONAL_ID, id);
    if (error == KW_NONE && id.size == 0)
        error = KW_INVALID_REQUEST;
    *ret = error == KW_NONE ? coord_find(rq->node, &coord_transactions, id, &error) : NULL;
    if (*ret != NULL && txn_shard_describe(node_txn_state(*ret), id, &record))
        return describe(rq, &record, &resp->transaction_states[i]);
    resp->transaction_states[i].error_code = (int16_t)(*ret != NULL ? KW_TRANSACTIONAL_ID_NOT_FOUND
                                                                    : error);
    return 0;
}

void api_describe_transactions(struct node_request *rq)
{
    struct describe_op {
        struct kw_describe_transactions_request *req;
        struct kw_describe_transactions_response resp;
    } *op = kb_arena_new(&rq->arena, struct describe_op);
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->req = rq->message;
    if (init_descriptions(rq, op->req, KW_NONE, &op->resp))
        coord_gather(rq, &(struct coord_gather){.type = &coord_transactions,
                                                .count = op->req->transactional_ids_count,
                                                .part = describe_part,
                                                .key = describe_key,
                                                .request = op->req,
                                                .body = &op->resp,
                                                .fail = fail_describe});
}

/* ---- ListTransactions ---- */

enum { MATCH_STEPS_MAX = 200000000 }; /* of one request, so that it cannot stall the loop */

struct list_op {
    struct kw_list_transactions_response resp; /* first */
    int32_t capacity;                          /* of its transaction_states */
    struct kw_list_transactions_request *req;  /* with sorted producer ids */
    bool states[TXN_STATE_COUNT_];
    struct kb_regex *pattern; /* freed after each shard, because the request may then wait */
    uint64_t match_steps_left;
    int64_t now_ms;
};

static void fail_list(struct node_request *rq, enum kw_error error)
{
    /* Clients do not retry NOT_COORDINATOR here. */
    struct kw_list_transactions_response resp = {
        .error_code = (int16_t)(error == KW_NOT_COORDINATOR ? KW_COORDINATOR_LOAD_IN_PROGRESS
                                                            : error)};
    node_request_respond(rq, &resp);
}

static int compare_ids(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a;
    int64_t y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

static bool matches_pattern(struct list_op *op, struct kw_str id)
{
    struct kw_str source = op->req->transactional_id_pattern;
    int r = 0;
    if (op->pattern == NULL)
        r = kb_regex_compile(source.data, (size_t)source.size, &op->pattern, NULL);
    if (r == 0)
        r = kb_regex_match(op->pattern, id.data, (size_t)id.size, &op->match_steps_left);
    if (r < 0)
        op->resp.error_code = KW_INVALID_REGULAR_EXPRESSION;
    return r > 0;
}

static bool is_selected(struct list_op *op, const struct txn_record *r)
{
    const struct kw_list_transactions_request *req = op->req;
    if (req->state_filters_count > 0 && !op->states[r->state])
        return false;
    if (req->duration_filter >= 0 && r->start_ms >= op->now_ms - req->duration_filter)
        return false;
    if (req->producer_id_filters_count > 0 &&
        bsearch(&r->producer.id, req->producer_id_filters, (size_t)req->producer_id_filters_count,
                sizeof(int64_t), compare_ids) == NULL)
        return false;
    return req->transactional_id_pattern.size <= 0 || matches_pattern(op, r->id);
}

static void add_listing(struct node_request *rq, struct list_op *op, const struct txn_record *r)
{
    struct kw_list_transactions_response *resp = &op->resp;
    struct kw_list_transactions_response_transaction_state *list = resp->transaction_states;
    if (resp->transaction_states_count == op->capacity) {
        op->capacity = op->capacity * 2 + 16;
        list = api_new_array(rq, struct kw_list_transactions_response_transaction_state,
                             op->capacity);
        if (list == NULL)
            return;
        for (int32_t i = 0; i < resp->transaction_states_count; i++)
            list[i] = resp->transaction_states[i];
        resp->transaction_states = list;
    }
    list[resp->transaction_states_count++] =
        (struct kw_list_transactions_response_transaction_state){
            .transactional_id = api_copy(rq, r->id),
            .producer_id = r->producer.id,
            .transaction_state = kw_str_of(txn_state_name(r->state))};
}

static int list_part(struct node_request *rq, const struct coord_gather *g, int32_t i,
                     struct coord_shard **ret)
{
    struct list_op *op = g->body;
    const struct meta_topic *t = meta_image_topic(rq->node->image, NODE_TRANSACTIONS_TOPIC);
    struct node_partition *p = t != NULL ? node_partition_find(rq->node, &t->id, i) : NULL;
    const void *cursor = NULL;
    struct txn_record record;
    if (node_partition_shard(p) == NULL)
        return 0;
    const struct txn_shard *state = node_txn_state(node_partition_shard(p));
    if (state == NULL) {
        op->resp.error_code = KW_COORDINATOR_LOAD_IN_PROGRESS;
        return 0;
    }
    *ret = node_partition_shard(p);
    while (!rq->arena.failed && txn_shard_next(state, &cursor, &record)) {
        if (node_allows(rq, KW_ACL_DESCRIBE, KW_ACL_TRANSACTIONAL_ID, record.id) &&
            is_selected(op, &record))
            add_listing(rq, op, &record);
    }
    op->pattern = kb_regex_free(op->pattern);
    return rq->arena.failed ? -KB_ENOMEM : 0;
}

static void prepare_filters(struct list_op *op)
{
    struct kw_list_transactions_request *req = op->req;
    op->resp.unknown_state_filters = req->state_filters; /* compacted in place */
    for (int32_t i = 0; i < req->state_filters_count; i++) {
        struct kw_str name = req->state_filters[i];
        /* Kafka's two transient states, which no id has here. */
        bool known = kw_str_is(name, "Dead") || kw_str_is(name, "PrepareEpochFence");
        for (int state = 0; state < TXN_STATE_COUNT_; state++) {
            if (kw_str_is(name, txn_state_name((enum txn_state)state)))
                known = op->states[state] = true;
        }
        if (!known)
            req->state_filters[op->resp.unknown_state_filters_count++] = name;
    }
    if (req->producer_id_filters_count > 1)
        qsort(req->producer_id_filters, (size_t)req->producer_id_filters_count, sizeof(int64_t),
              compare_ids);
}

void api_list_transactions(struct node_request *rq)
{
    struct list_op *op = kb_arena_new(&rq->arena, struct list_op);
    const struct meta_topic *t = meta_image_topic(rq->node->image, NODE_TRANSACTIONS_TOPIC);
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->req = rq->message;
    struct kw_str pattern = op->req->transactional_id_pattern;
    if (pattern.size > 0 &&
        kb_regex_compile(pattern.data, (size_t)pattern.size, &op->pattern, NULL) < 0) {
        fail_list(rq, KW_INVALID_REGULAR_EXPRESSION);
        return;
    }
    op->pattern = kb_regex_free(op->pattern);
    op->match_steps_left = MATCH_STEPS_MAX;
    op->now_ms = node_latest_ms(rq->node);
    prepare_filters(op);
    coord_gather(rq, &(struct coord_gather){.type = &coord_transactions,
                                            .count = t != NULL ? (int32_t)t->partitions_count : 0,
                                            .part = list_part,
                                            .body = op,
                                            .fail = fail_list});
}
