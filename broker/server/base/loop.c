#include "broker/server/base/loop.h"

#include <event2/event.h>

#include "proto/base/err.h"

/* Clients' connections are served for so long before timers, disks and other brokers are looked at
 * again: with thousands of them a round would take longer than a heartbeat may. */
#define SLICE_US ((uint64_t)10000)

static struct event_base *loop_new(void)
{
    struct event_config *config = event_config_new();
    struct event_base *loop = NULL;
    if (config == NULL)
        return NULL;
    /* One thread uses it, and it keeps no time. */
    (void)event_config_set_flag(config, EVENT_BASE_FLAG_NOLOCK);
    (void)event_config_set_flag(config, EVENT_BASE_FLAG_IGNORE_ENV);
    (void)event_config_set_flag(config, EVENT_BASE_FLAG_NO_CACHE_TIME);
    loop = event_base_new_with_config(config);
    event_config_free(config);
    if (loop != NULL && event_base_priority_init(loop, SRV_PRIORITIES) < 0) {
        event_base_free(loop);
        loop = NULL;
    }
    return loop;
}

int srv_loop_init(struct srv_loop *loop)
{
    *loop = (struct srv_loop){.events = loop_new()};
    if (loop->events == NULL)
        return -KB_ELIMIT;
    int timers = srv_timers_init(&loop->timers, loop->events);
    int mailbox = srv_mailbox_init(&loop->mailbox, loop->events);
    int r = timers < 0 ? timers : mailbox;
    if (r < 0)
        srv_loop_release(loop);
    return r;
}

void srv_loop_release(struct srv_loop *loop)
{
    srv_mailbox_release(&loop->mailbox);
    srv_timers_release(&loop->timers);
    event_base_free(loop->events);
}

void srv_loop_run_once(struct srv_loop *loop, bool may_wait)
{
    srv_timers_program(&loop->timers);
    srv_mailbox_next_round(&loop->mailbox);
    (void)event_base_loop(loop->events, EVLOOP_ONCE | (may_wait ? 0 : EVLOOP_NONBLOCK));
    srv_mailbox_deliver(&loop->mailbox); /* what came meanwhile shares this round's output */
}

bool srv_loop_slice_over(struct srv_loop *loop)
{
    uint64_t now = srv_now_us();
    if (loop->slice_us == 0)
        loop->slice_us = now;
    return now - loop->slice_us >= SLICE_US;
}

void srv_loop_slice_reset(struct srv_loop *loop)
{
    loop->slice_us = 0;
}
