#ifndef NODE_BASE_SHARES_H
#define NODE_BASE_SHARES_H

/* How kvorum.memory.max.bytes is divided; see deploy/docs/memory.md. Coordinators and producer
 * state may grow beyond their common share, and three shares that only buffer records then shrink
 * by as much. */

#include "broker/node/base/config.h"

enum node_share {
    NODE_SHARE_REQUESTS,
    NODE_SHARE_RESPONSES,
    NODE_SHARE_REPLICATION,
    NODE_SHARE_READS,
    NODE_SHARE_CACHE,
    NODE_SHARE_FETCH_SESSIONS,
    NODE_SHARE_COMPACTION,
    NODE_SHARE_COORDINATORS,
    NODE_SHARE_COUNT_
};

/* The most that the common share grows to. */
enum { NODE_STATE_PERCENT = 27 };

/* The most that each coordinator may use. The first release allowed groups 7 % but charged small
 * groups as little as 40 % of what they are charged now, and all that it accepted must still fit.
 */
enum { NODE_GROUPS_PERCENT = 18, NODE_TRANSACTIONS_PERCENT = 10, NODE_SHARE_STATE_PERCENT = 4 };

/* Of all waiting fetches, and of each background task. Both count as state. */
enum { NODE_WAITING_PERCENT = 10, NODE_TASK_PERCENT = 7 };

/* What a client connection is charged against kvorum.connections.memory.max.bytes. */
enum { NODE_CONNECTION_BYTES = 3584, NODE_TLS_CONNECTION_BYTES = 28 << 10 };

/* The size of a share while coordinators and producer state use so much. All shares add up to at
 * most the limit. */
size_t node_share_bytes(const struct node_config *c, enum node_share share,
                        size_t coordinator_bytes);
/* What producer ids may use: the part of the common share that other state leaves, but at least a
 * minimum. */
size_t node_producers_share_bytes(const struct node_config *c, size_t other_bytes);

#endif
