#include "tests/sim/groups/sim_mixed_member.h"

#include "proto/base/assert.h"

enum { COMMIT_MS = 120, RETRY_MS = 100, REVOKE_MS_MAX = 900, STALE_EVERY = 20, LATE_EVERY = 4 };

static uint64_t now_ms(const struct sim_mixed_member *m)
{
    return kb_env_now_ms(m->group->env);
}

static uint64_t draw(struct sim_mixed_member *m, uint64_t most)
{
    return kb_prng_range(&m->group->prng, 0, most);
}

int32_t sim_mixed_indexes(uint64_t partitions, int32_t ret[SIM_OWNER_PARTITIONS])
{
    int32_t count = 0;
    for (int32_t p = 0; p < SIM_OWNER_PARTITIONS; p++) {
        if ((partitions >> p & 1) != 0)
            ret[count++] = p;
    }
    return count;
}

uint64_t sim_mixed_mask(const int32_t *indexes, int32_t count)
{
    uint64_t mask = 0;
    for (int32_t i = 0; i < count; i++) {
        KB_ASSERT((uint32_t)indexes[i] < SIM_OWNER_PARTITIONS);
        mask |= UINT64_C(1) << indexes[i];
    }
    return mask;
}

void sim_mixed_own(struct sim_mixed_member *m, uint64_t partitions)
{
    m->revoke_ms = 0;
    m->assigned = partitions;
    if (partitions == m->owned)
        return;
    for (uint32_t p = 0; p < SIM_OWNER_PARTITIONS; p++) {
        if ((partitions >> p & 1) == 0)
            m->tenures[p] = (struct sim_tenure){0};
    }
    sim_world_note(m->group->world, "%s owns %#x in epoch %d", m->id, (unsigned)partitions,
                   m->epoch);
    m->owned = partitions;
    m->send_owned = true;
    m->heartbeat_ms = 0;
}

void sim_mixed_call(struct sim_mixed_member *m, int16_t api_key, const void *request,
                    sim_answer_fn *fn)
{
    m->busy = true;
    sim_client_set_timeout(m->client,
                           m->group->client.request_timeout_ms +
                               (api_key == KW_API_JOIN_GROUP ? SIM_MIXED_REBALANCE_MS : 0));
    sim_client_call(m->client, m->coordinator > 0 ? m->coordinator : SIM_ANY_BROKER, api_key,
                    request, fn, m);
}

static void revoke_later(struct sim_mixed_member *m)
{
    if (m->revoke_ms == 0)
        m->revoke_ms = now_ms(m) + 1 + draw(m, REVOKE_MS_MAX);
}

bool sim_mixed_succeeded(struct sim_mixed_member *m, int error)
{
    m->busy = false;
    switch (error) {
    case KW_NONE:
        return true;
    case KW_REBALANCE_IN_PROGRESS:
        revoke_later(m);
        return false;
    case KW_NOT_COORDINATOR:
    case KW_COORDINATOR_NOT_AVAILABLE:
    case KW_COORDINATOR_LOAD_IN_PROGRESS:
        m->coordinator = 0;
        break;
    case KW_UNKNOWN_MEMBER_ID:
    case KW_ILLEGAL_GENERATION:
    case KW_FENCED_MEMBER_EPOCH:
    case KW_FENCED_INSTANCE_ID:
    case KW_UNRELEASED_INSTANCE_ID:
    case KW_GROUP_ID_NOT_FOUND:
        m->epoch = 0;
        sim_mixed_own(m, 0);
        if (m->kind != SIM_MIXED_CONSUMER && error == KW_UNKNOWN_MEMBER_ID)
            m->id[0] = '\0';
        break;
    default:
        sim_check(m->group->owners.checks, SIM_CHECK_RUN, false, "%s gets %s", m->id,
                  kw_error_name((int16_t)error));
    }
    m->paused_ms = now_ms(m) + RETRY_MS;
    return false;
}

static void on_coordinator(void *arg, const void *response)
{
    struct sim_mixed_member *m = arg;
    const struct kw_find_coordinator_response *r = response;
    if (sim_mixed_succeeded(m, r != NULL ? r->error_code : KW_NOT_COORDINATOR) && r != NULL)
        m->coordinator = r->node_id;
}

