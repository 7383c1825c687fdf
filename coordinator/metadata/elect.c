/* Election (rules 4.5-4.7). From the ISR; if it is empty, from the ELR, whole logs at once, cut
 * ones after waiting for the others; a weak topic that lost all its members uncleanly from the last
 * known ones; nobody else, unless an unclean election is enabled or requested. Every unclean
 * election waits for a survey of the live replicas (4.13). A lone candidate that has crashed
 * briefly waits for a second one, whose log may be longer. */
#include <strings.h>

#include "coordinator/metadata/survey_private.h"
#include "coordinator/metadata/trash.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"

bool meta_report_larger(const struct meta_log_report *a, const struct meta_log_report *b)
{
    return a->last_epoch != b->last_epoch ? a->last_epoch > b->last_epoch
                                          : a->end_offset > b->end_offset;
}

/* ---- waiting (rule 4.5) ------------------------------------------------------------------------
 */

static struct meta_wait *wait_of(struct meta_controller *c, const struct meta_partition *p)
{
    for (size_t i = 0; i < c->waits_count; i++) {
        if (c->waits[i].partition == p->index &&
            kb_uuid_equal(&c->waits[i].topic_id, &p->topic->id))
            return &c->waits[i];
    }
    return NULL;
}

/* Whether the members that are here may be chosen from without the others. */
static bool waited_enough(struct meta_plan *plan, const struct meta_partition *p)
{
    struct meta_controller *c = plan->c;
    struct meta_wait *w = wait_of(c, p);
    if (w == NULL) {
        kb_array_reserve(c->waits, c->waits_count, c->waits_capacity);
        w = &c->waits[c->waits_count++];
        *w = (struct meta_wait){
            .topic_id = p->topic->id, .partition = p->index, .since_ms = plan->now_ms};
    }
    return plan->now_ms >= w->since_ms + c->config.cut_wait_ms;
}

uint64_t meta_waits_deadline(const struct meta_controller *c)
{
    uint64_t deadline = c->leader_wait_ms != 0 ? c->leader_wait_ms : META_NEVER;
    for (size_t i = 0; i < c->waits_count; i++) {
        uint64_t at = c->waits[i].since_ms + c->config.cut_wait_ms;
        deadline = at < deadline ? at : deadline;
    }
    for (size_t i = 0; i < c->sessions_count; i++) {
        uint64_t at = c->sessions[i]->crashed_until_ms;
        deadline = at != 0 && at < deadline ? at : deadline;
    }
    return deadline;
}

/* ---- choosing
 * ------------------------------------------------------------------------------------
 */

/* Preferred order, fit ones before merely live ones. */
static int32_t first_of(const struct meta_change *ch, const struct meta_plan *plan,
                        const int32_t *ids, size_t count)
{
    int32_t live = -1;
    for (size_t i = 0; i < ch->old->replicas_count; i++) {
        int32_t id = ch->old->replicas[i];
        if (!meta_ids_contain(ids, count, id) || !meta_plan_live(plan, ch->old, id))
            continue;
        if (meta_plan_fit(plan, ch->old, id))
            return id;
        if (live < 0)
            live = id;
    }
    return live;
}

/* After a crash, nothing on a disk shows that its newest segment or its journal is gone. So a log
 * that looks intact is compared with another one, if that comes in time. Overwrites ids. */
static int32_t from_intact(const struct meta_change *ch, const struct meta_plan *plan, int32_t *ids,
                           size_t count, bool all_here)
{
    const struct meta_log_report *longest = NULL;
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (meta_session_find(plan->c, ids[i])->crashed_until_ms <= plan->now_ms ||
            KB_MUTANT("removal-crashed-log-leads"))
            ids[kept++] = ids[i];
    }
    if (kept > 0 || (count == 1 && !all_here))
        return first_of(ch, plan, ids, kept);
    for (size_t i = 0; i < count; i++) {
        const struct meta_log_report *r = meta_session_report(plan->c, ch->old, ids[i]);
        if (longest == NULL || meta_report_larger(r, longest)) {
            longest = r;
            kept = 0;
        }
        if (!meta_report_larger(longest, r))
            ids[kept++] = ids[i];
    }
    return first_of(ch, plan, ids, kept);
}

