/* The same four producers run on each cluster. On the target they are refused until the switch. */
#include "proto/base/assert.h"
#include "tests/sim/mirror/sim_mirror_private.h"
#include "tests/sim/txn/sim_txn_wire.h"

enum {
    KEYS = 12,
    BATCH_RECORDS_MAX = 3,
    TXN_TIMEOUT_MS = 6000,
    TXN_OPEN_MS_MAX = 2000,
    REFUSED_MS_MAX = 500,
    UNUSED_ID = 500, /* above the few ids that a run takes from a block */
};

enum kind { PLAIN, IDEMPOTENT, TXN_V1, TXN_V2, KINDS };
enum step { STEP_INIT, STEP_CHOOSE, STEP_ADD, STEP_WRITE, STEP_END, STEP_STOPPED };

struct batch {
    struct kb_block *block; /* NULL: none waits for its acknowledgement */
    uint32_t serial;        /* of its first record */
    int32_t sequence, count;
};

/* An acknowledged record of a transaction on the target. */
struct written {
    const struct sim_copy *copy;
    int64_t offset;
    bool committed;
};

struct writer {
    struct sim_mirror_actor actor; /* first */
    struct sim_mirror_writers *all;
    enum kind kind;
    enum step step;
    int64_t producer_id;
    int16_t epoch;
    struct batch batches[SIM_MIRROR_PARTITIONS];
    uint32_t partition; /* of the request */
    struct kb_uuid topic_id;
    uint32_t acked_partitions; /* as a mask */
    bool in_txn, commits, stopping;
    /* The offset after an acknowledged record of the open transaction, and of a committed one; or
     * 0. */
    int64_t open_ends[SIM_MIRROR_PARTITIONS], committed_ends[SIM_MIRROR_PARTITIONS];
    struct written *written;
    size_t written_count, written_capacity, txn_first;
};

struct sim_mirror_writers {
    struct sim_mirror *mirror;
    const struct sim_mirror_writers *source; /* NULL on the source */
    struct writer writers[KINDS];
    uint64_t sent, acked;
};

static bool is_local(const struct writer *w)
{
    return w->all->source != NULL;
}

static const char *txn_id(const struct writer *w)
{
    static const char *const ids[KINDS] = {[TXN_V1] = "first", [TXN_V2] = "second"};
    return ids[w->kind];
}

/* The topic "late" may lose records, after which sequences would prove nothing. */
static uint32_t partitions_of(const struct writer *w)
{
    return w->kind == PLAIN ? SIM_MIRROR_PARTITIONS : SIM_MIRROR_LATE;
}

static void set_epoch(struct writer *w, int64_t producer_id, int16_t epoch)
{
    w->producer_id = producer_id;
    w->epoch = epoch;
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
        (void)kb_block_unref(w->batches[p].block);
        w->batches[p] = (struct batch){0};
    }
}

/* A transactional producer bumps its epoch after any error, which aborts what is open. */
static bool rest_after(struct writer *w, int16_t error, uint64_t most_ms)
{
    sim_mirror_actor_rest(&w->actor, error == KW_NONE || error == KW_POLICY_VIOLATION,
                          error == KW_POLICY_VIOLATION ? REFUSED_MS_MAX : most_ms);
    if (error != KW_NONE && error != KW_CONCURRENT_TRANSACTIONS)
        w->step = txn_id(w) != NULL || w->step == STEP_INIT ? STEP_INIT : STEP_CHOOSE;
    return error == KW_NONE;
}

/* ---- writes ---- */

static void build(struct writer *w, struct batch *batch)
{
    struct sim_mirror *m = w->actor.mirror;
    struct kw_batch_builder b;
    kw_batch_builder_init(&b);
    b.codec = sim_mirror_one_in(m, 8) ? KW_CODEC_SNAPPY : KW_CODEC_NONE;
    b.attributes = txn_id(w) != NULL ? KW_BATCH_TRANSACTIONAL : 0;
    b.producer_id = w->producer_id;
    b.producer_epoch = w->epoch;
    b.base_sequence = w->kind != PLAIN ? batch->sequence : -1;
    batch->count = (int32_t)sim_mirror_draw(m, 1, BATCH_RECORDS_MAX);
    batch->serial = (m->serials + 1) | (is_local(w) ? SIM_SERIAL_LOCAL : 0);
    for (int32_t i = 0; i < batch->count; i++) {
        uint8_t serial[4];
        /* Keys go out of use, so that a tombstone or value stays the last of its key. */
        uint8_t key = (uint8_t)(++m->serials / 64 + sim_mirror_draw(m, 0, KEYS));
        bool tombstone = w->partition == SIM_MIRROR_KEYED && sim_mirror_one_in(m, 4);
        struct kw_record_header header = {KW_STR("serial"), kw_bytes_of(serial, sizeof(serial))};
        kb_put_be32(serial, batch->serial + (uint32_t)i);
        (void)kw_batch_builder_add_headers(&b, sim_world_wall_ms(m->world), kw_bytes_of(&key, 1),
                                           tombstone ? (struct kw_bytes){0} : header.value, &header,
                                           1);
    }
    int r = kw_batch_builder_finish(&b, &batch->block);
    KB_ASSERT(r == 0);
    kw_batch_builder_release(&b);
    w->all->sent += (uint64_t)batch->count;
}

