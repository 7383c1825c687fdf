/* Holds group offsets back until their records are here (rule 14.12). A checkpoint is the offsets
 * that a poll has read, and the ends that all of the source's partitions had afterwards: nothing
 * tells where a group writes its results. */
#include <stdlib.h>

#include "broker/features/mirror/sync_private.h"
#include "coordinator/groups/text.h"
#include "proto/base/mutant.h"

enum { WITNESSES_MAX = 3 };

/* A checkpoint is allocated in its poll's arena, and takes that arena over if it has to wait for
 * records. */
struct sync_checkpoint {
    struct kb_arena arena;
    uint64_t read_ms;
    struct sync_survey read; /* the poll's survey, with the groups by id; set with the arena */
    struct sync_survey ends;
    uint32_t witnessed[WITNESSES_MAX];
    size_t witnesses_count;
    bool complete;                /* all ends are known */
    bool is_final;                /* due for the promoting topics, even if others lag */
    const char *topic, *obstacle; /* why it cannot be applied in this poll; topic may be NULL */
    node_step_fn *then;
};

static void drop_pending(struct sync_poller *poller)
{
    if (poller->pending == NULL)
        return;
    struct kb_arena arena = poller->pending->arena;
    poller->pending = NULL;
    kb_budget_give(&poller->task.node->background_budget, arena.used_bytes);
    kb_arena_release(&arena);
}

void sync_checkpoint_forget(struct sync_poller *poller)
{
    drop_pending(poller);
    sync_notes_release(&poller->report.offsets_held);
}

/* Returns false. */
static bool hold(struct sync_checkpoint *c, const char *topic, const char *obstacle)
{
    c->topic = topic;
    c->obstacle = obstacle;
    return false;
}

/* ---- whether the copy has reached it ---- */

static bool is_awaited(const struct sync_topic *topic)
{
    return topic->role == SYNC_TOPIC_COPIED ||
           (topic->role == SYNC_TOPIC_NEW && !KB_MUTANT("mirror-checkpoint-ignores-new-topics"));
}

/* The high watermark is not enough. A transaction's marker may reach its offsets before its
 * records, and a failover would abort those. */
static const char *why_behind(const struct sync_poll *p, const struct sync_topic *now,
                              int32_t index, int64_t end)
{
    const struct meta_partition *m = now != NULL && index < now->partitions_count
                                         ? meta_image_partition(p->task.node->image, &now->copy_id,
                                                                index)
                                         : NULL;
    if (m == NULL)
        return "has no copy yet";
    const struct sync_partition *here = &now->partitions[index];
    if (meta_mirror_halt(m) != NULL)
        return "has halted";
    if (here->high_watermark < 0)
        return "is not being copied now";
    if (here->high_watermark < end)
        return "is behind";
    if (here->copy_last_stable < end && !KB_MUTANT("mirror-checkpoint-ignores-transactions"))
        return "has an open transaction";
    return NULL;
}

/* NULL unless s has that very topic. */
static const struct sync_topic *same_topic(const struct sync_survey *s, const struct sync_topic *t)
{
    const struct sync_topic *found = sync_find_topic(s, kw_str_of(t->name));
    return found != NULL && kb_uuid_equal(&found->id, &t->id) ? found : NULL;
}

static bool is_reached(struct sync_poll *p, struct sync_checkpoint *c)
{
    if (KB_MUTANT("mirror-offsets-ahead-of-records"))
        return true;
    for (size_t i = 0; c->complete && i < c->ends.topics_count; i++) {
        const struct sync_topic *topic = &c->ends.topics[i];
        const struct sync_topic *now = same_topic(&p->survey, topic);
        for (int32_t k = 0; topic->selected && k < topic->partitions_count; k++) {
            int64_t end = topic->partitions[k].end;
            const char *why = end > 0 ? why_behind(p, now, k, end) : NULL;
            if (why != NULL)
                return hold(c, topic->name,
                            kb_arena_printf(&p->task.arena, "partition %d %s", k, why));
        }
    }
    return c->complete;
}

