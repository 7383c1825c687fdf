#ifndef NODE_BASE_TOKEN_ROLES_H
#define NODE_BASE_TOKEN_ROLES_H

/* Warns of a listener that misses a role's Deny, because its roles claim is unset or wrong. It
 * still accepts tokens: otherwise one new ACL would lock out all its clients. */

#include <stdint.h>

struct node;

void node_token_roles_tick(struct node *n, uint64_t now_ms);

#endif
