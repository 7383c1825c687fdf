#ifndef KC_SPACE_H
#define KC_SPACE_H

#include <stdbool.h>
#include <stdint.h>

/* From here on, `status` warns and brokers delete inside segments (rule 9.8). */
static inline bool kc_volume_is_almost_full(uint64_t free_bytes, uint64_t total_bytes)
{
    return (double)free_bytes < (double)total_bytes * 0.15;
}

#endif
