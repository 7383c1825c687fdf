/* kvorum backup ls and status, and how backups and restores are shown. */
#include <strings.h>

#include "broker/cli/cmd/backup/backup.h"
#include "proto/base/scoped.h"

enum { MISSING_SHOWN = 20 };

static int64_t percent_of(uint64_t done, uint64_t total)
{
    if (total == 0)
        return 0;
    return done >= total ? 100 : (int64_t)((double)done * 100 / (double)total);
}

/* ---- backups ---- */

const Kvorum__BackupSummary *cli_backup_find(const Kvorum__BackupResponse *all, const char *id)
{
    int64_t sequence = 0;
    bool is_number = cli_parse_number(id, 1, INT64_MAX, &sequence);
    for (size_t i = 0; i < all->n_backups; i++) {
        const Kvorum__BackupSummary *b = all->backups[i];
        if (is_number ? !b->foreign && !b->former && b->sequence == (uint64_t)sequence
                      : b->id != NULL && strcasecmp(b->id, id) == 0)
            return b;
    }
    return NULL;
}

static const char *state_of(const Kvorum__BackupSummary *b)
{
    switch (b->state) {
    case CLI_BACKUP_RUNNING:
    case CLI_BACKUP_WRITTEN:
        return "running";
    case CLI_BACKUP_DONE:
        if (b->missing > 0)
            return "incomplete";
        return b->damaged > 0 ? "damaged" : "done";
    case CLI_BACKUP_REMOVING:
    case CLI_BACKUP_REMOVED:
        return "removing";
    case CLI_BACKUP_FAILED:
        return "failed";
    default:
        return "unknown";
    }
}

const char *cli_backup_text(struct cli_backup_run *run, const Kvorum__BackupSummary *b)
{
    const char *text = kb_arena_printf(&run->arena, "backup %s of %s (%u topic%s, %u group%s, %s)",
                                       cli_backup_str(b->id), CLI_TIME_TEXT(b->started_ms),
                                       b->topics, CLI_PLURAL(b->topics), b->groups,
                                       CLI_PLURAL(b->groups), CLI_BYTES_TEXT(b->data_bytes));
    return cli_backup_str(text);
}

json_t *cli_backup_json(const Kvorum__BackupSummary *b)
{
    return json_pack(
        "{s:o, s:I, s:s, s:o, s:b, s:b, s:b, s:I, s:o, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:I}",
        "id", cli_text_json(b->id), "sequence", (json_int_t)b->sequence, "state", state_of(b),
        "cluster_id", cli_text_json(b->cluster_id), "foreign", b->foreign, "before_recovery",
        b->former, "scheduled", b->scheduled, "started_ms", (json_int_t)b->started_ms,
        "finished_ms", b->finished_ms > 0 ? json_integer(b->finished_ms) : json_null(), "topics",
        (json_int_t)b->topics, "partitions", (json_int_t)b->partitions, "groups",
        (json_int_t)b->groups, "missing_partitions", (json_int_t)b->missing, "data_bytes",
        (json_int_t)b->data_bytes, "uploaded_bytes", (json_int_t)b->uploaded_bytes, "error",
        cli_text_json(b->error), "damaged_objects", (json_int_t)b->damaged);
}

static json_t *backups_json(const Kvorum__BackupResponse *all)
{
    json_t *list = json_array();
    for (size_t i = 0; i < all->n_backups; i++)
        (void)json_array_append_new(list, cli_backup_json(all->backups[i]));
    return list;
}

