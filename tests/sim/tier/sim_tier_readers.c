/* Each request names the leader epoch, which tells the log that its response belongs to. */
#include "coordinator/metadata/tier/tier.h"
#include "tests/sim/tier/sim_tier_private.h"

enum { READERS = 2, FETCH_BYTES_MAX = 3000, FETCH_WAIT_MS = 50, LIST_OFFSETS_VERSION = 7 };

struct position {
    const struct sim_tier_log *log; /* NULL: begin at the start */
    int64_t offset;
};

struct reader {
    struct sim_mirror_actor actor; /* first */
    struct sim_tier_readers *all;
    bool read_committed;
    struct position positions[SIM_MIRROR_PARTITIONS];
    /* Of the request. */
    uint32_t partition;
    struct sim_tier_range range;
    int64_t asked; /* an offset or a timestamp */
    int64_t remote_end;
};

struct sim_tier_readers {
    const struct sim_tier_watch *watch;
    struct reader readers[READERS];
    bool restored, final;
    uint64_t count, remote_count;
};

const struct meta_partition *sim_tier_restored_partition(const struct sim_tier *t,
                                                         const struct sim_mirror_side *side,
                                                         uint32_t partition)
{
    const struct meta_image *image = sim_mirror_image(side);
    if (t->ending == SIM_TIER_RESTORE_CLUSTER)
        return sim_mirror_partition(image, partition);
    const struct meta_topic *topic = image != NULL && partition <= SIM_MIRROR_ADDED
                                         ? meta_image_topic(image, SIM_TIER_NEW_NAME)
                                         : NULL;
    return topic != NULL ? meta_topic_partition(topic, partition == SIM_MIRROR_ADDED) : NULL;
}

static struct sim_tier_range range_of(const struct reader *r, uint32_t partition)
{
    if (r->all->restored)
        return sim_tier_of(&r->actor)->restored.ranges[partition];
    struct sim_tier_log *log = sim_tier_log_now(r->all->watch, partition);
    return (struct sim_tier_range){.log = log, .end = log != NULL ? log->ledger.end : 0};
}

/* ---- by offset ---- */

static void on_fetched(void *arg, const void *response)
{
    struct reader *r = arg;
    struct sim_tier *t = sim_tier_of(&r->actor);
    const struct kw_fetch_response *rs = response;
    struct position *at = &r->positions[r->partition];
    const struct kw_fetch_response_partition *p = NULL;
    if (rs != NULL && rs->error_code == KW_NONE && rs->responses_count == 1)
        p = &rs->responses[0].partitions[0];
    sim_mirror_actor_rest(&r->actor, p != NULL, r->all->final ? 0 : 80);
    if (p == NULL)
        return;
    r->all->count += p->records.size > 0;
    r->all->remote_count += p->records.size > 0 && r->asked < r->range.log->ledger.start;
    at->offset = sim_tier_check_fetch(t->checks, &r->range, r->asked, r->read_committed, p,
                                      sim_world_wall_ms(t->m.world));
}

static void fetch(struct reader *r, const struct meta_partition *p, int64_t offset)
{
    struct kw_fetch_request rq;
    struct kw_fetch_request_partition partition;
    struct kw_fetch_request_topic topic = {
        .topic_id = p->topic->id, .partitions = &partition, .partitions_count = 1};
    kw_fetch_request_partition_init(&partition);
    partition.partition = p->index;
    partition.current_leader_epoch = p->leader_epoch;
    partition.fetch_offset = r->asked = offset;
    partition.partition_max_bytes = (int32_t)sim_mirror_draw(r->actor.mirror, 1, FETCH_BYTES_MAX);
    kw_fetch_request_init(&rq);
    rq.isolation_level = r->read_committed;
    rq.min_bytes = 1;
    rq.max_wait_ms = FETCH_WAIT_MS;
    rq.topics = &topic;
    rq.topics_count = 1;
    sim_mirror_actor_call(&r->actor, p->leader, KW_API_FETCH, &rq, on_fetched);
}

/* ---- by timestamp ---- */

static void on_found(void *arg, const void *response)
{
    struct reader *r = arg;
    struct sim_tier *t = sim_tier_of(&r->actor);
    const struct kw_list_offsets_response *rs = response;
    const struct kw_list_offsets_response_partition *p = rs != NULL ? &rs->topics[0].partitions[0]
                                                                    : NULL;
    sim_mirror_actor_rest(&r->actor, p != NULL, 80);
    /* The request names its topic, and another topic may have that name by now. */
    if (p == NULL || p->error_code != KW_NONE ||
        !kb_uuid_equal(&t->records[r->partition].topic_id, &r->range.log->topic_id))
        return;
    sim_tier_check_search(t->checks, r->range.log, r->asked, p->offset, r->remote_end,
                          sim_world_wall_ms(t->m.world));
}

