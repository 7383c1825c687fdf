/* The group epoch and the target assignment: the tasks that each member should end up with. */
#include <stdlib.h>

#include "coordinator/groups/streams/assignor.h"
#include "coordinator/groups/streams/internal.h"

enum {
    /* After an assignment, a group waits about ten times as long as that took. So many members that
     * join a large group together share a few assignments, and the event loop stays responsive. */
    ITEMS_PER_PAUSE_MS = 100,
    NO_MEMORY_PAUSE_MS = 1000,
};

struct plan {
    const struct streams_topology *topology;
    struct streams_member **members;
    struct streams_problem problem;
    size_t claims_capacity;
};

void streams_rebalance(const struct streams_command *cmd, const char *reason)
{
    struct streams_group *sg = cmd->sg;
    struct group *g = sg->group;
    streams_write_epoch(cmd, sg->epoch < INT32_MAX ? sg->epoch + 1 : 1, sg->layout_hash,
                        sg->validated_epoch);
    sg->changed_ms = cmd->now.mono_ms;
    group_note_rebalance(g, cmd->now, reason);
    kb_log_debug("groups", "event=rebalance group=%s generation=%d members=%u reason=\"%s\"",
                 KB_QUOTE_BYTES(g->id.data, g->id.size), sg->epoch, HASH_COUNT(sg->members),
                 reason);
}

/* ---- numbering the members and tasks ---- */

static int compare_members(const void *a, const void *b)
{
    const struct streams_member *x = *(struct streams_member *const *)a;
    const struct streams_member *y = *(struct streams_member *const *)b;
    int c = kw_str_compare(x->info.process_id, y->info.process_id);
    return c != 0 ? c : kw_str_compare(x->id, y->id);
}

struct streams_member **streams_sorted_members(const struct streams_group *sg)
{
    struct streams_member **members = kb_calloc(HASH_COUNT(sg->members), sizeof(void *));
    size_t count = 0;
    for (struct streams_member *m = sg->members; m != NULL; m = m->hh.next)
        members[count++] = m;
    qsort(members, count, sizeof(void *), compare_members);
    return members;
}

static void number_processes(struct plan *plan, uint32_t standbys)
{
    struct streams_problem *p = &plan->problem;
    uint32_t process = 0;
    p->process_of = kb_new_array(uint32_t, p->members_count);
    for (uint32_t i = 1; i < p->members_count; i++) {
        process += kw_str_compare(plan->members[i - 1]->info.process_id,
                                  plan->members[i]->info.process_id) != 0;
        p->process_of[i] = process;
    }
    p->standbys = standbys < process ? standbys : process;
}

/* Returns the number of tasks in all roles. */
static size_t number_tasks(struct plan *plan)
{
    const struct streams_topology *t = plan->topology;
    struct streams_problem *p = &plan->problem;
    size_t count = t->tasks_count;
    p->tasks_count = t->tasks_count;
    p->is_stateful = kb_new_array(bool, t->tasks_count);
    for (size_t i = 0; i < t->subtopologies_count; i++) {
        const struct streams_subtopology *sub = &t->subtopologies[i];
        for (int32_t k = 0; sub->spec->state_changelog_topics_count > 0 && k < sub->tasks; k++) {
            p->is_stateful[sub->first_task + (uint32_t)k] = true;
            count += p->standbys;
        }
    }
    return count;
}

static void add_claim(struct plan *plan, const struct streams_subtopology *sub,
                      struct streams_claim claim)
{
    struct streams_problem *p = &plan->problem;
    if (sub == NULL || claim.partition < 0 || claim.partition >= sub->tasks)
        return;
    claim.task = sub->first_task + (uint32_t)claim.partition;
    kb_array_reserve(p->claims, p->claims_count, plan->claims_capacity);
    p->claims[p->claims_count++] = claim;
}

static void add_claims(struct plan *plan, uint32_t member)
{
    const struct streams_member *m = plan->members[member];
    for (size_t i = 0; i < m->target.count; i++) {
        const struct consumer_partition *task = &m->target.items[i];
        bool active = streams_role_of(task) == STREAMS_ACTIVE;
        add_claim(plan, streams_subtopology_find(plan->topology, task->topic_id),
                  (struct streams_claim){.kind = active ? STREAMS_WAS_ACTIVE : STREAMS_WAS_STANDBY,
                                         .member = member,
                                         .partition = task->index});
    }
    for (size_t i = 0; i < m->offsets.count; i++) {
        const struct streams_offset *o = &m->offsets.items[i];
        add_claim(plan, o->subtopology,
                  (struct streams_claim){.kind = STREAMS_HAS_STATE,
                                         .member = member,
                                         .partition = o->partition,
                                         .offset = o->offset});
    }
}

/* ---- assigning ---- */

