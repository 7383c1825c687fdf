/* Truncates or resets a log, after saving what an unclean election removes and lowering the
 * checkpoints that lie above its new end. */
#include "broker/node/partition/truncation.h"

#include <stdio.h>

#include "broker/node/base/notices.h"
#include "broker/node/partition/log_start.h"
#include "broker/node/partition/private.h"
#include "broker/node/partition/remote.h"
#include "coordinator/metadata/copy.h"
#include "coordinator/metadata/trash.h"
#include "replication/log/tail.h"

/* The latest truncation or reset. The replica asks for one at a time. */
struct node_truncation {
    int64_t offset;
    bool is_reset;
    bool set_aside; /* rename the log instead of emptying it */
    bool lower_hw;
    bool must_save;          /* the tail is not in a stray log yet (2.17) */
    bool no_space;           /* waits for node_truncation_retry */
    uint32_t unflushed;      /* lowered checkpoints, as bits by enum log_dir_mark */
    struct kb_buf producers; /* the state that a reset log starts with */
    struct log_tail_target target;
};

static void on_truncated(struct log *log, void *user, int result)
{
    struct node_partition *p = user;
    struct rep_effects fx;
    if (result < 0 || p->state != NODE_PARTITION_OPEN)
        return; /* on_failed reports the error, or the replica is being removed */
    kb_log_info("partition", "event=truncated tp=%s-%d to=%lld", p->topic, p->index,
                (long long)log_end_offset(log));
    node_upkeep_hooks(p)->ranges_changed(p); /* the truncation may have met corruption */
    rep_on_truncated(p->rep, log_generation(log), log_end_offset(log), node_now(p->node), &fx);
    node_partition_run(p, &fx);
    node_log_start_lower(p);
}

static void on_reset(struct log *log, void *user, int result)
{
    struct node_partition *p = user;
    struct rep_effects fx;
    if (result < 0 || p->state != NODE_PARTITION_OPEN)
        return;
    node_log_start_forget(p);
    rep_on_reset(p->rep, log_generation(log), log_start_offset(log), node_now(p->node), &fx);
    node_partition_run(p, &fx);
}

static void on_closed_to_reset(struct log *log, void *user, int result)
{
    struct node_partition *p = user;
    (void)result;
    if (node_partition_is_offline(p))
        return;
    p->log = log_free(log);
    node_partition_set_aside(p);
}

static void change_log(struct node_partition *p)
{
    struct node_truncation *t = p->truncation;
    KB_ASSERT(t->unflushed == 0);
    KB_ASSERT(!t->must_save);
    if (!t->is_reset) {
        log_truncate_to(p->log, t->offset, on_truncated, p);
    } else if (!t->set_aside) {
        log_reset(p->log, t->offset, node_reset_producers(p), on_reset, p);
        node_reset_forget_producers(p);
    } else { /* the files may hold the only copy of a record */
        p->resetting = true;
        node_partition_set_state(p, NODE_PARTITION_OPENING);
        log_close(p->log, on_closed_to_reset, p);
    }
}

/* Flushes the checkpoints one after the other. A full disk restarts the sequence with all of them.
 * After any other error, the directory has failed. */
static void flush_next(void *arg, int result)
{
    struct node_partition *p = arg;
    struct node_truncation *t = p->truncation;
    if (result < 0) {
        t->unflushed = (1U << LOG_DIR_MARK_COUNT_) - 1;
        t->no_space = true;
        node_partition_touch(p);
        p->checkpoint_retry_ms = node_now(p->node) + NODE_DISK_RETRY_MS;
        return;
    }
    for (uint32_t mark = 0; mark < LOG_DIR_MARK_COUNT_; mark++) {
        if ((t->unflushed >> mark & 1) != 0) {
            t->unflushed &= ~(1U << mark);
            log_dir_mark_flush(p->dir->store, (enum log_dir_mark)mark, flush_next, p);
            return;
        }
    }
    if (p->state == NODE_PARTITION_OPEN) /* otherwise its topic was deleted meanwhile */
        change_log(p);
}

static void lower_mark(struct node_partition *p, enum log_dir_mark mark)
{
    log_dir_mark_set(p->dir->store, p->dir_log, mark, p->truncation->offset);
    p->truncation->unflushed |= 1U << mark;
}

/* The checkpoints fall durably before the first byte is removed (2.7). Records that are fetched
 * again are not compacted yet: treating them as clean would drop tombstones and keep the values
 * that those deleted. A start offset above them would hide them after a restart. */
static void lower_marks(struct node_partition *p)
{
    const struct node_truncation *t = p->truncation;
    /* An equal offset may have been lowered by recovery, in memory only. */
    if (log_dir_mark_get(p->dir_log, LOG_DIR_CLEANER) >= t->offset)
        lower_mark(p, LOG_DIR_CLEANER);
    if (t->is_reset && log_dir_mark_get(p->dir_log, LOG_DIR_START) > t->offset)
        lower_mark(p, LOG_DIR_START);
    if (t->lower_hw)
        lower_mark(p, LOG_DIR_HIGH_WATERMARK);
    flush_next(p, 0);
}

