/* Making the copies match the source's topics: creating them, adding partitions, setting configs.
 */
#include <string.h>

#include "coordinator/metadata/tier/tier.h"
#include "coordinator/metadata/mirror/mirror_admin_private.h"
#include "coordinator/metadata/mirror/tiering.h"
#include "proto/base/assert.h"
#include "proto/cluster/unpack.h"
#include "proto/kafka/names.h"

/* Upper bounds of a record's size without its texts and replicas, and of one replica in it. */
enum { RECORD_BYTES = 128, REPLICA_BYTES = 32 };

/* Creations and added partitions are collected, so that they are placed together. */
struct updates {
    struct meta_mirror_command *k;
    Kvorum__MirrorTopicUpdate *const *items;
    struct meta_verdict *verdicts;
    struct meta_names seen;
    size_t topics_count; /* of the mirror, with absent and collected ones */
    size_t partitions;   /* collected */
    size_t planned_bytes;
    size_t deletions, deleted_partitions;
    struct kw_create_topics_request creations;
    struct kw_create_partitions_request growths;
    size_t *creation_items; /* the position in items of each */
    size_t *growth_items;
};

/* False if the batch has no room for this. The first always has. */
static bool reserve(struct updates *u, size_t partitions, size_t bytes)
{
    size_t used = u->planned_bytes + meta_records_bytes(&u->k->result->records);
    if (used > 0 && (used + bytes > META_PLAN_BYTES_MAX ||
                     u->partitions + partitions > META_REQUEST_PARTITIONS_MAX))
        return false;
    u->partitions += partitions;
    u->planned_bytes += bytes;
    return true;
}

/* ---- configs ---- */

static bool takes_key(const struct meta_mirror_command *k, const struct meta_configs *own,
                      enum meta_topic_key key)
{
    return meta_mirror_copies_config(key) ||
           (meta_mirror_takes_tiering(own, key) && meta_mirror_can_tier(k->c->image));
}

/* Replaces the copied keys of *configs. A value that this cluster refuses fails the item, because
 * the local default in its place could delete records. */
static struct meta_verdict take_configs(const struct meta_mirror_command *k,
                                        const Kvorum__MirrorTopicUpdate *item,
                                        struct meta_configs *configs)
{
    const char *why = NULL;
    for (int key = 0; key < META_TOPIC_KEY_COUNT_; key++) {
        if (meta_mirror_copies_config((enum meta_topic_key)key))
            meta_configs_set(configs, meta_topic_key_info((enum meta_topic_key)key)->name, NULL);
    }
    for (size_t i = 0; i < item->n_configs; i++) {
        const char *name = item->configs[i]->name;
        const char *value = item->configs[i]->value;
        int key = name != NULL ? meta_topic_key_find(name) : -1;
        if (key < 0 || value == NULL || !takes_key(k, configs, (enum meta_topic_key)key))
            continue;
        struct meta_verdict v = meta_check_config(k->arena, name, &value);
        if (v.error != KW_NONE)
            return v;
        meta_configs_set(configs, name, value);
    }
    if (meta_topic_configs_check(k->c->image, &k->c->config.statics, configs, &why) < 0)
        return meta_refuse(k->arena, KW_INVALID_CONFIG, "%s", why);
    return meta_fine();
}

/* A tiered topic is never compacted. Its retention must not delete live keys after a failover. */
static struct meta_verdict keep_uncompacted(const struct meta_mirror_command *k,
                                            const struct meta_topic *t, struct meta_configs *next)
{
    const char *policy = meta_configs_get(next, "cleanup.policy");
    if (!meta_topic_is_tiered(t) || policy == NULL || strstr(policy, "compact") == NULL)
        return meta_fine();
    meta_configs_set(next, "cleanup.policy", "delete");
    meta_configs_set(next, "retention.ms", "-1");
    meta_configs_set(next, "retention.bytes", "-1");
    return meta_refuse(k->arena, KW_INVALID_CONFIG,
                       "The source compacts the topic now, and its copy is tiered. Run: %s",
                       KW_COMMAND("kvorum mirror recopy %s %s", k->mirror->name, t->name));
}

static struct meta_verdict update_configs(struct meta_mirror_command *k, const struct meta_topic *t,
                                          const Kvorum__MirrorTopicUpdate *item)
{
    struct meta_configs next = {0};
    meta_configs_copy(&next, &t->configs);
    struct meta_verdict v = take_configs(k, item, &next);
    struct meta_verdict compaction = keep_uncompacted(k, t, &next);
    for (int key = 0; key < META_TOPIC_KEY_COUNT_ && v.error == KW_NONE; key++) {
        const char *name = meta_topic_key_info((enum meta_topic_key)key)->name;
        if (meta_configs_differ(&t->configs, &next, name))
            meta_emit_config(k->result, META_RESOURCE_TOPIC, t->name, name,
                             meta_configs_get(&next, name));
    }
    if (v.error == KW_NONE)
        meta_mirror_note_retention(k, t, &next);
    meta_configs_release(&next);
    return v.error != KW_NONE ? v : compaction;
}

