/* The steps of one partition's reassignment (rules 4.10-4.12). Each step is one record, so a new
 * controller continues from the image alone. */
#include <string.h>

#include "coordinator/metadata/reassign_private.h"
#include "proto/base/assert.h"
#include "proto/base/mutant.h"

/* A partition with another replica list. Its ISR and ELR are still those of `from`. */
struct draft {
    const struct meta_partition *from;
    struct meta_partition next;
    int32_t replicas[META_REPLICAS_MAX];
    struct kb_uuid directories[META_REPLICAS_MAX];
    uint64_t indexes[META_REPLICAS_MAX];
};

static size_t count_common(const int32_t *a, size_t a_count, const int32_t *b, size_t b_count)
{
    size_t count = 0;
    for (size_t i = 0; i < a_count; i++)
        count += meta_ids_contain(b, b_count, a[i]);
    return count;
}

static size_t count_in_sync(const struct meta_plan *plan, const struct meta_partition *p,
                            const int32_t *ids, size_t ids_count)
{
    size_t count = 0;
    for (size_t i = 0; i < ids_count; i++)
        count += meta_partition_in_isr(p, ids[i]) && meta_plan_live(plan, p, ids[i]);
    return count;
}

/* Committed records may depend on this replica. */
static bool is_needed(const struct meta_partition *p, int32_t id)
{
    return meta_partition_in_isr(p, id) || meta_partition_in_elr(p, id) ||
           meta_ids_contain(p->last_known_elr, p->last_known_elr_count, id);
}

static int32_t *original_of(const struct meta_partition *p)
{
    return meta_partition_moving(p) ? p->original : p->replicas;
}

static void draft_add(struct draft *d, const struct meta_plan *plan, int32_t id)
{
    if (meta_partition_replica(&d->next, id) >= 0)
        return;
    size_t at = d->next.replicas_count++;
    int was = meta_partition_replica(d->from, id);
    KB_ASSERT(at < META_REPLICAS_MAX);
    d->replicas[at] = id;
    d->indexes[at] = meta_replica_since(d->from, id);
    KB_ASSERT(was >= 0 || plan->spread != NULL);
    d->directories[at] = was >= 0 ? d->from->directories[was]
                                  : meta_spread_choose(plan->spread,
                                                       meta_image_broker(plan->c->image, id),
                                                       &d->from->topic->id, at == 0);
}

/* With exactly these replicas, and no reassignment in progress. */
static void draft_init(struct draft *d, const struct meta_plan *plan,
                       const struct meta_partition *p, const int32_t *ids, size_t count)
{
    d->from = p;
    d->next = *p;
    d->next.replicas = d->replicas;
    d->next.directories = d->directories;
    d->next.replica_indexes = d->indexes;
    d->next.replicas_count = d->next.target_count = d->next.original_count = 0;
    for (size_t i = 0; i < count; i++)
        draft_add(d, plan, ids[i]);
}

static void note_step(const struct draft *d, struct meta_plan *plan, const char *event)
{
    struct kb_buf list = {0};
    size_t count = meta_partition_moving(&d->next) ? d->next.target_count : d->next.replicas_count;
    for (size_t i = 0; i < count; i++)
        kb_buf_printf(&list, "%s%d", i > 0 ? "," : "", d->replicas[i]);
    meta_note(plan->result, "%s tp=" META_TP " replicas=%.*s", event, META_TP_ARGS(d->from),
              (int)list.size, (const char *)list.data);
    kb_buf_release(&list);
}

static void draft_emit(struct draft *d, struct meta_plan *plan, const char *event)
{
    const struct meta_partition *p = d->from;
    size_t count = d->next.replicas_count;
    struct meta_change ch;
    if (count == p->replicas_count && d->next.target_count == p->target_count &&
        memcmp(d->replicas, p->replicas, count * sizeof(int32_t)) == 0)
        return;
    meta_change_begin(&ch, &d->next);
    ch.touched = true;
    /* The replica deletes its log and may return, so what the leader knows of it must expire. */
    if (!KB_MUTANT("move-keeps-leader-epoch"))
        ch.new_epoch = count_common(p->replicas, p->replicas_count, d->replicas, count) <
                       p->replicas_count;
    if (ch.new_epoch)
        d->next.last_removal_epoch = p->leader_epoch + 1;
    meta_change_set_isr(&ch, plan, p->isr, p->isr_count);
    if (p->leader >= 0)
        meta_elect(&ch, plan);
    if (meta_change_hand_over(&ch, plan, false) != META_HANDOVER_DONE)
        return;
    (void)meta_change_emit(&ch, plan);
    note_step(d, plan, event);
}

