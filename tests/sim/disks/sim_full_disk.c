#include "tests/sim/disks/sim_full_disk.h"

#include "broker/node/base/state.h"
#include "broker/node/partition/partition.h"
#include "broker/node/partition/query.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/base/prng.h"
#include "proto/kafka/batch.h"
#include "proto/kafka/messages.h"
#include "tests/sim/disks/sim_dirs_probe.h"
#include "tests/sim/disks/sim_mounts.h"

#define RESERVE_PATH "/data/kvorum.reserve"
#define FOREIGN_BYTES (UINT64_C(1) << 44) /* makes even an endless disk almost full */

enum {
    EVERY_SEEDS = 4,
    ALMOST_FULL_SEEDS = 8,
    EARLY_BYTES = 200 << 10,   /* in one segment of an almost full disk */
    RESERVE_BYTES = 256 << 10, /* the reserve's margin holds the metadata of this phase */
    ROOM_BYTES = 800 << 10,    /* of each disk before the fill, at least */
    ROOM_SPREAD_BYTES = 100 << 10,
    VALUE_BYTES_MAX = 24 << 10,
    REPLICAS = 3,
    STEP_MS = 50,
    CALL_MS = 500,
    REFUSED_MS = 1500, /* without an acknowledgement: the disks are full */
    LIMIT_MS = 10000,
    SETUP_LIMIT_MS = 20000,
};
enum topic { BALLAST, PROBE };
enum remedy { REMEDY_DELETE, REMEDY_RETENTION_MS, REMEDY_RETENTION_BYTES };

struct sim_full_disk {
    struct sim_checks *checks;
    struct sim_cluster *cluster;
    struct sim_world *world;
    struct kb_prng prng;
    bool fills, almost_full;
    uint64_t reserve_bytes;
    struct place {
        struct sim_disk *disk;
        uint32_t node, number;
    } disks[SIM_CLUSTER_NODES_MAX * SIM_HOST_DISKS_MAX];
    size_t disks_count;
    struct sim_topics topics;
    struct sim_client *client;
    bool answered;
    int16_t error; /* of the last call; -1: it was lost */
};

struct sim_full_disk *sim_full_disk_new(uint64_t seed, struct sim_checks *checks)
{
    struct sim_full_disk *f = kb_new(struct sim_full_disk);
    f->checks = checks;
    kb_prng_init(&f->prng, seed ^ UINT64_C(0x66756c6c));
    f->fills = kb_prng_below(&f->prng, EVERY_SEEDS) == 0;
    f->almost_full = kb_prng_below(&f->prng, ALMOST_FULL_SEEDS) == 0;
    return f;
}

struct sim_full_disk *sim_full_disk_free(struct sim_full_disk *f)
{
    return kb_free(f);
}

void sim_full_disk_configure(struct sim_full_disk *f, struct node_config *config)
{
    if (f->fills)
        config->reserve_bytes = RESERVE_BYTES;
    f->reserve_bytes = config->reserve_bytes;
}

/* ---- P30 ---- */

static bool has_reserve(struct sim_disk *d)
{
    struct kb_view view;
    return sim_disk_view(d, RESERVE_PATH, false, &view) == 0;
}

/* Half of the margin, because a new log writes its small files after it has looked. */
static void on_segment_allocated(void *arg, struct sim_disk *d)
{
    const struct sim_full_disk *f = arg;
    uint64_t capacity = sim_disk_settings(d)->capacity_bytes;
    uint64_t used = sim_disk_used_bytes(d);
    uint64_t reserve = f->reserve_bytes < capacity / 4 ? f->reserve_bytes : capacity / 4;
    uint64_t kept = reserve / 8 + (has_reserve(d) ? 0 : reserve);
    if (capacity != 0)
        sim_check(f->checks, SIM_CHECK_P30, used + kept <= capacity,
                  "records take space although %llu of %llu bytes are used and %llu must stay free",
                  (unsigned long long)used, (unsigned long long)capacity, (unsigned long long)kept);
}

void sim_full_disk_watch(struct sim_full_disk *f, struct sim_cluster *cluster)
{
    f->cluster = cluster;
    for (uint32_t i = 0; i < sim_cluster_nodes(cluster); i++) {
        struct sim_host *host = sim_cluster_host(cluster, i);
        for (uint32_t number = 0; number < sim_host_disks(host); number++) {
            struct sim_disk *d = sim_host_disk_at(host, number);
            f->disks[f->disks_count++] = (struct place){d, i, number};
            sim_disk_settings(d)->foreign_bytes = f->almost_full ? FOREIGN_BYTES : 0;
            sim_disk_settings(d)->on_segment_allocated = on_segment_allocated;
            sim_disk_settings(d)->on_segment_allocated_arg = f;
        }
    }
}

