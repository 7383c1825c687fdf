#ifndef GROUP_GROUP_H
#define GROUP_GROUP_H

/* What the files of this folder and its sub-folders share.
 * A classic group has two halves: the image, changed by replay alone
 * (image.c), and the live half, changed by handlers and timers (member.c, rebalance.c, join.c,
 * sync.c). In Stable and CompletingRebalance both hold the same members. */

#include <uthash.h>

#include "coordinator/groups/shard.h"
#include "coordinator/groups/text.h"
#include "coordinator/groups/type.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/map.h"
#include "proto/base/mem.h"
#include "proto/base/prng.h"

/* Every group has its own tables, mostly with one or two entries. With uthash's 32 initial buckets
 * they would be larger than the group. */
#undef HASH_INITIAL_NUM_BUCKETS
#undef HASH_INITIAL_NUM_BUCKETS_LOG2
#define HASH_INITIAL_NUM_BUCKETS 4U
#define HASH_INITIAL_NUM_BUCKETS_LOG2 2U

/* The memory limit counts heap use, so the allocator's average overhead is charged too. */
#define GROUP_ALLOCATION_BYTES ((size_t)20)
#define GROUP_TABLE_BYTES                                                                          \
    (sizeof(UT_hash_table) + HASH_INITIAL_NUM_BUCKETS * sizeof(UT_hash_bucket) +                   \
     2 * GROUP_ALLOCATION_BYTES)
#define GROUP_TOPIC_BYTES (sizeof(struct group_topic) + 3 * GROUP_ALLOCATION_BYTES)
#define GROUP_MEMBER_OVERHEAD_BYTES (6 * GROUP_ALLOCATION_BYTES)

/* ---- image: replicated
 * ------------------------------------------------------------------------------- */

struct group_image_member {
    UT_hash_handle hh; /* by id */
    struct kw_str id;
    struct kw_str instance_id;
    struct kw_str client_id;
    struct kw_str client_host;
    int32_t rebalance_timeout_ms;
    int32_t session_timeout_ms;
    struct kw_bytes subscription;
    struct kw_bytes assignment;
};
struct group_image {
    struct kw_str protocol_type;
    int32_t generation;
    struct kw_str protocol; /* null when nobody is in */
    struct kw_str leader;
    int64_t state_wall_ms;              /* when it entered the state; -1 unknown */
    struct group_image_member *members; /* in the record's order */
    size_t bytes;
};

/* An offset from a mirror has no leader epoch, because those of its source mean nothing here. The
 * field tells its origin instead, and clients see -1. */
enum {
    GROUP_EPOCH_MIRRORED = INT32_MIN,
    GROUP_EPOCH_RELEASED, /* it is no longer mirrored, and its retention has begun */
};
static inline int32_t group_client_epoch(int32_t leader_epoch)
{
    return leader_epoch <= GROUP_EPOCH_RELEASED ? -1 : leader_epoch;
}

/* One offset, unpacked. The metadata is borrowed until the next replay. */
struct group_offset {
    int32_t partition;
    int32_t leader_epoch;
    int64_t offset;
    int64_t commit_wall_ms;
    int64_t expire_wall_ms;  /* -1: by retention */
    int64_t changed_wall_ms; /* of the last commit that moved it, or later; not in the record */
    struct kb_uuid topic_id;
    struct kw_str metadata;
};
struct group_topic {
    UT_hash_handle hh; /* by name */
    struct kw_str name;
    struct kb_uuid id;                  /* of the offsets that have no extra */
    struct group_offset_entry *entries; /* by partition; read with group_offset_at */
    struct group_offset_extra **extras; /* parallel to entries, or NULL */
    size_t count;
    size_t capacity;
};

/* ---- the live half
 * ------------------------------------------------------------------------------------ */

enum group_state {
    GROUP_EMPTY,
    GROUP_PREPARING,  /* members join */
    GROUP_COMPLETING, /* the generation is made; its leader assigns */
    GROUP_STABLE,
    GROUP_STATE_COUNT_
};
const char *group_state_name(enum group_state state); /* Kafka's */

