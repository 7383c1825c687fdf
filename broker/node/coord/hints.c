#include "broker/node/coord/hints.h"

#include "broker/node/coord/group.h"
#include "broker/node/coord/private.h"
#include "broker/node/partition/remote.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/request/workarounds.h"
#include "broker/node/task/task.h"
#include "coordinator/groups/kafkajs.h"
#include "proto/base/crc32c.h"
#include "proto/base/quote.h"

enum {
    ANNOUNCE_MS = 500, /* between a coordinator's messages, while members are stranded */
    VALID_MS = 1200,   /* of a message */
    LOAD_MS = 300,     /* from the fencing of a broker until its groups are usually loaded */
    KEYS_MAX = 100000, /* further partitions get no hint */
    REPEAT_AFTER_MS = 2000,
    REPEAT_FOR_MS = 10000,
};

/* The value of all maps. */
struct mention {
    uint64_t first_ms;
    uint64_t last_ms;
};

struct coord_hints {
    struct node_task announcer; /* first */
    struct node *node;
    struct kb_timer *expiry;
    struct kb_map stranded; /* key, as in StrandedConsumers -> when it was announced */
    struct kb_map spared;   /* likewise */
    struct kb_map senders;  /* node id -> when its announcement came */
    struct kb_map hinted;   /* connection -> when it got a hint */
    struct kb_log_rate rate;
};

static uint64_t key_of(const struct group_reader *s)
{
    uint8_t index[4];
    kb_put_be32(index, (uint32_t)s->partition);
    uint32_t client = kb_crc32c(0, s->client_host.data, (size_t)s->client_host.size);
    if (s->client_id.size > 0)
        client = kb_crc32c(client, s->client_id.data, (size_t)s->client_id.size);
    uint32_t topic = kb_crc32c(0, s->topic.data, (size_t)s->topic.size);
    return (uint64_t)client << 32 | kb_crc32c(topic, index, sizeof(index));
}

/* Returns whether the key is new. */
static bool mention(struct kb_map *map, uint64_t key, uint64_t now_ms)
{
    struct mention *m = kb_map_get(map, key);
    bool is_new = m == NULL || now_ms > m->last_ms + VALID_MS;
    if (m == NULL && map->count >= KEYS_MAX)
        return false;
    if (m == NULL) {
        m = kb_new(struct mention);
        (void)kb_map_put(map, key, m);
    }
    *m = (struct mention){is_new ? now_ms : m->first_ms, now_ms};
    return is_new;
}

static void forget_all(struct kb_map *map)
{
    struct mention *m = NULL;
    for (size_t cursor = 0; (m = kb_map_next(map, &cursor, NULL)) != NULL;)
        (void)kb_free(m);
    kb_map_release(map);
}

/* ---- on every broker ---- */

static void on_expiry(void *arg)
{
    struct coord_hints *h = arg;
    forget_all(&h->stranded);
    forget_all(&h->spared);
    forget_all(&h->senders);
    forget_all(&h->hinted);
}

static void take_keys(struct coord_hints *h, int32_t sender, const Kvorum__StrandedConsumers *m)
{
    uint64_t now_ms = node_now(h->node);
    bool has_new = mention(&h->senders, (uint64_t)sender, now_ms);
    for (size_t i = 0; i < m->n_keys; i++)
        has_new |= mention(&h->stranded, m->keys[i], now_ms);
    for (size_t i = 0; i < m->n_spared_keys; i++)
        (void)mention(&h->spared, m->spared_keys[i], now_ms);
    if (m->n_keys > 0 || !kb_timer_armed(h->expiry))
        kb_timer_arm(h->expiry, VALID_MS);
    for (struct node_partition *p = node_partition_first(h->node); has_new && p != NULL;
         p = node_partition_next(p))
        node_partition_wake(p); /* the fetches that wait */
}

void coord_hints_serve(struct node *n, const struct node_message *msg)
{
    struct coord_hints *h = n->coord->hints;
    take_keys(h, msg->peer->id, msg->m->stranded_consumers);
    if (h->stranded.count > 0 && node_task_is_idle(&h->announcer))
        coord_hints_look(h);
}

static bool is_recent(const struct kb_map *map, uint64_t key, uint64_t now_ms)
{
    const struct mention *m = kb_map_get(map, key);
    return m != NULL && now_ms <= m->last_ms + VALID_MS;
}

/* A Fetch does not name its group, so the key may also be that of a healthy consumer. Every
 * coordinator must have confirmed that no such twin would skip records. */
static bool is_harmless(const struct coord_hints *h, uint64_t key, uint64_t now_ms)
{
    const struct meta_image *image = h->node->image;
    for (size_t i = 0; i < meta_image_brokers_count(image); i++) {
        const struct meta_broker *b = meta_image_broker_at(image, i);
        if (!b->fenced && !b->controller_only && !is_recent(&h->senders, (uint64_t)b->id, now_ms))
            return false;
    }
    return h->spared.count < KEYS_MAX && !is_recent(&h->spared, key, now_ms);
}

/* The member's JoinGroup may fail. But it may also be dead, while its twin gets the hints. */
static bool needs_another(const struct mention *stranded, uint64_t hinted_ms)
{
    return hinted_ms < stranded->first_ms || (stranded->last_ms >= hinted_ms + REPEAT_AFTER_MS &&
                                              hinted_ms < stranded->first_ms + REPEAT_FOR_MS);
}

