#include "broker/api/telemetry.h"

#include "broker/api/internal.h"
#include "broker/api/otlp.h"
#include "broker/node/base/state.h"
#include "coordinator/common/holdings.h"
#include "coordinator/metadata/config/client_metrics.h"
#include "proto/base/crc32c.h"
#include "proto/base/siphash.h"
#include "proto/kafka/compress.h"

enum {
    QUEUE_PARTS = 64, /* of the memory limit */
    /* The whole queue is sent in one request, and collectors accept at most 20 MiB. */
    QUEUE_BYTES_MAX = 16 << 20,
    INSTANCE_PARTS = 128,
    INSTANCES_MAX = 16384, /* as in Kafka */
    INSTANCE_BYTES = 128,  /* with its place in the map */
    PUSH_OVERHEAD_BYTES = 128,
    READ_BYTES = 16 << 10,
};

/* Only the pace of a client is kept. Its subscription follows from its request, so a client that is
 * forgotten, or that comes from another broker, continues without an error. */
struct instance {
    uint64_t key;
    int32_t subscription_id;
    bool terminated;
    bool must_ask;     /* an error has sent it back to GetTelemetrySubscriptions */
    bool may_push;     /* the client has asked for its subscriptions since its last push */
    uint64_t asked_ms; /* 0 = never */
    uint64_t pushed_ms;
    TAILQ_ENTRY(instance) entries;
};

struct api_telemetry {
    uint64_t seed[2];
    struct kb_map instances;
    TAILQ_HEAD(, instance) by_use; /* least recent first */
    struct api_pushes waiting;
    struct coord_holdings applications; /* bytes of the waiting pushes */
    size_t queued_bytes;                /* including those that the process has taken */
};

/* The sender of a request. The strings are in its arena or belong to its connection. */
struct client {
    struct kb_uuid id;
    struct kw_str selectors[META_SELECTORS];
    struct meta_client_metrics metrics;
    int32_t subscription_id;
};

/* ---- the queue ---- */

void api_telemetry_enable(struct node *n)
{
    KB_ASSERT(!api_telemetry_is_enabled(n));
    struct api_telemetry *t = api_state(n)->telemetry = kb_new(struct api_telemetry);
    TAILQ_INIT(&t->by_use);
    kb_env_random(n->env, t->seed, sizeof(t->seed));
}

bool api_telemetry_is_enabled(const struct node *n)
{
    return n->api != NULL && n->api->telemetry != NULL;
}

static size_t queue_bytes_max(const struct node *n)
{
    uint64_t bytes = n->config.memory_max_bytes / QUEUE_PARTS;
    return bytes < QUEUE_BYTES_MAX ? (size_t)bytes : QUEUE_BYTES_MAX;
}

/* The other half is for the labels. */
static size_t push_bytes_max(const struct node *n)
{
    size_t half = queue_bytes_max(n) / 2;
    return n->config.telemetry_bytes_max < half ? n->config.telemetry_bytes_max : half;
}

/* The client is not told of a loss, because it would not send these metrics again. */
static void enqueue(struct node_request *rq, const struct kb_buf *push)
{
    struct node *n = rq->node;
    struct api_telemetry *t = n->api->telemetry;
    size_t bytes = push->size + PUSH_OVERHEAD_BYTES;
    struct node_sender sender = node_request_sender(rq, kw_str_null());
    uint32_t application = node_sender_application(&sender);
    bool hoards = coord_holdings_hoards(&t->applications, application, t->queued_bytes + bytes,
                                        queue_bytes_max(n));
    if (hoards || t->queued_bytes + bytes > queue_bytes_max(n)) {
        node_limit_hit_by(n, NODE_LIMIT_TELEMETRY_QUEUE, queue_bytes_max(n),
                          hoards ? &sender : NULL);
        return;
    }
    t->queued_bytes += bytes;
    coord_holdings_add(&t->applications, application, bytes);
    kb_budget_charge(&n->flow.requests, bytes);
    kb_array_reserve(t->waiting.items, t->waiting.count, t->waiting.capacity);
    t->waiting.items[t->waiting.count++] = kb_block_copy(push->data, push->size);
}

struct api_pushes api_telemetry_take(struct node *n)
{
    struct api_pushes pushes = n->api->telemetry->waiting;
    n->api->telemetry->waiting = (struct api_pushes){0};
    n->api->telemetry->applications = (struct coord_holdings){0};
    return pushes;
}

void api_telemetry_release(struct node *n, struct api_pushes *pushes)
{
    for (size_t i = 0; i < pushes->count; i++) {
        size_t bytes = (size_t)pushes->items[i]->size + PUSH_OVERHEAD_BYTES;
        KB_ASSERT(n->api->telemetry->queued_bytes >= bytes);
        n->api->telemetry->queued_bytes -= bytes;
        kb_budget_give(&n->flow.requests, bytes);
        (void)kb_block_unref(pushes->items[i]);
    }
    (void)kb_free(pushes->items);
    *pushes = (struct api_pushes){0};
}

