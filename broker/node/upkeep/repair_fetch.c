/* One attempt to repair a replica: each other replica in turn is asked for each corrupt range, and
 * what fits the local log is installed (rules 2.14, 2.15). A mirror's source comes last. */
#include "broker/node/upkeep/repair_private.h"

#include "broker/node/task/calls.h"
#include "proto/base/mutant.h"
#include "replication/log/spool.h"

enum {
    MIRROR_SOURCE = -1, /* in place of a node id */
    RESPONSE_TIMEOUT_MS = 3000,
    LARGE_BYTES = 2 << 20,
    MEMORY_BYTES = 16 << 20, /* more goes to the spool, because each install rewrites a segment */
};

struct node_repair_attempt {
    struct node_task task;
    struct node_repair *repair;
    struct node_partition *partition;
    const struct log *log; /* only compared: it and its generation must stay the same */
    uint32_t generation;
    int32_t sources[REP_REPLICAS_MAX + 1];
    struct node_task *refetch;    /* from the mirror's source, or NULL */
    size_t sources_count, source; /* the current one, as an index */
    int32_t forced_source;
    bool source_intact;           /* an ISR member with a verified log, by its last response */
    bool scrub;                   /* the last attempt found only incompatible copies */
    struct node_offset_span part; /* of a range: what the source has not been asked for before */
    int64_t next;                 /* the batches are all that the source has in [part.from, next) */
    struct kb_buf batches;        /* charged to the data budget */
    size_t spooled_bytes;         /* the log's spool has these, which come before the batches */
    bool has_more; /* the source is asked again when the spool has taken the batches */
    bool handed_over;
    size_t installed_bytes; /* of the install in progress */
    struct node_repair_outcome outcome;
};

static void send_request(struct node_repair_attempt *a);
static void request_from(struct node_repair_attempt *a, int64_t offset);
static bool refetch(struct node_repair_attempt *a);

static void drop_batches(struct node_repair_attempt *a)
{
    kb_budget_give(&a->task.node->data_budget, a->batches.size);
    kb_buf_release(&a->batches);
}

/* The block takes over their charge. */
static struct kb_block *take_batches(struct node_repair_attempt *a)
{
    struct kb_block *block = kb_block_copy(a->batches.data, a->batches.size);
    drop_batches(a);
    block->budget = &a->task.node->data_budget;
    kb_budget_charge(block->budget, block->capacity);
    return block;
}

static void drop_spool(struct node_repair_attempt *a)
{
    if (a->spooled_bytes > 0 && node_partition_is_open(a->partition))
        log_spool_drop(log_of(a->partition));
    a->spooled_bytes = 0;
}

static void release(struct node_task *t)
{
    struct node_repair_attempt *a = (struct node_repair_attempt *)t;
    drop_batches(a);
    a->repair->attempt = NULL;
}

static void finish(struct node_repair_attempt *a, struct node_repair_outcome outcome)
{
    struct node_repair *r = a->repair;
    drop_spool(a);
    (void)node_task_free(a);
    node_repair_attempt_ended(r, outcome);
}

/* Ends the attempt if its log was truncated, replaced or closed. */
static bool is_interrupted(struct node_repair_attempt *a)
{
    const struct node_partition *p = a->partition;
    if (node_repair_is_stable(p) && log_of(p) == a->log &&
        log_generation(log_of(p)) == a->generation && !node_partition_is_damaged(p))
        return false;
    finish(a, (struct node_repair_outcome){.obstacle = NODE_REPAIR_NONE});
    return true;
}

static void note(struct node_repair_attempt *a, enum node_repair_obstacle obstacle)
{
    if (obstacle > a->outcome.obstacle)
        a->outcome.obstacle = obstacle;
}

static void skip_source(struct node_repair_attempt *a)
{
    note(a, NODE_REPAIR_UNREACHABLE);
    request_from(a, INT64_MAX);
}

static bool source_is_in_sync(const struct node_repair_attempt *a)
{
    const struct meta_partition *m = node_partition_metadata(a->partition);
    return m != NULL && meta_partition_in_isr(m, a->sources[a->source]);
}

