#include "broker/features/tier/folder_listing.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "coordinator/metadata/backup/backup.h"
#include "coordinator/metadata/tier/tier.h"
#include "coordinator/metadata/trash.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

/* ---- names ---- */

void tier_marker_format(uint64_t folder, struct meta_folder_marker m, char ret[TIER_NAME_SIZE])
{
    (void)snprintf(ret, TIER_NAME_SIZE, "%016" PRIx64 "/%020" PRIu64 "-%016" PRIx64 ".marker",
                   folder, m.generation, m.token);
}

void tier_marker_prefix(uint64_t folder, char ret[TIER_NAME_SIZE])
{
    (void)snprintf(ret, TIER_NAME_SIZE, "%016" PRIx64 "/0", folder);
}

/* The parts are read leniently, because the text must equal what they format to. */
int tier_marker_parse(const char *text, struct meta_folder_marker *ret)
{
    char formatted[TIER_NAME_SIZE];
    char *rest = NULL;
    struct meta_folder_marker m = {0};
    uint64_t folder = strtoull(text, &rest, 16);
    if (*rest == '/')
        m.generation = strtoull(rest + 1, &rest, 10);
    if (*rest == '-')
        m.token = strtoull(rest + 1, NULL, 16);
    tier_marker_format(folder, m, formatted);
    if (strcmp(formatted, text) != 0)
        return -KB_EINVAL;
    *ret = m;
    return 0;
}

/* ---- collecting ---- */

/* The newest backup that may have a summary. Failed ones use up numbers without one. */
static uint64_t known_backup(const struct meta_image *image)
{
    const struct meta_backup *all = NULL;
    for (size_t i = meta_image_backups(image, &all); i > 0; i--) {
        if (all[i - 1].state != META_BACKUP_RUNNING && all[i - 1].state != META_BACKUP_FAILED)
            return all[i - 1].sequence;
    }
    return 0;
}

void tier_folder_listing_release(struct tier_folder_listing *l)
{
    (void)kb_free(l->committed);
    (void)kb_free(l->markers);
    (void)kb_free(l->manifests);
    *l = (struct tier_folder_listing){0};
}

void tier_folder_listing_begin(struct tier_folder_listing *l, const struct meta_image *image)
{
    tier_folder_listing_release(l);
    l->expected = meta_folder_marker(image);
    l->known_backup = known_backup(image);
}

void tier_folder_listing_follow(struct tier_folder_listing *l, const struct meta_image *image)
{
    const struct meta_folder_marker m = meta_folder_marker(image);
    if (m.generation ==
        (l->committed_count > 0 ? l->committed[l->committed_count - 1] : l->expected).generation)
        return;
    kb_array_reserve(l->committed, l->committed_count, l->committed_capacity);
    l->committed[l->committed_count++] = m;
}

void tier_folder_listing_add(struct tier_folder_listing *l, const char *key)
{
    struct meta_folder_marker marker;
    struct meta_backup_key file;
    struct tier_name name;
    if (tier_marker_parse(key, &marker) == 0) {
        kb_array_reserve(l->markers, l->markers_count, l->markers_capacity);
        l->markers[l->markers_count++] = marker;
        l->newest = marker.generation > l->newest.generation ? marker : l->newest;
    } else if (meta_backup_key_parse(key, &file) == 0) {
        if (file.file == META_BACKUP_SUMMARY && file.id.sequence > l->newest_backup)
            l->newest_backup = file.id.sequence;
    } else if (tier_name_parse(key, &name) == 0 && name.kind == TIER_KIND_MANIFEST) {
        kb_array_reserve(l->manifests, l->manifests_count, l->manifests_capacity);
        l->manifests[l->manifests_count++] = name;
    }
}

/* ---- comparing ---- */

bool tier_folder_listing_has(const struct tier_folder_listing *l, struct meta_folder_marker m)
{
    for (size_t i = 0; i < l->markers_count; i++) {
        if (l->markers[i].generation == m.generation && l->markers[i].token == m.token)
            return true;
    }
    return m.generation == 0;
}

struct meta_folder_marker tier_folder_listing_latest(const struct tier_folder_listing *l)
{
    for (size_t i = l->committed_count; i > 0; i--) {
        if (tier_folder_listing_has(l, l->committed[i - 1]))
            return l->committed[i - 1];
    }
    return l->expected;
}

static bool lacks_manifest(const struct tier_folder_listing *l, uint64_t folder, const char *key)
{
    struct tier_name name;
    if (key == NULL || tier_name_parse(key, &name) < 0 || name.bootstrap_id != folder)
        return false;
    for (size_t i = 0; i < l->manifests_count; i++) {
        if (l->manifests[i].random == name.random && l->manifests[i].sequence == name.sequence)
            return false;
    }
    return true;
}

/* An upload that was never committed has the next sequence number, and leaves the record's manifest
 * in place. */
static bool is_newer_manifest(const struct tier_folder_listing *l, const struct meta_image *image,
                              const struct tier_name *name)
{
    const struct meta_topic *t = meta_image_topic_by_id(image, &name->topic_id);
    t = t != NULL ? t : meta_trash_find(image, &name->topic_id);
    if (t == NULL) /* a late put for a topic that is gone, which no sweep visits */
        return false;
    const struct meta_partition *p = meta_topic_partition(t, name->partition);
    if (p == NULL)
        return true;
    const struct meta_tier *record = meta_tier_state(p);
    return name->sequence > record->sequence &&
           (name->sequence > record->sequence + 1 || name->leader_epoch > p->leader_epoch ||
            lacks_manifest(l, name->bootstrap_id, record->manifest));
}

/* Rule 15.20. */
static bool has_newer_contents(const struct tier_folder_listing *l, const struct meta_image *image,
                               char ret[TIER_NAME_SIZE])
{
    if (l->newest_backup > l->known_backup && l->newest_backup > known_backup(image)) {
        meta_backup_key_format(
            &(struct meta_backup_key){.id = {meta_bucket_folder(image), l->newest_backup}}, ret);
        return true;
    }
    for (size_t i = 0; i < l->manifests_count; i++) {
        if (is_newer_manifest(l, image, &l->manifests[i])) {
            tier_name_format(&l->manifests[i], ret);
            return true;
        }
    }
    return false;
}

bool tier_folder_listing_is_newer(const struct tier_folder_listing *l,
                                  const struct meta_image *image, char ret[TIER_NAME_SIZE])
{
    const struct meta_folder_marker m = meta_folder_marker(image);
    /* A claim stores the next marker before its commit, and deletes the previous one after it. */
    bool may_claim = tier_folder_listing_has(l, m);
    if (l->newest.generation > m.generation + may_claim) {
        tier_marker_format(meta_bucket_folder(image), l->newest, ret);
        return true;
    }
    return m.generation == 0 && has_newer_contents(l, image, ret);
}
