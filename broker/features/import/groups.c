#include "broker/node/coord/group.h"
#include "broker/features/import/import.h"
#include "broker/node/share/state_topic.h"

static bool ensure_topic(struct node *n, const struct node_topic_spec *spec)
{
    if (meta_image_topic(n->image, spec->name) != NULL)
        return true;
    node_create_topic(n, spec, NULL);
    return false;
}

bool import_ensure_offsets_topic(struct node *n)
{
    return ensure_topic(
        n, &(struct node_topic_spec){.name = NODE_OFFSETS_TOPIC, .partitions = -1, .replicas = -1});
}

bool import_ensure_share_topic(struct node *n)
{
    struct node_share_state_topic topic;
    return ensure_topic(n, node_share_state_topic(n, &topic));
}

static ProtobufCBinaryData field_of(struct kw_str s)
{
    return (ProtobufCBinaryData){(size_t)s.size, (uint8_t *)kc_str(s.data != NULL ? s.data : "")};
}

void import_add_group(Kvorum__MirrorPeerRequest *q, struct kb_arena *arena, struct kw_str id,
                      bool share)
{
    Kvorum__MirrorGroup *g = kb_arena_new(arena, Kvorum__MirrorGroup);
    kvorum__mirror_group__init(g);
    KC_SET(g, name, field_of(id));
    g->has_share = g->share = share;
    *NODE_PUSH(arena, q->groups, q->n_groups) = g;
}

void import_add_offset(Kvorum__MirrorPeerRequest *q, struct kb_arena *arena, struct import_offset o)
{
    KB_ASSERT(q->n_groups > 0);
    Kvorum__MirrorGroup *g = q->groups[q->n_groups - 1];
    Kvorum__MirrorOffsets *to = g->n_topics > 0 ? g->topics[g->n_topics - 1] : NULL;
    if (to == NULL || memcmp(to->topic_id.data, o.topic_id->bytes, to->topic_id.len) != 0) {
        to = kb_arena_new(arena, Kvorum__MirrorOffsets);
        kvorum__mirror_offsets__init(to);
        KC_SET(to, topic_id, kc_uuid_field(o.topic_id));
        *NODE_PUSH(arena, g->topics, g->n_topics) = to;
    }
    *NODE_PUSH(arena, to->partitions, to->n_partitions) = o.partition;
    *NODE_PUSH(arena, to->offsets, to->n_offsets) = o.offset;
    *NODE_PUSH(arena, to->metadata, to->n_metadata) = field_of(o.metadata);
    while (o.at_least && to->n_at_least < to->n_offsets)
        *NODE_PUSH(arena, to->at_least, to->n_at_least) = false;
    if (o.at_least)
        to->at_least[to->n_at_least - 1] = true;
}

void import_send_groups(struct node_task *t, const Kvorum__MirrorPeerRequest *q,
                        import_response_fn *fn, void *arg)
{
    const struct meta_partition *home = coord_partition_of(t->node, &coord_groups,
                                                           import_str_of(&q->groups[0]->name));
    import_ask_broker(t, home != NULL ? home->leader : -1, q, fn, arg);
}

enum kw_error import_group_error(const Kvorum__MirrorPeerResponse *r, size_t i, size_t count)
{
    return r != NULL && r->n_group_errors == count ? (enum kw_error)r->group_errors[i]
                                                   : KW_COORDINATOR_NOT_AVAILABLE;
}
