#include "broker/node/share/session.h"

#include "broker/node/share/private.h"

enum { PARTITION_BYTES = 3 * sizeof(struct kb_map_slot) }; /* in a session's map, on average */

struct node_share_session {
    struct node_close_watch watch; /* first */
    struct node_share_group *group;
    uint64_t owner;
    int32_t epoch; /* of the next request */
    uint32_t application;
    size_t turn;
    struct kb_map partitions; /* by serial; referenced */
    UT_hash_handle hh;
    char member[];
};

static void forget_all(struct node_share_session *s)
{
    struct node_share_partition *sp = NULL;
    size_t cursor = 0;
    while ((sp = node_share_session_next(s, &cursor)) != NULL)
        node_share_partition_unref(sp);
    node_share_memory_give(s->group, s->partitions.count * PARTITION_BYTES);
    kb_map_release(&s->partitions);
}

void node_share_session_close(struct node_share_session *s)
{
    struct node_share_group *g = s->group;
    struct node_share_groups *t = g->node->share_groups;
    /* All of the group's partitions are searched, because the session may also hold locks in
     * partitions that it has forgotten. */
    for (struct node_share_partition *sp = g->partitions; sp != NULL; sp = sp->hh.next) {
        if (sp->phase != SHARE_ACTIVE)
            continue;
        share_partition_unlock(&sp->state, &node_share_group_config(g)->rules, s->owner,
                               node_now(g->node));
        node_share_changed(sp);
    }
    forget_all(s);
    node_close_watch_remove(&s->watch);
    (void)kb_map_remove(&t->sessions, s->owner);
    coord_holdings_remove(&t->applications, s->application, 1);
    node_share_memory_give(g, sizeof(*s) + s->hh.keylen);
    HASH_DEL(g->sessions, s);
    (void)kb_free(s);
}

static void on_disconnect(struct node_close_watch *w)
{
    node_share_session_close((struct node_share_session *)w);
}

/* NULL at a limit. */
static struct node_share_session *session_new(struct node_request *rq, struct kw_str group,
                                              struct kw_str member)
{
    struct node *n = rq->node;
    struct node_share_groups *t = n->share_groups;
    size_t bytes = sizeof(struct node_share_session) + (size_t)member.size;
    size_t count_max = n->config.share_sessions_max;
    struct node_sender sender = node_request_sender(rq, kw_str_null());
    uint32_t application = node_sender_application(&sender);
    bool hoards = coord_holdings_hoards(&t->applications, application, t->sessions.count,
                                        count_max);
    if (hoards || t->sessions.count >= count_max) {
        node_limit_hit_by(n, NODE_LIMIT_SHARE_SESSIONS, count_max, hoards ? &sender : NULL);
        return NULL;
    }
    struct node_share_group *g = node_share_group_get(n, group);
    if (g == NULL || !node_share_memory_take(n, group, bytes))
        return NULL;
    struct node_share_session *s = kb_alloc(bytes);
    memcpy(s->member, member.data, (size_t)member.size);
    s->watch.fn = on_disconnect;
    s->group = g;
    s->application = application;
    coord_holdings_add(&t->applications, application, 1);
    s->owner = ++t->last_serial;
    HASH_ADD_KEYPTR(hh, g->sessions, s->member, (unsigned)member.size, s);
    (void)kb_map_put(&t->sessions, s->owner, s);
    return s;
}

enum kw_error node_share_session_enter(struct node_request *rq, struct kw_str group,
                                       struct kw_str member, int32_t epoch,
                                       struct node_share_session **ret)
{
    const struct node_share_group *g = node_share_group_find(rq->node, group);
    struct node_share_session *s = NULL;
    if (g != NULL)
        HASH_FIND(hh, g->sessions, member.data, (unsigned)member.size, s);
    if (rq->client == NULL || (s == NULL && epoch != NODE_SHARE_EPOCH_OPEN))
        return KW_SHARE_SESSION_NOT_FOUND;
    if (s == NULL)
        s = session_new(rq, group, member);
    if (s == NULL)
        return KW_SHARE_SESSION_LIMIT_REACHED;
    if (epoch == NODE_SHARE_EPOCH_OPEN) {
        forget_all(s);
        node_close_watch_remove(&s->watch);
        node_close_watch_add(rq->client, &s->watch);
    } else if (epoch != NODE_SHARE_EPOCH_CLOSE && epoch != s->epoch) {
        return KW_INVALID_SHARE_SESSION_EPOCH;
    }
    s->epoch = epoch == INT32_MAX ? 1 : epoch + 1;
    *ret = s;
    return KW_NONE;
}

uint64_t node_share_session_owner(const struct node_share_session *s)
{
    return s->owner;
}

bool node_share_session_is_open(const struct node *n, uint64_t owner)
{
    return kb_map_get(&n->share_groups->sessions, owner) != NULL;
}

bool node_share_session_add(struct node_share_session *s, const struct share_key *key)
{
    struct node *n = s->group->node;
    struct node_share_partition *sp = node_share_partition_find(s->group, key);
    if (sp != NULL && kb_map_get(&s->partitions, sp->serial) != NULL)
        return true;
    if (s->partitions.count >= NODE_SHARE_SESSION_PARTITIONS_MAX) {
        node_limit_hit(n, NODE_LIMIT_SHARE_SESSION_PARTITIONS, NODE_SHARE_SESSION_PARTITIONS_MAX,
                       NULL);
        return false;
    }
    sp = node_share_partition_get(n, s->group->id, key);
    if (sp == NULL)
        return false;
    if (!node_share_memory_take(n, s->group->id, PARTITION_BYTES)) {
        node_share_partition_unref(sp);
        return false;
    }
    (void)kb_map_put(&s->partitions, sp->serial, sp);
    if (sp->phase == SHARE_ACTIVE) /* the offsets may have been reset since the last member left */
        node_share_sync_add(sp);
    return true;
}

void node_share_session_forget(struct node_share_session *s, const struct share_key *key)
{
    struct node_share_partition *sp = node_share_partition_find(s->group, key);
    if (sp == NULL || kb_map_remove(&s->partitions, sp->serial) == NULL)
        return;
    node_share_partition_unref(sp);
    node_share_memory_give(s->group, PARTITION_BYTES);
}

size_t node_share_session_count(const struct node_share_session *s)
{
    return s->partitions.count;
}

struct node_share_partition *node_share_session_next(const struct node_share_session *s,
                                                     size_t *cursor)
{
    return kb_map_next(&s->partitions, cursor, NULL);
}

size_t node_share_session_take_turn(struct node_share_session *s)
{
    return s->turn++;
}
