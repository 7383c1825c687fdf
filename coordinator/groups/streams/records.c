/* Writing Kafka's records. Each step of a heartbeat reads the result of the last, so a record is
 * replayed as soon as it is written. */
#include "coordinator/groups/streams/internal.h"

void streams_write_topology(struct group *g, struct kb_view encoded, struct coord_effects *fx)
{
    struct group_draft d;
    group_draft_begin(&d, g, STREAMS_KEY_TOPOLOGY, kw_str_null());
    kw_put_raw(&d.w, encoded.data, encoded.size);
    group_draft_finish(&d, fx);
}

void streams_write_epoch(const struct streams_command *cmd, int32_t epoch, int64_t layout_hash,
                         int32_t validated_epoch)
{
    struct kw_streams_group_metadata_value v;
    struct group_draft d;
    kw_streams_group_metadata_value_init(&v);
    v.epoch = epoch;
    v.metadata_hash = layout_hash;
    v.validated_topology_epoch = validated_epoch;
    group_draft_begin(&d, cmd->sg->group, STREAMS_KEY_EPOCH, kw_str_null());
    kw_streams_group_metadata_value_write(&d.w, 0, &v);
    group_draft_finish(&d, cmd->fx);
}

void streams_write_target_epoch(const struct streams_command *cmd, int32_t epoch)
{
    const struct kw_streams_group_target_assignment_metadata_value v = {
        .assignment_epoch = epoch, .assignment_timestamp = cmd->now.wall_ms};
    struct group_draft d;
    group_draft_begin(&d, cmd->sg->group, STREAMS_KEY_TARGET_EPOCH, kw_str_null());
    kw_streams_group_target_assignment_metadata_value_write(&d.w, 0, &v);
    group_draft_finish(&d, cmd->fx);
}

struct streams_member *
streams_write_member(const struct streams_command *cmd, struct kw_str id,
                     const struct kw_streams_group_member_metadata_value *info)
{
    struct group_draft d;
    group_draft_begin(&d, cmd->sg->group, STREAMS_KEY_MEMBER, id);
    kw_streams_group_member_metadata_value_write(&d.w, 0, info);
    group_draft_finish(&d, cmd->fx);
    return streams_member_find(cmd->sg, id);
}

void streams_write_target(const struct streams_command *cmd, const struct streams_member *m,
                          const struct consumer_set *target)
{
    const struct streams_topology *t = cmd->sg->topology;
    struct kw_streams_group_target_assignment_member_value v = {0};
    struct group_draft d;
    group_draft_begin(&d, cmd->sg->group, STREAMS_KEY_TARGET, m->id);
    STREAMS_FILL_TASKS(v.active_tasks, streams_runs_of(t, target, STREAMS_ACTIVE, &d.arena),
                       &d.arena);
    STREAMS_FILL_TASKS(v.standby_tasks, streams_runs_of(t, target, STREAMS_STANDBY, &d.arena),
                       &d.arena);
    kw_streams_group_target_assignment_member_value_write(&d.w, 0, &v);
    group_draft_finish(&d, cmd->fx);
}

static struct kw_streams_group_current_member_assignment_value_tasks *
held_tasks(const struct streams_topology *t, const struct consumer_set *set, enum streams_role role,
           struct kb_arena *arena, int32_t *ret_count)
{
    struct streams_runs runs = streams_runs_of(t, set, role, arena);
    struct kw_streams_group_current_member_assignment_value_tasks *lists =
        kb_arena_calloc(arena, runs.count, sizeof(*lists));
    KB_ASSERT(lists != NULL);
    for (size_t i = 0; i < runs.count; i++) {
        const struct streams_run *run = &runs.items[i];
        lists[i] = (struct kw_streams_group_current_member_assignment_value_tasks){
            run->id, run->partitions, run->count};
        if (role != STREAMS_ACTIVE)
            continue;
        lists[i].assignment_epochs = kb_arena_new_array(arena, int32_t, (size_t)run->count);
        lists[i].assignment_epochs_count = run->count;
        KB_ASSERT(lists[i].assignment_epochs != NULL);
        for (int32_t k = 0; k < run->count; k++)
            lists[i].assignment_epochs[k] = run->first[k].epoch;
    }
    *ret_count = (int32_t)runs.count;
    return lists;
}

void streams_write_current(const struct streams_command *cmd, const struct streams_member *m,
                           const struct consumer_current *current)
{
    const struct streams_topology *t = cmd->sg->topology;
    struct kw_streams_group_current_member_assignment_value v = {
        .member_epoch = current->epoch,
        .previous_member_epoch = current->previous_epoch,
        .state = (int8_t)((int)current->state + STREAMS_STATE_BASE)};
    struct group_draft d;
    group_draft_begin(&d, cmd->sg->group, STREAMS_KEY_CURRENT, m->id);
    v.active_tasks = held_tasks(t, &current->assigned, STREAMS_ACTIVE, &d.arena,
                                &v.active_tasks_count);
    v.standby_tasks = held_tasks(t, &current->assigned, STREAMS_STANDBY, &d.arena,
                                 &v.standby_tasks_count);
    v.active_tasks_pending_revocation = held_tasks(t, &current->revoking, STREAMS_ACTIVE, &d.arena,
                                                   &v.active_tasks_pending_revocation_count);
    v.standby_tasks_pending_revocation = held_tasks(t, &current->revoking, STREAMS_STANDBY,
                                                    &d.arena,
                                                    &v.standby_tasks_pending_revocation_count);
    kw_streams_group_current_member_assignment_value_write(&d.w, 0, &v);
    group_draft_finish(&d, cmd->fx);
}

/* ---- tombstones ---- */

void streams_delete_member(const struct streams_command *cmd, struct streams_member *m)
{
    const struct group *g = cmd->sg->group;
    struct kw_str id = group_str_dup(m->id);
    group_write_tombstone(g, STREAMS_KEY_CURRENT, id, cmd->fx);
    group_write_tombstone(g, STREAMS_KEY_TARGET, id, cmd->fx);
    group_write_tombstone(g, STREAMS_KEY_MEMBER, id, cmd->fx);
    group_str_free(&id);
}

void streams_delete(struct group *g, struct coord_effects *fx)
{
    const struct streams_command cmd = {.sg = g->typed, .fx = fx};
    while (g->type != NULL && cmd.sg->members != NULL)
        streams_delete_member(&cmd, cmd.sg->members);
    group_write_tombstone(g, STREAMS_KEY_TARGET_EPOCH, kw_str_null(), fx);
    group_write_tombstone(g, STREAMS_KEY_EPOCH, kw_str_null(), fx);
    group_write_tombstone(g, STREAMS_KEY_TOPOLOGY, kw_str_null(), fx);
    KB_ASSERT(g->type == NULL);
    group_heap_set(g, UINT64_MAX);
}
