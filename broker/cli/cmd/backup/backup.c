/* kvorum backup create and rm. */
#include "broker/cli/cmd/backup/backup.h"

#include "proto/cluster/field.h"

enum { ID_BYTES = 48 };

static const Kvorum__BackupSummary *by_sequence(const Kvorum__BackupResponse *all,
                                                uint64_t sequence)
{
    for (size_t i = 0; i < all->n_backups; i++) {
        if (all->backups[i]->sequence == sequence)
            return all->backups[i];
    }
    return NULL;
}

/* ---- create ---- */

struct creation {
    uint64_t token;
    uint64_t sequence;
    uint64_t seen_index;                 /* of metadata that had it; 0 = none yet */
    const Kvorum__BackupSummary *backup; /* once it is done; in the arena */
};

static int try_to_begin(struct cli_backup_run *run, struct kb_buf *ret_line)
{
    struct creation *c = run->arg;
    Kvorum__BackupRequest request = KVORUM__BACKUP_REQUEST__INIT;
    Kvorum__BackupRequest__Create create = KVORUM__BACKUP_REQUEST__CREATE__INIT;
    const Kvorum__BackupResponse *got = NULL;
    KC_SET(&create, token, c->token);
    create.has_full = create.full = run->args->backup.full;
    request.action_case = KVORUM__BACKUP_REQUEST__ACTION_CREATE;
    request.create = &create;
    int r = cli_backup_ask(run, &request, &got);
    if (r != CLI_OK)
        return r;
    c->sequence = got->n_backups > 0 ? got->backups[0]->sequence : 0;
    if (got->error != KW_CONCURRENT_TRANSACTIONS)
        return cli_backup_check(run, got->error, got->message);
    kb_buf_printf(ret_line, "waiting for backup %" PRIu64 ", which is still running", c->sequence);
    return CLI_WAITING;
}

static int look_at_backup(struct cli_backup_run *run, struct kb_buf *ret_line)
{
    struct creation *c = run->arg;
    bool coordinates = false;
    const Kvorum__BackupResponse *all = cli_backup_poll(run, &coordinates);
    const Kvorum__BackupSummary *b = all != NULL ? by_sequence(all, c->sequence) : NULL;
    bool has_later = all != NULL && all->n_backups > 0 &&
                     all->backups[all->n_backups - 1]->sequence > c->sequence;
    bool is_gone = b == NULL && all != NULL &&
                   (has_later || (c->seen_index > 0 && all->applied_index >= c->seen_index));
    if (b != NULL && b->state == CLI_BACKUP_DONE) {
        c->backup = b;
        return CLI_OK;
    }
    if (is_gone || (b != NULL && b->state > CLI_BACKUP_DONE)) {
        cli_progress_end(&run->line);
        cli_error("backup %" PRIu64 " has failed: %s", c->sequence,
                  b != NULL && b->error != NULL ? b->error : "it was removed or cancelled");
        return CLI_FAILED;
    }
    if (b != NULL)
        c->seen_index = all->applied_index;
    if (b != NULL && all->progress != NULL && all->progress->sequence == c->sequence)
        cli_backup_progress(all->progress, ret_line);
    else
        kb_buf_printf(ret_line, "backup %" PRIu64 ": %s", c->sequence,
                      coordinates ? "running" : "the coordinating broker does not respond");
    return CLI_WAITING;
}

static int report_backup(struct cli_backup_run *run, const Kvorum__BackupSummary *b)
{
    const Kvorum__BackupResponse *got = NULL;
    if (run->args->json)
        cli_json_print(run->args, json_pack("{s:o}", "backup", cli_backup_json(b)));
    else
        cli_say(run->args, "%s is %s. It uploaded %s.", cli_backup_text(run, b),
                b->missing > 0 ? "INCOMPLETE" : "done", CLI_BYTES_TEXT(b->uploaded_bytes));
    if (b->missing == 0 && b->shortened == 0)
        return CLI_OK;
    (void)fflush(run->args->out);
    run->what = "cannot read which partitions the backup lacks";
    if (cli_backup_call(run, KVORUM__BACKUP_REQUEST__ACTION_DESCRIBE, b->id, &got) == CLI_OK)
        cli_backup_print_missing(got);
    if (b->missing == 0)
        return CLI_OK;
    cli_error("the rest of the backup can be restored. See: kvorum status");
    return CLI_FAILED;
}

