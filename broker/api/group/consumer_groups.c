/* ConsumerGroupHeartbeat and ConsumerGroupDescribe (KIP-848). */
#include "broker/api/group/consumer_groups.h"

#include "broker/api/group/group_protocol.h"
#include "broker/node/coord/gather.h"
#include "broker/node/coord/group.h"
#include "coordinator/groups/consumer/consumer.h"
#include "proto/kafka/roles.h"

static const struct api_group_protocol protocol = {
    .feature = META_FEATURE_GROUP,
    .disabled = "The consumer protocol needs group.version 1. Finalize the upgrade, "
                "or set group.protocol=classic.",
};

static bool may_describe(const void *rq, struct kw_str topic)
{
    return node_allows(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, topic);
}

/* ---- ConsumerGroupHeartbeat ---- */

static void refuse_heartbeat(struct node_request *rq, enum kw_error error, const char *why)
{
    struct kw_consumer_group_heartbeat_response resp;
    kw_consumer_group_heartbeat_response_init(&resp);
    resp.error_code = (int16_t)error;
    resp.error_message = kw_str_of(error == KW_UNSUPPORTED_VERSION ? protocol.disabled : why);
    node_request_respond(rq, &resp);
}

static void fail_heartbeat(struct node_request *rq, enum kw_error error)
{
    refuse_heartbeat(rq, error, NULL);
}

static enum kw_error check_heartbeat(struct node_request *rq,
                                     const struct kw_consumer_group_heartbeat_request *req,
                                     const char **ret_why)
{
    enum kw_error error = api_check(rq, KW_ACL_READ, KW_ACL_GROUP, req->group_id);
    for (int32_t i = 0; error == KW_NONE && i < req->subscribed_topic_names_count; i++)
        error = api_check(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, req->subscribed_topic_names[i]);
    if (error == KW_NONE)
        error = api_group_check_feature(rq->node, &protocol);
    if (error != KW_NONE)
        return error;
    return consumer_heartbeat_check(&rq->node->config.consumer_groups, rq->header.api_version, req,
                                    &rq->arena, ret_why);
}

void api_consumer_group_heartbeat(struct node_request *rq)
{
    const struct kw_consumer_group_heartbeat_request *req = rq->message;
    struct kw_consumer_group_heartbeat_response *resp = kb_arena_alloc(&rq->arena, sizeof(*resp));
    struct coord_effects fx;
    const char *why = NULL;
    if (resp == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    enum kw_error error = check_heartbeat(rq, req, &why);
    struct coord_shard *s = error == KW_NONE
                                ? coord_find(rq->node, &coord_groups, req->group_id, &error)
                                : NULL;
    if (s == NULL) {
        if (!coord_wait_for_load(rq, &coord_groups, req->group_id, error))
            refuse_heartbeat(rq, error, why);
        return;
    }
    const struct consumer_caller caller = {
        .version = rq->header.api_version,
        .client_id = rq->header.client_id.data != NULL ? rq->header.client_id : KW_STR(""),
        .client_host = kw_str_of(rq->client_host),
        .read_only = !coord_is_writable(s),
        .may_describe = may_describe,
        .roles_hash = kw_roles_hash(rq->roles),
        .arg = rq,
    };
    coord_effects_init(&fx);
    consumer_heartbeat(coord_group_for(s, rq, req->group_id), coord_time(s), &caller, req,
                       &rq->arena, resp, &fx);
    coord_respond(s, &fx, rq, resp, fail_heartbeat);
}

/* ---- ConsumerGroupDescribe ---- */

static void refuse_group(struct kw_consumer_group_describe_response_group *g, struct kw_str id,
                         enum kw_error error)
{
    kw_consumer_group_describe_response_group_init(g);
    g->group_id = id;
    g->error_code = (int16_t)error;
    g->error_message = api_group_describe_message(&protocol, error);
}

static void fail_describe(struct node_request *rq, enum kw_error error)
{
    const struct kw_consumer_group_describe_request *req = rq->message;
    struct kw_consumer_group_describe_response resp = {0};
    resp.groups = api_new_array(rq, struct kw_consumer_group_describe_response_group,
                                req->group_ids_count);
    for (int32_t i = 0; resp.groups != NULL && i < req->group_ids_count; i++)
        refuse_group(&resp.groups[resp.groups_count++], req->group_ids[i], error);
    node_request_respond(rq, &resp);
}

static bool may_see(const struct node_request *rq,
                    const struct kw_consumer_group_describe_response_assignment *a)
{
    for (int32_t i = 0; i < a->topic_partitions_count; i++) {
        if (!node_authorize(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, a->topic_partitions[i].topic_name))
            return false;
    }
    return true;
}

static int describe_part(struct node_request *rq, const struct coord_gather *s, int32_t i,
                         struct coord_shard **ret)
{
    const struct kw_consumer_group_describe_request *req = s->request;
    struct kw_consumer_group_describe_response *resp = s->body;
    struct kw_consumer_group_describe_response_group *g = &resp->groups[i];
    struct kw_str id = req->group_ids[i];
    enum kw_error error = KW_NONE;
    *ret = api_group_find_to_describe(rq, &protocol, id, &error);
    if (*ret == NULL) {
        refuse_group(g, id, error);
        return 0;
    }
    int r = consumer_describe(coord_machine(*ret), id, &rq->arena, g);
    for (int32_t k = 0; r == 0 && k < g->members_count; k++) {
        g->members[k].client_host = api_member_host(rq, g->members[k].client_host);
        if (!may_see(rq, &g->members[k].assignment) ||
            !may_see(rq, &g->members[k].target_assignment))
            refuse_group(g, id, KW_TOPIC_AUTHORIZATION_FAILED);
    }
    if (req->include_authorized_operations && g->error_code == KW_NONE)
        g->authorized_operations = node_allowed_operations(rq, KW_ACL_GROUP, id);
    return r;
}

static struct kw_str describe_key(const void *request, int32_t i)
{
    return ((const struct kw_consumer_group_describe_request *)request)->group_ids[i];
}

void api_consumer_group_describe(struct node_request *rq)
{
    const struct kw_consumer_group_describe_request *req = rq->message;
    struct kw_consumer_group_describe_response *resp = kb_arena_alloc(&rq->arena, sizeof(*resp));
    if (resp == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    resp->groups_count = req->group_ids_count;
    resp->groups = api_new_array(rq, struct kw_consumer_group_describe_response_group,
                                 req->group_ids_count);
    if (resp->groups == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    const struct coord_gather gather = {.type = &coord_groups,
                                        .count = req->group_ids_count,
                                        .part = describe_part,
                                        .key = describe_key,
                                        .request = req,
                                        .body = resp,
                                        .fail = fail_describe};
    coord_gather(rq, &gather);
}
