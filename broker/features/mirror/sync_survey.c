#include "broker/features/mirror/sync_survey.h"

#include <stdlib.h>

#include "broker/node/partition/offsets.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "proto/cluster/registry.h"

enum { DEFAULT_REPLICAS = 3, BROKERS_MAX = 4096 };

bool sync_compile(struct node_task *t, const char *what, const char *pattern, struct kb_regex **ret)
{
    struct kb_regex_error error;
    *ret = NULL;
    if (pattern == NULL || pattern[0] == '\0' ||
        kb_regex_compile(pattern, strlen(pattern), ret, &error) == 0)
        return true;
    node_task_error(t, "the regular expression for %s is invalid: %s", what, error.text);
    return false;
}

bool sync_matches(const struct kb_regex *regex, struct kw_str text)
{
    return regex == NULL || kb_regex_match(regex, text.data, (size_t)text.size, NULL) == 1;
}

bool sync_select(struct node_task *t, struct sync_survey *s, const struct meta_mirror *m)
{
    return sync_compile(t, "topics", m->topics, &s->topics_regex) &&
           sync_compile(t, "groups", m->groups, &s->groups_regex) &&
           sync_compile(t, "excluded topics", m->exclude_topics, &s->excluded_topics) &&
           sync_compile(t, "excluded groups", m->exclude_groups, &s->excluded_groups);
}

void sync_survey_release(struct sync_survey *s)
{
    s->topics_regex = kb_regex_free(s->topics_regex);
    s->groups_regex = kb_regex_free(s->groups_regex);
    s->excluded_topics = kb_regex_free(s->excluded_topics);
    s->excluded_groups = kb_regex_free(s->excluded_groups);
}

bool sync_selects_topic(const struct sync_survey *s, struct kw_str name)
{
    return sync_matches(s->topics_regex, name) &&
           (s->excluded_topics == NULL || !sync_matches(s->excluded_topics, name));
}

bool sync_selects_group(const struct sync_survey *s, struct kw_str name)
{
    return sync_matches(s->groups_regex, name) &&
           (s->excluded_groups == NULL || !sync_matches(s->excluded_groups, name));
}

/* ---- topics ---- */

static bool is_internal(const struct kw_metadata_response_topic *from, const char *name)
{
    return from->is_internal || meta_topic_name_internal(name) ||
           strcmp(name, META_LOG_TOPIC) == 0 || strcmp(name, "__remote_log_metadata") == 0;
}

static const char *take_partitions(struct node_task *t, struct sync_topic *topic,
                                   const struct kw_metadata_response_topic *from)
{
    if (from->error_code != KW_NONE)
        return kb_arena_printf(&t->arena, "the source describes it with the error %s",
                               kw_error_name((enum kw_error)from->error_code));
    if (kb_uuid_is_zero(&from->topic_id))
        return "it has no topic id at the source. Set inter.broker.protocol.version there to 2.8 "
               "or later";
    if (from->partitions_count < 1 || from->partitions_count > META_PARTITIONS_MAX)
        return kb_arena_printf(&t->arena, "it has %d partitions, and a topic here has 1 to %d",
                               from->partitions_count, META_PARTITIONS_MAX);
    topic->partitions = kb_arena_new_array(&t->arena, struct sync_partition,
                                           (size_t)from->partitions_count);
    topic->replication_factor = INT32_MAX;
    for (int32_t i = 0; i < from->partitions_count; i++) {
        const struct kw_metadata_response_partition *p = &from->partitions[i];
        if (p->partition_index < 0 || p->partition_index >= from->partitions_count ||
            topic->partitions[p->partition_index].end != 0)
            return "the source lists only some of its partitions";
        topic->partitions[p->partition_index] =
            (struct sync_partition){p->leader_id, p->leader_epoch, -1, -1, -1, -1, -1};
        /* A partition has more replicas while it is being reassigned. */
        if (p->replica_nodes_count < topic->replication_factor)
            topic->replication_factor = p->replica_nodes_count;
    }
    topic->partitions_count = from->partitions_count;
    return NULL;
}

static void take_coordinators(struct sync_survey *s, const struct kw_metadata_response_topic *from)
{
    for (int32_t i = 0; i < from->partitions_count; i++) {
        const struct kw_metadata_response_partition *p = &from->partitions[i];
        const int32_t state[] = {p->partition_index, p->leader_id, p->leader_epoch};
        s->coordinator_missing |= p->leader_id < 0;
        s->coordinators_hash += kb_crc32c(0, state, sizeof(state)); /* in any order */
    }
}

