/* Rule 14.4: after an interruption, the source's last batch below the copy's end must be the
 * copy's. A restored source uses its leader epochs again, so they prove nothing.
 *
 * One fetch at the copy's last offset usually finds that batch. If compaction has removed the
 * records there, further fetches bisect the log. */
#include <stddef.h>

#include "broker/features/mirror/fetch_private.h"
#include "broker/features/mirror/verify_compare.h"
#include "broker/node/partition/partition.h"
#include "proto/base/mutant.h"

void mirror_proof_begin(struct mirror_copy *c)
{
    int64_t end = node_partition_log_end(c->partition);
    c->proof = (struct mirror_proof){.done = !node_mirror_holds_records(c->partition) ||
                                             KB_MUTANT("mirror-trusts-epochs"),
                                     .low = node_partition_log_start(c->partition),
                                     .high = end,
                                     .offset = end - 1};
}

bool mirror_proof_covers(struct mirror_copy *c, uint64_t connection_id)
{
    if (c->proof.connection_id == 0 || KB_MUTANT("mirror-trusts-reconnect"))
        c->proof.connection_id = connection_id;
    return c->proof.connection_id == connection_id;
}

/* The second fetch is at the lower bound, which settles a small log. */
static void search_on(struct mirror_copy *c)
{
    struct mirror_proof *p = &c->proof;
    p->done = p->low >= p->high || KB_MUTANT("mirror-proof-ends-at-gap");
    p->offset = p->bisects ? p->low + (p->high - p->low) / 2 : p->low;
    p->bisects = true;
    mirror_copy_set_state(c, COPY_FETCHING);
}

void mirror_proof_found_nothing(struct mirror_copy *c)
{
    c->proof.high = c->proof.offset;
    search_on(c);
}

void mirror_proof_found_start(struct mirror_copy *c, int64_t start)
{
    c->proof.low = node_max_offset(c->proof.low, start);
    search_on(c);
}

/* ---- comparing one batch ---- */

/* Either side may have compacted its batch, or cut it at its log start. */
static void compare(struct mirror_copy *c, const struct kw_batch *local)
{
    const struct kw_batch *source = &c->proof.batch;
    const struct kb_view views[] = {kb_view_of(source->data, source->size),
                                    kb_view_of(local->data, local->size)};
    struct verify_comparison v = {
        .source = {.views = &views[0], .views_count = 1},
        .local = {.views = &views[1], .views_count = 1},
        .compacted = true,
        .next_offset = node_max_offset(c->proof.read.offset, local->base_offset),
        .end_offset = kw_batch_last_offset(source) + 1,
    };
    verify_compare(&v);
    kb_buf_release(&v.missing_keys);
    if (v.difference != NULL) {
        mirror_copy_halt(c, "diverged",
                         "the source has replaced records that the copy has, as after a restore. "
                         "At offset %lld, %s",
                         (long long)v.differing_offset, v.difference);
    } else if (v.end_offset == node_partition_log_end(c->partition) &&
               source->leader_epoch == mirror_copy_last_epoch(c)) {
        c->proof.done = true;
        mirror_copy_take_held(c, NULL);
    } else {
        search_on(c);
    }
}

static bool parse_first(const struct kb_chain *records, struct kw_batch *ret)
{
    return records->count > 0 &&
           kw_batch_parse(records->slices[0].block->data + records->slices[0].position,
                          (size_t)records->slices[0].size, ret) == KW_BATCH_WHOLE &&
           kw_batch_crc_ok(ret);
}

static void on_read(struct node_read_op *op)
{
    struct mirror_copy *c =
        (struct mirror_copy *)((char *)op - offsetof(struct mirror_copy, proof.read));
    struct kb_chain records = op->records;
    struct kw_batch local;
    op->records = (struct kb_chain){0};
    if (op->error == KW_NONE && parse_first(&records, &local))
        compare(c, &local);
    else if (op->downloading || op->no_memory)
        mirror_copy_set_state(c, COPY_UNROUTED);
    else if (op->error == KW_NONE && records.count == 0)
        search_on(c); /* the copy ends with a gap */
    else
        mirror_copy_retry(c,
                          "the copy cannot be read at offset %lld, to compare it with the source. "
                          "If this lasts, check kvorum health",
                          (long long)op->offset);
    kb_chain_release(&records);
}

/* ---- the source's response ---- */

struct found {
    struct kw_batch batch; /* the last one with records below proof.high; size 0 = none */
    int64_t reach;         /* the offset after the last whole batch that was looked at */
    bool corrupt;
};

static struct found find_batch(const struct mirror_proof *p, struct kb_view records)
{
    struct found f = {.reach = p->offset};
    struct kw_batch b = {0};
    for (size_t at = 0; at < records.size && f.reach < p->high; at += b.size) {
        int r = kw_batch_parse(records.data + at, records.size - at, &b);
        f.corrupt = r < 0 || (r == KW_BATCH_WHOLE && !kw_batch_crc_ok(&b));
        if (r != KW_BATCH_WHOLE || f.corrupt)
            break;
        if (b.record_count > 0 && b.base_offset < p->high && kw_batch_last_offset(&b) >= f.reach)
            f.batch = b;
        f.reach = node_max_offset(f.reach, kw_batch_last_offset(&b) + 1);
    }
    return f;
}

void mirror_proof_fetched(struct mirror_copy *c, struct kb_view records, struct kb_block *frame)
{
    struct mirror_proof *p = &c->proof;
    const struct found f = find_batch(p, records);
    int64_t start = node_max_offset(c->source.start, node_partition_log_start(c->partition));
    p->low = node_max_offset(p->low, start);
    if (f.corrupt) {
        mirror_copy_retry_corrupt(c, f.reach);
    } else if (p->offset < start) {
        search_on(c);
    } else if (f.reach == p->offset) {
        c->member->confirmed = true; /* the response had no room for it */
    } else if (f.batch.size == 0) {
        mirror_proof_found_nothing(c);
    } else {
        p->low = f.reach;
        p->batch = f.batch;
        p->read = (struct node_read_op){.partition = c->partition,
                                        .offset = node_max_offset(f.batch.base_offset, start),
                                        .max_bytes = 1,
                                        .min_one = true,
                                        .parsed = true,
                                        .current_leader_epoch = -1,
                                        .last_fetched_epoch = -1,
                                        .done = on_read};
        mirror_copy_hold(c, COPY_COMPARING, records, frame);
        node_read(&p->read);
    }
}
