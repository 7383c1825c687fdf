/* Checks each backup when it is committed (P50), and each put and delete when it takes effect
 * (P47). What is needed follows from the manifests, and not from the backups' own pins. */
#include "broker/features/backup/index.h"
#include "broker/features/tier/folder_listing.h"
#include "broker/features/tier/identity.h"
#include "tests/sim/sim_env.h"
#include "tests/sim/tier/sim_tier_private.h"

enum { ARENA_BYTES = 16 << 20 };

struct sim_tier_objects {
    struct sim_tier *tier;
    const struct sim_tier_watch *watch;
    struct sim_tier_backup *backups;
    size_t count, capacity;
    struct tier_pins needed;
    char marker[TIER_NAME_SIZE]; /* the committed one */
    bool changed;                /* since `needed` was made */
};

static struct meta_backup_key key_of(const struct sim_tier_objects *o,
                                     const struct sim_tier_backup *b, enum meta_backup_file file)
{
    return (struct meta_backup_key){
        .id = {o->tier->bootstrap_id, b->sequence}, .attempt = b->attempt, .file = file};
}

/* ---- backups ---- */

static void check_saved(struct sim_tier *t, const struct sim_tier_range *range,
                        const char *manifest)
{
    struct sim_tier_log *log = range->log;
    struct tier_manifest objects = {0};
    if (manifest != NULL)
        sim_tier_list(t->checks, SIM_CHECK_P50, t->bucket, manifest, NULL, &objects);
    struct tier_entry total = tier_manifest_total(&objects);
    int64_t gone = sim_tier_gone(log, sim_world_wall_ms(t->m.world));
    sim_check(t->checks, SIM_CHECK_P50,
              range->start <= gone &&
                  (range->start == range->end ||
                   (total.start_offset <= range->start && total.end_offset == range->end)),
              "partition %u: a backup has offsets %" PRId64 "-%" PRId64 ", its manifest %" PRId64
              "-%" PRId64 ", and only those below %" PRId64 " may be gone",
              log->partition, range->start, range->end, total.start_offset, total.end_offset, gone);
    sim_tier_check_objects(t->checks, SIM_CHECK_P50, t->bucket, log, &objects, range->start);
    sim_tier_check_gap(t->checks, SIM_CHECK_P50, log, range->end, log->backup_end);
    tier_manifest_release(&objects);
}

/* A restore may inherit the tiered part, and then cannot abort a transaction in it. */
static void check_tiered_part(struct sim_tier *t, const struct sim_tier_range *range,
                              int64_t tiered_end)
{
    const struct sim_ledger *l = &range->log->ledger;
    size_t i = sim_ledger_from(l, range->start);
    size_t end = sim_ledger_from(l, tiered_end);
    while (i < end && l->entries[i].ended_at < range->end)
        i++;
    sim_check(t->checks, SIM_CHECK_P50, i >= end,
              "partition %u: a backup ends at offset %" PRId64
              ", inside a transaction of its tiered part",
              range->log->partition, range->end);
}

/* A restore would abort a transaction without its marker. */
static void check_commits(struct sim_tier *t, const struct sim_tier_range *range)
{
    const struct sim_tier_log *log = range->log;
    for (int i = 0; i < SIM_TXN_WRITERS; i++) {
        int64_t offset = t->backup_commits[log->partition][i];
        const struct sim_entry *e = sim_ledger_at(&log->ledger, offset);
        if (offset >= range->start)
            sim_check(t->checks, SIM_CHECK_P50, e != NULL && e->ended_at < range->end,
                      "partition %u: offset %" PRId64
                      " was committed before the backup began, which lacks its marker",
                      log->partition, offset);
    }
}

