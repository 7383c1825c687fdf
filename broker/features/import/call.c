#include "broker/features/import/import.h"

enum { SPACE_ATTEMPTS = 20, SPACE_POLL_MS = 100 };

struct call {
    struct node_task task;
    struct node_task *caller;
    import_response_fn *fn;
    void *arg;
};

static void on_response(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                        struct kb_view payload)
{
    struct call *c = arg;
    ProtobufCMessage *response = NULL;
    struct kb_arena arena;
    kb_arena_init(&arena, IMPORT_DECODED_BYTES_MAX);
    if (m != NULL)
        (void)kc_unpack(&kvorum__mirror_peer_response__descriptor, &arena,
                        kc_view(&m->mirror_result->body), KC_FRAME_BYTES_MAX, &response);
    node_task_complete(&c->task);
    if (c->fn != NULL)
        c->fn(c->caller, c->arg, (const Kvorum__MirrorPeerResponse *)response);
    kb_arena_release(&arena);
    (void)node_task_free(c);
}

void import_ask_broker(struct node_task *t, int32_t broker_id, const Kvorum__MirrorPeerRequest *q,
                       import_response_fn *fn, void *arg)
{
    struct call *c = kb_new(struct call);
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__MirrorCall call = KVORUM__MIRROR_CALL__INIT;
    struct kb_buf body = {0};
    *c = (struct call){.caller = t, .fn = fn, .arg = arg};
    node_task_start(&c->task, t, NULL);
    (void)kc_pack(&body, &q->base);
    call.has_body = true;
    call.body = (ProtobufCBinaryData){body.size, body.data};
    m.body_case = KVORUM__PEER_MESSAGE__BODY_MIRROR_CALL;
    m.mirror_call = &call;
    node_task_call(
        &c->task,
        (struct node_call){.node_id = broker_id, .request = &m, .done = on_response, .arg = c});
    kb_buf_release(&body);
}

/* ---- free space ---- */

struct space_survey {
    struct node_task task;
    struct import_space *space;
    size_t attempts, asked;
};

static void on_space(struct node_task *t, void *arg, const Kvorum__MirrorPeerResponse *r)
{
    struct import_space *space = arg;
    if (r == NULL || !r->has_free_bytes)
        return;
    if (space->brokers++ == 0 || r->free_bytes < space->least_bytes)
        space->least_bytes = r->free_bytes;
    space->sum_bytes += r->free_bytes;
}

static void read_space(struct node_task *t);

/* The first request makes a broker look at its volume, so it takes another to get the result. */
static void after_space(struct node_task *t)
{
    struct space_survey *s = (struct space_survey *)t;
    s->space->complete = s->asked > 0 && s->space->brokers == s->asked;
    if (s->attempts == SPACE_ATTEMPTS || (s->attempts > 1 && s->space->complete))
        (void)node_task_free(s);
    else
        node_task_after(t, SPACE_POLL_MS, read_space);
}

static void read_space(struct node_task *t)
{
    struct space_survey *s = (struct space_survey *)t;
    Kvorum__MirrorPeerRequest q = KVORUM__MIRROR_PEER_REQUEST__INIT;
    q.has_free_space = q.free_space = true;
    s->attempts++;
    s->asked = 0;
    *s->space = (struct import_space){0};
    for (size_t i = 0; i < meta_image_brokers_count(t->node->image); i++) {
        const struct meta_broker *b = meta_image_broker_at(t->node->image, i);
        if (meta_broker_active(b)) {
            s->asked++;
            import_ask_broker(t, b->id, &q, on_space, s->space);
        }
    }
    node_task_then(t, after_space);
}

void import_read_space(struct node_task *t, struct import_space *ret)
{
    struct space_survey *s = kb_new(struct space_survey);
    s->space = ret;
    node_task_start(&s->task, t, NULL);
    read_space(&s->task);
}
