#include "broker/node/partition/origin.h"

#include "broker/node/partition/private.h"
#include "coordinator/metadata/features.h"
#include "coordinator/metadata/floor.h"

enum { BATCH_MAX = 1024 };

static const char *name_of(const struct node_partition *p)
{
    return strrchr(log_dir_log_path(p->dir_log), '/') + 1;
}

void node_origin_found(struct node_partition *p, const struct log_origins *found)
{
    const struct log_origin *o = log_origins_find(found, name_of(p));
    if (o == NULL || !log_origin_is_of(o, p->node->config.node_id))
        return;
    p->origin.file = *o;
    if (o->broker_epoch == 0 || kb_uuid_equal(&o->directory_id, &p->dir->id) ||
        log_dir_mark_get(p->dir_log, LOG_DIR_DURABLE) >= 0)
        return;
    /* The log's checkpoints stayed in its former directory. They are restored from its origin, so
     * that recovery does not take corruption for a torn tail. */
    log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_DURABLE, o->end_offset);
    log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_HIGH_WATERMARK, o->high_watermark);
}

void node_origin_report(const struct node_partition *p, Kvorum__PeerLogReport *r)
{
    const struct log_origin *o = &p->origin.file;
    if (kb_uuid_is_zero(&o->directory_id) || p->node->broker_epoch != 0)
        return;
    KC_SET(r, origin, kc_uuid_field(&o->directory_id));
    r->has_origin_epoch = p->state == NODE_PARTITION_OPEN &&
                          log_end_offset(p->log) == o->end_offset &&
                          log_size_bytes(p->log) >= (uint64_t)o->size_bytes;
    r->origin_epoch = r->has_origin_epoch ? (uint64_t)o->broker_epoch : 0;
}

static void set_origin(struct node_partition *p, struct log_origin o)
{
    struct node *n = p->node;
    if ((n->dirs_count == 1 && kb_uuid_is_zero(&p->origin.file.directory_id)) ||
        meta_kvorum_stored(n->image) < META_STORED_V9)
        return;
    o.node_id = n->config.node_id;
    o.directory_id = p->dir->id;
    p->origin.file = o;
    p->origin.unwritten = p->dir->replicas->origins.due = true;
}

void node_origin_in_service(struct node_partition *p)
{
    const struct log_origin *o = &p->origin.file;
    if (o->broker_epoch != 0 || !kb_uuid_equal(&o->directory_id, &p->dir->id))
        set_origin(p, (struct log_origin){0});
}

void node_origin_closed(struct node_partition *p)
{
    if (p->assigned && !p->hidden)
        set_origin(p, (struct log_origin){.broker_epoch = (int64_t)p->node->broker_epoch,
                                          .end_offset = log_end_offset(p->log),
                                          .high_watermark = rep_hw(p->rep),
                                          .size_bytes = (int64_t)log_size_bytes(p->log)});
}

/* A file that found no space stays old or unreadable, and neither proves a log to be current. */
static void on_written(void *arg, int result)
{
    struct node_dir *d = arg;
    log_origins_release(&d->replicas->origins.writing);
    if (d->node->replicas->closed)
        node_origins_write(d);
}

void node_origins_write(struct node_dir *d)
{
    struct log_origins *list = &d->replicas->origins.writing;
    struct node_partition *p = node_partition_first(d->node);
    if (!d->replicas->origins.due || list->count > 0 || d->state != NODE_DIR_ONLINE)
        return;
    for (; p != NULL && list->count < BATCH_MAX; p = node_partition_next(p)) {
        if (p->dir != d || !p->origin.unwritten || p->leaving || p->log == NULL)
            continue;
        p->origin.unwritten = false;
        log_origins_add(list, kb_strdup(name_of(p)), &p->origin.file);
    }
    d->replicas->origins.due = p != NULL;
    if (list->count > 0)
        log_origins_write(d->store, list, on_written, d);
}
