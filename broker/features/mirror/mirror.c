/* Keeps one copy for each partition that this broker leads and that is mirrored or being sealed. */
#include "broker/features/mirror/mirror.h"

#include "broker/features/mirror/fetch_private.h"
#include "broker/features/mirror/settings.h"

enum { SURVEY_MS = 1000 };

static struct mirror_copy *find_copy(const struct node_partition *p)
{
    const struct node_mirrors *all = node_partition_node(p)->mirrors;
    struct mirror_copy *c = NULL;
    struct node_partition_key key = *node_partition_key(p);
    if (all != NULL)
        HASH_FIND(hh, all->copies, &key, sizeof(key), c);
    return c != NULL && c->partition == p ? c : NULL;
}

static struct mirror_feed *find_feed(const struct node *n, uint64_t mirror_id)
{
    struct mirror_feed *f = NULL;
    TAILQ_FOREACH(f, &n->mirrors->feeds, entries)
    {
        if (f->mirror_id == mirror_id)
            break;
    }
    return f;
}

/* The seal has a leader epoch of its own, but reports the lag that the one before it knew. */
static void inherit_progress(struct mirror_copy *c)
{
    const struct mirror_copy *former = NULL;
    HASH_FIND(hh, c->node->mirrors->gone, &c->key, sizeof(c->key), former);
    if (former == NULL)
        return;
    c->source = former->source;
    c->complete_ms = former->complete_ms;
}

/* The recorded time of completeness holds only for a log that reaches the end recorded with it. */
static bool has_lost_records(const struct node_partition *p, const struct meta_partition *m)
{
    const struct meta_mirrored_partition *recorded = meta_mirrored_partition(m);
    return m->last_unclean_epoch >= 0 && recorded->source_end >= 0 &&
           node_partition_log_end(p) < recorded->source_end - recorded->lag_records;
}

static struct mirror_copy *copy_new(struct node_partition *p, const struct meta_partition *m)
{
    struct node *n = node_partition_node(p);
    const struct meta_mirrored *topic = m->topic->mirrored;
    const struct meta_mirror *mirror = meta_mirror_by_id(n->image, topic->mirror_id);
    struct mirror_copy *c = kb_new(struct mirror_copy);
    c->key = *node_partition_key(p);
    c->node = n;
    c->partition = p;
    c->leader_epoch = node_partition_leader_epoch(p);
    c->source_topic_id = topic->source_topic_id;
    c->source.start = c->source.last_stable = c->source.end = -1;
    c->complete_ms = meta_mirrored_partition(m)->complete_as_of_ms;
    inherit_progress(c);
    HASH_ADD(hh, n->mirrors->copies, key, sizeof(c->key), c);
    if (mirror == NULL)
        return c;
    if (has_lost_records(p, m) && mirror->created_ms < c->complete_ms)
        c->complete_ms = mirror->created_ms;
    c->feed = find_feed(n, mirror->id);
    if (c->feed == NULL)
        c->feed = mirror_feed_new(n, mirror);
    TAILQ_INSERT_TAIL(&c->feed->copies, c, entries);
    return c;
}

static void copy_retire(struct mirror_copy *c)
{
    struct node_mirrors *all = c->node->mirrors;
    mirror_copy_set_state(c, COPY_GONE);
    HASH_DEL(all->copies, c);
    if (c->feed != NULL)
        TAILQ_REMOVE(&c->feed->copies, c, entries);
    HASH_ADD(hh, all->gone, key, sizeof(c->key), c);
}

static void free_retired(struct node_mirrors *all)
{
    struct mirror_copy *c = all->gone;
    HASH_CLEAR(hh, all->gone);
    for (struct mirror_copy *next = NULL; c != NULL; c = next) {
        next = c->hh.next;
        (void)kb_free(c->error);
        (void)kb_free(c);
    }
}

/* ---- matching the image ---- */

static void match_state(struct mirror_copy *c, const struct meta_partition *m)
{
    bool fetches = meta_mirror_fetching(c->node->image, m) != NULL;
    if (meta_mirror_needs_seal(m)) {
        if (c->state != COPY_SEALING)
            mirror_copy_set_state(c, COPY_SEALING);
    } else if (fetches && c->state == COPY_STOPPED) {
        c->error = kb_free(c->error);
        mirror_copy_set_state(c, COPY_UNROUTED);
    } else if (!fetches && c->state != COPY_STOPPED) {
        c->error = kb_free(c->error);
        mirror_copy_set_state(c, COPY_STOPPED);
    }
}

static void match_partition(struct node_partition *p)
{
    const struct meta_partition *m = node_partition_metadata(p);
    struct mirror_copy *c = find_copy(p);
    bool wanted = node_partition_leads(p) && m != NULL && meta_mirrored_partition(m) != NULL &&
                  !meta_topic_awaits_backup(m->topic) &&
                  (meta_topic_is_copying(m->topic) || meta_mirror_needs_seal(m));
    if (c != NULL && (!wanted || c->leader_epoch != node_partition_leader_epoch(p))) {
        copy_retire(c);
        c = NULL;
    }
    if (wanted)
        match_state(c != NULL ? c : copy_new(p, m), m);
}

