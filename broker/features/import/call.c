#include "broker/features/import/import.h"

#include <inttypes.h>

#include "coordinator/metadata/disks/directory.h"
#include "proto/cluster/space.h"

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
    KC_SET(&call, body, (ProtobufCBinaryData){body.size, body.data});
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

static void note_room(struct import_room *least, bool first, struct import_room room)
{
    if (first || room.bytes < least->bytes)
        *least = room;
}

/* Takes one broker's report of its space. */
static void on_space(struct node_task *t, void *arg, const Kvorum__MirrorPeerResponse *r)
{
    struct import_space *space = ((struct space_survey *)t)->space;
    int32_t node_id = *(const int32_t *)arg;
    if (r == NULL || !r->has_free_bytes)
        return;
    bool first = space->brokers++ == 0;
    note_room(&space->copy, first, (struct import_room){node_id, r->copy_room_bytes});
    note_room(&space->ample, first, (struct import_room){node_id, r->ample_room_bytes});
    space->sum_bytes = kc_space_add(space->sum_bytes, r->free_bytes);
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
    KC_SET(&q, free_space, true);
    s->attempts++;
    s->asked = 0;
    *s->space = (struct import_space){0};
    for (size_t i = 0; i < meta_image_brokers_count(t->node->image); i++) {
        const struct meta_broker *b = meta_image_broker_at(t->node->image, i);
        if (meta_broker_active(b) && !meta_broker_cordoned(t->node->image, b->id)) {
            int32_t *id = kb_arena_memdup(&t->arena, &b->id, sizeof(b->id));
            KB_ASSERT(id != NULL);
            s->asked++;
            import_ask_broker(t, b->id, &q, on_space, id);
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

/* Placement gives each broker the same number of replicas. With fewer replicas than brokers, the
 * broker with the least room may get none, so the copy is then only certain to wait if all brokers
 * together have too little room. */
const char *import_judge_space(const struct import_space *space, struct import_need need,
                               struct kb_arena *arena, bool *ret_waits)
{
    KB_ASSERT(space->complete);
    bool everywhere = need.replicas >= space->brokers;
    uint64_t takers = everywhere || need.replicas == 0 ? space->brokers : need.replicas;
    uint64_t share = need.bytes / takers;
    *ret_waits = need.certain_bytes > space->sum_bytes ||
                 (everywhere && need.certain_bytes / takers > space->copy.bytes);
    if (share <= space->ample.bytes && !*ret_waits)
        return NULL;
    struct import_room room = *ret_waits ? space->copy : space->ample;
    return kb_arena_printf(
        arena,
        "%" PRIu64 " MiB with all replicas, or about %" PRIu64
        " MiB on each broker. Node %d can take %" PRIu64 " MiB before %s",
        (need.bytes >> 20) + 1, (share >> 20) + 1, room.node_id, room.bytes >> 20,
        *ret_waits ? "the copy must wait for space" : "one of its disks is 85 % full");
}
