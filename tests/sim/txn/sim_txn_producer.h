#ifndef SIM_TXN_PRODUCER_H
#define SIM_TXN_PRODUCER_H

#include "tests/sim/txn/sim_txn_check.h"

/* One instance of a transactional producer, with a protocol drawn at its start. It commits and
 * aborts at random, and sometimes misbehaves as a network can make any client appear to: it repeats
 * old requests, aborts while writes are in flight, and writes outside a transaction. */
struct sim_txn_producer;

struct sim_txn_producer_options {
    struct sim_client_options client;
    struct sim_txn_check *check; /* borrowed */
    const char *id;              /* borrowed */
    int32_t timeout_ms;
    bool copies; /* consumes SIM_TXN_KEPT, writes each record elsewhere and commits offsets */
};
struct sim_txn_producer *sim_txn_producer_new(struct kb_env *env,
                                              const struct sim_txn_producer_options *options);
/* Like a crash: an open transaction stays open. NULL accepted; returns NULL. */
struct sim_txn_producer *sim_txn_producer_free(struct sim_txn_producer *p);

/* Makes the producer send nothing for this long. */
void sim_txn_producer_pause(struct sim_txn_producer *p, uint64_t ms);
/* Makes the producer stop idling between requests. */
void sim_txn_producer_hurry(struct sim_txn_producer *p);
/* Makes the producer stop before its next EndTxn, with all writes acknowledged. */
void sim_txn_producer_hold(struct sim_txn_producer *p);
bool sim_txn_producer_is_holding(const struct sim_txn_producer *p);
/* Whether the producer was fenced, and so has stopped for good. */
bool sim_txn_producer_is_fenced(const struct sim_txn_producer *p);

#endif
