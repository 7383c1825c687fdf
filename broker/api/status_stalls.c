/* What only a leader knows: that writes fail or wait, although the metadata shows a full ISR. */
#include "broker/api/status_stalls.h"

#include "broker/api/private_api.h"
#include "broker/node/partition/partition.h"

enum {
    NAMES_MAX = 5,
    FOLLOWERS_MAX = 8,
    SILENT_MS = 1000,  /* a follower fetches more often, even if there are no records */
    WAITING_MS = 5000, /* far above the latency of a busy cluster */
};

static Kvorum__StatusStall *stall_new(struct kb_arena *arena)
{
    Kvorum__StatusStall *s = kb_arena_alloc(arena, sizeof(*s));
    char **names = (char **)kb_arena_calloc(arena, NAMES_MAX, sizeof(*names));
    int32_t *followers = kb_arena_calloc(arena, FOLLOWERS_MAX, sizeof(*followers));
    if (s == NULL || names == NULL || followers == NULL)
        return NULL;
    kvorum__status_stall__init(s);
    s->names = names;
    s->followers = followers;
    return s;
}

static void add_follower(Kvorum__StatusStall *s, int32_t id)
{
    size_t i = 0;
    while (i < s->n_followers && s->followers[i] != id)
        i++;
    if (i == s->n_followers && i < FOLLOWERS_MAX)
        s->followers[s->n_followers++] = id;
}

/* The user's topics displace internal ones. */
static void add_partition(Kvorum__StatusStall *s, const char *name)
{
    size_t i = s->n_names < NAMES_MAX ? s->n_names++ : NAMES_MAX;
    KC_SET(s, partitions, s->partitions + 1);
    for (; i > 0 && strncmp(name, "__", 2) != 0 && strncmp(s->names[i - 1], "__", 2) == 0; i--) {
        if (i < NAMES_MAX)
            s->names[i] = s->names[i - 1];
    }
    if (i < NAMES_MAX)
        s->names[i] = kc_str(name);
}

static bool is_silent(const struct rep_inspect *in, const struct rep_inspect_peer *p,
                      uint64_t now_ms)
{
    return (p->in_isr || (p->in_elr && in->cut_off)) && p->heard_ms + SILENT_MS < now_ms;
}

static bool is_behind(const struct rep_inspect *in, const struct rep_inspect_peer *p,
                      uint64_t now_ms)
{
    return p->in_isr && p->durable < in->log_end && p->caught_up_ms != 0 &&
           p->caught_up_ms + WAITING_MS < now_ms;
}

static void check_partition(struct node_partition *p, struct kb_arena *arena,
                            Kvorum__StatusResponse *ret)
{
    const uint64_t now_ms = node_now(node_partition_node(p));
    const bool refuses = !node_partition_is_writable(p) && !node_partition_lacks_space(p);
    if (!refuses && node_partition_high_watermark(p) >= node_partition_log_end(p))
        return;
    Kvorum__StatusStall **stall = refuses ? &ret->refusing : &ret->waiting;
    struct rep_inspect in;
    int32_t isr = 0;
    bool counted = false;
    node_partition_replication(p, now_ms, &in);
    for (size_t i = 0; i < in.n_peers; i++)
        isr += in.peers[i].in_isr;
    for (size_t i = 0; i < in.n_peers && isr >= in.min_isr; i++) {
        const struct rep_inspect_peer *peer = &in.peers[i];
        if (peer->node_id == in.leader || !(refuses ? is_silent : is_behind)(&in, peer, now_ms))
            continue;
        if (*stall == NULL)
            *stall = stall_new(arena);
        if (*stall == NULL)
            return;
        if (!counted)
            add_partition(*stall, node_partition_name(p));
        add_follower(*stall, peer->node_id);
        counted = true;
    }
}

void api_status_stalls(struct node *n, struct kb_arena *arena, Kvorum__StatusResponse *ret)
{
    for (struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        if (node_partition_leads(p))
            check_partition(p, arena, ret);
    }
}
