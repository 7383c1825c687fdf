/* A lookup reads like a read_committed consumer, so markers, aborted records, open transactions and
 * records that are not due never count as unread.
 *
 * A request has one read at a time, and limits on its time and bytes. What it has not reached stays
 * unknown. Results are cached, so the offset of a group that has stopped costs one read, not one
 * for each scrape, and a later request gets further. */
#include "broker/api/unread.h"

#include "broker/api/access/access.h"
#include "broker/api/private_api.h"
#include "broker/node/partition/offsets.h"
#include "broker/node/partition/partition.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "proto/base/map.h"
#include "proto/base/siphash.h"
#include "proto/cluster/unread.pb-c.h"

enum {
    TIME_MS_MAX = 2000,
    READ_BYTES_MAX = 256 << 20,
    SLICE_BYTES = 2 << 20,
    SKIP_BYTES = 64 << 10, /* of a read that continues behind markers or aborted records */
    DOWNLOADS_MAX = 4,     /* at once, so that consumers keep the bucket's bandwidth */
    DOWNLOAD_POLL_MS = 50,
    GENERATION_ENTRIES = 32768,
};

/* What is known about the records from one offset on, in one leader epoch. */
struct finding {
    bool found;
    int64_t offset; /* of the record, or where the search continues */
    int64_t timestamp;
    /* Monotonic. The record became readable between them. absent_ms is 0 if nobody saw that. */
    uint64_t absent_ms, found_ms;
};

/* When the young generation is full, it replaces the old one. An entry that is used moves up. */
struct api_unread_cache {
    struct kb_map young, old;
};

struct unread_op {
    struct node_read_op read; /* first */
    struct node_request *rq;
    const Kvorum__UnreadRequest *request;
    Kvorum__UnreadResponse response;
    uint64_t deadline_ms;
    size_t next;      /* the item of the current read */
    size_t downloads; /* items of this pass that wait for the bucket */
    uint64_t key;     /* of the current item's finding */
    int64_t delay_ms; /* of its topic */
    uint64_t read_bytes;
    bool continues; /* the current item has had a read */
    /* The log starts more than one offset beyond the requested one, so more than a transaction
     * marker was deleted unread. */
    bool is_overtaken;
    bool reading, in_loop;
};

/* ---- the cache ---- */

static void drop_generation(struct kb_map *m)
{
    struct finding *f = NULL;
    for (size_t cursor = 0; (f = kb_map_next(m, &cursor, NULL)) != NULL;)
        (void)kb_free(f);
    kb_map_release(m);
}

void api_unread_free(struct node *n)
{
    drop_generation(&n->api->unread->young);
    drop_generation(&n->api->unread->old);
    n->api->unread = kb_free(n->api->unread);
}

/* A new finding starts at this offset. Valid until the next call. */
static struct finding *finding_of(struct node *n, uint64_t key, int64_t offset)
{
    struct api_state *state = api_state(n);
    if (state->unread == NULL)
        state->unread = kb_new(struct api_unread_cache);
    struct api_unread_cache *c = state->unread;
    struct finding *f = kb_map_get(&c->young, key);
    if (f != NULL)
        return f;
    if ((f = kb_map_remove(&c->old, key)) == NULL) {
        f = kb_new(struct finding);
        f->offset = offset;
    }
    if (c->young.count == GENERATION_ENTRIES) {
        drop_generation(&c->old);
        c->old = c->young;
        c->young = (struct kb_map){0};
    }
    (void)kb_map_put(&c->young, key, f);
    return f;
}

/* Another leader may have other records at an offset. */
static uint64_t key_of(const struct node *n, const struct node_partition *p, int64_t offset)
{
    const uint64_t seed[2] = {n->incarnation + (uint32_t)node_partition_leader_epoch(p),
                              (uint64_t)offset};
    uint64_t hash[2];
    kb_siphash(seed, kb_view_of(node_partition_key(p), sizeof(struct node_partition_key)), hash);
    return hash[0];
}

/* ---- one item ---- */

static void next_item(struct unread_op *op)
{
    op->next++;
    op->continues = false;
}

/* Producers choose the timestamps, so what this broker has seen corrects them. */
static void set_result(struct unread_op *op, const struct finding *f)
{
    uint64_t now_ms = node_now(op->rq->node);
    int64_t age_ms = 0;
    int64_t wait_ms = 0;
    if (f->found) {
        int64_t stamped_ms = f->timestamp >= 0 ? op->response.wall_ms - f->timestamp : 0;
        age_ms = stamped_ms > op->delay_ms ? stamped_ms - op->delay_ms : 0;
        if (age_ms < (int64_t)(now_ms - f->found_ms))
            age_ms = (int64_t)(now_ms - f->found_ms);
        int64_t present_ms = f->absent_ms != 0 ? (int64_t)(now_ms - f->absent_ms) : INT64_MAX;
        wait_ms = age_ms < present_ms ? age_ms : present_ms;
        /* With a short retention, unread records are deleted before they get old, so their loss
         * counts as the longest wait. */
        if (op->is_overtaken)
            wait_ms = INT64_MAX;
    }
    op->response.offsets[op->next] = f->found ? f->offset : -1;
    op->response.ages_ms[op->next] = age_ms;
    op->response.waits_ms[op->next] = wait_ms;
    next_item(op);
}

