/* Backups of three brokers with a separate controller: what they hold, and how they are scheduled,
 * verified and removed while brokers and the bucket fail. */
#include "broker/node/coord/group.h"
#include "coordinator/metadata/tier/tier.h"
#include "tests/unit/node/backup_kit.h"

static void begin_with_orders(uint64_t seed, int records)
{
    kit_begin(seed);
    kit_topic("orders", "342");
    kit_fill("orders", records, "v");
}

static const Kvorum__BackupGroup *group_in(const Kvorum__BackupIndex *index, const char *id)
{
    for (size_t i = 0; i < index->n_groups; i++) {
        if (kb_view_equal(kc_view(&index->groups[i]->id), kb_view_str(id)))
            return index->groups[i];
    }
    ck_abort_msg("the backup lacks the group %s", id);
    return NULL;
}

static bool set_share_offset(int64_t offset)
{
    struct kw_alter_share_group_offsets_request_partition p = {0, offset};
    struct kw_alter_share_group_offsets_request_topic t = {KW_STR("orders"), &p, 1};
    const struct kw_alter_share_group_offsets_response *r =
        two_call(coord_partition_of(fleet_node(TARGET), &coord_groups, KW_STR("queue"))->leader,
                 KW_API_ALTER_SHARE_GROUP_OFFSETS, 0,
                 &(struct kw_alter_share_group_offsets_request){KW_STR("queue"), &t, 1});
    return r->error_code == KW_NONE;
}

static void add_user(void)
{
    struct kw_alter_user_scram_credentials_request_upsertion user = {
        KW_STR("ann"), 1, 4096, kw_bytes_of("salt", 4), kw_bytes_of(kit_repeat(32, "p"), 32)};
    const struct kw_alter_user_scram_credentials_response *r =
        two_call(TARGET, KW_API_ALTER_USER_SCRAM_CREDENTIALS, 0,
                 &(struct kw_alter_user_scram_credentials_request){NULL, 0, &user, 1});
    ck_assert_int_eq(r->results[0].error_code, KW_NONE);
}

static struct kw_acl allow(enum kw_acl_resource resource, const char *name, const char *principal,
                           enum kw_acl_operation operation)
{
    return (struct kw_acl){.resource = resource,
                           .pattern = KW_ACL_LITERAL,
                           .name = kw_str_of(name),
                           .principal = kw_str_of(principal),
                           .host = KW_STR("*"),
                           .operation = operation,
                           .permission = KW_ACL_ALLOW};
}

START_TEST(create__saves_records_offsets_and_settings)
{
    begin_with_orders(1, 40);
    two_create_topic(TARGET, "empty", 5);
    two_set_config(TARGET, "", "log.retention.ms", "123456789");
    two_commit(TARGET, "g", "orders", 7);
    TWO_UNTIL(set_share_offset(4))
    two_acl(TARGET, true, allow(KW_ACL_TOPIC, "secret", "User:ann", KW_ACL_READ));
    add_user();
    const Kvorum__BackupSummary *b = kit_backup();
    const Kvorum__BackupIndex *index = kit_index(b);
    ck_assert_str_eq(kit_records(b, "orders"), kit_repeat(40, "k=v "));
    ck_assert_uint_eq(b->topics, 2);
    ck_assert_uint_eq(b->partitions, 6);
    ck_assert_uint_eq(b->groups, 2);
    ck_assert_uint_eq(b->uploaded_bytes, b->data_bytes);
    ck_assert_int_eq(index->topics[1]->replication_factor, 3);
    ck_assert_str_eq(index->topics[1]->configs[0]->name, "min.insync.replicas");
    ck_assert_int_eq(index->topics[1]->retention_ms, 123456789);
    const Kvorum__BackupGroup__Topic *offsets = group_in(index, "g")->topics[0];
    ck_assert_int_eq(offsets->offsets[0], 7);
    ck_assert(kb_view_equal(kc_view(&offsets->metadata[0]), kb_view_str("state")));
    ck_assert(group_in(index, "queue")->share);
    ck_assert_int_eq(group_in(index, "queue")->topics[0]->offsets[0], 4);
    ck_assert_uint_eq(index->n_records, 3);
    ck_assert_str_eq(index->records[0]->config->name, "log.retention.ms");
    ck_assert_str_eq(index->records[1]->scram->user, "ann");
    ck_assert_str_eq(index->records[2]->acl->resource_name, "secret");
    ck_assert_str_eq(kit_verify(3, b), "");
    kit_end();
}
END_TEST

