/* Whole nodes join, gain and lose votes, and leave. Unless a test says otherwise, every node lists
 * only node 1, for its whole life. */
#include "broker/api/internal.h"
#include "broker/node/quorum/quorum.h"
#include "broker/node/request/create_topic.h"
#include "tests/sim/sim_client.h"
#include "tests/unit/node/fleet.h"

static struct sim_env *client_env;
static int via; /* the node that gets the requests */
static struct {
    bool done;
    int16_t key;
    int error;
    char message[512];
} last;

static void begin(bool by_id)
{
    fleet_begin(1);
    client_env = sim_world_add_env(fleet[1].solo.world, "client");
    via = 1;
    for (int id = 1; id <= FLEET_MAX; id++) {
        fleet[id].servers = "1";
        fleet[id].by_id = by_id;
        fleet[id].solo_delay_ms = 500;
        fleet[id].solo.snapshot_bytes = 1024;
    }
}

static void start(const char *ids)
{
    fleet_start(ids);
    fleet_expect_cluster(ids);
}

static void stop(const char *ids)
{
    fleet_kill(ids);
    fleet_run_for(3000);
}

static void on_response(void *arg, const void *response)
{
    struct kw_add_raft_voter_response r = {.error_code = KW_NETWORK_EXCEPTION};
    const struct kw_create_topics_response *created = response;
    if (response != NULL && last.key == KW_API_CREATE_TOPICS) {
        r.error_code = created->topics[0].error_code;
        r.error_message = created->topics[0].error_message;
    } else if (response != NULL) {
        memcpy(&r, response, sizeof(r)); /* the four responses have the same fields */
    }
    last.done = true;
    last.error = r.error_code;
    (void)snprintf(last.message, sizeof(last.message), "%.*s", (int)r.error_message.size,
                   r.error_message.data != NULL ? r.error_message.data : "");
}

static int call_for(int16_t key, const void *request, uint64_t limit_ms)
{
    static const struct sim_topics none = {0};
    const char *host = sim_host_name(fleet[via].solo.host);
    struct sim_client_options options = {.topics = &none,
                                         .bootstrap = &host,
                                         .bootstrap_count = 1,
                                         .port = SIM_SOLO_PORT,
                                         .request_timeout_ms = FLEET_WAIT_MS,
                                         .client_id = "test"};
    struct sim_client *client = sim_client_new(sim_env_kb(client_env), &options);
    last.done = false;
    last.key = key;
    last.error = KW_NETWORK_EXCEPTION;
    sim_client_call(client, SIM_ANY_BROKER, key, request, on_response, NULL);
    (void)sim_world_run_until_flag(fleet[1].solo.world, &last.done, limit_ms);
    (void)sim_client_free(client);
    return last.error;
}

static int call(int16_t key, const void *request)
{
    return call_for(key, request, FLEET_WAIT_MS);
}

static int add(int id)
{
    struct kw_add_raft_voter_request rq = {
        .timeout_ms = 5000, .voter_id = id, .ack_when_committed = true};
    return call(KW_API_ADD_RAFT_VOTER, &rq);
}

static int demote(int id)
{
    return call(KW_API_REMOVE_RAFT_VOTER, &(struct kw_remove_raft_voter_request){.voter_id = id});
}

static int unregister(int id)
{
    return call(KW_API_UNREGISTER_BROKER, &(struct kw_unregister_broker_request){.broker_id = id});
}

static int unregister_controller(int id)
{
    struct kw_unregister_controller_request rq = {.controller_id = id};
    return call(KW_API_UNREGISTER_CONTROLLER, &rq);
}

/* on: the node of its only replica, or 0 for the default placement. */
static int create(const char *name, int32_t on)
{
    struct kw_create_topics_request_assignment assignment = {.broker_ids = &on,
                                                             .broker_ids_count = 1};
    struct kw_create_topics_request_topic topic = {.name = kw_str_of(name),
                                                   .num_partitions = -1,
                                                   .replication_factor = -1,
                                                   .assignments = &assignment,
                                                   .assignments_count = on != 0};
    struct kw_create_topics_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 5000};
    return call(KW_API_CREATE_TOPICS, &rq);
}

