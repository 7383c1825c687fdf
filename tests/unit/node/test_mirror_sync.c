/* The broker that polls a mirror's source: topics, configs, ACLs, group offsets and promotion. */
#include <stdio.h>

#include "broker/node/coord/group.h"
#include "broker/features/mirror/sync.h"
#include "broker/node/partition/offsets.h"
#include "broker/node/peer/rpc.h"
#include "coordinator/metadata/access/acl.h"
#include "tests/unit/node/two_clusters.h"

static void begin_with_orders(uint64_t seed)
{
    two_begin(seed);
    two_create_topic(SOURCE, "orders", 2);
    ck_assert_int_eq(two_produce(SOURCE, "orders", 0, 10), KW_NONE);
}

static bool has_config(const char *topic, const char *name, const char *value)
{
    const char *found = meta_configs_get(&two_copy(topic)->configs, name);
    return found != NULL && value != NULL ? strcmp(found, value) == 0 : found == value;
}

static bool is_in(const char *topic, enum meta_mirrored_state state)
{
    return two_copy(topic) != NULL && two_copy(topic)->mirrored->state == state;
}

static void add_partitions(const char *topic, int32_t count)
{
    struct kw_create_partitions_request_topic t = {kw_str_of(topic), count, NULL, -1};
    const struct kw_create_partitions_response *r = two_call(
        SOURCE, KW_API_CREATE_PARTITIONS, 3, &(struct kw_create_partitions_request){&t, 1, 10000});
    ck_assert_int_eq(r->results[0].error_code, KW_NONE);
}

static void delete_topic(int node, const char *topic)
{
    struct kw_str name = kw_str_of(topic);
    const struct kw_delete_topics_response *r =
        two_call(node, KW_API_DELETE_TOPICS, 5,
                 &(struct kw_delete_topics_request){
                     .topic_names = &name, .topic_names_count = 1, .timeout_ms = 10000});
    ck_assert_int_eq(r->responses[0].error_code, KW_NONE);
}

static struct kw_acl acl_of(enum kw_acl_resource resource, const char *name, const char *principal,
                            enum kw_acl_operation operation, enum kw_acl_permission permission)
{
    return (struct kw_acl){(int8_t)resource,   KW_ACL_LITERAL,  (int8_t)operation,
                           (int8_t)permission, kw_str_of(name), kw_str_of(principal),
                           KW_STR("*")};
}

static bool has_acl(struct kw_acl acl)
{
    struct meta_acl_scan scan = meta_acl_scan(fleet_node(TARGET)->image, &acl);
    return meta_acl_next(&scan) != NULL;
}

/* Of the metadata log and of all coordinators. */
static int64_t records_written(void)
{
    int64_t sum = (int64_t)meta_image_last_index(fleet_node(TARGET)->image);
    for (const struct node_partition *p = node_partition_first(fleet_node(TARGET)); p != NULL;
         p = node_partition_next(p))
        sum += meta_topic_name_internal(node_partition_topic(p)) ? node_partition_offsets(p).log_end
                                                                 : 0;
    return sum;
}

/* The leaders may still record their progress. */
static void expect_no_writes(void)
{
    fleet_run_for((uint64_t)10 * TWO_POLLS_MS);
    int64_t before = records_written();
    fleet_run_for(TWO_POLLS_MS);
    ck_assert_int_eq(records_written(), before);
}

