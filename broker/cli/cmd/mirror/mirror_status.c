/* kvorum mirror ls and status. */
#include "broker/cli/cmd/mirror/mirror.h"
#include "broker/admin/util/progress.h"
#include "proto/base/scoped.h"

enum { PAUSE_MS = 1000, NAMED_MAX = 20 }; /* lines of one kind; JSON has all */

static const Kvorum__MirrorSyncStatus no_sync = KVORUM__MIRROR_SYNC_STATUS__INIT;

static const Kvorum__MirrorSyncStatus *sync_of(const Kvorum__MirrorStatus *m)
{
    return m->sync != NULL ? m->sync : &no_sync;
}

/* ---- JSON ---- */

static json_t *halt_json(const Kvorum__MirrorStatus *m, const Kvorum__MirrorTopicStatus *t,
                         const Kvorum__MirrorPartitionStatus *p)
{
    KB_SCOPED_BUF remedy = {0};
    if (p->halt_reason == NULL)
        return json_null();
    cli_words_remedy(m->name, t->name, p->halt_reason, &remedy);
    json_t *o =
        json_pack("{s:o, s:o, s:o}", "reason", cli_text_json(p->halt_reason), "message",
                  cli_text_json(p->halt_message), "remedy",
                  cli_str_json((struct kw_str){(const char *)remedy.data, (int32_t)remedy.size}));
    return o;
}

static json_t *partition_json(const Kvorum__MirrorStatus *m, const Kvorum__MirrorTopicStatus *t,
                              const Kvorum__MirrorPartitionStatus *p)
{
    struct cli_copy_progress progress = {0};
    cli_copy_add(&progress, p);
    json_t *o = json_pack("{s:i, s:i, s:s, s:o, s:o, s:o, s:o, s:o}", "partition", p->index,
                          "leader", p->leader, "state", cli_copy_state(m, t, &progress),
                          "log_start", cli_number_json(p->has_log_start, p->log_start),
                          "high_watermark",
                          cli_number_json(p->has_high_watermark, p->high_watermark), "source_end",
                          cli_number_json(p->has_source_end, p->source_end), "halt",
                          halt_json(m, t, p), "error", cli_text_json(progress.error));
    (void)json_object_set_new(o, "start_offset", json_integer(p->start_offset));
    return cli_copy_lag_json(o, &progress);
}

json_t *cli_mirror_topic_json(const Kvorum__MirrorStatus *m, const Kvorum__MirrorTopicStatus *t)
{
    const struct cli_copy_progress p = cli_topic_progress(t);
    json_t *partitions = json_array();
    for (size_t i = 0; i < t->n_partitions; i++)
        (void)json_array_append_new(partitions, partition_json(m, t, t->partitions[i]));
    json_t *o = json_pack("{s:o, s:s, s:o, s:I, s:I}", "name", cli_text_json(t->name), "state",
                          cli_copy_state(m, t, &p), "progress_percent",
                          cli_known_json(cli_copy_percent(&p)), "size_bytes",
                          (json_int_t)p.size_bytes, "halted_partitions", (json_int_t)p.halted);
    (void)json_object_set_new(o, "not_copied_records", cli_known_json(cli_topic_not_copied(t)));
    (void)json_object_set_new(cli_copy_lag_json(o, &p), "partitions", partitions);
    return o;
}

json_t *cli_mirror_reason_json(struct kw_str name, const char *reason)
{
    return json_pack("{s:o, s:o}", "name", cli_str_json(name), "reason", cli_text_json(reason));
}

json_t *cli_mirror_reasons_json(Kvorum__MirrorSyncStatus__Topic *const *topics, size_t count)
{
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(
            list, cli_mirror_reason_json(kw_str_of(topics[i]->name), topics[i]->reason));
    return list;
}

static json_t *names_json(char *const *names, size_t count)
{
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(list, cli_text_json(names[i]));
    return list;
}

bool cli_mirror_lacks(const struct cli_mirror_run *run, const char *topic)
{
    if (topic == NULL || !cli_mirror_selects(run, topic))
        return false;
    const Kvorum__MirrorTopicStatus *t = cli_mirror_topic(run->mirror, topic);
    return t == NULL || t->failed_over;
}

