/* Compares the responses that producers get with the history. */
#include <stdlib.h>

#include "proto/base/mem.h"
#include "tests/sim/txn/sim_txn_check_private.h"

struct sim_txn_check *sim_txn_check_new(struct sim_checks *checks)
{
    struct sim_txn_check *c = kb_new(struct sim_txn_check);
    c->checks = checks;
    c->acknowledged_input = -1;
    return c;
}

struct sim_txn_check *sim_txn_check_free(struct sim_txn_check *c)
{
    if (c == NULL)
        return NULL;
    for (uint32_t t = 0; t < SIM_TXN_TOPICS; t++)
        free(c->topics[t].entries);
    free(c->txns);
    free(c->decisions);
    return kb_free(c);
}

void sim_txn_check_initialized(struct sim_txn_check *c, int64_t producer_id, int16_t epoch)
{
    struct txn_id *id = sim_txn_id_of(c, producer_id);
    if (id == NULL)
        return; /* the id expired while the response was on its way */
    sim_check(c->checks, SIM_CHECK_T5, epoch <= id->epoch && epoch != id->initialized_epoch,
              "%s is given epoch %d; %d is committed and %d was given before", id->name, epoch,
              id->epoch, id->initialized_epoch);
    if (epoch > id->initialized_epoch)
        id->initialized_epoch = epoch;
}

void sim_txn_check_begin(struct sim_txn_check *c, struct sim_txn *txn)
{
    kb_array_reserve(c->txns, c->txns_count, c->txns_capacity);
    txn->serial = (uint32_t)c->txns_count + 1;
    c->txns[c->txns_count++] = (struct txn_planned){.plan = *txn,
                                                    .first_decision = c->decisions_count};
}

void sim_txn_check_ending(struct sim_txn_check *c, const struct sim_txn *txn)
{
    c->txns[txn->serial - 1].ending = true;
}

void sim_txn_check_ended(struct sim_txn_check *c, const struct sim_txn *txn, bool commit,
                         const struct kw_end_txn_response *rs)
{
    struct txn_planned *t = &c->txns[txn->serial - 1];
    struct txn_decision decision = {txn->producer_id, (int16_t)(txn->epoch + txn->v2), commit};
    if (!sim_check(c->checks, SIM_CHECK_T4, commit == txn->commit,
                   "both commit and abort of transaction %u succeed", txn->serial))
        return;
    if (txn->v2)
        sim_check(c->checks, SIM_CHECK_T6,
                  rs->producer_id != txn->producer_id || rs->producer_epoch > txn->epoch,
                  "transaction %u ends without a new epoch", txn->serial);
    if (!commit || t->acknowledged)
        return;
    sim_check(c->checks, SIM_CHECK_T3, sim_txn_decided(c, t->first_decision, decision),
              "the commit of transaction %u succeeds before its decision is committed",
              txn->serial);
    t->acknowledged = true;
    c->commits++;
    if (txn->next_input > c->acknowledged_input)
        c->acknowledged_input = txn->next_input;
}

/* Only a timeout, a successor or expiry may stop a producer, and each of them leaves a record. */
void sim_txn_check_refused(struct sim_txn_check *c, const struct sim_txn *txn, int16_t api_key,
                           int16_t error)
{
    const struct txn_id *id = sim_txn_id_of(c, txn->producer_id);
    bool own_commit =
        id != NULL && txn->v2 && id->epoch == txn->epoch + 1 && c->txns[txn->serial - 1].ending &&
        (id->status == STATUS_PREPARE_COMMIT || id->status == STATUS_COMPLETE_COMMIT) &&
        id->initialized_epoch <= txn->epoch;
    sim_check(c->checks, SIM_CHECK_T4, id == NULL || (id->epoch > txn->epoch && !own_commit),
              "%s of transaction %u fails with %s, but its producer is not fenced",
              kw_api_find(api_key)->name, txn->serial, kw_error_name(error));
}

struct sim_txn_offset_query sim_txn_check_offset_query(const struct sim_txn_check *c,
                                                       bool require_stable)
{
    return (struct sim_txn_offset_query){require_stable, c->acknowledged_input,
                                         sim_txn_check_end(c, SIM_TXN_OFFSETS)};
}

void sim_txn_check_offset(struct sim_txn_check *c, const struct sim_txn_offset_query *q,
                          int64_t offset, struct kw_str metadata)
{
    uint32_t serial = sim_txn_serial_of(c, metadata);
    const struct txn_planned *t = serial != 0 ? &c->txns[serial - 1] : NULL;
    int64_t stable = sim_txn_check_stable(c, SIM_TXN_OFFSETS,
                                          sim_txn_check_end(c, SIM_TXN_OFFSETS));
    sim_check(c->checks, SIM_CHECK_G9, offset >= q->acknowledged,
              "OffsetFetch returns %" PRId64 " after a transaction committed %" PRId64, offset,
              q->acknowledged);
    sim_check(c->checks, SIM_CHECK_G9,
              offset < 0 ||
                  (t != NULL && t->plan.next_input == offset && t->outcome == OUTCOME_COMMITTED &&
                   (t->ended_topics >> SIM_TXN_OFFSETS & 1) != 0),
              "OffsetFetch returns %" PRId64 " of transaction %u, which has no commit marker",
              offset, serial);
    sim_check(c->checks, SIM_CHECK_G9, !q->require_stable || stable >= q->history_end,
              "OffsetFetch with require_stable succeeds while the commit at %" PRId64 " is pending",
              stable);
}

uint32_t sim_txn_check_commits(const struct sim_txn_check *c)
{
    return c->commits;
}

bool sim_txn_check_all_copied(const struct sim_txn_check *c)
{
    const struct txn_history *h = &c->topics[SIM_TXN_KEPT];
    for (size_t offset = 0; offset < h->count; offset++) {
        if (h->entries[offset].outcome == OUTCOME_COMMITTED && h->entries[offset].copies == 0 &&
            (int64_t)offset >= c->acknowledged_input)
            return false;
    }
    return true;
}

void sim_txn_check_final(struct sim_txn_check *c)
{
    const struct txn_history *h = &c->topics[SIM_TXN_KEPT];
    for (size_t i = 0; i < c->txns_count; i++) {
        const struct txn_planned *t = &c->txns[i];
        bool complete = t->committed_writes == (1U << t->plan.writes_count) - 1 &&
                        (t->plan.next_input < 0 || (t->ended_topics >> SIM_TXN_OFFSETS & 1) != 0);
        if (t->outcome == OUTCOME_COMMITTED)
            sim_check(c->checks, SIM_CHECK_T1, complete,
                      "only a part of transaction %zu is committed", i + 1);
        if (t->acknowledged)
            sim_check(c->checks, SIM_CHECK_T3, complete,
                      "the commit of transaction %zu succeeded, but records are lost", i + 1);
    }
    for (size_t offset = 0; offset < h->count; offset++) {
        const struct txn_entry *e = &h->entries[offset];
        uint32_t expected = e->outcome == OUTCOME_COMMITTED;
        sim_check(c->checks, SIM_CHECK_T13, e->copies == expected,
                  "input %zu has %u copies instead of %u", offset, e->copies, expected);
    }
}
