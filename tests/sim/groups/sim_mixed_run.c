#include "tests/sim/groups/sim_mixed_run.h"

#include "broker/node/base/config.h"
#include "tests/sim/groups/sim_mixed_member.h"

enum {
    MIXED_EVERY = 12, /* seeds; those have no other groups and no transactions */
    SLOTS = 4,
    TICK_MS = 25,
    TROUBLE_TICKS = 200, /* per member, on average */
    ABSENCE_MS_MAX = 3500,
    GROW_TICKS = 400,
    RETRY_TICKS = 20,
    REQUEST_MS = 1000,
    SETTLE_LIMIT_MS = 30000,
    SETTLED_MS = 1000,
};

static const struct sim_topics topics = {
    .topic = {{SIM_MIXED_TOPIC, SIM_OWNER_PARTITIONS}, {"__consumer_offsets", 1}}, .count = 2};

struct sim_mixed {
    struct sim_mixed_group group;
    struct sim_client *admin;
    struct kb_timer *timer;
    struct sim_mixed_member *members[SLOTS];
    uint64_t start_ms[SLOTS];
    uint64_t classic_percent;
    uint64_t ticks;
    uint32_t partitions_wanted;
    bool calm;
};

void sim_mixed_configure(struct node_config *config)
{
    config->consumer_groups.session_ms = SIM_MIXED_SESSION_MS;
    config->consumer_groups.heartbeat_ms = SIM_MIXED_HEARTBEAT_MS;
}

static uint64_t draw(struct sim_mixed *x, uint64_t most)
{
    return kb_prng_range(&x->group.prng, 0, most);
}

/* Metadata tells whether the request has worked. */
static void refresh(void *arg, const void *response)
{
    sim_client_refresh(((struct sim_mixed *)arg)->admin);
}

static bool exists(const struct sim_mixed *x, uint32_t partition)
{
    return sim_client_partition(x->admin, partition)->replica_count > 0;
}

bool sim_mixed_prepare(struct sim_mixed *x)
{
    if (x == NULL || (exists(x, 0) && exists(x, SIM_OWNER_PARTITIONS)))
        return true;
    struct kw_create_topics_request_topic topic = {.name = KW_STR(SIM_MIXED_TOPIC),
                                                   .num_partitions = (int32_t)x->partitions_wanted,
                                                   .replication_factor = 3};
    struct kw_create_topics_request create = {
        .topics = &topic, .topics_count = 1, .timeout_ms = REQUEST_MS};
    struct kw_find_coordinator_request find = {.key = SIM_MIXED_GROUP};
    sim_client_call(x->admin, SIM_ANY_BROKER, KW_API_CREATE_TOPICS, &create, refresh, x);
    sim_client_call(x->admin, SIM_ANY_BROKER, KW_API_FIND_COORDINATOR, &find, refresh, x);
    return false;
}

static void grow(struct sim_mixed *x)
{
    struct kw_create_partitions_request_topic topic = {.name = KW_STR(SIM_MIXED_TOPIC),
                                                       .count = (int32_t)x->partitions_wanted,
                                                       .assignments_count = -1};
    struct kw_create_partitions_request rq = {
        .topics = &topic, .topics_count = 1, .timeout_ms = REQUEST_MS};
    if (exists(x, x->partitions_wanted - 1))
        x->group.partitions = x->partitions_wanted;
    else if (x->ticks % RETRY_TICKS == 0)
        sim_client_call(x->admin, SIM_ANY_BROKER, KW_API_CREATE_PARTITIONS, &rq, refresh, x);
}

