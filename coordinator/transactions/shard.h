#ifndef TXN_SHARD_H
#define TXN_SHARD_H

/* The transactional ids of one partition of __transaction_state. No I/O; not thread-safe.
 *
 * A command adds records to fx. The caller replays them before any other call, and later reports
 * their commit. The records replayed after loading are numbered from 1: their sequence. */

#include "coordinator/common/clock.h"
#include "coordinator/common/effects.h"
#include "proto/base/mem.h"
#include "proto/kafka/codec.h"
#include "proto/kafka/error.h"

struct txn_shard;

/* The numbers are stored, and are Kafka's. */
enum txn_state {
    TXN_EMPTY,
    TXN_ONGOING,
    TXN_PREPARE_COMMIT,
    TXN_PREPARE_ABORT,
    TXN_COMPLETE_COMMIT,
    TXN_COMPLETE_ABORT,
    TXN_STATE_COUNT_
};
const char *txn_state_name(enum txn_state state);

/* The last epoch that a producer gets. The next one is reserved for markers. */
enum { TXN_EPOCH_MAX = INT16_MAX - 1 };

struct txn_producer {
    int64_t id; /* -1: none */
    int16_t epoch;
};
#define TXN_NO_PRODUCER ((struct txn_producer){-1, -1})

struct txn_partition {
    struct kw_str topic;
    int32_t index;
};

/* The replicated state of one transactional id. A copy borrows its strings and partitions from the
 * shard until the next record of that id is replayed. */
struct txn_record {
    struct kw_str id;
    enum txn_state state;
    int32_t timeout_ms;
    struct txn_producer producer;
    /* The identity before the last epoch bump, while its owner may still ask for the new one. */
    struct txn_producer previous;
    int64_t next_producer_id; /* replaces an exhausted id once the markers are written; or -1 */
    int64_t start_ms;         /* wall clock; -1 before the first transaction */
    int64_t update_ms;
    const struct txn_partition *partitions; /* sorted by topic and index */
    int32_t partitions_count;
    bool v2; /* protocol 2 (KIP-890) */
};

/* Partition i is the first of its topic. */
static inline bool txn_starts_topic(const struct txn_record *r, int32_t i)
{
    return i == 0 || !kw_str_equal(r->partitions[i].topic, r->partitions[i - 1].topic);
}

/* For coord_effects.limit. */
enum txn_limit {
    TXN_LIMIT_NONE,
    TXN_LIMIT_MEMORY,
    TXN_LIMIT_IDLE_IDS,
    TXN_LIMIT_TIMEOUT,
    TXN_LIMIT_COUNT_
};

struct txn_options {
    int32_t timeout_max_ms;
    uint64_t id_expiration_ms;
    uint32_t expiry_interval_ms;
    uint32_t evict_idle_ms;    /* an id of a dominant family is not evicted before this idle time */
    struct kb_budget *memory;  /* shared by all shards; outlives them */
    uint64_t first_connection; /* the first client connection that is newer than the shard */
};

struct txn_shard *txn_shard_new(const struct txn_options *options);
struct txn_shard *txn_shard_free(struct txn_shard *s);
/* value.data is NULL for a tombstone. 0; or, without a change, 1 for an unknown version or a
 * negative error. */
int txn_shard_replay(struct txn_shard *s, struct kb_view key, struct kb_view value);
/* The log is replayed and committed. Commands may follow. */
void txn_shard_loaded(struct txn_shard *s, struct coord_now now);
/* So many more records are committed. */
void txn_shard_committed(struct txn_shard *s, size_t records);
/* Add a record that changes nothing. */
void txn_add_no_op(struct coord_effects *fx);

/* Aborts transactions at their timeout, records completions and expires ids. The deadline is in
 * monotonic ms; any other call may lower it. */
uint64_t txn_shard_deadline(const struct txn_shard *s);
void txn_shard_tick(struct txn_shard *s, struct coord_now now, struct coord_effects *fx);
/* Replaces the option id_expiration_ms. */
void txn_shard_set_id_expiration(struct txn_shard *s, uint64_t expiration_ms);

/* ---- commands ---- */

enum txn_command_kind { TXN_INIT, TXN_ADD, TXN_VERIFY, TXN_END };

struct txn_command {
    enum txn_command_kind kind;
    struct kw_str id;
    struct txn_producer producer; /* TXN_INIT: none for a new instance */
    bool v2;
    bool commit;        /* TXN_END */
    int32_t timeout_ms; /* TXN_INIT */
    /* TXN_ADD and TXN_VERIFY: existing partitions, in any order. */
    const struct txn_partition *partitions;
    int32_t partitions_count;
    bool *verified;      /* TXN_VERIFY sets one for each partition */
    uint64_t connection; /* numbered in order of arrival; 0 for a broker's request */
    bool has_unused_id;
    int64_t unused_id; /* a producer id; see TXN_NEEDS_ID */
    /* TXN_INIT of an unknown id, in bytes of options.memory. Above the first, the id must replace
     * idle ones. If it can replace none, it is refused above the second. */
    size_t evict_above_bytes, refuse_above_bytes;
};

enum txn_outcome {
    TXN_DECIDED,  /* respond once txn_shard_may_respond */
    TXN_BLOCKED,  /* run the command again once txn_shard_is_ending is false */
    TXN_NEEDS_ID, /* run it again with unused_id */
    TXN_LATE,     /* the producer may have given it up and moved to a newer connection */
};

struct txn_result {
    enum txn_outcome outcome;
    enum kw_error error;
    struct txn_producer producer; /* TXN_INIT and TXN_END: the identity to continue with */
    uint64_t sequence;            /* of the record that the response depends on */
    bool after_markers;           /* the response also depends on that record's markers */
};

/* The error for partition i of a command. */
static inline enum kw_error txn_partition_error(const struct txn_command *c,
                                                const struct txn_result *r, int32_t i)
{
    return r->error == KW_TRANSACTION_ABORTABLE && c->verified[i] ? KW_NONE : r->error;
}

/* fx must be empty. */
struct txn_result txn_shard_run(struct txn_shard *s, struct coord_now now,
                                const struct txn_command *c, struct coord_effects *fx);
bool txn_shard_may_respond(const struct txn_shard *s, struct kw_str id, const struct txn_result *r);
/* The outcome is decided, and some markers are not committed yet. */
bool txn_shard_is_ending(const struct txn_shard *s, struct kw_str id);

/* ---- markers ---- */

/* The next transaction whose Prepare record is committed, or NULL. Each is returned once, and stays
 * unchanged until txn_shard_markers_done reports that all its markers are committed. */
const struct txn_record *txn_shard_take_prepared(struct txn_shard *s);
void txn_shard_markers_done(struct txn_shard *s, struct coord_now now, struct kw_str id);

/* ---- listings ---- */

bool txn_shard_describe(const struct txn_shard *s, struct kw_str id, struct txn_record *ret);
/* Start with *cursor = NULL. The shard must not change meanwhile. */
bool txn_shard_next(const struct txn_shard *s, const void **cursor, struct txn_record *ret);
/* The unfinished transaction that is furthest past its timeout, and by how much; or NULL. */
const struct txn_record *txn_shard_most_overdue(const struct txn_shard *s, uint64_t mono_ms,
                                                uint64_t *ret_overdue_ms);
/* The number of unfinished transactions. The first `capacity` producer ids go to ret. */
size_t txn_shard_unfinished(const struct txn_shard *s, int64_t *ret, size_t capacity);

#endif
