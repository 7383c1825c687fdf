#ifndef SHARE_INTERNAL_H
#define SHARE_INTERNAL_H

/* Every change copies the ranges into a new list in one pass, and then installs that list. So it
 * takes linear time however it splits them, and can be abandoned halfway. */

#include "coordinator/share/partition.h"

static inline int64_t share_min(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static inline int64_t share_range_size(const struct share_range *r)
{
    return r->last - r->first + 1;
}

/* Remove and return the offsets of *r up to last. Either part may be empty. */
struct share_range share_range_take(struct share_range *r, int64_t last);
/* The range without a lock, in another state. */
struct share_range share_range_as(struct share_range r, enum share_state state);
/* The range after a failed delivery attempt. */
struct share_range share_range_released(struct share_range r, const struct share_rules *rules,
                                        uint64_t now_ms);
/* Append r, merged with its predecessor if possible. Ignores an empty or finished range. */
void share_ranges_add(struct share_ranges *list, struct share_range r);
/* Takes over the list, and raises the version. */
void share_partition_install(struct share_partition *p, struct share_ranges list);

#endif
