/* Damages the files that describe a stopped node's records: one of its data directory, or one in
 * each partition. Each has a second source, so the node must start and lose nothing. tests/damage
 * covers the files whose damage stops a start. */
#include <ctype.h>
#include <string.h>

#include "coordinator/metadata/floor.h"
#include "proto/base/mem.h"
#include "replication/log/dir/dir_text.h"
#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/sim_faults_private.h"

#define ROOT "/data"

enum { STOP_US = 700000 }; /* before the damage */
enum damage { DIGIT, TRUNCATED, DELETED, OLDER, MOVED };

/* As they were when the episode began. */
struct old_files {
    struct old_file {
        char *path;
        struct kb_uuid topic_id;
        struct kb_buf bytes;
    } * items;
    size_t count, capacity;
};

static const struct kind {
    const char *suffix;
    enum damage worst;
} kinds[] = {
    {"-offset-checkpoint", MOVED}, {"kvorum.state", TRUNCATED},
    {"kvorum.state.copy", OLDER},  {"log-offsets", OLDER},
    {"partition.metadata", OLDER}, {"leader-epoch-checkpoint", OLDER},
    {"leader-epoch-copy", OLDER},  {"aborted-transactions", OLDER},
    {".snapshot", OLDER},          {".index", OLDER},
    {".timeindex", OLDER},         {"savepoint", OLDER},
};

static struct sim_disk *disk_at(const struct episode *e, uint32_t disk)
{
    return sim_host_disk_at(sim_episode_host(e, e->node), disk);
}

/* NULL if the file is left alone. */
static const struct kind *kind_of(const char *name)
{
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        const char *at = strstr(name, kinds[i].suffix);
        if (at != NULL && strcmp(at, kinds[i].suffix) == 0)
            return &kinds[i];
    }
    return NULL;
}

/* Zero for the data directory. */
static struct kb_uuid topic_id_of(const struct sim_dir *dir)
{
    struct kb_uuid id = {{0}};
    struct kb_view text;
    if (sim_dir_view(dir, "partition.metadata", &text))
        (void)dir_partition_metadata_parse(text, &id);
    return id;
}

typedef void visit_fn(struct episode *e, const char *path, const struct sim_dir *dir);

/* An empty log has no log-offsets, and so no second source of its topic id. */
static void visit_partitions(struct episode *e, const struct sim_dir *root, visit_fn *fn)
{
    for (size_t i = 0; i < sim_dir_count(root); i++) {
        struct sim_dir dir;
        struct kb_view offsets;
        char *path = kb_asprintf(ROOT "/%s", sim_dir_at(root, i).name);
        if (strchr(path, '.') == NULL && sim_disk_dir(disk_at(e, e->disk), path, false, &dir) &&
            sim_dir_view(&dir, "log-offsets", &offsets))
            fn(e, path, &dir);
        (void)kb_free(path);
    }
}

/* ---- older versions ---- */

static void remember(struct episode *e, const char *path, const struct sim_dir *dir)
{
    struct old_files *old = e->old_files;
    for (size_t i = 0; i < sim_dir_count(dir); i++) {
        struct sim_dir_entry entry = sim_dir_at(dir, i);
        if (kind_of(entry.name) == NULL)
            continue;
        kb_array_reserve(old->items, old->count, old->capacity);
        struct old_file *file = &old->items[old->count++];
        *file = (struct old_file){.path = kb_asprintf("%s/%s", path, entry.name),
                                  .topic_id = topic_id_of(dir)};
        kb_buf_append(&file->bytes, entry.bytes.data, entry.bytes.size);
    }
}

static bool take_older(const struct old_files *old, const char *path, struct kb_uuid topic_id,
                       struct kb_buf *bytes)
{
    for (size_t i = 0; i < old->count; i++) {
        const struct old_file *file = &old->items[i];
        if (strcmp(file->path, path) == 0 && kb_uuid_equal(&file->topic_id, &topic_id)) {
            bytes->size = 0;
            kb_buf_append(bytes, file->bytes.data, file->bytes.size);
            return true;
        }
    }
    return false;
}

static struct old_files *old_files_free(struct old_files *old)
{
    for (size_t i = 0; i < old->count; i++) {
        (void)kb_free(old->items[i].path);
        kb_buf_release(&old->items[i].bytes);
    }
    (void)kb_free(old->items);
    return kb_free(old);
}

/* ---- damage ---- */

/* The first line of a text has its version, and a higher one stops the start. In a binary file, any
 * byte after the version is part of a number. */
static bool change_digit(struct sim_faults *f, struct kb_buf *bytes)
{
    enum { VERSION_BYTES = 4, ATTEMPTS = 100 };
    bool binary = memchr(bytes->data, 0, bytes->size) != NULL;
    const uint8_t *line_end = binary ? NULL : memchr(bytes->data, '\n', bytes->size);
    size_t from = line_end != NULL ? (size_t)(line_end - bytes->data) : VERSION_BYTES;
    for (int i = 0; i < ATTEMPTS && from < bytes->size; i++) {
        uint8_t *at = &bytes->data[sim_faults_draw(f, from, bytes->size - 1)];
        int step = (int)sim_faults_draw(f, 1, 9);
        if (binary || isdigit(*at)) {
            *at = (uint8_t)(binary ? *at + step : '0' + (*at - '0' + step) % 10);
            return true;
        }
    }
    return false;
}

