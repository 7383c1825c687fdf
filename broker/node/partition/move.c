/* A move copies the log while the replica serves. It then closes the log, completes the copy and
 * has the controller assign the replica to it. Neither log is open while that is undecided, so
 * whichever the image names after a crash has all records. */
#include "broker/node/partition/move.h"

#include "broker/node/partition/private.h"
#include "broker/node/partition/throttle.h"
#include "broker/node/quorum/freshness.h"
#include "coordinator/metadata/disks/directory.h"
#include "coordinator/metadata/trash.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"
#include "replication/log/copy.h"
#include "replication/log/ranges.h"

enum { POLL_MS = 20, IDLE_POLL_MS = 1000, FAILURE_KEPT_MS = 60000, YIELD_MS = 2000 };

enum phase {
    QUEUED,
    COPYING,
    CLOSING,    /* from here to OPENING, the replica does not serve */
    COMPLETING, /* the last pass, and the installation of the copy */
    ASSIGNING,
    OPENING,
    DELETING, /* the source */
    ENDED,
};

struct node_move {
    TAILQ_ENTRY(node_move) entries;
    enum phase phase;
    struct node_partition_key key;
    struct node_partition *source;    /* NULL once it has ended */
    struct node_partition *successor; /* while its log is being opened */
    struct node_dir *to;
    struct log_copy *copy;
    uint64_t charged_bytes; /* to the throttle */
    int32_t leader_epoch;   /* the last in which the source took part */
    int32_t asked_epoch;    /* the last partition epoch in which an assignment may take effect */
    bool sealed;            /* the source was closed without an error */
    bool has_copy;          /* the copy is installed, and equal to the source */
    bool waited;            /* for the switch, so the copy has fallen behind again */
    bool served;            /* the successor has opened its log, so the source is stale */
    bool opened_equal;
    /* After a yield: when the target's free space will have been measured again. */
    uint64_t resume_ms;
    uint64_t failed_ms; /* 0: it has not, or a request was told */
};

struct node_moves {
    struct node *node;
    TAILQ_HEAD(, node_move) queue; /* only the first is beyond QUEUED */
    TAILQ_HEAD(, node_move) ended; /* until the copy is discarded and the failure reported */
    struct kb_timer *timer;
    struct node_throttle *throttle;
    struct node_throttle_ticket ticket;
};

static struct node_moves *moves_of(const struct node_move *v)
{
    return v->to->node->replicas->moves;
}

/* All steps run from the timer, because they may add and free partitions. */
static void wake(void *arg)
{
    kb_timer_arm(((struct node_moves *)arg)->timer, 0);
}

static void enter(struct node_move *v, enum phase phase)
{
    v->phase = phase;
    wake(moves_of(v));
}

static void end(struct node_move *v)
{
    struct node_moves *all = moves_of(v);
    KB_ASSERT(v->successor == NULL);
    if (v->phase != QUEUED)
        node_throttle_release(&all->ticket);
    v->source->move = NULL;
    v->source = NULL;
    TAILQ_REMOVE(&all->queue, v, entries);
    TAILQ_INSERT_TAIL(&all->ended, v, entries);
    enter(v, ENDED);
}

/* The replica stays where it is. */
static void fail(struct node_move *v, const char *why)
{
    kb_log_warn("partition", "event=move_failed tp=%s-%d dir=%s why=%s", v->source->topic,
                v->source->index, KB_QUOTE(v->to->path), KB_QUOTE(why));
    v->failed_ms = node_now(v->to->node);
    v->has_copy = false;
    if (v->phase <= COPYING)
        end(v);
    else
        enter(v, ASSIGNING);
}

static void add_move(struct node_partition *p, struct node_dir *to)
{
    p->move = kb_new(struct node_move);
    *p->move = (struct node_move){.key = p->key, .source = p, .to = to, .asked_epoch = -1};
    TAILQ_INSERT_TAIL(&p->node->replicas->moves->queue, p->move, entries);
    enter(p->move, QUEUED);
}

/* Gives up a move whose target is too full (rule 9.17). A partial copy would keep the target's
 * space, and hold up the log's compaction and the other moves. So the move begins again when the
 * whole log fits. */
static void yield(struct node_move *v)
{
    struct node_partition *p = v->source;
    end(v);
    add_move(p, v->to);
    p->move->resume_ms = node_now(p->node) + YIELD_MS;
}

