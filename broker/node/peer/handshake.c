/* The exchange of hellos that opens a link. */
#include <stdio.h>

#include "broker/node/peer/admission.h"
#include "broker/node/peer/discovery.h"
#include "broker/node/peer/private.h"
#include "broker/node/peer/shared_port.h"
#include "broker/node/peer/transport.h"
#include "broker/node/base/timeouts.h"
#include "broker/node/peer/floor.h"
#include "coordinator/metadata/floor.h"
#include "proto/base/mutant.h"

void node_link_send_hello(struct node_link *l, const char *refusal)
{
    struct node_hello h;
    node_hello_fill(l->node, l->purpose, &h);
    KC_SET(&h.body, link_number, l->number);
    h.body.has_to_node_id = l->dialled;
    h.body.to_node_id = l->peer_id;
    h.body.refusal = kc_str(refusal);
    if (refusal != NULL)
        h.body.incarnation = l->node->process_id;
    else if (l->shared_port)
        node_shared_port_sign(l->node, l->peer_id, &h.body);
    node_link_send(l, &h.message, NULL);
}

/* Whether this node's own control link hears the peer, so that a hello on this other link is no
 * evidence. */
static bool is_heard_beside(const struct node_peer *p, const struct node_link *other)
{
    const struct node_link *l = p->dialled[NODE_CONTROL];
    return l != nullptr && l != other && l->state == NODE_LINK_OPEN &&
           node_now(p->node) - l->heard_ms < node_silence_ms(p->node);
}

/* A delayed hello may be that of the older process. Raft then takes a running peer for dead, and
 * only a new control link changes that (rule 7.2). */
static void renew_control_links(struct node_peer *p)
{
    struct node_link *links[] = {p->dialled[NODE_CONTROL], p->accepted[NODE_CONTROL]};
    for (size_t i = 0; i < sizeof(links) / sizeof(links[0]); i++) {
        if (links[i] != nullptr && links[i]->state == NODE_LINK_OPEN)
            kb_conn_close(links[i]->conn);
    }
}

/* What a valid hello says about its sender, on either side. */
static void peer_learn(struct node_peer *p, struct node_link *l, const Kvorum__PeerHello *h)
{
    uint64_t former = p->incarnation;
    l->peer_id = p->id;
    l->peer_incarnation = h->incarnation;
    l->peer_broker_epoch = h->broker_epoch;
    l->peer_founding_id = h->founding_id;
    p->supported = l->peer_supported = node_hello_supported(h);
    memcpy(l->peer_directory.bytes, h->directory_id.data, sizeof(l->peer_directory.bytes));
    KB_ASSERT(l->state == NODE_LINK_HELLO);
    l->state = NODE_LINK_OPEN;
    l->heard_ms = node_now(l->node);
    l->hello_took_ms = l->heard_ms - l->opened_ms;
    p->heard_ms = l->heard_ms;
    if (!p->has_directory || !kb_uuid_equal(&p->directory, &l->peer_directory))
        p->directory_since_ms = p->heard_ms;
    p->directory = l->peer_directory;
    p->has_directory = true;
    p->wants_vote = h->voter;
    (void)snprintf(p->console_url, sizeof(p->console_url), "%s",
                   h->console_url != NULL ? h->console_url : "");
    p->blank = h->cluster_id == NULL;
    if (former != 0 && former != h->incarnation && !p->dead && !is_heard_beside(p, l) &&
        (p->closed_ms != 0 || p->fell_silent)) {
        node_peer_judge_dead(p, "new_incarnation");
        if (l->purpose == NODE_DATA)
            renew_control_links(p);
    }
    if (former != h->incarnation) /* the grace timer was for the peer's former process */
        kb_timer_cancel(p->grace);
    p->incarnation = h->incarnation;
    p->dead = false;
    node_discovery_hello(p->node, h);
    p->node->network->handler->hello(p->node, p, h);
}

/* ---- the side that accepted ---- */

static void refuse(struct node_link *l, const char *why)
{
    kb_log_rate_warn(&l->node->link_rate, node_now(l->node), "link",
                     "event=hello_refused peer=%d why=\"%s\"", l->peer_id, why);
    node_link_send_hello(l, why);
    kb_conn_close_after_send(l->conn);
}

/* Rules 1.3 and 1.4: which of two links of one broker is served. NULL = the new one. */
static const char *displacement_refusal(struct node_peer *p, const Kvorum__PeerHello *h,
                                        uint64_t now_ms)
{
    struct node_link *control = p->accepted[NODE_CONTROL];
    bool control_lives = control != NULL && control->state == NODE_LINK_OPEN &&
                         now_ms - control->heard_ms < node_silence_ms(p->node);
    if (control_lives && control->peer_incarnation != h->incarnation &&
        !KB_MUTANT("second-process-displaces-first"))
        return "another process with this node.id is connected. Give each node its own id";
    struct node_link *same = p->accepted[h->purpose];
    if (same != NULL && same->peer_incarnation == h->incarnation && same->number >= h->link_number)
        return "a newer connection from this node is open";
    return NULL;
}