START_TEST(create__runs_one_backup_at_a_time_and_can_be_repeated_or_cancelled)
{
    begin_with_orders(2, 100);
    kit_slow_bucket(300);
    ck_assert_uint_eq(kit_create(7, false)->backups[0]->sequence, 1);
    ck_assert_int_eq(kit_create(7, false)->error, KW_NONE);
    ck_assert_int_eq(kit_create(8, false)->error, KW_CONCURRENT_TRANSACTIONS);
    ck_assert_int_eq(kit_create(0, false)->error, KW_INVALID_REQUEST);
    TWO_UNTIL(kit_count(".object") >= 3)
    const Kvorum__BackupProgress *progress = KIT_ASK(2, STATUS, .status = true)->progress;
    ck_assert_uint_eq(progress->partitions, 1);
    ck_assert_uint_gt(progress->uploaded_bytes, 0);
    ck_assert_uint_gt(progress->pending_bytes, 0);
    ck_assert_int_eq(KIT_ASK(TARGET, DESCRIBE, .id = kc_str("1"))->error, KW_POLICY_VIOLATION);
    ck_assert_int_eq(KIT_ASK(TARGET, REMOVE, .id = kc_str("1"))->error, KW_NONE);
    ck_assert_uint_eq(kit_await(1)->state, META_BACKUP_FAILED);
    TWO_UNTIL(kit_count("/") == 0 && sim_bucket_in_flight(kit_bucket) == 0)
    ck_assert_int_eq(KIT_ASK(TARGET, REMOVE, .id = kc_str("2"))->error, KW_RESOURCE_NOT_FOUND);
    ck_assert_int_eq(KIT_ASK(TARGET, DESCRIBE, .id = kc_str("../1"))->error, KW_RESOURCE_NOT_FOUND);
    kit_end();
}
END_TEST

START_TEST(create__reads_offsets_before_records)
{
    begin_with_orders(3, 100);
    two_commit(TARGET, "g", "orders", 100);
    kit_slow_bucket(300);
    (void)kit_create(1, false);
    TWO_UNTIL(kit_count(".object") > 0)
    kit_fill("orders", 5, "late");
    two_commit(TARGET, "g", "orders", 105);
    const Kvorum__BackupSummary *b = kit_await(1);
    ck_assert_int_eq(kit_partition(b, "orders")->end_offset, 100);
    ck_assert_int_eq(group_in(kit_index(b), "g")->topics[0]->offsets[0], 100);
    kit_end();
}
END_TEST

START_TEST(create__continues_when_the_coordinator_a_leader_and_the_controller_die)
{
    begin_with_orders(4, 200);
    two_commit(TARGET, "g", "orders", 9);
    kit_slow_bucket(200);
    (void)kit_create(1, false);
    TWO_UNTIL(kit_count(".object") >= 2)
    fleet_kill("2");
    TWO_UNTIL(meta_bucket_broker(fleet_node(TARGET)->image) == 3)
    fleet_start("2");
    fleet_expect_cluster("2");
    fleet_start("31");
    ck_assert_uint_eq(KIT_ASK(SOURCE, LIST, .list = true)->n_backups, 0);
    const Kvorum__BackupSummary *b = kit_await(1);
    ck_assert_uint_eq(b->state, META_BACKUP_DONE);
    ck_assert_uint_eq(b->missing, 0);
    ck_assert_str_eq(kit_records(b, "orders"), kit_repeat(200, "k=v "));
    ck_assert_int_eq(group_in(kit_index(b), "g")->topics[0]->offsets[0], 9);
    kit_remove(b);
    TWO_UNTIL(kit_count("/") == 0)
    kit_end();
}
END_TEST

