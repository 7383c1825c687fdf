#include "broker/node/request/usage.h"

#include <stdio.h>

#include "broker/node/request/session_private.h"
#include "proto/base/map.h"
#include "proto/base/siphash.h"

enum {
    ACCOUNT_OVERHEAD_BYTES = 192, /* the allocator's headers, and the slot in the map */
    DETAILED_BYTES_MAX = NODE_USAGE_BYTES_MAX / 4 * 3,
    SOFTWARE_BYTES = 2 * 64 + 2,
};

/* In the current period and in the one before it. */
struct counter {
    uint64_t current, previous;
};

struct topic_usage {
    struct kb_uuid id;
    struct counter bytes[NODE_USAGE_KINDS];
};

/* Any of them may be null. */
struct names {
    struct kw_str user, client_id, address, software;
};

struct node_account {
    uint64_t key;
    struct names names; /* owned, and each ends with a NUL */
    uint32_t connections;
    struct counter requests;
    struct counter bytes[NODE_USAGE_KINDS];
    struct kb_map topics; /* of struct topic_usage */
    TAILQ_ENTRY(node_account) entries;
};

struct node_usage {
    struct node *node;
    struct kb_map by_key;
    TAILQ_HEAD(, node_account) accounts;
    size_t size_bytes;
    size_t topics_count;
    uint64_t period_began_ms, window_began_ms;
    struct counter left_out;
};

static uint64_t total(const struct counter *c)
{
    return c->current + c->previous;
}

/* ---- accounts ---- */

static struct kw_str truncated(struct kw_str name)
{
    if (name.size > NODE_USAGE_NAME_BYTES_MAX)
        name.size = NODE_USAGE_NAME_BYTES_MAX;
    return name;
}

/* NULL before the login. */
static const char *user_of(const struct node_client *c)
{
    const char *principal = c->principal != NULL ? (const char *)c->principal->data
                                                 : NODE_PRINCIPAL_ANONYMOUS;
    if (c->principal == NULL && c->session != NULL)
        return NULL;
    return principal + strlen("User:");
}

/* Clients choose their names, so the hash has a secret seed. */
static uint64_t key_of(const struct node_usage *u, const struct names *names)
{
    const struct kw_str parts[] = {names->user, names->client_id, names->address, names->software};
    uint64_t hash[2] = {u->node->incarnation, 0};
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        const uint64_t seed[2] = {hash[0], hash[1] + (parts[i].data != NULL)};
        kb_siphash(seed,
                   kb_view_of(parts[i].data != NULL ? parts[i].data : "", (size_t)parts[i].size),
                   hash);
    }
    return hash[0];
}

static size_t account_bytes(const struct names *names)
{
    return sizeof(struct node_account) + ACCOUNT_OVERHEAD_BYTES + (size_t)names->user.size +
           (size_t)names->client_id.size + (size_t)names->address.size +
           (size_t)names->software.size;
}

static struct kw_str copy(struct kw_str s)
{
    return (struct kw_str){s.data != NULL ? kb_strndup(s.data, (size_t)s.size) : NULL, s.size};
}

/* NULL if it is new and the table has reached size_max. */
static struct node_account *find_or_add(struct node_usage *u, const struct names *names,
                                        size_t size_max)
{
    uint64_t key = key_of(u, names);
    struct node_account *a = kb_map_get(&u->by_key, key);
    if (a != NULL || u->size_bytes >= size_max)
        return a;
    a = kb_new(struct node_account);
    a->key = key;
    a->names = (struct names){copy(names->user), copy(names->client_id), copy(names->address),
                              copy(names->software)};
    u->size_bytes += account_bytes(names);
    (void)kb_map_put(&u->by_key, key, a);
    TAILQ_INSERT_TAIL(&u->accounts, a, entries);
    return a;
}

