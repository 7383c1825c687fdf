/* This broker as the controller's client: registration, heartbeats, producer ids, stopping. What
 * its replicas want of the controller is in proposals.c. */
#include "broker/node/base/controller_settings.h"
#include "broker/node/base/timeouts.h"
#include "broker/node/peer/hello.h"
#include "broker/node/lifecycle/lifecycle.h"
#include "broker/node/lifecycle/dir_health.h"
#include "broker/node/lifecycle/topology.h"
#include "broker/node/controller/controller.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/peer/shared_port.h"
#include "broker/node/quorum/peers.h"
#include "broker/node/quorum/quorum.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/partition/handover.h"
#include "broker/node/partition/partition.h"
#include "broker/node/peer/rpc.h"
#include "broker/node/task/retry.h"
#include "coordinator/metadata/remote.h"
#include "proto/base/bucket.h"

enum {
    CALL_TIMEOUT_MS = 1500, /* an answer this late is not waited for */
    EXIT_AFTER_MS = 1000,   /* after a failed disk: time to hand leaderships over */
    STOP_APPLY_MS = 300,    /* for what the controller moved to be replayed here */
    STOP_ALONE_MS = 1000,   /* without a majority nobody can take leaderships over */
    KEEP_GROUPS_MS = 5000,  /* longer than a client waits before it asks again */
};
static const struct node_retry_policy retry_policy = {.pause_ms = 100};

struct node_lifecycle {
    struct node *node;
    int32_t controller; /* whom we registered with; -1 nobody */
    uint64_t controller_term;
    struct node_calls registration, heartbeat;
    bool registered; /* this controller has our registration and reports */
    struct node_retry register_retry;
    uint64_t office_term;    /* of the newest controller that is seen to be in office */
    uint64_t beat_ms;        /* next heartbeat */
    uint64_t stuck_index;    /* applied here at the last heartbeat's response */
    uint64_t stuck_since_ms; /* peers have been beyond it since then; 0 = they are not */
    uint64_t beat_sent_ms;
    bool want_stop;
    uint64_t handover_began_ms;
    uint64_t handover_until_ms; /* a stop waits until then for the followers to catch up (4.16) */
    uint64_t stop_deadline_ms;
    uint64_t may_stop_ms; /* the controller has moved what it could; 0 = not yet */
    uint64_t leaving_ms;  /* when the controller was asked to fence this broker; 0 = not yet */
    uint64_t alone_ms;    /* while stopping: no majority of voters is linked since; 0 = it is */
    void (*stopped)(struct node *);
    uint64_t exit_ms; /* a disk failed: leave then */
    int exit_error;   /* with which it failed */
    uint64_t keep_groups_until_ms;
    int32_t unreachable_voters[NODE_VOTERS_MAX]; /* by the last heartbeat response */
    size_t unreachable_voters_count;
    struct node_topology *topology;
    struct kb_timer *beat_timer;
    struct kb_log_rate rate;
};

static void beat(struct node *n);
static void register_if_due(struct node *n);
static void on_beat_timer(void *arg);

void node_lifecycle_start(struct node *n)
{
    struct node_lifecycle *y = kb_new(struct node_lifecycle);
    y->node = n;
    y->controller = -1;
    y->beat_timer = kb_timer_new(n->env, on_beat_timer, y);
    y->topology = node_topology_new(n);
    n->lifecycle = y;
    node_proposals_start(n);
}

/* ---- registration
 * ------------------------------------------------------------------------------------- */

static Kvorum__PeerEndpoint *endpoint_new(struct kb_arena *a, const struct node_listener_config *l)
{
    Kvorum__PeerEndpoint *e = kb_arena_new(a, Kvorum__PeerEndpoint);
    KB_ASSERT(e != NULL);
    kvorum__peer_endpoint__init(e);
    e->listener = l->name;
    e->host = l->advertised_host;
    KC_SET(e, port, l->advertised_port);
    e->has_security_protocol = l->protocol != NODE_PLAINTEXT;
    e->security_protocol = l->protocol;
    return e;
}

