/* Consumers that behave as kafkajs does, while one broker after another fails and returns. Each has
 * a group of its own, and fetches one partition from all brokers. Some are twins: they share a
 * client id and an address. Some reach each broker through a proxy of that broker.
 *
 * G13: a consumer whose coordinator lives gets no error that makes it join again. One that has lost
 * its coordinator, and has no twin, gets a hint in time. */
#include "tests/sim/groups/sim_hint_run.h"

#include <stdio.h>

#include "proto/base/mem.h"
#include "proto/kafka/messages.h"
#include "tests/sim/recovery/sim_trash_check.h"
#include "tests/sim/sim_net.h"
#include "tests/sim/sim_result.h"

#define TOPIC "events"

enum {
    NODES = 3,
    CONSUMERS = 6,
    HOSTS = 2,
    PROXIED = HOSTS, /* in place of a host */
    ROUNDS = 4,
    TICK_MS = 20,
    CALL_MS = 2000,
    FETCH_WAIT_MS = 1500,
    HEARTBEAT_MS = 500,
    HINT_MS = 7000, /* from the fault: a session timeout, an election and a lost request */
    LIMIT_MS = 40000,
};

struct consumer;

struct connection {
    struct consumer *consumer;
    struct sim_client *client;
    int32_t broker;
    bool asking;
};

struct consumer {
    struct run *run;
    uint32_t host;
    const char *client_id;
    char group[16];
    char member_id[96];
    enum { FINDING, JOINING, SYNCING, STABLE } state;
    int32_t coordinator, generation;
    bool asking; /* a request about its group */
    bool is_stranded;
    uint64_t beat_ms, confirmed_ms;
    struct connection controls[NODES], fetchers[NODES];
};

struct run {
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct sim_checks checks;
    struct kb_prng prng;
    struct consumer consumers[CONSUMERS];
    int32_t victim; /* of this round; 0 before the first */
    uint64_t fetches;
};

static uint32_t below(struct run *r, uint32_t count)
{
    return (uint32_t)kb_prng_below(&r->prng, count);
}

static uint64_t now_ms(const struct run *r)
{
    return sim_world_now_us(r->world) / 1000;
}

/* ---- a consumer ---- */

/* Like kafkajs, it keeps its coordinator after a lost request. */
static bool succeeded(struct connection *link, const void *response, int16_t error)
{
    struct consumer *c = link->consumer;
    c->asking = false;
    if (response == NULL)
        sim_client_refresh(link->client);
    if (error == KW_UNKNOWN_MEMBER_ID)
        c->member_id[0] = '\0';
    if (error != KW_NONE || (response == NULL && c->state != STABLE))
        c->state = FINDING;
    return response != NULL && error == KW_NONE;
}

static void on_found(void *arg, const void *response)
{
    const struct kw_find_coordinator_response *rs = response;
    struct consumer *c = ((struct connection *)arg)->consumer;
    if (!succeeded(arg, rs, rs != NULL ? rs->error_code : 0))
        return;
    c->coordinator = rs->node_id;
    c->state = JOINING;
}

static void on_joined(void *arg, const void *response)
{
    const struct kw_join_group_response *rs = response;
    struct consumer *c = ((struct connection *)arg)->consumer;
    if (rs != NULL && rs->member_id.size > 0)
        (void)snprintf(c->member_id, sizeof(c->member_id), "%.*s", rs->member_id.size,
                       rs->member_id.data);
    if (!succeeded(arg, rs, rs != NULL ? rs->error_code : 0))
        return;
    c->generation = rs->generation_id;
    c->state = SYNCING;
}

static void on_synced(void *arg, const void *response)
{
    const struct kw_sync_group_response *rs = response;
    if (succeeded(arg, rs, rs != NULL ? rs->error_code : 0))
        ((struct connection *)arg)->consumer->state = STABLE;
}

static void on_heartbeat(void *arg, const void *response)
{
    const struct kw_heartbeat_response *rs = response;
    struct consumer *c = ((struct connection *)arg)->consumer;
    if (succeeded(arg, rs, rs != NULL ? rs->error_code : 0))
        c->confirmed_ms = now_ms(c->run);
}

