#ifndef CLI_NET_H
#define CLI_NET_H

#include <netdb.h>

#include "broker/cli/util/util.h"

enum {
    CLI_NODE_TIMEOUT_MS = 1000, /* a dead node must not slow the command */
    CLI_ADDRESS_MS = 300,       /* for an address of a host that has others */
    CLI_ANSWER_BYTES_MAX = 128 << 20,
};

/* ---- net.c: requests over non-blocking sockets ------------------------------------------------
 */

enum cli_call_state { CLI_RESOLVING, CLI_CONNECTING, CLI_SENDING, CLI_RECEIVING, CLI_DONE };
struct cli_call {
    char *host;
    uint16_t port;
    int fd; /* open after success */
    enum cli_call_state state;
    int result;       /* 0, or a negative errno */
    struct kb_buf in; /* the answer, its 4 bytes of size included */
    uint64_t began_ms;
    uint64_t took_ms;
    size_t tag; /* the caller's */
    /* Private. */
    struct kb_buf out_;
    size_t sent_;
    struct gaicb *lookup_;
    struct addrinfo *address_; /* the one being tried */
    uint64_t tried_ms_;        /* since when */
};
/* Requests that run side by side. Zero-initialise to start. */
struct cli_calls {
    struct cli_call **calls;
    size_t count;
    size_t capacity;
    bool stop; /* set by done: the others are not waited for */
};
/* Send this frame (taken) to host:port. fd -1: connect first. */
struct cli_call *cli_calls_add(struct cli_calls *set, const char *host, uint16_t port, int fd,
                               struct kb_buf *frame);
/* Until all are done or the time is over; the others then have -ETIMEDOUT, or -ECANCELED after stop
 * (done is not called for these). done may add calls. */
typedef void cli_done_fn(void *arg, struct cli_call *call);
void cli_calls_run(struct cli_calls *set, uint64_t deadline_ms, cli_done_fn *done, void *arg);
void cli_calls_release(struct cli_calls *set); /* closes what is open */
/* "refused", "timed out after 1 s", … */
const char *cli_result_text(int result);

#endif
