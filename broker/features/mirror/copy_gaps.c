/* Whether a copy may pass offsets that the source has compacted. The poll's configs may be older
 * than the gap, so the leader asks the broker that sent the records, after it sent them. */
#include "broker/node/base/defaults.h"
#include "broker/features/mirror/fetch_private.h"
#include "proto/base/mutant.h"

#define POLICY "cleanup.policy"
#define RETENTION "delete.retention.ms"

/* ---- the verdict ---- */

/* The source removes a tombstone or a marker no sooner than delete.retention.ms after it was
 * written, and the copy has all that was written before complete_ms. Offsets that are missing
 * later than that may have been the tombstones of records that the copy has. A tombstone keeps
 * its delete horizon when the setting is raised, so the lowest value since then counts. */
static bool halts_at_gap(struct mirror_copy *c, const struct meta_mirrored *topic,
                         struct mirror_compaction source, int64_t offset)
{
    int64_t until_ms = source.enabled ? node_wall_ms(c->node) : topic->former_until_ms;
    int64_t limit_ms = source.enabled ? source.delete_retention_ms : INT64_MAX;
    if (c->complete_ms < topic->former_until_ms && topic->former_delete_retention_ms < limit_ms &&
        !KB_MUTANT("mirror-forgets-former-retention"))
        limit_ms = topic->former_delete_retention_ms;
    if (until_ms - c->complete_ms <= limit_ms || KB_MUTANT("mirror-misses-tombstones"))
        return false;
    mirror_copy_halt(c, "tombstones_lost",
                     "the source has compacted records near offset %lld while the copy was %lld ms "
                     "behind. That exceeds delete.retention.ms (%lld), so the copy may have missed "
                     "tombstones or transaction markers",
                     (long long)offset, (long long)(until_ms - c->complete_ms),
                     (long long)limit_ms);
    return true;
}

bool mirror_gaps_need_configs(const struct mirror_copy *c, int64_t gap_offset)
{
    if (gap_offset >= 0 && node_mirror_holds_records(c->partition))
        return true;
    return !c->proof.configs_read && node_partition_settings(c->partition)->cleanup_compact;
}

bool mirror_gaps_admit(struct mirror_copy *c, const struct meta_partition *m,
                       struct mirror_compaction source, int64_t gap_offset)
{
    struct meta_log_config here;
    node_topic_log_config(c->node, &m->topic->id, &here);
    if (here.cleanup_compact && !source.enabled && !KB_MUTANT("mirror-compacts-alone")) {
        mirror_copy_retry(c, "the source no longer compacts the topic, and the copy waits for "
                             "that config");
        return false;
    }
    if ((here.cleanup_compact && here.delete_retention_ms < source.delete_retention_ms) ||
        KB_MUTANT("mirror-trusts-polled-configs"))
        source.delete_retention_ms = here.delete_retention_ms;
    c->proof.configs_read = true;
    return gap_offset < 0 || !node_mirror_holds_records(c->partition) ||
           !halts_at_gap(c, m->topic->mirrored, source, gap_offset);
}

/* ---- DescribeConfigs ---- */

struct kw_describe_configs_request *mirror_gaps_request(struct mirror_link *l)
{
    struct mirror_member *m = NULL;
    struct kb_map named = {0};
    kb_arena_reset(&l->arena);
    struct kw_describe_configs_request *rq = mirror_request_array(&l->arena, 1, sizeof(*rq));
    struct kw_str *keys = mirror_request_array(&l->arena, 2, sizeof(*keys));
    keys[0] = KW_STR(POLICY);
    keys[1] = KW_STR(RETENTION);
    rq->resources = mirror_request_array(&l->arena, l->counts[COPY_READING_CONFIGS],
                                         sizeof(rq->resources[0]));
    TAILQ_FOREACH(m, &l->order, order)
    {
        m->asked = m->copy != NULL && m->copy->state == COPY_READING_CONFIGS;
        const struct meta_partition *p = m->asked ? mirror_copy_metadata(m->copy) : NULL;
        if (p != NULL && kb_map_put(&named, (uint64_t)(uintptr_t)p->topic, m) == NULL)
            rq->resources[rq->resources_count++] =
                (struct kw_describe_configs_request_resource){.resource_type = META_RESOURCE_TOPIC,
                                                              .resource_name = kw_str_of(m->topic),
                                                              .configuration_keys = keys,
                                                              .configuration_keys_count = 2};
    }
    kb_map_release(&named);
    return rq;
}

/* NULL if it is missing. */
static const char *value_of(const struct kw_describe_configs_response_result *r, const char *name,
                            struct kb_arena *arena)
{
    for (int32_t i = 0; r->error_code == KW_NONE && i < r->configs_count; i++) {
        const struct kw_str value = r->configs[i].value;
        if (kw_str_is(r->configs[i].name, name) && value.data != NULL)
            return kb_arena_strndup(arena, value.data, (size_t)value.size);
    }
    return NULL;
}

static void take_result(struct mirror_link *l, const struct kw_describe_configs_response_result *r)
{
    const struct meta_topic *t = mirror_copied_topic(l->feed->node, r->resource_name);
    const char *policy = value_of(r, POLICY, &l->arena);
    const char *retention = value_of(r, RETENTION, &l->arena);
    struct mirror_compaction source = {0};
    if (t == NULL || policy == NULL || retention == NULL ||
        !meta_parse_long(retention, &source.delete_retention_ms))
        return;
    source.enabled = strstr(policy, "compact") != NULL;
    for (size_t i = 0; i < t->partitions_count; i++) {
        struct mirror_member *m = mirror_session_find(l, &t->mirrored->source_topic_id, (int32_t)i);
        if (m != NULL && m->asked)
            mirror_copy_take_held(m->copy, &source);
    }
}

void mirror_gaps_take_configs(struct mirror_link *l, const struct kw_describe_configs_response *r)
{
    struct mirror_member *m = NULL;
    for (int32_t i = 0; i < r->results_count; i++)
        take_result(l, &r->results[i]);
    TAILQ_FOREACH(m, &l->order, order)
    {
        if (m->asked)
            mirror_copy_retry(m->copy, "the source did not send the topic's configs. If this "
                                       "lasts, give the mirror's user DescribeConfigs on it");
    }
}
