/* Links between brokers: dialling, accepting and closing them, and the evidence of rule 7.2. */
#include <stdio.h>

#include "broker/node/peer/address_hint.h"
#include "broker/node/peer/admission.h"
#include "broker/node/peer/frame.h"
#include "broker/node/peer/discovery.h"
#include "broker/node/peer/hello.h"
#include "proto/base/mutant.h"
#include "broker/node/peer/private.h"
#include "broker/node/peer/shared_port.h"
#include "broker/node/peer/transport.h"
#include "broker/node/base/timeouts.h"

enum {
    CONNECT_TIMEOUT_MS = 1000,
    PING_MS = 150,
    /* Short, because in a one-way outage TCP's retransmissions still bring pings now and then. */
    GAP_MS = 5 * PING_MS,
    HELLO_AGAIN_MS = 500, /* a broker without a vote asks whether the cluster is founded by now */
    REDIAL_FIRST_MS = 20,
    REDIAL_MAX_MS = 250,
    SEND_HIGH_BYTES = 4 << 20,
    FRAME_ARENA_BYTES = 32 << 20,
};

static void link_dial(struct node_peer *p, enum node_purpose purpose);

/* ---- peers -------------------------------------------------------------------------------------
 */

struct node_peer *node_peer_next(const struct node *n, size_t *cursor)
{
    return kb_map_next(&n->network->peers, cursor, NULL);
}

size_t node_peers_count(const struct node *n)
{
    return n->network->peers.count;
}

struct node_peer *node_peer_find(struct node *n, int32_t id)
{
    return kb_map_get(&n->network->peers, (uint64_t)(uint32_t)id);
}

static void redial_control(void *arg)
{
    link_dial(arg, NODE_CONTROL);
}

static void redial_data(void *arg)
{
    link_dial(arg, NODE_DATA);
}

void node_peer_judge_dead(struct node_peer *p, const char *why)
{
    if (p->dead)
        return;
    p->dead = true;
    kb_log_info("link", "event=peer_dead peer=%d why=%s", p->id, why);
    p->node->network->handler->dead(p->node, p, why);
}

/* Rule 7.2: silence after a closed link; the process is taken for dead when nothing accepted TCP
 * since. */
static void grace_over(void *arg)
{
    struct node_peer *p = arg;
    if (p->closed_ms == 0 || p->accepting)
        return;
    node_peer_judge_dead(p, "no_answer");
}

struct node_peer *node_peer_add(struct node *n, int32_t id)
{
    struct node_peer *p = node_peer_find(n, id);
    if (p != NULL)
        return p;
    p = kb_new(struct node_peer);
    p->node = n;
    p->id = id;
    p->voter = node_configured_voter(n, id) != NULL;
    p->redial[NODE_CONTROL] = kb_timer_new(n->env, redial_control, p);
    p->redial[NODE_DATA] = kb_timer_new(n->env, redial_data, p);
    p->grace = kb_timer_new(n->env, grace_over, p);
    (void)kb_map_put(&n->network->peers, (uint64_t)(uint32_t)id, p);
    return p;
}

struct node_peer *node_peer_get(struct node *n, int32_t id, const char *host, uint16_t port)
{
    struct node_peer *p = host != NULL ? node_peer_add(n, id) : node_peer_find(n, id);
    if (host != NULL && (p->host == NULL || strcmp(p->host, host) != 0 || p->port != port)) {
        (void)kb_free(p->host);
        p->host = kb_strdup(host);
        p->port = port;
        node_route_drop_hint(p);
        if (id != n->config.node_id) {
            for (int purpose = 0; purpose < NODE_PURPOSE_COUNT_; purpose++) {
                if (p->dialled[purpose] == NULL)
                    kb_timer_arm(p->redial[purpose], 0);
            }
        }
    }
    return p;
}

