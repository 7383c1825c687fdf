#ifndef CLI_ACL_OPEN_H
#define CLI_ACL_OPEN_H

/* With allow.everyone.if.no.acl.found, the first ACL of a resource locks all other clients out. */

#include "broker/cli/cmd/access/acl_requests.h"

/* Before these entries are created: warns of that, and asks on a terminal. With --keep-open, it
 * instead narrows the list to the resources that have ACLs, which may empty it. An exit code. */
int cli_acls_guard_open(struct cli_client *c, struct kb_arena *arena, struct cli_acl_list *list);

#endif
