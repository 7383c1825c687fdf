#include "broker/api/fetch_kafkajs.h"

#include "proto/base/assert.h"
#include "proto/base/map.h"
#include "proto/kafka/batch.h"

/* A walk through the batches of one read. */
struct walk {
    struct node_read_op *read;
    size_t begun;           /* entries of read->aborted, which are sorted by first offset */
    struct kb_map unlisted; /* producer id -> its last such entry, until that has a record */
    struct log_aborted_txn *listed; /* with room for all entries */
    size_t listed_count;
    bool has_records;
    int64_t next_offset;
};

/* Each transaction is listed at its first record, so no two start at the same record. */
static void visit_batch(struct walk *w, const struct kw_batch *b)
{
    struct node_read_op *read = w->read;
    w->next_offset = kw_batch_last_offset(b) + 1;
    w->has_records |= b->record_count > 0;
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

/* False if a batch is corrupt. */
static bool visit_slice(struct walk *w, const struct kb_slice *slice)
{
    struct kw_batches it;
    struct kw_batch b;
    int r = 0;
    KB_ASSERT(slice->block != NULL);
    kw_batches_init(&it, slice->block->data + slice->position, (size_t)slice->size);
    while ((r = kw_batches_next(&it, &b)) == KW_BATCHES_ONE)
        visit_batch(w, &b);
    return r == KW_BATCHES_END;
}

/* True if the read has only empty batches, which end at *ret_offset. */
static bool relist_aborted(struct node_read_op *read, int64_t *ret_offset)
{
    struct walk w = {.read = read,
                     .listed = kb_new_array(struct log_aborted_txn, read->aborted_count)};
    bool whole = true;
    for (size_t i = 0; whole && i < read->records.count; i++)
        whole = visit_slice(&w, &read->records.slices[i]);
    kb_map_release(&w.unlisted);
    if (whole && read->aborted_count > 0) {
        memcpy(read->aborted, w.listed, w.listed_count * sizeof(*w.listed));
        read->aborted_count = w.listed_count;
    }
    (void)kb_free(w.listed);
    *ret_offset = w.next_offset;
    return whole && !w.has_records;
}

/* Most reads need no walk, and so remain file ranges. An empty batch is only a header. */
static bool needs_walk(const struct node_read_op *read)
{
    return read->records.size > 0 &&
           (read->aborted_count > 1 ||
            (read->more && read->records.size % KW_BATCH_HEAD_BYTES == 0));
}

enum fetch_kafkajs_step fetch_kafkajs_adapt(struct node_read_op *read, int64_t *ret_offset)
{
    int64_t end = 0;
    if (needs_walk(read) && kb_chain_memory_bytes(&read->records) < read->records.size) {
        KB_ASSERT(!read->parsed);
        return FETCH_KAFKAJS_PARSE;
    }
    /* Other clients need the last empty batches to reach the end of the partition. */
    if (needs_walk(read) && relist_aborted(read, &end) && read->more && end > read->offset) {
        *ret_offset = end;
        return FETCH_KAFKAJS_SKIP;
    }
    if (read->parsed)
        node_read_spare_memory(read);
    return FETCH_KAFKAJS_SEND;
}
