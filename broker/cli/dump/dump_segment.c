/* A segment: its batches, and what is in them. */
#include "broker/cli/dump/dump.h"
#include "proto/kafka/batch.h"
#include "replication/log/format/head.h"

enum {
    WINDOW_BYTES = 4096,        /* a read error costs one page */
    OUTPUT_BYTES_MAX = 1 << 30, /* of one compressed batch */
};

struct segment {
    struct cli_dump *dump;
    const struct cli_dump_context *context;
    struct kb_buf bytes; /* of the batch that was read last */
    uint64_t position;   /* of the batch at hand */
    int64_t next;        /* the offset after the last intact batch; -1: none yet */
    int32_t epoch;       /* of the batch before */
    uint64_t batches;
    int64_t first; /* -1: no batch yet */
};

static const char *codec_name(int codec)
{
    static const char *const names[] = {"none", "gzip", "snappy", "lz4", "zstd"};
    return codec >= 0 && codec < 5 ? names[codec] : "unknown";
}

/* ---- records ----------------------------------------------------------------------------------
 */

static json_t *bytes_json(struct kw_bytes b)
{
    return cli_str_json((struct kw_str){(const char *)b.data, b.size});
}

static json_t *headers_json(const struct kw_record *record)
{
    struct kw_reader rd;
    json_t *list = json_array();
    kw_reader_init(&rd, record->headers.data, (size_t)record->headers.size);
    for (int32_t i = 0; i < record->header_count; i++) {
        struct kw_record_header h;
        if (kw_record_header_next(&rd, &h) < 0)
            break;
        (void)json_array_append_new(list,
                                    json_pack("[o, o]", cli_str_json(h.key), bytes_json(h.value)));
    }
    return list;
}

static json_t *control_json(const struct kw_record *record)
{
    static const char *const names[] = {"abort", "commit", "leader_change"};
    struct kw_control c;
    if (kw_control_parse(record, &c) < 0)
        return json_string("malformed");
    if (c.type >= 0 && c.type <= 2)
        return json_string(names[c.type]);
    return json_sprintf("type %d", c.type);
}

static json_t *record_json(const struct cli_dump *d, const struct kw_batch *b,
                           const struct kw_record *r)
{
    json_t *line = json_pack("{s:s, s:I, s:I}", "type", "record", "offset", (json_int_t)r->offset,
                             "timestamp", (json_int_t)r->timestamp);
    json_t *words = NULL;
    if (kw_batch_is(b, KW_BATCH_CONTROL)) {
        (void)json_object_set_new(line, "control", control_json(r));
        return line;
    }
    if (strcmp(d->directory, "__cluster_metadata-0") == 0)
        words = cli_dump_metadata_record(kw_bytes_view(r->value));
    else if (strncmp(d->directory, "__consumer_offsets-", 19) == 0)
        words = cli_dump_group_record(r->key, r->value);
    if (words != NULL) {
        (void)json_object_update(line, words);
        json_decref(words);
        return line;
    }
    (void)json_object_set_new(line, "key", bytes_json(r->key));
    /* A tombstone shows, unlike a missing key. */
    if (r->value.data == NULL && !d->args->json)
        (void)json_object_set_new(line, "tombstone", json_true());
    else
        (void)json_object_set_new(line, "value", bytes_json(r->value));
    if (r->header_count > 0)
        (void)json_object_set_new(line, "headers", headers_json(r));
    return line;
}

static void walk_records(struct segment *s, const struct kw_batch *b)
{
    struct cli_dump *d = s->dump;
    struct kw_records *it = NULL;
    struct kw_record record;
    int32_t count = 0;
    int r = kw_records_open(b, OUTPUT_BYTES_MAX, &it);
    while (r == 0 && (r = kw_records_next(it, &record)) > 0) {
        r = 0;
        count++;
        if (d->args->log.deep)
            cli_dump_emit(d, record_json(d, b, &record));
    }
    if (r < 0)
        cli_dump_problem(d, s->position, "record %d of the batch at offset %" PRId64 ": %s", count,
                         b->base_offset, kb_err_text(r));
    (void)kw_records_close(it);
}

/* ---- batches ----------------------------------------------------------------------------------
 */

