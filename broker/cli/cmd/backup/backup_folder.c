/* kvorum backup new-folder. */
#include "broker/cli/cmd/backup/backup.h"
#include "broker/admin/report/levels.h"

struct survey {
    uint64_t folder;
    int32_t matching, mismatching; /* a broker of each kind, or -1 */
};

static int ask_brokers(struct cli_backup_run *run, const struct cli_cluster *c, struct survey *s)
{
    for (const struct cli_node *n = c->nodes; n < c->nodes + c->nodes_count; n++) {
        if (!cli_node_serves(n) || n->controller_only)
            continue;
        const Kvorum__BackupResponse *got = cli_backup_poll_node(run, n->id);
        if (got == NULL || !got->has_folder) {
            cli_error("%s: broker %d does not report on its bucket. See: kvorum status", run->what,
                      n->id);
            return CLI_FAILED;
        }
        s->folder = got->folder;
        *(got->folder_mismatch ? &s->mismatching : &s->matching) = n->id;
    }
    return CLI_OK;
}

/* Where only some brokers have an outdated bucket, the new folder could end up in that one. */
static int survey(struct cli_backup_run *run, struct survey *s)
{
    struct cli_cluster c;
    int r = cli_cluster_await(run->args, false, run->client.deadline_ms, &c);
    if (r == CLI_OK)
        r = cli_need_member(&c, run->what);
    if (r == CLI_OK)
        r = ask_brokers(run, &c, s);
    cli_cluster_release(&c);
    if (r != CLI_OK || (s->mismatching >= 0 && s->matching < 0))
        return r;
    if (s->mismatching < 0)
        cli_error("%s: no broker reports that the present folder is older or newer than the "
                  "cluster. See: kvorum status",
                  run->what);
    else
        cli_error("%s: broker %d reports a problem with its bucket, but broker %d does not. Give "
                  "all brokers the same bucket. If they have it, try again in a minute",
                  run->what, s->mismatching, s->matching);
    return CLI_FAILED;
}

static int look_at_folder(struct cli_backup_run *run, struct kb_buf *ret_line)
{
    uint64_t *folder = run->arg;
    bool coordinates = false;
    const Kvorum__BackupResponse *got = cli_backup_poll(run, &coordinates);
    if (coordinates && got->folder != *folder) {
        *folder = got->folder;
        return CLI_OK;
    }
    kb_buf_append_str(ret_line, "waiting for the coordinating broker");
    return CLI_WAITING;
}

/* *folder becomes the new one. */
static int leave(struct cli_backup_run *run, uint64_t *folder)
{
    Kvorum__BackupRequest request = KVORUM__BACKUP_REQUEST__INIT;
    const Kvorum__BackupResponse *got = NULL;
    request.action_case = KVORUM__BACKUP_REQUEST__ACTION_LEAVE_FOLDER;
    request.leave_folder = *folder;
    int r = cli_confirm(run->args, "The cluster cannot return to its present folder.");
    if (r == CLI_OK)
        r = cli_backup_ask(run, &request, &got);
    if (r == CLI_OK)
        r = cli_backup_check(run, got->error, got->message);
    return r == CLI_OK ? cli_backup_await(run, look_at_folder, "the cluster has a new folder") : r;
}

static int new_folder(struct cli_backup_run *run)
{
    const struct cli_args *args = run->args;
    struct survey s = {.matching = -1, .mismatching = -1};
    char before[17];
    char after[17];
    int r = survey(run, &s);
    if (r != CLI_OK)
        return r;
    uint64_t *folder = run->arg;
    *folder = s.folder;
    (void)snprintf(before, sizeof(before), "%016" PRIx64, *folder);
    if (!args->json)
        cli_say(args,
                "The cluster leaves the folder %s, and changes nothing in it. Its backups stay "
                "listed as another cluster's. Keep the folder while tiered topics read their "
                "history from it.",
                before);
    (void)fflush(args->out);
    r = args->dry_run ? CLI_OK : leave(run, folder);
    (void)snprintf(after, sizeof(after), "%016" PRIx64, *folder);
    if (r == CLI_OK && args->json)
        cli_json_print(args,
                       json_pack("{s:s, s:s, s:s?}", "status", args->dry_run ? "planned" : "done",
                                 "old_folder", before, "folder", args->dry_run ? NULL : after));
    else if (r == CLI_OK && !args->dry_run)
        cli_say(args, "The new folder is %s. It has no backup yet: kvorum backup create", after);
    return r;
}

int cli_backup_new_folder(const struct cli_args *args)
{
    uint64_t folder = 0;
    return cli_backup_with(args, "cannot change the folder", new_folder, &folder);
}
