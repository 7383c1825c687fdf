#ifndef CLI_MIRROR_REVERSE_H
#define CLI_MIRROR_REVERSE_H

/* Between the files of kvorum mirror reverse. "Here" is the new primary, and "there" the old one.
 * Functions that return an exit code have printed their errors. Those with ret_why are the looks of
 * a cli_wait, and take the reversal. */

#include "broker/cli/cmd/mirror/mirror.h"
#include "broker/admin/util/progress.h"
#include "proto/cluster/reversal.h"

struct cli_reversed_topic {
    struct kc_topic_logs here, there;
    struct kc_reversal plan; /* zero unless it is writable here, and no copy there */
};

struct cli_reversal {
    struct cli_mirror_run *here, *there;
    Kvorum__MirrorSettings *settings;           /* of the new mirror */
    const Kvorum__MirrorCheckResponse *checked; /* this cluster, as the new mirror sees it */
    struct cli_progress line;
    bool fences;                       /* the operator has confirmed */
    struct kb_arena arena;             /* of the last survey */
    struct cli_reversed_topic *topics; /* in it, in the order of here->mirror->topics */
    json_t *groups;                    /* the names of those to delete there */
    json_t *left_out;                  /* from "KIND NAME" to {"kind", "name", "reason"} */
    /* The offsets that the new mirror must copy; NULL until they are read. */
    json_t *offsets;
    uint64_t offsets_ms; /* when they were read */
};

/* ---- reverse_plan.c ---- */

/* Reads the logs of both sides into r->topics. With r->fences, it fences the topics there first. */
int cli_reversal_survey(void *arg, struct kb_buf *ret_why);
/* The old primary's brokers check that they can copy from here. */
int cli_reversal_check(struct cli_reversal *r);
/* A new array for the topics of the last survey. */
json_t *cli_reversal_rows(const struct cli_reversal *r);
void cli_reversal_print(const struct cli_reversal *r, json_t *rows);
/* Each pattern may be NULL or empty. */
bool cli_reversal_selects(const char *pattern, const char *excluded, struct kw_str name);
void cli_reversal_leave_out(struct cli_reversal *r, const char *kind, struct kw_str name,
                            const char *why);

/* ---- reverse_losses.c ---- */

/* Fails if the last survey replaces a topic whose records would not be safe in the trash. */
int cli_reversal_check_losses(struct cli_reversal *r);

/* ---- reverse_groups.c ---- */

struct cli_group;
/* The selected groups of one side, for cli_groups_free. */
int cli_reversal_load_groups(const struct cli_reversal *r, struct cli_mirror_run *side,
                             struct kb_arena *arena, struct cli_group **ret, size_t *ret_count);
/* Fills r->groups, by the last survey. Fails if a group that stays would later skip records. */
int cli_reversal_find_groups(struct cli_reversal *r);
/* Empties it. */
int cli_reversal_delete_groups(void *arg, struct kb_buf *ret_why);

/* ---- reverse_offsets.c ---- */

/* r->there->mirror is the new mirror, just reloaded. Replaces the text in ret_why. */
int cli_reversal_look_at_offsets(struct cli_reversal *r, struct kb_buf *ret_why);

#endif
