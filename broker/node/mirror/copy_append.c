/* What a source's response means for one partition: an append, a new epoch, a retry or a halt. */
#include "broker/node/base/image.h"
#include "broker/node/mirror/fetch_private.h"
#include "proto/base/mutant.h"

enum { AT_MAGIC = 16, MAGIC = 2 };

/* ---- appending ---- */

static void halt_old_format(struct mirror_copy *c, int64_t offset)
{
    mirror_copy_halt(c, "old_format",
                     "the source's records at offset %lld have the format of Kafka 0.10 or earlier",
                     (long long)offset);
}

static void retry_corrupt(struct mirror_copy *c, int64_t offset)
{
    mirror_copy_retry(c,
                      "the source's batch at offset %lld is corrupt. If this lasts, move the "
                      "partition's leadership there to another replica",
                      (long long)offset);
}

static void on_appended(struct node_mirror_append *op)
{
    struct mirror_copy *c = op->user;
    c->feed->bytes += op->appended_bytes;
    c->feed->records += op->appended_records;
    switch (op->result) {
    case NODE_MIRROR_OK:
        c->first_offset = 0;
        c->error = kb_free(c->error);
        mirror_copy_set_state(c, COPY_FETCHING);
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
    case NODE_MIRROR_CORRUPT:
        retry_corrupt(c, op->bad_offset);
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

/* `op` has the records. */
static void append(struct mirror_copy *c, struct node_mirror_append op)
{
    op.partition = c->partition;
    op.leader_epoch = c->leader_epoch;
    op.fetch_offset = mirror_copy_offset(c);
    op.source_start = c->source.start;
    op.source_end = c->source.end;
    op.until_committed = c->member != NULL && c->member->link->yields;
    op.done = on_appended;
    op.user = c;
    c->append = op;
    mirror_copy_set_state(c, COPY_APPENDING);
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

/* The records are fetched again afterwards, so that nothing holds memory while it waits. */
static void commit_epoch(struct mirror_copy *c, int32_t epoch, int64_t offset)
{
    int64_t next = mirror_copy_offset(c);
    c->report.epoch = epoch < 0 ? -1 : epoch;
    c->report.epoch_offset = offset > next ? offset : next;
    mirror_copy_set_state(c, COPY_NEW_EPOCH);
}

/* The source removes a tombstone or a marker no sooner than delete.retention.ms after it was
 * written, and the copy has all that was written before complete_ms. Offsets that are missing
 * later than that may have been the tombstones of records that the copy has. True: it halts. */
static bool halts_at_gap(struct mirror_copy *c, const struct meta_partition *m, int64_t offset)
{
    struct meta_log_config config;
    int64_t lag_ms = node_wall_ms(c->node) - c->complete_ms;
    node_topic_log_config(c->node, &m->topic->id, &config);
    if (!config.cleanup_compact || lag_ms <= config.delete_retention_ms ||
        !node_mirror_holds_records(c->partition) || KB_MUTANT("mirror-misses-tombstones"))
        return false;
    mirror_copy_halt(c, "tombstones_lost",
                     "the source has compacted records near offset %lld while the copy was %lld ms "
                     "behind. That exceeds delete.retention.ms (%lld), so the copy may have missed "
                     "tombstones or transaction markers",
                     (long long)offset, (long long)lag_ms, (long long)config.delete_retention_ms);
    return true;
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
                         struct kb_view records, struct kb_block *frame)
{
    struct run run = scan(c, m, records);
    int64_t offset = mirror_copy_offset(c);
    if (run.gap_offset >= 0 && halts_at_gap(c, m, run.gap_offset))
        return;
    if (run.size > 0) {
        append(c, (struct node_mirror_append){.block = frame,
                                              .position = (size_t)(records.data - frame->data),
                                              .size = run.size});
    } else if (run.reason == RUN_NEW_EPOCH) {
        commit_epoch(c, run.next.leader_epoch, run.next.base_offset);
    } else if (run.reason == RUN_OLD_FORMAT) {
        halt_old_format(c, offset);
    } else if (run.reason == RUN_CORRUPT) {
        retry_corrupt(c, offset);
    } else if (offset > node_partition_log_end(c->partition) && offset == c->source.end) {
        append(c, (struct node_mirror_append){0}); /* an empty partition has an offset too */
    } else {
        c->error = kb_free(c->error);
        c->member->confirmed = true;
        node_mirror_follow_start(c->partition, c->source.start);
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
    } else {
        take_offsets(c, p);
        take_records(c, m, kw_bytes_view(p->records), frame);
    }
}

/* Only a mutant calls this. */
static void skip_ahead(struct mirror_copy *c, int64_t start)
{
    mirror_copy_set_state(c, COPY_FETCHING);
    c->source.end = start;
    append(c, (struct node_mirror_append){.empty_until = start});
}

static void found_start(struct mirror_copy *c, int64_t start)
{
    int64_t end = node_partition_log_end(c->partition);
    bool unstarted = node_mirror_is_unstarted(c->partition);
    if (unstarted && start != c->first_offset) {
        c->first_offset = start;
        mirror_copy_set_state(c, COPY_FETCHING);
    } else if (!unstarted && start > end) {
        mirror_copy_halt(c, "records_deleted",
                         "the source deleted the offsets %lld to %lld before they were copied",
                         (long long)end, (long long)start - 1);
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
        KB_MUTANT("mirror-skips-ahead") && p->offset > end &&
                !node_mirror_is_unstarted(c->partition)
            ? skip_ahead(c, p->offset)
            : found_start(c, p->offset);
    else if (p->offset >= 0 && p->offset < end)
        mirror_copy_halt(c, "truncated",
                         "the source's log now ends at offset %lld, and the copy at offset %lld",
                         (long long)p->offset, (long long)end);
    else
        mirror_copy_retry_error(c, KW_OFFSET_OUT_OF_RANGE);
}

/* Before 4.0, Kafka's cleaner may remove the last batch, and then no fetch reaches the log end. The
 * offsets that are skipped get no source epoch, because a wrong one would look like divergence. */
void mirror_copy_drained(struct mirror_copy *c)
{
    const struct meta_partition *m = mirror_copy_metadata(c);
    int64_t offset = mirror_copy_offset(c);
    struct meta_log_config config;
    if (m == NULL || meta_mirror_fetching(c->node->image, m) == NULL || offset >= c->source.end)
        return;
    node_topic_log_config(c->node, &m->topic->id, &config);
    if (!config.cleanup_compact || halts_at_gap(c, m, offset))
        return;
    if (has_epoch(c, m, c->source.end - 1, -1))
        append(c, (struct node_mirror_append){.empty_until = c->source.end});
    else
        commit_epoch(c, -1, offset);
}
