#include "replication/log/journal/saturation.h"

#include "proto/base/assert.h"

enum {
    SECOND_US = 1000000,
    WINDOW_US = 250000,
    /* An append waits for the sync in progress and for its own. Far more means a queue of bytes. */
    WAIT_FACTOR = 6,
    SLOW_WINDOWS_MIN = 6,
    SEGMENT_WINDOW_US = 1500000,
    HOLD_US = 300 * SECOND_US, /* then the journal's rate is measured again */
    FAILURES_MAX = 7,
};

bool log_saturation_holds(const struct log_saturation *s, uint64_t now_us)
{
    return now_us < s->until_us;
}

static void judge_journal(struct log_saturation *s, uint64_t now_us, uint64_t length_us)
{
    bool idle = length_us > SECOND_US && length_us > 4 * (s->window.wait_us / s->window.appends);
    if (idle || s->window.wait_us / s->window.appends <= WAIT_FACTOR * s->lowest_wait_us) {
        s->slow.count = 0;
        return;
    }
    if (s->slow.count++ == 0) {
        s->slow.us = s->slow.bytes = 0;
        return;
    }
    s->slow.us += length_us;
    s->slow.bytes += s->window.bytes;
    if (s->slow.count < SLOW_WINDOWS_MIN || now_us < s->not_before_us)
        return;
    s->until_us = now_us + HOLD_US;
    s->journal_rate = s->slow.bytes * SECOND_US / s->slow.us;
    s->windows = s->slow.count = 0;
}

/* Long waits can also come from seeks, IOPS or the CPU, so segment syncs must prove to be faster.
 * Their first window is not judged, because it writes what the journal had put off. */
static void judge_segment_syncs(struct log_saturation *s, uint64_t now_us, uint64_t length_us)
{
    bool slower = s->window.bytes * SECOND_US / length_us < s->journal_rate;
    s->windows++;
    if (now_us < s->until_us && (!slower || s->windows == 1))
        return;
    s->failures = s->windows <= 3 ? s->failures + (s->failures < FAILURES_MAX) : 0;
    s->not_before_us = now_us + ((uint64_t)SECOND_US << s->failures);
    s->until_us = 0;
}

void log_saturation_note(struct log_saturation *s, uint64_t now_us, uint64_t wait_us,
                         uint64_t bytes)
{
    KB_ASSERT(now_us >= s->window.since_us);
    if (s->lowest_wait_us == 0 || wait_us < s->lowest_wait_us)
        s->lowest_wait_us = wait_us > 0 ? wait_us : 1;
    /* A window closes before the append that ends it, so that it holds only whole rounds. */
    uint64_t length_us = now_us - s->window.since_us;
    if (length_us >= (s->until_us != 0 ? SEGMENT_WINDOW_US : WINDOW_US) || s->window.appends == 0) {
        if (s->until_us != 0)
            judge_segment_syncs(s, now_us, length_us);
        else if (s->window.appends > 0)
            judge_journal(s, now_us, length_us);
        s->window.since_us = now_us;
        s->window.wait_us = s->window.appends = s->window.bytes = 0;
    }
    s->window.wait_us += wait_us;
    s->window.appends++;
    s->window.bytes += bytes;
}
