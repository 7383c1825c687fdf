/* Which logs are cleaned, and when: there is one cleaner for all that are compacted, and retention
 * takes a few segments at a time. */
#include "tests/unit/node/scenario.h"
#include "broker/node/base/notices.h"
#include "broker/node/partition/inspect.h"
#include "broker/node/upkeep/private.h"

enum { TOPICS = 12, SEGMENTS = 100 };

static void read_produced(void *arg, const void *response)
{
    const struct kw_produce_response *r = response;
    *(int *)arg = r != NULL ? r->responses[0].partition_responses[0].error_code : -1;
}

static int produce_keyed(struct scenario *s, const char *topic, struct kw_bytes key,
                         struct kw_bytes value)
{
    struct kw_produce_request rq;
    struct kw_produce_request_topic t;
    struct kw_produce_request_partition partition;
    struct kw_batch_builder builder;
    struct kb_block *batch = NULL;
    int error = -1;
    kw_batch_builder_init(&builder);
    ck_assert_int_eq(
        kw_batch_builder_add(&builder, kb_env_wall_ms(sim_env_kb(s->client_env)), key, value), 0);
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &batch), 0);
    kw_batch_builder_release(&builder);
    kw_produce_request_init(&rq);
    kw_produce_request_topic_init(&t);
    kw_produce_request_partition_init(&partition);
    rq.acks = -1;
    rq.timeout_ms = 5000;
    rq.topic_data = &t;
    rq.topic_data_count = 1;
    t.name = kw_str_of(topic);
    t.partition_data = &partition;
    t.partition_data_count = 1;
    partition.records = kw_bytes_of(batch->data, batch->size);
    (void)scenario_call(s, 1, KW_API_PRODUCE, &rq, read_produced, &error);
    (void)kb_block_unref(batch);
    return error;
}

static int produce_value(struct scenario *s, const char *topic, struct kw_bytes value)
{
    return produce_keyed(s, topic, kw_bytes_of("k", 1), value);
}

static int produce(struct scenario *s, const char *topic)
{
    return produce_value(s, topic, kw_bytes_of("v", 1));
}

static void make_compacted(struct scenario *s, const char *name)
{
    ck_assert_int_eq(scenario_create(s, name), KW_NONE);
    scenario_set_config(s, name, "segment.ms", "1");
    scenario_set_config(s, name, "cleanup.policy", "compact");
}

/* Two closed segments and one that is not. */
static void fill(struct scenario *s, const char *topic)
{
    for (int i = 0; i < 3; i++) {
        scenario_run_for(s, 10);
        ck_assert_int_eq(produce(s, topic), KW_NONE);
    }
}

static int64_t clean_to(struct scenario *s, const char *topic)
{
    struct node *n = sim_cluster_node(s->cluster, 0);
    return node_partition_cleaner_offset(node_partition_find_named(n, kw_str_of(topic), 0));
}

/* What cannot be cleaned stays as dirty as it is: the others must not wait for it. */
START_TEST(compaction__that_fails_holds_up_no_other_log)
{
    struct scenario s;
    scenario_start_nodes(&s, 701, 1);
    make_compacted(&s, "bad");
    make_compacted(&s, "good");
    fill(&s, "bad");
    ck_assert_int_eq(sim_disk_flip_bit(sim_host_disk(sim_cluster_host(s.cluster, 0)),
                                       "/data/bad-0/00000000000000000000.log", 64, 3),
                     0);
    fill(&s, "good");
    scenario_run_for(&s, 10000);
    ck_assert_int_le(clean_to(&s, "bad"), 0);
    ck_assert_int_gt(clean_to(&s, "good"), 0);
    scenario_end(&s);
}
END_TEST

/* log.cleaner.backoff.ms is the pause of a cleaner that has nothing to do. */
START_TEST(compaction__goes_on_while_logs_are_due)
{
    struct scenario s;
    char name[16];
    scenario_start_nodes(&s, 702, 1);
    for (int i = 0; i < TOPICS; i++) {
        (void)snprintf(name, sizeof(name), "t%d", i);
        make_compacted(&s, name);
    }
    for (int i = 0; i < TOPICS; i++) {
        (void)snprintf(name, sizeof(name), "t%d", i);
        fill(&s, name);
    }
    scenario_run_for(&s, 3000);
    for (int i = 0; i < TOPICS; i++) {
        (void)snprintf(name, sizeof(name), "t%d", i);
        ck_assert_int_gt(clean_to(&s, name), 0);
    }
    scenario_end(&s);
}
END_TEST

