/* Replay. The state is a function of the last record of each key, in any order, so a compacted log
 * and any prefix of a command load. A member or group exists while it has any record. */
#include "coordinator/groups/streams/internal.h"
#include "proto/base/siphash.h"

#define GROUP_BYTES                                                                                \
    (sizeof(struct streams_group) + 2 * GROUP_TABLE_BYTES + 16 * sizeof(struct kb_map_slot))

struct record {
    enum streams_key type;
    struct kw_str group_id;
    struct kw_str member_id;
    bool tombstone; /* the value is then all zero */
    union {
        struct kw_streams_group_metadata_value epoch;
        struct kw_streams_group_member_metadata_value member;
        struct kw_streams_group_target_assignment_metadata_value target_epoch;
        struct kw_streams_group_target_assignment_member_value target;
        struct kw_streams_group_current_member_assignment_value current;
        struct streams_topology *topology; /* apply takes it */
    };
};

struct streams_member *streams_member_find(const struct streams_group *sg, struct kw_str id)
{
    struct streams_member *m = NULL;
    if (id.data != NULL)
        HASH_FIND(hh, sg->members, id.data, (size_t)id.size, m);
    return m;
}

struct streams_member *streams_member_find_static(const struct streams_group *sg,
                                                  struct kw_str instance_id)
{
    struct streams_member *m = NULL;
    if (instance_id.data != NULL)
        HASH_FIND(hh_instance, sg->statics, instance_id.data, (size_t)instance_id.size, m);
    return m;
}

/* ---- what is derived from the members ---- */

static uint64_t hash_text(struct kw_str text, uint64_t seed0, uint64_t seed1)
{
    const uint64_t seed[2] = {seed0, seed1};
    uint64_t hash[2];
    kb_siphash(seed, text.size > 0 ? kw_str_view(text) : kb_view_of("", 0), hash);
    return hash[0];
}

/* process_hash 0 stands for the whole group. A collision could hold a task back, but never give it
 * two owners. */
static uint64_t holder_key(const struct consumer_partition *task, uint64_t process_hash)
{
    const uint64_t odd = 0x9e3779b97f4a7c15ULL;
    return (kb_get_be64(task->topic_id.bytes + 8) + (uint32_t)task->index) * odd + process_hash;
}

size_t streams_active_holders(const struct streams_group *sg, const struct consumer_partition *task)
{
    return (uintptr_t)kb_map_get(&sg->holders, holder_key(task, 0));
}

size_t streams_process_holders(const struct streams_group *sg, const struct streams_member *m,
                               const struct consumer_partition *task)
{
    return (uintptr_t)kb_map_get(&sg->holders, holder_key(task, m->process_hash));
}

/* A count, because a compacted log may show the new owner before the old one has let go. */
static void count_holder(struct kb_map *holders, uint64_t key, int change)
{
    intptr_t count = (intptr_t)kb_map_get(holders, key) + change;
    if (count > 0)
        (void)kb_map_put(holders, key, (void *)count); /* NOLINT(performance-no-int-to-ptr) */
    else
        (void)kb_map_remove(holders, key);
}

static void count_holders(struct streams_group *sg, const struct streams_member *m,
                          const struct consumer_set *set, int change)
{
    for (size_t i = 0; i < set->count; i++) {
        count_holder(&sg->holders, holder_key(&set->items[i], m->process_hash), change);
        if (streams_role_of(&set->items[i]) == STREAMS_ACTIVE)
            count_holder(&sg->holders, holder_key(&set->items[i], 0), change);
    }
    if (sg->holders.count == 0)
        kb_map_release(&sg->holders);
}

static uint64_t endpoint_hash(const struct streams_member *m)
{
    const struct kw_streams_group_member_metadata_value_endpoint *e = m->info.user_endpoint;
    uint64_t hash = e != NULL ? hash_text(e->host, e->port, 0) : 0;
    for (size_t i = 0; e != NULL && i < m->current.assigned.count; i++) {
        const struct consumer_partition *task = &m->current.assigned.items[i];
        hash = hash_text(KW_STR(""), hash, holder_key(task, streams_role_of(task)));
    }
    return hash;
}

