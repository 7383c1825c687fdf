/* The findings of a check, and its response. */
#include <inttypes.h>
#include <stdckdint.h>

#include "broker/features/mirror/check_private.h"
#include "broker/features/registry/registry.h"

enum {
    FINDINGS_MAX = 100,  /* warnings; errors have room for as many again */
    TOPIC_NAMES_MAX = 5, /* in one finding; the table has them all */
    NAMES_MAX = 50,
    NAME_BYTES_MAX = 600,
    TOPICS_BYTES_MAX = 3 << 20,
    TOPIC_BYTES = 64, /* in the response, without its texts, at most */
};

static struct check_finding *finding_of(struct mirror_check *c, bool error, const char *kind,
                                        const char *text)
{
    for (size_t i = 0; i < c->findings_count; i++) {
        if (c->findings[i].error == error && strcmp(c->findings[i].text, text) == 0)
            return &c->findings[i];
    }
    if (c->findings_count >= (error ? 2 * FINDINGS_MAX : FINDINGS_MAX))
        return NULL;
    struct check_finding *f = NODE_PUSH(&c->task.arena, c->findings, c->findings_count);
    *f = (struct check_finding){.error = error,
                                .kind = kind,
                                .text = kb_arena_printf(&c->task.arena, "%s", text),
                                .names = ""};
    return f;
}

static void add_name(struct mirror_check *c, struct check_finding *f, const char *noun,
                     struct kw_str name)
{
    f->noun = noun;
    f->count++;
    if (name.data != NULL && name.size <= NAME_BYTES_MAX && f->named_count < NAMES_MAX)
        f->names = kb_arena_printf(&c->task.arena, "%s%s%.*s", f->names,
                                   f->named_count++ > 0 ? ", " : "", name.size, name.data);
}

static bool may_name(const struct mirror_check *c, const char *topic)
{
    return c->caller.may_describe(c->caller.arg, KW_ACL_TOPIC, kw_str_of(topic));
}

void check_find(struct mirror_check *c, bool error, const char *kind, const char *text,
                const struct sync_topic *topic)
{
    struct check_finding *f = finding_of(c, error, kind, text);
    if (f == NULL || topic == NULL)
        return;
    bool is_named = f->named_count < TOPIC_NAMES_MAX && may_name(c, topic->name);
    add_name(c, f, "topic", kw_str_of(is_named ? topic->name : NULL));
}

void check_name(struct mirror_check *c, const char *kind, const char *text, const char *noun,
                struct kw_str name)
{
    struct check_finding *f = finding_of(c, false, kind, text);
    if (f != NULL)
        add_name(c, f, noun, name);
}

void check_skip(struct mirror_check *c, bool error, const char *kind, const char *text,
                const struct sync_topic *topic)
{
    struct check_topic *facts = &c->topics[topic - c->survey.topics];
    if (facts->skipped == NULL)
        facts->skipped = kb_arena_printf(&c->task.arena, "%s", text);
    check_find(c, error, kind, text, topic);
}

const char *check_version(const struct kw_api_versions_response *r)
{
    static const struct {
        int16_t key, version;
        const char *name;
    } releases[] = {
        {KW_API_LIST_OFFSETS, 11, "Kafka 4.2 or later"},
        {KW_API_FETCH, 18, "Kafka 4.1 or later"},
        {KW_API_METADATA, 13, "Kafka 4.0 or later"},
        {KW_API_FETCH, 17, "Kafka 3.9 or later"},
        {KW_API_FETCH, 16, "Kafka 3.7 or later"},
        {KW_API_FETCH, 15, "Kafka 3.5 or later"},
        {KW_API_FETCH, 13, "Kafka 3.1 or later"},
        {KW_API_OFFSET_FETCH, 8, "Kafka 3.0 or later"},
    };
    for (int32_t i = 0; i < r->supported_features_count; i++) {
        if (kw_str_is(r->supported_features[i].name, "kvorum.version"))
            return "Kvorum";
    }
    for (size_t i = 0; i < sizeof(releases) / sizeof(releases[0]); i++) {
        for (int32_t k = 0; k < r->api_keys_count; k++) {
            if (r->api_keys[k].api_key == releases[i].key &&
                r->api_keys[k].max_version >= releases[i].version)
                return releases[i].name;
        }
    }
    return "Kafka 2.8 or later";
}

