/* The replica's part in compaction and repair. */
#include "broker/node/partition/private.h"
#include "proto/base/mutant.h"

struct upkeep_replica *node_partition_upkeep(const struct node_partition *p)
{
    return p->upkeep;
}

struct log *node_partition_mutable_log(const struct node_partition *p)
{
    return p->log;
}

bool node_partition_in_service(const struct node_partition *p)
{
    return p->state == NODE_PARTITION_OPEN && !p->leaving && !p->node->freeing;
}

int64_t node_partition_replicated_offset(const struct node_partition *p)
{
    return rep_replicated_offset(p->rep);
}

/* After a restart the purge offset tells which followers must fetch the log again. */
bool node_partition_purge(struct node_partition *p, const struct log_compact_result *result,
                          log_dir_done_fn *fn, void *arg)
{
    /* A truncation in progress could reload the aborted transactions that are forgotten below. */
    KB_ASSERT(rep_state(p->rep) != REP_TRUNCATING);
    if (!rep_purge_begin(p->rep, result->purged_below))
        return false;
    log_forget_aborted(p->log, result->purged_aborts, result->purged_aborts_count);
    log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_PURGED, rep_purged_below(p->rep));
    log_dir_mark_flush(p->dir->store, LOG_DIR_PURGED, fn, arg);
    return true;
}

void node_partition_compacted(struct node_partition *p, const struct log_compact_result *result)
{
    rep_purge_end(p->rep);
    if (result != NULL)
        log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_CLEANER, result->first_dirty);
}

void node_partition_lower_cleaner(struct node_partition *p, int64_t offset, log_dir_done_fn *fn)
{
    /* An equal offset may have been lowered in memory only. */
    if (node_partition_cleaner_offset(p) >= offset && !KB_MUTANT("repair-keeps-cleaner-offset")) {
        log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_CLEANER, offset);
        log_dir_mark_flush(p->dir->store, LOG_DIR_CLEANER, fn, p);
    } else {
        fn(p, 0);
    }
}

size_t node_partition_other_copies(const struct node_partition *p)
{
    size_t count = 0;
    struct rep_image image;
    struct rep_image_replica replicas[REP_REPLICAS_MAX];
    if (!node_image_partition(p->node, &p->topic_id, p->index, &image, replicas))
        return 0;
    for (size_t i = 0; i < image.n_replicas; i++)
        if (replicas[i].node_id != p->node->config.node_id && replicas[i].in_isr &&
            !replicas[i].fenced)
            count++;
    return count;
}

enum kw_error node_partition_read_error(const struct node_partition *p, int64_t offset)
{
    bool lasting = node_partition_in_service(p) && rep_is_leader(p->rep) &&
                   log_range_at(p->log, offset, NULL) && node_upkeep_hooks(p)->is_beyond_repair(p);
    return lasting ? KW_CORRUPT_MESSAGE : KW_KAFKA_STORAGE_ERROR;
}

bool node_partition_awaits_producers(const struct node_partition *p)
{
    return log_producers_are_incomplete(p->log) && !node_upkeep_hooks(p)->is_beyond_repair(p) &&
           !KB_MUTANT("lead-with-incomplete-producers");
}
