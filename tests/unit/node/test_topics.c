/* Topics that go while something is under way on them: whoever waits is told, and what was half
 * made goes too. */
#include "tests/unit/node/scenario.h"
#include "broker/node/partition/inspect.h"
#include "broker/node/quorum/quorum.h"

enum { NO_ANSWER = -1, LOST = -2 };

static void read_topics_deleted(void *arg, const void *response)
{
    const struct kw_delete_topics_response *r = response;
    *(int *)arg = r != NULL ? r->responses[0].error_code : LOST;
}

static void delete_topic(struct scenario *s, const char *name)
{
    struct kw_delete_topics_request rq;
    struct kw_str text = kw_str_of(name);
    int error = NO_ANSWER;
    kw_delete_topics_request_init(&rq);
    rq.topic_names = &text;
    rq.topic_names_count = 1;
    rq.timeout_ms = 2000;
    sim_client_set_version(s->client, KW_API_DELETE_TOPICS, 5);
    ck_assert(scenario_call(s, sim_cluster_controller(s->cluster) + 1, KW_API_DELETE_TOPICS, &rq,
                            read_topics_deleted, &error));
    ck_assert_int_eq(error, KW_NONE);
}

/* ---- DeleteRecords that waits for a follower
 * -------------------------------------------------------- */

static void read_records_deleted(void *arg, const void *response)
{
    const struct kw_delete_records_response *r = response;
    *(int *)arg = r != NULL ? r->topics[0].partitions[0].error_code : LOST;
}

static void ask_delete_records(struct scenario *s, int32_t timeout_ms, int *ret_error)
{
    struct kw_delete_records_request rq;
    struct kw_delete_records_request_topic topic;
    struct kw_delete_records_request_partition partition = {.partition_index = 0, .offset = 2};
    kw_delete_records_request_init(&rq);
    kw_delete_records_request_topic_init(&topic);
    topic.name = KW_STR("orders");
    topic.partitions = &partition;
    topic.partitions_count = 1;
    rq.topics = &topic;
    rq.topics_count = 1;
    rq.timeout_ms = timeout_ms;
    *ret_error = NO_ANSWER;
    scenario_ask(s, scenario_leader(s), KW_API_DELETE_RECORDS, &rq, read_records_deleted,
                 ret_error);
}

/* Three records; a follower whose disk stands still, so that its log start is not durable. */
static void setup(struct scenario *s)
{
    scenario_start(s, 41);
    for (int i = 0; i < 3; i++)
        ck_assert_int_eq(scenario_produce(s, "v"), KW_NONE);
    int32_t leader = scenario_leader(s);
    int32_t controller = sim_cluster_controller(s->cluster) + 1;
    int32_t victim = 1;
    while (victim == leader || victim == controller)
        victim++;
    sim_disk_stall(sim_host_disk(sim_cluster_host(s->cluster, (uint32_t)victim - 1)), 20000);
}

START_TEST(delete_records__times_out)
{
    struct scenario s;
    int error = NO_ANSWER;
    setup(&s);
    ask_delete_records(&s, 1000, &error);
    scenario_run_for(&s, 700);
    ck_assert_int_eq(error, NO_ANSWER);
    scenario_run_for(&s, 600);
    ck_assert_int_eq(error, KW_REQUEST_TIMED_OUT);
    scenario_end(&s);
}
END_TEST

START_TEST(delete_records__ends_with_the_topic)
{
    struct scenario s;
    int error = NO_ANSWER;
    setup(&s);
    ask_delete_records(&s, 20000, &error);
    scenario_run_for(&s, 200);
    ck_assert_int_eq(error, NO_ANSWER);
    delete_topic(&s, "orders");
    scenario_run_for(&s, 1000);
    ck_assert_int_eq(error, KW_NOT_LEADER_OR_FOLLOWER);
    scenario_end(&s);
}
END_TEST

/* ---- a fetch that reads one partition slowly while the other one goes
 * ------------------------------------- */

static void read_fetched(void *arg, const void *response)
{
    const struct kw_fetch_response *r = response;
    *(int *)arg = r != NULL ? r->error_code : LOST;
}

