/* Calls to a source: choosing their connections, their deadlines, and reporting their results. */
#include <stdarg.h>
#include <stdio.h>

#include "broker/features/mirror/source_private.h"
#include "coordinator/metadata/mirror/mirror.h"

enum {
    RELOAD_MS = 2000,
    FAILURE_DELAY_MS = 100, /* of a call that fails without touching the network */
    IDLE_MS = 60000,
    ROTATE_MS = 30000, /* a broker that is cut off from its controller serves stale metadata */
    FIND_COORDINATOR_VERSION_MAX = 3, /* the last with one key */
};

/* ---- responses ---- */

struct mirror_response *mirror_failure(enum mirror_result result, const char *format, ...)
{
    struct mirror_response *r = kb_new(struct mirror_response);
    va_list args;
    r->result = result;
    r->refs_ = 1;
    va_start(args, format);
    (void)vsnprintf(r->error, sizeof(r->error), format, args);
    va_end(args);
    for (char *at = r->error; *at != '\0'; at++) {
        if (*at < ' ' || *at > '~')
            *at = '?';
    }
    return r;
}

struct mirror_response *mirror_response_ref(struct mirror_response *r)
{
    r->refs_++;
    return r;
}

struct mirror_response *mirror_response_unref(struct mirror_response *r)
{
    if (r == NULL || --r->refs_ > 0)
        return NULL;
    kb_arena_release(&r->arena_);
    (void)kb_block_unref(r->frame);
    return kb_free(r);
}

/* ---- the mirror's addresses ---- */

static void set_addresses(struct mirror_source *s, const char *bootstrap, const char *remembered)
{
    size_t count = 0;
    struct mirror_address *more = mirror_addresses_parse(remembered, &count);
    (void)kb_free(s->bootstrap);
    (void)kb_free(s->remembered);
    (void)kb_free(s->addresses);
    s->bootstrap = kb_strdup(bootstrap);
    s->remembered = kb_strdup(remembered);
    s->bootstrap_count = 0;
    s->addresses = mirror_addresses_parse(bootstrap, &s->bootstrap_count);
    s->addresses_count = s->bootstrap_count;
    for (size_t i = 0, capacity = s->addresses_count; s->addresses != NULL && i < count; i++) {
        kb_array_reserve(s->addresses, s->addresses_count, capacity);
        if (!mirror_addresses_have(s->addresses, s->addresses_count, &more[i]))
            s->addresses[s->addresses_count++] = more[i];
    }
    (void)kb_free(more);
    /* The operator's addresses may be years old, and each could cost a timeout. */
    s->any_address = s->addresses_count > s->bootstrap_count ? s->bootstrap_count : 0;
}

/* The properties file must allow the new addresses before they get its secrets. */
static void leave_addresses(struct mirror_source *s)
{
    struct mirror_connection *c = NULL;
    TAILQ_FOREACH(c, &s->connections, entries)
    {
        mirror_connection_close(c);
        mirror_connection_fail(c, MIRROR_UNREACHABLE, "the mirror has a new source address");
    }
    mirror_metadata_forget_brokers(s);
    if (s->path == NULL)
        return;
    s->load = mirror_load_cancel(s->load);
    s->settings = mirror_settings_unref(s->settings);
    s->fingerprint = 0;
}

static void follow_mirror(struct mirror_source *s)
{
    const struct meta_mirror *m = meta_mirror_by_id(s->node->image, s->mirror_id);
    if (m == NULL)
        return;
    const char *remembered = m->source_brokers != NULL ? m->source_brokers : "";
    bool moved = strcmp(m->source, s->bootstrap) != 0;
    if (moved)
        leave_addresses(s);
    if (moved || strcmp(remembered, s->remembered) != 0)
        set_addresses(s, m->source, remembered);
}

uint64_t mirror_source_session(const struct mirror_source *s)
{
    return s->session;
}

/* ---- jobs ---- */

void mirror_source_wake(struct mirror_source *s)
{
    kb_timer_arm(s->timer, 0);
}

static void job_free(struct mirror_job *j)
{
    TAILQ_REMOVE(&j->source->jobs, j, entries);
    j->call->job_ = NULL;
    (void)mirror_response_unref(j->failure);
    (void)mirror_response_unref(j->response);
    (void)kb_free(j);
}

/* Takes the response. */
static void finish(struct mirror_job *j, struct mirror_response *response, uint64_t delay_ms)
{
    KB_ASSERT(j->response == NULL);
    j->response = response;
    j->connection = NULL;
    j->deadline_ms = node_now(j->source->node) + delay_ms;
}