void node_peer_registered(struct node *n, const struct meta_broker *b)
{
    KB_ASSERT(b->peer_endpoints_count > 0);
    struct node_peer *p = node_peer_get(n, b->id, b->peer_endpoints[0].host,
                                        b->peer_endpoints[0].port);
    (void)kb_free(p->fallback_host);
    p->fallback_host = b->peer_endpoints_count > 1 ? kb_strdup(b->peer_endpoints[1].host) : NULL;
    /* A shared port is dialled only once this node is registered too. The attempt that was
     * given up for that reason is also due if the peer has got a controller listener since. */
    if (p->dialled[NODE_DATA] == NULL &&
        (node_shared_port_of(n, b->id) != NULL || !kb_timer_armed(p->redial[NODE_DATA])))
        kb_timer_arm(p->redial[NODE_DATA], 0);
}

void node_peer_add_voter(struct node *n, int32_t id, const char *host, uint16_t port)
{
    struct node_peer *p = node_peer_find(n, id);
    if (id < 0 || id == n->config.node_id || host == NULL ||
        (p == NULL && node_peers_count(n) >= NODE_BROKERS_MAX))
        return;
    if (p == NULL || p->host == NULL)
        p = node_peer_get(n, id, host, port);
    if (!p->voter)
        kb_timer_arm(p->redial[NODE_CONTROL], 0);
    p->voter = true;
}

struct node_link *node_peer_link(struct node_peer *p, enum node_purpose purpose)
{
    struct node_link *l = p->dialled[purpose];
    if (l != NULL && l->state == NODE_LINK_OPEN)
        return l;
    l = p->accepted[purpose];
    return l != NULL && l->state == NODE_LINK_OPEN ? l : NULL;
}

struct node_link *node_peer_link_by_serial(struct node_peer *p, uint64_t serial)
{
    for (int purpose = 0; purpose < NODE_PURPOSE_COUNT_; purpose++) {
        if (p->dialled[purpose] != NULL && p->dialled[purpose]->serial == serial)
            return p->dialled[purpose];
        if (p->accepted[purpose] != NULL && p->accepted[purpose]->serial == serial)
            return p->accepted[purpose];
    }
    return NULL;
}

/* ---- frames ---- */

static void link_close(struct node_link *l)
{
    if (l->conn != NULL)
        kb_conn_close(l->conn);
}

static void take_message(struct node_link *l, const Kvorum__PeerMessage *m, struct kb_block *frame,
                         struct kb_view payload)
{
    struct node_peer *p = l->peer_id >= 0 ? node_peer_find(l->node, l->peer_id) : NULL;
    if (m->body_case == KVORUM__PEER_MESSAGE__BODY_HELLO) {
        node_link_take_hello(l, *m->hello);
        return;
    }
    if (m->body_case == KVORUM__PEER_MESSAGE__BODY_LOGIN && l->state == NODE_LINK_HELLO) {
        node_peer_admission_take_login(l, m->login);
        return;
    }
    if (l->state != NODE_LINK_OPEN || p == NULL) {
        link_close(l);
        return;
    }
    if (!l->dialled && p->accepted[l->purpose] != l && !KB_MUTANT("replaced-link-served"))
        return; /* replaced: void (rule 1.4) */
    if (m->has_response_to) {
        node_link_take_answer(l, m, frame, payload);
        return;
    }
    uint64_t id = m->has_request_id ? m->request_id : 0;
    struct node_message message = {
        .reply = {.peer_id = p->id, .link_serial = l->serial, .request_id = id},
        .link = l,
        .peer = p,
        .m = m,
        .request_id = id,
        .frame = frame,
        .payload = payload,
    };
    node_message_dispatch(l->node, &message);
}

static void close_for_bad_frame(struct node_link *l, int error)
{
    kb_log_rate_warn(&l->node->link_rate, node_now(l->node), "link",
                     "event=bad_peer_frame peer=%d error=%s", l->peer_id, kb_err_name(error));
    link_close(l);
}

static void link_free(struct node_link *l);

/* Kafka's tools use the controller listener too (KIP-919). False: l is freed or closing. */
static bool is_from_node(struct node_link *l, struct kb_block *frame)
{
    struct node *n = l->node;
    l->may_be_client = false;
    if (n->network->handler->client(n, l->conn, l->remote_host, frame)) {
        LIST_REMOVE(l, accepted_links);
        link_free(l);
        return false;
    }
    if (!kb_conn_is_client_only(l->conn))
        return true;
    kb_log_rate_warn(&n->link_rate, node_now(n), "link",
                     "event=hello_refused peer=-1 host=%s why=\"its certificate has the wrong "
                     "purpose: a node needs one that is valid for server authentication\"",
                     l->remote_host);
    link_close(l);
    return false;
}

