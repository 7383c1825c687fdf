/* Creates and removes the logs of local replicas, a bounded number at a time. */
#include "broker/node/partition/log_start.h"
#include "broker/node/partition/private.h"
#include "broker/node/partition/trash.h"
#include "broker/node/partition/truncation.h"
#include "broker/node/quorum/quorum.h"
#include "replication/log/dir/trash.h"

enum {
    CREATIONS_RUNNING_MAX = 1024,       /* many, because concurrent creations share their syncs */
    CREATIONS_BESIDE_WRITERS_MAX = 256, /* appends wait behind a shared sync */
    WRITERS_MS = 1000,
    REMOVALS_RUNNING_MAX = 4,
    DELETIONS_RUNNING_MAX = 32, /* of logs that are not kept: they share a sync */
    RECORD_PAUSE_MS = 200,      /* between two records of creations, while there are more to come */
};

static void line_done(struct node_dir *d, size_t *running);

/* ---- making logs
 * ------------------------------------------------------------------------------------------ */

static uint64_t assigned_index(const struct node_partition *p)
{
    const struct meta_partition *m = meta_image_partition(p->node->image, &p->topic_id, p->index);
    return meta_replica_since(m, p->node->config.node_id);
}

void node_creations_watch(struct node_partition *p, bool changed)
{
    if (changed && !p->changed)
        TAILQ_INSERT_TAIL(&p->dir->replicas->changed, p, changed_entries);
    if (!changed && p->changed)
        TAILQ_REMOVE(&p->dir->replicas->changed, p, changed_entries);
    p->changed = changed;
}

/* New logs count as durable only after the directory has recorded up to which Raft index it made
 * them (8.2): one such record serves all that are waiting. */
static void creations_recorded(void *arg, int result)
{
    struct node_dir *d = arg;
    struct node *n = d->node;
    struct node_partition *p = NULL;
    struct node_partition *next = NULL;
    if (result < 0) {
        d->replicas->creations_writing = false;
        d->replicas->creations_retry_ms = node_now(n) + NODE_DISK_RETRY_MS;
        return;
    }
    d->replicas->creations_recorded = d->replicas->creations_upto;
    TAILQ_FOREACH_SAFE(p, &d->replicas->changed, changed_entries, next)
    {
        if (p->state == NODE_PARTITION_CREATED &&
            assigned_index(p) <= d->replicas->creations_recorded)
            node_partition_opened(p);
    }
    d->replicas->creations_writing = false; /* only now, so that nothing prunes the list above */
    node_creations_record(d);
}

/* All that were assigned before the first that is still to be made: a start would take that for
 * lost. What was made late, or anew, lies below the last record already. */
void node_creations_record(struct node_dir *d)
{
    struct node *n = d->node;
    struct node_partition *p = NULL;
    struct node_partition *next = NULL;
    uint64_t now_ms = node_now(n);
    uint64_t upto = node_quorum_applied(n);
    uint64_t waiting = UINT64_MAX;
    if (d->replicas->creations_writing || d->state != NODE_DIR_ONLINE)
        return;
    if (d->replicas->partitions_creating > 0 && now_ms < d->replicas->creations_ms) {
        if (d->replicas->creations_retry_ms == 0)
            d->replicas->creations_retry_ms = d->replicas->creations_ms;
        return;
    }
    if (d->replicas->path_taken > d->replicas->creations_recorded &&
        d->replicas->path_taken <= upto)
        upto = d->replicas->path_taken - 1;
    TAILQ_FOREACH_SAFE(p, &d->replicas->changed, changed_entries, next)
    {
        uint64_t index = assigned_index(p);
        /* An operator has moved it here. */
        bool brought = n->dirs_count > 1 && p->state == NODE_PARTITION_OPEN &&
                       index > d->replicas->creations_recorded;
        bool to_be_made = p->state == NODE_PARTITION_CREATING ||
                          (p->state == NODE_PARTITION_MISSING &&
                           p->assigned); /* for want of space */
        if (p->state == NODE_PARTITION_CREATED || brought)
            waiting = index < waiting ? index : waiting;
        else if (to_be_made && index > d->replicas->creations_recorded && index <= upto)
            upto = index - 1;
        else if (p->state == NODE_PARTITION_OPEN)
            node_creations_watch(p, false);
    }
    d->replicas->creations_ms = now_ms + RECORD_PAUSE_MS;
    if (waiting > upto)
        return;
    d->replicas->creations_upto = upto;
    d->replicas->creations_writing = true;
    log_dir_set_creations(d->store, upto, creations_recorded, d);
}