json_t *cli_mirror_skipped_json(struct cli_mirror_run *run)
{
    const Kvorum__MirrorStatus *m = run->mirror;
    const Kvorum__MirrorSyncStatus *s = sync_of(m);
    json_t *list = json_array();
    for (size_t i = 0; i < s->n_skipped_topics; i++) {
        const Kvorum__MirrorSyncStatus__Topic *t = s->skipped_topics[i];
        if (cli_mirror_lacks(run, t->name))
            (void)json_array_append_new(list,
                                        cli_mirror_reason_json(kw_str_of(t->name), t->reason));
    }
    for (size_t i = 0; i < m->n_recopied_topics; i++) {
        if (cli_mirror_selects(run, m->recopied_topics[i]))
            (void)json_array_append_new(list,
                                        cli_mirror_reason_json(kw_str_of(m->recopied_topics[i]),
                                                               "it waits to be copied again"));
    }
    if (run->topics == NULL && s->skipped_topics_count > s->n_skipped_topics) {
        const char *rest = kb_arena_printf(
            &run->arena, "%zu that you may not describe, or that do not fit into the list",
            s->skipped_topics_count - s->n_skipped_topics);
        (void)json_array_append_new(list, cli_mirror_reason_json(kw_str_null(), rest));
    }
    return list;
}

json_t *cli_mirror_groups_json(Kvorum__MirrorSyncStatus__Group *const *groups, size_t count)
{
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(
            list, cli_mirror_reason_json(cli_bytes_str(groups[i]->name), groups[i]->reason));
    return list;
}

json_t *cli_mirror_deleted_json(const struct cli_mirror_run *run)
{
    const Kvorum__MirrorStatus *m = run->mirror;
    json_t *list = json_array();
    for (size_t i = 0; i < m->n_deleted_topics; i++) {
        if (cli_mirror_selects(run, m->deleted_topics[i]))
            (void)json_array_append_new(list,
                                        cli_mirror_reason_json(kw_str_of(m->deleted_topics[i]),
                                                               "its copy was deleted here"));
    }
    return list;
}

static json_t *promoted_groups_json(const Kvorum__MirrorStatus *m)
{
    json_t *list = json_array();
    for (size_t i = 0; i < m->n_groups; i++) {
        if (m->groups[i]->promoted)
            (void)json_array_append_new(list, cli_str_json(cli_bytes_str(m->groups[i]->name)));
    }
    return list;
}

static json_t *mirror_json(const Kvorum__MirrorStatus *m)
{
    const Kvorum__MirrorSyncStatus *s = sync_of(m);
    json_t *o = cli_mirror_summary_json(m);
    json_t *topics = json_array();
    json_t *groups = cli_mirror_groups_json(s->skipped_groups, s->n_skipped_groups);
    cli_mirror_add_offsets_json(s, o);
    cli_mirror_add_promoted_json(s->promoted, o);
    cli_mirror_add_access_json(s->access, o);
    (void)json_object_set_new(o, "promoted_groups", promoted_groups_json(m));
    (void)json_object_set_new(o, "waiting_groups",
                              cli_mirror_groups_json(s->waiting_groups, s->n_waiting_groups));
    for (size_t i = 0; i < m->n_topics; i++)
        (void)json_array_append_new(topics, cli_mirror_topic_json(m, m->topics[i]));
    (void)json_object_update_new(
        o,
        json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:I, s:o, s:o, s:I, s:o}", "poll_age_ms",
                  cli_number_json(s->has_age_ms, (int64_t)s->age_ms), "copied_groups",
                  cli_number_json(s->has_age_ms, s->copied_groups), "active_groups",
                  cli_number_json(s->has_age_ms, s->active_groups), "skipped_groups", groups,
                  "skipped_topics", cli_mirror_reasons_json(s->skipped_topics, s->n_skipped_topics),
                  "deleted_topics", names_json(m->deleted_topics, m->n_deleted_topics),
                  "hidden_topics", (json_int_t)m->hidden_topics, "recopied_topics",
                  names_json(m->recopied_topics, m->n_recopied_topics), "waiting_for",
                  cli_mirror_reasons_json(s->waiting, s->n_waiting), "acls", (json_int_t)m->acls,
                  "topics", topics));
    return o;
}

/* ---- text ---- */

static enum cli_color color_of(const char *state)
{
    if (strcmp(state, "halted") == 0)
        return CLI_RED;
    return strcmp(state, "retrying") == 0 || strcmp(state, "paused") == 0 ||
                   strcmp(state, "incomplete") == 0
               ? CLI_YELLOW
               : CLI_PLAIN;
}

static void bar_cell(const json_t *percent, struct kb_buf *ret)
{
    cli_progress_bar(json_integer_value(percent), ret);
}