/* Whether the old checkpoint waits for records that will never come, because the source no longer
 * has them. */
static bool is_obsolete(const struct sync_checkpoint *old, const struct sync_checkpoint *fresh)
{
    for (size_t i = 0; fresh->complete && i < old->ends.topics_count; i++) {
        const struct sync_topic *topic = &old->ends.topics[i];
        const struct sync_topic *now = same_topic(&fresh->ends, topic);
        for (int32_t k = 0; topic->selected && k < topic->partitions_count; k++) {
            if (now == NULL || k >= now->partitions_count ||
                now->partitions[k].end < topic->partitions[k].end)
                return true;
        }
    }
    return false;
}

/* ---- taking it ---- */

static bool is_deleted(const struct meta_topic *copy)
{
    const struct meta_mirror_halt *halt = meta_mirror_halt(copy->partitions[0]);
    return halt != NULL && strcmp(halt->reason, "deleted") == 0;
}

static bool is_complete(struct sync_poll *p, struct sync_checkpoint *c)
{
    const struct meta_image *image = p->task.node->image;
    if (!c->ends.listed)
        return hold(c, NULL, "it does not list its topics");
    for (size_t i = 0; i < c->witnesses_count; i++) {
        if (c->witnessed[i] != c->ends.topics_hash)
            return hold(c, NULL, "not all of its brokers confirm its topics and leaders");
    }
    for (size_t i = 0; i < c->ends.topics_count; i++) {
        const struct sync_topic *topic = &c->ends.topics[i];
        if (topic->selected && topic->problem != NULL)
            return hold(c, topic->name, topic->problem);
        for (int32_t k = 0; topic->selected && k < topic->partitions_count; k++) {
            if (topic->partitions[k].end < 0)
                return hold(c, topic->name, "the source does not report its end");
        }
    }
    for (size_t i = 0; i < meta_image_topics_count(image); i++) {
        const struct meta_topic *copy = meta_image_topic_at(image, i);
        if (meta_topic_is_copying(copy) && copy->mirrored->mirror_id == p->poller->mirror_id &&
            sync_find_topic(&c->ends, kw_str_of(copy->name)) == NULL && !is_deleted(copy))
            return hold(c, kb_arena_printf(&p->task.arena, "%s", copy->name),
                        "the source no longer lists it");
    }
    return true;
}

/* Lets each leader follow the log starts that it had reported before the checkpoint. */
static void allow_starts(struct sync_poll *p, const struct sync_survey *s, int32_t broker_id)
{
    struct kb_arena *arena = &p->task.scratch;
    Kvorum__MirrorPeerRequest q = KVORUM__MIRROR_PEER_REQUEST__INIT;
    for (size_t i = 0; i < s->topics_count; i++) {
        const struct sync_topic *topic = &s->topics[i];
        Kvorum__MirrorOffsets *o = NULL;
        for (int32_t k = 0; k < topic->partitions_count; k++) {
            int64_t start = topic->partitions[k].held_start;
            const struct meta_partition *m =
                start > 0 ? meta_image_partition(p->task.node->image, &topic->copy_id, k) : NULL;
            if (m == NULL || m->leader != broker_id)
                continue;
            if (o == NULL) {
                o = kb_arena_new(arena, Kvorum__MirrorOffsets);
                kvorum__mirror_offsets__init(o);
                KC_SET(o, topic_id, kc_uuid_field(&topic->copy_id));
                *NODE_PUSH(arena, q.high_watermarks, q.n_high_watermarks) = o;
            }
            *NODE_PUSH(arena, o->partitions, o->n_partitions) = k;
            *NODE_PUSH(arena, o->held_starts, o->n_held_starts) = start;
        }
    }
    if (q.n_high_watermarks > 0)
        import_ask_broker(&p->task, broker_id, &q, NULL, NULL);
}

static void proceed(struct sync_poll *p, const struct sync_checkpoint *reached)
{
    const struct meta_image *image = p->task.node->image;
    p->reached = reached;
    for (size_t i = 0; reached != NULL && i < meta_image_brokers_count(image); i++)
        allow_starts(p, reached == p->fresh ? &p->survey : &reached->read,
                     meta_image_broker_at(image, i)->id);
    node_task_then(&p->task, p->fresh->then);
}

