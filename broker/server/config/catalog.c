#include "broker/server/config/catalog.h"

#include "broker/server/config/config_keys.h"
#include "coordinator/metadata/config/config_keys.h"
#include "coordinator/metadata/floor.h"

static json_t *valid_values(const struct meta_key *key)
{
    if (key->choices != NULL)
        return json_string(key->choices);
    if (key->info.type == META_TYPE_DOUBLE)
        return json_string("0 to 1");
    if ((key->info.type != META_TYPE_INT && key->info.type != META_TYPE_LONG) ||
        key->min <= INT32_MIN)
        return json_null();
    if (key->max == (key->info.type == META_TYPE_INT ? INT32_MAX : INT64_MAX))
        return json_sprintf("at least %lld", (long long)key->min);
    return json_sprintf("%lld to %lld", (long long)key->min, (long long)key->max);
}

static const char *const types[] = {
    [META_TYPE_BOOLEAN] = "boolean",   [META_TYPE_STRING] = "string", [META_TYPE_INT] = "int",
    [META_TYPE_LONG] = "long",         [META_TYPE_DOUBLE] = "double", [META_TYPE_LIST] = "list",
    [META_TYPE_PASSWORD] = "password",
};

static json_t *description(const struct meta_key *key)
{
    const char *doc = key->info.doc;
    if (!key->topic_default)
        return json_string(doc);
    enum meta_topic_key topic_key = (enum meta_topic_key)meta_topic_key_find_broker(key->info.name);
    return json_sprintf("Default of the topic key %s.%s%s", meta_topic_key_info(topic_key)->name,
                        doc != NULL ? " " : "", doc != NULL ? doc : "");
}

static json_t *dynamic_level(void)
{
    return json_sprintf("%d", META_KVORUM_FLOOR);
}

static json_t *broker_entry(struct meta_key key)
{
    return json_pack("{s:s, s:s, s:o, s:s, s:o, s:s?, s:s?, s:o}", "kind", "broker", "name",
                     key.info.name, "documentation", description(&key), "type",
                     types[key.info.type], "values", valid_values(&key), "default",
                     key.info.default_value, "kafka_default", key.kafka_default, "dynamic_level",
                     key.dynamic ? dynamic_level() : json_null());
}

static json_t *dynamic_entry(const char *kind, const struct meta_key *key)
{
    const struct meta_topic_key_info *info = &key->info;
    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:s?, s:o}", "kind", kind, "name", info->name,
                     "documentation", info->doc, "type", types[info->type], "default",
                     info->default_value, "broker_key", info->broker_name, "dynamic_level",
                     dynamic_level());
}

static json_t *refused_if(const struct srv_refused_key *key)
{
    switch (key->rule) {
    case SRV_REFUSED_IF_SET:
        return json_string("it is not empty");
    case SRV_REFUSED_UNLESS_VALUE:
        return json_sprintf("it is not %s", key->detail);
    case SRV_REFUSED_WITHOUT_KEY:
        return json_sprintf("%s is not set", key->detail);
    case SRV_REFUSED_BY_CONTEXT:
        break;
    }
    return json_string(key->detail);
}

json_t *srv_key_catalog(void)
{
    json_t *list = json_array();
    size_t count = 0;
    for (size_t i = 0; i < meta_settings_count(); i++)
        (void)json_array_append_new(list, broker_entry(meta_setting_at(i)));
    for (int i = 0; i < META_TOPIC_KEY_COUNT_; i++)
        (void)json_array_append_new(
            list, dynamic_entry("topic", meta_topic_key_def((enum meta_topic_key)i)));
    const struct meta_key *group = meta_group_keys(&count);
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(list, dynamic_entry("group", &group[i]));
    const struct srv_refused_key *refused = srv_refused_keys(&count);
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(list,
                                    json_pack("{s:s, s:s, s:s+, s:o}", "kind", "refused", "name",
                                              refused[i].name, "documentation", refused[i].remedy,
                                              ".", "refused_if", refused_if(&refused[i])));
    const struct srv_ignored_key *ignored = srv_ignored_keys(&count);
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(list,
                                    json_pack("{s:s, s:s, s:s}", "kind", "ignored", "name",
                                              ignored[i].name, "documentation", ignored[i].doc));
    return list;
}