static void take_partition(struct sim_tier_objects *o, struct sim_tier_backup *b, bool complete,
                           const Kvorum__BackupTopic *topic, uint32_t partition)
{
    size_t index = partition == SIM_MIRROR_ADDED;
    const Kvorum__BackupPartition *p = topic != NULL && index < topic->n_partitions
                                           ? topic->partitions[index]
                                           : NULL;
    struct sim_tier_log *log = NULL;
    struct kb_uuid id;
    if (p != NULL && !p->missing) {
        memcpy(id.bytes, topic->topic_id.data, sizeof(id.bytes));
        log = sim_tier_log_of(o->watch, partition, &id, p->leader_epoch);
    }
    sim_check(o->tier->checks, SIM_CHECK_P50,
              log != NULL || (p != NULL ? p->missing && !complete : partition == SIM_MIRROR_LATE),
              "backup %" PRIu64 " lacks partition %u, and does not say so", b->sequence, partition);
    if (log == NULL)
        return;
    b->ranges[partition] = (struct sim_tier_range){
        .log = log, .restored = true, .start = p->start_offset, .end = p->end_offset};
    b->initial_starts[partition] = p->has_initial_start ? p->initial_start : -1;
    const char *names[] = {p->manifest, p->tiered_manifest};
    for (size_t i = 0; i < 2; i++)
        (void)snprintf(b->manifests[partition][i], TIER_NAME_SIZE, "%s",
                       names[i] != NULL ? names[i] : "");
    check_saved(o->tier, &b->ranges[partition], p->manifest);
    check_tiered_part(o->tier, &b->ranges[partition], p->tiered_end);
    if (complete)
        check_commits(o->tier, &b->ranges[partition]);
}

static void add_backup(struct sim_tier_objects *o, const struct meta_backup *from)
{
    Kvorum__BackupIndex *index = NULL;
    char name[META_BACKUP_KEY_SIZE];
    struct kb_arena arena;
    kb_array_reserve(o->backups, o->count, o->capacity);
    struct sim_tier_backup *b = &o->backups[o->count++];
    *b = (struct sim_tier_backup){.sequence = from->sequence, .attempt = from->attempt};
    sim_world_note(o->tier->m.world, "backup %" PRIu64 " is written", b->sequence);
    const struct meta_backup_key key = key_of(o, b, META_BACKUP_INDEX);
    meta_backup_key_format(&key, name);
    const struct sim_object *file = sim_bucket_find(o->tier->bucket, name);
    kb_arena_init(&arena, ARENA_BYTES);
    bool ok = file != NULL && backup_index_parse(file->bytes, &key, &arena, &index) == 0;
    sim_check(o->tier->checks, SIM_CHECK_P50, ok, "%s is missing or corrupt", name);
    for (uint32_t p = 0; ok && p < SIM_MIRROR_PARTITIONS; p++)
        take_partition(o, b, from->totals.missing == 0,
                       backup_index_topic(index, sim_mirror_topic_name(p)), p);
    kb_arena_release(&arena);
}

const struct sim_tier_backup *sim_tier_objects_backup(const struct sim_tier_objects *o,
                                                      uint64_t sequence)
{
    for (size_t i = 0; i < o->count; i++) {
        if (o->backups[i].sequence == sequence)
            return &o->backups[i];
    }
    return NULL;
}

static bool is_retained(const struct meta_backup *b)
{
    return b != NULL && (b->state == META_BACKUP_WRITTEN || b->state == META_BACKUP_DONE);
}

void sim_tier_objects_take(struct sim_tier_objects *o, const struct meta_image *image)
{
    const struct meta_backup *all = NULL;
    size_t count = meta_image_backups(image, &all);
    for (size_t i = 0; i < count; i++) {
        if (is_retained(&all[i]) && sim_tier_objects_backup(o, all[i].sequence) == NULL)
            add_backup(o, &all[i]);
    }
    tier_marker_format(o->tier->bootstrap_id, meta_folder_marker(image), o->marker);
    sim_check(o->tier->checks, SIM_CHECK_P47,
              meta_folder_marker(image).generation == 0 ||
                  sim_bucket_find(o->tier->bucket, o->marker) != NULL,
              "the committed marker %s is not in the bucket", o->marker);
    for (size_t i = 0; i < o->count; i++)
        o->backups[i].retained = is_retained(meta_backup_find(image, o->backups[i].sequence));
    o->changed = true;
}

/* ---- what is needed ---- */

static void need_manifest(struct sim_tier_objects *o, const char *name)
{
    struct tier_manifest objects;
    if (name[0] == '\0')
        return;
    sim_tier_list(o->tier->checks, SIM_CHECK_P47, o->tier->bucket, name, &o->needed, &objects);
    tier_manifest_release(&objects);
}

static void need_backup(struct sim_tier_objects *o, const struct sim_tier_backup *b)
{
    static const enum meta_backup_file files[] = {META_BACKUP_SUMMARY, META_BACKUP_INDEX,
                                                  META_BACKUP_PINS};
    char name[META_BACKUP_KEY_SIZE];
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        const struct meta_backup_key key = key_of(o, b, files[i]);
        meta_backup_key_format(&key, name);
        tier_pins_add(&o->needed, name);
    }
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
        need_manifest(o, b->manifests[p][0]);
        need_manifest(o, b->manifests[p][1]);
    }
}

