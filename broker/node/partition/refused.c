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
 * table belongs to the broker, because a replica may be created or moved between the two. Its key
 * is the topic's name, because this broker may not know the topic yet, or only a deleted one of
 * that name. A request that has only an unknown id is kept under that id. */
#include "broker/node/partition/private.h"

#include "proto/base/siphash.h"

enum {
    REMEMBER_MS =
        10000, /* longer than requests wait in a socket; a client answered sends in order */
    PRODUCERS_MAX = 128, /* per partition; the oldest makes room */
    TOTAL_MAX = 65536,   /* beyond this, only local replicas add refusals */
};

struct refusal {
    struct node_sequence first; /* of the batches refused, that has not come again */
    int32_t last_sequence;      /* where the last one of them begins */
    enum kw_error error;
    uint64_t until_ms;
    TAILQ_ENTRY(refusal) entries;
};

/* Each partition has its own limit, so that its writers cannot displace those of another. */
struct node_refused {
    struct node_partition_key key;
    TAILQ_HEAD(, refusal) refusals; /* oldest first */
    size_t count;
    uint64_t until_ms; /* of the newest refusal */
    UT_hash_handle hh; /* in the order of until_ms */
};

static void forget(struct node *n, struct node_refused *list, struct refusal *r)
{
    KB_ASSERT(list != NULL && list->count > 0);
    TAILQ_REMOVE(&list->refusals, r, entries);
    list->count--;
    n->replicas->refused_count--;
    (void)kb_free(r);
}

static void expire_list(struct node *n, struct node_refused *list, uint64_t now_ms)
{
    struct refusal *r = TAILQ_FIRST(&list->refusals);
    while (r != NULL && r->until_ms <= now_ms) {
        struct refusal *next = TAILQ_NEXT(r, entries);
        forget(n, list, r);
        r = next;
    }
}

/* NULL, or a list without expired entries. */
static struct node_refused *find_list(struct node *n, const struct node_partition_key *key)
{
    struct node_refused *list = NULL;
    HASH_FIND(hh, n->replicas->refused, key, sizeof(*key), list);
    if (list != NULL)
        expire_list(n, list, node_now(n));
    return list;
}

static struct refusal *find(struct node_refused *list, const struct node_sequence *s)
{
    struct refusal *r = list != NULL ? TAILQ_FIRST(&list->refusals) : NULL;
    while (r != NULL &&
           (r->first.producer_id != s->producer_id || r->first.producer_epoch != s->producer_epoch))
        r = TAILQ_NEXT(r, entries);
    return r;
}

static struct node_partition_key key_of_name(struct kw_str topic, int32_t index)
{
    static const uint64_t seed[2] = {0};
    uint64_t hash[2];
    struct kb_uuid id;
    kb_siphash(seed, kb_view_of(topic.data, (size_t)topic.size), hash);
    memcpy(id.bytes, hash, sizeof(id.bytes));
    return node_partition_key_of(&id, index);
}

/* The partition's lists: by its name, and by its id. Either may be NULL. */
enum { LISTS = 2 };
static void find_lists(struct node_partition *p, struct node_refused *ret[LISTS])
{
    ret[0] = ret[1] = NULL;
    if (p->node->replicas->refused == NULL)
        return;
    const struct node_partition_key named = key_of_name(kw_str_of(p->topic), p->index);
    ret[0] = find_list(p->node, &named);
    ret[1] = find_list(p->node, &p->key);
}

/* Whether sequence a lies behind b; sequences wrap at 2^31. */
static bool is_behind(int32_t a, int32_t b)
{
    uint32_t distance = ((uint32_t)a - (uint32_t)b) & INT32_MAX;
    return distance != 0 && distance < (1U << 30);
}

void node_refused_expire(struct node *n, uint64_t now_ms)
{
    struct node_refused *list = NULL;
    while ((list = n->replicas->refused) != NULL && list->until_ms <= now_ms) {
        expire_list(n, list, now_ms);
        KB_ASSERT(list->count == 0);
        HASH_DELETE(hh, n->replicas->refused, list);
        (void)kb_free(list);
    }
}

