/* Appends of clients and of this broker's own coordinators: checks, the append, and who waits for
 * what. */
#include "broker/node/base/image.h"
#include "coordinator/metadata/policy.h"
#include "proto/cluster/registry.h"
#include "replication/log/format/head.h"
#include "proto/base/mutant.h"
#include "broker/node/partition/writer.h"
#include "broker/node/partition/private.h"
#include "broker/node/partition/producers.h"
#include "broker/node/partition/trash.h"
#include "coordinator/metadata/disks/directory.h"

static void finish(struct node_append_op *op, enum kw_error error)
{
    op->error = error;
    if (error != KW_NONE && error != KW_NOT_ENOUGH_REPLICAS_AFTER_APPEND &&
        error != KW_REQUEST_TIMED_OUT)
        op->base_offset = -1;
    op->done(op);
}

#define LEADER_FULL "The leader's disk is full. For the remedy, see: kvorum status"
#define FOLLOWER_FULL "A follower's disk is full or stalled. See: kvorum status"

static bool has_stalled_follower(const struct node_partition *p)
{
    const struct meta_partition *m = meta_image_partition(p->node->image, &p->topic_id, p->index);
    for (size_t i = 0; m != NULL && i < m->replicas_count; i++) {
        const struct meta_broker *b = meta_image_broker(p->node->image, m->replicas[i]);
        if (b != NULL && !b->fenced && meta_replica_disk(p->node->image, m, b->id).stalled)
            return true;
    }
    return false;
}

/* The end for a reason that passes, of a batch that is not in the log or may be cut from it. */
static void refuse(struct node_partition *p, struct node_append_op *op, enum kw_error error)
{
    /* Full brokers leave the ISR one by one, but the missing replicas are only a symptom. */
    if (p->dir->full && error == KW_NOT_ENOUGH_REPLICAS && !op->internal)
        error = KW_KAFKA_STORAGE_ERROR;
    if (error == KW_KAFKA_STORAGE_ERROR && p->dir->hung)
        op->error_text = "The leader's disk does not respond";
    else if (error == KW_KAFKA_STORAGE_ERROR && p->state == NODE_PARTITION_OPEN)
        op->error_text = LEADER_FULL;
    else if (error == KW_NOT_ENOUGH_REPLICAS && has_stalled_follower(p))
        op->error_text = FOLLOWER_FULL;
    node_refused_add(p, &op->sequence_, error);
    finish(op, error);
}

static void finish_waiting(struct node_partition *p, struct node_append_op *op, enum kw_error error)
{
    TAILQ_REMOVE(&p->produce_waits, op, waits_);
    op->waiting_ = false;
    if (error == KW_NOT_LEADER_OR_FOLLOWER)
        refuse(p, op, error);
    else
        finish(op, error);
}

static void release_batch(struct node_append_op *op)
{
    op->validation_ = node_validation_job_cancel(op->validation_);
    op->block_ = kb_block_unref(op->block_);
}

/* Take an operation out of the queue of those that are not appended yet. */
static void dequeue(struct node_partition *p, struct node_append_op *op)
{
    TAILQ_REMOVE(&p->retry_waits, op, waits_);
    op->retrying_ = false;
    release_batch(op);
}

/* ---- checks
 * ---------------------------------------------------------------------------------------- */

static enum kw_error check_role(struct node_partition *p, int16_t acks, uint64_t now_ms)
{
    if (p->state != NODE_PARTITION_OPEN)
        return p->state == NODE_PARTITION_FAILED ? KW_KAFKA_STORAGE_ERROR
                                                 : KW_NOT_LEADER_OR_FOLLOWER;
    switch (rep_check_append(p->rep, acks, now_ms)) {
    case REP_APPEND_OK:
        if (p->writer != NULL && p->writer->exclusive)
            return KW_NOT_LEADER_OR_FOLLOWER;
        return node_restore_has_open_txn(p) ? KW_NOT_LEADER_OR_FOLLOWER : KW_NONE;
    case REP_APPEND_NOT_LEADER:
    case REP_APPEND_CUT_OFF:
        return KW_NOT_LEADER_OR_FOLLOWER;
    case REP_APPEND_NOT_ENOUGH_REPLICAS:
        return KW_NOT_ENOUGH_REPLICAS;
    }
    return KW_UNKNOWN_SERVER_ERROR;
}

