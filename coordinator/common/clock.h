#ifndef COORD_CLOCK_H
#define COORD_CLOCK_H

#include <stdint.h>

/* Wall time without jumps (invariant G8): starts at the wall clock's reading and then goes with the
 * monotonic one, drifting towards the wall clock by at most one part in a thousand. Offsets expire
 * by it, so that a wall clock set days ahead expires nothing. Zero-initialise to start. */
struct coord_clock {
    int64_t clock_us;
    uint64_t mono_ms;
    int started;
};
/* The time now; never goes back. */
int64_t coord_clock_read(struct coord_clock *c, uint64_t mono_ms, int64_t wall_ms);

/* The time of a command. If the wall clock has jumped, wall_ms is the latest possible time and
 * due_ms the earliest. Records store wall_ms; state expires by due_ms. */
struct coord_now {
    uint64_t mono_ms;
    int64_t wall_ms;
    int64_t due_ms;
};

#endif
