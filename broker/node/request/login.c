/* The SASL exchange of a connection (KIP-43, KIP-152), and re-authentication (KIP-368).
 *
 * Clients give up on an authentication error, but most retry after a disconnect. So a refusal that
 * may be due to stale credentials, missing signing keys or an unreadable keytab only closes the
 * connection. readiness.c handles the cases that are known before the exchange. */
#include "broker/node/request/login.h"

#include "broker/node/base/scram_users.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/request/kerberos.h"
#include "broker/node/request/session_private.h"
#include "broker/node/request/visitor.h"
#include "coordinator/metadata/access/scram.h"

static void close_after_response(struct node_request *rq)
{
    rq->client->send_away = true;
}

bool node_sasl_is_in_progress(const struct node_request *rq)
{
    return rq->client != NULL && rq->client->session != NULL && rq->client->session->login != NULL;
}

/* ---- SaslHandshake ---- */

static void find_credential(void *arg, struct ks_credential *c)
{
    const struct node_client *client = arg;
    const struct node *n = client->node;
    const struct node_sasl *sasl = n->config.sasl;
    const struct ks_credential *found = meta_scram_find(n->image, c->user, c->mechanism);
    client->session->login->early = !node_credentials_are_current(n);
    for (size_t i = 0; i < sasl->initial_count && !meta_scram_ever_used(n->image); i++) {
        if (sasl->initial[i].mechanism == c->mechanism &&
            strcmp(sasl->initial[i].user, c->user) == 0)
            found = &sasl->initial[i];
    }
    /* Made in any case, so that an unknown user takes the same time. It is the same on all brokers,
     * and has the iterations of some real user. */
    size_t count = meta_scram_count(n->image);
    ks_scram_make_decoy(c, meta_image_founding_id(n->image));
    c->iterations = count > 0 ? meta_scram_at(n->image, kb_get_be32(c->salt) % count)->iterations
                              : KS_ITERATIONS_MIN;
    if (found != NULL)
        *c = *found;
}

static bool is_console(void *arg, struct kb_view proof)
{
    const struct node_client *client = arg;
    bool genuine = node_visitor_is_proof(client->node, proof);
    client->session->login->unknown_console = !genuine;
    return genuine;
}

static void begin_login(struct node_request *rq, enum ks_mechanism mechanism)
{
    struct node_login *l = node_session_begin_login(rq->client, mechanism);
    uint8_t random[KS_RANDOM_BYTES];
    kb_env_random(rq->node->env, random, sizeof(random));
    kb_base64_encode(KB_BASE64_URL, kb_view_of(random, sizeof(random)), &l->nonce);
    kb_buf_append(&l->nonce, "", 1);
    l->bare = rq->header.api_version == 0;
    l->exchange.nonce = (const char *)l->nonce.data;
    l->exchange.find_credential = find_credential;
    l->exchange.is_console = is_console;
    l->exchange.arg = rq->client;
}

static enum kw_error choose_mechanism(struct node_request *rq, struct kw_str name)
{
    const struct node_session *s = rq->client->session;
    enum ks_mechanism mechanism = ks_mechanism_find(kw_str_view(name));
    enum kw_error error = KW_UNSUPPORTED_SASL_MECHANISM;
    const char *why = NULL;
    if (node_sasl_is_in_progress(rq))
        return KW_ILLEGAL_SASL_STATE;
    if (node_session_has_user(s) && s->expires_ms == 0)
        return KW_ILLEGAL_SASL_STATE; /* as in Kafka, only a session that expires can be renewed */
    if (mechanism == KS_MECHANISMS || !s->settings->server.enabled[mechanism]) {
        why = "The client's mechanism is not in sasl.enabled.mechanisms";
    } else if (node_session_has_user(s) &&
               (mechanism != s->mechanism || rq->header.api_version == 0)) {
        why = "A re-authentication needs the same mechanism and SaslHandshake v1";
        error = KW_ILLEGAL_SASL_STATE;
    } else {
        begin_login(rq, mechanism);
        return KW_NONE;
    }
    if (name.size > 0) /* the admin command sends an empty name to get the list */
        node_session_log_failure(rq->client, why);
    close_after_response(rq);
    return error;
}

static void write_handshake(struct kw_writer *w, int16_t version, const void *body)
{
    kw_sasl_handshake_response_write(w, version, body);
}

void node_sasl_handshake(struct node_request *rq)
{
    const struct node_session *s = rq->client->session;
    struct kw_str names[KS_MECHANISMS];
    struct kw_sasl_handshake_request req;
    struct kw_sasl_handshake_response resp = {.mechanisms = names};
    struct kw_reader rd;
    kw_reader_init(&rd, rq->body.data, rq->body.size);
    if (kw_sasl_handshake_request_read(&rd, rq->header.api_version, &rq->arena, &req) < 0) {
        node_request_reject(rq, "malformed body");
        return;
    }
    for (enum ks_mechanism m = 0; s != NULL && m < KS_MECHANISMS; m++) {
        if (s->settings->server.enabled[m])
            names[resp.mechanisms_count++] = kw_str_of(ks_mechanism_name(m));
    }
    resp.error_code = (int16_t)(s != NULL ? choose_mechanism(rq, req.mechanism)
                                          : KW_ILLEGAL_SASL_STATE);
    node_request_reply(rq, write_handshake, &resp);
}

