/* The addressed broker moves its replicas. To give up a directory, it asks the controller. */
#include "broker/api/replica_dirs.h"

#include "broker/api/access/access.h"
#include "broker/api/log_dirs.h"
#include "broker/api/private_api.h"
#include "broker/node/controller/update.h"
#include "broker/node/partition/move.h"
#include "coordinator/metadata/disks/directory.h"
#include "proto/cluster/directory.pb-c.h"

/* ---- AlterReplicaLogDirs ---- */

/* What this broker can say by itself. With KW_NONE, *ret_moves says whether the replica must move.
 */
static enum kw_error check_replica(const struct node *n, const struct node_dir *d,
                                   const struct meta_partition *m, bool *ret_moves)
{
    const struct meta_broker *self = meta_image_broker(n->image, n->config.node_id);
    *ret_moves = false;
    if (d == NULL)
        return KW_LOG_DIR_NOT_FOUND;
    if (d->state == NODE_DIR_FAILED)
        return KW_KAFKA_STORAGE_ERROR;
    if (m == NULL)
        return KW_UNKNOWN_TOPIC_OR_PARTITION;
    if (self == NULL || n->broker_epoch == 0 || meta_partition_replica(m, self->id) < 0)
        return KW_REPLICA_NOT_AVAILABLE;
    *ret_moves = self->directories_count > 1;
    return KW_NONE;
}

static enum kw_error request_move(struct node_request *rq, struct node_dir *d,
                                  const struct meta_partition *m)
{
    struct node_move_progress running;
    bool is_moving = node_move_progress(rq->node, &m->topic->id, m->index, &running);
    if ((is_moving ? running.to : node_dir_assigned(rq->node, m)) != d)
        node_audit(rq, "move_replica", "tp=%s-%d dir=%s", m->topic->name, m->index,
                   KB_QUOTE(d->absolute_path));
    return node_move_request(rq->node, m, d);
}

/* error: for all partitions, or KW_NONE to check each. */
static void take_topic(struct node_request *rq, struct node_dir *d,
                       const struct kw_alter_replica_log_dirs_request_topic *q, enum kw_error error,
                       struct kw_alter_replica_log_dirs_response_result *out)
{
    const struct meta_topic *t = api_topic(rq, q->name, &(struct kb_uuid){0});
    out->topic_name = q->name;
    out->partitions = kb_arena_calloc(&rq->arena, (size_t)q->partitions_count,
                                      sizeof(*out->partitions));
    out->partitions_count = q->partitions_count;
    for (int32_t k = 0; !rq->arena.failed && k < q->partitions_count; k++) {
        const struct meta_partition *m = meta_topic_partition(t, q->partitions[k]);
        bool moves = false;
        out->partitions[k].partition_index = q->partitions[k];
        out->partitions[k].error_code =
            (int16_t)(error != KW_NONE ? error : check_replica(rq->node, d, m, &moves));
        if (moves)
            out->partitions[k].error_code = (int16_t)request_move(rq, d, m);
    }
}

static void alter(struct node_request *rq, enum kw_error error)
{
    const struct kw_alter_replica_log_dirs_request *req = rq->message;
    struct kw_alter_replica_log_dirs_response response = {0};
    size_t topics = 0;
    for (int32_t d = 0; d < req->dirs_count; d++)
        topics += (size_t)req->dirs[d].topics_count;
    response.results = kb_arena_calloc(&rq->arena, topics, sizeof(*response.results));
    for (int32_t d = 0; d < req->dirs_count; d++) {
        struct node_dir *dir = api_log_dir_named(rq->node, req->dirs[d].path);
        for (int32_t i = 0; !rq->arena.failed && i < req->dirs[d].topics_count; i++)
            take_topic(rq, dir, &req->dirs[d].topics[i], error,
                       &response.results[response.results_count++]);
    }
    if (rq->arena.failed)
        node_request_reject_no_memory(rq);
    else
        node_request_respond(rq, &response);
}

void api_alter_log_dirs(struct node_request *rq)
{
    alter(rq, KW_NONE);
}

void api_alter_log_dirs_fail(struct node_request *rq, int error, const char *text)
{
    alter(rq, (enum kw_error)error);
}

/* ---- giving up an offline directory ---- */

static void cancel(struct node_request *rq)
{
    (void)node_update_cancel(*(struct node_update **)rq->op);
}

static void on_removed(void *arg, int32_t error, struct kb_view response)
{
    struct node_request *rq = arg;
    ProtobufCMessage *result = NULL;
    if (error == KW_NONE && kc_unpack(&kvorum__directory_result__descriptor, &rq->arena, response,
                                      KC_FRAME_BYTES_MAX, &result) >= 0)
        node_request_respond(rq, result);
    else
        api_private_fail(rq, KW_NOT_CONTROLLER, "No controller has responded. See: kvorum status");
}

void api_remove_log_dir(struct node_request *rq)
{
    Kvorum__DirectoryUpdate update = KVORUM__DIRECTORY_UPDATE__INIT;
    struct node_update **handle = kb_arena_calloc(&rq->arena, 1, sizeof(void *));
    if (handle == NULL || rq->body.size > META_TEXT_MAX) {
        node_request_reject(rq, "malformed body");
        return;
    }
    const Kvorum__DirectoryRemoval *q = update.removal = rq->message;
    if (!q->dry_run)
        node_audit(rq, "remove_log_dir", "node=%d dir=%s force=%d", q->node_id,
                   KB_QUOTE(q->directory != NULL ? q->directory : ""), q->force);
    node_request_attach(rq, handle, cancel);
    *handle = node_update_send(rq->node, NODE_UPDATE_DIRECTORY, &update.base, on_removed, rq);
}
