#ifndef CLI_UNCLEAN_H
#define CLI_UNCLEAN_H

#include "broker/admin/report/client_text.h"

/* Unclean elections with a plan. */

struct cli_unclean_item {
    const char *topic;
    int32_t partition;
    int32_t node; /* the replica to elect; -1 = the best one */
};

/* Everything is borrowed for the call, and must not point into the client's metadata. */
struct cli_unclean {
    const struct cli_unclean_item *items; /* in any order; repetitions count once */
    size_t count;
    bool confirmed; /* the caller has asked the operator already */
};

/* 1 if a broker of Kvorum responds, and otherwise 0, as for Apache Kafka. -EACCES if the client
 * may not describe the cluster. Needs the client's metadata, and prints nothing. */
int cli_unclean_has_plans(struct cli_client *c, struct kb_arena *arena);

/* Show the plan, stop at --dry-run, ask, elect, and print the results. Partitions that have a
 * leader need nothing, so it can be repeated. Errors go to stderr; returns the exit code. With
 * -o json and ret not NULL, it prints no JSON, and *ret is a new array with one object per
 * partition, or NULL if there is no plan. */
int cli_unclean_elect(struct cli_client *c, struct kb_arena *arena, const struct cli_unclean *what,
                      json_t **ret);

#endif
