/* The bytes of manifests and pages. README.md has the layout. */
#include "replication/tier/private.h"

enum { ENTRY_BYTES_MIN = 71 };

static void put_entry(struct kb_buf *b, const struct tier_entry *e)
{
    uint8_t kind = e->is_page ? TIER_KIND_PAGE : TIER_KIND_OBJECT;
    tier_put_name(b, e->name);
    kb_buf_append(b, &kind, 1);
    tier_put64(b, (uint64_t)e->start_offset);
    tier_put64(b, (uint64_t)e->end_offset);
    tier_put64(b, e->size_bytes);
    tier_put32(b, e->crc);
    tier_put64(b, e->data_bytes);
    tier_put64(b, e->record_count);
    tier_put32(b, e->object_count);
    tier_put64(b, (uint64_t)e->max_timestamp);
    tier_put64(b, (uint64_t)e->created_ms);
    tier_put32(b, (uint32_t)e->last_epoch);
}

void tier_manifest_format(const struct tier_manifest *m, const char *name, struct kb_buf *ret)
{
    tier_manifest_format_labelled(m, name, (struct kb_view){0}, ret);
}

void tier_manifest_format_labelled(const struct tier_manifest *m, const char *name,
                                   struct kb_view label, struct kb_buf *ret)
{
    size_t from = ret->size;
    tier_put_name(ret, name);
    tier_put32(ret, (uint32_t)m->count);
    for (size_t i = 0; i < m->count; i++)
        put_entry(ret, &m->entries[i]);
    if (label.size > 0) {
        tier_put32(ret, (uint32_t)label.size);
        kb_buf_append(ret, label.data, label.size);
    }
    (void)tier_put_versioned_trailer(ret, from, TIER_MANIFEST_MAGIC,
                                     label.size > 0 ? TIER_LABELLED_VERSION : TIER_FORMAT_VERSION);
}

/* Readers allocate by these sizes. */
static bool has_valid_size(const struct tier_entry *e)
{
    if (e->is_page)
        return e->size_bytes >= TIER_TRAILER_BYTES && e->size_bytes <= TIER_MANIFEST_BYTES_MAX &&
               e->object_count > 0;
    return e->size_bytes <= INT64_MAX && e->data_bytes < e->size_bytes &&
           e->size_bytes - e->data_bytes <= TIER_FOOTER_BYTES_MAX && e->object_count == 1;
}

static void get_entry(struct kw_reader *rd, struct tier_entry *e)
{
    tier_get_name(rd, e->name);
    int8_t kind = kw_get_int8(rd);
    e->is_page = kind == TIER_KIND_PAGE;
    e->start_offset = kw_get_int64(rd);
    e->end_offset = kw_get_int64(rd);
    e->size_bytes = (uint64_t)kw_get_int64(rd);
    e->crc = (uint32_t)kw_get_int32(rd);
    e->data_bytes = (uint64_t)kw_get_int64(rd);
    e->record_count = (uint64_t)kw_get_int64(rd);
    e->object_count = (uint32_t)kw_get_int32(rd);
    e->max_timestamp = kw_get_int64(rd);
    e->created_ms = kw_get_int64(rd);
    e->last_epoch = kw_get_int32(rd);
    tier_require(rd, kind == TIER_KIND_OBJECT || kind == TIER_KIND_PAGE);
    tier_require(rd, tier_name_is_safe(e->name));
    tier_require(rd, e->start_offset >= 0 && e->start_offset < e->end_offset);
    tier_require(rd, e->max_timestamp >= -1 && e->last_epoch >= -1);
    tier_require(rd, has_valid_size(e));
}

static int parse(struct kb_view bytes, const char *name, struct tier_manifest *ret,
                 uint32_t *ret_crc)
{
    struct kw_reader rd;
    char own_name[TIER_NAME_SIZE];
    if (bytes.size > TIER_MANIFEST_BYTES_MAX)
        return -KB_ECORRUPT;
    int r = tier_open_body(bytes, TIER_MANIFEST_MAGIC, &rd, ret_crc);
    if (r < 0)
        return r;
    tier_get_name(&rd, own_name);
    tier_require(&rd, strcmp(own_name, name) == 0);
    size_t count = tier_get_count(&rd, ENTRY_BYTES_MIN);
    struct tier_manifest m = {kb_new_array(struct tier_entry, count), count, count};
    for (size_t i = 0; i < count && kw_reader_ok(&rd); i++) {
        get_entry(&rd, &m.entries[i]);
        tier_require(&rd, i == 0 || m.entries[i - 1].end_offset == m.entries[i].start_offset);
    }
    if (tier_trailer_version(bytes) == TIER_LABELLED_VERSION) {
        size_t size = tier_get_count(&rd, 1);
        const uint8_t *label = kw_get_raw(&rd, size);
        tier_require(&rd, size > 0);
        if (kw_reader_ok(&rd))
            kb_buf_append(&m.label, label, size);
    }
    if (kw_reader_finish(&rd) < 0) {
        tier_manifest_release(&m);
        return -KB_ECORRUPT;
    }
    *ret = m;
    return 0;
}

int tier_manifest_parse(struct kb_view bytes, const char *name, struct tier_manifest *ret)
{
    uint32_t crc = 0;
    return parse(bytes, name, ret, &crc);
}

static bool is_described_by(const struct tier_manifest *page, const struct tier_entry *e)
{
    for (size_t i = 0; i < page->count; i++) {
        if (page->entries[i].is_page)
            return false;
    }
    struct tier_entry total = tier_manifest_total(page);
    return page->count > 0 && total.start_offset == e->start_offset &&
           total.end_offset == e->end_offset && total.data_bytes == e->data_bytes &&
           total.object_count == e->object_count && total.max_timestamp == e->max_timestamp;
}

int tier_page_parse(struct kb_view bytes, const struct tier_entry *entry, struct tier_manifest *ret)
{
    struct tier_manifest page = {0};
    uint32_t crc = 0;
    int r = parse(bytes, entry->name, &page, &crc);
    if (r < 0)
        return r;
    if (crc != entry->crc || bytes.size != entry->size_bytes || !is_described_by(&page, entry)) {
        tier_manifest_release(&page);
        return -KB_ECORRUPT;
    }
    *ret = page;
    return 0;
}
