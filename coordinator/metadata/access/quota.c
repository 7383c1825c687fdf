/* The image's client quotas. */
#include "coordinator/metadata/access/quota.h"

#include <math.h>

#include "coordinator/metadata/image_private.h"
#include "proto/base/err.h"
#include "proto/cluster/unpack.h"

const char *meta_quota_key(enum meta_quota_kind kind)
{
    static const char *const keys[META_QUOTA_KINDS] = {
        "producer_byte_rate", "consumer_byte_rate", "request_percentage",
        "controller_mutation_rate", "connection_creation_rate"};
    return keys[kind];
}

static int compare_names(struct kw_str a, struct kw_str b)
{
    if (a.data == NULL || b.data == NULL)
        return (a.data != NULL) - (b.data != NULL);
    int order = memcmp(a.data, b.data, (size_t)(a.size < b.size ? a.size : b.size));
    return order != 0 ? order : a.size - b.size;
}

/* *ret_at is the entity's position, or where it would be inserted. */
static bool locate(const struct meta_quotas *s, const struct meta_quota *entity, size_t *ret_at)
{
    bool found = false;
    *ret_at = 0;
    for (size_t high = s->count; *ret_at < high;) {
        size_t middle = *ret_at + (high - *ret_at) / 2;
        int order = compare_names(s->entries[middle].user, entity->user);
        if (order == 0)
            order = compare_names(s->entries[middle].client_id, entity->client_id);
        if (order == 0)
            order = compare_names(s->entries[middle].ip, entity->ip);
        found |= order == 0;
        if (order < 0)
            *ret_at = middle + 1;
        else
            high = middle;
    }
    return found;
}

size_t meta_quotas_count(const struct meta_image *image)
{
    return image->quotas.count;
}

uint64_t meta_quotas_version(const struct meta_image *image)
{
    return image->quotas.version;
}

const struct meta_quota *meta_quota_find_entity(const struct meta_image *image,
                                                const struct meta_quota *entity)
{
    size_t at = 0;
    return locate(&image->quotas, entity, &at) ? &image->quotas.entries[at] : NULL;
}

const struct meta_quota *meta_quota_find(const struct meta_image *image, struct kw_str user,
                                         struct kw_str client_id)
{
    return meta_quota_find_entity(image,
                                  &(struct meta_quota){.user = user, .client_id = client_id});
}

double meta_quota_connection_rate(const struct meta_image *image, const char *address)
{
    const struct meta_quota *q =
        meta_quota_find_entity(image, &(struct meta_quota){.ip = kw_str_of(address)});
    if (q == NULL)
        q = meta_quota_find_entity(image, &(struct meta_quota){.ip = KW_STR("")});
    return q != NULL ? q->limits[META_QUOTA_CONNECTION] : 0;
}

const struct meta_quota *meta_quota_resolve(const struct meta_image *image,
                                            enum meta_quota_kind kind, struct kw_str user,
                                            struct kw_str client_id)
{
    /* Kafka's precedence: the user counts before the client id, and a name before the default. */
    const struct kw_str users[3] = {user, KW_STR(""), kw_str_null()};
    const struct kw_str clients[3] = {client_id.data != NULL ? client_id : KW_STR(""), KW_STR(""),
                                      kw_str_null()};
    for (size_t i = 0; i < 8; i++) {
        const struct meta_quota *q = meta_quota_find(image, users[i / 3], clients[i % 3]);
        if (q != NULL && q->limits[kind] > 0)
            return q;
    }
    return NULL;
}

static struct meta_quota copy_entry(struct meta_quota q)
{
    if (q.user.data != NULL)
        q.user.data = kb_strdup(q.user.data);
    if (q.client_id.data != NULL)
        q.client_id.data = kb_strdup(q.client_id.data);
    if (q.ip.data != NULL)
        q.ip.data = kb_strdup(q.ip.data);
    return q;
}

static void release_entry(struct meta_quota *q)
{
    (void)kb_free(kc_str(q->user.data));
    (void)kb_free(kc_str(q->client_id.data));
    (void)kb_free(kc_str(q->ip.data));
}

void meta_quotas_copy(struct meta_quotas *to, const struct meta_quotas *from)
{
    to->version = from->version;
    to->count = to->capacity = from->count;
    to->entries = kb_new_array(struct meta_quota, from->count);
    for (size_t i = 0; i < from->count; i++)
        to->entries[i] = copy_entry(from->entries[i]);
}

void meta_quotas_release(struct meta_quotas *s)
{
    for (size_t i = 0; i < s->count; i++)
        release_entry(&s->entries[i]);
    (void)kb_free(s->entries);
    *s = (struct meta_quotas){0};
}

int meta_quotas_apply(struct meta_quotas *s, const Kc__QuotaRecord *r)
{
    const struct meta_quota q = {.user = kw_str_of(r->user),
                                 .client_id = kw_str_of(r->client_id),
                                 .ip = kw_str_of(r->ip),
                                 .limits = {r->producer_byte_rate, r->consumer_byte_rate,
                                            r->request_percentage, r->controller_mutation_rate,
                                            r->connection_creation_rate}};
    bool limited = false;
    size_t at = 0;
    if ((r->user == NULL && r->client_id == NULL) == (r->ip == NULL) || q.ip.size > META_TEXT_MAX ||
        q.user.size > META_TEXT_MAX || q.client_id.size > META_TEXT_MAX)
        return -KB_ECORRUPT;
    for (int kind = 0; kind < META_QUOTA_KINDS; kind++) {
        if (!(q.limits[kind] >= 0 && isfinite(q.limits[kind])))
            return -KB_ECORRUPT;
        limited |= q.limits[kind] > 0;
    }
    s->version++;
    bool present = locate(s, &q, &at);
    if (present && limited) {
        memcpy(s->entries[at].limits, q.limits, sizeof(q.limits));
    } else if (present) {
        release_entry(&s->entries[at]);
        meta_array_remove(s->entries, at, s->count);
    } else if (limited) {
        meta_array_insert(s->entries, at, s->count, s->capacity);
        s->entries[at] = copy_entry(q);
    }
    return 0;
}

void meta_quota_emit(const struct meta_quota *q, meta_quota_emit_fn *emit, void *arg)
{
    Kc__QuotaRecord r = KC__QUOTA_RECORD__INIT;
    r.user = kc_str(q->user.data);
    r.client_id = kc_str(q->client_id.data);
    r.ip = kc_str(q->ip.data);
    r.producer_byte_rate = q->limits[META_QUOTA_PRODUCE];
    r.consumer_byte_rate = q->limits[META_QUOTA_FETCH];
    r.request_percentage = q->limits[META_QUOTA_REQUEST];
    r.controller_mutation_rate = q->limits[META_QUOTA_MUTATION];
    r.connection_creation_rate = q->limits[META_QUOTA_CONNECTION];
    r.has_producer_byte_rate = r.producer_byte_rate > 0;
    r.has_consumer_byte_rate = r.consumer_byte_rate > 0;
    r.has_request_percentage = r.request_percentage > 0;
    r.has_controller_mutation_rate = r.controller_mutation_rate > 0;
    r.has_connection_creation_rate = r.connection_creation_rate > 0;
    emit(arg, META_RECORD(QUOTA, .quota = &r));
}

void meta_quotas_emit(const struct meta_quotas *s, meta_quota_emit_fn *emit, void *arg)
{
    for (size_t i = 0; i < s->count; i++)
        meta_quota_emit(&s->entries[i], emit, arg);
}