static int32_t from_elr(struct meta_change *ch, struct meta_plan *plan)
{
    int32_t whole[META_REPLICAS_MAX];
    size_t whole_count = 0;
    int32_t best = -1;
    const struct meta_log_report *best_report = NULL;
    bool all_here = true;
    for (size_t i = 0; i < ch->old->replicas_count; i++) {
        int32_t id = ch->old->replicas[i];
        if (!meta_ids_contain(ch->elr, ch->elr_count, id))
            continue;
        const struct meta_log_report *r = meta_session_report(plan->c, ch->old, id);
        if (!meta_plan_live(plan, ch->old, id) || r == NULL) {
            all_here = false;
        } else if (r->state == META_LOG_WHOLE) {
            whole[whole_count++] = id;
        } else if (r->state == META_LOG_CUT &&
                   (best_report == NULL || meta_report_larger(r, best_report))) {
            best = id;
            best_report = r;
        }
    }
    if (whole_count > 0)
        return from_intact(ch, plan, whole, whole_count, all_here);
    if (best >= 0 && (all_here || waited_enough(plan, ch->old)))
        return best;
    return -1;
}

/* Rule 4.6: all last known members are back, none lost its log, now or in an earlier life. */
static int32_t from_last_known(const struct meta_change *ch, const struct meta_plan *plan)
{
    const struct meta_controller *c = plan->c;
    int32_t best = -1;
    const struct meta_log_report *best_report = NULL;
    if ((meta_topic_strong(c->image, ch->old->topic) && !ch->unsynced) || ch->known_lost)
        return -1;
    for (size_t i = 0; i < ch->known_count; i++) {
        const struct meta_log_report *r = meta_session_report(c, ch->old, ch->known[i]);
        if (!meta_plan_live(plan, ch->old, ch->known[i]) || r == NULL ||
            (r->state != META_LOG_WHOLE && r->state != META_LOG_CUT))
            return -1;
        if (best_report == NULL || meta_report_larger(r, best_report)) {
            best = ch->known[i];
            best_report = r;
        }
    }
    return best;
}

static const char RESTORED[] = "restored";

void meta_elect_install(struct meta_change *ch, struct meta_plan *plan, int32_t id, const char *why)
{
    KB_ASSERT(meta_partition_replica(ch->old, id) >= 0);
    KB_ASSERT(meta_plan_live(plan, ch->old, id));
    KB_ASSERT(!meta_plan_live(plan, ch->old, ch->leader));
    ch->isr_count = 0;
    ch->elr_count = 0;
    meta_change_set_isr(ch, plan, &id, 1);
    ch->elr_count = 0;
    ch->leader = id;
    ch->unclean = true;
    ch->new_epoch = true;
    if (why == RESTORED)
        return; /* every replica took part, so no record was passed over */
    plan->result->unclean_elections++;
    meta_note(plan->result,
              "event=unclean_election tp=" META_TP " leader=%d reason=%s "
              "possible_loss=true",
              META_TP_ARGS(ch->old), id, why);
}

bool meta_partition_awaits_request(const struct meta_partition *p)
{
    return p->leader < 0 && p->isr_count == 0 && p->elr_count == 0 && p->last_known_elr_count == 0;
}

/* As in Kafka, the static default is that of the active controller's node. A live member of the ELR
 * is waited for. */
static bool unclean_wanted(const struct meta_change *ch, const struct meta_plan *plan)
{
    const struct meta_controller *c = plan->c;
    const char *value = meta_topic_value(c->image, ch->old->topic, &c->config.statics,
                                         META_UNCLEAN_LEADER_ELECTION, NULL);
    if (strcasecmp(value, "true") != 0 || meta_partition_awaits_request(ch->old))
        return false;
    for (size_t i = 0; i < ch->elr_count; i++) {
        if (meta_plan_live(plan, ch->old, ch->elr[i]))
            return false;
    }
    return true;
}

