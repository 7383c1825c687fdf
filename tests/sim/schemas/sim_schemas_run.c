/* Another registry writes _schemas, and the brokers take it over. Clients then register, look up
 * and delete schemas through all faults. At last the topic is erased, and they begin again.
 *
 * R18: no id or version has two meanings. P1: a schema is found from its acknowledgement on.
 * P34: the other registry cannot write after the takeover. */
#include "tests/sim/schemas/sim_schemas_run.h"

#include <stdlib.h>

#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/cluster/registry.h"
#include "proto/cluster/unpack.h"
#include "proto/kafka/batch.h"
#include "proto/kafka/messages.h"
#include "tests/sim/recovery/sim_trash_check.h"
#include "tests/sim/sim_net.h"
#include "tests/sim/sim_result.h"

#define KIND(name) KVORUM__REGISTRY_REQUEST__KIND_##name

enum {
    NODES = 3,
    CLIENTS = 2 * NODES, /* a writer and a reader for each broker */
    SUBJECTS = 4,        /* the clients delete in subject 0 */
    IDS_MAX = 8192,
    TICK_MS = 10,
    CALL_MS = 2000,
    FAULTS_MS = 15000,
    LIMIT_MS = 40000,
    STAGE_IDS = 20,
};

struct client {
    struct run *run;
    struct sim_client *client;
    int32_t broker;
    bool asking;
    /* Of the request in flight. A schema's text is a number. */
    int32_t id, text;
    uint32_t subject;
};

struct run {
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct sim_checks checks;
    struct kb_prng prng;
    struct kb_arena arena;
    struct client clients[CLIENTS], other, admin;
    bool built_in, writing, reading, keeps_nodes_up;
    int32_t texts;
    int32_t text_of[IDS_MAX];
    int32_t id_of[SUBJECTS][IDS_MAX]; /* by version */
    int32_t kept[IDS_MAX];            /* ids that were acknowledged, and must be found */
    size_t kept_count, verified, goal;
    uint64_t acked, reads;
};

static uint32_t below(struct run *r, size_t count)
{
    return (uint32_t)kb_prng_range(&r->prng, 0, count - 1);
}

static const struct meta_partition *partition_of(const struct run *r)
{
    const struct meta_image *image = sim_trash_newest_image(r->cluster);
    return image != NULL ? meta_topic_partition(meta_image_topic(image, KC_REGISTRY_TOPIC), 0)
                         : NULL;
}

/* ---- clients ---- */

static void call(struct client *c, int16_t api_key, const void *request, sim_answer_fn *fn)
{
    c->asking = true;
    sim_client_call(c->client, c->broker, api_key, request, fn, c);
}

static void on_any(void *arg, const void *response)
{
    struct client *c = arg;
    c->asking = false;
    if (response == NULL)
        sim_client_refresh(c->client);
}

/* NULL unless the registry has given a verdict. */
static const Kvorum__RegistryResponse *verdict(struct client *c, const struct kb_view *body)
{
    ProtobufCMessage *message = NULL;
    on_any(c, body);
    if (body == NULL)
        return NULL;
    int unpacked = kc_unpack(&kvorum__registry_response__descriptor, &c->run->arena, *body,
                             body->size, &message);
    KB_ASSERT(unpacked == 0);
    const Kvorum__RegistryResponse *rs = (const Kvorum__RegistryResponse *)message;
    return rs->error == KW_NONE ? rs : NULL;
}

static void note_meaning(struct run *r, const char *what, int32_t *table, int32_t number,
                         int32_t meaning)
{
    KB_ASSERT(number < IDS_MAX);
    sim_check(&r->checks, SIM_CHECK_R18, table[number] == 0 || table[number] == meaning,
              "%s %d meant %d, and now means %d", what, number, table[number], meaning);
    table[number] = meaning;
}

static void keep(struct run *r, int32_t id)
{
    KB_ASSERT(r->kept_count < IDS_MAX);
    r->kept[r->kept_count++] = id;
    r->acked++;
}

static void on_added(void *arg, const void *body)
{
    struct client *c = arg;
    struct run *r = c->run;
    const Kvorum__RegistryResponse *rs = verdict(c, body);
    if (rs == NULL ||
        !sim_check(&r->checks, SIM_CHECK_P34, (rs->code == KC_REGISTRY_OK) == r->built_in,
                   "a registration gets code %d", rs->code) ||
        !r->built_in)
        return;
    note_meaning(r, "schema id", r->text_of, rs->schemas[0]->id, c->text);
    if (c->subject == 0)
        return;
    note_meaning(r, "version", r->id_of[c->subject], rs->schemas[0]->version, rs->schemas[0]->id);
    keep(r, rs->schemas[0]->id);
}

