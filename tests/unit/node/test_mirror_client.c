/* The broker's Kafka client against a scripted source, and the settings that it connects with. */
#include "broker/features/mirror/settings.h"
#include "broker/features/mirror/source.h"
#include "tests/sim/sim_disk.h"
#include "tests/unit/node/scripted_source.h"
#include "tests/unit/unit.h"

#define LOGIN(password)                                                                            \
    "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"                                     \
    "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\\n"       \
    "  username=\"mirror\" password=\"" password "\";\n"

static struct scripted_source s;
static struct mirror_source *source;
static struct mirror_response *last;
static const struct kw_metadata_request all_topics = {.topics_count = -1};

static void begin(const char *bootstrap, const char *cluster_id)
{
    scripted_begin(&s, 1);
    source = mirror_source_new(s.solo.node, "old", bootstrap, cluster_id);
}

static void end(void)
{
    last = mirror_response_unref(last);
    source = mirror_source_free(source);
    scripted_run_for(&s, 100);
    ck_assert_uint_eq(s.solo.node->flow.requests.used_bytes, 0);
    scripted_end(&s);
}

static void on_done(struct mirror_call *call, struct mirror_response *response)
{
    last = mirror_response_ref(response);
    *(bool *)call->arg = true;
}

static enum mirror_result run(struct mirror_call call)
{
    bool done = false;
    last = mirror_response_unref(last);
    call.done = on_done;
    call.arg = &done;
    mirror_call_send(source, &call);
    ck_assert(!done);
    ck_assert(sim_world_run_until_flag(s.solo.world, &done, 60000));
    return last->result;
}

static enum mirror_result ask(enum mirror_target target)
{
    return run((struct mirror_call){.target = target,
                                    .broker_id = 7,
                                    .group = "g",
                                    .api_key = KW_API_METADATA,
                                    .request = &all_topics});
}

static void expect_failure(enum mirror_target target, enum mirror_result result, const char *text)
{
    ck_assert_int_eq(ask(target), result);
    ck_assert_msg(strstr(last->error, text) != NULL, "%s", last->error);
}

static void write_file(const char *text)
{
    sim_disk_put(sim_host_disk(s.solo.host), SCRIPTED_FILE, text, strlen(text));
    scripted_run_for(&s, 2100);
}

START_TEST(call__reaches_each_kind_of_target_in_the_newest_common_version)
{
    begin("nowhere:1, kafka:1, PLAINTEXT://" SCRIPTED_ADDRESS, NULL);
    expect_failure(MIRROR_TO_BROKER, MIRROR_UNREACHABLE, "no address for its broker 7");
    ck_assert_int_eq(ask(MIRROR_TO_ANY), MIRROR_OK);
    ck_assert_int_eq(last->version, 11);
    ck_assert_str_eq(mirror_source_cluster_id(source), "source");
    ck_assert_int_eq(mirror_source_leader(source, "orders", 0).leader, 7);
    ck_assert_int_eq(mirror_source_leader(source, "orders", 1).leader, -1);
    ck_assert_int_eq(ask(MIRROR_TO_BROKER), MIRROR_OK);
    ck_assert_int_eq(ask(MIRROR_TO_COORDINATOR), MIRROR_OK);
    ck_assert_int_eq(last->broker_id, 7);
    ck_assert_uint_eq(s.accepted, 1);
    ck_assert_int_eq(run((struct mirror_call){.api_key = KW_API_METADATA, .version_min = 12}),
                     MIRROR_UNSUPPORTED);
    ck_assert_int_eq(run((struct mirror_call){.api_key = KW_API_LIST_GROUPS}), MIRROR_UNSUPPORTED);
    end();
}
END_TEST

START_TEST(call__names_an_advertised_address_that_is_unreachable)
{
    begin(SCRIPTED_ADDRESS, NULL);
    s.advertised_host = "internal";
    ck_assert_int_eq(ask(MIRROR_TO_ANY), MIRROR_OK);
    expect_failure(MIRROR_TO_BROKER, MIRROR_UNREACHABLE, "internal:9092");
    ck_assert_ptr_nonnull(strstr(last->error, "advertised.listeners"));
    end();
}
END_TEST

START_TEST(call__times_out_or_is_cancelled_and_the_next_one_works)
{
    struct mirror_call cancelled = {.api_key = KW_API_METADATA, .request = &all_topics};
    begin(SCRIPTED_ADDRESS, NULL);
    ck_assert_int_eq(ask(MIRROR_TO_ANY), MIRROR_OK);
    s.silent = true;
    expect_failure(MIRROR_TO_BROKER, MIRROR_TIMED_OUT, "did not respond");
    s.silent = false;
    for (int i = 0; i < 2; i++) { /* while it connects, then while it is in flight */
        mirror_call_send(source, &cancelled);
        scripted_run_for(&s, 0);
        mirror_call_cancel(&cancelled);
        ck_assert_int_eq(ask(MIRROR_TO_BROKER), MIRROR_OK);
    }
    end();
}
END_TEST

START_TEST(connection__refuses_another_cluster_and_this_one)
{
    begin(SCRIPTED_ADDRESS, "source");
    s.cluster_id = "other";
    expect_failure(MIRROR_TO_ANY, MIRROR_OTHER_CLUSTER, "belongs to the cluster other");
    (void)mirror_source_free(source);
    source = mirror_source_new(s.solo.node, "old", "node1:9092", NULL);
    expect_failure(MIRROR_TO_ANY, MIRROR_OTHER_CLUSTER, "belongs to this cluster");
    (void)mirror_source_free(source);
    source = mirror_source_new(s.solo.node, "old", SCRIPTED_ADDRESS, NULL);
    s.cluster_id = s.solo.node->cluster_id;
    ck_assert_int_eq(ask(MIRROR_TO_ANY), MIRROR_OK);
    end();
}
END_TEST

