/* Restoring, purging and expiring deleted topics, and making a topic of stray logs. */
#include <string.h>

#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/retention_pause.h"
#include "coordinator/metadata/trash.h"
#include "proto/base/assert.h"
#include "proto/base/mutant.h"
#include "proto/cluster/unpack.h"

enum {
    EPOCH_MAX = INT32_MAX - (1 << 24), /* leaves room for elections */
    STRAY_NAME_MAX = 255,
};

/* ---- removing ---- */

void meta_emit_topic_removal(struct meta_result *result, const struct kb_uuid *id,
                             const struct meta_trash_period *period)
{
    Kc__TopicRemoveRecord gone = KC__TOPIC_REMOVE_RECORD__INIT;
    KC_SET(&gone, topic_id, kc_uuid_field(id));
    if (period != NULL && period->expires_ms > period->deleted_ms) {
        KC_SET(&gone, deleted_ms, period->deleted_ms);
        KC_SET(&gone, expires_ms, period->expires_ms);
    }
    meta_records_add(&result->records, META_RECORD(TOPIC_REMOVE, .topic_remove = &gone));
}

void meta_controller_expire_trash(struct meta_controller *c, int64_t wall_ms,
                                  struct meta_result *result)
{
    for (size_t i = 0; i < meta_trash_count(c->image); i++) {
        const struct meta_topic *t = meta_trash_at(c->image, i);
        if (t->expires_ms > wall_ms)
            continue;
        meta_emit_topic_removal(result, &t->id, NULL);
        meta_note(result, "event=trash_expired topic=%s", t->name);
    }
}

static int16_t conclude(struct meta_verdict v, struct meta_result *result, struct kw_str *ret_why)
{
    if (v.error != KW_NONE)
        meta_records_clear(&result->records);
    result->limit = v.limit;
    *ret_why = v.message;
    return v.error;
}

int16_t meta_controller_purge(struct meta_controller *c, const struct kb_uuid *ids, size_t count,
                              struct kb_arena *arena, struct meta_result *result,
                              struct kw_str *ret_why)
{
    struct meta_verdict v = meta_fine();
    struct meta_names seen = {0};
    for (size_t i = 0; i < count && v.error == KW_NONE; i++) {
        const struct meta_topic *live = meta_image_topic_by_id(c->image, &ids[i]);
        if ((live == NULL && meta_trash_find(c->image, &ids[i]) == NULL) ||
            !meta_names_add(&seen, (struct kw_str){(const char *)ids[i].bytes, 16}))
            continue;
        if (live != NULL && !c->config.delete_topic_enable)
            v = meta_refuse(
                arena, KW_TOPIC_DELETION_DISABLED,
                "Topic deletion is disabled. Set delete.topic.enable=true to allow it.");
        else if (live != NULL)
            v = meta_check_mutations(result);
        if (v.error != KW_NONE)
            break;
        meta_emit_topic_removal(result, &ids[i], NULL);
        result->mutations.used += live != NULL ? live->partitions_count : 0;
    }
    meta_names_release(&seen);
    return conclude(v, result, ret_why);
}

/* ---- what both kinds of restore share ---- */

struct restore {
    struct meta_controller *c;
    struct kb_arena *arena;
    struct meta_result *result;
    struct meta_placer *placer;
    struct meta_topic topic; /* as it will be, without its partitions; borrows */
    bool accept_loss;
};

/* former_name: NULL unless the topic comes from the trash. */
static struct meta_verdict check_new_name(const struct restore *r, const char *former_name)
{
    const char *name = r->topic.name;
    if (meta_topic_name_internal(name) && (former_name == NULL || strcmp(name, former_name) != 0))
        return meta_refuse(r->arena, KW_INVALID_TOPIC_EXCEPTION,
                           "%s is the name of an internal topic. Choose another name.", name);
    return meta_check_new_topic_name(r->c, r->arena, name);
}

/* Rule 8.7: the new epochs lie above all that the logs or the clients may know. */
static struct meta_verdict raise_epoch(struct restore *r, int32_t used)
{
    if (used >= EPOCH_MAX)
        return meta_refuse(r->arena, KW_INVALID_REQUEST, "leader epoch %d is too high", used);
    if (used >= r->topic.restored_epoch)
        r->topic.restored_epoch = used + 1;
    return meta_fine();
}