void api_telemetry_free(struct node *n)
{
    struct api_telemetry *t = n->api->telemetry;
    struct instance *i = NULL;
    api_telemetry_release(n, &t->waiting);
    KB_ASSERT(t->queued_bytes == 0);
    kb_budget_give(&n->flow.requests, t->instances.count * INSTANCE_BYTES);
    for (size_t cursor = 0; (i = kb_map_next(&t->instances, &cursor, NULL)) != NULL;)
        (void)kb_free(i);
    kb_map_release(&t->instances);
    n->api->telemetry = kb_free(t);
}

/* ---- clients ---- */

/* False: the request was rejected. */
static bool identify(struct node_request *rq, const struct kb_uuid *id, struct client *ret)
{
    const struct node_client_info info = node_request_client_info(rq);
    char text[KB_UUID_TEXT_SIZE];
    kb_uuid_format(id, text);
    *ret = (struct client){
        .id = *id,
        .selectors = {
            [META_CLIENT_INSTANCE_ID] = api_copy(rq, kw_str_of(text)),
            [META_CLIENT_ID] = rq->header.client_id,
            [META_CLIENT_SOFTWARE_NAME] = kw_str_of(info.software_name),
            [META_CLIENT_SOFTWARE_VERSION] = kw_str_of(info.software_version),
            [META_CLIENT_SOURCE_ADDRESS] = kw_str_of(rq->client_host),
            [META_CLIENT_SOURCE_PORT] = kw_str_of(kb_arena_printf(&rq->arena, "%u", info.port)),
        }};
    if (meta_client_metrics(rq->node->image, ret->selectors, &rq->arena, &ret->metrics) < 0) {
        node_request_reject_no_memory(rq);
        return false;
    }
    ret->subscription_id = (int32_t)kb_crc32c(ret->metrics.checksum, id->bytes, sizeof(id->bytes));
    return true;
}

/* Returns it unlinked from by_use. */
static struct instance *add_instance(struct node *n, uint64_t key)
{
    struct api_telemetry *t = n->api->telemetry;
    struct instance *i = TAILQ_FIRST(&t->by_use);
    if (i != NULL &&
        (t->instances.count >= INSTANCES_MAX ||
         (t->instances.count + 1) * INSTANCE_BYTES > n->config.memory_max_bytes / INSTANCE_PARTS)) {
        TAILQ_REMOVE(&t->by_use, i, entries);
        (void)kb_map_remove(&t->instances, i->key);
    } else {
        i = kb_new(struct instance);
        kb_budget_charge(&n->flow.requests, INSTANCE_BYTES);
    }
    *i = (struct instance){.key = key};
    (void)kb_map_put(&t->instances, key, i);
    return i;
}

/* A change of its subscription lets a client start afresh. */
static struct instance *instance_of(struct node *n, const struct client *c)
{
    struct api_telemetry *t = n->api->telemetry;
    uint64_t hash[2];
    kb_siphash(t->seed, kb_view_of(c->id.bytes, sizeof(c->id.bytes)), hash);
    struct instance *i = kb_map_get(&t->instances, hash[0]);
    if (i != NULL)
        TAILQ_REMOVE(&t->by_use, i, entries);
    else
        i = add_instance(n, hash[0]);
    if (i->subscription_id != c->subscription_id)
        *i = (struct instance){.key = hash[0], .subscription_id = c->subscription_id};
    TAILQ_INSERT_TAIL(&t->by_use, i, entries);
    return i;
}

static bool has_waited(struct node *n, uint64_t since_ms, const struct client *c)
{
    return since_ms == 0 || node_now(n) >= since_ms + (uint64_t)c->metrics.interval_ms;
}

/* ---- GetTelemetrySubscriptions ---- */

static bool may_ask(struct node *n, const struct client *c)
{
    struct instance *i = instance_of(n, c);
    if (!i->must_ask && !(has_waited(n, i->asked_ms, c) && has_waited(n, i->pushed_ms, c)))
        return false;
    i->must_ask = false;
    i->may_push = true;
    i->asked_ms = node_now(n);
    return true;
}

void api_get_telemetry_subscriptions(struct node_request *rq)
{
    struct kw_get_telemetry_subscriptions_request *req = rq->message;
    struct kw_get_telemetry_subscriptions_response resp = {0};
    int8_t codecs[] = {KW_CODEC_ZSTD, KW_CODEC_LZ4, KW_CODEC_GZIP, KW_CODEC_SNAPPY};
    struct node *n = rq->node;
    bool enabled = api_telemetry_is_enabled(n);
    struct client c;
    if (kb_uuid_is_zero(&req->client_instance_id)) {
        uint8_t random[16];
        kb_env_random(n->env, random, sizeof(random));
        kb_uuid_from_random(&req->client_instance_id, random);
    }
    if (!identify(rq, &req->client_instance_id, &c))
        return;
    if (enabled && !may_ask(n, &c))
        resp.error_code = KW_THROTTLING_QUOTA_EXCEEDED;
    else
        resp = (struct kw_get_telemetry_subscriptions_response){
            .client_instance_id = c.id,
            .subscription_id = c.subscription_id,
            .accepted_compression_types = codecs,
            .accepted_compression_types_count = sizeof(codecs),
            .push_interval_ms = c.metrics.interval_ms,
            .telemetry_max_bytes = (int32_t)push_bytes_max(n),
            .delta_temporality = true,
            .requested_metrics = c.metrics.prefixes,
            .requested_metrics_count = enabled ? c.metrics.prefixes_count : 0};
    node_request_respond(rq, &resp);
}

