/* The offsets of deleted and restored topics.
 *
 * An offset's key holds the topic's name, and its value the topic's id. While a topic is in the
 * trash, another one may take its name. So its offsets move to a name that no topic can have, and
 * after a restore to the name that it has then. Readers do not depend on when that happens. */
#include "coordinator/groups/deleted.h"
#include "proto/base/mutant.h"

#define TRASH_PREFIX "trash:"

struct trash_name {
    char text[sizeof(TRASH_PREFIX) + KB_UUID_TEXT_SIZE];
};

static struct kw_str trash_name(const struct kb_uuid *id, struct trash_name *ret)
{
    memcpy(ret->text, TRASH_PREFIX, sizeof(TRASH_PREFIX) - 1);
    kb_uuid_format(id, ret->text + sizeof(TRASH_PREFIX) - 1);
    return kw_str_of(ret->text);
}

bool group_is_trash_name(struct kw_str name)
{
    return name.size >= (int32_t)sizeof(TRASH_PREFIX) &&
           memcmp(name.data, TRASH_PREFIX, sizeof(TRASH_PREFIX) - 1) == 0;
}

enum group_topic_past group_topic_past(const struct group_shard *s, const struct kb_uuid *id,
                                       struct kw_str *ret_name)
{
    if (s->options.topic_past == NULL || kb_uuid_is_zero(id))
        return GROUP_TOPIC_ORDINARY;
    return s->options.topic_past(s->options.topic_arg, id, ret_name);
}

/* A record for a partition would supersede its offsets in open transactions, so those stay where
 * they are until a later pass. */
bool group_offset_follow_topic(struct group *g, struct kw_str name, const struct group_offset *o,
                               struct coord_effects *fx)
{
    struct trash_name buffer;
    struct kw_str to = kw_str_null();
    struct group_offset there;
    enum group_topic_past past = group_topic_past(g->shard, &o->topic_id, &to);
    if (past == GROUP_TOPIC_ORDINARY || (past == GROUP_TOPIC_RESTORED && kw_str_equal(to, name)) ||
        KB_MUTANT("trash-drops-offsets"))
        return false;
    if (past == GROUP_TOPIC_IN_TRASH)
        to = trash_name(&o->topic_id, &buffer);
    if (kw_str_equal(to, name) || group_offset_is_unstable(g, name, o->partition) ||
        group_offset_is_unstable(g, to, o->partition))
        return true;
    bool taken = past == GROUP_TOPIC_RESTORED && group_offset_find(g, to, o->partition, &there);
    if (taken && !kb_uuid_is_zero(&there.topic_id) && !kb_uuid_equal(&there.topic_id, &o->topic_id))
        return true; /* another topic's offset must leave first */
    if (!taken)      /* else the group has committed a newer one */
        group_record_offset(g, to, o, fx);
    group_record_offset_tombstone(g, name, o->partition, fx);
    return true;
}

/* An offset of a topic that was deleted and made again under its name is not the new topic's. */
bool group_offset_is_of(const struct group_shard *s, const struct group_offset *o,
                        const struct kb_uuid *id)
{
    struct kw_str name;
    if (kb_uuid_is_zero(id))
        return group_topic_past(s, &o->topic_id, &name) == GROUP_TOPIC_ORDINARY;
    return kb_uuid_is_zero(&o->topic_id) || kb_uuid_equal(&o->topic_id, id);
}

bool group_offset_lookup(const struct group *g, struct kw_str name, const struct kb_uuid *id,
                         int32_t partition, struct group_offset *ret)
{
    if (group_offset_find(g, name, partition, ret) && group_offset_is_of(g->shard, ret, id))
        return true;
    if (group_topic_past(g->shard, id, &name) != GROUP_TOPIC_RESTORED)
        return false;
    for (const struct group_topic *t = g->topics; t != NULL; t = t->hh.next) {
        if (group_offset_find(g, t->name, partition, ret) && kb_uuid_equal(&ret->topic_id, id))
            return true;
    }
    return false;
}

static void settle_topic(struct group *g, const struct group_topic *t, const struct kb_uuid *id,
                         enum group_topic_past past, struct coord_effects *fx)
{
    for (size_t i = 0; t != NULL && i < t->count; i++) {
        struct group_offset o = group_offset_at(t, i);
        if (past == GROUP_TOPIC_IN_TRASH && kb_uuid_is_zero(&o.topic_id)) {
            o.topic_id = *id; /* a record has either the id or an expiry time of its own */
            o.expire_wall_ms = -1;
        }
        if (!kb_uuid_is_zero(id) && !kb_uuid_is_zero(&o.topic_id) &&
            !kb_uuid_equal(&o.topic_id, id))
            continue;
        if (!group_offset_follow_topic(g, t->name, &o, fx) && past != GROUP_TOPIC_RESTORED)
            group_record_offset_tombstone(g, t->name, o.partition, fx);
    }
}

void group_shard_topic_deleted(struct group_shard *s, struct kw_str name, const struct kb_uuid *id,
                               struct coord_effects *fx)
{
    struct group *g = NULL;
    struct trash_name buffer;
    struct kw_str unused;
    enum group_topic_past past = group_topic_past(s, id, &unused);
    struct kw_str in_trash = trash_name(id, &buffer);
    group_handler_begin(s);
    TAILQ_FOREACH(g, &s->list, entries)
    {
        if (!kb_uuid_is_zero(id) && past == GROUP_TOPIC_ORDINARY)
            group_txn_offsets_delete(g, id, fx);
        settle_topic(g, group_topic_find(g, name), id, past, fx);
        settle_topic(g, group_topic_find(g, in_trash), id, past, fx);
    }
}
