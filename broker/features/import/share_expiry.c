/* The steps are those of DeleteGroups. If one fails, the group expires again later. */
#include "broker/features/import/import.h"

#include "broker/node/base/state.h"
#include "broker/node/coord/group.h"
#include "broker/node/share/admin.h"
#include "coordinator/groups/share/share.h"
#include "coordinator/metadata/mirror/mirror.h"

struct expiry {
    struct node_share_admin_op op; /* first */
    struct node *node;
    uint64_t mirror_id;
    char id[];
};

/* NULL if the expiry cannot continue. It is then freed. */
static struct coord_shard *shard_or_end(struct expiry *e, enum kw_error error)
{
    struct coord_shard *s = error == KW_NONE && !e->node->freeing
                                ? coord_find_writable(e->node, &coord_groups, e->op.group, &error)
                                : NULL;
    return s != NULL && group_share_is_unused(coord_machine(s), e->op.group) ? s : kb_free(e);
}

static void on_state_deleted(struct node_share_admin_op *op, enum kw_error error,
                             const struct node_share_offset *summary, size_t summary_count)
{
    struct coord_shard *s = shard_or_end((struct expiry *)op, error);
    struct coord_effects fx;
    if (s == NULL)
        return;
    coord_effects_init(&fx);
    (void)group_shard_delete(coord_machine(s), op->group, &fx);
    coord_submit(s, &fx);
    (void)kb_free(op);
}

static void on_prepared(void *arg, enum kw_error error)
{
    struct expiry *e = arg;
    if (shard_or_end(e, error) == NULL)
        return;
    e->op = (struct node_share_admin_op){NODE_SHARE_DELETE_GROUP, e->op.group,
                                         .done = on_state_deleted};
    node_share_admin_run(e->node, &e->op);
}

static void on_summary(struct node_share_admin_op *op, enum kw_error error,
                       const struct node_share_offset *summary, size_t summary_count)
{
    struct expiry *e = (struct expiry *)op;
    struct coord_effects fx;
    for (size_t i = 0; error == KW_NONE && i < summary_count; i++) {
        const struct meta_topic *t = meta_image_topic_by_id(e->node->image, &summary[i].topic_id);
        if (t != NULL && (!meta_topic_is_copying(t) || t->mirrored->mirror_id != e->mirror_id))
            error = KW_NON_EMPTY_GROUP;
    }
    struct coord_shard *s = shard_or_end(e, error);
    if (s == NULL)
        return;
    coord_effects_init(&fx);
    error = group_share_prepare(coord_machine(s), coord_time(s), op->group,
                                GROUP_SHARE_DELETE_GROUP, &fx);
    KB_ASSERT(error == KW_NONE);
    coord_commit(s, &fx, on_prepared, e);
}

void import_expire_share_group(struct node *n, uint64_t mirror_id, struct kw_str id)
{
    struct expiry *e = kb_alloc(sizeof(*e) + (size_t)id.size);
    *e = (struct expiry){.node = n, .mirror_id = mirror_id};
    id.data = memcpy(e->id, id.data, (size_t)id.size);
    e->op = (struct node_share_admin_op){NODE_SHARE_SUMMARIZE, id, .done = on_summary};
    node_share_admin_run(n, &e->op);
}
