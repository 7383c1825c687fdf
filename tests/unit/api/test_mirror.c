/* The mirror request, and what clients may do with a copy, on whole brokers. The source cannot be
 * reached, so the tests send the polling broker's updates themselves. */
#include "broker/features/mirror/update.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/cluster/unpack.h"
#include "tests/unit/api/calls.h"

enum { WAIT_MS = 20000, PENDING = -100 };

static struct scenario s;
static struct kb_arena arena;
static int32_t result;

static const struct meta_image *image(void)
{
    return call_node(&s, 1)->image;
}

static const struct meta_partition *copy(void)
{
    return meta_image_topic(image(), "copy")->partitions[0];
}

static void on_response(void *arg, const void *response)
{
    ck_assert_ptr_nonnull(response);
    ck_assert_int_eq(kc_unpack(&kvorum__mirror_response__descriptor, &arena,
                               *(const struct kb_view *)response, KC_FRAME_BYTES_MAX, arg),
                     0);
}

static const Kvorum__MirrorResponse *ask(int32_t broker, Kvorum__MirrorRequest *req)
{
    ProtobufCMessage *response = NULL;
    req->name = req->name != NULL ? req->name : kc_str("old");
    ck_assert(scenario_call(&s, broker, KW_API_KVORUM_MIRROR, req, on_response, &response));
    return (const Kvorum__MirrorResponse *)response;
}

static const Kvorum__MirrorResponse *status(int32_t broker, const char *name)
{
    Kvorum__MirrorRequest req = KVORUM__MIRROR_REQUEST__INIT;
    Kvorum__MirrorRequest__Status body = KVORUM__MIRROR_REQUEST__STATUS__INIT;
    req.name = kc_str(name);
    req.action_case = KVORUM__MIRROR_REQUEST__ACTION_STATUS;
    req.status = &body;
    return ask(broker, &req);
}

static int32_t fail_over(int32_t broker)
{
    Kvorum__MirrorRequest req = KVORUM__MIRROR_REQUEST__INIT;
    Kvorum__MirrorRequest__Selection body = KVORUM__MIRROR_REQUEST__SELECTION__INIT;
    body.has_all = body.all = 1;
    req.action_case = KVORUM__MIRROR_REQUEST__ACTION_FAILOVER;
    req.failover = &body;
    return ask(broker, &req)->error;
}

static void on_updated(void *arg, const Kvorum__MirrorUpdateResult *r)
{
    result = r->n_refusals > 0 ? r->refusals[0]->error : r->error;
}

static struct node_mirror_update *send_topic(int32_t broker, const char *name)
{
    static const struct kb_uuid source_id = {{1}};
    Kvorum__MirrorUpdate update = KVORUM__MIRROR_UPDATE__INIT;
    Kvorum__MirrorTopicUpdate item = KVORUM__MIRROR_TOPIC_UPDATE__INIT;
    Kvorum__MirrorTopicUpdate *items = &item;
    item.name = kc_str(name);
    item.has_source_topic_id = item.has_partitions = update.has_mirror_id = 1;
    item.source_topic_id = kc_uuid_field(&source_id);
    item.partitions = 1;
    update.mirror_id = meta_mirror_find(image(), "old")->id;
    update.topics = &items;
    update.n_topics = 1;
    result = PENDING;
    return node_mirror_update_send(node_root_task(call_node(&s, broker)), &update, on_updated,
                                   NULL);
}

static bool has_result(struct scenario *scenario)
{
    return result != PENDING;
}

static int32_t add_topic(int32_t broker, const char *name)
{
    (void)send_topic(broker, name);
    ck_assert_int_eq(result, PENDING);
    scenario_until(&s, has_result, WAIT_MS, "the update ends");
    return result;
}

static int32_t not_controller(void)
{
    return (sim_cluster_controller(s.cluster) + 1) % 3 + 1;
}

