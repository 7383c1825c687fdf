#include "broker/node/base/state.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "tests/sim/groups/sim_share.h"

enum {
    HELD_MAX = 128, /* more than group.share.partition.max.record.locks */
    IDLE_MS = 200,
    WAIT_MS = 300,
    WORK_MS_MAX = 120,
    POISON_EVERY = 29, /* records that are always released */
};

struct held {
    int64_t offset;
    bool is_gap; /* no record has this offset */
    struct sim_share_lock lock;
    int8_t ack; /* in the request in flight; -1 none */
};

struct partition {
    struct held held[HELD_MAX]; /* by offset */
    size_t count;
    struct sim_share_call call;
};

struct sim_share_session {
    struct sim_share_context *x;
    struct sim_client *client;
    struct kb_timer *timer;
    int32_t broker;
    const uint32_t *assigned;
    char id[24];
    int32_t epoch;
    uint32_t fetched; /* the partitions in the session, as a mask */
    struct partition partitions[SIM_SHARE_PARTITIONS];
};

/* Each session has its own member id, which brokers do not compare with the group's. A delayed
 * request could otherwise acquire a record for the next session without the checker knowing. */
static void restart(struct sim_share_session *s)
{
    (void)snprintf(s->id, sizeof(s->id), "session%014uA", ++s->x->last_id);
    s->epoch = 0;
    s->fetched = 0;
    for (uint32_t p = 0; p < SIM_SHARE_PARTITIONS; p++)
        s->partitions[p].count = 0;
}

static int32_t leader_epoch(const struct sim_share_session *s, uint32_t partition)
{
    const struct node *n = sim_cluster_node(s->x->cluster, (uint32_t)s->broker - 1);
    const struct meta_topic *t = n != NULL && n->image != NULL
                                     ? meta_image_topic(n->image, SIM_SHARE_QUEUE)
                                     : NULL;
    const struct meta_partition *m = meta_topic_partition(t, (int32_t)partition);
    return m != NULL ? m->leader_epoch : -1;
}

/* ---- responses ---- */

/* Replaces an earlier delivery, whose lock has expired. */
static void hold(struct partition *p, struct held h)
{
    size_t at = 0;
    while (at < p->count && p->held[at].offset < h.offset)
        at++;
    if (at == p->count || p->held[at].offset != h.offset) {
        if (p->count == HELD_MAX)
            return;
        memmove(&p->held[at + 1], &p->held[at], (p->count++ - at) * sizeof(h));
    }
    p->held[at] = h;
}

static bool find_record(struct kw_bytes bytes, int64_t offset, uint32_t *ret_id)
{
    struct kw_batches batches;
    struct kw_batch b;
    bool found = false;
    kw_batches_init(&batches, bytes.data, (size_t)bytes.size);
    while (kw_batches_next(&batches, &b) == KW_BATCHES_ONE && b.base_offset <= offset) {
        struct kw_records *it = NULL;
        struct kw_record r;
        if (kw_batch_last_offset(&b) < offset || kw_batch_is(&b, KW_BATCH_CONTROL))
            continue;
        int opened = kw_records_open(&b, KW_BATCH_UNPACKED_BYTES_MAX, &it);
        KB_ASSERT(opened == 0);
        KB_ASSERT(kw_batch_crc_ok(&b));
        while (!found && kw_records_next(it, &r) == 1) {
            found = r.offset == offset;
            *ret_id = kb_get_be32(r.value.data);
        }
        (void)kw_records_close(it);
    }
    return found;
}

static void take_records(struct sim_share_session *s,
                         const struct kw_share_fetch_response_partition *rs)
{
    struct partition *p = &s->partitions[rs->partition_index];
    for (int32_t i = 0; i < rs->acquired_records_count; i++) {
        const struct kw_share_fetch_response_acquired_record *range = &rs->acquired_records[i];
        for (int64_t offset = range->first_offset; offset <= range->last_offset; offset++) {
            uint32_t id = 0;
            struct held h = {.offset = offset, .ack = -1};
            h.is_gap = !find_record(rs->records, offset, &id);
            if (!h.is_gap) {
                sim_world_note(s->x->world, "%s acquires record %u (%d@%lld) at %d, delivery %d",
                               s->id, id, rs->partition_index, (long long)offset, s->broker,
                               range->delivery_count);
                h.lock = sim_share_check_acquired(s->x->check, &p->call, id, range->delivery_count);
            }
            hold(p, h);
        }
    }
}

