/* The clients of a reversal run. Every replica of the standby must read like the primary (P32,
 * P33). An acknowledged record must be there, or after a failover in the trash (P35). */
#include "broker/node/partition/partition.h"
#include "proto/base/assert.h"
#include "tests/sim/mirror/sim_reverse.h"

enum { SERIALS_MAX = 1 << 15, KEYS = 256 };
enum promise { UNACKNOWLEDGED, MAY_DIVERGE, KEPT };

struct writer {
    struct sim_mirror_actor actor; /* first */
    struct sim_pair_load *load;
    const char *transactional_id; /* NULL: it has no producer id */
    enum { STEP_INIT, STEP_WRITE, STEP_END } step;
    int64_t producer_id;
    int16_t epoch;
    int32_t sequences[SIM_PAIR_TOPICS];
    uint32_t topic, serial;
    bool must_fail;
};

struct sim_pair_load {
    struct sim_pair *pair;
    struct writer writers[SIM_PAIR_WRITERS];
    uint8_t promises[SERIALS_MAX]; /* of the first topic */
    uint64_t acked;
};

/* ---- writing ---- */

static void start_epoch(struct writer *w, bool succeeded, int64_t producer_id, int16_t epoch)
{
    sim_mirror_actor_rest(&w->actor, succeeded, 50);
    w->step = succeeded ? STEP_WRITE : STEP_INIT;
    w->producer_id = producer_id;
    w->epoch = epoch;
    memset(w->sequences, 0, sizeof(w->sequences));
}

static void on_init(void *arg, const void *response)
{
    const struct kw_init_producer_id_response *rs = response;
    if (rs == NULL)
        start_epoch(arg, false, -1, -1);
    else
        start_epoch(arg, rs->error_code == KW_NONE, rs->producer_id, rs->producer_epoch);
}

static void on_ended(void *arg, const void *response)
{
    const struct kw_end_txn_response *rs = response;
    if (rs == NULL)
        start_epoch(arg, false, -1, -1);
    else
        start_epoch(arg, rs->error_code == KW_NONE, rs->producer_id, rs->producer_epoch);
}

static void on_produced(void *arg, const void *response)
{
    struct writer *w = arg;
    const struct sim_pair *p = w->load->pair;
    const struct kw_produce_response *rs = response;
    bool acked = rs != NULL && rs->responses[0].partition_responses[0].error_code == KW_NONE;
    sim_mirror_actor_rest(&w->actor, acked, acked ? 150 : 800);
    if (w->transactional_id != NULL)
        w->step = !acked                                  ? STEP_INIT
                  : sim_mirror_one_in(w->actor.mirror, 5) ? STEP_END
                                                          : STEP_WRITE;
    if (!acked)
        return;
    sim_check(&w->actor.side->checks, SIM_CHECK_P34, !w->must_fail,
              "record %u is acknowledged behind the fence", w->serial);
    w->sequences[w->topic]++;
    w->load->acked++;
    if (w->topic == 0)
        w->load->promises[w->serial] = p->failed_over && w->actor.side == p->primary->side
                                           ? MAY_DIVERGE
                                           : KEPT;
}

static struct kb_block *build(struct writer *w)
{
    struct sim_mirror *m = w->actor.mirror;
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    uint8_t serial[4] = {0};
    struct kw_record_header header = {KW_STR("serial"), kw_bytes_of(serial, sizeof(serial))};
    w->serial = ++m->serials;
    KB_ASSERT(w->serial < SERIALS_MAX);
    /* Each cluster has its own keys, so that the other does not replace a lost one. */
    uint8_t key = (uint8_t)(sim_mirror_draw(m, 0, 7) * 2 + (w->actor.side == &m->source));
    kb_put_be32(serial, w->serial);
    kw_batch_builder_init(&b);
    if (w->transactional_id != NULL) {
        b.attributes = KW_BATCH_TRANSACTIONAL;
        b.producer_id = w->producer_id;
        b.producer_epoch = w->epoch;
        b.base_sequence = w->sequences[w->topic];
    }
    (void)kw_batch_builder_add_headers(&b, sim_world_wall_ms(m->world), kw_bytes_of(&key, 1),
                                       header.value, &header, 1);
    int r = kw_batch_builder_finish(&b, &block);
    KB_ASSERT(r == 0);
    kw_batch_builder_release(&b);
    return block;
}

