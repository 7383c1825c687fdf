#include "replication/log/format/crossing.h"

#include "proto/base/assert.h"

/* The next known range of this segment that the scan has not passed. */
static const struct log_range *next_known(const struct log_scan *s, const struct log_crossing *c)
{
    int64_t offset = s->next_offset > s->segment_base ? s->next_offset : s->segment_base;
    const struct log_range *range = c->known != NULL ? log_ranges_above(c->known, offset) : NULL;
    /* A scan that began at an index entry does not know its offset yet. */
    while (range != NULL && range->size_bytes != 0 && range->segment_base == s->segment_base &&
           log_range_end_position(range) <= s->position)
        range = log_ranges_above(c->known, range->to);
    if (range == NULL || range->segment_base != s->segment_base || range->from >= s->stop_offset)
        return NULL;
    return range;
}

static void cross(struct log_scan *s, struct log_crossing *c, const struct log_range *range)
{
    s->bad = s->bad_is_zero = false;
    s->stopped = c->fn != NULL ? c->fn(s->arg, range) : 0;
    if (s->stopped != 0)
        return;
    if (c->met != NULL)
        log_ranges_add(c->met, range);
    s->position = log_range_end_position(range);
    s->next_offset = range->to;
    c->ends_in_range = true;
}

/* 1: a range was bounded and crossed. 0: its epochs are not known. Negative: a file error. */
static int cross_new(struct kb_fs *fs, struct kb_fd *fd, struct log_scan *s, struct log_crossing *c,
                     int64_t end_offset)
{
    struct log_resume resume;
    int r = log_resume_find(fs, fd, s, c, end_offset, &resume);
    if (r < 0)
        return r;
    bool in_table = s->known != NULL && resume.range.to <= s->known_below &&
                    log_epochs_at(s->known, resume.range.to - 1) >= 0;
    if (!in_table && (resume.epoch < 0 || resume.epoch != s->epoch))
        return 0;
    c->end_unproved = resume.epoch < 0 && !resume.single_batch;
    cross(s, c, &resume.range);
    return 1;
}

int log_scan_across(struct kb_fs *fs, struct kb_fd *fd, struct log_scan *s, struct log_crossing *c)
{
    uint64_t limit = s->limit;
    int r = 1;
    c->ends_in_range = c->end_unproved = false;
    while (r == 1) {
        const struct log_range *known = next_known(s, c);
        uint64_t begin = s->position;
        s->limit = known != NULL && known->position < limit ? known->position : limit;
        r = log_scan_run(fs, fd, s);
        if (s->position != begin)
            c->ends_in_range = c->end_unproved = false;
        if (r < 0 || s->stopped != 0 || s->known_bad || (!s->bad && s->position < s->limit))
            break;
        int64_t end_offset = known != NULL ? known->from : c->end_offset;
        if (c->bound && s->next_offset < end_offset) {
            r = cross_new(fs, fd, s, c, end_offset);
        } else if (known != NULL && s->position >= known->position) {
            cross(s, c, known);
            r = 1;
        }
        if (s->stopped != 0)
            break;
    }
    return r < 0 ? r : 0;
}

/* ---- rebuilding ---- */

struct rebuilding {
    struct log_rebuild *rebuild;
    log_scan_fn *on_batch;
    struct log_replay_gaps *gaps;
};

static int rebuilding_batch(void *arg, const struct log_head *h, const uint8_t *batch,
                            uint64_t position)
{
    const struct rebuilding *r = arg;
    return r->on_batch(r->rebuild, h, batch, position);
}

static int rebuilding_range(void *arg, const struct log_range *range)
{
    const struct rebuilding *r = arg;
    struct log_rebuild *b = r->rebuild;
    if (b->epochs != NULL && b->scan.known != NULL) {
        struct log_epochs inside = {0};
        log_epochs_range(b->scan.known, range->from, range->to, b->scan.epoch, SIZE_MAX, &inside);
        for (size_t i = 0; i < inside.count; i++)
            (void)log_epochs_assign(b->epochs, inside.entries[i].epoch,
                                    inside.entries[i].start_offset);
        log_epochs_release(&inside);
    }
    if (b->producers == NULL || log_producers_end_offset(b->producers) >= range->to)
        return 0;
    struct log_producer_info open;
    bool in_doubt = range->may_hold_marker && log_producers_oldest_open(b->producers, &open);
    if (r->gaps != NULL)
        log_replay_gaps_add(r->gaps, range->to, in_doubt ? open.txn_first_offset : INT64_MAX);
    /* The gap holds the last stable offset in their place. If the range is deleted before its
     * repair, so are their records, and no marker would ever end them. */
    if (r->gaps != NULL && in_doubt)
        log_producers_forget_open(b->producers);
    log_producers_advance(b->producers, range->to);
    return 0;
}

int log_rebuild_across(struct kb_fs *fs, struct kb_fd *fd, struct log_rebuild *b,
                       struct log_crossing *c)
{
    struct rebuilding rebuilding = {b, b->scan.fn, c->gaps};
    KB_ASSERT(b->scan.fn != NULL);
    b->scan.fn = rebuilding_batch;
    b->scan.arg = &rebuilding;
    c->fn = rebuilding_range;
    int r = log_scan_across(fs, fd, &b->scan, c);
    b->scan.fn = rebuilding.on_batch;
    b->scan.arg = b;
    return r;
}
