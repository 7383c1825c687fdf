/* DeleteRecords and OffsetForLeaderEpoch, of partitions led here. */
#include "broker/api/access/access.h"
#include "broker/api/item_loop.h"
#include "broker/api/leader_wait.h"
#include "broker/node/base/defaults.h"
#include "broker/node/partition/partition.h"
#include "broker/node/partition/remote.h"
#include "coordinator/metadata/policy.h"

/* ---- OffsetForLeaderEpoch
 * ------------------------------------------------------------------------------- */

static void epoch_one(struct node_request *rq, const struct meta_topic *t, bool allowed,
                      const struct kw_offset_for_leader_epoch_request_partition *q,
                      struct kw_offset_for_leader_epoch_response_partition *w)
{
    kw_offset_for_leader_epoch_response_partition_init(w);
    w->partition = q->partition;
    if (!allowed) {
        w->error_code = KW_TOPIC_AUTHORIZATION_FAILED;
        return;
    }
    if (meta_topic_partition(t, q->partition) == NULL) {
        w->error_code = (int16_t)api_no_partition(rq->node);
        return;
    }
    struct node_partition *p = node_partition_find(rq->node, &t->id, q->partition);
    enum kw_error error = p == NULL ? api_no_replica(rq->node, t, q->partition)
                                    : node_partition_check_leader(p, q->current_leader_epoch);
    w->error_code = (int16_t)error;
    if (error != KW_NONE)
        return;
    struct log_epoch_end e = node_partition_epoch_end(p, q->leader_epoch);
    w->leader_epoch = e.epoch;
    w->end_offset = e.end_offset;
}

struct epoch_op {
    struct node_request *rq;
    struct api_leader_wait leaders;
};

static void epoch_serve(void *arg)
{
    const struct epoch_op *op = arg;
    struct node_request *rq = op->rq;
    const struct kw_offset_for_leader_epoch_request *req = rq->message;
    struct kw_offset_for_leader_epoch_response resp;
    kw_offset_for_leader_epoch_response_init(&resp);
    resp.topics = api_new_array(rq, struct kw_offset_for_leader_epoch_response_topic,
                                req->topics_count);
    for (int32_t i = 0; i < req->topics_count; i++) {
        const struct meta_topic *t = api_topic(rq, req->topics[i].topic, NULL);
        bool allowed = node_allows_cluster(rq, KW_ACL_CLUSTER_ACTION) ||
                       node_authorize(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, req->topics[i].topic);
        int32_t count = req->topics[i].partitions_count;
        struct kw_offset_for_leader_epoch_response_partition *list =
            resp.topics == NULL
                ? NULL
                : api_new_array(rq, struct kw_offset_for_leader_epoch_response_partition, count);
        if (list == NULL) {
            node_request_reject_no_memory(rq);
            return;
        }
        for (int32_t k = 0; k < count; k++)
            epoch_one(rq, t, allowed, &req->topics[i].partitions[k], &list[k]);
        resp.topics[i].topic = req->topics[i].topic;
        resp.topics[i].partitions = list;
        resp.topics[i].partitions_count = count;
        resp.topics_count++;
    }
    node_request_respond(rq, &resp);
}

void api_offset_for_leader_epoch(struct node_request *rq)
{
    struct epoch_op *op = kb_arena_new(&rq->arena, struct epoch_op);
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    const struct kw_offset_for_leader_epoch_request *req = rq->message;
    op->rq = rq;
    api_leader_wait_init(&op->leaders, rq);
    for (int32_t i = 0; i < req->topics_count; i++) {
        struct api_partition_ref ref = {.topic = req->topics[i].topic};
        for (int32_t k = 0; k < req->topics[i].partitions_count; k++) {
            ref.index = req->topics[i].partitions[k].partition;
            api_leader_wait_add(&op->leaders, ref);
        }
    }
    api_leader_wait_run(&op->leaders, 0, epoch_serve, op);
}

/* ---- DeleteRecords
 * ------------------------------------------------------------------------------------------ */

/* Kafka's leader deletes at once, so a request's timeout limits only the wait for followers. */
enum { OWN_DISK_WAIT_MS = 10000 };

struct delete_op;
struct delete_item {
    struct node_delete_op del;
    struct delete_op *op;
    struct kw_str topic;
    const struct kw_delete_records_request_partition *request;
    struct kw_delete_records_response_partition *answer;
    bool pending;
};
struct delete_op {
    struct api_item_loop loop; /* first */
    const struct kw_delete_records_request *req;
    struct api_leader_wait leaders;
    struct kw_delete_records_response resp;
    struct delete_item *items;
};

static void cancel_item(struct api_item_loop *loop, size_t index)
{
    struct delete_item *it = &((struct delete_op *)loop)->items[index];
    if (it->pending)
        node_delete_cancel(&it->del);
}

static void on_deleted(struct node_delete_op *del)
{
    struct delete_item *it = (struct delete_item *)del;
    it->pending = false;
    it->answer->error_code = (int16_t)del->error;
    it->answer->low_watermark = del->low_watermark;
    api_item_loop_done(&it->op->loop);
}

