/* DescribeConfigs for many topics at once. */
#include "broker/admin/client/client.h"

enum { RESOURCE_TOPIC = 2, TOPICS_PER_REQUEST = 2000 }; /* a broker takes 7,000 */

void cli_configs_fetch(struct cli_client *c, struct kb_arena *arena, struct cli_topic_config *list,
                       size_t count, const char *key)
{
    struct kw_str name = kw_str_of(key);
    struct kw_describe_configs_request_resource *resources = kb_new_array(typeof(*resources),
                                                                          count);
    struct kw_describe_configs_request q = {0};
    struct cli_request r = {.api_key = KW_API_DESCRIBE_CONFIGS, .request = &q};
    for (size_t i = 0; i < count; i++)
        resources[i] = (typeof(*resources)){RESOURCE_TOPIC, list[i].topic, &name,
                                            key != NULL ? 1 : -1};
    for (size_t at = 0, next = 0; at < count && r.result == 0; at += TOPICS_PER_REQUEST) {
        q.resources = resources + at;
        q.resources_count = count - at < TOPICS_PER_REQUEST ? (int32_t)(count - at)
                                                            : TOPICS_PER_REQUEST;
        (void)cli_client_ask(c, arena, &r);
        const struct kw_describe_configs_response *got = r.response;
        for (int32_t i = 0; got != NULL && i < got->results_count; i++) {
            const struct kw_describe_configs_response_result *one = &got->results[i];
            /* The search starts at the last match, because the order is usually the request's. */
            for (size_t k = 0; k < count && !kw_str_equal(list[next].topic, one->resource_name);
                 k++)
                next = (next + 1) % count;
            if (one->error_code != KW_NONE || !kw_str_equal(list[next].topic, one->resource_name))
                continue;
            list[next].all = one;
            if (one->configs_count == 1)
                list[next].value = kb_arena_printf(arena, "%.*s", CLI_STR(one->configs->value));
        }
    }
    (void)kb_free(resources);
}

const char *cli_config_fetch(struct cli_client *c, struct kb_arena *arena, struct kw_str topic,
                             const char *key)
{
    struct cli_topic_config one = {topic};
    cli_configs_fetch(c, arena, &one, 1, key);
    return one.value;
}