static uint32_t victim;

static bool is_being_cleaned(struct scenario *s)
{
    struct kb_view v;
    return sim_disk_view(sim_host_disk(sim_cluster_host(s->cluster, victim)),
                         SCENARIO_LOG ".cleaned", false, &v) == 0;
}

/* While a slow compaction runs, its replica is found damaged and copied anew: the new log has
 * segments of the same names, and the same generation. */
START_TEST(compaction__of_a_log_that_was_set_aside_is_dropped)
{
    struct scenario s;
    scenario_start(&s, 706);
    victim = scenario_bystander(&s);
    struct node *n = sim_cluster_node(s.cluster, victim);
    struct sim_disk_settings *disk =
        sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, victim)));
    for (uint32_t i = 0; i < 3; i++) {
        sim_cluster_node(s.cluster, i)->config.cleaner_enable = false;
        sim_cluster_node(s.cluster, i)->config.scrub_interval_ms = 0;
    }
    scenario_set_config(&s, "orders", "segment.ms", "1");
    scenario_set_config(&s, "orders", "cleanup.policy", "compact");
    for (int i = 0; i < 3; i++) {
        scenario_run_for(&s, 10);
        ck_assert_int_eq(scenario_produce(&s, "v"), KW_NONE);
    }
    scenario_run_for(&s, 2000);
    struct sim_disk_settings quick = *disk;
    disk->read_us_min = disk->read_us_max = 3000000;
    n->config.cleaner_enable = true;
    scenario_until(&s, is_being_cleaned, 30000, "a compaction");
    n->config.cleaner_enable = false;
    *disk = quick;
    struct node_partition *p = node_partition_find_named(n, KW_STR("orders"), 0);
    node_partition_damaged(p, log_generation(node_partition_log(p)), 2);
    scenario_run_for(&s, 60000);
    ck_assert_uint_eq(sim_cluster_counts(s.cluster).exits, 0);
    ck_assert_int_le(node_partition_cleaner_offset(p), 0);
    scenario_until(&s, scenario_whole, 1000, "the replica is in sync again");
    scenario_end(&s);
}
END_TEST

static void count_failures(void *arg, enum kb_log_level level, const char *component,
                           const char *text)
{
    *(int *)arg += strstr(text, "event=compaction_failed") != NULL;
}

static void read_deleted(void *arg, const void *response)
{
    const struct kw_delete_topics_response *r = response;
    ck_assert_int_eq(r->responses[0].error_code, KW_NONE);
}

static bool is_in_a_step(struct scenario *s)
{
    struct node *n = sim_cluster_node(s->cluster, 0);
    return node_partition_upkeep(node_partition_find_named(n, KW_STR("orders"), 0))->retention_held;
}

/* Returns the number of failures that are logged after a step has missed a segment. A simulated job
 * makes all its file calls at its start, so the segment is removed before that. */
static int miss_a_segment(bool topic_is_deleted)
{
    struct scenario s;
    struct kw_str name = KW_STR("orders");
    int failures = 0;
    scenario_start_nodes(&s, 715, 1);
    struct node *n = sim_cluster_node(s.cluster, 0);
    struct sim_disk *disk = sim_host_disk(sim_cluster_host(s.cluster, 0));
    n->config.cleaner_enable = false;
    scenario_set_config(&s, "orders", "segment.ms", "1");
    scenario_set_config(&s, "orders", "cleanup.policy", "compact");
    fill(&s, "orders");
    scenario_run_for(&s, 2000);
    ck_assert_int_eq(sim_disk_remove(disk, "/data/orders-0/00000000000000000001.log"), 0);
    sim_disk_settings(disk)->read_us_min = sim_disk_settings(disk)->read_us_max = 1000000;
    n->config.cleaner_enable = true;
    kb_log_set_sink(count_failures, &failures, KB_LOG_WARN);
    scenario_until(&s, is_in_a_step, 30000, "a compaction");
    if (topic_is_deleted)
        ck_assert(scenario_call(&s, 1, KW_API_DELETE_TOPICS,
                                &(struct kw_delete_topics_request){.topic_names = &name,
                                                                   .topic_names_count = 1,
                                                                   .timeout_ms = 10000},
                                read_deleted, NULL));
    scenario_run_for(&s, 10000);
    scenario_end(&s);
    return failures;
}

