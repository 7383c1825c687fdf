#ifndef META_SLOW_DISK_PRIVATE_H
#define META_SLOW_DISK_PRIVATE_H

#include "coordinator/metadata/disks/slow_disk.h"

struct meta_heartbeat_request;
struct meta_plan;

/* The controller's soft state about one disk. Zero is the initial state. Times are
 * milliseconds, and 0 means none. */
struct meta_disk_watch {
    struct kb_uuid directory;     /* zero: the broker reports its only disk */
    uint64_t wait_us, sampled_ms; /* the latest sample with appends */
    bool almost_full;             /* by the latest heartbeat */
    uint64_t heard_ms;            /* the latest heartbeat */
    struct {
        uint64_t since_ms, bytes;
        uint32_t samples;
    } lag; /* while every sample is far above the other brokers' */
    struct {
        uint64_t since_ms, bytes;
    } period;
    uint64_t best_rate, best_ms; /* bytes per second of the best period in the last hour */
    uint64_t slow_ms;            /* when it was last found slow, or its mark was first seen */
    uint64_t cleared_ms;
    uint32_t relapses;
    uint64_t walked_ms; /* when its partitions were last looked at */
};

/* Take a heartbeat of an unfenced broker. Emits a change of its marks, or of its partitions. */
void meta_slow_disk_heartbeat(struct meta_plan *plan, const struct meta_broker *b,
                              const struct meta_heartbeat_request *req);

#endif
