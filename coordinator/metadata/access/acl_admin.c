#include "coordinator/metadata/access/acl_admin.h"

#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/extension.h"
#include "coordinator/metadata/image_private.h"

/* Entries that the filters of one request may examine; keeps it to tens of milliseconds. */
enum { EXAMINED_MAX = 5000000 };

/* DescribeAcls and DeleteAcls name these fields alike. */
#define FILTER_OF(m)                                                                               \
    ((struct kw_acl){.resource = (m)->resource_type_filter,                                        \
                     .pattern = (m)->pattern_type_filter,                                          \
                     .operation = (m)->operation,                                                  \
                     .permission = (m)->permission_type,                                           \
                     .name = (m)->resource_name_filter,                                            \
                     .principal = (m)->principal_filter,                                           \
                     .host = (m)->host_filter})

struct change {
    const struct meta_image *image;
    struct kb_arena *arena;
    struct meta_records *records;
    size_t text_bytes; /* of the records */
    size_t examined;
    uint64_t mirror_id; /* 0 = a client's change */
};

static struct meta_verdict refusal(int16_t error, const char *sentence)
{
    return (struct meta_verdict){.error = error, .message = kw_str_of(sentence)};
}

static struct meta_verdict check_size(const struct change *c, size_t count, size_t text_bytes)
{
    if (c->records->count + count <= META_ACL_CHANGES_MAX &&
        c->text_bytes + text_bytes <= META_PLAN_BYTES_MAX)
        return meta_fine();
    return refusal(KW_POLICY_VIOLATION, "One request can change 10000 ACLs with 2 MiB of text. "
                                        "Send several smaller requests.");
}

/* Returns the entry with its texts in the arena, where they outlive the replay of the record. */
static struct kw_acl emit(struct change *c, struct kw_acl acl, bool removed)
{
    struct meta_acl_record r;
    acl.name.data = meta_text(c->arena, acl.name);
    acl.principal.data = meta_text(c->arena, acl.principal);
    acl.host.data = meta_text(c->arena, acl.host);
    const Kc__Record *record = meta_acl_record_fill(&r, &acl, removed);
    r.acl.has_mirror_id = c->mirror_id != 0;
    r.acl.mirror_id = c->mirror_id;
    if (!c->arena->failed)
        meta_records_add(c->records, record);
    c->text_bytes += meta_acl_text_bytes(&acl);
    return acl;
}

static struct meta_verdict create_one(struct change *c, const struct kw_acl *acl)
{
    const struct meta_acls *acls = &c->image->acls;
    const char *problem = meta_acl_problem(acl);
    size_t bytes = meta_acl_text_bytes(acl);
    if (problem != NULL)
        return refusal(KW_INVALID_REQUEST, problem);
    bool present = meta_acls_has_at(acls, meta_acls_lower_bound(acls, acl, META_ACL_BY_ALL), acl,
                                    META_ACL_BY_ALL);
    /* A client's record takes the entry from its mirror, which could otherwise remove it. */
    if (present && (c->mirror_id != 0 || meta_extensions_acl_owner(c->image, acl) == 0))
        return meta_fine();
    if (!present && (acls->count + c->records->count >= META_ACLS_MAX ||
                     acls->text_bytes + c->text_bytes + bytes > META_ACLS_TEXT_BYTES_MAX))
        return meta_at_limit(META_LIMIT_ACLS,
                             refusal(KW_POLICY_VIOLATION,
                                     "A cluster can have 100000 ACLs with 16 MiB of text. Remove "
                                     "unused ACLs, or replace several by a prefixed one."));
    struct meta_verdict v = check_size(c, 1, bytes);
    if (v.error == KW_NONE)
        (void)emit(c, *acl, false);
    return v;
}

struct meta_verdict meta_change_mirrored_acl(const struct meta_controller *c,
                                             struct kb_arena *arena, struct meta_result *result,
                                             uint64_t mirror_id, const struct kw_acl *acl,
                                             bool remove)
{
    struct change change = {.image = c->image,
                            .arena = arena,
                            .records = &result->records,
                            .text_bytes = meta_records_bytes(&result->records),
                            .mirror_id = mirror_id};
    if (!remove)
        return create_one(&change, acl);
    if (meta_extensions_acl_owner(c->image, acl) == mirror_id)
        (void)emit(&change, *acl, true);
    return meta_fine();
}

int meta_controller_create_acls(struct meta_controller *c, const struct kw_create_acls_request *req,
                                struct kb_arena *arena, struct meta_result *result,
                                struct kw_create_acls_response *ret)
{
    struct change change = {.image = c->image, .arena = arena, .records = &result->records};
    kw_create_acls_response_init(ret);
    ret->results_count = req->creations_count;
    ret->results = kb_arena_new_array(arena, struct kw_create_acls_response_result,
                                      (size_t)req->creations_count);
    for (int32_t i = 0; !arena->failed && i < req->creations_count; i++) {
        const struct kw_create_acls_request_creation *q = &req->creations[i];
        const struct kw_acl acl = {.resource = q->resource_type,
                                   .pattern = q->resource_pattern_type,
                                   .operation = q->operation,
                                   .permission = q->permission_type,
                                   .name = q->resource_name,
                                   .principal = q->principal,
                                   .host = q->host};
        struct meta_verdict v = create_one(&change, &acl);
        ret->results[i].error_code = v.error;
        ret->results[i].error_message = v.message;
        if (v.limit != META_LIMIT_NONE)
            result->limit = v.limit;
    }
    return arena->failed ? -KB_ENOMEM : 0;
}