START_TEST(compaction__that_misses_a_segment_fails_only_if_the_replica_stays)
{
    ck_assert_int_gt(miss_a_segment(false), 0);
    ck_assert_int_eq(miss_a_segment(true), 0);
}
END_TEST

/* A pass takes some segments of a log. With small ones the next check would always come too late.
 */
START_TEST(retention__goes_on_until_all_that_is_old_is_gone)
{
    struct scenario s;
    scenario_start_nodes(&s, 703, 1);
    struct node *n = sim_cluster_node(s.cluster, 0);
    n->config.retention_check_ms = 60000;
    ck_assert_int_eq(scenario_create(&s, "old"), KW_NONE);
    scenario_set_config(&s, "old", "segment.ms", "1");
    for (int i = 0; i < SEGMENTS; i++) {
        scenario_run_for(&s, 5);
        ck_assert_int_eq(produce(&s, "old"), KW_NONE);
    }
    struct log *log = node_partition_inspect(node_partition_find_named(n, KW_STR("old"), 0)).log;
    ck_assert_uint_gt(log_segment_count(log), SEGMENTS / 2);
    scenario_set_config(&s, "old", "retention.ms", "1000");
    scenario_run_for(&s, 90000);
    ck_assert_uint_le(log_segment_count(log), 2);
    scenario_end(&s);
}
END_TEST

/* The clock of a machine is a month ahead when it starts, and is set right seconds later: nothing
 * is that old. */
START_TEST(retention__forgets_a_clock_that_was_wrong_at_the_start)
{
    struct scenario s;
    scenario_start_nodes(&s, 704, 1);
    ck_assert_int_eq(scenario_create(&s, "young"), KW_NONE);
    scenario_set_config(&s, "young", "segment.ms", "1");
    fill(&s, "young");
    sim_cluster_kill(s.cluster, 0, false);
    scenario_run_for(&s, 500);
    sim_host_set_clock_skew(sim_cluster_host(s.cluster, 0), INT64_C(30) * 86400000);
    sim_cluster_start(s.cluster, 0);
    struct node *n = sim_cluster_node(s.cluster, 0);
    n->config.retention_check_ms = 60000;
    scenario_run_for(&s, 20000);
    sim_host_set_clock_skew(sim_cluster_host(s.cluster, 0), 0);
    scenario_run_for(&s, 90000);
    ck_assert_int_eq(
        log_start_offset(node_partition_log(node_partition_find_named(n, KW_STR("young"), 0))), 0);
    scenario_end(&s);
}
END_TEST

/* max.compaction.lag.ms is when a record may be compacted at the latest: its segment must have been
 * closed by then. */
START_TEST(compaction__comes_before_the_maximal_lag)
{
    struct scenario s;
    scenario_start_nodes(&s, 704, 1);
    ck_assert_int_eq(scenario_create(&s, "lag"), KW_NONE);
    scenario_set_config(&s, "lag", "cleanup.policy", "compact");
    scenario_set_config(&s, "lag", "min.cleanable.dirty.ratio", "1");
    scenario_set_config(&s, "lag", "max.compaction.lag.ms", "5000");
    for (int i = 0; i < 5; i++) {
        ck_assert_int_eq(produce(&s, "lag"), KW_NONE);
        scenario_run_for(&s, 3000);
    }
    ck_assert_int_gt(clean_to(&s, "lag"), 0);
    scenario_end(&s);
}
END_TEST

static int64_t closes_after_ms(struct scenario *s, const char *topic)
{
    struct node *n = sim_cluster_node(s->cluster, 0);
    const struct log_config *c =
        log_get_config(node_partition_log(node_partition_find_named(n, kw_str_of(topic), 0)));
    ck_assert_int_ge(c->segment_jitter_ms, 0);
    ck_assert_int_lt(c->segment_jitter_ms, 50000);
    return c->segment_ms - c->segment_jitter_ms;
}

