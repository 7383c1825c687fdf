/* The requests of transactions. */
#include "tests/fuzz/client_words_private.h"

static struct kw_str transactional_id(struct words *w)
{
    return TEXT(w, "tx", "tx", "tx", "other", "");
}

/* Mostly the producer that the broker named last. */
static void producer(struct words *w, int64_t *ret_id, int16_t *ret_epoch)
{
    uint8_t choice = words_pick(w, 16);
    *ret_id = choice == 15 ? words_number(w) : w->h->producer_id;
    *ret_epoch = (int16_t)(choice == 14 ? words_number(w)
                                        : w->h->producer_epoch + (choice == 13) - (choice == 12));
}

static int32_t *partitions(struct words *w, int32_t *ret_count)
{
    int32_t *list = words_array(w, sizeof(*list), false, ret_count);
    for (int32_t i = 0; i < *ret_count; i++)
        list[i] = words_partition(w);
    return list;
}

static struct kw_add_partitions_to_txn_request_topic *added_topics(struct words *w,
                                                                   int32_t *ret_count)
{
    struct kw_add_partitions_to_txn_request_topic *list = words_array(w, sizeof(*list), false,
                                                                      ret_count);
    for (int32_t i = 0; i < *ret_count; i++) {
        list[i].name = words_topic(w);
        list[i].partitions = partitions(w, &list[i].partitions_count);
    }
    return list;
}

void words_add_partitions(struct words *w, void *message)
{
    struct kw_add_partitions_to_txn_request *m = message;
    if (w->version <= 3) {
        m->v3_and_below_transactional_id = transactional_id(w);
        producer(w, &m->v3_and_below_producer_id, &m->v3_and_below_producer_epoch);
        m->v3_and_below_topics = added_topics(w, &m->v3_and_below_topics_count);
        return;
    }
    EACH(w, i, m->transactions, false)
    {
        struct kw_add_partitions_to_txn_request_transaction *t = &m->transactions[i];
        t->transactional_id = transactional_id(w);
        producer(w, &t->producer_id, &t->producer_epoch);
        t->verify_only = words_flag(w);
        t->topics = added_topics(w, &t->topics_count);
    }
}

void words_add_offsets(struct words *w, void *message)
{
    struct kw_add_offsets_to_txn_request *m = message;
    m->transactional_id = transactional_id(w);
    producer(w, &m->producer_id, &m->producer_epoch);
    m->group_id = words_group(w);
}

void words_end_txn(struct words *w, void *message)
{
    struct kw_end_txn_request *m = message;
    m->transactional_id = transactional_id(w);
    producer(w, &m->producer_id, &m->producer_epoch);
    m->committed = words_flag(w);
}

void words_write_markers(struct words *w, void *message)
{
    struct kw_write_txn_markers_request *m = message;
    EACH(w, i, m->markers, false)
    {
        struct kw_write_txn_markers_request_marker *marker = &m->markers[i];
        producer(w, &marker->producer_id, &marker->producer_epoch);
        marker->transaction_result = words_flag(w);
        marker->coordinator_epoch = words_epoch(w);
        marker->transaction_version = (int8_t)words_pick(w, 4);
        EACH(w, k, marker->topics, false)
        {
            marker->topics[k].name = words_flag(w) ? KW_STR("__transaction_state") : words_topic(w);
            marker->topics[k].partition_indexes =
                partitions(w, &marker->topics[k].partition_indexes_count);
        }
    }
}

void words_txn_commit(struct words *w, void *message)
{
    struct kw_txn_offset_commit_request *m = message;
    m->transactional_id = transactional_id(w);
    producer(w, &m->producer_id, &m->producer_epoch);
    m->group_id = words_group(w);
    if (words_flag(w) && w->version >= 3) {
        m->generation_id_or_member_epoch = words_generation(w);
        m->member_id = words_member(w);
        m->group_instance_id = words_instance(w);
    }
    EACH(w, i, m->topics, false)
    {
        m->topics[i].name = words_topic(w);
        m->topics[i].topic_id = words_topic_id(w);
        EACH(w, k, m->topics[i].partitions, false)
        {
            struct kw_txn_offset_commit_request_partition *p = &m->topics[i].partitions[k];
            p->partition_index = words_partition(w);
            p->committed_offset = words_offset(w);
            p->committed_leader_epoch = words_epoch(w);
            p->committed_metadata = TEXT(w, "", NULL, "note");
        }
    }
}

void words_describe_producers(struct words *w, void *message)
{
    struct kw_describe_producers_request *m = message;
    EACH(w, i, m->topics, false)
    {
        m->topics[i].name = words_topic(w);
        m->topics[i].partition_indexes = partitions(w, &m->topics[i].partition_indexes_count);
    }
}

void words_describe_txns(struct words *w, void *message)
{
    struct kw_describe_transactions_request *m = message;
    EACH(w, i, m->transactional_ids, false)
    m->transactional_ids[i] = transactional_id(w);
}

void words_list_txns(struct words *w, void *message)
{
    struct kw_list_transactions_request *m = message;
    EACH(w, i, m->state_filters, false)
    m->state_filters[i] = TEXT(w, "Ongoing", "Empty", "CompleteAbort", "Dead", "?");
    EACH(w, i, m->producer_id_filters, false)
    m->producer_id_filters[i] = words_flag(w) ? words_number(w) : w->h->producer_id;
    if (w->version >= 1)
        m->duration_filter = words_number(w);
    if (w->version >= 2)
        m->transactional_id_pattern = TEXT(w, "t.*", NULL, "", "(", "(x+)+y");
}
