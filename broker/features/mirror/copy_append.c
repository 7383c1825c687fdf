/* What a source's response means for one partition: an append, a new epoch, a retry or a halt. */
#include "broker/features/mirror/fetch_private.h"
#include "proto/base/mutant.h"

enum { AT_MAGIC = 16, MAGIC = 2 };

/* ---- appending ---- */

static void halt_old_format(struct mirror_copy *c, int64_t offset)
{
    mirror_copy_halt(c, "old_format",
                     "the source's records at offset %lld have the format of Kafka 0.10 or earlier",
                     (long long)offset);
}

static void on_appended(struct node_mirror_append *op)
{
    struct mirror_copy *c = op->user;
    c->feed->bytes += op->appended_bytes;
    c->feed->rate.bytes += op->appended_bytes;
    c->feed->backlog_rate.bytes += c->member->link->backlog ? op->appended_bytes : 0;
    c->feed->records += op->appended_records;
    switch (op->result) {
    case NODE_MIRROR_OK:
        c->first_offset = 0;
        c->error = kb_free(c->error);
        mirror_copy_take_held(c, NULL);
        break;
    case NODE_MIRROR_NOT_LEADER:
    case NODE_MIRROR_SKIPS_RECORDS:
        c->first_offset = 0;
        mirror_copy_retry(c, "this broker cannot append now. If this lasts, check kvorum health");
        break;
    case NODE_MIRROR_NOT_ENOUGH_REPLICAS:
        mirror_copy_retry(c, MIRROR_TOO_FEW_REPLICAS);
        break;
    case NODE_MIRROR_NO_SPACE:
        mirror_copy_retry(c, MIRROR_DISK_FULL);
        break;
    case NODE_MIRROR_CROWDED:
        mirror_copy_retry(c, MIRROR_DISK_CROWDED);
        break;
    case NODE_MIRROR_CORRUPT:
        mirror_copy_retry_corrupt(c, op->bad_offset);
        break;
    case NODE_MIRROR_OLD_FORMAT:
        halt_old_format(c, op->bad_offset);
        break;
    case NODE_MIRROR_TOO_LARGE:
        mirror_copy_halt(c, "batch_too_large",
                         "the source's batch at offset %lld is larger than 128 MiB, or follows a "
                         "gap of more than 2^46 offsets",
                         (long long)op->bad_offset);
        break;
    }
}

/* Appends the records in `op`. `rest` is the part of the response that follows them in the same
 * block, and is processed afterwards. */
static void append(struct mirror_copy *c, struct node_mirror_append op, struct kb_view rest)
{
    op.partition = c->partition;
    op.leader_epoch = c->leader_epoch;
    op.fetch_offset = mirror_copy_offset(c);
    op.source_start = c->allowed_start = mirror_copy_start(c);
    op.source_end = c->source.end;
    op.until_committed |= c->member != NULL && c->member->link->yields;
    op.done = on_appended;
    op.user = c;
    mirror_copy_hold(c, COPY_APPENDING, rest, rest.size > 0 ? op.block : NULL);
    c->append = op;
    node_mirror_append(&c->append);
}

/* ---- checks before an append ---- */

static bool has_epoch(const struct mirror_copy *c, const struct meta_partition *m, int64_t offset,
                      int32_t epoch)
{
    int32_t committed = -1;
    if (!meta_mirror_source_epoch(m, c->leader_epoch, offset, &committed))
        return epoch < 0;
    return committed == (epoch < 0 ? -1 : epoch) || KB_MUTANT("mirror-epoch-not-committed");
}

static void commit_epoch(struct mirror_copy *c, int32_t epoch, int64_t offset)
{
    int64_t next = mirror_copy_offset(c);
    c->report.epoch = epoch < 0 ? -1 : epoch;
    c->report.epoch_offset = offset > next ? offset : next;
    mirror_copy_set_state(c, COPY_NEW_EPOCH);
}

/* The leading batches of a response that can be appended. */
struct run {
    size_t size;
    int64_t gap_offset; /* near the first offset that has no record; -1 = none */
    enum { RUN_ENDS, RUN_NEW_EPOCH, RUN_OLD_FORMAT, RUN_CORRUPT } reason; /* for its end */
    struct kw_batch next;                                                 /* with RUN_NEW_EPOCH */
};

