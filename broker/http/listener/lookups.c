/* Serves the requests that every instance of an application sends to the registry when it starts.
 *
 * After the login is checked, the state thread asks the leader of _schemas for the request's basis,
 * the data that its response depends on: the schema with an id, or the state of a subject. So the
 * leader checks the ACLs each time. If the response needs a schema parser, one job makes it for all
 * equal requests with an equal basis, and it is remembered. A request that has no basis or gets no
 * verdict becomes an ordinary job. */
#include "broker/http/listener/private.h"
#include "broker/http/registry/registry.h"
#include "broker/node/base/state.h"
#include "broker/features/registry/lookup.h"
#include "broker/server/base/mailbox.h"
#include "broker/server/env.h"
#include "proto/base/scoped.h"
#include "proto/cluster/unpack.h"

enum { ARENA_BYTES = 16 * NODE_LOOKUP_BYTES_MAX, VALID_LOGINS_MAX = 4096 };

enum wait { FOR_NOTHING, FOR_LOGIN, FOR_OWN_JOB, FOR_OTHER_JOB };

struct lookup {
    /* The state thread has these two from ask until on_response. */
    struct node_lookup call; /* must be the first member; owns its subject */
    struct kb_buf response;

    struct http_lookups *all;
    struct evhttp_request *rq;
    json_t *query;
    json_t *identity;
    const char *constant;
    uint64_t received_ms;
    struct http_digest request; /* the digest of the request without its caller's identity */
    enum wait wait;
    struct http_digest key; /* what the lookup waits for: a login, or another job's response */
    LIST_ENTRY(lookup) entries;
};

struct http_lookups {
    struct http_listener *listener;
    struct node *node; /* only for the state thread */
    struct srv_mailbox *to_node;
    struct srv_mailbox inbox;
    LIST_HEAD(, lookup) list; /* newest first */
    size_t count;
    /* Maps a digest of the credentials to an object with "principal", "roles" and "until_ms", or to
     * null while a job checks them. */
    json_t *logins;
    /* The digests that were valid at their last check, oldest first. The set only orders the queue,
     * and grants nothing. */
    json_t *valid_logins;
    struct http_responses responses;
};

static void lookup_free(struct lookup *k)
{
    LIST_REMOVE(k, entries);
    k->all->count--;
    kb_buf_release(&k->response);
    json_decref(k->query);
    json_decref(k->identity);
    (void)kb_free(kc_str(k->call.subject));
    (void)kb_free(k);
}

static bool waits_like(const struct lookup *k, enum wait wait, const struct http_digest *key)
{
    return k->wait == wait && strcmp(k->key.text, key->text) == 0;
}

/* Continues the lookup in a later event of the loop, because a job's watcher must not submit a
 * job. */
static void resume(struct lookup *k, void (*step)(void *unused, void *lookup, int64_t zero))
{
    k->wait = FOR_NOTHING;
    srv_mailbox_post(&k->all->inbox, &(struct srv_post){step, NULL, k}, 1);
}

/* Takes the value, and returns a new string. */
static char *text_of(json_t *value)
{
    char *text = json_dumps(value, JSON_COMPACT);
    KB_ASSERT(text != NULL);
    json_decref(value);
    return text;
}

/* Returns the digest of the value's JSON text followed by `more`. Takes ownership of the value. */
static struct http_digest digest_of(json_t *value, struct kb_view more)
{
    char *text = text_of(value);
    struct http_digest digest = http_digest_of(kb_view_str(text), more);
    (void)kb_free(text);
    return digest;
}

static struct kb_view view_of(struct evbuffer *body)
{
    return kb_view_of(evbuffer_pullup(body, -1), evbuffer_get_length(body));
}

/* ---- responding; each of these ends the lookup ---- */

static void reply(struct lookup *k, enum http_status status, struct kb_view body)
{
    struct http_listener *l = k->all->listener;
    if (status == HTTP_STATUS_UNAUTHORIZED || status == HTTP_STATUS_FORBIDDEN)
        http_log_refusal(l, k->query, status);
    (void)evbuffer_add(evhttp_request_get_output_buffer(k->rq), body.data, body.size);
    http_reply(k->rq, status, l->site->content_type);
    lookup_free(k);
    http_connections_trim(l);
}

static void reply_json(struct lookup *k, enum http_status status, json_t *taken)
{
    char *body = text_of(taken);
    reply(k, status, kb_view_str(body));
    (void)kb_free(body);
}

static void give_up(struct lookup *k, const char *why)
{
    k->all->listener->site->refuse(k->rq, HTTP_STATUS_UNAVAILABLE, why);
    lookup_free(k);
}

