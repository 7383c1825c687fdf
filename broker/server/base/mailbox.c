#include "broker/server/base/mailbox.h"

#include <event2/event.h>

#include "proto/base/mem.h"

void srv_mailbox_deliver(struct srv_mailbox *m)
{
    srv_wakeup_clear(&m->wakeup); /* first, so that a post after the exchange signals again */
    (void)pthread_mutex_lock(&m->lock);
    struct srv_post *posts = m->posts;
    size_t count = m->count;
    size_t capacity = m->capacity;
    m->posts = m->taken;
    m->capacity = m->taken_capacity;
    m->count = 0;
    (void)pthread_mutex_unlock(&m->lock);
    m->taken = posts;
    m->taken_capacity = capacity;
    for (size_t i = 0; i < count; i++)
        posts[i].fn(posts[i].owner, posts[i].ptr, posts[i].result);
}

static void on_wakeup(evutil_socket_t fd, short what, void *arg)
{
    srv_mailbox_deliver(arg);
}

/* After a delivery, posts no longer trigger the event. So results that start the next job cannot
 * keep libevent from turning to the clients and ending the round. */
void srv_mailbox_next_round(struct srv_mailbox *m)
{
    if (!srv_wakeup_may_sleep(&m->wakeup))
        event_active(m->wakeup.event, EV_READ, 0);
}

int srv_mailbox_init(struct srv_mailbox *m, struct event_base *loop)
{
    *m = (struct srv_mailbox){0};
    (void)pthread_mutex_init(&m->lock, NULL);
    return srv_wakeup_init(&m->wakeup, loop, on_wakeup, m);
}

void srv_mailbox_release(struct srv_mailbox *m)
{
    srv_wakeup_release(&m->wakeup);
    m->posts = kb_free(m->posts);
    m->taken = kb_free(m->taken);
    (void)pthread_mutex_destroy(&m->lock);
}

void srv_mailbox_drain(struct srv_mailbox *m, void (*fn)(const struct srv_post *post))
{
    (void)pthread_mutex_lock(&m->lock); /* a resolver's thread is never waited for */
    for (size_t i = 0; i < m->count; i++)
        fn(&m->posts[i]);
    m->count = 0;
    (void)pthread_mutex_unlock(&m->lock);
}

void srv_mailbox_post(struct srv_mailbox *m, const struct srv_post *posts, size_t count)
{
    if (count == 0)
        return;
    (void)pthread_mutex_lock(&m->lock);
    for (size_t i = 0; i < count; i++) {
        kb_array_reserve(m->posts, m->count, m->capacity);
        m->posts[m->count++] = posts[i];
    }
    (void)pthread_mutex_unlock(&m->lock);
    srv_wakeup_signal(&m->wakeup); /* afterwards, or the loop wakes only to wait for the lock */
}