static bool is_writable(struct sim_disk *d)
{
    struct kb_view identity;
    return !sim_disk_is_failing(d) && sim_disk_settings(d)->capacity_bytes == 0 &&
           sim_disk_view(d, ROOT "/meta.properties", false, &identity) == 0;
}

/* bytes are the file's, and not empty. False if this damage is not possible. */
static bool apply(struct episode *e, enum damage damage, const char *path, struct kb_uuid topic_id,
                  struct kb_buf *bytes)
{
    struct sim_disk *disk = disk_at(e, e->disk);
    struct sim_disk *other =
        disk_at(e, e->disk > 0 ? e->disk - 1 : sim_host_disks(sim_episode_host(e, e->node)) - 1);
    if ((damage == DIGIT && !change_digit(e->faults, bytes)) ||
        (damage == OLDER && !take_older(e->old_files, path, topic_id, bytes)) ||
        (damage == MOVED && (other == disk || !is_writable(other))))
        return false;
    if (damage == TRUNCATED)
        bytes->size = sim_faults_draw(e->faults, 0, bytes->size - 1);
    (void)sim_disk_remove(disk, path); /* the path may be a hard link */
    if (damage != DELETED)
        sim_disk_put(damage == MOVED ? other : disk, path, bytes->data, bytes->size);
    return true;
}

/* The kind is drawn first, because a log has many indexes. NULL if there is no such file. */
static const char *draw_name(struct sim_faults *f, const struct sim_dir *dir)
{
    const struct kind *kind = &kinds[sim_faults_draw(f, 0, sizeof(kinds) / sizeof(kinds[0]) - 1)];
    const char *name = NULL;
    for (size_t i = 0, found = 0; i < sim_dir_count(dir); i++) {
        struct sim_dir_entry entry = sim_dir_at(dir, i);
        if (kind_of(entry.name) == kind && entry.bytes.size > 0 &&
            sim_faults_draw(f, 0, found++) == 0)
            name = entry.name;
    }
    return name;
}

static bool try_damage(struct episode *e, const char *dir_path, const struct sim_dir *dir)
{
    static const char *const words[] = {"has another digit", "is truncated", "is deleted",
                                        "is an older version", "moves to another disk"};
    struct sim_faults *f = e->faults;
    struct kb_buf bytes = {0};
    const char *name = draw_name(f, dir);
    const struct kind *kind = name != NULL ? kind_of(name) : NULL;
    if (kind == NULL)
        return false;
    enum damage damage = (enum damage)sim_faults_draw(f, DIGIT, kind->worst);
    char *path = kb_asprintf("%s/%s", dir_path, name);
    bool done = sim_disk_read(disk_at(e, e->disk), path, &bytes) == 0 &&
                apply(e, damage, path, topic_id_of(dir), &bytes);
    if (done) {
        sim_world_note(f->world, "%s of node %u %s", path, e->node + 1, words[damage]);
        sim_faults_happened(e);
        sim_cluster_damage_files(f->cluster, e->node);
        if (strcmp(kind->suffix, ".snapshot") == 0)
            sim_cluster_snapshot_damaged(f->cluster, dir_path);
    }
    kb_buf_release(&bytes);
    (void)kb_free(path);
    return done;
}

static void damage_one(struct episode *e, const char *path, const struct sim_dir *dir)
{
    enum { ATTEMPTS = 50 };
    bool done = false;
    for (int i = 0; i < ATTEMPTS && !done; i++)
        done = try_damage(e, path, dir);
}

/* ---- beginning and ending ---- */

static void stop(void *arg)
{
    struct episode *e = arg;
    struct sim_cluster *c = e->faults->cluster;
    uint64_t how = sim_faults_draw(e->faults, SIM_RESTART_KILL, SIM_RESTART_STOP);
    if (!e->ended && (how != SIM_RESTART_STOP || !sim_cluster_stop(c, e->node)))
        sim_cluster_kill(c, e->node, how == SIM_RESTART_POWER);
}

bool sim_faults_files_begin(struct episode *e)
{
    struct sim_dir root;
    if (e->fault != SIM_FAULT_FILES)
        return false;
    if (sim_metadata_check_level(sim_cluster_metadata(e->faults->cluster)) < META_KVORUM_FLOOR ||
        !sim_disk_dir(disk_at(e, e->disk), ROOT, false, &root))
        return true;
    e->old_files = kb_new(struct old_files);
    remember(e, ROOT, &root);
    visit_partitions(e, &root, remember);
    sim_world_after(e->faults->world, e->duration_us - STOP_US, stop, e);
    return true;
}

void sim_faults_files_end(struct episode *e)
{
    struct sim_cluster *c = e->faults->cluster;
    struct sim_dir root;
    if (e->old_files == NULL)
        return;
    if (sim_cluster_env(c, e->node) == NULL && is_writable(disk_at(e, e->disk)) &&
        sim_disk_dir(disk_at(e, e->disk), ROOT, false, &root)) {
        if (sim_faults_draw(e->faults, 0, 1) == 0)
            damage_one(e, ROOT, &root);
        else
            visit_partitions(e, &root, damage_one);
    }
    e->old_files = old_files_free(e->old_files);
    sim_cluster_restart(c, e->node, SIM_RESTART_KILL); /* the node may still be stopping */
}
