/* Loses and corrupts objects, pages and manifests, and checks that the cluster heals (P46, P49,
 * P50). A tiered partition has one fault at a time, so it always can, unless a fault of the cluster
 * takes the local records too. Then the operator puts the object back. */
#include "coordinator/metadata/backup/backup.h"
#include "coordinator/metadata/backup/scrub.h"
#include "tests/sim/tier/sim_tier_private.h"

enum { FAULTS_MAX = 16 };

struct fault {
    char key[TIER_NAME_SIZE];
    uint32_t partition;
    uint64_t last_backup; /* the last backup that had begun at the fault */
    bool is_put_back;
};

struct sim_tier_damage {
    struct sim_tier *tier;
    const struct sim_tier_watch *watch;
    struct kb_prng prng;
    struct fault faults[FAULTS_MAX];
    size_t count;
    uint64_t next_ms, checked_backup;
};

static bool refers_to(const struct sim_tier_damage *d, const char *manifest, const char *key)
{
    struct tier_pins names = {0};
    struct tier_manifest objects = {0};
    if (manifest[0] != '\0')
        sim_tier_list(d->tier->checks, SIM_CHECK_P47, d->tier->bucket, manifest, &names, &objects);
    tier_pins_sort(&names);
    bool found = tier_pins_hold(&names, key);
    tier_pins_release(&names);
    tier_manifest_release(&objects);
    return found;
}

static bool hurts_tier(const struct sim_tier_damage *d, const struct fault *f)
{
    return !f->is_put_back && refers_to(d, d->tier->records[f->partition].manifest, f->key);
}

static bool hurts_backup(const struct sim_tier_damage *d, const struct fault *f, uint64_t sequence)
{
    const struct sim_tier_backup *b = sim_tier_objects_backup(sim_tier_watch_objects(d->watch),
                                                              sequence);
    return b != NULL && b->retained && !f->is_put_back &&
           (refers_to(d, b->manifests[f->partition][0], f->key) ||
            refers_to(d, b->manifests[f->partition][1], f->key));
}

/* ---- faults ---- */

static bool is_uncommitted(const struct sim_tier_record *record, const char *key)
{
    struct tier_name name;
    return tier_name_parse(key, &name) == 0 && name.area == TIER_AREA_TIER &&
           kb_uuid_equal(&name.topic_id, &record->topic_id) && name.sequence >= record->sequence;
}

static bool may_hurt_tier(const struct sim_tier_damage *d, uint32_t partition)
{
    for (size_t i = 0; i < d->count; i++) {
        const struct fault *f = &d->faults[i];
        if (f->partition == partition &&
            (f->is_put_back || is_uncommitted(&d->tier->records[partition], f->key) ||
             hurts_tier(d, f)))
            return false;
    }
    return true;
}

/* The last such file of its folder. A tiered object is taken before its commit, since the leader
 * may read it back at any time after that. */
static const char *find_victim(const struct sim_tier_damage *d, const struct tier_name *wanted)
{
    const struct sim_bucket *b = d->tier->bucket;
    const char *key = NULL;
    char folder[TIER_NAME_SIZE];
    struct tier_name name;
    bool must_be_new = wanted->area == TIER_AREA_TIER && wanted->kind == TIER_KIND_OBJECT;
    tier_name_prefix(wanted, TIER_NAME_PARTITION, folder);
    for (size_t i = sim_bucket_lower_bound(b, folder); i < sim_bucket_count(b); i++) {
        const struct sim_object *o = sim_bucket_at(b, i);
        if (strncmp(o->key, folder, strlen(folder)) != 0)
            break;
        if (o->damage == SIM_OBJECT_INTACT && tier_name_parse(o->key, &name) == 0 &&
            name.kind == wanted->kind && (!must_be_new || name.sequence > wanted->sequence))
            key = o->key;
    }
    return key;
}

static bool strike_in(struct sim_tier_damage *d, const struct meta_image *image, uint32_t partition)
{
    static const struct tier_name kinds[] = {
        {.area = TIER_AREA_TIER, .kind = TIER_KIND_OBJECT},
        {.area = TIER_AREA_BACKUP, .kind = TIER_KIND_OBJECT},
        {.area = TIER_AREA_TIER, .kind = TIER_KIND_MANIFEST},
        {.area = TIER_AREA_TIER, .kind = TIER_KIND_PAGE},
        {.area = TIER_AREA_BACKUP, .kind = TIER_KIND_MANIFEST},
    };
    struct sim_tier *t = d->tier;
    /* A kind without a victim is passed over after a second. */
    size_t turn = d->count + (sim_mirror_now_ms(&t->m) - d->next_ms) / 1000;
    struct tier_name name = kinds[turn % (sizeof(kinds) / sizeof(kinds[0]))];
    name.bootstrap_id = t->bootstrap_id;
    name.topic_id = t->records[partition].topic_id;
    name.partition = partition == SIM_MIRROR_ADDED;
    name.sequence = t->records[partition].sequence;
    const char *key = find_victim(d, &name);
    if (key == NULL || (name.area == TIER_AREA_TIER && !may_hurt_tier(d, partition)))
        return false;
    struct fault *f = &d->faults[d->count++];
    bool lost = kb_prng_below(&d->prng, 2) == 0;
    *f = (struct fault){.partition = partition, .last_backup = meta_backup_last_sequence(image)};
    (void)snprintf(f->key, sizeof(f->key), "%s", key);
    sim_world_note(t->m.world, "%s is %s", key, lost ? "lost" : "corrupt");
    sim_bucket_damage(t->bucket, key, lost ? SIM_OBJECT_LOST : SIM_OBJECT_CORRUPT);
    return true;
}

