/* Makes the data directory's trash match the image's, and frees it when space is short. */
#include "broker/node/partition/trash.h"

#include "broker/node/partition/move.h"
#include "broker/node/partition/private.h"
#include "coordinator/metadata/recover.h"
#include "coordinator/metadata/survey.h"
#include "coordinator/metadata/trash.h"
#include "proto/base/mutant.h"
#include "replication/log/dir/trash.h"
#include "replication/log/format/volume.h"

enum {
    CHECK_MS = 200,
    MEASURE_MS = 1500, /* by then the volume's free space reflects an erasure */
    LOG_INODES = 4,    /* about what erasing a log frees at least */
};

/* A recovery of the quorum may have lost a restore. The log then has records that nobody deleted,
 * so it must not expire with the topic. */
static bool was_written_since(const struct node_partition *p, const struct meta_topic *deleted)
{
    return (size_t)p->index >= deleted->partitions_count ||
           p->reported_epoch > deleted->partitions[p->index]->leader_epoch;
}

bool node_trash_wants(const struct node_partition *p)
{
    const struct meta_image *image = p->node->image;
    const struct meta_topic *t = meta_image_topic_by_id(image, &p->topic_id);
    if (t == NULL) {
        t = meta_trash_find(image, &p->topic_id);
        return t != NULL && !was_written_since(p, t);
    }
    return (t->restored_epoch > 0 || meta_recovery_epoch(image) > 0) &&
           strcmp(t->name, p->topic) != 0;
}

/* The directory to which an operator has moved the log of a restored replica, or NULL. */
static struct node_dir *find_moved(struct node *n, const struct kb_uuid *topic_id, int32_t index)
{
    const struct meta_partition *m = meta_image_partition(n->image, topic_id, index);
    struct node_dir *own = node_dir_assigned(n, m);
    if (own == NULL || own->state != NODE_DIR_ONLINE || !meta_partition_awaits_request(m) ||
        log_trash_find(own->store, topic_id, index) != NULL ||
        node_partition_find_any(n, topic_id, index) != NULL ||
        node_move_switching(n, topic_id, index) != NULL)
        return NULL;
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        bool serves = d->holds_replicas && d->state == NODE_DIR_ONLINE;
        const struct log_trash_entry *e = serves ? log_trash_find(d->store, topic_id, index) : NULL;
        if (e != NULL && e->state == LOG_TRASH_KEPT)
            return d;
    }
    return NULL;
}

bool node_trash_is_busy(struct node_dir *d, const struct kb_uuid *topic_id, int32_t index)
{
    const struct log_trash_entry *e = log_trash_find(d->store, topic_id, index);
    return (e != NULL && e->state != LOG_TRASH_KEPT) ||
           node_partition_find_any(d->node, topic_id, index) != NULL ||
           find_moved(d->node, topic_id, index) != NULL;
}

/* A replica in the table may be about to adopt the entry. */
static bool is_idle(struct node_dir *d, const struct log_trash_entry *e)
{
    const struct node_partition *p = node_partition_find_any(d->node, &e->topic_id, e->partition);
    return e->state == LOG_TRASH_KEPT && (p == NULL || p->dir != d);
}

static void claim_replica(struct node_dir *d, const struct log_trash_entry *e)
{
    node_assign_directory(d, meta_image_partition(d->node->image, &e->topic_id, e->partition));
    d->replicas->trash.index_seen = 0; /* the request may be lost */
}

/* The entry of a restored topic waits for its replica. If a reassignment has removed that, the log
 * took no part in the topic's first election and may have records that no other one has. */
static void match_image(struct node_dir *d)
{
    struct node *n = d->node;
    struct kb_uuid kept = {{0}};
    for (struct log_trash_entry *e = log_trash_next(d->store, NULL); e != NULL;
         e = log_trash_next(d->store, e)) {
        if (kb_uuid_equal(&e->topic_id, &kept) || !is_idle(d, e))
            continue;
        if (meta_trash_find(n->image, &e->topic_id) != NULL)
            kept = e->topic_id;
        else if (meta_image_topic_by_id(n->image, &e->topic_id) == NULL ||
                 KB_MUTANT("trash-erases-restored-log"))
            log_trash_erase(d->store, e);
        else if (find_moved(n, &e->topic_id, e->partition) == d)
            claim_replica(d, e);
        else if (node_dir_assigned(n, meta_image_partition(n->image, &e->topic_id, e->partition)) !=
                 d)
            log_trash_release(d->store, e);
    }
}

/* A full disk may have a quota, so nothing says how much it lacks, unless that is inodes. Those may
 * have run out since the last measurement, or have just returned. */