bool coord_hints_take(struct node_request *rq, struct kw_str topic, int32_t partition)
{
    struct coord_hints *h = rq->node->coord->hints;
    if (h->stranded.count == 0 || h->hinted.count >= KEYS_MAX ||
        !node_request_needs(rq, KW_WORKAROUND_FAILOVER_HINT))
        return false;
    uint64_t now_ms = node_now(rq->node);
    const struct group_reader sender = {kw_str_of(rq->client_host), rq->header.client_id, topic,
                                        partition};
    const struct mention *stranded = kb_map_get(&h->stranded, key_of(&sender));
    const struct mention *hinted = kb_map_get(&h->hinted, node_request_connection(rq));
    if (stranded == NULL || now_ms > stranded->last_ms + VALID_MS ||
        (hinted != NULL && !needs_another(stranded, hinted->last_ms)) ||
        !is_harmless(h, key_of(&sender), now_ms))
        return false;
    (void)mention(&h->hinted, node_request_connection(rq), now_ms);
    uint64_t similar = 0;
    if (kb_log_rate_allow(&h->rate, now_ms, VALID_MS, &similar))
        kb_log_info("groups", "event=failover_hint host=%s client_id=%s similar=%llu",
                    rq->client_host, KB_QUOTE_BYTES(sender.client_id.data, sender.client_id.size),
                    (unsigned long long)similar);
    return true;
}

/* Records would make kafkajs commit to the dead broker. Each such failure stops its fetching for up
 * to 5 s, and the sixth crashes it. */
uint64_t coord_hints_expected_until(struct node_request *rq)
{
    struct node *n = rq->node;
    if (!node_request_needs(rq, KW_WORKAROUND_FAILOVER_HINT) ||
        kb_map_get(&n->coord->hints->hinted, node_request_connection(rq)) != NULL)
        return 0;
    uint64_t until_ms = node_failover_until(n, LOAD_MS);
    return until_ms > node_now(n) && meta_kvorum_at_least(n->image, META_KVORUM_V10) ? until_ms : 0;
}

/* ---- on a coordinator ---- */

struct announcement {
    Kvorum__StrandedConsumers body;
    size_t capacity, spared_capacity;
    bool failed_over; /* the shard that is being listed */
};

static void add_key(void *arg, const struct group_reader *reader)
{
    struct announcement *a = arg;
    Kvorum__StrandedConsumers *m = &a->body;
    if (reader->is_stranded && a->failed_over && m->n_keys < KEYS_MAX) {
        kb_array_reserve(m->keys, m->n_keys, a->capacity);
        m->keys[m->n_keys++] = key_of(reader);
    } else if (!reader->is_stranded && reader->may_skip && m->n_spared_keys < KEYS_MAX) {
        kb_array_reserve(m->spared_keys, m->n_spared_keys, a->spared_capacity);
        m->spared_keys[m->n_spared_keys++] = key_of(reader);
    }
}

/* A former coordinator that still runs sends its members on by itself. */
static bool has_fenced_replica(const struct coord_shard *s)
{
    const struct meta_partition *m = node_partition_metadata(s->partition);
    for (size_t i = 0; m != NULL && i < m->replicas_count; i++) {
        const struct meta_broker *b = meta_image_broker(s->node->image, m->replicas[i]);
        if (b == NULL || b->fenced)
            return true;
    }
    return false;
}

static void send_to_peers(struct node *n, Kvorum__StrandedConsumers *body)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    struct node_peer *peer = NULL;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_STRANDED_CONSUMERS;
    m.stranded_consumers = body;
    for (size_t cursor = 0; (peer = node_peer_next(n, &cursor)) != NULL;) {
        struct node_link *l = node_peer_link(peer, NODE_DATA);
        if (l != NULL && l->dialled)
            node_link_send(l, &m, NULL);
    }
}

static void announce(struct node_task *t)
{
    struct node *n = t->node;
    struct announcement a = {.body = KVORUM__STRANDED_CONSUMERS__INIT};
    struct coord_hints *h = (struct coord_hints *)t;
    if (!meta_kvorum_at_least(n->image, META_KVORUM_V10) || n->config.controller_only)
        return;
    for (const struct coord_shard *s = NULL; (s = coord_next(n, &coord_groups, s)) != NULL;) {
        a.failed_over = has_fenced_replica(s);
        group_shard_list_kafkajs(coord_machine(s), add_key, &a);
    }
    /* An incomplete list of spared members must confirm nothing. */
    if ((a.body.n_keys > 0 || h->stranded.count > 0) && a.body.n_spared_keys < KEYS_MAX) {
        send_to_peers(n, &a.body);
        take_keys(h, n->config.node_id, &a.body);
        node_task_after(t, ANNOUNCE_MS, announce);
    }
    (void)kb_free(a.body.keys);
    (void)kb_free(a.body.spared_keys);
}

void coord_hints_look(struct coord_hints *h)
{
    node_task_cancel(&h->announcer);
    node_task_after(&h->announcer, 0, announce);
}

struct coord_hints *coord_hints_new(struct node *n)
{
    struct coord_hints *h = kb_new(struct coord_hints);
    node_task_init(&h->announcer, n);
    h->node = n;
    h->expiry = kb_timer_new(n->env, on_expiry, h);
    return h;
}

void coord_hints_free(struct coord_hints *h)
{
    on_expiry(h);
    (void)kb_timer_free(h->expiry);
    node_task_release(&h->announcer);
    (void)kb_free(h);
}
