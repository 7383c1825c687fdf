#include "broker/http/query/page.h"

#include <errno.h>
#include <stdlib.h>

static bool read_number(const char **at, int64_t *ret)
{
    char *end = NULL;
    if (**at < '0' || **at > '9')
        return false;
    errno = 0;
    *ret = strtoll(*at, &end, 10);
    *at = end;
    return errno == 0;
}

bool http_page_narrow(struct http_range *ranges, size_t count, const char *list, bool end)
{
    for (const char *at = list; at != NULL && *at != '\0'; at += *at == ',') {
        int64_t partition = 0;
        int64_t offset = 0;
        if (!read_number(&at, &partition) || *at++ != ':' || !read_number(&at, &offset))
            return false;
        for (size_t i = 0; i < count; i++) {
            struct http_range *r = &ranges[i];
            if (r->partition == partition)
                *(end ? &r->end : &r->begin) = http_range_clamp(r, offset);
        }
    }
    return true;
}

void http_page_share(struct http_range *ranges, size_t count, int64_t limit)
{
    for (int64_t before = 0; limit != before;) {
        before = limit;
        for (size_t i = 0; i < count && limit > 0; i++) {
            if (ranges[i].share < ranges[i].end - ranges[i].begin) {
                ranges[i].share++;
                limit--;
            }
        }
    }
}
