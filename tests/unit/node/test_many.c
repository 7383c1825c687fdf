/* Thousands of partitions: what does not fit into one message goes into the next, and what concerns
 * a few does not cost what all would. */
#include <time.h>

#include "tests/unit/slowdown.h"
#include "broker/node/upkeep/private.h"
#include "tests/unit/node/scenario.h"
#include "broker/node/partition/inspect.h"
#include "broker/node/base/hold.h"
#include "broker/node/base/state.h"
#include "broker/node/private.h"

enum { PARTITIONS = 2200, BROKERS = 2 };

static void read_created(void *arg, const void *response)
{
    const struct kw_create_topics_response *r = response;
    *(int *)arg = r->topics[0].error_code;
}

/* All led by the first broker. */
static void create_many(struct scenario *s, const int32_t brokers[BROKERS], int32_t replicas)
{
    static struct kw_create_topics_request_assignment assignments[PARTITIONS];
    static int32_t ids[PARTITIONS][BROKERS];
    struct kw_create_topics_request rq;
    struct kw_create_topics_request_topic topic;
    int error = -1;
    kw_create_topics_request_init(&rq);
    kw_create_topics_request_topic_init(&topic);
    rq.timeout_ms = 20000;
    rq.topics = &topic;
    rq.topics_count = 1;
    topic.name = KW_STR("many");
    topic.num_partitions = -1;
    topic.replication_factor = -1;
    topic.assignments = assignments;
    topic.assignments_count = PARTITIONS;
    for (int32_t i = 0; i < PARTITIONS; i++) {
        kw_create_topics_request_assignment_init(&assignments[i]);
        memcpy(ids[i], brokers, sizeof(ids[i]));
        assignments[i].partition_index = i;
        assignments[i].broker_ids = ids[i];
        assignments[i].broker_ids_count = replicas;
    }
    ck_assert(scenario_call(s, sim_cluster_controller(s->cluster) + 1, KW_API_CREATE_TOPICS, &rq,
                            read_created, &error));
    ck_assert_int_eq(error, KW_NONE);
}

static size_t count_whole(struct scenario *s)
{
    struct node *n = sim_cluster_node(s->cluster, (uint32_t)sim_cluster_controller(s->cluster));
    const struct meta_topic *t = meta_image_topic(n->image, "many");
    size_t count = 0;
    for (int32_t i = 0; i < PARTITIONS; i++)
        count += meta_topic_partition(t, i)->isr_count == BROKERS;
    return count;
}

static bool all_whole(struct scenario *s)
{
    return count_whole(s) == PARTITIONS;
}

static bool none_whole(struct scenario *s)
{
    return count_whole(s) == 0;
}

/* What did not fit into the first request to the controller was never asked for: those replicas
 * stayed out of the ISR until something else moved there. */
START_TEST(return__of_a_broker_makes_all_partitions_whole)
{
    struct scenario s;
    scenario_start(&s, 61);
    int32_t controller = sim_cluster_controller(s.cluster) + 1;
    int32_t brokers[BROKERS] = {controller, controller % 3 + 1};
    create_many(&s, brokers, BROKERS);
    scenario_until(&s, all_whole, 60000, "all are made");
    sim_cluster_kill(s.cluster, (uint32_t)brokers[1] - 1, false);
    scenario_until(&s, none_whole, 20000, "all know that it is gone");
    sim_cluster_start(s.cluster, (uint32_t)brokers[1] - 1);
    scenario_until(&s, all_whole, 60000, "all are whole again");
    scenario_end(&s);
}
END_TEST

static bool all_open(struct scenario *s)
{
    const struct node *n = sim_cluster_node(s->cluster, 0);
    const struct node_partition *p = node_partition_first(n);
    while (node_partition_is_open(p))
        p = node_partition_next(p);
    return p == NULL && meta_image_topic(n->image, "many") != NULL;
}

/* Each topic that was made, removed or had other settings cost a look at all partitions, and each
 * removed one another. The loop stood still while a broker that was behind replayed some thousand
 * of them, or when one request removed so many. */
START_TEST(applied__topics_cost_no_look_at_all_partitions)
{
    enum { BATCHES = 500, REMOVED = 20000 };
    struct scenario s;
    int32_t alone[BROKERS] = {1, 1};
    struct meta_delta_topic *topics = kb_new_array(struct meta_delta_topic, REMOVED);
    struct meta_delta delta = {.topics = topics, .topics_count = 1};
    scenario_start_nodes(&s, 62, 1);
    create_many(&s, alone, 1);
    scenario_until(&s, all_open, 60000, "all are made");
    struct node *n = sim_cluster_node(s.cluster, 0);
    clock_t start = clock();
    topics[0].id = meta_image_topic(n->image, "orders")->id;
    topics[0].changes = META_TOPIC_CONFIG;
    for (int i = 0; i < BATCHES; i++)
        node_quorum_wiring.applied(n, &delta);
    for (uint32_t i = 0; i < REMOVED; i++) {
        kb_put_be32(topics[i].id.bytes, i);
        topics[i].changes = META_TOPIC_REMOVED;
    }
    delta.topics_count = REMOVED;
    node_quorum_wiring.applied(n, &delta);
    ck_assert_int_lt((clock() - start) / (CLOCKS_PER_SEC / 1000), SLOWDOWN(1000));
    scenario_end(&s);
    (void)kb_free(topics);
}
END_TEST

