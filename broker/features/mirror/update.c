#include "broker/features/mirror/update.h"

#include "broker/node/quorum/quorum.h"

enum { ARENA_BYTES = 64 << 20 };

struct node_mirror_update {
    struct node_task task;
    node_mirror_update_fn *fn;
    void *arg;
};

static void on_response(void *arg, int32_t error, struct kb_view response)
{
    struct node_mirror_update *u = arg;
    struct kb_arena arena;
    Kvorum__MirrorUpdateResult failure = KVORUM__MIRROR_UPDATE_RESULT__INIT;
    ProtobufCMessage *result = NULL;
    KC_SET(&failure, error, error != KW_NONE ? error : KW_NOT_CONTROLLER);
    kb_arena_init(&arena, ARENA_BYTES);
    if (error != KW_NONE || response.size == 0 ||
        kc_unpack(&kvorum__mirror_update_result__descriptor, &arena, response, KC_FRAME_BYTES_MAX,
                  &result) < 0)
        result = &failure.base;
    node_task_complete(&u->task);
    u->fn(u->arg, (const Kvorum__MirrorUpdateResult *)result);
    kb_arena_release(&arena);
    (void)node_task_free(u);
}

struct node_mirror_update *node_mirror_update_send(struct node_task *parent,
                                                   const Kvorum__MirrorUpdate *update,
                                                   node_mirror_update_fn *fn, void *arg)
{
    struct node_mirror_update *u = kb_new(struct node_mirror_update);
    Kvorum__MirrorUpdate stamped = *update;
    KC_SET(&stamped, controller_term, node_quorum_term(parent->node));
    u->fn = fn;
    u->arg = arg;
    node_task_start(&u->task, parent, NULL);
    node_task_update(&u->task, NODE_UPDATE_MIRROR, &stamped.base, on_response, u);
    return u;
}
