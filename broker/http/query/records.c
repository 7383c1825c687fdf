/* One page of a topic's records. */
#include <errno.h>
#include <stdlib.h>

#include "broker/cli/util/format.h"
#include "broker/http/query/page.h"
#include "broker/http/query/private.h"

enum {
    RECORDS_DEFAULT = 50,
    RECORDS_MAX = 500,
    PARTITIONS_MAX = 256,      /* their offsets must fit into the next page's URL */
    PAGE_BYTES = 2 << 20,      /* of all values together; the same for keys and for headers */
    HEADER_COST_BYTES = 128,   /* so that empty headers count too */
    UNPACKED_BYTES = 64 << 20, /* of one batch */
    FETCH_BYTES = 256 << 10,
    FETCH_BY_NAME_CAP = 12,
};

struct page {
    struct cli_client client;
    const char *topic;
    int64_t partition; /* -1: not given, like the next two */
    int64_t offset;
    int64_t time_ms;
    int64_t limit;
    bool newest; /* take the last records of each range instead of the first */
    struct http_range *ranges;
    size_t count;
    size_t omitted;
    json_t *errors;
    bool denied;
};

static bool read_number(const json_t *params, const char *name, int64_t min, int64_t max,
                        int64_t *ret)
{
    const char *text = http_param(params, name);
    if (text == NULL || cli_parse_number(text, min, max, ret))
        return true;
    cli_error("\"%s\" must be a whole number from %" PRId64 " to %" PRId64, name, min, max);
    return false;
}

static int read_params(struct page *p, const json_t *params)
{
    const char *from = http_param(params, "from");
    p->topic = http_param(params, "topic");
    if (p->topic == NULL) {
        cli_error("the parameter \"topic\" is missing");
        return CLI_USAGE;
    }
    if (from != NULL && strcmp(from, "newest") != 0 && strcmp(from, "oldest") != 0) {
        cli_error("\"from\" must be newest or oldest");
        return CLI_USAGE;
    }
    if (!read_number(params, "partition", 0, INT32_MAX, &p->partition) ||
        !read_number(params, "offset", 0, INT64_MAX, &p->offset) ||
        !read_number(params, "time", 0, INT64_MAX, &p->time_ms) ||
        !read_number(params, "limit", 1, RECORDS_MAX, &p->limit))
        return CLI_USAGE;
    p->newest = from != NULL ? strcmp(from, "newest") == 0 : p->offset < 0 && p->time_ms < 0;
    return CLI_OK;
}

static void add_error(struct page *p, int32_t partition, json_t *text)
{
    (void)json_array_append_new(p->errors,
                                json_pack("{s:i, s:o}", "partition", partition, "error", text));
}

/* result: a negative errno or a Kafka error. */
static void add_failure(struct page *p, int32_t partition, int result)
{
    p->denied |= result == KW_TOPIC_AUTHORIZATION_FAILED;
    add_error(p, partition,
              json_string(result < 0 ? cli_result_text(result) : kw_error_name((int16_t)result)));
}

/* ---- finding the ranges ---- */

/* A new array. */
static struct cli_offset *list_offsets(struct page *p, size_t count, int64_t timestamp)
{
    struct cli_offset *list = kb_new_array(struct cli_offset, count);
    struct kb_arena arena;
    for (size_t i = 0; i < count; i++)
        list[i] = (struct cli_offset){.topic = kw_str_of(p->topic),
                                      .partition = p->partition >= 0 ? (int32_t)p->partition
                                                                     : (int32_t)i,
                                      .timestamp = timestamp};
    kb_arena_init(&arena, CLI_ARENA_BYTES);
    cli_offsets_fetch(&p->client, &arena, list, count, false);
    kb_arena_release(&arena);
    return list;
}

static void find_ranges(struct page *p, size_t count)
{
    struct cli_offset *starts = list_offsets(p, count, CLI_EARLIEST);
    struct cli_offset *ends = list_offsets(p, count, CLI_LATEST);
    struct cli_offset *times = p->time_ms >= 0 ? list_offsets(p, count, p->time_ms) : NULL;
    p->ranges = kb_new_array(struct http_range, PARTITIONS_MAX);
    for (size_t i = 0; i < count; i++) {
        int result = starts[i].result != 0 ? starts[i].result : ends[i].result;
        if (result == 0 && times != NULL)
            result = times[i].result;
        if (result != 0)
            add_failure(p, starts[i].partition, result);
        if (result != 0 || starts[i].offset >= ends[i].offset)
            continue;
        if (p->count == PARTITIONS_MAX) {
            p->omitted++;
            continue;
        }
        struct http_range *r = &p->ranges[p->count++];
        r->partition = starts[i].partition;
        r->begin = r->log_start = starts[i].offset;
        r->end = r->log_end = ends[i].offset;
        r->begin = http_range_clamp(r, p->offset);
        if (times != NULL)
            r->begin = times[i].offset >= 0 ? http_range_clamp(r, times[i].offset) : r->end;
    }
    (void)kb_free(starts);
    (void)kb_free(ends);
    (void)kb_free(times);
}

