/* A partition's offsets and size, and the lookups of ListOffsets. */
#include "broker/node/partition/offsets.h"

#include <stddef.h>

#include "broker/node/partition/gate.h"
#include "broker/node/partition/private.h"
#include "broker/node/partition/remote.h"
#include "proto/base/mutant.h"

struct node_offsets node_partition_offsets(const struct node_partition *p)
{
    KB_ASSERT(p->log != NULL);
    return (struct node_offsets){
        .log_start = node_partition_log_start(p),
        .last_stable = p->state == NODE_PARTITION_OPEN ? node_partition_last_stable(p) : -1,
        .high_watermark = rep_hw(p->rep),
        .log_end = rep_log_end(p->rep),
        .leader_epoch = rep_leader_epoch(p->rep),
        .size_bytes = log_size_bytes(p->log),
    };
}

void node_read_show_offsets(struct node_read_op *op, int64_t high_watermark, int64_t log_start)
{
    int64_t end = op->only_due ? node_gate_visible_end(op->partition, op->offset) : INT64_MAX;
    int64_t last_stable = node_partition_last_stable(op->partition);
    op->high_watermark = high_watermark < end ? high_watermark : end;
    op->last_stable_offset = last_stable < end ? last_stable : end;
    op->log_start_offset = log_start;
}

static enum kw_error check_replica(const struct node_list_offset_op *op)
{
    struct node_partition *p = op->partition;
    enum kw_error error = node_partition_check_leader(p, op->current_leader_epoch);
    if (op->whole_log && error == KW_NOT_LEADER_OR_FOLLOWER && p->state == NODE_PARTITION_OPEN &&
        rep_check_epoch(p->rep, op->current_leader_epoch, true) == REP_READ_OK)
        return KW_NONE;
    if (error == KW_NONE && !op->whole_log && node_partition_awaits_backup(p))
        return KW_OFFSET_NOT_AVAILABLE;
    return error;
}

/* The first offset that this caller may not see. */
static enum kw_error find_end(const struct node_list_offset_op *op, int64_t *ret)
{
    const struct node_partition *p = op->partition;
    enum rep_isolation isolation = op->read_committed ? REP_READ_COMMITTED : REP_READ_UNCOMMITTED;
    if (op->whole_log) {
        *ret = rep_log_end(p->rep);
        return KW_NONE;
    }
    if (op->read_committed && node_partition_awaits_producers(p))
        return KW_OFFSET_NOT_AVAILABLE;
    enum rep_read_result r = rep_latest(p->rep, isolation, node_partition_last_stable(p), ret);
    if (r == REP_READ_OK)
        return KW_NONE;
    return r == REP_READ_NOT_AVAILABLE ? KW_OFFSET_NOT_AVAILABLE : KW_NOT_LEADER_OR_FOLLOWER;
}

static void take_found(struct node_list_offset_op *op, const struct log_time_offset *found)
{
    op->found_timestamp = found->timestamp;
    op->offset = found->offset;
    op->leader_epoch = found->offset >= 0 ? found->leader_epoch : -1;
}

static void on_remote_found(struct node_remote_search *s)
{
    struct node_list_offset_op *op =
        (struct node_list_offset_op *)((char *)s - offsetof(struct node_list_offset_op, search_));
    op->error = s->error;
    if (s->error != KW_NONE)
        take_found(op, &(struct log_time_offset){-1, -1, -1});
    else if (s->found.offset >= 0)
        take_found(op, &s->found);
    op->done(op);
}

/* After the local search, so that it includes what local retention has removed meanwhile. What it
 * finds is older, and so replaces the local result. Returns false if there is nothing to search. */
static bool search_remote(struct node_list_offset_op *op)
{
    struct node_partition *p = op->partition;
    bool maximum = op->timestamp == NODE_OFFSET_MAX_TIMESTAMP;
    int64_t from = node_partition_log_start(p);
    int64_t to = node_partition_remote_only_end(p);
    if (from < op->from_offset)
        from = op->from_offset;
    if (op->query_.bound_offset < to)
        to = op->query_.bound_offset;
    if (!maximum && op->offset >= 0 && op->offset < to)
        to = op->offset;
    if (from >= to || KB_MUTANT("tier-time-search-local-only"))
        return false;
    int64_t to_beat = op->found_timestamp > 0 ? op->found_timestamp : 0;
    op->search_ = (struct node_remote_search){
        .from_offset = from,
        .to_offset = to,
        .timestamp = maximum ? to_beat : op->timestamp,
        .maximum = maximum,
        .timeout_ms = op->timeout_ms > 0 ? op->timeout_ms
                                         : p->node->config.tier.list_offsets_timeout_ms,
        .done = on_remote_found,
    };
    op->remote_ = p->node->replicas->remote;
    op->remote_->search(p, &op->search_);
    return true;
}

static void on_time_found(struct log_time_query *q, int result)
{
    struct node_list_offset_op *op =
        (struct node_list_offset_op *)((char *)q - offsetof(struct node_list_offset_op, query_));
    struct node_partition *p = op->partition;
    int64_t corrupt_offset = result == -KB_ECORRUPT ? q->found.offset : -1;
    op->pending_ = false;
    node_disk_wait_end(&op->disk_wait_);
    if (result < 0)
        op->error = KW_KAFKA_STORAGE_ERROR;
    else
        take_found(op, &q->found);
    if (result < 0 || !search_remote(op))
        op->done(op);
    /* The client's retry succeeds once the batch is repaired (rule 10.4). */
    if (corrupt_offset >= 0 && p->state == NODE_PARTITION_OPEN)
        node_upkeep_hooks(p)->read_ended(p, &(struct log_read){.offset = corrupt_offset}, result);
}

