/* A queue on whole brokers while its topic grows, its replicas move, and its workers stop. */
#include "tests/unit/share/queue.h"

enum { FAILOVER_MS = 2500, LONG_MS = 20000 };

static void configure_group(const char *key, const char *value)
{
    configure(META_RESOURCE_GROUP, WORKERS, key, value);
}

static const char *summary(void)
{
    return administer(NODE_SHARE_SUMMARIZE, 0);
}

static void add_partition(void)
{
    int32_t count = (int32_t)meta_image_topic(fleet_node(1)->image, ORDERS)->partitions_count;
    struct kw_create_partitions_request_assignment assignment = {&(int32_t){LEADER}, 1};
    struct kw_create_partitions_request_topic topic = {KW_STR(ORDERS), count + 1, &assignment, 1};
    const struct kw_create_partitions_response *r =
        producer_call(&admin, 1, KW_API_CREATE_PARTITIONS, 1,
                      &(struct kw_create_partitions_request){&topic, 1, .timeout_ms = 5000});
    ck_assert_int_eq(r->results->error_code, KW_NONE);
    fleet_run_for(SETTLE_MS);
}

static struct consumer consumer_of(const char *member, int32_t partition)
{
    struct consumer c = consumer_new(member);
    c.partition = partition;
    return c;
}

static void stop(struct consumer *c)
{
    sim_client_set_timeout(c->client, 50);
    c->request.min_bytes = 1 << 20;
    ck_assert_str_eq(fetch(c), "closed");
    fleet_run_for(SETTLE_MS); /* the broker notices the closed connection when the fetch ends */
}

/* ---- added partitions ---- */

START_TEST(added_partitions__are_read_from_their_start)
{
    queue_begin(1);
    configure_group("share.auto.offset.reset", "latest");
    struct consumer ann = consumer_of("ann", 0);
    struct consumer bob = consumer_of("bob", 1);
    struct consumer eve = consumer_of("eve", 2);
    produce("a");
    ck_assert_str_eq(fetch(&ann), "");
    add_partition();
    produce_to(1, "bc");
    ck_assert_str_eq(fetch(&bob), "0-1:1");
    ck_assert_str_eq(acknowledge(&bob, 0, "aa"), "");
    fleet_start("45"); /* the group is stopped, and its state is loaded again */
    fleet_run_for(FAILOVER_MS);
    add_partition();
    produce_to(2, "def");
    ck_assert_str_eq(summary(), "1+0 2+0 0+3");
    struct kw_delete_records_request_partition partition = {.partition_index = 2, .offset = 1};
    struct kw_delete_records_request_topic topic = {KW_STR(ORDERS), &partition, 1};
    (void)producer_call(&admin, LEADER, KW_API_DELETE_RECORDS, 1,
                        &(struct kw_delete_records_request){&topic, 1, .timeout_ms = 1000});
    ck_assert_str_eq(summary(), "1+0 2+0 0+2");
    ck_assert_str_eq(fetch(&eve), "1-2:1");
    queue_end();
}
END_TEST

START_TEST(backlog__is_not_read_by_a_new_group_or_after_a_reset)
{
    queue_begin(1);
    configure_group("share.auto.offset.reset", "latest");
    struct consumer ann = consumer_of("ann", 0);
    struct consumer bob = consumer_of("bob", 1);
    struct consumer eve = consumer_of("eve", 2);
    add_partition();
    produce_to(1, "ab");
    ck_assert_str_eq(fetch(&ann), "");
    ck_assert_str_eq(fetch(&bob), "");
    ck_assert_str_eq(summary(), "0+0 2+0");
    stop(&ann);
    stop(&bob);
    add_partition();
    ck_assert_str_eq(administer(NODE_SHARE_DELETE, 0), "none");
    ck_assert_str_eq(summary(), "none");
    ck_assert_str_eq(administer(NODE_SHARE_RESET, 0), "none");
    add_partition();
    produce_to(2, "c");
    produce_to(3, "d");
    ck_assert_str_eq(fetch(&eve), "");
    ck_assert_str_eq(summary(), "0+0 1+0 0+1"); /* partition 1 has no state */
    queue_end();
}
END_TEST

/* ---- locks ---- */

/* Reassigns the partition. `replicas` has the brokers' ids, such as "52". */
static void reassign(const char *replicas)
{
    int32_t ids[FLEET_MAX];
    struct kw_alter_partition_reassignments_request_partition partition = {.replicas = ids};
    struct kw_alter_partition_reassignments_request_topic topic = {KW_STR(ORDERS), &partition, 1};
    for (; *replicas != '\0'; replicas++)
        ids[partition.replicas_count++] = *replicas - '0';
    const struct kw_alter_partition_reassignments_response *r =
        producer_call(&admin, 1, KW_API_ALTER_PARTITION_REASSIGNMENTS, 0,
                      &(struct kw_alter_partition_reassignments_request){5000, true, &topic, 1});
    ck_assert_int_eq(r->responses->partitions->error_code, KW_NONE);
}

static int32_t leader_epoch(void)
{
    return meta_topic_partition(meta_image_topic(fleet_node(1)->image, ORDERS), 0)->leader_epoch;
}

