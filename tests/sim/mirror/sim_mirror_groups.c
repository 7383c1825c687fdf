/* All groups commit at the source. On the target, "moved" commits only after the switch, "early"
 * begins at some time while its offsets are still being copied, and "handed" after its handover. */
#include <stdlib.h>

#include "tests/sim/mirror/sim_mirror_private.h"

#define LOCAL "local" /* the metadata of the target's commits */

enum { MOVED, EARLY, HANDED, GROUPS };
enum { BEHIND_MAX = 20, EARLY_MS_MAX = 14000 };

static const char *const names[GROUPS] = {"moved", "early", SIM_HANDED_GROUP};

/* A commit at the source. Its index in the list is sent as its metadata. */
struct commit {
    uint32_t group, partition;
    struct kb_uuid topic_id;
    int64_t offset;
    bool outdated; /* the commit was acknowledged, and so was a later one before `promote` */
    bool acked;
    int64_t ends[SIM_MIRROR_PARTITIONS]; /* of the source before it: its results may be there */
};

struct member {
    struct sim_mirror_actor actor; /* first */
    struct sim_mirror_groups *all;
    /* Of the request. */
    uint32_t group, partition;
    const struct sim_copy *copy;
    bool was_writable, was_handed;
};

struct sim_mirror_groups {
    struct member source, target;
    struct commit *commits; /* at the source */
    size_t count, capacity;
    const struct sim_copy *local[GROUPS][SIM_MIRROR_PARTITIONS]; /* has an acknowledged commit */
    bool is_used[GROUPS]; /* a commit was sent to the target */
    uint32_t fetched;     /* partitions that "moved" has fetched since they are writable */
    uint64_t early_ms;
    const struct sim_copy *first[SIM_MIRROR_PARTITIONS]; /* before any `recopy` */
    /* The source had acknowledged a commit there before `promote`. */
    const struct sim_origin *owed[SIM_MIRROR_PARTITIONS];
    /* When the group "handed" stops at the source. */
    uint64_t stop_ms;
    /* Like `owed`, for the group "handed". */
    const struct sim_origin *handed_owed[SIM_MIRROR_PARTITIONS];
    bool is_handed;
    /* A promotion was forced past a halt, so it copies only the offsets that are due. */
    bool skips_halt;
    /* The copies that were running at that group's handover. */
    const struct sim_copy *handed[SIM_MIRROR_PARTITIONS];
    uint32_t handed_fetches;
};

static void commit(struct member *b, int32_t coordinator, const struct kb_uuid *topic_id,
                   int64_t offset, const char *metadata, sim_answer_fn *fn)
{
    struct kw_offset_commit_request rq;
    struct kw_offset_commit_request_partition partition = {
        .partition_index = b->partition == SIM_MIRROR_ADDED,
        .committed_offset = offset,
        .committed_leader_epoch = 0,
        .committed_metadata = kw_str_of(metadata)};
    struct kw_offset_commit_request_topic topic = {
        .topic_id = *topic_id, .partitions = &partition, .partitions_count = 1};
    kw_offset_commit_request_init(&rq);
    rq.group_id = kw_str_of(names[b->group]);
    rq.topics = &topic;
    rq.topics_count = 1;
    sim_mirror_actor_call(&b->actor, coordinator, KW_API_OFFSET_COMMIT, &rq, fn);
}

static bool is_acked(struct member *b, const struct kw_offset_commit_response *rs)
{
    bool acked = rs != NULL && rs->topics[0].partitions[0].error_code == KW_NONE;
    sim_mirror_actor_rest(&b->actor, acked, 150);
    return acked;
}

static void choose(struct member *b)
{
    b->group = (uint32_t)sim_mirror_draw(b->actor.mirror, 0, GROUPS - 1);
    b->partition = (uint32_t)sim_mirror_draw(b->actor.mirror, 0, SIM_MIRROR_PARTITIONS - 1);
}

/* ---- the source ---- */

static void on_source_commit(void *arg, const void *response)
{
    struct member *b = arg;
    struct sim_mirror_groups *gs = b->all;
    struct commit *last = &gs->commits[gs->count - 1];
    const struct sim_origin *o = sim_mirror_current(b->actor.mirror->check, b->partition);
    last->acked = is_acked(b, response);
    if (!last->acked || o == NULL || o->promised >= 0 ||
        !kb_uuid_equal(&o->topic_id, &last->topic_id))
        return;
    for (struct commit *c = gs->commits; c < last; c++)
        c->outdated |= c->acked && c->group == b->group && c->partition == b->partition;
    if (b->group == MOVED)
        gs->owed[b->partition] = o;
    if (b->group == HANDED)
        gs->handed_owed[b->partition] = o;
}

