#include "coordinator/share/dead_letter.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/kafka/batch.h"

enum {
    HEADERS = 6,
    FRAMING_BYTES = 52,             /* at most: the lengths and deltas of one letter */
    BATCH_BYTES = 1 << 20,          /* only a single letter makes a batch larger */
    UNPACKED_BYTES_MAX = 128 << 20, /* of a source batch; records beyond it are not copied */
};

struct build {
    struct share_dead_letters *d;
    struct kw_batch_builder batch;
    size_t range;
    int64_t offset; /* of the next letter; INT64_MAX when done */
};

static struct kw_bytes text_bytes(const char *text)
{
    return kw_bytes_of(text, strlen(text));
}

/* The record's own headers, followed by these. An earlier letter's are left out, so that a job
 * which is replayed and fails again does not collect them. The caller frees the result. */
static struct kw_record_header *join_headers(const struct kw_record *record,
                                             const struct kw_record_header errors[static HEADERS],
                                             int32_t *ret_count)
{
    static constexpr char prefix[] = "__dlq.errors.";
    auto all = kb_new_array(struct kw_record_header, (size_t)record->header_count + HEADERS);
    struct kw_reader rd;
    int32_t count = 0;
    kw_reader_init(&rd, record->headers.data, (size_t)record->headers.size);
    for (int32_t i = 0; i < record->header_count && kw_record_header_next(&rd, &all[count]) == 0;
         i++) {
        const struct kw_str key = all[count].key;
        count += (size_t)key.size < strlen(prefix) || memcmp(key.data, prefix, strlen(prefix)) != 0;
    }
    memcpy(all + count, errors, HEADERS * sizeof(errors[0]));
    *ret_count = count + HEADERS;
    return all;
}

/* record may be NULL. False if the letter must wait for the next batch. */
static bool encode(struct build *b, const struct share_range *r, const struct kw_record *record)
{
    struct share_dead_letters *d = b->d;
    char partition[12];
    char offset[24];
    char deliveries[8];
    (void)snprintf(partition, sizeof(partition), "%d", d->partition);
    (void)snprintf(offset, sizeof(offset), "%lld", (long long)b->offset);
    (void)snprintf(deliveries, sizeof(deliveries), "%d", r->deliveries);
    const struct kw_record_header headers[HEADERS] = {
        {KW_STR("__dlq.errors.topic"), text_bytes(d->topic)},
        {KW_STR("__dlq.errors.partition"), text_bytes(partition)},
        {KW_STR("__dlq.errors.offset"), text_bytes(offset)},
        {KW_STR("__dlq.errors.group"), kw_bytes_of(d->group.data, (size_t)d->group.size)},
        {KW_STR("__dlq.errors.delivery.count"), text_bytes(deliveries)},
        /* Kafka's values: readers have no other way to tell the two causes apart. */
        {KW_STR("__dlq.errors.message"),
         text_bytes(r->state == SHARE_REJECTED ? "Offset rejected by client."
                                               : "Offset delivery count exceeded the threshold.")},
    };
    size_t bytes = kw_batch_builder_size(&b->batch) + FRAMING_BYTES;
    for (size_t i = 0; i < HEADERS; i++)
        bytes += (size_t)headers[i].key.size + (size_t)headers[i].value.size;
    if (record != NULL)
        bytes += (size_t)record->key.size + (size_t)record->value.size +
                 (size_t)record->headers.size;
    if ((bytes > d->bytes_max || bytes > BATCH_BYTES) && kw_batch_builder_count(&b->batch) > 0)
        return false;
    bool copies = record != NULL && bytes <= d->bytes_max;
    d->uncopied += !copies && d->source != NULL;
    static const struct kw_record nothing;
    const struct kw_record *from = copies ? record : &nothing;
    int32_t count = 0;
    struct kw_record_header *all = join_headers(from, headers, &count);
    int added = kw_batch_builder_add_headers(&b->batch, d->timestamp_ms, from->key, from->value,
                                             all, count);
    (void)kb_free(all);
    return added == 0;
}

static void add_next(struct build *b, const struct kw_record *record)
{
    const struct share_ranges *offsets = &b->d->offsets;
    if (!encode(b, &offsets->items[b->range], record)) {
        b->offset = INT64_MAX;
        return;
    }
    b->d->last_offset = b->offset++;
    if (b->offset > offsets->items[b->range].last)
        b->offset = ++b->range < offsets->count ? offsets->items[b->range].first : INT64_MAX;
}

static void add_uncopied_below(struct build *b, int64_t offset)
{
    while (b->offset < offset)
        add_next(b, NULL);
}

static void copy_batch(struct build *b, const struct kw_batch *source)
{
    struct kw_records *it = NULL;
    struct kw_record record;
    int64_t end = kw_batch_last_offset(source) + 1;
    if (b->offset < end && kw_batch_crc_ok(source) &&
        kw_records_open(source, UNPACKED_BYTES_MAX, &it) == 0) {
        while (b->offset < end && kw_records_next(it, &record) == 1 && record.offset < end) {
            add_uncopied_below(b, record.offset);
            if (record.offset == b->offset)
                add_next(b, &record);
        }
        (void)kw_records_close(it);
    }
    add_uncopied_below(b, end);
}

void share_dead_letters_build(struct share_dead_letters *d)
{
    struct build b = {.d = d, .offset = d->offsets.items[0].first};
    kw_batch_builder_init(&b.batch);
    d->uncopied = 0;
    add_uncopied_below(&b, d->source != NULL ? d->log_start_offset : INT64_MAX);
    for (size_t i = 0; d->source != NULL && i < d->source->count; i++) {
        const struct kb_slice *slice = &d->source->slices[i];
        struct kw_batches it;
        struct kw_batch source;
        kw_batches_init(&it, slice->block->data + slice->position, (size_t)slice->size);
        while (kw_batches_next(&it, &source) == KW_BATCHES_ONE)
            copy_batch(&b, &source);
    }
    if (kw_batch_builder_finish(&b.batch, &d->batch) < 0)
        d->batch = NULL;
    kw_batch_builder_release(&b.batch);
}
