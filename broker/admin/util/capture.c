#include "broker/admin/util/capture.h"

#include "proto/base/assert.h"

static ssize_t append(void *to, const char *data, size_t size)
{
    kb_buf_append(to, data, size);
    return (ssize_t)size;
}

FILE *cli_capture(struct kb_buf *to)
{
    kb_buf_reserve(to, 1); /* so that to->data is not NULL, even without output */
    FILE *f = fopencookie(to, "w", (cookie_io_functions_t){.write = append});
    KB_ASSERT(f != NULL);
    return f;
}
