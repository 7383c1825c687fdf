#ifndef CLI_MIRROR_H
#define CLI_MIRROR_H

/* kvorum mirror, and what its commands share. The first operand is the mirror's name. Functions
 * that return an exit code have printed their errors. */

#include "broker/admin/report/client_text.h"
#include "broker/admin/report/mirrors.h"
#include "proto/base/regex.h"

int cli_mirror_create(const struct cli_args *args);
int cli_mirror_ls(const struct cli_args *args);
int cli_mirror_status(const struct cli_args *args);
int cli_mirror_alter(const struct cli_args *args);
int cli_mirror_pause(const struct cli_args *args);
int cli_mirror_resume(const struct cli_args *args);
int cli_mirror_verify(const struct cli_args *args);
int cli_mirror_promote(const struct cli_args *args);
int cli_mirror_failover(const struct cli_args *args);
int cli_mirror_reverse(const struct cli_args *args);
int cli_mirror_recopy(const struct cli_args *args);
int cli_mirror_rm(const struct cli_args *args);

/* ---- mirror_requests.c ---- */

/* One run of a command. */
struct cli_mirror_run {
    const struct cli_args *args;
    const char *what; /* "cannot promote" */
    const char *name; /* of the mirror; NULL if there is no operand */
    struct cli_client client;
    struct kb_arena arena;
    struct cli_cluster cluster;
    const Kvorum__MirrorStatus *mirror; /* in cluster; NULL if it does not exist */
    struct kb_regex *topics;            /* of --topics; NULL = all */
    bool has_no_topics;
    void *arg; /* private data of the running command */
};
/* Checks the patterns, gathers the mirrors, and calls run. It fails first if the cluster cannot
 * have mirrors, or with must_exist if the named one does not exist. */
typedef int cli_mirror_fn(struct cli_mirror_run *run);
int cli_mirror_with(const struct cli_args *args, const char *what, bool must_exist,
                    cli_mirror_fn *fn, void *arg);
/* Gathers again, which frees the earlier state. False: no broker has told it. Prints nothing. */
bool cli_mirror_reload(struct cli_mirror_run *run);
/* Whether the command's options select this topic. For `promote`, --groups without --topics selects
 * no topic. */
bool cli_mirror_selects(const struct cli_mirror_run *run, const char *topic);
/* --timeout if it is given. */
int64_t cli_mirror_timeout_ms(const struct cli_mirror_run *run, int64_t default_ms);
/* Fills in the name and the timeout, and has the controller carry the request out. */
int cli_mirror_change(struct cli_mirror_run *run, Kvorum__MirrorRequest *request);
/* A copy in the run's arena, with control characters escaped. "" for NULL. */
const char *cli_mirror_text(struct cli_mirror_run *run, struct kw_str text);

static inline struct kw_str cli_bytes_str(ProtobufCBinaryData bytes)
{
    return (struct kw_str){bytes.len > 0 ? (const char *)bytes.data : "", (int32_t)bytes.len};
}

/* ---- mirror.c, mirror_alter.c and mirror_create.c ---- */

/* Prints "mirror NAME sentence", or the status as JSON. Returns CLI_OK. */
int cli_mirror_report(const struct cli_mirror_run *run, const char *status, const char *sentence);
/* The address, filters, start and deletions, as far as the command line gives them. */
int cli_mirror_read_settings(struct cli_mirror_run *run, Kvorum__MirrorSettings *ret);
/* Has a broker check the source for these settings. *ret lives in the run's arena. */
int cli_mirror_check(struct cli_mirror_run *run, const Kvorum__MirrorSettings *s,
                     const Kvorum__MirrorCheckResponse **ret);
/* Prints what the check found, except with JSON. Its errors fail it, except with --force. */
int cli_mirror_judge(struct cli_mirror_run *run, const Kvorum__MirrorSettings *s,
                     const Kvorum__MirrorCheckResponse *found);

