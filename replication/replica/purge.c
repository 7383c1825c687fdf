/* When compaction may purge tombstones and transaction markers. A replica that has a value and
 * never gets its tombstone would bring the key back as leader. DESIGN.md gives the argument. */
#include "proto/base/mutant.h"
#include "replication/replica/internal.h"

int64_t rep_replicated_offset(const struct rep *r)
{
    if (KB_MUTANT("tombstones-purged-by-time-alone"))
        return r->hw;
    if (r->state == REP_FOLLOWER)
        return rep_min(r->leader_replicated, r->hw);
    if (r->state != REP_LEADER)
        return 0;
    int64_t lowest = r->hw;
    for (size_t i = 0; i < r->n_peers; i++) {
        const struct rep_peer *p = &r->peers[i];
        if (!rep_peer_is_self(r, p))
            lowest = rep_min(lowest, p->checked < 0 ? 0 : rep_peer_counted(r, p));
    }
    return lowest;
}

int64_t rep_purged_below(const struct rep *r)
{
    return r->purged_below;
}

bool rep_purge_begin(struct rep *r, int64_t below)
{
    /* A follower may have started a new copy while the compaction ran. */
    if (below > r->log_end || (r->state == REP_LEADER && below > rep_replicated_offset(r)))
        return false;
    if (!KB_MUTANT("tombstones-purged-by-time-alone"))
        r->purged_below = rep_max(r->purged_below, below);
    r->purging = true;
    return true;
}

void rep_purge_end(struct rep *r)
{
    r->purging = false;
}

bool rep_may_miss_purged(const struct rep *r, const struct rep_answer *a)
{
    return r->log_end < a->purged_below && r->copy_epoch != a->leader_epoch &&
           !KB_MUTANT("purged-range-fetched");
}
