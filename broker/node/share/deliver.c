/* What a request does to a share partition: it acknowledges, reads and acquires. */
#include "broker/node/share/private.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"

enum {
    READ_BYTES_MIN = 16 << 10,
    READ_BYTES_FIRST = 1 << 20,
    READ_BYTES_MAX = 4 << 20,
};

void node_share_op_begin(struct node_share_op *op)
{
    TAILQ_INSERT_TAIL(&op->partition->ops, op, entries_);
}

static void take_back(struct node_share_op *op)
{
    if (op->acquired.count == 0)
        return;
    share_partition_undo(&op->partition->state, &op->acquired);
    op->acquired.count = 0;
    op->acquire_version_ = 0;
    kb_chain_release(&op->records);
    node_share_changed(op->partition);
}

void node_share_op_end(struct node_share_op *op, bool delivered)
{
    TAILQ_REMOVE(&op->partition->ops, op, entries_);
    if (!delivered)
        take_back(op);
    op->acquired.items = kb_free(op->acquired.items);
    kb_chain_release(&op->records);
}

bool node_share_op_is_pending(const struct node_share_op *op)
{
    return (op->ack_version_ != 0 || op->acquire_version_ != 0) &&
           !KB_MUTANT("share-confirms-before-commit");
}

void node_share_op_time_out(struct node_share_op *op)
{
    const struct node_share_group *g = op->partition->group;
    if (!node_share_op_is_pending(op))
        return;
    kb_log_rate_warn(&g->node->share_groups->write_rate, node_now(g->node), "share",
                     "event=share_write_timed_out group=%s why=\"its partition "
                     "of " NODE_SHARE_STATE_TOPIC " accepts no writes\"",
                     KB_QUOTE_BYTES(g->id.data, g->id.size));
    if (op->ack_version_ != 0)
        op->ack_error = KW_COORDINATOR_NOT_AVAILABLE;
    op->ack_version_ = 0;
    take_back(op);
}

void node_share_acknowledge(struct node_share_op *op, struct share_acks acks)
{
    struct node_share_partition *sp = op->partition;
    (void)node_share_refresh(sp);
    if (sp->phase != SHARE_ACTIVE) {
        op->ack_error = KW_INVALID_RECORD_STATE;
        op->ack_error_text = "This member holds no lock at the partition's current leader.";
        return;
    }
    acks.owner = op->owner;
    acks.now_ms = node_now(sp->group->node);
    op->ack_error = share_partition_acknowledge(
        &sp->state, &node_share_group_config(sp->group)->rules, &acks, &op->ack_error_text);
    unsigned types = op->ack_error == KW_NONE ? share_acks_types(&acks) : 0;
    if ((types & (1U << SHARE_RENEW)) != 0)
        sp->renewed_ms = acks.now_ms;
    if ((types & ~(1U << SHARE_RENEW)) != 0)
        op->ack_version_ = sp->state.version;
    node_share_changed(sp);
}

/* Without memory, a partition still advances, one batch at a time. */
static struct share_rules acquire_rules(struct node_share_partition *sp)
{
    struct share_rules rules = node_share_group_config(sp->group)->rules;
    if (!node_share_memory_take(sp->group->node, sp->group->id, 0))
        rules.locks_max = 1;
    return rules;
}

/* Consumers ask for far more bytes than their records take, and the excess would be read in vain.
 */
static uint32_t read_bytes(const struct node_share_partition *sp, const struct node_share_demand *d)
{
    uint64_t bytes = (uint64_t)sp->record_bytes * (uint64_t)d->records_max;
    bytes = bytes > 0 ? bytes + bytes / 8 + sp->batch_bytes : READ_BYTES_FIRST;
    bytes = bytes > READ_BYTES_MIN ? bytes : READ_BYTES_MIN;
    bytes = bytes > d->bytes_min ? bytes : d->bytes_min;
    bytes = bytes < READ_BYTES_MAX ? bytes : READ_BYTES_MAX;
    return (uint32_t)(bytes < d->bytes_max ? bytes : d->bytes_max);
}

bool node_share_plan_read(struct node_share_op *op, const struct node_share_demand *demand,
                          struct node_read_op *ret)
{
    struct node_share_partition *sp = op->partition;
    struct node_partition *p = node_share_refresh(sp);
    if (p != NULL && sp->phase == SHARE_UNLOADED)
        node_share_load(sp, p);
    if (p == NULL || sp->phase != SHARE_ACTIVE || demand->records_max <= 0)
        return false;
    struct share_rules rules = acquire_rules(sp);
    int64_t offset = share_partition_next(&sp->state, &rules);
    if (offset < 0 || offset >= node_partition_high_watermark(p))
        return false;
    op->generation_ = sp->generation;
    op->leader_epoch_ = sp->leader_epoch;
    *ret = (struct node_read_op){
        .partition = p,
        .offset = offset,
        .max_bytes = read_bytes(sp, demand),
        .parsed = true,
        .only_due = true,
        .read_committed = node_share_group_config(sp->group)->read_committed,
        .current_leader_epoch = -1,
        .last_fetched_epoch = -1,
    };
    return true;
}

