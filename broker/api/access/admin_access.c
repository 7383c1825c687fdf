/* Authorization of the admin requests that name topics or config resources. The controller never
 * sees a denied item, so the response does not reveal whether it exists. */
#include "broker/api/access/access.h"
#include "broker/api/trash.h"
#include "broker/node/controller/controller.h"

static struct kw_str message_of(int16_t error)
{
    return kw_str_of(kw_error_message((enum kw_error)error));
}

static enum kw_error check_creation(struct node_request *rq, void *item)
{
    const struct kw_create_topics_request_topic *t = item;
    return api_may_create_topic(rq, t->name) ? KW_NONE : KW_TOPIC_AUTHORIZATION_FAILED;
}

static void hide_configs(const struct node_request *rq, struct kw_create_topics_response_topic *t)
{
    if (t->error_code != KW_NONE || node_allows(rq, KW_ACL_DESCRIBE_CONFIGS, KW_ACL_TOPIC, t->name))
        return;
    t->topic_config_error_code = KW_TOPIC_AUTHORIZATION_FAILED;
    t->num_partitions = -1;
    t->replication_factor = -1;
    t->configs_count = 0;
}

int api_run_create_topics(struct node_request *rq, struct kw_create_topics_request *req,
                          struct meta_result *result, struct kw_create_topics_response *resp)
{
    struct api_denied denied = API_TAKE_DENIED(rq, req->topics, check_creation);
    const struct kw_create_topics_request_topic *items = denied.items;
    int r = meta_controller_create_topics(node_controller_get(rq->node), req, &rq->arena, result,
                                          resp);
    API_GROW(rq, resp->topics, denied.count);
    if (r < 0 || rq->arena.failed)
        return -KB_ENOMEM;
    for (int32_t i = 0; i < resp->topics_count; i++)
        hide_configs(rq, &resp->topics[i]);
    for (int32_t i = 0; i < denied.count; i++) {
        struct kw_create_topics_response_topic *t = &resp->topics[resp->topics_count++];
        kw_create_topics_response_topic_init(t);
        t->name = items[i].name;
        t->error_code = denied.errors[i];
        t->error_message = message_of(denied.errors[i]);
    }
    return 0;
}

static const struct meta_image *controller_image(const struct node_request *rq)
{
    return meta_controller_image(node_controller_get(rq->node));
}

/* Whoever may describe a topic is told that it does not exist. */
static enum kw_error check_deletion_by_name(struct node_request *rq, void *item)
{
    const struct kw_str *name = item;
    char text[META_TOPIC_NAME_MAX + 1];
    if (node_allows_cluster(rq, KW_ACL_DELETE))
        return KW_NONE;
    if (!node_authorize(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, *name))
        return KW_TOPIC_AUTHORIZATION_FAILED;
    if (!api_topic_name(*name, text) || meta_image_topic(controller_image(rq), text) == NULL)
        return KW_UNKNOWN_TOPIC_OR_PARTITION;
    return api_check(rq, KW_ACL_DELETE, KW_ACL_TOPIC, *name);
}

/* The controller rejects an item with an unknown id, or with both a name and an id. */
static enum kw_error check_deletion(struct node_request *rq, void *item)
{
    struct kw_delete_topics_request_topic *q = item;
    if (q->name.data != NULL)
        return check_deletion_by_name(rq, &q->name);
    const struct meta_topic *t = meta_image_topic_by_id(controller_image(rq), &q->topic_id);
    if (t == NULL || node_allows_cluster(rq, KW_ACL_DELETE) ||
        node_authorize(rq, KW_ACL_DELETE, KW_ACL_TOPIC, kw_str_of(t->name)))
        return KW_NONE;
    if (node_allows(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, kw_str_of(t->name)))
        q->name = api_copy(rq, kw_str_of(t->name)); /* for the response */
    return KW_TOPIC_AUTHORIZATION_FAILED;
}