static void take_acks(struct sim_share_session *s, int32_t partition, int16_t error)
{
    struct partition *p = &s->partitions[partition];
    size_t kept = 0;
    sim_check(s->x->checks, SIM_CHECK_RUN, error != KW_INVALID_REQUEST,
              "valid acknowledgements get INVALID_REQUEST");
    for (size_t i = 0; i < p->count; i++) {
        struct held h = p->held[i];
        if (h.ack > SIM_SHARE_GAP) {
            sim_world_note(s->x->world, "%s acknowledges record %u with type %d: %s", s->id,
                           h.lock.record, h.ack, kw_error_name(error));
            sim_share_check_acked(s->x->check, h.lock, &p->call, error);
        }
        if (h.ack < 0 || (h.ack == SIM_SHARE_RENEW && error == KW_NONE)) {
            h.ack = -1;
            p->held[kept++] = h;
        }
    }
    p->count = kept;
}

/* False: the session is lost. */
static bool take_response(struct sim_share_session *s, int error)
{
    bool stalls = !s->x->calm && sim_share_draw(s->x, 0, 50) == 0;
    kb_timer_arm(s->timer, sim_share_draw(s->x, 1, stalls ? 2 * SIM_SHARE_LOCK_MS : WORK_MS_MAX));
    sim_check(s->x->checks, SIM_CHECK_RUN,
              error != KW_INVALID_REQUEST && error != KW_INVALID_SHARE_SESSION_EPOCH,
              "a valid request of a share session gets error %d", error);
    if (error != KW_NONE) {
        sim_client_refresh(s->client);
        restart(s);
        return false;
    }
    for (uint32_t index = 0; index < SIM_SHARE_PARTITIONS; index++) {
        struct partition *p = &s->partitions[index];
        p->call.received_us = sim_world_now_us(s->x->world);
        p->call.received_epoch = leader_epoch(s, index);
        for (size_t i = 0; i < p->count; i++) {
            if (!p->held[i].is_gap)
                sim_share_check_held(s->x->check, p->held[i].lock, p->call.sent_us);
        }
    }
    s->epoch++;
    return true;
}

static void on_fetched(void *arg, const void *response)
{
    struct sim_share_session *s = arg;
    const struct kw_share_fetch_response *rs = response;
    if (!take_response(s, rs != NULL ? rs->error_code : KW_NETWORK_EXCEPTION) || rs == NULL)
        return;
    for (int32_t t = 0; t < rs->responses_count; t++) {
        for (int32_t i = 0; i < rs->responses[t].partitions_count; i++) {
            const struct kw_share_fetch_response_partition *p = &rs->responses[t].partitions[i];
            take_acks(s, p->partition_index, p->acknowledge_error_code);
            if (p->error_code == KW_NONE)
                take_records(s, p);
            else
                sim_client_refresh(s->client);
        }
    }
}

static void on_acknowledged(void *arg, const void *response)
{
    struct sim_share_session *s = arg;
    const struct kw_share_acknowledge_response *rs = response;
    if (!take_response(s, rs != NULL ? rs->error_code : KW_NETWORK_EXCEPTION) || rs == NULL)
        return;
    for (int32_t t = 0; t < rs->responses_count; t++) {
        for (int32_t i = 0; i < rs->responses[t].partitions_count; i++)
            take_acks(s, rs->responses[t].partitions[i].partition_index,
                      rs->responses[t].partitions[i].error_code);
    }
    if (s->epoch == 0)
        restart(s); /* the session was closed */
}

/* ---- requests ---- */