static void print_backups(const struct cli_args *args, const Kvorum__BackupResponse *all)
{
    static const struct cli_column columns[] = {{"ID", "id"},
                                                {"TIME", "started_ms", cli_cell_time},
                                                {"STATE", "state"},
                                                {">TOPICS", "topics"},
                                                {">GROUPS", "groups"},
                                                {">SIZE", "data_bytes", cli_cell_bytes},
                                                {">UPLOADED", "uploaded_bytes", cli_cell_bytes},
                                                {"MADE-BY"},
                                                {NULL}};
    json_t *rows = json_array();
    for (size_t i = 0; i < all->n_backups; i++) {
        const Kvorum__BackupSummary *b = all->backups[i];
        const char *origin = b->scheduled ? "schedule" : "command";
        json_t *row = cli_row_add(rows, "o", cli_backup_json(b));
        if (b->state == CLI_BACKUP_RUNNING || b->state == CLI_BACKUP_FAILED)
            (void)json_object_update_new(row, json_pack("{s:n, s:n, s:n, s:n}", "topics", "groups",
                                                        "data_bytes", "uploaded_bytes"));
        cli_row_cell(args, row, "MADE-BY", "%s", b->foreign ? "another cluster" : origin);
        if (b->state == CLI_BACKUP_FAILED || b->missing > 0 || b->damaged > 0)
            cli_row_color(args, row, CLI_RED);
    }
    cli_rows_print(args, rows, columns);
    (void)fflush(args->out);
    for (size_t i = 0; i < all->n_backups; i++) {
        if (all->backups[i]->error != NULL)
            cli_error("warning: backup %s has failed: %s", cli_backup_str(all->backups[i]->id),
                      all->backups[i]->error);
        if (all->backups[i]->damaged > 0)
            cli_error("warning: a backup needs missing or corrupt objects. See: %s",
                      KW_COMMAND("kvorum backup verify %s", cli_backup_str(all->backups[i]->id)));
    }
}

static struct kw_str group_of(const Kvorum__BackupDeletion *d, size_t i)
{
    return (struct kw_str){d->groups[i].len > 0 ? (const char *)d->groups[i].data : "",
                           (int32_t)d->groups[i].len};
}

static void print_deletion(const Kvorum__BackupDeletion *d)
{
    KB_SCOPED_BUF groups = {0};
    for (size_t i = 0; i < d->n_groups; i++) {
        kb_buf_append_str(&groups, i == 0 ? ". These groups had not read them: " : ", ");
        kw_escape_controls(group_of(d, i), &groups);
    }
    cli_error("warning: offsets %" PRId64 " to %" PRId64 " of %s-%d were deleted before the backup "
              "could save them%s%.*s",
              d->start_offset, d->end_offset - 1, cli_backup_str(d->topic), d->partition,
              d->emptied ? ", so it has no record of that partition" : "", (int)groups.size,
              groups.size > 0 ? (const char *)groups.data : "");
}

void cli_backup_print_missing(const Kvorum__BackupResponse *got)
{
    for (size_t i = 0; i < got->n_missing && i < MISSING_SHOWN; i++) {
        const Kvorum__BackupMissing *m = got->missing[i];
        if (m->has_partition)
            cli_error("the backup lacks %s-%d: %s", cli_backup_str(m->topic), m->partition,
                      cli_backup_str(m->reason));
        else
            cli_error("the backup lacks a part of %s: %s", cli_backup_str(m->topic),
                      cli_backup_str(m->reason));
    }
    if (got->n_missing > MISSING_SHOWN)
        cli_error("it lacks more partitions. List them with: kvorum backup ls ID -o json");
    for (size_t i = 0; i < got->n_deletions && i < MISSING_SHOWN; i++)
        print_deletion(got->deletions[i]);
    if (got->n_deletions > MISSING_SHOWN)
        cli_error("warning: more partitions lost records during the backup. List them with: kvorum "
                  "backup ls ID -o json");
}

static json_t *deletions_json(const Kvorum__BackupResponse *got)
{
    json_t *list = json_array();
    for (size_t i = 0; i < got->n_deletions; i++) {
        const Kvorum__BackupDeletion *d = got->deletions[i];
        json_t *groups = json_array();
        for (size_t k = 0; k < d->n_groups; k++)
            (void)json_array_append_new(groups, cli_str_json(group_of(d, k)));
        cli_row_add(list, "{s:o, s:i, s:I, s:I, s:b, s:o}", "topic", cli_text_json(d->topic),
                    "partition", d->partition, "start_offset", (json_int_t)d->start_offset,
                    "end_offset", (json_int_t)d->end_offset, "emptied", d->emptied, "groups",
                    groups);
    }
    return list;
}