/* Peers may be unable to resolve the machine's name, so the host that Kafka's brokers would use
 * follows it. */
static void fill_peer_endpoints(struct node *n, struct kb_arena *a, Kvorum__RegisterRequest *q)
{
    const struct node_listener_config *inter = node_inter_broker_listener(n);
    const struct node_listener_config *shared = node_shared_port_listener(n);
    const struct node_listener_config *own = n->controller_listener;
    q->peer_endpoints = kb_arena_new_array(a, Kvorum__PeerEndpoint *, 2);
    q->peer_endpoints[q->n_peer_endpoints++] = endpoint_new(a, shared != NULL ? shared : own);
    if (shared == NULL && inter != NULL && own->advertises_default &&
        strcmp(inter->advertised_host, own->advertised_host) != 0) {
        Kvorum__PeerEndpoint *fallback = endpoint_new(a, own);
        fallback->host = inter->advertised_host;
        q->peer_endpoints[q->n_peer_endpoints++] = fallback;
    }
}

static void add_ability(struct kb_arena *arena, Kvorum__RegisterRequest *q, const char *name)
{
    Kvorum__PeerFeature **list = kb_arena_new_array(arena, Kvorum__PeerFeature *,
                                                    q->n_features + 1);
    Kvorum__PeerFeature *f = kb_arena_new(arena, Kvorum__PeerFeature);
    KB_ASSERT(!arena->failed);
    kvorum__peer_feature__init(f);
    f->name = kc_str(name);
    for (size_t i = 0; i < q->n_features; i++)
        list[i] = q->features[i];
    list[q->n_features++] = f;
    q->features = list;
}

static void add_abilities(const struct node *n, struct kb_arena *arena, Kvorum__RegisterRequest *q)
{
    if (kb_bucket_name(n->env) == NULL)
        return;
    add_ability(arena, q, META_ABILITY_BUCKET);
    if (n->config.tier.enabled)
        add_ability(arena, q, META_ABILITY_TIERING);
}

static void fill_endpoints(struct node *n, struct kb_arena *a, Kvorum__RegisterRequest *q)
{
    q->endpoints = kb_arena_new_array(a, Kvorum__PeerEndpoint *, n->config.listeners_count);
    for (size_t i = 0; i < n->config.listeners_count; i++) {
        if (!n->config.listeners[i].controller)
            q->endpoints[q->n_endpoints++] = endpoint_new(a, &n->config.listeners[i]);
    }
    fill_peer_endpoints(n, a, q);
}

/* While the controller did not hear from this process, the node was unregistered, or an earlier
 * process's registration arrived late. This one then registered as if it were new, but a process
 * has only one epoch (8.4). */
static bool exit_if_superseded(struct node *n, uint64_t registered_epoch)
{
    if (n->broker_epoch == 0 || n->broker_epoch == registered_epoch)
        return false;
    kb_log_error("lifecycle", "event=superseded node=%d epoch=%llu registered=%llu action=exit",
                 n->config.node_id, (unsigned long long)n->broker_epoch,
                 (unsigned long long)registered_epoch);
    kb_env_exit(n->env, 1, NODE_SUPERSEDED);
    return true;
}

static void on_registered(void *arg, const Kvorum__PeerMessage *answer, struct kb_block *frame,
                          struct kb_view payload)
{
    struct node *n = arg;
    struct node_lifecycle *y = n->lifecycle;
    const Kvorum__RegisterResponse *r = answer != NULL ? answer->register_response : NULL;
    if (r == NULL || r->error == KW_NOT_CONTROLLER) {
        register_if_due(n); /* due at once if the controller has become active meanwhile */
        return;
    }
    if (r->error != KW_NONE) {
        kb_log_rate_warn(&y->rate, node_now(n), "lifecycle",
                         "event=registration_refused error=%s why=\"%.200s\"",
                         kw_error_name((enum kw_error)r->error),
                         r->message != NULL ? r->message : "");
        return;
    }
    if (exit_if_superseded(n, r->broker_epoch))
        return;
    y->registered = true;
    node_controller_settings_take(n, y->controller, r);
    kb_log_info("lifecycle", "event=registered node=%d controller=%d epoch=%llu", n->config.node_id,
                y->controller, (unsigned long long)r->broker_epoch);
    beat(n);
}

