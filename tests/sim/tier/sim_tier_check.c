#include "tests/sim/tier/sim_tier_check.h"

#include <inttypes.h>

#include "proto/base/mem.h"
#include "proto/kafka/error.h"
#include "replication/log/format/mirrored.h"

/* ---- what may be gone ---- */

static bool may_compact(const struct sim_tier_log *log, const struct sim_entry *e)
{
    return log->compacted && sim_ledger_may_compact(&log->ledger, e);
}

/* A marker has the time of its broker's clock, which may have jumped. */
static bool may_expire(const struct sim_tier_log *log, const struct sim_entry *e, int64_t wall_ms)
{
    if (log->expiry_ms != NULL && *log->expiry_ms < wall_ms)
        wall_ms = *log->expiry_ms;
    return log->retention_ms > 0 && (sim_entry_is_marker(e) || e->timestamp + log->retention_ms <
                                                                   wall_ms + SIM_TIER_EARLY_MS);
}

int64_t sim_tier_gone(struct sim_tier_log *log, int64_t wall_ms)
{
    const struct sim_ledger *l = &log->ledger;
    for (size_t i = sim_ledger_from(l, log->gone); i < l->count; i++) {
        if (!may_expire(log, &l->entries[i], wall_ms) && !may_compact(log, &l->entries[i]))
            break;
        log->gone = l->entries[i].offset + 1;
    }
    return log->gone;
}

void sim_tier_check_gap(struct sim_checks *checks, enum sim_check_id id,
                        const struct sim_tier_log *log, int64_t from, int64_t to)
{
    const struct sim_ledger *l = &log->ledger;
    for (size_t i = sim_ledger_from(l, from); i < l->count && l->entries[i].offset < to; i++) {
        if (!sim_check(checks, id, may_compact(log, &l->entries[i]),
                       "partition %u: offset %" PRId64 " is skipped", log->partition,
                       l->entries[i].offset))
            return;
    }
}

/* ---- batches ---- */

struct scan {
    struct sim_checks *checks;
    enum sim_check_id id;
    const struct sim_tier_log *log;
    int64_t next;
    int64_t sealed_at; /* a restore ends here and aborts what is open; otherwise INT64_MAX */
    const struct kw_fetch_response_partition *committed; /* a read_committed response, or NULL */
};

static void check_outcome(const struct scan *s, const struct sim_entry *own, bool dropped)
{
    static const char *const outcomes[] = {"visible", "open", "aborted"};
    bool by_seal = s->sealed_at != INT64_MAX && own->ended_at >= s->sealed_at;
    enum sim_entry_outcome outcome = by_seal ? SIM_ENTRY_ABORTED : own->outcome;
    sim_check(s->checks, s->id, outcome == (dropped ? SIM_ENTRY_ABORTED : SIM_ENTRY_VISIBLE),
              "partition %u: read_committed %s offset %" PRId64 ", which is %s", s->log->partition,
              dropped ? "drops" : "delivers", own->offset, outcomes[outcome]);
}

static void check_entry(const struct scan *s, const struct sim_entry *e, bool dropped)
{
    const struct sim_entry *own = sim_ledger_at(&s->log->ledger, e->offset);
    bool sealed = e->offset >= s->sealed_at;
    bool of_seal = e->kind == SIM_ENTRY_ABORT || e->producer_id == LOG_SEAL_PRODUCER_ID;
    bool right = sealed ? of_seal : own != NULL && own->sum == e->sum;
    if (!sim_check(s->checks, s->id, right,
                   "partition %u: the record at offset %" PRId64 " is not the committed one",
                   s->log->partition, e->offset) ||
        sealed || own == NULL)
        return;
    if (s->committed != NULL && !sim_entry_is_marker(own))
        check_outcome(s, own, dropped);
    if (s->id == SIM_CHECK_P45)
        sim_check(s->checks, s->id, own->outcome != SIM_ENTRY_OPEN,
                  "partition %u: offset %" PRId64 " is tiered while its transaction is open",
                  s->log->partition, e->offset);
}

/* One leader's retention may remove records, and a later leader's upload bring older ones back. */
static void skip_to(struct scan *s, int64_t offset)
{
    if (offset <= s->next)
        return;
    sim_tier_check_gap(s->checks, s->id, s->log, s->next > s->log->gone ? s->next : s->log->gone,
                       offset < s->sealed_at ? offset : s->sealed_at);
    s->next = offset;
}

static void scan_batches(struct scan *s, struct kb_view bytes)
{
    int32_t aborted = s->committed != NULL ? s->committed->aborted_transactions_count : 0;
    bool *ended = kb_new_array(bool, (size_t)(aborted + 2));
    struct kw_batches it;
    struct kw_batch b;
    kw_batches_init(&it, bytes.data, bytes.size);
    while (kw_batches_next(&it, &b) == KW_BATCHES_ONE) {
        struct sim_entry entries[SIM_BATCH_RECORDS_MAX];
        int count = sim_entries_of(&b, entries);
        bool dropped = count > 0 && s->committed != NULL &&
                       sim_consumer_drops(s->committed, ended, &entries[count - 1]);
        for (int i = 0; i < count; i++) {
            if (entries[i].offset < s->next)
                continue;
            skip_to(s, entries[i].offset);
            check_entry(s, &entries[i], dropped);
            s->next++;
        }
        skip_to(s, kw_batch_last_offset(&b) + 1);
    }
    (void)kb_free(ended);
}