/* Takes the object of a mirror or a topic. */
static json_t *add_row(const struct cli_args *args, json_t *rows, json_t *row, bool is_copying)
{
    if (!is_copying)
        cli_row_cell(args, row, "PROGRESS", "-");
    if (!is_copying && json_is_integer(json_object_get(row, "lag_ms")))
        cli_row_cell(args, row, "BEHIND", "-");
    json_int_t least = json_integer_value(json_object_get(row, "min_lag_records"));
    if (!is_copying && cli_json_number(row, "not_copied_records") > 0)
        cli_row_cell(args, row, "LAG", ">=%lld", cli_json_number(row, "not_copied_records"));
    else if (least > 0 && json_is_null(json_object_get(row, "lag_records")))
        cli_row_cell(args, row, "LAG", ">=%lld", least);
    if (json_is_false(json_object_get(row, "size_known")))
        cli_row_cell(args, row, "SIZE", "?");
    cli_row_color(args, row, color_of(cli_json_text(row, "state")));
    return cli_row_add(rows, "o", row);
}

void cli_mirror_print_topics(struct cli_mirror_run *run, bool only_read_only)
{
    static const struct cli_column columns[] = {{"TOPIC", "name"},
                                                {"STATE", "state"},
                                                {">PARTITIONS"},
                                                {"PROGRESS", "progress_percent", bar_cell, "?"},
                                                {">LAG", "lag_records", .absent = "?"},
                                                {">BEHIND", "lag_ms", cli_cell_duration, "?"},
                                                {">SIZE", "size_bytes", cli_cell_bytes},
                                                {NULL}};
    const Kvorum__MirrorStatus *m = run->mirror;
    json_t *rows = json_array();
    for (size_t i = 0; i < m->n_topics; i++) {
        const Kvorum__MirrorTopicStatus *t = m->topics[i];
        if (!cli_mirror_selects(run, t->name) || (only_read_only && t->state == CLI_COPY_WRITABLE))
            continue;
        json_t *row = add_row(run->args, rows, cli_mirror_topic_json(m, t),
                              t->state < CLI_COPY_SEALING);
        cli_row_cell(run->args, row, "PARTITIONS", "%zu", t->n_partitions);
    }
    cli_rows_print(run->args, rows, columns);
}

/* Partitions of a topic mostly halt for the same reason, so each reason is told once. */
static void print_topic_halts(struct cli_mirror_run *run, const Kvorum__MirrorTopicStatus *t)
{
    json_auto_t *told = json_object();
    for (size_t i = 0; i < t->n_partitions; i++) {
        const Kvorum__MirrorPartitionStatus *p = t->partitions[i];
        KB_SCOPED_BUF remedy = {0};
        size_t others = 0;
        if (p->halt_reason == NULL || json_object_get(told, p->halt_reason) != NULL)
            continue;
        (void)json_object_set_new(told, p->halt_reason, json_true());
        for (size_t k = i + 1; k < t->n_partitions; k++)
            others += kw_str_is(kw_str_of(t->partitions[k]->halt_reason), p->halt_reason);
        cli_words_remedy(run->mirror->name, t->name, p->halt_reason, &remedy);
        cli_say(run->args, "halted: %s-%d%s (%s): %s", t->name, p->index,
                others > 0 ? kb_arena_printf(&run->arena, " and %zu more", others) : "",
                p->halt_reason, p->halt_message != NULL ? p->halt_message : "");
        kb_buf_append(&remedy, "", 1);
        for (char *rest = (char *)remedy.data; rest != NULL;)
            cli_say(run->args, "  %s", strsep(&rest, "\n"));
    }
}

void cli_mirror_print_halts(struct cli_mirror_run *run)
{
    for (size_t i = 0; i < run->mirror->n_topics; i++) {
        if (cli_mirror_selects(run, run->mirror->topics[i]->name))
            print_topic_halts(run, run->mirror->topics[i]);
    }
}

static void print_rest(const struct cli_args *args, const char *label, size_t listed, size_t count)
{
    size_t named = listed < NAMED_MAX ? listed : NAMED_MAX;
    if (count > named)
        cli_say(args, "%s: %zu more%s", label, count - named,
                listed > named ? "; see -o json" : "");
}

void cli_mirror_print_reasons(const struct cli_args *args, const char *label, const json_t *list)
{
    size_t count = json_array_size(list);
    for (size_t i = 0; i < count && i < NAMED_MAX; i++) {
        const char *name = json_string_value(json_object_get(json_array_get(list, i), "name"));
        const char *reason = json_string_value(json_object_get(json_array_get(list, i), "reason"));
        cli_say(args, "%s: %s%s%s", label, name != NULL ? name : "", name != NULL ? ": " : "",
                reason != NULL ? reason : "");
    }
    print_rest(args, label, count, count);
}

