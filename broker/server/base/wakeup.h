#ifndef SRV_WAKEUP_H
#define SRV_WAKEUP_H

#include <stdbool.h>

struct event;
struct event_base;

/* Wakes an event loop, with a system call only if it sleeps. The loop's thread calls
 * srv_wakeup_clear, looks for work, and then waits only if srv_wakeup_may_sleep allows it. */
struct srv_wakeup {
    _Atomic int state;
    int fd;
    struct event *event;
};

/* 0 or negative; release it in either case. fn may be NULL. It runs before the clients' events when
 * a signal ends a sleep. */
int srv_wakeup_init(struct srv_wakeup *w, struct event_base *loop,
                    void (*fn)(int fd, short what, void *arg), void *arg);
void srv_wakeup_release(struct srv_wakeup *w);
void srv_wakeup_clear(struct srv_wakeup *w);
/* False if it was signalled since srv_wakeup_clear. */
bool srv_wakeup_may_sleep(struct srv_wakeup *w);
/* From any thread, after it has published the work. */
void srv_wakeup_signal(struct srv_wakeup *w);

#endif
