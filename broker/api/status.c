/* Status: what this node believes, without asking anybody. Private, api key 32000. */
#include "broker/api/access/access.h"
#include "broker/api/private_api.h"
#include "broker/node/base/agreement.h"
#include "broker/api/log_dirs.h"
#include "broker/api/status_corrupt.h"
#include "broker/api/status_dirs.h"
#include "broker/api/status_metrics.h"
#include "broker/api/status_stalls.h"
#include "broker/api/txn/txn_status.h"
#include "broker/node/base/defaults.h"
#include "broker/node/base/image.h"
#include "broker/node/base/notices.h"
#include "broker/node/base/timeouts.h"
#include "broker/node/hooks.h"
#include "broker/node/node.h"
#include "broker/node/peer/discovery.h"
#include "broker/node/peer/route.h"

#include "broker/node/request/stats.h"
#include "broker/node/request/visitor.h"
#include "broker/node/upkeep/repair.h"
#include "broker/node/upkeep/upkeep.h"
#include "proto/cluster/status.pb-c.h"
#include "broker/node/watch.h"
#include "broker/node/lifecycle/disk_speed.h"
#include "broker/node/lifecycle/lifecycle.h"
#include "broker/node/quorum/history.h"
#include "broker/node/quorum/quorum.h"
#include "broker/node/partition/partition.h"
#include "broker/node/partition/producers.h"
#include "broker/node/quorum/freshness.h"
#include "coordinator/metadata/disks/directory.h"
#include "coordinator/metadata/config/dynamic_config.h"

enum {
    STATUS_PARTITIONS_MAX = 20000,
    SUMMARY_NAMES = 5,  /* as many as the admin command names in a sentence */
    SCAN_WAIT_MS = 100, /* a node whose disk hangs must still respond */
    SCAN_REUSE_MS = 10000,
};

struct status_build {
    struct node_request *rq;
    struct node *n;
    struct kb_arena *arena;
    uint64_t now_ms;
    const char *topic;
    bool list;
    bool summary;
    struct kb_map placements; /* placement_hash -> struct placement */
    bool events;
    bool refused; /* the arena is full */
    Kvorum__StatusResponse resp;
};

static uint64_t age(const struct status_build *b, uint64_t at_ms)
{
    return b->now_ms > at_ms ? b->now_ms - at_ms : 0;
}

static void *array(struct status_build *b, size_t count, size_t element_size)
{
    void *p = kb_arena_calloc(b->arena, count, element_size);
    if (p == NULL)
        b->refused = true;
    return p;
}

/* For a repeated field of messages. */
static void *pointers(struct status_build *b, size_t count)
{
    return array(b, count, sizeof(void *));
}

/* ---- brokers and peers ------------------------------------------------------------------------
 */

/* A broker's registration does not say so, but its handshake does. */
static bool has_controller_role(struct node *n, const struct meta_broker *broker)
{
    if (broker->id == n->config.node_id)
        return !n->config.observer;
    const struct node_peer *p = node_peer_find(n, broker->id);
    return broker->controller_only || (p != NULL && p->wants_vote);
}

static Kvorum__StatusBroker *make_broker(struct status_build *b, const struct meta_broker *from)
{
    Kvorum__StatusBroker *w = array(b, 1, sizeof(*w));
    if (w == NULL)
        return NULL;
    kvorum__status_broker__init(w);
    KC_SET(w, node_id, from->id);
    KC_SET(w, fenced, from->fenced);
    KC_SET(w, stopping, from->stopping);
    KC_SET(w, controller_only, from->controller_only);
    KC_SET(w, controller_role, has_controller_role(b->n, from));
    KC_SET(w, cordoned, meta_broker_cordoned(b->n->image, from->id));
    KC_SET(w, epoch, from->epoch);
    w->rack = from->rack;
    w->endpoints = pointers(b, from->endpoints_count);
    for (size_t i = 0; !b->refused && i < from->endpoints_count; i++) {
        Kvorum__StatusEndpoint *e = array(b, 1, sizeof(*e));
        if (e == NULL)
            return NULL;
        kvorum__status_endpoint__init(e);
        e->listener = from->endpoints[i].listener;
        e->host = from->endpoints[i].host;
        KC_SET(e, port, from->endpoints[i].port);
        w->endpoints[w->n_endpoints++] = e;
    }
    return w;
}