int api_run_delete_topics(struct node_request *rq, struct kw_delete_topics_request *req,
                          struct meta_result *result, struct kw_delete_topics_response *resp)
{
    bool has_ids = rq->header.api_version >= 6;
    struct api_denied denied = has_ids
                                   ? API_TAKE_DENIED(rq, req->topics, check_deletion)
                                   : API_TAKE_DENIED(rq, req->topic_names, check_deletion_by_name);
    const struct kw_delete_topics_request_topic *topics = denied.items;
    const struct kw_str *names = denied.items;
    struct meta_trash_period period = api_trash_period(rq->node);
    int r = meta_controller_delete_topics(node_controller_get(rq->node), rq->header.api_version,
                                          req, &period, &rq->arena, result, resp);
    API_GROW(rq, resp->responses, denied.count);
    if (r < 0 || rq->arena.failed)
        return -KB_ENOMEM;
    for (int32_t i = 0; i < denied.count; i++)
        resp->responses[resp->responses_count++] = (struct kw_delete_topics_response_topic){
            .name = has_ids ? topics[i].name : names[i],
            .topic_id = has_ids ? topics[i].topic_id : (struct kb_uuid){{0}},
            .error_code = denied.errors[i],
            .error_message = message_of(denied.errors[i])};
    return 0;
}

static enum kw_error check_growth(struct node_request *rq, void *item)
{
    const struct kw_create_partitions_request_topic *t = item;
    return api_check(rq, KW_ACL_ALTER, KW_ACL_TOPIC, t->name);
}

int api_run_create_partitions(struct node_request *rq, struct kw_create_partitions_request *req,
                              struct meta_result *result,
                              struct kw_create_partitions_response *resp)
{
    struct api_denied denied = API_TAKE_DENIED(rq, req->topics, check_growth);
    const struct kw_create_partitions_request_topic *items = denied.items;
    int r = meta_controller_create_partitions(node_controller_get(rq->node), req, &rq->arena,
                                              result, resp);
    API_GROW(rq, resp->results, denied.count);
    if (r < 0 || rq->arena.failed)
        return -KB_ENOMEM;
    for (int32_t i = 0; i < denied.count; i++)
        resp->results[resp->results_count++] = (struct kw_create_partitions_response_result){
            .name = items[i].name,
            .error_code = denied.errors[i],
            .error_message = message_of(denied.errors[i])};
    return 0;
}

static enum kw_error check_alter_configs(struct node_request *rq, void *item)
{
    const struct kw_alter_configs_request_resource *r = item;
    return api_check_config(rq, KW_ACL_ALTER_CONFIGS, r->resource_type, r->resource_name);
}

int api_run_alter_configs(struct node_request *rq, struct kw_alter_configs_request *req,
                          struct meta_result *result, struct kw_alter_configs_response *resp)
{
    struct api_denied denied = API_TAKE_DENIED(rq, req->resources, check_alter_configs);
    const struct kw_alter_configs_request_resource *items = denied.items;
    int r = meta_controller_alter_configs(node_controller_get(rq->node), req, &rq->arena, result,
                                          resp);
    API_GROW(rq, resp->responses, denied.count);
    if (r < 0 || rq->arena.failed)
        return -KB_ENOMEM;
    for (int32_t i = 0; i < denied.count; i++)
        resp->responses[resp->responses_count++] =
            (struct kw_alter_configs_response_topic){.resource_type = items[i].resource_type,
                                                     .resource_name = items[i].resource_name,
                                                     .error_code = denied.errors[i],
                                                     .error_message = message_of(denied.errors[i])};
    return 0;
}

static enum kw_error check_incremental_alter_configs(struct node_request *rq, void *item)
{
    const struct kw_incremental_alter_configs_request_resource *r = item;
    return api_check_config(rq, KW_ACL_ALTER_CONFIGS, r->resource_type, r->resource_name);
}

int api_run_incremental_alter_configs(struct node_request *rq,
                                      struct kw_incremental_alter_configs_request *req,
                                      struct meta_result *result,
                                      struct kw_incremental_alter_configs_response *resp)
{
    struct api_denied denied = API_TAKE_DENIED(rq, req->resources, check_incremental_alter_configs);
    const struct kw_incremental_alter_configs_request_resource *items = denied.items;
    int r = meta_controller_incremental_alter_configs(node_controller_get(rq->node), req,
                                                      &rq->arena, result, resp);
    API_GROW(rq, resp->responses, denied.count);
    if (r < 0 || rq->arena.failed)
        return -KB_ENOMEM;
    for (int32_t i = 0; i < denied.count; i++)
        resp->responses[resp->responses_count++] =
            (struct kw_incremental_alter_configs_response_topic){
                .resource_type = items[i].resource_type,
                .resource_name = items[i].resource_name,
                .error_code = denied.errors[i],
                .error_message = message_of(denied.errors[i])};
    return 0;
}
