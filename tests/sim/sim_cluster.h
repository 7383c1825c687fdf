#ifndef SIM_CLUSTER_H
#define SIM_CLUSTER_H

#include "broker/node/node.h"
#include "tests/sim/sim_audit_check.h"
#include "tests/sim/sim_checks.h"
#include "tests/sim/sim_client.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_env.h"
#include "tests/sim/sim_heal_check.h"
#include "tests/sim/sim_metadata_check.h"
#include "tests/sim/sim_replica_check.h"

/* Whole brokers in a simulated world: hosts node1.. with one node each, started, ended and started
 * again on the same disks, and watched by the checkers of quorum and replicas after every event. */
struct sim_cluster;

#define SIM_CLUSTER_NODES_MAX 5
#define SIM_CLUSTER_PORT 9092
#define SIM_CLUSTER_LEAVE_MS UINT64_C(2500)

struct sim_cluster_options {
    struct sim_checks *checks;       /* borrowed */
    const struct sim_topics *topics; /* borrowed; what the clients work on */
    uint64_t compacted;              /* partitions of those topics, as a mask */
    bool topics_return;              /* one may be deleted, and its name given to another */
    /* Another cluster in the same world, which was made first and is freed last. */
    struct sim_cluster *neighbour;
    const char *host_prefix; /* borrowed; NULL: "node" */
    uint32_t nodes;
    uint32_t voters;           /* the first ones; 0 = all, the others are brokers only */
    bool voters_change;        /* those only bootstrap, and any node may become a voter */
    uint32_t controllers_only; /* the last ones; needs voters_change */
    bool disks_keep_data;      /* no fault destroys synced data */
    struct {                   /* sim_cluster_disks.h */
        uint32_t count;        /* of each broker; 0 = one */
        bool metadata_apart;   /* disk 0 has no partitions */
        uint32_t with_spare;   /* nodes that start without their last disk, as a mask */
    } disks;
    const struct node_api *apis; /* borrowed */
    size_t apis_count;
    struct sim_start_check *starts; /* told of all that begins and goes; borrowed, NULL: nobody */
    bool right_clocks;              /* a host's clock is right when its broker starts */
    uint64_t offsets_retention_ms;  /* 0: longer than any run */
    uint64_t producers_kept_ms;     /* producer.id.expiration.ms; 0: the same */
    uint64_t txn_ids_kept_ms;       /* transactional.id.expiration.ms; 0: the same */
    /* Brokers evict as if memory were short: producer ids after producers_kept_ms instead of
     * expiring them, and transactional ids long before txn_ids_kept_ms. */
    bool evicts;
    bool small_buffers;    /* even tiny logs get savepoints, and their compactions spill */
    bool default_timeouts; /* otherwise sessions last SIM_SHORT_SESSION_MS */
    /* Changes a node's configuration at each of its starts; may be NULL. */
    void (*adjust)(void *arg, uint32_t node, struct node_config *config);
    void *adjust_arg;
};
/* Makes the hosts and starts all nodes. A node whose disk fails a call may end by itself, and must
 * within SIM_CLUSTER_LEAVE_MS of the first write or sync that failed (9.3). */
struct sim_cluster *sim_cluster_new(struct sim_world *w, const struct sim_cluster_options *options);
/* Ends and frees every node. NULL accepted; returns NULL. */
struct sim_cluster *sim_cluster_free(struct sim_cluster *c);

/* fn is called after each event of a node, and when it went down; NULL = nobody. */
typedef void sim_node_event_fn(void *arg, uint32_t node);
void sim_cluster_on_event(struct sim_cluster *c, sim_node_event_fn *fn, void *arg);

/* The world's seed, changed for a second cluster. */
uint64_t sim_cluster_seed(const struct sim_cluster *c);
/* Whose clock a fault that has drawn node i may change. With right_clocks it is always the same
 * node, because a majority's time counts as right (rule 19.2). */