/* ---- existing copies ---- */

static struct meta_verdict halt_topic(struct meta_mirror_command *k, const struct meta_topic *t,
                                      char *reason, const char *message)
{
    struct meta_mirror_halt halt = {0};
    struct meta_verdict v = meta_mirror_make_halt(k->arena, reason, message, &halt);
    if (v.error != KW_NONE || t->mirrored->halt.reason != NULL)
        return v;
    Kc__MirrorTopicRecord r = meta_mirror_topic_record(&t->id);
    r.halt_reason = halt.reason;
    r.halt_message = halt.message;
    meta_records_add(&k->result->records, META_RECORD(MIRROR_TOPIC, .mirror_topic = &r));
    meta_note(k->result, "event=mirror_halted mirror=%s topic=%s reason=%s", k->mirror->name,
              t->name, reason);
    return v;
}

/* Nobody has confirmed this deletion here, so it must be one that can be undone. */
static struct meta_verdict follow_deletion(struct updates *u, const struct meta_topic *t)
{
    struct meta_mirror_command *k = u->k;
    if (!k->mirror->follows_deletions || !meta_mirror_is_orphan(t))
        return meta_refuse(k->arena, KW_POLICY_VIOLATION, "The mirror keeps the copy.");
    if (!k->c->config.delete_topic_enable || k->trash.expires_ms <= k->trash.deleted_ms ||
        k->c->image->trash.count + u->deletions >= META_TRASH_TOPICS_MAX ||
        k->c->image->trash.partitions_count + u->deleted_partitions + t->partitions_count >
            META_TRASH_PARTITIONS_MAX)
        return meta_refuse(
            k->arena, KW_TOPIC_DELETION_DISABLED,
            "The source has deleted it. The copy stays, because the trash is full or "
            "off, or delete.topic.enable is false.");
    u->deletions++;
    u->deleted_partitions += t->partitions_count;
    meta_emit_topic_removal(k->result, &t->id, &k->trash);
    meta_mirror_forget(k, t->name);
    meta_note(k->result, "event=mirror_topic_deleted mirror=%s topic=%s", k->mirror->name, t->name);
    return meta_fine();
}

static struct meta_verdict collect_growth(struct updates *u, size_t i, const struct meta_topic *t)
{
    int32_t wanted = u->items[i]->partitions;
    size_t more = (size_t)wanted - t->partitions_count;
    if (!reserve(u, more, more * (RECORD_BYTES + t->partitions[0]->replicas_count * REPLICA_BYTES)))
        return meta_mirror_later();
    u->growth_items[u->growths.topics_count] = i;
    u->growths.topics[u->growths.topics_count++] = (struct kw_create_partitions_request_topic){
        .name = kw_str_of(t->name), .count = wanted, .assignments_count = -1};
    return meta_fine();
}

static struct meta_verdict update_copy(struct updates *u, size_t i, const struct meta_topic *t,
                                       const struct kb_uuid *source_id)
{
    const Kvorum__MirrorTopicUpdate *item = u->items[i];
    if (!reserve(u, 0, 0))
        return meta_mirror_later();
    if (item->deleted)
        return follow_deletion(u, t);
    if (item->halt_reason != NULL)
        return halt_topic(u->k, t, item->halt_reason, item->halt_message);
    if (item->has_source_topic_id && !kb_uuid_equal(source_id, &t->mirrored->source_topic_id))
        return halt_topic(u->k, t, kc_str("recreated"),
                          "The source has deleted the topic and created another of the same name.");
    struct meta_verdict configs = item->set_configs ? update_configs(u->k, t, item) : meta_fine();
    struct meta_verdict growth = item->partitions > (int32_t)t->partitions_count
                                     ? collect_growth(u, i, t)
                                     : meta_fine();
    return growth.error != KW_NONE ? growth : configs;
}

/* ---- new copies ---- */

