/* The coordinator sends the markers of a decided transaction until all are committed.
 *
 * A delayed marker would end the producer's next transaction. So a marker is sent again only when
 * the last attempt cannot be appended after the new one: it has failed, its link has closed, or it
 * names an older leader epoch. Only the last attempt counts (rule 13.6). */
#include "broker/node/task/retry.h"
#include "broker/node/txn/private.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"

enum { WARN_AFTER_MS = 10000 };

struct target {
    bool done;
    struct marker_call *call; /* the last attempt, while it is in flight */
    int32_t leader_epoch;     /* of that attempt */
    enum kw_error error;
};

/* One transaction. Freed when neither its driver nor a call refers to it. */
struct marker_sender {
    struct node_txn_driver *driver; /* NULL when finished or stopped */
    const struct txn_record *record;
    size_t references;
    int32_t remaining;
    uint64_t started_ms;
    struct node_retry retry;
    TAILQ_ENTRY(marker_sender) entries;
    struct target targets[]; /* one for each partition of the record */
};

/* One request to one broker. */
struct marker_call {
    struct marker_sender *sender;
    size_t count;
    int32_t targets[];
};

static void sender_unref(struct marker_sender *s)
{
    if (--s->references == 0)
        (void)kb_free(s);
}

static void sender_detach(struct node_txn_driver *d, struct marker_sender *s)
{
    TAILQ_REMOVE(&d->senders, s, entries);
    s->driver = NULL;
    sender_unref(s);
}

static void target_done(struct marker_sender *s, struct target *t)
{
    *t = (struct target){.done = true};
    if (--s->remaining == 0)
        kb_timer_arm(s->driver->timer, 0);
}

static void on_response(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                        struct kb_view payload)
{
    struct marker_call *call = arg;
    struct marker_sender *s = call->sender;
    bool valid = m != NULL && m->txn_response->n_errors == call->count;
    for (size_t i = 0; s->driver != NULL && i < call->count; i++) {
        struct target *t = &s->targets[call->targets[i]];
        if (t->call != call)
            continue;
        t->call = NULL;
        t->error = valid ? (enum kw_error)m->txn_response->errors[i] : KW_LEADER_NOT_AVAILABLE;
        /* A partition that has seen a later epoch has nothing open of this transaction. */
        if (t->error == KW_NONE || t->error == KW_INVALID_PRODUCER_EPOCH ||
            KB_MUTANT("txn-marker-not-retried"))
            target_done(s, t);
    }
    (void)kb_free(call);
    sender_unref(s);
}

/* Send one request to the leader of due[first], and clear the entries that it covers. */
static void send_to_leader(struct marker_sender *s, const struct meta_partition **due,
                           int32_t first)
{
    const struct txn_record *r = s->record;
    int32_t leader = due[first]->leader;
    size_t capacity = (size_t)(s->remaining < NODE_TXN_ITEMS_MAX ? s->remaining
                                                                 : NODE_TXN_ITEMS_MAX);
    struct marker_call *call = kb_alloc(sizeof(*call) + capacity * sizeof(int32_t));
    struct node_txn_item *items = kb_new_array(struct node_txn_item, capacity);
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__TxnMarkersRequest q = KVORUM__TXN_MARKERS_REQUEST__INIT;
    q.partitions = kb_new_array(Kvorum__TxnPartition *, capacity);
    for (int32_t i = first; i < r->partitions_count && call->count < capacity; i++) {
        if (due[i] == NULL || due[i]->leader != leader)
            continue;
        Kvorum__TxnPartition *p = node_txn_item_fill(&items[call->count], &due[i]->topic->id,
                                                     due[i]->index);
        p->has_leader_epoch = true;
        p->leader_epoch = s->targets[i].leader_epoch = due[i]->leader_epoch;
        q.partitions[q.n_partitions++] = p;
        s->targets[i].call = call;
        call->targets[call->count++] = i;
        due[i] = NULL;
    }
    KC_SET(&q, producer_id, r->producer.id);
    KC_SET(&q, producer_epoch, r->producer.epoch);
    KC_SET(&q, coordinator_epoch, s->driver->epoch);
    KC_SET(&q, commit, r->state == TXN_PREPARE_COMMIT || KB_MUTANT("txn-abort-marker-commits"));
    KC_SET(&q, epoch_bumped, r->v2);
    m.body_case = KVORUM__PEER_MESSAGE__BODY_TXN_MARKERS_REQUEST;
    m.txn_markers_request = &q;
    call->sender = s;
    s->references++;
    (void)node_call_send(
        s->driver->node,
        (struct node_call){.node_id = leader, .request = &m, .done = on_response, .arg = call});
    (void)kb_free(q.partitions);
    (void)kb_free(items);
}

