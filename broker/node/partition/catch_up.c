#include "broker/node/partition/catch_up.h"

#include "proto/base/assert.h"
#include "proto/base/minmax.h"

enum {
    LIVE_MS = 100,
    PAUSE_FACTOR = 2,
    CYCLE_MAX_MS = 200, /* the longest time for a turn and its pause together */
    TURN_MS = 150,      /* how long a turn should occupy the link */
    TURN_BYTES_MIN = 16 << 10,
    TURN_BYTES_FIRST = 128 << 10,
    GROWTH_DIVISOR = 8,
};

/* Extends least_ms by the link's delay, because nothing is heard of the follower while a response
 * crosses the link. */
static uint64_t patience_ms(const struct node_catch_up_pace *pace, uint64_t least_ms)
{
    return least_ms + 2 * pace->link_ms;
}

static void fall_behind(struct node_catch_up *c, int64_t offset, int64_t hw)
{
    if (!c->behind) {
        c->from_offset = offset;
        c->from_hw = hw;
    }
    c->behind = true;
}

void node_catch_up_lacks(struct node_catch_up *c, int64_t offset, int64_t hw, uint64_t bytes)
{
    c->backlog_bytes = bytes;
    if (bytes > TURN_BYTES_MIN)
        fall_behind(c, offset, hw);
}

void node_catch_up_awaited(struct node_catch_up_pace *pace, uint64_t now_ms)
{
    pace->awaited_ms = now_ms;
    pace->live_until_ms = now_ms + patience_ms(pace, LIVE_MS);
}

bool node_catch_up_is_paced(const struct node_catch_up_pace *pace, const struct node_catch_up *c,
                            int64_t offset, int64_t hw, uint64_t now_ms)
{
    int64_t growth = hw - c->from_hw;
    return c->behind && offset < hw && now_ms < pace->live_until_ms &&
           (growth <= (offset - c->from_offset) / 2 ||
            growth <= (c->from_hw - c->from_offset) / GROWTH_DIVISOR);
}

size_t node_catch_up_turn_bytes(const struct node_catch_up_pace *pace)
{
    return pace->turn_bytes != 0 ? pace->turn_bytes : TURN_BYTES_FIRST;
}

size_t node_catch_up_begin(struct node_catch_up_pace *pace, struct node_catch_up *c,
                           uint64_t now_ms)
{
    /* A read whose batch did not fit behind others is repeated at once, and comes first in the next
     * response. */
    bool retries = pace->sending == c && c->end_offset == INT64_MAX;
    if (now_ms >= pace->resume_ms || retries) {
        pace->sent_ms = now_ms;
        /* The deadline applies if the follower never reports the turn as stored. */
        pace->resume_ms = now_ms + patience_ms(pace, CYCLE_MAX_MS);
        pace->left_bytes = node_catch_up_turn_bytes(pace);
        pace->sent_bytes = 0;
    } else if (now_ms != pace->sent_ms || c->backlog_bytes >= pace->left_bytes) {
        return 0;
    }
    size_t allowed = pace->left_bytes;
    pace->left_bytes -= kb_min(allowed, kb_max(c->backlog_bytes, TURN_BYTES_MIN));
    pace->sending = c;
    c->end_offset = INT64_MAX;
    return allowed;
}

void node_catch_up_sent(struct node_catch_up_pace *pace, struct node_catch_up *c, int64_t offset,
                        int64_t end_offset, size_t size_bytes, int64_t hw)
{
    if (c->end_offset == INT64_MAX)
        pace->sent_bytes += size_bytes;
    fall_behind(c, offset, hw);
    c->behind = end_offset < hw;
    c->was_backlog = offset < hw;
    c->end_offset = end_offset;
}

static void fit_turn(struct node_catch_up_pace *pace, struct node_catch_up_arrival a)
{
    uint64_t bytes = node_catch_up_turn_bytes(pace);
    /* On a long link, shorter turns would gain the producers little, and starve the copy. */
    uint64_t wanted_ms = kb_max(TURN_MS, a.round_trip_ms);
    uint64_t transfer_ms = a.now_ms - a.sent_ms + 2 - a.round_trip_ms;
    if (transfer_ms < wanted_ms && pace->sent_bytes < bytes / 2)
        return; /* a small and quick turn says nothing about a full one */
    bytes = kb_min(pace->sent_bytes * wanted_ms / transfer_ms, 2 * bytes);
    pace->turn_bytes = kb_max(kb_min(bytes, a.bytes_max), TURN_BYTES_MIN);
}

void node_catch_up_arrived(struct node_catch_up_pace *pace, const struct node_catch_up *c,
                           struct node_catch_up_arrival a)
{
    KB_ASSERT(a.sent_ms + a.round_trip_ms <= a.now_ms + 1);
    if (c->was_backlog)
        pace->link_ms = a.now_ms - a.sent_ms;
    /* Producers have waited for this read, however long it took, so they count as still waiting. */
    if (a.sent_ms <= pace->awaited_ms)
        pace->live_until_ms = a.now_ms + patience_ms(pace, LIVE_MS);
    if (pace->sending == c)
        fit_turn(pace, a);
}

bool node_catch_up_stored(struct node_catch_up_pace *pace, const struct node_catch_up *c,
                          int64_t offset, uint64_t now_ms)
{
    if (pace->sending != c || offset < c->end_offset)
        return false;
    pace->sending = NULL;
    pace->left_bytes = 0;
    pace->resume_ms = kb_min(now_ms + PAUSE_FACTOR * (now_ms - pace->sent_ms),
                             pace->sent_ms + CYCLE_MAX_MS);
    return true;
}