static struct meta_verdict collect_creation(struct updates *u, size_t i,
                                            const struct meta_configs *configs)
{
    const Kvorum__MirrorTopicUpdate *item = u->items[i];
    struct kb_arena *arena = u->k->arena;
    struct kw_create_topics_request_topic *q = &u->creations.topics[u->creations.topics_count];
    size_t replicas = item->replication_factor > 0 ? (size_t)item->replication_factor
                                                   : u->k->c->image->brokers_count;
    size_t bytes = (configs->count + 2) * (RECORD_BYTES + strlen(item->name)) +
                   (size_t)item->partitions * (RECORD_BYTES + replicas * REPLICA_BYTES);
    kw_create_topics_request_topic_init(q);
    q->configs = kb_arena_new_array(arena, struct kw_create_topics_request_config, configs->count);
    if (q->configs == NULL || !reserve(u, (size_t)item->partitions, bytes))
        return meta_mirror_later();
    q->name = kw_str_of(item->name);
    q->num_partitions = item->partitions;
    q->replication_factor = (int16_t)(item->replication_factor > 0 ? item->replication_factor : -1);
    for (size_t k = 0; k < configs->count; k++) {
        const struct meta_config_entry *e = &configs->entries[k];
        q->configs[q->configs_count++] = (struct kw_create_topics_request_config){
            .name = kw_str_of(meta_text(arena, kw_str_of(e->name))),
            .value = kw_str_of(meta_text(arena, kw_str_of(e->value)))};
    }
    u->creation_items[u->creations.topics_count++] = i;
    u->topics_count += meta_mirror_absent_find(u->k->mirror, item->name) == NULL;
    return meta_fine();
}

static struct meta_verdict create_copy(struct updates *u, size_t i, const struct kb_uuid *source_id)
{
    const struct meta_mirror_command *k = u->k;
    const Kvorum__MirrorTopicUpdate *item = u->items[i];
    struct meta_configs configs = {0};
    if (meta_mirror_excludes(k->mirror, item->name, source_id))
        return meta_refuse(k->arena, KW_POLICY_VIOLATION,
                           "The topic is internal, or its copy was deleted.");
    if (kb_uuid_is_zero(source_id) || item->partitions < 1 ||
        item->replication_factor > META_REPLICAS_MAX)
        return meta_refuse(
            k->arena, KW_INVALID_REQUEST,
            "A copy needs the source's topic id, partitions, and at most %d replicas.",
            META_REPLICAS_MAX);
    if (u->topics_count >= META_MIRROR_TOPICS_MAX &&
        meta_mirror_absent_find(k->mirror, item->name) == NULL)
        return meta_refuse(k->arena, KW_POLICY_VIOLATION,
                           "A mirror can have %d topics, deleted ones included. Create another "
                           "mirror for this topic.",
                           META_MIRROR_TOPICS_MAX);
    struct meta_verdict v = take_configs(k, item, &configs);
    if (v.error == KW_NONE)
        v = collect_creation(u, i, &configs);
    meta_configs_release(&configs);
    return v;
}

/* ---- the update ---- */

static struct meta_verdict take_item(struct updates *u, size_t i)
{
    const struct meta_mirror_command *k = u->k;
    const Kvorum__MirrorTopicUpdate *item = u->items[i];
    const char *why = "The topic has no name.";
    struct kb_uuid id;
    struct kb_uuid source_id;
    if (kc_uuid_get(item->has_topic_id, &item->topic_id, &id) < 0 ||
        kc_uuid_get(item->has_source_topic_id, &item->source_topic_id, &source_id) < 0)
        return meta_refuse(k->arena, KW_INVALID_REQUEST, "A topic id has 16 bytes.");
    if (item->partitions > META_PARTITIONS_MAX)
        return meta_refuse(k->arena, KW_INVALID_PARTITIONS,
                           "The topic has %d partitions at the source, and can have %d here.",
                           item->partitions, META_PARTITIONS_MAX);
    if (!item->has_topic_id &&
        (item->name == NULL || meta_topic_name_check(item->name, strlen(item->name), &why) < 0))
        return meta_refuse(k->arena, KW_INVALID_TOPIC_EXCEPTION, "%s", why);
    const struct meta_topic *t = item->has_topic_id ? meta_image_topic_by_id(k->c->image, &id)
                                                    : meta_image_topic(k->c->image, item->name);
    bool copying = meta_mirror_owns(k->mirror, t) && meta_topic_is_copying(t);
    if (item->has_topic_id && !copying)
        return meta_refuse(k->arena, KW_UNKNOWN_TOPIC_ID, "The mirror no longer copies the topic.");
    if (!meta_names_add(&u->seen, kw_str_of(t != NULL ? t->name : item->name)))
        return meta_mirror_later();
    if (item->has_topic_id)
        return update_copy(u, i, t, &source_id);
    if (t == NULL)
        return create_copy(u, i, &source_id);
    if (copying)
        return meta_fine(); /* a repeat; the sender's next update names the copy */
    return meta_refuse(k->arena, KW_TOPIC_ALREADY_EXISTS,
                       "A topic of this name exists here, and a mirror never overwrites one. To "
                       "copy the source's topic, delete this one with kvorum topic rm.");
}

