/* The request that asks a mirror's source: the check before `create`, and the steps of `verify`. */
#include "broker/node/partition/offsets.h"
#include "proto/cluster/mirror_verdict.h"
#include "tests/unit/node/two_clusters.h"

static const Kvorum__MirrorSourceResponse *check(const char *source, const char *topics, bool acls)
{
    Kvorum__MirrorCheckRequest q = KVORUM__MIRROR_CHECK_REQUEST__INIT;
    q.name = kc_str("old");
    q.source = kc_str(source);
    q.topics = kc_str(topics);
    q.has_acls = q.acls = acls;
    return two_ask_source(
        TARGET, (Kvorum__MirrorSourceRequest){
                    .action_case = KVORUM__MIRROR_SOURCE_REQUEST__ACTION_CHECK, .check = &q});
}

static const Kvorum__MirrorCheckResponse *check_source(const char *topics, bool acls)
{
    const Kvorum__MirrorSourceResponse *r = check("node5:9092", topics, acls);
    ck_assert_msg(r->error == KW_NONE, "%s", r->message);
    return r->check;
}

static bool has_finding(const Kvorum__MirrorCheckResponse *r, bool error, const char *kind,
                        const char *text)
{
    for (size_t i = 0; i < r->n_findings; i++) {
        if ((r->findings[i]->error != 0) == error && strcmp(r->findings[i]->kind, kind) == 0 &&
            strstr(r->findings[i]->text, text) != NULL)
            return true;
    }
    return false;
}

static void expect_refusal(const Kvorum__MirrorSourceResponse *r, enum kw_error error,
                           const char *text)
{
    ck_assert_msg(r->error == error && strstr(r->message, text) != NULL, "%d: %s", r->error,
                  r->message);
}

static void deny(int node, enum kw_acl_resource resource, const char *name,
                 enum kw_acl_operation operation)
{
    struct kw_acl acl = {(int8_t)resource, KW_ACL_LITERAL,   KW_ACL_ALL, KW_ACL_ALLOW,
                         kw_str_of(name),  KW_STR("User:*"), KW_STR("*")};
    two_acl(node, true, acl);
    acl.operation = (int8_t)operation;
    acl.permission = KW_ACL_DENY;
    two_acl(node, true, acl);
}

static void add_user(int node, const char *name)
{
    static const uint8_t secret[32] = {1};
    struct kw_alter_user_scram_credentials_request_upsertion u = {
        kw_str_of(name), 1, 4096, kw_bytes_of(secret, 16), kw_bytes_of(secret, 32)};
    const struct kw_alter_user_scram_credentials_response *r =
        two_call(node, KW_API_ALTER_USER_SCRAM_CREDENTIALS, 0,
                 &(struct kw_alter_user_scram_credentials_request){NULL, 0, &u, 1});
    ck_assert_int_eq(r->results[0].error_code, KW_NONE);
}

START_TEST(check__describes_the_source_and_changes_nothing)
{
    two_begin(1);
    two_create_topic(SOURCE, "orders", 2);
    two_create_topic(SOURCE, "taken", 1);
    two_create_topic(TARGET, "taken", 1);
    two_set_config(SOURCE, "orders", "cleanup.policy", "compact");
    two_set_config(SOURCE, "orders", "min.insync.replicas", "1");
    ck_assert_int_eq(two_produce(SOURCE, "orders", 1, 25), KW_NONE);
    two_commit(SOURCE, "g", "orders", 0);
    add_user(SOURCE, "alice");
    add_user(SOURCE, "bob");
    add_user(TARGET, "bob");
    uint64_t index = meta_image_last_index(fleet_node(TARGET)->image);
    const Kvorum__MirrorCheckResponse *r = check_source("", false);
    ck_assert_str_eq(r->cluster_id, fleet_node(SOURCE)->cluster_id);
    ck_assert_str_eq(r->version, "Kvorum");
    ck_assert_uint_eq(r->groups, 1);
    ck_assert_uint_eq(r->n_topics, 2);
    ck_assert_int_eq(r->topics[0]->partitions, 2);
    ck_assert_int_eq(r->topics[0]->records, 25);
    ck_assert(r->topics[0]->compacted);
    ck_assert_int_gt(r->topics[0]->size_bytes, 250);
    ck_assert_int_eq(r->needed_bytes, 3 * r->topics[0]->size_bytes);
    ck_assert(r->has_free_bytes);
    ck_assert_ptr_nonnull(r->topics[1]->skipped);
    ck_assert_uint_eq(r->n_missing_users, 1);
    ck_assert(kb_view_equal(kc_view(&r->missing_users[0]), kb_view_str("alice")));
    ck_assert(has_finding(r, false, "name_clash", "topic taken: "));
    ck_assert(has_finding(r, false, "config", "topic orders: min.insync.replicas"));
    ck_assert(has_finding(r, false, "users", "1 SCRAM user "));
    ck_assert_uint_eq(r->n_findings, 3);
    ck_assert(has_finding(check_source("order", false), false, "no_topics", "whole name"));
    ck_assert_uint_eq(meta_image_last_index(fleet_node(TARGET)->image), index);
    two_end();
}
END_TEST

