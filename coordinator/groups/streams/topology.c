/* Encoding, checking and indexing a topology. */
#include "coordinator/groups/streams/topology.h"

#include <stdlib.h>

#include "coordinator/groups/group.h"
#include "proto/base/siphash.h"

/* ---- from a request ---- */

static int compare_configs(const void *a, const void *b)
{
    const struct kw_streams_group_topology_value_pair *x = a;
    const struct kw_streams_group_topology_value_pair *y = b;
    int c = kw_str_compare(x->key, y->key);
    return c != 0 ? c : kw_str_compare(x->value, y->value);
}

/* Kafka Streams numbers its subtopologies from the sources on, so "9" comes before "10". */
static int compare_ids(const void *a, const void *b)
{
    struct kw_str x =
        ((const struct kw_streams_group_topology_value_subtopology *)a)->subtopology_id;
    struct kw_str y =
        ((const struct kw_streams_group_topology_value_subtopology *)b)->subtopology_id;
    return x.size != y.size ? x.size - y.size : kw_str_compare(x, y);
}

/* The arenas of this file have no limit. */
static void *new_array(struct kb_arena *arena, size_t count, size_t size)
{
    void *items = kb_arena_calloc(arena, count, size);
    KB_ASSERT(items != NULL);
    return items;
}

static struct kw_streams_group_topology_value_topic *
convert_topics(const struct kw_streams_group_heartbeat_request_topic *from, int32_t count,
               struct kb_arena *arena)
{
    struct kw_streams_group_topology_value_topic *to = new_array(arena, (size_t)count, sizeof(*to));
    for (int32_t i = 0; i < count; i++) {
        size_t configs_count = (size_t)from[i].topic_configs_count;
        struct kw_streams_group_topology_value_pair *configs = new_array(arena, configs_count,
                                                                         sizeof(*configs));
        for (size_t k = 0; k < configs_count; k++)
            configs[k] = (struct kw_streams_group_topology_value_pair){
                from[i].topic_configs[k].key, from[i].topic_configs[k].value};
        qsort(configs, configs_count, sizeof(*configs), compare_configs);
        to[i] = (struct kw_streams_group_topology_value_topic){from[i].name, from[i].partitions,
                                                               from[i].replication_factor, configs,
                                                               from[i].topic_configs_count};
    }
    return to;
}

static struct kw_streams_group_topology_value_subtopology
convert(const struct kw_streams_group_heartbeat_request_subtopology *from, struct kb_arena *arena)
{
    struct kw_streams_group_topology_value_copartition *groups =
        new_array(arena, (size_t)from->copartition_groups_count, sizeof(*groups));
    for (int32_t i = 0; i < from->copartition_groups_count; i++) {
        const struct kw_streams_group_heartbeat_request_copartition *g =
            &from->copartition_groups[i];
        groups[i] = (struct kw_streams_group_topology_value_copartition){
            .source_topics = g->source_topics,
            .source_topics_count = g->source_topics_count,
            .source_topic_regex = g->source_topic_regex,
            .source_topic_regex_count = g->source_topic_regex_count,
            .repartition_source_topics = g->repartition_source_topics,
            .repartition_source_topics_count = g->repartition_source_topics_count};
    }
    return (struct kw_streams_group_topology_value_subtopology){
        .subtopology_id = from->subtopology_id,
        .source_topics = from->source_topics,
        .source_topics_count = from->source_topics_count,
        .state_changelog_topics = convert_topics(from->state_changelog_topics,
                                                 from->state_changelog_topics_count, arena),
        .state_changelog_topics_count = from->state_changelog_topics_count,
        .repartition_sink_topics = from->repartition_sink_topics,
        .repartition_sink_topics_count = from->repartition_sink_topics_count,
        .repartition_source_topics = convert_topics(from->repartition_source_topics,
                                                    from->repartition_source_topics_count, arena),
        .repartition_source_topics_count = from->repartition_source_topics_count,
        .copartition_groups = groups,
        .copartition_groups_count = from->copartition_groups_count};
}

void streams_topology_encode(const struct kw_streams_group_heartbeat_request_topology *from,
                             struct kb_buf *out)
{
    struct kw_streams_group_topology_value v = {.epoch = from->epoch,
                                                .subtopologies_count = from->subtopologies_count};
    size_t count = (size_t)from->subtopologies_count;
    struct kb_chain chain = {0};
    struct kb_arena arena;
    struct kw_writer w;
    kb_arena_init(&arena, SIZE_MAX / 2);
    v.subtopologies = new_array(&arena, count, sizeof(*v.subtopologies));
    for (size_t i = 0; i < count; i++)
        v.subtopologies[i] = convert(&from->subtopologies[i], &arena);
    qsort(v.subtopologies, count, sizeof(*v.subtopologies), compare_ids);
    kw_writer_init(&w, &chain);
    kw_streams_group_topology_value_write(&w, 0, &v);
    int r = kw_writer_finish(&w);
    KB_ASSERT(r == 0); /* all strings came through the protocol */
    for (size_t i = 0; i < chain.count; i++)
        kb_buf_append(out, chain.slices[i].block->data + chain.slices[i].position,
                      (size_t)chain.slices[i].size);
    kb_chain_release(&chain);
    kb_arena_release(&arena);
}