static void note_heard(struct node_link *l)
{
    uint64_t now_ms = node_now(l->node);
    /* Each direction has its own TCP backoff, so the peer may hear nothing until its timer fires.
     */
    uint64_t timer_ms = l->heard_ms + NODE_SILENT_LINK_MS;
    if (l->purpose == NODE_CONTROL && now_ms > l->heard_ms + GAP_MS)
        l->doubt_until_ms = (timer_ms > now_ms ? timer_ms : now_ms) + GAP_MS;
    l->heard_ms = now_ms;
}

/* If such a link closes, a timer at either end is the likely cause. That says nothing about the
 * peer's process (7.2). After an outage, the peer's last frames arrive just before its close. */
static bool is_silent(const struct node_link *l)
{
    uint64_t now_ms = node_now(l->node);
    return (now_ms > l->heard_ms + GAP_MS || now_ms < l->doubt_until_ms) &&
           !KB_MUTANT("outage-silent-link-is-evidence");
}

static void on_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
    struct node_link *l = user;
    if ((l->may_be_client && !is_from_node(l, frame)) || kb_conn_is_client_only(conn))
        return;
    struct kb_arena arena;
    Kvorum__PeerMessage *m = NULL;
    struct kb_view payload = {0};
    kb_arena_init(&arena, FRAME_ARENA_BYTES);
    bool has_check = node_frame_has_check(kb_view_of(frame->data, frame->size));
    int r = node_frame_read(kb_view_of(frame->data, frame->size), &arena, &m, &payload);
    if (r == 0 && l->checks && !has_check)
        /* Every frame on this link has a check, so a missing one means that a size field was
         * corrupted on the way. */
        r = -KB_ECORRUPT;
    l->checks = l->checks || has_check;
    l->header_checked = false;
    if (r < 0) {
        close_for_bad_frame(l, r);
    } else {
        note_heard(l);
        struct node_peer *p = l->peer_id >= 0 ? node_peer_find(l->node, l->peer_id) : NULL;
        if (p != NULL && l->state == NODE_LINK_OPEN)
            p->seen_ms = l->heard_ms;
        if (p != NULL && l->purpose == NODE_CONTROL && l->state == NODE_LINK_OPEN) {
            p->heard_ms = l->heard_ms;
            l->node->network->handler->heard(l->node, p);
        }
        take_message(l, m, frame, payload);
    }
    kb_arena_release(&arena);
}

/* ---- closing
 * ---------------------------------------------------------------------------------------- */

/* Whether the peer has connected to this node since this node's own link to it closed. The peer may
 * be at a new address, which it can register only if it does not count as dead. Once it has
 * registered, this node dials the right address. */
static bool has_returned(const struct node_peer *p)
{
    const struct node_link *l = p->accepted[NODE_CONTROL];
    const struct meta_broker *b = meta_image_broker(p->node->image, p->id);
    return node_hint_is_pending(p) || (l != NULL && l->opened_ms > p->closed_ms && !is_silent(l) &&
                                       (b == NULL || b->incarnation != l->peer_incarnation));
}

/* Our own control link closed: the only evidence there is (rule 7.2). */
static void control_evidence(struct node_peer *p, enum kb_close_reason reason, bool was_open)
{
    struct node *n = p->node;
    if (reason == KB_CLOSE_REFUSED) {
        p->refused = true;
        if (p->incarnation != 0 && (p->closed_ms != 0 || p->fell_silent) && !has_returned(p))
            node_peer_judge_dead(p, "refused");
        return;
    }
    if (was_open && reason == KB_CLOSE_PEER && !p->fell_silent) {
        p->closed_ms = node_now(n);
        p->accepting = false;
        kb_timer_arm(p->grace, n->config.times.link_grace);
    }
}