static void take_topic(struct node_task *t, struct sync_survey *s,
                       const struct kw_metadata_response_topic *from)
{
    char name[META_TOPIC_NAME_MAX + 1] = {0};
    if (from->name.data == NULL ||
        meta_topic_name_check(from->name.data, (size_t)from->name.size, NULL) < 0)
        return;
    memcpy(name, from->name.data, (size_t)from->name.size);
    if (strcmp(name, META_OFFSETS_TOPIC) == 0)
        take_coordinators(s, from);
    if (strcmp(name, KC_REGISTRY_TOPIC) == 0)
        s->schemas_id = from->topic_id;
    if (is_internal(from, name) || !sync_selects_topic(s, from->name))
        return;
    struct sync_topic *topic = NODE_PUSH(&t->arena, s->topics, s->topics_count);
    topic->name = kb_arena_strndup(&t->arena, name, strlen(name));
    topic->id = from->topic_id;
    topic->operations = from->topic_authorized_operations;
    topic->problem = take_partitions(t, topic, from);
}

static int topic_order(const void *a, const void *b)
{
    return strcmp(((const struct sync_topic *)a)->name, ((const struct sync_topic *)b)->name);
}

static int id_order(const void *a, const void *b)
{
    return (*(const int32_t *)a > *(const int32_t *)b) -
           (*(const int32_t *)a < *(const int32_t *)b);
}

uint32_t sync_topics_hash(const struct kw_metadata_response *r)
{
    uint32_t hash = 0;
    for (int32_t i = 0; i < r->topics_count; i++) {
        const struct kw_metadata_response_topic *t = &r->topics[i];
        uint32_t id = kb_crc32c(0, &t->topic_id, sizeof(t->topic_id));
        for (int32_t k = 0; !t->is_internal && k < t->partitions_count; k++) {
            const int32_t state[] = {t->partitions[k].partition_index,
                                     t->partitions[k].leader_epoch};
            hash += kb_crc32c(id, state, sizeof(state)); /* in any order */
        }
    }
    return hash;
}

static void on_metadata(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct sync_survey *s = arg;
    s->failure = response->result;
    if (response->result == MIRROR_UNSUPPORTED)
        node_task_error(t,
                        "the source is older than Kafka 2.8, which a mirror needs for topic ids. "
                        "Upgrade it, or use MirrorMaker");
    const struct kw_metadata_response *r = sync_message(t, response);
    if (r == NULL)
        return;
    for (int32_t i = 0; i < r->brokers_count && i < BROKERS_MAX; i++) {
        if (r->brokers[i].node_id >= 0)
            *NODE_PUSH(&t->arena, s->brokers, s->brokers_count) = r->brokers[i].node_id;
    }
    if (s->brokers_count == 0) {
        node_task_error(t, "the source lists no brokers; it may be starting");
        return;
    }
    qsort(s->brokers, s->brokers_count, sizeof(s->brokers[0]), id_order);
    for (int32_t i = 0; i < r->topics_count; i++)
        take_topic(t, s, &r->topics[i]);
    if (s->topics_count > 1)
        qsort(s->topics, s->topics_count, sizeof(s->topics[0]), topic_order);
    for (size_t i = 1; i < s->topics_count; i++) {
        if (topic_order(&s->topics[i - 1], &s->topics[i]) == 0) {
            node_task_error(t, "the source lists a topic twice");
            return;
        }
    }
    s->topics_hash = sync_topics_hash(r);
    s->listed = true;
    s->session = mirror_source_session(s->client.source);
}

void sync_list_topics(struct node_task *t, struct sync_survey *s, const char *name,
                      bool with_operations)
{
    struct kw_metadata_request *q = kb_arena_new(&t->arena, struct kw_metadata_request);
    kw_metadata_request_init(q);
    q->allow_auto_topic_creation = false;
    q->include_topic_authorized_operations = with_operations;
    q->topics_count = name != NULL ? 1 : -1;
    if (name != NULL) {
        q->topics = kb_arena_new(&t->arena, struct kw_metadata_request_topic);
        q->topics->name = kw_str_of(name);
    }
    sync_ask_source(t, &s->client,
                    (struct sync_request){SYNC_ANY_BROKER, KW_API_METADATA, 10, 12, q}, on_metadata,
                    s);
}

