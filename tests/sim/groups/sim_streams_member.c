#include "tests/sim/groups/sim_streams_member.h"

#include "proto/base/assert.h"

#define REPARTITION KW_STR("app-repartition")
#define CHANGELOG KW_STR("app-changelog")

enum {
    COMMIT_MS = 120,
    RETRY_MS = 100,
    REVOKE_MS_MAX = 900,
    REBALANCE_MS = 2500,
    STALE_EVERY = 20
};

static uint64_t now_ms(const struct sim_streams_member *m)
{
    return kb_env_now_ms(m->group->env);
}

static uint64_t draw(struct sim_streams_member *m, uint64_t most)
{
    return kb_prng_range(&m->group->prng, 0, most);
}

static bool has(uint64_t tasks, uint32_t task)
{
    return (tasks >> task & 1) != 0;
}

static void own(struct sim_streams_member *m, uint64_t active, uint64_t standby)
{
    m->revoke_ms = 0;
    if (active == m->active && standby == m->standby)
        return;
    for (uint32_t task = 0; task < SIM_OWNER_PARTITIONS; task++) {
        if (!has(active, task))
            m->owning[task] = (struct sim_tenure){0};
        if (!has(active | standby, task))
            m->holding[task] = (struct sim_tenure){0};
    }
    sim_world_note(m->group->world, "%s of process %u has active %#x and standby %#x in epoch %d",
                   m->id, m->process, (unsigned)active, (unsigned)standby, m->epoch);
    m->active = active;
    m->standby = standby;
    m->send_tasks = true;
    m->heartbeat_ms = 0;
}

static void call(struct sim_streams_member *m, int16_t api_key, const void *request,
                 sim_answer_fn *fn)
{
    m->busy = true;
    sim_client_call(m->client, m->coordinator > 0 ? m->coordinator : SIM_ANY_BROKER, api_key,
                    request, fn, m);
}

