#ifndef NODE_REQUEST_AUDIT_H
#define NODE_REQUEST_AUDIT_H

/* Log lines of the component "audit". Each names the principal and the address of a request. */

#include "broker/node/request/client.h"
#include "proto/base/quote.h"

/* An administrative change. Pass text from clients through KB_QUOTE. */
void node_audit(const struct node_request *rq, const char *event, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Rate-limited. The next line that is written counts those that were left out. */
void node_audit_denial(const struct node_request *rq, enum kw_acl_operation operation,
                       enum kw_acl_resource resource, struct kw_str name, const char *reason);
/* Counts a commit by a client that is not a member of the group, and says whether to log it. A
 * reset of offsets looks like the commit of a consumer that assigns its own partitions, except that
 * the consumer repeats it. */
bool node_audit_wants_commit(const struct node_request *rq, struct kw_str group);

#endif
