/* Sessions: who is dead, by evidence of our own control links alone (rules 7.1-7.5). */
#include <stdlib.h>
#include <string.h>

#include "coordinator/metadata/controller_private.h"
#include "coordinator/metadata/survey.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"

static size_t session_lower_bound(const struct meta_controller *c, int32_t broker_id)
{
    size_t at = 0;
    while (at < c->sessions_count && c->sessions[at]->broker_id < broker_id)
        at++;
    return at;
}

struct meta_session *meta_session_find(const struct meta_controller *c, int32_t broker_id)
{
    size_t at = session_lower_bound(c, broker_id);
    return at < c->sessions_count && c->sessions[at]->broker_id == broker_id ? c->sessions[at]
                                                                             : NULL;
}

struct meta_session *meta_session_get(struct meta_controller *c, int32_t broker_id)
{
    struct meta_session *s = meta_session_find(c, broker_id);
    if (s != NULL)
        return s;
    s = kb_new(struct meta_session);
    s->broker_id = broker_id;
    s->grace_ms = c->config.link_grace_ms;
    s->returned_ms = s->registered_ms = s->beat_ms = c->elected_ms;
    size_t at = session_lower_bound(c, broker_id);
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
    meta_array_insert(c->sessions, at, c->sessions_count, c->sessions_capacity);
    c->sessions[at] = s;
    return s;
}

void meta_sessions_free(struct meta_controller *c)
{
    for (size_t i = 0; i < c->sessions_count; i++) {
        free(c->sessions[i]->reports);
        free(c->sessions[i]->dead_links);
        free(c->sessions[i]->disks);
        free(c->sessions[i]);
    }
    free(c->sessions);
}

/* ---- judging ------------------------------------------------------------------------------------
 */