static void fill_brokers(struct status_build *b)
{
    size_t count = meta_image_brokers_count(b->n->image);
    b->resp.brokers = pointers(b, count);
    for (size_t i = 0; !b->refused && i < count; i++)
        b->resp.brokers[b->resp.n_brokers++] = make_broker(b, meta_image_broker_at(b->n->image, i));
}

static bool link_open(struct node_peer *p, enum node_purpose purpose)
{
    return node_peer_link(p, purpose) != NULL;
}

static Kvorum__StatusPeer *make_peer(struct status_build *b, struct node_peer *p,
                                     const struct raft_peer_status *known)
{
    Kvorum__StatusPeer *w = array(b, 1, sizeof(*w));
    if (w == NULL)
        return NULL;
    kvorum__status_peer__init(w);
    KC_SET(w, node_id, p->id);
    w->host = p->host;
    KC_SET(w, port, p->port);
    KC_SET(w, voter, p->voter);
    KC_SET(w, control_open, link_open(p, NODE_CONTROL));
    KC_SET(w, data_open, link_open(p, NODE_DATA));
    KC_SET(w, dead, p->dead);
    KC_SET(w, data_stalls, p->data_stalls);
    if (p->refusal_ms != 0 && age(b, p->refusal_ms) < node_silence_ms(b->n))
        w->refusal = p->refusal;
    w->failure = kc_str(node_route_failure(p, NODE_CONTROL));
    /* Brokers that are not controllers have no control link to each other. */
    uint64_t heard_ms = w->control_open || p->heard_ms > p->seen_ms ? p->heard_ms : p->seen_ms;
    if (heard_ms != 0)
        KC_SET(w, heard_age_ms, age(b, heard_ms));
    if (known != NULL && known->last_ack_ms != 0) {
        KC_SET(w, end_index, known->end_index);
        if (known->last_caught_up_ms != 0)
            KC_SET(w, caught_up_age_ms, age(b, known->last_caught_up_ms));
    }
    return w;
}

static void fill_peers(struct status_build *b)
{
    const struct raft_core *core = node_quorum_core(b->n);
    struct raft_peer_status *known = NULL;
    size_t known_count = core != NULL ? raft_core_peers(core, NULL, 0) : 0;
    size_t cursor = 0;
    size_t count = 0;
    struct node_peer *p = NULL;
    known = array(b, known_count, sizeof(*known));
    if (core != NULL && known != NULL)
        known_count = raft_core_peers(core, known, known_count);
    while (node_peer_next(b->n, &cursor) != NULL)
        count++;
    b->resp.peers = pointers(b, count);
    cursor = 0;
    while (!b->refused && (p = node_peer_next(b->n, &cursor)) != NULL) {
        const struct raft_peer_status *k = NULL;
        for (size_t i = 0; i < known_count; i++) {
            if (known[i].node.id == p->id)
                k = &known[i];
        }
        if (p->id != b->n->config.node_id)
            b->resp.peers[b->resp.n_peers++] = make_peer(b, p, k);
    }
}

/* ---- partitions -------------------------------------------------------------------------------
 */

static Kvorum__StatusReplica *make_replica(struct status_build *b,
                                           const struct rep_inspect_peer *from)
{
    Kvorum__StatusReplica *w = array(b, 1, sizeof(*w));
    if (w == NULL)
        return NULL;
    kvorum__status_replica__init(w);
    KC_SET(w, node_id, from->node_id);
    KC_SET(w, in_isr, from->in_isr);
    KC_SET(w, in_elr, from->in_elr);
    KC_SET(w, log_end, from->log_end);
    KC_SET(w, durable, from->durable);
    if (from->heard_ms != 0)
        KC_SET(w, heard_age_ms, age(b, from->heard_ms));
    if (from->caught_up_ms != 0)
        KC_SET(w, caught_up_age_ms, age(b, from->caught_up_ms));
    if (from->left_reason != REP_LEFT_NOT) {
        w->left_reason = kc_str(rep_left_reason_name(from->left_reason));
        KC_SET(w, left_age_ms, age(b, from->left_ms));
    }
    return w;
}

