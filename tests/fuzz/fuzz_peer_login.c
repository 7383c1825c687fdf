/* What a stranger at node 2's address sends to a node whose links need a login. Each step is a byte
 * and its operands. Bit 7 of the byte chooses the connection: the stranger's, or the node's.
 *   0                      the stranger's hello; bit 6: for a data link; bit 5: as a controller
 *   1 realm mechanism      a request for a login
 *   2 size(2) token        a SCRAM message; "NONCE" stands for the last nonce that the node sent
 *   3                      the login has failed
 *   4 size(2) message      any PeerMessage
 *   5 time                 wait, in 100 ms
 *   6                      close
 * No link may open, and the node may take nobody for dead. */
#include <string.h>

#include "broker/node/peer/frame.h"
#include "broker/node/peer/private.h"
#include "proto/sasl/text.h"
#include "tests/fuzz/input.h"
#include "tests/sim/sim_logins.h"
#include "tests/sim/sim_solo.h"

enum { STEPS_MAX = 16, ARENA_BYTES = 1 << 20, STRANGER_ID = 2 };
enum step_kind { HELLO, REQUEST, TOKEN, FAILED, ANY, WAIT, CLOSE, STEP_KINDS };

struct side {
    struct kb_conn *conn;
    struct kb_buf nonce;
};

static void on_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
    struct side *s = user;
    struct kb_arena arena;
    Kvorum__PeerMessage *m = NULL;
    struct kb_view payload = {0};
    kb_arena_init(&arena, ARENA_BYTES);
    int r = node_frame_read(kb_view_of(frame->data, frame->size), &arena, &m, &payload);
    KB_ASSERT(r == 0);
    struct kb_view rest = {0};
    if (m->body_case == KVORUM__PEER_MESSAGE__BODY_LOGIN)
        rest = kc_view(&m->login->token);
    else
        KB_ASSERT(m->body_case == KVORUM__PEER_MESSAGE__BODY_HELLO);
    while (rest.data != NULL) {
        struct kb_view field = ks_next_field(&rest, ',');
        if (ks_skip_prefix(&field, "r=")) {
            s->nonce.size = 0;
            kb_buf_append(&s->nonce, field.data, field.size);
        }
    }
    kb_arena_release(&arena);
}

static void on_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    struct side *s = user;
    if (s->conn == conn)
        s->conn = NULL;
}

static const struct kb_conn_handler handler = {.on_frame = on_frame, .on_close = on_close};
static const struct kb_conn_options options = {.frame_bytes_max = ARENA_BYTES,
                                               .send_high_bytes = ARENA_BYTES};

static void on_accept(struct kb_conn *conn, const char *host, uint16_t port, void *arg)
{
    struct side *s = arg;
    kb_conn_set_handler(conn, &handler, s);
    if (s->conn == NULL)
        s->conn = conn;
}

static void say(struct side *s, const Kvorum__PeerMessage *m)
{
    struct kb_chain chain = {0};
    if (s->conn == NULL)
        return;
    node_frame_write(&chain, m, NULL);
    kb_conn_send(s->conn, &chain);
}

static void say_hello(struct side *s, uint8_t flags)
{
    static uint8_t directory[16] = {1};
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__PeerHello h = KVORUM__PEER_HELLO__INIT;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_HELLO;
    m.hello = &h;
    h.has_protocol = h.has_node_id = h.has_incarnation = h.has_directory_id = h.has_purpose = 1;
    h.has_login_realms = h.has_controller_only = 1;
    h.protocol = h.incarnation = 1;
    h.node_id = STRANGER_ID;
    h.directory_id = (ProtobufCBinaryData){sizeof(directory), directory};
    h.purpose = flags >> 6 & 1;
    h.controller_only = flags >> 5 & 1;
    h.login_realms = (1U << NODE_REALMS) - 1;
    say(s, &m);
}

