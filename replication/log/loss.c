/* Accepts the loss of a corrupt range: builds the batches that take its place, and installs them.
 *
 * A lost transaction marker would join two transactions of a producer, so markers are rebuilt. The
 * log's own producer state knows them, unless it was replayed across the range. */
#include <stdlib.h>

#include "proto/kafka/batch.h"
#include "replication/log/ranges_impl.h"

struct txn {
    struct log_lost_txn is;
    int16_t producer_epoch;
    int32_t coordinator_epoch;
    int64_t marker_offset; /* -1: any free offset ... */
    int64_t marker_below;  /* ... and it ended below this one, which may lie after the range */
    bool awaits_marker;    /* the transaction committed, but maybe after the range */
};

struct loss {
    struct log_install install;
    struct log_loss *request;
    struct log_view view;     /* of all segments */
    struct log_replay replay; /* up to the range */
    struct log_range range;
    size_t segment;                     /* of the range */
    int64_t earlier_range, later_range; /* where the nearest ones that may hold a marker begin */
    bool complete;                      /* the next one describes the whole log */
    /* The aborted transactions that end in or after the range; then the open ones, as if they were
     * aborted at INT64_MAX. */
    struct log_aborted uncommitted;
    struct txn *txns;
    size_t txn_count, txn_capacity;
    size_t awaited;
    struct kb_buf batches;
};

static void loss_release(struct log_range_op *op)
{
    struct loss *l = (struct loss *)op;
    log_install_release(&l->install);
    log_view_release(&l->view);
    log_replay_release(&l->replay);
    log_aborted_release(&l->uncommitted);
    free(l->txns);
    kb_buf_release(&l->batches);
    free(l);
}

/* ---- in a job ---- */

/* The base offset, length, epoch and magic byte of a single batch follow from its range.
 * 1: the rest of it is intact, and l->batches holds it. 0: it is not. Negative: a file error. */
static int restore_header(struct kb_fs *fs, struct loss *l)
{
    const struct log_range *range = &l->range;
    size_t size = (size_t)range->size_bytes;
    struct kb_fd *fd = NULL;
    struct log_head h;
    if (range->size_bytes < LOG_HEAD_SIZE || range->size_bytes > LOG_BATCH_BYTES_MAX)
        return 0;
    kb_buf_reserve(&l->batches, size);
    uint8_t *p = l->batches.data;
    int r = kb_fs_open(fs, l->view.segments[l->segment].path, KB_FS_READ, &fd);
    int64_t n = r == 0 ? log_read_sectors(fs, fd, p, size, range->position) : r;
    (void)kb_fs_close(fs, fd);
    if (n != (int64_t)size)
        return n < 0 ? (int)n : 0;
    kb_put_be64(p, (uint64_t)range->from);
    kb_put_be32(p + 8, (uint32_t)size - LOG_HEAD_BEFORE_LENGTH);
    kb_put_be32(p + 12, (uint32_t)log_epochs_at(&l->view.epochs, range->from));
    p[16] = 2;
    if (!log_head_parse(p, size, &h) || h.last_offset + 1 != range->to ||
        !log_head_crc_holds(&h, p))
        return 0;
    l->batches.size = size;
    return 1;
}

static struct txn *add_txn(struct loss *l, int64_t producer_id, int64_t first_offset)
{
    struct log_producer_info info = {0};
    (void)log_producers_get(l->replay.producers, producer_id, &info);
    kb_array_reserve(l->txns, l->txn_count, l->txn_capacity);
    l->txns[l->txn_count] = (struct txn){.is = {producer_id, first_offset, LOG_TXN_UNKNOWN},
                                         .producer_epoch = info.epoch,
                                         .coordinator_epoch = info.coordinator_epoch,
                                         .marker_offset = -1,
                                         .marker_below = INT64_MAX};
    return &l->txns[l->txn_count++];
}

