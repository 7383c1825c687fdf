/* The records of a share group, in Kafka's formats. Compaction can leave them in any order, so each
 * creates the group and the member that it names. */
#include "coordinator/groups/share/private.h"
#include "proto/base/mutant.h"

static void record(struct group *g, int16_t type, struct kw_str member_id, const void *value,
                   struct coord_effects *fx)
{
    struct group_draft d;
    if (value == NULL) {
        group_write_tombstone(g, type, member_id, fx);
        return;
    }
    group_draft_begin(&d, g, type, member_id);
    if (type == GROUP_SHARE_KEY_GROUP)
        kw_share_group_metadata_value_write(&d.w, 0, value);
    else if (type == GROUP_SHARE_KEY_MEMBER)
        kw_share_group_member_metadata_value_write(&d.w, 0, value);
    else
        kw_share_group_current_member_assignment_value_write(&d.w, 0, value);
    group_draft_finish(&d, fx);
}

void group_share_record_epoch(struct group *g, int32_t epoch, struct coord_effects *fx)
{
    record(g, GROUP_SHARE_KEY_GROUP, kw_str_null(),
           &(struct kw_share_group_metadata_value){.epoch = epoch}, fx);
}

void group_share_record_deletion(struct group *g, struct coord_effects *fx)
{
    record(g, GROUP_SHARE_KEY_GROUP, kw_str_null(), NULL, fx);
}

void group_share_record_metadata(struct group *g, struct kw_str member_id,
                                 const struct kw_share_group_member_metadata_value *v,
                                 struct coord_effects *fx)
{
    record(g, GROUP_SHARE_KEY_MEMBER, member_id, v, fx);
}

void group_share_record_current(struct group *g, struct kw_str member_id,
                                const struct kw_share_group_current_member_assignment_value *v,
                                struct coord_effects *fx)
{
    record(g, GROUP_SHARE_KEY_CURRENT, member_id, v, fx);
}

/* ---- replay: value is NULL for a tombstone ---- */

static int replay_group(struct group_shard *s, const struct group_key *key, struct kw_reader *value,
                        struct kb_arena *arena)
{
    struct kw_share_group_metadata_value v;
    struct group *g = group_find(s, key->group_id);
    if (value != NULL) {
        if (kw_share_group_metadata_value_read(value, 0, arena, &v) < 0)
            return -KB_ECORRUPT;
        if (KB_MUTANT("share-epoch-lost-at-load") && !s->loaded)
            v.epoch = 1;
        group_share_of(group_share_add(s, key->group_id))->epoch = v.epoch;
    } else if (group_share_of(g) != NULL) {
        group_set_type(g, NULL, NULL);
        group_drop_if_nothing(g);
    }
    return 0;
}

static int replay_member(struct group_shard *s, const struct group_key *key,
                         struct kw_reader *value, struct kb_arena *arena)
{
    struct kw_share_group_member_metadata_value metadata;
    struct kw_share_group_current_member_assignment_value current = {0};
    if (value == NULL) {
        struct group *g = group_find(s, key->group_id);
        struct group_share_member *m = group_share_member(g, key->name);
        if (m != NULL && key->type == GROUP_SHARE_KEY_MEMBER)
            group_share_remove_member(g, m);
        else if (m != NULL)
            group_share_set_current(g, key->name, &current);
    } else if (key->type == GROUP_SHARE_KEY_MEMBER) {
        if (kw_share_group_member_metadata_value_read(value, 0, arena, &metadata) < 0)
            return -KB_ECORRUPT;
        group_share_set_metadata(group_share_add(s, key->group_id), key->name, &metadata);
    } else {
        if (kw_share_group_current_member_assignment_value_read(value, 0, arena, &current) < 0)
            return -KB_ECORRUPT;
        group_share_set_current(group_share_add(s, key->group_id), key->name, &current);
    }
    return 0;
}

int group_share_apply(struct group_shard *s, const struct group_key *key, struct kw_reader *value,
                      struct kb_arena *scratch)
{
    return key->type == GROUP_SHARE_KEY_GROUP ? replay_group(s, key, value, scratch)
                                              : replay_member(s, key, value, scratch);
}
