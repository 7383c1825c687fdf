/* The wait for a partition's last leader (rule 4.18). Every eligible replica has all committed
 * records, but only the last leader has those that it acknowledged alone, with acks=1. */
#include "coordinator/metadata/controller_private.h"
#include "coordinator/metadata/features.h"
#include "proto/base/assert.h"
#include "proto/base/minmax.h"
#include "proto/base/mutant.h"

struct meta_last_leader meta_last_leader_of(const struct meta_image *image,
                                            const struct meta_partition *p)
{
    if (p->leader < 0)
        return p->last_leader;
    struct meta_last_leader last = {.is_known = true, .id = p->leader};
    const struct meta_broker *b = meta_image_broker(image, p->leader);
    if (b != NULL && meta_kvorum_at_least(image, META_KVORUM_V14)) {
        last.index = image->last_index;
        last.stopped = b->stopping;
    }
    return last;
}

/* What a live member of the ELR has reported, or NULL. */
static const struct meta_log_report *candidate(const struct meta_change *ch,
                                               const struct meta_plan *plan, int32_t id)
{
    return meta_ids_contain(ch->elr, ch->elr_count, id) && meta_plan_live(plan, ch->old, id)
               ? meta_session_report(plan->c, ch->old, id)
               : NULL;
}

/* After a crash, the last leader's log needs the second opinion of rule 4.5. Only a broker that has
 * started since can give it, because a report does not follow what its replica copies. */
static bool has_best_log(const struct meta_change *ch, const struct meta_plan *plan,
                         struct meta_last_leader last)
{
    const struct meta_log_report *own = candidate(ch, plan, last.id);
    if (own == NULL || own->state != META_LOG_WHOLE)
        return false;
    bool is_trusted = meta_session_find(plan->c, last.id)->crashed_until_ms <= plan->now_ms;
    for (size_t i = 0; i < ch->elr_count; i++) {
        const struct meta_log_report *other = candidate(ch, plan, ch->elr[i]);
        if (other == NULL || other == own)
            continue;
        if (meta_report_larger(other, own) && !KB_MUTANT("removal-crashed-log-leads"))
            return false;
        is_trusted |= other->state == META_LOG_WHOLE &&
                      meta_image_broker(plan->c->image, ch->elr[i])->epoch > last.index;
    }
    return is_trusted;
}

/* When the first live member of the ELR has waited enough; 0 if one does not wait at all. After a
 * crash, some loss of acks=1 records is expected, and so the wait is shorter. */
static uint64_t wait_ends_ms(const struct meta_change *ch, const struct meta_plan *plan,
                             struct meta_last_leader last)
{
    struct meta_controller *c = plan->c;
    uint64_t led_ms = meta_session_get(c, last.id)->led_ms;
    uint64_t first_ms = META_NEVER;
    for (size_t i = 0; i < ch->elr_count; i++) {
        int32_t id = ch->elr[i];
        if (id == last.id || !meta_plan_live(plan, ch->old, id))
            continue;
        if (!meta_last_leader_precedes(last, meta_image_broker(c->image, id)))
            return 0;
        const struct meta_session *s = meta_session_get(c, id);
        bool has_crashed = s->crashed_ms != 0 && !last.stopped;
        uint64_t wait_ms = has_crashed ? c->config.cut_wait_ms : c->config.leader_wait_ms;
        first_ms = kb_min(first_ms, kb_max(s->registered_ms, led_ms) + wait_ms);
    }
    return first_ms;
}

int32_t meta_prefer_last_leader(struct meta_change *ch, struct meta_plan *plan, int32_t winner)
{
    struct meta_controller *c = plan->c;
    struct meta_last_leader last = meta_last_leader_of(c->image, ch->old);
    KB_ASSERT(ch->isr_count == 0);
    if (last.index == 0 || !meta_ids_contain(ch->elr, ch->elr_count, last.id))
        return winner;
    if (ch->old->leader >= 0)
        meta_session_get(c, last.id)->led_ms = plan->now_ms;
    if (winner < 0)
        return -1;
    if (winner == last.id || has_best_log(ch, plan, last))
        return last.id;
    uint64_t ends_ms = wait_ends_ms(ch, plan, last);
    KB_ASSERT(ends_ms != META_NEVER); /* the winner is live */
    /* The last leader is back, but its log may be incomplete, or its directory is offline and may
     * return later. */
    if (meta_plan_broker_live(plan, last.id) && meta_session_report(c, ch->old, last.id) != NULL) {
        ch->bypass = last.stopped || (ends_ms != 0 && !meta_plan_live(plan, ch->old, last.id));
        return winner;
    }
    if (plan->now_ms < ends_ms && !plan->is_forced &&
        !KB_MUTANT("outage-last-leader-not-awaited")) {
        c->leader_wait_ms = c->leader_wait_ms == 0 ? ends_ms : kb_min(c->leader_wait_ms, ends_ms);
        return -1;
    }
    ch->bypass = ends_ms != 0;
    return winner;
}