static void tick_slot(struct sim_mixed *x, uint32_t slot)
{
    struct sim_mixed_member *m = x->members[slot];
    uint64_t now_ms = kb_env_now_ms(x->group.env);
    if (m == NULL) {
        if (now_ms < x->start_ms[slot])
            return;
        enum sim_mixed_kind kind = draw(x, 99) < x->classic_percent
                                       ? (enum sim_mixed_kind)draw(x, 1)
                                       : SIM_MIXED_CONSUMER;
        m = x->members[slot] = sim_mixed_member_new(&x->group, kind, slot == 0 ? "instance" : NULL);
    }
    uint64_t trouble = x->calm ? UINT64_MAX : draw(x, UINT64_C(4) * TROUBLE_TICKS);
    if (trouble == 0 || (m->gone && !m->busy)) {
        sim_world_note(x->group.world, "%s %s", m->id, m->gone ? "has left" : "crashes");
        x->members[slot] = sim_mixed_member_free(m);
        x->start_ms[slot] = now_ms + draw(x, ABSENCE_MS_MAX);
        return;
    }
    if (trouble == 1) {
        m->paused_ms = now_ms + draw(x, ABSENCE_MS_MAX);
        /* The member commits before its first heartbeat after the pause. */
        m->heartbeat_ms = m->paused_ms + SIM_MIXED_HEARTBEAT_MS;
    } else if (trouble < 4) {
        m->leaving = true;
    }
    sim_mixed_member_tick(m);
}

static void on_tick(void *arg)
{
    struct sim_mixed *x = arg;
    kb_timer_arm(x->timer, TICK_MS);
    if (++x->ticks == GROW_TICKS && !x->calm)
        x->partitions_wanted++;
    grow(x);
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        tick_slot(x, slot);
}

void sim_mixed_start(struct sim_mixed *x)
{
    if (x != NULL)
        kb_timer_arm(x->timer, TICK_MS);
}

/* Each partition has one owner, which has committed it, and the shares are even. */
static bool is_settled(const struct sim_mixed *x)
{
    uint64_t all = 0;
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        const struct sim_mixed_member *m = x->members[slot];
        if (m == NULL || m->owned == 0 || (m->owned & all) != 0 ||
            __builtin_popcountll(m->owned) > 2 ||
            m->tenures[__builtin_ctzll(m->owned)].confirmed == 0)
            return false;
        all |= m->owned;
    }
    return all == (UINT64_C(1) << x->partitions_wanted) - 1;
}

static void settle(struct sim_mixed *x)
{
    uint64_t settled_ms = 0;
    for (uint64_t ms = 0; ms < SETTLE_LIMIT_MS && settled_ms < SETTLED_MS; ms += TICK_MS) {
        sim_world_run_for(x->group.world, TICK_MS);
        settled_ms = is_settled(x) ? settled_ms + TICK_MS : 0;
    }
    sim_check(x->group.owners.checks, SIM_CHECK_LIVE, settled_ms >= SETTLED_MS,
              "the mixed group does not settle on %u partitions", x->partitions_wanted);
}

static void stop(struct sim_mixed *x)
{
    x->timer = kb_timer_free(x->timer);
    x->admin = sim_client_free(x->admin);
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        x->members[slot] = sim_mixed_member_free(x->members[slot]);
}

void sim_mixed_finish(struct sim_mixed *x)
{
    if (x == NULL)
        return;
    x->calm = true;
    settle(x);
    x->partitions_wanted++;
    settle(x);
    sim_world_note(x->group.world, "mixed group: %llu commits",
                   (unsigned long long)x->group.owners.accepted);
    stop(x);
}

bool sim_mixed_wanted(uint64_t seed)
{
    return seed % MIXED_EVERY == 3;
}

struct sim_mixed *sim_mixed_new(struct sim_world *w, const struct sim_client_options *client,
                                struct sim_checks *checks)
{
    if (!sim_mixed_wanted(sim_world_seed(w)))
        return NULL;
    struct sim_mixed *x = kb_new(struct sim_mixed);
    x->group = (struct sim_mixed_group){.world = w,
                                        .env = sim_env_kb(sim_world_add_env(w, "mixed")),
                                        .client = *client,
                                        .owners = {.checks = checks}};
    x->group.client.topics = &topics;
    x->group.client.request_timeout_ms = REQUEST_MS;
    kb_prng_init(&x->group.prng, sim_world_seed(w) ^ UINT64_C(0x6d69786564));
    x->classic_percent = 35 * draw(x, 2);
    x->partitions_wanted = SIM_OWNER_PARTITIONS - 2;
    x->timer = kb_timer_new(x->group.env, on_tick, x);
    x->admin = sim_client_new(x->group.env, &x->group.client);
    sim_client_set_version(x->admin, KW_API_FIND_COORDINATOR, 3);
    return x;
}

struct sim_mixed *sim_mixed_free(struct sim_mixed *x)
{
    if (x != NULL)
        stop(x);
    return kb_free(x);
}
