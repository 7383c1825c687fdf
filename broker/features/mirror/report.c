/* Updates for the controller: source epochs, halts, seals and progress. One is in flight at a time.
 * None is repeated: if it fails, its copy meets the same condition again. */
#include "broker/features/mirror/update.h"
#include "broker/features/mirror/fetch_private.h"
#include "broker/features/mirror/mirror.h"

enum {
    POLL_MS = 10,
    PARTITIONS_MAX = 1000, /* with their messages, they fit in an update */
};

static void send_reports(struct node_task *t);

void mirror_report(struct mirror_copy *c)
{
    struct node_mirrors *all = c->node->mirrors;
    if (!c->report.queued)
        TAILQ_INSERT_TAIL(&all->reports, c, report.entries);
    c->report.queued = true;
    if (node_task_is_idle(&all->reporter))
        node_task_then(&all->reporter, send_reports);
}

void mirror_report_forget(struct mirror_copy *c)
{
    if (c->report.queued)
        TAILQ_REMOVE(&c->node->mirrors->reports, c, report.entries);
    c->report.queued = c->report.sent = false;
}

static void conclude(struct mirror_copy *c, bool failed)
{
    bool same = c->state == c->report.sent_for;
    mirror_report_forget(c);
    if (same && c->state == COPY_NEW_EPOCH && failed)
        mirror_copy_retry(c, "the controller did not record the source's leader epoch. If this "
                             "lasts, check kvorum health");
    else if (same && c->state == COPY_NEW_EPOCH)
        mirror_copy_take_held(c, NULL);
    else if (same && c->state == COPY_HALTING)
        mirror_copy_set_state(c, COPY_UNROUTED); /* unless the image has stopped it by then */
    else if (c->state == COPY_NEW_EPOCH || c->state == COPY_HALTING || c->state == COPY_SEALING)
        mirror_report(c);
}

static bool is_refused(const Kvorum__MirrorUpdateResult *result, uint32_t item)
{
    for (size_t i = 0; i < result->n_refusals; i++) {
        if (result->refusals[i]->item == item)
            return true;
    }
    return false;
}

static void on_updated(void *arg, const Kvorum__MirrorUpdateResult *result)
{
    struct node *n = arg;
    struct node_mirrors *all = n->mirrors;
    struct mirror_copy *c = NULL;
    struct mirror_copy *next = NULL;
    bool failed = result->error != KW_NONE;
    node_task_after(&all->reporter,
                    node_retry_update(n, &all->reporter.retry, !failed && result->n_refusals == 0),
                    send_reports);
    TAILQ_FOREACH_SAFE(c, &all->reports, report.entries, next)
    {
        if (c->report.sent)
            conclude(c, failed || is_refused(result, c->report.item));
    }
}

/* An epoch is committed only for a log that no later leader can lack a part of. */
static bool is_ready(struct mirror_copy *c)
{
    const struct node_partition *p = c->partition;
    if (c->state == COPY_NEW_EPOCH)
        return node_partition_high_watermark(p) >= node_partition_log_end(p);
    if (c->state != COPY_SEALING)
        return true;
    const struct meta_partition *m = mirror_copy_metadata(c);
    return c->report.sealed && m != NULL && meta_mirror_needs_seal(m);
}

static void add_progress(struct mirror_copy *c, Kvorum__MirrorPartitionUpdate *u)
{
    struct mirror_progress p = mirror_lag_progress(c);
    if (p.source_end < 0)
        return;
    KC_SET(u, source_end, p.source_end);
    KC_SET(u, lag_records, p.lag_records);
    KC_SET(u, source_ms, c->source.heard_ms);
    KC_SET(u, complete_as_of_ms, c->complete_ms);
    u->has_caught_up = u->caught_up = c->caught_up;
    c->report.progress_ms = node_now(c->node);
}

static void describe(struct mirror_copy *c, Kvorum__MirrorPartitionUpdate *u)
{
    kvorum__mirror_partition_update__init(u);
    KC_SET(u, topic_id, (ProtobufCBinaryData){sizeof(c->key.topic_id), c->key.topic_id});
    KC_SET(u, partition, c->key.index);
    KC_SET(u, leader_epoch, c->leader_epoch);
    if (c->state == COPY_NEW_EPOCH) {
        KC_SET(u, source_epoch, c->report.epoch);
        KC_SET(u, source_epoch_offset, c->report.epoch_offset);
    } else if (c->state == COPY_HALTING) {
        u->halt_reason = (char *)c->report.halt_reason;
        u->halt_message = c->error;
    } else if (c->state == COPY_SEALING) {
        KC_SET(u, sealed, true);
        node_mirror_report_end(c->partition, u);
    }
    add_progress(c, u);
    c->report.sent = true;
    c->report.sent_for = c->state;
}

/* Sealing may end leaderships, which changes the queue. */
static void seal(struct node_mirrors *all)
{
    struct mirror_copy *c = NULL;
    struct mirror_copy *next = NULL;
    for (c = TAILQ_FIRST(&all->reports); c != NULL && c->report.queued; c = next) {
        next = TAILQ_NEXT(c, report.entries);
        if (c->state == COPY_SEALING && !c->report.sealed)
            c->report.sealed = node_mirror_seal(c->partition);
    }
}

static void send_reports(struct node_task *t)
{
    struct node *n = t->node;
    struct node_mirrors *all = n->mirrors;
    Kvorum__MirrorUpdate update = KVORUM__MIRROR_UPDATE__INIT;
    struct mirror_copy *c = NULL;
    size_t capacity = 0;
    if (TAILQ_EMPTY(&all->reports))
        return;
    seal(all);
    node_task_cancel(t); /* this step also takes what sealing has queued */
    TAILQ_FOREACH(c, &all->reports, report.entries)
    {
        if (update.n_partitions == PARTITIONS_MAX || !is_ready(c))
            continue;
        kb_array_reserve(update.partitions, update.n_partitions, capacity);
        update.partitions[update.n_partitions] = kb_new(Kvorum__MirrorPartitionUpdate);
        c->report.item = (uint32_t)update.n_partitions;
        describe(c, update.partitions[update.n_partitions++]);
    }
    if (update.n_partitions > 0)
        (void)node_mirror_update_send(t, &update, on_updated, n);
    else
        node_task_after(t, POLL_MS, send_reports);
    for (size_t i = 0; i < update.n_partitions; i++)
        (void)kb_free(update.partitions[i]);
    (void)kb_free(update.partitions);
}

void mirror_reports_init(struct node *n)
{
    TAILQ_INIT(&n->mirrors->reports);
    node_task_init(&n->mirrors->reporter, n);
}

void mirror_reports_free(struct node *n)
{
    node_task_release(&n->mirrors->reporter);
}
