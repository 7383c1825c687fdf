/* Audit lines for metadata changes. They are derived from the records, so that requests which
 * change nothing log nothing. They are written on append, because this node may lose its leadership
 * before it sees the commit. */
#include "broker/api/access/access.h"
#include "broker/node/hooks.h"
#include "coordinator/metadata/config/store_configs.h"
#include "coordinator/metadata/trash.h"

enum { RECORD_ARENA_BYTES = 4 * META_RECORD_BYTES_MAX };

const char *api_audit_topic_name(const struct node_request *rq, const ProtobufCBinaryData *field,
                                 char id_text[KB_UUID_TEXT_SIZE])
{
    struct kb_uuid id;
    memcpy(id.bytes, field->data, sizeof(id.bytes));
    kb_uuid_format(&id, id_text);
    const struct meta_topic *t = meta_image_topic_by_id(rq->node->image, &id);
    if (t == NULL)
        t = meta_trash_find(rq->node->image, &id);
    return t != NULL ? t->name : id_text;
}

static void audit_config(const struct node_request *rq, const Kc__ConfigRecord *r)
{
    const char *resource = r->resource_type == META_RESOURCE_TOPIC            ? "Topic"
                           : r->resource_type == META_RESOURCE_GROUP          ? "Group"
                           : r->resource_type == META_RESOURCE_CLIENT_METRICS ? "ClientMetrics"
                                                                              : "Broker";
    if (r->value != NULL)
        node_audit(rq, "set_config", "resource=%s name=%s key=%s value=%s", resource,
                   KB_QUOTE(r->resource_name), KB_QUOTE(r->name),
                   meta_config_is_secret(r->name) ? "[hidden]" : KB_QUOTE(r->value));
    else
        node_audit(rq, "unset_config", "resource=%s name=%s key=%s", resource,
                   KB_QUOTE(r->resource_name), KB_QUOTE(r->name));
}

static const char *quota_name(struct kb_quoted *to, const char *name)
{
    if (name == NULL)
        return "any";
    return name[0] != '\0' ? kb_quote_text_into(to, name) : "default";
}

static void audit_quota(const struct node_request *rq, const Kc__QuotaRecord *r)
{
    struct kb_quoted user;
    struct kb_quoted client_id;
    if (r->ip != NULL) {
        node_audit(rq, "set_quotas", "ip=%s connections=%.0f", quota_name(&user, r->ip),
                   r->connection_creation_rate);
        return;
    }
    node_audit(
        rq, "set_quotas", "user=%s client_id=%s produce=%.0f fetch=%.0f request=%g mutations=%g",
        quota_name(&user, r->user), quota_name(&client_id, r->client_id), r->producer_byte_rate,
        r->consumer_byte_rate, r->request_percentage, r->controller_mutation_rate);
}

static void audit_acl(const struct node_request *rq, const Kc__AclRecord *r)
{
    node_audit(
        rq, r->removed ? "delete_acl" : "create_acl",
        "permission=%s acl_principal=%s acl_host=%s operation=%s resource=%s pattern=%s name=%s",
        kw_acl_permission_name((int)r->permission_type), KB_QUOTE(r->principal), KB_QUOTE(r->host),
        kw_acl_operation_name((int)r->operation), kw_acl_resource_name((int)r->resource_type),
        kw_acl_pattern_name((int)r->pattern_type), KB_QUOTE(r->resource_name));
}

static void audit_reassignment(const struct node_request *rq, const Kc__PartitionRecord *r)
{
    char id[KB_UUID_TEXT_SIZE];
    struct kb_buf list = {0};
    for (size_t i = 0; i < (r->has_target_count ? r->target_count : r->n_replicas); i++)
        kb_buf_printf(&list, "%s%d", i > 0 ? "," : "", r->replicas[i]);
    node_audit(rq, "reassign_partition", "topic=%s partition=%d replicas=%.*s",
               api_audit_topic_name(rq, &r->topic_id, id), r->partition, (int)list.size,
               (const char *)list.data);
    kb_buf_release(&list);
}

