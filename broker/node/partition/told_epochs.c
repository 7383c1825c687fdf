/* Epochs of compacted logs. A follower learns where epochs begin from the batches it copies; where
 * compaction took some away it would take their offsets for the former epoch's, and as a leader
 * find fault with a replica that still has them, or none with one that has others. So answers to
 * followers say which epochs were in force in the range of their records. */
#include "broker/node/partition/private.h"

bool node_epochs_tell(const struct log_epochs *epochs, struct kb_arena *arena,
                      Kvorum__FetchResponse__Item *item)
{
    if (epochs->count == 0)
        return true;
    int32_t *epoch = kb_arena_new_array(arena, int32_t, epochs->count);
    int64_t *start = kb_arena_new_array(arena, int64_t, epochs->count);
    if (epoch == NULL || start == NULL)
        return false;
    for (size_t i = 0; i < epochs->count; i++) {
        epoch[i] = epochs->entries[i].epoch;
        start[i] = epochs->entries[i].start_offset;
    }
    item->epochs = epoch;
    item->epoch_starts = start;
    item->n_epochs = item->n_epoch_starts = epochs->count;
    return true;
}

/* The first batch at or behind *at; its base, or `end` when there is none. */
static int64_t next_base(struct kb_view records, size_t *at, int64_t from, int64_t end)
{
    while (records.size - *at >= 12) {
        int64_t base = (int64_t)kb_get_be64(records.data + *at);
        if (base >= from)
            return base;
        *at += 12 + (size_t)kb_get_be32(records.data + *at + 8);
    }
    return end;
}

void node_epochs_hidden(const Kvorum__FetchResponse__Item *item, struct kb_view records,
                        int64_t end, struct log_epochs *ret)
{
    size_t at = 0;
    bool hidden = false;
    ret->count = 0;
    for (size_t i = 0; i < item->n_epochs && i < item->n_epoch_starts; i++) {
        int64_t start = item->epoch_starts[i];
        if (start < 0 || start >= end)
            break;
        hidden = hidden || next_base(records, &at, start, end) != start;
        (void)log_epochs_assign(ret, item->epochs[i], start);
    }
    if (!hidden)
        ret->count = 0;
}
