/* Raft messages on the wire. */
#include "broker/node/quorum/private.h"

void quorum_send_message(struct node_quorum *q, const struct raft_message *m,
                         struct kb_chain *payload)
{
    struct node_peer *p = node_peer_find(q->node, m->to.id);
    struct node_link *l = p != NULL ? node_peer_link(p, NODE_CONTROL) : NULL;
    Kvorum__PeerMessage frame = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__RaftMessage w = KVORUM__RAFT_MESSAGE__INIT;
    if (l == NULL || !kb_uuid_equal(&l->peer_directory, &m->to.directory)) {
        if (payload != NULL)
            kb_chain_release(payload);
        return;
    }
    KC_SET(&w, kind, (uint32_t)m->kind);
    KC_SET(&w, term, m->term);
    KC_SET(&w, last_index, m->last.index);
    KC_SET(&w, last_term, m->last.term);
    KC_SET(&w, transfer, m->transfer);
    KC_SET(&w, granted, m->granted);
    KC_SET(&w, round, m->round);
    KC_SET(&w, prev_index, m->prev.index);
    KC_SET(&w, prev_term, m->prev.term);
    KC_SET(&w, commit_index, m->commit_index);
    KC_SET(&w, clear_index, m->clear_index);
    KC_SET(&w, floor_index, m->floor_index);
    KC_SET(&w, rejected, m->rejected);
    KC_SET(&w, match_index, m->match_index);
    KC_SET(&w, end_index, m->end_index);
    KC_SET(&w, durable_index, m->durable_index);
    KC_SET(&w, hint_index, m->hint.index);
    KC_SET(&w, hint_term, m->hint.term);
    KC_SET(&w, barred, m->barred);
    KC_SET(&w, snapshot_index, m->snapshot.index);
    KC_SET(&w, snapshot_term, m->snapshot.term);
    KC_SET(&w, position, m->position);
    KC_SET(&w, done, m->done);
    frame.body_case = KVORUM__PEER_MESSAGE__BODY_RAFT;
    frame.raft = &w;
    node_link_send(l, &frame, payload);
}

int quorum_message_read(const Kvorum__RaftMessage *w, struct raft_message *ret)
{
    if (w->kind >= RAFT_MSG_MAX_ || w->term > RAFT_TERM_MAX || w->last_term > RAFT_TERM_MAX ||
        w->prev_term > RAFT_TERM_MAX || w->hint_term > RAFT_TERM_MAX ||
        w->snapshot_term > RAFT_TERM_MAX)
        return -KB_EINVAL;
    *ret = (struct raft_message){
        .kind = (enum raft_message_kind)w->kind,
        .term = w->term,
        .last = {.index = w->last_index, .term = w->last_term},
        .transfer = w->transfer,
        .granted = w->granted,
        .round = w->round,
        .prev = {.index = w->prev_index, .term = w->prev_term},
        .commit_index = w->commit_index,
        .clear_index = w->clear_index,
        .floor_index = w->floor_index,
        .rejected = w->rejected,
        .match_index = w->match_index,
        .end_index = w->end_index,
        .durable_index = w->durable_index,
        .hint = {.index = w->hint_index, .term = w->hint_term},
        .barred = w->barred,
        .snapshot = {.index = w->snapshot_index, .term = w->snapshot_term},
        .position = w->position,
        .done = w->done,
    };
    return 0;
}
