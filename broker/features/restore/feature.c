#include "broker/api/feature.h"
#include "broker/features/restore/request.h"
#include "broker/node/partition/query.h"

static void leadership_changed(struct node_partition *p, bool leading)
{
    node_restores_leadership_changed(node_partition_node(p));
}

static void status(struct node_request *rq, Kvorum__StatusResponse *ret)
{
    if (ret->backups == NULL || meta_restore_running(rq->node->image) == NULL)
        return;
    const Kvorum__RestoreStatus *s = node_restore_status(rq->node->image, &rq->arena);
    Kvorum__StatusBackups__Restore *w = kb_arena_new(&rq->arena, Kvorum__StatusBackups__Restore);
    if (s == NULL || w == NULL)
        return;
    kvorum__status_backups__restore__init(w);
    w->backup = s->options->backup;
    KC_SET(w, partitions, s->partitions);
    KC_SET(w, complete_partitions, s->complete_partitions);
    KC_SET(w, total_bytes, s->total_bytes);
    KC_SET(w, done_bytes, s->done_bytes);
    for (size_t i = 0; i < s->n_problems; i++)
        KC_SET(w, stuck, w->stuck || s->problems[i]->lasting);
    ret->backups->restore = w;
}

static const struct node_api apis[] = {
    {.key = KW_API_KVORUM_RESTORE,
     .access = {NODE_CHECK_CLUSTER, KW_ACL_DESCRIBE, KW_ACL_CLUSTER,
                "to plan, start or cancel a restore, Alter"},
     .fail = api_private_fail,
     .handle = api_restore},
    {0},
};

const struct node_feature node_restore_feature = {
    .stop = node_restores_stop,
    .cancel = node_restores_stop,
    .applied = node_restores_applied,
    .leadership_changed = leadership_changed,
    .decide[NODE_UPDATE_RESTORE] = meta_controller_restore_update,
    .apis = apis,
    .status = status,
};