START_TEST(topics__follow_the_source_but_for_deletions)
{
    begin_with_orders(1);
    two_create_topic(SOURCE, "orders-old", 1);
    two_create_topic(SOURCE, "taken", 1);
    two_create_topic(TARGET, "taken", 4);
    two_commit(SOURCE, "g", "orders", 1);
    two_set_config(SOURCE, "", "log.retention.ms", "-1");
    two_set_config(SOURCE, "orders", "segment.ms", "5000000");
    two_set_config(SOURCE, "orders", "flush.messages", "100");
    two_create_mirror("orders|new|taken|__.*", "", false);
    TWO_UNTIL(two_copy("orders") != NULL)
    ck_assert_uint_eq(two_copy("orders")->partitions[0]->replicas_count, 3);
    ck_assert(has_config("orders", "retention.ms", "-1"));
    ck_assert(has_config("orders", "segment.ms", "5000000"));
    ck_assert(has_config("orders", "flush.messages", NULL));
    expect_no_writes();
    fleet_kill("2");
    two_create_topic(SOURCE, "new", 1);
    add_partitions("orders", 3);
    two_set_config(SOURCE, "orders", "segment.ms", NULL);
    TWO_UNTIL(two_copy("orders")->partitions_count == 3 && has_config("orders", "segment.ms", NULL))
    fleet_start("2");
    TWO_UNTIL(two_copy("new") != NULL)
    delete_topic(SOURCE, "new");
    TWO_UNTIL(two_noted(&two_report()->skipped_topics, "new", "deleted"))
    ck_assert(two_noted(&two_report()->skipped_topics, "taken", "another topic"));
    ck_assert_uint_eq(two_report()->skipped_topics.total, 2);
    ck_assert_ptr_nonnull(two_copy("new"));
    ck_assert_ptr_null(two_copy("taken")->mirrored);
    ck_assert_ptr_null(two_copy("orders-old"));
    delete_topic(TARGET, "orders");
    fleet_run_for(TWO_POLLS_MS);
    ck_assert_ptr_null(two_copy("orders"));
    two_end();
}
END_TEST

static void follow_offsets(int16_t offset_fetch_version)
{
    begin_with_orders(2);
    two_limit_source(KW_API_OFFSET_FETCH, offset_fetch_version);
    two_create_topic(SOURCE, "other", 1);
    two_create_topic(TARGET, "other", 1);
    two_commit(SOURCE, "app-1", "orders", 7);
    two_commit(SOURCE, "app-1", "other", 3);
    two_commit(SOURCE, "app-2", "orders", 500);
    two_commit(SOURCE, "my-app-3", "orders", 1);
    two_create_mirror("", "app-.*", false);
    TWO_UNTIL(two_report()->copied_groups > 0 || two_report()->skipped_groups.total > 0)
    ck_assert_uint_eq(two_report()->skipped_groups.total, 0); /* while the coordinators start */
    TWO_UNTIL(two_offset(TARGET, "app-1", "orders") == 7)
    TWO_UNTIL(two_offset(TARGET, "app-2", "orders") == 10)
    ck_assert_int_eq(two_offset(TARGET, "app-1", "other"), -1);
    ck_assert_int_eq(two_offset(TARGET, "my-app-3", "orders"), -1);
    expect_no_writes();
    ck_assert_uint_eq(two_report()->copied_groups, 2);
    two_commit(TARGET, "app-2", "orders", 9);
    fleet_start("23");
    fleet_expect_cluster("234");
    two_commit(SOURCE, "app-1", "orders", 2);
    two_commit(SOURCE, "app-2", "orders", 3);
    TWO_UNTIL(two_offset(TARGET, "app-1", "orders") == 2)
    TWO_UNTIL(two_noted(&two_report()->skipped_groups, "app-2", "commits here"))
    ck_assert_int_eq(two_offset(TARGET, "app-2", "orders"), 9);
    two_end();
}

START_TEST(offsets__follow_the_source_until_the_group_is_used_here)
{
    follow_offsets(9);
    follow_offsets(10);
}
END_TEST

START_TEST(offsets__are_read_one_group_at_a_time_from_an_old_source)
{
    follow_offsets(7);
}
END_TEST

