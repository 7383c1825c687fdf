#include "broker/http/query/reader.h"

#include <errno.h>

#include "broker/admin/util/format.h"
#include "broker/http/query/private.h"
#include "proto/base/assert.h"
#include "proto/base/scoped.h"

enum {
    RECORDS_DEFAULT = 50,
    PAGE_BYTES = 2 << 20,      /* of all values together; the same for keys and for headers */
    HEADER_COST_BYTES = 128,   /* so that empty headers count too */
    UNPACKED_BYTES = 64 << 20, /* of one batch */
    REGISTRY_WAIT_MS = 3000,
    FETCH_BY_NAME_CAP = 12,
};

bool http_param_number(const json_t *params, const char *name, int64_t min, int64_t max,
                       int64_t *ret)
{
    const char *text = http_param(params, name);
    if (text == NULL || cli_parse_number(text, min, max, ret))
        return true;
    cli_error("\"%s\" must be a whole number from %" PRId64 " to %" PRId64, name, min, max);
    return false;
}

static int read_params(struct http_reader *rd, const json_t *params)
{
    const char *from = http_param(params, "from");
    rd->topic = http_param(params, "topic");
    if (rd->topic == NULL) {
        cli_error("the parameter \"topic\" is missing");
        return CLI_USAGE;
    }
    if (from != NULL && strcmp(from, "newest") != 0 && strcmp(from, "oldest") != 0) {
        cli_error("\"from\" must be newest or oldest");
        return CLI_USAGE;
    }
    if (!http_param_number(params, "offset", 0, INT64_MAX, &rd->offset) ||
        !http_param_number(params, "time", 0, INT64_MAX, &rd->time_ms) ||
        !http_param_number(params, "limit", 1, HTTP_RECORDS_MAX, &rd->limit))
        return CLI_USAGE;
    rd->newest = from != NULL ? strcmp(from, "newest") == 0 : rd->offset < 0 && rd->time_ms < 0;
    return CLI_OK;
}

static int choose_partitions(struct http_reader *rd, const char *list)
{
    if (cli_client_refresh(&rd->client, &rd->topic, 1) < 0)
        return cli_unreachable_fail(rd->client.wire);
    int r = cli_need_topic(&rd->client, rd->topic);
    if (r != CLI_OK)
        return r;
    const struct kw_metadata_response_topic *t = cli_client_topic(&rd->client,
                                                                  kw_str_of(rd->topic));
    if (t->error_code == KW_INVALID_TOPIC_EXCEPTION) {
        cli_error("\"%s\" is not a valid topic name. List: kvorum topic ls", rd->topic);
        return CLI_USAGE;
    }
    if (t->error_code != KW_NONE)
        return cli_kafka_fail("cannot read the topic", t->error_code, kw_str_null());
    rd->ranges = kb_new_array(struct http_range, (size_t)t->partitions_count);
    int count = http_page_select(list, t->partitions_count, rd->ranges);
    if (count == -KB_ELIMIT) {
        cli_error("topic \"%s\" has partitions 0 to %d", rd->topic, t->partitions_count - 1);
        return CLI_NOT_FOUND;
    }
    if (count < 0) {
        cli_error("\"partition\" must be a number, or a list such as 0,2,5-7");
        return CLI_USAGE;
    }
    rd->count = (size_t)count;
    return CLI_OK;
}

int http_reader_open(struct http_reader *rd, const struct cli_args *args, const json_t *params)
{
    *rd = (struct http_reader){.offset = -1, .time_ms = -1, .limit = RECORDS_DEFAULT};
    rd->errors = json_array();
    rd->errors_seen = json_object();
    rd->decoder = cli_decoder_new(args, REGISTRY_WAIT_MS);
    int r = cli_client_init(&rd->client, args);
    if (r == CLI_OK)
        r = read_params(rd, params);
    return r == CLI_OK ? choose_partitions(rd, http_param(params, "partition")) : r;
}

