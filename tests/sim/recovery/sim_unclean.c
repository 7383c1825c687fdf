#include "tests/sim/recovery/sim_unclean.h"

#include <string.h>

#include "proto/base/mem.h"
#include "proto/base/prng.h"
#include "proto/kafka/messages.h"
#include "tests/sim/recovery/sim_corrupt.h"
#include "tests/sim/sim_mover.h"
#include "tests/sim/sim_net.h"
#include "tests/sim/sim_producer.h"
#include "tests/sim/recovery/sim_unclean_check.h"

#define TOPIC "lossy"

enum {
    EVERY_OF_THREE = 8, /* seeds with three nodes, on average */
    EVERY_OF_FIVE = 3,  /* only these have two candidates */
    TICK_MS = 100,
    REPLICAS_MAX = 3,
    PATIENCE_MS = 4000, /* of a step that other faults hold up */
    ELECT_LEADERS_HAS_TYPE = 1,
};

enum step { STEP_WHOLE, STEP_DROPPING, STEP_ALONE, STEP_ELECTING, STEP_RETURNING };

struct sim_unclean {
    const struct sim_workloads_options *o;
    struct kb_prng prng;
    struct sim_topics topics;
    int32_t replicas[REPLICAS_MAX]; /* node ids; at most one is a voter of three */
    uint32_t count;
    bool compacted, by_setting;
    struct kb_env *env;
    struct sim_client *admin;
    struct sim_checks unused; /* this topic breaks the promises to producers by design */
    struct sim_history *history;
    struct sim_producer *producer;
    struct sim_unclean_check *check;
    struct kb_timer *tick;
    struct kb_uuid id;
    bool asking, created, healed;
    /* The round in progress. */
    enum step step;
    uint64_t next_ms, give_up_ms;
    uint32_t out, isolated; /* nodes, as masks */
    uint32_t last;          /* the node that was the last member */
};

static uint64_t draw(struct sim_unclean *u, uint64_t low, uint64_t high)
{
    return kb_prng_range(&u->prng, low, high);
}

static struct sim_metadata_partition committed(const struct sim_unclean *u)
{
    struct sim_metadata_partition p = {.leader = -1};
    (void)sim_metadata_check_find(sim_cluster_metadata(u->o->cluster), u->id.bytes, 0, &p);
    return p;
}

/* ---- requests ---- */

static void take_created(void *arg, const void *response)
{
    struct sim_unclean *u = arg;
    const struct kw_create_topics_response *rs = response;
    u->asking = false;
    u->created = rs != NULL && rs->topics_count == 1 &&
                 (rs->topics[0].error_code == KW_NONE ||
                  rs->topics[0].error_code == KW_TOPIC_ALREADY_EXISTS);
}

static void create(struct sim_unclean *u)
{
    struct kw_create_topics_request_config configs[] = {
        {KW_STR("min.insync.replicas"), KW_STR("1")},
        {KW_STR("unclean.leader.election.enable"), kw_str_of(u->by_setting ? "true" : "false")},
        {KW_STR("cleanup.policy"), kw_str_of(u->compacted ? "compact" : "delete")},
        {KW_STR("min.cleanable.dirty.ratio"), KW_STR("0.01")},
        {KW_STR("segment.ms"), KW_STR("700")}};
    struct kw_create_topics_request_assignment assignment = {.broker_ids = u->replicas,
                                                             .broker_ids_count = (int32_t)u->count};
    struct kw_create_topics_request_topic topic = {.name = KW_STR(TOPIC),
                                                   .num_partitions = -1,
                                                   .replication_factor = -1,
                                                   .assignments = &assignment,
                                                   .assignments_count = 1,
                                                   .configs = configs,
                                                   .configs_count = 5};
    struct kw_create_topics_request rq = {.timeout_ms = 2000, .topics = &topic, .topics_count = 1};
    u->asking = true;
    sim_client_call(u->admin, SIM_ANY_BROKER, KW_API_CREATE_TOPICS, &rq, take_created, u);
}

static void take_elected(void *arg, const void *response)
{
    ((struct sim_unclean *)arg)->asking = false;
}

static void elect(struct sim_unclean *u)
{
    int32_t index = 0;
    struct kw_elect_leaders_request_topic_partition topic = {
        .topic = KW_STR(TOPIC), .partitions = &index, .partitions_count = 1};
    struct kw_elect_leaders_request rq = {.election_type = 1,
                                          .timeout_ms = 1000,
                                          .topic_partitions = &topic,
                                          .topic_partitions_count = 1};
    u->asking = true;
    sim_client_call(u->admin, SIM_ANY_BROKER, KW_API_ELECT_LEADERS, &rq, take_elected, u);
}

/* Each key is written for a short while, so a lost tail may hold the last value of some. */
static bool fill(void *arg, uint64_t id, struct kb_buf *key, struct kb_buf *value)
{
    kb_buf_printf(key, "k%u", (unsigned)(id / 40 * 8 + id * 7 % 16));
    sim_history_value(id, value);
    return true;
}

/* ---- faults ---- */