size_t streams_info_bytes(const struct kw_streams_group_member_metadata_value *info)
{
    size_t bytes = sizeof(struct streams_member) + 12 * GROUP_ALLOCATION_BYTES +
                   (size_t)(info->instance_id.size + info->rack_id.size + info->client_id.size +
                            info->client_host.size + info->process_id.size);
    if (info->user_endpoint != NULL)
        bytes += sizeof(*info->user_endpoint) + 2 * GROUP_ALLOCATION_BYTES +
                 (size_t)info->user_endpoint->host.size;
    for (int32_t i = 0; i < info->client_tags_count; i++)
        bytes += sizeof(info->client_tags[i]) + 2 * GROUP_ALLOCATION_BYTES +
                 (size_t)info->client_tags[i].key.size + (size_t)info->client_tags[i].value.size;
    return bytes;
}

/* Add m's share to the group's sums, or take it out. change is 1 or -1; the sums wrap around. */
static void account(struct streams_group *sg, const struct streams_member *m, int change)
{
    size_t bytes = streams_info_bytes(&m->info) + (size_t)m->id.size +
                   m->target.count * sizeof(struct consumer_partition) +
                   (m->current.assigned.count + m->current.revoking.count) * STREAMS_HELD_BYTES;
    size_t active = 0;
    for (size_t i = 0; i < m->target.count; i++)
        active += streams_role_of(&m->target.items[i]) == STREAMS_ACTIVE;
    count_holders(sg, m, &m->current.assigned, change);
    count_holders(sg, m, &m->current.revoking, change);
    (change > 0 ? group_bytes_add : group_bytes_remove)(sg->group, bytes);
    sg->targets_count += m->target.count * (size_t)change;
    sg->active_targets_count += active * (size_t)change;
    sg->endpoints_hash += endpoint_hash(m) * (uint64_t)change;
}

/* ---- a member's records ---- */

static void add_held(struct consumer_set *set, enum streams_role role, int32_t member_epoch,
                     const struct kw_streams_group_current_member_assignment_value_tasks *lists,
                     int32_t count)
{
    for (int32_t i = 0; i < count; i++) {
        size_t first = set->count;
        streams_tasks_add(set, lists[i].subtopology_id, lists[i].partitions,
                          lists[i].partitions_count, role);
        for (int32_t k = 0; role == STREAMS_ACTIVE && k < lists[i].partitions_count; k++)
            set->items[first + (size_t)k].epoch = k < lists[i].assignment_epochs_count
                                                      ? lists[i].assignment_epochs[k]
                                                      : member_epoch;
    }
}

static void set_current(struct consumer_current *to,
                        const struct kw_streams_group_current_member_assignment_value *v)
{
    int state = v->state - STREAMS_STATE_BASE;
    consumer_current_release(to);
    to->epoch = v->member_epoch;
    to->previous_epoch = v->previous_member_epoch;
    to->state = state == CONSUMER_REVOKING || state == CONSUMER_WAITING
                    ? (enum consumer_member_state)state
                    : CONSUMER_STABLE;
    add_held(&to->assigned, STREAMS_ACTIVE, to->epoch, v->active_tasks, v->active_tasks_count);
    add_held(&to->assigned, STREAMS_STANDBY, 0, v->standby_tasks, v->standby_tasks_count);
    add_held(&to->assigned, STREAMS_WARMUP, 0, v->warmup_tasks, v->warmup_tasks_count);
    add_held(&to->revoking, STREAMS_ACTIVE, to->epoch, v->active_tasks_pending_revocation,
             v->active_tasks_pending_revocation_count);
    add_held(&to->revoking, STREAMS_STANDBY, 0, v->standby_tasks_pending_revocation,
             v->standby_tasks_pending_revocation_count);
    add_held(&to->revoking, STREAMS_WARMUP, 0, v->warmup_tasks_pending_revocation,
             v->warmup_tasks_pending_revocation_count);
    consumer_set_sort(&to->assigned);
    consumer_set_sort(&to->revoking);
}

