/* The bytes of an object's footer. README.md has the layout. */
#include "replication/log/format/head.h"
#include "replication/tier/private.h"

enum { CHUNK_BYTES = 24, EPOCH_BYTES = 12, ABORTED_BYTES = 32 };

void tier_footer_release(struct tier_footer *f)
{
    (void)kb_free(f->chunks);
    log_epochs_release(&f->epochs);
    log_aborted_release(&f->aborted);
    *f = (struct tier_footer){0};
}

uint32_t tier_footer_format(const struct tier_footer *f, struct kb_buf *ret)
{
    size_t from = ret->size;
    tier_put_name(ret, f->name);
    kb_buf_append(ret, f->topic_id.bytes, sizeof(f->topic_id.bytes));
    tier_put32(ret, (uint32_t)f->partition);
    tier_put64(ret, (uint64_t)f->start_offset);
    tier_put64(ret, (uint64_t)f->end_offset);
    tier_put32(ret, (uint32_t)f->chunk_count);
    for (size_t i = 0; i < f->chunk_count; i++) {
        tier_put64(ret, (uint64_t)f->chunks[i].end_offset);
        tier_put64(ret, (uint64_t)f->chunks[i].max_timestamp);
        tier_put32(ret, f->chunks[i].size_bytes);
        tier_put32(ret, f->chunks[i].crc);
    }
    tier_put32(ret, (uint32_t)f->epochs.count);
    for (size_t i = 0; i < f->epochs.count; i++) {
        tier_put32(ret, (uint32_t)f->epochs.entries[i].epoch);
        tier_put64(ret, (uint64_t)f->epochs.entries[i].start_offset);
    }
    tier_put32(ret, (uint32_t)f->aborted.count);
    for (size_t i = 0; i < f->aborted.count; i++) {
        const struct log_aborted_txn *t = &f->aborted.entries[i];
        tier_put64(ret, (uint64_t)t->producer_id);
        tier_put64(ret, (uint64_t)t->first_offset);
        tier_put64(ret, (uint64_t)t->marker_offset);
        tier_put64(ret, (uint64_t)t->stable_offset);
    }
    return tier_put_trailer(ret, from, TIER_FOOTER_MAGIC);
}

static void get_chunks(struct kw_reader *rd, struct tier_footer *f, struct tier_entry *ret_sums)
{
    uint64_t position = 0;
    int64_t offset = f->start_offset;
    int64_t max_timestamp = -1;
    f->chunk_count = tier_get_count(rd, CHUNK_BYTES);
    f->chunks = kb_new_array(struct tier_chunk, f->chunk_count);
    for (size_t i = 0; i < f->chunk_count && kw_reader_ok(rd); i++) {
        struct tier_chunk *c = &f->chunks[i];
        c->end_offset = kw_get_int64(rd);
        c->max_timestamp = kw_get_int64(rd);
        c->size_bytes = (uint32_t)kw_get_int32(rd);
        c->crc = (uint32_t)kw_get_int32(rd);
        c->position = position;
        tier_require(rd, c->end_offset > offset && c->end_offset <= f->end_offset);
        tier_require(rd, c->size_bytes >= LOG_HEAD_SIZE);
        tier_require(rd, c->size_bytes <= LOG_BATCH_BYTES_MAX + LOG_HEAD_BEFORE_LENGTH);
        position += c->size_bytes;
        offset = c->end_offset;
        if (c->max_timestamp > max_timestamp)
            max_timestamp = c->max_timestamp;
    }
    ret_sums->data_bytes = position;
    ret_sums->max_timestamp = max_timestamp;
}

static void get_epochs(struct kw_reader *rd, struct tier_footer *f)
{
    int64_t next = f->start_offset;
    size_t count = tier_get_count(rd, EPOCH_BYTES);
    for (size_t i = 0; i < count; i++) {
        int32_t epoch = kw_get_int32(rd);
        int64_t start = kw_get_int64(rd);
        tier_require(rd, start >= next && start < f->end_offset);
        tier_require(rd, epoch > log_epochs_last(&f->epochs));
        if (!kw_reader_ok(rd))
            return;
        (void)log_epochs_assign(&f->epochs, epoch, start);
        next = start + 1;
    }
}