static void set_isolated(struct sim_unclean *u, uint32_t node, bool cut)
{
    struct sim_cluster *c = u->o->cluster;
    for (uint32_t i = 0; i < sim_cluster_nodes(c); i++) {
        if (i == node)
            continue;
        (cut ? sim_net_cut : sim_net_heal)(sim_cluster_host(c, node), sim_cluster_host(c, i));
        (cut ? sim_net_cut : sim_net_heal)(sim_cluster_host(c, i), sim_cluster_host(c, node));
    }
    u->isolated = cut ? u->isolated | 1U << node : u->isolated & ~(1U << node);
}

/* An isolated leader keeps appending, so its log gets longer in an older epoch. */
static void drop(struct sim_unclean *u, uint32_t node)
{
    struct sim_env *env = sim_cluster_env(u->o->cluster, node);
    uint64_t how = draw(u, 0, 3);
    sim_world_note(u->o->world, "replica %u of " TOPIC " drops out", node + 1);
    u->out |= 1U << node;
    if (how == 0)
        sim_cluster_kill(u->o->cluster, node, draw(u, 0, 1) == 0);
    else if (how == 1 && env != NULL)
        sim_env_freeze(env);
    else
        set_isolated(u, node, true);
}

static void bring_back(struct sim_unclean *u, uint32_t nodes)
{
    for (uint32_t i = 0; i < sim_cluster_nodes(u->o->cluster); i++) {
        struct sim_env *env = sim_cluster_env(u->o->cluster, i);
        if ((nodes >> i & 1) == 0)
            continue;
        if ((u->isolated >> i & 1) != 0)
            set_isolated(u, i, false);
        if (env != NULL)
            sim_env_thaw(env);
        sim_cluster_start(u->o->cluster, i);
    }
    u->out &= ~nodes;
}

static void plan_crash(struct sim_unclean *u, uint64_t file_calls)
{
    struct sim_env *env = sim_cluster_env(u->o->cluster, u->last);
    if (env != NULL)
        sim_env_crash_after(env, file_calls, draw(u, 0, 1) == 0);
}

static void enter(struct sim_unclean *u, enum step step, uint64_t min_ms, uint64_t max_ms)
{
    u->step = step;
    u->next_ms = kb_env_now_ms(u->env) + draw(u, min_ms, max_ms);
    u->give_up_ms = u->next_ms + PATIENCE_MS;
}

/* members is a mask of nodes, and not empty. */
static uint32_t any_of(struct sim_unclean *u, uint32_t members)
{
    uint32_t node = (uint32_t)draw(u, 0, SIM_CLUSTER_NODES_MAX - 1);
    while ((members >> node & 1) == 0)
        node = (node + 1) % SIM_CLUSTER_NODES_MAX;
    return node;
}

static void advance(struct sim_unclean *u, const struct sim_metadata_partition *p, bool late)
{
    uint32_t members = p->isr >> 1;
    int size = __builtin_popcount(members);
    if (u->step == STEP_RETURNING) {
        plan_crash(u, 0);
        bring_back(u, 1U << u->last);
        enter(u, STEP_WHOLE, 0, 1000);
    } else if (late && u->step != STEP_WHOLE) {
        bring_back(u, u->out);
        enter(u, STEP_WHOLE, 0, 1000);
    } else if (u->step == STEP_ELECTING && p->leader >= 0 && p->leader != (int32_t)u->last + 1) {
        bring_back(u, u->out);
        if (draw(u, 0, 1) == 0) /* perhaps while it saves its tail */
            plan_crash(u, draw(u, 1, 120));
        enter(u, STEP_RETURNING, 500, 1500);
    } else if (u->step == STEP_ALONE && size == 1) {
        uint32_t others = u->out;
        u->last = any_of(u, members);
        drop(u, u->last);
        bring_back(u, others & ~(1U << u->last));
        enter(u, STEP_ELECTING, 0, 2500);
    } else if (u->step == STEP_DROPPING && (members & u->out) == 0 && size == 1) {
        enter(u, STEP_ALONE, 100, 2000);
    } else if (u->step <= STEP_DROPPING && (members & u->out) == 0 && size > 1) {
        bool leader_first = u->step == STEP_WHOLE && p->leader > 0 && draw(u, 0, 1) == 0;
        drop(u, leader_first ? (uint32_t)p->leader - 1 : any_of(u, members));
        enter(u, STEP_DROPPING, 0, 2000);
    }
}

static void on_tick(void *arg)
{
    struct sim_unclean *u = arg;
    struct sim_metadata_partition p = committed(u);
    uint64_t now_ms = kb_env_now_ms(u->env);
    kb_timer_arm(u->tick, TICK_MS);
    sim_unclean_check_look(u->check);
    if (!u->by_setting && !u->asking && p.leader < 0)
        elect(u);
    if (!u->healed && now_ms >= u->next_ms)
        advance(u, &p, now_ms >= u->give_up_ms);
}

/* ---- phases ---- */

