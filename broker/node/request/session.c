/* What a connection on a SASL listener may do before, during and after its login. */
#include <uthash.h>

#include "broker/node/request/session_private.h"
#include "coordinator/metadata/access/scram.h"
#include "proto/base/quote.h"

enum {
    EARLY_REQUESTS_MAX = 4, /* a client may repeat ApiVersions with a lower version */
    LOGIN_MEMORY_PARTS = 16,
};

struct node_address {
    char host[sizeof(((struct node_client *)NULL)->host)];
    uint32_t logins;
    UT_hash_handle hh;
};

/* NULL at the limit. */
static struct node_address *address_enter(struct node_client *c)
{
    struct node_client_table *t = c->node->clients;
    struct node_address *a = NULL;
    HASH_FIND_STR(t->addresses, c->host, a);
    if (a == NULL) {
        a = kb_new(struct node_address);
        memcpy(a->host, c->host, sizeof(a->host));
        HASH_ADD_STR(t->addresses, host, a);
    } else if (a->logins >= c->node->config.sasl->logins_per_address_max) {
        node_limit_hit(c->node, NODE_LIMIT_LOGINS, a->logins, c->host);
        return NULL;
    }
    a->logins++;
    return a;
}

static void address_leave(struct node_client *c)
{
    struct node_address *a = c->session->address;
    c->session->address = NULL;
    if (a != NULL && --a->logins == 0) {
        HASH_DEL(c->node->clients->addresses, a);
        (void)kb_free(a);
    }
}

void node_session_log_failure(const struct node_client *c, const char *why)
{
    const struct node_login *l = c->session->login;
    uint64_t suppressed = 0;
    c->node->counters.failed_logins++;
    if (!kb_log_burst_allow(&c->node->clients->failed_logins, node_now(c->node), &suppressed))
        return;
    char *details = l != NULL && l->kerberos != NULL
                        ? kb_asprintf(" kerberos_principal=%s cause=%s",
                                      KB_QUOTE(l->kerberos->principal),
                                      KB_QUOTE(l->kerberos->cause))
                        : NULL;
    kb_log_warn("audit",
                "event=login_failed user=%s host=%s listener=%s mechanism=%s why=\"%s\" "
                "suppressed=%llu%s",
                KB_QUOTE(l != NULL ? l->exchange.user : ""), KB_QUOTE(c->host),
                c->listener->config->name,
                l != NULL ? ks_mechanism_name(l->exchange.mechanism) : "none", why,
                (unsigned long long)suppressed, details != NULL ? details : "");
    (void)kb_free(details);
}

/* Rules may give many principals one name, and all other audit lines have only that name. */
static void log_kerberos_login(const struct node_client *c, const struct ks_gssapi_login *l)
{
    uint64_t suppressed = 0;
    if (!kb_log_burst_allow(&c->node->clients->kerberos_logins, node_now(c->node), &suppressed))
        return;
    kb_log_info(
        "audit",
        "event=kerberos_login user=%s host=%s listener=%s kerberos_principal=%s suppressed=%llu",
        KB_QUOTE(l->user), KB_QUOTE(c->host), c->listener->config->name, KB_QUOTE(l->principal),
        (unsigned long long)suppressed);
}

static void on_deadline(void *arg)
{
    struct node_client *c = arg;
    if (!c->closing)
        node_session_log_failure(c, "The login took longer than kvorum.sasl.login.timeout.ms");
    kb_conn_close(c->conn);
}

void node_session_await_client(struct node_client *c)
{
    struct node_session *s = c->session;
    if (s->deadline == NULL || kb_timer_armed(s->deadline))
        return;
    const uint64_t timeout_ms = c->node->config.sasl->login_timeout_ms;
    s->awaited_ms = node_now(c->node);
    kb_timer_arm(s->deadline, s->used_ms < timeout_ms ? timeout_ms - s->used_ms : 0);
}

/* Stops the login's timeout, because the time that a step waits in the broker must not count
 * against the client. */
static void pause_deadline(struct node_client *c)
{
    struct node_session *s = c->session;
    if (s->deadline == NULL || !kb_timer_armed(s->deadline))
        return;
    s->used_ms += node_now(c->node) - s->awaited_ms;
    kb_timer_cancel(s->deadline);
}

/* Unauthenticated connections have their own memory budget, which keeps them from delaying the
 * requests of users. */
static void limit_frames(struct node_client *c, uint32_t bytes_max)
{
    struct kb_budget *budget = &c->node->clients->login_budget;
    budget->limit_bytes = (size_t)(c->node->config.memory_max_bytes / LOGIN_MEMORY_PARTS);
    kb_conn_set_limits(c->conn, bytes_max, budget);
}

