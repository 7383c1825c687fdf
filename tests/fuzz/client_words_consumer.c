/* Requests of the consumer protocol (KIP-848). */
#include "tests/fuzz/client_words_private.h"

void words_consumer_heartbeat(struct words *w, void *message)
{
    struct kw_consumer_group_heartbeat_request *m = message;
    bool joins = words_flag(w);
    m->group_id = words_group(w);
    m->member_id = words_flag(w) ? TEXT(w, "a", "b", "c") : words_member(w);
    m->instance_id = words_instance(w);
    m->rebalance_timeout_ms = words_timeout(w);
    m->server_assignor = TEXT(w, NULL, "uniform", "range");
    if (w->version >= 1)
        m->subscribed_topic_regex = TEXT(w, NULL, "", ".*", "t|u");
    EACH(w, i, m->subscribed_topic_names, true)
    {
        m->subscribed_topic_names[i] = words_topic(w);
    }
    m->topic_partitions_count = 0;
    if (joins)
        return;
    m->member_epoch = words_pick(w, 10) - 3;
    EACH(w, i, m->topic_partitions, true)
    {
        m->topic_partitions[i].topic_id = words_topic_id(w);
        EACH(w, k, m->topic_partitions[i].partitions, false)
        {
            m->topic_partitions[i].partitions[k] = words_partition(w);
        }
    }
}

void words_consumer_describe(struct words *w, void *message)
{
    struct kw_consumer_group_describe_request *m = message;
    m->include_authorized_operations = words_flag(w);
    EACH(w, i, m->group_ids, false)
    {
        m->group_ids[i] = words_group(w);
    }
}
