#include "tests/sim/mirror/sim_mirror_private.h"

enum { READERS = 2, SEEK_BACK_MAX = 60, FETCH_BYTES_MAX = 3000 };

struct position {
    const struct sim_copy *copy; /* NULL: begin at the log start offset */
    int64_t offset;
};

struct reader {
    struct sim_mirror_actor actor; /* first */
    struct sim_mirror_readers *all;
    bool read_committed;
    uint32_t partition; /* of the request */
    struct position asked, positions[SIM_MIRROR_PARTITIONS];
};

struct sim_mirror_readers {
    struct reader readers[READERS];
    bool final;
    uint64_t count; /* responses with records */
};

static void on_fetched(void *arg, const void *response)
{
    struct reader *r = arg;
    const struct kw_fetch_response *rs = response;
    struct position *at = &r->positions[r->partition];
    const struct kw_fetch_response_partition *p = NULL;
    if (rs != NULL && rs->error_code == KW_NONE && rs->responses_count == 1)
        p = &rs->responses[0].partitions[0];
    sim_mirror_actor_rest(&r->actor, p != NULL, r->all->final ? 0 : 100);
    if (p != NULL && p->error_code == KW_OFFSET_OUT_OF_RANGE)
        at->copy = NULL;
    if (p == NULL || p->error_code != KW_NONE)
        return;
    r->all->count += p->records.size > 0;
    at->offset = sim_mirror_check_read(r->actor.mirror->check, r->asked.copy, r->asked.offset,
                                       r->read_committed, p);
}

static void fetch(struct reader *r, const struct meta_partition *p)
{
    struct kw_fetch_request rq;
    struct kw_fetch_request_partition partition;
    struct kw_fetch_request_topic topic = {
        .topic_id = p->topic->id, .partitions = &partition, .partitions_count = 1};
    kw_fetch_request_partition_init(&partition);
    partition.partition = p->index;
    partition.fetch_offset = r->asked.offset;
    partition.partition_max_bytes = (int32_t)sim_mirror_draw(r->actor.mirror, 1, FETCH_BYTES_MAX);
    kw_fetch_request_init(&rq);
    rq.isolation_level = r->read_committed;
    rq.topics = &topic;
    rq.topics_count = 1;
    sim_mirror_actor_call(&r->actor, p->leader, KW_API_FETCH, &rq, on_fetched);
}

static void tick_reader(struct reader *r)
{
    struct sim_mirror *m = r->actor.mirror;
    if (!sim_mirror_actor_is_due(&r->actor))
        return;
    r->partition = (r->partition + 1) % SIM_MIRROR_PARTITIONS;
    struct position *at = &r->positions[r->partition];
    const struct sim_copy *copy = sim_mirror_copy_now(m, r->partition);
    const struct meta_partition *p = sim_mirror_partition(sim_mirror_image(&m->target),
                                                          r->partition);
    if (copy == NULL || p == NULL || p->leader < 0)
        return;
    if (!r->all->final && sim_mirror_one_in(m, 8))
        at->offset -= (int64_t)sim_mirror_draw(m, 1, SEEK_BACK_MAX);
    if (at->copy != copy || at->offset < copy->ledger.start)
        *at = (struct position){copy, copy->ledger.start};
    r->asked = *at;
    if (at->offset < copy->ledger.end || !r->all->final)
        fetch(r, p);
}

void sim_mirror_readers_tick(struct sim_mirror_readers *rs)
{
    for (int i = 0; i < READERS; i++)
        tick_reader(&rs->readers[i]);
}

void sim_mirror_readers_rewind(struct sim_mirror_readers *rs)
{
    rs->final = true;
    for (int i = 0; i < READERS; i++)
        memset(rs->readers[i].positions, 0, sizeof(rs->readers[i].positions));
}

bool sim_mirror_readers_are_at_end(const struct sim_mirror_readers *rs)
{
    for (const struct reader *r = rs->readers; r < rs->readers + READERS; r++) {
        for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
            const struct sim_copy *copy = sim_mirror_copy_now(r->actor.mirror, p);
            if (copy != NULL &&
                (r->positions[p].copy != copy || r->positions[p].offset < copy->ledger.end))
                return false;
        }
    }
    return true;
}

uint64_t sim_mirror_readers_count(const struct sim_mirror_readers *rs)
{
    return rs->count;
}

struct sim_mirror_readers *sim_mirror_readers_new(struct sim_mirror *m)
{
    struct sim_mirror_readers *rs = kb_new(struct sim_mirror_readers);
    for (int i = 0; i < READERS; i++) {
        sim_mirror_actor_init(&rs->readers[i].actor, m, &m->target);
        rs->readers[i].all = rs;
        rs->readers[i].read_committed = i == 1;
    }
    return rs;
}

void sim_mirror_readers_free(struct sim_mirror_readers *rs)
{
    for (int i = 0; rs != NULL && i < READERS; i++)
        (void)sim_client_free(rs->readers[i].actor.client);
    (void)kb_free(rs);
}