static struct meta_verdict emit_topic(struct restore *r)
{
    struct meta_verdict v = meta_check_mutations(r->result);
    if (v.error == KW_NONE)
        v = raise_epoch(r, meta_first_leader_epoch(r->c->image, r->topic.name));
    if (v.error != KW_NONE)
        return v;
    Kc__TopicRecord topic;
    meta_topic_record_fill(&topic, &r->topic);
    meta_records_add(&r->result->records, META_RECORD(TOPIC, .topic = &topic));
    for (size_t i = 0; i < r->topic.configs.count; i++)
        meta_emit_config(r->result, META_RESOURCE_TOPIC, r->topic.name,
                         r->topic.configs.entries[i].name, r->topic.configs.entries[i].value);
    return v;
}

/* Without a leader, ISR or ELR: only the replicas know which of them still have their logs. A log
 * returns by a rename, so a replica keeps its entry of p.directories if that still exists. */
static struct meta_verdict emit_partition(struct restore *r, struct meta_partition p)
{
    KB_ASSERT(p.replicas_count > 0);
    KB_ASSERT(p.isr_count + p.elr_count + p.last_known_elr_count == 0);
    struct meta_verdict v = meta_place_count(r->placer, r->arena, p.replicas, 1, p.replicas_count,
                                             p.replicas_count);
    if (v.error != KW_NONE)
        return v;
    for (size_t i = 0; i < p.replicas_count; i++) {
        const struct meta_broker *b = meta_image_broker(r->c->image, p.replicas[i]);
        if (meta_broker_directory(b, &p.directories[i]) == NULL)
            p.directories[i] = meta_spread_choose(meta_placer_spread(r->placer), b, &r->topic.id,
                                                  i == 0);
    }
    p.leader = -1;
    p.leader_epoch = r->topic.restored_epoch;
    KB_ASSERT(p.last_unclean_epoch < p.leader_epoch);
    struct meta_partition_record record;
    meta_partition_record_fill(&record, &p, &r->topic.id, true);
    meta_records_add(&r->result->records, &record.record);
    r->result->mutations.used++;
    if (meta_records_bytes(&r->result->records) > META_BATCH_BYTES_MAX / 2)
        return meta_refuse(r->arena, KW_POLICY_VIOLATION, "the topic has too many replicas");
    return v;
}

static bool is_broker(const struct restore *r, int32_t id)
{
    const struct meta_broker *b = meta_image_broker(r->c->image, id);
    return b != NULL && !b->controller_only;
}

static struct meta_verdict place(struct restore *r, size_t count, int32_t *ret)
{
    struct meta_verdict v = meta_place_check_cordons(r->placer, r->arena, count);
    if (v.error == KW_NONE && meta_place(r->placer, 1, count, ret) < 0)
        return meta_refuse(r->arena, KW_INVALID_REPLICATION_FACTOR, "no broker is running");
    return v;
}

/* ---- from the trash ---- */

/* Rule 8.7. The new replicas come last and start empty, so they lose the first election. */
static struct meta_verdict replace_removed(struct restore *r, struct meta_partition *p, size_t rf)
{
    if (p->replicas_count == 0 && !r->accept_loss)
        return meta_refuse(r->arena, KW_POLICY_VIOLATION,
                           "All brokers of partition %d have been removed. Start one of them "
                           "again, or add --accept-loss.",
                           p->index);
    if (KB_MUTANT("restore-keeps-fewer-replicas") && p->replicas_count > 0)
        return meta_fine();
    p->replicas_count = meta_place_more(r->placer, p->replicas, p->replicas_count, rf);
    if (p->replicas_count < (r->accept_loss ? 1 : rf))
        return meta_refuse(r->arena, KW_INVALID_REPLICATION_FACTOR,
                           "Partition %d would get %zu of its %zu replicas. Add or uncordon a "
                           "broker, or add --accept-loss.",
                           p->index, p->replicas_count, rf);
    if (p->replicas_count > rf) { /* what is left of a reassignment */
        p->target_count = rf;
        p->original = p->replicas;
        p->original_count = p->replicas_count;
    }
    return meta_fine();
}

