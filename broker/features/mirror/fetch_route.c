/* Finding each copy's leader in the source's metadata. Every retry passes through here, so one
 * backoff per mirror paces them all. */
#include "broker/features/mirror/fetch_private.h"
#include "broker/node/partition/copies.h"
#include "proto/base/mutant.h"

enum {
    QUIET_MS = 2000,     /* without a request; then the backoff begins anew */
    ROTATE_FAILURES = 3, /* from here on, each request goes to another broker */
    METADATA_TIMEOUT_MS = 10000,
    METADATA_VERSION_MIN = 10, /* topic ids */
    REFRESH_MS = 30000,        /* a leader that was replaced may not know it */
    SILENT_LINK_MS = 2000,
    DOUBT_MS = 5000, /* one broker's metadata may be stale, so a halt waits for others' */
};
static const struct node_retry_policy retry_policy = {.pause_ms = 25, .pause_ms_max = 1000};

/* ---- the response ---- */

static void doubt(struct mirror_copy *c, const char *reason, const char *why)
{
    uint64_t now_ms = node_now(c->node);
    if (c->doubted_ms == 0)
        c->doubted_ms = now_ms;
    if (now_ms - c->doubted_ms >= DOUBT_MS)
        mirror_copy_halt(c, reason, "%s", why);
    else
        mirror_copy_retry(c, "%s", why);
}

/* NULL, or why records that are fetched now would be dropped. */
static const char *local_obstacle(const struct mirror_copy *c, const struct meta_partition *m)
{
    const struct node_dir *d = node_dir_assigned(c->node, m);
    if (d != NULL && d->full)
        return MIRROR_DISK_FULL;
    if (node_first_copy_waits_for(c->partition) >= 0)
        return MIRROR_DISK_CROWDED;
    return (int32_t)m->isr_count < meta_min_isr(c->node->image, m) ? MIRROR_TOO_FEW_REPLICAS : NULL;
}

/* A leader in an older epoch than the copy's last record would report a false divergence. */
static void attach(struct mirror_copy *c, struct mirror_source_partition leader)
{
    const struct meta_partition *m = mirror_copy_metadata(c);
    int32_t last_epoch = mirror_copy_last_epoch(c);
    c->doubted_ms = 0;
    if (m == NULL || meta_mirror_fetching(c->node->image, m) == NULL) {
        mirror_copy_set_state(c, COPY_STOPPED);
    } else if (leader.leader < 0) {
        mirror_copy_retry(c, "the source's partition has no leader. Check the source's brokers");
    } else if (leader.leader_epoch >= 0 && leader.leader_epoch < last_epoch) {
        mirror_copy_retry(c,
                          "the source's leader epoch is %d, but the copy has records of epoch %d. "
                          "If the source was restored from a backup, kvorum mirror failover keeps "
                          "the newer records, and kvorum mirror recopy discards them",
                          leader.leader_epoch, last_epoch);
    } else if (local_obstacle(c, m) == NULL &&
               node_partition_high_watermark(c->partition) < node_partition_log_end(c->partition)) {
        /* The comparison with the source can read only committed records, so the copy waits. */
        mirror_copy_set_state(c, COPY_UNROUTED);
    } else {
        mirror_proof_begin(c);
        c->source_leader_epoch = leader.leader_epoch;
        c->obstacle = local_obstacle(c, m);
        mirror_session_join(mirror_link_to(c->feed, leader.leader, mirror_copy_is_backlog(c)), c);
        mirror_copy_set_state(c, COPY_FETCHING);
    }
}

static void route(struct mirror_copy *c)
{
    const struct mirror_source *source = c->feed->source;
    const struct mirror_source_topic *t = mirror_source_topic(source,
                                                              node_partition_topic(c->partition));
    if (KB_MUTANT("mirror-no-topic-id-check") && t != NULL && !kb_uuid_is_zero(&t->id))
        c->source_topic_id = t->id;
    if (t == NULL) {
        mirror_copy_retry(c, "the source's metadata lacks the topic");
    } else if (t->error == KW_UNKNOWN_TOPIC_OR_PARTITION) {
        doubt(c, "deleted", "the topic no longer exists on the source");
    } else if (t->error != KW_NONE) {
        mirror_copy_retry_error(c, t->error);
    } else if (kb_uuid_is_zero(&t->id)) {
        mirror_copy_retry(c, "the source's topic has no id. Set the source's "
                             "inter.broker.protocol.version to 2.8 or later");
    } else if (kb_uuid_equal(&t->id, &c->source_topic_id)) {
        attach(c, mirror_source_leader(source, t->name, c->key.index));
    } else {
        doubt(c, "recreated", "the topic was deleted on the source and created again");
    }
}

static bool has_moved(const struct mirror_copy *c)
{
    return mirror_source_leader(c->feed->source, node_partition_topic(c->partition), c->key.index)
               .leader_epoch > c->source_leader_epoch;
}