static uint64_t earlier(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* Last sign of life of the incarnation the session speaks of. */
static uint64_t last_sign(const struct meta_session *s)
{
    bool open_later = s->link == META_LINK_UP && s->link_since_ms > s->heard_ms;
    return open_later || s->heard_ms == 0 ? s->link_since_ms : s->heard_ms;
}

/* Rule 7.4: before the election, this node may have been the one that was cut off. Only the time
 * that replacing a silent controller takes is charged to the broker. */
static uint64_t session_end(const struct meta_controller *c, const struct meta_session *s)
{
    uint64_t end_ms = last_sign(s) + c->config.session_timeout_ms;
    uint64_t earliest_ms = c->elected_ms + c->config.session_timeout_ms - c->config.silence_ms;
    return end_ms > earliest_ms || KB_MUTANT("outage-counts-for-sessions") ? end_ms : earliest_ms;
}

/* Rule 7.2. A new controller may have lost that link by its own fault (7.4). */
static uint64_t hello_due_at(const struct meta_controller *c, const struct meta_session *s)
{
    uint64_t due_ms = s->link_since_ms + c->config.silence_ms;
    return due_ms > c->scan_until_ms ? due_ms : c->scan_until_ms;
}

uint64_t meta_session_dead_at(const struct meta_controller *c, const struct meta_broker *b)
{
    const struct meta_session *s = meta_session_find(c, b->id);
    if (s == NULL)
        return c->scanning ? c->scan_until_ms : 0;
    if (s->stopped_epoch == b->epoch)
        return 0;
    if (s->link == META_LINK_DEAD)
        return s->link_since_ms;
    if (s->incarnation != b->incarnation) {
        /* An open link to another incarnation: this one is gone. Else the evidence is too old. */
        if (s->link == META_LINK_UP)
            return s->link_since_ms;
        return c->scanning ? c->scan_until_ms : 0;
    }
    if (b->id == c->config.node_id)
        return META_NEVER;
    uint64_t silent = session_end(c, s);
    if (c->scanning && silent < c->scan_until_ms)
        silent = c->scan_until_ms;
    switch (s->link) {
    case META_LINK_UP:
    case META_LINK_SILENT:
        return silent;
    case META_LINK_ACCEPTING: /* a proxy accepts connections for a dead process too */
        return earlier(silent, hello_due_at(c, s));
    case META_LINK_CLOSED:
        return earlier(silent, s->link_since_ms + s->grace_ms);
    case META_LINK_DEAD:
    case META_LINK_NONE:
        break;
    }
    return c->scanning ? c->scan_until_ms : 0;
}

bool meta_session_lives(const struct meta_controller *c, const struct meta_broker *b,
                        uint64_t now_ms)
{
    const struct meta_session *s = meta_session_find(c, b->id);
    if (s == NULL || s->incarnation != b->incarnation)
        return false;
    if (b->id == c->config.node_id)
        return true;
    return s->link == META_LINK_UP && now_ms < last_sign(s) + c->config.silence_ms;
}

bool meta_session_decided(const struct meta_controller *c, const struct meta_broker *b,
                          uint64_t now_ms)
{
    return meta_session_lives(c, b, now_ms) || meta_session_dead_at(c, b) <= now_ms;
}

uint64_t meta_controller_last_death(const struct meta_controller *c, uint64_t now_ms)
{
    uint64_t last_ms = 0;
    for (size_t i = 0; i < c->image->brokers_count; i++) {
        const struct meta_broker *b = c->image->brokers[i];
        uint64_t at_ms = b->fenced ? 0 : meta_session_dead_at(c, b);
        if (at_ms <= now_ms && at_ms > last_ms)
            last_ms = at_ms;
    }
    return last_ms;
}

/* If a link loses only large packets, pings still arrive, but registrations and heartbeats do not.
 * The broker then cannot report its dead links. */
static uint64_t silent_at(const struct meta_controller *c, const struct meta_session *s)
{
    if (s->broker_id == c->config.node_id)
        return META_NEVER;
    return earlier(last_sign(s) + c->config.silence_ms,
                   s->beat_ms + c->config.dead_link_ms * UINT64_C(2));
}

void meta_sessions_note_silence(struct meta_controller *c, uint64_t now_ms)
{
    for (size_t i = 0; i < c->sessions_count; i++) {
        struct meta_session *s = c->sessions[i];
        if (!s->silent && now_ms >= silent_at(c, s))
            s->silent = c->recheck_links = true;
    }
}

bool meta_session_is_heard(const struct meta_controller *c, const struct meta_session *s,
                           uint64_t now_ms)
{
    return s->broker_id == c->config.node_id || now_ms <= s->heard_ms + c->config.silence_ms / 2;
}

static void hear(struct meta_controller *c, struct meta_session *s, uint64_t now_ms)
{
    if (!meta_session_is_heard(c, s, now_ms))
        s->returned_ms = now_ms;
    s->heard_ms = now_ms;
    if (s->silent && now_ms < silent_at(c, s)) {
        s->silent = false;
        c->unbalanced = true;
    }
}

bool meta_session_stalled(const struct meta_controller *c, int32_t broker_id)
{
    const struct meta_session *s = meta_session_find(c, broker_id);
    return s != NULL && s->stalled;
}

/* ---- links --------------------------------------------------------------------------------------
 */

void meta_controller_link(struct meta_controller *c, uint64_t now_ms, int32_t broker_id,
                          enum meta_link link, uint64_t incarnation)
{
    struct meta_session *s = meta_session_get(c, broker_id);
    const struct meta_broker *b = meta_image_broker(c->image, broker_id);
    if (link == META_LINK_UP) {
        /* Rule 1.3: a second process with this id proves nothing while the first one lives. */
        if (b != NULL && incarnation != b->incarnation && meta_session_lives(c, b, now_ms))
            return;
        if (s->incarnation != incarnation || s->link != META_LINK_UP)
            s->link_since_ms = now_ms;
        if (s->incarnation != incarnation) {
            s->stalled = s->stall_known = false;
            s->dead_links_count = 0;
            s->fenced_ms = 0;
            s->beat_ms = now_ms;
        }
        s->incarnation = incarnation;
        hear(c, s, now_ms);
    } else if (s->link != link) {
        s->link_since_ms = now_ms;
    }
    s->link = link;
}

void meta_controller_heard(struct meta_controller *c, uint64_t now_ms, int32_t broker_id,
                           uint64_t incarnation)
{
    struct meta_session *s = meta_session_find(c, broker_id);
    if (s != NULL && s->incarnation == incarnation && s->link == META_LINK_UP)
        hear(c, s, now_ms);
}

void meta_controller_stood_still(struct meta_controller *c, uint64_t now_ms, uint64_t gap_ms)
{
    for (size_t i = 0; i < c->sessions_count; i++) {
        struct meta_session *s = c->sessions[i];
        if (s->heard_ms != 0)
            s->heard_ms = earlier(s->heard_ms + gap_ms, now_ms);
        s->beat_ms = earlier(s->beat_ms + gap_ms, now_ms);
        if (s->link == META_LINK_CLOSED || s->link == META_LINK_ACCEPTING ||
            s->link == META_LINK_UP)
            s->link_since_ms = earlier(s->link_since_ms + gap_ms, now_ms);
    }
}

uint64_t meta_controller_deadline(const struct meta_controller *c)
{
    uint64_t deadline = c->scanning ? c->scan_until_ms : META_NEVER;
    if (!c->scanning && (c->recheck_stall || c->recheck_all || c->recheck_moves))
        return 0;
    for (size_t i = 0; i < c->image->brokers_count; i++) {
        const struct meta_broker *b = c->image->brokers[i];
        const struct meta_session *s = meta_session_find(c, b->id);
        if (!b->fenced)
            deadline = earlier(deadline, meta_session_dead_at(c, b));
        if (!b->fenced && !c->scanning && s != NULL && !s->silent)
            deadline = earlier(deadline, silent_at(c, s));
    }
    if (!c->scanning) {
        deadline = earlier(deadline, meta_waits_deadline(c));
        if (!meta_survey_is_empty(c->survey))
            deadline = earlier(deadline, c->survey_ms);
        if (c->config.auto_leader_rebalance)
            deadline = earlier(deadline, c->unbalanced ? 0 : c->balance_ms);
    }
    return deadline;
}

/* ---- recovery reports ---------------------------------------------------------------------------
 */

int meta_report_order(const void *a, const void *b)
{
    const struct meta_log_report *x = a;
    const struct meta_log_report *y = b;
    int order = kb_uuid_compare(&x->topic_id, &y->topic_id);
    return order != 0 ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

void meta_session_set_reports(struct meta_session *s, uint64_t broker_epoch,
                              const struct meta_log_report *reports, size_t count)
{
    free(s->reports);
    s->reports = kb_new_array(struct meta_log_report, count);
    for (size_t i = 0; i < count; i++)
        s->reports[i] = reports[i];
    qsort(s->reports, count, sizeof(s->reports[0]), meta_report_order);
    s->reports_count = count;
    s->reported_epoch = broker_epoch;
}

const struct meta_log_report *meta_session_report(const struct meta_controller *c,
                                                  const struct meta_partition *p, int32_t broker_id)
{
    const struct meta_session *s = meta_session_find(c, broker_id);
    const struct meta_broker *b = meta_image_broker(c->image, broker_id);
    if (s == NULL || b == NULL || s->reported_epoch != b->epoch)
        return NULL;
    /* Assigned to this very incarnation: there was nothing to recover. */
    static const struct meta_log_report fresh = {
        .last_epoch = -1, .end_offset = -1, .state = META_LOG_WHOLE};
    struct meta_log_report key = {.topic_id = p->topic->id, .partition = p->index};
    const struct meta_log_report *found = NULL;
    if (s->reports_count > 0)
        found = bsearch(&key, s->reports, s->reports_count, sizeof(key), meta_report_order);
    /* If the replica was removed and added again, a report with an end describes its deleted log.
     */
    bool marked = found != NULL && found->end_offset < 0;
    return !marked && meta_replica_since(p, broker_id) > b->epoch ? &fresh : found;
}

bool meta_session_mark(struct meta_controller *c, const struct meta_partition *p, int32_t broker_id,
                       enum meta_log_state state)
{
    const struct meta_log_report *known = meta_session_report(c, p, broker_id);
    if (known == NULL || known->state == state)
        return false;
    struct meta_session *s = meta_session_find(c, broker_id);
    struct meta_log_report mark = *known;
    mark.topic_id = p->topic->id;
    mark.partition = p->index;
    mark.state = state;
    size_t at = 0;
    while (at < s->reports_count && meta_report_order(&s->reports[at], &mark) < 0)
        at++;
    if (at == s->reports_count || meta_report_order(&s->reports[at], &mark) != 0) {
        s->reports = kb_realloc(s->reports,
                                (s->reports_count + 1) * sizeof(struct meta_log_report));
        memmove(&s->reports[at + 1], &s->reports[at],
                (s->reports_count - at) * sizeof(struct meta_log_report));
        s->reports_count++;
    }
    s->reports[at] = mark;
    return true;
}
