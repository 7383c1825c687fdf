/* SASL exchanges, tokens and JAAS, without a broker. The signed tokens in the fuzz corpus were made
 * with Python's cryptography package. */
#include <stdio.h>

#include "proto/sasl/client.h"
#include "proto/sasl/jaas.h"
#include "proto/sasl/server.h"
#include "tests/unit/unit.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define BYTES(literal) kb_view_of(literal, sizeof(literal) - 1)

/* The example of RFC 7677. */
#define CLIENT_NONCE "rOprNGfwEbeRWgbNEkqO"
#define SERVER_NONCE "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
#define SALT "W22ZaJ0SNY7soEsUEjb6gQ=="
#define CLIENT_FIRST "n,,n=user,r=" CLIENT_NONCE
#define SERVER_FIRST "r=" CLIENT_NONCE SERVER_NONCE ",s=" SALT ",i=4096"
#define PROOF ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
#define CLIENT_FINAL "c=biws,r=" CLIENT_NONCE SERVER_NONCE PROOF
#define SERVER_FINAL "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="

enum { NOW_MS = 1000000 };

/* expected NULL: there must be no reason. */
static void check_reason(const char *input, const char *why, const char *expected)
{
    ck_assert_msg(expected == NULL ? why == NULL : why != NULL && strstr(why, expected) != NULL,
                  "%s: %s", input, why != NULL ? why : "accepted");
}

static void check_output(struct kb_buf *out, const char *expected)
{
    kb_buf_append(out, "", 1);
    ck_assert_str_eq((const char *)out->data, expected);
    kb_buf_release(out);
}

static void find_credential(void *arg, struct ks_credential *c)
{
    struct kb_buf salt = {0};
    uint8_t salted[KS_KEY_BYTES_MAX];
    c->iterations = 4096;
    if (strcmp(c->user, "user") != 0) {
        ks_scram_make_decoy(c, 7);
        return;
    }
    ck_assert(kb_base64_decode(KB_BASE64, BYTES(SALT), &salt));
    memcpy(c->salt, salt.data, c->salt_size = salt.size);
    ks_scram_salt_password(c, "pencil", salted);
    ks_scram_set_keys(c, salted);
    kb_buf_release(&salt);
}

/* The reason for a refusal, or NULL. */
static const char *serve(enum ks_mechanism mechanism, struct kb_view first, const char *second)
{
    struct ks_server server = {.tokens.allow_unsigned = true};
    struct ks_exchange x = {&server, mechanism, SERVER_NONCE, find_credential};
    struct kb_buf reply = {0};
    ks_server_add_user(&server, "user", "former");
    ks_server_add_user(&server, "user", "pencil");
    enum ks_step step = ks_exchange_step(&x, first, NOW_MS, &reply);
    if (step == KS_CONTINUE)
        step = ks_exchange_step(&x, kb_view_str(second), NOW_MS, &reply);
    ck_assert_int_eq(step, x.why == NULL ? KS_ACCEPTED : KS_REFUSED);
    ck_assert(step != KS_ACCEPTED || strcmp(x.user, "user") == 0);
    ks_exchange_release(&x);
    ks_server_release(&server);
    kb_buf_release(&reply);
    return x.why;
}

START_TEST(scram__both_sides_reproduce_the_rfc)
{
    struct ks_key_cache cache = {0};
    struct ks_client c = {KS_SCRAM_SHA_256, "user", "pencil", CLIENT_NONCE, &cache};
    struct ks_exchange x = {NULL, KS_SCRAM_SHA_256, SERVER_NONCE, find_credential};
    struct kb_buf out = {0};
    ks_client_start(&c, &out);
    check_output(&out, CLIENT_FIRST);
    ck_assert_int_eq(ks_exchange_step(&x, BYTES(CLIENT_FIRST), 0, &out), KS_CONTINUE);
    check_output(&out, SERVER_FIRST);
    ck_assert_int_eq(ks_client_step(&c, BYTES("r=other,s=" SALT ",i=4096"), &out), KS_REFUSED);
    ck_assert_int_eq(ks_client_step(&c, BYTES("r=" CLIENT_NONCE "x,s=AA,i=1"), &out), KS_REFUSED);
    ck_assert_int_eq(ks_client_step(&c, BYTES(SERVER_FIRST "000000000"), &out), KS_REFUSED);
    ck_assert_int_eq(ks_client_step(&c, BYTES(SERVER_FIRST), &out), KS_CONTINUE);
    check_output(&out, CLIENT_FINAL);
    ck_assert_int_eq(ks_exchange_step(&x, BYTES(CLIENT_FINAL), 0, &out), KS_ACCEPTED);
    check_output(&out, SERVER_FINAL);
    ck_assert_int_eq(ks_client_step(&c, BYTES("v=AAAA"), &out), KS_REFUSED);
    ck_assert_int_eq(ks_client_step(&c, BYTES(SERVER_FINAL), &out), KS_ACCEPTED);
    ks_client_release(&c);
    ks_exchange_release(&x);
}
END_TEST