bool node_session_open(struct node_client *c)
{
    const struct node_sasl *sasl = c->node->config.sasl;
    if (!node_protocol_has_sasl(c->listener->config->protocol))
        return true;
    struct node_sasl_listener *settings = sasl != NULL ? sasl->listeners : NULL;
    while (settings != NULL && strcmp(settings->name, c->listener->config->name) != 0)
        settings = settings->next;
    struct node_address *address = settings != NULL ? address_enter(c) : NULL;
    if (address == NULL)
        return false;
    c->session = kb_new(struct node_session);
    c->session->settings = settings;
    c->session->address = address;
    c->session->deadline = kb_timer_new(c->node->env, on_deadline, c);
    node_session_await_client(c);
    limit_frames(c, NODE_LOGIN_FRAME_BYTES);
    return true;
}

static struct node_login *login_free(struct node_login *l)
{
    if (l == NULL)
        return NULL;
    ks_exchange_release(&l->exchange);
    (void)ks_gssapi_login_free(l->kerberos);
    kb_buf_release(&l->nonce);
    return kb_free(l);
}

void node_session_close(struct node_client *c)
{
    if (c->session == NULL)
        return;
    address_leave(c);
    (void)login_free(c->session->login);
    (void)kb_timer_free(c->session->deadline);
    c->session = kb_free(c->session);
}

struct node_login *node_session_begin_login(struct node_client *c, enum ks_mechanism mechanism)
{
    struct node_session *s = c->session;
    KB_ASSERT(s->login == NULL);
    s->login = kb_new(struct node_login);
    s->login->exchange.server = &s->settings->server;
    s->login->exchange.mechanism = mechanism;
    if (mechanism == KS_GSSAPI)
        s->login->kerberos = s->settings->kerberos->begin(s->settings->kerberos);
    uint32_t bytes_max = mechanism == KS_OAUTHBEARER || mechanism == KS_GSSAPI
                             ? s->settings->token_bytes_max
                             : NODE_LOGIN_FRAME_BYTES;
    /* A re-authentication has no deadline, because Java consumers only advance it in poll(). */
    if (node_session_has_user(s))
        kb_conn_set_limits(c->conn, bytes_max, &c->node->flow.requests);
    else
        limit_frames(c, bytes_max);
    return s->login;
}

void node_session_end_login(struct node_client *c, uint64_t lifetime_ms)
{
    struct node_session *s = c->session;
    if (s->login->kerberos != NULL)
        log_kerberos_login(c, s->login->kerberos);
    node_client_set_user(c, s->login->exchange.user, s->login->exchange.roles);
    s->mechanism = s->login->exchange.mechanism;
    s->settings->had_token |= s->mechanism == KS_OAUTHBEARER;
    s->settings->had_role |= s->login->exchange.roles != NULL;
    s->status_only = s->login->early;
    s->expires_ms = lifetime_ms > 0 ? node_now(c->node) + lifetime_ms : 0;
    s->login = login_free(s->login);
    s->deadline = kb_timer_free(s->deadline);
    address_leave(c);
    kb_conn_set_limits(c->conn, c->node->config.request_bytes_max, &c->node->flow.requests);
}

bool node_credentials_are_current(const struct node *n)
{
    return n->broker_epoch != 0 &&
           (n->config.sasl->initial_count == 0 || meta_scram_ever_used(n->image));
}

const char *node_session_admit(struct node_client *c, struct node_request *rq)
{
    struct node_session *s = c->session;
    pause_deadline(c);
    if (s->login != NULL && s->login->bare) {
        rq->header = (struct kw_request_header){.api_key = KW_API_SASL_AUTHENTICATE};
        rq->body = kb_view_of(rq->frame->data, rq->frame->size);
    }
    int16_t key = rq->header.api_key;
    if (s->login != NULL && key == KW_API_SASL_AUTHENTICATE)
        return NULL;
    if (s->login != NULL) {
        /* The handlers that run without a login respond with ILLEGAL_SASL_STATE. */
        if (key != KW_API_API_VERSIONS && key != KW_API_SASL_HANDSHAKE)
            return "the SASL exchange is not finished";
        node_session_log_failure(c, "The client sent another request during the SASL exchange");
        c->send_away = true;
        return NULL;
    }
    if (key == KW_API_SASL_HANDSHAKE)
        return NULL;
    if (!node_session_has_user(s))
        return key == KW_API_API_VERSIONS && s->early_requests++ < EARLY_REQUESTS_MAX
                   ? NULL
                   : "this listener requires a SASL login; check the client's security.protocol";
    if (s->expires_ms != 0 && node_now(c->node) >= s->expires_ms)
        return "the SASL session has expired";
    /* The credential may have been revoked, but operators need the status without a quorum. */
    if (s->status_only && (key != KW_API_KVORUM_STATUS || node_credentials_are_current(c->node)))
        return "the client logged in before this broker had loaded the cluster's users, and must "
               "log in again";
    return NULL;
}
