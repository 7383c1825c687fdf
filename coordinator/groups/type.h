#ifndef GROUP_TYPE_H
#define GROUP_TYPE_H

/* Groups that do not use the classic protocol. They share the shard's ids, timers and memory limit
 * with classic groups. Such a group has a type, and its members are in group.typed; its classic
 * state stays GROUP_EMPTY. */

#include "coordinator/groups/shard.h"

struct group;
struct group_committer;

/* For a type whose groups commit offsets. Such a group expires once it is empty and has none, and
 * a classic member may take it over while it is empty. */
struct group_offset_rules {
    bool (*is_empty)(const struct group *g);
    /* Wall time at which the last member left. */
    int64_t (*empty_since_ms)(const struct group *g);
    /* The offsets of such a topic neither expire nor can be deleted. */
    bool (*subscribes_to)(const struct group *g, struct kw_str topic);
    /* version is that of OffsetCommit. */
    enum kw_error (*check_commit)(const struct group *g, int16_t version, bool transactional,
                                  const struct kw_offset_commit_request *req);
    enum kw_error (*check_fetch)(const struct group *g, struct kw_str member_id, int32_t epoch);
    /* NULL for an unknown member. */
    struct group_committer *(*committer)(const struct group *g, struct kw_str member_id);
};

/* The key of a record of such a group. Its strings are borrowed. */
struct group_key {
    int16_t type;
    struct kw_str group_id;
    struct kw_str name; /* a member id or pattern; null if the record is about the whole group */
};

struct group_type {
    const char *name; /* group type and protocol type in ListGroups */
    /* NULL: OffsetCommit and OffsetDelete return GROUP_ID_NOT_FOUND. */
    const struct group_offset_rules *offsets;
    /* Bit n: it has records of key type n, without and with a name. */
    uint32_t group_records, named_records;
    /* Each step of a command reads the result of the last, so a record is applied when written. */
    bool applies_at_once;
    /* value is positioned behind its version, or is NULL for a tombstone. 0, or negative if it is
     * corrupt, and then nothing has changed. */
    int (*apply)(struct group_shard *s, const struct group_key *key, struct kw_reader *value,
                 struct kb_arena *scratch);
    const char *(*state_name)(const struct group *g);
    /* The log is loaded: start the sessions with group_heap_want. */
    void (*start)(struct group *g, struct coord_now now, struct coord_effects *fx);
    /* The group's deadline has passed. Must set the next one with group_heap_set. */
    void (*timers)(struct group *g, struct coord_now now, struct coord_effects *fx);
    /* Add tombstones for the type's records, or return an error and add nothing. With offset rules,
     * this succeeds for an empty group, which is classic on return. */
    enum kw_error (*remove)(struct group *g, struct coord_effects *fx);
    /* Finish the line that begins with the group's id, then add the replicated state. */
    void (*dump)(const struct group *g, struct kb_buf *out);
    /* Free group.typed, and subtract it from the shard's bytes and members_count. */
    void (*release)(struct group *g);
};

/* NULL for the records of classic groups and offsets, and for unknown ones. */
const struct group_type *group_type_of_record(int16_t record_type);
/* As group_shard_replay, for a record that has a type. */
int group_type_replay(struct group_shard *s, struct kb_view key, struct kb_view value);

/* A record that is being written. Between begin and finish, write version 0 of its value to w. */
struct group_draft {
    struct kw_writer w;
    struct kb_arena arena; /* for the value's arrays; it has no limit */
    /* Private. */
    struct group_shard *shard_;
    const struct group_type *type_;
    struct kb_chain chain_;
    size_t key_size_;
};
void group_draft_begin(struct group_draft *d, const struct group *g, int16_t type,
                       struct kw_str name);
/* Adds the record to fx, and releases the draft. */
void group_draft_finish(struct group_draft *d, struct coord_effects *fx);
void group_write_tombstone(const struct group *g, int16_t type, struct kw_str name,
                           struct coord_effects *fx);

/* NULL if g is NULL, classic, or of a type without offsets. */
const struct group_offset_rules *group_offset_rules(const struct group *g);
/* For replay. Releases the state of the previous type. NULL makes the group classic. */
void group_set_type(struct group *g, const struct group_type *type, void *typed);
/* Add the record in chain, which w has written: key_size bytes of key, then the value. */
void group_record_add(struct group_shard *s, struct kw_writer *w, struct kb_chain *chain,
                      size_t key_size, bool tombstone, struct coord_effects *fx);
/* For the errors that consumer and streams groups have in common. Static; NULL for any other. */
const char *group_heartbeat_error_text(enum kw_error error, const struct coord_effects *fx);
/* Remember why the group rebalances. reason is a string literal. */
void group_note_rebalance(struct group *g, struct coord_now now, const char *reason);
/* A numeric config of this group, or fallback if the group does not set it. */
uint32_t group_config_u32(const struct group_shard *s, struct kw_str group_id, const char *name,
                          uint32_t fallback);

#endif
