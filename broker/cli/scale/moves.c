/* Hands the planned moves to the controller and waits for them. */
#include "broker/cli/scale/private.h"

enum { POLL_MS_MIN = 50, POLL_MS_MAX = 1000 };

static void keep_refused(struct scale *s,
                         const struct kw_alter_partition_reassignments_response *got)
{
    for (int32_t i = 0; i < got->responses_count; i++) {
        for (int32_t k = 0; k < got->responses[i].partitions_count; k++) {
            const struct kw_alter_partition_reassignments_response_partition *p =
                &got->responses[i].partitions[k];
            if (p->error_code != KW_INVALID_REPLICA_ASSIGNMENT)
                continue;
            char *reason = kb_asprintf("%.*s (INVALID_REPLICA_ASSIGNMENT)",
                                       CLI_STR(p->error_message));
            scale_keep_move(s, got->responses[i].name, p->partition_index, reason);
            (void)kb_free(reason);
        }
    }
}

/* Sends one request, for partitions from *next on. */
static int submit_batch(struct scale *s, size_t *next)
{
    struct kw_alter_partition_reassignments_request_topic topics[SCALE_BATCH];
    struct kw_alter_partition_reassignments_request_partition partitions[SCALE_BATCH];
    struct kw_alter_partition_reassignments_request_topic *t = NULL;
    struct kw_alter_partition_reassignments_request request = {
        .timeout_ms = scale_request_timeout_ms(s), .topics = topics};
    /* A move that rule 4.11 forbids to cancel must not stop the other cancellations. */
    struct scale_call call = {KW_API_ALTER_PARTITION_REASSIGNMENTS,
                              &request,
                              {KW_UNKNOWN_TOPIC_OR_PARTITION, KW_NO_REASSIGNMENT_IN_PROGRESS,
                               s->args->cancel ? KW_INVALID_REPLICA_ASSIGNMENT : KW_NONE}};
    for (size_t count = 0; *next < s->state.partitions_count && count < SCALE_BATCH; ++*next) {
        const struct scale_partition *p = &s->state.partitions[*next];
        if (scale_list_equal(p->to, p->target))
            continue;
        if (t == NULL || !kw_str_equal(t->name, p->topic)) {
            t = &topics[request.topics_count++];
            *t = (struct kw_alter_partition_reassignments_request_topic){
                .name = p->topic, .partitions = &partitions[count]};
        }
        t->partitions_count++;
        partitions[count++] = (struct kw_alter_partition_reassignments_request_partition){
            .partition_index = p->index,
            .replicas = p->target.at,
            .replicas_count = s->args->cancel ? -1 : p->target.count};
        request.allow_replication_factor_change |= p->moving || p->target.count != p->to.count;
    }
    int r = t != NULL ? scale_call(s, &s->arena, &call) : CLI_OK;
    if (t != NULL && r == CLI_OK)
        keep_refused(s, call.response);
    return r;
}

static struct scale_error election_error(const void *response)
{
    const struct kw_elect_leaders_response *got = response;
    return (struct scale_error){.code = got->error_code};
}

/* A preferred leader that cannot be elected now is left to the controller's own rebalancing. */
static int elect_batch(struct scale *s, const struct scale_state *now, size_t *next)
{
    struct kw_elect_leaders_request_topic_partition topics[SCALE_BATCH];
    int32_t partitions[SCALE_BATCH];
    struct kw_elect_leaders_request_topic_partition *t = NULL;
    struct kw_elect_leaders_request request = {.timeout_ms = scale_request_timeout_ms(s),
                                               .topic_partitions = topics};
    struct scale_call call = {KW_API_ELECT_LEADERS, &request, .error_of = election_error};
    for (size_t count = 0; *next < s->state.partitions_count && count < SCALE_BATCH; ++*next) {
        const struct scale_partition *p = &s->state.partitions[*next];
        const struct scale_partition *q = scale_partition(now, p->topic, p->index);
        if (!p->selected || q == NULL || q->leader == q->to.at[0])
            continue;
        if (t == NULL || !kw_str_equal(t->topic, p->topic)) {
            t = &topics[request.topic_partitions_count++];
            *t = (struct kw_elect_leaders_request_topic_partition){
                .topic = p->topic, .partitions = &partitions[count]};
        }
        t->partitions_count++;
        partitions[count++] = p->index;
    }
    return t != NULL ? scale_call(s, &s->arena, &call) : CLI_OK;
}

int scale_elect_preferred(struct scale *s, const struct scale_state *now)
{
    int r = CLI_OK;
    for (size_t next = 0; r == CLI_OK && next < s->state.partitions_count;)
        r = elect_batch(s, now, &next);
    return r;
}

static int32_t blocking_node(const struct scale_state *now, const struct scale_partition *p)
{
    struct plan_list needed = p->leader >= 0 ? p->to : p->from;
    for (int32_t i = 0; i < needed.count; i++) {
        const struct scale_broker *b = scale_broker(now, needed.at[i]);
        if (b == NULL || !b->up)
            return needed.at[i];
    }
    return -1;
}

