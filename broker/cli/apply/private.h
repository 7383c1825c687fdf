#ifndef CLI_APPLY_PRIVATE_H
#define CLI_APPLY_PRIVATE_H

/* The parts that talk to the cluster. Each prints its errors and returns the exit code. Every
 * request gets the whole of --timeout. */

#include "broker/cli/apply/plan.h"

enum { APPLY_BATCH_MAX = 500 }; /* topics or ACLs per request */

struct apply_run {
    struct cli_client *client;
    struct kb_arena *arena;
    struct apply_plan plan;
    const struct kw_acl *first_acl; /* of struct apply_lockout */
};

/* ---- sources.c ---- */

/* Fills and sorts an empty state. --check and --dry-run skip the password files that they cannot
 * open. */
int apply_read_sources(const struct cli_args *args, struct apply_state *state);

/* ---- load.c ---- */

/* Fills and sorts an empty state. Bit n of `kinds` selects kind n. Unless `named` is NULL, it reads
 * only those topics, and fails for one that the caller may not describe. */
int apply_load(struct cli_client *c, unsigned kinds, const struct apply_state *named,
               struct apply_state *s);
/* Waits until this broker, or that of CLI_ANY_NODE, has the current metadata. */
int apply_catch_up(struct cli_client *c, struct kb_arena *arena, int32_t node_id);
/* Sends a Kafka request to any broker. *ret is in the arena. */
int apply_ask(struct cli_client *c, struct kb_arena *arena, const char *what, int16_t api_key,
              const void *request, const void **ret);

/* ---- send.c ---- */

/* Has the cluster check what it can check, and reports every refusal. */
int apply_validate(struct apply_run *run);
/* Makes the changes in order, up to the first request that fails. */
int apply_send(struct apply_run *run);
/* "FILE:LINE: NAME", valid as long as the plan. */
const char *apply_where(struct apply_run *run, const struct apply_change *c);

/* ---- losses.c ---- */

/* Sets `loss` in the config changes that make a topic keep fewer records. */
int apply_find_losses(struct apply_run *run);

/* ---- guards.c ---- */

/* Refuses the rules that probably match nothing, or warns if the cluster has them already. */
int apply_check_doubts(const struct apply_plan *p);
/* The checks and warnings for which Kafka's requests have no validate_only. */
int apply_guard(struct apply_run *run);

#endif
