/* Opens the listeners, and publishes the broker's state to them. It runs on the state thread. */
#include "broker/http/service.h"

#include <string.h>

#include "broker/http/listener/listener.h"
#include "broker/node/base/expiries.h"
#include "broker/node/base/state.h"
#include "broker/node/node.h"
#include "broker/server/certificates.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"

enum { PUBLISH_MS = 100 };

struct service {
    const struct srv_config *config;
    void *broker;
    struct http_listener *console, *registry; /* NULL if off */
    struct kb_timer *timer;
    uint32_t replicas_catching_up; /* counted only when the metadata has changed */
    uint64_t counted_index;
};

/* Takes peers. */
static void publish_to(struct service *s, struct http_listener *l, const char *name, json_t *peers)
{
    struct node *n = srv_service_node(s->broker);
    char *refusal = NULL;
    http_listener_publish(l, node_state(n), s->replicas_catching_up, peers);
    if (http_listener_refusal(l, &refusal))
        srv_certificates_report_refusal(n, name, refusal);
    (void)kb_free(refusal);
    node_expiry_set(n, n->config.node_id, name, http_listener_expiry_ms(l));
}

static json_t *console_peers(struct node *n)
{
    json_t *peers = json_array();
    const char *text = NULL;
    size_t cursor = 0;
    int32_t id = 0;
    while ((text = node_next_console_url(n, &cursor, &id)) != NULL) {
        struct srv_url url;
        if (strstr(text, "://") != NULL && srv_url_parse(text, strlen(text), &url))
            (void)json_array_append_new(peers, json_pack("{s:i, s:s}", "node_id", id, "url", text));
    }
    return peers;
}

static void publish(void *arg)
{
    struct service *s = arg;
    struct node *n = srv_service_node(s->broker);
    uint64_t index = n->image != NULL ? meta_image_last_index(n->image) : 0;
    if (index != s->counted_index)
        s->replicas_catching_up = node_replicas_catching_up(n);
    s->counted_index = index;
    if (s->console != NULL)
        publish_to(s, s->console, "HTTP", console_peers(n));
    if (s->registry != NULL)
        publish_to(s, s->registry, "REGISTRY", json_array());
    kb_timer_arm(s->timer, PUBLISH_MS);
}

static void *service_open(struct kb_env *env, const struct srv_config *config, void *arg)
{
    struct service *s = kb_new(struct service);
    s->config = config;
    s->broker = srv_node_service.open(env, config, arg);
    if (s->broker == NULL)
        return kb_free(s);
    s->timer = kb_timer_new(env, publish, s);
    return s;
}

/* The listeners open first, so that probes get a response during a long recovery. */
static void service_start(void *service, srv_started_fn *started, void *arg)
{
    struct service *s = service;
    const struct srv_http_setting *http = &s->config->http;
    struct node *n = srv_service_node(s->broker);
    char *why = NULL;
    if (http->listener.port != 0)
        s->console = http_listener_open(&http_console_site, &http->listener, s->config, n, &why);
    if (http->registry.port != 0 && why == NULL)
        s->registry = http_listener_open(&http_registry_site, &http->registry, s->config, n, &why);
    if (why != NULL) {
        started(arg, -KB_EINVAL, why);
        (void)kb_free(why);
        return;
    }
    if (s->console != NULL) {
        char *url = srv_url_format(&http->urls[0]);
        kb_log_info("http", "event=http_listening url=%s client_listener=%s", url,
                    http->client->name);
        (void)kb_free(url);
    }
    if (s->registry != NULL) {
        char *url = srv_url_format(&http->registry);
        kb_log_info("http", "event=registry_listening url=%s client_listener=%s", url,
                    http->client->name);
        (void)kb_free(url);
    }
    if (http->client != NULL)
        kb_timer_arm(s->timer, PUBLISH_MS);
    srv_node_service.start(s->broker, started, arg);
}

static void service_stop(void *service, uint64_t timeout_ms, srv_stopped_fn *stopped, void *arg)
{
    struct service *s = service;
    srv_node_service.stop(s->broker, timeout_ms, stopped, arg);
}

static void service_close(void *service)
{
    struct service *s = service;
    (void)kb_timer_free(s->timer);
    (void)http_listener_close(s->console);
    (void)http_listener_close(s->registry);
    srv_node_service.close(s->broker);
    (void)kb_free(s);
}

const struct srv_service http_node_service = {
    .open = service_open,
    .start = service_start,
    .stop = service_stop,
    .close = service_close,
};