static enum kw_error verdict_error(enum log_producers_verdict v)
{
    switch (v) {
    case LOG_PRODUCERS_OK:
    case LOG_PRODUCERS_DUPLICATE:
        return KW_NONE;
    case LOG_PRODUCERS_OUT_OF_ORDER:
        return KW_OUT_OF_ORDER_SEQUENCE_NUMBER;
    case LOG_PRODUCERS_STALE_EPOCH:
        return KW_INVALID_PRODUCER_EPOCH;
    case LOG_PRODUCERS_TXN_STATE:
        return KW_INVALID_TXN_STATE;
    case LOG_PRODUCERS_FENCED:
        return KW_TRANSACTION_COORDINATOR_FENCED;
    }
    return KW_UNKNOWN_SERVER_ERROR;
}

/* ---- waiting
 * ------------------------------------------------------------------------------------------- */

static void wait_or_finish(struct node_partition *p, struct node_append_op *op)
{
    if (op->acks == 0) {
        finish(op, KW_NONE);
        return;
    }
    switch (rep_append_done(p->rep, op->leader_epoch_, op->last_offset, op->acks)) {
    case REP_APPEND_DONE:
        finish(op, KW_NONE);
        return;
    case REP_APPEND_EPOCH_ENDED:
        refuse(p, op, KW_NOT_LEADER_OR_FOLLOWER);
        return;
    case REP_APPEND_WAIT:
        break;
    }
    op->waiting_ = true;
    op->deadline_ms_ = op->timeout_ms == 0 ? UINT64_MAX : node_now(p->node) + op->timeout_ms;
    TAILQ_INSERT_TAIL(&p->produce_waits, op, waits_);
    if (op->in_log != NULL)
        op->in_log(op);
}

void node_produce_check(struct node_partition *p)
{
    struct node_append_op *op = NULL;
    struct node_append_op *next = NULL;
    TAILQ_FOREACH_SAFE(op, &p->produce_waits, waits_, next)
    {
        enum rep_append_done d = rep_append_done(p->rep, op->leader_epoch_, op->last_offset,
                                                 op->acks);
        if (d == REP_APPEND_DONE)
            finish_waiting(p, op, KW_NONE);
        else if (d == REP_APPEND_EPOCH_ENDED)
            finish_waiting(p, op, KW_NOT_LEADER_OR_FOLLOWER);
    }
}

void node_produce_fail_all(struct node_partition *p, enum rep_fail_reason reason)
{
    struct node_append_op *op = NULL;
    enum kw_error error = reason == REP_FAIL_LOG_FAILED || reason == REP_FAIL_DAMAGED
                              ? KW_KAFKA_STORAGE_ERROR
                              : KW_NOT_LEADER_OR_FOLLOWER;
    while ((op = TAILQ_FIRST(&p->produce_waits)) != NULL)
        finish_waiting(p, op, error);
    while ((op = TAILQ_FIRST(&p->retry_waits)) != NULL) {
        dequeue(p, op);
        refuse(p, op, KW_NOT_LEADER_OR_FOLLOWER);
    }
    node_verify_fail_all(p);
    node_writer_fail(p);
}

void node_produce_refuse_queued(struct node_partition *p)
{
    struct node_append_op *op = NULL;
    while ((op = TAILQ_FIRST(&p->retry_waits)) != NULL) {
        dequeue(p, op);
        refuse(p, op, KW_KAFKA_STORAGE_ERROR);
    }
}