static json_t *contents_json(const Kvorum__BackupResponse *got)
{
    json_t *topics = json_array();
    json_t *missing = json_array();
    for (size_t i = 0; i < got->n_topics; i++) {
        const Kvorum__BackupTopicSummary *t = got->topics[i];
        cli_row_add(topics, "{s:o, s:I, s:I, s:I}", "name", cli_text_json(t->name), "partitions",
                    (json_int_t)t->partitions, "missing_partitions", (json_int_t)t->missing,
                    "data_bytes", (json_int_t)t->data_bytes);
    }
    for (size_t i = 0; i < got->n_missing; i++) {
        const Kvorum__BackupMissing *m = got->missing[i];
        cli_row_add(missing, "{s:o, s:o, s:o}", "topic", cli_text_json(m->topic), "partition",
                    m->has_partition ? json_integer(m->partition) : json_null(), "reason",
                    cli_text_json(m->reason));
    }
    return json_pack("{s:o, s:o, s:o, s:o}", "backups", backups_json(got), "topics", topics,
                     "missing", missing, "deletions", deletions_json(got));
}

static int list_contents(struct cli_backup_run *run)
{
    static const struct cli_column columns[] = {{"TOPIC", "name"},
                                                {">PARTITIONS", "partitions"},
                                                {">MISSING", "missing_partitions"},
                                                {">SIZE", "data_bytes", cli_cell_bytes},
                                                {NULL}};
    const struct cli_args *args = run->args;
    const Kvorum__BackupResponse *got = NULL;
    int r = cli_backup_call(run, KVORUM__BACKUP_REQUEST__ACTION_DESCRIBE, args->operands[0], &got);
    if (r != CLI_OK)
        return r;
    if (!args->json && got->n_backups > 0 && !args->no_headers)
        cli_say(args, "%s", cli_backup_text(run, got->backups[0]));
    cli_report_print(args, "topics", columns, contents_json(got));
    (void)fflush(args->out);
    if (!args->json)
        cli_backup_print_missing(got);
    return CLI_OK;
}

static int list_backups(struct cli_backup_run *run)
{
    const Kvorum__BackupResponse *all = NULL;
    int r = cli_backup_call(run, KVORUM__BACKUP_REQUEST__ACTION_LIST, NULL, &all);
    if (r != CLI_OK)
        return r;
    if (run->args->json)
        cli_json_print(run->args, json_pack("{s:o}", "backups", backups_json(all)));
    else if (all->n_backups == 0)
        cli_error("the bucket has no backups. To make one: kvorum backup create");
    else
        print_backups(run->args, all);
    for (size_t i = 0; i < all->n_unreadable; i++)
        cli_error("warning: %s", all->unreadable[i]);
    return CLI_OK;
}

int cli_backup_ls(const struct cli_args *args)
{
    if (args->operands_count > 0)
        return cli_backup_with(args, "cannot read the backup", list_contents, NULL);
    return cli_backup_with(args, "cannot list the backups", list_backups, NULL);
}

void cli_backup_progress(const Kvorum__BackupProgress *p, struct kb_buf *ret)
{
    kb_buf_printf(ret, "backup %" PRIu64 ": ", p->sequence);
    if (p->partitions == 0) {
        kb_buf_append_str(ret, "reading the group offsets");
    } else {
        cli_progress_bar(percent_of(p->partitions_done, p->partitions), ret);
        kb_buf_printf(ret, " of %u partition%s, %s uploaded", p->partitions,
                      CLI_PLURAL(p->partitions), CLI_BYTES_TEXT(p->uploaded_bytes));
    }
    if (p->pending_bytes > 0)
        kb_buf_printf(ret, ", at least %s to go", CLI_BYTES_TEXT(p->pending_bytes));
    if (p->obstacle != NULL) {
        kb_buf_append_str(ret, "; retrying: ");
        kw_escape_controls(kw_str_of(p->obstacle), ret);
    }
}

