/* Tiered topics in the image: lookups, replay and snapshots. */
#include "coordinator/metadata/tier/tier_private.h"

#include "coordinator/metadata/extension.h"
#include "proto/base/err.h"
#include "proto/base/mutant.h"
#include "proto/cluster/unpack.h"

/* ---- lookups ---- */

size_t meta_tier_cleanups(const struct meta_image *image, const struct kb_uuid **ret)
{
    *ret = image->trash.cleanups.ids;
    return image->trash.cleanups.count;
}

static bool is_able(const struct meta_broker *b, const char *ability)
{
    for (size_t i = 0; i < b->features_count; i++) {
        if (strcmp(b->features[i].name, ability) == 0)
            return true;
    }
    return false;
}

int32_t meta_broker_without(const struct meta_image *image, const char *ability)
{
    for (size_t i = 0; i < image->brokers_count; i++) {
        const struct meta_broker *b = image->brokers[i];
        if (!b->controller_only && !is_able(b, ability))
            return b->id;
    }
    return -1;
}

int32_t meta_bucket_broker(const struct meta_image *image)
{
    for (size_t i = 0; i < image->brokers_count; i++) {
        const struct meta_broker *b = image->brokers[i];
        if (!b->controller_only && !b->fenced && is_able(b, META_ABILITY_BUCKET))
            return b->id;
    }
    return -1;
}

uint64_t meta_bucket_id(const struct meta_image *image)
{
    return image->bucket_id;
}

/* ---- containers ---- */

/* Replace borrowed members by copies. */
static void own_members(struct meta_tier *tier)
{
    size_t count = tier->epochs_count;
    if (tier->manifest != NULL)
        tier->manifest = kb_strdup(tier->manifest);
    tier->epochs = count > 0 ? kb_memdup(tier->epochs, count * sizeof(int32_t)) : NULL;
    tier->epoch_starts = count > 0 ? kb_memdup(tier->epoch_starts, count * sizeof(int64_t)) : NULL;
}

static void free_members(struct meta_tier *tier)
{
    (void)kb_free(tier->manifest);
    (void)kb_free(tier->epochs);
    (void)kb_free(tier->epoch_starts);
}

static void copy_topic(struct meta_topic *copy, const struct meta_topic *topic)
{
    const struct meta_tiered *from = topic->tiered;
    if (from == NULL)
        return;
    struct meta_tiered *to = kb_memdup(from, sizeof(*from));
    to->partitions = kb_new_array(struct meta_tier, from->partitions_count);
    for (size_t i = 0; i < from->partitions_count; i++) {
        to->partitions[i] = from->partitions[i];
        own_members(&to->partitions[i]);
    }
    copy->tiered = to;
}

static void release_topic(struct meta_topic *topic)
{
    struct meta_tiered *t = topic->tiered;
    if (t == NULL)
        return;
    for (size_t i = 0; i < t->partitions_count; i++)
        free_members(&t->partitions[i]);
    (void)kb_free(t->partitions);
    topic->tiered = kb_free(t);
}

/* The topic's state, with an entry for each partition. */
static struct meta_tiered *tiered_of(struct meta_topic *topic)
{
    if (topic->tiered == NULL)
        topic->tiered = kb_new(struct meta_tiered);
    struct meta_tiered *t = topic->tiered;
    if (t->partitions_count < topic->partitions_count)
        t->partitions = kb_realloc(t->partitions, topic->partitions_count * sizeof(*t->partitions));
    while (t->partitions_count < topic->partitions_count)
        t->partitions[t->partitions_count++] = (struct meta_tier){0};
    return t;
}

size_t meta_cleanups_find(const struct meta_cleanups *c, const struct kb_uuid *id)
{
    size_t at = 0;
    while (at < c->count && !kb_uuid_equal(&c->ids[at], id))
        at++;
    return at;
}

/* ---- replay ---- */

static bool epochs_rise(const Kc__TierRecord *r)
{
    if (r->n_epochs != r->n_epoch_starts || r->n_epochs > META_TIER_EPOCHS_MAX)
        return false;
    for (size_t i = 1; i < r->n_epochs; i++) {
        if (r->epochs[i] <= r->epochs[i - 1] || r->epoch_starts[i] <= r->epoch_starts[i - 1])
            return false;
    }
    return true;
}

