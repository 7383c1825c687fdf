/* The workloads that run beside the producers and consumers, each in some seeds. A run takes all
 * of them through the same phases. To add one, write its step function in sim_workloads.c. */
#ifndef SIM_WORKLOADS_H
#define SIM_WORKLOADS_H

#include "tests/sim/sim_client.h"
#include "tests/sim/sim_cluster.h"
#include "tests/sim/sim_life.h"

/* In the order of a run. A phase named IS_ or HAS_ is a question, and is repeated until all agree.
 */
enum sim_phase {
    SIM_PHASE_IS_PREPARED,     /* work on what must exist before the faults begin */
    SIM_PHASE_START,           /* the faults are about to begin */
    SIM_PHASE_TICK,            /* every second during the faults */
    SIM_PHASE_BEFORE_HEAL,     /* the faults are about to end */
    SIM_PHASE_HEAL,            /* the faults have ended, and clients go on */
    SIM_PHASE_HAS_DONE_ENOUGH, /* for the run to have shown something */
    SIM_PHASE_STOP,            /* make no more trouble */
    SIM_PHASE_IS_WHOLE,
    SIM_PHASE_FINISH,        /* the cluster is whole; may drive the world */
    SIM_PHASE_BEFORE_EXPIRY, /* in some seeds: idle producers are about to expire */
    SIM_PHASE_AFTER_EXPIRY,
    SIM_PHASE_CHECK,       /* the cluster is at rest */
    SIM_PHASE_CHECK_DISKS, /* everything was read, and corrupt replicas were copied again */
    SIM_PHASE_CHECK_LAST,  /* may take the cluster apart */
    SIM_PHASE_END,         /* free the clients; the cluster and the world follow */
};

struct sim_workloads;

/* All pointers are borrowed. */
struct sim_workloads_options {
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct sim_checks *checks;
    struct sim_client_options client;
    struct sim_life *life;
};

/* Before the cluster exists. May change its shape and settings in *cluster. */
struct sim_workloads *sim_workloads_new(uint64_t seed, struct sim_cluster_options *cluster);
/* After the world is freed. Returns NULL. */
struct sim_workloads *sim_workloads_free(struct sim_workloads *w);

bool sim_workloads_change_voters(const struct sim_workloads *w);
/* At each start of a node. */
void sim_workloads_configure(const struct sim_workloads *w, struct node_config *config);
/* Once the cluster exists. */
void sim_workloads_begin(struct sim_workloads *w, const struct sim_workloads_options *options);
/* Returns false if the phase is a question and a workload denies it. */
bool sim_workloads_step(struct sim_workloads *w, enum sim_phase phase);
/* Add the faults that workloads caused, by enum sim_fault. */
void sim_workloads_count_faults(const struct sim_workloads *w, uint64_t *faults);
/* For people, after a failure. */
void sim_workloads_describe(struct sim_workloads *w, FILE *out);

#endif
