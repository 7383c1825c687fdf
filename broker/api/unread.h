#ifndef API_UNREAD_H
#define API_UNREAD_H

#include "broker/api/internal.h"

/* Finds the oldest unread record for committed offsets, in partitions that this broker leads. It
 * reveals no more than ListOffsets does. */
void api_unread(struct node_request *rq);
/* Frees api_state.unread. */
void api_unread_free(struct node *n);

#endif
