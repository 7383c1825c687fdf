#include "broker/node/peer/address_check.h"

#include "broker/node/peer/frame.h"
#include "broker/node/peer/hello.h"
#include "broker/node/peer/transport.h"
#include "proto/base/certificate.h"

enum { CONNECT_TIMEOUT_MS = 1000, PROBE_BYTES_MAX = 64 << 10 };

struct node_address_check {
    struct node_link *link;
    node_address_checked_fn *fn;
    struct kb_lookup *lookup;
    struct kb_conn *probe;
    bool passed;
};

static struct node_address_check *check_new(struct node_link *l, node_address_checked_fn *fn)
{
    struct node_address_check *c = kb_new(struct node_address_check);
    KB_ASSERT(!l->dialled);
    c->link = l;
    c->fn = fn;
    return c;
}

/* ---- the certificate at a voter's address ---- */

/* Every release responds to a probe, and its response shows that the TLS handshake is complete. */
static void on_probe_open(struct kb_conn *conn, void *user)
{
    struct node_address_check *c = user;
    struct node_hello h;
    struct kb_chain chain = {0};
    if (c == NULL)
        return;
    node_hello_fill(c->link->node, NODE_CONTROL, &h);
    h.body.incarnation = c->link->node->process_id;
    KC_SET(&h.body, to_node_id, NODE_HELLO_PROBE);
    node_frame_write(&chain, &h.message, NULL);
    kb_conn_send(conn, &chain);
}

static void on_probe_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
    struct node_address_check *c = user;
    struct kb_certificate shown;
    struct kb_certificate served;
    if (c != NULL) {
        kb_conn_certificate(c->link->conn, c->link->peer_id, &shown);
        kb_conn_certificate(conn, c->link->peer_id, &served);
        c->passed = served.owner == KB_CERTIFICATE_UNKNOWN &&
                    memcmp(shown.digest, served.digest, sizeof(shown.digest)) == 0;
    }
    kb_conn_close(conn);
}

static void on_probe_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    struct node_address_check *c = user;
    if (c == NULL)
        return;
    c->probe = NULL;
    c->fn(c->link, c->passed);
}

static const struct kb_conn_handler probe_handler = {
    .on_open = on_probe_open, .on_frame = on_probe_frame, .on_close = on_probe_close};

struct node_address_check *node_address_check_voter(struct node_link *l,
                                                    const struct node_peer *voter,
                                                    node_address_checked_fn *fn)
{
    struct node_address_check *c = check_new(l, fn);
    const struct kb_conn_options options = {.frame_bytes_max = PROBE_BYTES_MAX,
                                            .send_high_bytes = PROBE_BYTES_MAX,
                                            .control = true,
                                            .listener = node_transport_listener(l->node)};
    c->probe = kb_env_connect(l->node->env, voter->host, voter->port, CONNECT_TIMEOUT_MS, &options,
                              &probe_handler, c);
    return c;
}

/* ---- the origin of a connection ---- */

bool node_address_is_loopback(const char *address)
{
    return strncmp(address, "127.", strlen("127.")) == 0 || strcmp(address, "::1") == 0;
}

static void on_resolved(void *arg, const char *const *addresses, size_t count)
{
    struct node_address_check *c = arg;
    const char *origin = c->link->remote_host;
    c->lookup = NULL;
    /* The system sends from 127.0.0.1, whichever loopback address a node listens on. */
    for (size_t i = 0; i < count && !c->passed; i++)
        c->passed = strcmp(addresses[i], origin) == 0 ||
                    (node_address_is_loopback(addresses[i]) && node_address_is_loopback(origin));
    c->fn(c->link, c->passed);
}

struct node_address_check *node_address_check_origin(struct node_link *l, const char *host,
                                                     node_address_checked_fn *fn)
{
    struct node_address_check *c = check_new(l, fn);
    c->lookup = kb_env_lookup(l->node->env, host, on_resolved, c);
    return c;
}

struct node_address_check *node_address_check_free(struct node_address_check *c)
{
    if (c == NULL)
        return NULL;
    /* The environment drops the connections of a node that is being freed. */
    if (c->probe != NULL && !c->link->node->freeing) {
        kb_conn_set_handler(c->probe, &probe_handler, NULL);
        kb_conn_close(c->probe);
    }
    (void)kb_lookup_cancel(c->lookup);
    return kb_free(c);
}
