#include "broker/features/tier/label.h"

#include "broker/node/base/defaults.h"
#include "broker/node/base/state.h"
#include "proto/cluster/unpack.h"

static void add_configs(struct node *n, const struct meta_topic *from, struct kb_arena *arena,
                        Kvorum__BackupTopic *t)
{
    struct meta_log_config config;
    t->n_configs = from->configs.count;
    t->configs = kb_arena_calloc(arena, t->n_configs, sizeof(void *));
    for (size_t i = 0; i < t->n_configs; i++) {
        t->configs[i] = kb_arena_new(arena, Kc__ConfigEntry);
        kc__config_entry__init(t->configs[i]);
        t->configs[i]->name = from->configs.entries[i].name;
        t->configs[i]->value = from->configs.entries[i].value;
    }
    node_topic_log_config(n, &from->id, &config);
    KC_SET(t, cleanup_delete, config.cleanup_delete);
    KC_SET(t, cleanup_compact, config.cleanup_compact);
    KC_SET(t, retention_ms,
           config.retention_ms - (config.retention_ms > 0 ? config.delivery_delay_ms : 0));
    KC_SET(t, retention_bytes, config.retention_bytes);
}

Kvorum__BackupTopic node_describe_topic(struct node *n, const struct meta_topic *from,
                                        struct kb_arena *arena)
{
    Kvorum__BackupTopic t = KVORUM__BACKUP_TOPIC__INIT;
    t.name = kc_str(from->name);
    t.has_replication_factor = true;
    KC_SET(&t, topic_id, kc_uuid_field(&from->id));
    for (size_t i = 0; i < from->partitions_count; i++) {
        int32_t factor = (int32_t)meta_replication_factor(from->partitions[i]);
        t.replication_factor = factor > t.replication_factor ? factor : t.replication_factor;
    }
    add_configs(n, from, arena, &t);
    return t;
}

void node_tier_label(struct node *n, const struct meta_topic *from, struct kb_buf *ret)
{
    struct kb_arena arena;
    kb_arena_init(&arena, SIZE_MAX / 2);
    Kvorum__BackupTopic t = node_describe_topic(n, from, &arena);
    KC_SET(&t, partition_count, (uint32_t)from->partitions_count);
    (void)kc_pack(ret, &t.base);
    kb_arena_release(&arena);
}
