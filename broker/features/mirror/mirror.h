#ifndef FEATURES_MIRROR_MIRROR_H
#define FEATURES_MIRROR_MIRROR_H

/* Copying from other clusters: each leader of a mirrored partition fetches from the source. */

#include "broker/node/partition/partition.h"
#include "broker/node/upkeep/repair_source.h"
#include "proto/cluster/mirror.pb-c.h"

/* ---- for node.c and wiring.c ---- */

void node_mirrors_applied(struct node *n, const struct meta_delta *delta);
void node_mirrors_leadership_changed(struct node_partition *p, bool leading);
/* Just before the partitions close. */
void node_mirrors_stop(struct node *n);
/* Every mirror_source that others made must have been freed. */
void node_mirrors_free(struct node *n);

/* ---- progress ---- */

enum mirror_activity {
    MIRROR_COPYING,   /* behind the source, or it has not responded yet */
    MIRROR_CAUGHT_UP, /* the last response had nothing that is not committed here */
    MIRROR_RETRYING,  /* see error */
    MIRROR_STOPPED,   /* by the metadata image: paused, halted or being sealed */
};

struct mirror_progress {
    enum mirror_activity activity;
    /* The copy's end has not been compared with the source since the last interruption. */
    bool unproved;
    /* Of the source's last response to this leader; -1 before the first. */
    int64_t source_start, source_last_stable, source_end;
    int64_t source_age_ms; /* since that response */
    int64_t lag_records;   /* offsets from the local high watermark to source_end; -1 = unknown */
    /* 0 while caught up. Otherwise the copy has all that the source had this long ago, or began
     * this long ago. */
    int64_t lag_ms;
    const char *error; /* the condition and the remedy, or NULL. Valid until the next event */
};
/* False unless this broker leads p and its topic is mirrored. */
bool node_mirror_progress(const struct node_partition *p, struct mirror_progress *ret);

/* For a leader. The source's log start if the copy awaits a checkpoint before it follows, or -1. */
int64_t node_mirror_held_start(const struct node_partition *p);
void node_mirror_allow_start(const struct node_partition *p, int64_t start);

/* Of this broker, since it first led a partition of the mirror. */
struct mirror_counters {
    uint64_t bytes, records, errors;
    uint64_t bytes_per_s;         /* averaged over the last seconds */
    uint64_t backlog_bytes_per_s; /* the part of bytes_per_s that is for first copies */
    const char *error;     /* the last one of any partition, or NULL. Valid until the next event */
    uint64_t error_age_ms; /* with error */
};
struct mirror_counters node_mirror_counters(struct node *n, const char *mirror_name);
/* Bytes per second that this broker needs of a mirror's throttle. UINT64_MAX: all it can get. */
uint64_t node_mirror_demand(const struct node *n, uint64_t mirror_id);
/* Whether a live copy on this broker urgently needs the network, so that the backlog of all brokers
 * should yield. */
bool node_mirror_hurries(const struct node *n, uint64_t mirror_id);

/* Only the leader of a copy asks its source. Followers then repair from the leader. */
node_refetch_fn node_mirror_refetch;

/* log.c. For the leader of a partition that is being sealed: adds where the copied records end. */
void node_mirror_report_end(const struct node_partition *p, Kvorum__MirrorPartitionUpdate *u);
/* In the arena, and void if that fails. The image has the partition. */
Kvorum__MirrorLog *node_mirror_describe_log(const struct node_partition *p, struct kb_arena *arena);

#endif
