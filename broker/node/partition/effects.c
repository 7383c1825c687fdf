/* Carrying out what a replica's state machine asks for, and feeding it what its log reports. */
#include "proto/base/mutant.h"
#include "broker/node/partition/gate.h"
#include "broker/node/partition/log_start.h"
#include "broker/node/partition/writer.h"
#include "broker/node/partition/origin.h"
#include "broker/node/partition/private.h"
#include "broker/node/partition/trash.h"
#include "broker/node/partition/truncation.h"

/* Effects that came up while others were being carried out. */
struct node_pending_fx {
    struct rep_effects fx;
    TAILQ_ENTRY(node_pending_fx) entries;
};

/* ---- effects, in the order of their bits
 * -------------------------------------------------------------------- */

/* An earlier start cut the log: is what lay there known not to be missed? A leader's log is the one
 * that counts. A follower whose log has reached the present epoch has all of the former ones, and
 * of this one all that its leader calls committed, if that ends below its own end. */
static void forget_cut(struct node_partition *p)
{
    int64_t end = log_end_offset(p->log);
    bool reached = log_last_epoch(p->log) == rep_leader_epoch(p->rep) &&
                   log_durable_offset(p->log) == end && rep_hw(p->rep) < end;
    if (rep_is_leader(p->rep) || (rep_state(p->rep) == REP_FOLLOWER && reached))
        log_forget_cut(p->log);
}

static void run_role(struct node_partition *p)
{
    bool leads = rep_is_leader(p->rep);
    if (p->leaving)
        leads = false;
    if (leads && rep_leader_epoch(p->rep) != p->led_epoch) {
        p->led_epoch = rep_leader_epoch(p->rep);
        p->led_since_ms = node_now(p->node);
    }
    node_log_start_lower(p);
    node_fetcher_assign(p);
    node_replicate_forget(p);
    if (p->leading != leads) {
        p->leading = leads;
        p->node->replicas->handler->leadership_changed(p, leads);
    }
    node_partition_wake(p);
    if (rep_leader(p->rep) != p->last_leader) {
        /* A log that a crash left half made, or that is damaged, is not open. */
        int64_t end = p->log != NULL ? log_end_offset(p->log) : -1;
        p->last_leader = rep_leader(p->rep);
        p->node->counters.elections_seen++;
        kb_log_info("partition", "event=role tp=%s-%d state=%s leader=%d epoch=%d end=%lld hw=%lld",
                    p->topic, p->index, rep_state_name(rep_state(p->rep)), p->last_leader,
                    rep_leader_epoch(p->rep), (long long)end, (long long)rep_hw(p->rep));
    }
}

static void carry_out(struct node_partition *p, const struct rep_effects *fx)
{
    uint32_t flags = fx->flags;
    p->rep_deadline_ms = fx->deadline_ms;
    node_partition_touch(p);
    if (flags & REP_FX_REPORT) /* also without a log */
        p->node->replicas->may_report = true;
    if (flags & REP_FX_FAIL_PARKED) {
        node_produce_fail_all(p, fx->fail);
        node_deletes_fail_all(p);
        node_partition_wake(p);
        if (fx->fail != REP_FAIL_CUT_OFF && p->leading) {
            p->leading = false;
            p->node->replicas->handler->leadership_changed(p, false);
        }
    }
    if (flags & REP_FX_ROLE)
        run_role(p);
    if (p->log == NULL)
        return;
    node_gate_update(p);
    if ((flags & REP_FX_ASSIGN_EPOCH) != 0 && !KB_MUTANT("epoch-not-entered"))
        log_epoch_assign(p->log, fx->epoch_start.epoch);
    if (flags & REP_FX_TRUNCATE)
        node_truncate(p, fx);
    if (flags & REP_FX_RESET)
        node_reset(p, fx);
    if (flags & REP_FX_LOG_START) {
        log_set_start_offset(p->log, fx->log_start);
        node_partition_start_moved(p);
    }
    if (flags & REP_FX_HW) {
        forget_cut(p);
        log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_HIGH_WATERMARK, fx->high_watermark);
        if (log_producers(p->log) != NULL)
            log_producers_settle(log_producers(p->log), fx->high_watermark);
        node_produce_check(p);
        node_writer_resume(p);
        p->node->replicas->handler->high_watermark_advanced(p);
        if (!KB_MUTANT("fetch-misses-high-watermark"))
            node_partition_wake(p);
        node_replicate_wake(p);
    }
    if (flags & REP_FX_DURABLE)
        node_produce_check(p);
    if (flags & REP_FX_LOW_WATERMARK)
        node_deletes_check(p);
    if (flags & REP_FX_WAKE_FOLLOWERS)
        node_replicate_wake(p);
    if (flags & REP_FX_FETCH)
        node_fetcher_kick(p);
    if (flags & REP_FX_REPORT_DURABLE)
        node_fetcher_durable(p);
    if (flags & REP_FX_PROPOSE)
        node_propose(p);
    if (flags & REP_FX_REPORT)
        node_report(p, fx->report);
    if (flags & REP_FX_ASSIGN_EPOCH) {
        if (p->node->replicas->writer != NULL)
            p->node->replicas->writer->epoch_began(p);
        node_restore_abort_txns(p);
    }
}

/* Carrying out may bring up new effects (an answer that appends): those wait until the present set
 * is done. */
