#ifndef SIM_STREAMS_MEMBER_H
#define SIM_STREAMS_MEMBER_H

/* A thread of a Streams application (KIP-1071). It has one request in flight, and commits its
 * active tasks between heartbeats. Subtopology "0" reads a topic that grows to three partitions,
 * and writes a repartition topic of three. Subtopology "1" reads that, and has a changelog. Sets of
 * tasks are masks, with three bits for each subtopology. */

#include "proto/kafka/messages.h"
#include "tests/sim/sim_client.h"
#include "tests/sim/groups/sim_owner_check.h"

#define SIM_STREAMS_GROUP KW_STR("app")
#define SIM_STREAMS_SOURCE "input"
enum {
    SIM_STREAMS_PARTITIONS = SIM_OWNER_PARTITIONS / 2,
    SIM_STREAMS_PROCESSES = 3,
    SIM_STREAMS_SESSION_MS = 2500,
    SIM_STREAMS_HEARTBEAT_MS = 500,
};

/* What the members of a run share. */
struct sim_streams_group {
    struct sim_world *world;
    struct kb_env *env;
    struct kb_prng prng;
    struct sim_client_options client;
    struct sim_owner_check owners;                         /* of active tasks */
    struct sim_owner_check holders[SIM_STREAMS_PROCESSES]; /* of tasks in any role */
    uint32_t members_started;
};

struct sim_streams_member {
    struct sim_streams_group *group;
    struct sim_client *client;
    const char *instance_id; /* NULL: dynamic */
    uint32_t process;
    char id[32];
    int32_t coordinator; /* 0: unknown */
    int32_t epoch;       /* 0: it has to join */
    uint64_t active, standby;
    uint64_t next_active, next_standby; /* as last assigned */
    struct sim_tenure owning[SIM_OWNER_PARTITIONS], holding[SIM_OWNER_PARTITIONS];
    uint64_t heartbeat_ms, commit_ms, paused_ms;
    uint64_t revoke_ms; /* when it gives up what is not assigned; 0: never */
    bool busy, leaving, gone;
    bool send_tasks; /* in the next heartbeat */
    bool strict;     /* the commit in flight is accepted only in the member's present epoch */
};

struct sim_streams_member *sim_streams_member_new(struct sim_streams_group *g, uint32_t process,
                                                  const char *instance_id);
/* Without leaving. Accepts NULL; returns NULL. */
struct sim_streams_member *sim_streams_member_free(struct sim_streams_member *m);
void sim_streams_member_tick(struct sim_streams_member *m);

#endif