int http_reader_close(struct http_reader *rd, int code)
{
    json_decref(rd->errors);
    json_decref(rd->errors_seen);
    (void)kb_free(rd->ranges);
    (void)cli_decoder_free(rd->decoder);
    cli_client_release(&rd->client);
    if (!rd->denied)
        return code;
    return cli_kafka_fail("cannot read the topic", KW_TOPIC_AUTHORIZATION_FAILED, kw_str_null());
}

/* ---- errors ---- */

void http_reader_add_error(struct http_reader *rd, int32_t partition, bool retriable, json_t *text)
{
    char *key = kb_asprintf("%d %s", partition, json_string_value(text));
    if (json_object_get(rd->errors_seen, key) == NULL)
        (void)json_array_append_new(rd->errors, json_pack("{s:i, s:O, s:b}", "partition", partition,
                                                          "error", text, "retriable", retriable));
    (void)json_object_set_new(rd->errors_seen, key, text);
    (void)kb_free(key);
}

/* result: a negative errno or a Kafka error. Returns whether it is retriable. */
static bool add_failure(struct http_reader *rd, int32_t partition, int result)
{
    rd->denied |= result == KW_TOPIC_AUTHORIZATION_FAILED;
    http_reader_add_error(
        rd, partition, cli_retriable(result),
        result < 0 ? json_sprintf("cannot read from the leader: %s", cli_result_text(result))
                   : json_sprintf("%s (%s)", kw_error_message((int16_t)result),
                                  kw_error_name((int16_t)result)));
    return cli_retriable(result);
}

bool http_reader_fetch_failed(struct http_reader *rd, const struct http_fetch *f)
{
    if (f->result == 0) {
        http_reader_add_error(rd, f->partition, true,
                              json_sprintf("the leader has not sent offset %" PRId64 " yet. It may "
                                           "be waiting for the bucket, for memory or for a quota",
                                           f->offset));
        return true;
    }
    if (f->result == KW_CORRUPT_MESSAGE) {
        http_reader_add_error(
            rd, f->partition, false,
            json_sprintf(
                "the batch at offset %" PRId64
                " is corrupt (CORRUPT_MESSAGE). To repair or give up corrupt records, run: %s",
                f->offset, KW_COMMAND("kvorum log repair %s:%d", rd->topic, f->partition)));
        return false;
    }
    if (f->result != KW_KAFKA_STORAGE_ERROR)
        return add_failure(rd, f->partition, f->result);
    http_reader_add_error(
        rd, f->partition, true,
        json_sprintf("cannot read offset %" PRId64 ": the leader is repairing corrupt records "
                     "or has a disk error (KAFKA_STORAGE_ERROR). See: kvorum health",
                     f->offset));
    return true;
}

/* ---- finding the ranges ---- */

/* A new array, with an element for each of the first `count` ranges that has no offsets. */
static struct cli_offset *list_offsets(struct http_reader *rd, size_t count, int64_t timestamp)
{
    CLI_GAPS_EXCUSED; /* the page has each partition's error */
    struct cli_offset *list = kb_new_array(struct cli_offset, count);
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    size_t used = 0;
    for (size_t i = 0; i < count; i++) {
        if (rd->ranges[i].end < 0)
            list[used++] = (struct cli_offset){.topic = kw_str_of(rd->topic),
                                               .partition = rd->ranges[i].partition,
                                               .timestamp = timestamp};
    }
    cli_offsets_fetch(&rd->client, &arena, list, used, false);
    return list;
}

static void locate(struct http_reader *rd, struct http_range *r, const struct cli_offset *start,
                   const struct cli_offset *end, const struct cli_offset *time)
{
    int result = start->result != 0 ? start->result : end->result;
    if (result == 0 && time != NULL)
        result = time->result;
    if (result != 0) {
        if (!add_failure(rd, r->partition, result))
            r->log_end = r->end = r->begin;
        return;
    }
    r->end = r->log_end = end->offset;
    r->begin = r->log_start = start->offset < end->offset ? start->offset : end->offset;
    r->begin = http_range_clamp(r, rd->offset);
    if (time != NULL)
        r->begin = time->offset >= 0 ? http_range_clamp(r, time->offset) : r->end;
}

