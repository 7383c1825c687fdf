#ifndef NODE_QUORUM_ONLY_VOTER_H
#define NODE_QUORUM_ONLY_VOTER_H

#include <stdbool.h>

#include "proto/cluster/peer.pb-c.h"

struct node_quorum;

/* No leader can repair the metadata of a cluster's only voter, and with an outdated image it would
 * remove logs and apply former retention settings. If this node is such a voter and has lost
 * entries, this logs the files and returns true. The core must not start then, because it would bar
 * the node for good, even if the operator puts the files back.
 *
 * The lost entries may have added voters, so it returns false once another controller is heard. */
bool quorum_only_voter_waits(struct node_quorum *q);
/* An only voter is its own majority, and would raise the level to the floor at once. If that could
 * lock out running nodes, this returns true: for one session timeout, and then until each node that
 * has greeted it with an older release has done so with this one. The core must not start then. */
bool quorum_only_voter_listens(struct node_quorum *q);

/* In the committed voter set or in the newest one. The core must have started. */
bool quorum_has_one_voter(const struct node_quorum *q);
/* Takes an admitted peer's hello. If this node is the only voter and lacks the peer's last entry,
 * it exits before it sends that peer any entry (rule 5.10). */
void quorum_only_voter_hello(struct node_quorum *q, const Kvorum__PeerHello *h);

#endif