void node_produce_expire(struct node_partition *p, uint64_t now_ms)
{
    struct node_append_op *op = NULL;
    struct node_append_op *next = NULL;
    TAILQ_FOREACH_SAFE(op, &p->produce_waits, waits_, next)
    {
        if (op->deadline_ms_ > now_ms)
            continue;
        if (has_stalled_follower(p))
            op->error_text = FOLLOWER_FULL;
        finish_waiting(p, op, KW_REQUEST_TIMED_OUT);
    }
}

/* ---- the append
 * -------------------------------------------------------------------------------------------- */

/* Batch bytes are in op->block_, checked. False: the log was busy and the operation waits for
 * space. */
static bool append_now(struct node_partition *p, struct node_append_op *op)
{
    struct log_appended appended;
    struct rep_effects fx;
    int r = log_append_leader(p->log, op->block_, op->position_, op->size_,
                              rep_leader_epoch(p->rep), &appended);
    switch (r) {
    case LOG_APPEND_OK:
        break;
    case LOG_APPEND_BUSY:
        return false;
    case LOG_APPEND_NO_SPACE:
        node_report_disk_full(p);
        refuse(p, op, KW_KAFKA_STORAGE_ERROR);
        return true;
    case LOG_APPEND_TOO_LARGE:
        if (op->size_ > LOG_BATCH_BYTES_MAX)
            node_limit_hit(p->node, NODE_LIMIT_STORED_BATCH_SIZE, LOG_BATCH_BYTES_MAX, p->topic);
        else
            node_limit_hit(p->node, NODE_LIMIT_SEGMENT_SIZE, (uint64_t)p->config.segment_bytes,
                           p->topic);
        finish(op, KW_RECORD_LIST_TOO_LARGE);
        return true;
    default:
        finish(op, KW_KAFKA_STORAGE_ERROR);
        return true;
    }
    if (log_producers_count(log_producers(p->log)) >= LOG_PRODUCERS_MAX)
        node_limit_hit(p->node, NODE_LIMIT_RECENT_PRODUCERS, LOG_PRODUCERS_MAX, p->topic);
    op->base_offset = appended.first_offset;
    op->last_offset = appended.last_offset;
    op->leader_epoch_ = rep_leader_epoch(p->rep);
    op->log_start_offset = node_partition_log_start(p);
    p->node->counters.client_appends++;
    p->node->counters.produce_bytes += op->size_;
    p->node->counters.produce_records += (uint64_t)(op->last_offset - op->base_offset + 1);
    p->traffic.produce_bytes += op->size_;
    p->traffic.produce_records += (uint64_t)(op->last_offset - op->base_offset + 1);
    rep_on_appended(p->rep, log_end_offset(p->log), node_now(p->node), &fx);
    node_partition_run(p, &fx);
    wait_or_finish(p, op);
    return true;
}

enum { GAP_PATIENCE_MS = 5000 };

/* All other members of the ISR have polled in this epoch since then. */
static bool leads_since(struct node_partition *p, uint64_t ms)
{
    struct rep_inspect i;
    rep_inspect(p->rep, node_now(p->node), &i);
    for (size_t k = 0; k < i.n_peers; k++) {
        if (i.peers[k].in_isr && i.peers[k].node_id != p->node->config.node_id &&
            node_replicate_polled_ms(p, i.peers[k].node_id) <= ms)
            return false;
    }
    return true;
}

static bool is_new_leader(const struct node_partition *p)
{
    return node_now(p->node) < p->led_since_ms + GAP_PATIENCE_MS;
}

/* May a producer be told that sequences are missing? It takes that for data loss: librdkafka gives
 * up, or takes the next epoch and sends all it has open again, also what is in the log.
 * A leader by an image that is out of date lacks what its successor acknowledged. So the producer
 * is sent to look for the leader first; when it comes back with the same, the ISR has followed here
 * meanwhile, or there is none but this. And a client that has just learned of a new leader may send
 * what it has made since before what the old one refused. */
