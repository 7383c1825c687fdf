/* kvorum backup verify. A broker reads the backup in short steps and keeps no state between them,
 * so any broker can take the next one. */
#include "broker/cli/cmd/backup/backup.h"

enum {
    PATIENCE_MS = 60000, /* while the bucket fails */
    RETRY_MS = 500,
};

struct verification {
    char *id;
    Kvorum__BackupCursor cursor;
    uint64_t objects, data_bytes;
    uint64_t stepped_ms;
    json_t *problems;
    const Kvorum__BackupSummary *backup; /* in the arena; set by the last step */
};

/* This cluster's last finished backup. If it has none, the newest in the bucket. */
static int find_latest(struct cli_backup_run *run, char **ret_id)
{
    const Kvorum__BackupResponse *all = NULL;
    const Kvorum__BackupSummary *latest = NULL;
    int r = cli_backup_call(run, KVORUM__BACKUP_REQUEST__ACTION_LIST, NULL, &all);
    if (r != CLI_OK)
        return r;
    for (size_t i = 0; i < all->n_backups; i++) {
        const Kvorum__BackupSummary *b = all->backups[i];
        if (b->state == CLI_BACKUP_DONE && b->id != NULL &&
            (latest == NULL || latest->foreign || !b->foreign))
            latest = b;
    }
    if (latest == NULL) {
        cli_error("%s: the bucket has no backup. Make one with: kvorum backup create", run->what);
        return CLI_NOT_FOUND;
    }
    *ret_id = kb_strdup(latest->id);
    return CLI_OK;
}

static void take_problem(struct cli_backup_run *run, const Kvorum__BackupVerifyStep__Problem *p)
{
    struct verification *v = run->arg;
    bool has_range = p->topic != NULL && p->end_offset > 0;
    cli_row_add(v->problems, "{s:o, s:o, s:o, s:o, s:o, s:o}", "topic", cli_text_json(p->topic),
                "partition", p->topic != NULL ? json_integer(p->partition) : json_null(), "object",
                cli_text_json(p->object), "reason", cli_text_json(p->reason), "start_offset",
                has_range ? json_integer(p->start_offset) : json_null(), "end_offset",
                has_range ? json_integer(p->end_offset) : json_null());
    if (run->args->json)
        return;
    cli_progress_end(&run->line);
    if (has_range)
        cli_say(run->args, "problem: %s-%d: %s: %s (offsets %" PRId64 " to %" PRId64 ")", p->topic,
                p->partition, cli_backup_str(p->object), cli_backup_str(p->reason), p->start_offset,
                p->end_offset - 1);
    else if (p->topic != NULL)
        cli_say(run->args, "problem: %s-%d: %s: %s", p->topic, p->partition,
                cli_backup_str(p->object), cli_backup_str(p->reason));
    else
        cli_say(run->args, "problem: %s: %s", cli_backup_str(p->object), cli_backup_str(p->reason));
    (void)fflush(run->args->out);
}

static void describe(const struct verification *v, uint64_t total_bytes, struct kb_buf *ret)
{
    const double share = total_bytes > v->data_bytes ? (double)v->data_bytes / (double)total_bytes
                                                     : 1;
    kb_buf_append_str(ret, "verifying: ");
    cli_progress_bar((int64_t)(share * 100), ret);
    kb_buf_printf(ret, " of %s", CLI_BYTES_TEXT(total_bytes));
}

static int step(struct cli_backup_run *run, struct kb_buf *ret_line)
{
    struct verification *v = run->arg;
    Kvorum__BackupRequest request = KVORUM__BACKUP_REQUEST__INIT;
    const Kvorum__BackupResponse *got = NULL;
    request.id = v->id;
    request.action_case = KVORUM__BACKUP_REQUEST__ACTION_VERIFY;
    request.verify = &v->cursor;
    int r = cli_backup_ask(run, &request, &got);
    if (r != CLI_OK)
        return r;
    if (got->error == KW_KAFKA_STORAGE_ERROR && cli_now_ms() - v->stepped_ms < PATIENCE_MS) {
        kb_buf_append_str(ret_line, "verifying; retrying: ");
        kw_escape_controls(kw_str_of(got->message), ret_line);
        return cli_pause(RETRY_MS) ? CLI_WAITING : CLI_INTERRUPTED;
    }
    if (got->error != KW_NONE)
        return cli_backup_check(run, got->error, got->message);
    if (got->verify == NULL || got->n_backups == 0)
        return cli_backup_check(run, KW_UNKNOWN_SERVER_ERROR,
                                "the broker's response is incomplete. Run the command again");
    v->stepped_ms = cli_now_ms();
    v->objects += got->verify->objects;
    v->data_bytes += got->verify->data_bytes;
    for (size_t i = 0; i < got->verify->n_problems; i++)
        take_problem(run, got->verify->problems[i]);
    v->backup = got->backups[0];
    if (got->verify->next == NULL)
        return CLI_OK;
    v->cursor = *got->verify->next;
    v->cursor.base.n_unknown_fields = 0; /* the unknown fields point into the response's arena */
    describe(v, v->backup->data_bytes, ret_line);
    return CLI_WAITING;
}

static int report(struct cli_backup_run *run)
{
    const struct verification *v = run->arg;
    const struct cli_args *args = run->args;
    const size_t problems = json_array_size(v->problems);
    const uint32_t missing = v->backup->missing;
    const char *text = cli_backup_text(run, v->backup);
    if (args->json)
        cli_json_print(args,
                       json_pack("{s:o, s:b, s:I, s:I, s:O}", "backup", cli_backup_json(v->backup),
                                 "intact", problems == 0, "objects", (json_int_t)v->objects,
                                 "data_bytes", (json_int_t)v->data_bytes, "problems", v->problems));
    else if (problems > 0)
        cli_say(args,
                "%s has %zu problem%s. A new backup uploads again what the brokers still have: "
                "kvorum backup create --full",
                text, problems, CLI_PLURAL(problems));
    else
        cli_say(args, "%s is intact: %" PRIu64 " object%s checked.", text, v->objects,
                CLI_PLURAL(v->objects));
    (void)fflush(args->out);
    if (missing > 0)
        cli_error("the backup lacks %u partition%s. See: %s", missing, CLI_PLURAL(missing),
                  KW_COMMAND("kvorum backup ls %s", v->id));
    return problems > 0 || missing > 0 ? CLI_FAILED : CLI_OK;
}

static int verify(struct cli_backup_run *run)
{
    struct verification *v = run->arg;
    int r = v->id != NULL ? CLI_OK : find_latest(run, &v->id);
    v->stepped_ms = cli_now_ms();
    if (r == CLI_OK)
        r = cli_backup_await(run, step, "the rest of the backup is not verified");
    return r == CLI_OK ? report(run) : r;
}

int cli_backup_verify(const struct cli_args *args)
{
    struct verification v = {.cursor = KVORUM__BACKUP_CURSOR__INIT};
    if (args->backup.latest == (args->operands_count > 0)) {
        cli_error("give either a backup's id or --latest. List: kvorum backup ls");
        return CLI_USAGE;
    }
    v.id = args->backup.latest ? NULL : kb_strdup(args->operands[0]);
    v.problems = json_array();
    int r = cli_backup_with(args, "cannot verify", verify, &v);
    json_decref(v.problems);
    (void)kb_free(v.id);
    return r;
}
