#include "broker/node/peer/shared_port.h"

#include <openssl/hmac.h>

#include "broker/node/peer/frame.h"
#include "broker/node/peer/private.h"

enum {
    HELLO_BYTES_MAX = 64 << 10,
    HELLO_ARENA_BYTES = 1 << 20,
    HEADER_SIZE_BYTES = 4,
};

const struct node_listener_config *node_inter_broker_listener(const struct node *n)
{
    for (size_t i = 0; i < n->config.listeners_count; i++) {
        if (n->config.listeners[i].inter_broker)
            return &n->config.listeners[i];
    }
    return NULL;
}

const struct node_listener_config *node_shared_port_listener(const struct node *n)
{
    return n->controller_listener->unbound ? node_inter_broker_listener(n) : NULL;
}

/* Read as a Kafka header, the size of a hello is Produce in a version above 40. */
bool node_shared_port_is_hello(struct kb_view frame)
{
    return frame.size <= HELLO_BYTES_MAX && node_frame_has_check(frame) &&
           kb_get_be32(frame.data) == frame.size - HEADER_SIZE_BYTES;
}

/* Older releases leave their peer endpoint without a name. */
bool node_incarnation_is_secret(const struct meta_broker *b)
{
    return b->peer_endpoints_count > 0 && b->peer_endpoints[0].listener[0] != '\0';
}

/* Of no use to whoever has taken over a broker's address: its next process has another key. */
static uint64_t mac_of(const Kvorum__PeerHello *h, uint64_t sender, uint64_t receiver)
{
    uint8_t key[16];
    uint8_t text[13];
    uint8_t mac[EVP_MAX_MD_SIZE];
    kb_put_be64(key, sender);
    kb_put_be64(key + 8, receiver);
    kb_put_be32(text, (uint32_t)h->node_id);
    kb_put_be64(text + 4, h->link_number);
    text[12] = h->has_to_node_id != 0; /* only the side that dials sets it */
    const uint8_t *made = HMAC(EVP_sha256(), key, sizeof(key), text, sizeof(text), mac, NULL);
    KB_ASSERT(made != NULL);
    return kb_get_be64(mac);
}

void node_shared_port_sign(const struct node *n, int32_t peer_id, Kvorum__PeerHello *h)
{
    const struct meta_broker *b = meta_image_broker(n->image, peer_id);
    if (b == NULL)
        h->incarnation = n->process_id; /* unregistered meanwhile */
    else if (node_incarnation_is_secret(b))
        h->incarnation = mac_of(h, n->incarnation, b->incarnation);
}

bool node_shared_port_verify(const struct node *n, Kvorum__PeerHello *h)
{
    const struct meta_broker *b = meta_image_broker(n->image, h->node_id);
    if (b == NULL ||
        h->incarnation != (node_incarnation_is_secret(b) ? mac_of(h, b->incarnation, n->incarnation)
                                                         : b->incarnation))
        return false;
    h->incarnation = b->incarnation;
    return true;
}

static const char *refusal(const struct node *n, Kvorum__PeerHello *h)
{
    bool restricts_clients = n->config.acl_mode != NODE_ACL_UNRESTRICTED ||
                             node_shared_port_listener(n)->protocol != NODE_PLAINTEXT;
    if (h->purpose != NODE_DATA || !h->has_to_node_id || h->to_node_id != n->config.node_id)
        return "this listener takes only replication links to this broker";
    if (!node_shared_port_verify(n, h))
        return "no such process is registered with the controller";
    if (restricts_clients && !node_incarnation_is_secret(meta_image_broker(n->image, h->node_id)))
        return "a secured listener admits no broker of the first release; upgrade that broker";
    return NULL;
}

bool node_shared_port_admits(struct node *n, struct kb_view frame, const char *host)
{
    struct kb_arena arena;
    Kvorum__PeerMessage *m = NULL;
    struct kb_view payload = {0};
    uint64_t suppressed = 0;
    kb_arena_init(&arena, HELLO_ARENA_BYTES);
    bool valid = node_frame_read(frame, &arena, &m, &payload) == 0 &&
                 m->body_case == KVORUM__PEER_MESSAGE__BODY_HELLO;
    const char *why = valid ? refusal(n, m->hello) : "the handshake is malformed";
    /* No warning: a broker that has just registered may be ahead of this one's image. */
    if (why != NULL &&
        kb_log_rate_allow(&n->network->stranger_rate, node_now(n), 5000, &suppressed))
        kb_log_info("link", "event=hello_refused peer=%d host=%s why=\"%s\" similar=%llu",
                    valid ? m->hello->node_id : -1, host, why, (unsigned long long)suppressed);
    kb_arena_release(&arena);
    return why == NULL && !n->network->links_stopped;
}

const struct meta_endpoint *node_shared_port_of(const struct node *n, int32_t id)
{
    const struct meta_broker *b = meta_image_broker(n->image, id);
    for (size_t i = 0; b != NULL && b->peer_endpoints_count > 0 && i < b->endpoints_count; i++) {
        if (strcmp(b->endpoints[i].listener, b->peer_endpoints[0].listener) == 0)
            return &b->peer_endpoints[0];
    }
    return NULL;
}

/* As in Kafka, a controller needs no way to the brokers' listeners. */
bool node_shared_port_may_dial(const struct node *n)
{
    const struct meta_broker *own = meta_image_broker(n->image, n->config.node_id);
    return !n->config.controller_only && own != NULL && own->incarnation == n->incarnation;
}

/* As in Kafka, the listener of the same name applies, also while the brokers move to it one by one.
 */
static const struct node_listener_config *tls_listener(const struct node *n, const char *name)
{
    const struct node_listener_config *inter = node_inter_broker_listener(n);
    for (size_t i = 0; i < n->config.listeners_count; i++) {
        const struct node_listener_config *l = &n->config.listeners[i];
        if (strcmp(l->name, name) == 0 && node_protocol_has_tls(l->protocol))
            return l;
    }
    return inter != NULL && node_protocol_has_tls(inter->protocol) ? inter : n->controller_listener;
}

const char *node_shared_port_dial_listener(const struct node *n, const struct meta_endpoint *e)
{
    return node_protocol_has_tls((enum node_protocol)e->security_protocol)
               ? tls_listener(n, e->listener)->name
               : NULL;
}