static void on_created(struct log *log, void *user, int result, const struct log_found *found)
{
    struct node_partition *p = user;
    struct node *n = p->node;
    struct node_dir *d = p->dir;
    if (node_partition_is_offline(p))
        return;
    d->replicas->partitions_creating--;
    line_done(d, &d->replicas->creations_running);
    p->no_space = result == -KB_ENOSPC;
    if (result < 0) {
        kb_log_rate_warn(&n->replicas->create_rate, node_now(n), "partition",
                         "event=create_failed tp=%s-%d error=%s action=\"again each second\"",
                         p->topic, p->index, kb_err_name(result));
        if (result != -KB_ENOSPC)
            n->disk_failed(p->dir, result);
        p->log = log_free(log);
        if (p->state == NODE_PARTITION_CLOSING)
            return; /* the broker stops */
        node_partition_set_state(p, NODE_PARTITION_MISSING);
        p->retry_ms = node_now(n) + NODE_DISK_RETRY_MS; /* e.g. a full disk: again later */
        node_partition_settle(p);
        node_creations_record(d);
        return;
    }
    if (n->replicas->partitions_closed != NULL) {
        /* The broker is stopping. Recording this creation would also cover the queued creations
         * that will now never run. */
        node_partition_set_state(p, NODE_PARTITION_CLOSING);
        return;
    }
    p->log_state = LOG_WHOLE;
    if (p->resetting) {
        struct rep_effects fx;
        p->resetting = false;
        node_reset_forget_producers(p);
        node_partition_set_state(p, NODE_PARTITION_OPEN);
        node_log_start_forget(p);
        rep_on_reset(p->rep, log_generation(log), log_start_offset(log), node_now(n), &fx);
        node_partition_run(p, &fx);
        node_partition_settle(p);
    } else {
        node_partition_set_state(p, NODE_PARTITION_CREATED);
        /* The topic may be gone, and the next topic of that name waits for the log's path. */
        node_partition_settle(p);
    }
    node_creations_record(d);
}

static void on_marks_written(void *arg, int result);

/* The path may have been another log's, e.g. of a topic of the same name. What is written down of
 * that one's offsets must not be found beside this log. */
static void create_now(struct node_partition *p)
{
    struct node *n = p->node;
    struct log_config config;
    if (!log_dir_marks_gone(p->dir->store, p->dir_log, on_marks_written, p))
        return;
    node_partition_log_config(p, &config);
    struct log_options options = node_partition_log_options(p, &config);
    const struct meta_partition *m = meta_image_partition(n->image, &p->topic_id, p->index);
    options.first_offset = p->first_offset;
    options.first_epoch = m != NULL ? m->leader_epoch : 0;
    options.producers_below = node_reset_producers(p);
    options.clean = false;
    p->log = log_create(n->env, &options, on_created, p);
}

static void on_marks_written(void *arg, int result)
{
    struct node_partition *p = arg;
    if (p->state != NODE_PARTITION_CREATING)
        return; /* the broker stops */
    if (result < 0)
        on_created(NULL, p, result, NULL);
    else
        create_now(p);
}

void node_partition_restored(struct node_partition *p, int result)
{
    struct node_dir *d = p->dir;
    if (p->state != NODE_PARTITION_CREATING)
        return; /* the broker stops */
    if (result < 0)
        log_dir_log_renew(p->dir->store, p->dir_log);
    if (result == -KB_ENOENT) {
        create_now(p);
    } else if (result < 0) {
        on_created(NULL, p, result, NULL);
    } else {
        d->replicas->partitions_creating--;
        node_partition_try_again(p);
        line_done(d, &d->replicas->creations_running);
        node_creations_record(d);
    }
}

void node_partition_create(struct node_partition *p, int64_t first_offset)
{
    struct node_dir *d = p->dir;
    if (p->dir_log == NULL)
        p->dir_log = log_dir_log_add(p->dir->store, p->topic, p->index);
    log_dir_log_renew(p->dir->store, p->dir_log);
    node_upkeep_hooks(p)->log_retired(p);
    p->first_offset = first_offset;
    node_partition_set_state(p, NODE_PARTITION_CREATING);
    d->replicas->partitions_creating++;
    node_partition_enqueue(p);
}

