/* The scrub's lists, and what their findings mean for tiered partitions and backups. */
#include "coordinator/metadata/backup/scrub_private.h"

#include "coordinator/metadata/backup/backup.h"
#include "coordinator/metadata/trash.h"

/* ---- lookups ---- */

const struct meta_scrub *meta_image_scrub(const struct meta_image *image)
{
    static const struct meta_scrub none;
    return image->scrub != NULL ? image->scrub : &none;
}

static int partition_order(const struct meta_scrub_entry *a, const struct meta_scrub_entry *b)
{
    int order = memcmp(a->topic_id.bytes, b->topic_id.bytes, sizeof(a->topic_id.bytes));
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

int meta_scrub_key_order(const struct meta_scrub_entry *a, const struct meta_scrub_entry *b)
{
    int order = partition_order(a, b);
    return order != 0 ? order : strcmp(a->name, b->name);
}

static size_t lower_bound(const struct meta_scrub_entries *all, const struct meta_scrub_entry *key)
{
    size_t low = 0;
    size_t high = all->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (meta_scrub_key_order(&all->items[middle], key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct meta_scrub_entry *meta_scrub_find(const struct meta_scrub *s,
                                               enum meta_scrub_list list,
                                               const struct meta_scrub_entry *key)
{
    const struct meta_scrub_entries *all = &s->lists[list];
    size_t at = lower_bound(all, key);
    bool exists = at < all->count && meta_scrub_key_order(&all->items[at], key) == 0;
    return exists ? &all->items[at] : NULL;
}

size_t meta_scrub_of_partition(const struct meta_scrub *s, enum meta_scrub_list list,
                               const struct kb_uuid *topic_id, int32_t partition,
                               const struct meta_scrub_entry **ret)
{
    const struct meta_scrub_entries *all = &s->lists[list];
    const struct meta_scrub_entry key = {.topic_id = *topic_id, .partition = partition};
    size_t first = lower_bound(all, &key);
    size_t count = 0;
    while (first + count < all->count && partition_order(&all->items[first + count], &key) == 0)
        count++;
    *ret = count > 0 ? &all->items[first] : NULL;
    return count;
}

const struct meta_topic *meta_scrub_topic(const struct meta_image *image, const struct kb_uuid *id)
{
    const struct meta_topic *t = meta_image_topic_by_id(image, id);
    return t != NULL ? t : meta_trash_find(image, id);
}

const struct meta_tier *meta_scrub_tier(const struct meta_image *image, const struct kb_uuid *id,
                                        int32_t partition)
{
    const struct meta_topic *t = meta_scrub_topic(image, id);
    return t != NULL ? meta_partition_tier(meta_topic_partition(t, partition)) : NULL;
}

/* ---- findings ---- */

static bool has_suffix(const struct meta_scrub_entry *f, const char *suffix)
{
    const char *dot = strrchr(f->name, '.');
    return dot != NULL && strcmp(dot, suffix) == 0;
}

bool meta_finding_is_in_tier(const struct meta_image *image, const struct meta_scrub_entry *f)
{
    if (f->tier != META_FINDING_SUSPECTED && f->tier != META_FINDING_LOST)
        return false;
    const struct meta_tier *tier = meta_scrub_tier(image, &f->topic_id, f->partition);
    return tier != NULL && f->end_offset > tier->start_offset &&
           (!has_suffix(f, ".manifest") || strcmp(f->name, tier->manifest) == 0);
}

static bool is_needed_by(const struct meta_scrub_entry *f, uint64_t sequence)
{
    return f->first_backup <= sequence && sequence <= f->last_backup;
}

bool meta_finding_is_in_backup(const struct meta_image *image, const struct meta_scrub_entry *f)
{
    const struct meta_backup *all = NULL;
    for (size_t i = meta_image_backups(image, &all); i > 0; i--) {
        if (all[i - 1].state == META_BACKUP_DONE && is_needed_by(f, all[i - 1].sequence))
            return true;
    }
    return false;
}

bool meta_findings_are_compared(const struct meta_image *image)
{
    const struct meta_scrub_entries *all = &meta_image_scrub(image)->lists[META_SCRUB_FINDINGS];
    const struct meta_backup *last = meta_backup_last_done(image, false);
    for (size_t i = 0; last != NULL && i < all->count; i++) {
        if (all->items[i].compared_backup < last->sequence)
            return false;
    }
    return true;
}

/* A restore reads no pins, and the summary is written again from the image. */
uint32_t meta_backup_damage(const struct meta_image *image, uint64_t sequence)
{
    const struct meta_scrub_entries *all = &meta_image_scrub(image)->lists[META_SCRUB_FINDINGS];
    uint32_t count = 0;
    for (size_t i = 0; i < all->count; i++) {
        const struct meta_scrub_entry *f = &all->items[i];
        count += is_needed_by(f, sequence) && !has_suffix(f, ".pins") && !has_suffix(f, ".summary");
    }
    return count;
}

/* ---- changes ---- */

void meta_scrub_merge(struct meta_scrub_entry *to, const struct meta_scrub_entry *from)
{
    if (from->start_offset < to->start_offset)
        to->start_offset = from->start_offset;
    if (from->end_offset > to->end_offset)
        to->end_offset = from->end_offset;
    if (from->tier != META_FINDING_NO_TIER) {
        to->tier = from->tier;
        to->corrupt = from->corrupt;
    }
    if (to->first_backup == 0 || (from->first_backup != 0 && from->first_backup < to->first_backup))
        to->first_backup = from->first_backup;
    if (from->last_backup > to->last_backup)
        to->last_backup = from->last_backup;
    if (from->compared_backup > to->compared_backup)
        to->compared_backup = from->compared_backup;
}

void meta_scrub_change_apply(struct meta_scrub *s, const struct meta_scrub_change *c)
{
    struct meta_scrub_entries *all = &s->lists[c->list];
    size_t at = lower_bound(all, &c->entry);
    bool exists = meta_scrub_find(s, c->list, &c->entry) != NULL;
    if (c->operation == META_SCRUB_SET_CURSOR) {
        s->cursor = c->cursor;
    } else if (exists && c->operation == META_SCRUB_REMOVE) {
        meta_array_remove(all->items, at, all->count);
    } else if (exists) {
        meta_scrub_merge(&all->items[at], &c->entry);
    } else if (c->operation == META_SCRUB_ADD &&
               (c->list != META_SCRUB_FINDINGS || all->count < META_FINDINGS_MAX)) {
        meta_array_insert(all->items, at, all->count, all->capacity);
        all->items[at] = c->entry;
    }
}

void meta_scrub_forget_backups(struct meta_image *image)
{
    if (image->scrub == NULL)
        return;
    struct meta_scrub_entries *all = &image->scrub->lists[META_SCRUB_FINDINGS];
    for (size_t i = 0; i < all->count; i++)
        all->items[i].first_backup = all->items[i].last_backup = all->items[i].compared_backup = 0;
    image->scrub->lists[META_SCRUB_MARKED].count = 0;
    image->scrub->cursor = (struct meta_scrub_cursor){0};
}

struct meta_scrub *meta_scrub_copy(const struct meta_scrub *from)
{
    if (from == NULL)
        return NULL;
    struct meta_scrub *to = kb_memdup(from, sizeof(*from));
    for (size_t i = 0; i < META_SCRUB_LISTS; i++) {
        struct meta_scrub_entries *all = &to->lists[i];
        all->capacity = all->count;
        all->items = all->count > 0 ? kb_memdup(all->items, all->count * sizeof(*all->items))
                                    : NULL;
    }
    return to;
}

static void release(struct meta_scrub *s)
{
    for (size_t i = 0; i < META_SCRUB_LISTS; i++)
        (void)kb_free(s->lists[i].items);
    *s = (struct meta_scrub){0};
}

struct meta_scrub *meta_scrub_free(struct meta_scrub *s)
{
    if (s != NULL)
        release(s);
    return kb_free(s);
}
