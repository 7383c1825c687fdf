#include "tests/sim/outlier/sim_aging.h"

#include "broker/node/base/state.h"
#include "broker/node/partition/partition.h"
#include "broker/node/partition/query.h"
#include "tests/sim/recovery/sim_trash_check.h"

enum { TICK_MS = 20, CALL_MS = 3000, LIMIT_MS = 40000 };

static const struct sim_topics no_topics = {.count = 0};

void sim_aging_init(struct sim_aging *a, const struct sim_run_options *options)
{
    kb_prng_init(&a->prng, options->seed);
    a->keeps_nodes_up = true;
    a->world = sim_world_new(options->seed);
    sim_story_begin(&a->story, a->world, options);
    sim_story_watch(&a->story, &a->checks);
}

void sim_aging_start(struct sim_aging *a, const struct sim_run_options *options,
                     struct sim_cluster_options cluster)
{
    static const char *const hosts[] = {"node1", "node2", "node3", "node4", "node5"};
    cluster.checks = &a->checks;
    cluster.topics = &no_topics;
    cluster.apis = options->apis;
    cluster.apis_count = options->apis_count;
    cluster.right_clocks = true;
    cluster.adjust_arg = a;
    a->cluster = sim_cluster_new(a->world, &cluster);
    a->client = sim_client_new(sim_env_kb(sim_world_add_env(a->world, "clients")),
                               &(struct sim_client_options){.topics = &no_topics,
                                                            .bootstrap = hosts,
                                                            .bootstrap_count = cluster.nodes,
                                                            .port = SIM_CLUSTER_PORT,
                                                            .request_timeout_ms = CALL_MS,
                                                            .client_id = "sim"});
    sim_client_set_version(a->client, KW_API_PRODUCE, 9);
    sim_client_refresh(a->client);
}

void sim_aging_end(struct sim_aging *a, struct sim_result *ret)
{
    ret->nodes = sim_cluster_nodes(a->cluster);
    ret->voters = sim_cluster_voters(a->cluster);
    sim_result_add_world(ret, a->world);
    sim_result_add_cluster(ret, a->cluster);
    sim_result_add_faults(ret, a->faults);
    ret->sent = a->sent;
    ret->acked = a->acked;
    ret->hash = sim_world_trace_hash(a->world);
    (void)sim_client_free(a->client);
    (void)sim_cluster_free(a->cluster);
    (void)sim_world_free(a->world);
    (void)sim_faults_free(a->faults);
    sim_result_add_checks(ret, &a->checks, "");
    sim_story_end(&a->story);
}

uint32_t sim_aging_below(struct sim_aging *a, uint64_t count)
{
    return (uint32_t)kb_prng_range(&a->prng, 0, count - 1);
}

void sim_aging_add_default(struct node_config *c, const char *key, char *value)
{
    c->topic_defaults = kb_realloc(c->topic_defaults,
                                   (c->topic_defaults_count + 1) * sizeof(c->topic_defaults[0]));
    c->topic_defaults[c->topic_defaults_count].name = kb_strdup(key);
    c->topic_defaults[c->topic_defaults_count++].value = value;
}

const struct meta_partition *sim_aging_partition(const struct sim_aging *a)
{
    const struct meta_image *image = sim_trash_newest_image(a->cluster);
    return image != NULL ? meta_topic_partition(meta_image_topic(image, SIM_AGING_TOPIC), 0) : NULL;
}

const struct node_partition *sim_aging_replica(const struct sim_aging *a, uint32_t node)
{
    struct node *n = sim_cluster_node(a->cluster, node);
    struct node_partition *p = n != NULL ? node_partition_find_named(n, KW_STR(SIM_AGING_TOPIC), 0)
                                         : NULL;
    return node_partition_is_open(p) ? p : NULL;
}

/* ---- the client ---- */

static void call(struct sim_aging *a, int16_t api_key, const void *request, sim_answer_fn *fn)
{
    const struct meta_partition *p = sim_aging_partition(a);
    a->asked_node = p != NULL && p->leader > 0 ? (uint32_t)p->leader - 1
                                               : sim_aging_below(a, sim_cluster_voters(a->cluster));
    a->asking = true;
    sim_client_call(a->client, (int32_t)a->asked_node + 1, api_key, request, fn, a);
}

static void on_any(void *arg, const void *response)
{
    struct sim_aging *a = arg;
    a->asking = false;
    if (response == NULL)
        sim_client_refresh(a->client);
}

void sim_aging_call(struct sim_aging *a, int16_t api_key, const void *request)
{
    if (!a->asking)
        call(a, api_key, request, on_any);
}

