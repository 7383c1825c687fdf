#include "broker/features/mirror/verify_compare.h"

#include <stdlib.h>

#include "replication/log/format/head.h"

enum {
    AFTER_ATTRIBUTES = LOG_HEAD_CRC_FROM + 2,
    UNPACKED_BYTES_MAX = 256 << 20, /* of a batch whose values are compared */
    FLAGS_THAT_STAY = KW_BATCH_APPEND_TIME | KW_BATCH_TRANSACTIONAL | KW_BATCH_CONTROL,
};

struct cursor {
    struct verify_side *side;
    size_t next_view;
    struct kw_batches batches;
    struct kw_batch batch;
    bool has_batch;
    int64_t reach; /* the offset after the last batch that was parsed */
    const char *corrupt;
    size_t next_aborted;
    struct kb_map aborting; /* the producers whose present transaction is aborted */
};

struct run {
    struct verify_comparison *c;
    struct cursor source, local;
    struct verify_keys keys;
};

/* Returns false. */
static bool differ(struct run *r, int64_t offset, const char *text)
{
    if (r->c->difference == NULL) {
        r->c->differing_offset = offset > r->c->next_offset ? offset : r->c->next_offset;
        r->c->difference = text;
    }
    return false;
}

/* ---- keys ---- */

static int aborted_order(const void *left, const void *right)
{
    const struct verify_aborted *a = left;
    const struct verify_aborted *b = right;
    return (a->first_offset > b->first_offset) - (a->first_offset < b->first_offset);
}

static void sort_aborted(struct verify_side *side)
{
    if (side->aborted_count > 1)
        qsort(side->aborted, side->aborted_count, sizeof(side->aborted[0]), aborted_order);
}

/* For each batch, as a read_committed consumer does. */
static void follow_transactions(struct cursor *at)
{
    for (; at->next_aborted < at->side->aborted_count; at->next_aborted++) {
        struct verify_aborted *txn = &at->side->aborted[at->next_aborted];
        if (txn->first_offset >= at->reach)
            break;
        (void)kb_map_put(&at->aborting, (uint64_t)txn->producer_id, txn);
    }
    if (kw_batch_is(&at->batch, KW_BATCH_CONTROL))
        (void)kb_map_remove(&at->aborting, (uint64_t)at->batch.producer_id);
}

static void see_key(struct run *r, enum verify_sides sides, const struct kw_record *record)
{
    const struct cursor *at = sides == VERIFY_LOCAL ? &r->local : &r->source;
    bool is_committed = !kw_batch_is(&at->batch, KW_BATCH_TRANSACTIONAL) ||
                        (r->c->stable &&
                         kb_map_get(&at->aborting, (uint64_t)at->batch.producer_id) == NULL);
    if (is_committed && !kw_batch_is(&at->batch, KW_BATCH_CONTROL))
        verify_keys_see(&r->keys, sides, record);
}

/* ---- records ---- */

static void sum_bytes(struct verify_side *side, const void *data, size_t size)
{
    if (size > 0)
        side->checksum = kb_crc32c(side->checksum, data, size);
}

static void sum_number(struct verify_side *side, int64_t number)
{
    uint8_t bytes[8];
    kb_put_be64(bytes, (uint64_t)number);
    sum_bytes(side, bytes, sizeof(bytes));
}

static void sum_record(struct verify_side *side, const struct kw_record *record)
{
    const struct kw_bytes fields[] = {record->key, record->value, record->headers};
    sum_number(side, record->offset);
    sum_number(side, record->timestamp);
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        sum_number(side, fields[i].data != NULL ? fields[i].size : -1);
        sum_bytes(side, fields[i].data, (size_t)fields[i].size);
    }
}

static bool same_field(struct kw_bytes a, struct kw_bytes b)
{
    if (a.data == NULL || b.data == NULL)
        return a.data == b.data;
    return kb_view_equal(kw_bytes_view(a), kw_bytes_view(b));
}

static bool compare_record(struct run *r, const struct kw_record *a, const struct kw_record *b)
{
    sum_record(&r->c->source, a);
    sum_record(&r->c->local, b);
    if (!same_field(a->key, b->key))
        return differ(r, a->offset, "the record has a different key");
    if (!same_field(a->value, b->value))
        return differ(r, a->offset, "the record has a different value");
    if (a->header_count != b->header_count ||
        (a->header_count > 0 && !same_field(a->headers, b->headers)))
        return differ(r, a->offset, "the record has different headers");
    if (a->timestamp != b->timestamp)
        return differ(r, a->offset, "the record has a different timestamp");
    r->c->records++;
    see_key(r, VERIFY_BOTH, b);
    return true;
}

