/* The SASL login of a connection to the source. */
#include "broker/node/mirror/source_private.h"
#include "proto/sasl/text.h"

enum {
    SASL_VERSION = 1,    /* of both requests; every broker since Kafka 2.2 has it */
    RENEW_MIN_MS = 1100, /* Kafka allows one re-authentication per second */
    MECHANISMS_SHOWN_MAX = 8,
};

struct mirror_login {
    struct ks_client client;
    struct kb_buf nonce;
};

struct mirror_login *mirror_login_free(struct mirror_login *l)
{
    if (l == NULL)
        return NULL;
    ks_client_release(&l->client);
    kb_buf_release(&l->nonce);
    return kb_free(l);
}

static void on_authenticate(struct mirror_connection *c, struct mirror_response *response);

static void send_message(struct mirror_connection *c, const struct kb_buf *message)
{
    const struct kw_sasl_authenticate_request request = {
        .auth_bytes = kw_bytes_of(message->data, message->size)};
    int r = mirror_connection_send(c, KW_API_SASL_AUTHENTICATE, SASL_VERSION, &request,
                                   on_authenticate);
    KB_ASSERT(r == 0);
}

static void on_authenticate(struct mirror_connection *c, struct mirror_response *response)
{
    const struct kw_sasl_authenticate_response *m = response->message;
    const char *mechanism = ks_mechanism_name(c->settings->mechanism);
    struct kb_buf message = {0};
    /* The source's own message is left out, because it may repeat what was sent. */
    if (m->error_code != KW_NONE) {
        mirror_connection_fail(c, MIRROR_REFUSED,
                               "it refused the %s login (%s). Check the credentials in %s",
                               mechanism, kw_error_name(m->error_code), c->source->remedy);
        return;
    }
    enum ks_step step = ks_client_step(&c->login->client, kw_bytes_view(m->auth_bytes), &message);
    if (step == KS_CONTINUE) {
        send_message(c, &message);
    } else if (step == KS_ACCEPTED) {
        uint64_t wait_ms = (uint64_t)m->session_lifetime_ms / 3 * 2;
        if (m->session_lifetime_ms > 0)
            c->renew_ms = node_now(c->source->node) +
                          (wait_ms > RENEW_MIN_MS ? wait_ms : RENEW_MIN_MS);
        mirror_connection_logged_in(c);
    } else {
        mirror_connection_fail(c, MIRROR_REFUSED,
                               "the %s login failed: %s. Check the credentials in %s", mechanism,
                               c->login->client.why, c->source->remedy);
    }
    kb_buf_release(&message);
}

static void fail_mechanism(struct mirror_connection *c, const struct kw_sasl_handshake_response *m)
{
    struct kb_buf offered = {0};
    kb_buf_printf(&offered, "%s", m->mechanisms_count > 0 ? "" : "none");
    for (int32_t i = 0; i < m->mechanisms_count && i < MECHANISMS_SHOWN_MAX; i++)
        kb_buf_printf(&offered, "%s%.*s", i > 0 ? ", " : "", MIRROR_TEXT(m->mechanisms[i]));
    mirror_connection_fail(
        c, MIRROR_REFUSED, "it does not accept %s. Set sasl.mechanism in %s to one of its own: %s",
        ks_mechanism_name(c->settings->mechanism), c->source->remedy, (const char *)offered.data);
    kb_buf_release(&offered);
}

static void on_handshake(struct mirror_connection *c, struct mirror_response *response)
{
    const struct kw_sasl_handshake_response *m = response->message;
    struct kb_buf message = {0};
    if (m->error_code == KW_UNSUPPORTED_SASL_MECHANISM) {
        fail_mechanism(c, m);
    } else if (m->error_code != KW_NONE) {
        mirror_connection_fail(c, MIRROR_REFUSED,
                               "this listener has no SASL (%s). Use another port, or change "
                               "security.protocol in %s",
                               kw_error_name(m->error_code), c->source->remedy);
    } else {
        ks_client_start(&c->login->client, &message);
        send_message(c, &message);
        kb_buf_release(&message);
    }
}

void mirror_login_start(struct mirror_connection *c)
{
    struct mirror_settings *s = c->settings;
    struct mirror_login *l = kb_new(struct mirror_login);
    const struct kw_sasl_handshake_request request = {
        .mechanism = kw_str_of(ks_mechanism_name(s->mechanism))};
    uint8_t random[KS_RANDOM_BYTES];
    KB_ASSERT(c->login == NULL);
    c->login = l;
    kb_env_random(c->source->node->env, random, sizeof(random));
    kb_base64_encode(KB_BASE64_URL, kb_view_of(random, sizeof(random)), &l->nonce);
    kb_buf_append(&l->nonce, "", 1);
    l->client = (struct ks_client){.mechanism = s->mechanism,
                                   .user = s->user,
                                   .secret = s->secret,
                                   .nonce = (const char *)l->nonce.data,
                                   .cache = &s->keys};
    int r = mirror_connection_send(c, KW_API_SASL_HANDSHAKE, SASL_VERSION, &request, on_handshake);
    KB_ASSERT(r == 0);
}