/* ---- PushTelemetry ---- */

/* 0, -KB_ETOOBIG or another error. */
static int decompress(const struct kw_push_telemetry_request *req, size_t bytes_max,
                      struct kb_buf *out)
{
    struct kw_decoder *d = NULL;
    size_t size = 1;
    int r = kw_decoder_new(req->compression_type, req->metrics.data, (size_t)req->metrics.size,
                           bytes_max, &d);
    while (r == 0 && size > 0) {
        kb_buf_reserve(out, READ_BYTES);
        r = kw_decoder_read(d, out->data + out->size, READ_BYTES, &size);
        out->size += r == 0 ? size : 0;
    }
    (void)kw_decoder_free(d);
    return r;
}

static int label(struct node_request *rq, const struct client *c, struct kb_view metrics,
                 struct kb_buf *out)
{
    struct api_label labels[META_SELECTORS + 2] = {
        [META_SELECTORS] = {"principal", kw_str_of(rq->principal)},
        {"node_id", kw_str_of(kb_arena_printf(&rq->arena, "%d", rq->node->config.node_id))}};
    for (enum meta_selector i = 0; i < META_SELECTORS; i++)
        labels[i] = (struct api_label){meta_selector_name(i), c->selectors[i]};
    return api_otlp_label(metrics, labels, META_SELECTORS + 2,
                          queue_bytes_max(rq->node) - PUSH_OVERHEAD_BYTES, out);
}

/* After INVALID_RECORD a Java client never pushes again, so a size is no reason for that error. */
static enum kw_error forward_metrics(struct node_request *rq,
                                     const struct kw_push_telemetry_request *req,
                                     const struct client *c)
{
    size_t bytes_max = push_bytes_max(rq->node);
    struct kb_buf metrics = {0};
    struct kb_buf push = {0};
    int r = (size_t)req->metrics.size > bytes_max ? -KB_ETOOBIG
                                                  : decompress(req, bytes_max, &metrics);
    if (r == 0)
        r = label(rq, c, kb_view_of(metrics.data, metrics.size), &push);
    if (r == 0 && push.size > 0)
        enqueue(rq, &push);
    kb_buf_release(&metrics);
    kb_buf_release(&push);
    if (r != -KB_ETOOBIG && r != -KB_ENOMEM)
        return r == 0 ? KW_NONE : KW_INVALID_RECORD;
    node_limit_hit(rq->node, NODE_LIMIT_TELEMETRY_SIZE, bytes_max, rq->client_host);
    return KW_TELEMETRY_TOO_LARGE;
}

static enum kw_error accept_push(struct node_request *rq,
                                 const struct kw_push_telemetry_request *req,
                                 const struct client *c)
{
    struct node *n = rq->node;
    struct instance *i = instance_of(n, c);
    if (i->terminated)
        return KW_INVALID_REQUEST;
    if (!req->terminating && !i->may_push && !has_waited(n, i->pushed_ms, c))
        return KW_THROTTLING_QUOTA_EXCEEDED;
    i->terminated = req->terminating;
    i->may_push = false;
    i->pushed_ms = node_now(n);
    i->must_ask = true;
    if (req->subscription_id != c->subscription_id)
        return KW_UNKNOWN_SUBSCRIPTION_ID;
    if (req->compression_type < 0 || req->compression_type >= KW_CODEC_COUNT)
        return KW_UNSUPPORTED_COMPRESSION_TYPE;
    i->must_ask = false;
    return req->metrics.size > 0 ? forward_metrics(rq, req, c) : KW_NONE;
}

/* Kafka keeps 0 and 1 for itself. */
static bool is_reserved(struct kb_uuid id)
{
    id.bytes[sizeof(id.bytes) - 1] &= 0xfe;
    return kb_uuid_is_zero(&id);
}

void api_push_telemetry(struct node_request *rq)
{
    const struct kw_push_telemetry_request *req = rq->message;
    struct kw_push_telemetry_response resp = {0};
    struct client c;
    if (!identify(rq, &req->client_instance_id, &c))
        return;
    if (is_reserved(c.id))
        resp.error_code = KW_INVALID_REQUEST;
    else if (!api_telemetry_is_enabled(rq->node))
        resp.error_code = KW_UNKNOWN_SUBSCRIPTION_ID;
    else
        resp.error_code = (int16_t)accept_push(rq, req, &c);
    node_request_respond(rq, &resp);
}
