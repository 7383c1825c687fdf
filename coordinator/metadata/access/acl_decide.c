/* Authorization decisions. A matching Deny entry wins over any Allow entry. Without a match the
 * operation is denied, unless no entry covers the resource and the default is to allow. */
#include "coordinator/metadata/image_private.h"
#include "proto/kafka/roles.h"

#define EVERYONE "User:*"
enum { FEW_ENTRIES = 8 };

struct search {
    const struct meta_acls *acls;
    const struct meta_acl_client *client;
    enum kw_acl_operation operation;
    struct meta_acl_decision decision;
};

static bool covers_operation(const struct kw_acl *acl, enum kw_acl_operation operation)
{
    if (acl->operation == KW_ACL_ALL || acl->operation == (int8_t)operation)
        return true;
    if (acl->permission == KW_ACL_DENY) /* denying Read does not deny Describe */
        return false;
    if (operation == KW_ACL_DESCRIBE)
        return acl->operation == KW_ACL_READ || acl->operation == KW_ACL_WRITE ||
               acl->operation == KW_ACL_DELETE || acl->operation == KW_ACL_ALTER;
    return operation == KW_ACL_DESCRIBE_CONFIGS && acl->operation == KW_ACL_ALTER_CONFIGS;
}

static void consider(struct search *s, const struct kw_acl *acl)
{
    const struct kw_acl *found = s->decision.rule;
    bool overrides = found == NULL ||
                     (found->permission == KW_ACL_ALLOW && acl->permission == KW_ACL_DENY);
    if (overrides && covers_operation(acl, s->operation) &&
        kw_acl_host_covers(acl->host, s->client->host))
        s->decision.rule = acl;
}

static void search_principal(struct search *s, struct kw_acl key, struct kw_str principal)
{
    key.principal = principal;
    for (size_t at = meta_acls_lower_bound(s->acls, &key, META_ACL_BY_PRINCIPAL);
         meta_acls_has_at(s->acls, at, &key, META_ACL_BY_PRINCIPAL); at++)
        consider(s, s->acls->entries[at]);
}

/* A token may have hundreds of roles, but most patterns name few or none. */
static void search_roles(struct search *s, struct kw_acl key)
{
    const char *roles = s->client->roles;
    key.principal = KW_STR(KW_ROLE_PREFIX);
    size_t at = meta_acls_lower_bound(s->acls, &key, META_ACL_BY_PRINCIPAL);
    key.principal = KW_STR("Role;"); /* the first text above all roles */
    size_t end = meta_acls_lower_bound(s->acls, &key, META_ACL_BY_PRINCIPAL);
    if (end - at > FEW_ENTRIES) {
        for (struct kb_view role; kw_roles_next(&roles, &role);)
            search_principal(s, key, (struct kw_str){(const char *)role.data, (int32_t)role.size});
        return;
    }
    for (; at < end; at++) {
        if (kw_roles_contain(roles, kw_str_view(s->acls->entries[at]->principal)))
            consider(s, s->acls->entries[at]);
    }
}

/* The entries of one resource pattern, of which there is at least one. */
static void search_pattern(struct search *s, const struct kw_acl *key)
{
    s->decision.has_acls = true;
    if (s->client->principal[0] == '\0') /* unknown, so a Deny entry might be meant for it */
        return;
    search_principal(s, *key, kw_str_of(s->client->principal));
    search_principal(s, *key, KW_STR(EVERYONE));
    if (s->client->roles != NULL)
        search_roles(s, *key);
}

static void search_literal(struct search *s, int8_t resource, struct kw_str name)
{
    const struct kw_acl key = {.resource = resource, .pattern = KW_ACL_LITERAL, .name = name};
    size_t at = meta_acls_lower_bound(s->acls, &key, META_ACL_BY_NAME);
    if (meta_acls_has_at(s->acls, at, &key, META_ACL_BY_NAME))
        search_pattern(s, &key);
}

/* Longest first. Every prefix of the name is also a prefix of the nearest entry that is not above
 * the name, so each step cuts the name down to what the two share. */
