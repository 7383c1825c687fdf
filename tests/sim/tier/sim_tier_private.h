#ifndef SIM_TIER_PRIVATE_H
#define SIM_TIER_PRIVATE_H

/* Between the files of a tiered run. It has the topics, actors and producers of a mirror run. Its
 * `source` is the cluster that tiers and backs up, and its `target` exists only for a restore or as
 * the standby of a mixed run. Violations go to the source's checks. Each _free accepts NULL. */
#include "tests/sim/mirror/sim_mirror_private.h"
#include "tests/sim/tier/sim_tier_check.h"

#define SIM_TIER_NEW_NAME "again" /* of the topic "events", if it is restored alone */

enum { SIM_TIER_RETENTION_MS = 6000, SIM_TIER_NODES_MAX = SIM_MIRROR_NODES + 1 };

/* What happens to the topic "late". */
enum sim_tier_upset {
    SIM_TIER_ORDINARY, /* nothing, and it is not tiered */
    SIM_TIER_TRASH,    /* deleted and restored, again and again */
    SIM_TIER_PURGE,    /* purged and created, likewise */
    SIM_TIER_UNCLEAN,  /* one unclean election */
};
enum sim_tier_ending { SIM_TIER_NO_RESTORE, SIM_TIER_RESTORE_TOPIC, SIM_TIER_RESTORE_CLUSTER };

/* The newest committed one. */
struct sim_tier_record {
    struct kb_uuid topic_id;
    uint64_t sequence;
    char manifest[TIER_NAME_SIZE]; /* "": none */
    int64_t start, end;
    int64_t highest_end; /* of all records of this topic id */
    int64_t deleted;     /* the offset of the last acknowledged DeleteRecords */
    int32_t leader_epoch;
};

struct sim_tier_backup {
    uint64_t sequence, attempt;
    bool retained; /* written, and not being removed */
    struct sim_tier_range ranges[SIM_MIRROR_PARTITIONS];
    /* As the backup's index has them, or -1. */
    int64_t initial_starts[SIM_MIRROR_PARTITIONS];
    char manifests[SIM_MIRROR_PARTITIONS][2][TIER_NAME_SIZE]; /* "": none */
};

struct sim_tier {
    struct sim_mirror m; /* first; only a mixed run has its checker */
    struct sim_bucket *bucket;
    struct sim_checks *checks;
    /* Drawn at the start. */
    enum sim_tier_upset upset;
    enum sim_tier_ending ending;
    bool mixed;      /* with several disks, a fourth broker, moves and a standby */
    bool behind;     /* with a slow bucket and scheduled backups */
    uint32_t tiered; /* partitions, as a mask */
    /* Set by the watch. */
    uint64_t bootstrap_id;
    struct sim_tier_record records[SIM_MIRROR_PARTITIONS];
    /* Offsets of records whose commit was acknowledged when the last backup began, or -1. */
    int64_t backup_commits[SIM_MIRROR_PARTITIONS][SIM_TXN_WRITERS];
    /* Set by the run. */
    bool had_faults; /* other than the bucket's */
    struct sim_mirror_writers *writers;
    struct sim_tier_backup restored;
};

/* Whether the partition has SIM_TIER_RETENTION_MS. Each return from the trash pauses that. */
static inline bool sim_tier_expires(const struct sim_tier *t, uint32_t partition)
{
    return t->m.expires &&
           (partition == SIM_MIRROR_TRIMMED ||
            (partition == SIM_MIRROR_LATE && t->upset == SIM_TIER_TRASH && !t->mixed));
}

static inline struct sim_tier *sim_tier_of(const struct sim_mirror_actor *a)
{
    return (struct sim_tier *)a->mirror;
}

/* ---- sim_tier_watch.c: fills the ledgers, and checks tier records and local starts ---- */

struct sim_tier_watch *sim_tier_watch_new(struct sim_tier *t);
void sim_tier_watch_free(struct sim_tier_watch *w);
/* Of the newest image that any node has had. */
uint64_t sim_tier_watch_index(const struct sim_tier_watch *w);
/* The log that this leader epoch belongs to, or NULL. Valid until the watch is freed. */
struct sim_tier_log *sim_tier_log_of(const struct sim_tier_watch *w, uint32_t partition,
                                     const struct kb_uuid *topic_id, int32_t leader_epoch);
/* Likewise for the source's newest image. NULL if that lacks the partition, or the log has not
 * begun. */
struct sim_tier_log *sim_tier_log_now(const struct sim_tier_watch *w, uint32_t partition);

/* ---- sim_tier_objects.c: backups, and which objects are needed ---- */

struct sim_tier_objects *sim_tier_objects_new(struct sim_tier *t, const struct sim_tier_watch *w);
void sim_tier_objects_free(struct sim_tier_objects *o);
/* For each newer image of the source, after the watch has taken its tier records. */
void sim_tier_objects_take(struct sim_tier_objects *o, const struct meta_image *image);
/* NULL unless it has been written. Valid until the next event. */
const struct sim_tier_backup *sim_tier_objects_backup(const struct sim_tier_objects *o,
                                                      uint64_t sequence);