static void change(struct client *c)
{
    struct run *r = c->run;
    Kvorum__RegistryRequest rq = KVORUM__REGISTRY_REQUEST__INIT;
    Kvorum__RegistryAdd add = KVORUM__REGISTRY_ADD__INIT;
    Kvorum__RegistrySchema schema = KVORUM__REGISTRY_SCHEMA__INIT;
    Kvorum__RegistryRemove removal = KVORUM__REGISTRY_REMOVE__INIT;
    c->subject = below(r, SUBJECTS);
    c->text = below(r, 4) == 0 ? r->texts : ++r->texts;
    schema.subject = removal.subject = kb_arena_printf(&r->arena, "s%u", c->subject);
    schema.text = kb_arena_printf(&r->arena, "%d", c->text);
    add.schema = &schema;
    rq.kind_case = KIND(ADD);
    rq.add = &add;
    if (c->subject == 0 && below(r, 3) != 0) {
        removal.has_permanent = removal.permanent = below(r, 2) == 0;
        removal.has_version = below(r, 2) == 0;
        removal.version = KC_REGISTRY_LATEST;
        rq.kind_case = KIND(REMOVE);
        rq.remove = &removal;
    }
    call(c, KW_API_KVORUM_REGISTRY, &rq, rq.kind_case == KIND(ADD) ? on_added : on_any);
}

static void on_found(void *arg, const void *body)
{
    struct client *c = arg;
    struct run *r = c->run;
    const Kvorum__RegistryResponse *rs = verdict(c, body);
    if (rs == NULL)
        return;
    r->reads++;
    r->verified += r->verified < r->kept_count && r->kept[r->verified] == c->id;
    if (sim_check(&r->checks, SIM_CHECK_P1, rs->code == KC_REGISTRY_OK,
                  "broker %d responds with %d for schema %d", c->broker, rs->code, c->id))
        note_meaning(r, "schema id", r->text_of, c->id,
                     (int32_t)strtol(rs->schemas[0]->text, NULL, 10));
}

/* During the writes, the newest schema is the one that a broker may lack. */
static void look_up(struct client *c)
{
    struct run *r = c->run;
    Kvorum__RegistryRequest rq = KVORUM__REGISTRY_REQUEST__INIT;
    Kvorum__RegistryFind find = KVORUM__REGISTRY_FIND__INIT;
    bool newest = r->writing || r->verified == r->kept_count;
    find.has_id = find.has_with_text = find.with_text = true;
    find.id = c->id = r->kept[newest ? r->kept_count - 1 : r->verified];
    rq.kind_case = KIND(FIND);
    rq.find = &find;
    call(c, KW_API_KVORUM_REGISTRY, &rq, on_found);
}

static void on_produced(void *arg, const void *response)
{
    struct client *c = arg;
    const struct kw_produce_response *rs = response;
    on_any(c, response);
    if (rs == NULL || rs->responses[0].partition_responses[0].error_code != KW_NONE ||
        !sim_check(&c->run->checks, SIM_CHECK_P34, !c->run->built_in, "two registries write"))
        return;
    note_meaning(c->run, "schema id", c->run->text_of, c->id, c->text);
    keep(c->run, c->id);
}

static void write_as_other_registry(struct client *c)
{
    struct run *r = c->run;
    struct kw_batch_builder builder;
    struct kb_block *block = NULL;
    c->broker = 1 + (int32_t)below(r, NODES);
    c->text = ++r->texts;
    c->id++;
    const char *key = kb_arena_printf(
        &r->arena, "{\"keytype\":\"SCHEMA\",\"subject\":\"old\",\"version\":%d}", c->id);
    const char *value = kb_arena_printf(&r->arena, "{\"id\":%d,\"schema\":\"%d\"}", c->id, c->text);
    kw_batch_builder_init(&builder);
    (void)kw_batch_builder_add(&builder, sim_world_wall_ms(r->world), kw_bytes_of(key, strlen(key)),
                               kw_bytes_of(value, strlen(value)));
    (void)kw_batch_builder_finish(&builder, &block);
    struct kw_produce_request_partition partition = {
        .records = {.data = block->data, .size = (int32_t)block->size}};
    struct kw_produce_request_topic topic = {
        .name = KW_STR(KC_REGISTRY_TOPIC), .partition_data = &partition, .partition_data_count = 1};
    struct kw_produce_request rq = {
        .acks = -1, .timeout_ms = CALL_MS / 2, .topic_data = &topic, .topic_data_count = 1};
    call(c, KW_API_PRODUCE, &rq, on_produced);
    kw_batch_builder_release(&builder);
    (void)kb_block_unref(block);
}

