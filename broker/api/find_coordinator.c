/* FindCoordinator: the leader of the key's partition of an internal topic. The topic is made on
 * demand and waited for; a leader whose link closed is not named until the controller has decided
 * (rule 10.5). */
#include "broker/api/access/access.h"
#include "broker/node/coord/runtime.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/txn/txn.h"

struct find_op {
    struct node_request *rq;
    struct kw_find_coordinator_request *req;
    struct api_question question;
    const struct coord_type *type; /* NULL: an unsupported key type */
    int32_t count;
};

static bool asks_many(const struct find_op *op)
{
    return op->rq->header.api_version >= 4;
}

static struct kw_str key_at(const struct find_op *op, int32_t i)
{
    return asks_many(op) ? op->req->coordinator_keys[i] : op->req->key;
}

static enum kw_error check_key(const struct find_op *op, struct kw_str key)
{
    enum kw_acl_resource resource = op->req->key_type == 0 ? KW_ACL_GROUP : KW_ACL_TRANSACTIONAL_ID;
    return api_check(op->rq, KW_ACL_DESCRIBE, resource, key);
}

/* A request without one must not create the coordinator's topic. */
static bool has_authorized_key(const struct find_op *op)
{
    for (int32_t i = 0; i < op->count; i++) {
        if (check_key(op, key_at(op, i)) == KW_NONE)
            return true;
    }
    return false;
}

static uint64_t wait_until(struct find_op *op)
{
    uint64_t until = 0;
    if (op->type == NULL)
        return 0;
    if (!has_authorized_key(op))
        return 0;
    if (meta_image_topic(op->rq->node->image, op->type->topic) == NULL)
        return api_creation_until(&op->question, op->type->topic);
    for (int32_t i = 0; i < op->count; i++) {
        const struct meta_partition *p = coord_partition_of(op->question.node, op->type,
                                                            key_at(op, i));
        uint64_t u = p != NULL ? api_leader_until(&op->question, p->leader) : 0;
        until = u > until ? u : until;
    }
    return until;
}

static enum kw_error find_one(struct find_op *op, struct kw_str key,
                              struct kw_find_coordinator_response_coordinator *ret)
{
    struct node_request *rq = op->rq;
    kw_find_coordinator_response_coordinator_init(ret);
    ret->key = key;
    ret->node_id = -1;
    ret->port = -1;
    if (op->type == NULL) {
        ret->error_message = KW_STR(
            "the key type is not supported. Ask for the coordinator of a group or a transaction");
        return KW_INVALID_REQUEST;
    }
    enum kw_error denial = check_key(op, key);
    if (denial != KW_NONE)
        return denial;
    const struct meta_partition *p = coord_partition_of(op->question.node, op->type, key);
    if (p == NULL || p->leader < 0 || node_leader_dead(rq->node, p->leader) ||
        node_leader_doubtful(rq->node, p)) {
        node_request_note_no_leader(rq);
        return KW_COORDINATOR_NOT_AVAILABLE;
    }
    const struct meta_endpoint *e = api_broker_endpoint(rq, p->leader);
    if (e == NULL)
        return KW_COORDINATOR_NOT_AVAILABLE;
    ret->node_id = p->leader;
    ret->host = kw_str_of(e->host);
    ret->port = e->port;
    return KW_NONE;
}

static void answer(struct node_request *rq)
{
    struct find_op *op = rq->op;
    if (api_waits_until(rq, wait_until(op), answer))
        return;
    struct kw_find_coordinator_response resp;
    kw_find_coordinator_response_init(&resp);
    struct kw_find_coordinator_response_coordinator *list =
        api_new_array(rq, struct kw_find_coordinator_response_coordinator, op->count);
    if (list == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    for (int32_t i = 0; i < op->count; i++)
        list[i].error_code = (int16_t)find_one(op, key_at(op, i), &list[i]);
    if (asks_many(op)) {
        resp.coordinators = list;
        resp.coordinators_count = op->count;
    } else {
        resp.error_code = list[0].error_code;
        if (list[0].error_message.size == 0) /* Kafka always has a text here, "NONE" for success */
            list[0].error_message =
                kw_str_of(resp.error_code == KW_NONE ? "NONE" : kw_error_message(resp.error_code));
        resp.error_message = rq->header.api_version >= 1 ? list[0].error_message : kw_str_null();
        resp.node_id = list[0].node_id;
        resp.host = list[0].host;
        resp.port = list[0].port;
    }
    node_request_respond(rq, &resp);
}

void api_find_coordinator(struct node_request *rq)
{
    struct find_op *op = kb_arena_new(&rq->arena, struct find_op);
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->req = rq->message;
    op->rq = rq;
    op->type = coord_type_of_key(rq->node, op->req->key_type);
    op->count = asks_many(op) ? op->req->coordinator_keys_count : 1;
    api_question_init(&op->question, rq->node);
    rq->op = op;
    answer(rq);
}
