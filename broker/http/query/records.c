/* One page of a topic's records, and the bytes of one record. */
#include "broker/http/query/private.h"
#include "broker/http/query/reader.h"
#include "proto/base/scoped.h"

enum { WAIT_MS = 4000 };

/* Keeps the first partitions that have records. Returns how many more there are. */
static size_t drop_empty(struct http_reader *rd)
{
    size_t kept = 0;
    for (size_t i = 0; i < rd->count; i++) {
        if (rd->ranges[i].log_start < rd->ranges[i].log_end)
            rd->ranges[kept++] = rd->ranges[i];
    }
    rd->count = kept < HTTP_PAGE_PARTITIONS_MAX ? kept : HTTP_PAGE_PARTITIONS_MAX;
    return kept - rd->count;
}

/* A failure narrows the range to the offsets that the page really covers. */
static void read_range(struct http_reader *rd, struct http_range *r, json_t *records)
{
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    struct http_range left = *r;
    const struct http_collector collector = {.range = &left, .records = json_array()};
    for (int64_t position = r->begin; r->share > 0 && position < left.end;) {
        struct http_fetch f = {
            .partition = r->partition, .offset = position, .bytes_max = HTTP_PAGE_FETCH_BYTES};
        struct kw_batch b;
        http_reader_fetch(rd, &arena, &f, 1);
        while (position < left.end && kw_batches_next(&f.batches, &b) == KW_BATCHES_ONE) {
            if (kw_batch_last_offset(&b) < position)
                continue;
            http_reader_collect(rd, &collector, &b);
            position = kw_batch_last_offset(&b) + 1;
        }
        if (position == f.offset) {
            (void)http_reader_fetch_failed(rd, &f);
            r->end = left.end = position;
        }
        kb_arena_reset(&arena);
    }
    (void)json_array_extend(records, collector.records);
    json_decref(collector.records);
}

static int print_page(struct http_reader *rd, const json_t *params)
{
    const struct kb_uuid topic_id = cli_client_topic(&rd->client, kw_str_of(rd->topic))->topic_id;
    http_reader_locate(rd, rd->count);
    size_t omitted = drop_empty(rd);
    if (!http_page_narrow(rd->ranges, rd->count, http_param(params, "begin"), false) ||
        !http_page_narrow(rd->ranges, rd->count, http_param(params, "end"), true)) {
        cli_error("\"begin\" and \"end\" must be lists of PARTITION:OFFSET, such as 0:120,1:98");
        return CLI_USAGE;
    }
    http_reader_merge(rd);
    json_t *records = json_array();
    json_t *ranges = json_array();
    for (size_t i = 0; i < rd->count && !rd->denied; i++) {
        struct http_range *r = &rd->ranges[i];
        read_range(rd, r, records);
        (void)json_array_append_new(
            ranges, json_pack("{s:i, s:I, s:I, s:I, s:I}", "partition", r->partition, "log_start",
                              (json_int_t)r->log_start, "log_end", (json_int_t)r->log_end, "begin",
                              (json_int_t)r->begin, "end", (json_int_t)r->end));
    }
    http_reader_find_outcomes(rd, records);
    cli_json_print(rd->client.args,
                   json_pack("{s:o, s:o, s:I, s:O, s:o}", "records", records, "partitions", ranges,
                             "partitions_omitted", (json_int_t)omitted, "errors", rd->errors,
                             "topic_id", cli_uuid_json(&topic_id)));
    return CLI_OK;
}

int http_query_records(const struct cli_args *args, const json_t *params)
{
    struct http_reader rd;
    int r = http_reader_open(&rd, args, params);
    return http_reader_close(&rd, r == CLI_OK ? print_page(&rd, params) : r);
}

/* ---- the bytes of a key, a value or a header's value ---- */

struct payload {
    FILE *out;
    const char *topic;
    int64_t offset;
    const char *field;
    int64_t header; /* the index, if that is the field */
    bool found;     /* the record */
    bool written;
    struct cli_decoder *decoder; /* NULL: the bytes as they are stored */
    bool undecodable;
};