/* No control link is dialled to a broker without a vote. If it hangs before it dies, its own link
 * proves nothing, so only a data link can show that the process is gone. */
void node_peer_refuses(struct node *n, int32_t id)
{
    struct node_peer *p = node_peer_find(n, id);
    if (p != NULL && !p->voter && p->fell_silent && node_peer_link(p, NODE_CONTROL) == NULL)
        node_peer_judge_dead(p, "refused");
}

void node_peer_drop_voter(struct node_peer *p)
{
    p->voter = false;
    node_route_forget(p, NODE_CONTROL);
    /* Without another dial, this evidence would never be corrected (rule 7.2). Raft may
     * already take the peer for dead, and only a new control link changes that. */
    const struct node_link *own = p->dialled[NODE_CONTROL];
    bool lost = p->closed_ms != 0 ||
                (p->fell_silent && (own == NULL || own->state != NODE_LINK_OPEN));
    if (lost && p->accepted[NODE_CONTROL] != NULL)
        link_close(p->accepted[NODE_CONTROL]);
    p->closed_ms = 0;
    p->accepting = p->fell_silent = false;
    kb_timer_cancel(p->grace);
    if (p->dialled[NODE_CONTROL] != NULL)
        link_close(p->dialled[NODE_CONTROL]);
}

void node_peer_drop_address(struct node_peer *p)
{
    p->host = kb_free(p->host);
    p->fallback_host = kb_free(p->fallback_host);
    p->data_ms = 0;
    p->data_refused = false;
    node_route_drop_hint(p);
    node_route_forget(p, NODE_DATA);
    if (node_peer_link(p, NODE_CONTROL) == NULL) /* otherwise it is about to register */
        p->console_url[0] = '\0';
    if (p->dialled[NODE_DATA] != NULL)
        link_close(p->dialled[NODE_DATA]);
}

static void link_free(struct node_link *l)
{
    node_peer_admission_release(l);
    kb_map_release(&l->calls);
    (void)kb_free(l);
}

static void report_foreign_protocol(struct node *n, const struct kb_conn *conn)
{
    uint32_t size = 0;
    (void)kb_conn_partial_frame(conn, &size);
    const char *protocol = kb_foreign_protocol(size);
    if (protocol != NULL)
        kb_log_rate_warn(&n->link_rate, node_now(n), "link",
                         "event=bad_frame listener=%s why=\"the other side speaks %s, but this "
                         "listener is for Kvorum nodes and admin tools, %s\"",
                         n->controller_listener->name, protocol,
                         node_protocol_has_tls(n->controller_listener->protocol) ? "with TLS"
                                                                                 : "in plaintext");
}

/* A data link that ends as soon as it has opened counts as a failed attempt, because the next one
 * may end the same way. A control link is always dialled again at once (rule 7.2). */
static void schedule_redial(struct node_peer *p, const struct node_link *l, bool was_open)
{
    bool worked = was_open &&
                  (l->purpose == NODE_CONTROL || node_now(p->node) - l->opened_ms >= REDIAL_MAX_MS);
    uint32_t delay = worked ? 0 : p->redial_ms[l->purpose];
    p->redial_ms[l->purpose] = delay == 0 ? REDIAL_FIRST_MS
                                          : (delay * 2 > REDIAL_MAX_MS ? REDIAL_MAX_MS : delay * 2);
    kb_timer_arm(p->redial[l->purpose], delay);
}

static void judge_close(struct node_peer *p, const struct node_link *l, enum kb_close_reason reason)
{
    if (l->purpose == NODE_DATA) {
        if (l->dialled)
            node_data_link_closed(p, l);
    } else if (l->dialled || p->accepted[NODE_CONTROL] == l) {
        p->fell_silent = is_silent(l);
        /* The other end sees the same, and may be or become the controller. */
        if (!p->fell_silent && p->voter && reason != KB_CLOSE_LOCAL)
            node_note_looks_dead(p->node);
    }
}

