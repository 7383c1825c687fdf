/* Batches of idempotent producers that were refused for a passing reason.
 *
 * A producer has several batches under way. When the first is refused because this broker does not
 * lead (yet), or lacks replicas or space, and a moment later the reason has passed, the next batch
 * finds a gap in the sequences. So it does when the first was appended in an epoch that ended, and
 * did not survive it. That is not what OUT_OF_ORDER_SEQUENCE_NUMBER means to a client:
 * librdkafka takes a new epoch and sends all it has open again, also what is in the log already. So
 * what follows a refused batch is refused with the same error until the batch comes again.
 *
 * Without that, an unknown producer's later batch would even be accepted, and the first never. The
 * table belongs to the broker, because a replica may be created or moved between the two. */
#include "broker/node/partition/private.h"

enum {
    REMEMBER_MS =
        10000, /* longer than requests wait in a socket; a client answered sends in order */
    REFUSED_MAX = 32768, /* the oldest makes room */
};

struct refused_key {
    struct node_partition_key partition;
    int32_t producer_epoch;
    int64_t producer_id;
};
_Static_assert(sizeof(struct refused_key) == 32, "the key is hashed, so it must have no padding");

struct node_refused {
    struct refused_key key;
    int32_t first_sequence; /* of the batches refused, that has not come again */
    int32_t last_sequence;  /* where the last one of them begins */
    enum kw_error error;
    uint64_t until_ms;
    UT_hash_handle hh; /* in the order of until_ms */
};

static void forget(struct node *n, struct node_refused *r)
{
    HASH_DELETE(hh, n->replicas->refused, r);
    (void)kb_free(r);
}

static struct node_refused *find(struct node *n, const struct node_partition_key *partition,
                                 const struct node_sequence *s)
{
    const struct refused_key key = {*partition, s->producer_epoch, s->producer_id};
    struct node_refused *r = NULL;
    HASH_FIND(hh, n->replicas->refused, &key, sizeof(key), r);
    return r;
}

/* Whether sequence a lies behind b; sequences wrap at 2^31. */
static bool is_behind(int32_t a, int32_t b)
{
    uint32_t distance = ((uint32_t)a - (uint32_t)b) & INT32_MAX;
    return distance != 0 && distance < (1U << 30);
}

void node_refused_expire(struct node *n, uint64_t now_ms)
{
    while (n->replicas->refused != NULL && n->replicas->refused->until_ms <= now_ms)
        forget(n, n->replicas->refused);
}

void node_refused_add(struct node *n, const struct node_partition_key *partition,
                      const struct node_sequence *sequence, enum kw_error error)
{
    uint64_t now_ms = node_now(n);
    if (sequence->producer_id < 0 || sequence->base_sequence < 0)
        return;
    node_refused_expire(n, now_ms);
    struct node_refused *old = find(n, partition, sequence);
    struct node_refused *r = kb_new(struct node_refused);
    r->key = (struct refused_key){*partition, sequence->producer_epoch, sequence->producer_id};
    r->first_sequence = r->last_sequence = sequence->base_sequence;
    r->error = error;
    r->until_ms = now_ms + REMEMBER_MS;
    if (old != NULL) {
        if (is_behind(r->first_sequence, old->first_sequence))
            r->first_sequence = old->first_sequence;
        if (is_behind(old->last_sequence, r->last_sequence))
            r->last_sequence = old->last_sequence;
        forget(n, old);
    } else if (HASH_COUNT(n->replicas->refused) >= REFUSED_MAX) {
        forget(n, n->replicas->refused);
    }
    HASH_ADD(hh, n->replicas->refused, key, sizeof(r->key), r);
}

void node_append_note_refused(struct node *n, const struct kb_uuid *topic_id, int32_t index,
                              struct kb_view batch, enum kw_error error)
{
    struct node_partition_key partition = {.index = index};
    struct log_producer_batch b;
    memcpy(partition.topic_id, topic_id->bytes, sizeof(partition.topic_id));
    if (batch.data != NULL && log_producer_batch_parse(batch.data, batch.size, &b) == 0)
        node_refused_add(n, &partition,
                         &(struct node_sequence){b.producer_id, b.producer_epoch, b.base_sequence},
                         error);
}

enum kw_error node_refused_before(struct node_partition *p, const struct node_sequence *sequence)
{
    node_refused_expire(p->node, node_now(p->node));
    struct node_refused *r = find(p->node, &p->key, sequence);
    if (r == NULL || !is_behind(sequence->base_sequence, r->first_sequence))
        return KW_NONE;
    if (is_behind(sequence->base_sequence, r->last_sequence))
        r->last_sequence = sequence->base_sequence;
    return r->error;
}

void node_refused_passed(struct node_partition *p, const struct node_sequence *sequence)
{
    struct node_refused *r = find(p->node, &p->key, sequence);
    if (r == NULL || is_behind(r->first_sequence, sequence->base_sequence))
        return;
    /* Others were refused behind it, and one that was sent before the client heard of that may
     * still come ahead of them (simulator seed 694276). */
    if (is_behind(r->last_sequence, sequence->base_sequence))
        r->first_sequence = (int32_t)(((uint32_t)sequence->base_sequence + 1) & INT32_MAX);
    else
        forget(p->node, r);
}

void node_refused_forget(struct node_partition *p, int64_t producer_id, int16_t producer_epoch)
{
    struct node_refused *r = find(p->node, &p->key,
                                  &(struct node_sequence){producer_id, producer_epoch, 0});
    if (r != NULL)
        forget(p->node, r);
}