START_TEST(scram__refuses_altered_messages)
{
    static const char *const cases[][3] = {
        {"n,,n=nobody,r=" CLIENT_NONCE, CLIENT_FINAL, "Invalid username or password"},
        {CLIENT_FIRST ",x=y", CLIENT_FINAL, "Invalid username or password"},
        {CLIENT_FIRST, "c=biws,r=" CLIENT_NONCE SERVER_NONCE ",p=", "Invalid username"},
        {CLIENT_FIRST, "c=biws,r=x" CLIENT_NONCE SERVER_NONCE PROOF, "nonce"},
        {CLIENT_FIRST, "c=biws,r=" CLIENT_NONCE SERVER_NONCE, "malformed"},
        {"y,,n=user,r=" CLIENT_NONCE, CLIENT_FINAL, "malformed"},
        {"p=tls-unique,,n=user,r=x", "", "malformed"},
        {"n,,m=x,n=user,r=x", "", "malformed"},
        {"n,,n=us=er,r=x", "", "Invalid username"},
        {"n,a=admin,n=user,r=x", "", "authorization id"},
        {CLIENT_FIRST ",tokenauth=true", "", "Delegation tokens"},
    };
    for (size_t i = 0; i < COUNT(cases); i++)
        check_reason(cases[i][0], serve(KS_SCRAM_SHA_256, kb_view_str(cases[i][0]), cases[i][1]),
                     cases[i][2]);
}
END_TEST

START_TEST(plain__needs_the_exact_password)
{
    ck_assert_ptr_null(serve(KS_PLAIN, BYTES("\0user\0pencil"), ""));
    ck_assert_ptr_null(serve(KS_PLAIN, BYTES("user\0user\0pencil"), ""));
    const char *unknown = serve(KS_PLAIN, BYTES("\0nobody\0pencil"), "");
    ck_assert_str_eq(serve(KS_PLAIN, BYTES("\0user\0penci"), ""), unknown);
    ck_assert_str_eq(serve(KS_PLAIN, BYTES("\0user\0former"), ""), unknown);
    ck_assert_str_eq(serve(KS_PLAIN, BYTES("\0user\0"), ""), unknown);
    check_reason("other id", serve(KS_PLAIN, BYTES("admin\0user\0pencil"), ""), "authorization id");
    check_reason("long", serve(KS_PLAIN, BYTES("\0user\0pencil\0"), ""), "malformed");
    check_reason("short", serve(KS_PLAIN, BYTES("user"), ""), "malformed");
}
END_TEST

static void write_token(const char *header, const char *claims, struct kb_buf *to)
{
    const char *const parts[] = {header, claims};
    for (size_t i = 0; i < COUNT(parts); i++) {
        char *json = kb_strdup(parts[i]);
        for (char *at = json; (at = strchr(at, '\'')) != NULL;)
            *at = '"';
        kb_base64_encode(KB_BASE64_URL, kb_view_str(json), to);
        kb_buf_append_str(to, ".");
        (void)kb_free(json);
    }
}

