/* Decides how much and how often links fetch, given the memory, the throttles of both clusters, and
 * the needs of live copies and local clients. */
#include "broker/features/mirror/fetch_private.h"

enum {
    FETCH_BYTES_MIN = 1 << 10,
    /* A fetch for several batches asks for at least this many, because the source cuts the last one
     * off. */
    BATCHES_MIN = 4,
    /* The backlog always gets one part in this many of the time, and of the throttle. */
    BACKLOG_PARTS = 8,
    /* Each link has up to two responses, so all links together use a quarter of the request
     * budget. */
    BUDGET_PARTS = 8,
    THROTTLED_FETCHES_PER_SECOND = 4,
    BUSY_MS = 200,               /* after a client's append */
    YIELD_FETCH_BYTES = 2 << 20, /* for all links and one more */
    YIELD_FETCH_BYTES_MIN = 256 << 10,
    /* A disk stores what three leaders copy, so each may use a sixth of its time. */
    REST_PER_WORK = 5,
    REST_MS_MAX = 1000,
    PARTITIONS_PER_MS = 50, /* of the pause between small fetches */
    PAUSE_MS_MAX = 100,
    SOURCE_THROTTLE_MS_MAX = 60000,
};

/* Whether local clients have appended recently. Their rate would be no measure, because it falls
 * when the mirror makes them wait. */
static bool clients_are_busy(struct node *n)
{
    struct node_mirrors *all = n->mirrors;
    if (all->client_appends != n->counters.client_appends)
        all->clients_busy_until_ms = node_now(n) + BUSY_MS;
    all->client_appends = n->counters.client_appends;
    return node_now(n) < all->clients_busy_until_ms;
}

int32_t mirror_pace_bytes(const struct mirror_link *l)
{
    const struct mirror_feed *f = l->feed;
    const struct mirror_feed *other = NULL;
    uint64_t links = 1;
    TAILQ_FOREACH(other, &f->node->mirrors->feeds, entries)
    {
        links += other->links_count;
    }
    uint64_t bytes = mirror_window_bytes(&l->window);
    bool is_slow = bytes <= 2 * l->batch_bytes && bytes < MIRROR_WINDOW_BYTES_MAX;
    if (f->share.bytes > 0)
        bytes = kb_min(bytes, f->share.bytes / THROTTLED_FETCHES_PER_SECOND / f->links_count);
    uint64_t most = clients_are_busy(f->node) ? YIELD_FETCH_BYTES / links : MIRROR_WINDOW_BYTES_MAX;
    most = kb_max(most, YIELD_FETCH_BYTES_MIN);
    most = kb_min(most, f->node->flow.requests.limit_bytes / BUDGET_PARTS / links);
    /* A fetch asks either for less than one batch, which the source returns whole with nothing cut
     * off behind it, or for several batches. The small limit still lets a partition with small
     * batches get many of them in its turn. */
    if (is_slow || kb_min(bytes, most) <= l->batch_bytes)
        bytes = kb_min(bytes, l->batch_bytes / BATCHES_MIN);
    else
        bytes = kb_max(bytes, BATCHES_MIN * l->batch_bytes);
    bytes = kb_min(bytes, most);
    return bytes > FETCH_BYTES_MIN ? (int32_t)bytes : FETCH_BYTES_MIN;
}

static void wait_until(struct mirror_link *l, uint64_t until_ms)
{
    if (until_ms > l->not_before_ms)
        l->not_before_ms = until_ms;
}

static void charge(uint64_t *until_us, const struct mirror_link *l, uint64_t cost_us)
{
    *until_us = kb_max(*until_us, l->sent_ms * 1000) + cost_us;
}

static uint64_t backlog_links(const struct mirror_feed *f)
{
    const struct mirror_link *l = NULL;
    uint64_t count = 0;
    TAILQ_FOREACH(l, &f->links, entries)
    {
        count += l->backlog;
    }
    return count;
}

void mirror_pace_fetched(struct mirror_link *l, size_t size_bytes, int32_t throttle_time_ms)
{
    struct mirror_feed *f = l->feed;
    bool behind = size_bytes >= (size_t)l->fetch_bytes / 4;
    uint64_t pause_ms = HASH_COUNT(l->members) / PARTITIONS_PER_MS;
    /* For each fetch, the source looks at every partition of the session. */
    if (!behind)
        wait_until(l, l->sent_ms + (pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX));
    if (throttle_time_ms > SOURCE_THROTTLE_MS_MAX)
        throttle_time_ms = SOURCE_THROTTLE_MS_MAX;
    if (throttle_time_ms > 0)
        wait_until(l, node_now(f->node) + (uint64_t)throttle_time_ms);
    l->yields = clients_are_busy(f->node) && behind;
    l->working_ms = l->yields ? node_now(f->node) : 0;
    f->share.fetched_bytes += size_bytes;
    uint64_t cost_us = f->share.bytes > 0 ? (uint64_t)size_bytes * 1000000 / f->share.bytes : 0;
    l->turn_ms = l->sent_ms + BACKLOG_PARTS * kb_max(l->took_ms, cost_us / 1000 * backlog_links(f));
    if (cost_us > 0)
        charge(&f->throttled_until_us, l, cost_us);
    if (cost_us > 0 && (!l->backlog || l->overdraws))
        charge(&f->live_throttled_until_us, l, cost_us);
}

/* When the throttle allows the link's next fetch. Live copies may use the whole throttle. The
 * backlog gets what they leave, but at least its own share, for which the live copies then wait. */
static uint64_t throttled_until_ms(const struct mirror_link *l, uint64_t now_ms)
{
    const struct mirror_feed *f = l->feed;
    if (!l->backlog)
        return f->live_throttled_until_us / 1000;
    if (f->share.hurries || now_ms < f->share.others_hurry_until_ms)
        return l->turn_ms;
    return kb_min(f->throttled_until_us / 1000, l->turn_ms);
}

/* While clients write, a link that is far behind rests in proportion to the time from a response to
 * its commit. The way to the source does not count, because it costs the clients nothing. */
uint64_t mirror_pace_time(struct mirror_link *l, uint64_t now_ms)
{
    struct node_mirrors *all = l->feed->node->mirrors;
    uint64_t throttled_ms = throttled_until_ms(l, now_ms);
    l->overdraws = l->feed->throttled_until_us / 1000 > now_ms;
    if (l->working_ms != 0) {
        uint64_t rest_ms = (now_ms - l->working_ms) * REST_PER_WORK;
        uint64_t until_ms = now_ms + (rest_ms < REST_MS_MAX ? rest_ms : REST_MS_MAX);
        if (until_ms > all->rest_until_ms)
            all->rest_until_ms = until_ms;
        /* Once only, or other links could extend its rest for ever. */
        wait_until(l, all->rest_until_ms);
        l->working_ms = 0;
    }
    return throttled_ms > l->not_before_ms ? throttled_ms : l->not_before_ms;
}
