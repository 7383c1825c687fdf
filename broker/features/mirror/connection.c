/* One connection to a source broker: opening it, one request at a time, and why it failed. */
#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>

#include "broker/features/mirror/source_private.h"
#include "broker/node/peer/route.h"
#include "proto/kafka/call.h"

enum {
    CONNECT_TIMEOUT_MS = 5000,
    OPEN_TIMEOUT_MS = 10000,
    RENEW_MIN_MS = 1100, /* Kafka allows one re-authentication per second */
    MECHANISMS_SHOWN_MAX = 8,
    OPENING_FRAME_BYTES_MAX = 1 << 20,
    ARENA_BYTES_MIN = 4 << 20,
    ARENA_MEMORY_PARTS = 8,
    METADATA_VERSION_MIN = 4, /* the first that need not create topics */
};

static const struct node_retry_policy after_failure = {.pause_ms = 50, .pause_ms_max = 1000};
/* Each failed login is a line in the source's log. */
static const struct node_retry_policy after_refusal = {.pause_ms = 50, .pause_ms_max = 5000};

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
    kcl_handshake_stop(&c->handshake);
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
    va_start(args, format);
    (void)vsnprintf(why, sizeof(why), format, args);
    va_end(args);
    char *text = kb_asprintf("%s: %s", address, why);
    if (strstr(why, c->source->remedy) != NULL) /* the message sends the operator to the file */
        text = kcl_settings_add_ignored(&c->source->settings->client, text);
    struct mirror_response *failure = mirror_failure(result, "%s", text);
    (void)kb_free(text);
    (void)kb_free(address);
    mirror_connection_close(c);
    (void)node_retry_pause(c->source->node, &c->retry,
                           result == MIRROR_REFUSED ? &after_refusal : &after_failure);
    mirror_source_lost(c, was_ready, failure);
    (void)mirror_response_unref(failure);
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
        c->arrived_bytes = 0;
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

static bool is_connected(const struct mirror_source *s)
{
    const struct mirror_connection *c = NULL;
    TAILQ_FOREACH(c, &s->connections, entries)
    {
        if (c->state == MIRROR_READY || c->state == MIRROR_RENEWING)
            break;
    }
    return c != NULL;
}

static void on_identity(struct mirror_connection *c, struct mirror_response *response)
{
    struct node *n = c->source->node;
    if (!mirror_metadata_take(c, response->message))
        return;
    kb_conn_set_limits(c->conn, response_bytes_max(n), &n->flow.requests);
    c->source->session += !is_connected(c->source);
    c->state = MIRROR_READY;
}

/* Another cluster may have taken the address, so each connection asks before its first call. */
static bool ask_identity(struct mirror_connection *c)
{
    const struct kw_metadata_request no_topics = {0};
    int16_t version = kcl_handshake_version(&c->handshake, KW_API_METADATA, METADATA_VERSION_MIN,
                                            0);
    return version >= 0 &&
           mirror_connection_send(c, KW_API_METADATA, version, &no_topics, on_identity) == 0;
}

static void fail_login(struct mirror_connection *c, enum kcl_step step)
{
    const struct kcl_handshake *h = &c->handshake;
    const char *mechanism = ks_mechanism_name(h->client.mechanism);
    const char *remedy = c->source->remedy;
    if (step == KCL_NO_SASL) {
        mirror_connection_fail(c, MIRROR_REFUSED,
                               "this listener has no SASL (%s). Use another port, or change "
                               "security.protocol in %s",
                               kw_error_name(h->error), remedy);
    } else if (step == KCL_REFUSED) {
        /* The source's own message is left out, because it may repeat what was sent. */
        mirror_connection_fail(c, MIRROR_REFUSED,
                               "it refused the %s login (%s). Check the credentials in %s",
                               mechanism, kw_error_name(h->error), remedy);
    } else if (step == KCL_FAILED) {
        mirror_connection_fail(c, MIRROR_REFUSED,
                               "the %s login failed: %s. Check the credentials in %s", mechanism,
                               h->client.why, remedy);
    } else {
        struct kb_buf list = {0};
        KB_ASSERT(step == KCL_WRONG_MECHANISM); /* the settings name one, and not GSSAPI */
        kb_buf_printf(&list, "%s", h->offered->mechanisms_count > 0 ? "" : "none");
        for (int32_t i = 0; i < h->offered->mechanisms_count && i < MECHANISMS_SHOWN_MAX; i++)
            kb_buf_printf(&list, "%s%.*s", i > 0 ? ", " : "",
                          MIRROR_TEXT(h->offered->mechanisms[i]));
        mirror_connection_fail(
            c, MIRROR_REFUSED,
            "it does not accept %s. Set sasl.mechanism in %s to one of its own: %s", mechanism,
            remedy, (const char *)list.data);
        kb_buf_release(&list);
    }
}

