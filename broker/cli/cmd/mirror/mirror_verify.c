/* kvorum mirror verify. The leader of each partition compares it with the source in short steps and
 * keeps no state between them, so a step can be repeated at another leader. */
#include <errno.h>
#include <sys/param.h>

#include "broker/cli/cmd/mirror/mirror.h"
#include "broker/admin/util/progress.h"
#include "proto/cluster/mirror_verdict.h"

enum {
    PATIENCE_MS = 60000, /* without a successful step */
    CATCH_UP_MS = 20000, /* for what the source had when it was first asked */
    STEPS_MAX = 16,      /* at once, each at another broker */
};

/* From the best to the worst. */
enum outcome { EQUAL, PENDING, INCOMPLETE, FAILED, DIFFERENT };

struct partition {
    const char *topic;
    int32_t index;
    int32_t leader;
    enum outcome outcome;
    int64_t expected; /* offsets to compare, for the bar */
    bool is_promoted; /* so the source must have nothing more */
    const char *halt_reason;
    bool may_halt;
    bool has_left_out;
    unsigned failures;
    struct kc_verdict verdict;
    const char *text; /* the difference or the last error, in the run's arena */
    int16_t error;
};

struct verification {
    struct cli_mirror_run *run;
    struct partition *partitions; /* by topic */
    size_t count;
    size_t capacity;
    size_t first_pending;
    json_t *skipped, *groups;   /* what is missing or differs, and fails the verification */
    json_t *left_out;           /* what is not compared, and does not */
    int64_t compared_groups;    /* -1 = none can be */
    struct partition inventory; /* only its outcome, text and error */
    struct cli_progress line;
};

/* With another cleanup.policy than the source's, compaction looks like a difference. */
static bool may_halt(const struct verification *v, const char *topic)
{
    for (size_t i = 0; i < json_array_size(v->skipped); i++) {
        const char *name =
            json_string_value(json_object_get(json_array_get(v->skipped, i), "name"));
        if (name == NULL || strcmp(name, topic) == 0)
            return false;
    }
    return v->inventory.outcome == EQUAL && !v->run->args->dry_run;
}

static void select_topic(struct verification *v, const Kvorum__MirrorTopicStatus *t)
{
    bool halts = may_halt(v, t->name);
    for (size_t i = 0; i < t->n_partitions; i++) {
        struct cli_copy_progress held = {0};
        cli_copy_add(&held, t->partitions[i]);
        kb_array_reserve(v->partitions, v->count, v->capacity);
        v->partitions[v->count++] = (struct partition){.topic = t->name,
                                                       .index = t->partitions[i]->index,
                                                       .leader = t->partitions[i]->leader,
                                                       .outcome = PENDING,
                                                       .halt_reason = t->partitions[i]->halt_reason,
                                                       .may_halt = halts,
                                                       .expected = held.offsets,
                                                       .is_promoted = t->state >= CLI_COPY_SEALING};
    }
}

/* The source may have retired the topics that were promoted before the rest, so these are compared
 * only on request. After a failover, the source may have anything. */
static void select_partitions(struct verification *v)
{
    const Kvorum__MirrorStatus *m = v->run->mirror;
    bool with_promoted = v->run->topics != NULL || m->phase == CLI_MIRROR_ENDED;
    for (size_t i = 0; i < m->n_topics; i++) {
        const Kvorum__MirrorTopicStatus *t = m->topics[i];
        const char *why = t->failed_over ? "it was failed over"
                                         : "it was promoted. To compare it, use --topics";
        if (!cli_mirror_selects(v->run, t->name))
            continue;
        if (t->state < CLI_COPY_SEALING || (with_promoted && !t->failed_over))
            select_topic(v, t);
        else
            (void)json_array_append_new(v->left_out,
                                        cli_mirror_reason_json(kw_str_of(t->name), why));
    }
}

static void find_leaders(struct verification *v)
{
    struct cli_client *c = &v->run->client;
    const struct kw_metadata_response_topic *t = NULL;
    if (cli_client_refresh(c, NULL, -1) < 0)
        return;
    for (size_t i = v->first_pending; i < v->count; i++) {
        struct partition *p = &v->partitions[i];
        if (t == NULL || !kw_str_is(t->name, p->topic))
            t = cli_client_topic(c, kw_str_of(p->topic));
        const struct kw_metadata_response_partition *found = t != NULL
                                                                 ? cli_client_partition(t, p->index)
                                                                 : NULL;
        p->leader = found != NULL ? found->leader_id : -1;
    }
}