static void send_registration(struct node *n)
{
    struct node_lifecycle *y = n->lifecycle;
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__RegisterRequest q = KVORUM__REGISTER_REQUEST__INIT;
    struct node_wire_features features;
    struct kb_arena arena;
    kb_arena_init(&arena, 64U << 20);
    m.body_case = KVORUM__PEER_MESSAGE__BODY_REGISTER_REQUEST;
    m.register_request = &q;
    KC_SET(&q, node_id, n->config.node_id);
    q.cluster_id = n->cluster_id;
    KC_SET(&q, incarnation, n->incarnation);
    q.boot_id = n->config.boot_id;
    q.rack = n->config.rack;
    q.has_controller_only = q.controller_only = n->config.controller_only;
    q.n_features = node_wire_features_fill(&n->config, &features);
    q.features = features.list;
    node_dirs_describe(n, &arena, &q);
    add_abilities(n, &arena, &q);
    fill_endpoints(n, &arena, &q);
    node_partitions_report(n, &arena, &q.logs, &q.n_logs);
    (void)node_retry_pause(n, &y->register_retry, &retry_policy);
    node_calls_cancel(&y->heartbeat);
    (void)node_call_send(n, (struct node_call){.node_id = node_quorum_leader_id(n),
                                               .request = &m,
                                               .timeout_ms = CALL_TIMEOUT_MS,
                                               .handle = &y->registration,
                                               .done = on_registered,
                                               .arg = n});
    kb_arena_release(&arena);
}

/* Logs that are being closed for a stop are not there to be reported: they would count as lost. */
static bool can_register(struct node *n)
{
    struct node_lifecycle *y = n->lifecycle;
    return y != NULL && !n->freeing && node_partitions_recovered(n) && y->controller >= 0 &&
           !y->registered && !node_calls_pending(&y->registration) && node_quorum_core(n) != NULL &&
           node_retry_is_due(n, &y->register_retry) && n->state != NODE_STOPPED &&
           !node_partitions_closing(n) && y->exit_ms == 0;
}

static void register_if_due(struct node *n)
{
    /* Of two copies of a replica it reports the one that the image assigns. */
    if (!can_register(n) || !n->dirs_recorded ||
        (node_partitions_have_copies(n) && !node_image_is(n, NODE_IMAGE_NEWEST)))
        return;
    send_registration(n);
}

/* The leader changed, took office, or its link opened: it must hear from us (8.3). */
void node_lifecycle_leader(struct node *n)
{
    struct node_lifecycle *y = n->lifecycle;
    if (y == NULL)
        return;
    int32_t leader = node_quorum_leader_id(n);
    uint64_t term = node_quorum_term(n);
    if (leader != y->controller || term != y->controller_term) {
        y->controller = leader;
        y->controller_term = term;
        y->registered = false;
        node_calls_cancel(&y->registration);
        node_calls_cancel(&y->heartbeat);
        node_retry_reset(n, &y->register_retry);
        node_propose_again(n);
    }
    register_if_due(n);
}

void node_lifecycle_link(struct node *n, struct node_peer *peer)
{
    struct node_lifecycle *y = n->lifecycle;
    if (y == NULL || peer->id != y->controller)
        return;
    if (node_peer_link(peer, NODE_CONTROL) == NULL) {
        node_calls_cancel(&y->registration);
        node_calls_cancel(&y->heartbeat);
        return;
    }
    node_retry_reset(n, &y->register_retry);
    register_if_due(n);
    if (y->registered)
        beat(n);
}

