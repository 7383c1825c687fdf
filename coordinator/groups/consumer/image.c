/* Replay. The state is a function of the last record of each key, in any order, so a compacted log
 * and any prefix of a command load. A member or group exists while it has any record. */
#include "coordinator/groups/consumer/internal.h"

#define GROUP_BYTES                                                                                \
    (sizeof(struct consumer_group) + 4 * GROUP_TABLE_BYTES + 16 * sizeof(struct kb_map_slot))

struct record {
    enum consumer_key type;
    struct kw_str group_id;
    struct kw_str name; /* member id or pattern */
    bool tombstone;     /* the value is then all zero */
    union {
        struct kw_consumer_group_metadata_value epoch;
        struct kw_consumer_group_member_metadata_value member;
        struct kw_consumer_group_target_assignment_metadata_value target_epoch;
        struct kw_consumer_group_target_assignment_member_value target;
        struct kw_consumer_group_current_member_assignment_value current;
        struct kw_consumer_group_regular_expression_value pattern;
    };
};

struct consumer_member *consumer_member_find(const struct consumer_group *c, struct kw_str id)
{
    struct consumer_member *m = NULL;
    if (id.data != NULL)
        HASH_FIND(hh, c->members, id.data, (size_t)id.size, m);
    return m;
}

struct consumer_member *consumer_member_find_static(const struct consumer_group *c,
                                                    struct kw_str instance_id)
{
    struct consumer_member *m = NULL;
    if (instance_id.data != NULL)
        HASH_FIND(hh_instance, c->statics, instance_id.data, (size_t)instance_id.size, m);
    return m;
}

/* ---- assignments ---- */

/* Topic ids are random. A collision could hold a partition back, but never give it two owners. */
static uint64_t owner_key(const struct consumer_partition *p)
{
    const uint64_t odd = 0x9e3779b97f4a7c15ULL;
    return (kb_get_be64(p->topic_id.bytes) * odd + kb_get_be64(p->topic_id.bytes + 8)) * odd +
           (uint32_t)p->index;
}

size_t consumer_owners(const struct consumer_group *c, const struct consumer_partition *p)
{
    return (uintptr_t)kb_map_get(&c->owners, owner_key(p));
}

/* A count, because a compacted log may show the new owner before the old one has let go. */
static void count_owners(struct consumer_group *c, const struct consumer_set *set, int change)
{
    for (size_t i = 0; i < set->count; i++) {
        uint64_t key = owner_key(&set->items[i]);
        intptr_t count = (intptr_t)kb_map_get(&c->owners, key) + change;
        if (count > 0)
            (void)kb_map_put(&c->owners, key,
                             (void *)count); /* NOLINT(performance-no-int-to-ptr) */
        else
            (void)kb_map_remove(&c->owners, key);
    }
    if (c->owners.count == 0)
        kb_map_release(&c->owners);
}

static void set_owned(struct consumer_group *c, struct consumer_set *set, int32_t epoch,
                      const struct kw_consumer_group_current_member_assignment_value_topic *topics,
                      int32_t count)
{
    count_owners(c, set, -1);
    consumer_set_release(set);
    for (int32_t i = 0; i < count; i++) {
        for (int32_t k = 0; k < topics[i].partitions_count; k++) {
            int32_t since = k < topics[i].assignment_epochs_count ? topics[i].assignment_epochs[k]
                                                                  : epoch;
            consumer_set_add(set, (struct consumer_partition){topics[i].topic_id,
                                                              topics[i].partitions[k], since});
        }
    }
    consumer_set_sort(set);
    count_owners(c, set, 1);
}

static void set_current(struct consumer_group *c, struct consumer_current *to,
                        const struct kw_consumer_group_current_member_assignment_value *v)
{
    to->epoch = v->member_epoch;
    to->previous_epoch = v->previous_member_epoch;
    to->state = (enum consumer_member_state)v->state;
    set_owned(c, &to->assigned, to->epoch, v->assigned_partitions, v->assigned_partitions_count);
    set_owned(c, &to->revoking, to->epoch, v->partitions_pending_revocation,
              v->partitions_pending_revocation_count);
}

static void set_target(struct consumer_group *c, struct consumer_set *set,
                       const struct kw_consumer_group_target_assignment_member_value *v)
{
    c->targets_count -= set->count;
    consumer_set_release(set);
    for (int32_t i = 0; i < v->topic_partitions_count; i++) {
        const struct kw_consumer_group_target_assignment_member_value_topic *t =
            &v->topic_partitions[i];
        for (int32_t k = 0; k < t->partitions_count; k++)
            consumer_set_add(set, (struct consumer_partition){t->topic_id, t->partitions[k], 0});
    }
    consumer_set_sort(set);
    c->targets_count += set->count;
}

