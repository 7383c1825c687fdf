#include "tests/unit/node/two_records.h"

#include <stdio.h>

#include "broker/node/txn/txn.h"

enum { ABORTED_MAX = 16, TEXT_BYTES = 16384, FETCHES_MAX = 500 };

/* -1 unless it runs. */
static int running_leader(const struct meta_partition *p)
{
    return p != NULL && p->leader >= 0 && fleet_node(p->leader) != NULL ? p->leader : -1;
}

static int leader_of(int node, const char *topic)
{
    return running_leader(meta_image_topic(fleet_node(node)->image, topic)->partitions[0]);
}

/* ---- transactions ---- */

int two_txn_coordinator(const struct two_producer *p)
{
    return running_leader(coord_partition_of(fleet_node(p->node), &coord_transactions,
                                             kw_str_of(p->transactional_id)));
}

static bool try_init(struct two_producer *p)
{
    struct kw_str id = kw_str_of(p->transactional_id);
    (void)two_call(p->node, KW_API_FIND_COORDINATOR, 3,
                   &(struct kw_find_coordinator_request){.key = id, .key_type = 1});
    if (two_txn_coordinator(p) < 0)
        return false;
    const struct kw_init_producer_id_response *r =
        two_call(two_txn_coordinator(p), KW_API_INIT_PRODUCER_ID, 5,
                 &(struct kw_init_producer_id_request){id, 600000, -1, -1});
    p->id = r->producer_id;
    p->epoch = r->producer_epoch;
    return r->error_code == KW_NONE;
}

struct two_producer two_producer(int node, const char *transactional_id)
{
    struct two_producer p = {.node = node, .transactional_id = transactional_id};
    TWO_UNTIL(try_init(&p))
    return p;
}

static bool try_end(struct two_producer *p, bool commit)
{
    const struct kw_end_txn_response *r = two_call(
        two_txn_coordinator(p), KW_API_END_TXN, 5,
        &(struct kw_end_txn_request){kw_str_of(p->transactional_id), p->id, p->epoch, commit});
    if (r->error_code != KW_NONE)
        return false;
    p->id = r->producer_id;
    p->epoch = r->producer_epoch;
    p->sequence = 0;
    return true;
}

void two_end_txn(struct two_producer *p, bool commit)
{
    TWO_UNTIL(two_txn_coordinator(p) >= 0 && try_end(p, commit))
}

/* ---- writing ---- */

static bool try_produce(int leader, const struct kw_produce_request *request)
{
    const struct kw_produce_response *r = leader >= 0
                                              ? two_call(leader, KW_API_PRODUCE, 12, request)
                                              : NULL;
    return r != NULL && r->responses[0].partition_responses[0].error_code == KW_NONE;
}

void two_write(int node, const char *topic, const char *key, const char *value,
               struct two_producer *producer)
{
    two_write_at(node, topic, key, value, producer, kb_env_wall_ms(fleet_node(node)->env));
}

void two_write_at(int node, const char *topic, const char *key, const char *value,
                  struct two_producer *producer, int64_t timestamp)
{
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    kw_batch_builder_init(&b);
    if (producer != NULL) {
        b.attributes = KW_BATCH_TRANSACTIONAL;
        b.producer_id = producer->id;
        b.producer_epoch = producer->epoch;
        b.base_sequence = producer->sequence++;
    }
    ck_assert_int_eq(kw_batch_builder_add(&b, timestamp, kw_bytes_of(key, strlen(key)),
                                          kw_bytes_of(value, value != NULL ? strlen(value) : 0)),
                     0);
    ck_assert_int_eq(kw_batch_builder_finish(&b, &block), 0);
    struct kw_produce_request_partition p = {0, kw_bytes_of(block->data, block->size)};
    struct kw_produce_request_topic t = {
        .name = kw_str_of(topic), .partition_data = &p, .partition_data_count = 1};
    const struct kw_produce_request request = {
        kw_str_of(producer != NULL ? producer->transactional_id : NULL), -1, 30000, &t, 1};
    TWO_UNTIL(try_produce(leader_of(node, topic), &request))
    (void)kb_block_unref(block);
    kw_batch_builder_release(&b);
}

void two_delete_records(int node, const char *topic, int64_t offset)
{
    struct kw_delete_records_request_partition p = {0, offset};
    struct kw_delete_records_request_topic t = {kw_str_of(topic), &p, 1};
    const struct kw_delete_records_response *r =
        two_call(leader_of(node, topic), KW_API_DELETE_RECORDS, 2,
                 &(struct kw_delete_records_request){&t, 1, 10000});
    ck_assert_int_eq(r->topics[0].partitions[0].error_code, KW_NONE);
}

