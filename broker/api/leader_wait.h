#ifndef API_LEADER_WAIT_H
#define API_LEADER_WAIT_H

#include "broker/api/internal.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/request/client.h"

/* Delays a request for partitions that this broker is about to lead.
 *
 * Metadata names a leader as soon as the record is committed. At that time the leader may still be
 * creating the log, or may not have applied the record at all. A handler lists its partitions here
 * before it acts on any of them, and continues in `serve` when none is in either state or the time
 * is up. The wait chooses no error: the handler then finds whatever is true.
 *
 * Order is kept because a waiting request holds up the later ones of its connection, and waiting
 * requests resume in order of arrival. */

struct api_partition_ref {
    struct kw_str topic; /* null: use topic_id. Borrowed until serve runs. */
    struct kb_uuid topic_id;
    int32_t index;
    int32_t leader_epoch; /* the epoch that the client knows; only read with from_follower */
};

struct api_awaited;
/* Lives in the request's arena. */
struct api_leader_wait {
    bool from_follower; /* a follower may serve the request */
    size_t ready_count; /* partitions added that need no wait */
    /* Private. */
    struct node_request *rq_;
    struct api_awaited *awaited_;
    void (*serve_)(void *arg);
    void *arg_;
    uint64_t deadline_ms_;
    struct node_barrier barrier_;
};

void api_leader_wait_init(struct api_leader_wait *w, struct node_request *rq);
void api_leader_wait_add(struct api_leader_wait *w, struct api_partition_ref partition);
/* Call serve(arg), before returning if nothing is awaited. timeout_ms counts from the arrival of
 * the request; 0 or less selects a default of 5 s. Uses rq->op until serve runs. */
void api_leader_wait_run(struct api_leader_wait *w, int32_t timeout_ms, void (*serve)(void *arg),
                         void *arg);

/* Whether an error response may name m's leader. A client that is told a leader does not refresh
 * its metadata, so the named leader must be neither a dead broker nor this broker while it is
 * isolated. */
bool api_may_hint_leader(struct node *n, const struct meta_partition *m);

/* What remains of a timeout that began when the request arrived; at least 1. */
uint32_t api_time_left_ms(const struct node_request *rq, int32_t timeout_ms);

#endif