/* NOLINTNEXTLINE(readability-non-const-parameter): the request's member is not const */
void sim_aging_create(struct sim_aging *a, int32_t *replicas, int32_t count, bool append_times)
{
    struct kw_create_topics_request_assignment assignment = {.broker_ids = replicas,
                                                             .broker_ids_count = count};
    struct kw_create_topics_request_config configs[] = {
        {KW_STR("message.timestamp.type"),
         kw_str_of(append_times ? "LogAppendTime" : "CreateTime")},
        {KW_STR("segment.ms"), KW_STR("1000")}};
    struct kw_create_topics_request_topic topic = {.name = KW_STR(SIM_AGING_TOPIC),
                                                   .num_partitions = -1,
                                                   .replication_factor = -1,
                                                   .assignments = &assignment,
                                                   .assignments_count = 1,
                                                   .configs = configs,
                                                   .configs_count = 2};
    struct kw_create_topics_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 1000};
    if (sim_aging_partition(a) == NULL)
        sim_aging_call(a, KW_API_CREATE_TOPICS, &rq);
}

static void on_produced(void *arg, const void *response)
{
    struct sim_aging *a = arg;
    const struct kw_produce_response *rs = response;
    on_any(a, response);
    if (rs == NULL || rs->responses->partition_responses->error_code != KW_NONE)
        return;
    int64_t offset = rs->responses->partition_responses->base_offset;
    KB_ASSERT(offset < SIM_AGING_RECORDS_MAX);
    a->sent_ms[offset] = a->sending_ms;
    a->acked_end = offset + 1;
    a->acked++;
    if (a->on_acked != NULL)
        a->on_acked(a, a->asked_node, offset,
                    rs->responses->partition_responses->log_append_time_ms);
}

static void produce(struct sim_aging *a)
{
    struct kw_batch_builder builder;
    struct kb_block *block = NULL;
    a->sending_ms = sim_world_wall_ms(a->world);
    a->sent++;
    kw_batch_builder_init(&builder);
    (void)kw_batch_builder_add(&builder, a->sending_ms + a->producer_skew_ms, kw_bytes_of("k", 1),
                               kw_bytes_of("v", 1));
    (void)kw_batch_builder_finish(&builder, &block);
    struct kw_produce_request_partition partition = {
        .records = kw_bytes_of(block->data, block->size)};
    struct kw_produce_request_topic topic = {
        .name = KW_STR(SIM_AGING_TOPIC), .partition_data = &partition, .partition_data_count = 1};
    struct kw_produce_request rq = {
        .acks = -1, .timeout_ms = CALL_MS / 2, .topic_data = &topic, .topic_data_count = 1};
    call(a, KW_API_PRODUCE, &rq, on_produced);
    kw_batch_builder_release(&builder);
    (void)kb_block_unref(block);
}

/* ---- time ---- */

static void check_replica(struct sim_aging *a, uint32_t node)
{
    const struct node_partition *p = sim_aging_replica(a, node);
    if (p == NULL)
        return;
    sim_check(&a->checks, SIM_CHECK_P16,
              node_partition_cleaner_offset(p) <= node_partition_local_start(p),
              "node%u has compacted the topic", node + 1);
    for (; a->checked_end < node_partition_local_start(p); a->checked_end++) {
        if (a->sent_ms[a->checked_end] != 0)
            a->on_deleted(a, node, a->checked_end,
                          sim_world_wall_ms(a->world) - a->sent_ms[a->checked_end]);
    }
}

void sim_aging_run_for(struct sim_aging *a, int64_t duration_ms)
{
    uint32_t nodes = sim_cluster_nodes(a->cluster);
    for (int64_t ms = 0; ms < duration_ms; ms += TICK_MS) {
        for (uint32_t i = 0; i < nodes && a->keeps_nodes_up; i++)
            sim_cluster_start(a->cluster, i);
        if (sim_aging_partition(a) != NULL && !a->asking && sim_aging_below(a, 6) == 0)
            produce(a);
        sim_world_run_for(a->world, TICK_MS);
        if (a->on_tick != NULL)
            a->on_tick(a);
        for (uint32_t i = 0; i < nodes; i++)
            check_replica(a, i);
    }
}

void sim_aging_run_faults(struct sim_aging *a, uint64_t duration_ms)
{
    KB_ASSERT(a->faults == NULL);
    a->keeps_nodes_up = false;
    a->faults = sim_faults_new(a->world, a->cluster, 100, duration_ms);
    sim_aging_run_for(a, (int64_t)duration_ms);
    sim_faults_heal(a->faults);
    a->keeps_nodes_up = true;
    sim_aging_run_for(a, 2 * (int64_t)SIM_CLUSTER_LEAVE_MS); /* a failed disk still ends a node */
}

bool sim_aging_await(struct sim_aging *a, bool (*is_done)(struct sim_aging *), const char *what)
{
    bool done = false;
    for (uint64_t ms = 0; ms < LIMIT_MS && !(done = is_done(a)); ms += 100)
        sim_aging_run_for(a, 100);
    sim_world_note(a->world, "waited until %s", what);
    return sim_check(&a->checks, SIM_CHECK_LIVE, done, "not in time: %s", what);
}
