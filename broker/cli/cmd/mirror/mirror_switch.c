/* kvorum mirror promote and failover. The cluster does the work, so the command may end at any time
 * and be repeated. */
#include "broker/cli/cmd/mirror/mirror.h"
#include "broker/admin/util/progress.h"
#include "proto/base/scoped.h"

enum { STRAGGLER_MS = 15000 }; /* for a broker in service that this command cannot ask */

struct change {
    bool is_failover;
    bool has_offered_failover;
    bool has_warned_of_offsets;
    bool was_stopped;        /* paused, halted or skipping, so the last known lag says nothing */
    uint64_t begun_index;    /* of metadata in which it had begun; 0 = not seen yet */
    uint64_t planned_index;  /* the applied metadata index before the request */
    uint64_t writable_index; /* likewise, in which it was finished */
    uint64_t writable_ms;
    struct cli_progress line;
    struct cli_mirror_plan plan;
};

/* Of the selected topics. */
struct tally {
    size_t in_state[CLI_COPY_WRITABLE + 1];
    size_t unsealed;                /* partitions of the topics that are not writable */
    struct cli_copy_progress open;  /* of the topics that are not writable */
    struct cli_copy_progress total; /* of all */
    size_t groups, waiting_groups, promoted_groups; /* counts of the groups that --groups selects */
};

static bool is_whole(const struct cli_mirror_run *run)
{
    return run->topics == NULL && !run->has_no_topics;
}

static struct tally tally_of(const struct cli_mirror_run *run)
{
    const struct change *change = run->arg;
    struct tally n = {0};
    if (change->plan.found != NULL && run->mirror->phase != CLI_MIRROR_ENDED) {
        n.groups = change->plan.found->n_selected_groups;
        cli_mirror_plan_count(run, &change->plan, &n.waiting_groups, &n.promoted_groups);
    }
    for (size_t i = 0; i < run->mirror->n_topics; i++) {
        const Kvorum__MirrorTopicStatus *t = run->mirror->topics[i];
        if (!cli_mirror_selects(run, t->name) || t->state > CLI_COPY_WRITABLE)
            continue;
        n.in_state[t->state]++;
        for (size_t k = 0; k < t->n_partitions; k++) {
            cli_copy_add(&n.total, t->partitions[k]);
            if (t->state != CLI_COPY_WRITABLE)
                cli_copy_add(&n.open, t->partitions[k]);
            n.unsealed += t->state != CLI_COPY_WRITABLE && !t->partitions[k]->sealed;
        }
    }
    return n;
}

static size_t read_only(const struct tally *n)
{
    return n->in_state[CLI_COPY_COPYING] + n->in_state[CLI_COPY_PROMOTING] +
           n->in_state[CLI_COPY_SEALING];
}

static json_t *skipped_groups_json(const struct cli_mirror_run *run)
{
    const Kvorum__MirrorSyncStatus *s = run->mirror->sync;
    return s != NULL ? cli_mirror_groups_json(s->skipped_groups, s->n_skipped_groups)
                     : json_array();
}

static void print_json(struct cli_mirror_run *run, const char *status)
{
    const Kvorum__MirrorStatus *m = run->mirror;
    const struct change *change = run->arg;
    struct tally n = tally_of(run);
    json_t *topics = json_array();
    n.total.stale += change->was_stopped;
    for (size_t i = 0; i < m->n_topics; i++) {
        if (cli_mirror_selects(run, m->topics[i]->name))
            (void)json_array_append_new(topics, cli_mirror_topic_json(m, m->topics[i]));
    }
    json_t *o = json_pack("{s:s, s:s, s:o, s:o}", "mirror", run->name, "status", status,
                          "skipped_topics", cli_mirror_skipped_json(run), "skipped_groups",
                          skipped_groups_json(run));
    (void)json_object_set_new(cli_copy_lag_json(o, &n.total), "topics", topics);
    if (!change->is_failover)
        cli_mirror_plan_add_json(&change->plan, o);
    cli_json_print(run->args, o);
}

