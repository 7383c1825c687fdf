#ifndef GROUP_SHARD_H
#define GROUP_SHARD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "coordinator/groups/consumer/options.h"
#include "coordinator/groups/effects.h"
#include "coordinator/groups/streams/options.h"
#include "proto/base/arena.h"
#include "proto/base/bytes.h"
#include "proto/base/uuid.h"
#include "proto/kafka/error.h"
#include "proto/kafka/messages.h"
#include "coordinator/common/clock.h"
#include "coordinator/common/holdings.h"

/* The groups and offsets of one led partition of __consumer_offsets. Pure: no
 * clock, I/O, threads or rand. One owner; not thread-safe.
 *
 * Command -> records -> replay. A handler never changes what is replicated; it gives records. The
 * caller, before it calls the shard again, in this order:
 *   1. appends the records of the effects to the partition's log as ONE batch (as several, in
 * order, only when they are more than a log takes at once: many offsets, or their tombstones),
 *   2. calls group_shard_replay for each of them, in order (group_effects_replay does it),
 *   3. keeps the replies of the effects, and whatever the handler answered, until that batch is
 *      committed - or, without records, until everything replayed before is (rule 6.3).
 * When an append fails or the lead is lost, the shard is freed: it has replayed what may not be in
 * the log. group_shard_free answers everything that is parked.
 *
 * Replicated: group metadata (generation, members, assignments) and offsets. Not replicated (6.8):
 * sessions, member ids handed out, parked requests, the rebalance under way. After a load each
 * member has its full session; a generation without assignments loads as rebalancing (6.9).
 *
 * Strings and bytes of requests are borrowed for the call. Member metadata and assignments are
 * opaque and handed on as they came. */
struct group_shard;

/* Find the topic by *name, or by *id when name is null; fill in the other and the number of its
 * partitions. The name is valid until the handler returns. False: there is no such topic. */
typedef bool group_topic_fn(void *arg, struct kw_str *name, struct kb_uuid *id,
                            int32_t *ret_partitions);

enum group_topic_past {
    GROUP_TOPIC_ORDINARY, /* it was never deleted, or is gone for good */
    GROUP_TOPIC_IN_TRASH,
    GROUP_TOPIC_RESTORED,
};

/* The value that a group sets for a config, or NULL. Valid as above. */
typedef const char *group_config_fn(void *arg, struct kw_str group_id, const char *name);

/* What all shards of a broker hold together, and the limit; the caller's, outlives the shards. */
struct group_memory {
    size_t used_bytes;
    size_t limit_bytes;
    size_t floor_bytes;             /* the least that was used since a shard was last loaded */
    struct coord_holdings families; /* bytes of all groups */
    /* Bytes of the groups that were created in the reserve: by family, application and address. */
    struct coord_holdings reserve;
};

/* Two hashes of who sent a command. */
struct group_sender {
    uint32_t application;
    uint32_t address;
};

struct group_options {
    uint32_t session_min_ms;      /* group.min.session.timeout.ms */
    uint32_t session_max_ms;      /* group.max.session.timeout.ms */
    uint32_t initial_delay_ms;    /* group.initial.rebalance.delay.ms */
    uint32_t new_member_join_ms;  /* a parked JoinGroup of a new member is given up after this */
    uint32_t members_max;         /* group.max.size */
    uint32_t share_session_ms;    /* group.share.session.timeout.ms */
    uint32_t share_heartbeat_ms;  /* group.share.heartbeat.interval.ms */
    uint32_t share_members_max;   /* group.share.max.size */
    uint64_t offset_retention_ms; /* offsets.retention.minutes */
    uint64_t expiry_interval_ms;  /* offsets.retention.check.interval.ms */
    uint32_t offset_metadata_max; /* offset.metadata.max.bytes */
    uint64_t seed;                /* for member ids: random for each shard */
    group_topic_fn *topic;        /* NULL: every topic exists */
    /* The name of the index-th topic in name order; null past the last. NULL: no topics. */
    struct kw_str (*topic_at)(void *arg, size_t index);
    group_config_fn *config; /* NULL: no group has configs */
    /* NULL: there is no trash. For a restored topic, *ret_name gets its present name. */
    enum group_topic_past (*topic_past)(void *arg, const struct kb_uuid *id,
                                        struct kw_str *ret_name);
    /* The length of the broker's longest pause in about the last minute. May be NULL. */
    uint64_t (*recent_pause_ms)(void *arg);
    /* Whether a mirror still writes the topic. NULL: there are no mirrors. */
    bool (*topic_is_mirrored)(void *arg, const struct kb_uuid *id);
    void *topic_arg;           /* for these five */
    uint64_t first_connection; /* those of lower numbers are older than the shard */
    struct consumer_options consumer;
    struct streams_options streams;
    /* Limits on what clients can make us keep. */
    size_t group_bytes_max;      /* members or assignments of one group: GROUP_MAX_SIZE_REACHED */
    size_t protocols_bytes_max;  /* the same for the protocols of all its classic members */
    size_t shard_bytes_max;      /* of all groups and offsets: COORDINATOR_NOT_AVAILABLE */
    struct group_memory *memory; /* the same over all shards; NULL: no such limit */
    size_t commit_bytes_max;     /* records of one OffsetCommit: INVALID_COMMIT_OFFSET_SIZE */
    uint32_t groups_max;
    uint32_t parked_max;    /* parked requests and member ids handed out */
    uint32_t protocols_max; /* of one JoinGroup */
};
/* Kafka's defaults, but an initial delay of 100 ms; seed 0, no topic lookup. */
void group_options_init(struct group_options *o);