static void fill_local(struct status_build *b, Kvorum__StatusPartition *w,
                       struct node_partition *local)
{
    struct rep_inspect in;
    node_partition_replication(local, b->now_ms, &in);
    w->state = kc_str(rep_state_name(in.state));
    KC_SET(w, log_start, node_partition_log_start(local));
    KC_SET(w, log_end, in.log_end);
    KC_SET(w, durable, in.durable);
    KC_SET(w, high_watermark, in.high_watermark);
    KC_SET(w, size_bytes, node_partition_size_bytes(local));
    if (in.state != REP_LEADER)
        return;
    w->peers = pointers(b, in.n_peers);
    for (size_t i = 0; !b->refused && i < in.n_peers; i++)
        w->peers[w->n_peers++] = make_replica(b, &in.peers[i]);
}

/* Rule 4.18. */
static bool awaits_last_leader(const struct meta_image *image, const struct meta_partition *p)
{
    struct meta_last_leader last = p->last_leader;
    if (!meta_partition_in_elr(p, last.id) || meta_image_broker_live(image, last.id))
        return false;
    for (size_t i = 0; i < p->elr_count; i++) {
        if (meta_image_broker_live(image, p->elr[i]) &&
            meta_last_leader_precedes(last, meta_image_broker(image, p->elr[i])))
            return true;
    }
    return false;
}

static void list_partition(struct status_build *b, const struct meta_partition *p,
                           struct node_partition *local)
{
    if (b->resp.n_partitions >= STATUS_PARTITIONS_MAX) {
        KC_SET(&b->resp, partitions_cut, true);
        return;
    }
    Kvorum__StatusPartition *w = array(b, 1, sizeof(*w));
    if (w == NULL)
        return;
    kvorum__status_partition__init(w);
    w->topic = p->topic->name;
    KC_SET(w, index, p->index);
    KC_SET(w, leader, p->leader);
    KC_SET(w, leader_epoch, p->leader_epoch);
    KC_SET(w, partition_epoch, p->partition_epoch);
    KC_SET(w, min_isr, meta_min_isr(b->n->image, p));
    w->replicas = p->replicas;
    w->n_replicas = p->replicas_count;
    w->original = p->original;
    w->n_original = p->original_count;
    w->isr = p->isr;
    w->n_isr = p->isr_count;
    w->elr = p->elr;
    w->n_elr = p->elr_count;
    if (awaits_last_leader(b->n->image, p))
        KC_SET(w, awaited_leader, p->last_leader.id);
    if (local != NULL && node_partition_status(local).has_log)
        fill_local(b, w, local);
    b->resp.partitions[b->resp.n_partitions++] = w;
}

struct placement {
    size_t listed;
    Kvorum__StatusPartition *last;
};

static uint64_t hash_ids(uint64_t hash, const int32_t *ids, size_t count)
{
    const uint64_t prime = UINT64_C(0x100000001b3); /* FNV-1a */
    hash = (hash ^ count) * prime;
    for (size_t i = 0; i < count; i++)
        hash = (hash ^ (uint32_t)ids[i]) * prime;
    return hash;
}

/* Internal topics are kept apart, so that they cannot hide the names of the user's. */
static uint64_t placement_hash(const struct status_build *b, const struct meta_partition *p)
{
    const int32_t head[] = {p->leader, meta_min_isr(b->n->image, p),
                            strncmp(p->topic->name, "__", 2) == 0};
    uint64_t hash = hash_ids(hash_ids(0, head, 3), p->replicas, p->replicas_count);
    hash = hash_ids(hash, p->original, p->original_count);
    return hash_ids(hash_ids(hash, p->isr, p->isr_count), p->elr, p->elr_count);
}

