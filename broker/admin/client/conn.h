#ifndef CLI_CONN_H
#define CLI_CONN_H

#include <errno.h>

#include "broker/admin/client/loop.h"
#include "broker/admin/client/security.h"
#include "broker/admin/util/util.h"

/* A connection that carries frames (int32 size, then bytes) on a loop. Never blocks: names are
 * looked up in the background, each address of a host is tried in turn. */

enum {
    CLI_NODE_TIMEOUT_MS = 1000, /* a dead node must not slow the command */
    CLI_ADDRESS_MS = 300,       /* for an address of a host that has others */
    CLI_LOOKUP_MS = 3000,       /* for a name, before any other timeout begins */
    CLI_ANSWER_BYTES_MAX = 128 << 20,
    CLI_REFUSED = -EKEYREJECTED,   /* a result: TLS or the login failed, and would fail again */
    CLI_LOOKUP_TIMED_OUT = -ETIME, /* a result */
};

struct cli_conn;
struct cli_conn_handler {
    void (*on_open)(void *arg);
    /* The frame without its size; borrowed. The connection may be freed in here. */
    void (*on_frame)(void *arg, const uint8_t *data, size_t size);
    /* The connection failed or was closed (-errno). The owner frees the connection, here or later.
     * Runs once. */
    void (*on_close)(void *arg, int result);
};

struct cli_conn *cli_conn_new(struct cli_loop *l, const char *host, uint16_t port,
                              uint64_t connect_timeout_ms, const struct cli_conn_handler *handler,
                              void *arg);
/* When a timeout ends that begins after the lookup of the name, by cli_now_ms. It moves closer when
 * the lookup ends. */
uint64_t cli_conn_deadline_ms(const struct cli_conn *c, uint64_t timeout_ms);
/* Use TLS if security, which may be NULL, has it. Call it before the loop runs again. on_open then
 * follows the handshake. The certificate must be valid for name. */
void cli_conn_secure(struct cli_conn *c, const struct cli_security *security, const char *name);
/* The further addresses of an open connection's host, of the family that it uses, by index from 0.
 * False if there are no more. */
enum { CLI_ADDRESS_BYTES = 64 };
bool cli_conn_other_address(const struct cli_conn *c, size_t index, char ret[CLI_ADDRESS_BYTES]);
/* After on_close with CLI_REFUSED: why TLS failed. Owned by c. */
const char *cli_conn_tls_failure(const struct cli_conn *c);
/* No callback runs any more. NULL accepted; returns NULL. */
struct cli_conn *cli_conn_free(struct cli_conn *c);
/* Queue bytes; the chain (blocks only) is emptied. */
void cli_conn_send(struct cli_conn *c, struct kb_chain *chain);
size_t cli_conn_unsent(const struct cli_conn *c);
/* A result of the client in words: "refused", "timed out", … */
const char *cli_result_text(int result);

#endif
