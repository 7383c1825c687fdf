#include "broker/node/peer/admission.h"

#include <stdio.h>

#include "broker/node/base/notices.h"
#include "broker/node/peer/address_check.h"
#include "broker/node/peer/certificates.h"
#include "broker/node/peer/login.h"
#include "broker/node/peer/private.h"
#include "broker/node/peer/transport.h"
#include "proto/base/mutant.h"

#define REFUSED_NOTICE "peer-refused"

enum {
    LOGIN_FRAME_BYTES = 8 << 10,
    HELLO_ARENA_BYTES = 4 << 20,
    NOTICE_AFTER_MS = 2000, /* nodes that start together may refuse each other briefly */
    NOTICE_KEPT_MS = 5000,
    NOTICE_KEY_SIZE = 40,
};

struct node_peer_admission {
    struct kb_buf hello; /* packed, while it is deferred */
    struct node_peer_login *login;
    struct node_address_check *check;
    bool address_passed;
    bool has_notice;
};

static struct node_peer_admission *admission_of(struct node_link *l)
{
    if (l->admission == NULL)
        l->admission = kb_new(struct node_peer_admission);
    return l->admission;
}

static const struct node_peer_security *security_of(const struct node_link *l)
{
    return node_peer_security_of(&l->node->config);
}

/* ---- which login a link needs ---- */

/* A dedicated controller has no inter-broker settings. Its claim is believed unless the image knows
 * better, because a link that is admitted on that claim serves no replication. */
static bool is_dedicated_controller(const struct node *n, const Kvorum__PeerHello *h)
{
    const struct meta_broker *b = meta_image_broker(n->image, h->node_id);
    return h->controller_only && (b == NULL || b->controller_only);
}

static bool replicates(const struct node_link *l, const Kvorum__PeerHello *h)
{
    uint32_t purpose = l->dialled ? (uint32_t)l->purpose : h->purpose;
    return purpose == NODE_DATA && !l->node->config.controller_only &&
           !is_dedicated_controller(l->node, h);
}

/* NODE_REALMS if it needs none. */
static enum node_realm_id realm_of(const struct node_link *l, const Kvorum__PeerHello *h)
{
    const struct node_realm *realms = security_of(l)->realms;
    if (realms[NODE_REALM_INTER_BROKER].listener != NULL && (l->shared_port || replicates(l, h)))
        return NODE_REALM_INTER_BROKER;
    if (realms[NODE_REALM_CONTROLLER].listener != NULL && !l->shared_port)
        return NODE_REALM_CONTROLLER;
    return NODE_REALMS;
}

static bool can_request(const struct node_link *l, const Kvorum__PeerHello *h,
                        enum node_realm_id realm)
{
    return (h->login_realms & node_peer_login_offer(l->node) & 1U << realm) != 0;
}

/* ---- deferring the hello of an accepted link ---- */

static void resume(struct node_link *l)
{
    struct kb_arena arena;
    ProtobufCMessage *h = NULL;
    kb_arena_init(&arena, HELLO_ARENA_BYTES);
    int r = kc_unpack(&kvorum__peer_hello__descriptor, &arena, ks_view(&l->admission->hello),
                      KC_FRAME_BYTES_MAX, &h);
    kb_buf_release(&l->admission->hello);
    if (r == 0)
        node_link_resume_hello(l, (const Kvorum__PeerHello *)h);
    else
        kb_conn_close(l->conn);
    kb_arena_release(&arena);
}

static void on_address_checked(struct node_link *l, bool passed)
{
    l->admission->address_passed = passed;
    resume(l);
}

static void begin_address_check(struct node_link *l, const Kvorum__PeerHello *h)
{
    enum node_certificate_verdict v = node_certificate_judge(l, h->node_id, h->advertised_host);
    if (v == NODE_CERTIFICATE_IF_SERVED)
        l->admission->check = node_address_check_voter(l, node_peer_find(l->node, h->node_id),
                                                       on_address_checked);
    else if (v == NODE_CERTIFICATE_IF_ORIGIN)
        l->admission->check = node_address_check_origin(l, h->advertised_host, on_address_checked);
}

