#ifndef TESTS_RANGE_KIT_H
#define TESTS_RANGE_KIT_H

#include "replication/log/ranges.h"
#include "tests/unit/log/log_world.h"

/* Corrupts the log of a struct lw, and compares its ranges with the model. */

enum { RK_BATCHES = 60 };
/* RK_BATCHES batches in three epochs and several segments; the active one has several. */
void rk_fill(struct lw *l, uint64_t seed);

struct rk_place {
    char path[64];
    uint64_t position;
    int64_t segment_base;
};
/* Of a batch of the model. The log is open, and its segments still have the model's layout. */
struct rk_place rk_place(const struct lw *l, size_t batch);
void rk_flip(struct lw *l, const struct rk_place *place, size_t byte);
void rk_zero(struct lw *l, const struct rk_place *place, size_t size);

/* The following functions wait for the result. */
int rk_find(struct lw *l, uint32_t flags);
/* Install batches [first, end) of the model. */
int rk_install(struct lw *l, size_t first, size_t end);
/* The same without waiting. */
void rk_install_start(struct lw *l, size_t first, size_t end);
/* Open the log after a power loss; it must have the model's end and this state. */
void rk_reopen(struct lw *l, enum log_state state);

size_t rk_range_count(const struct lw *l);
/* Batches [first, end) of the model are exactly one range. */
void rk_expect_range(const struct lw *l, size_t first, size_t end);
/* Each offset in a range is unreadable, and all others read as in the model. */
void rk_check_reads(struct lw *l);

#endif