void node_lifecycle_recovered(struct node *n)
{
    kb_log_info("node", "event=recovered node=%d partitions=%u ms=%llu", n->config.node_id,
                (unsigned)node_partitions_count(n),
                (unsigned long long)(node_now(n) - n->started_ms));
    register_if_due(n);
}

/* ---- heartbeats
 * ------------------------------------------------------------------------------------------ */

static void stop_finish(struct node *n)
{
    struct node_lifecycle *y = n->lifecycle;
    void (*fn)(struct node *) = y->stopped;
    if (fn == NULL)
        return;
    y->stopped = NULL;
    n->awaits_followers = false;
    node_quorum_transfer(n);
    fn(n);
}

static bool leads_any(const struct node *n)
{
    for (const struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        if (node_partition_is_open(p) && node_partition_role(p) == REP_LEADER)
            return true;
    }
    return false;
}

static bool has_other_live_broker(const struct node *n)
{
    for (size_t i = 0; i < meta_image_brokers_count(n->image); i++) {
        const struct meta_broker *b = meta_image_broker_at(n->image, i);
        if (b->id != n->config.node_id && !b->fenced && !b->controller_only)
            return true;
    }
    return false;
}

/* The answer may overtake the records it rests on. Whoever writes here should hear who leads now
 * before we go; what nobody else can lead stays here. */
static void stop_when_moved(struct node *n, uint64_t now_ms)
{
    struct node_lifecycle *y = n->lifecycle;
    if (y->stopped == NULL ||
        (y->leaving_ms == 0 && leads_any(n) && now_ms - y->may_stop_ms < STOP_APPLY_MS))
        return;
    /* Once the process has ended, the other brokers must no longer list it. */
    if (n->fenced || !has_other_live_broker(n) ||
        (y->leaving_ms != 0 && now_ms - y->leaving_ms >= STOP_APPLY_MS)) {
        stop_finish(n);
    } else if (y->leaving_ms == 0) {
        y->leaving_ms = now_ms;
        node_calls_cancel(&y->heartbeat);
        beat(n);
    }
}

/* Evidence is no younger than the question, and what the controller in this process answers no
 * younger than its majority: without one the others have elected another by the time it resigns,
 * and a session counted only from then on would be a second one (3.7). */
static void note_heard(struct node *n, uint64_t sent_ms)
{
    uint64_t heard_ms = sent_ms;
    if (node_quorum_is_leader(n)) {
        uint64_t majority_ms = raft_core_majority_ms(node_quorum_core(n), sent_ms);
        heard_ms = majority_ms < sent_ms ? majority_ms : sent_ms;
    }
    if (heard_ms > n->heartbeat_ms)
        n->heartbeat_ms = heard_ms;
}

/* Peers have applied records that do not arrive here, as on a link that loses large packets. */
static bool lacks_metadata(struct node *n)
{
    struct node_lifecycle *y = n->lifecycle;
    uint64_t applied = node_quorum_applied(n);
    if (applied >= node_peers_index(n) || applied != y->stuck_index)
        y->stuck_since_ms = 0;
    if (applied < node_peers_index(n) && y->stuck_since_ms == 0)
        y->stuck_since_ms = node_now(n);
    y->stuck_index = applied;
    return y->stuck_since_ms != 0 && node_now(n) > y->stuck_since_ms + node_silence_ms(n);
}

