#include "broker/api/fetch_session.h"

#include "broker/node/base/shares.h"
#include "broker/node/coord/hints.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/quorum/freshness.h"

#include "proto/base/crc32c.h"
#include "proto/base/siphash.h"
#include "proto/kafka/roles.h"

struct api_fetch_sessions {
    struct fetch_session *by_id;
    TAILQ_HEAD(, fetch_session) lru; /* least recently used first */
    size_t count;
    size_t bytes;             /* of all of them */
    uint32_t top_application; /* that holds the most */
    uint64_t next_tally_ms;
    /* The sessions that are kept between two requests of a connection. */
    struct kb_map by_connection;
    TAILQ_HEAD(, fetch_session) kept; /* least recently used first */
    size_t kept_bytes;
};

enum {
    PARTITION_BYTES_MORE = 32, /* hash table, allocator */
    CLIENT_ID_BYTES_MAX = 128,
    TALLY_MS = 1000,
    KEPT_PARTITIONS_MIN = 16, /* a smaller session is not worth keeping for its connection */
    KEPT_MS = 10000,          /* after so long unused, it gives way to that of another connection */
    /* Whether a leader is sure enough to report a divergence changes with time alone. */
    SCAN_MS = 5000,
};

static size_t partition_bytes(const struct fetch_partition *p)
{
    return sizeof(*p) + PARTITION_BYTES_MORE + (size_t)p->topic_size;
}

static size_t kept_bytes_max(const struct node *n)
{
    return node_share_bytes(&n->config, NODE_SHARE_FETCH_SESSIONS, 0);
}

/* Ids are part of the key where the session speaks ids; of names a hash stands in, so long that no
 * two share it. */
static struct kb_uuid key_id(const struct fetch_session *s, const struct kb_uuid *id,
                             struct kw_str topic)
{
    static const uint64_t seed[2] = {0}; /* no secret: the names are all of one client */
    struct kb_uuid key = *id;
    if (!s->uses_ids) {
        uint64_t hash[2];
        kb_siphash(seed, kw_str_view(topic), hash);
        memcpy(key.bytes, hash, sizeof(key.bytes));
    }
    return key;
}

static struct api_fetch_sessions *sessions_of(struct node *n)
{
    if (api_state(n)->fetch_sessions == NULL) {
        api_state(n)->fetch_sessions = kb_new(struct api_fetch_sessions);
        TAILQ_INIT(&api_state(n)->fetch_sessions->lru);
        TAILQ_INIT(&api_state(n)->fetch_sessions->kept);
    }
    return api_state(n)->fetch_sessions;
}

static void partition_drop(struct fetch_session *s, struct fetch_partition *p)
{
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): it is in the map */
    HASH_DEL(s->map, p);
    node_fetch_wait_remove(&p->wait);
    if (p->due)
        TAILQ_REMOVE(&s->due, p, order);
    s->count--;
    s->bytes -= partition_bytes(p);
    (void)kb_free(p);
}

static void session_free(struct node *n, struct fetch_session *s)
{
    kb_flow_give(&n->flow, s->charged_bytes);
    node_close_watch_remove(&s->watch);
    while (s->map != NULL)
        partition_drop(s, s->map);
    (void)kb_free((void *)s->owner.principal);
    (void)kb_free((void *)s->owner.host);
    (void)kb_free((void *)s->owner.client_id.data);
    (void)kb_free(s);
}

static void session_remove(struct node *n, struct fetch_session *s)
{
    struct api_fetch_sessions *t = sessions_of(n);
    HASH_DELETE(hh, t->by_id, s);
    TAILQ_REMOVE(&t->lru, s, lru);
    t->count--;
    t->bytes -= s->bytes;
    s->id = 0;
    s->dropped = true;
    if (s->on_change != NULL)
        s->on_change(s->arg);
    if (!s->in_use)
        session_free(n, s);
}

static struct fetch_session *session_new(bool uses_ids)
{
    struct fetch_session *s = kb_new(struct fetch_session);
    s->uses_ids = uses_ids;
    s->in_use = true;
    TAILQ_INIT(&s->due);
    return s;
}

