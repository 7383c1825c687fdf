#include "replication/log/format/range.h"

#include <stdlib.h>

#include "proto/base/assert.h"
#include "proto/base/mem.h"

void log_ranges_release(struct log_ranges *l)
{
    free(l->items);
    *l = (struct log_ranges){0};
}

void log_ranges_add(struct log_ranges *l, const struct log_range *range)
{
    KB_ASSERT(range->from < range->to);
    KB_ASSERT(range->from >= range->segment_base);
    KB_ASSERT(l->count == 0 || l->items[l->count - 1].to <= range->from);
    kb_array_reserve(l->items, l->count, l->capacity);
    l->items[l->count++] = *range;
}

void log_ranges_copy(struct log_ranges *to, const struct log_ranges *from)
{
    to->count = 0;
    for (size_t i = 0; i < from->count; i++)
        log_ranges_add(to, &from->items[i]);
}

void log_ranges_replace(struct log_ranges *l, int64_t segment_base, const struct log_ranges *with)
{
    struct log_ranges all = {0};
    for (size_t i = 0; i < l->count; i++)
        if (l->items[i].segment_base < segment_base)
            log_ranges_add(&all, &l->items[i]);
    for (size_t i = 0; i < with->count; i++)
        if (with->items[i].segment_base == segment_base)
            log_ranges_add(&all, &with->items[i]);
    for (size_t i = 0; i < l->count; i++)
        if (l->items[i].segment_base > segment_base)
            log_ranges_add(&all, &l->items[i]);
    log_ranges_release(l);
    *l = all;
}

void log_ranges_truncate(struct log_ranges *l, int64_t offset)
{
    while (l->count > 0 && l->items[l->count - 1].from >= offset)
        l->count--;
    if (l->count > 0 && l->items[l->count - 1].to > offset)
        l->items[l->count - 1].to = offset;
}

const struct log_range *log_ranges_above(const struct log_ranges *l, int64_t offset)
{
    size_t low = 0;
    size_t high = l->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (l->items[middle].to <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low < l->count ? &l->items[low] : NULL;
}

void log_replay_gaps_add(struct log_replay_gaps *g, int64_t end_offset, int64_t stable_offset)
{
    KB_ASSERT(end_offset > 0);
    if (g->end_offset == 0 || stable_offset < g->stable_offset)
        g->stable_offset = stable_offset;
    if (end_offset > g->end_offset)
        g->end_offset = end_offset;
}
