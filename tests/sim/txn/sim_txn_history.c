/* The history, and the rules that relate its topics: a record needs an ongoing transaction, a
 * marker needs a decision, and a completion needs its markers. */
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "tests/sim/txn/sim_txn_check_private.h"

const struct sim_topics sim_txn_topics = {.topic = {{"kept", 1},
                                                    {"compacted", 1},
                                                    {"expiring", 1},
                                                    {"__consumer_offsets", 1},
                                                    {"__transaction_state", 1}},
                                          .count = SIM_TXN_TOPICS};

int64_t sim_txn_check_end(const struct sim_txn_check *c, uint32_t topic)
{
    return (int64_t)c->topics[topic].count;
}

int64_t sim_txn_check_stable(const struct sim_txn_check *c, uint32_t topic, int64_t end)
{
    const struct txn_history *h = &c->topics[topic];
    for (int64_t offset = 0; offset < end && offset < (int64_t)h->count; offset++) {
        if (h->entries[offset].serial != 0 && h->entries[offset].marker >= end)
            return offset;
    }
    return end;
}

static bool is_unfinished(enum txn_status status)
{
    return status == STATUS_ONGOING || status == STATUS_PREPARE_COMMIT ||
           status == STATUS_PREPARE_ABORT;
}

bool sim_txn_check_all_ended(const struct sim_txn_check *c)
{
    for (uint32_t t = 0; t < SIM_TXN_STATE; t++) {
        if (sim_txn_check_stable(c, t, sim_txn_check_end(c, t)) != sim_txn_check_end(c, t))
            return false;
    }
    for (size_t i = 0; i < c->ids_count; i++) {
        if (is_unfinished(c->ids[i].status))
            return false;
    }
    return true;
}

struct txn_id *sim_txn_id_of(struct sim_txn_check *c, int64_t producer_id)
{
    for (size_t i = 0; i < c->ids_count; i++) {
        if (c->ids[i].status != STATUS_ABSENT && c->ids[i].producer_id == producer_id)
            return &c->ids[i];
    }
    return NULL;
}

bool sim_txn_decided(const struct sim_txn_check *c, size_t first, struct txn_decision wanted)
{
    for (size_t i = c->decisions_count; i > first; i--) {
        const struct txn_decision *d = &c->decisions[i - 1];
        if (d->producer_id == wanted.producer_id && d->epoch == wanted.epoch &&
            d->commit == wanted.commit)
            return true;
    }
    return false;
}

uint32_t sim_txn_serial_of(const struct sim_txn_check *c, struct kw_str metadata)
{
    uint32_t serial = 0;
    for (int32_t i = 0; i < metadata.size; i++)
        serial = serial * 10 + (uint32_t)(metadata.data[i] - '0');
    return serial <= c->txns_count ? serial : 0;
}

static bool is_open(const struct txn_entry *e, int64_t producer_id)
{
    return e->serial != 0 && e->outcome == OUTCOME_OPEN && e->producer_id == producer_id;
}

/* ---- __transaction_state ---- */

static struct txn_id *id_named(struct sim_txn_check *c, struct kw_str name)
{
    for (size_t i = 0; i < c->ids_count; i++) {
        if (kw_str_is(name, c->ids[i].name))
            return &c->ids[i];
    }
    KB_ASSERT(c->ids_count < TXN_IDS_MAX);
    struct txn_id *id = &c->ids[c->ids_count++];
    *id = (struct txn_id){.status = STATUS_ABSENT, .producer_id = -1};
    (void)snprintf(id->name, sizeof(id->name), "%.*s", name.size, name.data);
    return id;
}

static bool is_legal(enum txn_status from, enum txn_status to)
{
    switch (from) {
    case STATUS_ABSENT:
        return to == STATUS_EMPTY;
    case STATUS_ONGOING:
        return to == STATUS_PREPARE_COMMIT || to == STATUS_PREPARE_ABORT;
    case STATUS_PREPARE_COMMIT:
        return to == STATUS_COMPLETE_COMMIT;
    case STATUS_PREPARE_ABORT:
        return to == STATUS_COMPLETE_ABORT;
    default: /* protocol 2 may abort a transaction that has not started */
        return to == STATUS_EMPTY || to == STATUS_ONGOING || to == STATUS_PREPARE_ABORT ||
               to == STATUS_ABSENT;
    }
}

