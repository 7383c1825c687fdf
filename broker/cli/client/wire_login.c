/* The SASL login of a connection, and its renewal before the session ends (KIP-368). */
#include <openssl/rand.h>

#include "broker/cli/client/security_private.h"
#include "broker/cli/client/wire_private.h"
#include "proto/base/assert.h"

enum { LOGIN_TIMEOUT_MS = 10000 };

struct wire_login {
    struct ks_client client;         /* without a mechanism, it only asks for the broker's list */
    struct kerb_initiator *kerberos; /* with GSSAPI, it runs the exchange in place of client */
    struct kb_buf nonce;
    uint64_t deadline_ms;
};

struct wire_login *wire_login_free(struct wire_login *l)
{
    if (l == NULL)
        return NULL;
    ks_client_release(&l->client);
    (void)kerb_initiator_free(l->kerberos);
    kb_buf_release(&l->nonce);
    return kb_free(l);
}

/* Every broker since Kafka 2.2 has version 1 of both requests. */
static void send_step(struct wire_peer *p, int16_t api_key, const void *request, cli_answer_fn *fn)
{
    const struct wire_call call = {
        .api_key = api_key, .version = 1, .deadline_ms = p->login->deadline_ms, .fn = fn, .arg = p};
    int r = wire_send(p, &call, request);
    KB_ASSERT(r == 0);
}

static void on_authenticate(void *arg, int result, const void *response);

static void send_message(struct wire_peer *p, struct kb_buf *message)
{
    const struct kw_sasl_authenticate_request rq = {
        .auth_bytes = kw_bytes_of(message->data, message->size)};
    send_step(p, KW_API_SASL_AUTHENTICATE, &rq, on_authenticate);
    kb_buf_release(message);
}

static void on_authenticate(void *arg, int result, const void *response)
{
    struct wire_peer *p = arg;
    const struct kw_sasl_authenticate_response *r = response;
    struct kb_buf message = {0};
    if (result < 0)
        return;
    struct ks_client *c = &p->login->client;
    const char *name = ks_mechanism_name(c->mechanism);
    if (r->error_code != KW_NONE) {
        char *who = c->user != NULL && c->mechanism != KS_OAUTHBEARER
                        ? kb_asprintf(" of user \"%s\"", c->user)
                        : kb_strdup("");
        wire_peer_refuse(p, kb_asprintf("the %s login%s was refused: %.*s (%s)", name, who,
                                        CLI_STR(r->error_message), kw_error_name(r->error_code)));
        (void)kb_free(who);
        return;
    }
    struct kb_view reply = kw_bytes_view(r->auth_bytes);
    enum ks_step step = p->login->kerberos != NULL
                            ? kerb_initiator_step(p->login->kerberos, reply, &message, &c->why)
                            : ks_client_step(c, reply, &message);
    if (step == KS_CONTINUE) {
        send_message(p, &message);
    } else if (step == KS_ACCEPTED) {
        if (r->session_lifetime_ms > 0)
            p->renew_ms = cli_now_ms() + (uint64_t)r->session_lifetime_ms / 3 * 2;
        wire_peer_ready(p);
    } else {
        wire_peer_refuse(p, kb_asprintf("the %s login failed: %s", name, c->why));
    }
    kb_buf_release(&message);
}

static void start_kerberos(struct wire_peer *p)
{
    struct kb_buf message = {0};
    char *why = NULL;
    p->login->kerberos = cli_security_start_kerberos(
        p->wire->options.security, p->tls_name != NULL ? p->tls_name : p->host, &message, &why);
    if (p->login->kerberos != NULL)
        send_message(p, &message);
    else
        wire_peer_refuse(p, why);
    kb_buf_release(&message);
}

