#include "broker/node/task/retry.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/node/base/notices.h"
#include "broker/node/base/state.h"

enum { ERROR_BYTES = 2048, DOUBLINGS_MAX = 32 };

uint64_t node_retry_pause(struct node *n, struct node_retry *r, const struct node_retry_policy *p)
{
    uint64_t now_ms = node_now(n);
    uint64_t pause_ms = p->pause_ms;
    uint64_t pause_ms_max = p->pause_ms_max > pause_ms ? p->pause_ms_max : pause_ms;
    if (r->failures == 0)
        r->since_ms = now_ms;
    if (p->elapsed_divisor != 0)
        pause_ms += (now_ms - r->since_ms) / p->elapsed_divisor;
    else
        pause_ms <<= r->failures < DOUBLINGS_MAX ? r->failures : DOUBLINGS_MAX;
    pause_ms = pause_ms < pause_ms_max ? pause_ms : pause_ms_max;
    r->failures++;
    r->due_ms = now_ms + pause_ms;
    return pause_ms;
}

bool node_retry_failed(struct node *n, struct node_retry *r, const struct node_retry_policy *p,
                       const char *format, ...)
{
    char error[ERROR_BYTES];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(error, sizeof(error), format, args);
    va_end(args);
    (void)kb_free(r->error);
    r->error = kb_strdup(error);
    (void)node_retry_pause(n, r, p);
    if (p->notice.key == NULL || r->failures < p->notice.after_failures ||
        !node_retry_has_lasted(n, r, p->notice.after_ms))
        return false;
    r->notice_ = p->notice.key;
    return node_notice_set(n, p->notice.key, NODE_NOTICE_WARNING, "%s%s%s",
                           p->notice.prefix != NULL ? p->notice.prefix : "", error,
                           p->notice.suffix != NULL ? p->notice.suffix : "");
}

void node_retry_reset(struct node *n, struct node_retry *r)
{
    if (r->notice_ != NULL)
        (void)node_notice_clear(n, r->notice_);
    (void)kb_free(r->error);
    *r = (struct node_retry){0};
}

uint64_t node_retry_update(struct node *n, struct node_retry *r, bool succeeded)
{
    static const struct node_retry_policy policy = {.pause_ms = 200};
    if (succeeded)
        node_retry_reset(n, r);
    return succeeded ? 0 : node_retry_pause(n, r, &policy);
}

uint64_t node_retry_wait_ms(const struct node *n, const struct node_retry *r)
{
    uint64_t now_ms = r->due_ms != 0 ? kb_env_now_ms(n->env) : 0;
    return r->due_ms > now_ms ? r->due_ms - now_ms : 0;
}

bool node_retry_is_due(const struct node *n, const struct node_retry *r)
{
    return node_retry_wait_ms(n, r) == 0;
}

bool node_retry_has_lasted(const struct node *n, const struct node_retry *r, uint64_t duration_ms)
{
    return r->failures > 0 && kb_env_now_ms(n->env) - r->since_ms >= duration_ms;
}
