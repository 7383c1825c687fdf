/* Changing a group's protocol while its members keep their partitions. The classic record is
 * deleted last and written first, so a log that ends in between loads as the classic group. */
#include "coordinator/groups/consumer/internal.h"

/* ---- from the classic protocol ---- */

struct converted {
    struct kb_arena arena;
    struct kw_consumer_group_member_metadata_value info;
    struct kw_consumer_group_member_metadata_value_classic classic;
    struct consumer_current current;
};

static bool read_partitions(const struct group_member *m, struct converted *to)
{
    const struct group_shard *s = m->group->shard;
    const struct group_image_member *stored = group_image_member(m->group, m->id);
    struct consumer_current *current = &to->current;
    struct consumer_set claimed = {0};
    bool ok =
        consumer_read_subscription(s, m->protocols[0].metadata, &to->arena, &to->info, &claimed) &&
        (stored == NULL ||
         consumer_read_assignment(m->group, stored->assignment, &to->arena, &current->assigned));
    /* A cooperative member keeps what it had when it joined, until it sees its assignment. */
    for (size_t i = 0; i < claimed.count; i++) {
        claimed.items[i].epoch = current->epoch;
        if (consumer_set_find(&current->assigned, &claimed.items[i]) == NULL)
            consumer_set_add(&current->revoking, claimed.items[i]);
    }
    for (size_t i = 0; i < current->assigned.count; i++)
        current->assigned.items[i].epoch = current->epoch;
    current->state = current->revoking.count > 0 ? CONSUMER_REVOKING : CONSUMER_STABLE;
    consumer_set_release(&claimed);
    return ok;
}

/* The caller releases *to whatever the result. */
static bool convert(const struct group_member *m, int32_t epoch, struct converted *to)
{
    *to = (struct converted){
        .info = {.instance_id = m->instance_id,
                 .client_id = m->client_id,
                 .client_host = m->client_host,
                 .rebalance_timeout_ms = m->rebalance_timeout_ms,
                 .classic_member_metadata = &to->classic},
        .classic = {.session_timeout_ms = m->session_timeout_ms},
        .current = {.epoch = epoch, .previous_epoch = epoch},
    };
    kb_arena_init(&to->arena, CONSUMER_DECODE_BYTES_MAX);
    to->classic.supported_protocols = kb_arena_calloc(&to->arena, m->protocols_count,
                                                      sizeof(*to->classic.supported_protocols));
    if (m->protocols_count == 0 || to->arena.failed)
        return false;
    for (size_t i = 0; i < m->protocols_count; i++)
        to->classic.supported_protocols[to->classic.supported_protocols_count++] =
            (struct kw_consumer_group_member_metadata_value_protocol){m->protocols[i].name,
                                                                      m->protocols[i].metadata};
    return read_partitions(m, to);
}

static void release_converted(struct converted *m)
{
    consumer_set_release(&m->current.assigned);
    consumer_set_release(&m->current.revoking);
    kb_arena_release(&m->arena);
}

static const char *why_no_upgrade(const struct group *g)
{
    const struct consumer_options *o = &g->shard->options.consumer;
    size_t bytes = 0;
    if (!o->upgrade)
        return "group.consumer.migration.policy does not allow it";
    if (!group_is_consumer(g))
        return "they are not consumers";
    if (group_members_count(g) > o->members_max)
        return "they are more than group.consumer.max.size";
    for (const struct group_member *m = g->members; m != NULL; m = m->hh.next) {
        struct converted to;
        bool ok = convert(m, 1, &to);
        bytes += (to.current.assigned.count + to.current.revoking.count) *
                 (CONSUMER_OWNED_BYTES + sizeof(struct consumer_partition));
        release_converted(&to);
        if (!ok)
            return "they use a custom assignor or malformed metadata";
    }
    return group_has_room_for_members(g->shard, g, bytes) ? NULL
                                                          : "the coordinator is short of memory";
}

static void upgrade_member(const struct consumer_command *cmd, const struct group_member *from)
{
    struct converted to;
    bool ok = convert(from, cmd->c->epoch, &to);
    KB_ASSERT(ok);
    if (KB_MUTANT("consumer-upgrade-forgets-owners"))
        consumer_set_release(&to.current.assigned);
    struct consumer_member *m = consumer_write_member(cmd, from->id, &to.info);
    consumer_write_target(cmd, m, &to.current.assigned);
    consumer_write_current(cmd, m, &to.current);
    m->committer = from->committer;
    consumer_restart_session(cmd, m);
    release_converted(&to);
}

