/* Tracks the replicas that have corrupt ranges: has their logs searched, schedules the attempts to
 * repair them, and tells the operator what is left (rules 2.14 to 2.16). */
#include "broker/node/partition/repair_private.h"

#include <stdio.h>

#include "broker/node/base/notices.h"
#include "broker/node/partition/repair_command.h"
#include "proto/base/mutant.h"
#include "replication/log/format/scan.h"

enum {
    SEARCH_PAUSE_MS = 1000, /* after a search that failed or found nothing */
    RETRY_MIN_MS = 250,
    RETRY_MAX_MS = 5000,
    PATIENCE_MS = 30000,    /* for a replica that does not respond (2.16) */
    RECHECK_MIN_MS = 10000, /* the time between two rechecks then doubles */
    SCRUB_VALID_MS = 60000,
    NOTICE_KEY_BYTES = 300,
};

struct node_repairs *node_repairs_of(struct node *n)
{
    if (n->replicas->repairs == NULL) {
        n->replicas->repairs = kb_new(struct node_repairs);
        TAILQ_INIT(&n->replicas->repairs->replicas);
    }
    return n->replicas->repairs;
}

static struct node_repair *repair_find(const struct node_partition *p)
{
    struct node_repairs *all = p->node->replicas->repairs;
    struct node_repair *r = all != NULL ? TAILQ_FIRST(&all->replicas) : NULL;
    while (r != NULL && r->partition != p)
        r = TAILQ_NEXT(r, entries);
    return r;
}

static struct node_repair *repair_of(struct node_partition *p)
{
    struct node_repair *r = repair_find(p);
    if (r != NULL)
        return r;
    struct node_repairs *all = node_repairs_of(p->node);
    r = kb_new(struct node_repair);
    r->partition = p;
    r->forced_source = -1;
    TAILQ_INSERT_TAIL(&all->replicas, r, entries);
    return r;
}

static bool is_empty(struct node_offset_span s)
{
    return s.from == s.to;
}

/* ---- what the operator sees ---- */

static void notice_key(const struct node_partition *p, char ret[NOTICE_KEY_BYTES])
{
    (void)snprintf(ret, NOTICE_KEY_BYTES, "corrupt:%s-%d", p->topic, p->index);
}

static char *remedy(const struct node_repair *r)
{
    const char *topic = r->partition->topic;
    int32_t index = r->partition->index;
    switch (r->obstacle) {
    case NODE_REPAIR_NONE:
        break;
    case NODE_REPAIR_NO_COPY:
        return kb_asprintf("No other replica has these records, so consumers stop there. If a "
                           "backup or a stray log has them, restore it under another name first. "
                           "To give them up, run: kvorum log repair %s:%d --accept-loss",
                           topic, index);
    case NODE_REPAIR_UNREACHABLE:
        return kb_asprintf("A replica that may have these records does not respond. Start its "
                           "broker, and the repair continues. To see all replicas, run: kvorum log "
                           "repair %s:%d --dry-run",
                           topic, index);
    case NODE_REPAIR_INCOMPATIBLE:
        return kb_asprintf("The other copies were compacted differently, so the broker waits for "
                           "an intact in-sync replica to copy the whole log from. If there is "
                           "none, accept that deleted keys may return, and run: kvorum log repair "
                           "%s:%d --from NODE",
                           topic, index);
    case NODE_REPAIR_NOT_WRITTEN:
        return kb_strdup("Another replica has these records, but the segment cannot be rewritten. "
                         "Free as much disk space as that file takes.");
    case NODE_REPAIR_NEEDS_LEVEL:
        return kb_strdup("No other replica is in sync, and repairing from one that is not needs "
                         "kvorum.version 6. Start the other brokers, or run: kvorum feature "
                         "upgrade");
    }
    return kb_strdup("The broker is fetching these records from another replica.");
}

static void update_notice(const struct node_repair *r)
{
    const struct node_partition *p = r->partition;
    char key[NOTICE_KEY_BYTES];
    char more[48] = "";
    struct log_range first;
    notice_key(p, key);
    if (r->ranges == 0 || !log_range_next(p->log, 0, &first)) {
        (void)node_notice_clear(p->node, key);
        return;
    }
    if (r->ranges > 1)
        (void)snprintf(more, sizeof(more), ", the first of %llu ranges",
                       (unsigned long long)r->ranges);
    char *file = log_segment_path(log_dir_path(p->log), first.segment_base, ".log");
    char *text = remedy(r);
    (void)node_notice_set(
        p->node, key, NODE_NOTICE_PROBLEM, "%s-%d is corrupt at offsets %lld to %lld in %s%s. %s",
        p->topic, p->index, (long long)first.from, (long long)first.to - 1, file, more, text);
    (void)kb_free(text);
    (void)kb_free(file);
}