START_TEST(check__finds_copies_that_do_not_fit)
{
    two_begin(2);
    two_create_topic(SOURCE, "orders", 1);
    for (int i = 0; i < 4; i++)
        ck_assert_int_eq(two_produce(SOURCE, "orders", 0, 20000), KW_NONE);
    for (int id = 2; id <= 4; id++)
        sim_disk_settings(fleet_disk(id))->capacity_bytes = sim_disk_used_bytes(fleet_disk(id)) +
                                                            (1 << 20);
    ck_assert(has_finding(check_source("", false), true, "space", "before the copy must wait"));
    two_end();
}
END_TEST

START_TEST(check__names_missing_permissions_and_hides_topics)
{
    two_begin(3);
    two_create_topic(SOURCE, "a", 1);
    two_create_topic(SOURCE, "b", 1);
    two_create_topic(SOURCE, "secret", 1);
    two_commit(SOURCE, "g", "a", 0);
    deny(SOURCE, KW_ACL_TOPIC, "a", KW_ACL_READ);
    deny(SOURCE, KW_ACL_TOPIC, "secret", KW_ACL_READ);
    deny(SOURCE, KW_ACL_TOPIC, "b", KW_ACL_DESCRIBE_CONFIGS);
    deny(SOURCE, KW_ACL_GROUP, "g", KW_ACL_DESCRIBE);
    deny(TARGET, KW_ACL_TOPIC, "secret", KW_ACL_DESCRIBE);
    const Kvorum__MirrorCheckResponse *r = check_source("", false);
    ck_assert(has_finding(r, true, "permission", "topics a and 1 more: its records"));
    ck_assert(has_finding(r, true, "permission", "topic b: its configs"));
    ck_assert(has_finding(r, true, "permission", "1 group"));
    ck_assert(has_finding(r, false, "acls", "--acls"));
    ck_assert_uint_eq(r->n_topics, 2);
    ck_assert_uint_eq(r->hidden_topics, 1);
    deny(SOURCE, KW_ACL_CLUSTER, "kafka-cluster", KW_ACL_DESCRIBE);
    r = check_source("", true);
    ck_assert(has_finding(r, true, "permission", "ACLs cannot be read"));
    ck_assert(has_finding(r, false, "permission", "sizes, users"));
    ck_assert(!r->topics[0]->has_size_bytes);
    deny(TARGET, KW_ACL_CLUSTER, "kafka-cluster", KW_ACL_ALTER);
    expect_refusal(check("node5:9092", "", false), KW_CLUSTER_AUTHORIZATION_FAILED, "Alter");
    two_end();
}
END_TEST

START_TEST(check__refuses_bad_requests_and_sources)
{
    two_begin(4);
    expect_refusal(check("node5:9092", "(", false), KW_INVALID_REQUEST, "regular expression");
    expect_refusal(check(NULL, "", false), KW_INVALID_REQUEST, "HOST:PORT");
    expect_refusal(check("node5", "", false), KW_INVALID_CONFIG, "HOST:PORT");
    expect_refusal(check("node5:1", "", false), KW_NETWORK_EXCEPTION, "node5:1");
    expect_refusal(check("node2:9092", "", false), KW_INCONSISTENT_CLUSTER_ID, "this cluster");
    two_limit_source(KW_API_METADATA, 9);
    expect_refusal(check("node5:9092", "", false), KW_UNSUPPORTED_VERSION, "Kafka 2.8");
    two_end();
}
END_TEST

