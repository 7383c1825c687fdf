#include "broker/node/quorum/start_plan.h"

#include "proto/base/assert.h"

static enum quorum_start_action choose_action(const struct quorum_start_facts *f)
{
    uint64_t next = f->snapshot.index + 1;
    if (next < (uint64_t)f->log_start)
        return QUORUM_START_REFETCH;
    if (next == (uint64_t)f->log_start)
        return QUORUM_START_REPLAY;
    bool has_entry = next <= (uint64_t)f->log_end &&
                     f->term_at_snapshot == (int32_t)f->snapshot.term;
    return has_entry || f->snapshot.index == 0 ? QUORUM_START_REPLAY : QUORUM_START_RESET;
}

struct quorum_start_plan quorum_start_decide(const struct quorum_start_facts *f)
{
    KB_ASSERT(f->log_state != LOG_MISSING);
    KB_ASSERT(f->log_start <= f->log_end);
    bool empty = f->log_end <= 1;
    bool shortened = f->log_state == LOG_WHOLE && f->commit_index >= (uint64_t)f->log_end &&
                     f->commit_index > f->snapshot.index;
    struct quorum_start_plan plan = {
        .action = choose_action(f),
        .log_state = f->log_state == LOG_CUT ? RAFT_LOG_CUT : RAFT_LOG_WHOLE,
        .damaged_from = -1,
        .vote_lost = f->vote == QUORUM_VOTE_CORRUPT || (f->vote == QUORUM_VOTE_MISSING && !empty),
    };
    if (plan.action == QUORUM_START_REFETCH)
        plan.damaged_from = (int64_t)f->snapshot.index + 1;
    else if (f->has_cluster_id && empty) /* the id came from an entry, so the log was removed */
        plan.damaged_from = 1;
    else if (f->log_state == LOG_DAMAGED || shortened)
        plan.damaged_from = f->log_end;
    if (plan.damaged_from >= 0)
        plan.log_state = RAFT_LOG_DAMAGED;
    return plan;
}
