#include "broker/node/quorum/peers.h"

#include "broker/node/peer/liveness.h"
#include "broker/node/quorum/private.h"
#include "broker/node/base/timeouts.h"
#include "broker/node/quorum/freshness.h"

void node_peers_update(struct node *n)
{
    const struct meta_voter *voters = NULL;
    size_t count = meta_image_voters(n->image, &voters);
    bool trusted = quorum_addresses_trusted(n->quorum);
    for (size_t i = 0; i < meta_image_brokers_count(n->image); i++) {
        const struct meta_broker *b = meta_image_broker_at(n->image, i);
        if (b->id == n->config.node_id || b->peer_endpoints_count == 0)
            continue;
        (void)node_peer_add(n, b->id);
        if (trusted || quorum_addresses_is_current(n->quorum, b))
            node_peer_registered(n, b);
    }
    for (size_t i = 0; i < count; i++) {
        const struct meta_voter *v = &voters[i];
        const struct meta_broker *b = meta_image_broker(n->image, v->id);
        if (v->id == n->config.node_id)
            continue;
        bool only_address = trusted && (b == NULL || b->peer_endpoints_count == 0);
        const struct node_peer *p = node_peer_get(n, v->id, only_address ? v->host : NULL, v->port);
        if (p != NULL)
            node_peer_add_voter(n, p->id, p->host, p->port);
    }
}

void node_peers_met(struct node *n)
{
    if (!n->quorum->addresses.trusted)
        node_peers_update(n);
}

/* Otherwise any node that the configuration or a peer has named may be the way to the leader. */
static bool knows_current_voters(const struct node *n)
{
    const struct node_quorum *q = n->quorum;
    return node_image_is(n, NODE_IMAGE_LEASED) && q->applied >= q->voters_index &&
           q->applied >= node_peers_index(n) && meta_image_is_voter(n->image, q->leader.id);
}

void node_peers_prune(struct node *n)
{
    size_t cursor = 0;
    struct node_peer *p = NULL;
    if (!knows_current_voters(n))
        return;
    while ((p = node_peer_next(n, &cursor)) != NULL) {
        if (meta_image_is_voter(n->image, p->id))
            continue;
        if (p->voter)
            node_peer_drop_voter(p);
        if (p->host != NULL && meta_image_broker(n->image, p->id) == NULL)
            node_peer_drop_address(p);
    }
}

size_t node_peers_unreachable_voters(struct node *n, int32_t ret[NODE_VOTERS_MAX])
{
    const struct meta_voter *voters = NULL;
    size_t voters_count = meta_image_voters(n->image, &voters);
    size_t count = 0;
    for (size_t i = 0; i < voters_count && count < NODE_VOTERS_MAX; i++) {
        struct node_peer *p = node_peer_find(n, voters[i].id);
        bool reached = p != NULL && !p->dead && node_peer_link(p, NODE_CONTROL) != NULL &&
                       node_now(n) < p->heard_ms + node_silence_ms(n);
        if (!reached && voters[i].id != n->config.node_id)
            ret[count++] = voters[i].id;
    }
    return count;
}