/* Leaderless partitions are all listed, because the remedy names their topics. */
static void summarize_partition(struct status_build *b, const struct meta_partition *p)
{
    uint64_t hash = placement_hash(b, p);
    struct placement *same = kb_map_get(&b->placements, hash);
    if (same != NULL && same->listed >= SUMMARY_NAMES && p->leader >= 0) {
        KC_SET(same->last, folded, same->last->folded + 1);
        return;
    }
    list_partition(b, p, NULL);
    if (same == NULL)
        same = array(b, 1, sizeof(*same));
    if (same == NULL || b->refused || b->resp.partitions_cut)
        return;
    same->listed++;
    same->last = b->resp.partitions[b->resp.n_partitions - 1];
    (void)kb_map_put(&b->placements, hash, same);
}

static void count_partition(struct status_build *b, const struct meta_partition *p,
                            const struct node_partition *local)
{
    Kvorum__StatusResponse *r = &b->resp;
    int32_t self = b->n->config.node_id;
    r->partitions_total++;
    r->partitions_leaderless += p->leader < 0;
    r->partitions_under_replicated += p->isr_count < meta_replication_factor(p);
    r->partitions_under_min_isr += (int32_t)p->isr_count < meta_min_isr(b->n->image, p);
    r->partitions_led += p->leader == self;
    r->partitions_assigned += meta_partition_replica(p, self) >= 0;
    r->partitions_in_isr += meta_partition_in_isr(p, self);
    if (local != NULL)
        r->disk_bytes += node_partition_size_bytes(local);
}

static void fill_partitions(struct status_build *b)
{
    const struct meta_image *image = b->n->image;
    size_t total = meta_image_partitions_count(image);
    Kvorum__StatusResponse *r = &b->resp;
    r->has_partitions_total = r->has_partitions_leaderless = true;
    r->has_partitions_under_replicated = r->has_partitions_under_min_isr = true;
    r->has_partitions_led = r->has_partitions_assigned = r->has_partitions_in_isr = true;
    r->has_disk_bytes = true;
    if (total > STATUS_PARTITIONS_MAX)
        total = STATUS_PARTITIONS_MAX;
    r->partitions = b->list ? pointers(b, total) : NULL;
    for (size_t t = 0; !b->refused && t < meta_image_topics_count(image); t++) {
        const struct meta_topic *topic = meta_image_topic_at(image, t);
        bool wanted = b->topic == NULL || strcmp(b->topic, topic->name) == 0;
        for (size_t i = 0; !b->refused && i < topic->partitions_count; i++) {
            const struct meta_partition *p = topic->partitions[i];
            struct node_partition *local = node_partition_find(b->n, &topic->id, p->index);
            count_partition(b, p, local);
            if (b->list && wanted && b->summary)
                summarize_partition(b, p);
            else if (b->list && wanted)
                list_partition(b, p, local);
        }
    }
    kb_map_release(&b->placements);
}

/* ---- the node itself --------------------------------------------------------------------------
 */

static void fill_raft(struct status_build *b)
{
    const struct raft_core *core = node_quorum_core(b->n);
    Kvorum__StatusResponse *r = &b->resp;
    struct raft_status s;
    KC_SET(r, leader_id, -1);
    KC_SET(r, applied_index, node_quorum_applied(b->n));
    if (core == NULL)
        return; /* takes no part yet */
    raft_core_status(core, &s);
    r->role = kc_str(raft_role_name(s.role));
    KC_SET(r, term, s.term);
    KC_SET(r, leader_id, node_quorum_leader_id(b->n));
    KC_SET(r, commit_index, s.commit_index);
    KC_SET(r, last_index, s.last_index);
    KC_SET(r, in_office, node_quorum_is_leader(b->n));
}

/* Those of the metadata log; before it tells, those of the configuration. */
static void fill_voters(struct status_build *b)
{
    const struct meta_voter *voters = NULL;
    const struct node_config *config = &b->n->config;
    size_t count = meta_image_voters(b->n->image, &voters);
    bool told = count > 0;
    if (!told)
        count = config->voters_count;
    b->resp.voters = array(b, count, sizeof(b->resp.voters[0]));
    for (size_t i = 0; b->resp.voters != NULL && i < count; i++) {
        int32_t id = told ? voters[i].id : config->voters[i].id;
        if (id >= 0)
            b->resp.voters[b->resp.n_voters++] = id;
    }
    KC_SET(&b->resp, hears_controller, node_image_is(b->n, NODE_IMAGE_LEASED));
    b->resp.unreachable_voters = array(b, NODE_VOTERS_MAX, sizeof(int32_t));
    if (!b->refused)
        b->resp.n_unreachable_voters =
            node_lifecycle_unreachable_voters(b->n, b->resp.unreachable_voters);
}

