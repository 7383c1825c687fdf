/* The classic protocol for members of the mixed group. */
#include "proto/base/assert.h"
#include "tests/sim/sim_group_wire.h"
#include "tests/sim/groups/sim_mixed_member.h"

static uint64_t claimed_by(struct kw_bytes subscription)
{
    struct kw_consumer_protocol_subscription s;
    struct kw_reader rd;
    struct kb_arena arena;
    kb_arena_init(&arena, 1 << 20);
    kw_reader_init(&rd, subscription.data, (size_t)subscription.size);
    int16_t version = kw_get_int16(&rd);
    int r = kw_consumer_protocol_subscription_read(&rd, version, &arena, &s);
    KB_ASSERT(r == 0);
    uint64_t mask = sim_mixed_mask(s.owned_partitions->partitions,
                                   s.owned_partitions->partitions_count);
    kb_arena_release(&arena);
    return mask;
}

/* Round robin, without the partitions that another member still claims. */
static uint64_t share_of(const struct sim_mixed_member *m, const struct kw_join_group_response *r,
                         int32_t member)
{
    uint64_t share = 0;
    for (int32_t p = member; p < (int32_t)m->group->partitions; p += r->members_count)
        share |= UINT64_C(1) << p;
    for (int32_t i = 0; i < r->members_count; i++) {
        if (i != member)
            share &= ~claimed_by(r->members[i].metadata);
    }
    return share;
}

static void on_sync(void *arg, const void *response)
{
    struct sim_mixed_member *m = arg;
    const struct kw_sync_group_response *r = response;
    uint64_t assigned = 0;
    if (!sim_mixed_succeeded(m, r != NULL ? r->error_code : KW_NOT_COORDINATOR) || r == NULL) {
        m->epoch = 0;
        return;
    }
    sim_check(m->group->owners.checks, SIM_CHECK_G6,
              sim_group_read_assignment(m->group->client.topics, r->assignment, &assigned),
              "%s gets a malformed assignment", m->id);
    bool revoked = (m->owned & ~assigned) != 0;
    /* JoinGroup does not tell it whether it had been removed, so its tenures start again. */
    memset(m->tenures, 0, sizeof(m->tenures));
    sim_mixed_own(m, assigned);
    if (revoked)
        m->epoch = 0;
}

static void send_sync(struct sim_mixed_member *m, const struct kw_join_group_response *r)
{
    struct kb_buf *bytes = kb_new_array(struct kb_buf, (size_t)r->members_count);
    struct kw_sync_group_request rq = {.group_id = SIM_MIXED_GROUP,
                                       .generation_id = m->epoch,
                                       .member_id = r->member_id,
                                       .protocol_type = KW_STR("consumer"),
                                       .protocol_name = r->protocol_name,
                                       .assignments_count = r->members_count};
    rq.assignments = kb_calloc((size_t)r->members_count, sizeof(*rq.assignments));
    m->leads = r->members_count > 0;
    m->handed_out = 0;
    for (int32_t i = 0; i < r->members_count; i++) {
        uint64_t share = share_of(m, r, i);
        m->handed_out |= share;
        sim_group_write_assignment(m->group->client.topics, share, &bytes[i]);
        rq.assignments[i].member_id = r->members[i].member_id;
        rq.assignments[i].assignment = kw_bytes_of(bytes[i].data, bytes[i].size);
    }
    sim_mixed_call(m, KW_API_SYNC_GROUP, &rq, on_sync);
    for (int32_t i = 0; i < r->members_count; i++)
        kb_buf_release(&bytes[i]);
    (void)kb_free(rq.assignments);
    (void)kb_free(bytes);
}

static void on_join(void *arg, const void *response)
{
    struct sim_mixed_member *m = arg;
    const struct kw_join_group_response *r = response;
    int error = r != NULL ? r->error_code : KW_NOT_COORDINATOR;
    if (!sim_mixed_succeeded(m, error == KW_MEMBER_ID_REQUIRED ? KW_NONE : error) || r == NULL)
        return;
    (void)snprintf(m->id, sizeof(m->id), "%.*s", r->member_id.size, r->member_id.data);
    if (error == KW_NONE) {
        m->epoch = r->generation_id;
        send_sync(m, r);
    }
}

static void send_join(struct sim_mixed_member *m)
{
    int32_t indexes[SIM_OWNER_PARTITIONS];
    struct kb_chain chain = {0};
    struct kw_writer w;
    sim_mixed_own(m, m->kind == SIM_MIXED_EAGER ? 0 : m->owned);
    struct kw_consumer_protocol_subscription_owned_partition owned = {
        KW_STR(SIM_MIXED_TOPIC), indexes, sim_mixed_indexes(m->owned, indexes)};
    struct kw_consumer_protocol_subscription s = {.topics = &owned.topic,
                                                  .topics_count = 1,
                                                  .owned_partitions = &owned,
                                                  .owned_partitions_count = 1};
    kw_writer_init(&w, &chain);
    kw_put_int16(&w, 1);
    kw_consumer_protocol_subscription_write(&w, 1, &s);
    int r = kw_writer_finish(&w);
    KB_ASSERT(r == 0);
    KB_ASSERT(chain.count == 1);
    struct kw_join_group_request_protocol protocol = {
        KW_STR("sim"), kw_bytes_of(chain.slices->block->data + chain.slices->position, chain.size)};
    struct kw_join_group_request rq = {.group_id = SIM_MIXED_GROUP,
                                       .member_id = kw_str_of(m->id),
                                       .session_timeout_ms = SIM_MIXED_SESSION_MS,
                                       .rebalance_timeout_ms = SIM_MIXED_REBALANCE_MS,
                                       .protocol_type = KW_STR("consumer"),
                                       .protocols = &protocol,
                                       .protocols_count = 1};
    m->epoch = 0;
    sim_mixed_call(m, KW_API_JOIN_GROUP, &rq, on_join);
    kb_chain_release(&chain);
}

static void on_heartbeat(void *arg, const void *response)
{
    const struct kw_heartbeat_response *r = response;
    (void)sim_mixed_succeeded(arg, r != NULL ? r->error_code : KW_NOT_COORDINATOR);
}

static void on_leave(void *arg, const void *response)
{
    ((struct sim_mixed_member *)arg)->busy = false;
}

static void send_leave(struct sim_mixed_member *m)
{
    struct kw_leave_group_request_member member = {.member_id = kw_str_of(m->id)};
    struct kw_leave_group_request rq = {.group_id = SIM_MIXED_GROUP, .members = &member};
    if (sim_client_version(m->client, KW_API_LEAVE_GROUP) >= 3)
        rq.members_count = 1;
    else
        rq.member_id = member.member_id;
    sim_mixed_call(m, KW_API_LEAVE_GROUP, &rq, on_leave);
}

void sim_mixed_classic_heartbeat(struct sim_mixed_member *m)
{
    const struct kw_heartbeat_request rq = {
        .group_id = SIM_MIXED_GROUP, .generation_id = m->epoch, .member_id = kw_str_of(m->id)};
    m->heartbeat_ms = kb_env_now_ms(m->group->env) + SIM_MIXED_HEARTBEAT_MS;
    if (m->gone)
        send_leave(m);
    else if (m->epoch == 0 ||
             (m->leads && m->handed_out != (UINT64_C(1) << m->group->partitions) - 1))
        send_join(m);
    else
        sim_mixed_call(m, KW_API_HEARTBEAT, &rq, on_heartbeat);
}
