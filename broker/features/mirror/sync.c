/* Which broker polls, when, and the order of a poll's parts. */
#include <stdarg.h>
#include <stdio.h>

#include "broker/features/mirror/sync_private.h"
#include "broker/node/quorum/quorum.h"
#include "proto/base/quote.h"

enum { SOON_MS = 500 };

struct node_mirror_sync *sync_state(struct node *n)
{
    if (n->mirror_sync == NULL)
        n->mirror_sync = kb_new(struct node_mirror_sync);
    return n->mirror_sync;
}

/* ---- reports ---- */

void sync_note(struct mirror_notes *notes, struct kw_str name, const char *reason, bool used_here)
{
    notes->total++;
    if (notes->count == MIRROR_NOTES_MAX || notes->size_bytes > MIRROR_NOTES_BYTES_MAX)
        return;
    if (name.data != NULL)
        name.data = kb_strndup(name.data, (size_t)name.size);
    notes->size_bytes += (size_t)name.size + strlen(reason);
    kb_array_reserve(notes->items, notes->count, notes->capacity);
    notes->items[notes->count++] = (struct mirror_note){name, kb_strdup(reason), used_here};
}

void sync_notes_release(struct mirror_notes *notes)
{
    for (size_t i = 0; i < notes->count; i++) {
        (void)kb_free(kc_str(notes->items[i].name.data));
        (void)kb_free(notes->items[i].reason);
    }
    (void)kb_free(notes->items);
    *notes = (struct mirror_notes){0};
}

void sync_map_release(struct kb_map *map)
{
    size_t cursor = 0;
    for (void *value = NULL; (value = kb_map_next(map, &cursor, NULL)) != NULL;)
        (void)kb_free(value);
    kb_map_release(map);
    *map = (struct kb_map){0};
}

static void notes_move(struct mirror_notes *to, struct mirror_notes *from)
{
    sync_notes_release(to);
    *to = *from;
    *from = (struct mirror_notes){0};
}

static void report_release(struct mirror_sync_report *r)
{
    sync_notes_release(&r->skipped_topics);
    sync_notes_release(&r->skipped_groups);
    sync_notes_release(&r->repeating_groups);
    sync_notes_release(&r->waiting);
    sync_notes_release(&r->waiting_groups);
    sync_promoted_release(&r->promoted);
    sync_access_clear(&r->access);
    sync_map_release(&r->sizes);
    r->error = kb_free(r->error);
    r->address_error = kb_free(r->address_error);
}

void sync_wait_for(struct sync_poll *p, const char *topic, const char *format, ...)
{
    char reason[2 * MIRROR_ERROR_BYTES];
    va_list args;
    if (!p->promoting)
        return;
    va_start(args, format);
    (void)vsnprintf(reason, sizeof(reason), format, args);
    va_end(args);
    sync_note(&p->report.waiting, kw_str_of(topic), reason, false);
}

void sync_wait_unless_forced(struct sync_poll *p, const char *topic, const char *reason,
                             bool lasting)
{
    if (!p->promoting || sync_mirror(p)->forced)
        return;
    sync_wait_for(p, topic, "%s", reason);
    p->report.needs_force |= lasting;
}

static void report_error(struct sync_poll *p)
{
    struct mirror_sync_report *r = &p->poller->report;
    const char *name = sync_mirror(p)->name;
    bool failed = p->task.error != NULL;
    if (failed && r->error == NULL)
        kb_log_warn("mirror", "event=mirror_poll_failed mirror=%s why=%s", name,
                    KB_QUOTE(p->task.error));
    else if (!failed && r->error != NULL)
        kb_log_info("mirror", "event=mirror_poll_recovered mirror=%s", name);
    (void)kb_free(r->error);
    r->error = failed ? kb_strdup(p->task.error) : NULL;
}

/* ---- updates ---- */

void sync_send_update(struct sync_poll *p, node_mirror_update_fn *fn)
{
    KC_SET(&p->update, mirror_id, p->poller->mirror_id);
    KC_SET(&p->update, changed_index, p->poller->changed_index);
    (void)node_mirror_update_send(&p->task, &p->update, fn, p);
}

/* ---- a poll ---- */

const struct meta_mirror *sync_mirror(const struct sync_poll *p)
{
    const struct meta_mirror *m = meta_mirror_by_id(p->task.node->image, p->poller->mirror_id);
    KB_ASSERT(m != NULL);
    return m;
}

static void begin_poll(struct node_task *t);

static void poll_release(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    sync_survey_release(&p->survey);
    report_release(&p->report);
}