static void set_owner(struct fetch_session *s, const struct node_request *rq)
{
    const struct kw_str id = rq->header.client_id;
    size_t size = id.size < CLIENT_ID_BYTES_MAX ? (size_t)id.size : CLIENT_ID_BYTES_MAX;
    char *copy = id.size > 0 ? kb_strndup(id.data, size) : NULL;
    s->owner = (struct node_sender){.principal = kb_strdup(rq->principal),
                                    .host = kb_strdup(rq->client_host),
                                    .client_id = kw_str_of(copy)};
    s->application = node_sender_application(&s->owner);
}

/* ---- sessions that are kept for a connection ---- */

static struct fetch_session *kept_take(struct node *n, struct fetch_session *s)
{
    struct api_fetch_sessions *t = sessions_of(n);
    (void)kb_map_remove(&t->by_connection, s->connection);
    TAILQ_REMOVE(&t->kept, s, lru);
    t->kept_bytes -= s->bytes;
    return s;
}

static void on_close(struct node_close_watch *w)
{
    struct fetch_session *s = (struct fetch_session *)w;
    if (!s->in_use)
        session_free(s->node, kept_take(s->node, s));
}

/* Frees those that were last used before that time, until the cache has room for so many bytes. */
static bool kept_give_way(struct node *n, size_t bytes, uint64_t before_ms)
{
    struct api_fetch_sessions *t = sessions_of(n);
    while (t->bytes + t->kept_bytes + bytes > kept_bytes_max(n)) {
        if (TAILQ_EMPTY(&t->kept) || TAILQ_FIRST(&t->kept)->used_ms >= before_ms)
            return false;
        session_free(n, kept_take(n, TAILQ_FIRST(&t->kept)));
    }
    return true;
}

static bool keep_for_connection(struct node *n, struct fetch_session *s)
{
    struct api_fetch_sessions *t = sessions_of(n);
    if (!s->watch.registered || s->count < KEPT_PARTITIONS_MIN ||
        kb_flow_applies(&n->flow, KB_FLOW_SHRINK) ||
        kb_map_get(&t->by_connection, s->connection) != NULL ||
        !kept_give_way(n, s->bytes, s->used_ms > KEPT_MS ? s->used_ms - KEPT_MS : 0))
        return false;
    kb_flow_give(&n->flow, s->charged_bytes);
    s->charged_bytes = 0;
    (void)kb_map_put(&t->by_connection, s->connection, s);
    TAILQ_INSERT_TAIL(&t->kept, s, lru);
    t->kept_bytes += s->bytes;
    return true;
}

/* fetch_session_refresh covers the rest. */
static uint32_t client_hash(const struct node_request *rq)
{
    const struct kw_fetch_request *req = rq->message;
    const struct kw_str texts[] = {rq->header.client_id, req->rack_id, kw_str_of(rq->principal),
                                   kw_str_of(rq->client_host)};
    uint32_t hash = (uint32_t)rq->header.api_version << 16 | (uint16_t)req->replica_id;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        hash = kb_crc32c(hash + 1, texts[i].data, texts[i].size > 0 ? (size_t)texts[i].size : 0);
    return hash;
}

/* NULL unless this request can continue a kept session. A failover hint needs a read of each
 * partition. */
static struct fetch_session *kept_for(struct node_request *rq)
{
    struct fetch_session *s = kb_map_get(&sessions_of(rq->node)->by_connection,
                                         node_request_connection(rq));
    const bool continues = s != NULL &&
                           ((const struct kw_fetch_request *)rq->message)->session_epoch <= 0 &&
                           s->client_hash == client_hash(rq) && !coord_hints_are_pending(rq);
    return continues ? s : NULL;
}

/* ---- sessions with an id ---- */

/* The application that holds most of a full cache. */
struct top_holder {
    const struct node_sender *sender; /* NULL: none stands out */
    bool gives_way; /* it has so much that the one that replaces it will not give way next */
};

