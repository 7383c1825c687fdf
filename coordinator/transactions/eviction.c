/* Which idle ids make room for a new one.
 *
 * Some applications, such as Flink, take a new id for each transaction, and would fill any budget
 * before the ids expire. Their ids differ only in counters or UUIDs, so they form a family. A
 * family is derived from the names, so it needs no stored owner and survives a failover. */
#include "coordinator/common/stem.h"
#include "coordinator/transactions/internal.h"

enum {
    FAMILIES = 4096,
    DOMINANT_PARTS = 4,      /* a dominant family has at least a quarter of the shard's memory */
    OTHER_IDLE_MS = 3600000, /* a producer whose id is evicted fails, so others are kept longer */
    BATCH_PARTS = 256,       /* a search frees this part of the shard, which spreads its cost */
    BATCH_BYTES_MAX = 64 << 10,
    SEARCH_PAUSE_MS = 100,
};

/* The ids that may be evicted. */
struct candidates {
    int family; /* -1: any */
    uint64_t idle_ms;
    size_t batch_bytes;
};

uint16_t txn_family(struct kw_str id)
{
    return (uint16_t)(coord_stem_hash(0, id) % FAMILIES);
}

static struct candidates choose(const struct txn_shard *s)
{
    size_t bytes[FAMILIES] = {0};
    size_t total = 0;
    int largest = 0;
    for (const struct txn *t = s->by_id; t != NULL; t = t->hh.next) {
        size_t size = sizeof(*t) + (size_t)t->record.id.size;
        total += size;
        bytes[t->family] += size;
        if (bytes[t->family] > bytes[largest])
            largest = t->family;
    }
    size_t batch = total / BATCH_PARTS < BATCH_BYTES_MAX ? total / BATCH_PARTS : BATCH_BYTES_MAX;
    if (bytes[largest] * DOMINANT_PARTS >= total)
        return (struct candidates){largest, s->options.evict_idle_ms, batch};
    return (struct candidates){-1, OTHER_IDLE_MS, batch};
}

bool txn_evict(struct txn_shard *s, struct coord_now now, size_t bytes, struct coord_effects *fx)
{
    const struct txn *t = NULL;
    size_t freed = 0;
    if (now.mono_ms < s->next_eviction_ms)
        return false;
    struct candidates c = choose(s);
    TAILQ_FOREACH(t, &s->phases[TXN_IDLE], entries)
    {
        if (freed >= bytes && freed >= c.batch_bytes)
            break;
        if ((c.family >= 0 && t->family != c.family) ||
            txn_elapsed_ms(t->record.update_ms, now.wall_ms) < c.idle_ms)
            continue;
        txn_add_tombstone(fx, t->record.id);
        freed += txn_bytes(&t->record);
    }
    if (freed < bytes)
        s->next_eviction_ms = now.mono_ms + SEARCH_PAUSE_MS;
    return freed >= bytes;
}
