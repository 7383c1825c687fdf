/* ListOffsets: ends, starts and lookups by time, of partitions led here. With the debugging
 * replica id it describes the whole log of any replica, also beyond the high watermark. */
#include "broker/api/access/access.h"
#include "broker/api/item_loop.h"
#include "broker/api/leader_wait.h"
#include "broker/api/waiting_records.h"
#include "proto/base/map.h"
#include "broker/node/partition/offsets.h"

struct list_op;

struct list_item {
    struct node_list_offset_op lookup;
    struct list_op *op;
    struct kw_str topic;
    const struct kw_list_offsets_request_partition *request;
    struct kw_list_offsets_response_partition *answer;
};

struct list_op {
    struct api_item_loop loop; /* first */
    const struct kw_list_offsets_request *req;
    struct api_leader_wait leaders;
    struct kw_list_offsets_response resp;
    struct list_item *items;
};

static void cancel_item(struct api_item_loop *loop, size_t index)
{
    node_list_offset_cancel(&((struct list_op *)loop)->items[index].lookup);
}

static void on_found(struct node_list_offset_op *lookup)
{
    struct list_item *it = (struct list_item *)lookup;
    int16_t version = it->op->loop.rq->header.api_version;
    bool too_old = lookup->error == KW_OFFSET_NOT_AVAILABLE && version < 5;
    it->answer->error_code = (int16_t)(too_old ? KW_LEADER_NOT_AVAILABLE : lookup->error);
    it->answer->timestamp = lookup->found_timestamp;
    it->answer->offset = lookup->offset;
    it->answer->leader_epoch = version >= 4 ? lookup->leader_epoch : -1;
    it->answer->waiting = it->op->req->include_waiting ? lookup->waiting : 0;
    api_item_loop_done(&it->op->loop);
}

static bool timestamp_known(int64_t timestamp, int16_t version)
{
    switch (timestamp) {
    case NODE_OFFSET_LATEST:
    case NODE_OFFSET_EARLIEST:
        return true;
    case NODE_OFFSET_MAX_TIMESTAMP:
        return version >= 7;
    case NODE_OFFSET_EARLIEST_LOCAL:
        return version >= 8;
    case NODE_OFFSET_LATEST_TIERED:
        return version >= 9;
    case NODE_OFFSET_EARLIEST_PENDING_UPLOAD:
        return version >= 11;
    default:
        return timestamp >= 0;
    }
}

static bool is_consumer(const struct list_op *op)
{
    return op->req->replica_id != API_DEBUGGING_REPLICA_ID && !op->req->include_waiting &&
           !api_reads_waiting_records(op->loop.rq->header.client_id);
}

static enum kw_error start_item(struct list_item *it, const struct meta_topic *t,
                                const struct kw_list_offsets_request_partition *q)
{
    struct node_request *rq = it->op->loop.rq;
    if (!timestamp_known(q->timestamp, rq->header.api_version))
        return KW_UNSUPPORTED_VERSION;
    if (meta_topic_partition(t, q->partition_index) == NULL)
        return api_no_partition(rq->node);
    struct node_partition *p = node_partition_find(rq->node, &t->id, q->partition_index);
    if (p == NULL)
        return api_no_replica(rq->node, t, q->partition_index);
    it->lookup = (struct node_list_offset_op){
        .partition = p,
        .timestamp = q->timestamp,
        .current_leader_epoch = q->current_leader_epoch,
        .read_committed = it->op->req->isolation_level == 1,
        .only_due = is_consumer(it->op),
        .whole_log = it->op->req->replica_id == API_DEBUGGING_REPLICA_ID,
        .timeout_ms = it->op->req->timeout_ms > 0 ? (uint32_t)it->op->req->timeout_ms : 0,
        .done = on_found,
    };
    it->op->loop.pending++;
    node_list_offset(&it->lookup);
    return KW_NONE;
}

/* The same for all mentions of a partition. An unknown one is matched only within its entry. */
static uint64_t key_of(const struct meta_topic *t, int32_t entry, int32_t index)
{
    const struct meta_partition *p = meta_topic_partition(t, index);
    return p != NULL ? (uint64_t)(uintptr_t)p
                     : UINT64_C(1) << 63 | (uint64_t)entry << 32 | (uint32_t)index;
}

