#include "broker/node/quorum/checksums.h"

#include <string.h>

#include "proto/base/mem.h"

/* Most callers ask for the end of the log. */
static size_t count_up_to(const struct quorum_checksums *c, uint64_t index)
{
    size_t count = c->count;
    while (count > 0 && c->items[count - 1].last_index > index)
        count--;
    return count;
}

void quorum_checksums_add(struct quorum_checksums *c, const struct kw_batch *b)
{
    c->count = count_up_to(c, (uint64_t)b->base_offset - 1);
    kb_array_reserve(c->items, c->count, c->capacity);
    c->items[c->count++] = (struct quorum_checksum){(uint64_t)kw_batch_last_offset(b), b->crc};
}

void quorum_checksums_prune(struct quorum_checksums *c, uint64_t index)
{
    size_t dropped = count_up_to(c, index);
    c->count -= dropped;
    if (dropped > 0)
        memmove(c->items, c->items + dropped, c->count * sizeof(c->items[0]));
}

uint32_t quorum_checksums_find(const struct quorum_checksums *c, uint64_t last_index)
{
    size_t count = count_up_to(c, last_index);
    return count > 0 && c->items[count - 1].last_index == last_index ? c->items[count - 1].crc : 0;
}

void quorum_checksums_release(struct quorum_checksums *c)
{
    (void)kb_free(c->items);
    *c = (struct quorum_checksums){0};
}