bool meta_tier_is_well_formed(const Kc__TierRecord *r)
{
    return r->manifest == NULL ||
           (r->manifest[0] != '\0' && strlen(r->manifest) <= META_MANIFEST_NAME_MAX &&
            r->start_offset >= 0 && r->start_offset < r->end_offset && epochs_rise(r));
}

bool meta_tier_may_follow(const struct meta_partition *p, const Kc__TierRecord *r)
{
    const struct meta_tier *old = meta_tier_state(p);
    if (!meta_topic_is_tiered(p->topic) || !meta_tier_is_well_formed(r) || r->recoveries != 0 ||
        r->sequence != old->sequence + 1)
        return false;
    return old->manifest == NULL || r->manifest == NULL || old->recoveries > 0 ||
           (r->start_offset >= old->start_offset && r->end_offset >= old->end_offset);
}

static int apply_tier(struct meta_image *image, const Kc__TierRecord *r, bool snapshot,
                      struct meta_delta *delta)
{
    struct kb_uuid id;
    if (kc_uuid_get(r->has_topic_id, &r->topic_id, &id) < 0)
        return -KB_ECORRUPT;
    const struct meta_partition *p = meta_image_partition(image, &id, r->partition);
    if (p == NULL || !(snapshot ? meta_tier_is_well_formed(r) : meta_tier_may_follow(p, r)))
        return -KB_ECORRUPT;
    if (r->recoveries > image->recoveries ||
        (!meta_topic_is_tiered(p->topic) && (r->manifest != NULL || r->recoveries > 0)))
        return -KB_ECORRUPT;
    struct meta_tier *tier = &tiered_of((struct meta_topic *)p->topic)->partitions[p->index];
    free_members(tier);
    *tier = (struct meta_tier){.sequence = r->sequence, .recoveries = r->recoveries};
    if (r->manifest != NULL) {
        tier->manifest = r->manifest;
        tier->start_offset = r->start_offset;
        tier->end_offset = r->end_offset;
        tier->last_epoch = r->last_epoch;
        tier->size_bytes = r->size_bytes;
        tier->max_timestamp = r->max_timestamp;
        tier->epochs = r->epochs;
        tier->epoch_starts = r->epoch_starts;
        tier->epochs_count = r->n_epochs;
        own_members(tier);
    }
    meta_delta_add_partition(delta, p, p);
    return 0;
}

static int apply_cleanup(struct meta_image *image, const Kc__TierCleanupRecord *r, bool snapshot)
{
    struct meta_cleanups *c = &image->trash.cleanups;
    struct kb_uuid id;
    if (kc_uuid_get(r->has_topic_id, &r->topic_id, &id) < 0)
        return -KB_ECORRUPT;
    if (snapshot) {
        meta_cleanups_add(c, &id);
        return 0;
    }
    size_t at = meta_cleanups_find(c, &id);
    if (at == c->count)
        return -KB_ECORRUPT;
    meta_array_remove(c->ids, at, c->count);
    return 0;
}

static int apply_bucket_id(struct meta_image *image, uint64_t id)
{
    if (id == 0 || image->bucket_id != 0)
        return -KB_ECORRUPT;
    image->bucket_id = id;
    return 0;
}

/* The new sequence numbers make an upload in progress fail, and its objects garbage. */
static void disable(struct meta_tiered *t)
{
    for (size_t i = 0; i < t->partitions_count; i++) {
        free_members(&t->partitions[i]);
        t->partitions[i] = (struct meta_tier){.sequence = t->partitions[i].sequence + 1};
    }
    t->enabled = false;
}

static void topic_configured(struct meta_topic *t)
{
    const char *value = meta_configs_get(&t->configs, "remote.storage.enable");
    if (value != NULL && strcmp(value, "true") == 0)
        tiered_of(t)->enabled = true;
    else if (meta_topic_is_tiered(t))
        disable(tiered_of(t));
}

/* The records of its configs follow, and enable it again. */
static void topic_restored(struct meta_topic *t, struct meta_topic *deleted)
{
    if (deleted == NULL || deleted->tiered == NULL || KB_MUTANT("tier-restore-loses-history"))
        return;
    t->tiered = deleted->tiered;
    t->tiered->enabled = false;
    deleted->tiered = NULL;
}