static bool is_aborted(const struct node_read_op *read, const struct kw_batch *b)
{
    for (size_t i = 0; kw_batch_is(b, KW_BATCH_TRANSACTIONAL) && i < read->aborted_count; i++) {
        const struct log_aborted_txn *txn = &read->aborted[i];
        if (txn->producer_id == b->producer_id && txn->first_offset <= b->base_offset &&
            b->base_offset < txn->marker_offset)
            return true;
    }
    return false;
}

/* The state thread must not decompress. Within a compressed batch, the largest timestamp stands in,
 * which never makes a record too old. */
static void search_batch(const struct kw_batch *b, struct finding *f)
{
    struct kw_records *records = NULL;
    struct kw_record record;
    if (kw_batch_codec(b) != 0) {
        bool has_first = f->offset <= b->base_offset && !kw_batch_is(b, KW_BATCH_HORIZON) &&
                         !kw_batch_is(b, KW_BATCH_APPEND_TIME);
        f->found = true;
        f->timestamp = has_first ? b->base_timestamp : b->max_timestamp;
        f->offset = node_max_offset(f->offset, b->base_offset);
        return;
    }
    if (kw_records_open(b, KW_BATCH_BYTES_MAX, &records) < 0)
        return;
    while (!f->found && kw_records_next_key(records, &record) == 1) {
        if (record.offset < f->offset)
            continue;
        f->found = true;
        f->timestamp = record.timestamp;
        f->offset = record.offset;
    }
    (void)kw_records_close(records);
}

static void search_read(const struct node_read_op *read, struct finding *f)
{
    struct kw_batches it;
    struct kw_batch b;
    for (size_t i = 0; i < read->records.count; i++) {
        const struct kb_slice *s = &read->records.slices[i];
        KB_ASSERT(s->block != NULL);
        kw_batches_init(&it, s->block->data + s->position, (size_t)s->size);
        while (!f->found && kw_batches_next(&it, &b) == KW_BATCHES_ONE) {
            if (kw_batch_last_offset(&b) < f->offset)
                continue;
            if (b.record_count > 0 && !kw_batch_is(&b, KW_BATCH_CONTROL) && !is_aborted(read, &b))
                search_batch(&b, f);
            if (!f->found)
                f->offset = kw_batch_last_offset(&b) + 1;
        }
    }
}

static void on_read(struct node_read_op *read)
{
    struct unread_op *op = (struct unread_op *)read;
    struct node *n = op->rq->node;
    struct finding *f = finding_of(n, op->key, read->offset);
    bool was_found = f->found; /* by another request meanwhile */
    op->reading = false;
    op->continues = true;
    op->read_bytes += read->records.size;
    op->downloads += read->downloading;
    if (read->error == KW_NONE && !was_found)
        search_read(read, f);
    if (f->found) {
        f->found_ms = was_found ? f->found_ms : node_now(n);
        set_result(op, f);
    } else if (read->error == KW_NONE && (read->not_due || f->offset >= read->last_stable_offset)) {
        f->absent_ms = node_now(n);
        set_result(op, f);
    } else if (f->offset <= read->offset) {
        next_item(op); /* the item's result stays unknown */
    }
    node_read_release(read);
    if (!op->in_loop)
        node_request_wake(op->rq);
}

/* NULL unless this broker leads it and the user may describe it. */
static struct node_partition *find_partition(struct unread_op *op)
{
    struct node_request *rq = op->rq;
    const Kvorum__UnreadRequest *q = op->request;
    struct kw_str name = kw_str_of(q->topics[q->topic_indexes[op->next]]);
    const struct meta_topic *t = api_topic(rq, name, NULL);
    struct node_partition *p = t != NULL
                                   ? node_partition_find(rq->node, &t->id, q->partitions[op->next])
                                   : NULL;
    return node_partition_leads(p) && node_authorize(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, name)
               ? p
               : NULL;
}