static int create(struct cli_backup_run *run)
{
    struct creation *c = run->arg;
    char farewell[128];
    if (run->args->dry_run)
        return cli_would(run->args, NULL, "start a%s backup of all topics, groups, users and ACLs",
                         run->args->backup.full ? " full" : "");
    int r = cli_backup_await(run, try_to_begin, "no backup was started. See: kvorum backup status");
    if (r != CLI_OK)
        return r;
    (void)snprintf(farewell, sizeof(farewell),
                   "the backup continues. See: kvorum backup status. To cancel it: kvorum backup "
                   "rm %" PRIu64,
                   c->sequence);
    r = cli_backup_await(run, look_at_backup, farewell);
    return r == CLI_OK ? report_backup(run, c->backup) : r;
}

int cli_backup_create(const struct cli_args *args)
{
    struct creation c = {.token = cli_backup_token()};
    return cli_backup_with(args, "cannot back up", create, &c);
}

/* ---- rm ---- */

struct removal {
    char ids[CLI_OPERANDS_MAX][ID_BYTES];
    size_t count, sent;
    /* The coordinator's count of removals when these backups were gone; 0 until then. */
    uint64_t removals;
};

static bool includes(const struct removal *removal, const Kvorum__BackupSummary *b)
{
    for (size_t i = 0; i < removal->count; i++) {
        if (strcmp(removal->ids[i], cli_backup_str(b->id)) == 0)
            return true;
    }
    return false;
}

/* The metadata has all backups but the former ones, so most removals need not wait for a listing.
 */
static int find_backups(struct cli_backup_run *run, const Kvorum__BackupResponse **ret)
{
    bool coordinates = false;
    /* Another broker may not know of a backup that has only just ended. */
    *ret = cli_backup_poll(run, &coordinates);
    for (size_t i = 0; *ret != NULL && i < run->args->operands_count; i++) {
        if (cli_backup_find(*ret, run->args->operands[i]) == NULL)
            *ret = NULL;
    }
    return *ret != NULL ? CLI_OK
                        : cli_backup_call(run, KVORUM__BACKUP_REQUEST__ACTION_LIST, NULL, ret);
}

static int select_backups(struct cli_backup_run *run, const Kvorum__BackupResponse *all)
{
    struct removal *removal = run->arg;
    for (size_t i = 0; i < run->args->operands_count; i++) {
        const Kvorum__BackupSummary *b = cli_backup_find(all, run->args->operands[i]);
        if (b == NULL || b->foreign) {
            cli_error("%s: this cluster has no backup \"%s\", and it never removes those of other "
                      "clusters. List: kvorum backup ls",
                      run->what, run->args->operands[i]);
            return CLI_NOT_FOUND;
        }
        if (!includes(removal, b))
            (void)snprintf(removal->ids[removal->count++], ID_BYTES, "%s", cli_backup_str(b->id));
    }
    return CLI_OK;
}

/* Returns a new array of the selected backups. */
static json_t *show_removal(struct cli_backup_run *run, const Kvorum__BackupResponse *all)
{
    const struct cli_args *args = run->args;
    json_t *list = json_array();
    size_t complete[2] = {0, 0}; /* complete backups: [0] those that stay, [1] those that go */
    for (size_t i = 0; i < all->n_backups; i++) {
        const Kvorum__BackupSummary *b = all->backups[i];
        const bool goes = includes(run->arg, b);
        complete[goes] += b->state == CLI_BACKUP_DONE && b->missing == 0 && b->damaged == 0 &&
                          !b->foreign;
        if (goes)
            (void)json_array_append_new(list, cli_backup_json(b));
        if (!goes || args->json)
            continue;
        if (b->state == CLI_BACKUP_RUNNING)
            cli_say(args, "cancel: backup %s, which is running", cli_backup_str(b->id));
        else if (b->state == CLI_BACKUP_FAILED)
            cli_say(args, "nothing to do: backup %s has failed, and is listed until one succeeds",
                    cli_backup_str(b->id));
        else
            cli_say(args, "remove: %s%s", cli_backup_text(run, b),
                    b->former ? ", made before a quorum recovery" : "");
    }
    (void)fflush(args->out);
    if (complete[true] > 0 && complete[false] == 0)
        cli_error("warning: this leaves the cluster without a complete backup");
    return list;
}

