#ifndef GROUP_DELETED_H
#define GROUP_DELETED_H

/* The offsets of topics that are in the trash, or were restored from it. */

#include "coordinator/groups/group.h"

/* Offsets under this name belong to a deleted topic, and clients never see the name. */
bool group_is_trash_name(struct kw_str name);
/* group_options.topic_past, also where that is NULL. */
enum group_topic_past group_topic_past(const struct group_shard *s, const struct kb_uuid *id,
                                       struct kw_str *ret_name);
/* Adds the records that move an offset, found under this name, to where its topic is now. False: it
 * is an ordinary offset, which may expire. */
bool group_offset_follow_topic(struct group *g, struct kw_str name, const struct group_offset *o,
                               struct coord_effects *fx);
/* May a client see it as an offset of this topic? id zero: no topic has the name. */
bool group_offset_is_of(const struct group_shard *s, const struct group_offset *o,
                        const struct kb_uuid *id);
/* The offset that a client gets, also if it has not moved to the restored topic's name yet. */
bool group_offset_lookup(const struct group *g, struct kw_str name, const struct kb_uuid *id,
                         int32_t partition, struct group_offset *ret);

#endif
