#include "broker/node/peer/hello.h"
#include "broker/node/peer/login.h"
#include "broker/node/peer/private.h"
#include "broker/node/peer/shared_port.h"
#include "coordinator/metadata/recover.h"
#include "broker/node/peer/floor.h"

#include <stdio.h>

/* Must be equal on both sides, so it never changes: feature levels describe what a build can do. */
enum { PEER_PROTOCOL = 1 };

const struct node_voter_config *node_configured_voter(const struct node *n, int32_t id)
{
    for (size_t i = 0; i < n->config.voters_count; i++) {
        if (n->config.voters[i].id == id)
            return &n->config.voters[i];
    }
    return NULL;
}

size_t node_wire_features_fill(const struct node_config *c, struct node_wire_features *ret)
{
    struct meta_supported own = node_config_supported(c);
    size_t count = 0;
    for (size_t i = 0; i < META_FEATURE_COUNT; i++) {
        Kvorum__PeerFeature *f = &ret->items[i];
        if (own.range[i].max == meta_feature_table[i].level_min)
            continue; /* implied */
        kvorum__peer_feature__init(f);
        f->name = kc_str(meta_feature_table[i].name);
        KC_SET(f, level_min, own.range[i].min);
        KC_SET(f, level_max, own.range[i].max);
        ret->list[count++] = f;
    }
    return count;
}

struct meta_feature node_wire_feature_read(const Kvorum__PeerFeature *f)
{
    return (struct meta_feature){.name = f->name != NULL ? f->name : kc_str(""),
                                 .level_min = (int16_t)f->level_min,
                                 .level_max = (int16_t)f->level_max};
}

struct meta_supported node_hello_supported(const Kvorum__PeerHello *h)
{
    struct meta_supported supported = meta_supported_of(NULL, 0);
    for (size_t i = 0; i < h->n_features; i++) {
        struct meta_feature feature = node_wire_feature_read(h->features[i]);
        meta_supported_add(&supported, &feature);
    }
    return supported;
}

static Kvorum__PeerVoter *voter_fill(Kvorum__PeerVoter *v, int32_t id, char *host, uint16_t port)
{
    kvorum__peer_voter__init(v);
    KC_SET(v, node_id, id);
    v->host = host;
    KC_SET(v, port, port);
    return v;
}

static void fill_voters(struct node *n, struct node_hello *h)
{
    size_t cursor = 0;
    const struct node_peer *p = NULL;
    h->body.voters = h->voter_list;
    for (size_t i = 0; i < n->config.voters_count && i < NODE_VOTERS_MAX; i++) {
        const struct node_voter_config *v = &n->config.voters[i];
        h->voter_list[h->body.n_voters++] = voter_fill(&h->voters[i], v->id, v->host, v->port);
    }
    h->body.known_voters = h->known_list;
    while ((p = node_peer_next(n, &cursor)) != NULL) {
        size_t i = h->body.n_known_voters;
        if (p->voter && p->host != NULL && i < NODE_HELLO_KNOWN_MAX)
            h->known_list[h->body.n_known_voters++] = voter_fill(&h->known[i], p->id, p->host,
                                                                 p->port);
    }
}

static void fill_identity(const struct node *n, Kvorum__PeerHello *h)
{
    const struct node_listener_config *own = n->controller_listener;
    const struct node_listener_config *inter = node_inter_broker_listener(n);
    h->login_realms = node_peer_login_offer(n);
    h->has_login_realms = h->login_realms != 0;
    h->has_controller_only = h->controller_only = n->config.controller_only;
    if (inter != NULL && (own->unbound || own->advertises_default))
        own = inter;
    h->advertised_host = own->advertised_host;
}

void node_hello_fill(struct node *n, enum node_purpose purpose, struct node_hello *ret)
{
    kvorum__peer_message__init(&ret->message);
    kvorum__peer_hello__init(&ret->body);
    ret->message.body_case = KVORUM__PEER_MESSAGE__BODY_HELLO;
    ret->message.hello = &ret->body;
    KC_SET(&ret->body, protocol, PEER_PROTOCOL);
    ret->body.cluster_id = n->cluster_id;
    ret->body.founding_id = n->network->handler->quorum(n).founding_id;
    ret->body.has_founding_id = ret->body.founding_id != 0;
    KC_SET(&ret->body, node_id, n->config.node_id);
    ret->body.has_directory_id = 1;
    ret->body.directory_id.data = n->directory_id.bytes;
    ret->body.directory_id.len = sizeof(n->directory_id.bytes);
    KC_SET(&ret->body, incarnation, n->incarnation);
    KC_SET(&ret->body, broker_epoch, n->broker_epoch);
    KC_SET(&ret->body, purpose, (uint32_t)purpose);
    KC_SET(&ret->body, voter, !n->config.observer);
    KC_SET(&ret->body, founded, n->network->handler->quorum(n).founded);
    ret->body.configured_cluster_id = n->config.cluster_id;
    if (n->config.console_url[0] != '\0')
        ret->body.console_url = n->config.console_url;
    ret->body.n_features = node_wire_features_fill(&n->config, &ret->features);
    ret->body.features = ret->features.list;
    if (!node_floor_is_below(n))
        ret->features.items[META_FEATURE_KVORUM].level_min = META_KVORUM_FIRST;
    fill_voters(n, ret);
    fill_identity(n, &ret->body);
    n->network->handler->describe(n, &ret->body);
}

