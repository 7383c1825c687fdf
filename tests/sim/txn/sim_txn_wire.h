#ifndef SIM_TXN_WIRE_H
#define SIM_TXN_WIRE_H

#include "proto/kafka/messages.h"
#include "tests/sim/txn/sim_txn.h"

/* The requests of transactional clients. The client must have sim_txn_topics. Coordinators are the
 * leaders of the internal topics; while a leader is unknown, any broker is asked. */

#define SIM_TXN_GROUP "copiers"

struct sim_txn_call {
    struct sim_client *client;
    sim_answer_fn *fn;
    void *arg;
};

/* Restricts the client's versions to those of one protocol. */
void sim_txn_choose_versions(struct sim_client *client, bool v2);

/* The batch of one write, with the caller's reference. */
struct kb_block *sim_txn_batch(const struct sim_txn *txn, uint32_t write, int64_t timestamp_ms);

/* The producer id is -1, or the one whose epoch is to be bumped. */
void sim_txn_send_init(struct sim_txn_call call, const char *id, int64_t producer_id, int16_t epoch,
                       int32_t timeout_ms);
void sim_txn_send_add_partitions(struct sim_txn_call call, const struct sim_txn *txn);
void sim_txn_send_produce(struct sim_txn_call call, const struct sim_txn *txn, uint32_t write);
void sim_txn_send_add_offsets(struct sim_txn_call call, const struct sim_txn *txn);
void sim_txn_send_offset_commit(struct sim_txn_call call, const struct sim_txn *txn);
void sim_txn_send_end(struct sim_txn_call call, const struct sim_txn *txn, bool commit);
void sim_txn_send_offset_fetch(struct sim_txn_call call, bool require_stable);
/* With read_committed. */
void sim_txn_send_fetch(struct sim_txn_call call, uint32_t topic, int64_t offset,
                        int32_t max_bytes);

/* The error in the response to one of these; KW_NETWORK_EXCEPTION for a lost one. */
int16_t sim_txn_error(const struct sim_client *client, int16_t api_key, const void *response);

#endif
