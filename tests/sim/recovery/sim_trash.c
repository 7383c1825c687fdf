/* An operator who deletes a topic and restores it, and the watch over what the trash may lose. */
#include "tests/sim/recovery/sim_trash.h"

#include "broker/node/base/state.h"
#include "coordinator/metadata/trash.h"
#include "proto/base/mem.h"
#include "proto/cluster/trash.pb-c.h"
#include "tests/sim/disks/sim_dirs_probe.h"
#include "tests/sim/disks/sim_mounts.h"
#include "tests/sim/recovery/sim_trash_check.h"
#include "tests/sim/recovery/sim_trash_load.h"

enum {
    TICK_MS = 10,
    CALL_MS = 1500,
    REQUEST_MS = 2000,
    SHORT_RETENTION_MS = 3000,
    DECOY_WRITES = 3,
    RESTORES_MIN = 1,
};

static const char *const names[] = {"binned", "renamed"};

struct sim_trash {
    struct sim_workloads_options o;
    struct sim_trash_check *check;
    struct sim_trash_topic topic;
    struct sim_trash_load *load; /* NULL in a seed without the operator */
    struct kb_prng prng;
    struct sim_topics topics;
    struct kb_env *env;
    struct sim_client *client;
    struct kb_timer *tick;
    uint64_t next_ms; /* of the operator's next step */
    uint32_t spoiled; /* nodes, by id, whose copy a fault may have taken */
    uint32_t elections;
    uint32_t decoy_writes;
    bool asking, deletes, stopped, may_decoy;
};

/* Such seeds have no other groups or transactions, whose checkers know all of theirs. */
bool sim_trash_wanted(uint64_t seed)
{
    return seed % 3 == 2 && seed % 12 != 5;
}

/* The clock of a new controller may be far ahead. */
void sim_trash_configure(uint64_t seed, struct node_config *config)
{
    if (sim_trash_wanted(seed))
        config->trash_retention_ms = INT64_MAX;
    else if (seed % 2 == 0)
        config->trash_retention_ms = SHORT_RETENTION_MS;
}

static uint64_t draw(struct sim_trash *t, uint64_t low, uint64_t high)
{
    return kb_prng_range(&t->prng, low, high);
}

/* ---- requests; the image shows their outcome ---- */

static void on_response(void *arg, const void *response)
{
    ((struct sim_trash *)arg)->asking = false;
}

static void call(struct sim_trash *t, int32_t broker, int16_t api_key, const void *request)
{
    t->asking = true;
    sim_client_call(t->client, broker, api_key, request, on_response, t);
}

static void create(struct sim_trash *t, const char *name)
{
    struct kw_create_topics_request_config configs[] = {
        {.name = KW_STR("segment.ms"), .value = KW_STR("1500")},
        {.name = KW_STR("cleanup.policy"), .value = KW_STR("compact,delete")},
        {.name = KW_STR("min.cleanable.dirty.ratio"), .value = KW_STR("0.01")},
        {.name = KW_STR("retention.ms"), .value = KW_STR("-1")}};
    struct kw_create_topics_request_topic topic = {.name = kw_str_of(name),
                                                   .num_partitions = 1,
                                                   .replication_factor = 3,
                                                   .configs = t->topic.compacted ? configs
                                                                                 : &configs[3],
                                                   .configs_count = t->topic.compacted ? 4 : 1};
    struct kw_create_topics_request rq = {
        .topics = &topic, .topics_count = 1, .timeout_ms = CALL_MS};
    call(t, SIM_ANY_BROKER, KW_API_CREATE_TOPICS, &rq);
}

static void delete_topic(struct sim_trash *t)
{
    struct kw_delete_topics_request_topic topic = {.topic_id = t->topic.id};
    struct kw_delete_topics_request rq = {
        .topics = &topic, .topics_count = 1, .timeout_ms = CALL_MS};
    call(t, SIM_ANY_BROKER, KW_API_DELETE_TOPICS, &rq);
}

static void call_trash(struct sim_trash *t, Kvorum__TrashRequest *rq)
{
    rq->has_timeout_ms = 1;
    rq->timeout_ms = CALL_MS;
    call(t, SIM_ANY_BROKER, KW_API_KVORUM_TRASH, rq);
}

static void purge(struct sim_trash *t, const struct meta_topic *topic)
{
    ProtobufCBinaryData id = kc_uuid_field(&topic->id);
    Kvorum__TrashPurge body = KVORUM__TRASH_PURGE__INIT;
    Kvorum__TrashRequest rq = KVORUM__TRASH_REQUEST__INIT;
    body.n_topic_ids = 1;
    body.topic_ids = &id;
    body.has_live = body.live = 1;
    rq.kind_case = KVORUM__TRASH_REQUEST__KIND_PURGE;
    rq.purge = &body;
    call_trash(t, &rq);
}

