/* The handshake against scripted responses, and against the server's side of SASL. */
#include "proto/client/handshake.h"
#include "proto/kafka/api.h"
#include "proto/kafka/error.h"
#include "proto/sasl/server.h"
#include "tests/unit/unit.h"

#define ALICE "security.protocol=SASL_PLAINTEXT\nsasl.username=alice\nsasl.password=secret\n"

enum { NOW_MS = 5000 };

static struct kcl_settings settings;
static struct kcl_handshake h;

static void begin(const char *text, struct kcl_options options)
{
    h = (struct kcl_handshake){0};
    kcl_settings_init(&settings);
    ck_assert_pstr_eq(kcl_settings_parse(&settings, kb_view_str(text)), NULL);
    ck_assert_pstr_eq(kcl_settings_read_sasl(&settings), NULL);
    options.settings = &settings;
    ck_assert_int_eq(kcl_handshake_start(&h, &options), KCL_SEND);
}

static void end(void)
{
    kcl_handshake_stop(&h);
    kcl_settings_release(&settings);
}

static enum kcl_step versions(int16_t error, int16_t api_key)
{
    struct kw_api_versions_response_api_key keys[] = {
        {.api_key = api_key, .min_version = 4, .max_version = 9},
        {.api_key = KW_API_SASL_HANDSHAKE, .max_version = 1},
        {.api_key = KW_API_FETCH, .max_version = INT16_MAX},
        {.api_key = -1},
        {.api_key = KCL_API_KEYS}};
    const struct kw_api_versions_response r = {
        .error_code = error, .api_keys = keys, .api_keys_count = 5};
    ck_assert_int_eq(h.api_key, KW_API_API_VERSIONS);
    return kcl_handshake_take(&h, &r, NOW_MS);
}

static enum kcl_step offer(int16_t error, const char *first, const char *second)
{
    struct kw_str names[] = {kw_str_of(first), kw_str_of(second)};
    const struct kw_sasl_handshake_response r = {
        .error_code = error, .mechanisms = names, .mechanisms_count = 2};
    ck_assert_int_eq(h.api_key, KW_API_SASL_HANDSHAKE);
    return kcl_handshake_take(&h, &r, NOW_MS);
}

static enum kcl_step reply(int16_t error, struct kb_view bytes, int64_t lifetime_ms)
{
    const struct kw_sasl_authenticate_response r = {
        .error_code = error,
        .auth_bytes = kw_bytes_of(bytes.data, bytes.size),
        .session_lifetime_ms = lifetime_ms};
    ck_assert_int_eq(h.api_key, KW_API_SASL_AUTHENTICATE);
    return kcl_handshake_take(&h, &r, NOW_MS);
}

static struct kb_view sent(void)
{
    return kw_bytes_view(h.request.authenticate.auth_bytes);
}

static void find_credential(void *password, struct ks_credential *c)
{
    uint8_t salted[KS_KEY_BYTES_MAX];
    c->iterations = KS_ITERATIONS_MIN;
    ks_scram_set_salt(c, (const uint8_t[KS_RANDOM_BYTES]){1});
    ks_scram_salt_password(c, password, salted);
    ks_scram_set_keys(c, salted);
}

static enum kcl_step serve_login(const char *password, int64_t lifetime_ms)
{
    struct ks_server server = {0};
    struct ks_exchange x = {
        .server = &server,
        .mechanism = ks_mechanism_find(kw_str_view(h.request.mechanism.mechanism)),
        .nonce = "server",
        .find_credential = find_credential,
        .arg = (void *)password};
    ks_server_add_user(&server, "alice", password);
    enum kcl_step step = offer(KW_NONE, "", "");
    while (step == KCL_SEND) {
        struct kb_buf bytes = {0};
        bool refused = ks_exchange_step(&x, sent(), 0, &bytes) == KS_REFUSED;
        step = reply(refused ? KW_SASL_AUTHENTICATION_FAILED : KW_NONE, ks_view(&bytes),
                     lifetime_ms);
        kb_buf_release(&bytes);
    }
    ks_exchange_release(&x);
    ks_server_release(&server);
    return step;
}