static bool waits_for_room(const struct node_move *v)
{
    return v->phase == QUEUED && v->to->state == NODE_DIR_ONLINE &&
           (node_now(v->to->node) < v->resume_ms ||
            log_volume_room(log_dir_volume(v->to->store), KC_SPACE_COPY) <
                log_size_bytes(v->source->log));
}

static bool is_writable(const struct node_dir *d)
{
    return d->state == NODE_DIR_ONLINE && !d->stalled;
}

/* Returns whether the copy can take its next step. Fails the move if it never can. */
static bool check_copy(struct node_move *v)
{
    struct log_copy_status s = log_copy_status(v->copy);
    if (s.yielded && v->phase == COPYING) {
        yield(v);
    } else if (s.error < 0) {
        char *why = kb_asprintf("cannot %s: %s",
                                s.error_in_target ? "write the copy" : "read the log",
                                kb_err_text(s.error));
        fail(v, why);
        (void)kb_free(why);
    } else if (!is_writable(v->to) || node_partition_is_offline(v->source)) {
        fail(v, "a directory is offline, full or stalled");
    } else {
        return !s.busy;
    }
    return false;
}

/* ---- while the replica serves ---- */

static void begin(struct node_move *v)
{
    struct node_partition *p = v->source;
    v->copy = log_copy_new(p->log, v->to->store, v->to->disk, p->topic, p->index, wake,
                           moves_of(v));
    enter(v, COPYING);
}

static void on_closed(struct log *log, void *user, int result)
{
    struct node_partition *p = user;
    if (result == -KB_EIO)
        p->node->disk_failed(p->dir, result);
    if (result == 0)
        log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_DURABLE, log_end_offset(log));
    if (p->move != NULL && p->move->phase == CLOSING && result != -KB_EIO) {
        p->move->sealed = result == 0;
        if (result == 0)
            enter(p->move, COMPLETING);
        else
            fail(p->move, kb_err_text(result));
    }
    p->dir->replicas->close_failed |= result < 0;
    p->dir->replicas->partitions_closing--;
    node_partitions_check_closed(p->node);
}

static void close_source(struct node_move *v)
{
    struct node_partition *p = v->source;
    v->phase = CLOSING;
    v->leader_epoch = rep_leader_epoch(p->rep);
    node_partition_withdraw(p, REP_FAIL_EPOCH_ENDED);
    p->dir->replicas->partitions_closing++;
    log_close(p->log, on_closed, p);
}

/* The pause must be short, and the replica must have no state that its files lack. */
static bool can_switch(const struct node_move *v)
{
    const struct node_partition *p = v->source;
    enum rep_state state = rep_state(p->rep);
    int32_t epoch = 0;
    return (state == REP_LEADER || state == REP_FOLLOWER || state == REP_IDLE) &&
           rep_standing_report(p->rep, &epoch) == REP_REPORT_NONE &&
           !node_upkeep_hooks(p)->is_compacting(p) && !node_upkeep_hooks(p)->is_trimming(p) &&
           !p->dir->hung && !v->to->hung && log_copy_can_install(v->copy) &&
           p->node->state == NODE_RUNNING && node_image_is(p->node, NODE_IMAGE_CURRENT);
}

static void copy_more(struct node_move *v)
{
    struct node_moves *all = moves_of(v);
    struct node_partition *p = v->source;
    struct log_copy_status s = log_copy_status(v->copy);
    if (rep_log_state(p->rep) == REP_LOG_DAMAGED) {
        fail(v, "the log is corrupt");
        return;
    }
    if (!check_copy(v))
        return;
    if (s.io_bytes > v->charged_bytes)
        node_throttle_charge(&all->ticket, (size_t)(s.io_bytes - v->charged_bytes), false);
    v->charged_bytes = s.io_bytes;
    if (s.state == LOG_COPY_CAUGHT_UP && !can_switch(v)) {
        v->waited = true;
    } else if (s.state == LOG_COPY_CAUGHT_UP && !v->waited) {
        close_source(v);
    } else {
        size_t allowed = node_throttle_acquire(all->throttle, &all->ticket);
        if (allowed == 0)
            return;
        v->waited = false;
        log_copy_step(v->copy, p->log, allowed);
    }
}