static void on_handshake(struct mirror_connection *c, struct mirror_response *response);

static void act(struct mirror_connection *c, enum kcl_step step)
{
    const struct kcl_handshake *h = &c->handshake;
    if (step == KCL_SEND) {
        int r = mirror_connection_send(c, h->api_key, h->version, &h->request, on_handshake);
        KB_ASSERT(r == 0);
    } else if (step == KCL_READY && c->state == MIRROR_RENEWING) {
        c->state = MIRROR_READY;
    } else if (step == KCL_NO_VERSIONS) {
        mirror_connection_fail(c, MIRROR_UNSUPPORTED, "ApiVersions failed with %s",
                               kw_error_name(h->error));
    } else if (step != KCL_READY && step != KCL_CONTROLLER) {
        fail_login(c, step);
    } else if (step == KCL_CONTROLLER || !ask_identity(c)) {
        mirror_connection_fail(c, MIRROR_UNSUPPORTED,
                               "it is not a broker of Kafka 2.8 or later. Name a broker's client "
                               "listener, not a controller's");
    }
}

static void on_handshake(struct mirror_connection *c, struct mirror_response *response)
{
    act(c, kcl_handshake_take(&c->handshake, response->message, node_now(c->source->node)));
}

static void start_handshake(struct mirror_connection *c)
{
    struct node *n = c->source->node;
    struct kcl_options o = {.settings = &c->settings->client,
                            .skips_versions = c->state == MIRROR_RENEWING,
                            .renew_ms_min = RENEW_MIN_MS};
    if (kcl_settings_have_sasl(o.settings))
        kb_env_random(n->env, o.random, sizeof(o.random));
    c->deadline_ms = node_now(n) + OPEN_TIMEOUT_MS;
    act(c, kcl_handshake_start(&c->handshake, &o));
}

void mirror_connection_renew(struct mirror_connection *c)
{
    KB_ASSERT(c->state == MIRROR_READY);
    c->state = MIRROR_RENEWING;
    start_handshake(c);
}

/* ---- events ---- */

static struct mirror_response *response_new(struct mirror_connection *c, struct kb_block *frame)
{
    struct node *n = c->source->node;
    struct mirror_response *r = kb_new(struct mirror_response);
    size_t limit = (size_t)(n->config.memory_max_bytes / ARENA_MEMORY_PARTS);
    *r = (struct mirror_response){.connection_id = c->id,
                                  .version = c->header.api_version,
                                  .frame = kb_block_ref(frame),
                                  .refs_ = 1};
    kb_arena_init(&r->arena_, limit > ARENA_BYTES_MIN ? limit : ARENA_BYTES_MIN);
    r->arena_.budget = &n->flow.requests;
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
    return c->source->path != NULL && json_object_size(c->settings->client.properties) == 0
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
    else if (c->header.api_key == KW_API_METADATA && !kcl_settings_have_sasl(&c->settings->client))
        mirror_connection_fail(c, MIRROR_UNREACHABLE,
                               "it closed the connection. If it requires a SASL login, set "
                               "security.protocol, sasl.mechanism and sasl.jaas.config in %s%s",
                               c->source->remedy, file_note(c));
    else
        mirror_connection_fail(c, MIRROR_UNREACHABLE,
                               "it closed the connection. If it requires %s in %s%s",
                               kcl_settings_have_tls(&c->settings->client)
                                   ? "a client certificate, check ssl.keystore.location"
                                   : "TLS, set security.protocol",
                               c->source->remedy, file_note(c));
}

static bool is_bootstrap(const struct mirror_connection *c)
{
    return mirror_addresses_have(c->source->addresses, c->source->bootstrap_count, &c->address);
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
    KB_ASSERT(c->state == MIRROR_CLOSED);
    KB_ASSERT(c->source->settings->error == NULL);
    KB_ASSERT(kcl_settings_have_tls(&c->source->settings->client) == (options.tls != NULL));
    c->state = MIRROR_OPENING;
    c->id = ++c->source->opened_count;
    c->settings = mirror_settings_ref(c->source->settings);
    c->used_ms = node_now(n);
    c->conn = kb_env_connect(n->env, c->address.host, c->address.port, CONNECT_TIMEOUT_MS, &options,
                             &handler, c);
    start_handshake(c);
}