static bool refuse_lone(struct run *r, const struct cursor *at, int64_t offset)
{
    r->c->may_be_compaction = !r->c->compacted;
    return differ(r, offset,
                  at == &r->source ? "the source has a record that is missing here"
                                   : "the source does not have the record that is here");
}

static bool accept_lone_record(struct run *r, const struct cursor *at,
                               const struct kw_record *record)
{
    if (!r->c->compacted)
        return refuse_lone(r, at, record->offset);
    r->c->compacted_records++;
    see_key(r, at == &r->local ? VERIFY_LOCAL : VERIFY_SOURCE, record);
    return true;
}

/* For a batch that needs no comparison of values: one that is on one side only, or equal. */
static bool scan_keys(struct run *r, const struct cursor *at, bool lone)
{
    struct kw_records *it = NULL;
    struct kw_record record;
    int result = kw_records_open(&at->batch, KW_BATCH_UNPACKED_BYTES_MAX, &it);
    while (result >= 0 && (result = kw_records_next_key(it, &record)) == 1) {
        if (record.offset < r->c->next_offset)
            continue;
        if (lone)
            (void)accept_lone_record(r, at, &record);
        else
            see_key(r, VERIFY_BOTH, &record);
    }
    (void)kw_records_close(it);
    return result == 0 || differ(r, at->batch.base_offset, "the batch cannot be decoded");
}

/* The first batch may begin below the log start offset, and the copy then lacks that part. */
static int next_record(const struct run *r, struct kw_records *it, struct kw_record *ret)
{
    int result = kw_records_next(it, ret);
    while (result == 1 && ret->offset < r->c->next_offset)
        result = kw_records_next(it, ret);
    return result;
}

static bool merge_records(struct run *r, struct kw_records *source, struct kw_records *local)
{
    struct kw_record a;
    struct kw_record b;
    int has_a = next_record(r, source, &a);
    int has_b = next_record(r, local, &b);
    while (has_a >= 0 && has_b >= 0 && has_a + has_b > 0) {
        bool take_a = has_a == 1 && (has_b == 0 || a.offset <= b.offset);
        bool take_b = has_b == 1 && (has_a == 0 || b.offset <= a.offset);
        bool same = take_a && take_b ? compare_record(r, &a, &b)
                    : take_a         ? accept_lone_record(r, &r->source, &a)
                                     : accept_lone_record(r, &r->local, &b);
        if (!same)
            return false;
        has_a = take_a ? next_record(r, source, &a) : has_a;
        has_b = take_b ? next_record(r, local, &b) : has_b;
    }
    return has_a == 0 && has_b == 0;
}

static bool compare_records(struct run *r)
{
    struct kw_records *source = NULL;
    struct kw_records *local = NULL;
    bool same = kw_records_open(&r->source.batch, UNPACKED_BYTES_MAX, &source) == 0 &&
                kw_records_open(&r->local.batch, UNPACKED_BYTES_MAX, &local) == 0 &&
                merge_records(r, source, local);
    (void)kw_records_close(source);
    (void)kw_records_close(local);
    return same || differ(r, r->local.batch.base_offset,
                          "the batch has different bytes, and its records cannot be decoded");
}

/* ---- batches ---- */

static void sum_batch(const struct cursor *at)
{
    sum_number(at->side, at->batch.base_offset);
    sum_number(at->side, at->batch.attributes & ~LOG_DIGIT_MASK);
    sum_bytes(at->side, at->batch.data + AFTER_ATTRIBUTES, at->batch.size - AFTER_ATTRIBUTES);
}

static bool same_bytes(const struct kw_batch *a, const struct kw_batch *b)
{
    return a->base_offset == b->base_offset && a->size == b->size &&
           ((a->attributes ^ b->attributes) & ~LOG_DIGIT_MASK) == 0 &&
           memcmp(a->data + AFTER_ATTRIBUTES, b->data + AFTER_ATTRIBUTES,
                  a->size - AFTER_ATTRIBUTES) == 0;
}

/* What compaction keeps of a batch, in Kafka as here. cut: one may have lost its beginning. */
static bool same_origin(const struct kw_batch *a, const struct kw_batch *b, bool cut)
{
    return (cut || (a->base_offset == b->base_offset && a->base_sequence == b->base_sequence)) &&
           kw_batch_last_offset(a) == kw_batch_last_offset(b) && a->producer_id == b->producer_id &&
           a->producer_epoch == b->producer_epoch &&
           ((a->attributes ^ b->attributes) & FLAGS_THAT_STAY) == 0;
}

