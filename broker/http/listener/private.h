#ifndef HTTP_LISTENER_PRIVATE_H
#define HTTP_LISTENER_PRIVATE_H

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <event2/http.h>
#include <pthread.h>

#include "broker/admin/util/util.h"
#include "broker/http/listener/listener.h"
#include "broker/http/query/query.h"
#include "broker/tls/context.h"
#include "proto/base/log.h"
#include "proto/base/loggers.h"
#include "proto/base/queue.h"

#define HTTP_CHANGE_PATH "/api/v1/change"
#define HTTP_RECORDS_KEY "kvorum.http.records.enable"
#define HTTP_CHANGES_KEY "kvorum.http.changes.enable"

enum {
    HTTP_CONNECTIONS_MAX = 128,         /* of the console */
    HTTP_REQUESTS_BYTES_MAX = 16 << 20, /* of all incomplete requests, and of all queued ones */
    HTTP_HEADER_BYTES_MAX = 32 << 10,
    HTTP_RESPONSE_BYTES_MAX = 64 << 20, /* of one response, and at most of all unsent ones */
    HTTP_EXCHANGE_MS = 30000,           /* from one request of a connection to the next */
    HTTP_QUERY_MS = 15000,              /* including its time in the queue, unless it is a change */
    /* How long the registry reuses a login, and so how long a changed password still works. */
    HTTP_LOGIN_MS = 5000,
};

/* What the state thread last published. */
struct http_snapshot {
    enum node_state state;
    const char *out_of_sync; /* a static reason, or NULL */
    bool refuses_stores;
    json_t *peers;
    uint64_t at_ms;
};

struct http_stores {
    SSL_CTX *context; /* a reference; NULL without TLS */
    char *trust;      /* the CAs for queries, as PEM; NULL: those of the settings */
};

/* How kvorum.http.query.memory.max.bytes is divided. */
struct http_query_limits {
    size_t processes;     /* for monitoring, and as many for browsing and for the registry */
    int64_t memory_bytes; /* of each */
};

struct http_changes {
    bool enabled;
    json_t *ids; /* of the latest changes, oldest first */
};

struct http_site {
    const char *name; /* of the thread */
    const char *key;  /* the setting with its address */
    const char *content_type;
    const char *too_large; /* the error for such a response */
    size_t connections_max;
    size_t body_bytes_max;
    const char *body_refusal; /* the content of a 413; NULL leaves evhttp's HTML */
    void (*route)(struct http_listener *l, struct evhttp_request *rq, const char *path,
                  const struct http_snapshot *s);
    /* Ends a request with an error in the site's format. */
    void (*refuse)(struct evhttp_request *rq, enum http_status status, const char *text);
};

struct http_listener {
    const struct http_site *site;
    const struct srv_url *url;
    size_t connections_max; /* the site's, or fewer if descriptors are scarce */
    const struct srv_config *config;
    struct http_query_limits limits;
    uint64_t visitor_key; /* secret: see broker/node/request/visitor.h */
    pthread_t thread;
    bool running;
    int stop_fd;
    pthread_mutex_t lock;
    struct http_snapshot snapshot;  /* under lock */
    struct http_stores next_stores; /* under lock */

    /* The rest belongs to the HTTP thread. */
    struct event_base *base;
    struct evhttp *http;
    struct evconnlistener *acceptor; /* owned by http */
    struct event *stop;
    struct event *tick;
    struct http_stores stores;
    TAILQ_HEAD(, http_connection) connections; /* least recently used first */
    TAILQ_HEAD(, http_spare) spares;           /* most recently used first */
    TAILQ_HEAD(, http_job) jobs;               /* oldest first */
    struct kb_log_rate rate;
    struct kb_log_burst refusals;
    bool serves_records;
    struct http_changes changes;
    struct http_lookups *lookups; /* NULL for the console */
};

/* ---- reply.c: each ends the request ---- */

void http_add_header(struct evhttp_request *rq, const char *name, const char *value);
/* The body is in the request's output buffer. */
void http_reply(struct evhttp_request *rq, enum http_status status, const char *type);
void http_reply_value(struct evhttp_request *rq, enum http_status status, const char *type,
                      json_t *taken);
/* These two have the format of the console. */
void http_reply_json(struct evhttp_request *rq, enum http_status status, json_t *taken);
void http_reply_error(struct evhttp_request *rq, enum http_status status, const char *text);

/* ---- connections.c ---- */

struct bufferevent *http_connection_new(struct event_base *base, void *listener);
void http_connection_touch(struct http_listener *l, struct evhttp_request *rq);
/* Close the connections that exceed a limit. */
void http_connections_trim(struct http_listener *l);
/* After evhttp_free. */
void http_connections_free(struct http_listener *l);

/* ---- jobs.c ---- */

