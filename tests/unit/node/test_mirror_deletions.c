/* A mirror that follows deletions keeps a copy whose topic only seems to be deleted. */
#include "broker/node/request/client.h"
#include "coordinator/metadata/trash.h"
#include "tests/unit/node/two_clusters.h"

static void follow(void)
{
    Kvorum__MirrorSettings settings = KVORUM__MIRROR_SETTINGS__INIT;
    Kvorum__MirrorRequest__Alter alter = KVORUM__MIRROR_REQUEST__ALTER__INIT;
    settings.has_follows_deletions = settings.follows_deletions = true;
    alter.settings = &settings;
    two_mirror((Kvorum__MirrorRequest){.action_case = KVORUM__MIRROR_REQUEST__ACTION_ALTER,
                                       .alter = &alter});
}

static void begin(void)
{
    two_begin(1);
    two_create_topic(SOURCE, "orders", 2);
    two_create_mirror("", "", false);
    TWO_UNTIL(two_copy("orders") != NULL)
}

static void delete_topic(int node)
{
    struct kw_str name = KW_STR("orders");
    (void)two_call(node, KW_API_DELETE_TOPICS, 5,
                   &(struct kw_delete_topics_request){
                       .topic_names = &name, .topic_names_count = 1, .timeout_ms = 10000});
}

static void begin_with_deletion(void)
{
    begin();
    delete_topic(SOURCE);
    TWO_UNTIL(meta_mirror_is_orphan(two_copy("orders")))
}

static void expect_kept(const char *reason)
{
    follow();
    TWO_UNTIL(two_noted(&two_report()->skipped_topics, "orders", reason))
    fleet_run_for(TWO_POLLS_MS);
    ck_assert_ptr_nonnull(two_copy("orders"));
}

static void expect_trashed(void)
{
    TWO_UNTIL(two_copy("orders") == NULL)
    ck_assert_uint_eq(meta_trash_count(fleet_node(TARGET)->image), 1);
}

START_TEST(copy__stays_while_an_acl_hides_the_name)
{
    const struct kw_acl deny = {KW_ACL_TOPIC,     KW_ACL_LITERAL,   KW_ACL_DESCRIBE, KW_ACL_DENY,
                                KW_STR("orders"), KW_STR("User:*"), KW_STR("*")};
    begin_with_deletion();
    two_acl(SOURCE, true, deny);
    expect_kept("not every broker");
    two_acl(SOURCE, false, deny);
    expect_trashed();
    two_end();
}
END_TEST

/* Two brokers at one address, which take turns. Only one of them knows the topic. */
static void serve_lagging_metadata(struct node_request *rq)
{
    static bool knows;
    const struct kw_metadata_request *q = rq->message;
    struct kw_metadata_response_broker brokers[] = {
        {.node_id = SOURCE, .host = KW_STR("node5"), .port = 9092},
        {.node_id = SOURCE + 1, .host = KW_STR("node5"), .port = 9092}};
    struct kw_metadata_response_topic topic = {.name = KW_STR("orders")};
    struct kw_metadata_response r;
    kw_metadata_response_init(&r);
    r.cluster_id = kw_str_of(rq->node->cluster_id);
    r.brokers = brokers;
    r.brokers_count = 2;
    if (q->topics_count > 0) {
        knows = !knows;
        topic.error_code = knows ? KW_NONE : KW_UNKNOWN_TOPIC_OR_PARTITION;
        topic.topic_id = two_copy("orders")->mirrored->source_topic_id;
        r.topics = &topic;
        r.topics_count = 1;
    }
    node_request_respond(rq, &r);
}

START_TEST(copy__stays_while_one_broker_has_the_topic)
{
    begin_with_deletion();
    struct node_api *api = two_source_api(KW_API_METADATA);
    const struct node_api honest = *api;
    api->handle = serve_lagging_metadata;
    expect_kept("not every broker");
    *api = honest;
    expect_trashed();
    two_end();
}
END_TEST

START_TEST(copy__stays_if_the_source_is_rebuilt_with_its_cluster_id)
{
    begin();
    follow();
    fleet_run_for(TWO_POLLS_MS);
    char *cluster_id = kb_strdup(fleet_node(SOURCE)->cluster_id);
    fleet[SOURCE].cluster_id = cluster_id;
    fleet_kill("5");
    sim_disk_wipe(fleet_disk(SOURCE));
    fleet_start("5");
    expect_kept("not connected");
    two_create_topic(SOURCE, "orders", 2);
    expect_kept("not connected");
    two_end();
    (void)kb_free(cluster_id);
}
END_TEST

START_TEST(topic__is_skipped_without_a_copy_until_the_source_replaces_it)
{
    Kvorum__MirrorRequest__Selection some = KVORUM__MIRROR_REQUEST__SELECTION__INIT;
    char *names[] = {kc_str("orders")};
    some.topics = names;
    some.n_topics = 1;
    begin();
    two_mirror((Kvorum__MirrorRequest){.action_case = KVORUM__MIRROR_REQUEST__ACTION_FAILOVER,
                                       .failover = &some});
    TWO_UNTIL(two_noted(&two_report()->skipped_topics, "orders", "failed over"))
    delete_topic(TARGET);
    TWO_UNTIL(two_noted(&two_report()->skipped_topics, "orders", "deleted here"))
    delete_topic(SOURCE);
    TWO_UNTIL(two_report()->skipped_topics.total == 0)
    two_create_topic(SOURCE, "orders", 1);
    TWO_UNTIL(two_copy("orders") != NULL)
    two_end();
}
END_TEST

UNIT_MAIN("mirror_deletions", topic__is_skipped_without_a_copy_until_the_source_replaces_it,
          copy__stays_while_an_acl_hides_the_name, copy__stays_while_one_broker_has_the_topic,
          copy__stays_if_the_source_is_rebuilt_with_its_cluster_id)
