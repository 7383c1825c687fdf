/* Writes the offsets of consumer groups and the start offsets of share groups. Clients cannot read
 * the topics yet, so every write may be repeated. */
#include <stdlib.h>

#include "broker/node/quorum/quorum.h"
#include "broker/features/restore/private.h"
#include "broker/node/share/admin_task.h"
#include "broker/node/share/share.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"

enum {
    STEP_GROUPS = 64,
    STEP_BYTES = 1 << 20, /* one more group may follow */
};

/* A topic that awaits its records. */
struct target {
    struct kb_uuid source_id; /* first */
    struct kb_uuid id;
    const Kvorum__BackupTopic *source;
};

/* In the scratch arena. */
struct restore_share_write {
    struct node_share_admin_op op;
    struct restore_driver *driver;
    const Kvorum__BackupGroup *group;
};

struct writer {
    struct restore_driver *driver;
    struct target *targets;
    size_t targets_count;
    size_t bytes;
};

static int target_order(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct kb_uuid));
}

static void find_targets(struct writer *w)
{
    struct restore_driver *d = w->driver;
    const struct meta_restore *r = restore_of(d->all);
    w->targets = kb_arena_new_array(&d->task.scratch, struct target, r->topics_count + 1);
    for (size_t i = 0; i < r->topics_count; i++) {
        const struct meta_topic *t = meta_image_topic_by_id(d->task.node->image, &r->topics[i].id);
        const Kvorum__BackupTopic *source =
            meta_topic_awaits_backup(t)
                ? restore_source_topic(d->all, &t->mirrored->source_topic_id)
                : NULL;
        if (source != NULL)
            w->targets[w->targets_count++] = (struct target){t->mirrored->source_topic_id, t->id,
                                                             source};
    }
    qsort(w->targets, w->targets_count, sizeof(*w->targets), target_order);
}

static const struct target *target_of(const struct writer *w, const Kvorum__BackupGroup__Topic *t)
{
    return bsearch(t->topic_id.data, w->targets, w->targets_count, sizeof(*w->targets),
                   target_order);
}

/* -1: the backup does not have the partition. */
static int64_t offset_of(const struct target *to, const Kvorum__BackupGroup__Topic *t, size_t i)
{
    if (to == NULL || (size_t)t->partitions[i] >= to->source->n_partitions)
        return -1;
    const Kvorum__BackupPartition *p = to->source->partitions[t->partitions[i]];
    int64_t end = p->end_offset;
    /* Below the start, a consumer would apply auto.offset.reset, and might skip to the end. */
    if (t->offsets[i] < p->start_offset && !KB_MUTANT("restore-offsets-not-raised"))
        return p->start_offset;
    return t->offsets[i] < end || KB_MUTANT("restore-offsets-not-clamped") ? t->offsets[i] : end;
}

static struct kw_str id_of(const Kvorum__BackupGroup *g)
{
    return import_str_of(&g->id);
}

/* Returns whether the coordinator has taken it. */
static bool take_result(struct restore_driver *d, const Kvorum__BackupGroup *g, int32_t error)
{
    const char *why = error == KW_NON_EMPTY_GROUP ? "a group of another type has that id here"
                      : error == KW_OFFSET_METADATA_TOO_LARGE
                          ? "their metadata exceeds offset.metadata.max.bytes"
                      : error == KW_INVALID_GROUP_ID    ? "its id is not valid here"
                      : error == KW_UNSUPPORTED_VERSION ? "share groups are not enabled here"
                                                        : NULL;
    if (why != NULL)
        restore_omit(d, kb_arena_printf(&d->task.scratch,
                                        "Offsets of group %s are left out, because %s.",
                                        KB_QUOTE_BYTES(id_of(g).data, id_of(g).size), why));
    else if (error != KW_NONE)
        node_task_error(
            &d->task,
            "The coordinator of group %s is not available, or has reached a limit (%s). If "
            "this lasts, check kvorum health.",
            KB_QUOTE_BYTES(id_of(g).data, id_of(g).size), kw_error_name(error));
    return error == KW_NONE;
}

static Kvorum__MirrorPeerRequest request_for(struct restore_driver *d, const Kvorum__BackupGroup *g)
{
    Kvorum__MirrorPeerRequest q = KVORUM__MIRROR_PEER_REQUEST__INIT;
    KC_SET(&q, applied_index, node_quorum_applied(d->task.node));
    KC_SET(&q, restore_id, d->all->id);
    import_add_group(&q, &d->task.scratch, id_of(g), g->share);
    return q;
}

