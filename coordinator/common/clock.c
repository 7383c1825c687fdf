#include "coordinator/common/clock.h"

#include <string.h>

#include "proto/base/mutant.h"

static void remove_past(struct coord_clock *c, size_t i)
{
    c->count--;
    memmove(&c->past[i], &c->past[i + 1], (c->count - i) * sizeof(c->past[0]));
}

/* The smallest jump then counts as a part of the next one, which only delays expiry. */
static void merge_smallest(struct coord_clock *c)
{
    struct coord_clock_past *p = c->past;
    size_t best = 0;
    for (size_t i = 1; i + 1 < c->count; i++) {
        if (p[i + 1].offset_ms - p[i].offset_ms < p[best + 1].offset_ms - p[best].offset_ms)
            best = i;
    }
    p[best].until_ms = p[best + 1].until_ms;
    remove_past(c, best + 1);
}

void coord_clock_set(struct coord_clock *c, uint64_t mono_ms, int64_t offset_ms)
{
    while (c->count > 0 && mono_ms - c->past[0].until_ms >= COORD_CLOCK_MEMORY_MS)
        remove_past(c, 0);
    while (c->count > 0 && c->past[c->count - 1].offset_ms >= offset_ms)
        c->count--;
    if (offset_ms > c->offset_ms && !KB_MUTANT("expiry-by-wall-clock")) {
        if (c->count == COORD_CLOCK_JUMPS_MAX)
            merge_smallest(c);
        c->past[c->count++] = (struct coord_clock_past){c->offset_ms, mono_ms};
    }
    c->offset_ms = offset_ms;
}

int64_t coord_clock_jumped_ms(const struct coord_clock *c, uint64_t mono_ms, uint64_t within_ms)
{
    for (size_t i = 0; i < c->count; i++) {
        uint64_t ago_ms = mono_ms - c->past[i].until_ms;
        if (ago_ms < within_ms && ago_ms < COORD_CLOCK_MEMORY_MS)
            return c->offset_ms - c->past[i].offset_ms;
    }
    return 0;
}

void coord_clock_forget_below(struct coord_clock *c, int64_t offset_ms)
{
    while (c->count > 0 && c->past[0].offset_ms < offset_ms)
        remove_past(c, 0);
}
