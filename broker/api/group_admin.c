/* DescribeGroups, ListGroups, DeleteGroups: over all shards led here. */
#include "broker/api/access/access.h"
#include "broker/api/share/share_groups.h"
#include "coordinator/groups/effects.h"
#include "coordinator/groups/shard.h"
#include "broker/node/coord/group.h"
#include "broker/node/coord/gather.h"

static void fail_describe(struct node_request *rq, enum kw_error error)
{
    const struct kw_describe_groups_request *req = rq->message;
    struct kw_describe_groups_response resp;
    kw_describe_groups_response_init(&resp);
    resp.groups = api_new_array(rq, struct kw_describe_groups_response_group, req->groups_count);
    for (int32_t i = 0; resp.groups != NULL && i < req->groups_count; i++) {
        kw_describe_groups_response_group_init(&resp.groups[i]);
        resp.groups[i].group_id = req->groups[i];
        resp.groups[i].error_code = (int16_t)error;
        resp.groups_count++;
    }
    node_request_respond(rq, &resp);
}

static int describe_part(struct node_request *rq, const struct coord_gather *s, int32_t i,
                         struct coord_shard **ret)
{
    const struct kw_describe_groups_request *req = s->request;
    struct kw_describe_groups_response *resp = s->body;
    struct kw_describe_groups_response_group *w = &resp->groups[i];
    enum kw_error error = api_check(rq, KW_ACL_DESCRIBE, KW_ACL_GROUP, req->groups[i]);
    *ret = error == KW_NONE ? coord_find(rq->node, &coord_groups, req->groups[i], &error) : NULL;
    kw_describe_groups_response_group_init(w);
    w->group_id = req->groups[i];
    w->error_code = (int16_t)error;
    if (*ret == NULL)
        return 0;
    int r = group_shard_describe(coord_machine(*ret), rq->header.api_version, req->groups[i],
                                 &rq->arena, w);
    for (int32_t k = 0; r == 0 && k < w->members_count; k++)
        w->members[k].client_host = api_member_host(rq, w->members[k].client_host);
    struct group_rebalance_info last = group_shard_last_rebalance(coord_machine(*ret),
                                                                  req->groups[i]);
    if (req->include_last_rebalance && last.reason != NULL) {
        w->rebalance_reason = kw_str_of(last.reason);
        w->rebalance_time_ms = last.wall_ms;
    }
    if (req->include_authorized_operations && w->error_code == KW_NONE)
        w->authorized_operations = node_allowed_operations(rq, KW_ACL_GROUP, req->groups[i]);
    return r;
}

static struct kw_str describe_group_id(const void *request, int32_t i)
{
    return ((const struct kw_describe_groups_request *)request)->groups[i];
}

