/* ConsumerGroupDescribe, and the dump for tests. */
#include "coordinator/groups/consumer/internal.h"

const char *consumer_state_name(const struct group *g)
{
    const struct consumer_group *c = g->typed;
    if (c->members == NULL)
        return "Empty";
    if (c->epoch != c->target_epoch)
        return "Assigning";
    for (const struct consumer_member *m = c->members; m != NULL; m = m->hh.next) {
        if (!consumer_is_reconciled(c, m))
            return "Reconciling";
    }
    return "Stable";
}

static struct kw_consumer_group_describe_response_assignment
describe_set(const struct group_shard *s, const struct consumer_set *set, struct kb_arena *arena)
{
    struct kw_consumer_group_describe_response_assignment a = {0};
    a.topic_partitions = kb_arena_calloc(arena, consumer_set_topics(set),
                                         sizeof(*a.topic_partitions));
    for (struct consumer_run run = {0}; consumer_set_next(set, arena, &run);) {
        struct kw_str name = group_str_copy(arena, consumer_topic_name(s, run.topic_id));
        if (name.data != NULL)
            a.topic_partitions[a.topic_partitions_count++] =
                (struct kw_consumer_group_describe_response_topic_partition){
                    run.topic_id, name, run.indexes, run.count};
    }
    return a;
}

static void describe_member(const struct group_shard *s, const struct consumer_member *m,
                            struct kb_arena *arena,
                            struct kw_consumer_group_describe_response_member *ret)
{
    const struct consumer_names *names = &m->subscription->topics;
    struct consumer_set owned = consumer_set_union(&m->current.assigned, &m->current.revoking);
    *ret = (struct kw_consumer_group_describe_response_member){
        .member_id = group_str_copy(arena, m->id),
        .instance_id = group_str_copy(arena, m->info.instance_id),
        .rack_id = group_str_copy(arena, m->info.rack_id),
        .member_epoch = m->current.epoch,
        .client_id = group_str_copy(arena, m->info.client_id),
        .client_host = group_str_copy(arena, m->info.client_host),
        .subscribed_topic_names = kb_arena_new_array(arena, struct kw_str, (size_t)names->count),
        .subscribed_topic_regex = group_str_copy(arena, m->info.subscribed_topic_regex),
        .assignment = describe_set(s, &owned, arena),
        .target_assignment = describe_set(s, &m->target, arena),
        .member_type = consumer_is_classic(m) ? 0 : 1,
    };
    for (int32_t i = 0; !arena->failed && i < names->count; i++)
        ret->subscribed_topic_names[ret->subscribed_topic_names_count++] =
            group_str_copy(arena, names->items[i]);
    consumer_set_release(&owned);
}

int consumer_describe(struct group_shard *s, struct kw_str group_id, struct kb_arena *arena,
                      struct kw_consumer_group_describe_response_group *ret)
{
    const struct group *g = group_find(s, group_id);
    group_handler_begin(s);
    kw_consumer_group_describe_response_group_init(ret);
    ret->group_id = group_id;
    if (!consumer_owns(g)) {
        ret->error_code = KW_GROUP_ID_NOT_FOUND;
        ret->error_message = kw_str_of(group_why_not_found(group_id, "consumer", g != NULL, arena));
        return 0;
    }
    const struct consumer_group *c = g->typed;
    ret->group_state = kw_str_of(consumer_state_name(g));
    ret->group_epoch = c->epoch;
    ret->assignment_epoch = c->target_epoch;
    ret->assignor_name = kw_str_of(consumer_assignor_name(consumer_choose_assignor(c)));
    ret->members = kb_arena_calloc(arena, HASH_COUNT(c->members), sizeof(*ret->members));
    for (const struct consumer_member *m = c->members; m != NULL && !arena->failed; m = m->hh.next)
        describe_member(s, m, arena, &ret->members[ret->members_count++]);
    return arena->failed ? -KB_ENOMEM : 0;
}

/* ---- dump ---- */

static void dump_text(struct kb_buf *out, const char *name, struct kw_str text)
{
    if (text.size > 0)
        kb_buf_printf(out, " %s=%s", name, KB_QUOTE_BYTES(text.data, text.size));
}

static void dump_set(struct kb_buf *out, const char *name, const struct consumer_set *set)
{
    char id[KB_UUID_TEXT_SIZE];
    for (size_t i = 0; i < set->count; i++) {
        kb_uuid_format(&set->items[i].topic_id, id);
        kb_buf_printf(out, "    %s %s-%d epoch=%d\n", name, id, set->items[i].index,
                      set->items[i].epoch);
    }
}

static void dump_member(struct kb_buf *out, const struct consumer_member *m)
{
    const struct consumer_subscription *sub = m->subscription;
    kb_buf_append_str(out, "  member");
    dump_text(out, "id", m->id);
    dump_text(out, "instance", m->info.instance_id);
    dump_text(out, "assignor", m->info.server_assignor);
    dump_text(out, "pattern", m->info.subscribed_topic_regex);
    for (int32_t i = 0; sub->pattern != NULL && i < sub->pattern->topics.count; i++)
        dump_text(out, "match", sub->pattern->topics.items[i]);
    for (int32_t i = 0; i < sub->topics.count; i++)
        dump_text(out, "topic", sub->topics.items[i]);
    kb_buf_printf(out, " classic=%d epoch=%d previous=%d state=%d\n", consumer_is_classic(m),
                  m->current.epoch, m->current.previous_epoch, (int)m->current.state);
    dump_set(out, "target", &m->target);
    dump_set(out, "assigned", &m->current.assigned);
    dump_set(out, "revoking", &m->current.revoking);
}

void consumer_dump(const struct group *g, struct kb_buf *out)
{
    const struct consumer_group *c = g->typed;
    struct consumer_member **members = consumer_sorted_members(c);
    kb_buf_printf(out, " consumer epoch=%d target=%d since=%lld patterns=%u owned=%zu\n", c->epoch,
                  c->target_epoch, (long long)c->target_wall_ms, HASH_COUNT(c->patterns),
                  c->owners.count);
    for (size_t i = 0; i < HASH_COUNT(c->members); i++)
        dump_member(out, members[i]);
    (void)kb_free(members);
}