static const struct meta_partition *look_up(const struct node *n, const struct txn_partition *p)
{
    return meta_topic_partition(meta_find_topic(n->image, p->topic), p->index);
}

static void send_due(struct marker_sender *s, uint64_t now_ms)
{
    struct node *n = s->driver->node;
    const struct txn_record *r = s->record;
    const struct meta_partition **due = kb_new_array(const struct meta_partition *,
                                                     (size_t)r->partitions_count);
    for (int32_t i = 0; i < r->partitions_count; i++) {
        struct target *t = &s->targets[i];
        if (t->done)
            continue;
        const struct meta_partition *p = look_up(n, &r->partitions[i]);
        if (p == NULL) /* deleted: the image cannot be too old to have it (rule 13.5) */
            target_done(s, t);
        else if (t->call == NULL || t->leader_epoch != p->leader_epoch)
            due[i] = p;
        if (due[i] != NULL && now_ms - s->started_ms > WARN_AFTER_MS)
            kb_log_rate_warn(&n->transactions->marker_rate, now_ms, "transactions",
                             "event=marker_delayed transactional_id=%s tp=%s-%d error=%s",
                             KB_QUOTE_BYTES(r->id.data, (size_t)r->id.size), due[i]->topic->name,
                             due[i]->index, kw_error_name(t->error));
    }
    for (int32_t i = 0; i < r->partitions_count; i++) {
        if (due[i] != NULL)
            send_to_leader(s, due, i);
    }
    (void)kb_free(due);
}

/* Quick retries during a failover, and few during an outage. */
static const struct node_retry_policy retry_policy = {
    .pause_ms = NODE_TXN_RETRY_MS / 2, .pause_ms_max = 500, .elapsed_divisor = 16};

bool node_txn_markers_poll(struct node_txn_driver *d)
{
    const struct txn_record *r = NULL;
    struct marker_sender *s = NULL;
    struct marker_sender *next = NULL;
    uint64_t now_ms = node_now(d->node);
    bool completed = false;
    while ((r = txn_shard_take_prepared(d->state)) != NULL) {
        s = kb_alloc(sizeof(*s) + (size_t)r->partitions_count * sizeof(struct target));
        s->driver = d;
        s->record = r;
        s->references = 1;
        s->remaining = r->partitions_count;
        s->started_ms = now_ms;
        TAILQ_INSERT_TAIL(&d->senders, s, entries);
    }
    TAILQ_FOREACH_SAFE(s, &d->senders, entries, next)
    {
        if (s->remaining == 0) {
            txn_shard_markers_done(d->state, coord_time(d->shard), s->record->id);
            sender_detach(d, s);
            completed = true;
        } else if (node_retry_is_due(d->node, &s->retry)) {
            (void)node_retry_pause(d->node, &s->retry, &retry_policy);
            send_due(s, now_ms);
        }
    }
    return completed;
}

void node_txn_markers_stop(struct node_txn_driver *d)
{
    struct marker_sender *s = NULL;
    struct marker_sender *next = NULL;
    TAILQ_FOREACH_SAFE(s, &d->senders, entries, next)
    {
        sender_detach(d, s);
    }
}