static size_t replication_of(const char *name)
{
    const struct meta_topic *t = meta_image_topic(fleet_node(via)->image, name);
    return t != NULL ? t->partitions[0]->replicas_count : 0;
}

static const char *voters(void)
{
    static char text[FLEET_MAX + 1];
    const struct meta_voter *list = NULL;
    size_t count = meta_image_voters(fleet_node(via)->image, &list);
    for (size_t i = 0; i < count; i++)
        text[i] = (char)('0' + list[i].id);
    text[count] = '\0';
    return text;
}

#define OK(request) ck_assert_msg((request) == KW_NONE, "error %d: %s", last.error, last.message)
#define REFUSED(request, code, text)                                                               \
    ck_assert_msg((request) == (code) && strstr(last.message, (text)) != NULL, "error %d: %s",     \
                  last.error, last.message)

static void grow(const char *ids)
{
    start(ids);
    for (; *ids != '\0'; ids++) {
        if (*ids != '1')
            OK(add(*ids - '0'));
    }
}

static void wipe(const char *id)
{
    stop(id);
    sim_disk_wipe(fleet_disk(*id - '0'));
}

START_TEST(cluster__grows_and_outlives_its_first_nodes)
{
    for (int by_id = 0; by_id < 2; by_id++) {
        begin(by_id);
        grow("123");
        grow("45");
        ck_assert_str_eq(voters(), "12345");
        ck_assert(node_quorum_is_leader(fleet_node(1)));
        OK(demote(1));
        via = 4;
        OK(demote(2));
        stop("12");
        OK(unregister(1));
        OK(unregister(2));
        start("345");
        ck_assert_str_eq(voters(), "345");
        OK(create(NODE_OFFSETS_TOPIC, 0));
        ck_assert_uint_eq(replication_of(NODE_OFFSETS_TOPIC), 3);
        fleet_run_for(1000);
        const struct node_peer *gone = node_peer_find(fleet_node(4), 1);
        ck_assert(gone == NULL || (!gone->voter && gone->host == NULL));

        wipe("5"); /* node 5 lists no living node, but the others dial it */
        start("5");
        fleet_expect_cluster("345");
        wipe("2");
        fleet_start("2");
        fleet_expect_waiting("2");
        fleet[2].servers = "123";
        grow("2");
        ck_assert_str_eq(voters(), "2345");
        fleet_end();
    }
}
END_TEST

START_TEST(broker__finds_voters_that_it_never_knew)
{
    begin(true);
    start("12");
    stop("2");
    grow("3");
    OK(demote(1));
    start("4"); /* through a node without a vote */
    stop("1");
    start("2");
    fleet_expect_cluster("234");
    fleet_end();
}
END_TEST

START_TEST(wiped_founder__joins_instead_of_bootstrapping)
{
    for (int by_id = 0; by_id < 2; by_id++) {
        begin(by_id);
        grow("1234");
        wipe("1");
        start("1");
        fleet_expect_cluster("1234");
        fleet_run_for(5000);
        ck_assert(fleet_logged("event=voter_admitted node=1"));
        ck_assert_str_eq(voters(), "1234");
        OK(demote(4));
        OK(demote(1));
        fleet_run_for(5000); /* a demotion must not be taken for half of a replacement */
        ck_assert_str_eq(voters(), "23");
        fleet_end();
    }
}
END_TEST

