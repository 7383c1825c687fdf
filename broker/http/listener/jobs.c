/* Runs queries in child processes, a few at a time. Equal queries share one process and one copy of
 * the response; their credentials and the browser's address must be equal too. Changes never share.
 * For the registry, whose clients must read what they have written, lookups.c decides what is
 * shared. */
#include <spawn.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "broker/http/listener/private.h"
#include "broker/http/registry/registry.h"
#include "proto/base/assert.h"
#include "proto/base/quote.h"

enum { SHARING_MAX = HTTP_CONNECTIONS_MAX / 2, STATUS_DIGITS = 3 };
enum { CHANGE_QUEUE_MS = 8000 }; /* once it runs, a change gets all of HTTP_QUERY_MS */
enum { PROCESSES_MAX = 3, AMPLE_BYTES = 64 << 20 };

/* The order of the queue. Logins go first, because many requests may wait for each. */
enum rank {
    KNOWN_LOGIN, /* valid at its last check, so that password guesses cannot delay it */
    NEW_LOGIN,
    SUSPECT_LOGIN, /* a new login from an address that has had another one refused */
    NO_LOGIN,      /* any other job; queued together with the suspect logins */
};

struct http_job {
    struct http_listener *listener;
    json_t *query;
    /* evhttp keeps a request until we respond, even if its connection closes. */
    struct evhttp_request *requests[SHARING_MAX];
    size_t requests_count;
    uint64_t deadline_ms;
    struct http_process process; /* none while it is queued */
    http_job_fn *watcher;        /* may be NULL */
    void *arg;
    enum rank rank;
    TAILQ_ENTRY(http_job) entries;
};

static void start_queued(struct http_listener *l);

/* With little memory, fewer processes run at once, so that each can still do its job. */
struct http_query_limits http_query_limits(const struct srv_config *config)
{
    int64_t half = srv_config_int(config, "kvorum.http.query.memory.max.bytes") / 2;
    int64_t processes = MAX(MIN(half / AMPLE_BYTES, PROCESSES_MAX), 1);
    return (struct http_query_limits){(size_t)processes, half / processes};
}

static void job_free(struct http_job *j)
{
    TAILQ_REMOVE(&j->listener->jobs, j, entries);
    http_process_end(&j->process);
    json_decref(j->query);
    (void)kb_free(j);
}

static bool is_change(const json_t *query)
{
    return json_object_get(query, "change") != NULL;
}

static bool is_console(const struct http_listener *l)
{
    return l->site == &http_console_site;
}

static const char *host_of(const json_t *query)
{
    return cli_json_text(json_object_get(query, "visitor"), "host");
}

/* Whether the job only checks a login, for the registry. */
static bool is_login(const struct http_job *j)
{
    return j->rank != NO_LOGIN;
}

static bool is_from(const struct http_job *j, const char *host)
{
    return strcmp(host_of(j->query), host) == 0;
}

static enum rank rank_of(const struct http_listener *l, const json_t *query)
{
    const struct http_job *j = NULL;
    if (strcmp(cli_json_text(query, "method"), HTTP_REGISTRY_IDENTIFY) != 0)
        return NO_LOGIN;
    if (json_is_true(json_object_get(query, "was_valid")))
        return KNOWN_LOGIN;
    TAILQ_FOREACH(j, &l->jobs, entries)
    {
        if (j->rank == SUSPECT_LOGIN && is_from(j, host_of(query)))
            return SUSPECT_LOGIN;
    }
    return NEW_LOGIN;
}

static void enqueue(struct http_listener *l, struct http_job *j)
{
    struct http_job *at = j->rank < SUSPECT_LOGIN ? TAILQ_FIRST(&l->jobs) : NULL;
    while (at != NULL && at->rank <= j->rank)
        at = TAILQ_NEXT(at, entries);
    if (at != NULL)
        TAILQ_INSERT_BEFORE(at, j, entries);
    else
        TAILQ_INSERT_TAIL(&l->jobs, j, entries);
}

static void fail(struct http_job *j, const char *why)
{
    bool started = j->process.stream != NULL;
    const char *outcome = !is_change(j->query) ? ""
                          : started            ? ". The change may have been made"
                                               : ". Nothing was changed";
    char *text = kb_asprintf("%s%s", why, outcome);
    http_process_end(&j->process);
    if (is_change(j->query) && started)
        http_change_log(j->listener, j->query, HTTP_STATUS_UNAVAILABLE, NULL);
    if (j->watcher != NULL)
        (void)j->watcher(j->arg, (struct http_job_result){HTTP_STATUS_UNAVAILABLE});
    for (size_t i = 0; i < j->requests_count; i++)
        j->listener->site->refuse(j->requests[i], HTTP_STATUS_UNAVAILABLE, text);
    (void)kb_free(text);
    job_free(j);
}