uint32_t sim_cluster_clock_victim(const struct sim_cluster *c, uint32_t i);
/* Whether a fault may set a clock back. Below level 10, nodes may run that compare no clocks
 * (rule 19.1). As in Kafka, nothing then overrules a coordinator's clock that is behind, and the
 * offsets that it stores expire early. */
bool sim_cluster_clock_may_lag(const struct sim_cluster *c);
/* If the node or all its peers run a release before level 10, nobody confirms the new time (rule
 * 19.3). A workload that expects expiry then restarts the node, as status advises. */
void sim_cluster_correct_clock(struct sim_cluster *c, uint32_t i);
bool sim_cluster_has_neighbour(const struct sim_cluster *c);
uint32_t sim_cluster_nodes(const struct sim_cluster *c);
/* The first ones have the controller role, and likewise the broker role. */
uint32_t sim_cluster_voters(const struct sim_cluster *c);
uint32_t sim_cluster_brokers(const struct sim_cluster *c);
bool sim_cluster_disks_keep_data(const struct sim_cluster *c);
struct sim_host *sim_cluster_host(const struct sim_cluster *c, uint32_t i);
/* The running process; NULL while it is down. */
struct sim_env *sim_cluster_env(const struct sim_cluster *c, uint32_t i);
/* The running broker; NULL while it is down. */
struct node *sim_cluster_node(const struct sim_cluster *c, uint32_t i);
/* Start it if it is down. */
void sim_cluster_start(struct sim_cluster *c, uint32_t i);
/* kill -9, or the host's power; nothing when it is down already. */
void sim_cluster_kill(struct sim_cluster *c, uint32_t i, bool power);
/* SIGTERM: it stops in good order and then ends. False: it is down or stopping already. */
bool sim_cluster_stop(struct sim_cluster *c, uint32_t i);
/* Its disks are empty from now on, or its only disk is an older copy. It must be down. */
void sim_cluster_replace_disk(struct sim_cluster *c, uint32_t i, const struct sim_disk_copy *copy);
bool sim_cluster_disk_was_replaced(const struct sim_cluster *c, uint32_t i);
/* All have other addresses for each other from now on, by their configuration. All must be down. */
void sim_cluster_move(struct sim_cluster *c);
/* Its vote was damaged on the disk: it must not vote before a leader has brought it up (R15). It
 * must be down. */
void sim_cluster_damage_vote(struct sim_cluster *c, uint32_t i);
/* Files that describe its logs were damaged. It must be down. */
void sim_cluster_damage_files(struct sim_cluster *c, uint32_t i);
/* Any of its files are about to be removed, so it may refuse to run. It must be down. */
void sim_cluster_remove_files(struct sim_cluster *c, uint32_t i);
/* Every running node's ring of events agrees with what it believes now. */
void sim_cluster_check_events(struct sim_cluster *c);
/* Its quorum has been recovered (sim_cluster_history.h). */
bool sim_cluster_is_recovered(const struct sim_cluster *c);
/* The node says it is unfenced and running. */
bool sim_cluster_is_running(const struct sim_cluster *c, uint32_t i);
/* ... and that it has a vote. */
bool sim_cluster_is_voter(const struct sim_cluster *c, uint32_t i);
/* It is all it is meant to be: running, with a vote if it is to have one. */
bool sim_cluster_is_member(const struct sim_cluster *c, uint32_t i);
/* It has been registered in this life, unfenced or not. */
bool sim_cluster_is_registered(const struct sim_cluster *c, uint32_t i);
/* Node i leads a partition and has asked the controller to let node `joiner` into its ISR. */
bool sim_cluster_proposes(const struct sim_cluster *c, uint32_t i, uint32_t joiner);
/* What the node knows to be committed of the metadata; 0 while it is down. */
uint64_t sim_cluster_commit_index(const struct sim_cluster *c, uint32_t i);
/* The node has an open replica of this partition. */
bool sim_cluster_holds(const struct sim_cluster *c, uint32_t i, uint32_t partition);
uint32_t sim_cluster_partitions(const struct sim_cluster *c);
/* The highest one that any node knows; -1 none does. */
int64_t sim_cluster_high_watermark(const struct sim_cluster *c, uint32_t partition);
/* Node that leads the metadata quorum by its own belief; -1 none. */
int32_t sim_cluster_controller(const struct sim_cluster *c);

