#ifndef SRV_MAILBOX_H
#define SRV_MAILBOX_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "broker/server/base/wakeup.h"

/* Results from helper threads to the loop: a locked list and one eventfd. The loop is woken at most
 * once for all that gathers between two of its rounds. */
struct srv_post {
    void (*fn)(void *owner, void *ptr, int64_t result); /* runs on the loop */
    void *owner;
    void *ptr;
    int64_t result;
};
struct srv_mailbox {
    pthread_mutex_t lock;
    struct srv_post *posts; /* under lock */
    size_t count;
    size_t capacity;
    struct srv_post *taken; /* the loop's */
    size_t taken_capacity;
    struct srv_wakeup wakeup;
};
/* 0 or negative; the mailbox may be released in either case. */
int srv_mailbox_init(struct srv_mailbox *m, struct event_base *loop);
void srv_mailbox_release(struct srv_mailbox *m);
/* Runs the posts that are waiting. */
void srv_mailbox_deliver(struct srv_mailbox *m);
/* Before each run of the event loop, which then delivers once if there are posts. */
void srv_mailbox_next_round(struct srv_mailbox *m);
/* Hand every waiting post to fn instead of delivering it; for the end. fn must not post. */
void srv_mailbox_drain(struct srv_mailbox *m, void (*fn)(const struct srv_post *post));
/* From any thread. The mailbox must outlive the call, even if the posts have already run. */
void srv_mailbox_post(struct srv_mailbox *m, const struct srv_post *posts, size_t count);

#endif
