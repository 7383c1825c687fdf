/* Feature levels in whole nodes: bootstrap, finalizing, old builds, and files of newer formats. */
#include "broker/node/quorum/private.h"
#include "proto/base/crc32c.h"
#include "tests/sim/sim_client.h"
#include "tests/unit/node/fleet.h"
#include "broker/node/quorum/identity.h"
#include "broker/node/controller/controller.h"
#include "broker/node/private.h"
#include "coordinator/metadata/floor.h"

#define FEATURE "kvorum.version"
#define OLD META_KVORUM_FLOOR
#define NEW META_KVORUM_LATEST
#define VOTE_PATH SIM_SOLO_DIR "/__cluster_metadata-0/quorum-state"

static struct sim_client *client; /* talks to node 1 */
static struct {
    bool done;
    int16_t error;
    int32_t results;
    char message[256];
} last;

static void begin(uint64_t seed)
{
    static const struct sim_topics none = {0};
    static const char *const host = "node1";
    struct sim_client_options options = {.topics = &none,
                                         .bootstrap = &host,
                                         .bootstrap_count = 1,
                                         .port = SIM_SOLO_PORT,
                                         .request_timeout_ms = 3000,
                                         .client_id = "test"};
    fleet_begin(seed);
    client = sim_client_new(sim_env_kb(sim_world_add_env(fleet[1].solo.world, "client")), &options);
    sim_client_set_version(client, KW_API_UPDATE_FEATURES, 1);
}

static void end(void)
{
    client = sim_client_free(client);
    fleet_end();
}

static void run_as(const char *ids, int16_t level_max)
{
    for (const char *at = ids; *at != '\0'; at++)
        fleet[*at - '0'].level_max = level_max;
    fleet_start(ids);
    fleet_run_for(3000);
}

static void begin_upgraded(uint64_t seed)
{
    begin(seed);
    run_as("123", OLD);
    run_as("123", NEW);
    fleet_expect_cluster("123");
}

static int16_t level_at(int id)
{
    return meta_feature_finalized(fleet_node(id)->image, META_FEATURE_KVORUM);
}

static void on_updated(void *arg, const void *response)
{
    const struct kw_update_features_response *r = response;
    ck_assert_ptr_nonnull(r);
    last.done = true;
    last.error = r->error_code;
    last.results = r->results_count;
    (void)snprintf(last.message, sizeof(last.message), "%.*s", (int)r->error_message.size,
                   r->error_message.data != NULL ? r->error_message.data : "");
}

static int16_t send_updates(struct kw_update_features_request_update *updates, int32_t count,
                            bool validate_only)
{
    struct kw_update_features_request rq = {.timeout_ms = 2000,
                                            .feature_updates = updates,
                                            .feature_updates_count = count,
                                            .validate_only = validate_only};
    last.done = false;
    sim_client_call(client, SIM_ANY_BROKER, KW_API_UPDATE_FEATURES, &rq, on_updated, NULL);
    ck_assert(sim_world_run_until_flag(fleet[1].solo.world, &last.done, FLEET_WAIT_MS));
    return last.error;
}

static int16_t update(const char *name, int16_t level)
{
    struct kw_update_features_request_update u = {
        .feature = kw_str_of(name), .max_version_level = level, .upgrade_type = 1};
    return send_updates(&u, 1, false);
}

START_TEST(bootstrap__takes_the_newest_level_of_all_founders)
{
    for (int old = 0; old <= 3; old++) { /* 0: none */
        begin(1);
        fleet[old].level_max = OLD;
        fleet_start("123");
        fleet_expect_cluster("123");
        ck_assert_int_eq(level_at(1), old == 0 ? META_KVORUM_LATEST : OLD);
        end();
    }
}
END_TEST

START_TEST(finalize__waits_for_every_node)
{
    begin_upgraded(1);
    fleet[4].broker_only = true;
    run_as("4", OLD);
    ck_assert_int_eq(update(FEATURE, NEW), KW_INVALID_UPDATE_VERSION);
    fleet_kill("4");
    fleet_run_for(3000);
    ck_assert_int_eq(update(FEATURE, NEW), KW_INVALID_UPDATE_VERSION);
    ck_assert_ptr_nonnull(strstr(last.message, "Node 4"));
    run_as("4", NEW);
    run_as("2", OLD);
    fleet_expect_cluster("1234");
    ck_assert_int_eq(update(FEATURE, NEW), KW_INVALID_UPDATE_VERSION);
    run_as("2", NEW);
    ck_assert_int_eq(level_at(1), OLD);
    ck_assert_int_eq(update(FEATURE, NEW), KW_NONE);
    ck_assert_int_eq(level_at(1), NEW);
    end();
}
END_TEST

