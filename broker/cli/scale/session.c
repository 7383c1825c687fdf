/* What the commands share: setup, confirmation and retries. */
#include <errno.h>
#include <poll.h>
#include <stdarg.h>

#include "broker/cli/scale/private.h"

enum { OUTAGE_MS = 60000, REQUEST_MS_MAX = 30000 };

static int list_kept_moves(struct scale *s)
{
    for (size_t i = 0; i < json_array_size(s->kept_moves); i++) {
        const json_t *move = json_array_get(s->kept_moves, i);
        (void)scale_fail(s, CLI_FAILED, "%s", cli_json_text(move, "reason"));
    }
    if (s->report != NULL && s->args->cancel)
        (void)json_object_set(s->report, "not_cancelled", s->kept_moves);
    if (json_array_size(s->kept_moves) == 0)
        return CLI_OK;
    if (s->started)
        scale_note(s, "Moves that continue: %zu. All others are cancelled.",
                   json_array_size(s->kept_moves));
    return CLI_FAILED;
}

int scale_run(const struct cli_args *args, const char *what, int (*run)(struct scale *))
{
    return scale_run_with(args, what, run, NULL);
}

int scale_run_with(const struct cli_args *args, const char *what, int (*run)(struct scale *),
                   const void *input)
{
    struct scale s = {.args = args,
                      .what = what,
                      .input = input,
                      .steps = json_array(),
                      .warnings = json_array(),
                      .kept_moves = json_array()};
    int r = cli_client_init(&s.client, args);
    kb_arena_init(&s.arena, CLI_ARENA_BYTES);
    if (r == CLI_OK && args->cancel && CLI_GIVEN(args, throttle))
        r = scale_fail(&s, CLI_USAGE, "give either --cancel or --throttle");
    if (r == CLI_OK)
        r = run(&s);
    if (r == CLI_OK)
        r = list_kept_moves(&s);
    if (s.report != NULL)
        scale_show_result(&s, r);
    if (r == CLI_OK && s.next_step != NULL)
        scale_note(&s, "%s", s.next_step);
    (void)kb_free(s.next_step);
    json_decref(s.report);
    json_decref(s.steps);
    json_decref(s.warnings);
    json_decref(s.kept_moves);
    json_decref(s.deleted_topics);
    (void)kb_free(s.directory_moves.items);
    scale_state_release(&s.state);
    cli_cluster_release(&s.cluster);
    kb_arena_release(&s.arena);
    cli_client_release(&s.client);
    return r;
}

int scale_fail(struct scale *s, int code, const char *format, ...)
{
    char reason[1024];
    va_list list;
    va_start(list, format);
    (void)vsnprintf(reason, sizeof(reason), format, list);
    va_end(list);
    scale_progress_end(s);
    cli_error("%s: %s", s->what, reason);
    return code;
}

static int parse_nodes(struct scale *s)
{
    s->nodes = scale_list_new(&s->arena, CLI_OPERANDS_MAX);
    for (size_t i = 0; i < s->args->operands_count; i++) {
        int64_t id = 0;
        if (!cli_parse_number(s->args->operands[i], 0, INT32_MAX, &id))
            return scale_fail(s, CLI_USAGE, "\"%s\" is not a node id. See: kvorum status",
                              s->args->operands[i]);
        if (!plan_has(s->nodes, (int32_t)id))
            s->nodes.at[s->nodes.count++] = (int32_t)id;
    }
    return CLI_OK;
}

int scale_load_nodes(struct scale *s)
{
    int r = s->nodes.count == 0 ? parse_nodes(s) : CLI_OK;
    cli_cluster_release(&s->cluster);
    s->cluster = (struct cli_cluster){.summary = true};
    if (r == CLI_OK) {
        struct cli_args loud = *s->args;
        loud.quiet = false;
        r = cli_cluster_gather(&loud, false, &s->cluster);
    }
    for (int32_t i = 0; r == CLI_OK && i < s->nodes.count; i++) {
        if (cli_cluster_node(&s->cluster, s->nodes.at[i]) == NULL)
            r = scale_fail(s, CLI_NOT_FOUND, "node %d is not in the cluster. See: kvorum status",
                           s->nodes.at[i]);
    }
    return r;
}

void scale_probe(struct scale *s)
{
    if (s->cluster.best != NULL)
        return;
    cli_cluster_release(&s->cluster);
    s->cluster = (struct cli_cluster){.summary = true};
    (void)cli_cluster_probe(s->args, &s->cluster);
}

int scale_confirm(struct scale *s)
{
    bool is_new = scale_show_plan(s);
    scale_warn_of_trash(s);
    scale_show_warnings(s);
    if (s->args->dry_run)
        return CLI_OK;
    int r = is_new ? cli_confirm(s->args, "This plan changes the cluster.") : CLI_OK;
    s->started = r == CLI_OK;
    s->line.drawn_ms = cli_now_ms();
    /* From here on, signals take effect only in pauses, so the whole plan is submitted. */
    return r == CLI_OK ? scale_pause(s, 0) : r;
}

int scale_pause(struct scale *s, int64_t ms)
{
    if (cli_pause(ms))
        return CLI_OK;
    scale_progress_end(s);
    return CLI_INTERRUPTED;
}

uint64_t scale_patience_ms(const struct scale *s)
{
    return s->started && s->args->timeout_ms < OUTAGE_MS ? OUTAGE_MS
                                                         : (uint64_t)s->args->timeout_ms;
}

int32_t scale_request_timeout_ms(const struct scale *s)
{
    int64_t ms = s->args->timeout_ms / 10 * 9 + 1;
    return ms < REQUEST_MS_MAX ? (int32_t)ms : REQUEST_MS_MAX;
}

/* False: interrupted. Before the confirmation, Ctrl-C must still end the process. */
static bool back_off(struct scale *s)
{
    if (s->started)
        return scale_pause(s, CLI_RETRY_MS) == CLI_OK;
    (void)poll(NULL, 0, CLI_RETRY_MS);
    return true;
}

int scale_call(struct scale *s, struct kb_arena *arena, struct scale_call *call)
{
    uint64_t give_up_ms = cli_now_ms() + scale_patience_ms(s) / 10 * 9;
    struct cli_request r = {.api_key = call->api_key, .request = call->request};
    struct scale_error error = {0};
    memcpy(r.expected, call->expected, sizeof(r.expected));
    const uint64_t mark = cli_gaps_mark();
    int result = 0;
    for (;;) {
        s->client.deadline_ms = cli_now_ms() + (uint64_t)s->args->timeout_ms;
        (void)cli_gaps_excuse(mark); /* only the last attempt counts */
        result = cli_client_ask(&s->client, arena, &r);
        if (result == 0) {
            error = call->error_of != NULL ? call->error_of(r.response)
                                           : (struct scale_error){r.error, r.error_message};
            result = error.code == KW_UNKNOWN_SERVER_ERROR ? -EPROTO : error.code;
        }
        call->response = r.response;
        if (result == 0) {
            (void)cli_gaps_excuse(mark); /* error_of has expected them */
            return CLI_OK;
        }
        if (!cli_retriable(result) || cli_now_ms() >= give_up_ms || (result < 0 && !s->started))
            break;
        if (!back_off(s))
            return CLI_INTERRUPTED;
    }
    scale_progress_end(s);
    if (cli_retriable(result))
        (void)cli_tell_no_quorum(s->args);
    return r.result < 0 ? cli_client_fail(&s->client, s->what, &r)
                        : cli_kafka_fail(s->what, error.code, error.message);
}
