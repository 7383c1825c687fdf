/* One node of three has a wrong clock or wrong defaults. It leads a topic that follows the
 * defaults, and goes through the other faults. Then it is corrected, and all clocks jump together.
 *
 * P16: by the world's clock, no replica ever loses a record within the majority's retention.
 * Expired records go on all replicas, and the notices name the right nodes. */
#include "tests/sim/outlier/sim_outlier_run.h"

#include "broker/node/base/notices.h"
#include "broker/node/base/state.h"
#include "broker/node/partition/partition.h"
#include "broker/node/partition/query.h"
#include "tests/sim/recovery/sim_trash_check.h"
#include "tests/sim/sim_result.h"

#define TOPIC "aging"

enum {
    NODES = 3,
    RECORDS_MAX = 32768,
    TICK_MS = 20,
    CALL_MS = 3000,
    TOLERANCE_MS = 5000, /* of append times (rule 19.4) */
    FAULTS_MS = 12000,
    LIMIT_MS = 40000,
    HOUR_MS = 3600000,
    SKEW_HOURS_MAX = 100,
};

static const struct mistake {
    int clock_sign;
    const char *key, *value;
} mistakes[] = {
    {.clock_sign = 1},
    {.clock_sign = -1},
    {.clock_sign = -1, .key = "retention.ms", .value = "-1"},
    {.key = "retention.ms", .value = "100"},
    {.key = "retention.bytes", .value = "1"},
    {.key = "cleanup.policy", .value = "compact"},
};

struct run {
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct sim_checks checks;
    struct kb_prng prng;
    struct sim_client *client;
    const struct mistake *mistake; /* NULL: none yet */
    uint32_t outlier;
    int64_t skew_ms; /* of the outlier */
    int64_t jump_ms; /* of all clocks */
    int64_t retention_ms;
    bool append_times, asking, keeps_nodes_up;
    int64_t sending_ms;           /* of the record in flight */
    int64_t sent_ms[RECORDS_MAX]; /* by offset; 0: not acknowledged */
    int64_t acked_end, checked_end, awaited_start;
    uint64_t sent, acked;
};

static uint32_t below(struct run *r, uint64_t count)
{
    return (uint32_t)kb_prng_range(&r->prng, 0, count - 1);
}

static const struct meta_partition *partition_of(const struct run *r)
{
    const struct meta_image *image = sim_trash_newest_image(r->cluster);
    return image != NULL ? meta_topic_partition(meta_image_topic(image, TOPIC), 0) : NULL;
}

/* NULL unless it is open. */
static const struct node_partition *replica_at(const struct run *r, uint32_t node)
{
    struct node *n = sim_cluster_node(r->cluster, node);
    struct node_partition *p = n != NULL ? node_partition_find_named(n, KW_STR(TOPIC), 0) : NULL;
    return node_partition_is_open(p) ? p : NULL;
}

static void add_default(struct node_config *c, const char *key, char *value)
{
    c->topic_defaults = kb_realloc(c->topic_defaults,
                                   (c->topic_defaults_count + 1) * sizeof(c->topic_defaults[0]));
    c->topic_defaults[c->topic_defaults_count].name = kb_strdup(key);
    c->topic_defaults[c->topic_defaults_count++].value = value;
}

/* Of two equal keys, the first counts. */
static void adjust(void *arg, uint32_t node, struct node_config *c)
{
    const struct run *r = arg;
    if (r->mistake != NULL && node == r->outlier) {
        sim_host_set_clock_skew(sim_cluster_host(r->cluster, node), r->skew_ms);
        if (r->mistake->key != NULL)
            add_default(c, r->mistake->key, kb_strdup(r->mistake->value));
    }
    add_default(c, "retention.ms", kb_asprintf("%lld", (long long)r->retention_ms));
}

/* ---- the client ---- */

