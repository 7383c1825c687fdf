#ifndef CLI_TRASH_H
#define CLI_TRASH_H

/* The commands about deleted topics and stray logs, and what they share. Responses live in the
 * arena of the command. Functions that return an exit code have printed their errors. */

#include "broker/admin/report/trash.h"

int cli_trash_ls(struct cli_client *c, struct kb_arena *arena);
int cli_trash_rm(const struct cli_args *args);
int cli_topic_restore(struct cli_client *c, struct kb_arena *arena);
int cli_stray_restore(struct cli_client *c, struct kb_arena *arena);

/* ---- restore_finish.c ---- */

/* Ends a restore that has been requested, or only planned with --dry-run: waits for the topic's
 * leaders and prints the outcome. Less than the plan states is a failure. It takes plan, which may
 * be NULL. The controller elects once all replicas have responded. For the partitions with elect[i]
 * set, an unclean election replaces the wait for brokers that are down. elect may be NULL. */
int cli_restore_finish(struct cli_client *c, struct kb_arena *arena, const char *name, json_t *plan,
                       const bool *elect, size_t count);
/* The same for a restore that an earlier run has requested. */
int cli_restore_repeat(struct cli_client *c, struct kb_arena *arena, const char *name);

/* ---- topic_rm_plan.c ---- */

/* What deleting the operands of topic rm does, for people: a new string. *ret_json gets the same as
 * an object by topic name. It asks the cluster for sizes and groups, and leaves out what it is not
 * told. */
char *cli_topic_rm_plan(struct cli_client *c, struct kb_arena *arena, json_t **ret_json);

/* ---- stray.c ---- */

/* The operand is the stray log's whole name, or its topic. */
bool cli_stray_matches(const char *name, const char *operand);

#endif
