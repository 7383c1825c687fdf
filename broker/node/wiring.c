/* Connects the layers: which of them hear of each event, and in what order. */
#include "broker/node/private.h"
#include "broker/node/backup/backup.h"
#include "broker/node/base/scram_users.h"
#include "broker/node/coord/runtime.h"
#include "broker/node/mirror/mirror.h"
#include "broker/node/mirror/sync.h"
#include "broker/node/restore/restore.h"
#include "broker/node/mirror/sync_serve.h"
#include "broker/node/share/share.h"
#include "broker/node/tier/cache.h"
#include "broker/node/tier/tier.h"
#include "broker/node/txn/txn.h"
#include "broker/node/watch.h"
#include "broker/node/quorum/history.h"
#include "broker/node/quorum/identity.h"
#include "broker/node/quorum/peers.h"
#include "broker/node/lifecycle/lifecycle.h"
#include "broker/node/controller/controller.h"
#include "broker/node/partition/log_info.h"
#include "broker/node/partition/repair.h"
#include "broker/node/peer/liveness.h"

/* ---- the peer layer ---- */

static void on_opened(struct node *n, struct node_peer *p, struct node_link *l)
{
    if (l->purpose == NODE_DATA) {
        if (l->dialled) {
            node_peer_clear_suspicion(p);
            if (!n->config.controller_only) /* on_its_link would refuse its reports */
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
        if (l->dialled) {
            node_fetcher_link_closed(n, p);
            node_peer_suspect(n, p->id);
        } else {
            node_replicate_link_closed(n, l);
        }
        return;
    }
    node_watch_link(n, p);
    node_quorum_link_closed(n, p, l);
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

/* Replication, transactions and share groups use the data link that the sender dialled; all else
 * goes over control links, but a ping between brokers that have none (peer/liveness.c). */
static bool on_its_link(const struct node_message *msg)
{
    const struct node_link *l = msg->link;
    switch (msg->m->body_case) {
    case KVORUM__PEER_MESSAGE__BODY_FETCH_REQUEST:
    case KVORUM__PEER_MESSAGE__BODY_DURABLE_REPORT:
    case KVORUM__PEER_MESSAGE__BODY_TXN_VERIFY_REQUEST:
    case KVORUM__PEER_MESSAGE__BODY_TXN_MARKERS_REQUEST:
    case KVORUM__PEER_MESSAGE__BODY_BACKUP_CALL:
    case KVORUM__PEER_MESSAGE__BODY_SHARE_REQUEST:
    case KVORUM__PEER_MESSAGE__BODY_MIRROR_CALL:
    case KVORUM__PEER_MESSAGE__BODY_READ_RANGE_REQUEST:
        return l->purpose == NODE_DATA && !l->dialled && !l->from_controller;
    case KVORUM__PEER_MESSAGE__BODY_FETCH_RESPONSE: /* streamed, on the link of its fetch */
        return l == msg->peer->dialled[NODE_DATA];
    case KVORUM__PEER_MESSAGE__BODY_PING:
        return true;
    default:
        return l->purpose == NODE_CONTROL;
    }
}

/* Rule 1.4: who asks the controller is who said hello on this link, in that life of its process. */
static bool is_of_its_sender(const struct node_message *msg)
{
    const struct node_link *l = msg->link;
    const Kvorum__PeerMessage *m = msg->m;
    switch (m->body_case) {
    case KVORUM__PEER_MESSAGE__BODY_REGISTER_REQUEST:
        return m->register_request->node_id == l->peer_id &&
               m->register_request->incarnation == l->peer_incarnation;
    case KVORUM__PEER_MESSAGE__BODY_HEARTBEAT_REQUEST:
        return m->heartbeat_request->node_id == l->peer_id &&
               m->heartbeat_request->incarnation == l->peer_incarnation;
    case KVORUM__PEER_MESSAGE__BODY_ALTER_PARTITION_REQUEST:
        return m->alter_partition_request->node_id == l->peer_id;
    case KVORUM__PEER_MESSAGE__BODY_ELECTION_REQUEST:
        return m->election_request->node_id == l->peer_id;
    case KVORUM__PEER_MESSAGE__BODY_PRODUCER_IDS_REQUEST:
        return m->producer_ids_request->node_id == l->peer_id;
    case KVORUM__PEER_MESSAGE__BODY_MIRROR_UPDATE_REQUEST:
        return m->mirror_update_request->node_id == l->peer_id;
    case KVORUM__PEER_MESSAGE__BODY_UPDATE_REQUEST:
        return m->update_request->node_id == l->peer_id;
    default:
        return true;
    }
}

static void refuse_message(struct node *n, const struct node_message *msg, const char *why)
{
    kb_log_rate_warn(&n->link_rate, node_now(n), "link", "event=%s peer=%d body=%d", why,
                     msg->peer->id, (int)msg->m->body_case);
    kb_conn_close(msg->link->conn);
}

static void on_message(struct node *n, const struct node_message *msg)
{
    if (!on_its_link(msg)) {
        refuse_message(n, msg, "message_on_wrong_link");
        return;
    }
    if (!is_of_its_sender(msg)) {
        refuse_message(n, msg, "message_of_another_node");
        return;
    }
    switch (msg->m->body_case) {
    case KVORUM__PEER_MESSAGE__BODY_PING:
        node_links_take_ping(n, msg);
        break;
    case KVORUM__PEER_MESSAGE__BODY_RAFT:
        node_quorum_message(n, msg);
        break;
    case KVORUM__PEER_MESSAGE__BODY_REGISTER_REQUEST:
    case KVORUM__PEER_MESSAGE__BODY_HEARTBEAT_REQUEST:
    case KVORUM__PEER_MESSAGE__BODY_ALTER_PARTITION_REQUEST:
    case KVORUM__PEER_MESSAGE__BODY_ELECTION_REQUEST:
    case KVORUM__PEER_MESSAGE__BODY_PRODUCER_IDS_REQUEST:
    case KVORUM__PEER_MESSAGE__BODY_MIRROR_UPDATE_REQUEST:
    case KVORUM__PEER_MESSAGE__BODY_UPDATE_REQUEST:
        node_controller_message(n, msg);
        break;
    case KVORUM__PEER_MESSAGE__BODY_BACKUP_CALL:
        node_backups_serve(n, msg);
        break;
    case KVORUM__PEER_MESSAGE__BODY_LOG_INFO_REQUEST:
        node_log_info_serve(n, msg->m->log_info_request, &msg->reply);
        break;
    case KVORUM__PEER_MESSAGE__BODY_FORWARD_REQUEST:
        if (node_controller_get(n) != NULL)
            node_clients_take_forward(n, msg);
        else
            node_controller_message(n, msg); /* responds with NOT_CONTROLLER */
        break;
    case KVORUM__PEER_MESSAGE__BODY_FETCH_REQUEST:
        node_replicate_fetch(n, msg);
        break;
    case KVORUM__PEER_MESSAGE__BODY_FETCH_RESPONSE:
        node_fetcher_streamed(msg);
        break;
    case KVORUM__PEER_MESSAGE__BODY_DURABLE_REPORT:
        node_replicate_durable(n, msg);
        break;
    case KVORUM__PEER_MESSAGE__BODY_READ_RANGE_REQUEST:
        node_repair_serve(n, msg);
        break;
    case KVORUM__PEER_MESSAGE__BODY_TXN_VERIFY_REQUEST:
    case KVORUM__PEER_MESSAGE__BODY_TXN_MARKERS_REQUEST:
        node_txn_serve(n, msg->m, &msg->reply);
        break;
    case KVORUM__PEER_MESSAGE__BODY_SHARE_REQUEST:
        node_share_serve(n, msg->m->share_request, msg->payload, &msg->reply);
        break;
    case KVORUM__PEER_MESSAGE__BODY_MIRROR_CALL:
        node_mirror_serve(n, msg->m->mirror_call, &msg->reply);
        break;
    default:
        refuse_message(n, msg, "unexpected_message");
    }
}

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
    .quorum = quorum_summary,
    .connected = node_quorum_peer_accepting,
    .hello = node_identity_hello,
    .describe = node_history_describe,
    .crossed = node_history_crossed,
    .opened = on_opened,
    .heard = node_controller_heard,
    .message = on_message,
    .closed = on_closed,
    .dead = on_dead,
    .client = node_clients_take_admin,
    .dropped = node_replicate_link_free,
};

/* ---- the quorum ---- */

static void on_applied(struct node *n, const struct meta_delta *delta)
{
    node_partitions_invalidate(n, delta);
    /* Not only when the id arrives: a crash may have come between a snapshot and saving its id. */
    if (meta_image_cluster_id(n->image) != NULL)
        node_identity_adopt(n, meta_image_cluster_id(n->image));
    if (delta->all || delta->voters || delta->brokers_count > 0)
        node_peers_update(n);
    if (delta->all || delta->brokers_count > 0)
        node_lifecycle_applied(n);
    node_check_scram_users(n);
    node_tier_cache_applied(n, delta);
    node_partitions_applied(n, delta);
    node_tier_applied(n, delta);
    coord_metadata_changed(n, delta);
    node_mirrors_applied(n, delta);
    node_mirror_sync_applied(n, delta);
    node_restores_applied(n, delta);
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
    node_controller_elected(n, node_log_info_serve);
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
    node_mirrors_leadership_changed(p, leading);
    node_restores_leadership_changed(p->node);
}

const struct node_partition_handler node_partition_wiring = {
    .recovered = node_lifecycle_recovered,
    .leadership_changed = on_leadership_changed,
    .high_watermark_advanced = coord_high_watermark_advanced,
    .verify = node_txn_verify,
    .remote = &node_tier_reader,
};
