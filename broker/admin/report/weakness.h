#ifndef CLI_WEAKNESS_H
#define CLI_WEAKNESS_H

/* Where a cluster survives fewer failures than its nodes allow, by one node's view. The status, the
 * metrics and the commands that give votes share these rules. */

#include "broker/admin/report/cluster.h"

enum { CLI_VOTERS_MIN = 3 }; /* that survive a failure */

/* It runs with the controller role and is not leaving, but has no vote. */
bool cli_waits_for_vote(const Kvorum__StatusResponse *s, const Kvorum__StatusBroker *b);
/* How many waiting nodes need a vote for the quorum to survive a failure. 0 if it does so already,
 * if too few are waiting, or if the controller is about to return a vote. */
size_t cli_missing_voters(const Kvorum__StatusResponse *s);
/* The waiting node that is the best next voter, or NULL. `voters` are those that will stay. It
 * never chooses one of `excluded`. */
const Kvorum__StatusBroker *cli_next_voter(const Kvorum__StatusResponse *s, const int32_t *voters,
                                           size_t voters_count, const int32_t *excluded,
                                           size_t excluded_count);
/* Registered nodes that can hold replicas. */
size_t cli_brokers_count(const Kvorum__StatusResponse *s);
/* Appends a sentence, and returns true, if voters are missing. */
bool cli_warn_of_weak_quorum(const Kvorum__StatusResponse *s, json_t *list);

#endif
