#include "broker/server/signing_keys.h"

#include <stdatomic.h>

#include "broker/node/base/notices.h"
#include "broker/server/base/thread.h"
#include "broker/tls/fetch.h"
#include "proto/base/log.h"
#include "proto/base/quote.h"

#define URL_KEY "sasl.oauthbearer.jwks.endpoint.url"

enum {
    POLL_MS = 50,
    INTERVAL_MS_MIN = 1000, /* anyone can ask for a load, by naming an unknown key */
    RETRY_MS = 10000,
    TIMEOUT_S = 40,
};

struct srv_signing_keys {
    struct kb_env *env;
    struct node *node;
    struct node_sasl_listener *listener;
    struct kb_timer *timer;
    uint64_t began_ms; /* of the last load; 0 = none */
    bool loading;
    pthread_t thread;
    /* The thread's until it has set done. */
    struct ks_jwks *keys;
    char *why;
    atomic_bool done;
    atomic_bool cancelled;
    struct srv_signing_keys *next;
};

static const char *find_option(const void *options, const char *name)
{
    const struct node_sasl_option *o = options;
    while (o != NULL && strcmp(o->name, name) != 0)
        o = o->next;
    return o != NULL ? o->value : NULL;
}

static void *load(void *arg)
{
    struct srv_signing_keys *k = arg;
    const struct tls_fetch fetch = {
        .url = k->listener->keys_url,
        .tls = tls_settings_of(find_option, k->listener->keys_options),
        .cancelled = &k->cancelled,
        .bytes_max = KS_JWKS_BYTES_MAX,
        .timeout_s = TIMEOUT_S,
    };
    struct kb_buf json = {0};
    const char *invalid = NULL;
    k->why = tls_fetch(&fetch, &json);
    k->keys = k->why == NULL ? ks_jwks_parse(ks_view(&json), &invalid) : NULL;
    if (invalid != NULL)
        k->why = kb_strdup(invalid);
    kb_buf_release(&json);
    atomic_store(&k->done, true);
    return NULL;
}

static bool lacks_keys(const struct node_sasl_listener *l)
{
    return l->keys_unavailable || ks_jwks_is_empty(l->server.tokens.keys);
}

/* failure says why the last load gave no keys, or is NULL. */
static void report(const struct srv_signing_keys *k, const char *failure)
{
    const struct node_sasl_listener *l = k->listener;
    char *key = kb_asprintf("signing_keys:%s", l->name);
    if (failure == NULL)
        (void)node_notice_clear(k->node, key);
    else if (ks_jwks_is_empty(l->server.tokens.keys))
        (void)node_notice_set(
            k->node, key, NODE_NOTICE_PROBLEM,
            "listener %s has no signing keys, so no token can log in. Check " URL_KEY ": %s.",
            l->name, failure);
    else
        (void)node_notice_set(k->node, key, NODE_NOTICE_WARNING,
                              "listener %s cannot refresh its signing keys, and keeps the previous "
                              "ones. Check " URL_KEY ": %s.",
                              l->name, failure);
    (void)kb_free(key);
}

/* After a failure the former keys stay, so that an outage of the provider locks nobody out. A set
 * without keys is no failure: it withdraws them. */
static void finish_load(struct srv_signing_keys *k)
{
    struct node_sasl_listener *l = k->listener;
    (void)pthread_join(k->thread, NULL);
    const char *failure = k->keys != NULL && ks_jwks_is_empty(k->keys) ? KS_JWKS_EMPTY : k->why;
    if (failure != NULL)
        kb_log_warn("server", "event=jwks_unavailable listener=%s key=" URL_KEY " why=%s", l->name,
                    KB_QUOTE(failure));
    else if (l->keys_checked_ms == 0 || lacks_keys(l))
        kb_log_info("server", "event=jwks_loaded listener=%s", l->name);
    l->had_keys |= !ks_jwks_is_empty(l->server.tokens.keys);
    if (k->keys != NULL) {
        (void)ks_jwks_free(l->server.tokens.keys);
        l->server.tokens.keys = k->keys;
    }
    l->keys_unavailable = k->keys == NULL;
    l->keys_checked_ms = k->began_ms;
    report(k, failure);
    k->why = kb_free(k->why);
    k->loading = false;
}

static bool is_due(const struct srv_signing_keys *k, uint64_t now_ms)
{
    const struct node_sasl_listener *l = k->listener;
    uint64_t age_ms = now_ms - k->began_ms;
    bool wanted = l->keys_wanted_ms >= k->began_ms || age_ms >= l->keys_refresh_ms ||
                  (lacks_keys(l) && age_ms >= RETRY_MS);
    return wanted && age_ms >= INTERVAL_MS_MIN;
}

static void on_timer(void *arg)
{
    struct srv_signing_keys *k = arg;
    uint64_t now_ms = kb_env_now_ms(k->env);
    if (k->loading && atomic_exchange(&k->done, false))
        finish_load(k);
    if (!k->loading && is_due(k, now_ms)) {
        k->began_ms = now_ms;
        k->loading = srv_thread_start("jwks", load, k, &k->thread) == 0;
    }
    kb_timer_arm(k->timer, POLL_MS);
}

struct srv_signing_keys *srv_signing_keys_new(struct kb_env *env, struct node *node,
                                              struct node_sasl *sasl)
{
    struct srv_signing_keys *first = NULL;
    for (struct node_sasl_listener *l = sasl->listeners; l != NULL; l = l->next) {
        if (l->keys_url == NULL)
            continue;
        struct srv_signing_keys *k = kb_new(struct srv_signing_keys);
        k->env = env;
        k->node = node;
        k->listener = l;
        k->timer = kb_timer_new(env, on_timer, k);
        k->next = first;
        first = k;
        if (lacks_keys(l))
            report(k, "it has not responded yet");
        kb_timer_arm(k->timer, 0);
    }
    return first;
}

struct srv_signing_keys *srv_signing_keys_free(struct srv_signing_keys *k)
{
    while (k != NULL) {
        struct srv_signing_keys *next = k->next;
        atomic_store(&k->cancelled, true);
        if (k->loading) {
            (void)pthread_join(k->thread, NULL);
            (void)ks_jwks_free(k->keys);
            (void)kb_free(k->why);
        }
        (void)kb_timer_free(k->timer);
        (void)kb_free(k);
        k = next;
    }
    return NULL;
}
