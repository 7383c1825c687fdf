#ifndef CLI_ACL_OPEN_H
#define CLI_ACL_OPEN_H

/* With allow.everyone.if.no.acl.found, the first ACL of a resource locks all other clients out. */

#include "broker/cli/cmd/access/acl_requests.h"

/* Apache Kafka lists the setting only if it is in the broker's file, and hides its value. */
enum cli_acl_openness { CLI_ACLS_UNKNOWN, CLI_ACLS_CLOSED, CLI_ACLS_HIDDEN, CLI_ACLS_OPEN };
/* Asks one broker, and replaces the client's metadata. Prints nothing. */
enum cli_acl_openness cli_acls_openness(struct cli_client *c, struct kb_arena *arena);

/* Before these entries are created: warns of that, and asks on a terminal. With --keep-open, it
 * instead narrows the list to the resources that have ACLs, which may empty it. An exit code. */
int cli_acls_guard_open(struct cli_client *c, struct kb_arena *arena, struct cli_acl_list *list);
/* Warns if the removal of these ACLs, which exist, opens a resource to everyone. */
void cli_acls_warn_of_opening(struct cli_client *c, struct kb_arena *arena,
                              const struct cli_acl_list *removed);

#endif
