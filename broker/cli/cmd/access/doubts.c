#include "broker/cli/cmd/access/doubts.h"

#include <ctype.h>
#include <fnmatch.h>
#include <strings.h>

#include "broker/admin/util/util.h"
#include "proto/kafka/acl_host.h"

/* `parts` ends with NULL. */
static bool contains_any(const char *text, const char *const *parts)
{
    while (*parts != NULL && strstr(text, *parts) == NULL)
        parts++;
    return *parts != NULL;
}

static bool has_type(const char *name)
{
    return strncmp(name, "User:", 5) == 0 || strncmp(name, "Role:", 5) == 0;
}

/* Whether the name begins with a principal type. Case is ignored, because quotas spell it
 * user:NAME. */
static bool repeats_type(const char *name)
{
    return strncasecmp(name, "User:", 5) == 0 || strncasecmp(name, "Role:", 5) == 0;
}

static const char *name_doubt(const char *name)
{
    static const char *const variables[] = {"${", "{{", NULL};
    static const char *const pasted[] = {"\u00a0", "\u200b", "\ufeff", "\u2013",
                                         "\u2018", "\u201c", "\u201d", NULL};
    if (*name == '\0' || isspace((unsigned char)*name) ||
        isspace((unsigned char)name[strlen(name) - 1]))
        return "a name is empty, or starts or ends with white space";
    if (contains_any(name, variables) || (name[0] == '$' && isupper((unsigned char)name[1])))
        return "a name has a variable that was not replaced";
    return contains_any(name, pasted) ? "a name has an invisible or typographic character" : NULL;
}

/* Of a user, role or client id. A wildcard certificate's subject does contain "=*.". */
static const char *identity_doubt(const char *name)
{
    if (strchr(name, '*') != NULL && strcmp(name, "*") != 0 && strstr(name, "=*.") == NULL)
        return "* is not a wildcard within the name of a user, role or client";
    return name_doubt(name);
}

static const char *user_doubt(const char *name)
{
    if (strpbrk(name, ",;") != NULL && strchr(name, '=') == NULL)
        return "several users are written as one name";
    if (fnmatch("*=*[!\\\\], *=*", name, 0) == 0)
        return "a certificate's subject has no spaces after its commas";
    return identity_doubt(name);
}

const char *cli_principal_doubt(const char *principal)
{
    if (!has_type(principal))
        return "a principal starts with User: or Role:";
    if (strcmp(principal, "Role:*") == 0)
        return "Role:* is not a wildcard, and User:* stands for everyone";
    const char *name = principal + strlen("User:");
    if (repeats_type(name))
        return "a principal has only one User: or Role:";
    if (fnmatch("*[ ,;]User:*", name, 0) == 0 || fnmatch("*[ ,;]Role:*", name, 0) == 0)
        return "several principals are written as one name";
    return *principal == 'U' ? user_doubt(name) : identity_doubt(name);
}

const char *cli_resource_doubt(const struct kw_acl *acl, const char *name)
{
    const char *star = strchr(name, '*');
    bool literal = acl->pattern == KW_ACL_LITERAL;
    if (literal && strcmp(name, "*") == 0)
        return NULL;
    if (name_doubt(name) != NULL)
        return name_doubt(name);
    /* A literal name ends with * only if it was declared exact. */
    if (star != NULL && (!literal || star[1] != '\0'))
        return "* is a wildcard only alone, or once at the end of a name";
    /* Topic ACLs also cover the registry's subjects, such as shop/money.proto. */
    for (const char *at = name; acl->resource == KW_ACL_TOPIC && *at != '\0'; at++) {
        if (!isalnum((unsigned char)*at) && strchr("._-/", *at) == NULL)
            return "no topic can have this name";
    }
    if (fnmatch("*[ ,;]group:*", name, 0) == 0 || fnmatch("*[ ,;]topic:*", name, 0) == 0 ||
        fnmatch("*[ ,;]transactional-id:*", name, 0) == 0)
        return "several resources are written as one name";
    return NULL;
}

const char *cli_acl_doubt(const struct kw_acl *acl)
{
    char *principal = kb_asprintf("%.*s", CLI_STR(acl->principal));
    char *name = kb_asprintf("%.*s", CLI_STR(acl->name));
    const char *doubt = cli_principal_doubt(principal);
    if (doubt == NULL)
        doubt = cli_resource_doubt(acl, name);
    (void)kb_free(principal);
    (void)kb_free(name);
    if (doubt != NULL)
        return doubt;
    if (!kw_str_is(acl->host, "*") && !kw_subnet_parse(acl->host, &(struct kw_subnet){0}))
        return "the host is not an IP address, and brokers do not resolve names";
    uint32_t fit = (uint32_t)kw_acl_operations_of((enum kw_acl_resource)acl->resource) |
                   1U << KW_ACL_ALL;
    if (acl->resource > KW_ACL_TRANSACTIONAL_ID || (fit >> (acl->operation & 31) & 1) == 0)
        return "this type of resource has no such operation, so it needs an entry of its own";
    return NULL;
}

const char *cli_quota_doubt(const char *user, const char *client_id)
{
    if (user != NULL && repeats_type(user))
        return "a quota names a user without User:, and cannot name a role";
    const char *doubt = user != NULL ? user_doubt(user) : NULL;
    return doubt == NULL && client_id != NULL ? identity_doubt(client_id) : doubt;
}