static void take_local_ack(struct writer *w, const struct batch *batch, int64_t offset)
{
    struct sim_mirror_check *check = w->actor.mirror->check;
    const struct sim_copy *copy = sim_mirror_find_copy(check, w->partition, &w->topic_id);
    sim_mirror_check_acked(check, copy, offset, batch->serial);
    if (copy == NULL || txn_id(w) == NULL)
        return;
    kb_array_reserve(w->written, w->written_count, w->written_capacity);
    w->written[w->written_count++] = (struct written){.copy = copy, .offset = offset};
}

/* A deposed leader may miss earlier sequences, but the first one depends on none. */
static void check_refusal(struct writer *w, const struct batch *batch, int16_t error)
{
    bool by_producer_state = error == KW_OUT_OF_ORDER_SEQUENCE_NUMBER ||
                             error == KW_DUPLICATE_SEQUENCE_NUMBER ||
                             error == KW_INVALID_PRODUCER_EPOCH;
    if (is_local(w) && w->kind == IDEMPOTENT && batch->sequence == 0)
        sim_check(&w->actor.side->checks, SIM_CHECK_P36, !by_producer_state,
                  "partition %u: the first write of the new producer %" PRId64 " gets %s",
                  w->partition, w->producer_id, kw_error_name(error));
}

static void on_produced(void *arg, const void *response)
{
    struct writer *w = arg;
    struct sim_mirror *m = w->actor.mirror;
    const struct kw_produce_response *rs = response;
    struct batch *batch = &w->batches[w->partition];
    int16_t error = sim_txn_error(w->actor.client, KW_API_PRODUCE, response);
    bool ends = txn_id(w) != NULL && error == KW_NONE && sim_mirror_one_in(m, 2);
    check_refusal(w, batch, error);
    if (w->kind == PLAIN || error == KW_NONE)
        batch->block = kb_block_unref(batch->block);
    if (!rest_after(w, error, ends && sim_mirror_one_in(m, 3) ? TXN_OPEN_MS_MAX : 120))
        return;
    if (is_local(w))
        take_local_ack(w, batch, rs->responses[0].partition_responses[0].base_offset);
    w->open_ends[w->partition] = rs->responses[0].partition_responses[0].base_offset + 1;
    batch->sequence += batch->count;
    w->all->acked += (uint64_t)batch->count;
    w->acked_partitions |= 1U << w->partition;
    w->in_txn = txn_id(w) != NULL;
    w->step = ends ? STEP_END : STEP_CHOOSE;
}

static void produce(struct writer *w, const struct meta_partition *p)
{
    struct batch *batch = &w->batches[w->partition];
    if (batch->block == NULL)
        build(w, batch);
    struct kw_produce_request_partition partition = {
        .index = p->index, .records = kw_bytes_of(batch->block->data, batch->block->size)};
    struct kw_produce_request_topic topic = {.name = kw_str_of(p->topic->name),
                                             .topic_id = p->topic->id,
                                             .partition_data = &partition,
                                             .partition_data_count = 1};
    struct kw_produce_request rq = {.transactional_id = kw_str_of(txn_id(w)),
                                    .acks = -1,
                                    .timeout_ms = SIM_MIRROR_CALL_MS,
                                    .topic_data = &topic,
                                    .topic_data_count = 1};
    w->topic_id = p->topic->id;
    sim_mirror_actor_call(&w->actor, p->leader, KW_API_PRODUCE, &rq, on_produced);
}

/* ---- the coordinator ---- */