static size_t count_open(struct scenario *s, const char *topic)
{
    const struct node *n = sim_cluster_node(s->cluster, 0);
    const struct node_partition *p = NULL;
    size_t count = 0;
    for (p = node_partition_first(n); p != NULL; p = node_partition_next(p))
        count += node_partition_is_open(p) && strcmp(node_partition_topic(p), topic) == 0;
    return count;
}

static bool some_open(struct scenario *s)
{
    return count_open(s, "many") > 0;
}

static void read_deleted(void *arg, const void *response)
{
    const struct kw_delete_topics_response *r = response;
    *(int *)arg = r->responses[0].error_code;
}

static void delete_many(struct scenario *s)
{
    struct kw_delete_topics_request rq;
    struct kw_str name = KW_STR("many");
    int error = -1;
    kw_delete_topics_request_init(&rq); /* the version the client speaks has names only */
    rq.timeout_ms = 20000;
    rq.topic_names = &name;
    rq.topic_names_count = 1;
    ck_assert(scenario_call(s, 1, KW_API_DELETE_TOPICS, &rq, read_deleted, &error));
    ck_assert_int_eq(error, KW_NONE);
}

/* No new partition could be used while others were still being made, which may be always; and none
 * was made before all were gone that had been deleted earlier: a minute for 10,000. */
START_TEST(new_partitions__wait_for_few_others)
{
    struct scenario s;
    int32_t alone[BROKERS] = {1, 1};
    scenario_start_nodes(&s, 65, 1);
    const struct node *n = sim_cluster_node(s.cluster, 0);
    create_many(&s, alone, 1);
    scenario_until(&s, some_open, 60000, "the first are made");
    ck_assert_uint_gt(node_partitions_inspect(n).creating, 0);
    scenario_until(&s, all_open, 60000, "all are made");
    delete_many(&s);
    ck_assert_int_eq(scenario_create(&s, "late"), KW_NONE);
    scenario_run_for(&s, 1000);
    ck_assert_uint_eq(count_open(&s, "late"), 1);
    ck_assert_uint_gt(node_partitions_inspect(n).leaving, 0);
    /* Nobody waits for their paths: the others are not looked at each time that one is gone. */
    for (size_t left = node_partitions_inspect(n).leaving;
         node_partitions_inspect(n).leaving + 20 > left;) {
        scenario_run_for(&s, 1);
        ck_assert(!node_partitions_inspect(n).refresh_soon);
    }
    scenario_end(&s);
}
END_TEST

/* Each new epoch goes into a file of its log, and clients' writes waited until all those that one
 * fail-over had begun were written: seconds for 2,000, and the more the slower the disk. */
START_TEST(new_epochs__do_not_hold_up_writes)
{
    struct scenario s;
    int32_t alone[BROKERS] = {1, 1};
    scenario_start_nodes(&s, 66, 1);
    create_many(&s, alone, 1);
    scenario_until(&s, all_open, 60000, "all are made");
    scenario_run_for(&s, 10000);
    sim_cluster_kill(s.cluster, 0, false);
    scenario_run_for(&s, 100);
    sim_cluster_start(s.cluster, 0);
    scenario_until(&s, scenario_all_running, 60000, "the broker runs");
    scenario_run_for(&s, 500);
    uint64_t since_ms = node_now(sim_cluster_node(s.cluster, 0));
    ck_assert_int_eq(scenario_produce(&s, "v"), KW_NONE);
    ck_assert_uint_lt(node_now(sim_cluster_node(s.cluster, 0)) - since_ms, 500);
    scenario_end(&s);
}
END_TEST

static void on_appended(struct node_append_op *op)
{
    ck_assert_int_eq(op->error, KW_NONE);
}

/* One record into each partition, now. */
static void append_everywhere(struct node *n)
{
    struct node_append_op *ops = kb_new_array(struct node_append_op, PARTITIONS);
    const struct meta_topic *t = meta_image_topic(n->image, "many");
    for (int32_t i = 0; i < PARTITIONS; i++) {
        struct kw_batch_builder builder;
        struct kb_block *block = NULL;
        kw_batch_builder_init(&builder);
        ck_assert_int_eq(kw_batch_builder_add(&builder, kb_env_wall_ms(n->env),
                                              kw_bytes_of(NULL, 0), kw_bytes_of("v", 1)),
                         0);
        ck_assert_int_eq(kw_batch_builder_finish(&builder, &block), 0);
        kw_batch_builder_release(&builder);
        ops[i] = (struct node_append_op){.partition = node_partition_find(n, &t->id, i),
                                         .block = block,
                                         .size = block->size,
                                         .internal = true,
                                         .done = on_appended};
        node_append(&ops[i]);
        (void)kb_block_unref(block);
    }
    (void)kb_free(ops);
}

