#ifndef NODE_PEER_LIVENESS_H
#define NODE_PEER_LIVENESS_H

/* What the links show about whether another broker is alive (rules 4.8, 10.5). */

#include "broker/node/peer/link.h"
#include "broker/node/base/state.h"

enum { NODE_HOLD_MS = 400 }; /* longest delay of a response that waits for the controller */

/* Our link to this leader closed and the controller may still replace it: do not name it before
 * *ret_until_ms. */
bool node_leader_held(struct node *n, int32_t leader, uint64_t *ret_until_ms);
/* Whether the leader's process is dead by rule 7.2, and the controller has not disagreed. The
 * caller then responds with LEADER_NOT_AVAILABLE. */
bool node_leader_dead(struct node *n, int32_t leader);
/* Whether the leader was fenced within the last second, after its link had closed. A broker that
 * only fell silent does not count, because clients give up what they sent to it only when Metadata
 * no longer lists it. */
bool node_leader_just_replaced(struct node *n, int32_t leader);
/* When the latest failover after a closed link ends: after_ms after the broker was fenced, or else
 * after the hold of node_leader_held. 0 if there was none. */
uint64_t node_failover_until(struct node *n, uint64_t after_ms);
/* No peer is heard, and for so short a time that the clients are still failing over. */
bool node_just_lost_all_peers(struct node *n);
/* This leader lives or lived after the node's proof_sequence was since: it answered a ping that was
 * sent later. If not, one is on its way: holds run again when it is answered. false also for
 * ourselves, and when no link to it is open (then the two others here decide). A client can hear
 * of a leader's end before we do; its question must not be answered from before that end. */
bool node_leader_unproven(struct node *n, int32_t leader, uint64_t since);
/* The value to pass as `since` for a request that arrives now. */
uint64_t node_proof_sequence(const struct node *n);
/* A ping of some peer has just arrived. */
bool node_hears_peers(const struct node *n);
/* A peer has just reported that it knows an active controller. */
bool node_peers_have_controller(struct node *n);
/* A link to this broker closed: its leaderships are in doubt until the controller decides. */
void node_peer_suspect(struct node *n, int32_t id);
/* Ends the doubt about the peer's leaderships, because its data link is open again. */
void node_peer_clear_suspicion(struct node_peer *p);
/* The image changed: forget the suspicion of brokers that are now fenced. */
void node_liveness_applied(struct node *n);
/* Fill ids[NODE_BROKERS_MAX] with the peers whose data link carries nothing. Returns their number.
 */
size_t node_dead_links(struct node *n, int32_t *ids, uint64_t now_ms);
/* The same for the live brokers without a vote that refuse their data link. A separate controller
 * has no such links, so heartbeats tell it. */
size_t node_refusing_peers(struct node *n, int32_t *ids);

/* The highest metadata index that a peer has reported in a ping. */
uint64_t node_peers_index(const struct node *n);

#endif
