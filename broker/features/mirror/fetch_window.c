/* Sizes fetches so that one takes half a second plus three times the latency. Long round trips then
 * cost at most a third of the link's rate, and a slow link still delivers a response every few
 * seconds. */
#include "broker/features/mirror/fetch_window.h"

enum {
    FIRST_BYTES = 64 << 10,
    BYTES_MIN = 16 << 10,
    GROWTH_MAX = 8,
    TARGET_MS_MIN = 500,
    TARGET_MS_MAX = 5000,
    TARGET_LATENCIES = 3,
};

uint64_t mirror_window_bytes(const struct mirror_window *w)
{
    return w->bytes != 0 ? w->bytes : FIRST_BYTES;
}

void mirror_window_fetched(struct mirror_window *w, uint64_t limit_bytes, uint64_t size_bytes,
                           uint64_t took_ms, uint64_t wait_ms)
{
    uint64_t bytes = mirror_window_bytes(w);
    if (size_bytes == 0)
        return;
    /* The source had no more records, so the fetch may have waited for them. */
    if (size_bytes < limit_bytes / 4) {
        if (took_ms <= wait_ms + TARGET_MS_MAX)
            return;
        took_ms -= wait_ms;
    }
    /* If even the smallest fetch is slow, the cause is latency and not its size. */
    if (w->bytes == 0 || took_ms < w->latency_ms ||
        (bytes == BYTES_MIN && size_bytes <= FIRST_BYTES))
        w->latency_ms = took_ms;
    uint64_t target_ms = kb_min(TARGET_MS_MIN + TARGET_LATENCIES * w->latency_ms, TARGET_MS_MAX);
    uint64_t fitting = size_bytes * target_ms / kb_max(took_ms, 1);
    if (took_ms > target_ms)
        bytes = kb_min(bytes, fitting);
    else
        bytes = kb_max(bytes, kb_min(fitting, size_bytes * GROWTH_MAX));
    w->bytes = kb_max(BYTES_MIN, kb_min(bytes, MIRROR_WINDOW_BYTES_MAX));
}