static void log_ranges(const struct node_partition *p)
{
    struct log_range first;
    if (!log_range_next(p->log, 0, &first))
        return;
    char *file = log_segment_path(log_dir_path(p->log), first.segment_base, ".log");
    kb_log_error("partition", "event=damaged tp=%s-%d from=%lld to=%lld file=%s", p->topic,
                 p->index, (long long)first.from, (long long)first.to, file);
    (void)kb_free(file);
}

static void log_obstacle(const struct node_repair *r)
{
    static const char *const names[] = {
        [NODE_REPAIR_NO_COPY] = "no_copy",           [NODE_REPAIR_UNREACHABLE] = "unreachable",
        [NODE_REPAIR_INCOMPATIBLE] = "incompatible", [NODE_REPAIR_NOT_WRITTEN] = "not_written",
        [NODE_REPAIR_NEEDS_LEVEL] = "needs_level",
    };
    const struct node_partition *p = r->partition;
    struct log_range first;
    if (!log_range_next(p->log, 0, &first))
        return;
    kb_log_error("repair", "event=%s tp=%s-%d from=%lld to=%lld reason=%s action=\"kvorum health\"",
                 r->obstacle == NODE_REPAIR_NO_COPY ? "damaged_only_copy" : "repair_delayed",
                 p->topic, p->index, (long long)first.from, (long long)first.to,
                 names[r->obstacle]);
}

/* ---- the ranges ---- */

/* Truncation and retention also remove ranges. Returns whether anything changed. */
static bool count_ranges(struct node_repair *r)
{
    const struct node_partition *p = r->partition;
    struct log_range range = {0};
    uint64_t ranges = 0;
    uint64_t offsets = 0;
    while (node_repair_is_open(p) && log_range_next(p->log, range.to, &range)) {
        ranges++;
        offsets += (uint64_t)(range.to - range.from);
    }
    if (ranges == r->ranges && offsets == r->offsets)
        return false;
    if (offsets > r->offsets)
        log_ranges(p);
    if (r->ranges == 0) {
        r->found_ms = node_now(p->node);
        r->recheck_ms = r->found_ms + RECHECK_MIN_MS;
    }
    r->ranges = ranges;
    r->offsets = offsets;
    return true;
}

static void start_over(struct node_repair *r)
{
    r->obstacle = NODE_REPAIR_NONE;
    r->attempt_ms = 0;
    r->outdated = true;
    update_notice(r);
}

void node_repair_changed(struct node_partition *p)
{
    if (repair_find(p) == NULL && (!node_repair_is_open(p) || !log_has_ranges(p->log)))
        return;
    struct node_repair *r = repair_of(p);
    (void)count_ranges(r);
    start_over(r);
}

void node_repair_force(struct node_partition *p, int32_t node_id)
{
    repair_of(p)->forced_source = node_id;
    node_repair_changed(p);
}

/* ---- searching a log for ranges ---- */

static void add_suspect(struct node_repair *r, struct node_offset_span s)
{
    if (!is_empty(r->suspect)) {
        s.from = s.from < r->suspect.from ? s.from : r->suspect.from;
        s.to = s.to > r->suspect.to ? s.to : r->suspect.to;
    }
    r->suspect = s;
}

static bool is_whole_log(struct node_offset_span s)
{
    return s.from == 0 && s.to == INT64_MAX;
}

static void on_searched(struct log *log, void *user, int result)
{
    struct node_repair *r = user;
    struct node_partition *p = r->partition;
    struct node_offset_span span = r->searching;
    (void)log;
    r->searching = (struct node_offset_span){0};
    r->search_after_ms = node_now(p->node) + SEARCH_PAUSE_MS;
    if (!node_repair_is_open(p) || result == -KB_ECLOSED)
        return;
    if (result == 0 && is_whole_log(span))
        r->scrubbed_ms = node_now(p->node);
    if (result == 0 && count_ranges(r)) {
        r->search_after_ms = 0;
        start_over(r);
    } else if (result == -KB_EAGAIN || result == -KB_ENOSPC || result == -KB_ELIMIT ||
               result == -KB_ENOMEM) {
        add_suspect(r, span);
    } else if (result < 0 && !is_whole_log(span) && r->ranges == 0) {
        node_scrub_unreadable(p, span.from);
    }
}

