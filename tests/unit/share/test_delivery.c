/* ShareFetch and ShareAcknowledge on whole brokers. */
#include "broker/node/partition/inspect.h"
#include "tests/unit/share/queue.h"

#define DLQ "dlq.orders"
enum { FAILOVER_MS = 2500 };

static void configure_group(const char *key, const char *value)
{
    configure(META_RESOURCE_GROUP, WORKERS, key, value);
}

static const char *summary(void)
{
    return administer(NODE_SHARE_SUMMARIZE, 0);
}

static int64_t state_records(void)
{
    return log_end_offset(
        node_partition_inspect(
            node_partition_find_named(fleet_node(COORDINATOR), KW_STR(NODE_SHARE_STATE_TOPIC), 0))
            .log);
}

START_TEST(consumers__share_a_partition)
{
    queue_begin(3);
    struct consumer ann = consumer_new("ann");
    struct consumer bob = consumer_new("bob");
    produce("abc");
    produce("def");
    ann.request.max_records = bob.request.max_records = 2;
    bob.request.share_acquire_mode = 1;
    ck_assert_str_eq(fetch(&ann), "0-2:1");
    ck_assert_str_eq(fetch(&bob), "3-4:1");
    ck_assert_str_eq(acknowledge(&bob, 2, "aa"), "ack:INVALID_RECORD_STATE");
    int64_t before = state_records();
    fetch_start(&ann, 0, "arx");
    ck_assert_str_eq(consumer_wait(&ann), "1-1:2 5-5:1");
    ck_assert_int_eq(state_records(), before + 1); /* one write for both halves of the request */
    ck_assert_str_eq(summary(), "1+4");
    bob.request.max_wait_ms = 60000;
    fetch_start(&bob, 3, "aa");
    fleet_run_for(100);
    ann.request.share_session_epoch = NODE_SHARE_EPOCH_CLOSE;
    ck_assert_str_eq(acknowledge(&ann, 1, "a"), "");
    fleet_run_for(100);
    ck_assert(bob.done);
    ck_assert_str_eq(bob.result, "5-5:2");
    bob.request.min_bytes = 100;
    fetch_start(&bob, 5, "a");
    produce("g");
    fleet_run_for(100);
    produce("h");
    ck_assert_str_eq(consumer_wait(&bob), "6-7:1");
    queue_end();
}
END_TEST

START_TEST(locks__expire_unless_renewed_and_end_with_the_connection)
{
    queue_begin(1);
    struct consumer ann = consumer_new("ann");
    struct consumer bob = consumer_new("bob");
    produce("ab");
    ck_assert_str_eq(fetch(&ann), "0-1:1");
    fleet_run_for(LOCK_MS - 1000);
    ck_assert_str_eq(acknowledge(&ann, 0, "n"), "");
    ck_assert_str_eq(fetch(&bob), "");
    bob.request.max_wait_ms = 1000;
    ck_assert_str_eq(fetch(&bob), "1-1:2");
    ck_assert_str_eq(acknowledge(&ann, 1, "a"), "ack:INVALID_RECORD_STATE");
    sim_client_set_timeout(ann.client, 50);
    ck_assert_str_eq(fetch(&ann), "closed");
    ck_assert_str_eq(fetch(&bob), "0-0:2");
    sim_client_set_timeout(ann.client, 5000);
    ck_assert_str_eq(fetch(&ann), "SHARE_SESSION_NOT_FOUND");
    queue_end();
}
END_TEST

