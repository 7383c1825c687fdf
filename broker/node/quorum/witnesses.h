#ifndef NODE_QUORUM_WITNESSES_H
#define NODE_QUORUM_WITNESSES_H

/* The nodes of kvorum.bootstrap.wait.for. They are not in the voter list, but may be all that is
 * left of a cluster whose listed voters have lost their disks (rule 11.4). */

#include "broker/node/base/state.h"

struct quorum_witnesses;

/* Probes every witness until it responds, and links to those that have a cluster. all_empty runs
 * in a later event, once each has responded without one. The probes end when the node has a
 * cluster or stops. */
struct quorum_witnesses *quorum_witnesses_new(struct node *n, void (*all_empty)(struct node *));
bool quorum_witnesses_are_empty(const struct quorum_witnesses *w);
/* Must be called only when the node itself is freed. Accepts NULL, and returns NULL. */
struct quorum_witnesses *quorum_witnesses_free(struct quorum_witnesses *w);

#endif
