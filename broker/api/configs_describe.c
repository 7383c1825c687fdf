/* DescribeConfigs. */
#include "broker/api/access/access.h"
#include "broker/node/base/agreement.h"
#include "broker/node/base/defaults.h"
#include "broker/api/configs.h"
#include "broker/node/base/controller_settings.h"
#include "broker/node/base/image.h"
#include "coordinator/metadata/config/client_metrics.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "coordinator/metadata/features.h"
#include "coordinator/metadata/config/settings.h"
#include "coordinator/metadata/config/store_configs.h"
#include "proto/base/loggers.h"

/* In one request. Each is compared with every config of its resource. */
enum { DESCRIBE_KEYS_MAX = 250000 };

/* The description of one resource. A lack of memory shows in the request's arena. */
struct description {
    struct node_request *rq;
    const struct kw_describe_configs_request *req;
    const struct kw_describe_configs_request_resource *resource;
    struct kw_describe_configs_response_result *result;
};

static void refuse(const struct description *d, enum kw_error error, const char *message)
{
    d->result->error_code = (int16_t)error;
    d->result->error_message = kw_str_of(message);
}

static void reserve(const struct description *d, size_t count)
{
    d->result->configs = api_new_array(d->rq, struct kw_describe_configs_response_config, count);
}

static bool wanted(const struct description *d, const char *name)
{
    bool found = d->resource->configuration_keys_count <= 0;
    for (int32_t i = 0; i < d->resource->configuration_keys_count && !found; i++)
        found = kw_str_is(d->resource->configuration_keys[i], name);
    return found && !d->rq->arena.failed;
}

static void add_line(const struct description *d, const struct meta_config_line *line,
                     bool read_only)
{
    struct kw_describe_configs_response_config *w = &d->result->configs[d->result->configs_count++];
    (void)meta_query_fill_config(&d->rq->arena, line, d->req->include_synonyms,
                                 d->req->include_documentation, w);
    w->read_only = read_only;
    w->is_sensitive = line->type == META_TYPE_PASSWORD;
}

/* Withholds the value of the line that was added last. */
static void conceal(const struct description *d)
{
    struct kw_describe_configs_response_config *w =
        &d->result->configs[d->result->configs_count - 1];
    w->is_sensitive = true;
    w->value = kw_str_null();
    for (int32_t i = 0; i < w->synonyms_count; i++)
        w->synonyms[i].value = kw_str_null();
}

static struct meta_config_line new_line(const char *name, enum meta_config_type type,
                                        const char *doc)
{
    return (struct meta_config_line){
        .name = name, .type = type, .doc = doc, .source = META_SOURCE_DEFAULT};
}

/* Call from the highest precedence to the lowest. A NULL value is skipped. */
static void add_synonym(struct meta_config_line *line, const char *name, const char *value,
                        enum meta_config_source source)
{
    if (value == NULL)
        return;
    if (line->synonyms_count == 0) {
        line->value = value;
        line->source = source;
    }
    line->synonyms[line->synonyms_count++] = (struct meta_config_synonym){name, value, source};
}

static const struct meta_configs *cluster_defaults(const struct node *n)
{
    return meta_image_resource_configs(n->image, META_RESOURCE_BROKER, "");
}

/* setting is NULL for a key that server.properties does not have. */
static void add_broker_synonyms(const struct node *n, int32_t node_id,
                                struct meta_config_line *line, const char *name,
                                const struct node_setting *setting, const char *default_value)
{
    add_synonym(line, name, meta_configs_get(meta_broker_configs(n->image, node_id), name),
                META_SOURCE_BROKER);
    add_synonym(line, name, meta_configs_get(cluster_defaults(n), name),
                META_SOURCE_DEFAULT_BROKER);
    add_synonym(line, name, setting != NULL ? setting->value : NULL, META_SOURCE_STATIC);
    add_synonym(line, name, default_value, META_SOURCE_DEFAULT);
}

/* ---- brokers ---- */

static void describe_cluster_defaults(const struct description *d)
{
    const struct meta_configs *configs = cluster_defaults(d->rq->node);
    size_t count = configs != NULL ? configs->count : 0;
    reserve(d, count);
    for (size_t i = 0; i < count; i++) {
        const struct meta_config_entry *e = &configs->entries[i];
        const struct meta_key *k = meta_key_find(META_RESOURCE_BROKER, e->name);
        if (k == NULL || !wanted(d, e->name))
            continue;
        struct meta_config_line line = new_line(e->name, k->info.type, k->info.doc);
        add_synonym(&line, e->name, e->value, META_SOURCE_DEFAULT_BROKER);
        add_line(d, &line, false);
    }
}

static void add_topic_defaults(const struct description *d)
{
    struct meta_static_configs statics = node_static_configs_in_effect(d->rq->node);
    for (enum meta_topic_key key = 0; key < META_TOPIC_KEY_COUNT_; key++) {
        const char *name = meta_topic_key_info(key)->broker_name;
        struct meta_config_line line;
        if (name == NULL || !wanted(d, name))
            continue;
        meta_config_describe(d->rq->node->image, NULL, &statics, key, &line);
        line.name = name;
        add_line(d, &line, false);
    }
}

