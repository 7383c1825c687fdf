#ifndef NODE_BASE_SHARES_H
#define NODE_BASE_SHARES_H

/* How kvorum.memory.max.bytes is divided; see deploy/docs/limits.md. Coordinators may grow beyond
 * their share, and three shares that only buffer records then shrink by as much. */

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

/* The most that each coordinator may use. The first release allowed groups 7 % but charged small
 * groups as little as 40 % of what they are charged now, and all that it accepted must still fit.
 */
enum { NODE_GROUPS_PERCENT = 18, NODE_TRANSACTIONS_PERCENT = 5, NODE_SHARE_STATE_PERCENT = 4 };

/* The size of a share while the coordinators use so much. All shares add up to the limit. */
size_t node_share_bytes(const struct node_config *c, enum node_share share,
                        size_t coordinator_bytes);

#endif
