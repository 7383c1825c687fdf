#include "tests/sim/sim_mover.h"

#include "broker/node/base/state.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "proto/base/prng.h"
#include "proto/kafka/messages.h"
#include "tests/sim/disks/sim_cluster_disks.h"

enum {
    MOVES_EVERY = 5, /* seeds */
    REPLICAS = 3,
    TIMEOUT_MS = 1000,
    QUIET_MS = 2000,   /* how long a request without a response may still take effect */
    CROWDED_EVERY = 3, /* one seed in this many has a crowded disk */
    CROWDED_MS = 4000,
};
/* With these, an endless disk is below the floor for copies, and above that for the trash. */
#define CROWDING_BYTES (UINT64_C(1) << 45)
#define CROWDED_FREE_BYTES (UINT64_C(12) << 30)

struct sim_mover {
    struct sim_cluster *cluster;
    const struct sim_topics *topics;
    struct kb_env *env;
    struct sim_client *client;
    struct kb_timer *tick;
    struct kb_prng prng;
    /* A disk that is almost full at times, so that added replicas wait (rule 9.17); may be NULL. */
    struct sim_disk *crowded;
    bool healing;
    uint64_t busy_ms; /* when something was last left to restore */
    uint64_t choice;  /* of the last partition */
};

static const char *const RATES[] = {META_LEADER_THROTTLED_RATE, META_FOLLOWER_THROTTLED_RATE};
static const char *const LISTS[] = {"leader.replication.throttled.replicas",
                                    "follower.replication.throttled.replicas"};

static uint64_t draw(struct sim_mover *m, uint64_t low, uint64_t high)
{
    return kb_prng_range(&m->prng, low, high);
}

/* NULL if no broker is running. */
static const struct meta_image *newest_image(const struct sim_mover *m)
{
    const struct meta_image *best = NULL;
    for (uint32_t i = 0; i < sim_cluster_nodes(m->cluster); i++) {
        if (!sim_cluster_is_running(m->cluster, i))
            continue;
        const struct meta_image *image = sim_cluster_node(m->cluster, i)->image;
        if (best == NULL || meta_image_last_index(image) > meta_image_last_index(best))
            best = image;
    }
    return best;
}

/* The image shows the outcome. */
static void ignore_response(void *arg, const void *response)
{
}

/* topic NULL: for all brokers. value NULL deletes. */
static void set_config(struct sim_mover *m, const char *topic, const char *name, const char *value)
{
    struct kw_incremental_alter_configs_request_config config = {
        .name = kw_str_of(name), .value = kw_str_of(value), .config_operation = value == NULL};
    struct kw_incremental_alter_configs_request_resource resource = {
        .resource_type = topic != NULL ? META_RESOURCE_TOPIC : META_RESOURCE_BROKER,
        .resource_name = kw_str_of(topic != NULL ? topic : ""),
        .configs = &config,
        .configs_count = 1};
    struct kw_incremental_alter_configs_request rq = {.resources = &resource, .resources_count = 1};
    sim_client_call(m->client, SIM_ANY_BROKER, KW_API_INCREMENTAL_ALTER_CONFIGS, &rq,
                    ignore_response, m);
}

