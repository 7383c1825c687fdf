/* What a bucket may hold. The first byte selects a manifest, an object, batches for a new object,
 * or a name. Trailers and checksums are added here, so that changes reach the parsers. */
#include "proto/base/assert.h"
#include "proto/base/crc32c.h"
#include "replication/tier/private.h"
#include "tests/fuzz/input.h"

static struct kb_view view_of(const struct kb_buf *b)
{
    return kb_view_of(b->data, b->size);
}

static void check_pages(struct tier_manifest *m)
{
    struct tier_entry before = tier_manifest_total(m);
    struct tier_manifest page = {0};
    struct kb_buf bytes = {0};
    if (!tier_manifest_page_due(m, 1))
        return;
    tier_manifest_make_page(m, 1, "new", &bytes);
    size_t index = m->count - 1;
    while (!m->entries[index].is_page)
        index--;
    int r = tier_page_parse(view_of(&bytes), &m->entries[index], &page);
    KB_ASSERT(r == 0);
    tier_manifest_expand(m, index, &page);
    KB_ASSERT(tier_manifest_total(m).data_bytes == before.data_bytes);
    tier_manifest_release(&page);
    kb_buf_release(&bytes);
}

static void check_manifest_version(struct kb_view body, uint16_t version)
{
    struct kb_buf bytes = {0};
    struct kb_buf again = {0};
    struct tier_manifest m = {0};
    kb_buf_append(&bytes, body.data, body.size);
    (void)tier_put_versioned_trailer(&bytes, 0, TIER_MANIFEST_MAGIC, version);
    if (tier_manifest_parse(view_of(&bytes), "m", &m) == 0) {
        tier_manifest_format_labelled(&m, "m", view_of(&m.label), &again);
        KB_ASSERT(kb_view_equal(view_of(&bytes), view_of(&again)));
        check_pages(&m);
    }
    tier_manifest_release(&m);
    kb_buf_release(&bytes);
    kb_buf_release(&again);
}

static void check_manifest(struct kb_view body)
{
    check_manifest_version(body, TIER_FORMAT_VERSION);
    check_manifest_version(body, TIER_LABELLED_VERSION);
}

static void search(const struct tier_footer *f, struct kb_view data)
{
    struct tier_time_offset found;
    size_t count = 0;
    (void)kb_free(log_aborted_find(&f->aborted, f->start_offset, f->end_offset, &count));
    struct tier_selection s = tier_batches_select(data, 0, f->end_offset, SIZE_MAX, false);
    KB_ASSERT(s.size == data.size);
    if (tier_batches_find_time(data, 1, 50, 0, true, &found) == 0)
        KB_ASSERT(found.offset < 50);
}

static void check_object(struct kb_view in)
{
    struct kb_view data = fuzz_take_bytes(&in, fuzz_take_be16(&in));
    struct tier_entry entry = {
        .name = "o", .end_offset = 100, .data_bytes = data.size, .max_timestamp = 1000};
    struct kb_buf bytes = {0};
    struct kb_buf again = {0};
    struct tier_footer f = {0};
    kb_buf_append(&bytes, in.data, in.size);
    entry.crc = tier_put_trailer(&bytes, 0, TIER_FOOTER_MAGIC);
    entry.size_bytes = data.size + bytes.size;
    struct tier_entry described = {.name = "o", .size_bytes = entry.size_bytes};
    (void)tier_footer_describe(in, &described);
    if (tier_footer_describe(view_of(&bytes), &described) == 0) {
        int r = tier_footer_parse(view_of(&bytes), &described, &f);
        KB_ASSERT(r == 0);
        tier_footer_release(&f);
    }
    if (tier_footer_parse(view_of(&bytes), &entry, &f) == 0) {
        (void)tier_footer_format(&f, &again);
        KB_ASSERT(kb_view_equal(view_of(&bytes), view_of(&again)));
        for (size_t i = 0; i < f.chunk_count; i++)
            f.chunks[i].crc = kb_crc32c(0, data.data + f.chunks[i].position,
                                        f.chunks[i].size_bytes);
        if (tier_chunks_verify(f.chunks, f.chunk_count, data) == 0)
            search(&f, data);
    }
    tier_footer_release(&f);
    kb_buf_release(&bytes);
    kb_buf_release(&again);
}

/* Whatever the builder accepts can be read. */
static void check_batches(struct kb_view in)
{
    uint8_t *data = kb_memdup(in.data, in.size);
    struct kb_view batches = kb_view_of(data, in.size);
    struct tier_builder *b = tier_builder_new(
        &(struct tier_builder_options){.name = "o", .gaps_below = INT64_MAX, .chunk_bytes = 150});
    struct kb_buf bytes = {0};
    struct tier_footer f = {0};
    struct tier_entry entry;
    fuzz_seal_batches(data, in.size);
    if (in.size > 0 && tier_builder_add(b, batches) == 0) {
        int r = tier_builder_finish(b, tier_builder_end_offset(b), NULL, 0, &bytes, &entry);
        KB_ASSERT(r == 0);
        r = tier_footer_parse(view_of(&bytes), &entry, &f);
        KB_ASSERT(r == 0);
        r = tier_chunks_verify(f.chunks, f.chunk_count, batches);
        KB_ASSERT(r == 0);
        search(&f, batches);
    }
    (void)tier_builder_free(b);
    tier_footer_release(&f);
    kb_buf_release(&bytes);
    (void)kb_free(data);
}

static void check_name(struct kb_view in)
{
    char *text = kb_strndup((const char *)in.data, in.size);
    struct tier_name name;
    if (tier_name_parse(text, &name) == 0)
        KB_ASSERT(tier_name_is_safe(text));
    if (tier_name_is_safe(text))
        KB_ASSERT(strstr(text, "/.") == NULL);
    (void)kb_free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const checks[])(struct kb_view) = {check_manifest, check_object, check_batches,
                                                     check_name};
    if (size > 0)
        checks[data[0] % 4](kb_view_of(data + 1, size - 1));
    return 0;
}
