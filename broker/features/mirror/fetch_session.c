/* A link's partitions and its requests. With a fetch session (KIP-227), a request names only the
 * partitions that changed, so idle ones cost nothing. A source may decline the session. */
#include "broker/features/mirror/fetch_private.h"

enum { CONSUMER_REPLICA_ID = -1, LATEST = -1, EARLIEST = -2, PARTITION_BYTES = 2 << 20 };
enum { NO_SESSION_EPOCH = -1 };

void *mirror_request_array(struct kb_arena *arena, size_t count, size_t size_bytes)
{
    void *array = kb_arena_calloc(arena, count, size_bytes);
    KB_ASSERT(array != NULL);
    return array;
}

/* ---- members ---- */

static struct node_partition_key key_of(const struct kb_uuid *id, int32_t index)
{
    struct node_partition_key key = {.index = index};
    memcpy(key.topic_id, id->bytes, sizeof(key.topic_id));
    return key;
}

static struct mirror_member *find(const struct mirror_link *l, struct node_partition_key key)
{
    struct mirror_member *m = NULL;
    HASH_FIND(hh, l->members, &key, sizeof(key), m);
    return m;
}

struct mirror_member *mirror_session_find(const struct mirror_link *l, const struct kb_uuid *id,
                                          int32_t index)
{
    struct mirror_member *m = id != NULL ? find(l, key_of(id, index)) : NULL;
    return m != NULL && m->copy != NULL ? m : NULL;
}

const struct meta_topic *mirror_copied_topic(const struct node *n, struct kw_str name)
{
    char text[256] = "";
    if (name.size <= 0 || (size_t)name.size >= sizeof(text))
        return NULL;
    memcpy(text, name.data, (size_t)name.size);
    const struct meta_topic *t = meta_image_topic(n->image, text);
    return t != NULL && t->mirrored != NULL ? t : NULL;
}

const struct kb_uuid *mirror_source_topic_id(const struct node *n, struct kw_str name)
{
    const struct meta_topic *t = mirror_copied_topic(n, name);
    return t != NULL ? &t->mirrored->source_topic_id : NULL;
}

/* A member that the source has not yet forgotten is used again: in one request, Kafka would add the
 * partition first and forget it afterwards. */
void mirror_session_join(struct mirror_link *l, struct mirror_copy *c)
{
    const struct node_partition_key key = key_of(&c->source_topic_id, c->key.index);
    struct mirror_member *m = find(l, key);
    KB_ASSERT(c->member == NULL);
    if (m == NULL) {
        m = kb_new(struct mirror_member);
        m->key = key;
        m->topic = kb_strdup(node_partition_topic(c->partition));
        m->link = l;
        HASH_ADD(hh, l->members, key, sizeof(m->key), m);
        TAILQ_INSERT_TAIL(&l->order, m, order);
    }
    KB_ASSERT(m->copy == NULL);
    m->copy = c;
    m->counted = c->state;
    l->counts[m->counted]++;
    c->member = m;
}

static void update(struct mirror_copy *c, bool stays)
{
    struct mirror_member *m = c->member;
    struct mirror_link *l = m->link;
    l->counts[m->counted]--;
    /* After an append, the source's silence says that the offsets are as it sent them. */
    m->confirmed = m->counted == COPY_APPENDING && c->state == COPY_FETCHING && m->in_session;
    m->asked = false;
    /* Otherwise it needs a response, and a session would not repeat the last one. */
    if (stays && c->state == COPY_FETCHING && m->in_session && !m->confirmed)
        l->session_lost = true;
    if (!m->changed)
        TAILQ_INSERT_TAIL(&l->changes, m, changes);
    m->changed = true;
    if (stays) {
        m->counted = c->state;
        l->counts[m->counted]++;
    } else {
        m->copy = NULL;
        c->member = NULL;
    }
    mirror_link_wake(l);
}

void mirror_session_update(struct mirror_copy *c)
{
    update(c, c->state >= COPY_FETCHING && c->state <= COPY_FINDING_END);
}

void mirror_session_move(struct mirror_copy *c, struct mirror_link *to)
{
    KB_ASSERT(c->state == COPY_FETCHING);
    update(c, false);
    mirror_session_join(to, c);
    update(c, true);
}

static void unchange(struct mirror_member *m)
{
    if (m->changed)
        TAILQ_REMOVE(&m->link->changes, m, changes);
    m->changed = false;
}

static void member_free(struct mirror_member *m)
{
    KB_ASSERT(m->copy == NULL);
    unchange(m);
    HASH_DEL(m->link->members, m);
    TAILQ_REMOVE(&m->link->order, m, order);
    (void)kb_free(m->topic);
    (void)kb_free(m);
}

void mirror_session_release(struct mirror_link *l)
{
    struct mirror_member *m = NULL;
    struct mirror_member *next = NULL;
    TAILQ_FOREACH_SAFE(m, &l->order, order, next)
    {
        member_free(m);
    }
}

/* ---- Fetch ---- */

static struct kw_str name_of(struct mirror_link *l, const struct mirror_member *m)
{
    size_t size = strlen(m->topic);
    char *name = mirror_request_array(&l->arena, size, 1);
    memcpy(name, m->topic, size);
    return (struct kw_str){name, (int32_t)size};
}

struct fetch_builder {
    struct mirror_link *link;
    struct kw_fetch_request *request;
    struct kw_fetch_request_partition *next_partition;
    bool wants_records;
};

