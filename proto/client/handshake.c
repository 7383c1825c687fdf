#include "proto/client/handshake.h"

#include "proto/base/assert.h"
#include "proto/kafka/api.h"
#include "proto/kafka/error.h"

enum { SASL_VERSION = 1 }; /* of both requests; every broker since Kafka 2.2 has it */

void kcl_handshake_stop(struct kcl_handshake *h)
{
    h->running = false;
    h->renew_ms = 0;
    ks_client_release(&h->client);
    kb_buf_release(&h->message);
}

static enum kcl_step finish(struct kcl_handshake *h, enum kcl_step step)
{
    kcl_handshake_stop(h);
    h->renew_ms = step == KCL_READY ? h->renew_ms_ : 0;
    return step;
}

static enum kcl_step ask(struct kcl_handshake *h, int16_t api_key, int16_t version)
{
    h->api_key = api_key;
    h->version = version;
    return KCL_SEND;
}

int16_t kcl_handshake_version(const struct kcl_handshake *h, int16_t api_key, int16_t min,
                              int16_t max)
{
    const struct kw_api *api = kw_api_find(api_key);
    KB_ASSERT(api != NULL);
    KB_ASSERT(api_key < KCL_API_KEYS);
    const struct kcl_versions *v = &h->versions_[api_key];
    int version = v->max < api->version_max ? v->max : api->version_max;
    if (max > 0 && version > max)
        version = max;
    bool common = v->listed && version >= min && version >= api->version_min && version >= v->min;
    return (int16_t)(common ? version : -1);
}

/* Without a mechanism, the request only makes the broker list its own. */
static enum kcl_step start_login(struct kcl_handshake *h)
{
    bool has_sasl = kcl_settings_have_sasl(h->options_.settings);
    bool probes = h->options_.probes &&
                  kcl_handshake_version(h, KW_API_SASL_HANDSHAKE, SASL_VERSION, SASL_VERSION) >= 0;
    if (!has_sasl && !probes)
        return finish(h, KCL_READY);
    enum ks_mechanism m = has_sasl ? h->options_.settings->mechanism : KS_MECHANISMS;
    h->client = (struct ks_client){.mechanism = m};
    h->request.mechanism = (struct kw_sasl_handshake_request){
        .mechanism = kw_str_of(m != KS_MECHANISMS ? ks_mechanism_name(m) : "")};
    return ask(h, KW_API_SASL_HANDSHAKE, SASL_VERSION);
}

enum kcl_step kcl_handshake_start(struct kcl_handshake *h, const struct kcl_options *options)
{
    KB_ASSERT(!h->running);
    h->running = true;
    h->options_ = *options;
    h->renew_ms = h->renew_ms_ = 0;
    if (options->skips_versions)
        return start_login(h);
    kw_api_versions_request_init(&h->request.versions);
    return ask(h, KW_API_API_VERSIONS, 0);
}

static enum kcl_step take_versions(struct kcl_handshake *h,
                                   const struct kw_api_versions_response *r)
{
    h->error = r->error_code;
    memset(h->versions_, 0, sizeof(h->versions_));
    for (int32_t i = 0; i < r->api_keys_count; i++) {
        const struct kw_api_versions_response_api_key *k = &r->api_keys[i];
        if (k->api_key >= 0 && k->api_key < KCL_API_KEYS)
            h->versions_[k->api_key] = (struct kcl_versions){true, k->min_version, k->max_version};
    }
    if (h->versions_[KW_API_DESCRIBE_QUORUM].listed && !h->versions_[KW_API_METADATA].listed &&
        !h->options_.accepts_controller)
        return finish(h, KCL_CONTROLLER);
    return h->error != KW_NONE ? finish(h, KCL_NO_VERSIONS) : start_login(h);
}

