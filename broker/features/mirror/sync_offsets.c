/* Reads the source's offsets of consumer and share groups, for a poll or an inventory. */
#include <stdlib.h>

#include "broker/features/mirror/sync_survey.h"

enum { GROUPS_PER_REQUEST = 128 };

/* One request for the offsets of groups that have the same coordinator. */
struct read {
    struct sync_survey *survey;
    struct sync_group **groups;
    size_t count;
    bool stable;
};

void sync_group_failed(struct node_task *t, struct sync_group *g, enum kw_error error,
                       const char *reason)
{
    if (g->error != KW_NONE || error == KW_NONE)
        return;
    g->error = error;
    if (reason != NULL)
        g->reason = kb_arena_printf(&t->arena, "%s", reason);
    else if (error == KW_GROUP_AUTHORIZATION_FAILED)
        g->reason = "its offsets cannot be read. Grant Describe on the group at the source";
    else
        g->reason = kb_arena_printf(&t->arena, "its offsets cannot be read: %s",
                                    kw_error_name(error));
}

/* Fails the request's groups. After a timeout, the broker's other unread groups fail too, because
 * each further step would wait as long for that broker. */
static void fail(struct node_task *t, const struct read *read, const struct mirror_response *r)
{
    const struct sync_group *first = read->groups[0];
    for (size_t i = 0; i < read->count; i++)
        sync_group_failed(t, read->groups[i], KW_NETWORK_EXCEPTION, r->error);
    for (size_t i = 0; r->result == MIRROR_TIMED_OUT && i < read->survey->groups_count; i++) {
        struct sync_group *later = &read->survey->groups[i];
        if (later->broker_id == first->broker_id && !later->is_read) {
            later->error = first->error;
            later->reason = first->reason;
        }
    }
}

static int topic_id_order(const void *a, const void *b)
{
    const struct sync_topic *const *x = a;
    const struct sync_topic *const *y = b;
    return kb_uuid_compare(&(*x)->id, &(*y)->id);
}

/* Finds a topic of the survey. The id is used if the response has one, because a new topic may have
 * taken the name since the survey. */
static const struct sync_topic *topic_of(struct node_task *t, struct sync_survey *s,
                                         struct kw_str name, const struct kb_uuid *id)
{
    if (s->topics_count == 0 || kb_uuid_is_zero(id))
        return sync_find_topic(s, name);
    if (s->topics_by_id == NULL) {
        s->topics_by_id = kb_arena_calloc(&t->arena, s->topics_count, sizeof(void *));
        for (size_t i = 0; i < s->topics_count; i++)
            s->topics_by_id[i] = &s->topics[i];
        qsort(s->topics_by_id, s->topics_count, sizeof(void *), topic_id_order);
    }
    const struct sync_topic *key = &(struct sync_topic){.id = *id};
    struct sync_topic *const *found = bsearch(&key, s->topics_by_id, s->topics_count,
                                              sizeof(void *), topic_id_order);
    return found != NULL ? *found : NULL;
}

static void count_commit(struct meta_commits *c, const struct sync_group_offset *o)
{
    if (o->error != KW_NONE)
        return;
    c->count++;
    c->sum += (uint64_t)o->offset;
}

static void begin_group(struct node_task *t, struct sync_group *g, int16_t error)
{
    sync_group_failed(t, g, (enum kw_error)error, NULL);
    g->commits.known = error == KW_NONE;
}

static void add_offset(struct node_task *t, struct sync_group *g, struct sync_group_offset o)
{
    if (g->error != KW_NONE || (o.error == KW_NONE && o.offset < 0))
        return;
    count_commit(&g->commits, &o);
    if (o.error == KW_UNSTABLE_OFFSET_COMMIT || (o.error != KW_NONE && o.topic != NULL))
        g->commits.known = false;
    if (o.topic == NULL || o.partition < 0 || o.partition >= o.topic->partitions_count)
        return;
    o.metadata.data = o.metadata.size > 0
                          ? kb_arena_strndup(&t->scratch, o.metadata.data, (size_t)o.metadata.size)
                          : "";
    *NODE_PUSH(&t->scratch, g->offsets, g->offsets_count) = o;
}

/* ---- share groups ---- */

