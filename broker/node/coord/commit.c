/* Appends a shard's records and delays responses until they are committed (rule 6.3). */
#include "broker/node/coord/private.h"
#include "proto/base/mutant.h"
#include "broker/node/base/defaults.h"

enum {
    BATCH_BYTES_LEAST = 512 << 10, /* half of the smallest segment */
    BATCH_BYTES_MOST = 32 << 20,
};

/* An uncommitted batch and the responses that depend on it. */
struct coord_batch {
    struct node_append_op append; /* first */
    struct coord_shard *shard;
    struct kb_block *block;
    int64_t producer_id;            /* -1 outside a transaction */
    int64_t replayed_at;            /* the offset that replay_at got for its first record */
    struct coord_marker_op *marker; /* waits for this batch; may be NULL */
    bool in_log;
    bool done;
    uint64_t deadline_ms;
    struct coord_replies replies;
    TAILQ_HEAD(, coord_waiter) waiters;
    TAILQ_ENTRY(coord_batch) entries;
};

/* ---- responses ---- */

static void send_replies(struct coord_shard *s, struct coord_replies *replies, enum kw_error error)
{
    struct coord_reply *r = NULL;
    while ((r = TAILQ_FIRST(replies)) != NULL) {
        TAILQ_REMOVE(replies, r, entries);
        struct node_request *rq = kb_map_remove(&s->parked, r->token);
        if (error != KW_NONE)
            s->type->fail_reply(r, error);
        if (rq != NULL) {
            if (s->node->freeing)
                node_request_free(rq);
            else
                node_request_reply(rq, s->type->write_reply, r);
        }
        (void)coord_reply_free(r);
    }
}

static void complete(struct coord_shard *s, const struct coord_waiter *w, enum kw_error error)
{
    if (w->committed != NULL)
        w->committed(w->arg, error);
    else if (s->node->freeing)
        node_request_free(w->rq);
    else if (error == KW_NONE && w->body != NULL)
        node_request_respond(w->rq, w->body);
    else
        w->done(w->rq, error);
}

static void batch_respond(struct coord_batch *b, enum kw_error error)
{
    struct coord_waiter *w = NULL;
    struct coord_marker_op *marker = b->marker;
    if (marker != NULL) {
        b->marker = NULL;
        marker->error = error == KW_NOT_COORDINATOR ? KW_NOT_LEADER_OR_FOLLOWER : error;
        marker->done(marker);
    }
    send_replies(b->shard, &b->replies, error);
    while ((w = TAILQ_FIRST(&b->waiters)) != NULL) {
        TAILQ_REMOVE(&b->waiters, w, entries);
        complete(b->shard, w, error);
        (void)kb_free(w);
    }
}

static void batch_finish(struct coord_shard *s, struct coord_batch *b, enum kw_error error)
{
    KB_ASSERT(b == TAILQ_FIRST(&s->batches));
    TAILQ_REMOVE(&s->batches, b, entries);
    if (error == KW_NONE && s->type->committed != NULL)
        s->type->committed(s->machine, (size_t)(b->append.last_offset - b->append.base_offset + 1));
    batch_respond(b, error);
    (void)kb_block_unref(b->block);
    (void)kb_free(b);
}

void coord_commit_abort(struct coord_shard *s, struct coord_replies *replies, enum kw_error error)
{
    struct coord_batch *b = NULL;
    send_replies(s, replies, KW_NONE);
    while ((b = TAILQ_FIRST(&s->batches)) != NULL) {
        if (!b->done)
            node_append_cancel(&b->append);
        batch_finish(s, b, error);
    }
}

void coord_commit_poll(struct coord_shard *s)
{
    struct coord_batch *b = NULL;
    /* A completed request may submit again, and that append may fail at once. */
    while (!s->failed && (b = TAILQ_FIRST(&s->batches)) != NULL && b->done)
        batch_finish(s, b, KW_NONE);
    /* An overdue batch stays: it is in the log and replayed, so later responses depend on it. */
    uint64_t now_ms = node_now(s->node);
    TAILQ_FOREACH(b, &s->batches, entries)
    {
        if (b->deadline_ms > now_ms)
            return;
        batch_respond(b, KW_COORDINATOR_NOT_AVAILABLE);
    }
}