/* ---- checks ---- */

static bool has_nul(struct kw_str s)
{
    return s.size > 0 && memchr(s.data, '\0', (size_t)s.size) != NULL;
}

static const char *why_bad_topics(const struct kw_streams_group_topology_value_topic *topics,
                                  int32_t count, bool are_changelogs)
{
    for (int32_t i = 0; i < count; i++) {
        const struct kw_streams_group_topology_value_topic *t = &topics[i];
        if (are_changelogs && t->partitions != 0)
            return "A changelog topic must not set its number of partitions.";
        if (t->partitions < 0 || t->replication_factor < -1)
            return "An internal topic has a negative number of partitions or replicas.";
        for (int32_t k = 0; k < t->topic_configs_count; k++) {
            if (has_nul(t->topic_configs[k].key) || has_nul(t->topic_configs[k].value))
                return "A config of an internal topic contains a NUL byte.";
        }
    }
    return NULL;
}

static bool are_below(const int16_t *indexes, int32_t count, int32_t limit)
{
    for (int32_t i = 0; i < count; i++) {
        if (indexes[i] < 0 || indexes[i] >= limit)
            return false;
    }
    return true;
}

static const char *why_bad_subtopology(const struct kw_streams_group_topology_value_subtopology *s)
{
    if (s->subtopology_id.size > STREAMS_SUBTOPOLOGY_ID_BYTES_MAX)
        return "A subtopology id is longer than 100 bytes.";
    if (s->source_topics_count == 0 && s->repartition_source_topics_count == 0)
        return "A subtopology has no source topic.";
    for (int32_t i = 0; i < s->copartition_groups_count; i++) {
        const struct kw_streams_group_topology_value_copartition *g = &s->copartition_groups[i];
        if (!are_below(g->source_topics, g->source_topics_count, s->source_topics_count) ||
            !are_below(g->repartition_source_topics, g->repartition_source_topics_count,
                       s->repartition_source_topics_count) ||
            g->source_topic_regex_count > 0)
            return "A copartition group refers to a topic that its subtopology does not read.";
    }
    const char *why = why_bad_topics(s->state_changelog_topics, s->state_changelog_topics_count,
                                     true);
    return why != NULL ? why
                       : why_bad_topics(s->repartition_source_topics,
                                        s->repartition_source_topics_count, false);
}

/* ---- indexes ---- */

struct kb_uuid streams_subtopology_key(struct kw_str id)
{
    const uint64_t seed[2] = {0, 0};
    uint64_t hash[2];
    struct kb_uuid key;
    kb_siphash(seed, kw_str_view(id), hash);
    kb_put_be64(key.bytes, hash[0]);
    kb_put_be64(key.bytes + 8, hash[1]);
    key.bytes[0] = 0;
    return key;
}

static int compare_keys(const void *a, const void *b)
{
    return kb_uuid_compare(&(*(const struct streams_subtopology *const *)a)->key,
                           &(*(const struct streams_subtopology *const *)b)->key);
}

const struct streams_subtopology *streams_subtopology_find(const struct streams_topology *t,
                                                           struct kb_uuid key)
{
    key.bytes[0] = 0;
    const struct streams_subtopology *wanted = &(struct streams_subtopology){.key = key};
    struct streams_subtopology **found = bsearch(&wanted, t->by_key, t->subtopologies_count,
                                                 sizeof(void *), compare_keys);
    return found != NULL ? *found : NULL;
}

static int compare_names(const void *a, const void *b)
{
    return kw_str_compare(((const struct streams_topic *)a)->name,
                          ((const struct streams_topic *)b)->name);
}

struct streams_topic *streams_topic_find(const struct streams_topology *t, struct kw_str name)
{
    const struct streams_topic wanted = {.name = name};
    return bsearch(&wanted, t->topics, t->topics_count, sizeof(wanted), compare_names);
}

/* Until the topics are merged, `wanted` holds the position of the use, so that sorting is stable.
 */
static void add_use(struct streams_topology *t, struct streams_topic use)
{
    use.wanted = (int32_t)t->topics_count;
    t->topics[t->topics_count++] = use;
}

static int compare_uses(const void *a, const void *b)
{
    const struct streams_topic *x = a;
    const struct streams_topic *y = b;
    int c = compare_names(x, y);
    if (c != 0)
        return c;
    return x->kind != y->kind ? (int)x->kind - (int)y->kind : x->wanted - y->wanted;
}

