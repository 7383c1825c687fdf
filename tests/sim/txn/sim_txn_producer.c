#include "tests/sim/txn/sim_txn_producer.h"

#include <inttypes.h>
#include <string.h>

#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "tests/sim/sim_group_wire.h"
#include "tests/sim/txn/sim_txn_wire.h"

enum { RETRY_MS = 100, IDLE_MS_MAX = 900, FETCH_BYTES = 1 << 20 };

/* In the order of one round. */
enum step {
    STEP_INIT,
    STEP_POSITION,
    STEP_CONSUME,
    STEP_ADD_PARTITIONS,
    STEP_PRODUCE,
    STEP_ADD_OFFSETS,
    STEP_COMMIT_OFFSETS,
    STEP_PEEK, /* at the group's offset, while its own is pending */
    STEP_END,
    STEP_END_AGAIN,
    STEP_END_OPPOSITE,
    STEP_COUNT,
};
static const int16_t step_apis[STEP_COUNT] = {
    [STEP_INIT] = KW_API_INIT_PRODUCER_ID,
    [STEP_POSITION] = KW_API_OFFSET_FETCH,
    [STEP_CONSUME] = KW_API_FETCH,
    [STEP_ADD_PARTITIONS] = KW_API_ADD_PARTITIONS_TO_TXN,
    [STEP_PRODUCE] = KW_API_PRODUCE,
    [STEP_ADD_OFFSETS] = KW_API_ADD_OFFSETS_TO_TXN,
    [STEP_COMMIT_OFFSETS] = KW_API_TXN_OFFSET_COMMIT,
    [STEP_PEEK] = KW_API_OFFSET_FETCH,
    [STEP_END] = KW_API_END_TXN,
    [STEP_END_AGAIN] = KW_API_END_TXN,
    [STEP_END_OPPOSITE] = KW_API_END_TXN,
};

enum style {
    STYLE_PROPER,
    STYLE_RACING,  /* aborts without waiting for its writes */
    STYLE_OUTSIDE, /* protocol 1: writes without AddPartitionsToTxn */
};

struct write_result {
    struct sim_txn_producer *producer;
    int16_t error; /* of the last attempt */
    bool acknowledged;
};

struct sim_txn_producer {
    struct kb_env *env;
    struct sim_txn_producer_options options;
    struct sim_client *client;
    struct kb_timer *timer;
    bool v2, hurries, holds, holding, fenced;
    uint64_t paused_until_ms;

    int64_t producer_id;
    int16_t epoch;
    int32_t sequences[SIM_TXN_DATA_TOPICS];
    bool epoch_unused;
    /* A request of this epoch may still arrive. Protocol 1 would take it for a part of the next
     * transaction (KAFKA-17754), so the producer bumps its epoch first. */
    bool needs_epoch;

    enum step step;
    enum style style;
    struct sim_txn txn;
    struct sim_txn ended; /* the last one whose EndTxn succeeded */
    struct write_result results[SIM_TXN_WRITES_MAX];
    uint32_t in_flight;
    struct sim_txn_offset_query query;
    struct sim_txn_read input;
};

static uint32_t draw(struct sim_txn_producer *p, uint32_t count)
{
    return (uint32_t)(kb_env_random_u64(p->env) % count);
}

static void set_epoch(struct sim_txn_producer *p, int64_t producer_id, int16_t epoch)
{
    p->producer_id = producer_id;
    p->epoch = epoch;
    p->epoch_unused = true;
    p->needs_epoch = false;
    memset(p->sequences, 0, sizeof(p->sequences));
}

/* ---- choosing the next step ---- */