uint64_t coord_commit_deadline(const struct coord_shard *s)
{
    const struct coord_batch *b = TAILQ_FIRST(&s->batches);
    if (b != NULL && b->done)
        return 0;
    TAILQ_FOREACH(b, &s->batches, entries)
    {
        if (!TAILQ_EMPTY(&b->waiters) || !TAILQ_EMPTY(&b->replies) || b->marker != NULL)
            return b->deadline_ms;
    }
    return UINT64_MAX;
}

bool coord_commit_is_stuck(const struct coord_shard *s)
{
    const struct coord_batch *b = TAILQ_FIRST(&s->batches);
    return b != NULL && !b->done && b->deadline_ms <= node_now(s->node);
}

/* ---- appends ---- */

static void on_in_log(struct node_append_op *op)
{
    ((struct coord_batch *)op)->in_log = true;
}

static void on_appended(struct node_append_op *op)
{
    struct coord_batch *b = (struct coord_batch *)op;
    struct coord_shard *s = b->shard;
    b->done = true;
    if (op->error == KW_NONE && s->type->replay_at != NULL && op->base_offset != b->replayed_at)
        op->error = KW_OFFSET_OUT_OF_RANGE; /* another writer's batch came first */
    if (op->error == KW_NONE) {
        kb_timer_arm(s->timer, 0); /* respond outside the partition's effects */
        return;
    }
    kb_log_warn(s->type->name, "event=append_failed tp=%s error=%s",
                node_partition_name(s->partition), kw_error_name(op->error));
    coord_shard_fail(s, 0);
}

/* One command can exceed a segment, for example the tombstones of a group with many offsets. */
static size_t batch_bytes_max(struct coord_shard *s, const struct coord_effects *fx)
{
    struct meta_log_config config;
    if (coord_effects_bytes(fx) <= BATCH_BYTES_LEAST)
        return SIZE_MAX;
    node_topic_log_config(s->node, node_partition_topic_id(s->partition), &config);
    size_t half = (size_t)config.segment_bytes / 2;
    return half < BATCH_BYTES_MOST ? half : BATCH_BYTES_MOST;
}

/* Encode records from *next on, up to bytes_max. NULL if they do not fit the batch format. */
static struct kb_block *encode(struct coord_shard *s, const struct coord_effects *fx,
                               size_t bytes_max, size_t *next)
{
    struct kw_batch_builder builder;
    struct kb_block *block = NULL;
    size_t bytes = 0;
    int r = 0;
    kw_batch_builder_init(&builder);
    if (fx->transactional) {
        builder.attributes = KW_BATCH_TRANSACTIONAL;
        builder.producer_id = fx->producer.id;
        builder.producer_epoch = fx->producer.epoch;
    }
    while (*next < fx->records_count && r == 0) {
        struct kb_view key;
        struct kb_view value;
        coord_effects_record(fx, *next, &key, &value);
        if (bytes > 0 && bytes + key.size + value.size > bytes_max)
            break;
        bytes += key.size + value.size;
        r = kw_batch_builder_add(&builder, node_wall_ms(s->node), kw_bytes_of(key.data, key.size),
                                 (struct kw_bytes){value.data, (int32_t)value.size});
        ++*next;
    }
    if (r == 0)
        r = kw_batch_builder_finish(&builder, &block);
    kw_batch_builder_release(&builder);
    return r == 0 ? block : NULL;
}

/* Takes the reference on block. */
static struct coord_batch *queue_batch(struct coord_shard *s, struct kb_block *block,
                                       int64_t producer_id)
{
    struct coord_batch *b = kb_new(struct coord_batch);
    b->shard = s;
    b->deadline_ms = node_now(s->node) + s->node->config.group_commit_timeout_ms;
    b->block = block;
    b->producer_id = producer_id;
    TAILQ_INIT(&b->replies);
    TAILQ_INIT(&b->waiters);
    TAILQ_INSERT_TAIL(&s->batches, b, entries);
    return b;
}

