/* Derives the agreed time from the nodes' clocks. */
#include "broker/node/base/agreement_private.h"

#include <stdlib.h>

#include "broker/node/base/notices.h"
#include "proto/base/mutant.h"

enum {
    ROUNDING_MS = 2,     /* of two clocks that count whole ms */
    TOLERANCE_MS = 5000, /* clocks this close do not contradict each other */
    SPREAD_MS = 2000,    /* after a jump, nodes may store the former time for this long */
    NOTICE_MS = 60000,   /* a larger difference is reported */
};

/* Times relative to this node's clock. */
struct verdict {
    bool known;
    bool alone;         /* the time is known only from the metadata (rule 19.8) */
    int64_t reached_ms; /* a majority has reached this time, ... */
    int64_t steady_ms;  /* ... and this one without its jumps */
    int64_t wall_ms, latest_ms;
    int32_t farthest_id; /* the clock that differs most from this node's, ... */
    int64_t farthest_ms; /* ... and by how much at least */
    bool confirmed;      /* a majority is within NOTICE_MS of this node */
};

struct agreed_clock {
    struct coord_clock own;
    bool was_set_back;
    int64_t confirmed_offset_ms; /* the recorded time minus the monotonic time; INT64_MIN: none */
    struct verdict verdict;
};

/* The thread may be preempted between two readings, which would look like a jump. */
static int64_t measure_offset_ms(struct node *n)
{
    for (int attempts = 10;; attempts--) {
        uint64_t before_ms = node_now(n);
        int64_t wall_ms = kb_env_wall_ms(n->env);
        if (node_now(n) == before_ms || attempts == 0)
            return wall_ms - (int64_t)before_ms;
    }
}

struct agreed_clock *agreed_clock_new(struct node *n)
{
    struct agreed_clock *c = kb_new(struct agreed_clock);
    c->own.offset_ms = measure_offset_ms(n);
    c->confirmed_offset_ms = INT64_MIN;
    return c;
}

static void note_jump(struct node *n)
{
    struct node_agreement *a = n->agreement;
    int64_t offset_ms = measure_offset_ms(n);
    int64_t jump_ms = offset_ms - a->clock->own.offset_ms;
    if (llabs(jump_ms) <= ROUNDING_MS)
        return;
    if (llabs(jump_ms) > NOTICE_MS)
        kb_log_warn("node", "event=clock_jump wall_ahead_ms=%lld", (long long)jump_ms);
    coord_clock_set(&a->clock->own, node_now(n), offset_ms);
    a->clock->was_set_back |= jump_ms < 0;
    for (size_t i = 0; i < a->peers_count; i++)
        a->peers[i].ask_ms = 0; /* theirs may have jumped too */
    agreed_clock_count(n);
}

/* This node's wall time. The verdict then refers to it. */
static int64_t read_own(struct node *n)
{
    int64_t wall_ms = kb_env_wall_ms(n->env);
    const struct coord_clock *own = &n->agreement->clock->own;
    if (llabs(wall_ms - (int64_t)node_now(n) - own->offset_ms) <= ROUNDING_MS)
        return wall_ms;
    note_jump(n);
    return (int64_t)node_now(n) + own->offset_ms;
}

static int64_t jumped_ms(struct node *n, uint64_t within_ms)
{
    return coord_clock_jumped_ms(&n->agreement->clock->own, node_now(n), within_ms);
}

void agreed_clock_read(struct node *n)
{
    n->agreement->own.opinion.wall_ms = read_own(n);
    n->agreement->own.opinion.jumped_ms = jumped_ms(n, UINT64_MAX);
}

/* ---- counting ---- */

enum reading { EARLIEST, LATEST, WITHOUT_JUMPS };

static int64_t reading_of(const struct agreed_clock *c, const struct agreement_member *m,
                          enum reading kind)
{
    int64_t ms = (kind == LATEST ? m->offset_max_ms : m->offset_min_ms) - c->own.offset_ms;
    return kind == WITHOUT_JUMPS ? ms - m->opinion.jumped_ms : ms;
}

static int64_t nth_reading(const struct agreed_clock *c, const struct agreement_poll *poll,
                           enum reading kind, size_t place)
{
    int64_t values[AGREEMENT_NODES_MAX];
    for (size_t i = 0; i < poll->count; i++)
        values[i] = reading_of(c, poll->heard[i], kind);
    return agreement_nth_lowest(values, poll->count, place);
}