/* ---- the plan ---- */

static void offer_failover(struct cli_mirror_run *run)
{
    struct change *change = run->arg;
    if (change->is_failover || change->has_offered_failover ||
        cli_mirror_error(run->mirror) == NULL)
        return;
    change->has_offered_failover = true;
    cli_progress_end(&change->line);
    cli_error("a promotion needs the source. If that is lost, use `kvorum mirror failover` "
              "instead, which gives up the records that are not copied yet");
}

/* A halt outside --topics counts too. */
static void warn_of_offsets(struct cli_mirror_run *run)
{
    struct change *change = run->arg;
    struct cli_copy_progress all = {0};
    if (change->is_failover || !run->args->force || change->has_warned_of_offsets)
        return;
    for (size_t i = 0; i < run->mirror->n_topics; i++) {
        const Kvorum__MirrorTopicStatus *t = run->mirror->topics[i];
        for (size_t k = 0; t->state != CLI_COPY_WRITABLE && k < t->n_partitions; k++)
            cli_copy_add(&all, t->partitions[k]);
    }
    if (all.halted == 0)
        return;
    change->has_warned_of_offsets = true;
    cli_progress_end(&change->line);
    cli_error("warning: a partition has halted, so all groups keep the last offsets for which the "
              "copy was complete, as in a failover. Applications may repeat work");
}

static void print_skipped(struct cli_mirror_run *run)
{
    json_auto_t *skipped = cli_mirror_skipped_json(run);
    json_auto_t *deleted = cli_mirror_deleted_json(run);
    json_auto_t *groups = skipped_groups_json(run);
    cli_mirror_print_reasons(run->args, "skipped topic", skipped);
    cli_mirror_print_reasons(run->args, "skipped group", groups);
    cli_mirror_print_reasons(run->args, "left out", deleted);
}

static void print_plan(struct cli_mirror_run *run, const struct tally *n)
{
    const struct change *change = run->arg;
    const struct cli_args *args = run->args;
    const Kvorum__MirrorSyncStatus *s = run->mirror->sync;
    KB_SCOPED_BUF lag = {0};
    char age[32];
    if (run->has_no_topics) {
        cli_mirror_plan_print(run, &change->plan);
        (void)fflush(args->out);
        return;
    }
    cli_mirror_print_topics(run, true);
    print_skipped(run);
    cli_mirror_plan_print(run, &change->plan);
    struct cli_copy_progress last_known = n->open;
    last_known.stale = change->was_stopped;
    cli_words_lag(&last_known, &lag);
    cli_age_text(s != NULL && s->has_offsets_age_ms ? (int64_t)s->offsets_age_ms : -1, age);
    if (change->is_failover) {
        cli_say(args, "last known: %.*s. Group offsets were last copied: %s.", (int)lag.size,
                (const char *)lag.data, s != NULL && s->has_offsets_age_ms ? age : "unknown");
        cli_mirror_print_held(run);
        cli_say(args, "Records that are not copied yet stay only on the source, and open "
                      "transactions are aborted.");
        if (run->mirror->paused)
            cli_say(args,
                    "warning: the topics have their configs from before the pause, and that "
                    "retention applies at once. To compare them: %s",
                    KW_COMMAND("kvorum mirror verify %s", run->name));
    } else {
        cli_mirror_print_halts(run);
        cli_say(args, "The topics become writable when all records and group offsets are "
                      "copied, and the source gets no new records. Stop its producers and "
                      "consumers first: later writes there are not copied.");
    }
    if (s != NULL && s->skipped_topics_count + s->skipped_groups_count > 0)
        cli_say(args, "warning: the mirror skips topics (%u) and groups (%u). See: %s",
                s->skipped_topics_count, s->skipped_groups_count,
                KW_COMMAND("kvorum mirror status %s", run->name));
    (void)fflush(args->out);
    offer_failover(run);
}