static void on_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    struct node_link *l = user;
    struct node *n = l->node;
    struct node_peer *p = l->peer_id >= 0 ? node_peer_find(n, l->peer_id) : NULL;
    bool was_open = l->state == NODE_LINK_OPEN;
    if (reason == KB_CLOSE_BAD_FRAME)
        report_foreign_protocol(n, conn);
    l->state = NODE_LINK_CLOSED;
    l->conn = NULL;
    if (was_open && p != NULL)
        judge_close(p, l, reason);
    if (l->dialled) {
        KB_ASSERT(p != NULL);
        KB_ASSERT(p->dialled[l->purpose] == l);
        if (!was_open)
            node_route_failed(p, l->purpose, reason);
        if (!l->checks && !l->shared_port) /* no frame has arrived */
            node_transport_failed(n, l->listener, reason);
        p->dialled[l->purpose] = NULL;
        if (reason == KB_CLOSE_HANDSHAKE) {
            (void)snprintf(p->refusal, sizeof(p->refusal),
                           "TLS failed; see tls_handshake_failed in the logs of both");
            p->refusal_ms = node_now(n);
        }
        if (!n->network->links_stopped)
            schedule_redial(p, l, was_open);
        if (l->purpose == NODE_CONTROL && p->voter && (was_open || !l->elsewhere))
            control_evidence(p, reason, was_open);
        if (l->purpose == NODE_DATA)
            p->data_refused = reason == KB_CLOSE_REFUSED && p->data_ms != 0 && !l->elsewhere &&
                              !node_hint_is_pending(p);
        if (l->purpose == NODE_DATA && p->data_refused)
            node_peer_refuses(n, p->id);
    } else {
        LIST_REMOVE(l, accepted_links);
        if (p != NULL && p->accepted[l->purpose] == l)
            p->accepted[l->purpose] = NULL;
    }
    if (was_open)
        kb_log_debug("link", "event=link_closed peer=%d purpose=%d dialled=%d reason=%s",
                     l->peer_id, (int)l->purpose, (int)l->dialled, kb_close_reason_name(reason));
    node_link_fail_calls(l);
    if (was_open && p != NULL)
        n->network->handler->closed(n, p, l);
    link_free(l);
}

static void on_open(struct kb_conn *conn, void *user)
{
    struct node_link *l = user;
    struct node_peer *p = node_peer_find(l->node, l->peer_id);
    l->state = NODE_LINK_HELLO;
    l->opened_ms = node_now(l->node);
    if (l->purpose == NODE_DATA)
        p->data_refused = false;
    if (l->purpose == NODE_CONTROL && !l->elsewhere) {
        p->accepting = true;
        l->node->network->handler->connected(l->node, p);
    }
    node_link_send_hello(l, NULL);
}

static const struct kb_conn_handler link_handler = {
    .on_open = on_open,
    .on_frame = on_frame,
    .on_close = on_close,
};

static struct kb_conn_options link_options(struct node *n, enum node_purpose purpose)
{
    return (struct kb_conn_options){
        /* A batch that a leader took from a client comes in one piece. */
        .frame_bytes_max = purpose == NODE_DATA ? INT32_MAX : NODE_PEER_FRAME_BYTES_MAX,
        .send_high_bytes = SEND_HIGH_BYTES,
        .budget = purpose == NODE_DATA ? &n->data_budget : NULL,
        .control = purpose == NODE_CONTROL,
        .listener = n->controller_listener->name,
    };
}

static struct node_link *link_new(struct node *n, enum node_purpose purpose, bool dialled)
{
    struct node_link *l = kb_new(struct node_link);
    l->node = n;
    l->serial = ++n->network->link_serial;
    l->purpose = purpose;
    l->dialled = dialled;
    l->peer_id = -1;
    l->opened_ms = node_now(n);
    l->heard_ms = l->opened_ms;
    return l;
}