static bool may_miss_sequences(struct node_partition *p, const struct node_sequence *s)
{
    uint64_t now_ms = node_now(p->node);
    if (is_new_leader(p) || node_stood_still(p->node, NODE_SENT_AGAIN_MS))
        return false;
    if (leads_since(p, now_ms)) /* there is no other member */
        return true;
    if (p->gap.seen_ms == 0 || now_ms > p->gap.seen_ms + NODE_SENT_AGAIN_MS) {
        p->gap.producer_id = s->producer_id;
        p->gap.seen_ms = now_ms;
    }
    if (p->gap.producer_id != s->producer_id || !leads_since(p, p->gap.seen_ms))
        return false;
    p->gap.seen_ms = 0;
    return true;
}

/* Whether an unknown producer's earlier batches must still be on their way: it cannot have been
 * forgotten, and they may have been refused before this broker led. A re-created topic continues
 * the leader epochs, so epoch 0 shows that the name is new. */
static bool awaits_first_batch(struct node_partition *p)
{
    const struct meta_partition *m = node_partition_metadata(p);
    return is_new_leader(p) && !log_producers_may_have_forgotten(log_producers(p->log)) &&
           log_epoch_at(p->log, 0) == 0 && m != NULL && m->last_unclean_epoch <= 0;
}

/* The skipped batches may be lost from the log, and then kafkajs would be refused forever. But they
 * may also be on their way to a former leader. kafkajs retries each send by itself, and would give
 * such a batch the sequence of this one. So the skip must outlast the client's request timeout. */
static enum kw_error skip_error(struct node_partition *p, const struct log_producer_batch *b,
                                const struct node_append_op *op)
{
    uint64_t now_ms = node_now(p->node);
    uint32_t patience_ms = p->node->config.times.sequence_skip;
    if (log_producers_skipping_s(log_producers(p->log), b, now_ms) >= patience_ms / 1000 &&
        now_ms >= p->led_since_ms + patience_ms)
        return KW_NONE;
    node_refused_add(p, &op->sequence_, KW_NOT_LEADER_OR_FOLLOWER);
    return KW_NOT_LEADER_OR_FOLLOWER;
}

/* The error for a batch that does not continue its producer's sequence (rule 10.9). As in Kafka, a
 * forgotten producer continues anywhere. A deposed leader may take any producer for a forgotten
 * one, but it commits nothing. */
static enum kw_error gap_error(struct node_partition *p, const struct log_producer_batch *b,
                               const struct node_append_op *op)
{
    struct log_producer_info known;
    bool is_known = log_producers_get(log_producers(p->log), b->producer_id, &known);
    enum kw_error before = node_refused_before(p, &op->sequence_);
    if (before != KW_NONE)
        return before;
    if (KB_MUTANT("forgotten-producer-refused") && !is_known &&
        !may_miss_sequences(p, &op->sequence_))
        return KW_NOT_LEADER_OR_FOLLOWER;
    if (!is_known && !(b->transactional && op->transaction_v2))
        return awaits_first_batch(p) ? KW_NOT_LEADER_OR_FOLLOWER : KW_NONE;
    if (log_producers_gap_explains(log_producers(p->log), b))
        return skip_error(p, b, op);
    if (!may_miss_sequences(p, &op->sequence_))
        return KW_NOT_LEADER_OR_FOLLOWER;
    if (!is_known) /* in protocol 2, each transaction starts at sequence 0 */
        return KW_OUT_OF_ORDER_SEQUENCE_NUMBER;
    kb_log_rate_warn(
        &p->node->replicas->sequence_rate, node_now(p->node), "produce",
        "event=out_of_order tp=%s-%d producer=%lld epoch=%d sequence=%d known_epoch=%d "
        "last_sequence=%d",
        p->topic, p->index, (long long)b->producer_id, b->producer_epoch, b->base_sequence,
        known.epoch, known.last_sequence);
    return KW_OUT_OF_ORDER_SEQUENCE_NUMBER;
}

/* After an abort the log accepts any sequence, so no gap shows that a batch would overtake one that
 * was refused. */
