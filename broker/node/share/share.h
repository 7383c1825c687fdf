#ifndef NODE_SHARE_H
#define NODE_SHARE_H

/* Share groups' delivery state on this node. The APIs use session.h, leader.h and admin.h. */

#include "broker/node/peer/link.h"

#define NODE_SHARE_STATE_TOPIC "__share_group_state"

/* After coord_runtime_init. */
void node_share_init(struct node *n);
/* While the node is freed: stop before coord_runtime_free, and free after it. */
void node_share_stop(struct node *n);
void node_share_free(struct node *n);

/* Whether the feature levels allow share groups. */
bool node_share_enabled(const struct node *n);
size_t node_share_memory_bytes(const struct node *n);
void node_share_serve(struct node *n, const struct node_message *msg);

#endif