/* Without TLS anyone could have sent the list, so it must not make us reveal the password. */
static bool choose_mechanism(struct kcl_settings *s, const struct kw_sasl_handshake_response *r)
{
    bool offered[KS_MECHANISMS + 1] = {false};
    for (int32_t i = 0; i < r->mechanisms_count; i++)
        offered[ks_mechanism_find(kw_str_view(r->mechanisms[i]))] = true;
    if (offered[KS_SCRAM_SHA_512])
        s->mechanism = KS_SCRAM_SHA_512;
    else if (offered[KS_SCRAM_SHA_256])
        s->mechanism = KS_SCRAM_SHA_256;
    else if (offered[KS_PLAIN] && kcl_settings_have_tls(s))
        s->mechanism = KS_PLAIN;
    else
        return false;
    return true;
}

static enum kcl_step take_mechanisms(struct kcl_handshake *h,
                                     const struct kw_sasl_handshake_response *r)
{
    struct kcl_settings *s = h->options_.settings;
    bool named = h->client.mechanism != KS_MECHANISMS;
    h->error = r->error_code;
    h->offered = r;
    if (h->error == KW_UNSUPPORTED_SASL_MECHANISM) {
        bool chosen = !named && kcl_settings_have_sasl(s) && choose_mechanism(s, r);
        return finish(h, chosen ? KCL_RECONNECT : KCL_WRONG_MECHANISM);
    }
    if (!kcl_settings_have_sasl(s))
        return finish(h, KCL_READY);
    if (h->error != KW_NONE || !named)
        return finish(h, KCL_NO_SASL);
    if (h->client.mechanism == KS_GSSAPI)
        return KCL_KERBEROS;
    (void)kb_base64_format(KB_BASE64_URL, kb_view_of(h->options_.random, KS_RANDOM_BYTES),
                           h->nonce_);
    h->client.nonce = h->nonce_;
    h->client.cache = &s->keys;
    h->client.user = kcl_settings_user(s);
    h->client.secret = kcl_settings_secret(s);
    KB_ASSERT(h->client.secret != NULL);
    ks_client_start(&h->client, &h->message);
    return kcl_handshake_continue(h, KS_CONTINUE);
}

static enum kcl_step take_reply(struct kcl_handshake *h,
                                const struct kw_sasl_authenticate_response *r, uint64_t now_ms)
{
    uint64_t wait_ms = (uint64_t)r->session_lifetime_ms / 3 * 2;
    if (wait_ms < h->options_.renew_ms_min)
        wait_ms = h->options_.renew_ms_min;
    h->renew_ms_ = r->session_lifetime_ms > 0 ? now_ms + wait_ms : 0;
    h->error = r->error_code;
    h->error_message = r->error_message;
    h->reply = kw_bytes_view(r->auth_bytes);
    if (h->error != KW_NONE)
        return finish(h, KCL_REFUSED);
    if (h->client.mechanism == KS_GSSAPI)
        return KCL_KERBEROS;
    return kcl_handshake_continue(h, ks_client_step(&h->client, h->reply, &h->message));
}

enum kcl_step kcl_handshake_take(struct kcl_handshake *h, const void *response, uint64_t now_ms)
{
    KB_ASSERT(h->running);
    h->message.size = 0;
    h->reply = (struct kb_view){0};
    if (h->api_key == KW_API_API_VERSIONS)
        return take_versions(h, response);
    return h->api_key == KW_API_SASL_HANDSHAKE ? take_mechanisms(h, response)
                                               : take_reply(h, response, now_ms);
}

enum kcl_step kcl_handshake_continue(struct kcl_handshake *h, enum ks_step step)
{
    KB_ASSERT(h->running);
    if (step != KS_CONTINUE)
        return finish(h, step == KS_ACCEPTED ? KCL_READY : KCL_FAILED);
    h->request.authenticate = (struct kw_sasl_authenticate_request){
        .auth_bytes = kw_bytes_of(h->message.data, h->message.size)};
    return ask(h, KW_API_SASL_AUTHENTICATE, SASL_VERSION);
}