static void solve(struct plan *plan, struct consumer_set *targets)
{
    const struct streams_topology *t = plan->topology;
    struct streams_problem *p = &plan->problem;
    p->owners = kb_new_array(uint32_t, (size_t)p->tasks_count * (1 + p->standbys));
    for (uint32_t i = 0; i < p->members_count; i++)
        add_claims(plan, i);
    streams_assign(p);
    const uint32_t *owner = p->owners;
    for (size_t i = 0; i < t->subtopologies_count; i++) {
        for (int32_t partition = 0; partition < t->subtopologies[i].tasks; partition++) {
            for (uint32_t k = 0; k <= p->standbys; k++, owner++) {
                if (*owner != STREAMS_NOBODY)
                    consumer_set_add(&targets[*owner],
                                     streams_task(t->subtopologies[i].key, partition,
                                                  k == 0 ? STREAMS_ACTIVE : STREAMS_STANDBY));
            }
        }
    }
}

/* While the topology is not ready, nobody gets a task. */
static void write_targets(const struct streams_command *cmd, struct plan *plan)
{
    uint32_t count = plan->problem.members_count;
    struct consumer_set *targets = kb_new_array(struct consumer_set, count);
    if (plan->topology->status == STREAMS_READY)
        solve(plan, targets);
    for (uint32_t i = 0; i < count; i++) {
        consumer_set_sort(&targets[i]);
        if (!consumer_set_equal(&targets[i], &plan->members[i]->target))
            streams_write_target(cmd, plan->members[i], &targets[i]);
        consumer_set_release(&targets[i]);
    }
    (void)kb_free(targets);
    /* Last, so that a coordinator that loads only some of these records assigns again. */
    streams_write_target_epoch(cmd, cmd->sg->epoch);
}

static enum kw_error assign(const struct streams_command *cmd, uint32_t standbys)
{
    struct streams_group *sg = cmd->sg;
    const struct group_options *o = &sg->shard->options;
    const size_t each_bytes = sizeof(struct consumer_partition) + STREAMS_HELD_BYTES;
    struct plan plan = {.topology = sg->topology,
                        .members = streams_sorted_members(sg),
                        .problem.members_count = HASH_COUNT(sg->members)};
    enum kw_error error = KW_NONE;
    number_processes(&plan, standbys);
    size_t count = sg->topology->status == STREAMS_READY ? number_tasks(&plan) : 0;
    if (count > sg->targets_count &&
        !group_has_room_for_members(sg->shard, sg->group,
                                    (count - sg->targets_count) * each_bytes)) {
        sg->next_assignment_ms = cmd->now.mono_ms + NO_MEMORY_PAUSE_MS;
        error = group_limit_hit(cmd->fx, GROUP_LIMIT_MEMORY, o->shard_bytes_max);
    } else {
        write_targets(cmd, &plan);
        size_t items = count + plan.problem.claims_count + plan.problem.members_count;
        sg->changed_ms = cmd->now.mono_ms;
        sg->next_assignment_ms = cmd->now.mono_ms + items / ITEMS_PER_PAUSE_MS +
                                 group_config_u32(sg->shard, sg->group->id,
                                                  "streams.assignment.interval.ms",
                                                  o->streams.assignment_interval_ms);
    }
    (void)kb_free(plan.members);
    (void)kb_free(plan.problem.process_of);
    (void)kb_free(plan.problem.is_stateful);
    (void)kb_free(plan.problem.claims);
    (void)kb_free(plan.problem.owners);
    return error;
}

static void log_readiness(const struct streams_group *sg)
{
    const struct streams_topology *t = sg->topology;
    struct kw_str id = sg->group->id;
    if (t->status == STREAMS_READY)
        kb_log_info("groups", "event=topology_ready group=%s tasks=%u",
                    KB_QUOTE_BYTES(id.data, id.size), t->tasks_count);
    else
        kb_log_warn("groups", "event=topology_not_ready group=%s why=%s",
                    KB_QUOTE_BYTES(id.data, id.size), KB_QUOTE(t->detail));
}

enum kw_error streams_update_target(const struct streams_command *cmd)
{
    struct streams_group *sg = cmd->sg;
    const struct streams_topology *t = sg->topology;
    uint32_t standbys = group_config_u32(sg->shard, sg->group->id, "streams.num.standby.replicas",
                                         sg->shard->options.streams.standby_replicas);
    KB_ASSERT(sg->members != NULL);
    streams_topology_resolve(sg->topology, sg->shard);
    bool ready = t->status == STREAMS_READY;
    int64_t hash = ready ? (int64_t)(t->topics_hash + standbys) : 0;
    int32_t validated = ready ? t->epoch : STREAMS_NOT_VALIDATED;
    bool differs = hash != sg->layout_hash || validated != sg->validated_epoch;
    if (sg->epoch == sg->target_epoch && !KB_MUTANT("streams-misses-new-partitions")) {
        if (differs)
            streams_rebalance(cmd, "the topology's topics or the number of standbys changed");
        else if (sg->active_targets_count != (ready ? t->tasks_count : 0))
            streams_rebalance(cmd, "the assignment was incomplete");
    }
    if (validated != sg->validated_epoch)
        log_readiness(sg);
    if (differs)
        streams_write_epoch(cmd, sg->epoch, hash, validated);
    if (sg->epoch == sg->target_epoch || cmd->now.mono_ms < sg->next_assignment_ms)
        return KW_NONE;
    return assign(cmd, standbys);
}
