/* Wraps the source or destination bucket of a backup copy. The wrapper repeats failed calls, and
 * reports a failure only if waiting cannot help or the whole copy has made no progress for a
 * while. */
#include <stdio.h>

#include "broker/server/base/timer.h"
#include "broker/server/copy/private.h"

enum { PAUSE_MS = 1000, PATIENCE_US = 90 * 1000 * 1000 };

struct repeated_call {
    struct kb_bucket_call base; /* must be the first member */
    struct copy_place *place;
    struct kb_timer *timer;
    uint64_t failed_us; /* when the call first failed; 0 before that */
};

/* A bucket that has gone missing may be mounted again, so the call is repeated. A bucket that has
 * never responded is taken for a mistake in the request. */
static bool is_worth_repeating(const struct repeated_call *call, enum kb_bucket_status status)
{
    const struct copy *c = call->place->copy;
    uint64_t since_us = call->failed_us > c->served_us ? call->failed_us : c->served_us;
    return c->error == NULL && call->base.key_valid && status != KB_BUCKET_DENIED &&
           (status != KB_BUCKET_MISSING || call->place->has_served) &&
           srv_now_us() < since_us + PATIENCE_US;
}

static void on_result(void *arg, const struct kb_bucket_result *r)
{
    struct repeated_call *call = arg;
    struct copy *c = call->place->copy;
    c->obstacle[0] = '\0';
    if (r->status == KB_BUCKET_OK || r->status == KB_BUCKET_NOT_FOUND) {
        c->served_us = srv_now_us();
        call->place->has_served = true;
    } else {
        call->failed_us = call->failed_us != 0 ? call->failed_us : srv_now_us();
        if (is_worth_repeating(call, r->status)) {
            (void)snprintf(c->obstacle, sizeof(c->obstacle), "%s", r->why);
            kb_timer_arm(call->timer, PAUSE_MS);
            return;
        }
    }
    kb_bucket_call_finish(&call->base, r);
    kb_bucket_call_release(&call->base);
    (void)kb_timer_free(call->timer);
    (void)kb_free(call);
}

static void send_call(void *arg)
{
    struct repeated_call *call = arg;
    struct kb_bucket_call attempt = call->base;
    attempt.bucket = srv_bucket_base(call->place->bucket);
    attempt.key = kb_strdup(call->base.key);
    attempt.token = call->base.token != NULL ? kb_strdup(call->base.token) : NULL;
    attempt.chain = (struct kb_chain){0};
    kb_chain_add_chain(&attempt.chain, &call->base.chain);
    attempt.fn = on_result;
    attempt.arg = call;
    (void)attempt.bucket->ops->start(&attempt);
}

static struct kb_bucket_call *start(const struct kb_bucket_call *base)
{
    struct repeated_call *call = kb_new(struct repeated_call);
    call->base = *base;
    call->place = (struct copy_place *)base->bucket;
    call->timer = kb_timer_new(srv_env_base(call->place->copy->env), send_call, call);
    send_call(call);
    return &call->base;
}

void copy_place_open(struct copy *c, struct copy_place *p, struct srv_bucket_setting *setting)
{
    /* No cancel operation is needed, because a copy never cancels a call. */
    static const struct kb_bucket_ops ops = {.start = start};
    p->copy = c;
    p->bucket = srv_bucket_new(setting, srv_env_base(c->env), srv_env_mailbox(c->env),
                               SRV_BUCKET_DESCRIPTORS);
    p->repeating = (struct kb_bucket){.ops = &ops, .name = srv_bucket_base(p->bucket)->name};
    p->env.bucket = &p->repeating;
}
