#include "tests/sim/recovery/sim_loss.h"

#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/kafka/batch.h"
#include "proto/kafka/messages.h"
#include "tests/sim/sim_consumer.h"
#include "tests/sim/sim_producer.h"
#include "tests/sim/recovery/sim_repair_probe.h"

enum { OFFSETS_MAX = 8192, READ_LIMIT_MS = 20000, STEP_MS = 100, RECORD_BYTES_MAX = 1 << 20 };

struct offset {
    bool owed;     /* acknowledged, and no other record has its key */
    bool doomed;   /* the record's last copy may be corrupted */
    bool accepted; /* the operator has begun to give it up */
};

struct sim_loss {
    struct sim_workloads_options o;
    struct sim_topics topics;
    bool compacted, asking, created;
    struct sim_env *env;
    struct sim_history *history;
    struct sim_client *admin;
    struct sim_producer *producer;
    struct sim_consumer *consumer;
    struct sim_repair_accept *accept;
    struct offset offsets[OFFSETS_MAX];
    int64_t owed_end;
    int64_t next; /* the consumer has passed everything below */
};

static struct offset *offset_at(struct sim_loss *l, int64_t offset)
{
    KB_ASSERT(offset >= 0);
    KB_ASSERT(offset < OFFSETS_MAX);
    return &l->offsets[offset];
}

/* ---- the topic and its producer ---- */

static void on_created(void *arg, const void *response)
{
    struct sim_loss *l = arg;
    const struct kw_create_topics_response *rs = response;
    l->asking = false;
    l->created = rs != NULL && rs->topics_count == 1 &&
                 (rs->topics[0].error_code == KW_NONE ||
                  rs->topics[0].error_code == KW_TOPIC_ALREADY_EXISTS);
}

bool sim_loss_prepare(struct sim_loss *l)
{
    struct kw_create_topics_request_config configs[] = {
        {.name = KW_STR("segment.ms"), .value = KW_STR("2000")},
        {.name = KW_STR("cleanup.policy"), .value = KW_STR("compact")},
        {.name = KW_STR("min.cleanable.dirty.ratio"), .value = KW_STR("0.01")}};
    struct kw_create_topics_request_topic topic = {.name = KW_STR(SIM_LOSS_TOPIC),
                                                   .num_partitions = 1,
                                                   .replication_factor = 3,
                                                   .configs = configs,
                                                   .configs_count = l->compacted ? 3 : 1};
    struct kw_create_topics_request rq = {.timeout_ms = 2000, .topics = &topic, .topics_count = 1};
    if (l->created || l->asking)
        return l->created;
    l->asking = true;
    sim_client_call(l->admin, SIM_ANY_BROKER, KW_API_CREATE_TOPICS, &rq, on_created, l);
    return false;
}

/* Every other record has the same key, so that compaction leaves gaps. */
static bool fill(void *arg, uint64_t id, struct kb_buf *key, struct kb_buf *value)
{
    const struct sim_loss *l = arg;
    if (l->compacted && id % 2 == 0)
        kb_buf_append(key, "-", 1);
    else
        kb_buf_printf(key, "k%llu", (unsigned long long)id);
    sim_history_value(id, value);
    return true;
}

static void on_ack(void *arg, const struct sim_ack *ack)
{
    struct sim_loss *l = arg;
    struct kw_batch b;
    struct kw_records *it = NULL;
    struct kw_record r;
    if (kw_batch_parse(ack->batch.data, ack->batch.size, &b) != KW_BATCH_WHOLE ||
        kw_records_open(&b, RECORD_BYTES_MAX, &it) < 0)
        return;
    while (kw_records_next(it, &r) == 1) {
        int64_t offset = ack->first_offset + (r.offset - b.base_offset);
        offset_at(l, offset)->owed = r.key.size > 1;
        if (r.key.size > 1 && offset >= l->owed_end)
            l->owed_end = offset + 1;
    }
    (void)kw_records_close(it);
}

/* ---- the consumer ---- */

static void pass(struct sim_loss *l, int64_t to)
{
    for (; l->next < to; l->next++) {
        const struct offset *o = offset_at(l, l->next);
        sim_check(l->o.checks, SIM_CHECK_P24, !o->owed || o->accepted,
                  "a consumer passes offset %lld of " SIM_LOSS_TOPIC ", whose loss nobody accepted",
                  (long long)l->next);
    }
}

static void on_record(void *arg, uint32_t partition, const struct kw_record *r)
{
    struct sim_loss *l = arg;
    (void)partition;
    pass(l, r->offset);
    l->next = r->offset + 1;
}

void sim_loss_start(struct sim_loss *l)
{
    struct sim_producer_options po = {.client = l->o.client,
                                      .history = l->history,
                                      .checks = l->o.checks,
                                      .acks = -1,
                                      .interval_ms_min = 60,
                                      .interval_ms_max = 200,
                                      .records_max = 2,
                                      .on_ack = on_ack,
                                      .on_ack_arg = l,
                                      .fill = fill};
    struct sim_consumer_options co = {.client = l->o.client,
                                      .checks = l->o.checks,
                                      .number = 7,
                                      .max_wait_ms = 200,
                                      .gaps = true,
                                      .on_keyed = on_record,
                                      .arg = l};
    l->producer = sim_producer_new(sim_env_kb(l->env), &po);
    l->consumer = sim_consumer_new(sim_env_kb(l->env), &co);
}

