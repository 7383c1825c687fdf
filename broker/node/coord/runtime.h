#ifndef COORD_RUNTIME_H
#define COORD_RUNTIME_H

/* The coordinator runtime runs one state machine (a shard) for each partition of an internal topic
 * that this broker leads.
 *
 * A shard replays its log to the end and serves once the high watermark has reached that end (rule
 * 6.7). A command produces records; the runtime appends them, replays them at once, and sends the
 * response after they are committed (rule 6.3). A state machine may therefore hold records that
 * never commit, so a failed append or a lost leadership destroys it (rule 1.5).
 *
 * The runtime owns every shard. Do not keep a pointer to one beyond the current event. */

#include "broker/node/partition/partition.h"
#include "broker/node/request/client.h"
#include "coordinator/common/clock.h"
#include "coordinator/common/effects.h"
#include "broker/node/base/limits.h"

struct coord_shard;

/* One kind of state machine. The functions that take `machine` do no I/O and do not call the
 * runtime; they add to fx. */
struct coord_type {
    const char *name; /* module name in log lines */
    const char *topic;
    int8_t key_type; /* of FindCoordinator; -1 if only brokers use it */
    /* The runtime keeps this many zeroed bytes for all shards of the type, such as a budget. */
    size_t shared_bytes;
    size_t (*memory_bytes)(const void *shared); /* optional: what those shards use */
    const enum node_limit *limits;              /* indexed by coord_effects.limit */
    /* Optional. Whether the client that this limit has just refused is one that fills it. */
    bool (*fills_limit)(const void *machine, int limit);

    /* The state machine's monotonic time stands still while the process is paused, so that sessions
     * survive the pause. */
    bool skips_pauses;

    /* An empty machine, which accepts only replay until loaded is called. */
    void *(*create)(struct node *n, void *shared);
    /* Free the machine and add a reply with this error for each parked request. */
    void (*destroy)(void *machine, enum kw_error error, struct coord_effects *fx);
    /* value.data is NULL for a tombstone. Returns 0 when applied, a positive value for a record of
     * an unknown version, or a negative error; the last two change nothing. */
    int (*replay)(void *machine, struct kb_view key, struct kb_view value);
    /* In place of replay, for a topic that others write too. The shard follows their committed
     * appends, transactional or not, and counts as loading meanwhile. */
    int (*replay_at)(void *machine, int64_t offset, struct kb_view key, struct kb_view value);
    /* Optional. If false, a new leader has no shard until coord_open. */
    bool (*opens_at_once)(const struct node_partition *p);
    /* Add a record that changes nothing. Its commit confirms the leadership (rule 6.10). */
    void (*no_op)(void *machine, struct coord_effects *fx);

    /* Optional, both or neither: replay of a record in a producer's transaction, and of its end. */
    int (*replay_txn)(void *machine, int64_t producer_id, struct kb_view key, struct kb_view value);
    void (*replay_marker)(void *machine, int64_t producer_id, bool commit);
    /* Optional, for a machine that runs commands itself. It may keep s until it is destroyed. */
    void (*attach)(void *machine, struct coord_shard *s);
    /* Optional. So many more of the submitted records are committed. */
    void (*committed)(void *machine, size_t records);
    /* Optional. The log is replayed and committed. */
    void (*loaded)(void *machine, struct coord_now now, struct coord_effects *fx);
    /* Optional, both or neither. deadline is monotonic ms, or UINT64_MAX for none. tick is delayed
     * while the partition cannot take appends. */
    uint64_t (*deadline)(const void *machine);
    void (*tick)(void *machine, struct coord_now now, struct coord_effects *fx);
    /* Optional. For so many ms after the broker's start, now.due_ms lets nothing expire. */
    uint32_t (*expiry_delay_ms)(const struct node *n);
    /* With expiry_delay_ms. Before anything expires, it passes the default retention to the machine
     * and returns it. */
    int64_t (*refresh_retention)(void *machine, const struct node *n);
    /* Optional. A metadata batch was applied. May call the runtime. */
    void (*metadata_changed)(struct node *n, const struct meta_delta *delta);

    /* Required only with coord_park. cancel: the client of this token has disconnected. */
    void (*cancel)(void *machine, struct coord_now now, uint64_t token, struct coord_effects *fx);
    node_body_write_fn *write_reply; /* the body is a struct coord_reply */
    void (*fail_reply)(struct coord_reply *reply, enum kw_error error); /* make it an error */
};

