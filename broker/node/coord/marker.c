#include "broker/node/coord/marker.h"

#include "broker/node/base/defaults.h"
#include "broker/node/coord/private.h"

enum { COMMIT_TIMEOUT_MS = 30000 };

static void on_appended(struct node_append_op *append)
{
    struct coord_marker_op *op =
        (struct coord_marker_op *)((char *)append - offsetof(struct coord_marker_op, append_));
    /* The transaction began before a reversal, and the new source has ended it (rule 14.31). */
    op->error = append->error == KW_POLICY_VIOLATION ? KW_NONE : append->error;
    op->done(op);
}

static enum kw_error check_shard(const struct coord_marker_op *op)
{
    const struct coord_shard *s = node_partition_shard(op->partition);
    const struct log_producer_batch marker = {
        .producer_id = op->producer_id,
        .producer_epoch = op->producer_epoch,
        .control = true,
        .marker = op->commit ? LOG_MARKER_COMMIT : LOG_MARKER_ABORT,
        .coordinator_epoch = op->coordinator_epoch,
    };
    if (s == NULL || !node_partition_is_open(op->partition))
        return KW_NOT_LEADER_OR_FOLLOWER;
    if (coord_machine(s) == NULL)
        return KW_COORDINATOR_LOAD_IN_PROGRESS;
    if (!coord_is_writable(s))
        return KW_NOT_ENOUGH_REPLICAS;
    return coord_commit_check(s, &marker, op->epoch_bumped);
}

static struct kb_block *new_marker(const struct coord_marker_op *op)
{
    struct node *n = node_partition_node(op->partition);
    struct meta_log_config config;
    int64_t now_ms = node_wall_ms(n);
    struct kb_block *block = kw_batch_new_marker(op->commit ? KW_CONTROL_COMMIT : KW_CONTROL_ABORT,
                                                 op->coordinator_epoch, op->producer_id,
                                                 op->producer_epoch, now_ms);
    node_topic_log_config(n, node_partition_topic_id(op->partition), &config);
    /* With an append time, a marker would have to wait for a delivery delay (rule 10.8). */
    if (config.timestamp_type == META_LOG_APPEND_TIME && config.delivery_delay_ms == 0)
        kw_batch_set_max_timestamp(block->data, block->size, true, now_ms);
    return block;
}

void coord_marker_append(struct coord_marker_op *op)
{
    struct node_partition *p = op->partition;
    const struct coord_type *type = coord_type_of_topic(node_partition_node(p),
                                                        node_partition_topic(p));
    bool replayed = type != NULL && type->replay_marker != NULL;
    op->batch_ = NULL;
    op->error = replayed ? check_shard(op) : KW_NONE;
    if (op->error != KW_NONE) {
        op->done(op);
        return;
    }
    struct kb_block *block = new_marker(op);
    if (replayed) {
        coord_shard_submit_marker(node_partition_shard(p), op, block);
    } else {
        op->append_ = (struct node_append_op){
            .partition = p,
            .block = block,
            .size = block->size,
            .acks = -1,
            .timeout_ms = COMMIT_TIMEOUT_MS,
            .internal = true,
            .transaction_v2 = op->epoch_bumped,
            .done = on_appended,
        };
        node_append(&op->append_);
    }
    (void)kb_block_unref(block);
}

void coord_marker_cancel(struct coord_marker_op *op)
{
    if (op->batch_ != NULL)
        coord_commit_detach_marker(op->batch_);
    else
        node_append_cancel(&op->append_);
}
