#ifndef GROUP_CONSUMER_INTERNAL_H
#define GROUP_CONSUMER_INTERNAL_H

/* The state of a consumer group. Fields above a "Live" comment change only by replay (image.c). */

#include "coordinator/groups/consumer/assignment.h"
#include "coordinator/groups/consumer/assignors.h"
#include "coordinator/groups/consumer/consumer.h"
#include "coordinator/groups/consumer/hooks.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"

enum consumer_key {
    CONSUMER_KEY_EPOCH = 3,
    CONSUMER_KEY_MEMBER = 5,
    CONSUMER_KEY_TARGET_EPOCH = 6,
    CONSUMER_KEY_TARGET = 7,
    CONSUMER_KEY_CURRENT = 8,
    CONSUMER_KEY_PATTERN = 16,
};

enum {
    CONSUMER_OWNED_BYTES = 64,            /* an entry in a current assignment and one in `owners` */
    CONSUMER_DECODE_BYTES_MAX = 16 << 20, /* arena for messages of the classic consumer protocol */
};

/* Topic names, sorted and unique, in one allocation. */
struct consumer_names {
    struct kw_str *items;
    int32_t count;
    size_t bytes;
};

struct consumer_pattern {
    UT_hash_handle hh;
    struct kw_str text;
    size_t users;  /* subscriptions */
    bool resolved; /* the topics that match have been stored in a record */
    struct consumer_names topics;
    /* Live. */
    uint64_t topics_version; /* at the start of the last scan */
    uint64_t rescan_ms;
    struct kw_str resume_at;     /* the next topic of an unfinished scan; otherwise null */
    struct consumer_names found; /* by that scan */
};

/* Shared by all members with the same names and pattern. */
struct consumer_subscription {
    UT_hash_handle hh;
    struct kb_buf key;
    size_t users;
    struct consumer_names topics;
    struct consumer_pattern *pattern; /* may be NULL */
    /* Live. */
    uint32_t cohort; /* during an assignment */
};

struct consumer_member {
    UT_hash_handle hh;
    UT_hash_handle hh_instance;
    struct kw_str id;
    unsigned records; /* bit n: it has a record of key type n */
    /* Owns what it points to, except the names and the pattern of the subscription. */
    struct kw_consumer_group_member_metadata_value info;
    struct consumer_subscription *subscription; /* never NULL */
    struct consumer_set target;
    struct consumer_current current;
    size_t bytes;
    /* Live. */
    uint64_t session_deadline_ms;
    uint64_t rebalance_deadline_ms; /* to revoke, or to join or sync if classic; UINT64_MAX: none */
    /* Until then, the member has time to apply its new partitions before any are revoked. */
    uint64_t starting_until_ms;
    bool acknowledged; /* the member has reported that it owns its current assignment */
    struct group_committer committer;
    uint32_t roles_hash; /* of its last heartbeat */
};

struct consumer_group {
    struct group *group;
    struct group_shard *shard;
    unsigned records; /* as in a member */
    int32_t epoch;
    int64_t topics_hash; /* of the ids and sizes of the subscribed topics; 0: unknown */
    int32_t target_epoch;
    int64_t target_wall_ms; /* in an empty group: when the last member left */
    struct consumer_member *members;
    struct consumer_member *statics;
    size_t classic_count;
    size_t targets_count; /* partitions in all targets */
    struct consumer_subscription *subscriptions;
    struct consumer_pattern *patterns;
    struct kb_map owners; /* partition -> how many members have it assigned or are revoking it */
    /* Live. */
    uint64_t topics_version; /* for which topics_hash was checked */
    uint64_t next_assignment_ms;
    uint64_t changed_ms; /* the last new epoch, or the load */
};

/* One request or timer on one group. */
struct consumer_command {
    struct consumer_group *c;
    struct coord_now now;
    struct coord_effects *fx;
};

static inline bool consumer_is_classic(const struct consumer_member *m)
{
    return m->info.classic_member_metadata != NULL;
}

