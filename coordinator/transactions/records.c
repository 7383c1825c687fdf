/* Records of __transaction_state in Kafka's formats: an int16 version, then the message. */
#include "coordinator/transactions/internal.h"
#include "proto/kafka/messages.h"

enum { KEY_VERSION = 0, VALUE_VERSION = 1, UNKNOWN_VERSION = 1, DECODE_BYTES_MAX = 256 << 20 };

/* ---- writing ---- */

static void add(struct coord_effects *fx, struct kw_str id,
                const struct kw_transaction_log_value *value)
{
    struct kb_chain chain = {0};
    struct kw_writer w;
    kw_writer_init(&w, &chain);
    kw_put_int16(&w, KEY_VERSION);
    kw_transaction_log_key_write(&w, KEY_VERSION, &(struct kw_transaction_log_key){id});
    size_t key_size = (size_t)w.size;
    if (value != NULL) {
        kw_put_int16(&w, VALUE_VERSION);
        kw_transaction_log_value_write(&w, VALUE_VERSION, value);
    }
    int r = kw_writer_finish(&w);
    KB_ASSERT(r == 0);
    coord_effects_add(fx, &chain, key_size, value == NULL);
}

void txn_add_tombstone(struct coord_effects *fx, struct kw_str id)
{
    add(fx, id, NULL);
}

void txn_add_no_op(struct coord_effects *fx)
{
    txn_add_tombstone(fx, KW_STR(""));
}

void txn_add_record(struct coord_effects *fx, const struct txn_record *r)
{
    size_t count = (size_t)r->partitions_count;
    int32_t *indexes = kb_new_array(int32_t, count);
    struct kw_transaction_log_value_topic *topics =
        kb_new_array(struct kw_transaction_log_value_topic, count);
    int32_t topics_count = 0;
    for (int32_t i = 0; i < r->partitions_count; i++) {
        if (txn_starts_topic(r, i))
            topics[topics_count++] = (struct kw_transaction_log_value_topic){
                .topic = r->partitions[i].topic, .partition_ids = &indexes[i]};
        topics[topics_count - 1].partition_ids_count++;
        indexes[i] = r->partitions[i].index;
    }
    struct kw_transaction_log_value value = {
        .producer_id = r->producer.id,
        .producer_epoch = r->producer.epoch,
        .previous_producer_id = r->previous.id,
        .next_producer_id = r->next_producer_id,
        .next_producer_epoch = -1,
        .transaction_timeout_ms = r->timeout_ms,
        .transaction_status = (int8_t)r->state,
        .transaction_partitions = topics,
        .transaction_partitions_count = r->state == TXN_EMPTY ? -1 : topics_count,
        .transaction_last_update_timestamp_ms = r->update_ms,
        .transaction_start_timestamp_ms = r->start_ms,
        .client_transaction_version = r->v2 ? 2 : 0,
    };
    add(fx, r->id, &value);
    (void)kb_free(topics);
    (void)kb_free(indexes);
}

/* No command leaves a Prepare state: only its markers do, in txn_current. */
static bool is_legal_move(enum txn_state from, enum txn_state to)
{
    if (from == TXN_PREPARE_COMMIT || from == TXN_PREPARE_ABORT)
        return false;
    if (to == from || to == TXN_ONGOING || to == TXN_PREPARE_ABORT)
        return true;
    return to == (from == TXN_ONGOING ? TXN_PREPARE_COMMIT : TXN_EMPTY);
}

void txn_write(const struct txn *t, struct txn_record next, struct coord_now now,
               struct coord_effects *fx)
{
    if (t != NULL) {
        struct txn_record current = txn_current(t);
        KB_ASSERT(is_legal_move(current.state, next.state));
        if (t->phase == TXN_MARKED)
            txn_add_record(fx, &current);
    }
    next.update_ms = now.wall_ms;
    txn_add_record(fx, &next);
}

void txn_write_fence(const struct txn *t, bool may_resume, struct coord_now now,
                     struct coord_effects *fx)
{
    struct txn_record next = t->record;
    KB_ASSERT(next.producer.epoch <= TXN_EPOCH_MAX);
    next.state = TXN_PREPARE_ABORT;
    next.previous = may_resume ? next.producer : TXN_NO_PRODUCER;
    next.producer.epoch++;
    txn_write(t, next, now, fx);
}

