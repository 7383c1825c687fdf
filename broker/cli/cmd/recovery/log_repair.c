/* kvorum log repair: scrubs all replicas of a partition and waits until they have repaired each
 * other. What is left needs a decision: --from or --accept-loss. Each step is complete in itself,
 * so an interrupted command can be repeated. */
#include "broker/cli/cmd/recovery/log_repair.h"

#include <errno.h>
#include <unistd.h>

#include "broker/cli/cmd/cmd.h"
#include "broker/admin/report/client_text.h"
#include "proto/cluster/field.h"

enum {
    ARENA_BYTES = 1 << 30,
    POLL_MIN_MS = 50,
    POLL_MAX_MS = 1000,
    /* Without --timeout. */
    DISK_TIMEOUT_MS = 24 * 3600 * 1000, /* a scrub reads the whole log */
    PROGRESS_TIMEOUT_MS = 120000,
};

struct command {
    struct cli_repair r;
    struct cli_cluster cluster;
    struct kb_arena arena;
    Kvorum__LogRepairRequest request; /* names the partition */
    Kvorum__LostTransaction decisions[CLI_CONFIGS_MAX];
    Kvorum__LostTransaction *decision_list[CLI_CONFIGS_MAX];
    size_t decision_count;
    size_t partitions_named;
};

/* ---- arguments ---- */

static void name_partition(void *arg, struct kw_str topic, int32_t partition)
{
    struct command *c = arg;
    if (c->partitions_named++ == 0)
        c->r.topic = kb_asprintf("%.*s", (int)topic.size, topic.data);
    c->r.partition = partition;
}

static bool parse_decision(const char *text, Kvorum__LostTransaction *ret)
{
    const char *equals = strchr(text, '=');
    char *id = kb_asprintf("%.*s", equals != NULL ? (int)(equals - text) : 0, text);
    kvorum__lost_transaction__init(ret);
    ret->has_producer_id = cli_parse_number(id, 0, INT64_MAX, &ret->producer_id);
    (void)kb_free(id);
    for (uint32_t o = KC_TXN_OPEN; equals != NULL && o < KC_TXN_COUNT_; o++) {
        if (strcmp(equals + 1, cli_repair_outcome_name(o)) == 0) {
            KC_SET(ret, outcome, o);
        }
    }
    return ret->has_producer_id && ret->has_outcome;
}

static int parse_arguments(struct command *c)
{
    const struct cli_args *args = c->r.args;
    if (!cli_parse_topic(args->operands[0], name_partition, c) || c->partitions_named != 1 ||
        c->r.partition < 0) {
        cli_error("\"%s\" is not TOPIC:PARTITION, as in orders:0", args->operands[0]);
        return CLI_USAGE;
    }
    for (size_t i = 0; i < args->log.txns_count; i++) {
        c->decision_list[c->decision_count++] = &c->decisions[i];
        if (!parse_decision(args->log.txns[i], &c->decisions[i])) {
            cli_error("--txn \"%s\" is not PRODUCER=commit, =abort or =open", args->log.txns[i]);
            return CLI_USAGE;
        }
    }
    c->request.topic = c->r.topic;
    KC_SET(&c->request, partition, c->r.partition);
    return CLI_OK;
}

/* ---- requests ---- */

static uint64_t timeout_ms(const struct command *c, uint64_t default_ms)
{
    return CLI_GIVEN(c->r.args, timeout_ms) ? (uint64_t)c->r.args->timeout_ms : default_ms;
}

static bool are_ranges(Kvorum__CorruptRange *const *ranges, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (ranges[i]->from_offset < 0 || ranges[i]->from_offset >= ranges[i]->to_offset)
            return false;
    return true;
}

static bool is_well_formed(const Kvorum__LogRepairResponse *response)
{
    return are_ranges(response->ranges, response->n_ranges) &&
           are_ranges(response->tiered_lost, response->n_tiered_lost) &&
           are_ranges(response->tiered_given_up, response->n_tiered_given_up);
}

/* NULL: call->result says why. */
static const Kvorum__LogRepairResponse *response_of(struct command *c, struct cli_call *call)
{
    CLI_GAPS_EXCUSED; /* the report has each replica's problem */
    const Kvorum__LogRepairResponse *response = cli_call_response(call, &c->arena);
    if (response == NULL || is_well_formed(response))
        return response;
    call->result = -EPROTO;
    return NULL;
}

static const char *error_of(const Kvorum__LogRepairResponse *response)
{
    return response->message != NULL ? response->message : kw_error_name(response->error);
}