/* The offset falls at times, as after a reset, or lies beyond the end. */
static void tick_source(struct member *b)
{
    struct sim_mirror *m = b->actor.mirror;
    struct sim_mirror_groups *gs = b->all;
    char metadata[24];
    choose(b);
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++)
        m->hands_over |= gs->handed_owed[p] != NULL && sim_mirror_now_ms(m) >= gs->stop_ms &&
                         p != SIM_MIRROR_LATE;
    if (b->group == HANDED && m->hands_over)
        return;
    const struct sim_origin *o = sim_mirror_current(m->check, b->partition);
    int32_t coordinator = sim_mirror_actor_coordinator(&b->actor, false);
    if (o == NULL || coordinator < 0)
        return;
    int64_t offset = o->ledger.end - (int64_t)sim_mirror_draw(m, 0, BEHIND_MAX);
    offset += sim_mirror_one_in(m, 8) ? BEHIND_MAX : 0;
    kb_array_reserve(gs->commits, gs->count, gs->capacity);
    gs->commits[gs->count] = (struct commit){.group = b->group,
                                             .partition = b->partition,
                                             .topic_id = o->topic_id,
                                             .offset = offset > 0 ? offset : 0};
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
        const struct sim_origin *other = sim_mirror_current(m->check, p);
        gs->commits[gs->count].ends[p] = other != NULL ? other->ledger.end : 0;
    }
    (void)snprintf(metadata, sizeof(metadata), "%zu", gs->count);
    commit(b, coordinator, &o->topic_id, gs->commits[gs->count++].offset, metadata,
           on_source_commit);
}

/* ---- the target ---- */

static void on_local_commit(void *arg, const void *response)
{
    struct member *b = arg;
    if (is_acked(b, response))
        b->all->local[b->group][b->partition] = b->copy;
}

/* NULL if the source's group made no such commit for the copy's topic. */
static const struct commit *commit_of(const struct member *b, struct kw_str metadata)
{
    char text[24];
    char *end = NULL;
    (void)snprintf(text, sizeof(text), "%.*s", (int)metadata.size,
                   metadata.data != NULL ? metadata.data : "");
    size_t index = strtoul(text, &end, 10);
    const struct commit *c = end != text && index < b->all->count ? &b->all->commits[index] : NULL;
    return c != NULL && c->group == b->group && c->partition == b->partition &&
                   kb_uuid_equal(&c->topic_id, &b->copy->origin->topic_id)
               ? c
               : NULL;
}

/* An added partition that has no copy yet is given up with the failover of its topic. */
static bool has_ended(const struct sim_mirror *m, uint32_t partition)
{
    const struct sim_copy *copy = sim_mirror_copy_now(m, partition);
    if (copy != NULL || partition != SIM_MIRROR_ADDED)
        return copy != NULL && copy->seal_epoch >= 0;
    const struct sim_copy *first = sim_mirror_copy_now(m, SIM_MIRROR_EVENTS);
    return first != NULL && first->failed_over;
}

/* A failover at this moment would keep all that the source had before the commit, unless the source
 * has lost it or the operator has given it up. */
static void check_results(struct member *b, const struct commit *c)
{
    const struct sim_mirror *m = b->actor.mirror;
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
        const struct sim_copy *copy = sim_mirror_copy_now(m, p);
        if ((p == SIM_MIRROR_LATE && m->upset != SIM_UPSET_NONE) || copy != b->all->first[p] ||
            has_ended(m, p))
            continue;
        int64_t stable = 0;
        if (copy != NULL) {
            const struct sim_entry *open = sim_ledger_first_open(&copy->ledger, copy->copied_end,
                                                                 -1);
            stable = open != NULL && open->offset >= copy->ledger.start ? open->offset
                                                                        : copy->copied_end;
            stable = stable > copy->ledger.start ? stable : copy->ledger.start;
        }
        sim_check(&b->actor.side->checks, SIM_CHECK_P37, stable >= c->ends[p],
                  "%s has an offset from when partition %u ended at %" PRId64
                  ", and its copy is stable only up to %" PRId64,
                  names[b->group], p, c->ends[p], stable);
    }
}

