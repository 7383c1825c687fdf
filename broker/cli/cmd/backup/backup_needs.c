/* kvorum backup folders: which folders of the bucket this cluster needs. */
#include "broker/cli/cmd/backup/backup.h"

/* Finds or adds the folder's row. Other clusters may use any folder, so "needed" is never false. */
static json_t *row_of(json_t *rows, uint64_t folder, bool needed)
{
    char name[17];
    json_t *row = NULL;
    (void)snprintf(name, sizeof(name), "%016" PRIx64, folder);
    for (size_t i = 0; i < json_array_size(rows) && row == NULL; i++) {
        if (strcmp(json_string_value(json_object_get(json_array_get(rows, i), "folder")), name) ==
            0)
            row = json_array_get(rows, i);
    }
    if (row == NULL)
        row = cli_row_add(rows, "{s:s, s:n, s:b, s:b, s:[]}", "folder", name, "needed", "current",
                          false, "tiered_topics", false, "backups");
    if (needed)
        (void)json_object_set_new(row, "needed", json_true());
    return row;
}

/* id NULL: those of the tiered topics. */
static int add_needs(struct cli_backup_run *run, json_t *rows, const char *id)
{
    const Kvorum__BackupResponse *got = NULL;
    int r = cli_backup_call(run, KVORUM__BACKUP_REQUEST__ACTION_FOLDERS, id, &got);
    for (size_t i = 0; r == CLI_OK && i < got->n_folders; i++) {
        json_t *row = row_of(rows, got->folders[i], true);
        if (id != NULL)
            (void)json_array_append_new(json_object_get(row, "backups"), cli_text_json(id));
        else
            (void)json_object_set_new(row, "tiered_topics", json_true());
    }
    return r;
}

static int add_backup(struct cli_backup_run *run, json_t *rows, const Kvorum__BackupSummary *b)
{
    (void)row_of(rows, b->bootstrap_id, false);
    if (b->state == CLI_BACKUP_RUNNING || b->state == CLI_BACKUP_WRITTEN)
        return cli_backup_check(run, KW_POLICY_VIOLATION,
                                "A backup is running. Wait for it to finish.");
    return !b->foreign && b->state == CLI_BACKUP_DONE ? add_needs(run, rows, b->id) : CLI_OK;
}

static void explain_unknown(const struct cli_args *args, const json_t *rows)
{
    bool any = false;
    for (size_t i = 0; i < json_array_size(rows); i++)
        any |= json_is_null(json_object_get(json_array_get(rows, i), "needed"));
    if (any && !args->json && !args->no_headers)
        cli_say(args, "unknown: this cluster does not use the folder, but another one may. Before "
                      "you delete it, run this command on every cluster that uses the bucket.");
}

/* The tiered topics come first, because a backup may take over what they give up meanwhile. */
static int list_folders(struct cli_backup_run *run)
{
    static const struct cli_column columns[] = {
        {"FOLDER", "folder"},      {"NEEDED", "needed", NULL, "unknown"},
        {"CURRENT", "current"},    {"BY-TIERED-TOPICS", "tiered_topics"},
        {"BY-BACKUPS", "backups"}, {NULL}};
    const Kvorum__BackupResponse *all = NULL;
    json_auto_t *rows = json_array();
    int r = add_needs(run, rows, NULL);
    if (r == CLI_OK)
        r = cli_backup_call(run, KVORUM__BACKUP_REQUEST__ACTION_LIST, NULL, &all);
    for (size_t i = 0; r == CLI_OK && i < all->n_backups; i++)
        r = add_backup(run, rows, all->backups[i]);
    if (r == CLI_OK && all->n_unreadable > 0)
        r = cli_backup_check(run, KW_CORRUPT_MESSAGE, all->unreadable[0]);
    if (r == CLI_OK) {
        (void)json_object_set_new(row_of(rows, all->folder, true), "current", json_true());
        cli_report_print(run->args, "folders", columns, json_pack("{s:O}", "folders", rows));
        explain_unknown(run->args, rows);
    }
    return r;
}

int cli_backup_folders(const struct cli_args *args)
{
    return cli_backup_with(args, "cannot tell which folders are needed", list_folders, NULL);
}
