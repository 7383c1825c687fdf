/* A Kafka client: connections, versions, calls. Metadata is wire_metadata.c. */
#include "broker/admin/client/wire_private.h"

#include <errno.h>
#include <openssl/x509.h>
#include <stdlib.h>

#include "broker/admin/client/security_private.h"
#include "proto/base/assert.h"
#include "proto/base/scoped.h"

enum {
    RETRY_MS_FIRST = 20,
    RETRY_MS_MAX = 250,
    ANSWER_ARENA_BYTES = 256 << 20,
    INTRODUCTION_TIMEOUT_MS = 10000,
    CHECK_MS = 50,
};

/* Higher versions name topics by id, or coordinators in lists: nothing this client needs. Lower
 * ones of Metadata cannot say that no topic is to be created. */
static const struct {
    int16_t key, min, max;
} version_limits[] = {
    {KW_API_PRODUCE, 0, 12},     {KW_API_FETCH, 0, 12},           {KW_API_METADATA, 4, 12},
    {KW_API_LIST_OFFSETS, 0, 9}, {KW_API_FIND_COORDINATOR, 0, 3}, {KW_API_OFFSET_COMMIT, 0, 9},
    {KW_API_OFFSET_FETCH, 0, 7}, {KW_API_JOIN_GROUP, 0, 9},
};

struct wire_peer *wire_peer_find(const struct cli_wire *w, int32_t id)
{
    struct wire_peer *p = NULL;
    TAILQ_FOREACH(p, &w->peers, entries)
    {
        if (p->id == id)
            return p;
    }
    return NULL;
}

/* ---- calls -------------------------------------------------------------------------------------
 */

static void call_end(struct wire_call *call, int result, const void *response)
{
    if (call->fn != NULL)
        call->fn(call->arg, result, response);
    (void)kb_free(call);
}

static void forget_session(struct wire_peer *p)
{
    TAILQ_CONCAT(&p->calls, &p->held, entries);
    kb_chain_release(&p->held_frames);
    kcl_handshake_stop(&p->handshake);
    p->kerberos = kerb_initiator_free(p->kerberos);
}

/* The connection is gone first, so that whoever is told may send elsewhere at once. */
void wire_peer_close(struct wire_peer *p, int result)
{
    struct wire_calls calls = TAILQ_HEAD_INITIALIZER(calls);
    struct wire_call *call = NULL;
    forget_session(p);
    TAILQ_CONCAT(&calls, &p->calls, entries);
    p->conn = cli_conn_free(p->conn);
    p->retry_ms = p->ready || p->retry_ms == 0 ? RETRY_MS_FIRST : p->retry_ms * 2;
    if (p->retry_ms > RETRY_MS_MAX)
        p->retry_ms = RETRY_MS_MAX;
    p->retry_at_ms = cli_now_ms() + p->retry_ms;
    p->ready = false;
    p->result = result;
    while ((call = TAILQ_FIRST(&calls)) != NULL) {
        TAILQ_REMOVE(&calls, call, entries);
        call_end(call, result, NULL);
    }
    cli_wire_poke(p->wire);
    cli_wire_poke_in(p->wire, p->retry_ms);
}

void wire_peer_refuse(struct wire_peer *p, char *why)
{
    if (p->wire->options.security != NULL)
        why = kcl_settings_add_ignored(&p->wire->options.security->settings, why);
    if (p->wire->refusal == NULL)
        p->wire->refusal = kb_asprintf("%s:%u: %s", p->host, p->port, why);
    (void)kb_free(why);
    p->refused = true;
    wire_peer_close(p, CLI_REFUSED);
}

const char *cli_wire_refusal(const struct cli_wire *w)
{
    return w->refusal;
}

bool cli_wire_is_locked_out(const struct cli_wire *w)
{
    const struct wire_peer *p = NULL;
    bool hope = false;
    if (w->refusal == NULL)
        return false;
    TAILQ_FOREACH(p, &w->peers, entries)
    {
        if (p->refused && p->id >= 0)
            return true;
        hope |= p->conn != NULL && p->result == 0;
    }
    return !hope;
}

static bool is_name_mismatch(const char *failure)
{
    return strstr(failure, X509_verify_cert_error_string(X509_V_ERR_HOSTNAME_MISMATCH)) != NULL ||
           strstr(failure, X509_verify_cert_error_string(X509_V_ERR_IP_ADDRESS_MISMATCH)) != NULL;
}

