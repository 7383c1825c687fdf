/* One node of three loses a random set of its files several times, and leads after each loss.
 * Meanwhile a topic is written, trimmed and expires. If the node refuses to start, its operator
 * empties its disk.
 *
 * P16: no replica starts above a record that has neither expired nor been trimmed. P1: the node
 * serves all such records. RETENTION: in the end, all records expire. */
#include "tests/sim/disks/sim_removal_run.h"

#include <stdlib.h>

#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/kafka/batch.h"
#include "proto/kafka/messages.h"
#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/recovery/sim_trash_check.h"
#include "tests/sim/sim_probe.h"
#include "tests/sim/sim_result.h"

#define TOPIC "orders"
#define ROOT "/data"

enum {
    NODES = 3,
    ROUNDS = 4,
    RECORDS_MAX = 32768,
    TICK_MS = 10,
    CALL_MS = 2000,
    RETENTION_MS = 15000,
    LIMIT_MS = 60000,
};

struct client {
    struct run *run;
    struct sim_client *client;
    bool asking;
};

struct run {
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct sim_checks checks;
    struct kb_prng prng;
    struct client writer, admin;
    uint32_t victim; /* the preferred leader */
    bool writing;
    int64_t sending_ms;              /* the timestamp of the batch in flight */
    int64_t timestamps[RECORDS_MAX]; /* by offset; 0: not acknowledged */
    int64_t acked_end;
    int64_t owed; /* the records below have expired, or their deletion was requested */
    int64_t read_offset, read_end;
    uint64_t sent, acked, reads;
};

static uint32_t below(struct run *r, int64_t count)
{
    return (uint32_t)kb_prng_range(&r->prng, 0, (uint64_t)count - 1);
}

static const struct meta_partition *partition_of(const struct run *r)
{
    const struct meta_image *image = sim_trash_newest_image(r->cluster);
    return image != NULL ? meta_topic_partition(meta_image_topic(image, TOPIC), 0) : NULL;
}

/* -1 if the node has no open log. */
static int64_t start_on(const struct run *r, uint32_t i)
{
    const struct node *n = sim_cluster_node(r->cluster, i);
    struct sim_start_probe probe;
    return n != NULL && sim_probe_start(n, TOPIC, 0, &probe) ? probe.start : -1;
}

/* ---- clients ---- */

/* To the leader, or else to any node. */
static void call(struct client *c, int16_t api_key, const void *request, sim_answer_fn *fn)
{
    const struct meta_partition *p = partition_of(c->run);
    int32_t id = p != NULL && p->leader > 0 ? p->leader : (int32_t)below(c->run, NODES) + 1;
    if (c->asking)
        return;
    c->asking = true;
    sim_client_call(c->client, id, api_key, request, fn, c);
}

static void on_any(void *arg, const void *response)
{
    struct client *c = arg;
    c->asking = false;
    if (response == NULL)
        sim_client_refresh(c->client);
}

/* Batches have several records, so that a trim may end inside one. */
static int64_t records_of(int64_t timestamp)
{
    return timestamp / TICK_MS % 3 + 1;
}

static void on_produced(void *arg, const void *response)
{
    struct run *r = ((struct client *)arg)->run;
    const struct kw_produce_response *rs = response;
    on_any(arg, response);
    if (rs == NULL || rs->responses->partition_responses->error_code != KW_NONE)
        return;
    int64_t offset = rs->responses->partition_responses->base_offset;
    sim_check(&r->checks, SIM_CHECK_P1, offset >= r->acked_end, "offset %lld is acknowledged twice",
              (long long)offset);
    r->acked_end = offset + records_of(r->sending_ms);
    KB_ASSERT(r->acked_end < RECORDS_MAX);
    for (; offset < r->acked_end; offset++, r->acked++)
        r->timestamps[offset] = r->sending_ms;
}