START_TEST(offsets__wait_for_a_topic_that_has_no_copy)
{
    const struct kw_acl deny = acl_of(KW_ACL_TOPIC, "out", "User:ANONYMOUS",
                                      KW_ACL_DESCRIBE_CONFIGS, KW_ACL_DENY);
    begin_with_orders(21);
    two_commit(SOURCE, "g", "orders", 2);
    two_create_mirror("", "", false);
    TWO_UNTIL(two_offset(TARGET, "g", "orders") == 2)
    two_acl(SOURCE, true, acl_of(KW_ACL_TOPIC, "out", "User:ANONYMOUS", KW_ACL_ALL, KW_ACL_ALLOW));
    two_acl(SOURCE, true, deny);
    two_create_topic(SOURCE, "out", 1);
    ck_assert_int_eq(two_produce(SOURCE, "out", 0, 8), KW_NONE);
    two_commit(SOURCE, "g", "orders", 10);
    fleet_run_for(TWO_POLLS_MS);
    ck_assert_int_eq(two_offset(TARGET, "g", "orders"), 2);
    ck_assert(two_noted(&two_report()->offsets_held, "out", "no copy"));
    two_acl(SOURCE, false, deny);
    TWO_UNTIL(two_offset(TARGET, "g", "orders") == 10)
    two_end();
}
END_TEST

static void on_served(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                      struct kb_view payload)
{
    ck_assert_ptr_nonnull(m);
    *(bool *)arg = true;
}

/* Returns the offset that the group has afterwards. */
static int64_t send_offset(int32_t sender, uint64_t applied_index, int64_t offset)
{
    Kvorum__MirrorOffsets topic = KVORUM__MIRROR_OFFSETS__INIT;
    Kvorum__MirrorGroup group = KVORUM__MIRROR_GROUP__INIT;
    Kvorum__MirrorPeerRequest q = KVORUM__MIRROR_PEER_REQUEST__INIT;
    Kvorum__MirrorCall call = KVORUM__MIRROR_CALL__INIT;
    struct kb_buf body = {0};
    bool served = false;
    topic.has_topic_id = group.has_name = q.has_applied_index = true;
    topic.topic_id = kc_uuid_field(&two_copy("orders")->id);
    topic.partitions = &(int32_t){0};
    topic.offsets = &offset;
    topic.metadata = &(ProtobufCBinaryData){5, (uint8_t *)kc_str("state")};
    group.name = (ProtobufCBinaryData){1, (uint8_t *)kc_str("g")};
    group.topics = (Kvorum__MirrorOffsets *[]){&topic};
    q.groups = (Kvorum__MirrorGroup *[]){&group};
    q.applied_index = applied_index;
    topic.n_partitions = topic.n_offsets = topic.n_metadata = group.n_topics = q.n_groups = 1;
    (void)kc_pack(&body, &q.base);
    call.body = (ProtobufCBinaryData){body.size, body.data};
    call.has_body = true;
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_MIRROR_CALL;
    m.mirror_call = &call;
    int32_t leader = coord_partition_of(fleet_node(TARGET), &coord_groups, KW_STR("g"))->leader;
    (void)node_call_send(
        fleet_node(sender),
        (struct node_call){.node_id = leader, .request = &m, .done = on_served, .arg = &served});
    kb_buf_release(&body);
    TWO_UNTIL(served)
    return two_offset(TARGET, "g", "orders");
}

START_TEST(offsets__come_only_from_the_poller)
{
    begin_with_orders(9);
    two_commit(SOURCE, "g", "orders", 5);
    two_create_mirror("", "", false);
    TWO_UNTIL(two_offset(TARGET, "g", "orders") == 5)
    fleet_kill("5");
    ck_assert_int_eq(send_offset(3, 0, 6), 5);
    ck_assert_int_eq(send_offset(2, UINT32_MAX, 6), 5);
    ck_assert_int_eq(send_offset(2, 0, 6), 6);
    two_end();
}
END_TEST

