/* Partitions whose replicas are alive but do not reach each other (rules 4.8, 4.14, 4.15).
 * Removing a follower loses nothing, so it happens early. Replacing a leader can lose acks=1
 * records, so it waits for the session timeout. */
#include <stdlib.h>

#include "coordinator/metadata/controller_private.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"

enum {
    PAUSE_MIN_MS = 30000,
    PAUSE_MAX_MS = 300000, /* how often Kafka moves leaders back */
    RELAPSE_MS = 2 * PAUSE_MAX_MS,
    SAME_EVENT_MS = 1000, /* one failure may need several batches of elections */
};

/* ---- reports ---- */

static const struct meta_dead_link *find_link(const struct meta_session *s, int32_t leader_id)
{
    for (size_t i = 0; s != NULL && i < s->dead_links_count; i++) {
        if (s->dead_links[i].leader_id == leader_id)
            return &s->dead_links[i];
    }
    return NULL;
}

void meta_links_heartbeat(struct meta_controller *c, struct meta_session *s, uint64_t now_ms,
                          const struct meta_heartbeat_request *req)
{
    struct meta_dead_link *links = kb_new_array(struct meta_dead_link, req->dead_links_count);
    for (size_t i = 0; i < req->dead_links_count; i++) {
        const struct meta_dead_link *known = find_link(s, req->dead_links[i]);
        links[i] = known != NULL ? *known : (struct meta_dead_link){req->dead_links[i], now_ms};
        c->recheck_links |= meta_image_broker_live(c->image, req->dead_links[i]);
    }
    free(s->dead_links);
    s->dead_links = links;
    s->dead_links_count = req->dead_links_count;
    /* An ISR may have grown, or its leader returned, so that it can now do without a member. */
    for (size_t i = 0; i < c->sessions_count; i++) {
        const struct meta_session *other = c->sessions[i];
        c->recheck_links |= other->silent && meta_image_broker_live(c->image, other->broker_id);
    }
}

bool meta_link_is_dead(const struct meta_controller *c, int32_t broker_id, int32_t leader_id)
{
    return find_link(meta_session_find(c, broker_id), leader_id) != NULL;
}

bool meta_isr_reaches(const struct meta_controller *c, const struct meta_partition *p, int32_t id)
{
    for (size_t i = 0; i < p->isr_count; i++) {
        if (p->isr[i] != id && meta_link_is_dead(c, p->isr[i], id))
            return false;
    }
    return true;
}

/* The replica has reported its leader for age_ms. The time before either of them last returned does
 * not count, because that outage explains the report. */
static bool has_reported(const struct meta_plan *plan, const struct meta_partition *p, int32_t id,
                         uint64_t age_ms)
{
    const struct meta_session *s = meta_session_find(plan->c, id);
    const struct meta_dead_link *link = find_link(s, p->leader);
    return link != NULL && meta_plan_live(plan, p, id) && plan->now_ms >= link->since_ms + age_ms &&
           plan->now_ms >= meta_session_find(plan->c, p->leader)->returned_ms + age_ms;
}

/* Replicas outside the ISR count too: rule 4.14 may have removed those that reported first. */
static bool most_have_reported(const struct meta_plan *plan, const struct meta_partition *p,
                               uint64_t age_ms)
{
    size_t live = 0;
    size_t reports = 0;
    for (size_t i = 0; i < p->replicas_count; i++) {
        live += meta_plan_live(plan, p, p->replicas[i]);
        reports += has_reported(plan, p, p->replicas[i], age_ms);
    }
    return reports * 2 > live;
}

/* Otherwise the leader's session decides. */
static bool leader_is_heard(const struct meta_plan *plan, const struct meta_partition *p)
{
    const struct meta_session *s = meta_session_find(plan->c, p->leader);
    return s != NULL && meta_session_is_heard(plan->c, s, plan->now_ms);
}

/* ---- leaders ---- */

static void pause_leaderships(struct meta_session *s, uint64_t now_ms, uint64_t first_pause_ms)
{
    if (s->deposed_ms == 0 || now_ms >= s->deposed_ms + RELAPSE_MS)
        s->pause_ms = first_pause_ms;
    else if (now_ms >= s->deposed_ms + SAME_EVENT_MS)
        s->pause_ms = s->pause_ms < PAUSE_MIN_MS ? PAUSE_MIN_MS : s->pause_ms * 2;
    if (s->pause_ms > PAUSE_MAX_MS)
        s->pause_ms = PAUSE_MAX_MS;
    s->deposed_ms = now_ms;
}