static void fill_unknown_servers(struct status_build *b)
{
    const struct node_config *config = &b->n->config;
    b->resp.unknown_servers = pointers(b, config->voters_count);
    for (size_t i = 0; !b->refused && i < config->voters_count; i++) {
        Kvorum__StatusBootstrapServer *w = config->voters[i].id < 0 ? array(b, 1, sizeof(*w))
                                                                    : NULL;
        if (w == NULL)
            continue;
        kvorum__status_bootstrap_server__init(w);
        w->host = config->voters[i].host;
        KC_SET(w, port, config->voters[i].port);
        w->refusal = kc_str(node_discovery_refusal(b->n, i));
        w->obstacle = kc_str(node_discovery_obstacle(b->n, i));
        b->resp.unknown_servers[b->resp.n_unknown_servers++] = w;
    }
}

static void fill_listeners(struct status_build *b)
{
    const struct node_config *config = &b->n->config;
    b->resp.listeners = pointers(b, config->listeners_count);
    for (size_t i = 0; !b->refused && i < config->listeners_count; i++) {
        const struct node_listener_config *l = &config->listeners[i];
        int64_t expiry_ms = kb_env_certificate_expiry_ms(b->n->env, l->name);
        Kvorum__StatusListener *w = array(b, 1, sizeof(*w));
        if (w == NULL)
            return;
        kvorum__status_listener__init(w);
        w->name = l->name;
        KC_SET(w, exposed, l->exposed);
        if (expiry_ms != 0)
            KC_SET(w, certificate_left_ms, expiry_ms - kb_env_wall_ms(b->n->env));
        b->resp.listeners[b->resp.n_listeners++] = w;
    }
}

static void fill_features(struct status_build *b)
{
    struct meta_supported own = node_config_supported(&b->n->config);
    if (b->n->cluster_id == NULL)
        return;
    b->resp.features = pointers(b, META_FEATURE_COUNT);
    for (int id = 0; !b->refused && id < META_FEATURE_COUNT; id++) {
        Kvorum__StatusFeature *w = array(b, 1, sizeof(*w));
        if (w == NULL)
            return;
        kvorum__status_feature__init(w);
        w->name = kc_str(meta_feature_table[id].name);
        /* Not the image's: after a restart without a quorum, the log is not replayed. */
        KC_SET(w, finalized, node_required_levels(b->n).level[id]);
        KC_SET(w, level_min, own.range[id].min);
        KC_SET(w, level_max, own.range[id].max);
        if (w->finalized < w->level_max)
            KC_SET(w, blocker,
                   meta_feature_blocker(b->n->image, (enum meta_feature_id)id, own.range[id].max));
        b->resp.features[b->resp.n_features++] = w;
    }
}

