#ifndef SIM_AGING_H
#define SIM_AGING_H

/* What the runs of this folder share: a cluster with one partition that follows the brokers'
 * defaults, and a client that keeps writing to it. A run embeds this as its first member. */

#include "tests/sim/sim_result.h"
#include "tests/sim/sim_run.h"

#define SIM_AGING_TOPIC "aging"

enum { SIM_AGING_RECORDS_MAX = 32768, SIM_AGING_TOLERANCE_MS = 5000 /* rule 19.4 */ };

struct sim_aging {
    /* The run sets these. */
    void (*on_tick)(struct sim_aging *a);
    /* A replica has deleted this offset, as the first one. */
    void (*on_deleted)(struct sim_aging *a, uint32_t node, int64_t offset, int64_t age_ms);
    /* May be NULL. append_ms is -1 for a topic with CreateTime. */
    void (*on_acked)(struct sim_aging *a, uint32_t node, int64_t offset, int64_t append_ms);
    int64_t producer_skew_ms;
    bool keeps_nodes_up;

    struct sim_world *world;
    struct sim_cluster *cluster;
    struct sim_faults *faults; /* NULL until sim_aging_run_faults */
    struct sim_checks checks;
    struct sim_story story;
    struct kb_prng prng;
    struct sim_client *client;
    bool asking;
    uint32_t asked_node;
    int64_t sending_ms;                     /* of the record in flight, by the world's clock */
    int64_t sent_ms[SIM_AGING_RECORDS_MAX]; /* by offset; 0: not acknowledged */
    int64_t acked_end, checked_end;
    uint64_t sent, acked;
};

void sim_aging_init(struct sim_aging *a, const struct sim_run_options *options);
/* Starts the nodes. It sets the options that both runs have, and passes `a` to their `adjust`. */
void sim_aging_start(struct sim_aging *a, const struct sim_run_options *options,
                     struct sim_cluster_options cluster);
/* Fills in the result, and frees everything but `a`. */
void sim_aging_end(struct sim_aging *a, struct sim_result *ret);

/* A random number below count. */
uint32_t sim_aging_below(struct sim_aging *a, uint64_t count);
/* For `adjust`. It takes the value. Of two equal keys, the first counts. */
void sim_aging_add_default(struct node_config *c, const char *key, char *value);
/* By the newest image. NULL until the topic exists. */
const struct meta_partition *sim_aging_partition(const struct sim_aging *a);
/* NULL unless it is open. */
const struct node_partition *sim_aging_replica(const struct sim_aging *a, uint32_t node);

/* These two do nothing while a request is in flight. Poll the cluster for their effect. */
void sim_aging_call(struct sim_aging *a, int16_t api_key, const void *request);
void sim_aging_create(struct sim_aging *a, int32_t *replicas, int32_t count, bool append_times);

void sim_aging_run_for(struct sim_aging *a, int64_t duration_ms);
/* Once in a run. Afterwards it keeps the nodes up. */
void sim_aging_run_faults(struct sim_aging *a, uint64_t duration_ms);
/* Returns false, and fails the run, if that takes too long. */
bool sim_aging_await(struct sim_aging *a, bool (*is_done)(struct sim_aging *), const char *what);

#endif
