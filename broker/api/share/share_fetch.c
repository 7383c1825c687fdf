/* Runs a ShareFetch: applies its acknowledgements, reads its partitions in rounds until one yields
 * records, and waits for the commit. The first round does not wait for the acknowledgements, so one
 * state write usually covers both. */
#include "broker/api/share/share_fetch_private.h"
#include "broker/node/request/quota.h"

enum { RETRY_MS = 50 };

void share_fetch_release(struct share_fetch *f, bool delivered)
{
    node_read_cancel(&f->read);
    node_read_release(&f->read);
    for (size_t i = 0; i < f->count; i++) {
        node_fetch_wait_remove(&f->items[i].wait);
        node_share_op_end(&f->items[i].share, delivered);
        node_share_partition_unref(f->items[i].share.partition);
    }
    kb_flow_give(&f->rq->node->flow, f->charged_bytes);
    f->charged_bytes = 0;
    node_waiting_end(&f->waiting);
}

static void cancel(struct node_request *rq)
{
    share_fetch_release(rq->op, false);
}

/* ---- the commit ---- */

/* Locks must not expire while their records are still here: that would count as a delivery. */
static uint32_t commit_timeout_ms(const struct share_fetch *f)
{
    uint32_t timeout_ms = f->rq->node->config.share_write_timeout_ms;
    return f->round.records > 0 && f->lock_ms / 2 < timeout_ms ? f->lock_ms / 2 : timeout_ms;
}

static void respond_if_committed(struct node_request *rq)
{
    struct share_fetch *f = rq->op;
    uint64_t now_ms = node_now(f->rq->node);
    for (size_t i = 0; i < f->count; i++) {
        if (now_ms >= f->deadline_ms) {
            node_share_op_time_out(&f->items[i].share);
        } else if (node_share_op_is_pending(&f->items[i].share)) {
            node_request_wait(rq, 0, f->deadline_ms, respond_if_committed);
            return;
        }
    }
    share_fetch_respond(f);
}

/* ---- rounds ---- */

static void start_round(struct node_request *rq);
static void continue_round(struct share_fetch *f);

static struct share_fetch_item *current_item(const struct share_fetch *f)
{
    return &f->items[(f->first + f->round.done) % f->count];
}

static struct node_share_demand demand_of(const struct share_fetch *f)
{
    size_t bytes_max = f->req.max_bytes > 0 ? (size_t)f->req.max_bytes : 0;
    if (bytes_max > f->rq->node->config.fetch_bytes_max)
        bytes_max = f->rq->node->config.fetch_bytes_max;
    bool full = f->round.bytes > 0 && f->round.bytes >= bytes_max;
    return (struct node_share_demand){.records_max = full ? 0
                                                          : f->req.max_records - f->round.records,
                                      .batch_size = f->req.batch_size,
                                      .strict = f->req.share_acquire_mode == 1,
                                      .bytes_min = f->measuring ? (size_t)f->req.min_bytes : 0,
                                      .bytes_max = full ? 0 : bytes_max - f->round.bytes};
}

static size_t room_of(const struct share_fetch *f)
{
    return kb_flow_grant(&f->rq->node->flow, f->round.bytes == 0);
}

static void on_read(struct node_read_op *read)
{
    struct share_fetch *f = (struct share_fetch *)read;
    struct share_fetch_item *it = current_item(f);
    struct node_share_demand demand = demand_of(f);
    if (read->no_memory) {
        f->round.no_memory = true;
    } else if (read->error == KW_OFFSET_OUT_OF_RANGE || read->downloading) {
        f->round.retry = true; /* the first: retention has overtaken the read */
    } else if (read->error != KW_NONE) {
        it->error = read->error;
        f->round.failed = true;
    } else if (!node_share_session_is_open(f->rq->node, it->share.owner)) {
        f->round.failed = true; /* closed through another connection */
    } else if (f->measuring) {
        f->round.bytes += read->records.size;
    } else if (room_of(f) == 0) {
        f->round.no_memory = true; /* others took it while the disk was read */
    } else {
        f->round.records += node_share_acquire(&it->share, &demand, read);
        f->round.bytes += it->share.records.size;
        f->charged_bytes += kb_flow_hold(&f->rq->node->flow, &it->share.records);
    }
    f->round.more |= read->more;
    node_read_release(read);
    f->round.read_pending = false;
    f->round.done++;
    if (!f->round.in_loop)
        continue_round(f);
}