/* Logs that began together do not close their segments together. */
START_TEST(segment__jitter_is_another_one_for_each_log)
{
    struct scenario s;
    scenario_start_nodes(&s, 705, 1);
    for (int i = 0; i < 2; i++) {
        const char *name = i == 0 ? "one" : "two";
        ck_assert_int_eq(scenario_create(&s, name), KW_NONE);
        scenario_set_config(&s, name, "segment.ms", "50000");
        scenario_set_config(&s, name, "segment.jitter.ms", "60000"); /* never all of it */
    }
    int64_t one = closes_after_ms(&s, "one");
    ck_assert_int_ne(one, closes_after_ms(&s, "two"));
    scenario_set_config(&s, "one", "retention.ms", "1000");
    ck_assert_int_eq(one, closes_after_ms(&s, "one"));
    scenario_end(&s);
}
END_TEST

/* The clock of a machine is a month behind when it starts, and is set right. The next life, and any
 * broker that copies the log, judges the horizon by the right time. */
START_TEST(compaction__after_a_start_with_a_clock_that_is_behind_keeps_tombstones)
{
    struct scenario s;
    struct kb_view segment;
    struct kw_batches it;
    struct kw_batch b;
    scenario_start_nodes(&s, 707, 1);
    struct sim_host *host = sim_cluster_host(s.cluster, 0);
    make_compacted(&s, "keys");
    sim_cluster_kill(s.cluster, 0, false);
    scenario_run_for(&s, 500);
    sim_host_set_clock_skew(host, INT64_C(-30) * 86400000);
    sim_cluster_start(s.cluster, 0);
    scenario_run_for(&s, 5000);
    sim_host_set_clock_skew(host, 0);
    ck_assert_int_eq(produce_value(&s, "keys", kw_bytes_of(NULL, 0)), KW_NONE);
    scenario_run_for(&s, 10);
    ck_assert_int_eq(produce(&s, "keys"), KW_NONE);
    scenario_run_for(&s, 3000);
    ck_assert_int_eq(sim_disk_view(sim_host_disk(host), "/data/keys-0/00000000000000000000.log",
                                   false, &segment),
                     0);
    kw_batches_init(&it, segment.data, segment.size);
    ck_assert_int_eq(kw_batches_next(&it, &b), KW_BATCHES_ONE);
    ck_assert(kw_batch_is(&b, KW_BATCH_HORIZON));
    ck_assert_int_gt(b.base_timestamp, kb_env_wall_ms(sim_env_kb(s.client_env)));
    scenario_end(&s);
}
END_TEST

static struct kb_buf cleaner_lines;

static void keep_cleaner_line(void *arg, enum kb_log_level level, const char *component,
                              const char *text)
{
    if (strcmp(component, "cleaner") == 0 || strstr(text, "event=limit_reached") != NULL)
        kb_buf_printf(&cleaner_lines, "%s\n", text);
}

/* Each key is written twice. One run rewrites the log once, however small the map is. */
START_TEST(compaction__of_more_keys_than_the_map_holds_completes)
{
    enum { RECORDS = 600 };
    for (int larger = 0; larger < 2; larger++) {
        struct scenario s;
        scenario_start_nodes(&s, 710, 1);
        struct node *n = sim_cluster_node(s.cluster, 0);
        n->config.cleaner_enable = false;
        n->config.cleaner_dedupe_bytes = larger ? 1600 : 100;
        make_compacted(&s, "keys");
        for (int i = 0; i <= RECORDS; i++) {
            int key = i % (RECORDS / 2);
            scenario_run_for(&s, 2);
            ck_assert_int_eq(
                produce_keyed(&s, "keys", kw_bytes_of(&key, sizeof(key)), kw_bytes_of("v", 1)),
                KW_NONE);
        }
        kb_log_set_sink(keep_cleaner_line, NULL, KB_LOG_INFO);
        n->config.cleaner_enable = true;
        scenario_run_for(&s, 30000);
        ck_assert_int_eq(clean_to(&s, "keys"), RECORDS);
        kb_buf_append(&cleaner_lines, "", 1);
        const char *lines = (const char *)cleaner_lines.data;
        ck_assert_ptr_nonnull(strstr(lines, " read=600 kept=300 "));
        ck_assert_ptr_null(strstr(lines, "event=limit_reached"));
        kb_buf_release(&cleaner_lines);
        scenario_end(&s);
    }
}
END_TEST

