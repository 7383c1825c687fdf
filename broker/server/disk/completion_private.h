#ifndef SRV_COMPLETION_PRIVATE_H
#define SRV_COMPLETION_PRIVATE_H

#include "broker/server/base/mailbox.h"

/* The loop's side of disk requests. A thread posts one of the functions below to the mailbox, with
 * this struct as the owner. It runs the request's callback and drops the request's references. */
struct srv_completions {
    struct srv_mailbox *mailbox;
    size_t outstanding; /* requests that still await their last callback; loop only */
};

typedef void srv_complete_fn(void *completions, void *request, int64_t result);
srv_complete_fn srv_complete_read;
srv_complete_fn srv_complete_job;
srv_complete_fn srv_complete_written; /* a write with sync: srv_complete_durable follows */
srv_complete_fn srv_complete_durable;
srv_complete_fn srv_complete_unsynced; /* a write without sync: nothing follows */
/* Drops the references without running a callback. Ignores the posts of other owners. */
void srv_completion_discard(const struct srv_post *post);

#endif