/* ---- verify ---- */

static int leader(void)
{
    return two_copy("orders")->partitions[0]->leader;
}

static bool has_copied(int64_t end)
{
    const struct node_partition *p = two_copy("orders") != NULL
                                         ? node_partition_find(fleet_node(leader()),
                                                               &two_copy("orders")->id, 0)
                                         : NULL;
    return p != NULL && node_partition_status(p).has_log &&
           node_partition_offsets(p).high_watermark == end;
}

static const Kvorum__MirrorSourceResponse *step(int node, const Kvorum__MirrorVerifyResponse *last)
{
    Kvorum__MirrorVerifyRequest q = KVORUM__MIRROR_VERIFY_REQUEST__INIT;
    q.name = kc_str("old");
    q.topic = kc_str("orders");
    if (last != NULL) {
        q.has_next_offset = q.has_end_offset = q.has_source_checksum = q.has_local_checksum = true;
        q.next_offset = last->next_offset;
        q.end_offset = last->end_offset;
        q.source_checksum = last->source_checksum;
        q.local_checksum = last->local_checksum;
    }
    return two_ask_source(
        node, (Kvorum__MirrorSourceRequest){
                  .action_case = KVORUM__MIRROR_SOURCE_REQUEST__ACTION_VERIFY, .verify = &q});
}

struct outcome {
    const Kvorum__MirrorVerifyResponse *last;
    uint64_t steps, records;
};

static struct outcome verify(bool keep_writing)
{
    struct outcome o = {0};
    do {
        const Kvorum__MirrorSourceResponse *r = step(leader(), o.last);
        ck_assert_msg(r->error == KW_NONE, "%s", r->message);
        o.last = r->verify;
        o.steps++;
        o.records += o.last->records;
        if (keep_writing)
            ck_assert_int_eq(two_produce(SOURCE, "orders", 0, 1), KW_NONE);
    } while (!o.last->has_differing_offset && o.last->next_offset < o.last->end_offset);
    return o;
}

static void delete_records(int64_t offset)
{
    struct kw_delete_records_request_partition p = {0, offset};
    struct kw_delete_records_request_topic t = {KW_STR("orders"), &p, 1};
    const struct kw_delete_records_response *r = two_call(
        SOURCE, KW_API_DELETE_RECORDS, 2, &(struct kw_delete_records_request){&t, 1, 10000});
    ck_assert_int_eq(r->topics[0].partitions[0].error_code, KW_NONE);
}

START_TEST(verify__takes_steps_and_ends_at_the_seal)
{
    enum { BATCH = 20000, END = 16 * BATCH };
    two_begin(5);
    two_create_topic(SOURCE, "orders", 1);
    for (int i = 0; i < END / BATCH; i++)
        ck_assert_int_eq(two_produce(SOURCE, "orders", 0, BATCH), KW_NONE);
    delete_records(7);
    expect_refusal(step(TARGET, NULL), KW_RESOURCE_NOT_FOUND, "mirror");
    two_create_mirror("", "", false);
    TWO_UNTIL(has_copied(END))
    expect_refusal(step(leader() == 2 ? 3 : 2, NULL), KW_NOT_LEADER_OR_FOLLOWER, "lead");
    struct outcome o = verify(true);
    ck_assert_msg(!o.last->has_differing_offset, "%s", o.last->difference);
    ck_assert_uint_gt(o.steps, 1);
    ck_assert_uint_eq(o.records, END - 7);
    ck_assert_uint_eq(o.last->source_checksum, o.last->local_checksum);
    uint64_t copied = END + o.steps;
    two_promote();
    TWO_UNTIL(two_copy("orders")->mirrored->state == META_MIRRORED_WRITABLE)
    ck_assert_int_eq(two_produce(TARGET, "orders", 0, 3), KW_NONE);
    delete_records(END - 5);
    o = verify(true);
    ck_assert_msg(!o.last->has_differing_offset, "%s", o.last->difference);
    ck_assert_uint_eq(o.records, copied - (END - 5));
    deny(TARGET, KW_ACL_TOPIC, "orders", KW_ACL_READ);
    expect_refusal(step(TARGET, NULL), KW_TOPIC_AUTHORIZATION_FAILED, "Read");
    two_end();
}
END_TEST

