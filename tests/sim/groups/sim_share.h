#ifndef SIM_SHARE_H
#define SIM_SHARE_H

#include "proto/base/prng.h"
#include "proto/kafka/messages.h"
#include "tests/sim/sim_cluster.h"
#include "tests/sim/groups/sim_share_check.h"

/* The clients of the share group workload. */

#define SIM_SHARE_GROUP "workers"
#define SIM_SHARE_QUEUE "jobs"
#define SIM_SHARE_DEAD_LETTERS "dlq.jobs"

/* Partition numbers for sim_client_partition. Those of the queue, which is topic 0, come first. */
enum { SIM_SHARE_DEAD = SIM_SHARE_PARTITIONS, SIM_SHARE_OFFSETS, SIM_SHARE_TXN_STATE };
enum { SIM_SHARE_SESSION_MS = 3000, SIM_SHARE_HEARTBEAT_MS = 500 };

/* Outlives the clients. */
struct sim_share_context {
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct kb_env *env;
    struct sim_client_options client;
    struct sim_checks *checks;
    struct sim_share_check *check;
    struct kb_prng prng;
    uint32_t last_id; /* of members and sessions */
    bool calm;        /* consumers no longer stall */
};

static inline uint32_t sim_share_draw(struct sim_share_context *x, uint32_t low, uint32_t high)
{
    return (uint32_t)kb_prng_range(&x->prng, low, high);
}

/* Destructors act like a crash, accept NULL and return NULL. */

/* Writes plain batches, and transactions that commit or abort. It never repeats a batch. */
struct sim_share_producer *sim_share_producer_new(struct sim_share_context *x);
struct sim_share_producer *sim_share_producer_free(struct sim_share_producer *p);
/* True once its last transaction has ended. Call again until then. */
bool sim_share_producer_stop(struct sim_share_producer *p);
/* The offset after its last acknowledged record. */
int64_t sim_share_producer_end(const struct sim_share_producer *p, uint32_t partition);

/* Fetches those partitions of *assigned, a mask, that this broker leads. It accepts, releases,
 * rejects, renews and abandons records at random. client and assigned are borrowed. */
struct sim_share_session *sim_share_session_new(struct sim_share_context *x,
                                                struct sim_client *client, int32_t broker,
                                                const uint32_t *assigned);
struct sim_share_session *sim_share_session_free(struct sim_share_session *s);

/* A member of the group, with a session for each broker. Checks S6. */
struct sim_share_member *sim_share_member_new(struct sim_share_context *x);
struct sim_share_member *sim_share_member_free(struct sim_share_member *m);
/* The partitions it fetches, as a mask. */
uint32_t sim_share_member_assigned(const struct sim_share_member *m);

#endif