static int refuse_halted(const struct cli_mirror_run *run, size_t halted)
{
    cli_error("%s: %zu partition%s halted. For the remedy, see: %s", run->what, halted,
              halted == 1 ? " has" : "s have", KW_COMMAND("kvorum mirror status %s", run->name));
    return CLI_FAILED;
}

#define OR_FORCE "To switch without it, add --force"

/* The polling broker decides. This only keeps a promotion from beginning in vain. */
static bool skips_something(struct cli_mirror_run *run)
{
    const Kvorum__MirrorSyncStatus *s = run->mirror->sync;
    for (size_t i = 0; s != NULL && i < s->n_skipped_topics; i++) {
        if (cli_mirror_lacks(run, s->skipped_topics[i]->name))
            return true;
    }
    for (size_t i = 0; s != NULL && is_whole(run) && i < s->n_skipped_groups; i++) {
        if (s->skipped_groups[i]->used_here)
            return true;
    }
    return false;
}

static int refuse_to_wait(struct cli_mirror_run *run)
{
    enum { NAMED_MAX = 20 };
    const Kvorum__MirrorSyncStatus *s = run->mirror->sync;
    for (size_t i = 0; i < s->n_waiting && i < NAMED_MAX; i++)
        cli_error("%s%s%s", cli_mirror_text(run, kw_str_of(s->waiting[i]->name)),
                  s->waiting[i]->name != NULL ? ": " : "",
                  cli_mirror_text(run, kw_str_of(s->waiting[i]->reason)));
    cli_error("%s: a topic or group is skipped, and the promotion waits for it. " OR_FORCE
              ". To cancel the promotion: %s",
              run->what, KW_COMMAND("kvorum mirror resume %s", run->name));
    return CLI_FAILED;
}

static int send_request(struct cli_mirror_run *run)
{
    const struct change *change = run->arg;
    const Kvorum__MirrorStatus *m = run->mirror;
    Kvorum__MirrorRequest request = KVORUM__MIRROR_REQUEST__INIT;
    Kvorum__MirrorRequest__Selection selection = KVORUM__MIRROR_REQUEST__SELECTION__INIT;
    selection.has_all = selection.all = is_whole(run);
    selection.topics = kb_calloc(m->n_topics + 1, sizeof(char *));
    for (size_t i = 0; !selection.all && i < m->n_topics; i++) {
        if (cli_mirror_selects(run, m->topics[i]->name))
            selection.topics[selection.n_topics++] = m->topics[i]->name;
    }
    const Kvorum__MirrorInventoryResponse *found = change->plan.found;
    selection.n_groups = found != NULL ? found->n_selected_groups : 0;
    selection.groups = kb_new_array(ProtobufCBinaryData, selection.n_groups + 1);
    for (size_t i = 0; found != NULL && i < selection.n_groups; i++)
        selection.groups[i] = found->selected_groups[i]->name;
    if (change->is_failover) {
        request.action_case = KVORUM__MIRROR_REQUEST__ACTION_FAILOVER;
        request.failover = &selection;
    } else {
        request.action_case = KVORUM__MIRROR_REQUEST__ACTION_PROMOTE;
        request.promote = &selection;
        selection.has_force = selection.force = run->args->force;
    }
    int r = cli_mirror_change(run, &request);
    (void)kb_free(selection.topics);
    (void)kb_free(selection.groups);
    return r;
}

/* ---- waiting ---- */

/* A broker in service that may still refuse writes, or -1. */
static int32_t straggler(const struct cli_cluster *c, uint64_t index)
{
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        if (n->registered && !n->fenced && !n->controller_only &&
            (n->status == NULL || n->status->applied_index < index))
            return n->id;
    }
    return -1;
}

/* Returns the first group of --groups that waits for its handover, or NULL. With `lasting`, only a
 * group that is in use in this cluster counts, because its wait needs an operator. */
