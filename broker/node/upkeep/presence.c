/* Reports a log that is written to although another program has deleted its active segment. */
#include "replication/log/presence.h"

#include "broker/node/upkeep/private.h"

enum { ROUND_MS = 10000, ROUNDS_PER_CHECK = 6 };

struct node_presence {
    struct node_task task;
    uint64_t due_ms;
    uint64_t round;
};

static void check_if_due(struct node_task *task)
{
    struct node_presence *t = (struct node_presence *)task;
    struct node *n = task->node;
    if (node_now(n) < t->due_ms || node_partitions_closing(n))
        return;
    t->due_ms = node_now(n) + ROUND_MS;
    const bool checks_all = ++t->round % ROUNDS_PER_CHECK == 0;
    for (auto p = node_partition_first(n); p != NULL; p = node_partition_next(p)) {
        if (!node_partition_in_service(p) || node_partition_dir(p)->hung)
            continue;
        int64_t *checked_end = &node_partition_upkeep(p)->presence_end_offset;
        const bool missing = log_segment_is_missing(log_of(p));
        node_upkeep_report(p, UPKEEP_PRESENCE,
                           missing ? "another program has deleted a .log file" : NULL);
        if (missing || (checks_all && *checked_end != log_end_offset(log_of(p)))) {
            *checked_end = log_end_offset(log_of(p));
            log_presence_check(log_of(p));
        }
    }
}

void node_presence_start(struct node_upkeep *u)
{
    struct node_presence *t = kb_new(struct node_presence);
    t->due_ms = node_now(u->task.node) + ROUND_MS;
    node_task_start(&t->task, &u->task, NULL);
    node_task_poll(&t->task, check_if_due);
}
