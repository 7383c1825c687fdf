/* Client reads of one partition: the replica's bounds, then the log's bytes or the bucket's. */
#include "broker/node/partition/gate.h"
#include "broker/node/partition/local_retention.h"
#include "broker/node/partition/log_start.h"
#include "broker/node/partition/offsets.h"
#include "broker/node/partition/private.h"
#include "broker/node/partition/remote.h"
#include "proto/base/mutant.h"
#include "replication/log/ranges.h"

/* Consumers do not retry CORRUPT_MESSAGE, so it is not for records that the bucket will serve. */
static enum kw_error unreadable_error(struct node_partition *p, int64_t offset)
{
    enum kw_error error = node_partition_read_error(p, offset);
    return error == KW_CORRUPT_MESSAGE && node_local_retention_covers_range(p, offset)
               ? KW_KAFKA_STORAGE_ERROR
               : error;
}

static enum kw_error read_error(enum rep_read_result r)
{
    switch (r) {
    case REP_READ_OK:
    case REP_READ_WAIT:
    case REP_READ_DIVERGING:
        return KW_NONE;
    case REP_READ_OUT_OF_RANGE:
        return KW_OFFSET_OUT_OF_RANGE;
    case REP_READ_NOT_AVAILABLE:
        return KW_OFFSET_NOT_AVAILABLE;
    case REP_READ_NOT_LEADER:
        return KW_NOT_LEADER_OR_FOLLOWER;
    case REP_READ_FENCED_EPOCH:
        return KW_FENCED_LEADER_EPOCH;
    case REP_READ_UNKNOWN_EPOCH:
        return KW_UNKNOWN_LEADER_EPOCH;
    }
    return KW_UNKNOWN_SERVER_ERROR;
}

static void finish(struct node_read_op *op, enum kw_error error)
{
    op->error = error;
    op->done(op);
}

int64_t node_partition_last_stable(const struct node_partition *p)
{
    return log_last_stable_offset(p->log, rep_hw(p->rep));
}

/* False: segments were removed during the read, and the index may lack their transactions. */
static bool find_aborted(struct node_read_op *op)
{
    const struct log *log = op->partition->log;
    if (op->aborted_version_ != log_aborted_version(log))
        return false;
    op->aborted = log_aborted_find(log_aborted(log), op->offset, op->log_read.next_offset,
                                   &op->aborted_count);
    return true;
}

int node_partition_read_log(struct node_partition *p, struct log_read *r)
{
    return log_read(p->log, r);
}

void node_partition_count_fetched(struct node_partition *p, uint64_t bytes)
{
    p->node->counters.fetch_bytes += bytes;
    p->traffic.fetch_bytes += bytes;
}

static void finish_with_records(struct node_read_op *op, int64_t next_offset, int64_t bound)
{
    struct node_partition *p = op->partition;
    op->more = op->records.size > 0 && next_offset < bound;
    if (!op->parsed) /* such a reader sends only a part, and counts that */
        node_partition_count_fetched(p, op->records.size);
    finish(op, KW_NONE);
}

/* Local retention has removed what a read was for, and the bucket has it. */
static bool is_overtaken(const struct node_read_op *op)
{
    const struct node_partition *p = op->partition;
    int64_t local_start = node_partition_local_start(p);
    return op->log_read.offset < local_start && node_partition_log_start(p) < local_start;
}

static void read_local(struct node_read_op *op, int64_t offset, int64_t bound, bool as_files);

static bool is_too_costly(const struct node_read_op *op)
{
    const struct kb_flow *flow = &op->partition->node->flow;
    size_t bytes = kb_flow_cost(flow, &op->records);
    return bytes > 0 && !kb_flow_may_buffer(flow, bytes);
}

static bool prefers_file(const struct node_read_op *op)
{
    return op->log_read.file != NULL && is_too_costly(op);
}

static void spare_memory(struct node_read_op *op)
{
    uint64_t size = op->records.size;
    if (!prefers_file(op))
        return;
    kb_chain_release(&op->records);
    kb_chain_add_file(&op->records, op->log_read.file, op->log_read.file_position, size);
}

/* File ranges keep no memory. They also let readers of the page cache pass those that wait for the
 * disk. */
static bool needs_files(const struct node_read_op *op, int result)
{
    return !op->parsed && !op->log_read.as_files && (result == -KB_ELIMIT || is_too_costly(op));
}

