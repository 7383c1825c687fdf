#ifndef SIM_MIRROR_PRIVATE_H
#define SIM_MIRROR_PRIVATE_H

/* Between the files of a mirror run. Its clients find topic ids and leaders in the newest image of
 * their cluster, and act on the run's tick. Each _free accepts NULL. */
#include <inttypes.h>

#include "coordinator/metadata/mirror/mirror.h"
#include "proto/base/mem.h"
#include "tests/sim/sim_cluster.h"
#include "tests/sim/mirror/sim_mirror_check.h"

#define SIM_MIRROR_NAME "old"
#define SIM_HANDED_GROUP "handed"

enum { SIM_MIRROR_NODES = 3, SIM_MIRROR_CALL_MS = 1000, SIM_TXN_WRITERS = 2 };

struct sim_mirror_side {
    struct sim_cluster *cluster;
    struct sim_checks checks;
    struct sim_client_options client;
    struct kb_env *env; /* of its clients */
};

enum sim_mirror_upset { SIM_UPSET_NONE, SIM_UPSET_TRUNCATE, SIM_UPSET_RECREATE };

struct sim_mirror {
    struct sim_world *world;
    struct kb_prng prng;
    struct sim_mirror_side source, target;
    struct sim_mirror_check *check; /* reports to the target's checks */
    uint32_t serials;
    /* Drawn at the start. */
    enum sim_mirror_upset upset; /* of the topic "late" */
    bool short_retention;        /* of the source's tombstones and markers */
    bool expires;                /* the topic "trimmed", by retention.ms */
    /* Set by the run. */
    bool calm; /* no new trouble from the operator or the source's administrator */
    /* Set by the groups. */
    bool hands_over; /* SIM_HANDED_GROUP has stopped at the source */
    /* Set by the operator. */
    bool source_stopped; /* the source's clients are to stop */
};

/* A client with one request at a time. */
struct sim_mirror_actor {
    struct sim_mirror *mirror;
    struct sim_mirror_side *side;
    struct sim_client *client;
    uint64_t next_ms;
    bool asking;
};

static inline uint64_t sim_mirror_draw(struct sim_mirror *m, uint64_t low, uint64_t high)
{
    return kb_prng_range(&m->prng, low, high);
}

static inline bool sim_mirror_one_in(struct sim_mirror *m, uint64_t count)
{
    return kb_prng_below(&m->prng, count) == 0;
}

static inline uint64_t sim_mirror_now_ms(const struct sim_mirror *m)
{
    return sim_world_now_us(m->world) / 1000;
}

/* ---- sim_mirror_actor.c ---- */

/* NULL if no node runs. Like all that follows from it, valid until the next event. */
const struct meta_image *sim_mirror_image(const struct sim_mirror_side *side);
const char *sim_mirror_topic_name(uint32_t partition);
/* NULL if the image, which may be NULL, lacks it. */
const struct meta_partition *sim_mirror_partition(const struct meta_image *image,
                                                  uint32_t partition);
/* The copy that the target's newest image has, or NULL. */
struct sim_copy *sim_mirror_copy_now(const struct sim_mirror *m, uint32_t partition);

void sim_mirror_actor_init(struct sim_mirror_actor *a, struct sim_mirror *m,
                           struct sim_mirror_side *side);
bool sim_mirror_actor_is_due(const struct sim_mirror_actor *a);
/* fn gets `a`, and must call sim_mirror_actor_rest. Without fn the response is ignored. */
void sim_mirror_actor_call(struct sim_mirror_actor *a, int32_t broker, int16_t api_key,
                           const void *request, sim_answer_fn *fn);
/* The next request is due in up to most_ms. */
void sim_mirror_actor_rest(struct sim_mirror_actor *a, bool succeeded, uint64_t most_ms);
/* The coordinator of transactions or groups. -1 if there is none; its topic is then requested. */
int32_t sim_mirror_actor_coordinator(struct sim_mirror_actor *a, bool transactions);
/* After a heal, writes to the metadata log until the quorum has committed something (R14). */
void sim_mirror_actor_probe(struct sim_mirror_actor *a, uint64_t ticks);
/* Since its last heal, it has committed something and has all its nodes and replicas. */
bool sim_mirror_side_is_whole(const struct sim_mirror_side *side);

/* ---- sim_mirror_replicas.c: what a node has committed ---- */

struct node_partition;
/* One open replica of the run. */
struct sim_mirror_replica {
    uint32_t node, partition;
    const struct node_partition *at;
    struct sim_disk *disk;
    char dir[64];
    struct sim_replica_view view;
};

/* NULL while it is down. */
const struct node *sim_mirror_running_node(const struct sim_mirror_side *side, uint32_t node);
/* False unless it is a partition of the run whose log is open, intact and not being truncated. */
bool sim_mirror_replica_look(const struct sim_mirror_side *side, uint32_t node,
                             const struct node_partition *p, struct sim_mirror_replica *ret);