static void set_target(struct consumer_set *set,
                       const struct kw_streams_group_target_assignment_member_value *v)
{
    consumer_set_release(set);
    STREAMS_READ_TASKS(set, v->active_tasks, STREAMS_ACTIVE);
    STREAMS_READ_TASKS(set, v->standby_tasks, STREAMS_STANDBY);
    STREAMS_READ_TASKS(set, v->warmup_tasks, STREAMS_WARMUP);
    consumer_set_sort(set);
}

static void release_info(struct streams_group *sg, struct streams_member *m)
{
    struct kw_streams_group_member_metadata_value *info = &m->info;
    if (info->instance_id.data != NULL)
        HASH_DELETE(hh_instance, sg->statics, m);
    group_str_free(&info->instance_id);
    group_str_free(&info->rack_id);
    group_str_free(&info->client_id);
    group_str_free(&info->client_host);
    group_str_free(&info->process_id);
    if (info->user_endpoint != NULL)
        group_str_free(&info->user_endpoint->host);
    (void)kb_free(info->user_endpoint);
    for (int32_t i = 0; i < info->client_tags_count; i++) {
        group_str_free(&info->client_tags[i].key);
        group_str_free(&info->client_tags[i].value);
    }
    (void)kb_free(info->client_tags);
}

static void set_info(struct streams_group *sg, struct streams_member *m,
                     const struct kw_streams_group_member_metadata_value *v)
{
    struct kw_streams_group_member_metadata_value *info = &m->info;
    release_info(sg, m);
    *info = *v;
    info->instance_id = group_str_dup(v->instance_id);
    info->rack_id = group_str_dup(v->rack_id);
    info->client_id = group_str_dup(v->client_id);
    info->client_host = group_str_dup(v->client_host);
    info->process_id = group_str_dup(v->process_id);
    if (v->user_endpoint != NULL) {
        info->user_endpoint = kb_memdup(v->user_endpoint, sizeof(*v->user_endpoint));
        info->user_endpoint->host = group_str_dup(v->user_endpoint->host);
    }
    info->client_tags = kb_calloc((size_t)v->client_tags_count, sizeof(*v->client_tags));
    for (int32_t i = 0; i < v->client_tags_count; i++) {
        info->client_tags[i].key = group_str_dup(v->client_tags[i].key);
        info->client_tags[i].value = group_str_dup(v->client_tags[i].value);
    }
    m->process_hash = hash_text(info->process_id, 0, 0) | 1;
    if (info->instance_id.data != NULL)
        HASH_ADD_KEYPTR(hh_instance, sg->statics, info->instance_id.data,
                        (size_t)info->instance_id.size, m);
}

static struct streams_member *add_member(struct streams_group *sg, struct kw_str id)
{
    struct streams_member *m = kb_new(struct streams_member);
    m->id = group_str_dup(id);
    m->rebalance_deadline_ms = UINT64_MAX;
    m->committer.is_loaded = !sg->shard->loaded;
    set_info(sg, m, &(struct kw_streams_group_member_metadata_value){0});
    HASH_ADD_KEYPTR(hh, sg->members, m->id.data, (size_t)m->id.size, m);
    sg->shard->members_count++;
    account(sg, m, 1);
    return m;
}

void streams_offsets_release(struct group_shard *s, struct streams_offsets *offsets)
{
    s->bytes -= offsets->count * sizeof(*offsets->items);
    (void)kb_free(offsets->items);
    *offsets = (struct streams_offsets){0};
}

static void free_member(struct streams_group *sg, struct streams_member *m)
{
    account(sg, m, -1);
    release_info(sg, m);
    consumer_set_release(&m->target);
    consumer_current_release(&m->current);
    streams_offsets_release(sg->shard, &m->offsets);
    streams_offsets_release(sg->shard, &m->end_offsets);
    HASH_DEL(sg->members, m);
    sg->shard->members_count--;
    group_str_free(&m->id);
    (void)kb_free(m);
}

static void note_record(unsigned *records, const struct record *r)
{
    *records = r->tombstone ? *records & ~(1U << r->type) : *records | 1U << r->type;
}

