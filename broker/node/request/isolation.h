#ifndef NODE_REQUEST_ISOLATION_H
#define NODE_REQUEST_ISOLATION_H

/* Reading from an isolated leader (rule 10.7). Such a leader cannot tell whether its peers are gone
 * or have replaced it. So it offers its committed records to readers, and hides from each client
 * that needs more. */

#include "broker/node/request/client.h"

struct meta_partition;

/* This broker leads m, and may say so to rq's client although it is isolated. */
bool node_isolated_leader_serves(struct node_request *rq, const struct meta_partition *m);
/* Call when a Fetch has reached the end of such a partition. True: the response may be empty, which
 * shows the end to the reader. False: the connection has waited for new records for too long. */
bool node_isolated_fetch_may_wait(struct node_request *rq);
/* Call when a Fetch has found records. */
void node_isolated_fetch_progressed(struct node_request *rq);
/* Call when a Produce or Fetch gets NOT_LEADER_OR_FOLLOWER. */
void node_isolated_note_refusal(struct node_request *rq);

#endif
