#include "broker/server/bucket_check.h"

#include <stdio.h>

#include "broker/node/base/notices.h"
#include "broker/server/bucket/bucket.h"
#include "broker/server/config/bucket_setting.h"
#include "broker/server/env.h"
#include "proto/base/bucket.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/quote.h"

#define CHECK_PREFIX "kvorum-check/" /* no object has it, so the listing is cheap */

enum { STARTING_MS = 100, REPORT_MS = 2000, CHECK_MS = 30000 };

/* ---- once ---- */

struct check {
    struct srv_env *env;
    int status;
};

static void on_checked(void *arg, const struct kb_bucket_result *r)
{
    struct check *check = arg;
    if (r->status != KB_BUCKET_OK) {
        (void)fprintf(stderr, "kvorum server: cannot use the bucket %s: %s\n",
                      kb_bucket_name(srv_env_base(check->env)), r->why);
        check->status = r->status == KB_BUCKET_DENIED || r->status == KB_BUCKET_MISSING ? 2 : 1;
    }
    srv_env_stop(check->env);
}

int srv_bucket_check(const struct srv_config *c)
{
    struct check check = {0};
    char *why = NULL;
    const struct srv_env_options options = {.bucket = srv_bucket_setting_new(c, &why)};
    (void)kb_free(why); /* srv_config_finish has reported it */
    if (options.bucket == NULL)
        return 0;
    int r = srv_env_new(&options, &check.env);
    if (r < 0) {
        (void)fprintf(stderr, "kvorum server: cannot check the bucket: %s\n", kb_err_text(r));
        return 1;
    }
    (void)kb_bucket_list(srv_env_base(check.env), CHECK_PREFIX, false, NULL, on_checked, &check);
    srv_env_run(check.env);
    (void)srv_env_free(check.env);
    return check.status;
}

/* ---- while the broker runs ---- */

struct srv_bucket_watch {
    struct kb_env *env;
    struct node *node;
    struct kb_timer *timer;
    struct kb_bucket_call *call;
    uint64_t check_due_ms;
    uint64_t failures[KB_BUCKET_OP_MAX_];
    uint64_t failed_ms[KB_BUCKET_OP_MAX_]; /* when those last grew */
    enum kb_bucket_status reported;
};

/* A kind of call fails until one succeeds, or until none has been tried for two checks. */
static const struct kb_bucket_outcome *current_failure(struct srv_bucket_watch *w)
{
    static const enum kb_bucket_op order[KB_BUCKET_OP_MAX_] = {KB_BUCKET_LIST, KB_BUCKET_PUT,
                                                               KB_BUCKET_GET, KB_BUCKET_DELETE};
    const struct kb_bucket_stats *stats = kb_bucket_stats(w->env);
    const struct kb_bucket_outcome *found = NULL;
    uint64_t now_ms = kb_env_now_ms(w->env);
    for (size_t i = 0; i < KB_BUCKET_OP_MAX_; i++) {
        enum kb_bucket_op op = order[i];
        if (stats->failures[op] != w->failures[op])
            w->failed_ms[op] = now_ms;
        w->failures[op] = stats->failures[op];
        bool recent = op == KB_BUCKET_LIST || now_ms - w->failed_ms[op] < 2 * (uint64_t)CHECK_MS;
        if (found == NULL && recent && stats->last[op].status != KB_BUCKET_OK)
            found = &stats->last[op];
    }
    return found;
}

static void report_renewal(struct srv_bucket_watch *w)
{
    const struct kb_bucket_outcome renewal = srv_bucket_renewal(w->env->bucket);
    if (renewal.status == KB_BUCKET_OK)
        (void)node_notice_clear(w->node, "bucket:renewal");
    else if (node_notice_set(w->node, "bucket:renewal", NODE_NOTICE_WARNING,
                             "cannot renew the bucket's credentials, and uses the former ones "
                             "until they expire: %s.",
                             renewal.why))
        kb_log_warn("server", "event=bucket_renewal_failed why=%s", KB_QUOTE(renewal.why));
}

/* Only a warning, because local partitions work as before. */
static void report(struct srv_bucket_watch *w)
{
    const char *name = kb_bucket_name(w->env);
    const struct kb_bucket_outcome *failure = current_failure(w);
    enum kb_bucket_status status = failure != NULL ? failure->status : KB_BUCKET_OK;
    if (failure != NULL)
        (void)node_notice_set(w->node, "bucket", NODE_NOTICE_WARNING,
                              "cannot use the bucket %s: %s.", name, failure->why);
    else
        (void)node_notice_clear(w->node, "bucket");
    if (status != w->reported && failure != NULL)
        kb_log_warn("server", "event=bucket_failing bucket=%s error=%s why=%s", KB_QUOTE(name),
                    kb_bucket_status_name(status), KB_QUOTE(failure->why));
    else if (status != w->reported)
        kb_log_info("server", "event=bucket_recovered bucket=%s", KB_QUOTE(name));
    w->reported = status;
    report_renewal(w);
}

static void on_listed(void *arg, const struct kb_bucket_result *r)
{
    struct srv_bucket_watch *w = arg;
    w->call = NULL;
    w->check_due_ms = kb_env_now_ms(w->env) + CHECK_MS;
    report(w);
}

static void on_timer(void *arg)
{
    struct srv_bucket_watch *w = arg;
    enum node_state state = node_state(w->node);
    /* A check may write to the data directory, which the node must have accepted. */
    if (state == NODE_STARTING || state == NODE_FAILED) {
        kb_timer_arm(w->timer, STARTING_MS);
        return;
    }
    report(w);
    if (w->call == NULL &&
        (w->reported != KB_BUCKET_OK || kb_env_now_ms(w->env) >= w->check_due_ms))
        w->call = kb_bucket_list(w->env, CHECK_PREFIX, false, NULL, on_listed, w);
    kb_timer_arm(w->timer, REPORT_MS);
}

struct srv_bucket_watch *srv_bucket_watch_new(struct kb_env *env, struct node *node)
{
    if (kb_bucket_name(env) == NULL)
        return NULL;
    struct srv_bucket_watch *w = kb_new(struct srv_bucket_watch);
    w->env = env;
    w->node = node;
    w->timer = kb_timer_new(env, on_timer, w);
    kb_timer_arm(w->timer, 0);
    return w;
}

struct srv_bucket_watch *srv_bucket_watch_free(struct srv_bucket_watch *w)
{
    if (w == NULL)
        return NULL;
    (void)kb_bucket_cancel(w->call);
    (void)kb_timer_free(w->timer);
    return kb_free(w);
}
