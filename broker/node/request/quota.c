#include "broker/node/request/quota.h"

#include <math.h>

#include "broker/node/request/bucket.h"
#include "broker/node/request/private.h"
#include "proto/base/quote.h"
#include "proto/base/siphash.h"

enum {
    WINDOW_SECONDS = 11,            /* Kafka's default for its quota windows */
    REQUEST_THROTTLE_MS_MAX = 1000, /* as in Kafka: a pause of the broker must not ban a client */
    REQUEST_NETWORK_US = 10, /* charged for the socket calls, which no handler's time includes */
    /* A second's quota is divided into this many fetches, so that consumers take turns. */
    FETCHES_PER_SECOND = 10,
    RECHECK_MS = 1000,
    LOG_INTERVAL_MS = 10000,
};

struct node_quotas {
    struct node_buckets buckets;
    uint64_t seed[2];
    struct kb_histogram throttles[META_THROTTLE_KINDS];
    struct kb_log_rate log_rate;
};

/* Of a connection that has been throttled at least once. */
struct node_mute {
    struct kb_timer *timer;
    uint64_t until_ms;
    uint64_t quotas_version;
};

static struct node_quotas *quotas_of(struct node *n)
{
    if (n->clients->quotas == NULL) {
        struct node_quotas *t = n->clients->quotas = kb_new(struct node_quotas);
        node_buckets_init(&t->buckets);
        kb_env_random(n->env, t->seed, sizeof(t->seed));
    }
    return n->clients->quotas;
}

void node_quotas_free(struct node *n)
{
    if (n->clients->quotas != NULL)
        node_buckets_release(&n->clients->quotas->buckets);
    n->clients->quotas = kb_free(n->clients->quotas);
}

const struct kb_histogram *node_quota_throttles(const struct node *n, enum meta_quota_kind kind)
{
    static const struct kb_histogram none;
    return n->clients != NULL && n->clients->quotas != NULL ? &n->clients->quotas->throttles[kind]
                                                            : &none;
}

/* ---- buckets ---- */

/* Logins have no user yet, and health probes must not fail because other clients are busy. */
static bool is_exempt(int16_t api_key)
{
    return api_key == KW_API_API_VERSIONS || api_key == KW_API_SASL_HANDSHAKE ||
           api_key == KW_API_SASL_AUTHENTICATE || api_key == KW_API_KVORUM_STATUS;
}

/* Chains one name into the hash, if it is part of the quota's entity. */
static void hash_name(uint64_t hash[2], bool in_entity, struct kw_str name)
{
    const uint64_t seed[2] = {hash[0], hash[1] + in_entity};
    kb_siphash(seed,
               in_entity && name.size > 0 ? kb_view_of(name.data, (size_t)name.size)
                                          : kb_view_str(""),
               hash);
}

/* False if no quota of this kind applies. */
static bool find_rate(const struct node_request *rq, enum meta_quota_kind kind,
                      struct node_rate *ret)
{
    static const char prefix[] = "User:";
    struct node *n = rq->node;
    if (n->freeing || n->image == NULL || meta_quotas_count(n->image) == 0 ||
        is_exempt(rq->header.api_key) || strncmp(rq->principal, prefix, strlen(prefix)) != 0)
        return false;
    struct kw_str user = kw_str_of(rq->principal + strlen(prefix));
    const struct meta_quota *q = meta_quota_resolve(n->image, kind, user, rq->header.client_id);
    if (q == NULL || q->limits[kind] >= (double)INT64_MAX)
        return false;
    const struct node_quotas *t = quotas_of(n);
    uint64_t hash[2] = {t->seed[0] + kind, t->seed[1]};
    hash_name(hash, q->user.data != NULL, user);
    hash_name(hash, q->client_id.data != NULL, rq->header.client_id);
    /* One percent of a thread is 10,000 microseconds per second. */
    double per_second = q->limits[kind] * (kind == META_QUOTA_REQUEST ? 10000 : 1);
    *ret = (struct node_rate){
        .key = hash[0],
        .per_second = per_second,
        .burst = per_second * WINDOW_SECONDS,
        .debt_max = kind == META_QUOTA_REQUEST ? per_second * WINDOW_SECONDS : HUGE_VAL,
    };
    return true;
}