/* A reassignment continues, because a replica that it added may have the only complete log. */
static struct meta_verdict restore_partition(struct restore *r, const struct meta_partition *old)
{
    int32_t replicas[META_REPLICAS_MAX];
    struct kb_uuid directories[META_REPLICAS_MAX] = {0};
    struct meta_partition p = {
        .index = old->index,
        .directories = directories,
        .replicas = replicas,
        .partition_epoch = old->partition_epoch + 1,
        .last_unclean_epoch = old->last_unclean_epoch,
        .last_removal_epoch = old->last_removal_epoch,
    };
    for (size_t i = 0; i < old->replicas_count; i++) {
        if (meta_trash_replica_removed(r->c->image, old, i))
            continue;
        directories[p.replicas_count] = old->directories[i];
        replicas[p.replicas_count++] = old->replicas[i];
    }
    if (p.replicas_count == old->replicas_count) {
        p.target_count = old->target_count;
        p.original = old->original;
        p.original_count = old->original_count;
        return emit_partition(r, p);
    }
    struct meta_verdict v = replace_removed(r, &p, meta_trash_replication(old));
    return v.error == KW_NONE ? emit_partition(r, p) : v;
}

static struct meta_verdict restore_deleted(struct restore *r, const struct meta_topic *old)
{
    struct meta_verdict v = check_new_name(r, old->name);
    r->topic.configs = old->configs;
    if (v.error == KW_NONE)
        v = raise_epoch(r, meta_first_leader_epoch(r->c->image, old->name));
    for (size_t i = 0; i < old->partitions_count && v.error == KW_NONE; i++)
        v = raise_epoch(r, old->partitions[i]->leader_epoch);
    if (v.error == KW_NONE)
        v = emit_topic(r);
    for (size_t i = 0; i < old->partitions_count && v.error == KW_NONE; i++)
        v = restore_partition(r, old->partitions[i]);
    if (v.error == KW_NONE)
        meta_note(r->result, "event=topic_restored topic=%s deleted_as=%s", r->topic.name,
                  old->name);
    return v;
}

int16_t meta_controller_restore(struct meta_controller *c, const struct meta_trash_restore *q,
                                struct kb_arena *arena, struct meta_result *result,
                                struct kw_str *ret_why)
{
    const struct meta_topic *live = meta_image_topic_by_id(c->image, &q->id);
    const struct meta_topic *old = meta_trash_find(c->image, &q->id);
    if (live != NULL && live->restored_epoch > 0 && strcmp(live->name, q->name) == 0)
        return conclude(meta_fine(), result, ret_why);
    if (old == NULL)
        return conclude(meta_refuse(arena, KW_UNKNOWN_TOPIC_ID,
                                    "The topic is not in the trash. See: kvorum trash ls"),
                        result, ret_why);
    struct restore r = {.c = c,
                        .arena = arena,
                        .result = result,
                        .placer = meta_placer_new(c),
                        .topic = {.id = q->id, .name = kc_str(q->name)},
                        .accept_loss = q->accept_loss};
    r.topic.restored_ms = q->wall_ms;
    r.topic.restored_retention_ms = meta_retention_at_restore(c->image, old);
    struct meta_verdict v = restore_deleted(&r, old);
    (void)meta_placer_free(r.placer);
    return conclude(v, result, ret_why);
}

/* ---- from stray logs ---- */

static struct meta_verdict take_source(struct restore *r, const struct meta_stray_source *s)
{
    if (s->partition < 0 || s->partition >= META_STRAY_PARTITIONS_MAX)
        return meta_refuse(r->arena, KW_INVALID_PARTITIONS,
                           "Stray logs can be restored to partitions 0 to %d, not to %d.",
                           META_STRAY_PARTITIONS_MAX - 1, s->partition);
    if (s->name == NULL || s->name[0] == '\0' || strlen(s->name) > STRAY_NAME_MAX)
        return meta_refuse(r->arena, KW_INVALID_REQUEST, "a stray log needs a valid name");
    if (!is_broker(r, s->broker_id))
        return meta_refuse(r->arena, KW_INVALID_REPLICA_ASSIGNMENT,
                           "Node %d is not a registered broker.", s->broker_id);
    while (r->topic.strays_count <= (size_t)s->partition)
        r->topic.strays[r->topic.strays_count++] = kc_str("");
    if (r->topic.strays[s->partition][0] != '\0')
        return meta_refuse(r->arena, KW_INVALID_REQUEST, "two stray logs for partition %d",
                           s->partition);
    r->topic.strays[s->partition] = kc_str(s->name);
    return raise_epoch(r, s->last_epoch);
}

