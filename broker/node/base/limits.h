#ifndef NODE_LIMITS_H
#define NODE_LIMITS_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/log.h"

/* The limits this broker has hit. Code that refuses, delays or evicts something because of a limit
 * calls node_limit_hit; the log and the status response then name the setting that raises it.
 * Nothing in the broker depends on this state. deploy/docs/limits.md lists every entry. */
struct node;
struct node_sender;

enum node_limit {
    NODE_LIMIT_REQUEST_MEMORY,
    NODE_LIMIT_RESPONSE_MEMORY,
    NODE_LIMIT_REPLICATION_MEMORY,
    NODE_LIMIT_READ_MEMORY,
    NODE_LIMIT_GROUP_MEMORY,
    NODE_LIMIT_SINGLE_REQUEST_MEMORY,
    NODE_LIMIT_COMPACTION_MEMORY,
    NODE_LIMIT_COMPACTION_BUFFER,
    NODE_LIMIT_WAITING_FETCH_MEMORY,
    NODE_LIMIT_FETCH_SESSION_MEMORY,
    NODE_LIMIT_FETCH_SESSIONS,
    NODE_LIMIT_FETCH_SESSION_PARTITIONS,
    NODE_LIMIT_CONNECTIONS,
    NODE_LIMIT_ADDRESS_CONNECTIONS,
    NODE_LIMIT_CONNECTION_RATE,
    NODE_LIMIT_CONNECTION_MEMORY,
    NODE_LIMIT_CONTROLLER_CLIENTS,
    NODE_LIMIT_DESCRIPTORS,
    NODE_LIMIT_LOGINS,
    NODE_LIMIT_REQUEST_SIZE,
    NODE_LIMIT_ADMIN_REQUEST_SIZE,
    NODE_LIMIT_ADMIN_REQUESTS,
    NODE_LIMIT_TELEMETRY_SIZE,
    NODE_LIMIT_TELEMETRY_QUEUE,
    NODE_LIMIT_BATCH_SIZE,
    NODE_LIMIT_DECOMPRESSED_BATCH_SIZE,
    NODE_LIMIT_DECOMPRESSED_RECORD_SIZE,
    NODE_LIMIT_SEGMENT_SIZE,
    NODE_LIMIT_STORED_BATCH_SIZE,
    NODE_LIMIT_PRODUCERS,
    NODE_LIMIT_IDLE_PRODUCERS,
    NODE_LIMIT_PRODUCER_MEMORY,
    NODE_LIMIT_RECENT_PRODUCERS,
    NODE_LIMIT_GROUP_MEMBERS,
    NODE_LIMIT_GROUP_CONSUMERS,
    NODE_LIMIT_STREAMS_MEMBERS,
    NODE_LIMIT_GROUP_METADATA,
    NODE_LIMIT_GROUP_PROTOCOLS,
    NODE_LIMIT_GROUP_SESSION_MIN,
    NODE_LIMIT_GROUP_SESSION_MAX,
    NODE_LIMIT_GROUP_JOINS,
    NODE_LIMIT_GROUPS,
    NODE_LIMIT_OFFSET_METADATA,
    NODE_LIMIT_OFFSET_COMMIT_SIZE,
    NODE_LIMIT_TRANSACTION_MEMORY,
    NODE_LIMIT_TRANSACTIONAL_IDS,
    NODE_LIMIT_TRANSACTION_TIMEOUT,
    NODE_LIMIT_SHARE_MEMBERS,
    NODE_LIMIT_SHARE_MEMORY,
    NODE_LIMIT_SHARE_SESSIONS,
    NODE_LIMIT_SHARE_SESSION_PARTITIONS,
    NODE_LIMIT_PARTITIONS,
    NODE_LIMIT_BROKER_REPLICAS,
    NODE_LIMIT_ACLS,
    NODE_LIMIT_SCHEMAS,
    NODE_LIMIT_BROKERS,
    NODE_LIMIT_PEER_REQUESTS,
    NODE_LIMIT_METADATA_SNAPSHOT,
    NODE_LIMIT_COUNT_
};

/* All strings are static. */
struct node_limit_info {
    const char *name;
    const char *key;    /* the setting that changes the limit; NULL: it is fixed */
    const char *effect; /* what happens at the limit */
    bool outage;        /* ordinary requests fail at this limit, so the broker is not healthy */
};
const struct node_limit_info *node_limit_info(enum node_limit limit);

/* One per limit, in struct node. All zero until the first hit. */
struct node_limit_hits {
    uint64_t count;
    uint64_t last_ms; /* monotonic */
    uint64_t value;   /* of the limit at the last hit */
    char client[256]; /* who used most of it then, in printable ASCII; "": unknown */
    struct kb_log_rate rate;
};

/* Count a hit and log it, at most once a minute per limit. value is the limit in its own unit.
 * subject is the client host, topic or partition concerned, or NULL. It is logged as it is, so it
 * must be a validated name. */
void node_limit_hit(struct node *n, enum node_limit limit, uint64_t value, const char *subject);
/* The same for a limit that clients share. by is the client that uses most of it, which need not be
 * the one that was refused: see node_tally in fairness.h. NULL: unknown. */
void node_limit_hit_by(struct node *n, enum node_limit limit, uint64_t value,
                       const struct node_sender *by);

#endif