/* For a record in the bucket. Returns false if there is none. A broker that is behind may still
 * have a purged topic, in the same leader epoch. */
static bool search(struct reader *r, const struct meta_partition *p)
{
    const struct sim_ledger *ledger = &r->range.log->ledger;
    const struct meta_tier *tier = meta_partition_tier(p);
    size_t count = tier != NULL ? sim_ledger_from(ledger, tier->end_offset) : 0;
    if (count == 0 ||
        (r->partition == SIM_MIRROR_LATE && sim_tier_of(&r->actor)->upset == SIM_TIER_PURGE))
        return false;
    r->remote_end = tier->end_offset;
    r->asked = ledger->entries[sim_mirror_draw(r->actor.mirror, 0, count - 1)].timestamp;
    struct kw_list_offsets_request_partition partition = {.partition_index = p->index,
                                                          .current_leader_epoch = p->leader_epoch,
                                                          .timestamp = r->asked};
    struct kw_list_offsets_request_topic topic = {
        .name = kw_str_of(p->topic->name), .partitions = &partition, .partitions_count = 1};
    struct kw_list_offsets_request rq = {.replica_id = -1, .topics = &topic, .topics_count = 1};
    sim_mirror_actor_call(&r->actor, p->leader, KW_API_LIST_OFFSETS, &rq, on_found);
    return true;
}

/* ---- both ---- */

static void tick_reader(struct reader *r)
{
    struct sim_mirror *m = r->actor.mirror;
    const struct sim_tier_readers *all = r->all;
    if (!sim_mirror_actor_is_due(&r->actor))
        return;
    r->partition = (r->partition + 1) % SIM_MIRROR_PARTITIONS;
    r->range = range_of(r, r->partition);
    struct position *at = &r->positions[r->partition];
    const struct meta_partition *p =
        all->restored
            ? sim_tier_restored_partition(sim_tier_of(&r->actor), r->actor.side, r->partition)
            : sim_mirror_partition(sim_mirror_image(r->actor.side), r->partition);
    if (r->range.log == NULL || p == NULL || p->leader < 0)
        return;
    if (!all->final && !all->restored && sim_mirror_one_in(m, 6) && search(r, p))
        return;
    if (at->log != r->range.log || (!all->final && sim_mirror_one_in(m, 10)))
        *at = (struct position){r->range.log, r->range.start};
    else if (!all->final && sim_mirror_one_in(m, 4))
        at->offset = (int64_t)sim_mirror_draw(m, (uint64_t)r->range.start, (uint64_t)r->range.end);
    if (at->offset < r->range.end)
        fetch(r, p, at->offset);
}

void sim_tier_readers_tick(struct sim_tier_readers *rs)
{
    for (int i = 0; rs != NULL && i < READERS; i++)
        tick_reader(&rs->readers[i]);
}

void sim_tier_readers_rewind(struct sim_tier_readers *rs)
{
    rs->final = true;
    for (int i = 0; i < READERS; i++)
        memset(rs->readers[i].positions, 0, sizeof(rs->readers[i].positions));
}

bool sim_tier_readers_are_at_end(const struct sim_tier_readers *rs)
{
    for (const struct reader *r = rs->readers; r < rs->readers + READERS; r++) {
        for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
            struct sim_tier_range range = range_of(r, p);
            if (range.log == NULL
                    ? !rs->restored
                    : r->positions[p].log != range.log || r->positions[p].offset < range.end)
                return false;
        }
    }
    return true;
}

uint64_t sim_tier_readers_count(const struct sim_tier_readers *rs, bool remote)
{
    return remote ? rs->remote_count : rs->count;
}

struct sim_tier_readers *sim_tier_readers_new(struct sim_tier *t, const struct sim_tier_watch *w,
                                              struct sim_mirror_side *side, bool restored)
{
    struct sim_tier_readers *rs = kb_new(struct sim_tier_readers);
    rs->watch = w;
    rs->restored = restored;
    for (int i = 0; i < READERS; i++) {
        struct reader *r = &rs->readers[i];
        sim_mirror_actor_init(&r->actor, &t->m, side);
        sim_client_set_version(r->actor.client, KW_API_LIST_OFFSETS, LIST_OFFSETS_VERSION);
        r->all = rs;
        r->read_committed = i == 1;
    }
    return rs;
}

void sim_tier_readers_free(struct sim_tier_readers *rs)
{
    for (int i = 0; rs != NULL && i < READERS; i++)
        (void)sim_client_free(rs->readers[i].actor.client);
    (void)kb_free(rs);
}