static void compare_with_own(struct agreed_clock *c, const struct agreement_poll *poll)
{
    size_t close = 0;
    for (size_t i = 0; i < poll->count; i++) {
        int64_t ms = reading_of(c, poll->heard[i], EARLIEST);
        close += llabs(ms) <= NOTICE_MS;
        if (llabs(ms) > llabs(c->verdict.farthest_ms)) {
            c->verdict.farthest_ms = ms;
            c->verdict.farthest_id = poll->heard[i]->id;
        }
    }
    c->verdict.confirmed = close >= poll->majority;
}

/* Rule 19.8. Before the registration, the image may have an older record. */
static void count_alone(struct node *n)
{
    struct agreed_clock *c = n->agreement->clock;
    struct verdict *v = &c->verdict;
    int64_t confirmed_ms = meta_confirmed_ms(n->image);
    if (confirmed_ms == 0 || n->broker_epoch == 0 || KB_MUTANT("defaults-lone-broker-waits"))
        return;
    if (c->confirmed_offset_ms == INT64_MIN)
        c->confirmed_offset_ms = confirmed_ms - (int64_t)node_now(n);
    int64_t least_ms = c->confirmed_offset_ms - c->own.offset_ms;
    int64_t own_ms = -jumped_ms(n, UINT64_MAX);
    v->known = v->alone = true;
    v->reached_ms = v->steady_ms = least_ms < own_ms ? least_ms : own_ms;
    v->latest_ms = least_ms > 0 ? least_ms : 0;
}

void agreed_clock_count(struct node *n)
{
    struct agreed_clock *c = n->agreement->clock;
    struct agreement_member *own = &n->agreement->own;
    struct verdict *v = &c->verdict;
    struct agreement_poll poll;
    own->has_clock = true;
    own->offset_min_ms = own->offset_max_ms = c->own.offset_ms;
    own->opinion.jumped_ms = jumped_ms(n, UINT64_MAX);
    agreement_poll(n, &poll);
    *v = (struct verdict){.known = poll.count >= poll.majority};
    if (poll.count == 0)
        return;
    compare_with_own(c, &poll);
    size_t upper = v->known ? poll.majority : poll.count;
    int64_t not_passed_ms = nth_reading(c, &poll, LATEST, upper);
    /* A clock that was set back may be behind by less than a round trip can show. */
    if (c->was_set_back || nth_reading(c, &poll, EARLIEST, upper) > ROUNDING_MS)
        v->latest_ms = not_passed_ms > 0 ? not_passed_ms : 0;
    if (!v->known) {
        if (poll.alone)
            count_alone(n);
        return;
    }
    size_t lower = poll.count + 1 - poll.majority;
    v->reached_ms = nth_reading(c, &poll, EARLIEST, lower);
    v->steady_ms = nth_reading(c, &poll, WITHOUT_JUMPS, lower);
    if (v->reached_ms > TOLERANCE_MS)
        v->wall_ms = v->reached_ms;
    if (not_passed_ms < -TOLERANCE_MS)
        v->wall_ms = v->latest_ms = not_passed_ms;
    coord_clock_forget_below(&c->own, c->own.offset_ms + v->steady_ms - TOLERANCE_MS);
}

/* ---- the time ---- */

int64_t node_wall_ms(struct node *n)
{
    int64_t own_ms = read_own(n);
    if (KB_MUTANT("agree-appends-own-time"))
        return own_ms;
    if (KB_MUTANT("agree-appends-later-time"))
        return node_latest_ms(n);
    return own_ms + n->agreement->clock->verdict.wall_ms;
}

int64_t node_latest_ms(struct node *n)
{
    int64_t own_ms = read_own(n);
    if (KB_MUTANT("delay-counts-from-own-time"))
        return own_ms;
    return own_ms + n->agreement->clock->verdict.latest_ms;
}

int64_t node_delay_start_ms(struct node *n)
{
    int64_t wall_ms = node_wall_ms(n);
    int64_t latest_ms = node_latest_ms(n);
    return n->agreement->clock->was_set_back || llabs(latest_ms - wall_ms) <= TOLERANCE_MS
               ? latest_ms
               : wall_ms;
}

/* Before the registration, the image may lack most nodes. */
static bool is_known(const struct node *n)
{
    return n->agreement->clock->verdict.known && n->broker_epoch != 0;
}