/* ---- steps ---- */

static int64_t lag_of(const struct partition *p)
{
    const Kvorum__MirrorVerifyResponse *r = &p->verdict.last;
    return r->end_offset >= 0 && r->source_end > r->end_offset ? r->source_end - r->end_offset : 0;
}

static void leave_out(struct verification *v, const char *name, const char *reason)
{
    (void)json_array_append_new(v->left_out, cli_mirror_reason_json(kw_str_of(name), reason));
}

static void take_step(struct verification *v, struct partition *p,
                      const Kvorum__MirrorVerifyResponse *got)
{
    struct kb_arena *arena = &v->run->arena;
    kc_verdict_take(&p->verdict, got);
    if (got->not_compared != NULL && !p->has_left_out)
        leave_out(v, kb_arena_printf(arena, "%s-%d", p->topic, p->index), got->not_compared);
    p->has_left_out |= got->not_compared != NULL;
    p->text = NULL;
    p->error = KW_NONE;
    p->failures = 0;
    if (p->verdict.state == KC_VERDICT_PENDING)
        return;
    if (got->halt_reason != NULL)
        p->halt_reason = cli_mirror_text(v->run, kw_str_of(got->halt_reason));
    if (p->verdict.state == KC_VERDICT_DIFFERENT) {
        p->outcome = DIFFERENT;
        p->text = got->has_differing_offset ? cli_mirror_text(v->run, kw_str_of(got->difference))
                                            : "the checksums differ";
    } else if (p->is_promoted && lag_of(p) > 0) {
        p->outcome = DIFFERENT;
        p->verdict.last.has_differing_offset = true;
        p->verdict.last.differing_offset = got->end_offset;
        p->text = "the source got records after the promotion. They are not copied";
    } else if (p->halt_reason != NULL) {
        p->outcome = INCOMPLETE;
        p->text = kb_arena_printf(arena, "it has halted (%s)", p->halt_reason);
    } else if (p->verdict.state == KC_VERDICT_BEHIND) {
        p->outcome = INCOMPLETE;
        p->text = v->run->mirror->paused ? "the mirror is paused" : "it has not caught up";
    } else {
        p->outcome = EQUAL;
    }
}

/* The outcome stays PENDING if the request may be repeated. */
static void take_error(struct verification *v, struct partition *p, const struct cli_request *r)
{
    const Kvorum__MirrorSourceResponse *got = r->response;
    int result = got == NULL ? r->result : got->error > 0 ? got->error : -EPROTO;
    const char *text = got != NULL && got->message != NULL ? got->message
                       : result < 0                        ? cli_result_text(result)
                                                           : kw_error_message((int16_t)result);
    p->text = cli_mirror_text(v->run, kw_str_of(text));
    p->error = (int16_t)(result > 0 ? result : KW_NONE);
    if (result < 0 ? !cli_retriable(result)
                   : result != KW_NOT_LEADER_OR_FOLLOWER && result != KW_NETWORK_EXCEPTION &&
                         result != KW_THROTTLING_QUOTA_EXCEEDED)
        p->outcome = FAILED;
    p->failures++;
}

static void extend_deadline(struct verification *v)
{
    v->run->client.deadline_ms = cli_now_ms() +
                                 (uint64_t)cli_mirror_timeout_ms(v->run, PATIENCE_MS);
}

/* For each leader, the first pending partition with the fewest failures. */
static size_t choose(struct verification *v, struct partition *ret[STEPS_MAX])
{
    size_t count = 0;
    for (size_t i = v->first_pending; i < v->count; i++) {
        struct partition *p = &v->partitions[i];
        size_t k = 0;
        if (p->outcome != PENDING || p->leader < 0)
            continue;
        while (k < count && ret[k]->leader != p->leader)
            k++;
        if (k == count && count < STEPS_MAX)
            ret[count++] = p;
        else if (k < count && p->failures < ret[k]->failures)
            ret[k] = p;
    }
    return count;
}

