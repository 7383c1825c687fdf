/* The coordinator runtime runs a state machine other than groups: a counter on the topic "tally".
 */
#include "broker/node/coord/runtime.h"
#include "tests/unit/node/scenario.h"

static void *create(struct node *n, void *shared)
{
    return kb_new(int);
}

static void destroy(void *machine, enum kw_error error, struct coord_effects *fx)
{
    (void)kb_free(machine);
}

static size_t replayed_bytes;

static int replay(void *machine, struct kb_view key, struct kb_view value)
{
    replayed_bytes += value.size;
    *(int *)machine += value.data[0];
    return 0;
}

static void add_record(struct coord_effects *fx, uint8_t amount)
{
    struct kb_chain record = {0};
    const uint8_t key_and_value[] = {'k', amount};
    kb_chain_add_copy(&record, key_and_value, sizeof(key_and_value));
    coord_effects_add(fx, &record, 1, false);
}

static void no_op(void *machine, struct coord_effects *fx)
{
    add_record(fx, 0);
}

static const struct coord_type counter = {
    .name = "counter",
    .topic = "tally",
    .key_type = 9,
    .create = create,
    .destroy = destroy,
    .replay = replay,
    .no_op = no_op,
};

/* The one shard that serves, or NULL. */
static struct coord_shard *active(struct scenario *s)
{
    struct coord_shard *found = NULL;
    for (uint32_t i = 0; i < s->nodes; i++) {
        enum kw_error error = KW_NONE;
        struct coord_shard *shard = coord_find_writable(sim_cluster_node(s->cluster, i), &counter,
                                                        KW_STR("k"), &error);
        ck_assert(shard == NULL || found == NULL);
        found = shard != NULL ? shard : found;
    }
    return found;
}

static bool is_active(struct scenario *s)
{
    return active(s) != NULL;
}

static int32_t coordinator_id(struct scenario *s)
{
    return node_id(node_partition_node(coord_partition(active(s))));
}

static int total(struct scenario *s)
{
    return *(int *)coord_machine(active(s));
}

static void add(struct scenario *s, uint8_t amount)
{
    struct coord_effects fx;
    coord_effects_init(&fx);
    add_record(&fx, amount);
    coord_submit(active(s), &fx);
}

static void start(struct scenario *s)
{
    scenario_start(s, 1);
    for (uint32_t i = 0; i < s->nodes; i++)
        coord_register(sim_cluster_node(s->cluster, i), &counter);
    ck_assert_int_eq(scenario_create(s, counter.topic), KW_NONE);
    scenario_until(s, is_active, 5000, "the counter is loaded");
}

START_TEST(failover__keeps_only_committed_records)
{
    struct scenario s;
    start(&s);
    int32_t first = coordinator_id(&s);
    add(&s, 5);
    add(&s, 7);
    scenario_run_for(&s, 1000);
    scenario_isolate(&s, (uint32_t)first - 1, true);
    add(&s, 100);
    ck_assert_int_eq(total(&s), 112);
    scenario_run_for(&s, 8000);
    ck_assert_int_ne(coordinator_id(&s), first);
    ck_assert_int_eq(total(&s), 12);
    scenario_isolate(&s, (uint32_t)first - 1, false);
    scenario_until(&s, scenario_whole, 20000, "the cluster heals");
    scenario_until(&s, is_active, 5000, "the counter is loaded");
    ck_assert_int_eq(total(&s), 12);
    scenario_end(&s);
}
END_TEST

static void read_coordinator(void *arg, const void *response)
{
    const struct kw_find_coordinator_response *r = response;
    *(int32_t *)arg = r->error_code == KW_NONE ? r->node_id : -r->error_code;
}

static int32_t find_coordinator(struct scenario *s, int8_t key_type)
{
    struct kw_find_coordinator_request rq;
    int32_t id = 0;
    kw_find_coordinator_request_init(&rq);
    rq.key = KW_STR("k");
    rq.key_type = key_type;
    ck_assert(
        scenario_call(s, SIM_ANY_BROKER, KW_API_FIND_COORDINATOR, &rq, read_coordinator, &id));
    return id;
}

START_TEST(find_coordinator__serves_registered_key_types)
{
    struct scenario s;
    start(&s);
    ck_assert_int_eq(find_coordinator(&s, counter.key_type), coordinator_id(&s));
    ck_assert_int_eq(find_coordinator(&s, 8), -KW_INVALID_REQUEST);
    scenario_end(&s);
}
END_TEST

START_TEST(load__replays_little_in_each_event)
{
    enum { RECORDS = 100, VALUE_BYTES = 20000 };
    static const uint8_t key_and_value[1 + VALUE_BYTES] = {'k', 1};
    struct scenario s;
    start(&s);
    for (int i = 0; i < RECORDS; i++) {
        struct coord_effects fx;
        struct kb_chain record = {0};
        coord_effects_init(&fx);
        kb_chain_add_copy(&record, key_and_value, sizeof(key_and_value));
        coord_effects_add(&fx, &record, 1, false);
        coord_submit(active(&s), &fx);
        scenario_run_for(&s, 50);
    }
    scenario_run_for(&s, 500);
    sim_cluster_kill(s.cluster, (uint32_t)coordinator_id(&s) - 1, false);
    for (size_t all_bytes = 0; all_bytes < (size_t)RECORDS * VALUE_BYTES;
         all_bytes += replayed_bytes) {
        replayed_bytes = 0;
        ck_assert(sim_world_step(s.world));
        ck_assert_uint_le(replayed_bytes, 200 << 10);
    }
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_runtime", load__replays_little_in_each_event,
          failover__keeps_only_committed_records, find_coordinator__serves_registered_key_types)
