#include "tests/sim/disks/sim_dirs_trial.h"

#include "proto/base/assert.h"
#include "proto/base/prng.h"
#include "proto/cluster/directory.pb-c.h"
#include "proto/cluster/unpack.h"
#include "proto/kafka/batch.h"
#include "proto/kafka/messages.h"
#include "tests/sim/disks/sim_cluster_disks.h"

enum {
    SPREAD_LED = 4, /* partitions that the victim leads */
    SPREAD = 6,     /* ... and with those that it follows */
    SINGLES = 3,    /* partitions that only the victim has */
    REPLICAS = 3,
    VALUE_BYTES = 1500,
    STEP_MS = 150,
    CALL_MS = 1000,
    FAULT_MS = 6000,
    MISSING_MS = 1500,
    LIMIT_MS = 10000,
};
enum fault { FAILS, FREEZES, FILLS, SLOWS };

struct writer {
    struct trial *trial;
    struct sim_client *client;
    uint32_t partition; /* SPREAD and above are the singles */
    const char *topic;
    int32_t index;
    struct kb_uuid topic_id;
    int32_t disk; /* of the victim's replica */
    struct sim_metadata_partition before;
    bool busy;
    uint64_t sent_ms;
    uint64_t acked_ms; /* when the last acknowledged request was sent */
    int64_t end;       /* of what was acknowledged */
    int16_t error;     /* the last one; -1: no response */
};

struct trial {
    struct sim_workloads_options o;
    struct kb_prng prng;
    struct sim_topics topics;
    uint32_t node, disk; /* the victim */
    uint32_t life;       /* of its process before a restart */
    struct writer writers[SPREAD + SINGLES];
    uint32_t count;
    uint64_t since_ms; /* the present step began */
    bool answered, succeeded;
};

static uint64_t now_ms(const struct trial *t)
{
    return sim_world_now_us(t->o.world) / 1000;
}

static bool is_struck(const struct writer *w)
{
    return w->disk == (int32_t)w->trial->disk;
}

static bool is_single(const struct writer *w)
{
    return w->partition >= SPREAD;
}

static struct sim_metadata_partition committed(const struct writer *w)
{
    struct sim_metadata_partition now = {.leader = -1};
    (void)sim_metadata_check_find(sim_cluster_metadata(w->trial->o.cluster), w->topic_id.bytes,
                                  w->index, &now);
    return now;
}

/* ---- topics ---- */

static void answer(struct trial *t, bool succeeded)
{
    t->answered = true;
    t->succeeded = succeeded;
}

/* Repeats the request until it succeeds. */
static void call(struct trial *t, int16_t api_key, const void *request, sim_answer_fn *fn)
{
    t->succeeded = false;
    for (uint64_t until_ms = now_ms(t) + LIMIT_MS; !t->succeeded && now_ms(t) < until_ms;) {
        t->answered = false;
        sim_client_call(t->writers[0].client, SIM_ANY_BROKER, api_key, request, fn, t);
        (void)sim_world_run_until_flag(t->o.world, &t->answered, LIMIT_MS);
    }
    sim_check(t->o.checks, SIM_CHECK_LIVE, t->succeeded, "request %d of the disk trial fails",
              api_key);
}

static void take_created(void *arg, const void *response)
{
    const struct kw_create_topics_response *r = response;
    answer(arg, r != NULL && (r->topics[0].error_code == KW_NONE ||
                              r->topics[0].error_code == KW_TOPIC_ALREADY_EXISTS));
}

static void create(struct trial *t, uint32_t topic)
{
    struct kw_create_topics_request_assignment assignments[SPREAD] = {0};
    int32_t ids[SPREAD][REPLICAS];
    struct kw_create_topics_request_topic wanted = {
        .name = kw_str_of(t->topics.topic[topic].name),
        .num_partitions = -1,
        .replication_factor = -1,
        .assignments = assignments,
        .assignments_count = t->topics.topic[topic].partitions};
    for (int32_t p = 0; p < wanted.assignments_count; p++) {
        for (uint32_t r = 0; r < REPLICAS; r++) {
            uint32_t place = p < SPREAD_LED ? r : (r + 1) % REPLICAS;
            ids[p][r] = (int32_t)((t->node + place) % sim_cluster_brokers(t->o.cluster)) + 1;
        }
        assignments[p].partition_index = p;
        assignments[p].broker_ids = ids[p];
        assignments[p].broker_ids_count = topic == 0 ? REPLICAS : 1;
    }
    struct kw_create_topics_request rq = {
        .topics = &wanted, .topics_count = 1, .timeout_ms = CALL_MS / 2};
    call(t, KW_API_CREATE_TOPICS, &rq, take_created);
}