/* False if there is nothing to read. */
static bool start_read(struct share_fetch *f, struct share_fetch_item *it)
{
    struct node_share_demand demand = demand_of(f);
    /* Again after each change of the metadata, so that a revoked ACL also ends a waiting fetch. */
    it->error = share_fetch_check(it);
    if (it->error != KW_NONE) {
        f->round.failed = true;
        return false;
    }
    if (!it->wait.registered)
        node_fetch_wait_add(node_partition_find(f->rq->node, &it->key.topic_id, it->key.partition),
                            &it->wait);
    it->quiet = demand.records_max > 0; /* first, because planning may raise an event */
    if (!node_share_plan_read(&it->share, &demand, &f->read))
        return false;
    it->quiet = false;
    size_t room = room_of(f);
    if (room == 0) {
        f->round.no_memory = true;
        return false;
    }
    if (f->read.max_bytes > room)
        f->read.max_bytes = (uint32_t)room;
    f->read.min_one = f->round.bytes == 0;
    f->read.done = on_read;
    f->round.read_pending = true;
    node_read(&f->read);
    return true;
}

static void end_round(struct share_fetch *f)
{
    const struct share_fetch_round *r = &f->round;
    struct node *n = f->rq->node;
    uint64_t now_ms = node_now(n);
    bool over = r->failed || now_ms >= f->deadline_ms || node_is_leaving(n);
    bool found = f->measuring ? r->more || r->bytes >= (size_t)f->req.min_bytes : r->records > 0;
    if (!over && !found && !node_waiting_admit(&f->waiting, f->rq, 0, f->deadline_ms)) {
        f->deadline_ms = now_ms;
        over = true;
    }
    if (!f->measuring && (over || found)) {
        f->state = SHARE_FETCH_COMMITTING;
        f->deadline_ms = now_ms + commit_timeout_ms(f);
        respond_if_committed(f->rq);
        return;
    }
    bool enough = f->measuring && (over || found);
    uint64_t wait_ms = enough || r->stale ? 0 : f->deadline_ms - now_ms;
    f->measuring = !enough && f->req.min_bytes > 1;
    f->state = SHARE_FETCH_WAITING;
    if ((r->retry || r->more) && wait_ms > RETRY_MS)
        wait_ms = RETRY_MS;
    node_request_wait(f->rq, r->no_memory ? NODE_WAKE_MEMORY : 0, now_ms + wait_ms, start_round);
}

static void continue_round(struct share_fetch *f)
{
    f->round.in_loop = true;
    while (f->round.done < f->count && !f->round.read_pending) {
        struct share_fetch_item *it = current_item(f);
        if (!it->in_session || (it->quiet && !f->round.all) || !start_read(f, it))
            f->round.done++;
    }
    f->round.in_loop = false;
    if (!f->round.read_pending)
        end_round(f);
}

static void start_round(struct node_request *rq)
{
    struct share_fetch *f = rq->op;
    struct node *n = f->rq->node;
    uint64_t index = meta_image_last_index(n->image);
    f->state = SHARE_FETCH_READING;
    f->round = (struct share_fetch_round){.all = index != f->metadata_index ||
                                                 node_now(n) >= f->deadline_ms};
    f->metadata_index = index;
    continue_round(f);
}

/* ---- events ---- */

static void on_share_event(struct node_share_op *op, bool may_acquire)
{
    struct share_fetch_item *it = (struct share_fetch_item *)op;
    struct share_fetch *f = it->fetch;
    it->quiet = false;
    if (!may_acquire) {
        if (f->state == SHARE_FETCH_COMMITTING)
            node_request_wake(f->rq);
    } else if (it->in_session && !f->round.stale) {
        f->round.stale = true;
        if (f->state == SHARE_FETCH_WAITING)
            node_request_wake(f->rq);
    }
}

static void on_log_event(struct node_fetch_wait *w)
{
    on_share_event((struct node_share_op *)((char *)w - offsetof(struct share_fetch_item, wait)),
                   true);
}

void share_fetch_begin(struct share_fetch *f)
{
    node_request_attach(f->rq, f, cancel);
    for (size_t i = 0; i < f->count; i++) {
        struct share_fetch_item *it = &f->items[i];
        it->share.fn = on_share_event;
        it->wait.fn = on_log_event;
        node_share_op_begin(&it->share);
        bool acknowledges = it->acks.batches_count > 0 ||
                            f->rq->header.api_key == KW_API_SHARE_ACKNOWLEDGE;
        if (acknowledges && it->share.ack_error == KW_NONE)
            it->share.ack_error = share_fetch_check(it);
        if (it->acks.batches_count > 0 && it->share.ack_error == KW_NONE)
            node_share_acknowledge(&it->share, it->acks);
    }
}

void share_fetch_run(struct share_fetch *f, int32_t wait_ms)
{
    size_t allowed = node_quota_fetch_bytes(f->rq);
    if (f->req.max_bytes > 0 && (size_t)f->req.max_bytes > allowed)
        f->req.max_bytes = (int32_t)allowed;
    if (f->req.min_bytes > 0 && (size_t)f->req.min_bytes > allowed)
        f->req.min_bytes = (int32_t)allowed;
    if (allowed == 0)
        f->req.max_records = wait_ms = 0;
    f->deadline_ms = f->rq->received_us / 1000 + (wait_ms > 0 ? (uint64_t)wait_ms : 0);
    f->measuring = wait_ms > 0 && f->req.min_bytes > 1;
    start_round(f->rq);
}
