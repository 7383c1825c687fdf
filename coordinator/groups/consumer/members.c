/* Adding, replacing and removing members of either protocol. */
#include "coordinator/groups/consumer/internal.h"

enum kw_error consumer_identify(const struct consumer_group *c, struct kw_str id,
                                struct kw_str instance_id, struct consumer_member **ret)
{
    struct consumer_member *m = instance_id.data != NULL
                                    ? consumer_member_find_static(c, instance_id)
                                    : consumer_member_find(c, id);
    if (m == NULL)
        return KW_UNKNOWN_MEMBER_ID;
    if (!kw_str_equal(m->id, id))
        return KW_FENCED_INSTANCE_ID;
    *ret = m;
    return KW_NONE;
}

/* The classic members must fit into one record when the group is downgraded. */
static size_t other_classic_bytes(const struct consumer_group *c,
                                  const struct consumer_member *except)
{
    size_t bytes = 0;
    for (const struct consumer_member *m = c->members; m != NULL; m = m->hh.next) {
        if (m != except && consumer_is_classic(m))
            bytes += consumer_info_bytes(&m->info) - sizeof(*m);
    }
    return bytes;
}

enum kw_error consumer_check_room(struct group_shard *s, const struct group *g,
                                  const struct consumer_member *old,
                                  const struct kw_consumer_group_member_metadata_value *info,
                                  struct coord_effects *fx)
{
    const struct group_options *o = &s->options;
    const struct consumer_group *c = consumer_owns(g) ? g->typed : NULL;
    size_t bytes = consumer_info_bytes(info);
    size_t names_bytes = consumer_names_bytes(info->subscribed_topic_names,
                                              info->subscribed_topic_names_count) +
                         (size_t)info->subscribed_topic_regex.size;
    size_t others_bytes = c != NULL && info->classic_member_metadata != NULL
                              ? other_classic_bytes(c, old)
                              : 0;
    if (g == NULL && HASH_COUNT(s->groups) >= o->groups_max)
        return group_limit_hit(fx, GROUP_LIMIT_GROUPS, o->groups_max);
    if (c != NULL && old == NULL && HASH_COUNT(c->members) >= o->consumer.members_max)
        return group_limit_hit(fx, GROUP_LIMIT_CONSUMERS, o->consumer.members_max);
    if (bytes + names_bytes + others_bytes > o->protocols_bytes_max)
        return group_limit_hit(fx, GROUP_LIMIT_METADATA, o->protocols_bytes_max);
    if (bytes + names_bytes > o->group_bytes_max)
        return group_limit_hit(fx, GROUP_LIMIT_METADATA, o->group_bytes_max);
    if (c == NULL || consumer_subscription_find(c, info) == NULL)
        bytes += 3 * names_bytes; /* with the key of the subscription */
    if (old == NULL
            ? !group_has_room_for_newcomer(s, g, bytes)
            : bytes > consumer_info_bytes(&old->info) && !group_has_room_for_members(s, g, bytes))
        return group_limit_hit(fx, GROUP_LIMIT_MEMORY, o->shard_bytes_max);
    return KW_NONE;
}

void consumer_set_away(const struct consumer_command *cmd, struct consumer_member *m)
{
    const struct consumer_current away = {.epoch = CONSUMER_EPOCH_AWAY,
                                          .assigned = m->current.assigned};
    consumer_write_current(cmd, m, &away);
    m->rebalance_deadline_ms = UINT64_MAX;
}

static struct consumer_member *replace(const struct consumer_command *cmd,
                                       struct consumer_member *old, struct kw_str id,
                                       const struct kw_consumer_group_member_metadata_value *info)
{
    struct consumer_set target = consumer_set_without_epochs(&old->target);
    struct consumer_current current = {
        .assigned = consumer_set_without_epochs(&old->current.assigned)};
    consumer_delete_member(cmd, old);
    struct consumer_member *m = consumer_write_member(cmd, id, info);
    consumer_write_target(cmd, m, &target);
    consumer_write_current(cmd, m, &current);
    consumer_set_release(&target);
    consumer_set_release(&current.assigned);
    return m;
}

static bool same_details(const struct kw_consumer_group_member_metadata_value *a,
                         const struct kw_consumer_group_member_metadata_value *b)
{
    return a->classic_member_metadata == NULL && b->classic_member_metadata == NULL &&
           a->rebalance_timeout_ms == b->rebalance_timeout_ms &&
           kw_str_equal(a->instance_id, b->instance_id) && kw_str_equal(a->rack_id, b->rack_id) &&
           kw_str_equal(a->client_id, b->client_id) && kw_str_equal(a->client_host, b->client_host);
}

struct consumer_member *
consumer_put_member(const struct consumer_command *cmd, struct kw_str id,
                    const struct kw_consumer_group_member_metadata_value *info)
{
    struct consumer_member *m = consumer_member_find(cmd->c, id);
    struct consumer_member *old = consumer_member_find_static(cmd->c, info->instance_id);
    if (old == NULL)
        old = m;
    if (old == NULL || (m != NULL && m != old))
        consumer_rebalance(cmd, "a member joins");
    else if (old->subscription != consumer_subscription_find(cmd->c, info))
        consumer_rebalance(cmd, "a member's subscription changed");
    else if (!kw_str_equal(old->info.server_assignor, info->server_assignor))
        consumer_rebalance(cmd, "a member's assignor changed");
    else if (old == m && same_details(&m->info, info))
        return m;
    m = old != m ? replace(cmd, old, id, info) : consumer_write_member(cmd, id, info);
    consumer_delete_unused_patterns(cmd);
    return m;
}

void consumer_members_left(const struct consumer_command *cmd, const char *reason)
{
    struct consumer_group *c = cmd->c;
    if (consumer_try_downgrade(cmd))
        return;
    consumer_delete_unused_patterns(cmd);
    consumer_rebalance(cmd, reason);
    if (c->members == NULL) {
        consumer_write_target_epoch(cmd, c->epoch); /* offsets expire from its timestamp */
        c->group->empty_since_ms = cmd->now.mono_ms;
    }
}

static uint32_t session_ms(const struct consumer_group *c)
{
    return group_config_u32(c->shard, c->group->id, "consumer.session.timeout.ms",
                            c->shard->options.consumer.session_ms);
}

void consumer_restart_session(const struct consumer_command *cmd, struct consumer_member *m)
{
    uint32_t ms = consumer_is_classic(m)
                      ? (uint32_t)m->info.classic_member_metadata->session_timeout_ms
                      : session_ms(cmd->c);
    m->session_deadline_ms = cmd->now.mono_ms + ms;
    group_heap_want(cmd->c->group, m->session_deadline_ms);
}

void consumer_start_rebalance_timer(const struct consumer_command *cmd, struct consumer_member *m)
{
    m->rebalance_deadline_ms = cmd->now.mono_ms + (uint32_t)m->info.rebalance_timeout_ms;
    group_heap_want(cmd->c->group, m->rebalance_deadline_ms);
}
