#ifndef CLI_CALLS_H
#define CLI_CALLS_H

#include "broker/admin/client/conn.h"
#include "broker/admin/client/wire.h"
#include "broker/admin/util/gaps.h"
#include "proto/cluster/private_api.h"

/* Kvorum's own requests, sent in parallel by address: a blocking wrapper over wire.h that needs no
 * metadata. Dead nodes cost one deadline in total. Nothing is retried or printed. */

struct wire_peer;

struct cli_call {
    const char *host;
    uint16_t port;
    int result; /* 0 or a negative errno; -EINPROGRESS until it is done */
    size_t tag; /* the caller's */
    /* Private. */
    struct wire_peer *peer_;
    const struct kc_private_api *api_;
    struct kb_buf request_;
    struct kb_buf response_;
    bool sent_;
    bool reported_;
};
/* Zero-initialise to start. Owns its calls, and must not be moved once it has one. */
struct cli_calls {
    struct cli_security *security; /* borrowed; set before the first call. NULL: plaintext */
    uint64_t call_timeout_ms;      /* of each call, after the lookup of its host; 0 = no limit */
    struct cli_call **calls;
    size_t count;
    size_t capacity;
    /* Private. */
    struct cli_loop loop_;
    struct cli_wire *wire_;
};
/* Start a call on a connection of its own. The request is copied. */
struct cli_call *cli_calls_add(struct cli_calls *set, const char *host, uint16_t port,
                               const ProtobufCMessage *request);
/* The same, to an address of tls_name, for which the certificate must be valid. It must outlive
 * the set. NULL: host. */
struct cli_call *cli_calls_add_as(struct cli_calls *set, const char *host, uint16_t port,
                                  const char *tls_name, const ProtobufCMessage *request);
/* As cli_conn_other_address, for a call that has succeeded. */
bool cli_call_other_address(const struct cli_call *call, size_t index, char ret[CLI_ADDRESS_BYTES]);
/* Wait until all calls are done; at the deadline the rest fail with -ETIMEDOUT. `done` runs once
 * for each call and may add calls; it may be NULL. */
typedef void cli_done_fn(void *arg, struct cli_call *call);
void cli_calls_run(struct cli_calls *set, uint64_t deadline_ms, cli_done_fn *done, void *arg);
/* The response, in the arena. NULL if the call failed or the response is malformed; call->result
 * then says why. A failure, or an error in the response, is recorded in util/gaps.h. */
const void *cli_call_response(struct cli_call *call, struct kb_arena *arena);
/* The tls_name that the call was added with. */
const char *cli_call_tls_name(const struct cli_call *call);
/* Why TLS has failed for this call, or NULL. Owned by the set. */
const char *cli_call_tls_failure(const struct cli_call *call);
/* As cli_wire_refusal. */
const char *cli_calls_refusal(const struct cli_calls *set);
void cli_calls_release(struct cli_calls *set);

/* A set of one call. Returns the response in the arena, or NULL with a negative errno in
 * *ret_result, which may be NULL. */
const void *cli_call_once(const struct cli_args *args, const char *host, uint16_t port,
                          const ProtobufCMessage *request, int64_t timeout_ms,
                          struct kb_arena *arena, int *ret_result);

#endif
