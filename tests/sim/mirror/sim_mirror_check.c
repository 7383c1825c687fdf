#include "tests/sim/mirror/sim_mirror_check.h"

#include <inttypes.h>

#include "proto/base/mem.h"

const struct sim_topics sim_mirror_topics = {
    .topic = {{"events", 2}, {"keyed", 1}, {"trimmed", 1}, {"late", 1}}, .count = 4};

struct sim_mirror_check {
    struct sim_checks *checks;
    bool short_retention;
    struct sim_origin **origins; /* oldest first */
    size_t origins_count, origins_capacity;
    struct sim_copy **copies;
    size_t copies_count, copies_capacity;
};

struct sim_mirror_check *sim_mirror_check_new(struct sim_checks *checks, bool short_retention)
{
    struct sim_mirror_check *c = kb_new(struct sim_mirror_check);
    c->checks = checks;
    c->short_retention = short_retention;
    return c;
}

struct sim_mirror_check *sim_mirror_check_free(struct sim_mirror_check *c)
{
    if (c == NULL)
        return NULL;
    for (size_t i = 0; i < c->origins_count; i++) {
        sim_ledger_release(&c->origins[i]->ledger);
        (void)kb_free(c->origins[i]);
    }
    for (size_t i = 0; i < c->copies_count; i++) {
        sim_ledger_release(&c->copies[i]->ledger);
        (void)kb_free(c->copies[i]);
    }
    (void)kb_free((void *)c->origins);
    (void)kb_free((void *)c->copies);
    return kb_free(c);
}

/* ---- the source ---- */

static struct sim_origin *add_origin(struct sim_mirror_check *c, uint32_t partition,
                                     const struct kb_uuid *topic_id, int32_t first_epoch)
{
    struct sim_origin *o = kb_new(struct sim_origin);
    *o = (struct sim_origin){
        .partition = partition, .topic_id = *topic_id, .first_epoch = first_epoch, .promised = -1};
    kb_array_reserve(c->origins, c->origins_count, c->origins_capacity);
    c->origins[c->origins_count++] = o;
    return o;
}

struct sim_origin *sim_mirror_origin(struct sim_mirror_check *c, uint32_t partition,
                                     const struct kb_uuid *topic_id, int32_t leader_epoch)
{
    for (size_t i = c->origins_count; i-- > 0;) {
        struct sim_origin *o = c->origins[i];
        if (o->partition == partition && kb_uuid_equal(&o->topic_id, topic_id) &&
            o->first_epoch <= leader_epoch)
            return o;
    }
    sim_mirror_check_diverged(c, partition, -1);
    return add_origin(c, partition, topic_id, -1);
}

struct sim_origin *sim_mirror_current(const struct sim_mirror_check *c, uint32_t partition)
{
    for (size_t i = 0; i < c->origins_count; i++) {
        if (c->origins[i]->partition == partition && !c->origins[i]->replaced)
            return c->origins[i];
    }
    return NULL;
}

void sim_mirror_check_diverged(struct sim_mirror_check *c, uint32_t partition, int32_t first_epoch)
{
    struct sim_origin *o = sim_mirror_current(c, partition);
    if (o == NULL)
        return;
    o->replaced = true;
    for (size_t i = 0; i < c->copies_count; i++)
        c->copies[i]->doubted |= c->copies[i]->partition == partition;
    if (first_epoch >= 0)
        (void)add_origin(c, partition, &o->topic_id, first_epoch);
}

void sim_mirror_check_origin_batch(struct sim_mirror_check *c, struct sim_origin *o,
                                   const struct kw_batch *b)
{
    struct sim_entry entries[SIM_BATCH_RECORDS_MAX];
    int count = sim_entries_of(b, entries);
    sim_check(c->checks, SIM_CHECK_RUN, count >= 0,
              "partition %u: the source's batch at %" PRId64 " cannot be read", o->partition,
              b->base_offset);
    for (int i = 0; i < count; i++)
        sim_ledger_add(&o->ledger, &entries[i]);
    o->ledger.end = kw_batch_last_offset(b) + 1;
}

/* ---- what the mirror writes (P32, P33) ---- */

struct sim_copy *sim_mirror_find_copy(const struct sim_mirror_check *c, uint32_t partition,
                                      const struct kb_uuid *topic_id)
{
    for (size_t i = 0; i < c->copies_count; i++) {
        if (c->copies[i]->partition == partition &&
            kb_uuid_equal(&c->copies[i]->topic_id, topic_id))
            return c->copies[i];
    }
    return NULL;
}