START_TEST(locks__stay_while_followers_move)
{
    queue_begin(3);
    configure_group("share.record.lock.duration.ms", "60000");
    struct consumer ann = consumer_new("ann");
    struct consumer bob = consumer_new("bob");
    produce("abc");
    ck_assert_str_eq(fetch(&ann), "0-2:1");
    reassign("521");
    fleet_run_for(FAILOVER_MS);
    ck_assert_str_eq(fetch(&bob), "");
    reassign("52");
    reassign("5");
    reassign("523");
    fleet_run_for(FAILOVER_MS);
    ck_assert_int_eq(leader_epoch(), 3);
    ck_assert_str_eq(fetch(&bob), "");
    ck_assert_str_eq(acknowledge(&ann, 0, "aa"), "");
    produce("de");
    ck_assert_str_eq(fetch(&bob), "3-4:1");
    ck_assert_str_eq(acknowledge(&bob, 3, "aa"), "");
    fleet_kill("5"); /* the next leader must not take the accepted records for truncated */
    fleet_run_for(FAILOVER_MS);
    consumer_reopen(&bob);
    ck_assert_str_eq(fetch(&bob), "2-2:2");
    queue_end();
}
END_TEST

START_TEST(locks__end_when_another_broker_has_led)
{
    queue_begin(3);
    configure_group("share.record.lock.duration.ms", "60000");
    struct consumer ann = consumer_new("ann");
    struct consumer bob = consumer_new("bob");
    produce("ab");
    ck_assert_str_eq(fetch(&ann), "0-1:1");
    reassign("23");
    fleet_run_for(FAILOVER_MS);
    consumer_reopen(&bob);
    ck_assert_str_eq(fetch(&bob), "0-1:2");
    ck_assert_str_eq(acknowledge(&bob, 0, "a"), "");
    reassign("5");
    fleet_run_for(FAILOVER_MS);
    ck_assert_str_eq(acknowledge(&ann, 1, "a"), "ack:INVALID_RECORD_STATE");
    ck_assert_str_eq(fetch(&ann), "1-1:3");
    queue_end();
}
END_TEST

START_TEST(renewals__need_no_coordinator)
{
    queue_begin(1);
    struct consumer ann = consumer_new("ann");
    struct consumer bob = consumer_new("bob");
    produce("ab");
    ck_assert_str_eq(fetch(&ann), "0-1:1");
    fleet_kill("4");
    for (int i = 0; i < 12; i++) {
        ck_assert_str_eq(acknowledge(&ann, 0, "nn"), "");
        fleet_run_for(1000);
    }
    configure_group("share.record.lock.duration.ms", "60000");
    ck_assert_str_eq(acknowledge(&ann, 0, "an"), "ack:COORDINATOR_NOT_AVAILABLE");
    fleet_start("4");
    fleet_run_for(FAILOVER_MS);
    ck_assert_str_eq(fetch(&bob), "");
    ck_assert_str_eq(acknowledge(&ann, 1, "a"), "");
    ck_assert_str_eq(summary(), "2+0");
    queue_end();
}
END_TEST

/* ---- the idle time, from which the admin command tells a stuck partition ---- */

static void renew_for_long(struct consumer *c, int64_t offset)
{
    for (int ms = 0; ms < LONG_MS; ms += 1000) {
        fleet_run_for(1000);
        ck_assert_str_eq(acknowledge(c, offset, "n"), "");
    }
}

START_TEST(idle_time__grows_without_workers_but_not_in_a_long_job)
{
    queue_begin(1);
    struct consumer ann = consumer_new("ann");
    produce("a");
    ck_assert_str_eq(fetch(&ann), "0-0:1");
    add_partition();
    produce_to(1, "b");
    renew_for_long(&ann, 0);
    ck_assert_int_eq(idle_ms(0), 0);
    ck_assert_int_lt(idle_ms(1), 1000);
    stop(&ann);
    fleet_run_for(LONG_MS);
    ck_assert_int_ge(idle_ms(0), LONG_MS);
    ck_assert_int_ge(idle_ms(1), LONG_MS);
    queue_end();
}
END_TEST

START_TEST(idle_time__does_not_grow_in_a_backoff_unless_other_jobs_lack_a_worker)
{
    queue_begin(1);
    configure_group("kvorum.share.retry.backoff.ms", "300000");
    struct consumer ann = consumer_new("ann");
    produce("a");
    ck_assert_str_eq(fetch(&ann), "0-0:1");
    ck_assert_str_eq(acknowledge(&ann, 0, "r"), "");
    fleet_run_for(LONG_MS);
    ck_assert_int_eq(idle_ms(0), 0);
    stop(&ann);
    ck_assert_int_eq(idle_ms(0), 0);
    produce("b");
    ck_assert_int_ge(idle_ms(0), LONG_MS);
    queue_end();
}
END_TEST

START_TEST(idle_time__grows_while_dead_letters_stop_a_partition)
{
    queue_begin(1);
    configure_group("errors.deadletterqueue.topic.name", "dlq.missing");
    add_partition();
    struct consumer ann = consumer_of("ann", 0);
    struct consumer bob = consumer_of("bob", 1);
    produce("a");
    produce_to(1, "b");
    ck_assert_str_eq(fetch(&ann), "0-0:1");
    ck_assert_str_eq(acknowledge(&ann, 0, "x"), "");
    ck_assert_str_eq(fetch(&bob), "0-0:1");
    renew_for_long(&bob, 0);
    ck_assert_str_eq(fetch(&ann), "");
    ck_assert_int_ge(idle_ms(0), LONG_MS);
    ck_assert_int_eq(idle_ms(1), 0);
    queue_end();
}
END_TEST

UNIT_MAIN("share_changes", added_partitions__are_read_from_their_start,
          backlog__is_not_read_by_a_new_group_or_after_a_reset, locks__stay_while_followers_move,
          locks__end_when_another_broker_has_led, renewals__need_no_coordinator,
          idle_time__grows_without_workers_but_not_in_a_long_job,
          idle_time__does_not_grow_in_a_backoff_unless_other_jobs_lack_a_worker,
          idle_time__grows_while_dead_letters_stop_a_partition)