static void add_partition(struct fetch_builder *b, struct mirror_member *m)
{
    struct kw_fetch_request *rq = b->request;
    struct mirror_copy *c = m->copy;
    struct kw_fetch_request_partition *p = b->next_partition++;
    if (rq->topics_count == 0 ||
        !kb_uuid_equal(&rq->topics[rq->topics_count - 1].topic_id, &c->source_topic_id))
        rq->topics[rq->topics_count++] = (struct kw_fetch_request_topic){
            .topic = name_of(b->link, m), .topic_id = c->source_topic_id, .partitions = p};
    rq->topics[rq->topics_count - 1].partitions_count++;
    kw_fetch_request_partition_init(p);
    p->partition = m->key.index;
    p->current_leader_epoch = c->source_leader_epoch;
    p->fetch_offset = mirror_copy_is_proving(c) ? c->proof.offset : mirror_copy_offset(c);
    p->last_fetched_epoch = mirror_copy_last_epoch(c);
    p->partition_max_bytes = c->obstacle != NULL ? 1 : PARTITION_BYTES;
    b->wants_records |= c->obstacle == NULL;
}

static void forget_partition(struct fetch_builder *b, const struct mirror_member *m)
{
    struct kw_fetch_request *rq = b->request;
    struct kw_fetch_request_forgotten_topic *t =
        &rq->forgotten_topics_data[rq->forgotten_topics_data_count++];
    t->topic = name_of(b->link, m);
    memcpy(t->topic_id.bytes, m->key.topic_id, sizeof(t->topic_id.bytes));
    t->partitions = mirror_request_array(&b->link->arena, 1, sizeof(t->partitions[0]));
    t->partitions[t->partitions_count++] = m->key.index;
}

/* May free the member. */
static void take_member(struct fetch_builder *b, struct mirror_member *m)
{
    bool wanted = m->copy != NULL && m->copy->state == COPY_FETCHING;
    if (wanted)
        add_partition(b, m);
    else if (m->in_session && b->request->session_epoch > 0)
        forget_partition(b, m);
    m->in_session = wanted;
    unchange(m);
    if (m->copy == NULL)
        member_free(m);
}

/* By name, a topic that was created again could be added and forgotten in one request. */
static bool needs_new_session(const struct mirror_link *l, int16_t version, size_t *ret_changes)
{
    const struct mirror_member *m = NULL;
    bool needed = l->session_lost || l->session_id == 0;
    *ret_changes = 0;
    TAILQ_FOREACH(m, &l->changes, changes)
    {
        needed = needed || (m->copy == NULL && version < MIRROR_FETCH_VERSION_BY_ID);
        ++*ret_changes;
    }
    return needed;
}

struct kw_fetch_request *mirror_session_request(struct mirror_link *l, int16_t version)
{
    struct mirror_member *m = NULL;
    struct mirror_member *next = NULL;
    size_t count = 0;
    bool full = needs_new_session(l, version, &count);
    if (full)
        count = HASH_COUNT(l->members);
    kb_arena_reset(&l->arena);
    struct kw_fetch_request *rq = mirror_request_array(&l->arena, 1, sizeof(*rq));
    struct fetch_builder b = {
        .link = l,
        .request = rq,
        .next_partition = mirror_request_array(&l->arena, count, sizeof(b.next_partition[0]))};
    kw_fetch_request_init(rq);
    rq->topics = mirror_request_array(&l->arena, count, sizeof(rq->topics[0]));
    rq->forgotten_topics_data = mirror_request_array(&l->arena, full ? 0 : count,
                                                     sizeof(rq->forgotten_topics_data[0]));
    l->session_lost = false;
    l->session_epoch = full ? 0 : l->session_epoch % INT32_MAX + 1;
    rq->session_id = l->session_id;
    rq->session_epoch = l->session_epoch;
    for (m = TAILQ_FIRST(&l->order); full && m != NULL; m = next) {
        next = TAILQ_NEXT(m, order);
        take_member(&b, m);
    }
    TAILQ_FOREACH_SAFE(m, &l->changes, changes, next)
    {
        take_member(&b, m);
    }
    /* Such a link ends with the response, so each retry would leave a session on the source. */
    if (full && !b.wants_records)
        rq->session_epoch = NO_SESSION_EPOCH;
    return rq;
}

/* ---- ListOffsets ---- */

struct kw_list_offsets_request *mirror_session_offsets_request(struct mirror_link *l,
                                                               enum copy_state state)
{
    struct mirror_member *m = NULL;
    kb_arena_reset(&l->arena);
    struct kw_list_offsets_request *rq = mirror_request_array(&l->arena, 1, sizeof(*rq));
    struct kw_list_offsets_request_partition *p = mirror_request_array(&l->arena, l->counts[state],
                                                                       sizeof(*p));
    kw_list_offsets_request_init(rq);
    rq->replica_id = CONSUMER_REPLICA_ID;
    rq->timeout_ms = MIRROR_CALL_TIMEOUT_MS / 2;
    rq->topics = mirror_request_array(&l->arena, l->counts[state], sizeof(rq->topics[0]));
    TAILQ_FOREACH(m, &l->order, order)
    {
        m->asked = m->copy != NULL && m->copy->state == state;
        if (!m->asked)
            continue;
        if (rq->topics_count == 0 || !kw_str_is(rq->topics[rq->topics_count - 1].name, m->topic))
            rq->topics[rq->topics_count++] =
                (struct kw_list_offsets_request_topic){.name = name_of(l, m), .partitions = p};
        rq->topics[rq->topics_count - 1].partitions_count++;
        *p++ = (struct kw_list_offsets_request_partition){
            .partition_index = m->key.index,
            .current_leader_epoch = m->copy->source_leader_epoch,
            .timestamp = state == COPY_FINDING_START ? EARLIEST : LATEST};
    }
    return rq;
}