static void say_login(struct side *s, enum step_kind kind, struct kb_view *in)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__PeerLogin login = KVORUM__PEER_LOGIN__INIT;
    struct kb_buf token = {0};
    struct kb_view text = fuzz_take_bytes(in, kind == TOKEN ? fuzz_take_be16(in) : 0);
    m.body_case = KVORUM__PEER_MESSAGE__BODY_LOGIN;
    m.login = &login;
    while (text.size > 0) {
        struct kb_view piece = ks_skip_prefix(&text, "NONCE") ? ks_view(&s->nonce)
                                                              : fuzz_take_bytes(&text, 1);
        if (piece.size > 0)
            kb_buf_append(&token, piece.data, piece.size);
    }
    login.has_token = token.size > 0;
    login.token = (ProtobufCBinaryData){token.size, token.data};
    login.has_failed = login.failed = kind == FAILED;
    if (kind == REQUEST) {
        login.has_realm = login.has_mechanism = 1;
        login.realm = fuzz_take_byte(in);
        login.mechanism = fuzz_take_byte(in);
    }
    say(s, &m);
    kb_buf_release(&token);
}

static void say_any(struct side *s, struct kb_view bytes)
{
    struct kb_arena arena;
    ProtobufCMessage *m = NULL;
    kb_arena_init(&arena, ARENA_BYTES);
    if (kc_unpack(&kvorum__peer_message__descriptor, &arena, bytes, ARENA_BYTES, &m) == 0)
        say(s, (const Kvorum__PeerMessage *)m);
    kb_arena_release(&arena);
}

static void add_logins(struct node_config *c)
{
    (void)sim_logins_set(c, NODE_REALM_CONTROLLER, "controller", "unguessable one");
    (void)sim_logins_set(c, NODE_REALM_INTER_BROKER, "broker", "unguessable two");
}

static void check_nobody_is_admitted(const struct node *n)
{
    size_t cursor = 0;
    const struct node_peer *p = NULL;
    KB_ASSERT(node_peers_count(n) == 2);
    while ((p = node_peer_next(n, &cursor)) != NULL)
        KB_ASSERT(p->incarnation == 0 && !p->dead);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kb_view in = {data, size};
    struct sim_solo solo;
    struct side sides[2] = {0};
    struct kb_listener *listener = NULL;
    fuzz_quiet_log();
    sim_solo_init(&solo, 1, 3);
    solo.adjust = add_logins;
    struct kb_env *env = sim_env_kb(sim_world_add_env(solo.world, "node2"));
    int r = kb_env_listen(env, "", SIM_SOLO_PEER_PORT, &options, on_accept, &sides[1], &listener);
    KB_ASSERT(r == 0);
    sim_solo_start(&solo);
    sim_world_run_for(solo.world, 500);
    KB_ASSERT(sides[1].conn != NULL);
    for (int i = 0; i < STEPS_MAX && in.size > 0; i++) {
        uint8_t byte = fuzz_take_byte(&in);
        enum step_kind kind = (byte & 0x1f) % STEP_KINDS;
        struct side *s = &sides[byte >> 7];
        if (sides[0].conn == NULL)
            sides[0].conn = kb_env_connect(env, "node1", SIM_SOLO_PEER_PORT, 1000, &options,
                                           &handler, &sides[0]);
        if (kind == HELLO)
            say_hello(s, byte);
        else if (kind == ANY)
            say_any(s, fuzz_take_bytes(&in, fuzz_take_be16(&in)));
        else if (kind == CLOSE && s->conn != NULL)
            kb_conn_close(s->conn);
        else if (kind != CLOSE && kind != WAIT)
            say_login(s, kind, &in);
        sim_world_run_for(solo.world, kind == WAIT ? fuzz_take_byte(&in) * UINT64_C(100) : 20);
        check_nobody_is_admitted(solo.node);
    }
    (void)kb_listener_close(listener);
    sim_solo_release(&solo);
    kb_buf_release(&sides[0].nonce);
    kb_buf_release(&sides[1].nonce);
    return 0;
}