START_TEST(version__is_the_newest_that_both_sides_have)
{
    begin("", (struct kcl_options){0});
    ck_assert_int_eq(versions(KW_NONE, KW_API_METADATA), KCL_READY);
    ck_assert_int_eq(kcl_handshake_version(&h, KW_API_METADATA, 0, 0), 9);
    ck_assert_int_eq(kcl_handshake_version(&h, KW_API_METADATA, 0, 5), 5);
    ck_assert_int_eq(kcl_handshake_version(&h, KW_API_METADATA, 0, 3), -1);
    ck_assert_int_eq(kcl_handshake_version(&h, KW_API_METADATA, 10, 0), -1);
    ck_assert_int_eq(kcl_handshake_version(&h, KW_API_HEARTBEAT, 0, 0), -1);
    ck_assert_int_eq(kcl_handshake_version(&h, KW_API_FETCH, 0, 0),
                     kw_api_find(KW_API_FETCH)->version_max);
    end();
}
END_TEST

START_TEST(take__sends_no_credentials_to_the_wrong_listener)
{
    begin(ALICE, (struct kcl_options){0});
    ck_assert_int_eq(versions(KW_NONE, KW_API_DESCRIBE_QUORUM), KCL_CONTROLLER);
    end();
    begin(ALICE, (struct kcl_options){0});
    ck_assert_int_eq(versions(KW_UNSUPPORTED_VERSION, KW_API_METADATA), KCL_NO_VERSIONS);
    end();
    begin(ALICE "sasl.mechanism=PLAIN", (struct kcl_options){.skips_versions = true});
    ck_assert_int_eq(offer(KW_ILLEGAL_SASL_STATE, "", ""), KCL_NO_SASL);
    ck_assert_int_eq(h.error, KW_ILLEGAL_SASL_STATE);
    end();
}
END_TEST

START_TEST(login__is_renewed_until_the_password_changes)
{
    static const char *const files[] = {(ALICE "sasl.mechanism=PLAIN"),
                                        (ALICE "sasl.mechanism=SCRAM-SHA-256")};
    const struct kcl_options renewal = {
        .settings = &settings, .skips_versions = true, .renew_ms_min = 1100};
    for (size_t i = 0; i < 2; i++) {
        begin(files[i], (struct kcl_options){0});
        ck_assert_int_eq(versions(KW_NONE, KW_API_METADATA), KCL_SEND);
        ck_assert_int_eq(serve_login("secret", 900), KCL_READY);
        ck_assert_uint_eq(h.renew_ms, NOW_MS + 600);
        ck_assert_int_eq(kcl_handshake_start(&h, &renewal), KCL_SEND);
        ck_assert_int_eq(serve_login("secret", 900), KCL_READY);
        ck_assert_uint_eq(h.renew_ms, NOW_MS + 1100);
        ck_assert_int_eq(kcl_handshake_version(&h, KW_API_METADATA, 0, 0), 9);
        ck_assert_int_eq(kcl_handshake_start(&h, &renewal), KCL_SEND);
        ck_assert_int_eq(serve_login("changed", 900), KCL_REFUSED);
        ck_assert_uint_eq(h.renew_ms, 0);
        end();
    }
}
END_TEST

START_TEST(login__uses_the_random_bytes_and_requires_the_proof_of_the_broker)
{
    begin(ALICE "sasl.mechanism=SCRAM-SHA-512",
          (struct kcl_options){.skips_versions = true, .random = "twenty-five random bytes."});
    ck_assert_int_eq(offer(KW_NONE, "", ""), KCL_SEND);
    ck_assert(
        kb_view_equal(sent(), kb_view_str("n,,n=alice,r=dHdlbnR5LWZpdmUgcmFuZG9tIGJ5dGVzLgA")));
    ck_assert_int_eq(reply(KW_NONE, kb_view_str(""), 0), KCL_FAILED);
    ck_assert_ptr_nonnull(h.client.why);
    end();
}
END_TEST

