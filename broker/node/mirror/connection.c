/* One connection to a source broker: opening it, one request at a time, and why it failed. */
#include <stdarg.h>
#include <stdio.h>

#include "broker/node/mirror/source_private.h"
#include "broker/node/peer/route.h"
#include "proto/kafka/call.h"

enum {
    CONNECT_TIMEOUT_MS = 5000,
    OPEN_TIMEOUT_MS = 10000,
    BACKOFF_MIN_MS = 50,
    BACKOFF_MAX_MS = 1000,
    REFUSED_BACKOFF_MAX_MS = 5000, /* each failed login is a line in the source's log */
    OPENING_FRAME_BYTES_MAX = 1 << 20,
    ARENA_BYTES_MIN = 4 << 20,
    ARENA_MEMORY_PARTS = 8,
    METADATA_VERSION_MIN = 4, /* the first that need not create topics */
};

static void ignore_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
}

static void ignore_open(struct kb_conn *conn, void *user)
{
}

static void ignore_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
}

void mirror_connection_close(struct mirror_connection *c)
{
    static const struct kb_conn_handler detached = {
        .on_open = ignore_open, .on_frame = ignore_frame, .on_close = ignore_close};
    if (c->conn != NULL && !c->source->node->freeing) {
        kb_conn_set_handler(c->conn, &detached, NULL);
        kb_conn_close(c->conn);
    }
    c->conn = NULL;
    c->state = MIRROR_CLOSED;
    c->step = NULL;
    c->renew_ms = 0;
    c->login = mirror_login_free(c->login);
    c->settings = mirror_settings_unref(c->settings);
}

void mirror_connection_fail(struct mirror_connection *c, enum mirror_result result,
                            const char *format, ...)
{
    char why[MIRROR_ERROR_BYTES];
    va_list args;
    bool was_ready = c->state == MIRROR_READY ||
                     (c->state == MIRROR_RENEWING && result == MIRROR_UNREACHABLE);
    char *address = kb_address_format(c->address.host, c->address.port);
    uint64_t backoff_max_ms = result == MIRROR_REFUSED ? REFUSED_BACKOFF_MAX_MS : BACKOFF_MAX_MS;
    va_start(args, format);
    (void)vsnprintf(why, sizeof(why), format, args);
    va_end(args);
    struct mirror_response *failure = mirror_failure(result, "%s: %s", address, why);
    (void)kb_free(address);
    mirror_connection_close(c);
    c->backoff_ms = c->backoff_ms == 0 ? BACKOFF_MIN_MS : 2 * c->backoff_ms;
    if (c->backoff_ms > backoff_max_ms)
        c->backoff_ms = backoff_max_ms;
    c->retry_ms = node_now(c->source->node) + c->backoff_ms;
    mirror_source_lost(c, was_ready, failure);
    (void)mirror_response_unref(failure);
}

int16_t mirror_connection_version(const struct mirror_connection *c, int16_t api_key, int16_t min,
                                  int16_t max)
{
    const struct kw_api *api = kw_api_find(api_key);
    KB_ASSERT(api != NULL);
    KB_ASSERT(api_key < MIRROR_API_KEYS);
    int version = c->versions[api_key].end - 1;
    if (version > api->version_max)
        version = api->version_max;
    if (max > 0 && version > max)
        version = max;
    bool common = version >= min && version >= api->version_min &&
                  version >= c->versions[api_key].min;
    return (int16_t)(common ? version : -1);
}

int mirror_connection_send(struct mirror_connection *c, int16_t api_key, int16_t version,
                           const void *request, mirror_step_fn *step)
{
    struct kb_chain frame = {0};
    KB_ASSERT(c->step == NULL);
    c->header =
        (struct kw_request_header){.api_key = api_key,
                                   .api_version = version,
                                   .correlation_id = c->header.correlation_id % INT32_MAX + 1,
                                   .client_id = kw_str_of(c->source->client_id)};
    int r = kw_call_write(&c->header, request, &frame);
    if (r == 0) {
        c->step = step;
        kb_conn_send(c->conn, &frame);
    }
    kb_chain_release(&frame);
    return r;
}

/* ---- opening ---- */

static uint32_t response_bytes_max(const struct node *n)
{
    uint64_t bytes = (uint64_t)n->config.request_bytes_max + MIRROR_RESPONSE_SLACK_BYTES;
    return bytes < INT32_MAX ? (uint32_t)bytes : INT32_MAX;
}