static void account_free(struct node_usage *u, struct node_account *a)
{
    struct topic_usage *t = NULL;
    KB_ASSERT(a->connections == 0);
    for (size_t cursor = 0; (t = kb_map_next(&a->topics, &cursor, NULL)) != NULL;)
        (void)kb_free(t);
    u->topics_count -= a->topics.count;
    u->size_bytes -= account_bytes(&a->names);
    kb_map_release(&a->topics);
    (void)kb_map_remove(&u->by_key, a->key);
    TAILQ_REMOVE(&u->accounts, a, entries);
    (void)kb_free(kc_str(a->names.user.data));
    (void)kb_free(kc_str(a->names.client_id.data));
    (void)kb_free(kc_str(a->names.address.data));
    (void)kb_free(kc_str(a->names.software.data));
    (void)kb_free(a);
}

void node_usage_leave(struct node_client *c)
{
    if (c->account != NULL)
        c->account->connections--;
    c->account = NULL;
}

static void join(struct node_client *c, struct kw_str client_id)
{
    struct node_usage *u = c->node->clients->usage;
    char software[SOFTWARE_BYTES];
    struct names names = {truncated(kw_str_of(user_of(c))), client_id, kw_str_of(c->host)};
    if (c->software_name != NULL) {
        (void)snprintf(software, sizeof(software), "%s/%s", c->software_name, c->software_version);
        names.software = kw_str_of(software);
    }
    node_usage_leave(c);
    c->account = find_or_add(u, &names, DETAILED_BYTES_MAX);
    if (c->account == NULL) {
        u->left_out.current++;
        names.client_id = names.software = kw_str_null();
        c->account = find_or_add(u, &names, NODE_USAGE_BYTES_MAX);
    }
    if (c->account == NULL)
        c->account = find_or_add(u, &(struct names){0}, SIZE_MAX);
    c->account->connections++;
}

/* ---- counting ---- */

static bool is_handshake(int16_t api_key)
{
    return api_key == KW_API_API_VERSIONS || api_key == KW_API_SASL_HANDSHAKE ||
           api_key == KW_API_SASL_AUTHENTICATE;
}

static bool has_client_id(const struct node_account *a, struct kw_str id)
{
    return a != NULL && a->names.client_id.data != NULL && kw_str_equal(a->names.client_id, id);
}

/* Counts a request for its client id. Clients that have not logged in get no entry, so that they
 * cannot fill the table. */
static void count_request(struct node_client *c, const struct node_request *rq)
{
    struct kw_str id = rq->header.client_id.size > 0 ? truncated(rq->header.client_id) : KW_STR("");
    if (!has_client_id(c->account, id)) {
        if (user_of(c) == NULL)
            return;
        join(c, id);
    }
    c->account->requests.current++;
}

void node_usage_note_request(struct node_client *c, const struct node_request *rq)
{
    if (!is_handshake(rq->header.api_key))
        count_request(c, rq);
}

void node_usage_note_response(const struct node_request *rq)
{
    if (rq->client != NULL && is_handshake(rq->header.api_key))
        count_request(rq->client, rq);
}

/* Topic ids are random. */
static uint64_t topic_key(const struct kb_uuid *id)
{
    uint64_t halves[2];
    memcpy(halves, id->bytes, sizeof(halves));
    return halves[0] ^ halves[1];
}

void node_usage_add_bytes(const struct node_request *rq, enum node_usage_kind kind,
                          const struct kb_uuid *topic_id, uint64_t bytes)
{
    struct node_account *a = rq->client != NULL ? rq->client->account : NULL;
    if (a == NULL || bytes == 0)
        return;
    a->bytes[kind].current += bytes;
    if (topic_id == NULL)
        return;
    struct topic_usage *t = kb_map_get(&a->topics, topic_key(topic_id));
    if (t == NULL) {
        struct node_usage *u = rq->node->clients->usage;
        if (u->topics_count == NODE_USAGE_TOPICS_MAX) {
            u->left_out.current++;
            return;
        }
        t = kb_new(struct topic_usage);
        t->id = *topic_id;
        (void)kb_map_put(&a->topics, topic_key(topic_id), t);
        u->topics_count++;
    }
    t->bytes[kind].current += bytes;
}

