#include "coordinator/metadata/config/config_rules_private.h"

#include <string.h>

#include "coordinator/metadata/address.h"
#include "coordinator/metadata/config/client_metrics.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "coordinator/metadata/extension.h"
#include "coordinator/metadata/config/store_configs.h"
#include "proto/base/assert.h"

static struct meta_verdict find_topic(struct meta_config_target *t, struct kw_str name)
{
    const struct meta_topic *topic = meta_find_topic(t->c->image, name);
    if (name.size == 0)
        return meta_refuse(t->arena, KW_INVALID_REQUEST, "the name of the topic is empty");
    if (meta_topic_name_check(name.data, (size_t)name.size, NULL) < 0)
        return meta_refuse(t->arena, KW_INVALID_TOPIC_EXCEPTION, "no topic can have this name");
    if (topic == NULL)
        return meta_unknown_topic(t->arena, name);
    t->name = topic->name;
    t->old = &topic->configs;
    return meta_fine();
}

static struct meta_verdict check_broker_id(const struct meta_config_target *t)
{
    int64_t id = 0;
    /* "01" and "+1" would be stored under a name that the broker never looks up. */
    bool canonical = t->name[0] > '0' || strcmp(t->name, "0") == 0;
    if (!canonical || !meta_parse_long(t->name, &id) || id > INT32_MAX)
        return meta_refuse(t->arena, KW_INVALID_REQUEST,
                           "the name of a broker is its id, or empty for all brokers");
    if (t->old == NULL && meta_image_broker(t->c->image, (int32_t)id) == NULL)
        return meta_refuse(t->arena, KW_BROKER_ID_NOT_REGISTERED, "broker %s is not registered",
                           t->name);
    return meta_fine();
}

static struct meta_verdict check_subscription_name(const struct meta_config_target *t)
{
    if (t->name[0] == '\0')
        return meta_refuse(t->arena, KW_INVALID_REQUEST, "the name of the subscription is empty");
    if (t->old == NULL && meta_subscriptions_count(t->c->image) >= META_SUBSCRIPTIONS_MAX)
        return meta_refuse(t->arena, KW_POLICY_VIOLATION,
                           "there are %d subscriptions already; delete or merge some",
                           META_SUBSCRIPTIONS_MAX);
    return meta_fine();
}

struct meta_verdict meta_config_target_find(struct meta_config_target *t, struct kw_str name)
{
    if (t->type == META_RESOURCE_TOPIC)
        return find_topic(t, name);
    if ((int)t->type == META_RESOURCE_LOGGER)
        return meta_refuse(t->arena, KW_INVALID_REQUEST,
                           "change log levels in an IncrementalAlterConfigs request of their own");
    if (t->type != META_RESOURCE_BROKER && t->type != META_RESOURCE_GROUP &&
        t->type != META_RESOURCE_CLIENT_METRICS)
        return meta_refuse(t->arena, KW_INVALID_REQUEST,
                           "configs of resource type %d cannot be changed here", (int)t->type);
    t->name = name.size > 0 ? meta_text(t->arena, name) : "";
    if (t->name == NULL || name.size > META_TEXT_MAX)
        return meta_refuse(t->arena, KW_INVALID_REQUEST, "the name is too long or contains NUL");
    t->old = meta_image_resource_configs(t->c->image, t->type, t->name);
    if (t->type == META_RESOURCE_BROKER)
        return name.size > 0 ? check_broker_id(t) : meta_fine();
    if (t->type == META_RESOURCE_CLIENT_METRICS)
        return check_subscription_name(t);
    if (name.size == 0)
        return meta_refuse(t->arena, KW_INVALID_REQUEST, "the name of the group is empty");
    if (t->old == NULL && meta_configured_groups_count(t->c->image) >= META_CONFIGURED_GROUPS_MAX)
        return meta_refuse(t->arena, KW_POLICY_VIOLATION,
                           "%d groups have configs already; remove those of unused groups",
                           META_CONFIGURED_GROUPS_MAX);
    return meta_fine();
}

static struct meta_verdict check_value(struct kb_arena *arena, const struct meta_key *k,
                                       const char **value)
{
    const char *why = NULL;
    *value = meta_key_tidy(k, *value, arena);
    if (*value == NULL)
        return meta_refuse(arena, KW_POLICY_VIOLATION, "the request is too large");
    if (meta_key_check(k, *value, arena, &why) == 0)
        return meta_fine();
    if ((k->min_name == NULL) != (k->max_name == NULL))
        return meta_refuse(arena, KW_INVALID_CONFIG, "%s. The broker key %s sets the limit", why,
                           k->min_name != NULL ? k->min_name : k->max_name);
    if (k->min_name != NULL)
        return meta_refuse(arena, KW_INVALID_CONFIG, "%s. The broker keys %s and %s set the range",
                           why, k->min_name, k->max_name);
    return meta_refuse(arena, KW_INVALID_CONFIG, "%s", why);
}