void mirror_call_send(struct mirror_source *s, struct mirror_call *call)
{
    struct mirror_job *j = kb_new(struct mirror_job);
    uint64_t now_ms = node_now(s->node);
    KB_ASSERT(call->job_ == NULL);
    follow_mirror(s);
    if (now_ms - s->rotated_ms >= ROTATE_MS)
        mirror_source_rotate(s);
    j->source = s;
    j->call = call;
    j->deadline_ms = now_ms + (call->timeout_ms != 0 ? call->timeout_ms : MIRROR_CALL_TIMEOUT_MS);
    j->to_any = call->target != MIRROR_TO_BROKER;
    j->first_address = s->any_address;
    j->broker_id = j->to_any ? -1 : call->broker_id;
    call->job_ = j;
    TAILQ_INSERT_TAIL(&s->jobs, j, entries);
    mirror_source_wake(s);
}

void mirror_call_cancel(struct mirror_call *call)
{
    if (call->job_ != NULL)
        job_free(call->job_);
}

/* ---- routing ---- */

void mirror_source_rotate(struct mirror_source *s)
{
    s->rotated_ms = node_now(s->node);
    /* A running search has moved on already, and a second step could skip the only address that
     * works. */
    if (s->searching)
        return;
    s->any_address++;
    if (s->mirror_id != 0 && s->brokers_count > 0 &&
        s->any_address % (s->addresses_count + s->brokers_count) < s->addresses_count)
        s->any_address = s->addresses_count;
}

static struct mirror_connection *connection_to(struct mirror_source *s,
                                               const struct mirror_address *a, uint8_t channel)
{
    struct mirror_connection *c = NULL;
    TAILQ_FOREACH(c, &s->connections, entries)
    {
        if (c->channel == channel && mirror_address_equal(&c->address, a))
            return c;
    }
    c = kb_new(struct mirror_connection);
    c->source = s;
    c->address = *a;
    c->channel = channel;
    TAILQ_INSERT_TAIL(&s->connections, c, entries);
    return c;
}

static struct mirror_address address_of(const struct mirror_source_broker *b)
{
    struct mirror_address a = {.port = b->port};
    (void)snprintf(a.host, sizeof(a.host), "%s", b->host);
    return a;
}

static void route_to_any(struct mirror_job *j)
{
    struct mirror_source *s = j->source;
    size_t i = (j->first_address + j->attempts) % (s->addresses_count + s->brokers_count);
    bool listed = i >= s->addresses_count;
    const struct mirror_address a = listed ? address_of(&s->brokers[i - s->addresses_count])
                                           : s->addresses[i];
    j->broker_id = listed ? s->brokers[i - s->addresses_count].id : -1;
    j->connection = connection_to(s, &a, j->call->channel);
}

static void route_to_broker(struct mirror_job *j)
{
    struct mirror_source *s = j->source;
    for (size_t i = 0; i < s->brokers_count; i++) {
        if (s->brokers[i].id == j->broker_id) {
            const struct mirror_address a = address_of(&s->brokers[i]);
            j->connection = connection_to(s, &a, j->call->channel);
            return;
        }
    }
    finish(j,
           mirror_failure(MIRROR_UNREACHABLE,
                          "the source lists no address for its broker %d. Check that it runs",
                          j->broker_id),
           FAILURE_DELAY_MS);
}

/* An address that responds says more about the mistake than one that does not. */
static void try_next_address(struct mirror_job *j, const struct mirror_response *failure)
{
    struct mirror_source *s = j->source;
    if (j->failure == NULL ||
        (j->failure->result == MIRROR_UNREACHABLE && failure->result != MIRROR_UNREACHABLE)) {
        (void)mirror_response_unref(j->failure);
        j->failure = mirror_failure(failure->result, "%s", failure->error);
    }
    j->connection = NULL;
    if (++j->attempts >= s->addresses_count + s->brokers_count)
        finish(j, mirror_response_ref(j->failure), 0);
}

void mirror_source_lost(struct mirror_connection *c, bool was_ready,
                        struct mirror_response *failure)
{
    struct mirror_source *s = c->source;
    struct mirror_job *j = NULL;
    s->session += was_ready; /* the others may be dead too, without knowing it */
    TAILQ_FOREACH(j, &s->jobs, entries)
    {
        if (j->connection != c || (was_ready && !j->sent))
            continue;
        s->searching |= j->to_any;
        if (j->to_any)
            s->any_address = j->first_address + j->attempts + 1;
        if (j->to_any && !j->sent)
            try_next_address(j, failure);
        else
            finish(j, mirror_failure(failure->result, "%s", failure->error), 0);
    }
    mirror_source_wake(s);
}