static void recover_topic(struct meta_topic *topic)
{
    if (!meta_topic_is_tiered(topic) || KB_MUTANT("tier-recover-trusts-record"))
        return;
    struct meta_tiered *t = tiered_of(topic);
    for (size_t i = 0; i < t->partitions_count; i++)
        t->partitions[i].recoveries++;
}

static void recover(struct meta_image *image)
{
    for (size_t i = 0; i < image->topics_count; i++)
        recover_topic(image->topics[i]);
    for (size_t i = 0; i < image->trash.count; i++)
        recover_topic(image->trash.topics[i]);
}

/* ---- records ---- */

void meta_tier_record_fill(Kc__TierRecord *r, const struct kb_uuid *topic_id, int32_t partition,
                           const struct meta_tier *tier)
{
    kc__tier_record__init(r);
    KC_SET(r, topic_id, kc_uuid_field(topic_id));
    KC_SET(r, partition, partition);
    KC_SET(r, sequence, tier->sequence);
    r->has_recoveries = tier->recoveries > 0;
    r->recoveries = tier->recoveries;
    if (tier->manifest == NULL)
        return;
    r->manifest = tier->manifest;
    KC_SET(r, start_offset, tier->start_offset);
    KC_SET(r, end_offset, tier->end_offset);
    KC_SET(r, last_epoch, tier->last_epoch);
    KC_SET(r, size_bytes, tier->size_bytes);
    KC_SET(r, max_timestamp, tier->max_timestamp);
    r->epochs = tier->epochs;
    r->epoch_starts = tier->epoch_starts;
    r->n_epochs = r->n_epoch_starts = tier->epochs_count;
}

static void emit_topic(const struct meta_topic *t, meta_emit_fn *emit, void *arg)
{
    for (size_t i = 0; t->tiered != NULL && i < t->partitions_count; i++) {
        const struct meta_tier *tier = meta_tier_state(t->partitions[i]);
        Kc__TierRecord r;
        if (tier->sequence == 0 && tier->recoveries == 0)
            continue;
        meta_tier_record_fill(&r, &t->id, (int32_t)i, tier);
        emit(arg, META_RECORD(TIER, .tier = &r));
    }
}

static void emit_cleanups(const struct meta_cleanups *c, meta_emit_fn *emit, void *arg)
{
    for (size_t i = 0; i < c->count; i++) {
        Kc__TierCleanupRecord r = KC__TIER_CLEANUP_RECORD__INIT;
        KC_SET(&r, topic_id, kc_uuid_field(&c->ids[i]));
        emit(arg, META_RECORD(TIER_CLEANUP, .tier_cleanup = &r));
    }
}

/* ---- hooks ---- */

static int apply_record(const struct meta_replay *r)
{
    switch (r->record->kind_case) {
    case KC__RECORD__KIND_TIER:
        return apply_tier(r->image, r->record->tier, r->snapshot, r->delta);
    case KC__RECORD__KIND_TIER_CLEANUP:
        return apply_cleanup(r->image, r->record->tier_cleanup, r->snapshot);
    case KC__RECORD__KIND_BUCKET_ID:
        return apply_bucket_id(r->image, r->record->bucket_id);
    default:
        return -KB_EUNSUPPORTED;
    }
}

static void topic_changed(const struct meta_replay *r, struct meta_topic *t)
{
    if (r->record->kind_case == KC__RECORD__KIND_TOPIC)
        topic_restored(t, (struct meta_topic *)meta_trash_find(r->image, &t->id));
    else if (r->record->kind_case == KC__RECORD__KIND_CONFIG)
        topic_configured(t);
}

static void emit_section(const struct meta_image *image, enum meta_section section,
                         const struct meta_topic *t, meta_emit_fn *emit, void *arg)
{
    if (section == META_IN_TOPIC) {
        emit_topic(t, emit, arg);
    } else if (section == META_AFTER_TOPICS) {
        emit_cleanups(&image->trash.cleanups, emit, arg);
        if (image->bucket_id != 0)
            emit(arg, META_RECORD(BUCKET_ID, .bucket_id = image->bucket_id));
    }
}

const struct meta_extension meta_tier_extension = {
    .apply = apply_record,
    .topic_changed = topic_changed,
    .recover = recover,
    .emit = emit_section,
    .copy_topic = copy_topic,
    .release_topic = release_topic,
    .check_configs = meta_check_tiering,
};
