#include "broker/api/fetch_batches.h"

#include "proto/base/assert.h"
#include "proto/base/map.h"
#include "proto/kafka/batch.h"

/* A walk through the batches of one read, which are in memory. */
struct walk {
    struct node_read_op *read;
    struct fetch_batches_rules rules;
    uint64_t position; /* in read->records */
    int64_t next_offset;
    struct kb_chain kept;
    size_t begun;           /* entries of read->aborted, which are sorted by first offset */
    struct kb_map unlisted; /* producer id -> its last such entry, until that has a record */
    struct log_aborted_txn *listed; /* with room for all entries */
    size_t listed_count;
};

/* Each transaction is listed at its first record, so no two start at the same record. */
static void relist_at(struct walk *w, const struct kw_batch *b)
{
    struct node_read_op *read = w->read;
    while (w->begun < read->aborted_count &&
           read->aborted[w->begun].first_offset < w->next_offset) {
        struct log_aborted_txn *txn = &read->aborted[w->begun++];
        (void)kb_map_put(&w->unlisted, (uint64_t)txn->producer_id, txn);
    }
    if (b->record_count == 0 || !kw_batch_is(b, KW_BATCH_TRANSACTIONAL) ||
        kw_batch_is(b, KW_BATCH_CONTROL))
        return;
    const struct log_aborted_txn *txn = kb_map_remove(&w->unlisted, (uint64_t)b->producer_id);
    if (txn == NULL || txn->marker_offset < b->base_offset)
        return;
    KB_ASSERT(w->listed_count < read->aborted_count);
    w->listed[w->listed_count] = *txn;
    w->listed[w->listed_count++].first_offset = b->base_offset;
}

/* Keeps the `size` bytes before the walk's position, which end at `end` in the slice. */
static void keep(struct walk *w, const struct kb_slice *slice, size_t end, size_t size)
{
    if (size == 0 ||
        (w->read->parsed && node_read_add_from_file(w->read, w->position - size, size, &w->kept)))
        return;
    kb_chain_add_block(&w->kept, slice->block, (size_t)slice->position + end - size, size);
}

/* A consumer needs the last batch to reach the end of the partition. */
static bool is_omitted(const struct walk *w, const struct kw_batch *b)
{
    return w->rules.omits_empty && b->record_count == 0 &&
           (w->read->more || w->position + b->size < w->read->records.size);
}

/* False if a batch is corrupt. */
static bool visit_slice(struct walk *w, const struct kb_slice *slice)
{
    struct kw_batches it;
    struct kw_batch b;
    size_t at = 0;
    size_t run_bytes = 0;
    int r = 0;
    KB_ASSERT(slice->block != NULL);
    kw_batches_init(&it, slice->block->data + slice->position, (size_t)slice->size);
    while ((r = kw_batches_next(&it, &b)) == KW_BATCHES_ONE) {
        w->next_offset = kw_batch_last_offset(&b) + 1;
        if (w->rules.relists_aborted)
            relist_at(w, &b);
        if (is_omitted(w, &b)) {
            keep(w, slice, at, run_bytes);
            run_bytes = 0;
        } else {
            run_bytes += b.size;
        }
        at += b.size;
        w->position += b.size;
    }
    keep(w, slice, at, run_bytes);
    return r == KW_BATCHES_END;
}

/* Returns the offset after the last batch. A corrupt read stays as it is. */
static int64_t rewrite(struct node_read_op *read, struct fetch_batches_rules rules)
{
    struct walk w = {.read = read,
                     .rules = rules,
                     .listed = kb_new_array(struct log_aborted_txn, read->aborted_count)};
    bool intact = true;
    for (size_t i = 0; intact && i < read->records.count; i++)
        intact = visit_slice(&w, &read->records.slices[i]);
    if (intact && rules.relists_aborted) {
        memcpy(read->aborted, w.listed, w.listed_count * sizeof(*w.listed));
        read->aborted_count = w.listed_count;
    }
    if (intact) {
        kb_chain_release(&read->records);
        kb_chain_move(&read->records, &w.kept);
    }
    kb_chain_release(&w.kept);
    kb_map_release(&w.unlisted);
    (void)kb_free(w.listed);
    return w.next_offset;
}

static bool has_empty_batch(const struct node_read_op *read)
{
    for (size_t i = 0; i < read->records.count; i++) {
        const struct kb_slice *s = &read->records.slices[i];
        if (s->block == NULL ? read->log_read.has_empty
                             : kw_batches_have_empty(s->block->data + s->position, (size_t)s->size))
            return true;
    }
    return false;
}

enum fetch_batches_step fetch_batches_adapt(struct node_read_op *read,
                                            struct fetch_batches_rules rules, int64_t *ret_offset)
{
    if (read->records.size == 0)
        return FETCH_BATCHES_SEND;
    /* Most reads need no walk, and so remain file ranges. */
    rules.omits_empty = rules.omits_empty && has_empty_batch(read);
    rules.relists_aborted = rules.relists_aborted && read->aborted_count > 1;
    if (!read->parsed && !rules.omits_empty && !rules.relists_aborted)
        return FETCH_BATCHES_SEND;
    if (kb_chain_memory_bytes(&read->records) < read->records.size) {
        KB_ASSERT(!read->parsed);
        return FETCH_BATCHES_PARSE;
    }
    int64_t end = rewrite(read, rules);
    if (read->records.size > 0)
        return FETCH_BATCHES_SEND;
    KB_ASSERT(end > read->offset);
    *ret_offset = end;
    return FETCH_BATCHES_SKIP;
}
