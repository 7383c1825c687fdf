#ifndef SIM_OUTAGE_LOAD_H
#define SIM_OUTAGE_LOAD_H

/* A topic with one partition for each of three brokers. Each partition has a writer with acks=1,
 * one with acks=all, and a reader. They always go to the committed leader, so what they see is the
 * brokers' doing. Times are the world's, in ms. */

#include "tests/sim/sim_cluster.h"

enum { SIM_OUTAGE_PARTITIONS = 3, SIM_OUTAGE_TICK_MS = 10 };

struct sim_outage_load;

/* Since the last sim_outage_load_reset. */
struct sim_outage_counts {
    uint64_t refused;       /* responses with an error, including Metadata without a leader */
    uint64_t lost;          /* acknowledged records that the readers did not find */
    int64_t last_lost_ms;   /* when the last of those was acknowledged */
    int64_t last_hidden_ms; /* when Metadata last named no leader */
    int64_t pause_ms[SIM_OUTAGE_PARTITIONS]; /* the longest time without a success of acks=all */
};

/* The brokers are the cluster's last three nodes. All arguments are borrowed. */
struct sim_outage_load *sim_outage_load_new(struct sim_world *w, struct sim_cluster *c,
                                            struct sim_checks *checks);
void sim_outage_load_free(struct sim_outage_load *l);
/* Send what is due, after creating the topic. Call it every SIM_OUTAGE_TICK_MS. */
void sim_outage_load_tick(struct sim_outage_load *l);
/* The committed state; NULL before the topic exists. Valid until the world runs. */
const struct meta_partition *sim_outage_partition(const struct sim_outage_load *l, int32_t index);
/* The size of each record's value from now on; 0 stops the writers. */
void sim_outage_load_write(struct sim_outage_load *l, uint32_t bytes);
/* Sets whether the writers with acks=1 send each record as soon as the last one is answered. */
void sim_outage_load_hurry(struct sim_outage_load *l, bool hurries);
/* An operator's requests. Their results show in sim_outage_partition. */
void sim_outage_load_reassign(struct sim_outage_load *l, int32_t index, int32_t *replicas,
                              int32_t count);
void sim_outage_load_elect_preferred(struct sim_outage_load *l, int32_t index);
/* No request of a writer is in flight, and the readers are at the ends of the logs. */
bool sim_outage_load_is_read(const struct sim_outage_load *l);
/* `lost` is valid only while sim_outage_load_is_read. */
struct sim_outage_counts sim_outage_load_counts(const struct sim_outage_load *l);
void sim_outage_load_reset(struct sim_outage_load *l);
uint64_t sim_outage_load_acked(const struct sim_outage_load *l);

#endif
