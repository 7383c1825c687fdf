/* One cluster backs up to a bucket, and the other restores from it, or the first one does. */
#include <stdio.h>

#include "broker/features/restore/private.h"
#include "broker/node/coord/group.h"
#include "broker/node/partition/remote.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "coordinator/metadata/access/quota.h"
#include "coordinator/metadata/access/scram.h"
#include "coordinator/metadata/tier/tier.h"
#include "tests/sim/sim_net.h"
#include "tests/unit/node/restore_kit.h"

#define ORDERS kc_str("orders")

static void make_topic(int node, const char *name, int32_t partitions, int batches)
{
    two_create_topic(node, name, partitions);
    kit_fill(node, name, batches);
}

static void set_user(int node, const char *name, enum ks_mechanism mechanism, const char *salt)
{
    static const uint8_t salted[64] = {1};
    struct kw_alter_user_scram_credentials_request_upsertion u = {
        kw_str_of(name), (int8_t)mechanism, 4096, kw_bytes_of(salt, strlen(salt)),
        kw_bytes_of(salted, ks_scram_size(mechanism))};
    const struct kw_alter_user_scram_credentials_response *r = two_call(
        node, KW_API_ALTER_USER_SCRAM_CREDENTIALS, 0,
        &(struct kw_alter_user_scram_credentials_request){.upsertions = &u, .upsertions_count = 1});
    ck_assert_int_eq(r->results[0].error_code, KW_NONE);
}

static void set_quota(int node, const char *user)
{
    struct kw_alter_client_quotas_request_entity entity = {KW_STR("user"), kw_str_of(user)};
    struct kw_alter_client_quotas_request_op op = {KW_STR("producer_byte_rate"), 1e6, false};
    struct kw_alter_client_quotas_request_entry entry = {&entity, 1, &op, 1};
    const struct kw_alter_client_quotas_response *r = two_call(
        node, KW_API_ALTER_CLIENT_QUOTAS, 1, &(struct kw_alter_client_quotas_request){&entry, 1});
    ck_assert_int_eq(r->entries[0].error_code, KW_NONE);
}

static void set_group_config(int node, const char *group, const char *name, const char *value)
{
    struct kw_incremental_alter_configs_request_config config = {kw_str_of(name), 0,
                                                                 kw_str_of(value)};
    struct kw_incremental_alter_configs_request_resource resource = {META_RESOURCE_GROUP,
                                                                     kw_str_of(group), &config, 1};
    const struct kw_incremental_alter_configs_response *r =
        two_call(node, KW_API_INCREMENTAL_ALTER_CONFIGS, 1,
                 &(struct kw_incremental_alter_configs_request){&resource, 1});
    ck_assert_int_eq(r->responses[0].error_code, KW_NONE);
}

static struct kw_acl cluster_acl(const char *principal, int8_t permission, const char *host)
{
    return (struct kw_acl){KW_ACL_CLUSTER,      KW_ACL_LITERAL,       KW_ACL_ALL,     permission,
                           KW_ACL_CLUSTER_NAME, kw_str_of(principal), kw_str_of(host)};
}

static int coordinator_of(int node, const char *group)
{
    return coord_partition_of(fleet_node(node), &coord_groups, kw_str_of(group))->leader;
}

static void set_share_start(int node, const char *group, int64_t offset)
{
    struct kw_alter_share_group_offsets_request_partition p = {0, offset};
    struct kw_alter_share_group_offsets_request_topic t = {KW_STR("orders"), &p, 1};
    const struct kw_alter_share_group_offsets_request q = {kw_str_of(group), &t, 1};
    const struct kw_alter_share_group_offsets_response *r = NULL;
    TWO_UNTIL((r = two_call(coordinator_of(node, group), KW_API_ALTER_SHARE_GROUP_OFFSETS, 0, &q))
                      ->error_code == KW_NONE &&
              r->responses[0].partitions[0].error_code == KW_NONE)
}