static void check_copied(struct member *b,
                         const struct kw_offset_fetch_response_group_topic_partition *p)
{
    struct sim_checks *checks = &b->actor.side->checks;
    const struct commit *c = commit_of(b, p->metadata);
    const struct sim_origin *owed = b->all->owed[b->partition];
    int64_t offset = p->committed_offset, end = b->copy->copied_end;
    /* An offset at the log start skips nothing. */
    bool is_at_start = offset <= b->copy->ledger.start;
    const struct sim_origin *now = sim_mirror_current(b->actor.mirror->check, b->partition);
    bool is_exempt = b->group == HANDED && b->actor.mirror->hands_over;
    if (c != NULL && !is_at_start && now != NULL && now->promised < 0 && !is_exempt)
        check_results(b, c);
    if (b->group == HANDED && b->was_handed && b->copy == b->all->handed[b->partition] &&
        b->copy->origin == b->all->handed_owed[b->partition] &&
        (b->partition != SIM_MIRROR_LATE || b->actor.mirror->upset == SIM_UPSET_NONE))
        sim_check(checks, SIM_CHECK_P37,
                  c != NULL && !c->outdated &&
                      (offset == c->offset || offset >= c->ends[b->partition]),
                  "partition %u: after its handover, handed has offset %" PRId64
                  ", which is not its last at the source",
                  b->partition, offset);
    if (offset >= 0 && !(is_at_start && p->metadata.size == 0))
        sim_check(checks, SIM_CHECK_P37,
                  c != NULL && offset <= c->offset && offset <= end &&
                      p->committed_leader_epoch == -1,
                  "partition %u: %s has offset %" PRId64 " in epoch %d; it committed %" PRId64
                  " at the source, and the copy ends at %" PRId64,
                  b->partition, names[b->group], offset, p->committed_leader_epoch,
                  c != NULL ? c->offset : -1, end);
    if (b->group == MOVED && b->was_writable && !b->copy->failed_over && !b->all->is_used[MOVED] &&
        owed != NULL && owed->promised >= 0 && !b->all->skips_halt)
        sim_check(checks, SIM_CHECK_P37,
                  c != NULL && !c->outdated &&
                      (offset == c->offset || (c->offset > offset && offset >= owed->promised)),
                  "partition %u: after promote, moved has offset %" PRId64
                  ", which is not its last at the source",
                  b->partition, offset);
}

static void on_fetched(void *arg, const void *response)
{
    struct member *b = arg;
    const struct kw_offset_fetch_response *rs = response;
    const struct kw_offset_fetch_response_group_topic_partition *p = NULL;
    if (rs != NULL && rs->groups[0].error_code == KW_NONE)
        p = &rs->groups[0].topics[0].partitions[0];
    sim_mirror_actor_rest(&b->actor, p != NULL, 100);
    /* The offsets of a copy that is in the trash by now are not shown. */
    if (p == NULL || p->error_code != KW_NONE ||
        !sim_metadata_check_has_topic(sim_cluster_metadata(b->actor.side->cluster),
                                      b->copy->topic_id.bytes, UINT64_MAX))
        return;
    bool is_local = kw_str_is(p->metadata, LOCAL);
    if (b->all->local[b->group][b->partition] == b->copy)
        sim_check(&b->actor.side->checks, SIM_CHECK_P37, is_local,
                  "partition %u: %s has committed here, and now has the source's offset %" PRId64,
                  b->partition, names[b->group], p->committed_offset);
    else if (!is_local)
        check_copied(b, p);
    b->all->handed_fetches += b->group == HANDED && b->was_handed;
    if (b->group == MOVED && b->was_writable)
        b->all->fetched |= 1U << b->partition;
}

static void fetch(struct member *b, int32_t coordinator)
{
    int32_t index = b->partition == SIM_MIRROR_ADDED;
    struct kw_offset_fetch_request rq;
    struct kw_offset_fetch_request_group group;
    struct kw_offset_fetch_request_group_topic topic = {
        .topic_id = b->copy->topic_id, .partition_indexes = &index, .partition_indexes_count = 1};
    kw_offset_fetch_request_group_init(&group);
    group.group_id = kw_str_of(names[b->group]);
    group.topics = &topic;
    group.topics_count = 1;
    kw_offset_fetch_request_init(&rq);
    rq.groups = &group;
    rq.groups_count = 1;
    b->was_writable = b->copy->writable;
    b->was_handed = b->all->is_handed;
    sim_mirror_actor_call(&b->actor, coordinator, KW_API_OFFSET_FETCH, &rq, on_fetched);
}

/* "moved" begins to commit once it has fetched all its offsets. */
static bool commits_locally(const struct member *b)
{
    const struct sim_mirror *m = b->actor.mirror;
    if (b->group == EARLY)
        return sim_mirror_now_ms(m) >= b->all->early_ms;
    if (b->group == HANDED)
        return b->all->handed_fetches > 2 * SIM_MIRROR_PARTITIONS;
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
        if ((b->all->fetched >> p & 1) == 0 && sim_mirror_copy_now(m, p) != NULL)
            return false;
    }
    const struct meta_image *image = sim_mirror_image(&m->target);
    return image != NULL && meta_mirror_find(image, SIM_MIRROR_NAME) == NULL;
}