/* Straight at the source's coordinators, which is quicker than so many connections. */
static void commit_many(int count, int64_t offset)
{
    struct kw_offset_commit_request_partition p = {0, offset, -1, KW_STR("state")};
    struct kw_offset_commit_request_topic t = {
        .name = KW_STR("orders"), .partitions = &p, .partitions_count = 1};
    for (int i = 0; i < count; i++) {
        struct kw_offset_commit_request q;
        struct kw_offset_commit_response r;
        struct coord_effects fx;
        struct kb_arena arena;
        enum kw_error error = KW_NONE;
        char name[16];
        (void)snprintf(name, sizeof(name), "g%d", i);
        kw_offset_commit_request_init(&q);
        q.group_id = kw_str_of(name);
        q.topics = &t;
        q.topics_count = 1;
        struct coord_shard *s = coord_find_writable(fleet_node(SOURCE), &coord_groups, q.group_id,
                                                    &error);
        KB_ASSERT(s != NULL);
        kb_arena_init(&arena, 4096);
        coord_effects_init(&fx);
        int result = group_shard_commit(coord_machine(s), coord_time(s), 8, &q, &arena, &r, &fx);
        KB_ASSERT(result == 0);
        coord_submit(s, &fx);
        kb_arena_release(&arena);
        if (i % 100 == 0)
            fleet_run_for(10);
    }
}

START_TEST(offsets__of_ten_thousand_groups_are_copied)
{
    begin_with_orders(3);
    two_commit(SOURCE, "g0", "orders", 1);
    fleet_run_for(1000);
    commit_many(10000, 6);
    two_create_mirror("", "", false);
    TWO_UNTIL(two_report()->copied_groups == 10000 && two_offset(TARGET, "g9999", "orders") == 6)
    two_commit(SOURCE, "g5000", "orders", 8);
    two_promote();
    TWO_UNTIL(is_in("orders", META_MIRRORED_WRITABLE))
    ck_assert_int_eq(two_offset(TARGET, "g5000", "orders"), 8);
    ck_assert_int_eq(two_offset(TARGET, "g1", "orders"), 6);
    two_end();
}
END_TEST

static bool set_share_offset(int64_t offset)
{
    struct kw_alter_share_group_offsets_request_partition p = {0, offset};
    struct kw_alter_share_group_offsets_request_topic t = {KW_STR("orders"), &p, 1};
    const struct kw_alter_share_group_offsets_response *r =
        two_call(SOURCE, KW_API_ALTER_SHARE_GROUP_OFFSETS, 0,
                 &(struct kw_alter_share_group_offsets_request){KW_STR("queue"), &t, 1});
    return r->error_code == KW_NONE;
}

static int64_t share_offset(void)
{
    struct kw_describe_share_group_offsets_request_group g = {KW_STR("queue"), NULL, -1};
    const struct kw_describe_share_group_offsets_response *r =
        two_call(TARGET, KW_API_DESCRIBE_SHARE_GROUP_OFFSETS, 1,
                 &(struct kw_describe_share_group_offsets_request){&g, 1});
    return r->groups[0].topics_count > 0 ? r->groups[0].topics[0].partitions[0].start_offset : -1;
}

START_TEST(share_groups__keep_their_start_offsets_until_a_member_joins)
{
    struct kw_str topic = KW_STR("orders");
    struct kw_share_group_heartbeat_request join = {
        KW_STR("queue"), KW_STR("m"), 0, {0}, &topic, 1};
    begin_with_orders(4);
    two_commit(SOURCE, "g", "orders", 1);
    TWO_UNTIL(set_share_offset(4))
    two_create_mirror("", "", false);
    TWO_UNTIL(share_offset() == 4)
    expect_no_writes();
    ck_assert(set_share_offset(99));
    TWO_UNTIL(share_offset() == 10)
    const struct kw_share_group_heartbeat_response *r =
        two_call(coord_partition_of(fleet_node(TARGET), &coord_groups, join.group_id)->leader,
                 KW_API_SHARE_GROUP_HEARTBEAT, 1, &join);
    ck_assert_int_eq(r->error_code, KW_NONE);
    ck_assert(set_share_offset(2));
    fleet_run_for(TWO_WAIT_MS);
    ck_assert(two_noted(&two_report()->skipped_groups, "queue", "members"));
    ck_assert_int_eq(share_offset(), 10);
    two_end();
}
END_TEST