static void log_result(struct node_read_op *op, int result)
{
    struct node_partition *p = op->partition;
    op->records = op->log_read.records;
    op->log_read.records = (struct kb_chain){0};
    /* If the replica is leaving or being reset, the records are from its former log. */
    if (p->state != NODE_PARTITION_OPEN) {
        kb_chain_release(&op->records);
        finish(op, KW_NOT_LEADER_OR_FOLLOWER);
        return;
    }
    if (is_overtaken(op) && !KB_MUTANT("tier-overtaken-read-fails")) {
        node_read_release(op);
        node_read(op);
        return;
    }
    if (!op->parsed)
        spare_memory(op);
    if (needs_files(op, result)) {
        node_read_release(op);
        read_local(op, op->log_read.offset, op->log_read.bound_offset, true);
        return;
    }
    node_upkeep_hooks(p)->read_ended(p, &op->log_read, result);
    switch (result) {
    case LOG_READ_OK:
        if (op->read_committed && !KB_MUTANT("txn-aborts-not-listed") && !find_aborted(op)) {
            node_read_release(op);
            op->more = true; /* the consumer gets an empty response at once, and asks again */
            finish(op, KW_NONE);
            return;
        }
        finish_with_records(op, op->log_read.next_offset, op->log_read.bound_offset);
        return;
    case LOG_READ_OUT_OF_RANGE: /* retention passed by meanwhile */
        finish(op, KW_OFFSET_OUT_OF_RANGE);
        return;
    case -KB_ELIMIT:
        node_limit_hit(p->node, NODE_LIMIT_READ_MEMORY, p->node->flow.reads.limit_bytes, p->topic);
        op->no_memory = true;
        kb_flow_await_read(&p->node->flow);
        finish(op, KW_NONE);
        return;
    default:
        finish(op, unreadable_error(p, op->offset));
        return;
    }
}

static void on_log_read(struct log_read *r, int result)
{
    struct node_read_op *op = r->user;
    op->pending_ = false;
    node_disk_wait_end(&op->disk_wait_);
    log_result(op, result);
}

static void give_up(struct node_disk_wait *w)
{
    struct node_read_op *op =
        (struct node_read_op *)((char *)w - offsetof(struct node_read_op, disk_wait_));
    node_read_cancel(op);
    finish(op, KW_KAFKA_STORAGE_ERROR);
}

static void read_local(struct node_read_op *op, int64_t offset, int64_t bound, bool as_files)
{
    struct node_partition *p = op->partition;
    op->log_read = (struct log_read){
        .offset = offset,
        .bound_offset = bound,
        .max_bytes = op->max_bytes,
        .min_one = op->min_one,
        .budget = &p->node->flow.reads,
        .parsed = op->parsed,
        .may_skip = op->only_due, /* mirrors read without it */
        .as_files = as_files || !kb_flow_may_buffer(&p->node->flow, 0),
        .done = on_log_read,
        .user = op,
    };
    if (KB_MUTANT("read-skips-corrupt-range") && log_range_at(p->log, op->offset, NULL))
        op->log_read.offset = bound - 1;
    op->aborted_version_ = log_aborted_version(p->log);
    int result = log_read(p->log, &op->log_read);
    op->pending_ = result == LOG_READ_PENDING;
    if (op->pending_)
        node_disk_wait_begin(p, &op->disk_wait_, give_up);
    else
        log_result(op, result);
}

static void read_remote(struct node_read_op *op, int64_t bound)
{
    struct node_partition *p = op->partition;
    int64_t end = node_partition_remote_only_end(p);
    int64_t local_start = node_partition_local_start(p);
    op->error = KW_NONE;
    int64_t next = op->offset < end ? p->node->replicas->remote->read(op, bound) : op->offset;
    int64_t next_local = next > local_start ? next : local_start;
    if (op->records.size == 0)
        node_read_release(op);
    if (op->error != KW_NONE)
        finish(op, op->error);
    else if (op->records.size == 0 && next >= end && next_local < bound)
        read_local(op, next_local, bound, false); /* the bucket's part ends with a gap */
    else
        finish_with_records(op, next, bound);
}

