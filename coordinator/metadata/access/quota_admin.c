/* DescribeClientQuotas and AlterClientQuotas. */
#include <math.h>

#include "coordinator/metadata/address.h"
#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/access/quota.h"
#include "proto/base/err.h"

enum entity_type { USER, CLIENT_ID, IP, ENTITY_TYPES };
enum { MATCH_EXACT, MATCH_DEFAULT, MATCH_ANY };

static const char *const entity_names[ENTITY_TYPES] = {"user", "client-id", "ip"};

/* ENTITY_TYPES if it is unknown. */
static int entity_type_of(struct kw_str name)
{
    int type = 0;
    while (type < ENTITY_TYPES && !kw_str_is(name, entity_names[type]))
        type++;
    return type;
}

/* ---- describe ---- */

struct filter {
    const struct kw_describe_client_quotas_request_component *by_type[ENTITY_TYPES];
    bool strict;
};

static struct meta_verdict read_filter(const struct kw_describe_client_quotas_request *req,
                                       struct kb_arena *arena, struct filter *f)
{
    for (int32_t i = 0; i < req->components_count; i++) {
        const struct kw_describe_client_quotas_request_component *c = &req->components[i];
        int type = entity_type_of(c->entity_type);
        if (type == ENTITY_TYPES)
            return meta_refuse(
                arena, c->entity_type.size > 0 ? KW_UNSUPPORTED_VERSION : KW_INVALID_REQUEST,
                "the entity type must be user, client-id or ip");
        if (f->by_type[type] != NULL)
            return meta_refuse(arena, KW_INVALID_REQUEST, "the filter has %s twice",
                               entity_names[type]);
        if (c->match_type < MATCH_EXACT || c->match_type > MATCH_ANY ||
            (c->match_type == MATCH_EXACT) != (c->match.data != NULL))
            return meta_refuse(arena, KW_INVALID_REQUEST,
                               "use match type 0 with a name, or 1 or 2 without one");
        f->by_type[type] = c;
    }
    if (f->by_type[IP] != NULL && req->components_count > 1)
        return meta_refuse(
            arena, KW_INVALID_REQUEST,
            "Invalid entity filter component combination: ip cannot be combined with other types.");
    return meta_fine();
}

static bool name_matches(const struct filter *f, enum entity_type type, struct kw_str name)
{
    const struct kw_describe_client_quotas_request_component *c = f->by_type[type];
    if (name.data == NULL)
        return c == NULL;
    if (c == NULL)
        return !f->strict;
    char address[META_ADDRESS_SIZE];
    if (c->match_type == MATCH_EXACT && type == IP)
        return meta_address_normalize(c->match.data, (size_t)c->match.size, address) &&
               kw_str_is(name, address);
    if (c->match_type == MATCH_EXACT)
        return name.size > 0 && kw_str_is(c->match, name.data);
    return c->match_type == MATCH_ANY || name.size == 0;
}

static void describe_entry(const struct meta_quota *q, struct kb_arena *arena,
                           struct kw_describe_client_quotas_response_entry *e)
{
    const struct kw_str names[] = {[USER] = q->user, [CLIENT_ID] = q->client_id, [IP] = q->ip};
    e->entity = kb_arena_calloc(arena, 2, sizeof(*e->entity));
    e->values = kb_arena_calloc(arena, META_QUOTA_KINDS, sizeof(*e->values));
    if (e->entity == NULL || e->values == NULL)
        return;
    for (int type = USER; type < ENTITY_TYPES; type++) {
        if (names[type].data != NULL)
            e->entity[e->entity_count++] = (struct kw_describe_client_quotas_response_entity){
                kw_str_of(entity_names[type]), names[type].size > 0 ? names[type] : kw_str_null()};
    }
    for (enum meta_quota_kind kind = 0; kind < META_QUOTA_KINDS; kind++) {
        if (q->limits[kind] > 0)
            e->values[e->values_count++] = (struct kw_describe_client_quotas_response_value){
                kw_str_of(meta_quota_key(kind)), q->limits[kind]};
    }
}

int meta_describe_quotas(const struct meta_image *image,
                         const struct kw_describe_client_quotas_request *req,
                         struct kb_arena *arena, struct kw_describe_client_quotas_response *ret)
{
    struct filter f = {.strict = req->strict};
    struct meta_verdict v = read_filter(req, arena, &f);
    *ret = (struct kw_describe_client_quotas_response){.error_code = v.error,
                                                       .error_message = v.message,
                                                       .entries_count = v.error != KW_NONE ? -1
                                                                                           : 0};
    if (v.error != KW_NONE)
        return 0;
    ret->entries = kb_arena_calloc(arena, image->quotas.count, sizeof(*ret->entries));
    for (size_t i = 0; i < image->quotas.count && !arena->failed; i++) {
        const struct meta_quota *q = &image->quotas.entries[i];
        if (name_matches(&f, USER, q->user) && name_matches(&f, CLIENT_ID, q->client_id) &&
            name_matches(&f, IP, q->ip))
            describe_entry(q, arena, &ret->entries[ret->entries_count++]);
    }
    return arena->failed ? -KB_ENOMEM : 0;
}

