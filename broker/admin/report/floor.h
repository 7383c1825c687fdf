#ifndef CLI_FLOOR_H
#define CLI_FLOOR_H

/* The command knows no behaviour below the floor, which is the previous release's kvorum.version.
 * Commands that use only Kafka's protocol, and those that show a cluster's state or finalize it,
 * serve any release. The others have cli_args.needs_floor, and fail here as soon as they connect.
 */

#include "broker/admin/client/client.h"
#include "proto/cluster/status.pb-c.h"

constexpr int32_t CLI_FLOOR = 13;
#define CLI_FLOOR_RELEASE "0.10.0"
#define CLI_FLOOR_WAYS                                                                             \
    "finalize with " CLI_FLOOR_RELEASE " first, or stop all nodes and upgrade them together. "     \
    "Upgrading more nodes one by one raises the level, and locks the others out"

/* The finalized kvorum.version in this response; 0 for Apache Kafka, and if `got` is NULL. */
int32_t cli_finalized_level(const struct kw_api_versions_response *got);
/* Asks any broker, which needs no rights. False without a response. Prints nothing. */
bool cli_is_kvorum(struct cli_client *c, struct kb_arena *arena);

/* These return CLI_FAILED, and print the remedy, if the command needs the floor and the cluster is
 * known to be below it. Otherwise they return CLI_OK, also for Apache Kafka. Like the gathering,
 * the second is silent if args->quiet is set. */
[[nodiscard]] int cli_floor_check_broker(struct cli_client *c);
/* Like that, whatever the command. */
[[nodiscard]] int cli_floor_require(struct cli_client *c);
[[nodiscard]] int cli_floor_check_status(const struct cli_args *args,
                                         const Kvorum__StatusResponse *s);

#endif
