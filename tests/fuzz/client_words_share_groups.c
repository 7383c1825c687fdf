/* Requests for the membership and the offsets of share groups. */
#include "proto/kafka/messages.h"
#include "tests/fuzz/client_words_private.h"

void words_share_heartbeat(struct words *w, void *message)
{
    struct kw_share_group_heartbeat_request *m = message;
    m->group_id = words_group(w);
    m->member_id = TEXT(w, "m1", "m2", "");
    m->member_epoch = words_number32(w);
    m->rack_id = words_instance(w);
    EACH(w, i, m->subscribed_topic_names, true)
    m->subscribed_topic_names[i] = words_topic(w);
}

void words_share_describe(struct words *w, void *message)
{
    struct kw_share_group_describe_request *m = message;
    m->include_authorized_operations = words_flag(w);
    EACH(w, i, m->group_ids, false)
    m->group_ids[i] = words_group(w);
}

void words_describe_share_offsets(struct words *w, void *message)
{
    struct kw_describe_share_group_offsets_request *m = message;
    EACH(w, g, m->groups, false)
    {
        m->groups[g].group_id = words_group(w);
        EACH(w, i, m->groups[g].topics, true)
        {
            m->groups[g].topics[i].topic_name = words_topic(w);
            EACH(w, k, m->groups[g].topics[i].partitions, false)
            m->groups[g].topics[i].partitions[k] = words_partition(w);
        }
    }
}

void words_alter_share_offsets(struct words *w, void *message)
{
    struct kw_alter_share_group_offsets_request *m = message;
    m->group_id = words_group(w);
    EACH(w, i, m->topics, false)
    {
        m->topics[i].topic_name = words_topic(w);
        EACH(w, k, m->topics[i].partitions, false)
        {
            m->topics[i].partitions[k].partition_index = words_partition(w);
            m->topics[i].partitions[k].start_offset = words_offset(w);
        }
    }
}

void words_delete_share_offsets(struct words *w, void *message)
{
    struct kw_delete_share_group_offsets_request *m = message;
    m->group_id = words_group(w);
    EACH(w, i, m->topics, false)
    m->topics[i].topic_name = words_topic(w);
}