/* The default in effect on this node. */
static const char *default_of(struct node_request *rq, const struct meta_topic_key_info *setting)
{
    const struct node *n = rq->node;
    /* As many replicas as a topic really gets: there are clients that read this and ask for so
     * many. */
    if (strcmp(setting->name, "default.replication.factor") == 0)
        return kb_arena_printf(&rq->arena, "%zu", meta_query_default_replication(n->image));
    if (strcmp(setting->name, "node.id") == 0 || strcmp(setting->name, "broker.id") == 0)
        return kb_arena_printf(&rq->arena, "%d", n->config.node_id);
    if (strcmp(setting->name, "log.cleaner.dedupe.buffer.size") == 0 &&
        node_setting(n, setting->name)->value == NULL)
        return kb_arena_printf(&rq->arena, "%llu",
                               (unsigned long long)node_config_cleaner_bytes(&n->config));
    return setting->default_value;
}

static void add_settings(const struct description *d)
{
    const struct node *n = d->rq->node;
    for (size_t i = 0; i < meta_settings_count(); i++) {
        struct meta_key k = meta_setting_at(i);
        int32_t node_id = -1;
        if (k.topic_default || !wanted(d, k.info.name))
            continue;
        struct meta_config_line line = new_line(k.info.name, k.info.type, k.info.doc);
        const struct node_setting *setting = node_setting_in_effect(n, k.info.name, &node_id);
        add_broker_synonyms(n, node_id, &line, k.info.name, setting, default_of(d->rq, &k.info));
        add_line(d, &line, meta_key_find(META_RESOURCE_BROKER, k.info.name) == NULL);
        if (setting->secret || strcmp(k.info.name, "super.users") == 0)
            conceal(d);
    }
}

static void add_runtime_keys(const struct description *d, const struct meta_key *keys, size_t count)
{
    const struct node *n = d->rq->node;
    for (size_t i = 0; i < count; i++) {
        const struct meta_topic_key_info *k = &keys[i].info;
        if (!wanted(d, k->name) || node_setting(n, k->name) != NULL)
            continue;
        struct meta_config_line line = new_line(k->name, k->type, k->doc);
        add_broker_synonyms(n, n->config.node_id, &line, k->name, NULL,
                            keys[i].dynamic_only ? NULL : k->default_value);
        /* Programs wait for a removed throttle to disappear. */
        if (!keys[i].dynamic_only || line.value != NULL)
            add_line(d, &line, false);
    }
}

static void add_stores(const struct description *d, const struct meta_configs *own)
{
    for (size_t i = 0; own != NULL && i < own->count; i++) {
        const struct meta_config_entry *e = &own->entries[i];
        int index = meta_store_key_find(e->name, NULL);
        if (index < 0 || !wanted(d, e->name))
            continue;
        const struct meta_topic_key_info *k = &meta_store_key(index)->info;
        struct meta_config_line line = new_line(e->name, k->type, k->doc);
        add_synonym(&line, e->name, e->value, META_SOURCE_BROKER);
        add_line(d, &line, false);
        if (k->type == META_TYPE_PASSWORD)
            conceal(d);
    }
}

/* Kafka 4 has dropped this key, but user interfaces still take the broker's version from it. */
static void add_protocol_version(const struct description *d)
{
    struct meta_config_line line =
        new_line("inter.broker.protocol.version", META_TYPE_STRING,
                 "The Kafka release that this broker reports to programs.");
    add_synonym(&line, line.name, META_KAFKA_METADATA_VERSION, META_SOURCE_DEFAULT);
    if (wanted(d, line.name))
        add_line(d, &line, true);
}

static void describe_broker(const struct description *d)
{
    size_t count = 0;
    const struct meta_key *runtime_keys = meta_runtime_keys(&count);
    const struct node *n = d->rq->node;
    const struct meta_configs *own = meta_broker_configs(n->image, n->config.node_id);
    reserve(d, META_TOPIC_KEY_COUNT_ + meta_settings_count() + count +
                   (own != NULL ? own->count : 0) + 1);
    add_topic_defaults(d);
    add_settings(d);
    add_runtime_keys(d, runtime_keys, count);
    add_stores(d, own);
    add_protocol_version(d);
}

static void describe_loggers(const struct description *d)
{
    reserve(d, kb_loggers_count());
    for (size_t i = 0; i < kb_loggers_count(); i++) {
        const struct meta_config_line line = {
            .name = kb_logger_name(i), .value = kb_logger_level(i), .source = META_SOURCE_LOGGER};
        if (wanted(d, line.name))
            add_line(d, &line, false);
    }
}

/* ---- groups, subscriptions and topics ---- */

