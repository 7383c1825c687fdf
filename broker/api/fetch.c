/* Fetch: a round reads the session's due partitions one after the other against the limits. Too
 * little data parks the request until a partition changes or its time is up. */
#include "broker/api/access/access.h"
#include "broker/api/fetch_batches.h"
#include "broker/api/fetch_session.h"
#include "broker/api/leader_wait.h"
#include "broker/api/waiting_records.h"
#include "broker/node/request/isolation.h"
#include "broker/node/partition/offsets.h"
#include "broker/node/request/pressure.h"
#include "broker/node/request/quota.h"
#include "broker/node/request/usage.h"
#include "broker/node/request/workarounds.h"
#include "broker/node/coord/hints.h"
#include "proto/base/mutant.h"

enum {
    DOWNLOAD_RETRY_MS = 100, /* only a read repeats a download that has failed */
    SLICE_BYTES = 8 << 20,
    WIDE_PARTITIONS = 256,
    SHORT_PARTITIONS = 16,   /* with records in one response, while memory is short */
    SLOW_CONSUMER_MS = 4000, /* a full cache keeps an unread download only a little longer */
};

struct fetch_op;

struct fetch_item {
    struct node_read_op read;
    struct fetch_item *next; /* in its list */
    struct fetch_op *op;
    struct fetch_partition *session;
    struct kb_uuid topic_id; /* the session's key may stand for a name */
    bool served;             /* the answer has records of it */
    bool moved;              /* the answer names the newest leader */
    int32_t leader_id;
    int32_t leader_epoch;
    int32_t nearest; /* the follower that the consumer should read from, or -1 */
};

struct fetch_op {
    struct node_request *rq;
    struct kw_fetch_request *req;
    struct api_leader_wait leaders;
    struct fetch_session *session;
    struct node_waiting waiting;
    struct fetch_item *items; /* of this round's partitions that stay due, the last one first */
    struct fetch_item *spare;
    size_t count; /* of items */
    size_t bytes;
    size_t bytes_max;
    size_t charged_bytes; /* the records in memory, until the connection has them */
    bool any_data;
    bool only_due;
    bool closes;      /* the connection closes instead of a response */
    bool parse_next;  /* the next read repeats the last one, into memory */
    bool over_quota;  /* it gets no records */
    bool no_memory;   /* for something that could be read */
    bool downloading; /* a partition's records are on their way from the bucket */
    bool more;        /* there is more than it can carry */
    bool answer_now;  /* an error, a divergence or a redirection */
    bool reading;     /* a read is under way */
    bool in_loop;
    bool stale; /* something moved after it was read, while the rest was being read */
    struct fetch_batches_rules rules;
    int64_t skip_to; /* the next read continues the last one here; 0: it does not */
    uint64_t deadline_ms;
    uint64_t next_round_ms; /* at the latest, while it waits */
};

/* ---- the answer
 * -------------------------------------------------------------------------------------- */

static bool is_named(const struct fetch_op *op, int32_t broker_id)
{
    for (const struct fetch_item *it = op->items; it != NULL; it = it->next) {
        if (it->moved && it->leader_id == broker_id)
            return true;
    }
    return false;
}

