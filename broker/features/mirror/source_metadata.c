/* What a source's Metadata responses said: its cluster id, its brokers and its leaders. */
#include <ctype.h>
#include <uthash.h>

#include "broker/features/mirror/source_private.h"

enum { NAME_BYTES_MAX = 249, BROKERS_MAX = 4096, TOPICS_MEMORY_PARTS = 8 };

struct mirror_topic_entry {
    struct mirror_source_topic topic;
    size_t size_bytes;
    UT_hash_handle hh;
    char name[];
};

bool mirror_name_is_plain(struct kw_str text)
{
    for (int32_t i = 0; i < text.size; i++) {
        char c = text.data[i];
        if (!isalnum((unsigned char)c) && c != '-' && c != '_' && c != '.')
            return false;
    }
    return text.size > 0 && text.size <= NAME_BYTES_MAX;
}

/* ---- the cluster ---- */

static bool is_own_endpoint(const struct node *n, const struct kw_metadata_response_broker *b)
{
    const struct meta_broker *own = meta_image_broker(n->image, b->node_id);
    for (size_t i = 0; own != NULL && i < own->endpoints_count; i++) {
        if (own->endpoints[i].port == b->port && kw_str_is(b->host, own->endpoints[i].host))
            return true;
    }
    return false;
}

/* The id alone does not tell: images and examples give many clusters the same one. */
static bool is_this_cluster(const struct node *n, const struct kw_metadata_response *m)
{
    if (n->cluster_id == NULL || !kw_str_is(m->cluster_id, n->cluster_id))
        return false;
    for (int32_t i = 0; i < m->brokers_count; i++) {
        if (is_own_endpoint(n, &m->brokers[i]))
            return true;
    }
    return false;
}

static bool check_cluster(struct mirror_connection *c, const struct kw_metadata_response *m)
{
    struct mirror_source *s = c->source;
    if (m->error_code != KW_NONE || m->brokers_count == 0 || m->cluster_id.size == 0)
        mirror_connection_fail(c, MIRROR_UNREACHABLE, "it has not joined its cluster yet");
    else if (!mirror_name_is_plain(m->cluster_id))
        mirror_connection_fail(c, MIRROR_UNSUPPORTED,
                               "its cluster id is too long or has unusual characters");
    else if (is_this_cluster(s->node, m))
        mirror_connection_fail(c, MIRROR_OTHER_CLUSTER,
                               "it belongs to this cluster. Name the other cluster as the source");
    else if (s->cluster_id != NULL && !kw_str_is(m->cluster_id, s->cluster_id))
        mirror_connection_fail(c, MIRROR_OTHER_CLUSTER,
                               "it belongs to the cluster %.*s, but the source is %s",
                               MIRROR_TEXT(m->cluster_id), s->cluster_id);
    else if (s->cluster_id == NULL)
        s->cluster_id = kb_strndup(m->cluster_id.data, (size_t)m->cluster_id.size);
    return c->state != MIRROR_CLOSED;
}

void mirror_metadata_forget_brokers(struct mirror_source *s)
{
    for (size_t i = 0; i < s->brokers_count; i++)
        (void)kb_free(s->brokers[i].host);
    s->brokers = kb_free(s->brokers);
    s->brokers_count = 0;
}

