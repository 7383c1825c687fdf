#ifndef KW_ROLES_H
#define KW_ROLES_H

/* The roles of a session are further principals beside its user. They travel as one string with a
 * line for each, such as "Role:a\nRole:b\n". NULL means none. Names have no control characters. */

#include "proto/base/bytes.h"
#include "proto/base/crc32c.h"

#define KW_ROLE_PREFIX "Role:"
enum { KW_ROLES_MAX = 256 };

static inline bool kw_is_role(struct kb_view principal)
{
    return principal.data != NULL && principal.size > strlen(KW_ROLE_PREFIX) &&
           memcmp(principal.data, KW_ROLE_PREFIX, strlen(KW_ROLE_PREFIX)) == 0;
}

/* roles->data is then such a string. */
static inline void kw_roles_add(struct kb_buf *roles, const char *name)
{
    kb_buf_printf(roles, KW_ROLE_PREFIX "%s\n", name);
}

/* Remove the first principal. False at the end. */
static inline bool kw_roles_next(const char **roles, struct kb_view *ret)
{
    const char *end = *roles != NULL ? strchr(*roles, '\n') : NULL;
    if (end == NULL)
        return false;
    *ret = kb_view_of(*roles, (size_t)(end - *roles));
    *roles = end + 1;
    return true;
}

static inline bool kw_roles_contain(const char *roles, struct kb_view principal)
{
    if (!kw_is_role(principal))
        return false;
    for (struct kb_view role; kw_roles_next(&roles, &role);) {
        if (kb_view_equal(role, principal))
            return true;
    }
    return false;
}

/* For noticing a change early. Access must never depend on it. */
static inline uint32_t kw_roles_hash(const char *roles)
{
    return roles != NULL ? kb_crc32c(0, roles, strlen(roles)) : 0;
}

#endif
