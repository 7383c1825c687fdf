/* GET /schemas/ids/N, which every consumer sends. The state thread asks the leader of _schemas, so
 * no process is involved and no lookup waits for another. Jobs only check a login and convert a
 * schema to another format, and their results are kept. A lookup that gets no verdict becomes an
 * ordinary job, which waits for a leader. */
#include "broker/http/listener/private.h"
#include "broker/http/registry/input.h"
#include "broker/http/registry/registry.h"
#include "broker/node/base/state.h"
#include "broker/features/registry/lookup.h"
#include "broker/server/base/mailbox.h"
#include "broker/server/env.h"
#include "proto/cluster/unpack.h"

enum { FORMATTED_BYTES_MAX = 4 << 20, ARENA_BYTES = 16 * NODE_LOOKUP_BYTES_MAX };

struct lookup {
    /* The state thread has these two from ask until on_response. */
    struct node_lookup call; /* first */
    struct kb_buf response;

    struct http_lookups *all;
    struct evhttp_request *rq;
    json_t *query;
    json_t *identity;
    char *awaited_login; /* a key of `logins`, or NULL */
    char *format_key;    /* of `formatted` */
    LIST_ENTRY(lookup) entries;
};

struct http_lookups {
    struct http_listener *listener;
    struct node *node; /* only for the state thread */
    struct srv_mailbox *to_node;
    struct srv_mailbox inbox;
    LIST_HEAD(, lookup) list;
    size_t count;
    /* By credentials: "principal", "roles" and "until_ms", or null while a job checks them. */
    json_t *logins;
    /* Bodies, by the id and the stored contents, which the leader returns each time. */
    json_t *formatted;
    size_t formatted_bytes;
};

static void lookup_free(struct lookup *k)
{
    LIST_REMOVE(k, entries);
    k->all->count--;
    kb_buf_release(&k->response);
    json_decref(k->query);
    json_decref(k->identity);
    (void)kb_free(k->awaited_login);
    (void)kb_free(k->format_key);
    (void)kb_free(k);
}

/* Takes the value, and returns a new string. */
static char *text_of(json_t *value)
{
    char *text = json_dumps(value, JSON_COMPACT);
    KB_ASSERT(text != NULL);
    json_decref(value);
    return text;
}

/* ---- responding; each of these ends the lookup ---- */

static void reply(struct lookup *k, enum http_status status, const char *body)
{
    struct http_listener *l = k->all->listener;
    if (status == HTTP_STATUS_FORBIDDEN)
        http_log_refusal(l, k->query, status);
    (void)evbuffer_add(evhttp_request_get_output_buffer(k->rq), body, strlen(body));
    http_reply(k->rq, status, l->site->content_type);
    lookup_free(k);
    http_connections_trim(l);
}

static void reply_json(struct lookup *k, enum http_status status, json_t *taken)
{
    char *body = text_of(taken);
    reply(k, status, body);
    (void)kb_free(body);
}

static bool on_formatted(void *arg, struct http_job_result result)
{
    struct lookup *k = arg;
    struct http_lookups *all = k->all;
    size_t size = result.status == HTTP_STATUS_OK ? evbuffer_get_length(result.body) : 0;
    const char *body = size > 0 ? (const char *)evbuffer_pullup(result.body, -1) : NULL;
    /* An unchanged schema has not parsed. It may once a lost reference has been imported. */
    if (body != NULL && memmem(k->format_key, strlen(k->format_key), body, size) == NULL) {
        if (all->formatted_bytes + size > FORMATTED_BYTES_MAX) {
            (void)json_object_clear(all->formatted);
            all->formatted_bytes = 0;
        }
        all->formatted_bytes += strlen(k->format_key) + size;
        (void)json_object_set_new(all->formatted, k->format_key, json_stringn(body, size));
    }
    lookup_free(k);
    return false;
}

static void reply_schema(struct lookup *k, const Kvorum__RegistrySchema *s)
{
    if (!http_registry_reformats(json_object_get(k->query, "params"), s)) {
        reply_json(k, HTTP_STATUS_OK, http_registry_id_json(s));
        return;
    }
    k->format_key = text_of(json_pack("[i, o]", s->id, http_registry_id_json(s)));
    const char *body = json_string_value(json_object_get(k->all->formatted, k->format_key));
    if (body != NULL)
        reply(k, HTTP_STATUS_OK, body);
    else
        http_job_watch(k->all->listener, k->rq, json_incref(k->query), on_formatted, k);
}