struct group_protocol {
    struct kw_str name;
    struct kw_bytes metadata;
};
struct group_committer {
    bool is_loaded;      /* joined at an earlier coordinator */
    uint64_t connection; /* the latest on which it has committed here; 0 = none */
};
struct group_member {
    UT_hash_handle hh;          /* of the group, by id; order of arrival */
    UT_hash_handle hh_instance; /* of static members */
    struct group *group;
    struct kw_str id;
    struct kw_str instance_id; /* null: dynamic */
    struct kw_str client_id;
    struct kw_str client_host;
    int32_t rebalance_timeout_ms;
    int32_t session_timeout_ms;
    struct group_protocol *protocols; /* in order of preference */
    size_t protocols_count;
    size_t protocols_bytes;
    uint64_t join_token; /* parked JoinGroup; 0 = none */
    bool joining;        /* rejoined in this rebalance and waits for its end */
    uint64_t sync_token; /* parked SyncGroup; 0 = none */
    bool is_new;         /* has not been told its generation yet: cannot send heartbeats */
    bool pending_sync;   /* got its JoinGroup answer, has not sent SyncGroup */
    bool is_stranded;    /* was loaded, and has not reached this coordinator yet */
    struct group_committer committer;
    uint64_t session_deadline_ms;
    struct kw_bytes fresh_assignment; /* borrowed, during the leader's SyncGroup only */
};
/* A member id handed out with MEMBER_ID_REQUIRED that has not come back. */
struct group_pending {
    UT_hash_handle hh;
    struct kw_str id;
    uint64_t deadline_ms;
};

struct group {
    UT_hash_handle hh; /* of the shard, by id */
    TAILQ_ENTRY(group) entries;
    struct group_shard *shard;
    struct kw_str id;

    const struct group_type *type;               /* NULL: classic */
    void *typed;                                 /* the state of that type */
    struct group_rebalance_info *last_rebalance; /* NULL before the first */

    struct group_image *image; /* NULL: no metadata record */
    struct group_topic *topics;
    size_t offsets_count;
    struct group_unstable *unstable; /* partitions with offsets in open transactions */

    enum group_state state;
    bool initial; /* PREPARING that began in EMPTY: ends by its timer alone */
    bool new_member_added;
    bool in_reserve; /* it counts towards the rations of its creator */
    struct group_sender creator;
    uint32_t joining_count;
    uint32_t initial_left_ms; /* how much the initial delay may still be extended */
    struct kw_str protocol_type;
    size_t protocols_bytes; /* of all members */
    struct group_member *members;
    struct group_member *statics;
    struct group_member *leader;
    struct group_pending *pending;
    uint64_t join_deadline_ms; /* UINT64_MAX: none */
    uint64_t sync_deadline_ms;

    uint64_t deadline_ms; /* nothing is due before; its key in the heap */
    size_t heap_index;    /* SIZE_MAX: not in it */
    uint64_t empty_since_ms;
};
TAILQ_HEAD(group_list, group);

struct group_parked {
    struct group_member *member;
    enum group_reply_kind kind;
};

/* On whose behalf a command takes memory. */
struct group_claim {
    bool exists; /* implies options.memory */
    uint32_t family;
    struct group_sender sender;
};

struct group_shard {
    struct group_options options;
    struct kb_prng prng;
    struct group *groups; /* by id */
    struct group_list list;
    struct group_timer_heap {
        struct group **items;
        size_t count;
        size_t capacity;
    } heap;
    struct kb_map parked;       /* token -> struct group_parked */
    struct kb_map transactions; /* by producer id (txn_offsets.c) */
    size_t members_count;
    size_t offsets_count;
    size_t pending_count;
    size_t bytes;
    size_t charged_bytes; /* of options.memory */
    struct group_claim claim, next_claim;
    bool loaded;
    uint64_t topics_version;   /* starts at 1; rises when topics or partitions come or go */
    struct group *expiry_next; /* where the pass over the offsets goes on; NULL: none under way */
    uint64_t expiry_deadline_ms;
    size_t owed_records; /* records given out and not replayed yet */
};

/* ---- shard.c
 * --------------------------------------------------------------------------------------- */

struct group *group_find(struct group_shard *s, struct kw_str id);
/* NULL at the limit of groups. */
struct group *group_find_or_add(struct group_shard *s, struct kw_str id);
struct group *group_add(struct group_shard *s, struct kw_str id);
/* Free the group if nothing is known of it: no record, no offsets, no members, no pending ids. */
void group_drop_if_nothing(struct group *g);
/* Every handler begins with it. */
void group_handler_begin(struct group_shard *s);
struct kw_str group_str_dup(struct kw_str s);
void group_str_free(struct kw_str *s);
bool group_id_valid(struct kw_str id); /* neither null nor empty */

/* ---- memory.c ---- */

/* Change the shard's bytes on behalf of g. */
void group_bytes_add(const struct group *g, size_t bytes);
void group_bytes_remove(const struct group *g, size_t bytes);
/* Call once, before the group has any bytes. */
void group_set_creator(struct group *g);
/* Bring the memory that all shards share up to date with this one. */
void group_charge(struct group_shard *s);
/* Do this many more bytes fit without the reserve? */
bool group_has_spare_room(struct group_shard *s, size_t bytes);
/* May the present command add this many bytes to g (NULL: a new group)? */
bool group_has_room(struct group_shard *s, const struct group *g, size_t bytes);
/* The same for members and assignments. A group in the log may use the whole reserve for them, or
 * it could not end a rebalance. */
