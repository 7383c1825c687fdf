#include "broker/node/base/scram_users.h"

#include <stdio.h>

#include "broker/node/base/notices.h"
#include "broker/node/base/state.h"
#include "coordinator/metadata/access/scram.h"

bool node_listener_lacks_users(const struct node *n, const struct node_sasl_listener *l)
{
    if (n->broker_epoch == 0)
        return false;
    for (enum ks_mechanism m = 0; m < KS_MECHANISMS; m++) {
        if (l->server.enabled[m] && !ks_is_scram(m))
            return false;
    }
    for (size_t i = 0; i < meta_scram_count(n->image); i++) {
        if (l->server.enabled[meta_scram_at(n->image, i)->mechanism])
            return false;
    }
    return true;
}

bool node_listener_serves_clients(const struct node *n, const char *listener)
{
    for (size_t i = 0; i < n->config.listeners_count; i++) {
        if (strcmp(n->config.listeners[i].name, listener) == 0)
            return !n->config.listeners[i].controller;
    }
    return false;
}

static void check_listener(struct node *n, const struct node_sasl_listener *l)
{
    char key[128];
    (void)snprintf(key, sizeof(key), "scram-users:%s", l->name);
    if (!node_listener_lacks_users(n, l)) {
        (void)node_notice_clear(n, key);
        return;
    }
    const char *mechanism = !l->server.enabled[KS_SCRAM_SHA_512]   ? "SCRAM-SHA-256"
                            : !l->server.enabled[KS_SCRAM_SHA_256] ? "SCRAM-SHA-512"
                                                                   : "SCRAM";
    /* Only a warning: scripts wait for a healthy cluster before they create its users. */
    if (node_notice_set(n, key, NODE_NOTICE_WARNING,
                        "nobody can log in on listener %s, because no %s user exists. %s.", l->name,
                        mechanism, NODE_FIRST_USER_REMEDY))
        kb_log_warn(
            "node",
            "event=no_scram_user node=%d listener=%s why=\"nobody can log in, because no %s "
            "user exists\" hint=\"%s\"",
            n->config.node_id, l->name, mechanism, NODE_FIRST_USER_REMEDY);
}

void node_check_scram_users(struct node *n)
{
    const struct node_sasl_listener *l = n->config.sasl != NULL ? n->config.sasl->listeners : NULL;
    for (; l != NULL; l = l->next) {
        if (node_listener_serves_clients(n, l->name))
            check_listener(n, l);
    }
}
