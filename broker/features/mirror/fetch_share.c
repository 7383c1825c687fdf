/* Divides a mirror's throttle among the brokers that copy. Each broker may use an equal part. A
 * broker that needs more asks the others every second, and shares what they leave unused with the
 * brokers that also need more. A broker with a backlog asks too, because it must yield to the
 * others' live copies. */
#include "broker/features/import/import.h"
#include "broker/features/mirror/fetch_private.h"

/* Broker id -> a topic of which it copies a partition, for the other brokers. */
static struct kb_map find_others(const struct mirror_feed *f)
{
    const struct node *n = f->node;
    struct kb_map others = {0};
    for (size_t i = 0; i < meta_image_topics_count(n->image); i++) {
        const struct meta_topic *t = meta_image_topic_at(n->image, i);
        if (t->mirrored == NULL || t->mirrored->mirror_id != f->mirror_id)
            continue;
        for (size_t k = 0; k < t->partitions_count; k++) {
            const struct meta_partition *p = t->partitions[k];
            if (p->leader >= 0 && p->leader != n->config.node_id &&
                meta_mirror_fetching(n->image, p) != NULL)
                (void)kb_map_put(&others, (uint64_t)p->leader, (void *)t);
        }
    }
    return others;
}

static int compare_demands(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a;
    const uint64_t y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

/* Max-min fairness. A broker that has not responded may need everything. */
static void divide(struct mirror_share *s)
{
    uint64_t left = s->throttle_bytes;
    size_t takers = s->others + 1;
    if (s->demands_count > 0)
        qsort(s->demands, s->demands_count, sizeof(s->demands[0]), compare_demands);
    for (size_t i = 0; i < s->demands_count && takers > 1 && s->demands[i] < left / takers; i++) {
        left -= s->demands[i];
        takers--;
    }
    s->bytes = left > 0 ? (left - 1) / takers + 1 : 0;
}

void mirror_share_match(struct mirror_feed *f)
{
    const struct meta_mirror *m = meta_mirror_by_id(f->node->image, f->mirror_id);
    struct mirror_link *l = NULL;
    if (m == NULL)
        return;
    struct kb_map others = m->throttle_bytes > 0 ? find_others(f) : (struct kb_map){0};
    bool changed = m->throttle_bytes != f->share.throttle_bytes;
    f->share.throttle_bytes = m->throttle_bytes;
    f->share.others = others.count;
    kb_map_release(&others);
    divide(&f->share);
    if (!changed)
        return;
    f->throttled_until_us = f->live_throttled_until_us = 0;
    TAILQ_FOREACH(l, &f->links, entries)
    {
        l->turn_ms = 0;
        mirror_link_wake(l);
    }
}

static void on_demand(struct node_task *t, void *arg, const Kvorum__MirrorPeerResponse *r)
{
    /* How long another broker's urgent need pauses the backlog: until the next survey has its
     * responses. */
    enum { HURRY_MS = 1500 };
    struct mirror_share *s = arg;
    const Kvorum__MirrorOffsets *got = r != NULL && r->n_high_watermarks == 1
                                           ? r->high_watermarks[0]
                                           : NULL;
    if (got != NULL && got->has_demand_bytes)
        *NODE_PUSH(&t->arena, s->demands, s->demands_count) = got->demand_bytes;
    if (got != NULL && got->hurries)
        s->others_hurry_until_ms = node_now(t->node) + HURRY_MS;
    divide(s);
}

static void ask_others(struct mirror_feed *f)
{
    const struct meta_image *image = f->node->image;
    struct kb_map others = find_others(f);
    for (size_t i = 0; i < meta_image_brokers_count(image); i++) {
        int32_t broker_id = meta_image_broker_at(image, i)->id;
        const struct meta_topic *t = kb_map_get(&others, (uint64_t)broker_id);
        Kvorum__MirrorPeerRequest q = KVORUM__MIRROR_PEER_REQUEST__INIT;
        Kvorum__MirrorOffsets topic = KVORUM__MIRROR_OFFSETS__INIT;
        if (t == NULL)
            continue;
        KC_SET(&topic, topic_id, kc_uuid_field(&t->id));
        q.high_watermarks = (Kvorum__MirrorOffsets *[]){&topic};
        q.n_high_watermarks = 1;
        import_ask_broker(&f->share.task, broker_id, &q, on_demand, &f->share);
    }
    kb_map_release(&others);
}

/* Updates the rate, as a moving average over about ten surveys. */
static void measure(struct mirror_rate *r, uint64_t elapsed_ms)
{
    enum { SAMPLES_MAX = 10 };
    r->samples = r->bytes_per_s == 0 ? 1 : r->samples + (r->samples < SAMPLES_MAX);
    r->bytes_per_s = (r->bytes_per_s * (r->samples - 1) + r->bytes * 1000 / elapsed_ms) /
                     r->samples;
    r->bytes = 0;
}

void mirror_share_survey(struct mirror_feed *f, uint64_t now_ms)
{
    enum { DEBT_MS = 100 }; /* as after a large batch */
    struct mirror_share *s = &f->share;
    uint64_t elapsed_ms = now_ms - s->surveyed_ms + 1;
    uint64_t rate = s->fetched_bytes * 1000 / elapsed_ms;
    bool held_back = rate >= s->bytes / 4 * 3 || f->throttled_until_us / 1000 > now_ms + DEBT_MS;
    s->demand_bytes = held_back ? UINT64_MAX : rate;
    s->fetched_bytes = 0;
    s->surveyed_ms = now_ms;
    measure(&f->rate, elapsed_ms);
    measure(&f->backlog_rate, elapsed_ms);
    mirror_share_match(f);
    node_task_cancel(&s->task);
    kb_arena_reset(&s->task.arena);
    s->demands = NULL;
    s->demands_count = 0;
    bool needs_more = s->others > 0 && s->demand_bytes >= s->throttle_bytes / (s->others + 1) / 2;
    if (needs_more || s->has_backlog)
        ask_others(f);
}
