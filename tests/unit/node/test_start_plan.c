/* The quorum's start-up decision for each state of the log, the snapshot and the vote. */
#include "broker/node/quorum/start_plan.h"
#include "tests/unit/unit.h"

#define REPLAY QUORUM_START_REPLAY
#define RESET QUORUM_START_RESET
#define REFETCH QUORUM_START_REFETCH
#define INTACT QUORUM_VOTE_INTACT

static const struct {
    const char *name;
    /* cluster id, log state, start, end, snapshot, the log's term there, vote, commit index */
    struct quorum_start_facts facts;
    struct quorum_start_plan plan;
} cases[] = {
    {"a new directory",
     {false, LOG_WHOLE, 1, 1, {0, 0}, -1, QUORUM_VOTE_MISSING, 0},
     {REPLAY, RAFT_LOG_WHOLE, -1, false}},
    {"a log without a snapshot",
     {true, LOG_WHOLE, 1, 9, {0, 0}, -1, INTACT, 0},
     {REPLAY, RAFT_LOG_WHOLE, -1, false}},
    {"a log that begins after its snapshot",
     {true, LOG_WHOLE, 6, 9, {5, 2}, -1, INTACT, 0},
     {REPLAY, RAFT_LOG_WHOLE, -1, false}},
    {"an empty log after a snapshot",
     {true, LOG_WHOLE, 6, 6, {5, 2}, -1, INTACT, 0},
     {REPLAY, RAFT_LOG_WHOLE, -1, false}},
    {"a log that ends with the snapshot's entry",
     {true, LOG_WHOLE, 1, 6, {5, 2}, 2, INTACT, 0},
     {REPLAY, RAFT_LOG_WHOLE, -1, false}},
    {"a log that ends before the snapshot",
     {true, LOG_WHOLE, 1, 5, {5, 2}, 2, INTACT, 0},
     {RESET, RAFT_LOG_WHOLE, -1, false}},
    {"a log with another term at the snapshot",
     {true, LOG_WHOLE, 1, 9, {5, 2}, 1, INTACT, 0},
     {RESET, RAFT_LOG_WHOLE, -1, false}},
    {"a first snapshot that was being installed",
     {false, LOG_WHOLE, 1, 1, {5, 2}, -1, INTACT, 0},
     {RESET, RAFT_LOG_WHOLE, -1, false}},
    {"a log that ends with its commit index",
     {true, LOG_WHOLE, 1, 9, {0, 0}, -1, INTACT, 8},
     {REPLAY, RAFT_LOG_WHOLE, -1, false}},
    {"a log that ends before its commit index",
     {true, LOG_WHOLE, 1, 9, {0, 0}, -1, INTACT, 9},
     {REPLAY, RAFT_LOG_DAMAGED, 9, false}},
    {"a commit index that only the snapshot reaches",
     {true, LOG_WHOLE, 1, 5, {7, 2}, -1, INTACT, 7},
     {RESET, RAFT_LOG_WHOLE, -1, false}},
    {"a truncated log",
     {true, LOG_CUT, 1, 9, {0, 0}, -1, INTACT, 0},
     {REPLAY, RAFT_LOG_CUT, -1, false}},
    {"corruption after the snapshot",
     {true, LOG_DAMAGED, 1, 8, {5, 2}, 2, INTACT, 0},
     {REPLAY, RAFT_LOG_DAMAGED, 8, false}},
    {"corruption before the snapshot",
     {true, LOG_DAMAGED, 1, 3, {5, 2}, -1, INTACT, 0},
     {RESET, RAFT_LOG_DAMAGED, 3, false}},
    {"a removed folder",
     {true, LOG_WHOLE, 1, 1, {0, 0}, -1, QUORUM_VOTE_MISSING, 0},
     {REPLAY, RAFT_LOG_DAMAGED, 1, false}},
    {"removed segments",
     {true, LOG_WHOLE, 1, 1, {5, 2}, -1, INTACT, 0},
     {RESET, RAFT_LOG_DAMAGED, 1, false}},
    {"a lost snapshot",
     {true, LOG_WHOLE, 6, 9, {0, 0}, -1, INTACT, 0},
     {REFETCH, RAFT_LOG_DAMAGED, 1, false}},
    {"only an older snapshot",
     {true, LOG_CUT, 6, 9, {4, 2}, -1, INTACT, 0},
     {REFETCH, RAFT_LOG_DAMAGED, 5, false}},
    {"a missing vote beside entries",
     {true, LOG_WHOLE, 1, 9, {0, 0}, -1, QUORUM_VOTE_MISSING, 0},
     {REPLAY, RAFT_LOG_WHOLE, -1, true}},
    {"a corrupt vote without entries",
     {false, LOG_WHOLE, 1, 1, {0, 0}, -1, QUORUM_VOTE_CORRUPT, 0},
     {REPLAY, RAFT_LOG_WHOLE, -1, true}},
};

START_TEST(decide__follows_the_table)
{
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct quorum_start_plan got = quorum_start_decide(&cases[i].facts);
        const struct quorum_start_plan *want = &cases[i].plan;
        ck_assert_msg(
            got.action == want->action && got.log_state == want->log_state &&
                got.damaged_from == want->damaged_from && got.vote_lost == want->vote_lost,
            "%s: action %d, state %d, corrupt from %lld, vote lost %d", cases[i].name,
            (int)got.action, (int)got.log_state, (long long)got.damaged_from, (int)got.vote_lost);
    }
}
END_TEST

UNIT_MAIN("start_plan", decide__follows_the_table)