/* Rule 4.11, for a draft that holds only the target. */
static bool may_complete(const struct draft *d, const struct meta_plan *plan)
{
    const struct meta_partition *p = d->from;
    size_t count = d->next.replicas_count;
    size_t factor = meta_replication_factor(p);
    for (size_t i = 0; i < count; i++) {
        if (!meta_ids_contain(original_of(p), factor, d->replicas[i]) &&
            !meta_partition_in_isr(p, d->replicas[i]) && !KB_MUTANT("move-completes-before-copy"))
            return false;
    }
    if (count == factor && count == p->replicas_count)
        return true; /* only the order changes */
    size_t in_sync = count_in_sync(plan, p, d->replicas, count);
    if (KB_MUTANT("move-drops-in-sync-copies"))
        return true;
    return in_sync >= (size_t)meta_min_isr(plan->c->image, &d->next) &&
           (in_sync == count || in_sync >= count_in_sync(plan, p, original_of(p), factor));
}

static bool try_complete(struct draft *d, struct meta_plan *plan)
{
    if (!may_complete(d, plan))
        return false;
    draft_emit(d, plan, "event=reassignment_completed");
    return true;
}

void meta_visit_moving(struct meta_plan *plan, const struct meta_partition *p, void *arg)
{
    struct draft d;
    if (!meta_partition_moving(p) || KB_MUTANT("move-never-completes"))
        return;
    draft_init(&d, plan, p, p->replicas, p->target_count);
    (void)try_complete(&d, plan);
}

void meta_move_start(struct meta_plan *plan, const struct meta_partition *p, const int32_t *target,
                     size_t count)
{
    struct draft d;
    draft_init(&d, plan, p, target, count);
    if (try_complete(&d, plan))
        return;
    d.next.target_count = count;
    d.next.original = original_of(p);
    d.next.original_count = meta_replication_factor(p);
    /* Unfinished copies for an earlier target are dropped now. */
    for (size_t i = 0; i < p->replicas_count; i++) {
        int32_t id = p->replicas[i];
        if (meta_ids_contain(d.next.original, d.next.original_count, id) || is_needed(p, id))
            draft_add(&d, plan, id);
    }
    draft_emit(&d, plan, "event=reassignment_started");
}

struct meta_verdict meta_move_cancel(struct meta_plan *plan, const struct meta_partition *p,
                                     struct kb_arena *arena)
{
    struct draft d;
    if (!meta_partition_moving(p))
        return meta_refuse(arena, KW_NO_REASSIGNMENT_IN_PROGRESS,
                           META_TP " has no reassignment in progress", META_TP_ARGS(p));
    draft_init(&d, plan, p, p->original, p->original_count);
    size_t in_sync = count_in_sync(plan, p, p->original, p->original_count);
    size_t min_isr = (size_t)meta_min_isr(plan->c->image, p);
    for (size_t i = 0; in_sync < min_isr && i < p->replicas_count; i++) {
        int32_t id = p->replicas[i];
        if (meta_partition_replica(&d.next, id) < 0 && is_needed(p, id) &&
            !KB_MUTANT("cancel-drops-last-copy"))
            return meta_refuse(arena, KW_INVALID_REPLICA_ASSIGNMENT,
                               "cancelling would delete the copy of " META_TP
                               " on broker %d and leave "
                               "%zu of the %zu required replicas in sync; wait until the original "
                               "replicas have caught up",
                               META_TP_ARGS(p), id, in_sync, min_isr);
    }
    draft_emit(&d, plan, "event=reassignment_cancelled");
    return meta_fine();
}
