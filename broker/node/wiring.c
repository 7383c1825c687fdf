/* Connects the layers: which of them hear of each event, and in what order. */
#include "broker/node/hooks.h"
#include "broker/node/private.h"
#include "broker/node/base/agreement.h"
#include "broker/node/peer/opinions.h"
#include "broker/node/base/scram_users.h"
#include "broker/node/coord/runtime.h"
#include "broker/node/share/share.h"
#include "broker/node/txn/txn.h"
#include "broker/node/upkeep/repair.h"
#include "broker/node/upkeep/upkeep.h"
#include "broker/node/watch.h"
#include "broker/node/quorum/history.h"
#include "broker/node/quorum/identity.h"
#include "broker/node/quorum/peers.h"
#include "broker/node/lifecycle/lifecycle.h"
#include "broker/node/lifecycle/topology.h"
#include "broker/node/controller/controller.h"
#include "broker/node/partition/handover.h"
#include "broker/node/partition/log_info.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/peer/rpc.h"
#include "broker/node/request/workarounds.h"
#include "broker/node/coord/hints.h"

/* ---- the peer layer ---- */

static void on_opened(struct node *n, struct node_peer *p, struct node_link *l)
{
    node_peers_met(n);
    node_opinions_link_open(n, p);
    if (l->purpose == NODE_DATA) {
        if (l->dialled) {
            node_peer_clear_suspicion(p);
            if (!n->config.controller_only) /* the leader would refuse its reports */
                node_fetcher_link_open(n, p);
        }
        return;
    }
    node_watch_link(n, p);
    node_quorum_link_open(n, p);
    node_controller_link(n, p);
    node_lifecycle_link(n, p);
}

static void on_closed(struct node *n, struct node_peer *p, struct node_link *l)
{
    if (l->purpose == NODE_DATA) {
        if (!l->dialled)
            node_replicate_link_closed(n, l);
        else if (!p->fell_silent && !l->timed_out)
            node_peer_suspect(n, p->id);
        return;
    }
    node_watch_link(n, p);
    node_quorum_link_closed(n, p, l);
    if (node_peer_link(p, NODE_CONTROL) == NULL) /* the other link may be just as silent */
        node_controller_link(n, p);
    node_lifecycle_link(n, p);
}

static void on_dead(struct node *n, struct node_peer *p, const char *why)
{
    node_watch_peer_dead(n, p, why);
    node_quorum_peer_dead(n, p);
    node_controller_link(n, p);
    node_peer_suspect(n, p->id);
}

static void on_forward(struct node *n, const struct node_message *msg)
{
    if (node_controller_get(n) != NULL)
        node_clients_take_forward(n, msg);
    else
        node_controller_message(n, msg); /* responds with NOT_CONTROLLER */
}

#define BODY(name) KVORUM__PEER_MESSAGE__BODY_##name
#define CALL(handler, result)                                                                      \
    .link = NODE_ON_CONTROL, .serve = (handler), .response = BODY(result),                         \
    .calls_max = NODE_PEER_RPCS_MAX