START_TEST(login__sends_the_latest_token)
{
    begin(ALICE KCL_TOKEN_KEY "=old", (struct kcl_options){.skips_versions = true});
    kcl_settings_set(&settings, KCL_TOKEN_KEY, "new");
    ck_assert_int_eq(offer(KW_NONE, "", ""), KCL_SEND);
    ck_assert(kb_view_equal(sent(), kb_view_str("n,,\1auth=Bearer new\1\1")));
    ck_assert_int_eq(reply(KW_NONE, kb_view_str(""), 0), KCL_READY);
    ck_assert_uint_eq(h.renew_ms, 0);
    end();
}
END_TEST

START_TEST(login__leaves_kerberos_to_the_caller)
{
    begin("security.protocol=SASL_SSL\nsasl.mechanism=GSSAPI",
          (struct kcl_options){.skips_versions = true});
    ck_assert_int_eq(offer(KW_NONE, "", ""), KCL_KERBEROS);
    kb_buf_append_str(&h.message, "ticket");
    ck_assert_int_eq(kcl_handshake_continue(&h, KS_CONTINUE), KCL_SEND);
    ck_assert(kb_view_equal(sent(), kb_view_str("ticket")));
    ck_assert_int_eq(reply(KW_NONE, kb_view_str("proof"), 3000), KCL_KERBEROS);
    ck_assert(kb_view_equal(h.reply, kb_view_str("proof")));
    ck_assert_int_eq(kcl_handshake_continue(&h, KS_ACCEPTED), KCL_READY);
    ck_assert_uint_eq(h.renew_ms, NOW_MS + 2000);
    end();
}
END_TEST

START_TEST(mechanism__is_chosen_but_never_plain_without_tls)
{
    static const struct {
        const char *file, *first, *second;
        enum kcl_step step;
        enum ks_mechanism mechanism;
    } cases[] = {
        {ALICE, "SCRAM-SHA-256", "SCRAM-SHA-512", KCL_RECONNECT, KS_SCRAM_SHA_512},
        {ALICE, "PLAIN", "SCRAM-SHA-256", KCL_RECONNECT, KS_SCRAM_SHA_256},
        {ALICE, "PLAIN", "OTHER", KCL_WRONG_MECHANISM, KS_MECHANISMS},
        {ALICE "security.protocol=SASL_SSL", "PLAIN", "OTHER", KCL_RECONNECT, KS_PLAIN},
        {ALICE "sasl.mechanism=PLAIN", "SCRAM-SHA-512", "", KCL_WRONG_MECHANISM, KS_PLAIN},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        begin(cases[i].file, (struct kcl_options){.skips_versions = true});
        ck_assert_int_eq(offer(KW_UNSUPPORTED_SASL_MECHANISM, cases[i].first, cases[i].second),
                         cases[i].step);
        ck_assert_int_eq(settings.mechanism, cases[i].mechanism);
        end();
    }
}
END_TEST

START_TEST(probe__finds_out_whether_a_login_is_required)
{
    for (int required = 0; required < 2; required++) {
        begin("", (struct kcl_options){.probes = true});
        ck_assert_int_eq(versions(KW_NONE, KW_API_METADATA), KCL_SEND);
        int16_t error = required ? KW_UNSUPPORTED_SASL_MECHANISM : KW_ILLEGAL_SASL_STATE;
        ck_assert_int_eq(offer(error, "SCRAM-SHA-512", ""),
                         required ? KCL_WRONG_MECHANISM : KCL_READY);
        end();
    }
}
END_TEST

UNIT_MAIN("client_handshake", version__is_the_newest_that_both_sides_have,
          take__sends_no_credentials_to_the_wrong_listener,
          login__is_renewed_until_the_password_changes,
          login__uses_the_random_bytes_and_requires_the_proof_of_the_broker,
          login__sends_the_latest_token, login__leaves_kerberos_to_the_caller,
          mechanism__is_chosen_but_never_plain_without_tls,
          probe__finds_out_whether_a_login_is_required)