/* ---- periods ---- */

/* Returns whether anything is left in the window. */
static bool roll(struct counter *counters, size_t count)
{
    bool any = false;
    for (size_t i = 0; i < count; i++) {
        counters[i] = (struct counter){.previous = counters[i].current};
        any |= counters[i].previous > 0;
    }
    return any;
}

/* A new map, because a map never shrinks. */
static void roll_topics(struct node_usage *u, struct node_account *a)
{
    struct kb_map kept = {0};
    struct topic_usage *t = NULL;
    for (size_t cursor = 0; (t = kb_map_next(&a->topics, &cursor, NULL)) != NULL;) {
        if (roll(t->bytes, NODE_USAGE_KINDS))
            (void)kb_map_put(&kept, topic_key(&t->id), t);
        else
            (void)kb_free(t);
    }
    u->topics_count -= a->topics.count - kept.count;
    kb_map_release(&a->topics);
    a->topics = kept;
}

void node_usage_tick(struct node_usage *u, uint64_t now_ms)
{
    struct node_account *a = NULL;
    struct node_account *next = NULL;
    if (now_ms < u->period_began_ms + NODE_USAGE_PERIOD_MS)
        return;
    u->window_began_ms = u->period_began_ms;
    u->period_began_ms = now_ms;
    (void)roll(&u->left_out, 1);
    TAILQ_FOREACH_SAFE(a, &u->accounts, entries, next)
    {
        bool active = roll(&a->requests, 1);
        active |= roll(a->bytes, NODE_USAGE_KINDS);
        roll_topics(u, a);
        if (!active && a->connections == 0)
            account_free(u, a);
    }
}

struct node_usage *node_usage_new(struct node *n)
{
    struct node_usage *u = kb_new(struct node_usage);
    u->node = n;
    u->period_began_ms = u->window_began_ms = node_now(n);
    TAILQ_INIT(&u->accounts);
    return u;
}

struct node_usage *node_usage_free(struct node_usage *u)
{
    if (u == NULL)
        return NULL;
    while (!TAILQ_EMPTY(&u->accounts))
        account_free(u, TAILQ_FIRST(&u->accounts));
    KB_ASSERT(u->size_bytes == 0);
    KB_ASSERT(u->topics_count == 0);
    kb_map_release(&u->by_key);
    return kb_free(u);
}

/* ---- the list ---- */

static void describe_topics(const struct node *n, const struct node_account *a,
                            struct kb_arena *arena, Kvorum__ClientUsage *ret)
{
    const struct topic_usage *t = NULL;
    if (a->topics.count == 0)
        return;
    Kvorum__ClientTopic *w = kb_arena_new_array(arena, Kvorum__ClientTopic, a->topics.count);
    ret->topics = kb_arena_calloc(arena, a->topics.count, sizeof(void *));
    for (size_t cursor = 0;
         !arena->failed && (t = kb_map_next(&a->topics, &cursor, NULL)) != NULL;) {
        const struct meta_topic *topic = meta_image_topic_by_id(n->image, &t->id);
        if (topic == NULL)
            continue;
        kvorum__client_topic__init(w);
        w->name = kc_str(topic->name);
        w->has_produce_bytes = w->has_fetch_bytes = true;
        w->produce_bytes = total(&t->bytes[NODE_USAGE_PRODUCE]);
        w->fetch_bytes = total(&t->bytes[NODE_USAGE_FETCH]);
        ret->topics[ret->n_topics++] = w++;
    }
}