/* ---- stages ---- */

static void run_for(struct run *r, uint64_t duration_ms)
{
    for (uint64_t ms = 0; ms < duration_ms; ms += TICK_MS) {
        kb_arena_reset(&r->arena);
        for (uint32_t i = 0; i < NODES; i++) {
            struct client *reader = &r->clients[NODES + i];
            if (r->keeps_nodes_up)
                sim_cluster_start(r->cluster, i);
            if (r->writing && !r->clients[i].asking && below(r, 4) == 0)
                change(&r->clients[i]);
            if (r->reading && !reader->asking && r->kept_count > 0 && below(r, 2) == 0)
                look_up(reader);
        }
        if (r->writing && !r->other.asking && below(r, r->built_in ? 20 : 2) == 0)
            write_as_other_registry(&r->other);
        sim_world_run_for(r->world, TICK_MS);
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

static bool is_whole(struct run *r)
{
    bool whole = partition_of(r) == NULL || partition_of(r)->isr_count == NODES;
    for (uint32_t i = 0; i < NODES; i++)
        whole &= sim_cluster_is_member(r->cluster, i);
    return whole;
}

static bool is_created(struct run *r)
{
    struct kw_create_topics_request_config configs[] = {
        {KW_STR("cleanup.policy"), KW_STR("compact")},
        {KW_STR("segment.ms"), KW_STR("900")},
        {KW_STR("delete.retention.ms"), KW_STR("1000")},
        {KW_STR("min.cleanable.dirty.ratio"), KW_STR("0.01")}};
    struct kw_create_topics_request_topic topic = {.name = KW_STR(KC_REGISTRY_TOPIC),
                                                   .num_partitions = 1,
                                                   .replication_factor = NODES,
                                                   .configs = configs,
                                                   .configs_count = 4};
    struct kw_create_topics_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 1000};
    if (!r->admin.asking && partition_of(r) == NULL)
        call(&r->admin, KW_API_CREATE_TOPICS, &rq, on_any);
    return !r->admin.asking && is_whole(r);
}

static bool is_erased(struct run *r)
{
    struct kw_str name = KW_STR(KC_REGISTRY_TOPIC);
    struct kw_delete_topics_request rq = {
        .topic_names = &name, .topic_names_count = 1, .timeout_ms = 1000};
    if (!r->admin.asking && partition_of(r) != NULL)
        call(&r->admin, KW_API_DELETE_TOPICS, &rq, on_any);
    return !r->admin.asking;
}

static bool has_enough(struct run *r)
{
    return r->kept_count >= r->goal;
}

static bool is_verified(struct run *r)
{
    return r->verified == r->kept_count;
}

/* Adds some schemas and reads all. No request is in flight afterwards. */
static bool write_and_verify(struct run *r)
{
    r->goal = r->kept_count + STAGE_IDS;
    r->writing = r->reading = true;
    bool fine = await(r, has_enough, "schemas are added");
    r->writing = false;
    r->verified = 0;
    fine = fine && await(r, is_verified, "all schemas are read");
    r->reading = false;
    run_for(r, CALL_MS + 500);
    return fine;
}

static bool restart_all(struct run *r)
{
    for (uint32_t i = 0; i < NODES; i++)
        sim_cluster_kill(r->cluster, i, below(r, 2) == 0);
    return await(r, is_whole, "the nodes have restarted");
}

/* The others see the leader's connections close, and replace it before it has noticed. */
static void depose_leader(struct run *r)
{
    int32_t leader = partition_of(r)->leader - 1;
    for (int32_t i = 0; leader >= 0 && i < NODES; i++) {
        struct sim_host *old = sim_cluster_host(r->cluster, (uint32_t)leader);
        struct sim_host *other = sim_cluster_host(r->cluster, (uint32_t)i);
        if (i == leader)
            continue;
        sim_net_half_open(other, old);
        sim_net_cut(old, other);
        sim_net_cut(other, old);
    }
    run_for(r, 3000);
    sim_net_heal_all(r->world);
}

static bool endure_faults(struct run *r, struct sim_faults **ret)
{
    r->writing = r->reading = true;
    depose_leader(r);
    if (!await(r, is_whole, "the old leader is back"))
        return false;
    r->keeps_nodes_up = false;
    *ret = sim_faults_new(r->world, r->cluster, 100, FAULTS_MS);
    run_for(r, FAULTS_MS);
    sim_faults_heal(*ret);
    r->keeps_nodes_up = true;
    return write_and_verify(r) && await(r, is_whole, "the cluster is whole");
}

static bool erase_topic(struct run *r)
{
    r->kept_count = r->verified = 0;
    memset(r->id_of, 0, sizeof(r->id_of));
    return await(r, is_erased, "the topic is erased") && restart_all(r) && write_and_verify(r);
}

static void run_stages(struct run *r, struct sim_faults **ret_faults)
{
    if (!await(r, is_created, "the topic is created") || !write_and_verify(r))
        return;
    r->built_in = true;
    if (!restart_all(r))
        return;
    run_for(r, CALL_MS);
    /* At this point, the topic has only inherited ids. */
    if (sim_cluster_seed(r->cluster) % 4 == 0 && !erase_topic(r))
        return;
    if (endure_faults(r, ret_faults))
        (void)erase_topic(r);
}

/* ---- life ---- */

static void adjust_config(void *arg, uint32_t node, struct node_config *config)
{
    const struct run *r = arg;
    config->trash_retention_ms = 0;
    if (r->built_in)
        node_config_set(config, "kvorum.registry.listener", "0.0.0.0:8081");
}

static const struct sim_topics no_topics = {.count = 0};

static void open_client(struct run *r, struct client *c, struct kb_env *env, int32_t broker)
{
    static const char *const hosts[] = {"node1", "node2", "node3"};
    const struct sim_client_options options = {.topics = &no_topics,
                                               .bootstrap = hosts,
                                               .bootstrap_count = NODES,
                                               .port = SIM_CLUSTER_PORT,
                                               .request_timeout_ms = CALL_MS,
                                               .client_id = "sim"};
    *c = (struct client){.run = r, .client = sim_client_new(env, &options), .broker = broker};
    sim_client_set_version(c->client, KW_API_PRODUCE, 9);
    sim_client_set_version(c->client, KW_API_DELETE_TOPICS, 5);
    sim_client_refresh(c->client);
}

void sim_schemas_run(const struct sim_run_options *options, struct sim_result *ret)
{
    struct run *r = kb_new(struct run);
    struct sim_story story = {0};
    struct sim_faults *faults = NULL;
    const struct sim_cluster_options cluster = {.checks = &r->checks,
                                                .topics = &no_topics,
                                                .nodes = NODES,
                                                .apis = options->apis,
                                                .apis_count = options->apis_count,
                                                .right_clocks = true,
                                                .adjust = adjust_config,
                                                .adjust_arg = r};
    r->world = sim_world_new(options->seed);
    r->texts = 1;
    r->keeps_nodes_up = true;
    sim_story_begin(&story, r->world, options);
    sim_story_watch(&story, &r->checks);
    kb_prng_init(&r->prng, options->seed);
    kb_arena_init(&r->arena, 16 << 20);
    r->cluster = sim_cluster_new(r->world, &cluster);
    struct kb_env *env = sim_env_kb(sim_world_add_env(r->world, "clients"));
    for (int32_t i = 0; i < CLIENTS; i++)
        open_client(r, &r->clients[i], env, 1 + i % NODES);
    open_client(r, &r->other, env, 1);
    open_client(r, &r->admin, env, SIM_ANY_BROKER);
    run_stages(r, &faults);
    sim_result_add_world(ret, r->world);
    sim_result_add_cluster(ret, r->cluster);
    sim_result_add_faults(ret, faults);
    ret->nodes = ret->voters = NODES;
    ret->sent = (uint64_t)r->texts;
    ret->acked = r->acked;
    ret->reads = r->reads;
    ret->hash = sim_world_trace_hash(r->world);
    for (int32_t i = 0; i < CLIENTS; i++)
        (void)sim_client_free(r->clients[i].client);
    (void)sim_client_free(r->other.client);
    (void)sim_client_free(r->admin.client);
    (void)sim_cluster_free(r->cluster);
    (void)sim_world_free(r->world);
    (void)sim_faults_free(faults);
    kb_arena_release(&r->arena);
    sim_result_add_checks(ret, &r->checks, "");
    sim_story_end(&story);
    (void)kb_free(r);
}
