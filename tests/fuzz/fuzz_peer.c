/* Any bytes as what two brokers send to a third: a whole node hears them (tests/fuzz/peer_stage.h).
 * The first byte: bit 0 = the peers have manners, bit 1 = CRCs of payloads are made right. Then one
 * step after the other, a byte that chooses and its operands:
 *   0 slot hsize(2) header psize(2) payload   a message; 16 times 'T' stand for the topic's id,
 *                                             epochs and offsets of 7777 for the present ones;
 *                                             Raft of term 7777 is made to fit (peer_leader.h)
 *   1 slot hsize(2) header psize(2) payload   the same as answer to the node's newest request there
 *   2 slot size(2) frame                      a frame as it is
 *   3 time                                    wait, in 10 ms
 *   4 slot                                    dial with a hello, 5 without, 6 close; slot bit 7:
 *                                             a data link
 *   7 partition                               a client writes a record
 * The node must live, give back all it holds, and read what itself has written. */
#include <stdlib.h>
#include <string.h>

#include "broker/node/peer/frame.h"
#include "coordinator/raft/raft.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "tests/fuzz/peer_leader.h"
#include "tests/sim/sim_probe.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/mutate.h"

enum { STEPS_MAX = 24, ARENA_BYTES = 32 << 20, UUID_BYTES = 16 };

enum step_kind { SAY, ANSWER, SEND_RAW, WAIT, DIAL, DIAL_MUTE, CLOSE, PRODUCE, STEP_KINDS };

struct step {
    enum step_kind kind;
    uint8_t operand; /* slot or time */
    struct kb_view header, payload;
};

static struct step take_step(struct kb_view *in)
{
    struct step step = {.kind = fuzz_take_byte(in) % STEP_KINDS};
    step.operand = fuzz_take_byte(in);
    if (step.kind <= SEND_RAW)
        step.header = fuzz_take_bytes(in, fuzz_take_be16(in));
    if (step.kind <= ANSWER)
        step.payload = fuzz_take_bytes(in, fuzz_take_be16(in));
    return step;
}

static void put_topic_id(uint8_t *data, size_t size, const struct kb_uuid *id)
{
    uint8_t *at = NULL;
    while (size >= UUID_BYTES && (at = memmem(data, size, FUZZ_PRESENT_ID, UUID_BYTES)) != NULL) {
        memcpy(at, id->bytes, UUID_BYTES);
        size -= (size_t)(at + UUID_BYTES - data);
        data = at + UUID_BYTES;
    }
}

static void put_leader_epoch(const struct stage *s, int32_t partition, int32_t *epoch)
{
    if (*epoch == FUZZ_PRESENT_NUMBER)
        *epoch = sim_probe_leader_epoch(s->solo.node, "t", partition);
}

static void put_broker_epoch(const struct stage *s, size_t slot, uint64_t *epoch)
{
    if (*epoch == FUZZ_PRESENT_NUMBER)
        *epoch = s->peers[(size_t)s->slots[slot].peer - 2].broker_epoch;
}

static void put_log_end(const struct stage *s, int32_t partition, int64_t *offset)
{
    struct sim_audit_view view = {0};
    sim_probe_audit(s->solo.node, &s->topic_id, partition, &view);
    if (*offset == FUZZ_PRESENT_NUMBER)
        *offset = view.end;
}

static void put_present(const struct stage *s, size_t slot, Kvorum__PeerMessage *m)
{
    switch (m->body_case) {
    case KVORUM__PEER_MESSAGE__BODY_FETCH_REQUEST:
        put_broker_epoch(s, slot, &m->fetch_request->broker_epoch);
        for (size_t i = 0; i < m->fetch_request->n_partitions; i++)
            put_leader_epoch(s, m->fetch_request->partitions[i]->partition,
                             &m->fetch_request->partitions[i]->leader_epoch);
        break;
    case KVORUM__PEER_MESSAGE__BODY_FETCH_RESPONSE:
        for (size_t i = 0; i < m->fetch_response->n_items; i++) {
            Kvorum__FetchResponse__Item *item = m->fetch_response->items[i];
            put_leader_epoch(s, item->partition, &item->leader_epoch);
            put_log_end(s, item->partition, &item->fetch_offset);
        }
        break;
    case KVORUM__PEER_MESSAGE__BODY_DURABLE_REPORT:
        for (size_t i = 0; i < m->durable_report->n_items; i++)
            put_leader_epoch(s, m->durable_report->items[i]->partition,
                             &m->durable_report->items[i]->leader_epoch);
        break;
    case KVORUM__PEER_MESSAGE__BODY_ALTER_PARTITION_REQUEST:
        put_broker_epoch(s, slot, &m->alter_partition_request->broker_epoch);
        for (size_t i = 0; i < m->alter_partition_request->n_items; i++)
            put_leader_epoch(s, m->alter_partition_request->items[i]->partition,
                             &m->alter_partition_request->items[i]->leader_epoch);
        break;
    case KVORUM__PEER_MESSAGE__BODY_TXN_MARKERS_REQUEST:
        for (size_t i = 0; i < m->txn_markers_request->n_partitions; i++)
            put_leader_epoch(s, m->txn_markers_request->partitions[i]->partition,
                             &m->txn_markers_request->partitions[i]->leader_epoch);
        break;
    case KVORUM__PEER_MESSAGE__BODY_ELECTION_REQUEST:
        put_broker_epoch(s, slot, &m->election_request->broker_epoch);
        break;
    case KVORUM__PEER_MESSAGE__BODY_HEARTBEAT_REQUEST:
        put_broker_epoch(s, slot, &m->heartbeat_request->broker_epoch);
        break;
    case KVORUM__PEER_MESSAGE__BODY_PRODUCER_IDS_REQUEST:
        put_broker_epoch(s, slot, &m->producer_ids_request->broker_epoch);
        break;
    default:
        break;
    }
}