static json_t *batch_json(const struct segment *s, const struct kw_batch *b, bool crc_ok)
{
    json_t *line = json_pack(
        "{s:s, s:I, s:I, s:I, s:I, s:i, s:i, s:s, s:s, s:I, s:I, s:s}", "type", "batch",
        "base_offset", (json_int_t)b->base_offset, "last_offset",
        (json_int_t)kw_batch_last_offset(b), "position", (json_int_t)s->position, "size",
        (json_int_t)b->size, "leader_epoch", b->leader_epoch, "count", b->record_count, "crc",
        crc_ok ? "ok" : "bad", "codec", codec_name(kw_batch_codec(b)), "base_timestamp",
        (json_int_t)b->base_timestamp, "max_timestamp", (json_int_t)b->max_timestamp,
        "timestamp_type", kw_batch_is(b, KW_BATCH_APPEND_TIME) ? "LogAppendTime" : "CreateTime");
    if (b->producer_id >= 0) {
        (void)json_object_set_new(line, "producer_id", json_integer(b->producer_id));
        (void)json_object_set_new(line, "producer_epoch", json_integer(b->producer_epoch));
        (void)json_object_set_new(line, "base_sequence", json_integer(b->base_sequence));
    }
    if (kw_batch_is(b, KW_BATCH_TRANSACTIONAL))
        (void)json_object_set_new(line, "transactional", json_true());
    if (kw_batch_is(b, KW_BATCH_CONTROL))
        (void)json_object_set_new(line, "control", json_true());
    if (kw_batch_is(b, KW_BATCH_HORIZON))
        (void)json_object_set_new(line, "delete_horizon", json_true());
    return line;
}

/* The lowest offset that the next batch may have; -1: any. */
static int64_t expected_offset(const struct segment *s)
{
    return s->next >= 0 ? s->next : s->dump->base_offset;
}

/* NULL and *ret if a whole batch is at position, or else what is wrong. */
static const char *read_batch(struct segment *s, uint64_t position, struct kw_batch *ret)
{
    uint8_t frame[KW_BATCH_FRAME_BYTES];
    uint64_t left = s->dump->size - position;
    if (left < sizeof(frame))
        return "a batch is torn";
    if (!cli_dump_read(s->dump, position, frame, sizeof(frame)))
        return "the bytes cannot be read";
    int64_t size = kw_batch_size(frame);
    if (size < 0 || size > LOG_BATCH_BYTES_MAX + LOG_HEAD_BEFORE_LENGTH)
        return "the length of a batch is invalid";
    if ((uint64_t)size > left)
        return "a batch is torn, or its length is wrong";
    s->bytes.size = 0;
    kb_buf_reserve(&s->bytes, (size_t)size + 1);
    if (!cli_dump_read(s->dump, position, s->bytes.data, (size_t)size))
        return "the bytes cannot be read";
    int r = kw_batch_parse(s->bytes.data, (size_t)size, ret);
    if (r == KW_BATCH_WHOLE)
        return NULL;
    return r == -KB_EUNSUPPORTED ? "the magic byte of a batch is not 2"
                                 : "the header of a batch is invalid";
}

/* NULL if this header can follow the intact batches. after_loss: offsets may be missing. */
static const char *check_header(const struct segment *s, const uint8_t *bytes, bool after_loss)
{
    const struct cli_dump_context *c = s->context;
    int64_t expected = expected_offset(s);
    struct log_head h;
    if (!log_head_parse(bytes, LOG_HEAD_SIZE, &h) || h.base_offset < expected ||
        (c->end_offset >= 0 && h.last_offset >= c->end_offset) ||
        (!after_loss && h.base_offset > expected && h.base_offset >= c->gaps_below))
        return "the base offset of a batch is wrong";
    int32_t epoch = h.base_offset < c->synced ? log_epochs_at(c->epochs, h.base_offset) : -1;
    if (h.epoch < s->epoch || (epoch >= 0 && h.epoch != epoch))
        return "the leader epoch of a batch is wrong";
    return NULL;
}

/* Where nothing else bounds them, a base offset or epoch that is too high shows in the next batch,
 * which seems to go back. */
static const char *check_successor(const struct segment *s, const struct kw_batch *b)
{
    uint8_t bytes[LOG_HEAD_SIZE];
    struct log_head next;
    int64_t expected = expected_offset(s);
    if ((b->base_offset == expected && b->leader_epoch == s->epoch) ||
        s->dump->size - s->position - b->size < sizeof(bytes) ||
        !cli_dump_read(s->dump, s->position + b->size, bytes, sizeof(bytes)) ||
        !log_head_parse(bytes, sizeof(bytes), &next))
        return NULL;
    int64_t last = kw_batch_last_offset(b);
    if (b->base_offset > expected && next.base_offset <= last &&
        next.base_offset > expected + (last - b->base_offset))
        return "the base offset of a batch is wrong";
    bool proved = b->base_offset < s->context->synced && s->context->epochs->count > 0;
    if (!proved && next.epoch >= s->epoch && next.epoch < b->leader_epoch)
        return "the leader epoch of a batch is wrong";
    return NULL;
}

static bool resumes_at(struct segment *s, uint64_t position, struct kw_batch *ret)
{
    return position < s->dump->size && read_batch(s, position, ret) == NULL &&
           kw_batch_crc_ok(ret) && check_header(s, s->bytes.data, true) == NULL;
}

/* The position of the first intact batch after s->position, and that batch; or the file's size.
 * *ret_zeros: all bytes up to there are 0. */