static int32_t leader_of(struct scenario *s, const char *topic)
{
    struct node *n = sim_cluster_node(s->cluster, (uint32_t)sim_cluster_controller(s->cluster));
    const struct meta_topic *t = meta_image_topic(n->image, topic);
    return t != NULL ? meta_topic_partition(t, 0)->leader : -1;
}

static bool running_in_sync(struct scenario *s)
{
    return scenario_all_running(s) && scenario_isr_full(s);
}

/* Nothing is in memory any more. */
static void restart_all(struct scenario *s)
{
    for (uint32_t i = 0; i < 3; i++)
        sim_cluster_kill(s->cluster, i, false);
    scenario_run_for(s, 500);
    for (uint32_t i = 0; i < 3; i++)
        sim_cluster_start(s->cluster, i);
    scenario_until(s, running_in_sync, 30000, "the brokers are back");
    scenario_run_for(s, 1000);
}

static void ask_fetch(struct scenario *s, const char *other, int *ret_error)
{
    struct kw_fetch_request rq;
    struct kw_fetch_request_topic topics[2];
    struct kw_fetch_request_partition parts[2];
    kw_fetch_request_init(&rq);
    for (int i = 0; i < 2; i++) {
        kw_fetch_request_topic_init(&topics[i]);
        kw_fetch_request_partition_init(&parts[i]);
        topics[i].topic = kw_str_of(i == 0 ? other : "orders");
        topics[i].partitions = &parts[i];
        topics[i].partitions_count = 1;
        parts[i].current_leader_epoch = -1;
        parts[i].last_fetched_epoch = -1;
        parts[i].partition_max_bytes = 1 << 20;
    }
    rq.topics = topics;
    rq.topics_count = 2;
    rq.rack_id = KW_STR("");
    rq.max_bytes = 8 << 20;
    rq.min_bytes = 1 << 20;
    rq.max_wait_ms = 8000;
    *ret_error = NO_ANSWER;
    sim_client_set_version(s->second, KW_API_FETCH, 11);
    scenario_ask(s, leader_of(s, "orders"), KW_API_FETCH, &rq, read_fetched, ret_error);
}

START_TEST(fetch__hears_of_a_topic_that_goes_while_another_is_read)
{
    struct scenario s;
    char name[16];
    int error = NO_ANSWER;
    int i = 0;
    scenario_start(&s, 42);
    ck_assert_int_eq(scenario_produce(&s, "v"), KW_NONE);
    for (i = 0; i < 6; i++) {
        (void)snprintf(name, sizeof(name), "gone%d", i);
        ck_assert_int_eq(scenario_create(&s, name), KW_NONE);
    }
    restart_all(&s);
    int32_t leader = leader_of(&s, "orders");
    do
        (void)snprintf(name, sizeof(name), "gone%d", --i);
    while (leader_of(&s, name) != leader);
    struct sim_disk_settings *d =
        sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, (uint32_t)leader - 1)));
    d->cold_ppm = 1000000;
    d->read_us_min = d->read_us_max = 3000000;
    ask_fetch(&s, name, &error);
    scenario_run_for(&s, 500);
    ck_assert_int_eq(error, NO_ANSWER);
    delete_topic(&s, name);
    scenario_run_for(&s, 1500);
    ck_assert_int_eq(error, NO_ANSWER); /* orders is being read */
    d->cold_ppm = 0;
    scenario_run_for(&s, 2000);
    ck_assert_int_eq(error, KW_NONE); /* at once, not after max_wait */
    scenario_end(&s);
}
END_TEST

/* ---- a topic that goes while its log is being made
 * -------------------------------------------------- */

static bool all_open(struct scenario *s, const char *topic)
{
    for (uint32_t i = 0; i < 3; i++) {
        struct node *n = sim_cluster_node(s->cluster, i);
        const struct meta_topic *t = meta_image_topic(n->image, topic);
        struct node_partition *p = t != NULL ? node_partition_find(n, &t->id, 0) : NULL;
        if (!node_partition_is_open(p))
            return false;
    }
    return true;
}

static bool reborn_is_open(struct scenario *s)
{
    return all_open(s, "reborn");
}