/* How many jobs of this rank may wait. Each rank has its own places in the queue. */
static size_t places(const struct http_listener *l, enum rank rank)
{
    return l->connections_max / (rank == SUSPECT_LOGIN ? 16 : 2);
}

static void suspect_logins(struct http_listener *l, const char *host)
{
    struct http_job *next = NULL;
    size_t logins = 0;
    for (struct http_job *j = TAILQ_FIRST(&l->jobs); j != NULL; j = next) {
        next = TAILQ_NEXT(j, entries);
        if (j->rank != NEW_LOGIN || !is_from(j, host))
            continue;
        j->rank = SUSPECT_LOGIN;
        TAILQ_REMOVE(&l->jobs, j, entries);
        enqueue(l, j);
        if (++logins > places(l, SUSPECT_LOGIN) && j->process.stream == NULL)
            fail(j, "too many logins are waiting. Try again");
    }
}

/* The broker's own line for a failed login shows only the address of the query process. */
void http_log_refusal(struct http_listener *l, const json_t *query, enum http_status status)
{
    const char *path = json_string_value(json_object_get(query, "path"));
    const char *user = json_string_value(json_object_get(json_object_get(query, "login"), "user"));
    uint64_t suppressed = 0;
    if (kb_log_burst_allow(&l->refusals, cli_now_ms(), &suppressed))
        kb_log_warn("audit", "event=%s user=%s host=%s path=%s suppressed=%llu",
                    status == HTTP_STATUS_FORBIDDEN ? "http_denied" : "http_login_failed",
                    KB_QUOTE(user != NULL ? user : ""), host_of(query),
                    is_console(l) ? path : KB_QUOTE(path), (unsigned long long)suppressed);
}

static void succeed(struct http_job *j, enum http_status status, struct evbuffer *body)
{
    const char *path = json_string_value(json_object_get(j->query, "path"));
    bool metrics = status == HTTP_STATUS_OK && strcmp(path, "/metrics") == 0;
    bool payload = status == HTTP_STATUS_OK && strcmp(path, "/api/v1/payload") == 0;
    const char *type = metrics   ? "text/plain; version=0.0.4; charset=utf-8"
                       : payload ? "application/octet-stream"
                                 : j->listener->site->content_type;
    if (status == HTTP_STATUS_UNAUTHORIZED || status == HTTP_STATUS_FORBIDDEN)
        http_log_refusal(j->listener, j->query, status);
    if (is_change(j->query))
        http_change_log(j->listener, j->query, status, body);
    for (size_t i = 0; i < j->requests_count; i++) {
        (void)evbuffer_add_buffer_reference(evhttp_request_get_output_buffer(j->requests[i]), body);
        if (payload) /* a browser must not render a record as a page of this origin */
            http_add_header(j->requests[i], "Content-Disposition", "attachment");
        http_reply(j->requests[i], status, type);
    }
    job_free(j);
}

/* Responds with the first `size` bytes of the process's output, and ends the job. */
static bool finish(struct http_job *j, size_t size, char reuse)
{
    struct evbuffer *output = bufferevent_get_input(j->process.stream);
    char digits[STATUS_DIGITS + 1] = "";
    if (size < STATUS_DIGITS)
        return false;
    struct evbuffer *body = evbuffer_new(); /* references to it outlive the stream */
    if (body == NULL)
        return false;
    (void)evbuffer_remove(output, digits, STATUS_DIGITS);
    (void)evbuffer_remove_buffer(output, body, size - STATUS_DIGITS);
    (void)evbuffer_drain(output, SIZE_MAX);
    enum http_status status = (enum http_status)strtol(digits, NULL, 10);
    if (j->watcher != NULL &&
        j->watcher(j->arg, (struct http_job_result){status, body, j->process.started_ms, reuse}))
        j->requests_count = 0;
    if (is_login(j) && status == HTTP_STATUS_UNAUTHORIZED)
        suspect_logins(j->listener, host_of(j->query));
    /* After these two, its client may have given up on a broker. */
    if (j->process.pid > 0 && status != HTTP_STATUS_UNAUTHORIZED &&
        status != HTTP_STATUS_UNAVAILABLE)
        http_spare_keep(j->listener, j->query, &j->process);
    succeed(j, status, body);
    evbuffer_free(body);
    return true;
}

