/* Runs the planner on the cluster's state, and explains its refusals. */
#include <stdckdint.h>

#include "broker/cli/scale/private.h"
#include "proto/base/scoped.h"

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

/* The most bytes that the plan may move to one broker: room_bytes for required moves, and
 * ample_bytes for optional ones. Both begin at what all its directories together could take. */
struct limits {
    int64_t room_bytes, ample_bytes;
    /* The directory that lowered room_bytes although another one has more room, or NULL. */
    const struct scale_directory *crowded;
};

static int64_t sum_of_room(struct kc_room room, enum kc_space_class class)
{
    int64_t sum = 0;
    for (size_t i = 0; i < room.count; i++) {
        if (room.directories[i].open && ckd_add(&sum, sum, scale_room_bytes(room, i, class)))
            return INT64_MAX;
    }
    return sum;
}

static struct limits first_limits(const struct scale_state *state, const struct scale_broker *b)
{
    struct kc_room room = scale_room(state, b, false);
    struct limits limits = {sum_of_room(room, KC_SPACE_COPY), sum_of_room(room, KC_SPACE_OPTIONAL)};
    (void)kb_free(room.directories);
    return limits;
}

static struct plan_node node_of(const struct scale *s, const struct scale_broker *b,
                                struct limits limits)
{
    struct plan_node node = {.role = role_of(s, b), .room_bytes = limits.room_bytes};
    while (!kw_str_equal(s->state.brokers[node.rack].rack, b->rack))
        node.rack++;
    if (limits.ample_bytes < limits.room_bytes)
        node.reserved_bytes = limits.room_bytes - limits.ample_bytes;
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

static int refuse_for_room(struct scale *s, const struct limits *limits,
                           const struct scale_partition *p)
{
    const struct scale_broker *b = s->state.brokers;
    while (b < s->state.brokers + s->state.brokers_count &&
           limits[b - s->state.brokers].crowded == NULL)
        b++;
    if (b == s->state.brokers + s->state.brokers_count)
        return scale_fail(s, CLI_FAILED,
                          "too little disk space: no broker has space for %.*s-%d (%s) in addition "
                          "to the rest of the plan. Free some space or add a broker",
                          CLI_STR(p->topic), p->index, CLI_BYTES_TEXT((uint64_t)p->size_bytes));
    struct kw_str path = limits[b - s->state.brokers].crowded->path;
    return scale_fail(s, CLI_FAILED,
                      "too little disk space: %.*s of node %d has no room for its share of the new "
                      "replicas. Free some space, add a broker, or keep them out of it for now: %s",
                      CLI_STR(path), b->id,
                      KW_COMMAND("kvorum dir cordon %d %.*s", b->id, CLI_STR(path)));
}

static int refuse(struct scale *s, enum plan_result why, const struct limits *limits,
                  const struct scale_partition *p)
{
    /* Without a quorum the metadata is frozen, so the planner's reason would mislead. */
    if (s->cluster.voters > 0 && s->cluster.voters_up <= s->cluster.voters / 2) {
        KB_SCOPED_BUF text = {0};
        cli_words_no_quorum(&s->cluster, &text);
        return scale_fail(s, CLI_FAILED, "%s", (const char *)text.data);
    }
    if (why == PLAN_TOO_FEW_NODES)
        return scale_fail(s, CLI_FAILED,
                          "too few brokers: %.*s-%d needs %d, and %d can take replicas. Add, start "
                          "or uncordon a broker, or use fewer replicas: %s",
                          CLI_STR(p->topic), p->index, p->factor, scale_open_brokers(s),
                          KW_COMMAND("kvorum topic alter %.*s -r N", CLI_STR(p->topic)));
    if (why == PLAN_NO_ROOM)
        return refuse_for_room(s, limits, p);
    return scale_fail(s, CLI_FAILED,
                      "the last in-sync replica of %.*s-%d is down, so its records cannot be "
                      "copied. Start that broker. If its disk is lost, see: kvorum status",
                      CLI_STR(p->topic), p->index);
}

static int plan_within(struct scale *s, const struct limits *limits)
{
    struct scale_state *state = &s->state;
    struct plan_node *nodes = kb_new_array(struct plan_node, state->brokers_count);
    struct plan plan = {.nodes = nodes,
                        .nodes_count = (int32_t)state->brokers_count,
                        .partitions = kb_new_array(struct plan_partition, state->partitions_count),
                        .partitions_count = state->partitions_count};
    size_t failed = 0;
    for (size_t i = 0; i < state->brokers_count; i++)
        nodes[i] = node_of(s, &state->brokers[i], limits[i]);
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
    return result == PLAN_OK ? CLI_OK : refuse(s, result, limits, &state->partitions[failed]);
}

/* How full a plan would make one broker's directories. The planner only counts a broker's total
 * bytes, but the controller spreads replicas over directories by their number, so one directory can
 * overflow. */
struct estimate {
    struct kc_room before, after;
    int64_t received_bytes;
    int64_t takers; /* directories that get some of the received bytes */
};

static bool receives(const struct estimate *e, size_t directory)
{
    return e->after.directories[directory].incoming_bytes >
           e->before.directories[directory].incoming_bytes;
}

static struct estimate estimate_of(const struct scale_state *state, const struct scale_broker *b)
{
    struct estimate e = {scale_room(state, b, false), scale_room(state, b, true)};
    for (size_t i = 0; i < e.after.count; i++) {
        e.received_bytes += (int64_t)(e.after.directories[i].incoming_bytes -
                                      e.before.directories[i].incoming_bytes);
        e.takers += receives(&e, i);
    }
    return e;
}

static void estimate_release(struct estimate *e)
{
    (void)kb_free(e->before.directories);
    (void)kb_free(e->after.directories);
}

/* Lowers *limit if the plan would leave the directory with too little free space for this class of
 * move. Returns whether *limit was lowered. */
static bool lower(int64_t *limit, const struct estimate *e, size_t directory,
                  enum kc_space_class class)
{
    int64_t excess = -kc_room_left(e->after, directory, class);
    if (!receives(e, directory) || excess <= 0 || *limit == 0)
        return false;
    int64_t from = *limit < e->received_bytes ? *limit : e->received_bytes;
    *limit = excess < from / e->takers ? from - excess * e->takers : 0;
    return true;
}

static bool has_roomier(struct kc_room room, size_t directory)
{
    for (size_t i = 0; i < room.count; i++) {
        if (room.directories[i].open &&
            kc_room_left(room, i, KC_SPACE_COPY) > kc_room_left(room, directory, KC_SPACE_COPY))
            return true;
    }
    return false;
}

/* Lowers one of the broker's limits if the plan overfills one of its directories. Returns whether
 * the plan must be made again. */
static bool tighten(const struct scale_state *state, const struct scale_broker *b,
                    struct limits *limits)
{
    struct estimate e = estimate_of(state, b);
    bool lowered = false;
    for (size_t i = 0; i < e.after.count && !lowered; i++)
        lowered = lower(&limits->ample_bytes, &e, i, KC_SPACE_OPTIONAL);
    for (size_t i = 0; i < e.after.count && !lowered; i++) {
        lowered = lower(&limits->room_bytes, &e, i, KC_SPACE_COPY);
        if (lowered && has_roomier(e.before, i))
            limits->crowded = &b->directories[i];
    }
    estimate_release(&e);
    return lowered;
}

static void warn_of_room(struct scale *s, const struct scale_broker *b)
{
    struct estimate e = estimate_of(&s->state, b);
    for (size_t i = 0; i < e.after.count; i++) {
        if (receives(&e, i))
            scale_warn_of_room(s, b, e.after, i);
    }
    estimate_release(&e);
}

/* Plans the moves, and plans again with lower limits while a directory would overflow. The loop
 * ends because each round lowers a limit below what its broker received. */
static int plan_moves(struct scale *s)
{
    const struct scale_state *state = &s->state;
    struct limits *limits = kb_new_array(struct limits, state->brokers_count);
    int r = CLI_OK;
    for (size_t i = 0; i < state->brokers_count; i++)
        limits[i] = first_limits(state, &state->brokers[i]);
    for (bool again = true; r == CLI_OK && again;) {
        r = plan_within(s, limits);
        again = false;
        for (size_t i = 0; r == CLI_OK && i < state->brokers_count; i++)
            again |= tighten(state, &state->brokers[i], &limits[i]);
    }
    for (size_t i = 0; r == CLI_OK && !s->started && i < state->brokers_count; i++)
        warn_of_room(s, &state->brokers[i]);
    (void)kb_free(limits);
    return r;
}

void scale_keep_move(struct scale *s, struct kw_str topic, int32_t index, const char *reason)
{
    cli_row_add(s->kept_moves, "{s:o, s:i, s:o}", "topic", cli_str_json(topic), "partition", index,
                "reason", cli_text_json(reason));
}

static int plan_cancellation(struct scale *s)
{
    for (size_t i = 0; i < s->state.partitions_count; i++) {
        struct scale_partition *p = &s->state.partitions[i];
        if (!p->moving || !p->selected)
            continue;
        if (p->isr.count == 0 || scale_list_common(p->isr, p->from) > 0) {
            p->target = p->from;
            continue;
        }
        char *reason = kb_asprintf("only new replicas of %.*s-%d are in sync, so cancelling would "
                                   "lose records. Start its old brokers, or let the move finish",
                                   CLI_STR(p->topic), p->index);
        scale_keep_move(s, p->topic, p->index, reason);
        (void)kb_free(reason);
        p->selected = false;
    }
    return CLI_OK;
}

int scale_plan(struct scale *s)
{
    /* A plan would take replicas from such a broker, and give it none. */
    for (size_t i = 0; !s->args->cancel && !s->started && i < s->state.brokers_count; i++) {
        const struct scale_broker *b = &s->state.brokers[i];
        if (b->silent && !plan_has(s->nodes, b->id))
            return scale_fail(
                s, CLI_FAILED,
                "node %d is running, but has not reported its logs. See: kvorum status", b->id);
    }
    return s->args->cancel ? plan_cancellation(s) : plan_moves(s);
}