/* Finds or creates the partition's list, and makes it the last one to expire. */
static struct node_refused *renew_list(struct node *n, const struct node_partition_key *key)
{
    struct node_refused *list = find_list(n, key);
    if (list != NULL) {
        HASH_DELETE(hh, n->replicas->refused, list);
    } else {
        list = kb_new(struct node_refused);
        list->key = *key;
        TAILQ_INIT(&list->refusals);
    }
    list->until_ms = node_now(n) + REMEMBER_MS;
    HASH_ADD(hh, n->replicas->refused, key, sizeof(list->key), list);
    return list;
}

static void add(struct node *n, const struct node_partition_key *partition,
                const struct node_sequence *sequence, enum kw_error error)
{
    if (sequence->producer_id < 0 || sequence->base_sequence < 0)
        return;
    struct node_refused *list = renew_list(n, partition);
    struct refusal *old = find(list, sequence);
    struct refusal *r = kb_new(struct refusal);
    r->first = *sequence;
    r->last_sequence = sequence->base_sequence;
    r->error = error;
    r->until_ms = list->until_ms;
    if (old != NULL) {
        if (is_behind(r->first.base_sequence, old->first.base_sequence))
            r->first = old->first;
        if (is_behind(old->last_sequence, r->last_sequence))
            r->last_sequence = old->last_sequence;
        forget(n, list, old);
    } else if (list->count >= PRODUCERS_MAX) {
        forget(n, list, TAILQ_FIRST(&list->refusals));
    }
    TAILQ_INSERT_TAIL(&list->refusals, r, entries);
    list->count++;
    n->replicas->refused_count++;
}

void node_refused_add(struct node_partition *p, const struct node_sequence *sequence,
                      enum kw_error error)
{
    const struct node_partition_key partition = key_of_name(kw_str_of(p->topic), p->index);
    add(p->node, &partition, sequence, error);
}

void node_append_note_refused(struct node *n, struct kw_str topic, const struct kb_uuid *topic_id,
                              int32_t index, struct kb_view batch, enum kw_error error)
{
    struct log_producer_batch b;
    if (n->replicas->refused_count >= TOTAL_MAX || batch.data == NULL ||
        log_producer_batch_parse(batch.data, batch.size, &b) != 0)
        return;
    const struct node_partition_key partition = topic.size > 0
                                                    ? key_of_name(topic, index)
                                                    : node_partition_key_of(topic_id, index);
    add(n, &partition, &(struct node_sequence){b.producer_id, b.producer_epoch, b.base_sequence},
        error);
}

enum kw_error node_refused_before(struct node_partition *p, const struct node_sequence *sequence)
{
    struct node_refused *lists[LISTS];
    find_lists(p, lists);
    for (size_t i = 0; i < LISTS; i++) {
        struct refusal *r = find(lists[i], sequence);
        if (r == NULL || !is_behind(sequence->base_sequence, r->first.base_sequence))
            continue;
        if (is_behind(sequence->base_sequence, r->last_sequence))
            r->last_sequence = sequence->base_sequence;
        return r->error;
    }
    return KW_NONE;
}

void node_refused_passed(struct node_partition *p, const struct node_sequence *sequence)
{
    struct node_refused *lists[LISTS];
    find_lists(p, lists);
    for (size_t i = 0; i < LISTS; i++) {
        struct refusal *r = find(lists[i], sequence);
        if (r == NULL || is_behind(r->first.base_sequence, sequence->base_sequence))
            continue;
        /* Others were refused behind it, and one that was sent before the client heard of that may
         * still come ahead of them (simulator seed 694276). */
        if (is_behind(r->last_sequence, sequence->base_sequence))
            r->first.base_sequence = (int32_t)(((uint32_t)sequence->base_sequence + 1) & INT32_MAX);
        else
            forget(p->node, lists[i], r);
    }
}

void node_refused_forget(struct node_partition *p, int64_t producer_id, int16_t producer_epoch)
{
    struct node_refused *lists[LISTS];
    find_lists(p, lists);
    for (size_t i = 0; i < LISTS; i++) {
        struct refusal *r = find(lists[i], &(struct node_sequence){producer_id, producer_epoch, 0});
        if (r != NULL)
            forget(p->node, lists[i], r);
    }
}