static void search_prefixes(struct search *s, int8_t resource, struct kw_str name)
{
    struct kw_acl key = {.resource = resource, .pattern = KW_ACL_PREFIXED, .name = name};
    while (key.name.size > 0) {
        size_t above = meta_acls_upper_bound(s->acls, &key, META_ACL_BY_NAME);
        if (above == 0 || !meta_acls_has_at(s->acls, above - 1, &key, META_ACL_BY_PATTERN))
            return;
        const struct kw_acl *nearest = s->acls->entries[above - 1];
        int32_t shared = 0;
        while (shared < key.name.size && shared < nearest->name.size &&
               name.data[shared] == nearest->name.data[shared])
            shared++;
        if (shared == nearest->name.size) {
            search_pattern(s, nearest);
            shared--;
        }
        key.name.size = shared;
    }
}

struct meta_acl_decision meta_acl_decide(const struct meta_image *image,
                                         const struct meta_acl_client *client,
                                         enum kw_acl_operation operation,
                                         enum kw_acl_resource resource, struct kw_str name)
{
    struct search s = {.acls = &image->acls, .client = client, .operation = operation};
    search_literal(&s, (int8_t)resource, name);
    search_prefixes(&s, (int8_t)resource, name);
    search_literal(&s, (int8_t)resource, KW_STR("*"));
    s.decision.allowed = s.decision.rule != NULL ? s.decision.rule->permission == KW_ACL_ALLOW
                                                 : !s.decision.has_acls && client->allow_if_no_acl;
    return s.decision;
}

bool meta_acl_names_client(const struct kw_acl *acl, const struct meta_acl_client *client)
{
    return kw_str_is(acl->principal, client->principal) || kw_str_is(acl->principal, EVERYONE) ||
           kw_roles_contain(client->roles, kw_str_view(acl->principal));
}

/* Tries one name for each Allow entry. No entry contains a NUL, so a prefix followed by NUL stands
 * for the names under it that no more specific entry covers. */
bool meta_acl_allows_some(const struct meta_image *image, const struct meta_acl_client *client,
                          enum kw_acl_operation operation, enum kw_acl_resource resource)
{
    const struct kw_acl filter = {.resource = (int8_t)resource,
                                  .pattern = KW_ACL_ANY,
                                  .operation = KW_ACL_ANY,
                                  .permission = KW_ACL_ALLOW};
    struct meta_acl_scan scan = meta_acl_scan(image, &filter);
    if (meta_acl_decide(image, client, operation, resource, KW_STR("\0")).allowed)
        return true;
    for (const struct kw_acl *acl = NULL; (acl = meta_acl_next(&scan)) != NULL;) {
        struct kw_str name = {acl->name.data, acl->name.size + (acl->pattern == KW_ACL_PREFIXED)};
        if (covers_operation(acl, operation) && meta_acl_names_client(acl, client) &&
            meta_acl_decide(image, client, operation, resource, name).allowed)
            return true;
    }
    return false;
}

/* Tries one name for each entry, as above. Allow entries count too: one for another principal ends
 * allow_if_no_acl for its names. */
struct meta_acl_decision meta_acl_decide_all(const struct meta_image *image,
                                             const struct meta_acl_client *client,
                                             enum kw_acl_operation operation,
                                             enum kw_acl_resource resource)
{
    const struct kw_acl filter = {.resource = (int8_t)resource,
                                  .pattern = KW_ACL_ANY,
                                  .operation = KW_ACL_ANY,
                                  .permission = KW_ACL_ANY};
    struct meta_acl_scan scan = meta_acl_scan(image, &filter);
    struct meta_acl_decision d = meta_acl_decide(image, client, operation, resource, KW_STR("\0"));
    const struct kw_acl *tried = NULL;
    for (const struct kw_acl *acl = NULL; d.allowed && (acl = meta_acl_next(&scan)) != NULL;) {
        if (tried != NULL && meta_acl_compare(tried, acl, META_ACL_BY_NAME) == 0)
            continue;
        tried = acl;
        struct kw_str name = {acl->name.data, acl->name.size + (acl->pattern == KW_ACL_PREFIXED)};
        struct meta_acl_decision one = meta_acl_decide(image, client, operation, resource, name);
        if (!one.allowed)
            d = one;
    }
    return d;
}