static size_t count_partitions(struct scenario *s)
{
    size_t count = 0;
    for (uint32_t i = 0; i < 3; i++)
        count += node_partitions_count(sim_cluster_node(s->cluster, i));
    return count;
}

START_TEST(creation__of_a_topic_that_is_gone_by_then_makes_room)
{
    for (int again = 0; again < 2; again++) {
        struct scenario s;
        scenario_start(&s, 43);
        int32_t controller = sim_cluster_controller(s.cluster);
        for (uint32_t i = 0; i < 3; i++)
            if ((int32_t)i != controller)
                sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, i)))->sync_us_min =
                    sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, i)))->sync_us_max =
                        100000;
        ck_assert_int_eq(scenario_create(&s, "reborn"), KW_NONE);
        delete_topic(&s, "reborn");
        if (again) {
            ck_assert_int_eq(scenario_create(&s, "reborn"), KW_NONE);
            scenario_until(&s, reborn_is_open, 10000, "all replicas of the new topic are open");
        }
        scenario_run_for(&s, 5000);
        ck_assert_uint_eq(count_partitions(&s), again ? 6 : 3);
        scenario_end(&s);
    }
}
END_TEST

/* ---- a follower that lacks much of many partitions
 * ------------------------------------------------- */

enum { LARGE_TOPICS = 30, LARGE_BYTES = 900 << 10 };

static void read_produced(void *arg, const void *response)
{
    const struct kw_produce_response *r = response;
    *(int *)arg = r != NULL ? r->responses[0].partition_responses[0].error_code : LOST;
}

static int produce_to(struct scenario *s, const char *topic, size_t size)
{
    struct kw_produce_request rq;
    struct kw_produce_request_topic t;
    struct kw_produce_request_partition partition;
    struct kw_batch_builder builder;
    struct kb_block *batch = NULL;
    char *value = kb_new_array(char, size);
    int error = NO_ANSWER;
    kw_batch_builder_init(&builder);
    ck_assert_int_eq(kw_batch_builder_add(&builder, kb_env_wall_ms(sim_env_kb(s->client_env)),
                                          kw_bytes_of("k", 1), kw_bytes_of(value, size)),
                     0);
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &batch), 0);
    kw_batch_builder_release(&builder);
    (void)kb_free(value);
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
    (void)scenario_call(s, leader_of(s, topic), KW_API_PRODUCE, &rq, read_produced, &error);
    (void)kb_block_unref(batch);
    return error;
}

static uint64_t queued_for(struct scenario *s, int32_t from, int32_t to)
{
    struct node *n = sim_cluster_node(s->cluster, (uint32_t)from - 1);
    struct node_peer *p = n != NULL ? node_peer_find(n, to) : NULL;
    struct node_link *l = p != NULL ? p->accepted[NODE_DATA] : NULL;
    return l != NULL && l->conn != NULL ? kb_conn_queued_bytes(l->conn) : 0;
}

/* Reads from a disk count against the answer's limit while they are under way. */
START_TEST(follower__far_behind_in_many_partitions_gets_bounded_answers)
{
    struct scenario s;
    char name[16];
    uint64_t largest = 0;
    scenario_start(&s, 44);
    for (int i = 0; i < LARGE_TOPICS; i++) {
        (void)snprintf(name, sizeof(name), "large%d", i);
        ck_assert_int_eq(scenario_create(&s, name), KW_NONE);
    }
    scenario_run_for(&s, 1000);
    int32_t behind = 1;
    while (behind == sim_cluster_controller(s.cluster) + 1)
        behind++;
    sim_cluster_kill(s.cluster, (uint32_t)behind - 1, false);
    scenario_run_for(&s, 3000);
    for (int i = 0; i < LARGE_TOPICS; i++) {
        (void)snprintf(name, sizeof(name), "large%d", i);
        ck_assert_int_eq(produce_to(&s, name, LARGE_BYTES), KW_NONE);
    }
    for (uint32_t i = 0; i < 3; i++) /* nothing in memory any more */
        sim_cluster_kill(s.cluster, i, false);
    scenario_run_for(&s, 500);
    for (uint32_t i = 0; i < 3; i++)
        if ((int32_t)i + 1 != behind)
            sim_cluster_start(s.cluster, i);
    scenario_run_for(&s, 10000);
    for (uint32_t i = 0; i < 3; i++) {
        struct sim_disk_settings *d =
            sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, i)));
        d->cold_ppm = 1000000;
        d->read_us_min = d->read_us_max = 20000;
    }
    sim_cluster_start(s.cluster, (uint32_t)behind - 1);
    for (int ms = 0; ms < 4000; ms++) {
        scenario_run_for(&s, 1);
        for (int32_t from = 1; from <= 3; from++) {
            uint64_t queued = from != behind ? queued_for(&s, from, behind) : 0;
            largest = queued > largest ? queued : largest;
        }
    }
    ck_assert_uint_gt(largest, LARGE_BYTES);
    ck_assert_uint_le(largest, (8 << 20) + (1 << 20));
    scenario_until(&s, running_in_sync, 30000, "the follower has it all");
    scenario_end(&s);
}
END_TEST

