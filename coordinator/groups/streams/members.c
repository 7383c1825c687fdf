/* Adding, replacing and removing members, and what they report. */
#include "coordinator/groups/streams/internal.h"

enum kw_error streams_check_room(struct group_shard *s, const struct group *g,
                                 const struct streams_member *old,
                                 const struct kw_streams_group_member_metadata_value *info,
                                 size_t more_bytes, struct coord_effects *fx)
{
    const struct group_options *o = &s->options;
    const struct streams_group *sg = streams_group_of(g);
    size_t bytes = streams_info_bytes(info);
    if (g == NULL && HASH_COUNT(s->groups) >= o->groups_max)
        return group_limit_hit(fx, GROUP_LIMIT_GROUPS, o->groups_max);
    if (sg != NULL && old == NULL && HASH_COUNT(sg->members) >= o->streams.members_max)
        return group_limit_hit(fx, GROUP_LIMIT_STREAMS_MEMBERS, o->streams.members_max);
    if (bytes > o->group_bytes_max)
        return group_limit_hit(fx, GROUP_LIMIT_METADATA, o->group_bytes_max);
    if ((old == NULL || bytes + more_bytes > streams_info_bytes(&old->info)) &&
        !group_has_room_for_members(s, g, bytes + more_bytes))
        return group_limit_hit(fx, GROUP_LIMIT_MEMORY, o->shard_bytes_max);
    return KW_NONE;
}

static struct streams_member *replace(const struct streams_command *cmd, struct streams_member *old,
                                      struct kw_str id,
                                      const struct kw_streams_group_member_metadata_value *info)
{
    struct consumer_set target = consumer_set_without_epochs(&old->target);
    struct consumer_current current = {
        .assigned = consumer_set_without_epochs(&old->current.assigned)};
    streams_delete_member(cmd, old);
    struct streams_member *m = streams_write_member(cmd, id, info);
    streams_write_target(cmd, m, &target);
    streams_write_current(cmd, m, &current);
    consumer_set_release(&target);
    consumer_current_release(&current);
    return m;
}

static bool same_details(const struct kw_streams_group_member_metadata_value *a,
                         const struct kw_streams_group_member_metadata_value *b)
{
    bool same = a->rebalance_timeout_ms == b->rebalance_timeout_ms &&
                a->topology_epoch == b->topology_epoch &&
                kw_str_equal(a->instance_id, b->instance_id) &&
                kw_str_equal(a->rack_id, b->rack_id) && kw_str_equal(a->client_id, b->client_id) &&
                kw_str_equal(a->client_host, b->client_host) &&
                a->client_tags_count == b->client_tags_count;
    for (int32_t i = 0; same && i < a->client_tags_count; i++)
        same = kw_str_equal(a->client_tags[i].key, b->client_tags[i].key) &&
               kw_str_equal(a->client_tags[i].value, b->client_tags[i].value);
    if (a->user_endpoint == NULL || b->user_endpoint == NULL)
        return same && a->user_endpoint == b->user_endpoint;
    return same && a->user_endpoint->port == b->user_endpoint->port &&
           kw_str_equal(a->user_endpoint->host, b->user_endpoint->host);
}

struct streams_member *streams_put_member(const struct streams_command *cmd, struct kw_str id,
                                          const struct kw_streams_group_member_metadata_value *info)
{
    struct streams_member *m = streams_member_find(cmd->sg, id);
    struct streams_member *old = streams_member_find_static(cmd->sg, info->instance_id);
    if (old == NULL)
        old = m;
    if (old == NULL || (m != NULL && m != old))
        streams_rebalance(cmd, "a member joins");
    else if (!kw_str_equal(old->info.process_id, info->process_id))
        streams_rebalance(cmd, "a member's process changed");
    else if (old == m && same_details(&m->info, info))
        return m;
    return old != m ? replace(cmd, old, id, info) : streams_write_member(cmd, id, info);
}

void streams_remove_member(const struct streams_command *cmd, struct streams_member *m,
                           const char *reason)
{
    struct streams_group *sg = cmd->sg;
    streams_rebalance(cmd, reason);
    streams_delete_member(cmd, m);
    if (sg->members != NULL)
        return;
    streams_write_target_epoch(cmd, sg->epoch); /* offsets expire from its timestamp */
    sg->group->empty_since_ms = cmd->now.mono_ms;
    group_str_free(&sg->shutdown_by);
}

void streams_note_offsets(struct streams_group *sg, struct streams_offsets *offsets,
                          const struct kw_streams_group_heartbeat_request_offset *from,
                          int32_t count)
{
    if (count < 0)
        return;
    streams_offsets_release(sg->shard, offsets);
    if (count > STREAMS_TASKS_MAX ||
        !group_has_spare_room(sg->shard, (size_t)count * sizeof(*offsets->items)))
        return;
    offsets->items = kb_new_array(struct streams_offset, (size_t)count);
    for (int32_t i = 0; i < count; i++) {
        const struct streams_subtopology *sub =
            streams_subtopology_find(sg->topology, streams_subtopology_key(from[i].subtopology_id));
        if (sub != NULL && from[i].partition >= 0)
            offsets->items[offsets->count++] = (struct streams_offset){sub, from[i].partition,
                                                                       from[i].offset};
    }
    struct streams_offset *all = offsets->items;
    offsets->items = kb_memdup(all, offsets->count * sizeof(*all));
    (void)kb_free(all);
    sg->shard->bytes += offsets->count * sizeof(*all);
}

void streams_restart_session(const struct streams_command *cmd, struct streams_member *m)
{
    struct streams_group *sg = cmd->sg;
    m->session_deadline_ms =
        cmd->now.mono_ms + group_config_u32(sg->shard, sg->group->id, "streams.session.timeout.ms",
                                            sg->shard->options.streams.session_ms);
    group_heap_want(sg->group, m->session_deadline_ms);
}

void streams_start_rebalance_timer(const struct streams_command *cmd, struct streams_member *m)
{
    m->rebalance_deadline_ms = cmd->now.mono_ms + (uint32_t)m->info.rebalance_timeout_ms;
    group_heap_want(cmd->sg->group, m->rebalance_deadline_ms);
}