/* The mirror "old" with the topic "copy". */
static void begin(void)
{
    Kvorum__MirrorRequest req = KVORUM__MIRROR_REQUEST__INIT;
    Kvorum__MirrorSettings settings = KVORUM__MIRROR_SETTINGS__INIT;
    scenario_start(&s, 7);
    kb_arena_init(&arena, 1 << 20);
    settings.source = kc_str("nowhere:9092");
    settings.source_cluster_id = kc_str("kafka");
    req.action_case = KVORUM__MIRROR_REQUEST__ACTION_CREATE;
    req.create = &settings;
    ck_assert_int_eq(ask(not_controller(), &req)->error, KW_NONE);
    scenario_run_for(&s, 1000);
    ck_assert_int_eq(add_topic(1, "copy"), KW_NONE);
    ck_assert_ptr_nonnull(meta_image_topic(image(), "copy"));
    scenario_run_for(&s, 1000);
}

static void end(void)
{
    scenario_end(&s);
    kb_arena_release(&arena);
}

static int call_leader(int16_t api)
{
    return call_run(&s, (struct call){.api = api, .broker = copy()->leader, .topic = "copy"});
}

static void on_partitions_added(void *arg, const void *response)
{
    const struct kw_add_partitions_to_txn_response *r = response;
    result = r->results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code;
}

static int32_t add_to_transaction(void)
{
    struct kw_add_partitions_to_txn_request_topic topic = {
        .name = KW_STR("copy"), .partitions = (int32_t[]){0}, .partitions_count = 1};
    struct kw_add_partitions_to_txn_request req = {.v3_and_below_transactional_id = KW_STR("id"),
                                                   .v3_and_below_topics = &topic,
                                                   .v3_and_below_topics_count = 1};
    sim_client_set_version(s.client, KW_API_ADD_PARTITIONS_TO_TXN, 3);
    ck_assert(scenario_call(&s, 1, KW_API_ADD_PARTITIONS_TO_TXN, &req, on_partitions_added, NULL));
    return result;
}

static void on_marker(void *arg, const void *response)
{
    const struct kw_write_txn_markers_response *r = response;
    result = r->markers[0].topics[0].partitions[0].error_code;
}

static int32_t write_marker(void)
{
    struct kw_write_txn_markers_request_topic topic = {
        .name = KW_STR("copy"), .partition_indexes = (int32_t[]){0}, .partition_indexes_count = 1};
    struct kw_write_txn_markers_request_marker marker = {.topics = &topic, .topics_count = 1};
    struct kw_write_txn_markers_request req = {.markers = &marker, .markers_count = 1};
    ck_assert(scenario_call(&s, copy()->leader, KW_API_WRITE_TXN_MARKERS, &req, on_marker, NULL));
    return result;
}

static bool is_writable(struct scenario *scenario)
{
    return !meta_topic_is_read_only(meta_image_topic(call_node(&s, copy()->leader)->image, "copy"));
}

START_TEST(copy__is_read_only_until_it_is_sealed)
{
    begin();
    ck_assert_int_eq(call_leader(KW_API_PRODUCE), KW_POLICY_VIOLATION);
    ck_assert_int_eq(call_run(&s, (struct call){.api = KW_API_PRODUCE,
                                                .broker = copy()->leader % 3 + 1,
                                                .topic = "copy"}),
                     KW_NOT_LEADER_OR_FOLLOWER);
    ck_assert_int_eq(call_leader(KW_API_DELETE_RECORDS), KW_POLICY_VIOLATION);
    ck_assert_int_eq(add_to_transaction(), KW_POLICY_VIOLATION);
    ck_assert_int_eq(write_marker(), KW_POLICY_VIOLATION);
    ck_assert_int_eq(call_leader(KW_API_FETCH), KW_NONE);
    ck_assert_int_eq(node_partition_log_end(call_partition(&s, copy()->leader, "copy")), 0);
    ck_assert_int_eq(scenario_produce(&s, "v"), KW_NONE);
    ck_assert_int_eq(fail_over(not_controller()), KW_NONE);
    scenario_until(&s, is_writable, WAIT_MS, "the copy is writable");
    ck_assert_int_eq(call_leader(KW_API_PRODUCE), KW_NONE);
    ck_assert_int_eq(call_leader(KW_API_DELETE_RECORDS), KW_NONE);
    end();
}
END_TEST

