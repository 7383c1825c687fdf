/* What happens to a value before it is checked: config providers and backslashes. And which values
 * and lines messages may show. */
#include <unistd.h>

#include "broker/node/base/sasl.h"
#include "tests/unit/server/setup.h"

#define PACKAGE "org.apache.kafka.common.config.provider."
#define PROVIDERS                                                                                  \
    "f=config.providers=env, file,dir\n"                                                           \
    "config.providers.env.class=" PACKAGE "EnvVarConfigProvider\n"                                 \
    "config.providers.file.class=" PACKAGE "FileConfigProvider\n"                                  \
    "config.providers.dir.class=" PACKAGE "DirectoryConfigProvider\n"
#define SASL "listeners=SASL_PLAINTEXT://:1\nsasl.enabled.mechanisms=PLAIN\n"
#define SASL_ENV "KAFKA_LISTENERS=SASL_PLAINTEXT://:1|KAFKA_SASL_ENABLED_MECHANISMS=PLAIN|"
#define PLAIN "org.apache.kafka.common.security.plain.PlainLoginModule required"
#define AUTHORIZER "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
#define HAS_DATA "|d/kvorum.state=|d/kvorum.settings="

/* The file f has the three providers and then `lines`, which may go on with further files. */
static void check_providers(const char *env, const char *lines, const char *expect)
{
    char *files = kb_asprintf(PROVIDERS "%s", lines);
    CHECK_SETUP(.env = env, .args = "f", .files = files, .expect = expect);
    (void)kb_free(files);
}

START_TEST(providers__expand_variables_files_and_directories)
{
    check_providers("ZONE=eu-1", "broker.rack=${env:ZONE}", "[broker.rack=eu-1]|!warning");
    check_providers("N=7|H=b", "node.id=${env:N}\nadvertised.listeners=A://${env:H}${env:N}:1",
                    "node 7;|as b7:1;");
    check_providers("", "broker.rack=${file:/s/p:a:b}|s/p=a\\:b=old\r\na\\:b = r\\u00e9 \r\nx=y",
                    "[broker.rack=r\xc3\xa9]");
    check_providers("", "broker.rack=<${dir:/s:rack}>|s/rack=\xef\xbb\xbfr1\r\n",
                    "[broker.rack=<r1>]");
    check_providers("A=${env:B}|B=x", "broker.rack=${env:A}", "[broker.rack=${env:B}]|!warning");
    check_providers("EMPTY=", "broker.rack=${env:EMPTY}", "[broker.rack=]");
    check_providers("", "log.dirs=${dir:/s:data}|s/data=/mnt/a\n", "data /mnt/a;");
    check_env("KAFKA_CONFIG_PROVIDERS=my_Env|KAFKA_CONFIG_PROVIDERS_MY_ENV_CLASS=" PACKAGE
              "EnvVarConfigProvider|KAFKA_BROKER_RACK=${my_Env:Z}|Z=z",
              "[broker.rack=z]|!warning");
}
END_TEST

START_TEST(providers__name_what_is_missing)
{
    check_providers("", "broker.rack=${env:ZONE}", "error: f:5: broker.rack|ZONE is not set");
    check_providers("Z=z", "broker.rack=${env:Z:-a}", "error|without a default");
    check_providers("", "broker.rack=${file:/p:k}", "error|cannot read /p");
    check_providers("", "broker.rack=${file:/p:k}|p=other=1", "error|/p has no line k=VALUE");
    check_providers("", "broker.rack=${file:/p:k}|p=k=1\nx=\\u12", "error|/p:2 has a malformed");
    check_providers("", "broker.rack=${file:k}", "error|names no file");
    check_providers("", "num.partitions=${env:N}", "error|N is not set|!whole number");
    check_providers("", "broker.rack=${vault:a:b}", "error|config.providers lists");
    check_file("config.providers=v\nconfig.providers.v.class=x.Vault\nbroker.rack=${v:a:b}",
               "error|not one of Kafka's own");
    check_file("config.providers=v\nbroker.rack=${v:a:b}", "error|v.class is not set");
    check_env("KAFKA_BROKER_RACK=${ZONE}", "error: KAFKA_BROKER_RACK|not expanded");
    check_file("super.users=User:${A}\nauthorizer.class.name=" AUTHORIZER, "error|not expanded");
    check_providers("", SASL "client.users=a\nclient.passwords=${env:P}\nlog.dirs=d" HAS_DATA,
                    "error|P is not set");
    check_providers("", "listeners=SSL://:1\nlistener.name.ssl.ssl.keystore.location=${env:K}",
                    "error|K is not set");
}
END_TEST

