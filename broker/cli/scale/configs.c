/* Throttles and cordons, which are dynamic configs with Kafka's names. */
#include "broker/cli/scale/private.h"

enum { RESOURCE_TOPIC = 2, RESOURCE_BROKER = 4 };
enum { OPERATION_SET = 0, OPERATION_DELETE = 1 };
enum { SOURCE_DEFAULT = 5, KEYS = 2, TOPICS_PER_REQUEST = 50 };

static const char *const rate_keys[KEYS] = {"leader.replication.throttled.rate",
                                            "follower.replication.throttled.rate"};
static const char *const list_keys[KEYS] = {"leader.replication.throttled.replicas",
                                            "follower.replication.throttled.replicas"};
static const char *const cordon_keys[KEYS] = {"cordoned.log.dirs"};
static const char *const no_values[KEYS] = {NULL, NULL};

/* Collects changes into requests. The first error sticks. */
struct changes {
    struct scale *scale;
    int result;
    int32_t count;
    struct kw_incremental_alter_configs_request_resource resources[TOPICS_PER_REQUEST];
    struct kw_incremental_alter_configs_request_config configs[TOPICS_PER_REQUEST][KEYS];
};

static int flush(struct changes *c)
{
    const struct kw_incremental_alter_configs_request request = {.resources = c->resources,
                                                                 .resources_count = c->count};
    struct scale_call call = {
        KW_API_INCREMENTAL_ALTER_CONFIGS, &request, {KW_UNKNOWN_TOPIC_OR_PARTITION}};
    if (c->result == CLI_OK && c->count > 0)
        c->result = scale_call(c->scale, &c->scale->arena, &call);
    c->count = 0;
    return c->result;
}

/* A NULL value deletes its key. The strings are borrowed until the flush. */
static void change(struct changes *c, int8_t type, struct kw_str name, const char *const keys[KEYS],
                   const char *const values[KEYS])
{
    struct kw_incremental_alter_configs_request_resource *r = &c->resources[c->count];
    *r = (struct kw_incremental_alter_configs_request_resource){
        .resource_type = type, .resource_name = name, .configs = c->configs[c->count]};
    for (int i = 0; i < KEYS && keys[i] != NULL; i++)
        r->configs[r->configs_count++] = (struct kw_incremental_alter_configs_request_config){
            .name = kw_str_of(keys[i]),
            .config_operation = values[i] != NULL ? OPERATION_SET : OPERATION_DELETE,
            .value = kw_str_of(values[i])};
    if (++c->count == TOPICS_PER_REQUEST)
        (void)flush(c);
}

static void change_broker(struct changes *c, int32_t id, const char *const keys[KEYS],
                          const char *value)
{
    const char *const values[KEYS] = {value, value};
    change(c, RESOURCE_BROKER, kw_str_of(kb_arena_printf(&c->scale->arena, "%d", id)), keys,
           values);
}

static int set_rates(struct changes *c, const struct scale_state *state, const char *rate)
{
    for (size_t i = 0; i < state->brokers_count; i++) {
        if (state->brokers[i].registered)
            change_broker(c, state->brokers[i].id, rate_keys, rate);
    }
    return flush(c);
}

int scale_cordon(struct scale *s, int32_t id, const char *paths)
{
    struct changes c = {.scale = s};
    change_broker(&c, id, cordon_keys, paths);
    return flush(&c);
}

static bool has_value(const struct kw_describe_configs_response_result *topic)
{
    for (int32_t i = 0; i < topic->configs_count; i++) {
        if (topic->configs[i].value.size > 0)
            return true;
    }
    return false;
}

/* Without lists of replicas, the rates apply to exactly those that are being added. Lists would
 * also slow a broker that restarts during the move, so any that other tools have left are deleted.
 */
int scale_throttle(struct scale *s, const struct scale_state *state, int64_t rate)
{
    struct kw_str keys[KEYS] = {kw_str_of(list_keys[0]), kw_str_of(list_keys[1])};
    struct changes c = {.scale = s};
    (void)set_rates(&c, state, rate > 0 ? kb_arena_printf(&s->arena, "%" PRId64, rate) : NULL);
    for (size_t i = 0; c.result == CLI_OK && i < state->partitions_count;) {
        struct kw_describe_configs_request_resource topics[TOPICS_PER_REQUEST];
        struct kw_describe_configs_request request = {.resources = topics};
        struct scale_call call = {KW_API_DESCRIBE_CONFIGS,
                                  &request,
                                  {KW_UNKNOWN_TOPIC_OR_PARTITION, KW_TOPIC_AUTHORIZATION_FAILED}};
        for (; i < state->partitions_count && request.resources_count < TOPICS_PER_REQUEST;
             i = scale_topic_end(state, i))
            topics[request.resources_count++] = (struct kw_describe_configs_request_resource){
                .resource_type = RESOURCE_TOPIC,
                .resource_name = state->partitions[i].topic,
                .configuration_keys = keys,
                .configuration_keys_count = KEYS};
        c.result = scale_call(s, &s->arena, &call);
        const struct kw_describe_configs_response *got = call.response;
        for (int32_t k = 0; c.result == CLI_OK && k < got->results_count; k++) {
            if (has_value(&got->results[k]))
                change(&c, RESOURCE_TOPIC, got->results[k].resource_name, list_keys, no_values);
        }
    }
    return flush(&c);
}

int scale_configured_min_isr(struct scale *s, struct kw_str topic, int64_t *ret)
{
    struct kw_str key = KW_STR("min.insync.replicas");
    struct kw_describe_configs_request_resource resource = {.resource_type = RESOURCE_TOPIC,
                                                            .resource_name = topic,
                                                            .configuration_keys = &key,
                                                            .configuration_keys_count = 1};
    struct kw_describe_configs_request request = {.resources = &resource, .resources_count = 1};
    struct scale_call call = {KW_API_DESCRIBE_CONFIGS, &request, {0}};
    char text[16];
    int r = scale_call(s, &s->arena, &call);
    const struct kw_describe_configs_response *got = call.response;
    *ret = 0;
    if (r == CLI_OK && got->results_count == 1 && got->results[0].configs_count == 1 &&
        got->results[0].configs[0].config_source != SOURCE_DEFAULT) {
        (void)snprintf(text, sizeof(text), "%.*s", CLI_STR(got->results[0].configs[0].value));
        (void)cli_parse_number(text, 1, INT32_MAX, ret);
    }
    return r;
}
