/* ShareFetch and ShareAcknowledge. */
#include "tests/fuzz/client_words_private.h"

static int8_t *ack_types(struct words *w, int32_t *ret_count)
{
    int8_t *types = words_array(w, sizeof(*types), false, ret_count);
    for (int32_t i = 0; i < *ret_count; i++)
        types[i] = (int8_t)words_pick(w, 6);
    return types;
}

/* The two requests have these fields in common, but no struct. */
#define FILL_COMMON(w, m)                                                                          \
    do {                                                                                           \
        (m)->group_id = words_group(w);                                                            \
        (m)->member_id = TEXT(w, "ann", "ann", "bob", "", NULL);                                   \
        (m)->share_session_epoch = (words_pick(w, 6) + 1) % 6 - 1;                                 \
        (m)->is_renew_ack = (w)->version >= 2 && words_pick(w, 8) == 7;                            \
        EACH(w, i, (m)->topics, false)                                                             \
        {                                                                                          \
            (m)->topics[i].topic_id = words_topic_id(w);                                           \
            EACH(w, k, (m)->topics[i].partitions, false)                                           \
            {                                                                                      \
                __auto_type p = &(m)->topics[i].partitions[k];                                     \
                p->partition_index = words_partition(w);                                           \
                EACH(w, b, p->acknowledgement_batches, false)                                      \
                {                                                                                  \
                    __auto_type batch = &p->acknowledgement_batches[b];                            \
                    batch->first_offset = words_offset(w);                                         \
                    batch->last_offset = words_offset(w);                                          \
                    batch->acknowledge_types = ack_types(w, &batch->acknowledge_types_count);      \
                }                                                                                  \
            }                                                                                      \
        }                                                                                          \
    } while (0)

void words_share_fetch(struct words *w, void *message)
{
    struct kw_share_fetch_request *m = message;
    FILL_COMMON(w, m);
    m->max_wait_ms = words_pick(w, 3) * 50;
    m->min_bytes = words_number32(w);
    m->max_bytes = words_number32(w);
    m->max_records = words_number32(w);
    m->batch_size = words_number32(w);
    m->share_acquire_mode = (int8_t)words_pick(w, 3);
    EACH(w, i, m->forgotten_topics_data, false)
    {
        m->forgotten_topics_data[i].topic_id = words_topic_id(w);
        EACH(w, k, m->forgotten_topics_data[i].partitions, false)
        m->forgotten_topics_data[i].partitions[k] = words_partition(w);
    }
}

void words_share_acknowledge(struct words *w, void *message)
{
    struct kw_share_acknowledge_request *m = message;
    FILL_COMMON(w, m);
}
