#include "broker/api/membership.h"

#include "broker/api/internal.h"
#include "broker/node/controller/membership.h"
#include "coordinator/metadata/unregister.h"

/* The four responses have the same fields, but each is written as its own type. */
union response {
    struct kw_add_raft_voter_response add;
    struct kw_remove_raft_voter_response remove;
    struct kw_unregister_broker_response broker;
    struct kw_unregister_controller_response controller;
};

static union response make_response(const struct node_request *rq, int error, struct kw_str text)
{
    int16_t code = (int16_t)error;
    switch (rq->header.api_key) {
    case KW_API_ADD_RAFT_VOTER:
        return (union response){.add = {.error_code = code, .error_message = text}};
    case KW_API_REMOVE_RAFT_VOTER:
        return (union response){.remove = {.error_code = code, .error_message = text}};
    case KW_API_UNREGISTER_BROKER:
        return (union response){.broker = {.error_code = code, .error_message = text}};
    default:
        return (union response){.controller = {.error_code = code, .error_message = text}};
    }
}

void api_membership_fail(struct node_request *rq, int error, const char *text)
{
    const union response resp = make_response(rq, error, kw_str_of(text));
    node_request_respond(rq, &resp);
}

/* NULL if the request was refused or postponed. */
static struct meta_controller *begin(struct node_request *rq, struct kw_str cluster_id)
{
    struct node *n = rq->node;
    struct meta_controller *c = node_controller_get(n);
    if (c == NULL || meta_controller_scanning(c))
        node_request_retry_later(rq);
    else if (cluster_id.data != NULL && !kw_str_is(cluster_id, n->cluster_id))
        api_membership_fail(rq, KW_INCONSISTENT_CLUSTER_ID,
                            kb_arena_printf(&rq->arena,
                                            "The request is for another cluster. This one is %s.",
                                            n->cluster_id));
    else
        return c;
    return NULL;
}

static void finish(struct node_request *rq, int error, struct kw_str why,
                   struct meta_result *result)
{
    if (error == KW_NOT_CONTROLLER) {
        node_request_retry_later(rq);
        return;
    }
    union response *resp = kb_arena_new(&rq->arena, union response);
    if (resp != NULL)
        *resp = make_response(rq, error, why);
    api_admin_submit(rq, resp != NULL ? 0 : -KB_ENOMEM, result, resp);
}

int32_t api_add_voter_timeout_ms(struct node_request *rq)
{
    return ((const struct kw_add_raft_voter_request *)rq->message)->timeout_ms;
}

void api_add_voter(struct node_request *rq)
{
    const struct kw_add_raft_voter_request *req = rq->message;
    if (begin(rq, req->cluster_id) == NULL)
        return;
    struct node_voter_change change = {
        .voter = {.id = req->voter_id, .directory = req->voter_directory_id}, .arena = &rq->arena};
    enum kw_error error = node_voter_add(rq->node, &change);
    finish(rq, error, change.why, &change.result);
}

void api_remove_voter(struct node_request *rq)
{
    const struct kw_remove_raft_voter_request *req = rq->message;
    if (begin(rq, req->cluster_id) == NULL)
        return;
    struct node_voter_change change = {
        .voter = {.id = req->voter_id, .directory = req->voter_directory_id}, .arena = &rq->arena};
    enum kw_error error = node_voter_remove(rq->node, &change);
    finish(rq, error, change.why, &change.result);
}

void api_unregister_broker(struct node_request *rq)
{
    const struct kw_unregister_broker_request *req = rq->message;
    struct meta_result result = {0};
    struct kw_str why = {0};
    struct meta_controller *c = begin(rq, kw_str_of(NULL));
    if (c == NULL)
        return;
    int16_t error = meta_controller_unregister(c, node_now(rq->node), req->broker_id, &rq->arena,
                                               &result, &why);
    finish(rq, error, why, &result);
}

void api_unregister_controller(struct node_request *rq)
{
    const struct kw_unregister_controller_request *req = rq->message;
    struct meta_result result = {0};
    struct kw_str why = {0};
    struct meta_controller *c = begin(rq, kw_str_of(NULL));
    if (c == NULL)
        return;
    int16_t error = meta_controller_unregister_controller(c, node_now(rq->node), req->controller_id,
                                                          &rq->arena, &result, &why);
    finish(rq, error, why, &result);
}
