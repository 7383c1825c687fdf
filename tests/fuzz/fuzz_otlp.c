/* The metrics that a client pushes. Labelling what was labelled changes nothing. */
#include "broker/api/otlp.h"
#include "proto/base/assert.h"
#include "tests/fuzz/input.h"

enum { BYTES_MAX = 1 << 20 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct api_label labels[] = {{"principal", KW_STR("User:a")}, {"client_id", KW_STR("")}};
    struct kb_buf once = {0};
    struct kb_buf twice = {0};
    int r = api_otlp_label(kb_view_of(data, size), labels, 2, BYTES_MAX, &once);
    KB_ASSERT(r == 0 || once.size == 0);
    r = api_otlp_label(kb_view_of(once.data, once.size), labels, 2, BYTES_MAX, &twice);
    KB_ASSERT(r == 0);
    KB_ASSERT(kb_view_equal(kb_view_of(once.data, once.size), kb_view_of(twice.data, twice.size)));
    KB_ASSERT(api_otlp_rejection(kb_view_of(data, size)).message.size <= size);
    kb_buf_release(&once);
    kb_buf_release(&twice);
    return 0;
}