static void give_up(struct node_disk_wait *w)
{
    struct node_list_offset_op *op =
        (struct node_list_offset_op *)((char *)w -
                                       offsetof(struct node_list_offset_op, disk_wait_));
    log_time_cancel(&op->query_);
    on_time_found(&op->query_, -KB_ETIMEDOUT);
}

/* -1 if this partition has no such offset. */
static int64_t find_boundary(const struct node_partition *p, int64_t which)
{
    int64_t remote_end = node_partition_remote_end(p);
    switch (which) {
    case NODE_OFFSET_EARLIEST:
        return node_partition_log_start(p);
    case NODE_OFFSET_EARLIEST_LOCAL:
        return node_partition_local_start(p);
    case NODE_OFFSET_LATEST_TIERED:
        return remote_end >= 0 ? remote_end - 1 : -1;
    default:
        KB_ASSERT(which == NODE_OFFSET_EARLIEST_PENDING_UPLOAD);
        if (remote_end >= 0)
            return remote_end;
        return node_partition_is_tiered(p) ? node_partition_log_start(p) : -1;
    }
}

/* Returns true if the log must be searched up to *ret_end. */
static bool answer_from_memory(struct node_list_offset_op *op, int64_t bound, int64_t *ret_end)
{
    const struct node_partition *p = op->partition;
    op->error = check_replica(op);
    if (op->error != KW_NONE)
        return false;
    if (op->timestamp == NODE_OFFSET_EARLIEST || op->timestamp <= NODE_OFFSET_EARLIEST_LOCAL) {
        int64_t last = op->timestamp == NODE_OFFSET_LATEST_TIERED ? bound - 1 : bound;
        op->offset = find_boundary(p, op->timestamp);
        if (op->offset > last)
            op->offset = last;
        op->leader_epoch = op->offset >= 0 ? node_partition_epoch_at(p, op->offset) : -1;
        return false;
    }
    op->error = find_end(op, ret_end);
    if (*ret_end > bound)
        *ret_end = bound;
    if (op->error == KW_NONE && op->timestamp != NODE_OFFSET_LATEST)
        return true;
    op->leader_epoch = rep_leader_epoch(p->rep);
    if (op->error != KW_NONE)
        return false;
    int64_t due_end = node_gate_due_end(op->partition);
    op->offset = *ret_end;
    op->waiting = due_end < op->offset ? op->offset - due_end : 0;
    return false;
}

/* As if the log ended at bound. */
static void look_up(struct node_list_offset_op *op, int64_t bound)
{
    int64_t end = -1;
    if (!answer_from_memory(op, bound, &end)) {
        op->done(op);
        return;
    }
    op->query_ = (struct log_time_query){
        .timestamp = op->timestamp == NODE_OFFSET_MAX_TIMESTAMP ? LOG_TIME_MAX : op->timestamp,
        .bound_offset = end,
        .from_offset = op->from_offset,
        .append_times = op->append_times,
        .done = on_time_found,
    };
    op->pending_ = true;
    node_disk_wait_begin(op->partition, &op->disk_wait_, give_up);
    log_offset_for_time(op->partition->log, &op->query_);
}

/* The tracked due end lags, after a restart by the whole log. A consumer that started there would
 * get old records, so a lookup searches for itself. */
struct node_due_search {
    struct node_list_offset_op op; /* first */
    struct node_list_offset_op *parent;
    int64_t end;
};

static void on_due_found(struct node_list_offset_op *found)
{
    struct node_due_search *s = (struct node_due_search *)found;
    struct node_list_offset_op *op = s->parent;
    int64_t end = found->offset >= 0 && found->offset < s->end ? found->offset : s->end;
    op->error = found->error != KW_NONE ? found->error : check_replica(op);
    op->due_search_ = kb_free(s);
    if (op->error != KW_NONE) {
        op->done(op);
        return;
    }
    int64_t tracked = node_gate_due_end(op->partition);
    look_up(op, end > tracked ? end : tracked);
}

void node_list_offset(struct node_list_offset_op *op)
{
    struct node_partition *p = op->partition;
    KB_ASSERT(op->timestamp >= NODE_OFFSET_EARLIEST_PENDING_UPLOAD);
    op->offset = op->found_timestamp = op->leader_epoch = -1;
    if (!op->only_due || op->timestamp == NODE_OFFSET_EARLIEST || check_replica(op) != KW_NONE ||
        node_gate_due_end(p) >= rep_hw(p->rep) || KB_MUTANT("delay-lists-high-watermark")) {
        look_up(op, INT64_MAX);
        return;
    }
    struct node_due_search *s = op->due_search_ = kb_new(struct node_due_search);
    s->parent = op;
    s->end = node_gate_plan_search(p, &s->op);
    s->op.timeout_ms = op->timeout_ms;
    s->op.done = on_due_found;
    node_list_offset(&s->op);
}

void node_list_offset_cancel(struct node_list_offset_op *op)
{
    if (op->due_search_ != NULL)
        node_list_offset_cancel(&op->due_search_->op);
    op->due_search_ = kb_free(op->due_search_);
    if (op->pending_) {
        log_time_cancel(&op->query_);
        node_disk_wait_end(&op->disk_wait_);
    }
    if (op->search_.running_ != NULL)
        op->remote_->cancel_search(&op->search_);
    op->pending_ = false;
}
