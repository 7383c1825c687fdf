#ifndef COORD_PRIVATE_H
#define COORD_PRIVATE_H

#include "broker/node/coord/marker.h"
#include "broker/node/coord/runtime.h"
#include "broker/node/task/retry.h"
#include "replication/log/format/producers.h"
#include "broker/node/base/state.h"
#include "broker/node/base/load.h"

enum { COORD_RETRY_MS = 200 }; /* before a reload, or a tick that could not append */

enum coord_state {
    COORD_UNLOADED,  /* no machine; loading starts when `reload` is due */
    COORD_REPLAYING, /* reading the log up to load_end */
    COORD_REPLAYED,  /* waiting for the high watermark to reach load_end */
    COORD_ACTIVE,
};

struct coord_registration {
    const struct coord_type *type;
    void *shared;
};

struct coord_runtime {
    struct coord_registration *types;
    size_t types_count;
    size_t types_capacity;
    uint64_t last_token;
    struct coord_hints *hints;
    struct kb_timer *replay_timer;    /* runs coord_load_replay */
    TAILQ_HEAD(, coord_shard) shards; /* the shards that have a partition */
    /* Closed shards whose file read is still in flight: env cannot cancel a read. */
    LIST_HEAD(, coord_shard) orphans;
};

struct coord_shard {
    struct node *node;
    const struct coord_type *type;
    void *shared;
    struct node_partition *partition; /* NULL for an orphan */
    void *machine;
    enum coord_state state;
    bool failed; /* the next timer event unloads the shard */
    struct node_retry reload;
    struct kb_timer *timer;
    TAILQ_ENTRY(coord_shard) entries;
    LIST_ENTRY(coord_shard) orphans;

    /* loader.c */
    int64_t load_end; /* with replay_at, it also passes the shard's own records */
    bool loaded;      /* this machine has been active */
    struct log_read read;
    bool reading;
    struct node_load load;
    bool copying;
    /* `load` has ended, and its bytes wait for their turn to be replayed. */
    bool has_bytes;
    struct kw_batches unreplayed; /* the batches in those bytes that are not replayed yet */

    /* commit.c */
    TAILQ_HEAD(coord_batches, coord_batch) batches; /* in log order, which is deadline order */
    struct kb_map parked;                           /* token -> struct node_request */
};

/* A request that waits for a commit. */
struct coord_waiter {
    struct node_request *rq;
    const void *body; /* the response; NULL: done also handles success */
    coord_result_fn *done;
    coord_commit_fn *committed; /* with arg, in place of all the above */
    void *arg;
    TAILQ_ENTRY(coord_waiter) entries;
};

/* ---- runtime.c ---- */

/* NULL unless a coordinator owns the topic. */
const struct coord_type *coord_type_of_topic(const struct node *n, const char *topic);

/* ---- hints.c ---- */

struct coord_hints *coord_hints_new(struct node *n);
void coord_hints_free(struct coord_hints *h);
/* A shard of groups is loaded, or a broker was fenced. */
void coord_hints_look(struct coord_hints *h);

/* ---- shard.c ---- */

/* Sets the partition's shard and starts loading. */
void coord_shard_open(struct node_partition *p, const struct coord_registration *registration);
/* Waiting requests get NOT_COORDINATOR. Clears the partition's shard. */
void coord_shard_close(struct node_partition *p);
void coord_shard_free_orphan(struct coord_shard *s);
void coord_shard_set_state(struct coord_shard *s, enum coord_state state);
/* Unload after delay_ms, in a separate event, and then load again. */
void coord_shard_fail(struct coord_shard *s, uint64_t delay_ms);
/* done runs in a later event, when all replayed records are committed or have failed. With confirm,
 * a no-op record is appended first. Returns false, and never calls done, if nothing is pending. */
bool coord_shard_await(struct coord_shard *s, bool confirm, struct node_request *rq,
                       coord_result_fn *done);
/* Append and replay the marker in block, which is borrowed. op completes in a later event. */
void coord_shard_submit_marker(struct coord_shard *s, struct coord_marker_op *op,
                               struct kb_block *block);

/* ---- loader.c ---- */

/* Both may close the shard: a corrupt log ends the leadership. */
void coord_load_start(struct coord_shard *s);
void coord_load_next(struct coord_shard *s);
/* Replay one slice of one shard. arg is the runtime. */
void coord_load_replay(void *arg);
/* Forget the bytes that have been read but not replayed. Must not be called while the shard is
 * copying. */
void coord_load_drop_bytes(struct coord_shard *s);
/* Activate a replayed shard if the high watermark has reached its end. */
void coord_load_finish(struct coord_shard *s);
/* If others' records are committed after those of an active shard, go back to replaying. */
void coord_load_follow(struct coord_shard *s);

/* ---- commit.c ---- */

/* Releases fx; copies waiter, which may be NULL. */
void coord_commit_start(struct coord_shard *s, struct coord_effects *fx,
                        const struct coord_waiter *waiter);
/* Would the log accept this batch of a producer? One stale producer must not cost a reload. */
enum kw_error coord_commit_check(const struct coord_shard *s,
                                 const struct log_producer_batch *batch, bool epoch_bumped);
void coord_commit_start_marker(struct coord_shard *s, struct coord_marker_op *op,
                               struct kb_block *block);
void coord_commit_detach_marker(struct coord_batch *b);
/* Respond to the requests whose batches are committed or overdue. */
void coord_commit_poll(struct coord_shard *s);
/* When coord_commit_poll has work next, in monotonic ms; UINT64_MAX for never. */
uint64_t coord_commit_deadline(const struct coord_shard *s);
/* The oldest batch is overdue: too few replicas, or stalled disks. */
bool coord_commit_is_stuck(const struct coord_shard *s);
/* Send these replies, then fail every pending batch. */
void coord_commit_abort(struct coord_shard *s, struct coord_replies *replies, enum kw_error error);

#endif