void meta_links_returned(struct meta_session *s, uint64_t now_ms)
{
    pause_leaderships(s, now_ms, 0);
}

/* A single crash is not a crash loop, so the broker's leaderships are paused only after a second
 * crash within RELAPSE_MS. */
void meta_links_restarted(struct meta_session *s, uint64_t now_ms, bool crashed)
{
    if (!crashed)
        s->deposed_ms = s->pause_ms = 0;
    else if (s->crashed_ms != 0 && now_ms < s->crashed_ms + RELAPSE_MS)
        pause_leaderships(s, now_ms, 0);
    s->crashed_ms = crashed ? now_ms : 0;
}

/* Once per 30 s and partition. */
static bool link_election_allowed(struct meta_controller *c, const struct meta_partition *p,
                                  uint64_t now_ms)
{
    size_t kept = 0;
    bool allowed = true;
    for (size_t i = 0; i < c->link_elections_count; i++) {
        struct meta_link_election e = c->link_elections[i];
        if (now_ms >= e.at_ms + c->config.link_election_ms)
            continue;
        if (e.partition == p->index && kb_uuid_equal(&e.topic_id, &p->topic->id)) {
            if (e.former_epoch == p->leader_epoch)
                continue;
            allowed = false;
        }
        c->link_elections[kept++] = e;
    }
    c->link_elections_count = kept;
    return allowed;
}

bool meta_elect_for_links(struct meta_change *ch, struct meta_plan *plan)
{
    struct meta_controller *c = plan->c;
    const struct meta_partition *p = ch->old;
    uint64_t age_ms = c->config.session_timeout_ms - c->config.dead_link_ms;
    if (KB_MUTANT("outage-link-election-at-once"))
        age_ms = 0;
    if (!leader_is_heard(plan, p) || !most_have_reported(plan, p, age_ms))
        return false;
    int32_t next = -1;
    for (size_t i = 0; i < p->isr_count && next < 0; i++) {
        if (has_reported(plan, p, p->isr[i], 0) && meta_plan_fit(plan, p, p->isr[i]))
            next = p->isr[i];
    }
    if (next < 0 || !link_election_allowed(c, p, plan->now_ms))
        return false;
    kb_array_reserve(c->link_elections, c->link_elections_count, c->link_elections_capacity);
    c->link_elections[c->link_elections_count++] =
        (struct meta_link_election){.topic_id = p->topic->id,
                                    .partition = p->index,
                                    .former_epoch = p->leader_epoch,
                                    .at_ms = plan->now_ms};
    pause_leaderships(meta_session_find(c, p->leader), plan->now_ms, PAUSE_MIN_MS);
    ch->leader = next;
    meta_note(plan->result, "event=leader_unreachable tp=" META_TP " leader=%d new_leader=%d",
              META_TP_ARGS(p), p->leader, next);
    return true;
}

/* ---- followers ---- */

/* Rule 4.14. If most replicas have reported the leader, one of them must stay electable. */
static bool remove_followers(struct meta_change *ch, struct meta_plan *plan)
{
    const struct meta_controller *c = plan->c;
    const struct meta_partition *p = ch->old;
    if (!leader_is_heard(plan, p))
        return false;
    bool trusts_reports = plan->now_ms >=
                              meta_session_find(c, p->leader)->returned_ms + c->config.silence_ms &&
                          !most_have_reported(plan, p, 0);
    int32_t kept[META_REPLICAS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < p->isr_count; i++) {
        const struct meta_session *s = meta_session_find(c, p->isr[i]);
        bool is_silent = s != NULL && s->silent && !KB_MUTANT("outage-silent-follower-stays");
        if (p->isr[i] == p->leader ||
            !(is_silent || (trusts_reports && has_reported(plan, p, p->isr[i], 0))))
            kept[count++] = p->isr[i];
    }
    /* Below the minimum, writes would be refused instead of waiting for the link. */
    if (count == p->isr_count || count < (size_t)meta_min_isr(c->image, p))
        return false;
    meta_change_set_isr(ch, plan, kept, count);
    return true;
}

void meta_visit_links(struct meta_plan *plan, const struct meta_partition *p, void *arg)
{
    struct meta_change ch;
    if (p->leader < 0 || p->isr_count < 2)
        return;
    meta_change_begin(&ch, p);
    if (meta_elect_for_links(&ch, plan) || remove_followers(&ch, plan))
        (void)meta_change_emit(&ch, plan);
}