static void add_uses(struct streams_topology *t, const struct streams_subtopology *sub)
{
    const struct kw_streams_group_topology_value_subtopology *s = sub->spec;
    for (int32_t i = 0; i < s->source_topics_count; i++)
        add_use(t, (struct streams_topic){s->source_topics[i], STREAMS_SOURCE, NULL, sub});
    for (int32_t i = 0; i < s->repartition_source_topics_count; i++)
        add_use(t, (struct streams_topic){s->repartition_source_topics[i].name, STREAMS_REPARTITION,
                                          &s->repartition_source_topics[i], sub});
    for (int32_t i = 0; i < s->state_changelog_topics_count; i++)
        add_use(t, (struct streams_topic){s->state_changelog_topics[i].name, STREAMS_CHANGELOG,
                                          &s->state_changelog_topics[i]});
    for (int32_t i = 0; i < s->repartition_sink_topics_count; i++)
        add_use(t, (struct streams_topic){s->repartition_sink_topics[i], STREAMS_SINK});
}

static void index_topics(struct streams_topology *t, size_t uses)
{
    size_t kept = 0;
    t->topics = new_array(&t->arena, uses, sizeof(*t->topics));
    for (size_t i = 0; i < t->subtopologies_count; i++)
        add_uses(t, &t->subtopologies[i]);
    qsort(t->topics, uses, sizeof(*t->topics), compare_uses);
    for (size_t i = 0; i < uses; i++) {
        if (kept == 0 || compare_names(&t->topics[kept - 1], &t->topics[i]) != 0)
            t->topics[kept++] = t->topics[i];
    }
    t->topics_count = kept;
    for (size_t i = 0; i < t->subtopologies_count; i++) {
        struct streams_subtopology *sub = &t->subtopologies[i];
        const struct kw_streams_group_topology_value_subtopology *s = sub->spec;
        sub->inputs = new_array(
            &t->arena, (size_t)s->source_topics_count + (size_t)s->repartition_source_topics_count,
            sizeof(void *));
        for (int32_t k = 0; k < s->source_topics_count; k++)
            sub->inputs[sub->inputs_count++] = streams_topic_find(t, s->source_topics[k]);
        for (int32_t k = 0; k < s->repartition_source_topics_count; k++)
            sub->inputs[sub->inputs_count++] =
                streams_topic_find(t, s->repartition_source_topics[k].name);
    }
}

static const char *build(struct streams_topology *t,
                         const struct kw_streams_group_topology_value *v)
{
    size_t count = (size_t)v->subtopologies_count;
    size_t uses = 0;
    if (count > STREAMS_SUBTOPOLOGIES_MAX)
        return "The topology has more than 10,000 subtopologies.";
    t->epoch = v->epoch;
    t->subtopologies_count = count;
    t->subtopologies = new_array(&t->arena, count, sizeof(*t->subtopologies));
    t->by_key = new_array(&t->arena, count, sizeof(void *));
    for (size_t i = 0; i < count; i++) {
        const struct kw_streams_group_topology_value_subtopology *s = &v->subtopologies[i];
        const char *why = why_bad_subtopology(s);
        if (why != NULL)
            return why;
        uses += (size_t)s->source_topics_count + (size_t)s->repartition_source_topics_count +
                (size_t)s->state_changelog_topics_count + (size_t)s->repartition_sink_topics_count;
        t->subtopologies[i].key = streams_subtopology_key(s->subtopology_id);
        t->subtopologies[i].spec = s;
        t->by_key[i] = &t->subtopologies[i];
    }
    if (uses > STREAMS_TOPIC_USES_MAX)
        return "The topology names topics more than 100,000 times.";
    qsort(t->by_key, count, sizeof(void *), compare_keys);
    for (size_t i = 1; i < count; i++) {
        if (compare_keys(&t->by_key[i - 1], &t->by_key[i]) == 0)
            return "Two subtopologies have the same id.";
    }
    index_topics(t, uses);
    if (!streams_topology_propagate(t))
        return "The number of partitions of a repartition topic is not set, and no chain of "
               "subtopologies leads to it from a source topic.";
    return NULL;
}

struct streams_topology *streams_topology_new(struct kb_view encoded, const char **ret_why)
{
    struct streams_topology *t = kb_new(struct streams_topology);
    struct kw_streams_group_topology_value v;
    struct kw_reader rd;
    kb_arena_init(&t->arena, SIZE_MAX / 2);
    t->encoded = kb_view_of(kb_arena_memdup(&t->arena, encoded.data, encoded.size), encoded.size);
    KB_ASSERT(t->encoded.data != NULL);
    kw_reader_init(&rd, t->encoded.data, t->encoded.size);
    const char *why = kw_streams_group_topology_value_read(&rd, 0, &t->arena, &v) < 0
                          ? "The topology is malformed."
                          : build(t, &v);
    if (why == NULL)
        return t;
    *ret_why = why;
    return streams_topology_free(t);
}

struct streams_topology *streams_topology_free(struct streams_topology *t)
{
    if (t != NULL)
        kb_arena_release(&t->arena);
    return kb_free(t);
}

size_t streams_topology_bytes(const struct streams_topology *t)
{
    /* An arena's last chunk may be as large as all others together. */
    return t != NULL ? sizeof(*t) + GROUP_ALLOCATION_BYTES + 2 * t->arena.used_bytes : 0;
}