/* Send the request to each replica that has responded so far, and record what it says. */
static void call_replicas(struct command *c, const Kvorum__LogRepairRequest *request,
                          uint64_t wait_ms)
{
    struct cli_calls calls = {.security = c->r.args->security};
    for (size_t i = 0; i < c->r.count; i++) {
        const struct cli_node *n = c->r.replicas[i].node;
        if (c->r.replicas[i].problem == NULL)
            cli_calls_add(&calls, n->host, n->port, &request->base)->tag = i;
    }
    cli_calls_run(&calls, cli_now_ms() + wait_ms, NULL, NULL);
    for (size_t i = 0; i < calls.count; i++) {
        struct cli_repair_replica *replica = &c->r.replicas[calls.calls[i]->tag];
        const Kvorum__LogRepairResponse *response = response_of(c, calls.calls[i]);
        if (response == NULL)
            replica->problem = cli_result_text(calls.calls[i]->result);
        else if (response->error != KW_NONE)
            replica->problem = error_of(response);
        else if (!response->open)
            replica->problem = "its log is not ready. See: kvorum health";
        replica->now = replica->problem == NULL ? response : NULL;
    }
    cli_calls_release(&calls);
}

static void act_on_replicas(struct command *c, Kvorum__LogRepairRequest__ActionCase action)
{
    Kvorum__LogRepairRequest request = c->request;
    request.action_case = action;
    if (action == KVORUM__LOG_REPAIR_REQUEST__ACTION_SOURCE)
        request.source = (int32_t)c->r.args->log.from_node;
    else
        request.scrub = true; /* the other actions are flags in the same union */
    call_replicas(c, &request, timeout_ms(c, DISK_TIMEOUT_MS));
}

static int64_t corrupt_offsets(const struct cli_repair *r)
{
    uint64_t count = 0;
    for (size_t i = 0; i < r->count; i++) {
        const Kvorum__LogRepairResponse *log = r->replicas[i].now;
        for (size_t k = 0; log != NULL && k < log->n_ranges; k++)
            count += (uint64_t)(log->ranges[k]->to_offset - log->ranges[k]->from_offset);
    }
    return (int64_t)(count & INT64_MAX);
}

/* Wait while the replicas repair each other. False: they have stopped making progress. */
static bool settle(struct command *c)
{
    uint64_t progress_ms = cli_now_ms();
    unsigned pause_ms = POLL_MIN_MS;
    while (!cli_repair_is_settled(&c->r)) {
        int64_t before = corrupt_offsets(&c->r);
        if (cli_now_ms() - progress_ms > timeout_ms(c, PROGRESS_TIMEOUT_MS))
            return false;
        (void)usleep(pause_ms * 1000);
        pause_ms = pause_ms * 2 < POLL_MAX_MS ? pause_ms * 2 : POLL_MAX_MS;
        call_replicas(c, &c->request, timeout_ms(c, PROGRESS_TIMEOUT_MS));
        if (corrupt_offsets(&c->r) != before)
            progress_ms = cli_now_ms();
    }
    return true;
}

/* ---- finding the replicas ---- */

static void add_replica(struct command *c, int32_t node_id)
{
    const struct cli_node *n = cli_cluster_node(&c->cluster, node_id);
    bool up = n != NULL && cli_node_serves(n);
    for (size_t i = 0; i < c->r.count; i++)
        if (c->r.replicas[i].node_id == node_id)
            return;
    kb_array_reserve(c->r.replicas, c->r.count, c->r.capacity);
    c->r.replicas[c->r.count++] =
        (struct cli_repair_replica){.node_id = node_id,
                                    .node = up ? n : NULL,
                                    .problem = up ? NULL : "the node is not running"};
}

static int report_refusal(const struct command *c, const Kvorum__LogRepairResponse *refusal)
{
    if (refusal == NULL) {
        cli_error("no broker responded. See: kvorum status");
        return CLI_FAILED;
    }
    if (refusal->error == KW_UNKNOWN_TOPIC_OR_PARTITION) {
        cli_error("partition %d of topic \"%s\" does not exist", c->r.partition, c->r.topic);
        return CLI_NOT_FOUND;
    }
    bool denied = refusal->error == KW_CLUSTER_AUTHORIZATION_FAILED;
    cli_error("%s%s", denied ? "not authorized. " : "", error_of(refusal));
    return denied ? CLI_UNAUTHORIZED : CLI_FAILED;
}

