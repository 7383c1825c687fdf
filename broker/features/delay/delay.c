/* A record is due when either of two things shows that the delay has passed.
 *
 * Its append time is exact, and survives restarts. But a leader whose clock was a year ahead would
 * block the partition for a year. So each replica also samples its high watermark on the monotonic
 * clock. The samples also keep records flowing while a search fails. */
#include "broker/node/base/feature.h"
#include "broker/node/base/state.h"
#include "broker/node/partition/gate.h"
#include "broker/node/partition/offsets.h"
#include "broker/node/partition/partition.h"
#include "proto/base/mutant.h"

enum {
    SAMPLES = 64, /* in one delay */
    PAUSE_MS = 20,
    SLOW_PAUSE_MS = 1000, /* after a search that failed or needed the bucket */
    /* While no consumer asks, only reports and retention need the due end. */
    UNREAD_PAUSE_MS = 1000,
    READER_MS = 10000, /* a consumer that works on its records still counts for this long */
    OVERDUE_MS = 1000, /* a search that is this late leaves the due end unknown */
};

struct sample {
    int64_t high_watermark;
    uint64_t at_ms;
};

struct node_delay {
    struct node_gate gate; /* first */
    struct node_list_offset_op search;
    struct node *node;
    struct node_partition *partition;
    uint64_t delay_ms;
    int64_t high_watermark; /* as last sampled */
    bool searching;
    int64_t search_end;
    uint64_t search_ms;        /* the next search does not begin earlier */
    uint64_t unread_search_ms; /* the same while no consumer asks */
    bool postponed;            /* until then, although a search is due */
    uint64_t read_until_ms;
    struct kb_timer *timer;
    uint64_t timer_ms; /* UINT64_MAX unless it is armed */
    size_t samples_count;
    struct sample samples[SAMPLES + 2]; /* oldest first */
};

/* ---- samples ---- */

/* Replacing the newest sample can only make its records later. */
static void add_sample(struct node_delay *d, int64_t high_watermark)
{
    uint64_t now_ms = node_now(d->node);
    uint64_t period_ms = d->delay_ms / SAMPLES + PAUSE_MS;
    size_t count = d->samples_count;
    if (count == 0 || (count < sizeof(d->samples) / sizeof(d->samples[0]) &&
                       d->samples[count - 1].at_ms / period_ms != now_ms / period_ms))
        d->samples_count++;
    if (KB_MUTANT("delay-sample-keeps-time") && count == d->samples_count)
        now_ms = d->samples[count - 1].at_ms;
    d->samples[d->samples_count - 1] = (struct sample){high_watermark, now_ms};
    if (d->gate.due_end == d->high_watermark)
        d->gate.known_ms = now_ms + OVERDUE_MS;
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
    if (due_end <= d->gate.due_end)
        return;
    d->gate.due_end = due_end;
    d->search_ms = 0;
    if (!KB_MUTANT("delay-wakes-nobody"))
        node_partition_wake(d->partition);
}

static bool needs_search(const struct node_delay *d)
{
    return !d->searching && d->gate.due_end < d->high_watermark &&
           node_gate_is_watched(d->partition);
}

static void schedule(struct node_delay *d)
{
    uint64_t at_ms = oldest_sample_due_ms(d);
    uint64_t search_ms = d->postponed && !node_gate_has_readers(d->partition) ? d->unread_search_ms
                                                                              : d->search_ms;
    if (needs_search(d) && search_ms < at_ms)
        at_ms = search_ms;
    if (at_ms >= d->timer_ms)
        return;
    uint64_t now_ms = node_now(d->node);
    d->timer_ms = at_ms;
    kb_timer_arm(d->timer, at_ms > now_ms ? at_ms - now_ms : 0);
}

/* Records with an earlier append time are due. */
static int64_t due_before_ms(const struct node_delay *d)
{
    int64_t now_ms = node_due_or_own_ms(d->node, -1); /* no jump releases any */
    if (KB_MUTANT("delay-follows-clock-jump"))
        now_ms = kb_env_wall_ms(d->node->env);
    return now_ms > (int64_t)d->delay_ms ? now_ms - (int64_t)d->delay_ms : 0;
}

static bool is_known(const struct node_delay *d)
{
    return node_now(d->node) < d->gate.known_ms;
}