static void call(struct run *r, int16_t api_key, const void *request, sim_answer_fn *fn)
{
    const struct meta_partition *p = partition_of(r);
    int32_t id = p != NULL && p->leader > 0 ? p->leader : (int32_t)below(r, NODES) + 1;
    r->asking = true;
    sim_client_call(r->client, id, api_key, request, fn, r);
}

static void on_any(void *arg, const void *response)
{
    struct run *r = arg;
    r->asking = false;
    if (response == NULL)
        sim_client_refresh(r->client);
}

static void on_produced(void *arg, const void *response)
{
    struct run *r = arg;
    const struct kw_produce_response *rs = response;
    on_any(r, response);
    if (rs == NULL || rs->responses->partition_responses->error_code != KW_NONE)
        return;
    int64_t offset = rs->responses->partition_responses->base_offset;
    KB_ASSERT(offset < RECORDS_MAX);
    r->sent_ms[offset] = r->sending_ms;
    r->acked_end = offset + 1;
    r->acked++;
}

static void produce(struct run *r)
{
    struct kw_batch_builder builder;
    struct kb_block *block = NULL;
    r->sending_ms = sim_world_wall_ms(r->world);
    r->sent++;
    kw_batch_builder_init(&builder);
    (void)kw_batch_builder_add(&builder, r->sending_ms + r->jump_ms, kw_bytes_of("k", 1),
                               kw_bytes_of("v", 1));
    (void)kw_batch_builder_finish(&builder, &block);
    struct kw_produce_request_partition partition = {
        .records = kw_bytes_of(block->data, block->size)};
    struct kw_produce_request_topic topic = {
        .name = KW_STR(TOPIC), .partition_data = &partition, .partition_data_count = 1};
    struct kw_produce_request rq = {
        .acks = -1, .timeout_ms = CALL_MS / 2, .topic_data = &topic, .topic_data_count = 1};
    call(r, KW_API_PRODUCE, &rq, on_produced);
    kw_batch_builder_release(&builder);
    (void)kb_block_unref(block);
}

/* ---- checks ---- */

static void check_replica(struct run *r, uint32_t node)
{
    const struct node_partition *p = replica_at(r, node);
    if (p == NULL)
        return;
    sim_check(&r->checks, SIM_CHECK_P16,
              node_partition_cleaner_offset(p) <= node_partition_local_start(p),
              "node%u has compacted the topic", node + 1);
    for (; r->checked_end < node_partition_local_start(p); r->checked_end++) {
        int64_t age_ms = sim_world_wall_ms(r->world) - r->sent_ms[r->checked_end];
        sim_check(&r->checks, SIM_CHECK_P16,
                  age_ms >= r->retention_ms - (r->append_times ? TOLERANCE_MS : 0),
                  "node%u has deleted offset %lld after %lld of %lld ms", node + 1,
                  (long long)r->checked_end, (long long)age_ms, (long long)r->retention_ms);
    }
}

static bool has_expired(struct run *r)
{
    bool expired = true;
    for (uint32_t i = 0; i < NODES; i++)
        expired &= replica_at(r, i) != NULL &&
                   node_partition_local_start(replica_at(r, i)) >= r->awaited_start;
    return expired;
}

static bool has_right_notices(struct run *r)
{
    bool right = true;
    for (uint32_t i = 0; i < NODES; i++) {
        const struct node *n = sim_cluster_node(r->cluster, i);
        const struct node_notice *notice = n != NULL ? n->notices : NULL;
        while (notice != NULL && strcmp(notice->key, "clock") != 0)
            notice = notice->next;
        right &= (notice != NULL) == (r->jump_ms != 0 || (i == r->outlier && r->skew_ms != 0));
    }
    return right;
}

/* ---- stages ---- */

static void run_for(struct run *r, int64_t duration_ms)
{
    for (int64_t ms = 0; ms < duration_ms; ms += TICK_MS) {
        for (uint32_t i = 0; i < NODES && r->keeps_nodes_up; i++)
            sim_cluster_start(r->cluster, i);
        if (partition_of(r) != NULL && !r->asking && below(r, 6) == 0)
            produce(r);
        sim_world_run_for(r->world, TICK_MS);
        for (uint32_t i = 0; i < NODES; i++)
            check_replica(r, i);
    }
}

