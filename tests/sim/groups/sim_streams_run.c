#include "tests/sim/groups/sim_streams_run.h"

#include "broker/node/base/config.h"
#include "tests/sim/groups/sim_streams_member.h"

enum {
    STREAMS_EVERY = 12, /* seeds; those have no other groups and no transactions */
    SLOTS = 5,          /* a slot's process is its number modulo the number of processes */
    TICK_MS = 25,
    TROUBLE_TICKS = 200, /* per member, on average */
    ABSENCE_MS_MAX = 3500,
    RETRY_TICKS = 20,
    REQUEST_MS = 1000,
    SETTLE_LIMIT_MS = 30000,
    SETTLED_MS = 1000,
};

static const uint64_t stateful_tasks = ((UINT64_C(1) << SIM_STREAMS_PARTITIONS) - 1)
                                       << SIM_STREAMS_PARTITIONS;
static const struct sim_topics topics = {
    .topic = {{SIM_STREAMS_SOURCE, SIM_STREAMS_PARTITIONS}, {"__consumer_offsets", 1}}, .count = 2};

struct sim_streams {
    struct sim_streams_group group;
    struct sim_client *admin;
    struct kb_timer *timer;
    struct sim_streams_member *members[SLOTS];
    uint64_t start_ms[SLOTS];
    uint64_t ticks;
    uint32_t partitions_wanted;
    bool calm;
};

bool sim_streams_wanted(uint64_t seed)
{
    return seed % STREAMS_EVERY == 9;
}

uint32_t sim_streams_withheld(uint64_t seed)
{
    return sim_streams_wanted(seed) ? 0 : 1U << META_FEATURE_STREAMS;
}

void sim_streams_configure(uint64_t seed, struct node_config *config)
{
    if (!sim_streams_wanted(seed))
        return;
    config->features_withheld = sim_streams_withheld(seed);
    config->streams_groups.session_ms = SIM_STREAMS_SESSION_MS;
    config->streams_groups.heartbeat_ms = SIM_STREAMS_HEARTBEAT_MS;
    config->streams_groups.initial_delay_ms = 300;
    config->streams_groups.standby_replicas = 1;
}

static uint64_t draw(struct sim_streams *x, uint64_t most)
{
    return kb_prng_range(&x->group.prng, 0, most);
}

/* Metadata tells whether the request has worked. */
static void refresh(void *arg, const void *response)
{
    sim_client_refresh(((struct sim_streams *)arg)->admin);
}

static bool exists(const struct sim_streams *x, uint32_t partition)
{
    return sim_client_partition(x->admin, partition)->replica_count > 0;
}

static bool prepare(struct sim_streams *x)
{
    if (exists(x, 0) && exists(x, SIM_STREAMS_PARTITIONS))
        return true;
    struct kw_create_topics_request_topic topic = {.name = KW_STR(SIM_STREAMS_SOURCE),
                                                   .num_partitions = (int32_t)x->partitions_wanted,
                                                   .replication_factor = 3};
    struct kw_create_topics_request create = {
        .topics = &topic, .topics_count = 1, .timeout_ms = REQUEST_MS};
    struct kw_find_coordinator_request find = {.key = SIM_STREAMS_GROUP};
    sim_client_call(x->admin, SIM_ANY_BROKER, KW_API_CREATE_TOPICS, &create, refresh, x);
    sim_client_call(x->admin, SIM_ANY_BROKER, KW_API_FIND_COORDINATOR, &find, refresh, x);
    return false;
}

static void tick_slot(struct sim_streams *x, uint32_t slot)
{
    struct sim_streams_member *m = x->members[slot];
    uint64_t now_ms = kb_env_now_ms(x->group.env);
    if (m == NULL && now_ms < x->start_ms[slot])
        return;
    if (m == NULL)
        m = x->members[slot] = sim_streams_member_new(&x->group, slot % SIM_STREAMS_PROCESSES,
                                                      slot == 0 ? "instance" : NULL);
    uint64_t trouble = x->calm ? UINT64_MAX : draw(x, UINT64_C(4) * TROUBLE_TICKS);
    if (trouble == 0 || (m->gone && !m->busy)) {
        sim_world_note(x->group.world, "%s %s", m->id, m->gone ? "has left" : "crashes");
        x->members[slot] = sim_streams_member_free(m);
        x->start_ms[slot] = now_ms + draw(x, ABSENCE_MS_MAX);
        return;
    }
    if (trouble == 1) {
        m->paused_ms = now_ms + draw(x, ABSENCE_MS_MAX);
        /* The member commits before its first heartbeat after the pause. */
        m->heartbeat_ms = m->paused_ms + SIM_STREAMS_HEARTBEAT_MS;
    } else if (trouble < 4) {
        m->leaving = true;
    }
    sim_streams_member_tick(m);
}