START_TEST(bad_requests__get_kafkas_errors)
{
    queue_begin(1);
    struct consumer ann = consumer_new("ann");
    struct consumer bad = consumer_new("");
    produce("a");
    ck_assert_str_eq(fetch(&bad), "INVALID_REQUEST");
    bad.request.member_id = KW_STR("bad");
    ck_assert_str_eq(acknowledge(&bad, 0, "a"), "INVALID_SHARE_SESSION_EPOCH");
    fetch_start(&bad, 0, "a");
    ck_assert_str_eq(consumer_wait(&bad), "INVALID_REQUEST");
    fleet_node(LEADER)->config.share_sessions_max = 1;
    ck_assert_str_eq(fetch(&ann), "0-0:1");
    ck_assert_str_eq(fetch(&bad), "SHARE_SESSION_LIMIT_REACHED");
    ck_assert(fleet_logged("group.share.max.share.sessions"));
    bad.broker = 1;
    ck_assert_str_eq(fetch(&bad), "NOT_LEADER_OR_FOLLOWER");
    ck_assert_int_eq(bad.leader_hint, LEADER);
    ck_assert_str_eq(acknowledge(&bad, 0, "a"), "ack:NOT_LEADER_OR_FOLLOWER");
    bad.request.share_session_epoch += 1;
    ck_assert_str_eq(fetch(&bad), "INVALID_SHARE_SESSION_EPOCH");
    bad.request.is_renew_ack = true;
    ck_assert_str_eq(fetch(&bad), "INVALID_REQUEST");
    fetch_start(&ann, 0, "n");
    ck_assert_str_eq(consumer_wait(&ann), "ack:INVALID_REQUEST");
    consumer_reopen(&ann); /* keeps the lock */
    ck_assert_str_eq(fetch(&ann), "");
    ann.request.forgotten_topics_data = &(struct kw_share_fetch_request_forgotten_topic){
        .topic_id = meta_image_topic(fleet_node(1)->image, ORDERS)->id,
        .partitions = &(int32_t){0},
        .partitions_count = 1};
    ann.request.forgotten_topics_data_count = 1;
    fetch_start(&ann, 0, "r");
    ck_assert_str_eq(consumer_wait(&ann), "");
    queue_end();
}
END_TEST

START_TEST(memory__is_bounded_and_returned)
{
    static char group[30000];
    queue_begin(1);
    struct consumer c = consumer_new("c");
    c.broker = 1;
    c.request.group_id = (struct kw_str){group, sizeof(group)};
    while (strcmp(fetch(&c), "NOT_LEADER_OR_FOLLOWER") == 0) {
        c.request.share_session_epoch = 0;
        c.request.group_id.size--;
    }
    ck_assert_str_eq(c.result, "SHARE_SESSION_LIMIT_REACHED");
    ck_assert(fleet_logged("share_memory"));
    sim_client_set_timeout(c.client, 50);
    ck_assert_str_eq(fetch(&c), "closed");
    fleet_run_for(SETTLE_MS);
    ck_assert_uint_eq(node_share_memory_bytes(fleet_node(1)), 0);
    queue_end();
}
END_TEST

START_TEST(acknowledgements__survive_the_coordinator_and_the_leader)
{
    queue_begin(3);
    struct consumer ann = consumer_new("ann");
    produce("abcd");
    ck_assert_str_eq(fetch(&ann), "0-3:1");
    fleet_kill("4");
    ck_assert_str_eq(acknowledge(&ann, 0, "ara"), "");
    fleet_kill("5");
    fleet_run_for(FAILOVER_MS);
    consumer_reopen(&ann);
    ck_assert_str_eq(fetch(&ann), "1-1:2 3-3:2");
    queue_end();
}
END_TEST

START_TEST(without_a_coordinator__nothing_is_confirmed_or_delivered)
{
    queue_begin(1);
    struct consumer ann = consumer_new("ann");
    produce("a");
    ck_assert_str_eq(fetch(&ann), "0-0:1");
    fleet_kill("4");
    produce("b");
    fetch_start(&ann, 0, "a");
    ck_assert_str_eq(consumer_wait(&ann), "ack:COORDINATOR_NOT_AVAILABLE");
    ck_assert_str_eq(summary(), "COORDINATOR_NOT_AVAILABLE");
    fleet_start("4");
    fleet_run_for(FAILOVER_MS);
    ck_assert_str_eq(fetch(&ann), "1-1:1");
    queue_end();
}
END_TEST

START_TEST(unclean_election__delivers_the_reused_offsets)
{
    queue_begin(2);
    struct consumer ann = consumer_new("ann");
    configure(META_RESOURCE_TOPIC, ORDERS, "unclean.leader.election.enable", "true");
    produce("a");
    fleet_kill("2");
    fleet_run_for(FAILOVER_MS);
    produce("bc");
    ck_assert_str_eq(fetch(&ann), "0-2:1");
    ck_assert_str_eq(acknowledge(&ann, 0, "aaa"), "");
    fleet_kill("5");
    fleet_start("2");
    fleet_run_for(FLEET_WAIT_MS);
    produce("xyz");
    consumer_reopen(&ann);
    ck_assert_str_eq(fetch(&ann), "1-3:1");
    queue_end();
}
END_TEST

