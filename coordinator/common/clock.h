#ifndef COORD_CLOCK_H
#define COORD_CLOCK_H

#include <stddef.h>
#include <stdint.h>

enum {
    COORD_CLOCK_JUMPS_MAX = 16,
    COORD_CLOCK_MEMORY_MS = 7 * 86400000, /* after this long a jump is believed */
};

/* The jumps of one wall clock (rule 19.3). An offset is the wall time minus the monotonic time, so
 * only a jump changes it. Start with offset_ms set and the rest zeroed. */
struct coord_clock {
    int64_t offset_ms;
    /* The former offsets below the present one. Both members rise. */
    struct coord_clock_past {
        int64_t offset_ms;
        uint64_t until_ms; /* monotonic */
    } past[COORD_CLOCK_JUMPS_MAX];
    size_t count;
};
void coord_clock_set(struct coord_clock *c, uint64_t mono_ms, int64_t offset_ms);
/* How far the clock has jumped ahead in the last within_ms. */
int64_t coord_clock_jumped_ms(const struct coord_clock *c, uint64_t mono_ms, uint64_t within_ms);
/* The former offsets below this one have proved wrong. */
void coord_clock_forget_below(struct coord_clock *c, int64_t offset_ms);

/* The time of a command. If clocks jump or differ, wall_ms is the latest possible time and due_ms
 * the earliest. Records store wall_ms; state expires by due_ms. */
struct coord_now {
    uint64_t mono_ms;
    int64_t wall_ms;
    int64_t due_ms;
};

#endif
