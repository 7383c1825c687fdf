#ifndef CLI_COMPAT_ACLS_PRIVATE_H
#define CLI_COMPAT_ACLS_PRIVATE_H

/* kafka-acls: acls_flags.c translates the command line, and acls.c runs it. */

#include "broker/cli/cmd/access/acl_requests.h"
#include "broker/cli/compat/private.h"

enum { COMPAT_ACLS_ADD = 1, COMPAT_ACLS_REMOVE = 2, COMPAT_ACLS_LIST = 4 };

extern const struct compat_flag compat_acls_flags[];

/* Append what the flags select, with texts borrowed from the line. A resource for which they name
 * no principal appears as a filter of all its entries, with a null principal. Does no I/O but error
 * messages. */
bool compat_acls_translate(const struct compat_line *line, struct cli_acl_list *ret);

#endif