/* False if something is to be tried again. */
static bool run_round(struct verification *v)
{
    struct partition *chosen[STEPS_MAX];
    struct cli_request requests[STEPS_MAX];
    Kvorum__MirrorSourceRequest messages[STEPS_MAX];
    Kvorum__MirrorVerifyRequest steps[STEPS_MAX];
    struct kb_arena arena;
    size_t count = choose(v, chosen);
    bool is_smooth = count > 0;
    kb_arena_init(&arena, CLI_ARENA_BYTES);
    for (size_t i = 0; i < count; i++) {
        steps[i] = kc_verdict_request(&chosen[i]->verdict, v->run->name, chosen[i]->topic,
                                      chosen[i]->index);
        steps[i].has_halt = steps[i].halt = chosen[i]->may_halt;
        kvorum__mirror_source_request__init(&messages[i]);
        messages[i].action_case = KVORUM__MIRROR_SOURCE_REQUEST__ACTION_VERIFY;
        messages[i].verify = &steps[i];
        requests[i] = (struct cli_request){.node_id = chosen[i]->leader,
                                           .message = &messages[i].base};
    }
    (void)cli_client_call(&v->run->client, &arena, requests, count);
    for (size_t i = 0; i < count; i++) {
        const Kvorum__MirrorSourceResponse *got = requests[i].response;
        if (got != NULL && got->error == KW_NONE && got->verify != NULL) {
            take_step(v, chosen[i], got->verify);
            extend_deadline(v);
        } else {
            take_error(v, chosen[i], &requests[i]);
            is_smooth = is_smooth && chosen[i]->outcome != PENDING;
        }
    }
    kb_arena_release(&arena);
    while (v->first_pending < v->count && v->partitions[v->first_pending].outcome != PENDING)
        v->first_pending++;
    return is_smooth;
}

static void draw(struct verification *v)
{
    struct kb_buf text = {0};
    double done = 0;
    double total = 0;
    size_t finished = 0;
    uint64_t bytes = 0;
    for (size_t i = 0; i < v->count; i++) {
        const struct partition *p = &v->partitions[i];
        double offsets = p->verdict.has_begun
                             ? (double)p->verdict.last.end_offset - (double)p->verdict.from_offset
                             : (double)p->expected;
        total += offsets;
        done += p->outcome != PENDING
                    ? offsets
                    : (double)p->verdict.last.next_offset - (double)p->verdict.from_offset;
        finished += p->outcome != PENDING;
        bytes += p->verdict.size_bytes;
    }
    double percent = total > 0 && done >= 0 && done <= total ? done * 99 / total : 0;
    cli_progress_bar(finished == v->count ? 100 : (int64_t)percent, &text);
    kb_buf_printf(&text, ", %zu/%zu partitions, %s compared", finished, v->count,
                  CLI_BYTES_TEXT(bytes));
    cli_progress_draw(&v->line, &text);
    kb_buf_release(&text);
}

static void compare(struct verification *v)
{
    struct cli_client *c = &v->run->client;
    find_leaders(v);
    while (v->first_pending < v->count) {
        bool is_smooth = run_round(v);
        if (!v->run->args->quiet)
            draw(v);
        if (is_smooth)
            continue;
        if (!cli_client_pause(c))
            break;
        find_leaders(v);
    }
}

static uint32_t catch_up_ms(const struct cli_mirror_run *run)
{
    const Kvorum__MirrorStatus *m = run->mirror;
    if (m->paused || m->phase == CLI_MIRROR_ENDED)
        return 0;
    return (uint32_t)MIN(CATCH_UP_MS, cli_mirror_timeout_ms(run, PATIENCE_MS) / 2);
}

/* False if no partition may still catch up. */
static bool continue_behind(struct verification *v)
{
    bool any = false;
    for (size_t i = 0; i < v->count; i++) {
        struct partition *p = &v->partitions[i];
        if (p->outcome != INCOMPLETE || p->halt_reason != NULL)
            continue;
        p->outcome = PENDING;
        v->first_pending = MIN(v->first_pending, i);
        any = true;
    }
    return any;
}