START_TEST(update__applies_all_or_nothing_and_never_lowers)
{
    struct kw_update_features_request_update two[] = {
        {.feature = KW_STR(FEATURE), .max_version_level = NEW, .upgrade_type = 1},
        {.feature = KW_STR("metadata.version"), .max_version_level = 31, .upgrade_type = 1}};
    begin_upgraded(1);
    ck_assert_int_eq(send_updates(two, 2, false), KW_INVALID_UPDATE_VERSION);
    ck_assert_int_eq(send_updates(two, 1, true), KW_NONE);
    two[0].upgrade_type = 0;
    ck_assert_int_eq(send_updates(two, 1, false), KW_INVALID_UPDATE_VERSION);
    ck_assert_int_eq(level_at(1), OLD);
    for (int16_t version = 0; version <= 2; version++) {
        sim_client_set_version(client, KW_API_UPDATE_FEATURES, version);
        ck_assert_int_eq(update(FEATURE, NEW), KW_NONE);
        ck_assert_int_eq(last.results, version < 2 ? 1 : 0);
        ck_assert_int_eq(update(FEATURE, 99), KW_INVALID_UPDATE_VERSION);
        ck_assert_int_eq(update(FEATURE, OLD), KW_INVALID_UPDATE_VERSION);
        ck_assert_int_eq(update(FEATURE, -1), KW_INVALID_UPDATE_VERSION);
        ck_assert_int_eq(update("unknown", 0), KW_NONE);
    }
    ck_assert_int_eq(level_at(1), NEW);
    end();
}
END_TEST

START_TEST(old_build__is_refused_after_finalizing)
{
    begin_upgraded(1);
    fleet_kill("3");
    fleet_run_for(3000);
    ck_assert_int_eq(update(FEATURE, NEW), KW_NONE);
    run_as("3", OLD);
    ck_assert_int_eq(node_state(fleet_node(3)), NODE_JOINING);
    ck_assert(fleet_logged("and node 3 supports"));

    /* Also by a node that has the record in its log and has not replayed it. */
    fleet_kill("2");
    run_as("1", NEW);
    ck_assert_int_eq(level_at(1), OLD);
    ck_assert_ptr_null(node_peer_link(node_peer_find(fleet_node(1), 3), NODE_CONTROL));
    run_as("3", NEW);
    fleet_expect_cluster("13");
    end();
}
END_TEST

static void begin_alone(int16_t level_max, bool snapshots)
{
    begin(1);
    fleet[1].servers = "";
    fleet[1].solo.snapshot_bytes = snapshots ? 1 : 0;
    run_as("1", level_max);
    fleet_expect_cluster("1");
}

/* Node 1 registers again in the same incarnation, and the controller's records are committed. */
static int16_t register_again(int16_t level_max)
{
    struct node *n = fleet_node(1);
    const struct meta_broker *b = meta_image_broker(n->image, 1);
    struct meta_feature ranges[META_FEATURE_COUNT];
    for (int id = 0; id < META_FEATURE_COUNT; id++) {
        const struct meta_feature_info *info = &meta_feature_table[id];
        ranges[id] = (struct meta_feature){kc_str(info->name), info->level_min, info->level_max};
    }
    ranges[META_FEATURE_KVORUM].level_max = level_max;
    struct meta_register_request rq = {.broker_id = 1,
                                       .incarnation = n->incarnation,
                                       .directory = n->directory_id,
                                       .endpoints = b->endpoints,
                                       .endpoints_count = b->endpoints_count,
                                       .peer_endpoints = b->peer_endpoints,
                                       .peer_endpoints_count = b->peer_endpoints_count,
                                       .features = ranges,
                                       .features_count = META_FEATURE_COUNT};
    struct meta_register_response response;
    struct meta_result result = {0};
    struct kb_arena arena;
    kb_arena_init(&arena, 1 << 20);
    meta_controller_register(node_controller_get(n), node_now(n), &rq, &arena, &result, &response);
    ck_assert_int_eq(node_controller_submit(n, &result, NULL, NULL), 0);
    kb_arena_release(&arena);
    fleet_run_for(500);
    return response.error;
}

START_TEST(register__records_changed_ranges_and_refuses_old_builds)
{
    begin_alone(OLD, false);
    run_as("1", NEW);
    ck_assert_int_eq(register_again(OLD), KW_NONE);
    ck_assert_int_eq(update(FEATURE, NEW), KW_INVALID_UPDATE_VERSION);
    ck_assert_int_eq(register_again(NEW), KW_NONE);
    ck_assert_int_eq(update(FEATURE, NEW), KW_NONE);
    ck_assert_int_eq(register_again(OLD), KW_UNSUPPORTED_VERSION);
    ck_assert_int_eq(node_state(fleet_node(1)), NODE_RUNNING);
    end();
}
END_TEST

