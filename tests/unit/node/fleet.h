#ifndef TESTS_NODE_FLEET_H
#define TESTS_NODE_FLEET_H

#include "broker/node/base/state.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_solo.h"
#include "tests/unit/unit.h"

/* Simulated nodes whose configurations differ, which a scenario's checkers do not allow. A set of
 * nodes is a string of their ids, such as "13". */
enum { FLEET_MAX = 5, FLEET_WAIT_MS = 10000 };

struct fleet_node {
    struct sim_solo solo;
    /* Read at each start. */
    const char *servers;   /* controller.quorum.bootstrap.servers; NULL = voters 1 to 3 by id */
    const char *witnesses; /* kvorum.bootstrap.wait.for; may be NULL */
    const char *cluster_id;
    const char *advertised;  /* host of the controller listener; NULL = its own */
    const char *service;     /* the name of the only entry in servers; NULL = that of its node */
    const char *client_host; /* advertised for the client listener; NULL = its own */
    bool shares_port;        /* the node has no controller listener */
    const char *password;    /* of its SASL login to other nodes; NULL = it has none */
    int16_t level_max;
    uint32_t features_withheld; /* as in node_config */
    bool broker_only;
    bool controller_only;
    bool by_id; /* servers stands for controller.quorum.voters */
    uint32_t solo_delay_ms;
};
extern struct fleet_node fleet[FLEET_MAX + 1]; /* by id */

void fleet_begin(uint64_t seed);
void fleet_end(void);
/* Kills those that run first. */
void fleet_start(const char *ids);
void fleet_kill(const char *ids);
void fleet_run_for(uint64_t ms);
/* Asserts that the given nodes come to run, all in one cluster. */
void fleet_expect_cluster(const char *ids);
/* Asserts that the given nodes still belong to no cluster after FLEET_WAIT_MS. */
void fleet_expect_waiting(const char *ids);
/* Some node has logged a warning or an error with this text. */
bool fleet_logged(const char *text);

static inline struct node *fleet_node(int id)
{
    return fleet[id].solo.node;
}
static inline struct sim_disk *fleet_disk(int id)
{
    return sim_host_disk(fleet[id].solo.host);
}

#endif