static void link_dial(struct node_peer *p, enum node_purpose purpose)
{
    struct node *n = p->node;
    if (n->network->links_stopped || p->id == n->config.node_id || p->host == NULL ||
        p->dialled[purpose] != NULL)
        return;
    if (purpose == NODE_CONTROL && !p->voter)
        return;
    const struct meta_endpoint *shared = purpose == NODE_DATA ? node_shared_port_of(n, p->id)
                                                              : NULL;
    if (shared != NULL && !node_shared_port_may_dial(n)) {
        node_route_forget(p, purpose);
        p->data_ms = 0;
        p->data_refused = false;
        return;
    }
    struct node_link *l = link_new(n, purpose, true);
    struct kb_conn_options options = link_options(n, purpose);
    struct node_dial_address to = node_route_address(p, purpose);
    l->listener = options.listener = shared != NULL ? node_shared_port_dial_listener(n, shared)
                                                    : node_transport_listener(n);
    l->peer_id = p->id;
    l->number = ++p->link_number[purpose];
    l->state = NODE_LINK_CONNECTING;
    l->shared_port = shared != NULL;
    l->elsewhere = node_route_is_guess(p, purpose);
    p->dialled[purpose] = l;
    l->conn = kb_env_connect(n->env, to.host, to.port, CONNECT_TIMEOUT_MS, &options, &link_handler,
                             l);
}

static struct node_link *link_accept(struct node *n, struct kb_conn *conn, const char *remote_host)
{
    struct node_link *l = link_new(n, NODE_CONTROL, false);
    (void)snprintf(l->remote_host, sizeof(l->remote_host), "%s", remote_host);
    l->state = NODE_LINK_HELLO;
    l->conn = conn;
    LIST_INSERT_HEAD(&n->network->accepted_links, l, accepted_links);
    kb_conn_set_handler(conn, &link_handler, l);
    return l;
}

static void on_accept(struct kb_conn *conn, const char *peer_host, uint16_t peer_port, void *arg)
{
    struct node *n = arg;
    (void)peer_port;
    if (n->network->links_stopped)
        kb_conn_close(conn);
    else
        link_accept(n, conn, peer_host)->may_be_client = true;
}

void node_links_adopt(struct node *n, struct kb_conn *conn, const char *remote_host,
                      struct kb_block *frame)
{
    struct node_link *l = link_accept(n, conn, remote_host);
    l->shared_port = true;
    kb_conn_make_link(conn, NODE_PEER_FRAME_BYTES_MAX, SEND_HIGH_BYTES);
    on_frame(conn, l, frame);
}

/* ---- the clock
 * ------------------------------------------------------------------------------------- */

/* A large frame may take longer than silence. One whose size has grown on the way would feed on
 * all that follow it, for days: its header tells. 0, or what is wrong with it. */
static int watch_partial_frame(struct node_link *l, uint64_t now_ms)
{
    uint32_t size = 0;
    struct kb_view begun = kb_conn_partial_frame(l->conn, &size);
    if (begun.size > l->partial_bytes)
        l->growing_ms = now_ms;
    /* Progress is reported only when a partial frame has grown, because a link that loses large
     * packets may still deliver the start of a frame. */
    if (l->purpose == NODE_DATA && l->dialled && l->partial_bytes != 0 &&
        begun.size != l->partial_bytes)
        node_link_report_receiving(l);
    l->partial_bytes = begun.size;
    if (l->header_checked)
        return 0;
    int r = node_frame_check_header(begun, size);
    if (r <= 0)
        return r;
    l->header_checked = true;
    return l->checks && !node_frame_has_check(begun) ? -KB_ECORRUPT : 0;
}

static void link_check(struct node_link *l, uint64_t now_ms)
{
    if (l->conn == NULL || l->state == NODE_LINK_CLOSED || l->state == NODE_LINK_CONNECTING)
        return;
    if (l->state == NODE_LINK_HELLO) {
        uint64_t timeout_ms = l->admission != NULL
                                  ? NODE_SECURED_HELLO_TIMEOUT_MS
                                  : node_transport_hello_timeout_ms(l->node, l->listener);
        if (now_ms - l->opened_ms > timeout_ms)
            link_close(l);
        return;
    }
    /* Only a hello tells of a cluster, and who waits for one takes no part in its founding. */
    bool waits = l->node->config.observer || l->node->network->peers_index > 0;
    if (l->dialled && waits && !l->node->network->handler->quorum(l->node).has_cluster &&
        now_ms - l->opened_ms > HELLO_AGAIN_MS + 2 * l->hello_took_ms) {
        link_close(l);
        return;
    }
    int r = watch_partial_frame(l, now_ms);
    if (r < 0) {
        close_for_bad_frame(l, r);
        return;
    }
    uint64_t since = l->heard_ms > l->owed_since_ms ? l->heard_ms : l->owed_since_ms;
    since = l->growing_ms > since ? l->growing_ms : since;
    bool owes = l->purpose == NODE_CONTROL || l->calls.count > 0;
    l->timed_out = owes && now_ms > since && now_ms - since > NODE_SILENT_LINK_MS;
    if (l->timed_out)
        link_close(l);
}