static void on_share_group(struct node_task *t, void *arg, struct mirror_response *response)
{
    const struct read *read = arg;
    struct sync_group *g = read->groups[0];
    const struct kw_describe_share_group_offsets_response *r = response->message;
    if (response->result == MIRROR_UNSUPPORTED)
        sync_group_failed(t, g, KW_UNSUPPORTED_VERSION,
                          "the source cannot describe the offsets of share groups");
    else if (r == NULL)
        fail(t, read, response);
    else
        begin_group(t, g,
                    r->groups_count == 1 ? r->groups[0].error_code
                                         : (int16_t)KW_UNKNOWN_SERVER_ERROR);
    for (int32_t i = 0; r != NULL && g->error == KW_NONE && i < r->groups[0].topics_count; i++) {
        const struct kw_describe_share_group_offsets_response_topic *from = &r->groups[0].topics[i];
        const struct sync_topic *topic = topic_of(t, read->survey, from->topic_name,
                                                  &from->topic_id);
        for (int32_t k = 0; k < from->partitions_count; k++) {
            const struct kw_describe_share_group_offsets_response_partition *o =
                &from->partitions[k];
            add_offset(t, g,
                       (struct sync_group_offset){topic, o->partition_index, o->start_offset,
                                                  KW_STR(""), o->lag, o->error_code});
        }
    }
}

static void read_share_group(struct node_task *t, struct read *read)
{
    const struct sync_group *g = read->groups[0];
    struct kw_describe_share_group_offsets_request *q =
        kb_arena_new(&t->scratch, struct kw_describe_share_group_offsets_request);
    *NODE_PUSH(&t->scratch, q->groups, q->groups_count) =
        (struct kw_describe_share_group_offsets_request_group){.group_id = g->id,
                                                               .topics_count = -1};
    sync_ask_source(
        t, &read->survey->client,
        (struct sync_request){g->broker_id, KW_API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, 1, q},
        on_share_group, read);
}

/* ---- consumer groups ---- */

static void on_one_group(struct node_task *t, void *arg, struct mirror_response *response)
{
    const struct read *read = arg;
    const struct kw_offset_fetch_response *r = response->message;
    if (r == NULL) {
        fail(t, read, response);
        return;
    }
    begin_group(t, read->groups[0], r->error_code);
    for (int32_t i = 0; i < r->topics_count; i++) {
        const struct sync_topic *topic = sync_find_topic(read->survey, r->topics[i].name);
        for (int32_t k = 0; k < r->topics[i].partitions_count; k++) {
            const struct kw_offset_fetch_response_partition *o = &r->topics[i].partitions[k];
            add_offset(t, read->groups[0],
                       (struct sync_group_offset){topic, o->partition_index, o->committed_offset,
                                                  o->metadata, -1, o->error_code});
        }
    }
}

/* Reads one group in a request of its own, because Kafka 2.8 accepts no more. */
static void read_one_group(struct node_task *t, const struct read *all, size_t i)
{
    struct read *read = kb_arena_new(&t->scratch, struct read);
    struct kw_offset_fetch_request *q = kb_arena_new(&t->scratch, struct kw_offset_fetch_request);
    *read = (struct read){all->survey, &all->groups[i], 1, all->stable};
    kw_offset_fetch_request_init(q);
    q->group_id = all->groups[i]->id;
    q->topics_count = -1;
    q->require_stable = all->stable;
    sync_ask_source(t, &all->survey->client,
                    (struct sync_request){all->groups[i]->broker_id, KW_API_OFFSET_FETCH, 7, 7, q},
                    on_one_group, read);
}

static void take_group(struct node_task *t, struct sync_survey *s, struct sync_group *g,
                       const struct kw_offset_fetch_response *r)
{
    const struct kw_offset_fetch_response_group *from = NULL;
    for (int32_t i = 0; from == NULL && i < r->groups_count; i++)
        from = kw_str_equal(r->groups[i].group_id, g->id) ? &r->groups[i] : NULL;
    begin_group(t, g, from != NULL ? from->error_code : (int16_t)KW_UNKNOWN_SERVER_ERROR);
    for (int32_t i = 0; from != NULL && i < from->topics_count; i++) {
        const struct sync_topic *topic = topic_of(t, s, from->topics[i].name,
                                                  &from->topics[i].topic_id);
        for (int32_t k = 0; k < from->topics[i].partitions_count; k++) {
            const struct kw_offset_fetch_response_group_topic_partition *o =
                &from->topics[i].partitions[k];
            add_offset(t, g,
                       (struct sync_group_offset){topic, o->partition_index, o->committed_offset,
                                                  o->metadata, -1, o->error_code});
        }
    }
}