START_TEST(voter_change__is_refused_with_the_reason)
{
    begin(true);
    fleet[4].broker_only = true;
    fleet[5].advertised = "nowhere";
    start("1245");
    REFUSED(demote(1), KW_INVALID_REQUEST, "only voter");
    REFUSED(demote(2), KW_VOTER_NOT_FOUND, "not a voter");
    REFUSED(add(1), KW_DUPLICATE_VOTER, "already");
    REFUSED(add(3), KW_REQUEST_TIMED_OUT, "not connected");
    REFUSED(add(4), KW_INVALID_REQUEST, "process.roles");
    REFUSED(add(5), KW_REQUEST_TIMED_OUT, "nowhere");
    struct kw_add_raft_voter_request rq = {.voter_id = 2,
                                           .voter_directory_id = fleet_node(1)->directory_id,
                                           .ack_when_committed = true};
    REFUSED(call(KW_API_ADD_RAFT_VOTER, &rq), KW_INVALID_REQUEST, "directory id");
    rq.cluster_id = kw_str_of("other");
    REFUSED(call(KW_API_ADD_RAFT_VOTER, &rq), KW_INCONSISTENT_CLUSTER_ID, "another cluster");
    ck_assert_str_eq(voters(), "1");

    grow("23");
    struct kw_remove_raft_voter_request wrong = {.voter_id = 2,
                                                 .voter_directory_id = rq.voter_directory_id};
    REFUSED(call(KW_API_REMOVE_RAFT_VOTER, &wrong), KW_VOTER_NOT_FOUND, "directory id");
    stop("3");
    REFUSED(demote(2), KW_INVALID_REQUEST, "lose the quorum");
    REFUSED(demote(1), KW_INVALID_REQUEST, "node 3");
    ck_assert_str_eq(voters(), "123");
    OK(demote(3));
    fleet_end();
}
END_TEST

START_TEST(removal__lost_by_the_leader_leaves_a_quorum)
{
    struct raft_status status;
    begin(true);
    grow("12");
    fleet_run_for(3000);
    struct sim_disk_copy *synced = sim_disk_copy_new(fleet_disk(1));
    struct sim_disk_settings *disk = sim_disk_settings(fleet_disk(1));
    const struct sim_disk_settings usual = *disk;
    disk->sync_us_min = disk->sync_us_max = 800000;
    struct kw_remove_raft_voter_request rq = {.voter_id = 2};
    ck_assert_int_eq(call_for(KW_API_REMOVE_RAFT_VOTER, &rq, 300), KW_NETWORK_EXCEPTION);
    raft_core_status(node_quorum_core(fleet_node(1)), &status);
    ck_assert_uint_eq(status.voters.count, 1);
    fleet_kill("1");
    *disk = usual;
    sim_disk_restore(fleet_disk(1), synced);
    (void)sim_disk_copy_free(synced);
    start("1");
    ck_assert_str_eq(voters(), "12");
    fleet_end();
}
END_TEST

/* With two voters left, rule 5.10 does not hold the entry back. */
START_TEST(removal__reaches_the_voter_only_when_committed)
{
    struct raft_status status;
    begin(true);
    grow("123");
    fleet_run_for(3000);
    struct sim_disk_settings *disk = sim_disk_settings(fleet_disk(2));
    const struct sim_disk_settings usual = *disk;
    disk->sync_us_min = disk->sync_us_max = 800000;
    struct kw_remove_raft_voter_request rq = {.voter_id = 3};
    ck_assert_int_eq(call_for(KW_API_REMOVE_RAFT_VOTER, &rq, 300), KW_NETWORK_EXCEPTION);
    raft_core_status(node_quorum_core(fleet_node(1)), &status);
    ck_assert_uint_eq(status.voters.count, 2);
    raft_core_status(node_quorum_core(fleet_node(3)), &status);
    ck_assert_uint_eq(status.voters.count, 3);
    *disk = usual;
    fleet_run_for(3000);
    via = 3;
    ck_assert_str_eq(voters(), "12");
    fleet_end();
}
END_TEST

START_TEST(unregister__needs_a_stopped_node_without_vote_or_replicas)
{
    begin(true);
    start("123");
    OK(create("everywhere", 0));
    OK(create("single", 3));
    start("4");
    REFUSED(unregister(9), KW_BROKER_ID_NOT_REGISTERED, "not registered");
    REFUSED(unregister(1), KW_INVALID_REQUEST, "is a voter");
    REFUSED(unregister_controller(1), KW_INVALID_REQUEST, "is a voter");
    REFUSED(unregister(4), KW_INVALID_REQUEST, "is running");
    stop("234");
    REFUSED(unregister(2), KW_INVALID_REQUEST, "everywhere-0");
    REFUSED(unregister(3), KW_INVALID_REQUEST, "last in-sync copy of single-0");
    OK(unregister_controller(4));
    ck_assert_uint_eq(meta_image_brokers_count(fleet_node(1)->image), 4);
    OK(unregister(4));
    ck_assert_ptr_null(meta_image_broker(fleet_node(1)->image, 4));
    start("4");
    fleet_end();
}
END_TEST

