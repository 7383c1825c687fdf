/* kvorum rebalance, and topic alter -r. */
#include "broker/cli/scale/private.h"
#include "proto/base/scoped.h"

enum { INTERNAL_FACTOR = 3, TOPICS_NAMED_MAX = 20 };

/* Loads the state and selects the topics that the operands name, or all. */
static int select_topics(struct scale *s)
{
    int r = cli_need_topics(&s->client, s->what);
    if (r == CLI_OK)
        r = scale_state_load(s, &s->state);
    for (size_t i = 0; r == CLI_OK && i < s->state.partitions_count; i++) {
        struct scale_partition *p = &s->state.partitions[i];
        p->selected = cli_topic_is_named(s->args, p->topic);
    }
    return r;
}

static int confirm_and_move(struct scale *s)
{
    int r = scale_confirm(s);
    if (r == CLI_OK && s->started)
        r = scale_add_voters(s);
    return r == CLI_OK && s->started ? scale_move(s) : r;
}

/* A plan without a broker that is only restarting would have to be undone afterwards. */
static int request_balance(struct scale *s)
{
    int32_t open = scale_open_brokers(s);
    int32_t internal_factor = open < INTERNAL_FACTOR ? open : INTERNAL_FACTOR;
    for (size_t i = 0; i < s->state.brokers_count; i++) {
        int32_t id = s->state.brokers[i].id;
        if (s->state.brokers[i].up)
            continue;
        if (s->state.moving_count == 0)
            return scale_fail(s, CLI_FAILED,
                              "node %d is down or unreachable. Start it, or: kvorum node remove %d",
                              id, id);
        scale_note(s, "Node %d is down, so no further moves are planned.", id);
        return CLI_OK;
    }
    for (size_t i = 0; i < s->state.partitions_count; i++) {
        struct scale_partition *p = &s->state.partitions[i];
        p->balance = p->selected;
        if (p->selected && p->internal && p->factor < internal_factor)
            p->factor = internal_factor;
    }
    return CLI_OK;
}

/* Suggests the command that gives topics more replicas. The suggestion avoids --all if a topic has
 * more than three replicas, because --all would lower that topic's factor. */
static void advise_more_replicas(struct scale *s)
{
    KB_SCOPED_BUF names = {0};
    size_t count = 0;
    bool has_more = false, has_dash = false;
    for (size_t i = 0; i < s->state.partitions_count; i = scale_topic_end(&s->state, i)) {
        const struct scale_partition *p = &s->state.partitions[i];
        has_more |= p->factor > INTERNAL_FACTOR;
        if (!p->balance || p->factor > 1 || count++ >= TOPICS_NAMED_MAX)
            continue;
        has_dash |= p->topic.data[0] == '-';
        kb_buf_append_str(&names, " ");
        kw_quote_word(p->topic, &names);
    }
    const bool all = count > TOPICS_NAMED_MAX && !has_more && s->args->operands_count == 0;
    if (count > 0 && scale_open_brokers(s) >= INTERNAL_FACTOR)
        s->next_step = kb_asprintf("Topics with only one replica: %zu. To give %s three: %s%s%.*s",
                                   count, all || count <= TOPICS_NAMED_MAX ? "them" : "the first",
                                   "kvorum topic alter -r 3",
                                   all        ? " --all"
                                   : has_dash ? " --"
                                              : "",
                                   all ? 0 : (int)names.size, (const char *)names.data);
}

static bool moves_between_brokers(const struct scale *s)
{
    for (size_t i = 0; i < s->state.partitions_count; i++) {
        if (scale_is_planned(&s->state.partitions[i]))
            return true;
    }
    return false;
}

static bool has_several_directories(const struct scale *s)
{
    for (size_t i = 0; i < s->state.brokers_count; i++) {
        if (s->state.brokers[i].directories_count > 1)
            return true;
    }
    return false;
}

/* The controller chooses the directories of the replicas that have moved to other brokers, so the
 * plan for the directories is made again afterwards. */