static bool on_election(void *arg, const struct sim_election *e)
{
    struct sim_unclean *u = arg;
    if (memcmp(e->topic_id, u->id.bytes, sizeof(u->id.bytes)) != 0)
        return false;
    if (u->check != NULL)
        sim_unclean_check_record(u->check, e);
    return true;
}

static bool draw_wanted(struct kb_prng *prng, uint64_t seed, bool five)
{
    kb_prng_init(prng, seed ^ UINT64_C(0x756e636c65616e));
    return kb_prng_range(prng, 1, five ? EVERY_OF_FIVE : EVERY_OF_THREE) == 1 &&
           !sim_mover_wanted(seed) && !sim_corrupt_wanted(seed);
}

bool sim_unclean_wanted(uint64_t seed, uint32_t nodes)
{
    struct kb_prng prng;
    return draw_wanted(&prng, seed, nodes == SIM_CLUSTER_NODES_MAX);
}

struct sim_unclean *sim_unclean_new(uint64_t seed, struct sim_cluster_options *cluster)
{
    struct kb_prng prng;
    bool five = cluster->nodes == SIM_CLUSTER_NODES_MAX;
    if (!draw_wanted(&prng, seed, five) || cluster->voters_change)
        return NULL;
    struct sim_unclean *u = kb_new(struct sim_unclean);
    u->prng = prng;
    u->topics = (struct sim_topics){.topic = {{TOPIC, 1}}, .count = 1};
    u->count = five ? REPLICAS_MAX : 2;
    for (uint32_t i = 0; i < u->count; i++)
        u->replicas[i] = (int32_t)(cluster->nodes - i);
    u->compacted = draw(u, 0, 2) == 0;
    u->by_setting = draw(u, 0, 1) == 0;
    cluster->disks_keep_data = true;
    return u;
}

static struct sim_client_options client_options(struct sim_unclean *u)
{
    struct sim_client_options options = u->o->client;
    options.topics = &u->topics;
    return options;
}

static bool prepare(struct sim_unclean *u)
{
    if (u->admin == NULL) {
        struct sim_client_options options = client_options(u);
        u->env = sim_env_kb(sim_world_add_env(u->o->world, TOPIC));
        u->admin = sim_client_new(u->env, &options);
        sim_client_set_timeout(u->admin, 1200);
        sim_client_set_version(u->admin, KW_API_ELECT_LEADERS, ELECT_LEADERS_HAS_TYPE);
        sim_client_set_version(u->admin, KW_API_METADATA, 12); /* tells the topic id */
    }
    if (!u->created && !u->asking)
        create(u);
    if (u->created)
        sim_client_refresh(u->admin);
    u->id = sim_client_topic_id(u->admin, 0);
    return !kb_uuid_is_zero(&u->id);
}

static void start(struct sim_unclean *u)
{
    uint32_t nodes = 0;
    for (uint32_t i = 0; i < u->count; i++)
        nodes |= 1U << (u->replicas[i] - 1);
    u->check = sim_unclean_check_new(u->o->world, u->o->cluster, u->o->checks, TOPIC, nodes,
                                     u->compacted);
    u->o->checks->on_election = on_election;
    u->o->checks->on_election_arg = u;
    u->history = sim_history_new(&u->unused, 1);
    struct sim_producer_options options = {.client = client_options(u),
                                           .history = u->history,
                                           .checks = &u->unused,
                                           .acks = 1,
                                           .interval_ms_min = 30,
                                           .interval_ms_max = 90,
                                           .records_max = 1,
                                           .fill = fill};
    options.client.request_timeout_ms = 500;
    u->producer = sim_producer_new(u->env, &options);
    u->tick = kb_timer_new(u->env, on_tick, u);
    kb_timer_arm(u->tick, TICK_MS);
    enter(u, STEP_WHOLE, 300, 3000);
}

static void stop_clients(struct sim_unclean *u)
{
    u->tick = kb_timer_free(u->tick);
    u->producer = sim_producer_free(u->producer);
    u->history = sim_history_free(u->history);
    u->admin = sim_client_free(u->admin);
    u->check = sim_unclean_check_free(u->check);
}

bool sim_unclean_step(struct sim_unclean *u, const struct sim_workloads_options *options,
                      enum sim_phase phase)
{
    if (u == NULL)
        return true;
    u->o = options;
    if (phase == SIM_PHASE_IS_PREPARED)
        return prepare(u);
    if (phase == SIM_PHASE_IS_WHOLE)
        return __builtin_popcount(committed(u).isr) == (int)u->count;
    if (phase == SIM_PHASE_START) {
        start(u);
    } else if (phase == SIM_PHASE_BEFORE_HEAL) {
        u->healed = true; /* the end of the other faults also ends these */
    } else if (phase == SIM_PHASE_STOP) {
        sim_producer_stop(u->producer);
    } else if (phase == SIM_PHASE_CHECK_DISKS) {
        sim_unclean_check_end(u->check);
        stop_clients(u);
    } else if (phase == SIM_PHASE_END) {
        stop_clients(u);
    }
    return true;
}

struct sim_unclean *sim_unclean_free(struct sim_unclean *u)
{
    return kb_free(u);
}