/* The key of an object of the source that nothing needs, or NULL. Valid until the next event. */
const char *sim_tier_objects_garbage(struct sim_tier_objects *o);
/* The watch owns them. */
struct sim_tier_objects *sim_tier_watch_objects(const struct sim_tier_watch *w);

/* ---- sim_tier_damage.c: lost and corrupt objects, until the run is calm ---- */

/* Free it with kb_free. */
struct sim_tier_damage *sim_tier_damage_new(struct sim_tier *t, const struct sim_tier_watch *w,
                                            uint64_t seed);
void sim_tier_damage_tick(struct sim_tier_damage *d);
/* No tier refers to a damaged object, and exactly those backups that do are marked. */
bool sim_tier_damage_has_healed(const struct sim_tier_damage *d);

/* ---- sim_tier_behind.c: a bucket that is slower than the producers ---- */

/* Slows the bucket down, and returns the state of the checks. Free it with kb_free. */
struct sim_tier_behind *sim_tier_behind_new(struct sim_tier *t, const struct sim_tier_watch *w);
/* Checks the lags and the backups, as long as only the bucket has had faults. */
void sim_tier_behind_tick(struct sim_tier_behind *b);
/* Lifts the limit on the bucket's rate. The brokers' delays stay. */
void sim_tier_behind_recover(struct sim_tier_behind *b);
/* Whether the backlog from the time of sim_tier_behind_recover is uploaded, and the first backup
 * has left the bucket. */
bool sim_tier_behind_has_caught_up(const struct sim_tier_behind *b);

/* ---- sim_tier_readers.c: a consumer of each isolation level ---- */

/* The readers read the source's topics or, with `restored`, the topics that t->restored becomes on
 * this side. */
struct sim_tier_readers *sim_tier_readers_new(struct sim_tier *t, const struct sim_tier_watch *w,
                                              struct sim_mirror_side *side, bool restored);
void sim_tier_readers_free(struct sim_tier_readers *rs);
void sim_tier_readers_tick(struct sim_tier_readers *rs);
/* Makes the readers read everything again, without further seeks. */
void sim_tier_readers_rewind(struct sim_tier_readers *rs);
bool sim_tier_readers_are_at_end(const struct sim_tier_readers *rs);
/* Responses with records; with `remote`, only those from below a local start. */
uint64_t sim_tier_readers_count(const struct sim_tier_readers *rs, bool remote);
/* What the partition is on this side after the restore; NULL if its image lacks that. */
const struct meta_partition *sim_tier_restored_partition(const struct sim_tier *t,
                                                         const struct sim_mirror_side *side,
                                                         uint32_t partition);

/* ---- sim_tier_group.c: a group that commits, and continues after the restore (P51) ---- */

struct sim_tier_group *sim_tier_group_new(struct sim_tier *t, const struct sim_tier_watch *w,
                                          struct sim_mirror_side *side, bool restored);
void sim_tier_group_free(struct sim_tier_group *g);
void sim_tier_group_tick(struct sim_tier_group *g);
/* Whether the group has committed an offset for each of its partitions, or has fetched each
 * restored one. */
bool sim_tier_group_is_through(const struct sim_tier_group *g);

/* ---- sim_tier_brokers.c: a mixed run wipes a node, moves replicas and retires a broker ---- */

/* Wipes the node, so all ISRs must be full. The retirement begins within duration_ms. */
struct sim_tier_brokers *sim_tier_brokers_new(struct sim_tier *t, uint64_t duration_ms);
void sim_tier_brokers_free(struct sim_tier_brokers *b);
void sim_tier_brokers_tick(struct sim_tier_brokers *b);
/* The broker is unregistered, and each partition is on the three others. */
bool sim_tier_brokers_are_settled(const struct sim_tier_brokers *b);
/* Adds to counts by enum sim_fault. */
void sim_tier_brokers_count_faults(const struct sim_tier_brokers *b, uint64_t *faults);

/* ---- sim_tier_standby.c: the target of a mixed run mirrors the source ---- */

/* Before the source has records. Sets t->m.check. */
struct sim_tier_standby *sim_tier_standby_new(struct sim_tier *t, const struct sim_tier_watch *w);
void sim_tier_standby_free(struct sim_tier_standby *s);
/* After the operator's tick, which may delete records. */
void sim_tier_standby_tick(struct sim_tier_standby *s);
/* The log may have grown. Does nothing without a standby. */
void sim_tier_standby_take(struct sim_tier *t, struct sim_tier_log *log);
/* Once the source's clients have stopped: it has caught up, is promoted, and has been read. */
bool sim_tier_standby_is_done(const struct sim_tier_standby *s);

/* ---- sim_tier_operator.c: topics, DeleteRecords and backups ---- */

struct sim_tier_operator *sim_tier_operator_new(struct sim_tier *t, const struct sim_tier_watch *w);
void sim_tier_operator_free(struct sim_tier_operator *o);
void sim_tier_operator_tick(struct sim_tier_operator *o);
/* The run's upset may begin. */
void sim_tier_operator_upset(struct sim_tier_operator *o);
/* All topics exist with full ISRs, and no unclean election is under way. */
bool sim_tier_operator_is_settled(const struct sim_tier_operator *o);
/* The sequence of the last backup if it is done and complete, and no other one runs; else 0. */
uint64_t sim_tier_operator_backup(const struct sim_tier_operator *o);

#endif