void api_describe_groups(struct node_request *rq)
{
    const struct kw_describe_groups_request *req = rq->message;
    struct kw_describe_groups_response *resp = kb_arena_new(&rq->arena,
                                                            struct kw_describe_groups_response);
    if (resp == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    kw_describe_groups_response_init(resp);
    resp->groups_count = req->groups_count;
    resp->groups = api_new_array(rq, struct kw_describe_groups_response_group, req->groups_count);
    if (resp->groups == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    struct coord_gather s = {.type = &coord_groups,
                             .count = req->groups_count,
                             .part = describe_part,
                             .key = describe_group_id,
                             .request = req,
                             .body = resp,
                             .fail = fail_describe};
    coord_gather(rq, &s);
}

/* ---- ListGroups: the shards led here, in the order of their partitions
 * ----------------------------------------------- */

/* Each entry is compared with every group. Kafka has fewer than 20 states and types. */
enum { LIST_FILTERS_MAX = 100 };

static void fail_list(struct node_request *rq, enum kw_error error)
{
    struct kw_list_groups_response resp;
    kw_list_groups_response_init(&resp);
    /* Clients ask again for this one only. */
    resp.error_code = (int16_t)(error == KW_NOT_COORDINATOR ? KW_COORDINATOR_NOT_AVAILABLE : error);
    node_request_respond(rq, &resp);
}

static int list_part(struct node_request *rq, const struct coord_gather *s, int32_t i,
                     struct coord_shard **ret)
{
    struct kw_list_groups_response *resp = s->body;
    const struct meta_topic *t = meta_image_topic(rq->node->image, NODE_OFFSETS_TOPIC);
    struct node_partition *p = t != NULL ? node_partition_find(rq->node, &t->id, i) : NULL;
    if (node_partition_shard(p) == NULL)
        return 0;
    struct group_shard *shard = coord_machine(node_partition_shard(p));
    if (shard == NULL) {
        resp->error_code = KW_COORDINATOR_LOAD_IN_PROGRESS;
        return 0;
    }
    *ret = node_partition_shard(p);
    int32_t kept = resp->groups_count;
    int r = group_shard_list(shard, s->request, &rq->arena, &resp->groups, &resp->groups_count);
    if (r < 0 || node_allows_cluster(rq, KW_ACL_DESCRIBE))
        return r;
    for (int32_t k = kept; k < resp->groups_count; k++) {
        if (node_allows(rq, KW_ACL_DESCRIBE, KW_ACL_GROUP, resp->groups[k].group_id))
            resp->groups[kept++] = resp->groups[k];
    }
    resp->groups_count = kept;
    return 0;
}

void api_list_groups(struct node_request *rq)
{
    const struct kw_list_groups_request *req = rq->message;
    struct kw_list_groups_response *resp = kb_arena_new(&rq->arena, struct kw_list_groups_response);
    const struct meta_topic *t = meta_image_topic(rq->node->image, NODE_OFFSETS_TOPIC);
    if (resp == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    if (req->states_filter_count + req->types_filter_count > LIST_FILTERS_MAX) {
        fail_list(rq, KW_INVALID_REQUEST);
        return;
    }
    kw_list_groups_response_init(resp);
    struct coord_gather s = {.type = &coord_groups,
                             .count = t != NULL ? (int32_t)t->partitions_count : 0,
                             .part = list_part,
                             .request = req,
                             .body = resp,
                             .fail = fail_list};
    coord_gather(rq, &s);
}

/* ---- DeleteGroups: one append per group; the answer waits for all
 * ---------------------------------------------- */

static void fail_deletes(struct node_request *rq, enum kw_error error)
{
    const struct kw_delete_groups_request *req = rq->message;
    struct kw_delete_groups_response resp;
    kw_delete_groups_response_init(&resp);
    resp.results = api_new_array(rq, struct kw_delete_groups_response_result,
                                 req->groups_names_count);
    for (int32_t i = 0; resp.results != NULL && i < req->groups_names_count; i++) {
        resp.results[i].group_id = req->groups_names[i];
        resp.results[i].error_code = (int16_t)error;
        resp.results_count++;
    }
    node_request_respond(rq, &resp);
}

static int delete_part(struct node_request *rq, const struct coord_gather *s, int32_t i,
                       struct coord_shard **ret)
{
    const struct kw_delete_groups_request *req = s->request;
    struct kw_delete_groups_response *resp = s->body;
    struct kw_delete_groups_response_result *w = &resp->results[i];
    struct coord_effects fx;
    enum kw_error error = api_check(rq, KW_ACL_DELETE, KW_ACL_GROUP, req->groups_names[i]);
    *ret = error == KW_NONE
               ? coord_find_writable(rq->node, &coord_groups, req->groups_names[i], &error)
               : NULL;
    kw_delete_groups_response_result_init(w);
    w->group_id = req->groups_names[i];
    if (*ret != NULL && group_share_exists(coord_machine(*ret), w->group_id)) {
        w->error_code = API_SHARE_DELETE_PENDING;
        return 0;
    }
    if (*ret != NULL) {
        coord_effects_init(&fx);
        error = group_shard_delete(coord_machine(*ret), req->groups_names[i], &fx);
        if (error == KW_NONE)
            node_audit(rq, "delete_group", "group=%s",
                       KB_QUOTE_BYTES(w->group_id.data, w->group_id.size));
        coord_submit(*ret, &fx);
    }
    w->error_code = (int16_t)error;
    return 0;
}

static struct kw_str delete_group_id(const void *request, int32_t i)
{
    return ((const struct kw_delete_groups_request *)request)->groups_names[i];
}

void api_delete_groups(struct node_request *rq)
{
    const struct kw_delete_groups_request *req = rq->message;
    struct kw_delete_groups_response *resp = kb_arena_new(&rq->arena,
                                                          struct kw_delete_groups_response);
    if (resp == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    kw_delete_groups_response_init(resp);
    resp->results_count = req->groups_names_count;
    resp->results = api_new_array(rq, struct kw_delete_groups_response_result,
                                  req->groups_names_count);
    if (resp->results == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    struct coord_gather s = {.type = &coord_groups,
                             .count = req->groups_names_count,
                             .part = delete_part,
                             .key = delete_group_id,
                             .request = req,
                             .body = resp,
                             .fail = fail_deletes,
                             .then = api_delete_share_groups};
    coord_gather(rq, &s);
}