/* ---- the switch ---- */

static void complete(struct node_move *v)
{
    enum log_copy_state state = log_copy_status(v->copy).state;
    if (!check_copy(v))
        return;
    v->has_copy = state == LOG_COPY_INSTALLED;
    if (v->has_copy)
        enter(v, ASSIGNING);
    else if (state == LOG_COPY_COMPLETE)
        log_copy_install(v->copy, v->source->dir_log);
    else
        log_copy_step(v->copy, v->source->log, SIZE_MAX);
}

static void open_in(struct node_move *v, struct node_dir *d)
{
    struct node_partition *source = v->source;
    struct node_partition *p = node_partition_new(d, source->topic, &source->topic_id,
                                                  source->index);
    p->assigned = true;
    p->traffic = source->traffic;
    p->deleted_end = source->deleted_end;
    p->dir_log = d == v->to ? log_copy_take(v->copy) : source->dir_log;
    v->has_copy = d == v->to;
    if (!v->has_copy)
        source->dir_log = NULL;
    node_partition_reopen(p, v->sealed);
    p->move = v;
    v->successor = p;
    enter(v, OPENING);
}

/* A deleted topic's log must be where a restore will look for it. */
static bool is_deleted_in_target(const struct node_move *v)
{
    const struct node_partition *p = v->source;
    const struct meta_topic *t = meta_trash_find(p->node->image, &p->topic_id);
    return node_dir_assigned(p->node, meta_topic_partition(t, p->index)) == v->to;
}

/* A move that has failed passes here too: a new replica object needs a new leader epoch, and an
 * earlier request may still assign the copy. */
static void assign(struct node_move *v)
{
    struct node_partition *p = v->source;
    struct node *n = p->node;
    const struct meta_partition *m = meta_image_partition(n->image, &p->topic_id, p->index);
    bool is_replica = meta_replica_directory(m, n->config.node_id) != NULL;
    struct node_dir *d = v->has_copy && (is_replica || is_deleted_in_target(v)) ? v->to : p->dir;
    if (v->has_copy && v->to->state != NODE_DIR_ONLINE) {
        fail(v, "the directory is offline");
    } else if (d->state != NODE_DIR_ONLINE) {
        n->replicas->refresh_soon = true;
        end(v);
    } else if (!is_replica ||
               (node_dir_assigned(n, m) == d && m->partition_epoch > v->asked_epoch &&
                (m->leader < 0 || m->leader_epoch > v->leader_epoch))) {
        open_in(v, d);
    } else {
        v->asked_epoch = m->partition_epoch;
        node_assign_directory(d, m);
    }
}

/* A source that still has its files becomes a stray log. */
static void release_source(struct node_move *v)
{
    struct node_partition *p = v->source;
    end(v);
    p->node->replicas->refresh_soon = true;
    if (node_partition_is_offline(p))
        return;
    p->log = log_free(p->log);
    if (p->dir_log == NULL) {
        node_partition_free(p);
        return;
    }
    p->set_aside = true;
    p->node->replicas->partitions_leaving++;
    node_partition_enqueue(p);
}

static void on_deleted(void *arg, int result)
{
    struct node_moves *all = arg;
    node_partitions_path_freed(all->node);
    wake(all);
}

static void judge_successor(struct node_move *v)
{
    struct node_partition *p = v->source;
    bool online = v->to->state == NODE_DIR_ONLINE;
    if (v->has_copy && !online && !v->served) {
        fail(v, "the directory is offline");
    } else if (v->has_copy && online && v->opened_equal && !node_partition_is_offline(p)) {
        log_dir_forget(p->dir->store, p);
        log_dir_delete(p->dir->store, p->dir_log, on_deleted, moves_of(v));
        p->dir_log = NULL;
        enter(v, DELETING);
    } else {
        release_source(v);
    }
}

static bool is_being_deleted(const struct node_partition *p)
{
    return !node_partition_is_offline(p) && !p->dir->hung &&
           log_dir_is_leaving(p->dir->store, p->topic, p->index);
}