START_TEST(create__outlasts_a_faulty_bucket_and_fails_clearly_without_one)
{
    begin_with_orders(5, 200);
    struct sim_bucket_settings *faults = sim_bucket_settings(kit_bucket);
    faults->fail_ppm = faults->corrupt_ppm = 200000;
    faults->timeout_ppm = 100000;
    const Kvorum__BackupSummary *first = kit_backup();
    kit_fill("orders", 50, "v");
    ck_assert_str_eq(kit_records(kit_backup(), "orders"), kit_repeat(250, "k=v "));
    sim_bucket_heal(kit_bucket);
    kit_fill("orders", 1, "v");
    sim_host_cut_bucket(fleet[3].solo.host, true);
    (void)kit_create(1, false);
    ck_assert_ptr_nonnull(strstr(kit_await(3)->error, "broker 3 cannot store orders-0"));
    ck_assert_ptr_nonnull(meta_backup_last_failure(fleet_node(TARGET)->image));
    ck_assert_int_eq(KIT_ASK(3, LIST, .list = true)->error, KW_KAFKA_STORAGE_ERROR);
    ck_assert_uint_eq(KIT_ASK(SOURCE, LIST, .list = true)->n_backups, 2);
    sim_bucket_heal(kit_bucket);
    ck_assert_str_eq(kit_verify(TARGET, first), "");
    fleet_kill("3");
    sim_host_set_bucket(fleet[3].solo.host, false);
    fleet_start("3");
    fleet_expect_cluster("3");
    ck_assert_ptr_nonnull(strstr(kit_create(2, false)->message, "Broker 3 has no bucket"));
    ck_assert_int_eq(KIT_ASK(3, STATUS, .status = true)->error, KW_INVALID_CONFIG);
    kit_end();
}
END_TEST

START_TEST(create__names_offline_and_corrupt_partitions)
{
    begin_with_orders(6, 3);
    kit_topic("offline", "3");
    kit_topic("corrupt", "2");
    kit_fill("offline", 3, "v");
    kit_fill("corrupt", 30, "v");
    fleet_kill("3");
    ck_assert_int_eq(
        sim_disk_flip_bit(fleet_disk(2), "/data/corrupt-0/00000000000000000000.log", 765, 1), 0);
    (void)kit_create(1, false);
    const Kvorum__BackupSummary *b = kit_await(1);
    ck_assert_msg(b->state == META_BACKUP_DONE, "%s", b->error);
    ck_assert_uint_eq(b->missing, 2);
    const Kvorum__BackupResponse *r = KIT_ASK(TARGET, DESCRIBE, .id = b->id);
    ck_assert_str_eq(r->missing[0]->topic, "corrupt");
    ck_assert_ptr_nonnull(strstr(r->missing[0]->reason, "corrupt"));
    ck_assert_str_eq(r->missing[1]->topic, "offline");
    ck_assert_str_eq(r->missing[1]->reason, "it has no leader");
    /* Without this flag, a restore would take the partition for an empty one. */
    const Kvorum__BackupIndex *index = kit_index(b);
    size_t flagged = 0;
    for (size_t i = 0; i < index->n_topics; i++)
        flagged += index->topics[i]->partitions[0]->missing != 0;
    ck_assert_uint_eq(flagged, 2);
    ck_assert_str_eq(kit_records(b, "orders"), "k=v k=v k=v ");
    ck_assert_ptr_null(meta_backup_last_done(fleet_node(TARGET)->image, true));
    kit_end();
}
END_TEST

