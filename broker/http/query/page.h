#ifndef HTTP_PAGE_H
#define HTTP_PAGE_H

#include <stddef.h>
#include <stdint.h>

/* Which offsets a page of the record browser, or a search, covers. */

struct http_range {
    int32_t partition;
    int64_t log_start;
    int64_t log_end;
    int64_t begin; /* the page may take offsets from begin to end - 1 */
    int64_t end;   /* -1: the offsets have not been looked up yet */
    int64_t share; /* and at most this many records */
};

/* Parse a list such as "0,2,5-7,9:120:900", whose last item is PARTITION:BEGIN:END. NULL means all
 * partitions. ret has room for partitions_count ranges, and gets each partition once, in the order
 * of the list. Returns their number, -KB_EINVAL for a malformed list, or -KB_ELIMIT if it names a
 * partition that does not exist. */
int http_page_select(const char *list, int32_t partitions_count, struct http_range *ret);
/* The list for these ranges, without the empty ones, as a new string. NULL if all are empty. */
char *http_page_format(const struct http_range *ranges, size_t count);

/* Read the first item of a list such as "0:120,1:98", and move *at to the next. False if it is
 * malformed. */
bool http_page_next_offset(const char **at, int64_t *ret_partition, int64_t *ret_offset);
/* Apply such a list to the begin or the end of the ranges that it names. A range
 * only ever shrinks. NULL changes nothing. False if the list is malformed. */
bool http_page_narrow(struct http_range *ranges, size_t count, const char *list, bool end);

static inline bool http_range_is_empty(const struct http_range *r)
{
    return r->begin == r->end;
}

static inline int64_t http_range_clamp(const struct http_range *r, int64_t offset)
{
    return offset < r->begin ? r->begin : offset > r->end ? r->end : offset;
}

#endif
