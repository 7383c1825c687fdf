/* The group epoch and the target assignment: the partitions that each member should end up with. */
#include "coordinator/groups/consumer/internal.h"
#include "proto/base/siphash.h"

enum {
    /* After an assignment, a group waits about ten times as long as that took. So many members that
     * join a large group together share a few assignments, and the event loop stays responsive. */
    STEPS_PER_PAUSE_MS = 5000,
    STEPS_PER_LOOKUP = 20,
    NO_MEMORY_PAUSE_MS = 1000,
};

struct topic {
    UT_hash_handle hh;
    struct kb_uuid id;
    struct consumer_problem_topic numbers;
};

struct plan {
    struct topic *topics;
    uint64_t topics_hash;
    struct consumer_problem problem;
    struct consumer_member **members;
    uint64_t steps;
};

void consumer_rebalance(const struct consumer_command *cmd, const char *reason)
{
    struct consumer_group *c = cmd->c;
    struct group *g = c->group;
    consumer_write_epoch(g, c->epoch < INT32_MAX ? c->epoch + 1 : 1, c->topics_hash, cmd->fx);
    c->changed_ms = cmd->now.mono_ms;
    group_note_rebalance(g, cmd->now, reason);
    kb_log_debug("groups", "event=rebalance group=%s generation=%d members=%u reason=\"%s\"",
                 KB_QUOTE_BYTES(g->id.data, g->id.size), c->epoch, HASH_COUNT(c->members), reason);
}

int consumer_find_assignor(const struct consumer_options *o, struct kw_str name)
{
    for (enum consumer_assignor a = 0; a < CONSUMER_ASSIGNOR_COUNT; a++) {
        if (kw_str_is(name, consumer_assignor_name(a)) &&
            (a == o->default_assignor || !o->default_assignor_only))
            return (int)a;
    }
    return -1;
}

enum consumer_assignor consumer_choose_assignor(const struct consumer_group *c)
{
    const struct consumer_options *o = &c->shard->options.consumer;
    size_t votes[CONSUMER_ASSIGNOR_COUNT] = {0};
    enum consumer_assignor best = o->default_assignor;
    for (const struct consumer_member *m = c->members; m != NULL; m = m->hh.next) {
        int vote = consumer_find_assignor(o, m->info.server_assignor);
        if (vote >= 0)
            votes[vote]++;
    }
    for (enum consumer_assignor a = 0; a < CONSUMER_ASSIGNOR_COUNT; a++)
        best = votes[a] > votes[best] ? a : best;
    return best;
}

/* ---- numbering the topics and members ---- */

static struct topic *find_topic(const struct plan *plan, const struct kb_uuid *id)
{
    struct topic *t = NULL;
    HASH_FIND(hh, plan->topics, id, sizeof(*id), t);
    return t;
}

static struct topic *add_topic(struct plan *plan, struct kb_uuid id, uint32_t partitions)
{
    const uint64_t seed[2] = {partitions, 0};
    uint64_t hash[2];
    struct topic *t = kb_new(struct topic);
    t->id = id;
    t->numbers.partitions = partitions;
    HASH_ADD(hh, plan->topics, id, sizeof(id), t);
    kb_siphash(seed, kb_view_of(&id, sizeof(id)), hash);
    plan->topics_hash += hash[0];
    plan->problem.partitions_count += partitions;
    return t;
}

static void add_names(struct plan *plan, const struct group_shard *s,
                      const struct consumer_names *names, uint32_t cohort)
{
    plan->steps += (uint64_t)names->count * STEPS_PER_LOOKUP;
    for (int32_t i = 0; i < names->count; i++) {
        struct kb_uuid id = {0};
        int32_t partitions = consumer_topic_by_name(s, names->items[i], &id);
        if (partitions <= 0)
            continue;
        struct topic *t = find_topic(plan, &id);
        if (t == NULL)
            t = add_topic(plan, id, (uint32_t)partitions);
        struct consumer_list *cohorts = &t->numbers.cohorts;
        if (cohorts->count == 0 || cohorts->items[cohorts->count - 1] != cohort)
            consumer_list_add(cohorts, cohort);
    }
}

static void find_topics(struct plan *plan, const struct consumer_group *c)
{
    for (struct consumer_subscription *sub = c->subscriptions; sub != NULL; sub = sub->hh.next) {
        sub->cohort = plan->problem.cohorts_count++;
        add_names(plan, c->shard, &sub->topics, sub->cohort);
        if (sub->pattern != NULL)
            add_names(plan, c->shard, &sub->pattern->topics, sub->cohort);
    }
}

static int compare_topics(const struct topic *a, const struct topic *b)
{
    return kb_uuid_compare(&a->id, &b->id);
}

static void number_topics(struct plan *plan)
{
    struct consumer_problem *p = &plan->problem;
    uint32_t first = 0;
    HASH_SORT(plan->topics, compare_topics);
    p->topics = kb_new_array(struct consumer_problem_topic, HASH_COUNT(plan->topics));
    for (struct topic *t = plan->topics; t != NULL; t = t->hh.next) {
        t->numbers.first = first;
        first += t->numbers.partitions;
        p->topics[p->topics_count++] = t->numbers;
    }
}

/* Static members come first and by instance id, so that their ranges survive a restart. */
static int compare_members(const void *a, const void *b)
{
    const struct consumer_member *x = *(struct consumer_member *const *)a;
    const struct consumer_member *y = *(struct consumer_member *const *)b;
    int c = (x->info.instance_id.data == NULL) - (y->info.instance_id.data == NULL);
    if (c == 0)
        c = kw_str_compare(x->info.instance_id, y->info.instance_id);
    return c != 0 ? c : kw_str_compare(x->id, y->id);
}