/* ---- requests ---- */

static uint64_t now_ms(const struct sim_full_disk *f)
{
    return sim_world_now_us(f->world) / 1000;
}

static void answer(void *arg, int16_t error)
{
    struct sim_full_disk *f = arg;
    f->answered = true;
    f->error = error;
}

/* Sends the request and waits. Returns its error. */
static int16_t call(struct sim_full_disk *f, int32_t broker, int16_t api_key, const void *request,
                    sim_answer_fn *fn)
{
    f->answered = false;
    sim_client_call(f->client, broker, api_key, request, fn, f);
    (void)sim_world_run_until_flag(f->world, &f->answered, LIMIT_MS);
    KB_ASSERT(f->answered);
    if (f->error != KW_NONE) {
        sim_client_refresh(f->client);
        sim_world_run_for(f->world, STEP_MS);
    }
    return f->error;
}

static void take_created(void *arg, const void *response)
{
    const struct kw_create_topics_response *r = response;
    answer(arg, r != NULL ? r->topics[0].error_code : -1);
}

static bool create(struct sim_full_disk *f, enum topic topic)
{
    struct kw_create_topics_request rq;
    struct kw_create_topics_request_config config = {.name = KW_STR("retention.ms"),
                                                     .value = KW_STR("-1")};
    struct kw_create_topics_request_topic t = {.name = kw_str_of(f->topics.topic[topic].name),
                                               .num_partitions = f->topics.topic[topic].partitions,
                                               .replication_factor = REPLICAS,
                                               .configs = &config,
                                               .configs_count = 1};
    kw_create_topics_request_init(&rq);
    rq.timeout_ms = CALL_MS;
    rq.topics = &t;
    rq.topics_count = 1;
    int16_t error = call(f, SIM_ANY_BROKER, KW_API_CREATE_TOPICS, &rq, take_created);
    return error == KW_NONE || error == KW_TOPIC_ALREADY_EXISTS;
}

static void take_produced(void *arg, const void *response)
{
    const struct kw_produce_response *r = response;
    answer(arg, r != NULL ? r->responses[0].partition_responses[0].error_code : -1);
}

/* The record is old by any host's clock. */
static bool produce(struct sim_full_disk *f, uint32_t partition, int16_t acks, size_t size)
{
    static const uint8_t value[VALUE_BYTES_MAX];
    struct kw_batch_builder builder;
    struct kb_block *batch = NULL;
    struct kw_produce_request rq;
    struct kw_produce_request_partition p = {0};
    uint32_t topic = 0;
    kw_batch_builder_init(&builder);
    int r = kw_batch_builder_add(&builder, 1000, kw_bytes_of("k", 1), kw_bytes_of(value, size));
    if (r == 0)
        r = kw_batch_builder_finish(&builder, &batch);
    KB_ASSERT(r == 0);
    kw_batch_builder_release(&builder);
    sim_topics_split(&f->topics, partition, &topic, &p.index);
    p.records = kw_bytes_of(batch->data, batch->size);
    struct kw_produce_request_topic t = {.name = kw_str_of(f->topics.topic[topic].name),
                                         .partition_data = &p,
                                         .partition_data_count = 1};
    kw_produce_request_init(&rq);
    rq.acks = acks;
    rq.timeout_ms = CALL_MS;
    rq.topic_data = &t;
    rq.topic_data_count = 1;
    int16_t error = call(f, sim_client_partition(f->client, partition)->leader, KW_API_PRODUCE, &rq,
                         take_produced);
    (void)kb_block_unref(batch);
    return error == KW_NONE;
}

static void take_deleted(void *arg, const void *response)
{
    const struct kw_delete_topics_response *r = response;
    answer(arg, r != NULL ? r->responses[0].error_code : -1);
}

static bool delete_ballast(struct sim_full_disk *f)
{
    struct kw_delete_topics_request rq;
    struct kw_delete_topics_request_topic t = {.name = kw_str_of(f->topics.topic[BALLAST].name)};
    kw_delete_topics_request_init(&rq);
    rq.timeout_ms = CALL_MS;
    rq.topics = &t;
    rq.topics_count = 1;
    int16_t error = call(f, SIM_ANY_BROKER, KW_API_DELETE_TOPICS, &rq, take_deleted);
    return error == KW_NONE || error == KW_UNKNOWN_TOPIC_OR_PARTITION;
}

static void take_altered(void *arg, const void *response)
{
    const struct kw_incremental_alter_configs_response *r = response;
    answer(arg, r != NULL ? r->responses[0].error_code : -1);
}

