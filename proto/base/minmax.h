#ifndef KB_MINMAX_H
#define KB_MINMAX_H

/* Minimum and maximum of sizes, counts and times, which are never negative. */

#include <stdint.h>

static inline uint64_t kb_min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t kb_max(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

#endif
