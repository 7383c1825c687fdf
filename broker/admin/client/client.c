/* Blocking requests: each call runs the wire's loop until its requests are done. */
#include "broker/admin/client/client.h"

#include <errno.h>
#include <sys/param.h>

#include "broker/admin/client/wire_private.h"
#include "broker/admin/util/progress.h"
#include "proto/base/scoped.h"

enum { QUIET_MS = 2000 }; /* before progress is shown */

int cli_client_open(struct cli_client *c, const struct cli_args *args)
{
    const struct cli_wire_options options = {
        .use = CLI_WIRE_ADMIN,
        .loop = &c->loop_,
        .bootstrap = args->bootstrap,
        .client_id = args->client_id != NULL ? args->client_id : "kvorum-cli",
        .security = args->security,
        .connect_timeout_ms = CLI_NODE_TIMEOUT_MS,
    };
    *c = (struct cli_client){.args = args};
    cli_client_renew(c);
    kb_arena_init(&c->metadata_arena_, CLI_ARENA_BYTES);
    cli_loop_init(&c->loop_);
    c->wire = cli_wire_new(&options);
    return c->wire != NULL ? 0 : -EINVAL;
}

void cli_client_release(struct cli_client *c)
{
    c->wire = cli_wire_free(c->wire);
    cli_loop_release(&c->loop_);
    kb_arena_release(&c->metadata_arena_);
    c->metadata = NULL;
}

/* ---- connecting ---- */

static bool is_ready(const struct wire_peer *p)
{
    return p->ready;
}

static bool is_connecting(const struct wire_peer *p)
{
    return p->conn != NULL && !p->ready;
}

static bool is_busy(const struct wire_peer *p)
{
    return !TAILQ_EMPTY(&p->calls);
}

static struct wire_peer *first_peer(const struct cli_client *c,
                                    bool (*test)(const struct wire_peer *))
{
    struct wire_peer *p = TAILQ_FIRST(&c->wire->peers);
    while (p != NULL && !test(p))
        p = TAILQ_NEXT(p, entries);
    return p;
}

/* When the last of the connections that were started has had its time. */
static uint64_t connecting_deadline_ms(const struct cli_client *c)
{
    const uint64_t timeout_ms = cli_security_node_timeout_ms(c->args->security);
    const struct wire_peer *p = NULL;
    uint64_t last_ms = 0;
    TAILQ_FOREACH(p, &c->wire->peers, entries)
    {
        const uint64_t own_ms = is_connecting(p) ? cli_conn_deadline_ms(p->conn, timeout_ms) : 0;
        last_ms = own_ms > last_ms ? own_ms : last_ms;
    }
    return last_ms < c->deadline_ms ? last_ms : c->deadline_ms;
}

/* Wait for the connections that were started, or with `race` for the first. The rest are dropped:
 * the loop does not run between calls, so their timeouts would expire unnoticed. */
static void finish_connecting(struct cli_client *c, bool race)
{
    struct wire_peer *p = NULL;
    bool in_time = true;
    while (in_time && first_peer(c, is_connecting) != NULL &&
           !(race && first_peer(c, is_ready) != NULL))
        in_time = cli_loop_step(&c->loop_, connecting_deadline_ms(c));
    while ((p = first_peer(c, is_connecting)) != NULL)
        wire_peer_close(p, in_time ? -ECANCELED : -ETIMEDOUT);
}

static bool is_usable(const struct wire_peer *p)
{
    return p->ready && !p->stuck;
}

static struct wire_peer *connect_to_any(struct cli_client *c)
{
    struct wire_peer *p = NULL;
    if (first_peer(c, is_usable) == NULL) {
        TAILQ_FOREACH(p, &c->wire->peers, entries)
        {
            if (!p->stuck)
                wire_peer_open(p);
        }
        finish_connecting(c, true);
    }
    return first_peer(c, is_usable);
}

/* Stays with one broker, so that a command sees its own changes. One that has failed a request gets
 * another only if no other can be reached. NULL: none can be. */
static struct wire_peer *any_peer(struct cli_client *c)
{
    struct wire_peer *p = NULL;
    bool again = false;
    if (c->any_ != NULL && c->any_->ready)
        return c->any_;
    c->any_ = connect_to_any(c);
    if (c->any_ != NULL)
        return c->any_;
    TAILQ_FOREACH(p, &c->wire->peers, entries)
    {
        again |= p->stuck;
        p->stuck = false;
    }
    c->any_ = again ? connect_to_any(c) : NULL;
    return c->any_;
}