static enum kw_error overtaking_error(struct node_partition *p, const struct node_append_op *op)
{
    struct log_producer_info known;
    bool any_sequence = op->transactional_ &&
                        log_producers_get(log_producers(p->log), op->sequence_.producer_id,
                                          &known) &&
                        known.last_sequence < 0;
    return any_sequence ? node_refused_before(p, &op->sequence_) : KW_NONE;
}

/* A new producer id needs memory. Every client retries NOT_ENOUGH_REPLICAS. */
static bool admit_producer(struct node_partition *p, struct node_append_op *op)
{
    struct log_producer_info known;
    if (op->sender == NULL ||
        log_producers_get(log_producers(p->log), op->sequence_.producer_id, &known) ||
        node_producers_admit(p, op->sender))
        return true;
    op->error_text = "The broker has no room for more producer ids. Raise its "
                     "kvorum.memory.max.bytes, or reuse producers if they are short-lived";
    refuse(p, op, KW_NOT_ENOUGH_REPLICAS);
    return false;
}

/* Sequence check just before the append: earlier batches of the same producer may have waited for
 * space. */
static bool check_sequence(struct node_partition *p, struct node_append_op *op)
{
    /* gap_error decides about an unknown producer that does not start at 0. */
    const struct log_producers_rules rules = {.zero_when_unknown = true,
                                              .marker_above = op->transaction_v2};
    struct log_producer_batch b;
    struct log_producers_original original;
    int r = log_producer_batch_parse(op->block_->data + op->position_, op->size_, &b);
    if (r < 0) {
        finish(op, KW_CORRUPT_MESSAGE);
        return false;
    }
    if (b.producer_id < 0)
        return true;
    /* Without its producer state, the leader could take a retry for a new batch. */
    if (node_partition_awaits_producers(p)) {
        refuse(p, op, KW_KAFKA_STORAGE_ERROR);
        return false;
    }
    enum log_producers_verdict v = log_producers_check(log_producers(p->log), &b, &rules,
                                                       &original);
    if (v == LOG_PRODUCERS_OUT_OF_ORDER || v == LOG_PRODUCERS_OK) {
        enum kw_error error = v == LOG_PRODUCERS_OK ? overtaking_error(p, op)
                                                    : gap_error(p, &b, op);
        if (error != KW_NONE) {
            finish(op, error);
            return false;
        }
        v = LOG_PRODUCERS_OK;
    }
    if (v != LOG_PRODUCERS_OK && v != LOG_PRODUCERS_DUPLICATE) {
        finish(op, verdict_error(v));
        return false;
    }
    if (v == LOG_PRODUCERS_OK && !admit_producer(p, op))
        return false;
    node_refused_passed(p, &op->sequence_);
    if (v == LOG_PRODUCERS_OK)
        return true;
    /* Rule 3.5: a duplicate waits exactly as its original would. */
    op->base_offset = original.base_offset;
    op->last_offset = original.last_offset;
    op->log_append_time_ms = original.max_timestamp; /* as in Kafka, even with CreateTime */
    op->leader_epoch_ = rep_leader_epoch(p->rep);
    op->log_start_offset = node_partition_log_start(p);
    if (KB_MUTANT("duplicate-answered-at-once"))
        op->acks = 0;
    wait_or_finish(p, op);
    return false;
}

/* Rules 14.1 and 14.30. False: the operation has ended. */
static bool check_writable(struct node_partition *p, struct node_append_op *op)
{
    const struct meta_image *image = p->node->image;
    const struct meta_topic *t = meta_image_topic_by_id(image, &p->topic_id);
    if (KB_MUTANT("mirror-accepts-clients"))
        return true;
    enum meta_owner owner = t != NULL ? meta_topic_owner(t, false) : META_OWNER_CLIENTS;
    struct meta_permit permit = meta_owner_permits(owner, op->internal ? META_OP_BROKER_APPEND
                                                                       : META_OP_PRODUCE);
    if (permit.error == KW_NONE || owner == META_OWNER_COORDINATOR) /* the API has decided that */
        return true;
    if (KB_MUTANT("mirror-reverse-without-fence") && owner == META_OWNER_REVERSAL)
        return true;
    if (!p->leading) { /* this image may be older than the leader's */
        refuse(p, op, KW_NOT_LEADER_OR_FOLLOWER);
        return false;
    }
    op->error_text = permit.text;
    if (owner == META_OWNER_MIRROR)
        op->error_text = p->node->replicas->writer->explain(image, t, permit.text);
    finish(op, permit.error);
    return false;
}

