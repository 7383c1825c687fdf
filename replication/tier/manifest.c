#include "replication/tier/manifest.h"

#include "proto/base/assert.h"
#include "replication/tier/private.h"

void tier_manifest_release(struct tier_manifest *m)
{
    (void)kb_free(m->entries);
    kb_buf_release(&m->label);
    *m = (struct tier_manifest){0};
}

/* Replace `removed` entries at index by `added` others, which are not in m. */
static void splice_entries(struct tier_manifest *m, size_t index, size_t removed,
                           const struct tier_entry *entries, size_t added)
{
    KB_ASSERT(index + removed <= m->count);
    size_t after = m->count - index - removed;
    m->count = index + added + after;
    if (m->count > m->capacity) {
        m->capacity = m->count + m->count / 4;
        m->entries = kb_realloc(m->entries, m->capacity * sizeof(*m->entries));
    }
    if (after > 0)
        memmove(m->entries + index + added, m->entries + index + removed,
                after * sizeof(*m->entries));
    if (added > 0)
        memcpy(m->entries + index, entries, added * sizeof(*m->entries));
}

void tier_manifest_copy(const struct tier_manifest *m, struct tier_manifest *ret)
{
    *ret = (struct tier_manifest){0};
    splice_entries(ret, 0, 0, m->entries, m->count);
}

struct tier_entry tier_manifest_total(const struct tier_manifest *m)
{
    struct tier_entry total = {.start_offset = m->count > 0 ? m->entries[0].start_offset : -1,
                               .end_offset = -1,
                               .max_timestamp = -1,
                               .created_ms = -1,
                               .last_epoch = -1};
    for (size_t i = 0; i < m->count; i++) {
        const struct tier_entry *e = &m->entries[i];
        total.end_offset = e->end_offset;
        total.data_bytes += e->data_bytes;
        total.record_count += e->record_count;
        total.object_count += e->object_count;
        if (e->max_timestamp > total.max_timestamp)
            total.max_timestamp = e->max_timestamp;
        if (e->created_ms > total.created_ms)
            total.created_ms = e->created_ms;
        if (e->last_epoch >= 0)
            total.last_epoch = e->last_epoch;
    }
    return total;
}

size_t tier_manifest_find(const struct tier_manifest *m, int64_t offset)
{
    size_t low = 0;
    size_t high = m->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (m->entries[middle].end_offset <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void tier_manifest_append(struct tier_manifest *m, const struct tier_entry *entry)
{
    const struct tier_entry copy = *entry; /* entry may point into the array, which can move */
    KB_ASSERT(copy.start_offset < copy.end_offset);
    KB_ASSERT(m->count == 0 || m->entries[m->count - 1].end_offset == copy.start_offset);
    splice_entries(m, m->count, 0, &copy, 1);
}

void tier_manifest_truncate_start(struct tier_manifest *m, int64_t offset)
{
    splice_entries(m, 0, tier_manifest_find(m, offset), NULL, 0);
}

void tier_manifest_truncate_end(struct tier_manifest *m, int64_t offset)
{
    m->count = tier_manifest_find(m, offset);
}

static size_t next_page_index(const struct tier_manifest *m, size_t page_entries)
{
    for (size_t i = m->count; i > 0; i--) {
        if (m->entries[i - 1].is_page)
            return i;
    }
    return page_entries;
}

bool tier_manifest_page_due(const struct tier_manifest *m, size_t page_entries)
{
    KB_ASSERT(page_entries > 0);
    return next_page_index(m, page_entries) + page_entries <= m->count;
}

void tier_manifest_make_page(struct tier_manifest *m, size_t page_entries, const char *name,
                             struct kb_buf *ret_page)
{
    KB_ASSERT(tier_manifest_page_due(m, page_entries));
    KB_ASSERT(tier_name_is_safe(name));
    size_t index = next_page_index(m, page_entries);
    const struct tier_manifest page = {.entries = m->entries + index, .count = page_entries};
    struct tier_entry entry = tier_manifest_total(&page);
    size_t from = ret_page->size;
    tier_manifest_format(&page, name, ret_page);
    tier_name_copy(entry.name, name);
    entry.is_page = true;
    entry.size_bytes = ret_page->size - from;
    entry.crc = kb_get_be32(ret_page->data + ret_page->size - 4);
    splice_entries(m, index, page_entries, &entry, 1);
}

void tier_manifest_expand(struct tier_manifest *m, size_t index, const struct tier_manifest *page)
{
    KB_ASSERT(index < m->count);
    KB_ASSERT(m->entries[index].is_page);
    KB_ASSERT(page->count > 0);
    KB_ASSERT(page->entries[0].start_offset == m->entries[index].start_offset);
    KB_ASSERT(page->entries[page->count - 1].end_offset == m->entries[index].end_offset);
    splice_entries(m, index, 1, page->entries, page->count);
}