static void get_aborted(struct kw_reader *rd, struct tier_footer *f)
{
    int64_t next = f->start_offset;
    size_t count = tier_get_count(rd, ABORTED_BYTES);
    for (size_t i = 0; i < count; i++) {
        struct log_aborted_txn t;
        t.producer_id = kw_get_int64(rd);
        t.first_offset = kw_get_int64(rd);
        t.marker_offset = kw_get_int64(rd);
        t.stable_offset = kw_get_int64(rd);
        tier_require(rd, t.marker_offset >= next && t.marker_offset < INT64_MAX);
        tier_require(rd, t.first_offset < t.marker_offset && t.first_offset < f->end_offset);
        if (!kw_reader_ok(rd))
            return;
        log_aborted_add(&f->aborted, &t);
        next = t.marker_offset + 1;
    }
}

/* Checks the entry's name and size, and sets what the footer says of the rest. The caller releases
 * f, also after an error. */
static int parse(struct kb_view bytes, struct tier_entry *e, struct tier_footer *f)
{
    struct kw_reader rd;
    int r = tier_open_body(bytes, TIER_FOOTER_MAGIC, &rd, &e->crc);
    if (r < 0)
        return r;
    tier_get_name(&rd, f->name);
    f->topic_id = kw_get_uuid(&rd);
    f->partition = kw_get_int32(&rd);
    f->start_offset = e->start_offset = kw_get_int64(&rd);
    f->end_offset = e->end_offset = kw_get_int64(&rd);
    tier_require(&rd, strcmp(f->name, e->name) == 0);
    tier_require(&rd, f->start_offset >= 0 && f->start_offset < f->end_offset);
    get_chunks(&rd, f, e);
    tier_require(&rd, bytes.size + e->data_bytes == e->size_bytes);
    get_epochs(&rd, f);
    get_aborted(&rd, f);
    e->last_epoch = log_epochs_last(&f->epochs);
    return kw_reader_finish(&rd) < 0 ? -KB_ECORRUPT : 0;
}

int tier_footer_parse(struct kb_view bytes, const struct tier_entry *entry, struct tier_footer *ret)
{
    struct tier_footer f = {0};
    struct tier_entry e = *entry;
    int r = parse(bytes, &e, &f);
    if (r == 0 && (e.crc != entry->crc || e.start_offset != entry->start_offset ||
                   e.end_offset != entry->end_offset || e.data_bytes != entry->data_bytes ||
                   e.max_timestamp != entry->max_timestamp))
        r = -KB_ECORRUPT;
    if (r < 0)
        tier_footer_release(&f);
    else
        *ret = f;
    return r;
}

size_t tier_footer_size(struct kb_view last_bytes)
{
    if (last_bytes.size < TIER_TRAILER_BYTES)
        return 0;
    size_t size = kb_get_be32(last_bytes.data + last_bytes.size - TIER_TRAILER_BYTES);
    return size <= TIER_FOOTER_BYTES_MAX ? size : 0;
}

int tier_footer_describe(struct kb_view last_bytes, struct tier_entry *entry)
{
    struct tier_footer f = {0};
    struct tier_entry e = *entry;
    size_t size = tier_footer_size(last_bytes);
    if (size == 0 || size > last_bytes.size)
        return -KB_ECORRUPT;
    int r = parse(kb_view_of(last_bytes.data + last_bytes.size - size, size), &e, &f);
    tier_footer_release(&f);
    if (r < 0)
        return r;
    e.record_count = (uint64_t)(e.end_offset - e.start_offset);
    e.object_count = 1;
    *entry = e;
    return 0;
}

size_t tier_footer_find(const struct tier_footer *f, int64_t offset)
{
    size_t low = 0;
    size_t high = f->chunk_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (f->chunks[middle].end_offset <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct tier_run tier_footer_run(const struct tier_footer *f, int64_t offset, int64_t stop_offset,
                                size_t max_bytes)
{
    struct tier_run run = {.first = tier_footer_find(f, offset), .end_offset = f->end_offset};
    run.start_offset = run.first > 0 ? f->chunks[run.first - 1].end_offset : f->start_offset;
    for (size_t i = run.first; i < f->chunk_count; i++) {
        if (i > run.first && (f->chunks[i - 1].end_offset >= stop_offset ||
                              run.size_bytes + f->chunks[i].size_bytes > max_bytes)) {
            run.end_offset = f->chunks[i - 1].end_offset;
            break;
        }
        run.count++;
        run.size_bytes += f->chunks[i].size_bytes;
    }
    return run;
}
