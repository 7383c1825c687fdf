/* StreamsGroupHeartbeat and StreamsGroupDescribe (KIP-1071). */
#include "broker/api/group/streams_groups.h"

#include "broker/api/group/group_protocol.h"
#include "broker/node/coord/gather.h"
#include "broker/node/coord/group.h"
#include "coordinator/groups/streams/streams.h"
#include "proto/base/quote.h"

/* Of a topology's description for people, which only a plug-in could store. */
enum { DESCRIPTION_NOT_STORED = 1 };

static const struct api_group_protocol protocol = {
    .feature = META_FEATURE_STREAMS,
    .disabled = "The streams protocol needs streams.version 1. Finalize the upgrade, "
                "or set group.protocol=classic.",
};

/* ---- StreamsGroupHeartbeat ---- */

static void refuse_heartbeat(struct node_request *rq, enum kw_error error, const char *why)
{
    struct kw_streams_group_heartbeat_response resp;
    kw_streams_group_heartbeat_response_init(&resp);
    resp.error_code = (int16_t)error;
    resp.error_message = kw_str_of(error == KW_UNSUPPORTED_VERSION ? protocol.disabled : why);
    node_request_respond(rq, &resp);
}

/* Runs once the heartbeat's records are committed, or have failed to be. */
static void finish_heartbeat(struct node_request *rq, enum kw_error error)
{
    struct streams_heartbeat_result *result = rq->op;
    if (error != KW_NONE) {
        refuse_heartbeat(rq, error, NULL);
        return;
    }
    api_streams_create_topics(rq, result);
    node_request_respond(rq, &result->response);
}

static enum kw_error check_topic(struct node_request *rq, struct kw_str name, const char **ret_why)
{
    char text[META_TOPIC_NAME_MAX + 1];
    bool valid = api_topic_name(name, text);
    if (valid && !meta_topic_name_internal(text))
        return api_check(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, name);
    *ret_why = kb_arena_printf(&rq->arena, "A topology cannot use the topic %s: %s.",
                               KB_QUOTE_BYTES(name.data, name.size),
                               valid ? "it belongs to the brokers" : "the name is not valid");
    return KW_STREAMS_INVALID_TOPOLOGY;
}

static enum kw_error
check_subtopology(struct node_request *rq,
                  const struct kw_streams_group_heartbeat_request_subtopology *s,
                  const char **ret_why)
{
    enum kw_error error = KW_NONE;
    for (int32_t i = 0; error == KW_NONE && i < s->source_topics_count; i++)
        error = check_topic(rq, s->source_topics[i], ret_why);
    for (int32_t i = 0; error == KW_NONE && i < s->repartition_sink_topics_count; i++)
        error = check_topic(rq, s->repartition_sink_topics[i], ret_why);
    for (int32_t i = 0; error == KW_NONE && i < s->repartition_source_topics_count; i++)
        error = check_topic(rq, s->repartition_source_topics[i].name, ret_why);
    for (int32_t i = 0; error == KW_NONE && i < s->state_changelog_topics_count; i++)
        error = check_topic(rq, s->state_changelog_topics[i].name, ret_why);
    return error;
}

static enum kw_error check_heartbeat(struct node_request *rq,
                                     const struct kw_streams_group_heartbeat_request *req,
                                     const char **ret_why)
{
    int32_t count = req->topology != NULL ? req->topology->subtopologies_count : 0;
    enum kw_error error = api_check(rq, KW_ACL_READ, KW_ACL_GROUP, req->group_id);
    for (int32_t i = 0; error == KW_NONE && i < count; i++)
        error = check_subtopology(rq, &req->topology->subtopologies[i], ret_why);
    if (error == KW_NONE)
        error = api_group_check_feature(rq->node, &protocol);
    if (error != KW_NONE)
        return error;
    *ret_why = streams_why_invalid(req);
    return *ret_why != NULL ? KW_INVALID_REQUEST : KW_NONE;
}