/* Until "early" commits, only the mirror has a reason to create the offsets topic. */
static void tick_target(struct member *b)
{
    struct sim_mirror *m = b->actor.mirror;
    const struct meta_image *image = sim_mirror_image(&m->target);
    choose(b);
    b->copy = sim_mirror_copy_now(m, b->partition);
    if (b->copy == NULL || (meta_image_topic(image, META_OFFSETS_TOPIC) == NULL &&
                            sim_mirror_now_ms(m) < b->all->early_ms && !b->copy->writable))
        return;
    int32_t coordinator = sim_mirror_actor_coordinator(&b->actor, false);
    if (coordinator < 0)
        return;
    if (!commits_locally(b) || !sim_mirror_one_in(m, b->group == EARLY ? 6 : 2)) {
        fetch(b, coordinator);
        return;
    }
    b->all->is_used[b->group] = true;
    commit(b, coordinator, &b->copy->topic_id, b->copy->ledger.end, LOCAL, on_local_commit);
}

/* ---- both ---- */

static const struct meta_mirror *mirror_of(const struct sim_mirror *m)
{
    const struct meta_image *image = sim_mirror_image(&m->target);
    return image != NULL ? meta_mirror_find(image, SIM_MIRROR_NAME) : NULL;
}

bool sim_mirror_is_handed_over(const struct sim_mirror *m)
{
    const struct meta_mirror_group *g =
        mirror_of(m) != NULL ? meta_mirror_group_find(mirror_of(m), KW_STR(SIM_HANDED_GROUP))
                             : NULL;
    return g != NULL && g->commits.known;
}

static void watch_handover(struct sim_mirror_groups *gs)
{
    const struct sim_mirror *m = gs->target.actor.mirror;
    if (gs->is_handed || !sim_mirror_is_handed_over(m))
        return;
    gs->is_handed = true;
    sim_world_note(m->world, "the group is handed over");
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS && !mirror_of(m)->forced; p++) {
        const struct sim_copy *copy = sim_mirror_copy_now(m, p);
        gs->handed[p] = copy != NULL && copy->seal_epoch < 0 ? copy : NULL;
    }
}

static void watch_forced_halt(struct sim_mirror_groups *gs)
{
    const struct sim_mirror *m = gs->target.actor.mirror;
    if (mirror_of(m) == NULL || !mirror_of(m)->forced)
        return;
    for (uint32_t i = 0; i < SIM_MIRROR_PARTITIONS; i++) {
        const struct meta_partition *p = sim_mirror_partition(sim_mirror_image(&m->target), i);
        gs->skips_halt |= p != NULL && meta_mirror_halt(p) != NULL;
    }
}

void sim_mirror_groups_tick(struct sim_mirror_groups *gs)
{
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
        if (gs->first[p] == NULL)
            gs->first[p] = sim_mirror_copy_now(gs->target.actor.mirror, p);
    }
    watch_handover(gs);
    watch_forced_halt(gs);
    if (sim_mirror_actor_is_due(&gs->source.actor) && !gs->source.actor.mirror->source_stopped)
        tick_source(&gs->source);
    if (sim_mirror_actor_is_due(&gs->target.actor))
        tick_target(&gs->target);
}

bool sim_mirror_groups_have_moved(const struct sim_mirror_groups *gs, uint32_t partitions)
{
    bool committed = partitions == 0;
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++)
        committed |= gs->local[MOVED][p] != NULL;
    return committed && (partitions & ~gs->fetched) == 0;
}

struct sim_mirror_groups *sim_mirror_groups_new(struct sim_mirror *m)
{
    struct sim_mirror_groups *gs = kb_new(struct sim_mirror_groups);
    sim_mirror_actor_init(&gs->source.actor, m, &m->source);
    sim_mirror_actor_init(&gs->target.actor, m, &m->target);
    gs->source.all = gs->target.all = gs;
    gs->early_ms = sim_mirror_now_ms(m) + sim_mirror_draw(m, 0, EARLY_MS_MAX);
    gs->stop_ms = sim_mirror_one_in(m, 4)
                      ? UINT64_MAX
                      : sim_mirror_now_ms(m) + sim_mirror_draw(m, 0, EARLY_MS_MAX);
    return gs;
}

void sim_mirror_groups_free(struct sim_mirror_groups *gs)
{
    if (gs == NULL)
        return;
    (void)sim_client_free(gs->source.actor.client);
    (void)sim_client_free(gs->target.actor.client);
    (void)kb_free(gs->commits);
    (void)kb_free(gs);
}
