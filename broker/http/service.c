/* Opens the listeners, and publishes the broker's state to them. It runs on the state thread. */
#include "broker/http/service.h"

#include <string.h>

#include "broker/http/listener/listener.h"
#include "broker/node/base/state.h"
#include "broker/node/node.h"
#include "broker/server/certificates.h"
#include "broker/server/env.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"

enum { PUBLISH_MS = 100 };

struct service {
    const struct srv_config *config;
    void *broker;
    struct srv_certificates *certificates;    /* borrowed */
    struct http_listener *console, *registry; /* NULL if off */
    struct kb_timer *timer;
    uint32_t replicas_catching_up; /* counted only when the metadata has changed */
    uint64_t counted_index;
};

/* Takes peers. */
static void publish_to(struct service *s, struct http_listener *l, enum srv_https_site which,
                       json_t *peers)
{
    const struct node *n = srv_service_node(s->broker);
    const char *out_of_sync = s->replicas_catching_up > 0 ? "catching up" : NULL;
    http_listener_publish(l, node_state(n),
                          node_awaits_signing_keys(n) ? "no signing keys" : out_of_sync,
                          srv_certificates_any_refused(s->certificates), peers);
    http_listener_set_stores(l, srv_certificates_https(s->certificates, which),
                             srv_certificates_query_trust(s->certificates));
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
        publish_to(s, s->console, SRV_HTTPS_CONSOLE, console_peers(n));
    if (s->registry != NULL)
        publish_to(s, s->registry, SRV_HTTPS_REGISTRY, json_array());
    kb_timer_arm(s->timer, PUBLISH_MS);
}

static void *service_open(struct kb_env *env, const struct srv_config *config, void *arg)
{
    struct service *s = kb_new(struct service);
    s->config = config;
    s->broker = srv_node_service.open(env, config, arg);
    if (s->broker == NULL)
        return kb_free(s);
    s->certificates = srv_env_certificates((struct srv_env *)env);
    s->timer = kb_timer_new(env, publish, s);
    return s;
}

static struct http_listener *open_site(struct service *s, const struct http_site *site,
                                       const struct srv_url *url, enum srv_https_site which,
                                       char **ret_why)
{
    char *why = url->tls ? srv_certificates_open_https(s->certificates, which) : NULL;
    if (why != NULL) {
        *ret_why = http_listener_failure(site, s->config, why);
        return kb_free(why);
    }
    return http_listener_open(site, url, s->config, srv_service_node(s->broker),
                              srv_certificates_https(s->certificates, which),
                              srv_certificates_query_trust(s->certificates), ret_why);
}

/* The listeners open first, so that probes get a response during a long recovery. */
static void service_start(void *service, srv_started_fn *started, void *arg)
{
    struct service *s = service;
    const struct srv_http_setting *http = &s->config->http;
    char *why = NULL;
    if (http->listener.port != 0)
        s->console = open_site(s, &http_console_site, &http->listener, SRV_HTTPS_CONSOLE, &why);
    if (http->registry.port != 0 && why == NULL)
        s->registry = open_site(s, &http_registry_site, &http->registry, SRV_HTTPS_REGISTRY, &why);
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