static void on_response(void *owner, void *lookup, int64_t unused)
{
    struct lookup *k = lookup;
    ProtobufCMessage *message = NULL;
    struct kb_arena arena;
    kb_arena_init(&arena, ARENA_BYTES);
    if (k->response.size > 0)
        (void)kc_unpack(&kvorum__registry_response__descriptor, &arena,
                        kb_view_of(k->response.data, k->response.size), NODE_LOOKUP_BYTES_MAX,
                        &message);
    const Kvorum__RegistryResponse *r = (const Kvorum__RegistryResponse *)message;
    int code = r != NULL && r->error == KW_NONE ? r->code : KC_REGISTRY_UNAVAILABLE;
    if (code == KC_REGISTRY_OK && r->n_schemas > 0) {
        reply_schema(k, r->schemas[0]);
    } else if (code == KC_REGISTRY_NO_SCHEMA || code == KC_REGISTRY_DENIED) {
        reply_json(
            k, (enum http_status)(code / 100),
            json_pack("{s:i, s:o}", "error_code", code, "message", cli_text_json(r->message)));
    } else {
        http_job_submit(k->all->listener, k->rq, json_incref(k->query));
        lookup_free(k);
    }
    kb_arena_release(&arena);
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

/* identity is NULL if the listener has no logins. */
static void ask(struct lookup *k, json_t *identity)
{
    const char *roles = cli_json_text(identity, "roles");
    k->identity = json_incref(identity);
    k->call.principal = identity != NULL ? cli_json_text(identity, "principal") : NULL;
    k->call.roles = *roles != '\0' ? roles : NULL;
    k->call.host = cli_json_text(json_object_get(k->query, "visitor"), "host");
    k->call.done = post_response;
    srv_mailbox_post(k->all->to_node, &(struct srv_post){call_leader, k->all->node, &k->call}, 1);
}

/* ---- logins ---- */

static bool is_current(const json_t *identity, uint64_t now_ms)
{
    return now_ms < (uint64_t)json_integer_value(json_object_get(identity, "until_ms"));
}

/* After a refusal the job responds to its own request, and those that waited get their own jobs. */
static bool on_login(void *arg, struct http_job_result result)
{
    struct lookup *first = arg;
    struct http_lookups *all = first->all;
    char *key = kb_strdup(first->awaited_login);
    bool refused = result.status == HTTP_STATUS_UNAUTHORIZED ||
                   result.status == HTTP_STATUS_UNAVAILABLE;
    json_t *identity = NULL;
    if (result.status == HTTP_STATUS_OK)
        identity = json_loadb((const char *)evbuffer_pullup(result.body, -1),
                              evbuffer_get_length(result.body), 0, NULL);
    (void)json_object_set_new(identity, "until_ms",
                              json_integer((json_int_t)result.login_ms + HTTP_LOGIN_MS));
    if (json_object_set(all->logins, key, identity) < 0)
        (void)json_object_del(all->logins, key);
    for (struct lookup *k = LIST_FIRST(&all->list); k != NULL; k = LIST_NEXT(k, entries)) {
        if (k->awaited_login == NULL || strcmp(k->awaited_login, key) != 0)
            continue;
        k->awaited_login = kb_free(k->awaited_login);
        if (identity != NULL)
            ask(k, identity);
        else if (k != first || !refused)
            post_response(&k->call, (struct kb_view){0});
    }
    if (refused)
        lookup_free(first);
    json_decref(identity);
    (void)kb_free(key);
    return !refused;
}

static void log_in(struct lookup *k)
{
    char *key =
        text_of(json_pack("[O, O?]", json_object_get(k->query, "login"),
                          json_object_get(json_object_get(k->query, "params"), "mechanism")));
    json_t *identity = json_object_get(k->all->logins, key);
    if (is_current(identity, cli_now_ms())) {
        (void)kb_free(key);
        ask(k, identity);
        return;
    }
    k->awaited_login = key;
    if (json_is_null(identity))
        return;
    json_t *query = json_copy(k->query);
    (void)json_object_set_new(query, "method", json_string(HTTP_REGISTRY_IDENTIFY));
    (void)json_object_set_new(k->all->logins, key, json_null());
    http_job_watch(k->all->listener, k->rq, query, on_login, k);
}

void http_lookups_forget_logins(struct http_lookups *all, uint64_t now_ms)
{
    void *next = NULL;
    for (void *at = all != NULL ? json_object_iter(all->logins) : NULL; at != NULL; at = next) {
        const json_t *identity = json_object_iter_value(at);
        next = json_object_iter_next(all->logins, at);
        if (!json_is_null(identity) && !is_current(identity, now_ms))
            (void)json_object_del(all->logins, json_object_iter_key(at));
    }
}

/* ---- the interface ---- */

static bool asks_for_id(const json_t *query, int64_t *ret_id)
{
    const char *path = cli_json_text(query, "path");
    return strcmp(cli_json_text(query, "method"), "GET") == 0 &&
           *cli_json_text(query, "body") == '\0' &&
           json_object_get(json_object_get(query, "params"), "subjectPrefix") == NULL &&
           http_rest_matches("/schemas/ids/N", path) &&
           cli_parse_number(strrchr(path, '/') + 1, 1, INT32_MAX, ret_id);
}

void http_lookups_submit(struct http_lookups *all, struct evhttp_request *rq, json_t *query)
{
    int64_t id = 0;
    if (!asks_for_id(query, &id) || all->count >= all->listener->connections_max) {
        http_job_submit(all->listener, rq, query);
        return;
    }
    struct lookup *k = kb_new(struct lookup);
    *k = (struct lookup){.call.id = (int32_t)id, .all = all, .rq = rq, .query = query};
    LIST_INSERT_HEAD(&all->list, k, entries);
    all->count++;
    if (json_object_get(query, "login") != NULL)
        log_in(k);
    else
        ask(k, NULL);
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
                                        .formatted = json_object()};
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
        all->listener->site->refuse(k->rq, HTTP_STATUS_UNAVAILABLE, "the broker is stopping");
        lookup_free(k);
    }
    srv_mailbox_release(&all->inbox);
    json_decref(all->logins);
    json_decref(all->formatted);
    return kb_free(all);
}