static int count_copies(void *arg, const char *name, enum kb_fs_type type)
{
    *(int *)arg += strstr(name, "orders-0-2024") != NULL;
    return 0;
}

/* An operator's copy whose name reads as another partition of a known topic. */
START_TEST(copy__of_a_partition_is_never_deleted)
{
    struct scenario s;
    struct kb_buf id = {0};
    int copies = 0;
    scenario_start_nodes(&s, 711, 1);
    struct sim_disk *disk = sim_host_disk(sim_cluster_host(s.cluster, 0));
    ck_assert_int_eq(produce(&s, "orders"), KW_NONE);
    sim_cluster_kill(s.cluster, 0, false);
    scenario_run_for(&s, 100);
    ck_assert_int_eq(sim_disk_read(disk, "/data/orders-0/partition.metadata", &id), 0);
    sim_disk_put(disk, "/data/orders-0-2024/partition.metadata", id.data, id.size);
    sim_cluster_start(s.cluster, 0);
    scenario_run_for(&s, 5000);
    ck_assert(scenario_all_running(&s));
    ck_assert_int_eq(sim_disk_list(disk, "/data", false, count_copies, &copies), 0);
    ck_assert_int_eq(copies, 1);
    kb_buf_release(&id);
    scenario_end(&s);
}
END_TEST

START_TEST(topic_settings__preallocate_and_retention_bytes_reach_the_log)
{
    struct scenario s;
    scenario_start_nodes(&s, 712, 1);
    struct node *n = sim_cluster_node(s.cluster, 0);
    struct sim_disk *disk = sim_host_disk(sim_cluster_host(s.cluster, 0));
    ck_assert_int_eq(scenario_create(&s, "t"), KW_NONE);
    scenario_set_config(&s, "t", "segment.bytes", "4000000");
    scenario_set_config(&s, "t", "preallocate", "true");
    uint64_t used = sim_disk_used_bytes(disk);
    ck_assert_int_eq(produce(&s, "t"), KW_NONE);
    scenario_run_for(&s, 100);
    ck_assert_uint_gt(sim_disk_used_bytes(disk), used + 3900000);
    scenario_set_config(&s, "t", "retention.bytes", "0");
    scenario_run_for(&s, n->config.retention_check_ms + 2000);
    ck_assert_int_eq(
        log_start_offset(node_partition_log(node_partition_find_named(n, KW_STR("t"), 0))), 1);
    scenario_end(&s);
}
END_TEST

static size_t count_failing(const struct node *n)
{
    size_t count = 0;
    for (const struct node_notice *notice = n->notices; notice != NULL; notice = notice->next)
        count += strncmp(notice->key, KC_NOTICE_FAILING, strlen(KC_NOTICE_FAILING)) == 0;
    return count;
}

static bool has_no_failing_work(struct scenario *s)
{
    return count_failing(sim_cluster_node(s->cluster, 0)) == 0;
}

static bool has_failing_work(struct scenario *s)
{
    sim_disk_settings(sim_host_disk(sim_cluster_host(s->cluster, 0)))->no_space_at = 1;
    return !has_no_failing_work(s);
}

