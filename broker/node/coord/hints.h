#ifndef COORD_HINTS_H
#define COORD_HINTS_H

/* Failover hints (rule 10.11). A kafkajs consumer keeps calling a dead coordinator until it
 * crashes, but looks for the new one when a Fetch gets NOT_LEADER_OR_FOLLOWER. A new coordinator
 * tells all brokers which members it has not heard from, and they fail one Fetch of each.
 *
 * Nothing here is replicated. A lost hint costs time, and a needless one could make a consumer
 * skip or repeat records. */

#include "broker/node/request/client.h"

/* Whether this partition of a Fetch request must fail as a hint. True once for each connection, and
 * every 2 s for a while if the member stays away. */
bool coord_hints_take(struct node_request *rq, struct kw_str topic, int32_t partition);
/* False if that cannot be true of any partition of this request. */
bool coord_hints_are_pending(struct node_request *rq);
/* Until when a Fetch response should wait, because a broker has just died and a hint may follow.
 * Monotonic ms; 0: it need not wait. */
uint64_t coord_hints_expected_until(struct node_request *rq);
/* Serves StrandedConsumers. */
void coord_hints_serve(struct node *n, const struct node_message *msg);

#endif
