#include "tests/sim/txn/sim_txn_run.h"

#include "coordinator/metadata/floor.h"
#include "proto/base/mem.h"
#include "tests/sim/txn/sim_txn_producer.h"
#include "tests/sim/txn/sim_txn_watch.h"
#include "tests/sim/txn/sim_txn_wire.h"

enum {
    TXNS_EVERY = 6, /* seeds */
    TICK_MS = 100,
    COMPARE_TICKS = 10,
    TROUBLE_TICKS = 50, /* per producer, on average */
    TROUBLE_MS_MAX = 3500,
    REQUEST_MS = 1500,
    TIMEOUT_MS_MIN = 1500,
    TIMEOUT_MS_MAX = 4000,
    LONG_TIMEOUT_MS = 120000,
    OVERDUE_MS = 10000,
    EXPIRATION_MS = 2500,
    ABSENCE_MS = 6000, /* enough to compact a transaction's records and then its marker */
    LIMIT_MS = 60000,
    COMMITS_MIN = 15,
};

enum { COPIER = 2, SLOTS };
static const char *const ids[SLOTS] = {"writer1", "writer2", "copier"};

/* A transactional id. */
struct slot {
    struct sim_txn_producer *current, *zombie;
    uint64_t start_tick; /* of the next instance */
};

struct sim_txns {
    struct sim_world *world;
    struct sim_txns_options options;
    struct kb_prng prng;
    struct kb_env *env;
    struct kb_timer *timer;
    struct sim_txn_check *check;
    struct sim_txn_watch *watch;
    struct sim_client *client; /* creates the topics and reads */
    struct slot slots[SLOTS];
    struct sim_txn_read read;
    bool reading, calm, finished;
    uint64_t ticks;
};

bool sim_txns_wanted(uint64_t seed)
{
    return seed % TXNS_EVERY == 0;
}

uint64_t sim_txns_expiration_ms(uint64_t seed)
{
    return seed / TXNS_EVERY % 4 == 0 ? EXPIRATION_MS : 0;
}

static uint64_t draw(struct sim_txns *t, uint64_t low, uint64_t high)
{
    return kb_prng_range(&t->prng, low, high);
}

static bool is_finalized(const struct sim_txns *t)
{
    return sim_metadata_check_level(sim_cluster_metadata(t->options.cluster)) >= META_KVORUM_FLOOR;
}

/* ---- topics ---- */

/* Metadata tells whether the topic exists. */
static void ignore_response(void *arg, const void *response)
{
}

static void create_data_topic(struct sim_txns *t, uint32_t which)
{
    struct kw_create_topics_request_config configs[SIM_TXN_DATA_TOPICS][4] = {
        [SIM_TXN_KEPT] = {{KW_STR("segment.ms"), KW_STR("4000")}},
        [SIM_TXN_COMPACTED] = {{KW_STR("segment.ms"), KW_STR("800")},
                               {KW_STR("cleanup.policy"), KW_STR("compact")},
                               {KW_STR("min.cleanable.dirty.ratio"), KW_STR("0.01")},
                               {KW_STR("delete.retention.ms"), KW_STR("500")}},
        [SIM_TXN_EXPIRING] = {{KW_STR("segment.ms"), KW_STR("800")},
                              {KW_STR("retention.ms"), KW_STR("1500")}},
    };
    struct kw_create_topics_request_topic topic = {
        .name = kw_str_of(sim_txn_topics.topic[which].name),
        .num_partitions = 1,
        .replication_factor = 3,
        .configs = configs[which]};
    struct kw_create_topics_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 1000};
    while (topic.configs_count < 4 && topic.configs[topic.configs_count].name.size > 0)
        topic.configs_count++;
    sim_client_call(t->client, SIM_ANY_BROKER, KW_API_CREATE_TOPICS, &rq, ignore_response, NULL);
}

/* True if it exists. FindCoordinator creates the internal topics. */
static bool ensure_topic(struct sim_txns *t, uint32_t topic)
{
    struct kw_find_coordinator_request rq = {.key = KW_STR("any"),
                                             .key_type = (int8_t)(topic == SIM_TXN_STATE)};
    if (sim_client_partition(t->client, topic)->replica_count > 0)
        return true;
    if (topic < SIM_TXN_DATA_TOPICS)
        create_data_topic(t, topic);
    else
        sim_client_call(t->client, SIM_ANY_BROKER, KW_API_FIND_COORDINATOR, &rq, ignore_response,
                        NULL);
    sim_client_refresh(t->client);
    return false;
}

bool sim_txns_prepare(struct sim_txns *t)
{
    bool ready = true;
    for (uint32_t topic = 0; t != NULL && topic < SIM_TXN_TOPICS; topic++) {
        if (!ensure_topic(t, topic) && (topic != SIM_TXN_STATE || is_finalized(t)))
            ready = false;
    }
    return ready;
}

/* ---- the reader ---- */

