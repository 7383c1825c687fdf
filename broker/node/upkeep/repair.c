/* Tracks the replicas that have corrupt ranges: has their logs searched, schedules the attempts to
 * repair them, and tells the operator what is left (rules 2.14 to 2.16). */
#include "broker/node/upkeep/repair_private.h"

#include <stdio.h>

#include "broker/node/base/notices.h"
#include "broker/node/partition/log_start.h"
#include "coordinator/metadata/copy.h"
#include "proto/base/mutant.h"
#include "replication/log/format/scan.h"
#include "proto/kafka/names.h"

enum {
    PATIENCE_MS = 30000,    /* for a replica that does not respond (2.16) */
    RECHECK_MIN_MS = 10000, /* the time between two rechecks then doubles */
    SCRUB_VALID_MS = 60000,
    NOTICE_KEY_BYTES = 300,
};

static const struct node_retry_policy search_policy = {.pause_ms = 1000};
static const struct node_retry_policy attempt_policy = {
    .pause_ms = 250, .pause_ms_max = 5000, .elapsed_divisor = 4};
static const struct node_retry_policy recheck_policy = {.pause_ms_max = UINT32_MAX,
                                                        .elapsed_divisor = 1};

static struct node_repair *repair_of(struct node_partition *p)
{
    struct upkeep_replica *u = node_partition_upkeep(p);
    struct node *n = node_partition_node(p);
    if (u->repair == NULL) {
        u->repair = kb_new(struct node_repair);
        *u->repair = (struct node_repair){.node = n, .partition = p, .forced_source = -1};
        TAILQ_INSERT_TAIL(&n->upkeep->repairs->replicas, u->repair, entries);
    }
    return u->repair;
}

static bool is_empty(struct node_offset_span s)
{
    return s.from == s.to;
}

/* ---- what the operator sees ---- */

static void notice_key(const struct node_partition *p, char ret[NOTICE_KEY_BYTES])
{
    (void)snprintf(ret, NOTICE_KEY_BYTES, "corrupt:%s", node_partition_name(p));
}