/* Rule 14.1: in the batch that creates the topic, so that no client ever sees it writable. */
static void mark_copy(struct meta_mirror_command *k, const Kvorum__MirrorTopicUpdate *item,
                      const struct kb_uuid *id)
{
    Kc__MirrorTopicRecord r = meta_mirror_topic_record(id);
    KC_SET(&r, mirror_id, k->mirror->id);
    r.mirror_name = k->mirror->name;
    KC_SET(&r, source_topic_id, item->source_topic_id);
    if (k->mirror->start_ms != 0 && item->n_start_offsets == (size_t)item->partitions) {
        r.start_offsets = item->start_offsets;
        r.n_start_offsets = item->n_start_offsets;
    }
    KC_SET(&r, state,
           k->mirror->phase == META_MIRROR_PROMOTING ? META_MIRRORED_PROMOTING
                                                     : META_MIRRORED_COPYING);
    KC_SET(&r, partitions, (uint32_t)item->partitions);
    KC_SET(&r, wall_ms, k->wall_ms);
    meta_records_add(&k->result->records, META_RECORD(MIRROR_TOPIC, .mirror_topic = &r));
    meta_note(k->result, "event=mirror_topic_created mirror=%s topic=%s partitions=%d",
              k->mirror->name, item->name, item->partitions);
}

/* Returns whether it created any. */
static bool create_collected(struct updates *u)
{
    struct meta_mirror_command *k = u->k;
    struct kw_create_topics_response resp;
    bool created = false;
    if (u->creations.topics_count == 0 ||
        meta_create_topics(k->c, &u->creations, (struct meta_creator){.id = k->mirror->id},
                           k->arena, k->result, &resp) < 0)
        return false;
    KB_ASSERT(resp.topics_count == u->creations.topics_count);
    for (int32_t i = 0; i < resp.topics_count; i++) {
        const struct kw_create_topics_response_topic *t = &resp.topics[i];
        size_t at = u->creation_items[i];
        u->verdicts[at] = (struct meta_verdict){.error = t->error_code,
                                                .message = t->error_message};
        if (t->error_code == KW_NONE)
            mark_copy(k, u->items[at], &t->topic_id);
        created |= t->error_code == KW_NONE;
    }
    return created;
}

static void grow_collected(struct updates *u)
{
    struct meta_mirror_command *k = u->k;
    struct kw_create_partitions_response resp;
    if (u->growths.topics_count == 0 ||
        meta_create_partitions(k->c, &u->growths, true, k->arena, k->result, &resp) < 0)
        return;
    KB_ASSERT(resp.results_count == u->growths.topics_count);
    for (int32_t i = 0; i < resp.results_count; i++) {
        const struct kw_create_partitions_response_result *result = &resp.results[i];
        if (result->error_code != KW_NONE) {
            u->verdicts[u->growth_items[i]] = (struct meta_verdict){
                .error = result->error_code, .message = result->error_message};
            continue;
        }
        const struct meta_topic *t = meta_find_topic(k->c->image, result->name);
        Kc__MirrorTopicRecord r = meta_mirror_topic_record(&t->id);
        KC_SET(&r, partitions, (uint32_t)u->growths.topics[i].count);
        KC_SET(&r, wall_ms, k->wall_ms);
        meta_records_add(&k->result->records, META_RECORD(MIRROR_TOPIC, .mirror_topic = &r));
        meta_note(k->result, "event=mirror_partitions_added mirror=%s topic=%s partitions=%u",
                  k->mirror->name, t->name, r.partitions);
    }
}

void meta_mirror_update_topics(struct meta_mirror_command *k,
                               Kvorum__MirrorTopicUpdate *const *items, size_t count,
                               struct meta_verdict *verdicts)
{
    const struct meta_mirror_absent *absent = NULL;
    struct updates u = {
        .k = k,
        .items = items,
        .verdicts = verdicts,
        .topics_count = meta_mirror_absent(k->mirror, &absent),
        .creations.topics = kb_arena_new_array(k->arena, struct kw_create_topics_request_topic,
                                               count),
        .growths.topics = kb_arena_new_array(k->arena, struct kw_create_partitions_request_topic,
                                             count),
        .creation_items = kb_arena_new_array(k->arena, size_t, count),
        .growth_items = kb_arena_new_array(k->arena, size_t, count),
    };
    for (size_t i = 0; i < k->c->image->topics_count; i++)
        u.topics_count += meta_mirror_owns(k->mirror, k->c->image->topics[i]);
    for (size_t i = 0; i < count && !k->arena->failed; i++)
        verdicts[i] = take_item(&u, i);
    meta_names_release(&u.seen);
    if (k->arena->failed)
        return;
    if (!create_collected(&u)) {
        grow_collected(&u);
        return;
    }
    /* New partitions of existing topics wait for a later update, because their placement would not
     * count the new topics' replicas against the brokers' limit. */
    for (int32_t i = 0; i < u.growths.topics_count; i++)
        verdicts[u.growth_items[i]] = meta_mirror_later();
}
