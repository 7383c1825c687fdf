#ifndef NODE_DIRECTORIES_H
#define NODE_DIRECTORIES_H

/* Opens and closes the node's directories, and keeps their roster (base/roster.h). */

#include "broker/node/base/state.h"

/* opened runs once. With result 0 each directory is online or has failed, the quorum has its log,
 * and the partitions are being recovered. Otherwise it takes the reason. */
typedef void node_directories_fn(struct node *n, int result, char *reason);
void node_directories_open(struct node *n, node_directories_fn *opened);
void node_directories_tick(struct node *n, uint64_t now_ms);
/* Call when all logs are closed. done does not wait for a directory that has failed. */
void node_directories_close(struct node *n, void (*done)(struct node *n));
/* Only when the environment delivers no more events. */
void node_directories_free(struct node *n);

#endif
