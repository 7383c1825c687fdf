/* WriteTxnMarkers, with which an administrator aborts a hanging transaction (KIP-664). Coordinators
 * use a peer message instead. */
#include "broker/api/access/access.h"
#include "broker/api/txn/transactions.h"
#include "broker/node/coord/marker.h"
#include "broker/node/txn/txn.h"
#include "coordinator/metadata/policy.h"

struct item {
    struct coord_marker_op marker; /* first */
    struct markers_op *op;
    struct kw_str topic;
    struct kw_write_txn_markers_response_partition *result;
    bool pending;
    TAILQ_ENTRY(item) entries;
};

struct markers_op {
    struct node_request *rq;
    struct kw_write_txn_markers_response resp;
    TAILQ_HEAD(, item) items;
    struct item *next; /* to be started */
    size_t pending;    /* appends, plus one until all are started */
};

static void count_down(struct markers_op *op)
{
    if (--op->pending == 0)
        node_request_respond(op->rq, &op->resp);
}

static void on_appended(struct coord_marker_op *marker)
{
    struct item *it = (struct item *)marker;
    it->pending = false;
    it->result->error_code = (int16_t)marker->error;
    count_down(it->op);
}

static void cancel(struct node_request *rq)
{
    struct markers_op *op = rq->op;
    struct item *it = NULL;
    TAILQ_FOREACH(it, &op->items, entries)
    {
        if (it->pending)
            coord_marker_cancel(&it->marker);
    }
}

static enum kw_error find_partition(struct node_request *rq, struct item *it)
{
    struct node *n = rq->node;
    const struct meta_topic *t = api_topic(rq, it->topic, NULL);
    if (!node_allows_cluster(rq, KW_ACL_CLUSTER_ACTION) &&
        !node_authorize_cluster(rq, KW_ACL_ALTER))
        return KW_CLUSTER_AUTHORIZATION_FAILED;
    if (it->marker.producer_id < 0 || it->marker.producer_epoch < 0)
        return KW_INVALID_REQUEST;
    if (meta_topic_partition(t, it->result->partition_index) == NULL)
        return api_no_partition(n);
    if (kw_str_is(it->topic, NODE_TRANSACTIONS_TOPIC))
        return KW_INVALID_TOPIC_EXCEPTION;
    enum kw_error refusal = meta_topic_permits(n->image, t, META_OP_BROKER_APPEND).error;
    if (refusal != KW_NONE)
        return refusal;
    it->marker.partition = node_partition_find(n, &t->id, it->result->partition_index);
    return it->marker.partition != NULL ? KW_NONE
                                        : api_no_replica(n, t, it->result->partition_index);
}

static void run_slice(struct node_request *rq)
{
    struct markers_op *op = rq->op;
    for (int i = 0; i < NODE_SLICE_ITEMS && op->next != NULL; i++) {
        struct item *it = op->next;
        op->next = TAILQ_NEXT(it, entries);
        it->result->error_code = (int16_t)find_partition(rq, it);
        if (it->result->error_code != KW_NONE)
            continue;
        node_audit(rq, "write_txn_marker", "topic=%.*s partition=%d producer_id=%lld result=%s",
                   it->topic.size, it->topic.data, it->result->partition_index,
                   (long long)it->marker.producer_id, it->marker.commit ? "commit" : "abort");
        it->pending = true;
        op->pending++;
        coord_marker_append(&it->marker);
    }
    if (op->next != NULL)
        node_request_yield(rq, run_slice);
    else
        count_down(op);
}

static void add_topic(struct markers_op *op, const struct kw_write_txn_markers_request_marker *m,
                      const struct kw_write_txn_markers_request_topic *t,
                      struct kw_write_txn_markers_response_topic *ret)
{
    struct item *items = api_new_array(op->rq, struct item, t->partition_indexes_count);
    ret->name = t->name;
    ret->partitions_count = t->partition_indexes_count;
    ret->partitions = api_new_array(op->rq, struct kw_write_txn_markers_response_partition,
                                    ret->partitions_count);
    for (int32_t i = 0; !op->rq->arena.failed && i < ret->partitions_count; i++) {
        ret->partitions[i].partition_index = t->partition_indexes[i];
        items[i] = (struct item){.marker = {.producer_id = m->producer_id,
                                            .producer_epoch = m->producer_epoch,
                                            .coordinator_epoch = m->coordinator_epoch,
                                            .commit = m->transaction_result,
                                            .epoch_bumped = m->transaction_version >= 2,
                                            .done = on_appended},
                                 .op = op,
                                 .topic = t->name,
                                 .result = &ret->partitions[i]};
        TAILQ_INSERT_TAIL(&op->items, &items[i], entries);
    }
}

static bool prepare(struct markers_op *op, const struct kw_write_txn_markers_request *req)
{
    struct node_request *rq = op->rq;
    op->resp.markers_count = req->markers_count;
    op->resp.markers = api_new_array(rq, struct kw_write_txn_markers_response_marker,
                                     req->markers_count);
    for (int32_t i = 0; !rq->arena.failed && i < req->markers_count; i++) {
        const struct kw_write_txn_markers_request_marker *m = &req->markers[i];
        struct kw_write_txn_markers_response_marker *result = &op->resp.markers[i];
        result->producer_id = m->producer_id;
        result->topics_count = m->topics_count;
        result->topics = api_new_array(rq, struct kw_write_txn_markers_response_topic,
                                       m->topics_count);
        for (int32_t k = 0; !rq->arena.failed && k < m->topics_count; k++)
            add_topic(op, m, &m->topics[k], &result->topics[k]);
    }
    return !rq->arena.failed;
}

void api_write_txn_markers(struct node_request *rq)
{
    const struct kw_write_txn_markers_request *req = rq->message;
    struct markers_op *op = kb_arena_new(&rq->arena, struct markers_op);
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->rq = rq;
    TAILQ_INIT(&op->items);
    if (!prepare(op, req)) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->next = TAILQ_FIRST(&op->items);
    op->pending = 1;
    node_request_attach(rq, op, cancel);
    run_slice(rq);
}