/* ---- members ---- */

size_t consumer_info_bytes(const struct kw_consumer_group_member_metadata_value *info)
{
    const struct kw_consumer_group_member_metadata_value_classic *classic =
        info->classic_member_metadata;
    size_t bytes = sizeof(struct consumer_member) + 8 * GROUP_ALLOCATION_BYTES +
                   (size_t)(info->instance_id.size + info->rack_id.size + info->client_id.size +
                            info->client_host.size + info->server_assignor.size);
    for (int32_t i = 0; classic != NULL && i < classic->supported_protocols_count; i++)
        bytes += sizeof(classic->supported_protocols[i]) + 4 * GROUP_ALLOCATION_BYTES +
                 (size_t)classic->supported_protocols[i].name.size +
                 (size_t)classic->supported_protocols[i].metadata.size;
    return bytes;
}

static void release_info(struct consumer_group *c, struct consumer_member *m)
{
    struct kw_consumer_group_member_metadata_value_classic *classic =
        m->info.classic_member_metadata;
    if (m->info.instance_id.data != NULL)
        HASH_DELETE(hh_instance, c->statics, m);
    group_str_free(&m->info.instance_id);
    group_str_free(&m->info.rack_id);
    group_str_free(&m->info.client_id);
    group_str_free(&m->info.client_host);
    group_str_free(&m->info.server_assignor);
    if (m->subscription != NULL)
        consumer_subscription_unref(c, m->subscription);
    if (classic == NULL)
        return;
    for (int32_t i = 0; i < classic->supported_protocols_count; i++) {
        group_str_free(&classic->supported_protocols[i].name);
        (void)kb_free((void *)classic->supported_protocols[i].metadata.data);
    }
    (void)kb_free(classic->supported_protocols);
    (void)kb_free(classic);
    c->classic_count--;
}

static struct kw_consumer_group_member_metadata_value_classic *
copy_classic(const struct kw_consumer_group_member_metadata_value_classic *from)
{
    struct kw_consumer_group_member_metadata_value_classic *to = kb_memdup(from, sizeof(*from));
    size_t count = (size_t)from->supported_protocols_count;
    to->supported_protocols = kb_calloc(count, sizeof(to->supported_protocols[0]));
    for (size_t i = 0; i < count; i++) {
        struct kb_view metadata = kw_bytes_view(from->supported_protocols[i].metadata);
        to->supported_protocols[i].name = group_str_dup(from->supported_protocols[i].name);
        to->supported_protocols[i].metadata = kw_bytes_of(kb_memdup(metadata.data, metadata.size),
                                                          metadata.size);
    }
    return to;
}

static void set_info(struct consumer_group *c, struct consumer_member *m,
                     const struct kw_consumer_group_member_metadata_value *v)
{
    struct consumer_subscription *sub = consumer_subscription_ref(c, v);
    release_info(c, m);
    m->subscription = sub;
    m->info = (struct kw_consumer_group_member_metadata_value){
        .instance_id = group_str_dup(v->instance_id),
        .rack_id = group_str_dup(v->rack_id),
        .client_id = group_str_dup(v->client_id),
        .client_host = group_str_dup(v->client_host),
        .subscribed_topic_names = sub->topics.items,
        .subscribed_topic_names_count = sub->topics.count,
        .subscribed_topic_regex = sub->pattern != NULL ? sub->pattern->text : KW_STR(""),
        .rebalance_timeout_ms = v->rebalance_timeout_ms,
        .server_assignor = group_str_dup(v->server_assignor),
    };
    if (v->instance_id.data != NULL)
        HASH_ADD_KEYPTR(hh_instance, c->statics, m->info.instance_id.data,
                        (size_t)m->info.instance_id.size, m);
    if (v->classic_member_metadata != NULL) {
        m->info.classic_member_metadata = copy_classic(v->classic_member_metadata);
        c->classic_count++;
    }
}

static struct consumer_member *add_member(struct consumer_group *c, struct kw_str id)
{
    struct consumer_member *m = kb_new(struct consumer_member);
    m->id = group_str_dup(id);
    m->rebalance_deadline_ms = UINT64_MAX;
    m->committer.is_loaded = !c->shard->loaded;
    m->subscription = consumer_subscription_ref(c, &m->info);
    HASH_ADD_KEYPTR(hh, c->members, m->id.data, (size_t)m->id.size, m);
    c->shard->members_count++;
    return m;
}

