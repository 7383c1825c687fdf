/* Produce: one batch per partition, appended by the node; answered when every partition is. A
 * request with many batches is handled in slices (rule 7.7). */
#include "broker/api/access/access.h"
#include "broker/api/leader_wait.h"
#include "coordinator/metadata/policy.h"
#include "proto/base/map.h"
#include "proto/kafka/batch_shape.h"
#include "broker/node/request/isolation.h"
#include "broker/node/request/usage.h"
#include "broker/node/partition/partition.h"

/* Work is counted as in struct node_validation. */
enum {
    SLICE_WORK = 4 << 20, /* about 10 ms */
    ITEM_WORK = SLICE_WORK / NODE_SLICE_ITEMS,
    NAME_SEARCH_WORK = 16, /* per partition that find_unlisted passes */
};

struct produce_op;

struct produce_item {
    struct node_append_op append;
    struct produce_op *op;
    const struct kw_produce_request_topic *topic;
    const struct kw_produce_request_partition *request;
    struct kw_produce_response_partition *answer;
    enum kw_error error; /* known before it was appended */
    bool pending;
    bool in_order;
};

struct produce_op {
    struct node_request *rq;
    const struct kw_produce_request *req;
    struct api_leader_wait leaders;
    struct node_sender sender;
    int16_t acks;
    struct kw_produce_response resp;
    struct produce_item *items;
    size_t count;
    size_t checked;
    size_t next; /* item to be appended */
    size_t pending;
    size_t in_order;
    uint64_t work_bytes;
    bool may_duplicate; /* it has a batch without a producer id */
    bool failed;
    bool started; /* all appends were asked for */
    bool waited;
    bool names_leader;
    bool transaction_denied;
};

static bool is_named(const struct produce_op *op, int32_t broker_id)
{
    for (size_t i = 0; i < op->count; i++) {
        if (op->items[i].answer->current_leader.leader_id == broker_id)
            return true;
    }
    return false;
}

static void add_endpoints(struct produce_op *op)
{
    struct node_request *rq = op->rq;
    struct kw_produce_response *resp = &op->resp;
    size_t count = meta_image_brokers_count(rq->node->image);
    resp->node_endpoints = api_new_array(rq, struct kw_produce_response_node_endpoint, count);
    for (size_t i = 0; resp->node_endpoints != NULL && i < count; i++) {
        const struct meta_broker *b = meta_image_broker_at(rq->node->image, i);
        const struct meta_endpoint *e = api_broker_endpoint(rq, b->id);
        if (e == NULL || !is_named(op, b->id))
            continue;
        struct kw_produce_response_node_endpoint *w =
            &resp->node_endpoints[resp->node_endpoints_count++];
        w->node_id = b->id;
        w->host = kw_str_of(e->host);
        w->port = e->port;
        w->rack = kw_str_of(b->rack);
    }
}

static void finish(struct produce_op *op)
{
    struct node_request *rq = op->rq;
    if (rq == NULL || !op->started)
        return;
    /* Not after a refused batch: its error is sent before more is appended. */
    if (op->in_order == op->count && !op->failed && (op->acks != 0 || op->pending > 0))
        node_request_admit_next(rq, op->work_bytes, op->may_duplicate);
    if (op->pending > 0)
        return;
    if (op->acks == 0) {
        if (op->failed)
            node_request_reject(rq, "a batch sent with acks=0 was refused");
        else
            node_request_done(rq);
        return;
    }
    if (op->names_leader)
        add_endpoints(op);
    node_request_respond(rq, &op->resp);
}

static void set_error(struct produce_op *op, struct kw_produce_response_partition *a,
                      enum kw_error error)
{
    a->error_code = (int16_t)error;
    a->base_offset = -1;
    if (error != KW_NONE)
        op->failed = true;
}

/* v10 and up: where the leader is now, if we know a newer one. */
static void add_leader(struct produce_item *it)
{
    struct node_request *rq = it->op->rq;
    if (rq->header.api_version < 10 || it->answer->error_code != KW_NOT_LEADER_OR_FOLLOWER)
        return;
    struct kw_str name = rq->header.api_version >= 13 ? kw_str_null() : it->topic->name;
    const struct meta_partition *m = meta_topic_partition(api_topic(rq, name, &it->topic->topic_id),
                                                          it->request->index);
    if (m == NULL || !api_may_hint_leader(rq->node, m))
        return;
    it->answer->current_leader.leader_id = m->leader;
    it->answer->current_leader.leader_epoch = m->leader_epoch;
    it->op->names_leader = true;
}