/* ---- SaslAuthenticate ---- */

/* In the request's arena. A closing connection cancels it, so rq->client is never NULL. */
struct step {
    struct node_request *rq;
    struct kb_view message;
    struct node_kerberos_step kerberos;
    uint64_t began_ms;
    bool asked_for_keys;
    const char *refusal; /* NULL: close without a response */
    bool challenges;     /* the refusal waits for the client's next message */
};

static void write_authenticate(struct kw_writer *w, int16_t version, const void *body)
{
    kw_sasl_authenticate_response_write(w, version, body);
}

static void respond_with_error(struct node_request *rq, enum kw_error error, const char *why)
{
    const struct kw_sasl_authenticate_response resp = {
        .error_code = (int16_t)error,
        .error_message = kw_str_of(kb_arena_printf(&rq->arena, "Authentication failed: %s", why))};
    node_request_reply(rq, write_authenticate, &resp);
}

static void respond(struct node_request *rq, bool bare, struct kb_view reply, uint64_t lifetime_ms)
{
    const struct kw_sasl_authenticate_response resp = {
        .auth_bytes = kw_bytes_of(reply.data, reply.size),
        .session_lifetime_ms = (int64_t)lifetime_ms};
    struct kb_chain frame = {0};
    uint8_t size[4];
    if (!bare) {
        node_request_reply(rq, write_authenticate, &resp);
        return;
    }
    kb_put_be32(size, (uint32_t)reply.size);
    kb_chain_add_copy(&frame, size, sizeof(size));
    if (reply.size > 0)
        kb_chain_add_copy(&frame, reply.data, reply.size);
    node_request_send(rq, &frame);
}

static void send_refusal(struct node_request *rq)
{
    const struct step *st = rq->op;
    const struct node_login *l = rq->client->session->login;
    if (st->challenges) {
        respond(rq, l->bare, kb_view_str(KS_INVALID_TOKEN), 0);
        return;
    }
    close_after_response(rq);
    if (st->refusal == NULL || l->bare)
        node_request_done(rq);
    else
        respond_with_error(rq, KW_SASL_AUTHENTICATION_FAILED, st->refusal);
}

static void refuse(struct step *st, const char *why, bool final)
{
    struct node *n = st->rq->node;
    node_session_log_failure(st->rq->client, why);
    st->refusal = final ? why : NULL;
    st->challenges = final && st->rq->client->session->login->exchange.invalid_token;
    node_request_wait(st->rq, 0, node_now(n) + n->config.sasl->failure_delay_ms, send_refusal);
}

/* Whatever the client has answered. The challenge was logged and delayed already. */
static void refuse_after_challenge(struct step *st, const char *why)
{
    st->refusal = kb_arena_printf(&st->rq->arena, "%s: " KS_INVALID_TOKEN, why);
    send_refusal(st->rq);
}

static void accept_user(struct step *st, struct kb_view reply, int64_t wall_ms)
{
    struct node_request *rq = st->rq;
    const struct node_session *s = rq->client->session;
    const struct ks_exchange *x = &s->login->exchange;
    bool bare = s->login->bare;
    if (node_session_has_user(s) && strcmp(rq->principal + strlen("User:"), x->user) != 0) {
        refuse(st, "A re-authentication cannot change the user", true);
        return;
    }
    uint64_t lifetime_ms = s->settings->session_ms[x->mechanism];
    uint64_t token_ms = x->expires_wall_ms != 0 ? (uint64_t)(x->expires_wall_ms - wall_ms) : 0;
    /* Java converts the lifetime to nanoseconds, which a distant expiry would overflow. */
    if (token_ms > 0 && (lifetime_ms == 0 || token_ms < lifetime_ms))
        lifetime_ms = token_ms < INT32_MAX ? token_ms : INT32_MAX;
    node_session_end_login(rq->client, lifetime_ms);
    /* As in Kafka, GSSAPI has no last reply, so without Kafka headers not even an empty frame. */
    if (bare && s->mechanism == KS_GSSAPI)
        node_request_done(rq);
    else
        respond(rq, bare, reply, lifetime_ms);
}

static void run_step(struct node_request *rq);