static struct run scan(const struct mirror_copy *c, const struct meta_partition *m,
                       struct kb_view records)
{
    struct run run = {.gap_offset = -1};
    int64_t expected = mirror_copy_offset(c);
    while (run.reason == RUN_ENDS && records.size - run.size > AT_MAGIC) {
        const uint8_t *data = records.data + run.size;
        struct kw_batch *b = &run.next;
        int r = kw_batch_parse(data, records.size - run.size, b);
        if (data[AT_MAGIC] < MAGIC) {
            run.reason = RUN_OLD_FORMAT;
        } else if (r == KW_BATCH_PARTIAL || (r == 0 && expected >= c->source.end)) {
            break; /* Kafka notes its high watermark before it reads, and may send more */
        } else if (r < 0 || kw_batch_last_offset(b) >= c->source.end) {
            run.reason = RUN_CORRUPT;
        } else if (kw_batch_last_offset(b) < expected) {
            run.size += b->size;
        } else if (!has_epoch(c, m, kw_batch_last_offset(b), b->leader_epoch)) {
            run.reason = RUN_NEW_EPOCH;
        } else {
            bool gap = b->base_offset > expected || b->record_count <= b->last_offset_delta;
            if (gap && run.gap_offset < 0)
                run.gap_offset = expected;
            expected = kw_batch_last_offset(b) + 1;
            run.size += b->size;
        }
    }
    return run;
}

static void take_records(struct mirror_copy *c, const struct meta_partition *m,
                         struct kb_view records, struct kb_block *frame,
                         const struct mirror_compaction *configs)
{
    struct run run = scan(c, m, records);
    int64_t offset = mirror_copy_offset(c);
    if (configs != NULL && !mirror_gaps_admit(c, m, *configs, run.gap_offset))
        return;
    if (run.size > 0 && configs == NULL && mirror_gaps_need_configs(c, run.gap_offset)) {
        mirror_copy_hold(c, COPY_READING_CONFIGS, records, frame);
    } else if (run.size > 0) {
        append(c,
               (struct node_mirror_append){.block = frame,
                                           .position = (size_t)(records.data - frame->data),
                                           .size = run.size},
               kb_view_of(records.data + run.size,
                          run.reason == RUN_NEW_EPOCH ? records.size - run.size : 0));
    } else if (run.reason == RUN_NEW_EPOCH) {
        commit_epoch(c, run.next.leader_epoch, run.next.base_offset);
        c->held_frame = kb_block_ref(frame);
        c->held_records = records;
        mirror_link_watch_holds(c->member->link);
    } else if (run.reason == RUN_OLD_FORMAT) {
        halt_old_format(c, offset);
    } else if (run.reason == RUN_CORRUPT) {
        mirror_copy_retry_corrupt(c, offset);
    } else if (offset > node_partition_log_end(c->partition) && offset == c->source.end) {
        /* An empty append moves the log end, because an empty source partition has an end offset
         * too. */
        append(c, (struct node_mirror_append){0}, (struct kb_view){0});
    } else if (c->state != COPY_FETCHING) {
        c->error = kb_free(c->error);
        mirror_copy_set_state(c, COPY_FETCHING);
    } else {
        c->error = kb_free(c->error);
        c->member->confirmed = true;
        node_mirror_follow_start(c->partition, mirror_copy_start(c));
    }
}

/* ---- responses ---- */

/* A new leader's high watermark may lag behind what its predecessor has served. */
static void take_offsets(struct mirror_copy *c, const struct kw_fetch_response_partition *p)
{
    int64_t offset = mirror_copy_offset(c);
    mirror_lag_update(c);
    c->source.start = p->log_start_offset;
    c->source.last_stable = p->last_stable_offset;
    c->source.end = p->high_watermark > offset ? p->high_watermark : offset;
    c->source.heard_ms = c->member->link->sent_wall_ms;
    mirror_lag_update(c);
}