/* Any live replica, the longest log that is known. One that a reassignment is still filling may
 * hold almost nothing, so it counts only with `adding` (rule 4.12). */
static int32_t from_anywhere(const struct meta_partition *p, const struct meta_plan *plan,
                             bool adding)
{
    int32_t best = -1;
    const struct meta_log_report *best_report = NULL;
    for (size_t i = 0; i < p->replicas_count; i++) {
        int32_t id = p->replicas[i];
        if (!meta_plan_live(plan, p, id) || (meta_replica_adding(p, i) && !adding))
            continue;
        const struct meta_log_report *r = meta_session_report(plan->c, p, id);
        if (best < 0 ||
            (r != NULL && (best_report == NULL || meta_report_larger(r, best_report)))) {
            best = id;
            best_report = r;
        }
    }
    return best;
}

/* ---- choosing by a survey (rule 4.13) ---- */

/* Positive if log a is the better one, and 0 if they are equally good. */
static int compare_logs(const struct meta_log_info *a, const struct meta_log_info *b)
{
    if (a->last_epoch != b->last_epoch && !KB_MUTANT("unclean-ignores-epochs"))
        return a->last_epoch > b->last_epoch ? 1 : -1;
    if (a->end_offset != b->end_offset && !KB_MUTANT("unclean-ignores-log-ends"))
        return a->end_offset > b->end_offset ? 1 : -1;
    if (a->corrupt_offsets != b->corrupt_offsets)
        return a->corrupt_offsets < b->corrupt_offsets ? 1 : -1;
    return (int)b->corrupt_end - (int)a->corrupt_end;
}

/* The best log among the replicas that responded; of equal ones a fit broker, then the preferred
 * order. `adding` is as in from_anywhere. */
static int32_t from_survey(const struct meta_plan *plan, const struct meta_survey *survey,
                           const struct meta_partition *p, bool adding)
{
    int32_t best = -1;
    const struct meta_log_info *best_info = NULL;
    for (size_t i = 0; i < p->replicas_count; i++) {
        int32_t id = p->replicas[i];
        const struct meta_log_info *info = meta_survey_info(survey, p, id);
        if (info == NULL || (meta_replica_adding(p, i) && !adding))
            continue;
        int order = best_info != NULL ? compare_logs(info, best_info) : 1;
        if (order > 0 ||
            (order == 0 && meta_plan_fit(plan, p, id) && !meta_plan_fit(plan, p, best))) {
            best = id;
            best_info = info;
        }
    }
    return best;
}

int32_t meta_elect_best(const struct meta_plan *plan, const struct meta_survey *survey,
                        const struct meta_partition *p)
{
    return from_survey(plan, survey, p, from_anywhere(p, plan, false) < 0);
}

/* ---- elections that nobody requests ---- */

static const char ALL_STOPPED[] = "all_members_stopped_uncleanly";

static bool all_replicas_live(const struct meta_partition *p, const struct meta_plan *plan)
{
    for (size_t i = 0; i < p->replicas_count; i++) {
        if (!meta_plan_live(plan, p, p->replicas[i]))
            return false;
    }
    return true;
}

/* Rule 8.7; -1 until every replica has responded. A log whose records have all been deleted shows
 * no epoch. It still wins over a shorter one, whose records would otherwise return. */
static int32_t from_restored(const struct meta_plan *plan, const struct meta_survey *survey,
                             const struct meta_partition *p)
{
    int32_t best = from_survey(plan, survey, p, true);
    for (size_t i = 0; i < p->replicas_count; i++) {
        const struct meta_log_info *info = meta_survey_info(survey, p, p->replicas[i]);
        if (info == NULL)
            return -1;
        if (info->last_epoch < 0 &&
            info->end_offset > meta_survey_info(survey, p, best)->end_offset)
            best = p->replicas[i];
    }
    return best;
}