static void on_identity(struct mirror_connection *c, struct mirror_response *response)
{
    struct node *n = c->source->node;
    if (!mirror_metadata_take(c, response->message))
        return;
    kb_conn_set_limits(c->conn, response_bytes_max(n), &n->client_budget);
    c->state = MIRROR_READY;
}

/* Another cluster may have taken the address, so each connection asks before its first call. */
void mirror_connection_logged_in(struct mirror_connection *c)
{
    const struct kw_metadata_request no_topics = {0};
    c->login = mirror_login_free(c->login);
    if (c->state == MIRROR_RENEWING) {
        c->state = MIRROR_READY;
        return;
    }
    int16_t version = mirror_connection_version(c, KW_API_METADATA, METADATA_VERSION_MIN, 0);
    if (version < 0 ||
        mirror_connection_send(c, KW_API_METADATA, version, &no_topics, on_identity) < 0)
        mirror_connection_fail(c, MIRROR_UNSUPPORTED,
                               "it is not a broker of Kafka 2.8 or later. Name a broker's client "
                               "listener, not a controller's");
}

static void on_versions(struct mirror_connection *c, struct mirror_response *response)
{
    const struct kw_api_versions_response *m = response->message;
    if (m->error_code != KW_NONE) {
        mirror_connection_fail(c, MIRROR_UNSUPPORTED, "ApiVersions failed with %s",
                               kw_error_name(m->error_code));
        return;
    }
    memset(c->versions, 0, sizeof(c->versions));
    for (int32_t i = 0; i < m->api_keys_count; i++) {
        const struct kw_api_versions_response_api_key *k = &m->api_keys[i];
        if (k->api_key < 0 || k->api_key >= MIRROR_API_KEYS || k->max_version < 0 ||
            k->max_version == INT16_MAX)
            continue;
        c->versions[k->api_key].min = k->min_version;
        c->versions[k->api_key].end = (int16_t)(k->max_version + 1);
    }
    if (c->settings->wants_sasl)
        mirror_login_start(c);
    else
        mirror_connection_logged_in(c);
}

void mirror_connection_renew(struct mirror_connection *c)
{
    KB_ASSERT(c->state == MIRROR_READY);
    c->state = MIRROR_RENEWING;
    c->renew_ms = 0;
    c->deadline_ms = node_now(c->source->node) + OPEN_TIMEOUT_MS;
    mirror_login_start(c);
}

/* ---- events ---- */

static struct mirror_response *response_new(struct mirror_connection *c, struct kb_block *frame)
{
    struct node *n = c->source->node;
    struct mirror_response *r = kb_new(struct mirror_response);
    size_t limit = (size_t)(n->config.memory_max_bytes / ARENA_MEMORY_PARTS);
    *r = (struct mirror_response){
        .version = c->header.api_version, .frame = kb_block_ref(frame), .refs_ = 1};
    kb_arena_init(&r->arena_, limit > ARENA_BYTES_MIN ? limit : ARENA_BYTES_MIN);
    r->arena_.budget = &n->client_budget;
    return r;
}

static void on_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
    struct mirror_connection *c = user;
    mirror_step_fn *step = c->step;
    void *message = NULL;
    if (step == NULL) {
        mirror_connection_fail(c, MIRROR_BAD_RESPONSE, "it sent a response without a request");
        return;
    }
    struct mirror_response *response = response_new(c, frame);
    const char *api = kw_api_find(c->header.api_key)->name;
    int r = kw_call_read(&c->header, kb_view_of(frame->data, frame->size), &response->arena_,
                         &message);
    response->message = message;
    c->step = NULL;
    c->used_ms = node_now(c->source->node);
    mirror_source_wake(c->source);
    if (r == -KB_ENOMEM)
        mirror_connection_fail(
            c, MIRROR_BAD_RESPONSE,
            "its %s response needs too much memory. Raise kvorum.memory.max.bytes", api);
    else if (r < 0)
        mirror_connection_fail(c, MIRROR_BAD_RESPONSE,
                               "its %s response is corrupt. Check that it is a Kafka broker", api);
    else
        step(c, response);
    (void)mirror_response_unref(response);
}

/* Follows the source's remedy in a message. */
static const char *file_note(const struct mirror_connection *c)
{
    return c->source->path != NULL && c->settings->properties == NULL
               ? ". That file is missing or empty"
               : "";
}

