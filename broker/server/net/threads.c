/* The network threads. Each runs an event loop and a srv_net of its own. */
#include "broker/server/base/thread.h"
#include "broker/server/net/relay_private.h"
#include "proto/base/assert.h"
#include "proto/base/mutant.h"

enum {
    POOL_KEEP_BYTES = 512 * 1024,
    STEPS_PER_ROUND = 2,
    REPORT_DELAY_MS = 100, /* a report that is not urgent waits this long for the loop to wake */
};

void srv_relay_enqueue(struct srv_relay *r, enum srv_direction direction)
{
    if (r->shared.queued[direction])
        return;
    r->shared.queued[direction] = true;
    TAILQ_INSERT_TAIL(&r->thread->queues[direction], r, shared.links[direction]);
    r->thread->queued[direction]++;
}

void srv_relay_dequeue(struct srv_relay *r, enum srv_direction direction)
{
    if (!r->shared.queued[direction])
        return;
    r->shared.queued[direction] = false;
    TAILQ_REMOVE(&r->thread->queues[direction], r, shared.links[direction]);
    r->thread->queued[direction]--;
}

/* ---- on a network thread ---- */

static void on_report_timer(void *arg)
{
    struct srv_net_thread *t = arg;
    t->has_urgent_report = true;
}

static void notify_loop(struct srv_net_thread *t)
{
    bool urgent = t->has_urgent_report;
    t->has_urgent_report = false;
    if (t->queued[SRV_TO_LOOP] == 0)
        return;
    if (urgent)
        srv_wakeup_signal(&t->all->wakeup);
    else if (!kb_timer_armed(t->report_timer) && !KB_MUTANT("late-report-wakes-nobody"))
        kb_timer_arm(t->report_timer, REPORT_DELAY_MS);
}

/* True if more may be due. */
static bool finish_round(struct srv_net_thread *t)
{
    bool moved = true;
    srv_loop_slice_reset(&t->loop);
    for (int i = 0; i < STEPS_PER_ROUND && moved; i++) {
        srv_wakeup_clear(&t->wakeup);
        t->woken_ms = 0;
        for (size_t n = t->queued[SRV_TO_THREAD]; n > 0; n--)
            srv_carrier_take_orders(t);
        moved = srv_net_step(t->net);
        notify_loop(t);
    }
    srv_loop_slice_reset(&t->loop);
    (void)pthread_mutex_lock(&t->lock);
    t->stats = t->net->stats;
    (void)pthread_mutex_unlock(&t->lock);
    return moved;
}

static void *run(void *arg)
{
    struct srv_net_thread *t = arg;
    while (!t->stopping) {
        bool more = finish_round(t) || t->stopping || !srv_wakeup_may_sleep(&t->wakeup);
        srv_loop_run_once(&t->loop, !more);
        srv_wakeup_clear(&t->wakeup);
        notify_loop(t);
    }
    (void)finish_round(t); /* the last responses */
    return NULL;
}

/* ---- on the state loop ---- */

static void wake(struct srv_net_thread *t)
{
    if (t->woken_ms == 0)
        t->woken_ms = kb_env_now_ms(t->net->owner);
    srv_wakeup_signal(&t->wakeup);
    srv_net_threads_sample(t->all);
}

void srv_net_threads_collect(struct srv_net_threads *all)
{
    srv_wakeup_clear(&all->wakeup);
    for (struct srv_net_thread *t = all->list; t < all->list + all->count; t++) {
        for (size_t n = t->queued[SRV_TO_LOOP]; n > 0; n--)
            srv_proxy_take_report(t);
    }
}

bool srv_net_threads_notify(struct srv_net_threads *all, bool busy)
{
    for (struct srv_net_thread *t = all->list; t < all->list + all->count; t++) {
        if (t->has_orders && t->queued[SRV_TO_THREAD] > 0 && !KB_MUTANT("orders-wake-nobody"))
            wake(t);
        t->has_orders = false;
    }
    return busy || !srv_wakeup_may_sleep(&all->wakeup);
}

void srv_net_threads_add_stats(struct srv_net_threads *all, struct srv_net_stats *sum)
{
    for (struct srv_net_thread *t = all->list; t < all->list + all->count; t++) {
        (void)pthread_mutex_lock(&t->lock);
        sum->bytes_read += t->stats.bytes_read;
        sum->cold_reads += t->stats.cold_reads;
        sum->sendfile_bytes += t->stats.sendfile_bytes;
        (void)pthread_mutex_unlock(&t->lock);
    }
}

static int add_thread(struct srv_net *net, unsigned total)
{
    static const struct srv_net_options options = {.pool_keep_bytes = POOL_KEEP_BYTES};
    struct srv_net_thread *t = &net->threads->list[net->threads->count];
    int r = srv_loop_init(&t->loop);
    if (r < 0)
        return r;
    net->threads->count++;
    t->all = net->threads;
    (void)pthread_mutex_init(&t->lock, NULL);
    for (int i = 0; i < SRV_DIRECTIONS; i++)
        TAILQ_INIT(&t->queues[i]);
    t->net = srv_net_new(&options, net->owner, &t->loop, net->disk);
    t->net->of_carriers = true;
    t->net->rest_bytes_max = SRV_READ_AHEAD_BYTES / 2 / total;
    t->report_timer = srv_timer_new(&t->loop.timers, net->owner, on_report_timer, t);
    r = srv_wakeup_init(&t->wakeup, t->loop.events, NULL, NULL);
    if (r == 0)
        r = srv_thread_start("kv-net", run, t, &t->id);
    t->running = r == 0;
    return r;
}

int srv_net_start_threads(struct srv_net *net, unsigned count)
{
    if (count == 0)
        return 0;
    net->threads = kb_new(struct srv_net_threads);
    net->threads->shared_count = 1;
    net->threads->list = kb_new_array(struct srv_net_thread, count);
    int r = srv_wakeup_init(&net->threads->wakeup, net->loop->events, NULL, NULL);
    while (r == 0 && net->threads->count < count)
        r = add_thread(net, count);
    return r;
}

static void stop_thread(struct srv_net_thread *t)
{
    t->stopping = true;
    srv_wakeup_signal(&t->wakeup);
    if (t->running)
        (void)pthread_join(t->id, NULL);
    srv_net_halt(t->net);
    (void)srv_net_free(t->net);
    (void)kb_timer_free(t->report_timer);
    srv_wakeup_release(&t->wakeup);
    srv_loop_release(&t->loop);
}

void srv_net_stop_threads(struct srv_net *net)
{
    struct srv_net_threads *all = net->threads;
    struct srv_conn *c = NULL;
    for (unsigned i = 0; i < all->count; i++)
        stop_thread(&all->list[i]);
    TAILQ_FOREACH(c, &net->conns, all)
    {
        if (srv_conn_is_proxy(c))
            srv_proxy_abandon(c);
    }
    KB_ASSERT(all->ahead_bytes == 0);
    for (unsigned i = 0; i < all->count; i++)
        (void)pthread_mutex_destroy(&all->list[i].lock);
    srv_wakeup_release(&all->wakeup);
    (void)kb_free(all->list);
    net->threads = kb_free(all);
}