static void on_tick(void *arg)
{
    struct sim_streams *x = arg;
    struct kw_create_partitions_request_topic topic = {.name = KW_STR(SIM_STREAMS_SOURCE),
                                                       .count = (int32_t)x->partitions_wanted,
                                                       .assignments_count = -1};
    struct kw_create_partitions_request grow = {
        .topics = &topic, .topics_count = 1, .timeout_ms = REQUEST_MS};
    kb_timer_arm(x->timer, TICK_MS);
    if (++x->ticks % RETRY_TICKS == 0 && !exists(x, x->partitions_wanted - 1))
        sim_client_call(x->admin, SIM_ANY_BROKER, KW_API_CREATE_PARTITIONS, &grow, refresh, x);
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        tick_slot(x, slot);
}

/* Each task has one owner, which has committed it, and each stateful task one standby in another
 * process. The shares of active tasks are even. */
static bool is_settled(const struct sim_streams *x)
{
    uint64_t held[SIM_STREAMS_PROCESSES] = {0};
    uint64_t active = 0;
    uint64_t standby = 0;
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        const struct sim_streams_member *m = x->members[slot];
        if (m == NULL || m->active == 0 || (m->active & active) != 0 ||
            (m->standby & standby) != 0 || ((m->active | m->standby) & held[m->process]) != 0 ||
            m->owning[__builtin_ctzll(m->active)].confirmed == 0)
            return false;
        held[m->process] |= m->active | m->standby;
        active |= m->active;
        standby |= m->standby;
    }
    return standby == stateful_tasks &&
           active == (stateful_tasks | ((UINT64_C(1) << x->partitions_wanted) - 1));
}

static void settle(struct sim_streams *x)
{
    uint64_t settled_ms = 0;
    for (uint64_t ms = 0; ms < SETTLE_LIMIT_MS && settled_ms < SETTLED_MS; ms += TICK_MS) {
        sim_world_run_for(x->group.world, TICK_MS);
        settled_ms = is_settled(x) ? settled_ms + TICK_MS : 0;
    }
    sim_check(x->group.owners.checks, SIM_CHECK_LIVE, settled_ms >= SETTLED_MS,
              "the streams group does not settle on %u source partitions", x->partitions_wanted);
}

static void stop(struct sim_streams *x)
{
    x->timer = kb_timer_free(x->timer);
    x->admin = sim_client_free(x->admin);
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        x->members[slot] = sim_streams_member_free(x->members[slot]);
}

static void finish(struct sim_streams *x)
{
    x->calm = true;
    settle(x);
    x->partitions_wanted++;
    settle(x);
    sim_world_note(x->group.world, "streams group: %llu commits",
                   (unsigned long long)x->group.owners.accepted);
    stop(x);
}

bool sim_streams_step(struct sim_streams *x, enum sim_phase phase)
{
    if (x == NULL)
        return true;
    if (phase == SIM_PHASE_IS_PREPARED)
        return prepare(x);
    if (phase == SIM_PHASE_START)
        kb_timer_arm(x->timer, TICK_MS);
    else if (phase == SIM_PHASE_FINISH)
        finish(x);
    return true;
}

struct sim_streams *sim_streams_new(uint64_t seed, const struct sim_workloads_options *o)
{
    if (!sim_streams_wanted(seed))
        return NULL;
    struct sim_streams *x = kb_new(struct sim_streams);
    x->group = (struct sim_streams_group){.world = o->world,
                                          .env = sim_env_kb(sim_world_add_env(o->world, "streams")),
                                          .client = o->client,
                                          .owners = {.checks = o->checks}};
    for (size_t i = 0; i < SIM_STREAMS_PROCESSES; i++)
        x->group.holders[i].checks = o->checks;
    x->group.client.topics = &topics;
    x->group.client.request_timeout_ms = REQUEST_MS;
    kb_prng_init(&x->group.prng, seed ^ UINT64_C(0x73747265616d73));
    x->partitions_wanted = SIM_STREAMS_PARTITIONS - 1;
    x->timer = kb_timer_new(x->group.env, on_tick, x);
    x->admin = sim_client_new(x->group.env, &x->group.client);
    sim_client_set_version(x->admin, KW_API_FIND_COORDINATOR, 3);
    return x;
}

struct sim_streams *sim_streams_free(struct sim_streams *x)
{
    if (x != NULL)
        stop(x);
    return kb_free(x);
}
