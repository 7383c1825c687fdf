#ifndef CLI_ACL_REQUESTS_H
#define CLI_ACL_REQUESTS_H

/* The ACL requests of `kvorum acl`, `kvorum txn` and kafka-acls. Functions that return an int print
 * their error and return the exit code. */

#include "broker/admin/report/client_text.h"
#include "proto/cluster/status.pb-c.h"
#include "proto/kafka/acl.h"

/* Entries or filters. Zero-initialise, and free items. Texts are borrowed. */
struct cli_acl_list {
    struct kw_acl *items;
    size_t count;
    size_t capacity;
};
void cli_acl_list_add(struct cli_acl_list *list, struct kw_acl acl);

/* Append the entries that match. Their texts are in the arena. */
int cli_acls_describe(struct cli_client *c, struct kb_arena *arena, const struct kw_acl *filter,
                      struct cli_acl_list *list);
int cli_acls_create(struct cli_client *c, struct kb_arena *arena, const struct cli_acl_list *list);
/* Renews the client's deadline, because a prompt may have used it up. */
int cli_acls_delete(struct cli_client *c, struct kb_arena *arena,
                    const struct cli_acl_list *filters);

/* Whether a broker says that it has no authorizer. Prints nothing. */
bool cli_acls_are_disabled(struct cli_client *c, struct kb_arena *arena);
/* Whether every broker of the client's metadata confirms that this user may describe every
 * resource of the type. Only then is a list of them complete. Prints nothing. */
bool cli_acls_hide_nothing(struct cli_client *c, struct kb_arena *arena,
                           enum kw_acl_resource resource);

#endif