/* Rule 18.1. False: the operation has ended. */
static bool check_single_writer(struct node_partition *p, struct node_append_op *op)
{
    if (op->internal || !node_writes_schemas(p->node) || strcmp(p->topic, KC_REGISTRY_TOPIC) != 0)
        return true;
    if (KB_MUTANT("schemas-two-writers"))
        return true;
    struct meta_permit permit = meta_owner_permits(META_OWNER_REGISTRY, META_OP_PRODUCE);
    op->error_text = permit.text;
    finish(op, permit.error);
    return false;
}

static bool try_append(struct node_partition *p, struct node_append_op *op)
{
    if (!check_writable(p, op)) /* The leader may have been fenced while the batch waited. */
        return true;
    enum kw_error error = check_role(p, op->acks, node_now(p->node));
    if (error != KW_NONE) {
        refuse(p, op, error);
        return true;
    }
    if (!check_sequence(p, op) || !check_single_writer(p, op))
        return true;
    return append_now(p, op);
}

void node_produce_retry(struct node_partition *p)
{
    struct node_append_op *op = NULL;
    while ((op = TAILQ_FIRST(&p->retry_waits)) != NULL) {
        struct kb_block *block = op->block_;
        if (op->validation_ != NULL) {
            node_validation_job_start(op->validation_);
            return;
        }
        TAILQ_REMOVE(&p->retry_waits, op, waits_);
        op->retrying_ = false;
        if (!try_append(p, op)) {
            op->retrying_ = true;
            TAILQ_INSERT_HEAD(&p->retry_waits, op, waits_);
            return;
        }
        (void)kb_block_unref(block);
    }
}

static void report_limit(const struct node_partition *p, const struct node_validation *v)
{
    if (v->verdict.output_exceeded && v->rules.output_bytes_max != KW_BATCH_UNPACKED_BYTES_MAX)
        node_limit_hit(p->node, NODE_LIMIT_REQUEST_SIZE, v->rules.output_bytes_max, p->topic);
    else if (v->verdict.output_exceeded)
        node_limit_hit(p->node, NODE_LIMIT_DECOMPRESSED_BATCH_SIZE, v->rules.output_bytes_max,
                       p->topic);
    else if (v->verdict.record_exceeded)
        node_limit_hit(p->node, NODE_LIMIT_DECOMPRESSED_RECORD_SIZE,
                       (uint64_t)v->rules.record_bytes_max, p->topic);
    else if (v->verdict.error == KW_MESSAGE_TOO_LARGE)
        node_limit_hit(p->node, NODE_LIMIT_BATCH_SIZE, v->rules.batch_bytes_max, p->topic);
}

/* The producer learns only INVALID_TIMESTAMP, although the wrong clock may be this broker's. */
static void report_timestamp(const struct node_partition *p, const struct node_validation *v)
{
    if (v->verdict.error != KW_INVALID_TIMESTAMP || v->verdict.bad_records_count == 0)
        return;
    double ahead_ms = (double)v->verdict.max_timestamp - (double)v->rules.now_ms;
    bool ahead = ahead_ms > (double)v->rules.after_ms_max;
    if (!ahead)
        ahead_ms = (double)v->verdict.batch.base_timestamp - (double)v->rules.now_ms;
    kb_log_rate_warn(
        &p->node->replicas->timestamp_rate, node_now(p->node), "produce",
        "event=timestamp_refused tp=%s ahead_of_broker_ms=%.0f key=message.timestamp.%s.max.ms "
        "hint=\"compare the clocks of the producer and this broker\"",
        p->name, ahead_ms, ahead ? "after" : "before");
}