void mirror_copy_fetched(struct mirror_copy *c, const struct kw_fetch_response_partition *p,
                         struct kb_block *frame)
{
    const struct meta_partition *m = mirror_copy_metadata(c);
    int64_t offset = mirror_copy_offset(c);
    KB_ASSERT(c->state == COPY_FETCHING);
    c->fetched_ms = node_now(c->node);
    if (m == NULL || meta_mirror_fetching(c->node->image, m) == NULL) {
        mirror_copy_set_state(c, COPY_STOPPED);
    } else if (p->error_code == KW_OFFSET_OUT_OF_RANGE ||
               (p->error_code == KW_NONE && p->log_start_offset > offset)) {
        mirror_copy_set_state(c, COPY_FINDING_START);
    } else if (p->error_code != KW_NONE) {
        mirror_copy_retry_error(c, p->error_code);
    } else if (p->diverging_epoch.epoch >= 0 || p->diverging_epoch.end_offset >= 0) {
        mirror_copy_halt(c, "diverged",
                         "the source has lost records that the copy has, as after an unclean "
                         "election. Its leader epoch %d ends at offset %lld, and the copy ends at "
                         "offset %lld in epoch %d",
                         p->diverging_epoch.epoch, (long long)p->diverging_epoch.end_offset,
                         (long long)offset, mirror_copy_last_epoch(c));
    } else if (p->preferred_read_replica >= 0) {
        mirror_copy_retry(c, "the source's leader sends the mirror to a follower. Change the "
                             "source's replica.selector.class");
    } else if (p->high_watermark < 0 || p->log_start_offset < 0) {
        mirror_copy_retry(c, "the source's response lacks the partition's offsets");
    } else if (c->first_offset > p->log_start_offset && !KB_MUTANT("mirror-skips-ahead")) {
        c->first_offset = p->log_start_offset; /* ListOffsets asked another leader or topic */
        mirror_copy_set_state(c, COPY_FETCHING);
    } else if (c->obstacle != NULL) {
        /* Only the source's deletions free the space of a copy, here and on its followers. */
        take_offsets(c, p);
        mirror_copy_retry(c, "%s", c->obstacle);
        node_mirror_follow_start(c->partition, c->source.start);
    } else if (c->proof.done) {
        take_offsets(c, p);
        take_records(c, m, kw_bytes_view(p->records), frame, NULL);
    } else if (p->high_watermark < offset) {
        mirror_copy_set_state(c, COPY_FINDING_END);
    } else {
        take_offsets(c, p);
        mirror_proof_fetched(c, kw_bytes_view(p->records), frame);
    }
}

/* Abort markers for the open transactions, at the offsets from the log's end on. Returns the offset
 * after them. */
static int64_t make_aborts(const struct mirror_copy *c, struct kb_buf *ret)
{
    int64_t offset = node_partition_log_end(c->partition);
    const void *cursor = NULL;
    struct log_producer_info p;
    while (log_producers_next(node_partition_producers(c->partition), &cursor, &p)) {
        if (p.txn_first_offset < 0 || KB_MUTANT("mirror-skip-leaves-transaction"))
            continue;
        struct kb_block *marker = kw_batch_new_marker(
            KW_CONTROL_ABORT, p.coordinator_epoch, p.producer_id, p.epoch, node_wall_ms(c->node));
        kw_batch_set_offset(marker->data, offset++, c->leader_epoch);
        kb_buf_append(ret, marker->data, marker->size);
        (void)kb_block_unref(marker);
    }
    return offset;
}

/* Move the log's end and start to the source's start. The markers of open transactions may be among
 * the deleted offsets, so the copy ends those itself. False: there are too few offsets for that. */