/* Silence does not count while this process is paused. Input may have come since it resumed. */
static void skip_pause(uint64_t *since_ms, uint64_t now_ms, uint64_t gap_ms)
{
    if (*since_ms != 0 && *since_ms < now_ms)
        *since_ms = *since_ms + gap_ms < now_ms ? *since_ms + gap_ms : now_ms;
}

static void link_skip_pause(struct node_link *l, uint64_t now_ms, uint64_t gap_ms)
{
    skip_pause(&l->heard_ms, now_ms, gap_ms);
    skip_pause(&l->owed_since_ms, now_ms, gap_ms);
    skip_pause(&l->polled_ms, now_ms, gap_ms);
}

void node_links_tick(struct node *n, uint64_t now_ms, uint64_t gap_ms)
{
    size_t cursor = 0;
    struct node_peer *p = NULL;
    struct node_link *l = NULL;
    bool pings = now_ms - n->network->pinged_ms >= PING_MS;
    node_discovery_tick(n, now_ms);
    node_peer_admission_tick(n, now_ms);
    while ((p = node_peer_next(n, &cursor)) != NULL) {
        skip_pause(&p->heard_ms, now_ms, gap_ms);
        skip_pause(&p->data_ms, now_ms, gap_ms);
        if (pings) {
            node_peer_announce_leader(p);
            node_hint_refresh(p);
        }
        for (int purpose = 0; purpose < NODE_PURPOSE_COUNT_; purpose++) {
            l = p->dialled[purpose];
            if (l == NULL)
                continue;
            link_skip_pause(l, now_ms, gap_ms);
            link_check(l, now_ms);
            if (purpose == NODE_DATA && l->state == NODE_LINK_OPEN)
                node_data_link_watch(p, l, now_ms);
            if (pings && purpose == NODE_CONTROL && l->state == NODE_LINK_OPEN)
                node_link_ping(l, 0);
        }
    }
    LIST_FOREACH(l, &n->network->accepted_links, accepted_links)
    {
        link_skip_pause(l, now_ms, gap_ms);
        link_check(l, now_ms);
    }
    if (pings)
        n->network->pinged_ms = now_ms;
}

/* ---- start and stop
 * --------------------------------------------------------------------------------- */

static bool on_full(void *node, size_t conns_max, const char *peer_host)
{
    node_limit_hit(node, NODE_LIMIT_DESCRIPTORS, conns_max, peer_host);
    return false;
}

void node_links_init(struct node *n, const struct node_peer_handler *handler)
{
    n->network = kb_new(struct node_network);
    n->network->handler = handler;
    LIST_INIT(&n->network->accepted_links);
}

bool node_links_stopped(const struct node *n)
{
    return n->network->links_stopped;
}

int node_links_start(struct node *n, char **ret_reason)
{
    const struct node_listener_config *c = n->controller_listener;
    struct kb_conn_options options = link_options(n, NODE_CONTROL);
    options.on_full = on_full;
    int r = c->unbound ? 0
                       : kb_env_listen(n->env, c->host, c->port, &options, on_accept, n,
                                       &n->network->peer_listener);
    if (r < 0) {
        *ret_reason = kb_asprintf("cannot listen on %s:%u for %s: %s", c->host, c->port, c->name,
                                  kb_err_text(r));
        return r;
    }
    if (!c->unbound)
        node_listener_bound(n, c, n->network->peer_listener);
    for (size_t i = 0; i < n->config.voters_count; i++) {
        const struct node_voter_config *v = &n->config.voters[i];
        if (v->id >= 0 && v->id != n->config.node_id)
            (void)node_peer_get(n, v->id, v->host, v->port);
    }
    return 0;
}

