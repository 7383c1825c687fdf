#ifndef NODE_LOG_INFO_H
#define NODE_LOG_INFO_H

#include "broker/node/peer/link.h"

/* Tell the controller what the local replicas of leaderless partitions hold (rule 4.13). It
 * responds before it returns, and leaves out the replicas that are not ready. */
void node_log_info_serve(struct node *n, const struct node_message *msg);

#endif