static void become_job(void *unused, void *lookup, int64_t zero)
{
    struct lookup *k = lookup;
    http_job_submit(k->all->listener, k->rq, json_incref(k->query));
    lookup_free(k);
}

/* ---- sharing a job's response ---- */

static void share(void *unused, void *lookup, int64_t zero);

/* Passes a job's response to the lookups that wait for it. If the response is only for the job's
 * own request, the oldest of those lookups runs its own job next. */
static bool on_result(void *arg, struct http_job_result result)
{
    struct lookup *first = arg;
    struct lookup *oldest = NULL;
    struct lookup *next = NULL;
    if (result.reuse == HTTP_REUSE_LATER)
        http_responses_put(&first->all->responses, &first->key, view_of(result.body));
    for (struct lookup *k = LIST_FIRST(&first->all->list); k != NULL; k = next) {
        next = LIST_NEXT(k, entries);
        if (!waits_like(k, FOR_OTHER_JOB, &first->key))
            continue;
        if (result.reuse == HTTP_REUSE_LATER || result.reuse == HTTP_REUSE_NOW)
            reply(k, result.status, view_of(result.body));
        else
            oldest = k;
    }
    if (oldest != NULL)
        resume(oldest, share);
    lookup_free(first);
    return false;
}

static void share(void *unused, void *lookup, int64_t zero)
{
    struct lookup *k = lookup;
    struct kb_view body = http_responses_get(&k->all->responses, &k->key);
    if (body.data != NULL) {
        reply(k, HTTP_STATUS_OK, body);
        return;
    }
    const struct lookup *other = LIST_FIRST(&k->all->list);
    while (other != NULL && !waits_like(other, FOR_OWN_JOB, &k->key))
        other = LIST_NEXT(other, entries);
    k->wait = other != NULL ? FOR_OTHER_JOB : FOR_OWN_JOB;
    if (other == NULL)
        http_job_watch(k->all->listener, k->rq, json_incref(k->query), on_result, k);
}

static void take_schema(struct lookup *k, const Kvorum__RegistrySchema *s)
{
    if (!http_registry_reformats(json_object_get(k->query, "params"), s)) {
        reply_json(k, HTTP_STATUS_OK, http_registry_id_json(s));
        return;
    }
    k->key = digest_of(json_pack("[O?, i, o]", json_object_get(k->query, "load_id"), s->id,
                                 http_registry_id_json(s)),
                       kb_view_str(""));
    share(NULL, k, 0);
}

/* The leader's response is part of the key for sharing, because its load_id and changed_at identify
 * the state of an existing subject. */
static void take_subject(struct lookup *k)
{
    k->key = http_digest_of(kb_view_str(k->request.text),
                            kb_view_of(k->response.data, k->response.size));
    share(NULL, k, 0);
}

static void on_response(void *owner, void *lookup, int64_t unused)
{
    struct lookup *k = lookup;
    ProtobufCMessage *message = NULL;
    KB_SCOPED_ARENA arena = kb_arena_empty(ARENA_BYTES);
    if (k->response.size > 0)
        (void)kc_unpack(&kvorum__registry_response__descriptor, &arena,
                        kb_view_of(k->response.data, k->response.size), NODE_LOOKUP_BYTES_MAX,
                        &message);
    const Kvorum__RegistryResponse *r = (const Kvorum__RegistryResponse *)message;
    int code = r != NULL && r->error == KW_NONE ? r->code : KC_REGISTRY_UNAVAILABLE;
    bool has_basis = code == KC_REGISTRY_OK && r->n_schemas > 0;
    /* Without a load_id, as for an absent subject, the job's response is not remembered. */
    if (has_basis)
        (void)json_object_set_new(k->query, "load_id", json_integer(r->load_id));
    if (k->call.subject != NULL &&
        (has_basis || code == KC_REGISTRY_NO_SUBJECT || code == KC_REGISTRY_NO_VERSION)) {
        take_subject(k);
    } else if (has_basis) {
        take_schema(k, r->schemas[0]);
    } else if (code == KC_REGISTRY_NO_SCHEMA || code == KC_REGISTRY_DENIED) {
        reply_json(
            k, (enum http_status)(code / 100),
            json_pack("{s:i, s:o}", "error_code", code, "message", cli_text_json(r->message)));
    } else {
        become_job(NULL, k, 0);
    }
}

/* ---- asking the leader ---- */

/* On either thread. */
static void post_response(struct node_lookup *call, struct kb_view response)
{
    struct lookup *k = (struct lookup *)call;
    if (response.size > 0)
        kb_buf_append(&k->response, response.data, response.size);
    srv_mailbox_post(&k->all->inbox, &(struct srv_post){on_response, NULL, k}, 1);
}

/* On the state thread. */
static void call_leader(void *node, void *call, int64_t unused)
{
    node_registry_look_up(node, call);
}

