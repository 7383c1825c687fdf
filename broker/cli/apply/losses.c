/* Finds the config changes that make a topic keep fewer records. It compares limits instead of
 * counting records, so a file that has passed a dry run does not fail a minute later. */
#include "broker/admin/report/floor.h"
#include "broker/cli/apply/private.h"
#include "broker/cli/cmd/cleanup_change.h"
#include "broker/cli/cmd/topic.h"
#include "broker/admin/report/trash.h"
#include "proto/base/scoped.h"

static const char RELEASE[] = "waiting records are released early";

static struct cli_config_change config_change(struct kb_arena *arena, const struct apply_change *c)
{
    const char **entries = APPLY_ARRAY(arena, const char *, c->edits_count);
    for (size_t i = 0; i < c->edits_count; i++) {
        const struct apply_edit *e = &c->edits[i];
        entries[i] = e->to != NULL ? APPLY_TEXT(arena, "%s=%s", e->key, e->to) : e->key;
    }
    return (struct cli_config_change){
        .target.type = CLI_CONFIG_TOPIC, .entries = entries, .count = c->edits_count};
}

/* Apache Kafka leaves log.retention.hours and log.retention.minutes out of a topic's synonyms. */
static bool inherits_unlisted_retention(const struct apply_change *c,
                                        const struct kw_describe_configs_response_result *topic)
{
    const struct kw_describe_configs_response_config *w = cli_config_find(topic, "retention.ms");
    return apply_find_setting(c->present, "retention.ms") != NULL &&
           apply_find_setting(c->item, "retention.ms") == NULL &&
           (w == NULL || w->synonyms_count < 2);
}

static const char *deletion_of(struct kb_arena *arena, struct cli_cleanup_change sum,
                               bool unknown_retention)
{
    if (sum.drops_remote)
        return "records that are only in the bucket are deleted";
    if (sum.compacts)
        return "compaction keeps only the last record of each key";
    if (unknown_retention)
        return "the broker's default retention applies, which may be shorter";
    if (sum.retention_ms >= 0 && sum.retention_ms < 1000)
        return "records expire within a second";
    if (sum.retention_ms >= 0)
        return APPLY_TEXT(arena, "records older than %s expire",
                          CLI_DURATION_TEXT(sum.retention_ms));
    if (sum.retention_bytes >= 0)
        return APPLY_TEXT(arena, "each partition keeps only its newest %s",
                          CLI_BYTES_TEXT((uint64_t)sum.retention_bytes));
    return sum.drops_tombstones ? "tombstones expire sooner" : NULL;
}

/* By one broker's description. NULL if there is none. */
static const char *loss_of(struct kb_arena *arena, const struct apply_change *c,
                           const struct kw_describe_configs_response_result *topic, bool is_kvorum)
{
    const struct cli_config_change change = config_change(arena, c);
    struct cli_cleanup_change sum = {.retention_ms = -1, .retention_bytes = -1};
    cli_cleanup_change_add(&change, topic, &sum);
    const char *deletion = deletion_of(arena, sum,
                                       !is_kvorum && inherits_unlisted_retention(c, topic));
    if (!sum.releases)
        return deletion;
    return deletion != NULL ? APPLY_TEXT(arena, "%s, and %s", RELEASE, deletion) : RELEASE;
}

static int ask_broker(struct apply_run *run, int32_t node_id,
                      const struct kw_describe_configs_request *request, bool is_kvorum)
{
    static const char failure[] = "cannot find out whether the changes delete records";
    struct cli_request call = {
        .node_id = node_id, .api_key = KW_API_DESCRIBE_CONFIGS, .request = request};
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    int32_t described = 0;
    int r = apply_catch_up(run->client, &arena, node_id);
    if (r == CLI_OK && cli_client_call(run->client, &arena, &call, 1) < 0)
        r = cli_client_fail(run->client, failure, &call);
    const struct kw_describe_configs_response *got = call.response;
    for (int32_t i = 0; r == CLI_OK && i < got->results_count; i++) {
        const struct kw_describe_configs_response_result *t = &got->results[i];
        struct apply_change *c = apply_plan_find(&run->plan, APPLY_ALTER_CONFIGS, t->resource_name);
        r = cli_kafka_check(failure, t->error_code, t->error_message);
        described += c != NULL;
        const char *loss = c != NULL ? loss_of(&run->plan.present.arena, c, t, is_kvorum) : NULL;
        if (loss != NULL && (c->loss == NULL || c->loss == RELEASE))
            c->loss = loss;
    }
    if (r == CLI_OK && described != request->resources_count)
        return cli_kafka_fail(failure, KW_UNKNOWN_SERVER_ERROR, kw_str_null());
    return r;
}

/* Each has its own defaults, and any may come to lead. */
static int ask_brokers(struct apply_run *run, const struct kw_describe_configs_request *request)
{
    const struct kw_metadata_response *m = run->client->metadata;
    bool is_kvorum = cli_is_kvorum(run->client, run->arena);
    int r = m->brokers_count == 0 ? ask_broker(run, CLI_ANY_NODE, request, is_kvorum) : CLI_OK;
    for (int32_t i = 0; r == CLI_OK && i < m->brokers_count; i++)
        r = ask_broker(run, m->brokers[i].node_id, request, is_kvorum);
    return r;
}

int apply_find_losses(struct apply_run *run)
{
    const struct apply_changes *list = &run->plan.steps[APPLY_ALTER_CONFIGS];
    struct kw_describe_configs_request_resource topics[APPLY_BATCH_MAX];
    struct kw_str keys[CLI_CLEANUP_KEYS];
    int r = CLI_OK;
    cli_cleanup_keys(keys);
    for (size_t i = 0; r == CLI_OK && i < list->count;) {
        struct kw_describe_configs_request request = {.resources = topics,
                                                      .include_synonyms = true};
        for (; i < list->count && request.resources_count < APPLY_BATCH_MAX; i++) {
            const struct cli_config_change change = config_change(&run->plan.present.arena,
                                                                  &list->items[i]);
            if (cli_config_change_may_delete(&change))
                topics[request.resources_count++] = (struct kw_describe_configs_request_resource){
                    .resource_type = CLI_CONFIG_TOPIC,
                    .resource_name = kw_str_of(list->items[i].item->name),
                    .configuration_keys = keys,
                    .configuration_keys_count = CLI_CLEANUP_KEYS};
        }
        if (request.resources_count > 0)
            r = ask_brokers(run, &request);
    }
    return r;
}