static void produce(struct writer *w)
{
    w->topic = (uint32_t)sim_mirror_draw(w->actor.mirror, 0, SIM_PAIR_TOPICS - 1);
    const struct meta_topic *t = sim_pair_topic(&w->actor, sim_pair_topics[w->topic]);
    if (t == NULL || t->partitions[0]->leader < 0)
        return;
    struct kb_block *block = build(w);
    struct kw_produce_request_partition partition = {
        .records = kw_bytes_of(block->data, block->size)};
    struct kw_produce_request_topic topic = {
        .topic_id = t->id, .partition_data = &partition, .partition_data_count = 1};
    struct kw_produce_request rq = {.transactional_id = kw_str_of(w->transactional_id),
                                    .acks = -1,
                                    .timeout_ms = SIM_MIRROR_CALL_MS,
                                    .topic_data = &topic,
                                    .topic_data_count = 1};
    w->must_fail = w->load->pair->fenced == w->actor.side;
    sim_mirror_actor_call(&w->actor, t->partitions[0]->leader, KW_API_PRODUCE, &rq, on_produced);
    (void)kb_block_unref(block);
}

static void ask_coordinator(struct writer *w)
{
    int32_t broker = sim_mirror_actor_coordinator(&w->actor, true);
    struct kw_init_producer_id_request init = {.transactional_id = kw_str_of(w->transactional_id),
                                               .transaction_timeout_ms = 10000,
                                               .producer_id = -1,
                                               .producer_epoch = -1};
    struct kw_end_txn_request end = {.transactional_id = init.transactional_id,
                                     .producer_id = w->producer_id,
                                     .producer_epoch = w->epoch,
                                     .committed = !sim_mirror_one_in(w->actor.mirror, 4)};
    if (broker >= 0 && w->step == STEP_INIT)
        sim_mirror_actor_call(&w->actor, broker, KW_API_INIT_PRODUCER_ID, &init, on_init);
    else if (broker >= 0)
        sim_mirror_actor_call(&w->actor, broker, KW_API_END_TXN, &end, on_ended);
}

static bool is_in_transaction(const struct writer *w)
{
    return w->transactional_id != NULL && w->sequences[0] + w->sequences[1] > 0;
}

void sim_pair_load_tick(struct sim_pair_load *l)
{
    for (struct writer *w = l->writers; w < l->writers + SIM_PAIR_WRITERS; w++) {
        if (!sim_mirror_actor_is_due(&w->actor))
            continue;
        if (w->step != STEP_WRITE || (!l->pair->writing && is_in_transaction(w)))
            ask_coordinator(w);
        else if (l->pair->writing)
            produce(w);
    }
}

bool sim_pair_load_is_idle(const struct sim_pair_load *l)
{
    bool idle = true;
    for (const struct writer *w = l->writers; w < l->writers + SIM_PAIR_WRITERS; w++)
        idle &= !w->actor.asking && w->step == STEP_WRITE && !is_in_transaction(w);
    return idle;
}

/* ---- reading ---- */

struct reading {
    bool responded, done;
    int64_t offset;
    bool present[SERIALS_MAX]; /* aborted or not */
    bool visible[SERIALS_MAX];
    uint32_t first;       /* the serial of the first record */
    uint64_t visible_sum; /* of the committed records and their offsets */
    uint32_t latest[KEYS];
};

static void on_fetched(void *arg, const void *response)
{
    struct reading *r = arg;
    const struct kw_fetch_response *rs = response;
    r->responded = true;
    if (rs == NULL || rs->responses_count == 0)
        return;
    const struct kw_fetch_response_partition *p = &rs->responses[0].partitions[0];
    struct kb_view rest = kw_bytes_view(p->records);
    struct sim_entry entries[SIM_BATCH_RECORDS_MAX];
    struct kw_batch b;
    bool *ended = kb_new_array(bool, SERIALS_MAX);
    for (; rest.size > 0 && kw_batch_parse(rest.data, rest.size, &b) == KW_BATCH_WHOLE;
         rest = kb_view_of(rest.data + b.size, rest.size - b.size)) {
        r->offset = kw_batch_last_offset(&b) + 1;
        if (sim_entries_of(&b, entries) != 1)
            continue;
        r->present[entries->serial] = true;
        if (r->first == 0)
            r->first = entries->serial;
        if (sim_consumer_drops(p, ended, entries) || sim_entry_is_marker(entries))
            continue;
        r->visible_sum = (r->visible_sum * 31 + entries->sum) * 31 + (uint64_t)entries->offset;
        r->visible[entries->serial] = true;
        r->latest[entries->key] = entries->serial;
    }
    (void)kb_free(ended);
    r->done = p->error_code == KW_NONE && r->offset >= p->high_watermark;
}

