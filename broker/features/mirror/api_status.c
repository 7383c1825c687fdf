/* What one broker knows about mirrors: its image, and the partitions that it leads. */
#include "broker/api/access/access.h"
#include "broker/features/mirror/api.h"
#include "broker/features/mirror/mirror.h"
#include "broker/features/mirror/sync.h"
#include "broker/node/partition/partition.h"
#include "coordinator/metadata/mirror/mirror.h"

static char *copy_text(struct node_request *rq, const char *text)
{
    return kc_str(api_text(rq, kw_str_of(text)));
}

static void describe_recorded(const struct meta_partition *p, Kvorum__MirrorPartitionStatus *ret)
{
    const struct meta_mirrored_partition *state = meta_mirrored_partition(p);
    const struct meta_mirror_halt *halt = meta_mirror_halt(p);
    kvorum__mirror_partition_status__init(ret);
    KC_SET(ret, index, p->index);
    KC_SET(ret, leader, p->leader);
    KC_SET(ret, leader_epoch, p->leader_epoch);
    ret->halt_reason = halt != NULL ? halt->reason : NULL;
    ret->halt_message = halt != NULL ? halt->message : NULL;
    ret->start_offset = meta_mirror_start_offset(p);
    ret->has_start_offset = ret->start_offset > 0;
    ret->has_sealed = ret->sealed = state->sealed;
    ret->has_recorded_source_end = ret->has_recorded_ms = state->source_end >= 0;
    /* Nobody has asked for the source's end between a halt and the failover. */
    bool ended_halted = halt == NULL &&
                        (state->halt.reason != NULL || p->topic->mirrored->halt.reason != NULL);
    ret->has_recorded_lag_records = state->lag_records >= 0 && !ended_halted;
    ret->recorded_source_end = state->source_end;
    ret->recorded_lag_records = state->lag_records;
    ret->recorded_ms = state->source_ms;
}

static void describe_led(struct node_request *rq, const struct node_partition *p,
                         Kvorum__MirrorPartitionStatus *ret)
{
    struct mirror_progress progress;
    KC_SET(ret, led, true);
    KC_SET(ret, log_start, node_partition_log_start(p));
    KC_SET(ret, log_end, node_partition_log_end(p));
    KC_SET(ret, high_watermark, node_partition_high_watermark(p));
    KC_SET(ret, size_bytes, node_partition_size_bytes(p));
    if (!node_mirror_progress(p, &progress))
        return;
    KC_SET(ret, activity, progress.activity);
    ret->has_unproved = ret->unproved = progress.unproved;
    ret->has_source_start = progress.source_start >= 0;
    ret->has_source_last_stable = progress.source_last_stable >= 0;
    ret->has_source_end = ret->has_source_age_ms = progress.source_end >= 0;
    ret->has_lag_records = progress.lag_records >= 0;
    ret->source_start = progress.source_start;
    ret->source_last_stable = progress.source_last_stable;
    ret->source_end = progress.source_end;
    ret->source_age_ms = progress.source_age_ms;
    ret->lag_records = progress.lag_records;
    KC_SET(ret, lag_ms, progress.lag_ms);
    ret->error = copy_text(rq, progress.error);
}

/* NULL if the partition is not listed, or the arena refuses. */
static Kvorum__MirrorPartitionStatus *describe_partition(struct node_request *rq,
                                                         const struct meta_partition *p, bool all)
{
    const struct node_partition *local = node_partition_find(rq->node, &p->topic->id, p->index);
    bool led = node_partition_leads(local);
    if (!all && !led && meta_mirror_halt(p) == NULL)
        return NULL;
    Kvorum__MirrorPartitionStatus *ret = kb_arena_new(&rq->arena, Kvorum__MirrorPartitionStatus);
    if (ret == NULL)
        return NULL;
    describe_recorded(p, ret);
    int64_t source_bytes =
        mirror_source_bytes(node_mirror_sync_report(rq->node, p->topic->mirrored->mirror_id), p);
    ret->has_source_bytes = source_bytes >= 0;
    ret->source_bytes = source_bytes >= 0 ? (uint64_t)source_bytes : 0;
    if (led)
        describe_led(rq, local, ret);
    return ret;
}