static void on_close(void *arg, int result)
{
    struct wire_peer *p = arg;
    if (result != CLI_REFUSED) {
        wire_peer_close(p, result);
        return;
    }
    (void)kb_free(p->tls_failure);
    p->tls_failure = kb_asprintf("TLS failed: %s", cli_conn_tls_failure(p->conn));
    if (is_name_mismatch(p->tls_failure))
        wire_peer_refuse(p,
                         kb_asprintf("%s. Use a name or address that the broker's certificate "
                                     "has, or add %s to the certificate",
                                     p->tls_failure, p->tls_name != NULL ? p->tls_name : p->host));
    else
        wire_peer_refuse(p,
                         kb_asprintf("%s. Check --tls-ca and --tls-cert, or the ssl.* properties",
                                     p->tls_failure));
}

static int decode(const struct wire_call *call, struct kb_view frame, struct kb_arena *scratch,
                  void **ret_response)
{
    if (call->arena == NULL)
        return wire_decode(call, frame, scratch, ret_response);
    frame.data = kb_arena_memdup(call->arena, frame.data, frame.size);
    return frame.data != NULL ? wire_decode(call, frame, call->arena, ret_response) : -ENOMEM;
}

static void on_frame(void *arg, const uint8_t *data, size_t size)
{
    struct wire_peer *p = arg;
    struct wire_call *call = TAILQ_FIRST(&p->calls);
    KB_SCOPED_ARENA scratch = kb_arena_empty(ANSWER_ARENA_BYTES);
    void *response = NULL;
    int r = call != NULL ? decode(call, kb_view_of(data, size), &scratch, &response) : -EPROTO;
    if (r < 0) {
        wire_peer_close(p, r);
    } else {
        TAILQ_REMOVE(&p->calls, call, entries);
        p->wire->reached = true;
        p->served |= p->ready;
        call_end(call, 0, response);
        cli_wire_poke(p->wire);
    }
}

int wire_send(struct wire_peer *p, const struct wire_call *call, const void *request)
{
    struct kb_chain chain = {0};
    if (p->handshake.renew_ms != 0 && cli_now_ms() >= p->handshake.renew_ms)
        wire_handshake_start(p);
    bool held = p->handshake.running && call->api_key != p->handshake.api_key;
    struct wire_call *pending = kb_new(struct wire_call);
    *pending = *call;
    pending->correlation_id = p->correlation;
    p->correlation = p->correlation < INT32_MAX ? p->correlation + 1 : 0;
    int r = wire_encode(pending, p->wire->options.client_id, request, &chain);
    if (r == 0 && held)
        kb_chain_move(&p->held_frames, &chain);
    else if (r == 0)
        cli_conn_send(p->conn, &chain);
    kb_chain_release(&chain);
    if (r < 0 || call->fn == NULL) {
        (void)kb_free(pending);
        return r;
    }
    struct wire_calls *queue = held ? &p->held : &p->calls;
    TAILQ_INSERT_TAIL(queue, pending, entries);
    cli_timer_arm_sooner(p->wire->options.loop, &p->wire->check, CHECK_MS);
    return 0;
}

/* For requests that this version is known to express. */
static void send_call(struct wire_peer *p, int16_t api_key, int16_t version, const void *request,
                      uint64_t timeout_ms, cli_answer_fn *fn, void *arg)
{
    const struct wire_call call = {.api_key = api_key,
                                   .version = version,
                                   .deadline_ms = cli_now_ms() + timeout_ms,
                                   .fn = fn,
                                   .arg = arg};
    int r = wire_send(p, &call, request);
    KB_ASSERT(r == 0);
}

void cli_wire_send(struct cli_wire *w, int32_t broker, int16_t api_key, const void *request,
                   uint64_t timeout_ms, cli_answer_fn *fn, void *arg)
{
    struct wire_peer *p = wire_peer_find(w, broker);
    KB_ASSERT(p != NULL && p->ready);
    int16_t version = cli_wire_version(w, broker, api_key);
    KB_ASSERT(version >= 0);
    send_call(p, api_key, version, request, timeout_ms, fn, arg);
}

size_t cli_wire_unsent(const struct cli_wire *w, int32_t broker)
{
    const struct wire_peer *p = wire_peer_find(w, broker);
    return p != NULL && p->conn != NULL ? cli_conn_unsent(p->conn) + p->held_frames.size : 0;
}