static void on_reassigned(void *arg, const void *response)
{
    const struct kw_alter_partition_reassignments_response *r = response;
    result = r->responses[0].partitions[0].error_code;
}

static bool has_one_replica(struct scenario *scenario)
{
    return copy()->replicas_count == 1;
}

START_TEST(copy__can_be_reassigned_and_its_new_leader_seals_it)
{
    begin();
    int32_t target = copy()->leader % 3 + 1;
    struct kw_alter_partition_reassignments_request_partition p = {.replicas = &target,
                                                                   .replicas_count = 1};
    struct kw_alter_partition_reassignments_request_topic topic = {
        .name = KW_STR("copy"), .partitions = &p, .partitions_count = 1};
    struct kw_alter_partition_reassignments_request req = {.timeout_ms = WAIT_MS,
                                                           .allow_replication_factor_change = true,
                                                           .topics = &topic,
                                                           .topics_count = 1};
    ck_assert(
        scenario_call(&s, 1, KW_API_ALTER_PARTITION_REASSIGNMENTS, &req, on_reassigned, NULL));
    ck_assert_int_eq(result, KW_NONE);
    scenario_until(&s, has_one_replica, WAIT_MS, "the reassignment completes");
    scenario_run_for(&s, 500);
    ck_assert_int_eq(copy()->leader, target);
    ck_assert_int_eq(call_leader(KW_API_PRODUCE), KW_POLICY_VIOLATION);
    ck_assert_int_eq(fail_over(1), KW_NONE);
    scenario_until(&s, is_writable, WAIT_MS, "the copy is writable");
    ck_assert_int_eq(call_leader(KW_API_PRODUCE), KW_NONE);
    end();
}
END_TEST

START_TEST(status__comes_from_each_broker_also_without_a_controller)
{
    begin();
    int32_t leader = copy()->leader;
    Kvorum__MirrorRequest without_action = KVORUM__MIRROR_REQUEST__INIT;
    ck_assert_int_eq(ask(leader, &without_action)->error, KW_INVALID_REQUEST);
    ck_assert_int_eq(status(leader, "new")->error, KW_RESOURCE_NOT_FOUND);
    const Kvorum__MirrorStatus *m = status(leader % 3 + 1, "old")->mirrors[0];
    ck_assert_str_eq(m->settings->source, "nowhere:9092");
    ck_assert_uint_eq(m->n_topics, 1);
    ck_assert_uint_eq(m->topics[0]->n_partitions, 0);
    scenario_isolate(&s, (uint32_t)leader - 1, true);
    m = status(leader, "old")->mirrors[0];
    ck_assert_uint_eq(m->topics[0]->n_partitions, 1);
    ck_assert(m->topics[0]->partitions[0]->led);
    ck_assert(!m->topics[0]->partitions[0]->has_source_end);
    end();
}
END_TEST

START_TEST(update__ends_once_or_never_after_a_cancellation)
{
    begin();
    ck_assert_int_eq(add_topic(1, "orders"), KW_TOPIC_ALREADY_EXISTS);
    ck_assert_int_eq(add_topic(2, "other"), KW_NOT_COORDINATOR);
    ck_assert_int_eq(add_topic(3, "other"), KW_NOT_COORDINATOR);
    (void)node_task_free(send_topic(1, "other"));
    scenario_run_for(&s, 11000);
    ck_assert_int_eq(result, PENDING);
    ck_assert_ptr_nonnull(meta_image_topic(image(), "other"));
    scenario_isolate(&s, 0, true);
    ck_assert_int_eq(add_topic(1, "lost"), KW_NOT_CONTROLLER);
    end();
}
END_TEST

UNIT_MAIN("api_mirror", copy__is_read_only_until_it_is_sealed,
          copy__can_be_reassigned_and_its_new_leader_seals_it,
          status__comes_from_each_broker_also_without_a_controller,
          update__ends_once_or_never_after_a_cancellation)
