/* A delayed topic and the retry backoff, as consumers see them. */
#include "tests/sim/sim_net.h"
#include "tests/unit/share/queue.h"

#define DELAY "kvorum.delivery.delay.ms"
enum { FAILOVER_MS = 2500 };

static void configure_topic(const char *key, const char *value)
{
    configure(META_RESOURCE_TOPIC, ORDERS, key, value);
}

START_TEST(delay__wakes_a_share_fetch_and_follows_changes)
{
    queue_begin(3);
    struct consumer ann = consumer_new("ann");
    configure_topic(DELAY, "2000");
    produce("ab");
    ann.request.max_wait_ms = 4000;
    fetch_start(&ann, 0, "");
    fleet_run_for(1900);
    ck_assert(!ann.done);
    fleet_run_for(250);
    ck_assert(ann.done);
    ck_assert_str_eq(consumer_wait(&ann), "0-1:1");
    produce("c");
    configure_topic(DELAY, "60000");
    fleet_run_for(3000);
    ck_assert_str_eq(topic_text(ORDERS), "");
    produce("d");
    configure_topic(DELAY, "3000");
    ck_assert_str_eq(topic_text(ORDERS), "a;b;c;");
    configure_topic(DELAY, "0");
    ck_assert_str_eq(topic_text(ORDERS), "a;b;c;d;");
    queue_end();
}
END_TEST

START_TEST(delay__spares_older_records_and_does_not_begin_again_at_a_restart)
{
    queue_begin(1);
    produce("a");
    configure_topic(DELAY, "20000");
    produce("b");
    int64_t due_ms = sim_world_wall_ms(fleet[1].solo.world) + 20000;
    ck_assert_str_eq(topic_text(ORDERS), "a;");
    fleet_run_for(10000);
    produce("c");
    fleet_kill("5");
    fleet_start("5");
    fleet_run_for((uint64_t)(due_ms - sim_world_wall_ms(fleet[1].solo.world)) - SETTLE_MS - 200);
    ck_assert_str_eq(topic_text(ORDERS), "a;");
    ck_assert_str_eq(topic_text(ORDERS), "a;b;");
    queue_end();
}
END_TEST

static void expect_start_at_waiting_record(const char *reset)
{
    queue_begin(3);
    struct consumer ann = consumer_new("ann");
    configure(META_RESOURCE_GROUP, WORKERS, "share.auto.offset.reset", reset);
    configure_topic(DELAY, "10000");
    produce("a");
    fleet_run_for(11000);
    produce("bc");
    fleet_run_for(2000);
    ck_assert_str_eq(fetch(&ann), "");
    fleet_run_for(9000);
    ck_assert_str_eq(fetch(&ann), "1-2:1");
    queue_end();
}

START_TEST(latest__is_the_first_waiting_record)
{
    expect_start_at_waiting_record("latest");
}
END_TEST

START_TEST(by_duration__skips_no_waiting_record)
{
    expect_start_at_waiting_record("by_duration:PT1S");
}
END_TEST

START_TEST(delay__extends_the_retention)
{
    queue_begin(1);
    configure_topic(DELAY, "20000");
    produce("a");
    fleet_run_for(6000);
    configure_topic("retention.ms", "5000");
    fleet_run_for(14100);
    configure_topic("retention.ms", "4999"); /* a lower limit is applied at once */
    fleet_run_for(3000);
    ck_assert_str_eq(topic_text(ORDERS), "a;");
    queue_end();
}
END_TEST

/* Broker 5 stays up, and truncates records that were due. */
START_TEST(unclean_election__delays_the_reused_offsets)
{
    queue_begin(2);
    configure_topic("unclean.leader.election.enable", "true");
    configure_topic(DELAY, "20000");
    produce("a");
    fleet_kill("2");
    fleet_run_for(FAILOVER_MS);
    produce("bc");
    fleet_run_for(21000);
    ck_assert_str_eq(topic_text(ORDERS), "a;b;c;");
    for (int id = 1; id < LEADER; id++) {
        sim_net_cut(fleet[id].solo.host, fleet[LEADER].solo.host);
        sim_net_cut(fleet[LEADER].solo.host, fleet[id].solo.host);
    }
    fleet_start("2");
    fleet_run_for(FLEET_WAIT_MS);
    sim_net_heal_all(fleet[1].solo.world);
    fleet_run_for(FLEET_WAIT_MS);
    produce("x");
    fleet_kill("2");
    fleet_run_for(FAILOVER_MS);
    ck_assert_str_eq(topic_text(ORDERS), "a;");
    fleet_run_for(20000);
    ck_assert_str_eq(topic_text(ORDERS), "a;x;");
    queue_end();
}
END_TEST

START_TEST(backoff__lets_later_records_pass)
{
    queue_begin(3);
    struct consumer ann = consumer_new("ann");
    configure(META_RESOURCE_GROUP, WORKERS, "kvorum.share.retry.backoff.ms", "2000");
    produce("a");
    ck_assert_str_eq(fetch(&ann), "0-0:1");
    ck_assert_str_eq(acknowledge(&ann, 0, "r"), "");
    produce("b");
    ck_assert_str_eq(fetch(&ann), "1-1:1");
    ann.request.max_wait_ms = 4000;
    fetch_start(&ann, 1, "a");
    fleet_run_for(1800);
    ck_assert(!ann.done);
    fleet_run_for(400);
    ck_assert(ann.done);
    ck_assert_str_eq(consumer_wait(&ann), "0-0:2");
    queue_end();
}
END_TEST

UNIT_MAIN("share_delay", delay__wakes_a_share_fetch_and_follows_changes,
          delay__spares_older_records_and_does_not_begin_again_at_a_restart,
          delay__extends_the_retention, unclean_election__delays_the_reused_offsets,
          latest__is_the_first_waiting_record, by_duration__skips_no_waiting_record,
          backoff__lets_later_records_pass)