static bool is_needed(struct sim_tier_objects *o, const char *key)
{
    if (o->changed) {
        tier_pins_release(&o->needed);
        o->needed = (struct tier_pins){0};
        tier_pins_add(&o->needed, o->marker);
        for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++)
            need_manifest(o, o->tier->records[p].manifest);
        for (size_t i = 0; i < o->count; i++) {
            if (o->backups[i].retained)
                need_backup(o, &o->backups[i]);
        }
        tier_pins_sort(&o->needed);
        o->changed = false;
    }
    return tier_pins_hold(&o->needed, key);
}

static bool is_of_source(const struct sim_tier_objects *o, const char *key)
{
    char prefix[TIER_NAME_SIZE];
    tier_name_prefix(&(struct tier_name){.bootstrap_id = o->tier->bootstrap_id}, TIER_NAME_CLUSTER,
                     prefix);
    return strncmp(key, prefix, strlen(prefix)) == 0;
}

/* The present leader's next record may still refer to it (rule 15.6). */
static bool is_undecided(const struct sim_tier_objects *o, const char *key)
{
    struct tier_name name;
    if (tier_marker_parse(key, &(struct meta_folder_marker){0}) == 0)
        return true; /* a marker holds no records, and goes with the next claim */
    if (tier_name_parse(key, &name) < 0 || name.area != TIER_AREA_TIER)
        return false;
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
        const struct sim_tier_record *r = &o->tier->records[p];
        if (kb_uuid_equal(&r->topic_id, &name.topic_id) &&
            name.partition == (p == SIM_MIRROR_ADDED))
            return name.sequence > r->sequence && name.leader_epoch >= r->leader_epoch;
    }
    return false;
}

const char *sim_tier_objects_garbage(struct sim_tier_objects *o)
{
    for (size_t i = 0; i < sim_bucket_count(o->tier->bucket); i++) {
        const char *key = sim_bucket_at(o->tier->bucket, i)->key;
        if (sim_bucket_at(o->tier->bucket, i)->damage == SIM_OBJECT_LOST)
            continue;
        if (is_of_source(o, key) && !is_needed(o, key) && !is_undecided(o, key))
            return key;
    }
    return NULL;
}

/* ---- puts and deletes ---- */

static void on_change(void *arg, struct sim_host *sender, const char *key,
                      const struct kb_view *bytes)
{
    struct sim_tier_objects *o = arg;
    struct sim_tier *t = o->tier;
    const struct sim_object *old = sim_bucket_find(t->bucket, key);
    struct tier_name name;
    bool by_source = false;
    if (strncmp(key, NODE_TIER_MARKER_PREFIX, strlen(NODE_TIER_MARKER_PREFIX)) == 0)
        return; /* no folder has it, and a broker deletes only its own, which nobody refers to */
    for (uint32_t i = 0; i < sim_cluster_nodes(t->m.source.cluster); i++)
        by_source |= sender == sim_cluster_host(t->m.source.cluster, i);
    sim_check(t->checks, SIM_CHECK_P47, by_source == is_of_source(o, key),
              "%s changes %s, which is another cluster's", sim_host_name(sender), key);
    if (bytes == NULL)
        sim_check(t->checks, SIM_CHECK_P47, !is_needed(o, key), "%s deletes %s, which is needed",
                  sim_host_name(sender), key);
    else if (old != NULL && tier_name_parse(key, &name) == 0)
        sim_check(t->checks, SIM_CHECK_P47,
                  old->bytes.size == bytes->size &&
                      memcmp(old->bytes.data, bytes->data, bytes->size) == 0,
                  "%s replaces %s", sim_host_name(sender), key);
}

struct sim_tier_objects *sim_tier_objects_new(struct sim_tier *t, const struct sim_tier_watch *w)
{
    struct sim_tier_objects *o = kb_new(struct sim_tier_objects);
    o->tier = t;
    o->watch = w;
    sim_bucket_set_witness(t->bucket, on_change, o);
    return o;
}

void sim_tier_objects_free(struct sim_tier_objects *o)
{
    if (o == NULL)
        return;
    sim_bucket_set_witness(o->tier->bucket, NULL, NULL);
    tier_pins_release(&o->needed);
    (void)kb_free(o->backups);
    (void)kb_free(o);
}
