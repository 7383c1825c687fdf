/* The subscriptions and assignments that classic members exchange as opaque bytes. */
#include "coordinator/groups/consumer/internal.h"

enum { VERSION_MAX = 3 };

/* Later versions only add fields. Negative if malformed. */
static int16_t read_version(struct kw_reader *rd, struct kw_bytes bytes)
{
    kw_reader_init(rd, bytes.data, (size_t)bytes.size);
    int16_t version = kw_get_int16(rd);
    if (!kw_reader_ok(rd))
        return -1;
    return (int16_t)(version < VERSION_MAX ? version : VERSION_MAX);
}

static void add_existing(const struct group_shard *s, struct consumer_set *set, struct kw_str topic,
                         const int32_t *indexes, int32_t count)
{
    struct kb_uuid id = {0};
    int32_t partitions = consumer_topic_by_name(s, topic, &id);
    for (int32_t i = 0; i < count; i++) {
        if (indexes[i] >= 0 && indexes[i] < partitions)
            consumer_set_add(set, (struct consumer_partition){id, indexes[i], 0});
    }
}

bool consumer_read_subscription(const struct group_shard *s, struct kw_bytes bytes,
                                struct kb_arena *arena,
                                struct kw_consumer_group_member_metadata_value *info,
                                struct consumer_set *owned)
{
    struct kw_consumer_protocol_subscription v;
    struct kw_reader rd;
    int16_t version = read_version(&rd, bytes);
    if (version < 0 || kw_consumer_protocol_subscription_read(&rd, version, arena, &v) < 0)
        return false;
    info->subscribed_topic_names = v.topics;
    info->subscribed_topic_names_count = v.topics_count;
    info->rack_id = v.rack_id.size > 0 ? v.rack_id : kw_str_null();
    for (int32_t i = 0; i < v.owned_partitions_count; i++)
        add_existing(s, owned, v.owned_partitions[i].topic, v.owned_partitions[i].partitions,
                     v.owned_partitions[i].partitions_count);
    consumer_set_sort(owned);
    return true;
}

bool consumer_read_assignment(const struct group *g, struct kw_bytes bytes, struct kb_arena *arena,
                              struct consumer_set *set)
{
    /* librdkafka's sticky assignor only returns each member's own data, which it does not need. */
    const bool needs_data = !kw_str_is(g->image->protocol, "cooperative-sticky");
    struct kw_consumer_protocol_assignment v;
    struct kw_reader rd;
    if (bytes.size == 0)
        return true;
    int16_t version = read_version(&rd, bytes);
    if (version < 0 || kw_consumer_protocol_assignment_read(&rd, version, arena, &v) < 0 ||
        (v.user_data.size > 0 && needs_data))
        return false;
    for (int32_t i = 0; i < v.assigned_partitions_count; i++)
        add_existing(g->shard, set, v.assigned_partitions[i].topic,
                     v.assigned_partitions[i].partitions,
                     v.assigned_partitions[i].partitions_count);
    consumer_set_sort(set);
    return true;
}

struct kw_bytes consumer_encode_assignment(const struct group_shard *s,
                                           const struct consumer_set *set, struct kb_arena *arena)
{
    struct kw_consumer_protocol_assignment v = {0};
    struct kb_chain chain = {0};
    struct kw_writer w;
    v.assigned_partitions = kb_arena_calloc(arena, consumer_set_topics(set),
                                            sizeof(*v.assigned_partitions));
    for (struct consumer_run run = {0}; consumer_set_next(set, arena, &run);) {
        struct kw_str name = consumer_topic_name(s, run.topic_id);
        if (name.data != NULL)
            v.assigned_partitions[v.assigned_partitions_count++] =
                (struct kw_consumer_protocol_assignment_assigned_partition){name, run.indexes,
                                                                            run.count};
    }
    kw_writer_init(&w, &chain);
    kw_put_int16(&w, 0); /* all versions have the same fields, and every client reads this one */
    kw_consumer_protocol_assignment_write(&w, 0, &v);
    int r = kw_writer_finish(&w);
    KB_ASSERT(r == 0);
    uint8_t *data = kb_arena_alloc(arena, chain.size);
    size_t size = 0;
    KB_ASSERT(!arena->failed);
    for (size_t i = 0; i < chain.count; i++) {
        memcpy(data + size, chain.slices[i].block->data + chain.slices[i].position,
               chain.slices[i].size);
        size += chain.slices[i].size;
    }
    kb_chain_release(&chain);
    return kw_bytes_of(data, size);
}

const struct kw_bytes *consumer_protocol_of(const struct consumer_member *m, struct kw_str name)
{
    const struct kw_consumer_group_member_metadata_value_classic *of =
        m->info.classic_member_metadata;
    for (int32_t i = 0; i < of->supported_protocols_count; i++) {
        if (kw_str_equal(of->supported_protocols[i].name, name))
            return &of->supported_protocols[i].metadata;
    }
    return NULL;
}

struct kw_str
consumer_common_protocol(const struct consumer_group *c,
                         const struct kw_consumer_group_member_metadata_value_classic *of)
{
    for (int32_t i = 0; i < of->supported_protocols_count; i++) {
        struct kw_str name = of->supported_protocols[i].name;
        const struct consumer_member *m = c->members;
        while (m != NULL && (!consumer_is_classic(m) || consumer_protocol_of(m, name) != NULL))
            m = m->hh.next;
        if (m == NULL)
            return name;
    }
    return kw_str_null();
}
