#include "broker/api/feature.h"
#include "broker/api/status_metrics.h"
#include "broker/features/registry/registry.h"
#include "coordinator/metadata/registry/schema_ids.h"

static void init(struct node *n)
{
    coord_register(n, &coord_schemas);
}

static void status(struct node_request *rq, Kvorum__StatusResponse *ret)
{
    size_t bytes = 0;
    node_registry_check_trash(rq->node);
    if (node_registry_size(rq->node, &bytes)) {
        api_status_add_counter(rq, ret, "registry_bytes", bytes);
        api_status_add_counter(rq, ret, "registry_limit_bytes",
                               rq->node->config.registry_bytes_max);
    }
}

static const struct node_message_type messages[] = {
    NODE_DATA_CALL(REGISTRY_LOOKUP, node_clients_take_forward, FORWARD_RESPONSE, 4),
};

static const struct node_api apis[] = {
    {.key = KW_API_KVORUM_REGISTRY,
     .access = {NODE_CHECK_IN_HANDLER, KW_ACL_DESCRIBE, KW_ACL_TOPIC,
                "to change a subject, Write, AlterConfigs or Delete; for global settings and "
                "imports, Alter on Cluster"},
     .fail = api_private_fail,
     .handle = api_registry},
    {0},
};

const struct node_feature node_registry_feature = {
    .init = init,
    .decide[NODE_UPDATE_SCHEMA_IDS] = meta_controller_schema_ids_update,
    .apis = apis,
    .messages = messages,
    .messages_count = sizeof(messages) / sizeof(messages[0]),
    .status = status,
};