static bool is_made_of_same_strays(const struct restore *r)
{
    const struct meta_topic *t = meta_image_topic(r->c->image, r->topic.name);
    bool same = t != NULL && t->strays_count == r->topic.strays_count;
    for (size_t i = 0; same && i < t->strays_count; i++)
        same = strcmp(t->strays[i], r->topic.strays[i]) == 0;
    return same;
}

/* The broker with the stray log comes first: that tells it to take the log. */
static struct meta_verdict stray_partition(struct restore *r, int32_t index,
                                           const struct meta_stray_source *source)
{
    int32_t holder = source != NULL ? source->broker_id : -1;
    int32_t replicas[META_REPLICAS_MAX];
    struct kb_uuid directories[META_REPLICAS_MAX] = {0};
    struct meta_partition p = {
        .index = index, .replicas = replicas, .directories = directories, .last_unclean_epoch = -1};
    p.replicas_count = (size_t)meta_query_default_replication(r->c->image);
    struct meta_verdict v = place(r, p.replicas_count, replicas);
    if (v.error != KW_NONE)
        return v;
    for (size_t i = 1; i < p.replicas_count; i++) {
        if (replicas[i] == holder)
            replicas[i] = replicas[0];
    }
    if (source != NULL) {
        replicas[0] = holder;
        directories[0] = source->directory;
    }
    return emit_partition(r, p);
}

static struct meta_verdict restore_strays(struct restore *r,
                                          const struct meta_stray_source *sources, size_t count)
{
    /* The records may be old, and nothing must remove them before somebody has looked. */
    struct meta_config_entry configs[] = {{kc_str("cleanup.policy"), kc_str("delete")},
                                          {kc_str("retention.bytes"), kc_str("-1")},
                                          {kc_str("retention.ms"), kc_str("-1")}};
    struct meta_verdict v = meta_fine();
    r->topic.strays = kb_arena_new_array(r->arena, char *, META_STRAY_PARTITIONS_MAX);
    if (r->topic.strays == NULL || count == 0)
        return meta_refuse(r->arena, KW_INVALID_REQUEST, "the request names no stray log");
    for (size_t i = 0; i < count && v.error == KW_NONE; i++)
        v = take_source(r, &sources[i]);
    if (v.error != KW_NONE || is_made_of_same_strays(r))
        return v;
    v = check_new_name(r, NULL);
    r->topic.id = meta_new_topic_id(r->c);
    r->topic.configs = (struct meta_configs){.entries = configs, .count = 3};
    if (v.error == KW_NONE)
        v = emit_topic(r);
    r->topic.configs = (struct meta_configs){0};
    for (int32_t index = 0; (size_t)index < r->topic.strays_count && v.error == KW_NONE; index++) {
        const struct meta_stray_source *source = NULL;
        for (size_t i = 0; i < count; i++)
            source = sources[i].partition == index ? &sources[i] : source;
        v = stray_partition(r, index, source);
    }
    if (v.error == KW_NONE)
        meta_note(r->result, "event=topic_restored topic=%s stray_logs=%zu", r->topic.name, count);
    return v;
}

int16_t meta_controller_restore_strays(struct meta_controller *c, const char *name,
                                       const struct meta_stray_source *sources, size_t count,
                                       struct kb_arena *arena, struct meta_result *result,
                                       struct kw_str *ret_why)
{
    struct restore r = {.c = c,
                        .arena = arena,
                        .result = result,
                        .placer = meta_placer_new(c),
                        .topic = {.name = kc_str(name)}};
    struct meta_verdict v = restore_strays(&r, sources, count);
    (void)meta_placer_free(r.placer);
    return conclude(v, result, ret_why);
}
