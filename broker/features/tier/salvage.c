/* Stores the intact chunks of a range as a new object (rule 15.16). If the operator has accepted
 * the loss, empty batches take the place of the rest.
 *
 * A lost marker would join two transactions of a producer. So the object before the range is read
 * first: its batches show which transactions are open, and a footer shows which of them abort. */
#include "broker/node/partition/remote.h"
#include "broker/features/tier/heal_private.h"
#include "broker/features/tier/load.h"
#include "proto/kafka/batch.h"
#include "replication/log/empty_batch.h"
#include "replication/log/format/head.h"
#include "replication/log/format/producers.h"

struct producer {
    int64_t id;
    int16_t epoch;
    bool in_txn;
};

struct tier_salvage {
    struct node_task task;
    struct tier_task *owner;
    struct tier_salvage_options options;
    struct tier_entry reading; /* the previous entry, and then the source */
    bool reads_source;
    struct tier_footer footer; /* the last intact one of those */
    size_t chunk;
    struct producer *producers;
    size_t producers_count, producers_capacity;
    struct log_head last; /* batch that was read */
    int64_t lost_end;     /* the offsets from the builder's end up to here are lost */
    struct tier_builder *builder;
    bool refused; /* by the builder */
    struct kb_chain bytes;
    struct tier_entry entry;
};

static void release(struct node_task *t)
{
    struct tier_salvage *s = (struct tier_salvage *)t;
    (void)tier_builder_free(s->builder);
    (void)kb_free(s->producers);
    tier_footer_release(&s->footer);
    kb_chain_release(&s->bytes);
}

static void finish(struct tier_salvage *s, int result, const char *why)
{
    node_task_complete(&s->task);
    s->options.fn(s->options.arg, result, result == 0 ? &s->entry : NULL, why);
    (void)node_task_free(s);
}

/* ---- transactions ---- */

static struct producer *producer_of(struct tier_salvage *s, int64_t id)
{
    for (size_t i = s->producers_count; i > 0; i--) {
        if (s->producers[i - 1].id == id)
            return &s->producers[i - 1];
    }
    kb_array_reserve(s->producers, s->producers_count, s->producers_capacity);
    s->producers[s->producers_count] = (struct producer){.id = id};
    return &s->producers[s->producers_count++];
}

static void replay(struct tier_salvage *s, const struct kb_block *batches)
{
    struct log_producer_batch b;
    for (size_t at = 0; log_head_parse(batches->data + at, batches->size - at, &s->last) &&
                        s->last.size <= batches->size - at;
         at += s->last.size) {
        if (log_producer_batch_parse(batches->data + at, s->last.size, &b) == 0 &&
            b.transactional && b.producer_id >= 0)
            *producer_of(s, b.producer_id) = (struct producer){b.producer_id, b.producer_epoch,
                                                               !b.control};
    }
}

static bool is_aborting(const struct log_aborted *all, int64_t producer_id, int64_t offset)
{
    for (size_t i = 0; i < all->count; i++) {
        const struct log_aborted_txn *t = &all->entries[i];
        if (t->producer_id == producer_id && t->first_offset < offset && offset <= t->marker_offset)
            return true;
    }
    return false;
}

/* ---- the new batches ---- */

static void add(struct tier_salvage *s, const uint8_t *batches, size_t size)
{
    s->refused = s->refused || tier_builder_add(s->builder, kb_view_of(batches, size)) < 0;
    if (size > 0)
        kb_chain_add_copy(&s->bytes, batches, size);
}

/* The partition knows only its newest epochs, and estimates them after a quorum recovery. */
static int32_t epoch_at(const struct tier_salvage *s, int64_t offset)
{
    const struct tier_entry *range = &s->options.range;
    int32_t epoch = offset < s->footer.end_offset
                        ? log_epochs_at(&s->footer.epochs, offset)
                        : node_partition_epoch_at(tier_task_partition(s->owner), offset);
    if (range->last_epoch >= 0 && (offset == range->end_offset - 1 || epoch > range->last_epoch))
        epoch = range->last_epoch;
    return epoch > s->last.epoch ? epoch : s->last.epoch;
}

static void add_marker(struct tier_salvage *s, struct producer *p, enum kw_control_type type,
                       int64_t offset)
{
    struct kb_block *b = kw_batch_new_marker(type, 0, p->id, p->epoch, s->last.max_timestamp);
    kb_put_be64(b->data, (uint64_t)offset);
    kb_put_be32(b->data + LOG_HEAD_BEFORE_LENGTH, (uint32_t)epoch_at(s, offset));
    add(s, b->data, b->size);
    (void)kb_block_unref(b);
    p->in_txn = false;
}

/* A commit marker that comes too early does no harm. */
static void fill_without_aborts(struct tier_salvage *s, int64_t lost_start, int64_t to)
{
    struct kb_buf empty = {0};
    int64_t at = tier_builder_end_offset(s->builder);
    for (size_t i = 0; i < s->producers_count && at < to; i++) {
        struct producer *p = &s->producers[i];
        if (p->in_txn && !is_aborting(&s->footer.aborted, p->id, lost_start))
            add_marker(s, p, KW_CONTROL_COMMIT, at++);
    }
    while (at < to) {
        int64_t end = to - at > INT32_MAX ? at + INT32_MAX : to;
        log_empty_batch(at, end, epoch_at(s, end - 1), &empty);
        at = end;
    }
    add(s, empty.data, empty.size);
    kb_buf_release(&empty);
}

