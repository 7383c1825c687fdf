#ifndef NODE_BASE_LIMIT_HOLDER_H
#define NODE_BASE_LIMIT_HOLDER_H

#include "broker/node/base/limits.h"
#include "proto/kafka/codec.h"

/* Like node_limit_hit_by, where only one name of the client is known. field says which, such as
 * "host" or "group". A null name: unknown. */
void node_limit_hit_named(struct node *n, enum node_limit limit, uint64_t value, const char *field,
                          struct kw_str name);

#endif