static void accept_hello(struct node_link *l, const Kvorum__PeerHello *h)
{
    struct node *n = l->node;
    char text[NODE_HELLO_REFUSAL_SIZE];
    if (h->has_to_node_id && h->to_node_id == NODE_HELLO_PROBE) {
        node_link_send_hello(l, "a probe");
        kb_conn_close_after_send(l->conn);
        return;
    }
    /* Such a hello can stop a node, so both sides prove who they are before it is refused. */
    bool crosses = !l->shared_port && node_hello_crosses_recovery(n, h);
    const char *why = crosses ? NULL : node_hello_refusal(n, h, text);
    l->peer_id = h->has_node_id ? h->node_id : -1;
    if (why == NULL && node_peer_admission_defer(l, h))
        return;
    if (why == NULL)
        why = node_peer_admission_refusal(l, h, text);
    if (why == NULL && crosses) {
        n->network->handler->crossed(n, h);
        why = node_hello_refusal(n, h, text);
    }
    if (why == NULL && node_peers_count(n) >= NODE_BROKERS_MAX &&
        node_peer_find(n, h->node_id) == NULL) {
        node_limit_hit(n, NODE_LIMIT_BROKERS, NODE_BROKERS_MAX, NULL);
        why = "too many brokers";
    }
    if (why != NULL) {
        refuse(l, why);
        return;
    }
    struct node_peer *p = node_peer_add(n, h->node_id);
    why = displacement_refusal(p, h, node_now(n));
    if (why != NULL) {
        refuse(l, why);
        return;
    }
    l->purpose = (enum node_purpose)h->purpose;
    l->conn->bulk = l->purpose == NODE_DATA;
    l->number = h->link_number;
    struct node_link *former = p->accepted[l->purpose];
    p->accepted[l->purpose] = l;
    if (former != NULL && !KB_MUTANT("replaced-link-served"))
        kb_conn_close(former->conn); /* what arrives on it from now on is void */
    peer_learn(p, l, h);
    node_link_send_hello(l, NULL);
    n->network->handler->opened(n, p, l);
}

void node_link_resume_hello(struct node_link *l, const Kvorum__PeerHello *h)
{
    KB_ASSERT(l->state == NODE_LINK_HELLO);
    if (!l->node->network->links_stopped)
        accept_hello(l, h);
}

/* ---- the side that dialled ---- */

void node_link_hello_failed(struct node_link *l, const char *why)
{
    struct node_peer *p = node_peer_find(l->node, l->peer_id);
    KB_ASSERT(l->dialled);
    (void)snprintf(p->refusal, sizeof(p->refusal), "%.250s", why);
    p->refusal_ms = node_now(l->node);
    kb_log_rate_warn(&l->node->link_rate, node_now(l->node), "link",
                     "event=hello_failed peer=%d why=\"%s\"", l->peer_id, p->refusal);
    kb_conn_close(l->conn);
}

static void dialled_hello(struct node_link *l, const Kvorum__PeerHello *h)
{
    struct node_peer *p = node_peer_find(l->node, l->peer_id);
    char text[NODE_HELLO_REFUSAL_SIZE];
    if (!l->shared_port && h->node_id == l->peer_id && node_hello_crosses_recovery(l->node, h) &&
        node_peer_admission_refusal(l, h, text) == NULL)
        l->node->network->handler->crossed(l->node, h);
    const char *why = node_hello_refusal(l->node, h, text);
    if (why == NULL && h->node_id != l->peer_id)
        why =
            "a node with another node id responds at this address. Check controller.quorum.voters";
    if (h->refusal != NULL)
        why = node_floor_is_refused(l->node, h) ? META_BELOW_FLOOR_TEXT : h->refusal;
    if (why == NULL)
        why = node_peer_admission_refusal(l, h, text);
    if (why != NULL) {
        node_link_hello_failed(l, why);
        return;
    }
    if (!l->shared_port)
        node_transport_works(l->node, l->listener);
    p->refusal_ms = 0;
    node_route_opened(p, l->purpose);
    peer_learn(p, l, h);
    if (l->purpose == NODE_CONTROL) {
        p->closed_ms = 0;
        p->refused = false;
        p->accepting = p->fell_silent = false;
        kb_timer_cancel(p->grace);
    }
    l->node->network->handler->opened(l->node, p, l);
}

void node_link_take_hello(struct node_link *l, Kvorum__PeerHello h)
{
    bool refusal = l->dialled && h.refusal != NULL;
    node_floor_note_hello(l->node, &h);
    if (l->state == NODE_LINK_OPEN || node_peer_admission_is_waiting(l) ||
        (l->shared_port && !refusal && !node_shared_port_verify(l->node, &h)))
        kb_conn_close(l->conn);
    else if (l->dialled)
        dialled_hello(l, &h);
    else
        accept_hello(l, &h);
}