/* The provider may have rotated its keys, so only a set that is newer than the token decides. */
static void await_keys(struct node_request *rq)
{
    struct step *st = rq->op;
    struct node_sasl_listener *settings = st->rq->client->session->settings;
    uint64_t now_ms = node_now(st->rq->node);
    bool checked = settings->keys_checked_ms > st->began_ms;
    st->asked_for_keys = true;
    if (checked && !settings->keys_unavailable) {
        run_step(rq);
    } else if (checked || now_ms >= st->began_ms + NODE_KEYS_WAIT_MS) {
        refuse(st, "The signing keys cannot be loaded", false);
    } else {
        if (settings->keys_wanted_ms < st->began_ms)
            settings->keys_wanted_ms = st->began_ms;
        node_request_wait(rq, NODE_WAKE_TICK, 0, await_keys);
    }
}

static void run_step(struct node_request *rq)
{
    struct step *st = rq->op;
    struct node *n = st->rq->node;
    const struct node_session *s = st->rq->client->session;
    struct node_login *l = s->login;
    bool scram = ks_is_scram(l->exchange.mechanism);
    if (scram && !l->early && !node_credentials_are_current(n) &&
        node_now(n) < st->began_ms + NODE_HOLD_MS) {
        node_request_wait(rq, NODE_WAKE_CLUSTER, st->began_ms + NODE_HOLD_MS, run_step);
        return;
    }
    struct kb_buf reply = {0};
    int64_t wall_ms = kb_env_wall_ms(n->env);
    enum ks_step step = ks_exchange_step(&l->exchange, st->message, wall_ms, &reply);
    if (step == KS_CONTINUE)
        respond(st->rq, l->bare, ks_view(&reply), 0);
    else if (step == KS_ACCEPTED)
        accept_user(st, ks_view(&reply), wall_ms);
    else if (step == KS_UNKNOWN_KEY && s->settings->keys_url != NULL && !st->asked_for_keys)
        await_keys(rq);
    else if (l->unknown_console)
        refuse(st, "This broker does not know the node whose console presents the ID token", false);
    else if (l->early)
        refuse(st, "This broker has not loaded the cluster's users yet", false);
    else if (node_listener_lacks_users(n, s->settings) && node_image_is(n, NODE_IMAGE_FOLLOWING))
        refuse(st, "Invalid username or password: no SCRAM user exists. " NODE_FIRST_USER_REMEDY,
               true);
    else
        refuse(st, l->exchange.why, !scram || node_image_is(n, NODE_IMAGE_FOLLOWING));
    kb_buf_release(&reply);
}

static void finish_kerberos_step(struct node_kerberos_step *step, enum ks_step result,
                                 struct kb_view reply)
{
    struct step *st = (struct step *)((char *)step - offsetof(struct step, kerberos));
    struct node_login *l = st->rq->client->session->login;
    node_request_attach(st->rq, st, NULL);
    l->kerberos = step->login;
    memcpy(l->exchange.user, l->kerberos->user, sizeof(l->exchange.user));
    if (result == KS_CONTINUE)
        respond(st->rq, l->bare, reply, 0);
    else if (result == KS_ACCEPTED)
        accept_user(st, reply, kb_env_wall_ms(st->rq->node->env));
    else
        refuse(st, l->kerberos->why, !l->kerberos->retriable);
}

static void cancel_kerberos_step(struct node_request *rq)
{
    struct step *st = rq->op;
    node_kerberos_cancel(rq->node, &st->kerberos);
}

static void start_kerberos_step(struct step *st)
{
    struct node_login *l = st->rq->client->session->login;
    st->kerberos = (struct node_kerberos_step){l->kerberos, st->message, finish_kerberos_step};
    l->kerberos = NULL;
    node_request_attach(st->rq, st, cancel_kerberos_step);
    node_kerberos_submit(st->rq->node, &st->kerberos);
}

static bool read_message(struct node_request *rq, struct kb_view *ret)
{
    struct kw_sasl_authenticate_request req;
    struct kw_reader rd;
    kw_reader_init(&rd, rq->body.data, rq->body.size);
    if (kw_sasl_authenticate_request_read(&rd, rq->header.api_version, &rq->arena, &req) < 0)
        return false;
    *ret = kw_bytes_view(req.auth_bytes);
    return true;
}

void node_sasl_authenticate(struct node_request *rq)
{
    const struct node_login *l = rq->client->session != NULL ? rq->client->session->login : NULL;
    struct step *st = kb_arena_new(&rq->arena, struct step);
    struct kb_view message = rq->body;
    if (st == NULL || ((l == NULL || !l->bare) && !read_message(rq, &message))) {
        node_request_reject(rq, "malformed body");
    } else if (l == NULL) {
        respond_with_error(rq, KW_ILLEGAL_SASL_STATE, "No SASL handshake is in progress");
    } else {
        *st = (struct step){.rq = rq, .message = message, .began_ms = node_now(rq->node)};
        rq->op = st;
        if (l->exchange.invalid_token)
            refuse_after_challenge(st, l->exchange.why);
        else if (l->exchange.mechanism == KS_GSSAPI)
            start_kerberos_step(st);
        else
            run_step(rq);
    }
}