static size_t count_matches(struct meta_acl_scan scan, size_t *ret_text_bytes)
{
    size_t count = 0;
    *ret_text_bytes = 0;
    for (const struct kw_acl *acl = NULL; (acl = meta_acl_next(&scan)) != NULL; count++)
        *ret_text_bytes += meta_acl_text_bytes(acl);
    return count;
}

static struct meta_verdict delete_matches(struct change *c, const struct kw_acl *filter,
                                          struct kw_delete_acls_response_filter_result *ret)
{
    const char *problem = meta_acl_filter_problem(filter);
    size_t bytes = 0;
    if (problem != NULL)
        return refusal(KW_INVALID_REQUEST, problem);
    struct meta_acl_scan scan = meta_acl_scan(c->image, filter);
    c->examined += scan.end - scan.next;
    if (c->examined > EXAMINED_MAX)
        return refusal(KW_POLICY_VIOLATION, "The request has too many broad filters. Name their "
                                            "resources, or send several smaller requests.");
    size_t count = count_matches(scan, &bytes);
    struct meta_verdict v = check_size(c, count, bytes);
    if (v.error != KW_NONE || count == 0)
        return v;
    ret->matching_acls = kb_arena_new_array(c->arena, struct kw_delete_acls_response_matching_acl,
                                            count);
    for (size_t i = 0; !c->arena->failed && i < count; i++) {
        struct kw_acl acl = emit(c, *meta_acl_next(&scan), true);
        ret->matching_acls[ret->matching_acls_count++] =
            (struct kw_delete_acls_response_matching_acl){.resource_type = acl.resource,
                                                          .resource_name = acl.name,
                                                          .pattern_type = acl.pattern,
                                                          .principal = acl.principal,
                                                          .host = acl.host,
                                                          .operation = acl.operation,
                                                          .permission_type = acl.permission};
    }
    return v;
}

int meta_controller_delete_acls(struct meta_controller *c, const struct kw_delete_acls_request *req,
                                struct kb_arena *arena, struct meta_result *result,
                                struct kw_delete_acls_response *ret)
{
    struct change change = {.image = c->image, .arena = arena, .records = &result->records};
    kw_delete_acls_response_init(ret);
    ret->filter_results_count = req->filters_count;
    ret->filter_results = kb_arena_new_array(arena, struct kw_delete_acls_response_filter_result,
                                             (size_t)req->filters_count);
    for (int32_t i = 0; !arena->failed && i < req->filters_count; i++) {
        struct kw_delete_acls_response_filter_result *r = &ret->filter_results[i];
        struct meta_verdict v = delete_matches(&change, &FILTER_OF(&req->filters[i]), r);
        r->error_code = v.error;
        r->error_message = v.message;
    }
    return arena->failed ? -KB_ENOMEM : 0;
}

int meta_describe_acls(const struct meta_image *image, const struct kw_describe_acls_request *req,
                       struct kb_arena *arena, struct kw_describe_acls_response *ret)
{
    const struct kw_acl filter = FILTER_OF(req);
    const struct kw_acl *previous = NULL;
    size_t bytes = 0;
    kw_describe_acls_response_init(ret);
    ret->error_message = kw_str_of(meta_acl_filter_problem(&filter));
    if (ret->error_message.data != NULL) {
        ret->error_code = KW_INVALID_REQUEST;
        return 0;
    }
    struct meta_acl_scan scan = meta_acl_scan(image, &filter);
    size_t count = count_matches(scan, &bytes);
    struct kw_describe_acls_response_acl *list =
        kb_arena_new_array(arena, struct kw_describe_acls_response_acl, count);
    ret->resources = kb_arena_new_array(arena, struct kw_describe_acls_response_resource, count);
    if (arena->failed)
        return -KB_ENOMEM;
    for (const struct kw_acl *acl = NULL; (acl = meta_acl_next(&scan)) != NULL; previous = acl) {
        if (previous == NULL || meta_acl_compare(previous, acl, META_ACL_BY_NAME) != 0)
            ret->resources[ret->resources_count++] =
                (struct kw_describe_acls_response_resource){.resource_type = acl->resource,
                                                            .resource_name = acl->name,
                                                            .pattern_type = acl->pattern,
                                                            .acls = list};
        ret->resources[ret->resources_count - 1].acls_count++;
        *list++ = (struct kw_describe_acls_response_acl){.principal = acl->principal,
                                                         .host = acl->host,
                                                         .operation = acl->operation,
                                                         .permission_type = acl->permission};
    }
    return 0;
}
