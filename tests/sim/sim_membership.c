#include "tests/sim/sim_membership.h"

#include "proto/base/mem.h"
#include "proto/base/prng.h"
#include "proto/kafka/messages.h"

enum { EVERY_SEEDS = 10, NODES = 5, SAFE_VOTERS = 3, STEP_MS = 50, FINISH_LIMIT_MS = 15000 };

/* Sets of nodes are masks by node id. */
struct sim_membership {
    struct kb_prng prng;
    struct sim_checks *checks;
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct sim_client *client;
    struct kb_timer *timer;
    bool careful; /* a disk may lose data, which fewer than three voters do not survive */
    uint32_t founders;
    uint32_t expected;  /* the voters, by the responses so far */
    uint32_t requested; /* nodes that any voter change has named */
    uint32_t removed;
    bool waiting; /* for a response */
    int32_t node; /* of the change that is not done yet; 0 = none */
    bool adding;
    uint32_t changes_before; /* of that node's vote, when the request was sent */
};

bool sim_membership_wanted(uint64_t seed)
{
    return seed % EVERY_SEEDS == 7;
}

struct sim_membership *sim_membership_new(uint64_t seed, struct sim_cluster_options *shape)
{
    if (!sim_membership_wanted(seed))
        return NULL;
    struct sim_membership *m = kb_new(struct sim_membership);
    kb_prng_init(&m->prng, seed ^ UINT64_C(0x766f7465));
    m->checks = shape->checks;
    m->careful = kb_prng_below(&m->prng, 2) == 0;
    shape->nodes = NODES;
    shape->voters = m->careful ? SAFE_VOTERS : 1;
    shape->controllers_only = (uint32_t)kb_prng_below(&m->prng, 3);
    shape->voters_change = true;
    shape->disks_keep_data = !m->careful;
    m->founders = m->expected = ((1U << shape->voters) - 1) << 1;
    return m;
}

struct sim_membership *sim_membership_free(struct sim_membership *m)
{
    if (m == NULL)
        return NULL;
    (void)sim_client_free(m->client);
    (void)kb_timer_free(m->timer);
    return kb_free(m);
}

static const struct sim_votes *committed(const struct sim_membership *m)
{
    return sim_metadata_check_votes(sim_cluster_metadata(m->cluster));
}

static void on_changed(void *arg, const void *response)
{
    struct sim_membership *m = arg;
    const struct kw_add_raft_voter_response *added = response;
    const struct kw_remove_raft_voter_response *removed = response;
    uint32_t bit = 1U << m->node;
    m->waiting = false;
    if (response == NULL)
        return;
    int error = m->adding ? added->error_code : removed->error_code;
    sim_world_note(m->world, "%s voter %d: %s", m->adding ? "add" : "remove", m->node,
                   kw_error_name((enum kw_error)error));
    if (error == KW_NONE)
        sim_check(m->checks, SIM_CHECK_R15, committed(m)->changes[m->node] > m->changes_before,
                  "a change of node %d's vote is acknowledged but not committed", m->node);
    else if (error != (m->adding ? KW_DUPLICATE_VOTER : KW_VOTER_NOT_FOUND))
        return;
    m->expected = m->adding ? m->expected | bit : m->expected & ~bit;
    m->removed |= m->adding ? 0 : bit;
    m->node = 0;
}

static void send_change(struct sim_membership *m)
{
    const struct kw_add_raft_voter_request add = {
        .timeout_ms = 1000, .voter_id = m->node, .ack_when_committed = true};
    const struct kw_remove_raft_voter_request remove = {.voter_id = m->node};
    m->waiting = true;
    m->requested |= 1U << m->node;
    m->changes_before = committed(m)->changes[m->node];
    if (m->adding)
        sim_client_call(m->client, SIM_ANY_BROKER, KW_API_ADD_RAFT_VOTER, &add, on_changed, m);
    else
        sim_client_call(m->client, SIM_ANY_BROKER, KW_API_REMOVE_RAFT_VOTER, &remove, on_changed,
                        m);
}

/* A careful run never adds a node back: a delayed copy of its removal could leave two voters. */
static void choose_change(struct sim_membership *m)
{
    int32_t node = (int32_t)kb_prng_range(&m->prng, 1, NODES);
    bool adding = (m->expected >> node & 1) == 0;
    bool safe = adding ? (m->removed >> node & 1) == 0
                       : __builtin_popcount(m->expected) > SAFE_VOTERS;
    if (m->careful && (m->node != 0 || !safe || kb_prng_below(&m->prng, 4) != 0))
        return;
    m->node = node;
    m->adding = adding;
}

/* Most attempts must be refused. The metadata checker inspects those that are not. */
static void on_unregistered(void *arg, const void *response)
{
    ((struct sim_membership *)arg)->waiting = false;
}

static void on_timer(void *arg)
{
    struct sim_membership *m = arg;
    uint32_t node = (uint32_t)kb_prng_below(&m->prng, NODES);
    const struct kw_unregister_broker_request unregister = {.broker_id = (int32_t)node + 1};
    kb_timer_arm(m->timer, kb_prng_range(&m->prng, 20, 500));
    if (m->waiting)
        return;
    if (!sim_cluster_is_running(m->cluster, node)) {
        m->waiting = true;
        sim_client_call(m->client, SIM_ANY_BROKER, KW_API_UNREGISTER_BROKER, &unregister,
                        on_unregistered, m);
        return;
    }
    choose_change(m);
    if (m->node != 0)
        send_change(m);
}

void sim_membership_start(struct sim_membership *m, struct sim_world *world,
                          struct sim_cluster *cluster, const struct sim_client_options *client)
{
    if (m == NULL)
        return;
    struct kb_env *env = sim_env_kb(sim_world_add_env(world, "membership"));
    m->world = world;
    m->cluster = cluster;
    m->client = sim_client_new(env, client);
    sim_client_set_timeout(m->client, 1200);
    m->timer = kb_timer_new(env, on_timer, m);
    kb_timer_arm(m->timer, 0);
}

void sim_membership_stop(struct sim_membership *m)
{
    if (m != NULL)
        kb_timer_cancel(m->timer);
}

void sim_membership_check(struct sim_membership *m)
{
    const uint32_t target = 1U << 3 | 1U << 4 | 1U << 5;
    if (m == NULL)
        return;
    const struct sim_votes *votes = committed(m);
    sim_check(m->checks, SIM_CHECK_R15, ((votes->voters ^ m->founders) & ~m->requested) == 0,
              "the voters went from %#x to %#x, but requests named only %#x", m->founders,
              votes->voters, m->requested);
    for (uint64_t ms = 0; ms < FINISH_LIMIT_MS && votes->voters != target; ms += STEP_MS) {
        if (!m->waiting) {
            m->node = 31 - __builtin_clz(votes->voters ^ target); /* additions come first */
            m->adding = (target >> m->node & 1) != 0;
            send_change(m);
        }
        sim_world_run_for(m->world, STEP_MS);
    }
    sim_check(m->checks, SIM_CHECK_LIVE, votes->voters == target,
              "the voters are still %#x, not %#x", votes->voters, target);
}