/* ---- removing logs
 * ------------------------------------------------------------------------------------------ */

/* 9.3 holds also where nobody needs the bytes any more: a disk that fails once is not trusted. */
static void disk_result(struct node_dir *d, int result)
{
    if (result == -KB_EIO)
        d->node->disk_failed(d, result);
}

static void on_gone(void *arg, int result)
{
    struct node_dir *d = arg;
    struct node *n = d->node;
    if (result < 0)
        kb_log_warn("partition", "event=delete_failed error=%s", kb_err_name(result));
    disk_result(d, result);
    n->replicas->partitions_leaving--;
    node_partitions_path_freed(n);
    line_done(d, &d->replicas->removals_running);
}

/* The longer name needs space. Without it the log keeps its place, and is tried again. */
static bool aside_must_wait(struct node_partition *p, int result)
{
    if (result == -KB_ENOSPC && !p->no_space)
        kb_log_warn("partition",
                    "event=set_aside_failed tp=%s-%d error=%s action=\"again each second\"",
                    p->topic, p->index, kb_err_name(result));
    p->no_space = result == -KB_ENOSPC;
    if (p->no_space)
        p->retry_ms = node_now(p->node) + NODE_DISK_RETRY_MS;
    else
        p->dir_log = NULL;
    return p->no_space;
}

static void on_damaged_aside(void *arg, int result)
{
    struct node_partition *p = arg;
    if (node_partition_is_offline(p))
        return;
    if (aside_must_wait(p, result)) {
        if (p->state == NODE_PARTITION_CLOSING)
            return; /* the broker stops */
        node_partition_set_state(p, NODE_PARTITION_FAILED);
        node_partition_settle(p);
    } else if (result < 0) {
        p->node->disk_failed(p->dir, result);
    } else if (p->state != NODE_PARTITION_CLOSING) {
        node_partition_create(p, node_reset_offset(p));
    }
}

void node_partition_set_aside(struct node_partition *p)
{
    log_dir_set_aside(p->dir->store, p->dir_log, on_damaged_aside, p);
}

static void on_stray_aside(void *arg, int result)
{
    struct node_partition *p = arg;
    struct node_dir *d = p->dir;
    if (node_partition_is_offline(p))
        return;
    if (aside_must_wait(p, result)) {
        /* The removals behind this one may free space. */
        line_done(d, &d->replicas->removals_running);
        return;
    }
    node_partition_free(p);
    on_gone(d, result);
}

/* The trash gives way to a full disk, unless the topic has been restored meanwhile. */
static bool may_skip_trash(const struct node_partition *p)
{
    return meta_image_topic_by_id(p->node->image, &p->topic_id) == NULL;
}

static void skip_trash(struct node_partition *p)
{
    kb_log_warn("dir", "event=trash_skipped tp=%s-%d reason=\"the disk is full\"", p->topic,
                p->index);
    p->to_trash = false;
}

static void leave_closed(struct node_partition *p);

static void on_in_trash(void *arg, int result)
{
    struct node_partition *p = arg;
    if (result != -KB_ENOSPC || !may_skip_trash(p)) {
        on_stray_aside(p, result);
        return;
    }
    skip_trash(p);
    leave_closed(p);
}

static void leave_closed(struct node_partition *p)
{
    if (node_partition_is_offline(p))
        return;
    if (p->to_trash) {
        log_trash_put(p->dir->store, p->dir_log, &p->topic_id, on_in_trash, p);
        return;
    }
    if (p->set_aside) {
        log_dir_set_aside(p->dir->store, p->dir_log, on_stray_aside, p);
        return;
    }
    log_dir_delete(p->dir->store, p->dir_log, on_gone, p->dir);
    node_partition_free(p);
}

static void on_closed_to_leave(struct log *log, void *user, int result)
{
    struct node_partition *p = user;
    struct node_dir *d = p->dir;
    disk_result(d, result);
    if (node_partition_is_offline(p))
        return;
    if (result == 0 && (p->to_trash || p->set_aside))
        log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_DURABLE, log_end_offset(log));
    p->log = log_free(log);
    if (result == -KB_EIO && p->to_trash) /* the next start replays the journal into it first */
        line_done(d, &d->replicas->removals_running);
    else
        leave_closed(p);
}

