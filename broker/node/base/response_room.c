#include "broker/node/base/response_room.h"

enum { READ_PARTS = 6 }; /* of the room that is left, so responses shrink before any has to wait */

bool node_response_may_buffer(const struct kb_budget *responses, size_t bytes)
{
    return responses->used_bytes + bytes <= responses->limit_bytes / 4;
}

size_t node_response_room(const struct kb_budget *responses, bool is_first)
{
    size_t eighth = responses->limit_bytes / 8;
    if (responses->used_bytes >= (is_first ? 6 : 3) * eighth)
        return 0;
    return (6 * eighth - responses->used_bytes) / READ_PARTS;
}
