/* The classic group APIs: find the shard, let it decide, answer what is committed. */
#include "broker/api/access/access.h"
#include "coordinator/groups/effects.h"
#include "coordinator/groups/shard.h"
#include "broker/node/coord/group.h"
#include "broker/node/coord/gather.h"

/* ---- membership
 * ------------------------------------------------------------------------------------------- */

static void fail_join(struct node_request *rq, enum kw_error error)
{
    struct kw_join_group_response resp;
    kw_join_group_response_init(&resp);
    resp.error_code = (int16_t)error;
    resp.generation_id = -1;
    if (rq->header.api_version >= 7)
        resp.protocol_name = kw_str_null();
    node_request_respond(rq, &resp);
}

void api_join_group(struct node_request *rq)
{
    const struct kw_join_group_request *req = rq->message;
    enum kw_error error = KW_NONE;
    if (!api_admit_group(rq, KW_ACL_READ, req->group_id, fail_join))
        return;
    struct coord_shard *g = coord_find_writable(rq->node, &coord_groups, req->group_id, &error);
    if (g != NULL)
        coord_group_join(g, rq, req);
    else if (req->group_id.size == 0)
        fail_join(rq, KW_INVALID_GROUP_ID);
    else if (!coord_wait_for_load(rq, &coord_groups, req->group_id, error))
        fail_join(rq, error);
}

static void fail_sync(struct node_request *rq, enum kw_error error)
{
    struct kw_sync_group_response resp;
    kw_sync_group_response_init(&resp);
    resp.error_code = (int16_t)error;
    node_request_respond(rq, &resp);
}

void api_sync_group(struct node_request *rq)
{
    const struct kw_sync_group_request *req = rq->message;
    enum kw_error error = KW_NONE;
    if (!api_admit_group(rq, KW_ACL_READ, req->group_id, fail_sync))
        return;
    bool named = req->protocol_type.data != NULL && req->protocol_name.data != NULL;
    struct coord_shard *g = coord_find_writable(rq->node, &coord_groups, req->group_id, &error);
    if (req->group_id.size == 0)
        fail_sync(rq, KW_INVALID_GROUP_ID);
    else if (rq->header.api_version >= 5 && !named)
        fail_sync(rq, KW_INCONSISTENT_GROUP_PROTOCOL);
    else if (g != NULL)
        coord_group_sync(g, rq, req);
    else if (!coord_wait_for_load(rq, &coord_groups, req->group_id, error))
        /* Java's client throws if SyncGroup reports a load, and joins again after a rebalance. */
        fail_sync(rq, error == KW_COORDINATOR_LOAD_IN_PROGRESS ? KW_REBALANCE_IN_PROGRESS : error);
}

static void fail_heartbeat(struct node_request *rq, enum kw_error error)
{
    struct kw_heartbeat_response resp;
    kw_heartbeat_response_init(&resp);
    resp.error_code = (int16_t)error;
    node_request_respond(rq, &resp);
}

/* "Your generation is the present one" and "it is not" both rest on what was replayed (6.3). */
void api_heartbeat(struct node_request *rq)
{
    const struct kw_heartbeat_request *req = rq->message;
    struct kw_heartbeat_response *resp = kb_arena_new(&rq->arena, struct kw_heartbeat_response);
    struct coord_effects fx;
    enum kw_error error = KW_NONE;
    if (resp == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    if (!api_admit_group(rq, KW_ACL_READ, req->group_id, fail_heartbeat))
        return;
    if (req->group_id.size == 0) {
        fail_heartbeat(rq, KW_INVALID_GROUP_ID);
        return;
    }
    struct coord_shard *g = coord_find(rq->node, &coord_groups, req->group_id, &error);
    if (g == NULL) {
        /* While the group is loaded a member keeps its place. */
        fail_heartbeat(rq, error == KW_COORDINATOR_LOAD_IN_PROGRESS ? KW_NONE : error);
        return;
    }
    kw_heartbeat_response_init(resp);
    resp->error_code = (int16_t)group_shard_heartbeat(coord_machine(g), coord_time(g), req);
    coord_effects_init(&fx);
    coord_respond(g, &fx, rq, resp, fail_heartbeat);
}

static void fail_leave(struct node_request *rq, enum kw_error error)
{
    struct kw_leave_group_response resp;
    kw_leave_group_response_init(&resp);
    resp.error_code = (int16_t)error;
    node_request_respond(rq, &resp);
}

void api_leave_group(struct node_request *rq)
{
    const struct kw_leave_group_request *req = rq->message;
    struct kw_leave_group_response *resp = kb_arena_new(&rq->arena, struct kw_leave_group_response);
    struct coord_effects fx;
    enum kw_error error = KW_NONE;
    if (resp == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    if (!api_admit_group(rq, KW_ACL_READ, req->group_id, fail_leave))
        return;
    if (req->group_id.size == 0) {
        fail_leave(rq, KW_INVALID_GROUP_ID);
        return;
    }
    struct coord_shard *g = coord_find_writable(rq->node, &coord_groups, req->group_id, &error);
    if (g == NULL) {
        if (!coord_wait_for_load(rq, &coord_groups, req->group_id, error))
            fail_leave(rq, error);
        return;
    }
    kw_leave_group_response_init(resp);
    coord_effects_init(&fx);
    if (group_shard_leave(coord_machine(g), coord_time(g), rq->header.api_version, req, &rq->arena,
                          resp, &fx) < 0) {
        coord_effects_release(&fx);
        node_request_reject_no_memory(rq);
        return;
    }
    coord_respond(g, &fx, rq, resp, fail_leave);
}
