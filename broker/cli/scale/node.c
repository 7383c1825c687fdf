/* kvorum node drain and remove. */
#include "broker/cli/scale/private.h"
#include "proto/base/scoped.h"

enum { STOP_POLL_MS = 200 };

/* Returns through *ret_any whether the nodes have replicas to move. */
static int plan_drain(struct scale *s, bool *ret_any)
{
    int r = scale_state_load(s, &s->state);
    *ret_any = false;
    for (size_t i = 0; r == CLI_OK && i < s->state.partitions_count; i++) {
        struct scale_partition *p = &s->state.partitions[i];
        int32_t kept = s->args->cancel ? scale_list_common(p->to, s->nodes) : 0;
        p->selected = scale_list_common(p->all, s->nodes) > kept;
        *ret_any |= p->selected;
    }
    return r == CLI_OK ? scale_plan(s) : r;
}

/* A controller-only node is no broker, and one that is down cannot report its cordon. */
static bool changes_cordon(const struct scale *s, int32_t id)
{
    const struct scale_broker *b = scale_broker(&s->state, id);
    return b != NULL && b->registered && (!b->up || b->cordoned == s->args->cancel);
}

static int prepare(struct scale *s)
{
    bool any = false;
    int r = scale_load_nodes(s);
    if (r == CLI_OK)
        r = plan_drain(s, &any);
    if (r == CLI_OK && !s->args->cancel && scale_open_brokers(s) == 0)
        r = scale_fail(s, CLI_FAILED, "no broker would be left for new topics. Add one first");
    if (r == CLI_OK && !s->args->cancel)
        r = scale_plan_trash(s);
    for (int32_t i = 0; r == CLI_OK && i < s->nodes.count; i++) {
        if (changes_cordon(s, s->nodes.at[i]))
            scale_step(s, s->args->cancel ? SCALE_UNCORDON : SCALE_CORDON, s->nodes.at[i]);
    }
    return r;
}

static int move_replicas(struct scale *s)
{
    int r = CLI_OK;
    for (int32_t i = 0; r == CLI_OK && i < s->nodes.count; i++) {
        if (changes_cordon(s, s->nodes.at[i]))
            r = scale_cordon(s, s->nodes.at[i], s->args->cancel ? NULL : "*");
    }
    /* Topics that were created between the plan and the cordon need another round. */
    for (bool more = true; r == CLI_OK && more;) {
        r = scale_move(s);
        more = false;
        if (r == CLI_OK && !s->args->cancel)
            r = plan_drain(s, &more);
    }
    return r;
}

static int drain(struct scale *s)
{
    int r = prepare(s);
    if (r == CLI_OK)
        r = scale_confirm(s);
    return r == CLI_OK && s->started ? move_replicas(s) : r;
}

int cli_node_drain(const struct cli_args *args)
{
    return scale_run(args, args->cancel ? "cannot cancel" : "cannot drain", drain);
}

/* Kafka's protocol has no error code of its own for this refusal. */
static bool still_runs(const struct kw_unregister_broker_response *got)
{
    static const char words[] = "is running";
    struct kw_str text = got->error_message;
    return got->error_code == KW_INVALID_REQUEST && text.size > 0 &&
           memmem(text.data, (size_t)text.size, words, strlen(words)) != NULL;
}

static struct scale_error unregister_error(const void *response)
{
    const struct kw_unregister_broker_response *got = response;
    if (got->error_code == KW_BROKER_ID_NOT_REGISTERED || still_runs(got))
        return (struct scale_error){0};
    return (struct scale_error){got->error_code, got->error_message};
}

static int try_unregister(struct scale *s, int32_t id, bool *ret_runs)
{
    const struct kw_unregister_broker_request request = {.broker_id = id};
    struct scale_call call = {KW_API_UNREGISTER_BROKER, &request, .error_of = unregister_error};
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    int r = scale_call(s, &arena, &call);
    *ret_runs = r == CLI_OK && still_runs(call.response);
    return r;
}

static void ask_to_stop(struct scale *s, int32_t id)
{
    scale_progress_end(s);
    (void)fprintf(stderr, "Node %d has no replicas and no vote. Stop its process now; waiting.\n",
                  id);
    if (s->args->json_lines)
        cli_json_print(s->args, json_pack("{s:s, s:i}", "status", "stop_node", "node_id", id));
    (void)fflush(s->args->out);
}

/* A running node would register again, so the controller accepts only a stopped one. */
static int unregister_nodes(struct scale *s)
{
    int r = CLI_OK;
    for (bool first = true; r == CLI_OK && s->nodes.count > 0; first = false) {
        int32_t running = 0;
        r = scale_pause(s, first ? 0 : STOP_POLL_MS);
        for (int32_t i = 0; r == CLI_OK && i < s->nodes.count; i++) {
            bool runs = false;
            r = try_unregister(s, s->nodes.at[i], &runs);
            if (runs && first)
                ask_to_stop(s, s->nodes.at[i]);
            if (runs)
                s->nodes.at[running++] = s->nodes.at[i];
        }
        s->nodes.count = running;
    }
    return r;
}

static int remove_nodes(struct scale *s)
{
    int r = prepare(s);
    if (r == CLI_OK) {
        scale_plan_successors(s);
        r = scale_plan_voter_removal(s);
    }
    for (int32_t i = 0; i < s->nodes.count; i++)
        scale_step(s, SCALE_UNREGISTER, s->nodes.at[i]);
    if (r == CLI_OK)
        r = scale_confirm(s);
    if (r != CLI_OK || !s->started)
        return r;
    /* Successors get their votes first, because the moves may take hours, during which a lost voter
     * would leave the quorum without a spare. A voter without a successor is removed last, so that
     * --cancel leaves the quorum as it was. */
    const bool hands_over = s->new_voters.count > 0;
    r = scale_add_voters(s);
    if (r == CLI_OK && hands_over)
        r = scale_remove_voters(s);
    if (r == CLI_OK)
        r = move_replicas(s);
    if (r == CLI_OK && !hands_over)
        r = scale_remove_voters(s);
    return r == CLI_OK ? unregister_nodes(s) : r;
}

int cli_node_remove(const struct cli_args *args)
{
    return args->cancel ? cli_node_drain(args) : scale_run(args, "cannot remove", remove_nodes);
}