static int64_t share_start(int node, const char *group)
{
    struct kw_describe_share_group_offsets_request_group g = {kw_str_of(group), NULL, -1};
    const struct kw_describe_share_group_offsets_response *r =
        two_call(coordinator_of(node, group), KW_API_DESCRIBE_SHARE_GROUP_OFFSETS, 0,
                 &(struct kw_describe_share_group_offsets_request){&g, 1});
    return r->groups[0].topics_count > 0 ? r->groups[0].topics[0].partitions[0].start_offset : -1;
}

/* A key that contains both texts. */
static char *find_key(const char *area, const char *kind)
{
    for (size_t i = 0; i < sim_bucket_count(kit_bucket()); i++) {
        const char *key = sim_bucket_at(kit_bucket(), i)->key;
        if (strstr(key, area) != NULL && strstr(key, kind) != NULL)
            return kb_strdup(key);
    }
    ck_abort_msg("the bucket has no such object");
    return NULL;
}

static void expect_snapshot_round_trip(int node)
{
    const struct meta_image *image = fleet_node(node)->image;
    struct meta_image *read = NULL;
    struct kb_buf bytes = {0};
    meta_snapshot_write(image, &bytes);
    ck_assert_int_eq(meta_snapshot_read(kb_view_of(bytes.data, bytes.size), &read), 0);
    struct meta_image *clone = meta_image_clone(read);
    (void)meta_image_free(read);
    ck_assert_uint_eq(meta_image_content_hash(clone), meta_image_content_hash(image));
    (void)meta_image_free(clone);
    kb_buf_release(&bytes);
}

static void fill_whole_cluster(void)
{
    make_topic(SOURCE, "orders", 3, 12);
    make_topic(SOURCE, "emptied", 1, 2);
    two_create_topic(SOURCE, "unused", 2);
    kit_delete_records(SOURCE, "orders", 250);
    kit_delete_records(SOURCE, "emptied", 200);
    two_set_config(SOURCE, "orders", "max.message.bytes", "50000");
    two_set_config(SOURCE, "", "log.retention.ms", "987654321");
    two_commit(SOURCE, "billing", "orders", 300);
    two_commit(SOURCE, "ahead", "orders", 5000);
    set_share_start(SOURCE, "queue", 400);
    set_user(SOURCE, "app", KS_SCRAM_SHA_256, "old");
    set_user(SOURCE, "app", KS_SCRAM_SHA_512, "old");
    set_user(SOURCE, "admin", KS_SCRAM_SHA_256, "old");
    set_user(SOURCE, "admin", KS_SCRAM_SHA_512, "old");
    set_quota(SOURCE, "app");
    set_group_config(SOURCE, "queue", "share.auto.offset.reset", "earliest");
}

static void expect_settings(const struct meta_image *image)
{
    ck_assert_str_eq(meta_configs_get(&two_copy("orders")->configs, "max.message.bytes"), "50000");
    ck_assert_str_eq(meta_broker_config(image, TARGET, "log.retention.ms"), "987654321");
    ck_assert_ptr_null(meta_configs_get(&two_copy("orders")->configs, "retention.ms"));
    ck_assert_ptr_nonnull(meta_scram_find(image, "app", KS_SCRAM_SHA_512));
    ck_assert_ptr_null(meta_scram_find(image, "admin", KS_SCRAM_SHA_512));
    ck_assert_mem_eq(meta_scram_find(image, "admin", KS_SCRAM_SHA_256)->salt, "new", 3);
    const struct meta_quota *quota = meta_quota_find(image, KW_STR("app"), kw_str_null());
    ck_assert_ptr_nonnull(quota);
    ck_assert_double_eq(quota->limits[META_QUOTA_PRODUCE], 1e6);
    ck_assert_str_eq(
        meta_configs_get(meta_image_resource_configs(image, META_RESOURCE_GROUP, "queue"),
                         "share.auto.offset.reset"),
        "earliest");
    ck_assert_int_gt(meta_image_next_producer_id(image), INT32_MAX);
}

