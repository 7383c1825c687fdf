#include "broker/node/coord/hints.h"

#include "broker/node/base/hold.h"
#include "broker/node/coord/group.h"
#include "broker/node/coord/private.h"
#include "broker/node/partition/remote.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/request/workarounds.h"
#include "broker/node/task/task.h"
#include "coordinator/groups/kafkajs.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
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

/* Behind a proxy for each broker, every broker sees a client at another address. */
static uint64_t key_without_host(struct group_reader reader)
{
    reader.client_host = KW_STR("");
    return key_of(&reader);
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
    if (has_new && h->stranded.count == 0)
        node_holds_run(h->node); /* the fetches that expect a hint */
    for (struct node_partition *p = node_partition_first(h->node);
         has_new && h->stranded.count > 0 && p != NULL; p = node_partition_next(p))
        node_partition_wake(p); /* the fetches that may get one */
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

static bool all_have_announced(const struct coord_hints *h, uint64_t now_ms)
{
    const struct meta_image *image = h->node->image;
    for (size_t i = 0; i < meta_image_brokers_count(image); i++) {
        const struct meta_broker *b = meta_image_broker_at(image, i);
        if (!b->fenced && !b->controller_only && !is_recent(&h->senders, (uint64_t)b->id, now_ms))
            return false;
    }
    return true;
}

/* A Fetch does not name its group, so the key may also be that of a healthy consumer, which would
 * skip or repeat records. Every coordinator must have confirmed that there is no such twin. */
static bool is_harmless(const struct coord_hints *h, uint64_t key, uint64_t now_ms)
{
    if (!all_have_announced(h, now_ms) && !KB_MUTANT("hint-needs-no-confirmation"))
        return false;
    if (is_recent(&h->spared, key, now_ms) && !KB_MUTANT("hint-ignores-twins"))
        return false;
    return h->spared.count < KEYS_MAX;
}

/* The member's JoinGroup may fail. But it may also be dead, while its twin gets the hints. */
static bool needs_another(const struct mention *stranded, uint64_t hinted_ms)
{
    return hinted_ms < stranded->first_ms || (stranded->last_ms >= hinted_ms + REPEAT_AFTER_MS &&
                                              hinted_ms < stranded->first_ms + REPEAT_FOR_MS);
}

bool coord_hints_are_pending(struct node_request *rq)
{
    return rq->node->coord->hints->stranded.count > 0 &&
           node_request_needs(rq, KW_WORKAROUND_FAILOVER_HINT);
}

bool coord_hints_take(struct node_request *rq, struct kw_str topic, int32_t partition)
{
    struct coord_hints *h = rq->node->coord->hints;
    if (h->hinted.count >= KEYS_MAX || !coord_hints_are_pending(rq))
        return false;
    uint64_t now_ms = node_now(rq->node);
    const struct group_reader sender = {kw_str_of(rq->client_host), rq->header.client_id, topic,
                                        partition};
    uint64_t key = key_of(&sender);
    if (!is_recent(&h->stranded, key, now_ms) && !KB_MUTANT("hint-needs-the-address"))
        key = key_without_host(sender);
    const struct mention *stranded = kb_map_get(&h->stranded, key);
    const struct mention *hinted = kb_map_get(&h->hinted, node_request_connection(rq));
    if (stranded == NULL || now_ms > stranded->last_ms + VALID_MS ||
        (hinted != NULL && !needs_another(stranded, hinted->last_ms)) ||
        !is_harmless(h, key, now_ms))
        return false;
    (void)mention(&h->hinted, node_request_connection(rq), now_ms);
    uint64_t similar = 0;
    if (kb_log_rate_allow(&h->rate, now_ms, VALID_MS, &similar))
        kb_log_info("groups", "event=failover_hint host=%s client_id=%s similar=%llu",
                    rq->client_host, KB_QUOTE_BYTES(sender.client_id.data, sender.client_id.size),
                    (unsigned long long)similar);
    return true;
}

static bool is_failing_over(struct node *n)
{
    return node_failover_until(n, LOAD_MS) > node_now(n);
}

/* Records would make kafkajs commit to the dead broker. It backs off after each such failure, and
 * the sixth crashes it. */
uint64_t coord_hints_expected_until(struct node_request *rq)
{
    struct node *n = rq->node;
    const struct coord_hints *h = n->coord->hints;
    if (!node_request_needs(rq, KW_WORKAROUND_FAILOVER_HINT) || !is_failing_over(n) ||
        kb_map_get(&h->hinted, node_request_connection(rq)) != NULL)
        return 0;
    bool nobody_is_stranded = h->stranded.count == 0 && all_have_announced(h, node_now(n));
    return nobody_is_stranded ? 0 : node_failover_until(n, LOAD_MS);
}

/* ---- on a coordinator ---- */

struct keys {
    uint64_t *all;
    size_t count, capacity;
};

struct announcement {
    struct keys stranded, spared;
    bool failed_over; /* the shard that is being listed */
};

static void add_key(struct keys *keys, uint64_t key)
{
    if (keys->count >= KEYS_MAX)
        return;
    kb_array_reserve(keys->all, keys->count, keys->capacity);
    keys->all[keys->count++] = key;
}

static void add_reader(void *arg, const struct group_reader *reader)
{
    struct announcement *a = arg;
    struct keys *keys = reader->is_stranded && a->failed_over ? &a->stranded : &a->spared;
    add_key(keys, key_of(reader));
    add_key(keys, key_without_host(*reader));
}

static bool is_loading(const struct node *n)
{
    const struct coord_shard *s = NULL;
    TAILQ_FOREACH(s, &n->coord->shards, entries)
    {
        if (s->type == &coord_groups && !s->loaded)
            return true;
    }
    return false;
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
    struct announcement a = {0};
    struct coord_hints *h = (struct coord_hints *)t;
    if (n->config.controller_only)
        return;
    for (const struct coord_shard *s = NULL; (s = coord_next(n, &coord_groups, s)) != NULL;) {
        a.failed_over = has_fenced_replica(s);
        group_shard_list_kafkajs(coord_machine(s), add_reader, &a);
    }
    bool some_are_stranded = a.stranded.count > 0 || h->stranded.count > 0;
    /* Without stranded members, it ends the wait for a hint. An incomplete list of spared members
     * must confirm nothing. */
    if ((some_are_stranded || (is_failing_over(n) && !is_loading(n))) &&
        a.spared.count < KEYS_MAX) {
        Kvorum__StrandedConsumers body = KVORUM__STRANDED_CONSUMERS__INIT;
        body.keys = a.stranded.all;
        body.n_keys = a.stranded.count;
        body.spared_keys = a.spared.all;
        body.n_spared_keys = a.spared.count;
        send_to_peers(n, &body);
        take_keys(h, n->config.node_id, &body);
        if (some_are_stranded)
            node_task_after(t, ANNOUNCE_MS, announce);
    }
    (void)kb_free(a.stranded.all);
    (void)kb_free(a.spared.all);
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
