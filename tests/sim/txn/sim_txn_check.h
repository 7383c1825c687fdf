#ifndef SIM_TXN_CHECK_H
#define SIM_TXN_CHECK_H

#include "proto/kafka/batch.h"
#include "proto/kafka/messages.h"
#include "tests/sim/sim_checks.h"
#include "tests/sim/txn/sim_txn.h"

/* Checks T1 to T13 and G9. It keeps the history: every batch of every topic, from the moment that a
 * high watermark passes it. Responses and replicas are compared with that. Everything passed in is
 * borrowed for the call. */
struct sim_txn_check;

struct sim_txn_check *sim_txn_check_new(struct sim_checks *checks);
/* NULL accepted; returns NULL. */
struct sim_txn_check *sim_txn_check_free(struct sim_txn_check *c);

/* ---- sim_txn_history.c ---- */

/* The batch at the end of a topic's history. */
void sim_txn_check_append(struct sim_txn_check *c, uint32_t topic, const struct kw_batch *b);
int64_t sim_txn_check_end(const struct sim_txn_check *c, uint32_t topic);
/* The last stable offset of the history below `end`. */
int64_t sim_txn_check_stable(const struct sim_txn_check *c, uint32_t topic, int64_t end);
/* No partition and no coordinator has an unfinished transaction. */
bool sim_txn_check_all_ended(const struct sim_txn_check *c);

/* ---- sim_txn_check.c: what producers do and are told ---- */

/* InitProducerId succeeded. */
void sim_txn_check_initialized(struct sim_txn_check *c, int64_t producer_id, int16_t epoch);
/* Before the first request. Sets txn->serial. */
void sim_txn_check_begin(struct sim_txn_check *c, struct sim_txn *txn);
/* Before EndTxn is sent. */
void sim_txn_check_ending(struct sim_txn_check *c, const struct sim_txn *txn);
/* EndTxn succeeded for this outcome, which may be the opposite of an earlier request's. */
void sim_txn_check_ended(struct sim_txn_check *c, const struct sim_txn *txn, bool commit,
                         const struct kw_end_txn_response *rs);
/* A valid request got an error that clients do not retry. */
void sim_txn_check_refused(struct sim_txn_check *c, const struct sim_txn *txn, int16_t api_key,
                           int16_t error);

/* What an OffsetFetch that is sent now may return. */
struct sim_txn_offset_query {
    bool require_stable;
    int64_t acknowledged; /* the highest offset of a transaction whose commit succeeded */
    int64_t history_end;
};
struct sim_txn_offset_query sim_txn_check_offset_query(const struct sim_txn_check *c,
                                                       bool require_stable);
void sim_txn_check_offset(struct sim_txn_check *c, const struct sim_txn_offset_query *q,
                          int64_t offset, struct kw_str metadata);

uint32_t sim_txn_check_commits(const struct sim_txn_check *c); /* acknowledged ones */
/* Every committed input has a copy, or lies below the group's acknowledged offset. */
bool sim_txn_check_all_copied(const struct sim_txn_check *c);
/* After all transactions have ended. */
void sim_txn_check_final(struct sim_txn_check *c);

/* ---- sim_txn_read_check.c: what readers and replicas see ---- */

/* A read_committed response, or the one that a replica would give. */
struct sim_txn_read {
    uint32_t topic;
    int32_t broker;
    int64_t from;
    const struct kw_fetch_response_partition *response;
    bool from_disk;
    /* Results: the first records that a consumer delivers, and its next position. */
    int64_t visible[SIM_TXN_WRITES_MAX];
    uint32_t visible_count;
    int64_t next;
};
void sim_txn_check_read(struct sim_txn_check *c, struct sim_txn_read *read);

/* The producer state of a replica whose log, from start to end, is all in the history. */
struct sim_txn_replica {
    uint32_t topic;
    int32_t broker;
    int64_t start, end;
    const struct kw_describe_producers_response_producer *producers;
    size_t producers_count;
};
void sim_txn_check_producers(struct sim_txn_check *c, enum sim_check_id id,
                             const struct sim_txn_replica *replica);

#endif