static bool needs_whole_trash(struct node_dir *d)
{
    const struct log_volume *v = log_dir_volume(d->store);
    bool has_inodes = !v->stale && v->missing_inodes == 0 && !d->lacks_inodes;
    return d->full && (has_inodes || v->free_bytes <= log_volume_floor(v, KC_SPACE_RECORD));
}

/* How many logs the trash must erase for their inodes. None if even all would not be enough. */
static size_t missing_logs(struct node_dir *d)
{
    size_t logs = (log_dir_volume(d->store)->missing_inodes + LOG_INODES - 1) / LOG_INODES;
    return d->lacks_inodes && logs <= log_trash_totals(d->store).count ? logs : 0;
}

/* How many bytes the trash must free in this directory. A compaction's temporary files do not count
 * as used space, but there must be room to write one. */
static uint64_t missing_bytes(struct node_dir *d)
{
    const struct log_volume *v = log_dir_volume(d->store);
    const struct node_cleanup_space *c = &d->cleanup;
    if (needs_whole_trash(d))
        return UINT64_MAX;
    uint64_t temporary = c->present_bytes;
    if (node_now(d->node) < c->recent_until_ms && c->recent_bytes > temporary)
        temporary = c->recent_bytes;
    uint64_t floor_bytes = log_volume_floor(v, KC_SPACE_TRASH);
    uint64_t wanted = floor_bytes > temporary ? floor_bytes - temporary : 0;
    uint64_t for_cleanup = log_volume_floor(v, KC_SPACE_RECORD) + c->wanted_bytes;
    if (c->wanted_bytes > 0 && for_cleanup > wanted)
        wanted = for_cleanup;
    return v->free_bytes < wanted ? wanted - v->free_bytes : 0;
}

bool node_trash_is_short_of_space(struct node *n)
{
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (d->holds_replicas && d->state == NODE_DIR_ONLINE && (d->full || missing_bytes(d) > 0))
            return true;
    }
    return false;
}

/* Whole topics, oldest first. Nobody has deleted a diverged tail, so it becomes a stray log. */
static void give_way(struct node_dir *d, uint64_t bytes, size_t logs)
{
    struct node *n = d->node;
    uint64_t freed = 0;
    size_t erased = 0;
    for (size_t i = 0; i < meta_trash_count(n->image) && (freed < bytes || erased < logs); i++) {
        const struct meta_topic *t = meta_trash_at(n->image, i);
        uint64_t before = freed;
        for (size_t k = 0; k < t->partitions_count; k++) {
            struct log_trash_entry *e = log_trash_find(d->store, &t->id, (int32_t)k);
            if (e == NULL || !is_idle(d, e))
                continue;
            if (t->is_tail && t->restored_epoch == 0) {
                log_trash_release(d->store, e);
                continue;
            }
            freed += e->size_bytes;
            erased++;
            log_trash_erase(d->store, e);
        }
        if (freed > before)
            kb_log_warn(
                "dir", "event=trash_erased topic=%s bytes=%llu reason=\"the disk is short of %s\"",
                t->name, (unsigned long long)(freed - before), before < bytes ? "space" : "inodes");
    }
}

/* Before the registration the image may be older than the directory, and lack a restore. */
void node_trash_tick(struct node_dir *d, uint64_t now_ms)
{
    struct node *n = d->node;
    struct node_trash *t = &d->replicas->trash;
    if (d->state != NODE_DIR_ONLINE || n->broker_epoch == 0 || node_partitions_closing(n) ||
        now_ms < t->check_ms)
        return;
    t->check_ms = now_ms + CHECK_MS;
    log_trash_enable(d->store);
    struct log_trash_totals totals = log_trash_totals(d->store);
    if (totals.changes != t->changes_seen)
        node_partitions_path_freed(n); /* a replica may have waited for an entry to go */
    if (totals.changes != t->changes_seen || meta_image_last_index(n->image) != t->index_seen ||
        t->partitions_seen != node_partitions_count(n)) {
        t->index_seen = meta_image_last_index(n->image);
        match_image(d);
    }
    t->changes_seen = totals.changes;
    t->partitions_seen = node_partitions_count(n);
    if (totals.count == totals.leaving || KB_MUTANT("trash-never-gives-way"))
        return;
    if (totals.leaving > 0)
        t->measured_ms = now_ms + MEASURE_MS;
    if (!needs_whole_trash(d) && now_ms < t->measured_ms)
        return;
    give_way(d, missing_bytes(d), missing_logs(d));
    if (log_trash_totals(d->store).leaving > 0)
        t->measured_ms = now_ms + MEASURE_MS;
}
