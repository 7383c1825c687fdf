#include "tests/fuzz/peer_leader.h"

#include "proto/base/assert.h"
#include "proto/kafka/batch.h"
#include "tests/sim/sim_probe.h"
#include "broker/node/quorum/quorum.h"

enum { SNAPSHOT_AHEAD_MAX = 64 };

static void fit_append(const struct node *n, const struct sim_raft_view *view,
                       Kvorum__RaftMessage *m, struct kb_buf *payload)
{
    struct kw_batches it;
    struct kw_batch b;
    m->has_prev_index = m->has_prev_term = 1;
    m->prev_index = m->rejected && m->term > view->term ? view->leader_commit : view->last_index;
    m->prev_term = raft_core_term_at(node_quorum_core(n), m->prev_index);
    uint64_t next = m->prev_index + 1;
    kw_batches_init(&it, payload->data, payload->size);
    for (size_t at = 0; kw_batches_next(&it, &b) == KW_BATCHES_ONE; at += b.size) {
        kw_batch_set_offset(payload->data + at, (int64_t)next, (int32_t)m->term);
        next += (uint64_t)b.last_offset_delta + 1;
    }
}

/* The image as it would be after no-ops up to this place. */
static void write_snapshot(const struct meta_image *image, uint64_t index, uint64_t term,
                           struct kb_buf *out)
{
    static const uint8_t no_op[] = {KC__RECORD__KIND_NO_OP << 3 | 2, 0};
    struct meta_image *copy = NULL;
    meta_snapshot_write(image, out);
    int r = meta_snapshot_read(kb_view_of(out->data, out->size), &copy);
    KB_ASSERT(r == 0);
    for (uint64_t i = meta_image_last_index(copy) + 1; i <= index && r == 0; i++)
        r = meta_image_apply(copy, i, term, kb_view_of(no_op, sizeof(no_op)), NULL);
    KB_ASSERT(r == 0);
    out->size = 0;
    meta_snapshot_write(copy, out);
    (void)meta_image_free(copy);
}

static void fit_snapshot(const struct node *n, const struct sim_raft_view *view,
                         Kvorum__RaftMessage *m, struct kb_buf *payload)
{
    struct kb_buf whole = {0};
    m->has_snapshot_index = m->has_snapshot_term = 1;
    m->snapshot_index = view->leader_commit + 1 + m->snapshot_index % SNAPSHOT_AHEAD_MAX;
    m->snapshot_term = m->term;
    write_snapshot(n->image, m->snapshot_index, m->snapshot_term, &whole);
    size_t left = m->position < whole.size ? whole.size - m->position : 0;
    size_t size = m->done || payload->size > left ? left : payload->size;
    payload->size = 0;
    kb_buf_append(payload, whole.data + whole.size - left, size);
    kb_buf_release(&whole);
}

bool leader_fit(const struct stage *s, Kvorum__RaftMessage *m, struct kb_buf *payload)
{
    struct sim_raft_view view;
    if (!sim_probe_raft(s->solo.node, &view) || view.applied_index == 0 ||
        view.leader_commit > view.applied_index + SNAPSHOT_AHEAD_MAX || view.term >= RAFT_TERM_MAX)
        return false;
    m->term = view.term + (view.leader || m->transfer);
    if (m->kind == RAFT_MSG_APPEND)
        fit_append(s->solo.node, &view, m, payload);
    else if (m->kind == RAFT_MSG_SNAPSHOT)
        fit_snapshot(s->solo.node, &view, m, payload);
    return true;
}