static void produce(struct run *r)
{
    struct kw_batch_builder builder;
    struct kb_block *block = NULL;
    r->sending_ms = sim_world_wall_ms(r->world);
    kw_batch_builder_init(&builder);
    for (int64_t i = 0; i < records_of(r->sending_ms); i++, r->sent++)
        (void)kw_batch_builder_add(&builder, r->sending_ms, kw_bytes_of("", 0),
                                   kw_bytes_of("v", 1));
    (void)kw_batch_builder_finish(&builder, &block);
    struct kw_produce_request_partition partition = {
        .records = kw_bytes_of(block->data, block->size)};
    struct kw_produce_request_topic topic = {
        .name = KW_STR(TOPIC), .partition_data = &partition, .partition_data_count = 1};
    struct kw_produce_request rq = {
        .acks = -1, .timeout_ms = CALL_MS / 2, .topic_data = &topic, .topic_data_count = 1};
    call(&r->writer, KW_API_PRODUCE, &rq, on_produced);
    kw_batch_builder_release(&builder);
    (void)kb_block_unref(block);
}

static void trim(struct run *r)
{
    r->owed += below(r, (r->acked_end - r->owed) / 2 + 1);
    struct kw_delete_records_request_partition partition = {.offset = r->owed};
    struct kw_delete_records_request_topic topic = {
        .name = KW_STR(TOPIC), .partitions = &partition, .partitions_count = 1};
    struct kw_delete_records_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 500};
    call(&r->admin, KW_API_DELETE_RECORDS, &rq, on_any);
}

static void on_fetched(void *arg, const void *response)
{
    struct run *r = ((struct client *)arg)->run;
    const struct kw_fetch_response *rs = response;
    struct kw_batches it;
    struct kw_batch b;
    on_any(arg, response);
    if (rs == NULL || rs->responses_count == 0 || rs->responses->partitions->records.size <= 0)
        return;
    struct kw_bytes bytes = rs->responses->partitions->records;
    kw_batches_init(&it, bytes.data, (size_t)bytes.size);
    while (kw_batches_next(&it, &b) == KW_BATCHES_ONE) {
        for (; r->read_offset <= kw_batch_last_offset(&b); r->read_offset++, r->reads++) {
            int64_t acked = r->timestamps[r->read_offset];
            sim_check(&r->checks, SIM_CHECK_P1, acked == 0 || acked == b.max_timestamp,
                      "offset %lld has lost its record", (long long)r->read_offset);
        }
    }
}

/* ---- removing files ---- */

struct removal {
    const char *pattern; /* a part of the name */
    uint32_t percent;    /* of the files that match */
    int64_t base_limit;  /* newer segments keep their files */
};

static void remove_in(struct run *r, const char *dir_path, const struct removal *how)
{
    struct sim_disk *disk = sim_host_disk(sim_cluster_host(r->cluster, r->victim));
    struct sim_dir dir;
    if (!sim_disk_dir(disk, dir_path, false, &dir))
        return;
    for (size_t i = sim_dir_count(&dir); i-- > 0;) {
        struct kb_view bytes;
        const char *name = sim_dir_at(&dir, i).name;
        if (!sim_dir_view(&dir, name, &bytes) || strstr(name, how->pattern) == NULL ||
            strtoll(name, NULL, 10) > how->base_limit || below(r, 100) >= how->percent)
            continue;
        char *path = kb_asprintf("%s/%s", dir_path, name);
        sim_world_note(r->world, "%s of node %u is removed", path, r->victim + 1);
        (void)sim_disk_remove(disk, path);
        (void)kb_free(path);
    }
}

/* Any set can come up. The patterns and the limit favour those that a clean-up script leaves. */
static void remove_files(struct run *r)
{
    static const char *const patterns[] = {"", "", "", "log", "log", ".log", "0", "-", "l"};
    struct removal how = {.pattern = patterns[below(r, sizeof(patterns) / sizeof(patterns[0]))]};
    how.percent = below(r, how.pattern[0] == '\0' ? 8 : 2) == 0 ? 100 : below(r, 100);
    how.base_limit = below(r, 3) == 0 ? INT64_MAX : r->owed + below(r, r->acked_end - r->owed + 1);
    sim_cluster_remove_files(r->cluster, r->victim);
    remove_in(r, ROOT "/" TOPIC "-0", &how);
    if (below(r, 2) == 0)
        remove_in(r, ROOT, &how);
    if (below(r, 4) == 0)
        remove_in(r, ROOT "/__cluster_metadata-0", &how);
}

/* ---- stages ---- */