/* After an error the whole step is repeated, so nothing more is sent. */
static void send_group(struct node_task *t, Kvorum__MirrorPeerRequest q, import_response_fn *fn,
                       void *arg)
{
    if (t->error == NULL && import_ensure_offsets_topic(t->node))
        import_send_groups(t, &q, fn, arg);
    else
        node_task_error(t, NODE_OFFSETS_TOPIC " has not been created yet. If this lasts, check "
                                              "offsets.topic.replication.factor.");
}

/* ---- consumer groups ---- */

static void on_written(struct node_task *t, void *arg, const Kvorum__MirrorPeerResponse *r)
{
    (void)take_result((struct restore_driver *)t, arg, import_group_error(r, 0, 1));
}

static void write_group(struct writer *w, Kvorum__BackupGroup *g)
{
    struct node_task *t = &w->driver->task;
    Kvorum__MirrorPeerRequest q = KVORUM__MIRROR_PEER_REQUEST__INIT;
    size_t begin_bytes = w->bytes;
    for (size_t i = 0; i < g->n_topics; i++) {
        const Kvorum__BackupGroup__Topic *from = g->topics[i];
        const struct target *target = target_of(w, from);
        for (size_t k = 0; k < from->n_partitions; k++) {
            int64_t offset = offset_of(target, from, k);
            if (offset < 0)
                continue;
            if (w->bytes == begin_bytes)
                q = request_for(w->driver, g);
            import_add_offset(&q, &t->scratch,
                              (struct import_offset){&target->id, from->partitions[k], offset,
                                                     import_str_of(&from->metadata[k])});
            w->bytes += IMPORT_OFFSET_BYTES + from->metadata[k].len;
            if (w->bytes - begin_bytes < IMPORT_REQUEST_BYTES)
                continue;
            send_group(t, q, on_written, g);
            begin_bytes = w->bytes;
        }
    }
    if (w->bytes > begin_bytes)
        send_group(t, q, on_written, g);
}

/* ---- share groups ---- */

static void on_reset(void *arg, enum kw_error error, const struct node_share_offset *summary,
                     size_t summary_count)
{
    struct restore_share_write *s = arg;
    (void)take_result(s->driver, s->group, error);
}

static void on_share_group_exists(struct node_task *t, void *arg,
                                  const Kvorum__MirrorPeerResponse *r)
{
    struct restore_share_write *s = arg;
    if (take_result(s->driver, s->group, import_group_error(r, 0, 1)))
        node_share_admin_call(t, s->op, on_reset, s);
}

static void write_share_group(struct writer *w, const Kvorum__BackupGroup *g)
{
    struct restore_driver *d = w->driver;
    struct node *n = d->task.node;
    struct node_share_offset *starts = NULL;
    size_t count = 0;
    for (size_t i = 0; i < g->n_topics; i++) {
        const struct target *target = target_of(w, g->topics[i]);
        for (size_t k = 0; k < g->topics[i]->n_partitions; k++) {
            int64_t offset = offset_of(target, g->topics[i], k);
            if (offset >= 0)
                *NODE_PUSH(&d->task.scratch, starts, count) =
                    (struct node_share_offset){.topic_id = target->id,
                                               .partition = g->topics[i]->partitions[k],
                                               .start_offset = offset};
        }
    }
    w->bytes += count * IMPORT_OFFSET_BYTES;
    if (count == 0 || !take_result(d, g, node_share_enabled(n) ? KW_NONE : KW_UNSUPPORTED_VERSION))
        return;
    if (!import_ensure_share_topic(n)) {
        node_task_error(&d->task,
                        NODE_SHARE_STATE_TOPIC " has not been created yet. If this lasts, "
                                               "check its replication factor.");
        return;
    }
    struct restore_share_write *s = kb_arena_new(&d->task.scratch, struct restore_share_write);
    s->driver = d;
    s->group = g;
    s->op = (struct node_share_admin_op){NODE_SHARE_RESET, id_of(g), starts, count};
    send_group(&d->task, request_for(d, g), on_share_group_exists, s);
}

void restore_write_groups(struct restore_driver *d, const Kvorum__BackupIndex *index)
{
    struct writer w = {.driver = d};
    size_t at = d->step.next_item;
    find_targets(&w);
    for (size_t sent = 0; at < index->n_groups && sent < STEP_GROUPS && w.bytes < STEP_BYTES;
         at++) {
        size_t before = w.bytes;
        if (index->groups[at]->share)
            write_share_group(&w, index->groups[at]);
        else
            write_group(&w, index->groups[at]);
        sent += w.bytes > before;
    }
    d->step.items = (uint32_t)(at - d->step.next_item);
    d->step.last = at >= index->n_groups;
}
