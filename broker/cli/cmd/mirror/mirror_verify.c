/* kvorum mirror verify. The leader of each partition compares it with the source in short steps and
 * keeps no state between them, so a step can be repeated at another leader. */
#include <errno.h>

#include "broker/cli/cmd/mirror/mirror.h"
#include "broker/cli/util/progress.h"

enum {
    PATIENCE_MS = 60000, /* without a successful step */
    STEPS_MAX = 16,      /* at once, each at another broker */
};

enum outcome { PENDING, EQUAL, DIFFERENT, FAILED, INCOMPLETE /* only of the whole */ };

struct partition {
    const char *topic;
    int32_t index;
    int32_t leader;
    enum outcome outcome;
    int64_t expected; /* offsets to compare, for the bar */
    bool is_promoted; /* so the source must have nothing more */
    bool has_begun;
    int64_t from_offset;
    Kvorum__MirrorVerifyResponse last; /* without its pointers */
    struct kb_buf missing_keys;
    uint64_t records, size_bytes, compacted_records;
    const char *text; /* the difference or the last error, in the run's arena */
    int16_t error;
};

struct verification {
    struct cli_mirror_run *run;
    struct partition *partitions; /* by topic */
    size_t count;
    size_t capacity;
    size_t first_pending;
    json_t *skipped;  /* topics without a copy, which fail the verification */
    json_t *left_out; /* topics that an operator has taken out of the mirror, which do not */
    struct cli_progress line;
};