static void ask(struct consumer *c, int32_t broker, int16_t api_key, const void *request,
                sim_answer_fn *fn)
{
    struct connection *link = &c->controls[broker - 1];
    c->asking = true;
    sim_client_call(link->client, broker, api_key, request, fn, link);
}

static void tend_group(struct consumer *c)
{
    /* Version 0, one topic, its partition 0, and no user data. */
    static const char assigned[] = "\0\0\0\0\0\1\0\6" TOPIC "\0\0\0\1\0\0\0\0\0\0\0\0";
    struct kw_str group = kw_str_of(c->group);
    struct kw_str member = kw_str_of(c->member_id);
    if (c->state == FINDING) {
        const struct kw_find_coordinator_request rq = {.key = group};
        ask(c, 1 + (int32_t)below(c->run, NODES), KW_API_FIND_COORDINATOR, &rq, on_found);
    } else if (c->state == JOINING) {
        struct kw_join_group_request_protocol protocol = {.name = KW_STR("RoundRobinAssigner")};
        const struct kw_join_group_request rq = {.group_id = group,
                                                 .session_timeout_ms = 30000,
                                                 .rebalance_timeout_ms = 1000,
                                                 .member_id = member,
                                                 .group_instance_id = kw_str_null(),
                                                 .protocol_type = KW_STR("consumer"),
                                                 .protocols = &protocol,
                                                 .protocols_count = 1};
        ask(c, c->coordinator, KW_API_JOIN_GROUP, &rq, on_joined);
    } else if (c->state == SYNCING) {
        struct kw_sync_group_request_assignment own = {member,
                                                       kw_bytes_of(assigned, sizeof(assigned) - 1)};
        const struct kw_sync_group_request rq = {.group_id = group,
                                                 .generation_id = c->generation,
                                                 .member_id = member,
                                                 .group_instance_id = kw_str_null(),
                                                 .assignments = &own,
                                                 .assignments_count = 1};
        ask(c, c->coordinator, KW_API_SYNC_GROUP, &rq, on_synced);
    } else if (now_ms(c->run) >= c->beat_ms + HEARTBEAT_MS) {
        const struct kw_heartbeat_request rq = {group, c->generation, member, kw_str_null()};
        c->beat_ms = now_ms(c->run);
        ask(c, c->coordinator, KW_API_HEARTBEAT, &rq, on_heartbeat);
    }
}

static void on_fetched(void *arg, const void *response)
{
    const struct kw_fetch_response *rs = response;
    struct connection *link = arg;
    struct consumer *c = link->consumer;
    struct run *r = c->run;
    link->asking = false;
    if (rs == NULL) {
        sim_client_refresh(link->client);
        return;
    }
    /* kafkajs would not fetch from a broker that is starting. */
    if (r->victim == 0 || link->broker == r->victim)
        return;
    int16_t error = rs->responses->partitions->error_code;
    r->fetches++;
    sim_check(&r->checks, SIM_CHECK_G13, error == KW_NONE || c->is_stranded,
              "broker %d gives error %d to %s, whose coordinator lives", link->broker, error,
              c->group);
    if (error == KW_NOT_LEADER_OR_FOLLOWER && c->state == STABLE)
        c->state = FINDING;
}

static void fetch(struct connection *link)
{
    struct kw_fetch_request_partition partition;
    struct kw_fetch_request_topic topic = {
        .topic = KW_STR(TOPIC), .partitions = &partition, .partitions_count = 1};
    struct kw_fetch_request rq;
    kw_fetch_request_partition_init(&partition);
    kw_fetch_request_init(&rq);
    rq.max_wait_ms = FETCH_WAIT_MS;
    rq.min_bytes = 1;
    rq.topics = &topic;
    rq.topics_count = 1;
    link->asking = true;
    sim_client_call(link->client, link->broker, KW_API_FETCH, &rq, on_fetched, link);
}

/* ---- stages ---- */

static void run_for(struct run *r, uint64_t duration_ms)
{
    for (uint64_t ms = 0; ms < duration_ms; ms += TICK_MS) {
        for (struct consumer *c = r->consumers; c < r->consumers + CONSUMERS; c++) {
            if (!c->asking)
                tend_group(c);
            for (uint32_t i = 0; i < NODES; i++) {
                if (!c->fetchers[i].asking)
                    fetch(&c->fetchers[i]);
            }
        }
        sim_world_run_for(r->world, TICK_MS);
    }
}