/* ---- alter ---- */

static struct meta_verdict read_address(struct kw_str name, struct kb_arena *arena,
                                        struct meta_quota *q)
{
    char address[META_ADDRESS_SIZE] = "";
    if (name.data != NULL && !meta_address_normalize(name.data, (size_t)name.size, address))
        return meta_refuse(arena, KW_INVALID_REQUEST,
                           "the name of an ip entity must be an IPv4 or IPv6 address");
    q->ip = kw_str_of(kb_arena_strndup(arena, address, strlen(address)));
    return meta_fine();
}

static struct meta_verdict read_entity(const struct kw_alter_client_quotas_request_entry *e,
                                       struct kb_arena *arena, struct meta_quota *q)
{
    static const char shape[] =
        "Invalid quota entity combination: give one user, one client-id, both, or one ip.";
    for (int32_t i = 0; i < e->entity_count; i++) {
        struct kw_str name = e->entity[i].entity_name;
        int type = entity_type_of(e->entity[i].entity_type);
        struct kw_str *to = type == USER ? &q->user : &q->client_id;
        if (type == IP && e->entity_count > 1)
            return meta_refuse(arena, KW_INVALID_REQUEST, "%s", shape);
        if (type == IP)
            return read_address(name, arena, q);
        if (type == ENTITY_TYPES || to->data != NULL)
            return meta_refuse(arena, KW_INVALID_REQUEST, "%s", shape);
        *to = kw_str_of(name.data != NULL ? meta_text(arena, name) : "");
        if (name.data != NULL && (to->size <= 0 || to->size > META_QUOTA_NAME_BYTES_MAX))
            return meta_refuse(arena, KW_INVALID_REQUEST,
                               "the %s must have 1 to %d bytes and no NUL", entity_names[type],
                               META_QUOTA_NAME_BYTES_MAX);
    }
    return e->entity_count > 0 ? meta_fine() : meta_refuse(arena, KW_INVALID_REQUEST, "%s", shape);
}

static struct meta_verdict check_limit(struct kb_arena *arena, enum meta_quota_kind kind,
                                       double value)
{
    bool bytes = kind == META_QUOTA_PRODUCE || kind == META_QUOTA_FETCH;
    if (!(value > 0 && isfinite(value)))
        return meta_refuse(arena, KW_INVALID_REQUEST,
                           "%s must be above 0; delete the quota to lift it", meta_quota_key(kind));
    if (bytes && (value > (double)INT64_MAX || value != (double)(uint64_t)value))
        return meta_refuse(arena, KW_INVALID_REQUEST, "%s must be a 64-bit integer",
                           meta_quota_key(kind));
    if (kind == META_QUOTA_CONNECTION && (value > INT32_MAX || value != (double)(int32_t)value))
        return meta_refuse(arena, KW_INVALID_REQUEST, "%s must be a 32-bit integer",
                           meta_quota_key(kind));
    return meta_fine();
}

static struct meta_verdict apply_ops(const struct kw_alter_client_quotas_request_entry *e,
                                     struct kb_arena *arena, struct meta_quota *q)
{
    bool seen[META_QUOTA_KINDS] = {false};
    for (int32_t i = 0; i < e->ops_count; i++) {
        const struct kw_alter_client_quotas_request_op *op = &e->ops[i];
        enum meta_quota_kind kind = 0;
        while (kind < META_QUOTA_KINDS && !kw_str_is(op->key, meta_quota_key(kind)))
            kind++;
        bool known = kind < META_QUOTA_KINDS &&
                     (kind == META_QUOTA_CONNECTION) == (q->ip.data != NULL);
        if (!known && op->remove)
            continue;
        if (!known && q->ip.data != NULL)
            return meta_refuse(arena, KW_INVALID_REQUEST,
                               "the only quota of an ip is connection_creation_rate");
        if (!known)
            return meta_refuse(arena, KW_INVALID_REQUEST,
                               "unknown quota: use producer_byte_rate, consumer_byte_rate, "
                               "request_percentage or controller_mutation_rate");
        if (seen[kind])
            return meta_refuse(arena, KW_INVALID_REQUEST, "%s is given twice",
                               meta_quota_key(kind));
        struct meta_verdict v = op->remove ? meta_fine() : check_limit(arena, kind, op->value);
        if (v.error != KW_NONE)
            return v;
        seen[kind] = true;
        q->limits[kind] = op->remove ? 0 : op->value;
    }
    return meta_fine();
}

struct alteration {
    const struct meta_image *image;
    struct kb_arena *arena;
    struct meta_records *records;
    size_t entities; /* including those that this request adds */
};