size_t cli_wire_unsent_all(const struct cli_wire *w)
{
    const struct wire_peer *p = NULL;
    size_t bytes = 0;
    TAILQ_FOREACH(p, &w->peers, entries)
    bytes += p->conn != NULL ? cli_conn_unsent(p->conn) + p->held_frames.size : 0;
    return bytes;
}

/* Answers that are overdue. */
static void on_check(void *arg)
{
    struct cli_wire *w = arg;
    struct wire_peer *p = NULL;
    uint64_t now_ms = cli_now_ms();
    bool waits = false;
    TAILQ_FOREACH(p, &w->peers, entries)
    {
        struct wire_call *call = NULL;
        bool late = false;
        TAILQ_FOREACH(call, &p->calls, entries)
        late |= call->deadline_ms <= now_ms;
        if (late)
            wire_peer_close(p, -ETIMEDOUT);
        waits |= !TAILQ_EMPTY(&p->calls);
    }
    if (waits)
        cli_timer_arm_sooner(w->options.loop, &w->check, CHECK_MS);
}

/* ---- connections -------------------------------------------------------------------------------
 */

static void on_introduced(void *arg, int result, const void *response)
{
}

void wire_peer_ready(struct wire_peer *p)
{
    const struct cli_security *s = p->wire->options.security;
    /* Nothing waits for the response: a broker that refuses it closes the connection. */
    if (!p->ready && s != NULL && s->introduction.size > 0) {
        struct kb_view body = kb_view_of(s->introduction.data, s->introduction.size);
        send_call(p, KW_API_KVORUM_STATUS, 0, &body, INTRODUCTION_TIMEOUT_MS, on_introduced, p);
    }
    TAILQ_CONCAT(&p->calls, &p->held, entries);
    cli_conn_send(p->conn, &p->held_frames);
    p->ready = true;
    p->retry_ms = 0;
    p->result = 0;
    cli_wire_poke(p->wire);
}

static void on_open(void *arg)
{
    wire_handshake_start(arg);
}

static const struct cli_conn_handler conn_handler = {
    .on_open = on_open, .on_frame = on_frame, .on_close = on_close};

void wire_peer_open(struct wire_peer *p)
{
    const struct cli_wire_options *o = &p->wire->options;
    if (p->conn != NULL || p->refused)
        return;
    uint64_t timeout_ms = cli_security_has_tls(o->security)
                              ? cli_security_node_timeout_ms(o->security)
                              : o->connect_timeout_ms;
    p->conn = cli_conn_new(o->loop, p->host, p->port, timeout_ms, &conn_handler, p);
    cli_conn_secure(p->conn, o->security, p->tls_name != NULL ? p->tls_name : p->host);
}

static void peer_connect(struct wire_peer *p)
{
    uint64_t now_ms = cli_now_ms();
    if (now_ms >= p->retry_at_ms)
        wire_peer_open(p);
    else if (p->conn == NULL)
        cli_wire_poke_in(p->wire, p->retry_at_ms - now_ms);
}

bool cli_wire_ready(struct cli_wire *w, int32_t broker)
{
    struct wire_peer *p = wire_peer_find(w, broker);
    if (p == NULL)
        return false;
    if (!p->ready)
        peer_connect(p);
    return p->ready;
}

static bool is_idler(const struct wire_peer *a, const struct wire_peer *b)
{
    bool busy_a = !TAILQ_EMPTY(&a->calls);
    bool busy_b = !TAILQ_EMPTY(&b->calls);
    return busy_a != busy_b ? busy_b : a->asked < b->asked;
}

int32_t cli_wire_any(struct cli_wire *w)
{
    struct wire_peer *p = NULL;
    const struct wire_peer *best = NULL;
    TAILQ_FOREACH(p, &w->peers, entries)
    {
        /* One with nothing under way first: answers come in order, and a fetch waits. */
        if (p->ready && (best == NULL || is_idler(p, best)))
            best = p;
    }
    if (best == NULL) {
        TAILQ_FOREACH(p, &w->peers, entries)
        peer_connect(p);
        return -1;
    }
    return best->id;
}

int16_t cli_wire_version(const struct cli_wire *w, int32_t broker, int16_t api_key)
{
    const struct wire_peer *p = wire_peer_find(w, broker);
    if (p == NULL)
        return -1;
    for (size_t i = 0; i < sizeof(version_limits) / sizeof(version_limits[0]); i++) {
        if (version_limits[i].key == api_key)
            return kcl_handshake_version(&p->handshake, api_key, version_limits[i].min,
                                         version_limits[i].max);
    }
    return kcl_handshake_version(&p->handshake, api_key, 0, 0);
}