bool group_has_room_for_members(struct group_shard *s, const struct group *g, size_t bytes);
/* The same for one more member, without which a rebalance can end. */
bool group_has_room_for_newcomer(struct group_shard *s, const struct group *g, size_t bytes);

/* ---- heap.c: groups by deadline
 * -------------------------------------------------------------------- */

/* Move a group's deadline forward if this is earlier. */
void group_heap_want(struct group *g, uint64_t deadline_ms);
void group_heap_set(struct group *g, uint64_t deadline_ms); /* UINT64_MAX takes it out */
struct group *group_heap_first(const struct group_shard *s);
void group_heap_release(struct group_shard *s);

/* ---- effects.c
 * ------------------------------------------------------------------------------------- */

/* Record that this call hit a limit. Returns the error that the client gets for it. */
enum kw_error group_limit_hit(struct coord_effects *fx, enum group_limit limit, uint64_t value);
struct group_reply *group_reply_new(struct coord_effects *fx, enum group_reply_kind kind,
                                    uint64_t token);
struct kw_str group_reply_str(struct group_reply *r, struct kw_str s);
struct kw_bytes group_reply_bytes(struct group_reply *r, struct kw_bytes b);
/* fx NULL: nobody is answered. */
void group_reply_join_error(struct coord_effects *fx, uint64_t token, struct kw_str member_id,
                            enum kw_error error);
void group_reply_sync_error(struct coord_effects *fx, uint64_t token, enum kw_error error);

/* ---- records.c
 * ------------------------------------------------------------------------------------- */

enum group_assignments {
    GROUP_ASSIGN_NONE,  /* a generation begins */
    GROUP_ASSIGN_IMAGE, /* as they are, but for one member whose id changed */
    GROUP_ASSIGN_FRESH, /* what the leader's SyncGroup says */
};
/* The group's record, made from its live members. */
struct group_record_source {
    enum group_assignments assignments;
    struct kw_str replaced_id; /* IMAGE: this former id ... */
    struct kw_str new_id;      /* ... is now this one */
    int32_t generation;
    struct kw_str protocol;
    int64_t wall_ms;
};
void group_record_metadata(struct group *g, const struct group_record_source *source,
                           struct coord_effects *fx);
void group_record_metadata_value(struct group *g, const struct kw_group_metadata_value *value,
                                 struct coord_effects *fx);
void group_record_metadata_tombstone(struct group *g, struct coord_effects *fx);
void group_record_offset(struct group *g, struct kw_str topic, const struct group_offset *o,
                         struct coord_effects *fx);
void group_record_offset_tombstone(struct group *g, struct kw_str topic, int32_t partition,
                                   struct coord_effects *fx);
/* Tombstones for all offsets of the group. */
void group_record_offsets_tombstones(struct group *g, struct coord_effects *fx);

/* ---- image.c, offset_table.c
 * --------------------------------------------------------------------------------------- */

void group_image_replace(struct group *g, const struct kw_group_metadata_value *value);
void group_image_remove(struct group *g);
void group_offset_put(struct group *g, struct kw_str topic, int32_t partition,
                      const struct kw_offset_commit_value *value);
void group_offset_remove(struct group *g, struct kw_str topic, int32_t partition);
const struct group_topic *group_topic_find(const struct group *g, struct kw_str topic);
struct group_offset group_offset_at(const struct group_topic *t, size_t index);
bool group_offset_find(const struct group *g, struct kw_str topic, int32_t partition,
                       struct group_offset *ret);
void group_image_release(struct group *g); /* metadata and offsets */
static inline int32_t group_generation(const struct group *g)
{
    return g->image != NULL ? g->image->generation : 0;
}
const struct group_image_member *group_image_member(const struct group *g, struct kw_str id);

/* ---- txn_offsets.c ---- */

/* At most this is charged for a pending offset, plus its topic name and metadata. */
enum { GROUP_TXN_OFFSET_BYTES = 512 };
/* For replay: a transactional record, and a plain record or tombstone. */
void group_txn_offset_put(struct group *g, int64_t producer_id, struct kw_str topic,
                          int32_t partition, const struct kw_offset_commit_value *value);
void group_txn_offsets_supersede(struct group *g, struct kw_str topic, int32_t partition);
void group_txn_offsets_release(struct group *g);
bool group_offset_is_unstable(const struct group *g, struct kw_str topic, int32_t partition);
/* Add tombstones for the pending offsets of this topic id, or of all topics if it is NULL. */
void group_txn_offsets_delete(struct group *g, const struct kb_uuid *topic_id,
                              struct coord_effects *fx);

/* ---- member.c
 * -------------------------------------------------------------------------------------- */

struct group_member *group_member_find(const struct group *g, struct kw_str id);
struct group_member *group_member_find_static(const struct group *g, struct kw_str instance_id);
struct group_member *group_member_add(struct group *g, struct kw_str id,
                                      const struct group_caller *caller,
                                      const struct kw_join_group_request *req);