static void fail_bad_frame(struct mirror_connection *c, uint32_t size)
{
    const char *protocol = kb_foreign_protocol(size);
    if (c->state == MIRROR_READY)
        mirror_connection_fail(c, MIRROR_BAD_RESPONSE,
                               "its response has %u bytes, and the limit is %u. If it has batches "
                               "of that size, raise socket.request.max.bytes here",
                               size, response_bytes_max(c->source->node));
    else if (protocol != NULL && strcmp(protocol, "TLS") == 0)
        mirror_connection_fail(c, MIRROR_REFUSED,
                               "it requires TLS. Set security.protocol to SSL or SASL_SSL in %s%s",
                               c->source->remedy, file_note(c));
    else
        mirror_connection_fail(c, MIRROR_BAD_RESPONSE,
                               "it does not speak Kafka's protocol. Check the port");
}

/* A broker closes without a word on a client that lacks TLS, a certificate or a login. */
static void fail_closed(struct mirror_connection *c)
{
    if (c->state != MIRROR_OPENING)
        mirror_connection_fail(c, MIRROR_UNREACHABLE, "it closed the connection");
    else if (c->header.api_key == KW_API_METADATA && !c->settings->wants_sasl)
        mirror_connection_fail(c, MIRROR_UNREACHABLE,
                               "it closed the connection. If it requires a SASL login, set "
                               "security.protocol, sasl.mechanism and sasl.jaas.config in %s%s",
                               c->source->remedy, file_note(c));
    else
        mirror_connection_fail(
            c, MIRROR_UNREACHABLE, "it closed the connection. If it requires %s in %s%s",
            c->settings->wants_tls ? "a client certificate, check ssl.keystore.location"
                                   : "TLS, set security.protocol",
            c->source->remedy, file_note(c));
}

static bool is_bootstrap(const struct mirror_connection *c)
{
    for (size_t i = 0; i < c->source->addresses_count; i++) {
        if (mirror_address_equal(&c->source->addresses[i], &c->address))
            return true;
    }
    return false;
}

static void on_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    struct mirror_connection *c = user;
    const char *failure = kb_conn_failure(conn);
    uint32_t size = 0;
    c->conn = NULL;
    if (reason == KB_CLOSE_BAD_FRAME) {
        (void)kb_conn_partial_frame(conn, &size);
        fail_bad_frame(c, size);
    } else if (reason == KB_CLOSE_HANDSHAKE) {
        mirror_connection_fail(c, MIRROR_REFUSED,
                               "the TLS handshake failed: %s. Check security.protocol and the "
                               "ssl.* settings in %s",
                               failure != NULL ? failure : "no reason is known", c->source->remedy);
    } else if (reason == KB_CLOSE_PEER || reason == KB_CLOSE_ERROR) {
        fail_closed(c);
    } else {
        mirror_connection_fail(c, MIRROR_UNREACHABLE, "%s. %s", node_close_reason_text(reason),
                               is_bootstrap(c)
                                   ? "Check that the source runs and that every broker can reach it"
                                   : "The source advertises this address. Check that its broker "
                                     "runs, and its advertised.listeners");
    }
}

void mirror_connection_open(struct mirror_connection *c)
{
    static const struct kb_conn_handler handler = {
        .on_open = ignore_open, .on_frame = on_frame, .on_close = on_close};
    struct node *n = c->source->node;
    const struct kb_conn_options options = {.frame_bytes_max = OPENING_FRAME_BYTES_MAX,
                                            .send_high_bytes = UINT32_MAX,
                                            .tls = c->source->settings->tls};
    struct kw_api_versions_request request;
    KB_ASSERT(c->state == MIRROR_CLOSED);
    KB_ASSERT(c->source->settings->error == NULL);
    KB_ASSERT(c->source->settings->wants_tls == (options.tls != NULL));
    c->state = MIRROR_OPENING;
    c->settings = mirror_settings_ref(c->source->settings);
    c->used_ms = node_now(n);
    c->deadline_ms = c->used_ms + OPEN_TIMEOUT_MS;
    c->conn = kb_env_connect(n->env, c->address.host, c->address.port, CONNECT_TIMEOUT_MS, &options,
                             &handler, c);
    kw_api_versions_request_init(&request);
    int r = mirror_connection_send(c, KW_API_API_VERSIONS, 0, &request, on_versions);
    KB_ASSERT(r == 0);
}
