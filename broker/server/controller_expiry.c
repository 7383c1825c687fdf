/* An open link keeps the certificate of its handshake, so only a new connection shows a renewal. */
#include "broker/server/controller_expiry.h"

#include <stdio.h>

#include "broker/node/base/expiries.h"
#include "broker/node/base/notices.h"
#include "broker/node/peer/link.h"
#include "broker/node/peer/probe.h"
#include "broker/server/config/config.h"
#include "broker/tls/certificate.h"
#include "proto/base/certificate.h"

constexpr int64_t DAY_MS = 86400000;

struct controller {
    bool used;
    int32_t id;
    int64_t expiry_ms; /* as last seen; 0 = unknown */
    struct node_probe probe;
};

struct srv_controller_expiry {
    struct node *node;
    struct kb_timer *timer;
    uint64_t interval_ms;
    struct controller controllers[SRV_VOTERS_MAX];
};

/* The live broker with the lowest id reports, so that `status` has each warning once. */
static bool is_reporter(const struct node *n)
{
    if (n->image == NULL || n->config.controller_only || node_links_stopped(n))
        return false;
    for (size_t i = 0; i < meta_image_brokers_count(n->image); i++) {
        const struct meta_broker *b = meta_image_broker_at(n->image, i);
        if (b->id < n->config.node_id && !b->controller_only && !b->fenced)
            return false;
    }
    return true;
}

static bool is_watched(const struct node *n, const struct node_peer *p)
{
    const struct meta_broker *b = p != NULL ? meta_image_broker(n->image, p->id) : NULL;
    return b != NULL && p->voter && b->controller_only && b->endpoints_count == 0;
}

static void report(struct node *n, const struct controller *c)
{
    char key[40];
    char when[48] = "has expired, so new connections fail";
    int64_t left_ms = c->expiry_ms - kb_env_wall_ms(n->env);
    int days = (int)(left_ms / DAY_MS);
    (void)snprintf(key, sizeof(key), "controller-expiry:%d", c->id);
    node_expiry_set(n, c->id, "CONTROLLER", c->expiry_ms);
    if (c->expiry_ms == 0 || days >= TLS_EXPIRY_WARNING_DAYS) {
        (void)node_notice_clear(n, key);
        return;
    }
    if (left_ms > 0)
        (void)snprintf(when, sizeof(when), "expires within %d day%s", days + 1,
                       days > 0 ? "s" : "");
    (void)node_notice_set(n, key, NODE_NOTICE_WARNING,
                          "the certificate chain of controller %d %s. Replace its key store. If "
                          "you have, look for certificate_reload_failed in its log.",
                          c->id, when);
}

/* After a failure the last expiry stands, because an expired certificate fails the handshake. */
static void on_probed(void *arg, const struct node_probe_result *result)
{
    struct controller *c = arg;
    struct kb_certificate certificate;
    if (result->hello == NULL || result->hello->node_id != c->id)
        return;
    kb_conn_certificate(c->probe.conn, c->id, &certificate);
    c->expiry_ms = certificate.expiry_ms;
    report(c->probe.node, c);
}

/* NULL if there is no room. */
static struct controller *controller_of(struct srv_controller_expiry *e, int32_t id)
{
    struct controller *unused = NULL;
    for (struct controller *c = e->controllers; c < e->controllers + SRV_VOTERS_MAX; c++) {
        if (c->used && c->id == id)
            return c;
        if (!c->used && c->probe.conn == NULL)
            unused = c;
    }
    if (unused != NULL)
        *unused = (struct controller){.used = true, .id = id};
    return unused;
}

/* Only where a link with TLS works, so that a failing one is not reported twice. */
static void start_probes(struct srv_controller_expiry *e)
{
    size_t cursor = 0;
    struct node_peer *p = NULL;
    while ((p = node_peer_next(e->node, &cursor)) != NULL) {
        const struct node_link *l = p->dialled[NODE_CONTROL];
        if (!is_watched(e->node, p) || p->host == NULL || l == NULL || l->state != NODE_LINK_OPEN)
            continue;
        struct kb_certificate certificate;
        kb_conn_certificate(l->conn, p->id, &certificate);
        struct controller *c = certificate.expiry_ms != 0 ? controller_of(e, p->id) : NULL;
        if (c != NULL && c->probe.conn == NULL)
            node_probe_start(&c->probe, e->node, p->host, p->port, on_probed, c);
    }
}

static void on_timer(void *arg)
{
    struct srv_controller_expiry *e = arg;
    struct node *n = e->node;
    bool reports = is_reporter(n);
    if (reports)
        start_probes(e);
    for (struct controller *c = e->controllers; c < e->controllers + SRV_VOTERS_MAX; c++) {
        if (!c->used)
            continue;
        (void)node_probe_tick(&c->probe, node_now(n));
        if (!reports || !is_watched(n, node_peer_find(n, c->id))) {
            node_probe_stop(&c->probe);
            c->used = false;
            c->expiry_ms = 0;
        }
        report(n, c);
    }
    kb_timer_arm(e->timer, e->interval_ms);
}

struct srv_controller_expiry *srv_controller_expiry_new(struct node *node, uint64_t interval_ms)
{
    struct srv_controller_expiry *e = kb_new(struct srv_controller_expiry);
    e->node = node;
    e->interval_ms = interval_ms;
    e->timer = kb_timer_new(node->env, on_timer, e);
    kb_timer_arm(e->timer, interval_ms);
    return e;
}

struct srv_controller_expiry *srv_controller_expiry_free(struct srv_controller_expiry *e)
{
    if (e != NULL)
        (void)kb_timer_free(e->timer);
    return kb_free(e);
}