void api_streams_group_heartbeat(struct node_request *rq)
{
    const struct kw_streams_group_heartbeat_request *req = rq->message;
    struct streams_heartbeat_result *result = kb_arena_alloc(&rq->arena, sizeof(*result));
    struct coord_effects fx;
    const char *why = NULL;
    if (result == NULL) {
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
    const struct streams_caller caller = {
        .version = rq->header.api_version,
        .client_id = rq->header.client_id.data != NULL ? rq->header.client_id : KW_STR(""),
        .client_host = kw_str_of(rq->client_host),
        .read_only = !coord_is_writable(s),
    };
    coord_effects_init(&fx);
    streams_heartbeat(coord_group_for(s, rq, req->group_id), coord_time(s), &caller, req,
                      &rq->arena, result, &fx);
    rq->op = result;
    coord_respond(s, &fx, rq, NULL, finish_heartbeat);
}

/* ---- StreamsGroupDescribe ---- */

static void refuse_group(struct kw_streams_group_describe_response_group *g, struct kw_str id,
                         enum kw_error error)
{
    kw_streams_group_describe_response_group_init(g);
    g->group_id = id;
    g->error_code = (int16_t)error;
    g->error_message = api_group_describe_message(&protocol, error);
}

static void fail_describe(struct node_request *rq, enum kw_error error)
{
    const struct kw_streams_group_describe_request *req = rq->message;
    struct kw_streams_group_describe_response resp = {0};
    resp.groups = api_new_array(rq, struct kw_streams_group_describe_response_group,
                                req->group_ids_count);
    for (int32_t i = 0; resp.groups != NULL && i < req->group_ids_count; i++)
        refuse_group(&resp.groups[resp.groups_count++], req->group_ids[i], error);
    node_request_respond(rq, &resp);
}

static bool may_see(const struct node_request *rq,
                    const struct kw_streams_group_describe_response_subtopology *s)
{
    bool ok = true;
    for (int32_t i = 0; ok && i < s->source_topics_count; i++)
        ok = node_authorize(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, s->source_topics[i]);
    for (int32_t i = 0; ok && i < s->repartition_sink_topics_count; i++)
        ok = node_authorize(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, s->repartition_sink_topics[i]);
    for (int32_t i = 0; ok && i < s->repartition_source_topics_count; i++)
        ok = node_authorize(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC,
                            s->repartition_source_topics[i].name);
    for (int32_t i = 0; ok && i < s->state_changelog_topics_count; i++)
        ok = node_authorize(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, s->state_changelog_topics[i].name);
    return ok;
}

static void complete_group(struct node_request *rq,
                           const struct kw_streams_group_describe_request *req,
                           struct kw_streams_group_describe_response_group *g)
{
    for (int32_t i = 0; i < g->topology->subtopologies_count; i++) {
        if (!may_see(rq, &g->topology->subtopologies[i])) {
            refuse_group(g, g->group_id, KW_TOPIC_AUTHORIZATION_FAILED);
            return;
        }
    }
    for (int32_t i = 0; i < g->members_count; i++)
        g->members[i].client_host = api_member_host(rq, g->members[i].client_host);
    if (req->include_authorized_operations)
        g->authorized_operations = node_allowed_operations(rq, KW_ACL_GROUP, g->group_id);
    if (req->include_topology_description)
        g->topology_description_status = DESCRIPTION_NOT_STORED;
}

static int describe_part(struct node_request *rq, const struct coord_gather *s, int32_t i,
                         struct coord_shard **ret)
{
    const struct kw_streams_group_describe_request *req = s->request;
    struct kw_streams_group_describe_response *resp = s->body;
    struct kw_streams_group_describe_response_group *g = &resp->groups[i];
    struct kw_str id = req->group_ids[i];
    enum kw_error error = KW_NONE;
    *ret = api_group_find_to_describe(rq, &protocol, id, &error);
    if (*ret == NULL) {
        refuse_group(g, id, error);
        return 0;
    }
    int r = streams_describe(coord_machine(*ret), id, &rq->arena, g);
    if (r == 0 && g->error_code == KW_NONE)
        complete_group(rq, req, g);
    return r;
}

static struct kw_str describe_key(const void *request, int32_t i)
{
    return ((const struct kw_streams_group_describe_request *)request)->group_ids[i];
}

void api_streams_group_describe(struct node_request *rq)
{
    const struct kw_streams_group_describe_request *req = rq->message;
    struct kw_streams_group_describe_response *resp = kb_arena_alloc(&rq->arena, sizeof(*resp));
    struct kw_streams_group_describe_response_group *groups =
        api_new_array(rq, struct kw_streams_group_describe_response_group, req->group_ids_count);
    if (resp == NULL || groups == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    resp->groups = groups;
    resp->groups_count = req->group_ids_count;
    const struct coord_gather gather = {.type = &coord_groups,
                                        .count = req->group_ids_count,
                                        .part = describe_part,
                                        .key = describe_key,
                                        .request = req,
                                        .body = resp,
                                        .fail = fail_describe};
    coord_gather(rq, &gather);
}