static void compare_records(struct verification *v)
{
    extend_deadline(v);
    v->line.drawn_ms = cli_now_ms();
    compare(v);
    uint64_t until_ms = cli_now_ms() + catch_up_ms(v->run);
    while (cli_now_ms() < until_ms && continue_behind(v) && cli_client_pause(&v->run->client))
        compare(v);
    cli_progress_end(&v->line);
}

/* ---- topics and groups ---- */

static void add_unnamed(struct verification *v, json_t *list, size_t count)
{
    if (count <= json_array_size(list))
        return;
    const char *text = kb_arena_printf(
        &v->run->arena, "%zu that you may not describe, or that do not fit into the list",
        count - json_array_size(list));
    (void)json_array_append_new(list, cli_mirror_reason_json(kw_str_null(), text));
}

static void leave_out_dropped(struct verification *v, const Kvorum__MirrorSyncStatus__Group *g)
{
    const char *text = "any other groups that only this cluster has";
    if (g->has_name)
        text = kb_arena_printf(
            &v->run->arena,
            "group %s, which the source does not list. Its offsets apply here until they expire. "
            "To delete them now: kvorum group rm GROUP",
            cli_mirror_text(v->run, cli_bytes_str(g->name)));
    leave_out(v, NULL, text);
}

static void take_inventory(struct verification *v, const Kvorum__MirrorInventoryResponse *got)
{
    v->inventory = (struct partition){.outcome = EQUAL};
    (void)json_array_clear(v->skipped); /* those of the last poll */
    for (size_t i = 0; i < got->n_topics; i++)
        (void)json_array_append_new(
            v->skipped,
            cli_mirror_reason_json(kw_str_of(got->topics[i]->name), got->topics[i]->reason));
    json_decref(v->groups);
    size_t differing = 0;
    while (differing < got->n_groups && got->groups[differing]->reason != NULL)
        differing++;
    v->groups = cli_mirror_groups_json(got->groups, differing);
    for (size_t i = differing; i < got->n_groups; i++)
        leave_out_dropped(v, got->groups[i]);
    add_unnamed(v, v->skipped, got->topics_count);
    add_unnamed(v, v->groups, got->groups_count);
    if (got->has_compared_groups)
        v->compared_groups = got->compared_groups;
    else
        leave_out(v, NULL, "group offsets, which needs kvorum.version 9");
}

static void compare_inventory(struct verification *v)
{
    struct cli_mirror_run *run = v->run;
    Kvorum__MirrorSourceRequest message = KVORUM__MIRROR_SOURCE_REQUEST__INIT;
    Kvorum__MirrorInventoryRequest q = KVORUM__MIRROR_INVENTORY_REQUEST__INIT;
    q.name = kc_str(run->name);
    q.topics = kc_str(run->args->mirror.topic_pattern);
    q.has_wait_ms = true;
    q.wait_ms = catch_up_ms(run);
    message.action_case = KVORUM__MIRROR_SOURCE_REQUEST__ACTION_INVENTORY;
    message.inventory = &q;
    extend_deadline(v);
    do {
        struct cli_request r = {.node_id = CLI_ANY_NODE, .message = &message.base};
        (void)cli_client_call(&run->client, &run->arena, &r, 1);
        const Kvorum__MirrorSourceResponse *got = r.response;
        if (got != NULL && got->error == KW_NONE && got->inventory != NULL) {
            take_inventory(v, got->inventory);
        } else if (got != NULL && got->error == KW_INVALID_REQUEST) {
            v->inventory = (struct partition){.outcome = EQUAL};
            leave_out(v, NULL,
                      "group offsets and new topics, because a broker is older than 0.6.0");
        } else {
            take_error(v, &v->inventory, &r);
        }
    } while (v->inventory.outcome == PENDING && cli_client_pause(&run->client));
}

/* ---- the result ---- */

static const char *outcome_name(enum outcome outcome)
{
    if (outcome == INCOMPLETE)
        return "incomplete";
    return outcome == EQUAL ? "equal" : outcome == DIFFERENT ? "different" : "unverified";
}

static const char *text_of(const struct partition *p)
{
    if (p->outcome != PENDING || p->text != NULL)
        return p->text;
    return p->leader < 0 ? "it has no leader"
                         : "the command timed out before it reached this partition";
}

