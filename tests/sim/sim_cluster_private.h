#ifndef SIM_CLUSTER_PRIVATE_H
#define SIM_CLUSTER_PRIVATE_H

/* Between the files of the cluster: sim_cluster.c (nodes, their lives), sim_cluster_watch.c (what
 * is looked at after every event and now and then), sim_cluster_ask.c (questions). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/map.h"
#include "proto/base/mem.h"
#include "tests/sim/recovery/sim_repair_probe.h"
#include "tests/sim/sim_cluster.h"
#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/disks/sim_dirs_check.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_metadata_check.h"
#include "tests/sim/sim_net.h"
#include "tests/sim/sim_peer_check.h"
#include "tests/sim/sim_probe.h"
#include "tests/sim/sim_raft_check.h"
#include "tests/sim/sim_wire_check.h"

#define LOG_DIR "/data"
#define METADATA_DIR LOG_DIR "/__cluster_metadata-0"
#define CONTROLLER_PORT 9093 /* plus sim_cluster.moved */
#define LED_MAX SIM_REPLICAS_MAX
#define RECOVERED_EVERY 3

/* What was last seen of a partition at a node. */
struct led {
    int64_t high_watermark;
    int32_t leader_epoch, partition_epoch; /* committed */
    uint32_t isr;
};

struct member {
    struct sim_cluster *cluster;
    uint32_t index;
    struct sim_host *host;
    struct sim_env *env; /* NULL while down */
    struct node *node;
    uint32_t boots;
    bool no_space;        /* it could not start for want of space */
    bool was_limited;     /* one of its disks had a capacity at some event of this process */
    bool stopping;        /* it was told to */
    uint64_t late_us;     /* when it was first seen too late after a failure of its disk */
    uint64_t syncs;       /* of its disk, when the votes were last looked at */
    uint64_t start_syncs; /* ... and where its logs begin */
    bool replaced;        /* its disk was */
    bool files_removed;   /* since its disk was last replaced */
    bool files_damaged;   /* so a log cannot be recovered apart from its data directory */
    /* Its committed broker epoch when a disk was rolled back, or 0. */
    uint64_t rolled_back_epoch;
    size_t damaged;               /* of its replicas, in their own view, at the last look */
    uint64_t found;               /* replicas that were found damaged once the faults were over */
    struct sim_replicas replicas; /* at the last look */
    struct led led[LED_MAX];
    uint8_t watched_disk[LED_MAX]; /* of the replica that the checkers follow, plus one; 0 none */
    bool recovering[LED_MAX];      /* its log has not been seen open since the start */
    int64_t owed[SIM_HOST_DISKS_MAX][LED_MAX]; /* what was durable then */
    int64_t durable[LED_MAX];                  /* reports up to here were looked at, by partition */

    struct { /* sim_cluster_disks.c */
        enum sim_disk_state now[SIM_HOST_DISKS_MAX], next[SIM_HOST_DISKS_MAX];
        bool new_one_failed; /* so it could not start */
        bool restarts;       /* as soon as it is down */
    } disks;

    /* sim_cluster_history.c */
    bool held, promoted;
    bool old;          /* of the history that a recovery has replaced */
    bool empty;        /* its disk was new at the recovery */
    uint64_t followed; /* partitions in whose ISR it has been since, as a mask */
};

/* sim_cluster_history.c */
struct histories {
    uint64_t first_index;    /* of the new one; 0 = there is only one */
    uint32_t only_listed;    /* the id of the only configured voter; 0 = as before */
    struct kb_map crossings; /* connections between them */
};