static bool await(struct run *r, bool (*is_done)(struct run *), const char *what)
{
    bool done = false;
    for (uint64_t ms = 0; ms < LIMIT_MS && !(done = is_done(r)); ms += 100)
        run_for(r, 100);
    sim_world_note(r->world, "waited until %s", what);
    return sim_check(&r->checks, SIM_CHECK_LIVE, done, "not in time: %s", what);
}

static bool outlier_leads(struct run *r)
{
    const struct meta_partition *p = partition_of(r);
    const struct kw_elect_leaders_request rq = {.topic_partitions_count = -1, .timeout_ms = 1000};
    bool whole = p != NULL && p->isr_count == NODES;
    for (uint32_t i = 0; i < NODES; i++)
        whole &= sim_cluster_is_member(r->cluster, i);
    bool leads = whole && p->leader == (int32_t)r->outlier + 1;
    if (whole && !leads && !r->asking)
        call(r, KW_API_ELECT_LEADERS, &rq, on_any);
    return leads;
}

static bool is_created(struct run *r)
{
    int32_t ids[NODES];
    for (uint32_t i = 0; i < NODES; i++)
        ids[i] = (int32_t)((r->outlier + i) % NODES) + 1;
    struct kw_create_topics_request_assignment assignment = {.broker_ids = ids,
                                                             .broker_ids_count = NODES};
    struct kw_create_topics_request_config configs[] = {
        {KW_STR("message.timestamp.type"),
         kw_str_of(r->append_times ? "LogAppendTime" : "CreateTime")},
        {KW_STR("segment.ms"), KW_STR("1000")}};
    struct kw_create_topics_request_topic topic = {.name = KW_STR(TOPIC),
                                                   .num_partitions = -1,
                                                   .replication_factor = -1,
                                                   .assignments = &assignment,
                                                   .assignments_count = 1,
                                                   .configs = configs,
                                                   .configs_count = 2};
    struct kw_create_topics_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 1000};
    if (!r->asking && partition_of(r) == NULL)
        call(r, KW_API_CREATE_TOPICS, &rq, on_any);
    return outlier_leads(r);
}

static bool has_written(struct run *r)
{
    return r->acked_end > r->awaited_start;
}

static bool ages_normally(struct run *r)
{
    if (!await(r, outlier_leads, "the outlier leads") ||
        !await(r, has_right_notices, "the right nodes report their clocks"))
        return false;
    r->awaited_start = r->acked_end + 10;
    return await(r, has_written, "records are written") &&
           await(r, has_expired, "expired records go");
}

static void make_mistake(struct run *r)
{
    r->mistake = &mistakes[below(r, sizeof(mistakes) / sizeof(mistakes[0]))];
    r->skew_ms = r->mistake->clock_sign * (int64_t)(1 + below(r, UINT64_C(10) * SKEW_HOURS_MAX)) *
                 HOUR_MS / 10;
    sim_world_note(r->world, "mistake %d at node%u", (int)(r->mistake - mistakes), r->outlier + 1);
    if (r->mistake->key != NULL || below(r, 2) == 0)
        sim_cluster_kill(r->cluster, r->outlier, false);
    sim_host_set_clock_skew(sim_cluster_host(r->cluster, r->outlier), r->skew_ms);
    run_for(r, 500);
}

/* As the only voter it can fence the others, and start again without them. */
static void leave_outlier_alone(struct run *r)
{
    for (uint32_t i = 1; i < NODES; i++)
        sim_cluster_kill(r->cluster, i, false);
    run_for(r, 1000);
    sim_cluster_kill(r->cluster, 0, false);
    run_for(r, 100);
    sim_cluster_start(r->cluster, 0);
    run_for(r, FAULTS_MS);
}