static void search_if_due(struct node_repair *r, uint64_t now_ms)
{
    if (is_empty(r->suspect) || !is_empty(r->searching) || now_ms < r->search_after_ms)
        return;
    r->searching = r->suspect;
    r->suspect = (struct node_offset_span){0};
    log_ranges_find(r->partition->log, r->searching.from, r->searching.to, 0, on_searched, r);
}

void node_repair_suspect(struct node_partition *p, int64_t offset)
{
    if (!node_repair_is_stable(p) || rep_log_state(p->rep) == REP_LOG_DAMAGED)
        return;
    struct node_repair *r = repair_of(p);
    if (log_range_at(p->log, offset, NULL) ||
        (r->searching.from <= offset && offset < r->searching.to))
        return;
    add_suspect(r, (struct node_offset_span){offset, offset + 1});
    search_if_due(r, node_now(p->node));
}

bool node_repair_scrub(struct node_partition *p)
{
    if (log_has_ranges(p->log) || rep_log_state(p->rep) == REP_LOG_DAMAGED)
        return false;
    struct node_repair *r = repair_of(p);
    if (r->scrubbed_ms != 0 && node_now(p->node) < r->scrubbed_ms + SCRUB_VALID_MS)
        return is_empty(r->suspect) && is_empty(r->searching);
    if (!is_whole_log(r->searching))
        add_suspect(r, (struct node_offset_span){0, INT64_MAX});
    return false;
}

/* A disk that failed all reads for a while may work again. */
static void recheck_if_due(struct node_repair *r, uint64_t now_ms)
{
    struct log_range first;
    if (now_ms < r->recheck_ms || !log_range_next(r->partition->log, 0, &first))
        return;
    r->recheck_ms = now_ms + (now_ms - r->found_ms);
    add_suspect(r, (struct node_offset_span){first.from, first.to});
}

/* ---- attempts ---- */

/* Rule 2.8: the replica leaves the ISR and ELR, keeps its log as a stray log, and copies it all. */
static void copy_whole_log(struct node_partition *p)
{
    struct log_range first;
    if (log_range_next(p->log, 0, &first))
        node_partition_damaged(p, log_generation(p->log), first.from);
}

/* Another replica can serve the range, or nothing more commits because followers cannot cross it.
 */
static bool another_should_lead(const struct node_repair *r)
{
    const struct node_partition *p = r->partition;
    struct log_range range;
    return rep_is_leader(p->rep) && (r->obstacle == NODE_REPAIR_NOT_WRITTEN ||
                                     log_range_next(p->log, rep_hw(p->rep), &range));
}

void node_repair_attempt_ended(struct node_repair *r, struct node_repair_outcome outcome)
{
    struct node_partition *p = r->partition;
    uint64_t now_ms = node_now(p->node);
    uint64_t pause_ms = (now_ms - r->found_ms) / 4;
    pause_ms = pause_ms < RETRY_MIN_MS ? RETRY_MIN_MS : pause_ms;
    if (r->ranges == 0 || r->outdated)
        return;
    r->attempt_ms = now_ms + (pause_ms < RETRY_MAX_MS ? pause_ms : RETRY_MAX_MS);
    if (outcome.obstacle == NODE_REPAIR_NONE)
        return;
    if (outcome.obstacle != r->obstacle) {
        r->obstacle = outcome.obstacle;
        log_obstacle(r);
        update_notice(r);
    }
    if (node_partition_other_copies(p) == 0)
        return;
    if (outcome.obstacle == NODE_REPAIR_NEEDS_LEVEL ||
        (outcome.obstacle == NODE_REPAIR_INCOMPATIBLE && outcome.intact_copy) ||
        KB_MUTANT("repair-discards-without-copy"))
        copy_whole_log(p);
    else if (another_should_lead(r))
        node_hand_over(p);
}

/* Before the broker has registered, its image does not show the replicas or the level. */
static bool may_attempt(const struct node_repair *r, uint64_t now_ms)
{
    const struct node_partition *p = r->partition;
    return r->ranges > 0 && now_ms >= r->attempt_ms && p->node->broker_epoch != 0 && p->assigned &&
           rep_log_state(p->rep) != REP_LOG_DAMAGED && !KB_MUTANT("repair-never-starts");
}