/* Copy the results into op. If the batch was rewritten, op->block_ borrows the new one. */
static enum kw_error take_validation(struct node_append_op *op, const struct node_validation *v)
{
    report_limit(op->partition, v);
    report_timestamp(op->partition, v);
    op->bad_records_count = v->verdict.bad_records_count;
    memcpy(op->bad_records, v->verdict.bad_records,
           (size_t)op->bad_records_count * sizeof(op->bad_records[0]));
    op->error_text = v->verdict.text;
    op->log_append_time_ms = v->verdict.log_append_time_ms;
    if (v->rewritten != NULL) {
        op->block_ = v->rewritten;
        op->position_ = 0;
        op->size_ = v->rewritten->size;
    }
    return v->verdict.error;
}

static void on_validated(void *arg, const struct node_validation *v)
{
    struct node_append_op *op = arg;
    struct node_partition *p = op->partition;
    op->validation_ = NULL;
    if (v->rewritten != NULL) /* the queue keeps the reference on the new block instead */
        (void)kb_block_unref(op->block_);
    enum kw_error error = take_validation(op, v);
    if (error != KW_NONE) {
        node_append_cancel(op); /* the append may still wait for its transaction coordinator */
        finish(op, error);
    }
    node_produce_retry(p);
}

/* Validate now, or leave a job in op->validation_. */
static enum kw_error validate(struct node_append_op *op, struct node_validation *v)
{
    struct node_partition *p = op->partition;
    node_partition_batch_rules(p, &v->rules); /* also brings p->config up to date */
    v->rules.zstd_allowed = op->zstd_allowed;
    v->codec = (int)p->config.compression;
    v->level = p->config.compression_level;
    v->block = op->block;
    v->position = op->position;
    v->size = op->size;
    bool finished = node_validate_inline(p->node->env, v);
    op->work_bytes = v->work_bytes;
    if (finished)
        return take_validation(op, v);
    op->validation_ = node_validation_job_new(p->node, v, on_validated, op);
    return KW_NONE;
}

static void read_producer(struct node_append_op *op)
{
    struct log_producer_batch b;
    /* What cannot be read here is refused by the validation. */
    if (op->internal || log_producer_batch_parse(op->block->data + op->position, op->size, &b) < 0)
        b = (struct log_producer_batch){.producer_id = -1};
    op->sequence_ = (struct node_sequence){b.producer_id, b.producer_epoch, b.base_sequence};
    op->transactional_ = b.transactional;
    op->idempotent = b.producer_id >= 0;
}

/* Append now, or behind the operations that wait. */
static void enqueue(struct node_partition *p, struct node_append_op *op)
{
    bool first = TAILQ_EMPTY(&p->retry_waits) || KB_MUTANT("appends-in-validation-order");
    node_partition_touch(p);
    if (first && op->validation_ == NULL && try_append(p, op))
        return;
    op->retrying_ = true;
    (void)kb_block_ref(op->block_);
    TAILQ_INSERT_TAIL(&p->retry_waits, op, waits_);
    if (first && op->validation_ != NULL)
        node_validation_job_start(op->validation_);
    if (op->checked_ahead_ && op->in_order != NULL)
        op->in_order(op);
}

/* ---- transactions ---- */

static void on_verified(struct node_verify_op *verify, enum kw_error error)
{
    struct node_append_op *op = verify->user;
    struct kb_block *block = op->block_;
    if (error == KW_NONE && op->error == KW_NONE) {
        enqueue(op->partition, op);
        (void)kb_block_unref(block);
        return;
    }
    release_batch(op);
    if (error != KW_NONE) {
        op->log_start_offset = -1;
        op->bad_records_count = 0;
        op->error_text = NULL;
    }
    if (error == KW_NONE) {
        error = op->error;
    } else if (error == KW_COORDINATOR_NOT_AVAILABLE) {
        op->error_text = "The transaction coordinator could not verify the write";
        error = KW_NOT_ENOUGH_REPLICAS; /* as in Kafka: every producer retries this error */
    } else if (error == KW_TRANSACTION_ABORTABLE) {
        op->error_text = "The partition is not in an open transaction of this producer";
    }
    if (error == KW_NOT_ENOUGH_REPLICAS || error == KW_NOT_LEADER_OR_FOLLOWER)
        refuse(op->partition, op, error);
    else
        finish(op, error);
}