bool node_hello_is_other_founding(const struct node *n, uint64_t founding_id)
{
    uint64_t own = n->network->handler->quorum(n).founding_id;
    return own != 0 && founding_id != 0 && own != founding_id;
}

bool node_hello_is_shunned(const struct node *n, int32_t id, uint64_t incarnation)
{
    const struct node_peer *p = kb_map_get(&n->network->peers, (uint32_t)id);
    return p != NULL && p->shunned != 0 && p->shunned == incarnation;
}

static bool lists_id(const uint64_t *ids, size_t count, uint64_t id)
{
    for (size_t i = 0; i < count && id != 0; i++) {
        if (ids[i] == id)
            return true;
    }
    return false;
}

bool node_hello_replaces(const Kvorum__PeerHello *h, uint64_t founding_id)
{
    return h->founding_id != 0 && h->founding_id != founding_id &&
           lists_id(h->previous_founding_ids, h->n_previous_founding_ids, founding_id);
}

/* Which of the two nodes has the history that the other's has replaced, or -1. */
static int32_t obsolete_node(const struct node *n, const Kvorum__PeerHello *h)
{
    const uint64_t *replaced = NULL;
    size_t count = meta_image_previous_founding_ids(n->image, &replaced);
    if (!node_hello_is_other_founding(n, h->founding_id))
        return -1;
    if (lists_id(replaced, count, h->founding_id))
        return h->node_id;
    return node_hello_replaces(h, n->network->handler->quorum(n).founding_id) ? n->config.node_id
                                                                              : -1;
}

static const char *identity_refusal(const struct node *n, const Kvorum__PeerHello *h,
                                    char text[NODE_HELLO_REFUSAL_SIZE])
{
    /* A blank node joins only the cluster it was told to. */
    const char *own = n->cluster_id != NULL ? n->cluster_id : n->config.cluster_id;
    const char *other = h->cluster_id != NULL ? h->cluster_id : h->configured_cluster_id;
    if (!h->has_protocol || h->protocol != PEER_PROTOCOL)
        return "the node uses another version of the peer protocol. Check its release";
    if (!h->has_node_id || h->node_id < 0 || !h->has_incarnation || !h->has_directory_id ||
        h->directory_id.len != sizeof(n->directory_id.bytes) || !h->has_purpose ||
        h->purpose >= NODE_PURPOSE_COUNT_)
        return "the handshake is malformed";
    if (h->node_id == n->config.node_id)
        return "the other side has this node's own node id. Give each node its own id and address";
    /* Links that are meant for another node must not replace the links to this one. */
    if (h->has_to_node_id && h->to_node_id != n->config.node_id)
        return "the connection was meant for another node. Check the addresses in "
               "controller.quorum.voters";
    if (own != NULL && other != NULL && strcmp(own, other) != 0) {
        (void)snprintf(text, NODE_HELLO_REFUSAL_SIZE,
                       "another cluster id: node %d has %.64s, node %d has %.64s",
                       n->config.node_id, own, h->node_id, other);
        return text;
    }
    return NULL;
}

bool node_hello_crosses_recovery(const struct node *n, const Kvorum__PeerHello *h)
{
    char text[NODE_HELLO_REFUSAL_SIZE];
    return identity_refusal(n, h, text) == NULL && obsolete_node(n, h) >= 0;
}

const char *node_hello_refusal(const struct node *n, const Kvorum__PeerHello *h,
                               char text[NODE_HELLO_REFUSAL_SIZE])
{
    const char *why = identity_refusal(n, h, text);
    if (why != NULL)
        return why;
    if (obsolete_node(n, h) >= 0) {
        (void)snprintf(text, NODE_HELLO_REFUSAL_SIZE,
                       "node %d has the metadata from before a quorum recovery. Stop it, and run "
                       "kvorum quorum rejoin there",
                       obsolete_node(n, h));
        return text;
    }
    if (node_hello_is_other_founding(n, h->founding_id))
        return "another cluster of the same id, which was bootstrapped on other data directories";
    if (node_hello_is_shunned(n, h->node_id, h->incarnation))
        return "the metadata logs of the two nodes contradict each other. One may belong to a copy "
               "of the cluster's disks";
    struct meta_supported supported = node_hello_supported(h);
    if (!meta_supported_check(&supported, h->node_id, &n->network->required_levels, text))
        return text;
    return NULL;
}