/* ---- a topic that comes after one of the same name
 * ------------------------------------------------- */

static struct node_partition *replica(struct scenario *s, uint32_t node, const char *topic)
{
    return node_partition_find_named(sim_cluster_node(s->cluster, node), kw_str_of(topic), 0);
}

static bool reborn_is_led(struct scenario *s)
{
    return reborn_is_open(s) && leader_of(s, "reborn") > 0;
}

static bool reborn_takes_one(struct scenario *s)
{
    return reborn_is_led(s) && produce_to(s, "reborn", 1) == KW_NONE;
}

/* What a directory has written down of a log's offsets holds for that log only. Power fails before
 * it writes down anything of the next one. */
START_TEST(reborn__has_offsets_of_its_own)
{
    for (uint64_t phase = 0; phase < 4; phase++) {
        struct scenario s;
        scenario_start(&s, 45);
        ck_assert_int_eq(scenario_create(&s, "reborn"), KW_NONE);
        for (int i = 0; i < 5; i++)
            scenario_until(&s, reborn_takes_one, 10000, "the first one takes records");
        scenario_run_for(&s, 1000);
        for (uint32_t i = 0; i < 3; i++) { /* retention */
            log_set_start_offset(node_partition_inspect(replica(&s, i, "reborn")).log, 4);
            node_partition_start_moved(replica(&s, i, "reborn"));
        }
        scenario_run_for(&s, 2000 + phase * 250);
        delete_topic(&s, "reborn");
        ck_assert_int_eq(scenario_create(&s, "reborn"), KW_NONE);
        scenario_until(&s, reborn_takes_one, 10000, "the second one takes a record");
        for (uint32_t i = 0; i < 3; i++)
            sim_cluster_kill(s.cluster, i, true);
        scenario_run_for(&s, 500);
        for (uint32_t i = 0; i < 3; i++)
            sim_cluster_start(s.cluster, i);
        scenario_until(&s, running_in_sync, 30000, "the brokers are back");
        scenario_until(&s, reborn_is_led, 30000, "the topic is there");
        for (uint32_t i = 0; i < 3; i++) {
            ck_assert_int_ge(node_partition_log_end(replica(&s, i, "reborn")), 1);
            ck_assert_int_eq(log_start_offset(node_partition_log(replica(&s, i, "reborn"))), 0);
        }
        scenario_end(&s);
    }
}
END_TEST

/* ---- a replica that was away is asked for by name
 * -------------------------------------------------- */

static void read_first_created(void *arg, const void *response)
{
    const struct kw_create_topics_response *r = response;
    *(int *)arg = r->topics[0].error_code;
}

/* One partition on two brokers, the first of which leads. */
static int create_pair(struct scenario *s, int32_t leader, int32_t follower)
{
    int32_t brokers[2] = {leader, follower};
    struct kw_create_topics_request rq;
    struct kw_create_topics_request_topic topic;
    struct kw_create_topics_request_assignment list;
    int error = NO_ANSWER;
    kw_create_topics_request_init(&rq);
    kw_create_topics_request_topic_init(&topic);
    kw_create_topics_request_assignment_init(&list);
    list.broker_ids = brokers;
    list.broker_ids_count = 2;
    topic.name = KW_STR("pair");
    topic.num_partitions = -1;
    topic.replication_factor = -1;
    topic.assignments = &list;
    topic.assignments_count = 1;
    rq.topics = &topic;
    rq.topics_count = 1;
    rq.timeout_ms = 2000;
    (void)scenario_call(s, sim_cluster_controller(s->cluster) + 1, KW_API_CREATE_TOPICS, &rq,
                        read_first_created, &error);
    return error;
}

