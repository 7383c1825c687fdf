/* Copies the start offsets of a share group. Its group coordinator confirms that it has never had
 * a member here. Then the offsets that differ are reset at its state coordinator. */
#include <inttypes.h>
#include <stdlib.h>

#include "broker/features/mirror/sync_private.h"
#include "broker/node/share/admin_task.h"
#include "broker/node/share/share.h"

/* In the scratch arena. */
struct sync_share_copy {
    struct sync_poll *poll;
    struct sync_group *group;
    struct node_share_offset *offsets;
    size_t offsets_count;
    struct kw_describe_share_group_offsets_request request;
    struct kw_describe_share_group_offsets_request_group asked;
};

static int offset_order(const void *left, const void *right)
{
    const struct node_share_offset *a = left;
    const struct node_share_offset *b = right;
    int order = kb_uuid_compare(&a->topic_id, &b->topic_id);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static void keep_changed(struct sync_share_copy *c, const struct node_share_offset *present,
                         size_t count)
{
    for (size_t i = 0; i < c->group->offsets_count; i++) {
        const struct import_offset due = sync_checkpoint_offset(c->poll, c->group,
                                                                &c->group->offsets[i]);
        const struct node_share_offset o = {
            .topic_id = *due.topic_id, .partition = due.partition, .start_offset = due.offset};
        const struct node_share_offset *old =
            count > 0 ? bsearch(&o, present, count, sizeof(o), offset_order) : NULL;
        const struct meta_topic *copy = meta_image_topic_by_id(c->poll->task.node->image,
                                                               &o.topic_id);
        if (due.offset >= 0 && copy != NULL && meta_topic_is_copying(copy) &&
            (old == NULL || old->start_offset < due.offset ||
             (old->start_offset > due.offset && !due.at_least)))
            *NODE_PUSH(&c->poll->task.scratch, c->offsets, c->offsets_count) = o;
    }
}

static void on_reset(void *arg, enum kw_error error, const struct node_share_offset *summary,
                     size_t summary_count)
{
    struct sync_share_copy *c = arg;
    sync_group_failed(c->poll, c->group, error, "its share coordinator here is not available");
}

static void on_summary(void *arg, enum kw_error error, const struct node_share_offset *summary,
                       size_t summary_count)
{
    struct sync_share_copy *c = arg;
    if (error == KW_NONE)
        keep_changed(c, summary, summary_count);
    const struct node_share_admin_op reset = {NODE_SHARE_RESET, c->group->id, c->offsets,
                                              c->offsets_count};
    if (error == KW_NONE && c->offsets_count > 0)
        node_share_admin_call(&c->poll->task, reset, on_reset, c);
    else
        on_reset(c, error, NULL, 0);
}

static void on_unused(struct sync_poll *p, struct sync_group *g, void *arg)
{
    struct sync_share_copy *c = arg;
    node_share_admin_call(&p->task, (struct node_share_admin_op){NODE_SHARE_SUMMARIZE, g->id},
                          on_summary, c);
}

/* The source's lag leaves out the records above the start offset that are acknowledged. */
static uint64_t acknowledged(const struct sync_topic *topic,
                             const struct kw_describe_share_group_offsets_response_partition *o)
{
    if (o->partition_index < 0 || o->partition_index >= topic->partitions_count ||
        o->start_offset < 0 || o->lag < 0)
        return 0;
    int64_t lag_here = topic->partitions[o->partition_index].high_watermark - o->start_offset;
    return lag_here > o->lag ? (uint64_t)(lag_here - o->lag) : 0;
}

static void take_offsets(struct sync_share_copy *c,
                         const struct kw_describe_share_group_offsets_response_group *from)
{
    struct sync_poll *p = c->poll;
    uint64_t repeated = 0;
    sync_group_failed(p, c->group, (enum kw_error)from->error_code, NULL);
    for (int32_t i = 0; i < from->topics_count; i++) {
        const struct sync_topic *topic = sync_find_topic(&p->survey, from->topics[i].topic_name);
        if (topic != NULL && !kb_uuid_is_zero(&from->topics[i].topic_id) &&
            !kb_uuid_equal(&topic->id, &from->topics[i].topic_id))
            continue; /* it has been created again since the survey */
        if (topic == NULL || topic->role != SYNC_TOPIC_COPIED)
            continue;
        for (int32_t k = 0; k < from->topics[i].partitions_count; k++) {
            const struct kw_describe_share_group_offsets_response_partition *o =
                &from->topics[i].partitions[k];
            sync_group_failed(p, c->group, (enum kw_error)o->error_code, NULL);
            sync_group_add(p, c->group,
                           (struct sync_group_offset){topic, o->partition_index, o->start_offset});
            repeated += acknowledged(topic, o);
        }
    }
    if (c->group->error != KW_NONE)
        c->group->offsets_count = 0;
    else if (repeated > 0)
        sync_note(&p->report.repeating_groups, c->group->id,
                  kb_arena_printf(&p->task.scratch,
                                  "up to %" PRIu64
                                  " acknowledged records are delivered again here, "
                                  "because only its start offsets can be copied",
                                  repeated),
                  false);
}

void sync_write_share_group(struct sync_poll *p, struct sync_group *g)
{
    if (g->offsets_count == 0)
        return;
    struct sync_share_copy *c = kb_arena_new(&p->task.scratch, struct sync_share_copy);
    struct node *n = p->task.node;
    Kvorum__MirrorPeerRequest q = KVORUM__MIRROR_PEER_REQUEST__INIT;
    *c = (struct sync_share_copy){.poll = p, .group = g};
    if (!node_share_enabled(n)) {
        sync_group_failed(p, c->group, KW_UNSUPPORTED_VERSION,
                          "share groups are not enabled here. Run: kvorum feature upgrade");
        return;
    }
    if (!import_ensure_share_topic(n)) {
        sync_group_failed(p, c->group, KW_COORDINATOR_NOT_AVAILABLE,
                          NODE_SHARE_STATE_TOPIC " has not been created here yet");
        p->again_soon = true;
        return;
    }
    c->group->has_offsets = true;
    import_add_group(&q, &p->task.scratch, c->group->id, true);
    sync_send_groups(p, &q, &c->group, on_unused, c);
}

static void on_offsets(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct sync_share_copy *c = arg;
    const struct kw_describe_share_group_offsets_response *r = response->message;
    (void)t;
    if (response->result == MIRROR_UNSUPPORTED)
        sync_group_failed(c->poll, c->group, KW_UNSUPPORTED_VERSION,
                          "the source cannot describe the offsets of share groups");
    else if (r == NULL)
        sync_group_unread(c->poll, c->group, response);
    else if (r->groups_count != 1)
        sync_group_failed(c->poll, c->group, KW_UNKNOWN_SERVER_ERROR, NULL);
    else
        take_offsets(c, &r->groups[0]);
}

void sync_read_share_group(struct sync_poll *p, struct sync_group *g)
{
    struct sync_share_copy *c = kb_arena_new(&p->task.scratch, struct sync_share_copy);
    c->poll = p;
    c->group = g;
    c->asked.group_id = g->id;
    c->asked.topics_count = -1;
    c->request.groups = &c->asked;
    c->request.groups_count = 1;
    sync_ask_source(
        &p->task, &p->survey.client,
        (struct sync_request){g->broker_id, KW_API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, 1, &c->request},
        on_offsets, c);
}