static void restore(struct sim_trash *t, const char *name)
{
    Kvorum__TrashRestore body = KVORUM__TRASH_RESTORE__INIT;
    Kvorum__TrashRequest rq = KVORUM__TRASH_REQUEST__INIT;
    body.has_topic_id = 1;
    body.topic_id = kc_uuid_field(&t->topic.id);
    body.name = kc_str(name);
    body.has_accept_loss = body.accept_loss = t->stopped; /* no broker will be added any more */
    rq.kind_case = KVORUM__TRASH_REQUEST__KIND_RESTORE;
    rq.restore = &body;
    call_trash(t, &rq);
}

static void elect(struct sim_trash *t, const struct meta_topic *topic)
{
    int32_t partition = 0;
    struct kw_elect_leaders_request_topic_partition item = {
        .topic = kw_str_of(topic->name), .partitions = &partition, .partitions_count = 1};
    struct kw_elect_leaders_request rq = {.election_type = 1,
                                          .topic_partitions = &item,
                                          .topic_partitions_count = 1,
                                          .timeout_ms = CALL_MS};
    call(t, SIM_ANY_BROKER, KW_API_ELECT_LEADERS, &rq);
}

/* ---- the operator ---- */

/* A client has created the name again. Its records and offsets must not end up in the restored
 * topic. */
static void use_decoy(struct sim_trash *t, const struct meta_topic *decoy)
{
    if (t->stopped || t->decoy_writes++ >= DECOY_WRITES) {
        purge(t, decoy);
        return;
    }
    sim_trash_load_write_decoy(t->load, decoy);
    t->next_ms = kb_env_now_ms(t->env) + 30;
}

static void while_deleted(struct sim_trash *t, const struct meta_image *image)
{
    const struct meta_topic *old = meta_trash_find(image, &t->topic.id);
    if (!sim_check(t->o.checks, SIM_CHECK_P28, old != NULL,
                   "the deleted topic has left the trash") ||
        old == NULL)
        return;
    const struct meta_topic *decoy = meta_image_topic(image, old->name);
    bool other_name = !t->topic.transactional && draw(t, 0, 2) == 0;
    if (decoy != NULL) {
        use_decoy(t, decoy);
    } else if (t->may_decoy && !t->stopped) {
        t->decoy_writes = 0;
        create(t, old->name);
    } else {
        restore(t, names[(strcmp(old->name, names[0]) != 0) != other_name]);
    }
    t->may_decoy = false;
}

/* After a restore its first leader is alone in the ISR for a moment, and may lose its disk. */
static bool needs_election(const struct meta_partition *p)
{
    return p->leader < 0 && p->isr_count + p->elr_count == 0 && !meta_partition_is_restoring(p);
}

static bool is_whole(const struct meta_topic *topic)
{
    const struct meta_partition *p = topic != NULL ? topic->partitions[0] : NULL;
    return p != NULL && p->leader >= 0 && p->isr_count == p->replicas_count;
}

static void operate(struct sim_trash *t, const struct meta_image *image)
{
    const struct meta_topic *topic = meta_image_topic_by_id(image, &t->topic.id);
    uint64_t now_ms = kb_env_now_ms(t->env);
    if (t->asking || now_ms < t->next_ms)
        return;
    t->next_ms = now_ms + 100;
    if (topic == NULL) {
        t->deletes = false;
        while_deleted(t, image);
    } else if (t->stopped) {
        if (needs_election(topic->partitions[0]))
            elect(t, topic);
    } else if (t->deletes) {
        t->may_decoy = !t->topic.transactional && draw(t, 0, 1) == 0;
        t->next_ms = now_ms + draw(t, 20, draw(t, 0, 1) == 0 ? 200 : 2000);
        delete_topic(t);
    } else if (is_whole(topic) || draw(t, 0, 9) == 0) {
        t->deletes = true;
        t->next_ms = now_ms + draw(t, 100, 3000);
    }
}

/* ---- what may be lost ---- */

static uint32_t spoiled_now(const struct sim_trash *t)
{
    uint32_t nodes = 0;
    for (uint32_t i = 0; i < sim_cluster_nodes(t->o.cluster); i++) {
        struct sim_host *host = sim_cluster_host(t->o.cluster, i);
        const struct node *n = sim_cluster_node(t->o.cluster, i);
        bool limited = false;
        for (uint32_t d = 0; d < sim_host_disks(host); d++)
            limited |= sim_disk_settings(sim_host_disk_at(host, d))->capacity_bytes != 0;
        if (limited || (n != NULL && sim_dirs_any_full(n)) || sim_host_rotten(host) > 0 ||
            sim_cluster_disk_was_replaced(t->o.cluster, i))
            nodes |= 1U << (i + 1);
    }
    return nodes;
}

/* From a deletion until two replicas are in sync again, the records depend on the logs of those who
 * were in the ISR or ELR before it. */
