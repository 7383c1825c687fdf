#include "broker/server/collector.h"

#include <poll.h>
#include <stdatomic.h>
#include <sys/param.h>

#include "broker/api/otlp.h"
#include "broker/api/telemetry.h"
#include "broker/node/base/notices.h"
#include "broker/node/base/state.h"
#include "broker/server/base/thread.h"
#include "broker/server/base/timer.h"
#include "broker/tls/fetch.h"
#include "proto/base/quote.h"

#define URL_KEY "kvorum.telemetry.collector.url"

enum {
    POLL_MS = 200,
    PATIENCE_MS = 10000, /* for all attempts at one request */
    FIRST_PAUSE_MS = 250,
    RETRY_AFTER_S_MAX = 60,
    RESPONSE_BYTES_MAX = 64 << 10,
    LOG_INTERVAL_MS = 60000,
    HTTP_BAD_REQUEST = 400,
    HTTP_TOO_LARGE = 413,
};

struct srv_collector {
    struct node *node;
    const char *url;
    const char *truststore; /* may be NULL */
    struct kb_timer *timer;
    struct kb_log_rate log_rate;
    struct kb_log_rate rejection_rate; /* only the thread uses it */
    bool sending;
    pthread_t thread;
    /* The thread's until it has set done. */
    struct api_pushes pushes;
    size_t dropped;
    char *why;          /* of the last failure */
    bool unavailable;   /* the last failure was not about the content */
    uint64_t resume_ms; /* nothing is sent before this time */
    atomic_bool done;
    atomic_bool cancelled;
};

static uint64_t now_ms(void)
{
    return srv_now_us() / 1000;
}

/* As the OTLP specification says. 0: there was no response. */
static bool is_retryable(long status)
{
    return status == 0 || status == 429 || status == 502 || status == 503 || status == 504;
}

static void log_rejection(struct srv_collector *c, const struct kb_buf *response)
{
    struct api_otlp_rejection r = api_otlp_rejection(kb_view_of(response->data, response->size));
    uint64_t suppressed = 0;
    if ((r.points > 0 || r.message.size > 0) &&
        kb_log_rate_allow(&c->rejection_rate, now_ms(), LOG_INTERVAL_MS, &suppressed))
        kb_log_warn("server",
                    "event=telemetry_rejected rejected_points=%llu why=%s suppressed=%llu",
                    (unsigned long long)r.points,
                    KB_QUOTE_BYTES((const char *)r.message.data, r.message.size),
                    (unsigned long long)suppressed);
}

/* Returns NULL or the reason for a failure. This thread cannot use the loop's node_retry. */
static char *send_with_retries(struct srv_collector *c, struct kb_view body, long *ret_status)
{
    int64_t retry_after_s = 0;
    uint64_t deadline_ms = now_ms() + PATIENCE_MS;
    struct tls_fetch fetch = {.url = c->url,
                              .tls.truststore_location = c->truststore,
                              .protobuf = body,
                              .ret_status = ret_status,
                              .ret_retry_after_s = &retry_after_s,
                              .bytes_max = RESPONSE_BYTES_MAX,
                              .timeout_s = PATIENCE_MS / 1000,
                              .cancelled = &c->cancelled};
    for (int64_t pause_ms = FIRST_PAUSE_MS;; pause_ms *= 2) {
        struct kb_buf response = {0};
        char *why = tls_fetch(&fetch, &response);
        if (why == NULL)
            log_rejection(c, &response);
        kb_buf_release(&response);
        if (why == NULL || !is_retryable(*ret_status))
            return why;
        c->resume_ms = now_ms() + (uint64_t)MIN(MAX(retry_after_s, 0), RETRY_AFTER_S_MAX) * 1000;
        uint64_t retry_ms = MAX(c->resume_ms, now_ms() + (uint64_t)pause_ms);
        while (retry_ms < deadline_ms && now_ms() < retry_ms && !atomic_load(&c->cancelled))
            (void)poll(NULL, 0, POLL_MS / 4);
        if (retry_ms >= deadline_ms || atomic_load(&c->cancelled))
            return why;
        fetch.timeout_s = (unsigned)((deadline_ms - retry_ms + 999) / 1000);
        (void)kb_free(why);
    }
}