static void read_elected(void *arg, const void *response)
{
    const struct kw_elect_leaders_response *r = response;
    *(int *)arg = r->error_code;
}

static int elect_pair_uncleanly(struct scenario *s)
{
    struct kw_elect_leaders_request rq;
    struct kw_elect_leaders_request_topic_partition topic;
    int32_t index = 0;
    int error = NO_ANSWER;
    kw_elect_leaders_request_init(&rq);
    kw_elect_leaders_request_topic_partition_init(&topic);
    topic.topic = KW_STR("pair");
    topic.partitions = &index;
    topic.partitions_count = 1;
    rq.election_type = 1;
    rq.timeout_ms = 2000;
    rq.topic_partitions = &topic;
    rq.topic_partitions_count = 1;
    s->checks.unclean_asked = true;
    (void)scenario_call(s, sim_cluster_controller(s->cluster) + 1, KW_API_ELECT_LEADERS, &rq,
                        read_elected, &error);
    return error;
}

static bool pair_is_led(struct scenario *s)
{
    for (uint32_t i = 0; i < 3; i++) {
        struct node *n = sim_cluster_node(s->cluster, i);
        struct node_partition *p = n != NULL ? replica(s, i, "pair") : NULL;
        if (p != NULL && node_partition_role(p) == REP_LEADER)
            return true;
    }
    return false;
}

static bool pair_takes_one(struct scenario *s)
{
    return pair_is_led(s) && produce_to(s, "pair", 1) == KW_NONE;
}

static bool pair_isr_is(struct scenario *s, size_t count)
{
    struct node *n = sim_cluster_node(s->cluster, (uint32_t)sim_cluster_controller(s->cluster));
    return meta_topic_partition(meta_image_topic(n->image, "pair"), 0)->isr_count == count;
}

static bool pair_alone(struct scenario *s)
{
    return pair_isr_is(s, 1);
}

static bool pair_whole(struct scenario *s)
{
    return scenario_all_running(s) && pair_isr_is(s, 2);
}

static bool pair_is_cut(struct scenario *s, uint32_t node)
{
    struct node *n = sim_cluster_node(s->cluster, node);
    struct node_partition *p = n != NULL ? replica(s, node, "pair") : NULL;
    return p != NULL && node_partition_role(p) == REP_TRUNCATING;
}

/* 2.7: retention has emptied the leader's log while the follower was away. That one is asked to
 * lead with the little it has, and takes records at offsets which the other knows as deleted. Those
 * are acknowledged, so the other must have them before it may lead, and after a restart. */