struct group_member *group_member_load(struct group *g, const struct group_image_member *from);
/* What a (re)join brings: protocols and timeouts. */
void group_member_update(struct group_member *m, int16_t version,
                         const struct kw_join_group_request *req);
/* Parked requests of the member are answered with error. */
void group_member_remove(struct group_member *m, enum kw_error error, struct coord_effects *fx);
/* The same static member under a new id; whoever waits under the old one is fenced. */
void group_member_replace(struct group_member *m, struct kw_str new_id,
                          const struct group_caller *caller, struct coord_effects *fx);
/* Same protocols in the same order with the same metadata. */
bool group_member_matches(const struct group_member *m, const struct kw_join_group_request *req);
const struct group_protocol *group_member_protocol(const struct group_member *m,
                                                   struct kw_str name);
void group_member_session_restart(struct group_member *m, struct coord_now now);
/* For a rebalance: shortens the session if the broker has just been paused for about that long. */
void group_member_hurry(struct group_member *m, struct coord_now now);
/* The member is alive as long as it waits for us. */
bool group_member_waits(const struct group_member *m);
void group_member_park(struct group_member *m, enum group_reply_kind kind, uint64_t token,
                       struct coord_effects *fx);
uint64_t group_member_unpark(struct group_member *m, enum group_reply_kind kind);
/* UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID or KW_NONE. */
enum kw_error group_member_check(const struct group *g, struct kw_str id,
                                 struct kw_str instance_id);
size_t group_members_count(const struct group *g);
int32_t group_rebalance_timeout_ms(const struct group *g);
/* The protocol all members support that most members like best; null when there is none. */
struct kw_str group_select_protocol(const struct group *g);
bool group_supports(const struct group *g, const struct kw_join_group_request *req);
size_t group_protocols_bytes(const struct kw_join_group_request *req);
struct group_pending *group_pending_find(const struct group *g, struct kw_str id);
void group_pending_add(struct group *g, struct kw_str id, uint64_t deadline_ms);
void group_pending_remove(struct group *g, struct group_pending *p);
void group_live_release(struct group *g, enum kw_error error, struct coord_effects *fx);

/* ---- rebalance.c
 * ----------------------------------------------------------------------------------- */

/* Begin a rebalance, unless one has begun. */
void group_rebalance(struct group *g, struct coord_now now, const char *reason,
                     struct coord_effects *fx);
/* The end of each handler that touched the members: end the join phase if everybody is there. */
void group_settle(struct group *g, struct coord_now now, struct coord_effects *fx);
/* A member is gone: the others must share anew. */
void group_member_gone(struct group *g, struct coord_now now, const char *reason,
                       struct coord_effects *fx);
void group_set_state(struct group *g, enum group_state to);
/* Whatever is due by now. */
void group_timers_run(struct group *g, struct coord_now now, struct coord_effects *fx);
/* After a load. */
void group_start(struct group *g, struct coord_now now, struct coord_effects *fx);
/* Drop the live state, as the group changes its type. Waiting members are told to join again. */
void group_stop(struct group *g, struct coord_effects *fx);
/* All that want to sync have done so. */
void group_sync_received(struct group_member *m);
/* A successful JoinGroup answer. with_members: it leads and gets the list. */
struct group_reply *group_answer_join(const struct group_member *m, uint64_t token,
                                      int32_t generation, struct kw_str protocol, bool with_members,
                                      struct coord_effects *fx);

/* ---- expire.c
 * -------------------------------------------------------------------------------------- */

void group_expiry_tick(struct group_shard *s, struct coord_now now, struct coord_effects *fx);

/* ---- mirrored.c: for the expiry pass ---- */

/* The group has an offset that a mirror keeps, so none of its offsets expires. */
bool group_is_mirrored(const struct group *g);
/* If the mirror that wrote o has ended, restart o's retention and return true. */
bool group_mirror_release(struct group *g, struct kw_str topic, const struct group_offset *o,
                          struct coord_now now, struct coord_effects *fx);

/* ---- subscription.c
 * -------------------------------------------------------------------------------- */

/* The topics that the last generation consumes, by the consumer protocol's subscriptions. */
struct group_subscriptions {
    struct group_subscribed_topic *topics; /* uthash */
    const struct group *typed;             /* if set, it is asked instead */
    bool known;
    bool assume; /* the answer while not known */
};
void group_subscriptions_init(struct group_subscriptions *subs, const struct group *g);
bool group_subscriptions_have(const struct group_subscriptions *subs, struct kw_str topic);
void group_subscriptions_release(struct group_subscriptions *subs);
bool group_is_consumer(const struct group *g); /* its protocol type is "consumer" */

#endif