bool node_peer_admission_defer(struct node_link *l, const Kvorum__PeerHello *h)
{
    KB_ASSERT(!l->dialled);
    if (l->admission != NULL)
        return false;
    struct node_peer_admission *a = admission_of(l);
    enum node_realm_id realm = realm_of(l, h);
    /* The controller's credentials are at least as strong as the brokers'. */
    if (realm == NODE_REALM_INTER_BROKER && !l->shared_port && !can_request(l, h, realm))
        realm = NODE_REALM_CONTROLLER;
    if (realm != NODE_REALMS && can_request(l, h, realm)) {
        kb_conn_set_limits(l->conn, LOGIN_FRAME_BYTES, NULL);
        a->login = node_peer_login_request(l, realm);
    } else {
        begin_address_check(l, h);
    }
    if (a->login == NULL && a->check == NULL)
        return false;
    (void)kc_pack(&a->hello, &h->base);
    return true;
}

bool node_peer_admission_is_waiting(const struct node_link *l)
{
    return l->admission != NULL && l->admission->hello.size > 0;
}

/* ---- login messages ---- */

/* A proof allows guessing the password offline, so a wrong certificate gets none. */
static void begin_login(struct node_link *l, const Kvorum__PeerLogin *request)
{
    struct node_peer *p = node_peer_find(l->node, l->peer_id);
    char text[NODE_HELLO_REFUSAL_SIZE];
    if (node_certificate_judge(l, p->id, NULL) == NODE_CERTIFICATE_WRONG) {
        node_link_hello_failed(l, node_certificate_refusal(l, p->id, text));
        return;
    }
    if (p->login_keys == NULL)
        p->login_keys = kb_new_array(struct ks_key_cache, NODE_REALMS);
    admission_of(l)->login = node_peer_login_begin(l, request, p->login_keys);
    if (l->admission->login == NULL)
        node_link_hello_failed(l, "it asks for a login that this node has not offered");
}

void node_peer_admission_take_login(struct node_link *l, const Kvorum__PeerLogin *m)
{
    struct node_peer_login *login = l->admission != NULL ? l->admission->login : NULL;
    KB_ASSERT(l->state != NODE_LINK_OPEN);
    if (login == NULL && l->dialled) {
        begin_login(l, m);
        return;
    }
    enum node_login_state state = login != NULL ? node_peer_login_step(login, m)
                                                : NODE_LOGIN_INVALID;
    if (state == NODE_LOGIN_INVALID) {
        kb_conn_close(l->conn);
    } else if (state != NODE_LOGIN_RUNNING && !l->dialled) {
        kb_conn_set_limits(l->conn, NODE_PEER_FRAME_BYTES_MAX, NULL);
        resume(l);
    }
}

/* ---- the decision ---- */

static bool has_login(const struct node_link *l, enum node_login_state state)
{
    return l->admission->login != NULL && node_peer_login_state(l->admission->login) == state;
}

static const char *login_refusal(const struct node_link *l, const Kvorum__PeerHello *h,
                                 char text[NODE_HELLO_REFUSAL_SIZE])
{
    const struct node_realm *realm = &security_of(l)->realms[realm_of(l, h)];
    int32_t own_id = l->node->config.node_id;
    if (l->admission->login != NULL)
        (void)snprintf(text, NODE_HELLO_REFUSAL_SIZE,
                       "the SASL login on listener %.40s failed: the password is wrong, or the "
                       "user is not a node's. Compare the JAAS settings, and see peer_login_failed "
                       "in the log of node %d",
                       node_peer_login_realm(l->admission->login)->listener,
                       l->dialled ? h->node_id : own_id);
    else if (realm->user == NULL)
        (void)snprintf(text, NODE_HELLO_REFUSAL_SIZE,
                       "node %d admits no other node, because it has no credentials for listener "
                       "%.40s",
                       own_id, realm->listener);
    else
        (void)snprintf(text, NODE_HELLO_REFUSAL_SIZE,
                       "node %d requires a SASL login on listener %.40s, and node %d has none. To "
                       "move a running cluster to SASL, see kvorum.peer.sasl.mode",
                       own_id, realm->listener, h->node_id);
    return text;
}

static void notice_key(const struct node_link *l, char key[NOTICE_KEY_SIZE])
{
    (void)snprintf(key, NOTICE_KEY_SIZE, "peer-login:%d", l->peer_id);
}

