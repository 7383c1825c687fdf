#ifndef GROUP_STREAMS_INTERNAL_H
#define GROUP_STREAMS_INTERNAL_H

/* The state of a streams group. Fields above a "Live" comment change only by replay (image.c). */

#include "coordinator/groups/consumer/assignment.h"
#include "coordinator/groups/group.h"
#include "coordinator/groups/streams/tasks.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"

enum streams_key {
    STREAMS_KEY_EPOCH = 17,
    STREAMS_KEY_MEMBER = 19,
    STREAMS_KEY_TARGET_EPOCH = 20,
    STREAMS_KEY_TARGET = 21,
    STREAMS_KEY_CURRENT = 22,
    STREAMS_KEY_TOPOLOGY = 23,
};

enum {
    STREAMS_HELD_BYTES = 104, /* an entry in a current assignment and two in `holders` */
    STREAMS_STATE_BASE = 1,   /* the stored value of CONSUMER_STABLE */
    STREAMS_NOT_VALIDATED = -1,
};

/* How far a member's local state of a task has got, or how far its changelogs go. */
struct streams_offset {
    const struct streams_subtopology *subtopology; /* a topology outlives the group's members */
    int32_t partition;
    int64_t offset;
};
struct streams_offsets {
    struct streams_offset *items;
    size_t count;
};

struct streams_member {
    UT_hash_handle hh;
    UT_hash_handle hh_instance;
    struct kw_str id;
    unsigned records;                                   /* bit n: it has a record of key type n */
    struct kw_streams_group_member_metadata_value info; /* owns what it points to */
    uint64_t process_hash;
    struct consumer_set target;
    struct consumer_current current;
    /* Live. */
    uint64_t session_deadline_ms;
    uint64_t rebalance_deadline_ms; /* to revoke; UINT64_MAX: none */
    uint64_t starting_until_ms;     /* for consumer_route_step */
    bool acknowledged;              /* the state that consumer_current_is_news keeps */
    struct streams_offsets offsets, end_offsets;
    struct group_committer committer;
};

struct streams_group {
    struct group *group;
    struct group_shard *shard;
    unsigned records; /* as in a member */
    int32_t epoch;
    int64_t layout_hash;     /* of the topics and the configs that the assignment depends on */
    int32_t validated_epoch; /* of the topology, if all its topics were in order */
    int32_t target_epoch;
    int64_t target_wall_ms;            /* in an empty group: when the last member left */
    struct streams_topology *topology; /* never NULL once the shard is loaded */
    struct streams_member *members;
    struct streams_member *statics;
    size_t targets_count; /* tasks of any role in all targets */
    size_t active_targets_count;
    struct kb_map holders;   /* see streams_active_holders and streams_process_holders */
    uint64_t endpoints_hash; /* of the endpoints and their tasks; 0 if no member has one */
    /* Live. */
    uint64_t next_assignment_ms;
    uint64_t changed_ms;       /* the last new epoch, or the load */
    struct kw_str shutdown_by; /* the member that asked for it; null if none has */
};

/* One request or timer on one group. */
struct streams_command {
    struct streams_group *sg;
    struct coord_now now;
    struct coord_effects *fx;
};

struct streams_heartbeat {
    struct streams_command cmd; /* sg is NULL until the streams group exists */
    struct group_shard *shard;
    const struct streams_caller *caller;
    const struct kw_streams_group_heartbeat_request *req;
    const struct consumer_set *owned; /* NULL if the request does not say */
    struct kb_arena *arena;
    struct streams_heartbeat_result *result;
    const char *why;
};

/* NULL unless g is a streams group. */
static inline struct streams_group *streams_group_of(const struct group *g)
{
    return g != NULL && g->type == &streams_group_type ? g->typed : NULL;
}

static inline bool streams_is_reconciled(const struct streams_group *sg,
                                         const struct streams_member *m)
{
    return m->current.state == CONSUMER_STABLE && m->current.epoch == sg->target_epoch;
}

/* ---- image.c ---- */

int streams_apply(struct group_shard *s, const struct group_key *key, struct kw_reader *value,
                  struct kb_arena *scratch);
void streams_release(struct group *g);
struct streams_member *streams_member_find(const struct streams_group *sg, struct kw_str id);
struct streams_member *streams_member_find_static(const struct streams_group *sg,
                                                  struct kw_str instance_id);