static bool is_idle(const struct node_repair *r, uint64_t now_ms)
{
    return r->ranges == 0 && is_empty(r->suspect) && is_empty(r->searching) &&
           now_ms >= r->search_after_ms &&
           (r->scrubbed_ms == 0 || now_ms >= r->scrubbed_ms + SCRUB_VALID_MS) &&
           node_repair_attempt_target(r->partition->node->replicas->repairs->attempt) != r;
}

static void repair_free(struct node_repair *r)
{
    struct node *n = r->partition->node;
    char key[NOTICE_KEY_BYTES];
    notice_key(r->partition, key);
    (void)node_notice_clear(n, key);
    TAILQ_REMOVE(&n->replicas->repairs->replicas, r, entries);
    (void)kb_free(r);
}

void node_repair_tick(struct node *n, uint64_t now_ms)
{
    struct node_repairs *all = n->replicas->repairs;
    struct node_repair *r = NULL;
    struct node_repair *next = NULL;
    struct node_repair *due = NULL;
    if (all == NULL)
        return;
    if (all->attempt != NULL)
        node_repair_attempt_tick(all->attempt);
    TAILQ_FOREACH_SAFE(r, &all->replicas, entries, next)
    {
        if (count_ranges(r))
            start_over(r);
        if (is_idle(r, now_ms)) {
            repair_free(r);
        } else if (node_repair_is_stable(r->partition)) {
            recheck_if_due(r, now_ms);
            search_if_due(r, now_ms);
            due = due == NULL && may_attempt(r, now_ms) ? r : due;
        }
    }
    node_repair_commands_tick(n);
    if (due == NULL || all->attempt != NULL)
        return;
    due->outdated = false;
    TAILQ_REMOVE(&all->replicas, due, entries);
    TAILQ_INSERT_TAIL(&all->replicas, due, entries);
    node_repair_attempt_start(due);
}

/* ---- what clients see ---- */

enum node_repair_obstacle node_repair_obstacle(const struct node_partition *p)
{
    const struct node_repair *r = repair_find(p);
    return r != NULL ? r->obstacle : NODE_REPAIR_NONE;
}

static bool is_hopeless(const struct node_partition *p)
{
    const struct node_repair *r = repair_find(p);
    if (r == NULL || r->obstacle == NODE_REPAIR_NONE)
        return false;
    return r->obstacle == NODE_REPAIR_NO_COPY || node_now(p->node) >= r->found_ms + PATIENCE_MS;
}

enum kw_error node_repair_read_error(const struct node_partition *p, int64_t offset)
{
    bool lasting = node_repair_is_open(p) && rep_is_leader(p->rep) &&
                   log_range_at(p->log, offset, NULL) && is_hopeless(p);
    return lasting ? KW_CORRUPT_MESSAGE : KW_KAFKA_STORAGE_ERROR;
}

bool node_repair_awaits_producers(const struct node_partition *p)
{
    return log_producers_are_incomplete(p->log) && !is_hopeless(p) &&
           !KB_MUTANT("lead-with-incomplete-producers");
}

struct node_repair_stats node_repair_stats(const struct node *n)
{
    const struct node_repairs *all = n->replicas->repairs;
    struct node_repair_stats stats = {0};
    const struct node_repair *r = NULL;
    node_scrub_progress(n, &stats.scrub_bytes, &stats.scrub_percent);
    if (all == NULL)
        return stats;
    stats.repairs = all->repairs;
    stats.repaired_bytes = all->repaired_bytes;
    TAILQ_FOREACH(r, &all->replicas, entries)
    {
        stats.corrupt_ranges += r->ranges;
        stats.corrupt_offsets += r->offsets;
    }
    return stats;
}

void node_repair_forget(struct node_partition *p)
{
    struct node_repairs *all = p->node->replicas->repairs;
    struct node_repair *r = repair_find(p);
    if (all == NULL)
        return;
    node_repair_cancel_reads(p);
    if (r == NULL)
        return;
    if (node_repair_attempt_target(all->attempt) == r)
        node_repair_attempt_free(all->attempt);
    repair_free(r);
}

void node_repair_free(struct node *n)
{
    KB_ASSERT(n->replicas->repairs == NULL || TAILQ_EMPTY(&n->replicas->repairs->replicas));
    node_repair_commands_free(n);
    n->replicas->repairs = kb_free(n->replicas->repairs);
}