struct sim_copy *sim_mirror_copy(struct sim_mirror_check *c, uint32_t partition,
                                 const struct kb_uuid *topic_id, const struct kb_uuid *source_id)
{
    struct sim_copy *copy = sim_mirror_find_copy(c, partition, topic_id);
    if (copy != NULL)
        return copy;
    const struct sim_origin *origin = sim_mirror_origin(c, partition, source_id, INT32_MAX);
    copy = kb_new(struct sim_copy);
    *copy = (struct sim_copy){.partition = partition,
                              .topic_id = *topic_id,
                              .origin = origin,
                              .doubted = origin->replaced,
                              .seal_epoch = -1};
    kb_array_reserve(c->copies, c->copies_count, c->copies_capacity);
    c->copies[c->copies_count++] = copy;
    return copy;
}

/* Compaction rewrites batches. So does the mirror, if a batch begins below the log start offset. */
static bool is_equal(uint32_t partition, const struct sim_entry *a, const struct sim_entry *b)
{
    return a != NULL && a->sum == b->sum &&
           (a->batch_sum == b->batch_sum || partition == SIM_MIRROR_KEYED ||
            (partition == SIM_MIRROR_TRIMMED && a->batch_records != b->batch_records));
}

/* May the copy pass this record of the source? Not a tombstone or marker that one of its own
 * records needs, and a deleted record only before its first own one. */
static bool may_skip(const struct sim_copy *copy, const struct sim_ledger *source,
                     const struct sim_entry *e)
{
    const struct sim_ledger *own = &copy->ledger;
    if (e->offset < source->start && own->count == 0)
        return true;
    if (copy->partition != SIM_MIRROR_KEYED || !sim_ledger_may_compact(source, e))
        return false;
    if (sim_entry_is_marker(e))
        return sim_ledger_first_open(own, e->offset, e->producer_id) == NULL;
    const struct sim_entry *value = sim_ledger_latest(own, e->key);
    return sim_ledger_latest(source, e->key) != e || value == NULL ||
           value->kind == SIM_ENTRY_TOMBSTONE;
}

/* The first offset below `end` at which these records do not continue the copy; -1 none. */
static int64_t first_difference(const struct sim_copy *copy, const struct sim_ledger *source,
                                const struct sim_entry *entries, int count, int64_t end)
{
    int next = 0;
    for (size_t i = sim_ledger_from(source, copy->copied_end);
         i < source->count && source->entries[i].offset < end; i++) {
        const struct sim_entry *e = &source->entries[i];
        bool copied = next < count && entries[next].offset == e->offset;
        if (copied ? !is_equal(copy->partition, e, &entries[next]) : !may_skip(copy, source, e))
            return e->offset;
        next += copied;
    }
    if (next < count)
        return entries[next].offset;
    return end > source->end && end > source->start ? end - 1 : -1;
}

static bool is_prefix(const struct sim_copy *copy, const struct sim_origin *o)
{
    const struct sim_ledger *own = &copy->ledger;
    if (o == copy->origin)
        return true;
    if (o == NULL || !kb_uuid_equal(&o->topic_id, &copy->origin->topic_id))
        return false;
    for (size_t i = 0; i < own->count && own->entries[i].offset < copy->copied_end; i++) {
        if (!is_equal(copy->partition, sim_ledger_at(&o->ledger, own->entries[i].offset),
                      &own->entries[i]))
            return false;
    }
    return true;
}

/* After an unclean election the copy may follow either log, but it may not mix them. */
static void check_mirrored(struct sim_mirror_check *c, struct sim_copy *copy,
                           const struct sim_entry *entries, int count, int64_t end)
{
    int64_t at = first_difference(copy, &copy->origin->ledger, entries, count, end);
    for (size_t i = 0; at >= 0 && i < c->origins_count; i++) {
        const struct sim_origin *o = c->origins[i];
        if (o->partition == copy->partition && is_prefix(copy, o) &&
            first_difference(copy, &o->ledger, entries, count, end) < 0) {
            copy->origin = o;
            at = -1;
        }
    }
    sim_check(c->checks, copy->origin->replaced ? SIM_CHECK_P38 : SIM_CHECK_P32, at < 0,
              "partition %u: the copy goes from offset %" PRId64 " to %" PRId64
              ", and differs from the source at %" PRId64,
              copy->partition, copy->copied_end, end, at);
    copy->copied_end = end;
}

/* ---- what follows the mirror (P34, P36) ---- */

static void check_local(struct sim_mirror_check *c, const struct sim_copy *copy,
                        const struct sim_entry *e)
{
    const struct sim_entry *open = sim_ledger_first_open(
        &copy->ledger, e->offset, sim_entry_is_marker(e) ? e->producer_id : -1);
    sim_check(c->checks, SIM_CHECK_P36,
              e->kind == SIM_ENTRY_ABORT || open == NULL || open->offset >= copy->copied_end,
              "partition %u: offset %" PRId64 " follows the source's open transaction at %" PRId64,
              copy->partition, e->offset, open != NULL ? open->offset : -1);
}

