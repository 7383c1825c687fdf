#include "broker/features/backup/chain.h"

enum {
    MERGE_OBJECTS_MIN = 4,
    SPARE_OBJECTS = 32, /* of a compacted log, for each one that a new upload would make */
};

/* An object joins the run if it is at most twice as large as all that follow it. So the sizes in a
 * chain fall geometrically, and a byte is uploaded only a logarithmic number of times. An object
 * never spans segments, so a run does not either. */
static size_t small_run_start(const struct tier_manifest *chain, const struct backup_chain_log *log)
{
    size_t first = chain->count;
    uint64_t run_bytes = 0;
    for (; first > 0; first--) {
        const struct tier_entry *e = &chain->entries[first - 1];
        bool in_segment = e->start_offset >= log->segment_base ||
                          (first == 1 && e->end_offset > log->segment_base);
        if (!in_segment || e->start_offset < log->purged_below ||
            e->data_bytes >= log->object_bytes / 2 ||
            (first < chain->count && e->data_bytes > 2 * run_bytes))
            break;
        run_bytes += e->data_bytes;
    }
    return first;
}

void backup_chain_shorten(struct tier_manifest *chain, const struct backup_chain_log *log)
{
    uint64_t fresh_objects = log->size_bytes / log->object_bytes + log->segment_count;
    size_t first = small_run_start(chain, log);
    if (log->compacted && (tier_manifest_total(chain).data_bytes > 2 * log->size_bytes ||
                           chain->count > SPARE_OBJECTS * fresh_objects))
        tier_manifest_release(chain);
    else if (chain->count - first >= MERGE_OBJECTS_MIN)
        tier_manifest_truncate_end(chain, chain->entries[first].start_offset);
}

void backup_chain_split(struct tier_manifest *chain, int64_t from, struct tier_manifest *rest)
{
    if (chain->count == 0 || chain->entries[0].start_offset == from)
        return;
    *rest = *chain;
    *chain = (struct tier_manifest){0};
    if (rest->entries[0].start_offset < from)
        tier_manifest_truncate_start(rest, rest->entries[0].end_offset);
}

void backup_chain_join(struct tier_manifest *chain, struct tier_manifest *rest)
{
    int64_t end = chain->entries[chain->count - 1].end_offset;
    if (rest->count == 0 || end < rest->entries[0].start_offset)
        return;
    for (size_t i = 0; i < rest->count && end == rest->entries[0].start_offset; i++)
        tier_manifest_append(chain, &rest->entries[i]);
    tier_manifest_release(rest);
}

bool backup_chain_equals(const struct tier_manifest *a, const struct tier_manifest *b, size_t count)
{
    if (a->count != count || b->count < count)
        return false;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(a->entries[i].name, b->entries[i].name) != 0)
            return false;
    }
    return true;
}