static struct top_holder find_top_holder(struct node *n, bool by_count)
{
    struct api_fetch_sessions *t = sessions_of(n);
    const struct fetch_session *s = NULL;
    const struct node_sender *sender = NULL;
    size_t held = 0;
    size_t count = 0;
    if (node_now(n) >= t->next_tally_ms) {
        struct node_tally tally = {0};
        TAILQ_FOREACH(s, &t->lru, lru)
        {
            node_tally_add(&tally, &s->owner, by_count ? 1 : s->bytes);
        }
        const struct node_sender *top = node_tally_top(&tally);
        t->top_application = top != NULL ? node_sender_application(top) : 0;
        t->next_tally_ms = node_now(n) + TALLY_MS;
    }
    TAILQ_FOREACH(s, &t->lru, lru)
    {
        if (s->application != t->top_application)
            continue;
        sender = &s->owner;
        held += by_count ? 1 : s->bytes;
        count++;
    }
    return (struct top_holder){sender,
                               count > 1 && held * 3 > (by_count ? t->count : t->bytes) * 2};
}

/* KIP-227. Evicting sessions in use would make all clients rebuild theirs in turn. */
static bool may_evict(const struct fetch_session *s, const struct fetch_session *by,
                      uint64_t now_ms)
{
    return !s->in_use &&
           (now_ms - s->used_ms > FETCH_SESSION_PROTECTED_MS ||
            (now_ms - s->created_ms > FETCH_SESSION_PROTECTED_MS && s->count < by->count));
}

/* Make room for a new session, or for a cached one that has grown. On failure nothing is evicted.
 */
static bool make_room(struct node *n, const struct fetch_session *by)
{
    struct api_fetch_sessions *t = sessions_of(n);
    uint64_t now_ms = node_now(n);
    size_t slots = n->config.fetch_sessions_max;
    size_t count = t->count + (by->id == 0 ? 1 : 0);
    size_t bytes = t->bytes + (by->id == 0 ? by->bytes : 0);
    if (slots == 0)
        return false; /* turned off */
    if (by->count > FETCH_SESSION_PARTITIONS_MAX) {
        node_limit_hit_by(n, NODE_LIMIT_FETCH_SESSION_PARTITIONS, FETCH_SESSION_PARTITIONS_MAX,
                          &by->owner);
        return false;
    }
    if (count <= slots && bytes <= kept_bytes_max(n))
        return true;
    struct top_holder top = find_top_holder(n, count > slots);
    bool displaces = top.gives_way && by->application != t->top_application;
    struct fetch_session *end = TAILQ_FIRST(&t->lru);
    for (; count > slots || bytes > kept_bytes_max(n); end = TAILQ_NEXT(end, lru)) {
        if (end == NULL) {
            if (count > slots)
                node_limit_hit_by(n, NODE_LIMIT_FETCH_SESSIONS, slots, top.sender);
            else
                node_limit_hit_by(n, NODE_LIMIT_FETCH_SESSION_MEMORY, kept_bytes_max(n),
                                  top.sender);
            return false;
        }
        if (may_evict(end, by, now_ms) || (displaces && end->application == t->top_application)) {
            count--;
            bytes -= end->bytes;
        }
    }
    for (struct fetch_session *s = TAILQ_FIRST(&t->lru), *next = NULL; s != end; s = next) {
        next = TAILQ_NEXT(s, lru);
        if (may_evict(s, by, now_ms) || (displaces && s->application == t->top_application))
            session_remove(n, s);
    }
    return true;
}

/* Give it an id and a place in the cache, if there is one. */
static void session_keep(struct node *n, struct fetch_session *s)
{
    struct api_fetch_sessions *t = sessions_of(n);
    struct fetch_session *other = NULL;
    if (!make_room(n, s))
        return;
    do {
        s->id = (int32_t)(kb_env_random_u64(n->env) & INT32_MAX);
        HASH_FIND(hh, t->by_id, &s->id, sizeof(s->id), other);
    } while (s->id == 0 || other != NULL);
    s->epoch = 1;
    s->created_ms = node_now(n);
    HASH_ADD(hh, t->by_id, id, sizeof(s->id), s);
    TAILQ_INSERT_TAIL(&t->lru, s, lru);
    t->count++;
    t->bytes += s->bytes;
    node_close_watch_remove(&s->watch);
    (void)kept_give_way(n, 0, UINT64_MAX);
}