/* ---- restores ---- */

void cli_restore_progress(const Kvorum__RestoreStatus *s, struct kb_buf *ret)
{
    kb_buf_append_str(ret, "restoring ");
    kw_escape_controls(kw_str_of(s->phase), ret);
    kb_buf_append_str(ret, ": ");
    cli_progress_bar(percent_of(s->done_bytes, s->total_bytes), ret);
    kb_buf_printf(ret, " of %s, %u of %u partitions complete", CLI_BYTES_TEXT(s->total_bytes),
                  s->complete_partitions, s->partitions);
    if (s->n_problems > 0) {
        kb_buf_append_str(ret, "; retrying: ");
        kw_escape_controls(kw_str_of(s->problems[0]->text), ret);
    }
}

json_t *cli_restore_json(const Kvorum__RestoreStatus *s)
{
    if (s == NULL)
        return json_null();
    json_t *problems = json_array();
    json_t *omissions = json_array();
    for (size_t i = 0; i < s->n_problems; i++) {
        const Kvorum__RestoreStatus__Problem *p = s->problems[i];
        cli_row_add(problems, "{s:o, s:o, s:o, s:b}", "topic", cli_text_json(p->topic), "partition",
                    p->topic != NULL ? json_integer(p->partition) : json_null(), "text",
                    cli_text_json(p->text), "lasting", p->lasting);
    }
    for (size_t i = 0; i < s->n_omissions; i++)
        (void)json_array_append_new(omissions, cli_text_json(s->omissions[i]));
    return json_pack("{s:o, s:o, s:b, s:I, s:o, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o, s:I}",
                     "backup", cli_text_json(s->options != NULL ? s->options->backup : NULL),
                     "phase", cli_text_json(s->phase), "running", s->running, "started_ms",
                     (json_int_t)s->started_ms, "ended_ms",
                     s->running ? json_null() : json_integer(s->ended_ms), "topics",
                     (json_int_t)s->topics, "writable_topics", (json_int_t)s->writable_topics,
                     "partitions", (json_int_t)s->partitions, "complete_partitions",
                     (json_int_t)s->complete_partitions, "total_bytes", (json_int_t)s->total_bytes,
                     "done_bytes", (json_int_t)s->done_bytes, "problems", problems, "omissions",
                     omissions, "omissions_count", (json_int_t)s->omissions_count);
}

void cli_restore_print_findings(const struct cli_args *args, const Kvorum__RestoreStatus *s)
{
    for (size_t i = 0; i < s->n_problems; i++) {
        const Kvorum__RestoreStatus__Problem *p = s->problems[i];
        if (p->topic != NULL)
            cli_say(args, "problem: %s-%d: %s", p->topic, p->partition, cli_backup_str(p->text));
        else
            cli_say(args, "problem: %s", cli_backup_str(p->text));
    }
    for (size_t i = 0; i < s->n_omissions; i++)
        cli_say(args, "not restored: %s", s->omissions[i]);
    if (s->omissions_count > s->n_omissions)
        cli_say(args, "not restored: %zu more", s->omissions_count - s->n_omissions);
}

/* ---- status ---- */

static json_t *progress_json(const Kvorum__BackupProgress *p)
{
    if (p == NULL)
        return json_null();
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:o}", "sequence", (json_int_t)p->sequence,
                     "partitions", (json_int_t)p->partitions, "partitions_done",
                     (json_int_t)p->partitions_done, "uploaded_bytes",
                     (json_int_t)p->uploaded_bytes, "pending_bytes", (json_int_t)p->pending_bytes,
                     "obstacle", cli_text_json(p->obstacle));
}