static char *remedy(const struct node_repair *r)
{
    const char *topic = node_partition_topic(r->partition);
    int32_t index = node_partition_index(r->partition);
    const struct meta_partition *m = node_partition_metadata(r->partition);
    if (r->obstacle == NODE_REPAIR_NO_COPY && m != NULL && meta_topic_is_copying(m->topic) &&
        !meta_topic_is_from_backup(m->topic))
        return kb_asprintf(
            "No other replica has these records, so the leader asks the mirror's source%s%s. If "
            "this lasts and the source has all that you need, run: %s",
            r->refetch_error != NULL ? ", without success: " : "",
            r->refetch_error != NULL ? r->refetch_error : "",
            KW_COMMAND("kvorum mirror recopy %s %s", m->topic->mirrored->mirror_name, topic));
    switch (r->obstacle) {
    case NODE_REPAIR_NONE:
        break;
    case NODE_REPAIR_NO_COPY:
        return kb_asprintf(
            "No other replica has these records, so consumers stop there. If a backup or a stray "
            "log has them, restore it under another name first. To give them up, run: %s",
            KW_COMMAND("kvorum log repair %s:%d --accept-loss", topic, index));
    case NODE_REPAIR_UNREACHABLE:
        return kb_asprintf("A replica that may have these records does not respond. Start its "
                           "broker, and the repair continues. To see all replicas, run: %s",
                           KW_COMMAND("kvorum log repair %s:%d --dry-run", topic, index));
    case NODE_REPAIR_INCOMPATIBLE:
        return kb_asprintf("The other copies were compacted differently, so the broker waits for "
                           "an intact in-sync replica to copy the whole log from. If there is "
                           "none, accept that deleted keys may return, and run: %s",
                           KW_COMMAND("kvorum log repair %s:%d --from NODE", topic, index));
    case NODE_REPAIR_NOT_WRITTEN:
        return kb_strdup("Another replica has these records, but the segment cannot be rewritten. "
                         "Free as much disk space as that file takes.");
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
    if (r->ranges == 0 || !log_range_next(log_of(p), 0, &first)) {
        (void)node_notice_clear(r->node, key);
        return;
    }
    if (r->ranges > 1)
        (void)snprintf(more, sizeof(more), ", the first of %llu ranges",
                       (unsigned long long)r->ranges);
    char *file = log_segment_path(log_dir_path(log_of(p)), first.segment_base, ".log");
    char *text = remedy(r);
    (void)node_notice_set(
        r->node, key, NODE_NOTICE_PROBLEM, "%s is corrupt at offsets %lld to %lld in %s%s. %s",
        node_partition_name(p), (long long)first.from, (long long)first.to - 1, file, more, text);
    (void)kb_free(text);
    (void)kb_free(file);
}

static void log_ranges(const struct node_partition *p)
{
    struct log_range first;
    if (!log_range_next(log_of(p), 0, &first))
        return;
    char *file = log_segment_path(log_dir_path(log_of(p)), first.segment_base, ".log");
    kb_log_error("partition", "event=damaged tp=%s from=%lld to=%lld file=%s",
                 node_partition_name(p), (long long)first.from, (long long)first.to, file);
    (void)kb_free(file);
}

static void log_obstacle(const struct node_repair *r)
{
    static const char *const names[] = {
        [NODE_REPAIR_NO_COPY] = "no_copy",
        [NODE_REPAIR_UNREACHABLE] = "unreachable",
        [NODE_REPAIR_INCOMPATIBLE] = "incompatible",
        [NODE_REPAIR_NOT_WRITTEN] = "not_written",
    };
    const struct node_partition *p = r->partition;
    struct log_range first;
    if (!log_range_next(log_of(p), 0, &first))
        return;
    kb_log_error("repair", "event=%s tp=%s from=%lld to=%lld reason=%s action=\"kvorum health\"",
                 r->obstacle == NODE_REPAIR_NO_COPY ? "damaged_only_copy" : "repair_delayed",
                 node_partition_name(p), (long long)first.from, (long long)first.to,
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
    while (node_partition_in_service(p) && log_range_next(log_of(p), range.to, &range)) {
        ranges++;
        offsets += (uint64_t)(range.to - range.from);
    }
    if (ranges == r->ranges && offsets == r->offsets)
        return false;
    if (offsets > r->offsets)
        log_ranges(p);
    if (r->ranges == 0) {
        node_retry_reset(r->node, &r->recheck);
        (void)node_retry_pause(r->node, &r->recheck, &recheck_policy);
    }
    r->ranges = ranges;
    r->offsets = offsets;
    return true;
}

static void start_over(struct node_repair *r)
{
    r->obstacle = NODE_REPAIR_NONE;
    node_retry_reset(r->node, &r->retry);
    r->outdated = true;
    update_notice(r);
}

void node_repair_changed(struct node_partition *p)
{
    if (node_partition_upkeep(p)->repair == NULL &&
        (!node_partition_in_service(p) || !log_has_ranges(log_of(p))))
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
    r->searching = (struct node_offset_span){0};
    (void)node_retry_pause(r->node, &r->search, &search_policy);
    if (!node_partition_in_service(p) || result == -KB_ECLOSED)
        return;
    if (result == 0 && is_whole_log(span))
        r->scrubbed_ms = node_now(r->node);
    if (result == 0 && count_ranges(r)) {
        node_retry_reset(r->node, &r->search);
        start_over(r);
    } else if (result == -KB_EAGAIN || result == -KB_ENOSPC || result == -KB_ELIMIT ||
               result == -KB_ENOMEM) {
        add_suspect(r, span);
    } else if (result < 0 && !is_whole_log(span) && r->ranges == 0) {
        node_upkeep_unreadable(p, span.from);
    }
}

static void search_if_due(struct node_repair *r)
{
    if (is_empty(r->suspect) || !is_empty(r->searching) || !node_retry_is_due(r->node, &r->search))
        return;
    r->searching = r->suspect;
    r->suspect = (struct node_offset_span){0};
    log_ranges_find(log_of(r->partition), r->searching.from, r->searching.to, 0, on_searched, r);
}

void node_repair_suspect(struct node_partition *p, int64_t offset)
{
    if (!node_repair_is_stable(p) || node_partition_is_damaged(p))
        return;
    struct node_repair *r = repair_of(p);
    if (log_range_at(log_of(p), offset, NULL) ||
        (r->searching.from <= offset && offset < r->searching.to))
        return;
    add_suspect(r, (struct node_offset_span){offset, offset + 1});
    search_if_due(r);
}

bool node_repair_scrub(struct node_partition *p)
{
    if (log_has_ranges(log_of(p)) || node_partition_is_damaged(p))
        return false;
    struct node_repair *r = repair_of(p);
    if (r->scrubbed_ms != 0 && node_now(r->node) < r->scrubbed_ms + SCRUB_VALID_MS)
        return is_empty(r->suspect) && is_empty(r->searching);
    if (!is_whole_log(r->searching))
        add_suspect(r, (struct node_offset_span){0, INT64_MAX});
    return false;
}

/* A disk that failed all reads for a while may work again. */
static void recheck_if_due(struct node_repair *r)
{
    struct log_range first;
    if (!node_retry_has_lasted(r->node, &r->recheck, RECHECK_MIN_MS) ||
        !node_retry_is_due(r->node, &r->recheck) ||
        !log_range_next(log_of(r->partition), 0, &first))
        return;
    (void)node_retry_pause(r->node, &r->recheck, &recheck_policy);
    add_suspect(r, (struct node_offset_span){first.from, first.to});
}

/* ---- attempts ---- */

/* Rule 2.8: the replica leaves the ISR and ELR, keeps its log as a stray log, and copies it all. */
static void copy_whole_log(struct node_partition *p)
{
    struct log_range first;
    if (log_range_next(log_of(p), 0, &first))
        node_partition_damaged(p, log_generation(log_of(p)), first.from);
}

/* Another replica can serve the range, or nothing more commits because followers cannot cross it.
 */
static bool another_should_lead(const struct node_repair *r)
{
    const struct node_partition *p = r->partition;
    struct log_range range;
    return node_partition_role(p) == REP_LEADER &&
           (r->obstacle == NODE_REPAIR_NOT_WRITTEN ||
            log_range_next(log_of(p), node_partition_high_watermark(p), &range));
}

/* Rule 8.10. Returns whether the range is gone. */
static bool resolve_front(struct node_repair *r, struct node_repair_outcome outcome)
{
    struct node_partition *p = r->partition;
    struct log_range range;
    if (!log_front_in_doubt(log_of(p), &range))
        return false;
    bool nowhere = (outcome.obstacle == NODE_REPAIR_NO_COPY && !outcome.offered) ||
                   KB_MUTANT("removal-skipped-unasked");
    if (nowhere && range.from == log_start_offset(log_of(p)) && node_log_start_skip(p, range.to)) {
        kb_log_warn("repair", "event=start_raised tp=%s from=%lld to=%lld reason=no_copy",
                    node_partition_name(p), (long long)range.from, (long long)range.to);
        (void)node_notice_set(
            r->node, "start-raised", NODE_NOTICE_WARNING,
            "%s lacks the offsets %lld to %lld, and no other replica could supply them. Either "
            "retention could not record their deletion, or another program has removed files. The "
            "event start_raised names all such partitions. A restart clears this warning.",
            node_partition_name(p), (long long)range.from, (long long)range.to - 1);
        return true;
    }
    /* As a follower it learns the start offset. The next leader may be no better, so only once. */
    if (!r->handed_over && node_partition_role(p) == REP_LEADER &&
        node_partition_other_copies(p) > 0) {
        r->handed_over = true;
        node_hand_over(p);
    }
    return false;
}

void node_repair_attempt_ended(struct node_repair *r, struct node_repair_outcome outcome)
{
    struct node_partition *p = r->partition;
    if (r->ranges == 0 || r->outdated)
        return;
    (void)node_retry_pause(r->node, &r->retry, &attempt_policy);
    if (outcome.obstacle == NODE_REPAIR_NONE || resolve_front(r, outcome))
        return;
    if (outcome.obstacle != r->obstacle) {
        r->obstacle = outcome.obstacle;
        log_obstacle(r);
    }
    update_notice(r);
    if (node_partition_other_copies(p) == 0)
        return;
    if ((outcome.obstacle == NODE_REPAIR_INCOMPATIBLE && outcome.intact_copy) ||
        KB_MUTANT("repair-discards-without-copy"))
        copy_whole_log(p);
    else if (another_should_lead(r))
        node_hand_over(p);
}

/* Before the broker has registered, its image does not show the replicas or the level. */
static bool may_attempt(const struct node_repair *r)
{
    const struct node_partition *p = r->partition;
    return r->ranges > 0 && node_retry_is_due(r->node, &r->retry) && r->node->broker_epoch != 0 &&
           node_partition_status(p).assigned && !node_partition_is_damaged(p) &&
           !KB_MUTANT("repair-never-starts");
}

static bool is_idle(const struct node_repair *r)
{
    return r->ranges == 0 && is_empty(r->suspect) && is_empty(r->searching) &&
           node_retry_is_due(r->node, &r->search) &&
           (r->scrubbed_ms == 0 || node_now(r->node) >= r->scrubbed_ms + SCRUB_VALID_MS) &&
           r->attempt == NULL;
}

static void repair_free(struct node_repair *r)
{
    char key[NOTICE_KEY_BYTES];
    notice_key(r->partition, key);
    (void)node_notice_clear(r->node, key);
    (void)node_task_free(r->attempt);
    node_partition_upkeep(r->partition)->repair = NULL;
    TAILQ_REMOVE(&r->node->upkeep->repairs->replicas, r, entries);
    (void)kb_free(r->refetch_error);
    (void)kb_free(r);
}

static void repair_if_due(struct node_task *t)
{
    struct node_repairs *all = (struct node_repairs *)t;
    struct node_repair *r = NULL;
    struct node_repair *next = NULL;
    struct node_repair *due = NULL;
    bool busy = false;
    TAILQ_FOREACH_SAFE(r, &all->replicas, entries, next)
    {
        busy |= r->attempt != NULL;
        if (count_ranges(r))
            start_over(r);
        if (is_idle(r)) {
            repair_free(r);
        } else if (node_repair_is_stable(r->partition)) {
            recheck_if_due(r);
            search_if_due(r);
            due = due == NULL && may_attempt(r) ? r : due;
        }
    }
    if (due == NULL || busy)
        return;
    due->outdated = false;
    TAILQ_REMOVE(&all->replicas, due, entries);
    TAILQ_INSERT_TAIL(&all->replicas, due, entries);
    node_repair_attempt_start(due);
}

void node_repairs_start(struct node_upkeep *u)
{
    u->repairs = kb_new(struct node_repairs);
    TAILQ_INIT(&u->repairs->replicas);
    node_task_start(&u->repairs->task, &u->task, NULL);
    node_task_poll(&u->repairs->task, repair_if_due);
}

/* ---- what clients see ---- */

enum node_repair_obstacle node_repair_obstacle(const struct node_partition *p)
{
    const struct node_repair *r = node_partition_upkeep(p)->repair;
    return r != NULL ? r->obstacle : NODE_REPAIR_NONE;
}

bool node_repair_is_hopeless(const struct node_partition *p)
{
    const struct node_repair *r = node_partition_upkeep(p)->repair;
    if (r == NULL || r->obstacle == NODE_REPAIR_NONE)
        return false;
    return r->obstacle == NODE_REPAIR_NO_COPY ||
           node_retry_has_lasted(r->node, &r->recheck, PATIENCE_MS);
}

struct node_repair_stats node_repair_stats(const struct node *n)
{
    const struct node_repairs *all = n->upkeep->repairs;
    struct node_repair_stats stats = {.repairs = all->repairs,
                                      .repaired_bytes = all->repaired_bytes};
    const struct node_repair *r = NULL;
    node_scrub_progress(n, &stats.scrub_bytes, &stats.scrub_percent);
    TAILQ_FOREACH(r, &all->replicas, entries)
    {
        stats.corrupt_ranges += r->ranges;
        stats.corrupt_offsets += r->offsets;
    }
    return stats;
}

void node_repair_forget(struct node_partition *p)
{
    node_repair_cancel_reads(p);
    if (node_partition_upkeep(p)->repair != NULL)
        repair_free(node_partition_upkeep(p)->repair);
}
