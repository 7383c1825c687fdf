/* The same picture again and again: redrawn on a terminal, else printed when it has changed. */
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "broker/admin/util/capture.h"
#include "broker/admin/util/gaps.h"
#include "broker/admin/util/util.h"

enum { PAUSE_MS = 500, ERRORS_BYTES_MAX = 64 << 10 };

struct picture {
    struct kb_buf text, key;
    char errors[ERRORS_BYTES_MAX]; /* what went to stderr meanwhile */
    size_t errors_size;
};

static void release(struct picture *p)
{
    kb_buf_release(&p->text);
    kb_buf_release(&p->key);
}

/* What is written to stderr while the picture is made is part of it. */
static int capture(const struct cli_args *args, const struct cli_view *view, struct picture *p)
{
    struct cli_args inner = *args;
    FILE *key = cli_capture(&p->key);
    int saved = dup(STDERR_FILENO);
    int errors = memfd_create("errors", MFD_CLOEXEC);
    inner.out = cli_capture(&p->text);
    if (saved < 0 || errors < 0)
        abort();
    (void)dup2(errors, STDERR_FILENO);
    int r = cli_gaps_verdict(&inner, view->render(view->arg, &inner, key));
    (void)dup2(saved, STDERR_FILENO);
    (void)close(saved);
    (void)fclose(inner.out);
    (void)fclose(key);
    ssize_t n = pread(errors, p->errors, sizeof(p->errors), 0);
    p->errors_size = n > 0 ? (size_t)n : 0;
    (void)close(errors);
    return r;
}

static void draw_lines(const char *text, size_t size)
{
    while (size > 0) {
        const char *end = memchr(text, '\n', size);
        size_t n = end != NULL ? (size_t)(end - text) : size;
        (void)fwrite(text, 1, n, stdout);
        (void)fputs("\033[K\n", stdout);
        n += end != NULL;
        text += n;
        size -= n;
    }
}

/* From the top left; each line overwrites the old one, so that nothing flickers. */
static void redraw(const struct picture *p, bool first)
{
    (void)fputs(first ? "\033[2J\033[H" : "\033[H", stdout);
    draw_lines((const char *)p->text.data, p->text.size);
    draw_lines(p->errors, p->errors_size);
    (void)fputs("\033[J", stdout);
    (void)fflush(stdout);
}

static bool same(const struct picture *a, const struct picture *b)
{
    return a->key.size == b->key.size && memcmp(a->key.data, b->key.data, a->key.size) == 0 &&
           a->errors_size == b->errors_size && memcmp(a->errors, b->errors, a->errors_size) == 0;
}

static void print(const struct cli_args *args, const struct picture *p)
{
    char at[40];
    cli_time_text(cli_wall_ms(), at);
    if (p->text.size > 0 && !args->json)
        (void)printf("-- %s\n", at);
    (void)fwrite(p->text.data, 1, p->text.size, stdout);
    (void)fwrite(p->errors, 1, p->errors_size, stderr);
    (void)fflush(stdout);
}

bool cli_pause(int64_t ms)
{
    const struct timespec pause = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};
    sigset_t signals;
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGINT);
    (void)sigaddset(&signals, SIGTERM);
    (void)sigprocmask(SIG_BLOCK, &signals, NULL);
    return sigtimedwait(&signals, NULL, &pause) < 0;
}

int cli_watch_view(const struct cli_args *args, const struct cli_view *view)
{
    struct cli_args inner = *args;
    struct picture *now = kb_new(struct picture);
    struct picture *before = kb_new(struct picture);
    bool terminal = isatty(STDOUT_FILENO) && !args->json && view->count != 1;
    int r = CLI_OK;
    inner.json_lines |= view->count != 1;
    for (int64_t i = 0; i != view->count; i++) {
        if (ferror(stdout) || !cli_pause(i > 0 ? view->pause_ms : 0)) {
            r = CLI_INTERRUPTED;
            break;
        }
        r = capture(&inner, view, now);
        if (r == CLI_USAGE) {
            (void)fwrite(now->errors, 1, now->errors_size, stderr);
            break;
        }
        if (terminal)
            redraw(now, i == 0);
        else if (i == 0 || !same(now, before))
            print(args, now);
        struct picture *spare = before;
        before = now;
        now = spare;
        release(now);
    }
    release(now);
    release(before);
    (void)kb_free(now);
    (void)kb_free(before);
    return r;
}

static int render_stateless(void *arg, const struct cli_args *args, FILE *key)
{
    cli_render_fn **render = arg;
    return (*render)(args, key);
}

int cli_watch(const struct cli_args *args, cli_render_fn *render)
{
    const struct cli_view view = {render_stateless, &render, PAUSE_MS, -1};
    return cli_watch_view(args, &view);
}

int cli_show(const struct cli_args *args, cli_render_fn *render)
{
    struct kb_buf text = {0};
    if (args->watch)
        return cli_watch(args, render);
    FILE *key = cli_capture(&text);
    int r = render(args, key);
    (void)fclose(key);
    kb_buf_release(&text);
    return r;
}