static void fill_counters(struct status_build *b)
{
    const struct node_counters *c = &b->n->counters;
    const struct node_repair_stats repair = node_repair_stats(b->n);
    const struct {
        const char *name;
        uint64_t value;
    } all[] = {
        {"requests", c->requests},
        {"requests_rejected", c->requests_rejected},
        {"connections", node_client_stats(b->n).connections},
        {"connections_accepted", node_client_stats(b->n).accepted},
        {"failed_handshakes", kb_env_failed_handshakes(b->n->env)},
        {"failed_logins", c->failed_logins},
        {"denials", c->denials},
        {"produce_bytes", c->produce_bytes},
        {"produce_records", c->produce_records},
        {"fetch_bytes", c->fetch_bytes},
        {"isr_shrinks", c->isr_shrinks},
        {"isr_expands", c->isr_expands},
        {"elections_seen", c->elections_seen},
        {"unclean_elections", c->unclean_elections},
        {"corrupt_ranges", repair.corrupt_ranges},
        {"corrupt_offsets", repair.corrupt_offsets},
        {"repairs", repair.repairs},
        {"repaired_bytes", repair.repaired_bytes},
        {"scrub_bytes", repair.scrub_bytes},
        {"scrub_percent", repair.scrub_percent},
        {"client_memory_bytes", b->n->flow.requests.used_bytes},
        {"client_memory_limit_bytes", b->n->flow.requests.limit_bytes},
        {"data_memory_bytes", b->n->data_budget.used_bytes},
        {"data_memory_limit_bytes", b->n->data_budget.limit_bytes},
        {"producer_ids", node_producers_stats(b->n)->ids},
        {"producer_memory_bytes", node_producers_stats(b->n)->bytes},
        {"producer_memory_limit_bytes", node_producers_stats(b->n)->limit_bytes},
        {"producer_ids_evicted", node_producers_stats(b->n)->evicted},
        {"producer_ids_evicted_early", node_producers_stats(b->n)->evicted_early},
        {"aborted_memory_bytes", node_producers_stats(b->n)->aborted_bytes},
        {"unrejoined_nodes", node_history_unrejoined_count(b->n)},
    };
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        api_status_add_counter(b->rq, &b->resp, all[i].name, all[i].value);
}

static Kvorum__StatusEvent *make_event(struct status_build *b, const struct node_event *from)
{
    Kvorum__StatusEvent *w = array(b, 1, sizeof(*w));
    if (w == NULL)
        return NULL;
    kvorum__status_event__init(w);
    KC_SET(w, sequence, from->sequence);
    w->kind = kc_str(node_event_kind_name(from->kind));
    KC_SET(w, age_ms, age(b, from->mono_ms));
    KC_SET(w, wall_ms, from->wall_ms);
    if (from->node_id >= 0)
        KC_SET(w, node_id, from->node_id);
    if (from->other_id >= 0)
        KC_SET(w, other_id, from->other_id);
    if (from->term > 0)
        KC_SET(w, term, from->term);
    if (from->count > 0)
        KC_SET(w, count, from->count);
    if (from->silent_ms >= 0)
        KC_SET(w, silent_ms, (uint64_t)from->silent_ms);
    w->reason = from->reason != NULL ? kc_str(from->reason) : NULL;
    if (from->topic == NULL)
        return w;
    w->topic = from->topic;
    KC_SET(w, partition, from->partition);
    return w;
}

static void fill_events(struct status_build *b)
{
    const struct node_events *events = node_watch_events(b->n);
    size_t count = b->events ? node_events_count(events) : 0;
    b->resp.events = pointers(b, count);
    for (size_t i = 0; !b->refused && i < count; i++)
        b->resp.events[b->resp.n_events++] = make_event(b, node_events_at(events, i));
}

static void fill_limits(struct status_build *b)
{
    b->resp.limits = pointers(b, NODE_LIMIT_COUNT_);
    for (int i = 0; !b->refused && i < NODE_LIMIT_COUNT_; i++) {
        const struct node_limit_info *info = node_limit_info((enum node_limit)i);
        const struct node_limit_hits *hits = &b->n->limits[i];
        Kvorum__StatusLimit *w = hits->count > 0 ? array(b, 1, sizeof(*w)) : NULL;
        if (w == NULL)
            continue;
        kvorum__status_limit__init(w);
        w->name = kc_str(info->name);
        w->key = kc_str(info->key);
        w->effect = kc_str(info->effect);
        w->client = hits->client[0] != 0 ? kc_str(hits->client) : NULL;
        KC_SET(w, outage, info->outage);
        KC_SET(w, value, hits->value);
        KC_SET(w, hits, hits->count);
        KC_SET(w, age_ms, age(b, hits->last_ms));
        b->resp.limits[b->resp.n_limits++] = w;
    }
}

