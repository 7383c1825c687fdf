#ifndef SIM_KAFKAJS_H
#define SIM_KAFKAJS_H

/* An idempotent producer that retries as kafkajs does. One request carries several partitions. If
 * any of them fails, it takes back the sequences of all, waits 300 ms and then twice as long each
 * time, and encodes the records again. After five retries the application repeats its send.
 *
 * It has one send in progress. A second one would reuse those sequences and lose its records, which
 * is why a healthy leader must refuse nothing. */

#include "tests/sim/sim_client.h"
#include "tests/sim/sim_history.h"

struct sim_kafkajs;

struct sim_kafkajs_options {
    struct sim_client_options client;
    struct sim_history *history; /* borrowed */
    struct sim_checks *checks;   /* borrowed */
    uint32_t number;             /* unique among producers */
    /* Whether no fault excuses an error of this broker, which the client took for the leader. */
    bool (*must_accept)(void *arg, uint32_t partition, int32_t broker, int32_t leader_epoch);
    void *arg;
};

struct sim_kafkajs *sim_kafkajs_new(struct kb_env *env, const struct sim_kafkajs_options *options);
/* Open records become SIM_INFO. NULL accepted; returns NULL. */
struct sim_kafkajs *sim_kafkajs_free(struct sim_kafkajs *k);
/* Makes the producer finish the send in progress, and start no more by itself. */
void sim_kafkajs_stop(struct sim_kafkajs *k);
bool sim_kafkajs_is_idle(const struct sim_kafkajs *k);
/* One send with a record for every partition. The producer must be idle. */
void sim_kafkajs_send_to_all(struct sim_kafkajs *k);

#endif
