/* Any bytes as the files kvorum.directories and origin, as they are and with a valid checksum. What
 * is accepted is read back the same after it is written. */
#include "broker/node/base/roster.h"
#include "proto/base/assert.h"
#include "proto/base/crc32c.h"
#include "tests/fuzz/input.h"

static void check(struct kb_view text)
{
    struct node_roster roster = {0};
    struct node_roster again = {0};
    struct kb_buf written = {0};
    struct log_origin origin;
    if (log_origin_parse(text, &origin) == 0)
        KB_ASSERT(origin.broker_epoch >= 0 && origin.end_offset >= 0 && origin.size_bytes >= 0);
    if (node_roster_parse(text, &roster) < 0)
        return;
    node_roster_format(&roster, &written);
    int r = node_roster_parse(kb_view_of(written.data, written.size), &again);
    KB_ASSERT(r == 0);
    KB_ASSERT(node_roster_equal(&roster, &again));
    node_roster_release(&roster);
    node_roster_release(&again);
    kb_buf_release(&written);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kb_buf summed = {0};
    check(kb_view_of(data, size));
    kb_buf_append(&summed, data, size);
    kb_buf_printf(&summed, "crc=%08x\n", kb_crc32c(0, data, size));
    check(kb_view_of(summed.data, summed.size));
    kb_buf_release(&summed);
    return 0;
}