/* To `count` brokers; -1 cancels. While healing, the present replicas come first. */
static void reassign(struct sim_mover *m, const struct meta_partition *p, int32_t count)
{
    int32_t ids[SIM_CLUSTER_NODES_MAX];
    size_t known = p->replicas_count;
    memcpy(ids, p->replicas, known * sizeof(ids[0]));
    for (int32_t id = 1; id <= (int32_t)sim_cluster_nodes(m->cluster); id++) {
        const struct meta_broker *b = meta_image_broker(newest_image(m), id);
        if (b != NULL && !b->controller_only && !meta_ids_contain(ids, known, id))
            ids[known++] = id;
    }
    for (size_t i = 1; i < known && !m->healing; i++) {
        size_t k = draw(m, 0, i);
        int32_t id = ids[i];
        ids[i] = ids[k];
        ids[k] = id;
    }
    struct kw_alter_partition_reassignments_request_partition partition = {
        .partition_index = p->index,
        .replicas = count < 0 ? NULL : ids,
        .replicas_count = count < (int32_t)known ? count : (int32_t)known};
    struct kw_alter_partition_reassignments_request_topic topic = {
        .name = kw_str_of(p->topic->name), .partitions = &partition, .partitions_count = 1};
    struct kw_alter_partition_reassignments_request rq = {.timeout_ms = TIMEOUT_MS,
                                                          .allow_replication_factor_change = true,
                                                          .topics = &topic,
                                                          .topics_count = 1};
    sim_client_call(m->client, SIM_ANY_BROKER, KW_API_ALTER_PARTITION_REASSIGNMENTS, &rq,
                    ignore_response, m);
}

static void disturb(struct sim_mover *m, const struct meta_image *image)
{
    /* A run destroys one disk, so records must be on two even with only two replicas. */
    if (meta_broker_config(image, 1, "min.insync.replicas") == NULL) {
        set_config(m, NULL, "min.insync.replicas", "2");
        return;
    }
    if (draw(m, 0, 1) == 0) /* otherwise the same one again, often before its last step is done */
        m->choice = kb_prng_next(&m->prng);
    const struct meta_topic *t = meta_image_topic_at(image,
                                                     m->choice % meta_image_topics_count(image));
    const struct meta_partition *p = t->partitions[(m->choice >> 32) % t->partitions_count];
    uint64_t dice = draw(m, 0, 9);
    if (dice < 2) {
        char rate[24];
        (void)snprintf(rate, sizeof(rate), "%u", (unsigned)draw(m, 2000, 100000));
        set_config(m, NULL, RATES[dice], rate);
        set_config(m, t->name, LISTS[dice], "*");
    } else {
        reassign(m, p, dice < 5 && meta_partition_moving(p) ? -1 : (int32_t)draw(m, 2, 4));
    }
}

/* False if nothing is left to do. */
static bool restore(struct sim_mover *m, const struct meta_image *image)
{
    bool busy = false;
    for (size_t i = 0; i < 2; i++) {
        if (meta_broker_config(image, 1, RATES[i]) != NULL) {
            set_config(m, NULL, RATES[i], NULL);
            busy = true;
        }
    }
    for (size_t i = 0; i < meta_image_topics_count(image); i++) {
        const struct meta_topic *t = meta_image_topic_at(image, i);
        for (size_t k = 0; k < t->partitions_count; k++) {
            const struct meta_partition *p = t->partitions[k];
            if ((meta_partition_moving(p) ? p->target_count : p->replicas_count) != REPLICAS)
                reassign(m, p, REPLICAS);
            busy = busy || meta_partition_moving(p) || p->replicas_count != REPLICAS;
        }
    }
    return busy;
}

/* image NULL: any disk may hold any partition. */
static void tell_holders(const struct sim_mover *m, const struct meta_image *image)
{
    for (uint32_t i = 0; i < sim_topics_partitions(m->topics); i++) {
        uint32_t topic = 0;
        int32_t index = 0;
        sim_topics_split(m->topics, i, &topic, &index);
        const struct meta_partition *p =
            image != NULL ? meta_image_topic(image, m->topics->topic[topic].name)->partitions[index]
                          : NULL;
        uint32_t nodes = 0;
        for (uint32_t n = 0; n < sim_cluster_nodes(m->cluster); n++) {
            if (p == NULL || meta_partition_replica(p, (int32_t)n + 1) >= 0)
                nodes |= 1U << n;
        }
        sim_replica_check_assign(sim_cluster_replicas(m->cluster), i, nodes);
    }
}

static void crowd(const struct sim_mover *m)
{
    bool crowded = !m->healing && kb_env_now_ms(m->env) / CROWDED_MS % 3 != 0;
    if (m->crowded == NULL)
        return;
    sim_disk_settings(m->crowded)->foreign_bytes = crowded ? CROWDING_BYTES : 0;
    sim_disk_settings(m->crowded)->endless_free_bytes = crowded ? CROWDED_FREE_BYTES : 0;
}