static void finish(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    struct sync_poller *poller = p->poller;
    uint64_t delay_ms = t->node->config.mirror_sync_interval_ms;
    uint64_t now_ms = node_now(t->node);
    poller->promotion.copied = p->last_copy && p->report.waiting.total == 0;
    poller->promotion.coordinators_hash = p->survey.coordinators_hash;
    if (poller->promotion.copied) {
        sync_wait_for(p, NULL, "a final check of the source");
        delay_ms = 0;
    } else if ((p->promoting || p->again_soon) && delay_ms > SOON_MS) {
        delay_ms = SOON_MS;
    }
    if (p->handover_due_ms != 0 && p->handover_due_ms < now_ms + delay_ms)
        delay_ms = p->handover_due_ms > now_ms ? p->handover_due_ms - now_ms : 0;
    notes_move(&poller->report.waiting, &p->report.waiting);
    poller->report.needs_force = p->report.needs_force;
    (void)node_task_free(p);
    node_task_after(&poller->task, delay_ms, begin_poll);
}

static void fail(struct node_task *t)
{
    sync_wait_for(sync_poll_of(t), NULL, "%s", t->error);
    report_error(sync_poll_of(t));
    finish(t);
}

static void on_exceeded(struct node_task *t, enum node_task_limit limit)
{
    sync_note_limit(t, limit);
    fail(t);
}

static void after_groups(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    struct mirror_sync_report *r = &p->poller->report;
    notes_move(&r->skipped_groups, &p->report.skipped_groups);
    notes_move(&r->repeating_groups, &p->report.repeating_groups);
    notes_move(&r->waiting_groups, &p->report.waiting_groups);
    sync_promoted_release(&r->promoted);
    r->promoted = p->report.promoted;
    p->report.promoted = (struct mirror_promoted_report){0};
    r->copied_groups = p->report.copied_groups;
    r->active_groups = p->report.active_groups;
    p->poller->copy_due_ms = p->again_soon
                                 ? 0
                                 : node_now(t->node) + t->node->config.mirror_sync_interval_ms;
    if (p->handover_due_ms != 0 && p->handover_due_ms < p->poller->copy_due_ms)
        p->poller->copy_due_ms = p->handover_due_ms;
    report_error(p);
    finish(t);
}

static void after_acls(struct node_task *t)
{
    sync_poll_of(t)->then = after_groups;
    sync_copy_groups(sync_poll_of(t));
}

static void after_topics(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    notes_move(&p->poller->report.skipped_topics, &p->report.skipped_topics);
    if (p->poller->report.reached_ms == 0)
        p->poller->report.reached_ms = node_now(t->node);
    p->then = after_acls;
    sync_copy_acls(p);
}

static void after_positions(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    enum sync_verdict verdict = p->promoting ? sync_judge_promotion(p) : SYNC_WAIT;
    p->last_copy = verdict == SYNC_COPY_ONCE_MORE;
    if (verdict == SYNC_SEAL) {
        sync_request_seal(p);
        node_task_then(t, finish);
    } else if (p->promoting && !p->last_copy && node_now(t->node) < p->poller->copy_due_ms) {
        finish(t);
    } else {
        p->then = after_topics;
        sync_copy_topics(p);
    }
}

static bool is_promoting(const struct meta_image *image, const struct meta_mirror *m)
{
    for (size_t i = 0; i < meta_image_topics_count(image); i++) {
        const struct meta_mirrored *copy = meta_image_topic_at(image, i)->mirrored;
        if (copy != NULL && copy->mirror_id == m->id && copy->state == META_MIRRORED_PROMOTING)
            return true;
    }
    return m->phase == META_MIRROR_PROMOTING;
}

static void after_listing(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    if (!p->survey.listed) {
        fail(t);
        return;
    }
    /* The first poll counts only in after_topics: until then, no topics would mean "caught up". */
    if (p->poller->report.reached_ms != 0)
        p->poller->report.reached_ms = node_now(t->node);
    p->applied_index = node_quorum_applied(t->node);
    p->promoting = is_promoting(t->node->image, sync_mirror(p));
    p->hands_over = sync_is_handing_over(sync_mirror(p));
    sync_classify(&p->survey, t->node->image, sync_mirror(p));
    p->then = after_positions;
    sync_read_positions(p);
}

static void begin_poll(struct node_task *t)
{
    struct sync_poller *poller = (struct sync_poller *)t;
    struct node *n = poller->task.node;
    if (n->state != NODE_RUNNING) {
        node_task_after(&poller->task, SOON_MS, begin_poll);
        return;
    }
    struct sync_poll *p = kb_new(struct sync_poll);
    p->poller = poller;
    p->survey.client.source = poller->source;
    node_task_start(&p->task, t, poll_release);
    p->task.exceeded = on_exceeded;
    const struct meta_mirror *m = sync_mirror(p);
    p->promoting = is_promoting(n->image, m);
    if (sync_select(&p->task, &p->survey, m))
        sync_list_topics(&p->task, &p->survey, NULL, false);
    node_task_then(&p->task, after_listing);
}

