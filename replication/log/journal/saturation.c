#include "replication/log/journal/saturation.h"

#include "proto/base/assert.h"

enum {
    SECOND_US = 1000000,
    JOURNAL_WINDOW_US = 250000,
    /* An append waits for the sync in progress and for its own. Far more means a queue of bytes. */
    WAIT_FACTOR = 6,
    SLOW_WINDOWS_MIN = 6,
    /* Changing the mode costs about a second's writes. With waits this short, that pays only for
     * a load that lasts. */
    SHORT_WAIT_US = 25000,
    SHORT_WAIT_WINDOWS_MIN = 20,
    FAST_WINDOWS_PER_SLOW = 3, /* the queue moves between the replicas' disks */
    /* The first windows flatter the journal, because a volume allows a burst. So do all before a
     * checkpoint, because the segments' bytes still wait in memory. */
    SLOW_WINDOWS_SKIPPED = 3,
    CHECKPOINT_WAIT_US = 2 * SECOND_US, /* one that takes longer competes for the disk meanwhile */
    SEGMENT_WINDOW_US = SECOND_US,
    /* One is no proof: at first, each replica writes what its journal had put off. */
    SLOWER_WINDOWS_MIN = 3,
    SLOWER_PERCENT = 85, /* staying with the journal by mistake costs half the bandwidth */
    IDLE_US = 2 * SECOND_US,
    HOLD_US = 300 * SECOND_US, /* then the journal's rate is measured again */
    FAILURES_MAX = 4,
};

bool log_saturation_holds(const struct log_saturation *s, uint64_t now_us)
{
    return now_us < s->until_us;
}

bool log_saturation_is_idle(const struct log_saturation *s, uint64_t now_us)
{
    return now_us > s->last_us + IDLE_US;
}

void log_saturation_checkpointed(struct log_saturation *s)
{
    s->slow.counts_from_us = 0;
}

static void judge_journal(struct log_saturation *s, uint64_t now_us, uint64_t length_us)
{
    if (s->window.wait_us / s->window.appends <= WAIT_FACTOR * s->lowest_wait_us) {
        if (s->slow.count > 0 && ++s->slow.fast % FAST_WINDOWS_PER_SLOW == 0)
            s->slow.count--;
        return;
    }
    if (s->slow.count == 0)
        s->slow.counts_from_us = now_us + CHECKPOINT_WAIT_US;
    if (s->slow.count < SLOW_WINDOWS_SKIPPED || now_us < s->slow.counts_from_us) {
        s->slow.count += s->slow.count < SLOW_WINDOWS_SKIPPED;
        s->slow.us = s->slow.bytes = s->slow.wait_us = s->slow.appends = 0;
        return;
    }
    s->slow.count++;
    s->slow.us += length_us;
    s->slow.bytes += s->window.bytes;
    s->slow.wait_us += s->window.wait_us;
    s->slow.appends += s->window.appends;
    bool is_short = s->slow.wait_us / s->slow.appends < SHORT_WAIT_US;
    uint32_t needed = is_short ? SHORT_WAIT_WINDOWS_MIN : SLOW_WINDOWS_MIN;
    if (s->slow.count < needed)
        return;
    s->slow.count = needed;
    if (now_us < s->not_before_us)
        return;
    s->until_us = now_us + HOLD_US;
    s->journal_rate = s->slow.bytes * SECOND_US / s->slow.us;
    s->windows = s->slower_windows = s->slow.count = 0;
}

/* Long waits can also come from seeks, IOPS or the CPU, so segment syncs must prove themselves.
 * Clients leave a disk idle between their rounds. Longer idle times come from another replica's
 * disk, and must not count against this one. */
static void judge_segment_syncs(struct log_saturation *s, uint64_t now_us, uint64_t length_us)
{
    uint64_t own_us = s->window.busy_us + s->window.busy_us / 2 + 1;
    uint64_t rate = s->window.bytes * SECOND_US / (own_us < length_us ? own_us : length_us);
    bool slower = rate < s->journal_rate / 100 * SLOWER_PERCENT;
    s->slower_windows = slower ? s->slower_windows + 1 : 0;
    s->windows++;
    if (now_us < s->until_us && s->slower_windows < SLOWER_WINDOWS_MIN)
        return;
    bool at_once = s->windows <= 2 * SLOWER_WINDOWS_MIN;
    s->failures = at_once ? s->failures + (s->failures < FAILURES_MAX) : 0;
    s->not_before_us = now_us + ((uint64_t)SECOND_US << (2 * s->failures));
    s->until_us = 0;
}

void log_saturation_note(struct log_saturation *s, uint64_t now_us, uint64_t wait_us,
                         uint64_t bytes)
{
    KB_ASSERT(now_us >= s->last_us);
    if (s->lowest_wait_us == 0 || wait_us < s->lowest_wait_us)
        s->lowest_wait_us = wait_us > 0 ? wait_us : 1;
    uint64_t since_last_us = now_us - s->last_us;
    bool idle = s->window.appends == 0 || since_last_us > wait_us + IDLE_US;
    uint64_t length_us = now_us - s->window.since_us;
    /* A window closes before the append that ends it, so that it holds only whole rounds. */
    if (idle || length_us >= (s->until_us != 0 ? SEGMENT_WINDOW_US : JOURNAL_WINDOW_US)) {
        if (idle)
            s->until_us = s->slow.count = 0;
        else if (s->until_us != 0)
            judge_segment_syncs(s, now_us, length_us);
        else
            judge_journal(s, now_us, length_us);
        s->window.since_us = now_us;
        s->window.wait_us = s->window.busy_us = s->window.appends = s->window.bytes = 0;
    }
    s->last_us = now_us;
    s->window.wait_us += wait_us;
    s->window.busy_us += wait_us < since_last_us ? wait_us : since_last_us;
    s->window.appends++;
    s->window.bytes += bytes;
}
