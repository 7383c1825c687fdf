/* Fetch: partitions are read one after the other against the limits; too little data parks the
 * request until a high watermark moves or its time is up. */
#include "broker/api/access/access.h"
#include "broker/api/fetch_session.h"
#include "broker/api/leader_wait.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/request/isolation.h"
#include "broker/node/partition/offsets.h"
#include "broker/node/request/quota.h"

enum {
    NO_MEMORY_RETRY_MS = 50,
    DOWNLOAD_RETRY_MS = 100, /* only a read repeats a download that has failed */
    SLICE_BYTES = 8 << 20,
};

struct fetch_op;

struct fetch_item {
    struct node_read_op read;
    struct node_fetch_wait wait;
    struct fetch_op *op;
    struct fetch_partition *session;
    bool wanted; /* part of the answer */
    bool moved;  /* the answer names the newest leader */
    int32_t leader_id;
    int32_t leader_epoch;
    int32_t nearest; /* the follower that the consumer should read from, or -1 */
};

struct fetch_op {
    struct node_request *rq;
    struct kw_fetch_request *req;
    struct api_leader_wait leaders;
    struct fetch_session *session;
    struct fetch_item *items;
    size_t count;
    size_t at; /* item being read */
    size_t bytes;
    size_t bytes_max;
    bool any_data;
    bool over_quota;  /* it gets no records */
    bool no_memory;   /* for something that could be read */
    bool downloading; /* a partition's records are on their way from the bucket */
    bool answer_now;  /* an error, a divergence, or more than it can carry */
    bool reading;     /* a read is under way */
    bool in_loop;
    bool parked;
    bool stale; /* something moved after it was read, while the rest was being read */
    uint64_t deadline_ms;
    struct kb_timer *timer;
};

/* ---- the answer
 * -------------------------------------------------------------------------------------- */

static void add_endpoints(struct node_request *rq, struct kw_fetch_response *resp)
{
    size_t count = meta_image_brokers_count(rq->node->image);
    resp->node_endpoints = api_new_array(rq, struct kw_fetch_response_node_endpoint, count);
    for (size_t i = 0; resp->node_endpoints != NULL && i < count; i++) {
        const struct meta_broker *b = meta_image_broker_at(rq->node->image, i);
        const struct meta_endpoint *e = api_broker_endpoint(rq, b->id);
        if (e == NULL || b->fenced)
            continue;
        struct kw_fetch_response_node_endpoint *w =
            &resp->node_endpoints[resp->node_endpoints_count++];
        w->node_id = b->id;
        w->host = kw_str_of(e->host);
        w->port = e->port;
        w->rack = kw_str_of(b->rack);
    }
}

/* Consumers filter aborted records themselves. */
static bool fill_aborted(struct fetch_item *it, struct kw_fetch_response_partition *w)
{
    struct node_read_op *read = &it->read;
    w->aborted_transactions_count = read->read_committed ? (int32_t)read->aborted_count : -1;
    if (read->aborted_count == 0)
        return true;
    w->aborted_transactions = api_new_array(
        it->op->rq, struct kw_fetch_response_aborted_transaction, read->aborted_count);
    if (w->aborted_transactions == NULL)
        return false;
    for (size_t i = 0; i < read->aborted_count; i++) {
        w->aborted_transactions[i].producer_id = read->aborted[i].producer_id;
        w->aborted_transactions[i].first_offset = read->aborted[i].first_offset;
    }
    return true;
}

static void fill_partition(struct fetch_item *it, struct kw_fetch_response_partition *w)
{
    const struct fetch_op *op = it->op;
    int16_t version = op->rq->header.api_version;
    kw_fetch_response_partition_init(w);
    w->partition_index = it->session->index;
    w->error_code = (int16_t)it->read.error;
    if (it->read.error == KW_KAFKA_STORAGE_ERROR && version <= 5)
        w->error_code = KW_NOT_LEADER_OR_FOLLOWER;
    w->high_watermark = it->read.high_watermark;
    w->last_stable_offset = it->read.last_stable_offset;
    w->log_start_offset = it->read.log_start_offset;
    if (version >= 12) {
        w->diverging_epoch.epoch = it->read.diverging_epoch;
        w->diverging_epoch.end_offset = it->read.diverging_end_offset;
    }
    if (it->moved && version >= 12) {
        w->current_leader.leader_id = it->leader_id;
        w->current_leader.leader_epoch = it->leader_epoch;
    }
    w->preferred_read_replica = it->nearest;
    w->records_chain = &it->read.records;
    it->session->sent_hw = it->read.high_watermark;
    it->session->sent_log_start = it->read.log_start_offset;
}

