#ifndef COORD_STEM_H
#define COORD_STEM_H

#include "proto/kafka/codec.h"

/* Continue a hash with the stem of a name: all but its hexadecimal digits. Names that differ only
 * in counters or UUIDs, such as "producer-7" and "producer-12", have the same stem. */
static inline uint32_t coord_stem_hash(uint32_t hash, struct kw_str name)
{
    for (int32_t i = 0; i < name.size; i++) {
        uint8_t c = (uint8_t)name.data[i];
        uint8_t lower = c | 0x20;
        if ((c < '0' || c > '9') && (lower < 'a' || lower > 'f')) {
            hash = (hash + c + 1) * 0x9e3779b1U;
            hash ^= hash >> 15;
        }
    }
    return hash;
}

#endif
