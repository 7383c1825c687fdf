/* Keeps the credentials of a bucket current. One thread renews them, and the others use the former
 * ones meanwhile. After a failure, those stay until they expire. */
#include <sys/param.h>

#include "broker/server/base/timer.h"
#include "broker/server/bucket/s3_private.h"

enum {
    FILE_RELOAD_MS = 1000,
    SERVICE_RELOAD_MS = 60000, /* an instance has new keys five minutes before they expire */
    RENEW_AHEAD_MS = 900000,
    PAUSE_MS_MIN = 250,
    PAUSE_MS_MAX = 10000, /* after a failure */
};

struct srv_credentials {
    const struct srv_bucket_setting *setting;
    pthread_mutex_t lock;
    pthread_cond_t renewed;
    struct srv_aws_keys keys;
    int64_t renew_ms, expires_ms; /* monotonic */
    bool renewing, rejected;
    uint64_t renewals;
    struct kb_bucket_outcome failure; /* of the last renewal; KB_BUCKET_OK if it succeeded */
};

static int64_t now_ms(void)
{
    return (int64_t)(srv_now_us() / 1000);
}

static bool asks_service(const struct srv_credentials *c)
{
    return c->setting->identity.url != NULL || c->setting->identity.roles_count > 0;
}

static void accept_grant(struct srv_credentials *c, struct srv_grant g)
{
    int64_t life_ms = g.expires_wall_ms - (int64_t)time(NULL) * 1000;
    int64_t pause_ms = asks_service(c) ? SERVICE_RELOAD_MS : FILE_RELOAD_MS;
    srv_aws_keys_release(&c->keys);
    c->keys = g.keys;
    c->rejected = false;
    c->failure.status = KB_BUCKET_OK;
    c->expires_ms = INT64_MAX;
    /* If new keys seem to have expired, a clock is wrong, and the server decides. */
    if (life_ms > 0) {
        c->expires_ms = now_ms() + life_ms;
        pause_ms = MAX(life_ms / 2, life_ms - RENEW_AHEAD_MS);
    }
    c->renew_ms = now_ms() + MAX(pause_ms, PAUSE_MS_MIN);
}

/* Releases the lock meanwhile. */
static void renew(struct srv_credentials *c, struct srv_transfer *t)
{
    struct srv_grant g;
    c->renewing = true;
    (void)pthread_mutex_unlock(&c->lock);
    bool fetched = srv_credentials_fetch(c->setting, t, &g);
    (void)pthread_mutex_lock(&c->lock);
    if (fetched) {
        accept_grant(c, g);
    } else {
        int64_t pause_ms = asks_service(c) ? PAUSE_MS_MAX : FILE_RELOAD_MS;
        int64_t now = now_ms();
        c->failure.status = t->result.status;
        memcpy(c->failure.why, t->why, sizeof(t->why));
        c->renew_ms = now + MIN((c->expires_ms - now) / 4, pause_ms);
        if (c->rejected || now >= c->expires_ms)
            srv_aws_keys_release(&c->keys);
        srv_transfer_reset(t);
    }
    c->renewing = false;
    c->renewals++;
    (void)pthread_cond_broadcast(&c->renewed);
}

bool srv_credentials_get(struct srv_credentials *c, struct srv_transfer *t,
                         struct srv_aws_keys *ret)
{
    (void)pthread_mutex_lock(&c->lock);
    bool usable = c->keys.id != NULL && !c->rejected && now_ms() < c->expires_ms;
    uint64_t renewals = c->renewals;
    if (!c->renewing && (!usable || now_ms() >= c->renew_ms))
        renew(c, t);
    while (!usable && c->renewals == renewals)
        (void)pthread_cond_wait(&c->renewed, &c->lock);
    *ret = srv_aws_keys_copy(&c->keys);
    if (ret->id == NULL)
        (void)srv_transfer_fail(t, c->failure.status, "%s", c->failure.why);
    (void)pthread_mutex_unlock(&c->lock);
    return ret->id != NULL;
}

void srv_credentials_reject(struct srv_credentials *c, const struct srv_aws_keys *keys)
{
    (void)pthread_mutex_lock(&c->lock);
    c->rejected |= c->keys.id != NULL && strcmp(c->keys.id, keys->id) == 0;
    (void)pthread_mutex_unlock(&c->lock);
}

struct kb_bucket_outcome srv_credentials_renewal(struct srv_credentials *c)
{
    struct kb_bucket_outcome outcome = {.status = KB_BUCKET_OK};
    (void)pthread_mutex_lock(&c->lock);
    if (c->keys.id != NULL)
        outcome = c->failure;
    (void)pthread_mutex_unlock(&c->lock);
    return outcome;
}

struct srv_credentials *srv_credentials_new(const struct srv_bucket_setting *s)
{
    struct srv_credentials *c = kb_new(struct srv_credentials);
    c->setting = s;
    (void)pthread_mutex_init(&c->lock, NULL);
    (void)pthread_cond_init(&c->renewed, NULL);
    return c;
}

struct srv_credentials *srv_credentials_free(struct srv_credentials *c)
{
    srv_aws_keys_release(&c->keys);
    (void)pthread_cond_destroy(&c->renewed);
    (void)pthread_mutex_destroy(&c->lock);
    return kb_free(c);
}
