/* ListConfigResources (KIP-1142). */
#include "broker/api/configs.h"
#include "coordinator/metadata/config/client_metrics.h"
#include "coordinator/metadata/config/dynamic_config.h"

/* Each type is a bit. */
enum {
    ALL_TYPES = META_RESOURCE_TOPIC | META_RESOURCE_BROKER | META_RESOURCE_LOGGER |
                META_RESOURCE_CLIENT_METRICS | META_RESOURCE_GROUP
};

void api_list_config_resources_fail(struct node_request *rq, int error, const char *text)
{
    const struct kw_list_config_resources_response resp = {.error_code = (int16_t)error};
    node_request_respond(rq, &resp);
}

static void add(struct kw_list_config_resources_response *resp, unsigned wanted, unsigned type,
                const char *name)
{
    if ((wanted & type) != 0 && resp->config_resources != NULL)
        resp->config_resources[resp->config_resources_count++] =
            (struct kw_list_config_resources_response_config_resource){kw_str_of(name),
                                                                       (int8_t)type};
}

static void list(struct node_request *rq, unsigned wanted,
                 struct kw_list_config_resources_response *resp)
{
    const struct meta_image *image = rq->node->image;
    size_t groups = meta_configured_groups_count(image);
    size_t subscriptions = meta_subscriptions_count(image);
    size_t brokers = meta_image_brokers_count(image);
    size_t topics = meta_image_topics_count(image);
    resp->config_resources = kb_arena_calloc(
        &rq->arena, groups + subscriptions + 2 * brokers + topics, sizeof(*resp->config_resources));
    for (size_t i = 0; i < groups; i++)
        add(resp, wanted, META_RESOURCE_GROUP, meta_configured_group_at(image, i));
    for (size_t i = 0; i < subscriptions; i++)
        add(resp, wanted, META_RESOURCE_CLIENT_METRICS, meta_subscription_at(image, i));
    for (size_t i = 0; i < brokers; i++) {
        int32_t id = meta_image_broker_at(image, i)->id;
        if (api_broker_endpoint(rq, id) == NULL)
            continue;
        const char *name = kb_arena_printf(&rq->arena, "%d", id);
        add(resp, wanted, META_RESOURCE_LOGGER, name);
        add(resp, wanted, META_RESOURCE_BROKER, name);
    }
    for (size_t i = 0; i < topics; i++)
        add(resp, wanted, META_RESOURCE_TOPIC, meta_image_topic_at(image, i)->name);
}

void api_list_config_resources(struct node_request *rq)
{
    const struct kw_list_config_resources_request *req = rq->message;
    struct kw_list_config_resources_response resp = {0};
    unsigned wanted = rq->header.api_version == 0 ? META_RESOURCE_CLIENT_METRICS : 0;
    for (int32_t i = 0; i < req->resource_types_count; i++) {
        unsigned type = (uint8_t)req->resource_types[i];
        if (__builtin_popcount(type) != 1 || (type & ALL_TYPES) == 0)
            resp.error_code = KW_UNSUPPORTED_VERSION;
        wanted |= type;
    }
    if (resp.error_code == KW_NONE)
        list(rq, wanted != 0 ? wanted : ALL_TYPES, &resp);
    api_respond(rq, &resp);
}
