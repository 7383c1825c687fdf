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
    sync_group_failed(&c->poll->task, c->group, error,
                      "its share coordinator here is not available");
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
void sync_note_repeats(struct sync_poll *p, const struct sync_group *g)
{
    uint64_t repeated = 0;
    for (size_t i = 0; i < g->offsets_count; i++) {
        const struct sync_group_offset *o = &g->offsets[i];
        int64_t lag_here = o->topic->partitions[o->partition].high_watermark - o->offset;
        repeated += o->lag >= 0 && lag_here > o->lag ? (uint64_t)(lag_here - o->lag) : 0;
    }
    if (repeated > 0)
        sync_note(&p->report.repeating_groups, g->id,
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
        sync_group_failed(&p->task, c->group, KW_UNSUPPORTED_VERSION,
                          "share groups are not enabled here. Run: kvorum feature upgrade");
        return;
    }
    if (!import_ensure_share_topic(n)) {
        sync_group_failed(&p->task, c->group, KW_COORDINATOR_NOT_AVAILABLE,
                          NODE_SHARE_STATE_TOPIC " has not been created here yet");
        p->again_soon = true;
        return;
    }
    c->group->has_offsets = true;
    import_add_group(&q, &p->task.scratch, c->group->id, true);
    sync_send_groups(p, &q, &c->group, on_unused, c);
}
