#ifndef LOG_PRODUCERS_INTERNAL_H
#define LOG_PRODUCERS_INTERNAL_H

#include <sys/queue.h>

#include "proto/base/map.h"
#include "replication/log/format/producers.h"

/* Inside of struct log_producers, shared by producers.c and producers_snapshot.c. */

enum { LOG_PRODUCER_NO_EPOCH = -1 };

/* A remembered batch; its first sequence and offset follow from the delta. */
struct producer_batch {
    int32_t last_sequence; /* -1: it had none */
    int32_t delta;         /* last - first, of offsets and sequences alike */
    int64_t last_offset;
    int64_t timestamp;
};

/* What an update changes and the undo journal keeps, apart from the batches. */
struct producer_state {
    int16_t epoch;
    uint8_t batch_count;
    /* Without batches: an abort has dropped them, and any sequence may follow. With batches: a
     * snapshot says that a gap came after them (producers_may_lack_batches). */
    bool any_sequence;
    int32_t coordinator_epoch;
    int64_t txn_first_offset; /* -1: none open */
    int64_t last_timestamp;
};

struct producer {
    TAILQ_ENTRY(producer) link; /* by last activity, oldest first */
    int64_t id;
    uint64_t used_ms;
    int64_t end_offset; /* all its batches and markers are below it */
    struct producer_state state;
    bool live;                       /* used_ms is when it wrote, not when that was replayed */
    uint8_t capacity;                /* of batches; most short-lived producers write only one */
    uint16_t skipped_s;              /* the clock when skipped_to was set; it wraps */
    int32_t skipped_to;              /* see log_producers_skipping_s; -1: none; not saved */
    struct producer_batch batches[]; /* state.batch_count, oldest first */
};
TAILQ_HEAD(producer_list, producer);

struct open_txn {
    int64_t first_offset;
    int64_t producer_id;
};
struct ended_txn {
    int64_t first_offset;
    int64_t marker_offset;
};

/* State of a producer before one batch. */
struct producer_undo {
    int64_t last_offset; /* of that batch */
    int64_t producer_id;
    int64_t end_offset;
    bool created; /* unknown before: undo removes it */
    struct producer_state state;
    struct producer_batch batches[LOG_PRODUCER_BATCHES];
};

struct log_producers {
    struct log_producers_config config;
    struct kb_map map; /* producer id -> struct producer */
    struct producer_list list;
    size_t bytes; /* of the producers, with their part of the map */
    int64_t end_offset;
    bool may_have_forgotten;
    int64_t gap_end;       /* of the last offsets whose original batches it has not taken in */
    int64_t clear_until;   /* the highest end offset at which it is clear; INT64_MAX: it still is */
    struct open_txn *open; /* by first offset */
    size_t open_count, open_capacity;
    struct ended_txn *ended; /* by marker offset; marker not known below the high watermark */
    size_t ended_count, ended_capacity;
    struct log_aborted aborted;
    int64_t aborted_end;
    struct producer_undo *undo; /* oldest first, from undo_first */
    size_t undo_first, undo_end, undo_capacity;
    int64_t undo_floor; /* truncation below it needs a snapshot */
};

struct producer *producers_find(const struct log_producers *p, int64_t id);
/* New and unused, at the newest end; makes room by the count limit. */
struct producer *producers_add(struct log_producers *p, int64_t id, uint64_t now_ms);
/* Make room for so many batches. Returns the producer, which may have moved. */
struct producer *producers_reserve(struct log_producers *p, struct producer *e, size_t batches);
void producers_open_txn_add(struct log_producers *p, int64_t first_offset, int64_t producer_id);
void producers_ended_txn_add(struct log_producers *p, int64_t first_offset, int64_t marker_offset);
void producer_state_clear_batches(struct producer_state *s);
/* Whether a gap follows the producer's last known batch, so that it may have written later ones. */
bool producers_may_lack_batches(const struct log_producers *p, const struct producer *e);

#endif
