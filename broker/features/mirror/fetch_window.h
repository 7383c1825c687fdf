#ifndef FEATURES_MIRROR_FETCH_WINDOW_H
#define FEATURES_MIRROR_FETCH_WINDOW_H

/* Estimates how much to fetch at once over a network whose speed is unknown. Does no I/O. */

#include <stdint.h>

#include "proto/base/minmax.h"

enum { MIRROR_WINDOW_BYTES_MAX = 4 << 20 };

/* Zero-initialise to start. */
struct mirror_window {
    uint64_t bytes;      /* the fetch size; 0 before the first response with records */
    uint64_t latency_ms; /* the time that a fetch takes however small it is */
};

uint64_t mirror_window_bytes(const struct mirror_window *w);
/* Records that a fetch for limit_bytes has returned size_bytes after took_ms. The source may have
 * waited up to wait_ms for records. */
void mirror_window_fetched(struct mirror_window *w, uint64_t limit_bytes, uint64_t size_bytes,
                           uint64_t took_ms, uint64_t wait_ms);

#endif