START_TEST(verify__names_what_is_corrupt_or_gone_and_a_full_backup_avoids_it)
{
    begin_with_orders(7, 100);
    const Kvorum__BackupSummary *b = kit_backup();
    kit_slow_bucket(400); /* so that it takes several steps */
    ck_assert_str_eq(kit_verify(TARGET, b), "");
    kit_slow_bucket(1);
    const char *key = kit_first_key(".object");
    ck_assert_int_eq(sim_bucket_flip_bit(kit_bucket, key, 100, 0), 0);
    ck_assert_str_eq(kit_verify(TARGET, b), "orders: it is corrupt; ");
    ck_assert_int_eq(sim_bucket_remove(kit_bucket, key), 0);
    ck_assert_int_eq(sim_bucket_flip_bit(kit_bucket, kit_first_key(".pins"), 5, 0), 0);
    ck_assert_str_eq(kit_verify(TARGET, b),
                     "-: it is corrupt; orders: the bucket does not have it; ");
    (void)kit_create(1, true);
    ck_assert_str_eq(kit_verify(TARGET, kit_await(2)), "");
    ck_assert_int_eq(sim_bucket_flip_bit(kit_bucket, kit_first_key(".index"), 5, 0), 0);
    ck_assert_int_eq(KIT_ASK(3, DESCRIBE, .id = b->id)->error, KW_CORRUPT_MESSAGE);
    kit_remove(b);
    ck_assert_str_eq(kit_records(kit_await(2), "orders"), kit_repeat(100, "k=v "));
    kit_end();
}
END_TEST

START_TEST(remove__keeps_shared_objects_and_those_of_other_clusters)
{
    begin_with_orders(8, 60);
    const Kvorum__BackupSummary *first = kit_backup();
    kit_fill("orders", 30, "w");
    const Kvorum__BackupSummary *second = kit_backup();
    const Kvorum__BackupResponse *r = KIT_ASK(SOURCE, LIST, .list = true);
    ck_assert_uint_eq(r->n_backups, 2);
    ck_assert(r->backups[1]->foreign);
    ck_assert_str_eq(r->backups[1]->id, second->id);
    ck_assert_int_eq(KIT_ASK(SOURCE, REMOVE, .id = first->id)->error, KW_POLICY_VIOLATION);
    sim_bucket_store(kit_bucket, "0000000000000001/catalog/00000000000000000001.summary", "x", 1);
    kit_remove(first);
    ck_assert_str_eq(kit_verify(SOURCE, second), "");
    ck_assert_uint_eq(KIT_ASK(SOURCE, LIST, .list = true)->n_backups, 1);
    ck_assert_int_eq(KIT_ASK(SOURCE, DESCRIBE, .id = first->id)->error, KW_RESOURCE_NOT_FOUND);
    kit_remove(second);
    ck_assert_uint_eq(kit_count("/"), 1);
    fleet_start("1234");
    fleet_expect_cluster("234");
    ck_assert_uint_eq(kit_backup()->sequence, 3);
    kit_end();
}
END_TEST

START_TEST(remove__spares_a_backup_that_begins_meanwhile)
{
    begin_with_orders(9, 300);
    const Kvorum__BackupSummary *first = kit_backup();
    kit_slow_bucket(200);
    ck_assert_int_eq(KIT_ASK(TARGET, REMOVE, .id = first->id)->error, KW_NONE);
    TWO_UNTIL(kit_count(".index") == 0)
    const Kvorum__BackupSummary *second = kit_backup();
    fleet_run_for(40000);
    ck_assert_str_eq(kit_records(second, "orders"), kit_repeat(300, "k=v "));
    kit_end();
}
END_TEST

START_TEST(schedule__keeps_the_latest_and_those_made_by_hand)
{
    const struct meta_backup *all = NULL;
    kit_begin(10);
    kit_schedule = (struct node_backup_config){.interval_ms = 5000, .keep = 2};
    fleet_start("234");
    fleet_run_for(12000);
    ck_assert_uint_eq(meta_backup_last_sequence(fleet_node(TARGET)->image), 0);
    kit_topic("orders", "342");
    ck_assert(kit_await(1)->scheduled);
    kit_fill("orders", 20, "v");
    const Kvorum__BackupSummary *manual = kit_backup();
    const Kvorum__BackupSummary *fifth = kit_await(5);
    ck_assert_int_ge(kit_await(6)->started_ms - fifth->started_ms, 5000);
    fleet_run_for(2000);
    ck_assert_uint_eq(meta_image_backups(fleet_node(TARGET)->image, &all), 3);
    ck_assert_uint_eq(all[0].sequence, manual->sequence);
    ck_assert_uint_eq(all[1].sequence, 5);
    ck_assert_uint_eq(kit_count("/catalog/"), 9);
    ck_assert_str_eq(kit_verify(TARGET, manual), "");
    kit_end();
}
END_TEST