static void set_notice(struct node_partition *p, bool waiting)
{
    char *key = kb_asprintf("tail:%s-%d", p->topic, p->index);
    if (!waiting)
        (void)node_notice_clear(p->node, key);
    else if (node_notice_set(p->node, key, NODE_NOTICE_PROBLEM,
                             "%s-%d waits for space to save the records that an election "
                             "truncates. Enlarge its volume, or see whether you still need the "
                             "stray logs: kvorum stray ls",
                             p->topic, p->index))
        kb_log_warn("partition", "event=tail_not_saved tp=%s-%d error=%s action=\"%s\"", p->topic,
                    p->index, kb_err_name(-KB_ENOSPC), "trying again each second");
    (void)kb_free(key);
}

static void on_saved(struct log *log, void *user, int result)
{
    struct node_partition *p = user;
    struct node_truncation *t = p->truncation;
    if (p->state != NODE_PARTITION_OPEN)
        return; /* the replica is being removed, or the broker stops */
    set_notice(p, result == -KB_ENOSPC);
    if (result == -KB_ENOSPC) {
        t->no_space = true;
        node_partition_touch(p);
        p->checkpoint_retry_ms = node_now(p->node) + NODE_DISK_RETRY_MS;
    } else if (result == 0) { /* on_failed reports any other error */
        t->must_save = false;
        lower_marks(p);
    }
}

/* The topic in the trash that waits for this tail (14.31), or NULL. */
static const struct meta_topic *tail_topic(const struct node_partition *p)
{
    const struct meta_partition *m = node_partition_metadata(p);
    const struct meta_mirrored_partition *copy = m != NULL ? meta_mirrored_partition(m) : NULL;
    if (copy == NULL || p->truncation->is_reset || p->truncation->offset != copy->rewind.offset ||
        log_last_epoch(p->log) >= copy->rewind.epoch || node_partition_is_damaged(p))
        return NULL;
    return meta_trash_find(p->node->image, &copy->rewind.tail_topic_id);
}

static void save_tail(struct node_partition *p)
{
    struct node_truncation *t = p->truncation;
    const struct meta_topic *tail = tail_topic(p);
    if (tail == NULL || !tail->is_tail) {
        log_save_tail(p->log, t->is_reset ? 0 : t->offset, on_saved, p);
        return;
    }
    t->target =
        (struct log_tail_target){.dir = p->dir->store, .topic_id = tail->id, .partition = p->index};
    (void)snprintf(t->target.topic, sizeof(t->target.topic), "%s", tail->name);
    log_trash_tail(p->log, t->offset, &t->target, on_saved, p);
}

static void begin(struct node_partition *p, const struct rep_effects *fx, bool is_reset)
{
    if (p->truncation == NULL)
        p->truncation = kb_new(struct node_truncation);
    struct node_truncation *t = p->truncation;
    kb_buf_release(&t->producers);
    t->offset = fx->to;
    t->is_reset = is_reset;
    /* A crash after a rename would leave an elected replica without a log, and so not eligible. */
    t->set_aside = is_reset && fx->set_aside && rep_leader(p->rep) != p->node->config.node_id;
    t->must_save = fx->set_aside && !t->set_aside;
    t->lower_hw = fx->lower_hw;
    t->unflushed = 0;
    if (is_reset)
        kb_buf_append(&t->producers, p->told_producers.data, p->told_producers.size);
    if (t->must_save)
        save_tail(p);
    else
        lower_marks(p);
}

void node_truncate(struct node_partition *p, const struct rep_effects *fx)
{
    begin(p, fx, false);
}

void node_reset(struct node_partition *p, const struct rep_effects *fx)
{
    struct rep_effects reset = *fx;
    /* Rule 2.17: a log that is merely behind the leader's has nothing that an election has lost.
     * The leader's own reset keeps its log (15.5). */
    if (fx->set_aside && rep_leader(p->rep) != p->node->config.node_id &&
        rep_may_hold_lost_records(p->rep) && fx->to >= log_end_offset(p->log))
        reset.set_aside = !node_partition_is_within_tier(p);
    kb_log_warn("partition", "event=reset tp=%s-%d to=%lld set_aside=%d", p->topic, p->index,
                (long long)fx->to, (int)reset.set_aside);
    begin(p, &reset, true);
}

void node_truncation_retry(struct node_partition *p)
{
    if (p->truncation == NULL || !p->truncation->no_space)
        return;
    p->truncation->no_space = false;
    if (p->truncation->must_save)
        save_tail(p);
    else
        flush_next(p, 0);
}

void node_truncation_free(struct node_partition *p)
{
    if (p->truncation != NULL && p->truncation->must_save)
        set_notice(p, false);
    node_reset_forget_producers(p);
    p->truncation = kb_free(p->truncation);
}

bool node_reset_in_progress(const struct node_partition *p)
{
    return p->truncation != NULL && p->truncation->is_reset && rep_state(p->rep) == REP_TRUNCATING;
}

int64_t node_reset_offset(const struct node_partition *p)
{
    KB_ASSERT(p->truncation != NULL);
    KB_ASSERT(p->truncation->is_reset);
    return p->truncation->offset;
}

struct kb_view node_reset_producers(const struct node_partition *p)
{
    const struct node_truncation *t = p->truncation;
    return t != NULL ? kb_view_of(t->producers.data, t->producers.size) : kb_view_of(NULL, 0);
}

void node_reset_forget_producers(struct node_partition *p)
{
    if (p->truncation != NULL)
        kb_buf_release(&p->truncation->producers);
}