/* The source comes back from a backup, and other records take the lost offsets. */
START_TEST(verify__names_the_offset_at_which_the_source_diverges)
{
    two_begin(6);
    two_create_topic(SOURCE, "orders", 1);
    ck_assert_int_eq(two_produce(SOURCE, "orders", 0, 10), KW_NONE);
    struct sim_disk_copy *backup = sim_disk_copy_new(fleet_disk(SOURCE));
    ck_assert_int_eq(two_produce(SOURCE, "orders", 0, 10), KW_NONE);
    two_create_mirror("", "", false);
    TWO_UNTIL(has_copied(20))
    fleet_kill("5");
    expect_refusal(step(leader(), NULL), KW_NETWORK_EXCEPTION, "node5");
    sim_disk_restore(fleet_disk(SOURCE), backup);
    (void)sim_disk_copy_free(backup);
    fleet_start("5");
    fleet_expect_cluster("5");
    fleet_run_for(TWO_POLLS_MS);
    for (int again = 0; again < 2; again++) {
        const Kvorum__MirrorVerifyResponse *r = verify(false).last;
        ck_assert_int_eq(r->differing_offset, 10);
        ck_assert_ptr_nonnull(strstr(r->difference, again ? "a different timestamp" : "ends here"));
        ck_assert_int_eq(two_produce(SOURCE, "orders", 0, 10), KW_NONE);
    }
    two_commit(SOURCE, "g", "orders", 15);
    fleet_run_for(TWO_POLLS_MS);
    ck_assert_int_eq(two_offset(TARGET, "g", "orders"), -1);
    two_end();
}
END_TEST

static enum kc_verdict_state finish(struct kc_verdict *v)
{
    do {
        Kvorum__MirrorVerifyRequest q = kc_verdict_request(v, "old", "orders", 0);
        q.has_halt = q.halt = true;
        const Kvorum__MirrorSourceResponse *r = two_ask_source(
            leader(),
            (Kvorum__MirrorSourceRequest){
                .action_case = KVORUM__MIRROR_SOURCE_REQUEST__ACTION_VERIFY, .verify = &q});
        ck_assert_msg(r->error == KW_NONE, "%s", r->message);
        kc_verdict_take(v, r->verify);
    } while (v->state == KC_VERDICT_PENDING);
    return v->state;
}

static const Kvorum__MirrorInventoryResponse *inventory(uint32_t wait_ms)
{
    Kvorum__MirrorInventoryRequest q = KVORUM__MIRROR_INVENTORY_REQUEST__INIT;
    q.name = kc_str("old");
    q.has_wait_ms = true;
    q.wait_ms = wait_ms;
    const Kvorum__MirrorSourceResponse *r = two_ask_source(
        TARGET,
        (Kvorum__MirrorSourceRequest){
            .action_case = KVORUM__MIRROR_SOURCE_REQUEST__ACTION_INVENTORY, .inventory = &q});
    ck_assert_msg(r->error == KW_NONE, "%s", r->message);
    return r->inventory;
}

START_TEST(verify__passes_only_when_records_and_offsets_have_arrived)
{
    struct kc_verdict v = {0};
    two_begin(7);
    two_create_topic(SOURCE, "orders", 1);
    ck_assert_int_eq(two_produce(SOURCE, "orders", 0, 10), KW_NONE);
    two_commit(SOURCE, "g", "orders", 3);
    two_create_mirror("", "", false);
    TWO_UNTIL(has_copied(10) && two_offset(TARGET, "g", "orders") == 3)
    two_mirror((Kvorum__MirrorRequest){.action_case = KVORUM__MIRROR_REQUEST__ACTION_PAUSE});
    fleet_run_for(1000);
    ck_assert_int_eq(two_produce(SOURCE, "orders", 0, 10), KW_NONE);
    two_commit(SOURCE, "g", "orders", 15);
    ck_assert_int_eq(finish(&v), KC_VERDICT_BEHIND);
    ck_assert_uint_eq(inventory(1000)->groups_count, 1);
    two_mirror((Kvorum__MirrorRequest){.action_case = KVORUM__MIRROR_REQUEST__ACTION_RESUME});
    ck_assert_uint_eq(inventory(20000)->groups_count, 0);
    ck_assert_int_eq(finish(&v), KC_VERDICT_EQUAL);
    ck_assert_uint_eq(v.records, 20);
    kc_verdict_release(&v);
    two_end();
}
END_TEST