#define ONLY_S "config.providers.dir.param.allowed.paths=/s\n"

START_TEST(providers__keep_to_their_allowlists)
{
    check_providers("", ONLY_S "broker.rack=${dir:/s/t:a}|s/t/a=r", "[broker.rack=r]|!warning");
    check_providers("", ONLY_S "broker.rack=${dir:/st:a}|s/a=r|st/a=r", "error|is outside");
    check_providers("", ONLY_S "broker.rack=${dir:/s/../t:a}|s/a=r|t/a=r", "error|is outside");
    check_providers("", ONLY_S "broker.rack=${dir:/s:../t/a}|s/a=r|t/a=r", "error|without a slash");
    check_providers("", ONLY_S "broker.rack=${dir:/t:a}|t/a=r", "error|is outside");
    check_providers("", ONLY_S, "warning|lists /s, which is not");
    check_providers("",
                    "config.providers.file.param.allowed.paths=/x, /p\n"
                    "broker.rack=${file:/p:k}|p=k=r|x=",
                    "[broker.rack=r]|!warning");
    static const char pattern[] = "config.providers.env.param.allowlist.pattern=(?!K_SECRET)K_.\n"
                                  "broker.rack=${env:%s}";
    static const char *const names[] = {"K_A", "K_AB", "XK_A", "K_SECRET"};
    for (size_t i = 0; i < 4; i++) {
        char *lines = kb_asprintf(pattern, names[i]);
        check_providers("K_A=r|K_AB=r|XK_A=r|K_SECRET=r", lines,
                        i == 0 ? "[broker.rack=r]" : "error|does not match");
        (void)kb_free(lines);
    }
    check_providers("A=r", "config.providers.env.param.allowlist.pattern=(\nbroker.rack=${env:A}",
                    "error|does not match");
}
END_TEST

START_TEST(providers__do_not_follow_a_link_out_of_the_allowed_paths)
{
    char root[] = "/tmp/kvorum-link-XXXXXX";
    static const char text[] = PROVIDERS "config.providers.file.param.allowed.paths=/s\n"
                                         "broker.rack=${file:/s/link:k}";
    struct srv_config c;
    ck_assert_ptr_nonnull(mkdtemp(root));
    setup_each("s/a=|p=k=r", root, setup_file);
    char *link = kb_asprintf("%s/s/link", root);
    ck_assert_int_eq(symlink("../p", link), 0);
    srv_config_init(&c);
    c.host = &(const struct srv_host){.root = root, .name = "h"};
    srv_config_load_text(&c, "f", text + 2, strlen(text + 2));
    srv_config_finish(&c);
    setup_remove(root);
    ck_assert_uint_eq(c.errors_count, 1);
    ck_assert_ptr_nonnull(strstr(c.errors[0], "is outside"));
    srv_config_release(&c);
    (void)kb_free(link);
}
END_TEST

START_TEST(placeholders__do_not_stop_a_setup_that_worked)
{
    check_file(SASL "client.users=a\nclient.passwords=p${x:y}w", "node 1;|!placeholder");
    check_file(SASL "client.users=a\nclient.passwords=${PW}", "used as written");
    check_file("ssl.principal.mapping.rules=RULE:CN=(?<n>.*)/${n}/", "!warning");
    check_file("sasl.kerberos.principal.to.local.rules=RULE:[1:$1]s/(?<n>.*)/${n}/", "!warning");
    check_file(SASL "client.users=a\nclient.passwords=pw\n"
                    "sasl.kerberos.principal.to.local.rules=RULE:[1:$1]s/(?<n>.*)/${n}/",
               "node 1;|!placeholder");
    check_file("cluster.id=${CLUSTER_ID}", "used as written");
    check_file("config.providers=v\nconfig.providers.v.class=x.Vault", "v cannot be used");
    check_providers("", "ssl.keystore.password=${env:P}\nsasl.jaas.config=${env:J}",
                    "P is not set");
    check_providers("", "metric.reporters=${env:R}\nsuper.users=${env:U}", "node 1;");
    check_file("log.dirs=/a\nlog.dir=${D}\nlisteners=A://:1\nhost.name=${H}", "data /a;");
    check_providers("", "broker.rack=${env:ZONE}\nlog.dirs=d" HAS_DATA, "used as written");
    check_providers("ID=abc",
                    "cluster.id=${env:ID}\nlog.dirs=d" HAS_DATA
                    "|d/meta.properties=cluster.id=${env:ID}\n",
                    "[cluster.id=${env:ID}]|placeholder itself");
}
END_TEST