START_TEST(restore__brings_back_a_whole_cluster)
{
    kit_begin(1, "");
    fill_whole_cluster();
    char *id = kit_backup(SOURCE);
    set_user(TARGET, "admin", KS_SCRAM_SHA_256, "new");
    (void)kit_backup(TARGET);
    const Kvorum__RestoreResponse *r = kit_plan(TARGET, OPTIONS(0));
    ck_assert_ptr_nonnull(kit_finding(r, "users"));
    ck_assert_str_eq(r->plan->backup, id);
    ck_assert(r->plan->topics_count == 3 && r->plan->partitions == 6 && r->plan->groups == 2);
    ck_assert(r->plan->share_groups == 1 && r->plan->users == 1 && r->plan->quotas == 1);
    ck_assert_ptr_null(kit_status(TARGET));

    kit_restore(TARGET, OPTIONS(0));
    kit_expect_equal(SOURCE, "orders", TARGET, "orders");
    kit_expect_equal(SOURCE, "emptied", TARGET, "emptied");
    kit_expect_equal(SOURCE, "unused", TARGET, "unused");
    ck_assert_int_eq(two_offset(TARGET, "billing", "orders"), 300);
    ck_assert_int_eq(two_offset(TARGET, "ahead", "orders"), 1200);
    ck_assert_int_eq(share_start(TARGET, "queue"), 400);
    expect_settings(fleet_node(TARGET)->image);
    ck_assert_int_eq(two_produce(TARGET, "orders", 0, 1), KW_NONE);
    ck_assert_uint_eq(kit_status(TARGET)->total_bytes, r->plan->download_bytes);
    expect_snapshot_round_trip(TARGET);
    two_end();
}
END_TEST

START_TEST(restore__does_not_lock_the_operator_out)
{
    kit_begin(2, "");
    make_topic(SOURCE, "orders", 1, 1);
    /* The only client is this operator, who may do anything as long as no ACL covers it. */
    two_acl(SOURCE, true, cluster_acl("User:ANONYMOUS", KW_ACL_ALLOW, "*"));
    struct meta_image *image = fleet_node(TARGET)->image;
    Kc__AclRecord acl = KC__ACL_RECORD__INIT;
    Kc__Record record = KC__RECORD__INIT;
    Kc__Record *records[] = {&record};
    const struct meta_acl_client admin = {"User:admin", "10.0.0.1", true, "Role:ops\n"};
    record.kind_case = KC__RECORD__KIND_ACL;
    record.acl = &acl;
    ck_assert_int_eq(meta_restore_judge(image, &record, &admin), META_SETTING_INVALID);
    acl = (Kc__AclRecord){.base = acl.base,
                          .resource_type = KW_ACL_CLUSTER,
                          .resource_name = kc_str("kafka-cluster"),
                          .pattern_type = KW_ACL_LITERAL,
                          .principal = kc_str("User:*"),
                          .host = kc_str("10.0.0.0/8"),
                          .operation = KW_ACL_DESCRIBE,
                          .permission_type = KW_ACL_DENY};
    ck_assert_int_eq(meta_restore_judge(image, &record, &admin), META_SETTING_LOCKS_OUT);
    ck_assert_int_eq(meta_restore_judge(image, &record, NULL), META_SETTING_NEW);
    acl.principal = kc_str("Role:ops");
    ck_assert_int_eq(meta_restore_judge(image, &record, &admin), META_SETTING_LOCKS_OUT);
    acl.operation = KW_ACL_ALTER;
    acl.permission_type = KW_ACL_ALLOW;
    ck_assert(!meta_restore_needs_grant(image, records, 1, &admin));

    /* The backup reads the ACLs at its end, when they no longer allow the operator anything. */
    two_acl(SOURCE, true, cluster_acl("User:former", KW_ACL_ALLOW, "*"));
    sim_bucket_settings(kit_bucket())->delay_us_min = 300000;
    sim_bucket_settings(kit_bucket())->delay_us_max = 300000;
    const Kvorum__BackupSummary *begun = kit_begin_backup(SOURCE);
    two_acl(SOURCE, false, cluster_acl("User:ANONYMOUS", KW_ACL_ALLOW, "*"));
    kit_await_backup(SOURCE, begun);
    ck_assert_int_eq(kit_plan(SOURCE, OPTIONS(0))->error, KW_CLUSTER_AUTHORIZATION_FAILED);
    ck_assert_ptr_nonnull(kit_finding(kit_plan(TARGET, OPTIONS(0)), "acls"));
    kit_restore(TARGET, OPTIONS(0));
    ck_assert_int_eq(kit_plan(TARGET, OPTIONS(0))->error, KW_NONE);
    two_acl(TARGET, false, cluster_acl("User:former", KW_ACL_ALLOW, "*"));
    two_end();
}
END_TEST

