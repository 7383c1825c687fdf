#include "broker/cli/cmd/produce_check.h"

#include "broker/cli/cmd/topic.h"
#include "proto/base/scoped.h"

static const char *value_of(struct kb_arena *arena,
                            const struct kw_describe_configs_response_result *all, const char *key)
{
    const struct kw_describe_configs_response_config *w = cli_config_find(all, key);
    const char *text = w != NULL ? kb_arena_printf(arena, "%.*s", CLI_STR(w->value)) : NULL;
    return text != NULL ? text : "";
}

static int64_t limit_of(const char *text)
{
    int64_t limit = 0;
    return cli_parse_number(text, 0, INT64_MAX, &limit) ? limit : INT64_MAX;
}

int cli_record_limits_load(const struct cli_args *args, struct cli_record_limits *ret)
{
    CLI_GAPS_EXCUSED; /* a denial is a warning, and any other failure is returned */
    const struct kw_describe_configs_response_result *all = NULL;
    struct cli_client client;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    *ret = (struct cli_record_limits){0};
    int r = cli_client_init(&client, args);
    if (r == CLI_OK)
        r = cli_topic_configs(&client, &arena, args->operands[0], &all);
    if (r == CLI_OK)
        *ret = (struct cli_record_limits){
            .known = true,
            .needs_key = strstr(value_of(&arena, all, "cleanup.policy"), "compact") != NULL,
            .uses_append_time = strcmp(value_of(&arena, all, "message.timestamp.type"),
                                       "LogAppendTime") == 0,
            .bytes = limit_of(value_of(&arena, all, "max.message.bytes")),
            .before_ms = limit_of(value_of(&arena, all, "message.timestamp.before.max.ms")),
            .after_ms = limit_of(value_of(&arena, all, "message.timestamp.after.max.ms"))};
    if (r == CLI_UNAUTHORIZED)
        cli_error("warning: the dry run does not check sizes, keys and timestamps");
    cli_client_release(&client);
    return r == CLI_UNAUTHORIZED ? CLI_OK : r;
}

int cli_check_erasable(const struct cli_args *args)
{
    const char *topic = args->operands[0], *policy = NULL;
    const uint64_t mark = cli_gaps_mark();
    struct cli_client client;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    int r = cli_client_init(&client, args);
    if (r == CLI_OK)
        policy = cli_config_fetch(&client, &arena, kw_str_of(topic), "cleanup.policy");
    if (r == CLI_OK && !cli_wire_reached(client.wire))
        r = cli_unreachable_fail(client.wire);
    cli_client_release(&client);
    if (cli_gaps_expect(mark, KW_UNKNOWN_TOPIC_OR_PARTITION)) {
        cli_error("topic %s does not exist, so nothing was erased", topic);
        return CLI_NOT_FOUND;
    }
    if (cli_gaps_expect(mark, KW_TOPIC_AUTHORIZATION_FAILED))
        cli_error("warning: you may not read the configs of %s. If it is not compacted, the "
                  "tombstone erases nothing",
                  topic);
    if (policy == NULL || strstr(policy, "compact") != NULL)
        return cli_gaps_verdict(args, r);
    cli_error(
        "topic %s is not compacted, so a tombstone would erase nothing, and none was written. Use "
        "retention or kvorum topic trim. For a null value, use --input jsonl without --tombstone",
        topic);
    return CLI_FAILED;
}

static bool fits(const struct cli_input_record *r, const char *codec, int64_t bytes)
{
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    kw_batch_builder_init(&b);
    b.codec = codec != NULL ? kw_codec_parse(codec) : KW_CODEC_NONE;
    bool ok = kw_batch_builder_add_headers(&b, r->timestamp_ms, r->key, r->value, r->headers,
                                           r->headers_count) >= 0;
    if (ok && (int64_t)kw_batch_builder_size(&b) > bytes)
        ok = kw_batch_builder_finish(&b, &block) >= 0 && (int64_t)block->size <= bytes;
    (void)kb_block_unref(block);
    kw_batch_builder_release(&b);
    return ok;
}

const char *cli_record_refusal(const struct cli_record_limits *limits, const struct cli_args *args,
                               const struct cli_input_record *record)
{
    if (!limits->known)
        return NULL;
    int64_t age_ms = limits->uses_append_time || record->timestamp_ms < 0
                         ? 0
                         : cli_wall_ms() - record->timestamp_ms;
    if (limits->needs_key && record->key.data == NULL)
        return "a compacted topic needs a key";
    if (age_ms > limits->before_ms)
        return "its timestamp is older than message.timestamp.before.max.ms allows";
    if (-age_ms > limits->after_ms)
        return "its timestamp is later than message.timestamp.after.max.ms allows";
    return fits(record, args->records.codec, limits->bytes) ? NULL
                                                            : "it is larger than max.message.bytes";
}
