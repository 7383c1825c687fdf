/* Batches wait for their verification in a queue per producer. They cannot wait in the partition's
 * append queue, because the marker that the coordinator needs first would be stuck behind them.
 *
 * The append queue keeps its order. So a verification holds for a batch that enters it before the
 * producer's next marker does. */
#include "broker/node/partition/private.h"
#include "proto/base/mutant.h"

/* The producer's state once the markers in the append queue are in the log. */
static struct log_producer_info producer_state(const struct node_partition *p, int64_t id)
{
    struct log_producer_info state = {.epoch = -1, .coordinator_epoch = -1, .txn_first_offset = -1};
    const struct node_append_op *op = NULL;
    struct log_producer_batch marker;
    (void)log_producers_get(log_producers(p->log), id, &state);
    TAILQ_FOREACH(op, &p->retry_waits, waits_)
    {
        if (!node_append_is_marker(op, &marker) || marker.producer_id != id)
            continue;
        state.txn_first_offset = -1;
        if (marker.producer_epoch > state.epoch)
            state.epoch = marker.producer_epoch;
        if (marker.coordinator_epoch > state.coordinator_epoch)
            state.coordinator_epoch = marker.coordinator_epoch;
    }
    return state;
}

/* False: only the coordinator knows. */
static bool decide_locally(const struct node_verify_op *op, enum kw_error *ret)
{
    const struct node_partition *p = op->partition;
    if (p->state != NODE_PARTITION_OPEN || !rep_is_leader(p->rep) || p->node->freeing) {
        *ret = KW_NOT_LEADER_OR_FOLLOWER;
        return true;
    }
    struct log_producer_info state = producer_state(p, op->producer_id);
    if (op->producer_id < 0 || op->transactional_id.size == 0 ||
        op->transactional_id.size > INT16_MAX)
        *ret = KW_INVALID_PRODUCER_ID_MAPPING;
    else if (op->producer_epoch < state.epoch)
        *ret = KW_INVALID_PRODUCER_EPOCH;
    else if ((op->producer_epoch == state.epoch && state.txn_first_offset >= 0) ||
             KB_MUTANT("txn-write-unverified"))
        *ret = KW_NONE;
    else
        return false;
    return true;
}

static void ask_coordinator(struct node_verification *v, struct node_verify_op *op)
{
    (void)kb_free((void *)v->transactional_id.data);
    v->transactional_id.size = op->transactional_id.size;
    v->transactional_id.data = kb_memdup(op->transactional_id.data,
                                         (size_t)op->transactional_id.size);
    v->producer_epoch = op->producer_epoch;
    v->add = op->add;
    v->outdated_ = false;
    op->asked_ = true;
    v->partition->node->replicas->handler->verify(v);
}

void node_verify(struct node_verify_op *op)
{
    struct node_partition *p = op->partition;
    struct node_verification *v = kb_map_get(&p->verifications, (uint64_t)op->producer_id);
    enum kw_error error = KW_NONE;
    op->waits_for_ = NULL;
    op->asked_ = false;
    if (v == NULL && decide_locally(op, &error)) {
        op->done(op, error);
        return;
    }
    if (v == NULL) {
        v = kb_new(struct node_verification);
        v->partition = p;
        node_partition_touch(p);
        v->producer_id = op->producer_id;
        TAILQ_INIT(&v->ops_);
        (void)kb_map_put(&p->verifications, (uint64_t)op->producer_id, v);
        ask_coordinator(v, op);
    }
    op->waits_for_ = v;
    TAILQ_INSERT_TAIL(&v->ops_, op, entries_);
}

void node_verify_cancel(struct node_verify_op *op)
{
    if (op->waits_for_ != NULL)
        TAILQ_REMOVE(&op->waits_for_->ops_, op, entries_);
    op->waits_for_ = NULL;
}

static void finish(struct node_verify_op *op, enum kw_error error)
{
    node_verify_cancel(op);
    op->done(op, error);
}

/* A verdict is only for the operation that asked: later ones may belong to another transaction. */
static bool applies(const struct node_verification *v, const struct node_verify_op *op,
                    enum kw_error error)
{
    if (error == KW_COORDINATOR_NOT_AVAILABLE)
        return true;
    return op->asked_ &&
           (error != KW_NONE || !v->outdated_ || KB_MUTANT("txn-verification-outlives-marker"));
}

void node_verification_done(struct node_verification *v, enum kw_error error,
                            int32_t coordinator_epoch)
{
    struct node_verify_op *op = NULL;
    if (error == KW_NONE && v->partition != NULL &&
        coordinator_epoch < producer_state(v->partition, v->producer_id).coordinator_epoch)
        error = KW_COORDINATOR_NOT_AVAILABLE; /* deposed: its successor has written a marker */
    while (v->partition != NULL && (op = TAILQ_FIRST(&v->ops_)) != NULL) {
        enum kw_error result = error;
        if (!decide_locally(op, &result) && !applies(v, op, error)) {
            ask_coordinator(v, op);
            return;
        }
        finish(op, result);
    }
    if (v->partition != NULL)
        (void)kb_map_remove(&v->partition->verifications, (uint64_t)v->producer_id);
    (void)kb_free((void *)v->transactional_id.data);
    (void)kb_free(v);
}

void node_verify_note_marker(struct node_partition *p, const struct log_producer_batch *marker,
                             bool v2)
{
    struct node_verification *v = kb_map_get(&p->verifications, (uint64_t)marker->producer_id);
    /* A marker of protocol 2 ends the transaction of the epoch before its own. */
    if (v != NULL && (!v2 || marker->producer_epoch > v->producer_epoch))
        v->outdated_ = true;
}

void node_verify_fail_all(struct node_partition *p)
{
    struct kb_map all = p->verifications;
    struct node_verification *v = NULL;
    size_t cursor = 0;
    p->verifications = (struct kb_map){0};
    while ((v = kb_map_next(&all, &cursor, NULL)) != NULL) {
        v->partition = NULL;
        while (!TAILQ_EMPTY(&v->ops_))
            finish(TAILQ_FIRST(&v->ops_), KW_NOT_LEADER_OR_FOLLOWER);
    }
    kb_map_release(&all);
}