/* How often the task is assigned or being revoked: as an active task in the whole group, and in any
 * role in m's process. The role of *task is ignored. */
size_t streams_active_holders(const struct streams_group *sg,
                              const struct consumer_partition *task);
size_t streams_process_holders(const struct streams_group *sg, const struct streams_member *m,
                               const struct consumer_partition *task);
size_t streams_info_bytes(const struct kw_streams_group_member_metadata_value *info);
void streams_offsets_release(struct group_shard *s, struct streams_offsets *offsets);

/* ---- records.c: each function adds a record to fx and replays it at once ---- */

/* Makes g a streams group. */
void streams_write_topology(struct group *g, struct kb_view encoded, struct coord_effects *fx);
void streams_write_epoch(const struct streams_command *cmd, int32_t epoch, int64_t layout_hash,
                         int32_t validated_epoch);
void streams_write_target_epoch(const struct streams_command *cmd, int32_t epoch);
struct streams_member *
streams_write_member(const struct streams_command *cmd, struct kw_str id,
                     const struct kw_streams_group_member_metadata_value *info);
void streams_write_target(const struct streams_command *cmd, const struct streams_member *m,
                          const struct consumer_set *target);
void streams_write_current(const struct streams_command *cmd, const struct streams_member *m,
                           const struct consumer_current *current);
/* Frees m. */
void streams_delete_member(const struct streams_command *cmd, struct streams_member *m);
/* Delete the group's records, but not its offsets. It is a classic group on return. */
void streams_delete(struct group *g, struct coord_effects *fx);

/* ---- target.c ---- */

/* Start a new group epoch. reason is a string literal. */
void streams_rebalance(const struct streams_command *cmd, const char *reason);
/* Bring the target assignment up to date with the members, topics and configs, unless it is too
 * early for that. Fails if there is no memory for it. */
enum kw_error streams_update_target(const struct streams_command *cmd);
/* By process and then by id. The caller frees the array. */
struct streams_member **streams_sorted_members(const struct streams_group *sg);

/* ---- members.c ---- */

/* Check the limits for adding a member or changing `old`, and for so many bytes more. g and old may
 * be NULL. */
enum kw_error streams_check_room(struct group_shard *s, const struct group *g,
                                 const struct streams_member *old,
                                 const struct kw_streams_group_member_metadata_value *info,
                                 size_t more_bytes, struct coord_effects *fx);
/* Add or update a member. It takes over the tasks of a static member with its instance id. */
struct streams_member *
streams_put_member(const struct streams_command *cmd, struct kw_str id,
                   const struct kw_streams_group_member_metadata_value *info);
/* Frees m. reason is a string literal. */
void streams_remove_member(const struct streams_command *cmd, struct streams_member *m,
                           const char *reason);
/* Replace *offsets by those of a request, unless count is -1. They are only hints, so those of
 * unknown subtopologies are dropped, and all are if memory is short. */
void streams_note_offsets(struct streams_group *sg, struct streams_offsets *offsets,
                          const struct kw_streams_group_heartbeat_request_offset *from,
                          int32_t count);
void streams_restart_session(const struct streams_command *cmd, struct streams_member *m);
void streams_start_rebalance_timer(const struct streams_command *cmd, struct streams_member *m);
/* Move the member one step towards its target. epoch and owned are what it reports; owned is NULL
 * if it did not say. Returns whether its assigned tasks changed. */
bool streams_reconcile(const struct streams_command *cmd, struct streams_member *m, int32_t epoch,
                       const struct consumer_set *owned);

/* ---- response.c, endpoints.c ---- */

/* Fill in the result for a member that stays. changed: its assigned tasks have just changed. */
void streams_respond(struct streams_heartbeat *h, struct streams_member *m, bool changed);
/* Add the partitions behind each endpoint, unless the member has their present state. */
void streams_add_endpoints(struct streams_heartbeat *h);

/* ---- describe.c ---- */

/* A copy in the arena. spec is that of the topic in one subtopology. */
struct kw_streams_group_describe_response_topic
streams_describe_topic(const struct streams_topology *t,
                       const struct kw_streams_group_topology_value_topic *spec,
                       struct kb_arena *arena);
const char *streams_state_name(const struct group *g);
void streams_dump(const struct group *g, struct kb_buf *out);

#endif
