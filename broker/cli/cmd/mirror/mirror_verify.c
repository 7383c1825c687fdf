/* kvorum mirror verify. The leader of each partition compares it with the source in short steps and
 * keeps no state between them, so a step can be repeated at another leader. */
#include <errno.h>
#include <sys/param.h>

#include "broker/cli/cmd/mirror/mirror_verify.h"

#include "proto/base/scoped.h"
#include "proto/cluster/field.h"

enum {
    PATIENCE_MS = 60000, /* without a successful step */
    CATCH_UP_MS = 20000, /* for what the source had when it was first asked */
    INVENTORY_MS = 1800000,
    STEPS_MAX = 16, /* verification requests at once, each to a different broker */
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

static void leave_out(struct verification *v, const char *name, const char *reason)
{
    (void)json_array_append_new(v->left_out, cli_mirror_reason_json(kw_str_of(name), reason));
}

/* Returns the reason that the list gives for this topic, or NULL if the topic is not in the
 * list. */
static const char *reason_in(Kvorum__MirrorSyncStatus__Topic *const *list, size_t count,
                             const char *topic)
{
    for (size_t i = 0; i < count; i++) {
        if (kw_str_is(kw_str_of(list[i]->name), topic))
            return list[i]->reason != NULL ? list[i]->reason : "";
    }
    return NULL;
}

static bool same_id(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return kw_str_equal(cli_bytes_str(a), cli_bytes_str(b));
}

/* Returns the topic's offsets in the source's inventory, or NULL. The mirror's topics and the
 * inventory are both sorted by name, so the search continues at *cursor. */
static const Kvorum__MirrorOffsets *bounds_of(const struct verification *v,
                                              const Kvorum__MirrorTopicStatus *t, size_t *cursor)
{
    for (size_t i = *cursor; v->found != NULL && i < v->found->n_bounds; i++) {
        const Kvorum__MirrorOffsets *b = v->found->bounds[i];
        if (same_id(b->topic_id, t->topic_id) && b->n_offsets >= t->n_partitions &&
            b->n_log_starts >= t->n_partitions) {
            *cursor = i;
            return b;
        }
    }
    return NULL;
}

/* Decides a partition's outcome from the two end offsets alone, as a verification request that
 * compares no records would. */
static void take_ends(struct partition *p, int64_t copy_end, int64_t source_end)
{
    Kvorum__MirrorVerifyResponse got = KVORUM__MIRROR_VERIFY_RESPONSE__INIT;
    got.from_offset = got.next_offset = got.end_offset = MIN(copy_end, source_end);
    got.source_end = source_end;
    kc_verdict_take(&p->verdict, &got);
    p->outcome = copy_end >= source_end && p->halt_reason == NULL ? EQUAL : INCOMPLETE;
}

static void compare_end(struct verification *v, struct partition *p,
                        const Kvorum__MirrorPartitionStatus *here, int64_t source_end)
{
    const Kvorum__MirrorPromotedStatus *s = v->promoted;
    const char *late = reason_in(s->late, s->n_late, p->topic);
    const char *unchecked = reason_in(s->unchecked, s->n_unchecked, p->topic);
    p->outcome = FAILED;
    if (late != NULL) {
        p->outcome = DIFFERENT;
    } else if (unchecked != NULL || source_end < 0) {
        p->text = unchecked != NULL ? cli_mirror_text(v->run, kw_str_of(unchecked))
                                    : "the source has not reported its end";
    } else if (p->is_promoted && here->sealed) {
        take_ends(p, source_end, source_end);
    } else if (!here->has_high_watermark || (here->unproved && p->halt_reason == NULL)) {
        p->outcome = INCOMPLETE;
        p->text = "its leader has not compared it with the source yet";
    } else {
        take_ends(p, here->high_watermark, source_end);
        p->text = p->halt_reason != NULL ? "it has halted"
                  : p->outcome == EQUAL  ? NULL
                                         : "it has not caught up";
    }
}

static void select_topic(struct verification *v, const Kvorum__MirrorTopicStatus *t,
                         const Kvorum__MirrorOffsets *bounds)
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
        const Kvorum__MirrorPartitionStatus *here = t->partitions[i];
        int64_t end = bounds != NULL ? bounds->offsets[i] : -1;
        if (v->run->args->mirror.quick)
            compare_end(v, &v->partitions[v->count - 1], here, end);
        else if (end >= 0 && bounds->log_starts[i] == end && here->has_high_watermark &&
                 here->log_start == end && here->high_watermark == end &&
                 here->halt_reason == NULL && t->state < CLI_COPY_SEALING)
            take_ends(&v->partitions[v->count - 1], end, end); /* empty on both sides */
    }
}