static void strike(struct sim_tier_damage *d, const struct meta_image *image)
{
    uint64_t now_ms = sim_mirror_now_ms(&d->tier->m);
    uint32_t first = (uint32_t)kb_prng_below(&d->prng, SIM_MIRROR_PARTITIONS);
    d->next_ms = d->next_ms != 0 ? d->next_ms : now_ms;
    for (uint32_t i = 0; i < SIM_MIRROR_PARTITIONS && now_ms >= d->next_ms; i++) {
        if (strike_in(d, image, (first + i) % SIM_MIRROR_PARTITIONS))
            d->next_ms = now_ms + kb_prng_range(&d->prng, 300, 2000);
    }
}

/* ---- checks ---- */

static void put_back_if_lost(struct sim_tier_damage *d, const struct meta_image *image,
                             struct fault *f)
{
    struct meta_scrub_entry key = {.topic_id = d->tier->records[f->partition].topic_id,
                                   .partition = f->partition == SIM_MIRROR_ADDED};
    memcpy(key.name, f->key, sizeof(key.name));
    const struct meta_scrub_entry *found = meta_scrub_find(meta_image_scrub(image),
                                                           META_SCRUB_FINDINGS, &key);
    if (f->is_put_back || found == NULL || found->tier != META_FINDING_LOST)
        return;
    sim_check(d->tier->checks, SIM_CHECK_P46, d->tier->had_faults,
              "%s was never intact, and its records have left the disk", f->key);
    sim_world_note(d->tier->m.world, "%s is put back", f->key);
    sim_bucket_damage(d->tier->bucket, f->key, SIM_OBJECT_INTACT);
    f->is_put_back = true;
}

static void check_new_backup(struct sim_tier_damage *d, const struct meta_backup *b)
{
    if (b == NULL || b->sequence <= d->checked_backup)
        return;
    d->checked_backup = b->sequence;
    for (size_t i = 0; i < d->count && b->totals.missing == 0; i++) {
        const struct fault *f = &d->faults[i];
        sim_check(d->tier->checks, SIM_CHECK_P50,
                  b->sequence <= f->last_backup || !hurts_backup(d, f, b->sequence),
                  "backup %" PRIu64 " is done, and reuses the damaged %s", b->sequence, f->key);
    }
}

void sim_tier_damage_tick(struct sim_tier_damage *d)
{
    const struct meta_image *image = sim_mirror_image(&d->tier->m.source);
    if (image == NULL)
        return;
    for (size_t i = 0; i < d->count; i++)
        put_back_if_lost(d, image, &d->faults[i]);
    check_new_backup(d, meta_backup_last_done(image, false));
    if (!d->tier->m.calm && d->count < FAULTS_MAX &&
        meta_image_last_index(image) == sim_tier_watch_index(d->watch))
        strike(d, image);
}

bool sim_tier_damage_has_healed(const struct sim_tier_damage *d)
{
    const struct meta_image *image = sim_mirror_image(&d->tier->m.source);
    const struct meta_backup *all = NULL;
    if (image == NULL)
        return false;
    for (size_t i = 0; i < d->count; i++) {
        if (hurts_tier(d, &d->faults[i]))
            return false;
    }
    for (size_t b = meta_image_backups(image, &all); b > 0; b--) {
        bool is_hurt = false;
        for (size_t i = 0; i < d->count && !is_hurt; i++)
            is_hurt = hurts_backup(d, &d->faults[i], all[b - 1].sequence);
        if (all[b - 1].state == META_BACKUP_RUNNING ||
            (all[b - 1].state <= META_BACKUP_DONE && all[b - 1].totals.missing == 0 &&
             is_hurt != (meta_backup_damage(image, all[b - 1].sequence) > 0)))
            return false;
    }
    return true;
}

struct sim_tier_damage *sim_tier_damage_new(struct sim_tier *t, const struct sim_tier_watch *w,
                                            uint64_t seed)
{
    struct sim_tier_damage *d = kb_new(struct sim_tier_damage);
    d->tier = t;
    d->watch = w;
    kb_prng_init(&d->prng, seed ^ UINT64_C(0x6865616c));
    return d;
}