static void check_nothing_open(struct sim_txn_check *c, const struct txn_id *id)
{
    for (uint32_t t = 0; t < SIM_TXN_STATE; t++) {
        const struct txn_history *h = &c->topics[t];
        size_t offset = 0;
        while (offset < h->count && !is_open(&h->entries[offset], id->producer_id))
            offset++;
        sim_check(c->checks, SIM_CHECK_T9, offset == h->count,
                  "%s is complete, but offset %zu of %s has no marker", id->name, offset,
                  sim_txn_topic_name(t));
    }
}

static void move_id(struct sim_txn_check *c, struct txn_id *id,
                    const struct kw_transaction_log_value *v)
{
    enum txn_status to = (enum txn_status)v->transaction_status;
    bool same_producer = v->producer_id == id->producer_id;
    sim_check(c->checks, SIM_CHECK_T8,
              (to == id->status || is_legal(id->status, to)) &&
                  (!same_producer || v->producer_epoch >= id->epoch),
              "%s moves from status %d in epoch %d to status %d in epoch %d", id->name, id->status,
              id->epoch, to, v->producer_epoch);
    if (to != id->status && (to == STATUS_PREPARE_COMMIT || to == STATUS_PREPARE_ABORT)) {
        kb_array_reserve(c->decisions, c->decisions_count, c->decisions_capacity);
        c->decisions[c->decisions_count++] =
            (struct txn_decision){v->producer_id, v->producer_epoch, to == STATUS_PREPARE_COMMIT};
    }
    if (is_unfinished(id->status) && !is_unfinished(to))
        check_nothing_open(c, id);
    if (!same_producer)
        id->initialized_epoch = -1;
    id->status = to;
    id->producer_id = v->producer_id;
    id->epoch = v->producer_epoch;
    id->topics = 0;
    for (int32_t i = 0; i < v->transaction_partitions_count; i++) {
        for (uint32_t t = 0; t < SIM_TXN_STATE; t++)
            id->topics |=
                (uint32_t)kw_str_is(v->transaction_partitions[i].topic, sim_txn_topic_name(t)) << t;
    }
}

/* Stored keys and values start with their version. */
static int16_t open_stored(struct kw_reader *rd, struct kw_bytes bytes)
{
    kw_reader_init(rd, bytes.data, (size_t)bytes.size);
    return kw_get_int16(rd);
}

static void add_state(struct sim_txn_check *c, const struct kw_record *r, struct kb_arena *arena)
{
    struct kw_transaction_log_key key;
    struct kw_transaction_log_value value = {.transaction_status = STATUS_ABSENT,
                                             .producer_id = -1};
    struct kw_reader rd;
    int result = kw_transaction_log_key_read(&rd, open_stored(&rd, r->key), arena, &key);
    if (result == 0 && r->value.data != NULL)
        result = kw_transaction_log_value_read(&rd, open_stored(&rd, r->value), arena, &value);
    sim_check(c->checks, SIM_CHECK_T8, result == 0,
              "the coordinator's record at %" PRId64 " is malformed", r->offset);
    if (result == 0)
        move_id(c, id_named(c, key.transactional_id), &value);
}

/* ---- markers ---- */

static void commit_write(struct sim_txn_check *c, struct txn_planned *t, uint32_t write)
{
    int64_t input = t->plan.writes[write].input;
    sim_check(c->checks, SIM_CHECK_P12, (t->committed_writes >> write & 1) == 0,
              "write %u of transaction %u is committed twice", write, t->plan.serial);
    t->committed_writes |= 1U << write;
    if (input >= 0)
        sim_check(c->checks, SIM_CHECK_T13, ++c->topics[SIM_TXN_KEPT].entries[input].copies == 1,
                  "transaction %u copies input %" PRId64 " again", t->plan.serial, input);
}

static void end_entry(struct sim_txn_check *c, uint32_t topic, const struct txn_entry *e)
{
    struct txn_planned *t = &c->txns[e->serial - 1];
    bool committed = e->outcome == OUTCOME_COMMITTED;
    /* In protocol 1, delayed copies of its requests can start it again, until the epoch changes. */
    if (!t->plan.v2 && (t->ended_topics >> topic & 1) != 0 && !committed)
        return;
    t->ended_topics |= 1U << topic;
    if (t->outcome == OUTCOME_OPEN)
        t->outcome = e->outcome;
    sim_check(c->checks, SIM_CHECK_T9, t->outcome == e->outcome,
              "transaction %u has both outcomes; the marker at %" PRId64 " of %s %s it", e->serial,
              e->marker, sim_txn_topic_name(topic), committed ? "commits" : "aborts");
    sim_check(c->checks, SIM_CHECK_T1, !committed || (t->plan.commit && t->ending),
              "the marker at %" PRId64 " of %s commits transaction %u, which its producer did not",
              e->marker, sim_txn_topic_name(topic), e->serial);
    if (committed && topic != SIM_TXN_OFFSETS)
        commit_write(c, t, e->write);
}