static int plan(struct page *p, const json_t *params)
{
    int result = cli_client_refresh(&p->client, &p->topic, 1);
    if (result < 0)
        return cli_unreachable_fail(p->client.wire);
    const struct kw_metadata_response_topic *t = cli_need_topic(&p->client, p->topic);
    if (t == NULL)
        return CLI_NOT_FOUND;
    if (t->error_code != KW_NONE)
        return cli_kafka_fail("cannot read the topic", t->error_code, kw_str_null());
    if (p->partition >= t->partitions_count) {
        cli_error("topic \"%s\" has partitions 0 to %d", p->topic, t->partitions_count - 1);
        return CLI_NOT_FOUND;
    }
    find_ranges(p, p->partition >= 0 ? 1 : (size_t)t->partitions_count);
    if (!http_page_narrow(p->ranges, p->count, http_param(params, "begin"), false) ||
        !http_page_narrow(p->ranges, p->count, http_param(params, "end"), true)) {
        cli_error("\"begin\" and \"end\" must be lists of PARTITION:OFFSET, such as 0:120,1:98");
        return CLI_USAGE;
    }
    http_page_share(p->ranges, p->count, p->limit);
    return CLI_OK;
}

/* ---- reading ---- */

/* Shortens at a character boundary, so that text stays text. */
static bool truncate_bytes(struct kw_bytes *b, int32_t size)
{
    if (b->size <= size)
        return false;
    b->size = size;
    while (b->size > size - 3 && (b->data[b->size] & 0xc0) == 0x80)
        b->size--;
    return true;
}

static json_t *record_json(const struct page *p, int32_t partition, const struct kw_batch *b,
                           const struct kw_record *whole)
{
    struct kw_record shown = *whole;
    int32_t size = (int32_t)(PAGE_BYTES / p->limit);
    bool truncated = truncate_bytes(&shown.key, size);
    truncated |= truncate_bytes(&shown.value, size);
    truncated |= truncate_bytes(&shown.headers, size);
    if (shown.header_count > size / HEADER_COST_BYTES)
        shown.header_count = size / HEADER_COST_BYTES;
    json_t *o = cli_record_json(p->topic, partition, &shown);
    truncated |= json_array_size(json_object_get(o, "headers")) < (size_t)whole->header_count;
    (void)json_object_del(o, "schema_version");
    (void)json_object_update_new(o, json_pack("{s:i, s:i, s:b, s:b}", "key_bytes", whole->key.size,
                                              "value_bytes", whole->value.size, "truncated",
                                              truncated, "transactional",
                                              kw_batch_is(b, KW_BATCH_TRANSACTIONAL)));
    return o;
}

/* Reading narrows the range to the offsets that the page really covers. */
struct reader {
    struct page *page;
    struct http_range *range;
    int64_t position;
    json_t *records;
};

static void take_record(struct reader *rd, const struct kw_batch *b, const struct kw_record *record)
{
    struct http_range *r = rd->range;
    (void)json_array_append_new(rd->records, record_json(rd->page, r->partition, b, record));
    int64_t count = (int64_t)json_array_size(rd->records);
    if (!rd->page->newest && count == r->share)
        r->end = record->offset + 1;
    if (count > r->share) {
        r->begin = json_integer_value(json_object_get(json_array_get(rd->records, 0), "offset")) +
                   1;
        (void)json_array_remove(rd->records, 0);
    }
}

static void take_batch(struct reader *rd, const struct kw_batch *b)
{
    struct kw_records *it = NULL;
    struct kw_record record;
    int r = kw_batch_crc_ok(b) ? kw_records_open(b, UNPACKED_BYTES, &it) : -KB_ECORRUPT;
    while (r >= 0 && (r = kw_records_next(it, &record)) == 1 && record.offset < rd->range->end) {
        if (record.offset >= rd->position)
            take_record(rd, b, &record);
    }
    (void)kw_records_close(it);
    if (r < 0)
        add_error(
            rd->page, rd->range->partition,
            json_sprintf("skipped the batch at offset %" PRId64 ": %s", b->base_offset,
                         r == -KB_ETOOBIG ? "it decompresses to more than 64 MiB"
                         : r == -KB_ENOMEM
                             ? "it needs more memory than kvorum.http.query.memory.max.bytes allows"
                             : kb_err_text(r)));
}

