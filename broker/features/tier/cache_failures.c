/* Downloads that have failed, by name. One failure is normal: another broker may have removed a
 * manifest that this broker's image still names. Repeated ones are shown by `kvorum status`, and
 * missing or corrupt objects become findings. */
#include "broker/node/base/notices.h"
#include "broker/features/tier/cache_private.h"
#include "broker/features/tier/heal_private.h"
#include "proto/base/quote.h"

#define NOTICE "tier-read"
enum { NOTICE_FAILURES = 3, FORGET_MS = 60000 };

static const struct node_retry_policy retry_policy = {.pause_ms = 100, .pause_ms_max = 1000};

struct failure {
    char name[TIER_NAME_SIZE];
    int error;
    struct node_retry retry;
    TAILQ_ENTRY(failure) by_age;
    UT_hash_handle hh;
};

struct cache_failures {
    struct node *node;
    struct failure *by_name;
    TAILQ_HEAD(, failure) by_age;
    const struct failure *noticed;
    struct kb_log_rate rate;
};

struct cache_failures *cache_failures_new(struct node *n)
{
    struct cache_failures *f = kb_new(struct cache_failures);
    f->node = n;
    TAILQ_INIT(&f->by_age);
    return f;
}

static struct failure *find(const struct cache_failures *f, const char *name)
{
    struct failure *found = NULL;
    HASH_FIND_STR(f->by_name, name, found);
    return found;
}

static void forget(struct cache_failures *f, struct failure *e)
{
    if (f->noticed == e) {
        f->noticed = NULL;
        (void)node_notice_clear(f->node, NOTICE);
    }
    KB_ASSERT(f->by_name != NULL);
    HASH_DEL(f->by_name, e);
    TAILQ_REMOVE(&f->by_age, e, by_age);
    (void)kb_free(e);
}

void cache_failures_free(struct cache_failures *f)
{
    while (f->by_name != NULL)
        forget(f, f->by_name);
    (void)kb_free(f);
}

static void report(struct cache_failures *f, const struct failure *e,
                   const struct node_partition_key *key)
{
    struct node *n = f->node;
    const struct node_partition *p = cache_partition_of(n, key);
    const char *why = node_tier_load_why(n, e->error);
    if (p == NULL)
        return;
    kb_log_rate_warn(&f->rate, node_now(n), "tier",
                     "event=remote_read_failed tp=%s object=%s why=%s", node_partition_name(p),
                     e->name, KB_QUOTE(why));
    /* After one timeout, consumers have already waited long. */
    bool timed_out = kb_bucket_stats(n->env)->last[KB_BUCKET_GET].status == KB_BUCKET_TIMEOUT;
    if ((e->retry.failures < NOTICE_FAILURES && !timed_out) || node_tier_is_damage(e->error))
        return;
    f->noticed = e;
    (void)node_notice_set(n, NOTICE, NODE_NOTICE_WARNING,
                          "Consumers of %s wait for the object %s: %s.", node_partition_name(p),
                          e->name, why);
}

void cache_failures_note(struct cache_failures *f, const struct tier_entry *what, int result,
                         const struct node_partition_key *key)
{
    const struct node_referrer by = tier_referrer(key);
    const char *name = what->name;
    struct failure *e = find(f, name);
    if (result == 0) {
        if (e != NULL)
            forget(f, e);
        return;
    }
    if (e == NULL) {
        e = kb_new(struct failure);
        memcpy(e->name, name, strlen(name) + 1);
        HASH_ADD_STR(f->by_name, name, e);
    } else {
        TAILQ_REMOVE(&f->by_age, e, by_age);
    }
    TAILQ_INSERT_TAIL(&f->by_age, e, by_age);
    e->error = result;
    (void)node_retry_pause(f->node, &e->retry, &retry_policy);
    f->node->counters.remote_read_errors++;
    node_findings_note(f->node, &by, what, result);
    report(f, e, key);
}

int cache_failures_pause(const struct cache_failures *f, const char *name)
{
    const struct failure *e = find(f, name);
    return e != NULL && !node_retry_is_due(f->node, &e->retry) ? e->error : 0;
}

bool cache_failures_has(const struct cache_failures *f, const char *name)
{
    return find(f, name) != NULL;
}

bool cache_failures_expire(struct cache_failures *f)
{
    struct failure *e = NULL;
    struct failure *next = NULL;
    TAILQ_FOREACH_SAFE(e, &f->by_age, by_age, next)
    {
        if (node_now(f->node) < e->retry.due_ms + FORGET_MS)
            return true;
        forget(f, e);
    }
    return false;
}