static void plan(struct sim_txn_producer *p)
{
    struct sim_txn *t = &p->txn;
    bool copies = p->options.copies;
    *t = (struct sim_txn){.id = p->options.id,
                          .producer_id = p->producer_id,
                          .epoch = p->epoch,
                          .v2 = p->v2,
                          .next_input = -1};
    p->style = draw(p, 8) == 0 ? STYLE_RACING : STYLE_PROPER;
    if (!p->v2 && p->epoch_unused && draw(p, 8) == 0)
        p->style = STYLE_OUTSIDE;
    t->commit = p->style == STYLE_PROPER && draw(p, 4) != 0;
    t->writes_count = copies ? p->input.visible_count : 1 + draw(p, SIM_TXN_WRITES_MAX);
    for (uint32_t i = 0; i < t->writes_count; i++) {
        struct sim_txn_write *w = &t->writes[i];
        w->topic = copies ? SIM_TXN_COMPACTED + draw(p, 2) : draw(p, SIM_TXN_DATA_TOPICS);
        w->key = (uint8_t)draw(p, SIM_TXN_KEYS);
        w->sequence = p->sequences[w->topic]++;
        w->input = copies ? p->input.visible[i] : -1;
        t->next_input = copies ? w->input + 1 : -1;
        p->results[i] = (struct write_result){.producer = p};
    }
    p->epoch_unused = false;
    p->needs_epoch = p->style != STYLE_PROPER;
    sim_txn_check_begin(p->options.check, t);
    kb_log_info("sim",
                "event=txn_begin id=%s serial=%u producer=%" PRId64
                " epoch=%d v2=%d commit=%d style=%d",
                t->id, t->serial, t->producer_id, t->epoch, t->v2, t->commit, p->style);
}

static bool wants(struct sim_txn_producer *p, enum step step)
{
    bool copies = p->options.copies;
    switch (step) {
    case STEP_INIT:
        return p->needs_epoch;
    case STEP_POSITION:
    case STEP_CONSUME:
    case STEP_COMMIT_OFFSETS:
        return copies;
    case STEP_ADD_PARTITIONS:
        return !p->v2 && p->style != STYLE_OUTSIDE;
    case STEP_ADD_OFFSETS:
        return copies && !p->v2 && p->style != STYLE_OUTSIDE;
    case STEP_PEEK:
        return copies && p->style == STYLE_PROPER && draw(p, 3) == 0;
    case STEP_END:
        return p->style != STYLE_OUTSIDE;
    case STEP_END_AGAIN:
    case STEP_END_OPPOSITE:
        return !p->needs_epoch && draw(p, 8) == 0;
    default:
        return true;
    }
}

/* Most requests follow at once, so that they meet the markers of the transaction before. */
static void advance(struct sim_txn_producer *p)
{
    do {
        p->step = (enum step)((p->step + 1) % STEP_COUNT);
        if (p->step == STEP_ADD_PARTITIONS)
            plan(p);
    } while (!wants(p, p->step));
    bool may_idle = p->step == STEP_PRODUCE || (p->step == STEP_END && p->style == STYLE_PROPER);
    bool idles = may_idle && !p->hurries && draw(p, 3) != 0;
    kb_timer_arm(p->timer, draw(p, idles ? IDLE_MS_MAX : 4));
}

static void retry_from(struct sim_txn_producer *p, enum step step)
{
    p->step = step;
    kb_timer_arm(p->timer, RETRY_MS);
}

/* ---- responses ---- */

static bool is_retriable(int16_t error)
{
    return kw_error_retriable(error) || error == KW_CONCURRENT_TRANSACTIONS;
}

static void on_error(struct sim_txn_producer *p, int16_t error)
{
    kb_log_info("sim", "event=txn_error id=%s serial=%u api=%s error=%s", p->options.id,
                p->txn.serial, kw_api_find(step_apis[p->step])->name, kw_error_name(error));
    if (p->step == STEP_PEEK || p->step == STEP_END_OPPOSITE) {
        advance(p);
    } else if (is_retriable(error) || p->step == STEP_POSITION || p->step == STEP_CONSUME) {
        sim_client_refresh(p->client);
        retry_from(p, p->step);
    } else if (p->step == STEP_INIT) {
        p->fenced = true;
    } else {
        sim_txn_check_refused(p->options.check, &p->txn, step_apis[p->step], error);
        retry_from(p, STEP_INIT);
    }
}

