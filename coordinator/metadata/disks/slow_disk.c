/* Marks slow disks, and moves leaderships and ISRs away from them (rule 9.10). */
#include "coordinator/metadata/controller_private.h"
#include "coordinator/metadata/topic_config.h"
#include "proto/base/assert.h"
#include "proto/base/quote.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "proto/cluster/field.h"
#include "proto/cluster/space.h"

enum {
    WAIT_FACTOR = 4, /* over the other brokers' median */
    LAG_MS = 3000,
    LAG_SAMPLES = 4,
    SAMPLE_VALID_MS = 30000, /* beside a slow disk, the others have little to write */
    IDLE_MS = 10000,
    PERIOD_MS = 10000,
    BEST_VALID_MS = 3600000,
    BEST_FACTOR = 8, /* workloads differ by up to four times on one healthy disk */
    RECOVERY_FACTOR_MAX = 20,
    WALK_MS = 1000,
    COPIES_MIN = 2,
};

struct disk {
    const struct meta_broker *broker;
    const struct meta_directory *directory; /* NULL: the broker reports its only disk */
    struct meta_disk_watch *watch;
    bool slow;
};

/* ---- finding slow disks ---- */

/* Whether more than half of the other busy disks wait far less. */
static bool lags(const struct meta_plan *plan, const struct disk *d, uint64_t wait_us)
{
    const struct meta_controller *c = plan->c;
    size_t others = 0;
    size_t faster = 0;
    if (d->slow) /* a slow disk must be well below the limits to count as normal again */
        wait_us *= 2;
    if (wait_us <= (uint64_t)c->config.slow_disk.wait_ms * 1000)
        return false;
    for (size_t i = 0; i < c->sessions_count; i++) {
        const struct meta_session *s = c->sessions[i];
        for (size_t k = 0; meta_plan_broker_live(plan, s->broker_id) && k < s->disks_count; k++) {
            const struct meta_disk_watch *w = &s->disks[k];
            if (w == d->watch || w->sampled_ms == 0 ||
                plan->now_ms >= w->sampled_ms + SAMPLE_VALID_MS)
                continue;
            others++;
            faster += wait_us / WAIT_FACTOR > w->wait_us;
        }
    }
    return 2 * faster > others;
}

static void note_rate(struct meta_disk_watch *w, uint64_t now_ms, uint64_t bytes)
{
    w->period.bytes += bytes;
    if (w->period.since_ms != 0 && now_ms < w->period.since_ms + PERIOD_MS)
        return;
    uint64_t rate = w->period.since_ms != 0 ? w->period.bytes / (now_ms - w->period.since_ms) * 1000
                                            : 0;
    if (rate >= w->best_rate || now_ms >= w->best_ms + BEST_VALID_MS) {
        w->best_rate = rate;
        w->best_ms = now_ms;
    }
    w->period.since_ms = now_ms;
    w->period.bytes = 0;
}

/* On equal, saturated disks the whole queue forms at one of them. Only its rate tells that apart
 * from a slow disk. */
static bool is_overloaded(const struct meta_controller *c, const struct meta_disk_watch *w,
                          uint64_t now_ms)
{
    uint64_t rate = w->lag.bytes / (now_ms - w->lag.since_ms) * 1000;
    return rate >= c->config.slow_disk.busy_bytes && rate >= w->best_rate / BEST_FACTOR;
}

/* Returns true when the disk has lagged for long enough without being overloaded. */
static bool is_found_slow(const struct meta_plan *plan, const struct disk *d,
                          const struct meta_disk_sample *sample)
{
    struct meta_disk_watch *w = d->watch;
    uint64_t now_ms = plan->now_ms;
    bool idle = now_ms >= w->sampled_ms + IDLE_MS;
    if (idle || (sample->wait_us != 0 && !lags(plan, d, sample->wait_us)))
        w->lag.since_ms = 0;
    if (sample->wait_us == 0)
        return false;
    w->wait_us = sample->wait_us;
    w->sampled_ms = now_ms;
    if (!lags(plan, d, sample->wait_us))
        return false;
    if (w->lag.since_ms == 0) { /* The lag began at some time after the previous heartbeat. */
        w->lag.since_ms = w->heard_ms != 0 ? w->heard_ms : now_ms;
        w->lag.bytes = w->lag.samples = 0;
    }
    w->lag.bytes += sample->bytes;
    if (++w->lag.samples < LAG_SAMPLES || now_ms < w->lag.since_ms + LAG_MS)
        return false;
    bool overloaded = is_overloaded(plan->c, w, now_ms);
    w->lag.since_ms = now_ms;
    w->lag.bytes = w->lag.samples = 0;
    return !overloaded || KB_MUTANT("overload-counts-as-slow");
}