static const Kvorum__MirrorSyncStatus__Group *waiting_group(const struct cli_mirror_run *run,
                                                            bool lasting)
{
    const struct change *change = run->arg;
    const Kvorum__MirrorSyncStatus *s = run->mirror->sync;
    for (size_t i = 0; s != NULL && i < s->n_waiting_groups; i++) {
        const Kvorum__MirrorSyncStatus__Group *g = s->waiting_groups[i];
        if ((g->used_here || !lasting) && cli_mirror_plan_has(&change->plan, g->name))
            return g;
    }
    return NULL;
}

static int refuse_group(struct cli_mirror_run *run, const Kvorum__MirrorSyncStatus__Group *g)
{
    cli_error("%s: the handover of group %s waits: %s. To hand it over as it is, add --force. To "
              "cancel the promotion: %s",
              run->what, cli_mirror_text(run, cli_bytes_str(g->name)),
              cli_mirror_text(run, kw_str_of(g->reason)),
              KW_COMMAND("kvorum mirror resume %s", run->name));
    return CLI_FAILED;
}

static void describe_wait(const struct cli_mirror_run *run, const struct tally *n,
                          struct kb_buf *ret)
{
    const Kvorum__MirrorSyncStatus *s = run->mirror->sync;
    const char *error = cli_mirror_error(run->mirror);
    const Kvorum__MirrorSyncStatus__Group *group = waiting_group(run, false);
    if (!run->cluster.changes) {
        kb_buf_append_str(ret, "this cluster has no active controller");
    } else if (n->in_state[CLI_COPY_SEALING] > 0) {
        kb_buf_printf(
            ret, "%zu partition%s being sealed, which needs a leader and enough in-sync replicas",
            n->unsealed, n->unsealed == 1 ? " is" : "s are");
    } else if (error != NULL) {
        kw_escape_controls(kw_str_of(error), ret);
    } else if (s != NULL && group != NULL && (s->n_waiting == 0 || read_only(n) == 0)) {
        kb_buf_append_str(ret, "group ");
        kw_escape_controls(cli_bytes_str(group->name), ret);
        kb_buf_append_str(ret, ": ");
        kw_escape_controls(kw_str_of(group->reason), ret);
    } else if (s != NULL && s->n_waiting > 0) {
        kw_escape_controls(kw_str_of(s->waiting[0]->name), ret);
        kb_buf_append_str(ret, s->waiting[0]->name != NULL ? ": " : "");
        kw_escape_controls(kw_str_of(s->waiting[0]->reason), ret);
        if (s->waiting_count > 1)
            kb_buf_printf(ret, " (and %u more)", s->waiting_count - 1);
    } else {
        kb_buf_append_str(ret, run->mirror->paused ? "the mirror is paused"
                                                   : "the source is being checked");
    }
}

static int look_at_brokers(struct cli_mirror_run *run, struct kb_buf *ret_why)
{
    struct change *change = run->arg;
    if (change->writable_index == 0) {
        change->writable_index = run->cluster.mirrors->applied_index;
        change->writable_ms = cli_now_ms();
    }
    int32_t id = straggler(&run->cluster, change->writable_index);
    if (id < 0)
        return CLI_OK;
    kb_buf_printf(ret_why, "node %d has not confirmed that the topics are writable", id);
    if (cli_now_ms() - change->writable_ms < STRAGGLER_MS)
        return CLI_WAITING;
    cli_progress_end(&change->line);
    cli_error("warning: %.*s. See: kvorum status", (int)ret_why->size, (const char *)ret_why->data);
    return CLI_OK;
}

