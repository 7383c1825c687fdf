/* Runs the handshake on a connection, with the I/O of Kerberos and tokens, and explains a refusal.
 */
#include <openssl/rand.h>

#include "broker/admin/client/controllers.h"
#include "broker/admin/client/security_private.h"
#include "broker/admin/client/wire_private.h"
#include "proto/base/assert.h"

enum { VERSIONS_TIMEOUT_MS = 2000, LOGIN_TIMEOUT_MS = 10000 };

/* What produce and consume ask without asking first whether it is there; every Kafka has them. */
static const int16_t apis_needed[] = {
    KW_API_PRODUCE,       KW_API_FETCH,        KW_API_LIST_OFFSETS,     KW_API_METADATA,
    KW_API_OFFSET_COMMIT, KW_API_OFFSET_FETCH, KW_API_FIND_COORDINATOR, KW_API_JOIN_GROUP,
    KW_API_HEARTBEAT,     KW_API_LEAVE_GROUP,  KW_API_SYNC_GROUP};

static bool speaks_enough(const struct wire_peer *p)
{
    for (size_t i = 0; i < sizeof(apis_needed) / sizeof(apis_needed[0]); i++) {
        if (cli_wire_version(p->wire, p->id, apis_needed[i]) < 0)
            return false;
    }
    return true;
}

static char *refusal_text(const struct wire_peer *p, enum kcl_step step)
{
    const struct kcl_handshake *h = &p->handshake;
    struct kb_buf why = {0};
    if (step == KCL_CONTROLLER)
        return kb_strdup(
            "this is a controller listener. Give the address of a broker's client listener");
    if (step == KCL_NO_SASL)
        return kb_strdup("this listener has no SASL. Use another port, or no credentials");
    if (step == KCL_FAILED)
        return kb_asprintf("the %s login failed: %s", ks_mechanism_name(h->client.mechanism),
                           h->client.why);
    if (step == KCL_REFUSED) {
        kb_buf_printf(&why, "the %s login", ks_mechanism_name(h->client.mechanism));
        if (h->client.user != NULL)
            kb_buf_printf(&why, " of user \"%s\"", h->client.user);
        kb_buf_printf(&why, " was refused: %.*s (%s)", CLI_STR(h->error_message),
                      kw_error_name(h->error));
        return (char *)why.data;
    }
    KB_ASSERT(step == KCL_WRONG_MECHANISM);
    kb_buf_printf(&why, "it requires a SASL login with");
    for (int32_t i = 0; i < h->offered->mechanisms_count && i < 2 * KS_MECHANISMS; i++)
        kb_buf_printf(&why, "%s %.*s", i > 0 ? " or" : "", CLI_STR(h->offered->mechanisms[i]));
    kb_buf_printf(&why, ". Use %s",
                  cli_security_has_sasl(p->wire->options.security)
                      ? "--mechanism or sasl.mechanism"
                      : "--user, --token-file, --mechanism GSSAPI or --command-config");
    return (char *)why.data;
}

static void on_response(void *arg, int result, const void *response);

static void act(struct wire_peer *p, enum kcl_step step)
{
    const struct kcl_handshake *h = &p->handshake;
    if (step == KCL_SEND) {
        uint64_t deadline_ms = h->api_key == KW_API_API_VERSIONS
                                   ? cli_now_ms() + VERSIONS_TIMEOUT_MS
                                   : p->handshake_deadline_ms;
        const struct wire_call call = {.api_key = h->api_key,
                                       .version = h->version,
                                       .deadline_ms = deadline_ms,
                                       .fn = on_response,
                                       .arg = p};
        int r = wire_send(p, &call, &h->request);
        KB_ASSERT(r == 0);
    } else if (step == KCL_READY &&
               (p->wire->options.use != CLI_WIRE_RECORDS || speaks_enough(p))) {
        wire_peer_ready(p);
    } else if (step == KCL_READY || step == KCL_NO_VERSIONS) {
        wire_peer_close(p, -EPROTO);
    } else if (step == KCL_RECONNECT) {
        wire_peer_close(p, 0); /* as the broker does after sending its mechanisms */
        wire_peer_open(p);
    } else {
        wire_peer_refuse(p, refusal_text(p, step));
    }
}

static void run_kerberos(struct wire_peer *p)
{
    struct kcl_handshake *h = &p->handshake;
    const char *host = p->tls_name != NULL ? p->tls_name : p->host;
    enum ks_step step = KS_CONTINUE;
    char *why = NULL;
    if (p->kerberos == NULL)
        p->kerberos = cli_security_start_kerberos(p->wire->options.security, host, &h->message,
                                                  &why);
    else
        step = kerb_initiator_step(p->kerberos, h->reply, &h->message, &h->client.why);
    if (p->kerberos != NULL)
        act(p, kcl_handshake_continue(h, step));
    else
        wire_peer_refuse(p, why);
}

static void on_response(void *arg, int result, const void *response)
{
    struct wire_peer *p = arg;
    struct kcl_handshake *h = &p->handshake;
    if (result < 0)
        return;
    /* If this fails, the former token may still be valid. */
    if (h->api_key == KW_API_SASL_HANDSHAKE && h->client.mechanism == KS_OAUTHBEARER)
        (void)kb_free(cli_security_renew_token(p->wire->options.security));
    enum kcl_step step = kcl_handshake_take(h, response, cli_now_ms());
    if (step == KCL_KERBEROS)
        run_kerberos(p);
    else
        act(p, step);
}

void wire_handshake_start(struct wire_peer *p)
{
    struct cli_security *s = p->wire->options.security;
    const struct wire_call *earlier = NULL;
    uint64_t turn_ms = cli_now_ms();
    /* A listener that needs a login just closes the connection at the first other request. */
    struct kcl_options o = {.settings = s != NULL ? &s->settings : NULL,
                            .skips_versions = p->ready || p->wire->options.use == CLI_WIRE_PRIVATE,
                            .accepts_controller = p->wire->accepts_controllers,
                            .probes = p->result == -ECONNRESET && !p->served};
    int done = cli_security_has_sasl(s) ? RAND_bytes(o.random, sizeof(o.random)) : 1;
    KB_ASSERT(done == 1);
    TAILQ_FOREACH(earlier, &p->calls, entries)
    {
        if (earlier->deadline_ms > turn_ms)
            turn_ms = earlier->deadline_ms;
    }
    p->handshake_deadline_ms = turn_ms + LOGIN_TIMEOUT_MS;
    p->kerberos = kerb_initiator_free(p->kerberos);
    act(p, kcl_handshake_start(&p->handshake, &o));
}

void cli_wire_accept_controllers(struct cli_wire *w)
{
    w->accepts_controllers = true;
}