static int64_t due_offset_ms(struct node *n, uint64_t age_ms)
{
    const struct verdict *v = &n->agreement->clock->verdict;
    if (KB_MUTANT("agree-jump-holds-new-records"))
        return v->steady_ms;
    int64_t own_ms = -jumped_ms(n, age_ms < COORD_CLOCK_MEMORY_MS ? age_ms + SPREAD_MS : age_ms);
    if (KB_MUTANT("agree-expires-by-own-clock"))
        return own_ms;
    int64_t ms = own_ms < v->reached_ms ? own_ms : v->reached_ms;
    return ms > v->steady_ms ? ms : v->steady_ms;
}

int64_t node_due_ms(struct node *n, int64_t age_ms)
{
    int64_t own_ms = read_own(n);
    return is_known(n) ? own_ms + due_offset_ms(n, (uint64_t)age_ms) : NODE_TIME_UNKNOWN;
}

int64_t node_due_or_own_ms(struct node *n, int64_t age_ms)
{
    int64_t own_ms = read_own(n);
    bool agreed = is_known(n) && !n->agreement->clock->verdict.alone;
    return own_ms + (agreed ? due_offset_ms(n, (uint64_t)age_ms) : -jumped_ms(n, UINT64_MAX));
}

/* ---- for the operator ---- */

int64_t node_clock_error_ms(struct node *n)
{
    return -n->agreement->clock->verdict.wall_ms;
}

bool node_clock_held_ms(struct node *n, int64_t *ret_ms)
{
    if (!is_known(n))
        return false;
    int64_t ms = n->agreement->clock->verdict.wall_ms - due_offset_ms(n, UINT64_MAX);
    *ret_ms = ms > TOLERANCE_MS ? ms : 0;
    return true;
}

/* Rounded, so that a notice keeps its text. */
static void print_span(struct kb_buf *text, int64_t ms)
{
    long long minutes = (llabs(ms) + 30000) / 60000;
    if (minutes < 120)
        kb_buf_printf(text, "%lld min", minutes);
    else if (minutes < 48LL * 60)
        kb_buf_printf(text, "%lld hours", (minutes + 30) / 60);
    else
        kb_buf_printf(text, "%lld days", (minutes + 720) / 1440);
}

static void print_difference(struct kb_buf *text, int64_t others_ms)
{
    kb_buf_printf(text, "its clock is ");
    print_span(text, others_ms);
    kb_buf_printf(text, " %s ", others_ms < 0 ? "ahead of" : "behind");
}

void agreed_clock_report(struct node *n)
{
    const struct verdict *v = &n->agreement->clock->verdict;
    enum node_notice_severity severity = NODE_NOTICE_WARNING;
    struct kb_buf text = {0};
    int64_t held_ms = 0;
    if (llabs(v->wall_ms) > NOTICE_MS) {
        severity = NODE_NOTICE_PROBLEM;
        print_difference(&text, v->wall_ms);
        kb_buf_printf(&text, "the majority's, whose time it uses instead. Correct the clock. "
                             "The node needs no restart.");
    } else if (!v->confirmed && llabs(v->farthest_ms) > NOTICE_MS) {
        print_difference(&text, v->farthest_ms);
        kb_buf_printf(&text,
                      "that of node %d, and no majority decides. Data expires by the earlier "
                      "time. Correct the wrong clock.",
                      v->farthest_id);
    } else if (v->alone && node_clock_held_ms(n, &held_ms) && held_ms > NOTICE_MS) {
        kb_buf_printf(&text, "data expires ");
        print_span(&text, held_ms);
        kb_buf_printf(&text, " late, because no other node has confirmed its clock since it "
                             "started. Start another node, or remove those that are gone for "
                             "good.");
    } else if (node_clock_held_ms(n, &held_ms) && held_ms > NOTICE_MS) {
        kb_buf_printf(&text, "the time jumped ahead by ");
        print_span(&text, held_ms);
        kb_buf_printf(&text, ". Records, offsets and deleted topics from before the jump expire up "
                             "to that much later; newer ones are not affected. If the time is "
                             "right, restart the node to release them, or wait 7 days.");
    }
    if (text.size == 0)
        (void)node_notice_clear(n, "clock");
    else if (node_notice_set(n, "clock", severity, "%s", (const char *)text.data))
        kb_log_warn("node", "event=clock_doubted why=\"%s\"", (const char *)text.data);
    kb_buf_release(&text);
}