START_TEST(acls__are_removed_only_if_the_mirror_made_them)
{
    const struct kw_acl open = acl_of(KW_ACL_TOPIC, "*", "User:ANONYMOUS", KW_ACL_ALL,
                                      KW_ACL_ALLOW);
    const struct kw_acl both = acl_of(KW_ACL_GROUP, "g", "User:a", KW_ACL_READ, KW_ACL_ALLOW);
    const struct kw_acl copied = acl_of(KW_ACL_TOPIC, "orders", "User:b", KW_ACL_READ, KW_ACL_DENY);
    const struct kw_acl writer = acl_of(KW_ACL_TOPIC, "orders", "User:c", KW_ACL_WRITE,
                                        KW_ACL_ALLOW);
    const struct kw_acl foreign = acl_of(KW_ACL_TOPIC, "x", "User:d", KW_ACL_READ, KW_ACL_ALLOW);
    const struct kw_acl all[] = {open, both, copied, writer, foreign};
    begin_with_orders(5);
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        two_acl(SOURCE, true, all[i]);
    two_acl(TARGET, true, both);
    two_create_mirror("orders", "", true);
    TWO_UNTIL(has_acl(copied) && has_acl(writer))
    ck_assert(!has_acl(foreign));
    expect_no_writes();
    two_acl(SOURCE, false, both);
    two_acl(SOURCE, false, copied);
    TWO_UNTIL(!has_acl(copied))
    ck_assert(has_acl(both));
    two_promote();
    two_acl(SOURCE, false, writer);
    TWO_UNTIL(is_in("orders", META_MIRRORED_WRITABLE))
    ck_assert(has_acl(writer));
    two_end();
}
END_TEST

START_TEST(promote__waits_for_producers_and_copies_everything_once_more)
{
    int64_t end = 10;
    begin_with_orders(6);
    two_create_mirror("", "", false);
    TWO_UNTIL(two_copy("orders") != NULL)
    two_promote();
    for (int i = 0; i < 30; i++, end++) {
        ck_assert_int_eq(two_produce(SOURCE, "orders", 0, 1), KW_NONE);
        fleet_run_for(400);
    }
    ck_assert(two_noted(&two_report()->waiting, "orders", "still being written"));
    two_create_topic(SOURCE, "late", 1);
    add_partitions("orders", 3);
    ck_assert_int_eq(two_produce(SOURCE, "orders", 2, 1), KW_NONE);
    fleet_run_for(3000);
    fleet_start("2");
    fleet_run_for(3000);
    two_commit(SOURCE, "g", "orders", end - 1);
    two_set_config(SOURCE, "orders", "segment.ms", "5000000");
    TWO_UNTIL(is_in("orders", META_MIRRORED_WRITABLE) && is_in("late", META_MIRRORED_WRITABLE))
    ck_assert_int_eq(two_offset(TARGET, "g", "orders"), end - 1);
    ck_assert(has_config("orders", "segment.ms", "5000000"));
    ck_assert_uint_eq(two_copy("orders")->partitions_count, 3);
    ck_assert_int_eq(two_produce(TARGET, "orders", 0, 1), KW_NONE);
    two_create_topic(SOURCE, "later", 1);
    fleet_run_for(TWO_POLLS_MS);
    ck_assert_ptr_null(two_copy("later"));
    two_end();
}
END_TEST

static void expect_waiting(const char *topic, const char *text)
{
    TWO_UNTIL(two_noted(&two_report()->waiting, topic, text))
    fleet_run_for(TWO_POLLS_MS);
    ck_assert(is_in("orders", META_MIRRORED_PROMOTING));
}