/* NULL if the arena refuses. */
static Kvorum__MirrorTopicStatus *describe_topic(struct node_request *rq,
                                                 const struct meta_topic *t, bool all)
{
    const struct meta_mirrored *m = t->mirrored;
    Kvorum__MirrorTopicStatus *ret = kb_arena_new(&rq->arena, Kvorum__MirrorTopicStatus);
    Kvorum__MirrorPartitionStatus **list = kb_arena_calloc(&rq->arena, m->partitions_count,
                                                           sizeof(void *));
    if (rq->arena.failed)
        return NULL;
    kvorum__mirror_topic_status__init(ret);
    ret->name = t->name;
    KC_SET(ret, topic_id, kc_uuid_field(&t->id));
    KC_SET(ret, state, m->state);
    ret->has_failed_over = ret->failed_over = m->failed_over;
    KC_SET(ret, state_ms, m->state_ms);
    KC_SET(ret, partitions_count, (int32_t)m->partitions_count);
    ret->partitions = list;
    for (size_t i = 0; i < m->partitions_count; i++) {
        Kvorum__MirrorPartitionStatus *item = describe_partition(rq, t->partitions[i], all);
        if (item != NULL)
            list[ret->n_partitions++] = item;
    }
    return ret;
}

static bool is_listed(struct node_request *rq, const Kvorum__MirrorRequest__Status *req,
                      const char *topic, Kvorum__MirrorStatus *status)
{
    bool allowed = node_allows(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, kw_str_of(topic));
    /* Counting only the topic that was asked for would reveal whether it exists. */
    status->hidden_topics += !allowed;
    return allowed && (req->topic == NULL || strcmp(req->topic, topic) == 0);
}

static void describe_topics(struct node_request *rq, const struct meta_mirror *m,
                            const Kvorum__MirrorRequest__Status *req, Kvorum__MirrorStatus *ret)
{
    const struct meta_image *image = rq->node->image;
    const struct meta_mirror_absent *absent = NULL;
    size_t absent_count = meta_mirror_absent(m, &absent);
    ret->topics = kb_arena_calloc(&rq->arena, meta_mirrored_topics_count(image), sizeof(void *));
    ret->deleted_topics = api_new_array(rq, char *, absent_count);
    ret->recopied_topics = api_new_array(rq, char *, absent_count);
    ret->has_hidden_topics = 1;
    for (size_t i = 0; !rq->arena.failed && i < meta_image_topics_count(image); i++) {
        const struct meta_topic *t = meta_image_topic_at(image, i);
        if (t->mirrored == NULL || t->mirrored->mirror_id != m->id ||
            !is_listed(rq, req, t->name, ret))
            continue;
        Kvorum__MirrorTopicStatus *item = describe_topic(rq, t, req->partitions);
        if (item != NULL)
            ret->topics[ret->n_topics++] = item;
    }
    for (size_t i = 0; !rq->arena.failed && i < absent_count; i++) {
        if (!is_listed(rq, req, absent[i].name, ret))
            continue;
        if (absent[i].recopy && m->phase != META_MIRROR_ENDED)
            ret->recopied_topics[ret->n_recopied_topics++] = absent[i].name;
        else
            ret->deleted_topics[ret->n_deleted_topics++] = absent[i].name;
    }
}

static void describe_groups(struct node_request *rq, const struct meta_mirror *m,
                            Kvorum__MirrorStatus *ret)
{
    const struct meta_mirror_group *groups = NULL;
    size_t count = meta_mirror_groups(m, &groups);
    Kvorum__MirrorStatus__Group *items = api_new_array(rq, Kvorum__MirrorStatus__Group, count);
    ret->groups = kb_arena_calloc(&rq->arena, count, sizeof(void *));
    for (size_t i = 0; !rq->arena.failed && i < count; i++) {
        if (!node_allows(rq, KW_ACL_DESCRIBE, KW_ACL_GROUP, groups[i].id))
            continue;
        kvorum__mirror_status__group__init(&items[i]);
        KC_SET(
            &items[i], name,
            (ProtobufCBinaryData){(size_t)groups[i].id.size, (uint8_t *)kc_str(groups[i].id.data)});
        KC_SET(&items[i], promoted, !groups[i].waits || m->phase == META_MIRROR_ENDED);
        ret->groups[ret->n_groups++] = &items[i];
    }
}

