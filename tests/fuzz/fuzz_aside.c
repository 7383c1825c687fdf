/* Any bytes as the file `set-aside` of a log in the trash, and as the name of its directory. What
 * is accepted is what its values are written as. The same bytes are also given to the parsers of
 * the other small files. */
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "replication/log/dir/dir_text.h"
#include "replication/log/format/cut_limit.h"
#include "replication/log/format/metadata.h"
#include "replication/log/format/offsets.h"
#include "tests/fuzz/input.h"

static void check_file(struct kb_view text)
{
    struct dir_aside aside;
    struct dir_aside again;
    struct kb_buf written = {0};
    if (dir_aside_parse(text, &aside) < 0)
        return;
    KB_ASSERT(aside.partition >= 0);
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++)
        KB_ASSERT(aside.marks[m] >= -1);
    dir_aside_format(&aside, &written);
    KB_ASSERT(kb_view_equal(text, kb_view_of(written.data, written.size)));
    written.data[(uint64_t)aside.marks[0] % written.size] ^= 1;
    int r = dir_aside_parse(kb_view_of(written.data, written.size), &again);
    KB_ASSERT(r < 0);
    kb_buf_release(&written);
}

static void check_other_files(struct kb_view text)
{
    struct log_offsets offsets;
    struct log_metadata metadata;
    struct log_cut_limit limit;
    struct dir_checkpoint_label label;
    if (log_offsets_parse(text, &offsets) == 0)
        KB_ASSERT(offsets.first_segment >= 0);
    if (log_metadata_parse(text, &metadata) < 0)
        KB_ASSERT(metadata.gaps_below == INT64_MAX);
    if (log_cut_limit_parse(text, &limit) == 0)
        KB_ASSERT(limit.offset >= 0);
    if (dir_checkpoint_verify(text, &label) == 0)
        KB_ASSERT(label.sequence <= LOG_OFFSETS_SEQUENCE_MAX);
}

static void check_name(const char *name)
{
    struct kb_uuid id;
    int32_t partition = -1;
    if (!dir_trash_name_parse(name, &id, &partition))
        return;
    char *written = dir_trash_name("t", partition, &id);
    size_t size = strlen(written + 1);
    KB_ASSERT(strchr(name, '/') == NULL);
    KB_ASSERT(strcmp(name + strlen(name) - size, written + 1) == 0);
    (void)kb_free(written);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *name = kb_strndup(size > 0 ? (const char *)data : "", size);
    check_file(kb_view_of(data, size));
    check_other_files(kb_view_of(data, size));
    check_name(name);
    (void)kb_free(name);
    return 0;
}