static inline bool consumer_is_empty(const struct group *g)
{
    return ((const struct consumer_group *)g->typed)->members == NULL;
}

/* ---- image.c ---- */

int consumer_apply(struct group_shard *s, const struct group_key *key, struct kw_reader *value,
                   struct kb_arena *scratch);
void consumer_release(struct group *g);
struct consumer_member *consumer_member_find(const struct consumer_group *c, struct kw_str id);
struct consumer_member *consumer_member_find_static(const struct consumer_group *c,
                                                    struct kw_str instance_id);
size_t consumer_owners(const struct consumer_group *c, const struct consumer_partition *p);
/* Without the subscription. */
size_t consumer_info_bytes(const struct kw_consumer_group_member_metadata_value *info);

/* ---- records.c: each function adds a record to fx and replays it at once ---- */

/* Makes g a consumer group. */
void consumer_write_epoch(struct group *g, int32_t epoch, int64_t topics_hash,
                          struct coord_effects *fx);
void consumer_write_target_epoch(const struct consumer_command *cmd, int32_t epoch);
struct consumer_member *
consumer_write_member(const struct consumer_command *cmd, struct kw_str id,
                      const struct kw_consumer_group_member_metadata_value *info);
void consumer_write_target(const struct consumer_command *cmd, const struct consumer_member *m,
                           const struct consumer_set *target);
void consumer_write_current(const struct consumer_command *cmd, const struct consumer_member *m,
                            const struct consumer_current *current);
void consumer_write_pattern(const struct consumer_command *cmd, const struct consumer_pattern *p,
                            const struct consumer_names *topics);
/* Frees m. */
void consumer_delete_member(const struct consumer_command *cmd, struct consumer_member *m);
void consumer_delete_unused_patterns(const struct consumer_command *cmd);
/* Delete the group's records, but not its offsets. It is a classic group on return. */
void consumer_delete(struct group *g, struct coord_effects *fx);

/* ---- fencing.c ---- */

extern const struct group_offset_rules consumer_offset_rules;

/* ---- subscriptions.c ---- */

bool consumer_subscribes_to(const struct group *g, struct kw_str topic);
size_t consumer_names_bytes(const struct kw_str *items, int32_t count);
/* Replace names by a copy of items, which may point into it, and charge the difference. */
void consumer_names_set(struct group_shard *s, struct consumer_names *names,
                        const struct kw_str *items, int32_t count);
/* The subscription of info; NULL if no member has it. */
struct consumer_subscription *
consumer_subscription_find(const struct consumer_group *c,
                           const struct kw_consumer_group_member_metadata_value *info);
struct consumer_subscription *
consumer_subscription_ref(struct consumer_group *c,
                          const struct kw_consumer_group_member_metadata_value *info);
void consumer_subscription_unref(struct consumer_group *c, struct consumer_subscription *sub);
/* Replay a pattern's record; NULL for a tombstone. */
void consumer_pattern_apply(struct consumer_group *c, struct kw_str text,
                            const struct kw_consumer_group_regular_expression_value *value);
/* The number of partitions; 0 for an unknown topic. */
int32_t consumer_topic_by_name(const struct group_shard *s, struct kw_str name,
                               struct kb_uuid *ret_id);
/* Null for an unknown topic. */
struct kw_str consumer_topic_name(const struct group_shard *s, struct kb_uuid id);

/* ---- patterns.c ---- */

/* Match the pattern against a slice of the topics, if that is due. Fails at a memory limit. */
enum kw_error consumer_resolve(const struct consumer_command *cmd, struct consumer_pattern *p,
                               const struct consumer_caller *caller);

/* ---- target.c ---- */

/* Start a new group epoch. reason is a string literal. */
void consumer_rebalance(const struct consumer_command *cmd, const char *reason);
/* Bring the target assignment up to date with the members and topics, unless the last one was too
 * recent. Fails if there is no memory for it. */
