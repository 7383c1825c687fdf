#ifndef META_SLOW_DISK_H
#define META_SLOW_DISK_H

#include "coordinator/metadata/image.h"

/* Brokers or directories whose disk is far slower than the others' (rule 9.10). */

struct meta_slow_disk_config {
    uint32_t wait_ms;     /* a shorter append wait is never slow; 0 = no disk is */
    uint32_t recovery_ms; /* how long a slow disk must be fast again; relapses double it */
    uint64_t busy_bytes;  /* per second: a disk that stores this much is overloaded, not slow */
};

/* A broker's appends since its previous heartbeat. */
struct meta_disk_sample {
    uint64_t wait_us; /* the mean wait, or the age of an unfinished append if higher; 0 = none */
    uint64_t bytes;   /* bytes that became durable */
};

/* Whether p's ISR does without slow disks: it has two other fit members, and the minimum. */
bool meta_isr_spares_slow(const struct meta_image *image, const struct meta_partition *p);

#endif