/* A replica counts if any broker lists it, because one broker's metadata may be old. */
static int find_replicas(struct command *c)
{
    struct cli_calls calls = {.security = c->r.args->security};
    const Kvorum__LogRepairResponse *refusal = NULL;
    for (size_t i = 0; i < c->cluster.nodes_count; i++) {
        const struct cli_node *n = &c->cluster.nodes[i];
        if (n->status != NULL && !n->controller_only)
            (void)cli_calls_add(&calls, n->host, n->port, &c->request.base);
    }
    cli_calls_run(&calls, cli_now_ms() + (uint64_t)c->r.args->timeout_ms, NULL, NULL);
    for (size_t i = 0; i < calls.count; i++) {
        const Kvorum__LogRepairResponse *response = response_of(c, calls.calls[i]);
        if (response != NULL && response->error != KW_NONE)
            refusal = response;
        for (size_t k = 0; response != NULL && k < response->n_replicas; k++) {
            add_replica(c, response->replicas[k]);
            c->request.has_topic_id = response->has_topic_id;
            c->request.topic_id = response->topic_id;
        }
    }
    cli_calls_release(&calls);
    return c->r.count != 0 ? CLI_OK : report_refusal(c, refusal);
}

/* ---- losses ---- */

/* NULL after an error, which is printed. A dry run also returns undecided transactions. */
static const Kvorum__LogRepairResponse *request_loss(struct command *c,
                                                     const struct cli_repair_replica *replica,
                                                     struct cli_span span, bool dry_run)
{
    struct cli_calls calls = {.security = c->r.args->security};
    Kvorum__LogRepairRequest request = c->request;
    Kvorum__LogRepairRequest__Loss loss = KVORUM__LOG_REPAIR_REQUEST__LOSS__INIT;
    KC_SET(&loss, from_offset, span.from);
    KC_SET(&loss, to_offset, span.to);
    KC_SET(&loss, dry_run, dry_run);
    loss.transactions = c->decision_list;
    loss.n_transactions = c->decision_count;
    request.action_case = KVORUM__LOG_REPAIR_REQUEST__ACTION_LOSS;
    request.loss = &loss;
    struct cli_call *call = cli_calls_add(&calls, replica->node->host, replica->node->port,
                                          &request.base);
    cli_calls_run(&calls, cli_now_ms() + timeout_ms(c, DISK_TIMEOUT_MS), NULL, NULL);
    const Kvorum__LogRepairResponse *response = response_of(c, call);
    const char *problem = NULL;
    if (response == NULL)
        problem = cli_result_text(call->result);
    else if (response->error != KW_NONE && !(dry_run && response->error == KW_INVALID_TXN_STATE))
        problem = error_of(response);
    else if (!dry_run && response->stray_log == NULL)
        problem = "its log is not ready. Run the command again.";
    cli_calls_release(&calls);
    if (problem != NULL)
        cli_error("node %d cannot give up offsets %lld to %lld: %s", replica->node_id,
                  (long long)span.from, (long long)span.to - 1, problem);
    return problem == NULL ? response : NULL;
}

/* A decision is about one transaction, so it must not also end its producer's next one. */
static void drop_used_decisions(struct command *c, const Kvorum__LogRepairResponse *response)
{
    for (size_t i = 0; i < response->n_transactions; i++) {
        const Kvorum__LostTransaction *t = response->transactions[i];
        for (size_t k = c->decision_count; k > 0 && t->outcome != KC_TXN_OPEN; k--)
            if (c->decision_list[k - 1]->producer_id == t->producer_id)
                c->decision_list[k - 1] = c->decision_list[--c->decision_count];
    }
}

static bool has_range(const Kvorum__LogRepairResponse *log, struct cli_span span)
{
    for (size_t k = 0; k < log->n_ranges; k++)
        if (log->ranges[k]->from_offset == span.from && log->ranges[k]->to_offset == span.to)
            return true;
    return false;
}

/* A replica on which only the batch's header is corrupt still has the records, so it takes the
 * place of the chosen one. NULL after an error, which is printed. */
static const struct cli_repair_replica *
prefer_restorable(struct command *c, const struct cli_repair_replica *chosen, struct cli_span span)
{
    for (size_t i = 0; i < c->r.count; i++) {
        const struct cli_repair_replica *other = &c->r.replicas[i];
        if (other == chosen || !has_range(other->now, span))
            continue;
        const Kvorum__LogRepairResponse *response = request_loss(c, other, span, true);
        if (response == NULL)
            return NULL;
        if (response->restored)
            return other;
    }
    return chosen;
}

