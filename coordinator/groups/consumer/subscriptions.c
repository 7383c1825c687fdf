/* Subscriptions and patterns are stored once per group, however many members have them. */
#include "coordinator/groups/consumer/internal.h"

size_t consumer_names_bytes(const struct kw_str *items, int32_t count)
{
    size_t bytes = 0;
    for (int32_t i = 0; i < count; i++)
        bytes += sizeof(items[i]) + (size_t)items[i].size;
    return bytes;
}

void consumer_names_set(struct group_shard *s, struct consumer_names *names,
                        const struct kw_str *items, int32_t count)
{
    struct consumer_names copy = {.bytes = consumer_names_bytes(items, count)};
    if (count > 0) {
        copy.items = kb_alloc(copy.bytes);
        char *text = (char *)(copy.items + count);
        memcpy(copy.items, items, (size_t)count * sizeof(items[0]));
        qsort(copy.items, (size_t)count, sizeof(items[0]), group_str_order);
        for (int32_t i = 0; i < count; i++) {
            struct kw_str name = copy.items[i];
            if (i > 0 && kw_str_equal(name, copy.items[copy.count - 1]))
                continue;
            name.data = memcpy(text, name.data, (size_t)name.size);
            text += name.size;
            copy.items[copy.count++] = name;
        }
    }
    s->bytes = s->bytes - names->bytes + copy.bytes;
    (void)kb_free(names->items);
    *names = copy;
}

static bool has_name(const struct consumer_names *names, struct kw_str name)
{
    return names->count > 0 && bsearch(&name, names->items, (size_t)names->count, sizeof(name),
                                       group_str_order) != NULL;
}

bool consumer_subscribes_to(const struct group *g, struct kw_str topic)
{
    const struct consumer_group *c = g->typed;
    for (const struct consumer_subscription *sub = c->subscriptions; sub != NULL;
         sub = sub->hh.next) {
        const struct consumer_pattern *p = sub->pattern;
        if (has_name(&sub->topics, topic) ||
            (p != NULL && (!p->resolved || has_name(&p->topics, topic))))
            return true;
    }
    return false;
}

int32_t consumer_topic_by_name(const struct group_shard *s, struct kw_str name,
                               struct kb_uuid *ret_id)
{
    const struct group_options *o = &s->options;
    struct kw_str found = name;
    int32_t partitions = 0;
    /* The lookup stops at a NUL, but the ACLs were checked for the whole name. */
    bool exists = o->topic != NULL && o->topic(o->topic_arg, &found, ret_id, &partitions) &&
                  kw_str_equal(found, name);
    return exists ? partitions : 0;
}

struct kw_str consumer_topic_name(const struct group_shard *s, struct kb_uuid id)
{
    const struct group_options *o = &s->options;
    struct kw_str name = kw_str_null();
    int32_t partitions = 0;
    return o->topic != NULL && o->topic(o->topic_arg, &name, &id, &partitions) ? name
                                                                               : kw_str_null();
}

/* ---- patterns ---- */

static size_t pattern_bytes(const struct consumer_pattern *p)
{
    return sizeof(*p) + (size_t)p->text.size + 3 * GROUP_ALLOCATION_BYTES;
}

static struct consumer_pattern *pattern_ref(struct consumer_group *c, struct kw_str text)
{
    struct consumer_pattern *p = NULL;
    HASH_FIND(hh, c->patterns, text.data, (size_t)text.size, p);
    if (p == NULL) {
        p = kb_new(struct consumer_pattern);
        p->text = group_str_dup(text);
        HASH_ADD_KEYPTR(hh, c->patterns, p->text.data, (size_t)p->text.size, p);
        group_bytes_add(c->group, pattern_bytes(p));
    }
    p->users++;
    return p;
}

static void pattern_unref(struct consumer_group *c, struct consumer_pattern *p)
{
    if (--p->users > 0 || p->resolved)
        return;
    HASH_DEL(c->patterns, p);
    group_bytes_remove(c->group, pattern_bytes(p));
    consumer_names_set(c->shard, &p->found, NULL, 0);
    group_str_free(&p->resume_at);
    group_str_free(&p->text);
    (void)kb_free(p);
}

void consumer_pattern_apply(struct consumer_group *c, struct kw_str text,
                            const struct kw_consumer_group_regular_expression_value *value)
{
    struct consumer_pattern *p = pattern_ref(c, text);
    p->resolved = value != NULL;
    if (value != NULL)
        consumer_names_set(c->shard, &p->topics, value->topics, value->topics_count);
    else
        consumer_names_set(c->shard, &p->topics, NULL, 0);
    pattern_unref(c, p);
}

/* ---- subscriptions ---- */

static void append_text(struct kb_buf *key, struct kw_str text)
{
    kb_buf_append(key, &text.size, sizeof(text.size));
    if (text.size > 0)
        kb_buf_append(key, text.data, (size_t)text.size);
}

static struct kb_buf key_of(struct group_shard *s,
                            const struct kw_consumer_group_member_metadata_value *info)
{
    struct consumer_names names = {0};
    struct kb_buf key = {0};
    consumer_names_set(s, &names, info->subscribed_topic_names, info->subscribed_topic_names_count);
    append_text(&key, info->subscribed_topic_regex);
    for (int32_t i = 0; i < names.count; i++)
        append_text(&key, names.items[i]);
    consumer_names_set(s, &names, NULL, 0);
    return key;
}

static size_t subscription_bytes(const struct consumer_subscription *sub)
{
    return sizeof(*sub) + sub->key.capacity + 3 * GROUP_ALLOCATION_BYTES;
}

struct consumer_subscription *
consumer_subscription_find(const struct consumer_group *c,
                           const struct kw_consumer_group_member_metadata_value *info)
{
    struct consumer_subscription *sub = NULL;
    struct kb_buf key = key_of(c->shard, info);
    HASH_FIND(hh, c->subscriptions, key.data, key.size, sub);
    kb_buf_release(&key);
    return sub;
}

struct consumer_subscription *
consumer_subscription_ref(struct consumer_group *c,
                          const struct kw_consumer_group_member_metadata_value *info)
{
    struct consumer_subscription *sub = consumer_subscription_find(c, info);
    if (sub == NULL) {
        sub = kb_new(struct consumer_subscription);
        sub->key = key_of(c->shard, info);
        consumer_names_set(c->shard, &sub->topics, info->subscribed_topic_names,
                           info->subscribed_topic_names_count);
        if (info->subscribed_topic_regex.size > 0)
            sub->pattern = pattern_ref(c, info->subscribed_topic_regex);
        HASH_ADD_KEYPTR(hh, c->subscriptions, sub->key.data, sub->key.size, sub);
        group_bytes_add(c->group, subscription_bytes(sub));
    }
    sub->users++;
    return sub;
}

void consumer_subscription_unref(struct consumer_group *c, struct consumer_subscription *sub)
{
    if (--sub->users > 0)
        return;
    HASH_DEL(c->subscriptions, sub);
    group_bytes_remove(c->group, subscription_bytes(sub));
    if (sub->pattern != NULL)
        pattern_unref(c, sub->pattern);
    consumer_names_set(c->shard, &sub->topics, NULL, 0);
    kb_buf_release(&sub->key);
    (void)kb_free(sub);
}