/* Incremental answers name only what changed. The last stable offset moves only with the high
 * watermark or the log start offset. */
static bool is_news(const struct fetch_op *op, const struct fetch_item *it)
{
    return !op->session->incremental || it->read.error != KW_NONE || it->read.records.size > 0 ||
           it->nearest >= 0 || it->read.diverging_epoch >= 0 ||
           it->read.high_watermark != it->session->sent_hw ||
           it->read.log_start_offset != it->session->sent_log_start;
}

static bool same_topic(const struct kw_fetch_response_topic *t, const struct fetch_partition *p)
{
    return p->topic.data != NULL ? kw_str_equal(t->topic, p->topic)
                                 : kb_uuid_equal(&t->topic_id, &p->topic_id);
}

/* Neighbours of one topic share an entry. */
static bool build(struct fetch_op *op, struct kw_fetch_response *resp)
{
    struct node_request *rq = op->rq;
    struct kw_fetch_response_partition *parts =
        api_new_array(rq, struct kw_fetch_response_partition, op->count);
    size_t used = 0;
    resp->responses = api_new_array(rq, struct kw_fetch_response_topic, op->count);
    if (resp->responses == NULL || parts == NULL)
        return false;
    for (size_t i = 0; i < op->count; i++) {
        struct fetch_item *it = &op->items[i];
        struct kw_fetch_response_topic *t = resp->responses_count > 0
                                                ? &resp->responses[resp->responses_count - 1]
                                                : NULL;
        if (!is_news(op, it))
            continue;
        if (t == NULL || !same_topic(t, it->session)) {
            t = &resp->responses[resp->responses_count++];
            KB_ASSERT(t != NULL);
            kw_fetch_response_topic_init(t);
            t->topic_id = it->session->topic_id;
            if (it->session->topic.data != NULL)
                t->topic = it->session->topic;
            t->partitions = &parts[used];
        }
        fill_partition(it, &parts[used]);
        if (!fill_aborted(it, &parts[used++]))
            return false;
        t->partitions_count++;
        if (it->moved && rq->header.api_version >= 16 && resp->node_endpoints_count == 0)
            add_endpoints(rq, resp);
    }
    return true;
}

/* What the request's arena does not free. */
static void op_release(struct fetch_op *op)
{
    for (size_t i = 0; i < op->count; i++) {
        node_read_cancel(&op->items[i].read);
        node_fetch_wait_remove(&op->items[i].wait);
        node_read_release(&op->items[i].read);
    }
    op->timer = kb_timer_free(op->timer);
    if (op->session != NULL)
        fetch_session_done(op->rq->node, op->session);
    op->session = NULL;
    op->count = 0;
}

static void rotate_and_detach(struct fetch_op *op, struct kb_chain *chains)
{
    for (size_t i = 0; i < op->count; i++) {
        if (op->items[i].read.records.size > 0)
            fetch_session_rotate(op->session, op->items[i].session);
        chains[i] = op->items[i].read.records;
        op->items[i].read.records = (struct kb_chain){0};
        node_read_release(&op->items[i].read);
    }
}

static void repoint(struct kw_fetch_response *resp, struct fetch_op *op, struct kb_chain *chains)
{
    for (int32_t i = 0; i < resp->responses_count; i++) {
        for (int32_t k = 0; k < resp->responses[i].partitions_count; k++) {
            struct kw_fetch_response_partition *w = &resp->responses[i].partitions[k];
            struct fetch_item *it =
                (struct fetch_item *)((char *)(uintptr_t)w->records_chain -
                                      offsetof(struct fetch_item, read.records));
            w->records_chain = &chains[it - op->items];
        }
    }
}

static void answer(struct fetch_op *op)
{
    struct node_request *rq = op->rq;
    struct kw_fetch_response resp;
    size_t count = op->count;
    kw_fetch_response_init(&resp);
    resp.session_id = op->session->id;
    if (!build(op, &resp)) {
        op_release(op);
        node_request_reject_no_memory(rq);
        return;
    }
    struct kb_chain *chains = kb_new_array(struct kb_chain, count);
    repoint(&resp, op, chains);
    rotate_and_detach(op, chains);
    rq->op = NULL;
    rq->cancel = NULL;
    for (size_t i = 0; i < count; i++)
        node_fetch_wait_remove(&op->items[i].wait);
    /* Topic names belong to the session: encode before it is given back. */
    struct fetch_session *session = op->session;
    struct node *n = rq->node;
    op->session = NULL;
    op->timer = kb_timer_free(op->timer);
    node_request_respond(rq, &resp);
    fetch_session_done(n, session);
    for (size_t i = 0; i < count; i++)
        kb_chain_release(&chains[i]);
    (void)kb_free(chains);
}