static bool has_halt(const struct sync_poll *p)
{
    for (size_t i = 0; i < p->survey.topics_count; i++) {
        const struct meta_topic *copy = meta_image_topic_by_id(p->task.node->image,
                                                               &p->survey.topics[i].copy_id);
        for (size_t k = 0; copy != NULL && k < copy->partitions_count; k++) {
            if (meta_mirror_halt(copy->partitions[k]) != NULL)
                return true;
        }
    }
    return false;
}

static void after_ends(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    p->fresh->complete = is_complete(p, p->fresh);
    /* A forced promotion gives up halted partitions, which may lack the results of any group. */
    p->fresh->is_final = p->last_copy && !(sync_mirror(p)->forced && has_halt(p));
    /* No older offsets may follow those of a promotion. */
    if (p->poller->pending != NULL && (p->last_copy || is_obsolete(p->poller->pending, p->fresh)))
        drop_pending(p->poller);
    struct sync_checkpoint *pending = p->poller->pending;
    if (is_reached(p, p->fresh))
        proceed(p, p->fresh);
    else
        proceed(p, pending != NULL && is_reached(p, pending) ? pending : NULL);
}

static void after_listing(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    struct sync_survey *s = &p->fresh->ends;
    sync_classify(s, t->node->image, sync_mirror(p));
    for (size_t i = 0; i < s->topics_count; i++)
        s->topics[i].selected = is_awaited(&s->topics[i]);
    if (s->listed)
        sync_read_offsets(t, s, SYNC_END);
    node_task_then(t, after_ends);
}

static void on_witness(struct node_task *t, void *arg, struct mirror_response *response)
{
    if (response->message != NULL)
        *(uint32_t *)arg = sync_topics_hash(response->message);
}

/* A broker that is isolated from its controller would hide new topics, and report old ends. */
static void ask_witnesses(struct sync_poll *p, struct sync_checkpoint *c)
{
    const struct sync_survey *s = &p->survey;
    struct kw_metadata_request *q = kb_arena_new(&p->task.arena, struct kw_metadata_request);
    q->topics_count = -1;
    for (size_t i = 0; s->brokers_count > 1 && i < s->brokers_count && i < WITNESSES_MAX; i++)
        sync_ask_source(&p->task, &s->client,
                        (struct sync_request){s->brokers[i], KW_API_METADATA, 10, 12, q},
                        on_witness, &c->witnessed[c->witnesses_count++]);
}

void sync_checkpoint_take(struct sync_poll *p, node_step_fn *then)
{
    const struct sync_survey *s = &p->survey;
    struct sync_checkpoint *c = p->fresh = kb_arena_new(&p->task.arena, struct sync_checkpoint);
    bool has_groups = s->groups_problem != NULL;
    for (size_t i = 0; i < s->groups_count; i++)
        has_groups |= s->groups[i].offsets_count > 0 || s->groups[i].error != KW_NONE;
    c->read_ms = node_now(p->task.node);
    c->then = then;
    if (!has_groups) {
        proceed(p, c);
        return;
    }
    /* The results may be in a topic that is newer than the survey. The patterns are borrowed. */
    c->ends = (struct sync_survey){.client = s->client,
                                   .topics_regex = s->topics_regex,
                                   .excluded_topics = s->excluded_topics};
    sync_list_topics(&p->task, &c->ends, NULL, false);
    ask_witnesses(p, c);
    node_task_then(&p->task, after_listing);
}

/* ---- its offsets ---- */

static int group_order(const void *a, const void *b)
{
    return kw_str_compare(((const struct sync_group *)a)->id, ((const struct sync_group *)b)->id);
}

static int offset_order(const void *left, const void *right)
{
    const struct sync_group_offset *a = left;
    const struct sync_group_offset *b = right;
    int order = kb_uuid_compare(&a->topic->copy_id, &b->topic->copy_id);
    return order != 0 ? order : a->partition - b->partition;
}