/* False: the step is to be repeated. */
static bool on_success(struct sim_txn_producer *p, const void *response)
{
    const struct kw_init_producer_id_response *init = response;
    const struct kw_end_txn_response *end = response;
    struct kw_str metadata = {0};
    int64_t offset = -1;
    switch (step_apis[p->step]) {
    case KW_API_INIT_PRODUCER_ID:
        sim_txn_check_initialized(p->options.check, init->producer_id, init->producer_epoch);
        set_epoch(p, init->producer_id, init->producer_epoch);
        return true;
    case KW_API_OFFSET_FETCH:
        (void)sim_group_fetched(p->client, &sim_txn_topics, SIM_TXN_KEPT, response, &offset,
                                &metadata);
        sim_txn_check_offset(p->options.check, &p->query, offset, metadata);
        p->input.from = offset > 0 ? offset : 0;
        return true;
    case KW_API_FETCH:
        p->input.response = ((const struct kw_fetch_response *)response)->responses[0].partitions;
        sim_txn_check_read(p->options.check, &p->input);
        p->input.from = p->input.next;
        return p->input.visible_count > 0;
    case KW_API_END_TXN:
        sim_txn_check_ended(p->options.check, &p->txn,
                            p->txn.commit != (p->step == STEP_END_OPPOSITE), end);
        p->ended = p->txn;
        if (p->v2)
            set_epoch(p, end->producer_id, end->producer_epoch);
        return true;
    default:
        return true;
    }
}

static void on_response(void *arg, const void *response)
{
    struct sim_txn_producer *p = arg;
    int16_t error = sim_txn_error(p->client, step_apis[p->step], response);
    p->needs_epoch = p->needs_epoch || response == NULL;
    if (response == NULL || error != KW_NONE)
        on_error(p, error);
    else if (on_success(p, response))
        advance(p);
    else
        retry_from(p, p->step);
}

/* The first failed write counts: it makes those after it out of order. */
static void on_produced(void *arg, const void *response)
{
    struct write_result *result = arg;
    struct sim_txn_producer *p = result->producer;
    result->error = sim_txn_error(p->client, KW_API_PRODUCE, response);
    result->acknowledged = result->error == KW_NONE;
    p->needs_epoch = p->needs_epoch || response == NULL;
    if (--p->in_flight > 0)
        return;
    for (uint32_t i = 0; i < p->txn.writes_count; i++) {
        if (!p->results[i].acknowledged) {
            on_error(p, p->results[i].error);
            return;
        }
    }
    advance(p);
}

/* The history shows whether such a request did harm. */
static void ignore_response(void *arg, const void *response)
{
}

/* ---- requests ---- */

static void repeat_old_request(struct sim_txn_producer *p)
{
    const struct sim_txn_call call = {p->client, ignore_response, NULL};
    const struct sim_txn *old = &p->ended;
    if (old->serial == 0 || old->epoch == p->epoch || draw(p, 6) != 0)
        return;
    uint32_t kind = draw(p, 4);
    if (kind == 0)
        sim_txn_send_end(call, old, old->commit);
    else if (kind == 1 && !old->v2)
        sim_txn_send_add_partitions(call, old);
    else if (kind == 2 && old->next_input >= 0)
        sim_txn_send_offset_commit(call, old);
    else
        sim_txn_send_produce(call, old, draw(p, old->writes_count));
}

static void write_without_waiting(struct sim_txn_producer *p)
{
    const struct sim_txn_call call = {p->client, ignore_response, NULL};
    for (uint32_t i = 0; p->step == STEP_PRODUCE && i < p->txn.writes_count; i++)
        sim_txn_send_produce(call, &p->txn, i);
    if (p->step == STEP_COMMIT_OFFSETS)
        sim_txn_send_offset_commit(call, &p->txn);
    advance(p);
}

