#ifndef SIM_MIXED_MEMBER_H
#define SIM_MIXED_MEMBER_H

/* A member of a group that mixes the consumer protocol (KIP-848) and the classic one. It has one
 * request in flight, and commits its partitions between heartbeats. Sets of partitions are masks.
 */

#include "proto/kafka/messages.h"
#include "tests/sim/sim_client.h"
#include "tests/sim/groups/sim_owner_check.h"

#define SIM_MIXED_GROUP KW_STR("mixed")
#define SIM_MIXED_TOPIC "work"
enum { SIM_MIXED_SESSION_MS = 2500, SIM_MIXED_REBALANCE_MS = 2500, SIM_MIXED_HEARTBEAT_MS = 500 };

/* What the members of a run share. */
struct sim_mixed_group {
    struct sim_world *world;
    struct kb_env *env;
    struct kb_prng prng;
    struct sim_client_options client;
    struct sim_owner_check owners;
    uint32_t partitions; /* so many are known to exist */
    uint32_t members_started;
};

enum sim_mixed_kind { SIM_MIXED_EAGER, SIM_MIXED_COOPERATIVE, SIM_MIXED_CONSUMER };

struct sim_mixed_member {
    struct sim_mixed_group *group;
    struct sim_client *client;
    enum sim_mixed_kind kind;
    const char *instance_id; /* NULL: dynamic */
    const char *assignor;
    bool by_pattern;
    char id[64];
    int32_t coordinator; /* 0: unknown */
    int32_t epoch;       /* or generation; 0: it has to join */
    struct kb_uuid topic_id;
    uint64_t owned, assigned;
    struct sim_tenure tenures[SIM_OWNER_PARTITIONS];
    uint64_t heartbeat_ms, commit_ms, paused_ms;
    uint64_t revoke_ms; /* when it gives up what is not assigned or, if classic, joins; 0: never */
    bool busy, leaving, gone;
    bool send_all, send_owned; /* in the next heartbeat */
    bool sent_owned;           /* the latest heartbeat had the owned partitions */
    bool leads;
    uint64_t handed_out; /* as the classic leader */
};

struct sim_mixed_member *sim_mixed_member_new(struct sim_mixed_group *g, enum sim_mixed_kind kind,
                                              const char *instance_id);
/* Without leaving. Accepts NULL; returns NULL. */
struct sim_mixed_member *sim_mixed_member_free(struct sim_mixed_member *m);
void sim_mixed_member_tick(struct sim_mixed_member *m);

/* ---- between sim_mixed_member.c and sim_mixed_classic.c ---- */

void sim_mixed_call(struct sim_mixed_member *m, int16_t api_key, const void *request,
                    sim_answer_fn *fn);
/* End the request, and handle the errors of both protocols. Pass NOT_COORDINATOR for a lost
 * response. True for KW_NONE. */
bool sim_mixed_succeeded(struct sim_mixed_member *m, int error);
void sim_mixed_own(struct sim_mixed_member *m, uint64_t partitions);
int32_t sim_mixed_indexes(uint64_t partitions, int32_t ret[SIM_OWNER_PARTITIONS]);
uint64_t sim_mixed_mask(const int32_t *indexes, int32_t count);
void sim_mixed_classic_heartbeat(struct sim_mixed_member *m);

#endif