static void add_open_txn(struct loss *l, const struct log_producer_info *info)
{
    bool goes_on = false;
    int64_t next_uncommitted = INT64_MAX;
    for (size_t i = 0; i < l->uncommitted.count; i++) {
        const struct log_aborted_txn *a = &l->uncommitted.entries[i];
        if (a->producer_id != info->producer_id)
            continue;
        if (a->first_offset > info->txn_first_offset) {
            if (a->first_offset < next_uncommitted)
                next_uncommitted = a->first_offset;
            continue;
        }
        if (a->marker_offset < l->range.to)
            return; /* the transaction is listed already */
        goes_on = true;
    }
    /* The earlier range is given up first, and may end this transaction. */
    if (l->complete && l->install.stray_dir == NULL && l->earlier_range > info->txn_first_offset)
        return;
    struct txn *t = add_txn(l, info->producer_id, info->txn_first_offset);
    if (l->complete)
        t->is.outcome = goes_on ? LOG_TXN_OPEN : LOG_TXN_COMMIT;
    t->marker_below = next_uncommitted;
    t->awaits_marker = t->is.outcome == LOG_TXN_COMMIT && next_uncommitted > l->range.to;
    l->awaited += t->awaits_marker;
}

/* If the producer's next batch is committed, the transaction is committed with or without our
 * marker. A later range may hide the next batch. */
static int on_later_batch(void *arg, const struct log_head *h, const uint8_t *batch,
                          uint64_t position)
{
    struct loss *l = arg;
    struct log_producer_batch b;
    if (h->base_offset < l->range.to || log_producer_batch_parse(batch, h->size, &b) != 0 ||
        !b.transactional)
        return 0;
    for (size_t i = 0; i < l->txn_count; i++) {
        struct txn *t = &l->txns[i];
        if (!t->awaits_marker || t->is.producer_id != b.producer_id)
            continue;
        t->awaits_marker = false;
        l->awaited--;
        if (h->base_offset >= t->marker_below)
            continue;
        if (b.marker == LOG_MARKER_ABORT)
            t->marker_below = h->base_offset;
        else if (h->base_offset < l->later_range)
            t->is.outcome = LOG_TXN_OPEN;
        else
            t->marker_below = INT64_MAX;
    }
    return l->awaited == 0;
}

static int compare_urgency(const void *a, const void *b)
{
    const struct txn *x = a;
    const struct txn *y = b;
    if (x->marker_below != y->marker_below)
        return x->marker_below < y->marker_below ? -1 : 1;
    return (x->is.first_offset > y->is.first_offset) - (x->is.first_offset < y->is.first_offset);
}

/* A commit marker that comes too early does no harm. If the range has no room for all of them, the
 * least urgent transactions end in the later range. */
static void distribute_commits(struct loss *l, size_t fixed)
{
    int64_t room = l->range.to - l->range.from - (int64_t)fixed;
    if (l->txn_count > fixed)
        qsort(l->txns + fixed, l->txn_count - fixed, sizeof(*l->txns), compare_urgency);
    for (size_t i = fixed; i < l->txn_count; i++) {
        struct txn *t = &l->txns[i];
        if (t->is.outcome == LOG_TXN_COMMIT && --room < 0 && l->later_range < t->marker_below)
            t->is.outcome = LOG_TXN_OPEN;
    }
}

static void find_neighbours(struct loss *l)
{
    l->earlier_range = -1;
    l->later_range = INT64_MAX;
    for (size_t i = 0; i < l->view.ranges.count && l->later_range == INT64_MAX; i++) {
        const struct log_range *other = &l->view.ranges.items[i];
        if (other->may_hold_marker && other->to <= l->range.from)
            l->earlier_range = other->from;
        if (other->may_hold_marker && other->from >= l->range.to)
            l->later_range = other->from;
    }
}