/* ---- sending ---- */

/* NULL if its call was cancelled. */
static struct mirror_job *job_in_flight(const struct mirror_connection *c)
{
    struct mirror_job *j = NULL;
    TAILQ_FOREACH(j, &c->source->jobs, entries)
    {
        if (j->connection == c && j->sent)
            break;
    }
    return j;
}

static void on_response(struct mirror_connection *c, struct mirror_response *response)
{
    struct mirror_job *j = job_in_flight(c);
    if (j != NULL && j->all_topics)
        mirror_metadata_forget_topics(c->source);
    if (c->header.api_key == KW_API_METADATA && !mirror_metadata_take(c, response->message))
        return;
    node_retry_reset(c->source->node, &c->retry);
    if (j != NULL && j->to_any)
        c->source->searching = false;
    if (j != NULL)
        finish(j, mirror_response_ref(response), 0);
}

static void on_coordinator(struct mirror_connection *c, struct mirror_response *response)
{
    const struct kw_find_coordinator_response *m = response->message;
    struct mirror_job *j = job_in_flight(c);
    struct mirror_address a;
    if (j == NULL)
        return;
    if (m->error_code == KW_NONE && mirror_address_set(&a, kw_str_view(m->host), m->port)) {
        j->to_any = j->sent = false;
        j->broker_id = m->node_id;
        j->connection = connection_to(c->source, &a, j->call->channel);
        return;
    }
    bool denied = m->error_code == KW_GROUP_AUTHORIZATION_FAILED;
    finish(j,
           mirror_failure(denied ? MIRROR_REFUSED : MIRROR_UNREACHABLE,
                          "the source names no coordinator for the group %.200s (%s)%s",
                          j->call->group, kw_error_name(m->error_code),
                          denied ? ". Give the mirror's user Describe on it" : ""),
           FAILURE_DELAY_MS);
}

static int send_find_coordinator(struct mirror_job *j)
{
    const struct kw_find_coordinator_request request = {.key = kw_str_of(j->call->group)};
    int16_t version = kcl_handshake_version(&j->connection->handshake, KW_API_FIND_COORDINATOR, 0,
                                            FIND_COORDINATOR_VERSION_MAX);
    return version < 0 ? -KB_EUNSUPPORTED
                       : mirror_connection_send(j->connection, KW_API_FIND_COORDINATOR, version,
                                                &request, on_coordinator);
}

static int send_request(struct mirror_job *j)
{
    struct mirror_call *call = j->call;
    int16_t version = kcl_handshake_version(&j->connection->handshake, call->api_key,
                                            call->version_min, call->version_max);
    if (version < 0)
        return -KB_EUNSUPPORTED;
    const void *request = call->prepare != NULL ? call->prepare(call, version) : call->request;
    if (call->api_key == KW_API_METADATA) {
        const struct kw_metadata_request *metadata = request;
        KB_ASSERT(!metadata->allow_auto_topic_creation);
        j->all_topics = metadata->topics_count < 0;
    }
    return mirror_connection_send(j->connection, call->api_key, version, request, on_response);
}

static void send_job(struct mirror_job *j)
{
    struct mirror_connection *c = j->connection;
    bool finds = j->to_any && j->call->target == MIRROR_TO_COORDINATOR;
    j->sent = (finds ? send_find_coordinator(j) : send_request(j)) == 0;
    c->deadline_ms = j->deadline_ms;
    if (!j->sent)
        finish(j,
               mirror_failure(MIRROR_UNSUPPORTED,
                              "%s:%u: it has no version of %s that a mirror can use. The source "
                              "must be Kafka 2.8 or later",
                              c->address.host, c->address.port,
                              kw_api_find(j->call->api_key)->name),
               FAILURE_DELAY_MS);
}

/* Returns when the job needs attention again, unless an event comes first. */
static uint64_t advance(struct mirror_job *j, uint64_t now_ms)
{
    if (j->connection == NULL && j->to_any)
        route_to_any(j);
    else if (j->connection == NULL)
        route_to_broker(j);
    struct mirror_connection *c = j->connection;
    if (c == NULL)
        return j->deadline_ms;
    c->used_ms = now_ms;
    if (c->state == MIRROR_CLOSED && now_ms < c->retry.due_ms)
        return c->retry.due_ms < j->deadline_ms ? c->retry.due_ms : j->deadline_ms;
    if (c->state == MIRROR_CLOSED)
        mirror_connection_open(c);
    else if (c->step == NULL && c->handshake.renew_ms != 0 && now_ms >= c->handshake.renew_ms)
        mirror_connection_renew(c);
    else if (c->step == NULL)
        send_job(j);
    return j->deadline_ms;
}

