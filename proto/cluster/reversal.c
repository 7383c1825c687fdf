#include "proto/cluster/reversal.h"

#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/mutant.h"

static int64_t lower(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t higher(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static bool same_id(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return a.len == sizeof(struct kb_uuid) && b.len == a.len && memcmp(a.data, b.data, a.len) == 0;
}

static size_t epochs_count(const Kvorum__MirrorEpochs *e)
{
    return e != NULL && e->n_epochs == e->n_offsets ? e->n_epochs : 0;
}

/* ---- merging ---- */

static const Kvorum__MirrorTopicLogs *topic_at(const Kvorum__MirrorResponse *r, size_t index)
{
    return r != NULL && r->error == 0 && index < r->n_logs ? r->logs[index] : NULL;
}

static void take_logs(struct kc_topic_logs *all, const Kvorum__MirrorTopicLogs *from)
{
    /* A broker that has not seen the fence may still change its log. */
    if (from == NULL || !same_id(from->topic_id, all->topic->topic_id) ||
        from->fenced != all->topic->fenced || from->read_only != all->topic->read_only)
        return;
    for (size_t i = 0; i < from->n_logs; i++) {
        const Kvorum__MirrorLog *log = from->logs[i];
        if ((uint32_t)log->partition >= all->topic->partitions)
            continue;
        struct kc_partition_logs *p = &all->partitions[log->partition];
        p->replicas++;
        p->compacted_below = higher(p->compacted_below, log->compacted_below);
        if (log->has_leader_epoch && log->start >= 0 && log->end >= log->start &&
            (p->leader == NULL || p->leader->leader_epoch < log->leader_epoch))
            p->leader = log;
    }
}

struct kc_topic_logs kc_topic_logs_merge(struct kb_arena *arena,
                                         const Kvorum__MirrorResponse *const *responses,
                                         size_t count, size_t index)
{
    struct kc_topic_logs all = {0};
    uint64_t newest = 0;
    for (size_t i = 0; i < count; i++) {
        if (topic_at(responses[i], index) != NULL && responses[i]->applied_index >= newest) {
            newest = responses[i]->applied_index;
            all.topic = topic_at(responses[i], index);
        }
    }
    if (all.topic != NULL)
        all.partitions = kb_arena_new_array(arena, struct kc_partition_logs, all.topic->partitions);
    if (all.partitions == NULL)
        return (struct kc_topic_logs){0};
    for (size_t i = 0; i < count; i++)
        take_logs(&all, topic_at(responses[i], index));
    all.complete = true;
    for (size_t i = 0; i < all.topic->partitions; i++)
        all.complete &= all.partitions[i].leader != NULL;
    return all;
}

/* ---- the plan ---- */

/* Two logs that have records of one leader epoch are equal up to where the first of them leaves it
 * (rule 1.1). A source that was restored breaks that rule, and then halts at its first fetch. */
static int64_t common_end(const Kvorum__MirrorLog *source, const Kvorum__MirrorLog *copy)
{
    size_t count = epochs_count(source->epochs);
    int64_t end = source->start;
    if (copy->copied_end <= copy->start || KB_MUTANT("mirror-reverse-ignores-epochs"))
        end = source->end; /* the copy has no record that could differ */
    for (size_t i = 0; i < epochs_count(copy->copied); i++) {
        for (size_t k = 0; k < count; k++) {
            int64_t epoch_end = k + 1 < count ? source->epochs->offsets[k + 1] : source->end;
            if (source->epochs->epochs[k] == copy->copied->epochs[i])
                end = higher(end, lower(epoch_end, copy->copied->offsets[i]));
        }
    }
    return higher(0, lower(lower(end, source->end), copy->copied_end));
}

static Kvorum__MirrorEpochs *epochs_below(struct kb_arena *arena, const Kvorum__MirrorEpochs *all,
                                          int64_t offset)
{
    Kvorum__MirrorEpochs *ret = kb_arena_new(arena, Kvorum__MirrorEpochs);
    size_t count = epochs_count(all);
    while (count > 0 && all->offsets[count - 1] >= offset)
        count--;
    if (ret == NULL || count == 0)
        return NULL;
    kvorum__mirror_epochs__init(ret);
    ret->n_epochs = ret->n_offsets = count < KC_REVERSAL_EPOCHS_MAX ? count
                                                                    : KC_REVERSAL_EPOCHS_MAX;
    ret->epochs = all->epochs + (count - ret->n_epochs);
    ret->offsets = all->offsets + (count - ret->n_epochs);
    return ret;
}

/* The tail may commit transactions that the seal has aborted, so it takes their records along. What
 * it takes of the common history is copied again. */
static int64_t tail_start(const Kvorum__MirrorLog *source, const Kvorum__MirrorLog *copy,
                          int64_t common)
{
    return source->end > common && copy->has_stable_end ? higher(0, lower(common, copy->stable_end))
                                                        : common;
}

/* Whether records that the source keeps would be followed by compacted ones. */
static bool meets_gaps(const struct kc_partition_logs *source, const struct kc_partition_logs *copy,
                       int64_t offset)
{
    return source->leader->start < offset && copy->compacted_below > offset;
}

/* Returns why the log cannot be truncated and continued, or NULL. */
static const char *plan_partition(struct kb_arena *arena, const struct kc_partition_logs *replicas,
                                  const Kvorum__MirrorLog *copy, int64_t common,
                                  Kvorum__MirrorRewind__Partition *ret)
{
    const Kvorum__MirrorLog *source = replicas->leader;
    kvorum__mirror_rewind__partition__init(ret);
    KC_SET(ret, leader_epoch, source->leader_epoch);
    KC_SET(ret, offset, tail_start(source, copy, common));
    KC_SET(ret, tail, source->end - ret->offset);
    KC_SET(ret, start_offset, source->start > copy->start ? source->start : 0);
    KC_SET(ret, kept_below, copy->start <= copy->start_offset ? copy->start : 0);
    ret->source_epochs = epochs_below(arena, copy->epochs, ret->offset);
    /* Compaction and uploads also rely on the outcome of transactions, which the tail may hold. */
    int64_t stable = common == copy->copied_end ? lower(copy->stable_end, ret->offset) : 0;
    KC_SET(ret, remote_end_max, ret->tail > 0 ? stable : ret->offset);
    if (source->start > ret->offset)
        return "it has deleted the common history";
    if (copy->start > ret->offset && ret->offset > 0)
        return "the new primary has deleted the common history";
    if (source->remote_end > ret->remote_end_max)
        return "its diverged records are in the bucket";
    if (ret->tail == 0 || KB_MUTANT("mirror-reverse-keeps-compacted"))
        return NULL;
    if (replicas->compacted_below > stable)
        return "its diverged records may have replaced keys";
    if (source->compacted && replicas->replicas < source->replicas)
        return "it is compacted, and a replica does not respond";
    return NULL;
}

static void add(int64_t *sum, int64_t value)
{
    if (value > 0)
        *sum = value < INT64_MAX - *sum ? *sum + value : INT64_MAX;
}

static void count_offsets(const struct kc_topic_logs *source, const struct kc_topic_logs *copy,
                          struct kc_reversal *plan)
{
    bool is_same = same_id(source->topic->topic_id, copy->topic->source_topic_id);
    for (size_t i = 0; i < source->topic->partitions || i < copy->topic->partitions; i++) {
        int64_t common = i < plan->rewind.n_partitions ? plan->rewind.partitions[i]->offset : 0;
        if (i < source->topic->partitions) {
            const Kvorum__MirrorLog *log = source->partitions[i].leader;
            int64_t start = log->start;
            if (is_same && i < copy->topic->partitions) {
                const Kvorum__MirrorLog *other = copy->partitions[i].leader;
                if (other->start <= other->start_offset)
                    add(&plan->before_start, lower(other->start_offset, log->end) - log->start);
                else
                    /* The source will follow the deletion on the copy. */
                    start = higher(start, other->start);
                plan->cuts_transaction |= i < plan->rewind.n_partitions && log->end > common &&
                                          other->stable_end < plan->common_ends[i];
            }
            add(&plan->kept, common - start);
            add(&plan->trashed, log->end - higher(common, log->start));
        }
        if (i < copy->topic->partitions) {
            const Kvorum__MirrorLog *log = copy->partitions[i].leader;
            add(&plan->missing, log->end - higher(common, log->start));
        }
    }
}

struct kc_reversal kc_reversal_plan(struct kb_arena *arena, const struct kc_topic_logs *source,
                                    const struct kc_topic_logs *copy, int64_t writable_ms,
                                    int64_t purged_ms)
{
    KB_ASSERT(source->complete);
    KB_ASSERT(copy->complete);
    struct kc_reversal plan = {.rewind = KVORUM__MIRROR_REWIND__INIT};
    Kvorum__MirrorRewind *r = &plan.rewind;
    size_t count = source->topic->partitions;
    Kvorum__MirrorRewind__Partition *items = kb_arena_calloc(arena, count, sizeof(*items));
    r->partitions = kb_arena_calloc(arena, count, sizeof(void *));
    plan.common_ends = kb_arena_new_array(arena, int64_t, count);
    if (arena->failed)
        return plan;
    KC_SET(r, topic_id, source->topic->topic_id);
    KC_SET(r, source_topic_id, copy->topic->topic_id);
    KC_SET(r, source_partitions, copy->topic->partitions);
    KC_SET(r, complete_as_of_ms, writable_ms);
    if (!same_id(source->topic->topic_id, copy->topic->source_topic_id))
        plan.replaced = "it was deleted and created again";
    else if (count > copy->topic->partitions)
        plan.replaced = "it has more partitions";
    for (size_t i = 0; i < count && plan.replaced == NULL; i++) {
        const Kvorum__MirrorLog *log = copy->partitions[i].leader;
        r->partitions[i] = &items[i];
        plan.common_ends[i] = common_end(source->partitions[i].leader, log);
        plan.replaced = plan_partition(arena, &source->partitions[i], log, plan.common_ends[i],
                                       &items[i]);
        /* The source has lost records of an unknown age. */
        if (plan.common_ends[i] < log->copied_end)
            r->complete_as_of_ms = 0;
    }
    for (size_t i = 0; i < count && plan.replaced == NULL; i++) {
        if (r->complete_as_of_ms < purged_ms &&
            meets_gaps(&source->partitions[i], &copy->partitions[i], items[i].offset))
            plan.replaced = "it is compacted, and further behind than delete.retention.ms";
    }
    r->n_partitions = plan.replaced == NULL ? count : 0;
    count_offsets(source, copy, &plan);
    return plan;
}
