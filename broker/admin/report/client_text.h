#ifndef CLI_CLIENT_TEXT_H
#define CLI_CLIENT_TEXT_H

#include "broker/admin/client/client.h"

/* Client calls that print their errors on stderr and return an exit code. */

/* cli_client_open and cli_floor_check_broker. Returns an exit code; release the client anyway. */
int cli_client_init(struct cli_client *c, const struct cli_args *args);
/* All topics and brokers; when one of these names is missing, once more a little later: another
 * node may just have created it. CLI_OK, or the exit code, told on stderr. */
int cli_refresh_for(struct cli_client *c, const char *what, const char *const *names, size_t count);
/* Run a command with a client and an arena of its own. */
typedef int cli_client_fn(struct cli_client *c, struct kb_arena *arena);
int cli_with_client(const struct cli_args *args, cli_client_fn *run);

/* ---- describing what failed ---- */

/* Print why this bootstrap list was refused. Returns CLI_USAGE. */
int cli_bootstrap_fail(const char *list);
/* Print the result of cli_wire_refusal. Returns CLI_UNAUTHORIZED. */
int cli_refusal_fail(const char *refusal);
/* What to check, given the text of cli_wire_states. */
const char *cli_unreachable_hint(const struct kb_buf *states);
/* Print why each address failed. Returns CLI_NO_NODE, or CLI_UNAUTHORIZED after a refusal. */
int cli_unreachable_fail(const struct cli_wire *wire);
/* "node 2 (host:port)". Valid until the next call. */
const char *cli_client_name(const struct cli_client *c, int32_t node_id);
/* Tell on stderr why this request failed, and give the exit code. what: "cannot list topics". */
int cli_client_fail(struct cli_client *c, const char *what, const struct cli_request *request);
/* Tell a Kafka error: "WHAT: message (NAME)", and give the exit code. message may be null. */
int cli_kafka_fail(const char *what, int16_t error, struct kw_str message);
/* The same, but CLI_OK for KW_NONE. */
int cli_kafka_check(const char *what, int16_t error, struct kw_str message);
int cli_kafka_exit(int16_t error);
/* CLI_UNAUTHORIZED for an authorization error, otherwise CLI_FAILED. */
int cli_denied_or_failed(int16_t error);
/* When metadata changes are stopped: say so on stderr (true). */
bool cli_tell_no_quorum(const struct cli_args *args);

/* CLI_OK if cli_client_topic has this topic. Otherwise prints why not: CLI_NOT_FOUND with the most
 * similar name, or a failure of cli_check_not_hidden. */
int cli_need_topic(struct cli_client *c, const char *name);
/* A list lacks the topics that the user may not describe, so this asks a broker for the name.
 * CLI_OK, CLI_UNAUTHORIZED or the request's failure. c->metadata stays valid. */
int cli_check_not_hidden(struct cli_client *c, const char *name);
/* Refresh the metadata, and check that each operand is a topic. CLI_OK or the exit code. */
int cli_need_topics(struct cli_client *c, const char *what);
/* Whether an operand is this name, or there are no operands. */
bool cli_topic_is_named(const struct cli_args *args, struct kw_str name);
/* Prints that the topic lacks this partition, and returns CLI_NOT_FOUND. */
int cli_partition_missing(const char *topic, int64_t partition, int32_t partitions_count);
/* Send an admin command to any node and tell what went wrong. CLI_OK or the exit code. */
int cli_admin(struct cli_client *c, struct kb_arena *arena, const char *what,
              struct cli_request *request);
/* The same, but r->error is a failure too. */
int cli_admin_checked(struct cli_client *c, struct kb_arena *arena, const char *what,
                      struct cli_request *r);
/* cli_admin, but to r->node_id. */
int cli_send(struct cli_client *c, struct kb_arena *arena, const char *what, struct cli_request *r);
/* The same for one of Kvorum's own requests. An error in the response is a failure
 * too. With CLI_OK, r->response is set. */
int cli_private_call(struct cli_client *c, struct kb_arena *arena, const char *what,
                     struct cli_request *r);
/* --yes, or yes typed on a terminal. CLI_OK, CLI_FAILED (no), or CLI_USAGE without a terminal. */
int cli_confirm(const struct cli_args *args, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
