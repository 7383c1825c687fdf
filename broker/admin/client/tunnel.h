#ifndef CLI_TUNNEL_H
#define CLI_TUNNEL_H

/* The TLS session of one connection, as a filter between buffers. It never touches the socket, so
 * conn.c waits for the same events with and without TLS. */

#include "broker/admin/client/security.h"
#include "proto/base/bytes.h"

struct cli_tunnel;

/* NULL if security has no TLS. */
struct cli_tunnel *cli_tunnel_new(const struct cli_security *security, const char *host);
struct cli_tunnel *cli_tunnel_free(struct cli_tunnel *t);
/* Take received bytes, or none to start the handshake. Appends what they decrypt to, and what must
 * be sent. `received` may lie in the spare capacity of `plain`. False: the session has failed. */
bool cli_tunnel_receive(struct cli_tunnel *t, struct kb_view received, struct kb_buf *plain,
                        struct kb_buf *to_send);
bool cli_tunnel_is_established(const struct cli_tunnel *t);
/* Only once it is established. A failure shows when receiving. */
void cli_tunnel_send(struct cli_tunnel *t, struct kb_view plain, struct kb_buf *to_send);
/* Why it failed, or NULL. Owned by t. */
const char *cli_tunnel_failure(const struct cli_tunnel *t);

#endif
