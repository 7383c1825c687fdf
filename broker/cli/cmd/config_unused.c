#include "broker/cli/cmd/config_unused.h"

#include "broker/admin/util/local.h"

enum { SOURCE_BROKER = 2, DESCRIBE_WAIT_MS = 2000 };

static struct kw_str key_of(const char *entry)
{
    return (struct kw_str){entry, (int32_t)strcspn(entry, "=")};
}

static void warn_of_override(int32_t node_id, const struct kw_describe_configs_response *got)
{
    if (got == NULL || got->results_count != 1)
        return;
    for (int32_t i = 0; i < got->results[0].configs_count; i++) {
        const struct kw_describe_configs_response_config *w = &got->results[0].configs[i];
        if (w->config_source == SOURCE_BROKER)
            cli_error("warning: broker %d has its own %.*s, so the new default has no effect there",
                      node_id, CLI_STR(w->name));
    }
}

/* Warns of new defaults that a running broker overrides. The change has been made already, so a
 * broker that does not respond is not an error. */
static void warn_of_overrides(struct cli_client *c, struct kb_arena *arena,
                              const struct cli_config_change *change)
{
    CLI_GAPS_EXCUSED; /* only for advice */
    struct kw_str keys[CLI_OPERANDS_MAX];
    c->deadline_ms = cli_now_ms() + DESCRIBE_WAIT_MS;
    if (cli_client_refresh(c, NULL, 0) < 0)
        return;
    size_t count = (size_t)c->metadata->brokers_count;
    struct cli_request *calls = kb_new_array(struct cli_request, count);
    struct kw_describe_configs_request *requests = kb_new_array(struct kw_describe_configs_request,
                                                                count);
    struct kw_describe_configs_request_resource *brokers =
        kb_new_array(struct kw_describe_configs_request_resource, count);
    for (size_t i = 0; i < change->count; i++)
        keys[i] = key_of(change->entries[i]);
    for (size_t i = 0; i < count; i++) {
        int32_t id = c->metadata->brokers[i].node_id;
        brokers[i] = (struct kw_describe_configs_request_resource){
            .resource_type = CLI_CONFIG_BROKER,
            .resource_name = kw_str_of(kb_arena_printf(arena, "%d", id)),
            .configuration_keys = keys,
            .configuration_keys_count = (int32_t)change->count};
        requests[i] = (struct kw_describe_configs_request){.resources = &brokers[i],
                                                           .resources_count = 1};
        calls[i] = (struct cli_request){
            .node_id = id, .api_key = KW_API_DESCRIBE_CONFIGS, .request = &requests[i]};
    }
    (void)cli_client_call(c, arena, calls, count);
    for (size_t i = 0; i < count; i++)
        warn_of_override(calls[i].node_id, calls[i].response);
    (void)kb_free(brokers);
    (void)kb_free(requests);
    (void)kb_free(calls);
}

void cli_config_warn_if_unused(struct cli_client *c, struct kb_arena *arena,
                               const struct cli_config_change *change)
{
    const struct cli_config_resource *target = &change->target;
    if (target->type != CLI_CONFIG_BROKER && target->type != CLI_CONFIG_GROUP)
        return;
    for (size_t i = 0; i < change->count; i++) {
        char *name = kb_asprintf("%.*s", CLI_STR(key_of(change->entries[i])));
        if (cli_local_ignores(target->type, name))
            cli_error("warning: in Kvorum, %s has no effect as a dynamic config", name);
        (void)kb_free(name);
    }
    if (target->type == CLI_CONFIG_BROKER && strcmp(target->name, "all") == 0)
        warn_of_overrides(c, arena, change);
}