START_TEST(providers__results_are_not_shown)
{
    static const char *const lines[] = {
        "num.partitions=${env:S}",
        "compression.type=${env:S}",
        "log.preallocate=${env:S}",
        "listeners=${env:S}",
        "cluster.id=${env:S}",
        "log.dirs=${env:S},${env:S}",
        "controller.quorum.voters=${env:S}",
        "create.topic.policy.class.name=${env:S}",
    };
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
        check_providers("S=hunter2, swordfish", lines[i], "error|${env:S}|!hunter2|!swordfish");
}
END_TEST

static void finish_env(struct srv_config *c, const char *list)
{
    char *environment[SETUP_WORDS_MAX];
    char *copy = kb_strdup(list);
    (void)setup_split(copy, environment);
    srv_config_init(c);
    srv_config_load_env(c, environment);
    srv_config_finish(c);
    ck_assert_msg(c->errors_count == 0, "%s", c->errors_count > 0 ? c->errors[0] : "");
    (void)kb_free(copy);
}

static void check_password(const char *options, const char *password)
{
    struct srv_config c;
    char *env = kb_asprintf(
        SASL_ENV "KAFKA_LISTENER_NAME_SASL_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG=" PLAIN " %s", options);
    finish_env(&c, env);
    struct ks_exchange x = {.server = &c.sasl->listeners->server, .mechanism = KS_PLAIN};
    struct kb_buf message = {0};
    struct kb_buf reply = {0};
    kb_buf_printf(&message, "%ca%c%s", 0, 0, password);
    ck_assert_int_eq(ks_exchange_step(&x, ks_view(&message), 0, &reply), KS_ACCEPTED);
    ks_exchange_release(&x);
    kb_buf_release(&message);
    kb_buf_release(&reply);
    srv_config_release(&c);
    (void)kb_free(env);
}

START_TEST(backslashes__in_variables_are_escapes_where_nothing_else_works)
{
    check_password("\\ user_a=\"b\" ;", "b");
    check_password("\\\n   user_a=\"b\" \\\r\n user_c=\"d\";", "b");
    check_password("user_a\\=\\\"b\\\";", "b");
    check_password("\\ user_a=\"b\\\\\\\\c\";", "b\\c");
    check_env("KAFKA_LISTENERS=A\\://h\\:1", "A h:1|!warning");
    check_env("KAFKA_SUPER_USERS=User:CN\\=a,OU\\=b", "[super.users=User:CN=a,OU=b]");
    check_env("KAFKA_SUPER_USERS=Role\\:ops", "[super.users=Role:ops]");
    check_env("KAFKA_SSL_PRINCIPAL_MAPPING_RULES=RULE:CN=(\\\\w+)/$1/", "RULE:CN=(\\w+)/$1/]");
    check_env("KAFKA_LISTENERS=A\\://h\\:1|KAFKA_NUM_PARTITIONS=x", "error|num.partitions|!listen");
}
END_TEST

START_TEST(backslashes__that_work_as_written_stay)
{
    check_password("user_a=\"b\\\\c\";", "b\\c");
    check_env("KAFKA_SSL_KEYSTORE_PASSWORD=a\\nb", "password=a\\nb]|used as written");
    check_env("KAFKA_SUPER_USERS=User:DOM\\nancy;User:CN=Doe\\, J\\=",
              "=User:DOM\\nancy;User:CN=Doe\\, J\\=]");
    check_env("KAFKA_SSL_PRINCIPAL_MAPPING_RULES=RULE:CN=(\\w+)\\\\,.*/$1/", "(\\w+)\\\\,.*/");
}
END_TEST

