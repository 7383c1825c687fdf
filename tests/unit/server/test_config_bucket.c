/* The bucket's settings. Nothing is contacted. */
#include "broker/server/config/bucket_setting.h"
#include "broker/server/server.h"
#include "coordinator/metadata/config/settings.h"
#include "tests/unit/server/setup.h"

#define S3 "rsm.config.storage.s3.bucket.name=b\n"
#define S3_ENV "KAFKA_RSM_CONFIG_STORAGE_S3_BUCKET_NAME=b|"

START_TEST(settings__that_cannot_work_are_refused)
{
    check_file("remote.log.storage.system.enable=true", "error: f:1|needs a bucket");
    check_file("kvorum.backup.interval.ms=1000", "error: f:1|needs a bucket");
    check_file(S3 "kvorum.bucket.dir=/b", "error|one bucket");
    check_file("kvorum.bucket.dir=s3://b", "error|must be a path");
    check_file("log.dirs=/d\nkvorum.bucket.dir=/d/b", "error|inside the data directory");
    check_file("rsm.config.storage.s3.bucket.name=s3://b/c", "error|only the bucket's name");
    check_file(S3 "rsm.config.key.prefix=../x", "error|relative path");
    check_file(S3 "rsm.config.storage.s3.region=a/b", "error|such as eu-west-1");
    check_file(S3 "rsm.config.storage.s3.endpoint.url=localhost:9000", "error|https://HOST");
    check_file(S3 "rsm.config.storage.s3.endpoint.url=http://u:hidden@localhost", "error|!hidden");
    check_file(S3 "rsm.config.storage.aws.secret.access.key=hidden", "error|Set both|!hidden");
    check_env(S3_ENV "AWS_ACCESS_KEY_ID=hidden", "error|AWS_SECRET_ACCESS_KEY|!hidden");
    check_file(S3 "rsm.config.encryption.enabled=true", "error|does not encrypt");
    check_file(S3 "rsm.config.storage.backend.class=x.GcsStorage", "error|S3 server or a dir");
}
END_TEST

START_TEST(settings__of_aivens_plug_in_are_accepted)
{
    check_file(S3 "remote.log.storage.system.enable=true\n"
                  "remote.log.storage.manager.class.name=io.aiven.kafka.tieredstorage."
                  "RemoteStorageManager\nrsm.config.chunk.size=4194304\n"
                  "rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.s3."
                  "S3Storage\nrsm.config.encryption.enabled=false",
               "node 1|!unknown");
    check_file("remote.log.storage.system.enable=true\nrsm.config.storage.root=/b", "node 1");
    check_file("remote.log.storage.system.enable=true\nprocess.roles=controller\nnode.id=1\n"
               "listeners=CONTROLLER://:9093\ncontroller.quorum.voters=1@localhost:9093",
               "node 1");
}
END_TEST

static void expect_resolved(const char *text, const char *variables, const char *expect)
{
    char root[] = "/tmp/kvorum-setup-XXXXXX";
    static const char aws[] = "[default]\nregion=r1\ns3 =\n  region = nested\n[work]\nregion=no\n"
                              "[profile  work]\nregion = r2\nendpoint_url=http://localhost:2/\n"
                              "ca_bundle=/ca\n";
    const struct srv_host host = {.root = root, .name = "localhost"};
    char *environment[SETUP_WORDS_MAX];
    char *copy = kb_strdup(variables);
    char *why = NULL;
    struct srv_config c;
    struct node_config n;
    ck_assert_ptr_nonnull(mkdtemp(root));
    setup_append(root, "home/.aws/config", aws, strlen(aws));
    (void)setup_split(copy, environment);
    srv_config_init(&c);
    c.host = &host;
    srv_config_load_env(&c, environment);
    srv_config_load_text(&c, "f", text, strlen(text));
    srv_config_finish(&c);
    struct srv_bucket_setting *s = srv_bucket_setting_new(&c, &why);
    setup_remove(root);
    ck_assert_ptr_nonnull(s);
    char *got = kb_asprintf("%s %s:%u %s %s %s", s->region, s->endpoint.host, s->endpoint.port,
                            s->path_style ? "path" : "host", s->ca_file != NULL ? s->ca_file : "-",
                            s->identity.keys.id != NULL ? s->identity.keys.id : "-");
    ck_assert_str_eq(got, expect);
    ck_assert_ptr_null(s->identity.url);
    srv_node_config(&c, &n); /* what DescribeConfigs shows */
    for (size_t i = 0; i < meta_settings_count(); i++)
        ck_assert(n.settings[i].value == NULL || strstr(n.settings[i].value, "hidden") == NULL);
    node_config_release(&n);
    (void)kb_free(got);
    (void)srv_bucket_setting_free(s);
    srv_config_release(&c);
    (void)kb_free(copy);
}

START_TEST(sources__are_settings_then_variables_then_the_profile)
{
    expect_resolved(S3, "", "us-east-1 s3.us-east-1.amazonaws.com:443 host - -");
    expect_resolved(S3, "HOME=/home", "r1 s3.r1.amazonaws.com:443 host - -");
    expect_resolved(S3, "HOME=/home|AWS_PROFILE=work|AWS_REGION= ", "r2 localhost:2 path /ca -");
    expect_resolved(S3,
                    "AWS_CONFIG_FILE=/home/.aws/config|AWS_PROFILE=work|AWS_DEFAULT_REGION=r3|"
                    "AWS_ENDPOINT_URL=https://localhost|AWS_CA_BUNDLE=/own|"
                    "AWS_ACCESS_KEY_ID=env\r|AWS_SECRET_ACCESS_KEY=hidden",
                    "r3 localhost:443 path /own env");
    expect_resolved(S3 "rsm.config.storage.s3.region=r4\n"
                       "rsm.config.storage.s3.endpoint.url=http://localhost:4\n"
                       "rsm.config.storage.aws.access.key.id=hidden-id\n"
                       "rsm.config.storage.aws.secret.access.key=hidden",
                    "AWS_REGION=r3|AWS_ENDPOINT_URL_S3=https://localhost|AWS_ACCESS_KEY_ID=env",
                    "r4 localhost:4 path - hidden-id");
}
END_TEST

UNIT_MAIN("config_bucket", settings__that_cannot_work_are_refused,
          settings__of_aivens_plug_in_are_accepted,
          sources__are_settings_then_variables_then_the_profile)
