/* Joins a partition's local log and its tier record into what clients see. */
#include "broker/node/partition/remote.h"

#include "broker/node/partition/log_start.h"
#include "broker/node/partition/private.h"
#include "coordinator/metadata/remote.h"
#include "proto/base/mutant.h"

/* NULL unless its topic is tiered. */
static const struct meta_partition *tiered_metadata(const struct node_partition *p)
{
    const struct meta_image *image = p->node->image;
    const struct meta_topic *t = image != NULL ? meta_image_topic_by_id(image, &p->topic_id) : NULL;
    return t != NULL && meta_topic_is_tiered(t) ? meta_topic_partition(t, p->index) : NULL;
}

const struct meta_tier *node_partition_remote(const struct node_partition *p)
{
    return meta_partition_tier(tiered_metadata(p));
}

bool node_partition_is_tiered(const struct node_partition *p)
{
    return tiered_metadata(p) != NULL;
}

/* ---- offsets ---- */

int64_t node_partition_remote_end(const struct node_partition *p)
{
    const struct meta_tier *tier = node_partition_remote(p);
    if (tier == NULL || node_partition_log_start(p) >= tier->end_offset)
        return -1;
    return tier->end_offset;
}

int64_t node_partition_remote_only_end(const struct node_partition *p)
{
    return node_min_offset(node_partition_remote_end(p), rep_log_start(p->rep));
}

/* Without a manifest, a first upload from before the deletion may still be committed. Any later
 * record rules that out. */
int64_t node_partition_committed_start(const struct node_partition *p)
{
    const struct meta_partition *m = tiered_metadata(p);
    if (m == NULL)
        return INT64_MAX;
    const struct meta_tier *tier = meta_tier_state(m);
    if (tier->manifest != NULL)
        return tier->start_offset;
    return tier->sequence > node_log_start_deleted(p).sequence ? INT64_MAX : 0;
}

bool node_partition_awaits_start(const struct node_partition *p)
{
    const struct node_delete_op *op = NULL;
    TAILQ_FOREACH(op, &p->delete_waits, waits_)
    {
        if (op->offset > node_partition_committed_start(p))
            return true;
    }
    return false;
}

/* ---- leader epochs ---- */

/* The record's epochs below the local start, and then the log's. */
static void join_epochs(const struct node_partition *p, struct log_epochs *ret)
{
    const struct meta_tier *tier = node_partition_remote(p);
    int64_t local = log_start_offset(p->log);
    struct log_epochs own = {0};
    ret->count = 0;
    for (size_t i = 0; node_partition_remote_end(p) >= 0 && i < tier->epochs_count; i++) {
        if (tier->epoch_starts[i] < local && !KB_MUTANT("tier-epochs-lost"))
            (void)log_epochs_assign(ret, tier->epochs[i], tier->epoch_starts[i]);
    }
    log_epochs_take(p->log, &own);
    log_epochs_truncate_start(&own, local);
    for (size_t i = 0; i < own.count; i++)
        (void)log_epochs_assign(ret, own.entries[i].epoch, own.entries[i].start_offset);
    log_epochs_release(&own);
}

int32_t node_partition_epoch_at(const struct node_partition *p, int64_t offset)
{
    struct log_epochs all = {0};
    if (offset >= log_start_offset(p->log) || node_partition_remote_end(p) < 0)
        return log_epoch_at(p->log, offset);
    join_epochs(p, &all);
    int32_t epoch = log_epochs_at(&all, offset);
    log_epochs_release(&all);
    return epoch;
}

struct log_epoch_end node_partition_epoch_end(const struct node_partition *p, int32_t epoch)
{
    struct log_epochs all = {0};
    if (epoch >= log_epoch_at(p->log, log_start_offset(p->log)) || node_partition_remote_end(p) < 0)
        return log_epoch_end_offset(p->log, epoch);
    join_epochs(p, &all);
    struct log_epoch_end end = log_epochs_end_offset(&all, epoch, node_partition_log_start(p),
                                                     log_end_offset(p->log));
    log_epochs_release(&all);
    return end;
}

bool node_partition_is_within_tier(const struct node_partition *p)
{
    const struct meta_tier *tier = node_partition_remote(p);
    int64_t last = log_end_offset(p->log) - 1;
    int32_t epoch = -1;
    if (tier == NULL || meta_tier_is_stale(tiered_metadata(p)) || last < log_start_offset(p->log) ||
        last < tier->start_offset || last >= tier->end_offset)
        return false;
    for (size_t i = 0; i < tier->epochs_count && tier->epoch_starts[i] <= last; i++)
        epoch = tier->epochs[i];
    return epoch >= 0 && epoch == log_epoch_at(p->log, last);
}

void node_partition_epochs(const struct node_partition *p, int64_t from, int64_t to, size_t max,
                           struct log_epochs *ret)
{
    struct log_epochs all = {0};
    KB_ASSERT(max > 0);
    join_epochs(p, &all);
    log_epochs_range(&all, from, to, -1, SIZE_MAX, ret);
    if (ret->count > max)
        log_epochs_truncate_start(ret, ret->entries[ret->count - max].start_offset);
    log_epochs_release(&all);
}