static bool is_in_place(const struct meta_topic *t)
{
    bool in_place = t != NULL;
    for (size_t i = 0; in_place && i < t->partitions_count; i++) {
        const struct meta_partition *p = t->partitions[i];
        in_place = p->isr_count == NODES && p->leader == p->replicas[0];
    }
    return in_place;
}

static bool is_settled(struct run *r)
{
    const struct meta_image *image = sim_trash_newest_image(r->cluster);
    bool settled = image != NULL && is_in_place(meta_image_topic(image, TOPIC)) &&
                   is_in_place(meta_image_topic(image, META_OFFSETS_TOPIC));
    for (uint32_t i = 0; i < NODES; i++)
        settled &= sim_cluster_is_member(r->cluster, i);
    for (const struct consumer *c = r->consumers; c < r->consumers + CONSUMERS; c++)
        settled &= c->state == STABLE && now_ms(r) < c->confirmed_ms + UINT64_C(2) * HEARTBEAT_MS;
    return settled;
}

static void on_ignored(void *arg, const void *response)
{
    if (response == NULL)
        sim_client_refresh(arg);
}

static void create_and_elect(struct run *r)
{
    struct kw_create_topics_request_topic topic = {
        .name = KW_STR(TOPIC), .num_partitions = 1, .replication_factor = NODES};
    const struct kw_create_topics_request create = {
        .topics = &topic, .topics_count = 1, .timeout_ms = 500};
    const struct kw_elect_leaders_request elect = {.topic_partitions_count = -1, .timeout_ms = 500};
    struct sim_client *client = r->consumers[0].controls[0].client;
    sim_client_call(client, SIM_ANY_BROKER, KW_API_CREATE_TOPICS, &create, on_ignored, client);
    sim_client_call(client, SIM_ANY_BROKER, KW_API_ELECT_LEADERS, &elect, on_ignored, client);
}

/* Until the announcements of the last round have expired, too. */
static bool settle(struct run *r)
{
    uint32_t calm = 0;
    for (uint64_t ms = 0; ms < LIMIT_MS && calm < 4; ms += 500) {
        for (uint32_t i = 0; i < NODES; i++)
            sim_cluster_start(r->cluster, i);
        calm = is_settled(r) ? calm + 1 : 0;
        if (calm == 0)
            create_and_elect(r);
        run_for(r, 500);
    }
    return sim_check(&r->checks, SIM_CHECK_LIVE, calm == 4, "the groups do not settle");
}

/* Behind proxies, the address tells a broker nothing. */
static bool has_twin(const struct consumer *c)
{
    for (const struct consumer *o = c->run->consumers; o < c->run->consumers + CONSUMERS; o++) {
        if (o != c && o->client_id == c->client_id && (o->host == c->host || c->host == PROXIED))
            return true;
    }
    return false;
}

static void fail_a_broker(struct run *r)
{
    uint32_t victim = below(r, NODES);
    uint32_t fault = below(r, 4);
    r->victim = (int32_t)victim + 1;
    for (struct consumer *c = r->consumers; c < r->consumers + CONSUMERS; c++)
        c->is_stranded = c->coordinator == r->victim;
    sim_world_note(r->world, "broker %d fails", r->victim);
    if (fault == 0)
        (void)sim_cluster_stop(r->cluster, victim);
    else
        sim_cluster_kill(r->cluster, victim, fault == 1);
    /* One coordinator's list of healthy members comes late. */
    if (below(r, 2) == 0) {
        run_for(r, below(r, 100));
        sim_net_clog(sim_cluster_host(r->cluster, (victim + 1) % NODES),
                     sim_cluster_host(r->cluster, (victim + 2) % NODES), below(r, 400000));
    }
    run_for(r, HINT_MS);
    for (struct consumer *c = r->consumers; c < r->consumers + CONSUMERS; c++) {
        /* After the hint, its FindCoordinator requests may go to the dead broker several times. */
        if (c->is_stranded && !has_twin(c))
            sim_check(&r->checks, SIM_CHECK_G13, c->coordinator != r->victim || c->state == FINDING,
                      "%s still calls its dead coordinator", c->group);
    }
}