static int choose_version(struct cli_request *r)
{
    const struct kw_api *api = kw_api_find(r->api_key);
    if (r->peer_ == NULL)
        return -ENOTCONN;
    if (!r->peer_->ready)
        return r->peer_->result;
    r->version = 0;
    if (api == NULL)
        return 0; /* a private API, which ApiVersions does not list */
    r->version = kcl_handshake_version(&r->peer_->handshake, r->api_key, 0, r->version_cap);
    return r->version < 0 ? -EPROTONOSUPPORT : 0;
}

void cli_client_prepare(struct cli_client *c, struct cli_request *requests, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct cli_request *r = &requests[i];
        r->response = NULL;
        if (r->message != NULL)
            r->api_key = kc_private_api_of(r->message)->key;
        r->peer_ = r->node_id == CLI_ANY_NODE ? any_peer(c) : wire_peer_find(c->wire, r->node_id);
    }
    for (size_t i = 0; i < count; i++) {
        if (requests[i].peer_ != NULL)
            wire_peer_open(requests[i].peer_);
    }
    finish_connecting(c, false);
    for (size_t i = 0; i < count; i++)
        requests[i].result = choose_version(&requests[i]);
}

/* ---- calls ---- */

/* The wire delivers the response to a message as bytes. */
static void on_response(void *arg, int result, const void *response)
{
    struct cli_request *r = arg;
    ProtobufCMessage *message = NULL;
    if (r->message != NULL && result == 0 &&
        kc_unpack(kc_private_api_of(r->message)->response, r->arena_,
                  *(const struct kb_view *)response, CLI_ARENA_BYTES, &message) < 0)
        result = -EPROTO;
    r->result = result;
    r->response = r->message != NULL ? message : response;
    r->client_->received_ += result == 0;
    cli_failures_record(r);
    if (result == 0 && !kw_error_retriable(r->error))
        cli_client_progress(r->client_);
}

static int send_request(struct cli_client *c, const struct wire_call *call, struct cli_request *r)
{
    KB_SCOPED_BUF bytes = {0};
    if (r->message == NULL)
        return wire_send(r->peer_, call, r->request);
    kc_request_set_timeout(r->message, cli_server_timeout_ms(c));
    (void)kc_pack(&bytes, r->message);
    const struct kb_view body = kb_view_of(bytes.data, bytes.size);
    return wire_send(r->peer_, call, &body);
}

/* Runs the loop once, and meanwhile shows progress on a terminal. False: the command's deadline or
 * limit_ms has passed. */
static bool step(struct cli_client *c, uint64_t limit_ms)
{
    const bool is_shown = c->received_ > 0 && cli_now_ms() >= c->began_ms_ + QUIET_MS &&
                          c->deadline_ms == c->renewed_ms_ && !c->polls_ && !c->args->quiet &&
                          cli_progress_width() > 0;
    if (is_shown)
        (void)fprintf(stderr, "\rworking: %" PRIu64 " responses", c->received_);
    const bool in_time = cli_loop_step(&c->loop_, MIN(limit_ms, c->deadline_ms));
    if (is_shown)
        (void)fputs("\r\033[K", stderr);
    return in_time;
}

/* Responses are awaited until the command's deadline, or for patience_ms if that is not 0. */
static int call_within(struct cli_client *c, struct kb_arena *arena, struct cli_request *requests,
                       size_t count, uint64_t patience_ms)
{
    struct wire_peer *late = NULL;
    bool retries = true;
    cli_client_prepare(c, requests, count);
    const uint64_t limit_ms = patience_ms != 0 ? cli_now_ms() + patience_ms : UINT64_MAX;
    c->call_mark_ = cli_gaps_mark();
    for (size_t i = 0; i < count; i++) {
        struct cli_request *r = &requests[i];
        const struct wire_call call = {.api_key = r->api_key,
                                       .version = r->version,
                                       .deadline_ms = limit_ms,
                                       .arena = arena,
                                       .fn = on_response,
                                       .arg = r};
        r->client_ = c;
        r->arena_ = arena;
        retries = cli_gaps_close_retried(r->api_key);
        if (r->result == 0)
            r->result = send_request(c, &call, r);
        if (r->result < 0)
            on_response(r, r->result, NULL);
    }
    while (first_peer(c, is_busy) != NULL && step(c, limit_ms))
        continue;
    while ((late = first_peer(c, is_busy)) != NULL)
        wire_peer_close(late, -ETIMEDOUT);
    int first = 0;
    for (size_t i = 0; first == 0 && i < count; i++)
        first = requests[i].result;
    c->retries_ &= retries;
    return first;
}

int cli_client_call(struct cli_client *c, struct kb_arena *arena, struct cli_request *requests,
                    size_t count)
{
    return call_within(c, arena, requests, count, 0);
}

/* A node that cannot join the cluster accepts connections but holds Metadata requests. Other
 * requests may be slow for good reasons. */
