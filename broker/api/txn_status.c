/* Transactions that hold read_committed consumers back past their timeout. */
#include "broker/api/txn_status.h"

#include "broker/node/txn/txn.h"

enum {
    LISTED_MAX = 10,
    GRACE_MS = 5000, /* an abort may take a failover */
};

static bool is_overdue_at_coordinator(const struct node_partition *p,
                                      Kvorum__StatusTransaction *ret)
{
    uint64_t overdue_ms = 0;
    if (p->shard == NULL || strcmp(p->topic, NODE_TRANSACTIONS_TOPIC) != 0)
        return false;
    const struct txn_shard *state = node_txn_state(p->shard);
    const struct txn_record *r = state != NULL
                                     ? txn_shard_most_overdue(state, node_now(p->node), &overdue_ms)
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

/* A partition knows neither the id nor the timeout. It also sees what no coordinator remembers,
 * such as a transaction whose marker an unclean election has lost. */
static bool is_overdue_in_log(const struct node_partition *p, Kvorum__StatusTransaction *ret)
{
    struct log_producer_info oldest;
    uint64_t now_ms = node_now(p->node);
    uint64_t deadline_ms = p->unstable_since_ms + p->node->config.transaction_timeout_max_ms;
    if (p->state != NODE_PARTITION_OPEN || !p->leading || now_ms < deadline_ms + GRACE_MS ||
        !log_producers_oldest_open(log_producers(p->log), &oldest) ||
        oldest.txn_first_offset != p->unstable_offset)
        return false;
    ret->has_partition = ret->has_start_offset = true;
    ret->topic = p->topic;
    ret->partition = p->index;
    ret->start_offset = oldest.txn_first_offset;
    ret->producer_id = oldest.producer_id;
    ret->overdue_ms = now_ms - deadline_ms;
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