static int compare_brokers(const void *a, const void *b)
{
    const struct mirror_source_broker *x = a;
    const struct mirror_source_broker *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

/* Kafka shuffles them, and calls to any broker go by position. */
static void take_brokers(struct mirror_source *s, const struct kw_metadata_response *m)
{
    int32_t count = m->brokers_count < BROKERS_MAX ? m->brokers_count : BROKERS_MAX;
    mirror_metadata_forget_brokers(s);
    s->brokers = kb_new_array(struct mirror_source_broker, (size_t)count);
    for (int32_t i = 0; i < count; i++) {
        const struct kw_metadata_response_broker *b = &m->brokers[i];
        struct mirror_address a;
        if (b->node_id >= 0 && mirror_address_set(&a, kw_str_view(b->host), b->port))
            s->brokers[s->brokers_count++] =
                (struct mirror_source_broker){b->node_id, kb_strdup(a.host), a.port};
    }
    qsort(s->brokers, s->brokers_count, sizeof(s->brokers[0]), compare_brokers);
}

/* ---- topics ---- */

static void forget_topic(struct mirror_source *s, struct mirror_topic_entry *e)
{
    HASH_DEL(s->topics, e);
    s->topics_bytes -= e->size_bytes;
    kb_budget_give(&s->node->flow.requests, e->size_bytes);
    (void)kb_free(e->topic.partitions);
    (void)kb_free(e);
}

void mirror_metadata_forget_topics(struct mirror_source *s)
{
    struct mirror_topic_entry *e = NULL;
    struct mirror_topic_entry *next = NULL;
    HASH_ITER(hh, s->topics, e, next)
    {
        forget_topic(s, e);
    }
}

static void take_topic(struct mirror_source *s, const struct kw_metadata_response_topic *t)
{
    struct mirror_topic_entry *e = NULL;
    size_t name_size = (size_t)t->name.size;
    size_t count = t->error_code == KW_NONE ? (size_t)t->partitions_count : 0;
    HASH_FIND(hh, s->topics, t->name.data, name_size, e);
    if (e != NULL)
        forget_topic(s, e);
    e = kb_alloc(sizeof(*e) + name_size + 1);
    memcpy(e->name, t->name.data, name_size);
    e->topic = (struct mirror_source_topic){
        .name = e->name,
        .id = t->error_code == KW_NONE ? t->topic_id : (struct kb_uuid){{0}},
        .error = t->error_code,
        .partitions_count = (int32_t)count,
        .partitions = kb_new_array(struct mirror_source_partition, count)};
    for (size_t i = 0; i < count; i++)
        e->topic.partitions[i] = (struct mirror_source_partition){-1, -1};
    for (size_t i = 0; i < count; i++) {
        const struct kw_metadata_response_partition *p = &t->partitions[i];
        if (p->partition_index >= 0 && (size_t)p->partition_index < count)
            e->topic.partitions[p->partition_index] = (struct mirror_source_partition){
                p->leader_id >= 0 ? p->leader_id : -1, p->leader_epoch};
    }
    e->size_bytes = sizeof(*e) + name_size + count * sizeof(e->topic.partitions[0]);
    s->topics_bytes += e->size_bytes;
    kb_budget_charge(&s->node->flow.requests, e->size_bytes);
    HASH_ADD_KEYPTR(hh, s->topics, e->name, name_size, e);
}

bool mirror_metadata_take(struct mirror_connection *c, const struct kw_metadata_response *m)
{
    struct mirror_source *s = c->source;
    if (!check_cluster(c, m))
        return false;
    take_brokers(s, m);
    if (m->topics_count > 0 &&
        s->topics_bytes > s->node->flow.requests.limit_bytes / TOPICS_MEMORY_PARTS)
        mirror_metadata_forget_topics(s);
    for (int32_t i = 0; i < m->topics_count; i++) {
        if (mirror_name_is_plain(m->topics[i].name))
            take_topic(s, &m->topics[i]);
    }
    return true;
}

void mirror_metadata_free(struct mirror_source *s)
{
    mirror_metadata_forget_topics(s);
    mirror_metadata_forget_brokers(s);
    s->cluster_id = kb_free(s->cluster_id);
}

const char *mirror_source_cluster_id(const struct mirror_source *s)
{
    return s->cluster_id;
}

const char *mirror_source_user(const struct mirror_source *s)
{
    return s->settings != NULL ? kcl_settings_user(&s->settings->client) : NULL;
}

const struct mirror_source_broker *mirror_source_brokers(const struct mirror_source *s,
                                                         size_t *ret_count)
{
    *ret_count = s->brokers_count;
    return s->brokers;
}

const struct mirror_source_topic *mirror_source_topic(const struct mirror_source *s,
                                                      const char *name)
{
    struct mirror_topic_entry *e = NULL;
    HASH_FIND_STR(s->topics, name, e);
    return e != NULL ? &e->topic : NULL;
}

struct mirror_source_partition mirror_source_leader(const struct mirror_source *s,
                                                    const char *topic, int32_t partition)
{
    const struct mirror_source_topic *t = mirror_source_topic(s, topic);
    if (t == NULL || partition < 0 || partition >= t->partitions_count)
        return (struct mirror_source_partition){-1, -1};
    return t->partitions[partition];
}