START_TEST(start_offset__follows_resets_the_setting_and_the_log)
{
    queue_begin(1);
    struct consumer ann = consumer_new("ann");
    produce("ab");
    fleet_run_for(5000);
    produce("cd");
    configure_group("share.auto.offset.reset", "by_duration:PT3S");
    ck_assert_str_eq(fetch(&ann), "2-3:1");
    ck_assert_str_eq(administer(NODE_SHARE_RESET, 0), "none");
    ck_assert_str_eq(acknowledge(&ann, 2, "aa"), "ack:NOT_LEADER_OR_FOLLOWER");
    struct kw_delete_records_request_partition partition = {.offset = 1};
    struct kw_delete_records_request_topic topic = {
        .name = KW_STR(ORDERS), .partitions = &partition, .partitions_count = 1};
    (void)producer_call(&admin, LEADER, KW_API_DELETE_RECORDS, 1,
                        &(struct kw_delete_records_request){
                            .topics = &topic, .topics_count = 1, .timeout_ms = 1000});
    ck_assert_str_eq(fetch(&ann), "1-3:1");
    ck_assert_str_eq(administer(NODE_SHARE_RESET, INT64_MAX), "none");
    consumer_reopen(&ann);
    ck_assert_str_eq(fetch(&ann), "");
    configure_group("share.auto.offset.reset", "latest");
    ck_assert_str_eq(administer(NODE_SHARE_DELETE, 0), "none");
    ck_assert_str_eq(summary(), "none");
    consumer_reopen(&ann);
    ck_assert_str_eq(fetch(&ann), "");
    ck_assert_str_eq(summary(), "4+0");
    for (int id = 1; id <= LEADER; id++)
        fleet_node(id)->config.trash_retention_ms = UINT64_C(4) * SETTLE_MS;
    fleet_run_for(2500); /* until they agree on it */
    (void)producer_call(&admin, 1, KW_API_DELETE_TOPICS, 3,
                        &(struct kw_delete_topics_request){.topic_names = &topic.name,
                                                           .topic_names_count = 1,
                                                           .timeout_ms = 5000});
    fleet_run_for(SETTLE_MS);
    ck_assert_str_eq(fetch(&ann), "UNKNOWN_TOPIC_ID");
    ck_assert_str_eq(summary(), "4+-1"); /* while the topic is in the trash */
    fleet_run_for(UINT64_C(8) * SETTLE_MS);
    ck_assert_str_eq(summary(), "none");
    queue_end();
}
END_TEST

START_TEST(read_committed__skips_aborted_records_and_markers)
{
    queue_begin(1);
    struct consumer ann = consumer_new("ann");
    create_topic(NODE_TRANSACTIONS_TOPIC, 1, 1);
    configure_group("share.isolation.level", "read_committed");
    ck_assert_int_eq(producer_init(&admin), KW_NONE);
    ck_assert_int_eq(producer_write(&admin), KW_NONE);
    produce("a");
    ck_assert_str_eq(fetch(&ann), "");
    ck_assert_int_eq(producer_end(&admin, false), KW_NONE);
    ck_assert_int_eq(producer_write(&admin), KW_NONE);
    ck_assert_int_eq(producer_end(&admin, true), KW_NONE);
    fleet_run_for(SETTLE_MS);
    ck_assert_str_eq(fetch(&ann), "1-1:1 3-3:1");
    ck_assert_str_eq(summary(), "1+2");
    queue_end();
}
END_TEST

START_TEST(dead_letters__are_committed_before_the_record_is_archived)
{
    queue_begin(3);
    struct consumer ann = consumer_new("ann");
    configure_group("errors.deadletterqueue.topic.name", DLQ);
    configure_group("errors.deadletterqueue.copy.record.enable", "true");
    configure_group("share.delivery.count.limit", "2");
    create_topic(DLQ, 1, 3);
    produce("abc");
    ck_assert_str_eq(fetch(&ann), "0-2:1");
    fetch_start(&ann, 0, "xar");
    ck_assert_str_eq(consumer_wait(&ann), "2-2:2");
    ck_assert_str_eq(acknowledge(&ann, 2, "r"), "");
    ck_assert_str_eq(topic_text(DLQ), "");
    ck_assert(fleet_logged("errors.deadletterqueue.group.enable=true"));
    ck_assert_str_eq(summary(), "0+2");
    fleet_kill("5");
    fleet_run_for(FAILOVER_MS);
    configure(META_RESOURCE_TOPIC, DLQ, "errors.deadletterqueue.group.enable", "true");
    consumer_reopen(&ann);
    ck_assert_str_eq(fetch(&ann), "");
    ck_assert_str_eq(topic_text(DLQ),
                     "a|orders|0|0|workers|1|Offset rejected by client.;"
                     "c|orders|0|2|workers|2|Offset delivery count exceeded the threshold.;");
    ck_assert_str_eq(summary(), "3+0");
    queue_end();
}
END_TEST