/* ---- the response ---- */

/* The source's numbers may be anything. */
static int64_t add_capped(int64_t sum, uint64_t count, uint64_t times)
{
    int64_t more = 0;
    return ckd_mul(&more, count, times) || ckd_add(&sum, sum, more) ? INT64_MAX : sum;
}

static void describe_topic(struct mirror_check *c, size_t index,
                           Kvorum__MirrorCheckResponse__Topic *ret)
{
    const struct sync_topic *topic = &c->survey.topics[index];
    const struct check_topic *facts = &c->topics[index];
    kvorum__mirror_check_response__topic__init(ret);
    ret->name = kc_str(topic->name);
    ret->skipped = kc_str(facts->skipped);
    if (!topic->selected)
        return;
    KC_SET(ret, partitions, topic->partitions_count);
    KC_SET(ret, source_replication_factor, topic->replication_factor);
    KC_SET(ret, replication_factor, sync_replication_factor(c->task.node, topic));
    ret->has_compacted = ret->compacted = facts->compacted;
    ret->has_size_bytes = facts->sized_partitions == topic->partitions_count;
    ret->size_bytes = add_capped(0, facts->size_bytes, 1);
    ret->has_records = true;
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        const struct sync_partition *p = &topic->partitions[i];
        ret->has_records &= p->start >= 0 && p->end >= 0;
        if (ret->has_records && p->end > p->start)
            ret->records = add_capped(ret->records, (uint64_t)(p->end - p->start), 1);
    }
}

/* With a start, the size is an estimate from the share of the records. */
static void leave_out_history(const struct sync_topic *topic, Kvorum__MirrorCheckResponse__Topic *t)
{
    int64_t left_out = 0;
    if (!t->has_records || t->compacted || topic->role != SYNC_TOPIC_NEW)
        return;
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        const struct sync_partition *p = &topic->partitions[i];
        int64_t start = p->at_time < p->end ? p->at_time : p->end;
        if (p->has_at_time && start > p->start)
            left_out = add_capped(left_out, (uint64_t)(start - p->start), 1);
    }
    if (left_out == 0)
        return;
    t->size_bytes = t->size_bytes / t->records * (t->records - left_out);
    t->records -= left_out;
}

static void count_topic(struct mirror_check *c, const struct sync_topic *topic,
                        const Kvorum__MirrorCheckResponse__Topic *t)
{
    if (!t->has_records)
        check_find(c, false, "incomplete",
                   "the source does not report the offsets of every partition. Check that all its "
                   "brokers run, and that their advertised listeners can be reached from here",
                   topic);
    if (t->replication_factor < t->source_replication_factor)
        check_find(c, false, "replication",
                   "the copy gets fewer replicas than the source has, because this cluster has "
                   "fewer brokers",
                   topic);
    if (topic->role != SYNC_TOPIC_NEW)
        return;
    c->new_replicas += (uint64_t)t->partitions * (uint64_t)t->replication_factor;
    c->result.has_needed_bytes &= t->has_size_bytes;
    c->result.needed_bytes = add_capped(c->result.needed_bytes, (uint64_t)t->size_bytes,
                                        (uint64_t)t->replication_factor);
}

static void conclude_topics(struct mirror_check *c)
{
    Kvorum__MirrorCheckResponse *r = &c->result;
    size_t size_bytes = 0;
    r->has_needed_bytes = r->has_hidden_topics = true;
    for (size_t i = 0; i < c->survey.topics_count; i++) {
        Kvorum__MirrorCheckResponse__Topic *t = kb_arena_new(&c->task.arena,
                                                             Kvorum__MirrorCheckResponse__Topic);
        describe_topic(c, i, t);
        leave_out_history(&c->survey.topics[i], t);
        if (t->skipped == NULL)
            count_topic(c, &c->survey.topics[i], t);
        size_bytes += TOPIC_BYTES + strlen(t->name) + (t->skipped != NULL ? strlen(t->skipped) : 0);
        if (size_bytes <= TOPICS_BYTES_MAX && may_name(c, t->name))
            *NODE_PUSH(&c->task.arena, r->topics, r->n_topics) = t;
        else
            r->hidden_topics++;
    }
    if (node_registry_differs(c->task.node, &c->survey.schemas_id))
        check_find(c, false, "schemas",
                   "this cluster keeps its own " KC_REGISTRY_TOPIC ", so copied records that have "
                   "schema ids may be decoded with the wrong schema. Read them with the source's "
                   "registry, or mirror into a cluster without that topic",
                   NULL);
    if (c->survey.topics_count == 0)
        check_find(c, false, "no_topics",
                   "no topic of the source matches. The expression must match a whole name, and "
                   "the mirror sees only topics on which it has Describe",
                   NULL);
}