void sim_mirror_check_copy_batch(struct sim_mirror_check *c, struct sim_copy *copy,
                                 const struct kw_batch *b)
{
    struct sim_entry entries[SIM_BATCH_RECORDS_MAX];
    int count = sim_entries_of(b, entries);
    bool mirrored = copy->seal_epoch < 0 || b->leader_epoch < copy->seal_epoch;
    copy->ledger.end = kw_batch_last_offset(b) + 1;
    if (!sim_check(c->checks, SIM_CHECK_P32, count >= 0,
                   "partition %u: the copy's batch at %" PRId64 " cannot be read", copy->partition,
                   b->base_offset))
        return;
    bool in_turn = count == 0 || sim_entry_is_marker(&entries[0]) ||
                   mirrored == ((entries[0].serial & SIM_SERIAL_LOCAL) == 0);
    sim_check(c->checks, SIM_CHECK_P34, in_turn, "partition %u: %s wrote offset %" PRId64 " %s",
              copy->partition, mirrored ? "a client" : "the mirror", b->base_offset,
              mirrored ? "while it was mirrored" : "after copying had stopped");
    if (mirrored && in_turn)
        check_mirrored(c, copy, entries, count, copy->ledger.end);
    for (int i = 0; i < count; i++) {
        if (!mirrored && in_turn)
            check_local(c, copy, &entries[i]);
        sim_ledger_add(&copy->ledger, &entries[i]);
    }
}

void sim_mirror_check_copy_start(struct sim_mirror_check *c, struct sim_copy *copy, int64_t start)
{
    if (start <= copy->ledger.start)
        return;
    copy->ledger.start = start;
    if (copy->seal_epoch < 0)
        sim_check(c->checks, SIM_CHECK_P32, start <= copy->origin->ledger.start,
                  "partition %u: the copy starts at %" PRId64 ", and the source at %" PRId64,
                  copy->partition, start, copy->origin->ledger.start);
}

void sim_mirror_check_acked(struct sim_mirror_check *c, const struct sim_copy *copy, int64_t offset,
                            uint32_t serial)
{
    bool writable = copy != NULL && copy->writable;
    if (!sim_check(c->checks, SIM_CHECK_P34, writable,
                   "a client's write to a mirrored topic is acknowledged at offset %" PRId64,
                   offset) ||
        !writable)
        return;
    const struct sim_entry *e = sim_ledger_at(&copy->ledger, offset);
    sim_check(c->checks, SIM_CHECK_P36, e != NULL && e->serial == serial,
              "partition %u: a new write is acknowledged at offset %" PRId64
              ", which has another record",
              copy->partition, offset);
}

/* ---- halts and the switch (P35, P36, P38) ---- */

void sim_mirror_check_halted(struct sim_mirror_check *c, const struct sim_copy *copy,
                             const char *reason)
{
    sim_check(c->checks, SIM_CHECK_P38,
              copy->doubted || copy->origin->ledger.start > copy->copied_end ||
                  (c->short_retention && copy->partition == SIM_MIRROR_KEYED),
              "partition %u halts at offset %" PRId64 " (%s), and its source is healthy",
              copy->partition, copy->copied_end, reason);
}

bool sim_mirror_is_current(const struct sim_mirror_check *c, const struct sim_copy *copy)
{
    return is_prefix(copy, sim_mirror_current(c, copy->partition));
}

bool sim_mirror_has_copied(const struct sim_mirror_check *c, const struct sim_copy *copy,
                           int64_t end)
{
    return sim_mirror_is_current(c, copy) && copy->copied_end >= end;
}

static void check_promoted(struct sim_mirror_check *c, const struct sim_copy *copy)
{
    const struct sim_origin *o = sim_mirror_current(c, copy->partition);
    int64_t end = o != NULL ? o->promised : -1;
    if (!sim_check(c->checks, SIM_CHECK_P35, sim_mirror_has_copied(c, copy, end),
                   "partition %u is promoted at offset %" PRId64
                   ", and the source had reached %" PRId64 "%s",
                   copy->partition, copy->copied_end, end,
                   sim_mirror_is_current(c, copy) ? "" : " with other records"))
        return;
    const struct sim_entry *open = sim_ledger_first_open(&copy->ledger, copy->copied_end, -1);
    sim_check(c->checks, SIM_CHECK_P35, open == NULL || open->offset >= end,
              "partition %u is promoted, and the transaction at %" PRId64 " was still open",
              copy->partition, open != NULL ? open->offset : -1);
}