static void fill_notices(struct status_build *b)
{
    size_t count = 0;
    for (const struct node_notice *notice = b->n->notices; notice != NULL; notice = notice->next)
        count++;
    b->resp.notices = pointers(b, count);
    for (const struct node_notice *notice = b->n->notices; notice != NULL; notice = notice->next) {
        Kvorum__StatusNotice *w = array(b, 1, sizeof(*w));
        if (b->refused)
            return;
        kvorum__status_notice__init(w);
        w->key = notice->key;
        w->text = notice->text;
        KC_SET(w, problem, notice->severity == NODE_NOTICE_PROBLEM);
        b->resp.notices[b->resp.n_notices++] = w;
    }
}

static void fill_settings(struct status_build *b)
{
    const struct node_config *config = &b->n->config;
    const struct meta_topic *offsets = meta_image_topic(b->n->image, NODE_OFFSETS_TOPIC);
    Kvorum__StatusResponse *r = &b->resp;
    r->configured_cluster_id = config->cluster_id;
    r->log_dir = config->log_dir;
    KC_SET(r, default_replication_factor, (uint32_t)config->default_replication_factor);
    KC_SET(r, offsets_replication_factor, (uint32_t)config->offsets_topic_replication_factor);
    if (offsets != NULL && offsets->partitions_count > 0)
        KC_SET(r, offsets_replicas, (uint32_t)meta_replication_factor(offsets->partitions[0]));
}

static void fill_cleanup_defaults(struct status_build *b)
{
    static const enum meta_topic_key keys[] = {META_RETENTION_MS, META_RETENTION_BYTES,
                                               META_CLEANUP_POLICY, META_DELETE_RETENTION_MS,
                                               META_MIN_COMPACTION_LAG_MS};
    size_t count = sizeof(keys) / sizeof(keys[0]);
    if (b->n->state != NODE_RUNNING) /* its metadata may be stale */
        return;
    struct meta_static_configs statics = node_static_configs(b->n);
    Kvorum__StatusSetting *settings = array(b, count, sizeof(*settings));
    b->resp.cleanup_defaults = pointers(b, count);
    for (size_t i = 0; settings != NULL && !b->refused && i < count; i++) {
        enum meta_config_source source = META_SOURCE_DEFAULT;
        Kvorum__StatusSetting *w = &settings[i];
        kvorum__status_setting__init(w);
        w->key = kc_str(meta_topic_key_info(keys[i])->broker_name);
        w->value = kc_str(meta_topic_value(b->n->image, NULL, &statics, keys[i], &source));
        if (source != META_SOURCE_DEFAULT_BROKER)
            b->resp.cleanup_defaults[b->resp.n_cleanup_defaults++] = w;
    }
}

static void fill_self(struct status_build *b)
{
    struct node *n = b->n;
    Kvorum__StatusResponse *r = &b->resp;
    char *directory = kb_arena_alloc(b->arena, KB_UUID_TEXT_SIZE);
    if (directory != NULL)
        kb_uuid_format(&n->directory_id, directory);
    else
        b->refused = true;
    KC_SET(r, node_id, n->config.node_id);
    r->state = kc_str(node_state_name(node_state(n)));
    r->version = n->config.version;
    KC_SET(r, uptime_ms, age(b, n->started_ms));
    r->cluster_id = n->cluster_id;
    KC_SET(r, bootstrap_id, node_quorum_founding_id(n));
    r->directory_id = directory;
    KC_SET(r, incarnation, n->process_id);
    KC_SET(r, wall_ms, kb_env_wall_ms(n->env));
    KC_SET(r, clock_error_ms, node_clock_error_ms(n));
    KC_SET(r, awaits_agreement, node_awaits_agreement(n));
    if (node_defaults_awaited_id(n) >= 0)
        KC_SET(r, awaited_node_id, node_defaults_awaited_id(n));
    KC_SET(r, held_defaults, node_defaults_held_count(n));
    r->has_expiry_delay_ms = node_clock_held_ms(n, &r->expiry_delay_ms);
    KC_SET(r, replicas_catching_up, node_replicas_catching_up(n));
    KC_SET(r, awaits_signing_keys, node_awaits_signing_keys(n));
    KC_SET(r, disk_slow, node_disk_is_slow(n));
    KC_SET(r, disk_full, node_lifecycle_disk_is_full(n));
    api_status_threads(b->rq, r);
}

