/* Both ends of the coordinator's requests. A response is the frame's payload, since the offsets of
 * a group or the pins of a partition can outgrow its header. */
#include "broker/features/backup/private.h"
#include "broker/node/coord/runtime.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/quorum/quorum.h"
#include "coordinator/metadata/tier/tier.h"

enum {
    CALL_TIMEOUT_MS = 10000,
    RESPONSE_BYTES_MAX = NODE_PEER_FRAME_BYTES_MAX / 2,
    DECODED_BYTES_MAX = 256 << 20,
};

struct backup_call {
    struct node_task task;
    int32_t broker_id;
    backup_call_fn *fn;
    void *arg;
};

/* ---- at the receiver ---- */

struct service {
    struct node *node;
    struct node_reply reply;
    struct kb_buf response;
};

static void pack_error(struct service *s, enum kw_error error, const char *message)
{
    Kvorum__BackupPeerResponse response = KVORUM__BACKUP_PEER_RESPONSE__INIT;
    KC_SET(&response, error, error);
    response.message = kc_str(message);
    s->response.size = 0;
    (void)kc_pack(&s->response, &response.base);
}

static void respond(struct service *s)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    struct kb_chain payload = {0};
    if (s->response.size > RESPONSE_BYTES_MAX)
        pack_error(s, KW_MESSAGE_TOO_LARGE, "its description is larger than 32 MiB");
    m.body_case = KVORUM__PEER_MESSAGE__BODY_BACKUP_RESULT;
    m.backup_result = (ProtobufCBinaryData){0, s->response.data};
    kb_chain_add_copy(&payload, s->response.data, s->response.size);
    node_reply_send(s->node, &s->reply, &m, &payload);
    kb_buf_release(&s->response);
    (void)kb_free(s);
}

static void on_groups_committed(void *arg, enum kw_error error)
{
    if (error != KW_NONE)
        pack_error(arg, error, "its group coordinator cannot commit");
    respond(arg);
}

/* The offsets need no proof of leadership (rule 6.10). This image has the backup's first record, so
 * the shard has every offset that was acknowledged before that. */
static void serve_groups(struct service *s, const Kvorum__BackupPeerRequest *q,
                         struct kb_arena *arena, Kvorum__BackupPeerResponse *response)
{
    struct coord_shard *shard = backup_read_groups(s->node, q->groups, arena, response);
    struct coord_effects fx;
    if (shard == NULL) {
        pack_error(s, KW_NOT_COORDINATOR, "its leader has not loaded the groups");
        respond(s);
        return;
    }
    (void)kc_pack(&s->response, &response->base);
    coord_effects_init(&fx);
    coord_commit(shard, &fx, on_groups_committed, s);
}

static bool is_current(const struct node *n, const Kvorum__BackupPeerRequest *q, int32_t sender)
{
    if (!node_image_is(n, NODE_IMAGE_CAUGHT_UP) || node_quorum_applied(n) < q->applied_index ||
        (n->backups != NULL && n->backups->stopped))
        return false;
    const struct meta_backup *b = meta_backup_find(n->image, q->sequence);
    return b != NULL && b->state == META_BACKUP_RUNNING && meta_bucket_broker(n->image) == sender;
}

static void serve(struct service *s, const Kvorum__BackupPeerRequest *q)
{
    Kvorum__BackupPeerResponse response = KVORUM__BACKUP_PEER_RESPONSE__INIT;
    struct kb_arena arena;
    kb_arena_init(&arena, SIZE_MAX / 2);
    response.has_error = true;
    if (q == NULL || !is_current(s->node, q, s->reply.peer_id)) {
        pack_error(s, KW_NOT_LEADER_OR_FOLLOWER, "its leader has outdated metadata or is stopping");
        respond(s);
    } else if (q->groups != NULL) {
        serve_groups(s, q, &arena, &response);
    } else if (q->commits != NULL) {
        if (backup_read_commits(s->node, q->commits, &response))
            (void)kc_pack(&s->response, &response.base);
        else
            pack_error(s, KW_NOT_COORDINATOR, "its leader has not loaded the transactions");
        respond(s);
    } else if (kb_bucket_name(s->node->env) == NULL) {
        pack_error(s, KW_INVALID_CONFIG, "its leader has no bucket. " META_BACKUP_SET_BUCKET);
        respond(s);
    } else {
        backup_saves_serve(s->node, q, &arena, &response);
        (void)kc_pack(&s->response, &response.base);
        respond(s);
    }
    kb_arena_release(&arena);
}

void node_backups_serve(struct node *n, const struct node_message *msg)
{
    struct service *s = kb_new(struct service);
    ProtobufCMessage *request = NULL;
    struct kb_arena arena;
    *s = (struct service){.node = n, .reply = msg->reply};
    kb_arena_init(&arena, DECODED_BYTES_MAX);
    (void)kc_unpack(&kvorum__backup_peer_request__descriptor, &arena, kc_view(&msg->m->backup_call),
                    KC_FRAME_BYTES_MAX, &request);
    serve(s, (const Kvorum__BackupPeerRequest *)request);
    kb_arena_release(&arena);
}

/* ---- at the coordinator ---- */

static void on_response(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                        struct kb_view payload)
{
    struct backup_call *c = arg;
    Kvorum__BackupPeerResponse failure = KVORUM__BACKUP_PEER_RESPONSE__INIT;
    ProtobufCMessage *message = &failure.base;
    struct kb_arena arena;
    failure.error = KW_NETWORK_EXCEPTION;
    failure.message = kc_str(c->broker_id < 0 ? "it has no leader" : "its leader does not respond");
    kb_arena_init(&arena, DECODED_BYTES_MAX);
    if (m != NULL)
        (void)kc_unpack(&kvorum__backup_peer_response__descriptor, &arena, payload,
                        RESPONSE_BYTES_MAX, &message);
    node_task_complete(&c->task);
    c->fn(c->arg, (const Kvorum__BackupPeerResponse *)message);
    kb_arena_release(&arena);
    (void)node_task_free(c);
}

void backup_call_send(struct node_task *t, int32_t broker_id, const Kvorum__BackupPeerRequest *q,
                      backup_call_fn *fn, void *arg)
{
    struct backup_call *c = kb_new(struct backup_call);
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    struct kb_buf body = {0};
    (void)kc_pack(&body, &q->base);
    m.body_case = KVORUM__PEER_MESSAGE__BODY_BACKUP_CALL;
    m.backup_call = (ProtobufCBinaryData){body.size, body.data};
    *c = (struct backup_call){.broker_id = broker_id, .fn = fn, .arg = arg};
    node_task_start(&c->task, t, NULL);
    node_task_call(&c->task, (struct node_call){.node_id = broker_id,
                                                .request = &m,
                                                .timeout_ms = CALL_TIMEOUT_MS,
                                                .done = on_response,
                                                .arg = c});
    kb_buf_release(&body);
}