/* Returns the first new batch; NULL without records. */
static struct coord_batch *queue_batches(struct coord_shard *s, const struct coord_effects *fx)
{
    struct coord_batch *first = NULL;
    size_t bytes_max = batch_bytes_max(s, fx);
    for (size_t next = 0; next < fx->records_count;) {
        int64_t offset = s->load_end + (int64_t)next;
        struct coord_batch *b = queue_batch(s, encode(s, fx, bytes_max, &next),
                                            fx->transactional ? fx->producer.id : -1);
        b->replayed_at = offset;
        first = first != NULL ? first : b;
        if (b->block == NULL)
            break;
    }
    return first;
}

static void batch_append(struct coord_batch *b)
{
    if (b->block == NULL) {
        b->append.error = KW_UNKNOWN_SERVER_ERROR;
        on_appended(&b->append);
        return;
    }
    b->append.partition = b->shard->partition;
    b->append.block = b->block;
    b->append.size = b->block->size;
    b->append.acks = -1;
    b->append.internal = true;
    b->append.in_log = on_in_log;
    b->append.done = on_appended;
    node_append(&b->append);
}

static void replay(struct coord_shard *s, const struct coord_effects *fx)
{
    for (size_t i = 0; i < fx->records_count; i++) {
        struct kb_view key;
        struct kb_view value;
        coord_effects_record(fx, i, &key, &value);
        int r = 0;
        if (s->type->replay_at != NULL)
            r = s->type->replay_at(s->machine, s->load_end++, key, value);
        else if (fx->transactional)
            r = s->type->replay_txn(s->machine, fx->producer.id, key, value);
        else
            r = s->type->replay(s->machine, key, value);
        KB_ASSERT(r == 0); /* the machine has just written this record */
    }
}

void coord_commit_start(struct coord_shard *s, struct coord_effects *fx,
                        const struct coord_waiter *waiter)
{
    struct coord_batch *first = queue_batches(s, fx);
    struct coord_batch *last = TAILQ_LAST(&s->batches, coord_batches);
    if (KB_MUTANT("group-reads-before-commit") && first == NULL)
        last = NULL;
    if (KB_MUTANT("group-answers-before-commit") && first != NULL)
        last = NULL;
    if (last == NULL) {
        send_replies(s, &fx->replies, KW_NONE);
        if (waiter != NULL)
            complete(s, waiter, KW_NONE);
    } else {
        TAILQ_CONCAT(&last->replies, &fx->replies, entries);
        if (waiter != NULL) {
            struct coord_waiter *copy = kb_new(struct coord_waiter);
            *copy = *waiter;
            TAILQ_INSERT_TAIL(&last->waiters, copy, entries);
        }
    }
    replay(s, fx);
    coord_effects_release(fx);
    for (struct coord_batch *b = first; b != NULL; b = TAILQ_NEXT(b, entries))
        batch_append(b);
}

/* ---- transactions ---- */

enum kw_error coord_commit_check(const struct coord_shard *s,
                                 const struct log_producer_batch *batch, bool epoch_bumped)
{
    const struct log_producers_rules rules = {.marker_above = epoch_bumped};
    struct log_producers_original original;
    /* The log's producer state does not show batches that still wait for space or a roll. */
    for (const struct coord_batch *b = TAILQ_LAST(&s->batches, coord_batches);
         b != NULL && !b->in_log && !b->done; b = TAILQ_PREV(b, coord_batches, entries)) {
        if (b->producer_id == batch->producer_id)
            return KW_COORDINATOR_NOT_AVAILABLE;
    }
    switch (log_producers_check(node_partition_producers(s->partition), batch, &rules, &original)) {
    case LOG_PRODUCERS_OK:
        return KW_NONE;
    case LOG_PRODUCERS_FENCED:
        return KW_TRANSACTION_COORDINATOR_FENCED;
    default: /* the other verdicts need a sequence number or a plain batch */
        return KW_INVALID_PRODUCER_EPOCH;
    }
}

void coord_commit_start_marker(struct coord_shard *s, struct coord_marker_op *op,
                               struct kb_block *block)
{
    struct coord_batch *b = queue_batch(s, kb_block_ref(block), op->producer_id);
    b->marker = op;
    b->append.transaction_v2 = op->epoch_bumped;
    op->batch_ = b;
    s->type->replay_marker(s->machine, op->producer_id, op->commit);
    batch_append(b);
}

void coord_commit_detach_marker(struct coord_batch *b)
{
    b->marker = NULL;
}