/* ---- installing ---- */

static void on_installed(struct log *log, void *user, int result)
{
    struct node_repair_attempt *a = user;
    struct node_partition *p = a->partition;
    if (result == 0) {
        a->task.node->upkeep->repairs->repairs++;
        a->task.node->upkeep->repairs->repaired_bytes += a->installed_bytes;
        kb_log_info("repair", "event=repaired tp=%s from=%lld to=%lld source=%d bytes=%zu",
                    node_partition_name(p), (long long)a->part.from, (long long)a->next,
                    a->sources[a->source], a->installed_bytes);
    }
    if (is_interrupted(a))
        return;
    if (result == 0) {
        node_repair_changed(p);
        request_from(a, a->next);
    } else if (result == -KB_EAGAIN) {
        finish(a, (struct node_repair_outcome){.obstacle = NODE_REPAIR_NONE});
    } else if (result == -KB_ECORRUPT || result == -KB_ETOOBIG) {
        if (a->sources[a->source] != MIRROR_SOURCE) {
            note(a, NODE_REPAIR_INCOMPATIBLE);
            a->outcome.intact_copy |= a->source_intact;
        }
        request_from(a, a->part.to);
    } else {
        finish(a, (struct node_repair_outcome){.obstacle = NODE_REPAIR_NOT_WRITTEN});
    }
}

/* The argument is the partition, so that freeing it cancels this callback. */
static void on_cleaner_lowered(void *arg, int result)
{
    struct node_partition *p = arg;
    struct node_repair_attempt *a = node_partition_upkeep(p)->repair->attempt;
    KB_ASSERT(a != NULL);
    if (is_interrupted(a))
        return;
    if (result < 0) {
        finish(a, (struct node_repair_outcome){.obstacle = NODE_REPAIR_NOT_WRITTEN});
        return;
    }
    a->installed_bytes = a->spooled_bytes + a->batches.size;
    if (a->spooled_bytes > 0) {
        KB_ASSERT(a->batches.size == 0);
        log_spool_install(log_of(p), a->part.from, a->next, a->spooled_bytes, on_installed, a);
        return;
    }
    struct kb_block *block = take_batches(a);
    log_range_install(log_of(p), a->part.from, a->next, block, 0, block->size, on_installed, a);
    (void)kb_block_unref(block);
}

/* The source may have compacted less. If its batches counted as clean, compaction would purge
 * tombstones and keep the values that those deleted. */
static void install(struct node_task *t)
{
    struct node_repair_attempt *a = (struct node_repair_attempt *)t;
    KB_ASSERT(a->part.from < a->next);
    KB_ASSERT(a->next <= a->part.to);
    if (is_interrupted(a))
        return;
    if (node_compaction_is_running(a->partition)) /* a compaction writes the same files */
        node_task_after(t, NODE_TICK_MS, install);
    else
        node_partition_lower_cleaner(a->partition, a->part.from, on_cleaner_lowered);
}

/* ---- collecting ---- */

static void collect(struct node_repair_attempt *a, bool has_more);

/* Consumers would wait here for a long repair. The request of a follower keeps the controller from
 * making it the preferred leader. A leader asks only once, because its successor may have ranges
 * too. */
static void let_another_lead(struct node_repair_attempt *a)
{
    bool leads = node_partition_role(a->partition) == REP_LEADER;
    if (!source_is_in_sync(a) || (leads && a->handed_over))
        return;
    a->handed_over |= leads;
    node_hand_over(a->partition);
}

static void on_spooled(struct log *log, void *user, int result)
{
    struct node_repair_attempt *a = user;
    enum node_repair_obstacle last = a->repair->obstacle;
    if (result < 0) {
        on_installed(log, a, result);
        return;
    }
    if (is_interrupted(a))
        return;
    /* There is a copy after all, so consumers must not be told to give up (2.16). */
    if (last == NODE_REPAIR_NO_COPY || last == NODE_REPAIR_UNREACHABLE)
        node_repair_changed(a->partition);
    collect(a, a->has_more);
}

