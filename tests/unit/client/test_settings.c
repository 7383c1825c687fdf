/* Client properties and addresses, as users write them. */
#include "proto/base/address.h"
#include "proto/client/settings.h"
#include "tests/unit/unit.h"

#define JAAS "security.protocol=sasl_ssl\nsasl.jaas.config=M required username=u password=hunter2"

static struct kcl_settings s;

static char *load(const char *text)
{
    kcl_settings_init(&s);
    char *why = kcl_settings_parse(&s, kb_view_str(text));
    if (why == NULL)
        why = kcl_settings_check_protocol(&s);
    return why != NULL ? why : kcl_settings_read_sasl(&s);
}

static void expect_problem(char *why, const char *part)
{
    ck_assert_msg(why != NULL && strstr(why, part) != NULL, "%s: %s", part,
                  why != NULL ? why : "none");
    ck_assert_ptr_null(strstr(why, "hunter2"));
    (void)kb_free(why);
}

START_TEST(credentials__come_from_their_keys_before_jaas)
{
    ck_assert_pstr_eq(load("\xef\xbb\xbf" JAAS ";\r\nsasl.username=v\r\nsasl.password=\r\n"), NULL);
    ck_assert(kcl_settings_have_tls(&s) && kcl_settings_have_sasl(&s));
    ck_assert_str_eq(kcl_settings_user(&s), "v");
    ck_assert_str_eq(kcl_settings_secret(&s), "hunter2");
    kcl_settings_set(&s, "sasl.username", NULL);
    ck_assert_str_eq(kcl_settings_user(&s), "u");
    kcl_settings_release(&s);
}
END_TEST

START_TEST(problems__quote_no_value)
{
    static const char *const cases[][2] = {
        {"ssl.key.password=hunter2", "set security.protocol"},
        {"security.protocol=hunter2", "set security.protocol"},
        {"\na=\\uhunter2", "line 2"},
        {JAAS, "expected ';'"},
        {JAAS "; N required;", "exactly one"},
        {JAAS " tokenauth=TRUE;", "delegation tokens"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        expect_problem(load(cases[i][0]), cases[i][1]);
        expect_problem(kcl_settings_parse(&s, kb_view_of("a\0", 2)), "UTF-16");
        kcl_settings_release(&s);
    }
}
END_TEST

START_TEST(set_token__trims_it_and_keeps_the_last_valid_one)
{
    ck_assert_pstr_eq(load("group.id=g\nssl.key.password="), NULL);
    ck_assert_pstr_eq(kcl_settings_set_token(&s, kb_view_str("\xef\xbb\xbf x.y.z\r\n")), NULL);
    expect_problem(kcl_settings_set_token(&s, kb_view_str("Bearer hunter2")), "one line");
    expect_problem(kcl_settings_set_token(&s, kb_view_str("\n")), "one line");
    ck_assert_str_eq(kcl_settings_get(&s, KCL_TOKEN_KEY), "x.y.z");
    kcl_settings_release(&s);
}
END_TEST

START_TEST(address_parse__splits_at_the_last_colon_outside_brackets)
{
    static const struct {
        const char *text, *host;
        int32_t port;
    } cases[] = {{"a:65535", "a", 65535},
                 {"a", "a", KB_NO_PORT},
                 {":0", "", 0},
                 {"[::1]:2", "::1", 2},
                 {"[::1]", "::1", KB_NO_PORT},
                 {"::1:2", "::1", 2},
                 {"a:"},
                 {"a:65536"},
                 {"a:+1"},
                 {"a:99999999999"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct kb_address a = {0};
        ck_assert_int_eq(kb_address_parse(kb_view_str(cases[i].text), &a), cases[i].host != NULL);
        ck_assert(cases[i].host == NULL || kb_view_equal(a.host, kb_view_str(cases[i].host)));
        ck_assert_int_eq(a.port, cases[i].port);
    }
}
END_TEST

START_TEST(alias__yields_to_the_keys_of_java)
{
    ck_assert_pstr_eq(load("security.protocol=SSL\nssl.ca.location=ca\nssl.truststore.location="),
                      NULL);
    ck_assert_pstr_eq(kcl_settings_get(&s, "ssl.truststore.location"), "ca");
    expect_problem(kcl_settings_respell(&s, kb_strdup("bad ssl.truststore.location: x")),
                   "bad ssl.ca.location: x");
    kcl_settings_set(&s, "ssl.truststore.certificates", "text");
    ck_assert_pstr_eq(kcl_settings_get(&s, "ssl.truststore.location"), NULL);
    kcl_settings_set(&s, "ssl.truststore.location", "store");
    ck_assert_pstr_eq(kcl_settings_get(&s, "ssl.truststore.location"), "store");
    kcl_settings_release(&s);
}
END_TEST

START_TEST(add_ignored__names_unknown_keys_and_one_of_each_prefix)
{
    static const char *const cases[][2] = {
        {"group.id=g\nssl.keystore.type=PEM\nssl.ca.pem=x\nssl.other=\nopenssl.path=x", "no"},
        {"sasl.login.class=a.B\nenable.ssl.certificate.verification=false",
         ("no. These keys are ignored: sasl.login.class, enable.ssl.certificate.verification")},
        {"A.security.protocol=SSL\nA.ssl.key.password=x\nB.consumer.sasl.mechanism=PLAIN",
         ("no. These keys are ignored: A.security.protocol, B.consumer.sasl.mechanism. Remove the "
          "prefix from all keys that should apply")},
        {"ssl.a=1\nssl.b=1\nssl.c=1\nssl.d=1", "no. These keys are ignored: ssl.a, ssl.b, ssl.c"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        (void)kb_free(load(cases[i][0]));
        char *why = kcl_settings_add_ignored(&s, kb_strdup("no"));
        ck_assert_str_eq(why, cases[i][1]);
        (void)kb_free(why);
        kcl_settings_release(&s);
    }
}
END_TEST

UNIT_MAIN("client_settings", alias__yields_to_the_keys_of_java,
          add_ignored__names_unknown_keys_and_one_of_each_prefix,
          credentials__come_from_their_keys_before_jaas, problems__quote_no_value,
          set_token__trims_it_and_keeps_the_last_valid_one,
          address_parse__splits_at_the_last_colon_outside_brackets)