static void find_crowded(const struct scale_state *now, const struct scale_partition *p,
                         struct scale_progress *progress)
{
    for (int32_t i = 0; i < p->all.count; i++) {
        const struct scale_broker *b = scale_broker(now, p->all.at[i]);
        if (p->directories[i] < 0 || plan_has(p->from, b->id) || plan_has(p->isr, b->id) ||
            !b->directories[p->directories[i]].copies_wait)
            continue;
        progress->crowded = &b->directories[p->directories[i]];
        progress->crowded_node = b->id;
    }
}

/* Returns a partition that is neither at its target nor moving there, or NULL. */
static const struct scale_partition *measure(const struct scale *s, const struct scale_state *now,
                                             struct scale_progress *ret)
{
    const struct scale_partition *diverted = NULL;
    *ret = (struct scale_progress){.things = "partitions", .waiting_for = -1};
    for (size_t i = 0; i < s->state.partitions_count; i++) {
        const struct scale_partition *p = &s->state.partitions[i];
        const struct scale_partition *q = scale_partition(now, p->topic, p->index);
        if (!scale_is_planned(p))
            continue;
        if (q == NULL) { /* deleted, or the broker has just restarted */
            ret->total += now->incomplete;
            continue;
        }
        int64_t bytes = q->size_bytes * (p->target.count - scale_list_common(p->target, p->from));
        ret->total++;
        ret->bytes_total += bytes;
        if (q->to.count != p->target.count || scale_list_common(q->to, p->target) != q->to.count) {
            diverted = p;
            continue;
        }
        ret->done += !q->moving;
        ret->bytes_done += bytes > q->missing_bytes ? bytes - q->missing_bytes : 0;
        if (q->moving && ret->waiting_for < 0)
            ret->waiting_for = blocking_node(now, q);
        if (q->moving && ret->crowded == NULL)
            find_crowded(now, q, ret);
    }
    return diverted;
}

static int wait_for_moves(struct scale *s, struct scale_state *now)
{
    uint64_t began_ms = cli_now_ms();
    uint64_t diverted_ms = 0;
    int64_t first_bytes = -1;
    for (;;) {
        struct scale_progress progress;
        int r = scale_state_load(s, now);
        if (r != CLI_OK)
            return r;
        const struct scale_partition *diverted = measure(s, now, &progress);
        int64_t elapsed_ms = (int64_t)(cli_now_ms() - began_ms) + 1;
        first_bytes = first_bytes < 0 ? progress.bytes_done : first_bytes;
        progress.bytes_per_s = (progress.bytes_done - first_bytes) * 1000 / elapsed_ms;
        scale_progress(s, &progress);
        if (progress.done == progress.total)
            return CLI_OK;
        /* At first, the broker's metadata may only be behind. */
        if (diverted == NULL)
            diverted_ms = 0;
        else if (diverted_ms == 0)
            diverted_ms = cli_now_ms();
        else if (cli_now_ms() - diverted_ms > (uint64_t)s->args->timeout_ms)
            return scale_fail(s, CLI_FAILED,
                              "another client cancelled or changed the move of %.*s-%d",
                              CLI_STR(diverted->topic), diverted->index);
        int64_t pause_ms = POLL_MS_MIN + elapsed_ms / 20;
        r = scale_pause(s, pause_ms < POLL_MS_MAX ? pause_ms : POLL_MS_MAX);
        if (r != CLI_OK)
            return r;
    }
}

int scale_move(struct scale *s)
{
    struct scale_state now = {0};
    int r = CLI_GIVEN(s->args, throttle) ? scale_throttle(s, &s->state, s->args->throttle) : CLI_OK;
    int submitted = r;
    for (size_t next = 0; submitted == CLI_OK && next < s->state.partitions_count;)
        submitted = submit_batch(s, &next);
    bool undo_throttle = r == CLI_OK && s->args->throttle > 0 &&
                         (submitted == CLI_FAILED || submitted == CLI_UNAUTHORIZED);
    if (submitted != CLI_OK && !undo_throttle)
        return submitted;
    /* After a refusal or a cancellation, only the throttle is left to clear. */
    bool moves = submitted == CLI_OK && !s->args->cancel;
    r = moves ? wait_for_moves(s, &now) : scale_state_load(s, &now);
    scale_progress_end(s);
    if (moves && r == CLI_OK)
        r = scale_elect_preferred(s, &now);
    if (r == CLI_OK && now.moving_count == 0)
        r = scale_throttle(s, &now, 0);
    else if (r == CLI_OK)
        scale_note(s, "Other partitions are still moving (%zu), so any throttle stays.",
                   now.moving_count);
    scale_state_release(&now);
    return submitted != CLI_OK ? submitted : r;
}