/* End the request. Pass NOT_COORDINATOR for a lost response. True for KW_NONE. */
static bool succeeded(struct sim_streams_member *m, int error)
{
    m->busy = false;
    switch (error) {
    case KW_NONE:
        return true;
    case KW_NOT_COORDINATOR:
    case KW_COORDINATOR_NOT_AVAILABLE:
    case KW_COORDINATOR_LOAD_IN_PROGRESS:
        m->coordinator = 0;
        break;
    case KW_UNKNOWN_MEMBER_ID:
    case KW_FENCED_MEMBER_EPOCH:
    case KW_FENCED_INSTANCE_ID:
    case KW_UNRELEASED_INSTANCE_ID:
    case KW_GROUP_ID_NOT_FOUND:
        m->epoch = 0;
        own(m, 0, 0);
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
    struct sim_streams_member *m = arg;
    const struct kw_find_coordinator_response *r = response;
    if (succeeded(m, r != NULL ? r->error_code : KW_NOT_COORDINATOR) && r != NULL)
        m->coordinator = r->node_id;
}

/* ---- StreamsGroupHeartbeat ---- */

static uint64_t mask_of(const struct kw_streams_group_heartbeat_response_tasks *lists,
                        int32_t count)
{
    uint64_t mask = 0;
    for (int32_t i = 0; i < count; i++) {
        int32_t first = kw_str_is(lists[i].subtopology_id, "0") ? 0 : SIM_STREAMS_PARTITIONS;
        for (int32_t k = 0; k < lists[i].partitions_count; k++) {
            KB_ASSERT((uint32_t)lists[i].partitions[k] < SIM_STREAMS_PARTITIONS);
            mask |= UINT64_C(1) << (first + lists[i].partitions[k]);
        }
    }
    return mask;
}

static void on_heartbeat(void *arg, const void *response)
{
    struct sim_streams_member *m = arg;
    struct sim_checks *checks = m->group->owners.checks;
    const struct kw_streams_group_heartbeat_response *r = response;
    m->send_tasks = !succeeded(m, r != NULL ? r->error_code : KW_NOT_COORDINATOR);
    if (r == NULL || m->send_tasks || m->gone)
        return;
    sim_check(checks, SIM_CHECK_G3, r->member_epoch >= m->epoch && r->member_epoch > 0,
              "the epoch of %s goes from %d to %d", m->id, m->epoch, r->member_epoch);
    m->epoch = r->member_epoch;
    m->heartbeat_ms = now_ms(m) + (uint32_t)r->heartbeat_interval_ms;
    if (r->active_tasks_count < 0)
        return;
    m->next_active = mask_of(r->active_tasks, r->active_tasks_count);
    m->next_standby = mask_of(r->standby_tasks, r->standby_tasks_count);
    sim_check(checks, SIM_CHECK_G4, (m->next_active & m->next_standby) == 0,
              "%s gets a task in two roles", m->id);
    if ((m->active & ~m->next_active) == 0 && (m->standby & ~m->next_standby) == 0)
        own(m, m->next_active, m->next_standby);
    else if (m->revoke_ms == 0)
        m->revoke_ms = now_ms(m) + 1 + draw(m, REVOKE_MS_MAX);
}

struct task_lists {
    struct kw_streams_group_heartbeat_request_tasks lists[2];
    int32_t partitions[2][SIM_STREAMS_PARTITIONS];
};

/* Returns the number of lists. */
static int32_t list_tasks(uint64_t tasks, struct task_lists *to)
{
    *to = (struct task_lists){
        .lists = {{KW_STR("0"), to->partitions[0]}, {KW_STR("1"), to->partitions[1]}}};
    for (uint32_t task = 0; task < SIM_OWNER_PARTITIONS; task++) {
        struct kw_streams_group_heartbeat_request_tasks *l =
            &to->lists[task / SIM_STREAMS_PARTITIONS];
        if (has(tasks, task))
            l->partitions[l->partitions_count++] = (int32_t)(task % SIM_STREAMS_PARTITIONS);
    }
    return tasks != 0 ? 2 : 0;
}

static void heartbeat(struct sim_streams_member *m)
{
    static const char *const processes[SIM_STREAMS_PROCESSES] = {"p0", "p1", "p2"};
    struct kw_str source = KW_STR(SIM_STREAMS_SOURCE);
    struct kw_streams_group_heartbeat_request_topic repartition = {REPARTITION,
                                                                   SIM_STREAMS_PARTITIONS, 3};
    struct kw_streams_group_heartbeat_request_topic changelog = {CHANGELOG, 0, 3};
    struct kw_streams_group_heartbeat_request_subtopology subtopologies[] = {
        {KW_STR("0"), &source, 1, .repartition_sink_topics = &repartition.name,
         .repartition_sink_topics_count = 1},
        {KW_STR("1"), .state_changelog_topics = &changelog, .state_changelog_topics_count = 1,
         .repartition_source_topics = &repartition, .repartition_source_topics_count = 1}};
    struct kw_streams_group_heartbeat_request_topology topology = {0, subtopologies, 2};
    struct kw_streams_group_heartbeat_request rq;
    struct task_lists active;
    struct task_lists standby;
    kw_streams_group_heartbeat_request_init(&rq);
    rq.group_id = SIM_STREAMS_GROUP;
    rq.member_id = kw_str_of(m->id);
    rq.instance_id = kw_str_of(m->instance_id);
    rq.member_epoch = m->epoch;
    if (m->gone)
        rq.member_epoch = m->instance_id != NULL ? -2 : -1;
    if (rq.member_epoch == 0) {
        rq.rebalance_timeout_ms = REBALANCE_MS;
        rq.topology = &topology;
        rq.process_id = kw_str_of(processes[m->process]);
    }
    if (rq.member_epoch == 0 || m->send_tasks) {
        rq.active_tasks_count = list_tasks(m->active, &active);
        rq.active_tasks = active.lists;
        rq.standby_tasks_count = list_tasks(m->standby, &standby);
        rq.standby_tasks = standby.lists;
        rq.warmup_tasks_count = 0;
    }
    call(m, KW_API_STREAMS_GROUP_HEARTBEAT, &rq, on_heartbeat);
}

/* ---- OffsetCommit: refusals are left to the next heartbeat, so that zombies keep trying ---- */

/* The coordinator accepts or refuses the member for the whole request. */
static bool was_accepted(const struct kw_offset_commit_response *r)
{
    return r != NULL && r->topics->partitions->error_code == KW_NONE;
}

static void on_commit(void *arg, const void *response)
{
    struct sim_streams_member *m = arg;
    struct sim_streams_group *g = m->group;
    (void)succeeded(m, response != NULL ? KW_NONE : KW_NOT_COORDINATOR);
    for (uint32_t task = 0; was_accepted(response) && task < SIM_OWNER_PARTITIONS; task++) {
        if (has(m->active, task))
            sim_owner_commit_accepted(&g->owners, task, &m->owning[task], m->id);
        if (m->strict && has(m->active | m->standby, task))
            sim_owner_commit_accepted(&g->holders[m->process], task, &m->holding[task], m->id);
    }
}

static void on_stale_commit(void *arg, const void *response)
{
    struct sim_streams_member *m = arg;
    m->busy = false;
    sim_check(m->group->owners.checks, SIM_CHECK_G5, !was_accepted(response),
              "%s commits with an epoch from before it had the task", m->id);
}

/* A strict commit includes a partition that no task reads. Its acceptance therefore shows that the
 * member is up to date, which proves that it holds its standby tasks too. */
static void commit(struct sim_streams_member *m)
{
    struct kw_offset_commit_request_partition partitions[SIM_OWNER_PARTITIONS + 1] = {0};
    struct kw_offset_commit_request_topic topics[SIM_OWNER_PARTITIONS + 1] = {0};
    struct kw_offset_commit_request rq;
    bool stale = m->instance_id == NULL && draw(m, STALE_EVERY) == 0;
    m->strict = m->active == 0 || draw(m, 3) != 0;
    kw_offset_commit_request_init(&rq);
    rq.group_id = SIM_STREAMS_GROUP;
    rq.member_id = kw_str_of(m->id);
    rq.generation_id_or_member_epoch = stale ? 0 : m->epoch;
    rq.topics = topics;
    if (m->strict)
        topics[rq.topics_count++].name = CHANGELOG;
    for (uint32_t task = 0; task < SIM_OWNER_PARTITIONS; task++) {
        if (has(m->active | m->standby, task))
            sim_owner_commit_sent(&m->group->holders[m->process], task, &m->holding[task]);
        if (!has(m->active, task))
            continue;
        sim_owner_commit_sent(&m->group->owners, task, &m->owning[task]);
        partitions[rq.topics_count].partition_index = (int32_t)(task % SIM_STREAMS_PARTITIONS);
        topics[rq.topics_count++].name = task < SIM_STREAMS_PARTITIONS ? KW_STR(SIM_STREAMS_SOURCE)
                                                                       : REPARTITION;
    }
    for (int32_t i = 0; i < rq.topics_count; i++) {
        topics[i].partitions = &partitions[i];
        topics[i].partitions_count = 1;
    }
    m->commit_ms = now_ms(m) + COMMIT_MS;
    call(m, KW_API_OFFSET_COMMIT, &rq, stale ? on_stale_commit : on_commit);
}

void sim_streams_member_tick(struct sim_streams_member *m)
{
    const struct kw_find_coordinator_request find = {.key = SIM_STREAMS_GROUP};
    uint64_t now = now_ms(m);
    bool revokes = m->revoke_ms != 0 && now >= m->revoke_ms;
    if (m->busy || m->gone || now < m->paused_ms)
        return;
    if (m->coordinator == 0) {
        sim_client_refresh(m->client);
        call(m, KW_API_FIND_COORDINATOR, &find, on_coordinator);
        return;
    }
    m->gone = m->leaving;
    if (m->gone || revokes || m->epoch == 0 || now >= m->heartbeat_ms) {
        if (revokes)
            own(m, m->next_active, m->next_standby);
        heartbeat(m);
    } else if ((m->active | m->standby) != 0 && now >= m->commit_ms) {
        commit(m);
    }
}

struct sim_streams_member *sim_streams_member_new(struct sim_streams_group *g, uint32_t process,
                                                  const char *instance_id)
{
    struct sim_streams_member *m = kb_new(struct sim_streams_member);
    m->group = g;
    m->process = process;
    m->instance_id = instance_id;
    m->client = sim_client_new(g->env, &g->client);
    sim_client_set_version(m->client, KW_API_FIND_COORDINATOR, 3);
    sim_client_set_version(m->client, KW_API_OFFSET_COMMIT, 9);
    sim_client_set_version(m->client, KW_API_STREAMS_GROUP_HEARTBEAT, (int16_t)draw(m, 1));
    (void)snprintf(m->id, sizeof(m->id), "thread%u", ++g->members_started);
    return m;
}

struct sim_streams_member *sim_streams_member_free(struct sim_streams_member *m)
{
    if (m != NULL)
        (void)sim_client_free(m->client);
    return kb_free(m);
}