static int even_out_directories(struct scale *s)
{
    int r = CLI_OK;
    if (moves_between_brokers(s)) {
        s->directory_moves.count = 0;
        r = select_topics(s);
        if (r == CLI_OK)
            scale_plan_directories(s);
    }
    return r == CLI_OK ? scale_move_directories(s) : r;
}

/* If moves wait for space, makes the moves between directories first. Otherwise a waiting move
 * between brokers would hold up the very moves that free the space. */
static int relieve_directories(struct scale *s)
{
    bool waits = false;
    for (size_t i = 0; i < s->state.brokers_count; i++) {
        for (size_t k = 0; k < s->state.brokers[i].directories_count; k++)
            waits |= s->state.brokers[i].directories[k].copies_wait;
    }
    if (!waits || s->args->cancel || !moves_between_brokers(s))
        return CLI_OK;
    s->directory_moves.stranded = 0; /* the second plan counts the stranded replicas again */
    return scale_move_directories(s);
}

static int rebalance(struct scale *s)
{
    int r = select_topics(s);
    if (r == CLI_OK && !s->args->cancel)
        r = request_balance(s);
    if (r == CLI_OK)
        r = scale_plan(s);
    if (r != CLI_OK)
        return r;
    advise_more_replicas(s);
    if (s->args->operands_count == 0 && !s->args->cancel)
        scale_plan_missing_voters(s);
    if (!has_several_directories(s))
        return confirm_and_move(s);
    scale_plan_directories(s);
    r = scale_confirm(s);
    if (r != CLI_OK || !s->started)
        return r;
    r = scale_add_voters(s);
    if (r == CLI_OK)
        r = relieve_directories(s);
    if (r == CLI_OK)
        r = scale_move(s);
    return r == CLI_OK ? even_out_directories(s) : r;
}

int cli_rebalance(const struct cli_args *args)
{
    return scale_run(args, "cannot rebalance", rebalance);
}

/* For the topic whose partitions begin at `first`. */
static int request_topic_factor(struct scale *s, size_t first, int32_t factor)
{
    struct kw_str topic = s->state.partitions[first].topic;
    int64_t min_isr = 0;
    bool lowers = false;
    for (size_t i = first, end = scale_topic_end(&s->state, first); i < end; i++) {
        struct scale_partition *p = &s->state.partitions[i];
        if (!p->selected || (s->args->all && p->internal && factor < p->factor))
            continue;
        lowers |= factor < p->factor;
        p->factor = factor;
    }
    int r = lowers ? scale_configured_min_isr(s, topic, &min_isr) : CLI_OK;
    if (r == CLI_OK && factor < min_isr)
        return scale_fail(s, CLI_FAILED,
                          "topic %.*s has min.insync.replicas=%" PRId64 ". Lower that first: %s",
                          CLI_STR(topic), min_isr,
                          KW_COMMAND("kvorum config set topic %.*s min.insync.replicas=%d",
                                     CLI_STR(topic), factor));
    return r;
}

static int request_factor(struct scale *s)
{
    int32_t factor = (int32_t)s->args->topic.replication;
    int r = CLI_OK;
    if ((size_t)factor > s->state.brokers_count)
        return scale_fail(s, CLI_FAILED,
                          "too few brokers for %d replicas: the cluster has %zu "
                          "(INVALID_REPLICATION_FACTOR)",
                          factor, s->state.brokers_count);
    for (size_t i = 0; r == CLI_OK && i < s->state.partitions_count;
         i = scale_topic_end(&s->state, i))
        r = request_topic_factor(s, i, factor);
    return r;
}

static int set_factor(struct scale *s)
{
    if (CLI_GIVEN(s->args, topic.partitions) || CLI_GIVEN(s->args, configs))
        return scale_fail(s, CLI_USAGE, "use a separate command for --partitions and --config");
    int r = select_topics(s);
    if (r == CLI_OK && !s->args->cancel)
        r = request_factor(s);
    if (r == CLI_OK)
        r = scale_plan(s);
    return r == CLI_OK ? confirm_and_move(s) : r;
}

int cli_topic_set_factor(const struct cli_args *args)
{
    return scale_run(args, "cannot change the replication factor", set_factor);
}