START_TEST(plan__refuses_what_would_overwrite_or_guess)
{
    kit_begin(3, "");
    ck_assert_int_eq(kit_plan(TARGET, OPTIONS(0))->error, KW_RESOURCE_NOT_FOUND);
    make_topic(TARGET, "orders", 2, 2);
    make_topic(TARGET, "more", 1, 1);
    two_set_config(TARGET, "more", "min.insync.replicas", "2");
    make_topic(SOURCE, "orders", 1, 1);
    char *id = kit_backup(TARGET);
    (void)kit_backup(SOURCE);
    const Kvorum__RestoreResponse *r = kit_plan(SOURCE, OPTIONS(0));
    ck_assert_int_eq(r->error, KW_INVALID_REQUEST);
    ck_assert_ptr_nonnull(strstr(r->message, id));
    r = kit_start(SOURCE, OPTIONS(id), 1);
    ck_assert_int_eq(r->error, KW_POLICY_VIOLATION);
    ck_assert(kit_finding(r, "not_empty")->error);
    ck_assert(kit_finding(kit_start(SOURCE, OPTIONS(id, ORDERS), 2), "exists")->error);
    ck_assert_int_eq(kit_plan(SOURCE, OPTIONS(id, kc_str("other")))->error, KW_RESOURCE_NOT_FOUND);
    ck_assert_int_eq(kit_plan(SOURCE, OPTIONS(kc_str("../x")))->error, KW_INVALID_REQUEST);
    ck_assert_int_eq(kit_plan(SOURCE, OPTIONS(id, NULL, ORDERS))->error, KW_INVALID_REQUEST);
    ck_assert_int_eq(kit_plan(SOURCE, OPTIONS(id, ORDERS, kc_str("__consumer_offsets")))->error,
                     KW_INVALID_REQUEST);
    ck_assert_ptr_null(kit_status(SOURCE));

    struct kb_uuid kept = kit_topic(SOURCE, "orders")->id;
    ck_assert(
        !kit_finding(kit_plan(SOURCE, OPTIONS(id, .skip_existing = true)), "replication")->error);
    kit_restore(SOURCE, OPTIONS(id, .skip_existing = true));
    ck_assert(kb_uuid_equal(&kit_topic(SOURCE, "orders")->id, &kept));
    ck_assert_uint_eq(kit_topic(SOURCE, "more")->partitions[0]->replicas_count, 1);
    kit_expect_equal(TARGET, "more", SOURCE, "more");
    ck_assert_int_eq(two_produce(SOURCE, "more", 0, 1), KW_NONE);
    two_end();
}
END_TEST

START_TEST(latest__is_not_the_backup_of_a_new_cluster_with_empty_topics)
{
    kit_begin(11, "");
    make_topic(SOURCE, "orders", 1, 1);
    char *id = kit_backup(SOURCE);
    two_create_topic(TARGET, "orders", 1);
    (void)kit_backup(TARGET);
    ck_assert_str_eq(kit_plan(TARGET, OPTIONS(0))->plan->backup, id);
    ck_assert_str_eq(kit_plan(TARGET, OPTIONS(.topic = ORDERS))->plan->backup, id);
    two_end();
}
END_TEST

