/* Inherited history is not downloaded, so nothing else would notice that an object is gone. A loss
 * is an omission, because the rest of the topic is still worth having. */
#include "broker/features/restore/private.h"
#include "broker/features/tier/check.h"
#include "replication/tier/placeholder.h"

enum { CHECKS_MAX = 16 };

/* Of one partition. */
struct check {
    struct restore_inherited *all;
    const Kvorum__BackupTopic *topic; /* NULL: the slot is free */
    size_t partition;
    struct node_check *check;
    bool busy;
};

struct restore_inherited {
    struct node_task task;
    struct restore_driver *driver;
    size_t next_topic, next_partition; /* in meta_restore.topics, which no longer changes */
    struct check checks[CHECKS_MAX];
    char *losses[META_RESTORE_OMISSIONS_MAX];
    size_t losses_count;
    bool inherits;
};

static void conclude(struct check *c, int result, const char *object)
{
    struct restore_inherited *all = c->all;
    struct node *n = all->driver->task.node;
    c->busy = false;
    if (result == -KB_EIO) {
        restore_failed(n, &all->driver->attempts, false, "%s: %s", object,
                       node_tier_load_why(n, result));
        return;
    }
    if (result < 0 && all->losses_count < META_RESTORE_OMISSIONS_MAX)
        all->losses[all->losses_count++] = kb_arena_printf(
            &all->task.arena,
            "A part of the tiered history of %s-%zu cannot be read. %s: %s. For all "
            "such objects, see: kvorum backup verify",
            c->topic->name, c->partition, object, node_tier_load_why(n, result));
    node_retry_reset(n, &all->driver->attempts.retry);
    c->check = node_task_free(c->check);
    c->topic = NULL;
}

static void on_step(void *arg, const struct node_check_step *step)
{
    struct check *c = arg;
    if (step->entry != NULL && step->result == 0)
        node_check_next(c->check);
    else
        conclude(c, step->result, step->entry != NULL ? tier_entry_label(step->entry) : "");
}

static enum node_check_depth only_listed(void *arg, const struct tier_entry *object)
{
    return NODE_CHECK_LISTED;
}

static void start(struct check *c)
{
    const Kvorum__BackupPartition *p = c->topic->partitions[c->partition];
    const struct tier_entry manifest = node_finding_entry(p->tiered_manifest, p->start_offset,
                                                          p->tiered_end);
    const struct node_check_options options = {.by = {.kind = NODE_REFERRER_FOREIGN},
                                               .manifest = &manifest,
                                               .from = p->start_offset,
                                               .to = p->tiered_end,
                                               .depth = only_listed,
                                               .fn = on_step,
                                               .arg = c};
    c->all->inherits = true;
    c->check = node_check_start(&c->all->task, &options);
}

/* Gives c the next partition that downloads less than the backup has, if there is one. */
static void take_next(struct restore_inherited *all, struct check *c)
{
    const struct node_restores *restores = all->driver->all;
    const struct meta_restore *r = restore_of(restores);
    for (; all->next_topic < r->topics_count; all->next_topic++, all->next_partition = 0) {
        const struct meta_restore_topic *state = &r->topics[all->next_topic];
        const struct meta_topic *t = meta_image_topic_by_id(restores->task.node->image, &state->id);
        const Kvorum__BackupTopic *source =
            meta_topic_awaits_backup(t)
                ? restore_source_topic(restores, &t->mirrored->source_topic_id)
                : NULL;
        if (source == NULL)
            continue;
        /* The counts differ if a roll-forward has found other partitions since the topic began. */
        while (all->next_partition < source->n_partitions &&
               all->next_partition < state->partitions_count) {
            size_t i = all->next_partition++;
            if (source->partitions[i]->tiered_manifest != NULL &&
                state->partitions[i].size_bytes < source->partitions[i]->data_bytes) {
                *c = (struct check){.all = all, .topic = source, .partition = i};
                return;
            }
        }
    }
}

bool restore_check_inherited(struct restore_driver *d)
{
    bool ended = true;
    if (d->inherited == NULL) {
        d->inherited = kb_new(struct restore_inherited);
        d->inherited->driver = d;
        node_task_start(&d->inherited->task, node_root_task(d->task.node), NULL);
    }
    for (struct check *c = d->inherited->checks; c < d->inherited->checks + CHECKS_MAX; c++) {
        if (c->topic == NULL)
            take_next(d->inherited, c);
        ended = ended && c->topic == NULL;
        if (c->topic == NULL || c->busy)
            continue;
        c->busy = true;
        if (c->check != NULL)
            node_check_next(c->check);
        else
            start(c);
    }
    return ended;
}

void restore_omit_inherited(struct restore_driver *d)
{
    const Kvorum__BackupIndex *index = d->all->index->contents;
    /* A listing does not show corruption. */
    if (d->inherited->inherits && d->inherited->losses_count == 0 &&
        (index->summary->damaged > 0 ||
         restore_gaps_of(&restore_of(d->all)->options, index).records))
        restore_omit(d, kc_str("The backup is damaged or incomplete, so a part of the inherited "
                               "history may be corrupt. See: kvorum backup verify"));
    for (size_t i = 0; i < d->inherited->losses_count; i++)
        restore_omit(d, d->inherited->losses[i]);
}