static void take_deleted(void *arg, const void *response)
{
    const struct kw_delete_topics_response *r = response;
    answer(arg, r != NULL && (r->responses[0].error_code == KW_NONE ||
                              r->responses[0].error_code == KW_UNKNOWN_TOPIC_OR_PARTITION));
}

static void delete_topic(struct trial *t, uint32_t topic)
{
    struct kw_delete_topics_request_topic wanted = {.name = kw_str_of(t->topics.topic[topic].name)};
    struct kw_delete_topics_request rq = {
        .topics = &wanted, .topics_count = 1, .timeout_ms = CALL_MS / 2};
    call(t, KW_API_DELETE_TOPICS, &rq, take_deleted);
}

/* ---- writers ---- */

static void take_produced(void *arg, const void *response)
{
    struct writer *w = arg;
    const struct kw_produce_response *r = response;
    w->busy = false;
    if (r == NULL || r->responses[0].partition_responses[0].error_code != KW_NONE) {
        w->error = (int16_t)(r != NULL ? r->responses[0].partition_responses[0].error_code : -1);
        sim_client_refresh(w->client);
        return;
    }
    int64_t offset = r->responses[0].partition_responses[0].base_offset;
    sim_check(w->trial->o.checks, SIM_CHECK_P42, offset >= w->end,
              "%s-%d gives out offset %lld again, after it has acknowledged all below %lld",
              w->topic, w->index, (long long)offset, (long long)w->end);
    w->end = offset + 1;
    w->acked_ms = w->sent_ms;
}

static void produce(struct writer *w)
{
    static const uint8_t value[VALUE_BYTES];
    struct kw_batch_builder builder;
    struct kb_block *batch = NULL;
    struct kw_produce_request rq;
    kw_batch_builder_init(&builder);
    int r = kw_batch_builder_add(&builder, sim_world_wall_ms(w->trial->o.world),
                                 kw_bytes_of("k", 1), kw_bytes_of(value, sizeof(value)));
    if (r == 0)
        r = kw_batch_builder_finish(&builder, &batch);
    KB_ASSERT(r == 0);
    kw_batch_builder_release(&builder);
    struct kw_produce_request_partition partition = {
        .index = w->index, .records = kw_bytes_of(batch->data, batch->size)};
    struct kw_produce_request_topic topic = {
        .name = kw_str_of(w->topic), .partition_data = &partition, .partition_data_count = 1};
    kw_produce_request_init(&rq);
    rq.acks = -1;
    rq.timeout_ms = CALL_MS / 2;
    rq.topic_data = &topic;
    rq.topic_data_count = 1;
    w->busy = true;
    w->sent_ms = now_ms(w->trial);
    /* A single replica is asked even if it is not the leader. */
    int32_t broker = is_single(w) ? (int32_t)w->trial->node + 1
                                  : sim_client_partition(w->client, w->partition)->leader;
    sim_client_call(w->client, broker, KW_API_PRODUCE, &rq, take_produced, w);
    (void)kb_block_unref(batch);
}

static void write_for(struct trial *t, uint64_t duration_ms)
{
    for (uint64_t ms = 0; ms < duration_ms; ms += STEP_MS) {
        for (struct writer *w = t->writers; w < t->writers + t->count; w++) {
            if (!w->busy)
                produce(w);
        }
        sim_world_run_for(t->o.world, STEP_MS);
    }
}

/* With the disk, all partitions must have all replicas. Without it, only those on other disks. */
static const struct writer *find_unwell(const struct trial *t, bool with_disk)
{
    for (const struct writer *w = t->writers; w < t->writers + t->count; w++) {
        bool complete = __builtin_popcount(committed(w).isr) == (is_single(w) ? 1 : REPLICAS);
        bool missing = !with_disk && is_struck(w);
        if (missing && is_single(w))
            continue;
        if (w->acked_ms <= t->since_ms || (!complete && !missing))
            return w;
    }
    return NULL;
}

static bool await_writes(struct trial *t, enum sim_check_id id, bool with_disk, const char *when)
{
    const struct writer *w = NULL;
    t->since_ms = now_ms(t);
    do {
        write_for(t, STEP_MS);
        for (struct writer *e = t->writers; e < t->writers + t->count; e++) {
            e->topic_id = sim_client_topic_id(e->client, is_single(e));
            if (kb_uuid_is_zero(&e->topic_id))
                sim_client_refresh(e->client);
        }
        w = find_unwell(t, with_disk);
    } while (w != NULL && now_ms(t) < t->since_ms + LIMIT_MS);
    if (w == NULL)
        return sim_check(t->o.checks, id, true, " ");
    return sim_check(t->o.checks, id, false,
                     "%d ms after %s, %s-%d on disk %d of node %u has ISR %#x and last error %d",
                     LIMIT_MS, when, w->topic, w->index, w->disk, t->node + 1, committed(w).isr,
                     w->error);
}

/* ---- the steps ---- */

