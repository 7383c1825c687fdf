#ifndef CLI_WEAKNESS_H
#define CLI_WEAKNESS_H

/* Finds, in one node's status, where a cluster survives fewer failures than its number of nodes
 * would allow. The status, the metrics and the commands that add voters share these rules. */

#include "broker/admin/report/cluster.h"

enum { CLI_VOTERS_MIN = 3 }; /* the smallest quorum that survives a failure */

/* Whether node b runs with the controller role and is not leaving, but is not a voter. */
bool cli_waits_for_vote(const Kvorum__StatusResponse *s, const Kvorum__StatusBroker *b);
/* How many of the nodes that wait for a vote must become voters for the quorum to survive a
 * failure. 0 if the quorum survives one already, if too few nodes are waiting, or if the controller
 * is about to restore a voter by itself. */
size_t cli_missing_voters(const Kvorum__StatusResponse *s);
/* Returns the best next voter among the nodes that wait for a vote, or NULL. `voters` are the
 * voters that will stay. A node in `excluded` is never chosen. */
const Kvorum__StatusBroker *cli_next_voter(const Kvorum__StatusResponse *s, const int32_t *voters,
                                           size_t voters_count, const int32_t *excluded,
                                           size_t excluded_count);
/* The number of registered nodes that can hold replicas. */
size_t cli_brokers_count(const Kvorum__StatusResponse *s);
/* Appends a sentence, and returns true, if voters are missing. */
bool cli_warn_of_weak_quorum(const Kvorum__StatusResponse *s, json_t *list);

#endif