static void select_topic(struct verification *v, const Kvorum__MirrorTopicStatus *t)
{
    for (size_t i = 0; i < t->n_partitions; i++) {
        struct cli_copy_progress held = {0};
        cli_copy_add(&held, t->partitions[i]);
        kb_array_reserve(v->partitions, v->count, v->capacity);
        v->partitions[v->count++] = (struct partition){.topic = t->name,
                                                       .index = t->partitions[i]->index,
                                                       .leader = t->partitions[i]->leader,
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

static Kvorum__MirrorVerifyRequest next_step(const struct verification *v,
                                             const struct partition *p)
{
    Kvorum__MirrorVerifyRequest step = KVORUM__MIRROR_VERIFY_REQUEST__INIT;
    step.name = kc_str(v->run->name);
    step.topic = kc_str(p->topic);
    step.has_partition = true;
    step.partition = p->index;
    step.has_next_offset = step.has_end_offset = p->has_begun;
    step.has_source_checksum = step.has_local_checksum = p->has_begun;
    step.next_offset = p->last.next_offset;
    step.end_offset = p->last.end_offset;
    step.source_checksum = p->last.source_checksum;
    step.local_checksum = p->last.local_checksum;
    step.has_missing_keys = p->missing_keys.size > 0;
    step.missing_keys = (ProtobufCBinaryData){p->missing_keys.size, p->missing_keys.data};
    return step;
}

static void take_step(struct verification *v, struct partition *p,
                      const Kvorum__MirrorVerifyResponse *got)
{
    if (!p->has_begun)
        p->from_offset = got->from_offset;
    p->has_begun = true;
    p->last = *got;
    p->last.difference = NULL;
    p->last.missing_keys = (ProtobufCBinaryData){0};
    p->records += got->records;
    p->size_bytes += got->size_bytes;
    p->compacted_records += got->compacted_records;
    p->text = NULL;
    p->error = KW_NONE;
    kb_buf_release(&p->missing_keys);
    if (got->has_differing_offset) {
        p->outcome = DIFFERENT;
        p->text = cli_mirror_text(v->run, kw_str_of(got->difference));
    } else if (got->next_offset >= got->end_offset && p->is_promoted &&
               got->source_end > got->end_offset) {
        p->outcome = DIFFERENT;
        p->last.has_differing_offset = true;
        p->last.differing_offset = got->end_offset;
        p->text = "the source got records after the promotion. They are not copied";
    } else if (got->next_offset >= got->end_offset) {
        p->outcome = got->source_checksum == got->local_checksum ? EQUAL : DIFFERENT;
        p->text = p->outcome == EQUAL ? NULL : "the checksums differ";
    } else if (got->missing_keys.len > 0) {
        kb_buf_append(&p->missing_keys, got->missing_keys.data, got->missing_keys.len);
    }
}

/* False if the step has failed. */
static bool take_response(struct verification *v, struct partition *p, const struct cli_request *r)
{
    const Kvorum__MirrorSourceResponse *got = r->response;
    if (got != NULL && got->error == KW_NONE && got->verify != NULL) {
        take_step(v, p, got->verify);
        return true;
    }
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
    return false;
}

/* The first pending partition of each leader. */
static size_t choose(struct verification *v, struct partition *ret[STEPS_MAX])
{
    size_t count = 0;
    for (size_t i = v->first_pending; i < v->count && count < STEPS_MAX; i++) {
        struct partition *p = &v->partitions[i];
        bool is_free = p->outcome == PENDING && p->leader >= 0;
        for (size_t k = 0; is_free && k < count; k++)
            is_free = ret[k]->leader != p->leader;
        if (is_free)
            ret[count++] = p;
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
        steps[i] = next_step(v, chosen[i]);
        kvorum__mirror_source_request__init(&messages[i]);
        messages[i].action_case = KVORUM__MIRROR_SOURCE_REQUEST__ACTION_VERIFY;
        messages[i].verify = &steps[i];
        requests[i] = (struct cli_request){.node_id = chosen[i]->leader,
                                           .message = &messages[i].base};
    }
    (void)cli_client_call(&v->run->client, &arena, requests, count);
    for (size_t i = 0; i < count; i++) {
        if (take_response(v, chosen[i], &requests[i]))
            v->run->client.deadline_ms = cli_now_ms() +
                                         (uint64_t)cli_mirror_timeout_ms(v->run, PATIENCE_MS);
        else if (chosen[i]->outcome == PENDING)
            is_smooth = false;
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
        double offsets = p->has_begun ? (double)p->last.end_offset - (double)p->from_offset
                                      : (double)p->expected;
        total += offsets;
        done += p->outcome != PENDING ? offsets
                                      : (double)p->last.next_offset - (double)p->from_offset;
        finished += p->outcome != PENDING;
        bytes += p->size_bytes;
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
    c->deadline_ms = cli_now_ms() + (uint64_t)cli_mirror_timeout_ms(v->run, PATIENCE_MS);
    v->line.drawn_ms = cli_now_ms();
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
    cli_progress_end(&v->line);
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

static int64_t lag_of(const struct partition *p)
{
    const Kvorum__MirrorVerifyResponse *r = &p->last;
    return r->end_offset >= 0 && r->source_end > r->end_offset ? r->source_end - r->end_offset : 0;
}

static json_t *partition_json(const struct partition *p)
{
    json_t *o = json_pack("{s:o, s:i, s:s, s:o}", "topic", cli_text_json(p->topic), "partition",
                          p->index, "result", outcome_name(p->outcome), "message",
                          cli_text_json(text_of(p)));
    if (!p->has_begun)
        return o;
    (void)json_object_update_new(
        o, json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o, s:o}", "from_offset",
                     (json_int_t)p->from_offset, "end_offset", (json_int_t)p->last.end_offset,
                     "lag_records", (json_int_t)lag_of(p), "records", (json_int_t)p->records,
                     "size_bytes", (json_int_t)p->size_bytes, "compacted_records",
                     (json_int_t)p->compacted_records, "source_checksum",
                     json_sprintf("%08x", p->last.source_checksum), "local_checksum",
                     json_sprintf("%08x", p->last.local_checksum), "differing_offset",
                     p->last.has_differing_offset ? json_integer(p->last.differing_offset)
                                                  : json_null()));
    return o;
}

static enum outcome worse(enum outcome a, enum outcome b)
{
    if (a == DIFFERENT || b == DIFFERENT)
        return DIFFERENT;
    return a == EQUAL ? b : a;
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
            sum.records += v->partitions[i].records;
            sum.size_bytes += v->partitions[i].size_bytes;
            lag += (uint64_t)lag_of(&v->partitions[i]);
        }
        cli_table_row(table, "%s\t%s\t%zu\t%" PRIu64 "\t%s\t%" PRIu64, v->partitions[first].topic,
                      outcome_name(sum.outcome), i - first, sum.records,
                      CLI_BYTES_TEXT(sum.size_bytes), lag);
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
                    p->last.has_differing_offset ? p->last.differing_offset : p->from_offset,
                    p->text);
        else if (p->outcome != EQUAL && p->topic != told)
            cli_say(args, "%s-%d is not verified: %s", p->topic, p->index, text_of(p));
        if (p->outcome == PENDING || p->outcome == FAILED)
            told = p->topic;
    }
    cli_mirror_print_reasons(args, "not compared", v->left_out);
    cli_mirror_print_reasons(args, "skipped topic", v->skipped);
    if (outcome == INCOMPLETE)
        cli_say(args, "The copy is incomplete. To verify only the other topics, use --topics.");
    else if (outcome == EQUAL)
        cli_say(args, "The copy equals the source%s.",
                has_lag ? ", apart from the records that are not copied yet" : "");
    else if (can_recopy)
        cli_say(args, "To copy a topic again: kvorum mirror recopy %s TOPIC", v->run->name);
}

