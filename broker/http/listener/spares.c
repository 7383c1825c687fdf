/* Query processes of the registry that wait for another request of the same caller. Starting one
 * and logging in costs far more than a request, and an application sends several when it starts. */
#include <signal.h>
#include <sys/wait.h>

#include "broker/http/listener/private.h"

struct http_spare {
    struct http_listener *listener;
    json_t *caller;
    struct http_process process;
    TAILQ_ENTRY(http_spare) entries;
};

/* All that differs between requests and goes into a process's connections. */
static json_t *caller_of(const json_t *query)
{
    return json_pack("[O?, O, O?]", json_object_get(query, "login"),
                     json_object_get(query, "visitor"),
                     json_object_get(json_object_get(query, "params"), "mechanism"));
}

void http_process_end(struct http_process *p)
{
    if (p->pid > 0 && kill(p->pid, SIGKILL) == 0)
        (void)waitpid(p->pid, NULL, 0);
    if (p->stream != NULL)
        bufferevent_free(p->stream);
    *p = (struct http_process){0};
}

static void spare_free(struct http_spare *s)
{
    TAILQ_REMOVE(&s->listener->spares, s, entries);
    http_process_end(&s->process);
    json_decref(s->caller);
    (void)kb_free(s);
}

static void on_end(struct bufferevent *stream, short what, void *spare)
{
    spare_free(spare);
}

void http_spare_keep(struct http_listener *l, const json_t *query, struct http_process *p)
{
    struct http_spare *s = kb_new(struct http_spare);
    *s = (struct http_spare){.listener = l, .caller = caller_of(query), .process = *p};
    *p = (struct http_process){0};
    bufferevent_setcb(s->process.stream, NULL, NULL, on_end, s);
    TAILQ_INSERT_HEAD(&l->spares, s, entries);
}

bool http_spare_take(struct http_listener *l, const json_t *query, struct http_process *ret)
{
    http_spares_trim(l, SIZE_MAX, cli_now_ms());
    json_t *caller = caller_of(query);
    struct http_spare *s = TAILQ_FIRST(&l->spares);
    while (s != NULL && !json_equal(s->caller, caller))
        s = TAILQ_NEXT(s, entries);
    json_decref(caller);
    if (s == NULL)
        return false;
    *ret = s->process;
    s->process = (struct http_process){0};
    spare_free(s);
    return true;
}

void http_spares_trim(struct http_listener *l, size_t count_max, uint64_t now_ms)
{
    struct http_spare *next = NULL;
    size_t count = 0;
    for (struct http_spare *s = TAILQ_FIRST(&l->spares); s != NULL; s = next) {
        next = TAILQ_NEXT(s, entries);
        if (s->process.started_ms + HTTP_LOGIN_MS <= now_ms || ++count > count_max)
            spare_free(s);
    }
}
