#include "broker/node/base/shares.h"

enum {
    COORDINATORS_MIN = 7,
    COORDINATORS_MAX = NODE_STATE_PERCENT,
    PRODUCERS_MIN = 4,
    /* Unlike the other shares, it is always full, and the page cache has the same bytes. */
    CACHE_BYTES_MAX = 18 << 20,
};

/* Percent with small coordinators, and with full ones. Cached batches stay charged to replication,
 * so the two shrink together. */
static const struct {
    unsigned normal, full;
} shares[NODE_SHARE_COUNT_] = {
    [NODE_SHARE_REQUESTS] = {45, 45},
    [NODE_SHARE_RESPONSES] = {14, 14},
    [NODE_SHARE_REPLICATION] = {12, 4},
    [NODE_SHARE_READS] = {8, 2},
    [NODE_SHARE_CACHE] = {7, 1},
    [NODE_SHARE_FETCH_SESSIONS] = {4, 4},
    [NODE_SHARE_COMPACTION] = {3, 3},
    [NODE_SHARE_COORDINATORS] = {COORDINATORS_MIN, COORDINATORS_MAX},
};

size_t node_share_bytes(const struct node_config *c, enum node_share share,
                        size_t coordinator_bytes)
{
    size_t percent = (size_t)(c->memory_max_bytes / 100);
    size_t least = percent * COORDINATORS_MIN;
    size_t most = percent * COORDINATORS_MAX;
    size_t used = coordinator_bytes < most ? coordinator_bytes : most;
    /* From 0 to percent. */
    size_t fullness = used > least ? (used - least) / (COORDINATORS_MAX - COORDINATORS_MIN) : 0;
    size_t bytes = (percent - fullness) * shares[share].normal + fullness * shares[share].full;
    return share == NODE_SHARE_CACHE && bytes > CACHE_BYTES_MAX ? CACHE_BYTES_MAX : bytes;
}

size_t node_producers_share_bytes(const struct node_config *c, size_t other_bytes)
{
    size_t percent = (size_t)(c->memory_max_bytes / 100);
    size_t others_max = percent * (COORDINATORS_MAX - PRODUCERS_MIN);
    return percent * COORDINATORS_MAX - (other_bytes < others_max ? other_bytes : others_max);
}