/* A second leader of a term, or one without the committed entries, breaks Raft itself: the core
 * ends the process by design (R3, R9), so no such thing is said here. */
static bool breaks_raft(const struct stage *s, const Kvorum__PeerMessage *m)
{
    struct sim_raft_view view;
    if (m->body_case != KVORUM__PEER_MESSAGE__BODY_RAFT || !sim_probe_raft(s->solo.node, &view))
        return false;
    const Kvorum__RaftMessage *r = m->raft;
    if (r->kind == RAFT_MSG_APPEND)
        return r->term <= view.term || r->prev_index < view.last_index ||
               r->commit_index > r->prev_index;
    return r->kind == RAFT_MSG_SNAPSHOT && view.leader && r->term == view.term;
}

static bool make_lawful(const struct stage *s, Kvorum__PeerMessage *m, struct kb_buf *payload)
{
    if (m->body_case == KVORUM__PEER_MESSAGE__BODY_RAFT && m->raft->term == FUZZ_PRESENT_NUMBER)
        return leader_fit(s, m->raft, payload);
    return !breaks_raft(s, m);
}

static void note_registration(struct stage *s, const Kvorum__PeerMessage *m)
{
    if (m->body_case == KVORUM__PEER_MESSAGE__BODY_REGISTER_RESPONSE &&
        m->register_response->error == 0)
        s->assigned_epoch = true;
}

static void say(struct stage *s, size_t slot, const struct step *step, bool sealed)
{
    struct kb_view header = step->header, payload = step->payload;
    const struct stage_slot *c = &s->slots[slot];
    struct kb_arena arena;
    Kvorum__PeerMessage *m = NULL;
    struct kb_view none = {0};
    struct kb_buf frame = {0};
    struct kb_buf body = {0};
    uint8_t head[4];
    kb_buf_append(&body, payload.data, payload.size);
    kb_put_be32(head, (uint32_t)header.size);
    kb_buf_append(&frame, head, sizeof(head));
    kb_buf_append(&frame, header.data, header.size);
    put_topic_id(frame.data + sizeof(head), header.size, &s->topic_id);
    kb_arena_init(&arena, ARENA_BYTES);
    if (node_frame_read(kb_view_of(frame.data, frame.size), &arena, &m, &none) == 0 &&
        make_lawful(s, m, &body)) {
        if (sealed)
            fuzz_seal_batches(body.data, body.size);
        if (step->kind == ANSWER && c->asked_count > 0) {
            m->has_response_to = 1;
            m->response_to = c->asked[c->asked_count - 1];
        }
        put_present(s, slot, m);
        note_registration(s, m);
        stage_send_message(s, slot, m, kb_view_of(body.data, body.size));
    }
    kb_buf_release(&body);
    kb_arena_release(&arena);
    kb_buf_release(&frame);
}

static void send_raw(struct stage *s, size_t slot, struct kb_view frame)
{
    struct kb_arena arena;
    Kvorum__PeerMessage *m = NULL;
    struct kb_view payload = {0};
    kb_arena_init(&arena, ARENA_BYTES);
    bool valid = node_frame_read(frame, &arena, &m, &payload) == 0;
    if (valid)
        note_registration(s, m);
    if (!valid || !breaks_raft(s, m))
        stage_send(s, slot, frame.data, frame.size);
    kb_arena_release(&arena);
}

static void play(struct stage *s, struct step step, bool sealed)
{
    size_t slot = step.operand % STAGE_SLOTS;
    switch (step.kind) {
    case SAY:
    case ANSWER:
        say(s, slot, &step, sealed);
        break;
    case SEND_RAW:
        send_raw(s, slot, step.header);
        break;
    case WAIT:
        stage_run(s, (uint64_t)step.operand * 10);
        return;
    case DIAL:
    case DIAL_MUTE:
        stage_dial(s, slot, step.operand >> 7, step.kind == DIAL);
        break;
    case PRODUCE:
        stage_produce(s, step.operand % 3);
        break;
    default:
        stage_close(s, slot);
        break;
    }
    stage_run(s, 2);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kb_view in = {data, size};
    struct stage stage;
    fuzz_quiet_log();
    uint8_t mode = fuzz_take_byte(&in);
    stage_init(&stage, (mode & 1) != 0);
    for (int i = 0; i < STEPS_MAX && in.size > 0; i++)
        play(&stage, take_step(&in), (mode & 2) != 0);
    stage_run(&stage, 300);
    stage_release(&stage);
    return 0;
}

static bool take_piece(struct kb_view *in, struct kb_view *ret_message)
{
    struct step step = take_step(in);
    *ret_message = step.header;
    return step.kind <= ANSWER;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed)
{
    static const struct fuzz_format format = {.descriptor = &kvorum__peer_message__descriptor,
                                              .lead_bytes = 1,
                                              .size_back = 2,
                                              .take_piece = take_piece};
    return fuzz_mutate(&format, data, size, size_max, seed);
}