static uint64_t patience_ms(const struct cli_client *c, const struct cli_request *request)
{
    enum { PATIENCE_MS = 1500 };
    bool has_choice = request->api_key == KW_API_METADATA && c->wire->peers_count > 1;
    return has_choice ? PATIENCE_MS * (uint64_t)request->tries : 0;
}

static bool has_timed_out(const struct wire_peer *p)
{
    return p->result == -ETIMEDOUT || p->result == CLI_LOOKUP_TIMED_OUT;
}

/* A silent node may only be busy, so it gets the time that the user has asked for. */
static bool waits_for_silent_node(const struct cli_client *c)
{
    return CLI_GIVEN(c->args, timeout_ms) && first_peer(c, has_timed_out) != NULL;
}

static bool is_worth_repeating(const struct cli_client *c, const struct cli_request *r)
{
    if (r->message != NULL && r->result == -EPROTO && r->peer_ != NULL && r->peer_->ready)
        return false; /* the frame was intact, so the broker would send the same message again */
    if (r->result == -ENOTCONN)
        return waits_for_silent_node(c);
    if (r->result < 0)
        return r->result != -EPROTONOSUPPORT && r->result != -ENOMEM;
    int32_t error = r->message != NULL ? kc_response_error(r->response) : KW_NONE;
    return error == KW_NOT_CONTROLLER || (r->patient && (error == KW_THROTTLING_QUOTA_EXCEEDED ||
                                                         error == KW_BROKER_NOT_AVAILABLE));
}

int cli_client_ask(struct cli_client *c, struct kb_arena *arena, struct cli_request *request)
{
    const uint64_t mark = cli_gaps_mark();
    int r = 0;
    request->node_id = CLI_ANY_NODE;
    request->tries = 0;
    /* Each failure closes a connection; when none can be opened any more, that is the answer. */
    do {
        (void)cli_gaps_excuse(mark); /* only the last attempt counts */
        request->tries++;
        r = call_within(c, arena, request, 1, patience_ms(c, request));
        if (r == -ENOTCONN)
            request->tries--; /* nothing was sent, so nothing can have been carried out */
        if (r < 0 && request->peer_ != NULL && !request->peer_->ready)
            request->peer_->stuck = true;
    } while (is_worth_repeating(c, request) && cli_client_pause(c));
    return r;
}

static void set_deadline(struct cli_client *c)
{
    c->renewed_ms_ = c->deadline_ms = cli_now_ms() + (uint64_t)c->args->timeout_ms;
    c->awaits_failover_ = false;
}

void cli_client_renew(struct cli_client *c)
{
    set_deadline(c);
    c->polls_ = false;
    c->began_ms_ = cli_now_ms();
    c->received_ = 0;
}

void cli_client_progress(struct cli_client *c)
{
    if (c->args->limits_silence && c->deadline_ms == c->renewed_ms_ && !c->polls_ && !c->retries_)
        set_deadline(c);
}

/* The default timeout ends before a silent leader is replaced. */
static void await_failover(struct cli_client *c)
{
    if (c->awaits_failover_ || CLI_GIVEN(c->args, timeout_ms) ||
        c->args->timeout_ms != CLI_TIMEOUT_MS || first_peer(c, has_timed_out) == NULL ||
        first_peer(c, is_usable) == NULL)
        return;
    c->awaits_failover_ = true;
    c->deadline_ms += CLI_FAILOVER_MS - CLI_TIMEOUT_MS;
    c->renewed_ms_ += CLI_FAILOVER_MS - CLI_TIMEOUT_MS;
}

int32_t cli_server_timeout_ms(const struct cli_client *c)
{
    uint64_t now_ms = cli_now_ms();
    uint64_t left_ms = c->deadline_ms > now_ms ? c->deadline_ms - now_ms : 0;
    return left_ms > 400 ? (int32_t)(left_ms - 200) : (int32_t)(left_ms / 2 + 1);
}

static bool is_temporary(int result)
{
    return result < 0 || kw_error_retriable((int16_t)result) ||
           result == KW_CONCURRENT_TRANSACTIONS;
}

bool cli_client_pause(struct cli_client *c)
{
    uint64_t now_ms = cli_now_ms();
    await_failover(c);
    if (now_ms + CLI_RETRY_MS >= c->deadline_ms || cli_wire_is_locked_out(c->wire))
        return false;
    c->retries_ = cli_gaps_announce_retry(c->call_mark_, is_temporary);
    c->polls_ |= !c->retries_;
    while (cli_loop_step(&c->loop_, now_ms + CLI_RETRY_MS))
        continue;
    return true;
}

bool cli_retriable(int result)
{
    if (result < 0)
        return result != -EPROTONOSUPPORT && result != -ENOMEM && result != -EPROTO;
    return kw_error_retriable((int16_t)result);
}

