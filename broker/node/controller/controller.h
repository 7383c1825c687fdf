#ifndef NODE_CONTROLLER_H
#define NODE_CONTROLLER_H

/* The active controller. */

#include "broker/node/peer/link.h"
#include "broker/node/base/state.h"
#include "coordinator/metadata/controller.h"

/* The first entry of its own term is applied: make the speculative image. */
void node_controller_elected(struct node *n);
void node_controller_resigned(struct node *n);
void node_controller_message(
    struct node *n, const struct node_message *msg); /* Register, Heartbeat, AlterPartition, … */
void node_controller_link(struct node *n,
                          /* The peer's control link opened, closed or died. */
                          struct node_peer *peer);
void node_controller_tick(struct node *n, uint64_t now_ms, uint64_t gap_ms);
void node_controller_free(struct node *n);
/* Take a handler's result (released in any case), append its records as one batch, and when that is
 * committed and applied (without records: when all before is) call fn with result 0, or -KB_ECLOSED
 * when leadership was lost first. Negative at once: nothing was appended and fn is not called. */
typedef void node_command_fn(void *arg, int result, uint64_t index);
int node_controller_submit(struct node *n, struct meta_result *result, node_command_fn *fn,
                           void *arg);
/* The same for a client's command: without records it says what is so, and a controller that was
 * cut off and has a successor does not know. fn then runs when a majority has followed since. */
int node_controller_command(struct node *n, struct meta_result *result, node_command_fn *fn,
                            void *arg);
struct meta_controller *node_controller_get(struct node *n); /* NULL out of office */
void node_controller_heard(struct node *n, struct node_peer *p);

/* voters.c: a voter whose directory was lost is replaced by the one it has now (rule 11.3). */
void node_voters_tick(struct node *n, uint64_t now_ms);

#endif