/* A copy-on-write file system may need space even to remove a file. */
START_TEST(removal__that_keeps_failing_is_a_notice_until_it_succeeds)
{
    struct scenario s;
    struct kb_view v;
    scenario_start_nodes(&s, 713, 1);
    struct node *n = sim_cluster_node(s.cluster, 0);
    struct sim_disk *disk = sim_host_disk(sim_cluster_host(s.cluster, 0));
    scenario_set_config(&s, "orders", "segment.ms", "1");
    scenario_set_config(&s, "orders", "file.delete.delay.ms", "10000");
    fill(&s, "orders");
    scenario_set_config(&s, "orders", "retention.bytes", "1");
    scenario_run_for(&s, 5000);
    ck_assert_int_eq(sim_disk_view(disk, SCENARIO_LOG ".deleted", false, &v), 0);
    scenario_until(&s, has_failing_work, 5 * n->config.retention_check_ms + 60000, "a notice");
    ck_assert_str_eq(n->notices->key, KC_NOTICE_FAILING "retention");
    sim_disk_settings(disk)->no_space_at = 0;
    scenario_until(&s, has_no_failing_work, n->config.retention_check_ms + 60000, "its end");
    ck_assert_int_lt(sim_disk_view(disk, SCENARIO_LOG ".deleted", false, &v), 0);
    scenario_end(&s);
}
END_TEST

START_TEST(savepoint__that_keeps_failing_is_a_notice_until_it_succeeds)
{
    struct scenario s;
    scenario_start_nodes(&s, 715, 1);
    struct node *n = sim_cluster_node(s.cluster, 0);
    node_savepoints_set_unit(n, 1);
    ck_assert_int_eq(produce(&s, "orders"), KW_NONE);
    scenario_until(&s, has_failing_work, 120000, "a notice");
    ck_assert_str_eq(n->notices->key, KC_NOTICE_FAILING "savepoint");
    sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, 0)))->no_space_at = 0;
    scenario_until(&s, has_no_failing_work, 60000, "its end");
    scenario_end(&s);
}
END_TEST

START_TEST(segment__that_another_program_deleted_is_a_notice)
{
    struct scenario s;
    scenario_start_nodes(&s, 716, 1);
    struct node *n = sim_cluster_node(s.cluster, 0);
    ck_assert_int_eq(produce(&s, "orders"), KW_NONE);
    scenario_run_for(&s, 120000);
    ck_assert_uint_eq(count_failing(n), 0);
    ck_assert_int_eq(produce(&s, "orders"), KW_NONE);
    scenario_run_for(&s, 5000);
    ck_assert_int_eq(sim_disk_remove(sim_host_disk(sim_cluster_host(s.cluster, 0)), SCENARIO_LOG),
                     0);
    scenario_run_for(&s, 120000);
    ck_assert_uint_eq(count_failing(n), 1);
    ck_assert_str_eq(n->notices->key, KC_NOTICE_FAILING "segments");
    scenario_end(&s);
}
END_TEST

START_TEST(scrub__failures_that_are_few_or_brief_are_no_notice)
{
    struct scenario s;
    scenario_start_nodes(&s, 714, 1);
    struct node *n = sim_cluster_node(s.cluster, 0);
    struct node_partition *p = node_partition_find_named(n, KW_STR("orders"), 0);
    for (int i = 0; i < 10; i++)
        node_upkeep_report(p, UPKEEP_SCRUB, "briefly");
    node_upkeep_report(p, UPKEEP_SCRUB, NULL);
    for (int i = 0; i < 3; i++) {
        ck_assert_uint_eq(count_failing(n), 0);
        scenario_run_for(&s, 30000);
        node_upkeep_report(p, UPKEEP_SCRUB, "again");
    }
    ck_assert_uint_eq(count_failing(n), 1);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_cleaner", savepoint__that_keeps_failing_is_a_notice_until_it_succeeds,
          removal__that_keeps_failing_is_a_notice_until_it_succeeds,
          segment__that_another_program_deleted_is_a_notice,
          scrub__failures_that_are_few_or_brief_are_no_notice,
          segment__jitter_is_another_one_for_each_log, compaction__comes_before_the_maximal_lag,
          retention__goes_on_until_all_that_is_old_is_gone,
          retention__forgets_a_clock_that_was_wrong_at_the_start,
          compaction__of_a_log_that_was_set_aside_is_dropped,
          compaction__that_misses_a_segment_fails_only_if_the_replica_stays,
          compaction__goes_on_while_logs_are_due, compaction__that_fails_holds_up_no_other_log,
          compaction__after_a_start_with_a_clock_that_is_behind_keeps_tombstones,
          compaction__of_more_keys_than_the_map_holds_completes,
          copy__of_a_partition_is_never_deleted,
          topic_settings__preallocate_and_retention_bytes_reach_the_log)