/* Asks the leader of _schemas for the request's basis. The login has been checked, if the listener
 * has logins. */
static void ask(void *unused, void *lookup, int64_t zero)
{
    struct lookup *k = lookup;
    const char *roles = cli_json_text(k->identity, "roles");
    k->call.principal = k->identity != NULL ? cli_json_text(k->identity, "principal") : NULL;
    k->call.roles = *roles != '\0' ? roles : NULL;
    k->call.host = cli_json_text(json_object_get(k->query, "visitor"), "host");
    k->call.done = post_response;
    if (k->constant != NULL)
        reply(k, HTTP_STATUS_OK, kb_view_str(k->constant));
    else if (k->call.id == 0 && k->call.subject == NULL)
        become_job(NULL, k, 0);
    else
        srv_mailbox_post(k->all->to_node, &(struct srv_post){call_leader, k->all->node, &k->call},
                         1);
}

/* ---- logins ---- */

static void log_in(void *unused, void *lookup, int64_t zero);

static bool is_current(const json_t *identity, uint64_t now_ms)
{
    return now_ms < (uint64_t)json_integer_value(json_object_get(identity, "until_ms"));
}

/* Continues a lookup that has waited for another request's check of the same login. A request that
 * arrived during a refused check is checked again, because the password may have become valid
 * meanwhile. */
static void follow_login(struct lookup *k, struct http_job_result result, json_t *identity)
{
    k->identity = json_incref(identity);
    if (identity != NULL)
        resume(k, ask);
    else if (result.body == NULL)
        give_up(k, "the login could not be checked. Try again");
    else if (result.status != HTTP_STATUS_UNAUTHORIZED && result.status != HTTP_STATUS_UNAVAILABLE)
        resume(k, become_job);
    else if (k->received_ms >= result.login_ms)
        resume(k, log_in);
    else
        reply(k, result.status, view_of(result.body));
}

static void note_verdict(struct http_lookups *all, const struct http_digest *key, bool valid)
{
    json_t *set = all->valid_logins;
    (void)json_object_del(set, key->text);
    if (valid)
        (void)json_object_set_new(set, key->text, json_true());
    if (json_object_size(set) > VALID_LOGINS_MAX)
        (void)json_object_del(set, json_object_iter_key(json_object_iter(set)));
}

/* Takes the result of a login job. After a refusal, the job itself responds to its own request. */
static bool on_login(void *arg, struct http_job_result result)
{
    struct lookup *first = arg;
    struct http_lookups *all = first->all;
    const struct http_digest key = first->key;
    bool refused = result.status == HTTP_STATUS_UNAUTHORIZED ||
                   result.status == HTTP_STATUS_UNAVAILABLE;
    json_t *identity = NULL;
    struct lookup *next = NULL;
    if (result.status == HTTP_STATUS_OK)
        identity = json_loadb((const char *)evbuffer_pullup(result.body, -1),
                              evbuffer_get_length(result.body), 0, NULL);
    (void)json_object_set_new(identity, "until_ms",
                              json_integer((json_int_t)result.login_ms + HTTP_LOGIN_MS));
    if (json_object_set(all->logins, key.text, identity) < 0)
        (void)json_object_del(all->logins, key.text);
    if (identity != NULL || result.status == HTTP_STATUS_UNAUTHORIZED)
        note_verdict(all, &key, identity != NULL);
    if (refused)
        lookup_free(first);
    for (struct lookup *k = LIST_FIRST(&all->list); k != NULL; k = next) {
        next = LIST_NEXT(k, entries);
        if (waits_like(k, FOR_LOGIN, &key))
            follow_login(k, result, identity);
    }
    json_decref(identity);
    return !refused;
}

static void log_in(void *unused, void *lookup, int64_t zero)
{
    struct lookup *k = lookup;
    json_t *identity = json_object_get(k->all->logins, k->key.text);
    if (is_current(identity, cli_now_ms())) {
        k->identity = json_incref(identity);
        ask(NULL, k, 0);
        return;
    }
    k->wait = FOR_LOGIN;
    if (json_is_null(identity))
        return;
    json_t *query = json_copy(k->query);
    (void)json_object_set_new(query, "method", json_string(HTTP_REGISTRY_IDENTIFY));
    (void)json_object_del(query, "body");
    (void)json_object_set_new(
        query, "was_valid",
        json_boolean(json_object_get(k->all->valid_logins, k->key.text) != NULL));
    (void)json_object_set_new(k->all->logins, k->key.text, json_null());
    http_job_watch(k->all->listener, k->rq, query, on_login, k);
}

/* ---- the interface ---- */