struct wire_peer *wire_peer_add(struct cli_wire *w, int32_t id, const char *host, uint16_t port)
{
    struct wire_peer *p = wire_peer_find(w, id);
    if (p != NULL && strcmp(p->host, host) == 0 && p->port == port)
        return p;
    if (p == NULL) {
        p = kb_new(struct wire_peer);
        p->wire = w;
        p->id = id;
        TAILQ_INIT(&p->calls);
        TAILQ_INIT(&p->held);
        TAILQ_INSERT_TAIL(&w->peers, p, entries);
        w->peers_count++;
    } else if (p->conn != NULL) {
        wire_peer_close(p, -ECONNRESET); /* the node has a new address */
    }
    (void)kb_free(p->host);
    p->host = kb_strdup(host);
    p->port = port;
    p->retry_at_ms = 0;
    return p;
}

bool cli_wire_reached(const struct cli_wire *w)
{
    return w->reached;
}

void cli_wire_states(const struct cli_wire *w, struct kb_buf *ret)
{
    const struct wire_peer *p = NULL;
    TAILQ_FOREACH(p, &w->peers, entries)
    {
        const char *state = cli_result_text(p->result);
        if (p->result == 0 && !p->ready)
            state = p->conn != NULL ? cli_result_text(-ETIMEDOUT) : "not tried";
        kb_buf_printf(ret, "%s%s:%u %s", p != TAILQ_FIRST(&w->peers) ? ", " : "", p->host, p->port,
                      state);
    }
}

const char *cli_wire_address(const struct cli_wire *w, int32_t id, uint16_t *ret_port)
{
    const struct wire_peer *p = wire_peer_find(w, id);
    if (p == NULL)
        return NULL;
    *ret_port = p->port;
    return p->host;
}

/* ---- life --------------------------------------------------------------------------------------
 */

static void on_poke(void *arg)
{
    struct cli_wire *w = arg;
    wire_metadata_pump(w);
    if (w->options.on_change != NULL)
        w->options.on_change(w->options.arg);
}

void cli_wire_poke(struct cli_wire *w)
{
    cli_timer_arm(w->options.loop, &w->poke, 0);
}

void cli_wire_poke_in(struct cli_wire *w, uint64_t ms)
{
    cli_timer_arm_sooner(w->options.loop, &w->poke, ms);
}

struct cli_wire *cli_wire_new(const struct cli_wire_options *options)
{
    struct cli_wire *w = kb_new(struct cli_wire);
    const char *at = options->bootstrap;
    int32_t id = WIRE_BOOTSTRAP_ID;
    w->options = *options;
    if (options->client_id == NULL)
        w->options.client_id = "kvorum";
    w->poke = (struct cli_timer){.fn = on_poke, .arg = w};
    w->check = (struct cli_timer){.fn = on_check, .arg = w};
    TAILQ_INIT(&w->peers);
    while (at != NULL && (*at != '\0' || w->peers_count == 0)) {
        char *host = NULL;
        uint16_t port = 0;
        if (cli_address_next(&at, &host, &port) < 0)
            return cli_wire_free(w);
        (void)wire_peer_add(w, id--, host, port);
        (void)kb_free(host);
    }
    cli_wire_poke(w);
    return w;
}

struct cli_wire *cli_wire_free(struct cli_wire *w)
{
    struct wire_peer *p = NULL;
    struct wire_call *call = NULL;
    if (w == NULL)
        return NULL;
    while ((p = TAILQ_FIRST(&w->peers)) != NULL) {
        TAILQ_REMOVE(&w->peers, p, entries);
        forget_session(p);
        while ((call = TAILQ_FIRST(&p->calls)) != NULL) {
            TAILQ_REMOVE(&p->calls, call, entries);
            call_end(call, -ECANCELED, NULL);
        }
        (void)cli_conn_free(p->conn);
        (void)kb_free(p->tls_failure);
        (void)kb_free(p->host);
        (void)kb_free(p);
    }
    cli_timer_cancel(&w->poke);
    cli_timer_cancel(&w->check);
    wire_metadata_free(w);
    (void)kb_free(w->refusal);
    return kb_free(w);
}