/* An empty shard that takes only replay until group_shard_loaded. Copies options. */
struct group_shard *group_shard_new(const struct group_options *options);
/* Free. Everything parked is answered with error in fx->replies (fx NULL: without an answer). NULL
 * accepted; returns NULL. */
struct group_shard *group_shard_free(struct group_shard *s, enum kw_error error,
                                     struct coord_effects *fx);

/* Say who sends the next command, and for which group. Only then can that command create a group in
 * the reserve of the memory. */
void group_shard_set_sender(struct group_shard *s, struct kw_str group_id,
                            struct group_sender sender);
/* Whether the sender of the last command has more than its part of the memory. */
bool group_shard_sender_is_hoarding(const struct group_shard *s);

enum group_replay_result {
    GROUP_REPLAY_DONE = 0,
    GROUP_REPLAY_IGNORED, /* a key or value of a version that is not ours */
};
/* Apply one record: a pure function of the shard's replicated state and the record. value.data
 * NULL deletes. A group_replay_result, or -KB_ECORRUPT (nothing changed). */
int group_shard_replay(struct group_shard *s, struct kb_view key, struct kb_view value);
/* The same for a record of a transaction: an offset stays pending until the producer's marker.
 * Tombstones and other records are ignored. */
int group_shard_replay_txn(struct group_shard *s, int64_t producer_id, struct kb_view key,
                           struct kb_view value);
/* Apply a transaction marker. Of two offsets for a partition the later record wins, whatever the
 * order of their markers, as in compaction. */
void group_shard_replay_marker(struct group_shard *s, int64_t producer_id, bool commit);
/* The log is replayed up to its end: sessions start, timers run, handlers may be called. */
void group_shard_loaded(struct group_shard *s, struct coord_now now, struct coord_effects *fx);
/* Replay the records of fx in order (step 2 above). */
void group_effects_replay(struct group_shard *s, const struct coord_effects *fx);

/* Replaces the option offset_retention_ms. */
void group_shard_set_retention(struct group_shard *s, uint64_t retention_ms);
/* Timers. Call at or after group_shard_deadline; work is sliced: the next deadline may be now. */
void group_shard_tick(struct group_shard *s, struct coord_now now, struct coord_effects *fx);
/* Monotonic; UINT64_MAX = none. */
uint64_t group_shard_deadline(const struct group_shard *s);

/* ---- membership ------------------------------------------------------------------------------ */

/* Who asks. token is not 0 and is unique among parked requests. */
struct group_caller {
    uint64_t token;
    int16_t version; /* of the API */
    struct kw_str client_id;
    struct kw_str client_host;
};
/* The answer comes in fx->replies of this or of a later call, exactly once per token. */
void group_shard_join(struct group_shard *s, struct coord_now now,
                      const struct group_caller *caller, const struct kw_join_group_request *req,
                      struct coord_effects *fx);
void group_shard_sync(struct group_shard *s, struct coord_now now,
                      const struct group_caller *caller, const struct kw_sync_group_request *req,
                      struct coord_effects *fx);
/* Nobody waits for this token any more (its connection closed). The member stays, with its session
 * counting from now. As in Kafka, its join still counts. No reply will come. */
void group_shard_forget(struct group_shard *s, struct coord_now now, uint64_t token,
                        struct coord_effects *fx);
enum kw_error group_shard_heartbeat(struct group_shard *s, struct coord_now now,
                                    const struct kw_heartbeat_request *req);
/* Fills *ret for req's version. 0, or -KB_ENOMEM when the arena refused: nothing happened. */
int group_shard_leave(struct group_shard *s, struct coord_now now, int16_t version,
                      const struct kw_leave_group_request *req, struct kb_arena *arena,
                      struct kw_leave_group_response *ret, struct coord_effects *fx);

/* ---- offsets --------------------------------------------------------------------------------- */

/* Fills *ret; topics by name or, from v10, by id. 0, or -KB_ENOMEM: nothing happened. */
int group_shard_commit(struct group_shard *s, struct coord_now now, int16_t version,
                       const struct kw_offset_commit_request *req, struct kb_arena *arena,
                       struct kw_offset_commit_response *ret, struct coord_effects *fx);