static void on_beat_answer(void *arg, const Kvorum__PeerMessage *answer, struct kb_block *frame,
                           struct kb_view payload)
{
    struct node *n = arg;
    struct node_lifecycle *y = n->lifecycle;
    if (answer == NULL)
        return;
    const Kvorum__HeartbeatResponse *r = answer->heartbeat_response;
    if (r->error == KW_NOT_CONTROLLER)
        return;
    if (r->error != KW_NONE) {
        kb_log_rate_warn(&y->rate, node_now(n), "lifecycle", "event=heartbeat_refused error=%s",
                         kw_error_name((enum kw_error)r->error));
        y->registered = false;
        node_retry_reset(n, &y->register_retry);
        register_if_due(n);
        return;
    }
    /* A node that cannot get or store metadata would not learn that it was replaced (3.7). */
    if (!lacks_metadata(n) && !r->fenced && !node_quorum_is_full(n) &&
        node_metadata_stall_ms(n) < n->config.times.disk_stall_data)
        note_heard(n, y->beat_sent_ms);
    else
        node_note_looks_dead(n);
    y->unreachable_voters_count = 0;
    for (size_t i = 0; i < r->n_unreachable_voters && i < NODE_VOTERS_MAX; i++)
        y->unreachable_voters[y->unreachable_voters_count++] = r->unreachable_voters[i];
    if (y->leaving_ms != 0 && !r->fenced) { /* the closed link fences it */
        stop_finish(n);
    } else if (y->want_stop && r->may_stop && y->may_stop_ms == 0) {
        y->may_stop_ms = node_now(n);
        stop_when_moved(n, y->may_stop_ms);
    }
}

bool node_lifecycle_disk_is_full(const struct node *n)
{
    return node_dir_health_any_full(n);
}

static void beat(struct node *n)
{
    struct node_lifecycle *y = n->lifecycle;
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__HeartbeatRequest q = KVORUM__HEARTBEAT_REQUEST__INIT;
    int32_t dead[NODE_BROKERS_MAX];
    int32_t refusing[NODE_BROKERS_MAX];
    uint64_t now_ms = node_now(n);
    struct kb_arena arena;
    node_dir_health_update(n);
    kb_timer_arm(y->beat_timer, n->config.times.broker_heartbeat);
    if (!y->registered || n->broker_epoch == 0 || node_calls_pending(&y->heartbeat))
        return;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_HEARTBEAT_REQUEST;
    m.heartbeat_request = &q;
    KC_SET(&q, node_id, n->config.node_id);
    KC_SET(&q, incarnation, n->incarnation);
    KC_SET(&q, broker_epoch, n->broker_epoch);
    KC_SET(&q, applied_index, node_quorum_applied(n));
    KC_SET(&q, want_unfence,
           node_dir_epochs_durable(n) && !y->want_stop && y->exit_ms == 0 &&
               n->state != NODE_STOPPING);
    KC_SET(&q, want_stop, y->want_stop);
    q.has_stopped = q.stopped = y->leaving_ms != 0;
    q.has_keeps_groups = q.keeps_groups = now_ms < y->keep_groups_until_ms;
    kb_arena_init(&arena, 1U << 20);
    node_dirs_describe_health(n, &arena, &q);
    q.dead_links = dead;
    q.n_dead_links = node_dead_links(n, dead, now_ms);
    q.refusing = refusing;
    q.n_refusing = node_refusing_peers(n, refusing);
    y->beat_sent_ms = now_ms;
    (void)node_call_send(n, (struct node_call){.node_id = node_quorum_leader_id(n),
                                               .request = &m,
                                               .timeout_ms = CALL_TIMEOUT_MS,
                                               .handle = &y->heartbeat,
                                               .done = on_beat_answer,
                                               .arg = n});
    kb_arena_release(&arena);
}

static void on_beat_timer(void *arg)
{
    struct node_lifecycle *y = arg;
    beat(y->node);
}

void node_lifecycle_keep_groups(struct node *n)
{
    struct node_lifecycle *y = n->lifecycle;
    if (node_now(n) >= y->keep_groups_until_ms)
        kb_timer_arm(y->beat_timer, 0);
    y->keep_groups_until_ms = node_now(n) + KEEP_GROUPS_MS;
}

size_t node_lifecycle_unreachable_voters(struct node *n, int32_t ret[NODE_VOTERS_MAX])
{
    if (node_quorum_is_leader(n))
        return node_peers_unreachable_voters(n, ret);
    if (!node_image_is(n, NODE_IMAGE_LEASED))
        return 0;
    memcpy(ret, n->lifecycle->unreachable_voters, sizeof(n->lifecycle->unreachable_voters));
    return n->lifecycle->unreachable_voters_count;
}