/* Selects the partitions to verify. The records of topics that were promoted before the rest are
 * compared only on request. After a failover or a reversal, the source may hold anything, so it is
 * no reference. */
static void select_partitions(struct verification *v)
{
    const Kvorum__MirrorStatus *m = v->run->mirror;
    const Kvorum__MirrorPromotedStatus *s = v->promoted;
    bool with_promoted = v->run->topics != NULL || m->phase == CLI_MIRROR_ENDED;
    size_t cursor = 0;
    for (size_t i = 0; i < m->n_topics; i++) {
        const Kvorum__MirrorTopicStatus *t = m->topics[i];
        const char *retired = reason_in(s->retired, s->n_retired, t->name);
        const char *unchecked = reason_in(s->unchecked, s->n_unchecked, t->name);
        if (!cli_mirror_selects(v->run, t->name))
            continue;
        v->promoted_count += t->state >= CLI_COPY_SEALING && !t->failed_over;
        if (t->failed_over)
            leave_out(v, t->name, "it was failed over");
        else if (m->reversal == CLI_REVERSAL_RETIRED)
            leave_out(v, t->name, "its mirror was reversed");
        else if (retired != NULL)
            leave_out(v, t->name, retired);
        else if (t->state < CLI_COPY_SEALING || with_promoted)
            select_topic(v, t, bounds_of(v, t, &cursor));
        else if (unchecked != NULL)
            leave_out(v, t->name,
                      kb_arena_printf(&v->run->arena, "it was promoted, and is not checked: %s",
                                      unchecked));
        else
            leave_out(v, t->name, "it was promoted. To compare its records, use --topics");
    }
    for (size_t i = 0; i < s->n_unchecked; i++) {
        if (s->unchecked[i]->name == NULL)
            leave_out(v, NULL, s->unchecked[i]->reason);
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
        KC_SET(&p->verdict.last, differing_offset, got->end_offset);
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

static void skip_finished(struct verification *v)
{
    while (v->first_pending < v->count && v->partitions[v->first_pending].outcome != PENDING)
        v->first_pending++;
}

/* False if something is to be tried again. */
static bool run_round(struct verification *v)
{
    struct partition *chosen[STEPS_MAX];
    struct cli_request requests[STEPS_MAX];
    Kvorum__MirrorSourceRequest messages[STEPS_MAX];
    Kvorum__MirrorVerifyRequest steps[STEPS_MAX];
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    size_t count = choose(v, chosen);
    bool is_smooth = count > 0;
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
    skip_finished(v);
    return is_smooth;
}

static void draw(struct verification *v)
{
    KB_SCOPED_BUF text = {0};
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
}

static void compare(struct verification *v)
{
    struct cli_client *c = &v->run->client;
    find_leaders(v);
    skip_finished(v);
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

static bool may_catch_up(const struct partition *p)
{
    return p->outcome == INCOMPLETE && p->halt_reason == NULL;
}

/* False if no partition may still catch up. */
static bool continue_behind(struct verification *v)
{
    bool any = false;
    for (size_t i = 0; i < v->count; i++) {
        struct partition *p = &v->partitions[i];
        if (!may_catch_up(p))
            continue;
        p->outcome = PENDING;
        v->first_pending = MIN(v->first_pending, i);
        any = true;
    }
    return any;
}

static void compare_records(struct verification *v)
{
    CLI_GAPS_EXCUSED; /* what is not compared fails the verification */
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
    v->found = got;
    if (got->promoted != NULL)
        v->promoted = got->promoted;
    (void)json_array_clear(v->skipped); /* drops the topics that the previous poll skipped */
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
    v->compared_groups = got->compared_groups;
}

static void compare_inventory(struct verification *v)
{
    CLI_GAPS_EXCUSED; /* what is not compared fails the verification */
    struct cli_mirror_run *run = v->run;
    Kvorum__MirrorSourceRequest message = KVORUM__MIRROR_SOURCE_REQUEST__INIT;
    Kvorum__MirrorInventoryRequest q = KVORUM__MIRROR_INVENTORY_REQUEST__INIT;
    q.name = kc_str(run->name);
    q.topics = kc_str(run->args->mirror.topic_pattern);
    KC_SET(&q, wait_ms, catch_up_ms(run));
    message.action_case = KVORUM__MIRROR_SOURCE_REQUEST__ACTION_INVENTORY;
    message.inventory = &q;
    extend_deadline(v);
    do {
        struct cli_request r = {.node_id = CLI_ANY_NODE, .message = &message.base};
        /* A long deadline is safe, because the broker gives up by itself after a minute without
         * progress. */
        uint64_t deadline_ms = run->client.deadline_ms;
        run->client.deadline_ms = cli_now_ms() + (uint64_t)cli_mirror_timeout_ms(run, INVENTORY_MS);
        (void)cli_client_call(&run->client, &run->arena, &r, 1);
        run->client.deadline_ms = deadline_ms;
        const Kvorum__MirrorSourceResponse *got = r.response;
        if (got != NULL && got->error == KW_NONE && got->inventory != NULL)
            take_inventory(v, got->inventory);
        else
            take_error(v, &v->inventory, &r);
    } while (v->inventory.outcome == PENDING && cli_client_pause(&run->client));
}

/* ---- the command ---- */

static void release_partitions(struct verification *v)
{
    for (size_t i = 0; i < v->count; i++)
        kc_verdict_release(&v->partitions[i].verdict);
    v->count = v->first_pending = v->promoted_count = 0;
}

/* Loads the partitions to verify, which must include every copy that the inventory has seen. With
 * --quick, selecting a partition also compares it, so the selection is repeated while partitions
 * may still catch up. */
static bool load_partitions(struct verification *v)
{
    struct cli_mirror_run *run = v->run;
    uint64_t until_ms = cli_now_ms() + catch_up_ms(run);
    json_auto_t *left_out = v->left_out;
    bool again = true;
    extend_deadline(v);
    v->left_out = NULL;
    while (again && cli_mirror_reload(run) && run->mirror != NULL) {
        release_partitions(v);
        json_decref(v->left_out);
        v->left_out = json_copy(left_out);
        select_partitions(v);
        again = false;
        for (size_t i = 0; i < v->count; i++)
            again |= may_catch_up(&v->partitions[i]);
        again = again && cli_now_ms() < until_ms && cli_client_pause(&run->client);
    }
    return !again;
}

static int compare_all(struct verification *v)
{
    struct cli_mirror_run *run = v->run;
    compare_inventory(v);
    if (!load_partitions(v)) {
        cli_error("%s: no broker reports the state of the mirror. See: kvorum status", run->what);
        return CLI_FAILED;
    }
    if (v->count == 0 &&
        (v->promoted_count == 0 || run->mirror->reversal == CLI_REVERSAL_RETIRED) &&
        (json_array_size(v->skipped) == 0 ||
         strcmp(cli_mirror_state(run->mirror), "failed_over") == 0)) {
        cli_error("%s: no topic%s is mirrored or promoted. See: %s", run->what,
                  run->topics != NULL ? " that matches --topics" : "",
                  KW_COMMAND("kvorum mirror status %s", run->name));
        return CLI_NOT_FOUND;
    }
    if (v->inventory.outcome != PENDING && !run->args->mirror.quick)
        compare_records(v);
    return cli_verification_report(v);
}

static int verify(struct cli_mirror_run *run)
{
    if (run->topics == NULL && run->mirror->hidden_topics > 0) {
        cli_error("%s: the mirror has topics that you may not describe. Select yours with --topics",
                  run->what);
        return CLI_UNAUTHORIZED;
    }
    static const Kvorum__MirrorPromotedStatus none = KVORUM__MIRROR_PROMOTED_STATUS__INIT;
    struct verification v = {.run = run,
                             .promoted = &none,
                             .skipped = cli_mirror_skipped_json(run),
                             .groups = json_array(),
                             .left_out = cli_mirror_deleted_json(run),
                             .compared_groups = -1,
                             .inventory.outcome = PENDING};
    int r = compare_all(&v);
    release_partitions(&v);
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
