#ifndef NODE_QUORUM_H
#define NODE_QUORUM_H

/* The Raft driver: the metadata log, the vote, snapshots, and the committed image. */

#include "broker/node/peer/link.h"
#include "broker/node/base/state.h"

/* How the quorum reports upward. A callback may propose records and add or forget waits. */
struct node_quorum_handler {
    /* Recovery has ended. reason is borrowed, and NULL on success. */
    void (*ready)(struct node *n, int result, const char *reason);
    /* For each committed batch in order, after the image has replayed it. */
    void (*applied)(struct node *n, const struct meta_delta *delta);
    void (*leader_changed)(struct node *n, int32_t leader_id, uint64_t term);
    void (*elected)(struct node *n); /* the first entry of this node's term is applied */
    void (*resigned)(struct node *n);
};

/* 1. What the directory holds of the Raft log. 2. Open log, vote file and newest snapshot;
 * the ready callback follows. 3. Make the core and take part: once, when the identity is
 * settled. */
void node_quorum_found(struct node *n, const struct node_quorum_handler *handler,
                       const struct log_dir_found *found);
int node_quorum_start(struct node *n);
void node_quorum_begin(struct node *n);
void node_quorum_message(struct node *n, const struct node_message *msg); /* all Raft bodies */
void node_quorum_link_open(struct node *n, struct node_peer *peer);
void node_quorum_link_closed(struct node *n, struct node_peer *p, struct node_link *closed);
void node_quorum_peer_dead(struct node *n, struct node_peer *peer); /* rule 7.2 */
void node_quorum_tick(struct node *n, uint64_t now_ms, uint64_t gap_ms);
/* Stop: hand leadership over if we have it, close the log cleanly. */
void node_quorum_close(struct node *n, void (*done)(struct node *));
void node_quorum_free(struct node *n);
/* Leader only: append one batch of metadata records; fn runs when it is committed and applied here
 * (result 0), or when leadership was lost first (-KB_ECLOSED). Returns the last index, or negative
 * (-KB_EAGAIN: too much uncommitted; -KB_EPERM: not the leader). */
typedef void node_committed_fn(void *arg, int result);
int64_t node_quorum_propose(struct node *n, const struct meta_records *records,
                            node_committed_fn *fn, void *arg);
/* fn runs when everything proposed so far is committed (read-only answers, rule 6.3). */
void node_quorum_barrier(struct node *n, node_committed_fn *fn, void *arg);
/* The same, and when a majority has followed later than now: nobody else led when the answer was
 * made. -KB_EPERM: not the leader, fn is not called. */
int node_quorum_confirm(struct node *n, node_committed_fn *fn, void *arg);
/* fn runs when index is applied here, or with -KB_ETIMEDOUT. */
void node_quorum_wait_applied(struct node *n, uint64_t index, uint64_t timeout_ms,
                              node_committed_fn *fn, void *arg);
/* General form: term 0 = only the index counts; else fn gets -KB_ECLOSED when the leadership of
 * term ends first. */
void node_quorum_wait(struct node *n, uint64_t index, uint64_t term, uint64_t deadline_ms,
                      node_committed_fn *fn, void *arg);
/* Forget the waits with this arg. */
void node_quorum_forget(struct node *n, const void *arg);
void node_quorum_fail_waits(struct node *n); /* node_free: everybody who waits hears -KB_ECLOSED */
void node_quorum_transfer(struct node *n);   /* hand Raft leadership to any voter; best effort */
const struct raft_core *node_quorum_core(const struct node *n); /* NULL before it takes part */
uint64_t node_quorum_term(const struct node *n);
/* A vote, entries or a leader's snapshot wait for space: the image stands still meanwhile. */
bool node_quorum_is_full(const struct node *n);
/* Of the founding that this directory's metadata go back to, also before replay; 0 = not known. */
uint64_t node_quorum_founding_id(const struct node *n);
void node_quorum_peer_accepting(struct node *n, struct node_peer *peer);
/* Leader in office, its first own-term entry applied (rules 6.2, R7). */
bool node_quorum_is_leader(const struct node *n);
int32_t node_quorum_leader_id(const struct node *n); /* -1 unknown */
uint64_t node_quorum_applied(const struct node *n);

#endif