static char byte_at(struct evbuffer *output, size_t position)
{
    struct evbuffer_ptr at;
    char byte = 0;
    bool copied = evbuffer_ptr_set(output, &at, position, EVBUFFER_PTR_SET) == 0 &&
                  evbuffer_copyout_from(output, &at, &byte, 1) == 1;
    KB_ASSERT(copied);
    return byte;
}

static void on_output(struct bufferevent *stream, void *arg)
{
    struct http_job *j = arg;
    struct http_listener *l = j->listener;
    struct evbuffer *output = bufferevent_get_input(stream);
    size_t size = evbuffer_get_length(output);
    if (size > HTTP_RESPONSE_BYTES_MAX)
        fail(j, l->site->too_large);
    else if (is_console(l) || size < 2 || byte_at(output, size - 1) != '\0' ||
             !finish(j, size - 2, byte_at(output, size - 2)))
        return;
    http_connections_trim(l);
    start_queued(l);
}

static void on_end(struct bufferevent *stream, short what, void *arg)
{
    struct http_job *j = arg;
    struct http_listener *l = j->listener;
    int exit_status = 0;
    if ((what & BEV_EVENT_EOF) != 0) { /* the child is exiting */
        (void)waitpid(j->process.pid, &exit_status, 0);
        j->process.pid = 0;
    }
    if (j->process.pid != 0 || exit_status != 0 ||
        !finish(j, evbuffer_get_length(bufferevent_get_input(stream)), 0)) {
        kb_log_rate_warn(&l->rate, cli_now_ms(), "http", "event=http_query_failed wait_status=%d",
                         exit_status);
        fail(j, "the query process failed. If the cluster or its records are large, raise "
                "kvorum.http.query.memory.max.bytes");
    }
    http_connections_trim(l);
    start_queued(l);
}

/* A new array. The admin command's variables could lend an operator's credentials to a visitor. */
static char **child_environment(void)
{
    size_t count = 0;
    while (environ[count] != NULL)
        count++;
    char **list = kb_new_array(char *, count + 1);
    for (size_t i = 0, kept = 0; i < count; i++) {
        if (strncmp(environ[i], "KVORUM_", 7) != 0 && strncmp(environ[i], "KAFKA_", 6) != 0)
            list[kept++] = environ[i];
    }
    return list;
}

/* posix_spawn copies no page tables, so the state thread does not pause. Returns the pid, or 0. */
static pid_t spawn(int fd)
{
    char program[] = "kvorum";
    char command[] = HTTP_QUERY_COMMAND;
    char *const argv[] = {program, command, NULL};
    posix_spawn_file_actions_t actions;
    pid_t pid = 0;
    if (posix_spawn_file_actions_init(&actions) != 0)
        return 0;
    char **environment = child_environment();
    if (posix_spawn_file_actions_adddup2(&actions, fd, STDIN_FILENO) != 0 ||
        posix_spawn_file_actions_adddup2(&actions, fd, STDOUT_FILENO) != 0 ||
        posix_spawn(&pid, "/proc/self/exe", &actions, NULL, argv, environment) != 0)
        pid = 0;
    (void)posix_spawn_file_actions_destroy(&actions);
    (void)kb_free(environment);
    return pid;
}

static int write_json(const char *text, size_t size, void *stream)
{
    return bufferevent_write(stream, text, size);
}

static bool start_process(struct http_job *j)
{
    int fds[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) < 0)
        return false;
    j->process.pid = spawn(fds[1]);
    (void)close(fds[1]);
    if (j->process.pid > 0 && evutil_make_socket_nonblocking(fds[0]) == 0)
        j->process.stream = bufferevent_socket_new(j->listener->base, fds[0],
                                                   BEV_OPT_CLOSE_ON_FREE);
    if (j->process.stream == NULL)
        (void)close(fds[0]);
    j->process.started_ms = cli_now_ms();
    return j->process.stream != NULL;
}

/* `running` other jobs of its share have a process. */
static bool start(struct http_job *j, size_t running)
{
    struct http_listener *l = j->listener;
    if (!http_spare_take(l, j->query, &j->process)) {
        http_spares_trim(l, l->limits.processes - running - 1, cli_now_ms());
        if (!start_process(j))
            return false;
    }
    if (is_change(j->query))
        j->deadline_ms = cli_now_ms() + HTTP_QUERY_MS;
    bufferevent_setcb(j->process.stream, on_output, NULL, on_end, j);
    return json_dump_callback(j->query, write_json, j->process.stream, JSON_COMPACT) == 0 &&
           bufferevent_enable(j->process.stream, EV_READ) == 0;
}

