/* Pings show that a node is alive. They also carry the Raft leader's address, so that a node whose
 * voters are all outdated finds it through any peer (rule 11.6). */
#include "broker/node/peer/address_hint.h"
#include "broker/node/peer/private.h"
#include "coordinator/metadata/recover.h"
#include "proto/base/mutant.h"

static void add_leader_address(struct node *n, Kvorum__Ping *ping)
{
    const struct node_peer *leader = node_peer_find(n, ping->leader_id);
    if (ping->leader_id == n->config.node_id) {
        ping->leader_host = n->controller_listener->advertised_host;
        ping->leader_port = n->controller_listener->advertised_port;
    } else if (leader != NULL) {
        ping->leader_host = leader->host;
        ping->leader_port = leader->port;
    }
    ping->has_leader_port = ping->leader_host != NULL;
}

/* received: the ping that this one responds to, or NULL. A response gets one only if that has
 * hints, which a node without any outgoing link can get in no other way. */
static void send_ping(struct node_link *l, uint64_t sequence, const Kvorum__Ping *received)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__Ping body = KVORUM__PING__INIT;
    struct node_ping_hints hints;
    if (received != NULL)
        node_hints_respond(l->node, received, &hints, &body);
    if (received == NULL || !received->answer)
        node_hints_request(l->node, &hints, &body);
    else if (body.n_hints == 0)
        return;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_PING;
    m.ping = &body;
    body.has_answer = body.answer = received != NULL;
    body.has_sequence = sequence != 0;
    body.sequence = sequence;
    KC_SET(&body, leader_id, l->node->network->handler->quorum(l->node).leader_id);
    add_leader_address(l->node, &body);
    KC_SET(&body, commit_index, meta_image_last_index(l->node->image));
    node_link_send(l, &m, NULL);
}

void node_link_ping(struct node_link *l, uint64_t sequence)
{
    send_ping(l, sequence, NULL);
}

void node_link_report_receiving(struct node_link *l)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__Ping body = KVORUM__PING__INIT;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_PING;
    m.ping = &body;
    KC_SET(&body, receiving, true);
    node_link_send(l, &m, NULL);
}

void node_links_take_ping(struct node *n, const struct node_message *msg)
{
    const Kvorum__Ping *ping = msg->m->ping;
    if (ping->receiving) { /* such a ping carries nothing else */
        msg->link->receiving_ms = node_now(n);
        return;
    }
    n->network->ping_heard_ms = node_now(n);
    node_peer_names_controller(msg->peer, ping->has_leader_id ? ping->leader_id : -1);
    if (ping->commit_index > n->network->peers_index)
        n->network->peers_index = ping->commit_index;
    if (ping->commit_index > meta_image_last_index(n->image) &&
        !KB_MUTANT("leader-address-ignored"))
        node_peer_add_voter(n, ping->leader_id, ping->leader_host, (uint16_t)ping->leader_port);
    node_hints_take(n, ping);
    send_ping(msg->link, ping->answer ? 0 : ping->sequence, ping);
    if (ping->answer && ping->has_sequence)
        node_leader_proven(n, msg->peer, ping->sequence);
}

void node_peer_announce_leader(struct node_peer *p)
{
    struct node *n = p->node;
    struct node_link *data = node_peer_link(p, NODE_DATA);
    if (!p->voter && data != NULL && node_peer_link(p, NODE_CONTROL) == NULL &&
        n->network->handler->quorum(n).leader_id == n->config.node_id)
        node_link_ping(data, 0);
}
