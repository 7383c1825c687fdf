/* A record is due when either of two things shows that the delay has passed.
 *
 * Its append time is exact, and survives restarts. But a leader whose clock was a year ahead would
 * block the partition for a year. So each replica also samples its high watermark on the monotonic
 * clock. The samples also keep records flowing while a search fails. */
#include "broker/node/partition/delay.h"

#include "broker/node/partition/offsets.h"
#include "broker/node/partition/private.h"
#include "broker/node/partition/tiered.h"
#include "proto/base/mutant.h"

enum {
    SAMPLES = 64, /* in one delay */
    PAUSE_MS = 20,
    SLOW_PAUSE_MS = 1000, /* after a search that failed or needed the bucket */
    OVERDUE_MS = 1000,    /* a search that is this late leaves the due end unknown */
};

struct sample {
    int64_t high_watermark;
    uint64_t at_ms;
};

struct node_delay {
    struct node_list_offset_op search; /* first */
    struct node_partition *partition;
    uint64_t delay_ms;
    int64_t due_end;
    int64_t high_watermark; /* as last sampled */
    bool searching;
    bool asked; /* a consumer has fetched since the last search began */
    int64_t search_end;
    uint64_t search_ms; /* the next search does not begin earlier */
    uint64_t known_ms;  /* from then on, due_end is only a lower bound */
    struct kb_timer *timer;
    uint64_t timer_ms; /* UINT64_MAX unless it is armed */
    size_t samples_count;
    struct sample samples[SAMPLES + 2]; /* oldest first */
};

/* ---- samples ---- */

/* Replacing the newest sample can only make its records later. */
static void add_sample(struct node_delay *d, int64_t high_watermark)
{
    uint64_t now_ms = node_now(d->partition->node);
    uint64_t period_ms = d->delay_ms / SAMPLES + PAUSE_MS;
    size_t count = d->samples_count;
    if (count == 0 || (count < sizeof(d->samples) / sizeof(d->samples[0]) &&
                       d->samples[count - 1].at_ms / period_ms != now_ms / period_ms))
        d->samples_count++;
    if (KB_MUTANT("delay-sample-keeps-time") && count == d->samples_count)
        now_ms = d->samples[count - 1].at_ms;
    d->samples[d->samples_count - 1] = (struct sample){high_watermark, now_ms};
    if (d->due_end == d->high_watermark)
        d->known_ms = now_ms + OVERDUE_MS;
    d->high_watermark = high_watermark;
}

/* One more, because clocks round down. */
static uint64_t oldest_sample_due_ms(const struct node_delay *d)
{
    if (d->samples_count == 0 || KB_MUTANT("delay-trusts-append-times"))
        return UINT64_MAX;
    return d->samples[0].at_ms + d->delay_ms + 1;
}

/* ---- advancing ---- */

static void advance(struct node_delay *d, int64_t due_end)
{
    KB_ASSERT(due_end <= d->high_watermark);
    if (due_end <= d->due_end)
        return;
    d->due_end = due_end;
    d->search_ms = 0;
    if (!KB_MUTANT("delay-wakes-nobody"))
        node_partition_wake(d->partition);
}

/* A leader searches without consumers too, because it reports how many records wait. */
static bool needs_search(const struct node_delay *d)
{
    const struct node_partition *p = d->partition;
    return !d->searching && d->due_end < d->high_watermark &&
           (p->leading ||
            (rep_state(p->rep) == REP_FOLLOWER && (d->asked || !TAILQ_EMPTY(&p->fetch_waits))));
}

static void schedule(struct node_delay *d)
{
    uint64_t at_ms = oldest_sample_due_ms(d);
    if (needs_search(d) && d->search_ms < at_ms)
        at_ms = d->search_ms;
    if (at_ms >= d->timer_ms)
        return;
    uint64_t now_ms = node_now(d->partition->node);
    d->timer_ms = at_ms;
    kb_timer_arm(d->timer, at_ms > now_ms ? at_ms - now_ms : 0);
}

/* Records with an earlier append time are due. */
static int64_t due_before_ms(const struct node_delay *d)
{
    int64_t now_ms = node_due_or_own_ms(d->partition->node, -1); /* no jump releases any */
    if (KB_MUTANT("delay-follows-clock-jump"))
        now_ms = kb_env_wall_ms(d->partition->node->env);
    return now_ms > (int64_t)d->delay_ms ? now_ms - (int64_t)d->delay_ms : 0;
}

static bool is_known(const struct node_delay *d)
{
    return node_now(d->partition->node) < d->known_ms;
}

