#include "tests/sim/sim_impostor.h"

#include "broker/node/peer/frame.h"
#include "tests/sim/sim_cluster_private.h"
#include "tests/sim/sim_features.h"
#include "tests/sim/sim_net.h"
#include "tests/sim/groups/sim_streams_run.h"

#define STEADY_US 2000000 /* longer than a session */
#define ANSWER_MS 1000
#define ARENA_BYTES (1U << 20)
#define NEWER_LINK 1000000 /* than any that a run opens */

struct impostor {
    struct sim_claim claim;
    struct kb_conn *conn; /* NULL: this voter has said what it has to say */
    bool taken;           /* for the broker */
};

static void say(struct impostor *s, const Kvorum__PeerMessage *m)
{
    struct kb_chain chain = {0};
    node_frame_write(&chain, m, NULL);
    kb_conn_send(s->conn, &chain);
}

static void say_hello(struct impostor *s)
{
    struct sim_claim *c = &s->claim;
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__PeerHello h = KVORUM__PEER_HELLO__INIT;
    struct node_wire_features features;
    h.n_features = sim_features_fill(c->features_withheld, &features);
    h.features = features.list;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_HELLO;
    m.hello = &h;
    h.has_protocol = h.has_node_id = h.has_incarnation = h.has_directory_id = 1;
    h.protocol = 1;
    h.node_id = c->id;
    h.incarnation = c->incarnation;
    h.directory_id = (ProtobufCBinaryData){sizeof(c->directory), c->directory};
    h.has_purpose = h.has_link_number = 1;
    h.purpose = 0; /* control */
    h.link_number = NEWER_LINK;
    say(s, &m);
}

static void ask(struct impostor *s)
{
    struct sim_claim *c = &s->claim;
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__RegisterRequest r = KVORUM__REGISTER_REQUEST__INIT;
    Kvorum__HeartbeatRequest b = KVORUM__HEARTBEAT_REQUEST__INIT;
    struct node_wire_features features;
    r.n_features = sim_features_fill(c->features_withheld, &features);
    r.features = features.list;
    m.has_request_id = 1;
    m.request_id = 1;
    r.has_node_id = r.has_incarnation = r.has_directory_id = 1;
    b.has_node_id = b.has_incarnation = b.has_broker_epoch = 1;
    r.node_id = b.node_id = c->id;
    r.incarnation = b.incarnation = c->incarnation;
    r.directory_id = (ProtobufCBinaryData){sizeof(c->directory), c->directory};
    b.broker_epoch = c->epoch;
    if (c->old_epoch) {
        m.body_case = KVORUM__PEER_MESSAGE__BODY_HEARTBEAT_REQUEST;
        m.heartbeat_request = &b;
    } else {
        m.body_case = KVORUM__PEER_MESSAGE__BODY_REGISTER_REQUEST;
        m.register_request = &r;
    }
    say(s, &m);
}

static void take(struct impostor *s, const Kvorum__PeerMessage *m)
{
    if (m->body_case == KVORUM__PEER_MESSAGE__BODY_HELLO && m->hello->refusal == NULL)
        ask(s);
    if (!m->has_response_to)
        return; /* who refuses a hello closes the link */
    s->taken = (m->body_case == KVORUM__PEER_MESSAGE__BODY_REGISTER_RESPONSE &&
                m->register_response->error == 0) ||
               (m->body_case == KVORUM__PEER_MESSAGE__BODY_HEARTBEAT_RESPONSE &&
                m->heartbeat_response->error == 0);
    kb_conn_close(s->conn);
}

static void on_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
    struct kb_arena arena;
    Kvorum__PeerMessage *m = NULL;
    struct kb_view payload;
    kb_arena_init(&arena, ARENA_BYTES);
    if (node_frame_read(kb_view_of(frame->data, frame->size), &arena, &m, &payload) == 0)
        take(user, m);
    kb_arena_release(&arena);
}

static void on_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    ((struct impostor *)user)->conn = NULL;
}

static bool is_over(void *arg)
{
    return ((const struct impostor *)arg)->conn == NULL;
}

/* This voter cannot take the broker for dead. */
static bool is_heard(struct sim_world *w, const struct sim_cluster *c, uint32_t broker,
                     uint32_t voter)
{
    struct sim_host *from = sim_cluster_host(c, broker), *to = sim_cluster_host(c, voter);
    uint64_t now_us = sim_world_now_us(w);
    uint64_t heard_us = sim_net_heard_us(from, to);
    return sim_cluster_is_running(c, broker) && sim_cluster_is_running(c, voter) && heard_us != 0 &&
           now_us - heard_us <= SIM_STEADY_GAP_US &&
           now_us >= sim_net_steady_us(from, to) + STEADY_US;
}

bool sim_impostor_claim(struct sim_world *w, struct kb_env *env, const char *host,
                        const struct sim_claim *claim, struct sim_checks *checks)
{
    static const struct kb_conn_handler handler = {.on_frame = on_frame, .on_close = on_close};
    static const struct kb_conn_options options = {
        .frame_bytes_max = 1 << 20, .send_high_bytes = 1 << 20, .control = true};
    struct impostor s = {.claim = *claim};
    s.conn = kb_env_connect(env, host, CONTROLLER_PORT, ANSWER_MS, &options, &handler, &s);
    say_hello(&s);
    if (!sim_world_run_until(w, is_over, &s, ANSWER_MS)) {
        kb_conn_close(s.conn);
        (void)sim_world_run_until(w, is_over, &s, ANSWER_MS);
    }
    return sim_check(checks, SIM_CHECK_R17, !s.taken, "%s takes %s for broker %d, which it hears",
                     host, claim->old_epoch ? "a heartbeat with an old epoch" : "a second process",
                     claim->id);
}

void sim_impostor_try(struct sim_world *w, struct sim_cluster *c, struct sim_checks *checks)
{
    struct kb_env *env = sim_env_kb(sim_world_add_env(w, "impostor"));
    uint32_t voters = sim_cluster_voters(c), pairs = sim_cluster_nodes(c) * voters;
    bool refused = true;
    for (uint32_t i = 0; i < 2 * pairs && refused; i++) {
        uint32_t broker = i % pairs / voters, voter = i % voters;
        struct sim_claim claim = {.id = (int32_t)broker + 1,
                                  .old_epoch = i >= pairs,
                                  .features_withheld = sim_streams_withheld(sim_world_seed(w))};
        claim.epoch = sim_metadata_check_broker_epoch(sim_cluster_metadata(c), claim.id,
                                                      &claim.incarnation);
        if (claim.old_epoch && (int32_t)voter != sim_cluster_controller(c))
            continue;
        if (broker == voter || claim.epoch == 0 || !is_heard(w, c, broker, voter) ||
            sim_probe_directory(sim_host_disk(sim_cluster_host(c, broker)), claim.directory) != 1)
            continue;
        claim.epoch -= claim.old_epoch;
        claim.incarnation ^= !claim.old_epoch;
        refused = sim_impostor_claim(w, env, sim_host_name(sim_cluster_host(c, voter)), &claim,
                                     checks);
    }
}