static bool prepare(struct list_op *op, const struct kw_list_offsets_request *req)
{
    struct node_request *rq = op->loop.rq;
    size_t total = 0;
    for (int32_t i = 0; i < req->topics_count; i++)
        total += (size_t)req->topics[i].partitions_count;
    op->items = api_new_array(rq, struct list_item, total);
    op->resp.topics = api_new_array(rq, struct kw_list_offsets_response_topic, req->topics_count);
    if (op->items == NULL || op->resp.topics == NULL)
        return false;
    op->resp.topics_count = req->topics_count;
    for (int32_t i = 0; i < req->topics_count; i++) {
        struct kw_list_offsets_response_topic *t = &op->resp.topics[i];
        int32_t count = req->topics[i].partitions_count;
        t->name = req->topics[i].name;
        t->partitions = api_new_array(rq, struct kw_list_offsets_response_partition, count);
        if (t->partitions == NULL)
            return false;
    }
    return true;
}

static void run_item(struct api_item_loop *loop, size_t index)
{
    struct list_item *it = &((struct list_op *)loop)->items[index];
    if (it->answer->error_code != KW_NONE)
        return;
    enum kw_error error = start_item(it, api_topic(loop->rq, it->topic, NULL), it->request);
    if (error != KW_NONE) /* otherwise on_found sets it */
        it->answer->error_code = (int16_t)error;
}

static void serve(void *arg)
{
    struct list_op *op = arg;
    struct node_request *rq = op->loop.rq;
    const struct kw_list_offsets_request *req = op->req;
    struct kb_map named = {0};
    for (int32_t i = 0; i < req->topics_count; i++) {
        const struct meta_topic *t = api_topic(rq, req->topics[i].name, NULL);
        bool allowed = node_authorize(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, req->topics[i].name);
        struct kw_list_offsets_response_topic *w = &op->resp.topics[i];
        for (int32_t k = 0; k < req->topics[i].partitions_count; k++) {
            const struct kw_list_offsets_request_partition *q = &req->topics[i].partitions[k];
            uint64_t key = key_of(t, i, q->partition_index);
            struct list_item *it = allowed ? kb_map_get(&named, key) : NULL;
            if (it != NULL) { /* the response lists it once */
                it->answer->error_code = KW_INVALID_REQUEST;
                continue;
            }
            it = &op->items[op->loop.count++];
            it->op = op;
            it->answer = &w->partitions[w->partitions_count++];
            it->topic = req->topics[i].name;
            it->request = q;
            kw_list_offsets_response_partition_init(it->answer);
            it->answer->partition_index = q->partition_index;
            it->answer->error_code = allowed ? KW_NONE : KW_TOPIC_AUTHORIZATION_FAILED;
            (void)kb_map_put(&named, key, it);
        }
    }
    kb_map_release(&named);
    api_item_loop_run(&op->loop);
}

void api_list_offsets(struct node_request *rq)
{
    const struct kw_list_offsets_request *req = rq->message;
    struct list_op *op = kb_arena_new(&rq->arena, struct list_op);
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->loop = (struct api_item_loop){
        .rq = rq, .start = run_item, .cancel = cancel_item, .response = &op->resp};
    kw_list_offsets_response_init(&op->resp);
    if (!prepare(op, req)) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->req = req;
    api_leader_wait_init(&op->leaders, rq);
    op->leaders.from_follower = req->replica_id == API_DEBUGGING_REPLICA_ID;
    for (int32_t i = 0; i < req->topics_count; i++) {
        struct api_partition_ref ref = {.topic = req->topics[i].name};
        for (int32_t k = 0; k < req->topics[i].partitions_count; k++) {
            ref.index = req->topics[i].partitions[k].partition_index;
            api_leader_wait_add(&op->leaders, ref);
        }
    }
    api_leader_wait_run(&op->leaders, req->timeout_ms, serve, op);
}
