/* The progress of a restore, from the image. */
#include "broker/features/restore/request.h"
#include "proto/cluster/unpack.h"

enum { PROBLEMS_MAX = 100 };

/* m is NULL if it concerns the whole restore. */
static void add_problem(Kvorum__RestoreStatus *to, struct kb_arena *arena,
                        const struct meta_partition *m, struct meta_restore_problem problem)
{
    if (problem.text == NULL || to->n_problems == PROBLEMS_MAX)
        return;
    Kvorum__RestoreStatus__Problem *p = kb_arena_new(arena, Kvorum__RestoreStatus__Problem);
    if (p == NULL)
        return;
    kvorum__restore_status__problem__init(p);
    p->topic = m != NULL ? m->topic->name : NULL;
    p->has_partition = m != NULL;
    p->partition = m != NULL ? m->index : 0;
    p->text = problem.text;
    KC_SET(p, lasting, problem.lasting);
    to->problems[to->n_problems++] = p;
}

static struct meta_restore_problem problem_of(const struct meta_image *image,
                                              const struct meta_partition *m)
{
    const struct meta_restore_partition *state = meta_restore_partition(image, m);
    if (m->leader < 0)
        return (struct meta_restore_problem){kc_str("It has no leader. Check kvorum health.")};
    return state != NULL ? state->problem : (struct meta_restore_problem){0};
}

static void add_problems(Kvorum__RestoreStatus *to, const struct meta_image *image,
                         struct kb_arena *arena, bool lasting)
{
    const struct meta_restore *r = meta_restore_last(image);
    for (size_t i = 0; i < r->topics_count; i++) {
        const struct meta_topic *t = meta_image_topic_by_id(image, &r->topics[i].id);
        for (size_t k = 0; t != NULL && meta_topic_is_read_only(t) && k < t->partitions_count;
             k++) {
            struct meta_restore_problem problem = problem_of(image, t->partitions[k]);
            if (problem.lasting == lasting)
                add_problem(to, arena, t->partitions[k], problem);
        }
    }
}

Kvorum__RestoreStatus *node_restore_status(const struct meta_image *image, struct kb_arena *arena)
{
    const struct meta_restore *r = meta_restore_last(image);
    Kvorum__RestoreStatus *s = kb_arena_new(arena, Kvorum__RestoreStatus);
    Kvorum__RestoreOptions *options = kb_arena_new(arena, Kvorum__RestoreOptions);
    Kvorum__RestoreStatus__Problem **problems = kb_arena_calloc(arena, PROBLEMS_MAX,
                                                                sizeof(void *));
    if (r == NULL || arena->failed)
        return NULL;
    struct meta_restore_totals totals = meta_restore_totals(image, r);
    kvorum__restore_status__init(s);
    meta_restore_options_fill(&r->options, options);
    KC_SET(s, id, r->id);
    s->options = options;
    s->phase = kc_str(meta_restore_phase_name(r->phase));
    KC_SET(s, running, r->phase < META_RESTORE_DONE);
    KC_SET(s, started_ms, r->started_ms);
    s->has_ended_ms = !s->running;
    s->ended_ms = r->ended_ms;
    KC_SET(s, topics, totals.topics);
    KC_SET(s, writable_topics, totals.writable_topics);
    KC_SET(s, partitions, totals.partitions);
    KC_SET(s, complete_partitions, totals.complete_partitions);
    KC_SET(s, total_bytes, totals.size_bytes);
    KC_SET(s, done_bytes, totals.done_bytes);
    s->omissions = (char **)(uintptr_t)r->omissions;
    s->n_omissions = r->omissions_kept;
    KC_SET(s, omissions_count, r->omissions_count);
    s->problems = problems;
    add_problem(s, arena, NULL, r->problem);
    add_problems(s, image, arena, true);
    add_problems(s, image, arena, false);
    return arena->failed ? NULL : s;
}