/* Kafka omits it from the errors that it takes for routine. */
static bool shows_log_start(enum kw_error error)
{
    return error != KW_NOT_LEADER_OR_FOLLOWER && error != KW_KAFKA_STORAGE_ERROR &&
           error != KW_MESSAGE_TOO_LARGE && error != KW_RECORD_LIST_TOO_LARGE &&
           error != KW_CORRUPT_MESSAGE;
}

static void add_record_errors(struct produce_op *op, struct kw_produce_response_partition *a,
                              const struct node_append_op *append)
{
    a->record_errors = api_new_array(op->rq, struct kw_produce_response_record_error,
                                     append->bad_records_count);
    for (int32_t i = 0; a->record_errors != NULL && i < append->bad_records_count; i++) {
        a->record_errors[i].batch_index = append->bad_records[i].index;
        a->record_errors[i].batch_index_error_message = kw_str_of(append->bad_records[i].text);
        a->record_errors_count++;
    }
}

static void on_in_order(struct node_append_op *append)
{
    struct produce_item *it = (struct produce_item *)append;
    it->op->in_order += !it->in_order;
    it->in_order = true;
    finish(it->op);
}

static void on_appended(struct node_append_op *append)
{
    struct produce_item *it = (struct produce_item *)append;
    struct produce_op *op = it->op;
    struct kw_produce_response_partition *a = it->answer;
    it->pending = false;
    op->pending--;
    if (append->error == KW_TRANSACTION_ABORTABLE && op->rq->header.api_version < 11)
        append->error = KW_INVALID_TXN_STATE;
    set_error(op, a, append->error);
    if (shows_log_start(append->error))
        a->log_start_offset = append->log_start_offset;
    if (append->error == KW_NONE) {
        op->in_order += !it->in_order; /* a duplicate may be done without waiting */
        a->base_offset = append->base_offset;
        a->log_append_time_ms = append->log_append_time_ms;
    } else {
        a->error_message = kw_str_of(append->error_text);
        if (append->error == KW_NOT_LEADER_OR_FOLLOWER)
            node_isolated_note_refusal(op->rq);
        add_leader(it);
    }
    if (append->bad_records_count > 0 && append->error != KW_NONE && op->rq != NULL)
        add_record_errors(op, a, append);
    finish(op);
}

/* The client went away: what was appended stays; nobody waits for it any more. */
static void cancel(struct node_request *rq)
{
    struct produce_op *op = rq->op;
    for (size_t i = 0; i < op->count; i++) {
        if (op->items[i].pending)
            node_append_cancel(&op->items[i].append);
    }
    op->rq = NULL;
}

/* ---- one partition
 * ------------------------------------------------------------------------------------ */

/* Before this broker is registered its image may be empty: a replica on its disk is found all the
 * same, and refuses as one that does not lead (and remembers whom it refused). */
static struct node_partition *find_unlisted(struct node *n, struct kw_str name,
                                            const struct kb_uuid *id, int32_t index, bool by_id)
{
    if (n->state != NODE_JOINING)
        return NULL;
    return by_id ? node_partition_find(n, id, index) : node_partition_find_named(n, name, index);
}

/* As in Kafka, any broker reports these faults, so the producer does not look for the leader. */
static enum kw_error check_contents(const struct produce_item *it)
{
    const struct kw_bytes records = it->request->records;
    struct kw_batch_verdict verdict;
    if (records.data == NULL || records.size == 0)
        return KW_INVALID_RECORD;
    kw_batch_check_shape(records.data, (size_t)records.size, it->op->rq->header.api_version >= 7,
                         &verdict);
    it->answer->error_message = kw_str_of(verdict.text);
    if (verdict.error != KW_NONE)
        return verdict.error;
    return it->op->acks < -1 || it->op->acks > 1 ? KW_INVALID_REQUIRED_ACKS : KW_NONE;
}