START_TEST(latest__passes_over_a_backup_that_lacks_a_partition)
{
    struct kw_create_topics_request_topic single = {KW_STR("orders"), 3, 1};
    kit_begin(12, "");
    (void)two_call(TARGET, KW_API_CREATE_TOPICS, 7,
                   &(struct kw_create_topics_request){&single, 1, 10000});
    make_topic(TARGET, "safe", 1, 1);
    kit_fill(TARGET, "orders", 1);
    char *complete = kit_backup(TARGET);
    fleet_kill("3");
    char *incomplete = kit_backup(TARGET);
    const Kvorum__RestoreResponse *r = kit_plan(SOURCE, OPTIONS(0));
    ck_assert_str_eq(r->plan->backup, complete);
    ck_assert_ptr_nonnull(strstr(kit_finding(r, "latest")->text, incomplete));
    ck_assert_str_eq(kit_plan(SOURCE, OPTIONS(.topic = ORDERS))->plan->backup, complete);
    ck_assert_str_eq(kit_plan(SOURCE, OPTIONS(.topic = kc_str("safe")))->plan->backup, incomplete);

    ck_assert_int_eq(kit_remove_backup(TARGET, complete), KW_NONE);
    TWO_UNTIL(kit_plan(SOURCE, OPTIONS(0))->error == KW_POLICY_VIOLATION)
    ck_assert_int_eq(kit_start(SOURCE, OPTIONS(incomplete), 1)->error, KW_NONE);
    ck_assert_uint_eq(kit_await(SOURCE)->omissions_count, 1);
    two_end();
}
END_TEST

START_TEST(groups__are_restored_in_several_steps)
{
    enum { GROUPS = 150 };
    char name[16];
    kit_begin(13, "");
    make_topic(SOURCE, "orders", 1, 2);
    for (int i = 0; i < GROUPS; i++) {
        (void)snprintf(name, sizeof(name), "group-%d", i);
        two_commit(SOURCE, name, "orders", i);
    }
    (void)kit_backup(SOURCE);
    kit_restore(TARGET, OPTIONS(0));
    for (int i = 0; i < GROUPS; i++) {
        (void)snprintf(name, sizeof(name), "group-%d", i);
        ck_assert_int_eq(two_offset(TARGET, name, "orders"), i);
    }
    two_end();
}
END_TEST

START_TEST(topic__comes_back_beside_the_original_or_in_its_place)
{
    kit_begin(4, "");
    make_topic(TARGET, "orders", 2, 8);
    make_topic(TARGET, "other", 1, 1);
    two_commit(TARGET, "billing", "orders", 100);
    char *id = kit_backup(TARGET);
    two_commit(TARGET, "billing", "orders", 700);
    struct meta_restore_options copy = {.topic = ORDERS, .new_name = kc_str("copy")};
    ck_assert_ptr_nonnull(kit_finding(kit_plan(TARGET, copy), "groups"));
    uint64_t first = kit_start(TARGET, copy, 7)->status->id;
    ck_assert_int_eq(kit_remove_backup(TARGET, id), KW_POLICY_VIOLATION);
    ck_assert_uint_eq(kit_await(TARGET)->topics, 1);
    ck_assert_uint_eq(kit_start(TARGET, copy, 7)->status->id, first);
    ck_assert_int_eq(kit_start(TARGET, copy, 8)->error, KW_POLICY_VIOLATION);
    kit_expect_equal(TARGET, "orders", TARGET, "copy");
    ck_assert_int_eq(two_offset(TARGET, "billing", "orders"), 700);
    ck_assert_int_eq(two_offset(TARGET, "billing", "copy"), -1);

    two_commit(TARGET, "billing", "other", 50);
    kit_delete_topic(TARGET, "orders");
    (void)kit_backup(TARGET); /* the latest one lacks the topic */
    kit_restore(TARGET, OPTIONS(.topic = ORDERS, .groups = true, .unlimited_retention = true));
    kit_expect_equal(TARGET, "orders", TARGET, "copy");
    ck_assert_str_eq(meta_configs_get(&two_copy("orders")->configs, "retention.ms"), "-1");
    ck_assert_int_eq(two_offset(TARGET, "billing", "orders"), 100);
    ck_assert_int_eq(two_offset(TARGET, "billing", "other"), 50);
    ck_assert_int_eq(kit_remove_backup(TARGET, id), KW_NONE);
    two_end();
}
END_TEST

