/* A partition's offsets and size, and the lookups of ListOffsets. */
#include "broker/node/partition/offsets.h"

#include <stddef.h>

#include "broker/node/base/state.h"
#include "broker/node/partition/repair.h"

struct node_offsets node_partition_offsets(const struct node_partition *p)
{
    KB_ASSERT(p->log != NULL);
    return (struct node_offsets){
        .log_start = rep_log_start(p->rep),
        .last_stable = p->state == NODE_PARTITION_OPEN ? node_partition_last_stable(p) : -1,
        .high_watermark = rep_hw(p->rep),
        .log_end = rep_log_end(p->rep),
        .leader_epoch = rep_leader_epoch(p->rep),
        .size_bytes = log_size_bytes(p->log),
    };
}

static enum kw_error check_replica(const struct node_list_offset_op *op)
{
    struct node_partition *p = op->partition;
    enum kw_error error = node_partition_check_leader(p, op->current_leader_epoch);
    if (op->whole_log && error == KW_NOT_LEADER_OR_FOLLOWER && p->state == NODE_PARTITION_OPEN &&
        rep_check_epoch(p->rep, op->current_leader_epoch, true) == REP_READ_OK)
        return KW_NONE;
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
    if (op->read_committed && node_repair_awaits_producers(p))
        return KW_OFFSET_NOT_AVAILABLE;
    enum rep_read_result r = rep_latest(p->rep, isolation, node_partition_last_stable(p), ret);
    if (r == REP_READ_OK)
        return KW_NONE;
    return r == REP_READ_NOT_AVAILABLE ? KW_OFFSET_NOT_AVAILABLE : KW_NOT_LEADER_OR_FOLLOWER;
}

static void on_time_found(struct log_time_query *q, int result)
{
    struct node_list_offset_op *op =
        (struct node_list_offset_op *)((char *)q - offsetof(struct node_list_offset_op, query_));
    op->pending_ = false;
    if (result < 0) {
        op->error = KW_KAFKA_STORAGE_ERROR;
    } else {
        op->found_timestamp = q->found.timestamp;
        op->offset = q->found.offset;
        if (q->found.offset >= 0)
            op->leader_epoch = q->found.leader_epoch;
    }
    op->done(op);
}

/* Returns true if the log must be searched up to *ret_end. */
static bool answer_from_memory(struct node_list_offset_op *op, int64_t *ret_end)
{
    const struct node_partition *p = op->partition;
    op->error = check_replica(op);
    if (op->error != KW_NONE || op->timestamp == NODE_OFFSET_LATEST_TIERED ||
        op->timestamp == NODE_OFFSET_EARLIEST_PENDING_UPLOAD)
        return false;
    if (op->timestamp == NODE_OFFSET_EARLIEST || op->timestamp == NODE_OFFSET_EARLIEST_LOCAL) {
        op->offset = rep_log_start(p->rep);
        op->leader_epoch = log_epoch_at(p->log, op->offset);
        return false;
    }
    op->error = find_end(op, ret_end);
    if (op->error == KW_NONE && op->timestamp != NODE_OFFSET_LATEST)
        return true;
    op->leader_epoch = rep_leader_epoch(p->rep);
    if (op->error == KW_NONE)
        op->offset = *ret_end;
    return false;
}

void node_list_offset(struct node_list_offset_op *op)
{
    int64_t end = -1;
    KB_ASSERT(op->timestamp >= NODE_OFFSET_EARLIEST_PENDING_UPLOAD);
    op->offset = op->found_timestamp = op->leader_epoch = -1;
    if (!answer_from_memory(op, &end)) {
        op->done(op);
        return;
    }
    op->query_ = (struct log_time_query){
        .timestamp = op->timestamp == NODE_OFFSET_MAX_TIMESTAMP ? LOG_TIME_MAX : op->timestamp,
        .bound_offset = end,
        .done = on_time_found,
    };
    op->pending_ = true;
    log_offset_for_time(op->partition->log, &op->query_);
}

void node_list_offset_cancel(struct node_list_offset_op *op)
{
    if (op->pending_)
        log_time_cancel(&op->query_);
    op->pending_ = false;
}
