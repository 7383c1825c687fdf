/* The settings that can change in a mirror's life: its addresses, filters, start and deletions. */
#include <string.h>

#include "coordinator/metadata/mirror/mirror_admin_private.h"
#include "proto/base/regex.h"
#include "proto/cluster/field.h"

enum { CLOCK_SKEW_MS = 60000 };
enum { TOPICS, EXCLUDED_TOPICS, GROUPS, EXCLUDED_GROUPS, PATTERNS };

bool meta_mirror_text_is_plain(const char *text, bool ascii)
{
    for (const unsigned char *at = (const unsigned char *)text; *at != '\0'; at++) {
        if (*at < ' ' || *at == 0x7f || (ascii && *at > 0x7f))
            return false;
    }
    return strlen(text) <= META_MIRROR_TEXT_MAX;
}

/* ---- filters ---- */

static bool selects(struct kb_regex *const patterns[PATTERNS], const char *topic)
{
    const struct kb_regex *in = patterns[TOPICS];
    const struct kb_regex *out = patterns[EXCLUDED_TOPICS];
    return (in == NULL || kb_regex_match(in, topic, strlen(topic), NULL) == 1) &&
           (out == NULL || kb_regex_match(out, topic, strlen(topic), NULL) != 1);
}

/* A copy outside the selection would get records, but no configs, partitions or group offsets. */
static struct meta_verdict narrow(struct meta_mirror_command *k,
                                  struct kb_regex *const patterns[PATTERNS])
{
    const struct meta_image *image = k->c->image;
    const struct meta_mirror_absent *absent = NULL;
    for (size_t i = 0; i < image->topics_count; i++) {
        const struct meta_topic *t = image->topics[i];
        if (meta_mirror_owns(k->mirror, t) && meta_topic_is_copying(t) &&
            !selects(patterns, t->name))
            return meta_refuse(k->arena, KW_POLICY_VIOLATION,
                               "The new filters leave out topic %s, which is being copied. First "
                               "promote, fail over or delete its copy.",
                               t->name);
    }
    for (size_t i = 0, count = meta_mirror_absent(k->mirror, &absent); i < count; i++) {
        if (!selects(patterns, absent[i].name) &&
            meta_records_bytes(&k->result->records) < META_PLAN_BYTES_MAX)
            meta_mirror_forget(k, absent[i].name);
    }
    return meta_fine();
}

static struct meta_verdict check_filters(struct meta_mirror_command *k, const struct meta_mirror *m)
{
    const char *texts[PATTERNS] = {m->topics, m->exclude_topics, m->groups, m->exclude_groups};
    struct kb_regex *patterns[PATTERNS] = {0};
    struct meta_verdict v = meta_fine();
    for (size_t i = 0; i < PATTERNS && v.error == KW_NONE; i++) {
        struct kb_regex_error error = {"it is too long, or has control characters"};
        if (texts[i] != NULL && texts[i][0] != '\0' &&
            (!meta_mirror_text_is_plain(texts[i], false) ||
             kb_regex_compile(texts[i], strlen(texts[i]), &patterns[i], &error) < 0))
            v = meta_refuse(k->arena, KW_INVALID_REQUEST, "A regular expression is invalid: %s.",
                            error.text);
    }
    if (v.error == KW_NONE && m->id != 0)
        v = narrow(k, patterns);
    for (size_t i = 0; i < PATTERNS; i++)
        (void)kb_regex_free(patterns[i]);
    return v;
}

void meta_mirror_forget(struct meta_mirror_command *k, char *topic)
{
    Kc__MirrorAbsentRecord r = KC__MIRROR_ABSENT_RECORD__INIT;
    KC_SET(&r, forgotten, true);
    KC_SET(&r, mirror_id, k->mirror->id);
    r.topic = topic;
    meta_records_add(&k->result->records, META_RECORD(MIRROR_ABSENT, .mirror_absent = &r));
}

/* ---- an operator's settings ---- */

static bool same_text(const char *a, const char *b)
{
    return a != NULL && b != NULL ? strcmp(a, b) == 0 : a == b;
}

bool meta_mirror_same_options(const struct meta_mirror *a, const struct meta_mirror *b)
{
    return same_text(a->exclude_topics, b->exclude_topics) &&
           same_text(a->exclude_groups, b->exclude_groups) &&
           a->follows_deletions == b->follows_deletions;
}

struct meta_verdict meta_mirror_take_options(struct meta_mirror_command *k,
                                             const Kvorum__MirrorSettings *s, struct meta_mirror *m)
{
    if (s->start_ms < -1 || s->start_ms - CLOCK_SKEW_MS > k->wall_ms)
        return meta_refuse(k->arena, KW_INVALID_REQUEST,
                           "The start must be between 1970 and now. A time without a zone is UTC.");
    if (s->exclude_topics != NULL)
        m->exclude_topics = s->exclude_topics[0] != '\0' ? s->exclude_topics : NULL;
    if (s->exclude_groups != NULL)
        m->exclude_groups = s->exclude_groups[0] != '\0' ? s->exclude_groups : NULL;
    if (s->has_start_ms)
        m->start_ms = s->start_ms == -1 ? k->wall_ms : s->start_ms;
    if (s->has_follows_deletions)
        m->follows_deletions = s->follows_deletions;
    return check_filters(k, m);
}

struct meta_verdict meta_mirror_take_changes(struct meta_mirror_command *k,
                                             const Kvorum__MirrorSettings *s, struct meta_mirror *m)
{
    if (s->source != NULL && (s->source[0] == '\0' || !meta_mirror_text_is_plain(s->source, true)))
        return meta_refuse(k->arena, KW_INVALID_REQUEST,
                           "The source must be a list of HOST:PORT of at most %d bytes.",
                           META_MIRROR_TEXT_MAX);
    if (s->source_cluster_id != NULL && !same_text(s->source_cluster_id, m->source_cluster_id))
        return meta_refuse(k->arena, KW_INCONSISTENT_CLUSTER_ID,
                           "Mirror %s copies the cluster %s, and cannot change to another.",
                           m->name, m->source_cluster_id);
    if (s->source != NULL && !same_text(s->source, m->source)) {
        m->source = s->source;
        m->source_brokers = NULL; /* the known brokers may belong to another listener */
    }
    if (s->acls) {
        m->acls = true;
        m->narrow_acls = !s->wide_acls;
    }
    m->topics = s->topics != NULL ? s->topics : m->topics;
    m->groups = s->groups != NULL ? s->groups : m->groups;
    return meta_mirror_take_options(k, s, m);
}

/* ---- the polling broker's ---- */

struct meta_verdict meta_mirror_take_findings(struct meta_mirror_command *k,
                                              const Kvorum__MirrorUpdate *update)
{
    struct meta_mirror next = *k->mirror;
    if (update->source_brokers != NULL && !meta_mirror_text_is_plain(update->source_brokers, true))
        return meta_refuse(k->arena, KW_INVALID_REQUEST, "The source's addresses are invalid.");
    if (update->source_brokers != NULL)
        next.source_brokers = update->source_brokers;
    if (update->started)
        next.start_ms = 0;
    Kc__MirrorRecord r = meta_mirror_record(&next);
    r.has_changed_index = 1; /* so that a poll or a promotion continues */
    r.changed_index = next.changed_index;
    meta_records_add(&k->result->records, META_RECORD(MIRROR, .mirror = &r));
    return meta_fine();
}