void node_move_state_changed(struct node_partition *p)
{
    struct node_move *v = p->move;
    if (v->phase <= COPYING) { /* the log is being removed or replaced */
        end(v);
        return;
    }
    if (p != v->successor || p->state == NODE_PARTITION_OPENING ||
        p->state == NODE_PARTITION_FAILED)
        return;
    const struct log *original = v->source->log;
    v->served = p->state != NODE_PARTITION_CLOSING;
    v->opened_equal = p->state == NODE_PARTITION_OPEN && p->log_state != LOG_DAMAGED &&
                      log_end_offset(p->log) == log_end_offset(original) &&
                      (!log_has_ranges(p->log) || log_has_ranges(original));
    v->successor = NULL;
    p->move = NULL;
    wake(moves_of(v));
}

/* ---- the queue ---- */

bool node_move_is_running(const struct node_partition *p)
{
    const struct node_moves *all = p->node->replicas->moves;
    const struct node_move *v = all != NULL ? TAILQ_FIRST(&all->queue) : NULL;
    return v != NULL && v->phase != QUEUED && memcmp(&v->key, &p->key, sizeof(p->key)) == 0;
}

bool node_moves_exist(const struct node *n)
{
    return n->replicas->moves != NULL && !TAILQ_EMPTY(&n->replicas->moves->queue);
}

bool node_move_waits_for(const struct node_dir *d)
{
    const struct node_moves *all = d->node->replicas->moves;
    for (const struct node_move *v = all != NULL ? TAILQ_FIRST(&all->queue) : NULL; v != NULL;
         v = TAILQ_NEXT(v, entries)) {
        if (v->to == d && waits_for_room(v))
            return true;
    }
    return false;
}

static void let_others_pass(struct node_move *v)
{
    TAILQ_REMOVE(&moves_of(v)->queue, v, entries);
    TAILQ_INSERT_TAIL(&moves_of(v)->queue, v, entries);
}

static void advance(struct node_move *v)
{
    if (waits_for_room(v))
        let_others_pass(v);
    else if (v->phase == QUEUED)
        begin(v);
    else if (v->phase == COPYING)
        copy_more(v);
    else if (v->phase == CLOSING && node_partition_is_offline(v->source))
        fail(v, "its directory is offline");
    else if (v->phase == COMPLETING)
        complete(v);
    else if (v->phase == ASSIGNING)
        assign(v);
    else if (v->phase == OPENING && v->successor == NULL)
        judge_successor(v);
    else if (v->phase == DELETING && !is_being_deleted(v->source))
        release_source(v);
}

static void discard_copy(struct node_move *v)
{
    struct log_copy_status s = log_copy_status(v->copy);
    if (s.busy)
        return;
    if (s.error == -KB_EIO && s.error_in_target)
        v->to->node->disk_failed(v->to, s.error);
    if (v->to->state == NODE_DIR_ONLINE)
        log_copy_discard(v->copy, on_deleted, moves_of(v));
    v->copy = log_copy_free(v->copy);
    node_partitions_path_freed(v->to->node);
}

static void on_timer(void *arg)
{
    struct node_moves *all = arg;
    struct node_move *v = TAILQ_FIRST(&all->queue);
    struct node_move *next = NULL;
    if (node_partitions_closing(all->node))
        return;
    if (v != NULL || !TAILQ_EMPTY(&all->ended))
        kb_timer_arm(all->timer, v != NULL ? POLL_MS : IDLE_POLL_MS);
    if (v != NULL)
        advance(v);
    if (v != NULL && v->failed_ms != 0 && v->copy != NULL)
        discard_copy(v);
    TAILQ_FOREACH_SAFE(v, &all->ended, entries, next)
    {
        if (v->copy != NULL)
            discard_copy(v);
        if (v->copy == NULL &&
            (v->failed_ms == 0 || node_now(all->node) >= v->failed_ms + FAILURE_KEPT_MS)) {
            TAILQ_REMOVE(&all->ended, v, entries);
            (void)kb_free(v);
        }
    }
}

static struct node_moves *moves_new(struct node *n)
{
    struct node_moves *all = kb_new(struct node_moves);
    all->node = n;
    TAILQ_INIT(&all->queue);
    TAILQ_INIT(&all->ended);
    all->timer = kb_timer_new(n->env, on_timer, all);
    all->throttle = node_throttle_new(n, "replica.alter.log.dirs.io.max.bytes.per.second");
    all->ticket = (struct node_throttle_ticket){.granted = wake, .arg = all};
    return all;
}

