#include "broker/admin/util/progress.h"

#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "broker/admin/util/gaps.h"
#include "broker/admin/util/util.h"
#include "proto/base/scoped.h"

enum { BAR_CELLS = 12, LINE_EVERY_MS = 5000, POLL_MS = 200 };

size_t cli_progress_width(void)
{
    struct winsize size = {0};
    const char *term = getenv("TERM");
    if (term == NULL || strcmp(term, "dumb") == 0 || ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0)
        return 0;
    return size.ws_col > 0 ? size.ws_col : 80;
}

void cli_progress_draw(struct cli_progress *p, const struct kb_buf *text)
{
    size_t width = cli_progress_width();
    if (width > 0) {
        KB_SCOPED_BUF line = {0};
        kw_escape_controls((struct kw_str){(const char *)text->data, (int32_t)text->size}, &line);
        (void)fprintf(stderr, "\r%.*s\033[K", (int)(line.size < width ? line.size : width - 1),
                      (const char *)line.data);
        p->is_open = true;
    } else if (cli_now_ms() - p->drawn_ms >= LINE_EVERY_MS) {
        cli_print(stderr, "%.*s\n", (int)text->size, (const char *)text->data);
        p->drawn_ms = cli_now_ms();
    }
}

void cli_progress_end(struct cli_progress *p)
{
    if (p->is_open)
        (void)fputc('\n', stderr);
    p->is_open = false;
}

void cli_progress_bar(int64_t percent, struct kb_buf *ret)
{
    kb_buf_append_str(ret, "[");
    for (int i = 0; i < BAR_CELLS; i++)
        kb_buf_append_str(ret, i < percent * BAR_CELLS / 100 ? "#" : "-");
    kb_buf_printf(ret, "] %" PRId64 "%%", percent);
}

int cli_progress_await(struct cli_progress *p, struct cli_wait w)
{
    KB_SCOPED_BUF line = {0};
    int r = CLI_WAITING;
    int given_up = CLI_OK;
    while (given_up == CLI_OK) {
        line.size = 0;
        const uint64_t mark = cli_gaps_mark();
        r = w.look(w.arg, &line);
        if (r != CLI_WAITING)
            break;
        (void)cli_gaps_excuse(mark); /* only the last look counts */
        if (!w.quiet)
            cli_progress_draw(p, &line);
        if (cli_now_ms() >= w.deadline_ms)
            given_up = CLI_TIMEOUT;
        else if (!cli_pause(POLL_MS))
            given_up = CLI_INTERRUPTED;
    }
    cli_progress_end(p);
    if (r == CLI_WAITING) {
        cli_error("%s%.*s", w.prefix, (int)line.size, (const char *)line.data);
        cli_error("%s", w.farewell);
    }
    return r == CLI_WAITING ? given_up : r;
}
