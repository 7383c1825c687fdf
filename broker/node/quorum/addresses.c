#include "broker/node/quorum/addresses.h"

#include <strings.h>

#include "broker/node/quorum/private.h"
#include "proto/base/minmax.h"
#include "proto/base/mutant.h"

static bool same_address(const char *host, uint32_t port, const char *other, uint32_t other_port)
{
    return host != NULL && other != NULL && port == other_port && strcasecmp(host, other) == 0;
}

static bool is_listed(const struct node *n, const char *host, uint32_t port)
{
    for (size_t i = 0; i < n->config.voters_count; i++) {
        if (same_address(host, port, n->config.voters[i].host, n->config.voters[i].port))
            return true;
    }
    return false;
}

static bool is_own(const struct node *n, const char *host, uint32_t port)
{
    for (size_t i = 0; i < n->config.listeners_count; i++) {
        const struct node_listener_config *l = &n->config.listeners[i];
        if (same_address(host, port, l->advertised_host, l->advertised_port))
            return true;
    }
    return false;
}

/* ---- what the start finds ---- */

static void clear_voters(struct quorum_addresses *a)
{
    while (a->voters_count > 0)
        (void)kb_free(a->voters[--a->voters_count].host);
}

static void note_voter(struct quorum_addresses *a, int32_t id, const char *host, uint32_t port)
{
    if (host != NULL && a->voters_count < RAFT_VOTERS_MAX)
        a->voters[a->voters_count++] =
            (struct node_voter_config){.id = id, .host = kb_strdup(host), .port = (uint16_t)port};
}

static void note_registration(struct node_quorum *q, int32_t id, const char *host, uint32_t port)
{
    struct quorum_addresses *a = &q->addresses;
    if (id == q->node->config.node_id)
        a->registered_here = is_own(q->node, host, port);
    if (is_listed(q->node, host, port))
        (void)kb_map_put(&a->listed, (uint32_t)id, a);
    else
        (void)kb_map_remove(&a->listed, (uint32_t)id);
}

void quorum_addresses_loaded(struct node_quorum *q)
{
    const struct meta_image *image = q->node->image;
    const struct meta_voter *voters = NULL;
    size_t count = meta_image_voters(image, &voters);
    clear_voters(&q->addresses);
    for (size_t i = 0; i < count; i++)
        note_voter(&q->addresses, voters[i].id, voters[i].host, voters[i].port);
    for (size_t i = 0; i < meta_image_brokers_count(image); i++) {
        const struct meta_broker *b = meta_image_broker_at(image, i);
        if (b->peer_endpoints_count > 0)
            note_registration(q, b->id, b->peer_endpoints[0].host, b->peer_endpoints[0].port);
    }
}

void quorum_addresses_recovered(struct node_quorum *q, const Kc__Record *r)
{
    if (r->kind_case == KC__RECORD__KIND_BROKER && r->broker->n_peer_endpoints > 0)
        note_registration(q, r->broker->broker_id, r->broker->peer_endpoints[0]->host,
                          r->broker->peer_endpoints[0]->port);
    if (r->kind_case != KC__RECORD__KIND_VOTERS)
        return;
    clear_voters(&q->addresses);
    for (size_t i = 0; i < r->voters->n_voters; i++) {
        const Kc__Voter *v = r->voters->voters[i];
        note_voter(&q->addresses, v->node_id, v->host, v->port);
    }
}

/* Whether the voters seem to have moved to other addresses, so that this node may be part of a copy
 * of a cluster. A voter set keeps the addresses under which its voters were added, so it still
 * shows a move after the nodes have registered at their new addresses, and after one of them has
 * been replaced. */
static bool has_moved(const struct node_quorum *q)
{
    const struct quorum_addresses *a = &q->addresses;
    size_t listed = 0;
    size_t elsewhere = 0;
    for (size_t i = 0; i < a->voters_count; i++) {
        const struct node_voter_config *v = &a->voters[i];
        if (is_listed(q->node, v->host, v->port))
            listed++;
        else if (v->id == q->node->config.node_id)
            elsewhere += !is_own(q->node, v->host, v->port);
        else
            elsewhere += kb_map_get(&a->listed, (uint32_t)v->id) != NULL;
    }
    if (KB_MUTANT("copy-forgets-its-move"))
        elsewhere = 0;
    /* If no node has moved, a configured list that names no voter is only outdated. */
    return listed > 0 ? elsewhere * 2 > a->voters_count : elsewhere > 0 || !a->registered_here;
}