START_TEST(unclean_election__reaches_below_a_start)
{
    struct scenario s;
    scenario_start(&s, 46);
    uint32_t controller = (uint32_t)sim_cluster_controller(s.cluster);
    uint32_t first = (controller + 1) % 3;
    uint32_t away = (controller + 2) % 3;
    ck_assert_int_eq(create_pair(&s, (int32_t)first + 1, (int32_t)away + 1), KW_NONE);
    for (int i = 0; i < 3; i++)
        scenario_until(&s, pair_takes_one, 10000, "both take records");
    sim_cluster_kill(s.cluster, away, false);
    scenario_until(&s, pair_alone, 10000, "one is left");
    for (int i = 0; i < 7; i++)
        scenario_until(&s, pair_takes_one, 10000, "the first one takes records");
    log_set_start_offset(node_partition_inspect(replica(&s, first, "pair")).log, 10);
    node_partition_start_moved(replica(&s, first, "pair"));
    scenario_run_for(&s, 2000);
    sim_cluster_kill(s.cluster, first, false);
    sim_cluster_start(s.cluster, away);
    scenario_run_for(&s, 5000);
    ck_assert_int_eq(leader_of(&s, "pair"), -1);
    ck_assert_int_eq(elect_pair_uncleanly(&s), KW_NONE);
    for (int i = 0; i < 2; i++)
        scenario_until(&s, pair_takes_one, 10000, "the other one takes records");
    sim_cluster_start(s.cluster, first);
    while (!pair_is_cut(&s, first))
        ck_assert(sim_world_step(s.world));
    node_partition_start_moved(replica(&s, first, "pair")); /* retention, or again after no space */
    scenario_until(&s, pair_whole, 30000, "both are in sync");
    ck_assert_int_eq(node_partition_log_end(replica(&s, first, "pair")), 5);
    ck_assert_int_eq(log_start_offset(node_partition_log(replica(&s, first, "pair"))), 0);
    scenario_run_for(&s, 1500);
    sim_cluster_kill(s.cluster, away, false);
    scenario_until(&s, pair_alone, 10000, "the first one is left");
    sim_cluster_kill(s.cluster, first, false);
    scenario_run_for(&s, 500);
    sim_cluster_start(s.cluster, first);
    scenario_until(&s, pair_is_led, 30000, "the first one leads alone");
    ck_assert_int_eq(node_partition_log_end(replica(&s, first, "pair")), 5);
    ck_assert_int_eq(log_start_offset(node_partition_log(replica(&s, first, "pair"))), 0);
    sim_cluster_start(s.cluster, away);
    scenario_until(&s, pair_whole, 30000, "both are in sync");
    scenario_end(&s);
}
END_TEST

/* R7: what is not committed was not done, as far as anybody is told. */
START_TEST(create__without_a_quorum_is_no_success)
{
    struct scenario s;
    scenario_start(&s, 31);
    int32_t controller = sim_cluster_controller(s.cluster);
    for (int32_t i = 0; i < 3; i++) {
        if (i != controller)
            sim_env_freeze(sim_cluster_env(s.cluster, (uint32_t)i));
    }
    ck_assert_int_ne(scenario_create(&s, "late"), KW_NONE);
    for (int32_t i = 0; i < 3; i++) {
        if (i != controller)
            sim_env_thaw(sim_cluster_env(s.cluster, (uint32_t)i));
    }
    scenario_until(&s, scenario_all_running, 30000, "the brokers are back");
    scenario_end(&s);
}
END_TEST

/* ---- a topic made anew under its name ----------------------------------------------------------
 */

enum { WIDE = 4 };

static void read_wide_created(void *arg, const void *response)
{
    const struct kw_create_topics_response *r = response;
    *(int *)arg = r != NULL ? r->topics[0].error_code : LOST;
}

static void create_wide(struct scenario *s)
{
    struct kw_create_topics_request rq;
    struct kw_create_topics_request_topic topic;
    int error = NO_ANSWER;
    kw_create_topics_request_init(&rq);
    kw_create_topics_request_topic_init(&topic);
    rq.timeout_ms = 2000;
    rq.topics = &topic;
    rq.topics_count = 1;
    topic.name = KW_STR("wide");
    topic.num_partitions = WIDE;
    topic.replication_factor = 1;
    ck_assert(scenario_call(s, 1, KW_API_CREATE_TOPICS, &rq, read_wide_created, &error));
    ck_assert_int_eq(error, KW_NONE);
}

static bool all_led(struct scenario *s)
{
    const struct node *n = sim_cluster_node(s->cluster, 0);
    const struct meta_topic *t = meta_image_topic(n->image, "wide");
    size_t led = 0;
    for (size_t i = 0; t != NULL && i < t->partitions_count; i++)
        led += t->partitions[i]->leader == 1;
    return led == WIDE;
}

/* The logs of a new topic wait until those of the former one have left their places, and another
 * topic's is made meanwhile. Those that were still to be made when the process died lost nothing
 * (8.2): they are led again. */
START_TEST(recreation__interrupted_loses_nothing)
{
    for (uint32_t ms = 0; ms < 60; ms += 4) {
        struct scenario s;
        scenario_start_nodes(&s, 45, 1);
        create_wide(&s);
        scenario_run_for(&s, 2000);
        delete_topic(&s, "wide");
        create_wide(&s);
        ck_assert_int_eq(scenario_create(&s, "other"), KW_NONE);
        scenario_run_for(&s, ms);
        sim_cluster_kill(s.cluster, 0, false);
        scenario_run_for(&s, 100);
        sim_cluster_start(s.cluster, 0);
        scenario_until(&s, scenario_all_running, 20000, "the broker runs");
        scenario_run_for(&s, 3000);
        ck_assert_msg(all_led(&s), "killed after %u ms", ms);
        scenario_end(&s);
    }
}
END_TEST

