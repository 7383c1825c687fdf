/* A topic is restored from the trash while another log is in its way. */
#include "broker/node/base/state.h"
#include "broker/node/partition/inspect.h"
#include "proto/cluster/trash.pb-c.h"
#include "proto/cluster/unpack.h"
#include "replication/log/dir/dir.h"
#include "tests/unit/node/scenario.h"

static struct node *broker(struct scenario *s)
{
    return sim_cluster_node(s->cluster, 0);
}

static struct kb_uuid orders_id(struct scenario *s)
{
    return meta_image_topic(broker(s)->image, "orders")->id;
}

static void expect_response(void *arg, const void *response)
{
    ck_assert_ptr_nonnull(response);
}

static void call(struct scenario *s, int16_t api_key, const void *request)
{
    ck_assert(scenario_call(s, 1, api_key, request, expect_response, NULL));
}

static void delete_topic(struct scenario *s, const char *topic)
{
    struct kw_str name = kw_str_of(topic);
    struct kw_delete_topics_request rq = {
        .topic_names = &name, .topic_names_count = 1, .timeout_ms = 5000};
    sim_client_set_version(s->client, KW_API_DELETE_TOPICS, 5);
    call(s, KW_API_DELETE_TOPICS, &rq);
}

static void restore_as(struct scenario *s, const struct kb_uuid *id, const char *name)
{
    Kvorum__TrashRestore body = KVORUM__TRASH_RESTORE__INIT;
    Kvorum__TrashRequest rq = KVORUM__TRASH_REQUEST__INIT;
    body.has_topic_id = rq.has_timeout_ms = 1;
    body.topic_id = kc_uuid_field(id);
    body.name = kc_str(name);
    rq.timeout_ms = 5000;
    rq.kind_case = KVORUM__TRASH_REQUEST__KIND_RESTORE;
    rq.restore = &body;
    call(s, KW_API_KVORUM_TRASH, &rq);
}

static bool is_led(struct scenario *s)
{
    if (!scenario_all_running(s) || meta_image_topic(broker(s)->image, "orders") == NULL)
        return false;
    struct kb_uuid id = orders_id(s);
    const struct node_partition *p = node_partition_find(broker(s), &id, 0);
    return node_partition_is_open(p) && rep_leader(node_partition_inspect(p).rep) == 1;
}

static void fill(struct scenario *s, int count)
{
    scenario_until(s, is_led, 20000, "orders has a leader");
    for (int i = 0; i < count; i++)
        ck_assert_int_eq(scenario_produce(s, "v"), KW_NONE);
}

/* A slow disk keeps the other topic's log in the way for long. A fast one leaves its appends in the
 * journal until the power fails. */
START_TEST(restore__keeps_its_own_records_and_no_others)
{
    static const uint32_t sync_us[] = {100, 1000, 150000};
    for (size_t i = 0; i < sizeof(sync_us) / sizeof(sync_us[0]); i++) {
        struct scenario s;
        scenario_start_nodes(&s, 61, 1);
        struct sim_disk_settings *disk =
            sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, 0)));
        struct kb_uuid id = orders_id(&s);
        fill(&s, 2);
        delete_topic(&s, "orders");
        ck_assert_int_eq(scenario_create(&s, "orders"), KW_NONE);
        fill(&s, 5);
        disk->sync_us_min = disk->sync_us_max = sync_us[i];
        delete_topic(&s, "orders");
        restore_as(&s, &id, "orders");
        scenario_until(&s, is_led, 20000, "the restored topic has a leader");
        sim_cluster_kill(s.cluster, 0, true);
        disk->sync_us_min = disk->sync_us_max = 100;
        scenario_run_for(&s, 100);
        sim_cluster_start(s.cluster, 0);
        scenario_until(&s, is_led, 20000, "the broker is back");
        ck_assert_int_eq(node_partition_log_end(node_partition_find(broker(&s), &id, 0)), 2);
        scenario_end(&s);
    }
}
END_TEST

/* The broker lives for a second after the failure. A second log of the partition, made in that time
 * under the new name, would keep it from starting again. */
START_TEST(restore__creates_no_log_beside_one_that_failed_to_leave)
{
    struct scenario s;
    scenario_start(&s, 62);
    uint32_t victim = sim_cluster_controller(s.cluster) == 1 ? 2 : 1;
    struct sim_disk *disk = sim_host_disk(sim_cluster_host(s.cluster, victim));
    struct sim_dir dir;
    ck_assert_int_eq(scenario_create(&s, "binned"), KW_NONE);
    scenario_run_for(&s, 2000);
    struct kb_uuid id = meta_image_topic(broker(&s)->image, "binned")->id;
    log_dir_abandon(sim_cluster_node(s.cluster, victim)->dirs[0].store);
    delete_topic(&s, "binned");
    scenario_run_for(&s, 100);
    restore_as(&s, &id, "renamed");
    scenario_run_for(&s, 300);
    ck_assert_ptr_nonnull(meta_image_topic(sim_cluster_node(s.cluster, victim)->image, "renamed"));
    ck_assert(sim_disk_dir(disk, "/data/binned-0", false, &dir));
    ck_assert(!sim_disk_dir(disk, "/data/renamed-0", false, &dir));
    sim_cluster_kill(s.cluster, victim, false);
    scenario_run_for(&s, 100);
    sim_cluster_start(s.cluster, victim);
    scenario_until(&s, scenario_all_running, 20000, "the broker is back");
    scenario_run_for(&s, 3000);
    ck_assert(!sim_disk_dir(disk, "/data/binned-0", false, &dir));
    ck_assert(sim_disk_dir(disk, "/data/renamed-0", false, &dir));
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_trash", restore__keeps_its_own_records_and_no_others,
          restore__creates_no_log_beside_one_that_failed_to_leave)
