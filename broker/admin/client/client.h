#ifndef CLI_CLIENT_H
#define CLI_CLIENT_H

#include "broker/admin/client/wire.h"
#include "broker/admin/util/gaps.h"
#include "proto/cluster/private_api.h"
#include "proto/kafka/error.h"
#include "proto/kafka/messages.h"

/* A blocking wrapper over wire.h. It sends requests in parallel, each to the broker it belongs to,
 * and returns when all have a response, have failed or have timed out. It prints no errors;
 * report/client_text.h turns its results into messages. Works with Apache Kafka as well.
 * Whatever fails is also recorded in util/gaps.h, and fails the command unless it is excused. */

enum {
    CLI_ANY_NODE = -1,  /* of a request: whichever answers */
    CLI_RETRY_MS = 100, /* between attempts */
    CLI_ARENA_BYTES = 512 << 20,
};

struct wire_peer;

/* Must not be moved once it is open. */
struct cli_client {
    const struct cli_args *args;
    /* With args->limits_silence, each successful request renews it, except in retries and polls.
     * A deadline that a command has set itself stays as it is until cli_client_renew. */
    uint64_t deadline_ms;
    const struct kw_metadata_response *metadata; /* of the last refresh; NULL before */
    struct cli_wire *wire;
    /* Private. */
    struct cli_loop loop_;
    struct wire_peer *any_; /* served the last CLI_ANY_NODE request */
    struct kb_arena metadata_arena_;
    bool awaits_failover_; /* the deadline has been extended for that */
    bool retries_;         /* from a pause until the failed call has been repeated */
    bool polls_;           /* there was a pause without a failure */
    uint64_t renewed_ms_;  /* the deadline as the client has set it */
    uint64_t began_ms_;    /* of the operation */
    uint64_t received_;    /* in the operation */
    uint64_t call_mark_;   /* of the gaps of the last call */
};

struct cli_request {
    int32_t node_id; /* or CLI_ANY_NODE */
    int16_t api_key;
    int16_t version_cap; /* do not use a later one; 0 = no cap (a cap of 0 cannot be asked for) */
    const void *request; /* struct kw_X_request, of kw_X_request_init */
    /* One of Kvorum's own requests, instead of the three above. The client sets its timeout. */
    ProtobufCMessage *message;
    /* The request has its own deadline, and is also repeated while the broker starts or is busy. */
    bool patient;
    struct cli_progress *line; /* cli_admin ends it before it prints; may be NULL */
    int16_t expected[3];       /* errors in the response that are no failures */
    /* Results. */
    int16_t error; /* the first failure in the response */
    struct kw_str error_message;
    unsigned tries;  /* more than 1: an earlier one may have been carried out */
    int result;      /* 0, or a negative errno: -EPROTONOSUPPORT = the node does not speak it */
    int16_t version; /* the API version that was used; prepare sets it as well */
    const void *response; /* decoded, in the arena of the call; NULL unless result is 0 */
    /* Private. */
    struct wire_peer *peer_;
    struct cli_client *client_;
    struct kb_arena *arena_;
};

/* Read the bootstrap list; nothing is sent yet. The deadline is --timeout from now. 0, or -EINVAL
 * for a malformed list. Release the client in both cases. */
int cli_client_open(struct cli_client *c, const struct cli_args *args);
void cli_client_release(struct cli_client *c);

/* Connect to the nodes of these requests and choose versions, for requests whose contents depend on
 * them. Requests that failed have a negative result. */
void cli_client_prepare(struct cli_client *c, struct cli_request *requests, size_t count);
/* Send all of them, several to one node in order. 0, or the first negative result. What
 * fails is not sent again. */
int cli_client_call(struct cli_client *c, struct kb_arena *arena, struct cli_request *requests,
                    size_t count);
/* One request to any node; when a node fails or is slow another is asked. A message is also
 * repeated while its response says that there is no controller. */
int cli_client_ask(struct cli_client *c, struct kb_arena *arena, struct cli_request *request);

/* Any broker's ApiVersions response, with its features. NULL after a failure. */
const struct kw_api_versions_response *cli_client_versions(struct cli_client *c,
                                                           struct kb_arena *arena);
/* Metadata of these topics (count -1: all), without creating any; brokers become known by id. 0 and
 * c->metadata (which lives until the next refresh), or a negative errno. */
int cli_client_refresh(struct cli_client *c, const char *const *topics, int32_t count);
/* Of the last refresh; NULL when there is none. */
const struct kw_metadata_response_topic *cli_client_topic(const struct cli_client *c,
                                                          struct kw_str name);
const struct kw_metadata_response_partition *
cli_client_partition(const struct kw_metadata_response_topic *topic, int32_t index);
/* The node that coordinates the group: 0 and *ret_id, or a negative errno, or a Kafka error. Tried
 * again until the deadline while the coordinator is only late. */
int cli_client_coordinator(struct cli_client *c, const char *group, int32_t *ret_id);
int cli_client_txn_coordinator(struct cli_client *c, const char *transactional_id, int32_t *ret_id);

/* Is there a broker of this id? */
bool cli_client_knows(const struct cli_client *c, int32_t node_id);

/* Give the next operation all of --timeout, after a question to the user, slow input, a poll, or an
 * excused request that may have used up the time. */
void cli_client_renew(struct cli_client *c);
/* Renew the deadline as a successful request does. */
void cli_client_progress(struct cli_client *c);
/* For the timeout fields of requests: a little less than what is left. */
int32_t cli_server_timeout_ms(const struct cli_client *c);
/* Wait a little before the next attempt, whose request of the same API then replaces the temporary
 * failures of the last call. False: the deadline is over. */
bool cli_client_pause(struct cli_client *c);
/* Is it worth another attempt? For results of requests and for Kafka's errors. */
bool cli_retriable(int result);

/* failures.c: records a gap for a negative result or for each error in the response, and sets
 * r->error. */
void cli_failures_record(struct cli_request *r);

/* ---- configs.c ---- */

struct cli_topic_config {
    struct kw_str topic;
    const struct kw_describe_configs_response_result *all; /* in the arena; NULL: unknown */
    const char *value;                                     /* of the key, likewise */
};
/* Asks any broker for one config of these topics, or with the key NULL for all configs. */
void cli_configs_fetch(struct cli_client *c, struct kb_arena *arena, struct cli_topic_config *list,
                       size_t count, const char *key);
/* The same for one topic. Returns the value. */
const char *cli_config_fetch(struct cli_client *c, struct kb_arena *arena, struct kw_str topic,
                             const char *key);

/* ---- offsets.c --------------------------------------------------------------------------------
 */

/* The first two are Kafka's. A list may have CLI_LAST_STABLE in all of its entries or in none. */
enum { CLI_EARLIEST = -2, CLI_LATEST = -1, CLI_LAST_STABLE = -100 };
/* One question to the leader of a partition. */
struct cli_offset {
    struct kw_str topic; /* not of c->metadata: that may be fetched anew */
    int32_t partition;
    int64_t timestamp; /* one of those, or ms */
    int result;        /* 0, negative errno, or a Kafka error */
    int64_t offset;    /* -1: no record is that young */
    int64_t waiting;   /* how many offsets below an end a delivery delay holds back */
};
/* Ask the leaders of the metadata at hand, side by side. The list is ordered by topic and names no
 * partition twice. patient: while leaders change ask again until the deadline. */
void cli_offsets_fetch(struct cli_client *c, struct kb_arena *arena, struct cli_offset *list,
                       size_t count, bool patient);

#endif
