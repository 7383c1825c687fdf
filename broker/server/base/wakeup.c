#include "broker/server/base/wakeup.h"

#include <event2/event.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "broker/server/base/timer.h"
#include "proto/base/err.h"
#include "proto/base/mutant.h"

enum { AWAKE, ASLEEP, SIGNALLED };

/* The event is edge-triggered, so the counter need not be read. */
static void on_signal(evutil_socket_t fd, short what, void *arg)
{
}

int srv_wakeup_init(struct srv_wakeup *w, struct event_base *loop,
                    void (*fn)(int fd, short what, void *arg), void *arg)
{
    *w = (struct srv_wakeup){.fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)};
    if (w->fd < 0)
        return -KB_ELIMIT;
    w->event = event_new(loop, w->fd, EV_READ | EV_PERSIST | EV_ET, fn != NULL ? fn : on_signal,
                         arg);
    if (w->event == NULL ||
        event_priority_set(w->event, fn != NULL ? SRV_PRIORITY_OWN : SRV_PRIORITY_CLIENTS) < 0 ||
        event_add(w->event, NULL) < 0)
        return -KB_ENOMEM;
    return 0;
}

void srv_wakeup_release(struct srv_wakeup *w)
{
    if (w->event != NULL)
        event_free(w->event);
    if (w->fd >= 0)
        (void)close(w->fd);
}

void srv_wakeup_clear(struct srv_wakeup *w)
{
    atomic_store(&w->state, AWAKE);
}

bool srv_wakeup_may_sleep(struct srv_wakeup *w)
{
    int expected = AWAKE;
    return atomic_compare_exchange_strong(&w->state, &expected, ASLEEP) ||
           KB_MUTANT("sleeps-after-signal");
}

void srv_wakeup_signal(struct srv_wakeup *w)
{
    if (atomic_exchange(&w->state, SIGNALLED) == ASLEEP)
        (void)eventfd_write(w->fd, 1);
}