/* All replicas have responded. False after an error, which is printed. */
static bool add_loss(struct command *c, const struct cli_repair_replica *chosen,
                     struct cli_span span, struct cli_repair_losses *list)
{
    const struct cli_repair_replica *replica = prefer_restorable(c, chosen, span);
    if (replica == NULL)
        return false;
    const Kvorum__LogRepairResponse *response = request_loss(c, replica, span,
                                                             list == &c->r.planned);
    if (response == NULL)
        return false;
    if (list == &c->r.accepted)
        drop_used_decisions(c, response);
    kb_array_reserve(list->items, list->count, list->capacity);
    list->items[list->count++] = (struct cli_repair_loss){span, replica->node_id, response};
    return true;
}

static bool plan_losses(struct command *c)
{
    struct cli_span span = {0};
    const struct cli_repair_replica *replica = NULL;
    cli_repair_find_lost(&c->r, &c->r.lost);
    while (cli_repair_all_responded(&c->r) &&
           (replica = cli_repair_next_loss(&c->r, &c->r.lost, span.to, &span)) != NULL)
        if (!add_loss(c, replica, span, &c->r.planned))
            return false;
    return true;
}

/* One replica gives up each range, and the others copy the result from it. So all get the same
 * batches, and none gives up offsets that another one has. */
static int accept_losses(struct command *c)
{
    struct cli_spans lost = {0};
    struct cli_span span = {0};
    struct cli_span confirmed = {0};
    int r = CLI_OK;
    act_on_replicas(c, KVORUM__LOG_REPAIR_REQUEST__ACTION_SALVAGE);
    while (r == CLI_OK && settle(c) && cli_repair_all_responded(&c->r)) {
        cli_repair_find_lost(&c->r, &lost);
        const struct cli_repair_replica *replica = cli_repair_next_loss(&c->r, &lost, span.to,
                                                                        &span);
        if (replica == NULL)
            break;
        for (size_t i = 0; i < c->r.lost.count && c->r.lost.items[i].from <= span.from; i++)
            confirmed = c->r.lost.items[i];
        if (span.to > confirmed.to)
            break; /* the plan that the user confirmed did not have this loss */
        r = add_loss(c, replica, span, &c->r.accepted) ? CLI_OK : CLI_FAILED;
        act_on_replicas(c, KVORUM__LOG_REPAIR_REQUEST__ACTION_RETRY);
    }
    (void)kb_free(lost.items);
    cli_repair_print_accepted(&c->r);
    return r;
}

static int confirm_and_accept(struct command *c)
{
    for (size_t i = 0; i < c->r.planned.count; i++) {
        if (c->r.planned.items[i].response->error != KW_NONE) {
            cli_error("%s Decide with --txn; the plan lists the transactions.",
                      error_of(c->r.planned.items[i].response));
            return CLI_FAILED;
        }
    }
    int r = cli_confirm(c->r.args, "This gives up at most %lld offsets of %s-%d permanently.",
                        (long long)cli_spans_offsets(&c->r.lost), c->r.topic, c->r.partition);
    return r == CLI_OK ? accept_losses(c) : r;
}

/* ---- losses in the bucket ---- */

static void add_span(struct cli_spans *spans, struct cli_span span)
{
    kb_array_reserve(spans->items, spans->count, spans->capacity);
    spans->items[spans->count++] = span;
}

static void note_given_up(struct cli_repair *r)
{
    for (size_t i = 0; i < r->count; i++) {
        const Kvorum__LogRepairResponse *log = r->replicas[i].now;
        for (size_t k = 0; log != NULL && k < log->n_tiered_given_up; k++)
            add_span(&r->tiered_given_up, (struct cli_span){log->tiered_given_up[k]->from_offset,
                                                            log->tiered_given_up[k]->to_offset});
    }
}

/* The leader reads the range once more, and needs the object before it. False: the range remains.
 */
static bool accept_tiered_loss(struct command *c, struct cli_span span)
{
    uint64_t deadline_ms = cli_now_ms() + timeout_ms(c, PROGRESS_TIMEOUT_MS);
    Kvorum__LogRepairRequest request = c->request;
    Kvorum__CorruptRange range = KVORUM__CORRUPT_RANGE__INIT;
    struct cli_span first = span;
    KC_SET(&range, from_offset, span.from);
    KC_SET(&range, to_offset, span.to);
    request.action_case = KVORUM__LOG_REPAIR_REQUEST__ACTION_TIERED_LOSS;
    request.tiered_loss = &range;
    do {
        if (!cli_repair_all_responded(&c->r) || cli_repair_has_copy(&c->r, span.to - 1) ||
            first.from < span.from || cli_now_ms() > deadline_ms)
            return false;
        (void)usleep(POLL_MIN_MS * 1000);
        call_replicas(c, &request, timeout_ms(c, PROGRESS_TIMEOUT_MS));
    } while ((cli_repair_next_tiered(&c->r, 0, &first) && first.from < span.to) ||
             cli_repair_awaits_tier(&c->r));
    note_given_up(&c->r);
    return true;
}

