#include "tests/sim/groups/sim_share_check.h"

#include "proto/base/assert.h"
#include "proto/base/mem.h"

/* Brokers round their clocks to milliseconds. */
enum { LOCK_US = (SIM_SHARE_LOCK_MS - 2) * 1000 };

struct delivery {
    struct sim_share_call call;
    int16_t count;
    uint64_t expires_us;    /* the earliest possible timeout of the lock */
    uint64_t held_us;       /* until then, only a new leader epoch can have ended the lock */
    uint64_t confirmed_us;  /* when the last stored ack was sent; UINT64_MAX if it is final */
    enum sim_share_ack ack; /* the last one, unless it was refused */
};

struct record {
    bool may_commit, open, aborted, dead;
    uint32_t partition;
    int64_t offset;             /* -1: not in the log */
    enum sim_share_ack outcome; /* a confirmed accept or reject */
    uint64_t finished_us;       /* when the first one was confirmed; 0 none */
    struct delivery *deliveries;
    size_t count, capacity;
};

struct sim_share_check {
    struct sim_checks *checks;
    bool read_committed;
    struct record *records;
    size_t count, capacity;
    uint32_t accepted;
};

struct sim_share_check *sim_share_check_new(struct sim_checks *checks, bool read_committed)
{
    struct sim_share_check *c = kb_new(struct sim_share_check);
    c->checks = checks;
    c->read_committed = read_committed;
    return c;
}

struct sim_share_check *sim_share_check_free(struct sim_share_check *c)
{
    if (c == NULL)
        return NULL;
    for (size_t i = 0; i < c->count; i++)
        (void)kb_free(c->records[i].deliveries);
    (void)kb_free(c->records);
    return kb_free(c);
}

static struct record *record_of(const struct sim_share_check *c, uint32_t id)
{
    KB_ASSERT(id < c->count);
    return &c->records[id];
}

static struct delivery *delivery_of(const struct sim_share_check *c, struct sim_share_lock lock)
{
    return &record_of(c, lock.record)->deliveries[lock.delivery];
}

uint32_t sim_share_check_produce(struct sim_share_check *c, bool transactional)
{
    kb_array_reserve(c->records, c->count, c->capacity);
    c->records[c->count] = (struct record){.may_commit = !transactional, .offset = -1};
    return (uint32_t)c->count++;
}

void sim_share_check_committing(struct sim_share_check *c, uint32_t first)
{
    for (size_t i = first; i < c->count; i++)
        c->records[i].may_commit = true;
}

/* ---- deliveries ---- */

/* Responses can be delayed, so the order of their arrival proves nothing. */
static bool precedes(const struct delivery *a, const struct delivery *b)
{
    return a->call.received_us < b->call.sent_us || a->count < b->count;
}

static bool same_leadership(const struct delivery *a, const struct delivery *b)
{
    return a->call.broker == b->call.broker && a->call.sent_epoch >= 0 &&
           a->call.sent_epoch == b->call.received_epoch;
}

static void check_successor(struct sim_share_check *c, uint32_t id, const struct delivery *a,
                            const struct delivery *b)
{
    bool finished = a->confirmed_us == UINT64_MAX;
    bool held = (same_leadership(a, b) && b->call.received_us < a->held_us) ||
                (!finished && b->call.received_us < a->confirmed_us);
    sim_check(c->checks, SIM_CHECK_S1, !held,
              "record %u: broker %d makes delivery %d while delivery %d is locked", id,
              b->call.broker, b->count, a->count);
    sim_check(c->checks, SIM_CHECK_S2, !finished,
              "record %u: broker %d makes delivery %d, though broker %d confirmed the %s of "
              "delivery %d",
              id, b->call.broker, b->count, a->call.broker,
              a->ack == SIM_SHARE_ACCEPT ? "accept" : "reject", a->count);
}

static void check_successors(struct sim_share_check *c, struct sim_share_lock lock)
{
    const struct record *r = record_of(c, lock.record);
    for (size_t i = 0; i < r->count; i++) {
        if (precedes(delivery_of(c, lock), &r->deliveries[i]))
            check_successor(c, lock.record, delivery_of(c, lock), &r->deliveries[i]);
    }
}

struct sim_share_lock sim_share_check_acquired(struct sim_share_check *c,
                                               const struct sim_share_call *call, uint32_t record,
                                               int16_t count)
{
    struct record *r = record_of(c, record);
    struct delivery d = {.call = *call, .count = count, .expires_us = call->sent_us + LOCK_US};
    sim_check(c->checks, SIM_CHECK_S2, r->finished_us == 0 || call->sent_us <= r->finished_us,
              "record %u is delivered after its accept or reject was confirmed", record);
    sim_check(c->checks, SIM_CHECK_S4, !c->read_committed || r->may_commit,
              "record %u is delivered, though its producer has not asked to commit", record);
    sim_check(c->checks, SIM_CHECK_S5, count >= 1 && count <= SIM_SHARE_DELIVERY_LIMIT,
              "record %u has delivery count %d", record, count);
    for (size_t i = 0; i < r->count; i++) {
        const struct delivery *earlier = &r->deliveries[i];
        /* A new leader repeats the last attempt, since its consumer could not acknowledge. */
        bool repeats = count == SIM_SHARE_DELIVERY_LIMIT &&
                       !(same_leadership(earlier, &d) && same_leadership(&d, earlier));
        bool overtaken = count < earlier->count && !precedes(earlier, &d);
        sim_check(c->checks, SIM_CHECK_S5, count > earlier->count || repeats || overtaken,
                  "record %u has delivery count %d after %d", record, count, earlier->count);
        if (precedes(earlier, &d))
            check_successor(c, record, earlier, &d);
    }
    kb_array_reserve(r->deliveries, r->count, r->capacity);
    r->deliveries[r->count] = d;
    return (struct sim_share_lock){record, r->count++};
}

