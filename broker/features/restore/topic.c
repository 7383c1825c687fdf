/* What a backup's topic becomes in this cluster. The plan and the restore both use it. */
#include <inttypes.h>

#include "broker/features/restore/private.h"
#include "broker/node/txn/txn.h"
#include "coordinator/metadata/backup/restore_configs.h"
#include "coordinator/metadata/tier/tier.h"
#include "proto/base/mutant.h"

enum { TOPIC_EPOCHS_MAX = 20000 }; /* inherited by all its partitions */

bool restore_is_own(const struct meta_image *image, const Kvorum__BackupSummary *backup)
{
    return backup->bootstrap_id == meta_bucket_folder(image) ||
           meta_backup_is_former(image, backup->bootstrap_id);
}

bool restore_selects(const struct meta_restore_options *o, const Kvorum__BackupTopic *t)
{
    return o->topic == NULL || strcmp(o->topic, t->name) == 0;
}

size_t restore_missing_partitions(const Kvorum__BackupTopic *t)
{
    size_t count = 0;
    for (size_t i = 0; i < t->n_partitions; i++)
        count += t->partitions[i]->missing != 0;
    return count;
}

struct restore_gaps restore_gaps_of(const struct meta_restore_options *o,
                                    const Kvorum__BackupIndex *index)
{
    struct restore_gaps gaps = {0};
    for (size_t i = 0; i < index->n_missing; i++) {
        const char *topic = index->missing[i]->topic;
        if (strcmp(topic, NODE_TRANSACTIONS_TOPIC) == 0)
            gaps.commits = true;
        else if (meta_topic_name_internal(topic))
            gaps.groups = o->topic == NULL || o->groups;
        else
            gaps.records |= o->topic == NULL || strcmp(o->topic, topic) == 0;
    }
    return gaps;
}

/* ---- configs ---- */

const char *restore_config(Kc__ConfigEntry *const *configs, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(configs[i]->name, name) == 0)
            return configs[i]->value;
    }
    return NULL;
}

bool restore_is_tiered(Kc__ConfigEntry *const *configs, size_t count)
{
    const char *value = restore_config(configs, count, "remote.storage.enable");
    return value != NULL && strcmp(value, "true") == 0;
}

/* The first value of a key stays. */
static void add_config(Kvorum__RestoreNewTopic *to, struct kb_arena *arena, const char *name,
                       const char *value)
{
    if (restore_config(to->configs, to->n_configs, name) != NULL)
        return;
    Kc__ConfigEntry *e = kb_arena_new(arena, Kc__ConfigEntry);
    kc__config_entry__init(e);
    e->name = kc_str(name);
    e->value = kc_str(value);
    *NODE_PUSH(arena, to->configs, to->n_configs) = e;
}

static void add_number(Kvorum__RestoreNewTopic *to, struct kb_arena *arena, const char *name,
                       int64_t value)
{
    add_config(to, arena, name, kb_arena_printf(arena, "%" PRId64, value));
}

static bool is_about_tiering(const char *name)
{
    return strncmp(name, "remote.", strlen("remote.")) == 0 ||
           strncmp(name, "local.retention.", strlen("local.retention.")) == 0;
}

/* Another default for any of these would delete records that the original kept. */
static void add_former_defaults(const struct restore_target *target, const Kvorum__BackupTopic *t,
                                struct kb_arena *arena, Kvorum__RestoreNewTopic *to)
{
    static const char *const policies[] = {"", "delete", "compact", "compact,delete"};
    struct meta_log_config here;
    meta_log_config(target->image, NULL, &target->defaults, &here);
    if (t->has_cleanup_delete && ((t->cleanup_delete != 0) != here.cleanup_delete ||
                                  (t->cleanup_compact != 0) != here.cleanup_compact))
        add_config(to, arena, "cleanup.policy",
                   policies[(t->cleanup_delete != 0) + 2 * (t->cleanup_compact != 0)]);
    if (t->has_retention_ms && t->retention_ms != here.retention_ms)
        add_number(to, arena, "retention.ms", t->retention_ms);
    if (t->has_retention_bytes && t->retention_bytes != here.retention_bytes)
        add_number(to, arena, "retention.bytes", t->retention_bytes);
}

static void add_recorded_defaults(const struct restore_target *target, struct kb_arena *arena,
                                  Kvorum__RestoreNewTopic *to)
{
    const char *delay = restore_config(to->configs, to->n_configs, "kvorum.delivery.delay.ms");
    bool delayed = delay != NULL && strcmp(delay, "0") != 0;
    for (size_t i = 0; i < target->index->n_topic_defaults; i++) {
        const Kc__ConfigEntry *e = target->index->topic_defaults[i];
        int key = e->name != NULL && e->value != NULL ? meta_topic_key_find(e->name) : -1;
        enum meta_config_source source = META_SOURCE_DEFAULT;
        if (key < 0 || (key == META_TIMESTAMP_TYPE && delayed))
            continue;
        const char *here = meta_topic_value(target->image, NULL, &target->defaults,
                                            (enum meta_topic_key)key, &source);
        /* The built-in minimum ISR depends on the replication factor. */
        if (strcmp(here, e->value) != 0 ||
            (key == META_MIN_INSYNC_REPLICAS && source == META_SOURCE_DEFAULT))
            add_config(to, arena, e->name, e->value);
    }
}