static int confirm_and_accept_tiered(struct command *c)
{
    const struct cli_spans *plan = &c->r.tiered_lost;
    int r = cli_confirm(c->r.args,
                        "This gives up at most %lld tiered offsets of %s-%d permanently.",
                        (long long)cli_spans_offsets(plan), c->r.topic, c->r.partition);
    for (size_t i = 0; r == CLI_OK && i < plan->count; i++)
        if (!accept_tiered_loss(c, plan->items[i]))
            break;
    cli_repair_print_given_up(&c->r);
    return r;
}

/* ---- the command ---- */

static int check_source(const struct command *c)
{
    for (size_t i = 0; i < c->r.count; i++)
        if (c->r.replicas[i].node_id == c->r.args->log.from_node)
            return CLI_OK;
    cli_error("node %lld has no replica of %s-%d", (long long)c->r.args->log.from_node, c->r.topic,
              c->r.partition);
    return CLI_NOT_FOUND;
}

static int confirm_and_force(struct command *c)
{
    int r = cli_confirm(c->r.args,
                        "This copies the corrupt offsets from node %lld, even if the logs "
                        "were compacted differently. Deleted keys may return.",
                        (long long)c->r.args->log.from_node);
    if (r == CLI_OK) {
        act_on_replicas(c, KVORUM__LOG_REPAIR_REQUEST__ACTION_SOURCE);
        (void)settle(c);
    }
    return r;
}

static int repair(struct command *c)
{
    const struct cli_args *args = c->r.args;
    act_on_replicas(c, KVORUM__LOG_REPAIR_REQUEST__ACTION_SCRUB);
    for (size_t i = 0; i < c->r.count; i++)
        c->r.replicas[i].found = c->r.replicas[i].now;
    bool settled = settle(c);
    int r = plan_losses(c) ? CLI_OK : CLI_FAILED;
    for (struct cli_span span = {0}; cli_repair_next_tiered(&c->r, span.to, &span);)
        add_span(&c->r.tiered_lost, span);
    cli_repair_print_plan(&c->r);
    bool may_change = r == CLI_OK && settled && !args->dry_run && cli_repair_has_ranges(&c->r);
    if (may_change && CLI_GIVEN(args, log.from_node))
        r = confirm_and_force(c);
    if (may_change && r == CLI_OK && args->accept_loss && c->r.lost.count != 0 &&
        cli_repair_all_responded(&c->r))
        r = confirm_and_accept(c);
    if (r == CLI_OK && args->accept_loss && !args->dry_run && c->r.tiered_lost.count != 0 &&
        cli_repair_all_responded(&c->r))
        r = confirm_and_accept_tiered(c);
    if (args->json)
        cli_repair_print_json(&c->r);
    if (r != CLI_OK)
        return r;
    if (cli_repair_is_intact(&c->r)) {
        if (!args->json)
            cli_print(args->out, "%s-%d has no corrupt records now.\n", c->r.topic, c->r.partition);
        return CLI_OK;
    }
    if (args->dry_run && cli_repair_all_responded(&c->r))
        return CLI_OK;
    cli_repair_print_remedies(&c->r);
    return settled ? CLI_FAILED : CLI_TIMEOUT;
}

int cli_log_repair(const struct cli_args *args)
{
    struct command c = {.r = {.args = args},
                        .cluster = {.summary = true},
                        .request = KVORUM__LOG_REPAIR_REQUEST__INIT};
    kb_arena_init(&c.arena, ARENA_BYTES);
    int r = parse_arguments(&c);
    if (r == CLI_OK)
        r = cli_cluster_gather(args, false, &c.cluster);
    if (r == CLI_OK && c.cluster.conflicts > 0) {
        cli_error("the nodes do not form one cluster. See: kvorum status");
        r = CLI_FAILED;
    }
    if (r == CLI_OK)
        r = find_replicas(&c);
    if (r == CLI_OK && CLI_GIVEN(args, log.from_node))
        r = check_source(&c);
    if (r == CLI_OK)
        r = repair(&c);
    (void)kb_free(c.r.topic);
    (void)kb_free(c.r.replicas);
    (void)kb_free(c.r.lost.items);
    (void)kb_free(c.r.tiered_lost.items);
    (void)kb_free(c.r.tiered_given_up.items);
    (void)kb_free(c.r.planned.items);
    (void)kb_free(c.r.accepted.items);
    kb_arena_release(&c.arena);
    cli_cluster_release(&c.cluster);
    return r;
}