static void read_below(struct node_read_op *op, int64_t bound)
{
    int64_t due_end = op->only_due ? node_gate_due_end(op->partition) : INT64_MAX;
    if (due_end < bound && !KB_MUTANT("delay-checks-first-batch"))
        bound = due_end;
    op->not_due = op->offset >= due_end;
    if (op->not_due)
        finish(op, KW_NONE);
    else if (op->offset < node_partition_local_start(op->partition))
        read_remote(op, bound);
    else
        read_local(op, op->offset, bound, false);
}

void node_read(struct node_read_op *op)
{
    struct node_partition *p = op->partition;
    struct rep_read_answer answer;
    op->records = (struct kb_chain){0};
    op->more = false;
    op->aborted = NULL;
    op->aborted_count = 0;
    op->high_watermark = -1;
    op->last_stable_offset = -1;
    op->log_start_offset = -1;
    op->diverging_epoch = -1;
    op->diverging_end_offset = -1;
    op->no_memory = false;
    op->downloading = false;
    op->not_due = false;
    op->pending_ = false;
    if (p->state != NODE_PARTITION_OPEN) {
        finish(op, p->state == NODE_PARTITION_FAILED ? KW_KAFKA_STORAGE_ERROR
                                                     : KW_NOT_LEADER_OR_FOLLOWER);
        return;
    }
    if (node_partition_awaits_backup(p)) {
        finish(op, KW_OFFSET_NOT_AVAILABLE);
        return;
    }
    struct rep_read read = {
        .offset = op->offset,
        .leader_epoch = op->current_leader_epoch,
        .last_epoch = op->last_fetched_epoch,
        .isolation = op->read_committed && !KB_MUTANT("txn-read-past-lso") ? REP_READ_COMMITTED
                                                                           : REP_READ_UNCOMMITTED,
        .last_stable = node_partition_last_stable(p),
    };
    enum rep_read_result r = rep_consumer_read(p->rep, &read, node_now(p->node), &answer);
    if (r == REP_READ_NOT_LEADER && op->from_follower)
        r = node_follower_read(p, read, &answer);
    bool succeeds = r == REP_READ_OK || r == REP_READ_WAIT;
    if (succeeds && op->read_committed && node_partition_awaits_producers(p)) {
        finish(op, KW_KAFKA_STORAGE_ERROR);
        return;
    }
    if (r != REP_READ_NOT_LEADER)
        node_read_show_offsets(op, answer.high_watermark, answer.log_start);
    if (r == REP_READ_DIVERGING) {
        op->diverging_epoch = answer.diverging.epoch;
        op->diverging_end_offset = answer.diverging.end_offset;
    }
    if (r != REP_READ_OK) {
        finish(op, read_error(r));
        return;
    }
    read_below(op, answer.bound);
}

bool node_read_add_from_file(const struct node_read_op *op, uint64_t position, uint64_t size,
                             struct kb_chain *to)
{
    KB_ASSERT(op->parsed && position + size <= op->records.size);
    if (!prefers_file(op))
        return false;
    kb_chain_add_file(to, op->log_read.file, op->log_read.file_position + position, size);
    return true;
}

void node_read_release(struct node_read_op *op)
{
    op->log_read.file = NULL;
    kb_chain_release(&op->records);
    op->aborted = kb_free(op->aborted);
    op->aborted_count = 0;
}

void node_read_cancel(struct node_read_op *op)
{
    if (op->pending_) {
        log_read_cancel(&op->log_read);
        node_disk_wait_end(&op->disk_wait_);
    }
    op->pending_ = false;
}

enum kw_error node_partition_check_leader(struct node_partition *p, int32_t current_leader_epoch)
{
    if (p->state != NODE_PARTITION_OPEN)
        return p->state == NODE_PARTITION_FAILED ? KW_KAFKA_STORAGE_ERROR
                                                 : KW_NOT_LEADER_OR_FOLLOWER;
    return read_error(rep_check_epoch(p->rep, current_leader_epoch, false));
}

/* ---- parked fetches
 * ------------------------------------------------------------------------------------ */

void node_fetch_wait_add(struct node_partition *p, struct node_fetch_wait *w)
{
    KB_ASSERT(!w->registered);
    w->partition = p;
    w->registered = true;
    TAILQ_INSERT_TAIL(&p->fetch_waits, w, entries);
}

