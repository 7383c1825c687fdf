/* Subjects, principal mapping rules and the images' conventions. tests/security has the handshakes.
 */
#include <openssl/x509.h>

#include "broker/tls/certificate.h"
#include "broker/tls/jvm.h"
#include "broker/tls/principal.h"
#include "tests/unit/server/setup.h"

#define TLS CONTAINER "KAFKA_LISTENERS=SSL://:9092|"

static void check_mapping(const char *text, const char *subject, const char *expected)
{
    char *why = NULL;
    struct tls_rules *rules = tls_rules_parse(text, &why);
    ck_assert_pstr_eq(why, NULL);
    char *name = tls_rules_apply(rules, subject);
    ck_assert_pstr_eq(name, expected);
    (void)kb_free(name);
    (void)tls_rules_free(rules);
}

START_TEST(rules__first_full_match_decides)
{
    const char *rules =
        "RULE:^CN=(.*?),OU=Apps.*$/$1/L,\n RULE:^CN=(\\w{1,3}),O=(.*)/$1@$2/U, DEFAULT";
    check_mapping(rules, "CN=Ärger,OU=Apps,OU=Apps", "ärger");
    check_mapping(rules, "CN=bob,O=x", "BOB@X");
    check_mapping(rules, "CN=carol,O=x", "CN=carol,O=x");
    check_mapping("", "CN=a", "CN=a");
    check_mapping("RULE:CN=a/b/", "CN=ab", NULL);
    check_mapping("RULE:CN=a\\/(?<rest>.*)/${rest}\\/\\$1/", "CN=a/b", "b/$1");
    check_mapping("RULE:CN=(a)(b)?/$10$2$3/", "CN=a", "a0$3");
}
END_TEST

