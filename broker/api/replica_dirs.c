/* The addressed broker moves its replicas. Below kvorum.version 9, and to give up a directory, it
 * asks the controller. */
#include "broker/api/replica_dirs.h"

#include "broker/api/access/access.h"
#include "broker/api/log_dirs.h"
#include "broker/api/private_api.h"
#include "broker/node/controller/update.h"
#include "broker/node/partition/move.h"
#include "coordinator/metadata/disks/directory.h"
#include "coordinator/metadata/features.h"
#include "proto/cluster/directory.pb-c.h"

enum { MOVES_MAX = 10000 }; /* in one update; the client is told to repeat the others */

#define NEEDS_LEVEL                                                                                \
    "This needs kvorum.version 8. Upgrade all nodes, then run: kvorum feature upgrade"

static void cancel(struct node_request *rq)
{
    (void)node_update_cancel(*(struct node_update **)rq->op);
}

/* *handle is in the request's arena. fn must end the request. */
static void ask_controller(struct node_request *rq, const Kvorum__DirectoryUpdate *update,
                           struct node_update **handle, node_update_fn *fn, void *arg)
{
    node_request_attach(rq, handle, cancel);
    *handle = node_update_send(rq->node, NODE_UPDATE_DIRECTORY, &update->base, fn, arg);
}

/* NULL unless the controller has decided. */
static const Kvorum__DirectoryResult *take_result(struct node_request *rq, int32_t error,
                                                  struct kb_view response)
{
    ProtobufCMessage *message = NULL;
    if (error != KW_NONE || kc_unpack(&kvorum__directory_result__descriptor, &rq->arena, response,
                                      KC_FRAME_BYTES_MAX, &message) < 0)
        return NULL;
    return (const Kvorum__DirectoryResult *)message;
}

/* ---- AlterReplicaLogDirs ---- */

struct move {
    Kvorum__DirectoryMove message;
    struct kb_uuid topic_id;
    int16_t *error; /* in the response */
};

/* In the request's arena. */
struct alteration {
    struct node_request *rq;
    struct node_update *handle;
    struct kw_alter_replica_log_dirs_response response;
    Kvorum__DirectoryUpdate update;
    struct move *moves;
};

/* What this broker can say by itself. With KW_NONE, *ret_moves says whether the replica must move.
 * The controller may know of a move that this image lacks, so it decides wherever there is a
 * choice.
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

static void add_move(struct alteration *a, struct node_dir *d, const struct meta_partition *m,
                     int16_t *error)
{
    struct node_request *rq = a->rq;
    struct node_move_progress running;
    bool is_moving = node_move_progress(rq->node, &m->topic->id, m->index, &running);
    if ((is_moving ? running.to : node_dir_assigned(rq->node, m)) != d)
        node_audit(rq, "move_replica", "tp=%s-%d dir=%s", m->topic->name, m->index,
                   KB_QUOTE(d->absolute_path));
    if (meta_kvorum_at_least(rq->node->image, META_KVORUM_V9)) {
        *error = (int16_t)node_move_request(rq->node, m, d);
        return;
    }
    if (a->update.n_moves == MOVES_MAX) {
        *error = KW_REPLICA_NOT_AVAILABLE;
        return;
    }
    struct move *move = &a->moves[a->update.n_moves];
    Kvorum__DirectoryMove *w = a->update.moves[a->update.n_moves++] = &move->message;
    move->topic_id = m->topic->id;
    move->error = error;
    kvorum__directory_move__init(w);
    w->has_topic_id = w->has_partition = w->has_directory_id = 1;
    w->topic_id = kc_uuid_field(&move->topic_id);
    w->partition = m->index;
    w->directory_id = kc_uuid_field(&d->id);
}

/* error: for all partitions, or KW_NONE to check each. */
static void take_topic(struct alteration *a, struct node_dir *d,
                       const struct kw_alter_replica_log_dirs_request_topic *q, enum kw_error error)
{
    struct node_request *rq = a->rq;
    const struct meta_topic *t = api_topic(rq, q->name, &(struct kb_uuid){0});
    struct kw_alter_replica_log_dirs_response_result *out =
        &a->response.results[a->response.results_count++];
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
            add_move(a, d, m, &out->partitions[k].error_code);
    }
}

static void on_moved(void *arg, int32_t error, struct kb_view response)
{
    struct alteration *a = arg;
    const Kvorum__DirectoryResult *result = take_result(a->rq, error, response);
    bool decided = result != NULL && result->n_move_errors == a->update.n_moves;
    for (size_t i = 0; i < a->update.n_moves; i++)
        *a->moves[i].error = (int16_t)(decided ? result->move_errors[i] : KW_REPLICA_NOT_AVAILABLE);
    node_request_respond(a->rq, &a->response);
}

static void alter(struct node_request *rq, enum kw_error error)
{
    const struct kw_alter_replica_log_dirs_request *req = rq->message;
    struct alteration *a = kb_arena_new(&rq->arena, struct alteration);
    size_t topics = 0;
    size_t moves = 0;
    for (int32_t d = 0; d < req->dirs_count; d++) {
        topics += (size_t)req->dirs[d].topics_count;
        for (int32_t i = 0; i < req->dirs[d].topics_count; i++)
            moves += (size_t)req->dirs[d].topics[i].partitions_count;
    }
    moves = moves < MOVES_MAX ? moves : MOVES_MAX;
    if (a != NULL) {
        *a = (struct alteration){.rq = rq, .update = KVORUM__DIRECTORY_UPDATE__INIT};
        a->response.results = kb_arena_calloc(&rq->arena, topics, sizeof(*a->response.results));
        a->moves = api_new_array(rq, struct move, moves);
        a->update.moves = kb_arena_calloc(&rq->arena, moves, sizeof(void *));
    }
    for (int32_t d = 0; a != NULL && d < req->dirs_count; d++) {
        struct node_dir *dir = api_log_dir_named(rq->node, req->dirs[d].path);
        for (int32_t i = 0; !rq->arena.failed && i < req->dirs[d].topics_count; i++)
            take_topic(a, dir, &req->dirs[d].topics[i], error);
    }
    if (a == NULL || rq->arena.failed)
        node_request_reject_no_memory(rq);
    else if (a->update.n_moves == 0)
        node_request_respond(rq, &a->response);
    else
        ask_controller(rq, &a->update, &a->handle, on_moved, a);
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

static void on_removed(void *arg, int32_t error, struct kb_view response)
{
    struct node_request *rq = arg;
    const Kvorum__DirectoryResult *result = take_result(rq, error, response);
    if (result != NULL)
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
    if (!meta_kvorum_at_least(rq->node->image, META_KVORUM_V8)) {
        api_private_fail(rq, KW_UNSUPPORTED_VERSION, NEEDS_LEVEL);
        return;
    }
    const Kvorum__DirectoryRemoval *q = update.removal = rq->message;
    if (!q->dry_run)
        node_audit(rq, "remove_log_dir", "node=%d dir=%s force=%d", q->node_id,
                   KB_QUOTE(q->directory != NULL ? q->directory : ""), q->force);
    ask_controller(rq, &update, handle, on_removed, rq);
}