static int find_outcomes(struct kb_fs *fs, struct loss *l)
{
    struct log_producer_info info;
    int r = log_replay_run(fs, &l->view, &l->replay);
    if (r < 0)
        return r;
    for (size_t i = 0; i < l->uncommitted.count; i++) {
        const struct log_aborted_txn *a = &l->uncommitted.entries[i];
        if (a->marker_offset >= l->range.to)
            continue;
        struct txn *t = add_txn(l, a->producer_id, a->first_offset);
        t->is.outcome = LOG_TXN_ABORT;
        t->marker_offset = a->marker_offset;
    }
    size_t fixed = l->txn_count;
    find_neighbours(l);
    for (const void *cursor = NULL; log_producers_next(l->replay.producers, &cursor, &info);)
        if (info.txn_first_offset >= 0)
            add_open_txn(l, &info);
    for (size_t i = 0; r == 0 && l->awaited > 0 && i < l->view.segment_count; i++) {
        struct log_scan scan = {.fn = on_later_batch, .arg = l};
        struct log_crossing crossing;
        log_view_prepare(&l->view, i, &scan, &crossing);
        crossing.bound = true;
        if (l->view.segments[i].end_offset > l->range.to)
            r = log_view_scan(fs, &l->view, i, &scan, &crossing);
    }
    distribute_commits(l, fixed);
    return r;
}

static int examine_run(struct log_range_op *op, struct kb_fs *fs)
{
    struct loss *l = (struct loss *)op;
    int r = restore_header(fs, l);
    if (r == 0 && l->replay.producers != NULL)
        r = find_outcomes(fs, l);
    return r < 0 ? r : 0;
}

/* ---- the new batches ---- */

static bool has_marker(const struct txn *t)
{
    return t->is.outcome == LOG_TXN_COMMIT || t->is.outcome == LOG_TXN_ABORT;
}

static void put_empty(struct loss *l, int64_t from, int64_t to)
{
    const struct log_epochs *epochs = &l->install.op.log->epochs;
    while (from < to) {
        int64_t end = to - from > INT32_MAX ? from + INT32_MAX : to;
        for (size_t i = 0; i < epochs->count; i++)
            if (epochs->entries[i].start_offset > from && epochs->entries[i].start_offset < end)
                end = epochs->entries[i].start_offset;
        log_empty_batch(from, end, log_epochs_at(epochs, from), &l->batches);
        from = end;
    }
}

static void put_marker(struct loss *l, const struct txn *t, int64_t offset)
{
    const struct log *log = l->install.op.log;
    int64_t timestamp = log->segments[log_segment_find(log, offset)]->first_timestamp;
    struct kb_block *b = kw_batch_new_marker(
        t->is.outcome == LOG_TXN_COMMIT ? KW_CONTROL_COMMIT : KW_CONTROL_ABORT,
        t->coordinator_epoch, t->is.producer_id, t->producer_epoch, timestamp < 0 ? 0 : timestamp);
    kb_put_be64(b->data, (uint64_t)offset);
    kb_put_be32(b->data + LOG_HEAD_BEFORE_LENGTH, (uint32_t)log_epoch_at(log, offset));
    kb_buf_append(&l->batches, b->data, b->size);
    (void)kb_block_unref(b);
}

/* The first transaction from index i on that needs a marker at a fixed offset, or at any. */
static size_t next_marker(const struct loss *l, size_t i, bool fixed)
{
    while (i < l->txn_count &&
           !(has_marker(&l->txns[i]) && (l->txns[i].marker_offset >= 0) == fixed))
        i++;
    return i;
}

/* Markers without a known offset come first, so they precede their producer's next transaction. */
static int build_batches(struct loss *l)
{
    int64_t offset = l->range.from;
    size_t fixed = next_marker(l, 0, true);
    size_t any = next_marker(l, 0, false);
    while (offset < l->range.to) {
        int64_t next = fixed < l->txn_count ? l->txns[fixed].marker_offset : l->range.to;
        if (offset == next) {
            put_marker(l, &l->txns[fixed], offset++);
            fixed = next_marker(l, fixed + 1, true);
        } else if (any < l->txn_count) {
            put_marker(l, &l->txns[any], offset++);
            any = next_marker(l, any + 1, false);
        } else {
            put_empty(l, offset, next);
            offset = next;
        }
    }
    return any < l->txn_count ? -KB_EINVAL : 0;
}

/* ---- on the loop ---- */