static void spoil(struct scripted_source *scripted, int16_t api_key, struct kb_buf *frame)
{
    int how = *(const int *)scripted->arg;
    if (how == 0)
        frame->data[7] ^= 1; /* the correlation id */
    else if (how == 1)
        kb_put_be32(frame->data, (uint32_t)(--frame->size - 4));
    else
        kb_put_be32(frame->data, 100 << 20);
    scripted->tamper = NULL;
}

START_TEST(response__that_is_corrupt_or_too_large_costs_only_its_connection)
{
    begin(SCRIPTED_ADDRESS, NULL);
    ck_assert_int_eq(ask(MIRROR_TO_ANY), MIRROR_OK);
    for (int how = 0; how < 3; how++) {
        s.tamper = spoil;
        s.arg = &how;
        expect_failure(MIRROR_TO_BROKER, MIRROR_BAD_RESPONSE,
                       how < 2 ? "corrupt" : "socket.request.max.bytes");
        ck_assert_int_eq(ask(MIRROR_TO_BROKER), MIRROR_OK);
    }
    ck_assert_uint_eq(s.accepted, 4);
    end();
}
END_TEST

START_TEST(login__follows_the_file_and_is_renewed_in_time)
{
    begin(SCRIPTED_ADDRESS, NULL);
    s.password = "right";
    s.session_ms = 6000;
    expect_failure(MIRROR_TO_ANY, MIRROR_UNREACHABLE, "sasl.jaas.config in " SCRIPTED_FILE);
    write_file(LOGIN("hunter2"));
    (void)ask(MIRROR_TO_ANY); /* may still use the former settings */
    expect_failure(MIRROR_TO_ANY, MIRROR_REFUSED, "refused the PLAIN login");
    ck_assert_ptr_null(strstr(last->error, "hunter2"));
    write_file(LOGIN("right") "bootstrap.servers=elsewhere:9092\n");
    (void)ask(MIRROR_TO_ANY);
    expect_failure(MIRROR_TO_ANY, MIRROR_BAD_SETTINGS, "bootstrap.servers");
    ck_assert_uint_eq(s.logins, 0);
    write_file(LOGIN("right") "bootstrap.servers=other:1,KAFKA:9092\n");
    ck_assert_int_eq(ask(MIRROR_TO_ANY), MIRROR_OK);
    uint32_t accepted = s.accepted;
    for (int i = 0; i < 20; i++) {
        scripted_run_for(&s, 1000);
        ck_assert_int_eq(ask(MIRROR_TO_BROKER), MIRROR_OK);
    }
    ck_assert_uint_eq(s.accepted, accepted);
    ck_assert_uint_ge(s.logins, 4);
    end();
}
END_TEST

START_TEST(settings__read_a_file_as_people_save_it)
{
    static const char *const files[] = {
        LOGIN("a b"),
        "\xef\xbb\xbf" LOGIN("a b") "group.id=unused",
        ("security.protocol = sasl_plaintext \r\nsasl.mechanism: plain\t\r\n"
         "sasl.jaas.config=x.PlainLoginModule required \\\r\n username='mirror' password='a b'; "
         "\r\n"),
        ("security.protocol=SSL\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanisms=PLAIN\n"
         "sasl.username=mirror\nsasl.password=a b\n"),
    };
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        struct mirror_settings *m = mirror_settings_parse(kb_view_str(files[i]), "a:1");
        ck_assert_pstr_eq(m->error, NULL);
        ck_assert(kcl_settings_have_sasl(&m->client) && !kcl_settings_have_tls(&m->client));
        ck_assert_str_eq(kcl_settings_user(&m->client), "mirror");
        ck_assert_str_eq(kcl_settings_secret(&m->client), "a b");
        (void)mirror_settings_unref(m);
    }
}
END_TEST

START_TEST(settings__name_each_mistake_without_a_secret)
{
    static const char *const cases[][2] = {
        {"sasl.password=hunter2", "set security.protocol"},
        {"security.protocol=TLS hunter2", "set security.protocol"},
        {"security.protocol=SASL_SSL\nsasl.mechanism=GSSAPI", "set sasl.mechanism"},
        {"security.protocol=SASL_SSL\nsasl.mechanism=PLAIN", "needs a user"},
        {"security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER", "file:///PATH"},
        {LOGIN("x") "sasl.jaas.config=M required password=\"hunter2", "sasl.jaas.config: "},
        {"a=\\u12hunter2", "line 1"},
        {"config.providers=file", "config.providers"},
        {"bootstrap.servers=a", "HOST:PORT"},
        {"bootstrap.servers=a:1", "every address"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct mirror_settings *m = mirror_settings_parse(kb_view_str(cases[i][0]), "a:1,[::1]:2");
        ck_assert_msg(m->error != NULL && strstr(m->error, cases[i][1]) != NULL, "%s", cases[i][0]);
        ck_assert_ptr_null(strstr(m->error, "hunter2"));
        (void)mirror_settings_unref(m);
    }
}
END_TEST

UNIT_MAIN("node_mirror_client", call__reaches_each_kind_of_target_in_the_newest_common_version,
          call__names_an_advertised_address_that_is_unreachable,
          call__times_out_or_is_cancelled_and_the_next_one_works,
          connection__refuses_another_cluster_and_this_one,
          response__that_is_corrupt_or_too_large_costs_only_its_connection,
          login__follows_the_file_and_is_renewed_in_time, settings__read_a_file_as_people_save_it,
          settings__name_each_mistake_without_a_secret)