/* This broker leads the partition in this epoch now. */
bool sim_cluster_leads(const struct sim_cluster *c, uint32_t partition, int32_t broker,
                       int32_t leader_epoch);
/* For an auditor: a node and its replica of a partition now, and a topic id of any time. */
void sim_cluster_look(const struct sim_cluster *c, uint32_t i, const struct kb_uuid *topic_id,
                      int32_t partition, struct sim_audit_view *ret);
struct kb_uuid sim_cluster_any_topic(const struct sim_cluster *c, uint64_t chance);
/* The newest epoch of a partition's leader that is committed or known to a node; -1 none. */
int32_t sim_cluster_newest_epoch(const struct sim_cluster *c, uint32_t partition);
/* Every member of the committed ISR has durably what was deleted (P16). */
void sim_cluster_check_durable_starts(struct sim_cluster *c, uint32_t partition);
/* The node that leads the partition by the newest committed record; -1 none. */
int32_t sim_cluster_leader(const struct sim_cluster *c, uint32_t partition);
/* Node i is in its ISR by the same record. */
bool sim_cluster_in_isr(const struct sim_cluster *c, uint32_t partition, uint32_t i);
/* The broker epoch of node `of` by the metadata that `at` has applied; 0 none, or it is down. */
uint64_t sim_cluster_broker_epoch(const struct sim_cluster *c, uint32_t at, uint32_t of);
/* What every node believes, for people. */
void sim_cluster_describe(struct sim_cluster *c, FILE *out);
/* Compare the replicas below their high watermarks now (P3). */
void sim_cluster_compare(struct sim_cluster *c);
/* The run ends, and logs end alike: all replicas of a partition know the same producers, also of
 * records that are deleted (P11). */
void sim_cluster_check_producers(struct sim_cluster *c);
/* A bit has turned in a snapshot of producers in this directory of a partition. */
void sim_cluster_snapshot_damaged(struct sim_cluster *c, const char *dir);
struct sim_replica_check *sim_cluster_replicas(struct sim_cluster *c);

/* The faults have just ended: R14 and P21 are judged from now on. */
void sim_cluster_healed(struct sim_cluster *c);
/* One step of the operator of sim_repair_accept_tails, who acts unasked after sim_cluster_healed.
 */
void sim_cluster_accept_tails(struct sim_cluster *c);
/* New faults follow, so R14 and P21 are judged no longer. */
void sim_cluster_faults_resume(struct sim_cluster *c);
const struct sim_heal_check *sim_cluster_heal(const struct sim_cluster *c);
/* The run ends: every partition is whole now (P21), with one copy per broker (P39). */
void sim_cluster_check_whole(struct sim_cluster *c);
/* What the quorum has committed. */
const struct sim_metadata_check *sim_cluster_metadata(const struct sim_cluster *c);
/* A partition, committed or on its way, has never had an eligible replica but this node's. */
bool sim_cluster_is_alone(const struct sim_cluster *c, uint32_t i);

struct sim_cluster_counts {
    uint64_t starts, kills, power_cuts;
    uint64_t crashes, exits; /* how processes ended: not by themselves, or so */
    uint64_t old_requests;   /* with broker epochs that were not the newest (R17) */
    uint64_t leader_terms, elections, committed; /* elections: of partition leaders */
};
struct sim_cluster_counts sim_cluster_counts(const struct sim_cluster *c);

#endif