static void add_marker(struct sim_txn_check *c, uint32_t topic, const struct kw_batch *b,
                       const struct kw_record *r)
{
    struct txn_history *h = &c->topics[topic];
    struct kw_control control;
    int32_t newest = -1;
    if (kw_control_parse(r, &control) < 0 || control.type > KW_CONTROL_COMMIT)
        return;
    bool commit = control.type == KW_CONTROL_COMMIT;
    sim_check(
        c->checks, SIM_CHECK_T9,
        sim_txn_decided(c, 0, (struct txn_decision){b->producer_id, b->producer_epoch, commit}),
        "the marker at %" PRId64 " of %s has no committed decision", r->offset,
        sim_txn_topic_name(topic));
    for (struct txn_entry *e = h->entries; e < h->entries + r->offset; e++) {
        if (e->producer_id == b->producer_id && e->coordinator_epoch > newest)
            newest = e->coordinator_epoch;
        if (!is_open(e, b->producer_id))
            continue;
        e->outcome = commit ? OUTCOME_COMMITTED : OUTCOME_ABORTED;
        e->marker = r->offset;
        end_entry(c, topic, e);
    }
    h->entries[r->offset].coordinator_epoch = control.coordinator_epoch;
    if (topic == SIM_TXN_KEPT) /* elsewhere a new replica may never have seen the newer marker */
        sim_check(c->checks, SIM_CHECK_T9, control.coordinator_epoch >= newest,
                  "the marker at %" PRId64 " has coordinator epoch %d after %d", r->offset,
                  control.coordinator_epoch, newest);
}

/* ---- records ---- */

static void add_record(struct sim_txn_check *c, uint32_t topic, const struct kw_batch *b,
                       const struct kw_record *r, struct kb_arena *arena)
{
    struct txn_entry *e = &c->topics[topic].entries[r->offset];
    const struct txn_id *id = sim_txn_id_of(c, b->producer_id);
    struct kw_offset_commit_value value;
    struct kw_reader rd;
    if (topic != SIM_TXN_OFFSETS) {
        e->serial = kb_get_be32(r->value.data);
        e->write = kb_get_be32(r->value.data + 4);
    } else if (kw_offset_commit_value_read(&rd, open_stored(&rd, r->value), arena, &value) == 0) {
        e->serial = sim_txn_serial_of(c, value.metadata);
    }
    KB_ASSERT(e->serial > 0 && e->serial <= c->txns_count);
    sim_check(c->checks, SIM_CHECK_T5, id == NULL || b->producer_epoch >= id->initialized_epoch,
              "offset %" PRId64 " of %s has the fenced epoch %d of producer %" PRId64, r->offset,
              sim_txn_topic_name(topic), b->producer_epoch, b->producer_id);
    sim_check(c->checks, SIM_CHECK_T6,
              id != NULL && is_unfinished(id->status) && (id->topics >> topic & 1) != 0 &&
                  (id->status != STATUS_ONGOING || id->epoch == b->producer_epoch),
              "transaction %u writes offset %" PRId64
              " of %s, which its coordinator does not expect",
              e->serial, r->offset, sim_txn_topic_name(topic));
}

void sim_txn_check_append(struct sim_txn_check *c, uint32_t topic, const struct kw_batch *b)
{
    struct txn_history *h = &c->topics[topic];
    struct kw_records *it = NULL;
    struct kw_record r;
    struct kb_arena arena;
    KB_ASSERT(b->base_offset == (int64_t)h->count);
    while ((int64_t)h->count <= kw_batch_last_offset(b)) {
        kb_array_reserve(h->entries, h->count, h->capacity);
        h->entries[h->count++] = (struct txn_entry){
            .producer_id = b->producer_id, .coordinator_epoch = -1, .marker = INT64_MAX};
    }
    int opened = kw_records_open(b, TXN_RECORD_BYTES_MAX, &it);
    KB_ASSERT(opened == 0);
    kb_arena_init(&arena, TXN_RECORD_BYTES_MAX);
    while (kw_records_next(it, &r) == 1) {
        if (kw_batch_is(b, KW_BATCH_CONTROL))
            add_marker(c, topic, b, &r);
        else if (topic == SIM_TXN_STATE)
            add_state(c, &r, &arena);
        else if (kw_batch_is(b, KW_BATCH_TRANSACTIONAL))
            add_record(c, topic, b, &r, &arena);
    }
    kb_arena_release(&arena);
    (void)kw_records_close(it);
}
