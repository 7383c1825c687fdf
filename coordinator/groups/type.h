#ifndef GROUP_TYPE_H
#define GROUP_TYPE_H

/* Groups that do not use the classic protocol. They share the shard's ids, timers and memory limit
 * with classic groups. Such a group has a type, and its members are in group.typed; its classic
 * state stays GROUP_EMPTY. */

#include "coordinator/groups/shard.h"

struct group;

struct group_type {
    const char *name; /* group type and protocol type in ListGroups */
    bool has_offsets; /* otherwise OffsetCommit and OffsetDelete return GROUP_ID_NOT_FOUND */
    const char *(*state_name)(const struct group *g);
    /* The log is loaded: start the sessions with group_heap_want. */
    void (*start)(struct group *g, struct coord_now now, struct coord_effects *fx);
    /* The group's deadline has passed. Must set the next one with group_heap_set. */
    void (*timers)(struct group *g, struct coord_now now, struct coord_effects *fx);
    /* DeleteGroups: add tombstones for the type's records, or return an error and add nothing. */
    enum kw_error (*remove)(struct group *g, struct coord_effects *fx);
    /* Finish the line that begins with the group's id, then add the replicated state. */
    void (*dump)(const struct group *g, struct kb_buf *out);
    /* Free group.typed, and subtract it from the shard's bytes and members_count. */
    void (*release)(struct group *g);
};

/* For replay. Releases the state of the previous type. NULL makes the group classic. */
void group_set_type(struct group *g, const struct group_type *type, void *typed);
/* Add the record in chain, which w has written: key_size bytes of key, then the value. */
void group_record_add(struct group_shard *s, struct kw_writer *w, struct kb_chain *chain,
                      size_t key_size, bool tombstone, struct coord_effects *fx);
/* Remember why the group rebalances. reason is a string literal. */
void group_note_rebalance(struct group *g, struct coord_now now, const char *reason);
/* A numeric config of this group, or fallback if the group does not set it. */
uint32_t group_config_u32(const struct group_shard *s, struct kw_str group_id, const char *name,
                          uint32_t fallback);

#endif
