#ifndef KS_ROLES_H
#define KS_ROLES_H

#include <jansson.h>

/* The roles in a token's claim, whose name may be a path with dots. Returns NULL and a new string
 * as in proto/kafka/roles.h, or the static reason to refuse the token. */
const char *ks_roles_read(const json_t *claims, const char *name, char **ret_roles);

#endif