/* The names are those of Kafka 4.4's SslPrincipalMapper. */
START_TEST(rules__give_kafkas_names)
{
    static const char *const cases[][3] = {
        {"RULE:^CN=([\\w-.]+).*$/$1/", "CN=App-1.x,O=a", "App-1.x"},
        {"RULE:^CN=(\\p{Alnum}+).*$/$1/", "CN=App1ä", "App1"},
        {"RULE:^CN=(\\p{Lower}+).*$/$1/", "CN=abä", "ab"},
        {"RULE:^CN=(\\p{IsLatin}+\\P{L}).*$/$1/", "CN=äb-c", "äb-"},
        {"RULE:^CN=(.*?)(,.*)?/$1/L", "CN=App-1", "app-1"},
        {"RULE:^CN=([\\w&&[^0-9]]+).*$/$1/,DEFAULT", "CN=App-1", "App"},
        {"RULE:^CN=([^a[0-9]]+).*$/$1/,DEFAULT", "CN=xy1", "xy"},
        {"RULE:^CN=([[:alpha:]]+).*$/$1/", "CN=halt", "hal"},
        {"RULE:(?i)^cn=(ä|[a-c]+).*/$1/,DEFAULT", "CN=aBCd", "aBC"},
        {"RULE:(?i)^cn=(ä).*/$1/,DEFAULT", "CN=Ä", "CN=Ä"},
        {"RULE:(?iu)^cn=(ä).*/$1/,DEFAULT", "CN=Ä", "Ä"},
        {"RULE:(?x) ^CN = ( [a b]+ ) .* # name/$1/", "CN=ab c", "ab"},
        {"RULE:^CN=\\Qa.\\E\\u00e4\\0101(.)\\1$/$1/", "CN=a.äAxx", "x"},
        {"RULE:(.*?)/<$1>/", "ab", "<>a<>b<>"},
        {"RULE:^CN=(.*)$/$1/U", "CN=straße ıς", "STRASSE IΣ"},
        {"RULE:^CN=(.*)$/$1/L", "CN=ΣΟΦΟΣ İ", "σοφος i̇"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        check_mapping(cases[i][0], cases[i][1], cases[i][2]);
    check_mapping("RULE:^CN=(.*)$/$1/U,DEFAULT", "CN=\ufb01", NULL); /* Kafka gives FI */
}
END_TEST

START_TEST(rules__that_kafka_refuses_work_with_a_warning)
{
    const char *const foreign[] = {"RULE:^CN=(?P<name>.*)/$1/", "RULE:^CN=(\\p{Latin}+)/$1/",
                                   "RULE:^CN=(b)x{,2}|CN=(a)/$2/"};
    for (size_t i = 0; i < sizeof(foreign) / sizeof(foreign[0]); i++) {
        char *why = NULL;
        struct tls_rules *rules = tls_rules_parse(foreign[i], &why);
        ck_assert_ptr_nonnull(strstr(tls_rules_warning(rules), "rule 1 is not valid in Kafka"));
        check_mapping(foreign[i], "CN=a", "a");
        (void)tls_rules_free(rules);
    }
}
END_TEST

START_TEST(jvm__chooses_the_proxy_as_java_does)
{
    static const char *const cases[][4] = {
        {"-Xmx1g", "http", "idp", NULL},
        {"-Xmx1g", "http", "127.0.0.1", ""},
        {"-Dhttp.proxyHost=a -Dhttp.proxyHost=p", "http", "idp", "http://p:80"},
        {"-Dhttp.proxyHost=p", "https", "idp", NULL},
        {"'-Dhttps.proxyHost=::1' -Dhttps.proxyPort=8", "https", "idp", "http://[::1]:8"},
        {"-Dhttp.proxyHost=p -Dhttp.nonProxyHosts=\"a|*.Corp\"", "http", "idp.corp", ""},
        {"-Dhttp.proxyHost=p -Dhttp.nonProxyHosts=idp", "http", "idp2", "http://p:80"},
        {"-Dhttp.proxyHost=p -Dhttp.nonProxyHosts=", "http", "localhost", "http://p:80"},
        {"-DsocksProxyHost=s", "https", "idp", "socks5h://s:1080"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char *proxy = tls_jvm_proxy(cases[i][0], cases[i][1], cases[i][2]);
        ck_assert_pstr_eq(proxy, cases[i][3]);
        (void)kb_free(proxy);
    }
}
END_TEST

START_TEST(rules__give_no_unusable_name)
{
    char *subject = kb_asprintf("%0*d", TLS_PRINCIPAL_SIZE_MAX + 1, 0);
    check_mapping("DEFAULT", subject + 1, subject + 1);
    check_mapping("DEFAULT", subject, NULL);
    check_mapping("RULE:^(.*)/$1/,RULE:^.*/other/", subject, NULL);
    check_mapping("RULE:^(0+)+\\D/x/,DEFAULT", subject + 900, NULL); /* too many steps */
    check_mapping("RULE:^.*//", "CN=a", NULL);
    check_mapping("RULE:^.*/a\nb/", "CN=a", NULL);
    (void)kb_free(subject);
}
END_TEST

START_TEST(rules__malformed_ones_are_named)
{
    const char *const bad[] = {"default",   "DEFAULTS",         "RULE:a",
                               "RULE:a/b",  "RULE:a/b\\",       "RULE:a/b/X",
                               "RULE:[/b/", "RULE:(?U)\\w+/b/", "RULE:\\p{InGreek}/b/"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        char *why = NULL;
        ck_assert_ptr_null(tls_rules_parse(bad[i], &why));
        ck_assert_ptr_nonnull(strstr(why, "rule 1"));
        (void)kb_free(why);
    }
}
END_TEST

START_TEST(subject__is_printed_as_in_java)
{
    static const struct {
        const char *type;
        const char *value;
        int set;
    } parts[] = {{"DC", "org", 0},
                 {"street", " a,b=c# ", 0},
                 {"CN", "Zoë\n", 0},
                 {"UID", "1234567", -1},
                 {"emailAddress", "a@b", 0}};
    X509 *certificate = X509_new();
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
        ck_assert(X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), parts[i].type,
                                             MBSTRING_UTF8, (const uint8_t *)parts[i].value, -1, -1,
                                             parts[i].set));
    char *subject = tls_certificate_subject(certificate);
    ck_assert_str_eq(
        subject,
        "1.2.840.113549.1.9.1=#1603614062,CN=Zoë\\0a+UID=1234567,STREET=\\ a\\,b\\=c\\#\\ ,DC=org");
    (void)kb_free(subject);
    X509_free(certificate);
}
END_TEST

/* Stores are opened outside the setup's root, so the error shows which path was chosen. */
START_TEST(stores__are_found_as_in_the_images)
{
    CHECK_SETUP(TLS "KAFKA_SSL_KEYSTORE_FILENAME=k.jks|KAFKA_SSL_KEY_CREDENTIALS=pw",
                .files = "etc/kafka/secrets/pw=secret\n",
                .expect = "error|cannot load /etc/kafka/secrets/k.jks");
    CHECK_SETUP(TLS "KAFKA_SSL_KEY_CREDENTIALS=pw", .files = "etc/kafka/secrets/pw=a\nb\n",
                .expect = "error: ssl.key.credentials|only line");
    CHECK_SETUP(TLS, .files = "bitnami/kafka/config/certs/kafka.keystore.jks=x",
                .expect = "error|cannot load /bitnami/kafka/config/certs/kafka.keystore.jks");
    check_env("KAFKA_SSL_KEY_CREDENTIALS=not-mounted", "node 1;");
    check_env(
        "KAFKA_LISTENERS=A-B_C://"
        ":1|KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A-B_C:SSL|KAFKA_SSL_KEYSTORE_LOCATION=/plain|"
        "KAFKA_LISTENER_NAME_A_B_C_SSL_KEYSTORE_LOCATION=/own",
        "error|cannot load /own");
}
END_TEST

UNIT_MAIN("tls", rules__first_full_match_decides, rules__give_kafkas_names,
          rules__that_kafka_refuses_work_with_a_warning, jvm__chooses_the_proxy_as_java_does,
          rules__give_no_unusable_name, rules__malformed_ones_are_named,
          subject__is_printed_as_in_java, stores__are_found_as_in_the_images)