static enum kw_error find_partition(const struct produce_item *it, struct node_partition **ret)
{
    struct node_request *rq = it->op->rq;
    struct kw_str name = it->topic->name;
    const struct kb_uuid *id = &it->topic->topic_id;
    int32_t index = it->request->index;
    struct node *n = rq->node;
    bool by_id = rq->header.api_version >= 13;
    enum kw_error denial = api_check_topic(rq, KW_ACL_WRITE, by_id ? kw_str_null() : name, id);
    if (denial != KW_NONE)
        return denial;
    const struct meta_topic *t = api_topic(rq, by_id ? kw_str_null() : name, id);
    if (meta_topic_partition(t, index) == NULL &&
        (*ret = find_unlisted(n, name, id, index, by_id)) != NULL)
        return check_contents(it);
    if (meta_topic_partition(t, index) == NULL) {
        /* Other brokers may know the partition already. By the next batch, this one may lead it. */
        node_append_note_refused(n,
                                 t != NULL ? kw_str_of(t->name)
                                 : by_id   ? kw_str_null()
                                           : name,
                                 id, index, kw_bytes_view(it->request->records),
                                 KW_NOT_LEADER_OR_FOLLOWER);
        return t == NULL && by_id ? KW_UNKNOWN_TOPIC_ID : KW_UNKNOWN_TOPIC_OR_PARTITION;
    }
    if (meta_topic_owner(t, false) == META_OWNER_COORDINATOR &&
        !kw_str_is(rq->header.client_id, "__admin_client"))
        return meta_owner_permits(META_OWNER_COORDINATOR, META_OP_PRODUCE).error;
    enum kw_error error = check_contents(it);
    *ret = node_partition_find(n, &t->id, index);
    if (error != KW_NONE || *ret != NULL)
        return error;
    error = api_no_replica(n, t, index);
    node_append_note_refused(n, kw_str_of(t->name), &t->id, index,
                             kw_bytes_view(it->request->records), error);
    return error;
}

/* What can be said before anything is appended. */
static void check_item(struct produce_op *op, struct produce_item *it)
{
    struct node_request *rq = op->rq;
    const struct kw_produce_request *req = op->req;
    const struct kw_produce_request_partition *q = it->request;
    if (op->transaction_denied)
        it->error = KW_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    else
        it->error = find_partition(it, &it->append.partition);
    node_usage_add_bytes(
        rq, NODE_USAGE_PRODUCE,
        it->append.partition != NULL ? node_partition_topic_id(it->append.partition) : NULL,
        (uint64_t)q->records.size);
    if (it->error != KW_NONE)
        return;
    it->append.block = rq->frame;
    it->append.position = (size_t)(q->records.data - rq->frame->data);
    it->append.size = (size_t)q->records.size;
    it->append.acks = req->acks;
    it->append.timeout_ms = api_time_left_ms(rq, req->timeout_ms);
    it->append.zstd_allowed = rq->header.api_version >= 7;
    it->append.transactional_id = req->transactional_id;
    it->append.transaction_v2 = rq->header.api_version >= 12;
    it->append.sender = &op->sender;
    it->append.done = on_appended;
    it->append.in_log = it->append.in_order = on_in_order;
}

/* One batch per partition: Apache Kafka writes the last one, drops the others and acknowledges them
 * all. Here nothing of such a partition is written, and each mention is told so. */
static void refuse_repeated(struct produce_op *op)
{
    struct kb_map seen = {0};
    for (size_t i = 0; op->count > 1 && i < op->count; i++) {
        struct produce_item *it = &op->items[i];
        if (it->append.partition == NULL)
            continue;
        struct produce_item *other = kb_map_put(&seen, (uint64_t)(uintptr_t)it->append.partition,
                                                it);
        if (other == NULL)
            continue;
        it->error = other->error = KW_INVALID_REQUEST;
        it->answer->error_message = other->answer->error_message =
            KW_STR("the request holds several batches of this partition: send one at a time");
    }
    kb_map_release(&seen);
}

static void start_item(struct produce_item *it)
{
    if (it->op->waited && it->error == KW_NONE) /* it may be gone by now */
        it->error = find_partition(it, &it->append.partition);
    if (it->error != KW_NONE) {
        set_error(it->op, it->answer, it->error);
        add_leader(it);
        return;
    }
    it->pending = true;
    it->op->pending++;
    node_append(&it->append);
}

/* Check all items, then append them. */
static void run_slice(struct node_request *rq)
{
    struct produce_op *op = rq->op;
    uint64_t work = 0;
    uint64_t item_work = ITEM_WORK;
    if (rq->node->state == NODE_JOINING)
        item_work += (uint64_t)node_partitions_count(rq->node) * NAME_SEARCH_WORK;
    for (; op->checked < op->count && work < SLICE_WORK; work += item_work) {
        check_item(op, &op->items[op->checked++]);
        if (op->checked == op->count)
            refuse_repeated(op);
    }
    for (; op->next < op->count && work < SLICE_WORK; work += item_work) {
        struct produce_item *it = &op->items[op->next++];
        start_item(it);
        work += it->append.work_bytes;
        op->may_duplicate |= !it->append.idempotent;
    }
    op->work_bytes += work;
    /* All batches that have arrived are appended, even if nobody waits for the response. */
    rq->outlives_client = op->next < op->count || op->acks == 0;
    if (op->next < op->count) {
        op->waited = true;
        node_request_yield(rq, run_slice);
        return;
    }
    op->started = true;
    finish(op);
}