static double take(struct node *n, const struct node_rate *rate, double amount)
{
    return node_buckets_take(&quotas_of(n)->buckets, rate, amount, kb_env_now_us(n->env));
}

/* ---- new connections (KIP-612) ---- */

/* A refused connection takes no token, or a client that retries quickly would never get in. */
bool node_quota_admit_connection(struct node *n, const char *host)
{
    double per_second = n->image != NULL ? meta_quota_connection_rate(n->image, host) : 0;
    if (per_second <= 0)
        return true;
    const struct node_quotas *t = quotas_of(n);
    uint64_t hash[2] = {t->seed[0] + META_QUOTA_CONNECTION, t->seed[1]};
    hash_name(hash, true, kw_str_of(host));
    const struct node_rate rate = {
        .key = hash[0], .per_second = per_second, .burst = per_second * WINDOW_SECONDS};
    if (take(n, &rate, 0) < 1) {
        node_limit_hit(n, NODE_LIMIT_CONNECTION_RATE,
                       (uint64_t)(per_second < INT32_MAX ? per_second : INT32_MAX), host);
        return false;
    }
    (void)take(n, &rate, 1);
    return true;
}

/* ---- muting ---- */

/* A quota that was set far too low mutes for hours, so any change of quotas ends the wait. If the
 * client's own quota is unchanged, so is its debt, and its next request is throttled again. */
static void update_mute(void *arg)
{
    struct node_client *c = arg;
    struct node_mute *m = c->mute;
    uint64_t now_ms = node_now(c->node);
    c->muted = now_ms < m->until_ms && m->quotas_version == meta_quotas_version(c->node->image);
    if (c->muted)
        kb_timer_arm(m->timer,
                     m->until_ms - now_ms < RECHECK_MS ? m->until_ms - now_ms : RECHECK_MS);
    else
        node_pipeline_resume(c);
}

/* The connection is paused while its newest request runs, so it is enough not to resume it. */
static void mute(struct node_client *c, int32_t ms)
{
    if (c == NULL || ms <= 0)
        return;
    if (c->mute == NULL) {
        c->mute = kb_new(struct node_mute);
        c->mute->timer = kb_timer_new(c->node->env, update_mute, c);
    }
    uint64_t until_ms = node_now(c->node) + (uint64_t)ms;
    if (!c->muted || until_ms > c->mute->until_ms)
        c->mute->until_ms = until_ms;
    c->mute->quotas_version = meta_quotas_version(c->node->image);
    update_mute(c);
}

void node_quota_close(struct node_client *c)
{
    if (c->mute != NULL)
        (void)kb_timer_free(c->mute->timer);
    c->mute = kb_free(c->mute);
}

/* Takes the tokens, and throttles the request until the bucket's debt is repaid. */
static void charge(struct node_request *rq, enum meta_quota_kind kind, const struct node_rate *rate,
                   double amount)
{
    struct node_quotas *t = quotas_of(rq->node);
    uint64_t suppressed = 0;
    double debt_ms = -take(rq->node, rate, amount) * 1000 / rate->per_second;
    if (debt_ms <= 0)
        return;
    int32_t ms_max = kind == META_QUOTA_REQUEST ? REQUEST_THROTTLE_MS_MAX : INT32_MAX;
    int32_t ms = debt_ms < ms_max ? (int32_t)debt_ms + 1 : ms_max;
    if (ms > rq->throttle_ms)
        rq->throttle_ms = ms;
    mute(rq->client, ms);
    kb_histogram_add(&t->throttles[kind], (uint64_t)ms * 1000);
    if (kb_log_rate_allow(&t->log_rate, node_now(rq->node), LOG_INTERVAL_MS, &suppressed))
        kb_log_info("client",
                    "event=throttled quota=%s principal=%s client_id=%s ms=%d suppressed=%llu",
                    meta_quota_key(kind), KB_QUOTE(rq->principal),
                    KB_QUOTE_BYTES(rq->header.client_id.data, rq->header.client_id.size), ms,
                    (unsigned long long)suppressed);
}