static void add_endpoints(const struct fetch_op *op, struct kw_fetch_response *resp)
{
    struct node_request *rq = op->rq;
    size_t count = meta_image_brokers_count(rq->node->image);
    resp->node_endpoints = api_new_array(rq, struct kw_fetch_response_node_endpoint, count);
    for (size_t i = 0; resp->node_endpoints != NULL && i < count; i++) {
        const struct meta_broker *b = meta_image_broker_at(rq->node->image, i);
        const struct meta_endpoint *e = api_broker_endpoint(rq, b->id);
        if (e == NULL || !is_named(op, b->id))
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
    if (read->error != KW_NONE) { /* as in Kafka, it is null if the topic was looked up */
        bool found = read->error != KW_UNKNOWN_TOPIC_OR_PARTITION &&
                     read->error != KW_UNKNOWN_TOPIC_ID &&
                     read->error != KW_TOPIC_AUTHORIZATION_FAILED;
        w->aborted_transactions_count = found ? -1 : 0;
        return true;
    }
    bool was_read = read->diverging_epoch < 0 && it->nearest < 0;
    w->aborted_transactions_count = read->read_committed && was_read ? (int32_t)read->aborted_count
                                                                     : -1;
    if (w->aborted_transactions_count <= 0)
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

static void note_sent(const struct fetch_item *it)
{
    /* As in Kafka, the end of an error is news too. */
    it->session->sent_hw = it->read.error == KW_NONE ? it->read.high_watermark : -1;
    it->session->sent_last_stable = it->read.last_stable_offset;
    it->session->sent_log_start = it->read.log_start_offset;
}

static void fill_quiet(const struct fetch_op *op, const struct fetch_partition *p,
                       struct kw_fetch_response_partition *w)
{
    static const struct kb_chain no_records;
    w->high_watermark = p->sent_hw;
    w->last_stable_offset = p->sent_last_stable;
    w->log_start_offset = p->sent_log_start;
    w->aborted_transactions_count = op->req->isolation_level == 1 ? 0 : -1;
    w->records_chain = &no_records;
}

static void fill_partition(struct fetch_item *it, struct kw_fetch_response_partition *w)
{
    const struct fetch_op *op = it->op;
    int16_t version = op->rq->header.api_version;
    w->error_code = (int16_t)it->read.error;
    if (it->read.error == KW_KAFKA_STORAGE_ERROR && version <= 5)
        w->error_code = KW_NOT_LEADER_OR_FOLLOWER;
    /* Released admin commands and consoles need the range to continue at the log's start. */
    bool failed = it->read.error != KW_NONE && (it->read.error != KW_OFFSET_OUT_OF_RANGE ||
                                                !node_request_is_from_own_client(op->rq));
    w->high_watermark = failed ? -1 : it->read.high_watermark;
    w->last_stable_offset = failed ? -1 : it->read.last_stable_offset;
    w->log_start_offset = failed ? -1 : it->read.log_start_offset;
    if (version >= 12) {
        w->diverging_epoch.epoch = it->read.diverging_epoch;
        w->diverging_epoch.end_offset = it->read.diverging_end_offset;
    }
    if (it->moved) {
        w->current_leader.leader_id = it->leader_id;
        w->current_leader.leader_epoch = it->leader_epoch;
    }
    w->preferred_read_replica = it->nearest;
    note_sent(it);
}

/* Incremental answers name only what changed. */
static bool is_news(const struct fetch_item *it)
{
    return it->read.error != KW_NONE || it->read.records.size > 0 || it->nearest >= 0 ||
           it->read.diverging_epoch >= 0 || it->read.high_watermark != it->session->sent_hw ||
           it->read.last_stable_offset != it->session->sent_last_stable ||
           it->read.log_start_offset != it->session->sent_log_start;
}

/* A full response lists all partitions in the request's order. after is NULL for the first. */
static struct fetch_partition *next_listed(const struct fetch_session *s,
                                           const struct fetch_partition *after)
{
    if (!s->incremental)
        return after != NULL ? after->next_named : s->first_named;
    struct fetch_partition *p = after != NULL ? TAILQ_NEXT(after, order) : TAILQ_FIRST(&s->due);
    while (p != NULL && !is_news(p->item))
        p = TAILQ_NEXT(p, order);
    return p;
}

/* Neighbours of one topic share an entry. Moves the records to chains, one for each item. */
static bool build(struct fetch_op *op, struct kb_chain *chains, struct kw_fetch_response *resp)
{
    struct node_request *rq = op->rq;
    const struct fetch_session *s = op->session;
    size_t count = s->incremental ? op->count : s->count;
    struct kw_fetch_response_partition *w = api_new_array(rq, struct kw_fetch_response_partition,
                                                          count);
    struct kw_fetch_response_topic *t = NULL;
    const struct fetch_partition *last = NULL;
    /* A full response has the order of its request, and so no more entries for topics. */
    resp->responses = api_new_array(rq, struct kw_fetch_response_topic,
                                    s->incremental ? count : (size_t)op->req->topics_count);
    if (resp->responses == NULL || w == NULL)
        return false;
    for (const struct fetch_partition *p = NULL; (p = next_listed(s, last)) != NULL;
         last = p, w++) {
        struct fetch_item *it = p->item;
        if (last == NULL || !kb_uuid_equal(&last->key.topic_id, &p->key.topic_id)) {
            t = &resp->responses[resp->responses_count++];
            kw_fetch_response_topic_init(t);
            if (s->uses_ids)
                t->topic_id = p->key.topic_id;
            else
                t->topic = fetch_partition_topic(p);
            t->partitions = w;
        }
        t->partitions_count++;
        kw_fetch_response_partition_init(w);
        w->partition_index = p->key.index;
        if (it == NULL) {
            fill_quiet(op, p, w);
            continue;
        }
        fill_partition(it, w);
        *chains = it->read.records;
        it->read.records = (struct kb_chain){0};
        it->served = chains->size > 0;
        node_usage_add_bytes(rq, NODE_USAGE_FETCH, &it->topic_id, chains->size);
        w->records_chain = chains++;
        if (!fill_aborted(it, w))
            return false;
        if (it->moved && resp->node_endpoints == NULL)
            add_endpoints(op, resp);
    }
    return true;
}

static void drop_last_item(struct fetch_op *op)
{
    struct fetch_item *it = op->items;
    node_read_cancel(&it->read);
    node_read_release(&it->read);
    it->session->item = NULL;
    op->items = it->next;
    op->count--;
    it->next = op->spare;
    op->spare = it;
}

static void drop_items(struct fetch_op *op)
{
    while (op->items != NULL)
        drop_last_item(op);
    kb_flow_give(&op->rq->node->flow, op->charged_bytes);
    op->charged_bytes = 0;
}

/* What the request's arena does not free, except for the session. */
static void op_release(struct fetch_op *op)
{
    drop_items(op);
    node_waiting_end(&op->waiting);
    op->session->on_change = NULL;
}

static void rotate_served(struct fetch_op *op)
{
    struct fetch_partition *next = TAILQ_FIRST(&op->session->due);
    for (size_t i = 0; i < op->count && next != NULL; i++) {
        struct fetch_partition *p = next;
        next = TAILQ_NEXT(p, order);
        if (p->item->served)
            fetch_session_rotate(op->session, p);
    }
}

/* Each due partition has an item, unless the arena is full. */
static void answer(struct fetch_op *op)
{
    struct node_request *rq = op->rq;
    struct node *n = rq->node;
    struct fetch_session *session = op->session;
    struct kw_fetch_response resp;
    size_t count = op->count;
    struct kb_chain *chains = kb_new_array(struct kb_chain, count);
    kw_fetch_response_init(&resp);
    /* If the session was evicted meanwhile, the client's next request finds that out. */
    resp.session_id = session->incremental ? op->req->session_id : session->id;
    bool built = build(op, chains, &resp);
    rotate_served(op);
    node_request_note_left_out(rq, op->downloading);
    op_release(op);
    if (op->closes)
        node_request_close(rq);
    else if (built)
        node_request_respond(rq, &resp);
    else
        node_request_reject_no_memory(rq);
    fetch_session_done(n, session); /* only now, because it owns the topic names */
    for (size_t i = 0; i < count; i++)
        kb_chain_release(&chains[i]);
    (void)kb_free(chains);
}

/* ---- reading
 * ------------------------------------------------------------------------------------------- */

static void run(struct fetch_op *op);
static void on_wake(struct node_request *rq);

/* The next round reads the records again, because others need their memory meanwhile. */
static void park(struct fetch_op *op, uint64_t deadline_ms)
{
    struct node_request *rq = op->rq;
    unsigned reasons = op->no_memory ? NODE_WAKE_MEMORY : 0;
    if (node_request_needs(rq, KW_WORKAROUND_SHORT_FETCH_WAIT))
        reasons |= NODE_WAKE_METADATA;
    if (op->downloading && deadline_ms > node_now(rq->node) + DOWNLOAD_RETRY_MS)
        deadline_ms = node_now(rq->node) + DOWNLOAD_RETRY_MS;
    drop_items(op);
    op->next_round_ms = op->stale ? 0 : deadline_ms;
    node_request_wait(rq, reasons, op->next_round_ms, on_wake);
}

/* A fetch that has nothing else waits for the bucket as it would for a disk, whatever its own
 * limits. One that has records is sent without those of the bucket, which the next one gets.
 * A slow consumer may always return after the cache has evicted them, so it waits the second time.
 */
static void round_over(struct fetch_op *op)
{
    struct node_request *rq = op->rq;
    const struct fetch_session *s = op->session;
    uint64_t short_ms = node_request_short_wait_until(rq);
    uint64_t deadline_ms = short_ms < op->deadline_ms ? short_ms : op->deadline_ms;
    bool enough = op->bytes >= (size_t)(op->req->min_bytes > 0 ? op->req->min_bytes : 0) ||
                  op->req->max_wait_ms <= 0 || op->more;
    if (op->downloading &&
        ((op->bytes == 0 && !op->more) || node_request_left_out_ms(rq) >= SLOW_CONSUMER_MS)) {
        deadline_ms = rq->received_us / 1000 + rq->node->config.tier.fetch_max_wait_ms;
        enough = false;
    }
    uint64_t hint_ms = coord_hints_expected_until(rq);
    if (hint_ms != 0 && (enough || deadline_ms < hint_ms)) {
        deadline_ms = hint_ms;
        enough = false;
    }
    if (enough || op->answer_now || s->count == 0 || s->dropped ||
        node_now(rq->node) >= deadline_ms || node_is_leaving(rq->node) ||
        !node_waiting_admit(&op->waiting, rq, s->charged_bytes, deadline_ms))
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
    struct node_offsets offsets = node_partition_offsets(p);
    struct node_read_op shown = *read;
    node_read_show_offsets(&shown, offsets.high_watermark, offsets.log_start);
    if (read->offset != (read->read_committed ? shown.last_stable_offset : shown.high_watermark) ||
        !node_isolated_fetch_may_wait(rq))
        return false;
    *read = shown;
    read->error = KW_NONE;
    return true;
}

/* Whether another read would give the same result until the partition wakes its waits. */
static bool is_at_end(const struct fetch_item *it)
{
    const struct node_read_op *read = &it->read;
    return it->session->wait.registered && read->error == KW_NONE && read->diverging_epoch < 0 &&
           it->nearest < 0 && read->records.size == 0 &&
           (read->not_due || read->offset == (read->read_committed ? read->last_stable_offset
                                                                   : read->high_watermark));
}

static void item_done(struct fetch_item *it)
{
    struct fetch_op *op = it->op;
    KB_ASSERT(it == op->items);
    op->skip_to = 0;
    /* A full response also lists the quiet partitions. */
    if (is_at_end(it) && (!op->session->incremental || !is_news(it))) {
        note_sent(it);
        fetch_session_set_quiet(op->session, it->session);
        drop_last_item(op);
        return;
    }
    if (it->read.records.size > 0)
        node_isolated_fetch_progressed(op->rq);
    if (it->read.error == KW_NOT_LEADER_OR_FOLLOWER && !show_end_if_isolated(it))
        node_isolated_note_refusal(op->rq);
    /* A hint has no partition. */
    if (it->read.error == KW_NOT_LEADER_OR_FOLLOWER && it->read.partition != NULL &&
        node_request_needs(op->rq, KW_WORKAROUND_CLOSE_FOR_NOT_LEADER))
        op->closes = true;
    if (it->read.parsed && it->read.records.size > 0)
        node_partition_count_fetched(it->read.partition, it->read.records.size);
    op->charged_bytes += kb_flow_hold(&op->rq->node->flow, &it->read.records);
    op->bytes += it->read.records.size;
    op->any_data = op->any_data || it->read.records.size > 0;
    op->no_memory = op->no_memory || it->read.no_memory;
    op->downloading = op->downloading || it->read.downloading;
    if (it->read.error != KW_NONE || it->read.diverging_epoch >= 0)
        op->answer_now = true;
    op->more = op->more || it->read.more;
}

static void on_read(struct node_read_op *read)
{
    struct fetch_item *it = (struct fetch_item *)read;
    struct fetch_op *op = it->op;
    enum fetch_batches_step step = fetch_batches_adapt(read, op->rules, &op->skip_to);
    op->reading = false;
    op->parse_next = step == FETCH_BATCHES_PARSE;
    if (step == FETCH_BATCHES_SEND)
        item_done(it);
    else
        drop_last_item(op); /* its partition is the next one again */
    if (!op->in_loop)
        run(op);
}

static void name_leader(struct fetch_item *it)
{
    struct node *n = it->op->rq->node;
    const struct meta_topic *t = api_topic(it->op->rq, fetch_partition_topic(it->session),
                                           &it->session->key.topic_id);
    const struct meta_partition *m = meta_topic_partition(t, it->session->key.index);
    if (it->op->rq->header.api_version < 16 || m == NULL || !api_may_hint_leader(n, m))
        return;
    it->moved = true;
    it->leader_id = m->leader;
    it->leader_epoch = m->leader_epoch;
}

static enum kw_error find_partition(struct fetch_item *it)
{
    struct node *n = it->op->rq->node;
    struct fetch_partition *s = it->session;
    const struct kw_str name = fetch_partition_topic(s);
    node_fetch_wait_remove(&s->wait);
    const struct meta_topic *t = api_topic(it->op->rq, name, &s->key.topic_id);
    if (t == NULL && name.data == NULL)
        return KW_UNKNOWN_TOPIC_ID;
    /* On every read, so that a revocation also ends sessions and waiting fetches. */
    if (node_request_is_restricted(it->op->rq) &&
        !node_authorize(it->op->rq, KW_ACL_READ, KW_ACL_TOPIC,
                        t != NULL ? kw_str_of(t->name) : name))
        return KW_TOPIC_AUTHORIZATION_FAILED;
    if (meta_topic_partition(t, s->key.index) == NULL)
        return api_no_partition(n);
    it->read.partition = node_partition_find(n, &t->id, s->key.index);
    it->topic_id = t->id;
    if (it->read.partition == NULL)
        return api_no_replica(n, t, s->key.index);
    if (coord_hints_take(it->op->rq, name, s->key.index)) {
        it->read.partition = NULL;
        return KW_NOT_LEADER_OR_FOLLOWER;
    }
    /* Before it is read: other partitions may take long, and this one may move or go meanwhile. */
    node_fetch_wait_add(it->read.partition, &s->wait);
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
    node_read_show_offsets(&it->read, offsets.high_watermark, offsets.log_start);
    op->answer_now = true;
    return true;
}

static void start_read(struct fetch_item *it)
{
    struct fetch_op *op = it->op;
    size_t left = op->bytes < op->bytes_max ? op->bytes_max - op->bytes : 0;
    size_t max = it->session->max_bytes > 0 ? (size_t)it->session->max_bytes : 0;
    if (op->parse_next && max > LOG_READ_BLOCK_MAX)
        max = LOG_READ_BLOCK_MAX;
    /* Even file ranges take some memory each. The client returns for the other partitions. */
    if (op->any_data && op->count > SHORT_PARTITIONS &&
        kb_flow_applies(&op->rq->node->flow, KB_FLOW_SHRINK)) {
        left = 0;
        op->more = true;
    }
    it->read = (struct node_read_op){
        .offset = op->skip_to != 0 ? op->skip_to : it->session->offset,
        .max_bytes = (uint32_t)(max < left ? max : left),
        .parsed = op->parse_next,
        .read_committed = op->req->isolation_level == 1,
        .from_follower = op->leaders.from_follower,
        .only_due = op->only_due,
        .min_one = !op->any_data && !op->over_quota,
        .current_leader_epoch = it->session->current_leader_epoch,
        /* The first read has checked it, and the epoch may end among the skipped batches. */
        .last_fetched_epoch = op->skip_to != 0 ? -1 : it->session->last_fetched_epoch,
        .done = on_read,
        .high_watermark = -1,
        .last_stable_offset = -1,
        .log_start_offset = -1,
        .diverging_epoch = -1,
        .diverging_end_offset = -1,
    };
    op->parse_next = false;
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

/* NULL at the end of the round. */
static struct fetch_partition *next_due(const struct fetch_op *op)
{
    return op->items != NULL ? TAILQ_NEXT(op->items->session, order)
                             : TAILQ_FIRST(&op->session->due);
}

/* False if the arena is full. */
static bool add_item(struct fetch_op *op, struct fetch_partition *p)
{
    struct fetch_item *it = op->spare != NULL ? op->spare
                                              : kb_arena_new(&op->rq->arena, struct fetch_item);
    if (it == NULL)
        return false;
    op->spare = it->next;
    it->op = op;
    it->session = p;
    it->next = op->items;
    op->items = p->item = it;
    op->count++;
    return true;
}

static void run(struct fetch_op *op)
{
    size_t bytes_end = op->bytes + SLICE_BYTES;
    op->in_loop = true;
    for (int i = 0; i < NODE_SLICE_ITEMS && !op->reading && op->bytes < bytes_end; i++) {
        struct fetch_partition *p = next_due(op);
        if (p == NULL || !add_item(op, p))
            break;
        start_read(p->item);
    }
    op->in_loop = false;
    if (op->reading)
        return;
    if (op->rq->arena.failed)
        answer(op);
    else if (next_due(op) != NULL)
        node_request_yield(op->rq, resume);
    else
        round_over(op);
}

static void start_round(struct node_request *rq)
{
    struct fetch_op *op = rq->op;
    op->stale = false;
    op->bytes = 0;
    op->any_data = false;
    op->no_memory = false;
    op->downloading = false;
    op->more = false;
    op->answer_now = false;
    fetch_session_refresh(op->session, rq);
    run(op);
}

static void on_wake(struct node_request *rq)
{
    struct fetch_op *op = rq->op;
    if (!op->stale && !op->no_memory && node_now(rq->node) < op->next_round_ms &&
        node_request_short_wait_until(rq) == UINT64_MAX)
        park(op, op->next_round_ms); /* that change of the metadata does not concern it */
    else if (!op->session->incremental && op->session->count > WIDE_PARTITIONS)
        node_request_yield(rq, start_round); /* one record may wake many such fetches */
    else
        start_round(rq);
}

static void on_change(void *arg)
{
    struct fetch_op *op = arg;
    if (!op->stale)
        node_request_wake(op->rq);
    op->stale = true;
}

static void cancel(struct node_request *rq)
{
    struct fetch_op *op = rq->op;
    op_release(op);
    fetch_session_done(rq->node, op->session);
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
    enum kw_error error = fetch_session_open(rq, op->req, &op->session);
    if (error == KW_UNKNOWN_SERVER_ERROR) {
        node_request_reject_no_memory(rq);
        return;
    }
    if (error != KW_NONE) {
        top_error(rq, error);
        return;
    }
    op->session->on_change = on_change;
    op->session->arg = op;
    uint32_t wait_ms = op->req->max_wait_ms > 0 ? (uint32_t)op->req->max_wait_ms : 0;
    op->deadline_ms = rq->received_us / 1000 + wait_ms;
    op->bytes_max = op->req->max_bytes > 0 ? (size_t)op->req->max_bytes : 0;
    if (op->bytes_max > n->config.fetch_bytes_max)
        op->bytes_max = n->config.fetch_bytes_max;
    apply_quota(op);
    node_request_attach(rq, op, cancel);
    start_round(rq);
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
    bool reads_whole_log = api_reads_waiting_records(rq->header.client_id);
    op->only_due = !reads_whole_log || KB_MUTANT("delay-holds-mirrors");
    op->rules = (struct fetch_batches_rules){
        .omits_empty = !reads_whole_log && node_request_needs(rq, KW_WORKAROUND_OMIT_EMPTY_BATCHES),
        .relists_aborted = node_request_needs(rq, KW_WORKAROUND_RELIST_ABORTED)};
    api_leader_wait_init(&op->leaders, rq);
    op->leaders.from_follower = rq->header.api_version >= 11 ||
                                req->replica_id == API_DEBUGGING_REPLICA_ID;
    struct fetch_cursor known = fetch_cursor_of(rq);
    for (int32_t i = 0; i < req->topics_count; i++) {
        fetch_cursor_enter(&known, &req->topics[i]);
        struct api_partition_ref ref = {
            .topic = rq->header.api_version >= 13 ? kw_str_null() : req->topics[i].topic,
            .topic_id = req->topics[i].topic_id};
        for (int32_t k = 0; k < req->topics[i].partitions_count; k++) {
            ref.index = req->topics[i].partitions[k].partition;
            ref.leader_epoch = req->topics[i].partitions[k].current_leader_epoch;
            if (fetch_cursor_is_quiet(&known, &req->topics[i].partitions[k]))
                op->leaders.ready_count++;
            else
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