/* ---- due and quiet partitions ---- */

static void set_due(struct fetch_partition *p)
{
    if (!p->due)
        TAILQ_INSERT_TAIL(&p->session->due, p, order);
    p->due = true;
}

static void on_wake(struct node_fetch_wait *w)
{
    struct fetch_partition *p = (struct fetch_partition *)w;
    set_due(p);
    if (p->session->on_change != NULL)
        p->session->on_change(p->session->arg);
}

void fetch_session_set_quiet(struct fetch_session *s, struct fetch_partition *p)
{
    KB_ASSERT(p->due);
    KB_ASSERT(p->wait.registered);
    TAILQ_REMOVE(&s->due, p, order);
    p->due = false;
}

void fetch_session_refresh(struct fetch_session *s, const struct node_request *rq)
{
    const struct kw_fetch_request *req = rq->message;
    /* The metadata has the ACLs and the start of a tiered log. ACLs also depend on the host, and on
     * the roles of the last login. */
    const struct fetch_scan now = {node_now(rq->node), meta_image_last_index(rq->node->image),
                                   node_request_connection(rq), req->isolation_level,
                                   kw_roles_hash(rq->roles)};
    /* Rules 3.7 and 10.6 may then apply to any replica, before anything wakes its waits. */
    bool may_be_isolated = !node_image_is(rq->node, NODE_IMAGE_LEASED) ||
                           node_just_lost_all_peers(rq->node);
    if (!may_be_isolated && now.at_ms < s->scan.at_ms + SCAN_MS &&
        now.metadata_index == s->scan.metadata_index && now.connection == s->scan.connection &&
        now.isolation_level == s->scan.isolation_level && now.roles_hash == s->scan.roles_hash)
        return;
    s->scan = now;
    for (struct fetch_partition *p = s->map; p != NULL; p = p->hh.next)
        set_due(p);
}

/* ---- what a request changes
 * --------------------------------------------------------------------------- */

void fetch_cursor_enter(struct fetch_cursor *c, const struct kw_fetch_request_topic *t)
{
    if (c->session != NULL)
        c->topic_id = key_id(c->session, &t->topic_id, t->topic);
}

/* Clients repeat their order, or rotate it, so most partitions need no lookup. */
static struct fetch_partition *cursor_find(struct fetch_cursor *c, int32_t index)
{
    const struct fetch_key key = {c->topic_id, index};
    struct fetch_partition *p = c->expected;
    if (p == NULL || memcmp(&p->key, &key, sizeof(key)) != 0)
        HASH_FIND(hh, c->session->map, &key, sizeof(key), p);
    c->expected = p != NULL ? p->next_named : c->expected;
    return p;
}

/* Unlike ListOffsets and OffsetForLeaderEpoch, here every negative epoch means none. */
static int32_t epoch_of(int32_t epoch)
{
    return epoch >= 0 ? epoch : -1;
}

static bool is_as_before(const struct fetch_partition *p,
                         const struct kw_fetch_request_partition *q)
{
    return p->offset == q->fetch_offset && p->max_bytes == q->partition_max_bytes &&
           p->current_leader_epoch == epoch_of(q->current_leader_epoch) &&
           p->last_fetched_epoch == epoch_of(q->last_fetched_epoch);
}

struct fetch_cursor fetch_cursor_of(struct node_request *rq)
{
    const struct fetch_session *s = kept_for(rq);
    return (struct fetch_cursor){s, s != NULL ? s->first_named : NULL};
}

bool fetch_cursor_is_quiet(struct fetch_cursor *c, const struct kw_fetch_request_partition *q)
{
    const struct fetch_partition *p = c->session != NULL ? cursor_find(c, q->partition) : NULL;
    return p != NULL && !p->due && is_as_before(p, q);
}