static void respond(struct node_request *rq, const void *request, bool fresh)
{
    struct status_build b = {.rq = rq, .n = rq->node, .arena = &rq->arena};
    const Kvorum__StatusRequest *req = request;
    (void)fresh;
    b.now_ms = node_now(rq->node);
    b.list = req->has_partitions && req->partitions;
    b.events = req->has_events && req->events;
    b.topic = req->topic;
    b.summary = req->summary;
    kvorum__status_response__init(&b.resp);
    fill_self(&b);
    fill_settings(&b);
    fill_cleanup_defaults(&b);
    fill_limits(&b);
    node_check_restored_replicas(b.n);
    fill_raft(&b);
    fill_voters(&b);
    fill_unknown_servers(&b);
    fill_features(&b);
    fill_listeners(&b);
    fill_peers(&b);
    fill_brokers(&b);
    fill_partitions(&b);
    fill_counters(&b);
    fill_events(&b);
    if (!b.refused)
        api_status_dirs(b.n, b.arena, &b.resp);
    if (b.list)
        api_status_stalls(b.n, b.arena, &b.resp);
    b.refused |= b.arena->failed;
    if (req->partitions || req->metrics) {
        b.resp.transactions = api_status_open_transactions(rq);
        b.refused |= b.resp.transactions == NULL;
    }
    if (req->metrics) {
        /* Monitors poll often, so they get the last scan instead of waiting for their own. */
        for (size_t i = 0; i < b.n->dirs_count; i++)
            node_storage_refresh(&b.n->dirs[i], SCAN_REUSE_MS);
        b.resp.metrics = api_status_metrics(rq, req);
        b.refused |= b.resp.metrics == NULL;
    }
    if (!b.refused)
        NODE_CALL_HOOKS(b.n, status, rq, &b.resp);
    fill_notices(&b);
    b.refused |= b.arena->failed;
    if (b.refused || !api_status_transactions(rq, &b.resp) || !api_status_corrupt_logs(rq, &b.resp))
        node_request_reject_no_memory(rq);
    else
        node_request_respond(rq, &b.resp);
}

/* A health probe asks for nothing extra, and its denial is not worth a log line. */
static bool may_describe(const struct node_request *rq, const Kvorum__StatusRequest *req)
{
    bool is_probe = !req->partitions && !req->events && !req->storage;
    return (is_probe ? node_allows_cluster : node_authorize_cluster)(rq, KW_ACL_DESCRIBE);
}

static void respond_denied(struct node_request *rq)
{
    Kvorum__StatusResponse resp = KVORUM__STATUS_RESPONSE__INIT;
    KC_SET(&resp, node_id, rq->node->config.node_id);
    resp.state = kc_str(node_state_name(node_state(rq->node)));
    KC_SET(&resp, replicas_catching_up,
           node_replicas_catching_up(rq->node) > 0); /* no count for it */
    KC_SET(&resp, awaits_signing_keys, node_awaits_signing_keys(rq->node));
    resp.denied = kc_str(node_image_is(rq->node, NODE_IMAGE_JOINED)
                             ? "the request needs the Describe permission on the cluster"
                             : "only super.users may ask a node that has not joined the cluster");
    node_request_respond(rq, &resp);
}

static void take_visitor(struct node_request *rq, const Kvorum__StatusVisitor *visitor)
{
    const Kvorum__StatusResponse empty = KVORUM__STATUS_RESPONSE__INIT;
    if (node_visitor_accept(rq, visitor))
        node_request_respond(rq, &empty);
    else
        node_request_reject(rq,
                            "the console user's address is not signed by a node of this cluster");
}

void api_status(struct node_request *rq)
{
    const Kvorum__StatusRequest *req = rq->message;
    if (req->visitor != NULL)
        take_visitor(rq, req->visitor);
    else if (!may_describe(rq, req))
        respond_denied(rq);
    else if (req->storage)
        api_after_scan(rq, SCAN_WAIT_MS, respond, req);
    else
        respond(rq, req, false);
}