/* A former backup takes several requests, and the others one each. */
static int send_removals(struct cli_backup_run *run, struct kb_buf *ret_line)
{
    struct removal *removal = run->arg;
    for (; removal->sent < removal->count; removal->sent++) {
        Kvorum__BackupRequest request = KVORUM__BACKUP_REQUEST__INIT;
        const Kvorum__BackupResponse *got = NULL;
        request.id = removal->ids[removal->sent];
        request.action_case = KVORUM__BACKUP_REQUEST__ACTION_REMOVE;
        request.remove = true;
        int r = cli_backup_ask(run, &request, &got);
        /* The backup was listed, so "not found" means that an earlier attempt or the schedule has
         * removed it. */
        if (r == CLI_OK && got->error != KW_RESOURCE_NOT_FOUND)
            r = cli_backup_check(run, got->error, got->message);
        if (r != CLI_OK)
            return r;
        if (got->collecting) {
            kb_buf_append_str(ret_line, "deleting objects");
            return CLI_WAITING;
        }
    }
    return CLI_OK;
}

static int look_at_removal(struct cli_backup_run *run, struct kb_buf *ret_line)
{
    struct removal *removal = run->arg;
    bool coordinates = false;
    const Kvorum__BackupResponse *all = cli_backup_poll(run, &coordinates);
    if (!coordinates) {
        kb_buf_append_str(ret_line, "waiting for the coordinating broker");
        return CLI_WAITING;
    }
    bool is_left = false;
    for (size_t i = 0; i < all->n_backups; i++)
        is_left |= includes(removal, all->backups[i]) &&
                   all->backups[i]->state != CLI_BACKUP_FAILED;
    /* The schedule may go on removing other backups, so the command waits only for the removals up
     * to now. */
    if (!is_left && removal->removals == 0)
        removal->removals = all->removals;
    is_left |= all->collecting && (!all->has_removals || all->swept_removals < removal->removals);
    kb_buf_append_str(ret_line, "deleting objects");
    kb_buf_append_str(ret_line, all->collect_error != NULL ? "; retrying: " : "");
    kw_escape_controls(kw_str_of(all->collect_error), ret_line);
    return is_left ? CLI_WAITING : CLI_OK;
}

static int carry_out(struct cli_backup_run *run)
{
    int r = cli_confirm(run->args, "A removed backup cannot be restored.");
    if (r == CLI_OK)
        r = cli_backup_await(run, send_removals, "the removal is unfinished. Repeat this command");
    if (r != CLI_OK)
        return r;
    return cli_backup_await(run, look_at_removal,
                            "the removal continues. See: kvorum backup status");
}

static int remove_backups(struct cli_backup_run *run)
{
    const struct cli_args *args = run->args;
    const Kvorum__BackupResponse *all = NULL;
    int r = find_backups(run, &all);
    if (r == CLI_OK)
        r = select_backups(run, all);
    if (r != CLI_OK)
        return r;
    json_auto_t *list = show_removal(run, all);
    if (!args->dry_run)
        r = carry_out(run);
    if (r == CLI_OK && args->json)
        cli_json_print(args, json_pack("{s:s, s:O}", "status",
                                       args->dry_run ? "planned" : "removed", "backups", list));
    else if (r == CLI_OK && !args->dry_run)
        cli_say(args, "Done. Objects that other backups or tiered topics use stay in the bucket.");
    return r;
}

int cli_backup_rm(const struct cli_args *args)
{
    struct removal removal = {0};
    return cli_backup_with(args, "cannot remove the backup", remove_backups, &removal);
}