/* Stop serving, then move the log to the trash (8.6), rename it as stray (8.5) or delete it. */
void node_partition_leave(struct node_partition *p, bool set_aside)
{
    struct node *n = p->node;
    struct rep_effects fx = {.flags = REP_FX_FAIL_PARKED | REP_FX_ROLE,
                             .fail = REP_FAIL_EPOCH_ENDED,
                             .deadline_ms = REP_NEVER};
    if (p->state == NODE_PARTITION_CLOSING || p->state == NODE_PARTITION_OPENING ||
        p->state == NODE_PARTITION_CREATING)
        return;                                      /* asked again when it is open */
    bool wanted = node_trash_wants(p) && !p->hidden; /* a second copy may be stale */
    p->to_trash = wanted && p->state != NODE_PARTITION_MISSING;
    p->set_aside = set_aside && !wanted;
    kb_log_info("partition", "event=leave tp=%s-%d set_aside=%d trash=%d", p->topic, p->index,
                (int)p->set_aside, (int)p->to_trash);
    p->assigned = false;
    p->leaving = true;
    node_partition_touch(p);
    p->retry_ms = 0;
    node_partition_run(p, &fx);
    node_partition_set_state(p, NODE_PARTITION_CLOSING);
    n->replicas->partitions_leaving++;
    if (p->log != NULL || p->dir_log != NULL) {
        node_partition_enqueue(p);
        return;
    }
    n->replicas->partitions_leaving--;
    node_partition_free(p);
}

static void leave_now(struct node_partition *p)
{
    if (p->to_trash && p->dir->full && may_skip_trash(p))
        skip_trash(p);
    if (p->log != NULL && !p->set_aside && !p->to_trash)
        log_close_to_delete(p->log, on_closed_to_leave, p);
    else if (p->log != NULL)
        log_close(p->log, on_closed_to_leave, p);
    else
        leave_closed(p);
}

/* ---- one after the other
 * ------------------------------------------------------------------------------------------ */

static struct node_line *line_of(struct node_partition *p)
{
    return p->leaving ? &p->dir->replicas->leaving_line : &p->dir->replicas->creating_line;
}

void node_partition_dequeue(struct node_partition *p)
{
    if (p->in_line)
        TAILQ_REMOVE(line_of(p), p, line_entries);
    p->in_line = false;
}

static size_t creations_max(struct node_dir *d)
{
    uint64_t durable_ms = d->replicas->durable_ms;
    bool has_writers = durable_ms != 0 && node_now(d->node) < durable_ms + WRITERS_MS;
    return has_writers ? CREATIONS_BESIDE_WRITERS_MAX : CREATIONS_RUNNING_MAX;
}

/* New logs first: somebody waits for them. */
static struct node_partition *line_first(struct node_dir *d)
{
    struct node_partition *p = TAILQ_FIRST(&d->replicas->creating_line);
    if (p != NULL)
        return d->replicas->creations_running < creations_max(d) ? p : NULL;
    p = TAILQ_FIRST(&d->replicas->leaving_line);
    bool is_kept = p != NULL && (p->to_trash || p->set_aside);
    return d->replicas->removals_running < (is_kept ? REMOVALS_RUNNING_MAX : DELETIONS_RUNNING_MAX)
               ? p
               : NULL;
}

/* Each holds up its disk's lane for some milliseconds: thousands at once would hold up what clients
 * wait for, until it looked like a stall (9.4). */
static void line_go_on(struct node_dir *d)
{
    struct node_partition *p = NULL;
    while ((p = line_first(d)) != NULL) {
        node_partition_dequeue(p);
        if (p->leaving) {
            d->replicas->removals_running++;
            leave_now(p);
        } else {
            d->replicas->creations_running++;
            if (!node_restore_start(p))
                create_now(p);
        }
    }
}

void node_partition_enqueue(struct node_partition *p)
{
    KB_ASSERT(!p->in_line);
    TAILQ_INSERT_TAIL(line_of(p), p, line_entries);
    p->in_line = true;
    line_go_on(p->dir);
}

static void line_done(struct node_dir *d, size_t *running)
{
    KB_ASSERT(*running > 0);
    --*running;
    /* If it stops, the rest waits for the next start. */
    if (!node_partitions_closing(d->node) && !d->node->freeing)
        line_go_on(d);
}
