#ifndef SRV_LOOP_H
#define SRV_LOOP_H

#include <stdbool.h>
#include <stdint.h>

#include "broker/server/base/mailbox.h"
#include "broker/server/base/timer.h"

/* The event loop, with its timers and its mailbox. Other threads may only post to the mailbox. */
struct srv_loop {
    struct event_base *events;
    struct srv_timers timers;
    struct srv_mailbox mailbox;
    uint64_t slice_us; /* when the clients' time slice began; 0 = not yet */
};

/* 0, or negative and there is nothing to release. */
int srv_loop_init(struct srv_loop *loop);
void srv_loop_release(struct srv_loop *loop);
/* Runs the events that are ready. With may_wait, it waits for the first one. */
void srv_loop_run_once(struct srv_loop *loop, bool may_wait);
/* Whether clients have used up their time slice. The first call after a reset starts it. */
bool srv_loop_slice_over(struct srv_loop *loop);
void srv_loop_slice_reset(struct srv_loop *loop);

#endif