/* NULL if the checkpoint, which may be NULL, has none for that partition. */
static const struct sync_group_offset *find_offset(const struct sync_checkpoint *c,
                                                   const struct sync_group *g,
                                                   const struct sync_group_offset *o)
{
    if (c == NULL || c->read.groups_count == 0)
        return NULL;
    g = bsearch(g, c->read.groups, c->read.groups_count, sizeof(*g), group_order);
    return g != NULL && g->offsets_count > 0
               ? bsearch(o, g->offsets, g->offsets_count, sizeof(*o), offset_order)
               : NULL;
}

struct import_offset sync_checkpoint_offset(const struct sync_poll *p, const struct sync_group *g,
                                            const struct sync_group_offset *o)
{
    const struct sync_partition *here = &o->topic->partitions[o->partition];
    struct import_offset to = {&o->topic->copy_id, o->partition, o->offset, o->metadata};
    bool is_due = p->reached == p->fresh || g->is_final ||
                  (p->fresh->is_final && o->topic->promoting) || o->offset <= here->copy_start;
    const struct sync_group_offset *old = is_due ? o : find_offset(p->reached, g, o);
    if (!is_due && (old == NULL || old->offset < here->copy_start)) {
        /* Without a valid offset, auto.offset.reset=latest would skip all that is here. */
        to = (struct import_offset){to.topic_id, to.partition, here->copy_start, KW_STR(""), true};
    } else {
        /* A lower offset skips nothing, but newer metadata may record progress too. */
        to.offset = old->offset < o->offset ? old->offset : o->offset;
        to.metadata = old->metadata;
        /* The offset must not move back, because the group's consumers may start here at any
         * moment. */
        to.at_least = g->is_final && !g->is_ready;
    }
    /* The same holds for an offset among the records that --start has left out. */
    const struct meta_partition *m = meta_image_partition(p->task.node->image, to.topic_id,
                                                          to.partition);
    if (m != NULL && to.offset >= 0 && to.offset < meta_mirror_start_offset(m))
        to.offset = meta_mirror_start_offset(m);
    if (KB_MUTANT("mirror-offsets-not-clamped") && here->high_watermark >= 0)
        return to;
    to.offset = to.offset < here->high_watermark ? to.offset : here->high_watermark;
    return to;
}

/* ---- the end of the poll ---- */

static void keep_fresh(struct sync_poll *p)
{
    struct sync_checkpoint *c = p->poller->pending = p->fresh;
    c->read = p->survey;
    if (c->read.groups_count > 1)
        qsort(c->read.groups, c->read.groups_count, sizeof(c->read.groups[0]), group_order);
    for (size_t i = 0; i < c->read.groups_count; i++) {
        struct sync_group *g = &c->read.groups[i];
        if (g->offsets_count > 1)
            qsort(g->offsets, g->offsets_count, sizeof(g->offsets[0]), offset_order);
    }
    c->arena = p->task.arena;
    kb_arena_init(&p->task.arena, c->arena.limit_bytes);
    kb_budget_charge(&p->task.node->background_budget, c->arena.used_bytes);
}

/* A newer checkpoint does not replace one that waits: a copy that always lags would reach none. */
void sync_checkpoint_end(struct sync_poll *p)
{
    struct mirror_sync_report *r = &p->poller->report;
    bool must_wait = p->reached != p->fresh && p->fresh->complete;
    if (p->reached != NULL) {
        r->offsets_ms = p->reached->read_ms;
        sync_checkpoint_forget(p->poller);
    } else {
        const struct sync_checkpoint *c = p->poller->pending != NULL ? p->poller->pending
                                                                     : p->fresh;
        if (r->offsets_held.count == 0)
            r->held_ms = c->read_ms;
        sync_notes_release(&r->offsets_held);
        sync_note(&r->offsets_held, kw_str_of(c->topic), c->obstacle, false);
    }
    p->reached = NULL;
    if (must_wait && p->poller->pending == NULL)
        keep_fresh(p);
}