struct sync_topic *sync_find_topic(const struct sync_survey *s, struct kw_str name)
{
    char text[META_TOPIC_NAME_MAX + 1] = {0};
    if (s->topics_count == 0 || name.size < 1 || name.size > META_TOPIC_NAME_MAX ||
        memchr(name.data, '\0', (size_t)name.size) != NULL)
        return NULL;
    memcpy(text, name.data, (size_t)name.size);
    return bsearch(&(struct sync_topic){.name = text}, s->topics, s->topics_count,
                   sizeof(s->topics[0]), topic_order);
}

#define OR_EXCLUDE ". To do without it, exclude it from the mirror"

/* Rule 14.13. */
void sync_classify(struct sync_survey *s, const struct meta_image *image,
                   const struct meta_mirror *m)
{
    for (size_t i = 0; i < s->topics_count; i++) {
        struct sync_topic *topic = &s->topics[i];
        const struct meta_topic *here = meta_image_topic(image, topic->name);
        bool ours = m != NULL && here != NULL && here->mirrored != NULL &&
                    here->mirrored->mirror_id == m->id;
        if (ours && meta_topic_is_copying(here)) {
            topic->role = SYNC_TOPIC_COPIED;
            topic->copy_id = here->id;
            topic->promoting = here->mirrored->state == META_MIRRORED_PROMOTING;
        } else if (ours) {
            topic->role = SYNC_TOPIC_FINISHED;
            topic->promoted = meta_mirror_has_promoted(m, here);
            if (here->mirrored->failed_over && !KB_MUTANT("mirror-overlooks-failed-over"))
                topic->skipped = "it was failed over. To copy it again, run kvorum topic rm here, "
                                 "and then kvorum mirror recopy" OR_EXCLUDE;
        } else if (m != NULL && meta_mirror_excludes(m, topic->name, &topic->id)) {
            topic->role = SYNC_TOPIC_FINISHED;
            if (!KB_MUTANT("mirror-overlooks-deleted-copy"))
                topic->skipped = "its copy was deleted here. To copy it again, run kvorum mirror "
                                 "recopy" OR_EXCLUDE;
        } else if (here != NULL) {
            topic->role = SYNC_TOPIC_CLASH;
            topic->skipped =
                "another topic has this name here. It is copied once that one is deleted";
        } else {
            topic->role = SYNC_TOPIC_NEW;
        }
    }
}

int32_t sync_replication_factor(const struct node *n, const struct sync_topic *topic)
{
    int32_t brokers = (int32_t)meta_image_broker_roles(n->image);
    int32_t wanted = n->config.default_replication_factor > 0 ? n->config.default_replication_factor
                                                              : DEFAULT_REPLICAS;
    if (wanted < topic->replication_factor)
        wanted = topic->replication_factor;
    if (wanted > META_REPLICAS_MAX)
        wanted = META_REPLICAS_MAX;
    return wanted < brokers ? wanted : brokers;
}

/* ---- offsets ---- */

struct offsets_call {
    struct sync_survey *survey;
    enum sync_offset which;
    struct kw_list_offsets_request request;
};

static void on_offsets(struct node_task *t, void *arg, struct mirror_response *response)
{
    const struct offsets_call *call = arg;
    const struct kw_list_offsets_response *r = sync_message(t, response);
    for (int32_t i = 0; r != NULL && i < r->topics_count; i++) {
        const struct sync_topic *topic = sync_find_topic(call->survey, r->topics[i].name);
        for (int32_t k = 0; topic != NULL && k < r->topics[i].partitions_count; k++) {
            const struct kw_list_offsets_response_partition *from = &r->topics[i].partitions[k];
            if (from->error_code != KW_NONE || from->partition_index < 0 ||
                from->partition_index >= topic->partitions_count)
                continue;
            struct sync_partition *p = &topic->partitions[from->partition_index];
            if (call->which == SYNC_AT_TIME) {
                p->has_at_time = true;
                p->at_time = from->offset >= 0 ? from->offset : INT64_MAX;
            } else if (from->offset >= 0) {
                *(call->which == SYNC_START ? &p->start
                  : call->which == SYNC_END ? &p->end
                                            : &p->last_stable) = from->offset;
            }
        }
    }
}