static void print_line(const struct cli_args *args, struct kb_buf *line)
{
    cli_print(args->out, "%.*s\n", (int)line->size, (const char *)line->data);
    kb_buf_release(line);
}

static void print_backup_status(struct cli_backup_run *run, const Kvorum__BackupResponse *all)
{
    const struct cli_args *args = run->args;
    const Kvorum__BackupSummary *last = all->n_backups > 0 ? all->backups[all->n_backups - 1]
                                                           : NULL;
    struct kb_buf line = {0};
    char time[32];
    cli_duration_text((int64_t)all->interval_ms, time);
    if (all->interval_ms == 0)
        cli_say(args, "schedule: none (kvorum.backup.interval.ms)");
    else if (all->keep == 0)
        cli_say(args, "schedule: every %s, keeping all", time);
    else
        cli_say(args, "schedule: every %s, keeping %u", time, all->keep);
    if (all->progress != NULL) {
        cli_backup_progress(all->progress, &line);
        print_line(args, &line);
    } else if (last == NULL) {
        cli_say(args, "this cluster has no backup");
    } else if (last->error != NULL) {
        cli_say(args, "backup %s has failed: %s", cli_backup_str(last->id), last->error);
    } else {
        cli_say(args, "%s: %s", cli_backup_text(run, last), state_of(last));
    }
    if (all->collecting)
        cli_say(args, "unused objects are being deleted%s%s",
                all->collect_error != NULL ? "; retrying: " : "",
                all->collect_error != NULL ? all->collect_error : "");
}

static void print_restore_status(const struct cli_args *args, const Kvorum__RestoreStatus *s)
{
    struct kb_buf line = {0};
    char time[40];
    cli_time_text(s->started_ms, time);
    const bool lacks = s->omissions_count > 0 && kw_str_is(kw_str_of(s->phase), "done");
    cli_say(args, "restore of backup %s, started at %s: %s",
            cli_backup_str(s->options != NULL ? s->options->backup : NULL), time,
            s->running ? "running"
            : lacks    ? "incomplete"
                       : cli_backup_str(s->phase));
    if (s->running) {
        cli_restore_progress(s, &line);
        print_line(args, &line);
    }
    cli_restore_print_findings(args, s);
}

static int show_status(struct cli_backup_run *run)
{
    const struct cli_args *args = run->args;
    bool coordinates = false;
    const Kvorum__BackupResponse *all = cli_backup_poll(run, &coordinates);
    const Kvorum__RestoreResponse *restore = NULL;
    Kvorum__RestoreRequest request = KVORUM__RESTORE_REQUEST__INIT;
    request.action_case = KVORUM__RESTORE_REQUEST__ACTION_STATUS;
    request.status = true;
    int r = all != NULL ? CLI_OK
                        : cli_backup_call(run, KVORUM__BACKUP_REQUEST__ACTION_STATUS, NULL, &all);
    if (r == CLI_OK)
        r = cli_restore_ask(run, &request, &restore);
    if (r == CLI_OK)
        r = cli_backup_check(run, restore->error, restore->message);
    if (r != CLI_OK)
        return r;
    if (args->json) {
        cli_json_print(args, json_pack("{s:o, s:o, s:I, s:I, s:b, s:o}", "backups",
                                       backups_json(all), "progress", progress_json(all->progress),
                                       "interval_ms", (json_int_t)all->interval_ms, "keep",
                                       (json_int_t)all->keep, "deleting", all->collecting,
                                       "restore", cli_restore_json(restore->status)));
        return CLI_OK;
    }
    print_backup_status(run, all);
    if (restore->status != NULL)
        print_restore_status(args, restore->status);
    return CLI_OK;
}

int cli_backup_status(const struct cli_args *args)
{
    return cli_backup_with(args, "cannot show the backups", show_status, NULL);
}
