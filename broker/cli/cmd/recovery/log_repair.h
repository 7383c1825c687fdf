#ifndef CLI_LOG_REPAIR_H
#define CLI_LOG_REPAIR_H

/* kvorum log repair: log_repair.c runs it, repair_plan.c compares the replicas, and repair_print.c
 * prints the outcome. */

#include "broker/admin/report/cluster.h"
#include "proto/cluster/log_repair.h"

struct cli_repair_replica {
    int32_t node_id;
    const struct cli_node *node; /* NULL: it is down */
    /* Responses, in the command's arena. */
    const Kvorum__LogRepairResponse *found; /* of the scrub; NULL if that failed */
    const Kvorum__LogRepairResponse *now;   /* the latest; NULL: see problem */
    const char *problem;
};

/* Offsets [from, to). */
struct cli_span {
    int64_t from, to;
};
struct cli_spans {
    struct cli_span *items; /* ascending; the owner frees them */
    size_t count, capacity;
};

/* A range whose loss is planned or was accepted. */
struct cli_repair_loss {
    struct cli_span span;
    int32_t node_id;
    const Kvorum__LogRepairResponse *response;
};
struct cli_repair_losses {
    struct cli_repair_loss *items;
    size_t count, capacity;
};

struct cli_repair {
    const struct cli_args *args;
    char *topic;
    int32_t partition;
    struct cli_repair_replica *replicas;
    size_t count, capacity;
    struct cli_spans lost; /* the plan: no replica that responded has these offsets */
    struct cli_repair_losses planned, accepted;
    struct cli_spans tiered_lost, tiered_given_up; /* the plan for the bucket, and its result */
};

/* ---- repair_plan.c; it reads only replicas[].now ---- */

bool cli_repair_all_responded(const struct cli_repair *r);
bool cli_repair_has_ranges(const struct cli_repair *r);
/* The first range that is lost in the bucket and begins at or after `from`. False: there is none.
 */
bool cli_repair_next_tiered(const struct cli_repair *r, int64_t from, struct cli_span *ret);
bool cli_repair_awaits_tier(const struct cli_repair *r);
/* All replicas have responded, and none knows of damage in its log or in the bucket. */
bool cli_repair_is_intact(const struct cli_repair *r);
/* Is this offset intact on a replica? */
bool cli_repair_has_copy(const struct cli_repair *r, int64_t offset);
/* Each replica with ranges has asked the others, and has all that it can get from them. */
bool cli_repair_is_settled(const struct cli_repair *r);
/* Overwrites ret with the corrupt offsets that no replica has. */
void cli_repair_find_lost(const struct cli_repair *r, struct cli_spans *ret);
/* The replica on which to accept the next loss: it has a whole range within `lost` that begins at
 * or after `from`, and no replica has an earlier one. NULL: there is none. */
struct cli_repair_replica *cli_repair_next_loss(const struct cli_repair *r,
                                                const struct cli_spans *lost, int64_t from,
                                                struct cli_span *ret);

/* ---- repair_print.c ---- */

/* The following functions print nothing with -o json. */
void cli_repair_print_plan(const struct cli_repair *r);
void cli_repair_print_accepted(const struct cli_repair *r);
void cli_repair_print_given_up(const struct cli_repair *r);
void cli_repair_print_json(const struct cli_repair *r);
/* Errors for the ranges that remain, each with its remedy. */
void cli_repair_print_remedies(const struct cli_repair *r);
/* As in --txn; "unknown" for other values. */
const char *cli_repair_outcome_name(uint32_t outcome);
int64_t cli_spans_offsets(const struct cli_spans *spans);

#endif