START_TEST(oauthbearer__finds_the_token)
{
    static const char *const cases[][2] = {
        {"n,,\1auth=Bearer ", NULL},
        {"n,a=user,\1host=h\1auth=bearer ", NULL},
        {"n,a=admin,\1auth=Bearer ", "authorization id"},
        {"n,,\1auth=Basic ", "well-formed"},
        {"n,,auth=Bearer ", "malformed"},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct kb_buf message = {0};
        kb_buf_append_str(&message, cases[i][0]);
        write_token("{'alg':'none'}", "{'sub':'user','exp':2000}", &message);
        kb_buf_append_str(&message, "\1\1");
        check_reason(cases[i][0], serve(KS_OAUTHBEARER, ks_view(&message), ""), cases[i][1]);
        kb_buf_release(&message);
    }
}
END_TEST

START_TEST(oauthbearer__the_client_acknowledges_one_error_challenge)
{
    struct ks_client c = {KS_OAUTHBEARER};
    struct kb_buf out = {0};
    ck_assert_int_eq(ks_client_step(&c, BYTES(KS_INVALID_TOKEN), &out), KS_CONTINUE);
    check_output(&out, "\1");
    ck_assert_int_eq(ks_client_step(&c, BYTES(""), &out), KS_REFUSED);
    ks_client_release(&c);
}
END_TEST

START_TEST(jwt__checks_header_and_claims)
{
    static const char *const cases[][3] = {
        {"{'sub':'u','iss':'idp','aud':'kafka','exp':970.5,'nbf':1030}", NULL},
        {"{'sub':'u','iss':'idp','aud':[1,'x','a'],'exp':2000}", NULL},
        {"{'sub':'u','iss':'idp','aud':'kafka','exp':970}", "expired"},
        {"{'sub':'u','iss':'idp','aud':'kafka','exp':2000,'nbf':1031}", "not valid yet"},
        {"{'sub':'u','iss':'idp','aud':'kafka'}", "expiry"},
        {"{'sub':'u','iss':'idp','aud':'kafka','exp':1e300}", "expiry"},
        {"{'sub':'u','iss':'idp2','aud':'kafka','exp':2000}", "issuer"},
        {"{'sub':'u','iss':'idp','aud':'','exp':2000}", "audience"},
        {"{'sub':'u','iss':'idp','exp':2000}", "audience"},
        {"{'sub':'a\\nb','iss':'idp','aud':'kafka','exp':2000}", "user name"},
        {"{'sub':'admin\\u0000x','iss':'idp','aud':'kafka','exp':2000}", "well-formed"},
        {"{'sub':'u','sub':'admin','iss':'idp','aud':'kafka','exp':2000}", "well-formed"},
        {"{}", "must be signed", "{'alg':'HS256'}"},
        {"{}", "must be signed", "{}"},
        {"{}", "well-formed", "{'alg':'none','crit':['x']}"},
        {"{}", "signing key", "{'alg':'RS256'}"},
    };
    struct ks_jwt_policy policy = {
        .issuer = kb_strdup("idp"), .audiences = kb_strdup("a,kafka,"), .clock_skew_ms = 30000};
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct kb_buf token = {0};
        struct ks_jwt_result result;
        write_token(cases[i][2] != NULL ? cases[i][2] : "{'alg':'none'}", cases[i][0], &token);
        policy.allow_unsigned = false;
        ck_assert_int_ne(ks_jwt_verify(&policy, ks_view(&token), NOW_MS, &result), KS_ACCEPTED);
        policy.allow_unsigned = true;
        (void)ks_jwt_verify(&policy, ks_view(&token), NOW_MS, &result);
        check_reason(cases[i][0], result.why, cases[i][1]);
        kb_buf_release(&token);
    }
    ks_jwt_policy_release(&policy);
}
END_TEST