/* An exit code, or CLI_WAITING with the reason in ret_why. */
static int look(void *arg, struct kb_buf *ret_why)
{
    struct cli_mirror_run *run = arg;
    struct change *change = run->arg;
    kb_buf_append_str(ret_why, "waiting: ");
    bool is_known = cli_mirror_reload(run);
    if (is_known && run->mirror == NULL && run->cluster.changes) {
        cli_progress_end(&change->line);
        cli_error("%s: the mirror was removed while this command waited", run->what);
        return CLI_NOT_FOUND;
    }
    if (!is_known || run->mirror == NULL ||
        run->cluster.mirrors->applied_index < change->begun_index) {
        kb_buf_append_str(ret_why, "no broker reports the state of the mirror");
        return CLI_WAITING;
    }
    const struct tally n = tally_of(run);
    warn_of_offsets(run);
    bool has_begun = is_whole(run)
                         ? run->mirror->phase != CLI_MIRROR_OPEN
                         : (read_only(&n) == 0 || n.in_state[CLI_COPY_COPYING] < read_only(&n)) &&
                               n.waiting_groups + n.promoted_groups == n.groups;
    /* The metadata must be newer than the request, because older metadata may show an earlier
     * handover of the same groups. */
    if (has_begun && read_only(&n) + n.waiting_groups == 0 &&
        (!is_whole(run) || run->mirror->phase == CLI_MIRROR_ENDED) &&
        (n.groups == 0 || run->cluster.mirrors->applied_index > change->planned_index))
        return look_at_brokers(run, ret_why);
    if (!has_begun && change->begun_index != 0) {
        cli_progress_end(&change->line);
        cli_error("%s: the promotion has been cancelled", run->what);
        return CLI_FAILED;
    }
    if (has_begun && change->begun_index == 0)
        change->begun_index = run->cluster.mirrors->applied_index;
    bool needs_all = has_begun && !change->is_failover && !run->args->force;
    if (needs_all && waiting_group(run, true) != NULL) {
        cli_progress_end(&change->line);
        return refuse_group(run, waiting_group(run, true));
    }
    if (needs_all && !run->has_no_topics && run->mirror->sync != NULL &&
        run->mirror->sync->needs_force) {
        cli_progress_end(&change->line);
        return refuse_to_wait(run);
    }
    if (needs_all && n.open.halted > 0) {
        cli_progress_end(&change->line);
        return refuse_halted(run, n.open.halted);
    }
    if (n.in_state[CLI_COPY_PROMOTING] > 0 || run->mirror->phase == CLI_MIRROR_PROMOTING)
        offer_failover(run);
    describe_wait(run, &n, ret_why);
    return CLI_WAITING;
}

static int await_writable(struct cli_mirror_run *run)
{
    struct change *change = run->arg;
    struct cli_wait w = {.look = look, .arg = run, .quiet = run->args->quiet, .prefix = "still "};
    w.deadline_ms = cli_now_ms() + (uint64_t)cli_mirror_timeout_ms(run, INT64_MAX);
    w.farewell = "the failover continues. To wait for it, repeat this command";
    if (!change->is_failover)
        w.farewell = kb_arena_printf(
            &run->arena,
            "the promotion continues. To wait for it, repeat this command. To cancel it: %s",
            KW_COMMAND("kvorum mirror resume %s", run->name));
    return cli_progress_await(&change->line, w);
}

/* ---- the commands ---- */

static void print_result(struct cli_mirror_run *run)
{
    const struct change *change = run->arg;
    const struct cli_args *args = run->args;
    const struct tally n = tally_of(run);
    size_t topics = n.in_state[CLI_COPY_WRITABLE];
    cli_mirror_warn_of_switch(run);
    if (args->json) {
        print_json(run, change->is_failover ? "failed_over" : "promoted");
        return;
    }
    if (n.groups > 0)
        cli_say(args, "%zu group%s handed over. Start %s consumers with this cluster's address.",
                n.groups, n.groups == 1 ? " is" : "s are", n.groups == 1 ? "its" : "their");
    else if (run->has_no_topics)
        cli_say(args, "The mirror has ended, so it copies no group any more.");
    if (run->has_no_topics)
        return;
    print_skipped(run);
    if (change->was_stopped || n.total.unknown > 0)
        cli_say(args, "not copied: an unknown number of records, at least %" PRId64,
                n.total.lag_records);
    else if (change->is_failover || n.total.lag_records > 0)
        cli_say(args,
                "not copied: %" PRId64
                " record%s by the last known lag, and any that the source got later",
                n.total.lag_records, n.total.lag_records == 1 ? "" : "s");
    cli_say(args, "%zu topic%s writable. Restart the applications with this cluster's address.",
            topics, topics == 1 ? " is" : "s are");
}