static bool skip_deleted(struct mirror_copy *c, const struct meta_partition *m, int64_t start)
{
    int64_t end = node_partition_log_end(c->partition);
    struct kb_buf aborts = {0};
    bool fits = make_aborts(c, &aborts) <= start;
    if (fits && !has_epoch(c, m, start - 1, -1)) {
        commit_epoch(c, -1, end);
    } else if (fits) {
        struct kb_block *block = aborts.size > 0 ? kb_block_copy(aborts.data, aborts.size) : NULL;
        kb_log_warn("mirror", "event=mirror_skipped mirror=%s tp=%s from=%lld to=%lld",
                    c->feed->name, node_partition_name(c->partition), (long long)end,
                    (long long)start);
        c->proof.done = true;
        c->member->link->session_lost = true; /* so that it reports its offsets again */
        c->source.start = start;
        c->source.end = c->source.end > start ? c->source.end : start;
        append(
            c,
            (struct node_mirror_append){
                .block = block, .size = aborts.size, .empty_until = start, .until_committed = true},
            (struct kb_view){0});
        (void)kb_block_unref(block);
    }
    kb_buf_release(&aborts);
    return fits;
}

static void found_start(struct mirror_copy *c, int64_t start)
{
    const struct meta_partition *m = mirror_copy_metadata(c);
    bool skips = m != NULL &&
                 (m->topic->mirrored->skips_deleted || KB_MUTANT("mirror-skips-ahead"));
    int64_t end = node_partition_log_end(c->partition);
    bool unstarted = node_mirror_is_unstarted(c->partition);
    if (unstarted && start != c->first_offset) {
        c->first_offset = start;
        mirror_copy_set_state(c, COPY_FETCHING);
    } else if (!unstarted && start > end) {
        if (!skips || !skip_deleted(c, m, start))
            mirror_copy_halt(c, "records_deleted",
                             "the source deleted the offsets %lld to %lld before they were copied",
                             (long long)end, (long long)start - 1);
    } else if (mirror_copy_is_proving(c) && start > c->proof.offset) {
        mirror_proof_found_start(c, start);
    } else {
        mirror_copy_set_state(c, COPY_FINDING_END);
    }
}

void mirror_copy_found(struct mirror_copy *c, const struct kw_list_offsets_response_partition *p)
{
    int64_t end = node_partition_log_end(c->partition);
    if (p->error_code != KW_NONE)
        mirror_copy_retry_error(c, p->error_code);
    else if (p->offset >= 0 && c->state == COPY_FINDING_START)
        found_start(c, p->offset);
    else if (p->offset >= 0 && p->offset < end)
        mirror_copy_halt(c, "truncated",
                         "the source's log now ends at offset %lld, and the copy at offset %lld",
                         (long long)p->offset, (long long)end);
    else
        mirror_copy_retry_error(c, KW_OFFSET_OUT_OF_RANGE);
}

/* Before 4.0, Kafka's cleaner may remove the last batch, and then no fetch reaches the log end. The
 * offsets that are skipped get no source epoch, because a wrong one would look like divergence. */
static void skip_compacted(struct mirror_copy *c, const struct meta_partition *m,
                           struct mirror_compaction configs)
{
    int64_t offset = mirror_copy_offset(c);
    if (!mirror_gaps_admit(c, m, configs, offset))
        return;
    if (has_epoch(c, m, c->source.end - 1, -1))
        append(c, (struct node_mirror_append){.empty_until = c->source.end}, (struct kb_view){0});
    else
        commit_epoch(c, -1, offset);
}

void mirror_copy_drained(struct mirror_copy *c)
{
    if (!node_partition_settings(c->partition)->cleanup_compact)
        return;
    if (mirror_copy_is_proving(c))
        mirror_proof_found_nothing(c);
    else if (mirror_copy_offset(c) < c->source.end)
        mirror_copy_hold(c, COPY_READING_CONFIGS, (struct kb_view){0}, NULL);
}

void mirror_copy_take_held(struct mirror_copy *c, const struct mirror_compaction *configs)
{
    const struct meta_partition *m = mirror_copy_metadata(c);
    struct kb_block *frame = c->held_frame;
    KB_ASSERT(c->proof.done || (frame == NULL && configs == NULL));
    c->held_frame = NULL;
    if (frame == NULL && configs == NULL)
        mirror_copy_set_state(c, COPY_FETCHING);
    else if (m == NULL || meta_mirror_fetching(c->node->image, m) == NULL)
        mirror_copy_set_state(c, COPY_STOPPED);
    else if (frame != NULL)
        take_records(c, m, c->held_records, frame, configs);
    else
        skip_compacted(c, m, *configs);
    (void)kb_block_unref(frame);
}