/* ---- reading
 * ------------------------------------------------------------------------------------------- */

static void run(struct fetch_op *op);

/* What was read is read anew then: others need the memory. */
static void park(struct fetch_op *op, uint64_t deadline_ms)
{
    struct node *n = op->rq->node;
    uint64_t now_ms = node_now(n);
    for (size_t i = 0; i < op->count; i++)
        node_read_release(&op->items[i].read);
    op->parked = true;
    uint64_t wait_ms = op->stale || deadline_ms <= now_ms ? 0 : deadline_ms - now_ms;
    if (op->downloading && wait_ms > DOWNLOAD_RETRY_MS)
        wait_ms = DOWNLOAD_RETRY_MS;
    if (op->no_memory && wait_ms > NO_MEMORY_RETRY_MS)
        wait_ms = NO_MEMORY_RETRY_MS;
    kb_timer_arm(op->timer, wait_ms);
}

/* A fetch that has nothing else waits for the bucket as it would for a disk, whatever its own
 * limits. One that has records is sent without those of the bucket, which the next one gets. */
static void round_over(struct fetch_op *op)
{
    const struct node_request *rq = op->rq;
    uint64_t deadline_ms = op->deadline_ms;
    bool enough = op->bytes >= (size_t)(op->req->min_bytes > 0 ? op->req->min_bytes : 0) ||
                  op->req->max_wait_ms <= 0;
    if (op->downloading && op->bytes == 0) {
        deadline_ms = rq->received_us / 1000 + rq->node->config.tier.fetch_max_wait_ms;
        enough = false;
    }
    if (enough || op->answer_now || op->count == 0 || node_now(rq->node) >= deadline_ms ||
        rq->node->state == NODE_STOPPING)
        answer(op);
    else
        park(op, deadline_ms);
}

/* Rule 10.7: a reader that stops at the end of a partition needs a response without an error. */
static bool show_end_if_isolated(struct fetch_item *it)
{
    struct node_request *rq = it->op->rq;
    struct node_read_op *read = &it->read;
    const struct node_partition *p = read->partition;
    if (p == NULL || !node_isolated_leader_serves(rq, node_partition_metadata(p)))
        return false;
    int64_t high_watermark = node_partition_high_watermark(p);
    int64_t last_stable = node_partition_last_stable(p);
    if (read->offset != (read->read_committed ? last_stable : high_watermark) ||
        !node_isolated_fetch_may_wait(rq))
        return false;
    read->error = KW_NONE;
    read->high_watermark = high_watermark;
    read->last_stable_offset = last_stable;
    read->log_start_offset = node_partition_offsets(p).log_start;
    return true;
}

static void item_done(struct fetch_item *it)
{
    struct fetch_op *op = it->op;
    if (it->read.records.size > 0)
        node_isolated_fetch_progressed(op->rq);
    if (it->read.error == KW_NOT_LEADER_OR_FOLLOWER && !show_end_if_isolated(it))
        node_isolated_note_refusal(op->rq);
    op->bytes += it->read.records.size;
    op->any_data = op->any_data || it->read.records.size > 0;
    op->no_memory = op->no_memory || it->read.no_memory;
    op->downloading = op->downloading || it->read.downloading;
    if (it->read.error != KW_NONE || it->read.diverging_epoch >= 0 || it->read.more)
        op->answer_now = true;
    op->at++;
}

static void on_read(struct node_read_op *read)
{
    struct fetch_item *it = (struct fetch_item *)read;
    struct fetch_op *op = it->op;
    op->reading = false;
    item_done(it);
    if (!op->in_loop)
        run(op);
}

static void name_leader(struct fetch_item *it)
{
    struct node *n = it->op->rq->node;
    const struct meta_topic *t = api_topic(it->op->rq, it->session->topic, &it->session->topic_id);
    const struct meta_partition *m = meta_topic_partition(t, it->session->index);
    if (m == NULL || m->leader < 0 || node_leader_dead(n, m->leader))
        return;
    it->moved = true;
    it->leader_id = m->leader;
    it->leader_epoch = m->leader_epoch;
}

