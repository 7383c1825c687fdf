#include "broker/node/base/timeouts.h"

enum {
    SILENCE_MS = 1500, /* at the default session timeout, and the least that derives from any */
    SESSION_MS = 8000,
    SILENCE_HEARTBEATS = 3,
};

static uint64_t longer(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms > b_ms ? a_ms : b_ms;
}

static uint32_t within_session(const struct node *n, uint64_t ms)
{
    return ms < n->config.times.broker_session ? (uint32_t)ms : n->config.times.broker_session;
}

uint32_t node_silence_ms(const struct node *n)
{
    uint64_t scaled_ms = (uint64_t)n->config.times.broker_session * SILENCE_MS / SESSION_MS;
    uint64_t beats_ms = (uint64_t)SILENCE_HEARTBEATS * n->config.times.broker_heartbeat;
    return within_session(n, longer(SILENCE_MS, longer(scaled_ms, beats_ms)));
}

uint32_t node_dead_link_ms(const struct node *n)
{
    return within_session(n, UINT64_C(2) * node_silence_ms(n));
}

uint32_t node_takeover_scan_ms(const struct node *n)
{
    return (uint32_t)(longer(SILENCE_MS, node_silence_ms(n)) / 5);
}

void node_note_looks_dead(struct node *n)
{
    n->looked_dead_ms = node_now(n);
}

bool node_looks_dead(const struct node *n)
{
    return n->looked_dead_ms >= n->heartbeat_ms;
}

uint64_t node_failover_ms(const struct node *n)
{
    uint64_t replaced_ms = node_looks_dead(n) ? node_silence_ms(n) : n->config.times.broker_session;
    return replaced_ms + UINT64_C(2) * node_silence_ms(n);
}
