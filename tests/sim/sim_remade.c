#include "tests/sim/sim_remade.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/kafka/messages.h"
#include "tests/sim/sim_consumer.h"
#include "tests/sim/sim_env.h"
#include "tests/sim/sim_history.h"
#include "tests/sim/sim_producer.h"

#define TOPIC "again"
#define PARTITIONS_MAX 3
#define REPLICAS 3
#define TICK_MS 10
#define CALL_TIMEOUT_MS 1500
#define REQUEST_MS 2500
#define DELETE_TOPICS_BY_ID 6
#define CREATE_TOPICS_TELLS_ID 7
#define STEP_MS 50
#define END_LIMIT_MS 20000

enum phase {
    PHASE_GONE,    /* to be made */
    PHASE_UNKNOWN, /* it is there, by a call whose answer was lost: which one is it? */
    PHASE_WRITTEN,
    PHASE_DOOMED, /* to be deleted */
};

struct sim_remade {
    struct sim_remade_options options;
    struct sim_topics topics;
    struct kb_uuid id; /* of the topic there is, or was last */
    struct sim_env *env;
    struct sim_client *admin;
    struct sim_history *history; /* of this topic alone */
    struct sim_producer *producer;
    struct kb_timer *tick;
    enum phase phase;
    bool asking, stopped;
    bool strict;         /* written to only while all replicas are in sync */
    uint64_t until_ms;   /* it is written */
    struct kb_uuid *ids; /* of all that were made */
    size_t made, ids_capacity;
};

static uint64_t draw(struct sim_remade *r, uint64_t low, uint64_t high)
{
    return low + kb_env_random_u64(sim_env_kb(r->env)) % (high - low + 1);
}

static void call(struct sim_remade *r, int16_t api_key, const void *request, sim_answer_fn *fn)
{
    r->asking = true;
    sim_client_call(r->admin, SIM_ANY_BROKER, api_key, request, fn, r);
}

/* ---- writing ---- */

static struct sim_client_options client_options(struct sim_remade *r)
{
    struct sim_client_options o = r->options.client;
    o.topics = &r->topics;
    o.topic_id = &r->id;
    return o;
}

/* Half the time for less than the second after which checkpoints are written. */
static void begin_writing(struct sim_remade *r, const struct kb_uuid *id)
{
    struct sim_producer_options po = {.checks = r->options.checks,
                                      .acks = -1,
                                      .idempotent = true,
                                      .interval_ms_min = 5,
                                      .interval_ms_max = 60,
                                      .records_max = 3};
    r->id = *id;
    kb_array_reserve(r->ids, r->made, r->ids_capacity);
    r->ids[r->made++] = *id;
    r->phase = PHASE_WRITTEN;
    r->until_ms = kb_env_now_ms(sim_env_kb(r->env)) + draw(r, 50, draw(r, 0, 1) == 0 ? 1000 : 4000);
    r->history = sim_history_new(r->options.checks, sim_topics_partitions(&r->topics));
    po.client = client_options(r);
    po.history = r->history;
    r->producer = sim_producer_new(sim_env_kb(r->env), &po);
}

static void end_writing(struct sim_remade *r)
{
    r->producer = sim_producer_free(r->producer);
    r->history = sim_history_free(r->history);
}

/* ---- making and deleting ---- */

static void take_created(void *arg, const void *response)
{
    struct sim_remade *r = arg;
    const struct kw_create_topics_response *rs = response;
    r->asking = false;
    if (rs == NULL || rs->topics_count != 1)
        return;
    if (rs->topics[0].error_code == KW_NONE)
        begin_writing(r, &rs->topics[0].topic_id);
    else if (rs->topics[0].error_code == KW_TOPIC_ALREADY_EXISTS)
        r->phase = PHASE_UNKNOWN;
}

static void create(struct sim_remade *r)
{
    struct kw_create_topics_request rq;
    struct kw_create_topics_request_config config = {.name = KW_STR("min.insync.replicas"),
                                                     .value = KW_STR("3")};
    struct kw_create_topics_request_topic topic = {.name = KW_STR(TOPIC),
                                                   .num_partitions = r->topics.topic[0].partitions,
                                                   .replication_factor = REPLICAS,
                                                   .configs = &config,
                                                   .configs_count = r->strict ? 1 : 0};
    kw_create_topics_request_init(&rq);
    rq.timeout_ms = CALL_TIMEOUT_MS;
    rq.topics = &topic;
    rq.topics_count = 1;
    call(r, KW_API_CREATE_TOPICS, &rq, take_created);
}

/* A broker that is behind may still tell of any one before (seed 20700). */
static bool is_former(const struct sim_remade *r, const struct kb_uuid *id)
{
    for (size_t i = 0; i < r->made; i++) {
        if (kb_uuid_equal(&r->ids[i], id))
            return true;
    }
    return false;
}

static void take_described(void *arg, const void *response)
{
    struct sim_remade *r = arg;
    const struct kw_metadata_response *rs = response;
    r->asking = false;
    if (rs == NULL || rs->topics_count != 1 || rs->topics[0].error_code != KW_NONE ||
        is_former(r, &rs->topics[0].topic_id))
        return;
    r->topics.topic[0].partitions = rs->topics[0].partitions_count;
    begin_writing(r, &rs->topics[0].topic_id);
}

static void describe(struct sim_remade *r)
{
    struct kw_metadata_request rq;
    struct kw_metadata_request_topic topic = {.name = KW_STR(TOPIC)};
    kw_metadata_request_init(&rq);
    rq.topics = &topic;
    rq.topics_count = 1;
    rq.allow_auto_topic_creation = false;
    call(r, KW_API_METADATA, &rq, take_described);
}