/* TxnOffsetCommit, given as the equivalent OffsetCommit. fx is empty. The caller has verified that
 * this partition is in the producer's transaction. */
int group_shard_commit_txn(struct group_shard *s, struct coord_now now, int16_t version,
                           struct coord_producer producer,
                           const struct kw_offset_commit_request *req, struct kb_arena *arena,
                           struct kw_offset_commit_response *ret, struct coord_effects *fx);
/* Connections are numbered in the order of their opening. True when the member that sent req may
 * have given this one up: it has committed on a later one, or it came with the load, as this one is
 * from before, and has not committed since. False for who is no member. Changes nothing. */
bool group_shard_has_moved_on(struct group_shard *s, const struct kw_offset_commit_request *req,
                              uint64_t connection);
/* Note that req came on this connection, and is heard. */
void group_shard_note_connection(struct group_shard *s, const struct kw_offset_commit_request *req,
                                 uint64_t connection);
/* Its sender may commit, and it would lower an offset. Changes nothing. */
bool group_shard_rewinds(struct group_shard *s, int16_t version,
                         const struct kw_offset_commit_request *req);
/* The answer that gives each partition of req this error. 0 or -KB_ENOMEM. */
int group_commit_refuse(const struct kw_offset_commit_request *req, enum kw_error error,
                        struct kb_arena *arena, struct kw_offset_commit_response *ret);
/* One group of OffsetFetch v8 and up (older requests ask the same for their one group); topics
 * NULL: all offsets of the group. by_id: v10, topics are named by id. 0 or -KB_ENOMEM. */
int group_shard_fetch(struct group_shard *s, const struct kw_offset_fetch_request_group *req,
                      bool by_id, struct kb_arena *arena,
                      struct kw_offset_fetch_response_group *ret);
/* For require_stable: in a response of group_shard_fetch, replace each offset that an open
 * transaction may still change by UNSTABLE_OFFSET_COMMIT.
 * Returns whether there was one. */
bool group_shard_hide_unstable(struct group_shard *s, bool by_id,
                               struct kw_offset_fetch_response_group *response);
int group_shard_delete_offsets(struct group_shard *s, const struct kw_offset_delete_request *req,
                               struct kb_arena *arena, struct kw_offset_delete_response *ret,
                               struct coord_effects *fx);
/* A record that changes nothing (it deletes the metadata of the group "", which cannot exist): its
 * commit proves that this coordinator still led after it was appended (rule 6.10). */
void group_shard_prove(struct group_shard *s, struct coord_effects *fx);
/* The topic was deleted, purged or restored: its offsets follow it, in all groups. id zero:
 * whatever its id. What happened while nobody coordinated is found by the pass over the offsets
 * that a load begins with. */
void group_shard_topic_deleted(struct group_shard *s, struct kw_str name, const struct kb_uuid *id,
                               struct coord_effects *fx);
/* The same later, when records cannot be appended now: a pass over all offsets begins at the next
 * tick, which is due now. */
void group_shard_topics_changed(struct group_shard *s, struct coord_now now);
/* Topics or partitions were created or deleted. Groups that the broker assigns notice it at their
 * next heartbeat. */
void group_shard_metadata_changed(struct group_shard *s);

/* ---- administration -------------------------------------------------------------------------- */

int group_shard_describe(struct group_shard *s, int16_t version, struct kw_str group_id,
                         struct kb_arena *arena, struct kw_describe_groups_response_group *ret);
/* Appends to *groups (an arena array of *count elements) what the filters let through. */
int group_shard_list(struct group_shard *s, const struct kw_list_groups_request *req,
                     struct kb_arena *arena, struct kw_list_groups_response_group **groups,
                     int32_t *count);
/* KW_NONE: the group and its offsets go with the records of fx. */
enum kw_error group_shard_delete(struct group_shard *s, struct kw_str group_id,
                                 struct coord_effects *fx);

/* ---- inspection ------------------------------------------------------------------------------ */

/* Not replicated: it covers the time since the shard was loaded. */
struct group_rebalance_info {
    const char *reason; /* static text; NULL if there was no rebalance */
    int64_t wall_ms;
    uint64_t count;
};
/* For any type of group. All zero for an unknown one. */
struct group_rebalance_info group_shard_last_rebalance(struct group_shard *s,
                                                       struct kw_str group_id);

struct group_shard_stats {
    size_t groups;
    size_t members;
    size_t offsets;
    size_t parked;
    size_t bytes;
};
void group_shard_stats(const struct group_shard *s, struct group_shard_stats *ret);
/* The replicated state as text, groups in order of their ids, for tests and `log dump`. */
void group_shard_dump(const struct group_shard *s, struct kb_buf *ret);

#endif