struct consumer_member **consumer_sorted_members(const struct consumer_group *c)
{
    struct consumer_member **members = kb_new_array(struct consumer_member *,
                                                    HASH_COUNT(c->members));
    size_t count = 0;
    for (struct consumer_member *m = c->members; m != NULL; m = m->hh.next)
        members[count++] = m;
    qsort(members, count, sizeof(struct consumer_member *), compare_members);
    return members;
}

static void number_members(struct plan *plan, const struct consumer_group *c)
{
    struct consumer_problem *p = &plan->problem;
    const struct topic *t = NULL;
    plan->members = consumer_sorted_members(c);
    p->members_count = HASH_COUNT(c->members);
    plan->steps += (uint64_t)p->members_count * STEPS_PER_LOOKUP;
    p->cohort_of = kb_new_array(uint32_t, p->members_count);
    p->owners = kb_new_array(uint32_t, p->partitions_count);
    memset(p->owners, 0xff, p->partitions_count * sizeof(p->owners[0]));
    for (uint32_t i = 0; i < p->members_count; i++) {
        const struct consumer_set *target = &plan->members[i]->target;
        p->cohort_of[i] = plan->members[i]->subscription->cohort;
        for (size_t k = 0; k < target->count; k++) {
            uint32_t index = (uint32_t)target->items[k].index;
            if (t == NULL || !kb_uuid_equal(&t->id, &target->items[k].topic_id))
                t = find_topic(plan, &target->items[k].topic_id);
            if (t != NULL && index < t->numbers.partitions)
                p->owners[t->numbers.first + index] = i;
        }
    }
}

static void release_plan(struct plan *plan)
{
    struct topic *t = plan->topics;
    HASH_CLEAR(hh, plan->topics);
    while (t != NULL) {
        struct topic *next = t->hh.next;
        (void)kb_free(t->numbers.cohorts.items);
        (void)kb_free(t);
        t = next;
    }
    (void)kb_free(plan->members);
    (void)kb_free(plan->problem.topics);
    (void)kb_free(plan->problem.cohort_of);
    (void)kb_free(plan->problem.owners);
}

/* ---- assigning ---- */

static void write_targets(const struct consumer_command *cmd, const struct plan *plan)
{
    const struct consumer_problem *p = &plan->problem;
    struct consumer_set *targets = kb_new_array(struct consumer_set, p->members_count);
    for (const struct topic *t = plan->topics; t != NULL; t = t->hh.next) {
        for (uint32_t i = 0; i < t->numbers.partitions; i++)
            consumer_set_add(&targets[p->owners[t->numbers.first + i]],
                             (struct consumer_partition){t->id, (int32_t)i, 0});
    }
    for (uint32_t i = 0; i < p->members_count; i++) {
        if (!consumer_set_equal(&targets[i], &plan->members[i]->target))
            consumer_write_target(cmd, plan->members[i], &targets[i]);
        consumer_set_release(&targets[i]);
    }
    (void)kb_free(targets);
    /* Last, so that a coordinator that loads only some of these records assigns again. */
    consumer_write_target_epoch(cmd, cmd->c->epoch);
}

static enum kw_error assign(const struct consumer_command *cmd, struct plan *plan)
{
    struct consumer_group *c = cmd->c;
    const struct group_options *o = &c->shard->options;
    size_t count = plan->problem.partitions_count;
    size_t each_bytes = sizeof(struct consumer_partition) + CONSUMER_OWNED_BYTES;
    if (count > c->targets_count &&
        !group_has_room_for_members(c->shard, c->group, (count - c->targets_count) * each_bytes)) {
        c->next_assignment_ms = cmd->now.mono_ms + NO_MEMORY_PAUSE_MS;
        return group_limit_hit(cmd->fx, GROUP_LIMIT_MEMORY, o->shard_bytes_max);
    }
    number_topics(plan);
    number_members(plan, c);
    plan->steps += consumer_assign(consumer_choose_assignor(c), &plan->problem);
    write_targets(cmd, plan);
    c->changed_ms = cmd->now.mono_ms;
    c->next_assignment_ms = cmd->now.mono_ms + plan->steps / STEPS_PER_PAUSE_MS +
                            group_config_u32(c->shard, c->group->id,
                                             "consumer.assignment.interval.ms",
                                             o->consumer.assignment_interval_ms);
    return KW_NONE;
}

bool consumer_target_is_current(const struct consumer_group *c)
{
    return c->epoch == c->target_epoch && c->topics_version == c->shard->topics_version;
}

enum kw_error consumer_update_target(const struct consumer_command *cmd)
{
    struct consumer_group *c = cmd->c;
    struct plan plan = {.topics_hash = 1};
    if (c->members == NULL || consumer_target_is_current(c) ||
        cmd->now.mono_ms < c->next_assignment_ms)
        return KW_NONE;
    find_topics(&plan, c);
    c->topics_version = c->shard->topics_version;
    int64_t hash = (int64_t)plan.topics_hash;
    if (c->epoch == c->target_epoch && !KB_MUTANT("consumer-misses-new-partitions")) {
        if (hash != c->topics_hash && c->topics_hash != 0)
            consumer_rebalance(cmd, "subscribed topics or their partitions changed");
        else if (c->targets_count != plan.problem.partitions_count)
            consumer_rebalance(cmd, "the assignment was incomplete");
    }
    if (hash != c->topics_hash)
        consumer_write_epoch(c->group, c->epoch, hash, cmd->fx);
    enum kw_error error = c->epoch != c->target_epoch ? assign(cmd, &plan) : KW_NONE;
    release_plan(&plan);
    return error;
}