static bool compare_batches(struct run *r)
{
    const struct kw_batch *a = &r->source.batch;
    const struct kw_batch *b = &r->local.batch;
    int64_t first = a->base_offset < b->base_offset ? a->base_offset : b->base_offset;
    bool cut = first < r->c->next_offset;
    bool same = same_bytes(a, b);
    bool rewritten = (cut || r->c->compacted) && same_origin(a, b, cut);
    r->c->batches++;
    r->c->size_bytes += b->size;
    if (same || !rewritten) {
        sum_batch(&r->source);
        sum_batch(&r->local);
    }
    if (same && !cut) {
        r->c->records += (uint64_t)b->record_count;
        return r->keys.map.count == 0 || scan_keys(r, &r->local, false);
    }
    if (!compare_records(r))
        return false;
    if (!same_origin(a, b, cut))
        return differ(r, first, "the batch has different offsets, flags or producer fields");
    r->c->may_be_compaction = !rewritten;
    return rewritten || differ(r, first, "the batch has the same records in a different encoding");
}

static bool accept_lone_batch(struct run *r, const struct cursor *at)
{
    if (r->c->compacted)
        return scan_keys(r, at, true);
    sum_batch(at);
    return refuse_lone(r, at, at->batch.base_offset);
}

/* A copy has such batches in place of some gaps (replication/log/format/mirrored.h). */
static bool is_filler(const struct kw_batch *b)
{
    return b->record_count == 0 && b->producer_id < 0;
}

/* Move to the first batch that reaches next_offset, if there is one. False: it is corrupt. */
static bool advance(struct run *r, struct cursor *at)
{
    while (!at->has_batch || kw_batch_last_offset(&at->batch) < r->c->next_offset ||
           is_filler(&at->batch)) {
        int result = kw_batches_next(&at->batches, &at->batch);
        at->has_batch = result == KW_BATCHES_ONE;
        if (result < 0 || (at->has_batch && !kw_batch_crc_ok(&at->batch)))
            return differ(r, at->has_batch ? at->batch.base_offset : at->reach, at->corrupt);
        if (at->has_batch) {
            at->reach = kw_batch_last_offset(&at->batch) + 1;
            follow_transactions(at);
            continue;
        }
        if (at->next_view == at->side->views_count)
            break;
        struct kb_view view = at->side->views[at->next_view++];
        if (view.size > 0)
            kw_batches_init(&at->batches, view.data, view.size);
    }
    return true;
}

static bool is_before(const struct cursor *a, const struct cursor *b)
{
    return a->has_batch &&
           (!b->has_batch || kw_batch_last_offset(&a->batch) < b->batch.base_offset);
}

/* Lower a limit to what is known of a side whose batches are used up. */
static int64_t known_until(const struct cursor *at, int64_t limit)
{
    return at->has_batch || at->side->complete || at->reach > limit ? limit : at->reach;
}

static bool begins_below(const struct cursor *at, int64_t limit)
{
    return at->has_batch && at->batch.base_offset < limit;
}

static bool compare_next(struct run *r)
{
    struct verify_comparison *c = r->c;
    int64_t limit = known_until(&r->source, known_until(&r->local, c->end_offset));
    if (limit <= c->next_offset)
        return false;
    if (!begins_below(&r->source, limit) && !begins_below(&r->local, limit)) {
        c->next_offset = limit;
        return false;
    }
    const struct cursor *lone = is_before(&r->source, &r->local)   ? &r->source
                                : is_before(&r->local, &r->source) ? &r->local
                                                                   : NULL;
    if (!(lone != NULL ? accept_lone_batch(r, lone) : compare_batches(r)))
        return false;
    int64_t last = kw_batch_last_offset(lone != NULL ? &lone->batch : &r->local.batch);
    c->next_offset = last < c->end_offset ? last + 1 : c->end_offset;
    return c->next_offset < c->end_offset;
}

void verify_compare(struct verify_comparison *c)
{
    struct run r = {
        .c = c,
        .source = {.side = &c->source,
                   .corrupt = "the source sent a corrupt batch, or one of an old record format"},
        .local = {.side = &c->local, .corrupt = "the batch is corrupt here"},
    };
    c->differing_offset = -1;
    r.keys = verify_keys_load(&c->missing_keys);
    sort_aborted(&c->source);
    sort_aborted(&c->local);
    bool more = c->next_offset < c->end_offset;
    while (more)
        more = advance(&r, &r.source) && advance(&r, &r.local) && compare_next(&r);
    verify_keys_save(&r.keys, &c->missing_keys);
    kb_map_release(&r.source.aborting);
    kb_map_release(&r.local.aborting);
}