struct sim_cluster {
    struct sim_world *world;
    struct sim_cluster_options options;
    struct member members[SIM_CLUSTER_NODES_MAX];
    struct sim_raft_check *raft;
    struct sim_replica_check *replicas;
    struct sim_wire_check *wire;
    struct sim_dirs_check *dirs; /* NULL with one disk */
    struct sim_heal_check heal;
    struct sim_repair_accept *accept;
    uint64_t whole_at; /* committed index of the answer: */
    bool whole;
    char broken[96];
    struct sim_epoch_check *epochs;
    struct sim_peer_check *peers;
    uint8_t topic_ids[SIM_TOPICS_MAX][16];         /* as a node that holds a partition knows them */
    int64_t snapshot_damaged_ms[SIM_REPLICAS_MAX]; /* by partition, wall clock; 0 never */
    struct sim_cluster_counts counts;
    struct {
        uint64_t second; /* of the world's clock */
        uint32_t frames;
    } said[SIM_CLUSTER_NODES_MAX][SIM_CLUSTER_NODES_MAX]; /* by one node to another */
    uint16_t moved;                                       /* times the nodes got other addresses */
    struct histories histories;
    bool shares_world;
    sim_node_event_fn *event_fn;
    void *event_arg;
};

/* After each of its events: a disk may have space again before the start reports its failure. */
void sim_member_note_limits(struct member *m);
/* Its configuration for a start; the caller releases it. */
void sim_member_configure(const struct member *m, struct node_config *c);
/* It still has a replica of a deleted topic with the name of this partition's topic. */
bool sim_member_has_deleted(const struct member *m, uint32_t partition);
/* -1 without such a replica. */
int64_t sim_member_high_watermark(const struct member *m, uint32_t partition);
/* Where its replica begins, and the partition as committed; false without an open replica. */
bool sim_member_probe_start(const struct member *m, uint32_t partition, struct sim_start_probe *ret,
                            struct sim_metadata_partition *ret_committed);

/* ---- sim_cluster_disks.c ---- */

void sim_member_add_disks(struct member *m);
/* Before each start. */
void sim_member_mount_disks(struct member *m);
void sim_member_configure_dirs(const struct member *m, struct node_config *c);
/* A disk has failed that it has never used, or not since it was replaced. */
bool sim_member_new_disk_failed(const struct member *m);
/* When it lost its metadata disk or its last data disk in this life; 0 never. */
uint64_t sim_member_failed_us(const struct member *m);
/* The same without failed reads, after which it may exit but need not (9.3). */
uint64_t sim_member_write_failed_us(const struct member *m);

/* ---- sim_cluster_deleted.c ---- */

/* The checkers start again for each of the run's topics whose deletion is committed. */
void sim_cluster_forget_deleted(struct sim_cluster *c);
bool sim_cluster_is_deleted(const struct sim_cluster *c, const uint8_t topic_id[16]);

/* ---- sim_cluster_history.c ---- */

/* False while its high watermark may be one that the election after a recovery has voided. */
bool sim_member_has_followed(struct member *m, uint32_t partition);
/* R20, for each frame between two members after a recovery. */
void sim_cluster_check_crossing(struct sim_cluster *c, const struct member *from,
                                const struct member *to, const struct sim_frame *frame);

/* ---- sim_cluster_watch.c: callbacks, with the cluster as arg ---- */

void sim_cluster_dir_of(void *arg, uint32_t partition, char *text);
void sim_cluster_on_step(void *arg);
void sim_cluster_on_frame(void *arg, const struct sim_frame *frame);
/* A node told a leader that it has the partition durably up to here (P14). */
void sim_cluster_on_reported(void *arg, uint32_t node, uint32_t partition, int64_t durable);
/* The run's number of a partition; -1: none of them. */
int32_t sim_cluster_partition_of(void *arg, struct kb_view topic_id, int32_t index);
/* The broker epoch of node `of` by the metadata that `at` has applied; 0 none. */
uint64_t sim_cluster_epoch_of(void *arg, uint32_t at, uint32_t of);

/* ---- sim_cluster_ask.c: the same ---- */

/* The leader epoch that a node knows of a partition; -1 without an open replica. */
int32_t sim_cluster_leader_epoch(void *arg, uint32_t at, uint32_t partition);
/* The committed ISR of a partition; false when it has another partition epoch by now. */
bool sim_cluster_isr_of(void *arg, uint32_t partition, int32_t partition_epoch, uint32_t *ret);

#endif