/* ---- settings ---- */

static void on_loaded(void *arg, struct mirror_settings *settings, uint64_t fingerprint)
{
    struct mirror_source *s = arg;
    s->load = NULL;
    s->loaded_ms = node_now(s->node);
    s->fingerprint = fingerprint;
    mirror_source_wake(s);
    if (settings == NULL)
        return;
    if (s->settings != NULL)
        kb_log_info("mirror", "event=mirror_settings_changed client=%s", s->client_id);
    (void)mirror_settings_unref(s->settings);
    s->settings = settings;
}

/* Returns whether calls must wait for the file. Settings that work stay in use meanwhile. */
static bool reload(struct mirror_source *s, uint64_t now_ms)
{
    bool due = s->settings == NULL || now_ms - s->loaded_ms >= RELOAD_MS;
    if (s->path != NULL && s->load == NULL && due && !TAILQ_EMPTY(&s->jobs))
        s->load = mirror_load_start(s->node, s->path, s->bootstrap, s->fingerprint, on_loaded, s);
    return s->load != NULL && (s->settings == NULL || s->settings->error != NULL);
}

static struct mirror_response *settings_failure(const struct mirror_source *s)
{
    if (s->addresses == NULL)
        return mirror_failure(MIRROR_BAD_SETTINGS,
                              "the mirror needs a valid name, and a source of the form HOST:PORT");
    if (s->settings->error == NULL)
        return NULL;
    return mirror_failure(MIRROR_BAD_SETTINGS, "%s on node %d: %s", s->path,
                          s->node->config.node_id, s->settings->error);
}

/* ---- the timer ---- */

static uint64_t earlier(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms < b_ms ? a_ms : b_ms;
}

static void connection_free(struct mirror_connection *c)
{
    mirror_connection_close(c);
    TAILQ_REMOVE(&c->source->connections, c, entries);
    (void)kb_free(c);
}

static bool is_awaited(const struct mirror_connection *c)
{
    const struct mirror_job *j = NULL;
    TAILQ_FOREACH(j, &c->source->jobs, entries)
    {
        if (j->connection == c)
            break;
    }
    return j != NULL;
}

/* Extends the deadline while a response is still arriving. A large batch may take minutes on a slow
 * link, and a retry would take as long again. */
static void extend_if_arriving(struct mirror_connection *c, uint64_t now_ms)
{
    enum { STALLED_MS = 10000, BYTES_MIN = 16 << 10 };
    struct mirror_job *j = NULL;
    uint32_t size_bytes = 0;
    size_t arrived_bytes = kb_conn_partial_frame(c->conn, &size_bytes).size;
    if (c->state != MIRROR_READY || arrived_bytes < c->arrived_bytes + BYTES_MIN)
        return;
    c->arrived_bytes = arrived_bytes;
    c->deadline_ms = now_ms + STALLED_MS;
    TAILQ_FOREACH(j, &c->source->jobs, entries)
    {
        if (j->connection == c && j->deadline_ms < c->deadline_ms)
            j->deadline_ms = c->deadline_ms;
    }
}

static void expire_connections(struct mirror_source *s, uint64_t now_ms)
{
    struct mirror_connection *c = NULL;
    struct mirror_connection *next = NULL;
    uint64_t idle_ms = (uint64_t)IDLE_MS + s->node->config.mirror_sync_interval_ms;
    TAILQ_FOREACH_SAFE(c, &s->connections, entries, next)
    {
        if (c->step != NULL && now_ms >= c->deadline_ms)
            extend_if_arriving(c, now_ms);
        if (c->step != NULL && now_ms >= c->deadline_ms)
            mirror_connection_fail(
                c, c->state == MIRROR_READY ? MIRROR_TIMED_OUT : MIRROR_UNREACHABLE,
                "it did not respond to %s in time. Check that broker and the network",
                kw_api_find(c->header.api_key)->name);
        else if (c->step == NULL && now_ms - c->used_ms >= idle_ms && !is_awaited(c))
            connection_free(c);
        else if (c->step == NULL && c->settings != s->settings)
            mirror_connection_close(c);
    }
}

static struct mirror_response *timeout_of(struct mirror_job *j)
{
    j->source->searching |= j->to_any;
    if (j->to_any)
        j->source->any_address = j->first_address + j->attempts + 1;
    if (j->failure != NULL)
        return mirror_response_ref(j->failure);
    if (j->connection == NULL)
        return mirror_failure(MIRROR_TIMED_OUT, "the mirror's settings were not read in time");
    return mirror_failure(MIRROR_TIMED_OUT,
                          "%s:%u: it did not respond in time. Check that broker and the network",
                          j->connection->address.host, j->connection->address.port);
}

