#ifndef SIM_SHARE_CHECK_H
#define SIM_SHARE_CHECK_H

#include "proto/kafka/batch.h"
#include "tests/sim/sim_checks.h"

/* Checks S1 to S5 from what the clients of one share group send and receive. Times are microseconds
 * of the world. Each record's value is its id, in four bytes. */
struct sim_share_check;

enum { SIM_SHARE_PARTITIONS = 2, SIM_SHARE_LOCK_MS = 1500, SIM_SHARE_DELIVERY_LIMIT = 4 };

/* Kafka's acknowledge types. */
enum sim_share_ack {
    SIM_SHARE_GAP,
    SIM_SHARE_ACCEPT,
    SIM_SHARE_RELEASE,
    SIM_SHARE_REJECT,
    SIM_SHARE_RENEW,
};

/* One request and its response, as they concern one partition. */
struct sim_share_call {
    int32_t broker;
    uint64_t sent_us, received_us;
    int32_t sent_epoch, received_epoch; /* leader epochs in that broker's metadata; -1 unknown */
};

/* One delivery of a record. */
struct sim_share_lock {
    uint32_t record;
    size_t delivery;
};

struct sim_share_check *sim_share_check_new(struct sim_checks *checks, bool read_committed);
/* NULL accepted; returns NULL. */
struct sim_share_check *sim_share_check_free(struct sim_share_check *c);

/* ---- the producer ---- */

/* Returns the id of a new record. Ids are consecutive. */
uint32_t sim_share_check_produce(struct sim_share_check *c, bool transactional);
/* Before EndTxn asks to commit the records from this id on. */
void sim_share_check_committing(struct sim_share_check *c, uint32_t first);

/* ---- consumers ---- */

/* Calls come in the order of call->received_us. */
struct sim_share_lock sim_share_check_acquired(struct sim_share_check *c,
                                               const struct sim_share_call *call, uint32_t record,
                                               int16_t count);
/* A later request of the same session succeeded, so the session was open when that was sent. */
void sim_share_check_held(struct sim_share_check *c, struct sim_share_lock lock, uint64_t sent_us);
/* Before the acknowledgement is sent. */
void sim_share_check_acking(struct sim_share_check *c, struct sim_share_lock lock,
                            enum sim_share_ack type);
void sim_share_check_acked(struct sim_share_check *c, struct sim_share_lock lock,
                           const struct sim_share_call *call, int16_t error);
uint32_t sim_share_check_accepted(const struct sim_share_check *c); /* confirmed ones */

/* ---- the end ---- */

/* Every batch of the queue's partitions, in order. Any higher partition holds dead letters. */
void sim_share_check_batch(struct sim_share_check *c, uint32_t partition, const struct kw_batch *b);
/* The group has reached these start offsets. */
void sim_share_check_final(struct sim_share_check *c, const int64_t starts[SIM_SHARE_PARTITIONS]);

#endif
