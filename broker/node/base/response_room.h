#ifndef NODE_BASE_RESPONSE_ROOM_H
#define NODE_BASE_RESPONSE_ROOM_H

/* How much of the response memory records may take. A slow consumer keeps them for a long time, so
 * they leave room for all other responses. A handler charges records as soon as it has read them,
 * or fetches that wake together would all see the same room. */

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/mem.h"

/* Whether so many bytes of records may stay in memory although a file has them too. */
bool node_response_may_buffer(const struct kb_budget *responses, size_t bytes);
/* The most bytes for one read of records that cannot be sent from a file, such as tiered ones.
 * is_first: the response has none yet, and takes at least one batch. 0: the reader must wait. */
size_t node_response_room(const struct kb_budget *responses, bool is_first);

#endif