/* Returns the earliest time at which one needs attention. */
static uint64_t run_jobs(struct mirror_source *s, uint64_t now_ms)
{
    bool loading = reload(s, now_ms);
    uint64_t next_ms = UINT64_MAX;
    struct mirror_response *failure = NULL;
    struct mirror_job *j = NULL;
    TAILQ_FOREACH(j, &s->jobs, entries)
    {
        bool waits = j->response == NULL && !j->sent;
        if (waits && now_ms >= j->deadline_ms)
            finish(j, timeout_of(j), 0);
        else if (waits && !loading && (failure = settings_failure(s)) != NULL)
            finish(j, failure, FAILURE_DELAY_MS);
        else if (waits && !loading)
            next_ms = earlier(next_ms, advance(j, now_ms));
        next_ms = earlier(next_ms, j->deadline_ms);
    }
    return next_ms;
}

static void on_timer(void *arg)
{
    struct mirror_source *s = arg;
    uint64_t now_ms = node_now(s->node);
    const struct mirror_connection *c = NULL;
    struct mirror_job *j = NULL;
    follow_mirror(s);
    expire_connections(s, now_ms);
    uint64_t next_ms = run_jobs(s, now_ms);
    TAILQ_FOREACH(c, &s->connections, entries)
    {
        next_ms = earlier(next_ms, c->step != NULL ? c->deadline_ms : now_ms + IDLE_MS);
    }
    if (next_ms != UINT64_MAX)
        kb_timer_arm(s->timer, next_ms > now_ms ? next_ms - now_ms : 0);
    now_ms = node_now(s->node);
    TAILQ_FOREACH(j, &s->jobs, entries)
    {
        if (j->response != NULL && now_ms >= j->deadline_ms)
            break;
    }
    if (j == NULL)
        return;
    struct mirror_call *call = j->call;
    struct mirror_response *response = mirror_response_ref(j->response);
    response->broker_id = j->broker_id;
    job_free(j);
    call->done(call, response); /* may free the source */
    (void)mirror_response_unref(response);
}

/* ---- life ---- */

struct mirror_source *mirror_source_new(struct node *n, const char *mirror_name,
                                        const char *bootstrap, const char *cluster_id)
{
    struct mirror_source *s = kb_new(struct mirror_source);
    bool valid = mirror_name_is_plain(kw_str_of(mirror_name));
    s->node = n;
    s->client_id = kb_asprintf("kvorum-mirror-%s", valid ? mirror_name : "");
    s->cluster_id = cluster_id != NULL ? kb_strdup(cluster_id) : NULL;
    s->timer = kb_timer_new(n->env, on_timer, s);
    s->rotated_ms = node_now(n);
    TAILQ_INIT(&s->jobs);
    TAILQ_INIT(&s->connections);
    if (!valid)
        return s;
    set_addresses(s, bootstrap, "");
    s->path = mirror_settings_path(n, mirror_name);
    if (s->path != NULL) {
        s->remedy = kb_asprintf("%s on node %d", s->path, n->config.node_id);
    } else {
        s->remedy = kb_asprintf("%s.properties, in a directory that kvorum.mirror.config.dir names "
                                "on every broker",
                                mirror_name);
        s->settings = mirror_settings_parse((struct kb_view){0}, bootstrap);
    }
    return s;
}

struct mirror_source *mirror_source_of(struct node *n, const struct meta_mirror *m)
{
    struct mirror_source *s = mirror_source_new(n, m->name, m->source, m->source_cluster_id);
    s->mirror_id = m->id;
    return s;
}

struct mirror_source *mirror_source_free(struct mirror_source *s)
{
    struct mirror_job *j = NULL;
    struct mirror_job *next_job = NULL;
    struct mirror_connection *c = NULL;
    struct mirror_connection *next = NULL;
    if (s == NULL)
        return NULL;
    TAILQ_FOREACH_SAFE(j, &s->jobs, entries, next_job)
    {
        job_free(j);
    }
    TAILQ_FOREACH_SAFE(c, &s->connections, entries, next)
    {
        connection_free(c);
    }
    mirror_metadata_free(s);
    (void)mirror_load_cancel(s->load);
    (void)mirror_settings_unref(s->settings);
    (void)kb_timer_free(s->timer);
    (void)kb_free(s->addresses);
    (void)kb_free(s->bootstrap);
    (void)kb_free(s->remembered);
    (void)kb_free(s->client_id);
    (void)kb_free(s->path);
    (void)kb_free(s->remedy);
    return kb_free(s);
}
