/* Checks the batches of a new object and collects its footer. */
#include <stdlib.h>

#include "proto/base/assert.h"
#include "replication/log/format/head.h"
#include "replication/tier/private.h"

struct tier_builder {
    struct tier_footer footer; /* footer.end_offset is the end of the batches so far */
    size_t chunk_capacity;
    struct tier_entry entry;
    struct log_epochs log_epochs;
    int64_t gaps_below;
    uint32_t chunk_bytes;
};

struct tier_builder *tier_builder_new(const struct tier_builder_options *options)
{
    struct tier_builder *b = kb_new(struct tier_builder);
    KB_ASSERT(tier_name_is_safe(options->name));
    KB_ASSERT(options->start_offset >= 0);
    KB_ASSERT(options->chunk_bytes <= LOG_BATCH_BYTES_MAX);
    b->footer = (struct tier_footer){.topic_id = options->topic_id,
                                     .partition = options->partition,
                                     .start_offset = options->start_offset,
                                     .end_offset = options->start_offset};
    b->entry = (struct tier_entry){.start_offset = options->start_offset,
                                   .object_count = 1,
                                   .max_timestamp = -1,
                                   .created_ms = options->created_ms,
                                   .last_epoch = -1};
    tier_name_copy(b->footer.name, options->name);
    tier_name_copy(b->entry.name, options->name);
    if (options->epochs != NULL)
        log_epochs_copy(&b->log_epochs, options->epochs);
    b->gaps_below = options->gaps_below;
    b->chunk_bytes = options->chunk_bytes != 0 ? options->chunk_bytes : TIER_CHUNK_BYTES;
    return b;
}

struct tier_builder *tier_builder_free(struct tier_builder *b)
{
    if (b == NULL)
        return NULL;
    tier_footer_release(&b->footer);
    log_epochs_release(&b->log_epochs);
    return kb_free(b);
}

int64_t tier_builder_end_offset(const struct tier_builder *b)
{
    return b->footer.end_offset;
}

static bool may_skip_to(const struct tier_builder *b, int64_t offset)
{
    return offset <= b->footer.end_offset || b->footer.end_offset < b->gaps_below;
}

/* A batch's CRC covers neither its base offset nor its epoch, so its neighbors must confirm them.
 */
static bool may_follow(const struct tier_builder *b, const struct log_head *h)
{
    int64_t end = b->footer.end_offset;
    int32_t log_epoch = log_epochs_at(&b->log_epochs, h->last_offset);
    if (h->last_offset < end || (h->base_offset < end && b->footer.chunk_count > 0))
        return false;
    return may_skip_to(b, h->base_offset) && h->epoch >= b->entry.last_epoch &&
           (log_epoch < 0 || h->epoch == log_epoch);
}

static struct tier_chunk *chunk_for(struct tier_builder *b, uint32_t size_bytes)
{
    struct tier_footer *f = &b->footer;
    if (f->chunk_count == 0 ||
        f->chunks[f->chunk_count - 1].size_bytes + size_bytes > b->chunk_bytes) {
        kb_array_reserve(f->chunks, f->chunk_count, b->chunk_capacity);
        f->chunks[f->chunk_count++] = (struct tier_chunk){.max_timestamp = -1,
                                                          .position = b->entry.data_bytes};
    }
    return &f->chunks[f->chunk_count - 1];
}

static void add_batch(struct tier_builder *b, const struct log_head *h, const uint8_t *bytes)
{
    struct tier_footer *f = &b->footer;
    struct tier_chunk *c = chunk_for(b, h->size);
    c->crc = kb_crc32c(c->crc, bytes, h->size);
    c->size_bytes += h->size;
    c->end_offset = f->end_offset = h->last_offset + 1;
    if (h->record_count > 0 && h->max_timestamp > c->max_timestamp)
        c->max_timestamp = h->max_timestamp;
    if (c->max_timestamp > b->entry.max_timestamp)
        b->entry.max_timestamp = c->max_timestamp;
    (void)log_epochs_assign(&f->epochs, h->epoch,
                            h->base_offset > f->start_offset ? h->base_offset : f->start_offset);
    b->entry.last_epoch = h->epoch;
    b->entry.data_bytes += h->size;
    b->entry.record_count += h->record_count;
}

int tier_builder_add(struct tier_builder *b, struct kb_view batches)
{
    struct log_head h;
    for (size_t at = 0; at < batches.size; at += h.size) {
        const uint8_t *bytes = batches.data + at;
        if (!log_head_parse(bytes, batches.size - at, &h) || h.size > batches.size - at ||
            !log_head_crc_holds(&h, bytes) || !may_follow(b, &h))
            return -KB_ECORRUPT;
        add_batch(b, &h, bytes);
    }
    return 0;
}

static int compare_markers(const void *a, const void *b)
{
    int64_t x = ((const struct log_aborted_txn *)a)->marker_offset;
    int64_t y = ((const struct log_aborted_txn *)b)->marker_offset;
    return (x > y) - (x < y);
}

/* A caller may have collected them read by read, so some may repeat. */
static void add_aborted(struct tier_footer *f, const struct log_aborted_txn *aborted, size_t count)
{
    if (count == 0)
        return;
    struct log_aborted_txn *sorted = kb_memdup(aborted, count * sizeof(*aborted));
    qsort(sorted, count, sizeof(*sorted), compare_markers);
    for (size_t i = 0; i < count; i++) {
        const struct log_aborted_txn *t = &sorted[i];
        if (t->marker_offset >= f->start_offset && t->first_offset < f->end_offset &&
            t->first_offset < t->marker_offset &&
            (i == 0 || t->marker_offset != sorted[i - 1].marker_offset))
            log_aborted_add(&f->aborted, t);
    }
    (void)kb_free(sorted);
}

int tier_builder_finish(struct tier_builder *b, int64_t end_offset,
                        const struct log_aborted_txn *aborted, size_t aborted_count,
                        struct kb_buf *ret_footer, struct tier_entry *ret_entry)
{
    size_t from = ret_footer->size;
    KB_ASSERT(end_offset > b->footer.start_offset);
    KB_ASSERT(end_offset >= b->footer.end_offset);
    if (!may_skip_to(b, end_offset))
        return -KB_ECORRUPT;
    b->footer.end_offset = b->entry.end_offset = end_offset;
    add_aborted(&b->footer, aborted, aborted_count);
    b->entry.crc = tier_footer_format(&b->footer, ret_footer);
    if (ret_footer->size - from > TIER_FOOTER_BYTES_MAX) {
        ret_footer->size = from;
        return -KB_ETOOBIG;
    }
    b->entry.size_bytes = b->entry.data_bytes + (ret_footer->size - from);
    *ret_entry = b->entry;
    return 0;
}