/* Null if the record has fewer headers. */
static struct kw_bytes header_value(const struct kw_record *record, int64_t index)
{
    struct kw_reader rd;
    struct kw_record_header h;
    kw_reader_init(&rd, record->headers.data, (size_t)record->headers.size);
    for (int32_t i = 0; i < record->header_count && kw_record_header_next(&rd, &h) == 0; i++) {
        if (i == index)
            return h.value;
    }
    return (struct kw_bytes){0};
}

static bool write_decoded(struct payload *p, const struct kw_record *record)
{
    struct cli_decoded decoded = cli_decode(p->decoder, p->topic, record,
                                            strcmp(p->field, "key") == 0);
    KB_SCOPED_BUF buffer = {0};
    bool ok = decoded.value != NULL;
    if (ok) {
        struct kw_bytes bytes = cli_decoded_text(&decoded, &buffer);
        (void)fwrite(bytes.data, 1, (size_t)bytes.size, p->out);
    } else {
        cli_error("cannot decode the %s: %s", p->field,
                  decoded.why != NULL ? decoded.why : "it has no schema id");
    }
    cli_decoded_release(&decoded);
    return ok;
}

static bool write_payload(void *arg, const struct kw_record *record)
{
    struct payload *p = arg;
    if (record->offset != p->offset)
        return record->offset < p->offset;
    struct kw_bytes bytes = strcmp(p->field, "key") == 0     ? record->key
                            : strcmp(p->field, "value") == 0 ? record->value
                                                             : header_value(record, p->header);
    p->found = true;
    p->written = bytes.data != NULL;
    if (p->written && p->decoder != NULL)
        p->undecodable = !write_decoded(p, record);
    else if (p->written)
        (void)fwrite(bytes.data, 1, (size_t)bytes.size, p->out);
    return false;
}

/* A response is empty while the leader downloads the batch from the bucket. False: it still is. */
static bool read_payload(struct http_reader *rd, struct payload *p)
{
    struct http_fetch f = {.partition = rd->ranges->partition, .offset = p->offset, .bytes_max = 1};
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    struct kw_batch b;
    uint64_t until_ms = cli_now_ms() + WAIT_MS;
    bool waiting = false;
    do {
        http_reader_fetch(rd, &arena, &f, 1);
        waiting = f.result == 0 && f.response->records.size == 0 &&
                  p->offset < f.response->high_watermark;
    } while (waiting && cli_now_ms() < until_ms && cli_client_pause(&rd->client));
    if (f.result != 0 && f.result != KW_OFFSET_OUT_OF_RANGE)
        (void)http_reader_fetch_failed(rd, &f);
    if (kw_batches_next(&f.batches, &b) == KW_BATCHES_ONE)
        http_reader_decode(rd, f.partition, &b, write_payload, p);
    return !waiting;
}

static int print_payload(struct http_reader *rd, const json_t *params)
{
    const char *field = http_param(params, "field");
    struct payload p = {.out = rd->client.args->out,
                        .topic = rd->topic,
                        .offset = rd->offset,
                        .field = field != NULL ? field : "value"};
    if (!http_param_number(params, "header", 0, INT32_MAX, &p.header))
        return CLI_USAGE;
    if (rd->count != 1 || rd->offset < 0 ||
        (strcmp(p.field, "key") != 0 && strcmp(p.field, "value") != 0 &&
         strcmp(p.field, "header") != 0)) {
        cli_error("give one \"partition\", an \"offset\", and key, value or header as \"field\"");
        return CLI_USAGE;
    }
    if (strcmp(cli_json_text(params, "decode"), "true") == 0)
        p.decoder = rd->decoder;
    bool arrived = read_payload(rd, &p);
    const char *error = http_param(json_array_get(rd->errors, 0), "error");
    if (p.written || rd->denied)
        return p.undecodable ? CLI_FAILED : CLI_OK;
    if (error != NULL || !arrived) {
        cli_error("%s",
                  error != NULL ? error : "the leader did not send the record in time. Retry");
        return CLI_FAILED;
    }
    if (p.found)
        cli_error("the record's %s is null or absent", p.field);
    else
        cli_error("partition %d has no record at offset %" PRId64, rd->ranges->partition, p.offset);
    return CLI_NOT_FOUND;
}

int http_query_payload(const struct cli_args *args, const json_t *params)
{
    struct http_reader rd;
    int r = http_reader_open(&rd, args, params);
    return http_reader_close(&rd, r == CLI_OK ? print_payload(&rd, params) : r);
}
