#ifndef NODE_PARTITION_HANDOVER_H
#define NODE_PARTITION_HANDOVER_H

/* A leader's part in a planned move (rule 4.16): it stops acknowledging alone, and says when its
 * followers have every acknowledged record. A stopping broker does so for all its partitions. */

#include "broker/node/peer/link.h"

/* Begins the handovers that the controller asks for, and responds when they are complete or the
 * time is over. */
void node_handover_serve(struct node *n, const struct node_message *msg);
/* For a stopping broker: whether that holds for every partition that it leads. */
bool node_handover_is_complete(const struct node *n);
/* Drops the requests that still wait. */
void node_handover_waits_free(struct node *n);

#endif
