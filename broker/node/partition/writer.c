#include "broker/node/partition/writer.h"

#include "broker/node/partition/private.h"

struct node_writer *node_partition_writer(const struct node_partition *p)
{
    return p->writer;
}

bool node_writer_leads(const struct node_partition *p)
{
    return node_partition_in_service(p) && rep_is_leader(p->rep) &&
           log_last_epoch(p->log) == rep_leader_epoch(p->rep) &&
           (p->writer == NULL || p->writer->leader_epoch == rep_leader_epoch(p->rep));
}

void node_writer_set(struct node_partition *p, struct node_writer *w)
{
    KB_ASSERT((w == NULL) != (p->writer == NULL));
    p->writer = w;
    if (w == NULL)
        return;
    w->leader_epoch = rep_leader_epoch(p->rep);
    KB_ASSERT(node_writer_leads(p));
    node_partition_touch(p);
}

enum rep_append_result node_writer_check(struct node_partition *p)
{
    return rep_check_append(p->rep, -1, node_now(p->node));
}

bool node_writer_is_committed(const struct node_partition *p, int32_t leader_epoch)
{
    return rep_append_done(p->rep, leader_epoch, rep_log_end(p->rep) - 1, -1) == REP_APPEND_DONE;
}

void node_writer_appended(struct node_partition *p, int result)
{
    struct rep_effects fx;
    if (result == LOG_APPEND_NO_SPACE)
        node_report_disk_full(p);
    if (log_end_offset(p->log) == rep_log_end(p->rep))
        return;
    rep_on_appended(p->rep, log_end_offset(p->log), node_now(p->node), &fx);
    node_partition_run(p, &fx);
}

void node_writer_resume(struct node_partition *p)
{
    if (p->writer != NULL)
        p->node->replicas->writer->resume(p);
}

void node_writer_fail(struct node_partition *p)
{
    if (p->writer != NULL)
        p->node->replicas->writer->fail(p);
    KB_ASSERT(p->writer == NULL || node_writer_leads(p));
}
