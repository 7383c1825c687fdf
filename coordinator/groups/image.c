/* The replicated half of a group. Only replay comes here. */
#include "coordinator/groups/group.h"
#include "proto/base/mutant.h"

static struct kw_bytes bytes_dup(struct kw_bytes b)
{
    return b.size > 0 ? kw_bytes_of(kb_memdup(b.data, (size_t)b.size), (size_t)b.size)
                      : kw_bytes_of(NULL, 0);
}

/* ---- metadata
 * -------------------------------------------------------------------------------- */

static void member_free(struct group_image *im, struct group_image_member *m)
{
    HASH_DEL(im->members, m);
    group_str_free(&m->id);
    group_str_free(&m->instance_id);
    group_str_free(&m->client_id);
    group_str_free(&m->client_host);
    free((void *)m->subscription.data);
    free((void *)m->assignment.data);
    (void)kb_free(m);
}

static void add_member(struct group_image *im, const struct kw_group_metadata_value_member *from)
{
    struct group_image_member *m = NULL;
    HASH_FIND(hh, im->members, from->member_id.data, (size_t)from->member_id.size, m);
    if (m != NULL)
        return;
    m = kb_new(struct group_image_member);
    m->id = group_str_dup(from->member_id);
    m->instance_id = group_str_dup(from->group_instance_id);
    m->client_id = group_str_dup(from->client_id);
    m->client_host = group_str_dup(from->client_host);
    m->session_timeout_ms = from->session_timeout;
    m->rebalance_timeout_ms = from->rebalance_timeout >= 0 ? from->rebalance_timeout
                                                           : from->session_timeout;
    m->subscription = bytes_dup(from->subscription);
    m->assignment = bytes_dup(from->assignment);
    HASH_ADD_KEYPTR(hh, im->members, m->id.data, (size_t)m->id.size, m);
    im->bytes += sizeof(*m) + GROUP_MEMBER_OVERHEAD_BYTES +
                 (size_t)(m->id.size + m->instance_id.size + m->client_id.size +
                          m->client_host.size + m->subscription.size) +
                 (size_t)m->assignment.size;
}

void group_image_remove(struct group *g)
{
    struct group_image *im = g->image;
    if (im == NULL)
        return;
    group_bytes_remove(g, im->bytes);
    while (im->members != NULL)
        member_free(im, im->members);
    group_str_free(&im->protocol_type);
    group_str_free(&im->protocol);
    group_str_free(&im->leader);
    g->image = kb_free(im);
}

void group_image_replace(struct group *g, const struct kw_group_metadata_value *value)
{
    struct group_image *im = kb_new(struct group_image);
    im->protocol_type = group_str_dup(value->protocol_type);
    im->generation = KB_MUTANT("generation-lost-at-load") && !g->shard->loaded ? 0
                                                                               : value->generation;
    im->protocol = group_str_dup(value->protocol);
    im->leader = group_str_dup(value->leader);
    im->state_wall_ms = value->current_state_timestamp;
    im->bytes = sizeof(*im) + 4 * GROUP_ALLOCATION_BYTES +
                (size_t)(im->protocol_type.size + im->protocol.size + im->leader.size);
    if (value->members_count > 0)
        im->bytes += 3 * GROUP_TABLE_BYTES; /* its own members, live members, static members */
    for (int32_t i = 0; i < value->members_count; i++)
        add_member(im, &value->members[i]);
    group_image_remove(g);
    g->image = im;
    group_bytes_add(g, im->bytes);
}

const struct group_image_member *group_image_member(const struct group *g, struct kw_str id)
{
    struct group_image_member *m = NULL;
    if (g->image != NULL && id.data != NULL)
        HASH_FIND(hh, g->image->members, id.data, (size_t)id.size, m);
    return m;
}

void group_image_release(struct group *g)
{
    group_image_remove(g);
    group_txn_offsets_release(g);
    while (g->topics != NULL) {
        const struct group_topic *t = g->topics;
        group_offset_remove(g, t->name, group_offset_at(t, t->count - 1).partition);
    }
}