static enum kw_error find_partition(struct fetch_item *it)
{
    struct node *n = it->op->rq->node;
    const struct fetch_partition *s = it->session;
    const struct meta_topic *t = api_topic(it->op->rq, s->topic, &s->topic_id);
    if (t == NULL && s->topic.data == NULL)
        return KW_UNKNOWN_TOPIC_ID;
    /* On every read, so that a revocation also ends sessions and waiting fetches. */
    if (node_request_is_restricted(it->op->rq) &&
        !node_authorize(it->op->rq, KW_ACL_READ, KW_ACL_TOPIC,
                        t != NULL ? kw_str_of(t->name) : s->topic))
        return KW_TOPIC_AUTHORIZATION_FAILED;
    if (meta_topic_partition(t, s->index) == NULL)
        return api_no_partition(n);
    it->read.partition = node_partition_find(n, &t->id, s->index);
    if (it->read.partition == NULL)
        return api_no_replica(n, t, s->index);
    /* Before it is read: other partitions may take long, and this one may move or go meanwhile. */
    node_fetch_wait_add(it->read.partition, &it->wait);
    return KW_NONE;
}

/* KIP-392: respond at once and without records if a follower in the consumer's rack has them. */
static bool redirect(struct fetch_item *it)
{
    struct fetch_op *op = it->op;
    struct node_partition *p = it->read.partition;
    KB_ASSERT(p != NULL);
    if (!op->rq->node->config.rack_aware_fetch || op->req->rack_id.size <= 0 ||
        node_partition_check_leader(p, it->read.current_leader_epoch) != KW_NONE)
        return false;
    int32_t nearest = node_partition_nearest(p, op->req->rack_id, it->read.offset);
    if (nearest < 0 || api_broker_endpoint(op->rq, nearest) == NULL)
        return false;
    it->nearest = nearest;
    struct node_offsets offsets = node_partition_offsets(p);
    it->read.high_watermark = offsets.high_watermark;
    it->read.last_stable_offset = offsets.last_stable;
    it->read.log_start_offset = offsets.log_start;
    op->answer_now = true;
    return true;
}

static void start_read(struct fetch_item *it)
{
    struct fetch_op *op = it->op;
    size_t left = op->bytes < op->bytes_max ? op->bytes_max - op->bytes : 0;
    size_t max = it->session->max_bytes > 0 ? (size_t)it->session->max_bytes : 0;
    node_read_release(&it->read);
    it->read = (struct node_read_op){
        .offset = it->session->offset,
        .max_bytes = (uint32_t)(max < left ? max : left),
        .read_committed = op->req->isolation_level == 1,
        .from_follower = op->leaders.from_follower,
        .min_one = !op->any_data && !op->over_quota,
        .current_leader_epoch = it->session->current_leader_epoch,
        .last_fetched_epoch = it->session->last_fetched_epoch,
        .done = on_read,
        .high_watermark = -1,
        .last_stable_offset = -1,
        .log_start_offset = -1,
        .diverging_epoch = -1,
        .diverging_end_offset = -1,
    };
    it->moved = false;
    it->nearest = -1;
    enum kw_error error = find_partition(it);
    if (error != KW_NONE || redirect(it)) {
        it->read.error = error;
        op->reading = false;
        item_done(it);
    } else {
        op->reading = true;
        node_read(&it->read);
    }
    if (!op->reading &&
        (it->read.error == KW_NOT_LEADER_OR_FOLLOWER || it->read.error == KW_FENCED_LEADER_EPOCH))
        name_leader(it);
}

static void resume(struct node_request *rq)
{
    run(rq->op);
}

static void run(struct fetch_op *op)
{
    size_t items_end = op->at + NODE_SLICE_ITEMS;
    size_t bytes_end = op->bytes + SLICE_BYTES;
    op->in_loop = true;
    while (op->at < op->count && !op->reading && op->at < items_end && op->bytes < bytes_end)
        start_read(&op->items[op->at]);
    op->in_loop = false;
    if (op->reading)
        return;
    if (op->at < op->count)
        node_request_yield(op->rq, resume);
    else
        round_over(op);
}

/* Something moved, or the time is up: look again. */
static void on_timer(void *arg)
{
    struct fetch_op *op = arg;
    if (!op->parked)
        return;
    op->parked = false;
    op->stale = false;
    for (size_t i = 0; i < op->count; i++)
        node_fetch_wait_remove(&op->items[i].wait);
    op->at = 0;
    op->bytes = 0;
    op->any_data = false;
    op->no_memory = false;
    op->downloading = false;
    op->answer_now = false;
    run(op);
}

