#ifndef NODE_QUORUM_START_PLAN_H
#define NODE_QUORUM_START_PLAN_H

/* What the metadata log, the vote and the snapshot on a disk mean together (rule 5.5). Pure. */

#include "broker/node/quorum/files.h"
#include "replication/log/log.h"

struct quorum_start_facts {
    bool has_cluster_id;      /* the data directory has stored one */
    enum log_state log_state; /* a missing log is created first, and is then intact and empty */
    int64_t log_start;        /* indexes begin at 1 */
    int64_t log_end;          /* exclusive; that of a corrupt log is its first bad index */
    struct raft_position snapshot; /* the newest readable one; index 0 = none */
    int32_t term_at_snapshot;      /* of the log's entry at that index; -1 = it has none */
    enum quorum_vote_state vote;
    uint64_t commit_index; /* of the vote file: the entries up to it were durable here */
};

enum quorum_start_action {
    QUORUM_START_REPLAY, /* the log continues the snapshot */
    /* The log ends before the snapshot or differs from it, as after a crash during an install. It
     * restarts after the snapshot. */
    QUORUM_START_RESET,
    /* Entries between the snapshot and the log are lost, so the log is of no use. It restarts after
     * the snapshot once the vote file bars this node. */
    QUORUM_START_REFETCH,
};

struct quorum_start_plan {
    enum quorum_start_action action;
    enum raft_log_state log_state;
    int64_t damaged_from; /* the first index that cannot be trusted; -1 = none */
    bool vote_lost;       /* this directory may have voted, and does not know for whom */
};

struct quorum_start_plan quorum_start_decide(const struct quorum_start_facts *f);

#endif
