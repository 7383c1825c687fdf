/* ShareGroupHeartbeat, ShareGroupDescribe, and DeleteGroups for share groups. */
#include "broker/api/share/share_groups.h"

#include "broker/api/share/share_fetch.h"
#include "broker/node/coord/gather.h"
#include "broker/node/coord/group.h"
#include "broker/node/share/admin.h"
#include "broker/node/share/share.h"

enum kw_error api_check_share_group(struct node_request *rq, enum kw_acl_operation operation,
                                    struct kw_str group_id)
{
    /* Clients give up on UNSUPPORTED_VERSION, and a starting broker may not know the level yet. */
    if (rq->node->broker_epoch == 0)
        return KW_NOT_COORDINATOR;
    if (!node_share_enabled(rq->node))
        return KW_UNSUPPORTED_VERSION;
    enum kw_error error = api_check(rq, operation, KW_ACL_GROUP, group_id);
    return error == KW_NONE && group_id.size == 0 ? KW_INVALID_GROUP_ID : error;
}

struct kw_str api_share_group_message(enum kw_error error)
{
    switch (error) {
    case KW_UNSUPPORTED_VERSION:
        return KW_STR("Share groups need share.version 1. Upgrade all nodes, then run: kvorum "
                      "feature upgrade");
    case KW_GROUP_ID_NOT_FOUND:
        return KW_STR("No share group has this id.");
    case KW_NON_EMPTY_GROUP:
        return KW_STR("The group has members; stop its consumers first.");
    default:
        return kw_str_null();
    }
}

enum kw_error api_prepare_share_group(struct node_request *rq, struct kw_str group_id,
                                      enum group_share_change change, coord_result_fn *done)
{
    enum kw_error error = KW_NONE;
    struct coord_effects fx;
    struct coord_shard *s = coord_find_writable(rq->node, &coord_groups, group_id, &error);
    if (s == NULL)
        return error;
    coord_effects_init(&fx);
    error = group_share_prepare(coord_group_for(s, rq, group_id), coord_time(s), group_id, change,
                                &fx);
    if (error == KW_NONE) {
        coord_respond(s, &fx, rq, NULL, done);
    } else {
        coord_report_limit(s, &fx, rq);
        coord_submit(s, &fx);
    }
    return error;
}

/* ---- ShareGroupHeartbeat ---- */

static void fail_heartbeat(struct node_request *rq, enum kw_error error)
{
    struct kw_share_group_heartbeat_response resp;
    kw_share_group_heartbeat_response_init(&resp);
    resp.error_code = (int16_t)(error == KW_INVALID_GROUP_ID ? KW_INVALID_REQUEST : error);
    resp.error_message = error == KW_INVALID_GROUP_ID ? KW_STR("The group id is empty.")
                                                      : api_share_group_message(error);
    node_request_respond(rq, &resp);
}

void api_share_group_heartbeat(struct node_request *rq)
{
    struct kw_share_group_heartbeat_request *req = rq->message;
    struct coord_effects fx;
    enum kw_error error = api_check_share_group(rq, KW_ACL_READ, req->group_id);
    for (int32_t i = 0; error == KW_NONE && i < req->subscribed_topic_names_count; i++)
        error = api_check(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, req->subscribed_topic_names[i]);
    if (error == KW_NONE && req->member_epoch == 0)
        api_share_state_create(rq->node);
    struct coord_shard *s = error == KW_NONE ? coord_find_writable(rq->node, &coord_groups,
                                                                   req->group_id, &error)
                                             : NULL;
    if (s == NULL) {
        if (!coord_wait_for_load(rq, &coord_groups, req->group_id, error))
            fail_heartbeat(rq, error);
        return;
    }
    struct kw_share_group_heartbeat_response *resp = kb_arena_alloc(&rq->arena, sizeof(*resp));
    struct group_caller caller = {
        .client_id = rq->header.client_id.data != NULL ? rq->header.client_id : KW_STR(""),
        .client_host = kw_str_of(rq->client_host)};
    coord_effects_init(&fx);
    if (resp == NULL || group_share_heartbeat(coord_group_for(s, rq, req->group_id), coord_time(s),
                                              &caller, req, &rq->arena, resp, &fx) < 0) {
        coord_effects_release(&fx);
        node_request_reject_no_memory(rq);
        return;
    }
    coord_respond(s, &fx, rq, resp, fail_heartbeat);
}

/* ---- ShareGroupDescribe ---- */

static void refuse_group(struct kw_str group_id, enum kw_error error,
                         struct kw_share_group_describe_response_group *ret)
{
    kw_share_group_describe_response_group_init(ret);
    ret->group_id = group_id;
    ret->error_code = (int16_t)error;
    ret->error_message = api_share_group_message(error);
}

static void fail_describe(struct node_request *rq, enum kw_error error)
{
    const struct kw_share_group_describe_request *req = rq->message;
    struct kw_share_group_describe_response resp = {0};
    resp.groups = api_new_array(rq, struct kw_share_group_describe_response_group,
                                req->group_ids_count);
    for (int32_t i = 0; resp.groups != NULL && i < req->group_ids_count; i++)
        refuse_group(req->group_ids[i], error, &resp.groups[resp.groups_count++]);
    node_request_respond(rq, &resp);
}

