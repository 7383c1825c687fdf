/* A Deny entry might name any role, so a token is refused unless all its roles can be read. */
#include "proto/sasl/roles.h"

#include "proto/base/mutant.h"
#include "proto/kafka/roles.h"
#include "proto/sasl/text.h"

#define MALFORMED                                                                                  \
    "The claim that kvorum.sasl.oauthbearer.roles.claim names must be a string or a list of "      \
    "strings, each with 1 to 255 bytes and no control characters"

/* The member with the longest name that starts the path, because names may contain dots too. *path
 * becomes the rest, or NULL. */
static const json_t *take_member(const json_t *object, const char **path)
{
    char *name = kb_strdup(*path);
    const json_t *member = json_object_get(object, name);
    for (char *dot = NULL; member == NULL && (dot = strrchr(name, '.')) != NULL;) {
        *dot = '\0';
        member = json_object_get(object, name);
    }
    const char *end = *path + strlen(name);
    *path = *end == '.' ? end + 1 : NULL;
    (void)kb_free(name);
    return member;
}

/* Entra ID replaces a long list by a distributed claim (OpenID Connect Core, 5.6.2) or a flag. */
static bool is_omitted(const json_t *claims, const char *name)
{
    return (strcmp(name, "groups") == 0 && json_object_get(claims, "hasgroups") != NULL) ||
           take_member(json_object_get(claims, "_claim_names"), &name) != NULL;
}

static bool add_role(struct kb_buf *roles, const json_t *value)
{
    char name[KS_NAME_BYTES_MAX + 1];
    if (!json_is_string(value) || !ks_name_copy(kb_view_str(json_string_value(value)), name))
        return false;
    kw_roles_add(roles, name);
    return true;
}

const char *ks_roles_read(const json_t *claims, const char *name, char **ret_roles)
{
    const json_t *claim = claims;
    struct kb_buf roles = {0};
    if (is_omitted(claims, name) && !KB_MUTANT("omitted-roles-accepted"))
        return "The provider has left the roles out of the token. Make it send fewer groups";
    for (const char *path = name; path != NULL && claim != NULL;) {
        if (!json_is_object(claim))
            return MALFORMED;
        claim = take_member(claim, &path);
    }
    if (json_array_size(claim) > KW_ROLES_MAX)
        return "The token has more than 256 roles";
    bool valid = claim == NULL || json_is_array(claim) || add_role(&roles, claim);
    for (size_t i = 0; valid && i < json_array_size(claim); i++)
        valid = add_role(&roles, json_array_get(claim, i));
    if (!valid) {
        kb_buf_release(&roles);
        return MALFORMED;
    }
    *ret_roles = (char *)roles.data;
    return NULL;
}
