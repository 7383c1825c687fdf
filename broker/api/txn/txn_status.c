/* Transactions that hold read_committed consumers back, for the status response. */
#include "broker/api/txn/txn_status.h"

#include "broker/node/txn/txn.h"
#include "coordinator/metadata/policy.h"

enum {
    LISTED_MAX = 10,
    OLD_MAX = 1000,
    GRACE_MS = 5000, /* an abort may take a failover */
};

/* NULL unless this node is the active coordinator of p. */
static const struct txn_shard *coordinator_of(const struct node_partition *p)
{
    if (node_partition_shard(p) == NULL ||
        strcmp(node_partition_topic(p), NODE_TRANSACTIONS_TOPIC) != 0)
        return NULL;
    return node_txn_state(node_partition_shard(p));
}

static bool is_overdue_at_coordinator(const struct node_partition *p,
                                      Kvorum__StatusTransaction *ret)
{
    uint64_t overdue_ms = 0;
    const struct txn_shard *state = coordinator_of(p);
    const struct txn_record *r =
        state != NULL ? txn_shard_most_overdue(state, node_now(node_partition_node(p)), &overdue_ms)
                      : NULL;
    if (r == NULL || overdue_ms < GRACE_MS)
        return false;
    ret->has_transactional_id = true;
    ret->transactional_id.data = (uint8_t *)kc_str(r->id.data);
    ret->transactional_id.len = (size_t)r->id.size;
    ret->state = kc_str(txn_state_name(r->state));
    ret->producer_id = r->producer.id;
    ret->overdue_ms = overdue_ms;
    return true;
}

/* Whether the partition is a mirror's copy. The transactions in a copy belong to the source's
 * coordinators, and sealing the copy aborts those that remain open. */
static bool is_mirrored(const struct node_partition *p)
{
    const struct meta_topic *t = meta_image_topic(node_partition_node(p)->image,
                                                  node_partition_topic(p));
    return t != NULL &&
           meta_topic_permits(node_partition_node(p)->image, t, META_OP_BROKER_APPEND).error !=
               KW_NONE;
}

/* A partition knows neither the id nor the timeout. It also sees what no coordinator remembers,
 * such as a transaction whose marker an unclean election has lost. */
static bool is_old_in_log(const struct node_partition *p, Kvorum__StatusTransaction *ret)
{
    struct log_producer_info oldest;
    uint64_t now_ms = node_now(node_partition_node(p));
    struct node_partition_status status = node_partition_status(p);
    if (!node_partition_leads(p) ||
        !log_producers_oldest_open(node_partition_producers(p), &oldest) || is_mirrored(p))
        return false;
    uint64_t age_ms = oldest.txn_first_offset == status.unstable_offset
                          ? now_ms - status.unstable_since_ms
                          : 0;
    /* One that began under an earlier leader may be of any age. */
    if (age_ms < GRACE_MS && log_epoch_at(node_partition_log(p), oldest.txn_first_offset) ==
                                 node_partition_leader_epoch(p))
        return false;
    ret->topic = kc_str(node_partition_topic(p));
    KC_SET(ret, partition, node_partition_index(p));
    KC_SET(ret, start_offset, oldest.txn_first_offset);
    KC_SET(ret, producer_id, oldest.producer_id);
    KC_SET(ret, age_ms, age_ms);
    return true;
}

static bool is_overdue_in_log(const struct node_partition *p, Kvorum__StatusTransaction *ret)
{
    uint64_t timeout_ms = node_partition_node(p)->config.transaction_timeout_max_ms;
    if (!is_old_in_log(p, ret) || ret->age_ms < timeout_ms + GRACE_MS)
        return false;
    ret->overdue_ms = ret->age_ms - timeout_ms;
    return true;
}

bool api_status_transactions(struct node_request *rq, Kvorum__StatusResponse *ret)
{
    Kvorum__StatusTransaction *items = api_new_array(rq, Kvorum__StatusTransaction, LISTED_MAX);
    ret->overdue_transactions = api_new_array(rq, Kvorum__StatusTransaction *, LISTED_MAX);
    if (items == NULL || ret->overdue_transactions == NULL)
        return false;
    for (const struct node_partition *p = node_partition_first(rq->node);
         p != NULL && ret->n_overdue_transactions < LISTED_MAX; p = node_partition_next(p)) {
        Kvorum__StatusTransaction *w = &items[ret->n_overdue_transactions];
        kvorum__status_transaction__init(w);
        w->has_producer_id = w->has_overdue_ms = true;
        if (is_overdue_at_coordinator(p, w) || is_overdue_in_log(p, w))
            ret->overdue_transactions[ret->n_overdue_transactions++] = w;
    }
    return true;
}

static void list_old(struct node_request *rq, Kvorum__StatusTransactions *w)
{
    w->old = api_new_array(rq, Kvorum__StatusTransaction *, OLD_MAX);
    for (const struct node_partition *p = node_partition_first(rq->node);
         p != NULL && !rq->arena.failed; p = node_partition_next(p)) {
        Kvorum__StatusTransaction t = KVORUM__STATUS_TRANSACTION__INIT;
        if (!is_old_in_log(p, &t))
            continue;
        if (w->n_old < OLD_MAX)
            w->old[w->n_old++] = kb_arena_memdup(&rq->arena, &t, sizeof(t));
        w->late_partitions += is_overdue_in_log(p, &t);
    }
}

static void list_unfinished(struct node_request *rq, Kvorum__StatusTransactions *w)
{
    const struct meta_topic *topic = meta_image_topic(rq->node->image, NODE_TRANSACTIONS_TOPIC);
    size_t count = 0;
    w->coordinators_total = topic != NULL ? (uint32_t)topic->partitions_count : 0;
    const struct txn_shard **shards = api_new_array(rq, const struct txn_shard *,
                                                    w->coordinators_total);
    for (uint32_t i = 0; shards != NULL && i < w->coordinators_total; i++) {
        const struct node_partition *p = node_partition_find(rq->node, &topic->id, (int32_t)i);
        const struct txn_shard *shard = p != NULL ? coordinator_of(p) : NULL;
        if (shard == NULL)
            continue;
        shards[w->coordinators++] = shard;
        count += txn_shard_unfinished(shard, NULL, 0);
    }
    int64_t *ids = w->unfinished_producer_ids = api_new_array(rq, int64_t, count);
    size_t *listed = &w->n_unfinished_producer_ids;
    for (uint32_t i = 0; ids != NULL && shards != NULL && i < w->coordinators; i++)
        *listed += txn_shard_unfinished(shards[i], ids + *listed, count - *listed);
}

Kvorum__StatusTransactions *api_status_open_transactions(struct node_request *rq)
{
    Kvorum__StatusTransactions *w = kb_arena_new(&rq->arena, Kvorum__StatusTransactions);
    if (w == NULL)
        return NULL;
    kvorum__status_transactions__init(w);
    w->has_coordinators = w->has_coordinators_total = w->has_late_partitions = true;
    list_old(rq, w);
    list_unfinished(rq, w);
    return rq->arena.failed ? NULL : w;
}