/* ---- what the committed image says of this broker
 * --------------------------------------------------------- */

static void on_epoch_durable(struct node *n)
{
    if (!node_dir_epochs_durable(n))
        return;
    node_calls_cancel(&n->lifecycle->heartbeat);
    beat(n);
}

/* The first batch committed in a controller's term: it is in office from now on, and a registration
 * that it refused as too early need not wait longer. Our own controller has founding records of its
 * own to commit first: it is asked at each batch. */
void node_lifecycle_committed(struct node *n)
{
    struct node_lifecycle *y = n->lifecycle;
    if (y == NULL || y->controller < 0 || y->registered ||
        (node_controller_get(n) == NULL && y->office_term == y->controller_term))
        return;
    y->office_term = y->controller_term;
    node_retry_reset(n, &y->register_retry);
    register_if_due(n);
}

void node_lifecycle_applied(struct node *n)
{
    const struct meta_broker *b = meta_image_broker(n->image, n->config.node_id);
    if (b == NULL || b->incarnation != n->incarnation)
        return;
    if (n->broker_epoch == 0) {
        KB_ASSERT(b->epoch != 0);
        n->broker_epoch = b->epoch;
        node_partitions_registered(n);
        node_dir_epochs_write(n, on_epoch_durable);
        node_tell_differences(n);
        node_partitions_refresh_all(n);
        beat(n);
    }
    if (exit_if_superseded(n, b->epoch))
        return;
    n->fenced = b->fenced;
    n->caught_up = n->caught_up || !b->fenced;
    if (n->state == NODE_JOINING || n->state == NODE_FENCED || n->state == NODE_RUNNING)
        node_set_state(n, b->fenced ? NODE_FENCED : NODE_RUNNING);
}

/* ---- disks
 */

void node_lifecycle_disk_failed(struct node_dir *d, int error)
{
    struct node *n = d->node;
    struct node_lifecycle *y = n->lifecycle;
    if (d->state == NODE_DIR_FAILED)
        return;
    char *why = kb_asprintf("a write or sync in %s has failed: %s", d->path, kb_err_text(error));
    bool offline = node_dir_take_offline(d, why);
    (void)kb_free(why);
    if (offline && y != NULL) {
        node_calls_cancel(&y->heartbeat);
        kb_timer_arm(y->beat_timer, 0);
    }
    if (offline)
        return;
    if (y == NULL) { /* nothing was handed to us yet */
        node_panic_disk(n, "a log failed while it was being opened", error);
        return;
    }
    if (y->exit_ms != 0)
        return;
    kb_log_error("node", "event=disk_failed node=%d error=%s action=\"hand over and leave\"",
                 n->config.node_id, kb_err_name(error));
    y->exit_ms = node_now(n) + EXIT_AFTER_MS;
    y->exit_error = error;
    y->want_stop = true;
    node_calls_cancel(&y->heartbeat);
    beat(n);
}

/* ---- producer ids
 * ------------------------------------------------------------------------------------------------
 */

void node_lifecycle_producer_ids(struct node *n, node_answer_fn *fn, void *arg)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__ProducerIdsRequest q = KVORUM__PRODUCER_IDS_REQUEST__INIT;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_PRODUCER_IDS_REQUEST;
    m.producer_ids_request = &q;
    KC_SET(&q, node_id, n->config.node_id);
    KC_SET(&q, broker_epoch, n->broker_epoch);
    (void)node_call_send(
        n, (struct node_call){
               .node_id = node_quorum_leader_id(n), .request = &m, .done = fn, .arg = arg});
}

/* ---- clock, stop
 * ----------------------------------------------------------------------------------------------------
 */