static int check_selection(struct cli_mirror_run *run)
{
    const struct tally n = tally_of(run);
    if (is_whole(run) && run->mirror->hidden_topics > 0) {
        cli_error("%s: the mirror has topics that you may not describe. Select yours with --topics",
                  run->what);
        return CLI_UNAUTHORIZED;
    }
    if (run->topics != NULL && n.total.partitions == 0) {
        cli_error("%s: no topic of the mirror matches --topics. See: %s", run->what,
                  KW_COMMAND("kvorum mirror status %s", run->name));
        return CLI_NOT_FOUND;
    }
    return CLI_OK;
}

static int carry_out(struct cli_mirror_run *run)
{
    struct change *change = run->arg;
    const struct cli_args *args = run->args;
    const struct tally n = tally_of(run);
    /* A repeated command only waits, so it asks nothing. */
    bool is_new = n.in_state[CLI_COPY_COPYING] > 0 ||
                  (change->is_failover && n.in_state[CLI_COPY_PROMOTING] > 0) ||
                  (is_whole(run) && run->mirror->phase == CLI_MIRROR_OPEN) ||
                  n.waiting_groups + n.promoted_groups < n.groups;
    bool needs_all = !change->is_failover && !args->force;
    json_t *skipped = run->has_no_topics ? json_array() : cli_mirror_skipped_json(run);
    change->planned_index = run->cluster.mirrors->applied_index;
    change->was_stopped = n.open.halted > 0 || (run->mirror->paused && n.open.partitions > 0) ||
                          json_array_size(skipped) > 0;
    json_decref(skipped);
    if (!args->json && (is_new || args->dry_run))
        print_plan(run, &n);
    warn_of_offsets(run);
    if (args->dry_run || (is_new && !args->yes))
        cli_mirror_warn_of_switch(run);
    if (cli_mirror_plan_judge(run, &change->plan) != CLI_OK)
        return CLI_FAILED;
    if (needs_all && n.open.halted > 0)
        return refuse_halted(run, n.open.halted);
    if (needs_all && is_new && skips_something(run)) {
        cli_error("%s: a topic or group is skipped. " OR_FORCE ". See: %s", run->what,
                  KW_COMMAND("kvorum mirror status %s", run->name));
        return CLI_FAILED;
    }
    if (args->dry_run && args->json)
        print_json(run, "planned");
    if (args->dry_run)
        return CLI_OK;
    int r = is_new ? cli_confirm(args, run->has_no_topics
                                           ? "These groups then continue here."
                                           : "Once writable, these topics are never copied again.")
                   : CLI_OK;
    if (r == CLI_OK)
        r = send_request(run);
    if (r == CLI_OK)
        r = await_writable(run);
    if (r == CLI_OK)
        print_result(run);
    return r;
}

static int switch_over(struct cli_mirror_run *run)
{
    struct change *change = run->arg;
    run->has_no_topics = run->topics == NULL && run->args->mirror.group_pattern != NULL;
    int r = check_selection(run);
    if (r == CLI_OK && !change->is_failover)
        r = cli_mirror_plan_read(run, &change->plan);
    return r == CLI_OK ? carry_out(run) : r;
}

int cli_mirror_promote(const struct cli_args *args)
{
    struct change change = {0};
    return cli_mirror_with(args, "cannot promote", true, switch_over, &change);
}

int cli_mirror_failover(const struct cli_args *args)
{
    struct change change = {.is_failover = true};
    return cli_mirror_with(args, "cannot fail over", true, switch_over, &change);
}
