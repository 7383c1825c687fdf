/* Responds to ReadRange (rule 2.14). Any replica does, in any role, from the intact parts of its
 * log. Whether the batches fit the other log is for the requester to decide. */
#include "broker/node/upkeep/repair_private.h"

#include "proto/base/mutant.h"

enum { READS_MAX = NODE_BROKERS_MAX }; /* each broker sends one request at a time */

struct node_range_read {
    struct node_partition *partition;
    struct node_reply reply;
    struct log_read read;
    int64_t to;
    uint32_t generation;
    bool scrub;
    LIST_ENTRY(node_range_read) entries;
};

static void respond(struct node *n, const struct node_reply *to, Kvorum__ReadRangeResponse *body,
                    struct kb_chain *payload)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_READ_RANGE_RESPONSE;
    m.read_range_response = body;
    node_reply_send(n, to, &m, payload);
}

static void refuse(struct node *n, const struct node_reply *to, enum kw_error error)
{
    Kvorum__ReadRangeResponse body = KVORUM__READ_RANGE_RESPONSE__INIT;
    KC_SET(&body, error, error);
    respond(n, to, &body, NULL);
}

/* Add the batches that end below q->to to the payload. Returns the offset up to which they are all
 * that the log has. Only a batch behind a gap proves that gap. If the first batch crosses q->to,
 * its end is returned, which tells the requester that the logs differ. */
static int64_t take_batches(const struct node_range_read *q, struct kb_chain *payload)
{
    int64_t next = q->read.offset;
    for (size_t i = 0; i < q->read.records.count; i++) {
        const struct kb_slice *s = &q->read.records.slices[i];
        struct kw_batches it;
        struct kw_batch b;
        KB_ASSERT(s->block != NULL);
        kw_batches_init(&it, s->block->data + s->position, (size_t)s->size);
        while (kw_batches_next(&it, &b) == KW_BATCHES_ONE) {
            if (b.base_offset >= q->to)
                return q->to;
            if (kw_batch_last_offset(&b) >= q->to)
                return payload->size > 0 ? next : kw_batch_last_offset(&b) + 1;
            kb_chain_add_block(payload, s->block, (size_t)(b.data - s->block->data), b.size);
            next = kw_batch_last_offset(&b) + 1;
        }
    }
    return next;
}

/* Where to ask next for a log that lacks this offset; 0: it has nothing above. */
static int64_t resume_offset(const struct log *log, int64_t offset)
{
    struct log_range range;
    if (offset < log_start_offset(log))
        return log_start_offset(log);
    return log_range_at(log, offset, &range) ? range.to : 0;
}

static void send_batches(const struct node_range_read *q)
{
    struct node_partition *p = q->partition;
    Kvorum__ReadRangeResponse body = KVORUM__READ_RANGE_RESPONSE__INIT;
    struct kb_chain payload = {0};
    body.has_last_epoch = 1;
    body.has_purged_below = body.has_intact = 1;
    KC_SET(&body, from_offset, q->read.offset);
    KC_SET(&body, to_offset, take_batches(q, &payload));
    if (body.to_offset > body.from_offset) {
        body.last_epoch = log_epoch_at(log_of(p), body.to_offset - 1);
        /* After the read: compaction may have swapped the segment just before it. */
        body.purged_below = node_partition_purged_below(p);
        body.intact = q->scrub && node_repair_scrub(p);
    } else {
        KC_SET(&body, resume_offset, resume_offset(log_of(p), body.from_offset));
    }
    respond(node_partition_node(p), &q->reply, &body, &payload);
}

static void read_free(struct node_range_read *q)
{
    LIST_REMOVE(q, entries);
    node_partition_node(q->partition)->upkeep->repairs->reads_count--;
    kb_chain_release(&q->read.records);
    (void)kb_free(q);
}

/* Offsets that are deleted or corrupt here are not a gap: the response then covers nothing. That
 * permits an accepted loss, so it waits until the end of new corruption is found, and while this
 * replica is accepting a loss itself (2.16). */
static bool can_respond(const struct node_range_read *q, int result)
{
    const struct node_partition *p = q->partition;
    if (result != -KB_ECORRUPT)
        return result == LOG_READ_OK || result == LOG_READ_OUT_OF_RANGE;
    if (node_repair_is_accepting_loss(p))
        return false;
    return log_range_at(log_of(p), q->read.offset, NULL) || node_partition_is_damaged(p);
}

static void on_read(struct log_read *r, int result)
{
    struct node_range_read *q = r->user;
    struct node_partition *p = q->partition;
    bool same_log = node_repair_is_stable(p) && log_generation(log_of(p)) == q->generation;
    if (same_log && can_respond(q, result))
        send_batches(q);
    else
        refuse(node_partition_node(p), &q->reply, KW_KAFKA_STORAGE_ERROR);
    if (same_log)
        node_upkeep_read_ended(p, r, result);
    read_free(q);
}

void node_repair_serve(struct node *n, const struct node_message *msg)
{
    const Kvorum__ReadRangeRequest *rq = msg->m->read_range_request;
    struct kb_uuid topic_id;
    if (kc_uuid_get(rq->has_topic_id, &rq->topic_id, &topic_id) < 0 || rq->from_offset < 0 ||
        rq->to_offset <= rq->from_offset) {
        refuse(n, &msg->reply, KW_INVALID_REQUEST);
        return;
    }
    struct node_partition *p = node_partition_find(n, &topic_id, rq->partition);
    struct node_repairs *all = n->upkeep->repairs;
    if (p == NULL || !node_repair_is_stable(p) || all->reads_count >= READS_MAX) {
        refuse(n, &msg->reply, KW_REPLICA_NOT_AVAILABLE);
        return;
    }
    if (KB_MUTANT("repair-only-from-intact-logs") && log_has_ranges(log_of(p)))
        return;
    struct node_range_read *q = kb_new(struct node_range_read);
    *q = (struct node_range_read){.partition = p,
                                  .reply = msg->reply,
                                  .to = rq->to_offset,
                                  .generation = log_generation(log_of(p)),
                                  .scrub = rq->scrub};
    q->read = (struct log_read){.offset = rq->from_offset,
                                .bound_offset = INT64_MAX,
                                .max_bytes = NODE_FETCH_PARTITION_BYTES,
                                .min_one = true,
                                .parsed = true,
                                .doubted = true,
                                .done = on_read,
                                .user = q};
    LIST_INSERT_HEAD(&all->reads, q, entries);
    all->reads_count++;
    int result = log_read(log_of(p), &q->read);
    if (result != LOG_READ_PENDING)
        on_read(&q->read, result);
}

void node_repair_cancel_reads(struct node_partition *p)
{
    struct node_range_read *q = NULL;
    struct node_range_read *next = NULL;
    LIST_FOREACH_SAFE(q, &node_partition_node(p)->upkeep->repairs->reads, entries, next)
    {
        if (q->partition != p)
            continue;
        log_read_cancel(&q->read);
        refuse(node_partition_node(p), &q->reply, KW_REPLICA_NOT_AVAILABLE);
        read_free(q);
    }
}