static void on_fetched(void *arg, const void *response)
{
    struct sim_txns *t = arg;
    int16_t error = sim_txn_error(t->client, KW_API_FETCH, response);
    t->reading = false;
    if (error == KW_NONE) {
        t->read.response = ((const struct kw_fetch_response *)response)->responses[0].partitions;
        sim_txn_check_read(t->check, &t->read);
    } else if (error != KW_OFFSET_OUT_OF_RANGE) {
        sim_client_refresh(t->client);
    }
}

/* A fetch must be right wherever it starts and ends, also within a transaction. */
static void read_somewhere(struct sim_txns *t)
{
    uint32_t topic = (uint32_t)draw(t, 0, SIM_TXN_DATA_TOPICS - 1);
    uint64_t end = (uint64_t)sim_txn_check_end(t->check, topic);
    uint64_t back = end < 12 || draw(t, 0, 3) == 0 ? end : 12;
    t->read = (struct sim_txn_read){.topic = topic,
                                    .broker = sim_client_partition(t->client, topic)->leader,
                                    .from = (int64_t)draw(t, end - back, end)};
    t->reading = true;
    sim_txn_send_fetch((struct sim_txn_call){t->client, on_fetched, t}, topic, t->read.from,
                       (int32_t)draw(t, 1, 1500));
}

/* ---- the producers ---- */

static void start_producer(struct sim_txns *t, uint32_t slot, uint64_t timeout_ms)
{
    struct sim_txn_producer_options o = {.client = t->options.client,
                                         .check = t->check,
                                         .id = ids[slot],
                                         .timeout_ms = (int32_t)timeout_ms,
                                         .copies = slot == COPIER};
    t->slots[slot].current = sim_txn_producer_new(t->env, &o);
}

static void retire(struct slot *s)
{
    s->current = sim_txn_producer_free(s->current);
    s->zombie = sim_txn_producer_free(s->zombie);
    s->start_tick = UINT64_MAX;
}

static void trouble(struct sim_txns *t, uint32_t slot)
{
    struct slot *s = &t->slots[slot];
    uint64_t ms = draw(t, 0, TROUBLE_MS_MAX);
    switch (draw(t, 0, 3)) {
    case 0:
        sim_world_note(t->world, "%s crashes", ids[slot]);
        s->current = sim_txn_producer_free(s->current);
        s->start_tick = t->ticks + ms / TICK_MS;
        break;
    case 1:
        sim_world_note(t->world, "%s stalls", ids[slot]);
        sim_txn_producer_pause(s->current, ms);
        break;
    default:
        sim_world_note(t->world, "%s becomes a zombie", ids[slot]);
        (void)sim_txn_producer_free(s->zombie);
        s->zombie = s->current;
        s->current = NULL;
    }
}

static void tick_slot(struct sim_txns *t, uint32_t slot)
{
    struct slot *s = &t->slots[slot];
    if (s->zombie != NULL && sim_txn_producer_is_fenced(s->zombie))
        s->zombie = sim_txn_producer_free(s->zombie);
    if (s->current == NULL) {
        if (t->ticks >= s->start_tick)
            start_producer(t, slot, draw(t, TIMEOUT_MS_MIN, TIMEOUT_MS_MAX));
    } else if (sim_txn_producer_is_fenced(s->current)) {
        s->current = sim_txn_producer_free(s->current);
        s->start_tick = t->ticks + 5;
    } else if (!t->calm && draw(t, 1, TROUBLE_TICKS) == 1) {
        trouble(t, slot);
    } else if (t->calm && slot == COPIER) {
        sim_txn_producer_hurry(s->current);
    }
}

static void on_tick(void *arg)
{
    struct sim_txns *t = arg;
    kb_timer_arm(t->timer, TICK_MS);
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        tick_slot(t, slot);
    if (!t->reading && is_finalized(t))
        read_somewhere(t);
    if (++t->ticks % COMPARE_TICKS != 0)
        return;
    sim_txn_watch_compare(t->watch, SIM_CHECK_T11);
    sim_check(t->options.checks, SIM_CHECK_R19, !ensure_topic(t, SIM_TXN_STATE) || is_finalized(t),
              "__transaction_state exists before the cluster has a level");
}

void sim_txns_start(struct sim_txns *t)
{
    if (t != NULL)
        kb_timer_arm(t->timer, TICK_MS);
}

/* ---- after the faults ---- */

static bool await(struct sim_txns *t, bool (*done)(const struct sim_txns *), uint64_t limit_ms,
                  enum sim_check_id id, const char *what)
{
    for (uint64_t ms = 0; ms < limit_ms && !done(t); ms += TICK_MS)
        sim_world_run_for(t->world, TICK_MS);
    return sim_check(t->options.checks, id, done(t), "%s within %llu ms", what,
                     (unsigned long long)limit_ms);
}

static bool did_enough(const struct sim_txns *t)
{
    return sim_txn_check_commits(t->check) >= COMMITS_MIN;
}

static bool all_ended(const struct sim_txns *t)
{
    return sim_txn_check_all_ended(t->check);
}