START_TEST(secrets__no_line_of_one_is_shown)
{
    static const char key[] = "-----BEGIN PRIVATE KEY-----\nMIIEvQIBADANBg+kqhki/G9w0BAQEFAASC\n"
                              "Zm9vYmFy==\n-----END PRIVATE KEY-----\nnum.partitons=3\nmy.key=1";
    static const char *const before[] = {"ssl.keystore.key=", "listener.name.a.ssl.keystore.key=",
                                         "#ssl.keystore.key=", "ssl.keystore.key=\n"};
    for (size_t i = 0; i < sizeof(before) / sizeof(before[0]); i++) {
        char *text = kb_asprintf("%s%s", before[i], key);
        check_file(text, "f:3: this line|!key MIIE|!Zm9v|!-END|Did you mean num.partitions?");
        (void)kb_free(text);
    }
    check_file("ssl.key.password=\nhunter.two\nnode.id=1\nmy.key=1", "!hunter|unknown key my.key");
    check_file("num.partitions=3\\\nssl.key.password=hunter2", "error|password=[hidden]|!hunter2");
    check_file("listeners=A://:1,\\\nclient.passwords=hunter2,b", "error|!hunter2");
    CHECK_SETUP(.args = "--set|ssl.key.password:hunter2", .expect = "error|!hunter2");
    CHECK_SETUP(.args = "--password=hunter2", .expect = "error|--password|!hunter2");
}
END_TEST

START_TEST(unknown_keys__that_lack_a_word_get_a_suggestion)
{
    struct srv_config c;
    check_file("group.rebalance.delay.ms=1", "Did you mean group.initial.rebalance.delay.ms?");
    check_file("num.replica.alter.log.dirs.threads=2", "!unknown key|have no effect");
    check_file("quorum.voters=1@a:1", "Did you mean controller.quorum.voters?");
    finish_env(&c, "KAFKA_CFG_AUTHORIZER_CLASS=" AUTHORIZER);
    ck_assert_uint_eq(c.notices_count, 1);
    ck_assert_ptr_nonnull(strstr(c.notices[0], "Did you mean authorizer.class.name?"));
    srv_config_release(&c);
}
END_TEST

START_TEST(files__as_other_programs_save_them_get_a_hint)
{
    check_file("delete.topic.enable=\"true\"", "error|Quotes are part");
    check_file("log.cleaner.min.cleanable.ratio=0.5 # half", "error|A comment needs");
    check_file("ssl.key.password=caf\xe9", "f:1: the value of ssl.key.password is not UTF-8");
    check_providers("", "listener.name.a.sasl.jaas.config=${file:/p:k}|p=k=\xe9", "is not UTF-8");
    check_file("# caf\xe9\nssl.key.password=caf\xc3\xa9", "!UTF-8");
}
END_TEST

START_TEST(listed_users__are_created_by_a_separate_controller)
{
    struct srv_config c;
    finish_env(&c, "KAFKA_CFG_NODE_ID=1|KAFKA_CFG_PROCESS_ROLES=controller|"
                   "KAFKA_CFG_LISTENERS=CONTROLLER://:1|KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@c:1|"
                   "KAFKA_CLIENT_USERS=a,b|KAFKA_CLIENT_PASSWORDS=x,y");
    ck_assert_uint_eq(c.sasl->initial_count, 4); /* two mechanisms each */
    srv_config_release(&c);
}
END_TEST

START_TEST(log_dirs__empty_entries_are_skipped)
{
    check_file("log.dirs=/a,", "data /a;");
    check_file("log.dir=, /a ,", "data /a;");
    check_file("log.dirs=,", "error|is empty");
    check_file("log.dirs=/a,,/b", "data /a;");
}
END_TEST

UNIT_MAIN("config_values", providers__expand_variables_files_and_directories,
          providers__name_what_is_missing, providers__keep_to_their_allowlists,
          providers__do_not_follow_a_link_out_of_the_allowed_paths,
          placeholders__do_not_stop_a_setup_that_worked, providers__results_are_not_shown,
          backslashes__in_variables_are_escapes_where_nothing_else_works,
          backslashes__that_work_as_written_stay, secrets__no_line_of_one_is_shown,
          unknown_keys__that_lack_a_word_get_a_suggestion,
          files__as_other_programs_save_them_get_a_hint,
          listed_users__are_created_by_a_separate_controller, log_dirs__empty_entries_are_skipped)