/* The same where they had found no space yet: they are made a second later. */
START_TEST(creation__that_found_no_space_loses_nothing)
{
    for (uint32_t ms = 0; ms < 40; ms += 4) {
        struct scenario s;
        scenario_start_nodes(&s, 45, 1);
        struct sim_disk *disk = sim_host_disk(sim_cluster_host(s.cluster, 0));
        scenario_run_for(&s, 2000);
        sim_disk_settings(disk)->capacity_bytes = sim_disk_used_bytes(disk);
        create_wide(&s);
        scenario_run_for(&s, 100);
        sim_disk_settings(disk)->capacity_bytes = 0;
        ck_assert_int_eq(scenario_create(&s, "other"), KW_NONE);
        scenario_run_for(&s, ms);
        sim_cluster_kill(s.cluster, 0, false);
        scenario_run_for(&s, 100);
        sim_cluster_start(s.cluster, 0);
        scenario_until(&s, scenario_all_running, 20000, "the broker runs");
        scenario_run_for(&s, 3000);
        ck_assert_msg(all_led(&s), "killed after %u ms", ms);
        scenario_end(&s);
    }
}
END_TEST

/* A disk that takes its time, and a topic that goes before its logs are made, and comes again: the
 * first ones still hold the places of the others. */
START_TEST(recreation__at_once_loses_nothing)
{
    for (uint32_t ms = 0; ms < 600; ms += 50) {
        struct scenario s;
        scenario_start_nodes(&s, 45, 1);
        struct sim_disk_settings *disk =
            sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, 0)));
        scenario_run_for(&s, 2000);
        disk->sync_us_min = disk->sync_us_max = 10000;
        create_wide(&s);
        delete_topic(&s, "wide");
        create_wide(&s);
        scenario_run_for(&s, ms);
        sim_cluster_kill(s.cluster, 0, false);
        disk->sync_us_min = disk->sync_us_max = 100;
        scenario_run_for(&s, 100);
        sim_cluster_start(s.cluster, 0);
        scenario_until(&s, scenario_all_running, 20000, "the broker runs");
        scenario_run_for(&s, 3000);
        ck_assert_msg(all_led(&s), "killed after %u ms", ms);
        scenario_end(&s);
    }
}
END_TEST

static bool alone_is_led(struct scenario *s)
{
    return scenario_all_running(s) && leader_of(s, "reborn") > 0;
}

static bool alone_takes_one(struct scenario *s)
{
    return alone_is_led(s) && produce_to(s, "reborn", 1) == KW_NONE;
}

/* Records of a topic that does not sync were deleted on request, and power fails: its log ends
 * below the start that the disk knows. What comes there now is there after the next start, too. */
START_TEST(start__above_the_end_hides_nothing_later)
{
    struct scenario s;
    scenario_start_nodes(&s, 47, 1);
    struct sim_host *host = sim_cluster_host(s.cluster, 0);
    ck_assert_int_eq(scenario_create(&s, "reborn"), KW_NONE);
    scenario_set_config(&s, "reborn", "flush.messages", "9223372036854775807");
    scenario_run_for(&s, 1000);
    for (int i = 0; i < 5; i++)
        scenario_until(&s, alone_takes_one, 10000, "it takes records");
    log_set_start_offset(node_partition_inspect(replica(&s, 0, "reborn")).log, 5);
    node_partition_start_moved(replica(&s, 0, "reborn"));
    scenario_run_for(&s, 1500);
    s.checks.unclean_asked = true;
    sim_disk_set_crash_mode(sim_host_disk(host), SIM_CRASH_DROP);
    sim_cluster_kill(s.cluster, 0, true);
    for (int life = 0; life < 2; life++) {
        scenario_run_for(&s, 100);
        sim_cluster_start(s.cluster, 0);
        scenario_until(&s, alone_is_led, 20000, "it is led");
        ck_assert_int_eq(node_partition_log_end(replica(&s, 0, "reborn")), 3 * life);
        ck_assert_int_eq(log_start_offset(node_partition_log(replica(&s, 0, "reborn"))), 0);
        for (int i = 0; i < 3; i++)
            scenario_until(&s, alone_takes_one, 10000, "it takes records");
        scenario_run_for(&s, 1500);
        sim_cluster_kill(s.cluster, 0, false);
    }
    scenario_end(&s);
}
END_TEST