static void describe_group(const struct description *d)
{
    const struct node *n = d->rq->node;
    struct kw_str id = d->resource->resource_name;
    size_t count = 0;
    const struct meta_key *keys = meta_group_keys(&count);
    if (id.size == 0) {
        refuse(d, KW_INVALID_REQUEST, "the name of the group is empty");
        return;
    }
    reserve(d, count);
    for (size_t i = 0; i < count; i++) {
        const struct meta_topic_key_info *k = &keys[i].info;
        if (!wanted(d, k->name))
            continue;
        struct meta_config_line line = new_line(k->name, k->type, k->doc);
        add_synonym(&line, k->name, meta_group_config(n->image, id.data, (size_t)id.size, k->name),
                    META_SOURCE_GROUP);
        const char *fallback = k->broker_name != NULL ? k->broker_name : k->name;
        add_broker_synonyms(n, n->config.node_id, &line, fallback, node_setting(n, fallback),
                            k->default_value);
        if (!keys[i].internal || line.source == META_SOURCE_GROUP)
            add_line(d, &line, false);
    }
}

static void describe_subscription(const struct description *d)
{
    size_t count = 0;
    const struct meta_key *keys = meta_subscription_keys(&count);
    const char *name = d->resource->resource_name.size > 0
                           ? api_text(d->rq, d->resource->resource_name)
                           : NULL;
    if (name == NULL) {
        refuse(d, KW_INVALID_REQUEST, "the name of the subscription is empty or contains NUL");
        return;
    }
    const struct meta_configs *configs =
        meta_image_resource_configs(d->rq->node->image, META_RESOURCE_CLIENT_METRICS, name);
    reserve(d, count);
    for (size_t i = 0; i < count; i++) {
        const struct meta_topic_key_info *k = &keys[i].info;
        struct meta_config_line line = new_line(k->name, k->type, k->doc);
        add_synonym(&line, k->name, meta_configs_get(configs, k->name), META_SOURCE_CLIENT_METRICS);
        add_synonym(&line, k->name, k->default_value, META_SOURCE_DEFAULT);
        if (wanted(d, k->name))
            add_line(d, &line, false);
    }
}

static void describe_topic(const struct description *d)
{
    const struct meta_query q = {.image = d->rq->node->image, .arena = &d->rq->arena};
    struct meta_static_configs statics =
        node_applied_defaults(d->rq->node, node_static_configs_in_effect(d->rq->node), q.arena);
    (void)meta_query_describe_topic_configs(&q, &statics, d->resource, d->req->include_synonyms,
                                            d->req->include_documentation, d->result);
}

/* ---- the request ---- */

static void describe_by_type(const struct description *d)
{
    int8_t type = d->resource->resource_type;
    if (type == META_RESOURCE_TOPIC)
        describe_topic(d);
    else if (type == META_RESOURCE_GROUP)
        describe_group(d);
    else if (type == META_RESOURCE_CLIENT_METRICS)
        describe_subscription(d);
    else if (type != META_RESOURCE_BROKER && type != META_RESOURCE_LOGGER)
        refuse(d, KW_INVALID_REQUEST,
               "only topics, brokers, loggers, groups and client metrics have configs");
    else if (type == META_RESOURCE_BROKER && d->resource->resource_name.size == 0)
        describe_cluster_defaults(d);
    else if (!api_is_own_id(d->rq->node, d->resource->resource_name))
        refuse(d, KW_INVALID_REQUEST,
               "a broker describes only its own configs. Send the request to that broker");
    else if (type == META_RESOURCE_BROKER)
        describe_broker(d);
    else
        describe_loggers(d);
}

static void describe(const struct description *d, int32_t *keys_left)
{
    const struct kw_describe_configs_request_resource *r = d->resource;
    kw_describe_configs_response_result_init(d->result);
    d->result->resource_type = r->resource_type;
    d->result->resource_name = r->resource_name;
    enum kw_error error = api_check_config(d->rq, KW_ACL_DESCRIBE_CONFIGS, r->resource_type,
                                           r->resource_name);
    if (error != KW_NONE) {
        refuse(d, error, kw_error_message(error));
    } else if (r->configuration_keys_count > *keys_left) {
        refuse(d, KW_INVALID_REQUEST, "the request names more than 250000 config keys: split it");
    } else {
        if (r->configuration_keys_count > 0)
            *keys_left -= r->configuration_keys_count;
        describe_by_type(d);
    }
}

void api_describe_configs(struct node_request *rq)
{
    const struct kw_describe_configs_request *req = rq->message;
    struct kw_describe_configs_response resp;
    int32_t keys_left = DESCRIBE_KEYS_MAX;
    /* A mirror would delete by what this broker's file says (19.5). */
    if (rq->client != NULL && node_defaults_are_awaited(rq->node)) {
        node_request_postpone(rq, node_now(rq->node) + NODE_TICK_MS);
        return;
    }
    kw_describe_configs_response_init(&resp);
    resp.results = api_new_array(rq, struct kw_describe_configs_response_result,
                                 req->resources_count);
    resp.results_count = req->resources_count;
    for (int32_t i = 0; i < req->resources_count && !rq->arena.failed; i++)
        describe(&(struct description){rq, req, &req->resources[i], &resp.results[i]}, &keys_left);
    api_respond(rq, &resp);
}