void node_partition_run(struct node_partition *p, const struct rep_effects *fx)
{
    struct node_pending_fx *next = NULL;
    if (p->running) {
        next = kb_new(struct node_pending_fx);
        next->fx = *fx;
        TAILQ_INSERT_TAIL(&p->pending_fx, next, entries);
        return;
    }
    p->running = true;
    carry_out(p, fx);
    while ((next = TAILQ_FIRST(&p->pending_fx)) != NULL) {
        TAILQ_REMOVE(&p->pending_fx, next, entries);
        carry_out(p, &next->fx);
        (void)kb_free(next);
    }
    p->running = false;
    node_partition_check_offsets(p);
}

void node_partition_damaged(struct node_partition *p, uint32_t generation, int64_t from)
{
    struct rep_effects fx;
    if (p == NULL || p->state != NODE_PARTITION_OPEN || p->log == NULL ||
        log_generation(p->log) != generation)
        return;
    kb_log_error("partition", "event=damaged tp=%s-%d from=%lld", p->topic, p->index,
                 (long long)from);
    if (rep_log_state(p->rep) != REP_LOG_DAMAGED)
        log_suspect(p->log);
    rep_on_damaged(p->rep, from, node_now(p->node), &fx);
    node_partition_run(p, &fx);
}

/* ---- the log's reports
 * -------------------------------------------------------------------------------------------- */

static void on_written(struct log *log, void *user, uint32_t generation, int64_t offset)
{
    struct node_partition *p = user;
    struct rep_effects fx;
    (void)log;
    if (p->state != NODE_PARTITION_OPEN)
        return;
    p->dir->written_ms = node_now(p->node);
    rep_on_written(p->rep, generation, offset, p->dir->written_ms, &fx);
    node_partition_run(p, &fx);
}

static void on_durable(struct log *log, void *user, uint32_t generation, int64_t offset)
{
    struct node_partition *p = user;
    struct rep_effects fx;
    if (p->state != NODE_PARTITION_OPEN)
        return;
    log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_DURABLE, log_durable_mark(log));
    uint64_t now_ms = node_now(p->node);
    p->dir->replicas->durable_ms = now_ms;
    rep_on_durable(p->rep, generation, offset, now_ms, &fx);
    node_partition_run(p, &fx);
}

static void on_space(struct log *log, void *user)
{
    struct node_partition *p = user;
    (void)log;
    node_partition_touch(p);
    node_writer_resume(p);
    node_restore_abort_txns(user);
    node_produce_retry(user);
    node_fetcher_space(user);
}

static void on_failed(struct log *log, void *user, int error)
{
    struct node_partition *p = user;
    struct rep_effects fx;
    (void)log;
    kb_log_error("partition", "event=log_failed tp=%s-%d error=%s", p->topic, p->index,
                 kb_err_name(error));
    rep_on_failed(p->rep, node_now(p->node), &fx);
    node_partition_run(p, &fx);
    p->node->disk_failed(p->dir, error); /* 9.3 */
}

const struct log_handler node_partition_log_handler = {
    .on_written = on_written,
    .on_durable = on_durable,
    .on_space = on_space,
    .on_failed = on_failed,
};

/* ---- closing
 * ------------------------------------------------------------------------------------------------------------
 */

void node_partitions_check_closed(struct node *n)
{
    if (!node_partitions_closing(n) || n->replicas->closed)
        return;
    for (size_t i = 0; i < n->dirs_count; i++) {
        if (n->dirs[i].state != NODE_DIR_FAILED && n->dirs[i].replicas->partitions_closing > 0)
            return;
    }
    n->replicas->closed = true;
    n->replicas->partitions_closed(n);
}

static void on_closed(struct log *log, void *user, int result)
{
    struct node_partition *p = user;
    struct node *n = p->node;
    if (result == 0) {
        log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_DURABLE, log_end_offset(log));
        log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_HIGH_WATERMARK, rep_hw(p->rep));
        node_origin_closed(p);
    } else {
        p->dir->replicas->close_failed = true;
    }
    p->dir->replicas->partitions_closing--;
    node_partitions_check_closed(n);
}

void node_partitions_close(struct node *n, void (*done)(struct node *))
{
    struct node_partition *p = NULL;
    n->replicas->partitions_closed = done;
    for (p = node_partition_first(n); p != NULL; p = node_partition_next(p)) {
        if (p->state == NODE_PARTITION_CLOSING)
            continue;
        bool open = p->state == NODE_PARTITION_OPEN || p->state == NODE_PARTITION_CREATED;
        node_partition_set_state(p, NODE_PARTITION_CLOSING);
        node_produce_fail_all(p, REP_FAIL_EPOCH_ENDED);
        node_deletes_fail_all(p);
        p->dir->replicas->close_failed |= p->log != NULL && log_failure(p->log) != 0;
        if (p->log == NULL || !open || log_failure(p->log) != 0)
            continue;
        p->dir->replicas->partitions_closing++;
        log_close_with(p->log, &p->dir->replicas->closer, on_closed, p);
    }
    node_partitions_check_closed(n);
}

void node_pending_fx_free(struct node_partition *p)
{
    struct node_pending_fx *f = NULL;
    while ((f = TAILQ_FIRST(&p->pending_fx)) != NULL) {
        TAILQ_REMOVE(&p->pending_fx, f, entries);
        (void)kb_free(f);
    }
}