static size_t count_partitions(const struct kw_produce_request *req)
{
    size_t count = 0;
    for (int32_t i = 0; i < req->topic_data_count; i++)
        count += (size_t)req->topic_data[i].partition_data_count;
    return count;
}

static bool prepare(struct produce_op *op, const struct kw_produce_request *req)
{
    struct node_request *rq = op->rq;
    op->count = count_partitions(req);
    op->items = api_new_array(rq, struct produce_item, op->count);
    op->resp.responses = api_new_array(rq, struct kw_produce_response_topic, req->topic_data_count);
    if (op->items == NULL || op->resp.responses == NULL)
        return false;
    op->resp.responses_count = req->topic_data_count;
    for (int32_t i = 0; i < req->topic_data_count; i++) {
        const struct kw_produce_request_topic *q = &req->topic_data[i];
        struct kw_produce_response_topic *t = &op->resp.responses[i];
        kw_produce_response_topic_init(t);
        t->name = q->name;
        t->topic_id = q->topic_id;
        t->partition_responses = api_new_array(rq, struct kw_produce_response_partition,
                                               q->partition_data_count);
        if (t->partition_responses == NULL)
            return false;
        t->partition_responses_count = q->partition_data_count;
        for (int32_t k = 0; k < q->partition_data_count; k++) {
            kw_produce_response_partition_init(&t->partition_responses[k]);
            t->partition_responses[k].index = q->partition_data[k].index;
        }
    }
    return true;
}

static bool has_transactional_batch(const struct kw_produce_request *req)
{
    for (int32_t i = 0; i < req->topic_data_count; i++) {
        for (int32_t k = 0; k < req->topic_data[i].partition_data_count; k++) {
            struct kw_bytes bytes = req->topic_data[i].partition_data[k].records;
            struct kw_batch batch;
            if (kw_batch_parse(bytes.data, (size_t)bytes.size, &batch) == KW_BATCH_WHOLE &&
                kw_batch_is(&batch, KW_BATCH_TRANSACTIONAL))
                return true;
        }
    }
    return false;
}

static bool is_transaction_denied(const struct node_request *rq,
                                  const struct kw_produce_request *req)
{
    return node_request_is_restricted(rq) && has_transactional_batch(req) &&
           (req->transactional_id.data == NULL ||
            !node_authorize(rq, KW_ACL_WRITE, KW_ACL_TRANSACTIONAL_ID, req->transactional_id));
}

static void serve(void *arg)
{
    struct produce_op *op = arg;
    struct node_request *rq = op->rq;
    const struct kw_produce_request *req = op->req;
    size_t next = 0;
    node_request_attach(rq, op, cancel);
    for (int32_t i = 0; i < req->topic_data_count; i++) {
        const struct kw_produce_request_topic *q = &req->topic_data[i];
        for (int32_t k = 0; k < q->partition_data_count; k++) {
            struct produce_item *it = &op->items[next++];
            it->answer = &op->resp.responses[i].partition_responses[k];
            it->op = op;
            it->topic = q;
            it->request = &q->partition_data[k];
        }
    }
    run_slice(rq);
}

void api_produce(struct node_request *rq)
{
    const struct kw_produce_request *req = rq->message;
    struct produce_op *op = kb_arena_new(&rq->arena, struct produce_op);
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->rq = rq;
    op->acks = req->acks;
    kw_produce_response_init(&op->resp);
    if (!prepare(op, req)) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->req = req;
    op->sender = node_request_sender(rq, req->transactional_id);
    op->transaction_denied = is_transaction_denied(rq, req);
    api_leader_wait_init(&op->leaders, rq);
    for (int32_t i = 0; i < req->topic_data_count; i++) {
        struct api_partition_ref ref = {
            .topic = rq->header.api_version >= 13 ? kw_str_null() : req->topic_data[i].name,
            .topic_id = req->topic_data[i].topic_id};
        for (int32_t k = 0; k < req->topic_data[i].partition_data_count; k++) {
            ref.index = req->topic_data[i].partition_data[k].index;
            api_leader_wait_add(&op->leaders, ref);
        }
    }
    rq->outlives_client = req->acks == 0; /* its producer counts the batches as sent */
    api_leader_wait_run(&op->leaders, req->timeout_ms, serve, op);
}
