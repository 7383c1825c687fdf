#ifndef NODE_PEER_PRIVATE_H
#define NODE_PEER_PRIVATE_H

/* State of the peer layer. */

#include "broker/node/peer/link.h"
#include "broker/node/base/state.h"

/* A link that owes a response for this long is replaced, because TCP's retransmissions have backed
 * off too far to notice the end of an outage. */
enum { NODE_SILENT_LINK_MS = 3000 };

struct node_network {
    const struct node_peer_handler *handler;
    struct kb_map peers; /* id -> struct node_peer */
    LIST_HEAD(, node_link) accepted_links;
    struct kb_listener *peer_listener;
    bool links_stopped;
    uint64_t pinged_ms;
    uint64_t ping_heard_ms;       /* of any peer; 0 = never */
    uint64_t controller_named_ms; /* by such a ping; 0 = never */
    uint64_t peers_index;         /* the furthest that the image of any has got, by their pings */
    uint64_t link_serial;
    struct kb_log_rate stranger_rate;   /* of refusals on the shared port */
    uint64_t proof_sequence;            /* of the last ping that asked for a sign of life */
    struct meta_levels required_levels; /* of every peer; as stored, so maybe below the floor */
    struct kb_map old_nodes;            /* floor.c: a set of ids */
    struct node_discovery *discovery;   /* NULL if the voters are configured with their ids */

    struct kb_map calls; /* rpc.c: request id -> struct node_pending_call */
    uint64_t call_id;    /* the last one */
    uint64_t data_calls; /* sent on data links so far; tests count fetches by it */
    unsigned sending;    /* depth of node_call_send, in which no call may complete */

    struct kb_log_rate login_rate; /* login.c */
    uint64_t decoy_secret;         /* makes the salts of unknown users; 0 until the first login */
    uint64_t refusing_since_ms;    /* admission.c; 0 = it has refused no node lately */
    uint64_t refused_ms;
    bool voters_use_tls; /* transport.c */
    bool transport_decided;
};

/* A ping of this peer names leader_id, or -1, as the active controller. */
void node_peer_names_controller(struct node_peer *p, int32_t leader_id);
/* Each tick, and when our data link to p closes: judge it by the data that it carries (4.8). */
void node_data_link_watch(struct node_peer *p, const struct node_link *l, uint64_t now_ms);
void node_data_link_closed(struct node_peer *p, const struct node_link *l);
void node_leader_proven(struct node *n, struct node_peer *p, uint64_t sequence);
/* sequence 0: only a sign of life of ours; else the answer to it is node_leader_proven's. */
void node_link_ping(struct node_link *l, uint64_t sequence);
/* Tell the leader that its large response is still arriving (rule 3.9). */
void node_link_report_receiving(struct node_link *l);
/* If this node leads, tell a broker that has not connected to it: it may not know of this voter. */
void node_peer_announce_leader(struct node_peer *p);

/* link.c */
void node_links_close(struct node *n); /* all of them; they are dialled again */
void node_peer_judge_dead(struct node_peer *p, const char *why); /* rule 7.2; static text */

/* handshake.c. refusal is NULL unless this side will not talk. */
void node_link_send_hello(struct node_link *l, const char *refusal);
void node_link_take_hello(struct node_link *l, Kvorum__PeerHello h);
/* Decide on the hello that admission.c has deferred. */
void node_link_resume_hello(struct node_link *l, const Kvorum__PeerHello *h);
/* Close a dialled link that is not open, and keep the reason for `status`. */
void node_link_hello_failed(struct node_link *l, const char *why);

/* route.c */
struct node_dial_address {
    const char *host; /* borrowed from the peer or the configuration */
    uint16_t port;
};
/* Where the next connection of this purpose goes. p->host must be known. */
struct node_dial_address node_route_address(const struct node_peer *p, enum node_purpose purpose);
/* Whether the address from node_route_address is neither the peer's first address nor a hint that
 * has worked. */
bool node_route_is_guess(const struct node_peer *p, enum node_purpose purpose);
/* The peer's host or port has changed. */
void node_route_drop_hint(struct node_peer *p);
/* The connection closed before its hello was accepted: note why, and try the next address. */
void node_route_failed(struct node_peer *p, enum node_purpose purpose, enum kb_close_reason reason);
void node_route_opened(struct node_peer *p, enum node_purpose purpose);
/* This node no longer tries to connect. */
void node_route_forget(struct node_peer *p, enum node_purpose purpose);

/* rpc.c: complete the call that m responds to; complete all calls without a response. */
void node_link_take_answer(struct node_link *l, const Kvorum__PeerMessage *m,
                           struct kb_block *frame, struct kb_view payload);
void node_link_fail_calls(struct node_link *l);
/* Serve a peer's message, or close its link if the table does not allow it. */
void node_message_dispatch(struct node *n, const struct node_message *msg);

#endif