static struct meta_verdict alter_entity(struct alteration *a,
                                        const struct kw_alter_client_quotas_request_entry *e,
                                        struct meta_quota *q)
{
    const struct meta_quota *old = meta_quota_find_entity(a->image, q);
    bool changed = false;
    if (old != NULL)
        *q = *old;
    struct meta_verdict v = apply_ops(e, a->arena, q);
    for (int kind = 0; kind < META_QUOTA_KINDS; kind++)
        changed |= q->limits[kind] != (old != NULL ? old->limits[kind] : 0);
    if (v.error != KW_NONE || !changed)
        return v;
    if (old == NULL && a->entities >= META_QUOTAS_MAX)
        return meta_refuse(a->arena, KW_POLICY_VIOLATION,
                           "%d entities have quotas already; use a default quota for most of them",
                           META_QUOTAS_MAX);
    if (meta_records_bytes(a->records) > META_PLAN_BYTES_MAX)
        return meta_refuse(a->arena, KW_POLICY_VIOLATION, "the request is too large; send several");
    a->entities += old == NULL;
    meta_quota_emit(q, meta_add_record, a->records);
    return v;
}

int meta_refuse_quotas(const struct kw_alter_client_quotas_request *req, struct kb_arena *arena,
                       int16_t error, const char *text, struct kw_alter_client_quotas_response *ret)
{
    *ret = (struct kw_alter_client_quotas_response){.entries_count = req->entries_count};
    ret->entries = kb_arena_calloc(arena, (size_t)req->entries_count, sizeof(*ret->entries));
    for (int32_t i = 0; ret->entries != NULL && i < req->entries_count; i++) {
        const struct kw_alter_client_quotas_request_entry *from = &req->entries[i];
        struct kw_alter_client_quotas_response_entry *to = &ret->entries[i];
        to->error_code = error;
        to->error_message = kw_str_of(text);
        to->entity_count = from->entity_count;
        to->entity = kb_arena_calloc(arena, (size_t)from->entity_count, sizeof(*to->entity));
        for (int32_t k = 0; to->entity != NULL && k < from->entity_count; k++) {
            to->entity[k].entity_type = from->entity[k].entity_type;
            to->entity[k].entity_name = from->entity[k].entity_name;
        }
    }
    return arena->failed ? -KB_ENOMEM : 0;
}

static void set_verdict(struct kw_alter_client_quotas_response_entry *e, struct meta_verdict v)
{
    e->error_code = v.error;
    e->error_message = v.message;
}

/* A text that differs between any two entities. */
static struct kw_str identity_of(const struct meta_quota *q, struct kb_arena *arena)
{
    if (q->ip.data != NULL)
        return kw_str_of(kb_arena_printf(arena, "ip:%s", q->ip.data));
    bool user = q->user.data != NULL;
    bool client = q->client_id.data != NULL;
    return kw_str_of(kb_arena_printf(arena, "%d%d%d:%s%s", user, client, q->user.size,
                                     user ? q->user.data : "", client ? q->client_id.data : ""));
}

int meta_controller_alter_quotas(struct meta_controller *c,
                                 const struct kw_alter_client_quotas_request *req,
                                 struct kb_arena *arena, struct meta_result *result,
                                 struct kw_alter_client_quotas_response *ret)
{
    struct alteration a = {c->image, arena, &result->records, c->image->quotas.count};
    size_t count = (size_t)req->entries_count;
    struct meta_quota *quotas = kb_arena_new_array(arena, struct meta_quota, count);
    struct kw_str *identities = kb_arena_new_array(arena, struct kw_str, count);
    if (meta_refuse_quotas(req, arena, KW_NONE, NULL, ret) < 0)
        return -KB_ENOMEM;
    for (size_t i = 0; i < count; i++) {
        set_verdict(&ret->entries[i], read_entity(&req->entries[i], arena, &quotas[i]));
        if (ret->entries[i].error_code == KW_NONE)
            identities[i] = identity_of(&quotas[i], arena);
    }
    const enum meta_mention *mentions = meta_mentions(arena, identities, count);
    for (size_t i = 0; i < count && !arena->failed; i++) {
        if (mentions[i] != META_MENTION_ONCE)
            set_verdict(&ret->entries[i], meta_refuse(arena, KW_INVALID_REQUEST,
                                                      "the request names this entity twice"));
        else if (ret->entries[i].error_code == KW_NONE)
            set_verdict(&ret->entries[i], alter_entity(&a, &req->entries[i], &quotas[i]));
    }
    if (req->validate_only)
        meta_result_clear(result);
    return arena->failed ? -KB_ENOMEM : 0;
}

struct meta_verdict meta_check_mutations(const struct meta_result *result)
{
    const struct meta_mutations *m = &result->mutations;
    if (!m->enforced || (double)m->used <= m->available)
        return meta_fine();
    return (struct meta_verdict){
        .error = KW_THROTTLING_QUOTA_EXCEEDED,
        .message = KW_STR("the quota controller_mutation_rate is used up; retry later")};
}
