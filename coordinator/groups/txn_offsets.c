/* Offsets of open transactions. Only replay changes them.
 *
 * When an offset takes effect, the earlier pending ones of its partition are dropped. So the later
 * record wins without a log position in every committed offset. */
#include "coordinator/groups/group.h"
#include "proto/base/mutant.h"

struct pending {
    struct group_unstable *slot;
    struct transaction *transaction;
    TAILQ_ENTRY(pending) of_slot, of_transaction;
    struct kw_offset_commit_value value; /* owns its metadata */
};
TAILQ_HEAD(pending_list, pending);

/* Both exist only while they have offsets. */
struct transaction {
    int64_t producer_id;
    struct pending_list offsets;
};
struct group_unstable {
    UT_hash_handle hh;
    struct group *group;
    struct pending_list offsets; /* in log order, one per producer */
    struct kw_str topic;
    int32_t partition;
    char key[]; /* the topic, then the partition */
};

_Static_assert(sizeof(struct pending) + sizeof(struct transaction) + sizeof(struct group_unstable) +
                       4 * GROUP_ALLOCATION_BYTES <=
                   GROUP_TXN_OFFSET_BYTES,
               "the charge covers an offset that shares nothing");

static size_t key_size(struct kw_str topic)
{
    return (size_t)topic.size + sizeof(int32_t);
}

static struct group_unstable *slot_new(struct kw_str topic, int32_t partition)
{
    struct group_unstable *slot = kb_calloc(1, sizeof(*slot) + key_size(topic));
    memcpy(slot->key, topic.data, (size_t)topic.size);
    memcpy(slot->key + topic.size, &partition, sizeof(partition));
    slot->topic = (struct kw_str){slot->key, topic.size};
    slot->partition = partition;
    TAILQ_INIT(&slot->offsets);
    return slot;
}

static struct group_unstable *slot_find(const struct group *g, struct kw_str topic,
                                        int32_t partition)
{
    struct group_unstable *found = NULL;
    if (g->unstable == NULL || topic.data == NULL)
        return NULL;
    struct group_unstable *wanted = slot_new(topic, partition);
    HASH_FIND(hh, g->unstable, wanted->key, key_size(topic), found);
    (void)kb_free(wanted);
    return found;
}

static size_t pending_bytes(const struct pending *p)
{
    return GROUP_TXN_OFFSET_BYTES + (size_t)p->slot->topic.size + (size_t)p->value.metadata.size;
}

static void pending_free(struct pending *p)
{
    struct group_unstable *slot = p->slot;
    struct transaction *t = p->transaction;
    struct group *g = slot->group;
    group_bytes_remove(g, pending_bytes(p));
    TAILQ_REMOVE(&slot->offsets, p, of_slot);
    TAILQ_REMOVE(&t->offsets, p, of_transaction);
    group_str_free(&p->value.metadata);
    (void)kb_free(p);
    if (TAILQ_EMPTY(&slot->offsets)) {
        HASH_DEL(g->unstable, slot);
        (void)kb_free(slot);
    }
    if (TAILQ_EMPTY(&t->offsets))
        (void)kb_free(kb_map_remove(&g->shard->transactions, (uint64_t)t->producer_id));
}

/* Free p and the earlier offsets of its partition. */
static void pending_free_through(struct pending *p)
{
    while (p != NULL) {
        struct pending *earlier = TAILQ_PREV(p, pending_list, of_slot);
        pending_free(p);
        p = earlier;
    }
}

void group_txn_offset_put(struct group *g, int64_t producer_id, struct kw_str topic,
                          int32_t partition, const struct kw_offset_commit_value *value)
{
    struct group_unstable *slot = slot_find(g, topic, partition);
    struct transaction *t = kb_map_get(&g->shard->transactions, (uint64_t)producer_id);
    if (slot == NULL) {
        slot = slot_new(topic, partition);
        slot->group = g;
        HASH_ADD_KEYPTR(hh, g->unstable, slot->key, key_size(topic), slot);
    }
    if (t == NULL) {
        t = kb_new(struct transaction);
        t->producer_id = producer_id;
        TAILQ_INIT(&t->offsets);
        (void)kb_map_put(&g->shard->transactions, (uint64_t)producer_id, t);
    }
    struct pending *replaced = TAILQ_FIRST(&slot->offsets);
    while (replaced != NULL && replaced->transaction != t)
        replaced = TAILQ_NEXT(replaced, of_slot);
    struct pending *p = kb_new(struct pending);
    *p = (struct pending){.slot = slot, .transaction = t, .value = *value};
    p->value.metadata = group_str_dup(value->metadata);
    TAILQ_INSERT_TAIL(&slot->offsets, p, of_slot);
    TAILQ_INSERT_TAIL(&t->offsets, p, of_transaction);
    group_bytes_add(g, pending_bytes(p));
    if (replaced != NULL)
        pending_free(replaced);
}

void group_txn_offsets_supersede(struct group *g, struct kw_str topic, int32_t partition)
{
    struct group_unstable *slot = slot_find(g, topic, partition);
    if (slot != NULL)
        pending_free_through(TAILQ_LAST(&slot->offsets, pending_list));
}

void group_txn_offsets_release(struct group *g)
{
    while (g->unstable != NULL)
        pending_free(TAILQ_FIRST(&g->unstable->offsets));
}

void group_shard_replay_marker(struct group_shard *s, int64_t producer_id, bool commit)
{
    const struct transaction *t = NULL;
    while ((t = kb_map_get(&s->transactions, (uint64_t)producer_id)) != NULL) {
        struct pending *p = TAILQ_FIRST(&t->offsets);
        struct group *g = p->slot->group;
        if (commit || KB_MUTANT("txn-aborted-offsets-apply")) {
            group_offset_put(g, p->slot->topic, p->slot->partition, &p->value);
            pending_free_through(p);
        } else {
            pending_free(p);
            group_drop_if_nothing(g);
        }
    }
    group_charge(s);
}

bool group_offset_is_unstable(const struct group *g, struct kw_str topic, int32_t partition)
{
    return slot_find(g, topic, partition) != NULL;
}

void group_txn_offsets_delete(struct group *g, const struct kb_uuid *topic_id,
                              struct coord_effects *fx)
{
    for (struct group_unstable *slot = g->unstable; slot != NULL; slot = slot->hh.next) {
        const struct pending *last = TAILQ_LAST(&slot->offsets, pending_list);
        if (topic_id == NULL || kb_uuid_equal(&last->value.topic_id, topic_id))
            group_record_offset_tombstone(g, slot->topic, slot->partition, fx);
    }
}