static bool set_config(struct sim_full_disk *f, const char *name, const char *value)
{
    struct kw_incremental_alter_configs_request_config config = {.name = kw_str_of(name),
                                                                 .value = kw_str_of(value)};
    struct kw_incremental_alter_configs_request_resource resource = {
        .resource_type = 2,
        .resource_name = kw_str_of(f->topics.topic[BALLAST].name),
        .configs = &config,
        .configs_count = 1};
    struct kw_incremental_alter_configs_request rq = {.resources = &resource, .resources_count = 1};
    return call(f, SIM_ANY_BROKER, KW_API_INCREMENTAL_ALTER_CONFIGS, &rq, take_altered) == KW_NONE;
}

/* ---- P31 ---- */

static bool all_running(void *arg)
{
    const struct sim_full_disk *f = arg;
    for (uint32_t i = 0; i < sim_cluster_nodes(f->cluster); i++) {
        if (!sim_cluster_is_running(f->cluster, i))
            return false;
    }
    return true;
}

static uint32_t count_full(const struct sim_full_disk *f)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < sim_cluster_nodes(f->cluster); i++) {
        const struct node *n = sim_cluster_node(f->cluster, i);
        count += n == NULL || sim_dirs_any_full(n);
    }
    return count;
}

static bool takes_writes(struct sim_full_disk *f, uint32_t first_partition)
{
    bool taken = true;
    for (uint32_t p = first_partition; p < sim_topics_partitions(&f->topics) && taken; p++)
        taken = produce(f, p, -1, 1);
    return taken;
}

/* With acks=1 the last leader gets records that never commit. */
static void fill(struct sim_full_disk *f)
{
    int16_t acks = kb_prng_below(&f->prng, 2) == 0 ? 1 : -1;
    uint64_t until_ms = now_ms(f) + REFUSED_MS;
    while (now_ms(f) < until_ms) {
        uint64_t partition = kb_prng_below(&f->prng, (uint64_t)f->topics.topic[BALLAST].partitions);
        if (produce(f, (uint32_t)partition, acks, kb_prng_range(&f->prng, 4096, VALUE_BYTES_MAX)))
            until_ms = now_ms(f) + REFUSED_MS;
    }
}

/* Another program takes the margin, so that the reserve has to be released. */
static void take_margins(struct sim_full_disk *f)
{
    for (const struct place *p = f->disks; p < f->disks + f->disks_count; p++) {
        if (sim_dirs_is_full(sim_cluster_node(f->cluster, p->node), p->number) &&
            has_reserve(p->disk))
            sim_disk_settings(p->disk)->capacity_bytes = sim_disk_used_bytes(p->disk);
    }
}

static bool crash_and_join(struct sim_full_disk *f)
{
    for (uint32_t i = 0; i < sim_cluster_nodes(f->cluster); i++) {
        uint64_t fate = kb_prng_below(&f->prng, 3);
        if (fate != 0)
            sim_cluster_kill(f->cluster, i, fate == 1);
    }
    sim_world_run_for(f->world, STEP_MS);
    for (uint32_t i = 0; i < sim_cluster_nodes(f->cluster); i++)
        sim_cluster_start(f->cluster, i);
    return sim_check(f->checks, SIM_CHECK_P31,
                     sim_world_run_until(f->world, all_running, f, LIMIT_MS),
                     "a node on a full disk has not joined %d ms after its start", LIMIT_MS);
}

static bool apply(struct sim_full_disk *f, enum remedy remedy)
{
    if (remedy == REMEDY_DELETE)
        return delete_ballast(f);
    return remedy == REMEDY_RETENTION_MS ? set_config(f, "retention.ms", "1000")
                                         : set_config(f, "retention.bytes", "20000");
}

static void free_space(struct sim_full_disk *f)
{
    static const char *const names[] = {"the deletion", "retention.ms", "retention.bytes"};
    enum remedy remedy = (enum remedy)kb_prng_below(&f->prng, 3);
    uint32_t first = remedy == REMEDY_DELETE ? (uint32_t)f->topics.topic[BALLAST].partitions : 0;
    uint32_t full = count_full(f);
    uint64_t began_ms = now_ms(f);
    bool applied = false;
    bool restored = false;
    while (!restored && now_ms(f) < began_ms + LIMIT_MS) {
        applied = applied || apply(f, remedy);
        sim_world_run_for(f->world, STEP_MS);
        restored = applied && count_full(f) == 0 && takes_writes(f, first);
    }
    sim_world_note(f->world, "full disks: %u; %s frees them in %llu ms", full, names[remedy],
                   (unsigned long long)(now_ms(f) - began_ms));
    sim_check(f->checks, SIM_CHECK_P31, restored,
              "%d ms after %s, %u disks are full and the last request got error %d", LIMIT_MS,
              names[remedy], count_full(f), f->error);
}

