/* Writing Kafka's records. One heartbeat may convert a group, add a member, assign and reconcile,
 * and each step reads the result of the last. So a record is replayed as soon as it is written. */
#include "coordinator/groups/consumer/internal.h"

void consumer_write_epoch(struct group *g, int32_t epoch, int64_t topics_hash,
                          struct coord_effects *fx)
{
    const struct kw_consumer_group_metadata_value v = {.epoch = epoch,
                                                       .metadata_hash = topics_hash};
    struct group_draft d;
    group_draft_begin(&d, g, CONSUMER_KEY_EPOCH, kw_str_null());
    kw_consumer_group_metadata_value_write(&d.w, 0, &v);
    group_draft_finish(&d, fx);
}

void consumer_write_target_epoch(const struct consumer_command *cmd, int32_t epoch)
{
    const struct kw_consumer_group_target_assignment_metadata_value v = {
        .assignment_epoch = epoch, .assignment_timestamp = cmd->now.wall_ms};
    struct group_draft d;
    group_draft_begin(&d, cmd->c->group, CONSUMER_KEY_TARGET_EPOCH, kw_str_null());
    kw_consumer_group_target_assignment_metadata_value_write(&d.w, 0, &v);
    group_draft_finish(&d, cmd->fx);
}

struct consumer_member *
consumer_write_member(const struct consumer_command *cmd, struct kw_str id,
                      const struct kw_consumer_group_member_metadata_value *info)
{
    struct group_draft d;
    group_draft_begin(&d, cmd->c->group, CONSUMER_KEY_MEMBER, id);
    kw_consumer_group_member_metadata_value_write(&d.w, 0, info);
    group_draft_finish(&d, cmd->fx);
    return consumer_member_find(cmd->c, id);
}

void consumer_write_target(const struct consumer_command *cmd, const struct consumer_member *m,
                           const struct consumer_set *target)
{
    struct kw_consumer_group_target_assignment_member_value v = {0};
    struct group_draft d;
    group_draft_begin(&d, cmd->c->group, CONSUMER_KEY_TARGET, m->id);
    v.topic_partitions = kb_arena_calloc(&d.arena, consumer_set_topics(target),
                                         sizeof(*v.topic_partitions));
    for (struct consumer_run run = {0}; consumer_set_next(target, &d.arena, &run);)
        v.topic_partitions[v.topic_partitions_count++] =
            (struct kw_consumer_group_target_assignment_member_value_topic){run.topic_id,
                                                                            run.indexes, run.count};
    kw_consumer_group_target_assignment_member_value_write(&d.w, 0, &v);
    group_draft_finish(&d, cmd->fx);
}

static struct kw_consumer_group_current_member_assignment_value_topic *
owned_topics(const struct consumer_set *set, struct kb_arena *arena, int32_t *count)
{
    struct kw_consumer_group_current_member_assignment_value_topic *topics =
        kb_arena_calloc(arena, consumer_set_topics(set), sizeof(*topics));
    int32_t *epochs = kb_arena_new_array(arena, int32_t, set->count);
    KB_ASSERT(epochs != NULL);
    for (size_t i = 0; i < set->count; i++)
        epochs[i] = set->items[i].epoch;
    for (struct consumer_run run = {0}; consumer_set_next(set, arena, &run);)
        topics[(*count)++] = (struct kw_consumer_group_current_member_assignment_value_topic){
            run.topic_id, run.indexes, run.count, epochs + run.first, run.count};
    return topics;
}

void consumer_write_current(const struct consumer_command *cmd, const struct consumer_member *m,
                            const struct consumer_current *current)
{
    struct kw_consumer_group_current_member_assignment_value v = {
        .member_epoch = current->epoch,
        .previous_member_epoch = current->previous_epoch,
        .state = (int8_t)current->state};
    struct group_draft d;
    group_draft_begin(&d, cmd->c->group, CONSUMER_KEY_CURRENT, m->id);
    v.assigned_partitions = owned_topics(&current->assigned, &d.arena,
                                         &v.assigned_partitions_count);
    v.partitions_pending_revocation = owned_topics(&current->revoking, &d.arena,
                                                   &v.partitions_pending_revocation_count);
    kw_consumer_group_current_member_assignment_value_write(&d.w, 0, &v);
    group_draft_finish(&d, cmd->fx);
}

void consumer_write_pattern(const struct consumer_command *cmd, const struct consumer_pattern *p,
                            const struct consumer_names *topics)
{
    const struct kw_consumer_group_regular_expression_value v = {
        .topics = topics->items, .topics_count = topics->count, .timestamp = cmd->now.wall_ms};
    struct group_draft d;
    group_draft_begin(&d, cmd->c->group, CONSUMER_KEY_PATTERN, p->text);
    kw_consumer_group_regular_expression_value_write(&d.w, 0, &v);
    group_draft_finish(&d, cmd->fx);
}

/* ---- tombstones ---- */

void consumer_delete_member(const struct consumer_command *cmd, struct consumer_member *m)
{
    struct kw_str id = group_str_dup(m->id);
    group_write_tombstone(cmd->c->group, CONSUMER_KEY_CURRENT, id, cmd->fx);
    group_write_tombstone(cmd->c->group, CONSUMER_KEY_TARGET, id, cmd->fx);
    group_write_tombstone(cmd->c->group, CONSUMER_KEY_MEMBER, id, cmd->fx);
    group_str_free(&id);
}

void consumer_delete_unused_patterns(const struct consumer_command *cmd)
{
    struct consumer_pattern *next = NULL;
    for (struct consumer_pattern *p = cmd->c->patterns; p != NULL; p = next) {
        next = p->hh.next;
        if (p->users == 0)
            group_write_tombstone(cmd->c->group, CONSUMER_KEY_PATTERN, p->text, cmd->fx);
    }
}

void consumer_delete(struct group *g, struct coord_effects *fx)
{
    const struct consumer_command cmd = {.c = g->typed, .fx = fx};
    while (cmd.c->members != NULL)
        consumer_delete_member(&cmd, cmd.c->members);
    consumer_delete_unused_patterns(&cmd);
    group_write_tombstone(g, CONSUMER_KEY_TARGET_EPOCH, kw_str_null(), fx);
    group_write_tombstone(g, CONSUMER_KEY_EPOCH, kw_str_null(), fx);
    KB_ASSERT(g->type == NULL);
    group_heap_set(g, UINT64_MAX);
}
