#ifndef CLI_BACKUP_H
#define CLI_BACKUP_H

/* kvorum backup, and what its commands share. A command may end at
 * any time. Functions that return an exit code have printed their errors. */

#include "broker/admin/report/client_text.h"
#include "broker/admin/report/cluster.h"
#include "broker/admin/util/progress.h"
#include "proto/cluster/backup.pb-c.h"
#include "proto/cluster/restore.pb-c.h"

int cli_backup_create(const struct cli_args *args);
int cli_backup_ls(const struct cli_args *args);
int cli_backup_status(const struct cli_args *args);
int cli_backup_verify(const struct cli_args *args);
int cli_backup_rm(const struct cli_args *args);
int cli_backup_new_folder(const struct cli_args *args);
int cli_backup_folders(const struct cli_args *args);
int cli_backup_copy(const struct cli_args *args);
int cli_backup_restore(const struct cli_args *args);

/* The numbers in BackupSummary.state. */
enum {
    CLI_BACKUP_RUNNING = 1,
    CLI_BACKUP_WRITTEN,
    CLI_BACKUP_DONE,
    CLI_BACKUP_REMOVING,
    CLI_BACKUP_REMOVED,
    CLI_BACKUP_FAILED,
};

/* ---- backup_requests.c ---- */

/* One run of a command. */
struct cli_backup_run {
    const struct cli_args *args;
    const char *what; /* "cannot restore" */
    struct cli_client client;
    struct kb_arena arena; /* of responses */
    struct cli_progress line;
    uint64_t deadline_ms; /* by --timeout; UINT64_MAX without it */
    int (*look_)(struct cli_backup_run *run, struct kb_buf *ret_line);
    void *arg; /* the command's own */
};
/* Calls fn, unless the cluster cannot have backups. */
typedef int cli_backup_fn(struct cli_backup_run *run);
int cli_backup_with(const struct cli_args *args, const char *what, cli_backup_fn *fn, void *arg);

/* Sends a BackupRequest or a RestoreRequest, and repeats it while it fails for a passing reason.
 * CLI_OK: *ret is the response, which may have an error. */
int cli_backup_ask(struct cli_backup_run *run, Kvorum__BackupRequest *request,
                   const Kvorum__BackupResponse **ret);
int cli_restore_ask(struct cli_backup_run *run, Kvorum__RestoreRequest *request,
                    const Kvorum__RestoreResponse **ret);
/* CLI_OK for KW_NONE. */
int cli_backup_check(struct cli_backup_run *run, int32_t error, const char *message);
/* cli_backup_ask and cli_backup_check for `status`, `list`, `describe`, `remove` or `folders`. */
int cli_backup_call(struct cli_backup_run *run, Kvorum__BackupRequest__ActionCase action,
                    const char *id, const Kvorum__BackupResponse **ret);
/* These three print nothing, and return NULL after any failure. The first prefers the response of
 * the coordinating broker, and then sets *ret_coordinates. */
const Kvorum__BackupResponse *cli_backup_poll(struct cli_backup_run *run, bool *ret_coordinates);
const Kvorum__BackupResponse *cli_backup_poll_node(struct cli_backup_run *run, int32_t node_id);
const Kvorum__RestoreResponse *cli_restore_poll(struct cli_backup_run *run);

/* Returns an exit code, or CLI_WAITING with a line of progress in ret_line. */
typedef int cli_backup_look_fn(struct cli_backup_run *run, struct kb_buf *ret_line);
/* Calls look until it returns an exit code, each time after emptying the arena. After --timeout or
 * a signal it prints `farewell`. */
int cli_backup_await(struct cli_backup_run *run, cli_backup_look_fn *look, const char *farewell);
/* Not 0. */
uint64_t cli_backup_token(void);

/* ---- backup_show.c ---- */

/* By its id, or by its number if this cluster's metadata has it. NULL if there is none. */
const Kvorum__BackupSummary *cli_backup_find(const Kvorum__BackupResponse *all, const char *id);
/* "backup ID of TIME (3 topics, 2 groups, 1.2 G)", in the arena. */
const char *cli_backup_text(struct cli_backup_run *run, const Kvorum__BackupSummary *b);
/* A new object. */
json_t *cli_backup_json(const Kvorum__BackupSummary *b);
/* Of a response to `describe`: prints the partitions that the backup lacks to stderr. */
void cli_backup_print_missing(const Kvorum__BackupResponse *got);
/* These two append a line of progress. */
void cli_backup_progress(const Kvorum__BackupProgress *p, struct kb_buf *ret);
void cli_restore_progress(const Kvorum__RestoreStatus *s, struct kb_buf *ret);
/* A new object, or a JSON null for NULL. */
json_t *cli_restore_json(const Kvorum__RestoreStatus *s);
/* A line for each problem and omission. */
void cli_restore_print_findings(const struct cli_args *args, const Kvorum__RestoreStatus *s);

/* ---- backup_plan.c ---- */

void cli_restore_print_plan(const struct cli_args *args, const Kvorum__RestorePlan *plan,
                            const Kvorum__RestoreOptions *o);
/* A new object. */
json_t *cli_restore_plan_json(const Kvorum__RestorePlan *plan);

/* A field that a response may lack, for printf. */
static inline const char *cli_backup_str(const char *text)
{
    return text != NULL ? text : "?";
}

#endif