START_TEST(restore__survives_crashes_and_a_faulty_bucket)
{
    kit_begin(5, "");
    make_topic(SOURCE, "orders", 4, 40);
    two_commit(SOURCE, "billing", "orders", 300);
    (void)kit_backup(SOURCE);
    ck_assert_int_eq(kit_start(TARGET, OPTIONS(0), 1)->error, KW_NONE);
    struct sim_bucket_settings *faults = sim_bucket_settings(kit_bucket());
    faults->fail_ppm = faults->corrupt_ppm = 150000;
    faults->delay_us_max = 100000;
    for (int i = 0; i < 8; i++) {
        const char id[] = {"2134"[i % 4], '\0'};
        fleet_run_for(300 + 100 * (uint64_t)i);
        ck_assert(i > 2 || meta_restore_running(fleet_node(1)->image) != NULL);
        fleet_start(id);
        fleet_expect_cluster("234");
        expect_snapshot_round_trip(TARGET);
    }
    ck_assert_str_eq(kit_await(TARGET)->phase, "done");
    ck_assert_uint_gt(sim_bucket_counts(kit_bucket())->corrupted, 0);
    kit_expect_equal(SOURCE, "orders", TARGET, "orders");
    TWO_UNTIL(two_offset(TARGET, "billing", "orders") == 300)
    two_end();
}
END_TEST

static void change_links(void (*change)(struct sim_host *from, struct sim_host *to))
{
    for (int from = 2; from <= 4; from++) {
        for (int to = 2; to <= 4; to++) {
            if (from != to)
                change(fleet[from].solo.host, fleet[to].solo.host);
        }
    }
}

/* As the controller sees it. */
static const struct meta_partition *first_partition(void)
{
    return kit_topic(1, "orders")->partitions[0];
}

START_TEST(partition__is_complete_only_once_committed_and_under_that_leader)
{
    kit_begin(14, "");
    make_topic(TARGET, "orders", 2, 1);
    (void)kit_backup(TARGET);
    kit_delete_topic(TARGET, "orders");
    char *key = find_key("/1/", ".object"); /* without it, the topic is not sealed */
    ck_assert_int_eq(sim_bucket_remove(kit_bucket(), key), 0);
    ck_assert_int_eq(kit_start(TARGET, OPTIONS(0), 1)->error, KW_NONE);
    change_links(sim_net_cut);
    fleet_run_for(1500);
    ck_assert(!meta_restore_is_complete(fleet_node(1)->image, first_partition()));
    change_links(sim_net_heal);
    TWO_UNTIL(meta_restore_is_complete(fleet_node(1)->image, first_partition()))
    const int32_t leader = first_partition()->leader;
    fleet_kill((const char[]){(char)('0' + leader), '\0'});
    for (int waited_ms = 0; first_partition()->leader == leader; waited_ms++) {
        ck_assert_int_lt(waited_ms, TWO_WAIT_MS);
        fleet_run_for(1);
    }
    ck_assert(!meta_restore_is_complete(fleet_node(1)->image, first_partition()));
    TWO_UNTIL(meta_restore_is_complete(fleet_node(1)->image, first_partition()))
    (void)kb_free(key);
    two_end();
}
END_TEST

static void await_lasting_problem(const char *key)
{
    const Kvorum__RestoreStatus *s = NULL;
    TWO_UNTIL((s = kit_status(TARGET))->n_problems == 1 && s->problems[0]->lasting &&
              strstr(s->problems[0]->text, key) != NULL && s->writable_topics == 1)
    ck_assert_str_eq(s->problems[0]->topic, "orders");
}

START_TEST(restore__names_a_corrupt_object_and_waits_for_it)
{
    kit_begin(6, "");
    make_topic(SOURCE, "orders", 1, 20);
    two_create_topic(SOURCE, "unused", 1);
    (void)kit_backup(SOURCE);
    char *key = find_key("/backup/", ".object");
    ck_assert_int_eq(sim_bucket_flip_bit(kit_bucket(), key, 100, 1), 0);
    ck_assert_int_eq(kit_start(TARGET, OPTIONS(0), 1)->error, KW_NONE);
    await_lasting_problem(key);
    expect_snapshot_round_trip(TARGET);
    ck_assert_int_eq(two_produce(TARGET, "orders", 0, 1), KW_POLICY_VIOLATION);
    ck_assert_int_eq(kit_fetch(TARGET, "orders", 0, 0)->error_code, KW_OFFSET_NOT_AVAILABLE);
    ck_assert_int_eq(two_produce(TARGET, "unused", 0, 1), KW_NONE);
    ck_assert(kit_finding(kit_plan(TARGET, OPTIONS(.topic = ORDERS)), "running")->error);

    ck_assert_int_eq(sim_bucket_flip_bit(kit_bucket(), key, 100, 1), 0);
    ck_assert_str_eq(kit_await(TARGET)->phase, "done");
    kit_expect_equal(SOURCE, "orders", TARGET, "orders");
    (void)kb_free(key);
    two_end();
}
END_TEST