/* ---- mirror_status.c ---- */

/* A new object, with a list of the partitions. */
json_t *cli_mirror_topic_json(const Kvorum__MirrorStatus *m, const Kvorum__MirrorTopicStatus *t);
/* A table of the topics that --topics selects. With only_read_only, without the writable ones. */
void cli_mirror_print_topics(struct cli_mirror_run *run, bool only_read_only);
/* For the same topics: each halt with its remedy. */
void cli_mirror_print_halts(struct cli_mirror_run *run);
/* --topics selects it, and it has no copy or was failed over. topic may be NULL. */
bool cli_mirror_lacks(const struct cli_mirror_run *run, const char *topic);
/* New arrays of {"name", "reason"}, for the selected topics. The first has those that should
 * have a copy and have none; a null name stands for several. The second has the deleted copies. */
json_t *cli_mirror_skipped_json(struct cli_mirror_run *run);
json_t *cli_mirror_deleted_json(const struct cli_mirror_run *run);
json_t *cli_mirror_groups_json(Kvorum__MirrorSyncStatus__Group *const *groups, size_t count);
json_t *cli_mirror_reasons_json(Kvorum__MirrorSyncStatus__Topic *const *topics, size_t count);
/* A new element for such an array. */
json_t *cli_mirror_reason_json(struct kw_str name, const char *reason);
void cli_mirror_print_reasons(const struct cli_args *args, const char *label, const json_t *list);

/* ---- mirror_plan.c: what only the source can tell before a promotion ---- */

struct cli_mirror_plan {
    /* The source's inventory, in the run's arena; NULL if it was not requested or the request
     * failed. */
    const Kvorum__MirrorInventoryResponse *found;
    const char *error; /* why the request failed, or NULL */
};
/* Asks the source what the promotion affects. Fails only if --groups is given and selects no group
 * that can be handed over. */
int cli_mirror_plan_read(struct cli_mirror_run *run, struct cli_mirror_plan *ret);
void cli_mirror_plan_print(struct cli_mirror_run *run, const struct cli_mirror_plan *plan);
void cli_mirror_plan_add_json(const struct cli_mirror_plan *plan, json_t *o);
/* Fails, unless --force is given, if the source has received new data for a selected topic that is
 * promoted already. */
int cli_mirror_plan_judge(struct cli_mirror_run *run, const struct cli_mirror_plan *plan);
/* How many of the plan's groups wait for their handover, and how many have had it. */
void cli_mirror_plan_count(const struct cli_mirror_run *run, const struct cli_mirror_plan *plan,
                           size_t *ret_waiting, size_t *ret_promoted);
bool cli_mirror_plan_has(const struct cli_mirror_plan *plan, ProtobufCBinaryData group);

/* ---- mirror_warnings.c ---- */

void cli_mirror_add_offsets_json(const Kvorum__MirrorSyncStatus *s, json_t *o);
/* What the groups' offsets wait for, if anything. */
void cli_mirror_print_held(const struct cli_mirror_run *run);
/* Adds "late_topics" and "unchecked_topics" to the object. s may be NULL, here and in
 * cli_mirror_print_late. */
void cli_mirror_add_promoted_json(const Kvorum__MirrorPromotedStatus *s, json_t *o);
/* Prints the topics that have received new data on the source since their promotion, with the
 * remedy. */
void cli_mirror_print_late(struct cli_mirror_run *run, const Kvorum__MirrorPromotedStatus *s);
/* These two report the ACLs and users that differ from the source. s may be NULL. The first adds
 * "access_differences" to the object. */
void cli_mirror_add_access_json(const Kvorum__MirrorAccessStatus *s, json_t *o);
void cli_mirror_print_access(const struct cli_mirror_run *run, const Kvorum__MirrorAccessStatus *s);
/* To stderr. */
void cli_mirror_warn_of_switch(struct cli_mirror_run *run);

#endif