static int32_t assigned_disk(const struct writer *w)
{
    return sim_cluster_assigned_disk(w->trial->o.cluster, w->trial->node, w->topic_id.bytes,
                                     w->index);
}

/* The disk of the last partition that is not beside the metadata: of a single, if possible. */
static struct sim_disk *choose_disk(struct trial *t)
{
    t->disk = 1;
    for (struct writer *w = t->writers; w < t->writers + t->count; w++) {
        w->disk = assigned_disk(w);
        w->before = committed(w);
        w->error = KW_NONE;
        t->disk = w->disk > 0 ? (uint32_t)w->disk : t->disk;
    }
    return sim_host_disk_at(sim_cluster_host(t->o.cluster, t->node), t->disk);
}

static void check_healthy(const struct writer *w, const char *what)
{
    const struct trial *t = w->trial;
    struct sim_metadata_partition now = committed(w);
    sim_check(t->o.checks, SIM_CHECK_P41,
              w->error == KW_NONE && now.partition_epoch == w->before.partition_epoch,
              "disk %u of node %u %s; %s-%d on disk %d gets error %d, and goes from leader %d and "
              "ISR %#x to %d and %#x in partition epoch %d",
              t->disk, t->node + 1, what, w->topic, w->index, w->disk, w->error, w->before.leader,
              w->before.isr, now.leader, now.isr, now.partition_epoch);
}

static void check_struck(const struct writer *w, const struct sim_disk *disk, const char *what)
{
    const struct trial *t = w->trial;
    uint64_t failed_ms = sim_disk_failed_us(disk) / 1000;
    if (!is_single(w))
        sim_check(t->o.checks, SIM_CHECK_P41, w->acked_ms + CALL_MS > now_ms(t),
                  "%d ms after disk %u of node %u %s, the other replicas of %s-%d take no writes",
                  FAULT_MS, t->disk, t->node + 1, what, w->topic, w->index);
    if (failed_ms == 0)
        return;
    bool in_isr = (committed(w).isr >> (t->node + 1) & 1) != 0;
    sim_check(t->o.checks, SIM_CHECK_P40,
              is_single(w) ? w->acked_ms < failed_ms + STEP_MS : !in_isr,
              "disk %u of node %u has failed, but its replica of %s-%d %s", t->disk, t->node + 1,
              w->topic, w->index, is_single(w) ? "acknowledges records" : "is in the ISR");
}

static void strike(struct trial *t)
{
    static const char *const names[] = {"fails", "freezes", "fills up", "slows down"};
    enum fault fault = (enum fault)kb_prng_range(&t->prng, FAILS, SLOWS);
    struct sim_disk *disk = choose_disk(t);
    struct sim_disk_settings *s = sim_disk_settings(disk);
    const struct sim_disk_settings sound = *s;
    sim_world_note(t->o.world, "disk %u of node %u %s", t->disk, t->node + 1, names[fault]);
    s->sync_fail_next = fault == FAILS;
    s->capacity_bytes = fault == FILLS ? sim_disk_used_bytes(disk) : 0;
    s->sync_delay_us = fault == SLOWS ? 60000 : 0;
    if (fault == FREEZES)
        sim_disk_stall(disk, FAULT_MS + STEP_MS);
    write_for(t, FAULT_MS);
    for (const struct writer *w = t->writers; w < t->writers + t->count; w++) {
        if (is_struck(w))
            check_struck(w, disk, names[fault]);
        else
            check_healthy(w, names[fault]);
    }
    *s = sound;
}

static bool has_restarted(void *arg)
{
    const struct trial *t = arg;
    const struct sim_env *env = sim_cluster_env(t->o.cluster, t->node);
    return env != NULL && sim_env_life(env) > t->life;
}

static void restart(struct trial *t, enum sim_disk_state state)
{
    const struct sim_env *env = sim_cluster_env(t->o.cluster, t->node);
    t->life = env != NULL ? sim_env_life(env) : 0;
    sim_cluster_set_disk_state(t->o.cluster, t->node, t->disk, state);
    sim_cluster_restart(t->o.cluster, t->node,
                        (enum sim_restart)kb_prng_range(&t->prng, 0, SIM_RESTART_STOP));
    (void)sim_world_run_until(t->o.world, has_restarted, t, LIMIT_MS);
}

static void start_without_disk(struct trial *t)
{
    restart(t, (enum sim_disk_state)kb_prng_range(&t->prng, SIM_DISK_UNLISTED, SIM_DISK_EMPTY));
    if (!await_writes(t, SIM_CHECK_P41, false, "a start without another disk"))
        return;
    write_for(t, MISSING_MS);
    for (const struct writer *w = t->writers; w < t->writers + t->count; w++) {
        struct sim_metadata_partition now = committed(w);
        if (is_struck(w))
            sim_check(t->o.checks, SIM_CHECK_P42,
                      assigned_disk(w) == w->disk && (now.isr >> (t->node + 1) & 1) == 0 &&
                          (!is_single(w) || w->acked_ms <= t->since_ms),
                      "disk %u of node %u is missing; %s-%d is assigned disk %d, with ISR %#x",
                      t->disk, t->node + 1, w->topic, w->index, assigned_disk(w), now.isr);
    }
}