static void print_reasons(const struct cli_args *args, const char *label,
                          Kvorum__MirrorSyncStatus__Topic *const *topics, size_t listed,
                          size_t count)
{
    for (size_t i = 0; i < listed && i < NAMED_MAX; i++)
        cli_say(args, "%s: %.*s%s%.*s", label, CLI_STR(kw_str_of(topics[i]->name)),
                topics[i]->name != NULL ? ": " : "", CLI_STR(kw_str_of(topics[i]->reason)));
    print_rest(args, label, listed, count);
}

static void print_left_out(struct cli_mirror_run *run)
{
    const struct cli_args *args = run->args;
    const Kvorum__MirrorStatus *m = run->mirror;
    const Kvorum__MirrorSyncStatus *s = sync_of(m);
    print_reasons(args, "skipped topic", s->skipped_topics, s->n_skipped_topics,
                  s->skipped_topics_count);
    for (size_t i = 0; i < s->n_skipped_groups && i < NAMED_MAX; i++)
        cli_say(args, "skipped group: %s: %.*s",
                cli_mirror_text(run, cli_bytes_str(s->skipped_groups[i]->name)),
                CLI_STR(kw_str_of(s->skipped_groups[i]->reason)));
    print_rest(args, "skipped group", s->n_skipped_groups, s->skipped_groups_count);
    if (m->phase == CLI_MIRROR_ENDED)
        return;
    for (size_t i = 0; i < m->n_deleted_topics && i < NAMED_MAX; i++)
        cli_say(args, "deleted here: %s. To copy it again: %s", m->deleted_topics[i],
                KW_COMMAND("kvorum mirror recopy %s %s", m->name, m->deleted_topics[i]));
    print_rest(args, "deleted here", m->n_deleted_topics, m->n_deleted_topics);
    for (size_t i = 0; i < m->n_recopied_topics; i++)
        cli_say(args, "to be copied again: %s", m->recopied_topics[i]);
}

static void print_settings(struct cli_mirror_run *run)
{
    const Kvorum__MirrorSettings *s = run->mirror->settings;
    char rate[16];
    cli_bytes_text(s->throttle_bytes, rate);
    cli_say(run->args, "source: %s (cluster %.*s) · topics: %s · groups: %s · throttle: %s%s",
            s->source, CLI_STR(kw_str_of(s->source_cluster_id)),
            s->topics != NULL && *s->topics != '\0' ? s->topics : "all",
            s->groups != NULL && *s->groups != '\0' ? s->groups : "all",
            s->throttle_bytes > 0 ? rate : "none", s->throttle_bytes > 0 ? "/s" : "");
    if (s->exclude_topics != NULL || s->exclude_groups != NULL || s->follows_deletions)
        cli_say(run->args, "excluded topics: %s · excluded groups: %s · deletions: %s",
                s->exclude_topics != NULL ? s->exclude_topics : "none",
                s->exclude_groups != NULL ? s->exclude_groups : "none",
                s->follows_deletions ? "follow" : "halt");
    if (sync_of(run->mirror)->address_error != NULL)
        cli_say(run->args,
                "warning: the source responds, but at none of these addresses. To replace them: %s",
                KW_COMMAND("kvorum mirror alter %s --source %s", run->mirror->name,
                           run->mirror->source_brokers != NULL ? run->mirror->source_brokers
                                                               : "HOST:PORT"));
}

static void print_poll(struct cli_mirror_run *run)
{
    const Kvorum__MirrorStatus *m = run->mirror;
    const Kvorum__MirrorSyncStatus *s = sync_of(m);
    if (!s->has_age_ms)
        return;
    cli_say(run->args, "groups: %u copied, %u with members on the source%s · polled %s",
            s->copied_groups, s->active_groups,
            m->settings->acls ? kb_arena_printf(&run->arena, " · ACLs: %u", m->acls) : "",
            CLI_AGE_TEXT((int64_t)s->age_ms));
    cli_mirror_print_held(run);
}

static void print_switched(struct cli_mirror_run *run)
{
    const Kvorum__MirrorSyncStatus *s = sync_of(run->mirror);
    json_t *promoted = promoted_groups_json(run->mirror);
    json_t *waiting = cli_mirror_groups_json(s->waiting_groups, s->n_waiting_groups);
    size_t count = json_array_size(promoted);
    for (size_t i = 0; i < count && i < NAMED_MAX; i++)
        cli_say(run->args, "handed over: group %s", json_string_value(json_array_get(promoted, i)));
    print_rest(run->args, "handed over", count, count);
    cli_mirror_print_reasons(run->args, "handover waits", waiting);
    json_decref(promoted);
    json_decref(waiting);
    if (s->promoted != NULL)
        print_reasons(run->args, "promoted, not checked", s->promoted->unchecked,
                      s->promoted->n_unchecked, s->promoted->unchecked_count);
    cli_mirror_print_late(run, s->promoted);
    cli_mirror_print_access(run, s->access);
}