static void on_metadata(struct mirror_call *call, struct mirror_response *response)
{
    struct mirror_feed *f = call->arg;
    struct mirror_copy *c = NULL;
    f->asked_ms = node_now(f->node);
    (void)node_retry_pause(f->node, &f->retry, &retry_policy);
    TAILQ_FOREACH(c, &f->copies, entries)
    {
        if (response->result == MIRROR_OK && c->member != NULL && has_moved(c)) {
            mirror_copy_set_state(c, COPY_UNROUTED);
            c->asked = true;
        }
        if (c->state != COPY_UNROUTED)
            continue;
        if (response->result == MIRROR_OTHER_CLUSTER)
            doubt(c, "cluster_changed", response->error);
        else if (response->result != MIRROR_OK)
            mirror_copy_retry(c, "%s", response->error);
        else if (c->asked)
            route(c);
        else
            mirror_feed_wake(f);
    }
}

/* ---- the request ---- */

static int compare_topics(const void *a, const void *b)
{
    return strcmp(((const struct kw_metadata_request_topic *)a)->name.data,
                  ((const struct kw_metadata_request_topic *)b)->name.data);
}

static const void *prepare_metadata(struct mirror_call *call, int16_t version)
{
    struct mirror_feed *f = call->arg;
    struct mirror_copy *c = NULL;
    size_t count = 0;
    kb_arena_reset(&f->arena);
    struct kw_metadata_request *rq = mirror_request_array(&f->arena, 1, sizeof(*rq));
    rq->topics = mirror_request_array(&f->arena, HASH_COUNT(f->node->mirrors->copies),
                                      sizeof(rq->topics[0]));
    TAILQ_FOREACH(c, &f->copies, entries)
    {
        c->asked = c->state == COPY_UNROUTED;
        if (c->asked || (f->asks_all && c->member != NULL))
            rq->topics[count++].name = kw_str_of(node_partition_topic(c->partition));
    }
    f->asks_all = false;
    qsort(rq->topics, count, sizeof(rq->topics[0]), compare_topics);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || compare_topics(&rq->topics[i], &rq->topics[rq->topics_count - 1]) != 0)
            rq->topics[rq->topics_count++] = rq->topics[i];
    }
    return rq;
}

static void on_timer(void *arg)
{
    struct mirror_feed *f = arg;
    if (mirror_call_pending(&f->call))
        return;
    if (node_now(f->node) - f->asked_ms > QUIET_MS)
        node_retry_reset(f->node, &f->retry);
    if (f->retry.failures >= ROTATE_FAILURES)
        mirror_source_rotate(f->source);
    f->call = (struct mirror_call){.channel = MIRROR_METADATA_CHANNEL,
                                   .api_key = KW_API_METADATA,
                                   .version_min = METADATA_VERSION_MIN,
                                   .prepare = prepare_metadata,
                                   .timeout_ms = METADATA_TIMEOUT_MS,
                                   .done = on_metadata,
                                   .arg = f};
    mirror_call_send(f->source, &f->call);
}

void mirror_feed_wake(struct mirror_feed *f)
{
    if (!mirror_call_pending(&f->call) && !kb_timer_armed(f->timer))
        kb_timer_arm(f->timer, node_retry_wait_ms(f->node, &f->retry));
}

void mirror_feed_survey(struct mirror_feed *f, uint64_t now_ms)
{
    const struct mirror_link *l = NULL;
    bool due = f->links_count > 0 && now_ms - f->asked_all_ms >= REFRESH_MS;
    TAILQ_FOREACH(l, &f->links, entries)
    {
        due = due || (mirror_call_pending(&l->call) &&
                      now_ms - l->called_ms >= SILENT_LINK_MS + 2 * l->took_ms);
    }
    if (!due)
        return;
    f->asks_all = true;
    f->asked_all_ms = now_ms;
    mirror_feed_wake(f);
}

/* ---- life ---- */

struct mirror_feed *mirror_feed_new(struct node *n, const struct meta_mirror *m)
{
    struct mirror_feed *f = kb_new(struct mirror_feed);
    f->node = n;
    f->mirror_id = m->id;
    f->name = kb_strdup(m->name);
    f->source = mirror_source_of(n, m);
    f->timer = kb_timer_new(n->env, on_timer, f);
    f->asked_all_ms = f->share.surveyed_ms = node_now(n);
    f->share.demand_bytes = UINT64_MAX;
    node_task_init(&f->share.task, n);
    kb_arena_init(&f->arena, SIZE_MAX / 2);
    TAILQ_INIT(&f->copies);
    TAILQ_INIT(&f->links);
    TAILQ_INSERT_TAIL(&n->mirrors->feeds, f, entries);
    return f;
}

void mirror_feed_free(struct mirror_feed *f)
{
    struct mirror_link *l = NULL;
    struct mirror_link *next = NULL;
    KB_ASSERT(TAILQ_EMPTY(&f->copies));
    TAILQ_FOREACH_SAFE(l, &f->links, entries, next)
    {
        mirror_link_free(l);
    }
    TAILQ_REMOVE(&f->node->mirrors->feeds, f, entries);
    (void)mirror_source_free(f->source);
    (void)kb_timer_free(f->timer);
    node_task_release(&f->share.task);
    kb_arena_release(&f->arena);
    (void)kb_free(f->error);
    (void)kb_free(f->name);
    (void)kb_free(f);
}