static int8_t choose_ack(struct sim_share_session *s, const struct held *h, bool may_renew)
{
    uint32_t chance = sim_share_draw(s->x, 0, 99);
    if (h->is_gap)
        return SIM_SHARE_GAP;
    if (chance < 15)
        return -1;
    if (chance < 25 || h->lock.record % POISON_EVERY == 0)
        return SIM_SHARE_RELEASE;
    if (chance < 30)
        return SIM_SHARE_REJECT;
    return may_renew && chance < 70 ? SIM_SHARE_RENEW : SIM_SHARE_ACCEPT;
}

/* The acknowledgements of one partition, in the types of both APIs. */
struct acks {
    int8_t types[HELD_MAX];
    struct kw_share_fetch_request_acknowledgement_batch fetch[HELD_MAX];
    struct kw_share_acknowledge_request_acknowledgement_batch alone[HELD_MAX];
    int32_t count;
};

static void choose_acks(struct sim_share_session *s, struct partition *p, bool may_renew,
                        struct acks *ret)
{
    ret->count = 0;
    for (size_t i = 0; i < p->count; i++) {
        struct held *h = &p->held[i];
        sim_check(s->x->checks, SIM_CHECK_RUN, h->ack < 0, "a response omits an acknowledgement");
        ret->types[i] = h->ack = choose_ack(s, h, may_renew);
        if (h->ack < 0)
            continue;
        if (!h->is_gap)
            sim_share_check_acking(s->x->check, h->lock, (enum sim_share_ack)h->ack);
        if (ret->count == 0 || ret->fetch[ret->count - 1].last_offset + 1 != h->offset)
            ret->fetch[ret->count++] = (struct kw_share_fetch_request_acknowledgement_batch){
                .first_offset = h->offset, .acknowledge_types = &ret->types[i]};
        ret->fetch[ret->count - 1].last_offset = h->offset;
        ret->fetch[ret->count - 1].acknowledge_types_count++;
    }
    for (int32_t i = 0; i < ret->count; i++) {
        struct kw_share_fetch_request_acknowledgement_batch *b = &ret->fetch[i];
        int8_t *types = b->acknowledge_types;
        if (memcmp(types, types + 1, (size_t)b->acknowledge_types_count - 1) == 0)
            b->acknowledge_types_count = 1;
        ret->alone[i] = (struct kw_share_acknowledge_request_acknowledgement_batch){
            .first_offset = b->first_offset,
            .last_offset = b->last_offset,
            .acknowledge_types = types,
            .acknowledge_types_count = b->acknowledge_types_count};
    }
}

static void send_fetch(struct sim_share_session *s, uint32_t wanted)
{
    struct acks acks[SIM_SHARE_PARTITIONS];
    struct kw_share_fetch_request_partition partitions[SIM_SHARE_PARTITIONS];
    int32_t forgotten[SIM_SHARE_PARTITIONS];
    struct kw_share_fetch_request_topic topic = {.topic_id = sim_client_topic_id(s->client, 0),
                                                 .partitions = partitions};
    struct kw_share_fetch_request_forgotten_topic forget = {.topic_id = topic.topic_id,
                                                            .partitions = forgotten};
    for (int32_t p = 0; p < SIM_SHARE_PARTITIONS; p++) {
        uint32_t bit = 1U << p;
        choose_acks(s, &s->partitions[p], false, &acks[p]);
        if (acks[p].count > 0 || (wanted & ~s->fetched & bit) != 0) {
            s->fetched |= bit;
            partitions[topic.partitions_count++] = (struct kw_share_fetch_request_partition){
                .partition_index = p,
                .acknowledgement_batches = acks[p].fetch,
                .acknowledgement_batches_count = acks[p].count};
        }
        if ((s->fetched & ~wanted & bit) != 0)
            forgotten[forget.partitions_count++] = p;
    }
    s->fetched = wanted;
    struct kw_share_fetch_request rq = {.group_id = KW_STR(SIM_SHARE_GROUP),
                                        .member_id = kw_str_of(s->id),
                                        .share_session_epoch = s->epoch,
                                        .max_wait_ms = WAIT_MS,
                                        .min_bytes = 1,
                                        .topics = &topic,
                                        .topics_count = topic.partitions_count > 0,
                                        .forgotten_topics_data = &forget,
                                        .forgotten_topics_data_count = forget.partitions_count > 0};
    rq.max_bytes = (int32_t)sim_share_draw(s->x, 1, 2000);
    rq.max_records = (int32_t)sim_share_draw(s->x, 1, 16);
    rq.batch_size = (int32_t)sim_share_draw(s->x, 1, 16);
    rq.share_acquire_mode = (int8_t)sim_share_draw(s->x, 0, 1);
    sim_client_call(s->client, s->broker, KW_API_SHARE_FETCH, &rq, on_fetched, s);
}

