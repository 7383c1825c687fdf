/* TxnOffsetCommit: verifies with the transaction coordinator that a marker will follow, then runs
 * as an OffsetCommit whose records belong to the transaction. */
#include "broker/api/access/access.h"
#include "broker/node/coord/gather.h"
#include "broker/node/coord/group.h"
#include "broker/node/partition/verify.h"

enum {
    VERSION_ABORTABLE = 4, /* knows TRANSACTION_ABORTABLE */
    VERSION_ADDS = 5,      /* transaction protocol 2: no AddOffsetsToTxn came first */
    VERSION_TOPIC_IDS = 6,
    /* The versions of OffsetCommit with the same topic naming and error codes. */
    COMMIT_BY_NAME = 8,
    COMMIT_BY_ID = 10,
};

struct commit_op {
    struct node_verify_op verify;
    struct kw_offset_commit_request commit;
    struct kw_txn_offset_commit_response response;
};

static bool prepare_topic(struct node_request *rq,
                          const struct kw_txn_offset_commit_request_topic *q,
                          struct kw_offset_commit_request_topic *commit,
                          struct kw_txn_offset_commit_response_topic *response)
{
    commit->name = response->name = q->name;
    commit->topic_id = response->topic_id = q->topic_id;
    commit->partitions_count = response->partitions_count = q->partitions_count;
    commit->partitions = api_new_array(rq, struct kw_offset_commit_request_partition,
                                       q->partitions_count);
    response->partitions = api_new_array(rq, struct kw_txn_offset_commit_response_partition,
                                         q->partitions_count);
    if (commit->partitions == NULL || response->partitions == NULL)
        return false;
    for (int32_t k = 0; k < q->partitions_count; k++) {
        const struct kw_txn_offset_commit_request_partition *p = &q->partitions[k];
        response->partitions[k].partition_index = p->partition_index;
        commit->partitions[k] = (struct kw_offset_commit_request_partition){
            .partition_index = p->partition_index,
            .committed_offset = p->committed_offset,
            .committed_leader_epoch = p->committed_leader_epoch,
            .committed_metadata = p->committed_metadata,
        };
    }
    return true;
}

static enum kw_error check_topic(struct node_request *rq, void *item)
{
    const struct kw_txn_offset_commit_request_topic *t = item;
    bool by_id = rq->header.api_version >= VERSION_TOPIC_IDS;
    return api_check_topic(rq, KW_ACL_READ, by_id ? kw_str_null() : t->name, &t->topic_id);
}

/* Appends the topics that the user may not read to the response, after the topics of the commit. */
static bool add_denied(struct node_request *rq, const struct api_denied *denied,
                       struct kw_txn_offset_commit_response *response)
{
    const struct kw_txn_offset_commit_request_topic *items = denied->items;
    struct kw_offset_commit_request_topic unused;
    API_GROW(rq, response->topics, denied->count);
    for (int32_t i = 0; !rq->arena.failed && i < denied->count; i++) {
        struct kw_txn_offset_commit_response_topic *t = &response->topics[response->topics_count++];
        bool ok = prepare_topic(rq, &items[i], &unused, t);
        for (int32_t k = 0; ok && k < t->partitions_count; k++)
            t->partitions[k].error_code = denied->errors[i];
    }
    return !rq->arena.failed;
}

/* NULL when the request's arena is full. */
static struct commit_op *prepare(struct node_request *rq,
                                 const struct kw_txn_offset_commit_request *req)
{
    struct commit_op *op = kb_arena_new(&rq->arena, struct commit_op);
    if (op == NULL)
        return NULL;
    kw_offset_commit_request_init(&op->commit);
    kw_txn_offset_commit_response_init(&op->response);
    op->commit.group_id = req->group_id;
    op->commit.generation_id_or_member_epoch = req->generation_id_or_member_epoch;
    op->commit.member_id = req->member_id;
    op->commit.group_instance_id = req->group_instance_id;
    op->commit.topics_count = op->response.topics_count = req->topics_count;
    op->commit.topics = api_new_array(rq, struct kw_offset_commit_request_topic, req->topics_count);
    op->response.topics = api_new_array(rq, struct kw_txn_offset_commit_response_topic,
                                        req->topics_count);
    bool ok = op->commit.topics != NULL && op->response.topics != NULL;
    for (int32_t i = 0; ok && i < req->topics_count; i++)
        ok = prepare_topic(rq, &req->topics[i], &op->commit.topics[i], &op->response.topics[i]);
    return ok ? op : NULL;
}

static enum kw_error client_error(enum kw_error error, int16_t version)
{
    if (error == KW_NOT_LEADER_OR_FOLLOWER)
        return KW_NOT_COORDINATOR;
    if (error == KW_TRANSACTION_ABORTABLE && version < VERSION_ABORTABLE)
        return KW_INVALID_TXN_STATE;
    if (error == KW_COORDINATOR_LOAD_IN_PROGRESS && version < 2) /* fatal to them (KAFKA-7296) */
        return KW_COORDINATOR_NOT_AVAILABLE;
    return error;
}