static void add_configs(const struct restore_target *target, const Kvorum__BackupTopic *t,
                        struct kb_arena *arena, Kvorum__RestoreNewTopic *to)
{
    const struct meta_restore_options *o = target->options;
    bool tiered = restore_is_tiered(t->configs, t->n_configs);
    bool untiered = tiered && meta_broker_without(target->image, META_ABILITY_TIERING) >= 0;
    const char *disabled = restore_config(t->configs, t->n_configs, "remote.log.copy.disable");
    bool uploads = tiered && !untiered && (disabled == NULL || strcmp(disabled, "true") != 0);
    if (o->unlimited_retention)
        add_config(to, arena, "retention.ms", "-1");
    /* Without uploads, the local retention must equal the total retention. */
    if (o->unlimited_retention && tiered && !untiered && !uploads)
        add_config(to, arena, "local.retention.ms", "-2");
    for (size_t i = 0; i < t->n_configs; i++) {
        const char *name = t->configs[i]->name;
        /* Throttles name the brokers of a reassignment that is over. */
        if (strstr(name, ".throttled.replicas") == NULL && !(untiered && is_about_tiering(name)))
            add_config(to, arena, name, t->configs[i]->value);
    }
    if (o->unlimited_retention && uploads && t->retention_ms > 0)
        add_number(to, arena, "local.retention.ms", t->retention_ms);
    add_former_defaults(target, t, arena, to);
    add_recorded_defaults(target, arena, to);
}

/* ---- partitions ---- */

static Kc__TierRecord *inherit(const Kvorum__BackupTopic *t, size_t partition,
                               struct kb_arena *arena)
{
    const Kvorum__BackupPartition *p = t->partitions[partition];
    Kc__TierRecord *r = kb_arena_new(arena, Kc__TierRecord);
    size_t epochs = TOPIC_EPOCHS_MAX / t->n_partitions;
    epochs = epochs < META_TIER_EPOCHS_MAX ? epochs : META_TIER_EPOCHS_MAX;
    kc__tier_record__init(r);
    KC_SET(r, partition, (int32_t)partition);
    r->manifest = p->tiered_manifest;
    KC_SET(r, start_offset, p->start_offset);
    KC_SET(r, end_offset, p->tiered_end);
    KC_SET(r, last_epoch, p->last_epoch);
    KC_SET(r, size_bytes, p->tiered_bytes);
    KC_SET(r, max_timestamp, p->tiered_max_timestamp);
    if (p->n_tiered_epochs == 0)
        return r;
    r->n_epochs = r->n_epoch_starts = epochs < p->n_tiered_epochs ? epochs : p->n_tiered_epochs;
    r->epochs = p->tiered_epochs + (p->n_tiered_epochs - r->n_epochs);
    r->epoch_starts = p->tiered_epoch_starts + (p->n_tiered_epochs - r->n_epochs);
    r->last_epoch = p->tiered_epochs[p->n_tiered_epochs - 1];
    return r;
}

static void add_partitions(const Kvorum__BackupTopic *t, bool inherits, struct kb_arena *arena,
                           Kvorum__RestoreNewTopic *to)
{
    to->size_bytes = kb_arena_new_array(arena, uint64_t, t->n_partitions);
    to->n_size_bytes = t->n_partitions;
    to->inherited = NULL;
    to->n_inherited = 0;
    for (size_t i = 0; i < t->n_partitions; i++) {
        const Kvorum__BackupPartition *p = t->partitions[i];
        to->size_bytes[i] = p->data_bytes;
        if (p->leader_epoch >= to->leader_epoch && !KB_MUTANT("restore-reuses-epochs"))
            to->leader_epoch = p->leader_epoch < INT32_MAX ? p->leader_epoch + 1 : INT32_MAX;
        if (!inherits || !p->has_tiered_end)
            continue;
        to->size_bytes[i] -= p->tiered_bytes;
        *NODE_PUSH(arena, to->inherited, to->n_inherited) = inherit(t, i, arena);
    }
}

Kvorum__RestoreNewTopic *restore_new_topic(const struct restore_target *target,
                                           const Kvorum__BackupTopic *t, struct kb_arena *arena,
                                           const char **ret_changes)
{
    const struct meta_restore_options *o = target->options;
    Kvorum__RestoreNewTopic *to = kb_arena_new(arena, Kvorum__RestoreNewTopic);
    kvorum__restore_new_topic__init(to);
    to->name = o->new_name != NULL ? o->new_name : t->name;
    to->has_leader_epoch = true;
    KC_SET(to, source_topic_id, t->topic_id);
    KC_SET(to, replication_factor, t->replication_factor);
    add_configs(target, t, arena, to);
    *ret_changes = meta_restore_fit_configs(target->image, &target->defaults, to, arena);
    /* Within a cluster, the original's retention would delete the objects. */
    bool inherits = restore_is_tiered(to->configs, to->n_configs) && !o->copy_history &&
                    (!restore_is_own(target->image, target->index->summary) ||
                     KB_MUTANT("restore-inherits-own-objects"));
    add_partitions(t, inherits, arena, to);
    if (inherits && protobuf_c_message_get_packed_size(&to->base) > RESTORE_TOPIC_BYTES)
        add_partitions(t, false, arena, to);
    return to;
}