START_TEST(jwt__reads_all_roles_or_none)
{
    static const struct {
        const char *name, *claims, *roles, *refusal;
    } cases[] = {
        {"g", "'g':['a','b c']", "Role:a\nRole:b c\n"},
        {"g", "'g':'a'", "Role:a\n"},
        {"g", "'g':[]"},
        {"g.h", "'x':1"},
        {"g.h", "'g':{}"},
        {"g.h", "'g':{'h':['nested']},'g.h':['whole']", "Role:whole\n"},
        {"g.my.app.h", "'g':{'my.app':{'h':['a']}}", "Role:a\n"},
        {"g", "'g':['a'],'_claim_names':{'groups':'s'},'hasgroups':true", "Role:a\n"},
        {"groups", "'_claim_names':{'groups':'s'}", NULL, "left the roles out"},
        {"groups", "'hasgroups':true", NULL, "left the roles out"},
        {"g.h", "'g':['a']", NULL, "must be"},
        {"g", "'g':null", NULL, "must be"},
        {"g", "'g':{'a':1}", NULL, "must be"},
        {"g", "'g':['a',['b']]", NULL, "must be"},
        {"g", "'g':['a','']", NULL, "must be"},
        {"g", "'g':['a\\nRole:b']", NULL, "must be"},
        {"g", "'g':['a\\u0000b']", NULL, "well-formed"},
        {"g", "'g':['a'],'g':[]", NULL, "well-formed"},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct ks_jwt_policy policy = {.roles_claim = kb_strdup(cases[i].name),
                                       .allow_unsigned = true};
        char *claims = kb_asprintf("{'sub':'u','exp':2000,%s}", cases[i].claims);
        struct kb_buf token = {0};
        struct ks_jwt_result result;
        write_token("{'alg':'none'}", claims, &token);
        (void)ks_jwt_verify(&policy, ks_view(&token), NOW_MS, &result);
        check_reason(claims, result.why, cases[i].refusal);
        ck_assert_pstr_eq(result.roles, cases[i].roles);
        (void)kb_free(result.roles);
        (void)kb_free(claims);
        kb_buf_release(&token);
        ks_jwt_policy_release(&policy);
    }
}
END_TEST

START_TEST(jwt__id_tokens_and_user_names)
{
    static const struct {
        const char *user_claim, *claims, *refusal, *user;
        bool console_only;
    } cases[] = {
        {"sub", "'aud':'console'", NULL, "s", true},
        {"sub", "'aud':['kafka','console'],'azp':'console'", NULL, "s", true},
        {"sub", "'aud':['kafka','console'],'azp':'app'", NULL, "s"},
        {"sub", "'aud':'console','azp':'app'", "audience", "s"},
        {"sub", "'aud':'console','email':'e','email_verified':false", NULL, "s", true},
        {"name", "'aud':'console','name':'e','email':'e','email_verified':false", "verified", "e"},
        {"name", "'aud':'kafka','name':null", NULL, "s"},
        {"name", "'aud':'kafka','name':7", "user name", ""},
        {"email", "'aud':'kafka','email_verified':false", NULL, "s"},
        {"email", "'aud':'kafka','email':'e'", NULL, "e"},
        {"email", "'aud':'kafka','email':'e','email_verified':'false'", "verified", "e"},
        {"email", "'aud':'console','email':'e'", "verified", "e"},
        {"email", "'aud':'console','email':'e','email_verified':'true'", NULL, "e", true},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct ks_jwt_policy policy = {.audiences = kb_strdup("kafka"),
                                       .subject_claim = kb_strdup(cases[i].user_claim),
                                       .fallback_claim = kb_strdup("sub"),
                                       .console_client = kb_strdup("console"),
                                       .allow_unsigned = true};
        char *claims = kb_asprintf("{'sub':'s','exp':2000,%s}", cases[i].claims);
        struct kb_buf token = {0};
        struct ks_jwt_result result;
        write_token("{'alg':'none'}", claims, &token);
        (void)ks_jwt_verify(&policy, ks_view(&token), NOW_MS, &result);
        check_reason(claims, result.why, cases[i].refusal);
        ck_assert_str_eq(result.subject, cases[i].user);
        ck_assert_int_eq(result.console_only, cases[i].console_only);
        (void)kb_free(claims);
        kb_buf_release(&token);
        ks_jwt_policy_release(&policy);
    }
}
END_TEST

