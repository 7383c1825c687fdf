#include "broker/node/quorum/witnesses.h"

#include "broker/node/base/notices.h"
#include "broker/node/peer/probe.h"
#include "broker/node/peer/route.h"
#include "broker/node/quorum/identity.h"

#define WAITING_NOTICE "bootstrap_waiting"

enum { ROUND_MS = 200, REPORT_EVERY_MS = 30000 };

struct witness {
    struct quorum_witnesses *all;
    const struct node_voter_config *address; /* in node.config */
    struct node_probe probe;
    bool empty;
};

struct quorum_witnesses {
    struct node *node;
    void (*all_empty)(struct node *);
    struct kb_timer *timer;
    struct kb_log_rate rate;
    struct witness *list; /* in the order of node.config */
    size_t unknown;       /* witnesses that have not yet responded that they have no cluster */
};

static void report_waiting(struct witness *s, const char *why)
{
    struct node *n = s->all->node;
    uint64_t suppressed = 0;
    if (node_now(n) < n->started_ms + NODE_UNREACHABLE_MS)
        return;
    (void)node_notice_set(n, WAITING_NOTICE, NODE_NOTICE_PROBLEM,
                          "it forms no new cluster until %s:%u, in kvorum.bootstrap.wait.for, is "
                          "known to be empty: %s.",
                          s->address->host, s->address->port, why);
    if (kb_log_rate_allow(&s->all->rate, node_now(n), REPORT_EVERY_MS, &suppressed))
        kb_log_warn("link",
                    "event=bootstrap_waiting address=%s:%u why=\"%s; a new cluster forms when "
                    "every node in kvorum.bootstrap.wait.for has responded\"",
                    s->address->host, s->address->port, why);
}

static void on_probed(void *arg, const struct node_probe_result *r)
{
    struct witness *s = arg;
    struct quorum_witnesses *w = s->all;
    if (r->hello == NULL) {
        report_waiting(s, r->refusal != NULL ? r->refusal : node_close_reason_text(r->reason));
    } else if (r->hello->cluster_id != NULL) {
        node_peer_add_voter(w->node, r->hello->node_id, s->address->host, s->address->port);
    } else {
        KB_ASSERT(!s->empty && w->unknown > 0);
        s->empty = true;
        if (--w->unknown == 0)
            w->all_empty(w->node);
    }
}

static void on_round(void *arg)
{
    struct quorum_witnesses *w = arg;
    struct node *n = w->node;
    bool over = w->unknown == 0 || node_identity_ready(n) || node_links_stopped(n);
    for (size_t i = 0; i < n->config.witnesses_count; i++) {
        struct witness *s = &w->list[i];
        if (over)
            node_probe_stop(&s->probe);
        else if (!node_probe_tick(&s->probe, node_now(n)) && !s->empty)
            node_probe_start(&s->probe, n, s->address->host, s->address->port, on_probed, s);
    }
    if (over)
        (void)node_notice_clear(n, WAITING_NOTICE);
    else
        kb_timer_arm(w->timer, ROUND_MS);
}

struct quorum_witnesses *quorum_witnesses_new(struct node *n, void (*all_empty)(struct node *))
{
    struct quorum_witnesses *w = kb_new(struct quorum_witnesses);
    size_t count = n->config.witnesses_count;
    KB_ASSERT(count > 0);
    *w = (struct quorum_witnesses){.node = n,
                                   .all_empty = all_empty,
                                   .timer = kb_timer_new(n->env, on_round, w),
                                   .list = kb_new_array(struct witness, count),
                                   .unknown = count};
    for (size_t i = 0; i < count; i++)
        w->list[i] = (struct witness){.all = w, .address = &n->config.witnesses[i]};
    kb_timer_arm(w->timer, 0);
    return w;
}

bool quorum_witnesses_are_empty(const struct quorum_witnesses *w)
{
    return w->unknown == 0;
}

struct quorum_witnesses *quorum_witnesses_free(struct quorum_witnesses *w)
{
    if (w != NULL) {
        (void)kb_timer_free(w->timer);
        (void)kb_free(w->list);
    }
    return kb_free(w);
}
