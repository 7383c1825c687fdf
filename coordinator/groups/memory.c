/* Who may use the memory that all shards share. Seven eighths are open to all. The rest is a
 * reserve, which starts higher if loads have taken more, because a load is never refused. */
#include "coordinator/groups/group.h"

/* How many quarters of the reserve a command may fill. */
enum depth { DEPTH_LARGE_FAMILY = 1, DEPTH_OTHERS = 3, DEPTH_REBALANCE = 4 };

enum {
    LARGE_FAMILY_PARTS = 8, /* these three divide the limit */
    RATION_PARTS = 64,
    ADDRESS_RATION_PARTS = 32,
    OVERDRAFT_MAX = 3, /* times the limit; otherwise each load would allow more groups */
};

/* ---- accounting ---- */

static void account(const struct group *g, size_t bytes,
                    void (*change)(struct coord_holdings *, uint32_t, size_t))
{
    struct group_memory *m = g->shard->options.memory;
    if (m == NULL)
        return;
    uint32_t family = coord_family(g->id);
    change(&m->families, family, bytes);
    if (!g->in_reserve)
        return;
    change(&m->reserve, family, bytes);
    change(&m->reserve, g->creator.application, bytes);
    change(&m->reserve, g->creator.address, bytes);
}

void group_bytes_add(const struct group *g, size_t bytes)
{
    g->shard->bytes += bytes;
    account(g, bytes, coord_holdings_add);
}

void group_bytes_remove(const struct group *g, size_t bytes)
{
    g->shard->bytes -= bytes;
    account(g, bytes, coord_holdings_remove);
}

void group_charge(struct group_shard *s)
{
    struct group_memory *m = s->options.memory;
    if (m == NULL)
        return;
    KB_ASSERT(m->used_bytes >= s->charged_bytes);
    m->used_bytes = m->used_bytes - s->charged_bytes + s->bytes;
    s->charged_bytes = s->bytes;
    if (m->used_bytes < m->floor_bytes)
        m->floor_bytes = m->used_bytes;
}

static size_t open_bytes(size_t limit)
{
    return limit - limit / 8;
}

void group_shard_set_sender(struct group_shard *s, struct kw_str group_id,
                            struct group_sender sender)
{
    s->next_claim = (struct group_claim){s->options.memory != NULL, coord_family(group_id), sender};
}

void group_set_creator(struct group *g)
{
    const struct group_shard *s = g->shard;
    const struct group_memory *m = s->options.memory;
    g->in_reserve = s->claim.exists && m->used_bytes >= open_bytes(m->limit_bytes);
    g->creator = s->claim.sender;
}

/* ---- admission ---- */

static bool is_large_family(const struct group_shard *s)
{
    const struct group_memory *m = s->options.memory;
    return s->claim.exists &&
           coord_holdings_of(&m->families, s->claim.family) > m->limit_bytes / LARGE_FAMILY_PARTS;
}

bool group_shard_sender_is_hoarding(const struct group_shard *s)
{
    const struct group_memory *m = s->options.memory;
    const struct group_claim *c = &s->claim;
    if (!c->exists)
        return false;
    size_t ration = m->limit_bytes / RATION_PARTS;
    return is_large_family(s) || coord_holdings_of(&m->reserve, c->family) > ration ||
           coord_holdings_of(&m->reserve, c->sender.application) > ration ||
           coord_holdings_of(&m->reserve, c->sender.address) >
               m->limit_bytes / ADDRESS_RATION_PARTS;
}

static bool fits(size_t used, size_t bytes, size_t limit)
{
    return used < limit && bytes < limit - used;
}

static bool fits_reserve(const struct group_memory *m, size_t bytes, enum depth depth)
{
    size_t start = open_bytes(m->limit_bytes);
    if (m->floor_bytes > start)
        start = m->floor_bytes;
    return fits(m->used_bytes, bytes, start + m->limit_bytes / 32 * depth);
}

static bool is_known(const struct group *g)
{
    return g != NULL && (g->image != NULL || g->type != NULL || g->offsets_count > 0);
}

bool group_has_spare_room(struct group_shard *s, size_t bytes)
{
    const struct group_memory *m = s->options.memory;
    group_charge(s);
    return fits(s->bytes, bytes, open_bytes(s->options.shard_bytes_max)) &&
           (m == NULL || fits(m->used_bytes, bytes, open_bytes(m->limit_bytes)));
}

bool group_has_room(struct group_shard *s, const struct group *g, size_t bytes)
{
    const struct group_memory *m = s->options.memory;
    if (group_has_spare_room(s, bytes))
        return true;
    bool within_limit = is_known(g) && fits(s->bytes, bytes, s->options.shard_bytes_max) &&
                        (m == NULL || fits(m->used_bytes, bytes, m->limit_bytes));
    if (m == NULL || !s->claim.exists)
        return within_limit;
    if (is_large_family(s))
        return within_limit && fits_reserve(m, bytes, DEPTH_LARGE_FAMILY);
    if (!is_known(g) && group_shard_sender_is_hoarding(s))
        return false;
    return within_limit ||
           (fits_reserve(m, bytes, DEPTH_OTHERS) && m->used_bytes / OVERDRAFT_MAX < m->limit_bytes);
}

bool group_has_room_for_members(struct group_shard *s, const struct group *g, size_t bytes)
{
    const struct group_memory *m = s->options.memory;
    return group_has_room(s, g, bytes) ||
           (m != NULL && is_known(g) && fits_reserve(m, bytes, DEPTH_REBALANCE));
}

bool group_has_room_for_newcomer(struct group_shard *s, const struct group *g, size_t bytes)
{
    return group_has_room_for_members(s, g, bytes) &&
           (!is_large_family(s) || fits_reserve(s->options.memory, bytes, DEPTH_LARGE_FAMILY));
}