static void fail(struct node_request *rq, enum kw_error error)
{
    struct commit_op *op = rq->op;
    for (int32_t i = 0; i < op->commit.topics_count; i++) {
        struct kw_txn_offset_commit_response_topic *t = &op->response.topics[i];
        for (int32_t k = 0; k < t->partitions_count; k++)
            t->partitions[k].error_code = (int16_t)client_error(error, rq->header.api_version);
    }
    node_request_respond(rq, &op->response);
}

/* A commit that names only unknown partitions must not open a transaction. False if one is known.
 */
static bool refuse_unknown(struct node_request *rq, struct commit_op *op)
{
    bool by_id = rq->header.api_version >= VERSION_TOPIC_IDS;
    for (int32_t i = 0; i < op->commit.topics_count; i++) {
        struct kw_txn_offset_commit_response_topic *w = &op->response.topics[i];
        const struct meta_topic *t = api_topic(rq, by_id ? kw_str_null() : w->name, &w->topic_id);
        for (int32_t k = 0; k < w->partitions_count; k++) {
            if (meta_topic_partition(t, w->partitions[k].partition_index) != NULL)
                return false;
            w->partitions[k].error_code = t == NULL && by_id ? KW_UNKNOWN_TOPIC_ID
                                                             : KW_UNKNOWN_TOPIC_OR_PARTITION;
        }
    }
    node_request_respond(rq, &op->response);
    return true;
}

static void commit(struct node_request *rq)
{
    struct commit_op *op = rq->op;
    const struct coord_producer producer = {op->verify.producer_id, op->verify.producer_epoch};
    int16_t version = rq->header.api_version >= VERSION_TOPIC_IDS ? COMMIT_BY_ID : COMMIT_BY_NAME;
    struct kw_offset_commit_response result;
    struct coord_effects fx;
    enum kw_error error = KW_NONE;
    struct coord_shard *s = coord_find_writable(rq->node, &coord_groups, op->commit.group_id,
                                                &error);
    if (s != NULL)
        error = coord_partition(s) == op->verify.partition ? coord_check_producer(s, producer)
                                                           : KW_NOT_COORDINATOR;
    if (error != KW_NONE) {
        fail(rq, error);
        return;
    }
    coord_effects_init(&fx);
    if (group_shard_commit_txn(coord_group_for(s, rq, op->commit.group_id), coord_time(s), version,
                               producer, &op->commit, &rq->arena, &result, &fx) < 0) {
        coord_effects_release(&fx);
        node_request_reject_no_memory(rq);
        return;
    }
    for (int32_t i = 0; i < result.topics_count; i++) {
        for (int32_t k = 0; k < result.topics[i].partitions_count; k++)
            op->response.topics[i].partitions[k].error_code =
                result.topics[i].partitions[k].error_code;
    }
    coord_respond(s, &fx, rq, &op->response, fail);
}

static void on_verified(struct node_verify_op *verify, enum kw_error error)
{
    struct node_request *rq = verify->user;
    node_request_attach(rq, rq->op, NULL);
    if (rq->node->freeing)
        node_request_free(rq);
    else if (error != KW_NONE)
        fail(rq, error);
    else
        commit(rq);
}

static void cancel(struct node_request *rq)
{
    struct commit_op *op = rq->op;
    node_verify_cancel(&op->verify);
}

void api_txn_offset_commit(struct node_request *rq)
{
    struct kw_txn_offset_commit_request *req = rq->message;
    struct api_denied denied = {0};
    struct coord_shard *s = NULL;
    enum kw_error error = api_check_txn_group(rq, req->transactional_id, req->group_id);
    if (error == KW_NONE)
        denied = API_TAKE_DENIED(rq, req->topics, check_topic);
    if (error == KW_NONE && (req->topics_count > 0 || denied.count == 0))
        s = coord_find_writable(rq->node, &coord_groups, req->group_id, &error);
    if (s == NULL && coord_wait_for_load(rq, &coord_groups, req->group_id, error))
        return;
    struct commit_op *op = prepare(rq, req);
    if (op == NULL || !add_denied(rq, &denied, &op->response)) {
        node_request_reject_no_memory(rq);
        return;
    }
    rq->op = op;
    if (s == NULL || req->producer_id < 0) {
        fail(rq, s == NULL ? error : KW_INVALID_PRODUCER_ID_MAPPING);
        return;
    }
    if (refuse_unknown(rq, op))
        return;
    const struct node_partition *p = coord_partition(s);
    op->verify = (struct node_verify_op){
        .partition = node_partition_find(rq->node, node_partition_topic_id(p),
                                         node_partition_index(p)),
        .transactional_id = req->transactional_id,
        .producer_id = req->producer_id,
        .producer_epoch = req->producer_epoch,
        .add = rq->header.api_version >= VERSION_ADDS,
        .done = on_verified,
        .user = rq,
    };
    node_request_attach(rq, op, cancel);
    node_verify(&op->verify);
}
