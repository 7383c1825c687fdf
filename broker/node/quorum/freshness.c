#include "broker/node/quorum/freshness.h"

#include "broker/node/base/timeouts.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/quorum/quorum.h"

enum {
    BEHIND_MS = 250,   /* a write of the metadata log that takes longer holds the image back */
    BARRIER_MS = 1000, /* short, because the client may just be wrong and should hear so soon */
};

static bool is_catching_up(const struct node *n)
{
    const struct raft_core *core = node_quorum_core(n);
    return n->broker_epoch == 0 || core == NULL ||
           node_quorum_applied(n) < raft_core_missed_index(core);
}

static bool is_stalled(const struct node *n, uint64_t for_ms)
{
    return kb_lane_stall_ms(n->env, kb_lane_of(0, KB_LANE_RAFT)) > for_ms || node_quorum_is_full(n);
}

static bool is_following(const struct node *n)
{
    return node_quorum_leader_id(n) >= 0 && !is_stalled(n, BEHIND_MS) && !is_catching_up(n);
}

static bool is_leased(const struct node *n, uint64_t lease_ms)
{
    const uint64_t now_ms = kb_env_now_ms(n->env);
    KB_ASSERT(n->heartbeat_ms <= now_ms);
    KB_ASSERT(n->heartbeat_ms == 0 || n->broker_epoch != 0);
    return n->heartbeat_ms != 0 && now_ms <= n->heartbeat_ms + lease_ms;
}

static bool is_level(const struct node *n)
{
    return node_hears_peers(n) && node_peers_index(n) <= meta_image_last_index(n->image);
}

/* One fact at a time, because requests ask for each partition, and is_stalled takes a lock. */
bool node_image_is(const struct node *n, enum node_freshness fact)
{
    KB_ASSERT(!n->caught_up || n->broker_epoch != 0);
    switch (fact) {
    case NODE_IMAGE_JOINED:
        return n->broker_epoch != 0 || node_quorum_is_leader(n);
    case NODE_IMAGE_CAUGHT_UP:
        return n->caught_up;
    case NODE_IMAGE_FOLLOWING:
        return is_following(n);
    case NODE_IMAGE_IN_SESSION:
        return is_following(n) ||
               (node_quorum_leader_id(n) < 0 && !is_stalled(n, BEHIND_MS) && !node_looks_dead(n) &&
                is_leased(n, n->config.times.broker_session));
    case NODE_IMAGE_LEASED:
        return is_leased(n, node_silence_ms(n));
    case NODE_IMAGE_CURRENT:
        return is_following(n) && is_leased(n, node_silence_ms(n));
    case NODE_IMAGE_LEVEL:
        return is_level(n);
    case NODE_IMAGE_NEWEST:
        return node_quorum_is_leader(n) || (node_quorum_leader_id(n) >= 0 && is_level(n));
    }
    KB_UNREACHABLE();
}

uint64_t node_image_held_until(struct node *n, uint64_t asked_ms)
{
    const uint64_t until_ms = asked_ms + NODE_HOLD_MS;
    return is_catching_up(n) && !is_stalled(n, BEHIND_MS) && node_now(n) < until_ms ? until_ms : 0;
}

/* A ping to the controller returns its applied index. The local Raft log counts too, because
 * followers can apply an entry before the controller has synced it. */
bool node_image_awaits(struct node *n, struct node_barrier *b, uint64_t asked_ms)
{
    const int32_t controller = node_quorum_leader_id(n);
    if ((b->index_ != 0 && node_quorum_applied(n) >= b->index_) || controller < 0 ||
        node_now(n) >= asked_ms + BARRIER_MS || is_stalled(n, BARRIER_MS))
        return false;
    if (b->index_ == 0) {
        struct raft_status raft;
        if (node_leader_unproven(n, controller, b->ping_since))
            return true;
        raft_core_status(node_quorum_core(n), &raft);
        b->index_ = raft.last_index > node_peers_index(n) ? raft.last_index : node_peers_index(n);
    }
    return node_quorum_applied(n) < b->index_;
}