START_TEST(dead_letter_topic__is_created_on_demand_or_can_be_unset)
{
    queue_begin(1);
    struct consumer ann = consumer_new("ann");
    fleet_node(LEADER)->config.dead_letter_auto_create = true;
    configure_group("errors.deadletterqueue.topic.name", "unprefixed");
    produce("ab");
    ck_assert_str_eq(fetch(&ann), "0-1:1");
    ck_assert_str_eq(acknowledge(&ann, 0, "x"), "");
    ck_assert(fleet_logged("errors.deadletterqueue.topic.name.prefix"));
    configure_group("errors.deadletterqueue.topic.name", "");
    ck_assert_ptr_null(meta_image_topic(fleet_node(1)->image, "unprefixed"));
    ck_assert_str_eq(summary(), "1+1");
    configure_group("errors.deadletterqueue.topic.name", DLQ);
    ck_assert_str_eq(acknowledge(&ann, 1, "x"), "");
    fleet_run_for(SETTLE_MS);
    ck_assert_str_eq(topic_text(DLQ), "|orders|0|1|workers|1|Offset rejected by client.;");
    queue_end();
}
END_TEST

START_TEST(unfinalized_cluster__refuses_share_fetches)
{
    fleet_begin(1);
    fleet[3].features_withheld = 1U << META_FEATURE_SHARE;
    fleet_start("123");
    fleet_expect_cluster("123");
    struct consumer ann = consumer_new("ann");
    ann.broker = 1;
    ck_assert_str_eq(fetch(&ann), "UNSUPPORTED_VERSION");
    fleet_run_for(SETTLE_MS);
    ck_assert_ptr_null(meta_image_topic(fleet_node(1)->image, NODE_SHARE_STATE_TOPIC));
    queue_end();
}
END_TEST

START_TEST(fetch_quota__limits_and_delays_deliveries)
{
    struct kw_alter_client_quotas_request_entity all = {.entity_type = KW_STR("user")};
    struct kw_alter_client_quotas_request_op op = {KW_STR("consumer_byte_rate"), 11};
    struct kw_alter_client_quotas_request_entry entry = {&all, 1, &op, 1};
    queue_begin(3);
    struct consumer ann = consumer_new("ann");
    struct consumer bob = consumer_new("bob");
    produce("a");
    produce("b");
    (void)producer_call(&admin, 1, KW_API_ALTER_CLIENT_QUOTAS, 1,
                        &(struct kw_alter_client_quotas_request){&entry, 1});
    fleet_run_for(SETTLE_MS);
    ck_assert_str_eq(fetch(&ann), "0-0:1");
    ck_assert_str_eq(fetch(&bob), "");
    fetch_start(&ann, 0, "a");
    fleet_run_for(1000);
    ck_assert(!ann.done);
    ck_assert_str_eq(consumer_wait(&ann), "1-1:1");
    queue_end();
}
END_TEST

UNIT_MAIN("share_delivery", consumers__share_a_partition,
          locks__expire_unless_renewed_and_end_with_the_connection, bad_requests__get_kafkas_errors,
          memory__is_bounded_and_returned, acknowledgements__survive_the_coordinator_and_the_leader,
          without_a_coordinator__nothing_is_confirmed_or_delivered,
          unclean_election__delivers_the_reused_offsets,
          start_offset__follows_resets_the_setting_and_the_log,
          read_committed__skips_aborted_records_and_markers,
          dead_letters__are_committed_before_the_record_is_archived,
          dead_letter_topic__is_created_on_demand_or_can_be_unset,
          fetch_quota__limits_and_delays_deliveries, unfinalized_cluster__refuses_share_fetches)