static bool has_room(const struct node_repair_attempt *a)
{
    return a->batches.size < MEMORY_BYTES && !kb_budget_above(&a->task.node->data_budget, 2);
}

/* Asks the source for more, or else installs all that it has sent. */
static void collect(struct node_repair_attempt *a, bool has_more)
{
    if (a->spooled_bytes + a->batches.size > LARGE_BYTES)
        let_another_lead(a);
    if (a->batches.size > 0 && (has_more ? !has_room(a) : a->spooled_bytes > 0)) {
        struct kb_block *block = take_batches(a);
        log_spool_append(log_of(a->partition), a->spooled_bytes, block, on_spooled, a);
        a->spooled_bytes += block->size;
        a->has_more = has_more;
        (void)kb_block_unref(block);
    } else if (!has_more) {
        install(&a->task);
    } else if (a->sources[a->source] != MIRROR_SOURCE) {
        send_request(a);
    } else if (!refetch(a)) {
        collect(a, false);
    }
}

/* ---- responses ---- */

/* Rule 2.15. The source may lack a tombstone or marker for records that this log has before the
 * range, or it may have records whose tombstone or marker this log has purged. */
static bool purge_forbids(const struct node_repair_attempt *a, const Kvorum__ReadRangeResponse *rs)
{
    if (a->sources[a->source] == a->forced_source || KB_MUTANT("repair-ignores-purge"))
        return false;
    return rs->purged_below > a->part.from ||
           node_partition_purged_below(a->partition) > a->part.from;
}

/* Whether the response continues the batches collected so far. */
static bool fits(struct node_repair_attempt *a, const Kvorum__ReadRangeResponse *rs)
{
    const struct node_partition *p = a->partition;
    if (rs->to_offset == rs->from_offset)
        return false;
    a->outcome.offered = true;
    /* Logs that have the same epoch at an offset are the same up to there (1.1). The epochs of the
     * batches would not show this for a gap. */
    bool diverges = rs->to_offset > a->part.to ||
                    rs->last_epoch != log_epoch_at(log_of(p), rs->to_offset - 1);
    bool in_sync = source_is_in_sync(a);
    a->source_intact = in_sync && rs->intact;
    if (!diverges && !purge_forbids(a, rs))
        return true;
    /* If an ISR member differs on committed records, the local epochs or the range's end are wrong.
     */
    if (!diverges || (in_sync && a->next < node_partition_high_watermark(p))) {
        note(a, NODE_REPAIR_INCOMPATIBLE);
        a->outcome.intact_copy |= a->source_intact;
    }
    return false;
}

static void on_response(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                        struct kb_view payload)
{
    struct node_repair_attempt *a = arg;
    const Kvorum__ReadRangeResponse *rs = m != NULL ? m->read_range_response : NULL;
    if (is_interrupted(a))
        return;
    bool valid = rs != NULL && rs->error == KW_NONE && rs->from_offset == a->next &&
                 rs->to_offset >= a->next;
    if (valid && fits(a, rs)) {
        kb_buf_append(&a->batches, payload.data, payload.size);
        kb_budget_charge(&a->task.node->data_budget, payload.size);
        a->next = rs->to_offset;
        if (a->next < a->part.to) {
            collect(a, true);
            return;
        }
    }
    a->next = KB_MUTANT("repair-takes-missing-for-gap") && valid && rs->to_offset == rs->from_offset
                  ? a->part.to
                  : a->next;
    if (a->next > a->part.from)
        collect(a, false);
    else if (valid) /* the source may have later offsets of the range */
        request_from(a, rs->resume_offset > a->next ? rs->resume_offset : a->part.to);
    else
        skip_source(a);
}

/* ---- a mirror's source ---- */

static node_refetched_fn on_refetched;

static bool refetch(struct node_repair_attempt *a)
{
    node_refetch_fn *start = a->task.node->upkeep->repairs->refetch;
    if (start != NULL && !a->task.node->freeing)
        a->refetch = start(&a->task, a->partition, a->next, a->part.to, on_refetched, a);
    return a->refetch != NULL;
}