void sim_share_check_held(struct sim_share_check *c, struct sim_share_lock lock, uint64_t sent_us)
{
    struct delivery *d = delivery_of(c, lock);
    d->held_us = sent_us < d->expires_us ? sent_us : d->expires_us;
    check_successors(c, lock);
}

void sim_share_check_acking(struct sim_share_check *c, struct sim_share_lock lock,
                            enum sim_share_ack type)
{
    delivery_of(c, lock)->ack = type;
}

void sim_share_check_acked(struct sim_share_check *c, struct sim_share_lock lock,
                           const struct sim_share_call *call, int16_t error)
{
    struct record *r = record_of(c, lock.record);
    struct delivery *d = delivery_of(c, lock);
    if (error == KW_INVALID_RECORD_STATE)
        d->ack = SIM_SHARE_GAP;
    if (error != KW_NONE)
        return;
    bool finishes = d->ack == SIM_SHARE_ACCEPT || d->ack == SIM_SHARE_REJECT;
    if (finishes && r->finished_us == 0)
        r->finished_us = call->received_us;
    /* As in Kafka, an acknowledgement below the start offset succeeds without effect. So if the
     * lock may have ended, the outcome may be another consumer's. */
    if (call->received_us >= d->expires_us || call->received_epoch != d->call.sent_epoch)
        return;
    /* A renewal is not stored, so a deposed leader may confirm it. */
    if (d->ack != SIM_SHARE_RENEW)
        d->confirmed_us = call->sent_us;
    else if (call->sent_us > d->held_us)
        d->held_us = call->sent_us;
    d->expires_us = call->sent_us + LOCK_US;
    if (finishes) {
        sim_check(c->checks, SIM_CHECK_S2, r->outcome == SIM_SHARE_GAP,
                  "record %u is finished twice", lock.record);
        d->confirmed_us = UINT64_MAX;
        r->outcome = d->ack;
        c->accepted += d->ack == SIM_SHARE_ACCEPT;
    }
    check_successors(c, lock);
}

uint32_t sim_share_check_accepted(const struct sim_share_check *c)
{
    return c->accepted;
}

/* ---- the end ---- */

/* There is one transactional producer. */
static void end_transaction(struct sim_share_check *c, uint32_t partition,
                            const struct kw_record *marker)
{
    struct kw_control control;
    int parsed = kw_control_parse(marker, &control);
    KB_ASSERT(parsed == 0);
    for (size_t i = 0; i < c->count; i++) {
        struct record *r = &c->records[i];
        if (r->open && r->partition == partition) {
            r->open = false;
            r->aborted = control.type == KW_CONTROL_ABORT;
        }
    }
}

void sim_share_check_batch(struct sim_share_check *c, uint32_t partition, const struct kw_batch *b)
{
    struct kw_records *it = NULL;
    struct kw_record record;
    int opened = kw_records_open(b, KW_BATCH_UNPACKED_BYTES_MAX, &it);
    KB_ASSERT(opened == 0);
    while (kw_records_next(it, &record) == 1) {
        if (kw_batch_is(b, KW_BATCH_CONTROL)) {
            end_transaction(c, partition, &record);
            continue;
        }
        if (!sim_check(c->checks, SIM_CHECK_S3, record.value.size == 4,
                       "dead letter %lld lacks its record's value", (long long)record.offset))
            continue;
        struct record *r = record_of(c, kb_get_be32(record.value.data));
        if (partition >= SIM_SHARE_PARTITIONS) {
            r->dead = true;
        } else {
            r->partition = partition;
            r->offset = record.offset;
            r->open = kw_batch_is(b, KW_BATCH_TRANSACTIONAL);
        }
    }
    (void)kw_records_close(it);
}

static bool may_be_accepted(const struct record *r)
{
    for (size_t i = 0; i < r->count; i++) {
        if (r->deliveries[i].ack == SIM_SHARE_ACCEPT)
            return r->outcome != SIM_SHARE_REJECT;
    }
    return false;
}

void sim_share_check_final(struct sim_share_check *c, const int64_t starts[SIM_SHARE_PARTITIONS])
{
    for (size_t id = 0; id < c->count; id++) {
        const struct record *r = &c->records[id];
        if (r->offset < 0 || (c->read_committed && (r->aborted || r->open))) {
            sim_check(c->checks, SIM_CHECK_S4, r->count == 0 && !r->dead,
                      "record %zu at offset %lld was delivered, but is not committed", id,
                      (long long)r->offset);
        } else if (r->offset < starts[r->partition]) {
            sim_check(c->checks, SIM_CHECK_S3,
                      r->dead ? r->outcome != SIM_SHARE_ACCEPT : may_be_accepted(r),
                      "record %zu at offset %lld of partition %u is %s after %zu deliveries", id,
                      (long long)r->offset, r->partition,
                      r->dead ? "accepted and a dead letter" : "neither accepted nor a dead letter",
                      r->count);
        }
    }
}