static void take_removed(void *arg, const void *response)
{
    const struct kb_view *body = response;
    Kvorum__DirectoryResult *r =
        body != NULL ? kvorum__directory_result__unpack(NULL, body->size, body->data) : NULL;
    answer(arg, r != NULL && r->has_error && !r->unfinished &&
                    (r->error == KW_NONE || r->error == KW_LOG_DIR_NOT_FOUND));
    kvorum__directory_result__free_unpacked(r, NULL);
}

/* The replicas are made again on the other disks, so the returning one brings second copies. */
static void give_up_disk(struct trial *t)
{
    Kvorum__DirectoryRemoval rq = KVORUM__DIRECTORY_REMOVAL__INIT;
    rq.has_node_id = true;
    rq.node_id = (int32_t)t->node + 1;
    rq.directory = kc_str(sim_mount_data_dir(t->disk));
    if (t->topics.count > 1)
        delete_topic(t, --t->topics.count);
    t->count = SPREAD;
    sim_world_note(t->o.world, "disk %u of node %u is removed", t->disk, t->node + 1);
    call(t, KW_API_KVORUM_REMOVE_LOG_DIR, &rq, take_removed);
    if (kb_prng_below(&t->prng, 2) == 0)
        (void)await_writes(t, SIM_CHECK_P21, true, "the removal of a disk");
}

/* The other topics have replicas on that disk too. */
static void await_whole(const struct trial *t)
{
    const struct sim_metadata_check *metadata = sim_cluster_metadata(t->o.cluster);
    char text[96];
    for (uint64_t ms = 0; ms < LIMIT_MS && !sim_metadata_check_whole(metadata, text); ms += STEP_MS)
        sim_world_run_for(t->o.world, STEP_MS);
    sim_check(t->o.checks, SIM_CHECK_P21, sim_metadata_check_whole(metadata, text),
              "%d ms after the return of a disk: %s", LIMIT_MS, text);
    sim_world_run_for(t->o.world, CALL_MS);
    sim_cluster_check_copies(t->o.cluster);
}

static void start_writers(struct trial *t)
{
    struct kb_env *env = sim_env_kb(sim_world_add_env(t->o.world, "dirs-trial"));
    struct sim_client_options options = t->o.client;
    options.topics = &t->topics;
    options.request_timeout_ms = CALL_MS;
    t->count = sim_topics_partitions(&t->topics);
    for (uint32_t p = 0; p < t->count; p++) {
        struct writer *w = &t->writers[p];
        uint32_t topic = 0;
        *w = (struct writer){
            .trial = t, .client = sim_client_new(env, &options), .partition = p, .disk = -1};
        sim_topics_split(&t->topics, p, &topic, &w->index);
        w->topic = t->topics.topic[topic].name;
        sim_client_set_version(w->client, KW_API_PRODUCE, 9);
        sim_client_set_version(w->client, KW_API_DELETE_TOPICS, 6);
    }
}

void sim_dirs_trial_run(const struct sim_workloads_options *o, bool singles)
{
    struct trial t = {
        .o = *o,
        .topics = {.topic = {{"spread", SPREAD}, {"single", SINGLES}}, .count = singles ? 2 : 1}};
    kb_prng_init(&t.prng, sim_world_seed(o->world) ^ UINT64_C(0x747269616c));
    t.node = (uint32_t)kb_prng_below(&t.prng, sim_cluster_brokers(o->cluster));
    sim_cluster_faults_resume(o->cluster);
    start_writers(&t);
    for (uint32_t i = 0; i < t.topics.count; i++)
        create(&t, i);
    for (uint32_t p = 0; p < t.count; p++)
        sim_client_refresh(t.writers[p].client);
    sim_world_run_for(o->world, STEP_MS);
    if (await_writes(&t, SIM_CHECK_LIVE, true, "their creation")) {
        strike(&t);
        start_without_disk(&t);
        if (kb_prng_below(&t.prng, 3) == 0)
            give_up_disk(&t);
        restart(&t, SIM_DISK_PRESENT);
        if (await_writes(&t, SIM_CHECK_P42, true, "the return of a disk"))
            await_whole(&t);
    }
    for (uint32_t i = 0; i < t.topics.count; i++)
        delete_topic(&t, i);
    for (uint32_t p = 0; p < SPREAD + SINGLES; p++)
        (void)sim_client_free(t.writers[p].client);
}
