#ifndef CLI_PROGRESS_H
#define CLI_PROGRESS_H

#include <stdint.h>

#include "proto/base/bytes.h"

/* A line of progress on stderr: redrawn on a terminal, otherwise printed every few seconds.
 * Zero-initialise it to print the first line at once. */
struct cli_progress {
    uint64_t drawn_ms; /* by cli_now_ms */
    bool is_open;
};

/* The text must not have control characters. */
void cli_progress_draw(struct cli_progress *p, const struct kb_buf *text);
/* End the line, before anything else is printed. */
void cli_progress_end(struct cli_progress *p);
/* The width of the terminal, or 0 if stderr cannot be redrawn. */
size_t cli_progress_width(void);
/* Append "[####--------] 37%". */
void cli_progress_bar(int64_t percent, struct kb_buf *ret);

/* Waiting for work that the cluster continues without the command. */
enum { CLI_WAITING = -1 };
struct cli_wait {
    /* Returns an exit code, or CLI_WAITING after it has appended a line of progress. */
    int (*look)(void *arg, struct kb_buf *ret_line);
    void *arg;
    bool quiet;
    uint64_t deadline_ms;
    /* At the deadline or a signal, the last line is printed after `prefix`, and then `farewell`. */
    const char *prefix, *farewell;
};
/* Returns the exit code of look, CLI_TIMEOUT or CLI_INTERRUPTED. */
int cli_progress_await(struct cli_progress *p, struct cli_wait w);

#endif