struct meta_verdict meta_check_config(struct kb_arena *arena, const char *name, const char **value)
{
    const struct meta_key *k = name != NULL ? meta_key_find(META_RESOURCE_TOPIC, name) : NULL;
    if (k == NULL)
        return meta_refuse(arena, KW_INVALID_CONFIG, "Unknown topic config name: %.128s",
                           name != NULL ? name : "");
    if (*value == NULL)
        return meta_refuse(arena, KW_INVALID_CONFIG,
                           "Null value not supported for topic configs: %s", name);
    return check_value(arena, k, value);
}

/* Leaves *value alone unless the controller's node sets this broker key. */
static void read_setting(const struct meta_controller *c, const char *name, int64_t *value)
{
    if (name == NULL || c->config.setting == NULL)
        return;
    const char *text = c->config.setting(c->config.setting_arg, name);
    if (text != NULL)
        (void)meta_parse_long(text, value);
}

static struct meta_verdict check_for_broker(const struct meta_config_target *t,
                                            const struct meta_key *k, const char *name,
                                            const char **value)
{
    int topic_key = meta_topic_key_find_broker(name);
    bool single = t->name[0] != '\0';
    int64_t ms = 0;
    /* The controller and the replicas must agree on these (rule 3.2). */
    if (single && (k->info.governed || topic_key == META_UNCLEAN_LEADER_ELECTION))
        return meta_refuse(
            t->arena, KW_INVALID_CONFIG,
            "%s cannot differ between brokers: set it for all brokers or for a topic", name);
    if (!single && strcmp(name, META_CORDONED_LOG_DIRS) == 0)
        return meta_refuse(t->arena, KW_INVALID_REQUEST, "%s needs the id of a broker", name);
    if (!single && meta_store_key_find(name, NULL) >= 0)
        return meta_refuse(t->arena, KW_INVALID_REQUEST, "%.128s needs the id of a broker", name);
    struct meta_verdict v = check_value(t->arena, k, value);
    if (v.error == KW_INVALID_CONFIG) /* Kafka's code for a bad broker config */
        v.error = KW_INVALID_REQUEST;
    /* The only default whose range in Kafka differs from that of the topic config. */
    if (topic_key != META_RETENTION_MS || *value == NULL || !meta_parse_long(*value, &ms))
        return v;
    if (ms == 0)
        return meta_refuse(t->arena, KW_INVALID_REQUEST,
                           "%s=0 would delete all records; use -1 for no limit, or at least 1",
                           name);
    if (ms < 0)
        *value = "-1";
    return meta_fine();
}

struct meta_verdict meta_config_check_one(const struct meta_config_target *t, const char *name,
                                          const char **value)
{
    name = name != NULL ? name : "";
    const struct meta_key *k = meta_key_find(t->type, name);
    if (k == NULL && t->type == META_RESOURCE_BROKER &&
        (strncmp(name, "ssl.key", 7) == 0 || strncmp(name, "ssl.trust", 9) == 0))
        return meta_refuse(
            t->arena, KW_INVALID_REQUEST,
            "stores can be changed only for one listener, as in listener.name.client.%.128s", name);
    if (k == NULL && t->type == META_RESOURCE_BROKER)
        return meta_refuse(t->arena, KW_INVALID_REQUEST,
                           "Cannot update these configs dynamically: [%.128s]. Check the name, or "
                           "set it in server.properties and restart.",
                           name);
    if (k == NULL && t->type == META_RESOURCE_CLIENT_METRICS)
        return meta_refuse(t->arena, KW_INVALID_REQUEST,
                           "Unknown client metrics configuration: %.128s", name);
    if (k == NULL)
        return meta_refuse(t->arena, KW_INVALID_CONFIG, "Unknown %s config name: %.128s",
                           t->type == META_RESOURCE_TOPIC ? "topic" : "group", name);
    if (*value == NULL)
        return meta_refuse(t->arena, KW_INVALID_REQUEST, "Null value not supported for : %s", name);
    if (t->type == META_RESOURCE_BROKER)
        return check_for_broker(t, k, name, value);
    struct meta_key bounded = *k;
    read_setting(t->c, k->min_name, &bounded.min);
    read_setting(t->c, k->max_name, &bounded.max);
    struct meta_verdict v = check_value(t->arena, &bounded, value);
    if (v.error == KW_INVALID_CONFIG && t->type == META_RESOURCE_CLIENT_METRICS &&
        k->info.type == META_TYPE_INT)
        v.error = KW_INVALID_REQUEST; /* Kafka's code for a bad interval */
    return v;
}

/* Checks a broker's defaults as the configs of a topic that inherits them. */
static int check_defaults(const struct meta_config_target *t, const struct meta_configs *next,
                          const char **ret_why)
{
    static const struct meta_configs none;
    struct meta_static_configs statics = t->c->config.statics;
    if (meta_topic_configs_check(t->c->image, &statics, &none, ret_why) < 0)
        return 0; /* a conflict that is stored already must not block other changes */
    statics.dynamic = next;
    if (t->name[0] != '\0')
        return meta_topic_configs_check(t->c->image, &statics, &none, ret_why);
    struct meta_image *no_defaults = meta_image_new();
    int r = meta_topic_configs_check(no_defaults, &statics, &none, ret_why);
    (void)meta_image_free(no_defaults);
    return r;
}

