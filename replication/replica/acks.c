/* When acks=1 succeeds (3.9). A leader that has been replaced truncates what it alone has, and it
 * learns of that last. So it acknowledges alone only while nothing suggests a successor. */
#include "proto/base/minmax.h"
#include "proto/base/mutant.h"
#include "replication/replica/internal.h"

enum {
    /* A firewall's reset can reach the peers and not the leader. Then the only sign is that no
     * follower copies. A false alarm merely makes acks=1 wait for the first of them. */
    ALONE_MAX_MS = 50,
    /* How long a follower's report of an arriving response counts. The follower repeats the report
     * at each of its ticks, but packets get lost. */
    RECEIVING_MS = 250,
    /* The controller's heartbeats raise no event in a replica, so they are polled. */
    RECHECK_MS = 20,
};

bool rep_controller_confirms(const struct rep *r, uint64_t now_ms)
{
    if (r->view.controller_heard_ms == NULL)
        return true;
    uint64_t heard_ms = r->view.controller_heard_ms(r->view.arg);
    return rep_elapsed_ms(now_ms, heard_ms) <= r->config.silence_ms / 2 &&
           !(r->view.looks_dead != NULL && r->view.looks_dead(r->view.arg));
}

/* The controller has confirmed this leader since the copying stopped, and one live follower is too
 * few to depose it (4.8). Waiting would protect nothing, and can take until that follower is
 * fenced or lags too long, because 4.14 keeps the minimum. */
static bool is_fault_of_only_follower(const struct rep *r)
{
    size_t live = 0;
    for (size_t i = 0; i < r->n_peers; i++)
        live += !rep_peer_is_self(r, &r->peers[i]) && !r->peers[i].meta.fenced;
    return live <= 1 && r->view.controller_heard_ms != NULL &&
           r->view.controller_heard_ms(r->view.arg) > r->alone_since_ms + ALONE_MAX_MS;
}

static uint64_t receiving_ms(const struct rep *r, const struct rep_peer *p)
{
    return r->view.link_receiving_ms != NULL
               ? r->view.link_receiving_ms(r->view.arg, p->meta.node_id)
               : 0;
}

static bool follows_this_epoch(const struct rep *r, const struct rep_peer *p)
{
    return r->view.link_heard_ms != NULL &&
           r->view.link_heard_ms(r->view.arg, p->meta.node_id, p->link) != 0;
}

/* Whether an in-sync follower is receiving a large response. Such a follower copies nothing of this
 * partition only because another partition's response comes first, so its silence is no sign of a
 * dead link. */
static bool has_receiving_follower(const struct rep *r, uint64_t now_ms)
{
    for (size_t i = 0; i < r->n_peers; i++) {
        const struct rep_peer *p = &r->peers[i];
        uint64_t at_ms = p->meta.in_isr && !rep_peer_is_self(r, p) ? receiving_ms(r, p) : 0;
        if (at_ms != 0 && rep_elapsed_ms(now_ms, at_ms) <= RECEIVING_MS && follows_this_epoch(r, p))
            return true;
    }
    return false;
}

static bool hands_over(const struct rep *r)
{
    return r->view.hands_over != NULL && r->view.hands_over(r->view.arg);
}

/* Whether the follower may lack a record that this leader has acknowledged. The whole log before
 * the epoch's start counts, because this broker may have led the previous epoch too, and
 * acknowledged all that it had then. */
static bool may_lack_acknowledged(const struct rep *r, const struct rep_peer *p)
{
    return rep_max(p->checked, r->hw) < rep_max(r->acknowledged, r->epoch_start);
}

bool rep_holds_handover_up(const struct rep *r, const struct rep_peer *p)
{
    return hands_over(r) && may_lack_acknowledged(r, p);
}

static bool is_awaited(const struct rep *r, const struct rep_peer *p)
{
    return !rep_peer_is_self(r, p) && (p->meta.in_isr || p->joining) && may_lack_acknowledged(r, p);
}

bool rep_is_handed_over(const struct rep *r)
{
    for (size_t i = 0; i < r->n_peers && !KB_MUTANT("outage-handover-does-not-wait"); i++) {
        if (is_awaited(r, &r->peers[i]))
            return false;
    }
    return r->state == REP_LEADER;
}

uint64_t rep_handover_advanced_ms(const struct rep *r)
{
    uint64_t at_ms = 0;
    for (size_t i = 0; i < r->n_peers; i++) {
        const struct rep_peer *p = &r->peers[i];
        if (is_awaited(r, p))
            at_ms = kb_max(at_ms, kb_max(p->moved_ms, receiving_ms(r, p)));
    }
    return at_ms;
}

void rep_acks_review(struct rep *r, uint64_t now_ms, struct rep_effects *fx)
{
    int64_t end = rep_counted(r, r->ends);
    int64_t everywhere = end; /* whoever is elected has the log up to here */
    int64_t furthest = -1;    /* of the other ISR members */
    bool has_follower = false;

    if (r->acknowledged >= end && r->alone_since_ms == 0)
        return;
    for (size_t i = 0; i < r->n_peers; i++) {
        const struct rep_peer *p = &r->peers[i];
        if (rep_peer_is_self(r, p) || !(p->meta.in_isr || p->meta.in_elr || p->joining))
            continue;
        everywhere = rep_min(everywhere, p->checked);
        if (p->meta.in_isr) {
            has_follower = true;
            furthest = rep_max(furthest, p->checked);
        }
    }
    if (!has_follower || furthest >= end)
        r->alone_since_ms = 0;
    else if (r->alone_since_ms == 0)
        r->alone_since_ms = now_ms;
    bool is_followed = r->alone_since_ms == 0 ||
                       rep_elapsed_ms(now_ms, r->alone_since_ms) <= ALONE_MAX_MS ||
                       has_receiving_follower(r, now_ms) || is_fault_of_only_follower(r);
    bool may_act_alone = is_followed && rep_controller_confirms(r, now_ms);
    if (KB_MUTANT("outage-acks-1-despite-doubt"))
        may_act_alone = true;
    if (may_act_alone && hands_over(r) && !KB_MUTANT("outage-handover-acknowledges-alone"))
        may_act_alone = false;
    int64_t to = may_act_alone ? end : rep_max(everywhere, r->hw);
    if (to > r->acknowledged) {
        r->acknowledged = to;
        fx->flags |= REP_FX_DURABLE;
    }
}

uint64_t rep_acks_deadline(const struct rep *r, uint64_t now_ms)
{
    return r->acknowledged < rep_counted(r, r->ends) ? now_ms + RECHECK_MS : REP_NEVER;
}