/* ---- ConsumerGroupHeartbeat ---- */

static void take_assignment(struct sim_mixed_member *m,
                            const struct kw_consumer_group_heartbeat_response_assignment *a)
{
    m->assigned = 0;
    if (a->topic_partitions_count > 0) {
        m->topic_id = a->topic_partitions->topic_id;
        m->assigned = sim_mixed_mask(a->topic_partitions->partitions,
                                     a->topic_partitions->partitions_count);
    }
    if ((m->owned & ~m->assigned) != 0)
        revoke_later(m);
    else
        sim_mixed_own(m, m->assigned);
}

static void on_heartbeat(void *arg, const void *response)
{
    struct sim_mixed_member *m = arg;
    struct sim_checks *checks = m->group->owners.checks;
    const struct kw_consumer_group_heartbeat_response *r = response;
    int error = r != NULL ? r->error_code : KW_NOT_COORDINATOR;
    if (r != NULL && r->assignment != NULL && draw(m, LATE_EVERY) == 0) {
        /* The response is dropped. Like librdkafka after one heartbeat interval, the member has
         * given up, and sends the same request again. */
        m->busy = false;
        m->send_owned |= m->sent_owned;
        return;
    }
    m->send_all = !sim_mixed_succeeded(m, error);
    if (r == NULL || m->send_all || m->gone)
        return;
    sim_check(checks, SIM_CHECK_G3, r->member_epoch >= m->epoch && r->member_epoch > 0,
              "the epoch of %s goes from %d to %d", m->id, m->epoch, r->member_epoch);
    m->epoch = r->member_epoch;
    m->heartbeat_ms = now_ms(m) + (uint32_t)r->heartbeat_interval_ms;
    if (r->assignment != NULL)
        take_assignment(m, r->assignment);
}

static void heartbeat(struct sim_mixed_member *m)
{
    int32_t indexes[SIM_OWNER_PARTITIONS];
    struct kw_consumer_group_heartbeat_request_topic_partition owned = {
        m->topic_id, indexes, sim_mixed_indexes(m->owned, indexes)};
    struct kw_str topic = KW_STR(SIM_MIXED_TOPIC);
    struct kw_consumer_group_heartbeat_request rq;
    bool all = m->send_all || m->epoch == 0;
    kw_consumer_group_heartbeat_request_init(&rq);
    rq.group_id = SIM_MIXED_GROUP;
    rq.member_id = kw_str_of(m->id);
    rq.instance_id = kw_str_of(m->instance_id);
    rq.member_epoch = m->epoch;
    if (m->gone)
        rq.member_epoch = m->instance_id != NULL ? -2 : -1;
    if (all) {
        rq.rebalance_timeout_ms = SIM_MIXED_REBALANCE_MS;
        rq.server_assignor = kw_str_of(m->assignor);
        rq.subscribed_topic_names = &topic;
        rq.subscribed_topic_names_count = m->by_pattern ? 0 : 1;
        rq.subscribed_topic_regex = kw_str_of(m->by_pattern ? "wo.k" : NULL);
    }
    if (all || m->send_owned) {
        rq.topic_partitions = &owned;
        rq.topic_partitions_count = m->owned != 0;
    }
    m->sent_owned = m->send_owned;
    m->send_owned = false;
    sim_mixed_call(m, KW_API_CONSUMER_GROUP_HEARTBEAT, &rq, on_heartbeat);
}

/* ---- OffsetCommit: refusals are left to the next heartbeat, so that zombies keep trying ---- */

static void on_commit(void *arg, const void *response)
{
    struct sim_mixed_member *m = arg;
    const struct kw_offset_commit_response *r = response;
    (void)sim_mixed_succeeded(m, r != NULL ? KW_NONE : KW_NOT_COORDINATOR);
    for (int32_t i = 0; r != NULL && i < r->topics->partitions_count; i++) {
        uint32_t p = (uint32_t)r->topics->partitions[i].partition_index;
        if (r->topics->partitions[i].error_code == KW_NONE)
            sim_owner_commit_accepted(&m->group->owners, p, &m->tenures[p], m->id);
    }
}