/* A broker tells its leaders of a full disk, but nobody takes that message from a controller. */
START_TEST(controller_only__with_a_full_disk_keeps_its_links)
{
    begin(true);
    for (int id = 1; id <= FLEET_MAX; id++) {
        fleet[id].servers = "123";
        fleet[id].controller_only = id <= 3;
        fleet[id].broker_only = id > 3;
    }
    start("12345");
    fleet_run_for(1000);
    const struct node_peer *broker = node_peer_find(fleet_node(3), 4);
    uint64_t links = broker->link_number[NODE_DATA];
    ck_assert_ptr_nonnull(broker->dialled[NODE_DATA]);
    sim_disk_settings(fleet_disk(3))->capacity_bytes = sim_disk_used_bytes(fleet_disk(3));
    fleet_run_for(3000);
    ck_assert(fleet_logged("event=disk_full node=3"));
    ck_assert(!fleet_logged("message_on_wrong_link"));
    ck_assert_uint_eq(broker->link_number[NODE_DATA], links);
    fleet_end();
}
END_TEST

START_TEST(controller_only__votes_and_holds_no_replicas)
{
    begin(true);
    for (int id = 1; id <= FLEET_MAX; id++) {
        fleet[id].servers = "123";
        fleet[id].controller_only = id <= 3;
        fleet[id].broker_only = id > 3;
    }
    start("12345");
    start("12345");
    via = 4;
    OK(create("default", 0));
    ck_assert_uint_eq(replication_of("default"), 2);
    REFUSED(create("placed", 1), KW_INVALID_REPLICA_ASSIGNMENT, "only a controller");
    ck_assert_ptr_null(
        meta_broker_endpoint(meta_image_broker(fleet_node(4)->image, 1), "PLAINTEXT"));
    fleet_node(4)->config.offsets_topic_replication_factor = 1;
    api_create_topic(
        fleet_node(4),
        &(struct node_topic_spec){.name = NODE_OFFSETS_TOPIC, .partitions = -1, .replicas = -1});
    fleet_run_for(1000);
    ck_assert_uint_eq(replication_of(NODE_OFFSETS_TOPIC), 1);

    OK(demote(3));
    stop("3");
    OK(unregister_controller(3));
    REFUSED(unregister_controller(3), KW_CONTROLLER_ID_NOT_REGISTERED, "not registered");
    fleet[5].controller_only = true;
    fleet[5].broker_only = false;
    fleet_start("5");
    fleet_run_for(3000);
    ck_assert(fleet_logged("still has replicas"));
    ck_assert(!meta_image_broker(fleet_node(4)->image, 5)->controller_only);
    fleet_end();
}
END_TEST

/* The others stop dialling it while they still wait for its previous process (rule 7.2). */
START_TEST(voter__restarted_while_it_is_removed_rejoins)
{
    for (uint64_t phase_ms = 0; phase_ms < NODE_TICK_MS; phase_ms += 5) {
        begin(true);
        start("123");
        ck_assert_int_eq(add(2), KW_NONE);
        ck_assert_int_eq(add(3), KW_NONE);
        fleet_run_for(1000 + phase_ms);
        fleet_kill("3");
        fleet_run_for(fleet_node(1)->config.times.link_grace - 7); /* just after a dial */
        fleet_start("3");
        ck_assert_int_eq(demote(3), KW_NONE);
        fleet_run_for(1000);
        ck_assert_int_eq(create("later", 1), KW_NONE);
        fleet_run_for(1000);
        ck_assert_ptr_nonnull(meta_image_topic(fleet_node(3)->image, "later"));
        fleet_end();
    }
}
END_TEST

UNIT_MAIN("node_membership", voter__restarted_while_it_is_removed_rejoins,
          cluster__grows_and_outlives_its_first_nodes, broker__finds_voters_that_it_never_knew,
          wiped_founder__joins_instead_of_bootstrapping, voter_change__is_refused_with_the_reason,
          removal__lost_by_the_leader_leaves_a_quorum,
          removal__reaches_the_voter_only_when_committed,
          unregister__needs_a_stopped_node_without_vote_or_replicas,
          controller_only__with_a_full_disk_keeps_its_links,
          controller_only__votes_and_holds_no_replicas)
