#include "broker/node/peer/opinions.h"

#include "broker/node/base/agreement.h"

#define TIME_MS_MAX (INT64_MAX / 16) /* sums of a few times cannot overflow */

/* Brokers without a vote have only data links to each other. These messages are no calls, because
 * a response on the caller's data link would hide that its fetches get none. */
static struct node_link *link_to(struct node_peer *p)
{
    struct node_link *l = node_peer_link(p, NODE_CONTROL);
    return l != NULL ? l : node_peer_link(p, NODE_DATA);
}

static void send_opinion(struct node_peer *p, Kvorum__Opinion *body)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    struct node_link *l = link_to(p);
    m.body_case = KVORUM__PEER_MESSAGE__BODY_OPINION;
    m.opinion = body;
    body->has_asked_ms = body->has_asker = 1;
    if (l != NULL)
        node_link_send(l, &m, NULL);
}

static void ask(struct node *n, struct node_peer *p)
{
    Kvorum__Opinion request = KVORUM__OPINION__INIT;
    request.asker = n->incarnation;
    request.asked_ms = node_now(n);
    send_opinion(p, &request);
}

void node_opinions_tick(struct node *n)
{
    size_t cursor = 0;
    struct node_peer *p = NULL;
    while ((p = node_peer_next(n, &cursor)) != NULL) {
        if (link_to(p) != NULL && node_agreement_asks(n, p->id))
            ask(n, p);
    }
}

void node_opinions_link_open(struct node *n, struct node_peer *p)
{
    ask(n, p);
}

static void respond(struct node *n, struct node_peer *p, const Kvorum__Opinion *request)
{
    Kvorum__Opinion response = KVORUM__OPINION__INIT;
    struct node_opinion own;
    node_own_opinion(n, &own);
    response.asker = request->asker;
    response.asked_ms = request->asked_ms;
    KC_SET(&response, wall_ms, own.wall_ms);
    KC_SET(&response, jumped_ms, own.jumped_ms);
    response.settings = own.defaults.values;
    response.n_settings = own.has_defaults ? META_DELETION_KEYS : 0;
    send_opinion(p, &response);
}

static bool is_time(int64_t ms)
{
    return ms >= 0 && ms <= TIME_MS_MAX;
}

void node_opinions_serve(struct node *n, const struct node_message *msg)
{
    const Kvorum__Opinion *m = msg->m->opinion;
    if (!m->has_wall_ms) {
        respond(n, msg->peer, m);
        return;
    }
    struct node_opinion o = {.incarnation = msg->link->peer_incarnation,
                             .wall_ms = m->wall_ms,
                             .jumped_ms = m->jumped_ms,
                             .has_defaults = m->n_settings >= META_DELETION_KEYS};
    for (size_t i = 0; o.has_defaults && i < META_DELETION_KEYS; i++)
        o.defaults.values[i] = m->settings[i] >= 0 ? m->settings[i] : META_KEEP_ALL;
    if (m->asker == n->incarnation && m->asked_ms <= node_now(n) && is_time(o.wall_ms) &&
        is_time(o.jumped_ms))
        node_agreement_take(n, msg->peer->id, &o, node_now(n) - m->asked_ms);
}
