/* Starts the tasks, and passes the partitions' events to them. */
#include "broker/node/upkeep/repair_private.h"

void node_upkeep_init(struct node *n)
{
    n->upkeep = kb_new(struct node_upkeep);
    node_task_init(&n->upkeep->task, n);
    node_retention_start(n->upkeep);
    node_compaction_start(n->upkeep);
    node_savepoints_start(n->upkeep);
    node_presence_start(n->upkeep);
    node_scrub_start(n->upkeep);
    node_repairs_start(n->upkeep);
}

void node_upkeep_free(struct node *n)
{
    KB_ASSERT(TAILQ_EMPTY(&n->upkeep->repairs->replicas));
    n->upkeep = node_task_free(n->upkeep);
}

static struct upkeep_replica *on_added(struct node_partition *p)
{
    return kb_new(struct upkeep_replica);
}

static void on_removed(struct node_partition *p)
{
    node_scrub_forget(p);
    node_savepoints_forget(p);
    node_repair_forget(p);
    node_retention_forget(p);
    for (enum upkeep_work work = 0; work < UPKEEP_WORKS_; work++)
        node_upkeep_report(p, work, NULL);
    (void)kb_free(node_partition_upkeep(p));
}

static void on_log_retired(struct node_partition *p)
{
    node_scrub_forget(p);
    node_compaction_forget(p);
}

static bool is_trimming(const struct node_partition *p)
{
    return node_partition_upkeep(p)->trim.running;
}

const struct node_upkeep_handler node_upkeep_handler = {
    .added = on_added,
    .removed = on_removed,
    .log_retired = on_log_retired,
    .ranges_changed = node_repair_changed,
    .configured = node_retention_configure,
    .read_ended = node_upkeep_read_ended,
    .is_compacting = node_compaction_is_running,
    .is_trimming = is_trimming,
    .is_beyond_repair = node_repair_is_hopeless,
};