/* ---- pollers ---- */

static struct sync_poller *find_poller(const struct node *n, uint64_t mirror_id)
{
    struct sync_poller *p = n->mirror_sync != NULL ? LIST_FIRST(&n->mirror_sync->pollers) : NULL;
    while (p != NULL && p->mirror_id != mirror_id)
        p = LIST_NEXT(p, entries);
    return p;
}

const struct mirror_sync_report *node_mirror_sync_report(const struct node *n, uint64_t mirror_id)
{
    const struct sync_poller *poller = find_poller(n, mirror_id);
    return poller != NULL ? &poller->report : NULL;
}

static struct sync_poller *poller_new(struct node *n, const struct meta_mirror *m)
{
    struct sync_poller *poller = kb_new(struct sync_poller);
    node_task_init(&poller->task, n);
    poller->mirror_id = m->id;
    poller->source = mirror_source_of(n, m);
    LIST_INSERT_HEAD(&sync_state(n)->pollers, poller, entries);
    return poller;
}

static void poller_free(struct sync_poller *poller)
{
    LIST_REMOVE(poller, entries);
    sync_checkpoint_forget(poller);
    node_task_release(&poller->task);
    (void)mirror_source_free(poller->source);
    kb_map_release(&poller->seen);
    sync_map_release(&poller->still_groups);
    sync_promotion_release(&poller->promotion);
    report_release(&poller->report);
    (void)kb_free(poller);
}

/* A poll that began before an operator's command must not act on what it has seen. */
static void poller_restart(struct sync_poller *poller, const struct meta_mirror *m)
{
    poller->changed_index = m->changed_index;
    poller->phase = m->phase;
    node_task_cancel(&poller->task);
    poller->probe_due_ms = 0;
    poller->report.address_error = kb_free(poller->report.address_error);
    sync_checkpoint_forget(poller);
    poller->copy_due_ms = 0;
    sync_promotion_release(&poller->promotion);
    sync_notes_release(&poller->report.waiting);
    sync_notes_release(&poller->report.waiting_groups);
    if (m->phase == META_MIRROR_ENDED) /* no later poll would keep the report current */
        sync_promoted_release(&poller->report.promoted);
    if (m->phase == META_MIRROR_ENDED)
        sync_access_clear(&poller->report.access);
    poller->report.needs_force = false;
    if (m->paused && is_promoting(poller->task.node->image, m))
        sync_note(&poller->report.waiting, kw_str_null(), "the mirror is paused", false);
    if (!m->paused && m->phase != META_MIRROR_ENDED)
        node_task_after(&poller->task, 0, begin_poll);
    else
        poller->report.error = kb_free(poller->report.error);
}

void node_mirror_sync_applied(struct node *n, const struct meta_delta *delta)
{
    if ((n->mirror_sync == NULL && meta_mirrors_count(n->image) == 0) ||
        (!delta->all && !delta->mirrors && delta->brokers_count == 0))
        return;
    /* Until this incarnation is registered, the image is that of an earlier one. */
    bool polls = n->broker_epoch != 0 && meta_mirror_poller(n->image) == n->config.node_id;
    struct sync_poller *next = NULL;
    for (struct sync_poller *p = LIST_FIRST(&sync_state(n)->pollers); p != NULL; p = next) {
        next = LIST_NEXT(p, entries);
        if (!polls || meta_mirror_by_id(n->image, p->mirror_id) == NULL)
            poller_free(p);
    }
    for (size_t i = 0; polls && i < meta_mirrors_count(n->image); i++) {
        const struct meta_mirror *m = meta_mirror_at(n->image, i);
        struct sync_poller *p = find_poller(n, m->id);
        if (p == NULL || p->changed_index != m->changed_index || p->phase != m->phase)
            poller_restart(p != NULL ? p : poller_new(n, m), m);
    }
}

void node_mirror_sync_free(struct node *n)
{
    struct node_mirror_sync *state = n->mirror_sync;
    struct sync_poller *next = NULL;
    if (state == NULL)
        return;
    KB_ASSERT(state->checks_count == 0);
    for (struct sync_poller *p = LIST_FIRST(&state->pollers); p != NULL; p = next) {
        next = LIST_NEXT(p, entries);
        poller_free(p);
    }
    verify_free_all(n);
    n->mirror_sync = kb_free(state);
}
