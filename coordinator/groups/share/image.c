/* The replicated state of a share group, and its memory accounting. */
#include "coordinator/groups/share/private.h"

#define SHARE_BYTES (sizeof(struct group_share) + GROUP_ALLOCATION_BYTES + GROUP_TABLE_BYTES)

struct group_share *group_share_of(const struct group *g)
{
    return g != NULL && g->type == &group_share_type ? g->typed : NULL;
}

struct group_share_member *group_share_member(const struct group *g, struct kw_str id)
{
    const struct group_share *share = group_share_of(g);
    struct group_share_member *m = NULL;
    if (share != NULL)
        HASH_FIND(hh, share->members, id.data, (size_t)id.size, m);
    return m;
}

size_t group_share_member_bytes(const struct group_share_member *m)
{
    if (m == NULL)
        return 0;
    const struct kw_share_group_member_metadata_value *v = &m->metadata;
    size_t bytes = sizeof(*m) + 7 * GROUP_ALLOCATION_BYTES +
                   (size_t)(m->id.size + v->rack_id.size + v->client_id.size + v->client_host.size);
    for (int32_t i = 0; i < v->subscribed_topic_names_count; i++)
        bytes += sizeof(struct kw_str) + GROUP_ALLOCATION_BYTES +
                 (size_t)v->subscribed_topic_names[i].size;
    for (int32_t i = 0; i < m->current.assigned_partitions_count; i++)
        bytes += sizeof(m->current.assigned_partitions[i]) + GROUP_ALLOCATION_BYTES +
                 (size_t)m->current.assigned_partitions[i].partitions_count * sizeof(int32_t);
    return bytes;
}

/* FNV-1a, with a value that no byte has after each name. */
uint64_t group_share_hash(const struct kw_str *names, int32_t count)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    for (int32_t i = 0; i < count; i++) {
        for (int32_t k = 0; k <= names[i].size; k++) {
            hash ^= k < names[i].size ? (uint8_t)names[i].data[k] : 256U;
            hash *= UINT64_C(0x100000001b3);
        }
    }
    return hash;
}

struct group *group_share_add(struct group_shard *s, struct kw_str id)
{
    struct group *g = group_add(s, id);
    if (group_share_of(g) == NULL) {
        group_set_type(g, &group_share_type, kb_new(struct group_share));
        group_bytes_add(g, SHARE_BYTES);
    }
    return g;
}

static void charge(struct group *g, const struct group_share_member *m)
{
    struct group_share *share = g->typed;
    size_t bytes = group_share_member_bytes(m);
    share->members_bytes += bytes;
    group_bytes_add(g, bytes);
}

static void refund(struct group *g, const struct group_share_member *m)
{
    struct group_share *share = g->typed;
    size_t bytes = group_share_member_bytes(m);
    share->members_bytes -= bytes;
    group_bytes_remove(g, bytes);
}

/* The member, found or created, with nothing charged for it. */
static struct group_share_member *begin_update(struct group *g, struct kw_str id)
{
    struct group_share *share = g->typed;
    struct group_share_member *m = group_share_member(g, id);
    refund(g, m);
    if (m == NULL) {
        m = kb_new(struct group_share_member);
        m->id = group_str_dup(id);
        HASH_ADD_KEYPTR(hh, share->members, m->id.data, (size_t)m->id.size, m);
        g->shard->members_count++;
    }
    return m;
}

static void release_metadata(struct kw_share_group_member_metadata_value *v)
{
    group_str_free(&v->rack_id);
    group_str_free(&v->client_id);
    group_str_free(&v->client_host);
    for (int32_t i = 0; i < v->subscribed_topic_names_count; i++)
        group_str_free(&v->subscribed_topic_names[i]);
    (void)kb_free(v->subscribed_topic_names);
}

static void release_current(struct kw_share_group_current_member_assignment_value *v)
{
    for (int32_t i = 0; i < v->assigned_partitions_count; i++)
        (void)kb_free(v->assigned_partitions[i].partitions);
    (void)kb_free(v->assigned_partitions);
}

void group_share_set_metadata(struct group *g, struct kw_str member_id,
                              const struct kw_share_group_member_metadata_value *v)
{
    struct group_share_member *m = begin_update(g, member_id);
    int32_t count = v->subscribed_topic_names_count;
    struct kw_str *names = kb_new_array(struct kw_str, (size_t)count);
    for (int32_t i = 0; i < count; i++)
        names[i] = group_str_dup(v->subscribed_topic_names[i]);
    release_metadata(&m->metadata);
    m->metadata = (struct kw_share_group_member_metadata_value){
        .rack_id = group_str_dup(v->rack_id),
        .client_id = group_str_dup(v->client_id),
        .client_host = group_str_dup(v->client_host),
        .subscribed_topic_names = names,
        .subscribed_topic_names_count = count,
    };
    m->subscription_hash = group_share_hash(names, count);
    charge(g, m);
}

void group_share_set_current(struct group *g, struct kw_str member_id,
                             const struct kw_share_group_current_member_assignment_value *v)
{
    struct group_share_member *m = begin_update(g, member_id);
    struct kw_share_group_current_member_assignment_value_topic *topics =
        kb_memdup(v->assigned_partitions, (size_t)v->assigned_partitions_count * sizeof(*topics));
    for (int32_t i = 0; i < v->assigned_partitions_count; i++)
        topics[i].partitions = kb_memdup(topics[i].partitions,
                                         (size_t)topics[i].partitions_count * sizeof(int32_t));
    release_current(&m->current);
    m->current = *v;
    m->current.assigned_partitions = topics;
    charge(g, m);
}

void group_share_remove_member(struct group *g, struct group_share_member *m)
{
    struct group_share *share = g->typed;
    refund(g, m);
    g->shard->members_count--;
    HASH_DEL(share->members, m);
    release_metadata(&m->metadata);
    release_current(&m->current);
    group_str_free(&m->id);
    (void)kb_free(m);
}

void group_share_release(struct group *g)
{
    struct group_share *share = g->typed;
    while (share->members != NULL)
        group_share_remove_member(g, share->members);
    group_bytes_remove(g, SHARE_BYTES);
    (void)kb_free(share);
}