void sim_mirror_check_writable(struct sim_mirror_check *c, struct sim_copy *copy, bool failed_over)
{
    if (copy->writable)
        return;
    copy->writable = true;
    copy->failed_over = failed_over;
    const struct sim_entry *open = sim_ledger_first_open(&copy->ledger, copy->ledger.end, -1);
    sim_check(c->checks, SIM_CHECK_P36, open == NULL,
              "partition %u is writable, and the transaction at %" PRId64 " is open",
              copy->partition, open != NULL ? open->offset : -1);
    if (!failed_over)
        check_promoted(c, copy);
}

/* ---- readers (P32, P33) ---- */

/* The reader got no record of this range. */
static void check_gap(struct sim_mirror_check *c, const struct sim_copy *copy, int64_t from,
                      int64_t to)
{
    const struct sim_ledger *l = &copy->ledger;
    for (size_t i = sim_ledger_from(l, from); i < l->count && l->entries[i].offset < to; i++)
        sim_check(c->checks, SIM_CHECK_P32,
                  copy->partition == SIM_MIRROR_KEYED && sim_ledger_may_compact(l, &l->entries[i]),
                  "partition %u: a reader of the copy skips offset %" PRId64, copy->partition,
                  l->entries[i].offset);
}

/* The source decides a transaction, unless the seal has aborted it. */
static void check_outcome(struct sim_mirror_check *c, const struct sim_copy *copy,
                          const struct sim_entry *own, bool dropped)
{
    static const char *const outcomes[] = {"visible", "open", "aborted"};
    const struct sim_entry *original = sim_ledger_at(&copy->origin->ledger, own->offset);
    bool by_seal = dropped && own->ended_at >= copy->copied_end;
    bool is_copied = own->offset < copy->copied_end && original != NULL;
    const struct sim_entry *e = is_copied && !by_seal ? original : own;
    sim_check(c->checks, SIM_CHECK_P33,
              e->outcome == (dropped ? SIM_ENTRY_ABORTED : SIM_ENTRY_VISIBLE),
              "partition %u: read_committed %s offset %" PRId64 ", which is %s", copy->partition,
              dropped ? "drops" : "delivers", own->offset, outcomes[e->outcome]);
}

/* A ledger does not know the empty batches of open transactions that compaction leaves. */
static void check_stable(struct sim_mirror_check *c, const struct sim_copy *copy,
                         const struct kw_fetch_response_partition *rs)
{
    const struct sim_entry *open = sim_ledger_first_open(&copy->ledger, rs->high_watermark, -1);
    int64_t stable = open != NULL ? open->offset : rs->high_watermark;
    bool sealed = copy->writable && rs->high_watermark >= copy->ledger.end;
    if (copy->partition != SIM_MIRROR_KEYED || sealed)
        sim_check(c->checks, sealed ? SIM_CHECK_P36 : SIM_CHECK_P33,
                  rs->last_stable_offset >= stable,
                  "partition %u: the last stable offset is %" PRId64 " instead of %" PRId64,
                  copy->partition, rs->last_stable_offset, stable);
}

int64_t sim_mirror_check_read(struct sim_mirror_check *c, const struct sim_copy *copy, int64_t from,
                              bool read_committed, const struct kw_fetch_response_partition *rs)
{
    bool *ended = kb_new_array(bool, (size_t)(rs->aborted_transactions_count + 2));
    struct kw_batches it;
    struct kw_batch b;
    /* A corrupt range that may hold a marker keeps the last stable offset back. Until its repair,
     * only read_uncommitted is served. */
    if (read_committed)
        check_stable(c, copy, rs);
    kw_batches_init(&it, rs->records.data, (size_t)rs->records.size);
    while (kw_batches_next(&it, &b) == KW_BATCHES_ONE) {
        struct sim_entry entries[SIM_BATCH_RECORDS_MAX];
        int count = sim_entries_of(&b, entries);
        bool dropped = count > 0 && sim_consumer_drops(rs, ended, &entries[count - 1]);
        for (int i = 0; i < count; i++) {
            const struct sim_entry *own = sim_ledger_at(&copy->ledger, entries[i].offset);
            if (entries[i].offset < from)
                continue;
            check_gap(c, copy, from, entries[i].offset);
            from = entries[i].offset + 1;
            if (sim_check(c->checks, SIM_CHECK_P32, is_equal(copy->partition, own, &entries[i]),
                          "partition %u: a reader gets a record at %" PRId64
                          " that was not committed there",
                          copy->partition, entries[i].offset) &&
                read_committed && own != NULL && !sim_entry_is_marker(own))
                check_outcome(c, copy, own, dropped);
        }
        check_gap(c, copy, from, kw_batch_last_offset(&b) + 1);
        from = kw_batch_last_offset(&b) >= from ? kw_batch_last_offset(&b) + 1 : from;
    }
    (void)kb_free(ended);
    return from;
}