/* ---- life ---- */

static const struct sim_topics no_topics = {.count = 0};

static void open_connection(struct consumer *c, struct connection *link, int32_t broker,
                            struct kb_env *env)
{
    static const char *const hosts[] = {"node1", "node2", "node3"};
    static const int16_t versions[][2] = {{KW_API_FETCH, 11},     {KW_API_FIND_COORDINATOR, 2},
                                          {KW_API_JOIN_GROUP, 5}, {KW_API_SYNC_GROUP, 3},
                                          {KW_API_HEARTBEAT, 3},  {KW_API_ELECT_LEADERS, 2}};
    const struct sim_client_options options = {.topics = &no_topics,
                                               .bootstrap = hosts,
                                               .bootstrap_count = NODES,
                                               .port = SIM_CLUSTER_PORT,
                                               .request_timeout_ms = CALL_MS,
                                               .client_id = c->client_id};
    *link = (struct connection){c, sim_client_new(env, &options), broker, false};
    for (size_t i = 0; i < sizeof(versions) / sizeof(versions[0]); i++)
        sim_client_set_version(link->client, versions[i][0], versions[i][1]);
    sim_client_refresh(link->client);
}

static void open_consumers(struct run *r)
{
    static const char *const places[] = {"app1", "app2", "proxy1", "proxy2", "proxy3"};
    static const char *const ids[] = {"kafkajs", "billing", "shipping", "mail"};
    struct kb_env *envs[HOSTS + NODES];
    for (uint32_t i = 0; i < HOSTS + NODES; i++)
        envs[i] = sim_env_kb(sim_world_add_env(r->world, places[i]));
    for (struct consumer *c = r->consumers; c < r->consumers + CONSUMERS; c++) {
        c->run = r;
        c->client_id = ids[below(r, sizeof(ids) / sizeof(ids[0]))];
        c->host = below(r, HOSTS + 1);
        (void)snprintf(c->group, sizeof(c->group), "group-%d", (int)(c - r->consumers));
        for (uint32_t i = 0; i < NODES; i++) {
            struct kb_env *env = envs[c->host == PROXIED ? PROXIED + i : c->host];
            open_connection(c, &c->controls[i], (int32_t)i + 1, env);
            open_connection(c, &c->fetchers[i], (int32_t)i + 1, env);
        }
    }
}

static void spread_coordinators(void *arg, uint32_t node, struct node_config *config)
{
    (void)arg;
    (void)node;
    config->offsets_topic_partitions = NODES;
}

void sim_hint_run(const struct sim_run_options *options, struct sim_result *ret)
{
    struct run *r = kb_new(struct run);
    struct sim_story story = {0};
    const struct sim_cluster_options cluster = {.checks = &r->checks,
                                                .topics = &no_topics,
                                                .nodes = NODES,
                                                .apis = options->apis,
                                                .apis_count = options->apis_count,
                                                .adjust = spread_coordinators};
    r->world = sim_world_new(options->seed);
    sim_story_begin(&story, r->world, options);
    sim_story_watch(&story, &r->checks);
    kb_prng_init(&r->prng, options->seed);
    r->cluster = sim_cluster_new(r->world, &cluster);
    open_consumers(r);
    for (int round = 0; settle(r) && round < ROUNDS; round++)
        fail_a_broker(r);
    sim_result_add_world(ret, r->world);
    sim_result_add_cluster(ret, r->cluster);
    ret->nodes = ret->voters = NODES;
    ret->reads = r->fetches;
    ret->hash = sim_world_trace_hash(r->world);
    for (struct consumer *c = r->consumers; c < r->consumers + CONSUMERS; c++) {
        for (uint32_t i = 0; i < NODES; i++) {
            (void)sim_client_free(c->controls[i].client);
            (void)sim_client_free(c->fetchers[i].client);
        }
    }
    (void)sim_cluster_free(r->cluster);
    (void)sim_world_free(r->world);
    sim_result_add_checks(ret, &r->checks, "");
    sim_story_end(&story);
    (void)kb_free(r);
}