/* ---- consumers ---- */

int64_t sim_tier_check_fetch(struct sim_checks *checks, const struct sim_tier_range *range,
                             int64_t from, bool read_committed,
                             const struct kw_fetch_response_partition *rs, int64_t wall_ms)
{
    struct scan s = {.checks = checks,
                     .id = range->restored ? SIM_CHECK_P50 : SIM_CHECK_P49,
                     .log = range->log,
                     .next = from,
                     .sealed_at = range->restored ? range->end : INT64_MAX,
                     .committed = read_committed ? rs : NULL};
    if (rs->error_code == KW_NONE && rs->records.size > 0)
        scan_batches(&s, kw_bytes_view(rs->records));
    if (rs->error_code != KW_OFFSET_OUT_OF_RANGE)
        return s.next;
    int64_t start = range->restored ? range->start : sim_tier_gone(range->log, wall_ms);
    sim_check(checks, s.id, from < start,
              "partition %u: offset %" PRId64 " is out of range, and only those below %" PRId64
              " may be gone",
              range->log->partition, from, start);
    return from < start ? start : from;
}

void sim_tier_check_search(struct sim_checks *checks, struct sim_tier_log *log, int64_t timestamp,
                           int64_t found, int64_t known_end, int64_t wall_ms)
{
    const struct sim_ledger *l = &log->ledger;
    const struct sim_entry *e = sim_ledger_at(l, found);
    int64_t passed = found >= 0 ? found : known_end;
    size_t i = sim_ledger_from(l, sim_tier_gone(log, wall_ms));
    while (i < l->count && l->entries[i].offset < passed &&
           (l->entries[i].timestamp < timestamp || sim_entry_is_marker(&l->entries[i])))
        i++;
    int64_t first = i < l->count ? l->entries[i].offset : INT64_MAX;
    sim_check(checks, SIM_CHECK_P49,
              first >= passed && (found < 0 || (e != NULL && e->timestamp >= timestamp)),
              "partition %u: a search by timestamp finds offset %" PRId64 " instead of %" PRId64,
              log->partition, found, first);
}

/* ---- the bucket ---- */

/* A manifest if page is NULL. */
static bool load(const struct sim_bucket *bucket, const char *name, const struct tier_entry *page,
                 struct tier_manifest *ret)
{
    const struct sim_object *o = sim_bucket_find(bucket, name);
    *ret = (struct tier_manifest){0};
    return o != NULL && (page != NULL ? tier_page_parse(o->bytes, page, ret)
                                      : tier_manifest_parse(o->bytes, name, ret)) == 0;
}

void sim_tier_list(struct sim_checks *checks, enum sim_check_id id, const struct sim_bucket *bucket,
                   const char *manifest, struct tier_pins *names, struct tier_manifest *ret)
{
    bool ok = sim_check(checks, id, load(bucket, manifest, NULL, ret), "%s is missing or corrupt",
                        manifest);
    if (names != NULL)
        tier_pins_add(names, manifest);
    for (size_t i = 0; ok && i < ret->count;) {
        const struct tier_entry e = ret->entries[i];
        const struct sim_object *o = sim_bucket_find(bucket, e.name);
        struct tier_manifest page = {0};
        if (names != NULL)
            tier_pins_add(names, e.name);
        ok = sim_check(checks, id,
                       o != NULL && o->bytes.size == e.size_bytes &&
                           (!e.is_page || load(bucket, e.name, &e, &page)),
                       "%s is missing or corrupt", e.name) &&
             sim_check(checks, id,
                       e.start_offset < e.end_offset &&
                           (i == 0 || ret->entries[i - 1].end_offset == e.start_offset),
                       "%s does not begin where the object before it ends", e.name);
        if (ok && e.is_page)
            tier_manifest_expand(ret, i, &page);
        else
            i++;
        tier_manifest_release(&page);
    }
    if (ok)
        return;
    tier_manifest_release(ret);
    *ret = (struct tier_manifest){0};
}

void sim_tier_check_objects(struct sim_checks *checks, enum sim_check_id id,
                            const struct sim_bucket *bucket, struct sim_tier_log *log,
                            const struct tier_manifest *objects, int64_t above)
{
    for (size_t i = tier_manifest_find(objects, above); i < objects->count; i++) {
        const struct tier_entry *e = &objects->entries[i];
        struct scan s = {.checks = checks,
                         .id = id,
                         .log = log,
                         .next = e->start_offset,
                         .sealed_at = INT64_MAX};
        scan_batches(&s, kb_view_of(sim_bucket_find(bucket, e->name)->bytes.data, e->data_bytes));
        skip_to(&s, e->end_offset);
        sim_check(checks, id, s.next == e->end_offset && e->end_offset <= log->ledger.end,
                  "partition %u: %s is listed up to offset %" PRId64 " and reaches %" PRId64
                  "; the committed log ends at %" PRId64,
                  log->partition, e->name, e->end_offset, s.next, log->ledger.end);
    }
}