static uint64_t search_batch(struct segment *s, struct kw_batch *ret, bool *ret_zeros)
{
    uint8_t window[WINDOW_BYTES + LOG_HEAD_SIZE];
    uint64_t size = s->dump->size;
    *ret_zeros = true;
    for (uint64_t start = s->position; start < size; start += WINDOW_BYTES) {
        size_t count = size - start < sizeof(window) ? (size_t)(size - start) : sizeof(window);
        if (!cli_dump_read(s->dump, start, window, count)) {
            *ret_zeros = false;
            continue;
        }
        for (size_t i = 0; i < count && i < WINDOW_BYTES; i++) {
            *ret_zeros = *ret_zeros && window[i] == 0;
            if (start + i > s->position && i + LOG_HEAD_SIZE <= count && window[i + 16] == 2 &&
                check_header(s, window + i, true) == NULL && resumes_at(s, start + i, ret))
                return start + i;
        }
    }
    return size;
}

/* end_offset is the first offset after the range; -1: not known. */
static void report_range(struct segment *s, uint64_t end_position, int64_t end_offset,
                         const char *what)
{
    int64_t first = expected_offset(s);
    bool has_offsets = first >= 0 && (end_offset < 0 || end_offset > first);
    json_t *last = has_offsets && end_offset >= 0 ? json_integer(end_offset - 1) : json_null();
    cli_dump_problem_with(s->dump, s->position, json_string(what),
                          json_pack("{s:I, s:o, s:o}", "size",
                                    (json_int_t)(end_position - s->position), "first_offset",
                                    has_offsets ? json_integer(first) : json_null(), "last_offset",
                                    last));
}

/* Reports the corrupt range at s->position and moves past it. bad is its first batch, or NULL if
 * the bytes there are none. */
static void skip_range(struct segment *s, const struct kw_batch *bad, const char *what)
{
    const struct cli_dump_context *c = s->context;
    uint64_t end = bad != NULL ? s->position + bad->size : s->dump->size;
    int64_t end_offset = -1;
    struct kw_batch after = {0};
    bool zeros = false;
    /* The stated length comes first, because a record's value can look like a batch. */
    if (bad != NULL && end == s->dump->size && bad->base_offset == expected_offset(s))
        end_offset = kw_batch_last_offset(bad) + 1;
    else if (!resumes_at(s, end, &after))
        end = search_batch(s, &after, &zeros);
    if (end < s->dump->size)
        end_offset = after.base_offset;
    else if (c->end_offset >= 0)
        end_offset = c->end_offset;
    else if (c->synced > expected_offset(s) && (!c->open || end_offset < c->synced))
        end_offset = c->synced;
    bool preallocated = c->open && zeros && end == s->dump->size && expected_offset(s) >= c->synced;
    if (!preallocated)
        report_range(s, end, end_offset, what);
    if (end_offset > expected_offset(s))
        s->next = end_offset;
    s->position = end;
}

static void take_batch(struct segment *s)
{
    struct cli_dump *d = s->dump;
    struct kw_batch b;
    const char *problem = read_batch(s, s->position, &b);
    if (problem != NULL) {
        skip_range(s, NULL, problem);
        return;
    }
    bool crc_ok = kw_batch_crc_ok(&b);
    if (!d->args->log.verify)
        cli_dump_emit(d, batch_json(s, &b, crc_ok));
    s->batches++;
    d->records += b.record_count > 0 ? (uint64_t)b.record_count : 0;
    if (s->first < 0)
        s->first = b.base_offset;
    problem = crc_ok ? check_header(s, s->bytes.data, false) : "the CRC of a batch is wrong";
    if (problem == NULL)
        problem = check_successor(s, &b);
    if (problem != NULL) {
        skip_range(s, &b, problem);
        return;
    }
    if (d->args->log.deep || d->args->log.verify)
        walk_records(s, &b);
    s->epoch = b.leader_epoch;
    s->next = kw_batch_last_offset(&b) + 1;
    s->position += b.size;
}

void cli_dump_segment(struct cli_dump *d)
{
    static const struct cli_dump_context alone = {.gaps_below = INT64_MAX, .end_offset = -1};
    const struct cli_dump_context *c = d->context != NULL ? d->context : &alone;
    struct segment s = {.dump = d, .context = c, .next = -1, .first = -1, .epoch = -1};
    while (s.position < d->size)
        take_batch(&s);
    int64_t end = c->end_offset >= 0 ? c->end_offset : c->synced;
    if (expected_offset(&s) < end && end >= c->gaps_below)
        report_range(&s, s.position, end, "records are missing after the end of the file");
    kb_buf_release(&s.bytes);
    cli_dump_emit(d, json_pack("{s:s, s:s, s:I, s:I, s:I, s:I, s:I}", "type", "summary", "path",
                               d->path, "batches", (json_int_t)s.batches, "records",
                               (json_int_t)d->records, "first_offset", (json_int_t)s.first,
                               "next_offset", (json_int_t)s.next, "problems",
                               (json_int_t)d->problems));
}