static void check_starts(struct run *r)
{
    int64_t expired_ms = sim_world_wall_ms(r->world) - RETENTION_MS;
    while (r->owed < r->acked_end && r->timestamps[r->owed] <= expired_ms)
        r->owed++;
    for (uint32_t i = 0; i < NODES && r->owed < r->acked_end; i++)
        sim_check(&r->checks, SIM_CHECK_P16, start_on(r, i) <= r->owed,
                  "node %u starts at %lld, but must keep offset %lld", i + 1,
                  (long long)start_on(r, i), (long long)r->owed);
}

static void run_for(struct run *r, int64_t duration_ms)
{
    for (int64_t ms = 0; ms < duration_ms; ms += TICK_MS) {
        if (r->writing && !r->writer.asking && below(r, 8) == 0)
            produce(r);
        sim_world_run_for(r->world, TICK_MS);
        check_starts(r);
    }
}

static bool await(struct run *r, bool (*is_done)(struct run *), int64_t limit_ms,
                  enum sim_check_id id, const char *what)
{
    bool done = false;
    for (int64_t ms = 0; ms < limit_ms && !(done = is_done(r)); ms += 100)
        run_for(r, 100);
    sim_world_note(r->world, "waited until %s", what);
    return sim_check(&r->checks, id, done, "not in time: %s", what);
}

static bool is_whole(struct run *r)
{
    bool whole = partition_of(r) != NULL && partition_of(r)->isr_count == NODES;
    for (uint32_t i = 0; i < NODES; i++)
        whole &= sim_cluster_is_member(r->cluster, i);
    return whole;
}

static bool is_created(struct run *r)
{
    char *retention = kb_asprintf("%d", RETENTION_MS);
    struct kw_create_topics_request_config configs[] = {
        {KW_STR("retention.ms"), kw_str_of(retention)},
        {KW_STR("file.delete.delay.ms"), KW_STR("500")},
        {KW_STR("segment.ms"), KW_STR("1500")}};
    struct kw_create_topics_request_topic topic = {.name = KW_STR(TOPIC),
                                                   .num_partitions = 1,
                                                   .replication_factor = NODES,
                                                   .configs = configs,
                                                   .configs_count = 3};
    struct kw_create_topics_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 1000};
    if (partition_of(r) == NULL)
        call(&r->admin, KW_API_CREATE_TOPICS, &rq, on_any);
    (void)kb_free(retention);
    return is_whole(r);
}

static bool victim_leads(struct run *r)
{
    struct kw_elect_leaders_request rq = {.topic_partitions_count = -1, .timeout_ms = 500};
    if (sim_cluster_env(r->cluster, r->victim) == NULL) {
        sim_cluster_replace_disk(r->cluster, r->victim, NULL);
        sim_cluster_start(r->cluster, r->victim);
    }
    if (is_whole(r) && partition_of(r)->leader == (int32_t)r->victim + 1)
        return true;
    call(&r->admin, KW_API_ELECT_LEADERS, &rq, on_any);
    return false;
}

static bool is_read(struct run *r)
{
    struct kw_fetch_request_partition partition;
    struct kw_fetch_request_topic topic = {
        .topic = KW_STR(TOPIC), .partitions = &partition, .partitions_count = 1};
    struct kw_fetch_request rq;
    if (r->admin.asking || !victim_leads(r))
        return false;
    r->read_offset = r->read_offset > r->owed ? r->read_offset : r->owed;
    if (r->read_offset >= r->read_end)
        return true;
    kw_fetch_request_partition_init(&partition);
    kw_fetch_request_init(&rq);
    partition.fetch_offset = r->read_offset;
    partition.partition_max_bytes = 1 << 20;
    rq.topics = &topic;
    rq.topics_count = 1;
    call(&r->admin, KW_API_FETCH, &rq, on_fetched);
    return false;
}

static bool has_expired(struct run *r)
{
    bool expired = true;
    for (uint32_t i = 0; i < NODES; i++)
        expired &= start_on(r, i) >= r->acked_end;
    return expired;
}

static void stop(struct run *r, uint32_t i, enum sim_restart how)
{
    if (how != SIM_RESTART_STOP || !sim_cluster_stop(r->cluster, i))
        sim_cluster_kill(r->cluster, i, how == SIM_RESTART_POWER);
}