static void take_deleted(void *arg, const void *response)
{
    struct sim_remade *r = arg;
    const struct kw_delete_topics_response *rs = response;
    r->asking = false;
    if (rs == NULL || rs->responses_count != 1 ||
        (rs->responses[0].error_code != KW_NONE &&
         rs->responses[0].error_code != KW_UNKNOWN_TOPIC_ID))
        return;
    r->topics.topic[0].partitions = (int32_t)draw(r, 1, PARTITIONS_MAX);
    r->strict = draw(r, 0, 2) == 0;
    r->phase = PHASE_GONE;
    create(r);
}

/* By its id: a call that is late must not strike the next one. */
static void remove_topic(struct sim_remade *r)
{
    struct kw_delete_topics_request rq;
    struct kw_delete_topics_request_topic topic = {.name = kw_str_null(), .topic_id = r->id};
    kw_delete_topics_request_init(&rq);
    rq.timeout_ms = CALL_TIMEOUT_MS;
    rq.topics = &topic;
    rq.topics_count = 1;
    call(r, KW_API_DELETE_TOPICS, &rq, take_deleted);
}

static void on_tick(void *arg)
{
    struct sim_remade *r = arg;
    kb_timer_arm(r->tick, TICK_MS);
    if (r->phase == PHASE_WRITTEN && !r->stopped &&
        kb_env_now_ms(sim_env_kb(r->env)) >= r->until_ms) {
        end_writing(r);
        r->phase = PHASE_DOOMED;
    }
    if (r->asking)
        return;
    if (r->phase == PHASE_GONE)
        create(r);
    else if (r->phase == PHASE_UNKNOWN)
        describe(r);
    else if (r->phase == PHASE_DOOMED)
        remove_topic(r);
}

/* ---- the end ---- */

static void on_record(void *arg, uint32_t partition, int64_t offset, struct kb_view value)
{
    sim_history_final(((struct sim_remade *)arg)->history, TOPIC, partition, offset, value);
}

static bool all_read(struct sim_remade *r, const struct sim_consumer *consumer)
{
    for (uint32_t p = 0; p < sim_topics_partitions(&r->topics); p++) {
        int64_t end = sim_consumer_high_watermark(consumer, p);
        if (end == 0 || sim_consumer_position(consumer, p) < end)
            return false;
    }
    return true;
}

static void read_all(struct sim_remade *r)
{
    struct sim_env *env = sim_world_add_env(r->options.world, "remade_reader");
    struct sim_consumer_options co = {.client = client_options(r),
                                      .checks = r->options.checks,
                                      .number = 7,
                                      .max_wait_ms = 50,
                                      .on_record = on_record,
                                      .arg = r};
    struct sim_consumer *consumer = sim_consumer_new(sim_env_kb(env), &co);
    for (uint64_t ms = 0; ms < END_LIMIT_MS && !all_read(r, consumer); ms += STEP_MS)
        sim_world_run_for(r->options.world, STEP_MS);
    if (sim_check(r->options.checks, SIM_CHECK_LIVE, all_read(r, consumer),
                  "topic " TOPIC " is not read to its end in %d ms", END_LIMIT_MS)) {
        for (uint32_t p = 0; p < sim_topics_partitions(&r->topics); p++)
            sim_history_final_end(r->history, TOPIC, p, sim_consumer_position(consumer, p));
        sim_history_judge(r->history);
    }
    (void)sim_consumer_free(consumer);
}

void sim_remade_judge(struct sim_remade *r)
{
    bool pushed = false;
    for (uint64_t ms = 0; ms < END_LIMIT_MS; ms += STEP_MS) {
        if (pushed && sim_producer_is_idle(r->producer))
            break;
        if (r->phase == PHASE_WRITTEN && !pushed) {
            sim_producer_stop(r->producer);
            for (uint32_t p = 0; p < sim_topics_partitions(&r->topics); p++)
                sim_producer_push(r->producer, p);
            pushed = true;
        }
        sim_world_run_for(r->options.world, STEP_MS);
    }
    if (sim_check(r->options.checks, SIM_CHECK_LIVE, pushed && sim_producer_is_idle(r->producer),
                  "topic " TOPIC " is not written to in %d ms", END_LIMIT_MS))
        read_all(r);
}

/* ---- life ---- */

struct sim_remade *sim_remade_new(const struct sim_remade_options *options)
{
    struct sim_remade *r = kb_new(struct sim_remade);
    r->options = *options;
    r->topics = (struct sim_topics){.topic = {{TOPIC, 1}}, .count = 1};
    r->options.client.topics = &r->topics;
    r->env = sim_world_add_env(options->world, "remaker");
    return r;
}

void sim_remade_start(struct sim_remade *r)
{
    struct kb_env *env = sim_env_kb(r->env);
    r->admin = sim_client_new(env, &r->options.client);
    sim_client_set_timeout(r->admin, REQUEST_MS);
    sim_client_set_version(r->admin, KW_API_DELETE_TOPICS, DELETE_TOPICS_BY_ID);
    sim_client_set_version(r->admin, KW_API_CREATE_TOPICS, CREATE_TOPICS_TELLS_ID);
    r->tick = kb_timer_new(env, on_tick, r);
    kb_timer_arm(r->tick, TICK_MS);
}

void sim_remade_stop(struct sim_remade *r)
{
    r->stopped = true;
}

uint64_t sim_remade_count(const struct sim_remade *r)
{
    return r->made > 0 ? r->made - 1 : 0;
}

void sim_remade_end(struct sim_remade *r)
{
    end_writing(r);
    r->admin = sim_client_free(r->admin);
    r->tick = kb_timer_free(r->tick);
}

struct sim_remade *sim_remade_free(struct sim_remade *r)
{
    if (r != NULL)
        free(r->ids);
    free(r);
    return NULL;
}
