#ifndef NODE_REQUEST_POSTPONE_H
#define NODE_REQUEST_POSTPONE_H

/* Postpones requests while their sender or this broker may be outdated. */

#include "broker/node/request/client.h"

/* Takes over a request that may have arrived late, after its client gave up on it (rule 10.10). The
 * request is dropped if its connection ends within a moment. Otherwise it is dispatched again, and
 * its node_request_connection is then above that of every other connection. rq must be the first
 * request in progress on its connection. */
void node_request_confirm_sender(struct node_request *rq);

/* Records that the request's connection commits offsets to this partition, which this broker
 * leads. */
void node_request_note_commit(struct node_request *rq, const struct node_partition *p);
/* Whether the connection's last commit to this partition came before the leadership went to another
 * broker and returned. */
bool node_request_missed_a_leader(const struct node_request *rq, const struct node_partition *p);

/* For the dispatcher. True: rq has been taken over, because its sender is not confirmed yet, or the
 * broker does not know yet what it has missed in a pause (rule 7.9). */
bool node_request_must_wait(struct node_request *rq);

#endif