void http_reader_locate(struct http_reader *rd, size_t count)
{
    KB_ASSERT(count <= rd->count);
    struct cli_offset *starts = list_offsets(rd, count, CLI_EARLIEST);
    struct cli_offset *ends = list_offsets(rd, count, CLI_LATEST);
    struct cli_offset *times = rd->time_ms >= 0 ? list_offsets(rd, count, rd->time_ms) : NULL;
    for (size_t i = 0, k = 0; i < count; i++) {
        if (rd->ranges[i].end >= 0)
            continue;
        locate(rd, &rd->ranges[i], &starts[k], &ends[k], times != NULL ? &times[k] : NULL);
        cli_decoder_expire(rd->decoder);
        k++;
    }
    (void)kb_free(starts);
    (void)kb_free(ends);
    (void)kb_free(times);
}

/* ---- fetching ---- */

struct fetch_request {
    struct kw_fetch_request request;
    struct kw_fetch_request_topic topic;
    struct kw_fetch_request_partition partition;
};

static struct cli_request make_request(const struct http_reader *rd, const struct http_fetch *f,
                                       struct fetch_request *q)
{
    kw_fetch_request_init(&q->request);
    kw_fetch_request_topic_init(&q->topic);
    kw_fetch_request_partition_init(&q->partition);
    q->request.isolation_level = (int8_t)f->read_committed;
    q->request.topics = &q->topic;
    q->request.topics_count = q->topic.partitions_count = 1;
    q->topic.topic = kw_str_of(rd->topic);
    q->topic.partitions = &q->partition;
    q->partition.partition = f->partition;
    q->partition.fetch_offset = f->offset;
    q->partition.partition_max_bytes = f->bytes_max;
    const struct kw_metadata_response_partition *p =
        cli_client_partition(cli_client_topic(&rd->client, q->topic.topic), f->partition);
    return (struct cli_request){.node_id = p != NULL ? p->leader_id : CLI_ANY_NODE,
                                .api_key = KW_API_FETCH,
                                .version_cap = FETCH_BY_NAME_CAP,
                                .request = &q->request};
}

static int take_response(struct http_fetch *f, const struct cli_request *r)
{
    const struct kw_fetch_response *got = r->response;
    f->response = NULL;
    f->batches = (struct kw_batches){0};
    if (r->result < 0)
        return r->result;
    if (got->responses_count != 1 || got->responses[0].partitions_count != 1)
        return got->error_code != KW_NONE ? got->error_code : -EPROTO;
    f->response = &got->responses[0].partitions[0];
    if (f->response->error_code == KW_NONE)
        kw_batches_init(&f->batches, f->response->records.data, (size_t)f->response->records.size);
    return f->response->error_code;
}

void http_reader_fetch(struct http_reader *rd, struct kb_arena *arena, struct http_fetch *fetches,
                       size_t count)
{
    CLI_GAPS_EXCUSED; /* the page has each partition's error */
    struct fetch_request bodies[HTTP_FETCHES_MAX];
    struct cli_request requests[HTTP_FETCHES_MAX] = {0};
    KB_ASSERT(count <= HTTP_FETCHES_MAX);
    for (size_t i = 0; i < count; i++)
        requests[i] = make_request(rd, &fetches[i], &bodies[i]);
    (void)cli_client_call(&rd->client, arena, requests, count);
    for (size_t i = 0; i < count; i++) {
        fetches[i].result = take_response(&fetches[i], &requests[i]);
        rd->denied |= fetches[i].result == KW_TOPIC_AUTHORIZATION_FAILED;
    }
}

/* ---- decoding ---- */

