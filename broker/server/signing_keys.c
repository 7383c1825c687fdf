#include "broker/server/signing_keys.h"

#include <stdatomic.h>

#include "broker/server/base/thread.h"
#include "broker/tls/fetch.h"
#include "proto/base/log.h"
#include "proto/base/quote.h"

enum {
    POLL_MS = 50,
    INTERVAL_MS_MIN = 1000, /* anyone can ask for a load, by naming an unknown key */
    RETRY_MS = 10000,
    TIMEOUT_S = 4,
};

struct srv_signing_keys {
    struct kb_env *env;
    struct node_sasl_listener *listener;
    struct kb_timer *timer;
    uint64_t began_ms; /* of the last load; 0 = none */
    bool loading;
    pthread_t thread;
    /* The thread's until it has set done. */
    struct ks_jwks *keys;
    char *why;
    atomic_bool done;
    struct srv_signing_keys *next;
};

static void *load(void *arg)
{
    struct srv_signing_keys *k = arg;
    const struct tls_fetch fetch = {
        .url = k->listener->keys_url,
        .tls = {.truststore_location = k->listener->keys_truststore,
                .truststore_password = k->listener->keys_truststore_password},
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

/* After a failure the former keys stay, so that an outage of the provider locks nobody out. */
static void finish_load(struct srv_signing_keys *k)
{
    struct node_sasl_listener *l = k->listener;
    (void)pthread_join(k->thread, NULL);
    if (k->keys == NULL) {
        kb_log_warn(
            "server",
            "event=jwks_unavailable listener=%s key=sasl.oauthbearer.jwks.endpoint.url why=%s",
            l->name, KB_QUOTE(k->why));
    } else {
        if (l->keys_checked_ms == 0 || l->keys_unavailable)
            kb_log_info("server", "event=jwks_loaded listener=%s", l->name);
        (void)ks_jwks_free(l->server.tokens.keys);
        l->server.tokens.keys = k->keys;
    }
    l->keys_unavailable = k->keys == NULL;
    l->keys_checked_ms = k->began_ms;
    k->why = kb_free(k->why);
    k->loading = false;
}

static bool is_due(const struct srv_signing_keys *k, uint64_t now_ms)
{
    const struct node_sasl_listener *l = k->listener;
    uint64_t age_ms = now_ms - k->began_ms;
    bool wanted = l->keys_wanted_ms >= k->began_ms || age_ms >= l->keys_refresh_ms ||
                  (l->keys_unavailable && age_ms >= RETRY_MS);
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

struct srv_signing_keys *srv_signing_keys_new(struct kb_env *env, struct node_sasl *sasl)
{
    struct srv_signing_keys *first = NULL;
    for (struct node_sasl_listener *l = sasl->listeners; l != NULL; l = l->next) {
        if (l->keys_url == NULL)
            continue;
        struct srv_signing_keys *k = kb_new(struct srv_signing_keys);
        k->env = env;
        k->listener = l;
        k->timer = kb_timer_new(env, on_timer, k);
        k->next = first;
        first = k;
        kb_timer_arm(k->timer, 0);
    }
    return first;
}

struct srv_signing_keys *srv_signing_keys_free(struct srv_signing_keys *k)
{
    while (k != NULL) {
        struct srv_signing_keys *next = k->next;
        if (k->loading)
            finish_load(k);
        (void)kb_timer_free(k->timer);
        (void)kb_free(k);
        k = next;
    }
    return NULL;
}