struct http_query_limits http_query_limits(const struct srv_config *config);
/* Respond to rq with the result of a query (query/query.h). Takes the query. */
void http_job_submit(struct http_listener *l, struct evhttp_request *rq, json_t *query);
/* The same for the registry, and fn sees the result first, exactly once. If it returns true, which
 * it may only with a body, it takes the request back. It must not submit a job. */
struct http_job_result {
    enum http_status status;
    struct evbuffer *body; /* borrowed; NULL if no process has responded */
    uint64_t login_ms;     /* when that process started */
    char reuse;            /* an enum http_reuse, or 0 */
};
typedef bool http_job_fn(void *arg, struct http_job_result result);
void http_job_watch(struct http_listener *l, struct evhttp_request *rq, json_t *query,
                    http_job_fn *fn, void *arg);
/* Refuses the request with status 503, because a queue is full. */
void http_refuse_busy(struct http_listener *l, struct evhttp_request *rq);
/* Writes the audit line of a 401 or 403. */
void http_log_refusal(struct http_listener *l, const json_t *query, enum http_status status);
/* Fail the jobs whose deadline is not after now_ms. */
void http_jobs_expire(struct http_listener *l, uint64_t now_ms);

/* ---- lookups.c ---- */

/* The state thread calls these two while the HTTP thread does not run. The first sets l->lookups,
 * also if it fails. The second accepts NULL and returns NULL. */
bool http_lookups_open(struct http_listener *l, struct node *node);
struct http_lookups *http_lookups_close(struct http_lookups *all);
/* Responds to a request of the registry, with a job only if it needs one. Takes the query. */
void http_lookups_submit(struct http_lookups *all, struct evhttp_request *rq, json_t *query);
/* Call it after each round of the loop. Accepts NULL. */
void http_lookups_next_round(struct http_lookups *all);
/* Forgets old logins, and fails the requests that have waited too long. Accepts NULL. */
void http_lookups_expire(struct http_lookups *all, uint64_t now_ms);

/* ---- responses.c ---- */

/* A cache of response bodies, keyed by a digest of all that they depend on. The oldest are evicted
 * for new ones. */
struct http_responses {
    json_t *bodies; /* an object, which the owner creates and frees */
    size_t bytes;
};
struct http_digest {
    char text[45]; /* SHA-256 in base64 */
};
struct http_digest http_digest_of(struct kb_view first, struct kb_view second);
/* Returns the cached body, which is valid until the next put. Its data is NULL if there is none. */
struct kb_view http_responses_get(const struct http_responses *all, const struct http_digest *key);
/* Stores a copy of the body, unless it is too large. */
void http_responses_put(struct http_responses *all, const struct http_digest *key,
                        struct kb_view body);

/* ---- spares.c ---- */

/* A query process. All is zero without one. */
struct http_process {
    pid_t pid;
    struct bufferevent *stream; /* the process's stdin and stdout */
    uint64_t started_ms;
};
/* Kills it if it runs. */
void http_process_end(struct http_process *p);
/* Takes the process that has responded to this query. */
void http_spare_keep(struct http_listener *l, const json_t *query, struct http_process *p);
/* A kept process with the query's login and address. The caller sets its stream's callbacks. */
bool http_spare_take(struct http_listener *l, const json_t *query, struct http_process *ret);
/* Ends those that are too old or too many. */
void http_spares_trim(struct http_listener *l, size_t count_max, uint64_t now_ms);

/* ---- changes.c ---- */

/* Respond to a POST of a change. refusal is NULL, or why no path is served to this request. */
void http_change_route(struct http_listener *l, struct evhttp_request *rq, const char *refusal);
/* Log how the query of a change has ended, unless it was refused before it could begin. */
void http_change_log(const struct http_listener *l, const json_t *query, enum http_status status,
                     struct evbuffer *body /* NULL: none */);

/* ---- sign_on.c ---- */

/* A new object with what the page needs for single sign-on, or NULL if that is off. */
json_t *http_sign_on_json(const struct srv_config *c);
/* Respond to a POST of a grant (query/grant.h). refusal is as for a change. */
void http_sign_on_route(struct http_listener *l, struct evhttp_request *rq, const char *refusal);

/* ---- request.c ---- */

/* NULL if absent. */
const char *http_header(struct evhttp_request *rq, const char *name);
/* The visitor's IP address, in a new string. */
char *http_peer_address(struct evhttp_request *rq);
/* A new query (query/query.h). NULL, after responding, if the login is missing or the parameters
 * are malformed. */
json_t *http_query_new(const struct http_listener *l, struct evhttp_request *rq, const char *path);

/* ---- routes.c ---- */

bool http_is_probe(const char *path);
void http_reply_probe(struct evhttp_request *rq, const struct http_snapshot *s, const char *path);
/* Passes a request to the listener's site. */
void http_route(struct evhttp_request *rq, void *listener);

#endif