static void log_migration(const struct group *g, const char *to)
{
    kb_log_info("groups", "event=group_migrated group=%s to=%s members=%zu",
                KB_QUOTE_BYTES(g->id.data, g->id.size), to, group_members_count(g));
}

const char *consumer_upgrade(struct group *g, struct coord_now now, struct coord_effects *fx)
{
    const char *why = g->members != NULL ? why_no_upgrade(g) : NULL;
    int32_t epoch = g->members != NULL && group_generation(g) > 0 ? group_generation(g) : 1;
    if (why != NULL) {
        /* librdkafka does not show the response's message. A refused member does not retry. */
        kb_log_warn("groups",
                    "event=group_migration_refused group=%s why=\"it has classic members, and %s\"",
                    KB_QUOTE_BYTES(g->id.data, g->id.size), why);
        return why;
    }
    consumer_write_epoch(g, epoch, 0, fx);
    const struct consumer_command cmd = {g->typed, now, fx};
    consumer_write_target_epoch(&cmd, epoch);
    /* New members own nothing, and some do not know their id yet. They will join again. */
    for (const struct group_member *m = g->members; m != NULL; m = m->hh.next) {
        if (!m->is_new)
            upgrade_member(&cmd, m);
    }
    if (g->members != NULL)
        log_migration(g, "consumer");
    if (g->members != NULL && g->state != GROUP_STABLE)
        consumer_rebalance(&cmd, "the group changed to the consumer protocol");
    if (g->image != NULL)
        group_record_metadata_tombstone(g, fx);
    group_stop(g, fx);
    return NULL;
}

/* ---- back to the classic protocol ---- */

/* A classic group has one generation. A member of another epoch would lose its partitions without
 * a chance to commit, so the group stays as it is until they have all caught up. */
static bool is_ready(const struct consumer_group *c)
{
    const struct group_options *o = &c->shard->options;
    if (!o->consumer.downgrade || c->members == NULL || c->classic_count < HASH_COUNT(c->members) ||
        c->classic_count > o->members_max)
        return false;
    for (const struct consumer_member *m = c->members; m != NULL; m = m->hh.next) {
        if (m->current.epoch != c->members->current.epoch || m->current.epoch <= 0)
            return false;
    }
    return consumer_common_protocol(c, c->members->info.classic_member_metadata).data != NULL;
}

static void write_classic_record(const struct consumer_command *cmd)
{
    const struct consumer_group *c = cmd->c;
    struct kb_arena arena;
    /* Without a leader, the group loads as rebalancing. */
    struct kw_group_metadata_value v = {
        .protocol_type = KW_STR("consumer"),
        .generation = c->members->current.epoch,
        .protocol = consumer_common_protocol(c, c->members->info.classic_member_metadata),
        .current_state_timestamp = cmd->now.wall_ms,
        .members = kb_new_array(struct kw_group_metadata_value_member, c->classic_count),
    };
    kb_arena_init(&arena, SIZE_MAX / 2);
    for (const struct consumer_member *m = c->members; m != NULL; m = m->hh.next) {
        struct consumer_set owned = consumer_set_union(&m->current.assigned, &m->current.revoking);
        v.members[v.members_count++] = (struct kw_group_metadata_value_member){
            .member_id = m->id,
            .group_instance_id = m->info.instance_id,
            .client_id = m->info.client_id,
            .client_host = m->info.client_host,
            .rebalance_timeout = m->info.rebalance_timeout_ms,
            .session_timeout = m->info.classic_member_metadata->session_timeout_ms,
            .subscription = *consumer_protocol_of(m, v.protocol),
            .assignment = consumer_encode_assignment(c->shard, &owned, &arena),
        };
        consumer_set_release(&owned);
    }
    group_record_metadata_value(c->group, &v, cmd->fx);
    group_image_replace(c->group, &v); /* replay it now, as group_start needs it */
    kb_arena_release(&arena);
    (void)kb_free(v.members);
}

bool consumer_try_downgrade(const struct consumer_command *cmd)
{
    struct group *g = cmd->c->group;
    if (!is_ready(cmd->c))
        return false;
    write_classic_record(cmd);
    consumer_delete(g, cmd->fx);
    group_start(g, cmd->now, cmd->fx);
    log_migration(g, "classic");
    return true;
}