static json_t *partition_json(const struct partition *p)
{
    json_t *o = json_pack("{s:o, s:i, s:s, s:o}", "topic", cli_text_json(p->topic), "partition",
                          p->index, "result", outcome_name(p->outcome), "message",
                          cli_text_json(text_of(p)));
    if (!p->verdict.has_begun)
        return o;
    (void)json_object_update_new(
        o, json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o, s:o}", "from_offset",
                     (json_int_t)p->verdict.from_offset, "end_offset",
                     (json_int_t)p->verdict.last.end_offset, "lag_records", (json_int_t)lag_of(p),
                     "records", (json_int_t)p->verdict.records, "size_bytes",
                     (json_int_t)p->verdict.size_bytes, "compacted_records",
                     (json_int_t)p->verdict.compacted_records, "source_checksum",
                     json_sprintf("%08x", p->verdict.last.source_checksum), "local_checksum",
                     json_sprintf("%08x", p->verdict.last.local_checksum), "differing_offset",
                     p->verdict.last.has_differing_offset
                         ? json_integer(p->verdict.last.differing_offset)
                         : json_null()));
    return o;
}

static enum outcome worse(enum outcome a, enum outcome b)
{
    return a > b ? a : b;
}

static void print_topics(const struct verification *v)
{
    static const char *const columns[] = {"TOPIC", "RESULT",      ">PARTITIONS", ">RECORDS",
                                          ">SIZE", ">NOT-COPIED", NULL};
    struct libscols_table *table = cli_table_new(v->run->args, columns);
    for (size_t first = 0, i = 0; first < v->count; first = i) {
        struct partition sum = {.outcome = EQUAL};
        uint64_t lag = 0;
        for (; i < v->count && v->partitions[i].topic == v->partitions[first].topic; i++) {
            sum.outcome = worse(sum.outcome, v->partitions[i].outcome);
            sum.verdict.records += v->partitions[i].verdict.records;
            sum.verdict.size_bytes += v->partitions[i].verdict.size_bytes;
            lag += (uint64_t)lag_of(&v->partitions[i]);
        }
        cli_table_row(table, "%s\t%s\t%zu\t%" PRIu64 "\t%s\t%" PRIu64, v->partitions[first].topic,
                      outcome_name(sum.outcome), i - first, sum.verdict.records,
                      CLI_BYTES_TEXT(sum.verdict.size_bytes), lag);
        cli_table_color(v->run->args, table, sum.outcome == EQUAL ? CLI_PLAIN : CLI_RED);
    }
    cli_table_print(table);
}

static void print_text(const struct verification *v, enum outcome outcome)
{
    const struct cli_args *args = v->run->args;
    const char *told = NULL;
    bool has_lag = false;
    bool can_recopy = false;
    print_topics(v);
    for (size_t i = 0; i < v->count; i++) {
        const struct partition *p = &v->partitions[i];
        has_lag = has_lag || lag_of(p) > 0;
        can_recopy = can_recopy || (p->outcome == DIFFERENT && !p->is_promoted);
        if (p->outcome == DIFFERENT)
            cli_say(args, "%s-%d differs at offset %" PRId64 ": %s", p->topic, p->index,
                    p->verdict.last.has_differing_offset ? p->verdict.last.differing_offset
                                                         : p->verdict.from_offset,
                    p->text);
        else if (p->outcome == INCOMPLETE)
            cli_say(args, "%s-%d lacks %" PRId64 " records: %s", p->topic, p->index, lag_of(p),
                    p->text);
        else if (p->outcome != EQUAL && p->topic != told)
            cli_say(args, "%s-%d is not verified: %s", p->topic, p->index, text_of(p));
        if (p->outcome == PENDING || p->outcome == FAILED)
            told = p->topic;
        if (p->outcome == DIFFERENT && !p->is_promoted)
            cli_say(args, "%s-%d %s", p->topic, p->index,
                    p->halt_reason != NULL ? "has halted."
                                           : "has not halted, so a promotion would accept it.");
    }
    cli_mirror_print_reasons(args, "not compared", v->left_out);
    cli_mirror_print_reasons(args, "skipped topic", v->skipped);
    cli_mirror_print_reasons(args, "group", v->groups);
    if (json_array_size(v->groups) > 0)
        cli_mirror_print_held(v->run);
    if (v->inventory.outcome != EQUAL)
        cli_say(args, "topics and groups are not verified: %s", v->inventory.text);
    else if (v->compared_groups >= 0)
        cli_say(args, "groups with the source's offsets: %" PRId64, v->compared_groups);
    if (outcome == INCOMPLETE)
        cli_say(args, "The copy is incomplete. To verify only the other topics, use --topics.");
    else if (outcome == EQUAL)
        cli_say(args, "The copy equals the source%s%s.",
                has_lag ? " as it was when this command began" : "",
                json_array_size(v->left_out) > 0 ? ", apart from what was not compared" : "");
    else if (can_recopy)
        cli_say(args, "To copy a topic again: %s",
                KW_COMMAND("kvorum mirror recopy %s TOPIC", v->run->name));
}