START_TEST(schedule__lets_no_incomplete_backup_displace_a_complete_one)
{
    const struct meta_backup *all = NULL;
    kit_begin(11);
    kit_schedule = (struct node_backup_config){.interval_ms = 5000, .keep = 1};
    fleet_start("234");
    fleet_expect_cluster("234");
    kit_topic("orders", "3");
    ck_assert_uint_eq(kit_await(1)->missing, 0);
    fleet_kill("3");
    ck_assert_uint_eq(kit_await(3)->missing, 1);
    fleet_run_for(2000);
    ck_assert_uint_eq(meta_image_backups(fleet_node(TARGET)->image, &all), 2);
    ck_assert_uint_eq(all[0].sequence, 1);
    ck_assert_uint_eq(all[1].sequence, 3);

    /* Nor a damaged one. */
    ck_assert_int_eq(sim_bucket_remove(kit_bucket, kit_first_key(".index")), 0);
    char *id = kit_await(1)->id;
    ck_assert_int_eq(KIT_ASK(TARGET, DESCRIBE, .id = id)->error, KW_CORRUPT_MESSAGE);
    fleet_run_for(2000);
    ck_assert_ptr_null(meta_backup_last_done(fleet_node(TARGET)->image, true));
    ck_assert_ptr_nonnull(meta_backup_find(fleet_node(TARGET)->image, 1));
    kit_end();
}
END_TEST

START_TEST(requests__need_permissions_on_the_cluster)
{
    const char *anybody = NODE_PRINCIPAL_ANONYMOUS;
    Kvorum__BackupCursor cursor = KVORUM__BACKUP_CURSOR__INIT;
    struct kw_acl denial = allow(KW_ACL_CLUSTER, "kafka-cluster", anybody, KW_ACL_DESCRIBE);
    begin_with_orders(12, 1);
    kit_topic("secret", "2");
    char *id = kit_backup()->id;
    denial.permission = KW_ACL_DENY;
    two_acl(TARGET, true, denial);
    ck_assert_int_eq(KIT_ASK(TARGET, LIST, .list = true)->error, KW_CLUSTER_AUTHORIZATION_FAILED);
    two_acl(SOURCE, true, allow(KW_ACL_TOPIC, "secret", "User:ann", KW_ACL_READ));
    two_acl(SOURCE, true, allow(KW_ACL_CLUSTER, "kafka-cluster", anybody, KW_ACL_DESCRIBE));
    const Kvorum__BackupResponse *r = KIT_ASK(SOURCE, DESCRIBE, .id = id);
    ck_assert_uint_eq(r->n_topics, 1);
    ck_assert_str_eq(r->topics[0]->name, "orders");
    ck_assert_int_eq(KIT_ASK(SOURCE, VERIFY, .id = id, .verify = &cursor)->error,
                     KW_CLUSTER_AUTHORIZATION_FAILED);
    ck_assert_int_eq(KIT_ASK(SOURCE, REMOVE, .id = id)->error, KW_CLUSTER_AUTHORIZATION_FAILED);
    Kvorum__BackupRequest__Create create = KVORUM__BACKUP_REQUEST__CREATE__INIT;
    ck_assert_int_eq(KIT_ASK(SOURCE, CREATE, .create = &create)->error,
                     KW_CLUSTER_AUTHORIZATION_FAILED);
    kit_end();
}
END_TEST

UNIT_MAIN("backup", create__saves_records_offsets_and_settings,
          create__runs_one_backup_at_a_time_and_can_be_repeated_or_cancelled,
          create__reads_offsets_before_records,
          create__continues_when_the_coordinator_a_leader_and_the_controller_die,
          create__outlasts_a_faulty_bucket_and_fails_clearly_without_one,
          create__names_offline_and_corrupt_partitions,
          verify__names_what_is_corrupt_or_gone_and_a_full_backup_avoids_it,
          remove__keeps_shared_objects_and_those_of_other_clusters,
          remove__spares_a_backup_that_begins_meanwhile,
          schedule__keeps_the_latest_and_those_made_by_hand,
          schedule__lets_no_incomplete_backup_displace_a_complete_one,
          requests__need_permissions_on_the_cluster)
