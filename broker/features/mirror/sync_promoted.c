/* Finds out whether the source has received records or commits for a topic since its promotion
 * (rule 14.15). */
#include <inttypes.h>
#include <stdlib.h>

#include "broker/features/mirror/sync_private.h"
#include "proto/base/mutant.h"

#define RETIRED "the source has deleted it"

void sync_promoted_release(struct mirror_promoted_report *r)
{
    sync_notes_release(&r->late);
    sync_notes_release(&r->unchecked);
    sync_notes_release(&r->retired);
}

/* ---- topics that the source does not list ---- */

struct unlisted {
    struct kw_metadata_request request;
    struct mirror_promoted_report *report;
};

static int name_order(const void *a, const void *b)
{
    return kw_str_compare(((const struct kw_metadata_response_topic *)a)->name,
                          ((const struct kw_metadata_response_topic *)b)->name);
}

/* Distinguishes deleted topics from hidden ones: when it is asked for a topic by name, a broker
 * that hides the topic responds with TOPIC_AUTHORIZATION_FAILED. */
static void on_unlisted(struct node_task *t, void *arg, struct mirror_response *response)
{
    const struct unlisted *u = arg;
    const struct kw_metadata_response *r = response->message;
    size_t count = r != NULL && r->topics_count > 0 ? (size_t)r->topics_count : 0;
    if (count > 0)
        qsort(r->topics, count, sizeof(r->topics[0]), name_order);
    for (int32_t i = 0; i < u->request.topics_count; i++) {
        const struct kw_metadata_response_topic key = {.name = u->request.topics[i].name};
        const struct kw_metadata_response_topic *got =
            count > 0 ? bsearch(&key, r->topics, count, sizeof(key), name_order) : NULL;
        int error = got != NULL ? got->error_code : KW_NONE;
        if (error == KW_UNKNOWN_TOPIC_OR_PARTITION)
            sync_note(&u->report->retired, key.name, RETIRED, false);
        else
            sync_note(&u->report->unchecked, key.name,
                      error == KW_TOPIC_AUTHORIZATION_FAILED
                          ? "the source no longer lets the mirror describe it"
                          : "the source does not list it",
                      false);
    }
}

void sync_ask_for_promoted(struct node_task *t, const struct sync_survey *s,
                           const struct meta_mirror *m, const struct kb_regex *narrowed,
                           struct mirror_promoted_report *ret)
{
    struct unlisted *u = kb_arena_new(&t->arena, struct unlisted);
    u->report = ret;
    for (size_t i = 0; i < meta_image_topics_count(t->node->image); i++) {
        const struct meta_topic *copy = meta_image_topic_at(t->node->image, i);
        struct kw_str name = kw_str_of(copy->name);
        if (meta_mirror_has_promoted(m, copy) && sync_find_topic(s, name) == NULL &&
            sync_selects_topic(s, name) && sync_matches(narrowed, name))
            NODE_PUSH(&t->arena, u->request.topics, u->request.topics_count)->name =
                kw_str_of(kb_arena_printf(&t->arena, "%s", copy->name));
    }
    if (u->request.topics_count > 0)
        sync_ask_source(
            t, &s->client,
            (struct sync_request){SYNC_ANY_BROKER, KW_API_METADATA, 10, 12, &u->request},
            on_unlisted, u);
}

/* ---- the others ---- */

/* The end offset of the records that were copied to this partition. -1 if it was sealed below
 * kvorum.version 9, which recorded no end. */
static int64_t copied_end(const struct meta_mirrored *copy, int32_t index)
{
    if ((size_t)index >= copy->partitions_count)
        return 0; /* the source has added the partition since the promotion */
    const struct meta_mirrored_partition *p = &copy->partitions[index];
    return p->copied_end == 0 && p->source_end > 0 ? -1 : p->copied_end;
}

static void judge_topic(struct node_task *t, const struct sync_topic *topic,
                        const struct meta_mirrored *copy, struct mirror_promoted_report *ret)
{
    const struct kw_str name = kw_str_of(topic->name);
    const char *unknown = topic->problem;
    uint64_t records = 0;
    if (unknown == NULL && !kb_uuid_equal(&topic->id, &copy->source_topic_id)) {
        sync_note(&ret->retired, name, RETIRED ", and has a new topic of that name", false);
        return;
    }
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        int64_t end = copied_end(copy, i);
        if (end < 0)
            unknown = "it was promoted before kvorum.version 9, so its ends are not recorded";
        else if (topic->partitions[i].end < 0)
            unknown = "the source does not report its ends";
        else if (topic->partitions[i].end > end && !KB_MUTANT("mirror-overlooks-late-records"))
            records += (uint64_t)(topic->partitions[i].end - end);
    }
    bool commits = copy->commits.known && sync_commits_are_later(topic->commits, copy->commits);
    if (records > 0)
        sync_note(
            &ret->late, name,
            kb_arena_printf(&t->arena, "the source got %" PRIu64 " record%s%s after the promotion",
                            records, records == 1 ? "" : "s", commits ? " and group offsets" : ""),
            false);
    else if (commits)
        sync_note(&ret->late, name, "groups have committed on the source after the promotion",
                  false);
    else if (unknown != NULL)
        sync_note(&ret->unchecked, name, unknown, false);
}

void sync_judge_promoted(struct node_task *t, const struct sync_survey *s,
                         const struct meta_mirror *m, struct mirror_promoted_report *ret)
{
    bool any = false;
    for (size_t i = 0; i < s->topics_count; i++) {
        const struct meta_topic *copy = meta_image_topic(t->node->image, s->topics[i].name);
        if (!s->topics[i].promoted || !meta_mirror_has_promoted(m, copy))
            continue;
        judge_topic(t, &s->topics[i], copy->mirrored, ret);
        any = true;
    }
    if (any && (s->groups_problem != NULL || s->lacks_commits))
        sync_note(&ret->unchecked, kw_str_null(),
                  "the source does not report the offsets of all groups", false);
}
