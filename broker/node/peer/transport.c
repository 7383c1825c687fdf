#include "broker/node/peer/transport.h"

#include "broker/node/base/notices.h"
#include "broker/node/base/peer_security.h"
#include "broker/node/peer/private.h"
#include "broker/node/peer/shared_port.h"

#define EXPOSED                                                                                    \
    "the controllers admit nodes without authentication: whoever reaches them can read and "       \
    "change all data. Secure their controller listener, or firewall its port"

const char *node_transport_listener(const struct node *n)
{
    return n->network->voters_use_tls ? node_inter_broker_listener(n)->name
                                      : n->controller_listener->name;
}

uint64_t node_transport_hello_timeout_ms(const struct node *n, const char *listener)
{
    for (size_t i = 0; i < n->config.listeners_count && listener != NULL; i++) {
        const struct node_listener_config *l = &n->config.listeners[i];
        if (strcmp(l->name, listener) == 0 && node_protocol_has_tls(l->protocol))
            return NODE_SECURED_HELLO_TIMEOUT_MS;
    }
    return NODE_HELLO_TIMEOUT_MS;
}

bool node_transport_is_for_controllers_only(const struct node *n, const char *listener)
{
    return node_peer_security_of(&n->config)->voters_may_use_tls &&
           listener == n->controller_listener->name;
}

static bool is_undecided(const struct node *n)
{
    return node_peer_security_of(&n->config)->voters_may_use_tls && !n->network->transport_decided;
}

void node_transport_failed(struct node *n, const char *listener, enum kb_close_reason reason)
{
    bool connected = reason == KB_CLOSE_PEER || reason == KB_CLOSE_HANDSHAKE ||
                     reason == KB_CLOSE_BAD_FRAME || reason == KB_CLOSE_LOCAL;
    if (connected && is_undecided(n))
        n->network->voters_use_tls = listener == n->controller_listener->name;
}

void node_transport_works(struct node *n, const char *listener)
{
    if (!is_undecided(n))
        return;
    n->network->transport_decided = true;
    n->network->voters_use_tls = listener != n->controller_listener->name;
    if (n->network->voters_use_tls || n->controller_listener->protocol != NODE_PLAINTEXT)
        return;
    kb_log_warn("link", "event=controllers_exposed why=\"" EXPOSED "\"");
    (void)node_notice_set(n, "controllers-exposed", NODE_NOTICE_WARNING, EXPOSED ".");
}