static void await_down(struct run *r, uint32_t i)
{
    while (sim_cluster_env(r->cluster, i) != NULL)
        run_for(r, TICK_MS);
}

/* If the others restart too, the victim may lead before it has ever followed. */
static bool lose_files(struct run *r)
{
    run_for(r, 3000 + below(r, 5000));
    if (below(r, 2) == 0)
        trim(r);
    run_for(r, below(r, 1500));
    bool all = below(r, 2) == 0;
    enum sim_restart how = (enum sim_restart)below(r, 3);
    for (uint32_t i = 0; i < NODES; i++) {
        if (all || i == r->victim)
            stop(r, i, how);
    }
    for (uint32_t i = 0; i < NODES; i++)
        await_down(r, all ? i : r->victim);
    remove_files(r);
    for (uint32_t i = 0; i < NODES; i++) {
        sim_cluster_start(r->cluster, (r->victim + i) % NODES);
        run_for(r, below(r, 300));
        if (i == 0 && below(r, 4) == 0) /* the next start must find the loss again */
            sim_cluster_restart(r->cluster, r->victim, (enum sim_restart)below(r, 2));
    }
    run_for(r, 100);
    r->read_offset = 0;
    r->read_end = r->acked_end;
    return await(r, victim_leads, LIMIT_MS, SIM_CHECK_LIVE, "the node leads") &&
           await(r, is_read, RETENTION_MS / 2, SIM_CHECK_P1, "the node serves all records");
}

static void run_stages(struct run *r)
{
    if (!await(r, is_created, LIMIT_MS, SIM_CHECK_LIVE, "the topic is created"))
        return;
    r->victim = (uint32_t)partition_of(r)->replicas[0] - 1;
    r->writing = true;
    for (int i = 0; i < ROUNDS; i++) {
        if (!lose_files(r))
            return;
    }
    r->writing = false;
    sim_check(&r->checks, SIM_CHECK_RUN, r->reads > 0, "nothing was read");
    (void)await(r, has_expired, LIMIT_MS, SIM_CHECK_RETENTION, "all records expire");
}

/* ---- life ---- */

static const struct sim_topics no_topics = {.count = 0};

static void open_client(struct run *r, struct client *c, struct kb_env *env)
{
    static const char *const hosts[] = {"node1", "node2", "node3"};
    const struct sim_client_options options = {.topics = &no_topics,
                                               .bootstrap = hosts,
                                               .bootstrap_count = NODES,
                                               .port = SIM_CLUSTER_PORT,
                                               .request_timeout_ms = CALL_MS};
    *c = (struct client){.run = r, .client = sim_client_new(env, &options)};
    sim_client_set_version(c->client, KW_API_PRODUCE, 9);
    sim_client_set_version(c->client, KW_API_FETCH, 12);
    sim_client_refresh(c->client);
}

void sim_removal_run(const struct sim_run_options *options, struct sim_result *ret)
{
    struct run *r = kb_new(struct run);
    struct sim_story story = {0};
    const struct sim_cluster_options cluster = {.checks = &r->checks,
                                                .topics = &no_topics,
                                                .nodes = NODES,
                                                .apis = options->apis,
                                                .apis_count = options->apis_count,
                                                .right_clocks = true};
    r->world = sim_world_new(options->seed);
    sim_story_begin(&story, r->world, options);
    sim_story_watch(&story, &r->checks);
    kb_prng_init(&r->prng, options->seed);
    r->cluster = sim_cluster_new(r->world, &cluster);
    struct kb_env *env = sim_env_kb(sim_world_add_env(r->world, "clients"));
    open_client(r, &r->writer, env);
    open_client(r, &r->admin, env);
    run_stages(r);
    sim_result_add_world(ret, r->world);
    sim_result_add_cluster(ret, r->cluster);
    ret->nodes = ret->voters = NODES;
    ret->sent = r->sent;
    ret->acked = r->acked;
    ret->reads = r->reads;
    ret->hash = sim_world_trace_hash(r->world);
    (void)sim_client_free(r->writer.client);
    (void)sim_client_free(r->admin.client);
    (void)sim_cluster_free(r->cluster);
    (void)sim_world_free(r->world);
    sim_result_add_checks(ret, &r->checks, "");
    sim_story_end(&story);
    (void)kb_free(r);
}