static void send_acknowledge(struct sim_share_session *s)
{
    struct acks acks[SIM_SHARE_PARTITIONS];
    struct kw_share_acknowledge_request_partition partitions[SIM_SHARE_PARTITIONS];
    struct kw_share_acknowledge_request_topic topic = {
        .topic_id = sim_client_topic_id(s->client, 0), .partitions = partitions};
    bool renews = s->epoch > 0 && sim_client_version(s->client, KW_API_SHARE_ACKNOWLEDGE) >= 2;
    for (int32_t p = 0; p < SIM_SHARE_PARTITIONS; p++) {
        choose_acks(s, &s->partitions[p], renews, &acks[p]);
        if (acks[p].count > 0)
            partitions[topic.partitions_count++] = (struct kw_share_acknowledge_request_partition){
                .partition_index = p,
                .acknowledgement_batches = acks[p].alone,
                .acknowledgement_batches_count = acks[p].count};
    }
    struct kw_share_acknowledge_request rq = {.group_id = KW_STR(SIM_SHARE_GROUP),
                                              .member_id = kw_str_of(s->id),
                                              .share_session_epoch = s->epoch,
                                              .is_renew_ack = renews,
                                              .topics = &topic,
                                              .topics_count = topic.partitions_count > 0};
    sim_client_call(s->client, s->broker, KW_API_SHARE_ACKNOWLEDGE, &rq, on_acknowledged, s);
}

static void on_timer(void *arg)
{
    struct sim_share_session *s = arg;
    uint32_t wanted = 0;
    bool holds = false;
    for (uint32_t p = 0; p < SIM_SHARE_PARTITIONS; p++) {
        int32_t leader = sim_client_partition(s->client, p)->leader;
        if (leader < 0)
            sim_client_refresh(s->client);
        wanted |= leader == s->broker ? *s->assigned & 1U << p : 0;
        holds = holds || s->partitions[p].count > 0;
        s->partitions[p].call = (struct sim_share_call){.broker = s->broker,
                                                        .sent_us = sim_world_now_us(s->x->world),
                                                        .sent_epoch = leader_epoch(s, p)};
    }
    if (s->epoch > 0 && (wanted == 0 || sim_share_draw(s->x, 0, 50) == 0))
        s->epoch = -1;
    if (s->epoch < 0 || (holds && sim_share_draw(s->x, 0, 2) == 0))
        send_acknowledge(s);
    else if (wanted != 0)
        send_fetch(s, wanted);
    else
        kb_timer_arm(s->timer, IDLE_MS);
}

struct sim_share_session *sim_share_session_new(struct sim_share_context *x,
                                                struct sim_client *client, int32_t broker,
                                                const uint32_t *assigned)
{
    struct sim_share_session *s = kb_new(struct sim_share_session);
    s->x = x;
    s->client = client;
    s->broker = broker;
    s->assigned = assigned;
    s->timer = kb_timer_new(x->env, on_timer, s);
    restart(s);
    kb_timer_arm(s->timer, IDLE_MS);
    return s;
}

struct sim_share_session *sim_share_session_free(struct sim_share_session *s)
{
    if (s == NULL)
        return NULL;
    sim_client_forget(s->client, s);
    (void)kb_timer_free(s->timer);
    return kb_free(s);
}