static int report(const struct verification *v)
{
    enum outcome outcome = EQUAL;
    int16_t error = KW_NONE;
    json_t *list = json_array();
    for (size_t i = 0; i < v->count; i++) {
        const struct partition *p = &v->partitions[i];
        outcome = worse(outcome, p->outcome);
        if (p->outcome == FAILED)
            error = p->error;
        if (v->run->args->json)
            (void)json_array_append_new(list, partition_json(p));
    }
    if (outcome == EQUAL && json_array_size(v->skipped) > 0)
        outcome = INCOMPLETE;
    if (v->run->args->json)
        cli_json_print(v->run->args,
                       json_pack("{s:s, s:s, s:O, s:O, s:O}", "mirror", v->run->name, "result",
                                 outcome_name(outcome), "partitions", list, "skipped_topics",
                                 v->skipped, "not_compared", v->left_out));
    else
        print_text(v, outcome);
    json_decref(list);
    if (outcome == EQUAL)
        return CLI_OK;
    if (outcome == PENDING)
        return CLI_TIMEOUT;
    return outcome == FAILED ? cli_denied_or_failed(error) : CLI_FAILED;
}

static int verify(struct cli_mirror_run *run)
{
    struct verification v = {.run = run,
                             .skipped = cli_mirror_skipped_json(run),
                             .left_out = cli_mirror_deleted_json(run)};
    int r = CLI_NOT_FOUND;
    select_partitions(&v);
    if (run->topics == NULL && run->mirror->hidden_topics > 0) {
        cli_error("%s: the mirror has topics that you may not describe. Select yours with --topics",
                  run->what);
        r = CLI_UNAUTHORIZED;
    } else if (v.count == 0 && json_array_size(v.skipped) == 0) {
        cli_error("%s: no topic%s is mirrored or promoted. See: kvorum mirror status %s", run->what,
                  run->topics != NULL ? " that matches --topics" : "", run->name);
    } else {
        if (run->mirror->sync == NULL || !run->mirror->sync->has_age_ms)
            cli_error("warning: no running broker has polled the source, so topics that the mirror "
                      "skips are not known");
        compare(&v);
        r = report(&v);
    }
    for (size_t i = 0; i < v.count; i++)
        kb_buf_release(&v.partitions[i].missing_keys);
    (void)kb_free(v.partitions);
    json_decref(v.skipped);
    json_decref(v.left_out);
    return r;
}

int cli_mirror_verify(const struct cli_args *args)
{
    return cli_mirror_with(args, "cannot verify", true, verify, NULL);
}
