#include "broker/cli/cmd/produce_origin.h"

#include "broker/admin/client/client.h"
#include "proto/base/scoped.h"

static const struct {
    const char *topic, *partition;
    bool is_binary; /* a big-endian integer instead of digits */
} dead_letter_headers[] = {
    {"__dlq.errors.topic", "__dlq.errors.partition", false},
    {"__connect.errors.topic", "__connect.errors.partition", false},
    {"__streams.errors.topic", "__streams.errors.partition", false},
    {"kafka_dlt-original-topic", "kafka_dlt-original-partition", true}, /* Spring */
};

static int32_t number_in(struct kw_bytes value, bool is_binary)
{
    char text[16];
    int64_t number = 0;
    if (is_binary)
        return value.size == 4 && value.data[0] < 0x80 ? (int32_t)kb_get_be32(value.data) : -1;
    if (value.size <= 0 || (size_t)value.size >= sizeof(text))
        return -1;
    memcpy(text, value.data, (size_t)value.size);
    text[value.size] = '\0';
    return cli_parse_number(text, 0, INT32_MAX, &number) ? (int32_t)number : -1;
}

/* A record that failed several times has several pairs of headers. The last one for the topic
 * counts. */
static int32_t dead_letter_origin(const struct cli_record_reader *r, const char *topic)
{
    int32_t origin = -1;
    for (size_t k = 0; k < sizeof(dead_letter_headers) / sizeof(dead_letter_headers[0]); k++) {
        bool is_ours = false;
        for (size_t i = 0; i < r->headers_count; i++) {
            const struct kw_record_header *h = &r->headers[i];
            if (kw_str_is(h->key, dead_letter_headers[k].topic))
                is_ours = kw_str_is((struct kw_str){(const char *)h->value.data, h->value.size},
                                    topic);
            else if (is_ours && kw_str_is(h->key, dead_letter_headers[k].partition))
                origin = number_in(h->value, dead_letter_headers[k].is_binary);
        }
    }
    return origin;
}

static void load_ends(struct cli_origins *o, const struct cli_args *args)
{
    CLI_GAPS_EXCUSED; /* the producer reports the partitions that it needs and cannot reach */
    struct kw_str name = kw_str_of(args->operands[0]);
    const struct kw_metadata_response_topic *topic = NULL;
    struct cli_client client;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    if (cli_client_open(&client, args) == 0 && cli_client_refresh(&client, args->operands, 1) == 0)
        topic = cli_client_topic(&client, name);
    o->loaded = true;
    o->count = topic != NULL ? topic->partitions_count : 0;
    o->ends = kb_new_array(int64_t, (size_t)o->count + 1);
    struct cli_offset *list = kb_new_array(struct cli_offset, (size_t)o->count + 1);
    for (int32_t i = 0; i < o->count; i++)
        list[i] = (struct cli_offset){.topic = name, .partition = i, .timestamp = CLI_LATEST};
    if (o->count > 0)
        cli_offsets_fetch(&client, &arena, list, (size_t)o->count, true);
    for (int32_t i = 0; i < o->count; i++)
        o->ends[i] = list[i].result == 0 ? list[i].offset : -1;
    (void)kb_free(list);
    cli_client_release(&client);
}

int32_t cli_origin_of(struct cli_origins *o, const struct cli_args *args,
                      const struct cli_record_reader *record)
{
    const char *topic = args->operands[0];
    if (record->topic == NULL || strcmp(record->topic, topic) != 0 || record->partition < 0)
        return dead_letter_origin(record, topic);
    if (!o->loaded)
        load_ends(o, args);
    /* A dump that is loaded into a new topic of that name, perhaps with more partitions, is no
     * replay. */
    int64_t end = record->partition < o->count ? o->ends[record->partition] : -1;
    bool was_there = end < 0 || (end > 0 && record->offset < end);
    return was_there ? (int32_t)record->partition : -1;
}

void cli_origins_release(struct cli_origins *o)
{
    (void)kb_free(o->ends);
}