static void on_stale_commit(void *arg, const void *response)
{
    struct sim_mixed_member *m = arg;
    const struct kw_offset_commit_response *r = response;
    m->busy = false;
    sim_check(m->group->owners.checks, SIM_CHECK_G5,
              r == NULL || r->topics->partitions->error_code != KW_NONE,
              "%s commits with an epoch from before it had the partition", m->id);
}

static void commit(struct sim_mixed_member *m)
{
    int32_t indexes[SIM_OWNER_PARTITIONS];
    struct kw_offset_commit_request_partition partitions[SIM_OWNER_PARTITIONS] = {0};
    struct kw_offset_commit_request_topic topic = {
        .name = KW_STR(SIM_MIXED_TOPIC),
        .partitions = partitions,
        .partitions_count = sim_mixed_indexes(m->owned, indexes)};
    struct kw_offset_commit_request rq;
    bool stale = m->instance_id == NULL && draw(m, STALE_EVERY) == 0;
    kw_offset_commit_request_init(&rq);
    rq.group_id = SIM_MIXED_GROUP;
    rq.member_id = kw_str_of(m->id);
    rq.generation_id_or_member_epoch = stale ? 0 : m->epoch;
    rq.topics = &topic;
    rq.topics_count = 1;
    for (int32_t i = 0; i < topic.partitions_count; i++) {
        partitions[i].partition_index = indexes[i];
        sim_owner_commit_sent(&m->group->owners, (uint32_t)indexes[i], &m->tenures[indexes[i]]);
    }
    m->commit_ms = now_ms(m) + COMMIT_MS;
    sim_mixed_call(m, KW_API_OFFSET_COMMIT, &rq, stale ? on_stale_commit : on_commit);
}

void sim_mixed_member_tick(struct sim_mixed_member *m)
{
    const struct kw_find_coordinator_request find = {.key = SIM_MIXED_GROUP};
    uint64_t now = now_ms(m);
    bool revokes = m->revoke_ms != 0 && now >= m->revoke_ms;
    if (m->busy || m->gone || now < m->paused_ms)
        return;
    if (m->coordinator == 0) {
        sim_client_refresh(m->client);
        sim_mixed_call(m, KW_API_FIND_COORDINATOR, &find, on_coordinator);
        return;
    }
    m->gone = m->leaving;
    if (m->gone || revokes || m->epoch == 0 || now >= m->heartbeat_ms) {
        if (m->kind != SIM_MIXED_CONSUMER) {
            m->epoch = revokes ? 0 : m->epoch;
            sim_mixed_classic_heartbeat(m);
            return;
        }
        if (revokes)
            sim_mixed_own(m, m->assigned);
        heartbeat(m);
    } else if (m->owned != 0 && now >= m->commit_ms) {
        commit(m);
    }
}

struct sim_mixed_member *sim_mixed_member_new(struct sim_mixed_group *g, enum sim_mixed_kind kind,
                                              const char *instance_id)
{
    static const char *const assignors[] = {NULL, "uniform", "range"};
    struct sim_mixed_member *m = kb_new(struct sim_mixed_member);
    m->group = g;
    m->kind = kind;
    m->client = sim_client_new(g->env, &g->client);
    sim_client_set_version(m->client, KW_API_FIND_COORDINATOR, 3);
    sim_client_set_version(m->client, KW_API_OFFSET_COMMIT, 9);
    if (kind != SIM_MIXED_CONSUMER)
        return m;
    m->instance_id = instance_id;
    m->assignor = assignors[draw(m, 2)];
    m->by_pattern = sim_client_version(m->client, KW_API_CONSUMER_GROUP_HEARTBEAT) >= 1 &&
                    draw(m, 1) == 0;
    (void)snprintf(m->id, sizeof(m->id), "consumer%u", ++g->members_started);
    return m;
}

struct sim_mixed_member *sim_mixed_member_free(struct sim_mixed_member *m)
{
    if (m != NULL)
        (void)sim_client_free(m->client);
    return kb_free(m);
}