/* The controller's own setting stands in for the broker's, which it does not know. */
static const char *next_broker_value(const struct meta_config_target *t,
                                     const struct meta_configs *next, const char *name)
{
    const struct meta_controller *c = t->c;
    const char *value = meta_configs_get(next, name);
    if (value == NULL && t->name[0] != '\0')
        value = meta_configs_get(meta_image_resource_configs(c->image, META_RESOURCE_BROKER, ""),
                                 name);
    if (value == NULL && c->config.setting != NULL)
        value = c->config.setting(c->config.setting_arg, name);
    return value != NULL ? value : "";
}

static struct meta_verdict check_address_limits(const struct meta_config_target *t,
                                                const struct meta_configs *next)
{
    bool changed = meta_configs_differ(t->old, next, META_PER_IP) ||
                   meta_configs_differ(t->old, next, META_PER_IP_OVERRIDES);
    if (changed && strcmp(next_broker_value(t, next, META_PER_IP), "0") == 0 &&
        next_broker_value(t, next, META_PER_IP_OVERRIDES)[0] == '\0')
        return meta_refuse(t->arena, KW_INVALID_REQUEST,
                           META_PER_IP " can be 0 only if " META_PER_IP_OVERRIDES
                                       " lists the allowed addresses");
    return meta_fine();
}

static int64_t group_number(const struct meta_config_target *t, const struct meta_configs *configs,
                            const char *name)
{
    const struct meta_key *k = meta_key_find(META_RESOURCE_GROUP, name);
    const char *own = meta_configs_get(configs, name);
    int64_t value = 0;
    (void)meta_parse_long(own != NULL ? own : k->info.default_value, &value);
    if (own == NULL)
        read_setting(t->c, k->info.broker_name, &value);
    return value;
}

static struct meta_verdict check_group(const struct meta_config_target *t,
                                       const struct meta_configs *next)
{
    static const char *const pairs[][2] = {
        {"consumer.session.timeout.ms", "consumer.heartbeat.interval.ms"},
        {"share.session.timeout.ms", "share.heartbeat.interval.ms"},
        {"streams.session.timeout.ms", "streams.heartbeat.interval.ms"},
    };
    for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
        const char *session = pairs[i][0];
        const char *heartbeat = pairs[i][1];
        bool set = meta_configs_get(next, session) != NULL ||
                   meta_configs_get(next, heartbeat) != NULL;
        if (set && group_number(t, next, session) <= group_number(t, next, heartbeat))
            return meta_refuse(t->arena, KW_INVALID_CONFIG, "%s must be above %s", session,
                               heartbeat);
    }
    return meta_fine();
}

/* Retention counts from the due time, which a lower delay moves into the past. The records that it
 * releases keep at least half of their retention time, so that consumers can read them. */
static struct meta_verdict check_lower_delay(const struct meta_config_target *t,
                                             const struct meta_configs *next)
{
    const char *name = meta_topic_key_info(META_DELIVERY_DELAY_MS)->name;
    const char *old = meta_configs_get(t->old, name);
    int64_t old_ms = 0;
    struct meta_log_config c;
    if (old == NULL || !meta_parse_long(old, &old_ms))
        return meta_fine();
    meta_log_config(t->c->image, &(struct meta_topic){.configs = *next}, &t->c->config.statics, &c);
    int64_t needed_ms = 2 * (old_ms - c.delivery_delay_ms);
    if (needed_ms <= 0 || !c.cleanup_delete || c.retention_ms < 0 ||
        c.retention_ms - c.delivery_delay_ms >= needed_ms)
        return meta_fine();
    return meta_refuse(t->arena, KW_INVALID_CONFIG,
                       "With this much lower %s, waiting records could expire unread. Also set "
                       "retention.ms=%lld or more, until consumers have read them",
                       name, (long long)needed_ms);
}

struct meta_verdict meta_config_check_all(const struct meta_config_target *t,
                                          const struct meta_configs *next)
{
    const char *why = NULL;
    if (t->type == META_RESOURCE_GROUP)
        return check_group(t, next);
    if (t->type == META_RESOURCE_CLIENT_METRICS)
        return meta_fine();
    int r = t->type == META_RESOURCE_TOPIC
                ? meta_topic_configs_check(t->c->image, &t->c->config.statics, next, &why)
                : check_defaults(t, next, &why);
    if (r < 0)
        return meta_refuse(t->arena, KW_INVALID_CONFIG, "%s", why);
    if (t->type == META_RESOURCE_BROKER)
        return check_address_limits(t, next);
    struct meta_verdict v = check_lower_delay(t, next);
    return v.error != KW_NONE ? v : meta_extensions_check_configs(t->c, t->arena, t->name, next);
}