/* ---- reading ---- */

static const struct kw_fetch_response_partition *fetch(int node, const char *topic, int64_t offset,
                                                       bool committed)
{
    struct kw_fetch_request_partition p;
    struct kw_fetch_request_topic t = {
        .topic = kw_str_of(topic), .partitions = &p, .partitions_count = 1};
    struct kw_fetch_request q;
    kw_fetch_request_init(&q);
    kw_fetch_request_partition_init(&p);
    p.fetch_offset = offset;
    p.partition_max_bytes = 1 << 20;
    q.topics = &t;
    q.topics_count = q.min_bytes = 1;
    q.isolation_level = committed ? 1 : 0;
    q.max_wait_ms = 100;
    const struct kw_fetch_response *r = two_call(leader_of(node, topic), KW_API_FETCH, 11, &q);
    return &r->responses[0].partitions[0];
}

static void print_records(const struct kw_batch *b, struct kb_buf *to)
{
    struct kw_records *records = NULL;
    struct kw_record r;
    ck_assert_int_eq(kw_records_open(b, 1 << 20, &records), 0);
    while (kw_records_next(records, &r) == 1)
        kb_buf_printf(to, "%lld:%.*s=%.*s ", (long long)r.offset, (int)r.key.size,
                      (const char *)r.key.data, r.value.data != NULL ? (int)r.value.size : 0,
                      r.value.data != NULL ? (const char *)r.value.data : "");
    (void)kw_records_close(records);
}

/* An aborted transaction hides its producer's batches from its first offset up to a marker. */
static void take_batches(const struct kw_fetch_response_partition *p, int64_t *offset,
                         struct kb_buf *to)
{
    bool ended[ABORTED_MAX] = {false};
    struct kb_view bytes = kw_bytes_view(p->records);
    struct kw_batch b;
    ck_assert_int_le(p->aborted_transactions_count, ABORTED_MAX);
    for (size_t at = 0;
         at < bytes.size && kw_batch_parse(bytes.data + at, bytes.size - at, &b) == KW_BATCH_WHOLE;
         at += b.size) {
        bool is_marker = kw_batch_is(&b, KW_BATCH_CONTROL);
        bool is_aborted = false;
        for (int32_t i = 0; i < p->aborted_transactions_count; i++) {
            if (ended[i] || p->aborted_transactions[i].producer_id != b.producer_id ||
                p->aborted_transactions[i].first_offset > b.base_offset)
                continue;
            is_aborted = true;
            ended[i] = is_marker;
        }
        if (!is_marker && !is_aborted && b.record_count > 0)
            print_records(&b, to);
        *offset = kw_batch_last_offset(&b) + 1;
    }
}

const char *two_read_committed(int node, const char *topic)
{
    return two_read_committed_from(node, topic, 0);
}

const char *two_read_committed_from(int node, const char *topic, int64_t offset)
{
    static char text[TEXT_BYTES];
    const struct kw_fetch_response_partition *p = NULL;
    struct kb_buf records = {0};
    TWO_UNTIL(leader_of(node, topic) >= 0 &&
              (p = fetch(node, topic, offset, true))->error_code == KW_NONE)
    const int64_t end = p->last_stable_offset;
    for (int fetches = 0; offset < end; fetches++) {
        ck_assert_int_lt(fetches, FETCHES_MAX);
        take_batches(fetch(node, topic, offset, true), &offset, &records);
    }
    ck_assert_uint_lt(records.size, sizeof(text));
    (void)snprintf(text, sizeof(text), "%.*s", (int)records.size,
                   records.size > 0 ? (const char *)records.data : "");
    kb_buf_release(&records);
    return text;
}

static const struct kw_fetch_response_partition *fetch_uncommitted(int node, const char *topic,
                                                                   int64_t offset)
{
    const struct kw_fetch_response_partition *p = NULL;
    TWO_UNTIL(leader_of(node, topic) >= 0 &&
              (p = fetch(node, topic, offset, false))->error_code == KW_NONE)
    return p;
}

void two_read_held_back(int node, const char *topic, struct kb_buf *to)
{
    const struct kw_fetch_response_partition *first = fetch_uncommitted(node, topic, 0);
    struct kw_batch b = {0};
    for (int64_t offset = first->last_stable_offset; offset < first->high_watermark;
         offset = kw_batch_last_offset(&b) + 1) {
        struct kb_view bytes = kw_bytes_view(fetch_uncommitted(node, topic, offset)->records);
        ck_assert_int_eq(kw_batch_parse(bytes.data, bytes.size, &b), KW_BATCH_WHOLE);
        if (!kw_batch_is(&b, KW_BATCH_TRANSACTIONAL))
            print_records(&b, to);
    }
}
