/* Creates copies, and gives them the source's partitions and configs. */
#include "broker/node/base/image.h"
#include "broker/node/base/defaults.h"
#include "broker/features/mirror/sync_configs.h"
#include "broker/features/mirror/sync_private.h"
#include "proto/base/minmax.h"

enum {
    TOPICS_PER_STEP = 200,
    REFRESHED_PER_POLL = 1000, /* topics whose configs are read although nothing else changed */
    /* Configs are the largest part of a poll's traffic, which delays a copy that is behind. */
    REFRESHED_WHILE_BEHIND = 50,
    POLLS_WHILE_BEHIND = 4, /* in which each topic still has its turn */
};

static void skip(struct sync_poll *p, const struct sync_topic *topic, const char *reason)
{
    sync_note(&p->report.skipped_topics, kw_str_of(topic->name), reason, false);
    if (topic->promoting)
        sync_wait_unless_forced(p, topic->name, reason, false);
}

bool sync_was_skipped(const struct sync_poll *p, const struct sync_topic *topic)
{
    const struct mirror_notes *notes = &p->poller->report.skipped_topics;
    for (size_t i = 0; i < notes->count; i++) {
        if (kw_str_is(notes->items[i].name, topic->name))
            return true;
    }
    return notes->total > notes->count;
}

static Kvorum__MirrorTopicUpdate *add_update(struct sync_poll *p, const struct sync_topic *topic)
{
    Kvorum__MirrorTopicUpdate *u = kb_arena_new(&p->task.scratch, Kvorum__MirrorTopicUpdate);
    kvorum__mirror_topic_update__init(u);
    u->name = kc_str(topic->name);
    u->has_topic_id = topic->role == SYNC_TOPIC_COPIED;
    u->topic_id = kc_uuid_field(&topic->copy_id);
    KC_SET(u, source_topic_id, kc_uuid_field(&topic->id));
    KC_SET(u, partitions, topic->partitions_count);
    u->has_replication_factor = !u->has_topic_id;
    u->replication_factor = sync_replication_factor(p->task.node, topic);
    *NODE_PUSH(&p->task.scratch, p->update.topics, p->update.n_topics) = u;
    return u;
}

static void set_configs(struct sync_poll *p, Kvorum__MirrorTopicUpdate *u,
                        const struct sync_configs *configs)
{
    KC_SET(u, set_configs, true);
    for (int i = 0; i < META_TOPIC_KEY_COUNT_; i++) {
        if (configs->values[i] == NULL)
            continue;
        Kvorum__MirrorTopicUpdate__Config *c = kb_arena_new(&p->task.scratch,
                                                            Kvorum__MirrorTopicUpdate__Config);
        kvorum__mirror_topic_update__config__init(c);
        c->name = kc_str(meta_topic_key_info((enum meta_topic_key)i)->name);
        c->value = kc_str(configs->values[i]);
        *NODE_PUSH(&p->task.scratch, u->configs, u->n_configs) = c;
    }
}

/* NULL unless the mirror still writes it. */
static const struct meta_topic *copy_of(const struct sync_poll *p, const struct sync_topic *topic)
{
    const struct meta_topic *copy = meta_image_topic_by_id(p->task.node->image, &topic->copy_id);
    return copy != NULL && meta_topic_is_copying(copy) ? copy : NULL;
}

/* The controller halts a copy whose source has another id. */
static bool has_changed(const struct sync_topic *topic, const struct meta_topic *copy)
{
    return !kb_uuid_equal(&copy->mirrored->source_topic_id, &topic->id) ||
           copy->partitions_count < (size_t)topic->partitions_count;
}

/* A compacted topic is copied whole, because its oldest records may be the values of live keys. A
 * start at or below the last stable offset leaves out no part of an open transaction. */
static void plan_creation(struct sync_poll *p, const struct sync_topic *topic,
                          const struct sync_configs *configs)
{
    const char *policy = configs->values[META_CLEANUP_POLICY];
    bool whole = p->survey.time_ms == 0 || policy == NULL || strstr(policy, "compact") != NULL;
    int64_t *starts = NULL;
    size_t count = 0;
    for (int32_t i = 0; !whole && i < topic->partitions_count; i++) {
        const struct sync_partition *s = &topic->partitions[i];
        if (!s->has_at_time || s->last_stable < 0) {
            skip(p, topic, "the source has not reported the offsets at which the copy starts");
            return;
        }
        *NODE_PUSH(&p->task.scratch, starts, count) = s->at_time < s->last_stable ? s->at_time
                                                                                  : s->last_stable;
    }
    Kvorum__MirrorTopicUpdate *u = add_update(p, topic);
    set_configs(p, u, configs);
    u->start_offsets = starts;
    u->n_start_offsets = count;
}

static void plan_topic(struct sync_poll *p, const struct sync_topic *topic,
                       const struct sync_configs *configs)
{
    const struct meta_topic *copy = copy_of(p, topic);
    if (configs->problem != NULL)
        skip(p, topic, configs->problem);
    if (topic->role == SYNC_TOPIC_COPIED && copy == NULL)
        return;
    if (configs->problem == NULL && copy == NULL)
        plan_creation(p, topic, configs);
    else if (configs->problem == NULL && !sync_configs_equal(configs, &copy->configs))
        set_configs(p, add_update(p, topic), configs);
    else if (copy != NULL && has_changed(topic, copy))
        (void)add_update(p, topic);
}