/* ---- bytes and time ---- */

/* Produce is charged on arrival: by the time of its response, many more may be in the pipeline. */
void node_quota_begin(struct node_request *rq)
{
    struct node_rate rate;
    if (rq->header.api_key == KW_API_PRODUCE && find_rate(rq, META_QUOTA_PRODUCE, &rate))
        charge(rq, META_QUOTA_PRODUCE, &rate, rq->frame->size);
    if (find_rate(rq, META_QUOTA_REQUEST, &rate))
        charge(rq, META_QUOTA_REQUEST, &rate, REQUEST_NETWORK_US);
}

void node_quota_run(struct node_request *rq, void (*step)(struct node_request *rq))
{
    struct node *n = rq->node;
    struct node_rate rate;
    if (!find_rate(rq, META_QUOTA_REQUEST, &rate)) {
        step(rq);
        return;
    }
    uint64_t started_us = kb_env_now_us(n->env);
    step(rq);
    (void)take(n, &rate, (double)(kb_env_now_us(n->env) - started_us));
}

size_t node_quota_fetch_bytes(struct node_request *rq)
{
    struct node_rate rate;
    if (!find_rate(rq, META_QUOTA_FETCH, &rate))
        return SIZE_MAX;
    double tokens = take(rq->node, &rate, 0);
    /* Reconnecting must not avoid the wait. A connection that has waited gets its turn even if
     * others keep the bucket in debt. */
    if (tokens < 0 && rq->client != NULL && rq->client->mute == NULL)
        return 0;
    double turn = rate.per_second / FETCHES_PER_SECOND + 1;
    double bytes = tokens > turn ? tokens : turn;
    return bytes < INT32_MAX ? (size_t)bytes : INT32_MAX;
}

void node_quota_respond(struct node_request *rq, node_body_write_fn *encode, const void *body)
{
    struct node_rate rate;
    struct kw_writer w;
    bool fetch = rq->header.api_key == KW_API_FETCH || rq->header.api_key == KW_API_SHARE_FETCH;
    if (!fetch || !find_rate(rq, META_QUOTA_FETCH, &rate))
        return;
    kw_writer_init_measure(&w);
    encode(&w, rq->header.api_version, body);
    charge(rq, META_QUOTA_FETCH, &rate, (double)w.size);
}

/* ---- controller mutations (KIP-599) ---- */

/* The first version that knows THROTTLING_QUOTA_EXCEEDED, or -1 if the API is no mutation. */
static int strict_version(const struct node_request *rq)
{
    switch (rq->header.api_key) {
    case KW_API_CREATE_TOPICS:
        return 6;
    case KW_API_DELETE_TOPICS:
        return 5;
    case KW_API_CREATE_PARTITIONS:
        return 3;
    default:
        return -1;
    }
}

struct meta_mutations node_quota_mutations(struct node_request *rq)
{
    struct node_rate rate;
    if (strict_version(rq) < 0 || !find_rate(rq, META_QUOTA_MUTATION, &rate))
        return (struct meta_mutations){0};
    return (struct meta_mutations){.enforced = rq->header.api_version >= strict_version(rq),
                                   .available = take(rq->node, &rate, 0)};
}

void node_quota_charge_mutations(struct node_request *rq, const struct meta_mutations *m)
{
    struct node_rate rate;
    if (strict_version(rq) >= 0 && find_rate(rq, META_QUOTA_MUTATION, &rate))
        charge(rq, META_QUOTA_MUTATION, &rate, (double)m->used);
}

void node_quota_relay(struct node_request *rq, struct kb_view frame)
{
    struct kw_reader rd;
    if (strict_version(rq) < 0)
        return;
    kw_reader_init(&rd, frame.data, frame.size);
    (void)kw_get_int64(&rd); /* size and correlation id */
    if (rq->header.api_version >= kw_api_find(rq->header.api_key)->flexible_from)
        kw_skip_tags(&rd);
    mute(rq->client, kw_get_int32(&rd)); /* these responses begin with throttle_time_ms */
}
