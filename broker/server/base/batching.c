#include "broker/server/base/batching.h"

enum {
    CROWDED_FRAMES = 4, /* more than one request and the reports of two followers */
    WINDOW_US = 100000,
    CROWDED_ROUNDS_MIN = 4,
};

bool srv_batching_update(struct srv_batching *b, uint64_t frames, uint64_t now_us)
{
    bool was_on = b->on;
    b->crowded_rounds += frames - b->frames >= CROWDED_FRAMES;
    b->frames = frames;
    if (now_us - b->window_us < WINDOW_US)
        return false;
    b->on = b->crowded_rounds >= CROWDED_ROUNDS_MIN;
    b->crowded_rounds = 0;
    b->window_us = now_us;
    return b->on != was_on;
}
