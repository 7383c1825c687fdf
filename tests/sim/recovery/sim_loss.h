#ifndef SIM_LOSS_H
#define SIM_LOSS_H

/* A topic in which batches may be corrupted on every replica. It has a producer, a consumer that
 * keeps reading it from the start, and an operator who accepts the losses that brokers report.
 * P23: only what was corrupted everywhere is given up. P24: nothing is skipped before that. */

#include "tests/sim/sim_workloads.h"

#define SIM_LOSS_TOPIC "fragile"

struct sim_loss;

/* A compacted topic has no tombstones, so rule 2.15 forbids no repair. */
struct sim_loss *sim_loss_new(const struct sim_workloads_options *options, bool compacted);
/* After the world is freed. Returns NULL. */
struct sim_loss *sim_loss_free(struct sim_loss *l);

bool sim_loss_prepare(struct sim_loss *l); /* repeat until the topic exists */
void sim_loss_start(struct sim_loss *l);
/* Offsets [from, to) may lose their last copy. */
void sim_loss_allow(struct sim_loss *l, int64_t from, int64_t to);
/* A consumer that has reached the end begins again. */
void sim_loss_rewind(struct sim_loss *l);
/* The operator looks at the brokers. */
void sim_loss_operate(struct sim_loss *l);
void sim_loss_stop(struct sim_loss *l); /* producing */
/* Read everything once more. Drives the world. */
void sim_loss_check(struct sim_loss *l);
/* Free the clients; may be repeated. Returns how many losses were accepted. */
uint64_t sim_loss_end(struct sim_loss *l);

#endif
