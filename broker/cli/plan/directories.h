#ifndef CLI_PLAN_DIRECTORIES_H
#define CLI_PLAN_DIRECTORIES_H

/* Which replicas of one broker move between its log directories. A pure function. */

#include <stddef.h>
#include <stdint.h>

struct plan_directory {
    bool open; /* the directory may get replicas */
    /* The directory is cordoned, so every replica that can move leaves it. */
    bool leaving;
    int64_t room_bytes; /* free space that the plan may use; planning reduces it */
    /* The part of room_bytes that only replicas from leaving directories may use. */
    int64_t reserved_bytes;
    /* Directories with the same id share their free space; 0 = a volume of its own. */
    int64_t volume_id;
    int64_t total_bytes; /* the size of the directory's volume; 0 or less = unknown */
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
