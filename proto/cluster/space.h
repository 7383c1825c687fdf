#ifndef KC_SPACE_H
#define KC_SPACE_H

#include <stdbool.h>
#include <stdint.h>

/* The classes of writes that compete for the last free space of a volume (rule 9.7). Each class
 * must leave more space free, its floor, than the one before it. */
enum kc_space_class {
    KC_SPACE_CLEANUP, /* a temporary file that frees more than it takes */
    KC_SPACE_RECORD,
    KC_SPACE_TRASH,    /* deleted topics are erased below this floor */
    KC_SPACE_COPY,     /* records that are safe elsewhere, so they can wait (rule 9.17) */
    KC_SPACE_OPTIONAL, /* what can do without the space: balancing, and replaced segments */
};

enum { KC_SPACE_WARNING_PERCENT = 15 }; /* the free space below which a volume is almost full */

/* The free bytes that a class must leave. margin_bytes is the volume's margin. */
static inline uint64_t kc_space_floor(enum kc_space_class class, uint64_t total_bytes,
                                      uint64_t margin_bytes)
{
    static const struct {
        uint8_t half_margins;
        /* Added to the margins: a percentage of the volume, up to gib_max GiB. */
        uint8_t percent, gib_max;
        /* The floor is at least this percentage of the volume, up to least_gib_max unless 0. */
        uint8_t least_percent, least_gib_max;
    } floors[] = {
        [KC_SPACE_CLEANUP] = {1, 0, 0, 0, 0},
        [KC_SPACE_RECORD] = {2, 0, 0, 0, 0},
        [KC_SPACE_TRASH] = {2, 10, 4, 0, 0},
        /* Large volumes are fast, and a first copy learns of a crowded follower a second late. So
         * its floor there is well above the trash's. */
        [KC_SPACE_COPY] = {2, 11, 5, 5, 16},
        [KC_SPACE_OPTIONAL] = {2, 11, 5, KC_SPACE_WARNING_PERCENT, 0},
    };
    uint64_t share = total_bytes / 100 * floors[class].percent;
    uint64_t share_max = (uint64_t)floors[class].gib_max << 30;
    uint64_t least = total_bytes / 100 * floors[class].least_percent;
    uint64_t least_max = (uint64_t)floors[class].least_gib_max << 30;
    if (least_max != 0 && least > least_max)
        least = least_max;
    uint64_t sum = margin_bytes * floors[class].half_margins / 2 +
                   (share < share_max ? share : share_max);
    return sum > least ? sum : least;
}

/* A sum of free space, which stops at INT64_MAX: one elastic volume already reports 8 EiB. */
static inline uint64_t kc_space_add(uint64_t a_bytes, uint64_t b_bytes)
{
    return a_bytes < INT64_MAX && b_bytes < INT64_MAX - a_bytes ? a_bytes + b_bytes : INT64_MAX;
}

/* From here on, `status` warns and brokers delete inside segments (rule 9.8). */
static inline bool kc_volume_is_almost_full(uint64_t free_bytes, uint64_t total_bytes)
{
    return (double)free_bytes < (double)total_bytes * KC_SPACE_WARNING_PERCENT / 100;
}

/* The free space that a compaction, or a trim that an operator has ordered, needs to copy this many
 * bytes. The extra quarter is for what producers write meanwhile. */
static inline uint64_t kc_rewrite_room(uint64_t copy_bytes)
{
    return copy_bytes + copy_bytes / 4;
}

#endif
