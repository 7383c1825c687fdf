/* Inherited history is not downloaded, so nothing else would notice that an object is gone. This
 * reads each object's footer. A loss is an omission: the rest of the topic is still worth having.
 */
#include "broker/node/restore/private.h"
#include "broker/node/tier/scan.h"

enum { CHECKS_MAX = 16 };

/* Of one partition. */
struct check {
    struct restore_inherited *all;
    const Kvorum__BackupTopic *topic; /* NULL: the slot is free */
    size_t partition;
    struct node_tier_load *load;
    struct node_tier_scan *scan;
    bool busy;
};

struct restore_inherited {
    struct restore_driver *driver;
    size_t next_topic, next_partition; /* in meta_restore.topics, which no longer changes */
    struct check checks[CHECKS_MAX];
    char *losses[META_RESTORE_OMISSIONS_MAX];
    size_t losses_count;
};

static void conclude(struct check *c, int result, const char *object)
{
    struct restore_inherited *all = c->all;
    struct node *n = all->driver->task.node;
    c->busy = false;
    if (result == -KB_EIO) {
        restore_trouble_add(&all->driver->trouble, node_now(n), false, "%s: %s", object,
                            node_tier_load_why(n, result));
        return;
    }
    if (result < 0 && all->losses_count < META_RESTORE_OMISSIONS_MAX)
        all->losses[all->losses_count++] =
            kb_asprintf("A part of the tiered history of %s-%zu cannot be read. %s: %s. For all "
                        "such objects, see: kvorum backup verify",
                        c->topic->name, c->partition, object, node_tier_load_why(n, result));
    restore_trouble_clear(&all->driver->trouble);
    c->scan = node_tier_scan_free(c->scan);
    c->topic = NULL;
}

static void on_scanned(void *arg, int result, const struct node_tier_piece *piece)
{
    struct check *c = arg;
    KB_ASSERT(piece == NULL);
    conclude(c, result, node_tier_scan_name(c->scan));
}

static void on_manifest(void *arg, int result, struct tier_manifest *m)
{
    struct check *c = arg;
    const Kvorum__BackupPartition *p = c->topic->partitions[c->partition];
    c->load = NULL;
    if (result < 0) {
        conclude(c, result, p->tiered_manifest);
        return;
    }
    c->scan = node_tier_scan_new(c->all->driver->task.node, m, p->start_offset, NULL);
    tier_manifest_release(m);
    node_tier_scan_skip_batches(c->scan);
    node_tier_scan_next(c->scan, on_scanned, c);
}

/* Gives c the next partition that downloads less than the backup has, if there is one. */
static void take_next(struct restore_inherited *all, struct check *c)
{
    const struct node_restores *restores = all->driver->all;
    const struct meta_restore *r = restore_of(restores);
    for (; all->next_topic < r->topics_count; all->next_topic++, all->next_partition = 0) {
        const struct meta_restore_topic *state = &r->topics[all->next_topic];
        const struct meta_topic *t = meta_image_topic_by_id(restores->node->image, &state->id);
        const Kvorum__BackupTopic *source =
            meta_topic_awaits_backup(t)
                ? restore_source_topic(restores, &t->mirrored->source_topic_id)
                : NULL;
        if (source == NULL || source->n_partitions != state->partitions_count)
            continue;
        while (all->next_partition < source->n_partitions) {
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
    }
    for (struct check *c = d->inherited->checks; c < d->inherited->checks + CHECKS_MAX; c++) {
        if (c->topic == NULL)
            take_next(d->inherited, c);
        ended = ended && c->topic == NULL;
        if (c->topic == NULL || c->busy)
            continue;
        c->busy = true;
        if (c->scan != NULL)
            node_tier_scan_next(c->scan, on_scanned, c);
        else
            c->load = node_tier_load_manifest(
                d->task.node, c->topic->partitions[c->partition]->tiered_manifest, on_manifest, c);
    }
    return ended;
}

void restore_omit_inherited(struct restore_driver *d)
{
    for (size_t i = 0; i < d->inherited->losses_count; i++)
        restore_omit(d, d->inherited->losses[i]);
}

struct restore_inherited *restore_inherited_free(struct restore_inherited *all)
{
    for (size_t i = 0; all != NULL && i < CHECKS_MAX; i++) {
        (void)node_tier_load_cancel(all->checks[i].load);
        (void)node_tier_scan_free(all->checks[i].scan);
    }
    for (size_t i = 0; all != NULL && i < all->losses_count; i++)
        (void)kb_free(all->losses[i]);
    return kb_free(all);
}