START_TEST(problem__is_recorded_when_it_changes_but_not_in_every_attempt)
{
    static const struct {
        const char *text;
        bool is_news;
    } attempts[] = {
        {"disk 1", false},    {"disk 1", false},    {"disk 1", true},    {"disk 1", false},
        {"disk 2", true},     {"disk 2", false},    {"request 1", true}, {"request 2", false},
        {"request 3", false}, {"request 4", false}, {"disk 3", false},   {"disk 3", true},
    };
    struct restore_attempts t = {0};
    struct meta_restore_problem recorded = {0};
    kit_begin(6, "");
    for (size_t i = 0; i < sizeof(attempts) / sizeof(attempts[0]); i++) {
        restore_failed(fleet_node(TARGET), &t, false, "%s", attempts[i].text);
        ck_assert_msg(restore_problem_is_news(&t, recorded) == attempts[i].is_news, "%zu", i);
        if (attempts[i].is_news)
            recorded.text = (char *)attempts[i].text;
    }
    node_retry_reset(fleet_node(TARGET), &t.retry);
    two_end();
}
END_TEST

START_TEST(cancel__deletes_only_incomplete_topics)
{
    kit_begin(7, "");
    make_topic(SOURCE, "orders", 1, 20);
    two_create_topic(SOURCE, "unused", 1);
    (void)kit_backup(SOURCE);
    char *key = find_key("/backup/", ".object");
    ck_assert_int_eq(sim_bucket_remove(kit_bucket(), key), 0);
    uint64_t id = kit_start(TARGET, OPTIONS(0), 1)->status->id;
    await_lasting_problem(key);
    ck_assert_int_eq(kit_cancel(TARGET, id + 1)->error, KW_RESOURCE_NOT_FOUND);
    ck_assert_str_eq(kit_cancel(TARGET, id)->status->phase, "cancelled");
    ck_assert_int_eq(kit_cancel(TARGET, id)->error, KW_NONE);
    ck_assert_ptr_null(two_copy("orders"));
    ck_assert_int_eq(two_produce(TARGET, "unused", 0, 1), KW_NONE);
    expect_snapshot_round_trip(TARGET);
    TWO_UNTIL(fleet_node(2)->restores == NULL && fleet_node(TARGET)->restores == NULL)
    (void)kb_free(key);
    two_end();
}
END_TEST

/* ---- tiered topics ---- */

static const struct meta_tier *tier_of(int node, const char *topic)
{
    return meta_partition_tier(kit_topic(node, topic)->partitions[0]);
}

/* 2,000 records in the bucket, and 300 more on the disk. */
static void make_tiered_topic(int node)
{
    make_topic(node, "orders", 1, 20);
    two_set_config(node, "orders", "remote.storage.enable", "true");
    two_set_config(node, "orders", "local.retention.ms", "1000");
    TWO_UNTIL(tier_of(node, "orders") != NULL && tier_of(node, "orders")->end_offset == 2000)
    two_set_config(node, "orders", "local.retention.ms", "3600000");
    kit_fill(node, "orders", 3);
}

static void refuse_foreign_writes(void *arg, struct sim_host *sender, const char *key,
                                  const struct kb_view *bytes)
{
    ck_assert_msg(sender == fleet[SOURCE].solo.host || strncmp(key, arg, 16) != 0,
                  "the new cluster changes %s", key);
}