/* ---- the record of creations -------------------------------------------------------------------
 */

static void ignore_created(void *arg, const void *response)
{
    (void)arg;
    (void)response;
}

static void ask_to_create(struct sim_client *client, const char *name)
{
    struct kw_create_topics_request rq;
    struct kw_create_topics_request_topic topic;
    kw_create_topics_request_init(&rq);
    kw_create_topics_request_topic_init(&topic);
    rq.timeout_ms = 2000;
    rq.topics = &topic;
    rq.topics_count = 1;
    topic.name = kw_str_of(name);
    topic.num_partitions = 1;
    topic.replication_factor = 1;
    sim_client_call(client, 1, KW_API_CREATE_TOPICS, &rq, ignore_created, NULL);
}

static unsigned long long recorded_creations(struct scenario *s)
{
    struct kb_buf text = {0};
    unsigned long long index = 0;
    struct sim_disk *d = sim_host_disk(sim_cluster_host(s->cluster, 0));
    ck_assert_int_eq(sim_disk_read_durable(d, "/data/kvorum.state", &text), 0);
    kb_buf_append(&text, "", 1);
    const char *line = strstr((const char *)text.data, "creations.index=");
    ck_assert_ptr_nonnull(line);
    ck_assert_int_eq(sscanf(line, "creations.index=%llu", &index), 1);
    kb_buf_release(&text);
    return index;
}

static uint64_t raft_end(const struct node *n)
{
    struct raft_status status;
    raft_core_status(node_quorum_core(n), &status);
    return status.last_index;
}

static bool is_being_written(void *arg)
{
    const struct node *n = arg;
    return raft_end(n) > node_quorum_applied(n);
}

/* 8.2: a log that is made while the record of others is being written needs one of its own. Without
 * it a start that misses the log would take it for one that never held anything. Small files that
 * go first make the record late. */
START_TEST(create__during_a_record_is_recorded)
{
    static const char filler[64 << 10];
    struct scenario s;
    scenario_start_nodes(&s, 47, 1);
    struct node *n = sim_cluster_node(s.cluster, 0);
    for (int i = 0; i < 30; i++) {
        char name[2][16];
        (void)snprintf(name[0], sizeof(name[0]), "first-%d", i);
        (void)snprintf(name[1], sizeof(name[1]), "second-%d", i);
        ask_to_create(s.client, name[0]);
        scenario_run_for(&s, (uint64_t)(i % 8));
        ask_to_create(s.second, name[1]);
        ck_assert(sim_world_run_until(s.world, is_being_written, n, 1000));
        for (int k = 0; k < 20; k++)
            log_dir_write_file(n->dirs[0].store, "filler", filler, sizeof(filler), NULL, NULL);
        scenario_run_for(&s, 500);
        const struct meta_topic *t = meta_image_topic(n->image, name[1]);
        ck_assert_ptr_nonnull(t);
        ck_assert_uint_ge(recorded_creations(&s), t->partitions[0]->assigned_index);
    }
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_topics", create__without_a_quorum_is_no_success, delete_records__times_out,
          delete_records__ends_with_the_topic,
          fetch__hears_of_a_topic_that_goes_while_another_is_read,
          creation__of_a_topic_that_is_gone_by_then_makes_room, reborn__has_offsets_of_its_own,
          unclean_election__reaches_below_a_start,
          follower__far_behind_in_many_partitions_gets_bounded_answers,
          recreation__interrupted_loses_nothing, creation__that_found_no_space_loses_nothing,
          recreation__at_once_loses_nothing, start__above_the_end_hides_nothing_later,
          create__during_a_record_is_recorded)
