#include "broker/cli/cmd/access/acl_requests.h"

#include "proto/cluster/field.h"
#include "proto/kafka/roles.h"

enum { REMOVALS_MAX = 1000 }; /* per request */

void cli_acl_list_add(struct cli_acl_list *list, struct kw_acl acl)
{
    kb_array_reserve(list->items, list->count, list->capacity);
    list->items[list->count++] = acl;
}

/* The response, or NULL with the reason in *ret_call. */
static const struct kw_describe_acls_response *describe(struct cli_client *c,
                                                        struct kb_arena *arena,
                                                        const struct kw_acl *filter,
                                                        struct cli_request *ret_call)
{
    struct kw_describe_acls_request req = {.resource_type_filter = filter->resource,
                                           .resource_name_filter = filter->name,
                                           .pattern_type_filter = filter->pattern,
                                           .principal_filter = filter->principal,
                                           .host_filter = filter->host,
                                           .operation = filter->operation,
                                           .permission_type = filter->permission};
    *ret_call = (struct cli_request){.api_key = KW_API_DESCRIBE_ACLS, .request = &req};
    int r = cli_client_ask(c, arena, ret_call);
    ret_call->request = NULL;
    return r < 0 ? NULL : ret_call->response;
}

int cli_acls_describe(struct cli_client *c, struct kb_arena *arena, const struct kw_acl *filter,
                      struct cli_acl_list *list)
{
    static const char failure[] = "cannot list ACLs";
    struct cli_request call;
    const struct kw_describe_acls_response *resp = describe(c, arena, filter, &call);
    if (resp == NULL)
        return cli_client_fail(c, failure, &call);
    if (resp->error_code != KW_NONE)
        return cli_kafka_fail(failure, resp->error_code, resp->error_message);
    for (int32_t i = 0; i < resp->resources_count; i++) {
        const struct kw_describe_acls_response_resource *r = &resp->resources[i];
        for (int32_t k = 0; k < r->acls_count; k++)
            cli_acl_list_add(list, (struct kw_acl){.resource = r->resource_type,
                                                   .pattern = r->pattern_type,
                                                   .operation = r->acls[k].operation,
                                                   .permission = r->acls[k].permission_type,
                                                   .name = r->resource_name,
                                                   .principal = r->acls[k].principal,
                                                   .host = r->acls[k].host});
    }
    return CLI_OK;
}

int cli_acls_create(struct cli_client *c, struct kb_arena *arena, const struct cli_acl_list *list)
{
    static const char failure[] = "cannot add ACLs";
    struct kw_create_acls_request req = {
        .creations = kb_new_array(struct kw_create_acls_request_creation, list->count)};
    struct cli_request call = {.api_key = KW_API_CREATE_ACLS, .request = &req};
    for (size_t i = 0; i < list->count; i++) {
        const struct kw_acl *a = &list->items[i];
        req.creations[req.creations_count++] =
            (struct kw_create_acls_request_creation){.resource_type = a->resource,
                                                     .resource_name = a->name,
                                                     .resource_pattern_type = a->pattern,
                                                     .principal = a->principal,
                                                     .host = a->host,
                                                     .operation = a->operation,
                                                     .permission_type = a->permission};
    }
    int r = cli_admin_checked(c, arena, failure, &call);
    (void)kb_free(req.creations);
    return r;
}

static int delete_some(struct cli_client *c, struct kb_arena *arena,
                       const struct cli_acl_list *list, size_t first)
{
    static const char failure[] = "cannot remove ACLs";
    struct kw_delete_acls_request req = {
        .filters = kb_new_array(struct kw_delete_acls_request_filter, REMOVALS_MAX)};
    struct cli_request call = {.api_key = KW_API_DELETE_ACLS, .request = &req};
    for (size_t i = first; i < list->count && i < first + REMOVALS_MAX; i++) {
        const struct kw_acl *a = &list->items[i];
        req.filters[req.filters_count++] =
            (struct kw_delete_acls_request_filter){.resource_type_filter = a->resource,
                                                   .resource_name_filter = a->name,
                                                   .pattern_type_filter = a->pattern,
                                                   .principal_filter = a->principal,
                                                   .host_filter = a->host,
                                                   .operation = a->operation,
                                                   .permission_type = a->permission};
    }
    cli_client_renew(c);
    int r = cli_admin_checked(c, arena, failure, &call);
    (void)kb_free(req.filters);
    return r;
}

int cli_acls_delete(struct cli_client *c, struct kb_arena *arena,
                    const struct cli_acl_list *filters)
{
    int r = CLI_OK;
    for (size_t i = 0; r == CLI_OK && i < filters->count; i += REMOVALS_MAX)
        r = delete_some(c, arena, filters, i);
    return r;
}

bool cli_acls_are_disabled(struct cli_client *c, struct kb_arena *arena)
{
    CLI_GAPS_EXCUSED; /* a probe */
    const struct kw_acl filter = {.resource = KW_ACL_CLUSTER,
                                  .pattern = KW_ACL_ANY,
                                  .operation = KW_ACL_ANY,
                                  .permission = KW_ACL_ANY};
    struct cli_request call;
    const struct kw_describe_acls_response *acls = describe(c, arena, &filter, &call);
    return acls != NULL && acls->error_code == KW_SECURITY_DISABLED;
}

bool cli_acls_hide_nothing(struct cli_client *c, struct kb_arena *arena,
                           enum kw_acl_resource resource)
{
    CLI_GAPS_EXCUSED; /* in doubt, ACLs may hide something */
    Kvorum__AclCheckRequest request = KVORUM__ACL_CHECK_REQUEST__INIT;
    KC_SET(&request, operation, KW_ACL_DESCRIBE);
    KC_SET(&request, resource_type, resource);
    for (int32_t i = 0; i < c->metadata->brokers_count; i++) {
        struct cli_request call = {.node_id = c->metadata->brokers[i].node_id,
                                   .message = &request.base};
        (void)cli_client_call(c, arena, &call, 1);
        const Kvorum__AclCheckResponse *resp = call.response;
        if (resp == NULL) /* Apache Kafka can only say that it has no ACLs */
            return cli_acls_are_disabled(c, arena);
        if (!resp->allowed)
            return false;
    }
    return true;
}
