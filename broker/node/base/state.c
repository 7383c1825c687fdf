/* The node's state and clocks. */
#include "broker/node/base/state.h"
#include "broker/node/base/timeouts.h"

enum { STANDSTILL_MS = 250 };     /* rule 7.3 */
enum { RECENT_PAUSE_MS = 60000 }; /* rule 7.9 */

void node_set_state(struct node *n, enum node_state state)
{
    KB_ASSERT(state != NODE_STARTING);
    KB_ASSERT(state != NODE_RUNNING || (n->broker_epoch != 0 && !n->fenced));
    if (n->state == state)
        return;
    kb_log_info("node", "event=state node=%d from=%s to=%s", n->config.node_id,
                node_state_name(n->state), node_state_name(state));
    n->state = state;
}

void node_panic_disk(struct node *n, const char *what, int err)
{
    kb_log_error("node", "event=disk_failed node=%d what=\"%s\" error=%s", n->config.node_id, what,
                 kb_err_name(err));
    n->state = NODE_FAILED;
    kb_env_exit(n->env, 1, what);
}

bool node_stood_still(struct node *n, uint64_t within_ms)
{
    uint64_t now_ms = node_now(n);
    return now_ms - n->tick_ms > STANDSTILL_MS ||
           (n->still_ms != 0 && now_ms - n->still_ms < within_ms);
}

/* After a pause, input and other timers may come before the tick. */
uint64_t node_paused_ms(struct node *n)
{
    uint64_t passed_ms = node_now(n) - n->tick_ms;
    return n->paused_ms + (passed_ms > STANDSTILL_MS ? passed_ms - STANDSTILL_MS : 0);
}

uint64_t node_resumed_ms(struct node *n, uint64_t now_ms)
{
    uint64_t passed_ms = now_ms > n->tick_ms ? now_ms - n->tick_ms : 0;
    bool is_long = passed_ms > STANDSTILL_MS && passed_ms > node_silence_ms(n) / 2;
    return is_long ? now_ms : n->resumed_ms;
}

uint64_t node_clock_tick(struct node *n, uint64_t now_ms)
{
    KB_ASSERT(now_ms >= n->tick_ms);
    uint64_t passed_ms = now_ms - n->tick_ms;
    uint64_t gap_ms = passed_ms > STANDSTILL_MS ? passed_ms - NODE_TICK_MS : 0;
    if (passed_ms > STANDSTILL_MS)
        n->still_ms = now_ms;
    if (passed_ms > STANDSTILL_MS)
        kb_log_warn("node", "event=standstill node=%d ms=%llu", n->config.node_id,
                    (unsigned long long)passed_ms);
    n->paused_ms = node_paused_ms(n);
    n->resumed_ms = node_resumed_ms(n, now_ms);
    if (passed_ms > n->last_pause_ms || now_ms >= n->last_pause_until_ms) {
        n->last_pause_ms = passed_ms;
        n->last_pause_until_ms = now_ms + RECENT_PAUSE_MS;
    }
    n->tick_ms = now_ms;
    return gap_ms;
}

void node_listener_bound(struct node *n, const struct node_listener_config *config,
                         const struct kb_listener *bound)
{
    struct node_listener_config *own = &n->config.listeners[config - n->config.listeners];
    if (own->advertised_port == 0)
        own->advertised_port = kb_listener_port(bound);
}
