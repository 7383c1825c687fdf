#ifndef COORD_HOLDINGS_H
#define COORD_HOLDINGS_H

/* How much of a shared budget each holder has now, in fixed memory (a count-min sketch). A holder
 * is a hash. An estimate is never too low, and is too high by about a thousandth of the total.
 * Zero-initialize to start. */

#include "coordinator/common/stem.h"
#include "proto/base/assert.h"

enum { COORD_HOLDINGS_SLOTS = 1024 };

struct coord_holdings {
    size_t low[COORD_HOLDINGS_SLOTS];
    size_t high[COORD_HOLDINGS_SLOTS];
};

/* Ids that differ only in counters or UUIDs form a family. The log does not say which client made
 * an id, so this is the only holder that is still known after a restart or a failover. */
static inline uint32_t coord_family(struct kw_str id)
{
    return coord_stem_hash(0, id);
}

static inline size_t coord_holdings_of(const struct coord_holdings *h, uint32_t holder)
{
    size_t low = h->low[holder % COORD_HOLDINGS_SLOTS];
    size_t high = h->high[(holder >> 16) % COORD_HOLDINGS_SLOTS];
    return low < high ? low : high;
}

static inline void coord_holdings_add(struct coord_holdings *h, uint32_t holder, size_t amount)
{
    h->low[holder % COORD_HOLDINGS_SLOTS] += amount;
    h->high[(holder >> 16) % COORD_HOLDINGS_SLOTS] += amount;
}

static inline void coord_holdings_remove(struct coord_holdings *h, uint32_t holder, size_t amount)
{
    KB_ASSERT(coord_holdings_of(h, holder) >= amount);
    h->low[holder % COORD_HOLDINGS_SLOTS] -= amount;
    h->high[(holder >> 16) % COORD_HOLDINGS_SLOTS] -= amount;
}

/* Whether to refuse a holder for the sake of others: the last eighth of a budget is kept from those
 * that have over a sixteenth of it. */
static inline bool coord_holdings_hoards(const struct coord_holdings *h, uint32_t holder,
                                         size_t used, size_t limit)
{
    return used >= limit - limit / 8 && coord_holdings_of(h, holder) > limit / 16;
}

#endif
