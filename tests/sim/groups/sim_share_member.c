#include "proto/base/mem.h"
#include "tests/sim/groups/sim_share.h"

enum { RETRY_MS = 150, SESSION_US = (SIM_SHARE_SESSION_MS - 2) * 1000 };

struct sim_share_member {
    struct sim_share_context *x;
    struct sim_client *client;
    struct kb_timer *timer;
    struct sim_share_session *sessions[SIM_CLUSTER_NODES_MAX];
    char id[24];
    int32_t epoch;
    bool full; /* the last heartbeat failed, so the next one has all fields */
    uint32_t assigned;
    uint64_t sent_us;
    int32_t coordinator; /* of the request in flight */
    uint64_t alive_us;   /* no coordinator may expire it before this */
    int32_t alive_at;    /* the coordinator that said so */
};

/* With a new id, a delayed request cannot affect the new membership. */
static void rejoin(struct sim_share_member *m)
{
    (void)snprintf(m->id, sizeof(m->id), "member%u", ++m->x->last_id);
    m->epoch = 0;
    m->full = true;
    m->assigned = 0;
    m->alive_at = -1;
}

static void take_assignment(struct sim_share_member *m,
                            const struct kw_share_group_heartbeat_response_assignment *a)
{
    m->assigned = 0;
    for (int32_t t = 0; t < a->topic_partitions_count; t++) {
        for (int32_t i = 0; i < a->topic_partitions[t].partitions_count; i++)
            m->assigned |= 1U << a->topic_partitions[t].partitions[i];
    }
    sim_check(m->x->checks, SIM_CHECK_S6, m->assigned != 0, "%s is assigned nothing", m->id);
}

static void on_response(void *arg, const void *response)
{
    struct sim_share_member *m = arg;
    const struct kw_share_group_heartbeat_response *rs = response;
    int error = rs != NULL ? rs->error_code : KW_NETWORK_EXCEPTION;
    bool stalls = !m->x->calm && sim_share_draw(m->x, 0, 40) == 0;
    kb_timer_arm(m->timer, RETRY_MS);
    m->full = error != KW_NONE;
    if (m->epoch < 0) {
        rejoin(m);
    } else if (error == KW_NONE) {
        sim_check(m->x->checks, SIM_CHECK_S6, rs->member_epoch >= m->epoch && rs->member_epoch > 0,
                  "the epoch of %s goes from %d to %d", m->id, m->epoch, rs->member_epoch);
        m->epoch = rs->member_epoch;
        m->alive_us = m->sent_us + SESSION_US;
        m->alive_at = m->coordinator;
        if (rs->assignment != NULL)
            take_assignment(m, rs->assignment);
        kb_timer_arm(m->timer, stalls ? sim_share_draw(m->x, 0, 2 * SIM_SHARE_SESSION_MS)
                                      : (uint64_t)rs->heartbeat_interval_ms);
    } else if (error == KW_UNKNOWN_MEMBER_ID || error == KW_GROUP_ID_NOT_FOUND) {
        /* Only a successor may use what sim_shares_configure has added to the session. */
        uint64_t added_us = m->alive_at == m->coordinator ? SIM_SHORT_SESSION_MS * 1000ULL : 0;
        sim_check(m->x->checks, SIM_CHECK_S6,
                  sim_world_now_us(m->x->world) >= m->alive_us + added_us,
                  "broker %d does not know %s within its session", m->coordinator, m->id);
        rejoin(m);
    } else if (error == KW_FENCED_MEMBER_EPOCH) {
        rejoin(m);
    } else {
        sim_client_refresh(m->client);
    }
}

static void on_timer(void *arg)
{
    struct sim_share_member *m = arg;
    struct kw_str topic = KW_STR(SIM_SHARE_QUEUE);
    m->coordinator = sim_client_partition(m->client, SIM_SHARE_OFFSETS)->leader;
    if (m->coordinator < 0) {
        on_response(m, NULL);
        return;
    }
    if (m->epoch > 0 && !m->x->calm && sim_share_draw(m->x, 0, 40) == 0)
        m->epoch = -1;
    struct kw_share_group_heartbeat_request rq = {.group_id = KW_STR(SIM_SHARE_GROUP),
                                                  .member_id = kw_str_of(m->id),
                                                  .member_epoch = m->epoch,
                                                  .subscribed_topic_names = &topic,
                                                  .subscribed_topic_names_count = m->full ? 1 : -1};
    m->sent_us = sim_world_now_us(m->x->world);
    sim_client_call(m->client, m->coordinator, KW_API_SHARE_GROUP_HEARTBEAT, &rq, on_response, m);
}

uint32_t sim_share_member_assigned(const struct sim_share_member *m)
{
    return m->assigned;
}

struct sim_share_member *sim_share_member_new(struct sim_share_context *x)
{
    struct sim_share_member *m = kb_new(struct sim_share_member);
    m->x = x;
    m->client = sim_client_new(x->env, &x->client);
    m->timer = kb_timer_new(x->env, on_timer, m);
    for (uint32_t i = 0; i < sim_cluster_nodes(x->cluster); i++)
        m->sessions[i] = sim_share_session_new(x, m->client, (int32_t)i + 1, &m->assigned);
    rejoin(m);
    kb_timer_arm(m->timer, 0);
    return m;
}

struct sim_share_member *sim_share_member_free(struct sim_share_member *m)
{
    if (m == NULL)
        return NULL;
    for (uint32_t i = 0; i < SIM_CLUSTER_NODES_MAX; i++)
        (void)sim_share_session_free(m->sessions[i]);
    (void)kb_timer_free(m->timer);
    (void)sim_client_free(m->client);
    return kb_free(m);
}