static void conclude_space(struct mirror_check *c)
{
    Kvorum__MirrorCheckResponse *r = &c->result;
    uint64_t needed = (uint64_t)r->needed_bytes; /* without has_needed_bytes, at least this */
    r->has_free_bytes = c->space.complete;
    r->free_bytes = add_capped(0, c->space.sum_bytes, 1);
    if (!r->has_free_bytes) {
        check_find(c, false, "incomplete", "not every broker here has reported its free space",
                   NULL);
        return;
    }
    bool waits = false;
    const char *figures = import_judge_space(
        &c->space, (struct import_need){needed, needed, c->new_replicas}, &c->task.scratch, &waits);
    if (figures != NULL)
        check_find(c, waits, "space",
                   kb_arena_printf(&c->task.scratch,
                                   "the copies need %s. Add space, or select fewer topics with "
                                   "--topics",
                                   figures),
                   NULL);
}

static void conclude_access(struct mirror_check *c)
{
    if (c->cluster_denied && check_copies_acls(c))
        check_find(c, true, "permission",
                   c->request->acls
                       ? "the source's ACLs cannot be read. Grant Describe on the cluster there"
                       : "the source's ACLs cannot be read. Grant Describe on the cluster there, "
                         "or add --no-acls",
                   NULL);
    if (c->cluster_denied)
        check_find(c, false, "permission",
                   "without Describe on the source's cluster, sizes, users and ACLs cannot be "
                   "checked, and the mirror sees only groups on which it has Describe",
                   NULL);
    if (c->denied_groups > 0)
        check_find(c, true, "permission",
                   kb_arena_printf(&c->task.scratch,
                                   "the offsets of %zu group%s cannot be read. Grant Describe on "
                                   "the groups at the source, or select others with --groups",
                                   c->denied_groups, c->denied_groups == 1 ? "" : "s"),
                   NULL);
    if (c->survey.groups_problem != NULL)
        check_find(c, false, "groups", c->survey.groups_problem, NULL);
    else if (c->survey.groups_regex != NULL && c->survey.groups_count == 0)
        check_find(c, false, "groups",
                   "no group of the source matches. The expression must match a whole name, and "
                   "the mirror sees only groups on which it has Describe",
                   NULL);
}

static char *finding_text(struct kb_arena *arena, const struct check_finding *f)
{
    const char *plural = f->count == 1 ? "" : "s";
    if (f->count == 0)
        return kc_str(f->text);
    if (f->named_count == 0)
        return kb_arena_printf(arena, "%zu %s%s: %s", f->count, f->noun, plural, f->text);
    if (f->named_count == f->count)
        return kb_arena_printf(arena, "%s%s %s: %s", f->noun, plural, f->names, f->text);
    return kb_arena_printf(arena, "%ss %s and %zu more: %s", f->noun, f->names,
                           f->count - f->named_count, f->text);
}

void check_conclude(struct mirror_check *c)
{
    Kvorum__MirrorCheckResponse *r = &c->result;
    struct kb_arena *arena = &c->task.arena;
    r->cluster_id = kc_str(mirror_source_cluster_id(c->survey.client.source));
    KC_SET(r, brokers, (uint32_t)c->survey.brokers_count);
    KC_SET(r, groups, (uint32_t)c->survey.groups_count);
    conclude_topics(c);
    conclude_space(c);
    conclude_access(c);
    for (size_t i = 0; i < c->findings_count; i++) {
        Kvorum__MirrorCheckResponse__Finding *f =
            kb_arena_new(arena, Kvorum__MirrorCheckResponse__Finding);
        kvorum__mirror_check_response__finding__init(f);
        f->has_error = f->error = c->findings[i].error;
        f->kind = kc_str(c->findings[i].kind);
        f->text = finding_text(arena, &c->findings[i]);
        *NODE_PUSH(arena, r->findings, r->n_findings) = f;
    }
}
