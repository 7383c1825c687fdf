/* Any bytes as the file `set-aside` of a log in the trash, and as the name of its directory. What
 * is accepted is what its values are written as. */
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "replication/log/dir/dir_text.h"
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
    check_name(name);
    (void)kb_free(name);
    return 0;
}