static void watch(struct sim_trash *t)
{
    struct sim_metadata_deletions d;
    if (!sim_metadata_check_deletions(sim_cluster_metadata(t->o.cluster), t->topic.id.bytes, 0, &d))
        return;
    t->topic.deletions = d.count;
    t->topic.in_trash = d.in_trash;
    t->spoiled = (d.at_risk ? t->spoiled : 0) | spoiled_now(t);
    uint32_t keepers = d.eligible & ~t->spoiled;
    if (d.at_risk && keepers == 0)
        sim_trash_load_forget_records(t->load);
    if (d.elections != t->elections && (keepers >> d.first_leader & 1) == 0)
        sim_trash_load_forget_start(t->load); /* DeleteRecords has not waited for that replica */
    t->elections = d.elections;
}

static void on_tick(void *arg)
{
    struct sim_trash *t = arg;
    const struct meta_image *image = sim_trash_newest_image(t->o.cluster);
    kb_timer_arm(t->tick, TICK_MS);
    watch(t);
    /* The nodes that run may be behind the one that created the topic. */
    if (image != NULL && meta_image_last_index(image) >= t->topic.created_index) {
        operate(t, image);
        sim_trash_load_tick(t->load, image);
    }
}

/* ---- phases ---- */

static bool prepare(struct sim_trash *t)
{
    const struct meta_image *image = sim_trash_newest_image(t->o.cluster);
    const struct meta_topic *topic = image != NULL ? meta_image_topic(image, names[0]) : NULL;
    sim_client_refresh(t->client);
    if (topic == NULL && !t->asking)
        create(t, names[0]);
    if (!sim_trash_load_prepare(t->load, image) || topic == NULL)
        return false;
    t->topic.id = topic->id;
    t->topic.created_index = meta_image_last_index(image);
    return is_whole(topic);
}

static const struct meta_topic *newest_topic(const struct sim_trash *t)
{
    const struct meta_image *image = sim_trash_newest_image(t->o.cluster);
    return image != NULL ? meta_image_topic_by_id(image, &t->topic.id) : NULL;
}

static void judge(struct sim_trash *t)
{
    const struct meta_topic *topic = newest_topic(t);
    const char *retention = topic != NULL ? meta_configs_get(&topic->configs, "retention.ms")
                                          : NULL;
    sim_check(t->o.checks, SIM_CHECK_P28, retention != NULL && strcmp(retention, "-1") == 0,
              "the restored topic has lost its configs");
    sim_trash_load_judge(t->load);
    sim_world_note(t->o.world, "the topic was deleted and restored %u times", t->topic.deletions);
}

bool sim_trash_step(struct sim_trash *t, enum sim_phase phase)
{
    if (phase == SIM_PHASE_START)
        t->check = sim_trash_check_new(t->o.world, t->o.cluster, t->o.checks);
    else if (phase == SIM_PHASE_CHECK_DISKS)
        sim_trash_check_disks(t->check);
    if (t->load == NULL)
        return true;
    if (phase == SIM_PHASE_IS_PREPARED)
        return prepare(t);
    if (phase == SIM_PHASE_HAS_DONE_ENOUGH)
        return t->topic.deletions >= RESTORES_MIN;
    if (phase == SIM_PHASE_IS_WHOLE)
        return !t->asking && is_whole(newest_topic(t));
    if (phase == SIM_PHASE_START)
        kb_timer_arm(t->tick, TICK_MS);
    else if (phase == SIM_PHASE_HEAL)
        t->stopped = t->topic.deletions >= RESTORES_MIN;
    else if (phase == SIM_PHASE_STOP)
        t->stopped = true;
    else if (phase == SIM_PHASE_FINISH)
        judge(t);
    else if (phase == SIM_PHASE_CHECK_LAST)
        kb_timer_cancel(t->tick);
    return true;
}

struct sim_trash *sim_trash_new(uint64_t seed, const struct sim_workloads_options *options)
{
    struct sim_trash *t = kb_new(struct sim_trash);
    t->o = *options;
    if (!sim_trash_wanted(seed))
        return t;
    kb_prng_init(&t->prng, seed ^ UINT64_C(0x7472617368));
    t->topic.compacted = draw(t, 0, 1) == 0;
    t->topic.transactional = draw(t, 0, 1) == 0;
    t->topics = (struct sim_topics){.topic = {{"binned", 1}}, .count = 1};
    t->o.client.topics = &t->topics;
    t->o.client.request_timeout_ms = REQUEST_MS;
    t->env = sim_env_kb(sim_world_add_env(options->world, "restorer"));
    t->client = sim_client_new(t->env, &t->o.client);
    sim_client_set_version(t->client, KW_API_DELETE_TOPICS, 6);
    sim_client_set_version(t->client, KW_API_ELECT_LEADERS, 2);
    t->tick = kb_timer_new(t->env, on_tick, t);
    t->load = sim_trash_load_new(t->env, &t->o, &t->topic);
    return t;
}

struct sim_trash *sim_trash_free(struct sim_trash *t)
{
    if (t == NULL)
        return NULL;
    (void)sim_trash_check_free(t->check);
    (void)sim_trash_load_free(t->load);
    (void)sim_client_free(t->client);
    (void)kb_timer_free(t->tick);
    return kb_free(t);
}