static void on_topics_updated(void *arg, const Kvorum__MirrorUpdateResult *result)
{
    struct sync_poll *p = arg;
    p->again_soon |= result->error == KW_NOT_CONTROLLER ||
                     (result->error == KW_NONE && result->n_refusals < p->update.n_topics);
    if (result->error != KW_NONE) {
        node_task_error(&p->task, "the controller refused the source's topics: %s",
                        result->message != NULL ? result->message
                                                : kw_error_name((enum kw_error)result->error));
        sync_wait_for(p, NULL, "%s", p->task.error);
    }
    for (size_t i = 0; i < result->n_refusals; i++) {
        const Kvorum__MirrorUpdateResult__Refusal *r = result->refusals[i];
        if (r->item < p->update.n_topics)
            skip(p, sync_find_topic(&p->survey, kw_str_of(p->update.topics[r->item]->name)),
                 r->message != NULL ? r->message : kw_error_name((enum kw_error)r->error));
    }
}

static size_t step_size(const struct sync_poll *p)
{
    return p->topics_count - p->next < TOPICS_PER_STEP ? p->topics_count - p->next
                                                       : TOPICS_PER_STEP;
}

static void on_configs(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct sync_poll *p = arg;
    const struct kw_describe_configs_response *r = sync_message(t, response);
    const struct sync_configs_context context = {
        .image = t->node->image,
        .statics = node_shortest_defaults(t->node, &t->scratch),
        .arena = &t->scratch};
    for (int32_t i = 0; r != NULL && i < r->results_count; i++) {
        struct sync_topic *topic = sync_find_topic(&p->survey, r->results[i].resource_name);
        if (topic == NULL || !topic->selected)
            continue;
        struct sync_configs configs = sync_configs_of(&context, &r->results[i]);
        topic->selected = false;
        plan_topic(p, topic, &configs);
    }
    for (size_t end = p->next + step_size(p); p->next < end; p->next++) {
        struct sync_topic *topic = p->topics[p->next];
        if (topic->selected)
            plan_topic(p, topic,
                       &(struct sync_configs){.problem = "the source did not send its configs"});
        topic->selected = false;
    }
    if (p->update.n_topics > 0)
        sync_send_update(p, on_topics_updated);
    if (r == NULL && p->next < p->topics_count) { /* each further step would wait as long */
        sync_wait_for(p, NULL, "%s", response->error);
        p->next = p->topics_count;
    }
}

/* After a refusal, the next poll sends them again. */
static void on_findings_sent(void *arg, const Kvorum__MirrorUpdateResult *result)
{
}

static void send_findings(struct sync_poll *p)
{
    Kvorum__MirrorUpdate *u = &p->update;
    u->source_brokers = sync_watch_addresses(p);
    u->started = p->survey.time_ms != 0;
    for (size_t i = 0; u->started && i < p->survey.topics_count; i++)
        u->started = p->survey.topics[i].role != SYNC_TOPIC_NEW;
    u->has_started = u->started;
    if (u->started || u->source_brokers != NULL)
        sync_send_update(p, on_findings_sent);
}

static void next_step(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    kb_arena_reset(&t->scratch);
    kvorum__mirror_update__init(&p->update);
    if (p->next == p->topics_count) {
        send_findings(p);
        node_task_then(t, sync_follow_deletions);
        return;
    }
    for (size_t i = 0; i < step_size(p); i++)
        p->topics[p->next + i]->selected = true;
    sync_read_configs(t, &p->survey, &p->topics[p->next], step_size(p), on_configs, p);
    node_task_then(t, next_step);
}

static bool needs_update(struct sync_poll *p, const struct sync_topic *topic, bool refresh)
{
    const struct meta_topic *copy = copy_of(p, topic);
    if (topic->role == SYNC_TOPIC_FINISHED && topic->skipped == NULL)
        return false;
    if (topic->skipped != NULL || topic->problem != NULL) {
        skip(p, topic, topic->skipped != NULL ? topic->skipped : topic->problem);
        return false;
    }
    if (copy == NULL)
        return topic->role == SYNC_TOPIC_NEW;
    return copy->mirrored->halt.reason == NULL &&
           (refresh || topic->promoting || has_changed(topic, copy) || sync_was_skipped(p, topic));
}

/* In this order, so that a record that arrives in between is copied. */
static void read_starts(struct sync_poll *p)
{
    struct sync_survey *s = &p->survey;
    s->time_ms = sync_mirror(p)->start_ms;
    if (s->time_ms == 0)
        return;
    for (size_t i = 0; i < s->topics_count; i++)
        s->topics[i].selected = s->topics[i].role == SYNC_TOPIC_NEW;
    sync_read_offsets(&p->task, s, SYNC_LAST_STABLE);
    sync_read_offsets(&p->task, s, SYNC_AT_TIME);
}

static size_t refreshed_count(const struct sync_poll *p)
{
    size_t share = p->survey.topics_count / POLLS_WHILE_BEHIND + 1;
    if (p->last_copy) /* applications wait for the last poll before a switch */
        return 0;
    if (p->poller->report.offsets_held.count == 0)
        return REFRESHED_PER_POLL;
    return kb_min(kb_max(share, REFRESHED_WHILE_BEHIND), REFRESHED_PER_POLL);
}

void sync_copy_topics(struct sync_poll *p)
{
    size_t first = p->poller->configs_cursor < p->survey.topics_count ? p->poller->configs_cursor
                                                                      : 0;
    size_t refreshed = refreshed_count(p);
    p->poller->configs_cursor = first + refreshed;
    p->next = 0;
    read_starts(p);
    for (size_t i = 0; i < p->survey.topics_count; i++) {
        struct sync_topic *topic = &p->survey.topics[i];
        topic->selected = false;
        if (needs_update(p, topic, i >= first && i < first + refreshed))
            *NODE_PUSH(&p->task.arena, p->topics, p->topics_count) = topic;
    }
    node_task_then(&p->task, next_step);
}