static void read_from_start(struct sim_loss *l)
{
    pass(l, sim_consumer_position(l->consumer, 0));
    l->next = 0;
    sim_consumer_assign(l->consumer, 0, 0);
}

void sim_loss_rewind(struct sim_loss *l)
{
    if (sim_consumer_position(l->consumer, 0) >= sim_consumer_high_watermark(l->consumer, 0))
        read_from_start(l);
}

void sim_loss_stop(struct sim_loss *l)
{
    sim_producer_stop(l->producer);
}

void sim_loss_check(struct sim_loss *l)
{
    read_from_start(l);
    for (uint64_t ms = 0; ms < READ_LIMIT_MS && sim_consumer_position(l->consumer, 0) < l->owed_end;
         ms += STEP_MS)
        sim_world_run_for(l->o.world, STEP_MS);
    int64_t position = sim_consumer_position(l->consumer, 0);
    pass(l, position);
    sim_check(l->o.checks, SIM_CHECK_P23, position >= l->owed_end,
              SIM_LOSS_TOPIC " cannot be read past offset %lld", (long long)position);
}

/* ---- the operator ---- */

void sim_loss_allow(struct sim_loss *l, int64_t from, int64_t to)
{
    for (int64_t offset = from; offset < to; offset++)
        offset_at(l, offset)->doomed = true;
}

/* A broker has said that no replica has these offsets. */
static void give_up(struct sim_loss *l, uint32_t node, const struct sim_range_view *range)
{
    for (int64_t offset = range->from; offset < range->to; offset++) {
        struct offset *o = offset_at(l, offset);
        sim_check(l->o.checks, SIM_CHECK_P23, o->doomed || !o->owed,
                  "node %u finds no copy of offset %lld of " SIM_LOSS_TOPIC ", but one is intact",
                  node + 1, (long long)offset);
        o->accepted = true;
    }
    sim_world_note(l->o.world, "node %u accepts the loss of offsets %lld-%lld", node + 1,
                   (long long)range->from, (long long)range->to - 1);
    sim_repair_accept_start(l->accept, l->o.cluster, node, SIM_LOSS_TOPIC);
}

/* As `log repair` does, give up a range on one replica and wait until the others have copied it. */
static bool is_given_up(struct sim_loss *l, int64_t offset)
{
    bool copy = false;
    for (uint32_t i = 0; i < sim_cluster_nodes(l->o.cluster); i++)
        copy |= sim_repair_probe_has(sim_cluster_node(l->o.cluster, i), SIM_LOSS_TOPIC, offset);
    return copy && offset_at(l, offset)->accepted;
}

void sim_loss_operate(struct sim_loss *l)
{
    struct sim_range_view range;
    for (uint32_t i = 0; i < sim_cluster_nodes(l->o.cluster); i++) {
        if (!sim_cluster_is_running(l->o.cluster, i) ||
            sim_env_is_frozen(sim_cluster_env(l->o.cluster, i)))
            return;
    }
    for (uint32_t i = 0; i < sim_cluster_nodes(l->o.cluster); i++) {
        if (sim_repair_accept_is_running(l->accept))
            return;
        if (sim_repair_probe_range(sim_cluster_node(l->o.cluster, i), SIM_LOSS_TOPIC, &range) &&
            range.no_copy && !is_given_up(l, range.from))
            give_up(l, i, &range);
        /* The topic has no tombstones, but a replica whose log-offsets was torn by a power loss
         * must assume that compaction has purged some. */
        else if (l->compacted && sim_cluster_heal(l->o.cluster)->healed_us != 0)
            sim_repair_force_if_stuck(l->o.cluster, i, SIM_LOSS_TOPIC);
    }
}

/* ---- life ---- */

struct sim_loss *sim_loss_new(const struct sim_workloads_options *options, bool compacted)
{
    struct sim_loss *l = kb_new(struct sim_loss);
    l->o = *options;
    l->compacted = compacted;
    l->topics = (struct sim_topics){.topic = {{SIM_LOSS_TOPIC, 1}}, .count = 1};
    l->o.client.topics = &l->topics;
    l->history = sim_history_new(options->checks, 1);
    l->env = sim_world_add_env(options->world, SIM_LOSS_TOPIC);
    l->admin = sim_client_new(sim_env_kb(l->env), &l->o.client);
    l->accept = sim_repair_accept_new();
    return l;
}

uint64_t sim_loss_end(struct sim_loss *l)
{
    l->producer = sim_producer_free(l->producer);
    l->consumer = sim_consumer_free(l->consumer);
    l->admin = sim_client_free(l->admin);
    return sim_repair_accept_count(l->accept);
}

struct sim_loss *sim_loss_free(struct sim_loss *l)
{
    (void)sim_history_free(l->history);
    (void)sim_repair_accept_free(l->accept);
    return kb_free(l);
}
