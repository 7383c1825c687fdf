#include "broker/node/partition/deletable.h"

#include "broker/node/base/defaults.h"
#include "broker/node/partition/copies.h"
#include "broker/node/partition/gate.h"
#include "broker/node/partition/private.h"
#include "broker/node/quorum/freshness.h"
#include "coordinator/metadata/policy.h"
#include "coordinator/metadata/retention_pause.h"
#include "coordinator/metadata/survey.h"
#include "proto/base/mutant.h"

/* After a recovery of the quorum the settings may be stale, and the operator checks them before the
 * election. An emptied log would also lose that election to a shorter one. */
static bool awaits_election(const struct node_partition *p)
{
    const struct meta_partition *m = node_partition_metadata(p);
    return m != NULL && meta_partition_awaits_request(m) && !node_partition_dir(p)->full &&
           !KB_MUTANT("retention-before-election");
}

static bool owner_permits(const struct node_partition *p, enum node_deleter kind)
{
    static const enum meta_operation operations[] = {[NODE_DELETE_EXPIRED] = META_OP_EXPIRE,
                                                     [NODE_DELETE_TIERED] = META_OP_EXPIRE,
                                                     [NODE_DELETE_COMPACTED] = META_OP_COMPACT,
                                                     [NODE_DELETE_LOCAL] = META_OP_FREE_DISK};
    const struct meta_partition *m = node_partition_metadata(p);
    return m == NULL ||
           meta_topic_permits(p->node->image, m->topic, operations[kind]).error == KW_NONE ||
           KB_MUTANT("mirror-local-retention");
}

static bool is_urgent(const struct node_partition *p, enum node_deleter kind)
{
    return p->dir->full && kind != NODE_DELETE_TIERED;
}

static bool compaction_waits(const struct node_partition *p)
{
    return node_due_ms(p->node, 0) == NODE_TIME_UNKNOWN || node_compaction_is_doubtful(p->node);
}

static int64_t bound_of(const struct node_partition *p, enum node_deleter kind)
{
    if (!owner_permits(p, kind) || awaits_election(p) ||
        (kind == NODE_DELETE_COMPACTED && compaction_waits(p)))
        return -1;
    bool expires = kind == NODE_DELETE_EXPIRED || kind == NODE_DELETE_TIERED;
    return expires && !is_urgent(p, kind) ? node_gate_retention_end(p)
                                          : node_partition_last_stable(p);
}

/* A stale image may miss that records are to be kept longer. But a full disk cannot wait, because
 * without space there may never be a quorum again. Nor does it wait for a delivery delay, or all
 * topics would stop for that long. */
int64_t node_partition_deletable_end(const struct node_partition *p, enum node_deleter kind)
{
    bool may_run = is_urgent(p, kind) || node_image_is(p->node, NODE_IMAGE_CURRENT);
    return may_run ? bound_of(p, kind) : -1;
}

/* Uploads free a tiered log's disk without a loss (rule 15.23), so its records expire only if those
 * have not kept the disk from filling. Without uploads, its local records can only follow the
 * bucket's, which the leader deletes. */
static bool needs_space(const struct node_partition *p, enum node_deleter kind)
{
    const struct meta_log_config *c = node_partition_settings(p);
    if (c->tiered && !c->copy_disabled)
        return kind == NODE_DELETE_EXPIRED && p->dir->full;
    return p->dir->full || (c->tiered ? node_crowded_replicas(p) != 0 : p->dir->crowded);
}

static bool restore_pauses(const struct node_partition *p, enum node_deleter kind)
{
    const struct meta_topic *t = meta_image_topic_by_id(p->node->image, &p->topic_id);
    int64_t pause_ms = t != nullptr ? meta_retention_pause_ms(p->node->image, t) : 0;
    return pause_ms > 0 && node_due_ms(p->node, pause_ms) - pause_ms < meta_topic_restored_ms(t) &&
           !needs_space(p, kind) && !KB_MUTANT("restore-expires-at-once");
}

int64_t node_partition_expiry_ms(const struct node_partition *p, enum node_deleter kind)
{
    KB_ASSERT(kind == NODE_DELETE_EXPIRED || kind == NODE_DELETE_TIERED);
    return restore_pauses(p, kind) ? NODE_TIME_UNKNOWN
                                   : node_due_ms(p->node, node_partition_settings(p)->retention_ms);
}

/* The assertion ignores the age of the metadata image, because time has passed since the deleter
 * asked for its bound. */
void node_assert_deletable(const struct node_partition *p, enum node_deleter kind, int64_t from,
                           int64_t to)
{
    KB_ASSERT(to <= from || to <= bound_of(p, kind));
}