/* In other requests, partition records only follow from a change that has its own line. */
static void audit_partition(const struct node_request *rq, const Kc__PartitionRecord *r)
{
    char id[KB_UUID_TEXT_SIZE];
    bool created = rq->header.api_key == KW_API_CREATE_PARTITIONS;
    if (rq->header.api_key == KW_API_ALTER_PARTITION_REASSIGNMENTS)
        audit_reassignment(rq, r);
    if (created || rq->header.api_key == KW_API_ELECT_LEADERS ||
        rq->header.api_key == KW_API_KVORUM_ELECT)
        node_audit(rq, created ? "create_partition" : "elect_leader",
                   "topic=%s partition=%d leader=%d", api_audit_topic_name(rq, &r->topic_id, id),
                   r->partition, r->has_leader ? r->leader : -1);
}

static void audit_voters(const struct node_request *rq, const Kc__VotersRecord *r)
{
    struct kb_buf ids = {0};
    for (size_t i = 0; i < r->n_voters; i++)
        kb_buf_printf(&ids, "%s%d", i > 0 ? "," : "", r->voters[i]->node_id);
    node_audit(rq, "set_voters", "voters=%.*s", (int)ids.size, (const char *)ids.data);
    kb_buf_release(&ids);
}

static void audit_record(const struct node_request *rq, const Kc__Record *r)
{
    char id[KB_UUID_TEXT_SIZE];
    switch (r->kind_case) {
    case KC__RECORD__KIND_TOPIC:
        node_audit(rq, r->topic->has_restored_epoch ? "restore_topic" : "create_topic", "topic=%s",
                   r->topic->name);
        break;
    case KC__RECORD__KIND_TOPIC_REMOVE:
        node_audit(rq, rq->header.api_key == KW_API_KVORUM_TRASH ? "purge_topic" : "delete_topic",
                   "topic=%s", api_audit_topic_name(rq, &r->topic_remove->topic_id, id));
        break;
    case KC__RECORD__KIND_PARTITION:
        audit_partition(rq, r->partition);
        break;
    case KC__RECORD__KIND_CONFIG:
        audit_config(rq, r->config);
        break;
    case KC__RECORD__KIND_VOTERS:
        audit_voters(rq, r->voters);
        break;
    case KC__RECORD__KIND_BROKER_REMOVE:
        node_audit(rq, "unregister_node", "node=%d", r->broker_remove->broker_id);
        break;
    case KC__RECORD__KIND_FEATURE:
        node_audit(rq, "update_feature", "feature=%s level=%d", r->feature->name,
                   r->feature->level);
        break;
    case KC__RECORD__KIND_QUOTA:
        audit_quota(rq, r->quota);
        break;
    case KC__RECORD__KIND_ACL:
        audit_acl(rq, r->acl);
        break;
    case KC__RECORD__KIND_SCRAM:
        node_audit(rq, r->scram->has_stored_key ? "set_credential" : "delete_credential",
                   "user=%s mechanism=SCRAM-SHA-%d", KB_QUOTE(r->scram->user),
                   r->scram->mechanism == 1 ? 256 : 512);
        break;
    default:
        NODE_CALL_HOOKS(rq->node, audit, rq, r);
        break;
    }
}

void api_audit_records(const struct node_request *rq, const struct meta_records *records)
{
    struct kb_arena arena;
    kb_arena_init(&arena, RECORD_ARENA_BYTES);
    for (size_t i = 0; i < records->count; i++) {
        ProtobufCMessage *record = NULL;
        if (kc_unpack(&kc__record__descriptor, &arena, meta_records_at(records, i),
                      META_RECORD_BYTES_MAX, &record) == 0)
            audit_record(rq, (const Kc__Record *)record);
        kb_arena_reset(&arena);
    }
    kb_arena_release(&arena);
}