/* What its hello said would be refused now. */
static bool is_incompatible(const struct node_link *l)
{
    char why[META_FEATURE_TEXT_SIZE];
    return l->state == NODE_LINK_OPEN &&
           (node_hello_is_shunned(l->node, l->peer_id, l->peer_incarnation) ||
            node_hello_is_other_founding(l->node, l->peer_founding_id) ||
            !meta_supported_check(&l->peer_supported, l->peer_id,
                                  &l->node->network->required_levels, why));
}

void node_links_recheck(struct node *n)
{
    size_t cursor = 0;
    struct node_peer *p = NULL;
    while ((p = node_peer_next(n, &cursor)) != NULL) {
        for (int purpose = 0; purpose < NODE_PURPOSE_COUNT_; purpose++) {
            struct node_link *both[] = {p->dialled[purpose], p->accepted[purpose]};
            for (size_t i = 0; i < 2; i++) {
                if (both[i] != NULL && is_incompatible(both[i]))
                    link_close(both[i]);
            }
        }
    }
}

void node_peer_shun(struct node_peer *p)
{
    p->shunned = p->incarnation;
    node_links_recheck(p->node);
}

struct meta_levels node_required_levels(const struct node *n)
{
    return n->network->required_levels;
}

void node_links_require(struct node *n, const struct meta_levels *levels)
{
    if (memcmp(&n->network->required_levels, levels, sizeof(*levels)) == 0)
        return;
    n->network->required_levels = *levels;
    node_links_recheck(n);
}

void node_links_close(struct node *n)
{
    size_t cursor = 0;
    struct node_peer *p = NULL;
    struct node_link *l = NULL;
    while ((p = node_peer_next(n, &cursor)) != NULL) {
        for (int purpose = 0; purpose < NODE_PURPOSE_COUNT_; purpose++) {
            if (p->dialled[purpose] != NULL)
                link_close(p->dialled[purpose]);
        }
    }
    LIST_FOREACH(l, &n->network->accepted_links, accepted_links)
    link_close(l);
}

void node_links_stop(struct node *n)
{
    size_t cursor = 0;
    struct node_peer *p = NULL;
    n->network->links_stopped = true;
    node_discovery_stop(n);
    n->network->peer_listener = kb_listener_close(n->network->peer_listener);
    while ((p = node_peer_next(n, &cursor)) != NULL) {
        for (int purpose = 0; purpose < NODE_PURPOSE_COUNT_; purpose++)
            kb_timer_cancel(p->redial[purpose]);
        kb_timer_cancel(p->grace);
    }
    node_links_close(n);
}

static void drop_link(struct node_link *l)
{
    l->node->network->handler->dropped(l);
    link_free(l);
}

void node_links_free(struct node *n)
{
    size_t cursor = 0;
    struct node_peer *p = NULL;
    struct node_link *l = NULL;
    while ((l = LIST_FIRST(&n->network->accepted_links)) != NULL) {
        LIST_REMOVE(l, accepted_links);
        drop_link(l);
    }
    while ((p = node_peer_next(n, &cursor)) != NULL) {
        for (int purpose = 0; purpose < NODE_PURPOSE_COUNT_; purpose++) {
            if (p->dialled[purpose] != NULL)
                drop_link(p->dialled[purpose]);
            (void)kb_timer_free(p->redial[purpose]);
        }
        (void)kb_timer_free(p->grace);
        (void)kb_free(p->login_keys);
        (void)kb_free(p->host);
        (void)kb_free(p->fallback_host);
        (void)kb_free(p);
    }
    kb_map_release(&n->network->peers);
    kb_map_release(&n->network->old_nodes);
    KB_ASSERT(n->network->calls.count == 0);
    kb_map_release(&n->network->calls);
    node_discovery_free(n);
    (void)kb_listener_close(n->network->peer_listener);
    n->network = kb_free(n->network);
}