void node_moves_free(struct node *n)
{
    struct node_moves *all = n->replicas->moves;
    struct node_move *v = NULL;
    struct node_move *next = NULL;
    if (all == NULL)
        return;
    TAILQ_CONCAT(&all->ended, &all->queue, entries);
    TAILQ_FOREACH_SAFE(v, &all->ended, entries, next)
    {
        (void)log_copy_free(v->copy);
        (void)kb_free(v);
    }
    node_throttle_release(&all->ticket);
    (void)node_throttle_free(all->throttle);
    (void)kb_timer_free(all->timer);
    n->replicas->moves = kb_free(all);
}

/* ---- requests ---- */

const struct node_partition *node_move_switching(const struct node *n,
                                                 const struct kb_uuid *topic_id, int32_t index)
{
    const struct node_moves *all = n->replicas->moves;
    const struct node_move *v = all != NULL ? TAILQ_FIRST(&all->queue) : NULL;
    return v != NULL && v->phase > COPYING && v->source->index == index &&
                   kb_uuid_equal(&v->source->topic_id, topic_id)
               ? v->source
               : NULL;
}

static bool take_failure(struct node_moves *all, const struct node_partition *p,
                         const struct node_dir *to)
{
    struct node_move *v = NULL;
    TAILQ_FOREACH(v, &all->ended, entries)
    {
        if (v->failed_ms != 0 && v->to == to && memcmp(&v->key, &p->key, sizeof(p->key)) == 0) {
            v->failed_ms = 0;
            return true;
        }
    }
    return false;
}

static enum kw_error enqueue(struct node_partition *p, struct node_dir *to)
{
    struct node *n = p->node;
    const struct meta_directory named = {.path = to->absolute_path};
    if (n->replicas->moves == NULL)
        n->replicas->moves = moves_new(n);
    if (meta_directory_cordoned(n->image, n->config.node_id, &named))
        return KW_INVALID_REPLICA_ASSIGNMENT;
    if (take_failure(n->replicas->moves, p, to) || !is_writable(to))
        return KW_KAFKA_STORAGE_ERROR;
    if (p->move != NULL)
        end(p->move);
    add_move(p, to);
    return KW_NONE;
}

enum kw_error node_move_request(struct node *n, const struct meta_partition *m, struct node_dir *to)
{
    const struct node_partition *switching = node_move_switching(n, &m->topic->id, m->index);
    struct node_partition *p = node_partition_find(n, &m->topic->id, m->index);
    const struct node_dir *assigned = node_dir_assigned(n, m);
    if (switching != NULL)
        return switching->move->to == to && switching->move->failed_ms == 0
                   ? KW_NONE
                   : KW_REPLICA_NOT_AVAILABLE;
    if (assigned == NULL || assigned->state != NODE_DIR_ONLINE)
        return KW_KAFKA_STORAGE_ERROR;
    if (assigned == to) {
        if (p != NULL && p->move != NULL)
            end(p->move);
        return KW_NONE;
    }
    if (p == NULL || p->state != NODE_PARTITION_OPEN || p->dir != assigned)
        return KW_REPLICA_NOT_AVAILABLE;
    return p->move != NULL && p->move->to == to ? KW_NONE : enqueue(p, to);
}

bool node_move_progress(struct node *n, const struct kb_uuid *topic_id, int32_t index,
                        struct node_move_progress *ret)
{
    const struct node_partition *p = node_move_switching(n, topic_id, index);
    if (p == NULL)
        p = node_partition_find(n, topic_id, index);
    if (p == NULL || p->move == NULL)
        return false;
    const struct node_move *v = p->move;
    uint64_t size = log_size_bytes(p->log);
    uint64_t copied = v->copy != NULL ? log_copy_status(v->copy).size_bytes : 0;
    int64_t offsets = log_end_offset(p->log) - log_start_offset(p->log);
    double lag = copied < size ? (double)offsets * (double)(size - copied) / (double)size : 0;
    *ret = (struct node_move_progress){.from = p->dir,
                                       .to = v->to,
                                       .waits = waits_for_room(v),
                                       .size_bytes = size,
                                       .copied_bytes = copied,
                                       .offset_lag = lag < (double)offsets ? (int64_t)lag
                                                                           : offsets};
    return true;
}