static void on_found(struct node_list_offset_op *op)
{
    struct node_delay *d = (struct node_delay *)op;
    bool found = op->offset >= 0;
    bool remote = found && op->offset < node_partition_local_start(d->partition);
    int64_t wait_ms = op->error != KW_NONE || remote ? SLOW_PAUSE_MS : PAUSE_MS;
    int64_t left_ms = found ? op->found_timestamp - due_before_ms(d) : 0;
    if (op->error == KW_NONE)
        advance(d, found && op->offset < d->search_end ? op->offset : d->search_end);
    /* A record above the high watermark may still be truncated. */
    if (op->offset == d->due_end && op->offset < d->search_end && left_ms > wait_ms)
        wait_ms = left_ms;
    d->searching = false;
    d->search_ms = node_now(d->partition->node) + (uint64_t)wait_ms + 1;
    bool was_known = is_known(d);
    if (op->error == KW_NONE)
        d->known_ms = d->search_ms + OVERDUE_MS;
    schedule(d);
    if (!was_known && op->error == KW_NONE)
        node_partition_wake(d->partition);
}

/* Markers and records from before the delay was set have no append time, and hold nothing back. */
int64_t node_delay_plan_search(struct node_partition *p, struct node_list_offset_op *ret)
{
    const struct node_delay *d = p->delay;
    KB_ASSERT(d != NULL);
    int64_t written = log_written_offset(p->log);
    *ret = (struct node_list_offset_op){.partition = p,
                                        .timestamp = due_before_ms(d),
                                        .current_leader_epoch = -1,
                                        .whole_log = true,
                                        .from_offset = d->due_end,
                                        .append_times = true};
    return written < d->high_watermark ? written : d->high_watermark;
}

static void search(struct node_delay *d)
{
    d->searching = true;
    d->asked = false;
    d->search_end = node_delay_plan_search(d->partition, &d->search);
    d->search.done = on_found;
    node_list_offset(&d->search);
}

static void on_timer(void *arg)
{
    struct node_delay *d = arg;
    uint64_t now_ms = node_now(d->partition->node);
    d->timer_ms = UINT64_MAX;
    while (oldest_sample_due_ms(d) <= now_ms) {
        advance(d, d->samples[0].high_watermark);
        memmove(d->samples, d->samples + 1, --d->samples_count * sizeof(d->samples[0]));
    }
    if (needs_search(d) && d->search_ms <= now_ms)
        search(d);
    schedule(d);
}

/* ---- the partition's calls ---- */

static struct node_delay *delay_new(struct node_partition *p, uint64_t delay_ms)
{
    struct node_delay *d = kb_new(struct node_delay);
    d->partition = p;
    d->delay_ms = delay_ms;
    d->timer = kb_timer_new(p->node->env, on_timer, d);
    d->timer_ms = UINT64_MAX;
    if (KB_MUTANT("delay-forgotten-at-start"))
        d->due_end = rep_hw(p->rep);
    if (rep_hw(p->rep) > 0)
        add_sample(d, rep_hw(p->rep));
    d->known_ms = 0; /* these records may be of any age */
    return d;
}

void node_delay_update(struct node_partition *p)
{
    uint64_t delay_ms = (uint64_t)p->config.delivery_delay_ms;
    /* After an unclean election, other records get the offsets that were due. */
    if (p->delay != NULL &&
        (p->delay->delay_ms != delay_ms ||
         (rep_hw(p->rep) < p->delay->high_watermark && !KB_MUTANT("delay-survives-truncation")))) {
        node_delay_free(p);
        node_partition_wake(p);
    }
    if (delay_ms == 0 || p->state != NODE_PARTITION_OPEN)
        return;
    if (p->delay == NULL)
        p->delay = delay_new(p, delay_ms);
    if (rep_hw(p->rep) > p->delay->high_watermark)
        add_sample(p->delay, rep_hw(p->rep));
    schedule(p->delay);
}

int64_t node_delay_due_end(struct node_partition *p)
{
    KB_ASSERT(p->state == NODE_PARTITION_OPEN);
    node_delay_update(p);
    if (KB_MUTANT("delay-only-on-leader") && !p->leading)
        return INT64_MAX;
    if (p->delay == NULL)
        return INT64_MAX;
    int64_t log_start = node_partition_log_start(p);
    return p->delay->due_end > log_start ? p->delay->due_end : log_start;
}

int64_t node_delay_visible_end(struct node_partition *p, int64_t position)
{
    if (p->delay != NULL)
        p->delay->asked = true;
    int64_t due_end = node_delay_due_end(p);
    if (p->delay == NULL || !is_known(p->delay) || KB_MUTANT("delay-shows-high-watermark"))
        return INT64_MAX;
    return due_end > position ? due_end : position;
}

int64_t node_delay_retention_end(const struct node_partition *p)
{
    int64_t stable = node_partition_last_stable(p);
    if (p->config.delivery_delay_ms == 0)
        return stable;
    int64_t end = node_partition_log_start(p);
    if (p->delay != NULL && p->delay->due_end > end)
        end = p->delay->due_end;
    return end < stable ? end : stable;
}

void node_delay_free(struct node_partition *p)
{
    if (p->delay == NULL)
        return;
    node_list_offset_cancel(&p->delay->search);
    (void)kb_timer_free(p->delay->timer);
    p->delay = kb_free(p->delay);
}
