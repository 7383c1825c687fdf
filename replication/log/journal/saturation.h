#ifndef LOG_JOURNAL_SATURATION_H
#define LOG_JOURNAL_SATURATION_H

#include <stdbool.h>
#include <stdint.h>

/* Decides whether the disk's bandwidth limits appends, so that busy logs should sync their segments
 * instead of writing each byte to the journal too (README.md). Zero is the initial state. Times are
 * microseconds of a monotonic clock that is never 0. */
struct log_saturation {
    uint64_t lowest_wait_us; /* the disk's latency; 0 before the first append */
    uint64_t last_us;        /* when the latest append became durable */
    struct {
        uint64_t since_us, wait_us, appends, bytes;
        uint64_t busy_us; /* in which any append waited */
    } window;
    struct {
        uint64_t us, bytes, wait_us, appends;
        uint32_t count, fast;    /* fast: the other windows, which reduce the count */
        uint64_t counts_from_us; /* unless a checkpoint ends before */
    } slow;                      /* the latest windows with long waits for the journal */
    uint64_t until_us;           /* saturated until then; 0 = not saturated */
    uint64_t journal_rate;       /* bytes per second in those windows */
    uint32_t windows;            /* since the saturation began */
    uint32_t slower_windows;     /* the latest of them in a row that fell behind the journal */
    uint64_t not_before_us;      /* after segment syncs turned out slower */
    uint32_t failures;           /* how often in a row they did */
};

/* An append of this size became durable after waiting this long. */
void log_saturation_note(struct log_saturation *s, uint64_t now_us, uint64_t wait_us,
                         uint64_t bytes);
/* The journal has finished a checkpoint. */
void log_saturation_checkpointed(struct log_saturation *s);
bool log_saturation_holds(const struct log_saturation *s, uint64_t now_us);
/* Whether no append has become durable for two seconds. */
bool log_saturation_is_idle(const struct log_saturation *s, uint64_t now_us);

#endif