static void start_exchange(struct wire_peer *p)
{
    struct cli_security *s = p->wire->options.security;
    struct wire_login *l = p->login;
    struct kb_buf message = {0};
    uint8_t random[KS_RANDOM_BYTES];
    bool token = l->client.mechanism == KS_OAUTHBEARER;
    if (token) /* if that fails, the former token may still be valid */
        (void)kb_free(cli_security_renew_token(s));
    int done = RAND_bytes(random, sizeof(random));
    KB_ASSERT(done == 1);
    kb_base64_encode(KB_BASE64_URL, kb_view_of(random, sizeof(random)), &l->nonce);
    kb_buf_append(&l->nonce, "", 1);
    l->client.nonce = (const char *)l->nonce.data;
    l->client.cache = &s->keys;
    l->client.user = cli_security_option(s, "sasl.username", "username");
    l->client.secret = token ? cli_security_get(s, CLI_TOKEN_KEY)
                             : cli_security_option(s, "sasl.password", "password");
    ks_client_start(&l->client, &message);
    send_message(p, &message);
}

/* Without TLS anyone could have sent the list, so it must not make us reveal the password. */
static enum ks_mechanism best_of(const struct kw_sasl_handshake_response *r, bool encrypted)
{
    bool offered[KS_MECHANISMS + 1] = {false};
    for (int32_t i = 0; i < r->mechanisms_count; i++)
        offered[ks_mechanism_find(kw_str_view(r->mechanisms[i]))] = true;
    if (offered[KS_SCRAM_SHA_512])
        return KS_SCRAM_SHA_512;
    if (offered[KS_SCRAM_SHA_256])
        return KS_SCRAM_SHA_256;
    return offered[KS_PLAIN] && encrypted ? KS_PLAIN : KS_MECHANISMS;
}

static void take_mechanisms(struct wire_peer *p, const struct kw_sasl_handshake_response *r)
{
    struct cli_security *s = p->wire->options.security;
    enum ks_mechanism best = best_of(r, cli_security_has_tls(s));
    struct kb_buf why = {0};
    if (cli_security_has_sasl(s) && p->login->client.mechanism == KS_MECHANISMS &&
        best != KS_MECHANISMS) {
        s->mechanism = best;
        wire_peer_close(p, 0); /* as the broker does after sending the list */
        wire_peer_open(p);
        return;
    }
    kb_buf_printf(&why, "it requires a SASL login with");
    for (int32_t i = 0; i < r->mechanisms_count && i < 2 * KS_MECHANISMS; i++)
        kb_buf_printf(&why, "%s %.*s", i > 0 ? " or" : "", CLI_STR(r->mechanisms[i]));
    kb_buf_printf(&why, ". Use %s",
                  cli_security_has_sasl(s)
                      ? "--mechanism or sasl.mechanism"
                      : "--user, --token-file, --mechanism GSSAPI or --command-config");
    wire_peer_refuse(p, (char *)why.data);
}

static void on_handshake(void *arg, int result, const void *response)
{
    struct wire_peer *p = arg;
    const struct kw_sasl_handshake_response *r = response;
    if (result < 0)
        return;
    if (r->error_code == KW_UNSUPPORTED_SASL_MECHANISM)
        take_mechanisms(p, r);
    else if (!cli_security_has_sasl(p->wire->options.security))
        wire_peer_ready(p);
    else if (r->error_code == KW_NONE && p->login->client.mechanism == KS_GSSAPI)
        start_kerberos(p);
    else if (r->error_code == KW_NONE && p->login->client.mechanism != KS_MECHANISMS)
        start_exchange(p);
    else
        wire_peer_refuse(
            p, kb_strdup("this listener has no SASL. Use another port, or no credentials"));
}

void wire_login_start(struct wire_peer *p)
{
    const struct cli_security *s = p->wire->options.security;
    const struct wire_call *earlier = NULL;
    enum ks_mechanism m = s != NULL ? s->mechanism : KS_MECHANISMS;
    const struct kw_sasl_handshake_request rq = {
        .mechanism = kw_str_of(m != KS_MECHANISMS ? ks_mechanism_name(m) : "")};
    uint64_t turn_ms = cli_now_ms();
    TAILQ_FOREACH(earlier, &p->calls, entries)
    {
        if (earlier->deadline_ms > turn_ms)
            turn_ms = earlier->deadline_ms;
    }
    p->renew_ms = 0;
    p->login = kb_new(struct wire_login);
    p->login->client.mechanism = m;
    p->login->deadline_ms = turn_ms + LOGIN_TIMEOUT_MS;
    send_step(p, KW_API_SASL_HANDSHAKE, &rq, on_handshake);
}