static void on_groups(struct node_task *t, void *arg, struct mirror_response *response)
{
    const struct read *read = arg;
    if (response->result != MIRROR_OK && response->result != MIRROR_UNSUPPORTED) {
        fail(t, read, response);
        return;
    }
    read->survey->batches_groups = response->result == MIRROR_OK;
    for (size_t i = 0; i < read->count; i++) {
        if (response->result == MIRROR_OK)
            take_group(t, read->survey, read->groups[i], response->message);
        else
            read_one_group(t, read, i);
    }
}

static void read_consumer_groups(struct node_task *t, struct read *read)
{
    struct kw_offset_fetch_request *q = kb_arena_new(&t->scratch, struct kw_offset_fetch_request);
    kw_offset_fetch_request_init(q);
    q->require_stable = read->stable;
    for (size_t i = 0; i < read->count; i++)
        *NODE_PUSH(&t->scratch, q->groups,
                   q->groups_count) = (struct kw_offset_fetch_request_group){
            .group_id = read->groups[i]->id, .member_epoch = -1, .topics_count = -1};
    sync_ask_source(
        t, &read->survey->client,
        (struct sync_request){read->groups[0]->broker_id, KW_API_OFFSET_FETCH, 8, 10, q}, on_groups,
        read);
}

static int request_order(const void *left, const void *right)
{
    const struct sync_group *a = *(struct sync_group *const *)left;
    const struct sync_group *b = *(struct sync_group *const *)right;
    if (a->broker_id != b->broker_id)
        return a->broker_id < b->broker_id ? -1 : 1;
    return a->share != b->share ? a->share - b->share : kw_str_compare(a->id, b->id);
}

/* A step is limited, because all its calls must finish within one timeout. */
bool sync_step_has_room(const struct sync_survey *s, size_t count, size_t share_count)
{
    enum { REQUESTS_MAX = 128, GROUPS_MAX = 1024 };
    return count < (s->batches_groups ? GROUPS_MAX : REQUESTS_MAX) && share_count < REQUESTS_MAX;
}

void sync_read_group_offsets(struct node_task *t, struct sync_survey *s, struct sync_group **groups,
                             size_t count, bool stable)
{
    if (count > 1)
        qsort(groups, count, sizeof(void *), request_order);
    for (size_t i = 0; i < count; i++) {
        KB_ASSERT(groups[i]->error == KW_NONE);
        groups[i]->is_read = true;
        groups[i]->offsets = NULL;
        groups[i]->offsets_count = 0;
        groups[i]->commits = (struct meta_commits){0};
    }
    for (size_t i = 0; i < count;) {
        struct read *read = kb_arena_new(&t->scratch, struct read);
        const struct sync_group *first = groups[i];
        *read = (struct read){s, &groups[i++], 1, stable};
        for (; !first->share && i < count && read->count < GROUPS_PER_REQUEST &&
               !groups[i]->share && groups[i]->broker_id == first->broker_id;
             i++)
            read->count++;
        if (first->share)
            read_share_group(t, read);
        else
            read_consumer_groups(t, read);
    }
}

/* ---- commits after a switch ---- */

void sync_count_commits(struct sync_survey *s, const struct sync_group *g)
{
    s->lacks_commits |= g->error != KW_NONE;
    for (size_t i = 0; i < g->offsets_count; i++)
        count_commit(&s->topics[g->offsets[i].topic - s->topics].commits, &g->offsets[i]);
}

bool sync_commits_are_later(struct meta_commits now, struct meta_commits then)
{
    return now.count > then.count || now.sum > then.sum ||
           (now.count == then.count && now.sum != then.sum);
}

bool sync_group_has_moved(const struct meta_mirror *m, const struct sync_group *g)
{
    const struct meta_mirror_group *moved = meta_mirror_group_find(m, g->id);
    return moved != NULL && moved->commits.known && g->commits.known && !g->active &&
           !sync_commits_are_later(g->commits, moved->commits);
}