static struct fetch_partition *partition_add(struct fetch_session *s, struct fetch_key key,
                                             struct kw_str topic)
{
    int32_t topic_size = s->uses_ids ? 0 : topic.size;
    struct fetch_partition *p = kb_realloc(NULL, sizeof(*p) + (size_t)topic_size);
    *p = (struct fetch_partition){.wait.fn = on_wake,
                                  .session = s,
                                  .key = key,
                                  .sent_hw = -1,
                                  .sent_log_start = -1,
                                  .named_in = s->full_requests - 1,
                                  .topic_size = topic_size};
    if (topic_size > 0)
        memcpy(p->topic, topic.data, (size_t)topic_size);
    HASH_ADD(hh, s->map, key, sizeof(p->key), p);
    s->count++;
    s->bytes += partition_bytes(p);
    set_due(p);
    return p;
}

/* A full request leaves the session with exactly its partitions, and those that are due are read in
 * its order. False when it is too much for one request. */
static bool take_all(struct fetch_session *s, struct node_request *rq,
                     const struct kw_fetch_request *req, bool is_full)
{
    struct fetch_cursor c = {s, is_full ? s->first_named : NULL};
    struct fetch_partition **link = &s->first_named;
    size_t named = 0;
    s->full_requests += is_full;
    for (int32_t i = 0; i < req->topics_count; i++) {
        const struct kw_fetch_request_topic *t = &req->topics[i];
        fetch_cursor_enter(&c, t);
        for (int32_t k = 0; k < t->partitions_count; k++) {
            const struct kw_fetch_request_partition *q = &t->partitions[k];
            struct fetch_partition *p = cursor_find(&c, q->partition);
            if (p == NULL)
                p = partition_add(s, (struct fetch_key){c.topic_id, q->partition}, t->topic);
            if (s->bytes > rq->arena.limit_bytes)
                return false;
            if (!is_full || !is_as_before(p, q))
                set_due(p);
            p->current_leader_epoch = epoch_of(q->current_leader_epoch);
            p->last_fetched_epoch = epoch_of(q->last_fetched_epoch);
            p->offset = q->fetch_offset;
            p->max_bytes = q->partition_max_bytes;
            if (!is_full) /* next_named may lead to a forgotten partition */
                c.expected = NULL;
            if (!is_full || p->named_in == s->full_requests)
                continue;
            p->named_in = s->full_requests;
            *link = p;
            link = &p->next_named;
            named++;
            if (p->due)
                fetch_session_rotate(s, p);
        }
    }
    *link = NULL;
    for (struct fetch_partition *p = s->map, *next = NULL; is_full && named < s->count; p = next) {
        next = p->hh.next;
        if (p->named_in != s->full_requests)
            partition_drop(s, p);
    }
    return true;
}

static void forget(struct fetch_session *s, const struct kw_fetch_request *req)
{
    for (int32_t i = 0; i < req->forgotten_topics_data_count; i++) {
        const struct kw_fetch_request_forgotten_topic *t = &req->forgotten_topics_data[i];
        for (int32_t k = 0; k < t->partitions_count; k++) {
            struct fetch_partition *p = NULL;
            const struct fetch_key key = {key_id(s, &t->topic_id, t->topic), t->partitions[k]};
            HASH_FIND(hh, s->map, &key, sizeof(key), p);
            if (p != NULL)
                partition_drop(s, p);
        }
    }
}

