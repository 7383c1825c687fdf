/* Decides which network thread has a connection. Waking a thread costs more than a small message,
 * so connections with small messages share as few threads as their load allows. All others stay on
 * their home threads, which are spread evenly. Everything here runs on the state loop. */
#include <sys/param.h>
#include <time.h>

#include "broker/server/net/relay_private.h"

enum {
    BLOCKED_MS = 5000,
    SMALL_BYTES = 32 << 10, /* in both directions, from one output to the next */
    EXCESS_BYTES_MAX = 8 * SMALL_BYTES,
    SAMPLE_US = 100000,
    WIDEN_PERCENT = 50,  /* of a core, on the busiest shared thread */
    NARROW_PERCENT = 20, /* twice this must stay below the above */
};

/* sendfile waits for the disk if a page was evicted just before, and that disk may hang. */
static bool is_blocked(struct srv_net_thread *t)
{
    uint64_t woken_ms = t->woken_ms;
    uint64_t now_ms = kb_env_now_ms(t->net->owner);
    if (woken_ms == 0 || now_ms < woken_ms + BLOCKED_MS)
        return false;
    kb_log_rate_warn(&t->all->blocked_rate, now_ms, "server",
                     "event=network_thread_blocked ms=%llu",
                     (unsigned long long)(now_ms - woken_ms));
    return true;
}

/* Links are few and heavy, so they are spread by themselves, starting at the other end. */
struct srv_net_thread *srv_net_threads_choose(struct srv_net_threads *all, bool is_link)
{
    struct srv_net_thread *best = NULL;
    for (struct srv_net_thread *t = all->list; t < all->list + all->count; t++) {
        if (!is_blocked(t) &&
            (best == NULL || t->relays[is_link] < best->relays[is_link] + is_link))
            best = t;
    }
    return best;
}

struct srv_net_thread *srv_relay_place(struct srv_relay *r)
{
    struct srv_placement *p = &r->proxy.placement;
    struct srv_net_threads *all = p->home->all;
    p->excess_bytes -= SMALL_BYTES;
    if (p->excess_bytes <= -EXCESS_BYTES_MAX || p->excess_bytes >= EXCESS_BYTES_MAX) {
        p->is_small = p->excess_bytes < 0;
        p->excess_bytes = p->is_small ? -EXCESS_BYTES_MAX : EXCESS_BYTES_MAX;
    }
    struct srv_net_thread *t = p->is_small ? &all->list[(p->home - all->list) % all->shared_count]
                                           : p->home;
    return t == r->thread || is_blocked(t) ? r->thread : t;
}

unsigned srv_net_threads_needed(unsigned shared_count, unsigned count, uint64_t busiest_percent)
{
    if (busiest_percent >= WIDEN_PERCENT)
        return MIN(2 * shared_count, count);
    return busiest_percent < NARROW_PERCENT ? (shared_count + 1) / 2 : shared_count;
}

static uint64_t cpu_us(const struct srv_net_thread *t)
{
    clockid_t clock = 0;
    struct timespec used = {0};
    if (pthread_getcpuclockid(t->id, &clock) == 0)
        (void)clock_gettime(clock, &used);
    return (uint64_t)used.tv_sec * 1000000 + (uint64_t)used.tv_nsec / 1000;
}

void srv_net_threads_sample(struct srv_net_threads *all)
{
    uint64_t passed_us = srv_now_us() - all->sampled_us;
    uint64_t busiest_us = 0;
    if (passed_us < SAMPLE_US)
        return;
    all->sampled_us += passed_us;
    for (unsigned i = 0; i < all->count; i++) {
        uint64_t used_us = cpu_us(&all->list[i]) - all->list[i].sampled_cpu_us;
        all->list[i].sampled_cpu_us += used_us;
        if (i < all->shared_count)
            busiest_us = MAX(busiest_us, used_us);
    }
    all->shared_count = srv_net_threads_needed(all->shared_count, all->count,
                                               100 * busiest_us / passed_us);
}