static void emit_directory_mark(struct meta_result *result, const struct disk *d, bool slow)
{
    Kc__BrokerDirectory change = KC__BROKER_DIRECTORY__INIT;
    KC_SET(&change, slow, slow);
    meta_emit_directory_change(result, d->broker, d->directory, change);
    meta_note(result, "event=broker_disk_%s broker=%d wait_ms=%llu dir=%s",
              slow ? "slow" : "fast_again", d->broker->id,
              (unsigned long long)(d->watch->wait_us / 1000), KB_QUOTE(d->directory->path));
}

static void emit_mark(struct meta_result *result, const struct disk *d, bool slow)
{
    const struct meta_broker *b = d->broker;
    Kc__BrokerChangeRecord change = KC__BROKER_CHANGE_RECORD__INIT;
    KB_ASSERT(slow != d->slow);
    if (d->directory != NULL) {
        emit_directory_mark(result, d, slow);
        return;
    }
    KC_SET(&change, broker_id, b->id);
    KC_SET(&change, broker_epoch, b->epoch);
    KC_SET(&change, slow, slow);
    meta_records_add(&result->records, META_RECORD(BROKER_CHANGE, .broker_change = &change));
    meta_note(result, "event=broker_disk_%s broker=%d wait_ms=%llu", slow ? "slow" : "fast_again",
              b->id, (unsigned long long)(d->watch->wait_us / 1000));
}

static bool has_recovered(const struct meta_plan *plan, const struct meta_disk_watch *w)
{
    const struct meta_slow_disk_config *config = &plan->c->config.slow_disk;
    uint64_t factor = UINT64_C(1) << w->relapses;
    factor = factor < RECOVERY_FACTOR_MAX ? factor : RECOVERY_FACTOR_MAX;
    if (config->wait_ms == 0 || KB_MUTANT("slow-disk-returns-at-once"))
        return true;
    bool lagging = w->lag.since_ms != 0 && plan->now_ms < w->sampled_ms + config->recovery_ms;
    return !lagging && plan->now_ms >= w->slow_ms + factor * config->recovery_ms;
}

/* ---- doing without them ---- */

static size_t copies_needed(const struct meta_image *image, const struct meta_partition *p)
{
    int32_t minimum = meta_min_isr(image, p);
    return minimum > COPIES_MIN || KB_MUTANT("slow-disk-leaves-one-copy") ? (size_t)minimum
                                                                          : COPIES_MIN;
}

bool meta_isr_spares_slow(const struct meta_image *image, const struct meta_partition *p)
{
    size_t fit = 0;
    for (size_t i = 0; i < p->isr_count; i++) {
        const struct meta_broker *b = meta_image_broker(image, p->isr[i]);
        struct meta_replica_disk disk = meta_replica_disk(image, p, p->isr[i]);
        fit += b != NULL && meta_broker_active(b) && !disk.offline && !disk.stalled && !disk.slow;
    }
    return fit >= copies_needed(image, p);
}

/* A broker that has just given up a leadership would give it back. */
static bool can_take_over(const struct meta_plan *plan, const struct meta_partition *p, int32_t id)
{
    const struct meta_session *s = meta_session_find(plan->c, id);
    return meta_partition_in_isr(p, id) && meta_plan_fit(plan, p, id) &&
           (s == NULL || s->gave_up_ms == 0 || plan->now_ms >= s->gave_up_ms + META_GAVE_UP_MS);
}

