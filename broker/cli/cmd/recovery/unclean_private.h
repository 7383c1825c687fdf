#ifndef CLI_UNCLEAN_PRIVATE_H
#define CLI_UNCLEAN_PRIVATE_H

/* The plan of unclean elections. It lives in the command's arena, except for `groups`. */

#include "broker/cli/cmd/recovery/unclean.h"
#include "proto/cluster/election.pb-c.h"
#include "proto/cluster/status.pb-c.h"

struct unclean_row {
    struct cli_unclean_item item;
    const Kvorum__ElectResponse__Item *plan;
    const Kvorum__ElectResponse__Item *result; /* NULL unless the election was requested */
};

/* A committed offset that lies beyond the winner's log end. */
struct unclean_group {
    const struct unclean_row *row;
    struct kw_str name;
    int64_t offset;
};

struct unclean_plan {
    struct unclean_row *rows; /* by topic and partition */
    size_t count;
    struct unclean_group *groups; /* on the heap; by row and name */
    size_t groups_count, groups_capacity;
    bool groups_complete;
    bool coordinators_offline;            /* one reason why the groups are incomplete */
    const Kvorum__StatusResponse *status; /* of the broker that forwards the requests */
};

/* ---- unclean_plan.c ---- */

/* Order of struct unclean_row, for qsort and bsearch. */
int unclean_row_order(const void *a, const void *b);
/* The replica that the plan elects, or NULL. */
const Kvorum__ElectReplica *unclean_winner(const struct unclean_row *row);
/* Fill groups. Failures are reported on stderr and clear groups_complete. */
void unclean_find_groups(struct cli_client *c, struct kb_arena *arena, struct unclean_plan *plan);
void unclean_print_plan(const struct cli_args *args, const struct unclean_plan *plan);
void unclean_print_results(const struct cli_args *args, const struct unclean_plan *plan);
/* A new array. */
json_t *unclean_json(const struct unclean_plan *plan);

#endif