static int report(const struct verification *v)
{
    enum outcome outcome = v->inventory.outcome;
    int16_t error = v->inventory.error;
    json_t *list = json_array();
    for (size_t i = 0; i < v->count; i++) {
        const struct partition *p = &v->partitions[i];
        outcome = worse(outcome, p->outcome);
        if (p->outcome == FAILED)
            error = p->error;
        if (v->run->args->json)
            (void)json_array_append_new(list, partition_json(p));
    }
    if (json_array_size(v->skipped) + json_array_size(v->groups) > 0)
        outcome = worse(outcome, INCOMPLETE);
    if (v->run->args->json)
        cli_json_print(v->run->args,
                       json_pack("{s:s, s:s, s:O, s:O, s:O, s:O, s:o, s:o}", "mirror", v->run->name,
                                 "result", outcome_name(outcome), "partitions", list,
                                 "skipped_topics", v->skipped, "not_compared", v->left_out,
                                 "differing_groups", v->groups, "equal_groups",
                                 cli_number_json(v->compared_groups >= 0, v->compared_groups),
                                 "error", cli_text_json(v->inventory.text)));
    else
        print_text(v, outcome);
    json_decref(list);
    if (outcome == EQUAL)
        return CLI_OK;
    if (outcome == PENDING)
        return CLI_TIMEOUT;
    return outcome == FAILED ? cli_denied_or_failed(error) : CLI_FAILED;
}

static int compare_all(struct verification *v)
{
    struct cli_mirror_run *run = v->run;
    compare_inventory(v);
    /* Every copy that the inventory has seen must be among the partitions. */
    if (!cli_mirror_reload(run) || run->mirror == NULL) {
        cli_error("%s: no broker reports the state of the mirror. See: kvorum status", run->what);
        return CLI_FAILED;
    }
    select_partitions(v);
    if (v->count == 0 && (json_array_size(v->skipped) == 0 ||
                          strcmp(cli_mirror_state(run->mirror), "failed_over") == 0)) {
        cli_error("%s: no topic%s is mirrored or promoted. See: %s", run->what,
                  run->topics != NULL ? " that matches --topics" : "",
                  KW_COMMAND("kvorum mirror status %s", run->name));
        return CLI_NOT_FOUND;
    }
    if (v->inventory.outcome != PENDING)
        compare_records(v);
    return report(v);
}

static int verify(struct cli_mirror_run *run)
{
    if (run->topics == NULL && run->mirror->hidden_topics > 0) {
        cli_error("%s: the mirror has topics that you may not describe. Select yours with --topics",
                  run->what);
        return CLI_UNAUTHORIZED;
    }
    struct verification v = {.run = run,
                             .skipped = cli_mirror_skipped_json(run),
                             .groups = json_array(),
                             .left_out = cli_mirror_deleted_json(run),
                             .compared_groups = -1,
                             .inventory.outcome = PENDING};
    int r = compare_all(&v);
    for (size_t i = 0; i < v.count; i++)
        kc_verdict_release(&v.partitions[i].verdict);
    json_decref(v.groups);
    (void)kb_free(v.partitions);
    json_decref(v.skipped);
    json_decref(v.left_out);
    return r;
}

int cli_mirror_verify(const struct cli_args *args)
{
    return cli_mirror_with(args, "cannot verify", true, verify, NULL);
}
