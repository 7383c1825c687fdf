#ifndef FEATURES_MIRROR_FETCH_WINDOW_H
#define FEATURES_MIRROR_FETCH_WINDOW_H

/* How much to fetch at once over a network whose speed is unknown. No I/O. */

#include <stdint.h>

#include "proto/base/minmax.h"

enum { MIRROR_WINDOW_BYTES_MAX = 4 << 20 };

/* Zero-initialise to start. */
struct mirror_window {
    uint64_t bytes;      /* 0 before the first response with records */
    uint64_t latency_ms; /* what a fetch takes however small it is */
};

uint64_t mirror_window_bytes(const struct mirror_window *w);
/* A fetch for limit_bytes has brought size_bytes. The source may have waited wait_ms for them. */
void mirror_window_fetched(struct mirror_window *w, uint64_t limit_bytes, uint64_t size_bytes,
                           uint64_t took_ms, uint64_t wait_ms);

#endif
