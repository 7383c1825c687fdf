/* Both the moment and the manner of the refusal matter to clients:
 *
 * - kafkajs gives up for good if a connection ends inside the SASL exchange. It tries another
 *   bootstrap address only after a reset, and only while it connects.
 * - librdkafka reports an authentication error if a connection ends after ApiVersions. */
#include "broker/node/request/readiness.h"

#include "broker/node/peer/liveness.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/request/session_private.h"
#include "broker/node/request/workarounds.h"

#define NOT_JOINED "this broker has not joined the cluster yet"

struct obstacle {
    const char *why; /* NULL: there is none */
    uint64_t wait_ms;
};

/* The mechanism is not known yet, so only the start of the broker counts. */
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

/* An empty set from the provider is a decision. Only a failed or unfinished load is not. */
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

bool node_request_awaits_readiness(struct node_request *rq)
{
    struct node *n = rq->node;
    const int16_t key = rq->header.api_key;
    /* Kvorum's own clients retry after any disconnect, and session.c limits their early logins. */
    if ((key != KW_API_API_VERSIONS && key != KW_API_SASL_HANDSHAKE) || rq->client == NULL ||
        node_request_is_to_controller(rq) || node_request_is_from_own_client(rq))
        return false;
    const uint64_t asked_ms = rq->received_us / 1000;
    const struct obstacle o = key == KW_API_API_VERSIONS ? before_api_versions(rq)
                                                         : before_handshake(rq, asked_ms);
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
