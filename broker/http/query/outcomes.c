/* Whether records are committed, aborted or open.
 *
 * Below the last stable offset, a read_committed fetch lists the aborted transactions. Above it, a
 * transaction may have ended too, behind an older one that has not. The leader's producer state
 * tells which are open, and the producer's next marker in the log decides the others. */
#include <stdlib.h>

#include "broker/admin/client/aborted.h"
#include "broker/http/query/private.h"
#include "broker/http/query/reader.h"
#include "proto/base/scoped.h"

enum { TIME_MS = 1000, FETCH_BYTES = 256 << 10, MARKER_BYTES_MAX = 1 << 10 };

struct record {
    int32_t partition;
    int64_t offset;
    int64_t producer_id; /* set while it waits for that producer's marker; else -1 */
    json_t *json;        /* NULL: nothing more can be learned about it */
};

/* The records of one partition, by offset. */
struct partition {
    struct http_reader *reader;
    struct kb_arena arena; /* of one fetch */
    uint64_t until_ms;
    struct record *first; /* the first record whose outcome is still undecided */
    struct record *end;
};

static void decide(struct record *r, const char *outcome)
{
    if (outcome != NULL)
        (void)json_object_set_new(r->json, "transaction", json_string(outcome));
    r->json = NULL;
}

/* The first undecided record, or NULL if there is none or the time is up. */
static const struct record *next_undecided(struct partition *p)
{
    while (p->first < p->end && p->first->json == NULL)
        p->first++;
    return p->first < p->end && cli_now_ms() < p->until_ms ? p->first : NULL;
}

/* False if it failed. */
static bool fetch(struct partition *p, int64_t offset, bool read_committed, struct http_fetch *ret)
{
    *ret = (struct http_fetch){.partition = p->first->partition,
                               .offset = offset,
                               .bytes_max = FETCH_BYTES,
                               .read_committed = read_committed};
    kb_arena_reset(&p->arena);
    http_reader_fetch(p->reader, &p->arena, ret, 1);
    return ret->result == 0;
}

/* For a record that is not beyond the batch. Compaction may have removed it. */
static bool is_transactional_in(const struct record *r, const struct kw_batch *b)
{
    return r->offset >= b->base_offset && kw_batch_is(b, KW_BATCH_TRANSACTIONAL) &&
           !kw_batch_is(b, KW_BATCH_CONTROL);
}

/* ---- below the last stable offset ---- */

static void take_stable(struct partition *p, struct http_fetch *f)
{
    struct cli_aborted aborted;
    struct kw_batch b;
    cli_aborted_init(&aborted, f->response);
    while (kw_batches_next(&f->batches, &b) == KW_BATCHES_ONE) {
        int skips = cli_aborted_skips(&aborted, &b);
        for (; p->first < p->end && p->first->offset <= kw_batch_last_offset(&b); p->first++) {
            bool known = skips >= 0 && is_transactional_in(p->first, &b);
            decide(p->first, !known ? NULL : skips == 1 ? "aborted" : "committed");
        }
    }
    cli_aborted_release(&aborted);
}

/* True if records above the last stable offset remain. */
static bool decide_stable(struct partition *p)
{
    struct http_fetch f;
    for (const struct record *r = NULL; (r = next_undecided(p)) != NULL;) {
        if (!fetch(p, r->offset, true, &f) && f.result == KW_OFFSET_OUT_OF_RANGE) {
            decide(p->first, NULL);
            continue;
        }
        if (f.result != 0)
            return false;
        if (r->offset >= f.response->last_stable_offset)
            return true;
        if (f.response->records.size == 0)
            return false;
        take_stable(p, &f);
    }
    return false;
}

/* ---- above it ---- */

/* In the arena; NULL if the leader does not tell. */
static const struct kw_describe_producers_response_partition *
describe_producers(struct http_reader *rd, struct kb_arena *arena, int32_t partition)
{
    CLI_GAPS_EXCUSED; /* the outcome is then unknown */
    struct kw_describe_producers_request_topic topic = {.name = kw_str_of(rd->topic),
                                                        .partition_indexes = &partition,
                                                        .partition_indexes_count = 1};
    const struct kw_describe_producers_request request = {.topics = &topic, .topics_count = 1};
    const struct kw_metadata_response_partition *meta =
        cli_client_partition(cli_client_topic(&rd->client, topic.name), partition);
    struct cli_request r = {.node_id = meta != NULL ? meta->leader_id : CLI_ANY_NODE,
                            .api_key = KW_API_DESCRIBE_PRODUCERS,
                            .request = &request};
    if (cli_client_call(&rd->client, arena, &r, 1) < 0)
        return NULL;
    const struct kw_describe_producers_response *got = r.response;
    return got->topics_count == 1 && got->topics->partitions_count == 1 ? got->topics->partitions
                                                                        : NULL;
}