START_TEST(tiered__history_is_inherited_and_never_changed)
{
    kit_begin(8, "2345");
    make_tiered_topic(SOURCE);
    for (int i = 0; i < 2; i++) { /* for higher leader epochs */
        fleet_start("5");
        fleet_expect_cluster("5");
    }
    sim_bucket_set_witness(kit_bucket(), refuse_foreign_writes, kit_backup(SOURCE));
    const Kvorum__RestoreResponse *r = kit_plan(TARGET, OPTIONS(0));
    ck_assert_ptr_nonnull(kit_finding(r, "inherited"));
    ck_assert_uint_gt(r->plan->inherited_bytes, 5 * r->plan->download_bytes);
    kit_restore(TARGET, OPTIONS(0));
    const struct meta_topic *t = two_copy("orders");
    struct node_partition *p = node_partition_find(fleet_node(t->partitions[0]->leader), &t->id, 0);
    ck_assert_int_eq(node_partition_local_start(p), 2000);
    ck_assert_int_gt(node_partition_epoch_at(p, 2000),
                     kit_topic(SOURCE, "orders")->partitions[0]->leader_epoch);
    kit_expect_equal(SOURCE, "orders", TARGET, "orders");

    two_set_config(TARGET, "orders", "local.retention.ms", "1000");
    TWO_UNTIL(tier_of(TARGET, "orders")->end_offset >= 2300)
    (void)kit_backup(TARGET);
    kit_expect_equal(SOURCE, "orders", TARGET, "orders");
    kit_delete_records(TARGET, "orders", 2100);
    fleet_run_for(20000);
    two_set_config(TARGET, "", "kvorum.trash.retention.ms", "0");
    kit_delete_topic(TARGET, "orders");
    fleet_run_for(20000);
    two_end();
}
END_TEST

START_TEST(tiered__history_goes_to_the_disks_without_tiering)
{
    kit_begin(9, "5");
    make_tiered_topic(SOURCE);
    (void)kit_backup(SOURCE);
    const Kvorum__RestoreResponse *r = kit_plan(TARGET, OPTIONS(0));
    ck_assert_ptr_nonnull(kit_finding(r, "tiering"));
    ck_assert_uint_eq(r->plan->inherited_bytes, 0);
    kit_restore(TARGET, OPTIONS(0));
    ck_assert(!meta_topic_is_tiered(two_copy("orders")));
    kit_expect_equal(SOURCE, "orders", TARGET, "orders");
    two_end();
}
END_TEST

START_TEST(tiered__copy_in_the_same_cluster_outlives_the_original)
{
    kit_begin(10, "2345");
    make_tiered_topic(TARGET);
    char *id = kit_backup(TARGET);
    char *key = find_key("/tier/", ".object");
    kit_restore(SOURCE, OPTIONS(.copy_history = true));
    kit_restore(TARGET, OPTIONS(.topic = ORDERS, .new_name = kc_str("copy")));
    two_set_config(TARGET, "copy", "local.retention.ms", "1000");
    two_set_config(TARGET, "", "kvorum.trash.retention.ms", "0");
    kit_delete_topic(TARGET, "orders");
    ck_assert_int_eq(kit_remove_backup(TARGET, id), KW_NONE);
    TWO_UNTIL(sim_bucket_find(kit_bucket(), key) == NULL)
    TWO_UNTIL(tier_of(TARGET, "copy") != NULL && tier_of(TARGET, "copy")->end_offset >= 2300)
    fleet_run_for(5000);
    kit_expect_equal(SOURCE, "orders", TARGET, "copy");
    (void)kb_free(key);
    two_end();
}
END_TEST

UNIT_MAIN("restore", restore__brings_back_a_whole_cluster, restore__does_not_lock_the_operator_out,
          plan__refuses_what_would_overwrite_or_guess,
          latest__is_not_the_backup_of_a_new_cluster_with_empty_topics,
          latest__passes_over_a_backup_that_lacks_a_partition,
          groups__are_restored_in_several_steps,
          partition__is_complete_only_once_committed_and_under_that_leader,
          topic__comes_back_beside_the_original_or_in_its_place,
          restore__survives_crashes_and_a_faulty_bucket,
          restore__names_a_corrupt_object_and_waits_for_it,
          problem__is_recorded_when_it_changes_but_not_in_every_attempt,
          cancel__deletes_only_incomplete_topics, tiered__history_is_inherited_and_never_changed,
          tiered__history_goes_to_the_disks_without_tiering,
          tiered__copy_in_the_same_cluster_outlives_the_original)