static void apply_to_member(struct streams_group *sg, const struct record *r)
{
    struct streams_member *m = streams_member_find(sg, r->member_id);
    if (m == NULL)
        m = add_member(sg, r->member_id);
    account(sg, m, -1);
    if (r->type == STREAMS_KEY_MEMBER)
        set_info(sg, m, &r->member);
    else if (r->type == STREAMS_KEY_TARGET)
        set_target(&m->target, &r->target);
    else
        set_current(&m->current, &r->current);
    account(sg, m, 1);
    note_record(&m->records, r);
    if (m->records == 0)
        free_member(sg, m);
}

/* ---- a group's records ---- */

static void set_topology(struct streams_group *sg, struct streams_topology *t)
{
    group_bytes_remove(sg->group, streams_topology_bytes(sg->topology));
    (void)streams_topology_free(sg->topology);
    sg->topology = t;
    group_bytes_add(sg->group, streams_topology_bytes(t));
}

void streams_release(struct group *g)
{
    struct streams_group *sg = g->typed;
    while (sg->members != NULL)
        free_member(sg, sg->members);
    set_topology(sg, NULL);
    kb_map_release(&sg->holders);
    group_str_free(&sg->shutdown_by);
    group_bytes_remove(sg->group, GROUP_BYTES);
    (void)kb_free(sg);
}

static void apply_to_group(struct streams_group *sg, const struct record *r)
{
    if (r->type == STREAMS_KEY_EPOCH) {
        sg->epoch = r->epoch.epoch;
        sg->layout_hash = r->epoch.metadata_hash;
        sg->validated_epoch = r->epoch.validated_topology_epoch;
    } else if (r->type == STREAMS_KEY_TARGET_EPOCH) {
        sg->target_epoch = r->target_epoch.assignment_epoch;
        sg->target_wall_ms = r->target_epoch.assignment_timestamp;
    } else {
        set_topology(sg, r->topology);
    }
    note_record(&sg->records, r);
}

static void apply(struct group_shard *s, const struct record *r)
{
    struct streams_group *sg = streams_group_of(group_find(s, r->group_id));
    if (sg == NULL && r->tombstone)
        return;
    if (sg == NULL) {
        sg = kb_new(struct streams_group);
        sg->group = group_add(s, r->group_id);
        sg->shard = s;
        group_bytes_add(sg->group, GROUP_BYTES);
        group_set_type(sg->group, &streams_group_type, sg);
    }
    if (r->member_id.data != NULL)
        apply_to_member(sg, r);
    else
        apply_to_group(sg, r);
    if (sg->records == 0 && sg->members == NULL)
        group_set_type(sg->group, NULL, NULL);
}

/* ---- decoding ---- */

static int read_value(struct kw_reader *rd, struct kb_arena *arena, struct record *r)
{
    const char *why = NULL;
    switch (r->type) {
    case STREAMS_KEY_EPOCH:
        return kw_streams_group_metadata_value_read(rd, 0, arena, &r->epoch);
    case STREAMS_KEY_MEMBER:
        return kw_streams_group_member_metadata_value_read(rd, 0, arena, &r->member);
    case STREAMS_KEY_TARGET_EPOCH:
        return kw_streams_group_target_assignment_metadata_value_read(rd, 0, arena,
                                                                      &r->target_epoch);
    case STREAMS_KEY_TARGET:
        return kw_streams_group_target_assignment_member_value_read(rd, 0, arena, &r->target);
    case STREAMS_KEY_CURRENT:
        return kw_streams_group_current_member_assignment_value_read(rd, 0, arena, &r->current);
    case STREAMS_KEY_TOPOLOGY:
        r->topology = streams_topology_new(kb_view_of(rd->next, kw_reader_left(rd)), &why);
        return r->topology != NULL ? 0 : -KB_ECORRUPT;
    }
    return -KB_ECORRUPT;
}

int streams_apply(struct group_shard *s, const struct group_key *key, struct kw_reader *value,
                  struct kb_arena *scratch)
{
    struct record record;
    memset(&record, 0,
           sizeof(record)); /* an initializer would clear only one member of the union */
    record.type = (enum streams_key)key->type;
    record.group_id = key->group_id;
    record.member_id = key->name;
    record.tombstone = value == NULL;
    int r = record.tombstone ? 0 : read_value(value, scratch, &record);
    if (r == 0)
        apply(s, &record);
    return r;
}