void http_reader_decode(struct http_reader *rd, int32_t partition, const struct kw_batch *b,
                        http_record_fn *fn, void *arg)
{
    struct kw_records *it = NULL;
    struct kw_record record;
    if (kw_batch_is(b, KW_BATCH_CONTROL))
        return;
    int r = kw_batch_crc_ok(b) ? kw_records_open(b, UNPACKED_BYTES, &it) : -KB_ECORRUPT;
    while (r >= 0 && (r = kw_records_next(it, &record)) == 1 && fn(arg, &record))
        continue;
    (void)kw_records_close(it);
    if (r < 0)
        http_reader_add_error(
            rd, partition, false,
            json_sprintf("skipped the batch at offset %" PRId64 ": %s", b->base_offset,
                         r == -KB_ETOOBIG ? "it decompresses to more than 64 MiB"
                         : r == -KB_ENOMEM
                             ? "it needs more memory than kvorum.http.query.memory.max.bytes allows"
                             : kb_err_text(r)));
}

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

/* As text, which can be truncated and which a browser does not round. Returns whether it is cut. */
static bool add_decoded(const struct http_reader *rd, const struct kw_record *r, bool key,
                        json_t *o)
{
    struct cli_decoded decoded = cli_decode(rd->decoder, rd->topic, r, key);
    KB_SCOPED_BUF buffer = {0};
    bool truncated = false;
    cli_decoded_describe(&decoded, key ? "key" : "value", o);
    if (decoded.value != NULL) {
        struct kw_bytes text = cli_decoded_text(&decoded, &buffer);
        truncated = truncate_bytes(&text, (int32_t)(PAGE_BYTES / rd->limit));
        (void)json_object_set_new(o, key ? "key_json" : "value_json",
                                  json_stringn((const char *)text.data, (size_t)text.size));
    }
    cli_decoded_release(&decoded);
    return truncated;
}

static json_t *record_json(const struct http_reader *rd, int32_t partition,
                           const struct kw_batch *b, const struct kw_record *whole)
{
    struct kw_record shown = *whole;
    int32_t size = (int32_t)(PAGE_BYTES / rd->limit);
    bool truncated = truncate_bytes(&shown.key, size);
    truncated |= truncate_bytes(&shown.value, size);
    truncated |= truncate_bytes(&shown.headers, size);
    if (shown.header_count > size / HEADER_COST_BYTES)
        shown.header_count = size / HEADER_COST_BYTES;
    json_t *o = cli_record_json(rd->topic, partition, &shown);
    truncated |= json_array_size(json_object_get(o, "headers")) < (size_t)whole->header_count;
    truncated |= add_decoded(rd, whole, true, o);
    truncated |= add_decoded(rd, whole, false, o);
    (void)json_object_del(o, "schema_version");
    (void)json_object_update_new(
        o, json_pack("{s:i, s:i, s:b, s:b, s:n}", "key_bytes", whole->key.size, "value_bytes",
                     whole->value.size, "truncated", truncated, "transactional",
                     kw_batch_is(b, KW_BATCH_TRANSACTIONAL), "transaction"));
    return o;
}

struct collection {
    const struct http_reader *reader;
    const struct http_collector *collector;
    const struct kw_batch *batch;
};

static bool collect_record(void *arg, const struct kw_record *record)
{
    const struct collection *in = arg;
    const struct http_collector *c = in->collector;
    struct http_range *r = c->range;
    if (record->offset >= r->end)
        return false;
    if (record->offset < r->begin || (c->filter != NULL && !c->filter(c->arg, record)))
        return true;
    (void)json_array_append_new(c->records,
                                record_json(in->reader, r->partition, in->batch, record));
    int64_t count = (int64_t)json_array_size(c->records);
    if (!in->reader->newest && count == r->share)
        r->end = record->offset + 1;
    if (count > r->share) {
        r->begin = json_integer_value(json_object_get(json_array_get(c->records, 0), "offset")) + 1;
        (void)json_array_remove(c->records, 0);
    }
    return true;
}

void http_reader_collect(struct http_reader *rd, const struct http_collector *c,
                         const struct kw_batch *b)
{
    struct collection in = {.reader = rd, .collector = c, .batch = b};
    KB_ASSERT(c->range->share > 0);
    http_reader_decode(rd, c->range->partition, b, collect_record, &in);
}
