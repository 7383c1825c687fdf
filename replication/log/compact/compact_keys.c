/* Finds the records that a later one with the same key supersedes.
 *
 * If the dirty keys fit into the map, it answers that. Otherwise each full map is spilled, and the
 * keys of the clean part follow. Sorting them by hash shows which offsets survive. These are sorted
 * in turn, so that the cleaner reads them alongside the log. */
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "proto/base/siphash.h"
#include "replication/log/compact/compact_internal.h"
#include "replication/log/compact/compact_sort.h"

enum { STOP = 1 };

struct compact_keys {
    struct compact_map map;
    struct compact_sort *spilled;   /* NULL until the map is first full */
    struct compact_sort *survivors; /* NULL: the map has all dirty keys below map_end */
    /* The cleaner's current batch, and the ascending offset deltas of its survivors. */
    int64_t base_offset, last_offset;
    uint32_t *deltas;
    size_t delta_count, delta_capacity;
};

void compact_keys_close(struct compact *c)
{
    if (c->keys != NULL)
        compact_sort_close(c->keys->survivors);
}

void compact_keys_release(struct compact *c)
{
    if (c->keys == NULL)
        return;
    compact_map_release(&c->keys->map);
    (void)compact_sort_free(c->keys->spilled);
    (void)compact_sort_free(c->keys->survivors);
    (void)kb_free(c->keys->deltas);
    c->keys = kb_free(c->keys);
}

static struct kb_view key_of(const struct kw_record *record)
{
    return kb_view_of(record->key.data, (size_t)record->key.size);
}

static int each_key(struct compact *c, const struct log_head *h, const uint8_t *data,
                    int (*fn)(struct compact *c, const struct kw_record *record))
{
    struct kw_batch b;
    struct kw_records *it = NULL;
    struct kw_record record;
    if (kw_batch_parse(data, h->size, &b) != KW_BATCH_WHOLE)
        return -KB_ECORRUPT;
    if (b.record_count == 0 || kw_batch_is(&b, KW_BATCH_CONTROL) || compact_is_aborted(c, &b))
        return 0;
    int r = kw_records_open(&b, KW_BATCH_BYTES_MAX, &it);
    while (r == 0 && (r = kw_records_next_key(it, &record)) == 1)
        r = record.key.data != NULL ? fn(c, &record) : 0;
    (void)kw_records_close(it);
    return r;
}

/* ---- the dirty part ---- */

static int spill_map(struct compact *c)
{
    struct compact_keys *k = c->keys;
    if (k->spilled == NULL)
        k->spilled = compact_sort_new(c, COMPACT_BY_KEY);
    c->spilled = true;
    compact_map_pack(&k->map);
    int r = compact_sort_add_run(k->spilled, k->map.slots, k->map.count);
    compact_map_clear(&k->map);
    return r;
}

static int note_dirty_key(struct compact *c, const struct kw_record *record)
{
    int r = 0;
    if (record->offset < c->in->first_dirty || record->offset >= c->map_end)
        return 0;
    while (r == 0 && !compact_map_put(&c->keys->map, key_of(record), record->offset))
        r = c->may_spill ? spill_map(c) : STOP;
    if (r == STOP) {
        c->map_end = record->offset;
        c->result->map_full = true;
    }
    return r;
}

static int note_dirty_batch(void *arg, const struct log_head *h, const uint8_t *data,
                            uint64_t position)
{
    struct compact *c = arg;
    int r = (h->attributes & KW_BATCH_TRANSACTIONAL) != 0 ? compact_find_txns(c, h->base_offset)
                                                          : 0;
    if (r < 0)
        return r;
    if (h->base_offset >= c->map_end)
        return STOP;
    return h->last_offset < c->in->first_dirty ? 0 : each_key(c, h, data, note_dirty_key);
}

/* ---- after a spill ---- */

static int note_clean_key(struct compact *c, const struct kw_record *record)
{
    struct compact_slot slot = {.offset = record->offset};
    if (record->offset >= c->in->first_dirty || KB_MUTANT("spill-forgets-clean-keys"))
        return 0;
    kb_siphash(c->in->hash_seed, key_of(record), slot.hash);
    return compact_sort_add(c->keys->spilled, &slot);
}

static int note_clean_batch(void *arg, const struct log_head *h, const uint8_t *data,
                            uint64_t position)
{
    struct compact *c = arg;
    return h->base_offset >= c->in->first_dirty ? STOP : each_key(c, h, data, note_clean_key);
}

static int find_survivors(struct compact *c)
{
    struct compact_keys *k = c->keys;
    struct compact_slot newest = {.offset = -1};
    const struct compact_slot *slot = NULL;
    int r = compact_sort_finish(k->spilled);
    k->survivors = compact_sort_new(c, COMPACT_BY_OFFSET);
    while (r == 0 && (slot = compact_sort_peek(k->spilled)) != NULL) {
        /* As with the map, only a dirty record supersedes: no other is known to be committed. */
        if (newest.offset < c->in->first_dirty ||
            memcmp(slot->hash, newest.hash, sizeof(newest.hash)) != 0) {
            newest = *slot;
            r = compact_sort_add(k->survivors, slot);
        }
        if (r == 0)
            r = compact_sort_pop(k->spilled);
    }
    k->spilled = compact_sort_free(k->spilled);
    return r < 0 ? r : compact_sort_finish(k->survivors);
}

int compact_keys_find(struct compact *c)
{
    const struct log_compact_input *in = c->in;
    c->keys = kb_new(struct compact_keys);
    compact_map_init(&c->keys->map, in->config.map_bytes,
                     (uint64_t)in->end_offset - (uint64_t)in->first_dirty, in->hash_seed);
    int r = compact_scan_from(c, in->first_dirty, true, note_dirty_batch, c);
    if (r < 0 || !c->spilled)
        return r;
    r = spill_map(c);
    compact_map_release(&c->keys->map); /* the two sorts take its memory */
    if (r == 0 && in->first_dirty > in->segments[0].base_offset)
        r = compact_scan_from(c, 0, true, note_clean_batch, c);
    return r < 0 ? r : find_survivors(c);
}

/* ---- for the cleaner ---- */

int compact_keys_enter(struct compact *c, const struct log_head *h)
{
    struct compact_keys *k = c->keys;
    const struct compact_slot *slot = NULL;
    int r = 0;
    k->base_offset = h->base_offset;
    k->last_offset = h->last_offset;
    k->delta_count = 0;
    while (r == 0 && k->survivors != NULL && (slot = compact_sort_peek(k->survivors)) != NULL &&
           slot->offset <= h->last_offset) {
        if (slot->offset >= h->base_offset) {
            kb_array_reserve(k->deltas, k->delta_count, k->delta_capacity);
            k->deltas[k->delta_count++] = (uint32_t)(slot->offset - h->base_offset);
        } else if (slot->offset >= c->skipped_below) {
            /* A surviving offset lies in no batch of the log. */
            return -KB_ECORRUPT;
        }
        r = compact_sort_pop(k->survivors);
    }
    return r;
}

static int compare_deltas(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a;
    uint32_t y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

bool compact_is_superseded(const struct compact *c, const struct kw_record *record)
{
    const struct compact_keys *k = c->keys;
    if (k->survivors == NULL)
        return compact_map_get(&k->map, key_of(record)) > record->offset;
    if (record->offset < k->base_offset || record->offset > k->last_offset)
        return false;
    uint32_t delta = (uint32_t)(record->offset - k->base_offset);
    return k->delta_count == 0 ||
           bsearch(&delta, k->deltas, k->delta_count, sizeof(delta), compare_deltas) == NULL;
}