/* As in Kafka, a batch that is going to be refused still adds its partition to the transaction.
 * Otherwise the producer, which counts the partition as added, could not commit. */
static void verify(struct node_append_op *op, enum kw_error refusal)
{
    op->error = refusal;
    (void)kb_block_ref(op->block_);
    op->verify_ = (struct node_verify_op){
        .partition = op->partition,
        .transactional_id = op->transactional_id,
        .producer_id = op->sequence_.producer_id,
        .producer_epoch = op->sequence_.producer_epoch,
        .add = op->transaction_v2,
        .done = on_verified,
        .user = op,
    };
    if (op->transactional_id.data != NULL) {
        node_verify(&op->verify_);
        return;
    }
    op->error_text = "A transactional batch needs a transactional id in its request";
    on_verified(&op->verify_, KW_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
}

bool node_append_is_marker(const struct node_append_op *op, struct log_producer_batch *ret)
{
    return op->internal &&
           log_producer_batch_parse(op->block_->data + op->position_, op->size_, ret) == 0 &&
           ret->control;
}

static void note_marker(const struct node_append_op *op)
{
    struct log_producer_batch marker;
    if (!node_append_is_marker(op, &marker))
        return;
    node_verify_note_marker(op->partition, &marker, op->transaction_v2);
    if (!op->transaction_v2) /* else its epoch is that of the next transaction */
        node_refused_forget(op->partition, marker.producer_id, marker.producer_epoch);
}

/* ---- entry points ---- */

void node_append(struct node_append_op *op)
{
    struct node_partition *p = op->partition;
    struct node_validation v = {0};
    op->base_offset = -1;
    op->last_offset = -1;
    op->bad_records_count = 0;
    op->error_text = NULL;
    op->log_append_time_ms = -1;
    op->log_start_offset = -1;
    op->work_bytes = 0;
    op->validation_ = NULL;
    op->waiting_ = false;
    op->retrying_ = false;
    op->verify_.waits_for_ = NULL;
    node_partition_touch(p);
    read_producer(op);
    if (!check_writable(p, op))
        return;
    enum kw_error error = check_role(p, op->acks, node_now(p->node));
    if (error == KW_NONE || error == KW_NOT_ENOUGH_REPLICAS)
        op->log_start_offset = node_partition_log_start(p);
    bool verifies = op->transactional_ && op->idempotent;
    if (error != KW_NONE && !(verifies && error == KW_NOT_ENOUGH_REPLICAS)) {
        refuse(p, op, error);
        return;
    }
    op->block_ = op->block;
    op->position_ = op->position;
    op->size_ = op->size;
    if (error == KW_NONE && !op->internal)
        error = validate(op, &v);
    if (error != KW_NONE && !verifies) {
        finish(op, error);
        return;
    }
    op->checked_ahead_ = op->validation_ != NULL && !v.large && !v.checked;
    note_marker(op);
    if (op->transactional_)
        verify(op, error);
    else
        enqueue(p, op);
    (void)kb_block_unref(v.rewritten);
}

void node_append_cancel(struct node_append_op *op)
{
    struct node_partition *p = op->partition;
    bool blocked_others = op->validation_ != NULL && op == TAILQ_FIRST(&p->retry_waits);
    if (op->waiting_)
        TAILQ_REMOVE(&p->produce_waits, op, waits_);
    if (op->retrying_)
        dequeue(p, op);
    if (op->verify_.waits_for_ != NULL)
        release_batch(op);
    node_verify_cancel(&op->verify_);
    op->waiting_ = false;
    if (blocked_others)
        node_produce_retry(p);
}