START_TEST(promote__shows_what_it_waits_for_and_can_be_cancelled)
{
    const struct kw_acl hide = acl_of(KW_ACL_GROUP, "g", "User:ANONYMOUS", KW_ACL_DESCRIBE,
                                      KW_ACL_DENY);
    begin_with_orders(7);
    two_commit(SOURCE, "g", "orders", 3);
    two_acl(SOURCE, true, hide);
    two_create_mirror("", "", false);
    TWO_UNTIL(two_copy("orders") != NULL)
    two_promote();
    expect_waiting(NULL, "Grant Describe on the group");
    fleet_kill("5");
    expect_waiting(NULL, "node5");
    two_mirror((Kvorum__MirrorRequest){.action_case = KVORUM__MIRROR_REQUEST__ACTION_RESUME,
                                       .resume = true});
    fleet_start("5");
    fleet_expect_cluster("5");
    two_acl(SOURCE, false, hide);
    fleet_run_for(TWO_WAIT_MS);
    ck_assert(is_in("orders", META_MIRRORED_COPYING));
    ck_assert_uint_eq(two_report()->waiting.total, 0);
    ck_assert_ptr_null(two_report()->error);
    two_promote();
    two_promote();
    TWO_UNTIL(is_in("orders", META_MIRRORED_WRITABLE))
    ck_assert_int_eq(two_offset(TARGET, "g", "orders"), 3);
    two_end();
}
END_TEST

static const struct kw_init_producer_id_response *new_producer(const char *id)
{
    const struct kw_init_producer_id_request q = {kw_str_of(id), 600000, -1, -1};
    (void)two_call(SOURCE, KW_API_FIND_COORDINATOR, 3,
                   &(struct kw_find_coordinator_request){.key = KW_STR("txn"), .key_type = 1});
    return two_call(SOURCE, KW_API_INIT_PRODUCER_ID, 4, &q);
}

static void write_in_transaction(const char *id,
                                 const struct kw_init_producer_id_response *producer)
{
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    kw_batch_builder_init(&b);
    b.attributes = KW_BATCH_TRANSACTIONAL;
    b.producer_id = producer->producer_id;
    b.producer_epoch = producer->producer_epoch;
    b.base_sequence = 0;
    ck_assert_int_eq(kw_batch_builder_add(&b, 1, kw_bytes_of("k", 1), kw_bytes_of("v", 1)), 0);
    ck_assert_int_eq(kw_batch_builder_finish(&b, &block), 0);
    struct kw_produce_request_partition p = {0, kw_bytes_of(block->data, block->size)};
    struct kw_produce_request_topic t = {
        .name = KW_STR("orders"), .partition_data = &p, .partition_data_count = 1};
    const struct kw_produce_response *r = two_call(
        SOURCE, KW_API_PRODUCE, 12, &(struct kw_produce_request){kw_str_of(id), -1, 10000, &t, 1});
    ck_assert_int_eq(r->responses[0].partition_responses[0].error_code, KW_NONE);
    (void)kb_block_unref(block);
    kw_batch_builder_release(&b);
}

static void open_transaction(const struct kw_init_producer_id_response *producer)
{
    write_in_transaction("txn", producer);
}

/* Each transaction stays open until its id is used again, three rounds later. */
START_TEST(offsets__advance_although_the_copy_never_catches_up)
{
    const char *const ids[] = {"a", "b", "c"};
    const struct kw_init_producer_id_response *producer = NULL;
    begin_with_orders(22);
    two_commit(SOURCE, "g", "orders", 0);
    two_create_mirror("", "", false);
    TWO_UNTIL(two_offset(TARGET, "g", "orders") == 0)
    for (int round = 1; round <= 12; round++) {
        TWO_UNTIL((producer = new_producer(ids[round % 3]))->error_code == KW_NONE)
        write_in_transaction(ids[round % 3], producer);
        two_commit(SOURCE, "g", "orders", round);
        fleet_run_for(TWO_POLLS_MS);
        ck_assert_int_le(two_offset(TARGET, "g", "orders"), round > 3 ? round - 3 : 0);
        ck_assert_int_ge(two_offset(TARGET, "g", "orders"), round - 6);
    }
    two_end();
}
END_TEST