#define CONTROLLER_CALL(request, result)                                                           \
    CALL(node_controller_message, result), .node_id_at = offsetof(Kvorum__##request, node_id)

/* A message's link is part of the protocol: released brokers close any other that carries it. */
static const struct node_message_type message_types[] = {
    [BODY(PING)] = {.link = NODE_ON_ANY, .serve = node_links_take_ping},
    [BODY(OPINION)] = {.link = NODE_ON_ANY, .serve = node_opinions_serve},
    [BODY(RAFT)] = {.link = NODE_ON_CONTROL, .serve = node_quorum_message},
    [BODY(DURABLE_REPORT)] = {.link = NODE_ON_SENDERS_DATA, .serve = node_replicate_durable},
    [BODY(STRANDED_CONSUMERS)] = {.link = NODE_ON_SENDERS_DATA, .serve = coord_hints_serve},
    [BODY(FETCH_RESPONSE)] = {.link = NODE_ON_RECEIVERS_DATA, .serve = node_fetcher_streamed},

    [BODY(REGISTER_REQUEST)] = {CONTROLLER_CALL(RegisterRequest, REGISTER_RESPONSE),
                                .incarnation_at = offsetof(Kvorum__RegisterRequest, incarnation)},
    [BODY(HEARTBEAT_REQUEST)] = {CONTROLLER_CALL(HeartbeatRequest, HEARTBEAT_RESPONSE),
                                 .incarnation_at = offsetof(Kvorum__HeartbeatRequest, incarnation)},
    [BODY(ALTER_PARTITION_REQUEST)] = {CONTROLLER_CALL(AlterPartitionRequest,
                                                       ALTER_PARTITION_RESPONSE)},
    [BODY(ELECTION_REQUEST)] = {CONTROLLER_CALL(ElectionRequest, ELECTION_RESPONSE)},
    [BODY(PRODUCER_IDS_REQUEST)] = {CONTROLLER_CALL(ProducerIdsRequest, PRODUCER_IDS_RESPONSE)},
    [BODY(MIRROR_UPDATE_REQUEST)] = {CONTROLLER_CALL(UpdateRequest, MIRROR_UPDATE_RESPONSE)},
    [BODY(UPDATE_REQUEST)] = {CONTROLLER_CALL(UpdateRequest, UPDATE_RESPONSE)},
    [BODY(FORWARD_REQUEST)] = {CALL(on_forward, FORWARD_RESPONSE)},
    [BODY(LOG_INFO_REQUEST)] = {CALL(node_log_info_serve, LOG_INFO_RESPONSE)},
    [BODY(HANDOVER_REQUEST)] = {CALL(node_handover_serve, HANDOVER_RESPONSE)},

    /* Only replication may use all requests of a data link. */
    NODE_DATA_CALL(FETCH_REQUEST, node_replicate_fetch, FETCH_RESPONSE, 1),
    NODE_DATA_CALL(TXN_VERIFY_REQUEST, node_txn_serve, TXN_RESPONSE, 2),
    NODE_DATA_CALL(TXN_MARKERS_REQUEST, node_txn_serve, TXN_RESPONSE, 2),
    NODE_DATA_CALL(SHARE_REQUEST, node_share_serve, SHARE_RESPONSE, 4),
    NODE_DATA_CALL(READ_RANGE_REQUEST, node_repair_serve, READ_RANGE_RESPONSE, 2),
};

static struct node_quorum_summary quorum_summary(const struct node *n)
{
    return (struct node_quorum_summary){
        .founding_id = node_quorum_founding_id(n),
        .founded = node_identity_founded(n),
        .has_cluster = node_identity_ready(n),
        .leader_id = node_quorum_leader_id(n),
    };
}

const struct node_peer_handler node_peer_wiring = {
    .types = message_types,
    .types_count = sizeof(message_types) / sizeof(message_types[0]),
    .quorum = quorum_summary,
    .connected = node_quorum_peer_accepting,
    .hello = node_identity_hello,
    .describe = node_history_describe,
    .crossed = node_history_crossed,
    .opened = on_opened,
    .heard = node_controller_heard,
    .closed = on_closed,
    .dead = on_dead,
    .client = node_clients_take_admin,
    .dropped = node_replicate_link_free,
};

/* ---- the quorum ---- */

static void on_applied(struct node *n, const struct meta_delta *delta)
{
    if ((delta->all || delta->voters || delta->brokers_count > 0 || delta->deletion_defaults) &&
        node_agreement_update(n, true))
        node_partitions_defaults_changed(n);
    node_partitions_invalidate(n, delta);
    /* Not only when the id arrives: a crash may have come between a snapshot and saving its id. */
    if (meta_image_cluster_id(n->image) != NULL)
        node_identity_adopt(n, meta_image_cluster_id(n->image));
    if (delta->all || delta->voters || delta->brokers_count > 0) {
        node_peers_update(n);
        node_topology_check_replacements(n);
    }
    if (delta->all || delta->brokers_count > 0)
        node_lifecycle_applied(n);
    node_check_scram_users(n);
    NODE_CALL_HOOKS(n, invalidate, n, delta);
    node_partitions_applied(n, delta);
    coord_metadata_changed(n, delta);
    NODE_CALL_HOOKS(n, applied, n, delta);
    node_workarounds_applied(n, delta);
    node_liveness_applied(n);
    node_lifecycle_committed(n);
    node_watch_applied(n, delta);
}

static void on_leader_changed(struct node *n, int32_t leader_id, uint64_t term)
{
    node_watch_controller(n, leader_id, term);
    node_lifecycle_leader(n);
}

static void on_elected(struct node *n)
{
    node_controller_elected(n);
    node_lifecycle_leader(n);
}

const struct node_quorum_handler node_quorum_wiring = {
    .ready = node_quorum_ready,
    .applied = on_applied,
    .leader_changed = on_leader_changed,
    .elected = on_elected,
    .resigned = node_controller_resigned,
};

/* ---- partitions ---- */

static void on_leadership_changed(struct node_partition *p, bool leading)
{
    coord_leadership_changed(p, leading);
    NODE_CALL_HOOKS(node_partition_node(p), leadership_changed, p, leading);
}

const struct node_partition_handler node_partition_wiring = {
    .recovered = node_lifecycle_recovered,
    .leadership_changed = on_leadership_changed,
    .high_watermark_advanced = coord_high_watermark_advanced,
    .verify = node_txn_verify,
    .upkeep = &node_upkeep_handler,
};