/* Why the partition gets an unclean election without a request (rules 4.6, 8.7), or NULL. *ret_id
 * is the winner by the registration reports. */
static const char *unclean_reason(const struct meta_change *ch, const struct meta_plan *plan,
                                  int32_t *ret_id)
{
    *ret_id = -1;
    if (ch->leader >= 0 || ch->isr_count > 0)
        return NULL;
    if (meta_partition_is_restoring(ch->old) && all_replicas_live(ch->old, plan)) {
        *ret_id = from_anywhere(ch->old, plan, true);
        return RESTORED;
    }
    if (ch->elr_count == 0 && ch->known_count > 0)
        *ret_id = from_last_known(ch, plan);
    if (*ret_id >= 0)
        return ALL_STOPPED;
    if (unclean_wanted(ch, plan) || KB_MUTANT("elect-unclean"))
        *ret_id = from_anywhere(ch->old, plan, false);
    return *ret_id >= 0 ? "topic_config" : NULL;
}

void meta_elect_cleanly(struct meta_change *ch, struct meta_plan *plan)
{
    if (ch->leader >= 0 && meta_plan_live(plan, ch->old, ch->leader) &&
        ch->leader != plan->avoiding)
        return;
    if (ch->isr_count > 0) {
        int32_t id = KB_MUTANT("elect-out-of-replicas")
                         ? from_anywhere(ch->old, plan, false)
                         : first_of(ch, plan, ch->isr, ch->isr_count);
        ch->leader = id;
        return;
    }
    ch->leader = -1;
    int32_t id = meta_prefer_last_leader(ch, plan, from_elr(ch, plan));
    if (id >= 0) {
        meta_change_set_isr(ch, plan, &id, 1);
        ch->leader = id;
    }
}

void meta_elect(struct meta_change *ch, struct meta_plan *plan)
{
    int32_t id = -1;
    meta_elect_cleanly(ch, plan);
    const char *why = unclean_reason(ch, plan, &id);
    if (why == NULL)
        return;
    if (KB_MUTANT("unclean-asks-nobody"))
        meta_elect_install(ch, plan, id, why);
    if (!KB_MUTANT("unclean-asks-nobody"))
        meta_survey_add(plan->c->survey, ch->old);
}

/* Nobody has accepted a loss in that case, so no member may be passed over for its silence. */
static bool all_known_responded(const struct meta_survey *survey, const struct meta_partition *p)
{
    for (size_t i = 0; i < p->last_known_elr_count; i++) {
        if (meta_survey_info(survey, p, p->last_known_elr[i]) == NULL)
            return false;
    }
    return true;
}

/* The partition stays in the survey until its election is replayed: the log may refuse the batch.
 */
static bool elect_if_surveyed(struct meta_plan *plan, const struct meta_partition *p)
{
    const struct meta_survey *survey = plan->c->survey;
    struct meta_change ch;
    int32_t id = -1;
    meta_change_begin(&ch, p);
    const char *why = unclean_reason(&ch, plan, &id);
    if (why == NULL)
        return false;
    if (meta_plan_full(plan) || !meta_survey_has_waited(survey, p, plan->now_ms) ||
        (why == ALL_STOPPED && !unclean_wanted(&ch, plan) && !all_known_responded(survey, p)))
        return true;
    id = why == RESTORED ? from_restored(plan, survey, p) : from_survey(plan, survey, p, false);
    if (id >= 0) {
        meta_elect_install(&ch, plan, id, why);
        (void)meta_change_emit(&ch, plan);
    }
    return true;
}

void meta_elect_surveyed(struct meta_plan *plan)
{
    plan->c->survey_ms = plan->now_ms + META_SURVEY_CHECK_MS;
    meta_survey_filter(plan->c->survey, plan, elect_if_surveyed);
}
