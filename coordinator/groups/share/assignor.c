/* The simple assignor. Each topic is divided among its subscribers, in the order of their ids. */
#include <stdlib.h>

#include "coordinator/groups/share/private.h"

/* Of the other subscribers of a topic. */
struct peers {
    uint32_t count;
    uint32_t before; /* the subscribers with a lower id */
};

/* Returns those with the same subscription as m, who are usually all. The rest count in by_topic.
 */
static struct peers count_peers(const struct group_share *share, const struct group_share_member *m,
                                struct peers *by_topic)
{
    const struct kw_str *names = m->metadata.subscribed_topic_names;
    size_t count = (size_t)m->metadata.subscribed_topic_names_count;
    struct peers alike = {0};
    for (const struct group_share_member *o = share->members; o != NULL; o = o->hh.next) {
        int order = group_str_order(&o->id, &m->id);
        if (order == 0)
            continue;
        if (o->subscription_hash == m->subscription_hash) {
            alike.count++;
            alike.before += order < 0;
            continue;
        }
        for (int32_t i = 0; count > 0 && i < o->metadata.subscribed_topic_names_count; i++) {
            const struct kw_str *found = bsearch(&o->metadata.subscribed_topic_names[i], names,
                                                 count, sizeof(*names), group_str_order);
            if (found != NULL) {
                by_topic[found - names].count++;
                by_topic[found - names].before += order < 0;
            }
        }
    }
    return alike;
}

/* The partitions are repeated until there is a slot for each member, so all have the same number of
 * consumers. Each member takes an equal run of slots. The topic's id decides who is first, or the
 * longer runs of all topics would go to the same members. */
static int take_slots(uint64_t partitions, uint64_t members, uint64_t position,
                      struct kb_arena *arena,
                      struct kw_share_group_current_member_assignment_value_topic *ret)
{
    uint64_t slots = (members + partitions - 1) / partitions * partitions;
    uint64_t rank = (position + (kb_get_be32(ret->topic_id.bytes + 12) * members >> 32)) % members;
    uint64_t first = rank * slots / members;
    uint64_t end = (rank + 1) * slots / members;
    ret->partitions = kb_arena_new_array(arena, int32_t, end - first);
    if (ret->partitions == NULL)
        return -KB_ENOMEM;
    for (uint64_t slot = first; slot < end; slot++)
        ret->partitions[ret->partitions_count++] = (int32_t)(slot % partitions);
    return 0;
}

int group_share_assign(const struct group_shard *s, const struct group_share *share,
                       struct group_share_member *m, struct kb_arena *arena)
{
    const struct group_options *o = &s->options;
    size_t count = (size_t)m->metadata.subscribed_topic_names_count;
    struct peers *peers = kb_arena_new_array(arena, struct peers, count);
    struct kw_share_group_current_member_assignment_value_topic *topics =
        kb_arena_calloc(arena, count, sizeof(*topics));
    int32_t assigned = 0;
    if (peers == NULL || topics == NULL)
        return -KB_ENOMEM;
    struct peers alike = share != NULL ? count_peers(share, m, peers) : (struct peers){0};
    for (size_t i = 0; o->topic != NULL && i < count; i++) {
        struct kw_str name = m->metadata.subscribed_topic_names[i];
        int32_t partitions = 0;
        if (!o->topic(o->topic_arg, &name, &topics[assigned].topic_id, &partitions) ||
            partitions <= 0)
            continue;
        if (take_slots((uint64_t)partitions, (uint64_t)alike.count + peers[i].count + 1,
                       alike.before + peers[i].before, arena, &topics[assigned++]) < 0)
            return -KB_ENOMEM;
    }
    m->current.assigned_partitions = topics;
    m->current.assigned_partitions_count = assigned;
    return 0;
}
