/* Evidence that another broker is alive or gone. */
#include "broker/node/peer/liveness.h"

#include "broker/node/peer/private.h"
#include "broker/node/base/hold.h"
#include "broker/node/base/timeouts.h"
#include "proto/base/mutant.h"

enum {
    REPLACED_MS = 1000,
    DEAD_LINK_MIN_MS = 2 * NODE_FETCH_WAIT_MS, /* an idle leader responds only after the wait */
    SILENT_MS = 600,                           /* four pings */
};

bool node_leader_held(struct node *n, int32_t leader, uint64_t *ret_until_ms)
{
    struct node_peer *p = node_peer_find(n, leader);
    if (p == NULL || p->lost_ms == 0)
        return false;
    *ret_until_ms = p->lost_ms + NODE_HOLD_MS;
    return node_now(n) < *ret_until_ms;
}

bool node_leader_dead(struct node *n, int32_t leader)
{
    struct node_peer *p = node_peer_find(n, leader);
    /* The controller has had time to fence it. If it has not, only our link to it is broken. */
    return p != NULL && p->lost_ms != 0 && p->dead &&
           (n->heartbeat_ms <= p->lost_ms + node_silence_ms(n) ||
            KB_MUTANT("outage-suspicion-never-expires"));
}

bool node_leader_just_replaced(struct node *n, int32_t leader)
{
    struct node_peer *p = node_peer_find(n, leader);
    return p != NULL && p->replaced_ms != 0 && node_now(n) < p->replaced_ms + REPLACED_MS;
}

uint64_t node_failover_until(struct node *n, uint64_t after_ms)
{
    uint64_t last_ms = 0;
    const struct node_peer *p = NULL;
    for (size_t cursor = 0; (p = node_peer_next(n, &cursor)) != NULL;) {
        uint64_t ms = p->lost_ms != 0 ? p->lost_ms + NODE_HOLD_MS : p->replaced_ms;
        last_ms = ms > last_ms ? ms : last_ms;
    }
    return last_ms != 0 ? last_ms + after_ms : 0;
}

bool node_just_lost_all_peers(struct node *n)
{
    uint64_t silent_ms = node_now(n) - n->network->ping_heard_ms;
    return n->network->ping_heard_ms != 0 && silent_ms > SILENT_MS &&
           silent_ms < node_failover_ms(n);
}

bool node_leader_unproven(struct node *n, int32_t leader, uint64_t since)
{
    struct node_peer *p = node_peer_find(n, leader);
    if (p == NULL || leader == n->config.node_id || p->proof_heard > since)
        return false;
    struct node_link *l = node_peer_link(p, NODE_CONTROL);
    if (l == NULL)
        l = node_peer_link(p, NODE_DATA);
    if (l == NULL)
        return false;
    if (p->proof_asked <= p->proof_heard || p->proof_link != l->serial) {
        p->proof_asked = ++n->network->proof_sequence;
        p->proof_link = l->serial;
        node_link_ping(l, p->proof_asked);
    }
    return true;
}

void node_leader_proven(struct node *n, struct node_peer *p, uint64_t sequence)
{
    if (sequence <= p->proof_heard || sequence > p->proof_asked)
        return; /* of an earlier life of this process */
    p->proof_heard = sequence;
    node_holds_run(n);
}

bool node_hears_peers(const struct node *n)
{
    uint64_t heard_ms = n->network->ping_heard_ms;
    return heard_ms != 0 && kb_env_now_ms(n->env) <= heard_ms + SILENT_MS;
}

static bool has_resigned(struct node *n, int32_t id)
{
    if (id == n->config.node_id)
        return n->network->handler->quorum(n).leader_id < 0;
    const struct node_peer *p = node_peer_find(n, id);
    return p != NULL && p->leaderless_ms != 0 && node_now(n) <= p->leaderless_ms + SILENT_MS;
}

/* An observer has no election timeout, so it names a resigned controller until another is elected.
 */
void node_peer_names_controller(struct node_peer *p, int32_t leader_id)
{
    struct node *n = p->node;
    p->leaderless_ms = leader_id < 0 ? node_now(n) : 0;
    if (leader_id >= 0 && !has_resigned(n, leader_id))
        n->network->controller_named_ms = node_now(n);
}

bool node_peers_have_controller(struct node *n)
{
    uint64_t heard_ms = n->network->controller_named_ms;
    return heard_ms != 0 && node_now(n) <= heard_ms + SILENT_MS;
}

void node_liveness_applied(struct node *n)
{
    size_t cursor = 0;
    struct node_peer *p = NULL;
    while ((p = node_peer_next(n, &cursor)) != NULL) {
        if (p->lost_ms != 0 && !meta_image_broker_live(n->image, p->id)) {
            p->lost_ms = 0; /* decided: it leads nothing any more */
            p->replaced_ms = node_now(n);
        }
    }
    node_holds_run(n);
}

void node_peer_suspect(struct node *n, int32_t id)
{
    struct node_peer *p = node_peer_find(n, id);
    if (p != NULL && p->lost_ms == 0 && meta_image_broker_live(n->image, id))
        p->lost_ms = node_now(n);
}

static uint64_t last_data_ms(const struct node_link *l)
{
    return l->heard_ms > l->growing_ms ? l->heard_ms : l->growing_ms;
}

/* A link that loses large packets completes its handshake, and may bring some small responses. */
void node_data_link_watch(struct node_peer *p, const struct node_link *l, uint64_t now_ms)
{
    uint64_t data_ms = l->calls.count == 0 ? now_ms : last_data_ms(l);
    if (data_ms > l->opened_ms + NODE_SILENT_LINK_MS || KB_MUTANT("outage-handshake-proves-link"))
        p->data_stalls = false;
    if (!p->data_stalls && data_ms > p->data_ms)
        p->data_ms = data_ms;
}

void node_data_link_closed(struct node_peer *p, const struct node_link *l)
{
    p->data_stalls = l->timed_out && last_data_ms(l) <= l->opened_ms + NODE_SILENT_LINK_MS;
}

size_t node_dead_links(struct node *n, int32_t *ids, uint64_t now_ms)
{
    uint64_t limit_ms = node_dead_link_ms(n) > DEAD_LINK_MIN_MS ? node_dead_link_ms(n)
                                                                : DEAD_LINK_MIN_MS;
    size_t cursor = 0;
    size_t count = 0;
    const struct node_peer *p = NULL;
    while ((p = node_peer_next(n, &cursor)) != NULL && count < NODE_BROKERS_MAX) {
        if (p->data_ms != 0 && now_ms >= p->data_ms + limit_ms && !node_stood_still(n, 0))
            ids[count++] = p->id;
    }
    return count;
}

size_t node_refusing_peers(struct node *n, int32_t *ids)
{
    size_t cursor = 0;
    size_t count = 0;
    const struct node_peer *p = NULL;
    while ((p = node_peer_next(n, &cursor)) != NULL && count < NODE_BROKERS_MAX) {
        if (p->data_refused && !p->voter && meta_image_broker_live(n->image, p->id))
            ids[count++] = p->id;
    }
    return count;
}

void node_peer_clear_suspicion(struct node_peer *p)
{
    p->lost_ms = 0;
}

uint64_t node_proof_sequence(const struct node *n)
{
    return n->network->proof_sequence;
}

uint64_t node_peers_index(const struct node *n)
{
    return n->network->peers_index;
}
