/* A single ACL entry: its validity, and the filters that it matches. */
#include "coordinator/metadata/access/acl_private.h"

size_t meta_acl_text_bytes(const struct kw_acl *acl)
{
    return (size_t)acl->name.size + (size_t)acl->principal.size + (size_t)acl->host.size;
}

/* ---- validity ---- */

static bool contains(struct kw_str text, char c)
{
    return text.size > 0 && memchr(text.data, c, (size_t)text.size) != NULL;
}

static bool is_text(struct kw_str text)
{
    return text.size > 0 && text.size <= META_TEXT_MAX && !contains(text, '\0');
}

const char *meta_acl_filter_problem(const struct kw_acl *filter)
{
    if (filter->resource < KW_ACL_ANY || filter->resource > KW_ACL_USER)
        return "The resource type is unknown.";
    if (filter->pattern < KW_ACL_ANY || filter->pattern > KW_ACL_PREFIXED)
        return "The pattern type is unknown.";
    if (filter->operation < KW_ACL_ANY || filter->operation > KW_ACL_TWO_PHASE_COMMIT)
        return "The operation is unknown.";
    if (filter->permission < KW_ACL_ANY || filter->permission > KW_ACL_ALLOW)
        return "The permission type is unknown.";
    return NULL;
}

const char *meta_acl_problem(const struct kw_acl *acl)
{
    struct kw_subnet net;
    if (acl->resource == KW_ACL_ANY || acl->operation == KW_ACL_ANY ||
        acl->permission == KW_ACL_ANY || acl->pattern == KW_ACL_ANY || acl->pattern == KW_ACL_MATCH)
        return "ANY and MATCH are for filters. An ACL needs a specific value.";
    if (!is_text(acl->name) || !is_text(acl->principal) || !is_text(acl->host))
        return "The resource name, principal and host must each have 1 to 32767 bytes and no NUL.";
    if (acl->resource == KW_ACL_CLUSTER && !kw_str_equal(acl->name, KW_ACL_CLUSTER_NAME))
        return "The cluster resource must be named kafka-cluster.";
    if (!contains(acl->principal, ':'))
        return "The principal needs a type, as in User:alice.";
    if (contains(acl->host, '/') && !kw_subnet_parse(acl->host, &net))
        return "The host is not a valid subnet. Write it as in 10.0.0.0/8 or fd00::/64.";
    return meta_acl_filter_problem(acl);
}

/* ---- filters ---- */

static bool value_matches(int8_t wanted, int8_t value)
{
    return wanted == KW_ACL_ANY || wanted == value;
}

static bool text_matches(struct kw_str wanted, struct kw_str text)
{
    return wanted.data == NULL || kw_str_equal(wanted, text);
}

static bool pattern_matches(const struct kw_acl *filter, const struct kw_acl *acl)
{
    struct kw_str name = filter->name;
    if (filter->pattern != KW_ACL_MATCH)
        return value_matches(filter->pattern, acl->pattern) && text_matches(name, acl->name);
    if (acl->pattern == KW_ACL_LITERAL && kw_str_is(acl->name, "*"))
        return true;
    if (acl->pattern == KW_ACL_PREFIXED && name.size > acl->name.size)
        name.size = acl->name.size;
    return text_matches(name, acl->name);
}

bool meta_acl_matches(const struct kw_acl *filter, const struct kw_acl *acl)
{
    return value_matches(filter->resource, acl->resource) &&
           value_matches(filter->operation, acl->operation) &&
           value_matches(filter->permission, acl->permission) && pattern_matches(filter, acl) &&
           text_matches(filter->principal, acl->principal) && text_matches(filter->host, acl->host);
}
