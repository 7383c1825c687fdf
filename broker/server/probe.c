#include "broker/server/probe.h"

#include <errno.h>
#include <event2/listener.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "broker/node/base/state.h"
#include "broker/node/node.h"
#include "broker/server/config/config.h"
#include "broker/server/config/config_text.h"

enum {
    REPORT_BYTES = 7 /* node id, state, in its ISRs, awaits signing keys */,
    REPORT_BYTES_MIN = 5 /* what every release sends */,
    BACKLOG = 16,
    TIMEOUT_S = 2
};

struct srv_probes {
    const struct node *node;
    struct evconnlistener *listeners[SRV_LISTENERS_MAX];
};

static socklen_t address_of(const char *host, uint16_t port, struct sockaddr_un *ret)
{
    if (srv_is_wildcard(host) || strcmp(host, "localhost") == 0)
        host = "127.0.0.1";
    *ret = (struct sockaddr_un){.sun_family = AF_UNIX};
    int size = snprintf(ret->sun_path + 1, sizeof(ret->sun_path) - 1, "kvorum/%.80s:%u", host,
                        port);
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)size);
}

static void on_accept(struct evconnlistener *listener, evutil_socket_t fd, struct sockaddr *peer,
                      int peer_size, void *arg)
{
    const struct srv_probes *p = arg;
    uint8_t report[REPORT_BYTES] = {[4] = (uint8_t)node_state(p->node),
                                    [5] = node_replicas_catching_up(p->node) == 0,
                                    [6] = node_awaits_signing_keys(p->node)};
    kb_put_be32(report, (uint32_t)p->node->config.node_id);
    (void)send(fd, report, sizeof(report), MSG_NOSIGNAL);
    (void)close(fd);
}

struct srv_probes *srv_probes_new(struct event_base *loop, const struct node *n)
{
    struct srv_probes *p = kb_new(struct srv_probes);
    p->node = n;
    for (size_t i = 0; i < n->config.listeners_count && i < SRV_LISTENERS_MAX; i++) {
        const struct node_listener_config *l = &n->config.listeners[i];
        struct sockaddr_un address;
        bool needed = l->controller ? n->config.listeners_count == 1
                                    : l->protocol != NODE_PLAINTEXT;
        if (!needed || l->port == 0)
            continue;
        socklen_t size = address_of(l->host, l->port, &address);
        p->listeners[i] = evconnlistener_new_bind(loop, on_accept, p,
                                                  LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC,
                                                  BACKLOG, (struct sockaddr *)&address, (int)size);
        if (p->listeners[i] == NULL)
            kb_log_warn("server", "event=health_socket_failed listener=%s why=\"%s\"", l->name,
                        strerror(errno));
    }
    return p;
}

struct srv_probes *srv_probes_free(struct srv_probes *p)
{
    for (size_t i = 0; p != NULL && i < SRV_LISTENERS_MAX; i++) {
        if (p->listeners[i] != NULL)
            evconnlistener_free(p->listeners[i]);
    }
    return kb_free(p);
}

const char *srv_probe_ask(const char *host, uint16_t port, int32_t *ret_node_id, bool *ret_in_sync,
                          bool *ret_awaits_keys)
{
    const struct timeval timeout = {.tv_sec = TIMEOUT_S};
    struct sockaddr_un address;
    socklen_t size = address_of(host, port, &address);
    uint8_t report[REPORT_BYTES] = {0};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return NULL;
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
    bool responded = connect(fd, (struct sockaddr *)&address, size) == 0 &&
                     recv(fd, report, sizeof(report), MSG_WAITALL) >= REPORT_BYTES_MIN;
    (void)close(fd);
    if (!responded)
        return NULL;
    *ret_node_id = (int32_t)kb_get_be32(report);
    *ret_in_sync = report[5] != 0;
    *ret_awaits_keys = report[6] != 0;
    return node_state_name((enum node_state)report[4]);
}
