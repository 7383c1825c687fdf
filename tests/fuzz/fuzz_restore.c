/* Operators' requests about restores, and brokers' updates for the controller, at a whole node that
 * has a backup of one topic. With bit 0 of the first byte the messages are RestoreUpdates, and the
 * bucket is down so that the node's own steps do not overtake them; otherwise they are
 * RestoreRequests. Each is size(2) and its bytes. The controller must write no record that replay
 * refuses, and the node must start again from what it has written. */
#include "broker/api/api.h"
#include "broker/node/controller/update.h"
#include "broker/node/request/create_topic.h"
#include "broker/features/restore/request.h"
#include "coordinator/metadata/backup/backup_admin.h"
#include "proto/cluster/restore_state.pb-c.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/mutate.h"
#include "tests/sim/sim_bucket.h"
#include "tests/sim/sim_solo.h"

enum { MESSAGES_MAX = 8, ARENA_BYTES = 1 << 20, STEP_MS = 100, WAIT_MS = 60000 };

static void run_while(struct sim_solo *s, const bool *pending)
{
    for (int waited_ms = 0; *pending; waited_ms += STEP_MS) {
        KB_ASSERT(waited_ms < WAIT_MS);
        sim_world_run_for(s->world, STEP_MS);
    }
}

static void on_updated(void *pending, int32_t error, struct kb_view response)
{
    *(bool *)pending = false;
}

static void update(struct sim_solo *s, enum node_update_kind kind, const ProtobufCMessage *body)
{
    bool pending = true;
    (void)node_update_send(s->node, kind, body, on_updated, &pending);
    run_while(s, &pending);
}

static void start(struct sim_solo *s)
{
    sim_solo_start(s);
    bool running = sim_solo_run_until(s, NODE_RUNNING, WAIT_MS);
    KB_ASSERT(running);
}

static void make_backup(struct sim_solo *s)
{
    const Kc__BackupRecord record =
        meta_backup_record(&(struct meta_backup){.sequence = 1, .state = META_BACKUP_RUNNING});
    node_create_topic(s->node, &(struct node_topic_spec){"t", 2, 1}, NULL);
    sim_world_run_for(s->world, STEP_MS);
    update(s, NODE_UPDATE_BACKUP, &record.base);
    for (bool pending = true; pending; pending = meta_backup_active(s->node->image) != NULL)
        sim_world_run_for(s->world, STEP_MS);
    KB_ASSERT(meta_backup_last_done(s->node->image, true)->totals.topics == 1);
}

/* ---- messages ---- */

static uint64_t fitted_id(const struct sim_solo *s, uint64_t id)
{
    const struct meta_restore *last = meta_restore_last(s->node->image);
    return id == FUZZ_PRESENT_NUMBER && last != NULL ? last->id : id;
}

static void send_update(struct sim_solo *s, Kvorum__RestoreUpdate *u)
{
    const struct meta_restore *last = meta_restore_last(s->node->image);
    bool has_topic = last != NULL && last->topics_count > 0;
    struct kb_uuid id = has_topic ? last->topics[0].id : (struct kb_uuid){0};
    u->restore_id = fitted_id(s, u->restore_id);
    for (size_t i = 0;
         u->kind_case == KVORUM__RESTORE_UPDATE__KIND_REPORT && i < u->report->n_partitions; i++) {
        Kvorum__RestoreProgress *p = u->report->partitions[i];
        if (kb_view_equal(kc_view(&p->topic_id), kb_view_str(FUZZ_PRESENT_ID)))
            p->topic_id = kc_uuid_field(&id);
    }
    update(s, NODE_UPDATE_RESTORE, &u->base);
}

static void on_sending(void *pending, const Kvorum__RestoreOptions *options)
{
}

static void on_response(void *pending, const Kvorum__RestoreResponse *response)
{
    struct kb_buf bytes = {0};
    (void)kc_pack(&bytes, &response->base);
    kb_buf_release(&bytes);
    KB_ASSERT(response->error == KW_NONE || response->message != NULL);
    *(bool *)pending = false;
}

static void send_request(struct sim_solo *s, Kvorum__RestoreRequest *q)
{
    static const struct meta_acl_client admin = {.principal = "User:admin", .host = "10.0.0.1"};
    bool pending = q->action_case != KVORUM__RESTORE_REQUEST__ACTION__NOT_SET &&
                   q->action_case != KVORUM__RESTORE_REQUEST__ACTION_STATUS;
    if (q->action_case == KVORUM__RESTORE_REQUEST__ACTION_CANCEL)
        q->cancel = fitted_id(s, q->cancel);
    if (pending)
        (void)node_restore_request(
            s->node, q,
            (struct node_restore_caller){
                .admin = &admin, .sending = on_sending, .done = on_response, .arg = &pending});
    run_while(s, &pending);
}

static void check_snapshot(const struct meta_image *image)
{
    struct meta_image *copy = NULL;
    struct kb_buf bytes = {0};
    meta_snapshot_write(image, &bytes);
    int r = meta_snapshot_read(kb_view_of(bytes.data, bytes.size), &copy);
    KB_ASSERT(r == 0);
    KB_ASSERT(meta_image_content_hash(copy) == meta_image_content_hash(image));
    (void)meta_image_free(copy);
    kb_buf_release(&bytes);
}

static const ProtobufCMessageDescriptor *type_of(uint8_t flags)
{
    return (flags & 1) != 0 ? &kvorum__restore_update__descriptor
                            : &kvorum__restore_request__descriptor;
}

static bool take_piece(struct kb_view *in, struct kb_view *ret_message)
{
    size_t size = fuzz_take_be16(in);
    *ret_message = fuzz_take_bytes(in, size);
    return ret_message->size == size && size > 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kb_view in = {data, size};
    const ProtobufCMessageDescriptor *type = type_of(fuzz_take_byte(&in));
    const bool updates = type == &kvorum__restore_update__descriptor;
    struct kb_arena arena;
    struct sim_solo s;
    fuzz_quiet_log();
    sim_solo_init(&s, 1, 1);
    s.apis = api_table(&s.apis_count);
    (void)sim_world_bucket(s.world);
    start(&s);
    make_backup(&s);
    sim_host_cut_bucket(s.host, updates);
    for (int i = 0; i < MESSAGES_MAX && in.size > 0; i++) {
        ProtobufCMessage *m = NULL;
        struct kb_view bytes;
        kb_arena_init(&arena, ARENA_BYTES);
        if (take_piece(&in, &bytes) && kc_unpack(type, &arena, bytes, ARENA_BYTES, &m) == 0) {
            if (updates)
                send_update(&s, (Kvorum__RestoreUpdate *)m);
            else
                send_request(&s, (Kvorum__RestoreRequest *)m);
        }
        KB_ASSERT(!sim_env_is_down(s.env));
        (void)node_restore_status(s.node->image, &arena);
        check_snapshot(s.node->image);
        kb_arena_release(&arena);
    }
    sim_solo_kill(&s);
    start(&s);
    sim_solo_release(&s);
    return 0;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed)
{
    const struct fuzz_format format = {.descriptor = type_of(size > 0 ? data[0] : 0),
                                       .lead_bytes = 1,
                                       .size_back = 2,
                                       .take_piece = take_piece};
    return fuzz_mutate(&format, data, size, size_max, seed);
}