/* Returns false if the collector has not taken them. */
static bool post(struct srv_collector *c, struct kb_block *const *pushes, size_t count)
{
    struct kb_buf body = {0};
    long status = 0;
    for (size_t i = 0; i < count; i++)
        kb_buf_append(&body, pushes[i]->data, pushes[i]->size);
    char *why = send_with_retries(c, kb_view_of(body.data, body.size), &status);
    kb_buf_release(&body);
    if (why == NULL)
        return true;
    (void)kb_free(c->why);
    c->why = why;
    c->unavailable = status != HTTP_BAD_REQUEST && status != HTTP_TOO_LARGE;
    return false;
}

/* One client's invalid metrics must not cost the others theirs, so after such a refusal each push
 * is sent alone. */
static void *send_all(void *arg)
{
    struct srv_collector *c = arg;
    const struct api_pushes *p = &c->pushes;
    c->dropped = post(c, p->items, p->count) ? 0 : p->count;
    bool singly = c->dropped > 1;
    for (size_t i = 0; singly && i < p->count && !c->unavailable && !atomic_load(&c->cancelled);
         i++)
        c->dropped -= post(c, &p->items[i], 1);
    atomic_store(&c->done, true);
    return NULL;
}

static void finish(struct srv_collector *c)
{
    uint64_t suppressed = 0;
    (void)pthread_join(c->thread, NULL);
    if (c->dropped > 0 &&
        kb_log_rate_allow(&c->log_rate, node_now(c->node), LOG_INTERVAL_MS, &suppressed))
        kb_log_warn("server",
                    "event=telemetry_dropped pushes=%zu key=" URL_KEY " why=%s suppressed=%llu",
                    c->dropped, KB_QUOTE(c->why), (unsigned long long)suppressed);
    if (c->unavailable)
        (void)node_notice_set(c->node, "collector", NODE_NOTICE_WARNING,
                              "the metrics of clients are dropped. Check " URL_KEY ": %s.", c->why);
    else
        (void)node_notice_clear(c->node, "collector");
    api_telemetry_release(c->node, &c->pushes);
    c->why = kb_free(c->why);
    c->unavailable = false;
    c->sending = false;
}

static void on_timer(void *arg)
{
    struct srv_collector *c = arg;
    if (c->sending && atomic_exchange(&c->done, false))
        finish(c);
    if (!c->sending && c->pushes.count == 0 && now_ms() >= c->resume_ms)
        c->pushes = api_telemetry_take(c->node);
    if (!c->sending && c->pushes.count > 0)
        c->sending = srv_thread_start("kv-telemetry", send_all, c, &c->thread) == 0;
    kb_timer_arm(c->timer, POLL_MS);
}

struct srv_collector *srv_collector_new(struct node *node, const struct srv_config *config)
{
    const char *url = srv_config_text(config, URL_KEY);
    if (url == NULL || url[0] == '\0')
        return NULL;
    struct srv_collector *c = kb_new(struct srv_collector);
    c->node = node;
    c->url = url;
    c->truststore = srv_config_text(config, "kvorum.telemetry.truststore.location");
    c->timer = kb_timer_new(node->env, on_timer, c);
    api_telemetry_enable(node);
    kb_timer_arm(c->timer, POLL_MS);
    return c;
}

struct srv_collector *srv_collector_free(struct srv_collector *c)
{
    if (c == NULL)
        return NULL;
    atomic_store(&c->cancelled, true);
    if (c->sending)
        (void)pthread_join(c->thread, NULL);
    api_telemetry_release(c->node, &c->pushes);
    (void)kb_free(c->why);
    (void)kb_timer_free(c->timer);
    return kb_free(c);
}
