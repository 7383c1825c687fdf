/* Compares what read_committed consumers and replicas see with the history. */
#include <stdlib.h>

#include "proto/base/mem.h"
#include "tests/sim/txn/sim_txn_check_private.h"

static bool is_abort_marker(const struct kw_batch *b)
{
    struct kw_records *it = NULL;
    struct kw_record r;
    struct kw_control control;
    if (!kw_batch_is(b, KW_BATCH_CONTROL) || kw_records_open(b, TXN_RECORD_BYTES_MAX, &it) < 0)
        return false;
    bool aborts = kw_records_next(it, &r) == 1 && kw_control_parse(&r, &control) == 0 &&
                  control.type == KW_CONTROL_ABORT;
    (void)kw_records_close(it);
    return aborts;
}

/* A consumer drops a producer's batches from a listed first offset up to its next abort marker. */
static bool consumer_drops(const struct kw_fetch_response_partition *rs, bool *ended,
                           const struct kw_batch *b)
{
    bool drops = false;
    for (int32_t i = 0; i < rs->aborted_transactions_count; i++) {
        const struct kw_fetch_response_aborted_transaction *a = &rs->aborted_transactions[i];
        if (ended[i] || a->producer_id != b->producer_id ||
            a->first_offset > kw_batch_last_offset(b))
            continue;
        drops = true;
        ended[i] = is_abort_marker(b);
    }
    return drops;
}

static uint8_t key_of(const struct sim_txn_check *c, uint32_t topic, const struct txn_entry *e)
{
    return topic == SIM_TXN_OFFSETS ? 0 : c->txns[e->serial - 1].plan.writes[e->write].key;
}

static bool is_superseded(const struct sim_txn_check *c, uint32_t topic, const struct txn_entry *e)
{
    const struct txn_history *h = &c->topics[topic];
    if (topic != SIM_TXN_COMPACTED && topic != SIM_TXN_OFFSETS)
        return false;
    for (const struct txn_entry *later = e + 1; later < h->entries + h->count; later++) {
        if (later->outcome == OUTCOME_COMMITTED && key_of(c, topic, later) == key_of(c, topic, e))
            return true;
    }
    return false;
}

/* The reader got no record of this range. */
static void check_gap(struct sim_txn_check *c, const struct sim_txn_read *read, int64_t from,
                      int64_t to)
{
    for (int64_t offset = from; offset < to; offset++) {
        const struct txn_entry *e = &c->topics[read->topic].entries[offset];
        if (e->outcome == OUTCOME_COMMITTED)
            sim_check(c->checks, SIM_CHECK_T1, is_superseded(c, read->topic, e),
                      "node %d lacks the committed offset %" PRId64 " of %s", read->broker, offset,
                      sim_txn_topic_name(read->topic));
    }
}

static void check_record(struct sim_txn_check *c, struct sim_txn_read *read, int64_t offset,
                         bool dropped)
{
    static const char *const outcomes[] = {"open", "aborted", "committed"};
    const struct txn_entry *e = &c->topics[read->topic].entries[offset];
    enum sim_check_id id = dropped ? SIM_CHECK_T1 : SIM_CHECK_T2;
    if (e->serial == 0)
        return;
    sim_check(c->checks, read->from_disk ? SIM_CHECK_T10 : id,
              e->outcome == (dropped ? OUTCOME_ABORTED : OUTCOME_COMMITTED),
              "a reader of node %d %s offset %" PRId64 " of %s, which is %s", read->broker,
              dropped ? "drops" : "delivers", offset, sim_txn_topic_name(read->topic),
              outcomes[e->outcome]);
    if (!dropped && read->visible_count < SIM_TXN_WRITES_MAX)
        read->visible[read->visible_count++] = offset;
}

/* The bounds differ where the high watermark trails, or a transaction's first records are gone. */
static void check_stable(struct sim_txn_check *c, const struct sim_txn_read *read)
{
    const struct kw_fetch_response_partition *rs = read->response;
    const struct txn_history *h = &c->topics[read->topic];
    int64_t low = sim_txn_check_stable(c, read->topic, rs->high_watermark);
    int64_t high = rs->log_start_offset;
    while (high < rs->high_watermark && high < (int64_t)h->count &&
           (h->entries[high].serial == 0 || h->entries[high].outcome != OUTCOME_OPEN))
        high++;
    sim_check(
        c->checks, SIM_CHECK_T7, rs->last_stable_offset >= low && rs->last_stable_offset <= high,
        "node %d has the last stable offset %" PRId64 " of %s instead of %" PRId64 " to %" PRId64,
        read->broker, rs->last_stable_offset, sim_txn_topic_name(read->topic), low, high);
}

void sim_txn_check_read(struct sim_txn_check *c, struct sim_txn_read *read)
{
    const struct kw_fetch_response_partition *rs = read->response;
    bool *ended = kb_new_array(bool, (size_t)(rs->aborted_transactions_count + 2));
    struct kw_batches it;
    struct kw_batch b;
    read->visible_count = 0;
    read->next = read->from;
    check_stable(c, read);
    kw_batches_init(&it, rs->records.data, (size_t)rs->records.size);
    while (kw_batches_next(&it, &b) == KW_BATCHES_ONE) {
        int64_t last = kw_batch_last_offset(&b);
        if (!sim_check(c->checks, SIM_CHECK_T2,
                       last < rs->last_stable_offset && last < sim_txn_check_end(c, read->topic),
                       "node %d returns the unstable offset %" PRId64 " of %s", read->broker, last,
                       sim_txn_topic_name(read->topic)))
            break;
        bool dropped = consumer_drops(rs, ended, &b);
        check_gap(c, read, read->next, b.record_count > 0 ? b.base_offset : last + 1);
        if (b.record_count > 0 && last >= read->from)
            check_record(c, read, last, dropped);
        read->next = last + 1;
    }
    free(ended);
}

static int64_t first_open_offset(const struct sim_txn_replica *r, int64_t producer_id)
{
    for (size_t i = 0; i < r->producers_count; i++) {
        if (r->producers[i].producer_id == producer_id)
            return r->producers[i].current_txn_start_offset;
    }
    return -1;
}

void sim_txn_check_producers(struct sim_txn_check *c, enum sim_check_id id,
                             const struct sim_txn_replica *replica)
{
    const struct txn_entry *entries = c->topics[replica->topic].entries;
    const char *name = sim_txn_topic_name(replica->topic);
    for (size_t i = 0; i < replica->producers_count; i++) {
        int64_t first = replica->producers[i].current_txn_start_offset;
        if (first >= 0)
            sim_check(c->checks, id,
                      first < replica->end && entries[first].serial != 0 &&
                          entries[first].marker >= replica->end,
                      "node %d has an open transaction at %" PRId64 " of %s, and its log has none",
                      replica->broker, first, name);
    }
    for (int64_t offset = replica->start; offset < replica->end; offset++) {
        if (entries[offset].serial == 0 || entries[offset].outcome != OUTCOME_OPEN)
            continue;
        int64_t first = first_open_offset(replica, entries[offset].producer_id);
        sim_check(c->checks, id, first >= 0 && first <= offset,
                  "node %d has forgotten the open transaction at %" PRId64 " of %s",
                  replica->broker, offset, name);
    }
}