static bool all_copied(const struct sim_txns *t)
{
    return sim_txn_check_all_copied(t->check) && all_ended(t);
}

static bool is_replicated(const struct sim_txns *t)
{
    return sim_cluster_heal(t->options.cluster)->was_whole && sim_txn_watch_caught_up(t->watch);
}

static bool is_open_in_compacted(const struct sim_txns *t)
{
    int64_t end = sim_txn_check_end(t->check, SIM_TXN_COMPACTED);
    return sim_txn_check_stable(t->check, SIM_TXN_COMPACTED, end) < end;
}

static bool is_holding(const struct sim_txns *t)
{
    return sim_txn_producer_is_holding(t->slots[0].current);
}

/* The replica leaves with the records of a transaction, and without its marker. */
static void keep_replica_away(struct sim_txns *t)
{
    struct sim_cluster *cluster = t->options.cluster;
    uint32_t node = (uint32_t)draw(t, 0, sim_cluster_nodes(cluster) - 1);
    while ((sim_client_partition(t->client, SIM_TXN_COMPACTED)->replicas >> node & 1) == 0)
        node = (node + 1) % sim_cluster_nodes(cluster);
    if (!await(t, is_open_in_compacted, LIMIT_MS, SIM_CHECK_LIVE, "no transaction starts"))
        return;
    sim_cluster_kill(cluster, node, false);
    sim_cluster_healed(cluster); /* restarts the time allowed for recovery */
    sim_world_run_for(t->world, ABSENCE_MS);
    sim_cluster_start(cluster, node);
    sim_cluster_healed(cluster);
}

static bool drain(struct sim_txns *t)
{
    if (!await(t, did_enough, LIMIT_MS, SIM_CHECK_LIVE, "too few transactions commit"))
        return false;
    if (draw(t, 0, 3) == 0)
        keep_replica_away(t);
    for (uint32_t slot = 0; slot < COPIER; slot++)
        retire(&t->slots[slot]);
    sim_world_run_for(t->world, TICK_MS); /* until the retired producers' last requests arrive */
    return await(t, all_ended, TIMEOUT_MS_MAX + OVERDUE_MS, SIM_CHECK_T7,
                 "an abandoned transaction does not end") &&
           await(t, is_replicated, LIMIT_MS, SIM_CHECK_LIVE, "transactions are not replicated") &&
           await(t, all_copied, LIMIT_MS, SIM_CHECK_T13, "the input is not copied");
}

void sim_txns_finish(struct sim_txns *t)
{
    if (t == NULL)
        return;
    t->calm = true;
    t->finished = is_finalized(t) && drain(t);
    if (t->finished) {
        sim_txn_watch_compare(t->watch, SIM_CHECK_T11);
        sim_txn_check_final(t->check);
    }
    sim_world_note(t->world, "transactions: %u commits", sim_txn_check_commits(t->check));
    t->timer = kb_timer_free(t->timer);
    t->client = sim_client_free(t->client);
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        retire(&t->slots[slot]);
}

void sim_txns_before_expiry(struct sim_txns *t)
{
    if (t == NULL || !t->finished)
        return;
    start_producer(t, 0, LONG_TIMEOUT_MS);
    sim_txn_producer_hold(t->slots[0].current);
    (void)await(t, is_holding, LIMIT_MS, SIM_CHECK_LIVE, "no transaction stays open");
}

void sim_txns_after_expiry(struct sim_txns *t)
{
    if (t == NULL || !t->finished)
        return;
    sim_check(t->options.checks, SIM_CHECK_T12, !all_ended(t),
              "an idle transaction ends before its timeout");
    sim_txn_watch_compare(t->watch, SIM_CHECK_T12);
    retire(&t->slots[0]);
}

struct sim_txns *sim_txns_new(struct sim_world *w, const struct sim_txns_options *options)
{
    struct sim_txns *t = kb_new(struct sim_txns);
    t->world = w;
    t->options = *options;
    t->options.client.topics = &sim_txn_topics;
    t->options.client.request_timeout_ms = REQUEST_MS;
    kb_prng_init(&t->prng, sim_world_seed(w) ^ UINT64_C(0x74786e73));
    t->env = sim_env_kb(sim_world_add_env(w, "txns"));
    t->timer = kb_timer_new(t->env, on_tick, t);
    t->check = sim_txn_check_new(options->checks);
    t->watch = sim_txn_watch_new(options->cluster, t->check);
    t->client = sim_client_new(t->env, &t->options.client);
    sim_txn_choose_versions(t->client, draw(t, 0, 1) == 0);
    sim_client_set_version(t->client, KW_API_FIND_COORDINATOR, (int16_t)draw(t, 1, 3));
    return t;
}

struct sim_txns *sim_txns_free(struct sim_txns *t)
{
    if (t == NULL)
        return NULL;
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        retire(&t->slots[slot]);
    t->timer = kb_timer_free(t->timer);
    t->client = sim_client_free(t->client);
    t->watch = sim_txn_watch_free(t->watch);
    t->check = sim_txn_check_free(t->check);
    return kb_free(t);
}
