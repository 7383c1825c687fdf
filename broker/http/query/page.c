#include "broker/http/query/page.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/bytes.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/scoped.h"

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

/* Takes the character if it comes next, with the blanks around it. */
static bool skip(const char **at, char c)
{
    *at += strspn(*at, " ");
    if (**at != c)
        return false;
    *at += 1 + strspn(*at + 1, " ");
    return true;
}

struct item {
    int64_t first, last; /* partitions */
    int64_t begin, end;
};

static bool read_item(const char **at, struct item *ret)
{
    *ret = (struct item){.end = -1};
    if (!read_number(at, &ret->first))
        return false;
    ret->last = ret->first;
    if (skip(at, '-'))
        return read_number(at, &ret->last) && ret->first <= ret->last;
    return !skip(at, ':') || (read_number(at, &ret->begin) && skip(at, ':') &&
                              read_number(at, &ret->end) && ret->begin <= ret->end);
}

static int add_item(const struct item *item, bool *seen, struct http_range *ranges, int count)
{
    for (int64_t p = item->first; p <= item->last; p++) {
        if (!seen[p])
            ranges[count++] = (struct http_range){.partition = (int32_t)p,
                                                  .log_start = item->begin,
                                                  .log_end = item->end,
                                                  .begin = item->begin,
                                                  .end = item->end};
        seen[p] = true;
    }
    return count;
}

int http_page_select(const char *list, int32_t partitions_count, struct http_range *ret)
{
    struct item item = {.last = partitions_count - 1, .end = -1};
    bool *seen = kb_new_array(bool, (size_t)partitions_count + 1);
    const char *at = list != NULL ? list + strspn(list, " ") : "";
    int count = 0;
    do {
        if (list != NULL && !read_item(&at, &item))
            count = -KB_EINVAL;
        else if (item.last >= partitions_count)
            count = -KB_ELIMIT;
        else
            count = add_item(&item, seen, ret, count);
    } while (count >= 0 && skip(&at, ','));
    (void)kb_free(seen);
    return count >= 0 && *at != '\0' ? -KB_EINVAL : count;
}

char *http_page_format(const struct http_range *ranges, size_t count)
{
    KB_SCOPED_BUF text = {0};
    for (size_t i = 0; i < count; i++) {
        const struct http_range *r = &ranges[i];
        if (http_range_is_empty(r))
            continue;
        kb_buf_printf(&text, "%s%d", text.size > 0 ? "," : "", r->partition);
        while (r->end < 0 && i + 1 < count && ranges[i + 1].end < 0 &&
               ranges[i + 1].partition == ranges[i].partition + 1)
            i++;
        if (r->end >= 0)
            kb_buf_printf(&text, ":%" PRId64 ":%" PRId64, r->begin, r->end);
        else if (r != &ranges[i])
            kb_buf_printf(&text, "-%d", ranges[i].partition);
    }
    return text.size > 0 ? kb_strndup((const char *)text.data, text.size) : NULL;
}

bool http_page_next_offset(const char **at, int64_t *ret_partition, int64_t *ret_offset)
{
    if (!read_number(at, ret_partition) || !skip(at, ':') || !read_number(at, ret_offset))
        return false;
    (void)skip(at, ',');
    return true;
}

bool http_page_narrow(struct http_range *ranges, size_t count, const char *list, bool end)
{
    for (const char *at = list; at != NULL && *at != '\0';) {
        int64_t partition = 0;
        int64_t offset = 0;
        if (!http_page_next_offset(&at, &partition, &offset))
            return false;
        for (size_t i = 0; i < count; i++) {
            struct http_range *r = &ranges[i];
            if (r->partition == partition)
                *(end ? &r->end : &r->begin) = http_range_clamp(r, offset);
        }
    }
    return true;
}
