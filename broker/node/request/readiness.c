/* Both the moment and the manner of the refusal matter to clients:
 *
 * - kafkajs gives up for good if a connection ends inside the SASL exchange. It tries another
 *   bootstrap address only after a reset, and only while it connects. It ends the exchange itself
 *   if its other connection to this broker ends, or if the broker leaves the metadata.
 * - librdkafka reports an authentication error if a connection ends after ApiVersions. */
#include "broker/node/request/readiness.h"

#include "broker/node/peer/liveness.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/request/session_private.h"
#include "broker/node/request/workarounds.h"

#define NOT_JOINED "this broker has not joined the cluster yet"

/* A stop waits this long for the logins that are under way. A busy Node.js process with many
 * clients needs seconds for SCRAM. The rest of Docker's 10 s is for the stop itself. */
enum { FINISH_MS = 5000 };

struct obstacle {
    const char *why; /* NULL if nothing is in the way */
    uint64_t wait_ms;
};

/* What keeps the broker from responding to ApiVersions. The client's SASL mechanism is not known
 * yet, so only an unfinished start of the broker counts. */
static struct obstacle before_api_versions(const struct node_request *rq)
{
    const struct node_session *s = rq->client->session;
    const int16_t version = rq->header.api_version;
    bool has_scram = s != NULL && (s->settings->server.enabled[KS_SCRAM_SHA_256] ||
                                   s->settings->server.enabled[KS_SCRAM_SHA_512]);
    bool waits = !node_image_is(rq->node, NODE_IMAGE_JOINED) &&
                 (has_scram || kw_client_needs(kw_client_of_api_versions(version), version,
                                               KW_WORKAROUND_RESET_BEFORE_JOINING));
    return (struct obstacle){waits ? NOT_JOINED : NULL, NODE_HOLD_MS};
}

/* What keeps the broker from checking a token. An empty key set from the identity provider is a
 * valid answer, so only a failed or unfinished load of the keys is an obstacle. */
static struct obstacle before_token(struct node_sasl_listener *l, uint64_t asked_ms)
{
    if (l->keys_url == NULL || !ks_jwks_is_empty(l->server.tokens.keys) ||
        (l->keys_checked_ms != 0 && !l->keys_unavailable))
        return (struct obstacle){0};
    if (l->keys_wanted_ms < asked_ms)
        l->keys_wanted_ms = asked_ms;
    return (struct obstacle){"this broker has not loaded the signing keys yet",
                             l->keys_checked_ms > asked_ms ? 0 : NODE_KEYS_WAIT_MS};
}

static struct obstacle before_handshake(struct node_request *rq, uint64_t asked_ms)
{
    const struct node_session *s = rq->client->session;
    struct kw_sasl_handshake_request req;
    struct kw_reader rd;
    kw_reader_init(&rd, rq->body.data, rq->body.size);
    if (s == NULL || node_session_has_user(s) ||
        kw_sasl_handshake_request_read(&rd, rq->header.api_version, &rq->arena, &req) < 0)
        return (struct obstacle){0};
    enum ks_mechanism mechanism = ks_mechanism_find(kw_str_view(req.mechanism));
    if (mechanism == KS_MECHANISMS || !s->settings->server.enabled[mechanism])
        return (struct obstacle){0};
    if (mechanism == KS_OAUTHBEARER)
        return before_token(s->settings, asked_ms);
    bool waits = ks_is_scram(mechanism) && !node_credentials_are_current(rq->node);
    return (struct obstacle){waits ? "this broker has not loaded the cluster's users yet" : NULL,
                             NODE_HOLD_MS};
}

static bool is_logging_in(const struct node_session *s)
{
    return s != NULL && (s->login != NULL || (s->has_versions && !node_session_has_user(s)));
}

static bool begins_login(const struct node_request *rq)
{
    const struct node_session *s = rq->client->session;
    return s != NULL && !is_logging_in(s) &&
           (rq->header.api_key == KW_API_SASL_HANDSHAKE || !node_session_has_user(s));
}

void node_logins_tick(struct node *n)
{
    struct node_client_table *t = n->clients;
    void (*finished)(struct node *) = t->logins.finished;
    const struct node_client *c = NULL;
    if (finished == NULL)
        return;
    TAILQ_FOREACH(c, &t->clients, entries)
    {
        if (!c->closing && is_logging_in(c->session) && node_now(n) < t->logins.until_ms)
            return;
    }
    t->logins.finished = NULL;
    finished(n);
}

void node_logins_finish(struct node *n, uint64_t timeout_ms, void (*finished)(struct node *))
{
    struct node_client_table *t = n->clients;
    t->logins.refused = true;
    t->logins.finished = finished;
    t->logins.until_ms = node_now(n) + (timeout_ms < FINISH_MS ? timeout_ms : FINISH_MS);
    node_logins_tick(n);
}

static struct obstacle obstacle_of(struct node_request *rq, uint64_t asked_ms)
{
    const struct node_client_table *t = rq->node->clients;
    /* During a stop, the reset is delayed, because the same client may be logging in on another
     * connection. */
    if (t->logins.refused && begins_login(rq))
        return (struct obstacle){"this broker is stopping",
                                 t->logins.finished != NULL ? 2 * FINISH_MS : 0};
    return rq->header.api_key == KW_API_API_VERSIONS ? before_api_versions(rq)
                                                     : before_handshake(rq, asked_ms);
}

bool node_request_awaits_readiness(struct node_request *rq)
{
    struct node *n = rq->node;
    const int16_t key = rq->header.api_key;
    /* Kvorum's own clients are exempt: they retry after any disconnect, and session.c limits their
     * early logins. */
    if ((key != KW_API_API_VERSIONS && key != KW_API_SASL_HANDSHAKE) || rq->client == NULL ||
        node_request_is_to_controller(rq) || node_request_is_from_own_client(rq))
        return false;
    const uint64_t asked_ms = rq->received_us / 1000;
    const struct obstacle o = obstacle_of(rq, asked_ms);
    if (o.why == NULL && key == KW_API_API_VERSIONS && rq->client->session != NULL)
        rq->client->session->has_versions = true;
    if (o.why == NULL)
        return false;
    if (node_now(n) < asked_ms + o.wait_ms && !n->freeing && n->state != NODE_STOPPING) {
        node_request_postpone(rq, node_now(n) + NODE_TICK_MS);
        return true;
    }
    kb_log_rate_warn(&n->clients->rate, node_now(n), "client", "event=sent_away host=%s why=\"%s\"",
                     rq->client_host, o.why);
    rq->client->resets = true;
    node_pipeline_finish(rq, NULL, true);
    return true;
}