static void on_tick(void *arg)
{
    struct sim_mover *m = arg;
    const struct meta_image *image = newest_image(m);
    bool soon = !m->healing && draw(m, 0, 2) == 0;
    kb_timer_arm(m->tick, soon ? draw(m, 1, 30) : draw(m, 100, 600));
    if (!m->healing)
        crowd(m);
    if (image != NULL && !m->healing)
        disturb(m, image);
    if (image == NULL || !m->healing || restore(m, image))
        m->busy_ms = kb_env_now_ms(m->env);
    else if (kb_env_now_ms(m->env) >= m->busy_ms + QUIET_MS / 2)
        tell_holders(m, image);
}

static bool draw_wanted(struct kb_prng *prng, uint64_t seed)
{
    kb_prng_init(prng, seed ^ UINT64_C(0x7265617373));
    return kb_prng_range(prng, 1, MOVES_EVERY) == 1;
}

bool sim_mover_wanted(uint64_t seed)
{
    struct kb_prng prng;
    return draw_wanted(&prng, seed);
}

struct sim_mover *sim_mover_new(struct sim_world *world, struct sim_cluster *cluster,
                                const struct sim_client_options *client)
{
    struct kb_prng prng;
    if (!draw_wanted(&prng, sim_world_seed(world)))
        return NULL;
    struct sim_mover *m = kb_new(struct sim_mover);
    m->prng = prng;
    m->cluster = cluster;
    if (sim_world_seed(world) % CROWDED_EVERY == 0)
        m->crowded = sim_host_disk(sim_cluster_host(
            cluster, (uint32_t)(sim_world_seed(world) / CROWDED_EVERY % REPLICAS)));
    m->topics = client->topics;
    m->env = sim_env_kb(sim_world_add_env(world, "mover"));
    m->client = sim_client_new(m->env, client);
    sim_client_set_timeout(m->client, TIMEOUT_MS);
    m->tick = kb_timer_new(m->env, on_tick, m);
    kb_timer_arm(m->tick, 1);
    tell_holders(m, NULL);
    return m;
}

struct sim_mover *sim_mover_free(struct sim_mover *m)
{
    if (m == NULL)
        return NULL;
    (void)sim_client_free(m->client);
    (void)kb_timer_free(m->tick);
    return kb_free(m);
}

void sim_mover_heal(struct sim_mover *m)
{
    if (m == NULL)
        return;
    m->healing = true;
    crowd(m);
}

bool sim_mover_settled(const struct sim_mover *m)
{
    return m == NULL || kb_env_now_ms(m->env) >= m->busy_ms + QUIET_MS;
}

static void check_directories(const struct sim_mover *m, const struct meta_partition *p,
                              struct sim_checks *checks)
{
    char *path = kb_asprintf("/data/%s-%d", p->topic->name, p->index);
    for (uint32_t n = 0; n < sim_cluster_nodes(m->cluster); n++) {
        struct sim_dir dir;
        bool exists = sim_disk_dir(sim_cluster_log_disk(m->cluster, n, path), path, false, &dir);
        sim_check(checks, SIM_CHECK_P21, !exists || meta_partition_replica(p, (int32_t)n + 1) >= 0,
                  "node %u still has %s, which has moved away", n + 1, path);
    }
    (void)kb_free(path);
}

void sim_mover_check(const struct sim_mover *m, struct sim_checks *checks)
{
    const struct meta_image *image = m != NULL ? newest_image(m) : NULL;
    for (size_t i = 0; image != NULL && i < meta_image_topics_count(image); i++) {
        const struct meta_topic *t = meta_image_topic_at(image, i);
        for (size_t k = 0; k < t->partitions_count; k++)
            check_directories(m, t->partitions[k], checks);
    }
}
