#include "broker/node/partition/catch_up.h"

#include <stddef.h>

enum {
    LIVE_MS = 100,
    PAUSE_FACTOR = 2,
    CYCLE_MAX_MS = 200, /* also ends the wait for a read that failed or is never reported */
};

bool node_catch_up_is_paced(const struct node_catch_up_pace *pace, const struct node_catch_up *c,
                            int64_t offset, int64_t hw, uint64_t now_ms)
{
    return c->behind && offset < hw && now_ms < pace->live_until_ms &&
           (offset - c->from_offset) / 2 >= hw - c->from_hw;
}

void node_catch_up_begin(struct node_catch_up_pace *pace, struct node_catch_up *c, uint64_t now_ms)
{
    c->end_offset = INT64_MAX;
    pace->sending = c;
    pace->sent_ms = now_ms;
    pace->resume_ms = now_ms + CYCLE_MAX_MS;
}

void node_catch_up_sent(struct node_catch_up_pace *pace, struct node_catch_up *c, int64_t offset,
                        int64_t end_offset, int64_t hw, uint64_t now_ms)
{
    if (!c->behind) {
        c->from_offset = offset;
        c->from_hw = hw;
    }
    c->behind = end_offset < hw;
    c->end_offset = end_offset;
    if (end_offset > hw)
        pace->live_until_ms = now_ms + LIVE_MS;
}

bool node_catch_up_stored(struct node_catch_up_pace *pace, const struct node_catch_up *c,
                          int64_t offset, uint64_t now_ms)
{
    if (pace->sending != c || offset < c->end_offset)
        return false;
    pace->sending = NULL;
    uint64_t resume_ms = now_ms + PAUSE_FACTOR * (now_ms - pace->sent_ms);
    if (resume_ms < pace->resume_ms)
        pace->resume_ms = resume_ms;
    return true;
}