static void visit_slow(struct meta_plan *plan, const struct meta_partition *p, void *arg)
{
    const struct disk *d = arg;
    int32_t slow = d->broker->id;
    int32_t others[META_REPLICAS_MAX];
    size_t count = 0;
    size_t fit = 0;
    struct meta_change ch;
    if (p->leader < 0 || !meta_partition_in_isr(p, slow) ||
        (d->directory != NULL &&
         !kb_uuid_equal(meta_replica_directory(p, slow), &d->directory->id)))
        return;
    for (size_t i = 0; i < p->isr_count; i++) {
        fit += meta_plan_fit(plan, p, p->isr[i]);
        if (p->isr[i] != slow)
            others[count++] = p->isr[i];
    }
    meta_change_begin(&ch, p);
    for (size_t i = 0; i < p->replicas_count && ch.leader == slow; i++) {
        if (can_take_over(plan, p, p->replicas[i]) && !KB_MUTANT("slow-disk-keeps-leading"))
            ch.leader = p->replicas[i];
    }
    if (ch.leader != slow && fit >= copies_needed(plan->c->image, p)) {
        meta_change_set_isr(&ch, plan, others, count);
        KB_ASSERT(ch.isr_count >= (size_t)meta_min_isr(plan->c->image, p));
    }
    (void)meta_change_emit(&ch, plan);
}

static void take_sample(struct meta_plan *plan, struct disk *d,
                        const struct meta_disk_sample *sample)
{
    struct meta_controller *c = plan->c;
    struct meta_disk_watch *w = d->watch;
    uint64_t now_ms = plan->now_ms;
    note_rate(w, now_ms, sample->bytes);
    bool found = is_found_slow(plan, d, sample) && c->config.slow_disk.wait_ms != 0;
    w->heard_ms = now_ms;
    if (found || (d->slow && w->slow_ms == 0))
        w->slow_ms = now_ms;
    if (found && !d->slow) {
        uint64_t calm_ms = (uint64_t)RECOVERY_FACTOR_MAX * c->config.slow_disk.recovery_ms;
        bool relapse = w->cleared_ms != 0 && now_ms < w->cleared_ms + calm_ms;
        w->relapses = relapse ? w->relapses + (w->relapses < 8) : 0;
        w->walked_ms = 0;
        emit_mark(plan->result, d, true);
    } else if (d->slow && has_recovered(plan, w)) {
        w->cleared_ms = now_ms;
        c->unbalanced = true;
        emit_mark(plan->result, d, false);
    } else if (d->slow && (w->walked_ms == 0 || now_ms >= w->walked_ms + WALK_MS)) {
        /* Again and again, because ISRs grow, minimums fall and topics are created. */
        w->walked_ms = meta_walk(plan, d->broker->id, visit_slow, d) ? now_ms : 0;
    }
}

static struct meta_disk_watch *watch_of(struct meta_session *s, const struct kb_uuid *directory)
{
    for (size_t i = 0; i < s->disks_count; i++) {
        if (kb_uuid_equal(&s->disks[i].directory, directory))
            return &s->disks[i];
    }
    kb_array_reserve(s->disks, s->disks_count, s->disks_capacity);
    s->disks[s->disks_count] = (struct meta_disk_watch){.directory = *directory};
    return &s->disks[s->disks_count++];
}

void meta_slow_disk_heartbeat(struct meta_plan *plan, const struct meta_broker *b,
                              const struct meta_heartbeat_request *req)
{
    struct meta_session *s = meta_session_get(plan->c, b->id);
    KB_ASSERT(!b->fenced);
    if (req->directories_count == 0) {
        struct disk whole = {b, NULL, watch_of(s, &(struct kb_uuid){{0}}), b->slow};
        take_sample(plan, &whole, &req->disk);
    }
    for (size_t i = 0; i < b->directories_count; i++) {
        const struct meta_directory *d = &b->directories[i];
        size_t k = 0;
        while (k < req->directories_count && !kb_uuid_equal(&req->directories[k].id, &d->id))
            k++;
        if (k == req->directories_count || d->failed || d->path == NULL)
            continue;
        struct disk one = {b, d, watch_of(s, &d->id), d->slow};
        one.watch->almost_full = kc_volume_is_almost_full(req->directories[k].free_bytes,
                                                          req->directories[k].total_bytes);
        take_sample(plan, &one, &req->directories[k].sample);
    }
}