static void on_match(void *arg)
{
    struct node *n = arg;
    struct mirror_feed *f = NULL;
    struct mirror_feed *next = NULL;
    for (struct node_partition *p = node_partition_first(n); p != NULL; p = node_partition_next(p))
        match_partition(p);
    free_retired(n->mirrors);
    TAILQ_FOREACH_SAFE(f, &n->mirrors->feeds, entries, next)
    {
        if (meta_mirror_by_id(n->image, f->mirror_id) == NULL && TAILQ_EMPTY(&f->copies))
            mirror_feed_free(f);
        else
            mirror_share_match(f);
    }
    if (n->mirrors->copies != NULL && !kb_timer_armed(n->mirrors->survey_timer))
        kb_timer_arm(n->mirrors->survey_timer, SURVEY_MS);
}

static void on_survey(void *arg)
{
    struct node *n = arg;
    struct mirror_feed *f = NULL;
    TAILQ_FOREACH(f, &n->mirrors->feeds, entries)
    {
        mirror_feed_survey(f, node_now(n));
        mirror_order_survey(f, node_now(n));
        mirror_share_survey(f, node_now(n));
    }
    for (struct mirror_copy *c = n->mirrors->copies; c != NULL; c = c->hh.next) {
        if (!c->report.queued && mirror_lag_is_news(c))
            mirror_report(c);
    }
    if (n->mirrors->copies != NULL)
        kb_timer_arm(n->mirrors->survey_timer, SURVEY_MS);
}

/* In an event of its own, once for a whole burst of changes. */
static void match_soon(struct node *n)
{
    if (n->freeing || node_partitions_closing(n) ||
        (n->mirrors == NULL && meta_mirrored_topics_count(n->image) == 0))
        return;
    if (n->mirrors == NULL) {
        n->mirrors = kb_new(struct node_mirrors);
        TAILQ_INIT(&n->mirrors->feeds);
        n->mirrors->match_timer = kb_timer_new(n->env, on_match, n);
        n->mirrors->survey_timer = kb_timer_new(n->env, on_survey, n);
        n->mirrors->client_appends = n->counters.client_appends;
        mirror_reports_init(n);
    }
    if (!kb_timer_armed(n->mirrors->match_timer))
        kb_timer_arm(n->mirrors->match_timer, 0);
}

void node_mirrors_applied(struct node *n, const struct meta_delta *delta)
{
    if (delta->mirrors || delta->all || (n->mirrors != NULL && delta->partitions_count > 0))
        match_soon(n);
}

void node_mirrors_leadership_changed(struct node_partition *p, bool leading)
{
    struct mirror_copy *c = find_copy(p);
    if (c != NULL)
        copy_retire(c);
    if (c != NULL || leading)
        match_soon(node_partition_node(p));
}

void node_mirrors_stop(struct node *n)
{
    struct node_mirrors *all = n->mirrors;
    struct mirror_copy *c = NULL;
    struct mirror_copy *next_copy = NULL;
    struct mirror_feed *f = NULL;
    struct mirror_feed *next = NULL;
    if (all == NULL)
        return;
    HASH_ITER(hh, all->copies, c, next_copy)
    {
        copy_retire(c);
    }
    free_retired(all);
    TAILQ_FOREACH_SAFE(f, &all->feeds, entries, next)
    {
        mirror_feed_free(f);
    }
    mirror_reports_free(n);
    (void)kb_timer_free(all->match_timer);
    (void)kb_timer_free(all->survey_timer);
    n->mirrors = kb_free(all);
}

void node_mirrors_free(struct node *n)
{
    node_mirrors_stop(n);
    mirror_loads_free(n);
}

/* ---- progress ---- */

bool node_mirror_progress(const struct node_partition *p, struct mirror_progress *ret)
{
    struct mirror_copy *c = find_copy(p);
    if (c == NULL)
        return false;
    *ret = mirror_lag_progress(c);
    return true;
}

uint64_t node_mirror_demand(const struct node *n, uint64_t mirror_id)
{
    const struct mirror_feed *f = n->mirrors != NULL ? find_feed(n, mirror_id) : NULL;
    return f != NULL ? f->share.demand_bytes : UINT64_MAX;
}

bool node_mirror_hurries(const struct node *n, uint64_t mirror_id)
{
    const struct mirror_feed *f = n->mirrors != NULL ? find_feed(n, mirror_id) : NULL;
    return f != NULL && f->share.hurries && !TAILQ_EMPTY(&f->copies);
}

int64_t node_mirror_held_start(const struct node_partition *p)
{
    const struct mirror_copy *c = find_copy(p);
    return c != NULL && mirror_copy_start(c) < c->source.start ? c->source.start : -1;
}

void node_mirror_allow_start(const struct node_partition *p, int64_t start)
{
    struct mirror_copy *c = find_copy(p);
    if (c == NULL || start <= c->allowed_start)
        return;
    c->allowed_start = start;
    if (c->state == COPY_FETCHING || c->state == COPY_APPENDING)
        node_mirror_follow_start(c->partition, mirror_copy_start(c));
}

struct mirror_counters node_mirror_counters(struct node *n, const char *mirror_name)
{
    const struct meta_mirror *m = meta_mirror_find(n->image, mirror_name);
    const struct mirror_feed *f = m != NULL && n->mirrors != NULL ? find_feed(n, m->id) : NULL;
    if (f == NULL)
        return (struct mirror_counters){0};
    bool copies = f->links_count > 0;
    return (struct mirror_counters){.bytes = f->bytes,
                                    .bytes_per_s = copies ? f->rate.bytes_per_s : 0,
                                    .backlog_bytes_per_s = copies ? f->backlog_rate.bytes_per_s : 0,
                                    .records = f->records,
                                    .errors = f->errors,
                                    .error = f->error,
                                    .error_age_ms = node_now(n) - f->error_ms};
}