static void describe_settings(const struct meta_mirror *m, Kvorum__MirrorSettings *ret)
{
    kvorum__mirror_settings__init(ret);
    ret->source = m->source;
    ret->source_cluster_id = m->source_cluster_id;
    ret->exclude_topics = m->exclude_topics;
    ret->exclude_groups = m->exclude_groups;
    ret->has_start_ms = m->start_ms != 0;
    ret->start_ms = m->start_ms;
    ret->has_follows_deletions = ret->follows_deletions = m->follows_deletions;
    ret->has_reverses_ms = m->reverses_ms != 0;
    ret->reverses_ms = m->reverses_ms;
    ret->topics = m->topics;
    ret->groups = m->groups;
    KC_SET(ret, acls, m->acls);
    ret->has_wide_acls = ret->wide_acls = m->acls && !m->narrow_acls;
    KC_SET(ret, throttle_bytes, m->throttle_bytes);
}

/* NULL if the arena refuses. */
static Kvorum__MirrorStatus *describe_mirror(struct node_request *rq, const struct meta_mirror *m,
                                             const Kvorum__MirrorRequest__Status *req)
{
    Kvorum__MirrorStatus *ret = kb_arena_new(&rq->arena, Kvorum__MirrorStatus);
    Kvorum__MirrorSettings *settings = kb_arena_new(&rq->arena, Kvorum__MirrorSettings);
    struct mirror_counters counters = node_mirror_counters(rq->node, m->name);
    if (rq->arena.failed)
        return NULL;
    kvorum__mirror_status__init(ret);
    describe_settings(m, settings);
    ret->name = m->name;
    ret->settings = settings;
    ret->source_brokers = m->source_brokers;
    KC_SET(ret, paused, m->paused);
    KC_SET(ret, phase, m->phase);
    ret->has_reversal = m->reversal != META_REVERSAL_NONE;
    ret->reversal = m->reversal;
    KC_SET(ret, created_ms, m->created_ms);
    KC_SET(ret, acls, (uint32_t)meta_mirror_acls_count(m));
    describe_topics(rq, m, req, ret);
    describe_groups(rq, m, ret);
    ret->sync = api_mirror_sync_status(rq, m);
    KC_SET(ret, copied_bytes, counters.bytes);
    KC_SET(ret, copied_records, counters.records);
    KC_SET(ret, errors, counters.errors);
    KC_SET(ret, bytes_per_s, counters.bytes_per_s);
    KC_SET(ret, backlog_bytes_per_s, counters.backlog_bytes_per_s);
    /* The error may name any of the topics, so it is shown only if none is hidden from the
     * client. */
    if (counters.error != NULL && ret->hidden_topics == 0) {
        ret->error = copy_text(rq, counters.error);
        KC_SET(ret, error_age_ms, counters.error_age_ms);
    }
    return ret;
}

void api_mirror_describe(struct node_request *rq, const char *name,
                         const Kvorum__MirrorRequest__Status *req, Kvorum__MirrorResponse *ret)
{
    const struct meta_image *image = rq->node->image;
    KC_SET(ret, applied_index, meta_image_last_index(image));
    ret->mirrors = kb_arena_calloc(&rq->arena, meta_mirrors_count(image), sizeof(void *));
    for (size_t i = 0; !rq->arena.failed && i < meta_mirrors_count(image); i++) {
        const struct meta_mirror *m = meta_mirror_at(image, i);
        Kvorum__MirrorStatus *item = name == NULL || strcmp(name, m->name) == 0
                                         ? describe_mirror(rq, m, req)
                                         : NULL;
        if (item != NULL)
            ret->mirrors[ret->n_mirrors++] = item;
    }
}