static void expect_refused_start(const char *text)
{
    run_as("1", 0);
    ck_assert_int_eq(fleet[1].solo.result, -KB_EUNSUPPORTED);
    ck_assert_msg(strstr(fleet_node(1)->process->fail_reason, text) != NULL, "%s",
                  fleet_node(1)->process->fail_reason);
}

START_TEST(start__refuses_an_unknown_level_in_log_or_snapshot)
{
    for (int snapshots = 0; snapshots < 2; snapshots++) {
        begin_alone(99, snapshots != 0);
        expect_refused_start("finalized at kvorum.version=99");
        run_as("1", 99);
        fleet_expect_cluster("1");
        end();
    }
}
END_TEST

START_TEST(record__of_an_unknown_kind_stops_replay_and_the_next_start)
{
    uint8_t empty = 0;
    ProtobufCMessageUnknownField kind = {
        .tag = 77, .wire_type = PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED, .len = 1, .data = &empty};
    Kc__Record record = KC__RECORD__INIT;
    struct meta_records records = {0};
    record.base.n_unknown_fields = 1;
    record.base.unknown_fields = &kind;
    meta_records_add(&records, &record);
    begin_alone(0, false);
    ck_assert_int_gt(node_quorum_propose(fleet_node(1), &records, NULL, NULL), 0);
    meta_records_release(&records);
    fleet_run_for(1000);
    ck_assert_int_eq(sim_env_exit_status(fleet[1].solo.env), 2);
    ck_assert(fleet_logged("written by a newer release"));
    expect_refused_start("__cluster_metadata-0: the record of kind 77");
    end();
}
END_TEST

static void expect_refused_file(const char *path, const void *data, size_t size)
{
    struct kb_view after;
    begin_alone(0, true);
    fleet_kill("1");
    sim_disk_put(fleet_disk(1), path, data, size);
    expect_refused_start(strrchr(path, '/') + 1);
    ck_assert_int_eq(sim_disk_view(fleet_disk(1), path, false, &after), 0);
    ck_assert_uint_eq(after.size, size);
    ck_assert_mem_eq(after.data, data, size);
    end();
}

START_TEST(start__refuses_newer_files_by_name_and_keeps_them)
{
    static const char vote[] = "kvorum-vote 2\nanything\n";
    static const char founding[] = "kvorum-founding 2\nanything\n";
    /* Size, CRC, and a SnapshotHeader of format 2. */
    uint8_t snapshot[] = {0, 0, 0, 5, 0, 0, 0, 0, 0xa2, 0x06, 2, 0x08, 2};
    kb_put_be32(snapshot + 4, kb_crc32c(0, snapshot + 8, 5));
    expect_refused_file(VOTE_PATH, vote, strlen(vote));
    expect_refused_file(SIM_SOLO_DIR "/" NODE_FOUNDING_FILE, founding, strlen(founding));
    expect_refused_file(SIM_SOLO_DIR
                        "/__cluster_metadata-0/00000000000000000099-0000000001.checkpoint",
                        snapshot, sizeof(snapshot));
}
END_TEST

START_TEST(start__treats_a_flipped_format_number_as_corruption)
{
    struct kb_view vote;
    begin_upgraded(1);
    fleet_kill("1");
    ck_assert_int_eq(sim_disk_view(fleet_disk(1), VOTE_PATH, false, &vote), 0);
    char *flipped = kb_memdup(vote.data, vote.size);
    flipped[strlen("kvorum-vote ")] = '3';
    sim_disk_put(fleet_disk(1), VOTE_PATH, flipped, vote.size);
    (void)kb_free(flipped);
    fleet_start("1");
    fleet_expect_cluster("123");
    ck_assert(fleet_logged("event=vote_damaged"));
    end();
}
END_TEST

UNIT_MAIN("node_features", bootstrap__takes_the_newest_level_of_all_founders,
          finalize__waits_for_every_node, update__applies_all_or_nothing_and_never_lowers,
          old_build__is_refused_after_finalizing,
          register__records_changed_ranges_and_refuses_old_builds,
          start__refuses_an_unknown_level_in_log_or_snapshot,
          record__of_an_unknown_kind_stops_replay_and_the_next_start,
          start__refuses_newer_files_by_name_and_keeps_them,
          start__treats_a_flipped_format_number_as_corruption)
