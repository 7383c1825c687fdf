#ifndef NODE_PARTITION_HANDOVER_H
#define NODE_PARTITION_HANDOVER_H

/* A leader's part in a planned change of leader (rule 4.16). The leader stops acknowledging writes
 * that only it has, and reports when its followers have every acknowledged record. A stopping
 * broker does so for all its partitions. */

#include "broker/node/peer/link.h"

/* Begins the handovers that the controller asks for, and responds when they are complete or the
 * time is over. */
void node_handover_serve(struct node *n, const struct node_message *msg);
/* Whether a broker whose stop began at began_ms should still wait at now_ms. That is so while a
 * follower lacks acknowledged records, unless it has made no progress for NODE_HANDOVER_MS since
 * began_ms. */
bool node_handover_is_awaited(const struct node *n, uint64_t began_ms, uint64_t now_ms);
/* Frees the handover requests that still wait, without responding to them. */
void node_handover_waits_free(struct node *n);

#endif