/* Ends the current item, or starts a read for it. */
static void step(struct unread_op *op)
{
    struct node *n = op->rq->node;
    struct node_partition *p = op->response.ages_ms[op->next] < 0 ? find_partition(op) : NULL;
    if (p == NULL) {
        next_item(op);
        return;
    }
    int64_t offset = node_max_offset(op->request->offsets[op->next], node_partition_log_start(p));
    op->is_overtaken = offset > 0 && offset - 1 > op->request->offsets[op->next];
    op->key = key_of(n, p, offset);
    op->delay_ms = node_partition_settings(p)->delivery_delay_ms;
    const struct finding *f = finding_of(n, op->key, offset);
    if (f->found) {
        set_result(op, f);
    } else if (op->read_bytes >= READ_BYTES_MAX ||
               (op->downloads >= DOWNLOADS_MAX && f->offset < node_partition_local_start(p))) {
        next_item(op);
    } else {
        op->read = (struct node_read_op){.partition = p,
                                         .offset = f->offset,
                                         .max_bytes = op->continues ? SKIP_BYTES : 1,
                                         .min_one = true,
                                         .parsed = true,
                                         .read_committed = true,
                                         .only_due = true,
                                         .current_leader_epoch = -1,
                                         .last_fetched_epoch = -1,
                                         .done = on_read};
        op->reading = true;
        node_read(&op->read);
    }
}

/* ---- the request ---- */

static void cancel(struct node_request *rq)
{
    struct unread_op *op = rq->op;
    node_read_cancel(&op->read);
    node_read_release(&op->read);
}

static void run(struct node_request *rq)
{
    struct unread_op *op = rq->op;
    size_t count = op->request->n_offsets;
    uint64_t bytes_end = op->read_bytes + SLICE_BYTES;
    uint64_t now_ms = node_now(rq->node);
    op->in_loop = true;
    for (int i = 0;
         i < NODE_SLICE_ITEMS && op->next < count && !op->reading && op->read_bytes < bytes_end;
         i++)
        step(op);
    op->in_loop = false;
    if (now_ms < op->deadline_ms && op->reading) {
        node_request_wait(rq, 0, op->deadline_ms, run);
    } else if (now_ms < op->deadline_ms && op->next < count) {
        node_request_yield(rq, run);
    } else if (op->downloads > 0 && now_ms + DOWNLOAD_POLL_MS < op->deadline_ms) {
        op->next = op->downloads = 0;
        node_request_wait(rq, 0, now_ms + DOWNLOAD_POLL_MS, run);
    } else {
        cancel(rq);
        node_request_respond(rq, &op->response);
    }
}

static bool is_valid(const Kvorum__UnreadRequest *q)
{
    bool valid = q->n_topic_indexes == q->n_offsets && q->n_partitions == q->n_offsets;
    for (size_t i = 0; valid && i < q->n_offsets; i++)
        valid = q->topic_indexes[i] < q->n_topics;
    return valid;
}

static int64_t *new_unknowns(struct node_request *rq, size_t count)
{
    int64_t *values = api_new_array(rq, int64_t, count);
    for (size_t i = 0; values != NULL && i < count; i++)
        values[i] = -1;
    return values;
}

static int64_t *new_thresholds(struct node_request *rq, const Kvorum__UnreadRequest *q)
{
    int64_t *values = api_new_array(rq, int64_t, q->n_groups);
    for (size_t i = 0; values != NULL && i < q->n_groups; i++) {
        const struct kw_str id = {(const char *)q->groups[i].data, (int32_t)q->groups[i].len};
        const int64_t ms = meta_group_config_long(rq->node->image, id.data, (size_t)id.size,
                                                  "kvorum.stuck.after.ms", INT64_MIN);
        if (ms != INT64_MIN && node_authorize(rq, KW_ACL_DESCRIBE, KW_ACL_GROUP, id))
            values[i] = ms != 0 ? ms : 1;
    }
    return values;
}

void api_unread(struct node_request *rq)
{
    const Kvorum__UnreadRequest *q = rq->message;
    Kvorum__UnreadResponse response = KVORUM__UNREAD_RESPONSE__INIT;
    if (!is_valid(q)) {
        api_private_fail(rq, KW_INVALID_REQUEST, "The arrays of the request do not match.");
        return;
    }
    response.n_offsets = response.n_ages_ms = response.n_waits_ms = q->n_offsets;
    response.offsets = new_unknowns(rq, q->n_offsets);
    response.ages_ms = new_unknowns(rq, q->n_offsets);
    response.waits_ms = new_unknowns(rq, q->n_offsets);
    response.n_stuck_after_ms = q->n_groups;
    response.stuck_after_ms = new_thresholds(rq, q);
    KC_SET(&response, wall_ms, kb_env_wall_ms(rq->node->env));
    struct unread_op *op = kb_arena_new(&rq->arena, struct unread_op);
    if (op == NULL || response.offsets == NULL || response.ages_ms == NULL ||
        response.waits_ms == NULL || response.stuck_after_ms == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    /* The client must get the partial result before it gives up. */
    uint64_t time_ms = q->timeout_ms > 0 ? (uint64_t)q->timeout_ms / 2 : 0;
    if (time_ms > TIME_MS_MAX)
        time_ms = TIME_MS_MAX;
    *op = (struct unread_op){
        .rq = rq, .request = q, .response = response, .deadline_ms = node_now(rq->node) + time_ms};
    node_request_attach(rq, op, cancel);
    run(rq);
}