void quorum_addresses_decide(struct node_quorum *q)
{
    struct quorum_addresses *a = &q->addresses;
    if (a->decided)
        return;
    a->decided = true;
    a->stored_index = a->voters_count > 0 ? (uint64_t)log_end_offset(q->log) - 1 : 0;
    a->trusted = a->voters_count > 0 && (!has_moved(q) || KB_MUTANT("copy-dials-original"));
    if (a->voters_count > 0 && !a->trusted)
        kb_log_info("quorum", "event=stored_addresses_unused why=\"the configured controllers are "
                              "not at the addresses in the metadata log, so this node may be a "
                              "copy\"");
    for (size_t i = 0; i < a->voters_count && a->trusted; i++)
        node_peer_add_voter(q->node, a->voters[i].id, a->voters[i].host, a->voters[i].port);
    kb_map_release(&a->listed);
}

/* ---- later evidence ---- */

void quorum_addresses_appended(struct node_quorum *q, const Kc__VotersRecord *r)
{
    size_t listed = 0;
    for (size_t i = 0; i < r->n_voters; i++)
        listed += is_listed(q->node, r->voters[i]->host, r->voters[i]->port);
    q->addresses.trusted |= listed * 2 > r->n_voters;
    for (size_t i = 0; i < r->n_voters && q->addresses.trusted; i++) {
        const Kc__Voter *v = r->voters[i];
        node_peer_add_voter(q->node, v->node_id, v->host, (uint16_t)v->port);
    }
}

static bool has_met(struct node *n, const struct meta_broker *b)
{
    const struct node_peer *p = node_peer_find(n, b->id);
    return b->incarnation == (b->id == n->config.node_id ? n->incarnation
                              : p != NULL                ? p->incarnation
                                                         : 0);
}

/* Whether the voters run at their stored addresses. The configured list may name a voter in another
 * way, such as by a service that leads to it. So a voter is also in place if this node has met it,
 * and it has registered at its address in the voter set. Until then, any entry of the list that is
 * no voter's address may be that voter's new address. */
static bool voters_are_in_place(struct node *n)
{
    const struct meta_voter *voters = NULL;
    size_t count = meta_image_voters(n->image, &voters);
    size_t listed = 0;
    size_t met = 0;
    size_t elsewhere = 0;
    for (size_t i = 0; i < count; i++) {
        const struct meta_voter *v = &voters[i];
        const struct meta_broker *b = meta_image_broker(n->image, v->id);
        if (is_listed(n, v->host, v->port))
            listed++;
        else if (b == NULL || b->peer_endpoints_count == 0)
            continue;
        else if (same_address(v->host, v->port, b->peer_endpoints[0].host,
                              b->peer_endpoints[0].port))
            met += has_met(n, b);
        else
            elsewhere++;
    }
    size_t other_entries = n->config.voters_count - kb_min(listed + met, n->config.voters_count);
    elsewhere = kb_max(elsewhere, kb_min(count - listed - met, other_entries));
    return listed + met > 0 && elsewhere * 2 <= count;
}

bool quorum_addresses_trusted(struct node_quorum *q)
{
    struct quorum_addresses *a = &q->addresses;
    /* The whole stored log must be applied first, because an earlier voter set may have had the
     * hosts that a copy of the cluster now runs on. */
    if (!a->trusted && a->decided && meta_image_last_index(q->node->image) >= a->stored_index)
        a->trusted = voters_are_in_place(q->node);
    return a->trusted;
}

/* A broker that registered after this node counts as current without having been met, because of
 * any two nodes, the one that registered first dials the other. */
bool quorum_addresses_is_current(struct node_quorum *q, const struct meta_broker *b)
{
    const struct meta_broker *own = meta_image_broker(q->node->image, q->node->config.node_id);
    return has_met(q->node, b) || (own != NULL && has_met(q->node, own) && b->epoch > own->epoch);
}

void quorum_addresses_release(struct node_quorum *q)
{
    clear_voters(&q->addresses);
    kb_map_release(&q->addresses.listed);
}