static void on_found(struct node_list_offset_op *op)
{
    struct node_delay *d = (void *)((char *)op - offsetof(struct node_delay, search));
    bool found = op->offset >= 0;
    bool remote = found && op->offset < node_partition_local_start(d->partition);
    int64_t wait_ms = op->error != KW_NONE || remote ? SLOW_PAUSE_MS : PAUSE_MS;
    int64_t left_ms = found ? op->found_timestamp - due_before_ms(d) : 0;
    if (op->error == KW_NONE)
        advance(d, found && op->offset < d->search_end ? op->offset : d->search_end);
    /* A record above the high watermark may still be truncated. */
    if (op->offset == d->gate.due_end && op->offset < d->search_end && left_ms > wait_ms)
        wait_ms = left_ms;
    d->searching = false;
    d->search_ms = node_now(d->node) + (uint64_t)wait_ms + 1;
    bool was_known = is_known(d);
    if (op->error == KW_NONE)
        d->gate.known_ms = d->search_ms + OVERDUE_MS;
    schedule(d);
    if (!was_known && op->error == KW_NONE)
        node_partition_wake(d->partition);
}

/* Markers and records from before the delay was set have no append time, and hold nothing back. */
static int64_t plan_search(const struct node_gate *gate, struct node_list_offset_op *ret)
{
    const struct node_delay *d = (const struct node_delay *)gate;
    int64_t written = log_written_offset(node_partition_log(d->partition));
    *ret = (struct node_list_offset_op){.partition = d->partition,
                                        .timestamp = due_before_ms(d),
                                        .current_leader_epoch = -1,
                                        .whole_log = true,
                                        .from_offset = d->gate.due_end,
                                        .append_times = true};
    return written < d->high_watermark ? written : d->high_watermark;
}

static void search(struct node_delay *d)
{
    d->searching = true;
    if (node_gate_has_readers(d->partition))
        d->read_until_ms = node_now(d->node) + READER_MS;
    d->gate.asked = false;
    d->unread_search_ms = node_now(d->node) + UNREAD_PAUSE_MS;
    d->search_end = plan_search(&d->gate, &d->search);
    d->search.done = on_found;
    node_list_offset(&d->search);
}

static void on_timer(void *arg)
{
    struct node_delay *d = arg;
    uint64_t now_ms = node_now(d->node);
    d->timer_ms = UINT64_MAX;
    while (oldest_sample_due_ms(d) <= now_ms) {
        advance(d, d->samples[0].high_watermark);
        memmove(d->samples, d->samples + 1, --d->samples_count * sizeof(d->samples[0]));
    }
    const bool is_due = needs_search(d) && d->search_ms <= now_ms;
    d->postponed = is_due && now_ms < d->unread_search_ms && now_ms >= d->read_until_ms &&
                   !node_gate_has_readers(d->partition);
    if (d->postponed)
        d->gate.known_ms = 0; /* so the next reader does not stop at the old due end */
    else if (is_due)
        search(d);
    schedule(d);
}

/* ---- the partition's calls ---- */

static struct node_delay *delay_new(struct node_partition *p, uint64_t delay_ms)
{
    struct node_delay *d = kb_new(struct node_delay);
    d->node = node_partition_node(p);
    d->partition = p;
    d->delay_ms = delay_ms;
    d->timer = kb_timer_new(d->node->env, on_timer, d);
    d->timer_ms = UINT64_MAX;
    if (KB_MUTANT("delay-forgotten-at-start"))
        d->gate.due_end = node_partition_high_watermark(p);
    if (node_partition_high_watermark(p) > 0)
        add_sample(d, node_partition_high_watermark(p));
    d->gate.known_ms = 0; /* these records may be of any age */
    return d;
}

static void update(struct node_partition *p, struct node_gate **gate)
{
    struct node_delay *d = (struct node_delay *)*gate;
    uint64_t delay_ms = (uint64_t)node_partition_settings(p)->delivery_delay_ms;
    /* After an unclean election, other records get the offsets that were due. */
    if (d != NULL &&
        (d->delay_ms != delay_ms || (node_partition_high_watermark(p) < d->high_watermark &&
                                     !KB_MUTANT("delay-survives-truncation")))) {
        node_gate_free(p);
        node_partition_wake(p);
    }
    if (delay_ms == 0 || !node_partition_is_open(p))
        return;
    if (*gate == NULL)
        *gate = &delay_new(p, delay_ms)->gate;
    d = (struct node_delay *)*gate;
    if (node_partition_high_watermark(p) > d->high_watermark)
        add_sample(d, node_partition_high_watermark(p));
    schedule(d);
}

static void delay_free(struct node_gate *gate)
{
    struct node_delay *d = (struct node_delay *)gate;
    node_list_offset_cancel(&d->search);
    (void)kb_timer_free(d->timer);
    (void)kb_free(d);
}

static const struct node_gate_type gate_type = {update, plan_search, delay_free};
const struct node_feature node_delay_feature = {.gate = &gate_type};