/* 0, a negative errno or a Kafka error. */
static int fetch(struct reader *rd, struct kb_arena *arena, struct kw_batches *ret)
{
    struct cli_client *c = &rd->page->client;
    struct kw_fetch_request request;
    struct kw_fetch_request_topic topic;
    struct kw_fetch_request_partition partition;
    kw_fetch_request_init(&request);
    kw_fetch_request_topic_init(&topic);
    kw_fetch_request_partition_init(&partition);
    request.topics = &topic;
    request.topics_count = topic.partitions_count = 1;
    topic.topic = kw_str_of(rd->page->topic);
    topic.partitions = &partition;
    partition.partition = rd->range->partition;
    partition.fetch_offset = rd->position;
    partition.partition_max_bytes = FETCH_BYTES;
    struct cli_request r = {
        .api_key = KW_API_FETCH, .version_cap = FETCH_BY_NAME_CAP, .request = &request};
    r.node_id =
        cli_client_partition(cli_client_topic(c, topic.topic), partition.partition)->leader_id;
    if (cli_client_call(c, arena, &r, 1) < 0)
        return r.result;
    const struct kw_fetch_response *got = r.response;
    if (got->responses_count != 1 || got->responses[0].partitions_count != 1)
        return got->error_code != KW_NONE ? got->error_code : -EPROTO;
    const struct kw_fetch_response_partition *a = &got->responses[0].partitions[0];
    kw_batches_init(ret, a->records.data, (size_t)a->records.size);
    return a->error_code;
}

static void add_fetch_failure(const struct reader *rd, int result)
{
    int32_t partition = rd->range->partition;
    if (result == KW_CORRUPT_MESSAGE)
        add_error(rd->page, partition,
                  json_sprintf("the batch at offset %" PRId64
                               " is corrupt (CORRUPT_MESSAGE). To repair "
                               "or give up corrupt records, run: kvorum log repair %s:%d",
                               rd->position, rd->page->topic, partition));
    else if (result == KW_KAFKA_STORAGE_ERROR)
        add_error(rd->page, partition,
                  json_sprintf("cannot read offset %" PRId64
                               ": the leader is repairing corrupt records "
                               "or has a disk error (KAFKA_STORAGE_ERROR). See: kvorum health",
                               rd->position));
    else
        add_failure(rd->page, partition, result);
}

static void read_range(struct page *p, struct http_range *r, json_t *records)
{
    struct kb_arena arena;
    if (p->newest) /* twice the share, because transaction markers take offsets too */
        r->begin = http_range_clamp(r, r->end - 2 * r->share);
    else if (r->share == 0)
        r->end = r->begin;
    struct reader rd = {.page = p, .range = r, .position = r->begin, .records = json_array()};
    kb_arena_init(&arena, CLI_ARENA_BYTES);
    while (rd.position < r->end) {
        struct kw_batches batches = {0};
        struct kw_batch b;
        int64_t before = rd.position;
        int result = fetch(&rd, &arena, &batches);
        if (result != 0)
            add_fetch_failure(&rd, result);
        while (rd.position < r->end && kw_batches_next(&batches, &b) == KW_BATCHES_ONE) {
            if (kw_batch_last_offset(&b) < rd.position)
                continue;
            if (!kw_batch_is(&b, KW_BATCH_CONTROL))
                take_batch(&rd, &b);
            rd.position = kw_batch_last_offset(&b) + 1;
        }
        if (rd.position == before)
            r->end = rd.position;
        kb_arena_reset(&arena);
    }
    kb_arena_release(&arena);
    (void)json_array_extend(records, rd.records);
    json_decref(rd.records);
}

static int print_page(struct page *p)
{
    json_t *records = json_array();
    json_t *ranges = json_array();
    for (size_t i = 0; i < p->count && !p->denied; i++) {
        struct http_range *r = &p->ranges[i];
        read_range(p, r, records);
        (void)json_array_append_new(
            ranges, json_pack("{s:i, s:I, s:I, s:I, s:I}", "partition", r->partition, "log_start",
                              (json_int_t)r->log_start, "log_end", (json_int_t)r->log_end, "begin",
                              (json_int_t)r->begin, "end", (json_int_t)r->end));
    }
    cli_json_print(p->client.args,
                   json_pack("{s:o, s:o, s:I, s:O}", "records", records, "partitions", ranges,
                             "partitions_omitted", (json_int_t)p->omitted, "errors", p->errors));
    if (p->denied)
        return cli_kafka_fail("cannot read the topic", KW_TOPIC_AUTHORIZATION_FAILED,
                              kw_str_null());
    return CLI_OK;
}

int http_query_records(const struct cli_args *args, const json_t *params)
{
    struct page p = {.partition = -1, .offset = -1, .time_ms = -1, .limit = RECORDS_DEFAULT};
    p.errors = json_array();
    int r = cli_client_init(&p.client, args);
    if (r == CLI_OK)
        r = read_params(&p, params);
    if (r == CLI_OK)
        r = plan(&p, params);
    if (r == CLI_OK)
        r = print_page(&p);
    json_decref(p.errors);
    (void)kb_free(p.ranges);
    cli_client_release(&p.client);
    return r;
}