/* Applies the operator's decisions and reports the outcomes. -KB_EINVAL if one is unknown. */
static int decide(struct loss *l)
{
    struct log_loss *request = l->request;
    int r = 0;
    if (l->txn_count > LOG_LOST_TXNS_MAX)
        return -KB_ETOOBIG;
    for (size_t i = 0; i < l->txn_count; i++) {
        struct log_lost_txn *t = &l->txns[i].is;
        for (size_t k = 0; k < request->txn_count && t->outcome == LOG_TXN_UNKNOWN; k++)
            if (request->txns[k].producer_id == t->producer_id)
                t->outcome = request->txns[k].outcome;
        if (t->outcome == LOG_TXN_UNKNOWN)
            r = -KB_EINVAL;
    }
    request->txn_count = l->txn_count;
    for (size_t i = 0; i < l->txn_count; i++)
        request->txns[i] = l->txns[i].is;
    return r;
}

static void examine_done(struct log_range_op *op, int result)
{
    struct loss *l = (struct loss *)op;
    const struct log *log = op->log;
    if (!log_is_open(log))
        result = -KB_ECLOSED;
    else if (l->view.generation != log->generation || (result < 0 && l->view.layout != log->layout))
        result = -KB_EAGAIN;
    if (result == 0)
        result = decide(l);
    l->request->restored = l->batches.size != 0;
    if (result == 0 && !l->request->restored)
        result = build_batches(l);
    if (result < 0 || l->install.stray_dir == NULL) {
        log_range_op_end(op, result);
        return;
    }
    l->install.batches = kb_view_of(l->batches.data, l->batches.size);
    l->install.voids_snapshots = !l->complete && l->txn_count != 0;
    op->start = log_install_start;
    log_range_op_continue(op);
}

static void take_txns(struct loss *l, struct log *log)
{
    const struct log_aborted *all = log_aborted(log);
    struct log_producer_info info;
    for (size_t i = 0; i < all->count; i++)
        if (all->entries[i].marker_offset >= l->range.from)
            log_aborted_add(&l->uncommitted, &all->entries[i]);
    for (const void *cursor = NULL; log_producers_next(log->producers, &cursor, &info);) {
        struct log_aborted *list = &l->uncommitted;
        if (info.txn_first_offset < 0)
            continue;
        kb_array_reserve(list->entries, list->count, list->capacity);
        list->entries[list->count++] =
            (struct log_aborted_txn){.producer_id = info.producer_id,
                                     .first_offset = info.txn_first_offset,
                                     .marker_offset = INT64_MAX};
    }
}

static void loss_start(struct log_range_op *op)
{
    struct loss *l = (struct loss *)op;
    struct log *log = op->log;
    if (log->corrupt.replays != 0) { /* producer state is about to change */
        log_range_op_wait(op);
        return;
    }
    if (!log_range_at(log, l->install.from, &l->range) || l->range.from != l->install.from ||
        l->range.to != l->install.to) {
        log_range_op_end(op, -KB_EAGAIN);
        return;
    }
    log_view_take(log, 0, log->segment_count, &l->view);
    l->complete = !log_producers_are_incomplete(log);
    l->segment = log_segment_find(log, l->range.segment_base);
    if (log->producers != NULL && l->range.may_hold_marker) {
        if (l->complete)
            take_txns(l, log);
        l->replay.end_offset = log_ranges_above(&log->corrupt.ranges, l->range.from)->from;
        l->replay.bound = l->replay.keeps_open = true;
        l->replay.producers = log_producers_make(log);
    }
    log_range_op_background(op, examine_run, examine_done);
}

void log_range_accept_loss(struct log *log, struct log_loss *loss, log_done_fn *fn, void *user)
{
    KB_ASSERT(loss->from < loss->to);
    KB_ASSERT(loss->txn_count <= LOG_LOST_TXNS_MAX);
    struct loss *l = kb_new(struct loss);
    l->install.op =
        (struct log_range_op){.start = loss_start, .release = loss_release, .fn = fn, .user = user};
    l->install.from = loss->from;
    l->install.to = loss->to;
    l->install.stray_dir = loss->stray_dir != NULL ? kb_strdup(loss->stray_dir) : NULL;
    l->request = loss;
    log_range_op_queue(log, &l->install.op);
}
