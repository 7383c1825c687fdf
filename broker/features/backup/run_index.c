/* Builds the index. Its parts are packed one by one, and merge when they are parsed. */
#include <inttypes.h>

#include "broker/features/backup/run_private.h"
#include "broker/node/base/defaults.h"
#include "broker/node/base/image.h"
#include "broker/features/tier/label.h"
#include "coordinator/metadata/backup/backup_admin.h"
#include "proto/base/quote.h"

enum { MISSING_LOGGED_MAX = 20 };

void backup_run_add_missing(struct backup_run *r, const char *topic, int32_t partition,
                            const char *reason)
{
    Kvorum__BackupIndex part = KVORUM__BACKUP_INDEX__INIT;
    Kvorum__BackupMissing missing = KVORUM__BACKUP_MISSING__INIT;
    Kvorum__BackupMissing *list[] = {&missing};
    missing.topic = kc_str(topic);
    missing.has_partition = partition >= 0;
    missing.partition = partition;
    missing.reason = kc_str(reason);
    part.missing = list;
    part.n_missing = 1;
    (void)kc_pack(&r->index, &part.base);
    if (r->totals.missing++ < MISSING_LOGGED_MAX)
        kb_log_warn("backup", "event=partition_missing backup=%" PRIu64 " tp=%s-%d reason=%s",
                    r->sequence, topic, partition, KB_QUOTE(reason));
}

static void add_topic(struct backup_run *r, const struct backup_run_topic *saved,
                      const struct meta_topic *from, struct kb_arena *arena)
{
    Kvorum__BackupIndex part = KVORUM__BACKUP_INDEX__INIT;
    Kvorum__BackupTopic t = node_describe_topic(r->task.node, from, arena);
    Kvorum__BackupTopic *list[] = {&t};
    t.name = kc_str(saved->name);
    t.n_partitions = saved->count;
    t.partitions = kb_arena_calloc(arena, saved->count, sizeof(void *));
    for (size_t i = 0; i < saved->count; i++) {
        const struct backup_run_partition *p = &saved->partitions[i];
        t.partitions[i] = p->result;
        tier_pins_add_hashes(&r->pins, p->pins);
        r->totals.data_bytes += p->result->data_bytes;
        r->totals.shortened += p->result->has_initial_start != 0;
        r->totals.emptied += p->result->has_initial_start && p->result->manifest == NULL;
        if (p->why_missing != NULL)
            backup_run_add_missing(r, saved->name, p->index, p->why_missing);
    }
    part.topics = list;
    part.n_topics = 1;
    (void)kc_pack(&r->index, &part.base);
    r->totals.topics++;
    r->totals.partitions += (uint32_t)saved->count;
}

static void add_record(void *arg, const Kc__Record *record)
{
    Kvorum__BackupIndex part = KVORUM__BACKUP_INDEX__INIT;
    Kc__Record copy = *record;
    Kc__Record *list[] = {&copy};
    part.records = list;
    part.n_records = 1;
    (void)kc_pack(arg, &part.base);
}

/* A new cluster may lack the properties files. Without these values, it would delete records
 * sooner, refuse the applications' records, or acknowledge them on fewer replicas. */
static void add_topic_defaults(struct backup_run *r)
{
    static const enum meta_topic_key keys[] = {META_DELETE_RETENTION_MS, META_MIN_COMPACTION_LAG_MS,
                                               META_TIMESTAMP_TYPE, META_MAX_MESSAGE_BYTES,
                                               META_MIN_INSYNC_REPLICAS};
    const struct meta_static_configs statics =
        node_applied_defaults(r->task.node, node_static_configs(r->task.node), &r->task.arena);
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        Kvorum__BackupIndex part = KVORUM__BACKUP_INDEX__INIT;
        Kc__ConfigEntry entry = KC__CONFIG_ENTRY__INIT;
        Kc__ConfigEntry *list[] = {&entry};
        enum meta_config_source source = META_SOURCE_DEFAULT;
        entry.name = kc_str(meta_topic_key_info(keys[i])->name);
        entry.value =
            kc_str(meta_topic_value(r->task.node->image, NULL, &statics, keys[i], &source));
        part.topic_defaults = list;
        part.n_topic_defaults = 1;
        if (source != META_SOURCE_DEFAULT)
            (void)kc_pack(&r->index, &part.base);
    }
}

static void add_summary(struct backup_run *r, struct kb_arena *arena)
{
    Kvorum__BackupIndex part = KVORUM__BACKUP_INDEX__INIT;
    struct meta_backup b = *meta_backup_find(r->task.node->image, r->sequence);
    b.state = META_BACKUP_DONE;
    b.attempt = r->attempt;
    b.totals = r->totals;
    part.summary = backup_summary_new(r->task.node->image, &b, arena);
    KC_SET(&part, next_producer_id, meta_image_next_producer_id(r->task.node->image));
    (void)kc_pack(&r->index, &part.base);
}

/* Better to learn it now than during a restore. */
static void check_readable(struct backup_run *r)
{
    const struct meta_backup_key key = {
        {meta_bucket_folder(r->task.node->image), r->sequence}, r->attempt, META_BACKUP_INDEX};
    Kvorum__BackupIndex *parsed = NULL;
    struct kb_arena arena;
    kb_arena_init(&arena, backup_index_memory_bytes(r->task.node));
    int result = r->index.size > BACKUP_INDEX_BYTES_MAX
                     ? -KB_ETOOBIG
                     : backup_index_parse(kb_view_of(r->index.data, r->index.size), &key, &arena,
                                          &parsed);
    if (result == -KB_ENOMEM)
        backup_run_fail(r,
                        "its index of %zu bytes is too large for broker %d to read. Raise "
                        "kvorum.memory.max.bytes",
                        r->index.size, r->task.node->config.node_id);
    else if (result < 0)
        backup_run_fail(r, "its index cannot be read back: %s", kb_err_name(result));
    kb_arena_release(&arena);
}

void backup_run_finish_index(struct backup_run *r)
{
    const struct meta_image *image = r->task.node->image;
    struct kb_arena arena;
    kb_arena_init(&arena, SIZE_MAX / 2);
    for (size_t i = 0; i < r->topics_count; i++) {
        const struct meta_topic *t = meta_image_topic_by_id(image, &r->topics[i].id);
        if (t != NULL) /* else it was deleted meanwhile */
            add_topic(r, &r->topics[i], t, &arena);
        kb_arena_reset(&arena);
    }
    meta_backup_export(image, add_record, &r->index);
    add_topic_defaults(r);
    add_summary(r, &arena);
    kb_arena_release(&arena);
    backup_file_finish(&r->index, META_BACKUP_INDEX);
    r->totals.index_bytes = r->index.size;
    check_readable(r);
}