static void run_stages(struct run *r, struct sim_faults **ret_faults)
{
    if (!await(r, is_created, "the topic is created"))
        return;
    run_for(r, 3000);
    make_mistake(r);
    if (!ages_normally(r))
        return;
    r->keeps_nodes_up = false;
    if (sim_cluster_voters(r->cluster) == 1) {
        leave_outlier_alone(r);
    } else {
        *ret_faults = sim_faults_new(r->world, r->cluster, 100, FAULTS_MS);
        run_for(r, FAULTS_MS);
        sim_faults_heal(*ret_faults);
    }
    r->keeps_nodes_up = true;
    run_for(r, 2 * (int64_t)SIM_CLUSTER_LEAVE_MS); /* a node with a failed disk still exits */
    if (!await(r, outlier_leads, "the cluster recovers"))
        return;
    r->skew_ms = 0;
    sim_host_set_clock_skew(sim_cluster_host(r->cluster, r->outlier), 0);
    if (!await(r, has_right_notices, "the correction is accepted"))
        return;
    run_for(r, 2000);
    /* While faults left only two clocks, append times came from the later one (rule 19.4). Those
     * records stay until that time, so the jump passes it. */
    r->jump_ms = (SKEW_HOURS_MAX + INT64_C(8)) * HOUR_MS;
    for (uint32_t i = 0; i < NODES; i++)
        sim_host_set_clock_skew(sim_cluster_host(r->cluster, i), r->jump_ms);
    (void)ages_normally(r);
}

void sim_outlier_run(const struct sim_run_options *options, struct sim_result *ret)
{
    static const struct sim_topics no_topics = {.count = 0};
    static const char *const hosts[] = {"node1", "node2", "node3"};
    struct run *r = kb_new(struct run);
    struct sim_story story = {0};
    struct sim_faults *faults = NULL;
    kb_prng_init(&r->prng, options->seed);
    r->outlier = (uint32_t)(options->seed % NODES); /* the only one that clock faults strike */
    r->retention_ms = 8000 + below(r, 4000);
    r->append_times = below(r, 2) == 0;
    r->keeps_nodes_up = true;
    r->world = sim_world_new(options->seed);
    sim_story_begin(&story, r->world, options);
    sim_story_watch(&story, &r->checks);
    ret->nodes = NODES;
    ret->voters = r->outlier == 0 && below(r, 2) == 0 ? 1 : NODES;
    r->cluster = sim_cluster_new(r->world,
                                 &(struct sim_cluster_options){.checks = &r->checks,
                                                               .topics = &no_topics,
                                                               .nodes = NODES,
                                                               .voters = ret->voters,
                                                               .apis = options->apis,
                                                               .apis_count = options->apis_count,
                                                               .right_clocks = true,
                                                               .adjust = adjust,
                                                               .adjust_arg = r});
    r->client = sim_client_new(sim_env_kb(sim_world_add_env(r->world, "clients")),
                               &(struct sim_client_options){.topics = &no_topics,
                                                            .bootstrap = hosts,
                                                            .bootstrap_count = NODES,
                                                            .port = SIM_CLUSTER_PORT,
                                                            .request_timeout_ms = CALL_MS,
                                                            .client_id = "sim"});
    sim_client_set_version(r->client, KW_API_PRODUCE, 9);
    sim_client_refresh(r->client);
    run_stages(r, &faults);
    sim_result_add_world(ret, r->world);
    sim_result_add_cluster(ret, r->cluster);
    sim_result_add_faults(ret, faults);
    ret->sent = r->sent;
    ret->acked = r->acked;
    ret->hash = sim_world_trace_hash(r->world);
    (void)sim_client_free(r->client);
    (void)sim_cluster_free(r->cluster);
    (void)sim_world_free(r->world);
    (void)sim_faults_free(faults);
    sim_result_add_checks(ret, &r->checks, "");
    sim_story_end(&story);
    (void)kb_free(r);
}