/* Browsing can block until its timeout when the cluster is down, which is when monitoring matters.
 * So the two have separate shares of processes. */
static bool is_monitoring(const struct http_job *j)
{
    const char *path = json_string_value(json_object_get(j->query, "path"));
    return is_console(j->listener) &&
           (strncmp(path, "/api/", 5) != 0 || strcmp(path, "/api/v1/overview") == 0);
}

/* Nor must an identity provider that hangs hold up either, so grants have one process. */
enum share { BROWSING, MONITORING, GRANTS, SHARES };

static enum share share_of(const struct http_job *j)
{
    return json_object_get(j->query, "grant") != NULL ? GRANTS
           : is_monitoring(j)                         ? MONITORING
                                                      : BROWSING;
}

/* A refused login holds its process for a while, so logins leave one process free if other jobs are
 * waiting. */
static void start_queued(struct http_listener *l)
{
    struct http_job *j = NULL;
    struct http_job *next = NULL;
    size_t running[SHARES] = {0};
    size_t logins = 0;
    size_t logins_max = l->limits.processes;
    TAILQ_FOREACH(j, &l->jobs, entries)
    {
        if (j->process.pid > 0) {
            running[share_of(j)]++;
            logins += is_login(j);
        } else if (!is_login(j)) {
            logins_max = MAX(l->limits.processes - 1, 1);
        }
    }
    for (j = TAILQ_FIRST(&l->jobs); j != NULL; j = next) {
        enum share share = share_of(j);
        next = TAILQ_NEXT(j, entries);
        if (j->process.pid > 0 || running[share] == (share == GRANTS ? 1 : l->limits.processes) ||
            (is_login(j) && logins >= logins_max))
            continue;
        logins += is_login(j);
        if (start(j, running[share]))
            running[share]++;
        else
            fail(j, "cannot start a query process. Check the limits on processes and open files");
    }
}

void http_refuse_busy(struct http_listener *l, struct evhttp_request *rq)
{
    http_add_header(rq, "Retry-After", "1");
    l->site->refuse(rq, HTTP_STATUS_UNAVAILABLE, "too many requests are waiting. Try again");
}

static size_t body_bytes(const json_t *query)
{
    return json_string_length(json_object_get(query, "body"));
}

void http_job_submit(struct http_listener *l, struct evhttp_request *rq, json_t *query)
{
    http_job_watch(l, rq, query, NULL, NULL);
}

void http_job_watch(struct http_listener *l, struct evhttp_request *rq, json_t *query,
                    http_job_fn *fn, void *arg)
{
    struct http_job *same = NULL;
    struct http_job *j = NULL;
    size_t waiting = 0;
    size_t bytes = body_bytes(query);
    const enum rank rank = rank_of(l, query);
    TAILQ_FOREACH(j, &l->jobs, entries)
    {
        waiting += j->rank == rank ? j->requests_count : 0;
        bytes += body_bytes(j->query);
        if (is_console(l) && !is_change(query) && json_equal(j->query, query))
            same = j;
    }
    if (waiting >= places(l, rank) || bytes > HTTP_REQUESTS_BYTES_MAX) {
        if (fn != NULL)
            (void)fn(arg, (struct http_job_result){HTTP_STATUS_UNAVAILABLE});
        http_refuse_busy(l, rq);
    } else if (same != NULL) {
        same->requests[same->requests_count++] = rq;
    } else {
        j = kb_new(struct http_job);
        *j = (struct http_job){.listener = l,
                               .query = json_incref(query),
                               .requests = {rq},
                               .requests_count = 1,
                               .watcher = fn,
                               .arg = arg,
                               .rank = rank,
                               .deadline_ms = cli_now_ms() +
                                              (is_change(query) ? CHANGE_QUEUE_MS : HTTP_QUERY_MS)};
        enqueue(l, j);
        start_queued(l);
    }
    json_decref(query);
}

void http_jobs_expire(struct http_listener *l, uint64_t now_ms)
{
    struct http_job *next = NULL;
    for (struct http_job *j = TAILQ_FIRST(&l->jobs); j != NULL; j = next) {
        next = TAILQ_NEXT(j, entries);
        if (j->deadline_ms <= now_ms)
            fail(j, "the cluster did not respond in time");
    }
    http_spares_trim(l, SIZE_MAX, now_ms);
    start_queued(l);
}
