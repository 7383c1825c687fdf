#ifndef NODE_PEER_FLOOR_H
#define NODE_PEER_FLOOR_H

/* Keeps a node out of a running cluster that is below the floor (coordinator/metadata/floor.h).
 *
 * A hello does not say at which level its sender's cluster is. So a node whose own log is below the
 * floor announces the floor as its minimum, and the old nodes refuse it unless theirs has reached
 * it. Any other node announces no minimum, because it must accept a node of the previous release
 * whose log is empty or behind. */

#include "broker/node/base/state.h"

/* By the image and the metadata log, committed or not. Also true of an empty data directory. */
bool node_floor_is_below(const struct node *n);
void node_floor_reached(struct node *n);
/* A truncation has removed the record that raised the level. */
void node_floor_lost(struct node *n);

/* Takes every hello, also one that is refused: an old node ends the handshake before either side
 * has proved who it is. So a hello may only keep this node out, or withdraw an earlier one. */
void node_floor_note_hello(struct node *n, const Kvorum__PeerHello *h);
/* Whether h refuses this node for its minimum. The old release's own text misleads then, because it
 * asks to upgrade this node. */
bool node_floor_is_refused(const struct node *n, const Kvorum__PeerHello *h);
/* A node of this cluster whose last hello came from an older release, or -1. Only hellos that
 * arrived while the log was below the floor count. */
int32_t node_floor_old_node(const struct node *n);
/* Logs why this node stays out, and shows it in status until the log reaches the floor. */
void node_floor_report(struct node *n, int32_t old_node_id);

#endif