void http_lookups_expire(struct http_lookups *all, uint64_t now_ms)
{
    void *next = NULL;
    struct lookup *later = NULL;
    if (all == NULL)
        return;
    for (void *at = json_object_iter(all->logins); at != NULL; at = next) {
        const json_t *identity = json_object_iter_value(at);
        next = json_object_iter_next(all->logins, at);
        if (!json_is_null(identity) && !is_current(identity, now_ms))
            (void)json_object_del(all->logins, json_object_iter_key(at));
    }
    for (struct lookup *k = LIST_FIRST(&all->list); k != NULL; k = later) {
        later = LIST_NEXT(k, entries);
        if (k->wait == FOR_OTHER_JOB && k->received_ms + HTTP_QUERY_MS <= now_ms)
            give_up(k, "the cluster did not respond in time");
    }
}

static struct lookup *lookup_new(struct http_lookups *all, struct evhttp_request *rq, json_t *query)
{
    const struct http_registry_request request = http_registry_request_of(query);
    KB_SCOPED_ARENA arena = kb_arena_empty(ARENA_BYTES);
    struct http_registry_basis basis = http_registry_basis(&request, &arena);
    struct lookup *k = kb_new(struct lookup);
    *k =
        (struct lookup){.call = {.id = basis.id,
                                 .subject = basis.subject != NULL ? kb_strdup(basis.subject) : NULL,
                                 .version = basis.version},
                        .all = all,
                        .rq = rq,
                        .query = query,
                        .constant = basis.constant,
                        .received_ms = cli_now_ms()};
    k->request = digest_of(json_pack("[s, s, O, b]", request.method, request.path,
                                     json_object_get(query, "params"), request.from_java),
                           kb_view_str(request.body));
    LIST_INSERT_HEAD(&all->list, k, entries);
    all->count++;
    return k;
}

/* Whether there is memory for the request's body. Equal requests share one copy. Requests whose
 * login is not checked yet have a budget of their own, so that wrong passwords cannot use up the
 * budget of valid users. */
static bool has_room_for_body(struct lookup *k, bool logs_in)
{
    size_t bytes = json_string_length(json_object_get(k->query, "body"));
    for (const struct lookup *other = LIST_NEXT(k, entries); bytes > 0 && other != NULL;
         other = LIST_NEXT(other, entries)) {
        json_t *body = json_object_get(other->query, "body");
        if (strcmp(other->request.text, k->request.text) == 0)
            return json_object_set(k->query, "body", body) == 0;
        if ((other->wait == FOR_LOGIN) == logs_in)
            bytes += json_string_length(body) / body->refcount;
    }
    return bytes <= HTTP_REQUESTS_BYTES_MAX;
}

void http_lookups_submit(struct http_lookups *all, struct evhttp_request *rq, json_t *query)
{
    if (all->count >= all->listener->connections_max) {
        http_job_submit(all->listener, rq, query);
        return;
    }
    struct lookup *k = lookup_new(all, rq, query);
    json_t *login = json_object_get(query, "login");
    if (login != NULL)
        k->key = digest_of(json_incref(login), kb_view_str(cli_json_text(
                                                   json_object_get(query, "params"), "mechanism")));
    bool logs_in = login != NULL &&
                   !is_current(json_object_get(all->logins, k->key.text), k->received_ms);
    if (!has_room_for_body(k, logs_in)) {
        http_refuse_busy(all->listener, rq);
        lookup_free(k);
    } else if (login != NULL) {
        log_in(NULL, k, 0);
    } else {
        ask(NULL, k, 0);
    }
}

void http_lookups_next_round(struct http_lookups *all)
{
    if (all != NULL)
        srv_mailbox_next_round(&all->inbox);
}

bool http_lookups_open(struct http_listener *l, struct node *node)
{
    l->lookups = kb_new(struct http_lookups);
    *l->lookups = (struct http_lookups){.listener = l,
                                        .node = node,
                                        .to_node = srv_env_mailbox((struct srv_env *)node->env),
                                        .logins = json_object(),
                                        .valid_logins = json_object(),
                                        .responses.bodies = json_object()};
    return srv_mailbox_init(&l->lookups->inbox, l->base) == 0;
}

struct http_lookups *http_lookups_close(struct http_lookups *all)
{
    if (all == NULL)
        return NULL;
    struct lookup *next = NULL;
    for (struct lookup *k = LIST_FIRST(&all->list); k != NULL; k = next) {
        next = LIST_NEXT(k, entries);
        node_calls_cancel(&k->call.call);
        give_up(k, "the broker is stopping");
    }
    srv_mailbox_release(&all->inbox);
    json_decref(all->logins);
    json_decref(all->valid_logins);
    json_decref(all->responses.bodies);
    return kb_free(all);
}
