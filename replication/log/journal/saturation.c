#include "replication/log/journal/saturation.h"

#include "proto/base/assert.h"

enum {
    SECOND_US = 1000000,
    WINDOW_US = 250000,
    /* An append waits for the sync in progress and for its own. Far more means a queue of bytes. */
    WAIT_FACTOR = 6,
    /* Segment syncs lengthen the wait themselves, so only the journal can show that it has ended.
     */
    HOLD_US = 30 * SECOND_US,
    FAILURES_MAX = 7,
};

bool log_saturation_holds(const struct log_saturation *s, uint64_t now_us)
{
    return now_us < s->until_us;
}

/* The rate is taken from the second slow window, since the first may include a volume's burst. */
static void judge_journal(struct log_saturation *s, uint64_t now_us, uint64_t rate)
{
    bool slow = s->window.wait_us / s->window.appends > WAIT_FACTOR * s->lowest_wait_us;
    s->slow_windows = slow ? s->slow_windows + 1 : 0;
    if (s->slow_windows < 2 || now_us < s->not_before_us)
        return;
    s->until_us = now_us + HOLD_US;
    s->journal_rate = rate;
}

/* Between checkpoints the journal gets the whole bandwidth, so it sustains half of that rate. If
 * segment syncs achieve less, seeks or IOPS limit the disk, or the load has ended. */
static void judge_segment_syncs(struct log_saturation *s, uint64_t now_us, uint64_t rate)
{
    if (now_us >= s->until_us) {
        s->failures = 0;
    } else if (rate < s->journal_rate * 2 / 5) {
        bool at_once = s->until_us - now_us > HOLD_US - 3 * SECOND_US;
        s->failures = at_once ? s->failures + (s->failures < FAILURES_MAX) : 0;
        s->not_before_us = now_us + ((uint64_t)SECOND_US / 2 << s->failures);
    } else {
        return;
    }
    s->until_us = 0;
    s->slow_windows = 0;
}

void log_saturation_note(struct log_saturation *s, uint64_t now_us, uint64_t wait_us,
                         uint64_t bytes)
{
    KB_ASSERT(now_us >= s->window.since_us);
    if (s->lowest_wait_us == 0 || wait_us < s->lowest_wait_us)
        s->lowest_wait_us = wait_us > 0 ? wait_us : 1;
    /* A window closes before the append that ends it, so that it holds only whole rounds. */
    uint64_t length_us = now_us - s->window.since_us;
    if (length_us >= (s->until_us != 0 ? SECOND_US : WINDOW_US) || s->window.appends == 0) {
        uint64_t rate = s->window.bytes * SECOND_US / (length_us + 1);
        if (s->until_us != 0)
            judge_segment_syncs(s, now_us, rate);
        else if (s->window.appends > 0)
            judge_journal(s, now_us, rate);
        s->window.since_us = now_us;
        s->window.wait_us = s->window.appends = s->window.bytes = 0;
    }
    s->window.wait_us += wait_us;
    s->window.appends++;
    s->window.bytes += bytes;
}