static void end_transaction(struct writer *w, bool committed)
{
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
        if (committed && w->open_ends[p] > 0)
            w->committed_ends[p] = w->open_ends[p];
        w->open_ends[p] = 0;
    }
    for (; w->txn_first < w->written_count; w->txn_first++)
        w->written[w->txn_first].committed = committed;
    w->in_txn = false;
    w->step = STEP_CHOOSE;
}

static void on_init(void *arg, const void *response)
{
    struct writer *w = arg;
    const struct kw_init_producer_id_response *rs = response;
    if (!rest_after(w, sim_txn_error(w->actor.client, KW_API_INIT_PRODUCER_ID, rs), 50))
        return;
    set_epoch(w, rs->producer_id, rs->producer_epoch);
    end_transaction(w, false);
}

static void on_added(void *arg, const void *response)
{
    struct writer *w = arg;
    if (rest_after(w, sim_txn_error(w->actor.client, KW_API_ADD_PARTITIONS_TO_TXN, response), 20))
        w->step = STEP_WRITE;
}

static void on_ended(void *arg, const void *response)
{
    struct writer *w = arg;
    const struct kw_end_txn_response *rs = response;
    if (!rest_after(w, sim_txn_error(w->actor.client, KW_API_END_TXN, rs), 300))
        return;
    if (w->kind == TXN_V2)
        set_epoch(w, rs->producer_id, rs->producer_epoch);
    end_transaction(w, w->commits);
}

static void ask_coordinator(struct writer *w, int32_t coordinator)
{
    int32_t index = w->partition == SIM_MIRROR_ADDED;
    struct kw_str id = kw_str_of(txn_id(w));
    struct kw_init_producer_id_request init = {.transactional_id = id,
                                               .transaction_timeout_ms = TXN_TIMEOUT_MS,
                                               .producer_id = -1,
                                               .producer_epoch = -1};
    struct kw_add_partitions_to_txn_request_topic topic = {
        .name = kw_str_of(sim_mirror_topic_name(w->partition)),
        .partitions = &index,
        .partitions_count = 1};
    struct kw_add_partitions_to_txn_request add = {.v3_and_below_transactional_id = id,
                                                   .v3_and_below_producer_id = w->producer_id,
                                                   .v3_and_below_producer_epoch = w->epoch,
                                                   .v3_and_below_topics = &topic,
                                                   .v3_and_below_topics_count = 1};
    struct kw_end_txn_request end = {
        .transactional_id = id, .producer_id = w->producer_id, .producer_epoch = w->epoch};
    if (w->step == STEP_INIT) {
        sim_mirror_actor_call(&w->actor, coordinator, KW_API_INIT_PRODUCER_ID, &init, on_init);
    } else if (w->step == STEP_ADD) {
        sim_mirror_actor_call(&w->actor, coordinator, KW_API_ADD_PARTITIONS_TO_TXN, &add, on_added);
    } else {
        end.committed = w->commits = !sim_mirror_one_in(w->actor.mirror, 3);
        sim_mirror_actor_call(&w->actor, coordinator, KW_API_END_TXN, &end, on_ended);
    }
}

/* ---- one producer ---- */

/* Both clusters count ids from 0. The transactional producers come first and mostly get equal ones,
 * and the target's idempotent producer is given the id of the source's. */
static void init_idempotent(struct writer *w)
{
    const struct writer *all = w->all->writers;
    if (all[TXN_V1].producer_id < 0 || all[TXN_V2].producer_id < 0)
        return;
    if (!is_local(w)) {
        ask_coordinator(w, SIM_ANY_BROKER);
        return;
    }
    int64_t id = w->all->source->writers[IDEMPOTENT].producer_id;
    if (id < 0)
        return;
    set_epoch(w, id == all[TXN_V1].producer_id || id == all[TXN_V2].producer_id ? UNUSED_ID : id,
              0);
    w->step = STEP_CHOOSE;
}

/* At the source, a transaction is sometimes left to its timeout. */
static void stop_writer(struct writer *w)
{
    bool abandons = !is_local(w) && sim_mirror_one_in(w->actor.mirror, 2);
    w->stopping = true;
    w->step = w->in_txn && !abandons ? STEP_END : STEP_STOPPED;
}