enum kw_error consumer_update_target(const struct consumer_command *cmd);
/* In the order of the range assignor. The caller frees the array. */
struct consumer_member **consumer_sorted_members(const struct consumer_group *c);
bool consumer_target_is_current(const struct consumer_group *c);
enum consumer_assignor consumer_choose_assignor(const struct consumer_group *c);
/* -1 unless the broker offers it. */
int consumer_find_assignor(const struct consumer_options *o, struct kw_str name);

/* ---- members.c ---- */

/* UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, or KW_NONE and the member. */
enum kw_error consumer_identify(const struct consumer_group *c, struct kw_str id,
                                struct kw_str instance_id, struct consumer_member **ret);
/* Check the limits for adding a member, or for changing `old`. g and old may be NULL. */
enum kw_error consumer_check_room(struct group_shard *s, const struct group *g,
                                  const struct consumer_member *old,
                                  const struct kw_consumer_group_member_metadata_value *info,
                                  struct coord_effects *fx);
/* Add or update a member. It takes over the partitions of a static member with its instance id. */
struct consumer_member *
consumer_put_member(const struct consumer_command *cmd, struct kw_str id,
                    const struct kw_consumer_group_member_metadata_value *info);
/* A static member leaves and keeps its partitions. */
void consumer_set_away(const struct consumer_command *cmd, struct consumer_member *m);
/* Call after consumer_delete_member. May turn the group into a classic one, which frees cmd->c. */
void consumer_members_left(const struct consumer_command *cmd, const char *reason);
void consumer_restart_session(const struct consumer_command *cmd, struct consumer_member *m);
void consumer_start_rebalance_timer(const struct consumer_command *cmd, struct consumer_member *m);

/* ---- reconcile.c ---- */

/* Move the member one step towards its target. epoch and owned are what it reports; owned is NULL
 * if it did not say. Returns whether its assigned partitions changed. */
bool consumer_reconcile(const struct consumer_command *cmd, struct consumer_member *m,
                        int32_t epoch, const struct consumer_set *owned);
bool consumer_is_reconciled(const struct consumer_group *c, const struct consumer_member *m);
/* Whether a partition that the member waits for is free. */
bool consumer_can_take_more(const struct consumer_group *c, const struct consumer_member *m);

/* ---- embedded.c: the messages inside JoinGroup and SyncGroup ---- */

/* Fill in the topics and the rack of info, and the partitions that the member claims, which the
 * caller releases. False if the bytes are malformed. */
bool consumer_read_subscription(const struct group_shard *s, struct kw_bytes bytes,
                                struct kb_arena *arena,
                                struct kw_consumer_group_member_metadata_value *info,
                                struct consumer_set *owned);
/* False if the bytes are malformed or have user data, which only a client's assignor can produce.
 */
bool consumer_read_assignment(const struct group *g, struct kw_bytes bytes, struct kb_arena *arena,
                              struct consumer_set *set);
/* The result is in the arena, which must have no limit. */
struct kw_bytes consumer_encode_assignment(const struct group_shard *s,
                                           const struct consumer_set *set, struct kb_arena *arena);
/* The metadata of a classic member for this protocol; NULL if it does not support it. */
const struct kw_bytes *consumer_protocol_of(const struct consumer_member *m, struct kw_str name);
/* The first of these protocols that all classic members support; null if there is none. */
struct kw_str
consumer_common_protocol(const struct consumer_group *c,
                         const struct kw_consumer_group_member_metadata_value_classic *of);

/* ---- migrate.c ---- */

/* Turn a classic group, which may be empty, into a consumer group. Returns NULL, or static text
 * that says why nothing was changed. */
const char *consumer_upgrade(struct group *g, struct coord_now now, struct coord_effects *fx);
/* Turn the group into a classic one if it is ready for that. This frees cmd->c. */
bool consumer_try_downgrade(const struct consumer_command *cmd);

/* ---- describe.c ---- */

const char *consumer_state_name(const struct group *g);
void consumer_dump(const struct group *g, struct kb_buf *out);

#endif
