/* A repair rewrites a segment and copies its other corrupt batches as they are, and so does a move
 * between directories. The images must go on showing those as they were first written, so the disk
 * recognizes them in what is written. */
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_disk_private.h"

enum { LENGTH_AT = 8, LENGTH_END = 12, PRODUCER_AT = 43, PRODUCER_END = 51 };

void sim_disk_remember_batch(struct sim_disk *d, const struct sim_inode *i, uint64_t position)
{
    uint64_t from = 0;
    uint64_t size = 0;
    while (from + size <= position && from + size + LENGTH_END <= i->now.size) {
        from += size;
        size = LENGTH_END + (uint64_t)kb_get_be32(i->now.data + from + LENGTH_AT);
    }
    if (from + size <= position || from + size > i->now.size)
        return;
    kb_array_reserve(d->corrupt, d->corrupt_count, d->corrupt_capacity);
    struct sim_corrupt_batch *b = &d->corrupt[d->corrupt_count++];
    *b = (struct sim_corrupt_batch){.written = kb_memdup(i->now.data + from, size),
                                    .read = kb_memdup(i->now.data + from, size),
                                    .size = size};
    for (size_t n = 0; n < i->rot_count; n++) {
        if (i->rot[n].position >= from && i->rot[n].position < from + size)
            b->read[i->rot[n].position - from] ^= i->rot[n].mask;
    }
}

void sim_disk_learn_batches(struct sim_disk *d, const struct sim_disk *from)
{
    for (size_t n = 0; n < from->corrupt_count; n++) {
        const struct sim_corrupt_batch *b = &from->corrupt[n];
        if (b->is_learned)
            continue;
        kb_array_reserve(d->corrupt, d->corrupt_count, d->corrupt_capacity);
        d->corrupt[d->corrupt_count++] =
            (struct sim_corrupt_batch){.written = kb_memdup(b->written, b->size),
                                       .read = kb_memdup(b->read, b->size),
                                       .size = b->size,
                                       .is_learned = true};
    }
}

void sim_disk_recognize_batches(struct sim_disk *d, struct sim_inode *i, uint64_t position,
                                uint64_t size)
{
    for (size_t n = 0; n < d->corrupt_count && size > 0; n++) {
        const struct sim_corrupt_batch *b = &d->corrupt[n];
        uint64_t from = position >= b->size ? position - b->size + 1 : 0; /* of an earlier write */
        const uint8_t *found = memmem(i->now.data + from, position + size - from, b->read, b->size);
        if (found == NULL)
            continue;
        uint64_t at = (uint64_t)(found - i->now.data);
        sim_inode_put(i, b->written, b->size, at);
        d->rotten += b->is_learned;
        for (size_t k = 0; k < b->size; k++) {
            if (b->read[k] != b->written[k])
                sim_inode_rot_add(i, at + k, b->read[k] ^ b->written[k]);
        }
    }
}

bool sim_disk_corrupted_producer(const struct sim_disk *d, int64_t producer_id, int64_t below)
{
    for (size_t n = 0; n < d->corrupt_count; n++) {
        const struct sim_corrupt_batch *b = &d->corrupt[n];
        if (b->size >= PRODUCER_END && (int64_t)kb_get_be64(b->written) < below &&
            (int64_t)kb_get_be64(b->written + PRODUCER_AT) == producer_id)
            return true;
    }
    return false;
}

void sim_disk_forget_batches(struct sim_disk *d)
{
    for (size_t n = 0; n < d->corrupt_count; n++) {
        free(d->corrupt[n].written);
        free(d->corrupt[n].read);
    }
    free(d->corrupt);
}