static void tick_writer(struct writer *w, bool stop)
{
    struct sim_mirror *m = w->actor.mirror;
    if (w->step == STEP_STOPPED || !sim_mirror_actor_is_due(&w->actor))
        return;
    if (stop && (w->step == STEP_CHOOSE || (w->step == STEP_END && !w->stopping))) {
        stop_writer(w);
        return;
    }
    if (w->step == STEP_CHOOSE)
        w->partition = (uint32_t)sim_mirror_draw(m, 0, partitions_of(w) - 1);
    if (w->step == STEP_INIT && w->kind == IDEMPOTENT) {
        init_idempotent(w);
    } else if (w->step == STEP_CHOOSE || w->step == STEP_WRITE) {
        const struct meta_partition *p = sim_mirror_partition(sim_mirror_image(w->actor.side),
                                                              w->partition);
        if (p == NULL || p->leader < 0)
            w->step = STEP_CHOOSE;
        else if (w->step == STEP_CHOOSE && w->kind == TXN_V1)
            w->step = STEP_ADD;
        else
            produce(w, p);
    } else {
        int32_t coordinator = sim_mirror_actor_coordinator(&w->actor, true);
        if (coordinator >= 0)
            ask_coordinator(w, coordinator);
    }
}

/* ---- all four ---- */

void sim_mirror_writers_tick(struct sim_mirror_writers *ws, bool stop)
{
    for (int i = 0; i < KINDS; i++)
        tick_writer(&ws->writers[i], stop);
}

bool sim_mirror_writers_have_ids(const struct sim_mirror_writers *ws)
{
    return ws->writers[IDEMPOTENT].producer_id >= 0;
}

bool sim_mirror_writers_have_stopped(const struct sim_mirror_writers *ws)
{
    bool all = true;
    for (int i = 0; i < KINDS; i++)
        all = all && ws->writers[i].step == STEP_STOPPED;
    return all;
}

bool sim_mirror_writers_have_written(const struct sim_mirror_writers *ws, uint32_t partitions)
{
    bool all = true;
    for (const struct writer *w = ws->writers; w < ws->writers + KINDS; w++)
        all = all && (partitions & ((1U << partitions_of(w)) - 1) & ~w->acked_partitions) == 0;
    return all;
}

void sim_mirror_writers_count(const struct sim_mirror_writers *ws, uint64_t *sent, uint64_t *acked)
{
    *sent += ws->sent;
    *acked += ws->acked;
}

void sim_mirror_writers_last_commits(const struct sim_mirror_writers *ws, uint32_t partition,
                                     int64_t ret[SIM_TXN_WRITERS])
{
    for (int i = 0; i < SIM_TXN_WRITERS; i++)
        ret[i] = ws->writers[TXN_V1 + i].committed_ends[partition] - 1;
}

void sim_mirror_writers_check(const struct sim_mirror_writers *ws)
{
    for (const struct writer *w = ws->writers; w < ws->writers + KINDS; w++) {
        for (size_t i = 0; i < w->written_count; i++) {
            const struct written *r = &w->written[i];
            const struct sim_entry *e = sim_ledger_at(&r->copy->ledger, r->offset);
            if (r->committed)
                sim_check(&w->actor.side->checks, SIM_CHECK_P36,
                          e != NULL && e->outcome == SIM_ENTRY_VISIBLE,
                          "partition %u: offset %" PRId64 " was committed, and is not visible",
                          r->copy->partition, r->offset);
        }
    }
}

struct sim_mirror_writers *sim_mirror_writers_new(struct sim_mirror *m,
                                                  const struct sim_mirror_writers *source)
{
    struct sim_mirror_writers *ws = kb_new(struct sim_mirror_writers);
    ws->mirror = m;
    ws->source = source;
    for (int i = 0; i < KINDS; i++) {
        struct writer *w = &ws->writers[i];
        sim_mirror_actor_init(&w->actor, m, source != NULL ? &m->target : &m->source);
        w->all = ws;
        w->kind = (enum kind)i;
        w->step = i == PLAIN ? STEP_CHOOSE : STEP_INIT;
        set_epoch(w, -1, -1);
    }
    sim_client_set_version(ws->writers[TXN_V1].actor.client, KW_API_PRODUCE, 11);
    sim_client_set_version(ws->writers[TXN_V1].actor.client, KW_API_END_TXN, 3);
    return ws;
}

void sim_mirror_writers_free(struct sim_mirror_writers *ws)
{
    for (int i = 0; ws != NULL && i < KINDS; i++) {
        set_epoch(&ws->writers[i], -1, -1);
        (void)sim_client_free(ws->writers[i].actor.client);
        (void)kb_free(ws->writers[i].written);
    }
    (void)kb_free(ws);
}