static bool may_describe_topics(const struct node_request *rq,
                                const struct kw_share_group_describe_response_group *g)
{
    for (int32_t i = 0; i < g->members_count; i++) {
        const struct kw_share_group_describe_response_assignment *a = &g->members[i].assignment;
        for (int32_t t = 0; t < a->topic_partitions_count; t++) {
            if (!node_authorize(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC,
                                a->topic_partitions[t].topic_name))
                return false;
        }
    }
    return true;
}

static int describe_part(struct node_request *rq, const struct coord_gather *s, int32_t i,
                         struct coord_shard **ret)
{
    const struct kw_share_group_describe_request *req = s->request;
    struct kw_share_group_describe_response *resp = s->body;
    struct kw_share_group_describe_response_group *g = &resp->groups[i];
    struct kw_str id = req->group_ids[i];
    enum kw_error error = api_check_share_group(rq, KW_ACL_DESCRIBE, id);
    *ret = error == KW_NONE ? coord_find(rq->node, &coord_groups, id, &error) : NULL;
    if (*ret == NULL)
        refuse_group(id, error, g);
    else if (group_share_describe(coord_machine(*ret), id, &rq->arena, g) < 0)
        return -KB_ENOMEM;
    else if (!may_describe_topics(rq, g))
        refuse_group(id, KW_TOPIC_AUTHORIZATION_FAILED, g);
    else if (req->include_authorized_operations && g->error_code == KW_NONE)
        g->authorized_operations = node_allowed_operations(rq, KW_ACL_GROUP, id);
    for (int32_t k = 0; k < g->members_count; k++)
        g->members[k].client_host = api_member_host(rq, g->members[k].client_host);
    return 0;
}

static struct kw_str describe_key(const void *request, int32_t i)
{
    return ((const struct kw_share_group_describe_request *)request)->group_ids[i];
}

void api_share_group_describe(struct node_request *rq)
{
    const struct kw_share_group_describe_request *req = rq->message;
    struct kw_share_group_describe_response resp = {0};
    resp.groups_count = req->group_ids_count;
    resp.groups = api_new_array(rq, struct kw_share_group_describe_response_group,
                                req->group_ids_count);
    struct coord_gather s = {.type = &coord_groups,
                             .count = req->group_ids_count,
                             .part = describe_part,
                             .key = describe_key,
                             .request = req,
                             .body = kb_arena_memdup(&rq->arena, &resp, sizeof(resp)),
                             .fail = fail_describe};
    if (rq->arena.failed)
        node_request_reject_no_memory(rq);
    else
        coord_gather(rq, &s);
}

/* ---- DeleteGroups: the delivery state goes first, so that a failed request can be repeated ----
 */

struct deletion {
    struct node_share_admin_op op; /* first */
    struct node_request *rq;
    struct kw_delete_groups_response *resp;
    int32_t index;
};

static void delete_next(struct deletion *d);

static void on_deleted(struct node_request *rq, enum kw_error error)
{
    struct deletion *d = rq->op;
    d->resp->results[d->index].error_code = (int16_t)error;
    delete_next(d);
}

static void on_state_deleted(struct node_share_admin_op *op, enum kw_error error,
                             const struct node_share_offset *summary, size_t summary_count)
{
    struct node_request *rq = ((struct deletion *)op)->rq;
    struct coord_effects fx;
    (void)summary;
    (void)summary_count;
    if (rq->node->freeing) {
        node_request_free(rq);
        return;
    }
    struct coord_shard *s = error == KW_NONE
                                ? coord_find_writable(rq->node, &coord_groups, op->group, &error)
                                : NULL;
    coord_effects_init(&fx);
    if (s != NULL)
        error = group_shard_delete(coord_machine(s), op->group, &fx);
    if (error == KW_NONE) {
        node_audit(rq, "delete_group", "group=%s", KB_QUOTE_BYTES(op->group.data, op->group.size));
        coord_respond(s, &fx, rq, NULL, on_deleted);
    } else {
        coord_effects_release(&fx);
        on_deleted(rq, error);
    }
}

static void on_prepared(struct node_request *rq, enum kw_error error)
{
    struct deletion *d = rq->op;
    d->op = (struct node_share_admin_op){.kind = NODE_SHARE_DELETE_GROUP,
                                         .group = d->resp->results[d->index].group_id,
                                         .done = on_state_deleted};
    if (error == KW_NONE)
        node_share_admin_run(rq->node, &d->op);
    else
        on_deleted(rq, error);
}

static void delete_next(struct deletion *d)
{
    for (; d->index < d->resp->results_count && d->rq->client != NULL; d->index++) {
        struct kw_delete_groups_response_result *r = &d->resp->results[d->index];
        if (r->error_code != API_SHARE_DELETE_PENDING)
            continue;
        enum kw_error error = api_prepare_share_group(d->rq, r->group_id, GROUP_SHARE_DELETE_GROUP,
                                                      on_prepared);
        if (error == KW_NONE)
            return;
        r->error_code = (int16_t)error;
    }
    node_request_respond(d->rq, d->resp);
}

void api_delete_share_groups(struct node_request *rq, void *response)
{
    struct deletion *d = kb_arena_new(&rq->arena, struct deletion);
    if (d == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    *d = (struct deletion){.rq = rq, .resp = response};
    rq->op = d;
    delete_next(d);
}