static void free_member(struct consumer_group *c, struct consumer_member *m)
{
    release_info(c, m);
    consumer_set_release(&m->target);
    consumer_set_release(&m->current.assigned);
    consumer_set_release(&m->current.revoking);
    HASH_DEL(c->members, m);
    c->shard->members_count--;
    group_bytes_remove(c->group, m->bytes);
    group_str_free(&m->id);
    (void)kb_free(m);
}

static void note_record(unsigned *records, const struct record *r)
{
    *records = r->tombstone ? *records & ~(1U << r->type) : *records | 1U << r->type;
}

static void apply_to_member(struct consumer_group *c, const struct record *r)
{
    struct consumer_member *m = consumer_member_find(c, r->name);
    if (m == NULL)
        m = add_member(c, r->name);
    if (r->type == CONSUMER_KEY_MEMBER)
        set_info(c, m, &r->member);
    else if (r->type == CONSUMER_KEY_TARGET)
        set_target(c, &m->target, &r->target);
    else
        set_current(c, &m->current, &r->current);
    group_bytes_remove(c->group, m->bytes);
    m->bytes = consumer_info_bytes(&m->info) + (size_t)m->id.size +
               m->target.count * sizeof(struct consumer_partition) +
               (m->current.assigned.count + m->current.revoking.count) * CONSUMER_OWNED_BYTES;
    group_bytes_add(c->group, m->bytes);
    note_record(&m->records, r);
    if (m->records == 0)
        free_member(c, m);
}

/* ---- groups ---- */

void consumer_release(struct group *g)
{
    struct consumer_group *c = g->typed;
    while (c->members != NULL)
        free_member(c, c->members);
    while (c->patterns != NULL)
        consumer_pattern_apply(c, c->patterns->text, NULL);
    kb_map_release(&c->owners);
    group_bytes_remove(c->group, GROUP_BYTES);
    (void)kb_free(c);
}

static void apply(struct group_shard *s, const struct record *r)
{
    struct group *g = group_find(s, r->group_id);
    if (!consumer_owns(g)) {
        if (r->tombstone)
            return;
        struct consumer_group *added = kb_new(struct consumer_group);
        g = group_add(s, r->group_id);
        added->group = g;
        added->shard = s;
        group_bytes_add(g, GROUP_BYTES);
        group_set_type(g, &consumer_group_type, added);
    }
    struct consumer_group *c = g->typed;
    if (r->type == CONSUMER_KEY_EPOCH) {
        c->epoch = r->epoch.epoch;
        c->topics_hash = r->epoch.metadata_hash;
        note_record(&c->records, r);
    } else if (r->type == CONSUMER_KEY_TARGET_EPOCH) {
        c->target_epoch = r->target_epoch.assignment_epoch;
        c->target_wall_ms = r->target_epoch.assignment_timestamp;
        note_record(&c->records, r);
    } else if (r->type == CONSUMER_KEY_PATTERN) {
        consumer_pattern_apply(c, r->name, r->tombstone ? NULL : &r->pattern);
    } else {
        apply_to_member(c, r);
    }
    if (c->records == 0 && c->members == NULL && c->patterns == NULL)
        group_set_type(g, NULL, NULL);
}

/* ---- decoding ---- */

static int read_value(struct kw_reader *rd, struct kb_arena *arena, struct record *r)
{
    switch (r->type) {
    case CONSUMER_KEY_EPOCH:
        return kw_consumer_group_metadata_value_read(rd, 0, arena, &r->epoch);
    case CONSUMER_KEY_MEMBER:
        return kw_consumer_group_member_metadata_value_read(rd, 0, arena, &r->member);
    case CONSUMER_KEY_TARGET_EPOCH:
        return kw_consumer_group_target_assignment_metadata_value_read(rd, 0, arena,
                                                                       &r->target_epoch);
    case CONSUMER_KEY_TARGET:
        return kw_consumer_group_target_assignment_member_value_read(rd, 0, arena, &r->target);
    case CONSUMER_KEY_CURRENT:
        return kw_consumer_group_current_member_assignment_value_read(rd, 0, arena, &r->current);
    case CONSUMER_KEY_PATTERN:
        return kw_consumer_group_regular_expression_value_read(rd, 0, arena, &r->pattern);
    }
    return -KB_ECORRUPT;
}

int consumer_apply(struct group_shard *s, const struct group_key *key, struct kw_reader *value,
                   struct kb_arena *scratch)
{
    struct record record;
    memset(&record, 0,
           sizeof(record)); /* an initializer would clear only one member of the union */
    record.type = (enum consumer_key)key->type;
    record.group_id = key->group_id;
    record.name = key->name;
    record.tombstone = value == NULL;
    int r = record.tombstone ? 0 : read_value(value, scratch, &record);
    if (r == 0)
        apply(s, &record);
    return r;
}
