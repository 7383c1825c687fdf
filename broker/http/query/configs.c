/* The configs of a topic, broker or group, with their types and meanings. */
#include "broker/cli/cmd/configs.h"

#include "broker/http/query/private.h"
#include "coordinator/metadata/config/config_keys.h"

/* As in Kafka, the synonyms of some topic keys, such as retention.ms, lack the default. */
static const char *topic_default(struct kw_str name)
{
    for (int i = 0; i < META_TOPIC_KEY_COUNT_; i++) {
        const struct meta_topic_key_info *key = meta_topic_key_info((enum meta_topic_key)i);
        if (kw_str_is(name, key->name))
            return key->default_value;
    }
    return NULL;
}

static json_t *config_json(const struct kw_describe_configs_response_config *w)
{
    json_t *o = cli_config_json(w);
    json_t *synonyms = json_array();
    for (int32_t i = 0; i < w->synonyms_count; i++) {
        const struct kw_describe_configs_response_synonym *s = &w->synonyms[i];
        json_t *value = cli_str_json(w->is_sensitive ? kw_str_null() : s->value);
        (void)json_array_append_new(
            synonyms, json_pack("{s:o, s:o, s:s}", "name", cli_str_json(s->name), "value", value,
                                "source", cli_config_source_name(s->source)));
    }
    const char *fallback = topic_default(w->name);
    if (fallback != NULL && w->synonyms_count == 1 && !cli_config_is_default(w))
        (void)json_array_append_new(synonyms,
                                    json_pack("{s:o, s:s, s:s}", "name", cli_str_json(w->name),
                                              "value", fallback, "source", "DEFAULT_CONFIG"));
    (void)json_object_set_new(o, "type", json_string(cli_config_type_name(w->config_type)));
    (void)json_object_set_new(o, "documentation", cli_str_json(w->documentation));
    (void)json_object_set_new(o, "synonyms", synonyms);
    return o;
}

static int describe(struct cli_client *c, struct kb_arena *arena)
{
    const struct kw_describe_configs_response_result *all = NULL;
    struct cli_config_resource resource;
    int r = cli_config_read_resource(c, 0, false, &resource);
    if (r == CLI_OK)
        r = cli_configs_with_unset(c, arena, &resource, true, &all);
    if (r != CLI_OK)
        return r;
    json_t *list = json_array();
    cli_configs_sort(all);
    for (int32_t i = 0; i < all->configs_count; i++)
        (void)json_array_append_new(list, config_json(&all->configs[i]));
    cli_json_print(c->args, json_pack("{s:o}", "configs", list));
    return CLI_OK;
}

int http_query_configs(const struct cli_args *args, const json_t *params)
{
    struct cli_args named = *args;
    named.operands[named.operands_count++] = http_param(params, "kind");
    named.operands[named.operands_count++] = http_param(params, "name");
    if (named.operands[0] == NULL || named.operands[1] == NULL) {
        cli_error("the parameter \"kind\" or \"name\" is missing");
        return CLI_USAGE;
    }
    return cli_with_client(&named, describe);
}