/* With tamper, one digit of the claims is changed. */
static const char *verify_file(const char *name, bool tamper)
{
    char text[4096];
    struct ks_jwt_result result = {0};
    (void)snprintf(text, sizeof(text), SIGNED_TOKENS "/%s", name);
    FILE *f = fopen(text, "re");
    ck_assert_ptr_nonnull(f);
    struct kb_view token = kb_view_of(text, fread(text, 1, sizeof(text), f));
    (void)fclose(f);
    struct ks_jwt_policy policy = {.keys = ks_jwks_parse(ks_next_field(&token, '\n'), &result.why),
                                   .audiences = kb_strdup("kafka")};
    if (tamper)
        ((char *)memchr(token.data, '.', token.size))[1]++;
    if (policy.keys != NULL)
        (void)ks_jwt_verify(&policy, token, NOW_MS, &result);
    ks_jwt_policy_release(&policy);
    return result.why;
}

START_TEST(jwt__verifies_every_algorithm)
{
    static const char *const names[] = {"RS256", "RS384", "RS512", "PS256", "PS384",
                                        "PS512", "ES256", "ES384", "ES512", "EdDSA"};
    for (size_t i = 0; i < COUNT(names); i++) {
        check_reason(names[i], verify_file(names[i], false), NULL);
        check_reason(names[i], verify_file(names[i], true), "signature is invalid");
    }
    check_reason("short", verify_file("short-rsa-key", false), "signing key is not");
    check_reason("use", verify_file("encryption-key", false), "signing key is not");
    check_reason("alg", verify_file("key-for-other-algorithm", false), "signing key is not");
    check_reason("no keys", verify_file("unsigned", false), "not a JSON object");
}
END_TEST

START_TEST(jaas__reads_sections_comments_and_escapes)
{
    struct ks_jaas j;
    ck_assert(ks_jaas_parse(KS_JAAS_FILE,
                            BYTES("\xef\xbb\xbf// users\r\nKafkaServer { /* a\n */ a.B Required\n"
                                  " user_a-b.c = \"x\\\"\\\\;//\\t\\101\\344\" q='it\"s' n=1 n=2;\n"
                                  " c.D optional; };\n # unused\nEmpty {};"),
                            &j));
    ck_assert_str_eq(j.entries->section, "KafkaServer");
    ck_assert_str_eq(j.entries->module, "a.B");
    ck_assert_str_eq(ks_jaas_option(j.entries, "user_a-b.c"), "x\"\\;//\tA\xc3\xa4");
    ck_assert_str_eq(ks_jaas_option(j.entries, "q"), "it\"s");
    ck_assert_str_eq(ks_jaas_option(j.entries, "n"), "2");
    ck_assert_str_eq(j.entries->next->module, "c.D");
    ck_assert_ptr_null(j.entries->next->next);
    ks_jaas_release(&j);
    char *path = ks_jaas_path("-Xmx1g -Djava.security.auth.login.config==/a/b.conf -Dx=y");
    ck_assert_str_eq(path, "/a/b.conf");
    ck_assert_ptr_null(ks_jaas_path("-Xmx1g"));
    (void)kb_free(path);
}
END_TEST

START_TEST(jaas__explains_mistakes)
{
    static const char *const cases[][2] = {
        {"\n", "class name"},
        {"\nM a=\"b\";", "'required'"},
        {"M required\r\na=\"b\"", "expected ';'"},
        {"M required\na=\"b;\n", "not closed"},
        {"M required\na=b#c\n;", "double quotes"},
        {"M required\ra;", "expected '='"},
        {"M required\na=\"\\0\";", "escape"},
        {"M required;\n/* ", "comment"},
        {"M required\na=\xe2\x80\x9cx\xe2\x80\x9d;", "typographic"},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct ks_jaas j;
        ck_assert(!ks_jaas_parse(KS_JAAS_INLINE, kb_view_str(cases[i][0]), &j));
        check_reason(cases[i][0], j.error, cases[i][1]);
        ck_assert_uint_eq(j.line, 2);
        ks_jaas_release(&j);
    }
}
END_TEST

UNIT_MAIN("sasl", scram__both_sides_reproduce_the_rfc, scram__refuses_altered_messages,
          plain__needs_the_exact_password, oauthbearer__finds_the_token,
          oauthbearer__the_client_acknowledges_one_error_challenge, jwt__checks_header_and_claims,
          jwt__id_tokens_and_user_names, jwt__reads_all_roles_or_none,
          jwt__verifies_every_algorithm, jaas__reads_sections_comments_and_escapes,
          jaas__explains_mistakes)