static void produce(struct sim_txn_producer *p)
{
    for (uint32_t i = 0; i < p->txn.writes_count; i++) {
        if (p->results[i].acknowledged)
            continue;
        p->in_flight++;
        sim_txn_send_produce((struct sim_txn_call){p->client, on_produced, &p->results[i]}, &p->txn,
                             i);
    }
}

static void send_step(struct sim_txn_producer *p)
{
    const struct sim_txn_call call = {p->client, on_response, p};
    switch (p->step) {
    case STEP_INIT:
        sim_txn_send_init(call, p->options.id, p->producer_id, p->epoch, p->options.timeout_ms);
        break;
    case STEP_POSITION:
    case STEP_PEEK:
        p->query = sim_txn_check_offset_query(p->options.check, draw(p, 2) == 0);
        sim_txn_send_offset_fetch(call, p->query.require_stable);
        break;
    case STEP_CONSUME:
        p->input.broker = sim_client_partition(p->client, SIM_TXN_KEPT)->leader;
        sim_txn_send_fetch(call, SIM_TXN_KEPT, p->input.from, FETCH_BYTES);
        break;
    case STEP_ADD_PARTITIONS:
        sim_txn_send_add_partitions(call, &p->txn);
        break;
    case STEP_PRODUCE:
        produce(p);
        break;
    case STEP_ADD_OFFSETS:
        sim_txn_send_add_offsets(call, &p->txn);
        break;
    case STEP_COMMIT_OFFSETS:
        sim_txn_send_offset_commit(call, &p->txn);
        break;
    default:
        sim_txn_check_ending(p->options.check, &p->txn);
        sim_txn_send_end(call, &p->txn, p->txn.commit != (p->step == STEP_END_OPPOSITE));
    }
}

static void on_timer(void *arg)
{
    struct sim_txn_producer *p = arg;
    p->holding = p->holds && p->step == STEP_END && p->style == STYLE_PROPER;
    if (p->holding || kb_env_now_ms(p->env) < p->paused_until_ms) {
        retry_from(p, p->step);
        return;
    }
    if (p->step > STEP_CONSUME)
        repeat_old_request(p);
    if (p->style != STYLE_PROPER && (p->step == STEP_PRODUCE || p->step == STEP_COMMIT_OFFSETS))
        write_without_waiting(p);
    else
        send_step(p);
}

/* ---- control ---- */

struct sim_txn_producer *sim_txn_producer_new(struct kb_env *env,
                                              const struct sim_txn_producer_options *options)
{
    struct sim_txn_producer *p = kb_new(struct sim_txn_producer);
    p->env = env;
    p->options = *options;
    p->v2 = draw(p, 2) == 0;
    p->input.topic = SIM_TXN_KEPT;
    p->client = sim_client_new(env, &options->client);
    p->timer = kb_timer_new(env, on_timer, p);
    set_epoch(p, -1, -1);
    sim_txn_choose_versions(p->client, p->v2);
    sim_client_refresh(p->client);
    retry_from(p, STEP_INIT);
    return p;
}

struct sim_txn_producer *sim_txn_producer_free(struct sim_txn_producer *p)
{
    if (p == NULL)
        return NULL;
    p->timer = kb_timer_free(p->timer);
    p->client = sim_client_free(p->client);
    return kb_free(p);
}

void sim_txn_producer_pause(struct sim_txn_producer *p, uint64_t ms)
{
    p->paused_until_ms = kb_env_now_ms(p->env) + ms;
}

void sim_txn_producer_hurry(struct sim_txn_producer *p)
{
    p->hurries = true;
}

void sim_txn_producer_hold(struct sim_txn_producer *p)
{
    p->holds = true;
}

bool sim_txn_producer_is_holding(const struct sim_txn_producer *p)
{
    return p->holding;
}

bool sim_txn_producer_is_fenced(const struct sim_txn_producer *p)
{
    return p->fenced;
}
