#ifndef CLI_PLAN_DIRECTORIES_H
#define CLI_PLAN_DIRECTORIES_H

/* Which replicas of one broker move between its log directories. A pure function. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct plan_directory {
    bool open;              /* it may get replicas */
    bool leaving;           /* cordoned: it gives up all that can move */
    int64_t room_bytes;     /* the plan uses it up */
    int64_t reserved_bytes; /* the part of that room which is only for emptying others */
    int64_t volume_id;      /* directories with the same id share their room; 0 = its own */
    int64_t total_bytes;    /* of its volume; 0 or less = unknown */
};

struct plan_replica {
    int32_t topic; /* the replicas of a topic are adjacent */
    int64_t size_bytes;
    bool leader; /* the preferred one */
    bool movable;
    size_t directory; /* a position; the plan changes it */
};

/* Empty the leaving directories. Then even out the bytes of the open ones, in proportion to the
 * sizes of their volumes. As far as the bytes allow, even out each topic to a difference of one
 * replica, and the totals likewise. What lacks room or is not movable stays where it is. */
void plan_directories(struct plan_directory *directories, size_t directories_count,
                      struct plan_replica *replicas, size_t replicas_count);

#endif
