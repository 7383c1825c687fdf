/* Runs the planner on the cluster's state, and explains its refusals. */
#include "broker/cli/scale/private.h"

static enum plan_role role_of(const struct scale *s, const struct scale_broker *b)
{
    if (plan_has(s->nodes, b->id))
        return PLAN_LEAVING;
    return b->up && !b->cordoned ? PLAN_OPEN : PLAN_CLOSED;
}

int32_t scale_open_brokers(const struct scale *s)
{
    int32_t count = 0;
    for (size_t i = 0; i < s->state.brokers_count; i++)
        count += role_of(s, &s->state.brokers[i]) == PLAN_OPEN;
    return count;
}

static struct plan_node node_of(const struct scale *s, const struct scale_broker *b)
{
    struct plan_node node = {.role = role_of(s, b), .room_bytes = INT64_MAX};
    while (!kw_str_equal(s->state.brokers[node.rack].rack, b->rack))
        node.rack++;
    if (b->free_bytes >= 0)
        node.room_bytes = b->free_bytes / 100 * SCALE_USABLE_PERCENT;
    return node;
}

static struct plan_list positions_of(struct scale_state *state, struct plan_list ids, bool only_up)
{
    struct plan_list list = scale_list_new(&state->memory, ids.count);
    for (int32_t i = 0; i < ids.count; i++) {
        const struct scale_broker *b = scale_broker(state, ids.at[i]);
        if (b != NULL && (b->up || !only_up))
            list.at[list.count++] = (int32_t)(b - state->brokers);
    }
    return list;
}

/* A move in progress counts as done, so a second run continues the plan of the first. */
static struct plan_partition partition_of(struct scale_state *state,
                                          const struct scale_partition *p, int32_t topic)
{
    return (struct plan_partition){
        .topic = topic,
        .index = p->index,
        .size_bytes = p->size_bytes,
        .replicas = positions_of(state, p->to, false),
        .in_sync = positions_of(state, p->leader >= 0 ? p->isr : (struct plan_list){0}, true),
        .factor = p->factor,
        .balance = p->balance && !p->moving,
        .target = scale_list_new(&state->memory, p->to.count + p->factor),
    };
}

static int refuse(struct scale *s, enum plan_result why, const struct scale_partition *p)
{
    /* Without a quorum the metadata is frozen, so the planner's reason would mislead. */
    if (s->cluster.voters > 0 && s->cluster.voters_up <= s->cluster.voters / 2) {
        struct kb_buf text = {0};
        cli_words_no_quorum(&s->cluster, &text);
        int code = scale_fail(s, CLI_FAILED, "%s", (const char *)text.data);
        kb_buf_release(&text);
        return code;
    }
    if (why == PLAN_TOO_FEW_NODES)
        return scale_fail(s, CLI_FAILED,
                          "too few brokers: %.*s-%d needs %d, and %d can take replicas. Add, start "
                          "or uncordon a broker, or use fewer replicas: %s",
                          CLI_STR(p->topic), p->index, p->factor, scale_open_brokers(s),
                          KW_COMMAND("kvorum topic alter %.*s -r N", CLI_STR(p->topic)));
    if (why == PLAN_NO_ROOM)
        return scale_fail(s, CLI_FAILED,
                          "too little disk space: no broker has space for %.*s-%d (%s) in addition "
                          "to the rest of the plan. Free some space or add a broker",
                          CLI_STR(p->topic), p->index, CLI_BYTES_TEXT((uint64_t)p->size_bytes));
    return scale_fail(s, CLI_FAILED,
                      "the last in-sync replica of %.*s-%d is down, so its records cannot be "
                      "copied. Start that broker. If its disk is lost, see: kvorum status",
                      CLI_STR(p->topic), p->index);
}

static int plan_moves(struct scale *s)
{
    struct scale_state *state = &s->state;
    struct plan_node *nodes = kb_new_array(struct plan_node, state->brokers_count);
    struct plan plan = {.nodes = nodes,
                        .nodes_count = (int32_t)state->brokers_count,
                        .partitions = kb_new_array(struct plan_partition, state->partitions_count),
                        .partitions_count = state->partitions_count};
    size_t failed = 0;
    for (size_t i = 0; i < state->brokers_count; i++)
        nodes[i] = node_of(s, &state->brokers[i]);
    for (size_t i = 0; i < state->partitions_count; plan.topics_count++) {
        for (size_t end = scale_topic_end(state, i); i < end; i++)
            plan.partitions[i] = partition_of(state, &state->partitions[i], plan.topics_count);
    }
    enum plan_result result = plan_make(&plan, &failed);
    for (size_t i = 0; result == PLAN_OK && i < state->partitions_count; i++) {
        struct plan_list target = plan.partitions[i].target;
        for (int32_t k = 0; k < target.count; k++)
            target.at[k] = state->brokers[target.at[k]].id;
        state->partitions[i].target = target;
    }
    (void)kb_free(nodes);
    (void)kb_free(plan.partitions);
    return result == PLAN_OK ? CLI_OK : refuse(s, result, &state->partitions[failed]);
}

static int plan_cancellation(struct scale *s)
{
    for (size_t i = 0; i < s->state.partitions_count; i++) {
        struct scale_partition *p = &s->state.partitions[i];
        if (!p->moving || !p->selected)
            continue;
        if (p->isr.count > 0 && scale_list_common(p->isr, p->from) == 0)
            return scale_fail(s, CLI_FAILED,
                              "only new replicas of %.*s-%d are in sync, so cancelling would lose "
                              "records. Start its old brokers, or let the move finish",
                              CLI_STR(p->topic), p->index);
        p->target = p->from;
    }
    return CLI_OK;
}

int scale_plan(struct scale *s)
{
    return s->args->cancel ? plan_cancellation(s) : plan_moves(s);
}
