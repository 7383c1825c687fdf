#ifndef KC_SPACE_H
#define KC_SPACE_H

#include <stdbool.h>
#include <stdint.h>

/* From here on, `status` warns and brokers delete inside segments (rule 9.8). */
static inline bool kc_volume_is_almost_full(uint64_t free_bytes, uint64_t total_bytes)
{
    return (double)free_bytes < (double)total_bytes * 0.15;
}

/* The free space that a trim needs to copy this many bytes, if an operator has ordered it. The rest
 * is for the producers meanwhile. */
static inline uint64_t kc_ordered_trim_room(uint64_t copy_bytes)
{
    return copy_bytes + copy_bytes / 4;
}

#endif