static enum kw_error continue_session(struct node_request *rq, const struct kw_fetch_request *req,
                                      struct fetch_session **ret)
{
    struct node *n = rq->node;
    struct api_fetch_sessions *t = sessions_of(n);
    struct fetch_session *s = NULL;
    HASH_FIND(hh, t->by_id, &req->session_id, sizeof(req->session_id), s);
    if (s == NULL || s->in_use || strcmp(s->owner.principal, rq->principal) != 0)
        return KW_FETCH_SESSION_ID_NOT_FOUND;
    if (s->uses_ids != (rq->header.api_version >= 13))
        return KW_FETCH_SESSION_TOPIC_ID_ERROR;
    if (s->epoch != req->session_epoch)
        return KW_INVALID_FETCH_SESSION_EPOCH;
    s->epoch = s->epoch == INT32_MAX ? 1 : s->epoch + 1;
    size_t before = s->bytes;
    bool good = take_all(s, rq, req, false);
    forget(s, req);
    t->bytes = t->bytes - before + s->bytes;
    s->in_use = true; /* and stays when room is made */
    good = good && make_room(n, s);
    s->in_use = good;
    if (!good) { /* it has grown too large to be remembered: the next request names all */
        session_remove(n, s);
        return KW_FETCH_SESSION_ID_NOT_FOUND;
    }
    TAILQ_REMOVE(&t->lru, s, lru);
    TAILQ_INSERT_TAIL(&t->lru, s, lru);
    (void)kept_give_way(n, 0, UINT64_MAX);
    s->incremental = true;
    if (s->count == 0) { /* as in Kafka, the session ends, and the request is served without it */
        session_remove(n, s);
        s->incremental = false;
        (void)take_all(s, rq, req, true);
    }
    *ret = s;
    return KW_NONE;
}

static struct fetch_session *session_for_full_request(struct node_request *rq)
{
    struct node *n = rq->node;
    struct fetch_session *s = kb_map_get(&sessions_of(n)->by_connection,
                                         node_request_connection(rq));
    if (s != NULL && s == kept_for(rq)) {
        s->in_use = true;
        return kept_take(n, s);
    }
    if (s != NULL)
        session_free(n, kept_take(n, s));
    s = session_new(rq->header.api_version >= 13);
    s->node = n;
    s->connection = node_request_connection(rq);
    s->client_hash = client_hash(rq);
    s->watch.fn = on_close;
    if (rq->client != NULL)
        node_close_watch_add(rq->client, &s->watch);
    return s;
}

enum kw_error fetch_session_open(struct node_request *rq, const struct kw_fetch_request *req,
                                 struct fetch_session **ret)
{
    struct node *n = rq->node;
    struct fetch_session *old = NULL;
    if (req->session_epoch > 0)
        return continue_session(rq, req, ret);
    if (req->session_id != 0) {
        HASH_FIND(hh, sessions_of(n)->by_id, &req->session_id, sizeof(req->session_id), old);
        if (old != NULL && strcmp(old->owner.principal, rq->principal) == 0)
            session_remove(n, old);
    }
    struct fetch_session *s = session_for_full_request(rq);
    if (!take_all(s, rq, req, true)) {
        session_free(n, s);
        return KW_UNKNOWN_SERVER_ERROR;
    }
    if (rq->header.api_version >= 7 && req->session_epoch == 0) {
        if (s->owner.principal == NULL)
            set_owner(s, rq);
        session_keep(n, s);
    }
    if (s->id == 0) {
        s->charged_bytes = s->bytes;
        kb_flow_charge(&n->flow, s->bytes);
    }
    *ret = s;
    return KW_NONE;
}

void fetch_session_done(struct node *n, struct fetch_session *s)
{
    s->in_use = false;
    s->used_ms = node_now(n);
    s->incremental = false;
    if (s->id == 0 && !keep_for_connection(n, s))
        session_free(n, s);
}

void fetch_session_rotate(struct fetch_session *s, struct fetch_partition *p)
{
    KB_ASSERT(p->due);
    TAILQ_REMOVE(&s->due, p, order);
    TAILQ_INSERT_TAIL(&s->due, p, order);
}

void api_fetch_sessions_free(struct node *n)
{
    struct fetch_session *s = NULL;
    struct fetch_session *next = NULL;
    if (api_state(n)->fetch_sessions == NULL)
        return;
    HASH_ITER(hh, api_state(n)->fetch_sessions->by_id, s, next)
    {
        HASH_DELETE(hh, api_state(n)->fetch_sessions->by_id, s);
        session_free(n, s);
    }
    while (!TAILQ_EMPTY(&sessions_of(n)->kept))
        session_free(n, kept_take(n, TAILQ_FIRST(&sessions_of(n)->kept)));
    kb_map_release(&sessions_of(n)->by_connection);
    api_state(n)->fetch_sessions = kb_free(api_state(n)->fetch_sessions);
}