/* Finds the replica's first batch from this offset on, if that is committed. `log` caches what the
 * replica's disk holds. */
bool sim_mirror_replica_batch(const struct sim_mirror_replica *r, struct sim_log *log, int64_t from,
                              struct kw_batch *ret);
/* A leader epoch of the log that it has. */
int32_t sim_mirror_replica_epoch(const struct sim_mirror_replica *r);

/* ---- sim_mirror_watch.c: feeds the checker from disks and images ---- */

struct sim_mirror_watch *sim_mirror_watch_new(struct sim_mirror *m);
/* The caller feeds the checker with the source's logs. */
struct sim_mirror_watch *sim_mirror_watch_new_for_target(struct sim_mirror *m);
void sim_mirror_watch_free(struct sim_mirror_watch *w);
/* Reads each replica of the target as a read_committed consumer would after an election. */
void sim_mirror_watch_replicas(struct sim_mirror_watch *w);

/* ---- sim_mirror_writers.c: a plain, an idempotent and two transactional producers ---- */

/* The target's are given the source's, whose producer ids they repeat. */
struct sim_mirror_writers *sim_mirror_writers_new(struct sim_mirror *m,
                                                  const struct sim_mirror_writers *source);
void sim_mirror_writers_free(struct sim_mirror_writers *ws);
void sim_mirror_writers_tick(struct sim_mirror_writers *ws, bool stop);
bool sim_mirror_writers_have_ids(const struct sim_mirror_writers *ws);
bool sim_mirror_writers_have_stopped(const struct sim_mirror_writers *ws);
/* Each has had a write acknowledged, on each of these partitions that it uses. */
bool sim_mirror_writers_have_written(const struct sim_mirror_writers *ws, uint32_t partitions);
void sim_mirror_writers_count(const struct sim_mirror_writers *ws, uint64_t *sent, uint64_t *acked);
/* For each transactional producer, the offset of a record of its last acknowledged commit on this
 * partition, or -1. */
void sim_mirror_writers_last_commits(const struct sim_mirror_writers *ws, uint32_t partition,
                                     int64_t ret[SIM_TXN_WRITERS]);
/* Of the target, once they have stopped: acknowledged commits are visible (P36). */
void sim_mirror_writers_check(const struct sim_mirror_writers *ws);

/* ---- sim_mirror_readers.c: a consumer of each isolation level on the target ---- */

struct sim_mirror_readers *sim_mirror_readers_new(struct sim_mirror *m);
void sim_mirror_readers_free(struct sim_mirror_readers *rs);
void sim_mirror_readers_tick(struct sim_mirror_readers *rs);
/* Makes the readers read everything again, without further seeks. */
void sim_mirror_readers_rewind(struct sim_mirror_readers *rs);
bool sim_mirror_readers_are_at_end(const struct sim_mirror_readers *rs);
uint64_t sim_mirror_readers_count(const struct sim_mirror_readers *rs);

/* ---- sim_mirror_groups.c: three groups that commit on both clusters (P37) ---- */

struct sim_mirror_groups *sim_mirror_groups_new(struct sim_mirror *m);
void sim_mirror_groups_free(struct sim_mirror_groups *gs);
void sim_mirror_groups_tick(struct sim_mirror_groups *gs);
/* Whether the image has the handover of SIM_HANDED_GROUP. */
bool sim_mirror_is_handed_over(const struct sim_mirror *m);
/* The moved group has fetched its offsets of these partitions after the switch, and committed. */
bool sim_mirror_groups_have_moved(const struct sim_mirror_groups *gs, uint32_t partitions);

/* ---- sim_mirror_source.c: the source's administrator ---- */

struct sim_mirror_source *sim_mirror_source_new(struct sim_mirror *m);
void sim_mirror_source_free(struct sim_mirror_source *s);
/* Creates the first topics. Drives the world, and returns false if they are not whole in time. */
bool sim_mirror_source_prepare(struct sim_mirror_source *s);
void sim_mirror_source_tick(struct sim_mirror_source *s);
/* The topic "late" will not be truncated or deleted any more. */
bool sim_mirror_source_is_settled(const struct sim_mirror_source *s);

/* ---- sim_mirror_operator.c ---- */

struct sim_mirror_operator *sim_mirror_operator_new(struct sim_mirror *m, uint64_t create_ms);
void sim_mirror_operator_free(struct sim_mirror_operator *o);
void sim_mirror_operator_tick(struct sim_mirror_operator *o, bool source_is_idle);
bool sim_mirror_operator_has_created(const struct sim_mirror_operator *o);
/* Begins the promotion or the failover. */
void sim_mirror_operator_switch(struct sim_mirror_operator *o, bool failover);
/* All topics are writable, and the mirror is removed. */
bool sim_mirror_operator_is_done(const struct sim_mirror_operator *o);

#endif