void node_fetch_wait_remove(struct node_fetch_wait *w)
{
    if (!w->registered)
        return;
    TAILQ_REMOVE(&w->partition->fetch_waits, w, entries);
    w->registered = false;
}

void node_partition_wake(struct node_partition *p)
{
    struct node_fetch_wait *w = NULL;
    while ((w = TAILQ_FIRST(&p->fetch_waits)) != NULL) {
        node_fetch_wait_remove(w);
        w->fn(w);
    }
}

/* ---- DeleteRecords (rule 10.3)
 * ----------------------------------------------------------------------------- */

static int64_t low_watermark(const struct node_partition *p)
{
    int64_t local = rep_low_watermark(p->rep);
    int64_t remote = node_partition_committed_start(p);
    return local < remote ? local : remote;
}

static void delete_finish(struct node_delete_op *op, enum kw_error error)
{
    op->error = error;
    op->low_watermark = error == KW_NONE ? low_watermark(op->partition) : -1;
    op->done(op);
}

static enum rep_append_done delete_done(const struct node_delete_op *op)
{
    enum rep_append_done d = rep_delete_done(op->partition->rep, op->leader_epoch_, op->offset);
    bool committed = node_partition_committed_start(op->partition) >= op->offset ||
                     KB_MUTANT("tier-delete-not-committed");
    return d == REP_APPEND_DONE && !committed ? REP_APPEND_WAIT : d;
}

void node_delete_records(struct node_delete_op *op)
{
    struct node_partition *p = op->partition;
    int64_t to = 0;
    op->waiting_ = false;
    if (p->state != NODE_PARTITION_OPEN) {
        delete_finish(op, KW_NOT_LEADER_OR_FOLLOWER);
        return;
    }
    switch (rep_check_delete(p->rep, op->offset, node_now(p->node), &to)) {
    case REP_DELETE_OK:
        break;
    case REP_DELETE_NOT_LEADER:
        delete_finish(op, KW_NOT_LEADER_OR_FOLLOWER);
        return;
    case REP_DELETE_OUT_OF_RANGE:
        delete_finish(op, KW_OFFSET_OUT_OF_RANGE);
        return;
    case REP_DELETE_NOT_ENOUGH_REPLICAS:
        delete_finish(op, KW_NOT_ENOUGH_REPLICAS);
        return;
    }
    op->offset = to;
    op->leader_epoch_ = rep_leader_epoch(p->rep);
    op->deadline_ms_ = node_now(p->node) + op->timeout_ms;
    node_log_start_delete(p, to);
    /* Only this one is checked: a request may name the partition many times. */
    if (delete_done(op) == REP_APPEND_DONE) {
        delete_finish(op, KW_NONE);
        return;
    }
    op->waiting_ = true;
    node_partition_touch(p);
    TAILQ_INSERT_TAIL(&p->delete_waits, op, waits_);
}

void node_deletes_check(struct node_partition *p)
{
    struct node_delete_op *op = NULL;
    struct node_delete_op *next = NULL;
    uint64_t now_ms = node_now(p->node);
    TAILQ_FOREACH_SAFE(op, &p->delete_waits, waits_, next)
    {
        enum rep_append_done d = delete_done(op);
        if (d == REP_APPEND_WAIT && now_ms < op->deadline_ms_)
            continue;
        TAILQ_REMOVE(&p->delete_waits, op, waits_);
        op->waiting_ = false;
        delete_finish(op, d == REP_APPEND_DONE   ? KW_NONE
                          : d == REP_APPEND_WAIT ? KW_REQUEST_TIMED_OUT
                                                 : KW_NOT_LEADER_OR_FOLLOWER);
    }
}

void node_deletes_fail_all(struct node_partition *p)
{
    struct node_delete_op *op = NULL;
    while ((op = TAILQ_FIRST(&p->delete_waits)) != NULL) {
        TAILQ_REMOVE(&p->delete_waits, op, waits_);
        op->waiting_ = false;
        delete_finish(op, KW_NOT_LEADER_OR_FOLLOWER);
    }
}

bool node_deletes_pending(const struct node_partition *p)
{
    return !TAILQ_EMPTY(&p->delete_waits);
}

void node_delete_cancel(struct node_delete_op *op)
{
    if (op->waiting_)
        TAILQ_REMOVE(&op->partition->delete_waits, op, waits_);
    op->waiting_ = false;
}