static void fill_lost(struct tier_salvage *s)
{
    int64_t end = s->options.range.end_offset;
    const struct node_tier_span lost = {tier_builder_end_offset(s->builder),
                                        s->lost_end < end ? s->lost_end : end};
    struct tier_consent *c = &s->owner->consent;
    if (lost.from >= lost.to)
        return;
    for (size_t i = 0; i < s->footer.aborted.count; i++) {
        const struct log_aborted_txn *t = &s->footer.aborted.entries[i];
        if (t->marker_offset < lost.from || t->marker_offset >= lost.to)
            continue;
        fill_without_aborts(s, lost.from, t->marker_offset);
        add_marker(s, producer_of(s, t->producer_id), KW_CONTROL_ABORT, t->marker_offset);
    }
    fill_without_aborts(s, lost.from, lost.to);
    kb_array_reserve(c->given_up, c->count, c->capacity);
    c->given_up[c->count++] = lost;
}

static void on_put(void *arg, const struct kb_bucket_result *r)
{
    struct tier_salvage *s = arg;
    finish(s, r->status == KB_BUCKET_OK ? 0 : -KB_EIO, r->why);
}

static void store(struct tier_salvage *s)
{
    const struct log_aborted *aborted = &s->footer.aborted;
    struct kb_buf footer = {0};
    fill_lost(s);
    if (s->refused || tier_builder_finish(s->builder, s->options.range.end_offset, aborted->entries,
                                          aborted->count, &footer, &s->entry) < 0) {
        finish(s, -KB_EIO, "the intact part of a corrupt object does not make a valid one");
    } else {
        kb_chain_add_copy(&s->bytes, footer.data, footer.size);
        node_task_put(&s->task, s->entry.name, &s->bytes, on_put, s);
    }
    kb_buf_release(&footer);
}

/* ---- reading ---- */

static void read_entry(struct node_task *t);
static void read_chunk(struct tier_salvage *s);

/* Takes the result of a load. If it returns false, s may be gone. */
static bool continues(struct tier_salvage *s, int result)
{
    const struct node_referrer by = tier_referrer(&s->owner->key);
    bool is_loss = s->reads_source && node_tier_is_damage(result);
    if (result < 0 && !s->reads_source)
        node_findings_note(s->task.node, &by, &s->reading, result);
    if (tier_task_partition(s->owner) == NULL)
        finish(s, -KB_ECLOSED, NULL);
    else if (result == 0 || (is_loss && s->options.accepts_loss))
        return true;
    else
        finish(s, is_loss ? -KB_ENOENT : -KB_EIO, node_tier_load_why(s->task.node, result));
    return false;
}

static void take_batches(struct tier_salvage *s, const struct kb_block *b)
{
    const struct tier_entry *range = &s->options.range;
    if (s->reads_source) {
        struct tier_selection kept = tier_batches_select(
            kb_view_of(b->data, b->size), range->start_offset, range->end_offset, SIZE_MAX, true);
        fill_lost(s);
        add(s, b->data + kept.position, kept.size);
    }
    replay(s, b);
}

static void on_chunk(void *arg, int result, struct kb_block *batches)
{
    struct tier_salvage *s = arg;
    if (continues(s, result)) {
        if (result == 0)
            take_batches(s, batches);
        else
            s->lost_end = s->footer.chunks[s->chunk].end_offset;
        s->chunk++;
        read_chunk(s);
    }
    (void)kb_block_unref(batches);
}

static void read_chunk(struct tier_salvage *s)
{
    const struct tier_footer *f = &s->footer;
    if (s->chunk < f->chunk_count &&
        s->chunk <= tier_footer_find(f, s->options.range.end_offset - 1)) {
        node_tier_load_chunks(&s->task, f, s->chunk, 1, NULL, on_chunk, s);
    } else if (s->reads_source) {
        store(s);
    } else {
        s->reads_source = true;
        s->reading = s->options.source;
        node_task_after(&s->task, 0, read_entry);
    }
}

static void on_footer(void *arg, int result, struct tier_footer *f)
{
    struct tier_salvage *s = arg;
    if (result == 0) {
        tier_footer_release(&s->footer);
        s->footer = *f;
    }
    if (!continues(s, result))
        return;
    if (result < 0) {
        s->lost_end = INT64_MAX;
        store(s);
        return;
    }
    s->chunk = s->reads_source ? tier_footer_find(&s->footer, s->options.range.start_offset) : 0;
    read_chunk(s);
}

static void on_page(void *arg, int result, struct tier_manifest *page)
{
    struct tier_salvage *s = arg;
    if (result == 0) {
        s->reading = page->entries[page->count - 1];
        tier_manifest_release(page);
    }
    if (continues(s, result))
        read_entry(&s->task);
}

static void read_entry(struct node_task *t)
{
    struct tier_salvage *s = (struct tier_salvage *)t;
    if (s->reading.name[0] == '\0')
        on_footer(s, -KB_ENOENT, NULL);
    else if (s->reading.is_page)
        node_tier_load_page(&s->task, &s->reading, on_page, s);
    else
        node_tier_load_footer(&s->task, &s->reading, on_footer, s);
}

void tier_salvage_start(struct node_task *parent, struct tier_task *t,
                        const struct tier_salvage_options *o)
{
    struct tier_salvage *s = kb_new(struct tier_salvage);
    char name[TIER_NAME_SIZE];
    s->owner = t;
    s->options = *o;
    s->reads_source = !o->accepts_loss || o->previous.name[0] == '\0';
    s->reading = s->reads_source ? o->source : o->previous;
    tier_upload_new_name(t->upload, TIER_KIND_OBJECT, name);
    s->builder = tier_builder_new(
        &(struct tier_builder_options){.name = name,
                                       .topic_id = t->topic_id,
                                       .partition = t->index,
                                       .start_offset = o->range.start_offset,
                                       .gaps_below = INT64_MAX,
                                       .created_ms = tier_oldest_of(&o->range).newest_ms});
    node_task_start(&s->task, parent, release);
    node_task_after(&s->task, 0, read_entry);
}
