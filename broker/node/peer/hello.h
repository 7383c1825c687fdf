#ifndef NODE_HELLO_H
#define NODE_HELLO_H

/* The first message on a peer connection: what this node says about itself, and which peers it
 * accepts. */

#include "broker/node/base/state.h"
#include "broker/node/peer/link.h"

enum {
    NODE_HELLO_PROBE = -1, /* to_node_id of a hello that only asks who listens at an address */
    NODE_HELLO_REFUSAL_SIZE = 256,
    NODE_HELLO_KNOWN_MAX = 2 * NODE_VOTERS_MAX, /* the configured voters and those of the log */
};

/* This node's supported ranges in their wire form. Points into itself. */
struct node_wire_features {
    Kvorum__PeerFeature items[META_FEATURE_COUNT];
    Kvorum__PeerFeature *list[META_FEATURE_COUNT];
};
/* Returns the number of entries in ret->list. */
size_t node_wire_features_fill(const struct node_config *c, struct node_wire_features *ret);
/* Borrows the name. */
struct meta_feature node_wire_feature_read(const Kvorum__PeerFeature *f);

/* Points into itself and into the node: send it at once. Nothing needs freeing. */
struct node_hello {
    Kvorum__PeerMessage message;
    Kvorum__PeerHello body;
    Kvorum__PeerVoter voters[NODE_VOTERS_MAX];
    Kvorum__PeerVoter *voter_list[NODE_VOTERS_MAX];
    Kvorum__PeerVoter known[NODE_HELLO_KNOWN_MAX];
    Kvorum__PeerVoter *known_list[NODE_HELLO_KNOWN_MAX];
    struct node_wire_features features;
};
/* Sets everything but link_number, to_node_id and refusal. */
void node_hello_fill(struct node *n, enum node_purpose purpose, struct node_hello *ret);

/* Why this node does not talk to the sender of h, or NULL. The result is static or in text. */
const char *node_hello_refusal(const struct node *n, const Kvorum__PeerHello *h,
                               char text[NODE_HELLO_REFUSAL_SIZE]);
/* Likewise for the response to a probe, if its certificate cannot be of the node that h names. */
const char *node_hello_impostor(struct node *n, const struct kb_conn *conn,
                                const Kvorum__PeerHello *h, char text[NODE_HELLO_REFUSAL_SIZE]);
struct meta_supported node_hello_supported(const Kvorum__PeerHello *h);
/* Both this node's bootstrap id and the given one are known, and they differ. */
bool node_hello_is_other_founding(const struct node *n, uint64_t founding_id);
/* Whether hellos from this incarnation of the peer are refused, because node_peer_shun was called
 * for it. */
bool node_hello_is_shunned(const struct node *n, int32_t id, uint64_t incarnation);
/* A recovery has made the history of h's sender from the one with this bootstrap id. */
bool node_hello_replaces(const Kvorum__PeerHello *h, uint64_t founding_id);
/* h is refused only because one of the two nodes' histories has replaced the other. */
bool node_hello_crosses_recovery(const struct node *n, const Kvorum__PeerHello *h);

/* This id's entry in the configured voters, or NULL. */
const struct node_voter_config *node_configured_voter(const struct node *n, int32_t id);

#endif