/* ---- replay ---- */

static bool is_valid(const struct kw_transaction_log_value *v)
{
    int8_t state = v->transaction_status;
    bool prepared = state == TXN_PREPARE_COMMIT || state == TXN_PREPARE_ABORT;
    return state >= 0 && state < TXN_STATE_COUNT_ && v->producer_id >= 0 &&
           v->producer_epoch >= 0 && v->transaction_timeout_ms > 0 &&
           (prepared || v->next_producer_id < 0) &&
           (state != TXN_ONGOING || v->producer_epoch <= TXN_EPOCH_MAX);
}

/* The format has no previous epoch, but a bump either adds one or replaces an exhausted id. */
static struct txn_producer previous_of(const struct kw_transaction_log_value *v)
{
    if (v->previous_producer_id < 0 || v->transaction_status == TXN_ONGOING)
        return TXN_NO_PRODUCER;
    int epoch = v->previous_producer_id == v->producer_id ? v->producer_epoch - 1 : TXN_EPOCH_MAX;
    return (struct txn_producer){v->previous_producer_id, (int16_t)epoch};
}

static int apply(struct txn_shard *s, struct kw_str id, const struct kw_transaction_log_value *v,
                 struct kb_arena *arena)
{
    int32_t count = 0;
    if (id.size == 0 || !is_valid(v))
        return -KB_ECORRUPT;
    for (int32_t i = 0; i < v->transaction_partitions_count; i++)
        count += v->transaction_partitions[i].partition_ids_count;
    struct txn_partition *list = kb_arena_new_array(arena, struct txn_partition, (size_t)count);
    if (list == NULL)
        return -KB_ENOMEM;
    for (int32_t i = 0, next = 0; i < v->transaction_partitions_count; i++) {
        const struct kw_transaction_log_value_topic *topic = &v->transaction_partitions[i];
        for (int32_t k = 0; k < topic->partition_ids_count; k++)
            list[next++] = (struct txn_partition){topic->topic, topic->partition_ids[k]};
    }
    struct txn_record record = {
        .id = id,
        .state = (enum txn_state)v->transaction_status,
        .timeout_ms = v->transaction_timeout_ms,
        .producer = {v->producer_id, v->producer_epoch},
        .previous = previous_of(v),
        .next_producer_id = v->next_producer_id,
        .start_ms = v->transaction_start_timestamp_ms,
        .update_ms = v->transaction_last_update_timestamp_ms,
        .partitions = list,
        .partitions_count = txn_partitions_sort(list, count),
        .v2 = v->client_transaction_version >= 2,
    };
    txn_put(s, &record);
    return 0;
}

static int replay(struct txn_shard *s, struct kb_view key, struct kb_view value,
                  struct kb_arena *arena)
{
    struct kw_transaction_log_key k;
    struct kw_transaction_log_value v;
    struct kw_reader rd;
    kw_reader_init(&rd, key.data, key.size);
    if (kw_get_int16(&rd) != KEY_VERSION)
        return UNKNOWN_VERSION;
    int r = kw_transaction_log_key_read(&rd, KEY_VERSION, arena, &k);
    if (r < 0)
        return r;
    if (value.data == NULL) {
        struct txn *t = txn_find(s, k.transactional_id);
        if (t != NULL)
            txn_remove(s, t);
        return 0;
    }
    kw_reader_init(&rd, value.data, value.size);
    int16_t version = kw_get_int16(&rd);
    if (version < 0 || version > VALUE_VERSION)
        return UNKNOWN_VERSION;
    r = kw_transaction_log_value_read(&rd, version, arena, &v);
    return r < 0 ? r : apply(s, k.transactional_id, &v, arena);
}

int txn_shard_replay(struct txn_shard *s, struct kb_view key, struct kb_view value)
{
    struct kb_arena arena;
    if (s->loaded)
        s->replayed++;
    kb_arena_init(&arena, DECODE_BYTES_MAX);
    int r = replay(s, key, value, &arena);
    kb_arena_release(&arena);
    return r;
}