/* A new reading of one replica, as a read_committed consumer gets it. */
static struct reading *read_replica(struct sim_pair *p, struct sim_mirror_actor *a,
                                    const char *name, int32_t broker)
{
    struct reading *r = kb_new(struct reading);
    struct kw_fetch_request rq;
    struct kw_fetch_request_partition partition;
    struct kw_fetch_request_topic topic = {
        .topic_id = sim_pair_topic(a, name)->id, .partitions = &partition, .partitions_count = 1};
    r->offset = node_partition_log_start(node_partition_find(
        sim_cluster_node(a->side->cluster, (uint32_t)broker - 1), &topic.topic_id, 0));
    kw_fetch_request_partition_init(&partition);
    kw_fetch_request_init(&rq);
    partition.partition_max_bytes = 1 << 20;
    rq.isolation_level = 1;
    rq.rack_id = KW_STR("any"); /* so that a follower responds */
    rq.topics = &topic;
    rq.topics_count = 1;
    for (int i = 0; i < 500 && !r->done; i++) {
        partition.fetch_offset = r->offset;
        sim_client_refresh(a->client);
        sim_client_call(a->client, broker, KW_API_FETCH, &rq, on_fetched, r);
        for (r->responded = false; !r->responded;)
            sim_pair_tick(p);
    }
    sim_check(&a->side->checks, SIM_CHECK_P36, r->done, "%s on node %d is stuck at offset %" PRId64,
              name, broker, r->offset);
    return r;
}

static void check_promises(struct sim_pair_load *l, const struct reading *primary, const char *tail)
{
    struct sim_pair *p = l->pair;
    struct reading *trash = tail != NULL ? read_replica(p, p->standby, tail, 1) : NULL;
    /* A tail reaches into the common history only from a transaction that the seal has aborted. */
    bool overlaps = trash != NULL && primary->present[trash->first] &&
                    !primary->visible[trash->first];
    for (uint32_t serial = 1; serial <= p->m.serials; serial++) {
        bool trashed = trash != NULL && trash->present[serial];
        sim_check(&p->m.target.checks, SIM_CHECK_P35,
                  l->promises[serial] == UNACKNOWLEDGED || primary->present[serial] ||
                      (l->promises[serial] == MAY_DIVERGE && trashed),
                  "record %u is lost", serial);
        sim_check(&p->m.target.checks, SIM_CHECK_P32,
                  overlaps || !trashed || !primary->present[serial],
                  "record %u of the common history is in the trash", serial);
        l->promises[serial] = primary->present[serial] ? KEPT : UNACKNOWLEDGED;
    }
    (void)kb_free(trash);
}

void sim_pair_load_check(struct sim_pair_load *l, const char *tail)
{
    struct sim_pair *p = l->pair;
    for (size_t t = 0; t < SIM_PAIR_TOPICS; t++) {
        struct reading *primary = read_replica(p, p->primary, sim_pair_topics[t], 1);
        for (int32_t broker = 1; broker <= SIM_MIRROR_NODES; broker++) {
            struct reading *copy = read_replica(p, p->standby, sim_pair_topics[t], broker);
            sim_check(&p->m.target.checks, SIM_CHECK_P32,
                      memcmp(primary->latest, copy->latest, sizeof(copy->latest)) == 0,
                      "%s on node %d has other live keys", sim_pair_topics[t], broker);
            sim_check(&p->m.target.checks, SIM_CHECK_P33,
                      t > 0 || primary->visible_sum == copy->visible_sum,
                      "node %d has other committed records", broker);
            (void)kb_free(copy);
        }
        if (t == 0)
            check_promises(l, primary, tail);
        (void)kb_free(primary);
    }
}

/* ---- life ---- */

struct sim_pair_load *sim_pair_load_new(struct sim_pair *p)
{
    struct sim_pair_load *l = kb_new(struct sim_pair_load);
    l->pair = p;
    for (size_t i = 0; i < SIM_PAIR_WRITERS; i++) {
        struct writer *w = &l->writers[i];
        sim_mirror_actor_init(&w->actor, &p->m, i % 2 == 0 ? &p->m.source : &p->m.target);
        w->load = l;
        w->transactional_id = i < 2 ? "shop" : NULL;
        w->step = i < 2 ? STEP_INIT : STEP_WRITE;
    }
    return l;
}

uint64_t sim_pair_load_acked(const struct sim_pair_load *l)
{
    return l->acked;
}

void sim_pair_load_free(struct sim_pair_load *l)
{
    for (size_t i = 0; i < SIM_PAIR_WRITERS; i++)
        (void)sim_client_free(l->writers[i].actor.client);
    (void)kb_free(l);
}