/* ---- metadata ---------------------------------------------------------------------------------
 */

/* A broker at an address of the bootstrap list takes over that connection. */
static void learn_broker(struct cli_client *c, int32_t id, struct kw_str host, int32_t port)
{
    struct wire_peer *p = NULL;
    TAILQ_FOREACH(p, &c->wire->peers, entries)
    {
        if (p->id < 0 && id >= 0 && p->port == port && kw_str_is(host, p->host) &&
            !cli_client_knows(c, id))
            p->id = id;
    }
    cli_wire_learn_broker(c->wire, id, host, port);
}

const struct kw_api_versions_response *cli_client_versions(struct cli_client *c,
                                                           struct kb_arena *arena)
{
    struct kw_api_versions_request request;
    struct cli_request r = {.api_key = KW_API_API_VERSIONS, .version_cap = 3, .request = &request};
    kw_api_versions_request_init(&request);
    request.client_software_name = KW_STR("kvorum");
    request.client_software_version = KW_STR("1");
    return cli_client_ask(c, arena, &r) == 0 ? r.response : NULL;
}

int cli_client_refresh(struct cli_client *c, const char *const *topics, int32_t count)
{
    struct kw_metadata_request request;
    struct cli_request r = {.api_key = KW_API_METADATA, .request = &request};
    kb_arena_reset(&c->metadata_arena_);
    c->metadata = NULL;
    kw_metadata_request_init(&request);
    request.allow_auto_topic_creation = false;
    request.topics_count = count;
    request.topics = kb_arena_new_array(&c->metadata_arena_, struct kw_metadata_request_topic,
                                        (size_t)(count > 0 ? count : 0));
    for (int32_t i = 0; i < count; i++) {
        kw_metadata_request_topic_init(&request.topics[i]);
        request.topics[i].name = kw_str_of(topics[i]);
    }
    int result = cli_client_ask(c, &c->metadata_arena_, &r);
    if (result < 0)
        return result;
    c->metadata = r.response;
    for (int32_t i = 0; i < c->metadata->brokers_count; i++) {
        const struct kw_metadata_response_broker *b = &c->metadata->brokers[i];
        learn_broker(c, b->node_id, b->host, b->port);
    }
    return 0;
}

const struct kw_metadata_response_topic *cli_client_topic(const struct cli_client *c,
                                                          struct kw_str name)
{
    for (int32_t i = 0; c->metadata != NULL && i < c->metadata->topics_count; i++) {
        if (kw_str_equal(c->metadata->topics[i].name, name))
            return &c->metadata->topics[i];
    }
    return NULL;
}

const struct kw_metadata_response_partition *
cli_client_partition(const struct kw_metadata_response_topic *topic, int32_t index)
{
    if (topic != NULL && index >= 0 && index < topic->partitions_count &&
        topic->partitions[index].partition_index == index)
        return &topic->partitions[index];
    for (int32_t i = 0; topic != NULL && i < topic->partitions_count; i++) {
        if (topic->partitions[i].partition_index == index)
            return &topic->partitions[i];
    }
    return NULL;
}

enum { KEY_GROUP, KEY_TRANSACTION };

static int find_coordinator(struct cli_client *c, int8_t key_type, const char *key,
                            struct kb_arena *arena, int32_t *ret_id)
{
    struct kw_find_coordinator_request request;
    struct cli_request r = {
        .api_key = KW_API_FIND_COORDINATOR, .request = &request, .version_cap = 3};
    kw_find_coordinator_request_init(&request);
    request.key = kw_str_of(key);
    request.key_type = key_type;
    int result = cli_client_ask(c, arena, &r);
    if (result < 0)
        return result;
    const struct kw_find_coordinator_response *got = r.response;
    *ret_id = got->node_id;
    if (got->error_code == KW_NONE)
        learn_broker(c, got->node_id, got->host, got->port);
    return got->error_code;
}

static int await_coordinator(struct cli_client *c, int8_t key_type, const char *key,
                             int32_t *ret_id)
{
    int result = 0;
    do {
        KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
        result = find_coordinator(c, key_type, key, &arena, ret_id);
    } while (result > 0 && cli_retriable(result) && cli_client_pause(c));
    return result;
}

int cli_client_coordinator(struct cli_client *c, const char *group, int32_t *ret_id)
{
    return await_coordinator(c, KEY_GROUP, group, ret_id);
}

int cli_client_txn_coordinator(struct cli_client *c, const char *transactional_id, int32_t *ret_id)
{
    return await_coordinator(c, KEY_TRANSACTION, transactional_id, ret_id);
}

bool cli_client_knows(const struct cli_client *c, int32_t node_id)
{
    return node_id >= 0 && wire_peer_find(c->wire, node_id) != NULL;
}