/* The operator must learn of it before logins become the only way in. */
static void report_needless_failure(struct node_link *l, const char *why)
{
    char key[NOTICE_KEY_SIZE];
    notice_key(l, key);
    l->admission->has_notice = true;
    if (node_notice_set(l->node, key, NODE_NOTICE_WARNING,
                        "node %d admits this node without a login, although %s.", l->peer_id, why))
        kb_log_warn("link", "event=admitted_without_login peer=%d why=\"%s\"", l->peer_id, why);
}

static const char *decide(struct node_link *l, const Kvorum__PeerHello *h,
                          char text[NODE_HELLO_REFUSAL_SIZE])
{
    enum node_login_mode mode = security_of(l)->mode;
    enum node_certificate_verdict v = node_certificate_judge(l, h->node_id, h->advertised_host);
    bool logged_in = has_login(l, NODE_LOGIN_SUCCEEDED);
    if (KB_MUTANT("failed-peer-login-admitted") && has_login(l, NODE_LOGIN_FAILED))
        logged_in = true;
    bool lacks_login = realm_of(l, h) != NODE_REALMS && !logged_in;
    if (v == NODE_CERTIFICATE_WRONG)
        return node_certificate_refusal(l, h->node_id, text);
    if (lacks_login && mode != NODE_LOGIN_OPTIONAL &&
        (mode == NODE_LOGIN_REQUIRED || v != NODE_CERTIFICATE_BOUND))
        return login_refusal(l, h, text);
    bool conditional = v == NODE_CERTIFICATE_IF_SERVED || v == NODE_CERTIFICATE_IF_ORIGIN ||
                       v == NODE_CERTIFICATE_IF_LOGIN;
    if (conditional && !logged_in && !l->admission->address_passed)
        return node_certificate_refusal(l, h->node_id, text);
    if (l->dialled && !l->shared_port &&
        node_transport_is_for_controllers_only(l->node, l->listener) &&
        !is_dedicated_controller(l->node, h)) {
        node_transport_failed(l->node, l->listener, KB_CLOSE_PEER);
        return "it is a broker and does not use TLS, unlike this node's inter-broker listener";
    }
    if (lacks_login && l->dialled && has_login(l, NODE_LOGIN_FAILED))
        report_needless_failure(l, login_refusal(l, h, text));
    return NULL;
}

/* A node that is refused is not in the cluster, so its own status may never be seen. */
static void note_refusal(struct node_link *l, int32_t node_id, const char *why)
{
    struct node_network *w = l->node->network;
    w->refused_ms = node_now(l->node);
    if (w->refusing_since_ms == 0)
        w->refusing_since_ms = w->refused_ms;
    if (w->refused_ms >= w->refusing_since_ms + NOTICE_AFTER_MS)
        (void)node_notice_set(l->node, REFUSED_NOTICE, NODE_NOTICE_WARNING,
                              "it refuses connections of node %d from %s: %s.", node_id,
                              l->remote_host, why);
}

const char *node_peer_admission_refusal(struct node_link *l, const Kvorum__PeerHello *h,
                                        char text[NODE_HELLO_REFUSAL_SIZE])
{
    (void)admission_of(l);
    const char *why = decide(l, h, text);
    if (why != NULL && !l->dialled)
        note_refusal(l, h->node_id, why);
    l->from_controller = !l->dialled && is_dedicated_controller(l->node, h);
    return why;
}

void node_peer_admission_tick(struct node *n, uint64_t now_ms)
{
    if (n->network->refusing_since_ms == 0 || now_ms < n->network->refused_ms + NOTICE_KEPT_MS)
        return;
    n->network->refusing_since_ms = 0;
    (void)node_notice_clear(n, REFUSED_NOTICE);
}

void node_peer_admission_release(struct node_link *l)
{
    struct node_peer_admission *a = l->admission;
    char key[NOTICE_KEY_SIZE];
    if (a == NULL)
        return;
    if (a->has_notice && !l->node->freeing) {
        notice_key(l, key);
        (void)node_notice_clear(l->node, key);
    }
    kb_buf_release(&a->hello);
    (void)node_peer_login_free(a->login);
    (void)node_address_check_free(a->check);
    l->admission = kb_free(a);
}