/* ---- for node.c ---- */

void coord_runtime_init(struct node *n);
/* type outlives the node. Only leaderships that begin after this call get a shard. */
void coord_register(struct node *n, const struct coord_type *type);
/* Frees waiting requests without a response. */
void coord_runtime_free(struct node *n);
void coord_leadership_changed(struct node_partition *p, bool leading);
void coord_high_watermark_advanced(struct node_partition *p);
size_t coord_memory_bytes(const struct node *n); /* of all shards */
void coord_metadata_changed(struct node *n, const struct meta_delta *delta);

/* ---- finding a shard ---- */

/* NULL when no coordinator serves this FindCoordinator key type. */
const struct coord_type *coord_type_of_key(const struct node *n, int8_t key_type);
/* The partition that owns the key; NULL while the internal topic does not exist. */
const struct meta_partition *coord_partition_of(const struct node *n, const struct coord_type *type,
                                                struct kw_str key);
/* The active shard that owns the key. Otherwise NULL, and *ret_error is COORDINATOR_NOT_AVAILABLE,
 * NOT_COORDINATOR or COORDINATOR_LOAD_IN_PROGRESS. */
struct coord_shard *coord_find(struct node *n, const struct coord_type *type, struct kw_str key,
                               enum kw_error *ret_error);
/* The same for a command that may append: COORDINATOR_NOT_AVAILABLE unless coord_is_writable. */
struct coord_shard *coord_find_writable(struct node *n, const struct coord_type *type,
                                        struct kw_str key, enum kw_error *ret_error);
/* The same for a read that confirms the leadership (rule 6.10). While the partition takes no
 * appends, the controller's recent heartbeat response has to do. */
struct coord_shard *coord_find_readable(struct node *n, const struct coord_type *type,
                                        struct kw_str key, enum kw_error *ret_error);
/* The shard of a coordinator's partition, which is opened if need be. NULL unless p is led here;
 * p may be NULL. */
struct coord_shard *coord_open(struct node_partition *p);
/* The next active shard of this type; previous is NULL for the first. Walks all partitions. */
struct coord_shard *coord_next(struct node *n, const struct coord_type *type,
                               const struct coord_shard *previous);

/* NULL unless the shard is active. */
void *coord_machine(const struct coord_shard *s);
const struct node_partition *coord_partition(const struct coord_shard *s);
/* due_ms is set only for a tick. */
struct coord_now coord_time(const struct coord_shard *s);
/* Check this before a command that appends, because a refused append costs a reload (rule 3.6). */
bool coord_is_writable(const struct coord_shard *s);
/* Check this too before a command with transactional records: KW_NONE, INVALID_PRODUCER_EPOCH or
 * COORDINATOR_NOT_AVAILABLE. */
enum kw_error coord_check_producer(const struct coord_shard *s, struct coord_producer producer);

/* ---- running a command ---- */

/* Takes over the request, and must end it. */
typedef void coord_result_fn(struct node_request *rq, enum kw_error error);

/* Append and replay the records of fx, and send its replies after the commit. Releases fx. Call it
 * after every command, also with empty effects: it reschedules the machine's tick. */
void coord_submit(struct coord_shard *s, struct coord_effects *fx);
/* The same, and respond to rq with body (in the request's arena) once all replayed records are
 * committed, possibly before this returns. fail runs instead if they do not commit within
 * offsets.commit.timeout.ms. If body is NULL, fail also runs on success, with KW_NONE. */
void coord_respond(struct coord_shard *s, struct coord_effects *fx, struct node_request *rq,
                   const void *body, coord_result_fn *fail);
/* The same for a command of a broker. fn runs once, also while the node is freed. */
typedef void coord_commit_fn(void *arg, enum kw_error error);
void coord_commit(struct coord_shard *s, struct coord_effects *fx, coord_commit_fn *fn, void *arg);
/* Keep rq until the machine adds a reply with the returned token. Returns 0 when the request's
 * arena is full; the caller then still owns rq. */
uint64_t coord_park(struct coord_shard *s, struct node_request *rq);
/* Log the limit that refused the command, if any. coord_respond does this itself. */
void coord_report_limit(const struct coord_shard *s, const struct coord_effects *fx,
                        const struct node_request *rq);

#endif
