#ifndef TXN_INTERNAL_H
#define TXN_INTERNAL_H

#include <uthash.h>

#include "coordinator/transactions/shard.h"
#include "proto/base/assert.h"

/* What an id waits for. The last three divide the Prepare states and are not replicated. */
enum txn_phase {
    TXN_IDLE,
    TXN_OPEN,
    TXN_PREPARING, /* the commit of its Prepare record */
    TXN_MARKING,   /* the transaction's markers */
    TXN_MARKED,    /* the Complete record, which is delayed to share a batch with the next one */
    TXN_PHASE_COUNT_
};

struct txn {
    struct txn_record record; /* owns its partitions */
    uint64_t sequence;        /* of that record; 0 if it was loaded */
    uint64_t deadline_ms;     /* monotonic: the timeout, or when the Complete record is due */
    uint64_t connection;      /* the newest that its producer has used */
    enum txn_phase phase;
    bool timed_out;  /* the last transaction did */
    uint16_t family; /* see eviction.c */
    TAILQ_ENTRY(txn) entries;
    UT_hash_handle hh;
    char id[];
};

struct txn_shard {
    struct txn_options options;
    struct txn *by_id;
    TAILQ_HEAD(, txn) phases[TXN_PHASE_COUNT_]; /* each in the order of its last change */
    bool loaded;
    uint64_t replayed; /* sequences */
    uint64_t committed;
    uint64_t next_timeout_ms; /* a lower bound */
    uint64_t next_expiry_ms;
    uint64_t next_eviction_ms; /* after a search that found too little */
};

/* ---- shard.c ---- */

struct txn *txn_find(const struct txn_shard *s, struct kw_str id);
/* The state that commands see: Complete as soon as the markers are committed. */
struct txn_record txn_current(const struct txn *t);
/* The identity that is valid once the markers are written. */
struct txn_producer txn_successor(const struct txn_record *r);
/* What a record is charged in memory. */
size_t txn_bytes(const struct txn_record *r);
/* Copies the record. */
void txn_put(struct txn_shard *s, const struct txn_record *r);
void txn_remove(struct txn_shard *s, struct txn *t);

/* ---- records.c ---- */

void txn_add_record(struct coord_effects *fx, const struct txn_record *r);
void txn_add_tombstone(struct coord_effects *fx, struct kw_str id);
/* Add the records that take t (NULL for a new id) to the state next. Asserts a legal move. */
void txn_write(const struct txn *t, struct txn_record next, struct coord_now now,
               struct coord_effects *fx);
/* Abort an open transaction with a higher epoch. may_resume: its producer may ask for that. */
void txn_write_fence(const struct txn *t, bool may_resume, struct coord_now now,
                     struct coord_effects *fx);

/* ---- timers.c ---- */

/* 0 if the clock says that then_ms is in the future. */
uint64_t txn_elapsed_ms(int64_t then_ms, int64_t now_ms);
void txn_set_timeout(struct txn_shard *s, struct txn *t, uint64_t deadline_ms);

/* ---- eviction.c ---- */

uint16_t txn_family(struct kw_str id);
/* Add tombstones of idle ids. True if they free so many bytes. */
bool txn_evict(struct txn_shard *s, struct coord_now now, size_t bytes, struct coord_effects *fx);

/* ---- partitions.c ---- */

/* Sort and remove duplicates. Returns the new count. */
int32_t txn_partitions_sort(struct txn_partition *list, int32_t count);
bool txn_has_partition(const struct txn_record *r, const struct txn_partition *p);
/* A copy with its names in one allocation, which has txn_partitions_bytes. NULL for none. */
struct txn_partition *txn_partitions_copy(const struct txn_record *r);
size_t txn_partitions_bytes(const struct txn_record *r);

#endif