/* ---- acquiring ---- */

/* The batches of a read, and where their bytes are. */
struct scan {
    struct share_batch *batches;
    struct kb_slice *places; /* borrow their blocks */
    size_t count, batches_capacity, places_capacity;
    uint64_t records;
    struct kb_map aborted; /* producer id -> its latest aborted transaction so far */
    size_t aborted_seen;
};

static bool is_aborted(struct scan *s, const struct node_read_op *read, const struct kw_batch *b)
{
    while (s->aborted_seen < read->aborted_count &&
           read->aborted[s->aborted_seen].first_offset <= kw_batch_last_offset(b)) {
        struct log_aborted_txn *txn = &read->aborted[s->aborted_seen++];
        (void)kb_map_put(&s->aborted, (uint64_t)txn->producer_id, txn);
    }
    if (!kw_batch_is(b, KW_BATCH_TRANSACTIONAL) || KB_MUTANT("share-delivers-aborted"))
        return false;
    const struct log_aborted_txn *txn = kb_map_get(&s->aborted, (uint64_t)b->producer_id);
    return txn != NULL && b->base_offset < txn->marker_offset;
}

/* Stops at a malformed batch: the offsets of a batch that it left out would count as a gap. */
static void scan_read(struct scan *s, const struct node_read_op *read)
{
    int r = KW_BATCHES_END;
    for (size_t i = 0; i < read->records.count && r == KW_BATCHES_END; i++) {
        const struct kb_slice *slice = &read->records.slices[i];
        struct kw_batches it;
        struct kw_batch b;
        kw_batches_init(&it, slice->block->data + slice->position, (size_t)slice->size);
        while ((r = kw_batches_next(&it, &b)) == KW_BATCHES_ONE) {
            bool skip = kw_batch_is(&b, KW_BATCH_CONTROL) || b.record_count == 0 ||
                        is_aborted(s, read, &b);
            kb_array_reserve(s->batches, s->count, s->batches_capacity);
            kb_array_reserve(s->places, s->count, s->places_capacity);
            s->batches[s->count] = (struct share_batch){
                .first = b.base_offset, .last = kw_batch_last_offset(&b), .skip = skip};
            s->places[s->count++] =
                (struct kb_slice){.block = slice->block,
                                  .position = (uint64_t)(b.data - slice->block->data),
                                  .size = b.size};
            s->records += skip ? 0 : (uint64_t)b.record_count;
        }
    }
}

static void collect_records(const struct scan *s, const struct node_read_op *read,
                            struct kb_chain *ret)
{
    uint64_t position = 0; /* in the read's records */
    for (size_t i = 0; i < s->count; i++) {
        struct kb_slice run = s->places[i];
        bool acquired = s->batches[i].acquired;
        while (acquired && i + 1 < s->count && s->batches[i + 1].acquired &&
               s->places[i + 1].block == run.block &&
               s->places[i + 1].position == run.position + run.size)
            run.size += s->places[++i].size;
        if (acquired && !node_read_add_from_file(read, position, run.size, ret))
            kb_chain_add_block(ret, run.block, (size_t)run.position, (size_t)run.size);
        position += run.size;
    }
}

int32_t node_share_acquire(struct node_share_op *op, const struct node_share_demand *demand,
                           const struct node_read_op *read)
{
    struct node_share_partition *sp = op->partition;
    struct scan s = {0};
    KB_ASSERT(op->acquired.count == 0);
    (void)node_share_refresh(sp);
    if (op->generation_ != sp->generation || op->leader_epoch_ != sp->leader_epoch)
        return 0;
    scan_read(&s, read);
    struct share_rules rules = acquire_rules(sp);
    struct share_acquisition a = {.owner = op->owner,
                                  .now_ms = node_now(sp->group->node),
                                  .records_max = demand->records_max,
                                  .strict = demand->strict,
                                  .batch_size = demand->batch_size,
                                  .offset = read->offset,
                                  .batches = s.batches,
                                  .batches_count = s.count};
    int32_t count = share_partition_acquire(&sp->state, &rules, &a, &op->acquired);
    if (count > 0)
        op->acquire_version_ = sp->state.version;
    collect_records(&s, read, &op->records);
    if (s.count > 0) {
        sp->record_bytes = s.records > 0 ? (uint32_t)(read->records.size / s.records + 1) : 0;
        sp->batch_bytes = (uint32_t)(read->records.size / s.count);
    }
    node_partition_count_fetched(read->partition, op->records.size);
    node_share_changed(sp);
    (void)kb_free(s.batches);
    (void)kb_free(s.places);
    kb_map_release(&s.aborted);
    return count;
}
