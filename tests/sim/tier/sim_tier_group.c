/* The group commits the end of the committed log, and repeats that offset as its metadata. So a
 * backup that saved the records before the offsets would have to lower them. With a slow bucket, it
 * stays far behind in the topic "trimmed", so that retention passes it. */
#include <stdlib.h>

#include "tests/sim/tier/sim_tier_private.h"

#define GROUP "readers"

/* A backup of the other partitions may end below what was once committed. */
static const uint32_t partitions[] = {SIM_MIRROR_EVENTS, SIM_MIRROR_ADDED, SIM_MIRROR_TRIMMED};
enum { PARTITIONS = sizeof(partitions) / sizeof(partitions[0]), TEXT_BYTES = 24 };

struct sim_tier_group {
    struct sim_mirror_actor actor; /* first */
    const struct sim_tier_watch *watch;
    bool restored;
    uint32_t turn;    /* the request's place in `partitions` */
    uint32_t through; /* such places, as a mask */
};

static void on_committed(void *arg, const void *response)
{
    struct sim_tier_group *g = arg;
    const struct kw_offset_commit_response *rs = response;
    bool acked = rs != NULL && rs->topics[0].partitions[0].error_code == KW_NONE;
    sim_mirror_actor_rest(&g->actor, acked, 100);
    g->through |= acked ? 1U << g->turn : 0;
}

static void commit(struct sim_tier_group *g, int32_t coordinator)
{
    const struct sim_tier_log *log = sim_tier_log_now(g->watch, partitions[g->turn]);
    struct kw_offset_commit_request rq;
    char text[TEXT_BYTES];
    if (log == NULL)
        return;
    int64_t offset = sim_tier_of(&g->actor)->behind && log->partition == SIM_MIRROR_TRIMMED
                         ? log->ledger.start / 2
                         : log->ledger.end;
    (void)snprintf(text, sizeof(text), "%" PRId64, offset);
    struct kw_offset_commit_request_partition partition = {.partition_index = log->partition ==
                                                                              SIM_MIRROR_ADDED,
                                                           .committed_offset = offset,
                                                           .committed_leader_epoch = -1,
                                                           .committed_metadata = kw_str_of(text)};
    struct kw_offset_commit_request_topic topic = {
        .topic_id = log->topic_id, .partitions = &partition, .partitions_count = 1};
    kw_offset_commit_request_init(&rq);
    rq.group_id = KW_STR(GROUP);
    rq.topics = &topic;
    rq.topics_count = 1;
    sim_mirror_actor_call(&g->actor, coordinator, KW_API_OFFSET_COMMIT, &rq, on_committed);
}

/* Checks a restored offset. The group had committed one before the first backup began. */
static void on_fetched(void *arg, const void *response)
{
    struct sim_tier_group *g = arg;
    struct sim_tier *t = sim_tier_of(&g->actor);
    const struct kw_offset_fetch_response *rs = response;
    const struct kw_offset_fetch_response_group_topic_partition *p = NULL;
    const struct sim_tier_range *range = &t->restored.ranges[partitions[g->turn]];
    char text[TEXT_BYTES];
    if (rs != NULL && rs->groups[0].error_code == KW_NONE)
        p = &rs->groups[0].topics[0].partitions[0];
    sim_mirror_actor_rest(&g->actor, p != NULL, 50);
    if (p == NULL || p->error_code != KW_NONE)
        return;
    (void)snprintf(text, sizeof(text), "%.*s", p->metadata.data != NULL ? (int)p->metadata.size : 0,
                   p->metadata.data != NULL ? p->metadata.data : "");
    int64_t committed = strtoll(text, NULL, 10);
    sim_check(t->checks, SIM_CHECK_P51,
              text[0] != '\0' && p->committed_offset <= range->end &&
                  p->committed_offset == (committed > range->start ? committed : range->start),
              "partition %u: the restored group has offset %" PRId64 "; it committed \"%s\", and "
              "the backup has offsets %" PRId64 "-%" PRId64,
              partitions[g->turn], p->committed_offset, text, range->start, range->end);
    g->through |= 1U << g->turn;
}

/* As soon as a consumer could read the topic. */
static void fetch(struct sim_tier_group *g, int32_t coordinator)
{
    const struct meta_partition *p =
        sim_tier_restored_partition(sim_tier_of(&g->actor), g->actor.side, partitions[g->turn]);
    struct kw_offset_fetch_request rq;
    struct kw_offset_fetch_request_group group;
    if (p == NULL || meta_topic_is_copying(p->topic))
        return;
    int32_t index = p->index;
    struct kw_offset_fetch_request_group_topic topic = {
        .topic_id = p->topic->id, .partition_indexes = &index, .partition_indexes_count = 1};
    kw_offset_fetch_request_group_init(&group);
    group.group_id = KW_STR(GROUP);
    group.topics = &topic;
    group.topics_count = 1;
    kw_offset_fetch_request_init(&rq);
    rq.groups = &group;
    rq.groups_count = 1;
    sim_mirror_actor_call(&g->actor, coordinator, KW_API_OFFSET_FETCH, &rq, on_fetched);
}

void sim_tier_group_tick(struct sim_tier_group *g)
{
    if (g == NULL || !sim_mirror_actor_is_due(&g->actor))
        return;
    int32_t coordinator = sim_mirror_actor_coordinator(&g->actor, false);
    g->turn = (g->turn + 1) % PARTITIONS;
    if (coordinator >= 0)
        (g->restored ? fetch : commit)(g, coordinator);
}

bool sim_tier_group_is_through(const struct sim_tier_group *g)
{
    const struct sim_tier_backup *backup = &sim_tier_of(&g->actor)->restored;
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        if ((g->through >> i & 1) == 0 &&
            (!g->restored || backup->ranges[partitions[i]].log != NULL))
            return false;
    }
    return true;
}

struct sim_tier_group *sim_tier_group_new(struct sim_tier *t, const struct sim_tier_watch *w,
                                          struct sim_mirror_side *side, bool restored)
{
    struct sim_tier_group *g = kb_new(struct sim_tier_group);
    sim_mirror_actor_init(&g->actor, &t->m, side);
    g->watch = w;
    g->restored = restored;
    return g;
}

void sim_tier_group_free(struct sim_tier_group *g)
{
    if (g != NULL)
        (void)sim_client_free(g->actor.client);
    (void)kb_free(g);
}