static enum kw_error delete_one(struct delete_item *it, const struct meta_topic *t,
                                const struct kw_delete_records_request_partition *q,
                                int32_t timeout_ms)
{
    struct node_request *rq = it->op->loop.rq;
    struct meta_log_config config;
    if (!node_authorize(rq, KW_ACL_DELETE, KW_ACL_TOPIC, it->topic))
        return KW_TOPIC_AUTHORIZATION_FAILED;
    if (meta_topic_partition(t, q->partition_index) == NULL)
        return api_no_partition(rq->node);
    enum kw_error refusal = meta_topic_permits(rq->node->image, t, META_OP_DELETE_RECORDS).error;
    if (refusal != KW_NONE)
        return refusal;
    struct node_partition *p = node_partition_find(rq->node, &t->id, q->partition_index);
    if (p == NULL)
        return api_no_replica(rq->node, t, q->partition_index);
    if (meta_topic_partition(t, q->partition_index)->leader != rq->node->config.node_id)
        return KW_NOT_LEADER_OR_FOLLOWER;
    node_topic_log_config(rq->node, &t->id, &config);
    if (!config.cleanup_delete && config.cleanup_compact)
        return KW_POLICY_VIOLATION;
    if (q->offset < -1)
        return KW_OFFSET_OUT_OF_RANGE;
    it->del.partition = p;
    it->del.offset = q->offset;
    it->del.timeout_ms = api_time_left_ms(rq, timeout_ms);
    if (meta_topic_partition(t, q->partition_index)->isr_count == 1 &&
        it->del.timeout_ms < OWN_DISK_WAIT_MS)
        it->del.timeout_ms = OWN_DISK_WAIT_MS;
    it->del.done = on_deleted;
    it->pending = true;
    it->op->loop.pending++;
    node_audit(rq, "delete_records", "topic=%s partition=%d offset=%lld", t->name,
               node_partition_index(p), (long long)q->offset);
    node_delete_records(&it->del);
    return (enum kw_error)it->answer->error_code;
}

static bool delete_prepare(struct delete_op *op, const struct kw_delete_records_request *req)
{
    struct node_request *rq = op->loop.rq;
    size_t total = 0;
    for (int32_t i = 0; i < req->topics_count; i++)
        total += (size_t)req->topics[i].partitions_count;
    op->items = api_new_array(rq, struct delete_item, total);
    op->resp.topics = api_new_array(rq, struct kw_delete_records_response_topic, req->topics_count);
    if (op->items == NULL || op->resp.topics == NULL)
        return false;
    op->resp.topics_count = req->topics_count;
    for (int32_t i = 0; i < req->topics_count; i++) {
        struct kw_delete_records_response_topic *w = &op->resp.topics[i];
        int32_t count = req->topics[i].partitions_count;
        w->name = req->topics[i].name;
        w->partitions = api_new_array(rq, struct kw_delete_records_response_partition, count);
        if (w->partitions == NULL)
            return false;
        w->partitions_count = count;
        for (int32_t k = 0; k < count; k++) {
            w->partitions[k].partition_index = req->topics[i].partitions[k].partition_index;
            w->partitions[k].low_watermark = -1;
        }
    }
    return true;
}

static void run_item(struct api_item_loop *loop, size_t index)
{
    struct delete_op *op = (struct delete_op *)loop;
    struct delete_item *it = &op->items[index];
    it->answer->error_code = (int16_t)delete_one(it, api_topic(loop->rq, it->topic, NULL),
                                                 it->request, op->req->timeout_ms);
}

static void delete_serve(void *arg)
{
    struct delete_op *op = arg;
    const struct kw_delete_records_request *req = op->req;
    for (int32_t i = 0; i < req->topics_count; i++) {
        for (int32_t k = 0; k < req->topics[i].partitions_count; k++) {
            struct delete_item *it = &op->items[op->loop.count++];
            it->op = op;
            it->answer = &op->resp.topics[i].partitions[k];
            it->topic = req->topics[i].name;
            it->request = &req->topics[i].partitions[k];
        }
    }
    api_item_loop_run(&op->loop);
}

void api_delete_records(struct node_request *rq)
{
    const struct kw_delete_records_request *req = rq->message;
    struct delete_op *op = kb_arena_new(&rq->arena, struct delete_op);
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->loop = (struct api_item_loop){
        .rq = rq, .start = run_item, .cancel = cancel_item, .response = &op->resp};
    kw_delete_records_response_init(&op->resp);
    if (!delete_prepare(op, req)) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->req = req;
    api_leader_wait_init(&op->leaders, rq);
    for (int32_t i = 0; i < req->topics_count; i++) {
        struct api_partition_ref ref = {.topic = req->topics[i].name};
        for (int32_t k = 0; k < req->topics[i].partitions_count; k++) {
            ref.index = req->topics[i].partitions[k].partition_index;
            api_leader_wait_add(&op->leaders, ref);
        }
    }
    api_leader_wait_run(&op->leaders, req->timeout_ms, delete_serve, op);
}