static bool is_open(const struct kw_describe_producers_response_partition *producers,
                    const struct kw_batch *b)
{
    for (int32_t i = 0; producers != NULL && i < producers->active_producers_count; i++) {
        int64_t start = producers->active_producers[i].current_txn_start_offset;
        if (producers->active_producers[i].producer_id == b->producer_id)
            return start >= 0 && start <= b->base_offset;
    }
    return false;
}

static bool read_marker(const struct kw_batch *b, struct kw_control *ret)
{
    struct kw_records *it = NULL;
    struct kw_record record;
    bool ok = kw_batch_crc_ok(b) && kw_records_open(b, MARKER_BYTES_MAX, &it) == 0 &&
              kw_records_next(it, &record) == 1 && kw_control_parse(&record, ret) == 0;
    (void)kw_records_close(it);
    return ok;
}

static void take_marker(const struct partition *p, const struct kw_batch *b)
{
    struct kw_control control;
    if (!read_marker(b, &control) ||
        (control.type != KW_CONTROL_COMMIT && control.type != KW_CONTROL_ABORT))
        return;
    for (struct record *r = p->first; r < p->end && r->offset < b->base_offset; r++) {
        if (r->json != NULL && r->producer_id == b->producer_id)
            decide(r, control.type == KW_CONTROL_COMMIT ? "committed" : "aborted");
    }
}

static void decide_unstable(struct partition *p)
{
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    struct http_fetch f;
    struct kw_batch b;
    struct record *unseen = p->first;
    int64_t position = 0;
    const struct kw_describe_producers_response_partition *producers =
        describe_producers(p->reader, &arena, p->first->partition);
    while (next_undecided(p) != NULL) {
        position = p->first == unseen ? unseen->offset : position;
        if (!fetch(p, position, false, &f))
            break;
        while (kw_batches_next(&f.batches, &b) == KW_BATCHES_ONE) {
            position = kw_batch_last_offset(&b) + 1;
            for (; unseen < p->end && unseen->offset < position; unseen++) {
                unseen->producer_id = b.producer_id;
                if (!is_transactional_in(unseen, &b))
                    decide(unseen, NULL);
                else if (is_open(producers, &b))
                    decide(unseen, "open");
            }
            if (kw_batch_is(&b, KW_BATCH_CONTROL))
                take_marker(p, &b);
        }
        /* A marker that is not replicated yet has not ended its transaction for consumers. */
        for (; position >= f.response->high_watermark && p->first < unseen; p->first++) {
            if (p->first->json != NULL)
                decide(p->first, "open");
        }
        if (position == f.offset)
            break;
    }
}

/* ---- all partitions ---- */

static int by_position(const void *a, const void *b)
{
    const struct record *x = a;
    const struct record *y = b;
    return x->partition != y->partition
               ? (x->partition > y->partition) - (x->partition < y->partition)
               : (x->offset > y->offset) - (x->offset < y->offset);
}

void http_reader_find_outcomes(struct http_reader *rd, const json_t *records)
{
    struct record *list = kb_new_array(struct record, json_array_size(records) + 1);
    struct partition p = {.reader = rd, .until_ms = cli_now_ms() + TIME_MS, .end = list};
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(records); i++) {
        json_t *o = json_array_get(records, i);
        if (!json_is_false(json_object_get(o, "transactional")))
            list[count++] = (struct record){
                .partition = (int32_t)json_integer_value(json_object_get(o, "partition")),
                .offset = json_integer_value(json_object_get(o, "offset")),
                .producer_id = -1,
                .json = o};
    }
    qsort(list, count, sizeof(*list), by_position);
    kb_arena_init(&p.arena, CLI_ARENA_BYTES);
    while (p.end < list + count) {
        p.first = p.end;
        while (p.end < list + count && p.end->partition == p.first->partition)
            p.end++;
        if (decide_stable(&p))
            decide_unstable(&p);
    }
    kb_arena_release(&p.arena);
    (void)kb_free(list);
}

static int print_outcomes(struct http_reader *rd, const char *at)
{
    json_auto_t *records = json_array();
    int64_t partition = 0;
    int64_t offset = 0;
    bool ok = at != NULL;
    while (ok && *at != '\0') {
        ok = http_page_next_offset(&at, &partition, &offset) && partition <= INT32_MAX &&
             json_array_size(records) < HTTP_RECORDS_MAX;
        (void)json_array_append_new(records,
                                    json_pack("{s:I, s:I, s:n}", "partition", (json_int_t)partition,
                                              "offset", (json_int_t)offset, "transaction"));
    }
    if (ok) {
        http_reader_find_outcomes(rd, records);
        cli_json_print(rd->client.args, json_pack("{s:O}", "records", records));
    } else {
        cli_error("\"records\" must be a list of up to %d PARTITION:OFFSET, such as 0:120,1:98",
                  HTTP_RECORDS_MAX);
    }
    return ok ? CLI_OK : CLI_USAGE;
}

int http_query_outcomes(const struct cli_args *args, const json_t *params)
{
    struct http_reader rd;
    int r = http_reader_open(&rd, args, params);
    return http_reader_close(&rd,
                             r == CLI_OK ? print_outcomes(&rd, http_param(params, "records")) : r);
}
