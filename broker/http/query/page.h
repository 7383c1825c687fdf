#ifndef HTTP_PAGE_H
#define HTTP_PAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Which offsets a page of the record browser covers. */

struct http_range {
    int32_t partition;
    int64_t log_start;
    int64_t log_end;
    int64_t begin; /* the page may take offsets from begin to end - 1 */
    int64_t end;
    int64_t share; /* and at most this many records */
};

/* Apply a list such as "0:120,1:98" to the begin or the end of the ranges that it names. A range
 * only ever shrinks. NULL changes nothing. False if the list is malformed. */
bool http_page_narrow(struct http_range *ranges, size_t count, const char *list, bool end);
/* Share `limit` records evenly among the ranges; what a short one leaves goes to the others. */
void http_page_share(struct http_range *ranges, size_t count, int64_t limit);

static inline int64_t http_range_clamp(const struct http_range *r, int64_t offset)
{
    return offset < r->begin ? r->begin : offset > r->end ? r->end : offset;
}

#endif