static void describe(const struct node *n, const struct node_account *a, struct kb_arena *arena,
                     Kvorum__ClientUsage *ret)
{
    const struct names *names = &a->names;
    kvorum__client_usage__init(ret);
    ret->user = kc_str(names->user.data);
    ret->has_client_id = names->client_id.data != NULL;
    ret->client_id = (ProtobufCBinaryData){(size_t)names->client_id.size,
                                           (uint8_t *)kc_str(names->client_id.data)};
    ret->address = kc_str(names->address.data);
    ret->software = kc_str(names->software.data);
    ret->has_truncated = ret->truncated = names->user.size == NODE_USAGE_NAME_BYTES_MAX ||
                                          names->client_id.size == NODE_USAGE_NAME_BYTES_MAX;
    KC_SET(ret, connections, a->connections);
    KC_SET(ret, requests, total(&a->requests));
    KC_SET(ret, produce_bytes, total(&a->bytes[NODE_USAGE_PRODUCE]));
    KC_SET(ret, fetch_bytes, total(&a->bytes[NODE_USAGE_FETCH]));
    describe_topics(n, a, arena, ret);
}

/* Connections without an account have not logged in or sent a request. They get one entry for each
 * user and address. */
static void add_silent(const struct node *n, struct kb_arena *arena, Kvorum__ClientsResponse *ret)
{
    struct kb_map entries = {0};
    const struct node_client *c = NULL;
    TAILQ_FOREACH(c, &n->clients->clients, entries)
    {
        if (c->account != NULL)
            continue;
        const struct names names = {.user = kw_str_of(user_of(c)), .address = kw_str_of(c->host)};
        uint64_t key = key_of(n->clients->usage, &names);
        Kvorum__ClientUsage *w = kb_map_get(&entries, key);
        if (w == NULL) {
            if ((w = kb_arena_new(arena, Kvorum__ClientUsage)) == NULL)
                break;
            describe(n, &(struct node_account){.names = names}, arena, w);
            (void)kb_map_put(&entries, key, w);
            ret->clients[ret->n_clients++] = w;
        }
        w->connections++;
    }
    kb_map_release(&entries);
}

void node_usage_list(struct node *n, struct kb_arena *arena, Kvorum__ClientsResponse *ret)
{
    const struct node_usage *u = n->clients->usage;
    const struct node_account *a = NULL;
    const struct node_client *c = NULL;
    size_t count = u->by_key.count;
    TAILQ_FOREACH(c, &n->clients->clients, entries)
    {
        count += c->account == NULL;
    }
    Kvorum__ClientUsage *w = kb_arena_new_array(arena, Kvorum__ClientUsage, u->by_key.count);
    ret->clients = kb_arena_calloc(arena, count, sizeof(void *));
    if (arena->failed)
        return;
    TAILQ_FOREACH(a, &u->accounts, entries)
    {
        describe(n, a, arena, w);
        ret->clients[ret->n_clients++] = w++;
    }
    add_silent(n, arena, ret);
    KC_SET(ret, window_ms, node_now(n) - u->window_began_ms);
    KC_SET(ret, full, total(&u->left_out) > 0);
}

/* ---- closing ---- */

static bool is_selected_by(const char *wanted, const char *name)
{
    return wanted == NULL || (name != NULL && strcmp(wanted, name) == 0);
}

void node_usage_disconnect(const struct node_request *rq, const Kvorum__ClientSelector *selector,
                           bool dry_run, Kvorum__ClientsResponse *ret)
{
    struct kw_str id = truncated(
        (struct kw_str){selector->client_id.len > 0 ? (const char *)selector->client_id.data : "",
                        (int32_t)selector->client_id.len});
    struct node_client *c = NULL;
    ret->has_closed = ret->has_unidentified = true;
    TAILQ_FOREACH(c, &rq->node->clients->clients, entries)
    {
        if (c == rq->client || !is_selected_by(selector->user, user_of(c)) ||
            !is_selected_by(selector->address, c->host))
            continue;
        if (selector->has_client_id && !has_client_id(c->account, id)) {
            ret->unidentified += c->account != NULL && c->account->names.client_id.data == NULL;
            continue;
        }
        ret->closed++;
        if (!dry_run) {
            c->closing = true;
            kb_conn_close(c->conn);
        }
    }
}