START_TEST(promote__waits_for_a_name_clash_unless_forced)
{
    Kvorum__MirrorRequest__Selection all = KVORUM__MIRROR_REQUEST__SELECTION__INIT;
    two_begin(8);
    two_create_topic(SOURCE, "orders", 1);
    two_create_topic(SOURCE, "users", 1);
    two_create_topic(TARGET, "users", 1);
    two_create_mirror("", "", false);
    two_promote();
    fleet_run_for(TWO_POLLS_MS);
    ck_assert(two_report()->needs_force && meta_topic_is_copying(two_copy("orders")));
    all.has_all = all.all = all.has_force = all.force = true;
    two_mirror((Kvorum__MirrorRequest){.action_case = KVORUM__MIRROR_REQUEST__ACTION_PROMOTE,
                                       .promote = &all});
    TWO_UNTIL(two_copy("orders")->mirrored->state == META_MIRRORED_WRITABLE)
    two_end();
}
END_TEST

START_TEST(verify__waits_for_the_retention_of_the_source)
{
    two_begin(9);
    two_create_topic(SOURCE, "orders", 1);
    two_create_mirror("", "", false);
    TWO_UNTIL(has_copied(0))
    fleet_run_for(1000);
    two_set_config(SOURCE, "orders", "retention.ms", "-1");
    ck_assert_uint_eq(inventory(0)->topics_count, 1);
    ck_assert_uint_eq(inventory(20000)->topics_count, 0);
    two_end();
}
END_TEST

START_TEST(verify__halts_a_differing_partition_only_for_an_operator)
{
    for (int allowed = 0; allowed < 2; allowed++) {
        struct kc_verdict v = {0};
        two_begin(10);
        two_create_topic(SOURCE, "orders", 1);
        ck_assert_int_eq(two_produce(SOURCE, "orders", 0, 10), KW_NONE);
        struct sim_disk_copy *backup = sim_disk_copy_new(fleet_disk(SOURCE));
        ck_assert_int_eq(two_produce(SOURCE, "orders", 0, 10), KW_NONE);
        two_create_mirror("", "", false);
        TWO_UNTIL(has_copied(20))
        two_mirror((Kvorum__MirrorRequest){.action_case = KVORUM__MIRROR_REQUEST__ACTION_PAUSE});
        fleet_kill("5");
        sim_disk_restore(fleet_disk(SOURCE), backup);
        (void)sim_disk_copy_free(backup);
        fleet_start("5");
        if (!allowed)
            deny(TARGET, KW_ACL_CLUSTER, "kafka-cluster", KW_ACL_ALTER);
        fleet_run_for(TWO_POLLS_MS);
        ck_assert_int_eq(finish(&v), KC_VERDICT_DIFFERENT);
        fleet_run_for(1000);
        ck_assert_int_eq(meta_mirror_halt(two_copy("orders")->partitions[0]) != NULL, allowed);
        kc_verdict_release(&v);
        two_end();
    }
}
END_TEST

UNIT_MAIN("mirror_check", verify__waits_for_the_retention_of_the_source,
          verify__halts_a_differing_partition_only_for_an_operator,
          verify__passes_only_when_records_and_offsets_have_arrived,
          promote__waits_for_a_name_clash_unless_forced,
          check__describes_the_source_and_changes_nothing, check__finds_copies_that_do_not_fit,
          check__names_missing_permissions_and_hides_topics,
          check__refuses_bad_requests_and_sources, verify__takes_steps_and_ends_at_the_seal,
          verify__names_the_offset_at_which_the_source_diverges)