static uint64_t largest_ballast(const struct sim_full_disk *f)
{
    uint64_t largest = 0;
    for (uint32_t i = 0; i < sim_cluster_nodes(f->cluster); i++) {
        struct node *n = sim_cluster_node(f->cluster, i);
        const struct node_partition *p =
            n != NULL ? node_partition_find_named(n, kw_str_of(f->topics.topic[BALLAST].name), 0)
                      : NULL;
        if (p != NULL && node_partition_is_open(p) &&
            log_size_bytes(node_partition_log(p)) > largest)
            largest = log_size_bytes(node_partition_log(p));
    }
    return largest;
}

static void set_foreign_bytes(struct sim_full_disk *f, uint64_t bytes)
{
    for (size_t i = 0; i < f->disks_count; i++)
        sim_disk_settings(f->disks[i].disk)->foreign_bytes = bytes;
}

static bool free_early(struct sim_full_disk *f)
{
    uint64_t until_ms = now_ms(f) + SETUP_LIMIT_MS;
    while (largest_ballast(f) < EARLY_BYTES && now_ms(f) < until_ms)
        (void)produce(f, 0, -1, VALUE_BYTES_MAX / 2);
    set_foreign_bytes(f, FOREIGN_BYTES);
    bool applied = false;
    bool freed = false;
    for (until_ms = now_ms(f) + LIMIT_MS; !freed && now_ms(f) < until_ms;) {
        applied = applied || apply(f, REMEDY_RETENTION_BYTES);
        sim_world_run_for(f->world, STEP_MS);
        freed = applied && largest_ballast(f) < EARLY_BYTES / 4;
    }
    set_foreign_bytes(f, 0);
    while (freed && !set_config(f, "retention.bytes", "-1") &&
           now_ms(f) < until_ms + SETUP_LIMIT_MS)
        continue;
    sim_world_run_for(f->world, CALL_MS); /* until all brokers have that */
    return sim_check(f->checks, SIM_CHECK_P31, freed,
                     "%d ms after retention.bytes, an almost full disk keeps %llu bytes", LIMIT_MS,
                     (unsigned long long)largest_ballast(f));
}

static bool prepare(struct sim_full_disk *f)
{
    uint64_t until_ms = now_ms(f) + SETUP_LIMIT_MS;
    bool ready = false;
    while (!ready && now_ms(f) < until_ms)
        ready = create(f, BALLAST) && create(f, PROBE) && takes_writes(f, 0);
    if (ready && !free_early(f))
        return false;
    set_foreign_bytes(f, 0);
    for (size_t i = 0; i < f->disks_count; i++)
        sim_disk_settings(f->disks[i].disk)->capacity_bytes =
            sim_disk_used_bytes(f->disks[i].disk) + ROOM_BYTES +
            kb_prng_below(&f->prng, ROOM_SPREAD_BYTES);
    return sim_check(f->checks, SIM_CHECK_LIVE, ready && all_running(f),
                     "the topics that fill the disks take no records");
}

static bool fill_and_crash(struct sim_full_disk *f)
{
    uint64_t crashes = kb_prng_below(&f->prng, 3);
    fill(f);
    bool ok = sim_check(f->checks, SIM_CHECK_RUN, count_full(f) > 0 && all_running(f),
                        "writes have stopped, but no disk is full or a node is not running");
    if (ok && kb_prng_below(&f->prng, 2) == 0)
        take_margins(f);
    for (; ok && crashes > 0; crashes--) {
        ok = crash_and_join(f);
        fill(f);
    }
    return ok && sim_check(f->checks, SIM_CHECK_P31, all_running(f), "a full node has stopped");
}

void sim_full_disk_run(struct sim_full_disk *f, struct sim_world *world,
                       const struct sim_client_options *client)
{
    struct sim_client_options options = *client;
    if (!f->fills)
        return;
    f->world = world;
    f->topics = (struct sim_topics){.topic = {{"ballast", 1}, {"probe", 1}}, .count = 2};
    /* With more brokers, a second partition would fill some disks with a part of their space. */
    if (sim_cluster_brokers(f->cluster) == REPLICAS)
        f->topics.topic[BALLAST].partitions = (int32_t)kb_prng_range(&f->prng, 1, 2);
    options.topics = &f->topics;
    options.request_timeout_ms = UINT64_C(2) * CALL_MS;
    f->client = sim_client_new(sim_env_kb(sim_world_add_env(world, "filler")), &options);
    sim_client_set_version(f->client, KW_API_PRODUCE, 9);
    sim_client_set_version(f->client, KW_API_DELETE_TOPICS, 6);
    sim_cluster_faults_resume(f->cluster);
    if (prepare(f) && fill_and_crash(f))
        free_space(f);
    for (size_t i = 0; i < f->disks_count; i++)
        sim_disk_settings(f->disks[i].disk)->capacity_bytes = 0;
    f->client = sim_client_free(f->client);
}