static void commit_in_transaction(const struct kw_init_producer_id_response *producer)
{
    struct kw_txn_offset_commit_request_partition p = {0, 9, -1, KW_STR("state")};
    struct kw_txn_offset_commit_request_topic t = {
        .name = KW_STR("orders"), .partitions = &p, .partitions_count = 1};
    struct kw_txn_offset_commit_request q;
    kw_txn_offset_commit_request_init(&q);
    q.transactional_id = KW_STR("txn");
    q.group_id = KW_STR("g");
    q.producer_id = producer->producer_id;
    q.producer_epoch = producer->producer_epoch;
    q.topics = &t;
    q.topics_count = 1;
    const struct kw_txn_offset_commit_response *r = two_call(SOURCE, KW_API_TXN_OFFSET_COMMIT, 5,
                                                             &q);
    ck_assert_int_eq(r->topics[0].partitions[0].error_code, KW_NONE);
}

static void promote_during(void (*open)(const struct kw_init_producer_id_response *producer),
                           const char *reason, int64_t offset)
{
    const struct kw_init_producer_id_response *producer = NULL;
    begin_with_orders(8);
    two_commit(SOURCE, "g", "orders", 1);
    TWO_UNTIL((producer = new_producer("txn"))->error_code == KW_NONE)
    open(producer);
    two_create_mirror("", "", false);
    two_promote();
    expect_waiting(NULL, reason);
    const struct kw_end_txn_request q = {KW_STR("txn"), producer->producer_id,
                                         producer->producer_epoch, true};
    const struct kw_end_txn_response *r = two_call(SOURCE, KW_API_END_TXN, 5, &q);
    ck_assert_int_eq(r->error_code, KW_NONE);
    TWO_UNTIL(is_in("orders", META_MIRRORED_WRITABLE))
    ck_assert_int_eq(two_offset(TARGET, "g", "orders"), offset);
    two_end();
}

START_TEST(promote__waits_for_open_transactions)
{
    promote_during(open_transaction, "open transaction at the source, from offset 10", 1);
    promote_during(commit_in_transaction, "may still change its offsets", 9);
}
END_TEST

START_TEST(promote__of_one_topic_leaves_the_others_mirrored)
{
    Kvorum__MirrorRequest__Selection one = KVORUM__MIRROR_REQUEST__SELECTION__INIT;
    one.topics = (char *[]){kc_str("orders")};
    one.n_topics = 1;
    begin_with_orders(10);
    two_create_topic(SOURCE, "busy", 1);
    two_commit(SOURCE, "g", "orders", 4);
    two_create_mirror("", "", false);
    TWO_UNTIL(two_copy("busy") != NULL)
    two_mirror((Kvorum__MirrorRequest){.action_case = KVORUM__MIRROR_REQUEST__ACTION_PROMOTE,
                                       .promote = &one});
    TWO_UNTIL(two_produce(SOURCE, "busy", 0, 1) == KW_NONE &&
              is_in("orders", META_MIRRORED_WRITABLE))
    two_commit(SOURCE, "g", "orders", 8);
    two_commit(SOURCE, "g", "busy", 2);
    TWO_UNTIL(two_offset(TARGET, "g", "busy") == 2)
    ck_assert_int_eq(two_offset(TARGET, "g", "orders"), 4);
    ck_assert(is_in("busy", META_MIRRORED_COPYING));
    two_end();
}
END_TEST

UNIT_MAIN("mirror_sync", topics__follow_the_source_but_for_deletions,
          offsets__wait_for_a_topic_that_has_no_copy,
          offsets__advance_although_the_copy_never_catches_up,
          offsets__follow_the_source_until_the_group_is_used_here,
          offsets__are_read_one_group_at_a_time_from_an_old_source,
          offsets__come_only_from_the_poller, offsets__of_ten_thousand_groups_are_copied,
          share_groups__keep_their_start_offsets_until_a_member_joins,
          acls__are_removed_only_if_the_mirror_made_them,
          promote__waits_for_producers_and_copies_everything_once_more,
          promote__shows_what_it_waits_for_and_can_be_cancelled,
          promote__waits_for_open_transactions, promote__of_one_topic_leaves_the_others_mirrored)