static void add_led_partitions(struct node_task *t, struct offsets_call *call,
                               const struct sync_topic *topic, int32_t broker_id)
{
    struct kw_list_offsets_request_topic *to = NULL;
    bool wanted = topic->selected || (topic->promoted && call->which == SYNC_END);
    for (int32_t i = 0; wanted && i < topic->partitions_count; i++) {
        if (topic->partitions[i].leader != broker_id)
            continue;
        if (to == NULL)
            to = NODE_PUSH(&t->scratch, call->request.topics, call->request.topics_count);
        to->name = kw_str_of(topic->name);
        *NODE_PUSH(&t->scratch, to->partitions,
                   to->partitions_count) = (struct kw_list_offsets_request_partition){
            .partition_index = i,
            .current_leader_epoch = topic->partitions[i].leader_epoch,
            .timestamp = call->which == SYNC_AT_TIME ? call->survey->time_ms
                         : call->which == SYNC_START ? NODE_OFFSET_EARLIEST
                                                     : NODE_OFFSET_LATEST};
    }
}

/* From version 5 on, a new leader refuses instead of reporting a high watermark that lags. */
void sync_read_offsets(struct node_task *t, struct sync_survey *s, enum sync_offset which)
{
    for (size_t b = 0; b < s->brokers_count; b++) {
        struct offsets_call *call = kb_arena_new(&t->scratch, struct offsets_call);
        call->survey = s;
        call->which = which;
        call->request.replica_id = -1;
        call->request.isolation_level = which == SYNC_LAST_STABLE ? 1 : 0;
        for (size_t i = 0; i < s->topics_count; i++)
            add_led_partitions(t, call, &s->topics[i], s->brokers[b]);
        if (call->request.topics_count > 0)
            sync_ask_source(
                t, &s->client,
                (struct sync_request){s->brokers[b], KW_API_LIST_OFFSETS, 5, 7, &call->request},
                on_offsets, call);
    }
}

/* Always the same broker: the defaults of two may differ, and the copy would follow each. */
void sync_read_configs(struct node_task *t, const struct sync_survey *s,
                       struct sync_topic *const *topics, size_t count, sync_source_fn *fn,
                       void *arg)
{
    struct kw_describe_configs_request *q = kb_arena_new(&t->scratch,
                                                         struct kw_describe_configs_request);
    for (size_t i = 0; i < count; i++)
        *NODE_PUSH(&t->scratch, q->resources,
                   q->resources_count) = (struct kw_describe_configs_request_resource){
            .resource_type = META_RESOURCE_TOPIC,
            .resource_name = kw_str_of(topics[i]->name),
            .configuration_keys_count = -1};
    sync_ask_source(t, &s->client,
                    (struct sync_request){s->brokers[0], KW_API_DESCRIBE_CONFIGS, 1, 4, q}, fn,
                    arg);
}

/* ---- groups ---- */

static void on_groups(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct sync_survey *s = arg;
    const struct kw_list_groups_response *r = response->message;
    if (r == NULL || r->error_code != KW_NONE)
        s->groups_problem = kb_arena_printf(
            &t->arena, "broker %d of the source does not list its groups: %s", response->broker_id,
            r == NULL ? response->error : kw_error_name((enum kw_error)r->error_code));
    for (int32_t i = 0; r != NULL && i < r->groups_count; i++) {
        const struct kw_list_groups_response_group *from = &r->groups[i];
        if (!sync_selects_group(s, from->group_id))
            continue;
        *NODE_PUSH(&t->arena, s->groups, s->groups_count) = (struct sync_group){
            .id = {kb_arena_strndup(&t->arena, from->group_id.data, (size_t)from->group_id.size),
                   from->group_id.size},
            .broker_id = response->broker_id,
            .share = kw_str_is(from->protocol_type, "share"),
            .active = !kw_str_is(from->group_state, "Empty") &&
                      !kw_str_is(from->group_state, "Dead")};
    }
}

void sync_list_groups(struct node_task *t, struct sync_survey *s)
{
    const struct kw_list_groups_request *q = kb_arena_new(&t->arena, struct kw_list_groups_request);
    if (s->coordinator_missing)
        s->groups_problem = "a partition of __consumer_offsets has no leader at the source";
    for (size_t b = 0; b < s->brokers_count; b++)
        sync_ask_source(t, &s->client,
                        (struct sync_request){s->brokers[b], KW_API_LIST_GROUPS, 4, 5, q},
                        on_groups, s);
}