/* A voter's node that runs on another directory has no vote (rule 5.5). */
static bool majority_linked(struct node *n)
{
    const struct meta_voter *voters = NULL;
    size_t count = meta_image_voters(n->image, &voters);
    size_t linked = 0;
    for (size_t i = 0; i < count; i++) {
        struct node_peer *p = node_peer_find(n, voters[i].id);
        linked += voters[i].id == n->config.node_id ||
                  (p != NULL && !p->dead && node_peer_link(p, NODE_CONTROL) != NULL &&
                   kb_uuid_equal(&p->directory, &voters[i].directory));
    }
    return linked > count / 2;
}

/* Asks the controller for the stop once the followers have every acknowledged record, or the time
 * is over (rule 4.16). Since the stop began, this broker's leaders have acknowledged no write
 * without their followers. */
static void stop_when_handed_over(struct node *n, uint64_t now_ms)
{
    struct node_lifecycle *y = n->lifecycle;
    uint64_t next_tick_ms = now_ms + NODE_TICK_MS;
    if (y->want_stop)
        return;
    n->awaits_followers = next_tick_ms < y->handover_until_ms &&
                          node_handover_is_awaited(n, y->handover_began_ms, next_tick_ms);
    if (n->awaits_followers)
        return;
    y->want_stop = true;
    node_calls_cancel(&y->heartbeat);
    beat(n);
}

/* Stopping: until leaders were moved, the time is over, or there is nobody left to move them. */
static void stop_check(struct node *n, uint64_t now_ms)
{
    struct node_lifecycle *y = n->lifecycle;
    if (y->may_stop_ms != 0) {
        stop_when_moved(n, now_ms);
        return;
    }
    stop_when_handed_over(n, now_ms);
    if (majority_linked(n))
        y->alone_ms = 0;
    else if (y->alone_ms == 0)
        y->alone_ms = now_ms;
    if (y->alone_ms != 0 && now_ms - y->alone_ms >= STOP_ALONE_MS)
        kb_log_info("node",
                    "event=stop_alone node=%d why=\"no majority of voters is left to move "
                    "leaders\"",
                    n->config.node_id);
    else if (now_ms >= y->stop_deadline_ms)
        kb_log_warn("node", "event=stop_deadline why=\"leaders could not be moved in time\"");
    else
        return;
    stop_finish(n);
}

void node_lifecycle_tick(struct node *n, uint64_t now_ms)
{
    struct node_lifecycle *y = n->lifecycle;
    if (y == NULL)
        return;
    if (y->exit_ms != 0 && now_ms >= y->exit_ms) {
        node_panic_disk(n, "a disk failed; leaderships were handed over", y->exit_error);
        return;
    }
    node_dir_health_tick(n, now_ms);
    if (n->state == NODE_FAILED)
        return;
    if (n->broker_epoch != 0 && !node_partitions_closing(n))
        node_dir_epochs_write(n, on_epoch_durable);
    register_if_due(n);
    node_topology_tick(y->topology, now_ms);
    node_dirs_speed_tick(n, now_ms);
    node_proposals_tick(n, now_ms, y->registered);
    if (y->stopped != NULL)
        stop_check(n, now_ms);
}

void node_lifecycle_stop(struct node *n, uint64_t timeout_ms, void (*done)(struct node *))
{
    struct node_lifecycle *y = n->lifecycle;
    y->stopped = done;
    y->stop_deadline_ms = node_now(n) + timeout_ms;
    y->handover_began_ms = node_now(n);
    y->handover_until_ms = node_now(n) + timeout_ms / 2;
    /* Between two controllers it is worth waiting for the next, if there can be one. */
    if (n->broker_epoch == 0 || (!y->registered && (!leads_any(n) || !majority_linked(n)))) {
        y->want_stop = true;
        stop_finish(n);
        return;
    }
    stop_when_handed_over(n, node_now(n));
}

void node_lifecycle_free(struct node *n)
{
    struct node_lifecycle *y = n->lifecycle;
    if (y == NULL)
        return;
    node_calls_cancel(&y->registration);
    node_calls_cancel(&y->heartbeat);
    (void)kb_timer_free(y->beat_timer);
    (void)node_topology_free(y->topology);
    n->lifecycle = kb_free(y);
}