static void print_mirror(struct cli_mirror_run *run)
{
    const struct cli_args *args = run->args;
    const Kvorum__MirrorStatus *m = run->mirror;
    const Kvorum__MirrorSyncStatus *s = sync_of(m);
    const char *error = cli_mirror_error(m);
    struct kb_buf text = {0};
    cli_words_mirror(m, &text);
    cli_say(args, "%.*s", (int)text.size, (const char *)text.data);
    kb_buf_release(&text);
    print_settings(run);
    cli_mirror_print_topics(run, false);
    if (m->hidden_topics > 0)
        cli_say(args, "not shown: %u topic%s that you may not describe", m->hidden_topics,
                m->hidden_topics == 1 ? "" : "s");
    print_poll(run);
    if (error != NULL)
        cli_say(args, "retrying: %s", error);
    cli_mirror_print_halts(run);
    print_left_out(run);
    print_switched(run);
    print_reasons(args, "promotion waits", s->waiting, s->n_waiting, s->waiting_count);
    if (m->paused && m->phase != CLI_MIRROR_ENDED)
        cli_say(args, "To continue: %s", KW_COMMAND("kvorum mirror resume %s", m->name));
    if (m->phase == CLI_MIRROR_ENDED && cli_mirror_read_only_topics(m) == 0)
        cli_say(args, "Nothing is copied any more. To remove it: %s",
                KW_COMMAND("kvorum mirror rm %s", m->name));
}

/* ---- the commands ---- */

struct picture {
    bool is_list;
    FILE *key; /* NULL unless it is watched */
};

static int show(struct cli_mirror_run *run)
{
    static const struct cli_column columns[] = {{"MIRROR", "name"},
                                                {"STATE", "state"},
                                                {">TOPICS", "mirrored_topics"},
                                                {"PROGRESS", "progress_percent", bar_cell, "?"},
                                                {">LAG", "lag_records", .absent = "?"},
                                                {">BEHIND", "lag_ms", cli_cell_duration, "?"},
                                                {">SIZE", "size_bytes", cli_cell_bytes},
                                                {">HALTED", "halted_partitions"},
                                                {"SOURCE", "source"},
                                                {NULL}};
    const struct picture *picture = run->arg;
    const struct cli_args *args = run->args;
    const Kvorum__MirrorResponse *all = run->cluster.mirrors;
    size_t count = all != NULL ? all->n_mirrors : 0;
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        const Kvorum__MirrorStatus *m = run->mirror = all->mirrors[i];
        const struct cli_copy_progress p = cli_mirror_progress(m);
        if (run->name != NULL && strcmp(run->name, m->name) != 0)
            continue;
        if (picture->key != NULL)
            (void)fprintf(picture->key, "%s %s %zu %zu %" PRId64 " %u\n", m->name,
                          cli_mirror_state(m), p.partitions, p.halted, p.lag_records,
                          sync_of(m)->skipped_topics_count);
        if (picture->is_list) {
            add_row(args, list, cli_mirror_summary_json(m), m->phase != CLI_MIRROR_ENDED);
        } else if (args->json) {
            (void)json_array_append_new(list, mirror_json(m));
        } else {
            (void)fputs(i > 0 && run->name == NULL ? "\n" : "", args->out);
            print_mirror(run);
        }
    }
    cli_list_print(args, "mirrors", columns, list);
    if (count == 0 && !args->json && !args->no_headers)
        cli_say(args, "there are no mirrors");
    return CLI_OK;
}

static int render(void *arg, const struct cli_args *args, FILE *key)
{
    struct picture *picture = arg;
    picture->key = key;
    return cli_mirror_with(args, "cannot describe mirrors", args->operands_count > 0, show,
                           picture);
}

static int show_or_watch(const struct cli_args *args, bool is_list)
{
    struct picture picture = {.is_list = is_list};
    const struct cli_view view = {render, &picture, PAUSE_MS, -1};
    return args->watch ? cli_watch_view(args, &view) : render(&picture, args, NULL);
}

int cli_mirror_ls(const struct cli_args *args)
{
    return show_or_watch(args, true);
}

int cli_mirror_status(const struct cli_args *args)
{
    return show_or_watch(args, false);
}
