#include "broker/api/status_dirs.h"

#include "broker/node/base/storage.h"
#include "broker/node/lifecycle/lifecycle.h"
#include "broker/node/partition/partition.h"
#include "coordinator/metadata/disks/directory.h"
#include "replication/log/dir/trash.h"

static char *id_text(struct kb_arena *arena, const struct kb_uuid *id)
{
    char *text = kb_uuid_is_zero(id) ? NULL : kb_arena_alloc(arena, KB_UUID_TEXT_SIZE);
    if (text != NULL)
        kb_uuid_format(id, text);
    return text;
}

/* ---- from the image ---- */

static void list_directories(const struct meta_image *image, const struct meta_broker *b,
                             struct kb_arena *arena, Kvorum__StatusBroker *ret)
{
    Kvorum__StatusDirectory *all = kb_arena_new_array(arena, Kvorum__StatusDirectory,
                                                      b->directories_count);
    ret->directories = kb_arena_calloc(arena, b->directories_count, sizeof(void *));
    for (size_t i = 0; !arena->failed && !b->controller_only && i < b->directories_count; i++) {
        const struct meta_directory *d = &b->directories[i];
        Kvorum__StatusDirectory *w = ret->directories[ret->n_directories++] = &all[i];
        kvorum__status_directory__init(w);
        w->id = id_text(arena, &d->id);
        w->path = d->path;
        w->has_offline = w->offline = d->failed;
        w->has_stalled = w->stalled = d->stalled || b->stalled;
        w->has_slow = w->slow = d->slow || b->slow;
        w->has_cordoned = w->cordoned = meta_directory_cordoned(image, b->id, d);
        w->has_replicas = w->has_leaders = true;
    }
}

static void count_replicas(const struct meta_image *image, const struct meta_partition *p,
                           const struct kb_map *brokers)
{
    for (size_t i = 0; i < p->replicas_count; i++) {
        const struct meta_broker *b = meta_image_broker(image, p->replicas[i]);
        const struct meta_directory *d = meta_broker_directory(b, &p->directories[i]);
        const Kvorum__StatusBroker *w = kb_map_get(brokers, (uint32_t)p->replicas[i]);
        if (d == NULL || w->n_directories == 0)
            continue;
        w->directories[d - b->directories]->replicas++;
        w->directories[d - b->directories]->leaders += p->leader == b->id;
    }
}

static void fill_brokers(const struct meta_image *image, struct kb_arena *arena,
                         Kvorum__StatusResponse *resp)
{
    struct kb_map brokers = {0};
    KB_ASSERT(resp->n_brokers == meta_image_brokers_count(image));
    for (size_t i = 0; i < resp->n_brokers; i++) {
        list_directories(image, meta_image_broker_at(image, i), arena, resp->brokers[i]);
        (void)kb_map_put(&brokers, (uint32_t)resp->brokers[i]->node_id, resp->brokers[i]);
    }
    for (size_t i = 0; !arena->failed && i < meta_image_topics_count(image); i++) {
        const struct meta_topic *t = meta_image_topic_at(image, i);
        for (size_t k = 0; k < t->partitions_count; k++)
            count_replicas(image, t->partitions[k], &brokers);
    }
    kb_map_release(&brokers);
}

/* ---- of this node ---- */

static const char *state_of(const struct node *n, const struct node_dir *d)
{
    const struct meta_broker *b = meta_image_broker(n->image, n->config.node_id);
    const struct meta_directory *m = meta_broker_directory(b, &d->id);
    if (d->state == NODE_DIR_FAILED)
        return "offline";
    if (d->full || (n->dirs_count == 1 && node_lifecycle_disk_is_full(n)))
        return "full";
    if (d->stalled)
        return "stalled";
    return m != NULL && b->incarnation == n->incarnation && (m->slow || b->slow) ? "slow"
                                                                                 : "online";
}

/* The cause and remedy for a full directory in which deleting records may not help, or NULL. */
static const char *shortage_of(const struct node_dir *d)
{
    if (d->state != NODE_DIR_ONLINE || !d->full)
        return NULL;
    if (d->lacks_inodes)
        return "The volume has free bytes, but has run out of inodes (df -i). Delete other "
               "programs' files, empty the trash (kvorum trash rm), enlarge the volume or move "
               "replicas off it.";
    const struct log_volume *v = log_dir_volume(d->store);
    if (v->free_bytes > 0 || log_volume_margin(v) == 0 || log_dir_reserve_present(d->store))
        return NULL;
    return "Other programs have filled the volume, so that even releasing " LOG_FILE_RESERVE
           " has left the broker nothing. Delete their files or enlarge the volume. Deleting "
           "records may not help, because ext4 first refills the blocks that it reserves for root.";
}

static bool is_fuller(const struct kb_fs_volume *v, const Kvorum__StatusResponse *resp)
{
    return !resp->has_volume_bytes || (double)v->free_bytes * (double)resp->volume_bytes <
                                          (double)resp->volume_free_bytes * (double)v->total_bytes;
}

static void add_scan(struct node_dir *d, Kvorum__StatusVolume *w, Kvorum__StatusResponse *resp)
{
    const struct node_storage_report *report = node_storage_report(d);
    if (d->state == NODE_DIR_ONLINE) {
        struct log_trash_totals trash = log_trash_totals(d->store);
        resp->has_trash_logs = resp->has_trash_bytes = true;
        resp->trash_logs += (uint32_t)trash.count;
        resp->trash_bytes += trash.size_bytes;
    }
    if (report->volume.path == NULL || d->state == NODE_DIR_FAILED)
        return;
    w->has_stray_bytes = true;
    KC_SET(w, total_bytes, report->volume.total_bytes);
    KC_SET(w, free_bytes, report->volume.free_bytes);
    for (size_t i = 0; i < report->strays.count; i++)
        w->stray_bytes += report->strays.items[i].size_bytes;
    resp->has_stray_logs = resp->has_stray_bytes = true;
    resp->stray_logs += (uint32_t)report->strays.count;
    resp->stray_bytes += w->stray_bytes;
    if (!is_fuller(&report->volume, resp))
        return;
    KC_SET(resp, volume_bytes, w->total_bytes);
    KC_SET(resp, volume_free_bytes, w->free_bytes);
}

static void fill_volumes(struct node *n, struct kb_arena *arena, Kvorum__StatusResponse *resp)
{
    Kvorum__StatusVolume *all = kb_arena_new_array(arena, Kvorum__StatusVolume, n->dirs_count);
    resp->volumes = kb_arena_calloc(arena, n->dirs_count, sizeof(void *));
    if (arena->failed)
        return;
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        Kvorum__StatusVolume *w = resp->volumes[resp->n_volumes++] = &all[d->disk];
        kvorum__status_volume__init(w);
        w->id = id_text(arena, &d->id);
        w->path = d->absolute_path;
        w->state = kc_str(state_of(n, d));
        w->reason = d->failure != NULL ? d->failure : kc_str(shortage_of(d));
        w->has_metadata = w->metadata = d->disk == 0;
        w->has_log_bytes = d->state != NODE_DIR_FAILED;
        add_scan(d, w, resp);
    }
    for (const struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        if (!node_partition_status(p).leaving)
            all[node_partition_dir(p)->disk].log_bytes += node_partition_size_bytes(p);
    }
}

void api_status_dirs(struct node *n, struct kb_arena *arena, Kvorum__StatusResponse *resp)
{
    fill_brokers(n->image, arena, resp);
    fill_volumes(n, arena, resp);
}