/* Of partitions made together the records grow old together. All their segments were closed in one
 * round, and whoever wrote meanwhile waited until that was done. */
START_TEST(retention__does_not_hold_up_writes)
{
    struct scenario s;
    int32_t alone[BROKERS] = {1, 1};
    scenario_start_nodes(&s, 67, 1);
    create_many(&s, alone, 1);
    scenario_until(&s, all_open, 60000, "all are made");
    struct node *n = sim_cluster_node(s.cluster, 0);
    n->config.retention_check_ms = 300000; /* as it is by default */
    scenario_set_config(&s, "many", "retention.ms", "1000");
    scenario_run_for(&s, 1000);
    append_everywhere(n);
    scenario_run_for(&s, 10000);
    uint64_t since_ms = node_now(n);
    node_retention_begin_round(n);
    scenario_run_for(&s, NODE_TICK_MS);
    ck_assert_int_eq(scenario_produce(&s, "v"), KW_NONE);
    ck_assert_uint_lt(node_now(n) - since_ms, 500);
    scenario_end(&s);
}
END_TEST

/* How many partitions the second broker has asked the first one for, on the link that is open. */
static size_t count_followed(struct scenario *s, const int32_t brokers[BROKERS])
{
    struct node *leader = sim_cluster_node(s->cluster, (uint32_t)brokers[0] - 1);
    const struct node_link *l = node_peer_find(leader, brokers[1])->accepted[NODE_DATA];
    const struct node_partition *p = NULL;
    size_t count = 0;
    for (p = node_partition_first(leader); p != NULL && l != NULL; p = node_partition_next(p))
        count += node_replicate_heard_ms(p, brokers[1], l->number) != 0;
    return count;
}

/* A follower that had more to ask for than one request holds asked for the rest when the first was
 * answered. Where nothing moved that took half a second, in which nothing that was written to the
 * others was acknowledged. */
START_TEST(new_link__all_partitions_are_asked_for_at_once)
{
    struct scenario s;
    scenario_start(&s, 63);
    int32_t controller = sim_cluster_controller(s.cluster) + 1;
    int32_t brokers[BROKERS] = {controller, controller % 3 + 1};
    create_many(&s, brokers, BROKERS);
    for (int i = 0; i < 600 && count_followed(&s, brokers) < PARTITIONS; i++)
        scenario_run_for(&s, 100);
    scenario_run_for(&s, 1000);
    struct node *follower = sim_cluster_node(s.cluster, (uint32_t)brokers[1] - 1);
    kb_conn_close(node_peer_find(follower, brokers[0])->dialled[NODE_DATA]->conn);
    scenario_run_for(&s, 200);
    ck_assert_int_ge(count_followed(&s, brokers), PARTITIONS);
    scenario_end(&s);
}
END_TEST

static void count_hold(struct node_hold *h)
{
    ++*(size_t *)(void *)(h + 1);
}

/* Clients that wait for the controller's decision, half of them no longer: for each of these all
 * the others were passed, so that 10,000 held up the loop. */
START_TEST(holds__those_that_are_due_cost_no_look_at_the_others)
{
    enum { HOLDS = 60000 };
    struct counted {
        struct node_hold hold;
        size_t count;
    };
    struct scenario s;
    struct counted *holds = kb_new_array(struct counted, HOLDS);
    scenario_start_nodes(&s, 64, 1);
    struct node *n = sim_cluster_node(s.cluster, 0);
    for (size_t i = 0; i < HOLDS; i++) {
        holds[i].hold.fn = count_hold;
        holds[i].hold.reasons = NODE_WAKE_CLUSTER;
        holds[i].hold.deadline_ms = node_now(n) + (i % 2 == 0 ? 0 : 1000);
        node_hold_add(n, &holds[i].hold);
    }
    clock_t start = clock();
    node_holds_tick(n, node_now(n));
    ck_assert_int_lt((clock() - start) / (CLOCKS_PER_SEC / 1000), SLOWDOWN(500));
    for (size_t i = 0; i < HOLDS; i++) {
        ck_assert_uint_eq(holds[i].count, i % 2 == 0);
        node_hold_remove(&holds[i].hold);
    }
    scenario_end(&s);
    (void)kb_free(holds);
}
END_TEST

UNIT_MAIN("node_many", retention__does_not_hold_up_writes, new_epochs__do_not_hold_up_writes,
          new_partitions__wait_for_few_others, holds__those_that_are_due_cost_no_look_at_the_others,
          new_link__all_partitions_are_asked_for_at_once,
          applied__topics_cost_no_look_at_all_partitions,
          return__of_a_broker_makes_all_partitions_whole)