static void on_refetched(void *arg, struct kb_view batches, int64_t to, const char *why)
{
    struct node_repair_attempt *a = arg;
    a->refetch = NULL;
    if (is_interrupted(a))
        return;
    (void)kb_free(a->repair->refetch_error);
    a->repair->refetch_error = batches.size == 0 ? kb_strdup(why) : NULL;
    if (batches.size > 0) {
        kb_buf_append(&a->batches, batches.data, batches.size);
        kb_budget_charge(&a->task.node->data_budget, batches.size);
        a->next = to;
    }
    if (a->next > a->part.from)
        collect(a, batches.size > 0 && a->next < a->part.to);
    else /* each further range could take another timeout */
        request_from(a, INT64_MAX);
}

void node_repair_set_source(struct node *n, node_refetch_fn *fn)
{
    struct node_repair *r = NULL;
    n->upkeep->repairs->refetch = fn;
    TAILQ_FOREACH(r, &n->upkeep->repairs->replicas, entries)
    {
        if (r->attempt != NULL && r->attempt->refetch != NULL)
            (void)node_task_free(r->attempt);
    }
}

/* ---- requests ---- */

static void send_request(struct node_repair_attempt *a)
{
    struct node_partition *p = a->partition;
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__ReadRangeRequest rq = KVORUM__READ_RANGE_REQUEST__INIT;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_READ_RANGE_REQUEST;
    m.read_range_request = &rq;
    KC_SET(&rq, topic_id, kc_uuid_field(node_partition_topic_id(p)));
    KC_SET(&rq, partition, node_partition_index(p));
    KC_SET(&rq, from_offset, a->next);
    KC_SET(&rq, to_offset, a->part.to);
    KC_SET(&rq, scrub, a->scrub && source_is_in_sync(a));
    node_task_call(&a->task, (struct node_call){.node_id = a->sources[a->source],
                                                .request = &m,
                                                .timeout_ms = RESPONSE_TIMEOUT_MS,
                                                .done = on_response,
                                                .arg = a});
}

/* Ask the current source for the corrupt offsets from this one on, or else the next source for all
 * of them. */
static void request_from(struct node_repair_attempt *a, int64_t offset)
{
    struct log_range range;
    drop_batches(a);
    drop_spool(a);
    for (; a->source < a->sources_count; a->source++, offset = 0) {
        if (!log_range_next(log_of(a->partition), offset, &range))
            continue;
        a->next = offset > range.from ? offset : range.from;
        a->part = (struct node_offset_span){a->next, range.to};
        if (a->sources[a->source] != MIRROR_SOURCE)
            send_request(a);
        else if (!refetch(a))
            continue;
        return;
    }
    finish(a, a->outcome);
}

void node_repair_attempt_start(struct node_repair *r)
{
    struct node_partition *p = r->partition;
    struct node *n = r->node;
    const struct meta_partition *m = node_partition_metadata(p);
    struct node_repair_attempt *a = kb_new(struct node_repair_attempt);
    KB_ASSERT(r->attempt == NULL);
    *a = (struct node_repair_attempt){.repair = r,
                                      .partition = p,
                                      .log = log_of(p),
                                      .generation = log_generation(log_of(p)),
                                      .forced_source = r->forced_source,
                                      .scrub = r->obstacle == NODE_REPAIR_INCOMPATIBLE,
                                      .outcome = {.obstacle = NODE_REPAIR_NO_COPY}};
    node_task_start(&a->task, &n->upkeep->task, release);
    r->attempt = a;
    r->forced_source = -1;
    for (size_t i = 0; m != NULL && i < m->replicas_count && i < REP_REPLICAS_MAX; i++) {
        if (m->replicas[i] != n->config.node_id)
            a->sources[a->sources_count++] = m->replicas[i];
    }
    a->sources[a->sources_count++] = MIRROR_SOURCE;
    request_from(a, 0);
}