static void on_wake(struct node_fetch_wait *w)
{
    struct fetch_item *it = (struct fetch_item *)((char *)w - offsetof(struct fetch_item, wait));
    it->op->stale = true;
    if (it->op->parked)
        kb_timer_arm(it->op->timer, 0);
}

static void cancel(struct node_request *rq)
{
    op_release(rq->op);
    node_request_free(rq);
}

static void top_error(struct node_request *rq, enum kw_error error)
{
    struct kw_fetch_response resp;
    kw_fetch_response_init(&resp);
    resp.error_code = (int16_t)error;
    node_request_respond(rq, &resp);
}

static void apply_quota(struct fetch_op *op)
{
    size_t allowed = node_quota_fetch_bytes(op->rq);
    op->over_quota = allowed == 0;
    if (op->bytes_max > allowed)
        op->bytes_max = allowed;
    if (op->req->min_bytes > 0 && (size_t)op->req->min_bytes > allowed)
        op->req->min_bytes = (int32_t)allowed;
}

static void serve(void *arg)
{
    struct fetch_op *op = arg;
    struct node_request *rq = op->rq;
    struct node *n = rq->node;
    struct fetch_partition *p = NULL;
    enum kw_error error = fetch_session_open(rq, op->req, &op->session);
    if (error == KW_UNKNOWN_SERVER_ERROR) {
        node_request_reject_no_memory(rq);
        return;
    }
    if (error != KW_NONE) {
        top_error(rq, error);
        return;
    }
    op->items = api_new_array(rq, struct fetch_item, op->session->count);
    if (op->items == NULL) {
        op_release(op);
        node_request_reject_no_memory(rq);
        return;
    }
    TAILQ_FOREACH(p, &op->session->partitions, order)
    {
        struct fetch_item *it = &op->items[op->count++];
        it->op = op;
        it->session = p;
        it->wait.fn = on_wake;
    }
    uint32_t wait_ms = op->req->max_wait_ms > 0 ? (uint32_t)op->req->max_wait_ms : 0;
    op->deadline_ms = rq->received_us / 1000 + wait_ms;
    op->bytes_max = op->req->max_bytes > 0 ? (size_t)op->req->max_bytes : 0;
    if (op->bytes_max > n->config.fetch_bytes_max)
        op->bytes_max = n->config.fetch_bytes_max;
    apply_quota(op);
    op->timer = kb_timer_new(n->env, on_timer, op);
    rq->op = op;
    rq->cancel = cancel;
    run(op);
}

void api_fetch(struct node_request *rq)
{
    struct fetch_op *op = kb_arena_new(&rq->arena, struct fetch_op);
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->req = rq->message;
    if (op->req->replica_id >= 0 || op->req->replica_state.replica_id >= 0) {
        node_request_reject(rq, "replicas fetch over the controller listener");
        return;
    }
    const struct kw_fetch_request *req = op->req;
    op->rq = rq;
    api_leader_wait_init(&op->leaders, rq);
    /* Any other consumer is here by outdated metadata, and is better off at the leader. */
    op->leaders.from_follower = req->replica_id == API_DEBUGGING_REPLICA_ID ||
                                req->replica_state.replica_id == API_DEBUGGING_REPLICA_ID ||
                                (rq->header.api_version >= 11 &&
                                 (req->rack_id.size > 0 || rq->node->config.rack_aware_fetch));
    for (int32_t i = 0; i < req->topics_count; i++) {
        struct api_partition_ref ref = {
            .topic = rq->header.api_version >= 13 ? kw_str_null() : req->topics[i].topic,
            .topic_id = req->topics[i].topic_id};
        for (int32_t k = 0; k < req->topics[i].partitions_count; k++) {
            ref.index = req->topics[i].partitions[k].partition;
            api_leader_wait_add(&op->leaders, ref);
        }
    }
    /* max_wait_ms is how long records may be held back, and is often shorter than the creation of a
     * log. It limits the wait only if other partitions, here or in the session, may have records.
     */
    bool has_others = op->leaders.ready_count > 0 || req->session_epoch > 0;
    int32_t max_wait_ms = req->max_wait_ms > 0 ? req->max_wait_ms : 1;
    api_leader_wait_run(&op->leaders, has_others ? max_wait_ms : 0, serve, op);
}
